//! `joinder load`: copies images into the nodes of a cluster, whose pods can then use them without a registry.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use futures_util::future::try_join_all;

use super::select_nodes::select_nodes;
use joinder_cluster::node::Node;
use joinder_containers::engine::ContainerEngine;
use joinder_frontend::args::NameArgs;
use joinder_frontend::connect::attach_cluster;
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{CommandResult, EnvironmentError, Exit, Signals, stderr};
use joinder_system::random;

/// The subcommands of `kind load`, which stand before its images.
const KIND_SUBCOMMANDS: [&str; 2] = ["docker-image", "image-archive"];
const IMPORT_TIMEOUT: Duration = Duration::from_mins(10);
const ARCHIVE_NAME_LENGTH: usize = 8;
const IMPORT_SCRIPT: &str = include_str!("shell/import_archive.sh");

#[derive(Debug, Args)]
#[command(
    after_help = "A pod only uses a loaded image if its imagePullPolicy is not Always, which is the default for the tag `latest`.\n\nExamples:\n  joinder load my-operator:dev\n  joinder load --name b --nodes workers my-app:1.2 images.tar"
)]
pub(crate) struct LoadArgs {
    #[command(flatten)]
    cluster: NameArgs,
    /// The nodes that get the images, as in `joinder exec`
    #[arg(long, default_value = "all")]
    nodes: String,
    /// Images in the container engine, or files that `docker save` has written
    #[arg(required = true, value_name = "IMAGE|FILE")]
    images: Vec<String>,
}

impl LoadArgs {
    /// Returns the images and archives to load. A leading subcommand of `kind load`, such as `docker-image`, is
    /// skipped, so that kind's command lines work too.
    fn images(&self) -> &[String] {
        if let Some((first, rest)) = self.images.split_first()
            && KIND_SUBCOMMANDS.contains(&first.as_str())
            && !rest.is_empty()
        {
            return rest;
        }
        &self.images
    }
}

/// Runs `joinder load`: loads images into the selected nodes. The first signal (`stop.soft`) ends it at once.
pub(crate) async fn load_images(args: &LoadArgs) -> CommandResult {
    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;

    let result = tokio::select! {
        result = load_each(args, &engine) => result,
        () = signals.stop.soft.cancelled() => Err(anyhow!("stopped; some nodes may lack an image")),
    };
    signals.set_exit_code_on_error(result)?;
    Ok(Exit::Passed)
}

/// Loads each image into all selected nodes, after checking that all images exist.
async fn load_each(args: &LoadArgs, engine: &Arc<dyn ContainerEngine>) -> anyhow::Result<()> {
    let nodes = find_nodes(args, engine).await?;
    for image in args.images() {
        check_exists(image, engine.as_ref()).await?;
    }

    let node_names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
    for image in args.images() {
        load_image(image, &nodes, engine.as_ref()).await?;
        stderr::print(&format!("loaded {image} into {}", node_names.join(", ")));
    }
    Ok(())
}

/// Loads an image into `nodes`. `image` is the path of an archive, or the name of an image in the container engine.
async fn load_image(
    image: &str,
    nodes: &[Arc<Node>],
    engine: &dyn ContainerEngine,
) -> anyhow::Result<()> {
    let path = Path::new(image);
    if path.is_file() {
        return import_into_each(nodes, path, image).await;
    }

    let mut archive = tempfile::NamedTempFile::new().context("cannot create a temporary file")?;
    engine.save_image(image, archive.as_file_mut()).await?;
    import_into_each(nodes, archive.path(), image).await
}

/// Checks that `image` is the path of a file, or the name of an image in the container engine.
async fn check_exists(image: &str, engine: &dyn ContainerEngine) -> anyhow::Result<()> {
    let path = Path::new(image);
    if path.is_file() {
        return Ok(());
    }

    if path.is_dir() {
        bail!(EnvironmentError(format!(
            "{image} is a directory; name an image, or a file of `docker save`"
        )));
    }
    if engine.inspect_image(image).await?.is_none() {
        bail!(EnvironmentError(format!(
            "{image} is neither a file nor an image in the container engine; `docker images` lists those, with their tags"
        )));
    }
    Ok(())
}

/// Returns the nodes that `--nodes` selects. Fails if one of them is not running, or if the cluster consists of etcd
/// alone.
async fn find_nodes(
    args: &LoadArgs,
    engine: &Arc<dyn ContainerEngine>,
) -> anyhow::Result<Vec<Arc<Node>>> {
    let cluster = attach_cluster(engine, &args.cluster.name).await?;
    if cluster.is_etcd_only() {
        bail!(EnvironmentError(format!(
            "cluster {:?} is etcd alone, and runs no images",
            cluster.name
        )));
    }

    let nodes = select_nodes(&cluster, &args.nodes).await?;
    if let Some(absent) = nodes.absent.first() {
        bail!(EnvironmentError(format!(
            "{absent}; start it, or leave it out with --nodes"
        )));
    }
    Ok(nodes.running)
}

/// Copies an image archive into all `nodes` at the same time, and imports it into their containerd. `image` is the
/// name that the user has given, and is only used in errors.
async fn import_into_each(nodes: &[Arc<Node>], archive: &Path, image: &str) -> anyhow::Result<()> {
    let path_in_node = format!("/var/tmp/image-{}.tar", random::word(ARCHIVE_NAME_LENGTH)?);
    let imports = nodes.iter().map(async |node| {
        copy_and_import(node, archive, &path_in_node)
            .await
            .with_context(|| format!("cannot load {image} into {}", node.name))
    });
    try_join_all(imports).await?;
    Ok(())
}

async fn copy_and_import(node: &Node, archive: &Path, path_in_node: &str) -> anyhow::Result<()> {
    node.copy_in(archive, path_in_node).await?;
    node.run_script(IMPORT_SCRIPT, &[path_in_node], IMPORT_TIMEOUT)
        .await?;
    Ok(())
}
