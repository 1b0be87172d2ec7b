//! The program under the name `kinder`.

use std::os::unix::fs::symlink;

use super::support::{ProcessOutput, Rig};

impl Rig {
    /// joinder, called by another name.
    pub(super) fn kinder(&self, args: &[&str]) -> ProcessOutput {
        self.kinder_in(".", args)
    }

    /// The same in a folder of its own.
    pub(super) fn kinder_in(&self, dir: &str, args: &[&str]) -> ProcessOutput {
        let link = self.path("kinder");
        if !link.exists() {
            symlink(env!("CARGO_BIN_EXE_joinder"), &link).expect("linked");
        }
        let mut command = std::process::Command::new(link);
        command
            .args(args)
            .current_dir(self.path(dir))
            .env("DOCKER_HOST", "unix:///nonexistent/engine.sock")
            .env("HOME", "/home/x");
        command
            .env_remove("ARTIFACTS")
            .env("JOINDER_RELEASES", self.path("labels"));
        ProcessOutput::new(command.output().expect("it starts"))
    }
}

#[test]
fn versions_are_kinders() {
    let rig = Rig::new();
    assert_eq!(
        rig.kinder(&["version"]).assert_exit_code(0).stdout,
        "v1.0.0\n"
    );
    assert_eq!(
        rig.kinder(&["--version"]).assert_exit_code(0).stdout,
        "kinder version 1.0.0\n"
    );
    assert!(
        rig.joinder(&["version", "-o", "name"])
            .assert_exit_code(0)
            .stdout
            != "v1.0.0\n"
    );
}

#[test]
fn suggested_commands_use_the_name_that_was_called() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{name: a, cmd: 'false'}]\n");
    assert!(
        rig.kinder(&["test", "workflow", "w.yaml", "art"])
            .assert_exit_code(1)
            .stderr
            .contains("\nagain        kinder test workflow w.yaml ")
    );
    assert!(
        rig.joinder(&["test", "workflow", "w.yaml", "art"])
            .assert_exit_code(1)
            .stderr
            .contains("\nagain        joinder test workflow w.yaml ")
    );
    for words in [
        &["--help"][..],
        &["create", "cluster", "--help"],
        &["test", "workflow", "--help"],
        &["do", "kubeadm-join", "--help"],
    ] {
        let help = rig.kinder(words).assert_exit_code(0).stdout;
        assert!(
            !help.contains("joinder create")
                && !help.contains("  joinder ")
                && !help.contains("default: joinder"),
            "{help}"
        );
        assert!(
            !help.contains("100 failed") && !help.contains("run kubeadm init, and join the other"),
            "{help}"
        );
    }
    assert!(
        rig.joinder(&["create", "cluster", "--help"])
            .assert_exit_code(0)
            .stdout
            .contains("default: joinder")
    );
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
        let ran = rig.kinder(&args).assert_exit_code(0);
        assert!(!ran.stderr.contains("log level"), "{}", ran.stderr);
    }
    let ran = rig
        .kinder(&["test", "workflow", "--loglevel", "loud", "w.yaml"])
        .assert_exit_code(0);
    assert!(
        ran.stderr.contains("invalid log level \"loud\""),
        "{}",
        ran.stderr
    );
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
    // no engine, but nothing is wrong with the words
    for args in [
        &["exec", "--name=x", "@cp*", "/script", "--loglevel=debug"][..],
        &["exec", "@cp1", "--", "ls", "-l"],
        &["cp", "a", "@cp*:/b", "--name", "x"],
    ] {
        let ran = rig.kinder(args).assert_exit_code(1);
        assert!(
            ran.stderr.contains("the container engine"),
            "{args:?}: {}",
            ran.stderr
        );
    }
    assert!(
        rig.kinder(&["exec", "@cp1", "ls", "-l"])
            .assert_exit_code(1)
            .stderr
            .contains("unexpected argument '-l'")
    );
    assert!(
        rig.kinder(&["cp", "a", "b"])
            .assert_exit_code(1)
            .stderr
            .contains("names a node")
    );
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
        let ran = rig.kinder(args).assert_exit_code(1);
        assert!(
            ran.stderr
                .starts_with("error: base images are not supported; `kinder build node-image`"),
            "{}",
            ran.stderr
        );
        rig.joinder(args).assert_exit_code(2);
    }
}

#[test]
fn flags_are_written_as_gos_are() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{cmd: echo, args: [said]}]\n");
    let run =
        |flags: &[&str]| rig.kinder(&[&["test", "workflow", "w.yaml", "art"], flags].concat());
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
        let ran = run(flags).assert_exit_code(0);
        assert_eq!(
            ran.stderr.contains("| said"),
            verbose,
            "{flags:?}: {}",
            ran.stderr
        );
    }
    assert!(
        run(&["--dry-run=T"])
            .assert_exit_code(0)
            .stdout
            .contains("echo said")
    );
    assert!(
        run(&["--verbose=yes"])
            .assert_exit_code(1)
            .stderr
            .contains("write true or false")
    );
    assert!(
        run(&["--verbose", "no"])
            .assert_exit_code(1)
            .stderr
            .contains("unexpected argument 'no'")
    );
    // texts: the last one counts; lists: all do
    assert_eq!(
        rig.kinder(&["get", "kubeconfig-path", "--name=a", "--name", "b"])
            .assert_exit_code(0)
            .stdout,
        "/home/x/.kube/kind-config-b\n"
    );
    assert!(
        rig.joinder(&["get", "kubeconfig-path", "--name=a", "--name", "b"])
            .assert_exit_code(2)
            .stderr
            .contains("cannot be used multiple times")
    );
    assert!(
        !rig.kinder(&["--help"])
            .assert_exit_code(0)
            .stdout
            .contains("BOOL")
            && !rig
                .kinder(&["create", "cluster", "--help"])
                .assert_exit_code(0)
                .stdout
                .contains("BOOL")
    );
}
