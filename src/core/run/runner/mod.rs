//! Runs workflows: loads them, schedules their cases, sets each case up, and runs its tasks.
//!
//! `run.rs` runs all cases, `case.rs` one of them, and `task.rs` one task.
//! `run_spec.rs` describes the run of one case, and other commands hand that to an executor (`executor.rs`).
//! `jobs.rs` runs several cases at once, and `merge.rs` combines their records.

mod case;
mod case_diagnostics;
mod case_setup;
mod child_executor;
mod cluster_options;
mod conditions;
mod examples;
mod executor;
mod existing_cluster;
mod failed_cases;
mod frontend;
mod images;
mod jobs;
mod kinder_case;
mod load_workflows;
mod local_executor;
mod merge;
mod options;
mod pause;
mod recording;
mod run;
mod run_files;
mod run_folder;
mod run_spec;
mod schedule;
mod setup_error;
mod starvation;
mod step_images;
mod substitutions;
mod task;
mod task_expectations;
mod task_faults;
mod throttling;
mod watched_cluster;

pub use case::{CaseOptions, run_case};
pub use cluster_options::{ClusterOptions, Connectivity};
pub use executor::{Executor, OnEvent};
pub use pause::PausePrompt;
pub use run_spec::RunSpec;

pub use case::run_and_keep_on_success;
pub use case_setup::{
    CasePaths, ConnectedEngine, ContextBuilder, REMOVAL_TIMEOUT, check_program_files,
    check_replaced_programs,
};
pub use child_executor::{ChildExecutor, log_path};
pub use cluster_options::{Enforcement, LedgerKey, parse_path, parse_patience};
pub use examples::{example_unless_file_exists, examples_in_group, find_example, list_examples};
pub use existing_cluster::{put_cluster_into_context, read_topology, reuse_programs_of_first_node};
pub use failed_cases::{FailedCase, FailedCases, read_failed_cases};
pub use frontend::{Frontend, PreflightError};
pub use images::{describe_node_image, external_etcd_image, provide_images, unpublished_needs};
pub use jobs::{CaseSender, ExtraJob};
pub use kinder_case::is_kinder_workflow;
pub use load_workflows::{
    LoadError, WorkflowFile, base_plan_options, load_workflows, pass_offline_to_commands,
    suggest_name,
};
pub use local_executor::LocalExecutor;
pub use options::{FolderLayout, RoundOptions, RunOptions};
pub(crate) use recording::recorded_result;
pub use recording::{CaseStart, Recording};
pub use run::{EndedRun, Run, RunError, RunSummary};
pub use run_files::{IN_PROGRESS_FOLDER, check_file_names_are_free};
pub use run_folder::{ARTIFACTS_ROOT, LATEST_LINK, RunFolder};
pub use run_spec::assignments;
pub use schedule::{ScheduledCase, SeededCase, TooManyRounds, renumber, schedule_rounds};
pub use setup_error::SetupError;
pub use substitutions::{SubstitutionError, refuse_substitutions};
