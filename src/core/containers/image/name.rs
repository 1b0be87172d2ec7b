//! The names of images: `REGISTRY/REPOSITORY:TAG@DIGEST`.

use super::default_versions::{RELEASE_ETCD_REPOSITORY, RELEASE_REPOSITORY};
use super::error::ImageError;
use super::version::Version;

const MAX_TAG_BYTES: usize = 128;
const DOCKER_HUB_PREFIXES: [&str; 3] = ["docker.io/", "index.docker.io/", "registry-1.docker.io/"];

pub(super) fn without_digest(name: &str) -> &str {
    match name.split_once('@') {
        Some((repository_and_tag, _digest)) => repository_and_tag,
        None => name,
    }
}

pub(super) fn repository(name: &str) -> &str {
    let (repository, _tag) = split_tag(without_digest(name));
    repository
}

/// What follows the last slash, such as `node` in `docker.io/kindest/node`; the whole text if it has no slash.
pub(super) fn last_path_part(path: &str) -> &str {
    match path.rsplit_once('/') {
        Some((_parents, last_part)) => last_part,
        None => path,
    }
}

/// Whether the engine would take the name for that of an image of Docker Hub's account `joinder`. joinder gives such names to
/// the images that it builds, and anybody may own that account.
pub(super) fn is_local_name(name: &str) -> bool {
    let path = DOCKER_HUB_PREFIXES
        .iter()
        .find_map(|prefix| name.strip_prefix(prefix));
    path.unwrap_or(name).starts_with("joinder/")
}

/// Whether a name is in this repository of images that are built here. Podman puts a registry before such names.
pub(super) fn is_in_local_repository(name: &str, local_repository: &str) -> bool {
    let name = name
        .trim_start_matches("localhost/")
        .trim_start_matches("docker.io/");
    repository(name) == local_repository
}

/// The version in a name such as `kindest/node:v1.36.4`.
pub(super) fn version_in_tag(name: &str) -> Option<Version> {
    let (_repository, tag) = split_tag(without_digest(name));
    Version::try_parse(tag?)
}

/// Splits the name of an image into its repository and its tag, if it has one. A colon before the last slash, as in
/// `host:5000/node`, starts a registry's port and not a tag.
fn split_tag(name: &str) -> (&str, Option<&str>) {
    match name.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
        _ => (name, None),
    }
}

/// Checks the name for a new image, and adds `:latest` if it has no tag.
pub(super) fn full_name(name: &str) -> Result<String, ImageError> {
    let (repository, tag) = split_tag(name);
    let tag = tag.unwrap_or("latest");

    if is_valid_tag(tag) && repository.split('/').all(is_valid_repository_part) {
        return Ok(format!("{repository}:{tag}"));
    }
    Err(ImageError::InvalidVersionOrName {
        subject: "image name",
        given: name.to_owned(),
        reason: "only lower-case letters, digits and . _ - / are allowed before the colon, and up to 128 letters, digits and . _ - after it",
        example: "joinder/node:mine",
    })
}

fn is_valid_tag(tag: &str) -> bool {
    let has_valid_length = (1..=MAX_TAG_BYTES).contains(&tag.len());
    let has_valid_characters = tag
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    has_valid_length && has_valid_characters && !tag.starts_with(['.', '-'])
}

/// Checks one of the parts between the slashes of a repository's name. The colon is allowed for a registry's port.
fn is_valid_repository_part(part: &str) -> bool {
    let has_valid_characters = part
        .chars()
        .all(|c| is_lowercase_or_digit(c) || "._-:".contains(c));
    has_valid_characters
        && part.starts_with(is_lowercase_or_digit)
        && part.ends_with(is_lowercase_or_digit)
}

fn is_lowercase_or_digit(c: char) -> bool {
    c.is_ascii_lowercase() || c.is_ascii_digit()
}

/// The name of the node image that joinder derives from the files of a release.
pub(super) fn derived_node_image_name(kubernetes: &Version) -> String {
    format!("{RELEASE_REPOSITORY}:v{}", kubernetes.in_image_tag())
}

/// Whether `name` is that of the image which joinder derives from the published files of this version of Kubernetes.
pub fn is_derived_node_image_name(name: &str, kubernetes: &str) -> bool {
    Version::try_parse(kubernetes).is_some_and(|version| name == derived_node_image_name(&version))
}

pub(super) fn derived_etcd_image_name(etcd: &Version) -> String {
    format!("{RELEASE_ETCD_REPOSITORY}:v{}", etcd.in_image_tag())
}
