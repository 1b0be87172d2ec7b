//! Reads the settings that a cluster hands to joining nodes, as they are now.

use std::sync::Arc;

use futures_util::future::{FutureExt, select_ok};
use serde_json::Value;

use super::flags_of_one_node::list_flags_of_one_node;
use crate::node::Node;
use crate::query::api_queries::get_body;
use joinder_model::event::failure::StoredSettings;

/// Takes the first answer of any of these nodes.
pub(super) async fn read_stored_settings(control_planes: &[Arc<Node>]) -> Option<StoredSettings> {
    control_planes.first()?;
    let reads =
        (control_planes.iter()).map(|node| Box::pin(read_from(node).map(|it| it.ok_or(()))));
    let (settings, _slower_reads) = select_ok(reads).await.ok()?;
    Some(settings)
}

async fn read_from(node: &Node) -> Option<StoredSettings> {
    let cluster = read_document(
        node,
        "kube-system",
        "kubeadm-config",
        "ClusterConfiguration",
    )
    .await?;
    let kubeconfig = read_document(node, "kube-public", "cluster-info", "kubeconfig").await;

    let url = kubeconfig
        .as_ref()
        .and_then(|it| it["clusters"][0]["cluster"]["server"].as_str());
    Some(StoredSettings {
        control_plane_endpoint: cluster["controlPlaneEndpoint"].as_str().map(str::to_owned),
        server_in_cluster_info: url.map(|url| {
            url.trim_start_matches("https://")
                .trim_end_matches('/')
                .to_owned()
        }),
        flags_of_one_node: list_flags_of_one_node(&cluster),
    })
}

/// The YAML document under one key of a `ConfigMap`.
async fn read_document(node: &Node, namespace: &str, name: &str, key: &str) -> Option<Value> {
    let path = format!("/api/v1/namespaces/{namespace}/configmaps/{name}");
    let config_map: Value = serde_json::from_str(&get_body(node, &path).await.ok()?).ok()?;
    serde_saphyr::from_str(config_map["data"][key].as_str()?).ok()
}
