//! The most important facts about a run in a few sentences, the longest delay of each kind.

use super::join_spans::describe_last_join;
use super::time_axis::Scale;
use super::write_gap::{describe_api_write_gap, describe_longest_gap};
use crate::case_queries::all_verdicts;
use crate::mirror_pod_wait::{MIRROR_POD_REASON, describe_mirror_pod_waits};
use crate::periods::{join_spans, learner_period};
use joinder_model::event::{SpanKind, Verdict};
use joinder_model::state::{Case, ClusterState, JoinSpan, describe_slot_wait};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

#[derive(Clone, Copy)]
enum FirstTopic {
    WriteGap,
    LearnerSlot,
}

/// The sentences at the top of a case's page, about its longest delays. If a check of write gaps
/// has failed, the sentence about the longest gap comes first.
pub(super) fn highlights(cluster: &ClusterState, case: &Case, scale: Scale) -> Vec<String> {
    let first = if has_failed_write_gap_check(case) {
        FirstTopic::WriteGap
    } else {
        FirstTopic::LearnerSlot
    };
    sentences(cluster, case, scale, first)
}

fn has_failed_write_gap_check(case: &Case) -> bool {
    all_verdicts(case).any(|check| {
        check.judgement.verdict == Verdict::Fail && check.judgement.name.is_write_gap()
    })
}

/// The sentences at the top of a case's page: one for each kind of delay that has occurred. `first`
/// says which topic is the most important, and leads the list.
fn sentences(cluster: &ClusterState, case: &Case, scale: Scale, first: FirstTopic) -> Vec<String> {
    // A write gap is a time in which no write to etcd succeeded.
    let write_gap = describe_longest_gap(cluster, case, scale);
    // Joins queue for the "learner slot", because etcd admits one learner (non-voting member) at a time.
    let learner_slot = describe_learner_slot(cluster, case, scale);
    let last_join = describe_last_join(cluster, case);

    let mut sentences = match first {
        FirstTopic::WriteGap => vec![write_gap, learner_slot, last_join],
        FirstTopic::LearnerSlot => vec![learner_slot, last_join, write_gap],
    };
    sentences.push(describe_api_write_gap(cluster, scale));
    sentences.push(describe_publish_timeouts(cluster, case, scale));
    sentences.push(
        describe_mirror_pod_waits(cluster, case)
            .map(|waits| format!("{waits}: {MIRROR_POD_REASON}")),
    );

    sentences
        .into_iter()
        .flatten()
        .map(|sentence| sentence + ".")
        .collect()
}

struct SlotWait<'a> {
    node: &'a str,
    span: &'a JoinSpan,
}

struct Learner<'a> {
    name: &'a str,
    range: TimeRange,
}

/// A sentence about the delay that etcd's limit of one learner at a time, the learner slot, has caused.
fn describe_learner_slot(cluster: &ClusterState, case: &Case, scale: Scale) -> Option<String> {
    if let Some(wait) = longest_slot_wait(cluster) {
        let sentence = describe_slot_wait(&cluster.members, wait.node, wait.span);
        return Some(case.strip_cluster_name(&sentence));
    }

    // No wait was measured, so name the member that was a learner for longest.
    let learners = learners_by_start(cluster, case, scale);
    let longest = learners
        .iter()
        .max_by_key(|learner| learner.range.duration())?;
    let sentence = format!(
        "{} held the learner slot for {}",
        longest.name,
        human_duration(longest.range.duration())
    );

    // A join that has not ended has no measured wait yet, but etcd's refusals show that it is waiting.
    match describe_most_refused_join(cluster, case, scale) {
        Some(refusals) => Some(format!("{sentence}; {refusals}")),
        None => Some(sentence),
    }
}

/// The members that were learners, each with the time during which it was one; the earliest first.
fn learners_by_start<'a>(cluster: &'a ClusterState, case: &Case, scale: Scale) -> Vec<Learner<'a>> {
    let mut learners = Vec::new();
    for member in cluster.members.values() {
        let Some(period) = learner_period(member) else {
            continue;
        };
        let name = match &member.node {
            Some(node) => case.short_node_name(node),
            None => "an unstarted member",
        };
        learners.push(Learner {
            name,
            range: period.ending_by(scale.end()),
        });
    }

    learners.sort_by_key(|learner| learner.range.start);
    learners
}

/// The longest time that any node waited until etcd admitted it as a learner.
fn longest_slot_wait(cluster: &ClusterState) -> Option<SlotWait<'_>> {
    let mut waits = Vec::new();
    for (name, node) in &cluster.nodes {
        for span in join_spans(node).filter(|span| span.kind == SpanKind::SlotWait) {
            waits.push(SlotWait { node: name, span });
        }
    }
    waits.into_iter().max_by_key(|wait| wait.span.duration)
}

/// Says which node etcd refused most often to add as a learner, and since when; `None` if it
/// refused no node.
fn describe_most_refused_join(cluster: &ClusterState, case: &Case, scale: Scale) -> Option<String> {
    let most_refused = refused_joins(cluster)
        .into_iter()
        .max_by_key(|join| join.refusal_count)?;
    Some(format!(
        "{} was refused {} times, from {} on",
        case.short_node_name(most_refused.node),
        most_refused.refusal_count,
        scale.format_time(most_refused.first_refusal)
    ))
}

/// A kubeadm command whose request to add a learner was refused by etcd.
struct RefusedJoin<'a> {
    node: &'a str,
    refusal_count: u32,
    first_refusal: Stamp,
}

/// The kubeadm commands, of all nodes, that got at least one refusal when they asked etcd to add a learner.
fn refused_joins(cluster: &ClusterState) -> Vec<RefusedJoin<'_>> {
    let mut joins = Vec::new();
    for (name, node) in &cluster.nodes {
        for refusals in node.kubeadm_runs.iter().filter_map(|run| run.slot_refusals) {
            joins.push(RefusedJoin {
                node: name,
                refusal_count: refusals.count,
                first_refusal: refusals.first,
            });
        }
    }
    joins
}

/// A sentence about the new etcd members that were late to serve clients; `None` if no member was.
///
/// A new member first publishes its name to the cluster. If that request times out, it tries again, and serves no
/// clients until then.
fn describe_publish_timeouts(cluster: &ClusterState, case: &Case, scale: Scale) -> Option<String> {
    let mut timeouts = Vec::new();
    for (name, node) in &cluster.nodes {
        for delay in node.publish_delays(scale.end()) {
            timeouts.push(format!(
                "{} for {} from {} on",
                case.short_node_name(name),
                human_duration(delay.duration()),
                scale.format_time(delay.start)
            ));
        }
    }

    if timeouts.is_empty() {
        return None;
    }
    Some(format!(
        "New members served no clients until etcd's publish timeout had passed: {}",
        timeouts.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::html::write_gap::find_quorum_loss;
    use joinder_model::event::{
        CallKind, CallOutcome, ClientCall, EtcdLogMessage, Event, EventRecord, MemberId,
        MemberMilestone, Notice,
    };
    use joinder_model::state::fixture::{RunFixture, final_state, fixture_time};
    use joinder_model::state::{LeaderTerm, MemberHistory, Observation, OpenTimeRange};
    use joinder_system::clock::Stamp;

    fn observed(ms: u64) -> Observation {
        Observation {
            time: fixture_time(ms),
            uncertainty: Duration::ZERO,
            seq: 1,
        }
    }

    fn founder(node: Option<&str>) -> MemberHistory {
        MemberHistory {
            node: node.map(str::to_owned),
            milestones: [(MemberMilestone::Founded, observed(0))].into(),
            ..MemberHistory::default()
        }
    }

    /// Adds or replaces the member of cp-2.
    fn set_learner(cluster: &mut ClusterState, announced_ms: u64, promoted_ms: Option<u64>) {
        let mut member = MemberHistory {
            node: Some("cp-2".into()),
            ..MemberHistory::default()
        };
        member
            .milestones
            .insert(MemberMilestone::Announced, observed(announced_ms));
        if let Some(ms) = promoted_ms {
            member
                .milestones
                .insert(MemberMilestone::Promoted, observed(ms));
        }
        cluster.members.insert(MemberId(2), member);
    }

    fn sentences_starting_with(first: FirstTopic, cluster: &ClusterState) -> Vec<String> {
        let mut fixture = RunFixture::new();
        fixture.start_case(&[]);
        let case = final_state(&fixture).current_case.expect("a case");
        sentences(
            cluster,
            &case,
            Scale::new(fixture_time(0), fixture_time(60_000)),
            first,
        )
    }

    fn describe(cluster: &ClusterState) -> Vec<String> {
        sentences_starting_with(FirstTopic::LearnerSlot, cluster)
    }

    fn apply(cluster: &mut ClusterState, event: Event) {
        let time = match &event {
            Event::ClientCallFinished { call } => call.ended,
            _ => fixture_time(0),
        };
        cluster.apply(&EventRecord {
            seq: 1,
            time,
            event,
        });
    }

    fn write_call(start_ms: u64, end_ms: u64, outcome: CallOutcome) -> ClientCall {
        ClientCall {
            client: "writer cp-1".into(),
            node: "cp-1".into(),
            kind: CallKind::Write,
            key: "own/1".into(),
            value: Some(1),
            began: fixture_time(start_ms),
            ended: fixture_time(end_ms),
            outcome,
            revision: 1,
        }
    }

    fn add_write(cluster: &mut ClusterState, start_ms: u64, end_ms: u64, outcome: CallOutcome) {
        let call = write_call(start_ms, end_ms, outcome);
        apply(cluster, Event::ClientCallFinished { call });
    }

    fn outage(start_ms: u64, end_ms: Option<u64>) -> OpenTimeRange {
        OpenTimeRange {
            start: fixture_time(start_ms),
            end: end_ms.map(fixture_time),
        }
    }

    fn refused() -> CallOutcome {
        CallOutcome::Failed {
            reason: "refused".into(),
        }
    }

    fn quorum_loss(cluster: &ClusterState, start_ms: u64, end_ms: u64) -> Option<(Stamp, String)> {
        let loss = find_quorum_loss(
            cluster,
            TimeRange::new(fixture_time(start_ms), fixture_time(end_ms)),
        )?;
        Some((loss.time, loss.describe()))
    }

    #[test]
    fn a_wait_for_the_slot_is_explained_by_who_held_it() {
        let mut cluster = ClusterState::default();
        set_learner(&mut cluster, 1_000, Some(3_000));
        assert_eq!(describe(&cluster), ["cp-2 held the learner slot for 2.0s."]);

        let wait = Event::JoinSpan {
            node: "cp-3".into(),
            kind: SpanKind::SlotWait,
            began: fixture_time(1_500),
            duration: Duration::from_secs(7),
        };
        apply(&mut cluster, wait);
        assert_eq!(
            describe(&cluster),
            [
                "cp-3 waited 7.0s for the learner slot: 1.5s while cp-2 held it, 5.5s without a learner: etcd's 5 s wait after a promotion, and kubeadm's retry."
            ]
        );

        set_learner(&mut cluster, 1_000, Some(9_000));
        assert_eq!(
            describe(&cluster),
            ["cp-3 waited 7.0s for the learner slot: 7.0s while cp-2 held it."],
            "it was never free"
        );
    }

    #[test]
    fn a_short_wait_for_a_free_slot_is_given_no_reason() {
        let mut cluster = ClusterState::default();
        let wait = Event::JoinSpan {
            node: "cp-3".into(),
            kind: SpanKind::SlotWait,
            began: fixture_time(1_500),
            duration: Duration::from_millis(50),
        };
        apply(&mut cluster, wait);

        assert_eq!(
            describe(&cluster),
            ["cp-3 waited 50ms for the learner slot."]
        );
    }

    #[test]
    fn the_longest_write_gap_lasts_from_one_acknowledgement_to_the_next() {
        let mut cluster = ClusterState::default();
        add_write(&mut cluster, 900, 1_000, CallOutcome::Ok);
        add_write(
            &mut cluster,
            1_000,
            1_010,
            CallOutcome::Unknown {
                reason: "late".into(),
            },
        );
        add_write(&mut cluster, 2_500, 4_000, CallOutcome::Ok);
        set_learner(&mut cluster, 900, None);
        assert_eq!(
            describe(&cluster)[1],
            "The longest write gap was 3.0s, from 1.0s to 4.0s; cp-2 was added as a learner at 0.9s."
        );

        cluster
            .nodes
            .entry("cp-2".into())
            .or_default()
            .outages
            .extend([
                outage(200, Some(900)),
                outage(950, Some(3_900)),
                outage(5_000, None),
            ]);
        cluster.terms.push(LeaderTerm {
            start: fixture_time(2_000),
            leader: None,
            term: 2,
        });
        assert_eq!(
            describe(&cluster)[1],
            "The longest write gap was 3.0s, from 1.0s to 4.0s; cp-2 was added as a learner at 0.9s; etcd on cp-2 gave no response from 0.9s to 3.9s; \
             there was no leader from 2.0s on."
        );

        cluster.members.insert(MemberId(1), founder(Some("cp-1")));
        set_learner(&mut cluster, 100, Some(150));
        let no_quorum = "1 of 2 voters responded, which is no quorum";
        assert_eq!(
            quorum_loss(&cluster, 1_000, 4_000),
            Some((fixture_time(1_000), no_quorum.to_owned()))
        );
        assert_eq!(
            quorum_loss(&cluster, 920, 1_000),
            Some((fixture_time(950), no_quorum.to_owned())),
            "not at once"
        );
        assert_eq!(
            quorum_loss(&cluster, 3_900, 4_900),
            None,
            "it answers again"
        );

        let first = sentences_starting_with(FirstTopic::WriteGap, &cluster).remove(0);
        assert!(first.starts_with("The longest write gap was"), "{first}");
    }

    #[test]
    fn a_gap_through_the_api_server_has_its_own_sentence() {
        let mut cluster = ClusterState::default();
        for (start_ms, outcome) in [
            (0, CallOutcome::Ok),
            (1_000, refused()),
            (4_000, CallOutcome::Ok),
        ] {
            let call = ClientCall {
                client: "api-writer".into(),
                node: String::new(),
                ..write_call(start_ms, start_ms + 10, outcome)
            };
            apply(&mut cluster, Event::ClientCallFinished { call });
        }

        assert_eq!(
            describe(&cluster),
            ["Through the API server, no write succeeded for 4.0s, from 0.0s to 4.0s."]
        );
    }

    #[test]
    fn a_gap_that_lasts_to_the_end_is_reported_and_nobody_added_founders() {
        let mut cluster = ClusterState::default();
        cluster.members.insert(MemberId(1), founder(None));
        cluster.members.insert(MemberId(2), founder(None));
        add_write(&mut cluster, 0, 100, CallOutcome::Ok);
        assert_eq!(
            describe(&cluster),
            ["The longest write gap was 100ms, from 0.0s to 0.1s."]
        );

        for start_ms in [1_000, 2_000, 40_000] {
            add_write(&mut cluster, start_ms, start_ms + 10, refused());
        }
        assert_eq!(
            describe(&cluster),
            ["No write was acknowledged after 0.1s; the last attempt was 39.9s later."]
        );

        add_write(&mut cluster, 41_000, 41_010, CallOutcome::Ok);
        assert_eq!(
            describe(&cluster),
            ["The longest write gap was 40.9s, from 0.1s to 41.0s."]
        );
    }

    #[test]
    fn a_publish_timeout_is_found_in_etcds_log() {
        let mut cluster = ClusterState::default();
        for (ms, message) in [
            (1_000, EtcdLogMessage::Starting),
            (1_100, EtcdLogMessage::Serving),
            (2_000, EtcdLogMessage::Starting),
            (9_000, EtcdLogMessage::PublishFailed),
            (9_060, EtcdLogMessage::Serving),
        ] {
            let event = Event::Noticed {
                node: "cp-2".into(),
                observed_at: fixture_time(ms),
                notice: Notice::EtcdLog {
                    message,
                    member: None,
                },
            };
            apply(&mut cluster, event);
        }

        assert_eq!(
            describe(&cluster),
            [
                "New members served no clients until etcd's publish timeout had passed: cp-2 for 7.1s from 2.0s on."
            ]
        );
    }
}
