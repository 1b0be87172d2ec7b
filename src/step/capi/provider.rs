//! The infrastructure provider: a node for each Machine, from its creation to its deletion.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::machine;
use super::management::Management;
use super::objects::{CONTROL_PLANE, CORE, INFRASTRUCTURE, provisioned};
use crate::cluster::node::{Node, NodeError, Role};
use crate::kubeadm::Kubeadm;
use crate::step::init::initialized;
use crate::step::scale::{create_nodes, delete_container};
use crate::step::{Result, StepError, World};
use crate::sys::stop::Stop;

/// What a `providerID` begins with; the node's name follows.
const PROVIDER: &str = "joinder:///";
const MACHINE: &str = "joindermachine";
/// Keeps a deleted `JoinderMachine` until its node is removed.
const FINALIZER: &str = "infrastructure.cluster.x-k8s.io/joindermachine";

/// Makes and removes nodes as Cluster API's objects ask for it.
pub(super) struct Provider<'a> {
    world: &'a mut World,
    management: &'a Management,
    /// How long a machine takes to be provisioned.
    delay: Duration,
    stop: &'a Stop,
    /// The bootstraps that run; they end with the provider.
    work: JoinSet<Result<()>>,
    failures: Vec<StepError>,
    /// By Machine: its node, and how to end its bootstrap.
    bootstraps: BTreeMap<String, (String, AbortHandle)>,
    first_seen: BTreeMap<String, Instant>,
    /// Did the cluster have a control plane at the last pass?
    initialized: Option<bool>,
    /// The last conditions of each object.
    reported: BTreeMap<String, BTreeMap<String, String>>,
}

/// Cluster API's objects at one moment.
struct Objects {
    clusters: Vec<Value>,
    control_planes: Vec<Value>,
    machines: Vec<Value>,
    /// The `JoinderMachine`s.
    infrastructure: Vec<Value>,
}

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

fn deleted(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

/// The node of a `JoinderMachine`.
fn node(machine: &Value) -> Option<&str> {
    machine["spec"]["providerID"]
        .as_str()?
        .strip_prefix(PROVIDER)
}

/// An object's conditions: `True`, or another status with its reason.
fn conditions(object: &Value) -> BTreeMap<String, String> {
    let text =
        |condition: &Value, key: &str| condition[key].as_str().unwrap_or_default().to_owned();
    let state = |condition: &Value| match text(condition, "status") {
        status if status == "True" => status,
        status => format!("{status} ({})", text(condition, "reason")),
    };
    object["status"]["conditions"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|condition| (text(condition, "type"), state(condition)))
        .collect()
}

impl Objects {
    async fn read(management: &Management) -> Result<Self, String> {
        Ok(Self {
            clusters: management.list(&format!("{CORE}/clusters")).await?,
            control_planes: management
                .list(&format!("{CONTROL_PLANE}/kubeadmcontrolplanes"))
                .await?,
            machines: management.list(&format!("{CORE}/machines")).await?,
            infrastructure: management
                .list(&format!("{INFRASTRUCTURE}/joindermachines"))
                .await?,
        })
    }

    /// What Cluster API still has to do; `None` if it has finished.
    fn missing(&self) -> Option<String> {
        let machines = self.machines.len();
        let cluster = self.clusters.first()?;
        if deleted(cluster) {
            return Some(format!(
                "{machines} Machines of the deleted Cluster are left"
            ));
        }
        let Some(control_plane) = self.control_planes.first() else {
            return Some("there is no KubeadmControlPlane".into());
        };
        let (spec, status) = (&control_plane["spec"], &control_plane["status"]);
        let count = |key: &str| status[key].as_u64().unwrap_or(0);
        let wanted = spec["replicas"].as_u64().unwrap_or(0);
        let (available, current) = (count("availableReplicas"), count("upToDateReplicas"));
        let observed = status["observedGeneration"] == control_plane["metadata"]["generation"];
        let done = observed
            && [count("replicas"), available, current, machines as u64]
                .iter()
                .all(|n| *n == wanted);
        (!done).then(|| format!("{machines} Machines for {wanted} replicas, {available} available, {current} up to date"))
    }
}

impl<'a> Provider<'a> {
    pub(super) fn new(
        world: &'a mut World,
        management: &'a Management,
        delay: Duration,
        stop: &'a Stop,
    ) -> Self {
        Self {
            world,
            management,
            delay,
            stop,
            work: JoinSet::new(),
            failures: Vec::new(),
            bootstraps: BTreeMap::new(),
            first_seen: BTreeMap::new(),
            initialized: None,
            reported: BTreeMap::new(),
        }
    }

    /// Does what the objects ask for; returns what is still missing.
    pub(super) async fn pass(&mut self) -> Result<Option<String>> {
        self.management.alive().await?;
        let seen = match Objects::read(self.management).await {
            Ok(seen) => seen,
            Err(why) => return Ok(Some(why)),
        };
        self.report(&seen);
        let control_plane = seen.control_planes.first().is_some_and(|object| {
            object["status"]["initialization"]["controlPlaneInitialized"] == true
        });
        if control_plane && self.initialized == Some(false) {
            let cluster = self.world.cluster()?;
            initialized(self.world, &cluster, self.stop).await?;
        }
        self.initialized = Some(control_plane);
        for machine in seen
            .infrastructure
            .iter()
            .filter(|machine| deleted(machine))
        {
            self.remove(machine).await?;
        }
        for machine in seen
            .infrastructure
            .iter()
            .filter(|machine| !deleted(machine) && node(machine).is_none())
        {
            let owner = seen.machines.iter().find(|owner| {
                owner["spec"]["infrastructureRef"]["name"].as_str() == Some(name(machine))
            });
            let secret =
                owner.and_then(|owner| owner["spec"]["bootstrap"]["dataSecretName"].as_str());
            let since = *self
                .first_seen
                .entry(name(machine).to_owned())
                .or_insert_with(Instant::now);
            if let Some(secret) = secret.filter(|_| since.elapsed() >= self.delay) {
                self.provision(name(machine), secret, &seen).await?;
            }
        }
        while let Some(ended) = self.work.try_join_next() {
            // a bootstrap that was aborted belongs to a deleted Machine
            self.failures.extend(ended.ok().and_then(Result::err));
        }
        // without a health check, Cluster API waits for these Machines for ever
        let hopeless = self.work.is_empty() && !self.failures.is_empty();
        if hopeless
            && self
                .management
                .list(&format!("{CORE}/machinehealthchecks"))
                .await
                .is_ok_and(|all| all.is_empty())
        {
            return Err(StepError::Joins {
                failures: std::mem::take(&mut self.failures),
                of: seen.machines.len(),
            });
        }
        if let Some(missing) = seen.missing() {
            return Ok(Some(missing));
        }
        if !self.work.is_empty() {
            return Ok(Some("a node is still bootstrapping".into()));
        }
        // Kubernetes notices only after 40 s that a node is gone
        for node in self.world.cluster.iter().flat_map(|cluster| &cluster.nodes) {
            if let Some(trouble) = node.trouble().await.map_err(NodeError::from)? {
                return Ok(Some(format!(
                    "{} {trouble}, and its Machine exists",
                    node.name
                )));
            }
        }
        Ok(None)
    }

    /// Reports the conditions that have changed, one line for each object.
    fn report(&mut self, seen: &Objects) {
        for object in seen.control_planes.iter().chain(&seen.machines) {
            let about = format!(
                "{} {}",
                object["kind"].as_str().unwrap_or_default(),
                name(object)
            );
            let now = conditions(object);
            let before = self
                .reported
                .insert(about.clone(), now.clone())
                .unwrap_or_default();
            // a new condition says little: nothing has happened to the object yet
            let changed = now
                .iter()
                .filter(|(kind, state)| before.get(*kind).is_some_and(|before| before != *state));
            let changed: Vec<String> = changed
                .map(|(kind, state)| format!("{kind} {state}"))
                .collect();
            if !changed.is_empty() {
                self.world
                    .events
                    .note(format!("{about}: {}", changed.join(", ")));
            }
        }
    }

    /// Makes a node for a Machine, and starts its bootstrap.
    async fn provision(&mut self, machine: &str, secret: &str, seen: &Objects) -> Result<()> {
        let node = self.free_node(seen).await?;
        let patch = json!({"metadata": {"finalizers": [FINALIZER]}, "spec": {"providerID": format!("{PROVIDER}{}", node.name)}});
        self.management.patch(MACHINE, machine, &patch).await?;
        let addresses = json!([{"type": "InternalIP", "address": node.address}, {"type": "Hostname", "address": node.name}]);
        let mut status = provisioned();
        status["status"]["addresses"] = addresses;
        self.management.patch(MACHINE, machine, &status).await?;
        let data = self.management.secret(secret).await?;
        let cluster = self.world.cluster()?;
        let events = self.world.events.clone();
        events.note(format!("Machine {machine} has got the node {}", node.name));
        let kubeadm = Kubeadm {
            events: events.clone(),
            redact: cluster.redactor(),
            stop: self.stop.clone(),
            level: self.world.kubeadm_overrides.level(),
        };
        let (about, place) = (machine.to_owned(), node.name.clone());
        let task = self.work.spawn(async move {
            machine::bootstrap(&node, &cluster, kubeadm, &data)
                .await
                .inspect_err(|why| {
                    events.warn(format!("the bootstrap of Machine {about} failed: {why}"));
                })
        });
        self.bootstraps.insert(machine.to_owned(), (place, task));
        Ok(())
    }

    /// A node that no Machine has: one that exists, or a new one.
    async fn free_node(&mut self, seen: &Objects) -> Result<Arc<Node>> {
        let taken: Vec<&str> = seen.infrastructure.iter().filter_map(node).collect();
        let cluster = self.world.cluster()?;
        let started = |node: &str| self.bootstraps.values().any(|(other, _)| other == node);
        let free = |node: &&Arc<Node>| !taken.contains(&node.name.as_str()) && !started(&node.name);
        if let Some(node) = cluster.control_planes().find(free) {
            return Ok(node.clone());
        }
        let topology = &self.world.topology;
        let more = topology.resized(
            topology.count(Role::ControlPlane) + 1,
            topology.count(Role::Worker),
        );
        let (wanted, new) = more.map_err(|e| StepError::Failed(e.to_string()))?;
        let nodes = create_nodes(self.world, wanted, &new, self.stop).await?;
        nodes.into_iter().next().ok_or(StepError::NoCluster)
    }

    /// Removes the node of a deleted Machine, then lets its object go.
    async fn remove(&mut self, machine: &Value) -> Result<()> {
        if let Some((_, task)) = self.bootstraps.remove(name(machine)) {
            task.abort();
        }
        if let (Some(cluster), Some(node)) = (self.world.cluster.clone(), node(machine))
            && let Some(node) = cluster.nodes.iter().find(|other| other.name == node)
        {
            cluster.dismiss(node).await?;
            delete_container(self.world, node).await?;
            self.world.events.note(format!(
                "Machine {} was deleted, and {} removed",
                name(machine),
                node.name
            ));
        }
        self.management
            .patch(
                MACHINE,
                name(machine),
                &json!({"metadata": {"finalizers": null}}),
            )
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A `KubeadmControlPlane` that has seen its newest version, with this status.
    fn objects(replicas: u64, [all, available, current]: [u64; 3], machines: usize) -> Objects {
        let status = json!({"observedGeneration": 2, "replicas": all, "availableReplicas": available, "upToDateReplicas": current, "conditions": []});
        Objects {
            clusters: vec![json!({"metadata": {"name": "one"}})],
            control_planes: vec![
                json!({"metadata": {"generation": 2}, "spec": {"replicas": replicas}, "status": status}),
            ],
            machines: vec![json!({}); machines],
            infrastructure: Vec::new(),
        }
    }

    #[test]
    fn cluster_api_has_finished_when_all_machines_are_available_and_no_other_is_left() {
        assert_eq!(objects(3, [3, 3, 3], 3).missing(), None);
        for (status, machines) in [
            ([3, 2, 3], 3),
            ([3, 3, 2], 3),
            ([3, 3, 3], 4),
            ([2, 2, 2], 2),
        ] {
            assert!(
                objects(3, status, machines).missing().is_some(),
                "{status:?} {machines}"
            );
        }
        let mut old = objects(3, [3, 3, 3], 3);
        old.control_planes[0]["metadata"]["generation"] = json!(3);
        assert_eq!(
            old.missing().as_deref(),
            Some("3 Machines for 3 replicas, 3 available, 3 up to date")
        );
    }

    #[test]
    fn a_deleted_cluster_is_gone_with_its_object() {
        let mut objects = objects(3, [3, 3, 3], 2);
        objects.clusters[0]["metadata"]["deletionTimestamp"] = json!("2026-12-23T00:00:00Z");
        assert_eq!(
            objects.missing().as_deref(),
            Some("2 Machines of the deleted Cluster are left")
        );
        objects.clusters.clear();
        assert_eq!(objects.missing(), None);
    }
}
