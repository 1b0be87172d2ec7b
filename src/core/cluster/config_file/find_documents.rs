//! Finds kubeadm's documents in a text that also has other things, such as the output of commands.

use std::cmp::Ordering;
use std::ops::Range;

use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, JOIN_CONFIGURATION};
use joinder_system::input::replace_cr_line_ends;

/// These look like keys, but belong to the output of a command.
const OUTPUT_HEADINGS: [&str; 3] = ["error", "Events", "ClusterStatus"];

/// The YAML documents in a copy of a terminal or a web page.
pub(super) struct Paste {
    /// Each line has the same number as in the whole text.
    pub(super) yaml: String,
    documents: Vec<Range<usize>>,
}

impl Paste {
    /// Returns `None` unless the text is clearly a paste, so that a YAML file with a mistake is never read in part.
    pub(super) fn find(text: &str) -> Option<Self> {
        let text = replace_no_break_spaces(&replace_cr_line_ends(text));
        let lines: Vec<&str> = text.lines().collect();
        if !lines.iter().copied().any(is_sign_of_paste) {
            return None;
        }
        let documents = find_maps(&lines, |line| line.starts_with("kind: "));
        if documents.is_empty() {
            return None;
        }

        let mut yaml_lines = vec![""; lines.len()];
        for document in &documents {
            if let Some(line_before) = document.start.checked_sub(1) {
                yaml_lines[line_before] = "---";
            }
            yaml_lines[document.clone()].copy_from_slice(&lines[document.clone()]);
        }
        Some(Self {
            yaml: yaml_lines.join("\n"),
            documents,
        })
    }

    /// Returns the numbers of the documents' lines, as in `2-9, 14-20`.
    pub(super) fn describe_lines(&self) -> String {
        let ranges: Vec<String> = self
            .documents
            .iter()
            .map(|lines| format!("{}-{}", lines.start + 1, lines.end))
            .collect();
        ranges.join(", ")
    }
}

/// A web page adds them to what is pasted from it. In a file of pure YAML they stay, because kubeadm would get them too.
fn replace_no_break_spaces(text: &str) -> String {
    text.replace('\u{a0}', " ")
}

fn is_sign_of_paste(line: &str) -> bool {
    if line.starts_with([' ', '\t', '#', '-']) || begins_with_key(line) {
        return false;
    }

    let has_user_prompt = line.contains('@') && (line.contains("$ ") || line.contains("# "));
    let is_command = ["$ ", "cat ", "sudo ", "kubectl "]
        .iter()
        .any(|start| line.starts_with(start));
    // The prompts of zsh, its themes and PowerShell differ too much, so the command after them counts.
    let has_other_prompt = [" kubectl ", " kubeadm ", " cat ", " k get "]
        .iter()
        .any(|command| line.contains(command));
    let is_markdown_fence = line.starts_with("```");
    let is_from_kubectl_describe = line.trim_end() == "====";
    has_user_prompt
        || has_other_prompt
        || is_command
        || is_markdown_fence
        || is_from_kubectl_describe
}

/// Returns each complete `ClusterConfiguration` and `JoinConfiguration` in any text, however it is indented.
pub(super) fn find_kubeadm_documents(text: &str) -> Vec<String> {
    let text = replace_no_break_spaces(text);
    let lines: Vec<&str> = text.lines().collect();
    find_maps(&lines, declares_cluster_or_join)
        .into_iter()
        // Each line keeps its number.
        .map(|document| "\n".repeat(document.start) + &lines[document].join("\n"))
        // Without an `apiVersion` it is a patch or an excerpt, in which a missing key means nothing.
        .filter(|document| document.contains("apiVersion: kubeadm.k8s.io/"))
        .collect()
}

/// Returns the lines of each YAML map that has a wanted key.
fn find_maps(lines: &[&str], has_wanted_key: fn(&str) -> bool) -> Vec<Range<usize>> {
    let mut maps: Vec<Range<usize>> = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let is_already_found = maps.last().is_some_and(|map| map.contains(&index));
        if !is_already_found && has_wanted_key(line) {
            maps.push(find_map_around(lines, index));
        }
    }
    maps
}

fn declares_cluster_or_join(line: &str) -> bool {
    let kind = line.trim().strip_prefix("kind: ");
    matches!(kind, Some(CLUSTER_CONFIGURATION | JOIN_CONFIGURATION))
}

/// Returns the lines of the YAML map that has one of its keys in `lines[key_line]`.
fn find_map_around(lines: &[&str], key_line: usize) -> Range<usize> {
    let key_indentation = indentation(lines[key_line]);

    let mut start = key_line;
    while start > 0 && belongs_to_map(lines[start - 1], key_indentation) {
        start -= 1;
    }

    let mut end = key_line;
    while end < lines.len() && belongs_to_map(lines[end], key_indentation) {
        end += 1;
    }

    start..end
}

/// Returns whether a line can be part of a YAML map whose keys have this indentation.
fn belongs_to_map(line: &str, key_indentation: usize) -> bool {
    let text = line.trim_start();
    let is_blank_or_comment = text.is_empty() || text.starts_with('#');
    if is_blank_or_comment {
        return true;
    }

    match indentation(line).cmp(&key_indentation) {
        Ordering::Less => false,
        // In YAML, the items of a list may have the same indentation as the list's key.
        Ordering::Equal => begins_with_key(text) || text.starts_with("- "),
        Ordering::Greater => true,
    }
}

fn begins_with_key(text: &str) -> bool {
    let Some((key, value)) = text.split_once(':') else {
        return false;
    };
    // As in the prompts `cp1:~# ` and `cp1:/etc $ `.
    let is_host_in_prompt = value.starts_with(['~', '/']);
    !is_host_in_prompt
        && !OUTPUT_HEADINGS.contains(&key)
        && key.starts_with(char::is_alphabetic)
        && key.chars().all(|c| c.is_ascii_alphanumeric())
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}
