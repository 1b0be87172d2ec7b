//! Tells the image of a release from one that a user has built. The version in an own build does not say which bugs it has.

use super::published::Published;
use crate::engine::Image;
use crate::engine::label::{ETCD, IMAGE, KUBERNETES};

/// Is this image a user's own build? It is, unless it has the name that joinder or kind gives to the image of its release, in any registry.
/// `named`: the name by which the user asked for it.
pub fn is_own_build(image: &Image, named: Option<&str>) -> bool {
    // joinder has chosen one of kind's images, which has no tag if it was pulled by its digest
    if named.is_none()
        && !image.labels.contains_key(IMAGE)
        && !image.labels.contains_key(KUBERNETES)
    {
        return false;
    }
    let is_listed =
        named.is_some_and(|name| Published::load().is_ok_and(|published| published.lists(name)));
    !is_listed
        && !image
            .tags
            .iter()
            .map(String::as_str)
            .chain(named)
            .any(|name| is_release_name(name, image))
}

fn is_release_name(name: &str, image: &Image) -> bool {
    let without_digest = name.split('@').next().unwrap_or(name);
    let (registry_and_owner, repository_and_tag) =
        without_digest.rsplit_once('/').unwrap_or_default();
    let owner = registry_and_owner.rsplit('/').next().unwrap_or_default();
    let (repository, tag) = repository_and_tag
        .split_once(':')
        .unwrap_or((repository_and_tag, ""));

    let label = |key: &str| image.labels.get(key).map_or("", String::as_str);
    match (owner, repository) {
        ("kindest", "node") => tag.is_empty() && without_digest != name || is_release_version(tag),
        ("joinder", "node") => {
            is_release_version(label(KUBERNETES))
                && tag == format!("{}-etcd{}", label(KUBERNETES), label(ETCD))
        }
        ("joinder", "release") => is_release_version(
            tag.split_once("-etcd")
                .map_or(tag, |(kubernetes, _)| kubernetes),
        ),
        ("joinder", "etcd" | "release-etcd") => is_release_version(tag),
        _ => false,
    }
}

/// `v1.36.3` or `v1.38.0-rc.0`. Builds from a checkout have a commit or `dirty` in their version.
fn is_release_version(version: &str) -> bool {
    let Ok(version) = semver::Version::parse(version.trim_start_matches('v')) else {
        return false;
    };
    let is_numbered = |(stage, number): (&str, &str)| {
        ["alpha", "beta", "rc"].contains(&stage) && number.parse::<u32>().is_ok()
    };
    version.build.is_empty()
        && (version.pre.is_empty() || version.pre.split_once('.').is_some_and(is_numbered))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::label;

    fn built_by_joinder(tags: &[&str], kubernetes: &str) -> Image {
        let labels = label::of([(IMAGE, "node"), (KUBERNETES, kubernetes), (ETCD, "3.6.16")]);
        Image {
            tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
            labels,
            ..Image::default()
        }
    }

    #[test]
    fn an_image_is_a_release_only_under_the_name_of_one() {
        for (tags, kubernetes, is_own) in [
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
                [
                    is_own_build(&image, Some(tags[0])),
                    is_own_build(&image, None)
                ],
                [is_own; 2],
                "{tags:?}"
            );
        }
    }

    #[test]
    fn kind_publishes_releases_and_names_local_builds_latest() {
        for (name, is_own) in [
            (None, false),
            (Some("kindest/node:v1.36.4"), false),
            (Some("docker.io/kindest/node:v1.36.4@sha256:00"), false),
            (Some("kindest/node@sha256:00"), false),
            (Some("kindest/node:latest"), true),
            (Some("kindest/node"), true),
        ] {
            assert_eq!(is_own_build(&Image::default(), name), is_own, "{name:?}");
        }
    }
}
