//! How kinder's workflows run: what is skipped, what counts, what is left as files.

use crate::assertions::assert_contains;
use crate::support::{ProcessOutput, Rig, TestCase, is_running};

fn names_and_bodies(cases: &[TestCase]) -> Vec<(&str, &str)> {
    cases
        .iter()
        .map(|case| (case.name.as_str(), case.body.as_str()))
        .collect()
}

#[test]
fn the_regular_workflow_calls_just_its_commands() {
    let rig = Rig::with_fixtures();

    let output = rig
        .joinder(&["test", "workflow", "regular-1.36.yaml", "art", "--verbose"])
        .assert_exit_code(0);

    let artifacts_dir = rig.path("art").display().to_string();
    insta::assert_snapshot!(
        "regular_calls",
        rig.read("calls").replace(&artifacts_dir, "ART")
    );
    output.assert_stdout_contains("SUCCESS! -- 11 tasks Passed | 0 Failed | 0 Skipped\n");
    output.assert_stderr_contains("| kinder do kubeadm-init");
    insta::assert_snapshot!("regular_log", rig.read("art/task-03-init-log.txt"));
    let logs: Vec<String> = rig
        .names("art")
        .into_iter()
        .filter(|name| name.starts_with("task-"))
        .collect();
    assert_eq!(logs.len(), 11);
    assert_eq!(logs[10], "task-10-delete-log.txt");
}

#[test]
fn the_scripts_of_the_skew_workflow_run_as_they_stand() {
    let rig = Rig::with_fixtures();

    rig.joinder(&["test", "workflow", "skew-1.36-on-latest.yaml", "art"])
        .assert_exit_code(0);

    let log = rig.read("art/task-03-check-versions-log.txt");
    assert!(
        log.ends_with("v1.36.9-rc.0+abc\nv1.36.9-rc.0+abc\n{\"a\":{\"b\":{\"c\":{\"d\":1}}}}\n"),
        "{log}"
    );
    assert_contains(
        &rig.read("calls"),
        "--ginkgo-flags=--skip=\\[(MinimumKubeletVersion:1\\.37)\\] --parallel",
    );
}

const PASSING_AND_FAILING_TASKS: &str = "version: 1
tasks:
- {name: fine, cmd: 'true'}
- {name: forgiven, cmd: sh, args: [-c, exit 4], ignoreError: true}
- {name: broken, cmd: sh, args: [-c, 'echo said; exit 3']}
- {name: later, cmd: 'true'}
- {name: cleanup, cmd: sh, args: [-c, echo cleaned], force: true}
- {name: bad-cleanup, cmd: 'false', force: true}
";

#[test]
fn after_a_failure_only_forced_tasks_run_and_junit_has_kinders_shape() {
    for flags in [&[][..], &["--exit-on-task-error"]] {
        let rig = Rig::with_workflow(PASSING_AND_FAILING_TASKS);

        let output = rig.test_workflow(flags).assert_exit_code(1);

        output.assert_stdout_contains("Ran 5 of 6 tasks in ");
        output.assert_stdout_contains("FAIL! -- 3 tasks Passed | 2 Failed | 1 Skipped\n");
        assert_eq!(
            names_and_bodies(&rig.junit()),
            [
                ("task-00-fine", ""),
                ("task-01-forgiven", ""),
                ("task-02-broken", "<failure>exit status 3</failure>"),
                (
                    "task-03-later",
                    "<skipped>skipping because a predecessor task failed</skipped>"
                ),
                ("task-04-cleanup", ""),
                ("task-05-bad-cleanup", "<failure>exit status 1</failure>"),
            ]
        );
        let text = rig.read("art/junit_runner.xml");
        let root = text.lines().nth(1).expect("a root");
        assert!(
            root.starts_with("<testsuite failures=\"2\" tests=\"6\" time=\""),
            "{root}"
        );
        assert!(
            rig.read("art/task-04-cleanup-log.txt")
                .ends_with("\ncleaned\n")
        );
    }
}

#[test]
fn what_cannot_be_started_counts_also_when_errors_are_ignored() {
    let rig = Rig::with_workflow(
        "version: 1\ntasks:\n- {name: a, cmd: no-such-program-here, ignoreError: true}\n- {name: b, cmd: 'true'}\n",
    );

    rig.test_workflow(&[]).assert_exit_code(1);

    let junit = rig.junit();
    assert!(junit[0].body.contains("there is no program"), "{junit:?}");
    assert!(
        junit[1].body.contains("a predecessor task failed"),
        "{junit:?}"
    );
}

#[test]
fn a_limit_ends_a_task_with_its_children_and_counts_also_when_errors_are_ignored() {
    let text = "version: 1\ntasks:\n- {name: a, cmd: sh, args: [-c, 'sleep 1000 & echo $!; sleep 1000'], timeout: 500ms, ignoreError: true}\n- {name: b, cmd: 'true'}\n- {name: c, cmd: 'true', force: true}\n";
    let rig = Rig::with_workflow(text);

    rig.test_workflow(&[]).assert_exit_code(1);

    let junit = rig.junit();
    assert_eq!(
        junit[0].body,
        "<failure>timeout. The task did not complete in less than 500ms as expected</failure>"
    );
    assert_eq!(
        junit[1].body,
        "<skipped>skipping because a predecessor task timed-out</skipped>"
    );
    assert_eq!(junit[2].body, "");
    let log = rig.read("art/task-00-a-log.txt");
    assert!(!is_running(log.lines().last().expect("a line")), "{log}");
}

#[test]
fn what_a_task_writes_is_in_its_log_as_it_came_and_in_its_order() {
    let script =
        "for i in $(seq 100); do echo out $i; echo err $i >&2; done; printf '\\033[1mbold\\n'";
    let rig = Rig::with_workflow(&format!(
        "version: 1\ntasks:\n- name: a\n  cmd: sh\n  args:\n  - -c\n  - |-\n    {script}\n"
    ));

    rig.test_workflow(&[]).assert_exit_code(0);

    let expected = (1..=100)
        .map(|number| format!("out {number}\nerr {number}\n"))
        .collect::<Vec<_>>()
        .concat();
    let log = rig.read("art/task-00-a-log.txt");
    assert!(
        log.ends_with(&format!(
            "\n{}\n\n{expected}\u{1b}[1mbold\n",
            "-".repeat(80)
        )),
        "{log}"
    );

    // A task without a description has no blank line in its header.
    assert_contains(&log, "\ntask-00-a\ncommand : sh -c for");
}

#[test]
fn a_task_skipped_for_several_reasons_has_the_one_kinder_gives() {
    // kinder prefers a failure to a timeout as the reason, whichever came first.
    let text = "version: 1
tasks:
- {name: a, cmd: sleep, args: ['1000'], timeout: 200ms}
- {name: b, cmd: 'true'}
- {name: c, cmd: 'false', force: true}
- {name: d, cmd: 'true'}
";
    let rig = Rig::with_workflow(text);

    rig.test_workflow(&[]).assert_exit_code(1);

    let junit = rig.junit();
    assert_eq!(
        junit[1].body,
        "<skipped>skipping because a predecessor task timed-out</skipped>"
    );
    assert_eq!(
        junit[3].body,
        "<skipped>skipping because a predecessor task failed</skipped>"
    );
}

#[test]
fn a_folder_is_no_workflow() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{name: a, cmd: 'true'}]\n");

    let output = rig
        .joinder(&["test", "workflow", ".", "art"])
        .assert_exit_code(1);

    output.assert_stderr_contains("`joinder run` runs all workflows in a directory");
    assert!(!rig.exists("art"));
}

#[test]
fn a_timeout_of_some_nanoseconds_is_warned_of() {
    let rig = Rig::with_workflow(
        "version: 1\ntasks: [{name: a, cmd: sleep, args: [1000], timeout: 300}]\n",
    );

    let dry_run = rig.test_workflow(&["--dry-run"]).assert_exit_code(0);
    dry_run.assert_stderr_contains(
        "warning: task-00 has 300 ns: a timeout without a unit is nanoseconds",
    );

    rig.test_workflow(&[]).assert_exit_code(1);
    assert!(
        rig.junit()[0]
            .body
            .contains("in less than 300ns as expected"),
        "{:?}",
        rig.junit()
    );
}

#[test]
fn background_children_are_named_and_go_on_and_do_not_hang_the_run() {
    // The first task starts a server, the second uses it, and the third ends it. Its writing after the first task must not kill it.
    let text = "version: 1
tasks:
- {name: a, cmd: sh, args: [-c, '(while :; do echo here; sleep 0.05; done) & echo $! > pid']}
- {name: b, cmd: sh, args: [-c, 'sleep 0.3; kill -0 $(cat pid)']}
- {name: c, cmd: sh, args: [-c, 'kill $(cat pid)'], force: true}
";
    for flags in [&[][..], &["--verbose"]] {
        let rig = Rig::with_workflow(text);

        let output = rig.test_workflow(flags).assert_exit_code(0);

        output.assert_stderr_contains("sh leaves processes running: ");
        assert!(!is_running(&rig.read("pid")));
    }
}

#[test]
fn a_slash_in_a_name_is_one_in_junit_and_none_in_the_logs_name() {
    let rig = Rig::with_workflow(
        "version: 1\ntasks:\n- {name: a/b c, cmd: echo, args: [x]}\n- {name: ../../up, cmd: 'true'}\n",
    );

    rig.test_workflow(&[]).assert_exit_code(0);

    assert_eq!(
        names_and_bodies(&rig.junit()),
        [("task-00-a/b c", ""), ("task-01-../../up", "")]
    );
    assert!(rig.read("art/task-00-a-b c-log.txt").ends_with("\nx\n"));
    assert!(
        rig.names("art")
            .contains(&"task-01-..-..-up-log.txt".to_owned())
    );
}

#[test]
fn the_folder_of_artifacts_is_made_and_chosen_in_kinders_order() {
    let workflow = "version: 1\ntasks: [{name: a, cmd: printenv, args: [ARTIFACTS]}]\n";
    let rig = Rig::with_workflow(workflow);
    rig.write(
        "own.yaml",
        &workflow.replace("tasks", "env: {ARTIFACTS: own}\ntasks"),
    );

    // An argument that is not empty wins over the workflow's `env`, and that over joinder's environment.
    for (file, argument, expected_dir) in [
        ("w.yaml", "x/y", "x/y"),
        ("w.yaml", "", "other"),
        ("own.yaml", "", "own"),
    ] {
        let mut command = rig.command(&["test", "workflow", file, argument]);
        ProcessOutput::of(command.env("ARTIFACTS", "other")).assert_exit_code(0);

        let log = rig.read(&format!("{expected_dir}/task-00-a-log.txt"));
        assert!(log.ends_with(&format!("/{expected_dir}\n")), "{log}");
    }

    // Without any of them, a new folder is created.
    rig.joinder(&["test", "workflow", "w.yaml"])
        .assert_exit_code(0);
    let mut new_dirs = rig.names(".");
    new_dirs.retain(|name| name.starts_with("kinder-test-workflow"));
    assert_eq!(new_dirs.len(), 1);
    assert!(rig.path(&new_dirs[0]).join("junit_runner.xml").exists());
}

#[test]
fn a_folder_that_cannot_be_written_to_is_reported_before_anything_runs() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{cmd: touch, args: [ran]}]\n");
    rig.write("art", "a file");

    let output = rig.test_workflow(&[]).assert_exit_code(1);
    output.assert_stderr_contains("art");
    assert!(!rig.exists("ran"));

    // below /proc nobody can make a folder, not even root
    let output = rig
        .joinder(&["test", "workflow", "w.yaml", "/proc/art"])
        .assert_exit_code(1);
    output.assert_stderr_contains("cannot write artifacts to /proc/art");
    assert!(!rig.exists("ran"));
}

#[test]
fn a_log_that_cannot_be_written_is_no_success() {
    let rig = Rig::with_workflow(
        "version: 1\ntasks: [{name: a, cmd: mkdir, args: [art/task-01-b-log.txt]}, {name: b, cmd: touch, args: [cleaned], force: true}]\n",
    );

    let output = rig.test_workflow(&[]).assert_exit_code(1);

    output.assert_stderr_contains("task-01-b-log.txt: Is a directory");
    output.assert_stdout_contains("FAIL! -- 2 tasks Passed | 0 Failed | 0 Skipped\n");
    assert!(rig.exists("cleaned"), "what can be done is done");
}

#[test]
fn flags_stand_where_they_like() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{cmd: echo, args: [x]}]\n");
    for args in [
        ["--verbose", "w.yaml", "art"],
        ["w.yaml", "--verbose", "art"],
        ["w.yaml", "art", "--verbose"],
    ] {
        let output = rig
            .joinder(&[&["test", "workflow"][..], &args].concat())
            .assert_exit_code(0);
        output.assert_stderr_contains("| x");
    }
}

#[test]
fn a_program_is_looked_up_in_joinders_path_and_its_folder_is_below_joinders() {
    let rig = Rig::with_workflow(
        "version: 1\nenv: {PATH: /nowhere}\ntasks:\n- {name: a, cmd: sh, args: [-c, 'echo $PATH'], dir: sub}\n- {name: b, cmd: pwd, dir: sub}\n",
    );
    rig.write("sub/x", "");

    rig.test_workflow(&[]).assert_exit_code(0);

    assert!(rig.read("art/task-00-a-log.txt").ends_with("\n/nowhere\n"));
    assert!(rig.read("art/task-01-b-log.txt").ends_with("/sub\n"));
}

#[test]
fn joinder_run_takes_kinders_files_too_and_each_has_a_folder_of_its_own() {
    let rig = Rig::new();

    for (name, last_command) in [("a", "true"), ("b", "false")] {
        rig.write(
            &format!("{name}.yaml"),
            &format!("version: 1\ntasks:\n- {{name: say, cmd: echo, args: ['{{{{ .env.ARTIFACTS }}}}']}}\n- {{cmd: '{last_command}'}}\n"),
        );
    }

    rig.joinder(&["run", "a.yaml", "--artifacts", "one"])
        .assert_exit_code(0);
    let output = rig
        .joinder(&["run", "a.yaml", "b.yaml", "--artifacts", "two"])
        .assert_exit_code(100);
    assert!(output.stdout.is_empty(), "{}", output.stdout);
    for folder in ["01-a", "02-b"] {
        assert!(
            rig.read(&format!("two/{folder}/task-00-say-log.txt"))
                .ends_with(&format!("/two/{folder}\n"))
        );
    }

    assert!(
        rig.read("two/02-b/junit_runner.xml")
            .contains("exit status 1")
    );
}

#[test]
fn memory_does_not_grow_with_what_is_reported() {
    // The script waits now and then until its output is in the log, so that no backlog takes memory.
    let script = "for i in $(seq 10); do seq 5000; echo end $i; until grep -qx \"end $i\" art/task-00-a-log.txt; do sleep 0.05; done; done";
    let memory = "grep RssAnon /proc/$PPID/status";
    let rig = Rig::with_workflow(&format!(
        "version: 1\ntasks:\n- name: a\n  cmd: sh\n  args:\n  - -c\n  - |-\n    {script}\n    {memory}\n"
    ));

    rig.joinder(&["run", "w.yaml", "--artifacts", "art"])
        .assert_exit_code(0);

    let log = rig.read("art/task-00-a-log.txt");
    let rss_line = log.lines().last().expect("a line");
    let kib: u64 = rss_line
        .split_whitespace()
        .nth(1)
        .expect("a size")
        .parse()
        .expect("a number");
    assert!(kib < 8 * 1024, "{kib} kB after 50,000 events");
}

#[test]
fn rounds_are_recorded_also_by_runs_at_the_same_time() {
    let rig = Rig::with_workflow("version: 1\ntasks:\n- {cmd: 'true'}\n");

    rig.joinder(&["run", "w.yaml"]).assert_exit_code(0);
    assert!(
        !rig.path("_artifacts/rounds.jsonl").exists(),
        "a single run is not a series"
    );

    let runs: Vec<_> = (0..4)
        .map(|_| {
            rig.command(&["run", "w.yaml", "--repeat", "25"])
                .spawn()
                .expect("it starts")
        })
        .collect();
    for mut run in runs {
        assert!(run.wait().expect("it ends").success());
    }

    let output = rig
        .joinder(&["report", "--rounds", "_artifacts/rounds.jsonl"])
        .assert_exit_code(0);
    assert!(
        output.stdout.contains("| – | – | 100 | 0 | ≤ 3.0 % |"),
        "{}{}",
        output.stdout,
        output.stderr
    );
    assert!(
        output.stderr.is_empty(),
        "{}{}",
        output.stdout,
        output.stderr
    );

    rig.joinder(&["run", "w.yaml", "--ledger", "own.jsonl"])
        .assert_exit_code(0);
    assert_eq!(rig.read("own.jsonl").lines().count(), 1);

    rig.joinder(&["report", "--rounds", "w.yaml"])
        .assert_exit_code(4)
        .assert_stderr_contains("contain no rounds");
}
