//! `joinder create cluster`: a cluster that is kept until it is deleted.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, ValueEnum};

use super::arg_parsers::{parse_node_version, parse_path};
use super::args::NodeArgs;
use super::exit::describe_error;
use super::frontend::CliFrontend;
use super::run::RUN_ID_LENGTH;
use super::{
    CommandResult, Exit, Failure, InvokedAs, Signals, doctor, dry_run, kinder, kubeconfig, stderr,
    stdout,
};
use crate::cluster::{self, ClusterImages, KinderOptions, Topology};
use crate::engine::ContainerEngine;
use crate::engine::label::Lifetime;
use crate::expect::{Expectations, NodesReady};
use crate::image::ImageProvider;
use crate::image::version::{Version, VersionRequest};
use crate::invariant::Invariants;
use crate::plan::{Plan, Step, Task};
use crate::report::{ArtifactsWriter, Reporter};
use crate::runner::{
    self, CasePaths, CaseResult, CaseStart, ConnectedEngine, ContextBuilder, NodeOptions,
    Recording, RunFolder, ScheduledCase,
};
use crate::state::Bus;
use crate::step::{Create, Init, Join, Order};
use crate::sys::clock::Stamp;
use crate::sys::random;
use crate::sys::shell::quoted;
use crate::sys::stop::Stop;
use crate::sys::wait::set_patience_factor;
use crate::text::make_printable;
use crate::workflow::{Bounds, ClusterSpec, DurationSpec, EtcdSpec, Load, NodeVersion};

const STEP_TIMEOUT: Duration = Duration::from_mins(15);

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
    #[arg(long, value_name = "NODES=VERSION", value_parser = parse_node_version)]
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
    #[arg(long, value_name = "FILE", value_parser = parse_path, conflicts_with = "nodes_only")]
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
    /// If the program is called as `kinder`, sets kinder's defaults: only the containers are created, with kind's labels and the
    /// name `kind`, and an empty `--image` means the default.
    fn adapt_to(mut self, invoked_as: InvokedAs) -> Self {
        if invoked_as.is_kinder() {
            self.nodes_only = true;
            self.compat = true;
            self.nodes
                .name
                .get_or_insert_with(|| kinder::DEFAULT_CLUSTER_NAME.to_owned());
            self.nodes.image = self.nodes.image.filter(|image| !image.is_empty());
        }
        self
    }

    fn check_versions(&self) -> Result<(), Failure> {
        if let Some(version) = &self.kubernetes {
            VersionRequest::parse(version)?;
        }
        if let Some(version) = &self.etcd_version {
            Version::parse_etcd(version)?;
        }
        Ok(())
    }

    /// The `cluster` section that a workflow would have for these flags.
    fn cluster_spec(&self) -> ClusterSpec {
        let stacked_etcd_version = if self.external_etcd {
            None
        } else {
            self.etcd_version.clone()
        };
        // Without the flag, the number of control planes decides.
        let load_balancer = if self.external_load_balancer {
            Some(true)
        } else {
            None
        };

        ClusterSpec {
            kubernetes: self.kubernetes.clone(),
            etcd: EtcdSpec {
                version: stacked_etcd_version,
                ..EtcdSpec::default()
            },
            control_planes: Some(self.control_plane_nodes),
            workers: self.worker_nodes,
            load_balancer,
            versions: self.node_version.clone(),
            fast: self.nodes.fast,
            ..ClusterSpec::default()
        }
    }
}

/// Runs `joinder create cluster`: plans the cluster from the flags, and creates it, or with `--dry-run` prints the plan.
pub(super) async fn create_cluster(args: CreateArgs, invoked_as: InvokedAs) -> CommandResult {
    let args = args.adapt_to(invoked_as);
    set_patience_factor(args.nodes.patience);

    let plan = plan_cluster(&args)?;
    if args.dry_run {
        let nodes = args.nodes.options();
        runner::check_replaced_programs(&plan, &nodes)?;
        return stdout::print_text(&make_printable(&dry_run::describe_plan(&plan, &nodes)));
    }

    let signals = Signals::listen();
    let prepared = Creation::prepare(&args, plan, invoked_as, &signals).await;
    let result = match prepared {
        Ok(creation) => creation.run().await,
        Err(failure) => Err(failure),
    };
    signals.apply_to_result(result)
}

/// Turns the flags into a plan, as if they were a workflow that creates the cluster.
fn plan_cluster(args: &CreateArgs) -> Result<Plan, Failure> {
    args.check_versions()?;
    let spec = args.cluster_spec();
    let topology = plan_topology(args, &spec)?;
    if args.external_etcd && !args.nodes_only {
        return Err(Exit::BadCommandLine.because(anyhow!(
            "--external-etcd requires --nodes-only; then run `joinder do kubeadm-init`"
        )));
    }
    if args.nodes.fast && args.nodes_only {
        return Err(Exit::BadCommandLine.because(anyhow!(
            "--fast changes how kubeadm is run, but this command only creates the nodes; leave it out"
        )));
    }

    Ok(Plan {
        // joinder's clients write nothing: a cluster for manual work should contain only what its user puts there.
        load: Load {
            off: true,
            ..Load::default()
        },
        // This command creates a cluster, and does not test it.
        invariants: Invariants::none(),
        file: format!("cluster {}", topology.name),
        tasks: plan_tasks(args, topology.nodes.len()),
        cluster: spec,
        topology,
        ..Plan::default()
    })
}

/// Plans the nodes, with their names and roles. Each problem with the flags is reported on a line of its own.
fn plan_topology(args: &CreateArgs, spec: &ClusterSpec) -> Result<Topology, Failure> {
    let mut topology =
        Topology::from_spec(spec, args.nodes.name.as_deref()).map_err(|problems| {
            let lines: Vec<String> = problems
                .iter()
                .map(|problem| format!("error: {problem}"))
                .collect();
            Failure {
                exit: Exit::BadCommandLine,
                message: lines.join("\n"),
            }
        })?;

    topology.kinder = KinderOptions {
        add_kind_labels: args.compat,
        external_etcd_image: None,
        binds: args.volume.clone(),
    };
    Ok(topology)
}

/// The tasks that create the cluster: create the nodes and, unless `--nodes-only` is set, init, join, and wait until all are
/// Ready.
fn plan_tasks(args: &CreateArgs, node_count: usize) -> Vec<Task> {
    let mut tasks = Vec::new();
    // In a fast cluster `init` creates the nodes, most of them while kubeadm runs.
    if !args.nodes.fast {
        tasks.push(Task::new("create", Step::Create(Create {})));
    }
    if !args.nodes_only {
        tasks.push(Task::new("init", Step::Init(Init {})));
        if node_count > 1 {
            tasks.push(join_task(args.order));
        }
        tasks.push(ready_task(node_count));
    }

    for (task, index) in tasks.iter_mut().zip(1..) {
        task.index = index;
        task.timeout = DurationSpec(STEP_TIMEOUT);
    }
    tasks
}

fn join_task(order: JoinOrder) -> Task {
    let order = match order {
        JoinOrder::Serial => Order::Serial,
        JoinOrder::Parallel => Order::Parallel,
    };
    Task::new(
        "join",
        Step::Join(Join {
            order,
            ..Join::default()
        }),
    )
}

/// A task without a step, which only waits until all nodes are Ready.
fn ready_task(node_count: usize) -> Task {
    let all_ready = NodesReady {
        ready: Bounds::exactly(node_count),
        within: None,
        when: None,
    };
    Task {
        expect: Expectations {
            nodes: Some(all_ready),
            ..Expectations::default()
        },
        ..Task::new("ready", Step::Expect)
    }
}

/// The creation of one cluster. It runs like the only case of a workflow, and so has the same events and artifacts.
struct Creation<'a> {
    args: &'a CreateArgs,
    invoked_as: InvokedAs,
    signals: &'a Signals,
    node_options: NodeOptions,
    events: Bus,
    case: ScheduledCase,
    run_id: String,
    engine: ConnectedEngine,
}

impl<'a> Creation<'a> {
    /// Prepares to create the planned cluster: connects to the container engine and, with `--external-etcd`, gets etcd's image. No
    /// container is created yet.
    async fn prepare(
        args: &'a CreateArgs,
        mut plan: Plan,
        invoked_as: InvokedAs,
        signals: &'a Signals,
    ) -> Result<Self, Failure> {
        let engine = signals.connect_engine().await?;
        let run_id = random::word(RUN_ID_LENGTH)?;
        let seed = random::seed()?;
        if args.external_etcd {
            let image =
                provide_external_etcd(args, &plan, engine.runtime.as_ref(), &signals.stop).await?;
            plan.topology.kinder.external_etcd_image = Some(image);
        }

        Ok(Self {
            args,
            invoked_as,
            signals,
            node_options: args.nodes.options(),
            events: Bus::new(),
            case: ScheduledCase::single(plan, seed),
            run_id,
            engine,
        })
    }

    /// Gets the images, creates the cluster while its progress is shown and recorded, and returns the exit code. If the cluster is
    /// complete, adds it to the user's kubeconfig, and prints how to use it.
    async fn run(&self) -> CommandResult {
        let folder = self.artifacts_folder();
        let paths = self.log_and_kubeconfig_paths(folder.as_ref());
        let mut context = self
            .context_builder()
            .build(&self.case, paths.clone())
            .await?;
        let artifacts = match &folder {
            Some(folder) => Some(create_artifacts(folder)?),
            None => None,
        };

        let started = Stamp::now();
        let recording = self.start_recording(artifacts, &context.images);
        self.context_builder().warn_of_low_capacity(&context);

        let plan = &self.case.plan;
        let retain = self.args.nodes.retain;
        let result =
            runner::run_and_keep_on_success(plan, &mut context, &self.signals.stop, retain).await;
        let exit = self.exit_code(&result.case);
        recording
            .finish(exit.code(), Stamp::now().since(started))
            .await;

        if result.is_complete {
            let kubeconfig = paths.kubeconfig.as_deref();
            hand_over_cluster(self.args, &plan.topology.name, kubeconfig, self.invoked_as).await;
        }
        Ok(exit)
    }

    /// The folder for the events, logs and reports; `None` if the program is called as `kinder`, which writes no such files.
    fn artifacts_folder(&self) -> Option<RunFolder> {
        match self.invoked_as {
            InvokedAs::Joinder => Some(RunFolder::choose(
                self.args.artifacts.as_deref(),
                &self.run_id,
            )),
            InvokedAs::Kinder => None,
        }
    }

    /// Where the nodes' logs and the cluster's own kubeconfig are written. Without a folder for artifacts, no logs are saved, and
    /// the kubeconfig goes where kinder keeps it.
    fn log_and_kubeconfig_paths(&self, folder: Option<&RunFolder>) -> CasePaths {
        match folder {
            Some(folder) => CasePaths::in_folder(folder.path()),
            None => CasePaths {
                logs: None,
                kubeconfig: kinder::kubeconfig_file(&self.case.plan.topology.name),
            },
        }
    }

    /// The builder of the context in which the tasks run. The containers outlive this process, until the user deletes them.
    fn context_builder(&self) -> ContextBuilder<'_> {
        ContextBuilder {
            run_id: &self.run_id,
            nodes: &self.node_options,
            lifetime: Lifetime::UntilDeleted,
            engine: &self.engine,
            events: &self.events,
            stop: &self.signals.stop,
            frontend: &CliFrontend,
        }
    }

    /// Starts to show the events and to write them to `artifacts`, and publishes the start of the run and of its only case.
    fn start_recording(
        &self,
        artifacts: Option<ArtifactsWriter>,
        images: &ClusterImages,
    ) -> Recording {
        let reporter = Reporter::new(artifacts, self.args.verbose);
        let recording = Recording::start(
            reporter,
            &self.events,
            &self.run_id,
            Some(&self.engine.info),
        );

        // There is no workflow file, and so there are no variables and no command that runs it again.
        let case_start = CaseStart {
            case: &self.case,
            vars: &[],
            images,
            nodes: &self.node_options,
            repeat_command: String::new(),
        };
        self.events.publish(case_start.into_event());
        recording
    }

    fn exit_code(&self, result: &CaseResult) -> Exit {
        let exit_without_signal = Exit::of_case(result, None);
        self.signals.apply_to_exit(exit_without_signal)
    }
}

/// Checks the machine, finds, pulls or builds the image for the external etcd, and returns the image's name.
async fn provide_external_etcd(
    args: &CreateArgs,
    plan: &Plan,
    runtime: &dyn ContainerEngine,
    stop: &Stop,
) -> anyhow::Result<String> {
    doctor::preflight(runtime, &plan.topology).await?;

    let provider = ImageProvider::new(runtime, stop, &stderr::print)?;
    let version = args.etcd_version.as_deref();
    Ok(runner::external_etcd_image(plan, &args.nodes.options(), version, &provider).await?)
}

fn create_artifacts(folder: &RunFolder) -> anyhow::Result<ArtifactsWriter> {
    folder.create_root()?;
    let artifacts = ArtifactsWriter::create(folder.path())?;
    folder.update_latest_link();
    Ok(artifacts)
}

/// Adds the new cluster to the user's kubeconfig, and prints the commands to use and delete it. If adding fails, the commands use
/// `stored_kubeconfig`, the file that was written for this cluster alone.
async fn hand_over_cluster(
    args: &CreateArgs,
    name: &str,
    stored_kubeconfig: Option<&Path>,
    invoked_as: InvokedAs,
) {
    if args.nodes_only {
        stderr::print(&next_commands(name, CreatedCluster::NodesOnly, invoked_as));
        return;
    }

    let requested_file = args.kubeconfig.as_deref();
    let file_with_cluster =
        match kubeconfig::export_for_host(name, requested_file, invoked_as).await {
            Ok(()) => requested_file,
            Err(error) => {
                stderr::print(&describe_error(
                    "warning: the cluster runs, but kubectl does not know it: ",
                    &error,
                ));
                stored_kubeconfig
            }
        };
    let created = CreatedCluster::Initialized {
        kubeconfig: file_with_cluster,
    };
    stderr::print(&next_commands(name, created, invoked_as));
}

/// How far the command has set up the cluster.
#[derive(Clone, Copy)]
enum CreatedCluster<'a> {
    /// kubeadm has not run.
    NodesOnly,
    Initialized {
        /// The file that has the cluster; `None` if that is the user's usual kubeconfig.
        kubeconfig: Option<&'a Path>,
    },
}

/// The commands that the user is likely to want next: those to use the cluster, and the one to delete it.
fn next_commands(name: &str, created: CreatedCluster<'_>, invoked_as: InvokedAs) -> String {
    let (program, default_name) = match invoked_as {
        InvokedAs::Joinder => ("joinder", cluster::DEFAULT_CLUSTER_NAME),
        InvokedAs::Kinder => ("kinder", kinder::DEFAULT_CLUSTER_NAME),
    };
    let name_flag = if name == default_name {
        String::new()
    } else {
        format!(" --name {name}")
    };
    let kubeconfig_flag = match created {
        CreatedCluster::Initialized {
            kubeconfig: Some(file),
        } => format!(" --kubeconfig {}", quoted(&file.display().to_string())),
        _ => String::new(),
    };

    let use_cluster = match created {
        CreatedCluster::NodesOnly => {
            format!("{program} do kubeadm-init{name_flag}\n{program} do kubeadm-join{name_flag}")
        }
        CreatedCluster::Initialized { .. } => format!("kubectl{kubeconfig_flag} get nodes"),
    };
    format!("\n{use_cluster}\n{program} delete cluster{name_flag}{kubeconfig_flag}")
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches;

    use super::*;
    use crate::cli::commands::{self, Cli, Command};
    use crate::cli::help;

    fn default_args(invoked_as: InvokedAs) -> CreateArgs {
        let matches = help::grammar(invoked_as)
            .try_get_matches_from(["x", "create", "cluster"])
            .expect("fine");
        let cli = Cli::from_arg_matches(&matches).expect("fine");
        let Command::Create(commands::Create::Cluster(args)) = cli.command else {
            panic!("{cli:?}")
        };
        args.adapt_to(invoked_as)
    }

    #[test]
    fn kinder_makes_containers_that_are_called_kind_and_nothing_in_them() {
        let kinder = default_args(InvokedAs::Kinder);
        assert!(kinder.nodes_only && kinder.compat);
        assert_eq!(kinder.nodes.name.as_deref(), Some("kind"));

        let joinder = default_args(InvokedAs::Joinder);
        assert!(!joinder.nodes_only && !joinder.compat);
        assert_eq!(joinder.nodes.name, None);
    }
}
