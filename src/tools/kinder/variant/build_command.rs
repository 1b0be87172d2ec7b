//! `joinder build node-image-variant`.

use std::str::FromStr;

use clap::Args;

use joinder_containers::engine::ContainerEngine;
use joinder_containers::image::lookup::local_images::image_reference;
use joinder_containers::image::{
    self, BuiltImage, CopiedPath, ImageError, ImageProvider, ReleaseSource, VariantRequest,
};
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{CommandResult, Exit, InvokedAs, Signals, stderr};
use joinder_system::env;
use joinder_system::stop::Stop;

const AFTER_HELP: &str = "SOURCE has the same format as VERSION in `joinder get build-artifacts`. Everything else stays as in the base image.\n\nExamples:\n  joinder build node-image-variant --image joinder/node:up --with-upgrade-artifacts image:joinder/node:v1.37.2-etcd3.6.16\n  joinder build node-image-variant --image joinder/node:mine --with-kubeadm ./_output/bin/kubeadm --with-path ./files:/kinder/files";

const DEFAULT_IMAGE: &str = "joinder/node:variant";
const KINDER_DEFAULT_IMAGE: &str = "kindest/node:latest";
const KINDER_DEFAULT_BASE_IMAGE: &str = "kindest/base:latest";

/// Empty text means no source, as in kinder's flags.
#[derive(Clone, Debug)]
struct SourceOrEmpty(Option<ReleaseSource>);

impl SourceOrEmpty {
    fn into_source(self) -> Option<ReleaseSource> {
        self.0
    }
}

impl FromStr for SourceOrEmpty {
    type Err = <ReleaseSource as FromStr>::Err;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.is_empty() {
            return Ok(Self(None));
        }
        Ok(Self(Some(text.parse()?)))
    }
}

#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct VariantArgs {
    /// Name of the image [default: joinder/node:variant; kindest/node:latest if called as kinder]
    #[arg(long)]
    image: Option<String>,
    /// The image to start from [default: the newest node image of the default version; kindest/base:latest if called as kinder]
    #[arg(long, value_name = "IMAGE")]
    base_image: Option<String>,
    /// Binaries, images and version of the release that nodes start with
    #[arg(long, value_name = "SOURCE")]
    with_init_artifacts: Option<SourceOrEmpty>,
    /// Binaries, images and version of another release, stored in /kinder/upgrade for `joinder do kubeadm-upgrade`
    #[arg(long, value_name = "SOURCE")]
    with_upgrade_artifacts: Option<SourceOrEmpty>,
    /// Replace kubeadm
    #[arg(long, value_name = "SOURCE")]
    with_kubeadm: Option<SourceOrEmpty>,
    /// Replace the kubelet
    #[arg(long, value_name = "SOURCE")]
    with_kubelet: Option<SourceOrEmpty>,
    /// Additional images: those of a release, an image archive, or a directory with archives; can be repeated or separated by commas
    #[arg(long, value_name = "SOURCE", value_delimiter = ',')]
    with_images: Vec<SourceOrEmpty>,
    /// Accepted for kinder's sake, without effect: archives cannot overwrite each other here
    #[arg(long, value_name = "PREFIX")]
    image_name_prefix: Option<String>,
    /// Pull the images that kubeadm needs in addition to Kubernetes' own, if the image store lacks them
    #[arg(long, value_name = "BOOL", default_value_t = true, default_missing_value = "true", num_args = 0..=1, require_equals = true, action = clap::ArgAction::Set)]
    with_kubeadm_additional_images: bool,
    /// A file or directory and its destination; can be repeated or separated by commas
    #[arg(long, value_name = "SRC:DEST", value_delimiter = ',')]
    with_path: Vec<CopiedPath>,
}

/// Runs `joinder build node-image-variant`. An invalid version or image name counts as a mistake in the command line.
pub async fn build_variant(args: VariantArgs, invoked_as: InvokedAs) -> CommandResult {
    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;

    let image = match build_image(args, invoked_as, engine.as_ref(), &signals.stop).await {
        Err(error @ ImageError::InvalidVersionOrName { .. }) => {
            return Err(Exit::BadCommandLine.because(error));
        }
        result => signals.set_exit_code_on_error(result)?,
    };
    stderr::print(&format!("{} is built", image.name));
    Ok(stderr::report_leftovers(&image.leftovers))
}

/// Fills in the default names of the base image and the new image, and builds the variant that the flags describe.
async fn build_image(
    args: VariantArgs,
    invoked_as: InvokedAs,
    engine: &dyn ContainerEngine,
    stop: &Stop,
) -> Result<BuiltImage, ImageError> {
    let base = match args.base_image {
        Some(base) => base,
        None => default_base_image(invoked_as, engine, stop).await?,
    };
    let default_name = match invoked_as {
        InvokedAs::Joinder => DEFAULT_IMAGE,
        InvokedAs::Kinder => KINDER_DEFAULT_IMAGE,
    };

    let request = VariantRequest {
        name: args.image.unwrap_or_else(|| default_name.to_owned()),
        base_image: base,
        init_release: args
            .with_init_artifacts
            .and_then(SourceOrEmpty::into_source),
        upgrade_release: args
            .with_upgrade_artifacts
            .and_then(SourceOrEmpty::into_source),
        kubeadm: args.with_kubeadm.and_then(SourceOrEmpty::into_source),
        kubelet: args.with_kubelet.and_then(SourceOrEmpty::into_source),
        extra_images: args
            .with_images
            .into_iter()
            .filter_map(SourceOrEmpty::into_source)
            .collect(),
        pulls_additional_images: args.with_kubeadm_additional_images,
        copied_paths: args.with_path,
    };
    image::build_variant(&request, engine, &env::cache_dir(), stop, &stderr::print).await
}

/// The image to start from without `--base-image`: kinder's base image if called as `kinder`, and otherwise the default node
/// image.
async fn default_base_image(
    invoked_as: InvokedAs,
    engine: &dyn ContainerEngine,
    stop: &Stop,
) -> Result<String, ImageError> {
    if invoked_as.is_kinder() {
        return Ok(KINDER_DEFAULT_BASE_IMAGE.to_owned());
    }

    let provider = ImageProvider::new(engine, stop, &stderr::print)?;
    // Without requested versions, the provider chooses the default ones.
    let requested_kubernetes = None;
    let requested_etcd = None;
    let image = provider
        .node_image(requested_kubernetes, requested_etcd)
        .await?;
    Ok(image_reference(&image).to_owned())
}
