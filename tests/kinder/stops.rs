//! Signals: nothing is lost, cleanup runs, nothing is left running.

use nix::sys::signal::Signal;

use crate::support::{Background, Rig, TEST_WORKFLOW, is_running};

const SLEEP_THEN_CLEAN_UP: &str = "version: 1
tasks:
- {name: a, cmd: sh, args: [-c, 'echo $$; echo up; sleep 1000'], ignoreError: true}
- {name: b, cmd: 'true'}
- {name: c, cmd: sh, args: [-c, echo cleaned], force: true}
";

/// Starts `w.yaml` in the background, and returns when its first task has printed `up`.
fn start_first_task(rig: &Rig) -> Background {
    let joinder = rig.spawn(&TEST_WORKFLOW);
    rig.wait_for("art/task-00-a-log.txt", "\nup\n");
    joinder
}

/// Asserts that a task's shell has ended. The task has printed the shell's process id as its last line but one.
#[track_caller]
fn assert_shell_has_ended(rig: &Rig, log_name: &str) {
    let log = rig.read(log_name);
    let pid = log.lines().rev().nth(1).expect("a process id");
    assert!(!is_running(pid), "{log}");
}

#[test]
fn a_signal_ends_the_task_and_leaves_cleanup_its_turn() {
    for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP] {
        let rig = Rig::with_workflow(SLEEP_THEN_CLEAN_UP);
        let joinder = start_first_task(&rig);

        joinder.signal(signal);
        let output = joinder.wait().assert_exit_code(1);

        let junit = rig.junit();
        assert_eq!(
            junit[0].body, "<failure>task was canceled by the user</failure>",
            "{signal}"
        );
        assert_eq!(
            junit[1].body,
            "<skipped>skipping because task workflow was canceled by the user</skipped>"
        );
        assert_eq!(junit[2].body, "");
        assert!(rig.read("art/task-02-c-log.txt").ends_with("\ncleaned\n"));
        output.assert_stdout_contains("FAIL! -- 1 tasks Passed | 1 Failed | 1 Skipped\n");
        assert_shell_has_ended(&rig, "art/task-00-a-log.txt");
    }
}

#[test]
fn a_second_signal_ends_the_cleanup_that_runs_and_junit_is_there() {
    let rig = Rig::with_workflow(&format!(
        "{SLEEP_THEN_CLEAN_UP}- {{name: d, cmd: sh, args: [-c, 'echo $$; echo slow; trap : TERM; sleep 1000; sleep 1000'], force: true}}\n- {{name: e, cmd: 'true', force: true}}\n"
    ));
    let joinder = start_first_task(&rig);

    joinder.signal(Signal::SIGINT);
    rig.wait_for("art/task-03-d-log.txt", "\nslow\n");
    joinder.signal(Signal::SIGINT);
    joinder.wait().assert_exit_code(1);

    let junit = rig.junit();
    assert_eq!(junit[2].body, "");
    assert_eq!(
        junit[3].body,
        "<failure>task was canceled by the user</failure>"
    );
    assert!(
        junit[4].body.contains("canceled by the user twice"),
        "{junit:?}"
    );
    assert_shell_has_ended(&rig, "art/task-03-d-log.txt");
}

#[test]
fn a_second_signal_kills_a_task_that_still_ends_and_cleanup_has_its_turn() {
    let ends_late = "version: 1
tasks:
- {name: a, cmd: sh, args: [-c, 'trap \"echo ending\" TERM; echo up; while :; do sleep 0.1; done']}
- {name: b, cmd: sh, args: [-c, echo cleaned], force: true}
- {name: c, cmd: sh, args: [-c, 'echo slow; sleep 1000'], force: true}
- {name: d, cmd: 'true', force: true}
";
    let rig = Rig::with_workflow(ends_late);
    let joinder = start_first_task(&rig);

    joinder.signal(Signal::SIGINT);
    rig.wait_for("art/task-00-a-log.txt", "\nending\n");
    joinder.signal(Signal::SIGTERM);
    rig.wait_for("art/task-02-c-log.txt", "\nslow\n");
    joinder.signal(Signal::SIGTERM);
    joinder.wait().assert_exit_code(1);

    let junit = rig.junit();
    assert!(rig.read("art/task-01-b-log.txt").ends_with("\ncleaned\n"));
    assert_eq!(junit[1].body, "");
    assert_eq!(
        junit[2].body,
        "<failure>task was canceled by the user</failure>"
    );
    assert!(
        junit[3].body.contains("canceled by the user twice"),
        "{junit:?}"
    );
}

#[test]
fn a_closed_terminal_hangs_up_twice_and_cleanup_runs() {
    let rig = Rig::with_workflow(
        &SLEEP_THEN_CLEAN_UP.replace("echo cleaned", "'echo slow; sleep 0.5; echo cleaned'"),
    );
    let joinder = start_first_task(&rig);

    joinder.signal(Signal::SIGHUP);
    rig.wait_for("art/task-02-c-log.txt", "\nslow\n");
    joinder.signal(Signal::SIGHUP);
    joinder.wait().assert_exit_code(1);
    assert!(rig.read("art/task-02-c-log.txt").ends_with("\ncleaned\n"));
}

#[test]
fn under_joinder_run_the_exit_code_names_the_signal() {
    let rig = Rig::with_workflow(SLEEP_THEN_CLEAN_UP);
    let joinder = rig.spawn(&[
        "run",
        "w.yaml",
        "--artifacts",
        "art",
        "--ledger",
        "rounds.jsonl",
    ]);
    rig.wait_for("art/task-00-a-log.txt", "\nup\n");
    joinder.signal(Signal::SIGTERM);
    joinder.wait().assert_exit_code(143);

    assert!(rig.read("art/task-02-c-log.txt").ends_with("\ncleaned\n"));
    assert_eq!(
        rig.read("rounds.jsonl"),
        "",
        "a round that was stopped is not recorded"
    );
}
