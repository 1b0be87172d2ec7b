//! Records a kubeadm that joinder has not started itself.
//!
//! While a node is watched, `wrapped_files` puts a script in the place of its kubeadm. The script starts `shim`, which runs the real
//! kubeadm and reports to `listener` in the agent. `unseen` looks for a kubeadm that gets around the script. A `visit` may do
//! without the script. Then only a kubeadm that another joinder starts is recorded, because its agent calls the shim.
//!
//! Only the file itself is on every path to kubeadm: installers call it by an absolute path, through sudo, or as a copy. kubeadm is
//! linked statically, so no library can be preloaded, and ptrace would change its timing.

mod added_flag;
mod config_input;
mod listener;
mod options;
mod report;
mod shim;
mod unseen;
mod verbose_lines;
mod visit;
mod wrapped_files;

pub use added_flag::AddedFlag;
pub(crate) use listener::watch_kubeadm;
pub use options::{KubeadmFiles, Visit};
pub(crate) use report::UNWATCHED_VARIABLE;
pub use report::{KubeadmCommand, ShimReport, config_copy_path};
pub(crate) use shim::through_shim_if_watched;
pub use shim::{INSTALLER_IMAGE_MARKER, run_shim};
pub use unseen::UnseenKubeadm;
pub(crate) use visit::visit_node;
pub use wrapped_files::SHIM_SUBCOMMAND;
