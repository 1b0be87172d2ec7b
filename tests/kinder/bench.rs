//! `scripts/bench --kinder` with stand-ins: what it calls, and which ratios it prints.

use std::path::Path;
use std::process::Command;

use joinder::sys::env;

use crate::assertions::assert_contains;
use crate::support::{ProcessOutput, Rig};

/// Whether jq is installed, which the script needs. Without it the tests are skipped, except in CI, where they fail.
fn has_jq() -> bool {
    let is_installed = Command::new("jq").arg("--version").output().is_ok();
    assert!(
        is_installed || !env::in_ci(),
        "did NOT run: jq is not there"
    );
    is_installed
}

/// A rig with stand-ins that append their calls to the file `calls`. `joinder` copies a recorded run into its artifacts,
/// and `kinder` runs `script`.
fn rig_with_kinder(script: &str) -> Rig {
    let rig = Rig::new();
    let events = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/joined/events.jsonl");
    rig.add_program(
        "joinder",
        &format!("grep -h discovery: \"$2\" >>\"$CALLS\"; while [ $# -gt 0 ]; do [ \"$1\" = --artifacts ] && at=$2; shift; done; mkdir -p \"$at\"; cp {} \"$at\"", events.display()),
    );
    rig.add_program(
        "kinder",
        &format!("echo \"kinder $*\" >>\"$CALLS\"; {script}"),
    );
    rig.add_program("docker", "exit 1");
    rig
}

fn bench(rig: &Rig, args: &[&str]) -> ProcessOutput {
    let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/bench"));
    let path = env::var("PATH").expect("a path");
    command
        .args(args)
        .current_dir(rig.path("."))
        .env("PATH", format!("{}:{path}", rig.path("bin").display()))
        .env("CALLS", rig.path("calls"))
        .env("JOINDER", rig.path("bin/joinder"))
        .env("OUT", rig.path("out"))
        .env("NODES", "3")
        .env("ORDERS", "parallel")
        .env_remove("IMAGE");
    ProcessOutput::of(&mut command)
}

/// What the stand-ins record in one round: joinder's two ways of discovery, and then kinder's four commands.
fn calls_of_round(round: u8) -> String {
    let image = "joinder/node:v1.36.3-etcd3.6.16";
    format!(
        "  discovery: file\n  discovery: token\n\
         kinder create cluster --image={image} --control-plane-nodes=3 --name=bench-3-{round}\n\
         kinder do kubeadm-init --name=bench-3-{round}\n\
         kinder do kubeadm-join --name=bench-3-{round}\n\
         kinder delete cluster --name=bench-3-{round}\n"
    )
}

#[test]
fn kinder_and_joinder_are_measured_on_the_same_image() {
    if !has_jq() {
        return;
    }
    // kinder must use enough CPU time not to be rounded to zero.
    let rig = rig_with_kinder("n=0; while [ $n -lt 20000 ]; do n=$((n + 1)); done");
    let output = bench(&rig, &["--kinder", "bin/kinder", "2"]).assert_exit_code(0);

    assert_eq!(rig.read("calls"), calls_of_round(1) + &calls_of_round(2));
    for part in [
        "Command: `NODES=\"3\" ORDERS=\"parallel\" scripts/bench --kinder … 2`",
        "| joinder | parallel | 3 | 2 |",
        "| joinder, token | parallel | 3 | 2 |",
        "| kinder | serial | 3 | 2 | – |",
        "- N=3, total, joinder over kinder: ",
        "- N=3, total, joinder by kinder's way of discovery over kinder: ",
        "- N=3, tool's CPU, kinder over joinder: ",
        "- The engine refuses --privileged",
    ] {
        assert!(
            output.stdout.contains(part),
            "{part} in\n{}\n{}",
            output.stdout,
            output.stderr
        );
    }
    let without_kinder = bench(&rig_with_kinder("exit 1"), &["1"])
        .assert_exit_code(0)
        .stdout;
    assert_contains(
        &without_kinder,
        "kinder was not measured: --kinder was not given.",
    );
    assert!(!without_kinder.contains("over kinder"), "{without_kinder}");
}

#[test]
fn a_kinder_that_fails_has_its_cluster_removed_and_no_figure() {
    if !has_jq() {
        return;
    }

    let rig = rig_with_kinder("case \"$*\" in *kubeadm-init*) exit 1 ;; esac");
    let output = bench(&rig, &["--kinder=bin/kinder", "1"]).assert_exit_code(1);
    let calls = rig.read("calls");
    assert!(!calls.contains("kubeadm-join"), "{calls}");
    assert!(
        calls.ends_with("kinder delete cluster --name=bench-3-1\n"),
        "{calls}"
    );
    output.assert_stdout_contains("| kinder | serial | 3 | 0 of 1 |");
    assert!(!output.stdout.contains("over kinder"), "{}", output.stdout);
    output.assert_stderr_contains("some runs failed");
    bench(&rig, &["--kinder", "none", "1"])
        .assert_exit_code(1)
        .assert_stderr_contains("is no program");
}
