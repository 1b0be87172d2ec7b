//! The kubelet of a control plane that has joined is configured like the first one's.

use super::comparison::{AllowedDifferences, Comparison, FieldPath};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, Unjudged};
use crate::event::inspection::{KUBELET_CONFIGS, KUBELET_FLAGS};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "same-kubelet",
    requirement: "a joined control plane's kubelet has the same settings as the first one's",
    evidence: "`config.yaml`, `instance-config.yaml` and `kubeadm-flags.env` in `/var/lib/kubelet`",
    tolerance: "names, addresses, and what configuration or patches ask for; between two versions, only flags that both have are compared",
    inconclusive_if: "the files or the cluster's `KubeletConfiguration` could not be read",
    origin: "`init` writes them from its own configuration, `join` from the one in the cluster",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

/// What kubeadm calls the kubelet's configuration in the name of a patch.
const PATCH_TARGET: &str = "kubeletconfiguration";

pub(super) type SameKubelet = AfterJoin<KubeletSettings>;

pub(super) struct KubeletSettings;

impl JoinCheck for KubeletSettings {
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;

        let mut flaws = Vec::new();
        for path in nodes.paths_on_both() {
            let mut allowed = match path {
                KUBELET_FLAGS => allowed_flags(nodes),
                _ if KUBELET_CONFIGS.contains(&path) => allowed_settings(path, nodes)?,
                _ => continue,
            };
            allowed.has_other_defaults = nodes.has_version_skew();
            flaws.extend(allowed.find_other_differences(path, nodes));
        }
        Ok(flaws)
    }
}

fn allowed_settings(path: &str, nodes: Comparison<'_>) -> Result<AllowedDifferences, Unjudged> {
    let changed_settings = nodes.changed_kubelet_settings()?;

    let mut allowed = AllowedDifferences {
        free_fields: changed_settings
            .into_iter()
            .map(|setting| setting.path)
            .collect(),
        // All nodes get one configuration, with whatever addresses are in it.
        shared_fields: vec![FieldPath::root()],
        ..AllowedDifferences::default()
    };
    allowed.add_patches(PATCH_TARGET, path, nodes);
    Ok(allowed)
}

fn allowed_flags(nodes: Comparison<'_>) -> AllowedDifferences {
    // kubeadm sets the first only on a node that is not called like its host, and takes the second from the image repository.
    let mut free_fields = vec![
        flag_path("hostname-override"),
        flag_path("pod-infra-container-image"),
    ];

    let first_args = &nodes.first.kubeadm_inputs.node.kubelet_args;
    let joined_args = &nodes.joined.kubeadm_inputs.node.kubelet_args;
    for name in first_args.keys().chain(joined_args.keys()) {
        let value_if_alike = first_args
            .get(name)
            .map(|value| nodes.with_joined_addresses(value));
        if joined_args.get(name) != value_if_alike.as_ref() {
            free_fields.push(flag_path(name));
        }
    }

    AllowedDifferences {
        free_fields,
        ..AllowedDifferences::default()
    }
}

fn flag_path(name: &str) -> FieldPath {
    FieldPath::from_segments(&["command", &format!("--{name}")])
}
