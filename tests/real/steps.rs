//! Every step of the language on real clusters: one grows, loses a member, gets it back and shrinks; two others are upgraded and restored.

use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Output;

use crate::assertions::assert_contains;
use crate::{
    assert_exit_code, capacity, combined_output, leftovers, run_workflow, unwrapped_output,
};

const NAME: &str = "real-steps";

/// `DIR` is a folder of the test's own.
const WORKFLOW: &str = r#"
version: 2
cluster: {controlPlanes: 1, workers: 1, loadBalancer: true}
tasks:
- {name: init, timeout: 5m, init: {}}
- name: side by side
  timeout: 5m
  group:
    tasks:
    - {name: worker, join: {nodes: workers}}
    - {name: here, cmd: sh, args: [-c, 'echo "artifacts: $ARTIFACTS"; sleep 1000 & exit 0']}
    - {name: there, exec: {nodes: all, parallel: true, script: 'uname -n; echo "$WORD"', env: {WORD: sesame}, output: {contains: [real-steps-, sesame]}}}
- name: grow
  timeout: 8m
  scale: {controlPlanes: 3, order: staged}
  expect:
    members: {voters: 3, learners: 0, started: 3}
    promotion: {max: 30s}
    nodes: {ready: 4, within: 2m}
- {name: in, copy: {from: DIR/tree, to: 'all:/tmp/tree'}}
- {name: seen, exec: {nodes: all, command: [sh, /tmp/tree/link], output: {contains: [it runs]}}}
- {name: over, copy: {from: 'cp1:/tmp/tree', to: 'worker1:/tmp/over'}}
- {name: out, copy: {from: 'worker1:/tmp/over', to: DIR/back}}
- {name: wrong, ignoreError: true, copy: {from: DIR/tree, to: 'cp1:/no/such/place'}}
- {name: fails, ignoreError: true, exec: {nodes: all, script: 'echo oops >&2; exit 4'}}
- {name: ends, ignoreError: true, timeout: 2s, exec: {nodes: cp1, command: [sleep, '4321']}}
- {name: ended, exec: {nodes: cp1, command: [pgrep, -f, 'sleep 4321'], exitCode: 1}}
- {name: etcd, timeout: 3m, restart: {nodes: leader, what: etcd, how: kill}, expect: {members: {voters: 3, started: 3, within: 30s}}}
- {name: kubelets, timeout: 3m, restart: {nodes: all, what: kubelet, parallel: true}}
- {name: machine, timeout: 3m, restart: {nodes: cp2, how: kill}}
- {name: votes, timeout: 3m, wait: {until: voter}}
- {name: serves, timeout: 3m, wait: {until: api-server}}
- {name: reset, timeout: 3m, reset: {nodes: cp3}, expect: {members: {voters: 2, learners: 0, started: 2}}}
- name: again
  timeout: 5m
  join: {nodes: cp3}
  expect:
    members: {voters: 3, learners: 0, started: 3}
    promotion: {max: 30s}
    nodes: {ready: 4, within: 2m}
- {name: fire, fault: {id: fire, do: {kill: {what: node, nodes: cp3}}}}
- {name: replace, timeout: 5m, replace: {nodes: cp3}, expect: {members: {voters: 3, started: 3}}}
- {name: shrink, timeout: 3m, scale: {controlPlanes: 1, workers: 0}, expect: {members: {voters: 1, started: 1}, nodes: {ready: 1}}}
- {name: logs, export: {to: DIR/logs}}
- {name: delete, force: true, delete: {}}
"#;

const UPGRADE: &str = "
- {name: upgrade, timeout: 8m, upgrade: {to: '{{ resolve `default` }}', etcd: 3.7.4}, expect: {lostWrites: {max: 0}}}
- {name: downgrade, timeout: 5m, downgrade: {to: 3.6.16}, expect: {members: {voters: 1, started: 1}, lostWrites: {max: 0}}}
";

const RESTORE: &str = "
- {name: renew, timeout: 3m, certs: {}, watchCalls: true}
- {name: backup, backup: {}}
- {name: truncated, exec: {nodes: cp1, script: 'cp /var/lib/etcd-backup.db /root; truncate -s 50K /var/lib/etcd-backup.db'}}
- {name: not with this, ignoreError: true, restore: {}}
- {name: whole again, exec: {nodes: cp1, script: 'cp /root/etcd-backup.db /var/lib/etcd-backup.db'}}
- {name: the kubelet has never seen the API server, exec: {nodes: cp1, script: 'pkill -STOP kube-apiserver; systemctl restart kubelet; sleep 3'}}
- {name: restore, timeout: 5m, restore: {}, expect: {members: {voters: 1, started: 1}, lostWrites: {max: 0}}}
";

const SLOW_KUBELET: &str = r#"
version: 2
cluster: {fast: true}
tasks:
- {name: init, init: {}}
- name: the kubelet's next start takes 25 s, and etcd's manifest is outdated
  exec:
    nodes: cp1
    script: |
      mv /usr/bin/kubelet /opt/kubelet
      printf '#!/bin/sh\n[ "$1" = --version ] || { mkdir /run/was-slow && sleep 25; }\nexec /opt/kubelet "$@"\n' >/usr/bin/kubelet
      chmod +x /usr/bin/kubelet
      kubectl -n kube-system get configmap kubeadm-config -o yaml |
        sed 's/^\( *\)dataDir: .*/&\n\1extraEnvs: [{name: UPGRADED, value: "1"}]/' | kubectl apply -f -
- name: upgrade
  upgrade: {to: current}
  expect: {writeGap: {max: 90s}}
"#;

const COPY_OF_MANIFEST: &str = r#"
version: 2
cluster: {fast: true}
tasks:
- {name: init, init: {}}
- {name: copy, exec: {nodes: cp1, command: [cp, /etc/kubernetes/manifests/etcd.yaml, /etc/kubernetes/manifests/etcd.yaml.orig]}}
- {name: the kubelet starts the copy, wait: {time: 70s}}
- {name: the API is back, wait: {until: api-server}}
- name: etcd's manifest is outdated
  exec:
    nodes: cp1
    script: |
      kubectl -n kube-system get configmap kubeadm-config -o yaml |
        sed 's/^\( *\)dataDir: .*/&\n\1extraEnvs: [{name: UPGRADED, value: "1"}]/' | kubectl apply -f -
- {name: upgrade, upgrade: {to: current}}
"#;

/// Creates a folder with a script of an unusual mode and a link to it, for the steps that copy.
fn create_tree_to_copy(tree: &Path) {
    let script = tree.join("run.sh");
    std::fs::create_dir(tree).expect("made");
    std::fs::write(&script, "#!/bin/sh\necho it runs\n").expect("written");
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o751)).expect("set");
    symlink("run.sh", tree.join("link")).expect("linked");
}

/// Asserts that a run passed, or was inconclusive only because the machine was busy, as it may be after twenty steps on one disk.
fn assert_passed_unless_machine_was_busy(output: &Output) {
    let printed = unwrapped_output(output);

    let mut expected_exit_code = 0;
    for line in printed
        .lines()
        .filter(|line| line.starts_with("INCONCLUSIVE"))
    {
        let blames_machine = line.contains("the disk was slow before anything was done")
            || line.contains("could not be taken in time");
        assert!(blames_machine, "{printed}");
        expected_exit_code = 102;
    }
    assert_exit_code(output, expected_exit_code);
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn every_step_works_on_a_real_cluster() {
    let _room = capacity::reserve(3);
    let dir = tempfile::tempdir().expect("a folder");
    create_tree_to_copy(&dir.path().join("tree"));
    let file = dir.path().join("steps.yaml");
    let workflow = WORKFLOW.replace("DIR", &dir.path().display().to_string());
    std::fs::write(&file, workflow).expect("written");

    let output = run_workflow(&file, NAME, &dir.path().join("artifacts"), &["--fast"]);

    assert_passed_unless_machine_was_busy(&output);
    assert_eq!(leftovers(NAME), [""; 0]);
    let printed = combined_output(&output);
    for message in [
        "fast: restarted the kubelet of real-steps-control-plane-2",
        "sh left processes running, which joinder killed",
        "there is no directory /no/such",
        "the script on real-steps-control-plane-1: exit code 4",
        "etcd of real-steps-control-plane-",
        "container real-steps-control-plane-2 has exited with code 137, and has started again",
        "real-steps-worker-1 has left the cluster, and its container was removed",
    ] {
        assert_contains(&printed, message);
    }

    // The tree has kept its mode and its link on the way through two nodes and back.
    let copied_back = dir.path().join("back");
    let script = std::fs::metadata(copied_back.join("run.sh")).expect("copied");
    assert_eq!(script.permissions().mode() & 0o777, 0o751);
    let link_target = std::fs::read_link(copied_back.join("link")).expect("a link");
    assert_eq!(link_target, Path::new("run.sh"));

    let logs = dir.path().join("logs");
    assert!(logs.join("real-steps-control-plane-1/kubelet.log").exists());
    assert!(
        !logs.join("real-steps-control-plane-2").exists(),
        "this node has left the cluster"
    );
}

/// Runs `init` and these tasks on one control plane, and asserts that the run passes, prints these messages and leaves nothing.
fn assert_tasks_pass_after_init<const N: usize>(
    cluster: &str,
    tasks: &str,
    expected_messages: [&str; N],
) {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("steps.yaml");
    let head = "version: 2\ncluster: {loadBalancer: true}\ntasks:\n- {name: init, timeout: 5m, init: {}, expect: {nodes: {ready: 1}}}";
    std::fs::write(&file, [head, tasks].concat()).expect("written");

    let output = run_workflow(
        &file,
        cluster,
        &dir.path().join("artifacts"),
        &["--verbose"],
    );

    assert_exit_code(&output, 0);
    for message in expected_messages {
        assert_contains(&combined_output(&output), message);
    }
    assert_eq!(leftovers(cluster), [""; 0]);
}

/// In parallel, because both mostly wait for the kubelet.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn long_one_control_plane_is_upgraded_and_another_is_restored() {
    // Without --fast, and with restarts of all components, these two need as much CPU time as three.
    let _room = capacity::reserve(3);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            assert_tasks_pass_after_init(
                "real-up",
                UPGRADE,
                [
                    ", etcd 3.7.4-0",
                    "real-up-control-plane-1 runs 3.6.16",
                    "the API server of real-up-control-plane-1 is ready",
                ],
            );
        });
        assert_tasks_pass_after_init(
            "real-back",
            RESTORE,
            [
                "cannot restore real-back-control-plane-1: ",
                "in addition, the restore has undone",
            ],
        );
    });
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn long_a_fast_upgrade_waits_for_a_kubelet_that_starts_slowly() {
    let _room = capacity::reserve(3);
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("slow.yaml");
    std::fs::write(&file, SLOW_KUBELET).expect("written");

    let output = run_workflow(&file, "real-slow", &dir.path().join("artifacts"), &[]);

    assert_exit_code(&output, 0);
    assert_contains(&combined_output(&output), "fast: stopped the old etcd");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn long_an_upgrade_fails_if_a_copy_of_a_manifest_undoes_it() {
    let _room = capacity::reserve(3);
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("copy.yaml");
    std::fs::write(&file, COPY_OF_MANIFEST).expect("written");

    let output = run_workflow(&file, "real-copy", &dir.path().join("artifacts"), &[]);

    assert_exit_code(&output, 100);
    assert_contains(
        &combined_output(&output),
        "etcd.yaml.orig defines the same pod",
    );
}
