//! What a user wants in a variant of a node image.

use std::path::PathBuf;
use std::str::FromStr;

use thiserror::Error;

use crate::image::release::ReleaseSource;

/// Anything not given stays as in the base image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VariantRequest {
    /// Name of the new image.
    pub name: String,
    pub base_image: String,
    /// The release that nodes start with: programs, images, version.
    pub init_release: Option<ReleaseSource>,
    pub upgrade_release: Option<ReleaseSource>,
    pub kubeadm: Option<ReleaseSource>,
    pub kubelet: Option<ReleaseSource>,
    pub extra_images: Vec<ReleaseSource>,
    /// Whether to pull the images that kubeadm needs in addition to those of Kubernetes.
    pub pulls_additional_images: bool,
    pub copied_paths: Vec<CopiedPath>,
}

/// A local file or folder that is copied into the image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedPath {
    pub(crate) source: PathBuf,
    /// An absolute path in the image. If it is an existing folder, the file goes into it, as with `cp -r`.
    pub(crate) destination: String,
}

#[derive(Debug, Error, PartialEq, Eq)]
pub enum CopiedPathError {
    #[error("write it as SRC:DEST, with exactly one colon")]
    Malformed,
    #[error("{0:?} is not an absolute path")]
    InvalidDestination(String),
}

impl FromStr for CopiedPath {
    type Err = CopiedPathError;

    /// Parses `SOURCE:DESTINATION`, such as `./audit.yaml:/etc/kubernetes`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (source, destination) = text.split_once(':').ok_or(CopiedPathError::Malformed)?;
        if source.is_empty() || destination.contains(':') {
            return Err(CopiedPathError::Malformed);
        }

        if !is_valid_destination(destination) {
            return Err(CopiedPathError::InvalidDestination(destination.to_owned()));
        }

        Ok(Self {
            source: source.into(),
            destination: destination.to_owned(),
        })
    }
}

/// A destination must be absolute and without `..`. It must be a single line, because a script reads destinations line
/// by line.
fn is_valid_destination(path: &str) -> bool {
    let has_parent_part = path.split('/').any(|part| part == "..");
    path.starts_with('/') && !has_parent_part && !path.contains('\n')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copied_path_has_exactly_one_colon_and_an_absolute_destination() {
        let expected = CopiedPath {
            source: "./a".into(),
            destination: "/etc/b".into(),
        };
        assert_eq!("./a:/etc/b".parse(), Ok(expected));

        for invalid in ["a", "a:b", "a:/b:c", ":/b", "a:", "a:/b/../c"] {
            assert!(invalid.parse::<CopiedPath>().is_err(), "{invalid}");
        }
    }
}
