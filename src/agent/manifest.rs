//! The static pod manifest of etcd, as kubeadm writes it: with which members does a joining node start?

use std::path::{Path, PathBuf};

use crate::event::Notice;

const MANIFEST: &str = "/etc/kubernetes/manifests/etcd.yaml";

/// Reports the member list in the manifest each time that it changes.
pub(super) struct Manifest {
    path: PathBuf,
    reported: Option<Notice>,
}

impl Manifest {
    /// The manifest of this node.
    pub(super) fn of_node() -> Self {
        Self::at(Path::new(MANIFEST))
    }

    fn at(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            reported: None,
        }
    }

    /// The member list, if it has changed since the last call. A manifest that was deleted and written again counts as changed.
    pub(super) fn look(&mut self) -> Option<Notice> {
        let notice = std::fs::read_to_string(&self.path)
            .ok()
            .and_then(|text| initial_cluster(&text));
        if notice == self.reported {
            return None;
        }
        self.reported.clone_from(&notice);
        notice
    }
}

/// The member's name and the members that it starts with; `None` if the manifest is incomplete.
fn initial_cluster(manifest: &str) -> Option<Notice> {
    let entries = flag(manifest, "--initial-cluster=")?
        .split(',')
        .map(str::to_owned)
        .collect();
    Some(Notice::InitialCluster {
        entries,
        name: Some(flag(manifest, "--name=")?.to_owned()),
    })
}

fn flag<'a>(manifest: &'a str, prefix: &str) -> Option<&'a str> {
    let mut complete_lines = manifest
        .split_inclusive('\n')
        .filter(|line| line.ends_with('\n'));
    complete_lines.find_map(|line| line.trim().trim_start_matches("- ").strip_prefix(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_members_are_told_once_they_are_whole_and_again_when_they_differ() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("etcd.yaml");
        let mut manifest = Manifest::at(&path);
        assert_eq!(manifest.look(), None);
        let write = |text: &str| std::fs::write(&path, text).expect("written");
        let told = |entries: &[&str]| {
            Some(Notice::InitialCluster {
                entries: entries.iter().map(|e| (*e).to_owned()).collect(),
                name: Some("b".into()),
            })
        };
        write("  - command:\n    - --initial-cluster=b=https://10.0.0.2:2380,a=htt");
        assert_eq!(manifest.look(), None, "half of it");
        let whole = "  - command:\n    - --initial-cluster-state=existing\n    - --initial-cluster=b=https://10.0.0.2:2380,a=https://10.0.0.1:2380\n    - --name=b\n";
        write(whole);
        assert_eq!(
            manifest.look(),
            told(&["b=https://10.0.0.2:2380", "a=https://10.0.0.1:2380"])
        );
        assert_eq!(manifest.look(), None);
        std::fs::remove_file(&path).expect("removed");
        assert_eq!(manifest.look(), None);
        write(whole);
        assert!(manifest.look().is_some(), "after a reset it is a new one");
    }
}
