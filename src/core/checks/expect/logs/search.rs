//! Searches the log of one component in one node.

use std::time::Duration;

use jiff::Timestamp;
use thiserror::Error;

use crate::expect::Component;
use joinder_agent::PROBE_SOURCE;
use joinder_cluster::agent_client::{AgentError, ProcessEvent};
use joinder_cluster::node::{Node, NodeError};
use joinder_system::wait::timeout;

const SEARCH_TIMEOUT: Duration = Duration::from_secs(20);
const SCRIPT: &str = include_str!("search.sh");

// The exit codes of the script.
const EXIT_FOUND: i32 = 0;
const EXIT_NOT_FOUND: i32 = 10;
const EXIT_NEVER_RAN: i32 = 11;

/// A search for a text in the lines since a time.
pub(super) struct Search<'a> {
    pub(super) component: Component,
    pub(super) text: &'a str,
    pub(super) from: Timestamp,
    /// Did the component run at that time? Then a log that begins later is incomplete.
    pub(super) was_running_at_start: bool,
}

/// The result of a search in a log that could be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SearchResult {
    Found,
    NotFound,
    /// The component has never run, so it has no log.
    NeverRan,
}

/// Why it is unknown whether a log contains the text.
#[derive(Debug, Error)]
pub(super) enum SearchError {
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error("the search did not end in time")]
    TimedOut,
    #[error("its log is empty")]
    Empty,
    #[error("only its last {kept} lines were kept")]
    LinesDropped { kept: usize },
    #[error("no output was recorded")]
    NoOutput,
    /// The script has said why in its last line.
    #[error("{last_line}")]
    Unreadable { last_line: String },
    #[error("the search ended with exit code {0}")]
    Exited(i32),
    #[error("the search was killed")]
    Killed,
}

impl Search<'_> {
    /// Searches the component's log in this node. An etcd that runs without Kubernetes has one log
    /// file, which is searched here. All other logs are searched by a script in the node.
    pub(super) async fn run_in(&self, node: &Node) -> Result<SearchResult, SearchError> {
        if let Some(file) = node.etcd_log() {
            let log = node.read_file(file).await?;
            return self.search_etcd_file(&String::from_utf8_lossy(&log));
        }

        timeout(SEARCH_TIMEOUT, self.run_script(node))
            .await
            .map_err(|_| SearchError::TimedOut)?
    }

    /// Runs the search script in the node, and derives the result from its exit code and last line.
    async fn run_script(&self, node: &Node) -> Result<SearchResult, SearchError> {
        let var_dir = "/var";
        let mut process = node.agent().run(self.command(var_dir));
        let mut last_line = None;
        loop {
            match process.next().await? {
                ProcessEvent::Line { text, .. } => last_line = Some(text),
                ProcessEvent::Exited { code, .. } => return result_of_script(code, last_line),
            }
        }
    }

    /// Returns the command line that runs the search script. `var_dir` is the folder with the
    /// node's logs, which is `/var` except in tests.
    fn command(&self, var_dir: &str) -> Vec<String> {
        // The script compares containerd's timestamps as text, so it needs all nine decimals.
        let from_timestamp = format!("{:.9}", self.from);
        let from_unix_second = self.from.as_second().to_string();
        let was_running_at_start = self.was_running_at_start.to_string();
        // joinder itself probes etcd with connections that must be refused. etcd's lines about them do not count.
        let ignored_text = if self.component == Component::Etcd {
            probe_address()
        } else {
            String::new()
        };

        let script_name = "joinder";
        // `bash -c` takes the word after the script as its name (`$0`). The rest are its arguments, in the order in
        // which `search.sh` reads them.
        let words = [
            "bash",
            "-c",
            SCRIPT,
            script_name,
            self.component.as_str(),
            self.text,
            &from_timestamp,
            &from_unix_second,
            &was_running_at_start,
            &ignored_text,
            var_dir,
        ];
        words.map(str::to_owned).into()
    }

    /// Searches the log file of an etcd that runs without Kubernetes. Lines from before the
    /// search's start time, and lines about joinder's own test connections, do not count.
    fn search_etcd_file(&self, log: &str) -> Result<SearchResult, SearchError> {
        if log.trim().is_empty() {
            return Err(SearchError::Empty);
        }

        let ignored = probe_address();
        let is_found = lines_since(log, self.from)
            .any(|line| line.contains(self.text) && !line.contains(&ignored));
        Ok(if is_found {
            SearchResult::Found
        } else {
            SearchResult::NotFound
        })
    }
}

/// How etcd's log names the connections that joinder opens to see them refused.
fn probe_address() -> String {
    format!("{PROBE_SOURCE}:")
}

/// Interprets the exit code of the search script; `code` is `None` if the script was killed. If the
/// log could not be searched, the script's last line says why.
fn result_of_script(
    code: Option<i32>,
    last_line: Option<String>,
) -> Result<SearchResult, SearchError> {
    let Some(code) = code else {
        return Err(SearchError::Killed);
    };

    match code {
        EXIT_FOUND => Ok(SearchResult::Found),
        EXIT_NOT_FOUND => Ok(SearchResult::NotFound),
        EXIT_NEVER_RAN => Ok(SearchResult::NeverRan),
        _ => match last_line {
            Some(last_line) => Err(SearchError::Unreadable { last_line }),
            None => Err(SearchError::Exited(code)),
        },
    }
}

/// The lines of etcd's log since a time. Lines without a timestamp, as in a panic, belong to the line before them.
fn lines_since(log: &str, from: Timestamp) -> impl Iterator<Item = &str> {
    let mut is_new = false;
    log.lines().filter(move |line| {
        if let Some(time) = parse_timestamp(line) {
            is_new = time >= from;
        }
        is_new
    })
}

/// Returns the time of a line of etcd's log, such as `{"level":"info","ts":"2025-01-31T10:00:00.000Z","msg":"…"}`.
fn parse_timestamp(line: &str) -> Option<Timestamp> {
    let (_, after_key) = line.split_once(r#""ts":""#)?;
    let value = after_key.split('"').next()?;
    value.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;
    use std::process::Command;

    use super::*;

    const OLD: &str = "2026-12-01T09:59:00.000000000Z stderr F old panic\n";
    const NEW: &str = "2026-12-01T10:00:05.000000000Z stderr F all well\n";
    const PANIC: &str = "2026-12-01T10:00:06.000000000Z stderr F panic\n";

    fn search(component: Component, was_running_at_start: bool) -> Search<'static> {
        Search {
            component,
            text: "panic",
            from: "2026-12-01T10:00:01Z".parse().expect("a time"),
            was_running_at_start,
        }
    }

    /// Runs the script on these files; those in `bin` replace programs.
    fn run_script(search: &Search<'_>, files: &[(String, &str)]) -> String {
        let root = tempfile::tempdir().expect("a folder");
        for (name, content) in files {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
            std::fs::write(&path, content).expect("written");
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755))
                .expect("changed");
        }

        let root = root.path().display().to_string();
        let command = search.command(&root);
        let output = Command::new(&command[0])
            .args(&command[1..])
            .env("PATH", format!("{root}/bin:/usr/bin:/bin"))
            .output()
            .expect("bash");

        let last_line = String::from_utf8_lossy(&output.stdout)
            .lines()
            .last()
            .map(str::to_owned);
        result_of_script(output.status.code(), last_line)
            .map_or_else(|error| error.to_string(), |result| format!("{result:?}"))
    }

    #[test]
    fn a_journal_that_is_unreadable_or_incomplete_proves_nothing() {
        let never_started = "echo 0";
        let started = "echo 77";

        for (journalctl, systemctl, was_running_at_start, expected) in [
            ("echo 1.0 panic", started, true, "Found"),
            ("echo 1.0 all well", started, true, "NotFound"),
            ("true", never_started, false, "NeverRan"),
            ("exit 1", started, true, "the log cannot be read"),
            (
                "echo 1.0 all well; exit 1",
                started,
                true,
                "the log cannot be read",
            ),
            ("true", started, false, "the journal is empty"),
            (
                "echo 4000000000.0 all well",
                started,
                true,
                "the journal has lost",
            ),
            ("echo 4000000000.0 all well", started, false, "NotFound"),
            ("echo 1.0 all well", "exit 3", true, "journald does not run"),
        ] {
            let result = run_script(
                &search(Component::Kubelet, was_running_at_start),
                &[
                    ("bin/journalctl".into(), journalctl),
                    ("bin/systemctl".into(), systemctl),
                ],
            );
            assert!(result.starts_with(expected), "{journalctl}: {result}");
        }
    }

    #[test]
    fn a_pod_log_that_is_unreadable_or_incomplete_proves_nothing() {
        let probe =
            format!("2026-12-01T10:00:06.000000000Z stderr F panic from {PROBE_SOURCE}:4711\n");
        for (logs, was_running_at_start, expected) in [
            (&[("0.log", OLD), ("1.log", PANIC)][..], true, "Found"),
            (
                &[("0.log", NEW), ("0.log.20261201-100004", PANIC)],
                true,
                "Found",
            ),
            (&[("0.log", OLD), ("1.log", NEW)], true, "NotFound"),
            (
                &[("0.log", OLD), ("1.log", probe.as_str())],
                true,
                "NotFound",
            ),
            (&[("0.log", NEW)], false, "NotFound"),
            (&[], false, "it has no such log"),
            (&[("0.log", "")], false, "its log is empty"),
            (&[("0.log", NEW)], true, "its log has lost"),
            (&[("3.log", NEW)], false, "its log has lost"),
            (
                &[("0.log", OLD), ("0.log.20261201-100004.gz", "damaged")],
                true,
                "the log cannot be read",
            ),
        ] {
            let files: Vec<_> = logs
                .iter()
                .map(|(name, log)| (format!("log/pods/kube-system_etcd-a_1/etcd/{name}"), *log))
                .collect();
            let result = run_script(&search(Component::Etcd, was_running_at_start), &files);
            assert!(result.starts_with(expected), "{logs:?}: {result}");
        }
    }

    fn search_file(log: &str) -> Option<SearchResult> {
        search(Component::Etcd, true).search_etcd_file(log).ok()
    }

    #[test]
    fn lines_of_an_etcd_without_kubernetes_count_by_their_timestamps() {
        let old = "{\"ts\":\"2026-12-01T10:00:00.5Z\",\"msg\":\"old\"}\nold panic\n";
        let new = format!("{old}{{\"ts\":\"2026-12-01T10:00:01Z\",\"msg\":\"new\"}}\n");

        assert_eq!(search_file(old), Some(SearchResult::NotFound));
        assert_eq!(
            search_file(&format!("{new}panic: new")),
            Some(SearchResult::Found)
        );
        assert_eq!(
            search_file(&format!("{new}panic from {PROBE_SOURCE}:4711")),
            Some(SearchResult::NotFound)
        );
        assert_eq!(search_file(""), None);
    }
}
