//! Finds, builds and runs programs in Kubernetes' sources.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::anyhow;

use joinder_containers::image::{host_arch, is_executable_file};
use joinder_frontend::{EnvironmentError, Exit, Failure, stderr, stdout};
use joinder_report::escape_ci_commands;
use joinder_system::process::{self, Pipe, ProcessExit, Program};
use joinder_system::secret::mask;
use joinder_system::stop::Stop;
use joinder_system::{env, shell};

/// Time for ginkgo to end its suites cleanly.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// Finds Kubernetes' sources in `src/k8s.io/kubernetes` below one of the folders of `GOPATH`.
pub(super) async fn find_kubernetes_sources(stop: &Stop) -> Result<PathBuf, EnvironmentError> {
    let go_path = match env::var("GOPATH") {
        Some(go_path) if !go_path.is_empty() => go_path,
        _ => ask_go_for_gopath(stop).await,
    };

    for workspace in go_path.split(':').filter(|path| !path.is_empty()) {
        let sources = Path::new(workspace).join("src/k8s.io/kubernetes");
        if sources.is_dir() {
            return Ok(sources);
        }
    }
    let message = "Kubernetes' sources are not in $GOPATH/src/k8s.io/kubernetes; set --kube-root to their directory, or to that of a release's unpacked test archive";
    Err(EnvironmentError(message.into()))
}

/// The output of `go env GOPATH`; empty if Go is not installed.
async fn ask_go_for_gopath(stop: &Stop) -> String {
    let program = Program {
        program: "go".into(),
        args: vec!["env".into(), "GOPATH".into()],
        ..Program::default()
    };

    // How the program ends is ignored: if it fails, it prints no path.
    let mut output = String::new();
    process::run(
        &program,
        GRACE_PERIOD,
        stop,
        |pipe, line, _line_continues| {
            if pipe == Pipe::Out {
                output += &line;
            }
        },
    )
    .await;
    output
}

/// Kubernetes' sources, or the unpacked test archive of a release.
pub(super) struct KubeRoot<'a> {
    pub(super) path: PathBuf,
    /// Commands are only printed.
    pub(super) dry_run: bool,
    pub(super) stop: &'a Stop,
}

impl KubeRoot<'_> {
    /// Returns the path of the program that a target of Kubernetes' Makefile builds, and runs `make` first if the program is
    /// missing. In a dry run nothing is built, so a missing program is returned by its bare name.
    pub(super) async fn provide_program(&self, make_target: &str) -> Result<String, Failure> {
        let name = make_target.rsplit('/').next().unwrap_or(make_target);
        if find_newest_program(name, &self.path).is_none() {
            self.make(make_target, name).await?;
        }

        match find_newest_program(name, &self.path) {
            Some(path) => Ok(path.display().to_string()),
            None if self.dry_run => Ok(name.to_owned()),
            None => {
                let message = format!("make did not build {name} below {}", self.path.display());
                Err(EnvironmentError(message).into())
            }
        }
    }

    /// Builds the program `name` with Kubernetes' Makefile.
    async fn make(&self, make_target: &str, name: &str) -> Result<(), Failure> {
        let root = self.path.display().to_string();
        if !self.path.join("Makefile").is_file() {
            let message = format!("no {name} below {root}, and no Makefile to build it");
            return Err(EnvironmentError(message).into());
        }

        let argv = [
            "make".to_owned(),
            "-C".to_owned(),
            root,
            format!("WHAT={make_target}"),
        ];
        self.run(&argv).await
    }

    /// Runs a program on this machine and passes on its output. In a dry run, only prints the command.
    pub(super) async fn run(&self, argv: &[String]) -> Result<(), Failure> {
        let command_line = shell::command_line(argv);
        if self.dry_run {
            stdout::print_text(&format!("{command_line}\n"))?;
            return Ok(());
        }

        stderr::print(&format!("$ {command_line}"));
        run_and_forward_output(&argv[0], &argv[1..], self.stop).await
    }
}

/// Runs a program on this machine and passes on its output. Fails unless it exits with 0. Child processes that it leaves behind are
/// killed, with a warning.
async fn run_and_forward_output(name: &str, args: &[String], stop: &Stop) -> Result<(), Failure> {
    let program = Program {
        program: name.to_owned(),
        args: args.to_vec(),
        ..Program::default()
    };
    let result = process::run(
        &program,
        GRACE_PERIOD,
        stop,
        |pipe, text, line_continues| {
            forward_line(pipe, &text, line_continues);
        },
    )
    .await;
    if !result.leaked.is_empty() {
        stderr::warn(format!(
            "{name} left processes running, which joinder killed: {}",
            result.leaked.join(", ")
        ));
    }

    let exit = match result.exit {
        ProcessExit::Exited(0) => return Ok(()),
        ProcessExit::NotStarted(_) => Exit::BadEnvironment,
        _ => Exit::Failed,
    };
    Err(exit.because(anyhow!("{name}: {}", result.exit)))
}

fn forward_line(pipe: Pipe, line: &str, continues: bool) {
    let line_end = if continues { "" } else { "\n" };
    let text = format!("{line}{line_end}");
    // An error is ignored, so that the tests continue even if nobody reads their output.
    let _ = stdout::forward(pipe, escape_ci_commands(&mask(&text)).as_bytes());
}

/// Looks for an executable with this name in the folders below `root` into which Kubernetes' builds put programs, and returns the
/// newest.
fn find_newest_program(name: &str, root: &Path) -> Option<PathBuf> {
    let platform_folder = format!("platforms/linux/{}", host_arch());
    let folders = [
        "_output/bin",
        "_output/dockerized/bin",
        "_output/dockerized/go/bin",
        "_output/local/bin",
        "_output/local/bin/go",
        &platform_folder,
        // This is the layout of a release's test archive.
        "test/bin",
        "",
    ];

    folders
        .into_iter()
        .map(|folder| root.join(folder).join(name))
        .filter(|path| is_executable_file(path))
        .max_by_key(|path| modification_time(path))
}

fn modification_time(path: &Path) -> Option<SystemTime> {
    path.metadata().ok()?.modified().ok()
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File, Permissions};
    use std::os::unix::fs::PermissionsExt;
    use std::time::UNIX_EPOCH;

    use super::*;

    #[test]
    fn the_newest_executable_counts_wherever_it_is() {
        let root = tempfile::tempdir().expect("a folder");
        let root = root.path();
        assert_eq!(find_newest_program("ginkgo", root), None);

        let folders = ["_output/local/bin", "test/bin", "", "_output/bin"];
        for (hours, folder) in (0..).zip(folders) {
            let path = root.join(folder).join("ginkgo");
            fs::create_dir_all(root.join(folder)).expect("made");
            let file = File::create(&path).expect("made");
            file.set_modified(UNIX_EPOCH + Duration::from_hours(hours))
                .expect("aged");
            assert_ne!(
                find_newest_program("ginkgo", root).as_ref(),
                Some(&path),
                "it cannot be run"
            );

            fs::set_permissions(&path, Permissions::from_mode(0o755)).expect("made executable");
            assert_eq!(find_newest_program("ginkgo", root), Some(path));
        }
    }
}
