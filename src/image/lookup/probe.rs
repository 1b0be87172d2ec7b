//! Finds out which versions a node image has, and whether nodes can be made of it. joinder's own images say so in labels; others are asked
//! in a short-lived container.

use std::path::Path;

use super::local_images::reference;
use crate::engine::api::only_file;
use crate::engine::label::{ETCD, KUBERNETES};
use crate::engine::{ContainerSpec, Fault, Image, Runtime};
use crate::image::build::host::Task;
use crate::image::build::{containers, host};
use crate::image::error::{Doing, ImageError, OnPath};
use crate::image::version::Version;
use crate::sys::random;
use crate::sys::shell::quoted;
use crate::sys::stop::Stop;

const VERSION_FILE: &str = "/kind/version";

/// Prints `missing PROGRAM` for each program that nodes need and lack, then the images that kubeadm uses for the version `$1`.
/// kind's images have `nft` since kind 0.23.
const SCRIPT: &str = r#"for program in /usr/local/bin/entrypoint bash systemctl containerd ctr crictl ip nft kubeadm kubelet kubectl; do
  command -v "$program" >/dev/null || echo "missing $program"
done
kubeadm config images list --kubernetes-version "$1" 2>/dev/null"#;

/// The versions in a node image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeVersions {
    /// `v1.36.3`.
    pub kubernetes: String,
    /// `None` if kubeadm does not name one for this version of Kubernetes.
    pub etcd: Option<Version>,
}

/// The versions that a cluster made of this image runs.
///
/// # Errors
/// [`ImageError::Unusable`] if nodes cannot be made of it.
pub async fn node_versions(
    runtime: &dyn Runtime,
    image: &Image,
) -> Result<NodeVersions, ImageError> {
    let labelled_etcd = image
        .labels
        .get(ETCD)
        .and_then(|version| Version::etcd(version).ok());
    match (image.labels.get(KUBERNETES), labelled_etcd) {
        (Some(kubernetes), Some(etcd)) => Ok(NodeVersions {
            kubernetes: kubernetes.clone(),
            etcd: Some(etcd),
        }),
        _ => kubeadms_versions(runtime, image).await,
    }
}

/// The image's version of Kubernetes, and the version of etcd that its kubeadm installs unless it is told another one.
pub(crate) async fn kubeadms_versions(
    runtime: &dyn Runtime,
    image: &Image,
) -> Result<NodeVersions, ImageError> {
    let op = "read the versions of an image";
    let container = ContainerSpec {
        name: format!(
            "joinder-version-{}",
            random::word(8).on("read", Path::new("/dev/urandom"))?
        ),
        image: reference(image).to_owned(),
        labels: containers::labels(),
        entrypoint: vec!["sleep".to_owned(), "600".to_owned()],
        ..ContainerSpec::default()
    };

    runtime.create(&container).await.doing(op)?;
    let versions = ask_container(runtime, &container).await;
    runtime.remove(&container.name).await.doing(op)?;
    versions
}

async fn ask_container(
    runtime: &dyn Runtime,
    container: &ContainerSpec,
) -> Result<NodeVersions, ImageError> {
    // before the start, because an image that is no node image may not even have `sleep`
    let kubernetes = read_version_file(runtime, container).await?;

    let op = "ask an image's kubeadm for its images";
    runtime.start(&container.name).await.doing(op)?;
    let (_, output) = containers::exec(
        runtime,
        &container.name,
        &["sh", "-c", SCRIPT, "sh", &kubernetes],
    )
    .await
    .doing(op)?;

    let missing: Vec<&str> = output
        .lines()
        .filter_map(|line| line.strip_prefix("missing "))
        .collect();
    if !missing.is_empty() {
        return Err(ImageError::Unusable {
            why: format!(
                "nodes cannot be made of {}: it has no {}",
                container.image,
                missing.join(", no ")
            ),
            hint: format!(
                "put its release into a current image: joinder build node-image-variant --with-init-artifacts {} --image NAME",
                quoted(&kubernetes)
            ),
        });
    }
    Ok(NodeVersions {
        kubernetes,
        etcd: etcd_in_image_list(&output),
    })
}

async fn read_version_file(
    runtime: &dyn Runtime,
    container: &ContainerSpec,
) -> Result<String, ImageError> {
    let mut tar = Vec::new();
    match runtime.get(&container.name, VERSION_FILE, &mut tar).await {
        Err(error) if error.is(Fault::NotFound) => {
            return Err(ImageError::Unusable {
                why: format!(
                    "{} is not a node image: it has no file {VERSION_FILE}",
                    container.image
                ),
                hint: "use `kindest/node:VERSION`, or an image of `joinder build node-image`"
                    .to_owned(),
            });
        }
        read => read.doing("read the Kubernetes version of an image")?,
    }

    let file = only_file(&tar).on("read", Path::new(VERSION_FILE))?;
    let text = String::from_utf8_lossy(&file);
    Ok(Version::parse(
        "the version in the image's /kind/version,",
        text.trim(),
        "v1.36.4",
    )?
    .tagged())
}

/// The version of etcd that a kubeadm on this machine installs with a version of Kubernetes.
pub(crate) async fn etcd_of_kubeadm(
    kubeadm: &Path,
    kubernetes: &str,
    stop: &Stop,
) -> Result<Option<Version>, ImageError> {
    let argv = [
        &kubeadm.display().to_string(),
        "config",
        "images",
        "list",
        "--kubernetes-version",
        kubernetes,
    ];
    let list = host::run(&Task::new("ask kubeadm for its images", &argv), stop).await?;
    Ok(etcd_in_image_list(&list))
}

/// The version of etcd in the output of `kubeadm config images list`. Tags end in `-0`, the revision of the image.
fn etcd_in_image_list(list: &str) -> Option<Version> {
    let tag = list
        .lines()
        .find_map(|line| line.trim().split_once("/etcd:"))?
        .1;
    Version::etcd(tag.strip_suffix("-0")?).ok()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::fake::{FakeEngine, Prints};
    use crate::engine::label::{self, Labels};

    async fn versions(
        labels: Labels,
        version_file: Option<&str>,
        output: &'static str,
    ) -> Result<NodeVersions, String> {
        let engine = FakeEngine::new(Arc::new(Prints(output)));
        engine.add_image(
            "a:1",
            labels,
            version_file.map(|text| (VERSION_FILE.to_owned(), text.into())),
        );
        let image = engine.image("a:1").await.expect("asked").expect("there");

        let versions = node_versions(&engine, &image)
            .await
            .map_err(|error| error.to_string());
        assert!(engine.holds(&[]).is_empty(), "the container is removed");
        versions
    }

    #[tokio::test]
    async fn kinds_image_has_the_etcd_that_its_kubeadm_names() {
        let found = versions(
            Labels::new(),
            Some("v1.36.4\n"),
            "r.example/pause:3.10.2\nr.example/etcd:3.6.8-0\n",
        )
        .await;
        assert_eq!(
            found,
            Ok(NodeVersions {
                kubernetes: "v1.36.4".into(),
                etcd: Version::etcd("3.6.8").ok()
            })
        );
    }

    #[tokio::test]
    async fn labels_win_over_kubeadms_choice() {
        let labels = label::of([(KUBERNETES, "v1.36.3"), (ETCD, "3.6.16")]);
        let found = versions(labels, Some("v1.36.3"), "r.example/etcd:3.6.8-0\n").await;
        assert_eq!(found.expect("read").etcd, Version::etcd("3.6.16").ok());
    }

    #[tokio::test]
    async fn an_image_that_cannot_work_is_refused_with_the_fix() {
        let error = versions(Labels::new(), None, "")
            .await
            .expect_err("no node image");
        assert!(
            error.starts_with("a:1 is not a node image: it has no file /kind/version\nhint: "),
            "{error}"
        );

        let error = versions(
            Labels::new(),
            Some("v1.29.2"),
            "missing crictl\nmissing nft\n",
        )
        .await
        .expect_err("too old");
        assert!(
            error.starts_with("nodes cannot be made of a:1: it has no crictl, no nft\nhint: "),
            "{error}"
        );
        assert!(error.contains("--with-init-artifacts v1.29.2"), "{error}");
    }
}
