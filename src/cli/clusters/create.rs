//! `joinder create cluster`: a cluster that is kept until it is deleted.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use clap::Args;
use clap::builder::ArgPredicate::IsPresent;

use super::kept_cluster::{
    JoinOrder, KeptClusterRun, number_tasks, plan_cluster_without_workflow, ready_task,
};
use super::kubeconfig;
use joinder_checks::plan::{Plan, Step, Task};
use joinder_cluster::ServerAddress;
use joinder_cluster::config_file::ClusterSize;
use joinder_containers::engine::ContainerEngine;
use joinder_containers::image::ImageProvider;
use joinder_containers::image::version::{Version, VersionRequest};
use joinder_frontend::arg_parsers::{parse_duration, parse_node_version};
use joinder_frontend::args::{ClusterArgs, DisplayArgs};
use joinder_frontend::planned_addresses::{all_networks_if_subnet_is_taken, print_config_changes};
use joinder_frontend::signals::connect_engine_unless_stopped;
use joinder_frontend::{
    CommandResult, Exit, Failure, InvokedAs, Signals, describe_error, doctor, dry_run, invocation,
    stderr, stdout,
};
use joinder_model::state::Bus;
use joinder_model::text::make_printable;
use joinder_model::workflow::{ClusterSpec, DurationSpec, EtcdSpec, NodeVersion, Selector};
use joinder_run::planner::PlanOptions;
use joinder_run::runner;
use joinder_run::runner::{CasePaths, RunFolder, ScheduledCase, parse_path};
use joinder_steps::step::{Create, Init, Join};
use joinder_system::clock::Stamp;
use joinder_system::random;
use joinder_system::shell::quoted;
use joinder_system::stop::Stop;
use joinder_system::wait::set_patience_factor;

#[expect(clippy::struct_excessive_bools, reason = "one flag each")]
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  joinder create cluster --control-plane-nodes 3\n  joinder create cluster --name b --control-plane-nodes 3 --worker-nodes 1 --order serial\n  joinder create cluster --config kubeadm.yaml\n  kubectl get nodes"
)]
pub(crate) struct CreateArgs {
    // The flags that `joinder run` has too.
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Number of control-plane nodes, instead of those of --config
    #[arg(
        long,
        value_name = "N",
        default_value = "1",
        default_value_if("config", IsPresent, None)
    )]
    control_plane_nodes: Option<u8>,
    /// Number of workers, instead of those of --config
    #[arg(
        long,
        value_name = "N",
        default_value = "0",
        default_value_if("config", IsPresent, None)
    )]
    worker_nodes: Option<u8>,
    /// Create a load balancer even for a single control-plane node
    #[arg(long, conflicts_with = "endpoint", hide = true)]
    external_load_balancer: bool,
    /// Kubernetes version of the node image
    #[arg(long, value_name = "VERSION")]
    pub(crate) kubernetes: Option<String>,
    /// etcd version of the node image, or of the external etcd
    #[arg(long, value_name = "VERSION")]
    etcd_version: Option<String>,
    /// Use another version's kubeadm and kubelet on some nodes, as in workers=v1.35.4 or cp2=v1.35.4; can be repeated
    #[arg(long, value_name = "NODES=VERSION", value_parser = parse_node_version)]
    pub(crate) node_version: Vec<NodeVersion>,
    /// Order in which nodes join
    #[arg(long, value_enum, default_value_t = JoinOrder::Parallel)]
    order: JoinOrder,
    /// How long to wait for all nodes to be Ready; 0s does not wait [default: 2m]
    #[arg(long, value_name = "TIME", value_parser = parse_duration, conflicts_with = "nodes_only")]
    wait: Option<DurationSpec>,
    /// Run etcd in a separate container (one member, no TLS) instead of on each control-plane node
    #[arg(long, conflicts_with = "etcd_on")]
    external_etcd: bool,
    /// Label the containers as kind and kinder do, so that their commands find them
    #[arg(long)]
    compat: bool,
    /// Print the plan without running anything
    #[arg(long)]
    dry_run: bool,
    /// Create the nodes only, without running kubeadm
    #[arg(long)]
    nodes_only: bool,
    /// Add the cluster to this kubeconfig and make it the current context [default: $KUBECONFIG, else ~/.kube/config]
    #[arg(long, value_name = "FILE", value_parser = parse_path, conflicts_with = "nodes_only")]
    kubeconfig: Option<PathBuf>,
    /// Directory for events, the kubeconfig and the logs of failures [default: $ARTIFACTS, else ./_artifacts/RUN]
    #[arg(long, value_name = "DIR")]
    artifacts: Option<PathBuf>,
    #[command(flatten)]
    display: DisplayArgs,
}

impl CreateArgs {
    /// If the program is called as `kinder`, sets kinder's defaults: only the containers are created, with kind's labels and the
    /// name `kind`, and an empty `--image` means the default.
    fn adapt_to(mut self, invoked_as: InvokedAs) -> Self {
        if invoked_as.is_kinder() {
            self.nodes_only = true;
            // `--compat` gives the containers kind's labels.
            self.compat = true;
            self.cluster
                .name
                .get_or_insert_with(|| invocation::KIND_CLUSTER_NAME.to_owned());
            self.cluster.shared.image = self.cluster.shared.image.filter(|image| !image.is_empty());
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

    /// Refuses combinations of flags that contradict `--nodes-only`, or that require it.
    fn check_nodes_only(&self) -> Result<(), Failure> {
        if self.external_etcd && !self.nodes_only {
            return Err(Exit::BadCommandLine.because(anyhow!(
                "--external-etcd requires --nodes-only; then run `joinder do kubeadm-init`"
            )));
        }

        if self.nodes_only
            && let Some(flag) = self.first_flag_for_kubeadm()
        {
            return Err(Exit::BadCommandLine.because(anyhow!(
                "{flag} changes how kubeadm is run, but this command only creates the nodes; leave it out"
            )));
        }
        Ok(())
    }

    /// The name of a given flag that only has an effect if kubeadm runs.
    fn first_flag_for_kubeadm(&self) -> Option<&'static str> {
        if self.cluster.fast {
            Some("--fast")
        } else if self.cluster.shared.config.is_some() {
            Some("--config")
        } else {
            None
        }
    }

    /// Builds the `cluster` section that a workflow would have for these flags. A number of nodes that no flag sets
    /// is taken from the file of `--config`, which is in `options`.
    fn cluster_spec(&self, options: &PlanOptions) -> ClusterSpec {
        let size_in_file = match &options.cluster.config {
            Some(file) => file.size(self.cluster.shared.endpoint),
            None => ClusterSize::default(),
        };
        let etcd_version_in_nodes = if self.external_etcd {
            None
        } else {
            self.etcd_version.clone()
        };
        // `None` lets the number of control planes decide whether there is a load balancer.
        let load_balancer = if self.external_load_balancer {
            Some(true)
        } else {
            None
        };

        ClusterSpec {
            kubernetes: self.kubernetes.clone(),
            etcd: EtcdSpec {
                version: etcd_version_in_nodes,
                ..EtcdSpec::default()
            },
            control_planes: Some(
                self.control_plane_nodes
                    .unwrap_or(size_in_file.control_planes),
            ),
            workers: self.worker_nodes.unwrap_or(size_in_file.workers),
            load_balancer,
            versions: self.node_version.clone(),
            ..ClusterSpec::default()
        }
    }
}

/// Runs `joinder create cluster`: plans the cluster from the flags, and creates it, or with `--dry-run` prints the plan.
pub(crate) async fn create_cluster(args: CreateArgs, invoked_as: InvokedAs) -> CommandResult {
    let args = args.adapt_to(invoked_as);
    set_patience_factor(args.cluster.shared.patience);

    args.check_versions()?;
    let mut plan_options = args.cluster.options().plan_options(&[])?;

    let mut plan = plan_creation(&args, &plan_options)?;
    if args.dry_run {
        let cluster_options = args.cluster.options();
        runner::check_replaced_programs(&plan, &cluster_options)?;
        return stdout::print_text(&make_printable(&dry_run::describe_plan(
            &plan,
            &cluster_options,
        )));
    }
    // If the planned subnet is already in use, plan again and avoid the engine's networks.
    if let Some(networks) = all_networks_if_subnet_is_taken(&[&plan]).await {
        plan_options.networks = networks;
        plan = plan_creation(&args, &plan_options)?;
    }
    print_config_changes(&[&plan]);

    let signals = Signals::listen();
    let result = match prepare_run(&args, plan, &signals).await {
        Ok(run) => create_and_print_usage(&run, &args, invoked_as).await,
        Err(failure) => Err(failure),
    };
    signals.set_exit_code_on_error(result)
}

/// Turns the flags into a plan, as if they were a workflow that creates the cluster.
fn plan_creation(args: &CreateArgs, options: &PlanOptions) -> Result<Plan, Failure> {
    let mut plan = plan_cluster_without_workflow(args.cluster_spec(options), options)?;
    args.check_nodes_only()?;

    plan.topology.kinder.add_kind_labels = args.compat;
    let kubernetes_nodes = plan.topology.select(&Selector::all()).nodes;
    plan.tasks = plan_tasks(args, kubernetes_nodes.len());
    Ok(plan)
}

/// The tasks that create the cluster: create the nodes and, unless `--nodes-only` is set, init, join, and wait until all are
/// Ready.
fn plan_tasks(args: &CreateArgs, node_count: usize) -> Vec<Task> {
    let mut tasks = Vec::new();
    // With `--fast`, the task `init` creates the nodes itself, so that most of them start while kubeadm runs.
    // `--fast` cannot be combined with `--nodes-only`.
    if !args.cluster.fast {
        tasks.push(Task::new("create", Step::Create(Create {})));
    }
    if args.nodes_only {
        return number_tasks(tasks);
    }

    tasks.push(Task::new("init", Step::Init(Init {})));
    if node_count > 1 {
        let join = Join {
            order: args.order.into(),
            ..Join::default()
        };
        tasks.push(Task::new("join", Step::Join(join)));
    }
    let skips_wait = args.wait.is_some_and(|wait| wait.duration().is_zero());
    if !skips_wait {
        tasks.push(ready_task(node_count, args.wait));
    }
    number_tasks(tasks)
}

/// Connects to the container engine and, with `--external-etcd`, gets etcd's image. No container is created yet.
async fn prepare_run<'a>(
    args: &CreateArgs,
    mut plan: Plan,
    signals: &'a Signals,
) -> Result<KeptClusterRun<'a>, Failure> {
    let engine = connect_engine_unless_stopped(signals).await?;
    if args.external_etcd {
        let image =
            provide_external_etcd(args, &plan, engine.runtime.as_ref(), &signals.stop).await?;
        plan.topology.kinder.external_etcd_image = Some(image);
    }

    Ok(KeptClusterRun {
        signals,
        engine,
        events: Bus::new(),
        case: ScheduledCase::single(plan, random::seed()?),
        run_id: random::run_id()?,
        cluster_options: args.cluster.options(),
        display: args.display.options(),
    })
}

/// Gets the images, creates the cluster while its progress is shown and recorded, and returns the exit code. If the cluster is
/// complete, adds it to the user's kubeconfig, and prints how to use it.
async fn create_and_print_usage(
    run: &KeptClusterRun<'_>,
    args: &CreateArgs,
    invoked_as: InvokedAs,
) -> CommandResult {
    let plan = &run.case.plan;
    // kinder writes no events, logs or reports.
    let folder = match invoked_as {
        InvokedAs::Joinder => Some(RunFolder::choose(args.artifacts.as_deref(), &run.run_id)),
        InvokedAs::Kinder => None,
    };
    let paths = case_paths(folder.as_ref(), &plan.topology.name);
    let mut context = run
        .context_builder()
        .build(&run.case, paths.clone())
        .await?;

    let started = Stamp::now();
    let recording = run.start_recording(folder.as_ref(), &context.images)?;
    run.context_builder().warn_of_low_capacity(&context);
    let keep_on_failure = args.cluster.retain;
    let result =
        runner::run_and_keep_on_success(plan, &mut context, &run.signals.stop, keep_on_failure)
            .await;
    let exit = run.finish(recording, &result.case, started).await;

    if result.is_complete {
        export_kubeconfig_and_print_usage(
            args,
            &plan.topology.name,
            paths.kubeconfig.as_deref(),
            invoked_as,
        )
        .await;
    }
    Ok(exit)
}

/// Chooses where the logs and the kubeconfig of a new cluster go. Without a `folder`, no logs are saved, and the
/// kubeconfig goes where kinder keeps it.
fn case_paths(folder: Option<&RunFolder>, cluster_name: &str) -> CasePaths {
    match folder {
        Some(folder) => CasePaths::in_folder(folder.path()),
        None => CasePaths {
            logs: None,
            kubeconfig: invocation::kubeconfig_file(cluster_name),
        },
    }
}

/// Finds, pulls or builds the image for the external etcd, and returns its name.
async fn provide_external_etcd(
    args: &CreateArgs,
    plan: &Plan,
    runtime: &dyn ContainerEngine,
    stop: &Stop,
) -> anyhow::Result<String> {
    // Do not spend time on an image if this machine cannot run the cluster.
    doctor::preflight(runtime, &plan.topology).await?;

    let provider = ImageProvider::new(runtime, stop, &stderr::print)?;
    let version = args.etcd_version.as_deref();
    Ok(runner::external_etcd_image(plan, &args.cluster.options(), version, &provider).await?)
}

/// Adds the new cluster to the user's kubeconfig, and prints the commands to use and delete it. If adding fails, the commands use
/// `stored_kubeconfig`, the file that was written for this cluster alone.
async fn export_kubeconfig_and_print_usage(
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
        match kubeconfig::export(name, requested_file, ServerAddress::OnHost, invoked_as).await {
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
    let program = invoked_as.program_name();
    let name_flag = if name == invoked_as.default_cluster_name() {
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
    use crate::grammar::flag_groups::ShownFlags;
    use clap::FromArgMatches;

    use super::*;
    use crate::grammar::commands::{Cli, Command};
    use crate::grammar::{commands, help};

    fn default_args(invoked_as: InvokedAs) -> CreateArgs {
        let matches = help::grammar(invoked_as, ShownFlags::All)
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
        assert_eq!(kinder.cluster.name.as_deref(), Some("kind"));

        let joinder = default_args(InvokedAs::Joinder);
        assert!(!joinder.nodes_only && !joinder.compat);
        assert_eq!(joinder.cluster.name, None);
    }
}
