//! `joinder qualify`: the order of its work.

use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use semver::Version;
use serde_json::json;
use tokio::time::Instant;

use super::qualify_args::QualifyArgs;
use super::qualify_kubeadm::KubeadmComparison;
use super::qualify_versions::{choose_versions, pin_versions};
use crate::{
    Comparison, ComparisonFolder, Exemption, Gap, ImagePair, KnownLosses, LeftOutTests, Page,
    RoundReceiver, RoundRunner, ScenarioId, Side, Test, TestList, VersionPair, expected_time,
    has_tests_to_run, largest_cluster, list_substitutions, next_round,
};
use joinder_checks::judge::Conclusion;
use joinder_containers::engine::EngineInfo;
use joinder_containers::image::ImageProvider;
use joinder_frontend::signals::{connect_engine_unless_stopped, open_engine_client};
use joinder_frontend::stdout::Printout;
use joinder_frontend::{
    CommandResult, Exit, Failure, OutputFormat, Signals, doctor, stderr, stdout,
};
use joinder_model::workflow::DurationSpec;
use joinder_pods::placement::Placement;
use joinder_pods::{JobRequest, RunIdentity, collect_into_folder};
use joinder_run::runner::{ChildExecutor, SubstitutionError};
use joinder_system::random;

const CLUSTER_NAME: &str = "qualify";
/// The cluster of `--quick` mostly waits for its upgrade, so both builds run it at the same time if the machine has room.
const QUICK_NODE_COUNT: usize = 3;

/// Runs `joinder qualify`, which runs the same tests with two versions of Kubernetes and writes a page about the differences.
/// Instead it may only list the tests (`--list`), combine results of other machines (`--merge`), or say what is left to run
/// (`--dry-run`).
pub async fn qualify(args: &QualifyArgs) -> CommandResult {
    let placement = args.placement.resolve()?;
    args.check_images_are_pinned()?;
    args.check_input_files()?;
    SubstitutionError::check(list_substitutions(&args.cluster, args.quick.quick)?)?;
    let exact_versions = choose_versions(args, &placement).await?;
    let versions = exact_versions
        .as_ref()
        .map(|[new, old]| VersionPair { new, old });
    let TestList { tests, left_out } = args.load_tests(versions, &placement)?;
    let Some(versions) = versions.filter(|_| !args.list) else {
        name_left_out_tests(&left_out);
        return list_tests(&tests, args.list_format());
    };

    args.quick.check(versions)?;
    let mut comparison = new_comparison(args, versions, tests, &placement)?;
    comparison.left_out = left_out;
    if !args.merge.is_empty() {
        return print_merged_page(args, comparison);
    }
    name_left_out_tests(&comparison.left_out);

    let folder = prepare_folder(args, &placement, versions.new)?;
    if let Some(id) = &args.quick.scenario {
        return repeat_scenario(args, id, versions, comparison, &folder).await;
    }
    args.placement
        .check_inputs_are_not_overwritten(folder.path(), Some(&folder.ledger_path()))?;
    folder.check_for_foreign_files()?;

    // Add the results of earlier calls to the comparison, so that those tests are not repeated. A real run reads
    // them again later, so only a dry run prints the warnings from here.
    let warnings = folder.read_rounds(&mut comparison)?;
    comparison.leave_out_newer_tests();
    comparison.load_kubeadm_result(&[folder.path()]);
    if matches!(placement, Placement::StartsPods) {
        return compare_on_pods(args, comparison, &folder).await;
    }
    if args.dry_run {
        args.quick.read_changed_lines()?;
        stderr::warn_each(&warnings);
        return stdout::print_text(&describe_remaining_work(&comparison, &folder, args.budget));
    }
    run_missing_tests(args, versions, comparison, &folder, &placement).await
}

/// Chooses the folder for the results. A pod uses the folder whose contents are sent to the user's machine, its outbox.
fn prepare_folder(
    args: &QualifyArgs,
    placement: &Placement,
    new_version: &Version,
) -> std::io::Result<ComparisonFolder> {
    let Some(outbox) = placement.outbox_if_in_pod() else {
        return Ok(args.folder(new_version));
    };
    // Start with the results that the user's machine already has, so that those tests are not repeated.
    outbox.continue_ledger()?;
    Ok(ComparisonFolder::new(outbox.artifacts()))
}

fn name_left_out_tests(left_out: &LeftOutTests) {
    for sentence in left_out.describe() {
        stderr::print(&sentence);
    }
}

fn list_tests(tests: &[Test], format: OutputFormat) -> CommandResult {
    let rows = tests
        .iter()
        .map(|test| [test.name(), test.summary.clone()])
        .collect();
    let data = tests
        .iter()
        .map(|test| json!({"workflow": test.workflow, "case": test.case, "summary": test.summary}))
        .collect();

    Printout::table(["TEST", "SUMMARY"], rows, data).print(format)
}

/// Sets up the comparison of the two versions, without results yet. Fails if both sides are the same version and image.
fn new_comparison(
    args: &QualifyArgs,
    versions: VersionPair<'_>,
    tests: Vec<Test>,
    placement: &Placement,
) -> Result<Comparison, Failure> {
    let [new, old] = args.candidates(versions);
    if new == old {
        let error = anyhow!(
            "both versions are {}; name an older one with --against, or your own build with --image or --kubeadm",
            new.label()
        );
        return Err(Exit::BadCommandLine.because(error));
    }
    let mut comparison = Comparison::new(new, old, tests);
    comparison.known_losses = KnownLosses::load()?;
    comparison.is_quick = args.quick.quick;
    comparison.is_part = placement.part().is_some();
    comparison.gate = args.quick.read_gate(versions)?;
    if !versions.can_compare_kubeadm() {
        comparison.kubeadm_exemption = Some(Exemption::OldKubernetes);
    } else if !is_first_part(placement) {
        comparison.kubeadm_exemption = Some(Exemption::OtherPart);
    }
    Ok(comparison)
}

/// Reads the result files (ledgers) that `--merge` names, and prints the page that compares the two versions.
fn print_merged_page(args: &QualifyArgs, mut comparison: Comparison) -> CommandResult {
    let warnings = comparison.merge_parts(&args.merge)?;
    stderr::warn_each(&warnings);

    let page = Page::render(&comparison);
    stdout::print_document(&page.markdown)?;
    Ok(args.exit_code(page.conclusions))
}

async fn repeat_scenario(
    args: &QualifyArgs,
    id: &ScenarioId,
    versions: VersionPair<'_>,
    mut comparison: Comparison,
    folder: &ComparisonFolder,
) -> CommandResult {
    let signals = Signals::listen();
    let kubeadm = KubeadmComparison {
        args: &args.quick,
        versions,
        images: &provide_images(args, versions, &mut comparison, &signals).await?,
        folder,
        signals: &signals,
        outbox: None,
        changed_lines: None,
    };
    let conclusion = kubeadm.repeat(id, &comparison).await?;
    Ok(signals.exit_code_or(args.exit_code(vec![conclusion])))
}

/// Continues a comparison of two versions of Kubernetes: runs the tests that have no result in `folder` yet, until the time budget
/// is used up. Then writes the page with all results, and returns the exit code for what they show.
async fn run_missing_tests(
    args: &QualifyArgs,
    versions: VersionPair<'_>,
    mut comparison: Comparison,
    folder: &ComparisonFolder,
    placement: &Placement,
) -> CommandResult {
    let started = Instant::now();
    let changed_lines = args.quick.read_changed_lines()?;
    let signals = Signals::listen();
    // An image that the user names may have been rebuilt since the stored results, so it is looked at even if no test is missing.
    let needs_images = has_tests_to_run(&comparison)
        || comparison.kubeadm.is_left_to_do()
        || args.names_an_image()
        || comparison.is_quick;
    if args.budget.is_none() && !comparison.is_quick && has_tests_to_run(&comparison) {
        stderr::print(&describe_estimate(&comparison));
    }
    let images = if needs_images {
        Some(provide_images(args, versions, &mut comparison, &signals).await?)
    } else {
        None
    };

    // Read the results again under the lock: another call may have added some in the meantime.
    let lock_result = folder.lock(&signals.stop, stderr::print).await;
    let _lock = signals.set_exit_code_on_error(lock_result)?;
    let warnings = folder.read_rounds(&mut comparison)?;
    stderr::warn_each(&warnings);
    comparison.load_kubeadm_result(&[folder.path()]);

    // Without images, no test was missing.
    if let Some(images) = &images {
        let kubeadm = KubeadmComparison {
            args: &args.quick,
            versions,
            images,
            folder,
            signals: &signals,
            changed_lines: changed_lines.as_ref(),
            outbox: placement.outbox_if_in_pod(),
        };
        let has_time = comparison.is_quick || started.elapsed() < args.time_limit();
        if !has_time {
            comparison.record_kubeadm_gap(Gap::BudgetEnded);
        } else if is_first_part(placement) {
            kubeadm.run(&mut comparison).await?;
            folder.write_page(&comparison)?;
        }

        let connection = connect_engine_unless_stopped(&signals).await;
        let engine = signals.set_exit_code_on_error(connection)?;
        let runner = RoundRunner {
            executor: &ChildExecutor {
                ledger: folder.ledger_path(),
                stop: &signals.stop,
            },
            images,
            folder,
            stop: &signals.stop,
            show_message: &stderr::print,
            cluster_names: name_clusters(args, placement, &engine.info)?,
            cpu_count: doctor::count_usable_cpus(&engine.info),
            outbox: placement.outbox_if_in_pod(),
            started,
        };
        runner
            .run_missing_rounds(&mut comparison, args.time_limit())
            .await?;
    }
    args.quick.compare_steps(&mut comparison, folder)?;

    let conclusions = write_and_announce_page(&comparison, folder)?;
    Ok(signals.exit_code_or(args.exit_code(conclusions)))
}

/// Writes the page with all results, tells the user where it is, and returns what the comparison has found.
fn write_and_announce_page(
    comparison: &Comparison,
    folder: &ComparisonFolder,
) -> Result<Vec<Conclusion>, Failure> {
    let page = folder.write_page(comparison)?;
    stderr::print(&page.headline);
    stderr::print(&format!(
        "the result is in {}",
        folder.page_path().display()
    ));
    Ok(page.conclusions)
}

/// Returns a cluster name for each of the `--jobs`.
fn name_clusters(
    args: &QualifyArgs,
    role: &Placement,
    engine: &EngineInfo,
) -> Result<Vec<String>, Failure> {
    let job_count = if args.quick.quick && args.placement.jobs.is_none() {
        doctor::count_fitting_idle_clusters(engine, QUICK_NODE_COUNT)
    } else {
        args.placement.job_count(engine, &largest_cluster()?)
    };

    let mut names = Vec::new();
    for job_index in 0..job_count {
        let name = role.cluster_name(CLUSTER_NAME, job_index);
        names.push(name.unwrap_or_else(|| CLUSTER_NAME.to_owned()));
    }
    Ok(names)
}

/// Lets the pods of a Kubernetes Job run the tests that have no result in `folder` yet. Then writes the page that
/// compares the two versions, and returns the exit code.
async fn compare_on_pods(
    args: &QualifyArgs,
    mut comparison: Comparison,
    folder: &ComparisonFolder,
) -> CommandResult {
    let request = describe_kubernetes_job(args, &comparison)?;
    if args.dry_run {
        return stdout::print_yaml(&request.to_manifest()?);
    }

    let signals = Signals::listen();
    let lock_result = folder.lock(&signals.stop, stderr::print).await;
    let _lock = signals.set_exit_code_on_error(lock_result)?;
    // The pods' results are stored in `folder` as they arrive.
    let mut receiver = RoundReceiver {
        comparison: &mut comparison,
        folder,
        show_message: &stderr::print,
    };
    let result = collect_into_folder(request, folder.path(), &mut receiver, &signals.stop).await;
    let collected = signals.set_exit_code_on_error(result)?;

    // The page is made from all results in the folder, old and new.
    let warnings = folder.read_rounds(&mut comparison)?;
    stderr::warn_each(&warnings);
    comparison.load_kubeadm_result(&[folder.path()]);
    comparison.compare_steps(&[folder.path()]);
    let mut conclusions = write_and_announce_page(&comparison, folder)?;
    if !collected.is_complete {
        conclusions.push(Conclusion::Unfinished);
    }
    if collected.has_leftovers {
        conclusions.push(Conclusion::Leftovers);
    }
    Ok(signals.exit_code_or(args.exit_code(conclusions)))
}

/// Describes the Kubernetes Job that runs the comparison. Each test runs with both versions.
fn describe_kubernetes_job(
    args: &QualifyArgs,
    comparison: &Comparison,
) -> Result<JobRequest, Failure> {
    let identity = RunIdentity {
        run_id: random::run_id()?,
        // Only `joinder run` uses this seed for random choices, so any value will do.
        seed: 0,
    };
    let input_files = args.input_files().map(Path::to_owned).collect();
    let work_item_count = comparison.tests().len() * Side::BOTH.len();
    let mut request =
        args.placement
            .job_request(input_files, work_item_count, identity, stderr::warn)?;

    let [new, old] = Side::BOTH.map(|side| comparison.candidate(side).version.as_str());
    pin_versions(&mut request.arguments, new, old);
    Ok(request)
}

/// Checks the machine, and finds, pulls or builds the node images of the old and the new version of Kubernetes, which
/// are the two sides of `comparison`.
async fn provide_images(
    args: &QualifyArgs,
    versions: VersionPair<'_>,
    comparison: &mut Comparison,
    signals: &Signals,
) -> Result<ImagePair, Failure> {
    let engine = open_engine_client(signals).await?;
    // The one cluster of `--quick` is smaller, and its own run checks the machine.
    if !comparison.is_quick
        && let Some(topology) = largest_cluster()?
    {
        doctor::preflight(engine.as_ref(), &topology).await?;
    }

    let provider = ImageProvider::new(engine.as_ref(), &signals.stop, &stderr::print)?;
    args.quick
        .check_binaries_early(comparison, versions, &provider, signals)
        .await?;
    let images = signals.set_exit_code_on_error(ImagePair::provide(comparison, &provider).await)?;
    // From now on, the comparison ignores stored results of other images.
    for side in Side::BOTH {
        comparison.use_image(side, images.get(side));
    }
    Ok(images)
}

/// The text of `--dry-run`: what is compared, which test would run next, and the results so far.
fn describe_remaining_work(
    comparison: &Comparison,
    folder: &ComparisonFolder,
    budget: Option<DurationSpec>,
) -> String {
    let new = describe_candidate(comparison, Side::New);
    let old = describe_candidate(comparison, Side::Old);
    let minutes = count_minutes(expected_time(comparison.tests()));

    let mut text = String::new();
    let _ = writeln!(text, "new:    {new}");
    let _ = writeln!(text, "old:    {old}");
    let _ = writeln!(text, "output: {}", folder.path().display());
    let _ = writeln!(
        text,
        "first:  check the binaries, and compare kubeadm without a cluster (a few minutes for each new build)"
    );
    if comparison.tests().is_empty() {
        return text;
    }
    let budget = budget.map_or_else(|| "none".to_owned(), |budget| budget.to_string());
    let _ = writeln!(text, "budget: {budget}");
    let _ = writeln!(
        text,
        "time:   about {minutes} min if the tests below run one after the other, by recorded or estimated times"
    );
    let _ = writeln!(text, "next:   {}\n", describe_next_round(comparison));

    let rows = comparison.tests().iter().map(|test| {
        [
            test.name(),
            comparison.describe_result(test, Side::New),
            comparison.describe_result(test, Side::Old),
        ]
    });
    text + &stdout::format_table(["TEST", "NEW", "OLD"], rows.collect())
}

fn describe_estimate(comparison: &Comparison) -> String {
    let mut tests = comparison.tests().to_vec();
    tests.retain(|test| !comparison.has_begun(test));
    format!(
        "{} of {} tests are left, which take about {} min one after the other. Ctrl-C or --budget ends this earlier, and the same command continues",
        tests.len(),
        comparison.tests().len(),
        count_minutes(expected_time(&tests))
    )
}

fn count_minutes(duration: Duration) -> u64 {
    duration.as_secs().div_ceil(60)
}

fn describe_candidate(comparison: &Comparison, side: Side) -> String {
    let candidate = comparison.candidate(side);
    if candidate.cluster.replaced_programs().next().is_some() {
        return candidate.label();
    }
    let version = &candidate.version;
    if let Some(image) = &candidate.cluster.image {
        return format!("{version} in the image {image}");
    }
    match comparison.etcd_to_continue_with(side) {
        Some(etcd) => format!("{version} with etcd {etcd}, as in the results file"),
        None if comparison.is_quick => format!("{version} in any image of that release"),
        None => format!("{version} with the etcd that its kubeadm installs"),
    }
}

/// Says which test would run next, and with which of the two compared versions.
fn describe_next_round(comparison: &Comparison) -> String {
    let excluded_rounds = [];
    let Some(round) = next_round(comparison, &excluded_rounds) else {
        let next = if comparison.kubeadm.is_left_to_do() {
            "only the comparison of kubeadm is left"
        } else {
            "nothing is left to run"
        };
        return next.to_owned();
    };
    let test = comparison.test(round.test_index);
    format!(
        "{} with {}",
        test.name(),
        comparison.candidate(round.side).label()
    )
}

/// Of the processes that share the tests, only the first compares kubeadm without a cluster.
fn is_first_part(placement: &Placement) -> bool {
    placement.part().is_none_or(|part| part.number() == 1)
}
