//! Collects the files for a variant of a node image, and packs them into a build context.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::layer::PERMISSION_BITS;
use super::variant_request::{CopiedPath, VariantRequest};
use crate::engine::TarBuilder;
use crate::engine::archive::error_with_path;
use crate::image::error::{ImageError, PathContext};
use crate::image::host::kubeadm::default_etcd_version;
use crate::image::release::fetch::{FetchedRelease, Fetcher};
use crate::image::release::source::{FilePaths, ReleaseSource, RequestedFiles, is_image_archive};
use crate::image::version::Version;
use joinder_system::stop::Stop;

/// The folder of the build context whose contents are copied to `/` in the image.
const IMAGE_ROOT: &str = "/files";

/// Files of this size or more are read from disk while they are sent.
const LARGE_FILE_BYTES: u64 = 1 << 20;

/// The files of releases that go into a variant, all on this machine.
#[derive(Debug, Default)]
pub(crate) struct VariantFiles {
    /// Of the release that nodes start with, `v1.36.3`.
    pub(super) kubernetes_version: Option<String>,
    programs: FilePaths,
    image_archives: Vec<PathBuf>,
    upgrade: Option<FetchedRelease>,
}

impl VariantFiles {
    /// Gets the programs and image archives of the Kubernetes release that `kubeadm init` will install, as opposed to
    /// one for a later upgrade. The result has no other files.
    pub(crate) async fn fetch_main_release(
        source: &ReleaseSource,
        fetcher: &Fetcher<'_>,
    ) -> Result<Self, ImageError> {
        let subfolder = "init";
        let release = fetcher.fetch_release(source, subfolder).await?;

        let mut files = Self {
            kubernetes_version: Some(release.version),
            ..Self::default()
        };
        for (name, path) in release.paths {
            if is_image_archive(&name) {
                files.image_archives.push(path);
            } else {
                files.programs.insert(name, path);
            }
        }
        Ok(files)
    }

    /// Gets all files that a request names: the release that nodes start with, a kubeadm and a kubelet that replace
    /// those of that release, further images, and the release for an upgrade.
    pub(super) async fn fetch(
        request: &VariantRequest,
        fetcher: &Fetcher<'_>,
    ) -> Result<Self, ImageError> {
        // Report a local path that does not exist before anything is downloaded.
        check_sources_exist(&request.copied_paths)?;

        let mut files = match &request.init_release {
            Some(source) => Self::fetch_main_release(source, fetcher).await?,
            None => Self::default(),
        };

        let programs = fetch_replacement_programs(request, fetcher).await?;
        files.programs.extend(programs);

        let image_archives = fetch_image_archives(&request.extra_images, fetcher).await?;
        files.image_archives.extend(image_archives);

        if let Some(source) = &request.upgrade_release {
            files.upgrade = Some(fetcher.fetch_release(source, "upgrade").await?);
        }
        Ok(files)
    }

    /// Asks the release's kubeadm which version of etcd it installs. Returns `None` if these files include no
    /// release, or if kubeadm's answer includes no version of etcd.
    pub(crate) async fn ask_kubeadm_for_etcd(
        &self,
        stop: &Stop,
    ) -> Result<Option<Version>, ImageError> {
        let Some(kubernetes_version) = &self.kubernetes_version else {
            return Ok(None);
        };
        let Some(kubeadm) = self.programs.get("kubeadm") else {
            return Ok(None);
        };
        default_etcd_version(kubeadm, kubernetes_version, stop).await
    }

    /// Whether [`Self::pack`] creates the folder `files`, which is copied to the image's root.
    pub(super) fn has_files_for_root(&self) -> bool {
        !self.programs.is_empty() || self.upgrade.is_some()
    }

    /// Packs the files into a Docker build context, which has the two folders `/files` and `/work`.
    pub(super) fn pack(&self, request: &VariantRequest) -> io::Result<TarBuilder> {
        let mut archive = TarBuilder::default();

        // These go into `/files`, which the build copies to the image's root as it is.
        self.add_version_and_programs(&mut archive)?;
        if let Some(upgrade) = &self.upgrade {
            add_upgrade_release(&mut archive, upgrade)?;
        }

        // `/work` is the input of a script that runs during the build. It imports the image archives into containerd,
        // and copies the user's own files to their places.
        for (index, image_archive) in self.image_archives.iter().enumerate() {
            archive.add_local_file(&format!("/work/images/{index}"), 0o644, image_archive)?;
        }
        if request.pulls_additional_images {
            // This empty file tells the script to also pull the other images that kubeadm needs, such as CoreDNS.
            archive.add_file("/work/additional", 0o644, b"")?;
        }
        add_copied_paths(&mut archive, &request.copied_paths)?;
        Ok(archive)
    }

    /// Adds the version file and the programs at the paths that they have in kind's images.
    fn add_version_and_programs(&self, archive: &mut TarBuilder) -> io::Result<()> {
        if let Some(version) = &self.kubernetes_version {
            add_version_file(archive, &format!("{IMAGE_ROOT}/kind/version"), version)?;
        }
        for (name, path) in &self.programs {
            archive.add_local_file(&format!("{IMAGE_ROOT}/usr/bin/{name}"), 0o755, path)?;
            archive.add_symlink(
                &format!("{IMAGE_ROOT}/kind/bin/{name}"),
                &format!("/usr/bin/{name}"),
            )?;
        }
        Ok(())
    }
}

fn check_sources_exist(paths: &[CopiedPath]) -> Result<(), ImageError> {
    for path in paths {
        path.source.metadata().path_context("read", &path.source)?;
    }
    Ok(())
}

/// Gets the kubeadm and the kubelet for which the request names a source of their own.
async fn fetch_replacement_programs(
    request: &VariantRequest,
    fetcher: &Fetcher<'_>,
) -> Result<FilePaths, ImageError> {
    let mut programs = FilePaths::new();
    if let Some(source) = &request.kubeadm {
        let kubeadm = fetcher
            .fetch_files(source, RequestedFiles::Kubeadm, "kubeadm")
            .await?;
        programs.extend(kubeadm.paths);
    }
    if let Some(source) = &request.kubelet {
        let kubelet = fetcher
            .fetch_files(source, RequestedFiles::Kubelet, "kubelet")
            .await?;
        programs.extend(kubelet.paths);
    }
    Ok(programs)
}

/// Gets the image archives of these sources. Each source has its own subfolder, because their files may have the same
/// names.
async fn fetch_image_archives(
    sources: &[ReleaseSource],
    fetcher: &Fetcher<'_>,
) -> Result<Vec<PathBuf>, ImageError> {
    let mut archives = Vec::new();
    for (index, source) in sources.iter().enumerate() {
        let subfolder = format!("images-{index}");
        let images = fetcher
            .fetch_files(source, RequestedFiles::AnyImages, &subfolder)
            .await?;
        archives.extend(images.paths.into_values());
    }
    Ok(archives)
}

fn add_version_file(archive: &mut TarBuilder, path: &str, version: &str) -> io::Result<()> {
    archive.add_file(path, 0o644, format!("{version}\n").as_bytes())
}

/// Adds the programs and image archives of a release to `/kinder/upgrade`, where the upgrade of a node looks for them.
fn add_upgrade_release(archive: &mut TarBuilder, release: &FetchedRelease) -> io::Result<()> {
    let version = &release.version;
    add_version_file(
        archive,
        &format!("{IMAGE_ROOT}/kinder/upgrade/version"),
        version,
    )?;

    for (name, path) in &release.paths {
        let mode = if is_image_archive(name) { 0o644 } else { 0o755 };
        archive.add_local_file(
            &format!("{IMAGE_ROOT}/kinder/upgrade/{version}/{name}"),
            mode,
            path,
        )?;
    }
    Ok(())
}

/// Adds the files and folders that the user wants copied into the image.
///
/// The Nth path, counted from 1, goes into the folder `work/paths/N`, and its destination becomes line N of the file
/// `work/destinations`. The build's helper script later copies each path to its destination.
fn add_copied_paths(archive: &mut TarBuilder, paths: &[CopiedPath]) -> io::Result<()> {
    let mut destinations = String::new();
    for (number, path) in (1..).zip(paths) {
        destinations.push_str(&path.destination);
        destinations.push('\n');

        let resolved = path.source.canonicalize()?;
        let name = name_of_copy(&path.source, &resolved);
        add_recursively(archive, &resolved, &format!("/work/paths/{number}/{name}"))?;
    }

    archive.add_file("/work/destinations", 0o644, destinations.as_bytes())
}

/// A copy keeps the name that the user wrote, even if that is a link to another name. A path such as `.` only has a
/// name once it is resolved, and `/` has no name at all.
fn name_of_copy(as_written: &Path, resolved: &Path) -> String {
    match as_written.file_name().or(resolved.file_name()) {
        Some(name) => name.to_string_lossy().into_owned(),
        None => "files".to_owned(),
    }
}

/// Adds the local file, link or folder `source` to the archive. Links are not followed.
fn add_recursively(
    archive: &mut TarBuilder,
    source: &Path,
    path_in_archive: &str,
) -> io::Result<()> {
    let metadata = source
        .symlink_metadata()
        .map_err(|error| error_with_path(&error, source))?;

    if metadata.is_dir() {
        add_dir_contents(archive, source, path_in_archive)
    } else if metadata.is_symlink() {
        archive.add_symlink(path_in_archive, &source.read_link()?.to_string_lossy())
    } else if metadata.is_file() {
        add_regular_file(archive, source, &metadata, path_in_archive)
    } else {
        let error = io::Error::new(
            io::ErrorKind::InvalidInput,
            "it is neither a file nor a directory",
        );
        Err(error_with_path(&error, source))
    }
}

/// Adds everything in the local folder `dir` to the archive, below `path_in_archive`.
fn add_dir_contents(archive: &mut TarBuilder, dir: &Path, path_in_archive: &str) -> io::Result<()> {
    let entries = dir
        .read_dir()
        .map_err(|error| error_with_path(&error, dir))?;
    for entry in entries {
        let entry = entry?;
        let child_in_archive = format!("{path_in_archive}/{}", entry.file_name().to_string_lossy());
        add_recursively(archive, &entry.path(), &child_in_archive)?;
    }
    Ok(())
}

/// Adds a local file with its mode. A small file is read into memory now. A large one is only opened, and is read
/// while the archive is sent.
fn add_regular_file(
    archive: &mut TarBuilder,
    source: &Path,
    metadata: &fs::Metadata,
    path_in_archive: &str,
) -> io::Result<()> {
    let mode = metadata.permissions().mode() & PERMISSION_BITS;
    if metadata.len() >= LARGE_FILE_BYTES {
        return archive.add_local_file(path_in_archive, mode, source);
    }

    let bytes = fs::read(source).map_err(|error| error_with_path(&error, source))?;
    archive.add_file(path_in_archive, mode, &bytes)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::image::release::fetch::LocalFiles;

    /// Writes a release into a new folder, and returns the request for an upgrade to it.
    pub(crate) fn upgrade_request(dir: &Path) -> VariantRequest {
        fs::create_dir_all(dir).unwrap();
        for name in [
            "kubeadm",
            "kubelet",
            "kubectl",
            "kube-apiserver.tar",
            "kube-controller-manager.tar",
            "kube-scheduler.tar",
            "kube-proxy.tar",
        ] {
            fs::write(dir.join(name), name).unwrap();
        }
        fs::write(dir.join("version"), "v1.37.2").unwrap();

        VariantRequest {
            name: "a/variant".into(),
            base_image: "base".into(),
            upgrade_release: Some(ReleaseSource::Local(dir.to_owned())),
            ..VariantRequest::default()
        }
    }

    /// A line for each file and link in the build context: path, mode, and the target of a link.
    async fn describe_context(request: &VariantRequest, dir: &Path) -> Vec<String> {
        let fetcher = Fetcher {
            dir,
            local_files: LocalFiles::UseInPlace,
            engine: None,
            stop: &Stop::new(),
            on_progress: &|_| {},
        };
        let files = VariantFiles::fetch(request, &fetcher).await.unwrap();
        let archive = files.pack(request).unwrap();
        let tar = archive.finish().unwrap().into_bytes().unwrap();

        let mut lines = Vec::new();
        for entry in tar::Archive::new(&tar[..]).entries().unwrap() {
            let entry = entry.unwrap();
            if entry.header().entry_type().is_dir() {
                continue;
            }
            let mode = entry.header().mode().unwrap();
            let line = format!("{} {mode:o}", entry.path().unwrap().display());
            lines.push(match entry.link_name().unwrap() {
                Some(target) => format!("{line} -> {}", target.display()),
                None => line,
            });
        }
        lines
    }

    #[tokio::test]
    async fn files_are_where_kinder_has_them_and_a_single_program_replaces_that_of_the_release() {
        let dir = tempfile::tempdir().unwrap();
        let custom_kubelet = dir.path().join("custom");
        fs::write(&custom_kubelet, "custom").unwrap();
        let mut request = upgrade_request(&dir.path().join("up"));
        request.init_release.clone_from(&request.upgrade_release);
        request.kubelet = Some(ReleaseSource::Local(custom_kubelet));
        request.pulls_additional_images = true;

        let lines = describe_context(&request, dir.path()).await;

        for expected in [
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
            let count = lines.iter().filter(|line| *line == expected).count();
            assert_eq!(count, 1, "{expected}: {lines:#?}");
        }
        assert!(
            !lines.iter().any(|line| line.contains("images/4")),
            "{lines:#?}"
        );
    }

    #[tokio::test]
    async fn paths_keep_their_names_modes_and_links() {
        let dir = tempfile::tempdir().unwrap();
        let tree = dir.path().join("tree");
        fs::create_dir_all(tree.join("sub")).unwrap();
        fs::write(tree.join("sub/a.conf"), "x").unwrap();
        fs::set_permissions(tree.join("sub/a.conf"), fs::Permissions::from_mode(0o640)).unwrap();
        std::os::unix::fs::symlink("a.conf", tree.join("sub/link")).unwrap();

        let mut request = VariantRequest::default();
        for source in ["sub/a.conf", "sub/link", ""] {
            request.copied_paths.push(CopiedPath {
                source: tree.join(source),
                destination: "/etc".into(),
            });
        }
        let mut lines = describe_context(&request, dir.path()).await;
        lines.sort();

        let expected = [
            "work/destinations 644",
            "work/paths/1/a.conf 640",
            "work/paths/2/link 640",
            "work/paths/3/tree/sub/a.conf 640",
            "work/paths/3/tree/sub/link 777 -> a.conf",
        ];
        assert_eq!(lines, expected);
    }
}
