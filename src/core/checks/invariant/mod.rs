//! Invariants: conditions that must hold at every event while a workflow runs. One file each, and one line in the table below.

mod abandoned_learner;
mod after_join;
mod alive_at_end;
mod api_servers;
mod can_lead;
mod checker;
#[cfg(test)]
mod client_fixture;
mod comparison;
mod data_equal;
mod dns;
mod endpoints;
mod error_cause;
mod etcd_auth;
mod etcd_on_disk;
#[cfg(test)]
mod event_fixture;
mod fresh_reads;
mod initial_cluster;
mod join_result_matches;
mod learner_first;
mod learner_flag;
mod learner_limit;
mod learner_promoted;
mod leases;
mod member_answers;
mod member_lists_agree;
mod members_at_end;
mod members_start;
mod no_alarm;
mod no_crash_loop;
mod no_etcd_crash;
mod nothing_left;
mod one_cluster;
mod one_leader;
mod own_settings;
mod pod_logs;
mod policy;
mod probe_rule;
mod prober;
mod reachable;
mod ready_cluster;
mod ready_probes;
mod replaced_cluster;
mod required_evidence;
mod rule;
mod rule_context;
mod rule_result;
mod same_certificates;
mod same_files;
mod same_kubeconfigs;
mod same_kubelet;
mod same_labels;
mod same_manifests;
mod serves_writes;
mod services;
mod settings;
mod stable_leader;
mod static_pods;
mod task_timeouts;
mod verdict;
mod violation;
mod watched_cluster;
mod watched_quorum;
mod watches;
mod writes_acknowledged;
mod writes_kept;

pub use alive_at_end::probe_cluster_at_end;
pub use api_servers::any_api_server::probe_api_servers;
pub use can_lead::{ClusterFate, prove_promotions};
pub use checker::InvariantChecker;
pub use members_at_end::probe_members_at_end;
pub use policy::{IfWatched, Need, OnViolation, Policy};
pub use prober::Prober;
pub use ready_probes::probe_ready_cluster;
pub use rule::InvariantInfo;
pub use rule_context::CaseSetup;
pub use settings::Invariants;
pub use verdict::InvariantVerdict;
pub use watches::complete_watches::wait_for_watchers;
pub use watches::list_watch_bugs;
pub use writes_kept::{ReadBack, probe_writes};

use after_join::{AfterJoin, InspectedJoin, JoinCheck, NoVerdict};
use api_servers::any_api_server;
use probe_rule::ProbeRule;
use ready_cluster::ReadyCluster;
use rule::Rule;
use rule_context::{EXTERNAL_ETCD, LOAD_IS_OFF, ONE_VOTER, RuleContext};
use rule_result::{PassedChecks, RuleResult};
use violation::{Symptom, Violation};
use watches::complete_watches;

rule::invariants! {
    "one-cluster" OneCluster => one_cluster::OneCluster,
    "same-list" SameList => member_lists_agree::MemberListsAgree,
    "started" Started => members_start::MembersStart,
    "learner-limit" LearnerLimit => learner_limit::LearnerLimit,
    "learner-flag" LearnerFlag => learner_flag::LearnerFlag,
    "write-gap" WriteGap => writes_acknowledged::WritesAcknowledged,
    "truthful" Truthful => join_result_matches::JoinResultMatches,
    "initial-cluster" InitialCluster => initial_cluster::InitialCluster,
    "endpoints" Endpoints => endpoints::Endpoints,
    "data-equal" DataEqual => data_equal::DataEqual,
    "limits" Limits => task_timeouts::TaskTimeouts,
    "cause" Cause => error_cause::ErrorCause,
    "nothing-left" NothingLeft => nothing_left::NothingLeft,
    "one-leader" OneLeader => one_leader::OneLeader,
    "no-alarm" NoAlarm => no_alarm::NoAlarm,
    "stable-leader" StableLeader => stable_leader::StableLeader,
    "learner-first" LearnerFirst => learner_first::LearnerFirst,
    "promoted" Promoted => learner_promoted::LearnerPromoted,
    "same-manifests" SameManifests => same_manifests::SameManifests,
    "same-kubelet" SameKubelet => same_kubelet::SameKubelet,
    "same-kubeconfigs" SameKubeconfigs => same_kubeconfigs::SameKubeconfigs,
    "same-certificates" SameCertificates => same_certificates::SameCertificates,
    "same-files" SameFiles => same_files::SameFiles,
    "same-labels" SameLabels => same_labels::SameLabels,
    "etcd-auth" EtcdAuth => etcd_auth::EtcdAuth,
    "etcd-on-disk" EtcdOnDisk => etcd_on_disk::EtcdOnDisk,
    "reachable" Reachable => reachable::Reachable,
    "serves-writes" ServesWrites => serves_writes::ServesWrites,
    "services" Services => services::Services,
    "dns" Dns => dns::Dns,
    "pod-logs" PodLogs => pod_logs::PodLogs,
    "leases" Leases => leases::Leases,
    "no-crash-loop" NoCrashLoop => no_crash_loop::NoCrashLoop,
    "static-pods" StaticPods => static_pods::StaticPods,
    "alive-at-end" AliveAtEnd => alive_at_end::AliveAtEnd,
    "no-etcd-crash" NoEtcdCrash => no_etcd_crash::NoEtcdCrash,
    "damage-lost-writes" WritesKept => writes_kept::WritesKept,
    "fresh-reads" FreshReads => fresh_reads::FreshReads,
    "complete-watches" CompleteWatches => complete_watches::CompleteWatches,
    "any-api-server" AnyApiServer => any_api_server::AnyApiServer,
    "can-lead" CanLead => can_lead::CanLead,
}
