//! `joinder qualify`: runs the examples with two versions of Kubernetes, and writes a page with what differs.

use std::fs::{File, TryLockError};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use tokio::time::Instant;

use super::args::{CountAs, VarArgs};
use super::value::{Partition, span};
use super::{Ended, Exit, Failure, Signals, diag, files, show};
use crate::engine::image::{ImageProvider, find};
use crate::report::{Comparison, Finding, Side, Test};
use crate::sys::clock::human;
use crate::sys::file::write_atomic;
use crate::sys::process::{self, Program};
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, FOREVER, Patience, wait};
use crate::workflow::Span;

/// The examples that run, the most valuable first.
const TESTS: [&str; 30] = [
    "join/parallel",
    "bugs/promote-answer-lost",
    "bugs/list-answer-lost",
    "bugs/add-answer-lost",
    "bugs/list-lost-in-promotion",
    "bugs/rerun-on-voter",
    "bugs/never-starts",
    "bugs/learner-asked",
    "lifecycle/upgrade",
    "bugs/backup-under-load",
    "bugs/etcd-rollback",
    "bugs/rollback-loses-writes",
    "faults/etcd-killed",
    "faults/partition",
    "faults/pause",
    "faults/disk-full",
    "faults/managers",
    "faults/bandwidth",
    "cluster/reset-and-rejoin",
    "lifecycle/restore",
    "lifecycle/power-off",
    "lifecycle/member-lost",
    "lifecycle/quorum-lost",
    "lifecycle/certs-renewed",
    "bugs/upgrade-with-one-down",
    "join/five-parallel",
    "bugs/orphan-learner",
    "bugs/late-for-the-slot",
    "bugs/reset-takes-quorum",
    "bugs/killed-at-boundary",
];
/// The one that upgrades from the old version to the new one.
const UPGRADE: &str = "lifecycle/upgrade";

const PAGE: &str = "qualify.md";

/// Time for a run to remove its cluster after a signal.
const GRACE: Duration = Duration::from_mins(3);

#[derive(Debug, Args)]
#[command(
    after_help = "Runs the most valuable tests first: joins, known bugs, the upgrade from the old version, faults, recovery. If you call it again, it continues where it stopped. docs/guides/qualify.md explains the page.\n\nExit codes: 0 no new problem in the tests that have run, 100 a new problem, 102 no test has finished, a failure is not compared yet, a ledger is damaged, or with --merge a test has no result.\n\nExamples:\n  joinder qualify v1.37.3 --against v1.36.3\n  joinder qualify v1.37.3 --against v1.36.3 --partition 1/4 --budget 30m\n  joinder qualify v1.37.3 --against v1.36.3 --merge part-*/rounds.jsonl"
)]
pub(super) struct QualifyArgs {
    /// The version of Kubernetes in question
    #[arg(value_name = "VERSION", value_parser = version)]
    new: semver::Version,
    /// The version that it is compared with
    #[arg(long, value_name = "VERSION", value_parser = version)]
    against: semver::Version,
    /// Start no more tests after this time
    #[arg(long, value_name = "TIME", default_value = "2h", value_parser = span)]
    budget: Span,
    /// Run only this part of the tests, as in 2/6, to share them between machines
    #[arg(long, value_name = "PART/PARTS")]
    partition: Option<Partition>,
    /// Folder for the page, the ledger and the logs [default: ./_artifacts/qualify-VERSION]
    #[arg(long, value_name = "DIR")]
    artifacts: Option<PathBuf>,
    /// Run nothing, and print the page of these ledgers, which other machines have written
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["budget", "partition", "artifacts"])]
    merge: Vec<PathBuf>,
    /// What an inconclusive or incomplete comparison counts as [default: exit code 102, but 0 if it is only incomplete and not merged]
    #[arg(long, value_name = "RESULT")]
    inconclusive: Option<CountAs>,
}

fn version(text: &str) -> Result<semver::Version, String> {
    semver::Version::parse(text.trim_start_matches('v')).map_err(|_| "write a whole version, as in v1.37.3".into())
}

pub(super) async fn qualify(args: QualifyArgs) -> Ended {
    if args.new == args.against {
        return Err(Exit::BadCommandLine.because(anyhow!("both versions are v{}; name an older one with --against", args.new)));
    }
    let mut all = tests(&args.new, &args.against)?;
    if let Some(partition) = args.partition {
        all = partition.of_all(all);
    }
    let [new, old] = [&args.new, &args.against].map(|version| format!("v{version}"));
    let mut comparison = Comparison::new(new.clone(), old, all);
    if !args.merge.is_empty() {
        read(&mut comparison, &args.merge)?;
        let (page, finding) = comparison.page();
        return show::document(&page).map(|_| exit(finding, args.inconclusive, Exit::Inconclusive));
    }
    let signals = Signals::listen();
    let images = [node_image(comparison.version(Side::New), &signals).await?, node_image(comparison.version(Side::Old), &signals).await?];
    let dir = args.artifacts.unwrap_or_else(|| Path::new("_artifacts").join(format!("qualify-{new}")));
    std::fs::create_dir_all(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let _lock = signals.end(lock(&dir, &signals.stop).await)?;
    run(&mut comparison, &images, &dir, args.budget, &signals).await?;
    let finding = write_page(&comparison, &dir)?;
    diag::say(&format!("the result is in {}", dir.join(PAGE).display()));
    // the user has limited the tests with the budget
    Ok(signals.or(exit(finding, args.inconclusive, Exit::Passed)))
}

/// Waits until nothing else uses the folder. Tests inherit the lock, because they run on if this process is killed.
async fn lock(dir: &Path, stop: &Stop) -> anyhow::Result<File> {
    let folder = File::open(dir).with_context(|| format!("cannot open {}", dir.display()))?;
    fcntl(&folder, FcntlArg::F_SETFD(FdFlag::empty()))?;
    let is_used = || matches!(folder.try_lock(), Err(TryLockError::WouldBlock));
    if is_used() {
        let what = format!("waiting for another `joinder qualify` in {}, or for its last test", dir.display());
        diag::say(&what);
        let patience = Patience { limit: FOREVER, every: Duration::from_millis(200), stop: stop.soft.clone() };
        wait(what, &patience, async || if is_used() { Attempt::NotYet("it still runs".into()) } else { Attempt::Done(()) }).await?;
    }
    Ok(folder)
}

fn write_page(comparison: &Comparison, dir: &Path) -> anyhow::Result<Finding> {
    let ((page, finding), path) = (comparison.page(), dir.join(PAGE));
    write_atomic(&path, page.as_bytes(), 0o644).with_context(|| format!("cannot write {}", path.display()))?;
    Ok(finding)
}

/// `if_incomplete` is the default for a comparison in which some tests have no result.
fn exit(finding: Finding, inconclusive: Option<CountAs>, if_incomplete: Exit) -> Exit {
    match (finding, inconclusive) {
        (Finding::Worse, _) | (Finding::Incomplete | Finding::Unknown, Some(CountAs::Fail)) => Exit::Failed,
        (Finding::Nothing, _) | (Finding::Incomplete | Finding::Unknown, Some(CountAs::Pass)) => Exit::Passed,
        (Finding::Incomplete, None) => if_incomplete,
        (Finding::Unknown, None) => Exit::Inconclusive,
    }
}

/// All cases of all examples.
fn tests(new: &semver::Version, old: &semver::Version) -> Result<Vec<Test>, Failure> {
    // kubeadm upgrades by one minor version at most
    let upgrades = new > old && new.major == old.major && new.minor - old.minor <= 1;
    let paths = TESTS.map(PathBuf::from);
    let mut all = Vec::new();
    for (path, loaded) in files::load(&paths, &files::request(&VarArgs::default()))? {
        let workflow = path.display().to_string();
        let is_upgrade = workflow == UPGRADE;
        let takes_version = loaded.vars.contains("kubernetes");
        for plan in loaded.plans.into_iter().filter(|_| upgrades || !is_upgrade) {
            let pairs: Vec<String> = plan.choice.iter().map(|(name, value)| format!("{name}={value}")).collect();
            let (case, options) = match () {
                () if is_upgrade => (format!("to=v{new}"), vec!["--var".into(), format!("to=v{new}")]),
                () if pairs.is_empty() => (String::new(), Vec::new()),
                () => (pairs.join(" "), vec!["--case".into(), pairs.join(",")]),
            };
            all.push(Test { workflow: workflow.clone(), case, summary: plan.summary, options, is_upgrade, takes_version });
        }
    }
    Ok(all)
}

/// Reads ledgers, and warns of lines that cannot be used.
fn read(comparison: &mut Comparison, ledgers: &[PathBuf]) -> Result<(), Failure> {
    let doubts = comparison.read(ledgers)?;
    for doubt in doubts {
        diag::say(&format!("warning: {doubt}"));
    }
    Ok(())
}

/// Runs one test after the other until the time is up.
async fn run(comparison: &mut Comparison, images: &[String; 2], dir: &Path, budget: Span, signals: &Signals) -> Result<(), Failure> {
    let began = Instant::now();
    let ledger = dir.join("rounds.jsonl");
    if ledger.exists() {
        read(comparison, std::slice::from_ref(&ledger))?;
    }
    let joinder = std::env::current_exe().context("cannot find this program")?.display().to_string();
    let mut cannot = Vec::new();
    while let Some((at, side)) = comparison.next(&cannot).filter(|_| began.elapsed() < budget.0 && !signals.stop.soft.is_cancelled()) {
        let (test, version) = (comparison.test(at), comparison.version(side));
        let round = comparison.count(test, side) + 1;
        diag::say(&format!("{:>7}  {version}  {} {}", human(began.elapsed()), test.workflow, test.case));
        let name =
            format!("{} {} {version} {round}", test.workflow, test.case).replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
        let (folder, log) = (dir.join(&name), dir.join(format!("{name}.log")));
        let image = &images[usize::from(side == Side::Old || test.is_upgrade)];
        let [to, rounds] = [&folder, &ledger].map(|path| path.display().to_string());
        let mut args = test.arguments(version, image);
        args.extend(["--name", "qualify", "--artifacts", &to, "--ledger", &rounds].map(str::to_owned));
        let program = Program { program: joinder.clone(), args, joined: true, ..Program::default() };
        let mut output = File::create(&log).with_context(|| format!("cannot write {}", log.display()))?;
        let ran = process::run(&program, GRACE, &signals.stop, |_, line, continues| {
            let _ = write!(output, "{line}{}", if continues { "" } else { "\n" });
        })
        .await;
        // a run that could not start has not created it
        if ledger.exists() {
            comparison.read(std::slice::from_ref(&ledger))?;
        }
        write_page(comparison, dir)?;
        if comparison.count(comparison.test(at), side) < round && !signals.stop.soft.is_cancelled() {
            diag::say(&format!("warning: this test gave no result ({}): see {}", ran.end, log.display()));
            cannot.push((at, side));
        }
    }
    Ok(())
}

/// The node image of a version; it is pulled or built if it is missing.
async fn node_image(version: &str, signals: &Signals) -> Result<String, Failure> {
    let runtime = signals.runtime().await?;
    let provider = ImageProvider::new(runtime.as_ref(), &signals.stop, &diag::say)?;
    let image = signals.end(provider.release_image(version).await)?;
    Ok(find::reference(&image).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::value::pair;
    use crate::runner::Step;

    #[test]
    fn each_upgrade_goes_to_the_version_that_is_tested() {
        let [new, old] = ["v1.37.9", "v1.36.9"].map(|text| version(text).expect("a version"));
        let mut targets = Vec::new();
        for test in tests(&new, &old).expect("valid") {
            let args = test.arguments("v1.37.9", "image");
            let vars = args.windows(2).filter(|two| two[0] == "--var").map(|two| pair(&two[1]).expect("a pair")).collect();
            let loaded = files::load(&[test.workflow.into()], &files::request(&VarArgs { vars })).expect("valid");
            let steps = loaded[0].1.plans[0].tasks.iter().map(|task| &task.step);
            targets.extend(steps.filter_map(|step| if let Step::Upgrade(upgrade) = step { Some(upgrade.to.clone()) } else { None }));
        }
        assert_eq!(targets, ["v1.37.9"; 3]);
    }

    #[tokio::test]
    async fn a_test_that_outlives_its_qualify_keeps_the_folder_locked() {
        let (dir, stop) = (tempfile::tempdir().expect("a folder"), Stop::new());
        let held = lock(dir.path(), &stop).await.expect("free");
        let _test = tokio::process::Command::new("sleep").arg("60").kill_on_drop(true).spawn().expect("started");
        drop(held);
        stop.soft.cancel();
        lock(dir.path(), &stop).await.expect_err("it waits until it is stopped");
    }
}
