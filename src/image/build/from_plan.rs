//! Builds images from a plan.

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::containers::{Leftovers, Say, with_left};
use super::etcd::{self, EtcdPlan};
use super::go_modules::Component;
use super::host::{self, Need};
use super::node::{self, Job, Parts};
use super::plan::{ImagePlan, Recipe, Source, Stage, version_and_stage};
use super::rootfs::{self, entries};
use super::{containers, go_modules};
use crate::engine::Runtime;
use crate::engine::label::{IMAGE, PLAN};
use crate::image::default_versions::{ETCD_ALONE, NODE};
use crate::image::error::{Doing, ImageError, OnPath};
use crate::image::lookup::local_images;
use crate::image::lookup::probe::etcd_of_kubeadm;
use crate::image::release::download;
use crate::image::release::source::is_released;
use crate::image::version::Version;
use crate::sys::clock::{Stamp, human};
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, Patience, wait};

/// Disk space in bytes that building the root file system needs in the cache folder.
const ROOTFS_BYTES: u64 = 1500 << 20;
const KUBERNETES_BYTES: u64 = 800 << 20;
const TOOL_BYTES: u64 = 120 << 20;
const NODE_BYTES: u64 = 3500 << 20;
/// Disk space in addition to the binaries: an archive of them and one of the image.
const ETCD_BYTES: u64 = 200 << 20;
/// Maximum time to wait for another build.
const OTHER_BUILD: Duration = Duration::from_hours(2);
/// Number of digits of the key in names; enough to avoid collisions.
const KEY_DIGITS: usize = 24;
const UNFINISHED: &str = ".tmp";

/// The result of a build.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Built {
    /// The image's name.
    pub name: String,
    /// Whether it already existed.
    pub reused: bool,
    /// Resources that could not be removed afterwards, each with the command that removes it.
    pub left: Vec<String>,
}

/// Builds the node image of a plan, unless the engine already has it.
///
/// Finished stages are kept in `cache`. Parallel builds share common stages. After a soft stop or a failure, unfinished parts are removed
/// from the cache and from the engine.
///
/// # Errors
/// Any [`ImageError`]; it lists what could not be removed.
pub async fn build(
    plan: &ImagePlan,
    runtime: &dyn Runtime,
    cache: &Path,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<Built, ImageError> {
    let image = (NODE, plan.tag.as_str(), plan.digest.as_str());
    if let Some(built) = existing(runtime, image).await? {
        return Ok(built);
    }
    let cache = Cache::open(&cache.join("image"))?;
    containers::sweep(runtime).await?;
    let mut need = Need {
        bytes: NODE_BYTES,
        ..Need::default()
    };
    for stage in plan.stages.iter().filter(|stage| is_missing(stage, &cache)) {
        need.bytes += match stage.name {
            "rootfs" => ROOTFS_BYTES,
            "kubernetes" => KUBERNETES_BYTES,
            _ => TOOL_BYTES,
        };
        need.rootfs |= stage.name == "rootfs";
        need.go |= stage.name != "rootfs";
    }
    host::check(need, &cache.root, plan.mirror.as_deref())?;
    let parts = parts(plan, &cache, stop, say).await?;
    let job = Job {
        plan,
        runtime,
        stop,
    };
    put_together(
        image,
        NODE,
        runtime,
        &cache,
        stop,
        say,
        async |dir, litter| node::make(&job, &parts, dir, litter).await,
    )
    .await
}

/// Builds the etcd image of a plan, unless the engine already has it. The binaries are a stage that is shared with node images.
///
/// # Errors
/// Any [`ImageError`]; it lists what could not be removed.
pub async fn build_etcd(
    plan: &EtcdPlan,
    runtime: &dyn Runtime,
    cache: &Path,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<Built, ImageError> {
    let (image, stage) = (
        (ETCD_ALONE, plan.tag.as_str(), plan.digest.as_str()),
        &plan.stage,
    );
    if let Some(built) = existing(runtime, image).await? {
        return Ok(built);
    }
    let cache = Cache::open(&cache.join("image"))?;
    let go = stage.recipe != Recipe::Debian && is_missing(stage, &cache);
    host::check(
        Need {
            go,
            bytes: ETCD_BYTES + if go { TOOL_BYTES } else { 0 },
            ..Need::default()
        },
        &cache.root,
        None,
    )?;
    let programs = programs(stage, &cache, stop, say).await?;
    put_together(
        image,
        "etcd image",
        runtime,
        &cache,
        stop,
        say,
        async |dir, _| etcd::make(plan, runtime, programs, dir, stop).await,
    )
    .await
}

/// Compiles a version of Kubernetes, which stays in the cache for its node image, and asks its kubeadm which etcd it installs.
pub(crate) async fn kubeadms_etcd(
    kubernetes: &str,
    cache: &Path,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<Option<Version>, ImageError> {
    let (version, stage) =
        version_and_stage(Component::Kubernetes, &Source::Go(kubernetes.to_owned()))?;
    let cache = Cache::open(&cache.join("image"))?;
    // the node image needs root, which is better said before the compiler has run for minutes
    let need = Need {
        go: is_missing(&stage, &cache),
        rootfs: true,
        bytes: KUBERNETES_BYTES,
    };
    host::check(need, &cache.root, host::mirror().as_deref())?;

    let programs = programs(&stage, &cache, stop, say).await?;
    etcd_of_kubeadm(&programs.join("kubeadm"), &version.tagged(), stop).await
}

/// Builds all stages. The root file system and the programs are built in parallel: one waits for the network, the other for the CPU.
async fn parts(
    plan: &ImagePlan,
    cache: &Cache,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<Parts, ImageError> {
    let mut stages = plan.stages.clone();
    for stage in &mut stages {
        let Recipe::Modules(component, version) = &stage.recipe else {
            continue;
        };
        if !is_missing(stage, cache) {
            continue;
        }
        if *component == Component::Kubernetes && is_released(version).await {
            stage.recipe = Recipe::Release(version.clone());
        } else {
            // download the modules first, so that a missing version is reported before anything is built
            go_modules::fetch(component.modules()[0], version, &cache.root, stop).await?;
        }
    }
    let [rootfs, kubernetes, etcd, coredns, crictl, containerd, pause] = &stages;
    // a failure on one side stops the other
    let part = stop.part();
    let base = async {
        folder(rootfs, cache, &part, say)
            .await
            .inspect_err(|_| part.soft.cancel())
    };
    let tools = async {
        let of = async |stage| programs(stage, cache, &part, say).await;
        Ok([
            of(kubernetes).await?,
            of(etcd).await?,
            of(coredns).await?,
            of(crictl).await?,
            of(containerd).await?,
            of(pause).await?,
        ])
    };
    let tools = async { tools.await.inspect_err(|_: &ImageError| part.soft.cancel()) };
    match tokio::join!(base, tools) {
        (Ok(rootfs), Ok([kubernetes, etcd, coredns, crictl, containerd, pause])) => Ok(Parts {
            rootfs,
            kubernetes,
            etcd,
            coredns,
            crictl,
            containerd,
            pause,
        }),
        (Err(error), Ok(_)) | (Ok(_), Err(error)) => Err(error),
        // report the first failure, not the stop that it caused on the other side
        (Err(a), Err(b)) => Err(if a.is_stop() { b } else { a }),
    }
}

/// Whether a stage still has to be built.
fn is_missing(stage: &Stage, cache: &Cache) -> bool {
    stage.taken.is_none() && cache.finished(stage.name, &stage.key).is_none()
}

/// The folder of a stage, which is built if it does not exist.
async fn folder(
    stage: &Stage,
    cache: &Cache,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<PathBuf, ImageError> {
    let build = async |dir: PathBuf| match &stage.recipe {
        Recipe::Rootfs(mirror) => rootfs::make(mirror, &dir, stop).await,
        Recipe::Modules(component, version) => {
            go_modules::make(*component, version, &dir, stop).await
        }
        Recipe::Release(version) => download::programs(version, &dir, stop, say).await,
        Recipe::Pause => go_modules::pause(&dir, stop).await,
        Recipe::Debian => etcd::from_debian(&dir, stop).await,
    };
    cache.stage(stage.name, &stage.key, stop, say, build).await
}

/// The folder with a stage's programs, which are built if they do not exist.
async fn programs(
    stage: &Stage,
    cache: &Cache,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<PathBuf, ImageError> {
    match &stage.taken {
        Some(taken) => Ok(taken.clone()),
        None => Ok(folder(stage, cache, stop, say).await?.join("bin")),
    }
}

/// An image to build: its kind, its name, and the digest of its plan.
type Wanted<'a> = (&'static str, &'a str, &'a str);

/// The image, if the engine already has it.
async fn existing(
    runtime: &dyn Runtime,
    (kind, name, digest): Wanted<'_>,
) -> Result<Option<Built>, ImageError> {
    let images = local_images::all(
        runtime,
        &[format!("{IMAGE}={kind}"), format!("{PLAN}={digest}")],
    )
    .await?;
    let found = images
        .iter()
        .flat_map(|image| &image.tags)
        .find(|tag| *tag == name);
    Ok(found.map(|name| Built {
        name: name.clone(),
        reused: true,
        left: Vec::new(),
    }))
}

/// Makes an image, unless another build has made it meanwhile. `make` gets a folder for its files.
async fn put_together(
    wanted: Wanted<'_>,
    stage: &str,
    runtime: &dyn Runtime,
    cache: &Cache,
    stop: &Stop,
    say: &Say<'_>,
    make: impl AsyncFnOnce(&Path, &mut Leftovers) -> Result<(), ImageError>,
) -> Result<Built, ImageError> {
    let (kind, name, digest) = wanted;
    let held = cache.lock(kind, digest, stop, say).await?;
    if let Some(built) = existing(runtime, wanted).await? {
        return Ok(built);
    }
    let dir = cache.fresh(kind, digest, &held)?;
    let replaced = runtime.image(name).await.doing("look for the image")?;
    let mut litter = Leftovers::default();
    let made = tokio::select! {
        made = timed(stage, say, make(&dir, &mut litter)) => made,
        // a soft stop is only checked between engine calls, since an interrupted call may still be executed
        () = stop.hard.cancelled() => Err(ImageError::Stopped { stage: format!("put the {kind} image together") }),
    };
    let mut left = litter.clear(runtime, stop).await;
    if remove(&dir).is_err() {
        left.push(dir.display().to_string());
    }
    let ((), left) = with_left(made, left)?;
    // remove the image that had the name before; the engine refuses while a container uses it
    if let Some(old) = replaced.filter(|image| image.labels.contains_key(PLAN))
        && let Ok(Some(image)) = runtime.image(&old.id).await
        && image.tags.is_empty()
    {
        let _ = runtime.remove_image(&old.id).await;
    }
    Ok(Built {
        name: name.to_owned(),
        reused: false,
        left,
    })
}

/// The cache folder: finished stages on disk, by the digest of their inputs.
///
/// A stage is built in `NAME-KEY.tmp` while `locks/NAME-KEY` is locked, and then renamed to `NAME-KEY`: such a folder is complete.
/// The lock ends with its process, so an unlocked `.tmp` folder was left by a killed build.
#[derive(Clone, Debug)]
pub(crate) struct Cache {
    pub(crate) root: PathBuf,
}

impl Cache {
    /// Opens the cache and removes what killed builds left behind.
    pub(crate) fn open(root: &Path) -> Result<Self, ImageError> {
        std::fs::create_dir_all(root.join("locks")).on("make the cache folder", root)?;
        for name in entries(root).on("list the cache folder", root)? {
            let Some(id) = name.strip_suffix(UNFINISHED) else {
                continue;
            };
            let lock = root.join("locks").join(id);
            let file = File::create(&lock).on("take the lock", &lock)?;
            if file.try_lock().is_ok() {
                remove(&root.join(&name))?;
            }
        }
        Ok(Self {
            root: root.to_owned(),
        })
    }

    fn id(name: &str, key: &str) -> String {
        format!("{name}-{}", &key[..KEY_DIGITS.min(key.len())])
    }

    /// The folder of a finished stage, if it exists.
    fn finished(&self, name: &str, key: &str) -> Option<PathBuf> {
        Some(self.root.join(Self::id(name, key))).filter(|p| p.is_dir())
    }

    /// Creates an empty folder for building a stage.
    pub(crate) fn fresh(&self, name: &str, key: &str, _held: &File) -> Result<PathBuf, ImageError> {
        let path = self.root.join(Self::id(name, key) + UNFINISHED);
        remove(&path)?;
        std::fs::create_dir(&path).on("make the folder", &path)?;
        Ok(path)
    }

    /// Runs `work` in an empty folder that is removed afterwards. Also returns what could not be removed.
    pub(crate) async fn scratch<T>(
        &self,
        name: &'static str,
        key: &str,
        stop: &Stop,
        say: &Say<'_>,
        work: impl AsyncFnOnce(&Path) -> Result<T, ImageError>,
    ) -> Result<(T, Vec<String>), ImageError> {
        let held = self.lock(name, key, stop, say).await?;
        let dir = self.fresh(name, key, &held)?;
        let made = work(&dir).await;
        let left = remove(&dir)
            .err()
            .map(|_| dir.display().to_string())
            .into_iter()
            .collect();
        with_left(made, left)
    }

    /// Waits until no other build works on this stage. The lock ends when the file is dropped.
    pub(crate) async fn lock(
        &self,
        name: &'static str,
        key: &str,
        stop: &Stop,
        say: &Say<'_>,
    ) -> Result<File, ImageError> {
        let path = self.root.join("locks").join(Self::id(name, key));
        let op = "take the lock";
        let file = File::create(&path).on(op, &path)?;
        let patience = Patience {
            limit: OTHER_BUILD,
            every: Duration::from_millis(100),
            stop: stop.soft.clone(),
        };
        let mut told = false;
        let held = wait(format!("another build of {name}"), &patience, || {
            let look = match file.try_lock() {
                Ok(()) => Attempt::Done(Ok(())),
                Err(TryLockError::Error(e)) => Attempt::Done(Err(e)),
                Err(TryLockError::WouldBlock) => {
                    if !std::mem::replace(&mut told, true) {
                        say(&format!("  {name}: waiting for another build of it"));
                    }
                    Attempt::NotYet(format!("it still holds {}", path.display()))
                }
            };
            std::future::ready(look)
        });
        held.await
            .map_err(|source| ImageError::Wait {
                op: "wait for another build",
                source,
            })?
            .on(op, &path)?;
        Ok(file)
    }

    /// The folder of a stage, which is built if it does not exist. Parallel builds of the same stage share the work.
    async fn stage(
        &self,
        name: &'static str,
        key: &str,
        stop: &Stop,
        say: &Say<'_>,
        make: impl AsyncFnOnce(PathBuf) -> Result<(), ImageError>,
    ) -> Result<PathBuf, ImageError> {
        let reused = || {
            let path = self.finished(name, key)?;
            say(&format!("  {name}: already built"));
            Some(path)
        };
        if let Some(path) = reused() {
            return Ok(path);
        }
        let held = self.lock(name, key, stop, say).await?;
        if let Some(path) = reused() {
            return Ok(path);
        }
        let path = self.fresh(name, key, &held)?;
        let done = self.root.join(Self::id(name, key));
        let work = async {
            make(path.clone()).await?;
            std::fs::rename(&path, &done).on("keep the stage", &done)
        };
        if let Err(error) = timed(name, say, work).await {
            return Err(match remove(&path) {
                Ok(()) => error,
                Err(_) => ImageError::Left {
                    error: Box::new(error),
                    left: vec![path.display().to_string()],
                },
            });
        }
        Ok(done)
    }
}

/// Reports when the work on a stage begins and how long it took.
async fn timed(
    stage: &str,
    say: &Say<'_>,
    work: impl Future<Output = Result<(), ImageError>>,
) -> Result<(), ImageError> {
    let began = Stamp::now();
    say(&format!("  {stage} …"));
    work.await?;
    say(&format!(
        "  {stage}: built in {}",
        human(Stamp::now().since(began))
    ));
    Ok(())
}

/// Removes a folder if it exists.
pub(crate) fn remove(path: &Path) -> Result<(), ImageError> {
    match std::fs::remove_dir_all(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.on("remove the unfinished folder", path),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicUsize, Ordering};

    fn quiet(_: &str) {}

    #[tokio::test]
    async fn two_builds_share_one_stage() {
        let dir = tempfile::tempdir().expect("a folder");
        let cache = Cache::open(dir.path()).expect("opened");
        let (count, stop, said) = (AtomicUsize::new(0), Stop::new(), Mutex::new(Vec::new()));
        let say = |line: &str| said.lock().expect("not poisoned").push(line.to_owned());
        let make = |path: PathBuf| {
            count.fetch_add(1, Ordering::SeqCst);
            async move {
                tokio::time::sleep(Duration::from_millis(250)).await;
                std::fs::write(path.join("file"), "whole").on("write", &path)
            }
        };
        let (a, b) = tokio::join!(
            cache.stage("x", "0123", &stop, &say, make),
            cache.stage("x", "0123", &stop, &say, make)
        );
        assert_eq!(a.expect("made"), b.expect("reused"));
        assert_eq!(count.load(Ordering::SeqCst), 1);
        let said = said.into_inner().expect("not poisoned").join("\n");
        assert!(
            said.contains("waiting") && said.contains("already built"),
            "{said}"
        );
    }

    #[tokio::test]
    async fn a_failed_stage_leaves_nothing_and_can_be_made_again() {
        let dir = tempfile::tempdir().expect("a folder");
        let cache = Cache::open(dir.path()).expect("opened");
        let fails = |_: PathBuf| async { Err(ImageError::Stopped { stage: "x".into() }) };
        cache
            .stage("x", "0123", &Stop::new(), &quiet, fails)
            .await
            .expect_err("it fails");
        assert!(!dir.path().join("x-0123.tmp").exists() && cache.finished("x", "0123").is_none());
        cache
            .stage("x", "0123", &Stop::new(), &quiet, |_| async { Ok(()) })
            .await
            .expect("made");
    }

    #[test]
    fn what_a_killed_build_left_goes_and_what_a_running_one_makes_stays() {
        let dir = tempfile::tempdir().expect("a folder");
        Cache::open(dir.path()).expect("opened");
        for name in ["dead-1.tmp/sub", "busy-2.tmp", "whole-3"] {
            std::fs::create_dir_all(dir.path().join(name)).expect("made");
        }
        let busy = File::create(dir.path().join("locks/busy-2")).expect("made");
        busy.lock().expect("locked");
        Cache::open(dir.path()).expect("opened again");
        let there = |name: &str| dir.path().join(name).exists();
        assert!(!there("dead-1.tmp") && there("busy-2.tmp") && there("whole-3"));
    }

    #[tokio::test]
    async fn a_stop_ends_the_wait_for_another_build() {
        let dir = tempfile::tempdir().expect("a folder");
        let cache = Cache::open(dir.path()).expect("opened");
        let stop = Stop::new();
        let _held = cache.lock("x", "0123", &stop, &quiet).await.expect("free");
        stop.soft.cancel();
        assert!(
            cache
                .lock("x", "0123", &stop, &quiet)
                .await
                .expect_err("stopped")
                .is_stop()
        );
    }
}
