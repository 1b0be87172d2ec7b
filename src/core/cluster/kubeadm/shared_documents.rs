//! kubeadm's documents for a tool that gives the same ones to all control-plane nodes, as Cluster API does.

use serde_json::{Value, json};

use super::api_versions::remove_value;
use super::config::{
    ClusterSettings, ConfigError, IGNORED_PREFLIGHT_ERRORS, cluster_configuration,
    kube_proxy_configuration, kubelet_configuration, set_patches_dir, set_timeouts,
};
use super::overrides::{INIT_CONFIGURATION, JOIN_CONFIGURATION, KubeadmOverrides};
use super::version_rules::VersionRules;
use crate::Topology;
use crate::node::path;
use joinder_model::workflow::{NodeSettings, SelectorTerm};

/// The tool fills these in.
const CLUSTER_IDENTITY: [&str; 3] = [
    "/clusterName",
    "/kubernetesVersion",
    "/controlPlaneEndpoint",
];

/// joinder's settings with the user's patches. A name, an address or a secret is only in them if a patch has set it.
#[derive(Clone, Debug)]
pub struct SharedDocuments {
    pub cluster: Value,
    pub init: Value,
    pub join: Value,
    /// Those of the kubelet and of kube-proxy.
    pub components: [Value; 2],
}

impl SharedDocuments {
    /// `node_settings` is the workflow's `cluster.nodes`. Its patches for single joining nodes are not applied.
    pub fn new(
        settings: &ClusterSettings,
        rules: &VersionRules,
        node_settings: &[NodeSettings],
    ) -> Result<Self, ConfigError> {
        let mut cluster = cluster_configuration(settings, rules);
        for pointer in CLUSTER_IDENTITY {
            remove_value(&mut cluster, pointer);
        }
        let init = node_document(INIT_CONFIGURATION, settings, rules)?;
        let mut join = node_document(JOIN_CONFIGURATION, settings, rules)?;
        join["controlPlane"] = json!({});

        let mut for_first = [
            cluster,
            init,
            kubelet_configuration(rules),
            kube_proxy_configuration(),
        ];
        with_node_patches(settings, node_settings, selects_first)?.apply(&mut for_first);
        let mut for_others = [join];
        with_node_patches(settings, node_settings, selects_all_joining)?.apply(&mut for_others);

        let [cluster, init, components @ ..] = for_first;
        let [join] = for_others;
        Ok(Self {
            cluster,
            init,
            join,
            components,
        })
    }

    /// The entries of `cluster.nodes` that change the `JoinConfiguration` of only some control-plane nodes.
    pub fn unshared_entries(topology: &Topology) -> impl Iterator<Item = &NodeSettings> {
        topology.spec.nodes.iter().filter(|entry| {
            // The checks of the workflow report documents that cannot be read.
            let patches =
                KubeadmOverrides::from_documents(entry.kubeadm.as_deref()).unwrap_or_default();
            let changes_join = patches.patches_of_kind(JOIN_CONFIGURATION).next().is_some();
            let is_for_workers = entry
                .nodes
                .0
                .iter()
                .all(|term| matches!(term, SelectorTerm::Workers | SelectorTerm::Worker(_)));
            changes_join && !is_for_workers && !entry.nodes.0.iter().any(selects_all_joining)
        })
    }
}

fn node_document(
    kind: &str,
    settings: &ClusterSettings,
    rules: &VersionRules,
) -> Result<Value, ConfigError> {
    let mut document = json!({
        "apiVersion": rules.config_api_version(),
        "kind": kind,
        "nodeRegistration": {
            "criSocket": path::CRI_ENDPOINT,
            "ignorePreflightErrors": IGNORED_PREFLIGHT_ERRORS,
        },
    });
    set_timeouts(&mut document, settings, rules)?;
    set_patches_dir(&mut document, settings);
    Ok(document)
}

/// The cluster's patches, followed by those of the entries that have such a selector.
fn with_node_patches(
    settings: &ClusterSettings,
    node_settings: &[NodeSettings],
    is_wanted: fn(&SelectorTerm) -> bool,
) -> Result<KubeadmOverrides, ConfigError> {
    let mut overrides = settings.kubeadm_overrides.clone();
    for entry in node_settings {
        if let Some(patches) = &entry.kubeadm
            && entry.nodes.0.iter().any(is_wanted)
        {
            overrides.add_documents(patches)?;
        }
    }
    Ok(overrides)
}

fn selects_first(term: &SelectorTerm) -> bool {
    match term {
        SelectorTerm::All
        | SelectorTerm::ControlPlanes
        | SelectorTerm::First
        | SelectorTerm::ControlPlane(1) => true,
        SelectorTerm::Name(name) => name.ends_with("-control-plane-1"),
        _ => false,
    }
}

fn selects_all_joining(term: &SelectorTerm) -> bool {
    matches!(
        term,
        SelectorTerm::All | SelectorTerm::ControlPlanes | SelectorTerm::Secondaries
    )
}
