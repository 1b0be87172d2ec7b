//! Determines the locations of the requested files. Only labels and the version are read.

use std::path::Path;

use super::error::{ReleaseError, file_error};
use super::server_layout::{Location, artifact_location};
use super::source::{
    IMAGE_ARCHIVES, ReleaseSource, RequestedFiles, VERSION_FILE, is_image_archive,
};
use super::version_label::{download_version_file, read_version_file, resolve_label};
use crate::image::host::files::list_names;
use crate::image::version::Version;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LocatedFiles {
    /// Only if all files are requested.
    pub(super) version: Option<Version>,
    pub(super) files: Vec<LocatedFile>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LocatedFile {
    /// The name under which it is stored.
    pub(super) name: String,
    pub(super) location: Location,
}

impl LocatedFiles {
    pub(super) fn add(&mut self, name: &str, location: Location) {
        let name = name.to_owned();
        self.files.push(LocatedFile { name, location });
    }
}

/// Determines the URL or path of each requested file in a source, without getting the files themselves.
pub(super) async fn locate(
    source: &ReleaseSource,
    requested: RequestedFiles,
) -> Result<LocatedFiles, ReleaseError> {
    match source {
        ReleaseSource::Label(label) => locate_by_label(label, requested).await,
        ReleaseSource::Url(url) => locate_on_server(url, requested).await,
        ReleaseSource::Local(path) => locate_on_disk(path, requested),
        ReleaseSource::Image(_) => Err(ReleaseError::InsideImage),
    }
}

/// Locates the files on the release server or its mirror. A label is `CHANNEL/NAME`, such as `release/stable-1.36`, and
/// stands for a version in that channel.
async fn locate_by_label(
    label: &str,
    requested: RequestedFiles,
) -> Result<LocatedFiles, ReleaseError> {
    let version = resolve_label(label).await?;
    let channel = label.split('/').next().unwrap_or_default();

    let mut located = LocatedFiles::default();
    for name in requested.file_names() {
        located.add(name, artifact_location(channel, &version, name));
    }
    if requested.includes_version() {
        located.version = Some(version);
    }
    Ok(located)
}

/// Locates the files directly in a folder of an HTTP server. If the version is requested, it is downloaded from the
/// file `version` there.
async fn locate_on_server(
    folder_url: &str,
    requested: RequestedFiles,
) -> Result<LocatedFiles, ReleaseError> {
    let mut located = LocatedFiles::default();
    for name in requested.file_names() {
        located.add(name, Location::Url(format!("{folder_url}/{name}")));
    }

    if requested.includes_version() {
        let url = format!("{folder_url}/{VERSION_FILE}");
        let text = download_version_file(VERSION_FILE, &url).await?;
        located.version = Some(parse_version_file(&text)?);
    }
    Ok(located)
}

fn locate_on_disk(path: &Path, requested: RequestedFiles) -> Result<LocatedFiles, ReleaseError> {
    let metadata = path.metadata().map_err(ReleaseError::UnknownSource)?;
    if metadata.is_dir() {
        locate_in_folder(path, requested)
    } else {
        locate_single_file(path, requested)
    }
}

/// Uses a single local file as the requested program or image archive. A program is stored under its usual name,
/// whatever the file is called. Fails if the request needs several files.
fn locate_single_file(
    path: &Path,
    requested: RequestedFiles,
) -> Result<LocatedFiles, ReleaseError> {
    let file_name = path.file_name().unwrap_or_default().to_string_lossy();
    let name: &str = match requested {
        RequestedFiles::Kubeadm => "kubeadm",
        RequestedFiles::Kubelet => "kubelet",
        RequestedFiles::AnyImages => &file_name,
        _ => return Err(ReleaseError::NotAFolder),
    };

    let mut located = LocatedFiles::default();
    located.add(name, Location::Local(path.to_owned()));
    Ok(located)
}

/// Locates the requested files in a local folder, which must have all of them. For a whole release, its version is read
/// too, and further image archives in the folder are included.
fn locate_in_folder(dir: &Path, requested: RequestedFiles) -> Result<LocatedFiles, ReleaseError> {
    let mut names = required_names(dir, requested)?;
    check_complete(dir, &names, requested)?;

    let mut located = LocatedFiles::default();
    if requested == RequestedFiles::All {
        located.version = Some(read_version_in_folder(dir)?);
        names.extend(list_further_image_archives(dir)?);
    }

    for name in names {
        located.add(&name, Location::Local(dir.join(&name)));
    }
    Ok(located)
}

fn read_version_in_folder(dir: &Path) -> Result<Version, ReleaseError> {
    let text =
        read_version_file(&dir.join(VERSION_FILE)).map_err(file_error(Path::new(VERSION_FILE)))?;
    parse_version_file(&text)
}

/// The image archives in a folder that are not part of a release. A folder that was extracted from a node image has
/// some, such as those of CoreDNS and pause.
fn list_further_image_archives(dir: &Path) -> Result<Vec<String>, ReleaseError> {
    let mut names = list_image_archives(dir)?;
    names.retain(|name| !IMAGE_ARCHIVES.contains(&name.as_str()));
    Ok(names)
}

/// Returns the names of the files to take from a folder. For [`RequestedFiles::AnyImages`], these are all image
/// archives in the folder. Every other request has a fixed list of names.
fn required_names(dir: &Path, requested: RequestedFiles) -> Result<Vec<String>, ReleaseError> {
    if requested == RequestedFiles::AnyImages {
        let archives = list_image_archives(dir)?;
        if archives.is_empty() {
            return Err(ReleaseError::NoArchives);
        }
        return Ok(archives);
    }

    let names = requested.file_names();
    Ok(names.into_iter().map(str::to_owned).collect())
}

/// Checks that the folder has all files in `names`, and the version file if that is requested. The error lists every
/// missing file.
fn check_complete(
    dir: &Path,
    names: &[String],
    requested: RequestedFiles,
) -> Result<(), ReleaseError> {
    let mut missing = names.to_vec();
    if requested.includes_version() {
        missing.push(VERSION_FILE.to_owned());
    }
    missing.retain(|name| !dir.join(name).is_file());

    if missing.is_empty() {
        Ok(())
    } else {
        Err(ReleaseError::MissingFiles(missing))
    }
}

fn list_image_archives(dir: &Path) -> Result<Vec<String>, ReleaseError> {
    let mut names = list_names(dir).map_err(ReleaseError::UnreadableFolder)?;
    names.retain(|name| is_image_archive(name) && dir.join(name).is_file());
    names.sort();
    Ok(names)
}

fn parse_version_file(text: &str) -> Result<Version, ReleaseError> {
    let text = text.trim();
    Version::try_parse(text).ok_or_else(|| ReleaseError::InvalidVersionFile(text.to_owned()))
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;
    use crate::image::host;

    fn folder_with(names: &[&str]) -> TempDir {
        let dir = tempfile::tempdir().unwrap();
        for &name in names {
            let contents = if name == VERSION_FILE {
                "v1.37.2\n"
            } else {
                name
            };
            std::fs::write(dir.path().join(name), contents).unwrap();
        }
        dir
    }

    fn located_names(path: &Path, requested: RequestedFiles) -> Vec<String> {
        let located = locate_on_disk(path, requested).unwrap();
        located.files.into_iter().map(|file| file.name).collect()
    }

    fn locate_error(path: &Path, requested: RequestedFiles) -> String {
        locate_on_disk(path, requested).unwrap_err().to_string()
    }

    #[test]
    fn a_complete_folder_gives_the_requested_files() {
        let mut names = RequestedFiles::All.file_names();
        names.extend(["version", "other.tar", "README"]);
        let dir = folder_with(&names);

        let release = locate_on_disk(dir.path(), RequestedFiles::All).unwrap();
        assert_eq!(release.version.unwrap().tagged(), "v1.37.2");
        assert_eq!(release.files.len(), 8, "the further image too");

        let images = locate_on_disk(dir.path(), RequestedFiles::AnyImages).unwrap();
        assert_eq!(images.version, None);
        assert_eq!(images.files.len(), 5);
        assert_eq!(images.files[4].name, "other.tar");

        assert_eq!(
            located_names(dir.path(), RequestedFiles::Kubelet),
            ["kubelet"]
        );
    }

    #[test]
    fn the_error_names_what_a_folder_lacks() {
        let incomplete = folder_with(&["kubeadm", "kube-proxy.tar"]);
        let error = locate_error(incomplete.path(), RequestedFiles::All);
        assert!(
            error.contains("it has no kubelet, kubectl, kube-apiserver.tar,"),
            "{error}"
        );
        assert!(error.ends_with("kube-scheduler.tar, version"), "{error}");

        let without_images = folder_with(&["version", "x"]);
        assert!(
            locate_error(without_images.path(), RequestedFiles::AnyImages).contains("no *.tar")
        );

        let nowhere = without_images.path().join("nowhere");
        assert!(locate_error(&nowhere, RequestedFiles::Kubeadm).contains("No such file"));
    }

    #[test]
    fn a_single_file_is_what_is_asked_for_but_never_a_release() {
        let dir = folder_with(&["mine", "some.tar"]);
        let program = dir.path().join("mine");
        let archive = dir.path().join("some.tar");

        assert_eq!(
            located_names(&program, RequestedFiles::Kubeadm),
            ["kubeadm"]
        );
        assert_eq!(
            located_names(&archive, RequestedFiles::AnyImages),
            ["some.tar"]
        );
        assert!(locate_error(&program, RequestedFiles::All).contains("a directory is needed"));
    }

    #[tokio::test]
    async fn versions_lead_into_the_layout_of_releases() {
        let source = "v1.38.0-alpha.0+ab".parse().unwrap();

        let located = locate(&source, RequestedFiles::Kubeadm).await.unwrap();

        let Location::Url(url) = &located.files[0].location else {
            panic!("{located:?}");
        };
        let path = format!(
            "/ci/v1.38.0-alpha.0+ab/bin/linux/{}/kubeadm",
            host::host_arch()
        );
        assert!(url.ends_with(&path), "{url}");
    }
}
