//! The kubelet of a control plane that has joined is configured like the first one's.

use super::comparison::{Allowed, Comparison, FieldPath};
use super::{About, AfterJoin, InspectedJoin, JoinCheck, Unjudged};
use crate::event::inspection::{KUBELET_CONFIGS, KUBELET_FLAGS};

pub(super) const ABOUT: About = About {
    title: "same-kubelet",
    wanted: "a joined control plane's kubelet has the same settings as the first one's",
    evidence: "`config.yaml`, `instance-config.yaml` and `kubeadm-flags.env` in `/var/lib/kubelet`",
    tolerance: "names, addresses, and what configuration or patches ask for; between two versions, only flags that both have are compared",
    inconclusive: "the files or the cluster's `KubeletConfiguration` could not be read",
    origin: "`init` writes them from its own configuration, `join` from the one in the cluster",
    needs_inspection: true,
    ..About::USUAL
};

/// What kubeadm calls the kubelet's configuration in the name of a patch.
const PATCH_TARGET: &str = "kubeletconfiguration";

pub(super) type SameKubelet = AfterJoin<KubeletSettings>;

pub(super) struct KubeletSettings;

impl JoinCheck for KubeletSettings {
    fn flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;
        let mut flaws = Vec::new();
        for file in nodes.files_on_both() {
            let mut allowed = match file.path {
                KUBELET_FLAGS => allowed_flags(nodes),
                path if KUBELET_CONFIGS.contains(&path) => allowed_settings(path, nodes)?,
                _ => continue,
            };
            allowed.has_other_defaults = nodes.has_version_skew();
            flaws.extend(allowed.other_differences(file.path, nodes));
        }
        Ok(flaws)
    }
}

fn allowed_settings(path: &str, nodes: Comparison<'_>) -> Result<Allowed, Unjudged> {
    let changed = nodes
        .changed_kubelet_settings()?
        .into_iter()
        .map(|setting| setting.path)
        .collect();
    // all nodes get one configuration, with whatever addresses are in it
    let mut allowed = Allowed {
        free: changed,
        fixed: vec![FieldPath::default()],
        ..Allowed::default()
    };
    allowed.add_patches(PATCH_TARGET, path, nodes);
    Ok(allowed)
}

fn allowed_flags(nodes: Comparison<'_>) -> Allowed {
    let [first, joined] = [nodes.first, nodes.joined].map(|node| &node.inputs.node.kubelet_args);
    let is_asked_alike = |name: &str| {
        first
            .get(name)
            .map(|value| nodes.with_own_addresses(value))
            .as_ref()
            == joined.get(name)
    };
    let asked_differently = first
        .keys()
        .chain(joined.keys())
        .map(String::as_str)
        .filter(|name| !is_asked_alike(name));

    // kubeadm sets the first only on a node that is not called like its host, and takes the second from the image repository
    let free = asked_differently.chain(["hostname-override", "pod-infra-container-image"]);
    Allowed {
        free: free
            .map(|name| FieldPath::of(&["command", &format!("--{name}")]))
            .collect(),
        ..Allowed::default()
    }
}
