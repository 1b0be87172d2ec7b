//! The stage `takeover`: the scheduler and the controller manager of a node each lead once, and do real work.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;

use super::drilled_cluster::{Checked, DrilledCluster};
use super::last_error::add_last_error;
use super::renewal::signing_work;
use super::work::{Client, Work};
use crate::fault::{Component, list_and_signal};
use crate::step::elected_component::LeaseName;
use crate::step::{ELECTED_COMPONENTS, ElectedComponent, NotYet, Result, is_renewed_since};
use joinder_agent::Method;
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::Node;
use joinder_model::event::DRILL_OBJECT_PREFIX;
use joinder_system::clock::Stamp;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// `killed` is when the node's former instances ended.
pub(super) async fn take_over(
    drill: &DrilledCluster<'_>,
    node: &Node,
    limit: Duration,
    killed: Stamp,
) -> Result<Checked> {
    let standbys = ELECTED_COMPONENTS.iter().map(async |component| {
        let standby = Standby {
            client: Client::local_admin(drill, node),
            component,
            rivals: drill.servers_except(node),
            limit,
        };
        standby.take_over(killed).await
    });

    // Each has to resume its rivals, even if the other has failed.
    let mut checked = Checked::NotApplicable;
    for result in join_all(standbys).await {
        checked = checked.max(result?);
    }
    Ok(checked)
}

/// One instance of a component.
struct Standby<'a> {
    /// On its node.
    client: Client<'a>,
    component: &'a ElectedComponent,
    /// The nodes of the other instances.
    rivals: Vec<Arc<Node>>,
    limit: Duration,
}

impl Standby<'_> {
    async fn take_over(&self, killed: Stamp) -> Result<Checked> {
        let drill = self.client.drill;
        if !self.component.elects_leader(&drill.config) {
            let name = self.component.name();
            return Ok(drill.omit(format!(
                "no {name} took over, because the configuration turns it or its leader election off"
            )));
        }

        let result = self.lead_and_work(killed).await;
        // The former leader then finds that it has lost the Lease, and exits.
        if let Err(error) = self.signal_rivals("CONT").await {
            let name = self.component.name();
            drill
                .context
                .events
                .warn(format!("a {name} may still be paused: {error}"));
        }
        match result {
            Ok(()) => Ok(Checked::Passed),
            Err(error) => Err(add_last_error(error, self.component, [self.client.node]).await),
        }
    }

    async fn lead_and_work(&self, killed: Stamp) -> Result<()> {
        let (Client { drill, node, .. }, name) = (self.client, self.component.name());
        // Even if this one leads already, because a former leader goes on working until it has noticed that.
        self.signal_rivals("STOP").await?;

        let host_name = node.run(&["uname", "-n"], COMMAND_TIMEOUT).await?;
        let own_prefix = format!("{}_", host_name.trim());
        let leads = async || self.hand_over_lease(&own_prefix, killed).await;
        drill
            .wait_for(&format!("its {name} does not lead"), self.limit, leads)
            .await?;

        let problem = format!("its {name} leads, but does not do its work");
        self.client
            .require(Work::for_component(self.component), &problem, self.limit)
            .await?;
        if self.component.process == Component::KubeControllerManager
            && let Some(request) = signing_work(drill, node, DRILL_OBJECT_PREFIX).await?
        {
            let problem = format!("its {name} leads, but issues no usable certificate");
            self.client.require(request, &problem, self.limit).await?;
        }
        Ok(())
    }

    /// Succeeds if this instance holds the Lease, and otherwise frees that, so that nobody has to wait until it expires.
    async fn hand_over_lease(&self, own_prefix: &str, killed: Stamp) -> Result<(), NotYet> {
        let lease_name = self.component.lease(&self.client.drill.config);
        let lease = self.client.send(Method::Get, &lease_name.path()).await?;
        let holder = lease["spec"]["holderIdentity"].as_str().unwrap_or_default();
        if holder.starts_with(own_prefix) && is_renewed_since(&lease, killed.wall) {
            return Ok(());
        }

        if !holder.is_empty() {
            // The kubelet may have started a new rival since the first signal.
            self.signal_rivals("STOP").await?;
            self.clear_holder(lease_name).await?;
        }
        Err(format!(
            "it has not taken the Lease {}, which is free",
            lease_name.name
        )
        .into())
    }

    async fn clear_holder(&self, lease: LeaseName<'_>) -> Result<(), NotYet> {
        let object = json!({
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"name": lease.name},
            "spec": {"holderIdentity": ""},
        });
        let path = format!("{}?fieldManager=joinder&force=true", lease.path());
        match self
            .client
            .send(Method::Apply(object.to_string()), &path)
            .await
        {
            // Its holder is paused, so it expires by itself.
            Err(error) if !error.is_denial() => Err(error.into()),
            _ => Ok(()),
        }
    }

    async fn signal_rivals(&self, signal: &str) -> Result<(), AgentError> {
        let process = self.component.process;
        let signals = self
            .rivals
            .iter()
            .map(|node| list_and_signal(node, process, Some(signal)));
        // Each node gets the signal, even if another does not respond.
        let results = join_all(signals).await;
        results.into_iter().try_for_each(|result| result.map(drop))
    }
}
