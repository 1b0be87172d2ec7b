//! `task-NN-NAME-log.txt`: the output of a task's commands, below kinder's header, and how the task ended.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use super::task_names;
use super::terminal::kinder_lines;
use crate::event::{Entry, Event, Outcome, TaskPlan};
use crate::state::{Case, Task, TaskState};
use crate::sys::clock::human;
use crate::text::style::{one_line, plain, unless_empty, verdict};

/// The logs of running tasks. Each line is written immediately.
pub(super) struct Logs {
    dir: PathBuf,
    open: BTreeMap<usize, Log>,
    /// The task that runs kubeadm on a node.
    on: BTreeMap<String, usize>,
}

struct Log {
    file: File,
    /// Unchanged, as in kinder, including terminal control characters.
    raw: bool,
}

impl Logs {
    /// Below the run's folder.
    pub(super) fn new(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            open: BTreeMap::new(),
            on: BTreeMap::new(),
        }
    }

    /// Writes an event to the logs; `case` already includes it.
    ///
    /// # Errors
    /// If the file system fails.
    pub(super) fn apply(&mut self, told: &Entry, case: &Case) -> io::Result<()> {
        match &told.event {
            Event::CaseStarted { .. } => {
                self.open.clear();
                self.on.clear();
            }
            Event::TaskStarted { index, .. } => {
                if let Some(task) = find(case, *index) {
                    self.begin(task, case)?;
                }
            }
            Event::Output {
                index, node, line, ..
            } => self.line(*index, node, line)?,
            Event::KubeadmStarted { node, argv } => {
                if let Some(index) = runs(case, argv.get(1).map_or("", String::as_str)) {
                    self.on.insert(node.clone(), index);
                    self.line(index, node, &format!("$ {}", argv.join(" ")))?;
                }
            }
            Event::KubeadmLine { node, line, .. } => {
                if let Some(index) = self.on.get(node).copied() {
                    self.line(index, node, line)?;
                }
            }
            Event::TaskFinished { index, .. } => {
                // kinder's logs end with the command's output
                if let (
                    Some(Log {
                        mut file,
                        raw: false,
                    }),
                    Some(task),
                ) = (self.open.remove(index), find(case, *index))
                {
                    file.write_all(end(task).as_bytes())?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn begin(&mut self, task: &Task, case: &Case) -> io::Result<()> {
        let dir = self.dir.join(&case.folder);
        fs::create_dir_all(&dir)?;
        let raw = kinder_lines::is_it(case);
        let name = if raw {
            task_names::kinders_log
        } else {
            task_names::log
        };
        let path = dir.join(name(task.plan.index, &task.plan.name));
        let named = |e: io::Error| io::Error::new(e.kind(), format!("{}: {e}", path.display()));
        let mut file = File::create(&path).map_err(named)?;
        file.write_all(header(task, raw).as_bytes())?;
        self.open.insert(task.plan.index, Log { file, raw });
        Ok(())
    }

    fn line(&mut self, index: usize, node: &str, line: &str) -> io::Result<()> {
        let Some(Log { file, raw }) = self.open.get_mut(&index) else {
            return Ok(());
        };
        if *raw {
            return writeln!(file, "{line}");
        }
        let node = unless_empty("", &one_line(node), ": ");
        // Tabs are kept: they indent stack traces and are harmless.
        let line: Vec<String> = line.split('\t').map(one_line).collect();
        file.write_all(format!("{node}{}\n", line.join("\t")).as_bytes())
    }
}

fn find(case: &Case, index: usize) -> Option<&Task> {
    case.tasks.iter().find(|task| task.plan.index == index)
}

/// The running task that this kubeadm command belongs to: the one that names the command, else the one that started last. Groups are
/// skipped, because they only wait for their tasks.
fn runs(case: &Case, command: &str) -> Option<usize> {
    let groups: Vec<usize> = case
        .tasks
        .iter()
        .filter_map(|task| task.plan.group)
        .collect();
    case.tasks
        .iter()
        .filter(|task| !groups.contains(&task.plan.index))
        .filter_map(|task| match task.state {
            TaskState::Running { began } => {
                Some((task.plan.what.contains(command), began, task.plan.index))
            }
            TaskState::Waiting | TaskState::Ended { .. } => None,
        })
        .max()
        .map(|(_, _, index)| index)
}

/// The first lines of a log; kinder's own have other gaps, and times in Go's format.
pub(super) fn header(task: &Task, kinders: bool) -> String {
    let TaskPlan {
        index,
        name,
        description,
        what,
        limit,
        force,
        ..
    } = &task.plan;
    let rule = "-".repeat(80);
    let description = unless_empty("", &plain(description), "\n");
    let (above, below, limit) = if kinders {
        ("", "\n", kinder_lines::go(*limit))
    } else {
        ("\n", "", human(*limit))
    };
    format!(
        "{rule}\n{}\n{description}{above}command : {}\ntimeout : {limit}\nforce   : {force}\n{rule}\n{below}",
        task_names::task(*index, name),
        plain(what)
    )
}

fn end(task: &Task) -> String {
    let mut text = "-".repeat(80) + "\n";
    for seen in &task.verdicts {
        let j = &seen.judgement;
        text += &plain(&format!(
            "{} {}: wanted {}; saw {}\n",
            verdict(j.verdict).1,
            j.name,
            j.wanted,
            j.saw
        ));
        for sample in seen.lines() {
            text += &plain(&format!("     {sample}\n"));
        }
    }
    let TaskState::Ended {
        outcome,
        counts,
        took,
    } = &task.state
    else {
        return text;
    };
    let ignored = if *counts { "" } else { ", but ignored" };
    let outcome = match outcome {
        Outcome::Passed if *counts => "done, but an expectation failed".into(),
        Outcome::Passed => "passed".into(),
        Outcome::Failed { reason } => format!("failed{ignored}: {reason}"),
        Outcome::NotStarted { reason } => format!("could not start{ignored}: {reason}"),
        Outcome::TimedOut { limit } => format!("timed out after {}{ignored}", human(*limit)),
        Outcome::Stopped => "stopped".into(),
        Outcome::Skipped { reason } => format!("skipped: {reason}"),
    };
    text + &plain(&format!(
        "outcome : {outcome}\ntime    : {}\n",
        human(*took)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::State;
    use crate::state::fixture::Script;

    fn written(script: &Script) -> Vec<(String, String)> {
        let dir = tempfile::tempdir().expect("a folder");
        let (mut run, mut logs) = (State::default(), Logs::new(dir.path()));
        for told in &script.entries {
            run.apply(told);
            if let Some(case) = &run.case {
                logs.apply(told, case).expect("written");
            }
        }
        let mut files: Vec<(String, String)> = fs::read_dir(dir.path())
            .expect("listed")
            .map(|entry| {
                let path = entry.expect("an entry").path();
                (
                    path.file_name().expect("a name").display().to_string(),
                    fs::read_to_string(&path).expect("text"),
                )
            })
            .collect();
        files.sort();
        files
    }

    #[test]
    fn a_log_has_kinders_header_the_output_and_the_outcome() {
        let files = written(&Script::failing());
        assert_eq!(
            files
                .iter()
                .map(|(name, _)| name.as_str())
                .collect::<Vec<_>>(),
            [
                "task-01-init-log.txt",
                "task-02-join-log.txt",
                "task-03-delete-log.txt"
            ]
        );
        insta::assert_snapshot!("log_join", files[1].1);
    }

    #[test]
    fn kubeadms_lines_go_to_the_task_of_a_group_that_runs_it() {
        let mut script = Script::grouped();
        script.output(3, "", "mine");
        script.kubeadm("n", "join");
        script.kubeadm_line("n", "[etcd] joining");
        script.ends(3, "exec in all", Outcome::Passed, false);
        script.kubeadm_line("n", "[etcd] joined");
        let files = written(&script);
        let lines = |at: usize| {
            files[at]
                .1
                .lines()
                .filter(|line| line.starts_with("n: ") || *line == "mine")
                .collect::<Vec<_>>()
                .join("|")
        };
        assert_eq!(lines(0), "");
        assert_eq!(
            lines(1),
            "n: $ kubeadm join --config /kind/kubeadm.conf|n: [etcd] joining|n: [etcd] joined"
        );
        assert_eq!(lines(2), "mine");
    }

    #[test]
    fn output_cannot_command_the_terminal_that_reads_it() {
        let files = written(&Script::hostile());
        assert_eq!(
            files.len(),
            1,
            "a task that never ran has no log: {files:?}"
        );
        insta::assert_snapshot!("log_hostile", files[0].1);
        assert!(files[0].1.chars().all(|c| c == '\n' || !c.is_control()));
    }
}
