//! For each invariant, a change of the recorded run that breaks it.

use std::time::Duration;

use joinder::event::{
    CallOutcome, EtcdSample, Event, EventRecord, Member, MemberId, MemberMilestone, MemberStatus,
    Notice, Operation, Outcome,
};
use joinder::invariant::Invariant;

use crate::inspections::inspection;
use crate::joined_node::FLAWS;
use crate::recording::{FIRST, JOINER};

pub(crate) fn violate(invariant: Invariant, entries: &mut Vec<EventRecord>) {
    match invariant {
        Invariant::OneCluster => {
            statuses(entries).next_back().expect("a status").cluster_id = MemberId(1);
        }
        Invariant::SameList => drop_member_from_one_list(entries),
        Invariant::Started => {
            for member in listed_joiners(after_join(entries)) {
                member.name.clear();
            }
        }
        Invariant::LearnerLimit => make_all_members_learners(entries),
        Invariant::LearnerFlag => {
            for status in joiner_statuses(after_join(entries)) {
                status.is_learner = true;
            }
        }
        Invariant::WriteGap => acknowledge_no_write(after_last_promotion(entries)),
        // no list ever shows the promotion that kubeadm has seen
        Invariant::Truthful => {
            for member in listed_joiners(entries) {
                member.is_learner = true;
            }
        }
        Invariant::InitialCluster => drop_first_from_initial_cluster(entries),
        Invariant::Endpoints => call_own_endpoint(entries),
        Invariant::DataEqual => change_joiner_hash(entries),
        Invariant::Limits => time_out_all_tasks(entries),
        Invariant::Cause => fail_kubeadm_without_error(entries),
        Invariant::NothingLeft => leave_network(entries),
        Invariant::OneLeader => {
            for status in joiner_statuses(after_join(entries)) {
                status.leader = MemberId(1);
            }
        }
        Invariant::NoAlarm => {
            let status = statuses(entries).next().expect("a status");
            status.errors.push("memberID:1 alarm:CORRUPT ".into());
        }
        Invariant::LearnerFirst => add_as_voters(entries),
        Invariant::Promoted => never_promote(entries),
        Invariant::SameManifests
        | Invariant::SameKubelet
        | Invariant::SameKubeconfigs
        | Invariant::SameCertificates
        | Invariant::SameFiles
        | Invariant::SameLabels
        | Invariant::EtcdAuth
        | Invariant::EtcdOnDisk
        | Invariant::Reachable
        | Invariant::ServesWrites => {
            let (.., change) = FLAWS
                .iter()
                .find(|(broken, ..)| *broken == invariant)
                .expect("a flaw");
            change(inspection(entries, JOINER));
        }
        // another term with each sample, which is more often than there are joins
        Invariant::StableLeader => {
            for (status, term) in statuses(after_last_promotion(entries)).zip(3..) {
                status.term = term;
            }
        }
    }
}

/// All samples, each with its node.
fn samples(
    entries: &mut [EventRecord],
) -> impl DoubleEndedIterator<Item = (&str, &mut EtcdSample)> {
    entries
        .iter_mut()
        .filter_map(|entry| match &mut entry.event {
            Event::EtcdSampled { node, sample } => Some((node.as_str(), sample)),
            _ => None,
        })
}

fn statuses(entries: &mut [EventRecord]) -> impl DoubleEndedIterator<Item = &mut MemberStatus> {
    samples(entries).filter_map(|(_, sample)| sample.status.as_mut())
}

fn joiner_statuses(entries: &mut [EventRecord]) -> impl Iterator<Item = &mut MemberStatus> {
    samples(entries)
        .filter(|(node, _)| *node == JOINER)
        .filter_map(|(_, sample)| sample.status.as_mut())
}

fn member_lists(entries: &mut [EventRecord]) -> impl Iterator<Item = &mut Vec<Member>> {
    samples(entries).filter_map(|(_, sample)| sample.members.as_mut())
}

/// The joiner as it stands in each member list.
fn listed_joiners(entries: &mut [EventRecord]) -> impl Iterator<Item = &mut Member> {
    member_lists(entries)
        .flatten()
        .filter(|member| member.name == JOINER)
}

fn after_join(entries: &mut [EventRecord]) -> &mut [EventRecord] {
    let index = entries
        .iter()
        .position(|entry| is_join_of_joiner(&entry.event))
        .expect("a join");
    &mut entries[index..]
}

fn after_last_promotion(entries: &mut [EventRecord]) -> &mut [EventRecord] {
    let index = entries
        .iter()
        .rposition(|entry| is_promotion(&entry.event))
        .expect("a promotion");
    &mut entries[index..]
}

fn is_join_of_joiner(event: &Event) -> bool {
    matches!(event, Event::OperationFinished { operation: Operation::Join, target: node, .. } if node == JOINER)
}

fn is_promotion(event: &Event) -> bool {
    matches!(
        event,
        Event::MemberMilestone {
            milestone: MemberMilestone::Promoted,
            ..
        }
    )
}

fn drop_member_from_one_list(entries: &mut [EventRecord]) {
    for (node, sample) in samples(after_join(entries)) {
        if node == FIRST
            && let Some(list) = &mut sample.members
        {
            list.retain(|member| member.name != "joinder-control-plane-2");
        }
    }
}

fn make_all_members_learners(entries: &mut [EventRecord]) {
    let list = member_lists(entries)
        .find(|list| list.len() > 1 && list.iter().any(|member| member.is_learner))
        .expect("a learner");
    for member in list {
        member.is_learner = true;
    }
}

fn acknowledge_no_write(entries: &mut [EventRecord]) {
    let mut first_began = None;
    for entry in entries {
        if let Event::ClientCallFinished { call } = &mut entry.event {
            call.outcome = CallOutcome::Unknown {
                reason: "late".into(),
            };
            call.began = *first_began.get_or_insert(call.began);
        }
    }
}

fn drop_first_from_initial_cluster(entries: &mut [EventRecord]) {
    for entry in entries {
        if let Event::Noticed {
            notice: Notice::InitialCluster { entries: peers, .. },
            ..
        } = &mut entry.event
            && peers.len() > 1
        {
            peers.retain(|peer| !peer.starts_with(FIRST));
            return;
        }
    }
    panic!("there is no manifest of a join");
}

fn call_own_endpoint(entries: &mut [EventRecord]) {
    let first_call = entries.iter_mut().find_map(|entry| match &mut entry.event {
        Event::EtcdCallProxied { call, .. } => Some(call),
        _ => None,
    });
    first_call.expect("a call").endpoint = "10.213.0.13:2379".into();
}

fn change_joiner_hash(entries: &mut [EventRecord]) {
    for entry in entries {
        if let Event::Noticed {
            node,
            notice: Notice::DataHash { hash, .. },
            ..
        } = &mut entry.event
            && node == JOINER
        {
            *hash += 1;
        }
    }
}

fn time_out_all_tasks(entries: &mut [EventRecord]) {
    for entry in entries {
        if let Event::TaskFinished {
            outcome,
            counts_as_failure: counts,
            ..
        } = &mut entry.event
        {
            *outcome = Outcome::TimedOut {
                timeout: Duration::from_mins(5),
            };
            *counts = true;
        }
    }
}

fn fail_kubeadm_without_error(entries: &mut [EventRecord]) {
    for entry in entries {
        if let Event::KubeadmFinished {
            exit_code: code,
            error,
            ..
        } = &mut entry.event
        {
            *code = Some(1);
            *error = None;
        }
    }
}

fn leave_network(entries: &mut [EventRecord]) {
    for entry in entries {
        if let Event::Cleaned {
            leftovers: left, ..
        } = &mut entry.event
        {
            left.push("network joinder: in use".into());
        }
    }
}

fn add_as_voters(entries: &mut [EventRecord]) {
    for entry in entries {
        if let Event::MemberMilestone {
            milestone: moment @ MemberMilestone::Announced,
            ..
        } = &mut entry.event
        {
            *moment = MemberMilestone::Founded;
        }
    }
}

/// No learner is ever promoted, although each has the leader's index.
fn never_promote(entries: &mut Vec<EventRecord>) {
    entries.retain(|entry| !is_promotion(&entry.event));
    for (node, sample) in samples(entries) {
        for member in sample.members.iter_mut().flatten() {
            member.is_learner = member.name != FIRST;
        }
        if let Some(status) = &mut sample.status {
            status.is_learner = node != FIRST;
            status.raft_index = 100;
        }
    }
}
