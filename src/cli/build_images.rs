//! `joinder build`: node images, etcd images, and the managers of Cluster API.

use std::path::PathBuf;

use anyhow::anyhow;
use clap::Args;

use joinder_containers::image::version::VersionRequest;
use joinder_containers::image::{
    self, BinarySource, BuiltImage, EtcdImagePlan, NodeImagePlan, default_versions,
};
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{CommandResult, Exit, Failure, Signals, stderr};
use joinder_model::workflow::is_release_label;
use joinder_system::env;

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  joinder build node-image\n  joinder build node-image --kubernetes v1.37.2 --etcd-version 3.7.3\n  joinder build node-image --kubernetes ./_output/bin --etcd ./bin"
)]
pub(super) struct NodeImageArgs {
    /// Kubernetes version or label, downloaded or else compiled, or a directory with the binaries
    #[arg(long, value_name = "VERSION|DIR", default_value = default_versions::KUBERNETES)]
    kubernetes: BinarySource,
    /// etcd version, built from its Go modules
    #[arg(long, value_name = "VERSION", default_value = default_versions::ETCD)]
    etcd_version: String,
    /// Use this etcd: the binary, or a directory with etcd and etcdctl
    #[arg(long, value_name = "PATH", conflicts_with = "etcd_version")]
    etcd: Option<PathBuf>,
    /// Name of the image [default: joinder/node:KUBERNETES-etcdETCD]
    #[arg(long)]
    image: Option<String>,
    /// Debian mirror [default: the one that apt uses on this machine, else Debian's own]
    #[arg(long, value_name = "URL")]
    mirror: Option<String>,
    /// Print the plan without running anything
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
    /// Where etcd comes from: `go` (its modules), `debian` (apt's version), or a directory with etcd and etcdctl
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
    /// Print the plan without running anything
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  joinder build capi-managers\n  joinder build capi-managers --cluster-api v1.13.6\n  joinder build capi-managers --cluster-api ~/src/cluster-api\n\nThen use them in a workflow:\n  joinder run capi/parallel --var clusterApi=dev"
)]
pub(super) struct CapiManagersArgs {
    /// Cluster API version, built from its Go module, or a directory with its source, whose managers get the version `dev`
    #[arg(long, value_name = "VERSION|DIR", default_value = default_versions::CLUSTER_API)]
    cluster_api: BinarySource,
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

/// Fails `build base-image` with a hint at what to use instead. kinder builds base images only for nodes that run
/// Docker, which Kubernetes no longer supports.
pub(super) fn refuse_base_image() -> CommandResult {
    let error = anyhow!(
        "base images are not supported; `joinder build node-image` builds a complete node image for `create cluster --image`"
    );
    Err(Exit::BadCommandLine.because(error))
}

/// Runs `joinder build node-image`: plans the image from the flags, and builds it, or with `--dry-run` prints the plan.
pub(super) async fn build_node_image(args: NodeImageArgs) -> CommandResult {
    let etcd = match args.etcd {
        Some(path) => BinarySource::Dir(path),
        None => BinarySource::Version(args.etcd_version),
    };
    let kubernetes = with_exact_version(args.kubernetes).await?;
    let plan = NodeImagePlan::new(&kubernetes, &etcd, args.image.as_deref(), args.mirror)
        .map_err(|error| Exit::BadCommandLine.because(error))?;
    if args.dry_run {
        stderr::print(&plan.to_string());
        return Ok(Exit::Passed);
    }

    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    let result = image::build_node_image(
        &plan,
        engine.as_ref(),
        &env::cache_dir(),
        &signals.stop,
        &stderr::print,
    )
    .await;
    let image = signals.set_exit_code_on_error(result)?;
    Ok(report_built_image(&image))
}

/// Looks up a minor version, or a label that is not also a directory.
async fn with_exact_version(source: BinarySource) -> Result<BinarySource, Failure> {
    if let BinarySource::Version(text) = &source
        && let Ok(request) = VersionRequest::parse(text)
    {
        let version = image::resolve_exact_version(&request).await?;
        return Ok(BinarySource::Version(version.tagged()));
    }
    if let BinarySource::Dir(path) = &source
        && let Some(label) = path.to_str().filter(|text| is_release_label(text))
        && !path.exists()
    {
        let version = image::resolve_release_label(label)
            .map_err(|error| Exit::BadEnvironment.because(error))?;
        return Ok(BinarySource::Version(version));
    }
    Ok(source)
}

/// Runs `joinder build etcd-image`. `--source` is `go`, `debian`, or else a folder, which may be written as `path:FOLDER`.
pub(super) async fn build_etcd_image(args: EtcdImageArgs) -> CommandResult {
    let name = args.image.as_deref();
    let plan_result = match args.source.as_str() {
        "go" => EtcdImagePlan::new(&BinarySource::Version(args.etcd_version), name),
        "debian" => EtcdImagePlan::from_debian(name),
        path => EtcdImagePlan::new(
            &BinarySource::Dir(path.trim_start_matches("path:").into()),
            name,
        ),
    };
    let plan = plan_result.map_err(|error| Exit::BadCommandLine.because(error))?;
    if args.dry_run {
        stderr::print(&plan.to_string());
        return Ok(Exit::Passed);
    }

    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    let result = image::build_etcd_image(
        &plan,
        engine.as_ref(),
        &env::cache_dir(),
        &signals.stop,
        &stderr::print,
    )
    .await;
    let image = signals.set_exit_code_on_error(result)?;
    Ok(report_built_image(&image))
}

/// Runs `joinder build capi-managers`: builds an image with the controller managers of Cluster API (CAPI).
pub(super) async fn build_capi_managers(args: &CapiManagersArgs) -> CommandResult {
    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    let result = image::build_cluster_api_image(
        &args.cluster_api,
        engine.as_ref(),
        &env::cache_dir(),
        &signals.stop,
        &stderr::print,
    )
    .await;
    let image = signals.set_exit_code_on_error(result)?;
    Ok(report_built_image(&image))
}

/// Prints the result of a build. The exit code is only a failure if the build could not remove its temporary objects.
fn report_built_image(image: &BuiltImage) -> Exit {
    let status = if image.already_existed {
        "already exists"
    } else {
        "is built"
    };
    stderr::print(&format!("{} {status}", image.name));
    stderr::report_leftovers(&image.leftovers)
}
