//! Asks a kubeadm on this machine which images it uses.

use std::path::Path;

use super::command::HostCommand;
use crate::image::error::ImageError;
use crate::image::version::Version;
use joinder_system::stop::Stop;

/// Runs `kubeadm config images list` for a version of Kubernetes, and returns its output.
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

/// Asks a kubeadm which version of etcd it installs with a version of Kubernetes. Returns `None` if its answer
/// includes no version of etcd.
pub(crate) async fn default_etcd_version(
    kubeadm: &Path,
    kubernetes: &str,
    stop: &Stop,
) -> Result<Option<Version>, ImageError> {
    let list = list_images(kubeadm, kubernetes, stop).await?;
    Ok(etcd_in_image_list(&list))
}

/// Finds the version of etcd in the output of `kubeadm config images list`, which has a line such as
/// `registry.k8s.io/etcd:3.6.8-0`. The `-0` is the revision of the image, which etcd plans to drop (etcd#19798).
pub(crate) fn etcd_in_image_list(list: &str) -> Option<Version> {
    let (_registry, tag) = list
        .lines()
        .find_map(|line| line.trim().split_once("/etcd:"))?;
    Version::parse_etcd(tag.strip_suffix("-0").unwrap_or(tag)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn etcd_is_found_with_and_without_the_revision_of_its_image() {
        for tag in ["3.7.4-0", "3.7.4", "v3.7.4"] {
            let list = format!("r.example/pause:3.10\nr.example/etcd:{tag}\n");
            assert_eq!(
                etcd_in_image_list(&list),
                Some(Version::parse_etcd("3.7.4").unwrap()),
                "{tag}"
            );
        }
    }
}
