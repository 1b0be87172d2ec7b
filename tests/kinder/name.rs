//! The program under the name `kinder`.

use crate::support::{ProcessOutput, Rig, TEST_WORKFLOW};

#[test]
fn versions_are_kinders() {
    let rig = Rig::new();

    let by_command = rig.kinder(&["version"]).assert_exit_code(0);
    let by_flag = rig.kinder(&["--version"]).assert_exit_code(0);
    let of_joinder = rig.joinder(&["version", "-o", "name"]).assert_exit_code(0);

    assert_eq!(by_command.stdout, "v1.0.0\n");
    assert_eq!(by_flag.stdout, "kinder version 1.0.0\n");
    assert_ne!(of_joinder.stdout, "v1.0.0\n");
}

#[test]
fn suggested_commands_use_the_name_that_was_called() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{name: a, cmd: 'false'}]\n");

    rig.kinder(&["test", "workflow", "w.yaml", "art"])
        .assert_exit_code(1)
        .assert_stderr_contains("\nagain        kinder test workflow w.yaml ");
    rig.joinder(&["test", "workflow", "w.yaml", "art"])
        .assert_exit_code(1)
        .assert_stderr_contains("\nagain        joinder test workflow w.yaml ");
    for words in [
        &["--help"][..],
        &["create", "cluster", "--help"],
        &["test", "workflow", "--help"],
        &["do", "kubeadm-join", "--help"],
    ] {
        let help = rig.kinder(words).assert_exit_code(0).stdout;
        for only_true_of_joinder in [
            "joinder create",
            "  joinder ",
            "default: joinder",
            "100 failed",
            "run kubeadm init, and join the other",
        ] {
            assert!(!help.contains(only_true_of_joinder), "{help}");
        }
    }

    rig.joinder(&["create", "cluster", "--help"])
        .assert_exit_code(0)
        .assert_stdout_contains("default: joinder");
}

#[test]
fn every_failure_is_1() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{cmd: 'false'}]\n");

    for args in [
        &["bogus"][..],
        &["test", "bogus"],
        &["test", "workflow", "--bogus", "w.yaml"],
        &["test", "workflow", "w.yaml", "art"],
        &["get", "clusters"],
    ] {
        rig.kinder(args).assert_exit_code(1);
    }

    rig.kinder(&["test", "workflow", "none.yaml"])
        .assert_exit_code(1);
    rig.kinder(&["--help"]).assert_exit_code(0);
    rig.joinder(&["bogus"]).assert_exit_code(2);
}

#[test]
fn levels_are_taken_anywhere_and_an_unknown_one_is_only_reported() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{cmd: 'true'}]\n");

    for args in [
        ["--loglevel=debug", "test", "workflow", "w.yaml"],
        ["test", "workflow", "w.yaml", "--loglevel=debug"],
    ] {
        let output = rig.kinder(&args).assert_exit_code(0);
        assert!(!output.stderr.contains("log level"), "{}", output.stderr);
    }

    let output = rig
        .kinder(&["test", "workflow", "--loglevel", "loud", "w.yaml"])
        .assert_exit_code(0);

    output.assert_stderr_contains("invalid log level \"loud\"");
}

#[test]
fn clusters_are_called_kind_and_commands_need_no_dashes() {
    let rig = Rig::new();
    assert_eq!(
        rig.kinder(&["get", "kubeconfig-path"])
            .assert_exit_code(0)
            .stdout,
        "/home/x/.kube/kind-config-kind\n"
    );
    assert_eq!(
        rig.kinder(&["get", "kubeconfig-path", "--name", "b"])
            .assert_exit_code(0)
            .stdout,
        "/home/x/.kube/kind-config-b\n"
    );

    for args in [
        &["exec", "--name=x", "@cp*", "/script", "--loglevel=debug"][..],
        &["exec", "@cp1", "--", "ls", "-l"],
        &["cp", "a", "@cp*:/b", "--name", "x"],
    ] {
        rig.assert_kinder_accepts(args);
    }
    rig.kinder(&["exec", "@cp1", "ls", "-l"])
        .assert_exit_code(1)
        .assert_stderr_contains("unexpected argument '-l'");
    rig.kinder(&["cp", "a", "b"])
        .assert_exit_code(1)
        .assert_stderr_contains("names a node");
}

#[test]
fn a_base_image_is_refused_with_what_is_there_in_its_place() {
    let rig = Rig::new();
    for args in [
        &["build", "base-image"][..],
        &[
            "build",
            "base-image",
            "--source=/x",
            "--image",
            "b:1",
            "--cri=docker",
            "--loglevel=debug",
        ],
    ] {
        let output = rig.kinder(args).assert_exit_code(1);
        assert!(
            output
                .stderr
                .starts_with("error: base images are not supported; `kinder build node-image`"),
            "{}",
            output.stderr
        );

        rig.joinder(args).assert_exit_code(2);
    }
}

fn test_workflow_as_kinder(rig: &Rig, flags: &[&str]) -> ProcessOutput {
    rig.kinder(&[&TEST_WORKFLOW[..], flags].concat())
}

#[test]
fn flags_are_written_as_gos_are() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{cmd: echo, args: [said]}]\n");

    for (flags, verbose) in [
        (&["--verbose=true"][..], true),
        (&["--verbose=1", "--dry-run=0"], true),
        (&["--verbose=F", "--exit-on-task-error=TRUE"], false),
        (&["--verbose", "--verbose=false"], false),
        (&["--verbose=false", "--verbose"], true),
        (
            &["--loglevel=debug", "--loglevel=info", "--verbose=t"],
            true,
        ),
    ] {
        let output = test_workflow_as_kinder(&rig, flags).assert_exit_code(0);
        assert_eq!(
            output.stderr.contains("| said"),
            verbose,
            "{flags:?}: {}",
            output.stderr
        );
    }
    test_workflow_as_kinder(&rig, &["--dry-run=T"])
        .assert_exit_code(0)
        .assert_stdout_contains("echo said");
    test_workflow_as_kinder(&rig, &["--verbose=yes"])
        .assert_exit_code(1)
        .assert_stderr_contains("write true or false");
    test_workflow_as_kinder(&rig, &["--verbose", "no"])
        .assert_exit_code(1)
        .assert_stderr_contains("unexpected argument 'no'");

    // For kinder, the last of repeated flags counts. joinder refuses them.
    assert_eq!(
        rig.kinder(&["get", "kubeconfig-path", "--name=a", "--name", "b"])
            .assert_exit_code(0)
            .stdout,
        "/home/x/.kube/kind-config-b\n"
    );
    rig.joinder(&["get", "kubeconfig-path", "--name=a", "--name", "b"])
        .assert_exit_code(2)
        .assert_stderr_contains("cannot be used multiple times");

    for args in [&["--help"][..], &["create", "cluster", "--help"]] {
        let help = rig.kinder(args).assert_exit_code(0).stdout;
        assert!(!help.contains("BOOL"), "{help}");
    }
}
