//! `upgrade`: kubeadm's upgrade of Kubernetes and etcd, one node after the other, then all kubelets.

mod procedure;
mod release;
mod step;

pub use procedure::UpgradeProcedure;
pub use step::Upgrade;
