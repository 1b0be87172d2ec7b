//! `task-NN-NAME-log.txt`: the output of a task's commands, below kinder's header, and how the task ended.
//!
//! A kubeadm that a user's command has started is logged in `kubeadm.log` instead, because that command may print the same lines.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use super::case_queries::{expected_and_actual, find_task, is_group};
use super::kinder_format::{format_go_duration, is_kinder_case};
use super::optional_text::suffix_unless_empty;
use super::task_names::{kinder_log_file_name, log_file_name, numbered_name};
use joinder_model::event::{Event, EventRecord, Outcome, TaskPlan};
use joinder_model::state::{Case, ExplainedVerdict, TaskRecord, TaskState};
use joinder_model::text::style::{make_printable, one_line, verdict_label};
use joinder_system::clock::{Stamp, human_duration};

const RULE_WIDTH: usize = 80;

/// The logs of running tasks. Each line is written immediately.
pub(super) struct TaskLogs {
    run_dir: PathBuf,
    logs_by_task: BTreeMap<usize, OpenLog>,
    /// For each node, the index of the task that runs kubeadm on it.
    kubeadm_tasks: BTreeMap<String, usize>,
    watched_kubeadm_log: Option<File>,
}

struct OpenLog {
    file: File,
    format: LogFormat,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LogFormat {
    Joinder,
    /// Lines stay unchanged, including terminal control characters, and the log ends with the command's output.
    Kinder,
}

impl TaskLogs {
    pub(super) fn new(run_dir: &Path) -> Self {
        Self {
            run_dir: run_dir.to_owned(),
            logs_by_task: BTreeMap::new(),
            kubeadm_tasks: BTreeMap::new(),
            watched_kubeadm_log: None,
        }
    }

    /// Opens, extends or closes the log of the task that an event belongs to. The event must
    /// already be applied to `case`.
    pub(super) fn apply(&mut self, entry: &EventRecord, case: &Case) -> io::Result<()> {
        match &entry.event {
            Event::CaseStarted { .. } => {
                self.logs_by_task.clear();
                self.kubeadm_tasks.clear();
                self.watched_kubeadm_log = None;
            }
            Event::TaskStarted { index, .. } => {
                if let Some(task) = find_task(case, *index) {
                    self.open_log(&task.plan, case)?;
                }
            }
            Event::Output {
                task_index,
                node,
                line,
                ..
            } => self.write_line(*task_index, node, line)?,
            Event::KubeadmStarted {
                node,
                pid: Some(_),
                argv,
            } => {
                self.write_watched_line(case, node, &format!("$ {}", argv.join(" ")))?;
            }
            Event::KubeadmLine {
                node,
                pid: Some(_),
                line,
                ..
            } => self.write_watched_line(case, node, line)?,
            Event::KubeadmStarted { node, argv, .. } => {
                self.write_kubeadm_start(case, node, argv)?;
            }
            Event::KubeadmLine { node, line, .. } => self.write_kubeadm_line(node, line)?,
            Event::TaskFinished { index, .. } => self.close_log(*index, case)?,
            _ => {}
        }
        Ok(())
    }

    /// Writes kubeadm's command line into the log of the task that runs it. kubeadm's events name their
    /// node but not their task, so the task is remembered for the lines that follow.
    fn write_kubeadm_start(&mut self, case: &Case, node: &str, argv: &[String]) -> io::Result<()> {
        let subcommand = match argv {
            [_program, subcommand, ..] => subcommand.as_str(),
            _ => "",
        };
        let Some(task_index) = task_running_kubeadm(case, subcommand) else {
            return Ok(());
        };

        self.kubeadm_tasks.insert(node.to_owned(), task_index);
        self.write_line(task_index, node, &format!("$ {}", argv.join(" ")))
    }

    fn write_watched_line(&mut self, case: &Case, node: &str, line: &str) -> io::Result<()> {
        let file = match self.watched_kubeadm_log.take() {
            Some(file) => file,
            None => create_file_in(&self.run_dir.join(&case.folder), "kubeadm.log")?,
        };
        self.watched_kubeadm_log
            .insert(file)
            .write_all(render_output_line(node, line).as_bytes())
    }

    fn write_kubeadm_line(&mut self, node: &str, line: &str) -> io::Result<()> {
        match self.kubeadm_tasks.get(node) {
            Some(&task_index) => self.write_line(task_index, node, line),
            None => Ok(()),
        }
    }

    /// Creates the log file of a task that has just started, and writes its header. A workflow in
    /// the language of kinder, kubeadm's own test tool, gets kinder's file names and format.
    fn open_log(&mut self, task: &TaskPlan, case: &Case) -> io::Result<()> {
        let format = if is_kinder_case(case) {
            LogFormat::Kinder
        } else {
            LogFormat::Joinder
        };
        let file_name = match format {
            LogFormat::Joinder => log_file_name(task.index, &task.name),
            LogFormat::Kinder => kinder_log_file_name(task.index, &task.name),
        };

        let mut file = create_file_in(&self.run_dir.join(&case.folder), &file_name)?;
        file.write_all(render_header(task, format).as_bytes())?;
        self.logs_by_task
            .insert(task.index, OpenLog { file, format });
        Ok(())
    }

    /// Appends a line of output to a task's log, if that is open.
    fn write_line(&mut self, task_index: usize, node: &str, line: &str) -> io::Result<()> {
        let Some(log) = self.logs_by_task.get_mut(&task_index) else {
            return Ok(());
        };
        match log.format {
            LogFormat::Kinder => writeln!(log.file, "{line}"),
            LogFormat::Joinder => log
                .file
                .write_all(render_output_line(node, line).as_bytes()),
        }
    }

    /// Closes a task's log. In joinder's format, it ends with the task's result.
    fn close_log(&mut self, task_index: usize, case: &Case) -> io::Result<()> {
        let Some(mut log) = self.logs_by_task.remove(&task_index) else {
            return Ok(());
        };
        if log.format == LogFormat::Joinder
            && let Some(task) = find_task(case, task_index)
        {
            log.file.write_all(render_footer(task).as_bytes())?;
        }
        Ok(())
    }
}

/// Creates a file, and its folder if needed.
fn create_file_in(dir: &Path, file_name: &str) -> io::Result<File> {
    fs::create_dir_all(dir)?;
    let path = dir.join(file_name);
    File::create(&path)
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
}

/// A line of output as `NODE: LINE`, with control characters made visible. `node` may be empty.
fn render_output_line(node: &str, line: &str) -> String {
    let prefix = suffix_unless_empty(&one_line(node), ": ");
    // Tabs stay: they indent stack traces and are harmless.
    let parts: Vec<String> = line.split('\t').map(one_line).collect();
    format!("{prefix}{}\n", parts.join("\t"))
}

/// A task that may have started kubeadm.
struct Candidate {
    mentions_subcommand: bool,
    began: Stamp,
    task_index: usize,
}

/// The index of the running task that has most likely started kubeadm with this subcommand, such as
/// `join`.
fn task_running_kubeadm(case: &Case, subcommand: &str) -> Option<usize> {
    let mut candidates = Vec::new();
    for task in &case.tasks {
        let TaskState::Running { began } = task.state else {
            continue;
        };
        // A group only waits for its tasks.
        if is_group(case, task) {
            continue;
        }
        candidates.push(Candidate {
            mentions_subcommand: task.plan.summary.contains(subcommand),
            began,
            task_index: task.plan.index,
        });
    }

    // A task whose summary mentions the subcommand is preferred, then the one that began last.
    let most_likely = candidates
        .into_iter()
        .max_by_key(|task| (task.mentions_subcommand, task.began, task.task_index))?;
    Some(most_likely.task_index)
}

/// The start of a task's log: its name, description and settings between two lines of dashes.
pub(super) fn render_header(task: &TaskPlan, format: LogFormat) -> String {
    let rule = "-".repeat(RULE_WIDTH);
    let name = numbered_name(task.index, &task.name);
    let description = suffix_unless_empty(&make_printable(&task.description), "\n");
    let timeout = match format {
        LogFormat::Joinder => human_duration(task.timeout),
        LogFormat::Kinder => format_go_duration(task.timeout),
    };
    let settings = format!(
        "command : {}\ntimeout : {timeout}\nforce   : {}",
        make_printable(&task.summary),
        task.force
    );

    match format {
        // joinder puts its blank line before the settings, and kinder puts it after the header.
        LogFormat::Joinder => format!("{rule}\n{name}\n{description}\n{settings}\n{rule}\n"),
        LogFormat::Kinder => format!("{rule}\n{name}\n{description}{settings}\n{rule}\n\n"),
    }
}

/// The end of a task's log: a line of dashes, the verdicts on the task's expectations, its outcome
/// and its duration.
fn render_footer(task: &TaskRecord) -> String {
    let mut lines = vec!["-".repeat(RULE_WIDTH)];
    for check in &task.verdicts {
        lines.extend(verdict_lines(check));
    }

    if let TaskState::Ended {
        outcome,
        counts_as_failure,
        duration,
    } = &task.state
    {
        let outcome = describe_outcome(outcome, *counts_as_failure);
        lines.push(format!("outcome : {outcome}"));
        lines.push(format!("time    : {}", human_duration(*duration)));
    }

    lines
        .iter()
        .map(|line| make_printable(line) + "\n")
        .collect()
}

/// A line with the verdict on one expectation, and below it the samples of the cluster that the
/// verdict is based on.
fn verdict_lines(check: &ExplainedVerdict) -> Vec<String> {
    let label = verdict_label(check.judgement.verdict);
    let name = &check.judgement.name;

    let mut lines = vec![format!("{label} {name}: {}", expected_and_actual(check))];
    for sample in check.evidence_lines() {
        lines.push(format!("     {sample}"));
    }
    lines
}

/// Says how a task has ended. `fails_case` can differ from the outcome of its step: an error may be
/// ignored, and a step that passed may miss an expectation.
fn describe_outcome(outcome: &Outcome, fails_case: bool) -> String {
    let ignored = if fails_case { "" } else { ", but ignored" };
    match outcome {
        Outcome::Passed if fails_case => "done, but an expectation failed".into(),
        Outcome::Passed => "passed".into(),
        Outcome::Failed { reason } => format!("failed{ignored}: {reason}"),
        Outcome::NotStarted { reason } => format!("could not start{ignored}: {reason}"),
        Outcome::TimedOut { timeout } => {
            format!("timed out after {}{ignored}", human_duration(*timeout))
        }
        Outcome::Stopped => "stopped".into(),
        Outcome::Skipped { reason } => format!("skipped: {reason}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::state::RunState;
    use joinder_model::state::fixture::RunFixture;

    #[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
    struct LogFile {
        name: String,
        text: String,
    }

    fn write_logs(fixture: &RunFixture) -> Vec<LogFile> {
        let dir = tempfile::tempdir().expect("a folder");
        let mut run = RunState::default();
        let mut logs = TaskLogs::new(dir.path());
        for entry in &fixture.entries {
            run.apply(entry);
            if let Some(case) = &run.current_case {
                logs.apply(entry, case).expect("written");
            }
        }

        let mut files = Vec::new();
        for entry in fs::read_dir(dir.path()).expect("listed") {
            let entry = entry.expect("an entry");
            files.push(LogFile {
                name: entry.file_name().display().to_string(),
                text: fs::read_to_string(entry.path()).expect("text"),
            });
        }
        files.sort();
        files
    }

    fn output_lines(file: &LogFile) -> Vec<&str> {
        file.text
            .lines()
            .filter(|line| line.starts_with("n: ") || *line == "mine")
            .collect()
    }

    #[test]
    fn a_log_has_kinders_header_the_output_and_the_outcome() {
        let files = write_logs(&RunFixture::failing());

        let names: Vec<&str> = files.iter().map(|file| file.name.as_str()).collect();
        assert_eq!(
            names,
            [
                "task-01-init-log.txt",
                "task-02-join-log.txt",
                "task-03-delete-log.txt"
            ]
        );
        insta::assert_snapshot!("log_join", files[1].text);
    }

    #[test]
    fn kubeadms_lines_go_to_the_task_of_a_group_that_runs_it() {
        let mut fixture = RunFixture::grouped();
        fixture.publish_output(3, "", "mine");
        fixture.start_kubeadm("n", "join");
        fixture.publish_kubeadm_line("n", "[etcd] joining");
        fixture.finish_task(3, "exec in all", Outcome::Passed, false);
        fixture.publish_kubeadm_line("n", "[etcd] joined");

        let files = write_logs(&fixture);

        assert_eq!(output_lines(&files[0]), [""; 0]);
        assert_eq!(
            output_lines(&files[1]),
            [
                "n: $ kubeadm join --config /kind/kubeadm.conf",
                "n: [etcd] joining",
                "n: [etcd] joined"
            ]
        );
        assert_eq!(output_lines(&files[2]), ["mine"]);
    }

    #[test]
    fn output_cannot_command_the_terminal_that_reads_it() {
        let files = write_logs(&RunFixture::hostile());

        assert_eq!(
            files.len(),
            1,
            "a task that never ran has no log: {files:?}"
        );
        insta::assert_snapshot!("log_hostile", files[0].text);
        assert!(files[0].text.chars().all(|c| c == '\n' || !c.is_control()));
    }
}
