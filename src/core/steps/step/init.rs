//! `init`: initializes the cluster, with kubeadm, or with etcd only.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::create::remember_cluster;
use super::member::start_founding_members;
use super::planned_cluster::Stage;
use super::{
    CaseContext, KubeadmContext, PlannedCluster, Result, RunStep, StepError, TaskContext,
    create_cluster, kubeadm_init_config,
};
use crate::fault::StepActivity;
use joinder_agent::Call;
use joinder_cluster::kubeadm::overrides::CopyCerts;
use joinder_cluster::kubeadm::{KubeadmError, phases};
use joinder_cluster::observe::LoadSettings;
use joinder_cluster::{
    Cluster, FIRST_CONTROL_PLANE, NodeSetup, PartialCluster, Topology, member_list,
};
use joinder_model::event::Operation;
use joinder_model::state::{Case, TIME_TO_NEXT_USAGE};
use joinder_model::workflow::{Endpoint, Findings, KeyPath, Load, Size};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::stop::Stop;
use joinder_system::wait::{FOREVER, WaitOptions, pause};

/// On a slow disk, the largest preload takes two minutes.
const PRELOAD_TIMEOUT: Duration = Duration::from_mins(5);
const ETCD_START_TIMEOUT: Duration = Duration::from_mins(1);
const MEMBER_LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs `kubeadm init --upload-certs` on the first control-plane node. Creates the nodes if no earlier task did; kubeadm starts as soon as the first one is up.
///
/// In clusters with only etcd, starts the founding members and waits until each knows a leader. From then on joinder watches etcd, and the file
/// `kubeconfig` in the artifacts gives admin access to the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Init {}

#[async_trait(?Send)]
impl RunStep for Init {
    const CHANGES_NODES: bool = true;

    fn describe(&self) -> String {
        "initialize the cluster".into()
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        Some(StepActivity {
            records_api_calls: true,
            reports_phases: true,
            kubeadm_nodes: Some([FIRST_CONTROL_PLANE].into()),
            ..StepActivity::default()
        })
    }

    /// Reports a second `init`, and records in the planned `cluster` that it is initialized, with the first control plane in it.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if cluster.is_certainly_initialized() {
            findings.report_with_help(
                path,
                "the cluster is initialized already",
                "remove this task, or add one with `delete` before it",
            );
        }

        let topology = &cluster.topology;
        let may_have_holder = cluster.has_nodes() || !topology.spec.nodes.is_empty();
        if topology.network.endpoint == Endpoint::Own && !may_have_holder {
            findings.warn(
                path,
                "with `endpoint: own`, nothing holds the endpoint's address yet; install keepalived or kube-vip first, as `install/keepalived` does",
            );
        }

        cluster.advance_to(Stage::Initialized);
        cluster.record_joins(&[FIRST_CONTROL_PLANE].into());
    }

    /// Creates the nodes unless an earlier task did, and initializes the cluster on them.
    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let needs_nodes = context.cluster.is_none();
        let spec = &context.topology.spec;
        let has_stacked_etcd = !spec.is_etcd_only() && spec.etcd.external.is_none();
        if needs_nodes && has_stacked_etcd {
            let cluster = create_nodes_during_init(context, task.stop).await?;
            return finish_init(context, &cluster, task.stop).await;
        }

        // This returns the existing nodes if there are any.
        let cluster = create_cluster(context, task.stop).await?;
        context.start_observer(&cluster);

        if cluster.is_etcd_only() {
            start_founding_members(context, &cluster, task.stop).await?;
            start_client_load(context, &cluster, task.stop).await
        } else {
            Box::pin(start_external_etcd(context, &cluster, task.stop)).await?;
            init_first_control_plane(context, &cluster, task.stop).await?;
            finish_init(context, &cluster, task.stop).await
        }
    }
}

/// Starts the services of `etcd.external`, if the cluster has any, and waits until each member is part of a quorum.
pub(super) async fn start_external_etcd(
    context: &CaseContext,
    cluster: &Cluster,
    stop: &Stop,
) -> Result<()> {
    cluster.start_etcd_services().await?;
    for node in cluster.etcd_service_nodes() {
        let condition = format!("the service etcd on {} has a quorum", node.name);
        let has_quorum = async || {
            member_list(node, MEMBER_LIST_TIMEOUT).await?;
            Ok(())
        };
        context
            .wait_until(&condition, ETCD_START_TIMEOUT, stop, has_quorum)
            .await?;
    }
    Ok(())
}

/// Creates the first control plane, and runs `kubeadm init` on it while the other nodes are created. That saves time,
/// because kubeadm mostly waits.
async fn create_nodes_during_init(context: &mut CaseContext, stop: &Stop) -> Result<Arc<Cluster>> {
    let partial = PartialCluster::create(&context.create_options(&context.topology, stop)).await?;
    let first_node_only = remember_cluster(context, partial.cluster.clone());
    context.start_observer(&first_node_only);

    let init_stop = stop.child();
    let options = context.create_options(&context.topology, stop);
    let create_other_nodes = async {
        let result = partial.complete(&options).await;
        if result.is_err() {
            // Without the other nodes, kubeadm need not go on.
            init_stop.soft.cancel();
        }
        result
    };
    let init = init_first_control_plane(context, &first_node_only, &init_stop);
    let (creation_result, init_result) = tokio::join!(create_other_nodes, init);

    // An error of the creation is returned first: it has stopped kubeadm, whose error is then only a consequence.
    let cluster = remember_cluster(context, creation_result?);
    if let Some(observer) = &mut context.observer {
        // The observer already has the first node.
        for node in cluster.nodes.iter().skip(1) {
            observer.add_node(node);
        }
    }
    init_result?;
    Ok(cluster)
}

/// Runs `kubeadm init` on the first control plane, adds the node to the load balancer, records its files and
/// processes, and waits until it has its range of pod addresses.
async fn init_first_control_plane(
    context: &CaseContext,
    cluster: &Cluster,
    stop: &Stop,
) -> Result<()> {
    // kubeadm gets a stop of its own, which `run_init_behind_load_balancer` fires on a failure without stopping the
    // run.
    let init_stop = stop.child();
    let kubeadm = KubeadmContext::new(context, cluster, &init_stop)?;
    let first = cluster.first_node();
    let config = kubeadm_init_config(context, cluster, first, stop)?;
    let began = Stamp::now();

    run_init_behind_load_balancer(&kubeadm, cluster, &config, stop).await?;

    context
        .events
        .publish_operation(Operation::Init, &first.name, began);
    kubeadm
        .inspect_control_plane(
            cluster,
            first,
            &NodeSetup::by_joinder(Operation::Init, began),
        )
        .await;
    kubeadm.wait_for_pod_cidr(first).await;
    Ok(())
}

/// Runs `kubeadm init`, and meanwhile adds the node to the load balancer as soon as its API server is ready, because
/// kubeadm connects to its own API server through the load balancer. If one of the two fails, the other is stopped.
async fn run_init_behind_load_balancer(
    kubeadm: &KubeadmContext,
    cluster: &Cluster,
    config: &str,
    step_stop: &Stop,
) -> Result<()> {
    // kubeadm and the wait both end on this token. It is a child of `step_stop`, so cancelling it does not stop the
    // step.
    let stop_both = &kubeadm.runner.stop.soft;
    let run_init = async {
        let result = run_init_phases(kubeadm, cluster, config).await;
        result.inspect_err(|_| stop_both.cancel())
    };
    let wait_options = WaitOptions {
        limit: FOREVER,
        ..kubeadm.api_server_wait_options()
    };
    let add_to_load_balancer = async {
        let result = cluster
            .add_backend_when_ready(cluster.first_node(), &wait_options)
            .await;
        result.inspect_err(|_| stop_both.cancel())
    };
    let (init_result, load_balancer_result) = tokio::join!(run_init, add_to_load_balancer);

    // Report the error that came first. If kubeadm was stopped although the step was not, the failure of the load
    // balancer has stopped it.
    let load_balancer_failed_first =
        was_kubeadm_stopped(&init_result) && !step_stop.soft.is_cancelled();
    if load_balancer_failed_first {
        load_balancer_result?;
        init_result
    } else {
        init_result?;
        Ok(load_balancer_result?)
    }
}

fn was_kubeadm_stopped(result: &Result<()>) -> bool {
    matches!(
        result,
        Err(StepError::Kubeadm(KubeadmError::Stopped { .. }))
    )
}

/// Runs `kubeadm init`, at once or phase by phase.
async fn run_init_phases(kubeadm: &KubeadmContext, cluster: &Cluster, config: &str) -> Result<()> {
    let first = cluster.first_node();
    let overrides = &kubeadm.settings.kubeadm_overrides;
    let upload_certs = overrides.copy_certs == CopyCerts::Auto;
    let has_stacked_etcd = cluster.external_etcd.is_none();

    let invocations = phases::init_commands(
        overrides.run_phases_separately,
        upload_certs,
        has_stacked_etcd,
    );
    for phases::Invocation { command, flags } in invocations {
        // This phase reaches the API server through the load balancer, so wait until the node is in it.
        if command == phases::FIRST_PHASE_WITH_API_SERVER {
            cluster
                .add_backend_when_ready(first, &kubeadm.api_server_wait_options())
                .await?;
        }
        kubeadm
            .runner
            .run_with_config(first, command, config, flags)
            .await?;
    }
    Ok(())
}

/// Saves the kubeconfig of a new cluster, and starts joinder's own clients.
pub(super) async fn finish_init(
    context: &mut CaseContext,
    cluster: &Cluster,
    stop: &Stop,
) -> Result<()> {
    if let Some(file) = &context.kubeconfig {
        cluster.write_kubeconfig(&context.run_id, file).await?;
    }
    start_client_load(context, cluster, stop).await
}

/// Starts joinder's own clients, which keep writing to etcd and reading from it. Before that, fills etcd with the amount of data
/// that the workflow asks for in `preload`. Does nothing if the load is off.
async fn start_client_load(
    context: &mut CaseContext,
    cluster: &Cluster,
    stop: &Stop,
) -> Result<()> {
    let Some(load) = context.load else {
        return Ok(());
    };

    if let Some(size) = load.effective_preload() {
        let value_size = load.effective_preload_value_size();
        write_preload(context, cluster, size, value_size, stop).await?;
    }

    // What a new member costs is counted from the last sample before it, which must exist and include the preload.
    let is_compared =
        (context.events).read_state(|run| run.current_case.iter().any(Case::is_compared));
    if is_compared && (load.effective_preload().is_some() || cluster.is_etcd_only()) {
        pause("a sample of etcd's usage", TIME_TO_NEXT_USAGE, &stop.soft).await?;
    }

    let settings = load_settings(context, load);
    if let Some(observer) = &mut context.observer {
        observer.start_clients(settings);
    }
    Ok(())
}

pub(super) fn load_settings(context: &CaseContext, load: Load) -> LoadSettings {
    let topology = &context.topology;
    let has_external_etcd = topology.spec.etcd.external.is_some();
    LoadSettings {
        first_node_of_external_etcd: has_external_etcd.then(|| topology.nodes[0].name.clone()),
        ..LoadSettings::new(load, &context.run_id)
    }
}

/// Fills etcd with `size` bytes of data through the first node, so that later members have something to catch up with.
async fn write_preload(
    context: &CaseContext,
    cluster: &Cluster,
    size: Size,
    value_size: Size,
    stop: &Stop,
) -> Result<()> {
    let began = Stamp::now();
    let first = cluster
        .member_nodes()
        .next()
        .unwrap_or(cluster.first_node());
    let agent = first.agent();
    let request = Call::Preload {
        etcd: LoadSettings::etcd_access(first),
        prefix: format!("{}preload/", LoadSettings::key_prefix(&context.run_id)),
        bytes: size.bytes(),
        value_bytes: value_size.bytes(),
    };

    let result = tokio::select! {
        () = stop.soft.cancelled() => return Err(StepError::Stopped),
        result = agent.request(request, PRELOAD_TIMEOUT) => result,
    };
    result.map_err(|error| {
        StepError::during(format!("cannot put {size} into etcd's store"), error)
    })?;

    let elapsed = human_duration(Stamp::now().since(began));
    context
        .events
        .note(format!("put {size} into etcd's store in {elapsed}"));
    Ok(())
}
