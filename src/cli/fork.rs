//! `joinder save` and `joinder fork`.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use clap::Args;

use super::arg_parsers::path;
use super::args::NameArgs;
use super::case_setup::REMOVAL;
use super::{ATTACH, Ended, Exit, Failure, InvokedAs, Signals, doctor, kubeconfig, stderr};
use crate::cluster::node::Overrides;
use crate::cluster::{self, Creation, Saved};
use crate::engine::label::{self, Lifetime};
use crate::state::Bus;
use crate::sys::clock::{Stamp, human};
use crate::sys::random;
use crate::sys::shell::quoted;

#[derive(Debug, Args)]
#[command(
    after_help = "All nodes are restarted, as after a power failure. The folder contains the cluster's keys and Secrets.\n\nExamples:\n  joinder save ./three-nodes\n  joinder save --name b ./b-with-my-operator"
)]
pub(super) struct SaveArgs {
    #[command(flatten)]
    cluster: NameArgs,
    /// A folder that does not exist yet
    #[arg(value_parser = path)]
    dir: PathBuf,
}

#[derive(Debug, Args)]
#[command(
    after_help = "A fork has the name and the addresses of the saved cluster, so delete that cluster or its last fork first.\n\nExamples:\n  joinder delete cluster\n  joinder fork ./three-nodes"
)]
pub(super) struct ForkArgs {
    /// A folder that `joinder save` has written
    #[arg(value_parser = path)]
    dir: PathBuf,
    /// Add the fork to this kubeconfig and make it the current context [default: $KUBECONFIG, else ~/.kube/config]
    #[arg(long, value_name = "FILE", value_parser = path)]
    kubeconfig: Option<PathBuf>,
}

pub(super) async fn save(
    SaveArgs {
        cluster: NameArgs { name },
        dir,
    }: SaveArgs,
) -> Ended {
    let shown = dir.display().to_string();
    if dir.symlink_metadata().is_ok() {
        return Err(Exit::BadCommandLine.because(anyhow!(
            "{shown} already exists; remove it, or name another folder"
        )));
    }
    let signals = Signals::listen();
    let runtime = signals.runtime().await?;
    let cluster = cluster::attach(&runtime, &name, ATTACH).await?;
    let saved = Saved::describe(&cluster, runtime.as_ref()).await?;
    let unfinished = private_folder(&dir).with_context(|| format!("cannot create {shown}"))?;
    stderr::say(&format!(
        "restarting the nodes of cluster {name} to copy their files"
    ));
    signals.end(
        saved
            .write(&cluster, runtime.as_ref(), unfinished.path(), &signals.stop)
            .await,
    )?;
    std::fs::rename(&unfinished, &dir).with_context(|| format!("cannot create {shown}"))?;
    stderr::say(&format!(
        "cluster {name} is saved and runs again. To return to this state:\n"
    ));
    stderr::say(&format!(
        "joinder delete cluster --name {name}\njoinder fork {}",
        quoted(&shown)
    ));
    Ok(Exit::Passed)
}

/// A temporary folder that can be renamed to `dir` once it is complete.
fn private_folder(dir: &Path) -> std::io::Result<tempfile::TempDir> {
    let parent = dir.parent().unwrap_or(dir);
    std::fs::create_dir_all(parent)?;
    tempfile::Builder::new()
        .prefix("unfinished-save-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(parent)
}

pub(super) async fn fork(args: ForkArgs, called: InvokedAs) -> Ended {
    let saved = Saved::read(&args.dir).map_err(|e| {
        Exit::BadFile.because(anyhow!(
            "{e}\nhint: `joinder save DIR` writes a folder to fork"
        ))
    })?;
    let (began, signals) = (Stamp::now(), Signals::listen());
    let runtime = signals.runtime().await?;
    let (topology, images) = saved.plan(runtime.as_ref()).await?;
    doctor::preflight(runtime.as_ref(), &topology).await?;
    stderr::say(&format!(
        "starting a fork of cluster {}, Kubernetes {}, saved at {:.0}",
        saved.name, saved.kubernetes, saved.time
    ));
    let run = format!("fork-{}", random::word(8)?);
    let creation = Creation {
        topology: &topology,
        images: &images,
        overrides: &Overrides {
            saved: Some(args.dir),
            ..Overrides::default()
        },
        run: &run,
        lifetime: Lifetime::Kept,
        kubeconfig: None,
        runtime: &runtime,
        events: &Bus::new(),
        stop: &signals.stop,
    };
    let started = start(&saved, &creation).await;
    if started.is_err() {
        let gone = cluster::remove(
            runtime.as_ref(),
            &[format!("{}={run}", label::RUN)],
            REMOVAL,
            &signals.stop.hard,
        )
        .await;
        stderr::after_removal(&gone.left);
    }
    let [api, all] = [signals.end(started)?, Stamp::now()].map(|time| human(time.since(began)));
    stderr::say(&format!(
        "the fork is ready after {all}; its API answered after {api}"
    ));
    let exported = kubeconfig::export(&saved.name, args.kubeconfig.as_deref(), false, called).await;
    let hint = format!(
        "the fork runs; `joinder export kubeconfig --name {}` tries this again",
        saved.name
    );
    exported.map_err(|Failure(exit, why)| Failure(exit, format!("{why}\nhint: {hint}")))
}

/// Returns when an API server was first ready.
async fn start(saved: &Saved, creation: &Creation<'_>) -> anyhow::Result<Stamp> {
    let cluster = cluster::create(creation).await?;
    cluster.balance().await?;
    Ok(saved.wait_until_ready(&cluster, creation.stop).await?)
}
