//! The static pod manifest of etcd, as kubeadm writes it: with which members does a joining node start?

use std::path::PathBuf;

use super::node_layout::find_flag;
use joinder_model::event::Notice;

const ETCD_MANIFEST: &str = "/etc/kubernetes/manifests/etcd.yaml";

/// Reports the member list in the manifest each time that it changes.
pub(super) struct ManifestWatcher {
    path: PathBuf,
    previous: Option<Notice>,
}

impl ManifestWatcher {
    pub(super) fn of_node() -> Self {
        Self::new(ETCD_MANIFEST)
    }

    fn new(path: impl Into<PathBuf>) -> Self {
        Self {
            path: path.into(),
            previous: None,
        }
    }

    /// Reads etcd's manifest, and returns a notice for the host if it has a new `--initial-cluster` or `--name` since
    /// the last call.
    pub(super) fn detect_change(&mut self) -> Option<Notice> {
        let manifest = std::fs::read_to_string(&self.path).ok();
        let current = manifest.as_deref().and_then(initial_cluster_notice);
        if current == self.previous {
            return None;
        }

        // A missing or incomplete manifest is stored as `None`, so its values count as new when it is written again.
        self.previous.clone_from(&current);
        current
    }
}

/// Extracts the flags `--initial-cluster` and `--name` from etcd's manifest. Returns `None` if either is missing.
fn initial_cluster_notice(manifest: &str) -> Option<Notice> {
    let members = find_flag(manifest, "initial-cluster")?;
    let name = find_flag(manifest, "name")?;
    Some(Notice::InitialCluster {
        entries: members.split(',').map(str::to_owned).collect(),
        name: Some(name.to_owned()),
        max_learners: ["max-learners", "experimental-max-learners"]
            .into_iter()
            .find_map(|flag| find_flag(manifest, flag)?.parse().ok()),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const PARTIAL: &str = "  - command:\n    - --initial-cluster=b=https://10.0.0.2:2380,a=htt";
    const COMPLETE: &str = "  - command:\n    - --initial-cluster-state=existing\n    - --initial-cluster=b=https://10.0.0.2:2380,a=https://10.0.0.1:2380\n    - --name=b\n";

    #[test]
    fn the_members_are_reported_once_they_are_complete_and_after_each_change() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("etcd.yaml");
        let mut watcher = ManifestWatcher::new(&path);
        assert_eq!(watcher.detect_change(), None);

        fs::write(&path, PARTIAL).expect("written");
        assert_eq!(watcher.detect_change(), None, "half of it");

        fs::write(&path, COMPLETE).expect("written");
        let expected = Notice::InitialCluster {
            entries: vec![
                "b=https://10.0.0.2:2380".into(),
                "a=https://10.0.0.1:2380".into(),
            ],
            name: Some("b".into()),
            max_learners: None,
        };
        assert_eq!(watcher.detect_change(), Some(expected));
        assert_eq!(watcher.detect_change(), None);

        fs::remove_file(&path).expect("removed");
        assert_eq!(watcher.detect_change(), None);
        fs::write(&path, COMPLETE).expect("written");
        assert!(
            watcher.detect_change().is_some(),
            "after a reset it is a new one"
        );
    }
}
