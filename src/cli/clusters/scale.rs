//! `joinder scale`: adds nodes to a cluster that is kept, or removes some.

use std::path::PathBuf;

use anyhow::anyhow;
use clap::{ArgGroup, Args};

use super::kept_cluster::{
    JoinOrder, KeptClusterRun, number_tasks, plan_without_tasks, ready_task,
};
use joinder_checks::plan::{Plan, Step, Task};
use joinder_cluster::node::Role;
use joinder_cluster::{Cluster, ExistingCluster, Topology};
use joinder_frontend::args::{DisplayArgs, NameArgs};
use joinder_frontend::connect::attach_cluster;
use joinder_frontend::signals::connect_engine_unless_stopped;
use joinder_frontend::{CommandResult, EnvironmentError, Exit, Failure, Signals, stderr};
use joinder_model::state::Bus;
use joinder_model::workflow::{EtcdPlacement, Selector};
use joinder_run::runner;
use joinder_run::runner::{
    CaseOptions, CasePaths, ClusterOptions, RunFolder, ScheduledCase, parse_patience,
};
use joinder_steps::step::Scale;
use joinder_system::clock::Stamp;
use joinder_system::random;
use joinder_system::wait::set_patience_factor;

#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("size").required(true).multiple(true),
    after_help = "New nodes get the image, the binaries and the configuration of the cluster, but not the images of `joinder load`. Those with the highest numbers leave first: each is reset without being drained, and its container is removed.\n\nExamples:\n  joinder scale --control-plane-nodes 5 --worker-nodes 2\n  joinder scale --name b --worker-nodes 0"
)]
pub(crate) struct ScaleArgs {
    #[command(flatten)]
    cluster: NameArgs,
    /// Number of control-plane nodes [default: unchanged]
    #[arg(long, value_name = "N", group = "size")]
    control_plane_nodes: Option<u8>,
    /// Number of workers [default: unchanged]
    #[arg(long, value_name = "N", group = "size")]
    worker_nodes: Option<u8>,
    /// Order in which new nodes join
    #[arg(long, value_enum, default_value_t = JoinOrder::Parallel)]
    order: JoinOrder,
    /// On a slow machine, multiply all timeouts by N, including those of kubeadm and etcd
    #[arg(long, value_name = "N", value_parser = parse_patience)]
    patience: Option<u32>,
    /// Directory for events and the logs of failures [default: $ARTIFACTS, else ./_artifacts/RUN]
    #[arg(long, value_name = "DIR")]
    artifacts: Option<PathBuf>,
    #[command(flatten)]
    display: DisplayArgs,
}

impl ScaleArgs {
    fn adds_nodes_to(&self, topology: &Topology) -> bool {
        let adds_control_planes = self
            .control_plane_nodes
            .is_some_and(|wanted| wanted > topology.count_nodes(Role::ControlPlane));
        let adds_workers = self
            .worker_nodes
            .is_some_and(|wanted| wanted > topology.count_nodes(Role::Worker));
        adds_control_planes || adds_workers
    }
}

pub(crate) async fn scale(args: &ScaleArgs) -> CommandResult {
    set_patience_factor(args.patience);
    let signals = Signals::listen();
    let result = plan_and_run(args, &signals).await;
    signals.set_exit_code_on_error(result)
}

/// Does the work of `joinder scale`: reads the cluster's current size, plans the change, and carries it out. If that
/// fails, prints the command that returns to the previous size.
async fn plan_and_run(args: &ScaleArgs, signals: &Signals) -> CommandResult {
    let engine = connect_engine_unless_stopped(signals).await?;
    let name = &args.cluster.name;
    let containers = joinder_cluster::find_cluster(engine.runtime.as_ref(), name).await?;
    let cluster = attach_cluster(&engine.runtime, name).await?;
    check_can_scale(&containers, &cluster).await?;

    let topology = runner::read_topology(&containers, &cluster).await?;
    let size_before = size_flags(&topology);
    let plan = plan_scaling(args, topology)?;
    check_staying_nodes_have_joined(args, &cluster).await?;
    let Some(plan) = plan else {
        stderr::print(&format!("cluster {name} has this size already"));
        return Ok(Exit::Passed);
    };

    let run = KeptClusterRun {
        signals,
        engine,
        events: Bus::new(),
        case: ScheduledCase::single(plan, random::seed()?),
        run_id: random::run_id()?,
        cluster_options: ClusterOptions::default(),
        display: args.display.options(),
    };
    let exit = run_on_cluster(&run, args, &containers, cluster).await?;
    if exit != Exit::Passed {
        stderr::print(&format!(
            "\nThe cluster is left as it is now. To go back: joinder scale --name {name} {size_before}"
        ));
    }
    Ok(exit)
}

/// A failed join leaves a container, which would count as a node.
async fn check_staying_nodes_have_joined(
    args: &ScaleArgs,
    cluster: &Cluster,
) -> Result<(), Failure> {
    let readiness = cluster.node_readiness().await?;
    let registered = [readiness.ready, readiness.not_ready].concat();
    let sizes = [
        (
            Role::ControlPlane,
            "--control-plane-nodes",
            args.control_plane_nodes,
        ),
        (Role::Worker, "--worker-nodes", args.worker_nodes),
    ];

    let (mut unjoined, mut flags) = (Vec::new(), Vec::new());
    let mut stays_unjoined = false;
    for (role, flag, wanted) in sizes {
        let mut nodes = cluster
            .nodes
            .iter()
            .filter(|node| node.role == role)
            .enumerate();
        if let Some((earlier_count, node)) =
            nodes.find(|(_, node)| !registered.contains(&node.name))
        {
            stays_unjoined |= wanted.is_none_or(|wanted| usize::from(wanted) > earlier_count);
            unjoined.push(node.name.as_str());
            flags.push(format!("{flag} {earlier_count}"));
        }
    }
    if !stays_unjoined {
        return Ok(());
    }

    let verb = if unjoined.len() == 1 { "has" } else { "have" };
    Err(EnvironmentError(format!(
        "{} {verb} not joined the cluster; scale down first, which also removes any node with a higher number: joinder scale --name {} {}",
        unjoined.join(" and "),
        cluster.name,
        flags.join(" ")
    ))
    .into())
}

async fn check_can_scale(
    containers: &ExistingCluster,
    cluster: &Cluster,
) -> Result<(), EnvironmentError> {
    match reason_not_to_scale(containers, cluster).await {
        Some(reason) => Err(EnvironmentError(format!(
            "cannot scale cluster {:?}: {reason}",
            cluster.name
        ))),
        None => Ok(()),
    }
}

async fn reason_not_to_scale(containers: &ExistingCluster, cluster: &Cluster) -> Option<String> {
    if containers.owner.is_some() {
        return Some("it belongs to a run, which removes it at its end".to_owned());
    }
    if cluster.is_etcd_only() {
        return Some("it is etcd alone".to_owned());
    }
    if let Some(absent) = cluster.absent.first() {
        // This reads as in "joinder-worker does not run: it is exited; start its container first".
        return Some(format!("{absent}; start its container first"));
    }
    if let Err(error) = cluster.first_ready_control_plane().await {
        return Some(error.to_string());
    }
    None
}

/// Returns the flags of `joinder scale` that ask for the size of this topology.
fn size_flags(topology: &Topology) -> String {
    let control_planes = topology.count_nodes(Role::ControlPlane);
    format!(
        "--control-plane-nodes {control_planes} --worker-nodes {}",
        topology.count_nodes(Role::Worker)
    )
}

/// Plans two tasks: one that changes the cluster from `topology` to the requested size, and one that waits until all
/// nodes are Ready. Returns `None` if the cluster already has that size.
fn plan_scaling(args: &ScaleArgs, topology: Topology) -> Result<Option<Plan>, Failure> {
    let scale = Scale {
        control_planes: args.control_plane_nodes,
        workers: args.worker_nodes,
        order: args.order.into(),
    };
    let resized = scale
        .resized(&topology)
        .map_err(|error| Exit::BadCommandLine.because(anyhow!(error)))?;
    if resized.topology.nodes == topology.nodes {
        return Ok(None);
    }
    if topology.spec.etcd.external == Some(EtcdPlacement::ControlPlanes) {
        let error = anyhow!(
            "this cluster cannot be scaled, because its control-plane nodes run an external etcd; create one with `--etcd-on own-nodes`"
        );
        return Err(Exit::BadCommandLine.because(error));
    }
    let nodes_after = resized.topology.select(&Selector::all()).nodes;

    Ok(Some(Plan {
        tasks: number_tasks(vec![
            Task::new("scale", Step::Scale(scale)),
            ready_task(nodes_after.len(), None),
        ]),
        ..plan_without_tasks(topology)
    }))
}

/// Runs the planned tasks on an existing cluster, records them in an artifacts folder, and returns the exit code. The
/// cluster is kept whatever the result.
///
/// `containers` is what the engine lists for the cluster, and `cluster` has the connections to its nodes.
async fn run_on_cluster(
    run: &KeptClusterRun<'_>,
    args: &ScaleArgs,
    containers: &ExistingCluster,
    cluster: Cluster,
) -> CommandResult {
    let folder = RunFolder::choose(args.artifacts.as_deref(), &run.run_id);
    let paths = CasePaths {
        // The cluster has its kubeconfig already.
        kubeconfig: None,
        ..CasePaths::in_folder(folder.path())
    };
    let mut context = run.context_builder().build(&run.case, paths).await?;
    runner::put_cluster_into_context(&mut context, containers, cluster).await?;
    // New nodes get copies of the first node's programs. This temporary folder holds them until the function returns.
    let _programs_folder = if args.adds_nodes_to(&context.topology) {
        Some(runner::reuse_programs_of_first_node(&mut context).await?)
    } else {
        None
    };

    let started = Stamp::now();
    let recording = run.start_recording(Some(&folder), &context.images)?;
    // The nodes were created by another process, so the events do not mention them yet.
    context.cluster()?.announce_nodes(&run.events);
    let result = runner::run_case(
        &run.case.plan,
        &mut context,
        &run.signals.stop,
        CaseOptions::RETAIN,
    )
    .await;
    Ok(run.finish(recording, &result, started).await)
}
