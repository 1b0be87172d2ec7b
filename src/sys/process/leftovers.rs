//! Finds the processes that a program left running, by process group and by a variable in their environment.

use std::fs;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::sys::proc;

/// Marks everything that a program starts, even if it changes its group, session or parent.
pub(super) const MARK: &str = "JOINDER_TASK";
/// Maximum length of a displayed command line.
const SHOWN: usize = 120;

/// Identifies the processes of one program.
#[derive(Clone, Debug)]
pub(super) struct Kin {
    /// The program's process id, which is also its group's.
    pub(super) leader: i32,
    /// The value of [`MARK`]; empty to use only the group.
    pub(super) mark: String,
}

impl Kin {
    /// All running processes that belong to the program, without the program itself. A zombie does not count: it has ended, but its parent
    /// has not read its exit status yet.
    pub(super) fn others(&self) -> Vec<i32> {
        let Ok(entries) = fs::read_dir("/proc") else {
            return Vec::new();
        };
        let pids = entries
            .flatten()
            .filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
        pids.filter(|pid| *pid != self.leader && self.owns(*pid))
            .collect()
    }

    /// Those that have left the process group.
    pub(super) fn outside(&self) -> Vec<i32> {
        self.others()
            .into_iter()
            .filter(|pid| group_of(*pid) != Some(self.leader))
            .collect()
    }

    fn owns(&self, pid: i32) -> bool {
        group_of(pid).is_some_and(|group| group == self.leader || self.marked(pid))
    }

    /// Processes of other users cannot be read and are never ours.
    fn marked(&self, pid: i32) -> bool {
        if self.mark.is_empty() {
            return false;
        }
        let wanted = format!("{MARK}={}", self.mark);
        fs::read(format!("/proc/{pid}/environ")).is_ok_and(|all| {
            all.split(|byte| *byte == 0)
                .any(|entry| entry == wanted.as_bytes())
        })
    }
}

/// The process group of a running process.
fn group_of(pid: i32) -> Option<i32> {
    proc::stat(&fs::read_to_string(format!("/proc/{pid}/stat")).ok()?, 2)
}

/// Sends a signal to processes that were found just before.
pub(super) fn signal(pids: &[i32], signal: Signal) {
    for pid in pids {
        let _ = kill(Pid::from_raw(*pid), signal);
    }
}

/// A process as displayed: `4711 (sleep 100)`.
pub(super) fn named(pid: i32) -> String {
    let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let line = String::from_utf8_lossy(&line);
    let mut text = line
        .split('\0')
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ");
    if let Some((at, _)) = text.char_indices().nth(SHOWN) {
        text.truncate(at);
        text.push('…');
    }
    format!("{pid} ({text})")
}
