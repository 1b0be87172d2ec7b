//! The binary from outside: help, bad files, exit codes. Needs no engine.

use std::io::ErrorKind;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::files::files_below;
use crate::support::{assert_exit_code, command, joinder, path_arg, stderr_of, stdout_of};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn every_bad_file_is_refused_with_one_clear_text() {
    // Files in a folder `parts` are only imported by the bad files.
    let (parts, bad_files): (Vec<PathBuf>, Vec<PathBuf>) = files_below(&root().join("tests/bad"))
        .into_iter()
        .partition(|file| file.parent().is_some_and(|dir| dir.ends_with("parts")));
    assert!(!parts.is_empty());
    assert!(bad_files.len() >= 40, "{} bad files", bad_files.len());

    for file in bad_files {
        let relative_path = path_arg(file.strip_prefix(root()).expect("below the root"));
        // `tests/bad/v1/NAME.yaml`, in kinder's language, gets the snapshot `bad__v1_NAME`.
        let name = relative_path
            .trim_start_matches("tests/bad/")
            .trim_end_matches(".yaml")
            .replace('/', "_");

        let output = joinder(&["lint", relative_path]);

        assert_eq!(
            output.status.code(),
            Some(3),
            "{name}: {}",
            stderr_of(&output)
        );
        insta::assert_snapshot!(format!("bad__{name}"), stderr_of(&output));
    }
}

#[test]
fn files_that_are_none_are_refused() {
    let dir = tempfile::tempdir().expect("a folder");
    std::fs::create_dir(dir.path().join(".github")).expect("a folder");
    std::fs::write(dir.path().join(".github/ci.yaml"), "on: push").expect("written");

    for (path, expected_error) in [
        ("no/such.yaml", "No such file"),
        (path_arg(dir.path()), "has no *.yaml file"),
    ] {
        let output = joinder(&["run", path]);

        assert_exit_code(&output, 3);
        assert_contains(&stderr_of(&output), expected_error);
    }
}

const STAMP: &str = r#""mono_ns":1,"wall":"2030-01-01T00:00:00Z""#;

/// The event that begins case `index` of two of [`MATRIX`], as a line of `events.jsonl`.
fn case_started(index: usize, order: &str) -> String {
    format!(
        r#"{{"seq":{index},{STAMP},"type":"case-started","index":{index},"of":2,"case":"matrix","choice":[["order","{order}"],["controlPlanes","2"],["discovery","file"],["workers","0"]],"repeat":"","folder":"{index}","file":"workflows/join/matrix.yaml","summary":"","tasks":[],"round":1,"rounds":1,"seed":41,"image":"","kubernetes":"","etcd":""}}"#
    )
}

#[test]
fn what_failed_is_run_again_from_its_events() {
    let dir = tempfile::tempdir().expect("a folder");
    let rerun_args = ["run", "--list", "--rerun-failed", path_arg(dir.path())];

    let without_record = joinder(&rerun_args);
    assert_exit_code(&without_record, 3);
    assert_contains(
        &stderr_of(&without_record),
        "name the artifacts directory of a run",
    );

    // The first case has passed, and the second never finished.
    let first_passed = format!(
        r#"{{"seq":3,{STAMP},"type":"case-finished","index":1,"failed":null,"inconclusive":false,"left":false,"took":{{"secs":1,"nanos":0}}}}"#
    );
    let events = [
        case_started(1, "serial"),
        case_started(2, "staged"),
        first_passed,
    ];
    std::fs::write(dir.path().join("events.jsonl"), events.join("\n") + "\n").expect("written");

    let output = joinder(&rerun_args);

    assert_exit_code(&output, 0);
    let listed = stdout_of(&output);
    assert_contains(&listed, "order=staged");
    assert_eq!(listed.lines().count(), 1, "{listed}");
}

#[test]
fn every_shipped_workflow_plans_and_touches_nothing() {
    for file in files_below(&root().join("workflows")) {
        let output = joinder(&["run", "--dry-run", &file.display().to_string()]);
        assert_eq!(
            output.status.code(),
            Some(0),
            "{}: {}",
            file.display(),
            stderr_of(&output)
        );
    }
}

/// A file with a matrix of 60 cases.
const MATRIX: &str = "workflows/join/matrix.yaml";

/// The cases that `joinder run --list` prints for this file or folder with these options.
fn list_cases(path: &str, options: &[&str]) -> Vec<Value> {
    let output = joinder(&[&["run", "--list", "-o", "json", path], options].concat());
    assert_exit_code(&output, 0);
    serde_json::from_slice(&output.stdout).expect("a list")
}

#[test]
fn cases_are_listed_and_chosen() {
    for (options, expected_count) in [
        (&[][..], 60),
        (&["--case", "order=parallel"], 20),
        (&["--case", "order=parallel,controlPlanes=3"], 4),
        (
            &[
                "--case",
                "order=parallel,controlPlanes=3",
                "--case",
                "order=serial,controlPlanes=3",
            ],
            8,
        ),
        // A variable replaces an axis.
        (&["--var", "order=serial"], 20),
    ] {
        assert_eq!(
            list_cases(MATRIX, options).len(),
            expected_count,
            "{options:?}"
        );
    }

    let all_axes = "order=serial,controlPlanes=3,discovery=file,workers=0";
    let case = &list_cases(MATRIX, &["--case", all_axes])[0];
    assert_eq!(
        case["case"],
        "matrix order=serial controlPlanes=3 discovery=file workers=0"
    );
    assert_eq!(case["choice"]["controlPlanes"], "3");
    assert_eq!(case["tasks"][0]["step"], "init");

    assert!(
        list_cases("workflows", &[]).len() > 60,
        "all files of a folder"
    );
}

#[test]
fn choosing_what_is_not_there_is_a_bad_command_line() {
    for (args, expected_error) in [
        (&["--var", "ordr=serial"][..], "did you mean \"order\"?"),
        (&["--case", "ordr=serial"], "did you mean \"order\"?"),
        (
            &["--case", "order=random"],
            "order can be parallel, serial, staged",
        ),
        (
            &[
                "--case",
                "order=serial,controlPlanes=3",
                "--var",
                "order=parallel",
            ],
            "no matrix has the axis \"order\"",
        ),
        (&["--case", "serial"], "write it as in order=parallel"),
        (&["--var", "x"], "write it as NAME=VALUE"),
    ] {
        let output = joinder(&[&["run", "--list", MATRIX], args].concat());

        assert_eq!(
            output.status.code(),
            Some(2),
            "{args:?}: {}",
            stderr_of(&output)
        );
        assert!(
            stderr_of(&output).contains(expected_error),
            "{args:?}: {}",
            stderr_of(&output)
        );
    }
}

#[test]
fn faults_are_shown_with_the_plan() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("fault.yaml");
    let text = "version: 2\ncluster: {controlPlanes: 2}\ntasks:\n- {name: init, init: {}}\n- name: join\n  join: {}\n  faults:\n  - {id: lost, on: {call: MemberPromote, node: cp2}, do: {dropAnswer: {times: 1}}}\n";
    std::fs::write(&file, text).expect("written");
    let file = path_arg(&file);

    assert_exit_code(&joinder(&["lint", file]), 0);

    let plan = joinder(&["run", "--dry-run", file]);

    let printed = stdout_of(&plan);
    assert_contains(
        &printed,
        "fault lost: drop the answer to the call when kubeadm on cp2 calls MemberPromote",
    );
}

#[test]
fn lint_prints_what_is_fine_on_standard_output() {
    let output = joinder(&["lint", MATRIX]);

    assert_eq!(stdout_of(&output), format!("{MATRIX}: 60 cases, 3 tasks\n"));
    let committed = std::fs::read(root().join("schema/workflow.v2.json")).expect("read");
    assert!(
        joinder(&["schema"]).stdout == committed,
        "joinder schema prints what is committed"
    );
}

#[test]
fn help_is_as_documented() {
    for (name, args) in [
        ("joinder", &["--help"][..]),
        ("run", &["run", "--help"]),
        ("run_short", &["run", "-h"]),
        ("create_cluster", &["create", "cluster", "--help"]),
        ("build_node_image", &["build", "node-image", "--help"]),
        ("exec", &["exec", "--help"]),
    ] {
        let output = joinder(args);

        assert_exit_code(&output, 0);
        insta::assert_snapshot!(format!("help__{name}"), stdout_of(&output));
    }
}

#[test]
fn the_whole_help_of_run_fits_in_120_lines() {
    let help = stdout_of(&joinder(&["run", "--help"]));

    assert_contains(&help, "--pod-timeout");
    assert!(help.lines().count() <= 120, "{}", help.lines().count());
}

#[test]
fn no_engine_is_exit_4_with_a_remedy_and_leaves_no_files() {
    let dir = tempfile::tempdir().expect("a folder");
    let artifacts = dir.path().join("a");

    let output = joinder(&[
        "run",
        "workflows/join/single.yaml",
        "--artifacts",
        path_arg(&artifacts),
    ]);

    assert_exit_code(&output, 4);
    insta::assert_snapshot!("no_engine", stderr_of(&output));
    assert!(
        !artifacts.exists(),
        "nothing is made before the engine answers"
    );
    for args in [
        &["get", "clusters"][..],
        &["delete", "cluster"],
        &["gc"],
        &["create", "cluster"],
        &["exec", "x", "--", "true"],
    ] {
        let output = joinder(args);

        assert_eq!(output.status.code(), Some(4), "{args:?}");
        assert!(
            stderr_of(&output).contains("hint: is the engine running?"),
            "{args:?}: {}",
            stderr_of(&output)
        );
    }
}

#[test]
fn a_bad_command_line_is_exit_2() {
    for args in [
        &["run"][..],
        &["frobnicate"],
        &["run", "x.yaml", "--frobnicate"],
        &["create", "cluster", "--control-plane-nodes", "0"],
        &["create", "cluster", "--name", "A_b"],
        &["exec", "node"],
        &["report", "--issue", "--rounds", "rounds.jsonl"],
        &["qualify", "v1.37.3"],
        &["qualify", "v1.37.3", "--list"],
        &[
            "qualify",
            "v1.37.3",
            "--image",
            "a:1",
            "--against",
            "v1.37.3",
            "--against-image",
            "a:1",
        ],
        &["qualify", "v1", "--against", "v1.36.3"],
        &["qualify", "v1.36.3", "--against", "1.36.3"],
    ] {
        let output = joinder(args);

        assert_eq!(
            output.status.code(),
            Some(2),
            "{args:?}: {}",
            stderr_of(&output)
        );
        assert!(
            stderr_of(&output).starts_with("error: "),
            "{args:?}: {}",
            stderr_of(&output)
        );
    }
}

#[test]
fn versions_are_compared_by_ledgers_of_other_machines() {
    let all_rounds = std::fs::read_to_string("docs/results/rounds/parallel.jsonl").expect("read");
    let ledger = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(
        &ledger,
        all_rounds
            .split_inclusive('\n')
            .take(15)
            .collect::<String>(),
    )
    .expect("written");

    let output = joinder(&[
        "qualify",
        "v1.36.3",
        "--against",
        "v1.35.4",
        "--merge",
        path_arg(ledger.path()),
    ]);

    // one of these rounds failed, and the old version has none
    assert_exit_code(&output, 102);
    let page = stdout_of(&output);
    assert!(
        page.starts_with("# Kubernetes v1.36.3 compared with v1.35.4\n"),
        "{page}"
    );
    assert_contains(&page, "failed in 1 of 15 rounds");
}

#[test]
fn qualify_lists_its_tests_and_plans_without_an_engine() {
    let listed = stdout_of(&joinder(&["qualify", "--list"]));
    assert!(listed.starts_with("join/parallel\n"), "{listed}");
    assert_contains(&listed, "\nlifecycle/upgrade\n");
    let without_upgrade = joinder(&["qualify", "v1.38.0", "--against", "v1.36.3", "--list"]);
    assert_eq!(
        stdout_of(&without_upgrade),
        listed
            .replace("lifecycle/upgrade\n", "")
            .replace("join/newer-nodes\n", "")
    );

    let dir = tempfile::tempdir().expect("a folder");
    let folder = dir.path().join("new");
    let options = [
        "--image",
        "my/node:fix",
        "--dry-run",
        "--artifacts",
        path_arg(&folder),
    ];
    let output = joinder(
        &[
            &["qualify", "v1.37.3", "--against", "v1.37.3"][..],
            &options,
        ]
        .concat(),
    );

    let plan = stdout_of(&output);
    assert_exit_code(&output, 0);
    assert_contains(&plan, "next:   join/parallel with v1.37.3 (my/node:fix)\n");
    assert!(!folder.exists(), "{plan}");
}

#[test]
fn merged_ledgers_that_lack_tests_are_inconclusive() {
    let all_rounds = std::fs::read_to_string("docs/results/rounds/parallel.jsonl").expect("read");
    let passed = all_rounds
        .lines()
        .find(|line| line.contains(r#""outcome":"passed""#) && line.contains("v1.36.3"))
        .expect("a round");
    let ledger = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&ledger, format!("{passed}\n")).expect("written");
    let merge = [
        "qualify",
        "v1.36.3",
        "--against",
        "v1.35.4",
        "--merge",
        path_arg(ledger.path()),
    ];

    for (options, code) in [
        (&[][..], 102),
        (&["--inconclusive", "pass"], 0),
        (&["--inconclusive", "fail"], 100),
    ] {
        let output = joinder(&[&merge, options].concat());

        assert_eq!(
            output.status.code(),
            Some(code),
            "{options:?}: {}",
            stderr_of(&output)
        );
        assert!(stdout_of(&output).contains("only 1 of "));
    }
}

/// Many rounds, because another thread creates the folder too, and may be early enough.
#[test]
fn the_folder_of_artifacts_exists_when_the_first_task_starts() {
    let dir = tempfile::tempdir().expect("a folder");
    let workflow =
        r#"{version: 1, tasks: [{name: check, cmd: sh, args: [-c, 'test -d "$ARTIFACTS"']}]}"#;
    std::fs::write(dir.path().join("w.yaml"), workflow).expect("written");

    let output = command(&["run", "w.yaml", "--repeat", "50", "--artifacts", "out"])
        .current_dir(dir.path())
        .output()
        .expect("joinder starts");

    assert_exit_code(&output, 0);
}

/// The engine here accepts connections and never answers.
#[test]
fn a_signal_ends_the_wait_for_a_mute_engine() {
    let dir = tempfile::tempdir().expect("a folder");
    let socket = dir.path().join("engine.sock");
    let engine = UnixListener::bind(&socket).expect("bound");

    for (signal, exit_code) in [(Signal::SIGINT, 130), (Signal::SIGTERM, 143)] {
        let mut child = command(&["run", "workflows/join/single.yaml"])
            .env("DOCKER_HOST", format!("unix://{}", socket.display()))
            .env("ARTIFACTS", dir.path().join("a"))
            .stderr(Stdio::null())
            .spawn()
            .expect("joinder starts");
        // joinder tries the socket once, and then sends its first request. By then it handles signals.
        let _trial = accept_from(&engine, &mut child);
        let _request = accept_from(&engine, &mut child);

        let pid = i32::try_from(child.id()).expect("a process id");
        kill(Pid::from_raw(pid), signal).expect("sent");

        assert_eq!(child.wait().expect("ended").code(), Some(exit_code));
    }
}

/// Waits for the child's next connection. Panics if the child ends first, where a blocking `accept` would wait for ever.
fn accept_from(engine: &UnixListener, child: &mut Child) -> UnixStream {
    engine.set_nonblocking(true).expect("set");
    loop {
        match engine.accept() {
            Ok((stream, _)) => return stream,
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                let exit_status = child.try_wait().expect("queried");
                assert_eq!(exit_status, None, "joinder ended before it connected");
                std::thread::yield_now();
            }
            Err(error) => panic!("{error}"),
        }
    }
}

#[test]
fn folders_that_link_to_themselves_are_read_once() {
    let dir = tempfile::tempdir().expect("a folder");
    std::fs::copy(
        root().join("workflows/join/single.yaml"),
        dir.path().join("one.yaml"),
    )
    .expect("copied");

    for link in ["a", "b"] {
        std::os::unix::fs::symlink(".", dir.path().join(link)).expect("linked");
    }

    let output = joinder(&["run", "--dry-run", path_arg(dir.path())]);

    assert_exit_code(&output, 0);
    assert_eq!(stdout_of(&output).matches("one.yaml").count(), 1);
}

#[test]
fn what_could_command_a_terminal_is_made_visible() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("hostile.yaml");
    std::fs::write(
        &file,
        "version: 2\nsummary: \"a\\e[2Jred\"\ncluster: {}\ntasks: [{name: init, init: {}}]\n",
    )
    .expect("written");

    let output = joinder(&["run", "--dry-run", path_arg(&file)]);

    let printed = stdout_of(&output);
    assert_contains(&printed, "a\\u{1b}[2Jred");
}

#[test]
fn a_dry_run_says_that_retain_keeps_the_cluster() {
    let output = joinder(&["run", "--dry-run", "join/first", "--retain"]);

    assert_contains(&stdout_of(&output), "--retain keeps the cluster");
}

#[test]
fn the_plan_of_a_dry_run_is_shown() {
    let output = joinder(&["run", "--dry-run", "workflows/join/five-parallel.yaml"]);
    insta::assert_snapshot!("dry_run", stdout_of(&output));
}

#[test]
fn arguments_after_a_path_in_cmd_are_told_from_spaces_in_the_path() {
    let directory = TempDir::new().expect("a directory");
    std::fs::create_dir(directory.path().join("tools - old")).expect("created");
    for script in ["e2e.sh", "tools - old/e2e.sh"] {
        std::fs::write(directory.path().join(script), "").expect("written");
    }

    for (keys, code) in [
        ("cmd: ./e2e.sh --focus x", 3),
        ("cmd: ./e2e.sh all", 3),
        ("cmd: ./built-later --focus x", 3),
        ("cmd: ../e2e.sh all, dir: tools - old", 3),
        ("cmd: tools - old/e2e.sh", 0),
        ("cmd: ./built later/e2e.sh", 0),
        ("cmd: '{{ .env.ARTIFACTS }}/e2e.sh'", 0),
    ] {
        let workflow = format!("version: 2\ntasks: [{{name: test, {keys}}}]");
        std::fs::write(directory.path().join("w.yaml"), workflow).expect("written");

        let mut joinder = command(&["lint", "w.yaml"]);
        let output = joinder.current_dir(&directory).output().expect("started");

        assert_eq!(output.status.code(), Some(code), "{keys}: {output:?}");
        assert_eq!(stderr_of(&output).contains("`args:"), code != 0, "{keys}");
    }
}
