//! A workflow of kinder's shape on a real cluster, by the program under the name `kinder`.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Output};

use crate::assertions::assert_contains;
use crate::{binary, capacity, combined_output, leftovers, trimmed_stdout};

/// The program under the name `kinder`, in a home of its own.
struct Kinder {
    dir: tempfile::TempDir,
}

impl Kinder {
    fn new() -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        symlink(
            std::path::absolute(binary()).expect("a path"),
            dir.path().join("kinder"),
        )
        .expect("linked");
        Self { dir }
    }

    /// Runs `kinder`, with its folder as the home and first in `PATH`, and asserts that it exits with 0.
    fn succeeds(&self, args: &[&str]) -> Output {
        let home = self.dir.path();
        let path = format!(
            "{}:{}",
            home.display(),
            std::env::var("PATH").expect("a path")
        );

        let output = Command::new(home.join("kinder"))
            .args(args)
            .env("PATH", path)
            .env("HOME", home)
            .env("JOINDER_OFFLINE", "1")
            .output()
            .expect("it starts");

        assert_eq!(
            output.status.code(),
            Some(0),
            "{args:?}: {}",
            combined_output(&output)
        );
        output
    }

    /// Runs the workflow of this name in `workflows/kinder`, and asserts that all its tasks pass and nothing is left.
    fn assert_workflow_passes(&self, name: &str) {
        let file = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("workflows/kinder")
            .join(format!("{name}.yaml"));
        let artifacts = self.dir.path().join("artifacts");

        self.succeeds(&[
            "test",
            "workflow",
            &file.display().to_string(),
            &artifacts.display().to_string(),
        ]);

        let junit = std::fs::read_to_string(artifacts.join("junit_runner.xml")).expect("there");
        assert_contains(&junit, "failures=\"0\"");
        assert_contains(&junit, "check-cluster");
        assert_etcd_was_only_watched(&artifacts, &junit);
        assert_eq!(leftovers(&format!("kinder-{name}")), [""; 0]);
        let kubeconfig = self
            .dir
            .path()
            .join(format!(".kube/kind-config-kinder-{name}"));
        assert!(!kubeconfig.exists(), "the kubeconfig goes with the cluster");
    }
}

/// Each kubeadm is recorded as `kinder do` has called it, etcd is sampled and judged, and JUnit stays as it is.
fn assert_etcd_was_only_watched(artifacts: &Path, junit: &str) {
    let read = |name| std::fs::read_to_string(artifacts.join(name)).expect("there");
    let events = read("events.jsonl");

    assert_contains(&read("kubeadm.log"), "$ kubeadm join");
    let has_held =
        |line: &str| line.contains("one-cluster") && line.contains(r#""verdict":"pass""#);
    assert!(events.lines().any(has_held));
    for unwanted in [r#""type":"called""#, "unrecorded-kubeadm"] {
        assert!(!events.contains(unwanted), "{unwanted}");
    }
    assert!(!junit.contains("invariants /"), "{junit}");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn kinders_regular_shape_passes_and_leaves_nothing() {
    let _room = capacity::reserve(3);
    Kinder::new().assert_workflow_passes("regular");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn workers_find_the_cluster_in_each_of_kinders_ways() {
    let _room = capacity::reserve(2);
    Kinder::new().assert_workflow_passes("discovery");
}

pub(crate) fn assert_pause_ends_when_it_is_asked_for_its_version(cluster: &str) {
    let kinder = Kinder::new();
    let script = "exec ctr -n k8s.io run --rm \"$(ctr -n k8s.io images ls -q | grep /pause:)\" version /pause -v";

    let output = kinder.succeeds(&[
        "exec",
        &format!("--name={cluster}"),
        "@cp1",
        "--",
        "timeout",
        "20",
        "sh",
        "-c",
        script,
    ]);

    assert!(
        trimmed_stdout(&output).contains("catatonit"),
        "{}",
        combined_output(&output)
    );
}
