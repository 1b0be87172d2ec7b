//! What joinder reports: events, outcomes, verdicts and observations as plain types.
//!
//! All output is made from events. Users store them, so a key or tag never changes with the name in Rust.

mod agent_notice;
mod api_list;
mod call_name;
mod case_plan;
mod check_id;
mod client_call;
pub mod cluster_facts;
mod cluster_watch;
mod config_adaptation;
mod damage;
mod drill;
mod evidence;
pub mod failure;
mod fault;
mod finding;
mod harm;
pub mod inspection;
mod intent;
mod intent_events;
mod join_preconditions;
mod join_span;
mod node;
pub mod node_snapshot;
mod observation;
pub(crate) mod old_names;
pub mod old_text;
mod operation;
mod pause;
mod private_values;
mod probe;
mod process_end;
mod refused_traffic;
mod saved_logs;
mod secrets;
pub mod snapshot;
mod substitution;
mod types;
pub mod upstream;
mod verdict;
mod watcher_report;
pub mod write_ids;

pub use agent_notice::{EtcdConfig, Notice};
pub use api_list::{ApiList, ListedObjects, MarkerAction, MarkerWrite};
pub use call_name::{ApiRequest, CallName, Server};
pub use case_plan::CasePlan;
pub use case_plan::FAST_MODE_SUMMARY;
pub use case_plan::{TaskLines, TaskPlan, TaskRole, UsedImage};
pub use check_id::{CheckId, ExpectationKey};
pub use client_call::{CallKind, CallOutcome, ClientCall, FINAL_READER_NAME, FinalRead};
pub use cluster_facts::ClusterFacts;
pub use cluster_watch::{ClusterWatch, ENFORCE_FLAG, JobKind, LogChange, WatchNotice};
pub use config_adaptation::{ConfigAdaptation, MissingFile};
pub use damage::Damage;
pub use drill::{DRILL_OBJECT_PREFIX, DrillReport, DrillStage, DrilledNode, StageResult};
pub use evidence::Evidence;
pub use evidence::NodeReadiness;
pub use fault::{FaultStatus, KubeadmCall, OldFaultIntent};
pub use finding::{Finding, FindingKind, Ruling};
pub use harm::{Harm, Incident};
pub use inspection::Collected;
pub use inspection::{Inspection, NotCollected};
pub use intent::IntentSource;
pub use join_preconditions::{ExistingMembership, JoinPreconditions, JoinTimeouts};
pub use join_span::SpanKind;
pub use node::NodeChange;
pub use node::Role;
pub use observation::{EtcdMetrics, describe_members, parse_address, second_address};
pub use observation::{EtcdSample, Member, MemberId, MemberStatus, ResourceUsage, ThrottlingQuota};
pub use operation::Operation;
pub use pause::PauseChoice;
pub use private_values::PrivateValues;
pub use probe::{DeniedRequest, ProbeFailure, ProbeProblems, ProbeResult};
pub use process_end::{EndedContainer, ProcessEnd};
pub use refused_traffic::RefusedTraffic;
pub use saved_logs::{LOGS_DIRECTORY, LoggedError, SavedLogs};
pub use secrets::replace_masks_in_documents;
pub use substitution::{IGNORE_EXTRA_NODES_FLAG, Product, Substitution};
pub use types::{Event, EventRecord, MemberMilestone};
pub use upstream::etcd::EtcdLogMessage;
pub use verdict::StepFailure;
pub use verdict::{Declaration, Judgement, Outcome, Verdict};
pub use watcher_report::{Change, WatchStep, WatcherId, WatcherReport};

/// Version of the event stream's format, in its first event. Increased when readers have to change.
pub const EVENT_FORMAT: u32 = 4;
/// The oldest format that can still be read. Format 3 has `undecided` for `inconclusive`.
pub const OLDEST_EVENT_FORMAT: u32 = 3;

/// The task name in [`Event::Judged`] for invariants: they belong to the whole case.
pub const INVARIANTS_TASK: &str = "invariants";
/// The task index that goes with [`INVARIANTS_TASK`]. Real tasks count from 1.
pub const INVARIANTS_TASK_INDEX: usize = 0;
