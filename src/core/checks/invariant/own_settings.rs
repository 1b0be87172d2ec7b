//! The settings and patches of the user that have a say in what an invariant checks. A violation names them, so that it is not taken for
//! a bug in kubeadm.

use std::collections::BTreeSet;

use serde_json::Value;

use joinder_cluster::kubeadm::overrides::flag_value;
use joinder_model::event::Event;
use joinder_model::event::upstream::kubeadm::is_patch_of_etcd;
use joinder_model::event::upstream::kubeadm_args::KubeadmArgs;

#[derive(Default)]
pub(super) struct OwnSettings {
    /// The `extraArgs` of etcd at the last inspection of a node.
    etcd_args: Value,
    /// The nodes whose last manifest of etcd is patched.
    patched_nodes: BTreeSet<String>,
}

impl OwnSettings {
    pub(super) fn apply(&mut self, event: &Event) {
        match event {
            Event::Inspected {
                inspection: Ok(inspection),
                ..
            } => {
                if let Ok(cluster) = &inspection.kubeadm_inputs.cluster {
                    self.etcd_args = cluster["etcd"]["local"]["extraArgs"].clone();
                }
            }
            Event::KubeadmLine { node, line, .. } if is_patch_of_etcd(line) => {
                self.patched_nodes.insert(node.clone());
            }
            Event::KubeadmStarted { node, argv, .. } if KubeadmArgs::parse(argv).is_reset() => {
                self.patched_nodes.remove(node);
            }
            _ => {}
        }
    }

    /// Says what of it concerns these flags of the node's etcd.
    pub(super) fn describe(&self, flags: &[&str], node: &str) -> Option<String> {
        let mut own_flags = flags.to_vec();
        own_flags.retain(|name| !flag_value(&self.etcd_args, name).is_null());

        let mut parts = Vec::new();
        if !own_flags.is_empty() {
            parts.push(format!(
                "your `etcd.local.extraArgs` set {}",
                own_flags.join(", ")
            ));
        }
        if !flags.is_empty() && self.patched_nodes.contains(node) {
            parts.push("your `patches` have changed etcd's manifest on that node".to_owned());
        }
        (!parts.is_empty()).then(|| parts.join(", and "))
    }
}
