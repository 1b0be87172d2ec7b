//! `joinder build node-image` and `joinder build etcd-image`.

use std::path::PathBuf;

use anyhow::anyhow;
use clap::Args;

use super::{Ended, Exit, Failure, Signals, stderr};
use crate::image;
use crate::image::{Built, EtcdPlan, ImageError, ImagePlan, Source, default_versions};
use crate::sys::env;

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  joinder build node-image\n  joinder build node-image --kubernetes v1.37.2 --etcd-version 3.7.3\n  joinder build node-image --kubernetes ./_output/bin --etcd ./bin"
)]
pub(super) struct NodeImageArgs {
    /// Kubernetes version, downloaded or else compiled, or a folder with the binaries
    #[arg(long, value_name = "VERSION|DIR", default_value = default_versions::KUBERNETES)]
    kubernetes: Source,
    /// etcd version, built from its Go modules
    #[arg(long, value_name = "VERSION", default_value = default_versions::ETCD)]
    pub(super) etcd_version: String,
    /// Use this etcd: the program, or a folder with etcd and etcdctl
    #[arg(long, value_name = "PATH", conflicts_with = "etcd_version")]
    pub(super) etcd: Option<PathBuf>,
    /// Name of the image [default: joinder/node:KUBERNETES-etcdETCD]
    #[arg(long)]
    image: Option<String>,
    /// Debian mirror [default: the one that apt uses on this machine]
    #[arg(long, value_name = "URL")]
    mirror: Option<String>,
    /// Print the plan and touch nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  joinder build etcd-image\n  joinder build etcd-image --etcd-version 3.5.16\n  joinder build etcd-image --source debian\n  joinder build etcd-image --source ./bin --image etcd:mine"
)]
pub(super) struct EtcdImageArgs {
    /// etcd version, built from its Go modules
    #[arg(long, value_name = "VERSION", default_value = default_versions::ETCD)]
    etcd_version: String,
    /// Where etcd comes from: `go` (its modules), `debian` (apt's version), or a folder with etcd and etcdctl
    #[arg(
        long,
        value_name = "go|debian|PATH",
        default_value = "go",
        conflicts_with = "etcd_version"
    )]
    source: String,
    /// Name of the image [default: joinder/etcd:vVERSION]
    #[arg(long)]
    image: Option<String>,
    /// Print the plan and touch nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  joinder build capi-managers\n  joinder build capi-managers --cluster-api v1.13.6\n  joinder build capi-managers --cluster-api ~/src/cluster-api\n\nThen use them in a workflow:\n  joinder run capi/parallel --var clusterApi=dev"
)]
pub(super) struct CapiManagersArgs {
    /// Cluster API version, built from its Go module, or a folder with its source, whose managers get the version `dev`
    #[arg(long, value_name = "VERSION|DIR", default_value = default_versions::CLUSTER_API)]
    cluster_api: Source,
}

/// kinder's flags, which are ignored.
#[derive(Debug, Args)]
pub(super) struct BaseImageArgs {
    #[arg(long)]
    source: Option<String>,
    #[arg(long)]
    image: Option<String>,
    #[arg(long)]
    cri: Option<String>,
}

/// kinder builds a base image only for Docker in nodes, which Kubernetes no longer supports, and refuses for containerd.
pub(super) fn base_image() -> Ended {
    let why = "base images are not supported; `joinder build node-image` builds a complete node image for `create cluster --image`";
    Err(Exit::BadCommandLine.because(anyhow!(why)))
}

pub(super) async fn node_image(args: NodeImageArgs) -> Ended {
    let etcd = args.etcd.map_or(Source::Go(args.etcd_version), Source::Dir);
    let plan = ImagePlan::new(&args.kubernetes, &etcd, args.image.as_deref(), args.mirror);
    let Some(plan) = planned(plan, args.dry_run)? else {
        return Ok(Exit::Passed);
    };
    let signals = Signals::listen();
    let runtime = signals.runtime().await?;
    let built = image::build(
        &plan,
        runtime.as_ref(),
        &env::cache_dir(),
        &signals.stop,
        &stderr::say,
    )
    .await;
    Ok(finish(&signals.end(built)?))
}

pub(super) async fn etcd_image(args: EtcdImageArgs) -> Ended {
    let tag = args.image.as_deref();
    let plan = match args.source.as_str() {
        "go" => EtcdPlan::new(&Source::Go(args.etcd_version), tag),
        "debian" => EtcdPlan::of_debian(tag),
        path => EtcdPlan::new(&Source::Dir(path.trim_start_matches("path:").into()), tag),
    };
    let Some(plan) = planned(plan, args.dry_run)? else {
        return Ok(Exit::Passed);
    };
    let signals = Signals::listen();
    let runtime = signals.runtime().await?;
    let built = image::build_etcd(
        &plan,
        runtime.as_ref(),
        &env::cache_dir(),
        &signals.stop,
        &stderr::say,
    )
    .await;
    Ok(finish(&signals.end(built)?))
}

pub(super) async fn capi_managers(args: CapiManagersArgs) -> Ended {
    let signals = Signals::listen();
    let runtime = signals.runtime().await?;
    let built = image::build_cluster_api(
        &args.cluster_api,
        runtime.as_ref(),
        &env::cache_dir(),
        &signals.stop,
        &stderr::say,
    )
    .await;
    Ok(finish(&signals.end(built)?))
}

/// The plan, unless it is only to be printed.
fn planned<P: ToString>(plan: Result<P, ImageError>, print: bool) -> Result<Option<P>, Failure> {
    let plan = plan.map_err(|e| Exit::BadCommandLine.because(e))?;
    if print {
        stderr::say(&plan.to_string());
    }
    Ok((!print).then_some(plan))
}

fn finish(built: &Built) -> Exit {
    stderr::say(&format!(
        "{} {}",
        built.name,
        if built.reused {
            "already exists"
        } else {
            "is built"
        }
    ));
    stderr::after_removal(&built.left)
}
