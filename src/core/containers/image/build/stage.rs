//! The stages of a build, which make programs or a root file system, and the keys under which they are cached.
//!
//! Any change to what goes into a key makes users build that stage again.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use super::cache::{CacheEntry, cache_key};
use super::component::Component;
use super::coredns::OMITTED_PLUGINS;
use super::embedded::{GO_MOD_TEMPLATE, ModuleFiles, PAUSE_SOURCES, pinned_module};
use super::rootfs;
use crate::image::default_versions::DEBIAN_RELEASE;
use crate::image::error::ImageError;
use crate::image::host;
use crate::image::host::binaries::{BinarySet, ETCD_BINARIES, HashedBinary, KUBERNETES_BINARIES};
use crate::image::version::Version;

/// Increase this whenever images of etcd are built differently, so that cached ones are not reused.
pub(super) const ETCD_RECIPE_VERSION: &str = "1";
const DISPLAYED_KEY_DIGITS: usize = 12;
// These keep apart the cache keys of stages that get the same programs in different ways.
const FOLDER_KEY_PREFIX: &str = "dir";
const GO_MODULES_KEY_PREFIX: &str = "go";

/// The source of the binaries of Kubernetes, etcd or Cluster API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BinarySource {
    /// A version from Go modules, with or without the leading `v`.
    Version(String),
    /// A folder with binaries of one version, built for this machine. For etcd also the path of the `etcd` binary in it.
    Dir(PathBuf),
}

impl FromStr for BinarySource {
    type Err = std::convert::Infallible;

    /// Parses a folder or a version.
    ///
    /// The prefixes `dir:` and `path:` mark a folder, and `go:` marks a version. Without a prefix, a text that looks
    /// like a path is a folder, and anything else is a version.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let looks_like_path = text.contains('/') || text == "." || text == "..";

        let source = match text.split_once(':') {
            Some(("dir" | "path", path)) => Self::Dir(path.into()),
            Some(("go", version)) => Self::Version(version.into()),
            _ if looks_like_path => Self::Dir(text.into()),
            _ => Self::Version(text.into()),
        };
        Ok(source)
    }
}

/// A part of an image that is built and cached separately: the root file system, or a group of programs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Stage {
    pub(super) name: &'static str,
    /// SHA-256 over all inputs. The versions of Go and debootstrap on this machine are not included.
    pub(super) key: String,
    description: String,
    pub(super) output: StageOutput,
}

/// Where the result of a stage is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum StageOutput {
    /// In a user's folder, so nothing is built.
    UserFolder(PathBuf),
    /// In the cache, once it is built.
    Cached(Recipe),
}

/// How a stage is built.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Recipe {
    Debootstrap {
        mirror: String,
    },
    GoModules(Component, Version),
    /// Kubernetes' programs are downloaded from the release server.
    Release(Version),
    /// From the source in `images/pause`.
    Pause,
    /// From this machine's Debian packages.
    DebianEtcd,
}

/// A stage that provides programs, and their version.
pub(super) struct VersionedStage {
    pub(super) version: Version,
    pub(super) stage: Stage,
}

impl VersionedStage {
    /// Describes the stage that provides Kubernetes' programs. If the source is a version, they are compiled from its
    /// Go modules. If it is a folder, the programs in it are used as they are.
    pub(super) fn for_kubernetes(source: &BinarySource) -> Result<Self, ImageError> {
        match source {
            BinarySource::Version(version) => {
                Self::from_go_modules(Component::Kubernetes, Version::parse_kubernetes(version)?)
            }
            BinarySource::Dir(folder) => {
                Self::from_folder(Component::Kubernetes, &KUBERNETES_BINARIES, folder)
            }
        }
    }

    /// Describes the stage that provides etcd's programs. If the source is a version, they are compiled from its Go
    /// modules. If it is a folder, or the `etcd` binary in one, the programs in that folder are used as they are.
    pub(super) fn for_etcd(source: &BinarySource) -> Result<Self, ImageError> {
        match source {
            BinarySource::Version(version) => {
                Self::from_go_modules(Component::Etcd, Version::parse_etcd(version)?)
            }
            BinarySource::Dir(path) => {
                Self::from_folder(Component::Etcd, &ETCD_BINARIES, parent_if_file(path))
            }
        }
    }

    fn from_go_modules(component: Component, version: Version) -> Result<Self, ImageError> {
        let stage = Stage::go_modules(component, &version)?;
        Ok(Self { version, stage })
    }

    /// Describes a build step that compiles nothing, but takes the programs of `component` from a user's folder.
    /// `binaries` says which programs must be there; they are checked and asked for their version. An empty path is the
    /// current folder.
    fn from_folder(
        component: Component,
        binaries: &BinarySet,
        folder: &Path,
    ) -> Result<Self, ImageError> {
        let folder = if folder.as_os_str().is_empty() {
            Path::new(".")
        } else {
            folder
        };
        let checked = binaries.run_and_check_binaries(folder)?;

        let name = component.name();
        let stage = Stage {
            name,
            key: folder_key(name, &checked.binaries),
            description: format!(
                "{name} {} from {}",
                checked.version.tagged(),
                checked.path.display()
            ),
            output: StageOutput::UserFolder(checked.path),
        };
        Ok(Self {
            version: checked.version,
            stage,
        })
    }
}

/// The key for programs in a user's folder. It is made of their hashes, so that an image is built again when they
/// change.
fn folder_key(component_name: &str, binaries: &[HashedBinary]) -> String {
    let mut parts = vec![FOLDER_KEY_PREFIX, component_name];
    for binary in binaries {
        parts.extend([binary.name, binary.sha256.as_str()]);
    }
    cache_key(&parts)
}

fn parent_if_file(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if path.is_file() => parent,
        _ => path,
    }
}

impl Stage {
    /// Describes the build step that makes a node's root file system with debootstrap, from this Debian mirror.
    pub(super) fn rootfs(mirror: String) -> Self {
        let name = "rootfs";
        let package_count = rootfs::PACKAGES.len();
        Self {
            name,
            // The result is cached under this key, which does not depend on the mirror.
            key: cache_key(&[
                name,
                &rootfs::key_input(),
                DEBIAN_RELEASE,
                host::host_arch(),
            ]),
            description: format!(
                "Debian {DEBIAN_RELEASE} by debootstrap with {package_count} packages beyond the minimum"
            ),
            output: StageOutput::Cached(Recipe::Debootstrap { mirror }),
        }
    }

    /// Describes the build step that compiles `pause`, the idle program of each pod, from Go sources that are embedded
    /// in joinder. Its result is cached under `key`, a hash of those sources and the architecture.
    pub(super) fn pause() -> Self {
        let name = "pause";
        let mut key_parts = vec![name, host::host_arch()];
        for (file_name, text) in PAUSE_SOURCES {
            key_parts.extend([file_name, text]);
        }

        Self {
            name,
            key: cache_key(&key_parts),
            // catatonit is a minimal init process.
            description: "joinder's own program, which runs Debian's catatonit".into(),
            output: StageOutput::Cached(Recipe::Pause),
        }
    }

    /// Describes the build step that takes etcd's programs from this version of Debian's packages. Its result is cached
    /// under `key`, a hash of all that affects it.
    pub(super) fn debian_etcd(package_version: &str) -> Self {
        let name = "etcd-debian";
        Self {
            name,
            key: cache_key(&[
                name,
                ETCD_RECIPE_VERSION,
                package_version,
                host::host_arch(),
            ]),
            description: format!(
                "etcd-server and etcd-client {package_version} from Debian, with this machine's libraries"
            ),
            output: StageOutput::Cached(Recipe::DebianEtcd),
        }
    }

    /// Describes the build step that compiles a version of a component, such as etcd or CoreDNS, from its Go modules. Its
    /// result is cached under `key`, a hash of all that affects it.
    pub(super) fn go_modules(component: Component, version: &Version) -> Result<Self, ImageError> {
        let name = component.name();
        let tagged_version = version.tagged();
        // For the default versions, a `go.mod` and a `go.sum` are embedded in joinder. For others, they are generated.
        let pinned_files = pinned_module(name, &tagged_version)?;

        let module = component.main_module();
        let origin = describe_origin(component);
        let checksum_origin = match pinned_files {
            Some(_) => "sums pinned",
            None => "sums from the module proxy",
        };

        Ok(Self {
            name,
            key: go_modules_key(component, version, pinned_files.as_ref()),
            description: format!("{module} {tagged_version} from {origin}, {checksum_origin}"),
            output: StageOutput::Cached(Recipe::GoModules(component, version.clone())),
        })
    }

    pub(super) fn cache_entry(&self) -> CacheEntry<'_> {
        CacheEntry {
            name: self.name,
            key: &self.key,
        }
    }
}

/// Says where the programs of a component come from.
fn describe_origin(component: Component) -> &'static str {
    if component == Component::Kubernetes {
        // Kubernetes is only compiled if its programs cannot be downloaded.
        "the release server, else from Go modules"
    } else {
        "Go modules"
    }
}

/// Hashes everything that affects the programs of a component, such as etcd, when this version is compiled from Go
/// modules. The programs are cached under the result. `pinned` is the `go.mod` and `go.sum` that joinder has embedded
/// for this version, if it has any.
fn go_modules_key(component: Component, version: &Version, pinned: Option<&ModuleFiles>) -> String {
    // The real build date follows from the version, which is in the key already. So a placeholder is enough.
    const PLACEHOLDER_DATE: &str = "DATE";
    // The file in the component's source that chooses the Go toolchain.
    const GO_VERSION_FILE: &str = ".go-version";

    let linker_flags = component.linker_flags(version, PLACEHOLDER_DATE);
    let module_files_key = match pinned {
        Some(files) => cache_key(&[&files.go_mod, &files.go_sum]),
        // joinder generates `go.mod` from a template then. The content of the Go version file follows from `version`,
        // so its name is enough.
        None => cache_key(&[GO_MOD_TEMPLATE, GO_VERSION_FILE]),
    };

    cache_key(&[
        GO_MODULES_KEY_PREFIX,
        component.name(),
        &version.tagged(),
        host::host_arch(),
        &linker_flags,
        &list_packages_and_binaries(component),
        &module_files_key,
    ])
}

fn list_packages_and_binaries(component: Component) -> String {
    let mut items = Vec::new();
    for (&package, binary) in component.packages().iter().zip(component.binaries()) {
        items.extend([package, binary]);
    }
    if component == Component::CoreDns {
        items.extend(OMITTED_PLUGINS);
    }
    items.join(",")
}

/// Its line in a plan.
impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short_key = &self.key[..DISPLAYED_KEY_DIGITS];
        write!(f, "{:<14} {short_key}  {}", self.name, self.description)
    }
}

/// One value for each stage of a node image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NodeStages<T> {
    pub(super) rootfs: T,
    pub(super) kubernetes: T,
    pub(super) etcd: T,
    pub(super) coredns: T,
    pub(super) crictl: T,
    pub(super) containerd: T,
    pub(super) pause: T,
}

impl<T> NodeStages<T> {
    /// Lists the stages of a node image. The order is fixed, because plans are printed and hashed in it.
    pub(super) fn in_order(&self) -> [&T; 7] {
        [
            &self.rootfs,
            &self.kubernetes,
            &self.etcd,
            &self.coredns,
            &self.crictl,
            &self.containerd,
            &self.pause,
        ]
    }
}

/// The results of the stages: the folder of the root file system's stage, and for each other stage the folder with its programs.
pub(super) type StageDirs = NodeStages<PathBuf>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_is_a_version_unless_it_resembles_a_path() {
        for (text, expected) in [
            ("v1.36.3", BinarySource::Version("v1.36.3".into())),
            ("go:1.36.3", BinarySource::Version("1.36.3".into())),
            ("./out", BinarySource::Dir("./out".into())),
            ("/out", BinarySource::Dir("/out".into())),
            ("dir:out", BinarySource::Dir("out".into())),
            ("path:bin", BinarySource::Dir("bin".into())),
            (".", BinarySource::Dir(".".into())),
            ("latest", BinarySource::Version("latest".into())),
        ] {
            assert_eq!(text.parse::<BinarySource>(), Ok(expected), "{text}");
        }
    }
}
