//! `certs`: renews certificates with kubeadm, and checks that the processes use them.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{
    CaseContext, Concurrency, PlannedCluster, Prerequisite, Result, RunStep, TaskContext,
    contains_node, for_each_node, prefixed_or_empty, select_at_least_one_node,
};
use crate::fault::StepActivity;
use joinder_cluster::node::Node;
use joinder_cluster::{Cluster, Topology, url_host};
use joinder_model::workflow::{Findings, KeyPath, Selector};
use joinder_system::stop::Stop;

const COMMAND_TIMEOUT: Duration = Duration::from_mins(3);
/// How long the processes may take to start again.
const RESTART_TIMEOUT: Duration = Duration::from_mins(4);

const RENEW: &str = "kubeadm certs renew all 2>&1";
/// Stops the containers, which the kubelet starts again.
const STOP_STATIC_PODS: &str = "crictl --timeout 1m stop --timeout 10 $(crictl ps --name '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)$' -q) 2>&1";
const CHECK_SERVED_CERTIFICATES: &str = include_str!("shell/check_served_certificates.sh");

/// Renews the certificates of control-plane nodes with `kubeadm certs renew`, one node after the other, and restarts what uses them.
///
/// ```yaml
/// - {name: renew, timeout: 15m, certs: {}, expect: {lostWrites: {max: 0}, nodes: {ready: 3}}}
/// ```
///
/// Ends when the node is Ready, and its API server and etcd present the new certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Certs {
    /// Which control-plane nodes. Default: all that have joined.
    pub nodes: Option<Selector>,
}

#[async_trait(?Send)]
impl RunStep for Certs {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::Kubernetes
    }

    fn describe(&self) -> String {
        format!(
            "renew the certificates{}",
            prefixed_or_empty(" of ", self.nodes.as_ref())
        )
    }

    /// Says what `kubeadm certs renew` does that joinder can observe, and on which nodes.
    fn kubeadm_activity(&self, topology: &Topology) -> Option<StepActivity> {
        let kubeadm_nodes = match &self.nodes {
            Some(selector) => topology.select(selector).certain_nodes(),
            // By default it runs on the control planes that have joined, which are only known at run time.
            None => None,
        };
        Some(StepActivity {
            records_api_calls: true,
            kubeadm_nodes,
            ..StepActivity::default()
        })
    }

    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        let Some(nodes) = &self.nodes else { return };
        cluster.check_joined_control_planes(
            nodes,
            "the kubelet of a worker renews its certificate itself",
            &path.key("nodes"),
            findings,
        );
    }

    /// Renews the certificates of one control plane after the other, and warns of joined ones that the step leaves out.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let joined = cluster.nodes_with_api_server().await?;
        let selected = match &self.nodes {
            Some(selector) => select_at_least_one_node(&cluster, selector).await?,
            None => joined.clone(),
        };

        for_each_node(
            "certs",
            &selected,
            Concurrency::Sequential,
            task.stop,
            async |node| renew_certificates(context, &cluster, node, task.stop).await,
        )
        .await?;

        warn_of_nodes_left_out(context, &joined, &selected);
        Ok(())
    }
}

fn warn_of_nodes_left_out(context: &CaseContext, joined: &[Arc<Node>], renewed: &[Arc<Node>]) {
    let left_out: Vec<&str> = joined
        .iter()
        .map(|node| node.name.as_str())
        .filter(|name| !contains_node(renewed, name))
        .collect();
    if !left_out.is_empty() {
        context.events.warn(format!(
            "the certificates were not renewed on {}",
            left_out.join(", ")
        ));
    }
}

/// Runs `kubeadm certs renew all` on a control plane, and stops its static pods, which the kubelet then starts again with the new
/// files. Waits until they present the new certificates.
async fn renew_certificates(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    node.run_script(RENEW, &[], COMMAND_TIMEOUT).await?;

    let stop_static_pods = node.run_script(STOP_STATIC_PODS, &[], COMMAND_TIMEOUT);
    context
        .with_intended_etcd_outage(node, stop_static_pods)
        .await?;

    wait_for_new_certificates(context, cluster, node, stop).await
}

/// Waits until the node's API server and etcd present the certificates that are in its files, and the node has settled:
/// it is Ready, and so are its static pods.
async fn wait_for_new_certificates(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    let condition = format!("{} uses its new certificates", node.name);
    let address = url_host(node.address);
    let layout = node.layout().await?;
    let api_port = layout.api_port().to_string();
    let args = [&address, layout.pki_dir(), &api_port];
    context
        .wait_until(&condition, RESTART_TIMEOUT, stop, async || {
            node.run_script(CHECK_SERVED_CERTIFICATES, &args, COMMAND_TIMEOUT)
                .await?;
            Ok(cluster.check_node_settled(node).await?)
        })
        .await
}
