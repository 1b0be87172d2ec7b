//! etcd from this machine's Debian packages.
//!
//! Its programs need shared libraries. These are copied from this machine, which has the same release of Debian.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::component::ETCD_PROGRAMS;
use super::libraries::{copy_between_roots, libraries_in_ldd_output};
use crate::image::error::{ImageError, PathContext};
use crate::image::host::command::HostCommand;
use crate::image::host::files::{create_dirs, has_extension, list_names};
use crate::image::version::Version;
use joinder_system::stop::Stop;

/// The folder in a finished stage with the libraries, at their original paths.
pub(super) const LIBRARIES_DIR: &str = "libraries";

const SERVER_PACKAGE: &str = "etcd-server";
const CLIENT_PACKAGE: &str = "etcd-client";

/// What apt would install.
pub(super) struct AptCandidate {
    pub(super) etcd_version: Version,
    /// `3.4.23-4+b4`.
    pub(super) package_version: String,
}

/// Asks `apt-cache policy` which version of etcd's package apt would install.
pub(super) fn find_apt_candidate() -> Result<AptCandidate, ImageError> {
    let policy = Command::new("apt-cache")
        .args(["policy", SERVER_PACKAGE])
        .env("LC_ALL", "C")
        .output()
        .map_err(ImageError::AptUnavailable)?;
    let output = String::from_utf8_lossy(&policy.stdout).into_owned();

    let Some(package_version) = candidate_in_policy(&output) else {
        return Err(ImageError::NoAptCandidate { output });
    };

    let upstream_version = without_debian_revision(package_version);
    let example_in_error = "3.5.16";
    Ok(AptCandidate {
        etcd_version: Version::parse("etcd version", upstream_version, example_in_error)?,
        package_version: package_version.to_owned(),
    })
}

/// Turns the version of a package, such as `3.4.23-4+b4`, into that of its program, `3.4.23`.
fn without_debian_revision(package_version: &str) -> &str {
    match package_version.split_once(['-', '+', '~']) {
        Some((upstream_version, _revision)) => upstream_version,
        None => package_version,
    }
}

/// Extracts the version that apt would install from the output of `apt-cache policy`, which has a line such as
/// `Candidate: 3.4.23-4+b4`.
fn candidate_in_policy(output: &str) -> Option<&str> {
    let candidate = output
        .lines()
        .find_map(|line| line.trim().strip_prefix("Candidate: "))?;
    if candidate == "(none)" {
        None
    } else {
        Some(candidate)
    }
}

/// Downloads and unpacks Debian's packages of etcd without installing them. Puts the programs into `dir/bin`, and the
/// shared libraries that they need below `dir/libraries`.
pub(super) async fn build_stage(dir: &Path, stop: &Stop) -> Result<(), ImageError> {
    let argv = ["apt-get", "-q", "download", SERVER_PACKAGE, CLIENT_PACKAGE];
    HostCommand::new("download etcd's packages", &argv)
        .working_dir(dir)
        .run(stop)
        .await?;

    let unpacked_dir = dir.join("unpacked");
    create_dirs(&dir.join("bin"))?;
    unpack_packages(dir, &unpacked_dir, stop).await?;
    copy_programs_and_libraries(&unpacked_dir, dir, stop).await?;

    fs::remove_dir_all(&unpacked_dir).path_context("remove", &unpacked_dir)
}

/// Unpacks each `.deb` file in `dir` to `destination`, and removes the file.
async fn unpack_packages(dir: &Path, destination: &Path, stop: &Stop) -> Result<(), ImageError> {
    for name in list_names(dir).path_context("list", dir)? {
        if has_extension(&name, "deb") {
            unpack_and_remove(&dir.join(name), destination, stop).await?;
        }
    }
    Ok(())
}

/// Copies those of etcd's programs that the unpacked packages have into `stage_dir`, with their shared libraries.
async fn copy_programs_and_libraries(
    unpacked_dir: &Path,
    stage_dir: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    for name in ETCD_PROGRAMS {
        let source = unpacked_dir.join("usr/bin").join(name);
        if !source.exists() {
            continue;
        }

        let program = stage_dir.join("bin").join(name);
        fs::copy(&source, &program).path_context("copy", &source)?;
        copy_libraries(name, &program, &stage_dir.join(LIBRARIES_DIR), stop).await?;
    }
    Ok(())
}

async fn unpack_and_remove(
    package: &Path,
    destination: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    let argv = [
        "dpkg-deb",
        "-x",
        &package.display().to_string(),
        &destination.display().to_string(),
    ];
    HostCommand::new("unpack etcd's packages", &argv)
        .run(stop)
        .await?;

    fs::remove_file(package).path_context("remove", package)
}

/// Copies this machine's shared libraries that `program` needs to the same paths below `destination_root`. `name` names
/// the program in errors.
async fn copy_libraries(
    name: &str,
    program: &Path,
    destination_root: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    let argv = ["ldd", &program.display().to_string()];
    let output = HostCommand::new(format!("find the libraries of {name}"), &argv)
        .run(stop)
        .await?;

    for library in libraries_in_ldd_output(&output) {
        copy_between_roots(library, Path::new("/"), destination_root)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_candidate_is_what_apt_would_install() {
        let available =
            "etcd-server:\n  Installed: (none)\n  Candidate: 3.4.23-4+b4\n  Version table:\n";
        let unavailable = "etcd-server:\n  Installed: (none)\n  Candidate: (none)\n";

        assert_eq!(candidate_in_policy(available), Some("3.4.23-4+b4"));
        assert_eq!(candidate_in_policy(unavailable), None);
        assert_eq!(candidate_in_policy(""), None);
    }
}
