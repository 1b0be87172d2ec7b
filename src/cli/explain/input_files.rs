//! Reads the files and folders that `joinder explain` is given, whatever is in them.

use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::live_node::{contains_saved_snapshot, is_saved_snapshot, read_snapshot};
use joinder_cluster::config_file::{ConfigFile, Format};
use joinder_diagnosis::{Clues, Source};
use joinder_frontend::stderr;
use joinder_model::event::node_snapshot::NodeSnapshot;
use joinder_model::record::events_file;
use joinder_model::workflow::Problems;
use joinder_system::input;

/// Only this many bytes at the start of a file are searched for a configuration.
const HEAD_BYTES: u64 = 1 << 20;

/// This many bytes are examined to tell a binary file from text.
const BINARY_TEST_BYTES: usize = 512;

const REPORT_FILES: [&str; 4] = [
    "junit_runner.xml",
    "report.html",
    "trace.json",
    "qualify.md",
];

/// How a page, a JUnit file and the text of `--issue` begin, and what else they have.
const REPORT_MARKS: [(&str, &str); 3] = [
    ("<!doctype html>", " – joinder</title>"),
    ("<?xml", r#"<property name="repeat" value="joinder "#),
    ("#### What happened?", "FAIL     "),
];

/// What has been read so far.
#[derive(Default)]
pub(super) struct LogsAndConfigs {
    pub(super) clues: Clues,
    pub(super) snapshots: Vec<NodeSnapshot>,
    pub(super) configs: Vec<ConfigFile>,
    /// The mistakes of each configuration that cannot be parsed.
    pub(super) config_mistakes: Vec<Problems>,
    pub(super) text_file_count: usize,
    /// Whether a file was left out, because it is empty, binary or unreadable.
    pub(super) has_skipped_file: bool,
    /// Whether a file was too long to be searched whole for a configuration.
    pub(super) has_long_file: bool,
}

impl LogsAndConfigs {
    /// Reads a file, or all files below a folder. An empty or binary file only gets a warning.
    pub(super) fn read(&mut self, path: &Path) -> anyhow::Result<()> {
        let name = if path == Path::new("-") {
            Path::new("stdin")
        } else {
            path
        };

        let result = if path.is_dir() {
            self.read_folder(path)
        } else {
            self.read_file(path, name)
        };
        result.with_context(|| format!("cannot read {}", name.display()))
    }

    pub(super) fn read_message(&mut self, message: &str) -> anyhow::Result<()> {
        self.text_file_count += 1;
        Ok(self
            .clues
            .read_text(Source::File("message".to_owned()), message.as_bytes())?)
    }

    /// Whether the input contains a configuration, but no output of a cluster, such as a log or a member list.
    pub(super) fn has_only_configuration(&self) -> bool {
        self.has_configuration() && !self.clues.has_output() && self.snapshots.is_empty()
    }

    /// Whether the input is one file that would be a configuration alone, but for a component's fatal line.
    pub(super) fn is_configuration_with_crash(&self) -> bool {
        let is_one_file = self.text_file_count == 1 && self.snapshots.is_empty();
        is_one_file && self.has_configuration() && self.clues.has_crash_without_kubeadm()
    }

    pub(super) fn has_configuration(&self) -> bool {
        !self.configs.is_empty() || !self.config_mistakes.is_empty()
    }

    pub(super) fn has_cluster_configuration(&self) -> bool {
        self.configs
            .iter()
            .any(ConfigFile::has_cluster_configuration)
    }

    /// Collects the clues in a file, and the kubeadm configurations near its start. `name` is what messages call the
    /// file. An empty or binary file is skipped with a warning.
    fn read_file(&mut self, path: &Path, name: &Path) -> io::Result<()> {
        let mut text = input::open(path)?;
        let mut head = Vec::new();
        text.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;

        if let Some(problem) = describe_unusable(&head) {
            stderr::warn(format!("{} {problem}", name.display()));
            self.has_skipped_file = true;
            return Ok(());
        }

        let head_text = String::from_utf8_lossy(&head);
        if is_report_of_joinder(path, &head_text) {
            stderr::warn(format!(
                "{} is a report of joinder, and is left out",
                name.display()
            ));
            return Ok(());
        }
        if is_saved_snapshot(&head_text) {
            self.snapshots
                .push(read_snapshot(head.as_slice().chain(text))?);
            return Ok(());
        }

        if contains_saved_snapshot(&head_text) {
            stderr::warn(format!(
                "{} has the output of --save after other text; give that as a file of its own",
                name.display()
            ));
        }

        self.text_file_count += 1;
        self.has_long_file |= head.len() as u64 == HEAD_BYTES;
        self.read_configurations(name, &head_text);

        let source = Source::File(name.display().to_string());
        let whole_text = io::Cursor::new(head).chain(text);
        self.clues.read_text(source, whole_text)
    }

    /// Reads all files below a folder, in the order of their names. Files that cannot be read, and folders of
    /// recorded runs, are skipped with a warning.
    fn read_folder(&mut self, folder: &Path) -> io::Result<()> {
        for path in sorted_entries(folder)? {
            if events_file(&path).is_file() {
                stderr::warn(format!(
                    "{} is a run, and is left out; name it by itself",
                    path.display()
                ));
                continue;
            }

            // Links to folders are not followed, because they could form a cycle.
            let should_read = path.is_file() || (path.is_dir() && !path.is_symlink());
            if should_read && let Err(error) = self.read(&path) {
                stderr::warn(format!("{error:#}"));
                self.has_skipped_file = true;
            }
        }
        Ok(())
    }

    /// Finds the kubeadm configurations in `text`, the contents of the file `name`, and adds their settings that
    /// break a join to the clues. The text may be a configuration file, or other output in which configurations are
    /// embedded.
    fn read_configurations(&mut self, name: &Path, text: &str) {
        // All kinds of kubeadm's documents have this word in their names, as `ClusterConfiguration` does.
        if !text.contains("Configuration") && !text.contains(".x-k8s.io/") {
            return;
        }

        let configs = if Format::detect_in_text(text).is_some() {
            self.parse_configuration_file(name, text)
        } else {
            ConfigFile::find_embedded(name, text)
        };

        for fact in configs.iter().flat_map(ConfigFile::find_join_hazards) {
            self.clues.add_fact(fact);
        }
        self.configs.extend(configs);
    }

    /// Parses a text that looks like a kubeadm configuration file. If that fails, returns the configurations that are
    /// embedded in the text, which may be a copy of a terminal with prompts and output around the documents.
    ///
    /// The mistakes are recorded if nothing is embedded, or if the file's name or its lines show that it should be pure YAML.
    fn parse_configuration_file(&mut self, name: &Path, text: &str) -> Vec<ConfigFile> {
        let mistakes = match ConfigFile::parse(name, text) {
            Ok(config) => return vec![config],
            Err(mistakes) => mistakes,
        };

        let embedded = ConfigFile::find_embedded(name, text);
        if embedded.is_empty() || is_yaml_file(name) || text.lines().all(looks_like_yaml) {
            self.config_mistakes.push(mistakes);
        }
        embedded
    }
}

fn sorted_entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder)? {
        paths.push(entry?.path());
    }
    paths.sort();
    Ok(paths)
}

/// Such a file quotes the errors of all nodes, and would be taken for the log of a further one.
fn is_report_of_joinder(path: &Path, head: &str) -> bool {
    let has_name_of_report = REPORT_FILES.iter().any(|name| path.ends_with(name));
    has_name_of_report
        || REPORT_MARKS
            .iter()
            .any(|(start, mark)| head.starts_with(start) && head.contains(mark))
}

fn is_yaml_file(path: &Path) -> bool {
    path.extension()
        .is_some_and(|ending| ending == "yaml" || ending == "yml")
}

/// Whether a line is neither a prompt nor the output of a command.
fn looks_like_yaml(line: &str) -> bool {
    let begins_with_key = line
        .split_once(':')
        .is_some_and(|(key, _)| key != "error" && key.chars().all(|c| c.is_ascii_alphanumeric()));
    line.is_empty() || line.starts_with([' ', '\u{a0}', '\t', '#', '-']) || begins_with_key
}

/// Says why a file that begins with the bytes `head` cannot be used: it is empty or binary. The text is meant to
/// follow the file's name in a warning. Returns `None` if the file is usable.
fn describe_unusable(head: &[u8]) -> Option<&'static str> {
    if head.trim_ascii().is_empty() {
        Some("is empty; kubeadm prints its errors to standard error, which `2>&1` includes")
    } else if is_binary(head) {
        Some(
            "is not text, and is left out; unpack an archive first, and read a journal with `journalctl --file`",
        )
    } else {
        None
    }
}

/// A log has a run of zero bytes where it was truncated, or where the machine crashed. A binary file has several, or
/// other control characters too.
fn is_binary(head: &[u8]) -> bool {
    let sample: Vec<u8> = head
        .iter()
        .copied()
        .skip_while(|byte| *byte == 0)
        .take(BINARY_TEST_BYTES)
        .collect();
    let zero_runs = sample.chunk_by(u8::eq).filter(|run| run[0] == 0).count();
    let has_other_control = sample
        .iter()
        .any(|byte| byte.is_ascii_control() && !b"\0\t\n\r\x1b".contains(byte));

    zero_runs > 1 || (zero_runs == 1 && has_other_control)
}
