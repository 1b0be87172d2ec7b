//! The list of published images: kind's node images, and the repository of etcd's official ones.

use std::path::Path;

use thiserror::Error;

use crate::image::error::{ImageError, PathContext};
use crate::image::name::{last_path_part, repository, version_in_tag, without_digest};
use crate::image::version::{Version, VersionRequest};
use joinder_system::{env, input};

/// The variable that names a file which replaces the list.
pub const LIST_VARIABLE: &str = "JOINDER_IMAGES";

const BUILT_IN_LIST: &str = include_str!("../../../../../images/kindest-node");
/// etcd publishes each release here, with a tag such as `v3.6.16`.
const OFFICIAL_ETCD_REPOSITORY: &str = "gcr.io/etcd-development/etcd";
/// etcd may stop publishing in the repository above (etcd-io/etcd#20928).
const FALLBACK_ETCD_REPOSITORY: &str = "registry.k8s.io/etcd";
/// A list has a few lines. The limit protects against a wrong file, such as an image's archive.
const MAX_LIST_BYTES: u64 = 1 << 20;

/// The name of a node image, and the version of Kubernetes in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NodeImageName {
    pub(crate) kubernetes: Version,
    /// With the digest, if the list has one.
    pub(crate) name: String,
}

pub(super) fn sort_newest_first(images: &mut [NodeImageName]) {
    images.sort_by(|a, b| b.kubernetes.cmp(&a.kubernetes));
}

/// The images that joinder may pull.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedImages {
    /// Newest first; never empty.
    node_images: Vec<NodeImageName>,
    etcd_repository: String,
}

impl PublishedImages {
    /// Reads the list from the file that `JOINDER_IMAGES` names. Without that variable, returns the built-in list of
    /// kind's images.
    pub fn load() -> Result<Self, ImageError> {
        let Some(file) = env::var(LIST_VARIABLE) else {
            return Ok(Self::built_in());
        };

        let path = Path::new(&file);
        // An error reads "cannot read the file of JOINDER_IMAGES, PATH".
        let action_in_error = "read the file of JOINDER_IMAGES,";
        let text =
            input::read_to_string(path, MAX_LIST_BYTES).path_context(action_in_error, path)?;
        Self::parse(&text, &file)
    }

    /// The images that kind had published when this program was built.
    pub fn built_in() -> Self {
        Self::parse(BUILT_IN_LIST, "images/kindest-node").expect("the built-in list is valid")
    }

    /// Parses a list. Each line is a node image with its version of Kubernetes as the tag, or the repository of etcd's
    /// images; `#` begins a comment. `file` names the list in errors.
    pub(crate) fn parse(text: &str, file: &str) -> Result<Self, ImageError> {
        let mut node_images = Vec::new();
        let mut etcd_repository = OFFICIAL_ETCD_REPOSITORY;

        let without_bom = text.trim_start_matches('\u{feff}');
        for (line_number, line) in (1..).zip(without_bom.lines()) {
            let parsed = parse_line(line).map_err(|error| ImageError::InvalidList {
                location: format!("{file}:{line_number}"),
                reason: error.to_string(),
            })?;
            match parsed {
                Line::Blank => {}
                Line::NodeImage(image) => node_images.push(image),
                Line::EtcdRepository(name) => etcd_repository = name,
            }
        }

        if node_images.is_empty() {
            return Err(ImageError::InvalidList {
                location: file.to_owned(),
                reason: "it names no node image".to_owned(),
            });
        }
        sort_newest_first(&mut node_images);
        Ok(Self {
            node_images,
            etcd_repository: etcd_repository.to_owned(),
        })
    }

    pub(super) fn node_images(&self) -> &[NodeImageName] {
        &self.node_images
    }

    pub(crate) fn newest_node_image(&self) -> &NodeImageName {
        &self.node_images[0]
    }

    /// The newest node image that fits.
    pub(super) fn find_node_image(&self, request: &VersionRequest) -> Option<&NodeImageName> {
        self.node_images
            .iter()
            .find(|image| request.accepts(&image.kubernetes))
    }

    /// The newest listed version that fits.
    pub fn find_version(&self, request: &VersionRequest) -> Option<&Version> {
        Some(&self.find_node_image(request)?.kubernetes)
    }

    /// Returns whether the list has a node image with the requested version of Kubernetes.
    pub fn has_node_image(&self, request: &VersionRequest) -> bool {
        self.find_node_image(request).is_some()
    }

    /// Whether this is the name of a node image in the list, with or without its digest.
    pub(super) fn contains(&self, name: &str) -> bool {
        self.node_images
            .iter()
            .any(|image| image.name == name || without_digest(&image.name) == name)
    }

    pub(crate) fn etcd_image_name(&self, version: &Version) -> String {
        format!("{}:{}", self.etcd_repository, version.tagged())
    }

    /// Where else that image may be. A user who names a mirror wants no other registry to be contacted.
    pub(crate) fn fallback_etcd_image_name(&self, version: &Version) -> Option<String> {
        let is_official = self.etcd_repository == OFFICIAL_ETCD_REPOSITORY;
        is_official.then(|| format!("{FALLBACK_ETCD_REPOSITORY}:{}", version.tagged()))
    }
}

enum Line<'a> {
    Blank,
    NodeImage(NodeImageName),
    EtcdRepository(&'a str),
}

#[derive(Debug, Error)]
enum LineError {
    #[error("this is not the name of an image")]
    NotAnImageName,
    #[error("etcd's repository has no tag: write {repository}")]
    EtcdWithTag { repository: String },
    #[error("the tag of {name} is not a version of Kubernetes")]
    NoVersionInTag { name: String },
}

/// Parses one line of the list: etcd's repository, such as `mirror.example/etcd`, or a node image, such as
/// `kindest/node:v1.36.4`.
fn parse_line(line: &str) -> Result<Line<'_>, LineError> {
    let name = without_comment(line).trim();
    if name.is_empty() {
        return Ok(Line::Blank);
    }
    if !is_image_name(name) {
        return Err(LineError::NotAnImageName);
    }

    if last_path_part(repository(name)) == "etcd" {
        check_has_no_tag(name)?;
        Ok(Line::EtcdRepository(name))
    } else {
        Ok(Line::NodeImage(parse_node_image(name)?))
    }
}

fn without_comment(line: &str) -> &str {
    match line.split_once('#') {
        Some((content, _comment)) => content,
        None => line,
    }
}

/// Fails if the name of etcd's repository is followed by a tag or a digest.
fn check_has_no_tag(name: &str) -> Result<(), LineError> {
    let repository = repository(name);
    if repository == name {
        return Ok(());
    }
    Err(LineError::EtcdWithTag {
        repository: repository.to_owned(),
    })
}

/// Reads the version of Kubernetes from the tag of a node image's name.
fn parse_node_image(name: &str) -> Result<NodeImageName, LineError> {
    let name = name.to_owned();
    match version_in_tag(&name) {
        // Kubernetes' major version is 1. Any other one belongs to another program, as in `mirror/etcd-amd64:v3.6.8`.
        Some(kubernetes) if kubernetes.major() == 1 => Ok(NodeImageName { kubernetes, name }),
        _ => Err(LineError::NoVersionInTag { name }),
    }
}

fn is_image_name(text: &str) -> bool {
    let has_only_known_characters = text
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "._-/:@[]".contains(c));
    has_only_known_characters && !text.contains("://") && !text.starts_with([':', '@', '/', '-'])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(text: &str) -> VersionRequest {
        VersionRequest::parse(text).expect("a version")
    }

    #[test]
    fn only_the_official_repository_of_etcd_has_a_fallback() {
        let version = Version::parse_etcd("3.6.8").unwrap();
        let mirrored = PublishedImages::parse("a.test/node:v1.36.1\na.test/etcd", "list").unwrap();

        let fallback = PublishedImages::built_in().fallback_etcd_image_name(&version);

        assert_eq!(fallback.as_deref(), Some("registry.k8s.io/etcd:v3.6.8"));
        assert_eq!(mirrored.fallback_etcd_image_name(&version), None);
    }

    #[test]
    fn the_built_in_list_has_the_default_minor_version_and_pins_each_image() {
        let list = PublishedImages::built_in();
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
        let list = PublishedImages::parse(text, "list").expect("valid");

        assert_eq!(
            list.find_node_image(&request("1.35")).expect("listed").name,
            "mirror:5000/kind/node:v1.35.10@sha256:00"
        );
        assert_eq!(
            list.find_node_image(&request("v1.35.9"))
                .expect("listed")
                .name,
            "mirror:5000/kind/node:v1.35.9"
        );
        assert!(
            !list.has_node_image(&request("1.36")),
            "it replaces kind's list"
        );
        assert_eq!(
            list.etcd_image_name(&Version::parse_etcd("3.6.8").expect("a version")),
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
                "m/etcd-amd64:v3.6.8",
                "list:1: the tag of m/etcd-amd64:v3.6.8 is not a version of Kubernetes",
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
            let error = PublishedImages::parse(text, "list")
                .expect_err(text)
                .to_string();
            assert!(error.contains(message), "{error}");
            assert!(error.contains(LIST_VARIABLE), "{error}");
        }
    }
}
