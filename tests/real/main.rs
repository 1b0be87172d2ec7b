//! The real thing: a container engine, node images, kubeadm and etcd. `scripts/test --all` prepares all of that. Each test begins by
//! reserving room for its clusters, whose names begin with `real-`, and are used by no other test.
//! Those whose names begin with `long_` are left to `scripts/verify long-tests`.
//!
//! `JOINDER_BIN` names the program under test; without it, cargo's own build is used.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a test looks at the program from outside, by the wall clock and the environment"
)]

#[path = "../common/assertions.rs"]
mod assertions;
mod basic;
mod bystanders;
mod capacity;
mod cluster;
mod drill;
mod engines;
mod etcd;
mod explore;
mod faults;
mod installer;
mod isolation;
mod kinder;
mod outside;
mod own_config;
mod partition;
mod published_images;
mod qualify;
mod same_name;
mod slow_network;
mod steps;
#[path = "../common/terminal.rs"]
mod terminal;
mod variant;
mod working_cluster;

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output};

use joinder_containers::engine::docker::DockerEngine;
use joinder_containers::engine::{ContainerEngine, label};
use joinder_model::record;
use joinder_run::replay::Replay;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// The program under test: a release build where `JOINDER_BIN` names one, since it is what is copied into nodes; else cargo's own.
fn binary() -> PathBuf {
    match std::env::var("JOINDER_BIN") {
        Ok(path) => PathBuf::from(path),
        Err(_) => PathBuf::from(env!("CARGO_BIN_EXE_joinder")),
    }
}

/// A command for joinder in the repository's root. It has its own `KUBECONFIG`, because `create cluster` writes to that file,
/// and its clusters are offline.
fn joinder(args: &[&str]) -> Command {
    let kubeconfig = concat!(env!("CARGO_TARGET_TMPDIR"), "/kubeconfig");

    let mut command = Command::new(binary());
    command
        .args(args)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("KUBECONFIG", kubeconfig)
        .env("JOINDER_OFFLINE", "1");
    command
}

fn run(args: &[&str]) -> Output {
    joinder(args).output().expect("joinder starts")
}

fn combined_output(output: &Output) -> String {
    format!(
        "{}\n{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    )
}

/// The same, with each row of the summary on one line.
fn unwrapped_output(output: &Output) -> String {
    let continuation = format!("\n{}", " ".repeat("INCONCLUSIVE ".len()));
    combined_output(output).replace(&continuation, " ")
}

/// Standard output, without the whitespace around it.
fn trimmed_stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

#[track_caller]
fn assert_exit_code(output: &Output, code: i32) {
    let printed = combined_output(output);
    // The reasons come first, because CI systems cut long messages.
    let reasons: Vec<&str> = printed
        .lines()
        .filter(|line| {
            ["FAIL", "INCONCLUSIVE", "error:"]
                .iter()
                .any(|start| line.starts_with(start))
        })
        .collect();

    assert_eq!(
        output.status.code(),
        Some(code),
        "{}\n\n{printed}",
        reasons.join("\n")
    );
    assert_replay_agrees(&printed);
}

/// Judges the record of each run again whose summary is in this output.
#[track_caller]
fn assert_replay_agrees(printed: &str) {
    for line in printed.lines() {
        let Some(dir) = line.strip_prefix("artifacts  ") else {
            continue;
        };
        let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join(dir.trim());
        if !record::events_file(&dir).exists() {
            continue;
        }

        let (mut replay, mut differences) = (Replay::default(), Vec::new());
        record::read_events(&dir, |entry| differences.extend(replay.apply(entry))).expect("read");
        assert_eq!(differences, [""; 0], "{}", dir.display());
    }
}

fn send_signal(child: &Child, signal: Signal) {
    let pid = i32::try_from(child.id()).expect("a process id");
    kill(Pid::from_raw(pid), signal).expect("sent");
}

/// Runs joinder, asserts that it exits with 0, and returns its standard output and standard error.
fn succeeds(args: &[&str]) -> String {
    let output = run(args);
    assert_eq!(
        output.status.code(),
        Some(0),
        "{args:?}: {}",
        combined_output(&output)
    );
    let printed = combined_output(&output);
    assert_replay_agrees(&printed);
    printed
}

/// Runs a workflow, with its artifacts in `dir`.
fn run_workflow(file: &Path, name: &str, dir: &Path, extra_args: &[&str]) -> Output {
    joinder(&["run", "--name", name])
        .args(extra_args)
        .arg("--artifacts")
        .arg(dir)
        .arg(file)
        .output()
        .expect("joinder starts")
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime")
        .block_on(work)
}

async fn engine() -> DockerEngine {
    DockerEngine::connect().await.expect("an engine")
}

/// The names of the cluster's containers, volumes and networks in the engine.
fn leftovers(cluster: &str) -> Vec<String> {
    let labels = [format!("{}={cluster}", label::CLUSTER)];
    block_on(async {
        let engine = engine().await;
        let containers = engine.list_containers(&labels).await.expect("listed");
        let volumes = engine.list_volumes(&labels).await.expect("listed");
        let networks = engine.list_networks(&labels).await.expect("listed");

        let mut names = Vec::new();
        names.extend(containers.into_iter().map(|container| container.name));
        names.extend(volumes.into_iter().map(|volume| volume.name));
        names.extend(networks.into_iter().map(|network| network.name));
        names
    })
}
