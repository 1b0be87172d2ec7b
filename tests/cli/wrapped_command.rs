//! `joinder run -- COMMAND` for jobs that create no cluster, and the record of a job that has.

use serde_json::json;
use std::fs;
use std::process::Command;

use crate::assertions::assert_contains;
use crate::mock_engine::Machine;
use crate::support::{assert_exit_code, stderr_of};

const INCONCLUSIVE: i32 = 102;

fn machine() -> Machine {
    Machine::new(json!({"OSType": "linux", "Architecture": std::env::consts::ARCH}))
}

fn wrap(machine: &Machine, script: &str) -> Command {
    let path = [("PATH", "/usr/bin:/bin")];
    machine.command(&["run", "--", "sh", "-c", script], &path)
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
fn a_job_may_start_its_engine() {
    let machine = machine();
    machine.write("w.yaml", "{version: 2, tasks: [{name: a, cmd: ./job}]}");
    machine.write("job", "#!/bin/sh\n$START_ENGINE; sleep 1\n");
    let socket = machine.home.path().join("late.sock");
    let host = format!("unix://{}", socket.display());

    for (args, start_engine, code, text) in [
        (
            &["--", "./job"][..],
            "ln -s engine.sock late.sock",
            INCONCLUSIVE,
            "no process of the job has created a cluster",
        ),
        (
            &["w.yaml"],
            "ln -s engine.sock late.sock",
            0,
            "no command has created a cluster",
        ),
        (
            &["--", "./job"],
            "true",
            INCONCLUSIVE,
            "cannot reach the container engine",
        ),
        (
            &["w.yaml"],
            "true",
            INCONCLUSIVE,
            "cannot reach the container engine",
        ),
        (&["--", "./job"], "exit 7", 7, "exit code 7"),
    ] {
        let _ = fs::remove_file(&socket);
        let env = [
            ("PATH", "/usr/bin:/bin"),
            ("DOCKER_HOST", &host),
            ("START_ENGINE", start_engine),
        ];

        let (actual_code, output) = machine.joinder(&[&["run"], args].concat(), &env);

        assert_eq!(actual_code, Some(code), "{output}");
        assert_contains(&output, text);
    }
}

#[test]
fn every_summary_of_a_failed_job_begins_with_its_exit_code_and_the_health() {
    let machine = machine();
    let mut joinder = wrap(
        &machine,
        r#"echo '### all is well' >>"$GITHUB_STEP_SUMMARY"; exit 7"#,
    );
    joinder.envs([
        ("GITHUB_ACTIONS", "true"),
        ("GITHUB_STEP_SUMMARY", "summary.md"),
    ]);

    let output = stderr_of(&joinder.output().unwrap());

    let health = "unknown: no cluster was watched";
    let (annotation, summary) = output.split_once("\n\n").unwrap();
    assert_contains(
        annotation,
        &format!(
            "::error title=job%3A exit code 7::FAIL     job: exit code 7%0Ahealth   {health}%0A"
        ),
    );
    assert!(
        summary.starts_with(&format!(
            "FAIL         job: exit code 7\nhealth       {health}\n"
        )),
        "{summary}"
    );
    let page = fs::read_to_string(machine.home.path().join("summary.md")).unwrap();
    assert!(
        page.starts_with("### joinder: job: exit code 7\n"),
        "{page}"
    );
    assert!(page.find(health) < page.find("all is well"), "{page}");
    assert_contains(&page, "### all is well");
    assert!(!output.contains("the whole output"), "{output}");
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

/// Records of the real kind. In the second, the cluster is older than the job, which kills its scheduler.
#[test]
fn a_job_that_passes_has_a_row_on_its_health_and_the_last_lines_of_what_has_ended() {
    for (name, health, has_restart) in [
        ("healthy", "healthy", false),
        (
            "existing",
            "kube-scheduler on control-plane was killed by SIGKILL at 0.8s",
            true,
        ),
    ] {
        let machine = machine();
        let record = format!(
            "{}/tests/data/watched-{name}.jsonl.gz",
            env!("CARGO_MANIFEST_DIR")
        );
        fs::copy(record, machine.home.path().join("events.jsonl.gz")).unwrap();

        let (code, report) = machine.joinder(&["report", "."], &[]);

        assert_eq!(code, Some(0), "{report}");
        assert_contains(&report, &format!("\nhealth       {health}\nmemory "));
        assert!(!report.contains("judged again"), "{report}");
        let last_lines =
            fs::read_to_string(machine.home.path().join("restarts.log")).unwrap_or_default();
        assert_eq!(
            last_lines.contains("leaderelection.go"),
            has_restart,
            "{last_lines}"
        );
    }
}
