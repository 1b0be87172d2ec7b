//! The real thing: a container engine, node images, kubeadm and etcd. `scripts/test` prepares all of that, and runs these tests one at a
//! time: clusters are heavy.
//!
//! `JOINDER_BIN` names the program under test; without it, cargo's own build is used.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a test looks at the program from outside, by the wall clock and the environment"
)]

mod cluster;
mod engines;
mod etcd;
mod faults;
mod kinder;
mod steps;
mod variant;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use joinder::engine::docker::DockerEngine;
use joinder::engine::{ContainerEngine, label};

/// The program under test: a release build where `JOINDER_BIN` names one, since it is what is copied into nodes; else cargo's own.
fn binary() -> PathBuf {
    std::env::var("JOINDER_BIN")
        .map_or_else(|_| env!("CARGO_BIN_EXE_joinder").into(), PathBuf::from)
}

fn joinder(args: &[&str]) -> Command {
    let mut command = Command::new(binary());
    // `create cluster` changes the user's kubeconfig
    command
        .args(args)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env(
            "KUBECONFIG",
            env!("CARGO_TARGET_TMPDIR").to_owned() + "/kubeconfig",
        );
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

fn succeeds(args: &[&str]) -> String {
    let output = run(args);
    assert_eq!(
        output.status.code(),
        Some(0),
        "{args:?}: {}",
        combined_output(&output)
    );
    combined_output(&output)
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

/// Names of what the engine has of a cluster. (`scripts/test` compares the whole engine before and after.)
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
