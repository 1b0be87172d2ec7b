//! Asks a kubeadm on this machine which images it uses.

use std::path::Path;

use super::command::HostCommand;
use crate::image::error::ImageError;
use crate::image::version::Version;
use crate::sys::stop::Stop;

/// The output of `kubeadm config images list`.
pub(crate) async fn list_images(
    kubeadm: &Path,
    kubernetes: &str,
    stop: &Stop,
) -> Result<String, ImageError> {
    let program = kubeadm.display().to_string();
    let argv = [
        &program,
        "config",
        "images",
        "list",
        "--kubernetes-version",
        kubernetes,
    ];
    HostCommand::new("ask kubeadm for its images", &argv)
        .run(stop)
        .await
}

/// The version of etcd that it installs with a version of Kubernetes.
pub(crate) async fn default_etcd_version(
    kubeadm: &Path,
    kubernetes: &str,
    stop: &Stop,
) -> Result<Option<Version>, ImageError> {
    let list = list_images(kubeadm, kubernetes, stop).await?;
    Ok(etcd_in_image_list(&list))
}

/// The version of etcd in the output of `kubeadm config images list`. Tags end in `-0`, the revision of the image.
pub(crate) fn etcd_in_image_list(list: &str) -> Option<Version> {
    let (_registry, tag) = list
        .lines()
        .find_map(|line| line.trim().split_once("/etcd:"))?;
    Version::parse_etcd(tag.strip_suffix("-0")?).ok()
}
