//! Finds images in the engine, by their labels where no name is given. The engine pulls what is missing.

use std::cmp::Reverse;
use std::path::Path;
use std::time::Duration;

use tokio::time::Instant;

use super::default_versions::{self, CLUSTER_API_NAME, ETCD_ALONE, NODE};
use super::engine::{self, Say};
use super::error::{Doing, ImageError, OnPath};
use super::host;
use super::version::Version;
use crate::engine::api::only_file;
use crate::engine::label::{CREATED, ETCD, IMAGE, KUBERNETES};
use crate::engine::{ContainerSpec, Fault, Image, Pulling, Runtime};
use crate::sys::random;
use crate::sys::shell::quoted;
use crate::sys::stop::Stop;
use crate::sys::wait::pause;

/// The file in a node image with its version of Kubernetes.
const VERSION: &str = "/kind/version";

/// Pauses between attempts to pull an image.
const PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];
/// Pause between two reports of a pull's progress.
const REPORT: Duration = Duration::from_secs(5);

/// The source of a cluster's node image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeImage {
    /// It is in the engine.
    Here(Image),
    /// kind has published it. Contains its name with the digest.
    Published(&'static str),
}

/// The node images published by kind, newest first: version of Kubernetes and name. kind only publishes some patch versions.
fn published() -> impl Iterator<Item = (&'static str, &'static str)> {
    let image = |name: &'static str| Some((name.strip_prefix("kindest/node:")?.split_once('@')?.0, name));
    include_str!("../../../images/kindest-node").lines().filter_map(image)
}

/// `v1.36.3` for exactly this version, `v1.36.` for any patch version. Default: any patch version of the default minor version.
pub(crate) fn wanted(kubernetes: Option<&str>) -> Result<String, ImageError> {
    let given = kubernetes.unwrap_or(default_versions::kubernetes_minor());
    let whole = if given.split('.').count() == 2 { format!("{given}.0") } else { given.to_owned() };
    let version = Version::parse("Kubernetes version", &whole, default_versions::KUBERNETES)?.tagged();
    Ok(if whole == given { version } else { version.trim_end_matches('0').to_owned() })
}

/// Chooses a node image by its versions. Locally built images are preferred, then the default versions over others, then newer ones.
///
/// # Errors
/// [`ImageError::Other`] with the command that builds it; [`ImageError::Engine`].
pub async fn choose(runtime: &dyn Runtime, kubernetes: Option<&str>, etcd: Option<&str>) -> Result<NodeImage, ImageError> {
    let wanted = wanted(kubernetes)?;
    let fits = |version: &str| version == wanted || wanted.ends_with('.') && version.starts_with(&wanted);
    let etcd = etcd.map(|etcd| Version::parse("etcd version", etcd, default_versions::ETCD)).transpose()?;
    let mut labels = vec![format!("{IMAGE}={NODE}")];
    labels.extend(etcd.as_ref().map(|etcd| format!("{ETCD}={etcd}")));
    let version = |image: &Image| image.labels.get(KUBERNETES).cloned().unwrap_or_default();
    let mut images = all(runtime, &labels).await?;
    images.retain(|image| fits(&version(image)));
    let has_default_etcd = |image: &Image| image.labels.get(ETCD).is_some_and(|etcd| etcd == default_versions::ETCD);
    images.sort_by_key(|image| {
        let version = version(image);
        let newest = Reverse(semver::Version::parse(version.trim_start_matches('v')).ok());
        (image.tags.is_empty(), version != default_versions::KUBERNETES, newest, !has_default_etcd(image))
    });
    if let Some(image) = images.into_iter().next() {
        return Ok(NodeImage::Here(image));
    }
    // kind's images contain the etcd version that kubeadm chooses
    if let Some((_, name)) = published().find(|(version, _)| etcd.is_none() && fits(version)) {
        return Ok(existing(runtime, name).await?.map_or(NodeImage::Published(name), NodeImage::Here));
    }
    let (and, why) = match &etcd {
        Some(etcd) => (format!(" and etcd {etcd}"), String::new()),
        None => (String::new(), format!("; kind has published {}", published().map(|(version, _)| version).collect::<Vec<_>>().join(", "))),
    };
    Err(missing(&format!("node image with Kubernetes {}{and}", wanted.trim_end_matches('.')), &why, &build(&wanted, etcd)))
}

/// The command that builds a node image.
fn build(wanted: &str, etcd: Option<Version>) -> String {
    let version = match wanted.strip_suffix('.') {
        Some(_) if default_versions::KUBERNETES.starts_with(wanted) => default_versions::KUBERNETES.to_owned(),
        Some(minor) => format!("{minor}.0"),
        None => wanted.to_owned(),
    };
    let etcd = etcd.map(|etcd| format!(" --etcd-version {etcd}")).unwrap_or_default();
    format!("joinder build node-image --kubernetes {version}{etcd}")
}

/// Returns the node image that [`choose`] finds. The engine pulls it if it was published by kind.
///
/// # Errors
/// [`ImageError::Other`] with advice; [`ImageError::Engine`].
pub async fn node_image(
    runtime: &dyn Runtime,
    kubernetes: Option<&str>,
    etcd: Option<&str>,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<Image, ImageError> {
    let name = match choose(runtime, kubernetes, etcd).await? {
        NodeImage::Here(image) => return checked(runtime, image).await,
        NodeImage::Published(name) => name,
    };
    let wanted = wanted(kubernetes)?;
    get(runtime, name, stop, say).await.map_err(|error| match error {
        ImageError::Source { why, .. } => missing(
            &format!("node image with Kubernetes {}", wanted.trim_end_matches('.')),
            &format!(", and it cannot pull {name}: {why}"),
            &format!("let the engine reach a registry, or build an image: {}", build(&wanted, None)),
        ),
        other => other,
    })
}

/// The newest image of etcd without Kubernetes in this version, which may be written with or without `v`. Default: the default version.
///
/// # Errors
/// [`ImageError::Other`] with the command that builds it; [`ImageError::Engine`].
pub async fn etcd_image(runtime: &dyn Runtime, version: Option<&str>) -> Result<Image, ImageError> {
    let version = Version::parse("etcd version", version.unwrap_or(default_versions::ETCD), default_versions::ETCD)?;
    let labels = [format!("{IMAGE}={ETCD_ALONE}"), format!("{ETCD}={version}")];
    let found = all(runtime, &labels).await?.into_iter().next();
    let hint = format!("joinder build etcd-image --etcd-version {version}");
    checked(runtime, found.ok_or_else(|| missing(&format!("image with etcd {version} alone"), "", &hint))?).await
}

/// The node image with this version of Cluster API, or with `dev`.
///
/// # Errors
/// [`ImageError::Other`] with the command that builds it; [`ImageError::Engine`].
pub async fn cluster_api(runtime: &dyn Runtime, version: &str) -> Result<Image, ImageError> {
    let source = if version == "dev" { "DIR" } else { version };
    let hint = format!("joinder build capi-managers --cluster-api {source}");
    let image = existing(runtime, &format!("{CLUSTER_API_NAME}:{version}")).await?;
    image.ok_or_else(|| missing(&format!("image with Cluster API {version}"), "", &hint))
}

/// The image, unless it is for another processor: lists of images do not say that.
async fn checked(runtime: &dyn Runtime, image: Image) -> Result<Image, ImageError> {
    Ok(existing(runtime, reference(&image)).await?.unwrap_or(image))
}

fn missing(what: &str, why: &str, hint: &str) -> ImageError {
    ImageError::Other(format!("no {what} in the container engine{why}\nhint: {hint}"))
}

/// A node image by name or id: joinder's, `kindest/node`, or one derived from them. The engine pulls it if it is missing.
///
/// # Errors
/// [`ImageError::Other`] with the registry's answer; [`ImageError::Engine`].
pub async fn named(runtime: &dyn Runtime, name: &str, stop: &Stop, say: &Say<'_>) -> Result<Image, ImageError> {
    match get(runtime, name, stop, say).await {
        Err(ImageError::Source { why, .. }) => {
            let there: Vec<String> = node_images(runtime).await?.iter().map(|image| reference(image).to_owned()).collect();
            let hint = if there.is_empty() {
                "build an image: joinder build node-image".to_owned()
            } else {
                format!("use a node image that is there: {}", there.join(", "))
            };
            let hint = format!("check the name; if the registry needs a login, run `docker pull {}` first; or {hint}", quoted(name));
            Err(missing(&format!("image {name:?}"), &format!(", and it cannot be pulled: {why}"), &hint))
        }
        found => found,
    }
}

/// The version of Kubernetes in a node image. joinder's images have it in a label. Others have it in a file, which is read from a
/// container that is never started.
///
/// # Errors
/// [`ImageError::Other`] if the image has neither; [`ImageError::Engine`].
pub async fn kubernetes(runtime: &dyn Runtime, image: &Image) -> Result<String, ImageError> {
    if let Some(version) = image.labels.get(KUBERNETES) {
        return Ok(version.clone());
    }
    let op = "read the Kubernetes version of an image";
    let name = format!("joinder-version-{}", random::word(8).on("read", Path::new("/dev/urandom"))?);
    let container = ContainerSpec {
        name: name.clone(),
        image: reference(image).to_owned(),
        labels: engine::labels(),
        // never executed, but the engine refuses an image without a command
        cmd: vec!["never-started".to_owned()],
        ..ContainerSpec::default()
    };
    runtime.create(&container).await.doing(op)?;
    let mut tar = Vec::new();
    let read = runtime.get(&name, VERSION, &mut tar).await;
    runtime.remove(&name).await.doing(op)?;
    if read.as_ref().is_err_and(|e| e.is(Fault::NotFound)) {
        return Err(ImageError::Other(format!(
            "{} is not a node image: it has no file {VERSION}\nhint: use `kindest/node:VERSION`, or an image of `joinder build node-image`",
            reference(image)
        )));
    }
    read.doing(op)?;
    let file = only_file(&tar).on("read", Path::new(VERSION))?;
    Ok(String::from_utf8_lossy(&file).trim().to_owned())
}

/// All node images, newest first.
///
/// # Errors
/// [`ImageError::Engine`].
pub async fn node_images(runtime: &dyn Runtime) -> Result<Vec<Image>, ImageError> {
    all(runtime, &[format!("{IMAGE}={NODE}")]).await
}

/// The name for creating containers from an image: its first tag, or its id.
pub fn reference(image: &Image) -> &str {
    image.tags.first().map_or(&image.id, |tag| tag)
}

/// An image derived from ours inherits its labels, including the creation time, but is newer.
fn is_original(image: &Image) -> bool {
    let label = image.labels.get(CREATED).and_then(|text| text.parse::<jiff::Timestamp>().ok());
    label.is_some_and(|at| at.as_second() == image.created)
}

/// Locally built images with these labels, newest first.
pub(super) async fn all(runtime: &dyn Runtime, labels: &[String]) -> Result<Vec<Image>, ImageError> {
    let mut images = runtime.images(labels).await.doing("look for images")?;
    images.retain(is_original);
    // an image without a name was replaced by a newer one
    images.sort_by_key(|image| (image.tags.is_empty(), Reverse(image.created)));
    Ok(images)
}

/// The image of this name or id. The engine pulls it if it is missing.
///
/// # Errors
/// [`ImageError::Source`] with the registry's answer; [`ImageError::Stopped`]; [`ImageError::Engine`].
async fn get(runtime: &dyn Runtime, name: &str, stop: &Stop, say: &Say<'_>) -> Result<Image, ImageError> {
    if let Some(image) = existing(runtime, name).await? {
        return Ok(image);
    }
    pull(runtime, name, stop, say).await?;
    let missing = || ImageError::Source { what: name.to_owned(), why: "the engine reported success, but does not have the image".into() };
    existing(runtime, name).await?.ok_or_else(missing)
}

/// An image by name or id, if the engine has it. An image that was pulled by digest has no name of its own, so it gets this one.
async fn existing(runtime: &dyn Runtime, name: &str) -> Result<Option<Image>, ImageError> {
    let mut image = runtime.image(name).await.doing("look for an image")?;
    if let Some(image) = image.as_mut().filter(|image| image.tags.is_empty()) {
        image.tags.push(name.to_owned());
    }
    image.map(runs_here).transpose()
}

/// joinder copies itself into nodes, so they need its own architecture.
fn runs_here(image: Image) -> Result<Image, ImageError> {
    let own = host::arch();
    if image.arch.is_empty() || image.arch == own {
        return Ok(image);
    }
    let name = reference(&image);
    Err(ImageError::Other(format!(
        "{name} is an image for {}, but joinder runs on {own}\nhint: replace it: docker pull --platform linux/{own} {name}",
        image.arch
    )))
}

/// Pulls an image. If the registry does not have it or stops answering, this fails immediately; other errors are retried. The engine ends a pull when the
/// caller's connection closes.
async fn pull(runtime: &dyn Runtime, name: &str, stop: &Stop, say: &Say<'_>) -> Result<(), ImageError> {
    let stopped = || ImageError::Stopped { stage: format!("pull {name}") };
    let mut pauses = PAUSES.iter();
    say(&format!("pulling {name}"));
    loop {
        let mut reported = Instant::now();
        let mut progress = |at: Pulling| {
            if reported.elapsed() >= REPORT {
                reported = Instant::now();
                say(&format!("pulling {name}: {} {} of {} MB", at.doing.to_lowercase(), at.done / 1_000_000, at.total / 1_000_000));
            }
        };
        let pull = tokio::select! {
            biased;
            () = stop.soft.cancelled() => return Err(stopped()),
            pull = runtime.pull(name, &mut progress) => pull,
        };
        let Err(error) = pull else { return Ok(()) };
        let hopeless = [Fault::NotFound, Fault::Late].contains(&error.fault)
            || error.said.contains("not found")
            || error.said.contains("no such host");
        match pauses.next().filter(|_| !hopeless) {
            Some(time) => pause("the next try", *time, &stop.soft).await.map_err(|_| stopped())?,
            None => return Err(ImageError::Source { what: name.to_owned(), why: error.said }),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::fake::{FakeEngine, Way, When};
    use crate::engine::label::Labels;

    #[test]
    fn an_image_made_of_ours_is_not_ours() {
        let image = |created| Image {
            id: "sha256:0".into(),
            tags: vec!["x:1".into()],
            labels: [(CREATED.to_owned(), "2026-12-01T13:50:46.243126967Z".to_owned())].into(),
            created,
            arch: String::new(),
        };
        assert!(is_original(&image(1_796_133_046)));
        assert!(!is_original(&image(1_796_133_047)), "derived from it later, with its labels");
        assert!(!is_original(&Image { labels: Labels::new(), ..image(1_796_133_046) }));
    }

    #[test]
    fn an_image_for_another_processor_is_refused() {
        let image = |arch: &str| Image { id: "sha256:0".into(), tags: Vec::new(), labels: Labels::new(), created: 0, arch: arch.into() };
        assert!(runs_here(image(host::arch())).is_ok() && runs_here(image("")).is_ok());
        let error = runs_here(image("s390x")).expect_err("another").to_string();
        assert!(error.starts_with("sha256:0 is an image for s390x, but joinder runs on "), "{error}");
    }

    /// An engine with node images of these versions of Kubernetes.
    fn engine(versions: &[&str]) -> FakeEngine {
        let engine = FakeEngine::new(std::sync::Arc::new(()));
        for version in versions {
            let labels = [(IMAGE, NODE), (KUBERNETES, version), (ETCD, "3.6.16"), (CREATED, "1970-01-01T00:00:00Z")];
            engine.add_image(&format!("joinder/node:{version}"), labels.map(|(key, value)| (key.to_owned(), value.to_owned())).into(), []);
        }
        engine
    }

    #[tokio::test]
    async fn an_exact_version_is_that_one_and_a_minor_version_any_patch_of_it() {
        let engine = engine(&["v1.35.1", "v1.35.10", "v1.35.9", "v1.36.1", "v1.36.3"]);
        let chosen = async |kubernetes: Option<&str>, etcd: Option<&str>| match choose(&engine, kubernetes, etcd).await {
            Ok(NodeImage::Here(image)) => reference(&image).to_owned(),
            Ok(NodeImage::Published(name)) => name.split_once('@').expect("pinned").0.to_owned(),
            Err(e) => e.to_string(),
        };
        for (kubernetes, etcd, want) in [
            (None, None, "joinder/node:v1.36.3"),
            (Some("1.36"), None, "joinder/node:v1.36.3"),
            (Some("v1.36.1"), None, "joinder/node:v1.36.1"),
            (Some("v1.35"), Some("3.6.16"), "joinder/node:v1.35.10"),
            (Some("1.34"), None, "kindest/node:v1.34.11"),
            (Some("1.36.4"), None, "kindest/node:v1.36.4"),
            (
                Some("1.36.4"),
                Some("3.6.1"),
                "no node image with Kubernetes v1.36.4 and etcd 3.6.1 in the container engine\nhint: joinder build node-image --kubernetes v1.36.4 --etcd-version 3.6.1",
            ),
            (
                Some("1.36.2"),
                None,
                "no node image with Kubernetes v1.36.2 in the container engine; kind has published v1.37.0, v1.36.4, v1.35.8, v1.34.11\nhint: joinder build node-image --kubernetes v1.36.2",
            ),
        ] {
            assert_eq!(chosen(kubernetes, etcd).await, want, "{kubernetes:?} {etcd:?}");
        }
    }

    #[tokio::test]
    async fn without_a_registry_the_error_names_both_ways_and_a_pulled_image_needs_none() {
        let engine = engine(&[]);
        let image = async || node_image(&engine, None, None, &Stop::new(), &|_| {}).await;
        let error = image().await.expect_err("nowhere").to_string();
        let name = published().find(|(version, _)| version.starts_with("v1.36.")).expect("published").1;
        let want = format!("no node image with Kubernetes v1.36 in the container engine, and it cannot pull {name}: ");
        assert!(error.starts_with(&want), "{error}");
        assert!(error.ends_with("reach a registry, or build an image: joinder build node-image --kubernetes v1.36.3"), "{error}");
        engine.add_image(name, Labels::new(), []);
        assert_eq!(reference(&image().await.expect("there")), name);
    }

    #[tokio::test]
    async fn an_image_without_joinders_labels_says_its_version_in_a_file() {
        let engine = FakeEngine::new(std::sync::Arc::new(()));
        engine.add_image("kindest/node:x", Labels::new(), [("/kind/version".to_owned(), b"v1.36.3\n".to_vec())]);
        engine.add_image("nginx:1", Labels::new(), []);
        let version = async |name: &str| {
            let image = engine.image(name).await.expect("asked").expect("there");
            kubernetes(&engine, &image).await.map_err(|e| e.to_string())
        };
        assert_eq!(version("kindest/node:x").await.as_deref(), Ok("v1.36.3"));
        let error = version("nginx:1").await.expect_err("no node image");
        assert!(error.starts_with("nginx:1 is not a node image: it has no file /kind/version\nhint: "), "{error}");
        assert!(engine.holds(&[]).is_empty(), "the container is removed");
    }

    #[tokio::test]
    async fn an_image_that_joinder_finds_itself_must_be_for_this_processor_too() {
        let engine = FakeEngine::new(Arc::new(()));
        let labels = [(IMAGE, NODE), (KUBERNETES, "v1.36.3"), (CREATED, "1970-01-01T00:00:00Z"), ("arch", "s390x")];
        engine.add_image("mine:1", labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into(), []);
        let error = node_image(&engine, None, None, &Stop::new(), &|_| {}).await.expect_err("it cannot run here").to_string();
        assert!(error.starts_with("mine:1 is an image for s390x"), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_registry_without_the_image_is_asked_once_and_other_errors_are_tried_again() {
        let engine = FakeEngine::new(Arc::new(()));
        let pulls = |engine: &FakeEngine| engine.calls().iter().filter(|call| call.op == "pull image").count();
        let error = get(&engine, "r/pause:9", &Stop::new(), &|_| {}).await.expect_err("nowhere").to_string();
        assert_eq!(error, "cannot get r/pause:9: manifest for r/pause:9 not found");
        assert_eq!(pulls(&engine), 1);
        for nth in 4..=6 {
            engine.disturb(When::Nth(nth), Way::Refuse(Fault::Other));
        }
        get(&engine, "r/pause:9", &Stop::new(), &|_| {}).await.expect_err("never");
        assert_eq!(pulls(&engine), 4, "three more");
        engine.add_image("r/pause:9", Labels::new(), []);
        get(&engine, "r/pause:9", &Stop::new(), &|_| {}).await.expect("there");
        assert_eq!(pulls(&engine), 4, "an existing image is not pulled");
    }
    #[tokio::test(start_paused = true)]
    async fn a_stop_ends_a_pull_that_hangs() {
        let (engine, stop) = (FakeEngine::new(Arc::new(())), Stop::new());
        engine.disturb(When::Nth(2), Way::Hang);
        let pull = get(&engine, "kindest/node:v1.36.3", &stop, &|_| {});
        let ctrl_c = async {
            tokio::time::sleep(Duration::from_mins(1)).await;
            stop.soft.cancel();
        };
        let (pulled, ()) = tokio::join!(pull, ctrl_c);
        assert!(pulled.is_err_and(|error| error.is_stop()));
    }
}
