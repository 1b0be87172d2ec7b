//! Reads the logs that `export_logs.rs` has saved, for the errors that are new in them.

use std::fs;
use std::path::{Path, PathBuf};

use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};

use super::warning_events::{WARNING_EVENTS_FILE, WarningEvent};
use joinder_diagnosis::{ErrorSearch, LogSource};
use joinder_model::event::upstream::klog::append_continuation;
use joinder_model::event::{LoggedError, SavedLogs};

const JOURNAL: &str = "journal.log";
const LOG_OF_ETCD_ALONE: &str = "etcd/etcd.log";
/// The kernel's lines are those of the whole machine, and systemd's only repeat that a unit has failed.
const IGNORED_IN_JOURNAL: [&str; 2] = ["kernel", "systemd"];
/// An error of several lines begins with its reason, and goes on with hints.
const BYTES_OF_REASON: usize = 160;
const HALF_A_YEAR: SignedDuration = SignedDuration::from_hours(183 * 24);

struct Entry<'a> {
    time: Timestamp,
    component: &'a str,
    text: String,
}

/// What cannot be read is left out, because the export has already warned of it. So is what was logged before `started`.
pub fn read_saved_logs(directory: &Path, last_healthy: Timestamp, started: Timestamp) -> SavedLogs {
    let mut reader = LogReader {
        directory,
        last_healthy,
        search: ErrorSearch::since(last_healthy).ignoring_before(started),
    };

    let mut nodes = list_names(directory);
    nodes.retain(|name| directory.join(name).is_dir());
    for node in &nodes {
        reader.read_node(node);
    }
    reader.read_warning_events();

    SavedLogs {
        nodes,
        errors: reader.search.finish(),
    }
}

struct LogReader<'a> {
    directory: &'a Path,
    last_healthy: Timestamp,
    search: ErrorSearch<Timestamp>,
}

impl LogReader<'_> {
    fn read_node(&mut self, node: &str) {
        let file = format!("{node}/{JOURNAL}");
        let (text, near) = (self.read(&file), self.last_healthy);
        let entries = text
            .lines()
            .filter_map(|line| parse_journal_line(line, near));
        self.search_entries(node, &file, entries);

        let file = format!("{node}/{LOG_OF_ETCD_ALONE}");
        let text = self.read(&file);
        self.search_entries(node, &file, parse_etcd_log(&text));

        for (container, file) in self.list_container_logs(node) {
            let text = self.read(&file);
            let lines = text.lines();
            let entries = lines.filter_map(|line| parse_container_line(line, &container));
            self.search_entries(node, &file, entries);
        }
    }

    /// Each `pods/POD/CONTAINER/N.log`, with the name of its container.
    fn list_container_logs(&self, node: &str) -> Vec<(String, String)> {
        let list = |path: &str| list_names(&self.directory.join(path));

        let mut logs = Vec::new();
        for pod in list(&format!("{node}/pods")) {
            for container in list(&format!("{node}/pods/{pod}")) {
                let path = format!("{node}/pods/{pod}/{container}");
                for file in list(&path) {
                    logs.push((container.clone(), format!("{path}/{file}")));
                }
            }
        }
        logs
    }

    fn search_entries<'a>(
        &mut self,
        node: &str,
        file: &str,
        lines: impl Iterator<Item = Entry<'a>>,
    ) {
        let mut lines = lines.peekable();
        while let Some(mut entry) = lines.next() {
            let mut is_continuation = |next: &Entry<'_>| {
                next.component == entry.component
                    && append_continuation(&mut entry.text, &next.text, BYTES_OF_REASON)
            };
            while lines.next_if(&mut is_continuation).is_some() {}

            let source = LogSource {
                component: entry.component,
                node: Some(node),
                file,
            };
            self.search.read_entry(source, entry.time, &entry.text);
        }
    }

    fn read_warning_events(&mut self) {
        let text = self.read(WARNING_EVENTS_FILE);
        for event in text.lines().filter_map(WarningEvent::parse) {
            let source = LogSource {
                component: LoggedError::KUBERNETES_EVENT,
                node: event.node.as_deref(),
                file: WARNING_EVENTS_FILE,
            };
            self.search
                .read_warning(source, event.first_time, &event.text, event.count);
        }
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.directory.join(file)).unwrap_or_default()
    }
}

/// Sorted, so that the same logs give the same result.
fn list_names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries
        .map(|entry| PathBuf::from(entry.file_name()).display().to_string())
        .collect();
    names.sort();
    names
}

/// `Jan 04 06:45:46.470944 HOST kubelet[172]: TEXT`. It has no year, which is taken from a time `near` it.
fn parse_journal_line(line: &str, near: Timestamp) -> Option<Entry<'_>> {
    let (header, text) = line.split_once(": ")?;
    let (time_and_host, process) = header.rsplit_once(' ')?;
    let component = process.split('[').next()?.trim_matches(['(', ')']);
    if IGNORED_IN_JOURNAL.contains(&component) {
        return None;
    }

    let (time, _host) = time_and_host.rsplit_once(' ')?;
    let year = Offset::UTC.to_datetime(near).year();
    let time = [year, year + 1, year - 1].into_iter().find_map(|year| {
        let time = DateTime::strptime("%Y %b %d %H:%M:%S%.f", format!("{year} {time}")).ok()?;
        let time = Offset::UTC.to_timestamp(time).ok()?;
        (time.duration_since(near).abs() <= HALF_A_YEAR).then_some(time)
    })?;
    Some(Entry {
        time,
        component,
        text: text.to_owned(),
    })
}

/// `TIME stderr F TEXT`, as containerd writes it.
fn parse_container_line<'a>(line: &str, container: &'a str) -> Option<Entry<'a>> {
    let mut fields = line.splitn(4, ' ');
    Some(Entry {
        time: fields.next()?.parse().ok()?,
        component: container,
        text: fields.nth(2)?.to_owned(),
    })
}

/// A line without a time, such as a panic, gets that of the line before it.
fn parse_etcd_log(text: &str) -> impl Iterator<Item = Entry<'static>> {
    let mut last_time = Timestamp::MAX;
    text.lines().map(move |line| {
        let time = line.split_once(r#""ts":""#);
        let time = time.and_then(|(_, rest)| rest.split('"').next()?.parse().ok());
        last_time = time.unwrap_or(last_time);
        Entry {
            time: last_time,
            component: "etcd",
            text: line.to_owned(),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_diagnosis::line_of_usual_error;

    fn read_files(files: &[(&str, &str)]) -> SavedLogs {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = directory.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        read_saved_logs(
            directory.path(),
            "2026-12-31T23:59:00Z".parse().unwrap(),
            Timestamp::MIN,
        )
    }

    #[test]
    fn each_kind_of_log_is_read_with_its_component_and_time() {
        let journal = "\
Dec 31 23:58:00.000001 cp1 haproxy[9]: [ALERT] an ancient complaint
Jan 01 00:00:01.000001 cp1 kubelet[7]: E0101 00:00:01.0 7 run.go:72] \"command failed\" err=<
Jan 01 00:00:01.000001 cp1 kubelet[7]:         peculiar labels
Jan 01 00:00:01.000001 cp1 kubelet[7]:  >
Jan 01 00:00:02.000001 cp1 systemd[1]: kubelet.service: Failed with result 'exit-code'.
";
        let pod = "2027-01-01T00:00:05.1Z stderr F cannot polish the teapot\n";
        let etcd = "{\"level\":\"info\",\"ts\":\"2027-01-01T00:00:03.1Z\"}\npanic: tocommit exceeds everything\n";
        let events = "2027-01-01T00:00:09Z\t4\tcp1\tPod/vip: volume vanished mysteriously\n";

        let logs = read_files(&[
            ("cp1/journal.log", journal),
            ("cp1/pods/kube-system_vip_1/kube-vip/0.log", pod),
            ("etcd1/etcd/etcd.log", etcd),
            (WARNING_EVENTS_FILE, events),
        ]);

        let errors = logs.errors.iter();
        let quotes: Vec<String> = errors
            .map(|error| format!("{} {}: {}", error.file, error.component, error.text))
            .collect();
        assert_eq!(logs.nodes, ["cp1", "etcd1"]);
        assert_eq!(
            quotes,
            [
                "cp1/journal.log kubelet: command failed: peculiar labels",
                "etcd1/etcd/etcd.log etcd: panic: tocommit exceeds everything",
                "warning-events.log warning event: Pod/vip: volume vanished mysteriously",
                "cp1/pods/kube-system_vip_1/kube-vip/0.log kube-vip: cannot polish the teapot",
            ]
        );
    }

    #[test]
    #[ignore = "needs the logs of passing runs; see src/core/diagnosis/unusual/usual_errors.txt"]
    fn passing_runs_have_only_usual_errors() {
        let runs = Path::new("../../../_artifacts/passing-logs");
        let names = list_names(runs);
        assert!(!names.is_empty(), "{} is empty", runs.display());

        let mut lines = Vec::new();
        for name in names {
            let logs = read_saved_logs(
                &runs.join(name),
                Timestamp::now() - HALF_A_YEAR / 2,
                Timestamp::MIN,
            );
            lines.extend(logs.errors.iter().map(line_of_usual_error));
        }
        assert!(lines.is_empty(), "add these lines:\n{}", lines.join("\n"));
    }
}
