//! Output: lines and a live view for people, commands for CI systems, files for programs, and the summary at the end.
//!
//! `account` says what has failed in a case. `terminal`, `ci`, `html`, `trace` and `issue` turn the state into their formats.
//! `reporter` does so during a run, `rebuild` from a record.

mod account;
mod artifacts;
mod case_files;
mod case_queries;
mod causes;
mod ci;
mod drills;
mod failed_calls;
mod health;
mod html;
mod issue;
mod kinder_format;
mod mirror_pod_wait;
mod node_times;
mod omissions;
mod optional_text;
mod overload;
mod periods;
mod rebuild;
mod reporter;
mod repro;
mod resolution;
mod results_json;
mod task_logs;
mod task_names;
mod terminal;
mod tolerated_failure;
mod trace;
mod watch_summary;

pub use account::{account_of, account_of_reason, diagnoses_of_account};
pub use artifacts::ArtifactsError;
pub use artifacts::ArtifactsWriter;
pub use html::{GridCell, GridRow, PageFinding, SearchPage, UnretriedCall};
pub use issue::{Confirmation, read_account, render_confirmed_issue, render_issue};
pub use rebuild::{rebuild_report, rebuild_report_with};
pub use reporter::ArtifactsResult;
pub use reporter::Reporter;
pub use repro::is_repro_in_artifacts;
pub use results_json::results_as_json;
pub use terminal::cluster_snapshot::{
    ClusterSnapshot, ComponentUsage, MemberSnapshot, NodeSnapshot, NodeStatus, SlotSnapshot,
};
pub use terminal::event_text::verbose_event_text;
pub use terminal::kinder_lines::KinderLines;
pub use terminal::merged_output::Activities;
pub use terminal::output_mode::{
    DisplayOptions, Verbosity, escape_ci_commands, escape_ci_commands_in_json, sanitize_for_output,
};
pub use terminal::printer::Printer;
pub use terminal::watch_output::{WatchDisplay, wait_for_closed_stdout};
