//! The user's files that the pods need, as one archive.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use sha2::{Digest, Sha256};
use tempfile::NamedTempFile;

use super::error::PodsError;
use joinder_system::file::resolve_parent_components;

pub(super) struct Inputs {
    /// A compressed archive in which each file is named after its absolute path.
    pub(super) archive: NamedTempFile,
    /// A hash that changes whenever the names or the contents of the files do.
    pub(super) digest: String,
}

impl Inputs {
    /// Packs these files and folders into a temporary archive. Relative paths are resolved against `current_dir`.
    pub(super) fn pack(paths: &[PathBuf], current_dir: &Path) -> Result<Self, PodsError> {
        let temp_dir = std::env::temp_dir();
        let archive = NamedTempFile::new().map_err(PodsError::file(&temp_dir))?;
        let mut builder = tar::Builder::new(GzEncoder::new(archive.as_file(), Compression::fast()));
        // Without times and owners in the headers, the same files always give the same digest.
        builder.mode(tar::HeaderMode::Deterministic);
        // Links inside a folder stay links.
        builder.follow_symlinks(false);

        let sorted_unique_paths: BTreeSet<&PathBuf> = paths.iter().collect();
        for path in sorted_unique_paths {
            append(&mut builder, path, current_dir).map_err(PodsError::file(path))?;
        }
        builder
            .into_inner()
            .and_then(GzEncoder::finish)
            .map_err(PodsError::file(&temp_dir))?;

        let digest = digest_of(archive.path()).map_err(PodsError::file(&temp_dir))?;
        Ok(Self { archive, digest })
    }
}

/// Appends a file, or a folder with all its contents, to the archive. If `path` is a link, its target is packed under
/// the name of the link.
fn append(
    builder: &mut tar::Builder<impl io::Write>,
    path: &Path,
    current_dir: &Path,
) -> io::Result<()> {
    let source = current_dir.join(path).canonicalize()?;
    let name = name_in_archive(&current_dir.join(path));
    if source.is_dir() {
        builder.append_dir_all(name, &source)
    } else {
        builder.append_path_with_name(&source, name)
    }
}

/// Turns an absolute path into the name of an archive entry, by dropping the leading `/` and resolving each `..`.
fn name_in_archive(absolute_path: &Path) -> PathBuf {
    let resolved = resolve_parent_components(absolute_path);
    resolved.components().skip(1).collect()
}

fn digest_of(path: &Path) -> io::Result<String> {
    let mut hasher = Sha256::new();
    io::copy(&mut File::open(path)?, &mut hasher)?;
    Ok(format!("{:x}", hasher.finalize()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use flate2::read::GzDecoder;

    use super::*;
    use crate::pod_folder::PodFolder;
    use crate::supervisor::point_argument_to_copy;

    #[test]
    fn a_pod_finds_files_by_the_relative_paths_and_by_the_changed_absolute_ones() {
        let home = tempfile::tempdir().unwrap();
        let current_dir = home.path().join("project");
        fs::create_dir(&current_dir).unwrap();
        let kubeadm = home.path().join("kubeadm");
        fs::write(&kubeadm, "program").unwrap();
        fs::write(home.path().join("w.yaml"), "workflow").unwrap();
        let flag = format!("--kubeadm={}", kubeadm.display());

        let sent = ["../w.yaml".into(), kubeadm];

        let inputs = Inputs::pack(&sent, &current_dir).unwrap();

        let pod = PodFolder(home.path().join("pod"));
        let mut archive = tar::Archive::new(GzDecoder::new(inputs.archive.reopen().unwrap()));
        archive.unpack(pod.inputs()).unwrap();
        assert_eq!(
            fs::read_to_string(pod.copy_of(home.path()).join("w.yaml")).unwrap(),
            "workflow"
        );
        let relocated = point_argument_to_copy(&flag, &sent, &pod);
        assert_ne!(relocated, flag);
        assert_eq!(
            fs::read_to_string(relocated.trim_start_matches("--kubeadm=")).unwrap(),
            "program"
        );
        let variable = format!("dir={}", home.path().display());
        assert_eq!(point_argument_to_copy(&variable, &sent, &pod), variable);
    }
}
