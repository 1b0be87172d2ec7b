//! A search over the fake engine, whose kubeadm can be given bugs that the search knows nothing of.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use async_trait::async_trait;
use joinder_checks::judge::ResultCode;
use joinder_checks::plan::Plan;
use joinder_explore::{
    CaseRunner, ConfirmationOrder, ExploreError, Method, OtherVersion, ResolvedImages, Search,
    SearchFolder, SearchOptions, SearchResult, Subject,
};
use joinder_model::event::{CheckId, Event, EventRecord, ExpectationKey, Verdict};
use joinder_run::runner::{ClusterOptions, Executor, OnEvent, RunSpec};
use joinder_run::split::Part;
use joinder_system::stop::Stop;

use crate::assertions::assert_contains;
use crate::support::{Behavior, Rig, plan};

const JOINING_NODE: &str = "one-control-plane-2";
const WORKFLOW: &str = "
version: 2
cluster: {name: one, controlPlanes: 2, workers: 1}
load: {off: true}
tasks:
- {name: init, init: {}}
- {name: unrelated, exec: {nodes: first, command: [date]}}
- {name: join, join: {nodes: cp2}}
";

/// Runs each workflow on a new fake engine.
#[derive(Default)]
struct FakeRunner {
    behavior: Option<Behavior>,
    /// That of the first control plane.
    behavior_of_first: Option<Behavior>,
    /// The behavior only shows in fast clusters, as an effect of the short timeouts would.
    is_only_in_batches: bool,
    /// The run with this number has another behavior, as on a busy machine.
    odd_run: Option<(usize, Option<Behavior>)>,
    /// Requests the stop during the run with this number.
    stops_in_run: Option<usize>,
    /// Changes the events of each run before the search gets them.
    edit_events: Option<fn(&mut Event)>,
    /// Limits `edit_events` to the run with this number.
    edited_run: Option<usize>,
    /// No run starts, for this reason.
    refusal: Option<&'static str>,
    method: Method,
    confirmation_order: ConfirmationOrder,
    stop: Stop,
    /// How many joins have begun.
    join_count: Cell<usize>,
    run_count: Cell<usize>,
}

impl FakeRunner {
    fn with(behavior: Behavior) -> Self {
        Self {
            behavior: Some(behavior),
            ..Self::default()
        }
    }

    fn rig_for(&self, plan: &Plan) -> Rig {
        let rig = Rig::new();
        rig.nodes.report_calls();
        if let Some(behavior) = &self.behavior_of_first {
            rig.nodes
                .set_behavior("one-control-plane-1", behavior.clone());
        }
        let behavior = match &self.odd_run {
            Some((number, behavior)) if *number == self.run_count.get() => behavior,
            _ => &self.behavior,
        };
        if let Some(behavior) = behavior
            && (plan.cluster.fast || !self.is_only_in_batches)
        {
            rig.nodes.set_behavior(JOINING_NODE, behavior.clone());
        }
        rig
    }
}

#[async_trait(?Send)]
impl Executor for FakeRunner {
    async fn execute(&self, spec: &RunSpec, _: &Path, on_event: OnEvent<'_>) -> anyhow::Result<()> {
        if let Some(reason) = self.refusal {
            anyhow::bail!(reason);
        }
        let plan = spec.plan()?;
        self.run_count.set(self.run_count.get() + 1);
        if self.stops_in_run == Some(self.run_count.get()) {
            self.stop.soft.cancel();
        }

        let stop_of_run = Stop {
            soft: self.stop.soft.child_token(),
            ..self.stop.clone()
        };
        let mut forward = |record: &EventRecord| {
            let mut record = record.clone();
            if let Some(edit) = self.edit_events
                && self
                    .edited_run
                    .is_none_or(|number| number == self.run_count.get())
            {
                edit(&mut record.event);
            }
            if let Event::KubeadmPhase { phase, .. } = &record.event
                && phase == "preflight"
            {
                self.join_count.set(self.join_count.get() + 1);
            }
            if on_event(&record).is_break() {
                stop_of_run.soft.cancel();
            }
        };

        let rig = self.rig_for(&plan);
        let run = rig.run_and_watch(&plan, &stop_of_run, &mut forward).await;
        run.assert_nothing_left();
        Ok(())
    }
}

async fn search(
    folder: &Path,
    runner: &FakeRunner,
    against: Option<&FakeRunner>,
) -> Result<SearchResult, ExploreError> {
    let subjects = [Subject::new(&plan(WORKFLOW), "join")?];
    let options = SearchOptions {
        other_version: against.map(|runner| OtherVersion {
            version: "v1.35.0".to_owned(),
            subjects: &subjects,
            runner: CaseRunner::new(runner, &ClusterOptions::default()),
        }),
        ..search_options(&subjects, runner)
    };
    let mut search = Search::new(&options, SearchFolder::open(folder, "a")?);
    search.reopen_undecided_trials()?;
    search.run().await
}

fn search_options<'a>(subjects: &'a [Subject], runner: &'a FakeRunner) -> SearchOptions<'a> {
    SearchOptions {
        subjects,
        is_deep: false,
        method: runner.method,
        confirmation_order: runner.confirmation_order,
        is_own_build: false,
        budget: Duration::from_hours(1000),
        runner: CaseRunner::new(runner, &ClusterOptions::default()),
        other_version: None,
        part: Part::WHOLE,
        stop: &runner.stop,
        show: &|_line| {},
    }
}

async fn search_once(runner: &FakeRunner) -> SearchResult {
    let folder = tempfile::tempdir().expect("a folder");
    search(folder.path(), runner, None).await.expect("a result")
}

#[tokio::test(start_paused = true)]
async fn a_kubeadm_without_bugs_passes_all_trials_in_one_cluster() {
    let runner = FakeRunner::default();

    let result = search_once(&runner).await;

    assert_eq!(
        (result.new_findings, result.open),
        (0, 0),
        "{}",
        result.summary
    );
    assert_eq!(result.exit_code(), ResultCode::Passed);
    assert!(result.passed >= 8, "{}", result.summary);
    assert_eq!(runner.run_count.get(), 2, "the good runs, and one batch");
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_not_repeated_becomes_a_small_workflow_that_fails_until_it_is_fixed() {
    let folder = tempfile::tempdir().unwrap();
    let runner = FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 });

    let result = search(folder.path(), &runner, None).await.unwrap();

    assert_eq!(
        (result.new_findings, result.open),
        (1, 0),
        "{}",
        result.summary
    );
    assert_contains(
        &result.summary,
        "failure with partial state: cp2: MemberPromote after MemberAdd",
    );
    assert_contains(
        &result.summary,
        "the same with cp2: MemberPromote after MemberAdd",
    );

    let text = fs::read_to_string(&result.workflows[0]).unwrap();
    assert!(
        !text.contains("unrelated") && text.contains("workers: 0"),
        "{text}"
    );
    let finding = plan(&text);
    runner
        .rig_for(&finding)
        .run(&finding)
        .await
        .assert_first_failure("join");
    FakeRunner::default()
        .rig_for(&finding)
        .run(&finding)
        .await
        .assert_no_failure();

    let page = fs::read_to_string(folder.path().join("explore.html")).unwrap();
    assert_contains(&page, "finding 1");
    assert!(result.workflows[0].with_extension("md").exists());
}

#[tokio::test(start_paused = true)]
async fn the_repair_hides_no_bug_that_shows_after_a_plain_reset() {
    let result = search_once(&FakeRunner::with(Behavior::RefusesItsLearner)).await;

    assert_eq!(result.new_findings, 1, "{}", result.summary);
    assert_contains(
        &result.summary,
        "failure with partial state: cp2: MemberAdd, killed",
    );
    assert_contains(&result.summary, "the peer URL is in use");
}

#[tokio::test(start_paused = true)]
async fn a_success_without_the_work_is_a_finding() {
    let result = search_once(&FakeRunner::with(Behavior::PromotesOnce { exit_code: 0 })).await;

    assert_eq!(result.new_findings, 1, "{}", result.summary);
    assert_contains(
        &result.summary,
        "false success: cp2: MemberPromote after MemberAdd",
    );
    assert_contains(&result.summary, "missing on api: \"cp2 has a Node\"");
}

#[tokio::test(start_paused = true)]
async fn what_only_fails_in_a_batch_is_no_finding() {
    let runner = FakeRunner {
        is_only_in_batches: true,
        ..FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 })
    };

    let result = search_once(&runner).await;

    assert_eq!(
        (result.new_findings, result.open),
        (0, 0),
        "{}",
        result.summary
    );
}

/// After the good runs, a batch, the first run alone, and two runs that make its workflow smaller.
const SECOND_CONFIRMATION: usize = 6;

#[tokio::test(start_paused = true)]
async fn one_run_that_goes_wrong_in_another_way_does_not_cost_the_finding() {
    let other_failure = Behavior::PromotesOnce { exit_code: 0 };
    let runner = FakeRunner {
        odd_run: Some((SECOND_CONFIRMATION, Some(other_failure))),
        ..FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 })
    };

    let result = search_once(&runner).await;

    assert_eq!((result.new_findings, result.open), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_trial_that_passes_once_is_undecided_until_the_next_call() {
    let folder = tempfile::tempdir().unwrap();
    let buggy = || FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 });
    let unsteady = FakeRunner {
        odd_run: Some((SECOND_CONFIRMATION, None)),
        ..buggy()
    };

    let first = search(folder.path(), &unsteady, None).await.unwrap();
    let second = search(folder.path(), &buggy(), None).await.unwrap();

    assert_eq!(first.open, 1, "{}", first.summary);
    assert_contains(&first.summary, "repeats the undecided trials");
    assert_eq!((second.new_findings, second.open), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_bug_that_the_other_version_has_too_is_not_new() {
    let buggy = || FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 });

    for (other, new_findings) in [(buggy(), 0), (FakeRunner::default(), 1)] {
        let folder = tempfile::tempdir().unwrap();
        let result = search(folder.path(), &buggy(), Some(&other)).await.unwrap();

        assert_eq!(result.new_findings, new_findings, "{}", result.summary);
        assert_eq!(
            result.summary.contains("also in v1.35.0"),
            new_findings == 0
        );
        assert_eq!(
            result.exit_code() == ResultCode::Inconclusive,
            new_findings == 0
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_finding_is_not_new_before_the_other_version_was_tried() {
    let buggy = || FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 });

    for (other, label, exit_code) in [
        (buggy(), "(also in v1.35.0)", ResultCode::Inconclusive),
        (FakeRunner::default(), "(new)", ResultCode::Failed),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let first = buggy();
        let stopped_at_once = FakeRunner {
            stops_in_run: Some(1),
            stop: first.stop.clone(),
            ..FakeRunner::default()
        };

        let stopped = search(folder.path(), &first, Some(&stopped_at_once)).await;
        let continued = search(folder.path(), &buggy(), Some(&other)).await;

        let stopped = stopped.unwrap();
        assert_contains(&stopped.summary, "(not yet tried with v1.35.0)");
        assert_contains(&stopped.summary, "the same command continues the search");
        assert_eq!(stopped.exit_code(), ResultCode::Inconclusive);
        let continued = continued.unwrap();
        assert_contains(&continued.summary, label);
        assert_eq!(continued.exit_code(), exit_code);
    }
}

#[tokio::test(start_paused = true)]
async fn a_search_that_is_stopped_in_any_run_continues_to_the_same_result() {
    let buggy = || FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 });
    let uninterrupted = buggy();
    let expected = search_once(&uninterrupted).await;

    for number in 1..=uninterrupted.run_count.get() {
        let folder = tempfile::tempdir().unwrap();
        let stopped = FakeRunner {
            stops_in_run: Some(number),
            ..buggy()
        };
        search(folder.path(), &stopped, None).await.unwrap();
        let journal = folder.path().join("search.jsonl");
        let cut_off = fs::read_to_string(&journal).unwrap() + r#"{"type":"tri"#;
        fs::write(&journal, cut_off).unwrap();

        let result = search(folder.path(), &buggy(), None).await.unwrap();
        assert_eq!(
            (result.passed, result.open, result.new_findings),
            (expected.passed, 0, 1),
            "{number}"
        );

        let finished = buggy();
        search(folder.path(), &finished, None).await.unwrap();
        assert_eq!(finished.run_count.get(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_task_that_fails_without_a_fault_is_not_explored() {
    let folder = tempfile::tempdir().unwrap();
    let runner = FakeRunner::with(Behavior::Fails("error execution phase etcd: broken"));

    let error = search(folder.path(), &runner, None).await.unwrap_err();

    assert!(
        matches!(error, ExploreError::FailsWithoutFault { .. }),
        "{error}"
    );
    assert_contains(&error.to_string(), "broken");
    assert_contains(&error.to_string(), "003-good/workflow.yaml");
}

#[tokio::test(start_paused = true)]
async fn one_failure_without_a_fault_neither_ends_the_search_nor_is_forgotten() {
    let runner = FakeRunner {
        odd_run: Some((1, Some(Behavior::Fails("error: broken")))),
        ..FakeRunner::default()
    };

    let result = search_once(&runner).await;

    assert_eq!((result.new_findings, result.open), (0, 0));
    assert!(result.passed > 0 && result.has_unexplained_failure);
    assert_contains(
        &result.summary,
        "runs/001-good has failed without any fault",
    );
}

#[tokio::test(start_paused = true)]
async fn a_folder_belongs_to_one_search_and_one_process() {
    let folder = tempfile::tempdir().unwrap();
    search(folder.path(), &FakeRunner::default(), None)
        .await
        .unwrap();

    assert!(matches!(
        SearchFolder::open(folder.path(), "b"),
        Err(ExploreError::OtherSearch(_))
    ));
    let _open = SearchFolder::open(folder.path(), "a").unwrap();
    assert!(matches!(
        SearchFolder::open(folder.path(), "a"),
        Err(ExploreError::FolderInUse(_))
    ));
}

#[tokio::test(start_paused = true)]
async fn no_trial_passes_in_a_cluster_whose_invariants_lack_evidence() {
    let runner = FakeRunner {
        edit_events: Some(|event| {
            if let Event::Judged { judgement, .. } = event
                && matches!(judgement.name, CheckId::Invariant { .. })
            {
                judgement.verdict = Verdict::Inconclusive;
            }
        }),
        ..FakeRunner::default()
    };

    let result = search_once(&runner).await;

    assert_eq!(
        (result.passed, result.new_findings),
        (0, 0),
        "{}",
        result.summary
    );
    assert!(result.open >= 8, "{}", result.summary);
    assert_eq!(
        runner.run_count.get(),
        5,
        "the good runs, the batch twice, and its chain of four kills halved twice"
    );
}

#[tokio::test(start_paused = true)]
async fn a_search_without_the_proxy_for_the_api_server_says_that_it_lacks_points() {
    let runner = FakeRunner {
        edit_events: Some(|event| {
            if let Event::Cleaned { .. } = event {
                *event = Event::ApiCallsUnwatched {
                    reason: "no iptables".to_owned(),
                };
            }
        }),
        ..FakeRunner::default()
    };

    let result = search_once(&runner).await;

    assert!(result.lacks_points);
    assert_contains(
        &result.summary,
        "no call to the API server was tried: no iptables",
    );
}

#[tokio::test(start_paused = true)]
async fn jobs_share_the_trials_and_find_what_one_finds() {
    let alone = search_once(&FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 })).await;
    let folder = tempfile::tempdir().unwrap();
    let subjects = [Subject::new(&plan(WORKFLOW), "join").unwrap()];
    let runners = [(); 2].map(|()| FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 }));
    let options = [0, 1].map(|job| SearchOptions {
        part: Part::WHOLE.subdivide(job, 2),
        ..search_options(&subjects, &runners[job])
    });

    let mut search = Search::new(&options[0], SearchFolder::open(folder.path(), "a").unwrap());
    let together = search.run_with_jobs(&options[1..]).await.unwrap();

    assert_eq!(
        (together.passed, together.open, together.new_findings),
        (alone.passed, alone.open, alone.new_findings),
        "{}",
        together.summary
    );
    assert!(runners[1].run_count.get() > 0);
}

#[tokio::test(start_paused = true)]
async fn a_job_that_cannot_run_says_so_while_the_others_go_on() {
    let folder = tempfile::tempdir().unwrap();
    let subjects = [Subject::new(&plan(WORKFLOW), "join").unwrap()];
    let runners = [None, Some("the cluster exists")].map(|refusal| FakeRunner {
        refusal,
        ..FakeRunner::default()
    });
    let lines = RefCell::new(Vec::new());
    let record_line = |line: &str| lines.borrow_mut().push(line.to_owned());
    let options = [0, 1].map(|job| SearchOptions {
        part: Part::WHOLE.subdivide(job, 2),
        show: &record_line,
        ..search_options(&subjects, &runners[job])
    });

    let mut search = Search::new(&options[0], SearchFolder::open(folder.path(), "a").unwrap());
    let result = search.run_with_jobs(&options[1..]).await;

    assert!(result.is_err());
    let output = lines.borrow().join("\n");
    let (_, afterwards) = output
        .split_once("one job has stopped: the cluster exists")
        .expect(&output);
    assert!(afterwards.contains(": passed"), "{output}");
}

#[tokio::test(start_paused = true)]
async fn the_counter_of_several_jobs_never_goes_backwards() {
    let folder = tempfile::tempdir().unwrap();
    let subjects = [Subject::new(&plan(WORKFLOW), "join").unwrap()];
    let runners = [(); 2].map(|()| FakeRunner::default());
    let counts = RefCell::new(Vec::new());
    let record_count = |line: &str| {
        let count = line.split(['[', '/']).nth(1);
        let count = count.and_then(|text| text.parse::<usize>().ok());
        counts.borrow_mut().extend(count);
    };
    let options = [0, 1].map(|job| SearchOptions {
        part: Part::WHOLE.subdivide(job, 2),
        show: &record_count,
        ..search_options(&subjects, &runners[job])
    });

    let mut search = Search::new(&options[0], SearchFolder::open(folder.path(), "a").unwrap());
    let result = search.run_with_jobs(&options[1..]).await.unwrap();

    let counts = counts.borrow();
    assert!(counts.is_sorted(), "{counts:?}");
    assert_eq!(counts.last(), Some(&result.passed));
}

/// Turns the verdict on each fault into lost data.
fn lose_data(event: &mut Event) {
    if let Event::Judged { judgement, .. } = event
        && matches!(judgement.name, CheckId::Fault { .. })
    {
        judgement.name = CheckId::invariant(None, "data-equal");
        judgement.verdict = Verdict::Fail;
    }
}

#[tokio::test(start_paused = true)]
async fn data_that_is_lost_in_a_single_run_is_a_finding() {
    let in_batch = (2, None);
    let in_confirmation = (
        SECOND_CONFIRMATION,
        Some(Behavior::PromotesOnce { exit_code: 1 }),
    );
    for (run, behavior) in [in_batch, in_confirmation] {
        let folder = tempfile::tempdir().unwrap();
        let runner = FakeRunner {
            behavior,
            edit_events: Some(lose_data),
            edited_run: Some(run),
            ..FakeRunner::default()
        };

        search(folder.path(), &runner, None).await.unwrap();
        let result = search(folder.path(), &FakeRunner::default(), None)
            .await
            .unwrap();

        assert_eq!(result.exit_code(), ResultCode::Failed, "{}", result.summary);
        assert_contains(&result.summary, &format!("seen in runs/{run:03}"));
        assert_contains(
            &fs::read_to_string(folder.path().join("explore.html")).unwrap(),
            "lost data",
        );
        assert!(result.workflows[0].exists());
    }
}

#[tokio::test(start_paused = true)]
async fn neither_starvation_nor_the_other_version_excuses_damage() {
    let damaged = || FakeRunner {
        edit_events: Some(lose_data),
        ..FakeRunner::default()
    };
    let starved = FakeRunner {
        edit_events: Some(|event| {
            lose_data(event);
            if let Event::Judged { judgement, .. } = event
                && judgement.name.is_invariant("no-alarm")
            {
                judgement.name = CheckId::invariant(None, "machine-load");
                judgement.verdict = Verdict::Inconclusive;
            }
        }),
        edited_run: Some(2),
        ..FakeRunner::default()
    };

    for (runner, against) in [(starved, None), (damaged(), Some(damaged()))] {
        let folder = tempfile::tempdir().unwrap();

        let result = search(folder.path(), &runner, against.as_ref())
            .await
            .unwrap();

        assert_eq!(result.exit_code(), ResultCode::Failed, "{}", result.summary);
    }
}

#[tokio::test(start_paused = true)]
async fn attempts_that_change_nothing_share_a_cluster_that_cannot_be_restored() {
    let workflow = format!("{WORKFLOW}- {{name: reset, reset: {{nodes: leader}}}}");
    let subjects = [Subject::new(&plan(&workflow), "reset").unwrap()];
    let runner = FakeRunner {
        behavior_of_first: Some(Behavior::ChecksBeforeReset),
        ..FakeRunner::default()
    };
    let lines = RefCell::new(Vec::new());
    let options = SearchOptions {
        show: &|line| lines.borrow_mut().push(line.to_owned()),
        ..search_options(&subjects, &runner)
    };
    let folder = tempfile::tempdir().unwrap();

    let mut search = Search::new(&options, SearchFolder::open(folder.path(), "a").unwrap());
    let result = search.run().await.unwrap();

    assert_contains(&lines.borrow().join("\n"), "going on in the same cluster");
    assert_contains(&result.summary, "MemberList");
    assert_contains(&result.summary, "Status");
    assert_eq!(result.exit_code(), ResultCode::Failed, "{}", result.summary);
}

#[tokio::test(start_paused = true)]
async fn a_finding_that_gets_another_example_leaves_no_outdated_files() {
    let folder = tempfile::tempdir().unwrap();
    let findings = folder.path().join("findings");
    fs::create_dir(&findings).unwrap();
    fs::write(findings.join("mine.yaml"), "").unwrap();
    let runner = FakeRunner {
        edit_events: Some(lose_data),
        confirmation_order: ConfirmationOrder::Last,
        ..FakeRunner::default()
    };

    let result = search(folder.path(), &runner, None).await.unwrap();

    let mut expected = BTreeSet::from([findings.join("mine.yaml")]);
    for workflow in result.workflows {
        expected.extend([workflow.with_extension("md"), workflow]);
    }
    let files = findings.read_dir().unwrap();
    let files: BTreeSet<_> = files.map(|file| file.unwrap().path()).collect();
    assert_eq!(files, expected);
}

#[tokio::test(start_paused = true)]
async fn a_loss_in_a_shared_run_counts_as_no_finished_trial() {
    let folder = tempfile::tempdir().unwrap();
    let runner = FakeRunner {
        edit_events: Some(|event| {
            if let Event::Judged { judgement, .. } = event
                && judgement.name.is_expectation(ExpectationKey::State)
            {
                judgement.name = CheckId::invariant(None, "data-equal");
                judgement.verdict = Verdict::Fail;
            }
        }),
        edited_run: Some(2),
        ..FakeRunner::default()
    };
    let subjects = [Subject::new(&plan(WORKFLOW), "join").unwrap()];
    let lines = RefCell::new(Vec::new());
    let options = SearchOptions {
        show: &|line| lines.borrow_mut().push(line.to_owned()),
        ..search_options(&subjects, &runner)
    };

    let mut search = Search::new(&options, SearchFolder::open(folder.path(), "a").unwrap());
    search.run().await.unwrap();

    let lines = lines.borrow();
    let isolation = lines.iter().find(|line| line.contains("needs its own run"));
    assert_contains(isolation.unwrap(), "[0/");
}

#[tokio::test(start_paused = true)]
async fn an_undecided_run_of_the_other_version_is_no_regression_and_is_repeated() {
    let folder = tempfile::tempdir().unwrap();
    let buggy = || FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 });
    let without_proof_of_faults = FakeRunner {
        edit_events: Some(|event| {
            if let Event::Judged { judgement, .. } = event
                && matches!(judgement.name, CheckId::Fault { .. })
            {
                judgement.verdict = Verdict::Inconclusive;
            }
        }),
        ..buggy()
    };

    let first = search(folder.path(), &buggy(), Some(&without_proof_of_faults))
        .await
        .unwrap();
    let second = search(folder.path(), &buggy(), Some(&buggy()))
        .await
        .unwrap();

    assert_eq!(first.exit_code(), ResultCode::Inconclusive);
    assert_contains(&first.summary, "undecided with v1.35.0");
    assert_contains(&second.summary, "also in v1.35.0");
}

fn resolve_to(folder: &Path, kubernetes: &str, etcd: &str) {
    let subject = Subject::new(&plan(WORKFLOW), "join").expect("a subject");
    let images = ResolvedImages {
        kubernetes: kubernetes.to_owned(),
        etcd: vec![etcd.to_owned()],
        ..ResolvedImages::default()
    };
    let mut folder = SearchFolder::open(folder, "a").expect("opened");
    folder.record_images(&subject, images).expect("written");
}

#[tokio::test(start_paused = true)]
async fn a_search_continues_with_its_own_release_and_does_not_pass_for_a_newer_one() {
    let folder = tempfile::tempdir().unwrap();
    let runner = FakeRunner::default();
    let stopped = FakeRunner {
        stops_in_run: Some(2),
        ..FakeRunner::default()
    };
    search(folder.path(), &stopped, None).await.unwrap();
    // This journal has its version only in the good runs. The fake runner does not record it.
    let journal = folder.path().join("search.jsonl");
    let with_version = fs::read_to_string(&journal).unwrap().replace(
        r#""initial_kubernetes":"""#,
        r#""initial_kubernetes":"v1.36.3""#,
    );
    fs::write(journal, with_version).unwrap();

    resolve_to(folder.path(), "v1.36.9", "3.6.16");
    let result = search(folder.path(), &runner, None).await.unwrap();

    assert_eq!(
        (result.open, result.exit_code()),
        (0, ResultCode::Inconclusive)
    );
    assert_contains(&result.summary, "v1.36.9");
    let batch = fs::read_to_string(folder.path().join("runs/003-trials/workflow.yaml")).unwrap();
    assert_contains(&batch, "kubernetes: v1.36.3");

    resolve_to(folder.path(), "v1.36.3", "3.6.16");
    let result = search(folder.path(), &runner, None).await.unwrap();
    assert_eq!(result.exit_code(), ResultCode::Passed);
}

#[tokio::test(start_paused = true)]
async fn a_finished_search_does_not_pass_for_an_image_with_another_etcd() {
    let folder = tempfile::tempdir().unwrap();

    for (etcd, code) in [
        ("3.6.16", ResultCode::Passed),
        ("3.7.0", ResultCode::Inconclusive),
    ] {
        resolve_to(folder.path(), "v1.36.3", etcd);
        let result = search(folder.path(), &FakeRunner::default(), None)
            .await
            .unwrap();

        assert_eq!(result.exit_code(), code, "{}", result.summary);
    }
}

fn read_journal(folder: &Path, entry_type: &str) -> Vec<serde_json::Value> {
    let text = fs::read_to_string(folder.join("search.jsonl")).expect("a journal");
    text.lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).expect("JSON"))
        .filter(|entry| entry["type"] == entry_type)
        .collect()
}

#[tokio::test(start_paused = true)]
async fn shared_runs_pass_the_same_trials_with_fewer_joins() {
    let folder = tempfile::tempdir().unwrap();
    let shared = FakeRunner::default();
    let single = FakeRunner {
        method: Method::Single,
        ..FakeRunner::default()
    };

    let result = search(folder.path(), &shared, None).await.unwrap();

    let alone = search_once(&single).await;
    assert_eq!(
        result.passed, alone.passed,
        "{}\n{}",
        result.summary, alone.summary
    );
    assert!(shared.join_count < single.join_count);
    let page = fs::read_to_string(folder.path().join("explore.html")).unwrap();
    assert_eq!(page.matches("group&nbsp;1<").count(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_failure_that_needs_two_faults_is_a_finding_with_only_those() {
    let folder = tempfile::tempdir().unwrap();
    let runner = FakeRunner::with(Behavior::RetriesOnce);

    let result = search(folder.path(), &runner, None).await.unwrap();

    assert_eq!(
        (result.new_findings, result.open),
        (1, 0),
        "{}",
        result.summary
    );
    assert_contains(
        &result.summary,
        "MemberPromote after MemberUpdate (following cp2: MemberAdd, ",
    );
    let finding = plan(&fs::read_to_string(&result.workflows[0]).unwrap());
    assert_eq!(finding.tasks[1].faults.len(), 2);
    runner
        .rig_for(&finding)
        .run(&finding)
        .await
        .assert_first_failure("join");
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_not_retried_only_passes_in_its_own_run() {
    let folder = tempfile::tempdir().unwrap();
    let runner = FakeRunner::with(Behavior::IgnoresFailedAdd);

    search(folder.path(), &runner, None).await.unwrap();

    let mut refusals = read_journal(folder.path(), "tried");
    refusals.retain(|entry| entry["trial"]["fault"]["kind"] == "refused");
    assert_eq!(refusals.len(), 2);
    for entry in refusals {
        let is_add = entry["trial"]["fault"]["point"]["call"]["call"] == "MemberAdd";
        assert_eq!(entry["attempt"]["shared_task"].is_null(), is_add, "{entry}");
    }
}

#[tokio::test(start_paused = true)]
async fn faults_that_are_never_reached_do_not_pass_with_the_others() {
    let folder = tempfile::tempdir().unwrap();
    // Only the good runs have the write, and so a point for it.
    let runner = FakeRunner {
        edit_events: Some(|event| {
            if let Event::EtcdCallProxied { call, .. } = event
                && call.method == "MemberPromote"
            {
                call.method = "MemberUpdate".to_owned();
            }
        }),
        edited_run: Some(1),
        ..FakeRunner::default()
    };

    let result = search(folder.path(), &runner, None).await.unwrap();

    assert_eq!(
        (result.new_findings, result.open),
        (0, 5),
        "{}",
        result.summary
    );
    assert_eq!(read_journal(folder.path(), "shared-run-failed").len(), 0);
    for entry in read_journal(folder.path(), "tried") {
        let is_reached = entry["trial"]["fault"]["point"]["call"]["call"] != "MemberUpdate";
        assert_eq!(
            entry["attempt"]["result"]["is"] == "passed",
            is_reached,
            "{entry}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn confirmations_can_wait_for_the_last_trial() {
    let folder = tempfile::tempdir().unwrap();
    let runner = FakeRunner {
        confirmation_order: ConfirmationOrder::Last,
        ..FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 })
    };

    let result = search(folder.path(), &runner, None).await.unwrap();

    assert_eq!((result.new_findings, result.open), (1, 0));
    let journal = fs::read_to_string(folder.path().join("search.jsonl")).unwrap();
    assert!(journal.rfind(r#""tried""#) < journal.find(r#""verified""#));
}

async fn search_workflow(folder: &Path, workflow: &str, runner: &FakeRunner) -> SearchResult {
    let subjects = [Subject::new(&plan(workflow), "join").expect("a task")];
    let options = search_options(&subjects, runner);
    let mut search = Search::new(&options, SearchFolder::open(folder, "a").expect("opened"));
    search.reopen_undecided_trials().expect("written");
    search.run().await.expect("a result")
}

#[tokio::test(start_paused = true)]
async fn trials_expect_ready_nodes_and_are_repeated_for_new_expectations_of_the_user() {
    let folder = tempfile::tempdir().unwrap();
    let runner = FakeRunner::default();
    let with_expect = WORKFLOW.replace(
        "{nodes: cp2}",
        "{nodes: cp2}, expect: {joins: ok, members: {voters: 2}}",
    );

    for workflow in [WORKFLOW, &with_expect] {
        let result = search_workflow(folder.path(), workflow, &runner).await;
        assert_eq!(result.exit_code(), ResultCode::Passed, "{}", result.summary);
    }

    let [first, second] = ["002", "003"].map(|run| {
        let text = fs::read_to_string(
            folder
                .path()
                .join(format!("runs/{run}-trials/workflow.yaml")),
        )
        .unwrap();
        plan(&text).tasks[2].expect.clone()
    });
    assert_eq!(first.nodes.unwrap().ready.min, Some(2));
    assert!(second.members.is_some() && second.joins.is_none());
}

#[tokio::test(start_paused = true)]
async fn a_failure_that_only_the_repetition_with_all_checks_shows_is_confirmed() {
    // After the good runs and the batch, the third run checks only the batch's symptom.
    let runner = FakeRunner {
        odd_run: Some((3, None)),
        ..FakeRunner::with(Behavior::PromotesOnce { exit_code: 1 })
    };
    let folder = tempfile::tempdir().unwrap();

    search(folder.path(), &runner, None).await.unwrap();

    let journal = fs::read_to_string(folder.path().join("search.jsonl")).unwrap();
    let first = journal
        .lines()
        .find(|line| line.contains(r#""type":"verified""#));
    assert_contains(first.unwrap(), r#""verdict":"confirmed""#);
}

/// The exit code of a journal, as when the results of pods are merged. `None` if it is refused.
async fn conclude_journal(lines: &[String]) -> Option<ResultCode> {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("search.jsonl"), lines.join("\n") + "\n").expect("written");
    let runner = FakeRunner::default();
    runner.stop.soft.cancel();
    Some(search(folder.path(), &runner, None).await.ok()?.exit_code())
}

#[tokio::test(start_paused = true)]
async fn no_search_passes_with_a_lost_damaged_or_failed_trial() {
    let folder = tempfile::tempdir().unwrap();
    search(folder.path(), &FakeRunner::default(), None)
        .await
        .unwrap();
    let text = fs::read_to_string(folder.path().join("search.jsonl")).unwrap();
    let passed: Vec<String> = text
        .lines()
        .filter(|line| !line.contains(r#""type":"isolated""#))
        .map(str::to_owned)
        .collect();
    assert_eq!(conclude_journal(&passed).await, Some(ResultCode::Passed));

    let failure = r#""is":"suspect","symptom":{"severity":"false-success","differences":[],"missing_writes":[],"failure":"nodes"}"#;
    for seed in 0..20 {
        let mut lines = passed.clone();
        let mut rng = fastrand::Rng::with_seed(seed);
        let index = rng.usize(..lines.len());
        match seed % 5 {
            0 => drop(lines.remove(index)),
            1 => lines.truncate(index),
            2 => lines[index].truncate(rng.usize(1..20)),
            3 => lines[0] = lines[0].replace(r#""a""#, r#""another build""#),
            _ => lines.push(passed[index.max(2)].replace(r#""is":"passed""#, failure)),
        }

        assert_ne!(
            conclude_journal(&lines).await,
            Some(ResultCode::Passed),
            "seed {seed}"
        );
    }
}
