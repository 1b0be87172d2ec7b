//! For each invariant, a change of the recorded run that breaks it.

use std::time::Duration;

use joinder_checks::invariant::Invariant;
use joinder_model::event::{
    CallOutcome, Change, EtcdSample, Event, EventRecord, Member, MemberId, MemberMilestone,
    MemberStatus, Notice, Operation, Outcome, ProbeFailure, ProcessEnd, WatchStep,
};

use crate::inspections::inspection;
use crate::joined_node::FLAWS;
use crate::recording::{FIRST, JOINER};

/// Changes the recorded run so that it breaks this invariant.
pub(crate) fn violate(invariant: Invariant, records: &mut Vec<EventRecord>) {
    match invariant {
        Invariant::OneCluster => {
            statuses(records).next_back().expect("a status").cluster_id = Some(MemberId(1));
        }
        Invariant::SameList => drop_member_from_one_list(records),
        Invariant::Started => {
            for member in listed_joiners(after_join(records)) {
                member.name.clear();
            }
        }
        Invariant::LearnerLimit => make_all_members_learners(records),
        Invariant::LearnerFlag => {
            for status in joiner_statuses(after_join(records)) {
                status.is_learner = true;
            }
        }
        Invariant::WriteGap => acknowledge_no_write(after_last_promotion(records)),
        // kubeadm reports success, but no member list ever shows the promotion.
        Invariant::Truthful => {
            for member in listed_joiners(records) {
                member.is_learner = true;
            }
        }
        Invariant::InitialCluster => drop_first_from_initial_cluster(records),
        Invariant::Endpoints => call_own_endpoint(records),
        Invariant::DataEqual => change_joiner_hash(records),
        Invariant::Limits => time_out_all_tasks(records),
        Invariant::Cause => fail_kubeadm_without_error(records),
        Invariant::NothingLeft => leave_network(records),
        Invariant::OneLeader => {
            for status in joiner_statuses(after_join(records)) {
                status.leader = Some(MemberId(1));
            }
        }
        Invariant::NoAlarm => {
            let status = statuses(records).next().expect("a status");
            status.errors.push("memberID:1 alarm:CORRUPT ".into());
        }
        Invariant::NoEtcdCrash => kill_joiners_etcd(records),
        Invariant::WritesKept => lose_all_writes(records),
        Invariant::FreshReads => freeze_joiners_lists(records),
        Invariant::CompleteWatches => drop_joiners_deletions(records),
        Invariant::LearnerFirst => add_as_voters(records),
        Invariant::Promoted => never_promote(records),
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
            change(inspection(records, JOINER));
        }
        Invariant::Services
        | Invariant::Dns
        | Invariant::PodLogs
        | Invariant::Leases
        | Invariant::NoCrashLoop
        | Invariant::StaticPods
        | Invariant::CanLead
        | Invariant::AnyApiServer
        | Invariant::AliveAtEnd => fail_probe(invariant, records),
        // Each sample has a new term, which makes more elections than joins can explain.
        Invariant::StableLeader => {
            for (status, term) in statuses(after_last_promotion(records)).zip(3..) {
                status.term = term;
            }
        }
    }
}

/// All samples, each with its node.
fn samples(
    records: &mut [EventRecord],
) -> impl DoubleEndedIterator<Item = (&str, &mut EtcdSample)> {
    records
        .iter_mut()
        .filter_map(|record| match &mut record.event {
            Event::EtcdSampled { node, sample } => Some((node.as_str(), sample)),
            _ => None,
        })
}

fn statuses(records: &mut [EventRecord]) -> impl DoubleEndedIterator<Item = &mut MemberStatus> {
    samples(records).filter_map(|(_, sample)| sample.status.as_mut())
}

fn joiner_statuses(records: &mut [EventRecord]) -> impl Iterator<Item = &mut MemberStatus> {
    samples(records)
        .filter(|(node, _)| *node == JOINER)
        .filter_map(|(_, sample)| sample.status.as_mut())
}

fn member_lists(records: &mut [EventRecord]) -> impl Iterator<Item = &mut Vec<Member>> {
    samples(records).filter_map(|(_, sample)| sample.members.as_mut())
}

/// The joiner as it stands in each member list.
fn listed_joiners(records: &mut [EventRecord]) -> impl Iterator<Item = &mut Member> {
    member_lists(records)
        .flatten()
        .filter(|member| member.name == JOINER)
}

fn after_join(records: &mut [EventRecord]) -> &mut [EventRecord] {
    let index = records
        .iter()
        .position(|record| is_join_of_joiner(&record.event))
        .expect("a join");
    &mut records[index..]
}

fn after_last_promotion(records: &mut [EventRecord]) -> &mut [EventRecord] {
    let index = records
        .iter()
        .rposition(|record| is_promotion(&record.event))
        .expect("a promotion");
    &mut records[index..]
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

fn drop_member_from_one_list(records: &mut [EventRecord]) {
    for (node, sample) in samples(after_join(records)) {
        if node == FIRST
            && let Some(list) = &mut sample.members
        {
            list.retain(|member| member.name != "joinder-control-plane-2");
        }
    }
}

fn make_all_members_learners(records: &mut [EventRecord]) {
    let list = member_lists(records)
        .find(|list| list.len() > 1 && list.iter().any(|member| member.is_learner))
        .expect("a learner");
    for member in list {
        member.is_learner = true;
    }
}

/// Makes all these calls begin with the first one and get no answer, so that they form one long write gap.
fn acknowledge_no_write(records: &mut [EventRecord]) {
    let mut first_began = None;
    for record in records {
        if let Event::ClientCallFinished { call } = &mut record.event {
            call.outcome = CallOutcome::Unknown {
                reason: "late".into(),
            };
            call.began = *first_began.get_or_insert(call.began);
        }
    }
}

fn drop_first_from_initial_cluster(records: &mut [EventRecord]) {
    for record in records {
        if let Event::Noticed {
            notice: Notice::InitialCluster { entries: peers, .. },
            ..
        } = &mut record.event
            && peers.len() > 1
        {
            peers.retain(|peer| !peer.starts_with(FIRST));
            return;
        }
    }
    panic!("there is no manifest of a join");
}

/// Makes the joining kubeadm call its own etcd member, which does not serve clients yet.
fn call_own_endpoint(records: &mut [EventRecord]) {
    let first_call = records
        .iter_mut()
        .find_map(|record| match &mut record.event {
            Event::EtcdCallProxied { call, .. } => Some(call),
            _ => None,
        });
    first_call.expect("a call").endpoint = "10.213.0.13:2379".into();
}

fn change_joiner_hash(records: &mut [EventRecord]) {
    for record in records {
        if let Event::Noticed {
            node,
            notice: Notice::DataHash { hash, .. },
            ..
        } = &mut record.event
            && node == JOINER
        {
            *hash += 1;
        }
    }
}

fn time_out_all_tasks(records: &mut [EventRecord]) {
    for record in records {
        if let Event::TaskFinished {
            outcome,
            counts_as_failure,
            ..
        } = &mut record.event
        {
            *outcome = Outcome::TimedOut {
                timeout: Duration::from_mins(5),
            };
            *counts_as_failure = true;
        }
    }
}

fn fail_kubeadm_without_error(records: &mut [EventRecord]) {
    for record in records {
        if let Event::KubeadmFinished {
            exit_code, error, ..
        } = &mut record.event
        {
            *exit_code = Some(1);
            *error = None;
        }
    }
}

fn leave_network(records: &mut [EventRecord]) {
    for record in records {
        if let Event::Cleaned { leftovers, .. } = &mut record.event {
            leftovers.push("network joinder: in use".into());
        }
    }
}

fn add_as_voters(records: &mut [EventRecord]) {
    for record in records {
        if let Event::MemberMilestone { milestone, .. } = &mut record.event
            && *milestone == MemberMilestone::Announced
        {
            *milestone = MemberMilestone::Founded;
        }
    }
}

/// Keeps each joining member a learner for ever, although its raft index shows that it has caught up with the leader.
fn never_promote(records: &mut Vec<EventRecord>) {
    records.retain(|record| !is_promotion(&record.event));
    for (node, sample) in samples(records) {
        for member in sample.members.iter_mut().flatten() {
            member.is_learner = member.name != FIRST;
        }
        if let Some(status) = &mut sample.status {
            status.is_learner = node != FIRST;
            status.raft_index = 100;
        }
    }
}

/// For an invariant that is newer than the record.
pub(crate) fn rename_probe(from: Invariant, to: Invariant, records: &mut [EventRecord]) {
    for record in records {
        if let Event::Probed { invariant, .. } = &mut record.event
            && *invariant == from.check_id()
        {
            *invariant = to.check_id();
        }
    }
}

fn fail_probe(failing: Invariant, records: &mut [EventRecord]) {
    for record in records {
        if let Event::Probed {
            invariant, result, ..
        } = &mut record.event
            && *invariant == failing.check_id()
        {
            *result = Err(ProbeFailure::broken("no response"));
        }
    }
}

fn freeze_joiners_lists(records: &mut [EventRecord]) {
    let mut first = None;
    for record in records {
        if let Event::Listed { list } = &mut record.event
            && list.node == JOINER
            && let Ok(objects) = &mut list.result
        {
            *objects = first.get_or_insert(objects.clone()).clone();
        }
    }
}

fn drop_joiners_deletions(records: &mut [EventRecord]) {
    for record in records {
        if let Event::WatcherReported { report } = &mut record.event
            && report.watcher.node == JOINER
        {
            let is_deletion =
                |step: &WatchStep| matches!(step, WatchStep::Event(_, Change::Deleted(_)));
            report.steps.retain(|step| !is_deletion(step));
        }
    }
}

fn kill_joiners_etcd(records: &mut [EventRecord]) {
    let last = records.last_mut().expect("an event");
    last.event = Event::Noticed {
        node: JOINER.to_owned(),
        observed_at: last.time,
        notice: Notice::EtcdEnded {
            end: ProcessEnd::Killed,
        },
    };
}

fn lose_all_writes(records: &mut [EventRecord]) {
    for record in records {
        if let Event::WritesReadBack { read } = &mut record.event {
            read.unique_keys.clear();
        }
    }
}
