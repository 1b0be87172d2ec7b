//! Gets the files of a Kubernetes release from any supported source, including node images, and verifies their checksums. A file is stored
//! completely or not at all.

use std::collections::BTreeMap;
use std::fs::{File, Permissions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tempfile::NamedTempFile;

use super::checksum::{KINDS, Kind, Sum, hex};
use super::http::{self, HttpError};
use super::source::{BINARIES, Located, Origin, Place, What, hint, locate};
use crate::engine::{Archive, ContainerSpec, Runtime};
use crate::image::build::containers;
use crate::image::build::containers::{Build, Leftovers, Say, WORK, with_left};
use crate::image::build::local_binaries::{KUBERNETES, look};
use crate::image::build::rootfs::blocking;
use crate::image::error::{Doing, ImageError, OnPath};
use crate::image::lookup::local_images;
use crate::image::version::Version;
use crate::sys::file::{open_regular, write_atomic};
use crate::sys::stop::Stop;
use crate::sys::wait::pause;

/// Pauses between attempts after temporary errors. A status such as 404 is not retried.
const PAUSES: [Duration; 3] = [
    Duration::from_millis(500),
    Duration::from_secs(1),
    Duration::from_secs(2),
];
/// Larger files are not checksums.
const LONGEST: u64 = 4096;

/// What to do with local files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Keep {
    /// Copy them.
    Copies,
    /// Use them where they are.
    Places,
}

/// Paths of files by name.
pub(crate) type Files = BTreeMap<String, PathBuf>;

/// Where files are stored, and what may be used to get them.
pub(crate) struct Fetch<'a> {
    pub(crate) dir: &'a Path,
    /// Whether local files are copied.
    pub(crate) keep: Keep,
    /// Only needed for node images.
    pub(crate) engine: Option<&'a dyn Runtime>,
    pub(crate) stop: &'a Stop,
    pub(crate) say: &'a Say<'a>,
}

/// `get build-artifacts`: puts files into an existing folder. Each file is written atomically, after its published checksum was verified.
///
/// # Errors
/// [`ImageError::Source`]; files that were already finished stay.
pub async fn get_artifacts(
    origin: &Origin,
    what: What,
    to: &Path,
    engine: Option<&dyn Runtime>,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<(), ImageError> {
    if !to.is_dir() {
        return Err(ImageError::Source {
            what: origin.to_string(),
            why: format!(
                "the folder {} does not exist; create it first",
                to.display()
            ),
        });
    }
    Fetch {
        dir: to,
        keep: Keep::Copies,
        engine,
        stop,
        say,
    }
    .files(origin, what, "")
    .await
    .map(drop)
}

/// Puts the programs of a released version into `dir/bin`, which saves compiling them.
pub(crate) async fn programs(
    version: &Version,
    dir: &Path,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<(), ImageError> {
    let origin = Origin::Layout(format!("release/{}", version.tagged()));
    Fetch {
        dir,
        keep: Keep::Copies,
        engine: None,
        stop,
        say,
    }
    .files(&origin, What::Programs, "bin")
    .await?;
    let found = look(&KUBERNETES, &dir.join("bin"))?;
    if found.version == *version {
        return Ok(());
    }
    Err(ImageError::Source {
        what: origin.to_string(),
        why: format!("its programs are of {}", found.version.tagged()),
    })
}

impl Fetch<'_> {
    /// Puts files into the folder `name`. Their version is only known if all files are requested.
    pub(crate) async fn files(
        &self,
        origin: &Origin,
        what: What,
        name: &str,
    ) -> Result<(Option<String>, Files), ImageError> {
        let dir = self.dir.join(name);
        std::fs::create_dir_all(&dir).on("make the folder", &dir)?;
        if let Origin::Image(image) = origin {
            return self.take(image, what, &dir).await;
        }
        let located = tokio::select! {
            biased;
            () = self.stop.soft.cancelled() => return Err(ImageError::Stopped { stage: format!("find {origin}") }),
            located = locate(origin, what) => located?,
        };
        let files = bring_with(&located, &dir, self.keep, &PAUSES, self.stop, self.say).await?;
        Ok((located.version, files))
    }

    /// All files of a release.
    pub(crate) async fn release(
        &self,
        origin: &Origin,
        name: &str,
    ) -> Result<(String, Files), ImageError> {
        let (version, files) = self.files(origin, What::All, name).await?;
        let none = || ImageError::Source {
            what: origin.to_string(),
            why: "it has no version".into(),
        };
        Ok((version.ok_or_else(none)?, files))
    }

    /// Extracts files from a node image: builds a derived image with the files in one folder, reads them, and removes it.
    async fn take(
        &self,
        image: &str,
        what: What,
        dir: &Path,
    ) -> Result<(Option<String>, Files), ImageError> {
        let Some(runtime) = self.engine else {
            return Err(ImageError::Source {
                what: image.into(),
                why: "it is an image, which needs a container engine".into(),
            });
        };
        (self.say)(&format!("{image}: taking files out of it"));
        let found = local_images::named(runtime, image, self.stop, self.say).await?;
        let wanted = match what {
            What::All => [&["version", "images"], &BINARIES[..]].concat(),
            What::Images | What::Tars => vec!["images"],
            _ => what.names(),
        };
        let build = Build::new(runtime, self.stop)?;
        let (made, container) = (
            format!("joinder/build:{}", build.word),
            format!("joinder-files-{}", build.word),
        );
        let labels = containers::labels()
            .iter()
            .fold(String::new(), |text, (key, value)| {
                text + " " + key + "=\"" + value + "\""
            });
        let dockerfile = format!(
            "FROM {}\nLABEL {}{labels}\nCOPY work {WORK}\nRUN {WORK}/run take {}\n",
            local_images::reference(&found),
            build.label(),
            wanted.join(" ")
        );
        build
            .run(&made, &dockerfile, Archive::default(), self.say)
            .await?;
        let spec = ContainerSpec {
            name: container.clone(),
            image: made.clone(),
            labels: containers::labels(),
            ..ContainerSpec::default()
        };
        let out = format!("{WORK}/out");
        let read = async {
            runtime.create(&spec).await.doing("open an image")?;
            let mut tar = tempfile::tempfile_in(dir).on("write to", dir)?;
            let read = tokio::select! {
                biased;
                () = self.stop.soft.cancelled() => Err(ImageError::Stopped { stage: format!("take files out of {image}") }),
                read = runtime.get(&container, &out, &mut tar) => read.doing("read files of an image"),
            };
            read.map(|()| tar)
        };
        let read = read.await;
        let litter = Leftovers {
            containers: vec![container],
            images: vec![made],
        };
        let (tar, _) = with_left(read, litter.clear(runtime, self.stop).await)?;
        let to = dir.to_owned();
        let unpack = move || unpack(tar, what, &to).on("unpack files of an image to", &to);
        let mut files = blocking(unpack).await?;
        let version = files
            .get("version")
            .map(std::fs::read_to_string)
            .transpose()
            .on("read", dir)?;
        if self.keep == Keep::Places {
            files.remove("version");
        }
        Ok((version.map(|version| version.trim().to_owned()), files))
    }
}

/// Unpacks the files of one folder into another.
fn unpack(mut tar: File, what: What, dir: &Path) -> io::Result<Files> {
    let mut files = Files::new();
    tar.rewind()?;
    for entry in tar::Archive::new(tar).entries()? {
        let mut entry = entry?;
        let name = entry
            .path()?
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        // only images of the release itself, not other images
        if entry.header().entry_type().is_file()
            && (what != What::Images || name.starts_with("kube-"))
        {
            let file = tempfile::Builder::new()
                .prefix(".joinder-")
                .tempfile_in(dir)?
                .into_temp_path();
            entry.unpack(&file)?;
            file.persist(dir.join(&name)).map_err(|e| e.error)?;
            files.insert(name.clone(), dir.join(name));
        }
    }
    Ok(files)
}

/// Stores the files in `to`; returns the path of each.
async fn bring_with(
    located: &Located,
    to: &Path,
    keep: Keep,
    pauses: &[Duration],
    stop: &Stop,
    publish: &Say<'_>,
) -> Result<Files, ImageError> {
    let mut all = Files::new();
    for (name, place) in &located.files {
        let failed = |why: String| ImageError::Source {
            what: name.clone(),
            why,
        };
        let stopped = || ImageError::Stopped {
            stage: format!("get {name}"),
        };
        if stop.soft.is_cancelled() {
            return Err(stopped());
        }
        let path = to.join(name);
        let (from, sure) = match place {
            Place::Url(url) => {
                let sure = tokio::select! {
                    biased;
                    () = stop.soft.cancelled() => return Err(stopped()),
                    fetched = fetch(name, url, &path, pauses, stop) => fetched.map_err(failed)?,
                };
                all.insert(name.clone(), path);
                (http::shown(url), sure)
            }
            Place::Folder(from) => {
                let (given, called, target) = (from.clone(), name.clone(), path.clone());
                let checked = blocking(move || {
                    Ok(local(
                        &called,
                        &given,
                        (keep == Keep::Copies).then_some(&target),
                    ))
                })
                .await?;
                let checked = checked.map_err(failed)?;
                all.insert(
                    name.clone(),
                    if keep == Keep::Copies {
                        path
                    } else {
                        from.clone()
                    },
                );
                (from.display().to_string(), checked)
            }
        };
        publish(&format!("{name}: {from}, {sure}"));
    }
    if let (Some(version), Keep::Copies) = (&located.version, keep) {
        let path = to.join("version");
        write_atomic(&path, version.as_bytes(), 0o644).on("write", &path)?;
    }
    Ok(all)
}

/// The result of the verification, for display.
fn sure(sum: Option<&Sum>) -> String {
    sum.map_or_else(
        || "no checksum available".to_owned(),
        |sum| format!("{} verified", sum.kind.words()),
    )
}

/// A temporary file next to `path`, which is deleted unless it is kept.
fn beside(path: &Path) -> io::Result<NamedTempFile> {
    tempfile::Builder::new()
        .prefix(".joinder-")
        .tempfile_in(path.parent().unwrap_or(Path::new(".")))
}

fn put(file: NamedTempFile, name: &str, path: &Path) -> io::Result<()> {
    let mode = if KUBERNETES.needed.contains(&name) {
        0o755
    } else {
        0o644
    };
    file.as_file()
        .set_permissions(Permissions::from_mode(mode))?;
    file.persist(path).map_err(|e| e.error)?;
    Ok(())
}

/// Verifies a local file, and copies it if requested.
fn local(name: &str, from: &Path, to: Option<&PathBuf>) -> Result<String, String> {
    let shown = from.display();
    let told = |e: io::Error| format!("{shown}: {e}");
    let sums = KINDS.map(|kind| (kind, format!("{shown}{}", kind.ending())));
    let sum = sums
        .iter()
        .find(|(_, path)| Path::new(path).exists())
        .map(|(kind, path)| {
            let text = open_regular(Path::new(path))
                .and_then(|file| io::read_to_string(file.take(LONGEST)));
            Sum::read(*kind, path, &text.map_err(|e| format!("{path}: {e}"))?)
        });
    let sum = sum.transpose()?;
    let mut file = open_regular(from).map_err(told)?;
    if let Some(sum) = &sum {
        sum.check(&shown.to_string(), &sum.kind.of(from).map_err(told)?)?;
    }
    // the destination may be the source folder itself
    if let Some(to) = to.filter(|to| to.canonicalize().ok() != from.canonicalize().ok()) {
        let mut copy = beside(to).map_err(|e| format!("{}: {e}", to.display()))?;
        io::copy(&mut file, &mut copy)
            .and_then(|_| put(copy, name, to))
            .map_err(|e| format!("{}: {e}", to.display()))?;
    }
    Ok(sure(sum.as_ref()))
}

/// Downloads one file.
async fn fetch(
    name: &str,
    url: &str,
    path: &Path,
    pauses: &[Duration],
    stop: &Stop,
) -> Result<String, String> {
    let sum = published(url, pauses, stop).await?;
    if let Some(sum) = sum.as_ref().filter(|_| path.is_file()) {
        let (kind, there) = (sum.kind, path.to_owned());
        let digest = tokio::task::spawn_blocking(move || kind.of(&there))
            .await
            .map_err(|e| e.to_string())?;
        if digest.is_ok_and(|digest| sum.check(name, &digest).is_ok()) {
            return Ok(format!("there already, {}", sure(Some(sum))));
        }
    }
    let told = |e: io::Error| format!("{}: {e}", path.display());
    let mut file = beside(path).map_err(told)?;
    let kind = sum.as_ref().map_or(Kind::Sha256, |sum| sum.kind);
    let mut tries = pauses.iter();
    let digest = loop {
        file.as_file()
            .set_len(0)
            .and_then(|()| file.rewind())
            .map_err(told)?;
        let mut hash = kind.hash();
        let piece = |bytes: &[u8]| {
            hash.update(bytes);
            file.write_all(bytes)
        };
        match http::download(url, piece).await {
            Ok(()) => break hex(hash),
            Err(e) => again(e, &mut tries, stop)
                .await
                .map_err(|e| because(&e, url))?,
        }
    };
    if let Some(sum) = &sum {
        sum.check(&http::shown(url), &digest)?;
    }
    put(file, name, path).map_err(told)?;
    Ok(sure(sum.as_ref()))
}

/// The checksum published next to a file, if there is one.
async fn published(url: &str, pauses: &[Duration], stop: &Stop) -> Result<Option<Sum>, String> {
    for kind in KINDS {
        let from = format!("{url}{}", kind.ending());
        let mut tries = pauses.iter();
        loop {
            match http::get(&from).await {
                Ok(text) => return Sum::read(kind, &http::shown(&from), &text).map(Some),
                Err(HttpError::Refused { .. }) => break,
                Err(e) => again(e, &mut tries, stop)
                    .await
                    .map_err(|e| because(&e, &from))?,
            }
        }
    }
    Ok(None)
}

/// Waits before the next attempt, if a retry can help and is left.
async fn again(
    error: HttpError,
    tries: &mut std::slice::Iter<'_, Duration>,
    stop: &Stop,
) -> Result<(), HttpError> {
    let Some(time) = tries.next().filter(|_| error.may_pass()) else {
        return Err(error);
    };
    // after a stop, the caller drops this future too
    let _ = pause("the next try", *time, &stop.soft).await;
    Ok(())
}

fn because(error: &HttpError, url: &str) -> String {
    format!(
        "{error}{}",
        if matches!(
            error,
            HttpError::Unreachable { .. } | HttpError::Lost { .. }
        ) {
            hint(url)
        } else {
            String::new()
        }
    )
}

#[cfg(test)]
mod tests;
