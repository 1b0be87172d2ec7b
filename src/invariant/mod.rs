//! Invariants: conditions that must hold at every event while a workflow runs. One file each, and one line in the table below.

mod after_join;
mod checker;
mod comparison;
mod data_equal;
mod endpoints;
mod error_cause;
mod etcd_auth;
mod etcd_on_disk;
#[cfg(test)]
mod fixture;
mod initial_cluster;
mod join_result_matches;
mod learner_first;
mod learner_flag;
mod learner_limit;
mod member_lists_agree;
mod members_start;
mod no_alarm;
mod nothing_left;
mod one_cluster;
mod one_leader;
mod promoted;
mod reachable;
mod rule;
mod same_certificates;
mod same_files;
mod same_kubeconfigs;
mod same_kubelet;
mod same_labels;
mod same_manifests;
mod serves_writes;
mod settings;
mod stable_leader;
mod task_timeouts;
mod write_gap;

pub use checker::{Invariance, InvariantVerdict};
pub use rule::{About, CaseSetup};
pub use settings::Invariants;

use after_join::{AfterJoin, InspectedJoin, JoinCheck, Unjudged};
use rule::{EXTERNAL_ETCD, End, Examples, ONE_VOTER, Rule, Shown, View, leader, names};

rule::invariants! {
    one_cluster::OneCluster,
    member_lists_agree::SameList,
    members_start::Started,
    learner_limit::LearnerLimit,
    learner_flag::LearnerFlag,
    write_gap::WriteGap,
    join_result_matches::Truthful,
    initial_cluster::InitialCluster,
    endpoints::Endpoints,
    data_equal::DataEqual,
    task_timeouts::Limits,
    error_cause::Cause,
    nothing_left::NothingLeft,
    one_leader::OneLeader,
    no_alarm::NoAlarm,
    stable_leader::StableLeader,
    learner_first::LearnerFirst,
    promoted::Promoted,
    same_manifests::SameManifests,
    same_kubelet::SameKubelet,
    same_kubeconfigs::SameKubeconfigs,
    same_certificates::SameCertificates,
    same_files::SameFiles,
    same_labels::SameLabels,
    etcd_auth::EtcdAuth,
    etcd_on_disk::EtcdOnDisk,
    reachable::Reachable,
    serves_writes::ServesWrites,
}
