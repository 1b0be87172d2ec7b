//! Images of etcd without Kubernetes: etcd's programs without an operating system.
//!
//! The programs can also be those of this machine's Debian packages, with the shared libraries that they need. The libraries are copied from
//! this machine, which has the same release.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fmt, fs, io};

use super::containers;
use super::go_modules::Component;
use super::host::{self, Task, run};
use super::layer::{Config, Layer, LayerWriter, Packing};
use super::plan::{Recipe, Source, Stage, full_name, key, version_and_stage};
use super::rootfs::{blocking, copy_file, entries, libraries};
use crate::engine::Runtime;
use crate::engine::label::{self, Labels};
use crate::image::default_versions::{ETCD_ALONE, ETCD_NAME};
use crate::image::error::{ImageError, OnPath};
use crate::image::version::Version;
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;

/// Increased when the way the image is built changes.
const RECIPE: &str = "1";
/// Go looks up users, and etcd's tools write to `/tmp`.
pub(crate) const PASSWD: &str = "root:x:0:0:root:/root:/sbin/nologin\n";
const PROGRAMS: [&str; 3] = ["etcd", "etcdctl", "etcdutl"];
/// The stage with etcd from Debian.
const DEBIAN: &str = "etcd-debian";
/// Folder in a finished stage with the libraries, at their original paths.
const LIBRARIES: &str = "libraries";
const PACKAGES: [&str; 2] = ["etcd-server", "etcd-client"];

/// The plan for an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdPlan {
    /// Version of etcd.
    pub version: Version,
    /// The image's name with its tag.
    pub tag: String,
    /// SHA-256 over everything in the image; its label [`label::PLAN`].
    pub digest: String,
    /// Its labels.
    pub labels: Labels,
    pub(crate) stage: Stage,
}

impl EtcdPlan {
    /// Resolves the source of etcd. Reads the source folder, if there is one, but creates nothing.
    ///
    /// # Errors
    /// [`ImageError::Version`], also for an invalid tag; [`ImageError::Other`] with everything that is wrong with a folder.
    pub fn new(source: &Source, tag: Option<&str>) -> Result<Self, ImageError> {
        let (version, stage) = version_and_stage(Component::Etcd, source)?;
        let usual = format!("{ETCD_NAME}:v{}", version.in_image_tag());
        Ok(Self::of(version, stage, tag.map_or(Ok(usual), full_name)?))
    }

    /// Uses etcd from this machine's Debian packages, in the version that apt would install.
    ///
    /// # Errors
    /// If apt has no such package, or the tag is invalid.
    pub fn of_debian(tag: Option<&str>) -> Result<Self, ImageError> {
        let (version, package) = candidate()?;
        let what = format!(
            "etcd-server and etcd-client {package} from Debian, with this machine's libraries"
        );
        let key = key(&[DEBIAN, RECIPE, &package, host::arch()]);
        let stage = Stage {
            name: DEBIAN,
            key,
            what,
            taken: None,
            recipe: Recipe::Debian,
        };
        let usual = format!("{ETCD_NAME}:v{}-debian", version.in_image_tag());
        Ok(Self::of(version, stage, tag.map_or(Ok(usual), full_name)?))
    }

    fn of(version: Version, stage: Stage, tag: String) -> Self {
        let digest = key(&[ETCD_ALONE, RECIPE, PASSWD, &version.to_string(), &stage.key]);
        let labels = label::of([
            (label::IMAGE, ETCD_ALONE),
            (label::ETCD, &version.to_string()),
            (label::PLAN, &digest),
        ]);
        Self {
            version,
            tag,
            digest,
            labels,
            stage,
        }
    }
}

impl fmt::Display for EtcdPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "etcd image       {} ({})", self.tag, host::arch())?;
        writeln!(f, "stages")?;
        writeln!(
            f,
            "  {:<14} {}  {}",
            self.stage.name,
            &self.stage.key[..12],
            self.stage.what
        )?;
        writeln!(f, "labels")?;
        self.labels
            .iter()
            .try_for_each(|(name, value)| writeln!(f, "  {name}={value}"))
    }
}

/// Builds the image into the engine.
pub(crate) async fn make(
    plan: &EtcdPlan,
    runtime: &dyn Runtime,
    programs: PathBuf,
    dir: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    let path = dir.join("etcd.tar");
    let layer =
        blocking(move || write(&path, &programs).on("write etcd's programs in", &path)).await?;
    let now = Stamp::now().wall.to_string();
    let config = Config {
        created: now.clone(),
        entrypoint: vec!["/usr/local/bin/etcd".into()],
        labels: plan
            .labels
            .clone()
            .into_iter()
            .chain([(label::CREATED.to_owned(), now)])
            .collect(),
        ..Config::default()
    };
    containers::load(runtime, stop, dir, (&plan.tag, config, vec![layer])).await
}

fn write(path: &Path, programs: &Path) -> io::Result<Layer> {
    let mut layer = LayerWriter::create(path, Packing::Plain)?;
    for dir in [
        "usr/local/bin",
        "etc",
        "var/lib/etcd",
        "var/log",
        "tmp",
        "root",
    ] {
        layer.dir(dir)?;
    }
    layer.bytes("etc/passwd", 0o644, PASSWD.as_bytes())?;
    for name in PROGRAMS.iter().filter(|name| programs.join(name).exists()) {
        layer.copy(
            &format!("usr/local/bin/{name}"),
            0o755,
            &programs.join(name),
        )?;
    }
    if let Some(libraries) = programs
        .parent()
        .map(|stage| stage.join(LIBRARIES))
        .filter(|dir| dir.is_dir())
    {
        layer.tree(&libraries, &[])?;
    }
    layer.finish()
}

/// The version that apt would install, of etcd and of the package.
fn candidate() -> Result<(Version, String), ImageError> {
    let failed = |why: String| ImageError::Other(format!("cannot ask apt for etcd-server: {why}"));
    let out = Command::new("apt-cache")
        .args(["policy", PACKAGES[0]])
        .env("LC_ALL", "C")
        .output();
    let out = out.map_err(|e| {
        failed(format!(
            "apt-cache: {e}; --source debian needs a Debian machine"
        ))
    })?;
    let said = String::from_utf8_lossy(&out.stdout).into_owned();
    let package = candidate_in(&said).ok_or_else(|| {
        failed(format!(
            "no version is available: {said:?}; try apt-get update"
        ))
    })?;
    let bare = package.split(['-', '+', '~']).next().unwrap_or_default();
    Ok((Version::parse("etcd version", bare, "3.5.16")?, package))
}

fn candidate_in(said: &str) -> Option<String> {
    let line = said
        .lines()
        .find_map(|line| line.trim().strip_prefix("Candidate: "))?;
    (line != "(none)").then(|| line.to_owned())
}

/// Downloads the packages, and puts programs into `dir/bin` and libraries below `dir/libraries`.
pub(crate) async fn from_debian(dir: &Path, stop: &Stop) -> Result<(), ImageError> {
    let mut task = Task::new(
        "download etcd's packages",
        &["apt-get", "-q", "download", PACKAGES[0], PACKAGES[1]],
    );
    task.dir = Some(dir.to_owned());
    run(&task, stop).await?;
    let (unpacked, bin) = (dir.join("unpacked"), dir.join("bin"));
    fs::create_dir_all(&bin).on("make the folder", &bin)?;
    let packages = entries(dir)
        .on("list", dir)?
        .into_iter()
        .map(|name| dir.join(name));
    for package in packages.filter(|path| path.extension().is_some_and(|end| end == "deb")) {
        let argv = [
            "dpkg-deb",
            "-x",
            &package.display().to_string(),
            &unpacked.display().to_string(),
        ];
        run(&Task::new("unpack etcd's packages", &argv), stop).await?;
        fs::remove_file(&package).on("remove", &package)?;
    }
    for name in PROGRAMS {
        let (from, to) = (unpacked.join("usr/bin").join(name), bin.join(name));
        if !from.exists() {
            continue;
        }
        fs::copy(&from, &to).on("copy", &from)?;
        let said = run(
            &Task::new(
                format!("find the libraries of {name}"),
                &["ldd", &to.display().to_string()],
            ),
            stop,
        )
        .await?;
        for library in libraries(&said) {
            copy_file(Path::new("/"), &library, &dir.join(LIBRARIES))?;
        }
    }
    fs::remove_dir_all(&unpacked).on("remove", &unpacked)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(version: &str) -> EtcdPlan {
        EtcdPlan::new(&Source::Go(version.into()), None).expect("resolved")
    }

    #[test]
    fn the_name_the_labels_and_the_digest_follow_the_version() {
        let (a, b) = (plan("3.6.16"), plan("v3.7.3"));
        assert_eq!(
            (a.tag.as_str(), b.tag.as_str()),
            ("joinder/etcd:v3.6.16", "joinder/etcd:v3.7.3")
        );
        assert_eq!(
            (
                a.labels[label::IMAGE].as_str(),
                a.labels[label::ETCD].as_str()
            ),
            ("etcd", "3.6.16")
        );
        assert_ne!(a.digest, b.digest);
        assert_eq!(a, plan("v3.6.16"));
    }

    #[test]
    fn a_layer_holds_the_programs_that_there_are() {
        let dir = tempfile::tempdir().expect("a folder");
        for name in ["etcd", "etcdctl", "other"] {
            std::fs::write(dir.path().join(name), name).expect("written");
        }
        let layer = write(&dir.path().join("layer.tar"), dir.path()).expect("written");
        let mut tar = tar::Archive::new(std::fs::File::open(layer.file).expect("there"));
        let all = tar.entries().expect("a tar").map(|e| {
            e.expect("one")
                .path()
                .expect("a path")
                .display()
                .to_string()
        });
        let all: Vec<String> = all.filter(|path| !path.ends_with('/')).collect();
        assert_eq!(
            all,
            ["etc/passwd", "usr/local/bin/etcd", "usr/local/bin/etcdctl"]
        );
    }

    #[test]
    fn the_candidate_is_what_apt_would_install() {
        let said =
            "etcd-server:\n  Installed: (none)\n  Candidate: 3.4.23-4+b4\n  Version table:\n";
        assert_eq!(candidate_in(said).as_deref(), Some("3.4.23-4+b4"));
        assert_eq!(
            candidate_in("etcd-server:\n  Installed: (none)\n  Candidate: (none)\n"),
            None
        );
        assert_eq!(candidate_in(""), None);
    }
}
