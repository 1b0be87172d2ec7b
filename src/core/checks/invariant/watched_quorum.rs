//! `alive-at-end` for a cluster that commands delete without notice, so that only its samples can show the quorum.

use std::time::Duration;

use super::{Rule, RuleContext, RuleResult, Symptom, Violation};
use joinder_model::event::{Event, EventRecord, Harm};
use joinder_model::state::{ClusterState, UnwatchedMember};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

/// A node that the engine stops ends its etcd first, and joinder's agent at most this much later.
const TOLERANCE: Duration = Duration::from_secs(10);
/// A stalled disk, which joinder cannot see in time, may keep running members from responding for this long.
const MAX_STALL: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct WatchedQuorum {
    last_quorum: Option<Sample>,
    /// The last sample during an intended outage of the quorum.
    last_intended_outage: Option<Stamp>,
}

#[derive(Clone, Copy)]
struct Sample {
    time: Stamp,
    seq: u64,
}

impl Rule for WatchedQuorum {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let (state, time) = (context.state, record.time);
        if !matches!(record.event, Event::EtcdSampled { .. }) {
            return Ok(());
        }

        if state.do_samples_show_quorum() {
            self.last_quorum = Some(Sample {
                time,
                seq: record.seq,
            });
        } else if state.was_quorum_kept_down_at(time) && !has_removed_node(state) {
            self.last_intended_outage = Some(time);
        }
        Ok(())
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let state = context.state.before_teardown().unwrap_or(context.state);
        let Some(last_quorum) = self.last_quorum else {
            return context.result_if_etcd_gave_no_evidence("no voter named a leader");
        };
        let is_recent = |time| state.now.since(time) <= state.extend_for_election(TOLERANCE);

        if is_recent(last_quorum.time) {
            let actual = format!(
                "etcd had a quorum at {}",
                state.format_time(last_quorum.time)
            );
            RuleResult::held(actual, [last_quorum.seq])
        } else if state.was_quorum_kept_down_at(state.now)
            || self.last_intended_outage.is_some_and(is_recent)
        {
            RuleResult::NotApplicable("the job intends the outage of etcd's quorum".into())
        } else {
            judge_lost_quorum(last_quorum, state, context)
        }
    }
}

/// The removal of the nodes intends their outage, but only from then on.
fn has_removed_node(state: &ClusterState) -> bool {
    state
        .voter_nodes()
        .iter()
        .any(|node| state.is_node_gone(node))
}

fn judge_lost_quorum(
    last_quorum: Sample,
    state: &ClusterState,
    context: &RuleContext,
) -> RuleResult {
    let outage = TimeRange::new(last_quorum.time, state.now);
    let mut actual = format!(
        "etcd lost its quorum at {}, and had none {} later, when the cluster ended",
        state.format_time(outage.start),
        human_duration(outage.duration())
    );

    // A busy machine can keep a member from responding, but does not end its process.
    let ended = state.voters_without_process();
    let mut symptom = Symptom::WrongAnswer;
    if state.has_quorum_without(ended.len()) {
        if let Some(doubt) = find_doubt(state, outage) {
            return RuleResult::Inconclusive(format!("{actual}; but {doubt}"));
        }
        symptom = Symptom::Silence(outage);
    }

    let mut nodes = state.silent_voter_nodes();
    if state.has_quorum_without(nodes.len()) {
        // Enough voters respond, so they are cut off from each other.
        nodes = state.voter_nodes().into_iter().collect();
    } else {
        actual = format!("{actual}\nno response from etcd on {}", nodes.join(", "));
    }
    nodes.retain(|node| !state.is_kept_down(node));

    let violation = Violation::new(
        actual.replace('\n', ": "),
        [last_quorum.seq],
        TimeRange::at(outage.start),
    )
    .involving(&nodes)
    .showing(Harm::Outage)
    .with_symptom(symptom)
    .with_sentence(actual);
    RuleResult::Violated(violation.possibly_intended(context))
}

fn find_doubt(state: &ClusterState, outage: TimeRange) -> Option<String> {
    if let Some(UnwatchedMember { node, reason }) = state.unwatched_member() {
        return Some(format!("{node} was not watched until the end: {reason}"));
    }
    if let Some(silence) = state.find_silent_sampler(outage) {
        return Some(silence.describe(state));
    }
    (outage.duration() < MAX_STALL + state.extra_election_time())
        .then(|| "etcd still ran, so the machine may have stalled".into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::{EventFixture, node_name};
    use joinder_model::event::{IntentSource, NodeChange, Operation, Verdict, WatchNotice};

    fn healthy() -> EventFixture {
        let events = EventFixture::attached("v1.36.3", 3).all_follow(7, 1);
        events.sample_for(5)
    }

    fn without_quorum(seconds: u64) -> EventFixture {
        let events = healthy().does_not_answer(2).does_not_answer(3);
        events.repeat_samples(seconds)
    }

    fn stop_node(events: EventFixture, node: u64) -> EventFixture {
        let intent =
            IntentSource::Engine.begin(vec![node_name(node)], &Harm::OF_STOP, events.now());
        events.publish(intent)
    }

    /// One node after the other, as kinder does.
    fn delete_cluster(mut events: EventFixture) -> EventFixture {
        for node in 1..=3 {
            let removal = Event::NodeChanged {
                node: node_name(node),
                change: NodeChange::Removed,
            };
            events = stop_node(events, node).publish(removal).wait_ms(8_000);
        }
        events.publish_operation(1, Operation::Delete)
    }

    fn verdict(events: EventFixture) -> Verdict {
        events.judge_watched(Invariant::AliveAtEnd, false).verdict
    }

    #[test]
    fn a_quorum_that_stays_lost_fails_whether_or_not_the_cluster_is_deleted() {
        assert_eq!(verdict(without_quorum(30)), Verdict::Fail);
        assert_eq!(verdict(delete_cluster(without_quorum(30))), Verdict::Fail);
    }

    #[test]
    fn a_quorum_may_come_back_and_may_end_with_its_cluster() {
        for events in [
            without_quorum(30).sample_for(1),
            healthy().does_not_answer(3).repeat_samples(30),
            delete_cluster(healthy()),
            delete_cluster(without_quorum(3)),
        ] {
            assert_eq!(verdict(events), Verdict::Pass);
        }
    }

    #[test]
    fn an_outage_must_be_intended_for_enough_nodes() {
        let one_stopped = stop_node(without_quorum(0), 2);
        let both_stopped = stop_node(one_stopped.clone(), 3);

        assert_eq!(verdict(one_stopped.repeat_samples(30)), Verdict::Fail);
        assert_eq!(
            verdict(both_stopped.repeat_samples(30)),
            Verdict::NotApplicable
        );
    }

    #[test]
    fn a_slow_response_does_not_end_what_a_running_reset_intends() {
        let mut events = healthy();
        for node in [2, 3] {
            let reset = WatchNotice::UnrecordedKubeadm {
                node: node_name(node),
                argv: vec!["kubeadm".into(), "reset".into()],
                began: Some(events.now()),
            };
            events = events.notices(reset).wait_ms(1_000).does_not_answer(node);
        }
        let events = events.sample_for(2).does_not_answer(2).does_not_answer(3);

        assert_eq!(verdict(events.repeat_samples(60)), Verdict::NotApplicable);
    }

    #[test]
    fn members_that_still_run_may_be_stalled_by_the_machine() {
        let starved = Event::MachineStarved {
            began: healthy().now(),
            runnable: 40,
            cpus: 2,
            quota: None,
        };

        for events in [without_quorum(20), without_quorum(60).publish(starved)] {
            let judgement = delete_cluster(events).judge_watched(Invariant::AliveAtEnd, false);
            assert!(judgement.lacks_evidence, "{judgement:?}");
        }
    }

    #[test]
    fn samples_that_stop_show_no_loss() {
        let events = healthy().wait_ms(30_000).starts_task(2);

        assert!(
            events
                .judge_watched(Invariant::AliveAtEnd, false)
                .lacks_evidence
        );
    }
}
