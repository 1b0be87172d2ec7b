//! The plan for a build: everything is resolved, but nothing is built yet.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use sha2::{Digest, Sha256};

use super::embedded::{CONTAINERD_CONFIG, GO_MOD, IMPORT, NODE_FILES, PAUSE, pinned};
use super::go_modules::Component;
use super::{contents, host, local_binaries, rootfs};
use crate::engine::label::{self, Labels};
use crate::image::default_versions::{
    CONTAINERD, COREDNS, COREDNS_FOR, CRICTL, DEBIAN, ETCD, KUBERNETES, NODE, NODE_NAME,
};
use crate::image::error::ImageError;
use crate::image::version::Version;

/// The source of Kubernetes' or etcd's binaries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// A version from Go modules, with or without the leading `v`.
    Go(String),
    /// A folder with binaries of one version, built for this machine. For etcd also the path of the `etcd` binary in it.
    Dir(PathBuf),
}

impl FromStr for Source {
    type Err = std::convert::Infallible;

    /// A path contains a slash or begins with `dir:` or `path:`; anything else is a version, optionally after `go:`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        Ok(
            if let Some(path) = text
                .strip_prefix("dir:")
                .or_else(|| text.strip_prefix("path:"))
            {
                Self::Dir(path.into())
            } else if let Some(version) = text.strip_prefix("go:") {
                Self::Go(version.into())
            } else if text.contains('/') || text == "." || text == ".." {
                Self::Dir(text.into())
            } else {
                Self::Go(text.into())
            },
        )
    }
}

/// A part of the build whose result is kept in the cache.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stage {
    /// Its name, `rootfs`.
    pub name: &'static str,
    /// SHA-256 over all inputs. The versions of Go and debootstrap on this machine are not included.
    pub key: String,
    /// Its description.
    pub what: String,
    /// The folder that it is taken from, if it is not built.
    pub taken: Option<PathBuf>,
    /// How it is built.
    pub(crate) recipe: Recipe,
}

/// How a stage is built.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Recipe {
    /// By debootstrap, from this Debian mirror.
    Rootfs(String),
    /// From Go modules.
    Modules(Component, Version),
    /// Not at all: downloaded from the release server.
    Release(Version),
    /// From joinder's own source.
    Pause,
    /// From this machine's Debian packages of etcd.
    Debian,
}

/// The plan for a node image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImagePlan {
    /// Version of Kubernetes.
    pub kubernetes: Version,
    /// Version of etcd.
    pub etcd: Version,
    /// Version of CoreDNS.
    pub coredns: Version,
    /// The node image's name with its tag.
    pub tag: String,
    /// `rootfs`, `kubernetes`, `etcd`, `coredns`, `crictl`, `containerd`, `pause`.
    pub stages: [Stage; 7],
    /// SHA-256 over everything in the node image; its label [`label::PLAN`].
    pub digest: String,
    /// The node image's labels.
    pub labels: Labels,
    /// The Debian mirror, if one was given or found.
    pub mirror: Option<String>,
}

impl ImagePlan {
    /// Resolves the sources. Reads source folders and this machine's apt sources, but creates nothing. Default for `tag`: derived from the
    /// versions; for `mirror`, the address of a Debian mirror: the one in this machine's apt sources.
    ///
    /// # Errors
    /// [`ImageError::Version`], also for an invalid tag; [`ImageError::Other`] with everything that is wrong with a folder.
    pub fn new(
        kubernetes: &Source,
        etcd: &Source,
        tag: Option<&str>,
        mirror: Option<String>,
    ) -> Result<Self, ImageError> {
        let crictl = Version::parse("crictl version", CRICTL, CRICTL)?;
        let containerd = Version::parse("containerd version", CONTAINERD, CONTAINERD)?;
        let (kubernetes, kubernetes_stage) = version_and_stage(Component::Kubernetes, kubernetes)?;
        let (etcd, etcd_stage) = version_and_stage(Component::Etcd, etcd)?;
        let coredns = coredns_for(&kubernetes)?;
        let mirror = mirror.or_else(host::mirror);
        let stages = [
            rootfs_stage(mirror.clone().unwrap_or_default()),
            kubernetes_stage,
            etcd_stage,
            go_stage(Component::CoreDns, &coredns)?,
            go_stage(Component::Crictl, &crictl)?,
            go_stage(Component::Containerd, &containerd)?,
            pause_stage(),
        ];
        let usual = format!(
            "{NODE_NAME}:v{}-etcd{}",
            kubernetes.in_image_tag(),
            etcd.in_image_tag()
        );
        let tag = tag.map_or(Ok(usual), full_name)?;
        let digest = node_digest(&stages, &kubernetes, &etcd);
        let labels = label::of([
            (label::IMAGE, NODE),
            (label::KUBERNETES, &kubernetes.tagged()),
            (label::ETCD, &etcd.to_string()),
            (label::PLAN, &digest),
        ]);
        Ok(Self {
            kubernetes,
            etcd,
            coredns,
            tag,
            stages,
            digest,
            labels,
            mirror,
        })
    }
}

/// The version of CoreDNS that this version of kubeadm uses, if known; otherwise the default.
fn coredns_for(kubernetes: &Version) -> Result<Version, ImageError> {
    let minor = kubernetes.minor_version().to_string();
    let known = COREDNS_FOR
        .iter()
        .find(|(of, _)| *of == minor)
        .map_or(COREDNS, |(_, coredns)| coredns);
    Version::parse("CoreDNS version", known, COREDNS)
}

/// Finds the version of Kubernetes or etcd that `source` means, and the build stage that makes its programs.
pub(crate) fn version_and_stage(
    component: Component,
    source: &Source,
) -> Result<(Version, Stage), ImageError> {
    let (what, like, wanted) = match component {
        Component::Etcd => ("etcd version", ETCD, &local_binaries::ETCD),
        _ => (
            "Kubernetes version",
            KUBERNETES,
            &local_binaries::KUBERNETES,
        ),
    };
    match source {
        Source::Go(version) => {
            let version = Version::parse(what, version, like)?;
            let stage = go_stage(component, &version)?;
            Ok((version, stage))
        }
        Source::Dir(path) => {
            let folder = match path.parent() {
                Some(folder) if component == Component::Etcd && path.is_file() => folder,
                _ => path,
            };
            let found = local_binaries::look(
                wanted,
                if folder.as_os_str().is_empty() {
                    Path::new(".")
                } else {
                    folder
                },
            )?;
            let name = component.name();
            let mut parts = vec!["dir", name];
            parts.extend(
                found
                    .digests
                    .iter()
                    .flat_map(|(name, digest)| [name.as_str(), digest.as_str()]),
            );
            let what = format!(
                "{name} {} from {}",
                found.version.tagged(),
                found.path.display()
            );
            let recipe = Recipe::Modules(component, found.version.clone());
            Ok((
                found.version,
                Stage {
                    name,
                    key: key(&parts),
                    what,
                    taken: Some(found.path),
                    recipe,
                },
            ))
        }
    }
}

fn rootfs_stage(mirror: String) -> Stage {
    Stage {
        name: "rootfs",
        key: key(&["rootfs", &rootfs::inputs(), DEBIAN, host::arch()]),
        what: format!(
            "Debian {DEBIAN} by debootstrap with {} packages beyond the minimum",
            rootfs::PACKAGES.len()
        ),
        taken: None,
        recipe: Recipe::Rootfs(mirror),
    }
}

fn pause_stage() -> Stage {
    let sources = PAUSE.iter().flat_map(|(name, text)| [*name, *text]);
    Stage {
        name: "pause",
        key: key(&["pause", host::arch()]
            .into_iter()
            .chain(sources)
            .collect::<Vec<_>>()),
        what: "joinder's own program, which runs Debian's catatonit".into(),
        taken: None,
        recipe: Recipe::Pause,
    }
}

fn go_stage(component: Component, version: &Version) -> Result<Stage, ImageError> {
    let (name, at) = (component.name(), version.tagged());
    // the date is determined by the version, so a placeholder is enough for the key
    let flags = component.linker_flags(version, "DATE");
    let packages: Vec<&str> = component
        .packages()
        .iter()
        .copied()
        .zip(component.binaries())
        .flat_map(|(of, name)| [of, name])
        .collect();
    let (files, sums) = match pinned(name, &at)? {
        Some((go_mod, go_sum)) => (key(&[&go_mod, &go_sum]), "sums pinned"),
        // the release may require another version of Go than the machine's
        None => (key(&[GO_MOD, ".go-version"]), "sums from the module proxy"),
    };
    let server = if component == Component::Kubernetes {
        "the release server, else from "
    } else {
        ""
    };
    let what = format!(
        "{} {at} from {server}Go modules, {sums}",
        component.modules()[0]
    );
    let key = key(&[
        "go",
        name,
        &at,
        host::arch(),
        &flags,
        &packages.join(","),
        &files,
    ]);
    Ok(Stage {
        name,
        key,
        what,
        taken: None,
        recipe: Recipe::Modules(component, version.clone()),
    })
}

fn node_digest(stages: &[Stage], kubernetes: &Version, etcd: &Version) -> String {
    let mut parts = [
        "node",
        &contents::inputs(),
        CONTAINERD_CONFIG,
        IMPORT,
        &kubernetes.tagged(),
        &etcd.to_string(),
    ]
    .map(str::to_owned)
    .to_vec();
    parts.extend(
        stages
            .iter()
            .flat_map(|stage| [stage.name.to_owned(), stage.key.clone()]),
    );
    parts.extend(
        NODE_FILES.iter().flat_map(|(path, mode, text)| {
            [(*path).to_owned(), mode.to_string(), (*text).to_owned()]
        }),
    );
    key(&parts)
}

/// SHA-256 over parts, each preceded by its length, so that different lists never give the same input.
pub(crate) fn key(parts: &[impl AsRef<str>]) -> String {
    let mut hash = Sha256::new();
    for part in parts.iter().map(AsRef::as_ref) {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    format!("{:x}", hash.finalize())
}

/// The full name of an image, with `:latest` if it has no tag.
pub(crate) fn full_name(name: &str) -> Result<String, ImageError> {
    let (repository, tag) = match name.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => (repository, tag),
        _ => (name, "latest"),
    };
    let letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let part = |p: &str| {
        p.starts_with(letter)
            && p.ends_with(letter)
            && p.chars().all(|c| letter(c) || "._-:".contains(c))
    };
    let good_tag = !tag.is_empty()
        && tag.len() <= 128
        && !tag.starts_with(['.', '-'])
        && tag
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b));
    if good_tag && repository.split('/').all(part) {
        Ok(format!("{repository}:{tag}"))
    } else {
        Err(ImageError::Version {
            what: "image name",
            given: name.to_owned(),
            why: "only lower-case letters, digits and . _ - / are allowed before the colon, and up to 128 letters, digits and . _ - after it",
            like: "joinder/node:mine",
        })
    }
}

impl fmt::Display for ImagePlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "node image       {} ({})", self.tag, host::arch())?;
        writeln!(f, "stages")?;
        for stage in &self.stages {
            writeln!(
                f,
                "  {:<14} {}  {}",
                stage.name,
                &stage.key[..12],
                stage.what
            )?;
        }
        writeln!(
            f,
            "component images, named as `kubeadm config images list` says"
        )?;
        for name in [
            "kube-apiserver",
            "kube-controller-manager",
            "kube-scheduler",
            "kube-proxy",
        ] {
            writeln!(f, "  {name:<24} {}", self.kubernetes.tagged())?;
        }
        writeln!(f, "  {:<24} {}-0", "etcd", self.etcd)?;
        writeln!(
            f,
            "  {:<24} {} under kubeadm's tag",
            "coredns",
            self.coredns.tagged()
        )?;
        writeln!(
            f,
            "  {:<24} joinder's, with Debian's catatonit, under kubeadm's tag",
            "pause"
        )?;
        writeln!(f, "labels")?;
        for (name, value) in &self.labels {
            writeln!(f, "  {name}={value}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(kubernetes: &str, etcd: &str) -> ImagePlan {
        ImagePlan::new(
            &Source::Go(kubernetes.into()),
            &Source::Go(etcd.into()),
            None,
            None,
        )
        .expect("resolved")
    }

    #[test]
    fn keys_change_exactly_where_the_input_does() {
        let base = plan("v1.36.3", "3.6.16");
        assert_eq!(
            base,
            plan("1.36.3", "v3.6.16"),
            "the leading v makes no difference"
        );
        let changed = |other: &ImagePlan| -> Vec<&str> {
            base.stages
                .iter()
                .zip(&other.stages)
                .filter(|(a, b)| a.key != b.key)
                .map(|(a, _)| a.name)
                .collect()
        };
        let (kubernetes, etcd) = (plan("v1.37.2", "3.6.16"), plan("v1.36.3", "3.7.3"));
        assert_eq!(
            changed(&kubernetes),
            ["kubernetes", "coredns"],
            "kubeadm 1.37 uses another CoreDNS"
        );
        assert_eq!(changed(&plan("v1.36.1", "3.6.16")), ["kubernetes"]);
        assert_eq!(changed(&etcd), ["etcd"]);
        assert!(
            base.digest != kubernetes.digest
                && base.digest != etcd.digest
                && kubernetes.digest != etcd.digest
        );
    }

    #[test]
    fn the_tag_and_the_labels_say_what_is_inside() {
        let plan = plan("v1.36.3", "3.6.16");
        assert_eq!(plan.tag, "joinder/node:v1.36.3-etcd3.6.16");
        assert_eq!(plan.labels[label::KUBERNETES], "v1.36.3");
        assert_eq!(plan.labels[label::ETCD], "3.6.16");
        assert_eq!(plan.labels[label::PLAN], plan.digest);
        let text = plan.to_string();
        assert!(
            plan.stages
                .iter()
                .all(|stage| text.contains(&stage.key[..12])),
            "{text}"
        );
        assert!(
            text.contains("k8s.io/kubernetes v1.36.3 from the release server, else from Go modules, sums pinned")
                && text.contains("3.6.16-0"),
            "{text}"
        );
    }

    #[test]
    fn another_name_does_not_change_what_is_inside() {
        let named = |tag: &str| {
            ImagePlan::new(
                &Source::Go(KUBERNETES.into()),
                &Source::Go(ETCD.into()),
                Some(tag),
                None,
            )
        };
        let plan = named("host:5000/my/node").expect("a name");
        assert_eq!(plan.tag, "host:5000/my/node:latest");
        assert_eq!(plan.digest, self::plan(KUBERNETES, ETCD).digest);
        for bad in ["Upper/node:1", "a b", "x:", "x:-1", "/x", "x/:1", ""] {
            assert!(named(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn parts_cannot_run_into_each_other() {
        assert_ne!(key(&["ab", "c"]), key(&["a", "bc"]));
        assert_ne!(key(&["a"]), key(&["a", ""]));
    }

    #[test]
    fn a_source_is_a_version_unless_it_looks_like_a_path() {
        let dir = |p: &str| Source::Dir(p.into());
        let go = |v: &str| Source::Go(v.into());
        for (text, want) in [
            ("v1.36.3", go("v1.36.3")),
            ("go:1.36.3", go("1.36.3")),
            ("./out", dir("./out")),
            ("/out", dir("/out")),
            ("dir:out", dir("out")),
            ("path:bin", dir("bin")),
            (".", dir(".")),
            ("latest", go("latest")),
        ] {
            assert_eq!(text.parse::<Source>(), Ok(want), "{text}");
        }
    }
}
