//! Downloads or copies located files into a folder, and verifies their checksums. A file is stored completely or not at all.

use std::fmt;
use std::fs::{File, Permissions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tempfile::NamedTempFile;
use tokio::task::spawn_blocking;

use super::error::{ReleaseError, file_error};
use super::http::{self, HttpError, without_credentials};
use super::locate::LocatedFiles;
use super::server_layout::{Location, mirror_hint};
use super::source::{FilePaths, VERSION_FILE};
use crate::image::checksum::{Algorithm, Checksum, hex_digest};
use crate::image::error::{ImageError, PathContext, check_not_stopped};
use crate::image::host::binaries::KUBERNETES_BINARIES;
use crate::image::session::OnProgress;
use joinder_system::file::{open_regular, write_atomic};
use joinder_system::stop::Stop;
use joinder_system::wait::pause;

/// Pauses between attempts after transient errors. A status such as 404 is not retried.
pub(super) const RETRY_PAUSES: [Duration; 3] = [
    Duration::from_millis(500),
    Duration::from_secs(1),
    Duration::from_secs(2),
];
const MAX_CHECKSUM_FILE_BYTES: u64 = 4096;

/// What to do with files that are on this machine already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LocalFiles {
    Copy,
    UseInPlace,
}

/// How a file was checked.
#[derive(Clone, Copy, Debug)]
enum Verification {
    NoChecksum,
    Verified(Algorithm),
    /// The destination had the right contents, so nothing was downloaded.
    AlreadyPresent(Algorithm),
}

impl fmt::Display for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoChecksum => f.write_str("no checksum available"),
            Self::Verified(algorithm) => write!(f, "{algorithm} verified"),
            Self::AlreadyPresent(algorithm) => write!(f, "there already, {algorithm} verified"),
        }
    }
}

/// Puts files into one folder.
pub(super) struct FileStore<'a> {
    pub(super) destination_dir: &'a Path,
    pub(super) local_files: LocalFiles,
    pub(super) retry_pauses: &'a [Duration],
    pub(super) stop: &'a Stop,
    pub(super) on_progress: &'a OnProgress<'a>,
}

impl FileStore<'_> {
    /// Downloads or copies each of the located files, and returns the paths at which they are now.
    pub(super) async fn store_all(&self, located: &LocatedFiles) -> Result<FilePaths, ImageError> {
        let mut paths = FilePaths::new();
        for file in &located.files {
            let name = &file.name;
            check_not_stopped(self.stop, &format!("get {name}"))?;

            let path = match &file.location {
                Location::Url(url) => self.store_remote_file(name, url).await?,
                Location::Local(source) => self.store_local_file(name, source).await?,
            };
            paths.insert(name.clone(), path);
        }

        // With a version file, the folder of copies can itself be used as the source of a release.
        if self.local_files == LocalFiles::Copy
            && let Some(version) = &located.version
        {
            let path = self.destination_dir.join(VERSION_FILE);
            write_atomic(&path, version.tagged().as_bytes(), 0o644).path_context("write", &path)?;
        }
        Ok(paths)
    }

    /// Downloads one file into the destination folder, unless a stop is requested first, and returns its path.
    async fn store_remote_file(&self, name: &str, url: &str) -> Result<PathBuf, ImageError> {
        let destination = self.destination_dir.join(name);
        let result = tokio::select! {
            biased;
            () = self.stop.soft.cancelled() => return Err(ImageError::stopped(format!("get {name}"))),
            result = self.download_and_verify(url, &destination) => result,
        };
        let verification = result.map_err(|error| ImageError::release(name, error))?;

        let url = without_credentials(url);
        (self.on_progress)(&format!("{name}: {url}, {verification}"));
        Ok(destination)
    }

    /// Verifies a file of this machine and, unless it is used in place, copies it into the destination folder. Returns
    /// the path to use.
    async fn store_local_file(&self, name: &str, source: &Path) -> Result<PathBuf, ImageError> {
        let destination = match self.local_files {
            LocalFiles::Copy => self.destination_dir.join(name),
            // `verify_and_copy` does not copy a file onto itself.
            LocalFiles::UseInPlace => source.to_owned(),
        };

        let task = spawn_blocking({
            let source = source.to_owned();
            let destination = destination.clone();
            move || verify_and_copy(&source, &destination)
        });
        let result = task.await.map_err(ImageError::Thread)?;
        let verification = result.map_err(|error| ImageError::release(name, error))?;

        (self.on_progress)(&format!("{name}: {}, {verification}", source.display()));
        Ok(destination)
    }

    /// Downloads a file to `destination`, and compares it with the checksum that is published next to it, if there is one.
    /// Nothing is downloaded if the destination already has that checksum.
    async fn download_and_verify(
        &self,
        url: &str,
        destination: &Path,
    ) -> Result<Verification, ReleaseError> {
        let checksum = self.download_checksum(url).await?;
        if let Some(checksum) = &checksum
            && has_checksum(destination, checksum).await?
        {
            return Ok(Verification::AlreadyPresent(checksum.algorithm));
        }

        let algorithm = match &checksum {
            Some(checksum) => checksum.algorithm,
            // Without a checksum, the digest is never compared, so any algorithm will do.
            None => Algorithm::Sha256,
        };
        let download = self
            .download_with_retries(url, algorithm, destination)
            .await?;

        let verification = match checksum {
            Some(checksum) => {
                checksum.verify(&without_credentials(url), &download.digest)?;
                Verification::Verified(algorithm)
            }
            None => Verification::NoChecksum,
        };
        move_into_place(download.file, destination).map_err(file_error(destination))?;
        Ok(verification)
    }

    /// Downloads a URL into a temporary file next to `destination`, and hashes it with `algorithm`. Starts over after
    /// transient errors.
    async fn download_with_retries(
        &self,
        url: &str,
        algorithm: Algorithm,
        destination: &Path,
    ) -> Result<Download, ReleaseError> {
        let mut file = temporary_file_next_to(destination).map_err(file_error(destination))?;
        let mut retries = self.retries();
        loop {
            // Discard what an earlier attempt has written.
            truncate(file.as_file_mut()).map_err(file_error(destination))?;
            match download_and_hash(url, &mut file, algorithm).await {
                Ok(digest) => return Ok(Download { file, digest }),
                Err(error) => retries.pause_or_give_up(error, url).await?,
            }
        }
    }

    /// Downloads the checksum that is published next to a file, as `FILE.sha256` or `FILE.sha512`. `None` if the server
    /// has neither.
    async fn download_checksum(&self, file_url: &str) -> Result<Option<Checksum>, ReleaseError> {
        for algorithm in Algorithm::ALL {
            let url = format!("{file_url}{}", algorithm.file_suffix());
            if let Some(text) = self.download_optional_text(&url).await? {
                let checksum = Checksum::parse(algorithm, &without_credentials(&url), &text)?;
                return Ok(Some(checksum));
            }
        }
        Ok(None)
    }

    /// Downloads a text file, with retries. `None` if the server answers that it does not have the file.
    async fn download_optional_text(&self, url: &str) -> Result<Option<String>, ReleaseError> {
        let mut retries = self.retries();
        loop {
            match http::get_text(url).await {
                Ok(text) => return Ok(Some(text)),
                Err(error) if error.is_file_unavailable() => return Ok(None),
                Err(error) => retries.pause_or_give_up(error, url).await?,
            }
        }
    }

    fn retries(&self) -> Retries<'_> {
        Retries {
            remaining_pauses: self.retry_pauses.iter(),
            stop: self.stop,
        }
    }
}

/// The attempts that are left for one request.
struct Retries<'a> {
    remaining_pauses: std::slice::Iter<'a, Duration>,
    stop: &'a Stop,
}

impl Retries<'_> {
    /// Decides what follows a failed download of `url`. If the `error` is transient and a retry is left, this waits and
    /// returns `Ok`, which tells the caller to try again. Otherwise it returns the error.
    async fn pause_or_give_up(&mut self, error: HttpError, url: &str) -> Result<(), ReleaseError> {
        if !error.is_transient() {
            return Err(download_error(error, url));
        }
        // There is one pause for each retry.
        let Some(&duration) = self.remaining_pauses.next() else {
            return Err(download_error(error, url));
        };

        // A stop cuts the pause short. It need not be reported here, because it also cancels the whole download.
        let _ = pause("the next try", duration, &self.stop.soft).await;
        Ok(())
    }
}

/// The error for a download that has finally failed. If the server could not be reached, it suggests using a mirror.
fn download_error(source: HttpError, url: &str) -> ReleaseError {
    let hint = if source.is_connection_problem() {
        mirror_hint(url)
    } else {
        String::new()
    };
    ReleaseError::FileDownload { source, hint }
}

/// A file that was downloaded completely, but is not at its destination yet.
struct Download {
    file: NamedTempFile,
    /// In hexadecimal.
    digest: String,
}

/// Downloads a URL into `file`, and returns the digest of what was written, in hexadecimal.
async fn download_and_hash(
    url: &str,
    file: &mut NamedTempFile,
    algorithm: Algorithm,
) -> Result<String, HttpError> {
    let mut hasher = algorithm.hasher();
    http::download(url, |chunk| {
        hasher.update(chunk);
        file.write_all(chunk)
    })
    .await?;

    Ok(hex_digest(hasher))
}

/// Whether the file at `path` has this checksum. `false` also if the file is missing or cannot be read.
async fn has_checksum(path: &Path, checksum: &Checksum) -> Result<bool, ReleaseError> {
    if !path.is_file() {
        return Ok(false);
    }

    let algorithm = checksum.algorithm;
    let path = path.to_owned();
    let digest = spawn_blocking(move || algorithm.hash_file(&path)).await?;
    Ok(digest.is_ok_and(|digest| checksum.matches(&digest)))
}

/// Compares a local file with the checksum file next to it, if there is one. Then copies it to `destination`, unless
/// that is the same file.
fn verify_and_copy(source: &Path, destination: &Path) -> Result<Verification, ReleaseError> {
    let checksum = read_local_checksum(source)?;
    // Open it in any case, so that a missing or irregular file is an error even without a checksum or a copy.
    let mut file = open_regular(source).map_err(file_error(source))?;

    let verification = match checksum {
        Some(checksum) => verify_local_file(source, &checksum)?,
        None => Verification::NoChecksum,
    };

    // `canonicalize` fails for a destination that does not exist yet. The source exists, since it is open.
    let is_same_file = destination.canonicalize().ok() == source.canonicalize().ok();
    if !is_same_file {
        copy_atomically(&mut file, destination).map_err(file_error(destination))?;
    }
    Ok(verification)
}

fn verify_local_file(path: &Path, checksum: &Checksum) -> Result<Verification, ReleaseError> {
    let digest = checksum
        .algorithm
        .hash_file(path)
        .map_err(file_error(path))?;
    checksum.verify(&path.display().to_string(), &digest)?;
    Ok(Verification::Verified(checksum.algorithm))
}

/// Reads the checksum next to a local file, from `FILE.sha256` or `FILE.sha512`. `None` if neither exists.
fn read_local_checksum(file: &Path) -> Result<Option<Checksum>, ReleaseError> {
    for algorithm in Algorithm::ALL {
        let checksum_file = format!("{}{}", file.display(), algorithm.file_suffix());
        let path = Path::new(&checksum_file);
        if !path.exists() {
            continue;
        }

        let reader = open_regular(path).map_err(file_error(path))?;
        let text =
            io::read_to_string(reader.take(MAX_CHECKSUM_FILE_BYTES)).map_err(file_error(path))?;
        return Ok(Some(Checksum::parse(algorithm, &checksum_file, &text)?));
    }
    Ok(None)
}

fn copy_atomically(source: &mut File, destination: &Path) -> io::Result<()> {
    let mut copy = temporary_file_next_to(destination)?;
    io::copy(source, &mut copy)?;
    move_into_place(copy, destination)
}

pub(super) fn temporary_file_next_to(path: &Path) -> io::Result<NamedTempFile> {
    let dir = path.parent().unwrap_or(Path::new("."));
    tempfile::Builder::new()
        .prefix(".joinder-")
        .tempfile_in(dir)
}

fn truncate(file: &mut File) -> io::Result<()> {
    file.set_len(0)?;
    file.rewind()
}

/// Renames a finished temporary file to `destination`. It becomes executable if it has the name of one of Kubernetes'
/// programs.
fn move_into_place(file: NamedTempFile, destination: &Path) -> io::Result<()> {
    let is_program = KUBERNETES_BINARIES
        .required
        .iter()
        .any(|name| destination.ends_with(name));
    let mode = if is_program { 0o755 } else { 0o644 };

    file.as_file()
        .set_permissions(Permissions::from_mode(mode))?;
    file.persist(destination)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Mutex;

    use sha2::{Digest, Sha256};

    use super::*;
    use crate::image::host::files::list_names;
    use crate::image::release::test_server::{TestServer, ok, status, truncated};

    /// Stores one file without pauses between attempts, and returns the progress messages.
    async fn store(
        name: &str,
        location: Location,
        dir: &Path,
        local_files: LocalFiles,
    ) -> Result<Vec<String>, ImageError> {
        let mut located = LocatedFiles::default();
        located.add(name, location);
        let messages = Mutex::new(Vec::new());

        let store = FileStore {
            destination_dir: dir,
            local_files,
            retry_pauses: &[Duration::ZERO; 3],
            stop: &Stop::new(),
            on_progress: &|line| messages.lock().unwrap().push(line.to_owned()),
        };
        store.store_all(&located).await?;

        Ok(messages.lock().unwrap().clone())
    }

    async fn download_kubeadm(server: &TestServer, dir: &Path) -> Result<Vec<String>, ImageError> {
        let location = Location::Url(server.url("/kubeadm"));
        store("kubeadm", location, dir, LocalFiles::Copy).await
    }

    async fn download_error(server: &TestServer, dir: &Path) -> String {
        download_kubeadm(server, dir).await.unwrap_err().to_string()
    }

    fn sha256(contents: &str) -> String {
        format!("{:x}", Sha256::digest(contents))
    }

    #[tokio::test]
    async fn a_file_gets_its_mode_and_is_only_downloaded_again_if_it_differs() {
        let server = TestServer::start(vec![
            ("/kubeadm", vec![ok("program")]),
            ("/kubeadm.sha256", vec![ok(&sha256("program"))]),
        ])
        .await;
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("kubeadm");

        let messages = download_kubeadm(&server, dir.path()).await.unwrap();
        let url = server.url("/kubeadm");
        assert_eq!(messages, [format!("kubeadm: {url}, SHA-256 verified")]);
        assert_eq!(fs::read_to_string(&path).unwrap(), "program");
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o755);

        let messages = download_kubeadm(&server, dir.path()).await.unwrap();
        assert!(messages.concat().contains("there already"));
        assert_eq!(server.request_count("/kubeadm"), 1);

        // the same size as the right file, which is all that kinder checks
        fs::write(&path, "PROGRAM").unwrap();
        download_kubeadm(&server, dir.path()).await.unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "program");
        assert_eq!(server.request_count("/kubeadm"), 2);
        assert_eq!(list_names(dir.path()).unwrap(), ["kubeadm"]);
    }

    #[tokio::test]
    async fn a_wrong_checksum_is_reported_and_nothing_is_stored() {
        let expected = sha256("program");
        let server = TestServer::start(vec![
            ("/kubeadm", vec![ok("other")]),
            ("/kubeadm.sha256", vec![ok(&expected)]),
        ])
        .await;
        let dir = tempfile::tempdir().unwrap();

        let error = download_error(&server, dir.path()).await;

        assert!(
            error.contains("cannot get kubeadm: the SHA-256 of http://127.0.0.1:"),
            "{error}"
        );
        assert!(
            error.contains(&format!("/kubeadm.sha256 says {expected}")),
            "{error}"
        );
        assert!(list_names(dir.path()).unwrap().is_empty());
        assert_eq!(
            server.request_count("/kubeadm"),
            1,
            "a retry would not help"
        );
    }

    #[tokio::test]
    async fn sha512_is_used_if_sha256_is_missing() {
        let dir = tempfile::tempdir().unwrap();

        let server = TestServer::start(vec![
            ("/kubeadm", vec![ok("abc")]),
            ("/kubeadm.sha512", vec![ok("00")]),
        ])
        .await;
        let error = download_error(&server, dir.path()).await;
        assert!(
            error.contains("kubeadm.sha512 holds no SHA-512: \"00\""),
            "{error}"
        );

        let server = TestServer::start(vec![("/kubeadm", vec![ok("abc")])]).await;
        let messages = download_kubeadm(&server, dir.path()).await.unwrap();
        assert!(messages.concat().ends_with("no checksum available"));
        assert_eq!(server.request_count("/kubeadm.sha256"), 1);
        assert_eq!(server.request_count("/kubeadm.sha512"), 1);
    }

    #[tokio::test]
    async fn a_truncated_body_is_retried() {
        let dir = tempfile::tempdir().unwrap();

        let server = TestServer::start(vec![("/kubeadm", vec![truncated("prog")])]).await;
        let error = download_error(&server, dir.path()).await;
        assert!(
            error.contains("the download ended after 4 of 100 bytes"),
            "{error}"
        );
        assert!(list_names(dir.path()).unwrap().is_empty());
        assert_eq!(server.request_count("/kubeadm"), 4);

        let server = TestServer::start(vec![
            ("/kubeadm", vec![truncated("prog"), ok("program")]),
            ("/kubeadm.sha256", vec![ok(&sha256("program"))]),
        ])
        .await;
        download_kubeadm(&server, dir.path()).await.unwrap();
        let contents = fs::read_to_string(dir.path().join("kubeadm")).unwrap();
        assert_eq!(contents, "program", "the incomplete data was discarded");
    }

    #[tokio::test]
    async fn a_missing_file_is_requested_once_and_a_server_error_is_retried() {
        let dir = tempfile::tempdir().unwrap();

        let server = TestServer::start(vec![]).await;
        let error = download_error(&server, dir.path()).await;
        assert!(error.contains("/kubeadm: status 404"), "{error}");
        assert_eq!(server.request_count("/kubeadm"), 1);

        let responses = vec![status(500), status(500), ok("program")];
        let server = TestServer::start(vec![("/kubeadm", responses)]).await;
        download_kubeadm(&server, dir.path()).await.unwrap();
        assert_eq!(server.request_count("/kubeadm"), 3);

        let server = TestServer::start(vec![("/kubeadm", vec![status(500)])]).await;
        let error = download_error(&server, dir.path()).await;
        assert!(error.contains("status 500"), "{error}");
        assert_eq!(server.request_count("/kubeadm"), 4);
    }

    #[tokio::test]
    async fn local_files_are_verified_and_then_copied_or_used_in_place() {
        let source_dir = tempfile::tempdir().unwrap();
        let dir = tempfile::tempdir().unwrap();
        let source = source_dir.path().join("kubelet");
        let checksum = format!("{}  kubelet\n", sha256("program"));
        fs::write(&source, "program").unwrap();
        fs::write(source_dir.path().join("kubelet.sha256"), checksum).unwrap();
        let location = Location::Local(source.clone());

        let result = store(
            "kubelet",
            location.clone(),
            dir.path(),
            LocalFiles::UseInPlace,
        )
        .await;
        assert!(result.unwrap().concat().ends_with("SHA-256 verified"));
        assert!(list_names(dir.path()).unwrap().is_empty());

        store("kubelet", location.clone(), dir.path(), LocalFiles::Copy)
            .await
            .unwrap();
        assert_eq!(
            fs::read_to_string(dir.path().join("kubelet")).unwrap(),
            "program"
        );

        fs::write(&source, "another").unwrap();
        let result = store("kubelet", location, dir.path(), LocalFiles::UseInPlace).await;
        let error = result.unwrap_err().to_string();
        assert!(
            error.contains("cannot get kubelet: the SHA-256 of "),
            "{error}"
        );
        assert!(error.contains("kubelet.sha256 says"), "{error}");
    }
}
