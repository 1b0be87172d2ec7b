//! `--on kubernetes`, with pods that are processes of this machine, and workflows that need no container engine.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::support::{assert_exit_code, command, stderr_of, stdout_of};

const FAKE_KUBECTL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/support/fake-kubectl");
/// Each round leaves a line in `$MARKS/started`. The second round of each pod waits while there is a file `$MARKS/hold`.
const WORKFLOW: &str = "
version: 1
tasks:
- import: imported.yaml
";
const IMPORTED: &str = r#"
version: 1
tasks:
- name: work
  cmd: sh
  args:
  - -c
  - |
    set -e
    echo round >>"$MARKS/started"
    if [ -e has-run ] && [ -e "$MARKS/hold" ]; then
      echo round >>"$MARKS/waiting"
      while [ -e "$MARKS/hold" ]; do sleep 0.05; done
    fi
    touch has-run
    echo result >"$ARTIFACTS/own-file"
    truncate --size 1M "$ARTIFACTS/file-with-holes"
    test ! -e "$MARKS/fail"
"#;

struct Rig(TempDir);

impl Rig {
    fn new() -> Self {
        let rig = Self(tempfile::tempdir().expect("a folder"));
        for folder in ["bin", "cluster", "home"] {
            fs::create_dir(rig.path(folder)).expect("created");
        }
        symlink(FAKE_KUBECTL, rig.path("bin/kubectl")).expect("linked");

        rig.write("home/w.yaml", WORKFLOW);
        rig.write("home/imported.yaml", IMPORTED);
        rig
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).expect("written");
    }

    fn lines(&self, name: &str) -> Vec<String> {
        let text = fs::read_to_string(self.path(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    /// Six rounds in two parts.
    fn command(&self) -> Command {
        let mut joinder = self.command_without_image();
        joinder.args(["--pod-image", "registry.test/joinder"]);
        joinder
    }

    fn command_without_image(&self) -> Command {
        let mut joinder = command(&["run", "w.yaml", "--repeat", "6", "--artifacts", "out"]);
        joinder
            .args(["--on", "kubernetes", "--parts", "2"])
            .current_dir(self.path("home"))
            .env(
                "PATH",
                format!("{}:/usr/bin:/bin", self.path("bin").display()),
            )
            .env("FAKE_CLUSTER", self.path("cluster"))
            .env("FAKE_JOINDER", env!("CARGO_BIN_EXE_joinder"))
            .env("MARKS", self.0.path());
        joinder
    }

    fn run(&self) -> Output {
        self.command().output().expect("joinder starts")
    }

    /// Returns when each pod has reported one round, and waits in its second.
    fn start_and_hold(&self) -> Child {
        self.write("hold", "");
        let child = self
            .command()
            .stderr(Stdio::piped())
            .spawn()
            .expect("joinder starts");
        wait_until(|| {
            self.lines("waiting").len() == 2 && self.lines("home/out/rounds.jsonl").len() == 2
        });
        child
    }

    fn release(&self) {
        fs::remove_file(self.path("hold")).expect("removed");
    }

    /// The round and the outcome of each line of the ledger.
    fn rounds(&self) -> Vec<(u64, String)> {
        let parse = |line: String| {
            let round: Value = serde_json::from_str(&line).expect("JSON");
            let outcome = round["outcome"].as_str().expect("an outcome");
            (
                round["round"].as_u64().expect("a round"),
                outcome.to_owned(),
            )
        };
        let mut rounds: Vec<_> = self
            .lines("home/out/rounds.jsonl")
            .into_iter()
            .map(parse)
            .collect();
        rounds.sort();
        rounds
    }

    fn has_job(&self) -> bool {
        self.path("cluster/job").exists()
    }
}

impl Drop for Rig {
    /// Ends the pods of a test that has failed, or whose kubectl refuses to.
    fn drop(&mut self) {
        let _ = Command::new(FAKE_KUBECTL)
            .args(["delete", "job"])
            .env("FAKE_CLUSTER", self.path("cluster"))
            .status();
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the test watches other processes"
)]
fn wait_until(condition: impl Fn() -> bool) {
    for _ in 0..2400 {
        if condition() {
            return;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    panic!("it has not happened in two minutes");
}

fn send_signal(pid: &str, signal: Signal) {
    kill(Pid::from_raw(pid.parse().expect("a process id")), signal).expect("sent");
}

fn each_round_once(outcome: &str) -> Vec<(u64, String)> {
    (1..=6).map(|round| (round, outcome.to_owned())).collect()
}

#[test]
fn the_parts_end_as_one_run_with_its_files() {
    let rig = Rig::new();

    let output = rig.run();

    assert_exit_code(&output, 0);
    assert_contains(&stderr_of(&output), "w: 6 of 6 rounds passed");
    assert_eq!(rig.rounds(), each_round_once("passed"));
    assert_eq!(rig.lines("home/out/04-w_round_4/own-file"), ["result"]);
    let with_holes = fs::metadata(rig.path("home/out/04-w_round_4/file-with-holes")).unwrap();
    assert_eq!(with_holes.len(), 1 << 20);
    assert!(rig.path("home/out/index.html").exists());
    assert!(!rig.has_job() && !rig.path("home/out/in-progress").exists());

    let report = command(&["report"])
        .arg(rig.path("home/out"))
        .output()
        .unwrap();
    assert_exit_code(&report, 0);
    assert!(
        !stderr_of(&report).contains("warning"),
        "{}",
        stderr_of(&report)
    );
}

#[test]
fn the_pod_that_replaces_another_repeats_no_failed_round() {
    let rig = Rig::new();
    rig.write("fail", "");
    let joinder = rig.start_and_hold();

    send_signal(&rig.lines("cluster/pod-0-0.pid")[0], Signal::SIGTERM);
    wait_until(|| rig.path("cluster/pod-0-1.pid").exists());
    rig.release();
    let output = joinder.wait_with_output().unwrap();

    assert_exit_code(&output, 100);
    assert_eq!(rig.rounds(), each_round_once("failed"));
    assert_eq!(
        rig.lines("started").len(),
        7,
        "only the interrupted round has run twice"
    );
}

#[test]
fn the_same_command_attaches_again_after_a_kill_and_repeats_nothing() {
    let rig = Rig::new();
    let mut joinder = rig.start_and_hold();
    let second = rig.run();
    assert_exit_code(&second, 4);
    assert_contains(&stderr_of(&second), "another joinder is writing to out");

    joinder.kill().unwrap();
    joinder.wait().unwrap();
    rig.release();
    wait_until(|| rig.lines("started").len() == 6);

    rig.write("home/imported.yaml", &format!("{IMPORTED}# changed\n"));
    assert_contains(&stderr_of(&rig.run()), "have changed since");
    rig.write("home/imported.yaml", IMPORTED);
    let output = rig.run();

    assert_exit_code(&output, 0);
    assert_contains(&stderr_of(&output), "attached to the Job");
    assert_contains(&stderr_of(&output), "w: 6 of 6 rounds passed");
    assert_eq!(rig.rounds(), each_round_once("passed"));
    assert_eq!(rig.lines("started").len(), 6);
}

#[test]
fn a_stop_deletes_the_job() {
    let rig = Rig::new();
    let joinder = rig.start_and_hold();

    send_signal(&joinder.id().to_string(), Signal::SIGINT);

    assert_exit_code(&joinder.wait_with_output().unwrap(), 130);
    assert!(!rig.has_job());
    assert_eq!(rig.rounds().len(), 2);
}

#[test]
fn cases_that_no_pod_reports_make_the_run_inconclusive() {
    let rig = Rig::new();
    let joinder = rig.start_and_hold();

    fs::remove_file(rig.path("cluster/job")).unwrap();
    for pod in ["cluster/pod-0-0.pid", "cluster/pod-1-0.pid"] {
        send_signal(&rig.lines(pod)[0], Signal::SIGTERM);
    }
    let output = joinder.wait_with_output().unwrap();

    assert_exit_code(&output, 102);
    assert_contains(&stderr_of(&output), "4 of 6 cases have no result");
}

#[test]
fn pods_that_cannot_start_give_one_error_and_leave_no_job() {
    let waiting = json!({"waiting": {"reason": "ImagePullBackOff", "message": "not found"}});
    let no_image = json!({"phase": "Pending", "containerStatuses": [{"name": "joinder", "image": "mine:1", "state": waiting}]});
    let no_machine = json!({"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "message": "Insufficient cpu"}]});

    for (file, content, expected) in [
        (
            "denied",
            "delete jobs\ncreate pods --subresource=exec".to_owned(),
            ": delete jobs, create pods/exec",
        ),
        (
            "refusal",
            "violates PodSecurity".to_owned(),
            "refuses the pods: violates PodSecurity",
        ),
        (
            "pod-status",
            no_image.to_string(),
            "cannot pull the image mine:1: not found",
        ),
        (
            "pod-status",
            no_machine.to_string(),
            "no machine has taken a pod in 1.0s: Insufficient cpu",
        ),
    ] {
        let rig = Rig::new();
        rig.write(&format!("cluster/{file}"), &content);

        let output = rig.command().arg("--pod-timeout=1s").output().unwrap();

        assert_exit_code(&output, 4);
        assert_contains(&stderr_of(&output), expected);
        assert_eq!(stderr_of(&output).matches("error:").count(), 1);
        assert!(!rig.has_job());
    }
}

#[test]
fn a_dry_run_prints_a_job_that_is_accepted_as_a_template() {
    let rig = Rig::new();
    let printed = stdout_of(
        &rig.command_without_image()
            .args(["--dry-run", "--pod-image", "mine:1"])
            .output()
            .unwrap(),
    );
    rig.write("home/job.yaml", &printed);

    let again = rig
        .command_without_image()
        .args(["--dry-run", "--pod-template", "job.yaml"])
        .output()
        .unwrap();

    let [first, second]: [Value; 2] =
        [printed, stdout_of(&again)].map(|text| serde_saphyr::from_str(&text).unwrap());
    assert_eq!(first["spec"], second["spec"]);
    assert_eq!(first["spec"]["completions"], 2);
    assert_eq!(
        first["spec"]["template"]["spec"]["containers"][0]["image"],
        "mine:1"
    );
    assert!(!rig.has_job());
}

#[test]
fn the_parts_of_a_command_have_each_round_once_and_fill_one_ledger() {
    let rig = Rig::new();

    for part in ["1/4", "2/4", "3/4", "4/4"] {
        let mut joinder = command(&[
            "run",
            "w.yaml",
            "--repeat",
            "6",
            "--artifacts",
            "out",
            "--part",
            part,
        ]);
        let output = joinder
            .current_dir(rig.path("home"))
            .env("MARKS", rig.0.path())
            .output()
            .unwrap();
        assert_exit_code(&output, 0);
    }

    assert_eq!(rig.rounds(), each_round_once("passed"));
}

#[test]
fn what_would_go_wrong_in_the_pods_is_refused_before_there_is_a_job() {
    let long_name = "n".repeat(47);
    for (flags, exit_code, expected) in [
        (["-", "-v"], 2, "can be read only once"),
        (
            ["--durations", "out/rounds.jsonl"],
            2,
            "this command appends to that file",
        ),
        (
            ["--send", "."],
            2,
            "the artifacts of this command go into that directory",
        ),
        (["--jobs", "auto"], 2, "would count the whole machine"),
        (["--ledger", "."], 4, "is no regular file"),
        (["--name", &long_name], 3, "-p2\" has 50 characters"),
    ] {
        let rig = Rig::new();

        let output = rig.command().args(flags).output().unwrap();

        assert_exit_code(&output, exit_code);
        assert_contains(&stderr_of(&output), expected);
        assert_eq!(fs::read_dir(rig.path("cluster")).unwrap().count(), 0);
    }
}

#[test]
fn pods_of_a_stock_image_get_the_running_binary() {
    let rig = Rig::new();

    let output = rig
        .command_without_image()
        .env_remove("FAKE_JOINDER")
        .output()
        .unwrap();

    assert_exit_code(&output, 0);
    assert_eq!(rig.rounds(), each_round_once("passed"));
}

#[test]
fn a_job_that_cannot_be_deleted_is_a_leftover() {
    let rig = Rig::new();
    fs::rename(rig.path("bin/kubectl"), rig.path("bin/real")).unwrap();
    let script =
        "#!/bin/sh\ncase \"$*\" in *can-i*) ;; *'delete job'*) exit 1;; esac\nexec real \"$@\"\n";
    rig.write("bin/kubectl", script);
    fs::set_permissions(rig.path("bin/kubectl"), fs::Permissions::from_mode(0o755)).unwrap();

    let output = rig.command().output().unwrap();

    assert_exit_code(&output, 101);
    assert_contains(&stderr_of(&output), "the Job may still exist");
}

#[test]
fn pods_of_another_architecture_are_refused() {
    let rig = Rig::new();
    rig.write("bin/uname", "#!/bin/sh\necho s390x\n");
    fs::set_permissions(rig.path("bin/uname"), fs::Permissions::from_mode(0o755)).unwrap();

    let output = rig.command_without_image().output().unwrap();

    assert_exit_code(&output, 4);
    assert_contains(&stderr_of(&output), "a pod runs on s390x");
    assert!(!rig.has_job());
}

#[test]
fn pods_get_the_list_of_images() {
    let rig = Rig::new();
    rig.write("home/images", "mirror.test/node:v1.36.1\n");
    rig.write(
        "home/w.yaml",
        r#"{version: 1, tasks: [{name: read, cmd: sh, args: [-c, 'grep mirror.test "$JOINDER_IMAGES"']}]}"#,
    );

    let output = rig.command().env("JOINDER_IMAGES", "images").output();

    assert_exit_code(&output.expect("joinder starts"), 0);
}
