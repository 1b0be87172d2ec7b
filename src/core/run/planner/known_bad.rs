//! Checks `knownBad`: nobody would notice an entry that can never match.

use super::suggest::suggest_name;
use joinder_checks::expect::KnownBad;
use joinder_checks::plan::{Step, Task};
use joinder_model::workflow::{Findings, KeyPath, VersionConstraint};

/// Checks a workflow's `knownBad` entries, each of which says in which versions a task is known to fail, and how. An
/// entry that can never match is an error, since nobody would notice it otherwise.
pub(super) fn check_entries(entries: &[KnownBad], tasks: &[Task], findings: &mut Findings<'_>) {
    let all_tasks: Vec<&Task> = tasks.iter().flat_map(Task::with_group_tasks).collect();

    let list_path = KeyPath::default().key("knownBad");
    for (position, entry) in entries.iter().enumerate() {
        let path = list_path.index(position);
        check_versions(entry, &path, findings);

        let fails_path = path.key("fails");
        check_error_is_named(entry, &fails_path, findings);
        let step_path = fails_path.key("step");
        let task_name = &entry.fails.step;
        if let Some(task) = find_task(task_name, &all_tasks, &step_path, findings) {
            check_task_can_fail(entry, task, &fails_path, findings);
            // `also` lists further expectations of the task that the bug may make fail.
            check_expectations_exist(&entry.fails.also, task, &fails_path.key("also"), findings);
        }
    }
}

/// Without an `error`, any new failure of the task would pass as the known bug.
fn check_error_is_named(entry: &KnownBad, fails_path: &KeyPath, findings: &mut Findings<'_>) {
    let error = entry.fails.error.as_deref().unwrap_or_default();
    if error.trim().is_empty() {
        findings.report_with_help(
            fails_path,
            "this entry does not say which error it accepts",
            "add `error: TEXT`, with a part of the step's error or of the failed expectation's message",
        );
    }
}

/// Checks that a `knownBad` entry names versions of kubeadm or etcd, and that each constraint on them can be met.
fn check_versions(entry: &KnownBad, path: &KeyPath, findings: &mut Findings<'_>) {
    if entry.kubeadm.is_empty() && entry.etcd.is_empty() {
        findings.report_with_help(
            path,
            "no version is named",
            "add `kubeadm: {\"1.34\": \">=1.34.4\"}`, or the same with `etcd`",
        );
    }
    for (minor, constraint) in &entry.kubeadm {
        check_constraint(minor, constraint, &path.key("kubeadm"), findings);
    }
    for (minor, constraint) in &entry.etcd {
        check_constraint(minor, constraint, &path.key("etcd"), findings);
    }
}

/// Checks that some release of a `minor` version, such as `1.34`, meets a `constraint`, such as `>=1.34.4`.
fn check_constraint(
    minor: &str,
    constraint: &VersionConstraint,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    let Some(can_match) = constraint.matches_any_patch_of(minor) else {
        let message = format!("{minor:?} is not a minor version: write it as in \"1.34\"");
        findings.report(path, message);
        return;
    };
    if !can_match {
        let message = format!("{constraint} excludes every patch version of {minor}");
        findings.report(path, message);
    }
}

/// The task with this name. An unknown name is reported at `path`, with a similar name as advice.
fn find_task<'a>(
    name: &str,
    tasks: &[&'a Task],
    path: &KeyPath,
    findings: &mut Findings<'_>,
) -> Option<&'a Task> {
    if let Some(task) = tasks.iter().find(|task| task.name == name) {
        return Some(task);
    }

    let names: Vec<&str> = tasks.iter().map(|task| task.name.as_str()).collect();
    findings.report_with_help(
        path,
        format!("there is no task {name:?}"),
        suggest_name(name, &names, "tasks"),
    );
    None
}

/// Checks that a task can fail in the way that a workflow's entry for a known bug describes.
fn check_task_can_fail(
    entry: &KnownBad,
    task: &Task,
    fails_path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    if task.ignore_error {
        let message = format!(
            "`ignoreError` hides failures of {:?}, so this entry can never match",
            task.name
        );
        findings.report_with_help(
            &fails_path.key("step"),
            message,
            "remove `ignoreError`: a known bug does not make the run fail",
        );
    }

    // A residue is what a failed join leaves in etcd's member list.
    let joins_nodes = matches!(task.step, Step::Join(_) | Step::Scale(_)) || task.watches_kubeadm();
    if entry.fails.residue.is_some() && !joins_nodes {
        let message = format!(
            "no node joins in `{}`, so no failed join can leave anything",
            task.step.key()
        );
        findings.report_with_help(
            &fails_path.key("residue"),
            message,
            "name a task with `join` or `scale`",
        );
    }
}

/// Reports each of `keys` that is not an expectation of the task. A workflow lists these keys under `also`, as further
/// expectations that a known bug may make fail.
fn check_expectations_exist(
    keys: &[String],
    task: &Task,
    list_path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    let task_keys: Vec<&str> = task.expect.by_key().map(|(key, _)| key.as_str()).collect();

    for (position, key) in keys.iter().enumerate() {
        if task_keys.contains(&key.as_str()) {
            continue;
        }

        let help = if task_keys.is_empty() {
            "remove `also`".to_owned()
        } else {
            suggest_name(key, &task_keys, "its expectations")
        };
        findings.report_with_help(
            &list_path.index(position),
            format!("task {:?} has no expectation `{key}`", task.name),
            help,
        );
    }
}
