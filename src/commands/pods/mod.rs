//! Runs a command in parts, as the pods of an Indexed Job, and brings the results back. Start at `job.rs`.
//!
//! Each pod runs the user's command for one part. joinder and the files go in, and results come out, through `kubectl exec`:
//!
//! ```text
//!        user's machine                                pod
//! command ◀── inbox ◀── session ◀══ kubectl ══▶ serve ◀── outbox ◀── command
//!                                                  └── assignment ──▶ supervisor, which starts the command
//! ```
//!
//! A pod keeps its results until they are stored on the user's machine, so nothing is lost while joinder is not running
//! there.

mod collector;
mod delivery;
mod error;
mod exit_codes;
mod inbox;
mod inputs;
mod job;
mod job_manifest;
mod job_status;
mod kubectl;
mod outbox;
mod part_state;
mod pod_folder;
mod pod_template;
mod protocol;
mod run_cases;
mod session;
mod session_server;
mod stalled;
mod supervisor;

pub(crate) use collector::Receiver;
pub(crate) use delivery::Delivery;
pub(crate) use error::PodsError;
pub(crate) use job::{JobRequest, PodJob, collect_into_folder};
pub(crate) use outbox::Outbox;
pub(crate) use pod_template::PodTemplate;
pub(crate) use protocol::RunIdentity;
pub(crate) use run_cases::{check_outputs, collect_cases};
pub(crate) use session_server::serve;
pub(crate) use supervisor::supervise;
