//! Why a command cannot run on Kubernetes.

use std::io;
use std::path::{Path, PathBuf};

use super::pod_template::BadTemplate;

#[derive(Debug, thiserror::Error)]
pub enum PodsError {
    #[error(transparent)]
    BadTemplate(#[from] BadTemplate),
    #[error("a pod cannot find {} under this path; in the workflow, write it as a relative one", .0.display())]
    AbsolutePath(PathBuf),
    #[error(
        "this joinder is linked dynamically, so it cannot run in the pods' default image\n\
         hint: install a release, or name an image that has joinder with --pod-image"
    )]
    DynamicBinary,
    #[error(
        "a pod runs on {0}, but this joinder is built for {here}\n\
         hint: add a nodeSelector for kubernetes.io/arch with --pod-template, or name an image that has joinder with --pod-image",
        here = std::env::consts::ARCH
    )]
    OtherArchitecture(String),
    #[error("cannot run kubectl, which --on kubernetes needs: {0}")]
    NoKubectl(io::Error),
    #[error(
        "kubectl has no usable current context: {0}\nhint: choose one with `kubectl config use-context`, or set KUBECONFIG"
    )]
    NoContext(String),
    #[error("cannot reach Kubernetes with the current context of kubectl: {0}")]
    Unreachable(String),
    #[error("`kubectl {verb}` failed: {message}")]
    Kubectl { verb: String, message: String },
    #[error(
        "you may not do this in the namespace of your kubectl context: {}\n\
         hint: choose another namespace, or ask for the role in docs/guides/many-clusters.md", .0.join(", ")
    )]
    MissingRights(Vec<String>),
    #[error(
        "the Job {0} still runs this command, but its files or its pod template have changed since\n\
         hint: undo the change to attach to it, or end it: kubectl delete job {0}"
    )]
    OtherInputs(String),
    #[error("another joinder already collects the results of this command in {}", .0.display())]
    InboxInUse(PathBuf),
    #[error("{problem}\nhint: {hint}")]
    CannotStart { problem: String, hint: &'static str },
    #[error(
        "the pods have joinder {in_pod}, and this is {here}\nhint: use the joinder that has created the Job; with --pod-image, name the image of this version"
    )]
    OtherVersion { in_pod: String, here: String },
    #[error(
        "the command has failed in the pod of shard {part}, with exit code {exit_code}:\n{output}"
    )]
    FailedInPod {
        part: usize,
        exit_code: u8,
        output: String,
    },
    #[error(
        "the connection to Kubernetes is lost: {reason}\nThe Job {job} goes on, and the same command attaches to it again"
    )]
    ConnectionLost { job: String, reason: String },
    #[error("the result of a pod cannot be used: {0}")]
    UnusableResult(io::Error),
    #[error("cannot use {}", path.display())]
    File { path: PathBuf, source: io::Error },
}

impl PodsError {
    /// Returns a function for `map_err` that adds the path of the file to an I/O error.
    pub(crate) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        |source| Self::File { path, source }
    }
}
