//! `test e2e` and `test e2e-kubeadm` with stand-ins for ginkgo, make and go that write down how they are called.

use nix::sys::signal::Signal;

use crate::support::{ProcessOutput, Rig, is_running};

/// A script that writes its name and arguments, one a line, and its environment into files next to it, and prints a line on each stream.
const RECORDING_GINKGO: &str = "printf '%s\\n' \"$(basename \"$0\")\" \"$@\" >\"$0.called\"; env >\"$0.env\"; echo from ginkgo; echo to stderr >&2";

impl Rig {
    /// Puts a script where the build of Kubernetes, in `k8s/`, would put a program.
    fn add_built_program(&self, name: &str, script: &str) {
        self.write_script(&format!("k8s/{name}"), script);
    }

    /// A rig with Kubernetes' sources in `k8s/`, in which ginkgo and both suites are built.
    fn with_built_suites() -> Self {
        let rig = Self::new();
        rig.add_built_program("_output/bin/ginkgo", RECORDING_GINKGO);
        rig.add_built_program("_output/bin/e2e.test", "exit 9");
        rig.add_built_program("_output/local/bin/e2e_kubeadm.test", "exit 9");
        rig
    }

    /// The arguments of the last call of ginkgo, with `K8S` for the absolute path of the sources.
    fn ginkgo_args(&self) -> Vec<String> {
        let dir = self.path("k8s").display().to_string();
        self.read("k8s/_output/bin/ginkgo.called")
            .lines()
            .skip(1)
            .map(|line| line.replace(&dir, "K8S"))
            .collect()
    }
}

#[test]
fn the_suite_of_kubernetes_gets_kinders_flags() {
    let rig = Rig::with_built_suites();
    let common_args = ["test", "e2e", "--kube-root=k8s", "--kubeconfig=kc"];
    let default_skip = r"--skip=Aggregator|Alpha|Kubectl|\[(Disruptive|Feature:[^\]]+|Flaky)\]";
    let suite = ["k8s/_output/bin/e2e.test", "--"];
    let default_suite_flags = ["--disable-log-dump=true", "--kubeconfig=kc"];

    // Each row has joinder's arguments, and the flags that ginkgo must get before and after the suite's path.
    for (extra_args, ginkgo_flags, suite_flags) in [
        (
            &[][..],
            vec!["--no-color=true", r"--focus=\[Conformance\]", default_skip],
            &default_suite_flags[..],
        ),
        (
            &["--conformance=false", "--ginkgo-flags=", "--test-flags="],
            vec!["--no-color=true"],
            &default_suite_flags,
        ),
        (
            &[
                "--parallel",
                r"--ginkgo-flags=--skip=\[(MinimumKubeletVersion:1\.37)\]",
            ],
            vec![
                r"--skip=\[(MinimumKubeletVersion:1\.37)\]|Aggregator|Alpha|Kubectl|\[(Disruptive|Feature:[^\]]+|Flaky)\]|\[Serial\]",
                "--no-color=true",
                r"--focus=\[Conformance\]",
                "--nodes=16",
            ],
            &default_suite_flags,
        ),
        // Like Go's pflag, a flag takes the next word as its value even if that begins with dashes.
        (
            &[
                "--conformance=F",
                "--parallel=true",
                "--ginkgo-flags",
                "--nodes=4 --focus=a --focus=b",
                "--test-flags",
                "--kubeconfig=own --report-dir=/a",
            ],
            vec![
                "--nodes=4",
                "--focus=b",
                "--no-color=true",
                r"--skip=\[Serial\]",
            ],
            &[
                "--kubeconfig=own",
                "--report-dir=/a",
                "--disable-log-dump=true",
            ],
        ),
        (
            &[
                "--conformance=0",
                "--parallel",
                "--ginkgo-flags=--procs=3 --no-color=false",
                "--test-flags=--disable-log-dump=false",
            ],
            vec!["--procs=3", "--no-color=true", r"--skip=\[Serial\]"],
            &["--disable-log-dump=false", "--kubeconfig=kc"],
        ),
    ] {
        let output = rig
            .kinder(&[&common_args[..], extra_args].concat())
            .assert_exit_code(0);

        assert_eq!(output.stdout, "from ginkgo\n");
        assert!(output.stderr.ends_with("to stderr\n"), "{}", output.stderr);
        assert_eq!(
            rig.ginkgo_args(),
            [&ginkgo_flags[..], &suite, suite_flags].concat(),
            "{extra_args:?}"
        );
    }
}

#[test]
fn the_suite_of_kubeadm_gets_kinders_flags() {
    let rig = Rig::with_built_suites();
    let common_args = ["test", "e2e-kubeadm", "--kube-root=k8s", "--kubeconfig=kc"];
    for (extra_args, ginkgo) in [
        (&[][..], vec!["--no-color=true", r"--skip=\[copy-certs\]"]),
        (
            &["--single-node"],
            vec!["--no-color=true", r"--skip=\[multi-node\]|\[copy-certs\]"],
        ),
        (
            &["--automatic-copy-certs", "--single-node=false"],
            vec!["--no-color=true"],
        ),
    ] {
        let test_flags = ["--test-flags=--report-dir=/art --report-prefix=e2e-kubeadm"];
        rig.kinder(&[&common_args[..], extra_args, &test_flags].concat())
            .assert_exit_code(0);

        let suite = [
            "k8s/_output/local/bin/e2e_kubeadm.test",
            "--",
            "--report-dir=/art",
            "--report-prefix=e2e-kubeadm",
            "--kubeconfig=kc",
        ];
        assert_eq!(
            rig.ginkgo_args(),
            [&ginkgo[..], &suite].concat(),
            "{extra_args:?}"
        );
    }
    let env = rig.read("k8s/_output/bin/ginkgo.env");
    assert!(
        env.contains("\nHOME=/home/x\n") || env.starts_with("HOME=/home/x\n"),
        "its environment is ours: {env}"
    );
}

#[test]
fn a_suite_that_fails_is_1_for_kinder_and_100_for_joinder() {
    let rig = Rig::with_built_suites();
    rig.add_built_program("_output/bin/ginkgo", "exit 197");
    let args = ["test", "e2e", "--kube-root=k8s", "--kubeconfig=kc"];

    rig.kinder(&args)
        .assert_exit_code(1)
        .assert_stderr_contains("ginkgo: exit code 197");
    rig.joinder(&args).assert_exit_code(100);
    for wrong_flag in ["--ginkgo-flags=--v", "--test-flags=x", "--parallel=yes"] {
        rig.kinder(&[&args[..], &[wrong_flag]].concat())
            .assert_exit_code(1);
        rig.joinder(&[&args[..], &[wrong_flag]].concat())
            .assert_exit_code(2);
    }

    // Without `--kubeconfig`, joinder asks the engine for the cluster.
    rig.joinder(&args[..3])
        .assert_exit_code(4)
        .assert_stderr_contains("the container engine");
}

#[test]
fn a_suite_that_is_not_there_is_built_or_reported_as_missing() {
    let rig = Rig::new();
    let args = ["test", "e2e-kubeadm", "--kube-root=k8s", "--kubeconfig=kc"];

    let output = rig.joinder(&args).assert_exit_code(4);
    output.assert_stderr_contains("no ginkgo below k8s");

    rig.write("k8s/Makefile", "");
    let dry_run = rig
        .joinder(&[&args[..], &["--dry-run"]].concat())
        .assert_exit_code(0);
    assert_eq!(
        dry_run.stdout,
        "make -C k8s WHAT=github.com/onsi/ginkgo/v2/ginkgo\nmake -C k8s WHAT=test/e2e_kubeadm/e2e_kubeadm.test\nginkgo --no-color=true '--skip=\\[copy-certs\\]' e2e_kubeadm.test -- --kubeconfig=kc\n"
    );

    rig.add_program("make", "exit 2");
    rig.joinder(&args)
        .assert_exit_code(100)
        .assert_stderr_contains("make: exit code 2");
    rig.add_program("make", "mkdir -p k8s/_output/bin; for name in ginkgo e2e_kubeadm.test; do printf '#!/bin/sh\\necho \"$@\"\\n' >k8s/_output/bin/$name; chmod +x k8s/_output/bin/$name; done");
    let output = rig.joinder(&args).assert_exit_code(0);
    assert_eq!(
        output.stdout,
        "--no-color=true --skip=\\[copy-certs\\] k8s/_output/bin/e2e_kubeadm.test -- --kubeconfig=kc\n"
    );
    output.assert_stderr_contains("$ make -C k8s WHAT=github.com/onsi/ginkgo/v2/ginkgo\n");
    assert!(!output.stderr.contains("WHAT=test"), "{}", output.stderr);
}

#[test]
fn sources_are_looked_for_where_go_has_them() {
    let rig = Rig::new();
    rig.write("go/src/k8s.io/kubernetes/Makefile", "");
    let gopath = rig.path("go").display().to_string();
    let expected_start = format!("make -C {gopath}/src/k8s.io/kubernetes ");
    let mut dry_run = rig.command(&["test", "e2e", "--kubeconfig=kc", "--dry-run"]);

    // In each entry of `GOPATH`.
    rig.add_program("go", "exit 1");
    dry_run.env("GOPATH", format!("/nowhere:{gopath}"));
    let by_variable = ProcessOutput::of(&mut dry_run).assert_exit_code(0);
    assert!(by_variable.stdout.starts_with(&expected_start));

    // Without that variable, where `go` says.
    rig.add_program("go", &format!("echo {gopath}"));
    dry_run.env_remove("GOPATH");
    let by_go = ProcessOutput::of(&mut dry_run).assert_exit_code(0);
    assert!(by_go.stdout.starts_with(&expected_start));

    rig.add_program("go", "exit 1");
    ProcessOutput::of(&mut dry_run)
        .assert_exit_code(4)
        .assert_stderr_contains("set --kube-root");
}

#[test]
fn a_signal_ends_ginkgo_and_what_it_started() {
    let rig = Rig::with_built_suites();
    rig.add_built_program(
        "_output/bin/ginkgo",
        "echo $$ >pid; echo up; trap 'echo ended; exit 1' TERM; sleep 1000 & wait",
    );
    let joinder = rig.spawn(&["test", "e2e", "--kube-root=k8s", "--kubeconfig=kc"]);
    rig.wait_for("pid", "\n");

    joinder.signal(Signal::SIGTERM);
    let output = joinder.wait().assert_exit_code(143);
    assert_eq!(output.stdout, "up\nended\n");
    assert!(!is_running(&rig.read("pid")));
}
