//! `joinder build node-image-variant`.

use std::str::FromStr;

use clap::Args;

use crate::cli::{Ended, Exit, InvokedAs, Signals, stderr};
use crate::image;
use crate::image::lookup::local_images::reference;
use crate::image::{CopiedPath, ImageError, ImageProvider, Origin, VariantRequest};
use crate::sys::env;

const VARIANT: &str = "SOURCE has the same format as VERSION in `joinder get build-artifacts`. Everything else stays as in the base image.\n\nExamples:\n  joinder build node-image-variant --image joinder/node:up --with-upgrade-artifacts image:joinder/node:v1.37.2-etcd3.6.16\n  joinder build node-image-variant --image joinder/node:mine --with-kubeadm ./_output/bin/kubeadm --with-path ./files:/kinder/files";
/// kinder's default images.
const KINDS: [&str; 2] = ["kindest/node:latest", "kindest/base:latest"];
const IMAGE: &str = "joinder/node:variant";

/// A source; empty text means none, as in kinder's flags.
#[derive(Clone, Debug)]
struct Given(Option<Origin>);

impl FromStr for Given {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.is_empty() {
            Ok(Self(None))
        } else {
            text.parse().map(Some).map(Self)
        }
    }
}

#[derive(Debug, Args)]
#[command(after_help = VARIANT)]
pub(crate) struct VariantArgs {
    /// Name of the image [default: joinder/node:variant; kindest/node:latest if called as kinder]
    #[arg(long)]
    image: Option<String>,
    /// The image to start from [default: the newest node image of the default version; kindest/base:latest if called as kinder]
    #[arg(long, value_name = "IMAGE")]
    base_image: Option<String>,
    /// Binaries, images and version of the release that nodes start with
    #[arg(long, value_name = "SOURCE")]
    with_init_artifacts: Option<Given>,
    /// Binaries, images and version of another release, stored in /kinder/upgrade for `joinder do kubeadm-upgrade`
    #[arg(long, value_name = "SOURCE")]
    with_upgrade_artifacts: Option<Given>,
    /// Replace kubeadm
    #[arg(long, value_name = "SOURCE")]
    with_kubeadm: Option<Given>,
    /// Replace the kubelet
    #[arg(long, value_name = "SOURCE")]
    with_kubelet: Option<Given>,
    /// Additional images: those of a release, an image archive, or a folder with archives; can be repeated or separated by commas
    #[arg(long, value_name = "SOURCE", value_delimiter = ',')]
    with_images: Vec<Given>,
    /// Accepted for kinder's sake, without effect: archives cannot overwrite each other here
    #[arg(long, value_name = "PREFIX")]
    image_name_prefix: Option<String>,
    /// Pull the images that kubeadm needs in addition to Kubernetes' own, if the image store lacks them
    #[arg(long, value_name = "BOOL", default_value_t = true, default_missing_value = "true", num_args = 0..=1, require_equals = true, action = clap::ArgAction::Set)]
    with_kubeadm_additional_images: bool,
    /// A file or folder and its destination; can be repeated or separated by commas
    #[arg(long, value_name = "SRC:DEST", value_delimiter = ',')]
    with_path: Vec<CopiedPath>,
}

pub(crate) async fn build(args: VariantArgs, called: InvokedAs) -> Ended {
    let signals = Signals::listen();
    let runtime = signals.runtime().await?;
    let built = async {
        let base = match (args.base_image, called) {
            (Some(base), _) => base,
            (None, InvokedAs::Kinder) => KINDS[1].to_owned(),
            (None, InvokedAs::Joinder) => {
                let provider = ImageProvider::new(runtime.as_ref(), &signals.stop, &stderr::say)?;
                reference(&provider.node_image(None, None).await?).to_owned()
            }
        };
        let image = if called.is_kinder() { KINDS[0] } else { IMAGE };
        let origin = |given: Option<Given>| given.and_then(|given| given.0);
        let request = VariantRequest {
            image: args.image.unwrap_or_else(|| image.to_owned()),
            base,
            init: origin(args.with_init_artifacts),
            upgrade: origin(args.with_upgrade_artifacts),
            kubeadm: origin(args.with_kubeadm),
            kubelet: origin(args.with_kubelet),
            images: args
                .with_images
                .into_iter()
                .filter_map(|given| given.0)
                .collect(),
            additional: args.with_kubeadm_additional_images,
            paths: args.with_path,
        };
        image::build_variant(
            &request,
            runtime.as_ref(),
            &env::cache_dir(),
            &signals.stop,
            &stderr::say,
        )
        .await
    };
    let built = match built.await {
        Err(e @ ImageError::Version { .. }) => return Err(Exit::BadCommandLine.because(e)),
        built => signals.end(built)?,
    };
    stderr::say(&format!("{} is built", built.name));
    Ok(stderr::after_removal(&built.left))
}
