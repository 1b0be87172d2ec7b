//! `joinder get build-artifacts`, kinder's `get artifacts`.

use std::path::PathBuf;

use clap::Args;

use crate::cli::{Ended, Exit, Signals, stderr};
use crate::image;
use crate::image::{Origin, What};

const GET: &str = "VERSION is a version (v1.37.2, ci/VERSION), a label (release/stable-1.37, ci/latest), the URL of a folder that contains the files, a local folder or file (also file://PATH), or image:NAME for a node image. To use a mirror for versions and labels, set $JOINDER_RELEASES to its URL or folder. Checksum files (.sha256, .sha512) next to the files are verified.\n\nExamples:\n  joinder get build-artifacts v1.37.2 ./up\n  joinder get build-artifacts --only-kubeadm image:joinder/node:v1.37.2-etcd3.6.16";

#[expect(clippy::struct_excessive_bools, reason = "one flag each")]
#[derive(Debug, Args)]
#[command(after_help = GET)]
pub(crate) struct FilesArgs {
    /// Where the files come from, see below
    #[arg(value_name = "VERSION")]
    source: Origin,
    /// The destination folder
    #[arg(value_name = "DEST", default_value = ".")]
    to: PathBuf,
    /// Only kubeadm
    #[arg(long, group = "only")]
    only_kubeadm: bool,
    /// Only the kubelet
    #[arg(long, group = "only")]
    only_kubelet: bool,
    /// Only kubeadm, kubelet and kubectl
    #[arg(long, group = "only")]
    only_binaries: bool,
    /// Only the images of API server, controller manager, scheduler and kube-proxy
    #[arg(long, group = "only")]
    only_images: bool,
}

impl FilesArgs {
    fn what(&self) -> What {
        [
            (self.only_kubeadm, What::Kubeadm),
            (self.only_kubelet, What::Kubelet),
            (self.only_binaries, What::Binaries),
            (self.only_images, What::Images),
        ]
        .into_iter()
        .find_map(|(only, what)| only.then_some(what))
        .unwrap_or(What::All)
    }
}

pub(crate) async fn artifacts(args: FilesArgs) -> Ended {
    let signals = Signals::listen();
    let engine = match &args.source {
        Origin::Image(_) => Some(signals.runtime().await?),
        _ => None,
    };
    signals.end(
        image::get_artifacts(
            &args.source,
            args.what(),
            &args.to,
            engine.as_deref(),
            &signals.stop,
            &stderr::say,
        )
        .await,
    )?;
    stderr::say(&format!("in {}", args.to.display()));
    Ok(Exit::Passed)
}
