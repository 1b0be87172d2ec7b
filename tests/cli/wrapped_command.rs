//! `joinder run -- COMMAND` for jobs that create no cluster, and the record of a job that has.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;

use crate::assertions::assert_contains;
use crate::mock_engine::Machine;
use crate::support::{assert_exit_code, stderr_of, stdout_of};

const INCONCLUSIVE: i32 = 102;

fn machine() -> Machine {
    Machine::new(json!({"OSType": "linux", "Architecture": std::env::consts::ARCH}))
}

fn wrap(machine: &Machine, script: &str) -> Command {
    let path = [("PATH", "/usr/bin:/bin")];
    machine.command(&["run", "--", "sh", "-c", script], &path)
}

fn launch(launcher: &[&str], joinder: &Command) -> Command {
    let variables = joinder.get_envs();
    let mut command = Command::new(launcher[0]);
    command
        .args(&launcher[1..])
        .arg(joinder.get_program())
        .args(joinder.get_args())
        .env_clear()
        .envs(variables.filter_map(|(name, value)| Some((name, value?))))
        .current_dir(joinder.get_current_dir().expect("a directory"));
    command
}

#[test]
fn a_failure_keeps_the_exit_code_that_a_shell_would_give() {
    let machine = machine();
    machine.write("no-program", "#!/no/interpreter\n");

    for (script, code) in [("exit 1", 1), ("exit 102", 102), ("kill -KILL $$", 137)] {
        assert_exit_code(&wrap(&machine, script).output().unwrap(), code);
    }
    for program in ["./missing.sh", "./no-program"] {
        let (code, output) = machine.joinder(&["run", "--", program], &[]);
        assert_eq!(code, Some(127), "{output}");
        assert_contains(&output, program);
    }
}

#[test]
fn the_results_of_an_early_failure_are_only_about_the_command() {
    let machine = machine();

    let output = wrap(&machine, "exit 7")
        .arg("{{ .State }}")
        .output()
        .unwrap();

    let (_, report) = machine.joinder(&["report", "_artifacts/latest"], &[]);
    for unwanted in ["--name", "within", "judged again"] {
        assert!(
            !(stderr_of(&output) + &report).contains(unwanted),
            "{output:?} {report}"
        );
    }
    let junit = fs::read_to_string(
        machine
            .home
            .path()
            .join("_artifacts/latest/junit_runner.xml"),
    );
    assert!(!junit.unwrap().contains("<error"));
    let (_, rerun) = machine.joinder(&["run", "--rerun-failed", "_artifacts/latest"], &[]);
    assert_contains(&rerun, "run the command again:\n  joinder run -- sh");
}

#[test]
fn a_job_without_a_cluster_is_inconclusive_and_the_engine_is_named() {
    let machine = machine();

    let output = wrap(&machine, "true").output().unwrap();

    assert_exit_code(&output, INCONCLUSIVE);
    assert_contains(
        &stderr_of(&output),
        "no process of the job has created a cluster",
    );
    assert_contains(&stderr_of(&output), "engine.sock");
}

#[test]
fn a_job_that_uses_another_engine_is_told_so() {
    let machine = machine();
    machine.write("podman", "#!/bin/sh\nsleep 2\n");
    let script =
        "./podman run --label io.x-k8s.kind.cluster=$0 --label io.x-k8s.kind.role=control-plane";

    let output = wrap(&machine, script).arg("e2e").output().unwrap();

    assert_exit_code(&output, INCONCLUSIVE);
    assert_contains(
        &stderr_of(&output),
        r#"called podman to create the cluster "e2e""#,
    );
}

#[test]
fn the_job_has_the_input_and_both_streams_and_only_its_secrets_are_changed() {
    let machine = machine();
    let script = "cat; echo --token abcdef.0123456789abcdef; echo warning >&2";
    let mut joinder = wrap(&machine, script)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();

    let input = joinder.stdin.as_mut().unwrap();
    input.write_all(b"{{ input }}\r\n").unwrap();
    let output = joinder.wait_with_output().unwrap();

    assert_eq!(stdout_of(&output), "{{ input }}\r\n--token [redacted]\n");
    assert!(stderr_of(&output).starts_with("warning\n"), "{output:?}");
}

#[test]
fn a_signal_reaches_the_job_whose_clean_up_is_awaited() {
    for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP] {
        let machine = machine();
        let script = "trap 'sleep 1; echo cleaned; exit 7' INT TERM HUP; echo ready; while :; do sleep 0.1; done";
        // In a session of its own, joinder has no terminal, wherever the tests run.
        let launcher = ["setsid", "env", "--default-signal"];
        let mut command = launch(&launcher, &wrap(&machine, script));
        let mut joinder = command
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();

        let mut stdout = BufReader::new(joinder.stdout.take().unwrap());
        let mut text = String::new();
        stdout.read_line(&mut text).unwrap();
        kill(Pid::from_raw(joinder.id().cast_signed()), signal).unwrap();
        stdout.read_to_string(&mut text).unwrap();

        assert_eq!(text, "ready\ncleaned\n", "{signal}");
        assert_eq!(joinder.wait().unwrap().code(), Some(7), "{signal}");
    }
}

#[test]
fn a_job_under_nohup_outlives_its_terminal() {
    let machine = machine();
    let script = "kill -HUP $PPID $$; sleep 1; exit 7";

    let output = launch(&["nohup"], &wrap(&machine, script)).output();

    assert_exit_code(&output.unwrap(), 7);
}

#[test]
fn githubs_runner_learns_the_secrets_that_the_job_wants_masked() {
    let machine = machine();
    let script = "a=abcdef b=Xk9Tail; echo ::add-mask::$a.0123456789abcdef; echo ::add-mask::${b}9w0rd; echo ${b}9w0rd; exit 1";

    let output = wrap(&machine, script)
        .env("GITHUB_ACTIONS", "true")
        .output()
        .unwrap();

    let expected = "::add-mask::abcdef.0123456789abcdef\n::add-mask::Xk9Tail9w0rd\n[redacted]\n";
    assert!(stdout_of(&output).starts_with(expected), "{output:?}");
    assert!(!stderr_of(&output).contains("Xk9Tail9w0rd"), "{output:?}");
}

#[test]
fn a_workflow_of_kinder_inside_the_job_leaves_its_clusters_to_the_outer_run() {
    let machine = machine();
    machine.write("docker", "#!/bin/sh\nsleep 2\n");
    machine.write(
        "w.yaml",
        "{version: 1, tasks: [{name: a, cmd: ./docker, args: [run, --label, io.x-k8s.kind.cluster=inner, --label, io.x-k8s.kind.role=worker]}]}",
    );

    let mut command = wrap(&machine, r#""$0" test workflow w.yaml out"#);
    let output = command.arg(env!("CARGO_BIN_EXE_joinder")).output().unwrap();

    assert_contains(&stderr_of(&output), r#"to create the cluster "inner""#);
}

#[test]
fn the_job_keeps_its_artifacts_and_may_empty_them() {
    for first in ["true", r#"rm -rf "$ARTIFACTS"; mkdir "$ARTIFACTS""#] {
        let machine = machine();
        let artifacts = machine.home.path().join("out");
        let script = format!(r#"{first}; echo own >"$ARTIFACTS/junit_runner.xml""#);

        let output = wrap(&machine, &script)
            .env("ARTIFACTS", &artifacts)
            .output()
            .unwrap();

        assert_exit_code(&output, INCONCLUSIVE);
        let read = |name| fs::read_to_string(artifacts.join(name)).unwrap();
        assert_eq!(fs::read_dir(&artifacts).unwrap().count(), 2);
        assert_eq!(read("junit_runner.xml"), "own\n");
        assert_contains(&read("joinder/report.html"), "<html");
        let (_, report) = machine.joinder(&["report", "out/joinder"], &[]);
        assert_contains(&report, "exit code 102");
    }
}

#[test]
fn a_command_in_the_wrong_place_is_answered_with_the_right_line() {
    let machine = machine();
    machine.write("e2e.sh", "#!/bin/sh\nkind create cluster\n");

    for (args, advice) in [
        (&["run", "e2e.sh"][..], "joinder run -- ./e2e.sh"),
        (
            &["run", "--", "make e2e"],
            "joinder run -- sh -c 'make e2e'",
        ),
        (&["run", "--name", "a_b", "--", "true"], "leave --name out"),
        (&["run", "--repeat", "2", "--", "./e2e.sh"], "--repeat"),
    ] {
        let (code, output) = machine.joinder(args, &[]);

        assert!(matches!(code, Some(2 | 3)), "{output}");
        assert_contains(&output, advice);
    }
}

/// The real kind has created three control-plane nodes, and the job has restarted one and deleted all.
#[test]
fn a_recorded_ipv6_cluster_is_judged_as_it_was_with_each_member_on_its_node() {
    let machine = machine();
    let record = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/data/watched-ipv6.jsonl.gz"
    );
    fs::copy(record, machine.home.path().join("events.jsonl.gz")).unwrap();

    let (code, report) = machine.joinder(&["report", "."], &[]);

    assert_eq!(code, Some(0), "{report}");
    assert_contains(&report, "control-plane2      -  29.0s      6.3s      442ms");
    assert_contains(&report, "checks 20 passed;");
    assert!(!report.contains("warning"), "{report}");
}
