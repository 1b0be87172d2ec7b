//! `staleReads`: reads that returned overwritten values, and registers whose calls are not linearizable.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::linearizability::{Call, OrderSearch, RegisterState, is_valid_order, search_order};
use super::{
    CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, TimeScope, final_read,
};
use joinder_model::event::{CallKind, ExpectationKey, Judgement, Server, Verdict};
use joinder_model::state::{ClientHistory, RegisterCall, RegisterHistory};
use joinder_model::workflow::When;
use joinder_system::time_range::TimeRange;

/// A verdict describes at most this many anomalies.
const MAX_LISTED_ANOMALIES: usize = 3;
/// A verdict names at most this many events.
const MAX_EVIDENCE: usize = 20;

/// Reads that return an outdated value.
///
/// ```yaml
/// - name: join
///   join: {}
///   expect:
///     staleReads: {max: 0, over: run}
/// ```
///
/// Counts the wrong answers that the invariant `fresh-reads` finds, and can allow some. It also checks that the last 32,768 calls of joinder's
/// clients to each key are linearizable. Inconclusive if no client read anything, if etcd cannot be read after the step, or if there are too
/// many possible orders of the calls to search.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StaleReads {
    /// How many there may be.
    pub max: usize,
    /// The period that is checked. Default: `step`.
    #[serde(default, rename = "over")]
    pub time_scope: TimeScope,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

#[async_trait(?Send)]
impl Expectation for StaleReads {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, context: &mut CheckContext<'_, '_>) {
        context.require_test_clients();
    }

    fn describe(&self) -> String {
        format!(
            "at most {}{}",
            self.max,
            self.time_scope.description_suffix()
        )
    }

    async fn gather(&self, context: &GatherContext<'_>) {
        final_read::read_back_test_keys(context).await;
    }

    /// Checks the reads of joinder's test clients in three ways: for outdated values, for revisions
    /// that go backwards, and for linearizability. Inconclusive if nothing was read, or if the
    /// final read after the step failed.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let mut audit = ReadAudit::new(&context.state.client_history, self.covered_range(context));
        audit.collect_stale_reads();
        audit.check_values();
        audit.check_linearizability();

        if audit.read_count == 0 {
            let reason = "there were no reads in this time".to_owned();
            audit.missing_evidence.push(reason);
        }
        if let Some(Err(error)) = final_read::find_result(context) {
            let reason = format!("the last read of the registers failed: {error}");
            audit.missing_evidence.push(reason);
        }

        let (state, range) = (context.state, context.covered_range(self.time_scope));
        let silence = [CallKind::Read, CallKind::Write]
            .into_iter()
            .find_map(|kind| state.find_silent_client(kind, range));

        let conclusion = audit.conclude(self.max).doubt_pass_after(silence, state);
        vec![conclusion.into_judgement(ExpectationKey::StaleReads, self.describe())]
    }
}

impl StaleReads {
    /// Returns the time whose reads are checked. It is extended to include the final read of each
    /// key, which is made after the step.
    fn covered_range(&self, context: &JudgeContext<'_>) -> TimeRange {
        let mut range = context.covered_range(self.time_scope);
        if let Some(Ok(final_read)) = final_read::find_result(context) {
            for read in &final_read.registers {
                range.end = range.end.max(read.ended);
            }
        }
        range
    }
}

/// A call that cannot be explained.
struct Anomaly {
    description: String,
    evidence: Vec<u64>,
}

/// Checks the calls to all test keys (registers) in a time range.
struct ReadAudit<'a> {
    history: &'a ClientHistory,
    range: TimeRange,
    read_count: usize,
    /// By the event of the call, so that each call counts once.
    anomalies: BTreeMap<u64, Anomaly>,
    /// The server that has given the first wrong answer, if one is known.
    culprit: Option<String>,
    /// The reasons why there may be more anomalies than were found.
    missing_evidence: Vec<String>,
}

impl<'a> ReadAudit<'a> {
    /// Starts a check of the test clients' reads that ended in this time range.
    fn new(history: &'a ClientHistory, range: TimeRange) -> Self {
        Self {
            history,
            range,
            read_count: 0,
            anomalies: BTreeMap::new(),
            culprit: None,
            missing_evidence: Vec::new(),
        }
    }

    fn is_read_in_checked_time(&self, call: &RegisterCall) -> bool {
        call.kind == CallKind::Read && call.ended.is_some_and(|ended| self.range.contains(ended))
    }

    /// Takes the reads and lists in the time range that have fallen behind an earlier answer.
    fn collect_stale_reads(&mut self) {
        let stale_reads = self.history.reads.stale_reads.iter();
        for read in stale_reads.filter(|read| self.range.contains(read.ended)) {
            let server = read.server.on_node(&read.node);
            let description = if read.server == Server::ApiServer && !read.node.is_empty() {
                format!("{server}: {}", read.description)
            } else {
                read.description.clone()
            };
            let anomaly = Anomaly {
                description,
                evidence: vec![read.missed.seq, read.seq],
            };
            self.anomalies.insert(read.seq, anomaly);
            self.culprit.get_or_insert(server);
        }
    }

    /// Counts the reads in the time range, and finds those with a value that was never written. Only hindsight shows that.
    fn check_values(&mut self) {
        for (key, register) in &self.history.registers {
            let written = values_written_to(register);
            let may_be_written = |value: u64| {
                written.contains(&value)
                    || register.dropped_until.is_some()
                    || self.history.earliest_unreported_write(key, value).is_some()
            };

            for call in &register.calls {
                if !self.is_read_in_checked_time(call) {
                    continue;
                }
                self.read_count += 1;
                if !call.value.is_none_or(may_be_written) {
                    self.anomalies
                        .insert(call.seq, Anomaly::never_written(key, call));
                }
            }
        }
    }

    /// Checks for each test key that its calls in the time range are linearizable.
    fn check_linearizability(&mut self) {
        for (key, register) in &self.history.registers {
            self.check_linearizability_of(key, register);
        }
    }

    /// Checks that the calls to one test key have an order in which each read returns the last written value.
    fn check_linearizability_of(&mut self, key: &str, key_history: &RegisterHistory) {
        let recorded_calls = self.calls_to_linearize(key_history);
        // A client that is stopped during a write cannot report it, although the write may take effect.
        let unreported_writes = self.unreported_writes(key, key_history, &recorded_calls);
        let call_count = recorded_calls.len() + unreported_writes.len();
        let initial_state = self.initial_state(key_history);

        match find_linearization(&recorded_calls, &unreported_writes, initial_state) {
            OrderSearch::Found => {}
            OrderSearch::TooLarge => {
                let reason =
                    format!("{key}: too many possible orders of its {call_count} calls to check");
                self.missing_evidence.push(reason);
            }
            // `Stuck` means that no order fits. If another check has already found a stale read of this key, it must
            // not count twice.
            OrderSearch::Stuck(_) if self.has_anomaly(key_history) => {}
            OrderSearch::Stuck(call_index) => {
                // The index names the call that did not fit. That call has an end, so it is always a recorded one.
                if let Some(call) = recorded_calls.get(call_index) {
                    let anomaly = Anomaly::not_linearizable(key, call, call_count);
                    self.anomalies.insert(call.seq, anomaly);
                }
            }
        }
    }

    /// Returns what a test key holds at the start of the checked time range. It is only known not
    /// to exist if the range begins with the run, and no old calls to the key were dropped.
    fn initial_state(&self, register: &RegisterHistory) -> RegisterState {
        // A range that covers the whole run starts at zero on the monotonic clock.
        let begins_with_run = self.range.start.mono == 0;
        if begins_with_run && register.dropped_until.is_none() {
            RegisterState::ABSENT
        } else {
            RegisterState::Unknown
        }
    }

    fn has_anomaly(&self, register: &RegisterHistory) -> bool {
        register
            .calls
            .iter()
            .any(|call| self.anomalies.contains_key(&call.seq))
    }

    /// Returns the calls to one test key that must fit into an order in which each read returns the last written
    /// value.
    fn calls_to_linearize<'r>(&self, register: &'r RegisterHistory) -> Vec<&'r RegisterCall> {
        let mut calls: Vec<&RegisterCall> = register
            .calls
            .iter()
            .filter(|call| self.is_in_linearized_time(call, register))
            .collect();

        let read_values = values_read_by(&calls);
        // A call without an end is a write whose result is unknown. It is only known to have taken effect if a read
        // has returned its value.
        calls.retain(|call| {
            let was_value_read = call.value.is_some_and(|value| read_values.contains(&value));
            call.ended.is_some() || was_value_read
        });
        calls
    }

    /// Whether the check of linearizability covers this call: it is a write that overlaps with `self.range`, or a
    /// read that began within it.
    fn is_in_linearized_time(&self, call: &RegisterCall, register: &RegisterHistory) -> bool {
        let ended_before_range = call.ended.is_some_and(|ended| ended < self.range.start);
        if ended_before_range || call.began > self.range.end {
            return false;
        }

        match call.kind {
            CallKind::Write => true,
            // An earlier read may have returned the value of a write that is left out, or was dropped to save memory.
            CallKind::Read => {
                call.began >= self.range.start && Some(call.began) >= register.dropped_until
            }
        }
    }

    /// Reconstructs the writes whose values one of `calls` has read, but which are missing in the key's history. That
    /// happens when a test client is stopped while a write is in flight.
    fn unreported_writes(
        &self,
        key: &str,
        key_history: &RegisterHistory,
        calls: &[&RegisterCall],
    ) -> Vec<Call> {
        let mut writes = Vec::new();
        for &value in values_read_by(calls).difference(&values_written_to(key_history)) {
            if let Some(began) = self.history.earliest_unreported_write(key, value) {
                // The write may have taken effect at any time after its earliest possible start, so it has no end.
                writes.push(Call {
                    kind: CallKind::Write,
                    value: Some(value),
                    began: began.mono,
                    ended: None,
                });
            }
        }
        writes
    }

    /// Fails if more than `max_anomalies` calls of the test clients were wrong. Otherwise passes, unless some calls
    /// could not be checked.
    fn conclude(self, max_anomalies: usize) -> Conclusion {
        let verdict = if self.anomalies.len() > max_anomalies {
            Verdict::Fail
        } else if self.missing_evidence.is_empty() {
            Verdict::Pass
        } else {
            Verdict::Inconclusive
        };

        // `2 of 500 reads of 3 registers` means that two were wrong. A register is a key that the clients overwrite.
        let mut parts = vec![format!(
            "{} of {} reads of {} registers",
            self.anomalies.len(),
            self.read_count,
            self.history.registers.len()
        )];
        for anomaly in self.anomalies.values().take(MAX_LISTED_ANOMALIES) {
            parts.push(anomaly.description.clone());
        }
        parts.extend(self.missing_evidence);

        let evidence: BTreeSet<u64> = self
            .anomalies
            .into_values()
            .flat_map(|anomaly| anomaly.evidence)
            .take(MAX_EVIDENCE)
            .collect();
        let conclusion = Conclusion::new(verdict, parts.join("; "))
            .with_evidence(evidence.into_iter().collect());
        match self.culprit {
            Some(server) => conclusion.with_sentence(format!(
                "{server} returned stale data\n{}",
                parts.join("\n")
            )),
            None => conclusion,
        }
    }
}

impl Anomaly {
    fn never_written(key: &str, read: &RegisterCall) -> Self {
        Self {
            description: format!(
                "{} {} from {key}, which was never written",
                read.client,
                describe_call(read)
            ),
            evidence: vec![read.seq],
        }
    }

    /// Describes a key whose calls are not linearizable: `KEY: no order of its 40 calls explains that CLIENT read 7`.
    /// `call` is the one that did not fit.
    fn not_linearizable(key: &str, call: &RegisterCall, call_count: usize) -> Self {
        Self {
            description: format!(
                "{key}: no order of its {call_count} calls explains that {} {}",
                call.client,
                describe_call(call)
            ),
            evidence: vec![call.seq],
        }
    }
}

fn describe_call(call: &RegisterCall) -> String {
    match (call.kind, call.value) {
        (CallKind::Read, Some(value)) => format!("read {value}"),
        (CallKind::Read, None) => "read nothing".to_owned(),
        (CallKind::Write, value) => format!("wrote {}", value.unwrap_or(0)),
    }
}

fn values_read_by(calls: &[&RegisterCall]) -> BTreeSet<u64> {
    calls
        .iter()
        .filter(|call| call.kind == CallKind::Read)
        .filter_map(|call| call.value)
        .collect()
}

/// Looks for an order of the calls to one key in which each read returns the last written value. `unreported_writes`
/// are writes that no client has recorded, but whose values were read.
fn find_linearization(
    recorded_calls: &[&RegisterCall],
    unreported_writes: &[Call],
    initial_state: RegisterState,
) -> OrderSearch {
    let mut calls: Vec<Call> = recorded_calls
        .iter()
        .copied()
        .map(to_linearizability_call)
        .collect();
    // The recorded calls stay first, so an index in the result is also valid for `recorded_calls`.
    calls.extend(unreported_writes);

    // Usually the order of etcd's revisions is a valid one, which saves the search.
    let order = order_by_revision(&calls, recorded_calls);
    if is_valid_order(&calls, &order, initial_state) {
        return OrderSearch::Found;
    }
    search_order(&calls, initial_state)
}

fn values_written_to(register: &RegisterHistory) -> BTreeSet<u64> {
    register
        .calls
        .iter()
        .filter(|call| call.kind == CallKind::Write)
        .filter_map(|call| call.value)
        .collect()
}

fn to_linearizability_call(call: &RegisterCall) -> Call {
    Call {
        kind: call.kind,
        value: call.value,
        began: call.began.mono,
        ended: call.ended.map(|ended| ended.mono),
    }
}

/// Returns the indexes of `calls`, which begin with the recorded ones, sorted by their revisions. Within a revision, the write comes
/// before the reads, which are sorted by their start times.
fn order_by_revision(calls: &[Call], recorded_calls: &[&RegisterCall]) -> Vec<usize> {
    let mut revision_of_first_read: BTreeMap<Option<u64>, u64> = BTreeMap::new();
    for read in recorded_calls.iter().filter(|it| it.kind == CallKind::Read) {
        let revision = revision_of_first_read
            .entry(read.value)
            .or_insert(read.revision);
        *revision = read.revision.min(*revision);
    }

    let mut order: Vec<usize> = (0..calls.len()).collect();
    order.sort_by_key(|&index| {
        let call = calls[index];
        let acknowledged = recorded_calls.get(index).filter(|it| it.ended.is_some());
        let revision = match acknowledged {
            Some(recorded) => Some(recorded.revision),
            // A write without a response has no revision of its own.
            None => revision_of_first_read.get(&call.value).copied(),
        };
        (revision, call.kind == CallKind::Read, call.began)
    });
    order
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        assert_judgement, assert_mentions, at_ms, between_ms, judge_first,
    };
    use joinder_model::event::{CallOutcome, ClientCall};
    use joinder_model::state::ClusterState;

    /// The write with this number. Each twentieth write of a client goes to this register.
    fn write(number: u64, began_ms: u64, ended_ms: u64) -> ClientCall {
        ClientCall {
            client: "writer cp-1".into(),
            node: "cp-1".into(),
            kind: CallKind::Write,
            key: "register/0".into(),
            value: Some(number * 20_000 + 1),
            began: at_ms(began_ms),
            ended: at_ms(ended_ms),
            outcome: CallOutcome::Ok,
            revision: 0,
        }
    }

    /// A read of the write with this number; of nothing for 0.
    fn read(number: u64, began_ms: u64, ended_ms: u64) -> ClientCall {
        let mut call = ClientCall {
            client: "reader cp-2".into(),
            kind: CallKind::Read,
            ..write(number, began_ms, ended_ms)
        };
        if number == 0 {
            call.value = None;
        }
        call
    }

    /// The writes 1 to 39, one after the other. Each is read during and after it.
    fn valid_history() -> Vec<ClientCall> {
        let mut calls = vec![read(0, 10, 20)];
        for number in 1..40 {
            let ms = number * 100;
            calls.push(read(number - 1, ms + 2, ms + 10));
            calls.push(write(number, ms, ms + 40));
            calls.push(read(number, ms + 20, ms + 60));
            calls.push(read(number, ms + 50, ms + 70));
        }
        calls
    }

    fn judge(calls: &[ClientCall], time_scope: TimeScope) -> Judgement {
        judge_until(calls, time_scope, 9_000)
    }

    fn judge_until(calls: &[ClientCall], time_scope: TimeScope, end_ms: u64) -> Judgement {
        let mut state = ClusterState::default();
        for (seq, call) in (0..).zip(calls) {
            state.client_history.record_call(seq, call);
        }

        let expected = StaleReads {
            max: 0,
            time_scope,
            when: None,
        };
        judge_first(&expected, &state, between_ms(1_000, end_ms), &[])
    }

    /// Judges the valid history, followed by these calls.
    fn judge_continued(later_calls: &[ClientCall], time_scope: TimeScope) -> Judgement {
        judge(&[&valid_history(), later_calls].concat(), time_scope)
    }

    #[test]
    fn a_valid_history_passes_and_fails_if_any_read_is_two_writes_older() {
        assert_judgement(
            &judge(&valid_history(), TimeScope::Run),
            Verdict::Pass,
            "0 of 118 reads of 1 registers",
        );
        assert_eq!(
            judge(&valid_history(), TimeScope::Step).verdict,
            Verdict::Pass
        );

        for (index, call) in valid_history().into_iter().enumerate() {
            let (CallKind::Read, Some(value @ 40_002..)) = (call.kind, call.value) else {
                continue;
            };
            let mut altered = valid_history();
            altered[index].value = Some(value - 40_000);

            let judgement = judge(&altered, TimeScope::Run);
            assert_eq!(
                judgement.verdict,
                Verdict::Fail,
                "read {index} altered: {}",
                judgement.actual
            );
        }
    }

    #[test]
    fn each_kind_of_wrong_value_is_described() {
        let current = judge_continued(&[read(39, 5_000, 5_010)], TimeScope::Step);
        assert_eq!(current.verdict, Verdict::Pass);

        let overwritten = judge_continued(&[read(38, 5_000, 5_010)], TimeScope::Step);
        assert_eq!(overwritten.verdict, Verdict::Fail);
        assert_mentions(
            &overwritten,
            "reader cp-2 read 760001 from register/0 though 780001 was written before",
        );

        let missing = judge_continued(&[read(0, 5_000, 5_010)], TimeScope::Step);
        assert_mentions(&missing, "read nothing from register/0");

        let invented = judge_continued(&[read(5_000, 5_000, 5_010)], TimeScope::Step);
        assert_mentions(
            &invented,
            "read 100000001 from register/0, which was never written",
        );
    }

    #[test]
    fn a_revision_may_only_go_back_between_overlapping_calls() {
        let mut reads = [
            ClientCall {
                revision: 90,
                ..read(39, 4_500, 4_600)
            },
            ClientCall {
                revision: 89,
                ..read(39, 4_700, 5_000)
            },
        ];
        assert_mentions(
            &judge_continued(&reads, TimeScope::Step),
            "at revision 89, although an earlier answer had revision 90",
        );

        reads[1].began = at_ms(4_590);
        assert_eq!(
            judge_continued(&reads, TimeScope::Step).verdict,
            Verdict::Pass
        );
    }

    #[test]
    fn a_read_across_the_start_of_the_step_may_precede_a_write_before_the_step() {
        let calls = [
            write(1, 900, 990),
            read(0, 900, 1_010),
            read(1, 1_100, 1_110),
            write(2, 1_200, 1_210),
            read(2, 1_300, 1_310),
        ];

        assert_eq!(judge(&calls, TimeScope::Step).verdict, Verdict::Pass);
    }

    #[test]
    fn only_the_search_finds_reads_that_need_two_different_orders() {
        // The writes overlap, so each read is valid by itself.
        let writes = [write(50, 5_000, 5_100), write(51, 5_000, 5_100)];

        let consistent = [read(50, 5_200, 5_210), read(50, 5_220, 5_230)];
        let judgement = judge_continued(&[&writes[..], &consistent].concat(), TimeScope::Run);
        assert_eq!(judgement.verdict, Verdict::Pass);

        let alternating = [
            read(50, 5_200, 5_210),
            read(51, 5_220, 5_230),
            read(50, 5_240, 5_250),
        ];
        let judgement = judge_continued(&[&writes[..], &alternating].concat(), TimeScope::Run);
        assert_eq!(judgement.verdict, Verdict::Fail);
        assert_mentions(
            &judgement,
            "register/0: no order of its 162 calls explains that reader cp-2 read 1020001",
        );
    }

    #[test]
    fn a_write_that_was_not_reported_or_acknowledged_may_be_read() {
        // A lost agent did not report the end of some calls.
        let unreported = [read(45, 5_000, 5_010)];
        assert_eq!(
            judge_continued(&unreported, TimeScope::Run).verdict,
            Verdict::Pass
        );

        let unacknowledged = ClientCall {
            outcome: CallOutcome::Unknown {
                reason: "late".into(),
            },
            ..write(41, 4_500, 4_600)
        };
        let mut calls = vec![
            unacknowledged,
            read(39, 4_700, 4_710),
            read(41, 5_000, 5_010),
        ];
        assert_eq!(
            judge_continued(&calls, TimeScope::Run).verdict,
            Verdict::Pass,
            "it took effect late"
        );

        calls.push(read(39, 5_100, 5_110));
        assert_eq!(
            judge_continued(&calls, TimeScope::Run).verdict,
            Verdict::Fail,
            "once it was read, it must stay"
        );
    }

    #[test]
    fn many_unreported_writes_are_ordered_by_the_revisions_of_their_reads() {
        let at_revision = |revision, call| ClientCall { revision, ..call };
        let mut calls = Vec::new();
        for round in 1..=40 {
            let ms = round * 100;
            calls.push(at_revision(round * 2, write(round * 2, ms, ms + 10)));
            // As the clients of the API leave them when they move to another node.
            let unreported = read(round * 2 - 1, ms + 20, ms + 30);
            calls.push(at_revision(round * 2 + 1, unreported));
        }
        assert_judgement(
            &judge(&calls, TimeScope::Run),
            Verdict::Pass,
            "0 of 40 reads of 1 registers",
        );

        calls.push(at_revision(90, read(80, 5_000, 5_010)));
        assert_ne!(judge(&calls, TimeScope::Run).verdict, Verdict::Pass);
    }

    #[test]
    fn the_calls_of_two_hours_are_checked_even_if_their_order_must_be_searched() {
        let mut calls = Vec::new();
        for number in 1..=14_000 {
            let ms = number * 500;
            calls.push(read(number - 1, ms - 10, ms + 10));
            calls.push(write(number, ms, ms + 40));
        }
        let end = 14_001 * 500;
        let read_of_unreported_write = read(14_002, end, end + 10);
        calls.push(read_of_unreported_write);
        let judge_run = |calls: &[ClientCall]| judge_until(calls, TimeScope::Run, end + 1_000);
        assert_judgement(
            &judge_run(&calls),
            Verdict::Pass,
            "0 of 14001 reads of 1 registers",
        );

        calls.push(read(14_000, end + 20, end + 30));
        assert_eq!(judge_run(&calls).verdict, Verdict::Fail);
    }

    #[test]
    fn is_inconclusive_without_reads() {
        assert_eq!(
            judge(&[write(1, 2_000, 2_010)], TimeScope::Step).verdict,
            Verdict::Inconclusive
        );
    }

    #[test]
    fn a_run_of_any_length_is_judged_from_its_first_read_on() {
        let mut calls = Vec::new();
        for number in 1..=20_000 {
            let ms = number * 500;
            calls.push(write(number, ms, ms + 40));
            calls.push(read(number, ms + 50, ms + 60));
        }
        let judge_run = |calls: &[ClientCall]| judge_until(calls, TimeScope::Run, 20_001 * 500);
        assert_eq!(judge_run(&calls).verdict, Verdict::Pass);

        calls[5].value = calls[2].value;
        assert_mentions(
            &judge_run(&calls),
            "read 40001 from register/0 though 60001",
        );
    }
}
