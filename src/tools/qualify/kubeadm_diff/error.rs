//! Why two builds of kubeadm could not be compared.

use std::io;
use std::path::PathBuf;

use joinder_containers::engine::EngineError;

use super::example::ScenarioId;

#[derive(Debug, thiserror::Error)]
pub enum DiffError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error("cannot run kubeadm in a container")]
    Session(#[from] io::Error),
    #[error("cannot prepare a container of {image} for kubeadm: {output}")]
    Prepare { image: String, output: String },
    #[error("{} is not a kubeadm that runs in the node image: {reason}", path.display())]
    NotKubeadm { path: PathBuf, reason: String },
    #[error("{} is kubeadm v{actual}, which does not fit Kubernetes v{expected}; {advice}", path.display())]
    WrongVersion {
        path: PathBuf,
        actual: String,
        expected: String,
        advice: String,
    },
    #[error("{} has no version stamp, from which kubeadm derives its defaults; build it with `make WHAT=cmd/kubeadm`", path.display())]
    NoStamp { path: PathBuf },
    #[error(
        "--diff needs a kubeadm that counts its statements; build it with `make WHAT=cmd/kubeadm GOFLAGS=-cover`"
    )]
    NoCoverage,
    #[error("--diff needs Go on this machine, but `go tool covdata` has failed: {0}")]
    Covdata(String),
    #[error(
        "there is no scenario {0}; copy the whole command from a page that this version of joinder has written"
    )]
    UnknownScenario(ScenarioId),
    #[error("cannot write {}", path.display())]
    WriteFile { path: PathBuf, source: io::Error },
    #[error("the built-in scenarios are invalid: {0}")]
    Scenarios(String),
    #[error("the comparison of kubeadm was stopped")]
    Stopped,
}
