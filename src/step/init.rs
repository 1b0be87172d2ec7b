//! `init`: initializes the cluster, with kubeadm, or with etcd only.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::member::start_founding_members;
use super::planned_cluster::Stage;
use super::{
    KubeadmContext, PlannedCluster, Result, RunStep, StepError, TaskContext, World, create,
    init_documents,
};
use crate::agent::Call;
use crate::cluster::observe::Pace;
use crate::cluster::{Cluster, FIRST, Topology};
use crate::event::Work;
use crate::fault::FaultPoints;
use crate::kubeadm::overrides::CopyCerts;
use crate::kubeadm::{KubeadmError, phases};
use crate::sys::clock::{Stamp, human};
use crate::sys::stop::Stop;
use crate::sys::wait::{FOREVER, Patience};
use crate::workflow::{Findings, Path, Size};

/// On a slow disk, the largest preload takes two minutes.
const PRELOAD_TIMEOUT: Duration = Duration::from_mins(5);

/// Runs `kubeadm init --upload-certs` on the first control plane. Creates the nodes if no earlier task did.
///
/// ```yaml
/// - {name: init, timeout: 5m, init: {}}
/// ```
///
/// In clusters with only etcd, starts the founding members and waits until each knows a leader. From then on joinder watches etcd, and
/// `kubeconfig` in the artifacts is the administrator's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Init {}

impl RunStep for Init {
    const CHANGES_NODES: bool = true;

    fn describe(&self) -> String {
        "initialize the cluster".into()
    }

    fn fault_points(&self, _: &Topology) -> Option<FaultPoints> {
        Some(FaultPoints {
            phases: true,
            kubeadm_on: Some([FIRST].into()),
            ..FaultPoints::default()
        })
    }

    fn check(&self, path: &Path, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if cluster.is_initialized() {
            findings.wrong_with(
                path,
                "the cluster is initialized already",
                "remove this task, or add one with `delete` before it",
            );
        }

        cluster.advance_to(Stage::Initialized);
        cluster.record_joins(&[FIRST].into());
    }

    async fn run_alone(&self, context: &mut World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = create(context, task.stop).await?;
        context.watch(&cluster);

        if cluster.is_etcd_alone() {
            start_founding_members(context, &cluster, task.stop).await?;
            start_client_load(context, &cluster, task.stop).await
        } else {
            init_first_control_plane(context, &cluster, task.stop).await?;
            finish_init(context, &cluster, task.stop).await
        }
    }
}

async fn init_first_control_plane(context: &World, cluster: &Cluster, stop: &Stop) -> Result<()> {
    let shared_stop = stop.part();
    let kubeadm = KubeadmContext::new(context, cluster, &shared_stop)?;
    let first = cluster.first();
    let config = init_documents(context, cluster, first, stop)?;
    let began = Stamp::now();

    // kubeadm connects to its own API server through the load balancer, so the node must be added while kubeadm is still running.
    // If one of the two fails, it stops the other.
    let init = async {
        let result = run_init_phases(&kubeadm, cluster, &config).await;
        result.inspect_err(|_| shared_stop.soft.cancel())
    };
    let patience = Patience {
        limit: FOREVER,
        ..kubeadm.api_server_wait_options()
    };
    let admission = async {
        let result = cluster.admit(first, &patience).await;
        result.inspect_err(|_| shared_stop.soft.cancel())
    };
    match tokio::join!(init, admission) {
        // kubeadm was only waiting for the load balancer, so the load balancer's error is the cause
        (Err(StepError::Kubeadm(KubeadmError::Stopped { .. })), Err(error))
            if !stop.soft.is_cancelled() =>
        {
            return Err(error.into());
        }
        (init_result, admission_result) => {
            init_result?;
            admission_result?;
        }
    }

    context.events.worked(Work::Init, &first.name, began);
    kubeadm
        .inspect_control_plane(cluster, first, Work::Init, began)
        .await;
    kubeadm.wait_for_pod_cidr(first).await;
    Ok(())
}

/// Runs `kubeadm init`, at once or phase by phase.
async fn run_init_phases(kubeadm: &KubeadmContext, cluster: &Cluster, config: &str) -> Result<()> {
    let first = cluster.first();
    let overrides = &kubeadm.settings.kubeadm_overrides;
    let upload_certs = overrides.copy_certs == CopyCerts::Auto;
    let has_stacked_etcd = cluster.external_etcd.is_none();

    for (command, args) in phases::init(overrides.phases, upload_certs, has_stacked_etcd) {
        if command == phases::WANTS_API_SERVER {
            cluster
                .admit(first, &kubeadm.api_server_wait_options())
                .await?;
        }
        kubeadm.runner.run(first, command, config, args).await?;
    }
    Ok(())
}

/// Saves the kubeconfig of a new cluster, and starts joinder's own clients.
pub(super) async fn finish_init(context: &mut World, cluster: &Cluster, stop: &Stop) -> Result<()> {
    if let Some(file) = &context.kubeconfig {
        cluster.keep_kubeconfig(&context.run, file).await?;
    }
    start_client_load(context, cluster, stop).await
}

/// Writes the preload if the workflow has one, and starts joinder's own clients.
async fn start_client_load(context: &mut World, cluster: &Cluster, stop: &Stop) -> Result<()> {
    let Some(load) = context.load else {
        return Ok(());
    };

    if let Some(size) = load.preload {
        write_preload(context, cluster, size, stop).await?;
    }

    if let Some(observer) = &mut context.observer {
        observer.load(Pace {
            writes: load.writes(),
            reads: load.reads(),
            value_size: usize::try_from(load.value().0).unwrap_or(usize::MAX),
            run: context.run.clone(),
        });
    }
    Ok(())
}

async fn write_preload(context: &World, cluster: &Cluster, size: Size, stop: &Stop) -> Result<()> {
    let began = Stamp::now();
    let first = cluster.first();
    let agent = first.agent();
    let request = Call::Preload {
        etcd: Pace::access(first),
        prefix: format!("{}preload/", Pace::prefix(&context.run)),
        bytes: size.0,
    };

    let result = tokio::select! {
        () = stop.soft.cancelled() => return Err(StepError::Stopped),
        result = agent.ask(request, PRELOAD_TIMEOUT) => result,
    };
    result.map_err(|error| {
        StepError::Failed(format!("cannot put {size} into etcd's store: {error}"))
    })?;

    let elapsed = human(Stamp::now().since(began));
    context
        .events
        .note(format!("put {size} into etcd's store in {elapsed}"));
    Ok(())
}
