//! Finds kubeadm's documents in a text that also has other things, such as the output of commands.

use std::path::Path;

use super::read::ConfigFile;
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, JOIN_CONFIGURATION};

impl ConfigFile {
    /// Each `ClusterConfiguration` and `JoinConfiguration` in `text` that can be read without a mistake.
    pub(crate) fn find_embedded(path: &Path, text: &str) -> Vec<Self> {
        let lines: Vec<&str> = text.lines().collect();
        let mut configs = Vec::new();
        let mut searched_until = 0;

        for (index, line) in lines.iter().enumerate() {
            let kind = line.trim().strip_prefix("kind: ");
            if index < searched_until
                || !matches!(kind, Some(CLUSTER_CONFIGURATION | JOIN_CONFIGURATION))
            {
                continue;
            }

            let is_in_document = |other: &&&str| belongs_to_map(other, indentation(line));
            let start = index
                - lines[..index]
                    .iter()
                    .rev()
                    .take_while(is_in_document)
                    .count();
            searched_until = index + lines[index..].iter().take_while(is_in_document).count();

            // Without an `apiVersion` it is a patch or an excerpt, in which a missing key means nothing.
            let document = lines[start..searched_until].join("\n");
            if document.contains("apiVersion: kubeadm.k8s.io/") {
                configs.extend(Self::parse(path, &document).ok());
            }
        }

        configs
    }
}

/// Whether a line can be part of a YAML map whose keys have this indentation.
fn belongs_to_map(line: &str, key_indentation: usize) -> bool {
    let text = line.trim_start();
    if text.is_empty() || text.starts_with("# ") || indentation(line) > key_indentation {
        return true;
    }

    // A line that begins with `error:` looks like a key, but is the output of a command.
    let has_key = text
        .split_once(':')
        .is_some_and(|(key, _)| key != "error" && key.chars().all(|c| c.is_ascii_alphabetic()));
    indentation(line) == key_indentation && (has_key || text.starts_with("- "))
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}
