//! Gets the files of a Kubernetes release from any supported source.

use std::fs;
use std::path::Path;

use super::error::ReleaseError;
use super::from_image::extract_files;
use super::locate::locate;
use super::source::{FilePaths, ReleaseSource, RequestedFiles, VERSION_FILE};
pub(crate) use super::store_verified::LocalFiles;
use super::store_verified::{FileStore, RETRY_PAUSES};
use crate::engine::ContainerEngine;
use crate::image::error::{ImageError, PathContext};
use crate::image::host::binaries::KUBERNETES_BINARIES;
use crate::image::host::files::create_dirs;
use crate::image::session::{OnProgress, Session};
use crate::image::version::Version;
use joinder_system::stop::Stop;

/// Puts the requested files of a release into the existing folder `dir`, for `joinder get build-artifacts`. Each file
/// is written atomically, after its published checksum has been verified.
///
/// # Errors
/// [`ImageError::Release`] if a file cannot be fetched. Files that were already complete stay in `dir`.
pub async fn get_artifacts(
    source: &ReleaseSource,
    requested: RequestedFiles,
    dir: &Path,
    engine: Option<&dyn ContainerEngine>,
    stop: &Stop,
    on_progress: &OnProgress<'_>,
) -> Result<(), ImageError> {
    if !dir.is_dir() {
        let error = ReleaseError::MissingDestination(dir.to_owned());
        return Err(ImageError::release(source, error));
    }

    let fetcher = Fetcher {
        dir,
        local_files: LocalFiles::Copy,
        engine,
        stop,
        on_progress,
    };
    let no_subfolder = "";
    fetcher.fetch_files(source, requested, no_subfolder).await?;
    Ok(())
}

/// Downloads the programs of a released version of Kubernetes from the release server into `dir/bin`, which saves
/// compiling them. Then runs them to check that they report that version.
pub(crate) async fn fetch_programs(
    version: &Version,
    dir: &Path,
    stop: &Stop,
    on_progress: &OnProgress<'_>,
) -> Result<(), ImageError> {
    const SUBFOLDER: &str = "bin";

    // The release's folder on the server, such as `release/v1.36.3`.
    let source = ReleaseSource::Label(format!("release/{}", version.tagged()));
    let fetcher = Fetcher {
        dir,
        local_files: LocalFiles::Copy,
        engine: None,
        stop,
        on_progress,
    };
    fetcher
        .fetch_files(&source, RequestedFiles::NodeAndPodBinaries, SUBFOLDER)
        .await?;

    let programs = KUBERNETES_BINARIES.run_and_check_binaries(&dir.join(SUBFOLDER))?;
    if programs.version != *version {
        let error = ReleaseError::ProgramsOfOtherVersion {
            version: programs.version.tagged(),
        };
        return Err(ImageError::release(&source, error));
    }
    Ok(())
}

pub(crate) struct FetchedFiles {
    /// Only known if all files are requested.
    version: Option<String>,
    pub(crate) paths: FilePaths,
}

/// All files of a release.
#[derive(Debug)]
pub(crate) struct FetchedRelease {
    /// `v1.36.3`.
    pub(crate) version: String,
    pub(crate) paths: FilePaths,
}

/// Stores files in subfolders of `dir`.
pub(crate) struct Fetcher<'a> {
    pub(crate) dir: &'a Path,
    pub(crate) local_files: LocalFiles,
    /// Only needed if the source is a node image.
    pub(crate) engine: Option<&'a dyn ContainerEngine>,
    pub(crate) stop: &'a Stop,
    pub(crate) on_progress: &'a OnProgress<'a>,
}

impl Fetcher<'_> {
    /// Gets all files of a release, and its version, into a subfolder.
    pub(crate) async fn fetch_release(
        &self,
        source: &ReleaseSource,
        subfolder: &str,
    ) -> Result<FetchedRelease, ImageError> {
        let FetchedFiles { version, paths } = self
            .fetch_files(source, RequestedFiles::All, subfolder)
            .await?;
        match version {
            Some(version) => Ok(FetchedRelease { version, paths }),
            None => Err(ImageError::release(source, ReleaseError::NoVersion)),
        }
    }

    /// Gets the requested files from any kind of source into a subfolder, which is created if necessary.
    pub(crate) async fn fetch_files(
        &self,
        source: &ReleaseSource,
        requested: RequestedFiles,
        subfolder: &str,
    ) -> Result<FetchedFiles, ImageError> {
        let dir = self.dir.join(subfolder);
        create_dirs(&dir)?;

        match source {
            ReleaseSource::Image(image) => self.fetch_from_image(image, requested, &dir).await,
            _ => self.locate_and_store(source, requested, &dir).await,
        }
    }

    /// Gets the requested files from a server or a local path into `dir`.
    async fn locate_and_store(
        &self,
        source: &ReleaseSource,
        requested: RequestedFiles,
        dir: &Path,
    ) -> Result<FetchedFiles, ImageError> {
        let result = tokio::select! {
            biased;
            () = self.stop.soft.cancelled() => return Err(ImageError::stopped(format!("find {source}"))),
            result = locate(source, requested) => result,
        };
        let located = result.map_err(|error| ImageError::release(source, error))?;

        let store = FileStore {
            destination_dir: dir,
            local_files: self.local_files,
            retry_pauses: &RETRY_PAUSES,
            stop: self.stop,
            on_progress: self.on_progress,
        };
        let paths = store.store_all(&located).await?;
        Ok(FetchedFiles {
            version: located.version.as_ref().map(Version::tagged),
            paths,
        })
    }

    /// Extracts the requested files from a node image into `dir`. If they include the version file, the result also
    /// has the version of Kubernetes.
    async fn fetch_from_image(
        &self,
        image: &str,
        requested: RequestedFiles,
        dir: &Path,
    ) -> Result<FetchedFiles, ImageError> {
        let Some(engine) = self.engine else {
            return Err(ImageError::release(image, ReleaseError::ImageWithoutEngine));
        };
        let session = Session {
            engine,
            stop: self.stop,
            on_progress: self.on_progress,
        };
        let mut paths = extract_files(session, image, requested, dir).await?;

        let version = match paths.get(VERSION_FILE) {
            Some(path) => {
                let text = fs::read_to_string(path).path_context("read", dir)?;
                Some(text.trim().to_owned())
            }
            None => None,
        };

        // `UseInPlace` means that the files go into another image. That build would install the version file as a
        // program, so leave it out.
        if self.local_files == LocalFiles::UseInPlace {
            paths.remove(VERSION_FILE);
        }
        Ok(FetchedFiles { version, paths })
    }
}
