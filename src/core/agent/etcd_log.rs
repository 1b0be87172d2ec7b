//! Follows etcd's log, in containerd's files or, with etcd alone, in etcd's own file: events of members, with the time in the log.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde_json::Value;

use super::static_pod::find_static_pod_uid;
use joinder_model::event::upstream::etcd::LOG_PATTERNS;
use joinder_model::event::{MemberId, Notice};
use joinder_system::clock::Stamp;

pub(super) const POD_LOGS_DIR: &str = "/var/log/pods";
const MAX_READ_BYTES: u64 = 256 << 10;

#[derive(Debug, PartialEq)]
pub(super) struct LogEntry {
    pub(super) time: Stamp,
    pub(super) notice: Notice,
}

/// The log of the node's member, across restarts of its container.
pub(super) struct EtcdLog {
    /// Where containerd writes logs; `None` if the file is known.
    pod_logs_dir: Option<PathBuf>,
    file: Option<FollowedFile>,
}

impl EtcdLog {
    /// The log of this node's etcd pod.
    pub(super) fn of_node() -> Self {
        Self::in_pod_logs(POD_LOGS_DIR)
    }

    /// The log in this file, which may not exist yet.
    pub(super) fn in_file(path: impl Into<PathBuf>) -> Self {
        Self {
            pod_logs_dir: None,
            file: Some(FollowedFile::new(path.into())),
        }
    }

    fn in_pod_logs(dir: impl Into<PathBuf>) -> Self {
        Self {
            pod_logs_dir: Some(dir.into()),
            file: None,
        }
    }

    /// Returns the events that etcd has logged since the last call. When etcd's container is restarted, it gets a new log file,
    /// which is followed once the old one has been read to its end.
    pub(super) fn read_new_entries(&mut self) -> Vec<LogEntry> {
        if let Some(current_file) = &mut self.file
            && let Some(entries) = current_file.read_entries()
        {
            return entries;
        }

        // The current file has not grown, or there is no file yet.
        let Some(path) = self.find_newer_file() else {
            return Vec::new();
        };
        let newer_file = self.file.insert(FollowedFile::new(path));
        newer_file.read_entries().unwrap_or_default()
    }

    /// Returns the path of the newest log of etcd's pod. Returns `None` if there is no log, or if it is already being
    /// followed.
    fn find_newer_file(&self) -> Option<PathBuf> {
        let newest = find_newest_log(self.pod_logs_dir.as_deref()?)?;
        let is_followed = self.file.as_ref().is_some_and(|file| file.path == newest);
        if is_followed { None } else { Some(newest) }
    }
}

struct FollowedFile {
    path: PathBuf,
    offset: u64,
    unparsed: Vec<u8>,
}

impl FollowedFile {
    fn new(path: PathBuf) -> Self {
        Self {
            path,
            offset: 0,
            unparsed: Vec::new(),
        }
    }

    /// Reads what was appended to the file, and returns the events in its complete lines. `None` if the file has not grown, or
    /// cannot be read.
    fn read_entries(&mut self) -> Option<Vec<LogEntry>> {
        let chunk = self.read_chunk().ok()?;
        if chunk.is_empty() {
            return None;
        }
        self.offset += chunk.len() as u64;
        self.unparsed.extend(chunk);

        let mut entries = Vec::new();
        while let Some(line) = self.take_complete_line() {
            if let Some(entry) = parse_line(&line) {
                entries.push(entry);
            }
        }
        Some(entries)
    }

    fn take_complete_line(&mut self) -> Option<String> {
        let newline = self.unparsed.iter().position(|byte| *byte == b'\n')?;
        let line: Vec<u8> = self.unparsed.drain(..=newline).collect();
        Some(String::from_utf8_lossy(&line).into_owned())
    }

    /// Reads up to [`MAX_READ_BYTES`] from the file, starting at the current offset.
    fn read_chunk(&self) -> io::Result<Vec<u8>> {
        let mut file = File::open(&self.path)?;
        file.seek(SeekFrom::Start(self.offset))?;

        let mut chunk = Vec::new();
        file.take(MAX_READ_BYTES).read_to_end(&mut chunk)?;
        Ok(chunk)
    }
}

/// Finds the log of etcd's current container. Logs are named `kube-system_etcd-NODE_UID/etcd/RESTARTS.log`, so this
/// picks the most recently changed folder, and in it the log with the highest restart count.
fn find_newest_log(pod_logs_dir: &Path) -> Option<PathBuf> {
    list_container_logs(pod_logs_dir, "etcd")
        .into_iter()
        .filter(|log| restart_count(log).is_some())
        .max_by_key(|log| (folder_modified(log), restart_count(log)))
}

/// Lists the logs of the static pod that runs `program`, such as `kube-system_etcd-NODE_UID/etcd/0.log`.
pub(super) fn list_container_logs(pod_logs_dir: &Path, program: &str) -> Vec<PathBuf> {
    let pod_prefix = format!("kube-system_{program}-");

    let mut logs = Vec::new();
    for pod_dir in list_dir(pod_logs_dir) {
        let name = file_name(&pod_dir);
        if name.starts_with(&pod_prefix) && find_static_pod_uid(&name).is_some() {
            logs.extend(list_dir(&pod_dir.join(program)));
        }
    }
    logs
}

/// Parses the restart count in the name of a container's log, such as `2.log`. Returns `None` for other files.
fn restart_count(log: &Path) -> Option<u32> {
    file_name(log).strip_suffix(".log")?.parse().ok()
}

fn folder_modified(log: &Path) -> Option<SystemTime> {
    fs::metadata(log.parent()?).ok()?.modified().ok()
}

/// Returns the paths of a folder's entries. The list is empty if the folder cannot be read.
fn list_dir(dir: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(dir) else {
        return Vec::new();
    };
    entries.flatten().map(|entry| entry.path()).collect()
}

fn file_name(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// Turns a line of etcd's log, such as `{"ts": "2026-01-01T12:00:00Z", "msg": "…"}`, into an event. Returns `None` if
/// the line has no valid time, or if its message is not one of the [`LOG_PATTERNS`] that joinder reports.
pub(super) fn parse_line(line: &str) -> Option<LogEntry> {
    let fields = parse_if_relevant(line)?;
    let pattern = LOG_PATTERNS
        .iter()
        .find(|pattern| fields["msg"] == pattern.text)?;
    let wall_time = fields["ts"].as_str()?.parse().ok()?;
    let member = pattern
        .member_key
        .and_then(|key| parse_member_id(&fields[key]));

    Some(LogEntry {
        time: Stamp::from_wall(wall_time),
        notice: Notice::EtcdLog {
            message: pattern.message,
            member,
        },
    })
}

/// Parses the JSON object in a line of etcd's log. The object may follow containerd's prefix `TIME stderr F `.
///
/// Returns `None` if there is no valid object, or if the line contains no text of the [`LOG_PATTERNS`]. Searching for
/// those texts first is cheaper than parsing, and rules out most lines.
fn parse_if_relevant(line: &str) -> Option<Value> {
    let json_start = line.find('{')?;
    let json = line[json_start..].trim_end();

    let is_relevant = LOG_PATTERNS
        .iter()
        .any(|pattern| json.contains(pattern.text));
    if !is_relevant {
        return None;
    }
    serde_json::from_str(json).ok()
}

fn parse_member_id(value: &Value) -> Option<MemberId> {
    value.as_str()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;
    use joinder_model::event::EtcdLogMessage;

    const ADDED: &str = r#"2026-12-01T16:53:46.692228698Z stderr F {"level":"info","ts":"2026-12-01T16:53:46.692175Z","caller":"membership/cluster.go:424","msg":"added member","cluster-id":"9100a088ccd66453","local-member-id":"db7e56acd2e2150","added-peer-id":"c5fb9a2395c2a7a1","added-peer-peer-urls":["https://10.213.1.11:2380"],"added-peer-is-learner":true}"#;
    const SERVES: &str = r#"2026-12-01T16:53:47.473786278Z stderr F {"level":"info","ts":"2026-12-01T16:53:47.473563Z","caller":"embed/serve.go:139","msg":"ready to serve client requests"}"#;

    #[test]
    fn an_entry_has_the_time_that_etcd_logged() {
        let entry = parse_line(ADDED).expect("an entry");
        assert_eq!(entry.time.wall.to_string(), "2026-12-01T16:53:46.692175Z");
        assert_eq!(
            entry.notice,
            Notice::EtcdLog {
                message: EtcdLogMessage::Added,
                member: Some(MemberId(0xc5fb_9a23_95c2_a7a1))
            }
        );

        for line in [
            "",
            "{",
            "x stderr F {\"msg\":\"added member\"",
            "x stderr F {\"msg\":\"not added member\",\"ts\":\"x\"}",
        ] {
            assert_eq!(parse_line(line), None, "{line}");
        }
    }

    fn without_containerd_prefix(line: &str) -> &str {
        &line[line.find('{').expect("JSON")..]
    }

    #[test]
    fn a_named_file_is_followed_from_before_it_exists() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("etcd.log");
        let mut log = EtcdLog::in_file(&path);
        assert_eq!(log.read_new_entries(), []);

        fs::write(&path, format!("{}\n", without_containerd_prefix(ADDED))).expect("written");
        assert_eq!(log.read_new_entries().len(), 1);

        // etcd was restarted and appends to the file
        let mut file = File::options().append(true).open(&path).expect("it exists");
        writeln!(file, "{}", without_containerd_prefix(SERVES)).expect("written");
        let notices: Vec<Notice> = log
            .read_new_entries()
            .into_iter()
            .map(|entry| entry.notice)
            .collect();
        assert_eq!(
            notices,
            [Notice::EtcdLog {
                message: EtcdLogMessage::Serving,
                member: None
            }]
        );
    }

    #[test]
    fn lines_in_pieces_and_the_next_container_are_followed() {
        let dir = tempfile::tempdir().expect("a folder");
        let logs = dir.path().join("kube-system_etcd-cp-1_846c/etcd");
        fs::create_dir_all(&logs).expect("made");
        let mut log = EtcdLog::in_pod_logs(dir.path());
        assert_eq!(log.read_new_entries(), []);

        let mut file = File::create(logs.join("0.log")).expect("made");
        let (head, tail) = ADDED.split_at(100);
        file.write_all(head.as_bytes()).expect("written");
        assert_eq!(log.read_new_entries(), []);

        writeln!(file, "{tail}\nnoise").expect("written");
        assert_eq!(log.read_new_entries().len(), 1);
        assert_eq!(log.read_new_entries(), []);

        writeln!(file, "{SERVES}").expect("written");
        fs::write(logs.join("1.log"), format!("{SERVES}\n")).expect("written");
        let entries: Vec<_> = (0..3).flat_map(|_| log.read_new_entries()).collect();
        assert_eq!(
            entries.len(),
            2,
            "the last line of the old file and the first of the new one: {entries:?}"
        );
    }
}
