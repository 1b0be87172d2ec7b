//! Unfreezes cgroups below a container's own. A frozen process does not end when it is killed, so on cgroup v1 the engine waits for
//! minutes for such a container. This works only if the engine is on this machine.

use std::fs;
use std::path::Path;
use std::pin::pin;
use std::time::Duration;

use tokio::time::sleep;

use joinder_system::cgroup_tree::{
    CGROUP_MOUNT, find_container_cgroup, find_controller_root, list_children,
};

const UNFREEZE_INTERVAL: Duration = Duration::from_millis(300);
/// A node has some hundred.
const MAX_VISITED_CGROUPS: usize = 10_000;

const FREEZER_V1: Freezer = Freezer {
    state_file: "freezer.state",
    frozen_states: &["FROZEN", "FREEZING"],
    thawed_state: "THAWED",
};
const FREEZER_V2: Freezer = Freezer {
    state_file: "cgroup.freeze",
    frozen_states: &["1"],
    thawed_state: "0",
};

/// Awaits a call that ends a container, and unfreezes the container's cgroups for as long as it takes.
///
/// Once before the call is not enough: runc freezes a pod while it updates the pod's limits, and may be killed in between.
pub(crate) async fn unfreeze_during<T>(container_id: &str, call: impl Future<Output = T>) -> T {
    let mut call = pin!(call);
    loop {
        tokio::select! {
            result = &mut call => return result,
            () = sleep(UNFREEZE_INTERVAL) => unfreeze(Path::new(CGROUP_MOUNT), container_id),
        }
    }
}

/// Unfreezes all cgroups below that of the container with this id, so that their processes can be killed. The container's own cgroup is
/// left to the engine. Does nothing if it is not found below `root`, as with an engine on another machine.
fn unfreeze(root: &Path, container_id: &str) {
    let root = find_controller_root(root, "freezer");
    if let Some(container_cgroup) = find_container_cgroup(&root, container_id) {
        thaw_all_below(&container_cgroup);
    }
}

/// Unfreezes the cgroups at all depths below `parent`, but no more than [`MAX_VISITED_CGROUPS`].
fn thaw_all_below(parent: &Path) {
    let mut unvisited = list_children(parent);
    for _ in 0..MAX_VISITED_CGROUPS {
        let Some(cgroup) = unvisited.pop() else {
            return;
        };
        FREEZER_V1.thaw(&cgroup);
        FREEZER_V2.thaw(&cgroup);
        unvisited.extend(list_children(&cgroup));
    }
}

/// How one version of cgroups shows and sets whether a cgroup is frozen.
struct Freezer {
    state_file: &'static str,
    frozen_states: &'static [&'static str],
    thawed_state: &'static str,
}

impl Freezer {
    /// Unfreezes one cgroup if it is frozen. cgroup v1 and v2 have different state files, and nothing happens if the
    /// cgroup lacks this one.
    fn thaw(&self, cgroup: &Path) {
        let state_file = cgroup.join(self.state_file);
        let Ok(state) = fs::read_to_string(&state_file) else {
            return;
        };
        if self.frozen_states.contains(&state.trim()) {
            // This fails without root permissions. The engine then reports that the container does not end.
            let _ = fs::write(state_file, self.thawed_state);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "1577ecf69d9a1577ecf69d9a";

    /// Each entry is a cgroup, with the contents of its `file` before and after.
    fn assert_unfreezes(file: &str, cgroups: &[(&str, &str, &str)]) {
        let root = tempfile::tempdir().expect("a folder");
        for (cgroup, before, _) in cgroups {
            let dir = root.path().join(cgroup);
            fs::create_dir_all(&dir).expect("made");
            fs::write(dir.join(file), before).expect("written");
        }

        unfreeze(root.path(), ID);

        for (cgroup, _, after) in cgroups {
            let state = fs::read_to_string(root.path().join(cgroup).join(file)).expect("there");
            assert_eq!(state, *after, "{cgroup}");
        }
    }

    #[test]
    fn what_is_frozen_below_the_container_is_thawed_and_nothing_else() {
        let container = format!("freezer/docker/{ID}");
        let pod = format!("{container}/kubepods/pod1");
        let pod_container = format!("{pod}/c1");
        let v1 = [
            (container.as_str(), "FROZEN\n", "FROZEN\n"),
            (&pod, "FROZEN\n", "THAWED"),
            (&pod_container, "THAWED\n", "THAWED\n"),
            ("freezer/docker/abcdefabcdef/pod2", "FROZEN\n", "FROZEN\n"),
        ];
        assert_unfreezes("freezer.state", &v1);

        let container = format!("system.slice/docker-{ID}.scope");
        let pod = format!("{container}/kubelet.slice/pod1");
        let v2 = [
            (container.as_str(), "0\n", "0\n"),
            (&pod, "1\n", "0"),
            ("other/pod", "1\n", "1\n"),
        ];
        assert_unfreezes("cgroup.freeze", &v2);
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
