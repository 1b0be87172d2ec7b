//! Variants of node images: a base image with another release, files for an upgrade, or more images and files.
//!
//! The engine's builder builds them. The script `images/variant` does the steps that need a container of the base image.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use super::containers;
use super::containers::{Build, Say, WORK};
use super::from_plan::{Built, Cache};
use super::host::{self, Need};
use super::plan::{full_name, key};
use crate::engine::label::KUBERNETES;
use crate::engine::{Archive, Runtime};
use crate::image::error::{ImageError, OnPath};
use crate::image::lookup::local_images;
use crate::image::lookup::probe::etcd_of_kubeadm;
use crate::image::release::download::{Fetch, Files, Keep};
use crate::image::release::source::{Origin, What, is_archive};
use crate::image::version::Version;
use crate::sys::stop::Stop;

/// Disk space for the programs and images of two releases.
pub(crate) const ROOM: u64 = 2 << 30;
/// Larger files are read from disk while they are sent.
const SMALL: u64 = 1 << 20;

/// The request for a variant. Anything not given stays as in the base image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VariantRequest {
    /// Name of the new image.
    pub image: String,
    /// The base image.
    pub base: String,
    /// The release that nodes start with: programs, images, version.
    pub init: Option<Origin>,
    /// The release to upgrade to.
    pub upgrade: Option<Origin>,
    /// Another kubeadm.
    pub kubeadm: Option<Origin>,
    /// Another kubelet.
    pub kubelet: Option<Origin>,
    /// Additional images.
    pub images: Vec<Origin>,
    /// Whether to pull the images that kubeadm needs in addition to Kubernetes' own.
    pub additional: bool,
    /// Additional files and folders.
    pub paths: Vec<CopiedPath>,
}

/// A local file or folder, and its destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedPath {
    /// The local path.
    pub from: PathBuf,
    /// The absolute path in the image. If it is an existing folder, the file goes into it, as with `cp -r`.
    pub to: String,
}

impl FromStr for CopiedPath {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let Some((from, to)) = text
            .split_once(':')
            .filter(|(from, to)| !from.is_empty() && !to.contains(':'))
        else {
            return Err("write it as SRC:DEST, with exactly one colon".into());
        };
        if !to.starts_with('/') || to.split('/').any(|part| part == "..") || to.contains('\n') {
            return Err(format!("{to:?} is not an absolute path"));
        }
        Ok(Self {
            from: from.into(),
            to: to.to_owned(),
        })
    }
}

/// Builds a variant.
///
/// # Errors
/// Any [`ImageError`]; the image's name then refers to the same image as before. The error lists what could not be removed.
pub async fn build_variant(
    request: &VariantRequest,
    runtime: &dyn Runtime,
    cache: &Path,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<Built, ImageError> {
    let image = full_name(&request.image)?;
    let cache = Cache::open(&cache.join("image"))?;
    host::check(
        Need {
            bytes: ROOM,
            ..Need::default()
        },
        &cache.root,
        None,
    )?;
    containers::sweep(runtime).await?;
    let name = key(&["variant", &image]);
    let waits = |_: &str| say("another build makes this image, waiting");
    let made = cache.scratch("variant", &name, stop, &waits, async |dir| {
        make(request, &image, runtime, dir, stop, say).await
    });
    let ((), left) = made.await?;
    Ok(Built {
        name: image,
        reused: false,
        left,
    })
}

async fn make(
    request: &VariantRequest,
    image: &str,
    runtime: &dyn Runtime,
    dir: &Path,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<(), ImageError> {
    let base = local_images::named(runtime, &request.base, stop, say).await?;
    let base = local_images::reference(&base);
    let sources = Sources::fetch(
        request,
        &Fetch {
            dir,
            keep: Keep::Places,
            engine: Some(runtime),
            stop,
            say,
        },
    )
    .await?;
    say(&format!("{image}: building it from {base}"));
    let version = sources
        .init
        .as_ref()
        .map(|version| format!(" {KUBERNETES}=\"{version}\""))
        .unwrap_or_default();
    let context = sources
        .context(request)
        .on("read the files for", Path::new(image))?;
    let build = Build::new(runtime, stop)?;
    let label = build.label();
    let copy = if sources.programs.is_empty() && sources.upgrade.is_none() {
        ""
    } else {
        "COPY files /\n"
    };
    let dockerfile = format!(
        "FROM {base} AS files\nLABEL {label}{version}\n{copy}\
         FROM files AS work\nCOPY work {WORK}\nRUN {WORK}/run new\n\
         FROM files\nCOPY --from=work {WORK}/new /\n"
    );
    build.run(image, &dockerfile, context, say).await
}

/// All local files that go into a variant.
#[derive(Debug, Default)]
pub(crate) struct Sources {
    /// Version of the release that nodes start with, `v1.36.3`.
    init: Option<String>,
    programs: Files,
    /// Image archives.
    images: Vec<PathBuf>,
    /// Version and files of the release to upgrade to.
    upgrade: Option<(String, Files)>,
}

impl Sources {
    /// The files of the release that nodes start with.
    pub(crate) async fn of_release(origin: &Origin, fetch: &Fetch<'_>) -> Result<Self, ImageError> {
        Self::fetch(
            &VariantRequest {
                init: Some(origin.clone()),
                ..VariantRequest::default()
            },
            fetch,
        )
        .await
    }

    /// The version of etcd that the release's kubeadm installs.
    pub(crate) async fn kubeadms_etcd(&self, stop: &Stop) -> Result<Option<Version>, ImageError> {
        match (self.programs.get("kubeadm"), &self.init) {
            (Some(kubeadm), Some(version)) => etcd_of_kubeadm(kubeadm, version, stop).await,
            _ => Ok(None),
        }
    }

    async fn fetch(request: &VariantRequest, fetch: &Fetch<'_>) -> Result<Self, ImageError> {
        for path in &request.paths {
            path.from.metadata().on("read", &path.from)?;
        }
        let mut all = Self::default();
        if let Some(origin) = &request.init {
            let (version, files) = fetch.release(origin, "init").await?;
            all.init = Some(version);
            let (images, programs): (Files, Files) =
                files.into_iter().partition(|(name, _)| is_archive(name));
            all.images = images.into_values().collect();
            all.programs = programs;
        }
        for (name, origin, what) in [
            ("kubeadm", &request.kubeadm, What::Kubeadm),
            ("kubelet", &request.kubelet, What::Kubelet),
        ] {
            if let Some(origin) = origin {
                all.programs
                    .extend(fetch.files(origin, what, name).await?.1);
            }
        }
        for (at, origin) in request.images.iter().enumerate() {
            all.images.extend(
                fetch
                    .files(origin, What::Tars, &format!("images-{at}"))
                    .await?
                    .1
                    .into_values(),
            );
        }
        if let Some(origin) = &request.upgrade {
            all.upgrade = Some(fetch.release(origin, "upgrade").await?);
        }
        Ok(all)
    }

    /// The build context: `files` is copied to `/`, `work` is used by the script.
    pub(crate) fn context(&self, request: &VariantRequest) -> io::Result<Archive> {
        let mut context = Archive::default();
        if let Some(version) = &self.init {
            context.file(
                "/files/kind/version",
                0o644,
                format!("{version}\n").as_bytes(),
            )?;
        }
        for (name, path) in &self.programs {
            context.copy(&format!("/files/usr/bin/{name}"), 0o755, path)?;
            context.link(
                &format!("/files/kind/bin/{name}"),
                &format!("/usr/bin/{name}"),
            )?;
        }
        if let Some((version, files)) = &self.upgrade {
            context.file(
                "/files/kinder/upgrade/version",
                0o644,
                format!("{version}\n").as_bytes(),
            )?;
            for (name, path) in files {
                context.copy(
                    &format!("/files/kinder/upgrade/{version}/{name}"),
                    if is_archive(name) { 0o644 } else { 0o755 },
                    path,
                )?;
            }
        }
        for (at, path) in self.images.iter().enumerate() {
            context.copy(&format!("/work/images/{at}"), 0o644, path)?;
        }
        if request.additional {
            context.file("/work/additional", 0o644, b"")?;
        }
        let mut destinations = String::new();
        for (at, path) in (1..).zip(&request.paths) {
            destinations += &path.to;
            destinations.push('\n');
            // keep the given name, if there is one
            let whole = path.from.canonicalize()?;
            let name = path
                .from
                .file_name()
                .or(whole.file_name())
                .unwrap_or("files".as_ref())
                .to_string_lossy();
            add(&mut context, &whole, &format!("/work/paths/{at}/{name}"))?;
        }
        context.file("/work/destinations", 0o644, destinations.as_bytes())?;
        Ok(context)
    }
}

/// Adds a file, or a folder with its contents.
fn add(context: &mut Archive, from: &Path, to: &str) -> io::Result<()> {
    let named = |e: io::Error| io::Error::new(e.kind(), format!("{}: {e}", from.display()));
    let meta = from.symlink_metadata().map_err(named)?;
    let mode = meta.permissions().mode() & 0o7777;
    if meta.is_dir() {
        for entry in from.read_dir().map_err(named)? {
            let entry = entry?;
            add(
                context,
                &entry.path(),
                &format!("{to}/{}", entry.file_name().to_string_lossy()),
            )?;
        }
    } else if meta.is_symlink() {
        context.link(to, &from.read_link()?.to_string_lossy())?;
    } else if !meta.is_file() {
        return Err(named(io::Error::new(
            io::ErrorKind::InvalidInput,
            "it is neither a file nor a folder",
        )));
    } else if meta.len() < SMALL {
        context.file(to, mode, &std::fs::read(from).map_err(named)?)?;
    } else {
        context.copy(to, mode, from)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::fake::{FakeEngine, Way, When};
    use crate::engine::label::Labels;
    use crate::engine::{Fault, Tar};

    /// A folder with a release, and the request for an upgrade to it.
    fn upgrade(dir: &Path) -> VariantRequest {
        std::fs::create_dir_all(dir).expect("made");
        for name in [
            "kubeadm",
            "kubelet",
            "kubectl",
            "kube-apiserver.tar",
            "kube-controller-manager.tar",
            "kube-scheduler.tar",
            "kube-proxy.tar",
        ] {
            std::fs::write(dir.join(name), name).expect("written");
        }
        std::fs::write(dir.join("version"), "v1.37.2").expect("written");
        let upgrade = Some(Origin::Local(dir.to_owned()));
        VariantRequest {
            image: "a/variant".into(),
            base: "base".into(),
            upgrade,
            ..VariantRequest::default()
        }
    }

    /// The files of a build context with their modes, and the targets of links.
    async fn context(request: &VariantRequest, dir: &Path) -> Vec<String> {
        let fetch = Fetch {
            dir,
            keep: Keep::Places,
            engine: None,
            stop: &Stop::new(),
            say: &|_| {},
        };
        let sources = Sources::fetch(request, &fetch).await.expect("fetched");
        let tar = sources
            .context(request)
            .and_then(Archive::finish)
            .and_then(Tar::read)
            .expect("packed");
        let mut archive = tar::Archive::new(&tar[..]);
        let lines = archive.entries().expect("a tar").map(|entry| {
            let entry = entry.expect("one");
            let link = entry
                .link_name()
                .expect("readable")
                .map(|to| format!(" -> {}", to.display()))
                .unwrap_or_default();
            format!(
                "{} {:o}{link}",
                entry.path().expect("a path").display(),
                entry.header().mode().expect("a mode")
            )
        });
        lines.filter(|line| !line.contains("/ ")).collect()
    }

    #[tokio::test]
    async fn files_are_where_kinder_has_them_and_a_single_program_replaces_that_of_the_release() {
        let dir = tempfile::tempdir().expect("a folder");
        let request = upgrade(&dir.path().join("up"));
        let mine = dir.path().join("mine");
        std::fs::write(&mine, "my own").expect("written");
        let request = VariantRequest {
            init: request.upgrade.clone(),
            kubelet: Some(Origin::Local(mine)),
            additional: true,
            ..request
        };
        let all = context(&request, dir.path()).await;
        for line in [
            "files/kind/version 644",
            "files/usr/bin/kubeadm 755",
            "files/usr/bin/kubelet 755",
            "files/kind/bin/kubeadm 777 -> /usr/bin/kubeadm",
            "files/kinder/upgrade/version 644",
            "files/kinder/upgrade/v1.37.2/kubelet 755",
            "files/kinder/upgrade/v1.37.2/kube-proxy.tar 644",
            "work/images/3 644",
            "work/additional 644",
        ] {
            assert_eq!(
                all.iter().filter(|l| *l == line).count(),
                1,
                "{line}: {all:#?}"
            );
        }
        assert!(
            !all.iter().any(|line| line.contains("images/4")),
            "{all:#?}"
        );
    }

    #[tokio::test]
    async fn paths_keep_their_names_modes_and_links() {
        let dir = tempfile::tempdir().expect("a folder");
        let tree = dir.path().join("tree");
        std::fs::create_dir_all(tree.join("sub")).expect("made");
        std::fs::write(tree.join("sub/a.conf"), "x").expect("written");
        std::fs::set_permissions(
            tree.join("sub/a.conf"),
            std::fs::Permissions::from_mode(0o640),
        )
        .expect("set");
        std::os::unix::fs::symlink("a.conf", tree.join("sub/link")).expect("linked");
        let paths = ["sub/a.conf", "sub/link", ""]
            .map(|from| CopiedPath {
                from: tree.join(from),
                to: "/etc".into(),
            })
            .into();
        let mut all = context(
            &VariantRequest {
                paths,
                ..VariantRequest::default()
            },
            dir.path(),
        )
        .await;
        all.sort();
        let want = [
            "work/destinations 644",
            "work/paths/1/a.conf 640",
            "work/paths/2/link 640",
            "work/paths/3/tree/sub/a.conf 640",
            "work/paths/3/tree/sub/link 777 -> a.conf",
        ];
        assert_eq!(all, want);
    }

    #[test]
    fn a_path_has_just_one_colon_and_leads_to_an_absolute_place() {
        assert_eq!(
            "./a:/etc/b".parse(),
            Ok(CopiedPath {
                from: "./a".into(),
                to: "/etc/b".into()
            })
        );
        for bad in ["a", "a:b", "a:/b:c", ":/b", "a:", "a:/b/../c"] {
            assert!(bad.parse::<CopiedPath>().is_err(), "{bad}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn whatever_call_fails_there_is_no_image_and_no_file_left() {
        let dir = tempfile::tempdir().expect("a folder");
        let request = upgrade(&dir.path().join("up"));
        for nth in 1.. {
            let engine = FakeEngine::new(std::sync::Arc::new(()));
            engine.add_image("base", Labels::new(), []);
            engine.disturb(When::Nth(nth), Way::Refuse(Fault::Other));
            let built = build_variant(&request, &engine, dir.path(), &Stop::new(), &|_| {}).await;
            let calls = engine.calls().len();
            // once all calls of the build have succeeded, this one is refused
            let _ = engine.image("base").await;
            let there = engine
                .image("a/variant:latest")
                .await
                .is_ok_and(|image| image.is_some());
            assert_eq!(
                std::fs::read_dir(dir.path().join("image"))
                    .expect("a cache")
                    .count(),
                1,
                "only the locks"
            );
            assert_eq!(there, built.is_ok(), "call {nth}: {built:?}");
            if nth > calls {
                return assert!(there && calls > 4, "{calls} calls");
            }
        }
    }
}
