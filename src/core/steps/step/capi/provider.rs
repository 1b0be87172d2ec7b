//! The infrastructure provider: a node for each Machine, from its creation to its deletion.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::cloud_init::bootstrap;
use super::management::{ListError, ManagementCluster, ObjectKind};
use super::new_version::provide_old_add_ons;
use super::objects::provisioned_status;
use crate::step::init::finish_init;
use crate::step::scale::{add_nodes, delete_container};
use crate::step::{CaseContext, KubeadmContext, Result, StepError};
use joinder_cluster::node::{Node, Role};
use joinder_system::stop::Stop;

/// What a `providerID` begins with; the node's name follows.
const PROVIDER_ID_PREFIX: &str = "joinder:///";
const JOINDER_MACHINE: &str = "joindermachine";
/// Keeps a deleted `JoinderMachine` until its node is removed.
const FINALIZER: &str = "infrastructure.cluster.x-k8s.io/joindermachine";

/// Makes and removes nodes as Cluster API's objects ask for it.
pub(super) struct Provider<'a> {
    context: &'a mut CaseContext,
    management: &'a ManagementCluster,
    provisioning_delay: Duration,
    stop: &'a Stop,
    /// One task for each node that runs its bootstrap data. Dropping the provider aborts them.
    running_bootstraps: JoinSet<Result<()>>,
    bootstrap_failures: Vec<StepError>,
    bootstraps_by_machine: BTreeMap<String, Bootstrap>,
    /// When the provider first found each Machine that needs a node.
    requested_at: BTreeMap<String, Instant>,
    /// Whether the previous pass found the control plane not initialized yet. False before the first pass.
    was_uninitialized: bool,
    /// By kind and name of the object.
    last_conditions: BTreeMap<String, Conditions>,
}

/// A bootstrap that was started.
struct Bootstrap {
    node_name: String,
    task: AbortHandle,
}

/// An object's conditions by their type: `True`, or another status with its reason.
type Conditions = BTreeMap<String, String>;

/// Whether the cluster is as its objects ask for it.
pub(super) enum Progress {
    Finished,
    Pending { reason: String },
}

/// Cluster API's objects at one moment.
struct Objects {
    clusters: Vec<Value>,
    control_planes: Vec<Value>,
    machines: Vec<Value>,
    joinder_machines: Vec<Value>,
}

impl Objects {
    async fn read(management: &ManagementCluster) -> Result<Self, ListError> {
        Ok(Self {
            clusters: management.list(ObjectKind::Cluster).await?,
            control_planes: management.list(ObjectKind::KubeadmControlPlane).await?,
            machines: management.list(ObjectKind::Machine).await?,
            joinder_machines: management.list(ObjectKind::JoinderMachine).await?,
        })
    }

    fn is_control_plane_initialized(&self) -> bool {
        self.control_planes.first().is_some_and(|object| {
            object["status"]["initialization"]["controlPlaneInitialized"] == true
        })
    }

    /// The name of the Secret with the bootstrap data for a `JoinderMachine`, once Cluster API has written it.
    fn bootstrap_secret(&self, joinder_machine: &str) -> Option<&str> {
        let owner = self
            .machines
            .iter()
            .find(|machine| machine["spec"]["infrastructureRef"]["name"] == joinder_machine)?;
        owner["spec"]["bootstrap"]["dataSecretName"].as_str()
    }

    /// Describes what Cluster API still has to do; `None` if it has finished. It has one Machine object for each node,
    /// and `replicas` counts the control planes.
    fn remaining_work(&self) -> Option<String> {
        // Nothing is left to do once the Cluster object is gone.
        let cluster = self.clusters.first()?;

        let machines = self.machines.len() as u64;
        if is_being_deleted(cluster) {
            return Some(format!(
                "{machines} Machines of the deleted Cluster are left"
            ));
        }
        let Some(control_plane) = self.control_planes.first() else {
            return Some("there is no KubeadmControlPlane".into());
        };

        // A Machine counts as available for a moment after its deletion.
        if let Some(machine) = self
            .machines
            .iter()
            .find(|machine| is_being_deleted(machine))
        {
            return Some(format!("Machine {} is being deleted", object_name(machine)));
        }

        let replicas = Replicas::of_control_plane(control_plane);
        // The counts can only be trusted once Cluster API has seen the latest change of the request.
        if is_status_current(control_plane)
            && replicas.are_as_desired()
            && machines == replicas.desired
            && self
                .machines
                .iter()
                .all(|machine| machine["spec"]["version"] == control_plane["spec"]["version"])
        {
            return None;
        }
        Some(format!(
            "{machines} Machines for {} replicas, {} available, {} up to date",
            replicas.desired, replicas.available, replicas.up_to_date
        ))
    }
}

/// The numbers of replicas in a `KubeadmControlPlane`.
struct Replicas {
    desired: u64,
    existing: u64,
    available: u64,
    up_to_date: u64,
}

impl Replicas {
    fn of_control_plane(control_plane: &Value) -> Self {
        let status = &control_plane["status"];
        Self {
            desired: control_plane["spec"]["replicas"].as_u64().unwrap_or(0),
            existing: status["replicas"].as_u64().unwrap_or(0),
            available: status["availableReplicas"].as_u64().unwrap_or(0),
            up_to_date: status["upToDateReplicas"].as_u64().unwrap_or(0),
        }
    }

    fn are_as_desired(&self) -> bool {
        self.existing == self.desired
            && self.available == self.desired
            && self.up_to_date == self.desired
    }
}

impl<'a> Provider<'a> {
    pub(super) fn new(
        context: &'a mut CaseContext,
        management: &'a ManagementCluster,
        provisioning_delay: Duration,
        stop: &'a Stop,
    ) -> Self {
        Self {
            context,
            management,
            provisioning_delay,
            stop,
            running_bootstraps: JoinSet::new(),
            bootstrap_failures: Vec::new(),
            bootstraps_by_machine: BTreeMap::new(),
            requested_at: BTreeMap::new(),
            was_uninitialized: false,
            last_conditions: BTreeMap::new(),
        }
    }

    /// Reads once which machines Cluster API wants, and removes and creates nodes to match. Returns whether the
    /// cluster is now as requested.
    pub(super) async fn reconcile(&mut self) -> Result<Progress> {
        self.management.check_managers_run().await?;
        let objects = match Objects::read(self.management).await {
            Ok(objects) => objects,
            // The next pass tries again.
            Err(error) => {
                return Ok(Progress::Pending {
                    reason: error.to_string(),
                });
            }
        };

        for object in objects.control_planes.iter().chain(&objects.machines) {
            self.report_changed_conditions(object);
        }
        self.finish_init_if_just_initialized(&objects).await?;
        self.remove_deleted_machines(&objects).await?;
        self.provision_new_machines(&objects).await?;

        self.check_bootstrap_failures(&objects).await?;
        self.progress(&objects).await
    }

    async fn remove_deleted_machines(&mut self, objects: &Objects) -> Result<()> {
        for machine in &objects.joinder_machines {
            if is_being_deleted(machine) {
                self.remove_machine(machine).await?;
            }
        }
        Ok(())
    }

    async fn provision_new_machines(&mut self, objects: &Objects) -> Result<()> {
        for machine in &objects.joinder_machines {
            if needs_node(machine) {
                self.provision_if_due(object_name(machine), objects).await?;
            }
        }
        Ok(())
    }

    /// Saves the kubeconfig and starts joinder's clients, if Cluster API has initialized the control plane since the
    /// previous call.
    async fn finish_init_if_just_initialized(&mut self, objects: &Objects) -> Result<()> {
        let is_initialized = objects.is_control_plane_initialized();
        if is_initialized && self.was_uninitialized {
            let cluster = self.context.cluster()?;
            finish_init(self.context, &cluster, self.stop).await?;
        }

        self.was_uninitialized = !is_initialized;
        Ok(())
    }

    fn collect_bootstrap_failures(&mut self) {
        while let Some(task_result) = self.running_bootstraps.try_join_next() {
            // A task has no result if it was aborted because its Machine was deleted.
            let Ok(bootstrap_result) = task_result else {
                continue;
            };
            if let Err(error) = bootstrap_result {
                self.bootstrap_failures.push(error);
            }
        }
    }

    /// Fails if kubeadm has failed on a node, and nothing will replace that node.
    async fn check_bootstrap_failures(&mut self, objects: &Objects) -> Result<()> {
        self.collect_bootstrap_failures();
        if self.bootstrap_failures.is_empty() {
            return Ok(());
        }
        // Wait until kubeadm has ended on all nodes, so that the error lists every failure.
        if !self.running_bootstraps.is_empty() {
            return Ok(());
        }

        // A health check makes Cluster API replace failed nodes. Without one, it would wait for them for ever.
        let lacks_health_check = self
            .management
            .has_no_objects(ObjectKind::MachineHealthCheck)
            .await;
        if lacks_health_check {
            return Err(StepError::Joins {
                failures: std::mem::take(&mut self.bootstrap_failures),
                node_count: objects.machines.len(),
            });
        }
        Ok(())
    }

    /// The step is finished when Cluster API has nothing left to do, no node is bootstrapping, and all containers run.
    async fn progress(&self, objects: &Objects) -> Result<Progress> {
        if let Some(reason) = objects.remaining_work() {
            return Ok(Progress::Pending { reason });
        }
        if !self.running_bootstraps.is_empty() {
            return Ok(Progress::Pending {
                reason: "a node is still bootstrapping".into(),
            });
        }

        let Some(cluster) = &self.context.cluster else {
            return Ok(Progress::Finished);
        };
        // Check the containers too: for 40 s after one has stopped, Kubernetes still reports its Node as Ready.
        for node in &cluster.nodes {
            if let Some(problem) = node.container_problem().await? {
                let reason = format!("{} {problem}, and its Machine exists", node.name);
                return Ok(Progress::Pending { reason });
            }
        }
        Ok(Progress::Finished)
    }

    /// Remembers the status conditions of a Cluster API object, and publishes a note with those that have changed since the
    /// previous pass.
    fn report_changed_conditions(&mut self, object: &Value) {
        let kind = object["kind"].as_str().unwrap_or_default();
        let title = format!("{kind} {}", object_name(object));
        let current = conditions(object);

        if let Some(previous) = self.last_conditions.get(&title) {
            let changes = describe_changes(previous, &current);
            if !changes.is_empty() {
                self.context
                    .events
                    .note(format!("{title}: {}", changes.join(", ")));
            }
        }
        self.last_conditions.insert(title, current);
    }

    /// Gives a node to the machine that Cluster API has requested under this name, and starts kubeadm there. Does
    /// nothing if it is too early; the caller tries again later.
    async fn provision_if_due(&mut self, machine: &str, objects: &Objects) -> Result<()> {
        // The step can simulate slow hardware. That delay counts from the first call for this machine.
        let requested_at = *self
            .requested_at
            .entry(machine.to_owned())
            .or_insert_with(Instant::now);
        if requested_at.elapsed() < self.provisioning_delay {
            return Ok(());
        }
        // Cluster API writes the files and commands for the node into a Secret, which may not exist yet.
        let Some(secret) = objects.bootstrap_secret(machine) else {
            return Ok(());
        };

        let node = self.find_or_create_free_node(objects).await?;
        self.assign_node(machine, &node).await?;
        let bootstrap_data = self.management.read_bootstrap_data(secret).await?;
        self.start_bootstrap(machine, node, bootstrap_data)
    }

    /// Tells Cluster API that the machine it has requested now exists as `node`, by updating its `JoinderMachine`
    /// object.
    async fn assign_node(&self, machine: &str, node: &Node) -> Result<()> {
        // The finalizer keeps Kubernetes from deleting the object before joinder has removed the node.
        let spec_patch = json!({
            "metadata": {"finalizers": [FINALIZER]},
            "spec": {"providerID": format!("{PROVIDER_ID_PREFIX}{}", node.name)},
        });
        self.management
            .patch(JOINDER_MACHINE, machine, &spec_patch)
            .await?;

        // Kubernetes only changes the status of an object in a request of its own.
        let mut status_patch = provisioned_status();
        status_patch["status"]["addresses"] = json!([
            {"type": "InternalIP", "address": node.address},
            {"type": "Hostname", "address": node.name},
        ]);
        self.management
            .patch(JOINDER_MACHINE, machine, &status_patch)
            .await
    }

    /// Starts a background task that runs the Machine's bootstrap data (a cloud-config with `kubeadm init` or `kubeadm join`) in
    /// the node.
    fn start_bootstrap(
        &mut self,
        machine: &str,
        node: Arc<Node>,
        bootstrap_data: String,
    ) -> Result<()> {
        let cluster = self.context.cluster()?;
        let events = self.context.events.clone();
        let node_name = node.name.clone();
        events.note(format!("Machine {machine} has got the node {node_name}"));

        let kubeadm = KubeadmContext::new(self.context, &cluster, self.stop)?;
        let machine_name = machine.to_owned();
        let task = self.running_bootstraps.spawn(async move {
            let result = bootstrap(&node, &cluster, kubeadm, &bootstrap_data).await;
            if let Err(error) = &result {
                events.warn(format!(
                    "the bootstrap of Machine {machine_name} failed: {error}"
                ));
            }
            result
        });

        self.bootstraps_by_machine
            .insert(machine.to_owned(), Bootstrap { node_name, task });
        Ok(())
    }

    /// Returns a control plane node that no Machine has yet. If all are taken, creates one more container.
    async fn find_or_create_free_node(&mut self, objects: &Objects) -> Result<Arc<Node>> {
        let cluster = self.context.cluster()?;
        let free_node = cluster
            .control_planes()
            .find(|node| !self.belongs_to_machine(node, objects));
        match free_node {
            Some(node) => Ok(node.clone()),
            None => self.create_control_plane_node().await,
        }
    }

    /// Creates the container for one more control plane, and adds it to the cluster.
    async fn create_control_plane_node(&mut self) -> Result<Arc<Node>> {
        let topology = &self.context.topology;
        let control_plane_count = topology.count_nodes(Role::ControlPlane) + 1;
        let worker_count = topology.count_nodes(Role::Worker);
        let grown = topology
            .resized(control_plane_count, worker_count)
            .map_err(|error| StepError::Failed(error.to_string()))?;

        let created = add_nodes(self.context, grown.topology, &grown.new_nodes, self.stop).await?;
        // `add_nodes` returns the one new node, so this error cannot occur.
        let node = created.into_iter().next().ok_or(StepError::NoCluster)?;
        provide_old_add_ons(self.context, &node, self.stop).await?;
        Ok(node)
    }

    /// Whether this node is already given to one of the machines that Cluster API has requested.
    fn belongs_to_machine(&self, node: &Node, objects: &Objects) -> bool {
        let is_assigned = objects
            .joinder_machines
            .iter()
            .filter_map(assigned_node_name)
            .any(|name| name == node.name);
        // `objects` was read earlier, and lacks the nodes that were given away since then.
        let has_started_kubeadm = self
            .bootstraps_by_machine
            .values()
            .any(|bootstrap| bootstrap.node_name == node.name);
        is_assigned || has_started_kubeadm
    }

    /// Removes the node of a `JoinderMachine` that is being deleted. Then removes the finalizer, so that Kubernetes deletes the
    /// object.
    async fn remove_machine(&mut self, joinder_machine: &Value) -> Result<()> {
        let machine = object_name(joinder_machine);
        if let Some(bootstrap) = self.bootstraps_by_machine.remove(machine) {
            bootstrap.task.abort();
        }

        if let Some(node_name) = assigned_node_name(joinder_machine) {
            self.remove_node_if_exists(machine, node_name).await?;
        }

        let remove_finalizers = json!({"metadata": {"finalizers": null}});
        self.management
            .patch(JOINDER_MACHINE, machine, &remove_finalizers)
            .await
    }

    /// Takes the node of a deleted Machine out of the load balancer, and deletes its container.
    async fn remove_node_if_exists(&mut self, machine: &str, node_name: &str) -> Result<()> {
        let Some(cluster) = self.context.cluster.clone() else {
            return Ok(());
        };
        let Some(node) = cluster.nodes.iter().find(|node| node.name == node_name) else {
            return Ok(());
        };

        cluster.remove_backend(node).await?;
        delete_container(self.context, node).await?;
        self.context.events.note(format!(
            "Machine {machine} was deleted, and {node_name} removed"
        ));
        Ok(())
    }
}

pub(super) fn object_name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

fn is_being_deleted(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

/// Whether the object's controller has written its `status` since the last change of its `spec`.
fn is_status_current(object: &Value) -> bool {
    object["status"]["observedGeneration"] == object["metadata"]["generation"]
}

fn needs_node(joinder_machine: &Value) -> bool {
    !is_being_deleted(joinder_machine) && assigned_node_name(joinder_machine).is_none()
}

/// The name of the node in the `providerID` of a Machine or `JoinderMachine`; `None` until it has got a node.
pub(super) fn assigned_node_name(machine: &Value) -> Option<&str> {
    let provider_id = machine["spec"]["providerID"].as_str()?;
    provider_id.strip_prefix(PROVIDER_ID_PREFIX)
}

/// The `status.conditions` of an object by their type.
fn conditions(object: &Value) -> Conditions {
    let mut conditions = Conditions::new();
    let Some(entries) = object["status"]["conditions"].as_array() else {
        return conditions;
    };

    for condition in entries {
        let condition_type = condition["type"].as_str().unwrap_or_default();
        conditions.insert(condition_type.to_owned(), describe_state(condition));
    }
    conditions
}

/// `True`, or another status with its reason, such as `False (NotReady)`.
fn describe_state(condition: &Value) -> String {
    let status = condition["status"].as_str().unwrap_or_default();
    if status == "True" {
        return status.to_owned();
    }
    let reason = condition["reason"].as_str().unwrap_or_default();
    format!("{status} ({reason})")
}

/// A text such as `Available True` for each condition whose state has changed. A new condition does not count as a
/// change.
fn describe_changes(previous: &Conditions, current: &Conditions) -> Vec<String> {
    let mut changes = Vec::new();
    for (condition_type, state) in current {
        if let Some(previous_state) = previous.get(condition_type)
            && previous_state != state
        {
            changes.push(format!("{condition_type} {state}"));
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A `KubeadmControlPlane` whose status is current and has these numbers of replicas.
    fn objects(
        desired: u64,
        [existing, available, up_to_date]: [u64; 3],
        machines: usize,
    ) -> Objects {
        let control_plane = json!({
            "metadata": {"generation": 2},
            "spec": {"replicas": desired},
            "status": {
                "observedGeneration": 2,
                "replicas": existing,
                "availableReplicas": available,
                "upToDateReplicas": up_to_date,
                "conditions": [],
            },
        });

        Objects {
            clusters: vec![json!({"metadata": {"name": "one"}})],
            control_planes: vec![control_plane],
            machines: vec![json!({}); machines],
            joinder_machines: Vec::new(),
        }
    }

    #[test]
    fn cluster_api_has_finished_when_all_machines_are_available_and_no_other_is_left() {
        assert_eq!(objects(3, [3, 3, 3], 3).remaining_work(), None);

        for (status, machines) in [
            ([3, 2, 3], 3),
            ([3, 3, 2], 3),
            ([3, 3, 3], 4),
            ([2, 2, 2], 2),
        ] {
            assert!(
                objects(3, status, machines).remaining_work().is_some(),
                "{status:?} {machines}"
            );
        }

        let mut upgraded = objects(3, [3, 3, 3], 3);
        upgraded.control_planes[0]["spec"]["version"] = json!("v1.37.0");
        upgraded.machines[0] = json!({"spec": {"version": "v1.37.0"}});
        assert!(upgraded.remaining_work().is_some());

        let mut shrinking = objects(3, [3, 3, 3], 3);
        shrinking.machines[1] =
            json!({"metadata": {"name": "one-b", "deletionTimestamp": "2026-12-23T00:00:00Z"}});
        assert_eq!(
            shrinking.remaining_work().as_deref(),
            Some("Machine one-b is being deleted")
        );

        let mut outdated = objects(3, [3, 3, 3], 3);
        outdated.control_planes[0]["metadata"]["generation"] = json!(3);
        assert_eq!(
            outdated.remaining_work().as_deref(),
            Some("3 Machines for 3 replicas, 3 available, 3 up to date")
        );
    }

    #[test]
    fn a_deleted_cluster_is_gone_with_its_object() {
        let mut objects = objects(3, [3, 3, 3], 2);
        objects.clusters[0]["metadata"]["deletionTimestamp"] = json!("2026-12-23T00:00:00Z");
        assert_eq!(
            objects.remaining_work().as_deref(),
            Some("2 Machines of the deleted Cluster are left")
        );

        objects.clusters.clear();
        assert_eq!(objects.remaining_work(), None);
    }
}
