//! `lostWrites`: acknowledged writes that etcd no longer has.

use std::collections::BTreeSet;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, final_read};
use joinder_model::event::{
    CallKind, CallOutcome, ClientCall, ExpectationKey, FinalRead, IntentSource, Judgement, Verdict,
    write_ids,
};
use joinder_model::state::{ClientHistory, ClusterState};
use joinder_model::workflow::When;
use joinder_system::clock::Stamp;

/// A verdict lists at most this many lost writes.
const MAX_LISTED_WRITES: usize = 5;
/// A verdict names at most this many events.
const MAX_EVIDENCE: usize = 20;

/// Writes that etcd acknowledged and then lost.
///
/// ```yaml
/// - name: restart
///   restart: {nodes: all, how: kill, parallel: true}
///   expect:
///     lostWrites: {max: 0}
/// ```
///
/// After the step, joinder reads everything that its own clients have written since `init`, and compares it with the acknowledged writes.
/// Unlike the invariant `damage-lost-writes`, this expectation can allow a loss.
/// Inconclusive if etcd cannot be read within 30 s, or if nothing was acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LostWrites {
    /// How many writes may be lost.
    pub max: usize,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

#[async_trait(?Send)]
impl Expectation for LostWrites {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, context: &mut CheckContext<'_, '_>) {
        context.require_test_clients();
    }

    fn describe(&self) -> String {
        format!("at most {}", self.max)
    }

    async fn gather(&self, context: &GatherContext<'_>) {
        final_read::read_back_test_keys(context).await;
    }

    /// Compares the keys that were read back from etcd after the step with the writes that etcd had
    /// acknowledged. Inconclusive if they could not be read.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let conclusion = match final_read::find_result(context) {
            Some(Ok(final_read)) => self.conclude(context.state, final_read),
            Some(Err(error)) => {
                Conclusion::inconclusive(format!("could not read from etcd: {error}"))
            }
            None => Conclusion::inconclusive("could not read from etcd: nothing was read"),
        };

        let silence = context
            .state
            .find_silent_client(CallKind::Write, context.window);
        let conclusion = conclusion.doubt_pass_after(silence, context.state);
        vec![conclusion.into_judgement(ExpectationKey::LostWrites, self.describe())]
    }
}

impl LostWrites {
    /// Counts the writes that etcd acknowledged during the run, and that are missing in
    /// the keys read back after the step (`final_read`). Too many fail the expectation. Otherwise
    /// it passes, unless some writes could not be checked.
    fn conclude(&self, state: &ClusterState, final_read: &FinalRead) -> Conclusion {
        let mut tally = WriteTally::default();
        // The test clients write some keys only once, and overwrite others again and again.
        tally.check_unique_keys(state, final_read, |source| {
            // What this expectation allows, it counts itself.
            !matches!(source, IntentSource::Expectation { .. })
        });
        if tally.discarded_otherwise == 0 {
            tally.check_overwritten_keys(&state.client_history, final_read);
        }

        let inconclusive_reasons = tally.inconclusive_reasons();
        let verdict = if tally.lost.len() > self.max {
            Verdict::Fail
        } else if inconclusive_reasons.is_empty() {
            Verdict::Pass
        } else {
            Verdict::Inconclusive
        };

        let mut actual = tally.describe();
        if !inconclusive_reasons.is_empty() {
            actual = format!("{actual}; {}", inconclusive_reasons.join(", "));
        }

        Conclusion::new(verdict, actual)
            .with_sentence(tally.summarize())
            .with_evidence(tally.cited_events())
    }
}

/// What a read shows of the writes that were acknowledged before it.
pub(crate) struct WriteCount {
    pub(crate) acknowledged: usize,
    pub(crate) loss: Option<Loss>,
}

pub(crate) struct Loss {
    pub description: String,
    pub(crate) evidence: Vec<u64>,
    /// Those whose members have acknowledged the lost writes.
    pub nodes: BTreeSet<String>,
    /// When the last of them was acknowledged.
    pub(crate) last_write: Stamp,
    /// Without the details.
    pub summary: String,
}

/// Finds the writes that `read` lacks, and that nobody has discarded on purpose.
pub(crate) fn find_lost_writes(state: &ClusterState, read: &FinalRead) -> WriteCount {
    let mut tally = WriteTally::default();
    tally.check_unique_keys(state, read, |_| true);

    let loss = tally.last_loss.map(|last_write| Loss {
        summary: tally.summarize(),
        description: tally.describe(),
        evidence: tally.cited_events(),
        nodes: tally.nodes_with_loss.clone(),
        last_write,
    });
    WriteCount {
        acknowledged: tally.acknowledged,
        loss,
    }
}

struct LostWrite {
    description: String,
    event_number: u64,
}

/// What has become of the acknowledged writes.
#[derive(Default)]
struct WriteTally {
    /// Of a register, only the last write counts.
    acknowledged: usize,
    lost: Vec<LostWrite>,
    /// The members that have acknowledged the lost unique keys, and when the last of those was acknowledged.
    nodes_with_loss: BTreeSet<String>,
    last_loss: Option<Stamp>,
    /// Writes that came after a backup, and are gone because it was restored.
    undone_by_restore: usize,
    discarded_otherwise: usize,
    unread_keys: Vec<String>,
}

impl WriteTally {
    /// Checks the keys that joinder's test clients write only once, each made of a client's prefix
    /// and a number. Every write that was acknowledged before the final read began must be in that
    /// read, unless a source that `is_excuse` accepts has discarded it.
    fn check_unique_keys(
        &mut self,
        state: &ClusterState,
        final_read: &FinalRead,
        is_excuse: impl Fn(&IntentSource) -> bool,
    ) {
        for (prefix, writes) in &state.client_history.unique_writes {
            let node = write_ids::node_of_prefix(prefix);
            for write in writes.iter().filter(|write| write.ended < final_read.began) {
                self.acknowledged += 1;
                if has_unique_key(final_read, prefix, write.number) {
                    continue;
                }

                let mut sources = state.find_who_discards(node, write.ended);
                match sources.find(|source| is_excuse(source)) {
                    Some(IntentSource::Restore) => self.undone_by_restore += 1,
                    Some(_) => self.discarded_otherwise += 1,
                    None => {
                        self.nodes_with_loss.insert(node.to_owned());
                        self.last_loss = self.last_loss.max(Some(write.ended));
                        self.lost.push(LostWrite {
                            description: format!("{prefix}{}", write.number),
                            event_number: write.seq,
                        });
                    }
                }
            }
        }
    }

    /// Checks the keys that joinder's test clients overwrite again and again (registers) against the final read.
    fn check_overwritten_keys(&mut self, history: &ClientHistory, final_read: &FinalRead) {
        for key in history.registers.keys() {
            let read = final_read.registers.iter().find(|read| read.key == *key);

            match read {
                Some(read) => self.check_overwritten_key(read, history),
                // `is_register` only accepts the keys that the clients write directly to etcd.
                None if write_ids::is_register(key) => self.unread_keys.push(key.clone()),
                // Keys that are written through the API server are not read back.
                None => {}
            }
        }
    }

    /// Checks the final `read` of a key that the test clients overwrite again and again. A write is lost if the read
    /// has returned a value that this write had already replaced.
    fn check_overwritten_key(&mut self, read: &ClientCall, history: &ClientHistory) {
        // Only the last write to such a key can still be seen, so the key counts as one write.
        self.acknowledged += 1;
        if read.outcome != CallOutcome::Ok {
            self.unread_keys.push(read.key.clone());
            return;
        }

        if let Some(write) = (history.reads).find_missed_write(&read.key, read.value, read.began) {
            self.lost.push(LostWrite {
                description: format!("{} in {}", write.number, read.key),
                event_number: write.seq,
            });
        }
    }

    /// The earliest of the lost writes, and the last one.
    fn cited_events(&self) -> Vec<u64> {
        let mut events: Vec<u64> = self.lost.iter().map(|write| write.event_number).collect();
        events.sort_unstable();
        if events.len() > MAX_EVIDENCE {
            events.drain(MAX_EVIDENCE - 1..events.len() - 1);
        }
        events
    }

    /// Says how many acknowledged writes are lost, and names the first few.
    fn describe(&self) -> String {
        let mut text = self.summarize();

        if !self.lost.is_empty() {
            let listed: Vec<&str> = self
                .lost
                .iter()
                .take(MAX_LISTED_WRITES)
                .map(|write| write.description.as_str())
                .collect();
            text = format!("{text}: {}", listed.join(", "));
        }
        if self.lost.len() > MAX_LISTED_WRITES {
            text = format!("{text} and {} more", self.lost.len() - MAX_LISTED_WRITES);
        }
        if self.undone_by_restore > 0 {
            text = format!(
                "{text}; in addition, the restore has undone {} that came after the backup",
                self.undone_by_restore
            );
        }
        if self.discarded_otherwise > 0 {
            let count = self.discarded_otherwise;
            text = format!("{text}; in addition, {count} were discarded on purpose");
        }
        text
    }

    fn summarize(&self) -> String {
        let (lost, all) = (self.lost.len(), self.acknowledged);
        format!("{lost} of {all} acknowledged writes are gone")
    }

    /// Returns the reasons why more writes may have been lost than this tally has found.
    fn inconclusive_reasons(&self) -> Vec<String> {
        let mut reasons = Vec::new();
        if self.acknowledged == 0 {
            reasons.push("no write was acknowledged".to_owned());
        }
        if !self.unread_keys.is_empty() {
            reasons.push(format!("{} could not be read", self.unread_keys.join(", ")));
        }
        reasons
    }
}

/// Whether the final read has found the key with this prefix and number. It has the numbers of each prefix as sorted
/// ranges: `[(1, 3), (7, 7)]` stands for 1, 2, 3 and 7.
fn has_unique_key(final_read: &FinalRead, prefix: &str, number: u64) -> bool {
    let Some(ranges) = final_read.unique_keys.get(prefix) else {
        return false;
    };

    // Only the first range that does not end below the number can contain it.
    let candidate_index = ranges.partition_point(|&(_first, last)| last < number);
    match ranges.get(candidate_index) {
        Some(&(first, last)) => (first..=last).contains(&number),
        None => false,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::expect::fixture::{apply_event, assert_judgement, at_ms, between_ms, judge_first};
    use joinder_model::event::{
        CallKind, ClientCall, Collected, Event, Evidence, NotCollected, Operation,
    };

    const LAST_VALUE: Option<u64> = Some(10_001);

    fn call(kind: CallKind, key: &str, value: Option<u64>, ms: u64) -> ClientCall {
        ClientCall {
            client: "writer cp-1".into(),
            node: "cp-1".into(),
            kind,
            key: key.to_owned(),
            value,
            began: at_ms(ms),
            ended: at_ms(ms + 5),
            outcome: CallOutcome::Ok,
            revision: ms,
        }
    }

    /// Writes of the numbered keys 1 to 9, the sixth with an unknown result, and two writes of a register.
    fn state_with_writes() -> ClusterState {
        let mut state = ClusterState::default();
        state.nodes.entry("cp-1".into()).or_default();
        for number in 1..10 {
            let mut write = call(
                CallKind::Write,
                &format!("own/cp-1/{number}"),
                Some(number),
                number * 100,
            );
            if number == 6 {
                write.outcome = CallOutcome::Unknown {
                    reason: "late".into(),
                };
            }
            state.client_history.record_call(number, &write);
        }

        state
            .client_history
            .record_call(20, &call(CallKind::Write, "register/0", Some(5_001), 500));
        state
            .client_history
            .record_call(21, &call(CallKind::Write, "register/0", LAST_VALUE, 600));
        state
    }

    fn stored(numbers: &[(u64, u64)], register: Option<u64>) -> FinalRead {
        FinalRead {
            began: at_ms(1_900),
            unique_keys: [("own/cp-1/".to_owned(), numbers.to_vec())].into(),
            registers: vec![call(CallKind::Read, "register/0", register, 2_000)],
        }
    }

    fn judge_result(state: &ClusterState, result: Collected<FinalRead>) -> Judgement {
        let expected = LostWrites { max: 0, when: None };
        judge_first(
            &expected,
            state,
            between_ms(0, 2_000),
            &[Evidence::FinalRead { read: result }],
        )
    }

    fn judge(state: &ClusterState, final_read: &FinalRead) -> Judgement {
        judge_result(state, Ok(final_read.clone()))
    }

    #[test]
    fn only_writes_that_were_acknowledged_before_the_read_must_be_stored() {
        let state = state_with_writes();

        let complete = judge(&state, &stored(&[(1, 9)], LAST_VALUE));
        assert_judgement(
            &complete,
            Verdict::Pass,
            "0 of 9 acknowledged writes are gone",
        );
        assert!(complete.evidence.is_empty());

        let without_sixth = judge(&state, &stored(&[(1, 5), (7, 9)], LAST_VALUE));
        assert_eq!(
            without_sixth.verdict,
            Verdict::Pass,
            "the sixth was not acknowledged"
        );

        let without_fourth = judge(&state, &stored(&[(1, 3), (5, 9)], LAST_VALUE));
        assert_judgement(
            &without_fourth,
            Verdict::Fail,
            "1 of 9 acknowledged writes are gone: own/cp-1/4",
        );
        assert_eq!(without_fourth.evidence, [4]);

        let mut early_read = stored(&[(1, 3)], LAST_VALUE);
        early_read.began = at_ms(450);
        assert_eq!(judge(&state, &early_read).verdict, Verdict::Fail);
        early_read.began = at_ms(405);
        assert_eq!(
            judge(&state, &early_read).verdict,
            Verdict::Pass,
            "read before the end of the fourth"
        );
    }

    #[test]
    fn writes_after_the_backup_of_a_restore_are_not_lost() {
        let mut state = state_with_writes();
        let backup = Event::OperationFinished {
            operation: Operation::Backup,
            target: "c".into(),
            began: at_ms(700),
            duration: Duration::ZERO,
        };
        apply_event(&mut state, 710, at_ms(710), backup);
        apply_event(&mut state, 1_000, at_ms(1_000), Event::Restored {});

        assert_judgement(
            &judge(&state, &stored(&[(1, 5)], Some(5_001))),
            Verdict::Pass,
            "0 of 9 acknowledged writes are gone; in addition, the restore has undone 3 that came after the backup",
        );
        assert_eq!(
            judge(&state, &stored(&[(1, 4)], None)).verdict,
            Verdict::Fail,
            "the backup should have had the fifth"
        );
    }

    #[test]
    fn a_register_must_hold_its_last_value() {
        for (value, verdict) in [
            (LAST_VALUE, Verdict::Pass),
            (Some(5_001), Verdict::Fail),
            (None, Verdict::Fail),
        ] {
            let judgement = judge(&state_with_writes(), &stored(&[(1, 9)], value));
            assert_eq!(judgement.verdict, verdict, "{}", judgement.actual);
        }
    }

    #[test]
    fn one_more_acknowledgement_in_a_history_is_noticed() {
        let without_sixth = stored(&[(1, 5), (7, 9)], LAST_VALUE);
        let mut state = state_with_writes();
        assert_eq!(judge(&state, &without_sixth).verdict, Verdict::Pass);

        state
            .client_history
            .record_call(6, &call(CallKind::Write, "own/cp-1/6", Some(6), 600));
        assert_eq!(judge(&state, &without_sixth).verdict, Verdict::Fail);
    }

    #[test]
    fn is_inconclusive_without_writes_or_if_reading_fails() {
        let state = state_with_writes();
        assert_eq!(
            judge_result(&state, Err(NotCollected::from_error("no voter"))).verdict,
            Verdict::Inconclusive
        );
        assert_eq!(
            judge(&ClusterState::default(), &stored(&[], None)).verdict,
            Verdict::Inconclusive,
            "nothing was written"
        );

        let mut unread_register = stored(&[(1, 9)], None);
        unread_register.registers[0].outcome = CallOutcome::Failed {
            reason: "late".into(),
        };
        assert_eq!(
            judge(&state, &unread_register).verdict,
            Verdict::Inconclusive
        );
    }
}
