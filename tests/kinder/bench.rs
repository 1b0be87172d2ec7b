//! `scripts/bench --kinder` with stand-ins: what it calls, and which ratios it prints.

use std::path::Path;
use std::process::Command;

use joinder::sys::env;

use super::support::{ProcessOutput, Rig};

/// The script needs jq. In CI it must be there.
fn has_jq() -> bool {
    let is_installed = Command::new("jq").arg("--version").output().is_ok();
    assert!(
        is_installed || !env::in_ci(),
        "did NOT run: jq is not there"
    );
    is_installed
}

/// A joinder whose runs are one that was recorded, and a kinder that writes down how it is called.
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
    ProcessOutput::new(command.output().expect("it starts"))
}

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
    // some CPU time that is no rounding
    let rig = rig_with_kinder("n=0; while [ $n -lt 20000 ]; do n=$((n + 1)); done");
    let ran = bench(&rig, &["--kinder", "bin/kinder", "2"]).assert_exit_code(0);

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
            ran.stdout.contains(part),
            "{part} in\n{}\n{}",
            ran.stdout,
            ran.stderr
        );
    }
    let without_kinder = bench(&rig_with_kinder("exit 1"), &["1"])
        .assert_exit_code(0)
        .stdout;
    assert!(
        without_kinder.contains("kinder was not measured: --kinder was not given.")
            && !without_kinder.contains("over kinder"),
        "{without_kinder}"
    );
}

#[test]
fn a_kinder_that_fails_has_its_cluster_removed_and_no_figure() {
    if !has_jq() {
        return;
    }
    let rig = rig_with_kinder("case \"$*\" in *kubeadm-init*) exit 1 ;; esac");
    let ran = bench(&rig, &["--kinder=bin/kinder", "1"]).assert_exit_code(1);
    let calls = rig.read("calls");
    assert!(
        !calls.contains("kubeadm-join")
            && calls.ends_with("kinder delete cluster --name=bench-3-1\n"),
        "{calls}"
    );
    assert!(
        ran.stdout.contains("| kinder | serial | 3 | 0 of 1 |")
            && !ran.stdout.contains("over kinder"),
        "{}",
        ran.stdout
    );
    assert!(ran.stderr.contains("some runs failed"), "{}", ran.stderr);
    assert!(
        bench(&rig, &["--kinder", "none", "1"])
            .assert_exit_code(1)
            .stderr
            .contains("is no program")
    );
}
