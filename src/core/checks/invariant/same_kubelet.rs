//! The kubelet of a control plane that has joined is configured like the first one's.
//!
//! Reason: `init` writes them from its own configuration, `join` from the one in the cluster.

use super::comparison::{AllowedDifferences, ControlPlanePair, FieldPath};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy};
use joinder_model::event::Inspection;
use joinder_model::event::inspection::{KUBELET_CONFIGS, KUBELET_FLAGS};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node's kubelet has the same settings as the first one's",
    evidence: "`config.yaml`, `instance-config.yaml` and `kubeadm-flags.env` in `/var/lib/kubelet`",
    tolerance: "[what may differ](#what-may-differ)",
    inconclusive_if: "the files or the cluster's `KubeletConfiguration` could not be read",
    advice: "compare /var/lib/kubelet/config.yaml and kubeadm-flags.env on both nodes, and the patches of the join",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::OF_COMPARISON;

/// What kubeadm calls the kubelet's configuration in the name of a patch.
const PATCH_TARGET: &str = "kubeletconfiguration";
const SOCKET_KEY: &str = "containerRuntimeEndpoint";
const SOCKET_FLAG: &str = "container-runtime-endpoint";
/// kubeadm sets `resolvConf` to this on a node where systemd-resolved is active.
const SYSTEMD_RESOLV_CONF: &str = "/run/systemd/resolve/resolv.conf";

pub(super) type SameKubelet = AfterJoin<KubeletSettings>;

pub(super) struct KubeletSettings;

impl JoinCheck for KubeletSettings {
    /// Compares the kubelet's flags and configuration files on the joined control plane with those
    /// on the first, and describes the differences that nothing accounts for.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let nodes = join.pair_with_first_control_plane()?;

        let mut flaws = Vec::new();
        for path in nodes.files_written_on_both() {
            let mut allowed = if path == KUBELET_FLAGS {
                allowed_flag_differences(nodes)
            } else if KUBELET_CONFIGS.contains(&path) {
                allowed_config_differences(path, nodes)?
            } else {
                continue;
            };
            allowed.defaults_may_differ = nodes.has_version_skew();
            if has_right_socket(path, nodes) {
                let fields = [
                    FieldPath::from_segments(&[SOCKET_KEY]),
                    flag_path(SOCKET_FLAG),
                ];
                allowed.ignored_fields.extend(fields);
            }
            flaws.extend(allowed.find_forbidden_differences(path, nodes));
        }
        Ok(flaws)
    }
}

/// Returns how the kubelet's configuration file at `file_path` may differ between the two nodes: in the
/// settings that have changed in the cluster since `init`, and in what patches change.
fn allowed_config_differences(
    file_path: &str,
    nodes: ControlPlanePair<'_>,
) -> Result<AllowedDifferences, NoVerdict> {
    let changed_settings = nodes.changed_kubelet_settings()?;

    let mut allowed = AllowedDifferences {
        ignored_fields: changed_settings
            .into_iter()
            .map(|setting| setting.path)
            .collect(),
        // Normally each node must have its own address in a field. But all nodes get this same configuration, so any
        // field (the root includes all) may be equal on both.
        cluster_wide_fields: vec![FieldPath::root()],
        ..AllowedDifferences::default()
    };
    allowed.add_patches(PATCH_TARGET, file_path, nodes);

    let mut documents = [nodes.first, nodes.joined]
        .into_iter()
        .filter_map(|node| node.document(file_path));
    if documents.any(|document| document["resolvConf"] == SYSTEMD_RESOLV_CONF) {
        allowed
            .ignored_fields
            .push(FieldPath::from_segments(&["resolvConf"]));
    }
    Ok(allowed)
}

/// Whether this file of the joined node has the runtime's socket that the first node has, or the one that was configured.
/// If only the first node's is configured, kubeadm has detected the other, which may be any.
fn has_right_socket(path: &str, nodes: ControlPlanePair<'_>) -> bool {
    let Some((on_first, on_joined)) =
        read_socket(nodes.first, path).zip(read_socket(nodes.joined, path))
    else {
        return false;
    };
    let [for_first, for_joined] =
        [nodes.first, nodes.joined].map(|node| node.kubeadm_inputs.node.cri_socket.as_deref());

    is_same_socket(on_joined, on_first)
        || for_joined.map_or(for_first.is_some(), |configured| {
            is_same_socket(on_joined, configured)
        })
}

fn read_socket<'a>(node: &'a Inspection, path: &str) -> Option<&'a str> {
    let document = node.document(path)?;
    let prefix = format!("--{SOCKET_FLAG}=");
    let mut flags = document["command"].as_array().into_iter().flatten();
    flags
        .find_map(|flag| flag.as_str()?.strip_prefix(&prefix))
        .or(document[SOCKET_KEY].as_str())
}

/// The scheme is optional, and `/var/run` is a link to `/run`.
fn is_same_socket(left: &str, right: &str) -> bool {
    let [left, right] = [left, right].map(|url| {
        let path = url.trim_start_matches("unix://");
        path.strip_prefix("/var/run/")
            .or(path.strip_prefix("/run/"))
            .unwrap_or(path)
    });
    left == right
}

/// Returns the kubelet's flags that may differ between the two nodes: two that kubeadm derives
/// itself, and those for which the nodes have different `kubeletExtraArgs`.
fn allowed_flag_differences(nodes: ControlPlanePair<'_>) -> AllowedDifferences {
    let mut ignored_fields = vec![
        // kubeadm only sets this on a node that is not named like its host.
        flag_path("hostname-override"),
        // kubeadm derives this from the image repository.
        flag_path("pod-infra-container-image"),
    ];

    let first_args = &nodes.first.kubeadm_inputs.node.kubelet_args;
    let joined_args = &nodes.joined.kubeadm_inputs.node.kubelet_args;
    for name in first_args.keys().chain(joined_args.keys()) {
        if !is_flag_configured_alike(name, nodes) {
            ignored_fields.push(flag_path(name));
        }
    }

    AllowedDifferences {
        ignored_fields,
        ..AllowedDifferences::default()
    }
}

/// Whether the `kubeletExtraArgs` of both nodes have this flag, with the same value apart from each node's address.
fn is_flag_configured_alike(name: &str, nodes: ControlPlanePair<'_>) -> bool {
    let Some(on_first) = nodes.first.kubeadm_inputs.node.kubelet_args.get(name) else {
        return false;
    };
    let Some(on_joined) = nodes.joined.kubeadm_inputs.node.kubelet_args.get(name) else {
        return false;
    };
    nodes.with_joined_addresses(on_first) == *on_joined
}

fn flag_path(name: &str) -> FieldPath {
    FieldPath::from_segments(&["command", &format!("--{name}")])
}
