//! `init`: initializes the cluster, with kubeadm, or with etcd only.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::member::found;
use super::{
    Commands, Result, RunStep, Shape, StepError, TaskContext, World, create, init_documents,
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
use crate::workflow::{Findings, Path};

/// On a slow disk, the largest preload takes two minutes.
const PRELOAD: Duration = Duration::from_mins(5);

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

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        if cluster.initialized {
            findings.wrong_with(
                at,
                "the cluster is initialized already",
                "remove this task, or add one with `delete` before it",
            );
        }
        (cluster.created, cluster.initialized) = (true, true);
        cluster.join(&[FIRST].into());
    }

    async fn run_alone(&self, world: &mut World, task: &TaskContext<'_>) -> Result<()> {
        let stop = task.stop;
        let cluster = create(world, stop).await?;
        world.watch(&cluster);
        if cluster.is_etcd_alone() {
            found(world, &cluster, stop).await?;
            return load(world, &cluster, stop).await;
        }
        // If one of the two fails, it stops the other.
        let both = stop.part();
        let commands = Commands::of(world, &cluster, &both)?;
        let first = cluster.first();
        let document = init_documents(world, &cluster, first, stop)?;
        let began = Stamp::now();
        // kubeadm connects to its own API server through the load balancer, so the node must be added while kubeadm is still running.
        let upload = world.kubeadm_overrides.copy_certs == CopyCerts::Auto;
        let run = async {
            for (command, args) in phases::init(
                world.kubeadm_overrides.phases,
                upload,
                cluster.external_etcd.is_none(),
            ) {
                if command == phases::WANTS_API_SERVER {
                    cluster.admit(first, &commands.patience()).await?;
                }
                commands
                    .kubeadm
                    .run(first, command, &document, args)
                    .await?;
            }
            Ok::<_, StepError>(())
        };
        let run = async { run.await.inspect_err(|_| both.soft.cancel()) };
        let patience = Patience {
            limit: FOREVER,
            ..commands.patience()
        };
        let admit = async {
            cluster
                .admit(first, &patience)
                .await
                .inspect_err(|_| both.soft.cancel())
        };
        match tokio::join!(run, admit) {
            // kubeadm was only waiting for the load balancer, so the load balancer's error is the cause
            (Err(StepError::Kubeadm(KubeadmError::Stopped { .. })), Err(why))
                if !stop.soft.is_cancelled() =>
            {
                return Err(why.into());
            }
            (ran, admitted) => {
                ran?;
                admitted?;
            }
        }
        world.events.worked(Work::Init, &first.name, began);
        commands.inspect(&cluster, first, Work::Init, began).await;
        commands.wait_for_pod_cidr(first).await;
        initialized(world, &cluster, stop).await
    }
}

/// Saves the kubeconfig of a new cluster, and starts joinder's own clients.
pub(super) async fn initialized(world: &mut World, cluster: &Cluster, stop: &Stop) -> Result<()> {
    if let Some(file) = &world.kubeconfig {
        cluster.keep_kubeconfig(&world.run, file).await?;
    }
    load(world, cluster, stop).await
}

/// Writes the preload if the workflow has one, and starts joinder's own clients.
async fn load(world: &mut World, cluster: &Cluster, stop: &Stop) -> Result<()> {
    let Some(load) = world.load else {
        return Ok(());
    };
    let prefix = Pace::prefix(&world.run);
    if let Some(size) = load.preload {
        let began = Stamp::now();
        let first = cluster.first();
        let agent = first.agent();
        let call = Call::Preload {
            etcd: Pace::access(first),
            prefix: format!("{prefix}preload/"),
            bytes: size.0,
        };
        let put = tokio::select! {
            () = stop.soft.cancelled() => return Err(StepError::Stopped),
            put = agent.ask(call, PRELOAD) => put,
        };
        put.map_err(|e| StepError::Failed(format!("cannot put {size} into etcd's store: {e}")))?;
        world.events.note(format!(
            "put {size} into etcd's store in {}",
            human(Stamp::now().since(began))
        ));
    }
    let value_size = usize::try_from(load.value().0).unwrap_or(usize::MAX);
    if let Some(observer) = &mut world.observer {
        observer.load(Pace {
            writes: load.writes(),
            reads: load.reads(),
            value_size,
            run: world.run.clone(),
        });
    }
    Ok(())
}
