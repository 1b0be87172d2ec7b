//! From the flags to a run of ginkgo. `--dry-run` is joinder's own flag, the others are kinder's.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::{ArgAction, Args};

use super::flags::Flags;
use crate::cli::args::NameArgs;
use crate::cli::pflag::go_bool;
use crate::cli::{Ended, EnvironmentError, Exit, Failure, Signals, kinder, stderr, stdout};
use crate::cluster;
use crate::engine::label;
use crate::image::{arch, executable};
use crate::report::harmless;
use crate::sys::process::{self, End, Pipe, Program};
use crate::sys::secret::mask;
use crate::sys::{env, shell};

const WHERE: &str = "ginkgo and the test suite are searched for below --kube-root: in _output/bin, _output/dockerized/bin, _output/dockerized/go/bin,\n_output/local/bin, _output/local/bin/go, platforms/linux/ARCH, test/bin and the folder itself.\nThe newest one is used. If none is found, `make` builds it.";
/// Time for ginkgo to end its suites cleanly.
const GRACE: Duration = Duration::from_secs(30);
/// Default number of parallel tests. ginkgo's own default depends on the machine and was too slow for CI jobs.
const NODES: &str = "16";
const CONFORMANCE: &str = r"\[Conformance\]";
/// Tests that conformance runs skip.
const NO_CONFORMANCE: &str = r"Aggregator|Alpha|Kubectl|\[(Disruptive|Feature:[^\]]+|Flaky)\]";

/// The flags of both commands.
#[derive(Debug, Args)]
struct SuiteArgs {
    #[command(flatten)]
    cluster: NameArgs,
    /// Folder with Kubernetes' sources or its unpacked test archive [default: $GOPATH/src/k8s.io/kubernetes]
    // Strings because clap rejects empty paths
    #[arg(long, value_name = "DIR")]
    kube_root: Option<String>,
    /// Flags for ginkgo, separated by spaces, as in '--focus=x --v=true'
    #[arg(
        long,
        value_name = "FLAGS",
        allow_hyphen_values = true,
        default_value = "",
        hide_default_value = true
    )]
    ginkgo_flags: String,
    /// Flags for the test suite, separated by spaces, as in '--report-dir=a --report-prefix=b'
    #[arg(
        long,
        value_name = "FLAGS",
        allow_hyphen_values = true,
        default_value = "",
        hide_default_value = true
    )]
    test_flags: String,
    /// The kubeconfig for the test suite [default: the cluster's]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<String>,
    /// Print the command and touch nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
#[command(
    after_help = format!("{WHERE}\n\nExamples:\n  joinder test e2e --kube-root ~/kubernetes --test-flags=--report-dir=$ARTIFACTS\n  joinder test e2e --conformance=false --parallel --ginkgo-flags='--focus=\\[sig-node\\] --nodes=4'")
)]
pub(crate) struct E2eArgs {
    #[command(flatten)]
    suite: SuiteArgs,
    /// Run only conformance tests
    #[arg(
        long,
        value_name = "BOOL",
        action = ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "true",
        default_missing_value = "true",
        value_parser = go_bool
    )]
    conformance: bool,
    /// Run 16 tests in parallel, or as many as --nodes or --procs in --ginkgo-flags says; skips [Serial] tests
    #[arg(long)]
    parallel: bool,
}

#[derive(Debug, Args)]
#[command(
    after_help = format!("{WHERE}\n\nExamples:\n  joinder test e2e-kubeadm --test-flags='--report-dir=out --report-prefix=e2e-kubeadm'\n  joinder test e2e-kubeadm --single-node --dry-run")
)]
pub(crate) struct E2eKubeadmArgs {
    #[command(flatten)]
    suite: SuiteArgs,
    /// Skip tests that need several nodes
    #[arg(long)]
    single_node: bool,
    /// Also run the tests of uploaded certificates (`kubeadm join` with a certificate key)
    #[arg(long)]
    automatic_copy_certs: bool,
}

/// The newest program of this name.
fn find(name: &str, root: &Path) -> Option<PathBuf> {
    let platform = format!("platforms/linux/{}", arch());
    let dirs = [
        "_output/bin",
        "_output/dockerized/bin",
        "_output/dockerized/go/bin",
        "_output/local/bin",
        "_output/local/bin/go",
    ];
    // the last two are the layout of a release's test archive
    let dirs = dirs.into_iter().chain([platform.as_str(), "test/bin", ""]);
    let there = dirs
        .map(|dir| root.join(dir).join(name))
        .filter(|path| executable(path));
    there.max_by_key(|path| path.metadata().and_then(|found| found.modified()).ok())
}

/// `test e2e`.
pub(crate) async fn kubernetes(args: &E2eArgs) -> Ended {
    let complete = |ginkgo: &mut Flags, suite: &mut Flags| {
        if args.conformance {
            ginkgo.or("focus", CONFORMANCE);
            ginkgo.or("skip", NO_CONFORMANCE);
        }
        if args.parallel {
            if !ginkgo.has("procs") {
                ginkgo.set_default("nodes", NODES);
            }
            ginkgo.or("skip", r"\[Serial\]");
        }
        // otherwise it tries to reach the nodes by ssh
        suite.set_default("disable-log-dump", "true");
    };
    run(&args.suite, "test/e2e/e2e.test", complete).await
}

/// `test e2e-kubeadm`.
pub(crate) async fn kubeadm(args: &E2eKubeadmArgs) -> Ended {
    let complete = |ginkgo: &mut Flags, _: &mut Flags| {
        if args.single_node {
            ginkgo.or("skip", r"\[multi-node\]");
        }
        if !args.automatic_copy_certs {
            ginkgo.or("skip", r"\[copy-certs\]");
        }
    };
    run(&args.suite, "test/e2e_kubeadm/e2e_kubeadm.test", complete).await
}

/// `target` is the test suite in Kubernetes' Makefile.
async fn run(
    args: &SuiteArgs,
    target: &str,
    complete: impl FnOnce(&mut Flags, &mut Flags),
) -> Ended {
    let flags = |flag: &'static str, text: &str| {
        Flags::read(text).map_err(|e| Exit::BadCommandLine.because(e.context(flag)))
    };
    let (mut ginkgo, mut suite) = (
        flags("--ginkgo-flags", &args.ginkgo_flags)?,
        flags("--test-flags", &args.test_flags)?,
    );
    ginkgo.set("no-color", "true");
    complete(&mut ginkgo, &mut suite);
    let signals = Signals::listen();
    signals.end(tested(args, target, &ginkgo, suite, &signals).await)?;
    Ok(signals.or(Exit::Passed))
}

async fn tested(
    args: &SuiteArgs,
    target: &str,
    ginkgo: &Flags,
    mut suite: Flags,
    signals: &Signals,
) -> Result<(), Failure> {
    if !suite.has("kubeconfig") {
        let file = match args.kubeconfig.clone().filter(|file| !file.is_empty()) {
            Some(file) => file,
            None => kubeconfig(&args.cluster.name, signals)
                .await?
                .display()
                .to_string(),
        };
        suite.set("kubeconfig", &file);
    }
    let root = match args.kube_root.as_deref().filter(|root| !root.is_empty()) {
        Some(root) => PathBuf::from(root),
        None => sources(signals).await?,
    };
    let mut argv = vec![
        program(
            "github.com/onsi/ginkgo/v2/ginkgo",
            &root,
            args.dry_run,
            signals,
        )
        .await?,
    ];
    argv.extend(ginkgo.words());
    argv.extend([
        program(target, &root, args.dry_run, signals).await?,
        "--".to_owned(),
    ]);
    argv.extend(suite.words());
    go(&argv, args.dry_run, signals).await
}

/// The kubeconfig file, stored where the program that created the cluster keeps it.
async fn kubeconfig(name: &str, signals: &Signals) -> anyhow::Result<PathBuf> {
    let (runtime, _) = signals.engine().await?;
    let found = cluster::find(runtime.as_ref(), name).await?;
    let told = found
        .nodes
        .first()
        .and_then(|node| node.labels.get(label::KUBECONFIG))
        .map(PathBuf::from);
    let file = told
        .or_else(|| kinder::kubeconfig_file(name))
        .context(EnvironmentError(kinder::NO_HOME.into()))?;
    if !file.is_file() {
        let why = format!(
            "cluster {name:?} has no kubeconfig {}; run kubeadm init first, or set --kubeconfig",
            file.display()
        );
        return Err(EnvironmentError(why).into());
    }
    Ok(file)
}

/// Kubernetes' sources in Go's default place.
async fn sources(signals: &Signals) -> anyhow::Result<PathBuf> {
    let mut all = env::var("GOPATH").unwrap_or_default();
    if all.is_empty() {
        let program = Program {
            program: "go".into(),
            args: vec!["env".into(), "GOPATH".into()],
            ..Program::default()
        };
        process::run(&program, GRACE, &signals.stop, |pipe, line, _| {
            if pipe == Pipe::Out {
                all += &line;
            }
        })
        .await;
    }
    let mut dirs = all
        .split(':')
        .filter(|dir| !dir.is_empty())
        .map(|dir| Path::new(dir).join("src/k8s.io/kubernetes"));
    let missing = "Kubernetes' sources are not in $GOPATH/src/k8s.io/kubernetes; set --kube-root to their folder, or to that of a release's unpacked test archive";
    dirs.find(|dir| dir.is_dir())
        .context(EnvironmentError(missing.into()))
}

/// Finds the program of a target in Kubernetes' Makefile, or builds it.
async fn program(
    target: &str,
    root: &Path,
    dry_run: bool,
    signals: &Signals,
) -> Result<String, Failure> {
    let (name, at) = (target.rsplit('/').next().unwrap_or(target), root.display());
    if find(name, root).is_none() {
        if !root.join("Makefile").is_file() {
            return Err(EnvironmentError(format!(
                "no {name} below {at}, and no Makefile to build it"
            ))
            .into());
        }
        let make = ["make", "-C", &at.to_string(), &format!("WHAT={target}")].map(str::to_owned);
        go(&make, dry_run, signals).await?;
    }
    match find(name, root) {
        Some(path) => Ok(path.display().to_string()),
        None if dry_run => Ok(name.to_owned()),
        None => Err(EnvironmentError(format!("make did not build {name} below {at}")).into()),
    }
}

/// Runs a program with visible output, or prints its command.
async fn go(argv: &[String], dry_run: bool, signals: &Signals) -> Result<(), Failure> {
    let line = shell::line(argv);
    if dry_run {
        return stdout::write(&format!("{line}\n")).map(drop);
    }
    stderr::say(&format!("$ {line}"));
    let program = Program {
        program: argv[0].clone(),
        args: argv[1..].to_vec(),
        ..Program::default()
    };
    let ran = process::run(&program, GRACE, &signals.stop, |pipe, line, more| {
        let end = if more { "" } else { "\n" };
        // the tests continue even if nobody reads their output
        let _ = stdout::forward(
            pipe == Pipe::Err,
            harmless(&mask(&format!("{line}{end}"))).as_bytes(),
        );
    });
    let ran = ran.await;
    if !ran.leaked.is_empty() {
        stderr::say(&format!(
            "warning: {} left processes running, which joinder killed: {}",
            argv[0],
            ran.leaked.join(", ")
        ));
    }
    match ran.end {
        End::Exited(0) => Ok(()),
        end => {
            let exit = if matches!(end, End::NotStarted(_)) {
                Exit::BadEnvironment
            } else {
                Exit::Failed
            };
            Err(exit.because(anyhow!("{}: {end}", argv[0])))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File, Permissions};
    use std::os::unix::fs::PermissionsExt;
    use std::time::UNIX_EPOCH;

    use super::*;

    #[test]
    fn the_newest_program_counts_wherever_it_is_and_a_file_is_none() {
        let root = tempfile::tempdir().expect("a folder");
        let root = root.path();
        let find = || super::find("ginkgo", root);
        assert_eq!(find(), None);
        for (age, dir) in ["_output/local/bin", "test/bin", "", "_output/bin"]
            .into_iter()
            .enumerate()
        {
            let path = root.join(dir).join("ginkgo");
            fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            let file = File::create(&path).expect("made");
            file.set_modified(UNIX_EPOCH + Duration::from_hours(age as u64))
                .expect("aged");
            let before = find();
            assert!(before.as_ref() != Some(&path), "it cannot be run");
            fs::set_permissions(&path, Permissions::from_mode(0o755)).expect("made executable");
            assert_eq!(find(), Some(path), "{before:?}");
        }
    }
}
