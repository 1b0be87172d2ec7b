//! Distinguishes the image of a release from one that a user has built. The version in a user's build does not say which bugs it has.

use super::published::PublishedImages;
use crate::engine::{Image, label};
use crate::image::name::{last_path_part, without_digest};

/// Whether an image is a user's own build, as opposed to the image of an official release. `requested_name` is the
/// name by which the user has asked for it; `None` if joinder has chosen the image.
pub fn is_custom_build(image: &Image, requested_name: Option<&str>) -> bool {
    let has_tag_of_release = image.tags.iter().any(|tag| is_release_name(tag, image));
    if has_tag_of_release {
        return false;
    }

    let Some(name) = requested_name else {
        // joinder only chooses images that it has built, which have its labels, and official images of kind.
        return has_joinder_labels(image);
    };
    let is_official = is_in_published_list(name) || is_release_name(name, image);
    !is_official
}

fn has_joinder_labels(image: &Image) -> bool {
    image.labels.contains_key(label::IMAGE) || image.labels.contains_key(label::KUBERNETES)
}

fn is_in_published_list(name: &str) -> bool {
    PublishedImages::load().is_ok_and(|published| published.contains(name))
}

/// The parts of a name `[REGISTRY/]OWNER/REPOSITORY[:TAG][@DIGEST]`, such as `docker.io/kindest/node:v1.36.4`.
struct NameParts<'a> {
    owner: &'a str,
    repository: &'a str,
    /// Empty if the name has no tag.
    tag: &'a str,
    has_digest: bool,
}

impl<'a> NameParts<'a> {
    /// Splits an image's name, such as `docker.io/kindest/node:v1.36.1`, into the owner `kindest`, the repository
    /// `node` and the tag. Returns `None` for a name without a `/`.
    fn parse(name: &'a str) -> Option<Self> {
        let (registry_and_owner, repository_and_tag) = without_digest(name).rsplit_once('/')?;
        let (repository, tag) = repository_and_tag
            .split_once(':')
            .unwrap_or((repository_and_tag, ""));
        Some(Self {
            owner: last_path_part(registry_and_owner),
            repository,
            tag,
            has_digest: name.contains('@'),
        })
    }
}

/// Whether `name`, a name of `image`, is one that kind or joinder gives to the image of a release, in any registry.
fn is_release_name(name: &str, image: &Image) -> bool {
    let Some(name) = NameParts::parse(name) else {
        return false;
    };

    match (name.owner, name.repository) {
        // `kindest/node@sha256:…` names a release by its digest alone.
        ("kindest", "node") if name.tag.is_empty() => name.has_digest,
        // A tag such as `v1.36.3`.
        ("kindest", "node") | ("joinder", "etcd" | "release-etcd") => is_release_version(name.tag),
        // A tag such as `v1.36.3-etcd3.7.4`.
        ("joinder", "node") => is_default_tag_of_release(name.tag, image),
        // Either form.
        ("joinder", "release") => is_release_version(without_etcd_suffix(name.tag)),
        _ => false,
    }
}

/// Turns the tag of an image whose etcd was replaced, such as `v1.36.3-etcd3.7.4`, into `v1.36.3`.
fn without_etcd_suffix(tag: &str) -> &str {
    match tag.split_once("-etcd") {
        Some((kubernetes, _etcd)) => kubernetes,
        None => tag,
    }
}

/// Whether the image holds a release, and `joinder build node-image` would give it this tag.
fn is_default_tag_of_release(tag: &str, image: &Image) -> bool {
    let Some(kubernetes) = image.labels.get(label::KUBERNETES) else {
        return false;
    };
    let etcd = image.labels.get(label::ETCD).map_or("", String::as_str);

    let default_tag = format!("{kubernetes}-etcd{etcd}");
    is_release_version(kubernetes) && tag == default_tag
}

/// Whether a version is that of an official release or pre-release, such as `v1.36.3` or `v1.38.0-rc.0`. A build from a
/// checkout has a commit or `dirty` in its version.
fn is_release_version(version: &str) -> bool {
    let Ok(version) = semver::Version::parse(version.trim_start_matches('v')) else {
        return false;
    };
    if !version.build.is_empty() {
        return false;
    }
    version.pre.is_empty() || is_official_prerelease(&version.pre)
}

fn is_official_prerelease(prerelease: &str) -> bool {
    match prerelease.split_once('.') {
        Some(("alpha" | "beta" | "rc", number)) => number.parse::<u32>().is_ok(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn built_by_joinder(tags: &[&str], kubernetes: &str) -> Image {
        let labels = label::from_pairs([
            (label::IMAGE, "node"),
            (label::KUBERNETES, kubernetes),
            (label::ETCD, "3.6.16"),
        ]);
        Image {
            tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
            labels,
            ..Image::default()
        }
    }

    #[test]
    fn an_image_is_a_release_only_under_the_name_of_one() {
        for (tags, kubernetes, is_custom) in [
            (&["joinder/node:v1.36.3-etcd3.6.16"][..], "v1.36.3", false),
            (
                &["mirror.example:5000/joinder/node:v1.38.0-rc.0-etcd3.6.16"],
                "v1.38.0-rc.0",
                false,
            ),
            (
                &["alias:1", "joinder/node:v1.36.3-etcd3.6.16"],
                "v1.36.3",
                false,
            ),
            (&["joinder/etcd:3.6.16"], "", false),
            (&["joinder/release:v1.36.3-etcd3.7.4"], "v1.36.3", false),
            (
                &["joinder/release:v1.37.0-alpha.1.5_0a1b"],
                "v1.37.0-alpha.1.5+0a1b",
                true,
            ),
            (&["joinder/node:mine"], "v1.36.3", true),
            (&["patched:v1.36.3"], "v1.36.3", true),
            (
                &["joinder/node:v1.36.3-dirty-etcd3.6.16"],
                "v1.36.3-dirty",
                true,
            ),
        ] {
            let image = built_by_joinder(tags, kubernetes);
            assert_eq!(
                is_custom_build(&image, Some(tags[0])),
                is_custom,
                "{tags:?}"
            );
            assert_eq!(is_custom_build(&image, None), is_custom, "{tags:?}");
        }
    }

    #[test]
    fn kind_publishes_releases_and_names_local_builds_latest() {
        for (name, is_custom) in [
            (None, false),
            (Some("kindest/node:v1.36.4"), false),
            (Some("docker.io/kindest/node:v1.36.4@sha256:00"), false),
            (Some("kindest/node@sha256:00"), false),
            (Some("kindest/node:latest"), true),
            (Some("kindest/node"), true),
        ] {
            assert_eq!(
                is_custom_build(&Image::default(), name),
                is_custom,
                "{name:?}"
            );
        }
    }
}
