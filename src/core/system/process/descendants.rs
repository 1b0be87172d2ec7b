//! Finds the processes that a program left running, by process group and by a variable in their environment.
//!
//! A command's children are found by a mark in their environment and by their process group. What is still there half a second
//! after the command is ended and named.

use std::fs;

use super::job_processes::list_pids;
use crate::proc_files;

/// Marks everything that a program starts, even if it changes its group, session or parent.
pub(super) const MARK_VARIABLE: &str = "JOINDER_TASK";
/// In characters.
const MAX_COMMAND_LINE_LENGTH: usize = 120;

/// Identifies the processes that one program has started.
#[derive(Clone, Debug)]
pub(super) struct Descendants {
    /// The program's process id, which is also its group's.
    pub(super) leader_pid: Option<i32>,
    /// The value of [`MARK_VARIABLE`]; `None` to use only the group.
    pub(super) mark: Option<String>,
}

impl Descendants {
    /// The PIDs of all running processes that the program has started, without the program itself and without zombies.
    pub(super) fn find(&self) -> Vec<i32> {
        list_pids().filter(|pid| self.includes(*pid)).collect()
    }

    /// The PIDs of the running descendants that have left the program's process group.
    pub(super) fn find_outside_group(&self) -> Vec<i32> {
        let mut pids = self.find();
        pids.retain(|pid| process_group(*pid) != self.leader_pid);
        pids
    }

    /// Whether this is a running descendant of the program: it is in the program's process group, or has inherited its mark.
    fn includes(&self, pid: i32) -> bool {
        if Some(pid) == self.leader_pid {
            return false;
        }
        let Some(group) = process_group(pid) else {
            return false;
        };
        Some(group) == self.leader_pid || self.has_inherited_mark(pid)
    }

    /// Whether the environment of the process `pid` has the random mark that the program was started with.
    fn has_inherited_mark(&self, pid: i32) -> bool {
        let Some(mark) = &self.mark else {
            return false;
        };
        // Processes of other users cannot be read, and are never ours.
        let Ok(environment) = fs::read(format!("/proc/{pid}/environ")) else {
            return false;
        };

        // The file has entries of the form `NAME=VALUE`, which are separated by zero bytes.
        let assignment = format!("{MARK_VARIABLE}={mark}");
        environment
            .split(|byte| *byte == 0)
            .any(|entry| entry == assignment.as_bytes())
    }
}

/// Returns the id of a process's group, or `None` if the process has ended.
fn process_group(pid: i32) -> Option<i32> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    Some(proc_files::parse_running_stat(&stat)?.pgrp)
}

/// Describes a process by its PID and its command line, which is shortened if it is long: `4711 (sleep 100)`.
pub(super) fn describe_process(pid: i32) -> String {
    let bytes = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let arguments: Vec<&str> = text
        .split('\0')
        .filter(|argument| !argument.is_empty())
        .collect();

    let mut command_line = arguments.join(" ");
    if let Some((cut, _)) = command_line.char_indices().nth(MAX_COMMAND_LINE_LENGTH) {
        command_line.truncate(cut);
        command_line.push('…');
    }
    format!("{pid} ({command_line})")
}
