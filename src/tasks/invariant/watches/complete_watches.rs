//! Each watch of a member or an API server delivers each event once and in order, and keeps up with its server.
//!
//! Upstream: kubernetes/kubernetes#118501; etcd-io/etcd#15271, #20221.

use std::collections::BTreeMap;
use std::time::Duration;

use super::known_changes::{KnownChange, KnownChanges};
use super::refusals::Refusals;
use super::watch_flaw::WatchFlaw;
use super::watcher_check::WatcherCheck;
use crate::invariant::{
    Invariant, InvariantInfo, Prober, Rule, RuleContext, RuleResult, Violation,
};
use joinder_model::event::{
    CallKind, CallOutcome, Change, ClientCall, Event, EventRecord, Harm, MarkerAction, MarkerWrite,
    Server, WatchStep, WatcherId, WatcherReport,
};
use joinder_model::state::ClusterState;
use joinder_system::time_range::TimeRange;
use joinder_system::wait::{WaitOptions, sample_until};

pub(in crate::invariant) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a watch delivers each event once and in order, its progress never goes back, and it converges",
    evidence: "what a watcher on each voter and each API server gets, compared by revision with the acknowledged writes and with the other watchers",
    tolerance: "410 or a compaction, after which the watcher lists again; 10 s to deliver what the server's own reads have; [two known bugs of etcd](#clients-get-right-answers)",
    inconclusive_if: "a watcher was silent, or a server that served other clients accepted no watch for 1 min; or a watch did not converge on a busy machine",
    advice: "if etcd has gone back to older data, restart all its clients, or restore with `--bump-revision` and `--mark-compacted`",
    ends_tasks: false,
    needs_one_cluster: true,
    ..InvariantInfo::DEFAULTS
};

/// Longer than it takes to find that a watch does not converge.
const END_OF_CASE_LIMIT: Duration = Duration::from_secs(16);
const END_OF_CASE_INTERVAL: Duration = Duration::from_millis(100);

/// A split, or an intent, can show after a flaw, so all is judged at the end of the case.
#[derive(Default)]
pub(in crate::invariant) struct CompleteWatches {
    history_count: u64,
    changes: BTreeMap<Server, KnownChanges>,
    watchers: BTreeMap<WatcherId, WatcherCheck>,
    /// By server and node: its last successful read or list.
    last_reads: BTreeMap<(Server, String), TimeRange>,
    refusals: Refusals,

    findings: Vec<Finding>,
    known_bug: Option<Violation>,
    inconclusive_reason: Option<String>,
    has_reports: bool,
    event_count: u64,
    expiry_count: u64,
}

struct Finding {
    watcher: WatcherId,
    flaw: WatchFlaw,
    /// From the watcher's last right event to the report with the flaw.
    time: TimeRange,
    seq: u64,
}

impl Rule for CompleteWatches {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let state = context.state;
        if self.history_count != state.watchers.history_count {
            self.history_count = state.watchers.history_count;
            self.changes.clear();
            self.watchers.clear();
        }

        match &record.event {
            _ if state.split.is_some() => {
                let split_began = context.earliest_start_of_split();
                self.findings.retain(|it| it.time.end < split_began);
            }
            Event::ClientCallFinished { call } => self.record_call(call, record.seq),
            Event::MarkerWritten { write } => self.record_marker(write, record.seq),
            Event::Listed { list } if list.result.is_ok() => {
                let read = TimeRange::new(list.began, list.ended);
                self.last_reads
                    .insert((Server::ApiServer, list.node.clone()), read);
            }
            Event::WatcherReported { report } => self.check_report(report, record.seq, state),
            _ => {}
        }
        Ok(())
    }

    fn final_violations(&self, context: &RuleContext) -> Vec<Violation> {
        let findings = self.findings.iter();
        findings
            .map(|finding| {
                finding
                    .to_violation(context.state)
                    .possibly_intended(context)
            })
            .collect()
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let state = context.state;
        if state.client_history.lacks_watchers {
            return RuleResult::NotApplicable("the record has no watchers".into());
        }
        let silence = || Some(state.find_silent_watcher()?.describe(state));
        if let Some(reason) = self.inconclusive_reason.clone().or_else(silence) {
            return RuleResult::Inconclusive(reason);
        }
        if let Some(violation) = &self.known_bug {
            return RuleResult::KnownBug(violation.clone());
        }
        if !self.has_reports {
            return context.result_without_clients("no watcher has reported");
        }
        if self.event_count == 0 {
            return RuleResult::NotApplicable("no watcher had an event to report".into());
        }

        let mut actual = format!("{} events were delivered in order", self.event_count);
        if self.expiry_count > 0 {
            let count = self.expiry_count;
            actual = format!("{actual}; watches that had expired, and began again: {count}");
        }
        RuleResult::held(actual, [])
    }
}

/// What the writers and readers report.
impl CompleteWatches {
    fn record_call(&mut self, call: &ClientCall, seq: u64) {
        if let Some(value) = call.value_written_to_register() {
            let known = KnownChange {
                revision: call.revision,
                change: Change::Value(value),
                sent: Some(call.began),
                time: call.ended,
                node: call.node.clone(),
                seq,
            };
            self.add_change(call.server(), known);
        } else if call.kind == CallKind::Read && call.outcome == CallOutcome::Ok {
            let read = TimeRange::new(call.began, call.ended);
            self.last_reads
                .insert((call.server(), call.node.clone()), read);
        }
    }

    fn record_marker(&mut self, write: &MarkerWrite, seq: u64) {
        if let MarkerAction::Created { revision } = write.action {
            let known = KnownChange {
                revision,
                change: Change::Created(write.number),
                sent: Some(write.began),
                time: write.ended,
                node: String::new(),
                seq,
            };
            self.add_change(Server::ApiServer, known);
        }
    }

    fn add_change(&mut self, server: Server, known: KnownChange) {
        for (id, watcher) in &mut self.watchers {
            if id.server == server {
                watcher.compare_with(&known);
            }
        }
        self.changes.entry(server).or_default().insert(known);
    }
}

/// What the watchers report.
impl CompleteWatches {
    fn check_report(&mut self, report: &WatcherReport, seq: u64, state: &ClusterState) {
        let id = &report.watcher;
        self.has_reports = true;
        for step in &report.steps {
            if let Err(flaw) = self.check_step(step, report, seq, state) {
                self.record_flaw(flaw, report, seq, state);
            }
        }

        let last_read = self.last_reads.get(&(id.server, id.node.clone())).copied();
        let changes = self.changes.entry(id.server).or_default();
        if let Some(watcher) = self.watchers.get_mut(id)
            && let Err(flaw) = watcher.check_convergence(report, last_read, changes, state)
        {
            self.record_flaw(flaw, report, seq, state);
        }
        if let Some(reason) = self.refusals.track(report, state) {
            self.inconclusive_reason = Some(reason);
        }
    }

    fn check_step(
        &mut self,
        step: &WatchStep,
        report: &WatcherReport,
        seq: u64,
        state: &ClusterState,
    ) -> Result<(), WatchFlaw> {
        let id = &report.watcher;
        let changes = self.changes.entry(id.server).or_default();
        match (step, self.watchers.get_mut(id)) {
            (&WatchStep::Started(revision), _) => {
                let watcher = WatcherCheck::starting_after(revision, report.time);
                self.watchers.insert(id.clone(), watcher);
            }
            // It has begun in an earlier cluster, or has to list again.
            (_, None) => {}
            (WatchStep::Expired, Some(_)) => {
                self.expiry_count += 1;
                self.watchers.remove(id);
            }
            (WatchStep::Opened, Some(watcher)) => watcher.is_open = true,
            (WatchStep::Closed(_) | WatchStep::Forbidden, Some(watcher)) => watcher.is_open = false,
            (&WatchStep::Progress(revision), Some(watcher)) => {
                watcher.check_progress(revision, changes, state)?;
            }
            (&WatchStep::Event(revision, change), Some(watcher)) => {
                let event = KnownChange {
                    revision,
                    change,
                    sent: None,
                    time: report.time,
                    node: id.node.clone(),
                    seq,
                };
                watcher.check_event(&event, changes, state)?;
                self.event_count += 1;
                if changes
                    .at(revision)
                    .is_none_or(|known| known.change != change)
                {
                    self.add_change(id.server, event);
                }
            }
        }
        Ok(())
    }

    fn record_flaw(
        &mut self,
        flaw: WatchFlaw,
        report: &WatcherReport,
        seq: u64,
        state: &ClusterState,
    ) {
        let id = &report.watcher;
        let Some(watcher) = self.watchers.get_mut(id).filter(|it| !it.has_flaw) else {
            return;
        };
        let finding = Finding {
            watcher: id.clone(),
            flaw,
            time: TimeRange::new(watcher.last_delivery, report.time),
            seq,
        };

        if let Some(issue) = finding.find_known_bug(state) {
            let actual = format!("{issue}: {}", finding.to_violation(state).actual);
            self.known_bug.get_or_insert(Violation::new(actual, [seq]));
            return;
        }

        watcher.has_flaw = true;
        let noise = match finding.flaw {
            WatchFlaw::Stalled { waited, .. } => {
                let wait = TimeRange::new(report.time.before(waited), report.time);
                state.measurements.detect_busy_machine(wait)
            }
            _ => None,
        };
        match noise {
            Some(noise) => {
                let actual = finding.to_violation(state).actual;
                self.inconclusive_reason = Some(format!("{actual}; but {}", noise.description));
            }
            None => self.findings.push(finding),
        }
    }
}

impl Finding {
    fn find_known_bug(&self, state: &ClusterState) -> Option<&'static str> {
        let member = state.last_status(&self.watcher.node)?;
        let issue = self.flaw.find_etcd_bug(&member.version);
        issue.filter(|_| self.watcher.server == Server::Etcd)
    }

    fn to_violation(&self, state: &ClusterState) -> Violation {
        let WatcherId { node, server, .. } = &self.watcher;
        let headline = format!(
            "a watch of {} {}",
            server.on_node(node),
            self.flaw.headline()
        );
        let details = format!(
            "at {}, {}",
            state.format_time(self.time.end),
            self.flaw.describe()
        );
        let evidence: Vec<u64> = self.flaw.evidence().into_iter().chain([self.seq]).collect();

        Violation::new(format!("{headline}: {details}"), evidence)
            .on_node(node)
            .showing(Harm::BrokenWatch, self.time)
            .with_sentence(format!("{headline}\n{details}"))
    }
}

/// Before a cluster ends, gives a watcher that lags its time to converge. Returns at once if none lags.
pub async fn wait_for_watchers(prober: Prober<'_>) {
    if prober.invariants.off.contains(&Invariant::CompleteWatches) {
        return;
    }
    let options = WaitOptions {
        limit: END_OF_CASE_LIMIT,
        interval: END_OF_CASE_INTERVAL,
        stop: prober.stop.soft.clone(),
    };
    let events = &prober.case.events;
    let lags = async || events.read_state(|state| state.cluster.has_lagging_watcher());
    sample_until(&options, lags, |lags| !lags).await;
}
