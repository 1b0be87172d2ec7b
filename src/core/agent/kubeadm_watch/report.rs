//! What the shim sends to the agent: one connection for each kubeadm, and one JSON object per line.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::added_flag::AddedFlag;
use joinder_model::event::upstream::kubeadm_args::KubeadmArgs;
use joinder_system::clock::Stamp;
use joinder_system::process::Pipe;

pub(super) const RUNTIME_DIR: &str = "/run/joinder";
pub(super) const SOCKET: &str = "/run/joinder/kubeadm.sock";
/// Exists if the latest watch leaves kubeadm's files alone. The shim then adds no flags.
pub(super) const UNTOUCHED_MARKER: &str = "/run/joinder/untouched";
/// With this, a shim reports nothing, as for the agent's own questions to kubeadm.
pub(crate) const UNWATCHED_VARIABLE: &str = "JOINDER_UNWATCHED";

/// How someone other than joinder has called kubeadm.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KubeadmCommand {
    pub argv: Vec<String>,
    /// Its working directory.
    pub dir: PathBuf,
}

impl KubeadmCommand {
    pub fn args(&self) -> KubeadmArgs<'_> {
        KubeadmArgs::parse(&self.argv)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShimReport {
    Started {
        pid: u32,
        time: Stamp,
        command: KubeadmCommand,
        /// `command` includes them.
        #[serde(default)]
        added_flags: Vec<AddedFlag>,
    },
    Line {
        pipe: Pipe,
        time: Stamp,
        text: String,
        /// Whether the line continues in the next piece.
        continues: bool,
    },
    /// There is no code if a signal has ended it.
    Exited { code: Option<i32> },
}

/// Where the shim keeps the `--config` file of this kubeadm for the inspection, since its caller may delete the original.
pub fn config_copy_path(pid: u32) -> String {
    format!("{RUNTIME_DIR}/kubeadm-{pid}.yaml")
}
