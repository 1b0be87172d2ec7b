//! Finds out what the commands of a job run on this machine, at any depth: also through `make`, `sudo` or `nohup`.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::{fs, io};

use procfs::process::Process;

use crate::random;

/// Marks the processes of a job, also those whose parent has ended.
const MARK_VARIABLE: &str = "JOINDER_JOB";
const MARK_LENGTH: usize = 16;
/// Between `fork` and `exec`, a process has the command line of its parent, so one reading is not enough.
const READINGS_OF_NEW_PROCESS: u8 = 3;

/// The processes that some commands of this process have started.
#[derive(Clone, Debug)]
pub struct JobProcesses {
    mark: String,
    /// For each process of the machine, how often its command line has been of no interest.
    misses_by_pid: BTreeMap<i32, u8>,
}

impl JobProcesses {
    pub fn new() -> io::Result<Self> {
        Ok(Self {
            mark: random::word(MARK_LENGTH)?,
            misses_by_pid: BTreeMap::new(),
        })
    }

    /// Whether this process belongs to a job that another joinder watches.
    pub fn is_inside_job() -> bool {
        crate::env::var(MARK_VARIABLE).is_some()
    }

    /// The job's commands must get this variable.
    pub fn variable(&self) -> (String, String) {
        (MARK_VARIABLE.to_owned(), self.mark.clone())
    }

    /// Returns what `parse` finds in the command lines of the job's running processes. It is cheap enough to be called ten times a
    /// second, because it soon stops reading a process in which `parse` finds nothing.
    pub fn scan<T>(&mut self, parse: impl Fn(&[String]) -> Option<T>) -> Vec<T> {
        let earlier_misses = std::mem::take(&mut self.misses_by_pid);
        let mut found = Vec::new();

        for pid in list_pids() {
            let mut misses = earlier_misses.get(&pid).copied().unwrap_or(0);
            if misses < READINGS_OF_NEW_PROCESS {
                let argv = Process::new(pid).and_then(|process| process.cmdline());
                match parse(&argv.unwrap_or_default()).filter(|_| self.includes(pid)) {
                    Some(value) => found.push(value),
                    None => misses += 1,
                }
            }
            self.misses_by_pid.insert(pid, misses);
        }
        found
    }

    /// The nearest mark among a process and its ancestors decides, so a job inside the job keeps its processes. `sudo` and `env -i`
    /// leave no mark that could be read.
    pub fn includes(&self, mut pid: i32) -> bool {
        let own_pid = std::process::id().cast_signed();
        while let Ok(process) = Process::new(pid) {
            let environment = process.environ().unwrap_or_default();
            if let Some(mark) = environment.get(OsStr::new(MARK_VARIABLE)) {
                return *mark == *self.mark;
            }

            match process.stat() {
                Ok(stat) if stat.ppid == own_pid => return true,
                Ok(stat) => pid = stat.ppid,
                Err(_) => break,
            }
        }
        false
    }
}

/// `procfs::process::all_processes` would open the directory of each.
pub fn list_pids() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Duration;

    use super::*;

    /// Whether `job` finds a process that `launcher` starts in a command with this mark.
    async fn finds(mut job: JobProcesses, mark: (String, String), launcher: &str) -> bool {
        let name = random::word(MARK_LENGTH).unwrap();
        let script = format!("{launcher} sh -c 'sleep 1; true' {name}; sleep 1");
        let mut command = Command::new("sh")
            .args(["-c", &script])
            .envs([mark])
            .spawn()
            .unwrap();

        let mut is_found = false;
        while command.try_wait().unwrap().is_none() {
            let matches = job.scan(|argv| argv.contains(&name).then_some(()));
            is_found |= !matches.is_empty();
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        is_found
    }

    #[tokio::test]
    async fn a_process_needs_either_the_mark_or_an_ancestor_in_the_job() {
        let job = JobProcesses::new().unwrap();
        let find = |launcher| finds(job.clone(), job.variable(), launcher);

        let found = tokio::join!(find("nice"), find("env -i"), find("setsid --fork"));

        assert_eq!(found, (true, true, true));
    }

    #[tokio::test]
    async fn another_job_keeps_its_processes_even_inside_this_one() {
        let (job, other) = (JobProcesses::new().unwrap(), JobProcesses::new().unwrap());

        let found = tokio::join!(
            finds(job.clone(), other.variable(), "env -i"),
            finds(job.clone(), job.variable(), "JOINDER_JOB=inner"),
        );

        assert_eq!(found, (false, false));
    }
}
