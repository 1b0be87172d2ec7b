//! The failed tasks in the output of Ansible, which goes on with the other hosts and ends with a table of counts.

use std::collections::BTreeSet;

use joinder_system::terminal::without_colours;

const PLAY_HEADINGS: [&str; 2] = ["PLAY [", "PLAY RECAP"];
const TASK_HEADINGS: [&str; 2] = ["TASK [", "RUNNING HANDLER ["];
const FAILURE_STARTS: [&str; 2] = ["fatal: [", "failed: ["];
const IGNORED_MARK: &str = "...ignoring";
const FAILURE_COUNTS: [&str; 2] = ["failed=", "unreachable="];
const MAX_HOSTS: usize = 100;
const MAX_RESULT_BYTES: usize = 1 << 18;

/// A task of a playbook that has failed on a host.
#[derive(Clone, Debug)]
pub struct FailedPlaybookTask {
    /// Such as `TASK [join]`.
    pub heading: Option<String>,
    pub host: String,
    /// All lines from `fatal: [HOST]` on.
    pub result: String,
}

#[derive(Clone, Debug, Default)]
pub struct PlaybookLog {
    heading: Option<String>,
    /// Those of the current task, which a later line may still call ignored.
    pending: Vec<FailedPlaybookTask>,
    /// Whether the previous line belongs to the last of these.
    is_in_result: bool,
    /// The last one of each host, in their order. An earlier one was rescued.
    failures: Vec<FailedPlaybookTask>,
    /// As the recap says. Empty while a playbook runs.
    failed_hosts: BTreeSet<String>,
}

impl PlaybookLog {
    /// The first failure that has ended the last playbook for a host.
    pub fn first_fatal_failure(&self) -> Option<&FailedPlaybookTask> {
        self.failures
            .iter()
            .find(|failure| self.failed_hosts.contains(&failure.host))
    }

    pub fn record_line(&mut self, line: &str) {
        let line = without_colours(line);
        self.is_in_result &= continues_result(&line);

        if self.is_in_result {
            self.extend_result(&line);
        } else if let Some(host) = find_host_of_failure(&line) {
            self.begin_result(host, &line);
        } else if line == IGNORED_MARK {
            self.pending.pop();
        } else if TASK_HEADINGS.iter().any(|start| line.starts_with(start)) {
            self.finish_task();
            self.heading = Some(line.trim_end_matches(['*', ' ']).to_owned());
        } else if PLAY_HEADINGS.iter().any(|start| line.starts_with(start)) {
            self.finish_task();
            self.failed_hosts.clear();
        } else if let Some(host) = find_failed_host_in_recap(&line) {
            self.failed_hosts.insert(host.to_owned());
        }
    }

    fn begin_result(&mut self, host: &str, line: &str) {
        let failure = FailedPlaybookTask {
            heading: self.heading.clone(),
            host: host.to_owned(),
            result: line.to_owned(),
        };
        replace_failure_of_host(&mut self.pending, failure);
        self.is_in_result = true;
    }

    fn extend_result(&mut self, line: &str) {
        if let Some(failure) = self.pending.last_mut()
            && failure.result.len() < MAX_RESULT_BYTES
        {
            failure.result.extend(["\n", line]);
        }
    }

    fn finish_task(&mut self) {
        for failure in self.pending.drain(..) {
            replace_failure_of_host(&mut self.failures, failure);
        }
    }
}

fn replace_failure_of_host(failures: &mut Vec<FailedPlaybookTask>, failure: FailedPlaybookTask) {
    failures.retain(|earlier| earlier.host != failure.host);
    failures.truncate(MAX_HOSTS - 1);
    failures.push(failure);
}

/// A result of several lines is indented JSON or YAML.
fn continues_result(line: &str) -> bool {
    line.is_empty() || line.starts_with([' ', '}'])
}

/// Reads `cp2` in `fatal: [cp2]: …`, and in `fatal: [cp2 -> cp1]: …` of a delegated task.
fn find_host_of_failure(line: &str) -> Option<&str> {
    let rest = FAILURE_STARTS
        .iter()
        .find_map(|start| line.strip_prefix(start))?;
    rest.split([']', ' ']).next()
}

/// Reads `cp2` in `cp2 : ok=7 changed=1 unreachable=0 failed=1`.
fn find_failed_host_in_recap(line: &str) -> Option<&str> {
    let (host, counts) = line.split_once(" : ok=")?;
    let has_failed = counts.split_whitespace().any(|count| {
        let number = FAILURE_COUNTS
            .iter()
            .find_map(|name| count.strip_prefix(name));
        number.is_some_and(|number| number != "0")
    });
    has_failed.then(|| host.trim())
}
