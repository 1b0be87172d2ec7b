//! `joinder run`: runs workflows one after the other.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;

use anyhow::{Context, anyhow};
use tokio::task::JoinSet;

use super::args::{CountAs, OutputArgs, RoundArgs, RunArgs};
use super::kinder::{InvokedAs, output};
use super::rounds::{ScheduledCase, Seeded};
use super::{
    Ended, Exit, Failure, Signals, case_setup, dry_run, list, load_workflows, rounds, stderr,
    stdout,
};
use crate::cluster::{self, Images};
use crate::engine::Runtime;
use crate::engine::label::Lifetime;
use crate::event;
use crate::event::Event;
use crate::plan::{Artifacts as Place, Language, Plan, Request};
use crate::report::{Artifacts, Reporter, Written};
use crate::runner::CaseResult;
use crate::state::Bus;
use crate::step::World;
use crate::sys::clock::Stamp;
use crate::sys::secret::mask;
use crate::sys::self_usage::Cost;
use crate::sys::shell::{self, quoted};
use crate::sys::wait::multiply_limits;
use crate::sys::{env, random};
use crate::text::plain;

/// A link to the folder of the last run.
const LATEST: &str = "_artifacts/latest";

/// Which program's output and exit codes to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OutputStyle {
    /// `joinder run`.
    Joinder,
    /// `test workflow`: any failure is 1, and kinder's closing lines go to standard output.
    Kinder,
}

impl OutputStyle {
    /// The default folder for artifacts.
    fn folder(self, run: &str) -> PathBuf {
        match self {
            Self::Joinder => Path::new("_artifacts").join(run),
            Self::Kinder => PathBuf::from(format!("kinder-test-workflow{run}")),
        }
    }
}

/// Everything that was requested, except the files.
fn request(args: &RunArgs, style: OutputStyle, run: &str) -> Request {
    let whole = |dir: &Path| absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let artifacts = match &args.artifacts {
        Some(dir) => Place::Here(whole(dir)),
        None if args.dry_run || args.list => Place::Else("<tmp-folder>".into()),
        None => Place::Else(whole(&style.folder(run))),
    };
    Request {
        name: args.nodes.name.clone(),
        cases: args.select.cases.clone(),
        artifacts,
        ..load_workflows::request(&args.vars)
    }
}

pub(super) async fn run(mut args: RunArgs, style: OutputStyle) -> Ended {
    args.nodes.upgrade_image = args.upgrade_image.take();
    multiply_limits(args.nodes.patience);
    let run = random::word(8)?;
    let request = request(&args, style, &run);
    let cases = cases(&args, &request)?;
    let plans = || cases.iter().map(|(plan, _)| plan.as_ref());
    if args.list {
        return list::list(
            &plans().collect::<Vec<_>>(),
            OutputArgs {
                output: args.output,
            }
            .format(false),
        );
    }
    if cases.is_empty() {
        // this is not an error, and nothing was tested
        stderr::say(&match (&args.rounds.rerun_failed, args.select.partition) {
            (Some(dir), _) => format!("no case of {} failed; nothing to run", dir.display()),
            (None, partition) => {
                format!(
                    "partition {} contains no cases; nothing to run",
                    partition.map_or(String::new(), |p| p.to_string())
                )
            }
        });
        return Ok(Exit::Passed);
    }
    if args.dry_run {
        let as_kinder = |plan: &Plan| style == OutputStyle::Kinder && plan.language != Language::V2;
        let describe = |plan: &Plan| {
            if as_kinder(plan) {
                output::dry_run(plan)
            } else {
                plain(&dry_run::describe(plan))
            }
        };
        return stdout::write(&plans().map(describe).collect::<String>());
    }
    let turns = rounds::turns(&cases, &args.rounds)?;
    let signals = Signals::listen();
    signals.end(execute(&args, style, &run, turns, &request, &signals).await)
}

/// The cases to run, each with the seed of its first round.
fn cases(args: &RunArgs, request: &Request) -> Result<Vec<Seeded>, Failure> {
    if let Some(dir) = &args.rounds.rerun_failed {
        return rounds::failed(dir, request, &args.nodes);
    }
    let plans = load_workflows::plans(&args.files, request, &args.select)?;
    let seed = match args.rounds.seed {
        Some(seed) => seed,
        None => random::seed()?,
    };
    Ok(plans
        .into_iter()
        .map(|plan| (Arc::new(plan), seed))
        .collect())
}

async fn execute(
    args: &RunArgs,
    style: OutputStyle,
    run: &str,
    mut turns: Vec<ScheduledCase>,
    request: &Request,
    signals: &Signals,
) -> Ended {
    let began = Stamp::now();
    // Workflows in kinder's language start the engine's client themselves, if they need it.
    let engine = if turns.iter().any(|turn| turn.plan.language == Language::V2) {
        Some(signals.engine().await?)
    } else {
        None
    };
    let is_first = !Path::new(LATEST).exists();
    let dir = match &turns[..] {
        [turn]
            if let Language::V1 { artifacts } = &turn.plan.language
                && (style == OutputStyle::Kinder || !artifacts.ends_with(style.folder(run))) =>
        {
            artifacts.clone()
        }
        _ => artifacts_dir(args.artifacts.as_deref(), run)?,
    };
    own_folders(&mut turns, &dir, request)?;
    let mut artifacts = Artifacts::create(&dir)?;
    let ledger = ledger(&args.rounds, &dir, run);
    if let Some(path) = &ledger {
        artifacts.append_rounds(path)?;
    }

    let events = Bus::new();
    let mut console = JoinSet::new();
    if style == OutputStyle::Kinder {
        // nobody else subscribes: an unread queue would keep all events until the run ends
        console.spawn(output::console(events.subscribe()));
    }
    let engine_name = engine.as_ref().map_or_else(
        || "no engine used".to_owned(),
        |(_, about)| about.describe(),
    );
    let reporter = report(&events, Some(artifacts), args.verbose, run, engine_name);

    let mut whole = CaseResult::default();
    let (mut broken, mut is_clear) = (None, true);
    if let Some((runtime, _)) = &engine {
        sweep(runtime.as_ref(), &events, signals).await;
    }
    let lifetime = if args.nodes.retain {
        Lifetime::Kept
    } else {
        Lifetime::Process
    };
    let no_images = Images::default();
    for (at, turn) in turns.iter().enumerate() {
        let plan = &turn.plan;
        let folder = folder(at, turns.len(), turn);
        let mut world = None;
        if let Some((runtime, about)) = engine.as_ref().filter(|_| plan.language == Language::V2) {
            match case_setup::world(
                plan,
                &args.nodes,
                (run, turn.seed),
                lifetime,
                runtime,
                &events,
                &signals.stop,
            )
            .await
            {
                Ok(made) => {
                    let kept = dir.join(&folder);
                    world = Some((
                        World {
                            logs: Some(kept.join("nodes")),
                            kubeconfig: Some(kept.join("kubeconfig")),
                            ..made
                        },
                        about,
                    ));
                }
                Err(e) => {
                    broken = Some(Failure::from(e));
                    break;
                }
            }
        }
        let began = Stamp::now();
        begun(&dir, run);
        let images = world
            .as_ref()
            .map_or(&no_images, |(world, _)| &world.images);
        let place = (at + 1, turns.len());
        events.publish(case_setup::started(
            turn,
            &args.vars.vars,
            (images, &args.nodes),
            place,
            &folder,
            repeat(args, style, turn),
        ));
        let result = match &mut world {
            Some((world, about)) => {
                case_setup::warn(world, about);
                case_setup::run(plan, world, signals, args.nodes.retain).await
            }
            None => crate::runner::run_v1(plan, &events, &signals.stop).await,
        };
        let CaseResult {
            failed,
            inconclusive,
            left,
            stopped,
        } = result;
        whole.failed = whole.failed.or_else(|| failed.clone());
        is_clear &= !inconclusive;
        match args.inconclusive {
            Some(CountAs::Fail) if inconclusive => drop(whole.failed.get_or_insert_default()),
            Some(_) => {}
            None => whole.inconclusive |= inconclusive,
        }
        whole.left |= left;
        events.publish(Event::CaseFinished {
            index: place.0,
            failed,
            inconclusive,
            left,
            stopped,
            took: Stamp::now().since(began),
        });
        if signals.stop.soft.is_cancelled() || args.rounds.until_fail && whole.failed.is_some() {
            break;
        }
    }
    let exit = signals.or(broken.as_ref().map_or_else(
        || Exit::of(&whole, signals.caught()),
        |Failure(exit, _)| *exit,
    ));
    let exit = if style == OutputStyle::Kinder {
        exit.as_kinder()
    } else {
        exit
    };
    let took = Stamp::now().since(began);
    if let Some(cost) = Cost::of_joinder().filter(|_| args.verbose) {
        events.note(format!("joinder itself used {}", cost.over(took)));
    }
    events.publish(Event::RunFinished {
        exit: exit.code(),
        took,
    });
    events.close();
    let incomplete = reporter
        .join_all()
        .await
        .into_iter()
        .flatten()
        .find_map(Result::err);
    for tally in console.join_all().await {
        // A reader that is gone does not change the result.
        let _ = stdout::write(&plain(&tally.closing(took, incomplete.is_none())));
    }
    say_what_stays(
        &turns,
        args.nodes.retain && !signals.is_aborted(),
        ledger.as_deref(),
    );
    match (broken, incomplete) {
        (Some(broken), _) => Err(broken),
        // A pass cannot be verified if its record is incomplete.
        (None, Some(why)) if exit == Exit::Passed => {
            Err(Exit::BadEnvironment.because(anyhow!("the artifacts are incomplete: {why}")))
        }
        (None, _) => {
            if is_first && is_clear && exit == Exit::Passed {
                say_what_is_next();
            }
            Ok(exit)
        }
    }
}

/// Publishes a run's first event to a new reporter.
pub(super) fn report(
    events: &Bus,
    artifacts: Option<Artifacts>,
    verbose: bool,
    run: &str,
    engine: String,
) -> JoinSet<Written> {
    let mut reporter = JoinSet::new();
    reporter.spawn(Reporter::new(artifacts, verbose).listen(events.subscribe()));
    events.publish(Event::RunStarted {
        format: event::FORMAT,
        run: run.to_owned(),
        joinder: env!("CARGO_PKG_VERSION").into(),
        engine,
    });
    reporter
}

/// Prints what a new user can do after the first run that worked.
fn say_what_is_next() {
    let page = Path::new(LATEST).join("report.html");
    if page.exists() {
        let next = "`joinder get workflows` lists more examples, such as known bugs";
        stderr::say(&format!(
            "\nIt worked. Open {} to see what happened when. Next: {next}.",
            page.display()
        ));
    }
}

/// Prints where the rounds are recorded, and how to use clusters that were kept.
fn say_what_stays(turns: &[ScheduledCase], retain: bool, ledger: Option<&Path>) {
    if let Some(path) = ledger.map(|path| quoted(&path.display().to_string())) {
        stderr::say(&format!(
            "rounds are appended to {path}; `joinder report --rounds {path}` shows them"
        ));
    }
    let made = turns
        .iter()
        .map(|turn| &turn.plan)
        .filter(|plan| retain && plan.makes_nodes());
    for name in made
        .map(|plan| plan.topology.name.as_str())
        .collect::<BTreeSet<_>>()
    {
        stderr::say(&format!(
            "cluster kept because of --retain: joinder get nodes --name {name}; joinder delete cluster --name {name}"
        ));
    }
}

/// Removes what crashed runs left behind.
async fn sweep(runtime: &dyn Runtime, events: &Bus, signals: &Signals) {
    match cluster::collect_garbage(runtime, case_setup::REMOVAL, &signals.stop.hard).await {
        Ok(report) => {
            if !report.removed.is_empty() {
                events.note(format!(
                    "removed leftovers of crashed runs: {}",
                    report.removed.join(", ")
                ));
            }
            if !report.left.is_empty() {
                events.warn(format!(
                    "could not remove leftovers of crashed runs: {}",
                    report.left.join("; ")
                ));
            }
        }
        Err(e) => events.warn(e.to_string()),
    }
}

/// Each of several cases gets its own folder. A file of version 1 needs its path before it is expanded.
fn own_folders(turns: &mut [ScheduledCase], dir: &Path, request: &Request) -> Result<(), Failure> {
    let of = turns.len();
    for (at, turn) in turns
        .iter_mut()
        .enumerate()
        .filter(|(_, turn)| of > 1 && turn.plan.language != Language::V2)
    {
        let own = dir.join(folder(at, of, turn));
        let request = Request {
            artifacts: Place::Here(absolute(&own).unwrap_or(own)),
            ..request.clone()
        };
        let again = crate::kinder::plans(Path::new(&turn.plan.file), &request);
        let again = again.map_err(|problems| Exit::BadFile.because(anyhow!("{problems}")))?;
        if let Some(again) = again.plans.into_iter().next() {
            turn.plan = Arc::new(again);
        }
    }
    Ok(())
}

pub(super) fn artifacts_dir(asked: Option<&Path>, run: &str) -> anyhow::Result<PathBuf> {
    if let Some(dir) = asked
        .map(Path::to_owned)
        .or_else(|| env::var("ARTIFACTS").map(PathBuf::from))
    {
        return Ok(dir);
    }
    let base = PathBuf::from("_artifacts");
    std::fs::create_dir_all(&base)
        .context("cannot create ./_artifacts; name another folder with --artifacts")?;
    Ok(base.join(run))
}

/// The file that records the result of each round; `None` if there is only one round and no file was named.
fn ledger(args: &RoundArgs, dir: &Path, run: &str) -> Option<PathBuf> {
    let several = args.repeat.is_some() || args.until_fail;
    let base = if dir.ends_with(run) {
        dir.parent().unwrap_or(dir)
    } else {
        dir
    };
    args.ledger
        .clone()
        .or_else(|| several.then(|| base.join("rounds.jsonl")))
}

/// Makes this run the latest one when its first case starts, if its artifacts are next to those of other runs.
pub(super) fn begun(dir: &Path, run: &str) {
    if dir == Path::new("_artifacts").join(run) {
        let _ = std::fs::remove_file(LATEST);
        let _ = std::os::unix::fs::symlink(run, LATEST);
    }
}

/// The command that runs one case again, with all options that affect it.
fn repeat(args: &RunArgs, style: OutputStyle, turn: &ScheduledCase) -> String {
    let plan = &turn.plan;
    if style == OutputStyle::Kinder {
        let dir = args
            .artifacts
            .as_ref()
            .map(|dir| format!(" {}", quoted(&dir.display().to_string())))
            .unwrap_or_default();
        return InvokedAs::look().words(&format!(
            "joinder test workflow {}{dir}",
            quoted(&plan.file)
        ));
    }
    let mut words = vec!["joinder".to_owned(), "run".to_owned(), plan.file.clone()];
    let mut option = |name: &str, value: Option<String>| {
        words.extend(value.into_iter().flat_map(|value| [name.to_owned(), value]))
    };
    for (name, value) in &args.vars.vars {
        option("--var", Some(format!("{name}={value}")));
    }
    option(
        "--case",
        Some(list::choice(plan)).filter(|choice| !choice.is_empty()),
    );
    option(
        "--seed",
        (turn.rounds > 1 || plan.is_random()).then(|| turn.seed.to_string()),
    );
    for (name, value) in rounds::options(&args.nodes) {
        option(name, value);
    }
    let masked: Vec<String> = words.iter().map(|word| mask(word).into_owned()).collect();
    shell::line(&masked)
}

/// The case's folder in the run's folder if there are several cases: its index and a safe form of its name.
fn folder(at: usize, of: usize, turn: &ScheduledCase) -> String {
    if of == 1 {
        return String::new();
    }
    let safe = |c: char| {
        if c.is_ascii_alphanumeric() || "-_.=".contains(c) {
            c
        } else {
            '_'
        }
    };
    let mut name: String = mask(&turn.name()).chars().map(safe).take(100).collect();
    // The bus must not take `token=_redacted_` for a secret: its listeners would use another folder.
    if mask(&name) != name {
        name = name.replace('=', "-");
    }
    format!(
        "{:0width$}-{name}",
        at + 1,
        width = of.to_string().len().max(2)
    )
}
