//! Binaries in a folder: checks that they are complete, fit this machine, and have the same version.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use thiserror::Error;

use super::elf::Elf;
use super::platform::{host_arch, is_executable_file};
use crate::image::checksum::Algorithm;
use crate::image::error::{ImageError, PathContext};
use crate::image::version::Version;

/// The parts of the C library that a Go program can be linked with. The images of Kubernetes' components have no other library.
pub(crate) const C_LIBRARIES: &[&str] = &[
    "libc.so.6",
    "libdl.so.2",
    "libm.so.6",
    "libpthread.so.0",
    "libresolv.so.2",
];

/// The binaries that a folder must have to be the source of a product.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BinarySet {
    product: &'static str,
    pub(crate) required: &'static [&'static str],
    optional: &'static [&'static str],
    /// These run in an image of their own, which has only the `libraries`.
    in_own_image: &'static [&'static str],
    libraries: &'static [&'static str],
    /// Binaries with the arguments that print their version.
    version_commands: &'static [(&'static str, &'static [&'static str])],
}

/// Kubernetes in a flat folder, such as `_output/bin` after `make`.
pub(crate) const KUBERNETES_BINARIES: BinarySet = BinarySet {
    product: "Kubernetes",
    required: &[
        "kube-apiserver",
        "kube-controller-manager",
        "kube-proxy",
        "kube-scheduler",
        "kubeadm",
        "kubectl",
        "kubelet",
    ],
    optional: &[],
    libraries: C_LIBRARIES,
    in_own_image: &[
        "kube-apiserver",
        "kube-controller-manager",
        "kube-proxy",
        "kube-scheduler",
    ],
    version_commands: &[
        ("kubeadm", &["version", "-o", "short"]),
        ("kubelet", &["--version"]),
        ("kube-apiserver", &["--version"]),
        ("kube-controller-manager", &["--version"]),
        ("kube-scheduler", &["--version"]),
        ("kube-proxy", &["--version"]),
    ],
};

/// etcd in a flat folder, as in its releases and after `make`.
pub(crate) const ETCD_BINARIES: BinarySet = BinarySet {
    product: "etcd",
    required: &["etcd", "etcdctl"],
    optional: &["etcdutl"],
    in_own_image: &["etcd", "etcdctl"],
    libraries: &[],
    version_commands: &[("etcd", &["--version"]), ("etcdctl", &["version"])],
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CheckedFolder {
    /// Absolute.
    pub(crate) path: PathBuf,
    /// The version that its binaries report.
    pub(crate) version: Version,
    pub(crate) binaries: Vec<HashedBinary>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HashedBinary {
    pub(crate) name: &'static str,
    pub(crate) sha256: String,
}

struct ReportedVersion {
    binary: &'static str,
    version: Version,
}

/// What the binaries in a folder have answered when they were asked for their versions.
#[derive(Default)]
struct VersionAnswers {
    reports: Vec<ReportedVersion>,
    /// One for each binary that has reported no version.
    problems: Vec<String>,
}

impl VersionAnswers {
    /// The version that all binaries have reported. The error describes each problem.
    fn into_common_version(self) -> Result<Version, Vec<String>> {
        let Self {
            reports,
            mut problems,
        } = self;
        let Some(first) = reports.first() else {
            return Err(problems);
        };

        let has_different_versions = reports.iter().any(|other| other.version != first.version);
        if has_different_versions {
            problems.push(describe_different_versions(&reports));
        }

        if problems.is_empty() {
            Ok(first.version.clone())
        } else {
            Err(problems)
        }
    }
}

#[derive(Debug, Error)]
enum FolderError {
    #[error(transparent)]
    CannotResolve(#[from] io::Error),
    #[error("it is a file; name the directory that holds the binaries")]
    IsFile,
}

#[derive(Debug, Error)]
enum VersionQueryError {
    #[error(transparent)]
    CannotRun(#[from] io::Error),
    #[error("it said {first_line:?}")]
    NoVersion { first_line: String },
}

impl BinarySet {
    /// Checks that a folder has all required binaries, that they can run on this machine, and that they report the same
    /// version. Returns that version and their hashes. The error lists all problems that were found.
    pub(crate) fn run_and_check_binaries(
        &self,
        folder: &Path,
    ) -> Result<CheckedFolder, ImageError> {
        let path = resolve_folder(folder)
            .map_err(|error| self.invalid_folder(folder, vec![error.to_string()]))?;

        let problems = self.file_problems(&path);
        if !problems.is_empty() {
            return Err(self.invalid_folder(folder, problems));
        }

        let version = self
            .query_versions(&path)
            .into_common_version()
            .map_err(|problems| self.invalid_folder(folder, problems))?;
        let binaries = self.hash_binaries(&path)?;
        Ok(CheckedFolder {
            path,
            version,
            binaries,
        })
    }

    fn invalid_folder(&self, folder: &Path, problems: Vec<String>) -> ImageError {
        ImageError::InvalidBinaries {
            folder: folder.to_owned(),
            product: self.product,
            problems,
        }
    }

    fn present_in(&self, dir: &Path) -> Vec<&'static str> {
        let mut names = [self.required, self.optional].concat();
        names.retain(|name| dir.join(name).exists());
        names
    }

    /// Lists the problems of a folder that can be found without running any program: binaries that are missing, and
    /// binaries that cannot be used.
    fn file_problems(&self, dir: &Path) -> Vec<String> {
        let mut problems = self.describe_missing_binaries(dir);
        for name in self.present_in(dir) {
            problems.extend(self.binary_problem(name, &dir.join(name)));
        }
        problems
    }

    /// Names the required binaries that a folder lacks, followed by advice if it looks like a downloaded release.
    /// Empty if the folder has them all.
    fn describe_missing_binaries(&self, dir: &Path) -> Vec<String> {
        let mut missing = self.required.to_vec();
        missing.retain(|name| !dir.join(name).exists());
        if missing.is_empty() {
            return Vec::new();
        }

        let mut problems = vec![format!("missing: {}", missing.join(", "))];
        if self.has_image_archives(dir) {
            let problem = "it has component images (*.tar): the release layout is not read; put the plain binaries there";
            problems.push(problem.to_owned());
        }
        problems
    }

    /// Returns whether the folder contains an image archive such as `kube-apiserver.tar`, as a downloaded release
    /// does.
    fn has_image_archives(&self, dir: &Path) -> bool {
        self.in_own_image
            .iter()
            .any(|name| dir.join(format!("{name}.tar")).exists())
    }

    /// Describes why a binary cannot be used in an image for this machine. `None` if it can.
    fn binary_problem(&self, name: &'static str, file: &Path) -> Option<String> {
        if !is_executable_file(file) {
            return Some(format!("{name} cannot be run: chmod +x {}", file.display()));
        }

        let elf = match Elf::read(file) {
            Ok(elf) => elf,
            Err(error) => return Some(format!("{name} is not a Linux binary: {error}")),
        };
        if elf.arch != host_arch() {
            return Some(format!(
                "{name} is for {}, this machine is {}",
                elf.arch,
                host_arch()
            ));
        }
        if !elf.is_dynamic || !self.in_own_image.contains(&name) {
            return None;
        }

        let missing = self.describe_missing_libraries(&run_ldd(file))?;
        Some(format!(
            "{name} needs {missing}, which its image does not have: build it with CGO_ENABLED=0"
        ))
    }

    /// `None` if the image has each library that `ldd` has listed, in lines such as `libc.so.6 => /lib/libc.so.6 (0x7f3a)`.
    fn describe_missing_libraries(&self, ldd_output: &str) -> Option<String> {
        if self.libraries.is_empty() {
            return Some("shared libraries".to_owned());
        }
        let needed: Vec<&str> = ldd_output
            .lines()
            .filter_map(|line| Some(line.split_once(" => ")?.0.trim()))
            .filter(|name| !self.libraries.contains(name))
            .collect();
        (!needed.is_empty()).then(|| needed.join(" and "))
    }

    /// Runs the binaries in a folder to ask for their versions.
    fn query_versions(&self, dir: &Path) -> VersionAnswers {
        let mut answers = VersionAnswers::default();
        for &(binary, args) in self.version_commands {
            match query_version(&dir.join(binary), args) {
                Ok(version) => answers.reports.push(ReportedVersion { binary, version }),
                Err(error) => {
                    let problem = format!("{binary} does not report its version: {error}");
                    answers.problems.push(problem);
                }
            }
        }
        answers
    }

    fn hash_binaries(&self, dir: &Path) -> Result<Vec<HashedBinary>, ImageError> {
        let mut binaries = Vec::new();
        for name in self.present_in(dir) {
            let sha256 = Algorithm::Sha256
                .hash_file(&dir.join(name))
                .path_context("read", dir)?;
            binaries.push(HashedBinary { name, sha256 });
        }
        Ok(binaries)
    }
}

/// False if the file cannot be read.
pub(crate) fn is_dynamic(file: &Path) -> bool {
    Elf::read(file).is_ok_and(|elf| elf.is_dynamic)
}

/// Empty if it fails.
fn run_ldd(file: &Path) -> String {
    let output = Command::new("ldd").arg(file).output();
    let stdout = output.map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&stdout).into_owned()
}

/// The absolute path of a folder.
fn resolve_folder(folder: &Path) -> Result<PathBuf, FolderError> {
    let path = folder.canonicalize()?;
    if !path.is_dir() {
        return Err(FolderError::IsFile);
    }
    Ok(path)
}

fn describe_different_versions(reports: &[ReportedVersion]) -> String {
    let versions: Vec<String> = reports
        .iter()
        .map(|report| format!("{} {}", report.binary, report.version.tagged()))
        .collect();
    format!(
        "its binaries are of different versions: {}",
        versions.join(", ")
    )
}

/// Runs a program, and returns the first word of its output that is a version.
fn query_version(program: &Path, args: &[&str]) -> Result<Version, VersionQueryError> {
    let output = Command::new(program).args(args).output()?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    let text = format!("{stdout}{stderr}");

    let version = text.split_whitespace().find_map(Version::try_parse);
    version.ok_or_else(|| VersionQueryError::NoVersion {
        first_line: text.lines().next().unwrap_or_default().to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::image::host::elf::tests::{AMD64, ARM64, program_headers};

    fn write_executable(path: &Path, contents: impl AsRef<[u8]>) {
        fs::write(path, contents).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn check_error(binaries: &BinarySet, folder: &Path) -> String {
        binaries
            .run_and_check_binaries(folder)
            .unwrap_err()
            .to_string()
    }

    #[test]
    fn everything_that_is_missing_is_named_at_once() {
        let dir = tempfile::tempdir().unwrap();
        write_executable(&dir.path().join("kubeadm"), "#!/bin/sh\n");
        fs::write(dir.path().join("kube-proxy.tar"), "").unwrap();

        let error = check_error(&KUBERNETES_BINARIES, dir.path());
        for part in [
            "missing: kube-apiserver, kube-controller-manager, kube-proxy, kube-scheduler, kubectl, kubelet",
            "release layout is not read",
            "kubeadm is not a Linux binary",
        ] {
            assert!(error.contains(part), "{error}");
        }

        let error = check_error(&KUBERNETES_BINARIES, &dir.path().join("nowhere"));
        assert!(
            error.contains("nowhere cannot be a source of Kubernetes"),
            "{error}"
        );
        assert!(error.contains("No such file"), "{error}");
    }

    #[test]
    fn a_wrong_architecture_and_a_missing_mode_are_reported() {
        let dir = tempfile::tempdir().unwrap();
        let other_machine = if host_arch() == "amd64" { ARM64 } else { AMD64 };
        write_executable(
            &dir.path().join("etcd"),
            program_headers(other_machine, false),
        );
        fs::write(dir.path().join("etcdctl"), program_headers(AMD64, false)).unwrap();

        let error = check_error(&ETCD_BINARIES, dir.path());

        assert!(error.contains("etcd is for a"), "{error}");
        assert!(error.contains("chmod +x"), "{error}");
    }

    #[test]
    fn a_component_of_kubernetes_may_need_the_c_library_and_no_other() {
        let c_library = "\tlinux-vdso.so.1 (0x7f)\n\tlibresolv.so.2 => /lib/libresolv.so.2 (0x7f)\n\tlibc.so.6 => /lib/libc.so.6 (0x7f)\n";
        let with_ssl = format!("{c_library}\tlibssl.so.3 => not found\n");

        for (binaries, ldd_output, expected) in [
            (KUBERNETES_BINARIES, c_library, None),
            (KUBERNETES_BINARIES, &with_ssl, Some("libssl.so.3")),
            // A position-independent program needs only the loader.
            (KUBERNETES_BINARIES, "\tstatically linked\n", None),
            (ETCD_BINARIES, c_library, Some("shared libraries")),
        ] {
            let missing = binaries.describe_missing_libraries(ldd_output);
            assert_eq!(missing.as_deref(), expected);
        }
    }

    #[test]
    fn versions_are_found_in_the_output_of_programs() {
        let dir = tempfile::tempdir().unwrap();
        let program = dir.path().join("program");

        for (output, expected) in [
            ("Kubernetes v1.36.3", "v1.36.3"),
            (
                "etcd Version: 3.6.16\nGit SHA: x\nGo Version: go1.26.8",
                "v3.6.16",
            ),
            ("v1.38.0-alpha.0+ab", "v1.38.0-alpha.0+ab"),
        ] {
            write_executable(&program, format!("#!/bin/sh\ncat <<'X'\n{output}\nX\n"));
            assert_eq!(query_version(&program, &[]).unwrap().tagged(), expected);
        }
    }
}
