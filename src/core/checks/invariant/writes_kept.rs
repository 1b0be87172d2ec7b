//! etcd still has each write that it has acknowledged to joinder's clients.
//!
//! Upstream: etcd-io/etcd#14370.

use std::time::Duration;

use super::prober::{RETRY_INTERVAL, retry};
use super::{
    IfWatched, Invariant, InvariantInfo, LOAD_IS_OFF, OnViolation, Policy, ProbeRule, Prober, Rule,
    RuleContext, RuleResult, Violation,
};
use crate::expect::{RECOVERY_TIME, find_lost_writes};
use joinder_cluster::observe::{ReadBackError, read_back_writes};
use joinder_model::event::{
    CallKind, CallOutcome, DeniedRequest, Event, EventRecord, FinalRead, FindingKind, Harm,
    ProbeFailure, ProbeResult, Server, Substitution,
};
use joinder_model::state::ClusterState;
use joinder_steps::step::CaseContext;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;
use joinder_system::wait::{WaitOptions, sample_until, timeout};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "etcd has each write that it has acknowledged",
    evidence: "all keys of joinder's clients, read back before the cluster ends, before a task that discards writes, stops a member, has a fault or declares harm, and after one that has failed or has changed members; in a watched cluster every 10 s",
    tolerance: "30 s for etcd to respond, less what `alive-at-end` has waited; one attempt during an intended outage; for the read before a stop, a fault or declared harm, 30 s while a member is on its way back, 1 s while one is down or slow on purpose, and otherwise 5 s; not after a split that `off` or `violated` accepts, because the keys may be read from the wrong cluster",
    inconclusive_if: "no write was acknowledged; or the keys could not be read, and that is no matter for `alive-at-end`; if the read before a task has failed, and no later one succeeds, the case is inconclusive too",
    advice: "look for `unsafe-no-fsync`, a disk that ignores fsync, or a member that began a cluster from old data",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Damage,
    on_violation: OnViolation::FinishTasks,
    needs: &[],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: false,
};

/// A watched cluster is read every 10 s, so this allows for a few reads that fail.
const MAX_TIME_OF_UNREAD_WRITES: Duration = Duration::from_secs(40);
/// A script may have restarted etcd just before a read.
const TIME_TO_ELECT_LEADER: Duration = Duration::from_secs(5);
/// How long a read may hold up the next task while a member is down or slow on purpose.
const READ_TIMEOUT_DURING_OUTAGE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct WritesKept {
    /// Knows the reads that were due, and were not made.
    probes: ProbeRule,
    last_read: Option<RuleResult>,
    last_complete_read: Stamp,
    /// From the first to the last write that was acknowledged after the last read.
    unread_writes: Option<TimeRange>,
}

impl Rule for WritesKept {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if let Some(read) = record.event.writes_read_back() {
            self.unread_writes = None;
            self.last_read = Some(check_read(
                read,
                record.seq,
                self.last_complete_read,
                context,
            )?);
            self.last_complete_read = read.began;
        } else if let Event::ClientCallFinished { call } = &record.event
            && call.kind == CallKind::Write
            && call.outcome == CallOutcome::Ok
        {
            let first = self.unread_writes.map_or(record.time, |range| range.start);
            self.unread_writes = Some(TimeRange::new(first, record.time));
        }
        self.probes.check_event(record, context)
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if !context.setup.has_load {
            return RuleResult::Unchecked(LOAD_IS_OFF.into());
        }
        if let Some(denial) = context.state.denials.by_all(Server::Etcd) {
            return RuleResult::denied_by_etcd(denial, context.state);
        }
        if self.last_read.is_none() && self.unread_writes.is_none() {
            return context.result_if_etcd_gave_no_evidence("no client's write was acknowledged");
        }
        let unread_time = self.unread_writes.unwrap_or_default().duration();
        let limit = context
            .state
            .extend_for_slow_machine(MAX_TIME_OF_UNREAD_WRITES);
        if context.setup.watch.is_some() && unread_time > limit {
            return RuleResult::Inconclusive(format!(
                "the writes of the last {} could not be read back",
                human_duration(unread_time)
            ));
        }

        match (self.probes.final_result(context), &self.last_read) {
            (result @ RuleResult::Inconclusive(_), _) | (result, None) => result,
            (_, Some(last_read)) => last_read.clone(),
        }
    }
}

fn check_read(
    read: &FinalRead,
    seq: u64,
    last_complete_read: Stamp,
    context: &RuleContext,
) -> Result<RuleResult, Violation> {
    let state = context.state;
    if state.split.is_some() && context.settings.accepts_violation_of(Invariant::OneCluster) {
        let reason = "the members were in different clusters";
        return Ok(RuleResult::NotApplicable(reason.into()));
    }

    let count = find_lost_writes(state, read);
    if let Some(loss) = count.loss {
        // Whatever has lost the writes came after the last of them, and after the last read that had them.
        let began = TimeRange::new(loss.last_write.max(last_complete_read), read.began);
        return Err(Violation::new(loss.description, loss.evidence, began)
            .showing_on(Harm::LostWrites, loss.nodes)
            .with_sentence(loss.summary)
            .possibly_intended(context));
    }
    let actual = format!(
        "none of the {} writes until {} is lost",
        count.acknowledged,
        state.format_time(read.began)
    );
    Ok(RuleResult::held(actual, [seq]))
}

/// Why the writes are read back.
#[derive(Clone, Copy, Debug)]
pub enum ReadBack<'a> {
    /// A later outage might keep them from being read. Nothing follows from a read that fails.
    AfterTask,
    /// This task may end the quorum for good. A read that fails is repeated, unless that would prolong an intended outage.
    BeforeOutage { task: &'a str },
    /// This is the last chance, and etcd gets this long to respond.
    BeforeLoss { limit: Duration },
    /// The same, but an etcd without a quorum is left to `alive-at-end`.
    AtEnd { limit: Duration },
}

/// Reads the writes of joinder's clients back, if there are any, and publishes the result.
pub async fn probe_writes(prober: Prober<'_>, occasion: ReadBack<'_>) {
    let events = &prober.case.events;
    let has_writes = events.read_state(|state| {
        state.cluster.is_initialized() && !state.cluster.client_history.unique_writes.is_empty()
    });
    // A watched cluster is read by its watcher.
    let is_own_cluster = prober.case.cluster.is_some();
    if !has_writes || !is_own_cluster || prober.invariants.off.contains(&Invariant::WritesKept) {
        return;
    }

    match occasion {
        ReadBack::BeforeOutage { task } => {
            let read = read_before_outage(prober);
            if let Some(Err(reason)) = prober.stop.soft.run_until_cancelled(read).await
                && !events.read_state(|state| state.cluster.is_quorum_kept_down())
            {
                let task = task.to_owned();
                events.record_substitution(Substitution::UnreadWrites { task, reason });
            }
        }
        ReadBack::AfterTask => {
            let attempt = attempt_read(prober.case);
            prober.stop.soft.run_until_cancelled(attempt).await;
        }
        ReadBack::BeforeLoss { limit } | ReadBack::AtEnd { limit } => {
            let probe = wait_for_read(prober, limit, occasion);
            prober.run(Invariant::WritesKept, probe).await;
        }
    }
}

/// The error says why the writes were not read.
async fn read_before_outage(prober: Prober<'_>) -> Result<(), String> {
    let case = prober.case;
    let attempt = async || match attempt_read(case).await {
        Err(error) if !error.is_denial() => Err(error.to_string()),
        _ => Ok(()),
    };
    let (is_disturbed, awaits_member) = case.events.read_state(|state| {
        (
            has_down_or_slow_voter(&state.cluster),
            state.cluster.awaits_return_of_member(),
        )
    });
    if is_disturbed {
        let result = timeout(READ_TIMEOUT_DURING_OUTAGE, attempt()).await;
        return result.map_err(|_elapsed| "etcd did not respond in time")?;
    }

    let limit = if awaits_member {
        RECOVERY_TIME
    } else {
        TIME_TO_ELECT_LEADER
    };
    let options = WaitOptions::without_stop(prober.allow_for_election(limit), RETRY_INTERVAL);
    sample_until(&options, attempt, Result::is_ok).await
}

fn has_down_or_slow_voter(state: &ClusterState) -> bool {
    let mut voters = state.voter_nodes().into_iter();
    voters.any(|node| state.is_kept_down(&node) || state.intents.is_in_force(Harm::Lag, &node))
}

async fn wait_for_read(prober: Prober<'_>, limit: Duration, occasion: ReadBack<'_>) -> ProbeResult {
    let events = &prober.case.events;
    let mut lacks_leader = false;
    let result = retry(limit, async || {
        let Err(error) = attempt_read(prober.case).await else {
            return Ok("the writes were read back".to_owned());
        };
        lacks_leader = matches!(error, ReadBackError::NoLeader);
        if events.read_state(|state| state.cluster.is_quorum_kept_down()) {
            let reason = "the workflow intends the outage of etcd's quorum";
            return Err(ProbeFailure::not_applicable(reason));
        }
        if error.is_denial() {
            let denial = DeniedRequest::new(Server::Etcd, "the read of joinder's writes", error);
            return Err(ProbeFailure::Denied(denial));
        }
        let reason = format!("the writes could not be read back: {error}");
        Err(ProbeFailure::not_collected(reason))
    })
    .await;

    match (result, occasion) {
        (Err(ProbeFailure::NotCollected(_)), ReadBack::AtEnd { .. }) if lacks_leader => Err(
            ProbeFailure::not_applicable("etcd had no quorum at the end"),
        ),
        (result, _) => result,
    }
}

async fn attempt_read(case: &CaseContext) -> Result<(), ReadBackError> {
    let nodes = case
        .cluster
        .as_ref()
        .map_or(&[][..], |cluster| &cluster.nodes);
    let read = read_back_writes(nodes, &case.run_id, &case.events).await?;
    case.events.publish(Event::WritesReadBack { read });
    Ok(())
}
