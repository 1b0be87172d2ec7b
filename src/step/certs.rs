//! `certs`: renews certificates with kubeadm, and checks that the processes use them.

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Needs, Result, RunStep, Shape, TaskContext, World, each};
use crate::cluster::node::{Node, NodeError};
use crate::cluster::select;
use crate::event::{Event, NodeChange};
use crate::sys::clock::Stamp;
use crate::workflow::{Findings, Path, Selector};

/// Time limit of one command.
const ASK: Duration = Duration::from_mins(3);
/// How long the processes may take to start again.
const BACK: Duration = Duration::from_mins(4);

const RENEW: &str = "kubeadm certs renew all 2>&1";
/// Stops the containers, which the kubelet starts again.
const RESTART: &str = "crictl --timeout 1m stop --timeout 10 $(crictl ps --name '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)$' -q) 2>&1";
/// Compares the certificates that servers present with the files.
const COMPARE: &str = r#"cd /etc/kubernetes/pki
address=$1
ports='6443 apiserver'
[ ! -e /etc/kubernetes/manifests/etcd.yaml ] || ports="$ports 2379 etcd/server 2380 etcd/peer"
set -- $ports
while [ $# -gt 0 ]; do
  served=$(curl -sk -m 5 --cert etcd/peer.crt --key etcd/peer.key -o /dev/null -w '%{certs}' "https://$address:$1/" | sed -n '/BEGIN/,/END/p;/END/q')
  if [ -z "$served" ]; then echo "port $1 does not answer"; exit 1; fi
  if [ "$served" != "$(cat "$2.crt")" ]; then echo "port $1 presents another certificate than the file $2.crt"; exit 1; fi
  shift 2
done"#;

/// Renews the certificates of control planes with `kubeadm certs renew`, one node after the other, and restarts what uses them.
///
/// ```yaml
/// - {name: renew, timeout: 15m, certs: {}, expect: {lostWrites: {max: 0}, nodes: {ready: 3}}}
/// ```
///
/// Ends when the node is Ready, and its API server and etcd present the new certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Certs {
    /// Which control planes. Default: all that have joined.
    pub nodes: Option<Selector>,
}

impl RunStep for Certs {
    fn needs(&self) -> Needs {
        Needs::Kubernetes
    }

    fn describe(&self) -> String {
        let nodes = self
            .nodes
            .as_ref()
            .map(|nodes| format!(" of {nodes}"))
            .unwrap_or_default();
        format!("renew the certificates{nodes}")
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let Some(nodes) = &self.nodes else { return };
        cluster.only_control_planes(
            nodes,
            "the kubelet of a worker renews its certificate itself",
            &at.key("nodes"),
            findings,
        );
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let joined = cluster.with_api_server().await?;
        let nodes = match &self.nodes {
            Some(selector) => select(&cluster, selector, false).await?,
            None => joined.clone(),
        };
        each("certs", &nodes, false, task.stop, async |node| {
            node.script(RENEW, &[], ASK)
                .await
                .map_err(NodeError::from)?;
            let began = Stamp::now();
            let publish = |change| {
                world.events.publish(Event::NodeChanged {
                    node: node.name.clone(),
                    change,
                })
            };
            publish(NodeChange::EtcdStopped { began });
            let restarted = node.script(RESTART, &[], ASK).await;
            publish(NodeChange::EtcdStarted);
            restarted.map_err(NodeError::from)?;
            world
                .until(
                    &format!("{} uses its new certificates", node.name),
                    BACK,
                    task.stop,
                    async || {
                        node.script(COMPARE, &[&node.address.to_string()], ASK)
                            .await
                            .map_err(|e| e.to_string())?;
                        cluster.settled(node).await
                    },
                )
                .await
        })
        .await?;
        let is_old = |node: &&Arc<Node>| !nodes.iter().any(|renewed| renewed.name == node.name);
        let old: Vec<&str> = joined
            .iter()
            .filter(is_old)
            .map(|node| node.name.as_str())
            .collect();
        if !old.is_empty() {
            world.events.warn(format!(
                "the certificates were not renewed on {}",
                old.join(", ")
            ));
        }
        Ok(())
    }
}
