//! Finds out which versions a node image has, and whether nodes can be made of it. Images that joinder has built say so in labels; others
//! are asked in a short-lived container.

use std::path::Path;

use super::local_images::image_reference;
use crate::engine::archive::read_single_file;
use crate::engine::{ContainerEngine, ContainerSpec, EngineErrorKind, Image, label};
use crate::image::container::exec::run_in_container;
use crate::image::container::temporary::{random_id, temporary_labels};
use crate::image::error::{EngineContext, ImageError, PathContext};
use crate::image::host::kubeadm::etcd_in_image_list;
use crate::image::version::Version;
use joinder_system::shell::quoted;

const VERSION_FILE: &str = "/kind/version";
/// The length of the random part in the name of the short-lived container.
const CONTAINER_ID_LENGTH: usize = 8;

const PROBE_SCRIPT: &str = include_str!("shell/probe_image.sh");

/// The versions in a node image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeVersions {
    /// `v1.36.3`.
    pub kubernetes: String,
    /// `None` if kubeadm does not name one for this version of Kubernetes.
    pub etcd: Option<Version>,
}

/// Returns the versions of Kubernetes and etcd in a node image. They are read from its labels if possible, and
/// otherwise found out in a short-lived container.
///
/// # Errors
/// [`ImageError::Unusable`] if the image cannot be used for nodes.
pub async fn node_versions(
    engine: &dyn ContainerEngine,
    image: &Image,
) -> Result<NodeVersions, ImageError> {
    match versions_in_labels(image) {
        Some(versions) => Ok(versions),
        None => probe_versions(engine, image).await,
    }
}

fn versions_in_labels(image: &Image) -> Option<NodeVersions> {
    let kubernetes = image.labels.get(label::KUBERNETES)?.clone();
    let etcd = Version::try_parse(image.labels.get(label::ETCD)?)?;
    Some(NodeVersions {
        kubernetes,
        etcd: Some(etcd),
    })
}

/// Starts a short-lived container of the image to find out its version of Kubernetes, and the version of etcd that
/// its kubeadm installs by default. The container is removed afterwards, even after a failure.
pub(crate) async fn probe_versions(
    engine: &dyn ContainerEngine,
    image: &Image,
) -> Result<NodeVersions, ImageError> {
    let container = ContainerSpec {
        name: format!("joinder-version-{}", random_id(CONTAINER_ID_LENGTH)?),
        image: image_reference(image).to_owned(),
        labels: temporary_labels(),
        entrypoint: vec!["sleep".to_owned(), "600".to_owned()],
        ..ContainerSpec::default()
    };

    let action = "read the versions of an image";
    engine
        .create_container(&container)
        .await
        .engine_context(action)?;
    let versions = probe_container(engine, &container).await;
    engine
        .remove_container(&container.name)
        .await
        .engine_context(action)?;
    versions
}

/// Finds out the versions of Kubernetes and etcd in a container of a node image, which was created but not yet started.
/// Fails if the image lacks a program that a node needs.
async fn probe_container(
    engine: &dyn ContainerEngine,
    container: &ContainerSpec,
) -> Result<NodeVersions, ImageError> {
    // Read the version file before starting the container. An image that is not a node image may not even be able to
    // start, and the missing file gives a clearer error.
    let kubernetes = read_version_file(engine, container).await?.tagged();

    let action = "ask an image's kubeadm for its images";
    engine
        .start_container(&container.name)
        .await
        .engine_context(action)?;

    // The script reports missing programs, and then runs `kubeadm config images list`. The second `sh` becomes its
    // `$0`, and the version its `$1`.
    let argv = ["sh", "-c", PROBE_SCRIPT, "sh", &kubernetes];
    let script = run_in_container(engine, &container.name, &argv)
        .await
        .engine_context(action)?;
    check_no_program_missing(&script.output, &container.image, &kubernetes)?;

    Ok(NodeVersions {
        kubernetes,
        etcd: etcd_in_image_list(&script.output),
    })
}

/// Fails if [`PROBE_SCRIPT`] has found that the node image lacks a program, which it reports as `missing PROGRAM`.
/// `image` and `kubernetes` are only used in the error.
fn check_no_program_missing(
    script_output: &str,
    image: &str,
    kubernetes: &str,
) -> Result<(), ImageError> {
    let missing_programs: Vec<&str> = script_output
        .lines()
        .filter_map(|line| line.strip_prefix("missing "))
        .collect();
    if missing_programs.is_empty() {
        return Ok(());
    }

    Err(ImageError::Unusable {
        reason: format!(
            "nodes cannot be made of {image}: it has no {}",
            missing_programs.join(", no ")
        ),
        hint: format!(
            "put its release into a current image: joinder build node-image-variant --with-init-artifacts {} --image NAME",
            quoted(kubernetes)
        ),
    })
}

/// Reads the version of Kubernetes from `/kind/version` in the container, which need not be running.
async fn read_version_file(
    engine: &dyn ContainerEngine,
    container: &ContainerSpec,
) -> Result<Version, ImageError> {
    let mut tar = Vec::new();
    let download = engine
        .download_archive(&container.name, VERSION_FILE, &mut tar)
        .await;
    if let Err(error) = &download
        && error.has_kind(EngineErrorKind::NotFound)
    {
        return Err(not_a_node_image_error(&container.image));
    }
    download.engine_context("read the Kubernetes version of an image")?;

    let contents = read_single_file(&tar).path_context("read", Path::new(VERSION_FILE))?;
    let text = String::from_utf8_lossy(&contents);
    let subject_in_error = "the version in the image's /kind/version,";
    let example_in_error = "v1.36.4";
    Version::parse(subject_in_error, text.trim(), example_in_error)
}

fn not_a_node_image_error(image: &str) -> ImageError {
    ImageError::Unusable {
        reason: format!("{image} is not a node image: it has no file {VERSION_FILE}"),
        hint: "use `kindest/node:VERSION`, or an image of `joinder build node-image`".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::fake::{FakeEngine, FixedOutput};
    use crate::engine::label::Labels;

    async fn versions_of_image(
        labels: Labels,
        version_file: Option<&str>,
        probe_output: &'static str,
    ) -> Result<NodeVersions, ImageError> {
        let engine = FakeEngine::new(Arc::new(FixedOutput(probe_output)));
        let files = version_file.map(|text| (VERSION_FILE.to_owned(), text.into()));
        engine.add_image("a:1", labels, files);
        let image = engine.inspect_image("a:1").await.unwrap().unwrap();

        let versions = node_versions(&engine, &image).await;

        assert!(
            engine.objects_with_labels(&[]).is_empty(),
            "the container is removed"
        );
        versions
    }

    #[tokio::test]
    async fn kinds_image_has_the_etcd_that_its_kubeadm_names() {
        let image_list = "r.example/pause:3.10.2\nr.example/etcd:3.6.8-0\n";

        let versions = versions_of_image(Labels::new(), Some("v1.36.4\n"), image_list).await;

        let expected = NodeVersions {
            kubernetes: "v1.36.4".into(),
            etcd: Version::parse_etcd("3.6.8").ok(),
        };
        assert_eq!(versions.unwrap(), expected);
    }

    #[tokio::test]
    async fn labels_win_over_kubeadms_choice() {
        let labels = label::from_pairs([(label::KUBERNETES, "v1.36.3"), (label::ETCD, "3.6.16")]);

        let versions = versions_of_image(labels, Some("v1.36.3"), "r.example/etcd:3.6.8-0\n").await;

        assert_eq!(versions.unwrap().etcd, Version::parse_etcd("3.6.16").ok());
    }

    #[tokio::test]
    async fn an_image_that_cannot_work_is_refused_with_the_fix() {
        let no_node_image = versions_of_image(Labels::new(), None, "").await;
        let error = no_node_image.unwrap_err().to_string();
        assert!(
            error.starts_with("a:1 is not a node image: it has no file /kind/version\nhint: "),
            "{error}"
        );

        let too_old = versions_of_image(
            Labels::new(),
            Some("v1.29.2"),
            "missing crictl\nmissing nft\n",
        )
        .await;
        let error = too_old.unwrap_err().to_string();
        assert!(
            error.starts_with("nodes cannot be made of a:1: it has no crictl, no nft\nhint: "),
            "{error}"
        );
        assert!(error.contains("--with-init-artifacts v1.29.2"), "{error}");
    }
}
