//! Finds node images and images of etcd in the engine.

use std::cmp::Reverse;

use super::published::{Published, repository_and_tag, version_in_tag};
use super::pull::{self, existing};
use crate::engine::label::{CREATED, ETCD, IMAGE, KUBERNETES};
use crate::engine::{Image, Runtime};
use crate::image::build::containers::Say;
use crate::image::default_versions;
use crate::image::default_versions::{CLUSTER_API_NAME, ETCD_ALONE, NODE, RELEASE_NAME};
use crate::image::error::{Doing, ImageError};
use crate::image::version::{Version, VersionRequest};
use crate::sys::stop::Stop;

/// The source of a cluster's node image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeImage {
    /// joinder has built or pulled it.
    Here(Image),
    /// It has the name of a published image, but not the listed digest: it came by `docker load`, from a mirror, or with an older kind.
    Tagged(Image),
    /// It has to be pulled by this name.
    Published(String),
}

/// Chooses a node image: one that was built here, else a published one, preferably from the engine. `None` if one has to be made.
pub(crate) async fn choose(
    runtime: &dyn Runtime,
    published: &Published,
    wanted: &VersionRequest,
) -> Result<Option<NodeImage>, ImageError> {
    if let Some(image) = built_node_image(runtime, wanted, None).await? {
        return Ok(Some(NodeImage::Here(image)));
    }

    let listed = published.node_image(wanted);
    if let Some(listed) = listed
        && let Some(image) = existing(runtime, &listed.name).await?
    {
        return Ok(Some(NodeImage::Here(image)));
    }

    let mut tagged = tagged_node_images(runtime, published).await?;
    tagged.retain(|(version, _)| wanted.accepts(version));
    if let Some((_, name)) = tagged.first() {
        return Ok(existing(runtime, name).await?.map(NodeImage::Tagged));
    }
    Ok(listed.map(|listed| NodeImage::Published(listed.name.clone())))
}

/// The image of a cluster that names no version. If the list lacks the default minor version, it is the newest one in the list.
pub async fn default_node_image(
    runtime: &dyn Runtime,
    published: &Published,
) -> Result<NodeImage, ImageError> {
    if let Some(image) = choose(runtime, published, &VersionRequest::default()).await? {
        return Ok(image);
    }

    let newest = &published.node_images()[0];
    let chosen = choose(
        runtime,
        published,
        &VersionRequest::Exact(newest.kubernetes.clone()),
    )
    .await?;
    Ok(chosen.unwrap_or_else(|| NodeImage::Published(newest.name.clone())))
}

/// An image of `joinder build node-image`. The default versions are preferred to others, then newer ones.
pub(crate) async fn built_node_image(
    runtime: &dyn Runtime,
    wanted: &VersionRequest,
    etcd: Option<&Version>,
) -> Result<Option<Image>, ImageError> {
    let mut labels = vec![format!("{IMAGE}={NODE}")];
    labels.extend(etcd.map(|etcd| format!("{ETCD}={etcd}")));

    let mut images = all(runtime, &labels).await?;
    images
        .retain(|image| labelled_kubernetes(image).is_some_and(|version| wanted.accepts(&version)));
    images.sort_by_key(|image| {
        let is_default = has_label(image, KUBERNETES, default_versions::KUBERNETES);
        (
            image.tags.is_empty(),
            !is_default,
            Reverse(labelled_kubernetes(image)),
            !has_label(image, ETCD, default_versions::ETCD),
        )
    });
    first_checked(runtime, images).await
}

/// An image of `joinder build etcd-image`.
pub(crate) async fn built_etcd_image(
    runtime: &dyn Runtime,
    version: &Version,
) -> Result<Option<Image>, ImageError> {
    let images = all(
        runtime,
        &[format!("{IMAGE}={ETCD_ALONE}"), format!("{ETCD}={version}")],
    )
    .await?;
    first_checked(runtime, images).await
}

/// The versions and names of all node images of releases that the engine has, newest first.
pub(crate) async fn present_node_images(
    runtime: &dyn Runtime,
    published: &Published,
) -> Result<Vec<(Version, String)>, ImageError> {
    let mut present = tagged_node_images(runtime, published).await?;
    for listed in published.node_images() {
        if runtime
            .image(&listed.name)
            .await
            .doing("look for an image")?
            .is_some()
        {
            present.push((listed.kubernetes.clone(), listed.name.clone()));
        }
    }
    for image in node_images(runtime).await? {
        present.extend(
            labelled_kubernetes(&image).map(|version| (version, reference(&image).to_owned())),
        );
    }

    present.sort_by(|(a, _), (b, _)| b.cmp(a));
    Ok(present)
}

/// The newest image that joinder has made of a release's files.
pub(crate) async fn made_node_image(
    runtime: &dyn Runtime,
    wanted: &VersionRequest,
) -> Result<Option<Image>, ImageError> {
    let mut images = runtime
        .images(&[KUBERNETES.to_owned()])
        .await
        .doing("look for images")?;
    images.retain(|image| {
        labelled_kubernetes(image).is_some_and(|version| {
            wanted.accepts(&version) && has_name(image, &release_name(&version, None))
        })
    });
    images.sort_by_key(|image| Reverse(labelled_kubernetes(image)));
    first_checked(runtime, images).await
}

/// The name of the image that joinder makes for a release, with kubeadm's own etcd or another one.
pub(crate) fn release_name(kubernetes: &Version, etcd: Option<&Version>) -> String {
    let etcd = etcd
        .map(|etcd| format!("-etcd{}", etcd.in_image_tag()))
        .unwrap_or_default();
    format!("{RELEASE_NAME}:v{}{etcd}", kubernetes.in_image_tag())
}

/// Versions and names of images that are called like published ones, in any registry, newest first.
async fn tagged_node_images(
    runtime: &dyn Runtime,
    published: &Published,
) -> Result<Vec<(Version, String)>, ImageError> {
    let images = runtime.images(&[]).await.doing("look for images")?;
    let names = images
        .into_iter()
        .flat_map(|image| image.tags)
        .filter(|name| is_kinds_name(name) || published.lists(name));

    let mut tagged: Vec<_> = names
        .filter_map(|name| Some((version_in_tag(&name)?, name)))
        .collect();
    tagged.sort_by(|(a, _), (b, _)| b.cmp(a));
    Ok(tagged)
}

fn is_kinds_name(name: &str) -> bool {
    let (repository, _) = repository_and_tag(name);
    repository == "kindest/node" || repository.ends_with("/kindest/node")
}

/// The node image with this version of Cluster API, or with `dev`.
pub async fn cluster_api(runtime: &dyn Runtime, version: &str) -> Result<Image, ImageError> {
    existing(runtime, &format!("{CLUSTER_API_NAME}:{version}"))
        .await?
        .ok_or_else(|| ImageError::Missing {
            what: format!("image with Cluster API {version}"),
            why: None,
            hint: cluster_api_command(version),
        })
}

/// The command that builds the image with Cluster API, which nobody publishes.
pub fn cluster_api_command(version: &str) -> String {
    format!(
        "joinder build capi-managers --cluster-api {}",
        if version == "dev" { "DIR" } else { version }
    )
}

/// An image by name or id. The engine pulls it if it is missing.
pub async fn named(
    runtime: &dyn Runtime,
    name: &str,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<Image, ImageError> {
    let why = match pull::get(runtime, name, stop, say).await {
        Err(ImageError::Source { why, .. }) => why,
        found => return found,
    };

    let built: Vec<String> = node_images(runtime)
        .await?
        .iter()
        .map(|image| reference(image).to_owned())
        .collect();
    let alternative = if built.is_empty() {
        "build an image: joinder build node-image".to_owned()
    } else {
        format!("use a node image that is there: {}", built.join(", "))
    };
    Err(ImageError::Missing {
        what: format!("image {name:?}"),
        why: Some(format!("it cannot be pulled: {why}")),
        hint: format!(
            "check the name; if the registry needs a login, run `docker login` for it; or {alternative}"
        ),
    })
}

/// All images of `joinder build node-image`, newest first.
pub async fn node_images(runtime: &dyn Runtime) -> Result<Vec<Image>, ImageError> {
    all(runtime, &[format!("{IMAGE}={NODE}")]).await
}

/// The name for creating containers from an image: its first tag, or its id.
pub fn reference(image: &Image) -> &str {
    image.tags.first().map_or(&image.id, |tag| tag)
}

/// Locally built images with these labels, newest first.
pub(crate) async fn all(
    runtime: &dyn Runtime,
    labels: &[String],
) -> Result<Vec<Image>, ImageError> {
    let mut images = runtime.images(labels).await.doing("look for images")?;
    images.retain(is_original);
    // an image without a name was replaced by a newer one
    images.sort_by_key(|image| (image.tags.is_empty(), Reverse(image.created)));
    Ok(images)
}

/// An image derived from ours inherits its labels, including the creation time, but is newer.
fn is_original(image: &Image) -> bool {
    let label = image
        .labels
        .get(CREATED)
        .and_then(|text| text.parse::<jiff::Timestamp>().ok());
    label.is_some_and(|at| at.as_second() == image.created)
}

/// The first image, unless it is for another processor: lists of images do not say that.
async fn first_checked(
    runtime: &dyn Runtime,
    images: Vec<Image>,
) -> Result<Option<Image>, ImageError> {
    let Some(image) = images.into_iter().next() else {
        return Ok(None);
    };
    Ok(Some(
        existing(runtime, reference(&image)).await?.unwrap_or(image),
    ))
}

fn labelled_kubernetes(image: &Image) -> Option<Version> {
    Version::kubernetes(image.labels.get(KUBERNETES)?).ok()
}

fn has_label(image: &Image, key: &str, value: &str) -> bool {
    image.labels.get(key).is_some_and(|label| label == value)
}

/// Podman puts `localhost/` before the names of images that were built here.
fn has_name(image: &Image, name: &str) -> bool {
    image
        .tags
        .iter()
        .any(|tag| tag.strip_prefix("localhost/").unwrap_or(tag) == name)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::fake::FakeEngine;
    use crate::engine::label::{self, Labels};

    const EPOCH: &str = "1970-01-01T00:00:00Z";

    #[test]
    fn an_image_made_of_ours_is_not_ours() {
        let image = |created| Image {
            labels: label::of([(CREATED, "2026-12-01T13:50:46.243126967Z")]),
            created,
            ..Image::default()
        };
        assert!(is_original(&image(1_796_133_046)));
        assert!(
            !is_original(&image(1_796_133_047)),
            "derived from it later, with its labels"
        );
        assert!(!is_original(&Image {
            labels: Labels::new(),
            ..image(1_796_133_046)
        }));
    }

    fn engine_with_built(versions: &[&str]) -> FakeEngine {
        let engine = FakeEngine::new(Arc::new(()));
        for version in versions {
            let labels = label::of([
                (IMAGE, NODE),
                (KUBERNETES, version),
                (ETCD, "3.6.16"),
                (CREATED, EPOCH),
            ]);
            engine.add_image(&format!("joinder/node:{version}"), labels, []);
        }
        engine
    }

    async fn chosen(engine: &FakeEngine, version: &str) -> String {
        let list = Published::parse(
            "kindest/node:v1.36.4@sha256:00\nkindest/node:v1.34.11@sha256:01\nm/ours:v1.33.2@sha256:02",
            "list",
        );
        match choose(
            engine,
            &list.expect("valid"),
            &VersionRequest::parse(version).expect("a version"),
        )
        .await
        {
            Ok(Some(NodeImage::Here(image))) => reference(&image).to_owned(),
            Ok(Some(NodeImage::Tagged(image))) => format!("tagged {}", reference(&image)),
            Ok(Some(NodeImage::Published(name))) => format!("pull {name}"),
            Ok(None) => "make it".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[tokio::test]
    async fn an_exact_version_is_that_one_and_a_minor_version_any_patch_of_it() {
        let engine = engine_with_built(&[
            "v1.35.1", "v1.35.10", "v1.35.9", "v1.36.1", "v1.36.3", "v1.36.7",
        ]);
        for (version, want) in [
            ("1.36", "joinder/node:v1.36.3"),
            ("v1.36.1", "joinder/node:v1.36.1"),
            ("v1.35", "joinder/node:v1.35.10"),
            ("1.34", "pull kindest/node:v1.34.11@sha256:01"),
            ("1.36.4", "pull kindest/node:v1.36.4@sha256:00"),
            ("1.36.2", "make it"),
            ("1.3", "make it"),
        ] {
            assert_eq!(chosen(&engine, version).await, want, "{version}");
        }
    }

    #[tokio::test]
    async fn an_image_that_was_loaded_or_came_from_a_mirror_is_not_pulled_again() {
        let engine = engine_with_built(&[]);
        for name in [
            "kindest/node:v1.36.1",
            "mirror:5000/kindest/node:v1.34.11",
            "m/ours:v1.33.2",
            "my/node:v1.35.0",
            "kindest/node:test",
        ] {
            engine.add_image(name, Labels::new(), []);
        }
        assert_eq!(chosen(&engine, "1.36").await, "tagged kindest/node:v1.36.1");
        assert_eq!(
            chosen(&engine, "1.34.11").await,
            "tagged mirror:5000/kindest/node:v1.34.11"
        );
        assert_eq!(chosen(&engine, "1.33").await, "tagged m/ours:v1.33.2");
        assert_eq!(chosen(&engine, "1.35").await, "make it");

        engine.add_image("kindest/node:v1.36.4@sha256:00", Labels::new(), []);
        assert_eq!(
            chosen(&engine, "1.36").await,
            "kindest/node:v1.36.4@sha256:00",
            "the listed digest is preferred"
        );
    }

    #[tokio::test]
    async fn an_image_that_was_made_for_an_old_bug_does_not_become_the_default() {
        let engine = engine_with_built(&[]);
        engine.add_image(
            "joinder/release:v1.36.0",
            label::of([(KUBERNETES, "v1.36.0")]),
            [],
        );
        assert_eq!(
            chosen(&engine, "1.36").await,
            "pull kindest/node:v1.36.4@sha256:00"
        );
    }

    #[tokio::test]
    async fn a_list_without_the_default_version_gives_its_newest() {
        let list = Published::parse("m/node:v1.34.1\nm/node:v1.35.1", "list").expect("valid");
        let image = default_node_image(&engine_with_built(&[]), &list)
            .await
            .expect("chosen");
        assert_eq!(image, NodeImage::Published("m/node:v1.35.1".to_owned()));
    }

    #[tokio::test]
    async fn an_image_that_joinder_finds_itself_must_be_for_this_processor_too() {
        let engine = engine_with_built(&[]);
        engine.add_image(
            "mine:1",
            label::of([
                (IMAGE, NODE),
                (KUBERNETES, "v1.36.3"),
                (CREATED, EPOCH),
                ("arch", "s390x"),
            ]),
            [],
        );
        let error = chosen(&engine, "1.36").await;
        assert!(error.starts_with("mine:1 is an image for s390x"), "{error}");
    }
}
