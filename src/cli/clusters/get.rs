//! `joinder get clusters|nodes|kubeconfig`: data on standard output.

use serde_json::{Value, json};

use joinder_cluster::{ExistingCluster, ServerAddress};
use joinder_containers::engine::{Container, label};
use joinder_frontend::connect::{attach_cluster, connect_runtime};
use joinder_frontend::stdout::Printout;
use joinder_frontend::{CommandResult, InvokedAs, OutputFormat, stderr, stdout};

pub(crate) async fn list_clusters(format: OutputFormat) -> CommandResult {
    let runtime = connect_runtime().await?;
    let clusters = joinder_cluster::list_clusters(runtime.as_ref()).await?;
    if clusters.is_empty() && format.is_text() {
        stderr::print("no clusters");
    }

    let rows = clusters.iter().map(cluster_row).collect();
    let data = clusters.iter().map(cluster_json).collect();
    Printout::table(["NAME", "NODES", "STATE", "RUN"], rows, data).print(format)
}

fn cluster_row(cluster: &ExistingCluster) -> [String; 4] {
    let running = cluster
        .nodes
        .iter()
        .filter(|node| node.is_running())
        .count();
    [
        cluster.name.clone(),
        cluster.nodes.len().to_string(),
        format!("{running} running"),
        cluster.run_id.clone(),
    ]
}

fn cluster_json(cluster: &ExistingCluster) -> Value {
    let nodes: Vec<Value> = cluster.nodes.iter().map(node_json).collect();
    json!({"name": cluster.name, "run": cluster.run_id, "owner": cluster.owner, "nodes": nodes})
}

/// Prints the containers of the cluster with this name, or else of all clusters.
pub(crate) async fn list_nodes(
    name: Option<&str>,
    format: OutputFormat,
    invoked_as: InvokedAs,
) -> CommandResult {
    let runtime = connect_runtime().await?;
    let clusters = match name {
        Some(name) => vec![joinder_cluster::find_cluster(runtime.as_ref(), name).await?],
        None => joinder_cluster::list_clusters(runtime.as_ref()).await?,
    };
    let containers: Vec<Container> = clusters
        .into_iter()
        .flat_map(|cluster| containers_in_order(cluster, invoked_as))
        .collect();

    let rows = containers.iter().map(node_row).collect();
    let data = containers.iter().map(node_json).collect();
    Printout::table(["NAME", "ROLE", "STATE", "ADDRESS"], rows, data).print(format)
}

/// kinder lists the external etcd and the load balancer before the nodes, and joinder after them.
fn containers_in_order(cluster: ExistingCluster, invoked_as: InvokedAs) -> Vec<Container> {
    let ExistingCluster {
        nodes,
        load_balancer,
        external_etcd,
        ..
    } = cluster;
    match invoked_as {
        InvokedAs::Joinder => nodes
            .into_iter()
            .chain(load_balancer)
            .chain(external_etcd)
            .collect(),
        InvokedAs::Kinder => external_etcd
            .into_iter()
            .chain(load_balancer)
            .chain(nodes)
            .collect(),
    }
}

fn node_row(node: &Container) -> [String; 4] {
    let address = joinder_cluster::advertised_address(node)
        .map(|address| address.to_string())
        .unwrap_or_default();
    [
        node.name.clone(),
        node_role(node),
        node.state.clone(),
        address,
    ]
}

fn node_json(node: &Container) -> Value {
    json!({
        "name": node.name,
        "role": node_role(node),
        "state": node.state,
        "address": joinder_cluster::advertised_address(node),
        "image": node.image,
    })
}

fn node_role(node: &Container) -> String {
    node.labels.get(label::ROLE).cloned().unwrap_or_default()
}

pub(crate) async fn print_kubeconfig(name: &str, server: ServerAddress) -> CommandResult {
    let runtime = connect_runtime().await?;
    let cluster = attach_cluster(&runtime, name).await?;
    stdout::print_verbatim(&cluster.kubeconfig(server).await?)
}
