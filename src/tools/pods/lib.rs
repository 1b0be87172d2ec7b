//! Runs a command in parts, as the pods of an Indexed Job, and brings the results back. Start at `job.rs`.
//! `placement.rs` has the flags.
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
mod exit;
mod exit_codes;
mod inbox;
mod inputs;
mod job;
mod job_manifest;
mod job_status;
mod kubectl;
mod outbox;
mod part_state;
pub mod placement;
mod pod_command;
mod pod_folder;
mod pod_template;
mod protocol;
mod run_cases;
mod session;
mod session_server;
mod stalled;
mod supervisor;

pub use collector::Receiver;
pub use delivery::Delivery;
pub(crate) use error::PodsError;
pub use exit::classify_pods_error;
pub use job::{JobRequest, PodJob, collect_into_folder};
pub use outbox::Outbox;
pub use pod_command::{PodCommand, run_in_pod};
pub(crate) use pod_template::PodTemplate;
pub use protocol::RunIdentity;
pub use run_cases::{check_outputs, collect_cases};
pub(crate) use session_server::serve;
pub(crate) use supervisor::supervise;
