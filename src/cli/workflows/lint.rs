//! `joinder lint`: reports all mistakes in workflow files, and runs nothing.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::clusters::kept_cluster::plan_cluster_without_workflow;
use joinder_cluster::config_file::{ConfigReport, Format};
use joinder_cluster::node::Role;
use joinder_frontend::args::VarArgs;
use joinder_frontend::{CommandResult, Exit, Failure, stderr, stdout};
use joinder_model::event::MissingFile;
use joinder_model::text::make_printable;
use joinder_model::text::style::count_of;
use joinder_model::workflow::{ClusterSpec, Endpoint};
use joinder_run::planner::{PlanOptions, WatchFlags};
use joinder_run::runner::{ClusterOptions, WorkflowFile, base_plan_options, load_workflows};
use joinder_system::shell::quoted;

/// Runs `joinder lint`: checks the configuration files of kubeadm or kind among `paths`, and then the workflows. Fails with the
/// mistakes of all of them.
pub(crate) fn lint(paths: &[PathBuf], vars: &VarArgs) -> CommandResult {
    vars.refuse_repeated_names()?;
    let (config_paths, workflow_paths): (Vec<PathBuf>, Vec<PathBuf>) = paths
        .iter()
        .cloned()
        .partition(|path| Format::detect_in_file(path).is_some());

    let mut failures = Vec::new();
    for path in &config_paths {
        failures.extend(lint_config_file(path).err());
    }
    let result = lint_workflows(&workflow_paths, vars, failures.is_empty());

    let Some(exit) = failures.first().map(|failure| failure.exit) else {
        return result;
    };
    failures.extend(result.err());
    let messages: Vec<String> = failures
        .into_iter()
        .map(|failure| failure.message)
        .collect();
    Err(Failure::new(exit, messages.join("\n\n")))
}

/// Plans all cases of the workflows, and fails with their mistakes if there are any. Otherwise prints their warnings, a line for
/// each file, and a total unless other files have failed.
fn lint_workflows(paths: &[PathBuf], vars: &VarArgs, have_others_passed: bool) -> CommandResult {
    let options = PlanOptions {
        checks_kubeadm_documents: true,
        // A file is right if some command line can run it.
        watch: WatchFlags {
            cluster: None,
            is_enforced: true,
        },
        ..base_plan_options(&vars.vars)
    };
    let files = load_workflows(paths, &options)?;
    for file in &files {
        print_warnings(file);
    }

    let summaries: String = files.iter().map(summarize_file).collect();
    let print_result = stdout::print_text(&summaries);
    if files.len() > 1 && have_others_passed {
        stderr::print(&summarize_all_files(&files));
    }
    print_result
}

fn summarize_all_files(files: &[WorkflowFile]) -> String {
    let cases = files.iter().map(|file| file.contents.plans.len()).sum();
    let mut plans = files.iter().flat_map(|file| &file.contents.plans);
    let result = if plans.any(|plan| plan.warnings().next().is_some()) {
        "no errors, but see the warnings"
    } else {
        "no mistakes"
    };
    format!(
        "{} files, {}: {result}",
        files.len(),
        count_of(cases, "case")
    )
}

/// Checks a file of kubeadm or kind by planning a cluster from it, and says how to use it.
fn lint_config_file(path: &Path) -> CommandResult {
    let cluster = ClusterOptions {
        config: Some(path.to_owned()),
        ..ClusterOptions::default()
    };
    let options = cluster.plan_options(&[])?;
    let plan = plan_cluster_without_workflow(ClusterSpec::default(), &options)?;
    let refusals = plan
        .config
        .as_ref()
        .map_or(&[][..], |report| &report.refusals);
    for warning in plan
        .warnings()
        .filter(|warning| !refusals.contains(warning))
    {
        stderr::warn(make_printable(warning));
    }
    if let Some(errors) = plan
        .config
        .as_ref()
        .and_then(ConfigReport::refusals_as_errors)
    {
        return Err(Failure::new(Exit::BadFile, make_printable(&errors)));
    }

    // The file is always there, because `args` names it.
    let format = match &options.cluster.config {
        Some(file) => file.format.describe(),
        None => "",
    };
    let (example, limit) = if plan.topology.network.endpoint == Endpoint::None {
        let limit =
            " for one control-plane node, because kubeadm joins no other without an endpoint";
        match plan.topology.count_nodes(Role::Worker) {
            0 => ("join/single", limit),
            _ => ("join/untimed --var controlPlanes=1", limit),
        }
    } else {
        ("join/untimed", "")
    };
    let mut flags = vec![format!("--config {}", quoted(&path.display().to_string()))];
    let missing_files = plan.config.iter().flat_map(|report| &report.missing_files);
    flags.extend(missing_files.map(MissingFile::volume_flag));
    let flags = flags.join(" ");
    stdout::print_text(&format!(
        "{}: {format}, which joinder can use{limit}:\n  joinder run {example} {flags}\n  joinder create cluster {flags}\n",
        path.display()
    ))
}

/// Prints the warnings of a file's cases, each only once, and each with the line or the file that it is about.
fn print_warnings(file: &WorkflowFile) {
    let mut warnings = BTreeSet::new();
    for plan in &file.contents.plans {
        warnings.extend(plan.line_warnings.iter().cloned());
        for warning in &plan.topology.warnings {
            warnings.insert(format!("{}: {warning}", file.path.display()));
        }
    }

    for warning in warnings {
        stderr::warn(make_printable(&warning));
    }
}

fn summarize_file(file: &WorkflowFile) -> String {
    let plans = &file.contents.plans;
    // There is one plan for each case, and the first one stands for all.
    let tasks = plans.first().map_or(0, |plan| plan.all_tasks().count());
    format!(
        "{}: {}, {}\n",
        file.path.display(),
        count_of(plans.len(), "case"),
        count_of(tasks, "task")
    )
}
