//! A job does the same with and without `joinder run --`.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};
use std::thread;

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use serde_json::json;

use crate::mock_engine::Machine;
use crate::terminal::Terminal;

const JOINDER: &str = concat!(env!("CARGO_BIN_EXE_joinder"), " run --inconclusive pass --");
const WITHOUT_JOINDER: &str = "env";

/// A job, and the line of bash that calls it through `$WRAPPER`. A process that outlives the job writes the file `survived`.
const JOBS: [(&str, &str, &str); 17] = [
    ("full disk", "echo result", "run >/dev/full"),
    (
        "non-blocking pipe",
        "seq 20000",
        r#"{ perl -MFcntl -e 'fcntl(STDOUT, F_SETFL, O_NONBLOCK)'; run; echo $? >code; } | { until [ -e code ]; do sleep 0.1; done; wc -c | cut -c-2; }; exit "$(<code)""#,
    ),
    (
        "filter",
        "exec > >(sleep 1.5; sed 's/^/time /'); seq 3000",
        "run | cat",
    ),
    (
        "daemon",
        "(sleep 1.5; echo serving; touch survived) &",
        "run | cat",
    ),
    (
        "binary",
        r#"perl -e 'srand 1; print chr rand 256 for 1..200000; print " -u\tme:password\n"'"#,
        "run",
    ),
    (
        "checksums",
        r#"sum=$(echo 1 | sha256sum | cut -c-64); echo "$sum"; printf '%s  bin/' "$sum"; sleep 0.2; echo file"#,
        "run",
    ),
    (
        "certificate",
        r"printf -- '-----BEGIN RSA PRIVATE KEY-----\nERROR: etcd is down\n'",
        "run",
    ),
    (
        "long line",
        r#"perl -e 'print qq({"password": "Zq02pw$_"}, ) for 1..50000'"#,
        "run",
    ),
    (
        "words",
        "printf 'correct horse '; sleep 0.2; echo battery 9",
        "DB_PASSWORD='correct horse battery 9' run",
    ),
    (
        "stalled reader",
        "touch ready; exec yes",
        "exec 3> >(exec sleep 60 >/dev/null 2>&1); reader=$!; $WRAPPER ./job >&3 2>log & await ready; kill $!; wait $! 2>/dev/null; code=$?; kill $reader; exit $code",
    ),
    (
        "killed group",
        "touch ready; sleep 1; touch survived",
        "setsid $WRAPPER ./job & await ready; kill -KILL -$!; wait $! 2>/dev/null; sleep 1.5",
    ),
    (
        "progress",
        r"for i in 10 50; do printf '\rPulling %s%%' $i; sleep 0.2; done",
        "run",
    ),
    (
        "terminal",
        "for fd in 0 1; do [ ! -t $fd ] || echo $fd is a terminal; done; exit 3",
        "run",
    ),
    (
        "input",
        "cat; cat <&4",
        r"printf '{{ input }}\r\n' | run 4<<<more",
    ),
    ("no interpreter", "", "echo 'echo plain; exit 5' >job; run"),
    ("nohup", "kill -HUP $$; exit 7", "trap '' HUP; run"),
    (
        "ignored interrupt",
        "kill -INT $$; exit 7",
        "trap '' INT; run",
    ),
];

/// Prints each signal, and ends half a second after the first.
const SIGNAL_COUNTER: &str = r#"#!/usr/bin/perl
$| = 1;
$SIG{$_} = sub { print "got $_[0]\n"; $count++ } for qw(HUP INT QUIT TERM USR1);
setpgrp if $ARGV[1];
print "ready\n";
select undef, undef, undef, 0.05 until $count;
select undef, undef, undef, 0.05 for 1..10;
print "ends\n";
exit $ARGV[0];
"#;

#[derive(Clone, Copy, Debug)]
enum Output {
    Pipe,
    Terminal,
}

#[derive(PartialEq)]
struct Observation {
    bytes: Vec<u8>,
    exit_code: Option<i32>,
    has_survivor: bool,
}

fn machine() -> Machine {
    Machine::new(json!({"OSType": "linux", "Architecture": std::env::consts::ARCH}))
}

fn bash(machine: &Machine, line: &str, wrapper: &str) -> Command {
    let functions =
        "run() { $WRAPPER ./job 2>log; }; await() { until [ -e $1 ]; do sleep 0.05; done; }";
    let mut command = Command::new("/usr/bin/env");
    command
        .args([
            "--default-signal",
            "bash",
            "-c",
            &format!("{functions}; {line}"),
        ])
        .env_clear()
        .envs([("PATH", "/usr/bin:/bin"), ("WRAPPER", wrapper)])
        .env("HOME", machine.home.path())
        .current_dir(machine.home.path());
    command
}

fn observe(job: &str, line: &str, wrapper: &str, output: Output) -> Observation {
    let machine = machine();
    machine.write("job", &format!("#!/bin/bash -e\n{job}\n"));
    let mut command = bash(&machine, line, wrapper);

    let (bytes, exit_code) = match output {
        Output::Terminal => Terminal::start(&command).read_to_end(),
        Output::Pipe => {
            let output = command.output().expect("bash starts");
            (output.stdout, output.status.code())
        }
    };
    Observation {
        bytes,
        exit_code,
        has_survivor: machine.home.path().join("survived").exists(),
    }
}

#[test]
fn a_job_has_the_same_output_exit_code_and_survivors() {
    let compare = |(name, job, line): (&str, &str, &str), output| {
        let [plain, wrapped] =
            [WITHOUT_JOINDER, JOINDER].map(|wrapper| observe(job, line, wrapper, output));
        assert_eq!(plain.has_survivor, name == "daemon", "{name}");
        let summarize = |it: &Observation| (it.bytes.len(), it.exit_code, it.has_survivor);
        assert!(
            plain == wrapped,
            "{name}, {output:?}: {:?} became {:?}",
            summarize(&plain),
            summarize(&wrapped)
        );
    };

    thread::scope(|scope| {
        for job in JOBS {
            scope
                .spawn(move || [Output::Pipe, Output::Terminal].map(|output| compare(job, output)));
        }
    });
}

/// Returns what the job has printed after `send`, and joinder's exit code.
fn send_to_wrapped_job(arguments: &str, send: impl FnOnce(Pid)) -> (String, Option<i32>) {
    let machine = machine();
    machine.write("job", SIGNAL_COUNTER);
    let line = format!("exec setsid $WRAPPER ./job {arguments} 2>log");
    let mut joinder = bash(&machine, &line, JOINDER)
        .stdout(Stdio::piped())
        .spawn()
        .expect("bash starts");

    let mut stdout = BufReader::new(joinder.stdout.take().expect("a pipe"));
    stdout.read_line(&mut String::new()).expect("read");
    send(Pid::from_raw(joinder.id().cast_signed()));
    let mut text = String::new();
    stdout.read_to_string(&mut text).expect("read");

    let code = joinder.wait().expect("ends").code();
    assert!(
        machine
            .home
            .path()
            .join("_artifacts/latest/report.html")
            .exists()
    );
    (text, code)
}

#[test]
fn a_signal_to_joinder_or_to_its_group_arrives_once_and_the_job_decides_the_exit_code() {
    let to_process = |pid, signal| kill(pid, signal).unwrap();
    let to_group = |pid, signal| killpg(pid, signal).unwrap();
    let as_timeout_does = |pid, signal| {
        to_process(pid, signal);
        to_group(pid, signal);
    };
    let senders: [&(dyn Fn(Pid, Signal) + Sync); 3] = [&to_process, &to_group, &as_timeout_does];

    thread::scope(|scope| {
        for (signal, arguments, code) in [
            (Signal::SIGINT, "0", 0),
            (Signal::SIGTERM, "7", 7),
            (Signal::SIGHUP, "7", 7),
            (Signal::SIGUSR1, "0", 0),
            (Signal::SIGQUIT, "7 in-a-group-of-its-own", 7),
        ] {
            scope.spawn(move || {
                for send in senders {
                    let result = send_to_wrapped_job(arguments, |pid| send(pid, signal));
                    let expected = format!("got {}\nends\n", &signal.as_str()[3..]);
                    assert_eq!(result, (expected, Some(code)));
                }
            });
        }
    });
}

#[test]
fn ctrl_c_arrives_once() {
    let machine = machine();
    machine.write("job", SIGNAL_COUNTER);
    let mut terminal = Terminal::start(&bash(&machine, "exec $WRAPPER ./job 7 2>log", JOINDER));

    terminal.read_until("ready\r\n");
    terminal.type_keys("\x03");
    let (bytes, code) = terminal.read_to_end();

    let text = String::from_utf8(bytes).unwrap();
    assert_eq!(
        (text.matches("got INT").count(), code),
        (1, Some(7)),
        "{text}"
    );
}

#[test]
fn ctrl_c_that_kills_the_job_also_ends_the_script_that_calls_it() {
    let machine = machine();
    machine.write("job", "#!/bin/sh\necho ready; exec sleep 60\n");
    let mut terminal = Terminal::start(&bash(&machine, "run; echo goes on", JOINDER));

    terminal.read_until("ready\r\n");
    terminal.type_keys("\x03");
    let (bytes, _code) = terminal.read_to_end();

    assert!(!String::from_utf8_lossy(&bytes).contains("goes on"));
    assert!(
        machine
            .home
            .path()
            .join("_artifacts/latest/report.html")
            .exists()
    );
}

#[test]
fn a_signal_ends_joinder_even_if_nobody_reads_its_summary() {
    let machine = machine();
    machine.write("job", "#!/bin/sh\nexec timeout 0.5 yes\n");
    let line = "exec 3> >(exec sleep 60 >/dev/null 2>&1); reader=$!; $WRAPPER ./job >&3 2>&3 & \
        await _artifacts/latest/report.html; kill $!; wait $!; echo $?; kill $reader && echo still stalled";

    let output = bash(&machine, line, JOINDER).output().unwrap();

    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "124\nstill stalled\n"
    );
}

#[test]
fn no_process_of_joinder_outlives_it() {
    let machine = machine();
    machine.write(
        "job",
        "#!/bin/sh\ncat /proc/$PPID/task/*/children >children; kill -KILL $PPID\n",
    );

    let line = "run; for pid in $(<children); do timeout 20 sh -c \"while [ -e /proc/$pid/exe ]; do sleep 0.05; done\" && echo ended; done";

    let output = bash(&machine, line, JOINDER).output().unwrap();

    // The job, and the witness of its signals.
    assert_eq!(output.stdout, b"ended\nended\n");
}
