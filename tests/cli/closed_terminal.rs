//! A terminal that is closed, or that a run cannot read.

use std::process::Command;

use serde_json::json;

use crate::mock_engine::Machine;
use crate::terminal::Terminal;

/// A machine whose `a.yaml` runs this script, and then a task with `force`.
fn machine_with(script: &str) -> Machine {
    let machine = Machine::new(json!({"OSType": "linux", "Architecture": std::env::consts::ARCH}));
    let tasks = json!([
        {"name": "work", "cmd": "sh", "args": ["-c", script]},
        {"name": "tidy", "force": true, "cmd": "sh", "args": ["-c", "echo tidying; sleep 0.5; touch tidied"]},
    ]);
    machine.write("a.yaml", &json!({"version": 2, "tasks": tasks}).to_string());
    machine
}

fn run_with(machine: &Machine, flags: &[&str]) -> Command {
    let args = [&["run", "a.yaml", "--artifacts", "out"], flags].concat();
    machine.command(&args, &[("PATH", "/usr/bin:/bin")])
}

/// The same command, started by a shell script that gets it as `"$@"`.
fn inside_script(script: &str, command: &Command) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", script, "sh"])
        .arg(command.get_program())
        .args(command.get_args())
        .envs(
            command
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        )
        .current_dir(command.get_current_dir().expect("a directory"));
    shell
}

#[track_caller]
fn assert_has_files(machine: &Machine, files: &[&str]) {
    for file in files {
        assert!(machine.home.path().join(file).exists(), "{file} is missing");
    }
}

#[test]
fn a_closed_terminal_stops_the_run_like_a_signal() {
    for flags in [&[][..], &["-v"], &["-o", "json"]] {
        let machine = machine_with("sleep 60");
        let mut terminal = Terminal::start(&run_with(&machine, flags));

        terminal.read_until("▶ work");

        assert_eq!(terminal.close(), Some(143), "{flags:?}");
        assert_has_files(&machine, &["tidied", "out/report.html"]);
    }
}

#[test]
fn it_ends_a_pause() {
    let machine = machine_with("exit 7");
    let mut terminal = Terminal::start(&run_with(&machine, &["--pause-on-failure"]));

    terminal.read_until("press Enter");

    assert_eq!(terminal.close(), Some(143));
    assert_has_files(
        &machine,
        &[
            "tidied",
            "out/report.html",
            "out/trace.json",
            "out/repro.yaml",
        ],
    );
}

#[test]
fn a_run_that_ignores_the_signal_continues_to_its_result() {
    let machine = machine_with("sleep 2");
    let command = inside_script(
        r#"trap '' HUP; exec "$@""#,
        &run_with(&machine, &["-o", "json"]),
    );
    let mut terminal = Terminal::start(&command);

    terminal.read_until("▶ work");

    assert_eq!(terminal.close(), Some(0));
    assert_has_files(&machine, &["tidied", "out/report.html"]);
}

#[test]
fn a_pause_in_the_background_is_refused() {
    let machine = machine_with("exit 7");
    // `timeout` starts a process group of its own.
    let script = r#"timeout -k 1 20 "$@"; echo "exit code $?.""#;
    let command = inside_script(script, &run_with(&machine, &["--pause-on-failure"]));
    let mut terminal = Terminal::start(&command);

    terminal.read_until("or use --retain to keep the cluster\r\nexit code 2.");

    terminal.close();
    assert!(!machine.home.path().join("out").exists());
}
