//! Determines the requested files and their locations. Only labels and the version are read.
//!
//! A label of Kubernetes' releases, such as `ci/latest-1.36`, is a small text file with a version, in the layout that kinder uses, on the
//! release servers, on a mirror, or in a folder.

use std::fmt;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::block_in_place;
use tokio_util::sync::CancellationToken;

use super::http;
use crate::image::build::host;
use crate::image::build::local_binaries::KUBERNETES;
use crate::image::build::rootfs::entries;
use crate::image::error::ImageError;
use crate::image::version::{MinorVersion, Version};
use crate::sys::wait::{Attempt, Patience, wait};
use crate::sys::{env, input};

/// Programs.
pub(crate) const BINARIES: [&str; 3] = ["kubeadm", "kubelet", "kubectl"];
const IMAGES: [&str; 4] = [
    "kube-apiserver.tar",
    "kube-controller-manager.tar",
    "kube-scheduler.tar",
    "kube-proxy.tar",
];
const VERSION: &str = "version";

/// The requested files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum What {
    /// Programs, images and the version.
    All,
    /// kubeadm alone.
    Kubeadm,
    /// kubelet alone.
    Kubelet,
    /// kubeadm, kubelet, kubectl.
    Binaries,
    /// All programs, also those of the images.
    Programs,
    /// The archives of the four images.
    Images,
    /// As `Images`, but from a local folder any `*.tar`.
    Tars,
}

impl What {
    pub(crate) fn names(self) -> Vec<&'static str> {
        match self {
            Self::All => [&BINARIES[..], &IMAGES].concat(),
            Self::Kubeadm => vec!["kubeadm"],
            Self::Kubelet => vec!["kubelet"],
            Self::Binaries => BINARIES.to_vec(),
            Self::Programs => KUBERNETES.needed.to_vec(),
            Self::Images | Self::Tars => IMAGES.to_vec(),
        }
    }
}

/// Files with their names and locations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Located {
    /// `v1.36.3`, if all files are requested.
    pub(crate) version: Option<String>,
    pub(crate) files: Vec<(String, Place)>,
}

/// Whether the release server, or its mirror, has the programs of a version.
pub(crate) async fn is_released(version: &Version) -> bool {
    match place(
        "release",
        &format!("{}/bin/linux/{}/kubelet", version.tagged(), host::arch()),
    ) {
        Place::Url(url) => http::get(&format!("{url}.sha256")).await.is_ok(),
        Place::Folder(path) => path.is_file(),
    }
}

/// Determines the locations of the files.
pub(crate) async fn locate(origin: &Origin, what: What) -> Result<Located, ImageError> {
    let failed = |why: String| ImageError::Source {
        what: origin.to_string(),
        why,
    };
    let named = |place: &dyn Fn(&str) -> Place| {
        what.names()
            .into_iter()
            .map(|name| (name.to_owned(), place(name)))
            .collect()
    };
    match origin {
        Origin::Layout(label) => {
            let version = version_at(label).await.map_err(failed)?;
            let kind = label.split('/').next().unwrap_or_default();
            let arch = host::arch();
            let files = named(&|name| place(kind, &format!("{version}/bin/linux/{arch}/{name}")));
            Ok(Located {
                version: (what == What::All).then_some(version),
                files,
            })
        }
        Origin::Url(url) => {
            let version = match what {
                What::All => Some(
                    version_in(
                        &text_at(VERSION, &format!("{url}/{VERSION}"))
                            .await
                            .map_err(failed)?,
                    )
                    .map_err(failed)?,
                ),
                _ => None,
            };
            Ok(Located {
                version,
                files: named(&|name| Place::Url(format!("{url}/{name}"))),
            })
        }
        Origin::Local(path) => local(path, what).map_err(failed),
        Origin::Image(_) => Err(failed(
            "files in an image have no location of their own".into(),
        )),
    }
}

fn version_in(text: &str) -> Result<String, String> {
    version(text.trim()).ok_or_else(|| {
        format!(
            "its file {VERSION} contains {:?}, which is not a version",
            text.trim()
        )
    })
}

fn local(path: &Path, what: What) -> Result<Located, String> {
    let meta = path
        .metadata()
        .map_err(|e| format!("{e}; it is also not a version (v1.36.3), a label (ci/latest), a URL or an image (image:NAME)"))?;
    if !meta.is_dir() {
        let name = path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        return match what {
            // a single file is used for whatever is requested, regardless of its name
            What::Kubeadm | What::Kubelet => Ok(one(what.names()[0].to_owned(), path)),
            What::Tars => Ok(one(name, path)),
            _ => Err("it is one file; a folder is needed".into()),
        };
    }
    let mut names: Vec<String> = what.names().into_iter().map(str::to_owned).collect();
    if what == What::Tars {
        names = tars(path).map_err(|e| e.to_string())?;
        if names.is_empty() {
            return Err("there is no *.tar in it".into());
        }
    }
    let wanted = names
        .iter()
        .map(String::as_str)
        .chain((what == What::All).then_some(VERSION));
    let missing: Vec<&str> = wanted.filter(|name| !path.join(name).is_file()).collect();
    if !missing.is_empty() {
        return Err(format!("it has no {}", missing.join(", ")));
    }
    let version = match what {
        What::All => Some(version_in(
            &input::open(&path.join(VERSION))
                .and_then(|file| io::read_to_string(file.take(LONGEST)))
                .map_err(|e| format!("{VERSION}: {e}"))?,
        )?),
        _ => None,
    };
    // also take further images, such as coredns and pause in a folder that was extracted from an image
    if what == What::All {
        names.extend(
            tars(path)
                .map_err(|e| e.to_string())?
                .into_iter()
                .filter(|name| !IMAGES.contains(&name.as_str())),
        );
    }
    let files = names
        .into_iter()
        .map(|name| (name.clone(), Place::Folder(path.join(name))))
        .collect();
    Ok(Located { version, files })
}

fn one(name: String, path: &Path) -> Located {
    Located {
        version: None,
        files: vec![(name, Place::Folder(path.to_owned()))],
    }
}

fn tars(dir: &Path) -> io::Result<Vec<String>> {
    let mut names = entries(dir)?;
    names.retain(|name| is_archive(name) && dir.join(name).is_file());
    names.sort();
    Ok(names)
}

pub(crate) fn is_archive(name: &str) -> bool {
    Path::new(name).extension().is_some_and(|end| end == "tar")
}

/// Maximum size of a label in bytes.
const LONGEST: u64 = 1_024;

/// The variable with a mirror's URL or a folder that contains `release/LABEL.txt` and `ci/LABEL.txt`.
const SETTING: &str = "JOINDER_RELEASES";

/// The server with release labels.
const RELEASE: &str = "https://dl.k8s.io";
/// The server with labels of CI builds, which the release server does not have.
const CI: &str = "https://storage.googleapis.com/k8s-release-dev";

/// A server that answers at all does so within this time.
const LIMIT: Duration = Duration::from_secs(15);
const EVERY: Duration = Duration::from_secs(2);

/// The version of a label, `v1.36.3`; `release/v1.36.3` and `v1.36.3` are resolved without a request.
///
/// # Errors
/// Why the label cannot be resolved.
pub fn version_of_label(label: &str) -> Result<String, String> {
    match Label::parse(label)? {
        Label::Is(version) => Ok(version),
        Label::At(_) => block_in_place(|| Handle::current().block_on(version_at(label))),
    }
}

/// The newest release of a minor version. Before the first one, the newest pre-release.
pub(crate) async fn version_of_minor(minor: MinorVersion) -> Result<Version, ImageError> {
    let stable = format!("release/stable-{minor}");
    let version = match version_at(&stable).await {
        Ok(version) => version,
        Err(why) => version_at(&format!("release/latest-{minor}"))
            .await
            .map_err(|_| ImageError::Source { what: stable, why })?,
    };

    let version = Version::kubernetes(&version)?;
    if version.minor_version() != minor {
        return Err(ImageError::Source {
            what: format!("the label of {minor}"),
            why: format!("it names {}", version.tagged()),
        });
    }
    Ok(version)
}

/// Async version of [`version_of_label`].
async fn version_at(label: &str) -> Result<String, String> {
    match Label::parse(label)? {
        Label::Is(version) => Ok(version),
        Label::At(url) => told(label, &text_at(&format!("label {label}"), &url).await?),
    }
}

/// A label's version, or the URL of the file that holds it.
enum Label {
    Is(String),
    At(String),
}

impl Label {
    fn parse(label: &str) -> Result<Self, String> {
        let (kind, name) = label.split_once('/').unwrap_or(("", label));
        if let Some(version) = version(name).filter(|_| matches!(kind, "" | "ci" | "release")) {
            return Ok(Self::Is(version));
        }
        if !matches!(kind, "ci" | "release")
            || name.is_empty()
            || name.split('/').any(|part| part == "..")
        {
            return Err(format!(
                "{label:?} is not a label: write it like ci/latest-1.36, release/stable-1.36 or v1.36.3"
            ));
        }
        match place(kind, &format!("{name}.txt")) {
            Place::Url(url) => Ok(Self::At(url)),
            Place::Folder(path) => {
                let text =
                    input::open(&path).and_then(|file| io::read_to_string(file.take(LONGEST)));
                told(
                    label,
                    &text.map_err(|e| {
                        format!("cannot read label {label} in {}: {e}", path.display())
                    })?,
                )
                .map(Self::Is)
            }
        }
    }
}

/// Parses the version in a label's text.
fn told(label: &str, text: &str) -> Result<String, String> {
    version(text.trim()).ok_or_else(|| {
        format!(
            "label {label} is {:?}, which is not a version",
            text.trim().chars().take(80).collect::<String>()
        )
    })
}

/// The location of a file in the layout, below `release/` or `ci/`.
fn place(kind: &str, file: &str) -> Place {
    Place::of(kind, file, env::var(SETTING).as_deref())
}

/// The part of a URL that belongs to the release layout, if it does: `release/v1.36.3`.
fn in_layout(url: &str) -> Option<String> {
    let own = env::var(SETTING);
    [own.as_deref(), Some(RELEASE), Some(CI)]
        .into_iter()
        .flatten()
        .find_map(|base| {
            let rest = url
                .strip_prefix(base.trim_end_matches('/'))?
                .strip_prefix('/')?;
            (rest.starts_with("release/") || rest.starts_with("ci/"))
                .then(|| rest.trim_end_matches('/').to_owned())
        })
}

/// `v1.36.3` for a version with or without `v`.
fn version(text: &str) -> Option<String> {
    let bare = text.strip_prefix('v').unwrap_or(text);
    semver::Version::parse(bare)
        .ok()
        .map(|version| format!("v{version}"))
}

/// The location of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Url(String),
    Folder(PathBuf),
}

impl Place {
    fn of(kind: &str, file: &str, setting: Option<&str>) -> Self {
        let own = if kind == "ci" { CI } else { RELEASE };
        let base = setting.unwrap_or(own).trim_end_matches('/');
        let file = format!("{kind}/{file}");
        match base
            .strip_prefix("file://")
            .or_else(|| (!base.contains("://")).then_some(base))
        {
            Some(folder) => Self::Folder(Path::new(folder).join(file)),
            None => Self::Url(format!("{base}/{file}")),
        }
    }
}

/// Downloads a small text; `what` describes it in errors.
async fn text_at(what: &str, url: &str) -> Result<String, String> {
    let patience = Patience {
        limit: LIMIT,
        every: EVERY,
        stop: CancellationToken::new(),
    };
    let got = wait(what, &patience, || async {
        match http::get(url).await {
            Ok(text) => Attempt::Done(text),
            Err(e) if e.may_pass() => Attempt::NotYet(e.to_string()),
            // a retry would not change it
            Err(e) => Attempt::Never(e.to_string()),
        }
    });
    got.await.map_err(|e| format!("{e}{}", hint(url)))
}

/// Advice if the server cannot be reached; empty for a URL that the user gave.
pub(crate) fn hint(url: &str) -> String {
    tail(url).map_or_else(String::new, |file| {
        format!(
            "; without that server, {SETTING} can name a mirror's URL or a folder that has {file}"
        )
    })
}

/// The part `ci/latest.txt` of a URL, if the URL has that layout.
fn tail(url: &str) -> Option<&str> {
    ["/release/", "/ci/"]
        .iter()
        .filter_map(|kind| url.rfind(kind))
        .max()
        .map(|at| &url[at + 1..])
}

/// The prefix of a node image as source.
const IMAGE: &str = "image:";

/// The source of Kubernetes' files, with kinder's syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A label or a version in the release layout: `release/stable-1.36`, `ci/v1.38.0-alpha.0+ab`.
    Layout(String),
    /// A folder of an HTTP server, flat.
    Url(String),
    /// A folder or file of this machine.
    Local(PathBuf),
    /// A node image in the engine. kinder does not support this.
    Image(String),
}

impl Origin {
    /// The files of a release or, if the version has a `+`, of a CI build.
    pub(crate) fn of_version(version: &Version) -> Self {
        let version = version.tagged();
        Self::Layout(if version.contains('+') {
            format!("ci/{version}")
        } else {
            format!("release/{version}")
        })
    }
}

impl FromStr for Origin {
    type Err = String;

    /// In kinder's order: a text that looks like a version is never a folder.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if let Some(name) = text.strip_prefix(IMAGE) {
            return if name.is_empty() {
                Err("add the name of an image after image:".into())
            } else {
                Ok(Self::Image(name.to_owned()))
            };
        }
        if let Some(path) = text.strip_prefix("file://") {
            return Ok(Self::Local(path.into()));
        }
        if text.starts_with("release/") || text.starts_with("ci/") {
            return Ok(Self::Layout(text.to_owned()));
        }
        if text.starts_with("http://") || text.starts_with("https://") {
            let url = text.trim_end_matches('/');
            return Ok(in_layout(url).map_or_else(|| Self::Url(url.to_owned()), Self::Layout));
        }
        match Version::kubernetes(text) {
            Ok(version) => Ok(Self::of_version(&version)),
            Err(_) if text.trim().is_empty() => {
                Err("name a version, a label, a URL, a folder or a file".into())
            }
            Err(_) => Ok(Self::Local(text.into())),
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Layout(name) => f.write_str(name),
            Self::Url(url) => f.write_str(&http::shown(url)),
            Self::Local(path) => path.display().fmt(f),
            Self::Image(name) => write!(f, "{IMAGE}{name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(names: &[&str]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().expect("a folder");
        for name in names {
            std::fs::write(
                dir.path().join(name),
                if *name == VERSION { "v1.37.2\n" } else { name },
            )
            .expect("written");
        }
        dir
    }

    async fn look(path: &Path, what: What) -> Result<(Option<String>, Vec<String>), String> {
        let located = locate(&Origin::Local(path.to_owned()), what)
            .await
            .map_err(|e| e.to_string())?;
        Ok((
            located.version,
            located.files.into_iter().map(|(name, _)| name).collect(),
        ))
    }

    #[tokio::test]
    async fn a_folder_has_all_that_is_meant_and_a_version_or_what_it_lacks_is_told() {
        let all = [&["version", "other.tar", "README"][..], &What::All.names()].concat();
        let dir = folder(&all);
        let (version, files) = look(dir.path(), What::All).await.expect("whole");
        assert_eq!(version.as_deref(), Some("v1.37.2"));
        assert_eq!(files.len(), 8, "the further image too: {files:?}");
        let (version, files) = look(dir.path(), What::Tars).await.expect("whole");
        assert_eq!(
            (version, files.len(), files[4].as_str()),
            (None, 5, "other.tar")
        );
        assert_eq!(
            look(dir.path(), What::Kubelet).await.expect("there").1,
            ["kubelet"]
        );
        let few = folder(&["kubeadm", "kube-proxy.tar"]);
        let told = look(few.path(), What::All).await.expect_err("too few");
        assert!(
            told.contains("it has no kubelet, kubectl, kube-apiserver.tar,")
                && told.ends_with("kube-scheduler.tar, version"),
            "{told}"
        );
        let none = folder(&["version", "x"]);
        assert!(
            look(none.path(), What::Tars)
                .await
                .expect_err("none")
                .contains("no *.tar")
        );
        assert!(
            look(&none.path().join("nowhere"), What::Kubeadm)
                .await
                .expect_err("none")
                .contains("No such file")
        );
    }

    #[tokio::test]
    async fn one_file_is_what_is_asked_for_and_never_all() {
        let dir = folder(&["mine", "some.tar"]);
        assert_eq!(
            look(&dir.path().join("mine"), What::Kubeadm)
                .await
                .expect("it")
                .1,
            ["kubeadm"]
        );
        assert_eq!(
            look(&dir.path().join("some.tar"), What::Tars)
                .await
                .expect("it")
                .1,
            ["some.tar"]
        );
        assert!(
            look(&dir.path().join("mine"), What::All)
                .await
                .expect_err("one")
                .contains("a folder is needed")
        );
    }

    #[tokio::test]
    async fn versions_lead_into_the_layout_of_releases() {
        let located = locate(&"v1.38.0-alpha.0+ab".parse().expect("one"), What::Kubeadm)
            .await
            .expect("known");
        let (_, place) = &located.files[0];
        let (Place::Url(path), arch) = (place, host::arch()) else {
            panic!("{place:?}")
        };
        assert!(
            path.ends_with(&format!("/ci/v1.38.0-alpha.0+ab/bin/linux/{arch}/kubeadm")),
            "{path}"
        );
    }

    #[test]
    fn versions_stand_for_themselves_and_other_words_are_no_labels() {
        for (label, want) in [
            ("v1.36.3", "v1.36.3"),
            ("1.36.3", "v1.36.3"),
            ("release/v1.36.0", "v1.36.0"),
            ("ci/v1.37.0-a.1+b", "v1.37.0-a.1+b"),
        ] {
            assert_eq!(version_of_label(label).as_deref(), Ok(want), "{label}");
        }
        for label in [
            "",
            "latest",
            "stable",
            "beta/x",
            "ci/",
            "ci/../x",
            "./dir",
            "https://x/y",
        ] {
            assert!(
                version_of_label(label).is_err_and(|why| why.contains("is not a label")),
                "{label}"
            );
        }
    }

    #[test]
    fn a_setting_moves_both_kinds_of_labels() {
        let url = |text: &str| Place::Url(text.to_owned());
        assert_eq!(
            Place::of("ci", "latest-1.36.txt", None),
            url("https://storage.googleapis.com/k8s-release-dev/ci/latest-1.36.txt")
        );
        assert_eq!(
            Place::of("release", "stable.txt", None),
            url("https://dl.k8s.io/release/stable.txt")
        );
        assert_eq!(
            Place::of("ci", "latest.txt", Some("http://mirror:8080/k8s/")),
            url("http://mirror:8080/k8s/ci/latest.txt")
        );
        for folder in ["/srv/labels", "file:///srv/labels"] {
            assert_eq!(
                Place::of("release", "stable.txt", Some(folder)),
                Place::Folder("/srv/labels/release/stable.txt".into())
            );
        }
        assert_eq!(
            tail("http://mirror/k8s/ci/latest.txt"),
            Some("ci/latest.txt")
        );
        // a server with another layout, which the setting does not replace
        assert_eq!(tail("http://server/mine/version"), None);
        assert_eq!(
            in_layout(&format!("{CI}/ci/v1.38.0-alpha.0+ab/")).as_deref(),
            Some("ci/v1.38.0-alpha.0+ab")
        );
        assert_eq!(
            in_layout("http://mirror/k8s/ci/v1.38.0"),
            None,
            "a mirror's own layout is not known"
        );
    }

    #[test]
    fn words_mean_what_they_mean_to_kinder() {
        let layout = |text: &str| Origin::Layout(text.into());
        let local = |text: &str| Origin::Local(text.into());
        for (text, want) in [
            ("v1.37.2", layout("release/v1.37.2")),
            ("1.37.2", layout("release/v1.37.2")),
            ("v1.38.0-alpha.0+ab", layout("ci/v1.38.0-alpha.0+ab")),
            ("release/stable-1.36", layout("release/stable-1.36")),
            ("ci/latest", layout("ci/latest")),
            (
                "http://m:8080/k8s/",
                Origin::Url("http://m:8080/k8s".into()),
            ),
            ("file:///srv/ci/x", local("/srv/ci/x")),
            ("./bin/kubeadm", local("./bin/kubeadm")),
            ("v1.37", local("v1.37")),
            (
                "image:joinder/node:x",
                Origin::Image("joinder/node:x".into()),
            ),
        ] {
            assert_eq!(text.parse(), Ok(want), "{text}");
        }
        for text in ["", " ", "image:"] {
            assert!(text.parse::<Origin>().is_err(), "{text:?}");
        }
    }
}
