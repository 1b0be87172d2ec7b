//! `joinder get build-artifacts`, kinder's `get artifacts`.

use std::path::PathBuf;

use clap::Args;

use joinder_containers::image::{self, ReleaseSource, RequestedFiles};
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{CommandResult, Exit, Signals, stderr};

const AFTER_HELP: &str = "VERSION is a version (v1.37.2, ci/VERSION), a label (release/stable-1.37, ci/latest), the URL of a directory that contains the files, a local directory or file (also file://PATH), or image:NAME for a node image. To use a mirror for versions and labels, set $JOINDER_RELEASES to its URL or directory. Checksum files (.sha256, .sha512) next to the files are verified.\n\nExamples:\n  joinder get build-artifacts v1.37.2 ./up\n  joinder get build-artifacts --only-kubeadm image:joinder/node:v1.37.2-etcd3.6.16";

#[expect(clippy::struct_excessive_bools, reason = "one flag each")]
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct ArtifactsArgs {
    /// Where the files come from, see below
    #[arg(value_name = "VERSION")]
    source: ReleaseSource,
    /// The destination directory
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

impl ArtifactsArgs {
    fn requested_files(&self) -> RequestedFiles {
        if self.only_kubeadm {
            RequestedFiles::Kubeadm
        } else if self.only_kubelet {
            RequestedFiles::Kubelet
        } else if self.only_binaries {
            RequestedFiles::Binaries
        } else if self.only_images {
            RequestedFiles::Images
        } else {
            RequestedFiles::All
        }
    }
}

/// Copies the programs and images of a Kubernetes release into a folder. The engine is only needed if they come from a node
/// image.
pub async fn get_artifacts(args: &ArtifactsArgs) -> CommandResult {
    let signals = Signals::listen();
    let engine = match &args.source {
        ReleaseSource::Image(_) => Some(open_engine_client(&signals).await?),
        _ => None,
    };

    let result = image::get_artifacts(
        &args.source,
        args.requested_files(),
        &args.to,
        engine.as_deref(),
        &signals.stop,
        &stderr::print,
    )
    .await;
    signals.set_exit_code_on_error(result)?;
    stderr::print(&format!("in {}", args.to.display()));
    Ok(Exit::Passed)
}
