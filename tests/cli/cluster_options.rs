//! The options for clusters, which `run`, `qualify` and `explore` share.

use std::fs;

use crate::assertions::assert_contains;
use crate::results::{joinder_in, project_with_script};
use crate::support::{assert_exit_code, command, stderr_of, stdout_of};

#[test]
fn all_commands_take_the_same_options() {
    let dir = tempfile::tempdir().unwrap();
    let config = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.36.1\n";
    fs::write(dir.path().join("kubeadm.yaml"), config).unwrap();
    let options = "--image node@sha256:1 --kubeadm /bin/true --kubelet /bin/true --etcd /bin/true \
                   --config kubeadm.yaml --volume /tmp:/data --patience 2 --offline --dry-run";

    for command in [
        "run join/parallel",
        "create cluster",
        "qualify v1.36.3 --against v1.36.3",
        "explore join --on kubernetes --parts 2 --pod-image joinder",
    ] {
        assert_exit_code(&joinder_in(&dir, &format!("{command} {options}")), 0);
    }
}

#[test]
fn a_version_goes_to_the_variable_or_else_to_the_cluster() {
    let plan_of = |example: &str| {
        let output = joinder_in(".", &format!("run {example} --kubernetes 1.35.9 --dry-run"));
        assert_exit_code(&output, 0);
        stdout_of(&output)
    };
    assert_contains(&plan_of("join/parallel"), "Kubernetes v1.35.9");

    let upgrade = plan_of("explore/upgrade --var from=v1.34.2");
    assert_contains(&upgrade, "Kubernetes v1.34.2");
    assert_contains(&upgrade, "v1.35.9");

    let both = joinder_in(
        ".",
        "run join/matrix --kubernetes v1.35 --var kubernetes=v1.36 --list",
    );
    assert_exit_code(&both, 2);
    assert_contains(&stderr_of(&both), "both set the version");
}

#[test]
fn the_image_of_a_search_goes_to_the_nodes_if_its_upgrade_installs_no_release() {
    let dir = tempfile::tempdir().unwrap();
    let workflow =
        "{version: 2, tasks: [{name: init, init: {}}, {name: up, upgrade: {to: current}}]}";
    fs::write(dir.path().join("w.yaml"), workflow).unwrap();

    let output = joinder_in(&dir, "explore w.yaml --task up --image mine:1 --dry-run");

    let plan = stdout_of(&output);
    assert_contains(&plan, "mine:1");
    assert!(!plan.contains("upgrade image"), "{plan}");
}

#[test]
fn a_relative_volume_begins_in_the_current_directory() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("audit")).unwrap();

    let output = joinder_in(
        &dir,
        "run join/parallel --volume ./audit:/etc/audit --dry-run",
    );

    assert_contains(
        &stdout_of(&output),
        &format!("{}/audit", dir.path().display()),
    );
}

#[test]
fn the_nodes_of_a_workflow_are_offline_unless_the_user_opens_them() {
    let dir = project_with_script("true");
    let open = "{version: 2, cluster: {offline: false}, tasks: [{name: init, init: {}}]}";
    fs::write(dir.path().join("open.yaml"), open).unwrap();

    for (variable, command_line, is_offline) in [
        ("", "run join/learners", true),
        ("", "run etcd/grow", true),
        ("", "explore join", true),
        ("", "run join/learners --online", false),
        ("1", "run join/learners --online", false),
        ("", "explore join --online", false),
        ("", "run open.yaml", false),
        ("", "run open.yaml --offline", true),
        ("1", "run open.yaml", true),
        ("", "run a.yaml", false),
        ("", "create cluster", false),
        ("", "create cluster --offline", true),
    ] {
        let args: Vec<&str> = command_line.split(' ').chain(["--dry-run"]).collect();
        let output = command(&args)
            .current_dir(&dir)
            .env("JOINDER_OFFLINE", variable)
            .output()
            .unwrap();

        assert_exit_code(&output, 0);
        let plan = stdout_of(&output);
        assert_eq!(
            plan.contains("offline:"),
            is_offline,
            "{command_line}: {plan}"
        );
    }
}

#[test]
fn only_a_flag_decides_on_the_clusters_that_commands_create() {
    let dir = project_with_script("echo $JOINDER_OFFLINE. >>seen");

    for (variable, args) in [
        ("", &["run", "a.yaml"][..]),
        ("1", &["run", "a.yaml", "--online"]),
    ] {
        let mut joinder = command(args);
        joinder.current_dir(&dir).env("JOINDER_OFFLINE", variable);
        assert_exit_code(&joinder.output().unwrap(), 0);
    }

    let seen = fs::read_to_string(dir.path().join("seen")).unwrap();
    assert_eq!(seen, ".\n0.\n");
}

#[test]
fn offline_reaches_the_commands_of_a_workflow_and_its_rerun() {
    let dir = project_with_script("echo $JOINDER_OFFLINE >>seen; false");

    for args in [
        &["run", "a.yaml", "--offline", "--artifacts", "out"][..],
        &["run", "--rerun-failed", "out"],
    ] {
        let mut joinder = command(args);
        let output = joinder
            .current_dir(&dir)
            .env_remove("JOINDER_OFFLINE")
            .output()
            .unwrap();
        assert_exit_code(&output, 100);
    }

    assert_eq!(
        fs::read_to_string(dir.path().join("seen")).unwrap(),
        "1\n1\n"
    );
}

#[test]
fn the_variable_for_offline_reaches_pods_unless_it_says_no() {
    // A Job is named after the arguments that its pods get.
    let job_with = |variable: &str, flags: &[&str]| {
        let mut joinder = command(&[
            "run",
            "join/parallel",
            "--on=kubernetes",
            "--parts=1",
            "--pod-image=joinder",
            "--dry-run",
        ]);
        let output = joinder
            .args(flags)
            .env("JOINDER_OFFLINE", variable)
            .output()
            .unwrap();
        let manifest = stdout_of(&output);
        let name = manifest.lines().find(|line| line.starts_with("  name: "));
        name.expect("a Job").to_owned()
    };

    let offline = job_with("0", &["--offline"]);
    assert_eq!(job_with("1", &[]), offline);
    for no in ["0", "no", "off", "False"] {
        assert_ne!(job_with(no, &[]), offline, "{no}");
    }
}

#[test]
fn an_option_that_cannot_have_its_effect_says_so() {
    let dir = project_with_script("true");
    let workflow = "{version: 2, tasks: [{name: a, cmd: 'true'}]}";
    fs::write(dir.path().join("no-nodes.yaml"), workflow).unwrap();
    let workflow = "{version: 2, vars: {kubernetes: v1.36}, tasks: [{name: a, cmd: echo, args: ['{{ .vars.kubernetes }}']}]}";
    fs::write(dir.path().join("reads-version.yaml"), workflow).unwrap();
    for (arguments, code, message) in [
        (
            "join/serial --volume data:relative",
            2,
            "write it as in ./audit",
        ),
        (
            "join/serial --var kubernetes=v1.37",
            2,
            "--kubernetes VERSION",
        ),
        (
            "join/serial --kubernetes v1.37 --image node",
            2,
            "no selected case would use --kubernetes",
        ),
        (
            "lifecycle/upgrade --kubelet /bin/true",
            2,
            "not that of --kubelet",
        ),
        (
            "a.yaml --kubeadm /bin/true",
            2,
            "no selected case would use --kubeadm",
        ),
        (
            "a.yaml --image node",
            2,
            "no selected case would use --image",
        ),
        ("no-nodes.yaml --etcd /bin/true", 2, "it creates no nodes"),
        ("no-nodes.yaml --kubernetes v1.35", 2, "it creates no nodes"),
        (
            "no-nodes.yaml --etcd-version 3.5.21",
            2,
            "it creates no nodes",
        ),
        ("no-nodes.yaml --ip-family ipv6", 2, "it creates no nodes"),
        ("reads-version.yaml --kubernetes v1.35", 0, ""),
        (
            "a.yaml join/serial --kubeadm /bin/true",
            0,
            "--kubeadm changes nothing in a.yaml",
        ),
        ("a.yaml --fast", 0, "--fast changes nothing"),
    ] {
        let output = joinder_in(&dir, &format!("run {arguments} --dry-run"));

        assert_exit_code(&output, code);
        assert_contains(&stderr_of(&output), message);
    }
}

#[test]
fn an_explored_upgrade_takes_a_kubeadm_only_if_it_keeps_it() {
    for (arguments, exit_code) in [
        ("--deep", 0),
        ("v1.37.3 --against v1.36.3", 0),
        ("v1.37.3 --var from=v1.36.3", 2),
        ("--kubelet /bin/true", 2),
    ] {
        let command = format!(
            "explore upgrade {arguments} --kubeadm /bin/true --on kubernetes --parts 2 --pod-image joinder --dry-run"
        );
        assert_exit_code(&joinder_in(".", &command), exit_code);
    }
}

#[test]
fn a_quick_qualification_refuses_at_once_what_cannot_work() {
    for (arguments, exit_code, message) in [
        ("v1.36.1 --quick --no-cluster --etcd /bin/true", 2, "--etcd"),
        ("v1.36.1 --no-cluster --part 1/2", 2, "--part"),
        ("v1.36.1 --quick --parts 2", 2, "--parts"),
        (
            "v1.36.1 --quick --accepted no/such/file",
            2,
            "its directory",
        ),
        ("v1.36.1 --quick --accepted tests", 4, "cannot read tests"),
        ("v1.35.1 --quick --accept", 2, "changes do not fail"),
        ("v1.31.1 --quick", 2, "1.32 or newer"),
    ] {
        let output = joinder_in(
            ".",
            &format!("qualify v1.36.2 --dry-run --against {arguments}"),
        );

        assert_exit_code(&output, exit_code);
        assert_contains(&stderr_of(&output), message);
    }
}

#[test]
fn a_dry_run_shows_which_upgrade_takes_shortcuts() {
    for (flags, is_fast) in [("--dry-run", false), ("--dry-run --fast-upgrades", true)] {
        let output = joinder_in(".", &format!("run lifecycle/upgrade {flags}"));

        assert_exit_code(&output, 0);
        assert_eq!(
            stdout_of(&output).contains("fast: old static pods"),
            is_fast
        );
    }
}

#[test]
fn an_image_does_not_excuse_what_the_version_in_the_file_cannot_do() {
    let dir = tempfile::tempdir().unwrap();
    let old_cluster = "version: 2\ncluster: {kubernetes: v1.30, controlPlanes: 3}\ntasks:\n- {name: init, init: {}}\n";

    for (task, reason) in [
        ("upgrade: {to: v1.32}", "one minor version at a time"),
        ("join: {order: staged}", "staged"),
    ] {
        let workflow = format!("{old_cluster}- {{name: last, {task}}}\n");
        fs::write(dir.path().join("a.yaml"), workflow).unwrap();

        let output = joinder_in(&dir, "run a.yaml --image mine:1 --dry-run");

        assert_exit_code(&output, 3);
        assert_contains(&stderr_of(&output), reason);
    }
}

#[test]
fn what_a_version_cannot_run_can_be_skipped() {
    for (arguments, skipped) in [
        ("join/staged join/first --kubernetes v1.32", "staged"),
        ("faults/manifests join/first --kubernetes 1.30.3", "faults/"),
    ] {
        let refused = joinder_in(".", &format!("run {arguments} --list"));
        let listed = joinder_in(".", &format!("run {arguments} --skip {skipped} --list"));
        let all_skipped = joinder_in(".", &format!("run {arguments} --skip / --list"));

        assert_exit_code(&refused, 3);
        assert_exit_code(&listed, 0);
        assert_eq!(stdout_of(&listed), "join/first\n");
        assert_exit_code(&all_skipped, 2);
        assert_contains(&stderr_of(&all_skipped), "leaves no case");
    }
}

#[test]
fn one_refused_case_of_a_matrix_can_be_skipped() {
    for (arguments, count) in [
        ("lifecycle/resize --kubernetes v1.32 --skip staged", 2),
        ("join/matrix --kubernetes 1.30.3 --skip order=staged", 40),
    ] {
        let listed = joinder_in(".", &format!("run {arguments} --list"));
        let all_skipped = joinder_in(".", &format!("run {arguments} --case order=staged --list"));

        assert_exit_code(&listed, 0);
        assert_eq!(stdout_of(&listed).lines().count(), count);
        assert!(!stdout_of(&listed).contains("staged"));
        assert_exit_code(&all_skipped, 2);
        assert_contains(&stderr_of(&all_skipped), "leaves no case");
    }
}

#[test]
fn a_variable_of_a_skipped_file_is_accepted() {
    for arguments in [
        "lifecycle/upgrade --kubernetes v1.30 --var to=v1.37",
        "lifecycle/upgrade-etcd --kubernetes v1.37 --var etcd=3.6",
    ] {
        let command = format!("run join/first {arguments} --skip upgrade --list");

        let output = joinder_in(".", &command);

        assert_exit_code(&output, 0);
        assert_eq!(stdout_of(&output), "join/first\n");
    }
}

#[test]
fn any_variable_may_be_meant_for_a_skipped_file_that_cannot_be_read() {
    for text in [
        "version: 2\nvars: {size: 3\n",
        "version: 2\ntasks:\n- import: missing.yaml\n",
        "version: 1\ntasks:\n- import: missing.yaml\n",
    ] {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("draft.yaml"), text).unwrap();
        let command = "run join/first draft.yaml --skip draft --var size=5 --list";

        let output = joinder_in(dir.path(), command);

        assert_exit_code(&output, 0);
        assert_eq!(stdout_of(&output), "join/first\n");
    }
}

#[test]
fn a_misspelt_variable_is_noticed_next_to_a_skipped_file() {
    for (arguments, meant) in [
        ("lifecycle/upgrade --kubernetes v1.30 --var too=v1.37", "to"),
        (
            "lifecycle/upgrade-etcd --kubernetes v1.37 --var etdc=3.6",
            "etcd",
        ),
    ] {
        let command = format!("run join/first {arguments} --skip upgrade --list");

        let output = joinder_in(".", &command);

        assert_exit_code(&output, 2);
        let error = stderr_of(&output);
        assert!(
            error.contains(&format!("did you mean {meant:?}")),
            "{error}"
        );
    }
}

#[test]
fn a_group_of_joins_runs_with_a_current_version() {
    for arguments in ["join/ --kubernetes v1.37", "cluster/ --kubernetes 1.36.3"] {
        assert_exit_code(&joinder_in(".", &format!("run {arguments} --list")), 0);
    }
}

#[test]
fn a_version_that_leaves_nothing_to_upgrade_is_refused() {
    for (flags, is_refused) in [
        ("--kubernetes v1.37.3", true),
        ("--kubernetes 1.38.0-rc.0", true),
        ("--kubernetes v1.37.3 --var to=v1.38.0-rc.0", false),
        ("--kubernetes 1.30 --var to=1.31", false),
    ] {
        let output = joinder_in(".", &format!("run lifecycle/upgrade {flags} --dry-run"));

        assert_exit_code(&output, if is_refused { 2 } else { 0 });
        let text = stderr_of(&output);
        assert_eq!(text.contains("from v1.36 to v1.37"), is_refused, "{text}");
    }
}

#[test]
fn a_dry_run_shows_the_harm_that_a_task_intends() {
    let dir = tempfile::tempdir().unwrap();
    let workflow = "version: 2\ncluster: {controlPlanes: 2}\ntasks:\n- {name: up, create: {}}\n\
                    - name: reboot\n  exec: {nodes: cp2, command: [reboot]}\n  \
                    breaks: {nodes: cp2, harm: [crash, outage]}\n";
    fs::write(dir.path().join("w.yaml"), workflow).unwrap();

    let output = joinder_in(&dir, "run w.yaml --dry-run");

    assert_exit_code(&output, 0);
    assert_contains(&stdout_of(&output), "intends crash and outage on cp2");
}
