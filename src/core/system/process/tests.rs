use std::time::Duration;

use super::{Pipe, ProcessExit, ProcessResult, Program, run};
use crate::proc_files::test_support::{assert_ends_within, is_running};
use crate::stop::Stop;
use crate::wait::timeout;

/// Longer than any test takes.
const TEST_TIMEOUT: Duration = Duration::from_secs(20);
const GRACE: Duration = Duration::from_millis(400);

fn program_named(name: &str) -> Program {
    Program {
        program: name.into(),
        ..Program::default()
    }
}

fn sh(script: &str) -> Program {
    Program {
        args: vec!["-c".into(), script.into()],
        ..program_named("sh")
    }
}

/// The result and the lines of a program.
async fn run_to_end(program: &Program) -> (ProcessResult, Vec<(Pipe, String)>) {
    let stop = Stop::new();
    let mut lines = Vec::new();
    let running = run(program, GRACE, &stop, |pipe, line, _| {
        lines.push((pipe, line));
    });
    let result = timeout(TEST_TIMEOUT, running).await.expect("it ends");
    (result, lines)
}

/// Stops a program softly after its first line; returns its result and its lines.
async fn stop_after_first_line(program: &Program, grace: Duration) -> (ProcessResult, Vec<String>) {
    let stop = Stop::new();
    let mut lines = Vec::new();
    let running = run(program, grace, &stop, |_, line, _| {
        lines.push(line);
        stop.soft.cancel();
    });
    let result = timeout(TEST_TIMEOUT, running).await.expect("it ends");
    (result, lines)
}

fn lines_of_pipe(lines: &[(Pipe, String)], selected: Pipe) -> Vec<&str> {
    lines
        .iter()
        .filter(|(pipe, _)| *pipe == selected)
        .map(|(_, line)| line.as_str())
        .collect()
}

#[tokio::test]
async fn exit_code_signal_and_both_streams_are_reported() {
    let (result, lines) = run_to_end(&sh("echo out; echo err >&2; printf last; exit 3")).await;
    assert_eq!(result.exit.to_string(), "exit code 3");
    assert_eq!(result.leaked, [""; 0]);
    assert_eq!(lines_of_pipe(&lines, Pipe::Out), ["out", "last"]);
    assert_eq!(lines_of_pipe(&lines, Pipe::Err), ["err"]);

    let (killed, _) = run_to_end(&sh("kill -SEGV $$")).await;
    assert_eq!(killed.exit, ProcessExit::Signalled(11));
    assert_eq!(killed.exit.to_string(), "killed by SIGSEGV");
}

#[tokio::test]
async fn a_failed_start_is_reported_with_the_systems_error() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("program");
    std::fs::write(&file, "#!/bin/sh\n").expect("written");
    let not_executable = program_named(&file.display().to_string());
    let in_missing_folder = Program {
        dir: Some("/no/such/folder".into()),
        ..sh("true")
    };

    for (program, expected) in [
        (program_named("no-such-program"), "No such file"),
        (not_executable, "Permission denied"),
        (in_missing_folder, "there is no directory /no/such/folder"),
    ] {
        let (result, _) = run_to_end(&program).await;
        assert!(
            matches!(&result.exit, ProcessExit::NotStarted(reason) if reason.contains(expected)),
            "{result:?}"
        );
    }
}

#[tokio::test]
async fn a_program_gets_its_variables_and_folder_but_no_input() {
    let dir = tempfile::tempdir().expect("a folder");
    let program = Program {
        dir: Some(dir.path().to_owned()),
        env: vec![("GREETING".into(), "hello there".into())],
        ..sh("echo $GREETING; pwd; cat; test -n \"$PATH\"")
    };

    let (result, lines) = run_to_end(&program).await;

    assert_eq!(result.exit, ProcessExit::Exited(0));
    let folder = dir.path().canonicalize().expect("it exists");
    assert_eq!(
        lines,
        [
            (Pipe::Out, "hello there".to_owned()),
            (Pipe::Out, folder.display().to_string())
        ]
    );
}

#[tokio::test]
async fn a_stop_lets_a_program_clean_up_in_its_grace_period() {
    let program = sh("trap 'echo tidy; exit 7' TERM; echo up; while :; do sleep 0.05; done");
    let (result, _) = stop_after_first_line(&program, GRACE).await;
    assert_eq!(
        result,
        ProcessResult::without_leftovers(ProcessExit::Stopped)
    );
}

#[tokio::test]
async fn a_stop_also_ends_a_child_that_ignores_sigterm() {
    let program = sh("sh -c 'trap \"\" TERM; echo $$; while :; do sleep 0.05; done' & wait");

    let (result, lines) = stop_after_first_line(&program, GRACE).await;

    let child = &lines[0];
    assert_eq!(result.exit, ProcessExit::Stopped);
    assert_eq!(result.survivors, [""; 0]);
    assert!(!is_running(child));
}

#[tokio::test]
async fn a_hard_stop_skips_the_grace_period() {
    let stop = Stop::new();
    let program = sh("trap '' TERM; echo up; while :; do sleep 0.05; done");
    let start = tokio::time::Instant::now();

    let result = run(&program, Duration::from_mins(1), &stop, |_, _, _| {
        stop.hard.cancel();
    })
    .await;

    assert_eq!(result.exit, ProcessExit::Stopped);
    assert!(start.elapsed() < TEST_TIMEOUT, "{:?}", start.elapsed());
}

#[tokio::test]
async fn a_background_child_that_holds_the_pipe_is_named_and_ended() {
    let (result, lines) = run_to_end(&sh("sleep 1000 & echo $!")).await;

    let (_, child) = &lines[0];
    assert_eq!(result.exit, ProcessExit::Exited(0));
    assert_eq!(result.leaked, [format!("{child} (sleep 1000)")]);
    assert_eq!(result.survivors, [""; 0]);
    assert!(!is_running(child));
}

#[tokio::test]
async fn a_daemon_in_another_session_is_found_after_the_exit() {
    let script = "setsid sh -c 'echo $$; trap \"\" TERM; while :; do sleep 0.05; done' </dev/null & sleep 0.3";

    let (result, lines) = run_to_end(&sh(script)).await;

    let (_, daemon) = &lines[0];
    let prefix = format!("{daemon} (sh -c ");
    assert!(
        result
            .leaked
            .iter()
            .any(|process| process.starts_with(&prefix)),
        "{result:?}"
    );
    assert!(!is_running(daemon) && result.survivors.is_empty());
}

#[tokio::test]
async fn a_daemon_in_another_session_is_ended_by_a_stop() {
    let program = sh("setsid sh -c 'echo $$; exec sleep 1000' & wait; sleep 1000");

    let (result, lines) = stop_after_first_line(&program, GRACE).await;

    let daemon = &lines[0];
    assert_eq!(result.exit, ProcessExit::Stopped);
    assert!(!is_running(daemon));
}

#[tokio::test]
async fn a_child_that_is_about_to_end_is_no_leak() {
    let (result, lines) = run_to_end(&sh("(sleep 0.2; echo late) & echo early")).await;
    assert_eq!(
        result,
        ProcessResult::without_leftovers(ProcessExit::Exited(0))
    );
    assert_eq!(lines.len(), 2, "{lines:?}");
}

#[tokio::test]
async fn ten_megabytes_without_a_newline_are_reported_in_pieces() {
    let (result, lines) = run_to_end(&sh("head -c 10000000 /dev/zero | tr '\\0' x")).await;

    assert_eq!(result.exit, ProcessExit::Exited(0));
    let total_bytes: usize = lines.iter().map(|(_, line)| line.len()).sum();
    assert_eq!(total_bytes, 10_000_000);
    assert!(lines.iter().all(|(_, line)| line.len() < 20_000));
}

#[tokio::test]
async fn a_run_that_is_dropped_leaves_nothing() {
    let stop = Stop::new();
    let program = sh("echo $$; sleep 1000");
    let (sender, mut lines) = tokio::sync::mpsc::unbounded_channel();

    let running = run(&program, GRACE, &stop, |_, line, _| drop(sender.send(line)));
    let pid = tokio::select! {
        _ = running => panic!("it does not end by itself"),
        line = lines.recv() => line.expect("its id"),
    };

    assert_ends_within(&pid, TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_process_that_a_trap_starts_is_not_stopped_too() {
    // the child reports that it is up: earlier, bash may not be waiting yet, and would only wait after the signal
    let script = "trap 'sh -c \"sleep 0.05; echo cleaned\"' EXIT; sh -c 'echo up; exec sleep 1000'";
    let program = Program {
        program: "bash".into(),
        ..sh(script)
    };

    // repeated, since a second signal sent right after the first does not always arrive before the trap begins
    for _ in 0..20 {
        let (_, lines) = stop_after_first_line(&program, TEST_TIMEOUT).await;
        assert!(lines.contains(&"cleaned".to_owned()), "{lines:?}");
    }
}
