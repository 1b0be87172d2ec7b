//! `upgrade`: kubeadm's upgrade of Kubernetes and etcd, one node after the other, then all kubelets.
//!
//! An upgrade takes the new release from a node image of that version, so that it needs no special image. kubeadm upgrades etcd
//! only if the tag in its own configuration is newer, so the step writes that tag first.

mod procedure;
mod release;
mod release_files;
mod shortcuts;
mod upgrade_step;

pub use procedure::UpgradeProcedure;
pub(crate) use release::Release;
pub(crate) use release_files::import_images_of_release;
pub use upgrade_step::Upgrade;
