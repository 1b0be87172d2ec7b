//! Each watch of a member or an API server delivers each event once and in order, and keeps up with its server.
//!
//! Upstream: kubernetes/kubernetes#118501; etcd-io/etcd#15271, #20221.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::known_changes::{KnownChange, KnownChanges};
use super::refusals::Refusals;
use super::watch_flaw::WatchFlaw;
use super::watcher_check::WatcherCheck;
use crate::invariant::{
    IfWatched, Invariant, InvariantInfo, Need, OnViolation, Policy, Prober, Rule, RuleContext,
    RuleResult, Symptom, Violation,
};
use joinder_model::event::{
    CallKind, CallOutcome, Change, ClientCall, Event, EventRecord, FindingKind, Harm, MarkerAction,
    MarkerWrite, Server, WatchStep, WatcherId, WatcherReport,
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
    ..InvariantInfo::DEFAULTS
};

pub(in crate::invariant) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::FinishTasks,
    needs: &[Need::OneCluster, Need::Clients],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: false,
};

/// Longer than it takes to find that a watch does not converge.
const END_OF_CASE_LIMIT: Duration = Duration::from_secs(16);
const END_OF_CASE_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(in crate::invariant) struct CompleteWatches {
    history_count: u64,
    changes: BTreeMap<Server, KnownChanges>,
    watchers: BTreeMap<WatcherId, WatcherCheck>,
    /// By server and node: its last successful read or list.
    last_reads: BTreeMap<(Server, String), TimeRange>,
    refusals: Refusals,
    /// The bugs of etcd that have shown during this task, by node. Each can show with every event.
    shown_issues: BTreeSet<(String, &'static str)>,

    inconclusive_reason: Option<String>,
    has_reports: bool,
    event_count: u64,
    expiry_count: u64,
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
            _ if state.split.is_some() => {}
            Event::ClientCallFinished { call } => self.record_call(call, record.seq),
            Event::TaskStarted { .. } => self.shown_issues.clear(),
            Event::MarkerWritten { write } => self.record_marker(write, record.seq),
            Event::Listed { list } if list.result.is_ok() => {
                let read = TimeRange::new(list.began, list.ended);
                self.last_reads
                    .insert((Server::ApiServer, list.node.clone()), read);
            }
            Event::WatcherReported { report } => {
                let result = self.check_report(report, record.seq, state);
                result.map_err(|violation| violation.possibly_intended(context))?;
            }
            _ => {}
        }
        Ok(())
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
    fn check_report(
        &mut self,
        report: &WatcherReport,
        seq: u64,
        state: &ClusterState,
    ) -> Result<(), Violation> {
        let id = &report.watcher;
        self.has_reports = true;
        let mut violations = Vec::new();
        for step in &report.steps {
            if let Err(flaw) = self.check_step(step, report, seq, state) {
                violations.extend(self.report_flaw(&flaw, report, seq, state));
            }
        }

        let last_read = self.last_reads.get(&(id.server, id.node.clone())).copied();
        let changes = self.changes.entry(id.server).or_default();
        if let Some(watcher) = self.watchers.get_mut(id)
            && let Err(flaw) = watcher.check_convergence(report, last_read, changes, state)
        {
            violations.extend(self.report_flaw(&flaw, report, seq, state));
        }
        if let Some(reason) = self.refusals.track(report, state) {
            self.inconclusive_reason = Some(reason);
        }
        // Only the last one can be other than a known bug.
        violations.pop().map_or(Ok(()), Err)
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

    /// `None` if the watcher has not recovered from its last flaw.
    fn report_flaw(
        &mut self,
        flaw: &WatchFlaw,
        report: &WatcherReport,
        seq: u64,
        state: &ClusterState,
    ) -> Option<Violation> {
        let WatcherId { node, server, .. } = &report.watcher;
        let watcher = self
            .watchers
            .get_mut(&report.watcher)
            .filter(|it| !it.has_flaw)?;
        let issue = flaw.find_etcd_issue().filter(|_| *server == Server::Etcd);
        // A known bug must not hide what follows it.
        watcher.has_flaw = issue.is_none();
        if issue.is_some_and(|issue| !self.shown_issues.insert((node.clone(), issue))) {
            return None;
        }

        let headline = format!("a watch of {} {}", server.on_node(node), flaw.headline());
        let details = format!("at {}, {}", state.format_time(report.time), flaw.describe());
        let evidence: Vec<u64> = flaw.evidence().into_iter().chain([seq]).collect();
        let symptom = match flaw {
            WatchFlaw::Stalled { waited, .. } => {
                Symptom::Silence(TimeRange::new(report.time.before(*waited), report.time))
            }
            _ => Symptom::WrongAnswer,
        };

        let began = TimeRange::new(watcher.last_delivery, report.time);
        let violation = Violation::new(format!("{headline}: {details}"), evidence, began)
            .on_node(node)
            .showing(Harm::BrokenWatch)
            .with_symptom(symptom)
            .with_issue(issue)
            .in_etcd_version(state.last_status(node).map(|it| it.version.as_str()))
            .with_sentence(format!("{headline}\n{details}"));
        Some(violation.kept_open())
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
