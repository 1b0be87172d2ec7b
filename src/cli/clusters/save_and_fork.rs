//! `joinder save` and `joinder fork`.

use std::fmt::Write as _;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use clap::Args;

use super::kubeconfig;
use joinder_cluster::node::FileOverrides;
use joinder_cluster::{CreateOptions, ForkPlan, SavedCluster, ServerAddress};
use joinder_containers::engine::ContainerEngine;
use joinder_containers::engine::label::{self, Lifetime};
use joinder_containers::image::ImageProvider;
use joinder_frontend::args::NameArgs;
use joinder_frontend::connect::attach_cluster;
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{CommandResult, Exit, Failure, InvokedAs, Signals, doctor, stderr};
use joinder_model::state::Bus;
use joinder_run::planner::{ClusterFlags, set_pod_subnets};
use joinder_run::runner::{REMOVAL_TIMEOUT, parse_path};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::random;
use joinder_system::shell::quoted;
use joinder_system::stop::Stop;

#[derive(Debug, Args)]
#[command(
    after_help = "All nodes are restarted, as after a power failure. The directory contains the cluster's keys and Secrets. The node image is kept under a name in joinder/saved, until you remove that with `docker rmi`.\n\nExamples:\n  joinder save ./three-nodes\n  joinder save --name b ./b-with-my-operator"
)]
pub(crate) struct SaveArgs {
    #[command(flatten)]
    cluster: NameArgs,
    /// A directory that does not exist yet
    #[arg(value_parser = parse_path)]
    dir: PathBuf,
}

#[derive(Debug, Args)]
#[command(
    after_help = "A fork has the name and the addresses of the saved cluster, so delete that cluster or its last fork first.\n\nExamples:\n  joinder delete cluster\n  joinder fork ./three-nodes"
)]
pub(crate) struct ForkArgs {
    /// A directory that `joinder save` has written
    #[arg(value_parser = parse_path)]
    dir: PathBuf,
    /// Add the fork to this kubeconfig and make it the current context [default: $KUBECONFIG, else ~/.kube/config]
    #[arg(long, value_name = "FILE", value_parser = parse_path)]
    kubeconfig: Option<PathBuf>,
}

/// Runs `joinder save`: copies the files of a running cluster's nodes into a new folder. They go into a temporary folder first,
/// which is renamed when it is complete.
pub(crate) async fn save(args: &SaveArgs) -> CommandResult {
    let name = &args.cluster.name;
    let dir = args.dir.display().to_string();
    // Unlike `exists`, this also notices a broken link.
    let is_path_taken = args.dir.symlink_metadata().is_ok();
    if is_path_taken {
        return Err(Exit::BadCommandLine.because(anyhow!(
            "{dir} already exists; remove it, or name another directory"
        )));
    }

    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    let cluster = attach_cluster(&engine, name).await?;
    let mut description = SavedCluster::describe(&cluster, engine.as_ref()).await?;

    let temp_folder =
        create_temp_folder_beside(&args.dir).with_context(|| format!("cannot create {dir}"))?;
    stderr::print(&format!(
        "restarting the nodes of cluster {name} to copy their files"
    ));
    let result = description
        .write(&cluster, engine.as_ref(), temp_folder.path(), &signals.stop)
        .await;
    signals.set_exit_code_on_error(result)?;
    std::fs::rename(&temp_folder, &args.dir).with_context(|| format!("cannot create {dir}"))?;
    let image = description.keep_node_image(engine.as_ref()).await.with_context(|| {
        format!("{dir} is saved, but its node image cannot be kept for it; `joinder fork` tries that again")
    })?;

    stderr::print(&format!(
        "the node image is kept for forks; when you delete {dir}, free it with: docker rmi {image}"
    ));
    stderr::print(&format!(
        "cluster {name} is saved and runs again. To return to this state:\n"
    ));
    stderr::print(&format!(
        "joinder delete cluster --name {name}\njoinder fork {}",
        quoted(&dir)
    ));
    Ok(Exit::Passed)
}

/// Creates a temporary folder that only this user can read. It is next to `dir`, so that it can be renamed to `dir`
/// once it is complete.
fn create_temp_folder_beside(dir: &Path) -> std::io::Result<tempfile::TempDir> {
    let parent = dir.parent().unwrap_or(dir);
    std::fs::create_dir_all(parent)?;
    tempfile::Builder::new()
        .prefix("unfinished-save-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(parent)
}

/// Runs `joinder fork`: starts a cluster from the files that `joinder save` has written, and adds it to the user's kubeconfig. A
/// fork that does not become ready is removed again.
pub(crate) async fn fork(args: &ForkArgs, invoked_as: InvokedAs) -> CommandResult {
    let saved = read_saved_cluster(&args.dir)?;

    let started = Stamp::now();
    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    let provider = ImageProvider::new(engine.as_ref(), &signals.stop, &stderr::print)?;
    saved.restore_node_image(&provider).await?;
    // The directory may come from another machine, or from a joinder that gave the image no name.
    saved.keep_node_image(engine.as_ref()).await?;
    let ForkPlan {
        mut topology,
        images,
    } = saved.plan_fork(engine.as_ref()).await?;
    // These two decide the firewall, unless the saved nodes bring their own.
    topology.spec.offline = ClusterFlags::from_env().offline.or(topology.spec.offline);
    if let Err(error) = set_pod_subnets(&mut topology) {
        topology.spec.offline = Some(true);
        stderr::warn(format!(
            "the fork is offline, because nothing else would keep traffic to its pods and Services in its network: {error}"
        ));
    }
    doctor::preflight(engine.as_ref(), &topology).await?;

    stderr::print(&format!(
        "starting a fork of cluster {}, Kubernetes {}, saved at {:.0}",
        saved.name, saved.kubernetes, saved.time
    ));
    // The ID becomes a label of all containers, by which they are found if they must be removed.
    let run_id = format!("fork-{}", random::run_id()?);
    let options = CreateOptions {
        topology: &topology,
        images: &images,
        // The nodes start with the saved files.
        overrides: &FileOverrides {
            saved_cluster: Some(args.dir.clone()),
            ..FileOverrides::default()
        },
        run_id: &run_id,
        lifetime: Lifetime::UntilDeleted,
        // The user's kubeconfig is written at the end instead.
        kubeconfig: None,
        engine: &engine,
        // Nothing listens to these events.
        events: &Bus::new(),
        stop: &signals.stop,
    };
    let start_result = start_or_remove_fork(&saved, &options).await;
    let api_ready_at = signals.set_exit_code_on_error(start_result)?;

    stderr::print(&format!(
        "the fork is ready after {}; its API responded after {}",
        human_duration(Stamp::now().since(started)),
        human_duration(api_ready_at.since(started))
    ));
    export_kubeconfig(&saved.name, args.kubeconfig.as_deref(), invoked_as).await
}

fn read_saved_cluster(dir: &Path) -> Result<SavedCluster, Failure> {
    SavedCluster::read(dir).map_err(|error| {
        Exit::BadFile.because(anyhow!(
            "{error}\nhint: `joinder save DIR` writes a directory to fork"
        ))
    })
}

/// Starts a cluster from saved files, and returns the time at which its API first answered. If that fails, removes its containers.
async fn start_or_remove_fork(
    saved: &SavedCluster,
    options: &CreateOptions<'_>,
) -> anyhow::Result<Stamp> {
    let result = start_fork(saved, options).await;
    if result.is_err() {
        remove_failed_fork(options.engine.as_ref(), options.run_id, options.stop).await;
    }
    result
}

/// Creates the fork's containers, and waits until the cluster is ready. Returns the time at which an API server first answered.
async fn start_fork(saved: &SavedCluster, options: &CreateOptions<'_>) -> anyhow::Result<Stamp> {
    let cluster = joinder_cluster::create(options).await?;
    cluster.sync_backends().await?;
    Ok(saved.wait_until_ready(&cluster, options.stop).await?)
}

async fn remove_failed_fork(engine: &dyn ContainerEngine, run_id: &str, stop: &Stop) {
    let labels = [format!("{}={run_id}", label::RUN)];
    let removal =
        joinder_cluster::remove_by_labels(engine, &labels, REMOVAL_TIMEOUT, &stop.hard).await;
    stderr::report_leftovers(&removal.left);
}

/// Adds the cluster that `joinder fork` has started to the user's kubeconfig. If that fails, the error says that the
/// cluster runs nevertheless.
async fn export_kubeconfig(
    name: &str,
    file: Option<&Path>,
    invoked_as: InvokedAs,
) -> CommandResult {
    let Err(error) = kubeconfig::export(name, file, ServerAddress::OnHost, invoked_as).await else {
        return Ok(Exit::Passed);
    };

    let mut failure = Failure::from(error);
    let _ = write!(
        failure.message,
        "\nhint: the fork runs; `joinder export kubeconfig --name {name}` tries this again"
    );
    Err(failure)
}
