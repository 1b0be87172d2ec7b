//! Finds node images and images of etcd in the engine.
//!
//! An image that was derived for an exact version is only used for that version. Otherwise reproducing an old bug would change
//! what `v1.36` means afterwards.

use std::cmp::Reverse;

use super::published::{NodeImageName, PublishedImages, sort_newest_first};
use super::pull::{find_image, pull_if_missing};
use crate::engine::{ContainerEngine, Image, label};
use crate::image::default_versions::{
    self, CLUSTER_API_REPOSITORY, ETCD_IMAGE_KIND, NODE_IMAGE_KIND,
};
use crate::image::error::{EngineContext, ImageError};
use crate::image::name::{derived_node_image_name, is_local_name, repository, version_in_tag};
use crate::image::saved_images::{is_only_for_saved_clusters, is_saved_name};
use crate::image::session::Session;
use crate::image::version::{Version, VersionRequest};

/// The source of a cluster's node image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeImageChoice {
    /// joinder has built or pulled it.
    Present(Image),
    /// It has the name of a published image, but not the listed digest: it came by `docker load`, from a mirror, or with an older kind.
    PresentByName(Image),
    /// It has to be pulled by this name.
    ToPull(String),
}

/// Chooses the node image for a version of Kubernetes. `published` lists the images that may be pulled, by default those
/// of kind with their digests. The order of preference is:
///
/// 1. an image that the user has built with `joinder build node-image`,
/// 2. the published image, if the engine has it,
/// 3. an image in the engine that has the name of a published one but another digest, as after `docker load`,
/// 4. the published image, which then has to be pulled.
///
/// `None` means that no image has this version.
pub(crate) async fn choose_node_image(
    engine: &dyn ContainerEngine,
    published: &PublishedImages,
    request: &VersionRequest,
) -> Result<Option<NodeImageChoice>, ImageError> {
    let any_etcd = None;
    if let Some(image) = find_built_node_image(engine, request, any_etcd).await? {
        return Ok(Some(NodeImageChoice::Present(image)));
    }

    let published_image = published.find_node_image(request);
    if let Some(published_image) = published_image
        && let Some(image) = find_image(engine, &published_image.name).await?
    {
        return Ok(Some(NodeImageChoice::Present(image)));
    }

    for candidate in list_published_by_tag(engine, published).await? {
        if request.accepts(&candidate.kubernetes) {
            let image = find_image(engine, &candidate.name).await?;
            return Ok(image.map(NodeImageChoice::PresentByName));
        }
    }

    Ok(published_image.map(|image| NodeImageChoice::ToPull(image.name.clone())))
}

/// Chooses the node image for a cluster that names no version. An image of joinder's default minor version is
/// preferred. If there is no such image, the newest version in the `published` list is used.
pub async fn choose_default_node_image(
    engine: &dyn ContainerEngine,
    published: &PublishedImages,
) -> Result<NodeImageChoice, ImageError> {
    if let Some(choice) = choose_node_image(engine, published, &VersionRequest::default()).await? {
        return Ok(choice);
    }

    // The engine may already have an image of the newest version. Otherwise the published one has to be pulled.
    let newest = published.newest_node_image();
    let request = VersionRequest::Exact(newest.kubernetes.clone());
    let choice = choose_node_image(engine, published, &request).await?;
    Ok(choice.unwrap_or_else(|| NodeImageChoice::ToPull(newest.name.clone())))
}

/// Finds the most preferred image of `joinder build node-image` that has the requested Kubernetes and, if one is given,
/// this version of etcd.
pub(crate) async fn find_built_node_image(
    engine: &dyn ContainerEngine,
    request: &VersionRequest,
    etcd: Option<&Version>,
) -> Result<Option<Image>, ImageError> {
    let mut filters = vec![kind_filter(NODE_IMAGE_KIND)];
    if let Some(etcd) = etcd {
        filters.push(etcd_filter(etcd));
    }

    let mut images = list_built_images(engine, &filters).await?;
    images.retain(|image| has_requested_kubernetes(image, request));
    images.sort_by_key(|image| Reverse(Preference::for_image(image)));
    inspect_first(engine, images).await
}

fn has_requested_kubernetes(image: &Image, request: &VersionRequest) -> bool {
    kubernetes_in_label(image).is_some_and(|version| request.accepts(&version))
}

/// Orders the node images that fit a request. The greatest one is used; earlier fields count more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Preference {
    has_name: bool,
    has_default_kubernetes: bool,
    kubernetes: Option<Version>,
    has_default_etcd: bool,
}

impl Preference {
    /// Collects the facts by which a node image is ranked when several images fit a request. The fields are compared
    /// in the order below, and the image that ranks highest is used.
    fn for_image(image: &Image) -> Self {
        Self {
            has_name: !image.tags.is_empty(),
            has_default_kubernetes: has_label(
                image,
                label::KUBERNETES,
                default_versions::KUBERNETES,
            ),
            kubernetes: kubernetes_in_label(image),
            has_default_etcd: has_label(image, label::ETCD, default_versions::ETCD),
        }
    }
}

/// Finds the newest image of `joinder build etcd-image` that has this version.
pub(crate) async fn find_built_etcd_image(
    engine: &dyn ContainerEngine,
    version: &Version,
) -> Result<Option<Image>, ImageError> {
    let filters = [kind_filter(ETCD_IMAGE_KIND), etcd_filter(version)];
    let images = list_built_images(engine, &filters).await?;
    inspect_first(engine, images).await
}

/// Among the node images that joinder has derived from the files of a release, finds the one with the newest version
/// that fits the request.
pub(crate) async fn find_derived_node_image(
    engine: &dyn ContainerEngine,
    request: &VersionRequest,
) -> Result<Option<Image>, ImageError> {
    let mut images = list_images(engine, &[label::KUBERNETES.to_owned()]).await?;
    images.retain(|image| is_derived_for(image, request));
    images.sort_by_key(|image| Reverse(kubernetes_in_label(image)));
    inspect_first(engine, images).await
}

fn is_derived_for(image: &Image, request: &VersionRequest) -> bool {
    let Some(version) = kubernetes_in_label(image) else {
        return false;
    };
    request.accepts(&version) && has_name(image, &derived_node_image_name(&version))
}

/// The published and the built node images that the engine has, newest version first.
pub(crate) async fn list_present_node_images(
    engine: &dyn ContainerEngine,
    published: &PublishedImages,
) -> Result<Vec<NodeImageName>, ImageError> {
    let mut present = list_published_by_tag(engine, published).await?;
    present.extend(list_published_by_exact_name(engine, published).await?);

    let built_images = list_built_node_images(engine).await?;
    present.extend(built_images.iter().filter_map(name_and_version));

    sort_newest_first(&mut present);
    Ok(present)
}

/// Those node images of the `published` list that the engine has.
async fn list_published_by_exact_name(
    engine: &dyn ContainerEngine,
    published: &PublishedImages,
) -> Result<Vec<NodeImageName>, ImageError> {
    let mut present = Vec::new();
    for listed in published.node_images() {
        let image = engine
            .inspect_image(&listed.name)
            .await
            .engine_context("look for an image")?;
        if image.is_some() {
            present.push(listed.clone());
        }
    }
    Ok(present)
}

/// An image's name with the version of Kubernetes in its label; `None` if it has no such label.
fn name_and_version(image: &Image) -> Option<NodeImageName> {
    Some(NodeImageName {
        kubernetes: kubernetes_in_label(image)?,
        name: image_reference(image).to_owned(),
    })
}

/// Lists the images in the engine that have the name of a published node image, whatever their digest, newest version
/// first. The names are those in the `published` list, and `kindest/node:VERSION` in any registry.
async fn list_published_by_tag(
    engine: &dyn ContainerEngine,
    published: &PublishedImages,
) -> Result<Vec<NodeImageName>, ImageError> {
    let no_filters = [];
    let images = list_images(engine, &no_filters).await?;

    let mut matching_images = Vec::new();
    for name in images.into_iter().flat_map(|image| image.tags) {
        let has_published_name = is_in_kindest_node_repository(&name) || published.contains(&name);
        if !has_published_name {
            continue;
        }
        if let Some(kubernetes) = version_in_tag(&name) {
            matching_images.push(NodeImageName { kubernetes, name });
        }
    }

    sort_newest_first(&mut matching_images);
    Ok(matching_images)
}

fn is_in_kindest_node_repository(name: &str) -> bool {
    let repository = repository(name);
    repository == "kindest/node" || repository.ends_with("/kindest/node")
}

/// Finds the node image with this version of Cluster API; `dev` is the one built from a checkout. If the engine does
/// not have it, the error says how to build it.
pub async fn find_cluster_api_image(
    engine: &dyn ContainerEngine,
    version: &str,
) -> Result<Image, ImageError> {
    let image = find_image(engine, &format!("{CLUSTER_API_REPOSITORY}:{version}")).await?;
    image.ok_or_else(|| ImageError::Missing {
        description: format!("image with Cluster API {version}"),
        reason: None,
        hint: cluster_api_build_command(version),
    })
}

/// The command that builds the image with Cluster API, which nobody publishes.
pub fn cluster_api_build_command(version: &str) -> String {
    let source = if version == "dev" { "DIR" } else { version };
    format!("joinder build capi-managers --cluster-api {source}")
}

/// Returns the image that a user has named, and pulls it if it is missing. If the pull fails, the error suggests what
/// to use instead.
pub(crate) async fn get_named_image(session: Session<'_>, name: &str) -> Result<Image, ImageError> {
    match pull_if_missing(session, name).await {
        Err(ImageError::Pull { reason, .. }) => {
            let alternative = suggest_other_image(session.engine).await?;
            let remedy = if is_local_name(name) {
                "build or load that image"
            } else {
                "if the registry needs a login, run `docker login` for it"
            };
            Err(ImageError::Missing {
                description: format!("image {name:?}"),
                reason: Some(format!("it cannot be pulled: {reason}")),
                hint: format!("check the name; {remedy}; or {alternative}"),
            })
        }
        result => result,
    }
}

/// Advises to use one of the node images that joinder has built, or to build the first one.
async fn suggest_other_image(engine: &dyn ContainerEngine) -> Result<String, ImageError> {
    let built_images = list_built_node_images(engine).await?;
    if built_images.is_empty() {
        return Ok("build an image: joinder build node-image".to_owned());
    }

    let names: Vec<&str> = built_images.iter().map(image_reference).collect();
    Ok(format!(
        "use a node image that is there: {}",
        names.join(", ")
    ))
}

/// All images of `joinder build node-image`, newest first.
pub async fn list_built_node_images(
    engine: &dyn ContainerEngine,
) -> Result<Vec<Image>, ImageError> {
    list_built_images(engine, &[kind_filter(NODE_IMAGE_KIND)]).await
}

/// The name for creating containers from an image: its first tag, or its id. The name of a saved cluster is only used if the image has no
/// other tag.
pub fn image_reference(image: &Image) -> &str {
    let preferred_tag = image.tags.iter().min_by_key(|name| is_saved_name(name));
    preferred_tag.unwrap_or(&image.id)
}

/// Lists the images that `joinder build` has built and that match the label `filters`, newest first. Images that have
/// only inherited joinder's labels from their base image are left out.
pub(crate) async fn list_built_images(
    engine: &dyn ContainerEngine,
    filters: &[String],
) -> Result<Vec<Image>, ImageError> {
    let mut images = list_images(engine, filters).await?;
    images.retain(is_built_by_joinder);
    // Images without a tag come last, because a newer build has taken their tag.
    images.sort_by_key(|image| (image.tags.is_empty(), Reverse(image.created)));
    Ok(images)
}

/// Lists the images that new clusters may get. One that only saved clusters name was replaced or removed.
async fn list_images(
    engine: &dyn ContainerEngine,
    filters: &[String],
) -> Result<Vec<Image>, ImageError> {
    let mut images = engine
        .list_images(filters)
        .await
        .engine_context("look for images")?;
    images.retain(|image| !is_only_for_saved_clusters(image));
    Ok(images)
}

/// The label filter for joinder's images of one kind: node images, or images of etcd.
pub(crate) fn kind_filter(kind: &str) -> String {
    format!("{}={kind}", label::IMAGE)
}

fn etcd_filter(version: &Version) -> String {
    format!("{}={version}", label::ETCD)
}

/// Returns whether joinder has built this image itself, as opposed to someone deriving it from one of joinder's.
///
/// joinder stores the creation time in a label. A derived image inherits that label, but its real creation time is
/// later.
fn is_built_by_joinder(image: &Image) -> bool {
    label::creation_time(&image.labels).is_some_and(|time| time.as_second() == image.created)
}

/// Returns the first of the listed `images` with its details, or `None` if there are no images. Fails if that image is
/// for another processor.
async fn inspect_first(
    engine: &dyn ContainerEngine,
    images: Vec<Image>,
) -> Result<Option<Image>, ImageError> {
    let Some(first) = images.into_iter().next() else {
        return Ok(None);
    };
    // `find_image` checks the architecture, which the engine's lists do not include.
    let inspected = find_image(engine, image_reference(&first)).await?;
    Ok(Some(inspected.unwrap_or(first)))
}

fn kubernetes_in_label(image: &Image) -> Option<Version> {
    Version::try_parse(image.labels.get(label::KUBERNETES)?)
}

fn has_label(image: &Image, key: &str, value: &str) -> bool {
    image.labels.get(key).is_some_and(|actual| actual == value)
}

/// Whether the image has this tag. Podman puts `localhost/` before the tags of images that were built locally, which is
/// ignored.
pub(crate) fn has_name(image: &Image, name: &str) -> bool {
    image
        .tags
        .iter()
        .any(|tag| tag == name || tag.strip_prefix("localhost/") == Some(name))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::fake::FakeEngine;
    use crate::engine::label::{CREATED, ETCD, IMAGE, KUBERNETES, Labels};

    const EPOCH: &str = "1970-01-01T00:00:00Z";
    const LIST: &str =
        "kindest/node:v1.36.4@sha256:00\nkindest/node:v1.34.11@sha256:01\nm/ours:v1.33.2@sha256:02";

    #[test]
    fn an_image_made_of_ours_is_not_ours() {
        let original = Image {
            labels: label::from_pairs([(CREATED, "2026-12-01T13:50:46.243126967Z")]),
            created: 1_796_133_046,
            ..Image::default()
        };
        assert!(is_built_by_joinder(&original));

        let derived = Image {
            created: original.created + 1,
            ..original.clone()
        };
        assert!(
            !is_built_by_joinder(&derived),
            "derived from it later, with its labels"
        );

        let without_labels = Image {
            labels: Labels::new(),
            ..original
        };
        assert!(!is_built_by_joinder(&without_labels));
    }

    fn engine_with_built_images(versions: &[&str]) -> FakeEngine {
        let engine = FakeEngine::new(Arc::new(()));
        for version in versions {
            let labels = label::from_pairs([
                (IMAGE, NODE_IMAGE_KIND),
                (KUBERNETES, version),
                (ETCD, "3.6.16"),
                (CREATED, EPOCH),
            ]);
            engine.add_image(&format!("joinder/node:{version}"), labels, []);
        }
        engine
    }

    async fn describe_choice(engine: &FakeEngine, version: &str) -> String {
        let published = PublishedImages::parse(LIST, "list").unwrap();
        let request = VersionRequest::parse(version).unwrap();

        match choose_node_image(engine, &published, &request).await {
            Ok(Some(NodeImageChoice::Present(image))) => image_reference(&image).to_owned(),
            Ok(Some(NodeImageChoice::PresentByName(image))) => {
                format!("tagged {}", image_reference(&image))
            }
            Ok(Some(NodeImageChoice::ToPull(name))) => format!("pull {name}"),
            Ok(None) => "make it".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[tokio::test]
    async fn the_default_patch_is_preferred_to_a_newer_one() {
        let minor = default_versions::kubernetes_minor();
        let default = default_versions::KUBERNETES;
        let engine = engine_with_built_images(&[default, &format!("{minor}.99")]);

        assert_eq!(
            describe_choice(&engine, minor).await,
            format!("joinder/node:{default}")
        );
    }

    #[tokio::test]
    async fn an_exact_version_is_that_one_and_a_minor_version_any_patch_of_it() {
        let engine = engine_with_built_images(&[
            "v1.35.1", "v1.35.10", "v1.35.9", "v1.36.1", "v1.36.3", "v1.36.7",
        ]);
        for (version, expected) in [
            ("v1.36.1", "joinder/node:v1.36.1"),
            ("v1.35", "joinder/node:v1.35.10"),
            ("1.34", "pull kindest/node:v1.34.11@sha256:01"),
            ("1.36.4", "pull kindest/node:v1.36.4@sha256:00"),
            ("1.36.2", "make it"),
            ("1.3", "make it"),
        ] {
            assert_eq!(
                describe_choice(&engine, version).await,
                expected,
                "{version}"
            );
        }
    }

    #[tokio::test]
    async fn an_image_that_was_loaded_or_came_from_a_mirror_is_not_pulled_again() {
        let engine = engine_with_built_images(&[]);
        for name in [
            "kindest/node:v1.36.1",
            "mirror:5000/kindest/node:v1.34.11",
            "m/ours:v1.33.2",
            "my/node:v1.35.0",
            "kindest/node:test",
        ] {
            engine.add_image(name, Labels::new(), []);
        }
        assert_eq!(
            describe_choice(&engine, "1.36").await,
            "tagged kindest/node:v1.36.1"
        );
        assert_eq!(
            describe_choice(&engine, "1.34.11").await,
            "tagged mirror:5000/kindest/node:v1.34.11"
        );
        assert_eq!(
            describe_choice(&engine, "1.33").await,
            "tagged m/ours:v1.33.2"
        );
        assert_eq!(describe_choice(&engine, "1.35").await, "make it");

        engine.add_image("kindest/node:v1.36.4@sha256:00", Labels::new(), []);
        assert_eq!(
            describe_choice(&engine, "1.36").await,
            "kindest/node:v1.36.4@sha256:00",
            "the listed digest is preferred"
        );
    }

    #[tokio::test]
    async fn an_image_that_was_made_for_an_old_bug_does_not_become_the_default() {
        let engine = engine_with_built_images(&[]);
        engine.add_image(
            "joinder/release:v1.36.0",
            label::from_pairs([(KUBERNETES, "v1.36.0")]),
            [],
        );
        assert_eq!(
            describe_choice(&engine, "1.36").await,
            "pull kindest/node:v1.36.4@sha256:00"
        );
    }

    #[tokio::test]
    async fn a_list_without_the_default_version_gives_its_newest() {
        let list = PublishedImages::parse("m/node:v1.34.1\nm/node:v1.35.1", "list").expect("valid");
        let image = choose_default_node_image(&engine_with_built_images(&[]), &list)
            .await
            .expect("chosen");
        assert_eq!(image, NodeImageChoice::ToPull("m/node:v1.35.1".to_owned()));
    }

    #[tokio::test]
    async fn an_image_that_joinder_finds_itself_must_be_for_this_processor_too() {
        let engine = engine_with_built_images(&[]);
        engine.add_image(
            "mine:1",
            label::from_pairs([
                (IMAGE, NODE_IMAGE_KIND),
                (KUBERNETES, "v1.36.3"),
                (CREATED, EPOCH),
                ("arch", "s390x"),
            ]),
            [],
        );
        let error = describe_choice(&engine, "1.36").await;
        assert!(error.starts_with("mine:1 is an image for s390x"), "{error}");
    }
}
