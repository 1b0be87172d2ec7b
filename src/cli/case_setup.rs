//! From a planned workflow to the environment that it runs in.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};

use super::args::NodeArgs;
use super::rounds::ScheduledCase;
use super::{EnvironmentError, Signals, UsageError, doctor, images, stderr};
use crate::cluster::node::Overrides;
use crate::cluster::{self, Images};
use crate::engine::label::Lifetime;
use crate::engine::{Engine, Runtime};
use crate::event::{CasePlan, Event};
use crate::fault::Faults;
use crate::image::ImageProvider;
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::plan::Plan;
use crate::runner;
use crate::runner::CaseResult;
use crate::state::Bus;
use crate::step::World;
use crate::sys::stop::Stop;
use crate::sys::wait::patience;

/// Time limit of each step of `create cluster`.
pub(super) const STEP_LIMIT: Duration = Duration::from_mins(15);

/// Time limit for removing a cluster.
pub(super) const REMOVAL: Duration = Duration::from_mins(2);

/// Chooses the images if the plan creates nodes, and checks the user's own binaries.
pub(super) async fn world(
    plan: &Plan,
    args: &NodeArgs,
    (run, seed): (&str, u64),
    lifetime: Lifetime,
    runtime: &Arc<dyn Runtime>,
    events: &Bus,
    stop: &Stop,
) -> anyhow::Result<World> {
    let topology = &plan.topology;
    let mut chosen = Images::default();
    if plan.makes_nodes() {
        cluster::refuse_taken(topology, runtime.as_ref()).await?;
        doctor::preflight(runtime.as_ref(), topology).await?;
        chosen = images::provide(
            plan,
            args,
            &ImageProvider::new(runtime.as_ref(), stop, &stderr::say)?,
        )
        .await?;
        if let Some(version) = &chosen.kubernetes {
            plan.supported_by(version, chosen.etcd.as_deref())
                .map_err(|why| {
                    EnvironmentError(format!(
                        "{} cannot run with the image {}: {why}",
                        plan.file, chosen.node
                    ))
                })?;
        }
    }
    if topology.etcd.is_some() && (args.kubeadm.is_some() || args.kubelet.is_some()) {
        bail!(UsageError(format!(
            "{} runs only etcd; remove --kubeadm and --kubelet",
            plan.file
        )));
    }
    for path in [&args.kubeadm, &args.kubelet, &args.etcd]
        .into_iter()
        .flatten()
    {
        check_binary(path)?;
    }
    Ok(World {
        topology: topology.clone(),
        images: chosen,
        overrides: Overrides {
            kubeadm: args.kubeadm.clone(),
            kubelet: args.kubelet.clone(),
            etcd: args.etcd.clone(),
            ..Overrides::default()
        },
        run: run.to_owned(),
        seed,
        lifetime,
        removal: REMOVAL,
        logs: None,
        kubeconfig: None,
        env: plan.env.clone(),
        load: (!plan.load.off).then_some(plan.load),
        runtime: runtime.clone(),
        events: events.clone(),
        cluster: None,
        management: None,
        observer: None,
        inspects_nodes: false,
        faults: Faults::default(),
        kubeadm_overrides: KubeadmOverrides::of(plan.cluster.kubeadm.as_deref())
            .map_err(anyhow::Error::msg)?,
    })
}

/// Runs a case. After an abort its nodes are of no use, so they are removed in spite of `retain`.
pub(super) async fn run(
    plan: &Plan,
    world: &mut World,
    signals: &Signals,
    retain: bool,
) -> CaseResult {
    let mut result = runner::run(plan, world, &signals.stop, retain).await;
    if retain && signals.is_aborted() {
        result.left = runner::clean_up(world, &signals.stop).await.is_err();
    }
    result
}

/// Warns if this machine may be too small for the nodes.
pub(super) fn warn(world: &World, engine: &Engine) {
    if !world.images.node.is_empty()
        && world.topology.etcd.is_none()
        && let Some(text) = doctor::inotify_warning(engine, world.topology.nodes.len())
    {
        world.events.warn(text);
    }
}

/// The first event of a case.
pub(super) fn started(
    turn: &ScheduledCase,
    vars: &[(String, String)],
    (images, own): (&Images, &NodeArgs),
    (index, of): (usize, usize),
    folder: &str,
    repeat: String,
) -> Event {
    let plan = &turn.plan;
    let replaced = [
        ("kubeadm", &own.kubeadm),
        ("kubelet", &own.kubelet),
        ("etcd", &own.etcd),
    ];
    Event::CaseStarted {
        index,
        of,
        round: turn.round,
        rounds: turn.rounds,
        seed: turn.seed,
        vars: vars.to_vec(),
        case: turn.name(),
        language: plan.language.version(),
        choice: plan.choice.clone(),
        repeat,
        folder: folder.to_owned(),
        file: plan.file.clone(),
        summary: plan.summary.clone(),
        tasks: plan.outline(),
        image: images.node.clone(),
        kubernetes: images.kubernetes.clone().unwrap_or_default(),
        etcd: images.etcd.clone().unwrap_or_default(),
        plan: CasePlan {
            cluster: plan.topology.name.clone(),
            max_learners: plan.topology.max_learners(),
            patience: patience(),
            replaced: replaced
                .into_iter()
                .filter(|(_, path)| path.is_some())
                .map(|(name, _)| name.to_owned())
                .collect(),
            own_image: images.is_own,
            node_image: images.used.clone().map(Box::new),
            upgrade_image: images.last_upgrade.clone().map(Box::new),
            requires_evidence: true,
            workflow: plan.workflow.clone(),
        },
    }
}

fn check_binary(path: &Path) -> anyhow::Result<()> {
    let start = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    if start.get(..4) != Some(b"\x7fELF") {
        bail!(EnvironmentError(format!(
            "{} is not a Linux program",
            path.display()
        )));
    }
    Ok(())
}
