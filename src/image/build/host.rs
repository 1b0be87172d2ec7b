//! This machine: its programs, which end with joinder and on a stop, permissions, disk space, Debian mirror, architecture.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::statvfs::statvfs;

use crate::engine::api::last_lines;
use crate::image::error::ImageError;
use crate::sys::process::{self, End, Pipe, Program};
use crate::sys::stop::Stop;
use crate::sys::{env, shell};

/// Time between TERM and KILL.
const GRACE: Duration = Duration::from_secs(5);
/// Number of lines of a failed program's output in the error.
const SHOWN_LINES: usize = 20;

fn is_installed(program: &str) -> bool {
    env::var("PATH").is_some_and(|path| {
        path.split(':')
            .any(|dir| executable(&Path::new(dir).join(program)))
    })
}

/// Whether this is an executable file.
pub(crate) fn executable(path: &Path) -> bool {
    path.metadata()
        .is_ok_and(|m| m.is_file() && m.permissions().mode() & 0o111 != 0)
}

/// This machine's architecture, with the names of Go and Debian.
pub(crate) fn arch() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// The remaining parts of a build, which determine what the machine needs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Need {
    /// A root file system.
    pub(crate) rootfs: bool,
    /// Programs from Go modules.
    pub(crate) go: bool,
    /// Disk space in the cache folder, in bytes.
    pub(crate) bytes: u64,
}

/// Reports everything that is missing on this machine, before anything is built.
pub(crate) fn check(need: Need, cache: &Path, mirror: Option<&str>) -> Result<(), ImageError> {
    let mut missing = Vec::new();
    if need.go && !is_installed("go") {
        missing.push("no `go` in PATH, which builds Kubernetes, etcd, CoreDNS and crictl: install Go (Debian: golang-go), or take binaries from a folder".to_owned());
    }
    if need.rootfs {
        for (program, package) in [
            ("debootstrap", "debootstrap"),
            ("chroot", "coreutils"),
            ("unshare", "util-linux"),
        ] {
            if !is_installed(program) {
                missing.push(format!("no `{program}` in PATH, which makes the root file system: apt-get install {package}"));
            }
        }
        if !nix::unistd::geteuid().is_root() {
            missing.push(
                "the root file system can be made by root only: run this command as root (sudo)"
                    .to_owned(),
            );
        }
        if mirror.is_none() {
            missing.push(
                "no Debian mirror in /etc/apt/sources.list.d or /etc/apt/sources.list: set one"
                    .to_owned(),
            );
        }
    }
    if let Ok(stat) = statvfs(cache) {
        let free = stat.fragment_size().saturating_mul(stat.blocks_available());
        if free < need.bytes {
            missing.push(format!(
                "{} has {} free and the build needs about {}: free some space, or name a cache folder on another disk in XDG_CACHE_HOME",
                cache.display(),
                mib(free),
                mib(need.bytes)
            ));
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    Err(ImageError::Other(format!(
        "cannot build images on this machine:\n  - {}",
        missing.join("\n  - ")
    )))
}

fn mib(bytes: u64) -> String {
    format!("{} MiB", bytes >> 20)
}

/// The Debian mirror in this machine's apt sources.
pub(crate) fn mirror() -> Option<String> {
    mirror_in(Path::new("/etc/apt"))
}

fn mirror_in(apt: &Path) -> Option<String> {
    let mut files = vec![apt.join("sources.list")];
    if let Ok(entries) = std::fs::read_dir(apt.join("sources.list.d")) {
        files.extend(entries.flatten().map(|e| e.path()));
    }
    files.sort();
    let found: Vec<String> = files
        .iter()
        .filter_map(|f| std::fs::read_to_string(f).ok())
        .flat_map(|text| uris(&text))
        .collect();
    // other repositories are in the same folder; the path of a Debian mirror ends with /debian
    found
        .iter()
        .find(|u| u.trim_end_matches('/').ends_with("/debian"))
        .cloned()
}

/// The addresses in both formats of apt sources.
fn uris(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for line in text.lines().map(str::trim) {
        if let Some(uris) = line.strip_prefix("URIs:") {
            found.extend(uris.split_whitespace().map(ToOwned::to_owned));
        } else if line.starts_with("deb ") {
            found.extend(
                line.split_whitespace()
                    .find(|word| word.contains("://"))
                    .map(ToOwned::to_owned),
            );
        }
    }
    found
}

/// A program to run.
#[derive(Clone, Debug)]
pub(crate) struct Task {
    /// Its purpose, as a verb phrase.
    pub(crate) op: String,
    /// Program and arguments.
    pub(crate) argv: Vec<String>,
    /// Working folder.
    pub(crate) dir: Option<PathBuf>,
    /// Variables in addition to the inherited ones.
    pub(crate) env: Vec<(&'static str, String)>,
    /// Whether it gets its own mount and process namespaces: its mounts and processes end with it, even if joinder is killed.
    pub(crate) isolated: bool,
}

impl Task {
    /// A program with default settings.
    pub(crate) fn new(op: impl Into<String>, argv: &[&str]) -> Self {
        let argv = argv.iter().map(|a| (*a).to_owned()).collect();
        Self {
            op: op.into(),
            argv,
            dir: None,
            env: Vec::new(),
            isolated: false,
        }
    }

    /// The command line, with wrappers that kill the program if joinder is killed.
    fn command_line(&self) -> Vec<String> {
        let mut full = Vec::new();
        if is_installed("setpriv") {
            full.extend(["setpriv", "--pdeathsig", "KILL", "--"]);
        }
        if self.isolated {
            full.extend([
                "unshare",
                "--mount",
                "--pid",
                "--fork",
                "--kill-child",
                "--",
            ]);
        }
        full.into_iter()
            .map(ToOwned::to_owned)
            .chain(self.argv.iter().cloned())
            .collect()
    }
}

/// Runs a program to its end and returns its standard output.
pub(crate) async fn run(task: &Task, stop: &Stop) -> Result<String, ImageError> {
    let mut full = task.command_line();
    let program = Program {
        program: full.remove(0),
        args: full,
        dir: task.dir.clone(),
        env: task
            .env
            .iter()
            .map(|(name, value)| ((*name).to_owned(), value.clone()))
            .collect(),
        joined: false,
    };
    let (mut out, mut err) = (String::new(), String::new());
    let ran = process::run(&program, GRACE, stop, |pipe, line, more| {
        let said = if pipe == Pipe::Out {
            &mut out
        } else {
            &mut err
        };
        *said += &line;
        *said += if more { "" } else { "\n" };
    });
    let status = match ran.await.end {
        End::Exited(0) => return Ok(out),
        End::Stopped => {
            return Err(ImageError::Stopped {
                stage: task.op.clone(),
            });
        }
        End::Exited(code) => format!("exit status: {code}"),
        end => end.to_string(),
    };
    // debootstrap and go write errors to either stream
    let said = if err.trim().is_empty() { &out } else { &err };
    let said = last_lines(said.trim_end(), SHOWN_LINES);
    Err(ImageError::Command {
        op: task.op.clone(),
        command: shown(&task.argv),
        status,
        said,
    })
}

/// A command line for display, with long arguments shortened.
fn shown(argv: &[String]) -> String {
    let short = |arg: &String| {
        if arg.chars().count() > 60 {
            arg.chars().take(57).chain("...".chars()).collect()
        } else {
            arg.clone()
        }
    };
    shell::line(&argv.iter().map(short).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mirror_is_read_from_both_forms_of_apt_sources() {
        let dir = tempfile::tempdir().expect("a folder");
        std::fs::create_dir(dir.path().join("sources.list.d")).expect("made");
        let write =
            |name: &str, text: &str| std::fs::write(dir.path().join(name), text).expect("written");
        assert_eq!(mirror_in(dir.path()), None);
        write(
            "sources.list",
            "# deb http://commented.example/debian x main\ndeb [arch=amd64] http://one.example/debian/ trixie main\n",
        );
        assert_eq!(
            mirror_in(dir.path()).as_deref(),
            Some("http://one.example/debian/")
        );
        write("sources.list", "");
        write(
            "sources.list.d/a.list",
            "deb http://third.example/apt stable main\n",
        );
        write(
            "sources.list.d/debian.sources",
            "Types: deb\nURIs: http://two.example/debian\nSuites: trixie\n",
        );
        assert_eq!(
            mirror_in(dir.path()).as_deref(),
            Some("http://two.example/debian")
        );
    }

    #[test]
    fn everything_that_is_missing_is_named_at_once() {
        let dir = tempfile::tempdir().expect("a folder");
        let need = Need {
            rootfs: true,
            go: false,
            bytes: u64::MAX,
        };
        let error = check(need, dir.path(), None)
            .expect_err("no room and no mirror")
            .to_string();
        assert!(
            error.contains("mirror")
                && error.contains("MiB free")
                && error.contains("XDG_CACHE_HOME"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn an_error_has_the_command_its_status_and_its_words() {
        let task = Task::new(
            "try a thing",
            &[
                "sh",
                "-c",
                "echo out; echo no space left on device >&2; exit 3",
            ],
        );
        let error = run(&task, &Stop::new())
            .await
            .expect_err("it fails")
            .to_string();
        for part in [
            "try a thing",
            "`sh -c",
            "exit status: 3",
            "no space left on device",
            "hint: the disk is full",
        ] {
            assert!(error.contains(part), "{error}");
        }
    }

    #[tokio::test]
    async fn a_stop_ends_the_whole_group() {
        let stop = Stop::new();
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("pid");
        let script = format!("sleep 300 & echo $! > {}; wait", file.display());
        let task = Task::new("sleep", &["sh", "-c", &script]);
        let stopper = async {
            while std::fs::read_to_string(&file).map_or(true, |t| t.is_empty()) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            stop.soft.cancel();
        };
        let (ended, ()) = tokio::join!(run(&task, &stop), stopper);
        assert!(ended.expect_err("stopped").is_stop());
        let pid: i32 = std::fs::read_to_string(&file)
            .expect("written")
            .trim()
            .parse()
            .expect("a number");
        // on a busy machine, a signal may take effect later
        let gone = || {
            std::fs::read_to_string(format!("/proc/{pid}/stat"))
                .map_or(true, |stat| stat.contains(") Z "))
        };
        for _ in 0..500 {
            if gone() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("process {pid} outlived its group");
    }
}
