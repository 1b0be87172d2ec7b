//! Unfreezes cgroups below a container's own. A frozen process does not end when it is killed, so on cgroup v1 the engine waits for
//! minutes for such a container. This works only if the engine is on this machine.

use std::fs;
use std::path::{Path, PathBuf};

/// Where cgroups are mounted.
pub(super) const ROOT: &str = "/sys/fs/cgroup";
/// How deep below the root an engine puts a container's cgroup, as in `system.slice/docker-ID.scope`.
const DEEP: usize = 4;
/// The most cgroups to visit; a node has some hundred.
const MOST: usize = 10_000;

/// Unfreezes all cgroups below that of the container with this id, but not that one, which the engine controls.
pub(super) fn unfreeze(root: &Path, id: &str) {
    // an engine that returns no id must not select all cgroups
    if id.len() < 12 || !id.chars().all(|c| c.is_ascii_alphanumeric()) {
        return;
    }
    // v1 has a separate tree for the freezer
    let tree = Some(root.join("freezer"))
        .filter(|freezer| freezer.is_dir())
        .unwrap_or_else(|| root.to_owned());
    let Some(own) = find(&tree, id, DEEP) else {
        return;
    };
    let mut open = folders(&own);
    for _ in 0..MOST {
        let Some(group) = open.pop() else { return };
        for (file, frozen, unfrozen) in [
            ("freezer.state", &["FROZEN", "FREEZING"][..], "THAWED"),
            ("cgroup.freeze", &["1"], "0"),
        ] {
            let file = group.join(file);
            if fs::read_to_string(&file).is_ok_and(|state| frozen.contains(&state.trim())) {
                // without root permissions this fails, and the engine has to wait
                let _ = fs::write(&file, unfrozen);
            }
        }
        open.extend(folders(&group));
    }
}

fn find(tree: &Path, id: &str, deep: usize) -> Option<PathBuf> {
    let all = folders(tree);
    let named = all
        .iter()
        .find(|folder| {
            folder
                .file_name()
                .is_some_and(|name| name.to_string_lossy().contains(id))
        })
        .cloned();
    named.or_else(|| {
        if deep > 1 {
            all.iter().find_map(|folder| find(folder, id, deep - 1))
        } else {
            None
        }
    })
}

fn folders(of: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(of).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .map(|entry| entry.path())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "1577ecf69d9a1577ecf69d9a";

    /// Cgroups with the contents of their file before and after.
    fn unfrozen(file: &str, groups: &[(&str, &str, &str)]) {
        let root = tempfile::tempdir().expect("a folder");
        for (group, before, _) in groups {
            fs::create_dir_all(root.path().join(group)).expect("made");
            fs::write(root.path().join(group).join(file), before).expect("written");
        }
        unfreeze(root.path(), ID);
        for (group, _, behind) in groups {
            assert_eq!(
                &fs::read_to_string(root.path().join(group).join(file)).expect("there"),
                behind,
                "{group}"
            );
        }
    }

    #[test]
    fn what_is_frozen_below_the_container_is_thawed_and_nothing_else() {
        let own = format!("freezer/docker/{ID}");
        let (pod, inner) = (
            format!("{own}/kubepods/pod1"),
            format!("{own}/kubepods/pod1/c1"),
        );
        let v1 = [
            (own.as_str(), "FROZEN\n", "FROZEN\n"),
            (&pod, "FROZEN\n", "THAWED"),
            (&inner, "THAWED\n", "THAWED\n"),
            ("freezer/docker/abcdefabcdef/pod2", "FROZEN\n", "FROZEN\n"),
        ];
        unfrozen("freezer.state", &v1);
        let own = format!("system.slice/docker-{ID}.scope");
        let pod = format!("{own}/kubelet.slice/pod1");
        unfrozen(
            "cgroup.freeze",
            &[
                (&own, "0\n", "0\n"),
                (&pod, "1\n", "0"),
                ("other/pod", "1\n", "1\n"),
            ],
        );
    }

    #[test]
    fn without_an_id_nothing_is_touched() {
        let root = tempfile::tempdir().expect("a folder");
        fs::create_dir_all(root.path().join("docker/x")).expect("made");
        let frozen = root.path().join("docker/x/cgroup.freeze");
        fs::write(&frozen, "1").expect("written");
        for id in ["", "docker", "../../../../../etc"] {
            unfreeze(root.path(), id);
            assert_eq!(fs::read_to_string(&frozen).expect("there"), "1", "{id}");
        }
    }
}
