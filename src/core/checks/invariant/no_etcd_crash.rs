//! The etcd of a voter that has served does not crash while it is in the member list.
//!
//! Reason: the kubelet restarts etcd within seconds, and the other voters hide that.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{
    IfWatched, InvariantInfo, Need, OnViolation, PassedChecks, Policy, Rule, RuleContext,
    RuleResult, Violation,
};
use joinder_model::event::upstream::etcd::PORT_IN_USE;
use joinder_model::event::{
    Event, EventRecord, FindingKind, Harm, Incident, IntentSource, MemberId, MemberMilestone,
    Notice, ProcessEnd,
};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "the etcd of a voter that has served does not crash while it is in the member list",
    evidence: "how each etcd process has ended, according to the container runtime, systemd or joinder's agent, and its last log lines",
    tolerance: "an end on SIGTERM or with its node is no crash; 3 s for the removal of its member to show; a crash stops no task",
    inconclusive_if: "a voter's etcd has started again, and nobody has reported how it had ended",
    advice: "look at the end of that etcd's log, below `nodes` in the artifacts or in `kind export logs`, unless the kubelet has removed it with its pod",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::FinishTasks,
    needs: &[Need::AllSamples],
    if_watched: IfWatched::ByDefault,
    follows_failed_join: false,
};

const ADVICE_AFTER_SIGKILL: &str = "if a script has run `crictl stop` or `crictl rmp -f`, those send SIGKILL: use `crictl stop --timeout 30`. Otherwise, look in the kubelet's log for a failed liveness probe";
const ADVICE_AFTER_OOM_KILL: &str =
    "look at the node's memory, and at the limits in etcd's manifest";

/// A member ends when it learns of its removal, which the samples show a moment later.
const REMOVAL_DELAY: Duration = Duration::from_secs(3);
/// The time of an end can be that of its report, and so later than the next start.
const REPORT_DELAY: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct NoEtcdCrash {
    /// The kubelet's back-off limits their number.
    exits: Vec<VoterExit>,
    /// By node.
    histories: BTreeMap<String, ProcessHistory>,
}

struct VoterExit {
    node: String,
    member: MemberId,
    end: ProcessEnd,
    time: Stamp,
    /// When an earlier process stopped, if this one has never responded. What keeps it from starting can have been done by then.
    down_since: Option<Stamp>,
    seq: u64,
}

#[derive(Default)]
struct ProcessHistory {
    last_start: Option<Stamp>,
    /// From one start of a voter's etcd to the next. Each must have an end.
    restarts: Vec<TimeRange>,
    ends: Vec<Stamp>,
}

impl ProcessHistory {
    /// `None` unless a process has ended, and none has responded since.
    fn find_start_of_downtime(&self, node: &str, state: &ClusterState) -> Option<Stamp> {
        let outages = &state.nodes.get(node)?.outages;
        let current = outages.last().filter(|outage| outage.end.is_none())?;
        let last_recovery = outages.iter().filter_map(|outage| outage.end).max();

        let mut ends = self.ends.iter().copied();
        let first_end = ends
            .find(|end| Some(*end) > last_recovery && end.after(REPORT_DELAY) >= current.start)?;
        Some(first_end.min(current.start))
    }
}

impl Rule for NoEtcdCrash {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let Event::Noticed {
            node,
            observed_at: time,
            notice,
        } = &record.event
        else {
            return Ok(());
        };

        match notice {
            Notice::EtcdEnded { end } => {
                let history = self.history_of(node);
                let down_since = history.find_start_of_downtime(node, context.state);
                history.ends.push(*time);
                let Some(member) = find_served_voter(node, context.state) else {
                    return Ok(());
                };
                let exit = VoterExit {
                    node: node.clone(),
                    member,
                    end: end.clone(),
                    time: *time,
                    down_since,
                    seq: record.seq,
                };
                let crash = exit
                    .is_crash(context.state)
                    .then(|| exit.to_violation(context));
                self.exits.push(exit);
                return crash.map_or(Ok(()), Err);
            }
            Notice::ProcessStarted {
                component,
                start_count,
            } if component == "etcd" => {
                let history = self.history_of(node);
                // The count begins again with the node.
                if let Some(earlier_start) = history.last_start.replace(*time)
                    && *start_count > 1
                    && was_voter_before(node, *time, context.state)
                {
                    history.restarts.push(TimeRange::new(earlier_start, *time));
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn withdraws(&self, violation: &Violation, context: &RuleContext) -> bool {
        let mut exits = self.exits.iter();
        exits.any(|exit| violation.0.evidence == [exit.seq] && !exit.is_crash(context.state))
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let state = context.state;
        if state.max_voters == 0 {
            return context.result_if_etcd_gave_no_evidence("no voter returned a list");
        }
        if let Some((node, time)) = self.find_unexplained_restart(state) {
            return RuleResult::Inconclusive(format!(
                "etcd on {node} started again at {}, and it is unknown how it had ended",
                state.format_time(time)
            ));
        }

        let mut ends = PassedChecks::default();
        for exit in &self.exits {
            ends.add_with_evidence(exit.describe(state), [exit.seq]);
        }
        if ends.is_empty() {
            RuleResult::held("no voter's etcd has ended", [])
        } else {
            ends.held_with_sentences()
        }
    }
}

impl NoEtcdCrash {
    fn history_of(&mut self, node: &str) -> &mut ProcessHistory {
        self.histories.entry(node.to_owned()).or_default()
    }

    fn find_unexplained_restart(&self, state: &ClusterState) -> Option<(&str, Stamp)> {
        self.histories.iter().find_map(|(node, history)| {
            let unexplained = history.restarts.iter().find(|uptime| {
                let uptime = TimeRange::new(uptime.start, uptime.end.after(REPORT_DELAY));
                !history.ends.iter().any(|end| uptime.contains(*end))
                    && !state.intents.covers(Harm::Kill, node, uptime)
            })?;
            Some((node.as_str(), unexplained.end))
        })
    }
}

/// The member on this node, if it is listed and has responded as a voter. An installer may reset a node whose `init` has failed.
fn find_served_voter(node: &str, state: &ClusterState) -> Option<MemberId> {
    let status = state.last_status(node)?;
    let mut runs = state.nodes.get(node)?.kubeadm_runs.iter();
    let has_failed_to_found =
        !state.is_initialized() && runs.any(|run| run.command == "init" && run.failure().is_some());

    let is_voter = !status.is_learner && state.members.get(&status.id)?.is_voter();
    (is_voter && !has_failed_to_found).then_some(status.id)
}

/// An installer may run `etcd --version` before it starts a member.
fn was_voter_before(node: &str, time: Stamp, state: &ClusterState) -> bool {
    let member = find_served_voter(node, state).and_then(|id| state.members.get(&id));
    member.is_some_and(|member| member.was_voter_at(time))
}

impl VoterExit {
    fn is_crash(&self, state: &ClusterState) -> bool {
        let member = state.members.get(&self.member);
        let removal = member.and_then(|member| member.observation_of(MemberMilestone::Removed));
        let latest_removal = self
            .time
            .after(state.extend_for_slow_machine(REMOVAL_DELAY));
        self.end != ProcessEnd::Orderly
            && removal.is_none_or(|removal| removal.time > latest_removal)
    }

    fn describe(&self, state: &ClusterState) -> String {
        let time = state.format_time(self.time);
        format!("etcd on {} {} at {time}", self.node, self.end)
    }

    fn classify_harm(&self, state: &ClusterState) -> Harm {
        match &self.end {
            ProcessEnd::Killed => Harm::Kill,
            // A kubelet that replaces the pod may start the new etcd before it has killed the old one.
            ProcessEnd::Failed {
                message: Some(message),
                ..
            } if message.contains(PORT_IN_USE) && self.is_in_upgrade(state) => Harm::Kill,
            _ => Harm::Crash,
        }
    }

    fn is_in_upgrade(&self, state: &ClusterState) -> bool {
        let kill = Incident {
            harm: Harm::Kill,
            nodes: vec![self.node.clone()],
            time: TimeRange::at(self.time),
        };
        state.intents.find_cover(&kill) == Some(&IntentSource::Upgrade)
    }

    fn to_violation(&self, context: &RuleContext) -> Violation {
        let headline = self.describe(context.state);
        let (actual, sentence) = match &self.end {
            ProcessEnd::Failed {
                message: Some(message),
                ..
            } => (
                format!("{headline}: {message}"),
                format!("{headline}\n{message}"),
            ),
            _ => (headline.clone(), headline),
        };
        let advice = match self.end {
            ProcessEnd::Killed => ADVICE_AFTER_SIGKILL,
            ProcessEnd::OutOfMemory => ADVICE_AFTER_OOM_KILL,
            _ => INFO.advice,
        };
        let began = TimeRange::new(self.down_since.unwrap_or(self.time), self.time);
        Violation::new(actual, [self.seq], began)
            .on_node(&self.node)
            .showing(self.classify_harm(context.state))
            .with_sentence(sentence)
            .with_advice(advice)
            .kept_open()
    }
}
