//! Runs workflows: loads them, schedules their cases, sets each case up, runs its tasks, and decides whether it has passed.
//!
//! `run.rs` runs all cases, `case.rs` one of them, and `task.rs` one task. `judge/` gives the verdicts.
//! `run_spec.rs` describes the run of one case, and other commands hand that to an executor (`executor.rs`).
//! `jobs.rs` runs several cases at once, and `merge.rs` combines their records.

mod case;
mod case_diagnostics;
mod case_setup;
mod child_executor;
mod cluster_options;
mod conclusion;
mod conditions;
mod examples;
mod executor;
mod existing_cluster;
mod failed_cases;
mod frontend;
mod images;
mod jobs;
mod judge;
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
pub use cluster_options::ClusterOptions;
#[cfg(test)]
pub(crate) use cluster_options::Connectivity;
pub use conclusion::ResultCode;
pub use executor::{Executor, OnEvent};
pub use judge::{CaseResult, Replay};
pub use pause::PausePrompt;
pub use run_spec::RunSpec;

pub(crate) use case::run_and_keep_on_success;
pub(crate) use case_setup::{
    CasePaths, ConnectedEngine, ContextBuilder, REMOVAL_TIMEOUT, check_program_files,
    check_replaced_programs,
};
pub(crate) use child_executor::{ChildExecutor, log_path};
pub(crate) use cluster_options::{Enforcement, LedgerKey, parse_path, parse_patience};
pub(crate) use conclusion::{Conclusion, InconclusivePolicy, decide_exit_code};
pub(crate) use examples::{
    example_unless_file_exists, examples_in_group, find_example, list_examples,
};
pub(crate) use existing_cluster::{
    put_cluster_into_context, read_topology, reuse_programs_of_first_node,
};
pub(crate) use failed_cases::{FailedCase, FailedCases, read_failed_cases};
pub(crate) use frontend::{Frontend, PreflightError};
pub(crate) use images::{
    describe_node_image, external_etcd_image, provide_images, unpublished_needs,
};
pub(crate) use jobs::{CaseSender, ExtraJob};
pub(crate) use kinder_case::is_kinder_workflow;
pub(crate) use load_workflows::pass_offline_to_commands;
pub(crate) use load_workflows::{
    LoadError, WorkflowFile, base_plan_options, load_workflows, suggest_name,
};
pub(crate) use local_executor::LocalExecutor;
pub(crate) use options::{FolderLayout, RoundOptions, RunOptions};
pub(crate) use recording::{CaseStart, Recording};
pub(crate) use run::{EndedRun, Run, RunError, RunSummary};
pub(crate) use run_files::{IN_PROGRESS_FOLDER, check_file_names_are_free};
pub(crate) use run_folder::{ARTIFACTS_ROOT, LATEST_LINK, RunFolder};
pub(crate) use run_spec::assignments;
pub(crate) use schedule::{ScheduledCase, SeededCase, TooManyRounds, renumber, schedule_rounds};
pub(crate) use setup_error::SetupError;
pub(crate) use substitutions::{SubstitutionError, refuse_substitutions};
