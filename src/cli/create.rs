//! `joinder create cluster`: a cluster that is kept until it is deleted.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::anyhow;
use clap::{Args, ValueEnum};

use super::arg_parsers::{node_version, path};
use super::args::NodeArgs;
use super::kinder::{self, InvokedAs};
use super::rounds::ScheduledCase;
use super::run::{artifacts_dir, begun, report};
use super::{
    Ended, Exit, Failure, Signals, case_setup, dry_run, images, kubeconfig, stderr, stdout,
};
use crate::cluster::{Extras, Topology};
use crate::engine::label::Lifetime;
use crate::event::Event;
use crate::expect::{Expectations, NodesReady};
use crate::image::ImageProvider;
use crate::image::version::{Version, VersionRequest};
use crate::invariant::Invariants;
use crate::plan::{Plan, Step, Task};
use crate::report::Artifacts;
use crate::runner;
use crate::state::Bus;
use crate::step::{Create, Init, Join, Order};
use crate::sys::clock::Stamp;
use crate::sys::random;
use crate::sys::shell::quoted;
use crate::sys::wait::multiply_limits;
use crate::text::plain;
use crate::workflow::{ClusterSpec, Compare, EtcdSpec, Load, NodeVersion, Span};

#[expect(clippy::struct_excessive_bools, reason = "one flag each")]
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  joinder create cluster --control-plane-nodes 3\n  joinder create cluster --name b --control-plane-nodes 3 --worker-nodes 1 --order serial\n  kubectl get nodes"
)]
pub(super) struct CreateArgs {
    #[command(flatten)]
    nodes: NodeArgs,
    /// Number of control planes
    #[arg(long, value_name = "N", default_value_t = 1)]
    control_plane_nodes: u8,
    /// Number of workers
    #[arg(long, value_name = "N", default_value_t = 0)]
    worker_nodes: u8,
    /// Create a load balancer even for a single control plane
    #[arg(long)]
    external_load_balancer: bool,
    /// Kubernetes version of the node image
    #[arg(long, value_name = "VERSION")]
    kubernetes: Option<String>,
    /// etcd version of the node image, or of the external etcd
    #[arg(long, value_name = "VERSION")]
    etcd_version: Option<String>,
    /// Use another version's kubeadm and kubelet on some nodes, as in workers=v1.35.4 or cp2=v1.35.4; can be repeated
    #[arg(long, value_name = "NODES=VERSION", value_parser = node_version)]
    node_version: Vec<NodeVersion>,
    /// Order in which nodes join
    #[arg(long, value_enum, default_value_t = JoinOrder::Parallel)]
    order: JoinOrder,
    /// Run etcd in a separate container (one member, no TLS) instead of on each control plane
    #[arg(long)]
    external_etcd: bool,
    /// Mount a folder of the engine's host into the nodes; can be repeated or separated by commas
    #[arg(long, value_name = "FROM:TO[:ro]", value_delimiter = ',')]
    volume: Vec<String>,
    /// Label the containers as kind and kinder do, so that their commands find them
    #[arg(long)]
    compat: bool,
    /// Print the plan and touch nothing
    #[arg(long)]
    dry_run: bool,
    /// Create the nodes only, without running kubeadm
    #[arg(long)]
    nodes_only: bool,
    /// Add the cluster to this kubeconfig and make it the current context [default: $KUBECONFIG, else ~/.kube/config]
    #[arg(long, value_name = "FILE", value_parser = path, conflicts_with = "nodes_only")]
    kubeconfig: Option<PathBuf>,
    /// Folder for events, the kubeconfig and the logs of failures [default: $ARTIFACTS, else ./_artifacts/RUN]
    #[arg(long, value_name = "DIR")]
    artifacts: Option<PathBuf>,
    /// Also show the phases and times of each node
    #[arg(long, short)]
    verbose: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum JoinOrder {
    /// One after the other
    Serial,
    /// All in parallel
    Parallel,
}

impl CreateArgs {
    /// kinder only creates the containers.
    fn adapted(mut self, called: InvokedAs) -> Self {
        if called.is_kinder() {
            self.nodes_only = true;
            self.compat = true;
            self.nodes
                .name
                .get_or_insert_with(|| kinder::DEFAULT_NAME.to_owned());
            self.nodes.image = self.nodes.image.filter(|image| !image.is_empty());
        }
        self
    }
}

pub(super) async fn cluster(args: CreateArgs, called: InvokedAs) -> Ended {
    let args = args.adapted(called);
    multiply_limits(args.nodes.patience);
    let spec = ClusterSpec {
        kubernetes: args.kubernetes.clone(),
        etcd: EtcdSpec {
            version: args.etcd_version.clone().filter(|_| !args.external_etcd),
            ..EtcdSpec::default()
        },
        control_planes: Some(args.control_plane_nodes),
        workers: args.worker_nodes,
        load_balancer: args.external_load_balancer.then_some(true),
        versions: args.node_version.clone(),
        ..ClusterSpec::default()
    };
    args.kubernetes
        .as_deref()
        .map(VersionRequest::parse)
        .transpose()?;
    args.etcd_version
        .as_deref()
        .map(Version::etcd)
        .transpose()?;

    let mut topology = Topology::of(&spec, args.nodes.name.as_deref()).map_err(|problems| {
        Failure(
            Exit::BadCommandLine,
            problems
                .iter()
                .map(|p| format!("error: {p}"))
                .collect::<Vec<_>>()
                .join("\n"),
        )
    })?;
    topology.extras = Extras {
        compat: args.compat,
        external_etcd: None,
        binds: args.volume.clone(),
    };
    if args.external_etcd && !args.nodes_only {
        return Err(Exit::BadCommandLine.because(anyhow!(
            "--external-etcd requires --nodes-only; then run `joinder do kubeadm-init`"
        )));
    }
    let plan = Plan {
        // a cluster for manual work should contain only what its user puts there
        load: Load {
            off: true,
            ..Load::default()
        },
        // this command creates a cluster and does not test it
        invariants: Invariants::none(),
        file: format!("cluster {}", topology.name),
        tasks: tasks(&args, &topology),
        cluster: spec,
        topology,
        ..Plan::default()
    };
    if args.dry_run {
        return stdout::write(&plain(&dry_run::describe(&plan)));
    }
    let signals = Signals::listen();
    signals.end(execute(&args, plan, called, &signals).await)
}

/// The same steps as in a workflow.
fn tasks(args: &CreateArgs, topology: &Topology) -> Vec<Task> {
    let mut tasks = vec![Task::new("create", Step::Create(Create {}))];
    if !args.nodes_only {
        tasks.push(Task::new("init", Step::Init(Init {})));
        if topology.nodes.len() > 1 {
            let order = match args.order {
                JoinOrder::Serial => Order::Serial,
                JoinOrder::Parallel => Order::Parallel,
            };
            tasks.push(Task::new(
                "join",
                Step::Join(Join {
                    order,
                    ..Join::default()
                }),
            ));
        }
        let ready = NodesReady {
            ready: Compare::just(topology.nodes.len()),
            within: None,
            when: None,
        };
        let expect = Expectations {
            nodes: Some(ready),
            ..Expectations::default()
        };
        tasks.push(Task {
            expect,
            ..Task::new("ready", Step::Expect)
        });
    }
    for (at, task) in tasks.iter_mut().enumerate() {
        (task.index, task.timeout) = (at + 1, Span(case_setup::STEP_LIMIT));
    }
    tasks
}

async fn execute(args: &CreateArgs, mut plan: Plan, called: InvokedAs, signals: &Signals) -> Ended {
    let (runtime, about) = signals.engine().await?;
    let run = random::word(8)?;
    let seed = random::seed()?;
    let events = Bus::new();
    if args.external_etcd {
        super::doctor::preflight(runtime.as_ref(), &plan.topology).await?;
        let provider = ImageProvider::new(runtime.as_ref(), &signals.stop, &stderr::say)?;
        plan.topology.extras.external_etcd = Some(
            images::external_etcd(&plan, &args.nodes, args.etcd_version.as_deref(), &provider)
                .await?,
        );
    }
    let plan = &plan;
    let mut world = case_setup::world(
        plan,
        &args.nodes,
        (&run, seed),
        Lifetime::Kept,
        &runtime,
        &events,
        &signals.stop,
    )
    .await?;
    let (mut artifacts, mut file) = (None, kinder::kubeconfig_file(&plan.topology.name));
    // kinder writes no artifacts; as a task of a workflow, the workflow's folder is used
    if !called.is_kinder() {
        let dir = artifacts_dir(args.artifacts.as_deref(), &run)?;
        artifacts = Some(Artifacts::create(&dir)?);
        begun(&dir, &run);
        file = Some(dir.join("kubeconfig"));
        world.logs = Some(dir.join("nodes"));
    }
    world.kubeconfig.clone_from(&file);

    let began = Stamp::now();
    let reporter = report(&events, artifacts, args.verbose, &run, about.describe());
    let turn = ScheduledCase {
        plan: Arc::new(plan.clone()),
        round: 1,
        rounds: 1,
        seed,
    };
    events.publish(case_setup::started(
        &turn,
        &[],
        (&world.images, &args.nodes),
        (1, 1),
        "",
        String::new(),
    ));
    case_setup::warn(&world, &about);
    // Keep the cluster on success; after a failure remove it unless --retain is set.
    let mut result = runner::run(plan, &mut world, &signals.stop, true).await;
    let failed = result.failed.is_some() || signals.stop.soft.is_cancelled();
    if failed && (!args.nodes.retain || signals.is_aborted()) {
        result.left = runner::clean_up(&mut world, &signals.stop).await.is_err();
    }
    let exit = signals.or(Exit::of(&result, signals.caught()));
    events.publish(Event::RunFinished {
        exit: exit.code(),
        took: Stamp::now().since(began),
    });
    events.close();
    reporter.join_all().await;
    if !failed {
        let mut own = args.kubeconfig.clone().filter(|_| !args.nodes_only);
        if !args.nodes_only {
            let exported =
                kubeconfig::export(&plan.topology.name, own.as_deref(), false, called).await;
            if let Err(Failure(_, why)) = exported {
                stderr::say(&format!(
                    "warning: the cluster runs, but kubectl does not know it: {}",
                    why.trim_start_matches("error: ")
                ));
                own = file;
            }
        }
        stderr::say(&hint(
            &plan.topology.name,
            args.nodes_only,
            own.as_deref(),
            called,
        ));
    }
    Ok(exit)
}

/// The next commands. `kubeconfig` is the file that has the cluster, if it is not the user's usual one.
fn hint(name: &str, nodes_only: bool, kubeconfig: Option<&Path>, called: InvokedAs) -> String {
    let (program, usual) = if called.is_kinder() {
        ("kinder", kinder::DEFAULT_NAME)
    } else {
        ("joinder", crate::cluster::DEFAULT_NAME)
    };
    let option = if name == usual {
        String::new()
    } else {
        format!(" --name {name}")
    };
    let file = kubeconfig
        .map(|file| format!(" --kubeconfig {}", quoted(&file.display().to_string())))
        .unwrap_or_default();
    let first = if nodes_only {
        format!("{program} do kubeadm-init{option}\n{program} do kubeadm-join{option}")
    } else {
        format!("kubectl{file} get nodes")
    };
    format!("\n{first}\n{program} delete cluster{option}{file}")
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches;

    use super::*;
    use crate::cli::commands::{self, Cli, Command};
    use crate::cli::help;

    fn created(called: InvokedAs) -> CreateArgs {
        let matches = help::command(called)
            .try_get_matches_from(["x", "create", "cluster"])
            .expect("fine");
        let cli = Cli::from_arg_matches(&matches).expect("fine");
        let Command::Create(commands::Create::Cluster(args)) = cli.command else {
            panic!("{cli:?}")
        };
        args.adapted(called)
    }

    #[test]
    fn kinder_makes_containers_that_are_called_kind_and_nothing_in_them() {
        let (kinder, joinder) = (created(InvokedAs::Kinder), created(InvokedAs::Joinder));
        assert_eq!(
            (
                kinder.nodes_only,
                kinder.compat,
                kinder.nodes.name.as_deref()
            ),
            (true, true, Some("kind"))
        );
        assert_eq!(
            (joinder.nodes_only, joinder.compat, joinder.nodes.name),
            (false, false, None)
        );
    }
}
