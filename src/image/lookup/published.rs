//! The list of published images: kind's node images, and the repository of etcd's own.

use std::path::Path;

use crate::image::error::{ImageError, OnPath};
use crate::image::version::{Version, VersionRequest};
use crate::sys::{env, input};

/// The variable that names a file which replaces the list.
pub(crate) const SETTING: &str = "JOINDER_IMAGES";

const KINDS_IMAGES: &str = include_str!("../../../images/kindest-node");
/// etcd publishes each release here, with a tag such as `v3.6.16`.
const ETCD_REPOSITORY: &str = "gcr.io/etcd-development/etcd";
/// A list has a few lines. The limit protects against a wrong file, such as an image's archive.
const MAX_LIST_BYTES: u64 = 1 << 20;

/// A node image in a registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PublishedNodeImage {
    pub(crate) kubernetes: Version,
    /// With the digest, if the list has one.
    pub(crate) name: String,
}

impl PublishedNodeImage {
    pub(crate) fn name_without_digest(&self) -> &str {
        without_digest(&self.name)
    }
}

/// The images that joinder may pull.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    /// Newest first; never empty.
    node_images: Vec<PublishedNodeImage>,
    etcd_repository: String,
}

impl Published {
    /// The list in the file that `JOINDER_IMAGES` names. Default: kind's.
    pub fn load() -> Result<Self, ImageError> {
        let Some(file) = env::var(SETTING) else {
            return Ok(Self::built_in());
        };

        let path = Path::new(&file);
        let text = input::read_to_string(path, MAX_LIST_BYTES)
            .on("read the file of JOINDER_IMAGES,", path)?;
        Self::parse(&text, &file)
    }

    /// The images that kind had published when this program was built.
    #[expect(clippy::missing_panics_doc, reason = "a test parses the built-in list")]
    pub fn built_in() -> Self {
        Self::parse(KINDS_IMAGES, "images/kindest-node").expect("the built-in list is valid")
    }

    /// A line is a node image with its version of Kubernetes as the tag, or the repository of etcd's images. `#` begins a comment.
    pub(crate) fn parse(text: &str, file: &str) -> Result<Self, ImageError> {
        let mut list = Self {
            node_images: Vec::new(),
            etcd_repository: ETCD_REPOSITORY.to_owned(),
        };

        for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
            let name = line.split('#').next().unwrap_or_default().trim();
            if name.is_empty() {
                continue;
            }
            let place = format!("{file}:{number}");
            if !is_image_name(name) {
                return Err(ImageError::List {
                    place,
                    why: "this is not the name of an image".to_owned(),
                });
            }

            let (repository, _) = repository_and_tag(name);
            let is_etcd = repository.rsplit('/').next() == Some("etcd");
            match version_in_tag(name) {
                _ if is_etcd && repository == name => name.clone_into(&mut list.etcd_repository),
                _ if is_etcd => {
                    return Err(ImageError::List {
                        place,
                        why: format!("etcd's repository has no tag: write {repository}"),
                    });
                }
                Some(kubernetes) => list.node_images.push(PublishedNodeImage {
                    kubernetes,
                    name: name.to_owned(),
                }),
                None => {
                    return Err(ImageError::List {
                        place,
                        why: format!("the tag of {name} is not a version of Kubernetes"),
                    });
                }
            }
        }

        if list.node_images.is_empty() {
            return Err(ImageError::List {
                place: file.to_owned(),
                why: "it names no node image".to_owned(),
            });
        }
        list.node_images
            .sort_by(|a, b| b.kubernetes.cmp(&a.kubernetes));
        Ok(list)
    }

    pub(crate) fn node_images(&self) -> &[PublishedNodeImage] {
        &self.node_images
    }

    /// The newest node image that fits.
    pub(crate) fn node_image(&self, wanted: &VersionRequest) -> Option<&PublishedNodeImage> {
        self.node_images
            .iter()
            .find(|image| wanted.accepts(&image.kubernetes))
    }

    /// Whether a node image fits, so that none has to be made.
    pub fn has_node_image(&self, wanted: &VersionRequest) -> bool {
        self.node_image(wanted).is_some()
    }

    /// Whether this is the name of a node image in the list, with or without its digest.
    pub(crate) fn lists(&self, name: &str) -> bool {
        self.node_images
            .iter()
            .any(|image| image.name == name || image.name_without_digest() == name)
    }

    /// The name of etcd's own image of a version.
    pub(crate) fn etcd_image(&self, version: &Version) -> String {
        format!("{}:{}", self.etcd_repository, version.tagged())
    }
}

fn is_image_name(text: &str) -> bool {
    let has_only_known_characters = text
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "._-/:@[]".contains(c));
    has_only_known_characters && !text.contains("://") && !text.starts_with([':', '@', '/', '-'])
}

pub(crate) fn without_digest(name: &str) -> &str {
    name.split_once('@').map_or(name, |(name, _)| name)
}

/// Splits an image's name. A colon before the last slash is that of a registry's port.
pub(crate) fn repository_and_tag(name: &str) -> (&str, Option<&str>) {
    let name = without_digest(name);
    match name.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
        _ => (name, None),
    }
}

/// The version in a name such as `kindest/node:v1.36.4`.
pub(crate) fn version_in_tag(name: &str) -> Option<Version> {
    Version::kubernetes(repository_and_tag(name).1?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(text: &str) -> VersionRequest {
        VersionRequest::parse(text).expect("a version")
    }

    #[test]
    fn the_built_in_list_has_the_default_minor_version_and_pins_each_image() {
        let list = Published::built_in();
        assert!(list.has_node_image(&VersionRequest::default()));
        assert!(
            list.node_images()
                .iter()
                .all(|image| image.name.contains("@sha256:"))
        );
    }

    #[test]
    fn a_mirrors_list_is_read_as_editors_save_it() {
        let text = "\u{feff}# ours\r\n\r\n  mirror:5000/kind/node:v1.35.9  # old\r\nmirror:5000/kind/node:v1.35.10@sha256:00\r\nmirror:5000/etcd";
        let list = Published::parse(text, "list").expect("valid");

        assert_eq!(
            list.node_image(&request("1.35")).expect("listed").name,
            "mirror:5000/kind/node:v1.35.10@sha256:00"
        );
        assert_eq!(
            list.node_image(&request("v1.35.9")).expect("listed").name,
            "mirror:5000/kind/node:v1.35.9"
        );
        assert!(
            !list.has_node_image(&request("1.36")),
            "it replaces kind's list"
        );
        assert_eq!(
            list.etcd_image(&Version::etcd("3.6.8").expect("a version")),
            "mirror:5000/etcd:v3.6.8"
        );
    }

    #[test]
    fn a_wrong_line_is_named() {
        for (text, message) in [
            (
                "a:v1.36.4\nmirror:5000/node",
                "list:2: the tag of mirror:5000/node is not a version of Kubernetes",
            ),
            (
                "kindest/node:latest",
                "list:1: the tag of kindest/node:latest is not a version of Kubernetes",
            ),
            (
                "kindest/node:v1.36",
                "list:1: the tag of kindest/node:v1.36 is not a version of Kubernetes",
            ),
            (
                "m/etcd:v3.6.8",
                "list:1: etcd's repository has no tag: write m/etcd",
            ),
            (
                "- kindest/node:v1.36.4",
                "list:1: this is not the name of an image",
            ),
            (
                "https://m/node:v1.36.4",
                "list:1: this is not the name of an image",
            ),
            (":v1.36.4", "list:1: this is not the name of an image"),
            ("# nothing\nm/etcd", "list: it names no node image"),
        ] {
            let error = Published::parse(text, "list").expect_err(text).to_string();
            assert!(error.contains(message), "{error}");
        }
    }
}
