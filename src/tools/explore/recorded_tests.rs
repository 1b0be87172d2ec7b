//! Points and verdicts from real runs of kubeadm 1.36.3. The records keep only the events that a search reads.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use super::baseline::{Baseline, GoodRuns};
use super::explored_task::Subject;
use super::fault_trials::{Trial, single_fault_trials};
use super::finding::{Suspect, merge_suspects};
use super::fixture::{failure, log_of_calls};
use super::grouping::Grouping;
use super::journal::{Attempt, Entry, Journal, SharedFailure, Verification, VerificationVerdict};
use super::judge::{Judge, TrialResult};
use super::known_bugs::load_known_bugs;
use super::options::Method;
use super::schedule::count_groups_for_one_cluster;
use super::search::add_good_runs;
use super::series::{has_failed_without_change, plan_series};
use super::symptom::{Severity, Symptom};
use super::task_log::{RunLog, TaskLog};
use super::trial_group::TrialGroup;
use super::workflows::{plan_workflow, plan_yaml};
use joinder_checks::expect::{Difference, ExpectedState};
use joinder_model::event::ClusterFacts;
use joinder_model::record::read_events;
use joinder_run::runner::find_example;

fn subject(command: &str) -> Subject {
    let name = format!("explore/{command}");
    let example = Path::new(&name);
    let plan = plan_yaml(example, &find_example(example).unwrap()).unwrap();
    Subject::new(&plan, command).unwrap()
}

fn read_run<'a>(subject: &'a Subject, workflow: &Value, record: &str) -> RunLog<'a> {
    let mut log = RunLog::new(subject, &plan_workflow(workflow).unwrap());
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../../tests/data/explore")
        .join(record);
    read_events(&folder, |entry| drop(log.apply(entry))).unwrap();
    log
}

fn baseline(subject: &Subject) -> Baseline {
    let recording = subject.recording_workflow(3);
    let log = read_run(
        subject,
        &recording.workflow,
        &format!("{}-good", subject.name),
    );
    let mut good_runs = GoodRuns::default();
    add_good_runs(&mut good_runs, &recording, &log, Duration::ZERO);
    Baseline::new(subject, &good_runs)
}

fn find_trial(subject: &Subject, baseline: &Baseline, description: &str) -> Trial {
    let mut trials = single_fault_trials(subject, baseline, true).into_iter();
    trials
        .find(|trial| trial.to_string() == description)
        .expect(description)
}

fn group_trials(
    subject: &Subject,
    baseline: &Baseline,
    trials: &[Trial],
    method: Method,
) -> Vec<TrialGroup> {
    let journal = &Journal::default();
    Grouping {
        subject,
        baseline,
        journal,
        method,
    }
    .group(trials)
}

fn known_bug(
    subject: &Subject,
    baseline: &Baseline,
    trial: &Trial,
    symptom: &Symptom,
) -> Option<String> {
    let suspect = Suspect { trial, symptom };
    let mut bugs = load_known_bugs().into_iter();
    Some(
        bugs.find(|bug| bug.explains(&suspect, subject, baseline))?
            .workflow,
    )
}

#[test]
fn the_points_of_a_join_and_a_reset_have_no_polls_and_no_names_of_the_cluster() {
    for command in ["join", "reset"] {
        let baseline = baseline(&subject(command));
        let points: Vec<String> = baseline.points.iter().map(ToString::to_string).collect();

        insta::assert_snapshot!(command, points.join("\n"));
    }
}

#[test]
fn a_killed_upgrade_is_only_repeated_once_the_api_server_is_back() {
    let join = subject("join");
    let baseline = baseline(&join);
    let kill = find_trial(&join, &baseline, "cp2: MemberAdd, killed after");

    let written = subject("upgrade").single_workflow(&baseline, &kill, None);

    assert_eq!(
        written.tasks_by_trial[0].with_fault_and_recovery,
        [
            "upgrade",
            "upgrade: the API server is back",
            "upgrade: again"
        ]
    );
}

#[test]
fn the_search_of_an_installer_begins_with_kills_after_changes_of_membership() {
    let mut subject = subject("join");
    let baseline = baseline(&subject);
    subject.is_installer = true;
    let trials = single_fault_trials(&subject, &baseline, false);

    let groups = group_trials(&subject, &baseline, &trials, Method::Shared);

    for (group, call) in groups[..2]
        .iter()
        .zip(["cp2: MemberAdd", "cp2: MemberPromote"])
    {
        let group = group.to_string();
        assert!(
            group.starts_with(call) && group.ends_with("killed after"),
            "{group}"
        );
    }
}

#[test]
fn each_trial_of_a_deep_search_gives_a_valid_workflow() {
    for command in ["join", "reset"] {
        let subject = subject(command);
        let baseline = baseline(&subject);
        let trials = single_fault_trials(&subject, &baseline, true);

        for method in [Method::Shared, Method::Single] {
            let groups = group_trials(&subject, &baseline, &trials, method);
            plan_workflow(&subject.batch_workflow(&baseline, &groups).workflow).unwrap();
        }
        for trial in &trials {
            assert!(trial.fits_in_workflow(), "{trial}");
            plan_workflow(&subject.single_workflow(&baseline, trial, None).workflow).unwrap();
        }
    }
}

#[test]
fn a_killed_leader_has_time_to_restart_and_is_the_last_trial_of_its_cluster() {
    let subject = subject("join");
    let baseline = baseline(&subject);
    let mut trials = single_fault_trials(&subject, &baseline, true);
    trials.retain(|trial| trial.fault.kind.kills_leader());
    let groups = group_trials(&subject, &baseline, &trials, Method::Shared);

    let batch = subject.batch_workflow(&baseline, &groups[..1]);

    let trial = &batch.workflow["tasks"][subject.setup.len()];
    assert_eq!(trial["expect"]["state"]["within"], "60s");
    assert!(groups.len() > 1);
    assert_eq!(count_groups_for_one_cluster(&groups), 1);
}

#[test]
fn a_batch_gives_the_invariants_time_after_its_last_trial() {
    let subject = subject("join");
    let baseline = baseline(&subject);
    let trials = single_fault_trials(&subject, &baseline, false);
    let groups = group_trials(&subject, &baseline, &trials[..2], Method::Single);

    let batch = subject.batch_workflow(&baseline, &groups);

    let last_task = batch.workflow["tasks"].as_array().unwrap().last().unwrap();
    assert_eq!(last_task["wait"]["time"], "11s");
    assert_eq!(
        batch.tasks_by_trial[1].afterwards.as_deref(),
        last_task["name"].as_str()
    );
}

#[test]
fn a_reset_that_keeps_its_member_has_lost_the_quorum_and_is_known_only_at_its_own_call() {
    let subject = subject("reset");
    let baseline = baseline(&subject);
    let trial = find_trial(&subject, &baseline, "cp2: get nodes, refused");
    let written = subject.single_workflow(&baseline, &trial, None);
    let log = read_run(&subject, &written.workflow, "reset-node-refused");

    let judge = Judge {
        subject: &subject,
        baseline: &baseline,
    };
    let Some(TrialResult::Suspect { symptom }) =
        judge.judge(&trial, &written.tasks_by_trial[0], &log)
    else {
        panic!("it is a suspect");
    };

    assert_eq!(
        (symptom.severity, &symptom.error),
        (Severity::LostQuorum, &None)
    );
    assert_eq!(
        symptom.signature(),
        "[reset] Unable to fetch the kubeadm-config ConfigMap from cluster"
    );
    assert_eq!(
        known_bug(&subject, &baseline, &trial, &symptom).as_deref(),
        Some("bugs/reset-read-refused")
    );
    let other_call = find_trial(&subject, &baseline, "cp2: list pods, refused");
    assert_eq!(known_bug(&subject, &baseline, &other_call, &symptom), None);
}

const CERTS_REFUSED: &str = "cp2: get secrets/kubeadm-certs, refused";
const REFUSAL: &str =
    "error execution phase download-certs: error downloading certs: refused by joinder's fault";

fn join_trial(description: &str) -> Trial {
    let subject = subject("join");
    find_trial(&subject, &baseline(&subject), description)
}

fn failed_in_batch(trial: &Trial, symptom: Symptom) -> Entry {
    let attempt = Attempt {
        expectations_id: None,
        result: TrialResult::Suspect { symptom },
        run: "runs/002-trials".to_owned(),
        duration: Duration::ZERO,
        shared_task: None,
    };
    Entry::Tried {
        trial: trial.clone(),
        attempt,
    }
}

fn verified(trial: &Trial, verdict: VerificationVerdict, symptom: Option<Symptom>) -> Entry {
    let verification = Verification {
        verdict,
        symptom,
        run: "runs/003-alone".to_owned(),
        reduced_trial: None,
    };
    Entry::Verified {
        trial: trial.clone(),
        verification,
    }
}

#[test]
fn a_known_call_excuses_only_the_known_symptom() {
    let subject = subject("join");
    let baseline = baseline(&subject);
    let trial = join_trial(CERTS_REFUSED);

    for (severity, error, expected) in [
        (
            Severity::CleanFailure,
            REFUSAL,
            Some("bugs/join-read-refused"),
        ),
        (Severity::CleanFailure, "panic: nil pointer", None),
        (Severity::LostQuorum, REFUSAL, None),
        (Severity::LostData, REFUSAL, None),
    ] {
        let bug = known_bug(&subject, &baseline, &trial, &failure(severity, error));
        assert_eq!(bug.as_deref(), expected, "{severity:?}: {error}");
    }
}

#[test]
fn a_known_error_with_another_residue_is_not_known() {
    let subject = subject("join");
    let mut baseline = baseline(&subject);
    baseline.kubernetes = "v1.34.4".to_owned();
    let trial = join_trial("cp2: MemberPromote after MemberAdd, answer lost");

    for (fact, is_known) in [("cp2 is a voter", true), ("cp2 is a learner", false)] {
        let mut symptom = failure(
            Severity::FailureWithRemains,
            "can only promote a learner member",
        );
        symptom.differences.push(Difference {
            source: "etcd".to_owned(),
            fact: fact.to_owned(),
            is_missing: false,
        });

        assert_eq!(
            known_bug(&subject, &baseline, &trial, &symptom).is_some(),
            is_known
        );
    }
}

#[test]
fn another_error_at_the_same_call_is_not_added_to_a_finding() {
    let trials = [CERTS_REFUSED, "cp2: get secrets/kubeadm-certs, answer lost"].map(join_trial);
    let timeout = REFUSAL.replace("refused by joinder's fault", "Get: deadline exceeded");

    for (error, is_added) in [(timeout.as_str(), true), ("panic: nil pointer", false)] {
        let mut journal = Journal::default();
        journal.apply(failed_in_batch(
            &trials[0],
            failure(Severity::CleanFailure, REFUSAL),
        ));
        journal.apply(verified(&trials[0], VerificationVerdict::Confirmed, None));
        journal.apply(failed_in_batch(
            &trials[1],
            failure(Severity::CleanFailure, error),
        ));

        let merged = merge_suspects(&journal, &trials, |_| false);

        assert_eq!(merged.findings[0].includes(&trials[1]), is_added);
    }
}

#[test]
fn a_finding_includes_a_failure_from_before_the_confirmed_one() {
    let trials = [CERTS_REFUSED, "cp2: get secrets/kubeadm-certs, answer lost"].map(join_trial);
    let mut journal = Journal::default();
    for trial in &trials {
        journal.apply(failed_in_batch(
            trial,
            failure(Severity::CleanFailure, REFUSAL),
        ));
    }
    journal.apply(verified(&trials[1], VerificationVerdict::Confirmed, None));

    let merged = merge_suspects(&journal, &trials, |_| false);

    assert!(merged.findings[0].includes(&trials[0]));
    assert!(merged.unconfirmed.is_empty());
}

#[test]
fn the_worst_failure_is_the_first_to_be_confirmed() {
    let trials = [CERTS_REFUSED, "cp2: list pods, refused"].map(join_trial);
    let mut journal = Journal::default();
    for (trial, severity) in trials
        .iter()
        .zip([Severity::CleanFailure, Severity::FalseSuccess])
    {
        journal.apply(failed_in_batch(trial, failure(severity, REFUSAL)));
    }

    let merged = merge_suspects(&journal, &trials, |_| false);

    assert_eq!(merged.unconfirmed[0].trial, &trials[1]);
}

#[test]
fn no_later_entry_of_a_journal_takes_back_a_loss() {
    let trials = [join_trial(CERTS_REFUSED)];
    let trial = &trials[0];
    let lesser = failure(Severity::CleanFailure, REFUSAL);

    for severity in [Severity::LostData, Severity::LostQuorum] {
        for later in [
            verified(trial, VerificationVerdict::Dismissed, None),
            verified(trial, VerificationVerdict::Intermittent, None),
            verified(trial, VerificationVerdict::Confirmed, Some(lesser.clone())),
            Entry::Reopened {
                trial: trial.clone(),
            },
        ] {
            let mut journal = Journal::default();
            journal.apply(failed_in_batch(trial, failure(severity, REFUSAL)));
            journal.apply(later);

            let findings = merge_suspects(&journal, &trials, |_| false).findings;

            assert_eq!(
                (findings[0].severity(), findings[0].run),
                (severity, "runs/002-trials")
            );
        }
    }
}

#[test]
fn a_failure_without_a_fault_counts_in_whichever_pod_it_was() {
    let mut journal = Journal::default();
    for failed_runs in [Vec::new(), vec!["runs/001-good-part2".to_owned()]] {
        let mut baseline = Box::new(baseline(&subject("join")));
        baseline.failed_runs = failed_runs;
        journal.apply(Entry::Recorded {
            subject: "join".to_owned(),
            baseline,
            is_offline: true,
        });
    }

    assert_eq!(journal.baselines["join"].failed_runs.len(), 1);
}

#[test]
fn the_trials_of_a_join_share_five_runs_whose_triggers_skip_the_retries() {
    let subject = subject("join");
    let baseline = baseline(&subject);
    let trials = single_fault_trials(&subject, &baseline, false);

    let groups = group_trials(&subject, &baseline, &trials, Method::Shared);

    assert_eq!(groups.len(), 5);
    let refusals = groups[0].combined().faults_by_attempt().concat();
    let numbers: Vec<u64> = refusals
        .iter()
        .filter(|fault| fault["on"]["call"] == "MemberList")
        .map(|fault| fault["on"]["nth"].as_u64().unwrap_or(1))
        .collect();
    assert_eq!(numbers, [1, 3, 5, 1, 3], "before and after MemberAdd");
}

#[test]
fn the_same_error_of_the_same_call_in_two_places_is_one_finding() {
    let first_error = r#"health check: job "check-1" already exists"#;
    let wrapped = r#"error execution phase preflight: health check: job "check-2" already exists"#;

    for (second_trial, second_error, finding_count) in [
        ("cp2: list pods #2, refused", wrapped, 1),
        ("cp2: list pods #2, refused", "health check: no nodes", 2),
        (CERTS_REFUSED, wrapped, 2),
    ] {
        let trials = ["cp2: list pods, refused", second_trial].map(join_trial);
        let mut journal = Journal::default();
        for (trial, error) in trials.iter().zip([first_error, second_error]) {
            journal.apply(failed_in_batch(
                trial,
                failure(Severity::CleanFailure, error),
            ));
            journal.apply(verified(trial, VerificationVerdict::Confirmed, None));
        }

        assert_eq!(
            merge_suspects(&journal, &trials, |_| false).findings.len(),
            finding_count
        );
    }
}

#[test]
fn the_failure_of_one_fault_explains_no_worse_or_other_failure_of_a_shared_run() {
    let alone = join_trial(CERTS_REFUSED);
    let combined = Trial {
        combined_with: vec![join_trial("cp2: list pods, refused").fault],
        ..alone.clone()
    };

    for (shared, is_explained) in [
        (failure(Severity::CleanFailure, REFUSAL), true),
        (
            failure(Severity::CleanFailure, "another phase: refused"),
            false,
        ),
        (failure(Severity::FalseSuccess, REFUSAL), false),
    ] {
        let mut journal = Journal::default();
        journal.apply(failed_in_batch(
            &alone,
            failure(Severity::CleanFailure, REFUSAL),
        ));
        let attempt = Attempt {
            result: TrialResult::Suspect { symptom: shared },
            ..journal.attempts[0].1.clone()
        };
        journal.shared_failures.push(SharedFailure {
            combined: combined.clone(),
            attempt,
        });

        assert_eq!(
            journal.unexplained_failure_indexes().is_empty(),
            is_explained
        );
    }
}

#[test]
fn a_series_repeats_a_shared_group_and_has_no_kill() {
    let join = subject("join");
    let baseline = baseline(&join);
    let trials = single_fault_trials(&join, &baseline, false);
    let shared = group_trials(&join, &baseline, &trials, Method::Shared).remove(0);
    let refusal = TrialGroup::Own(join_trial(CERTS_REFUSED));
    let kill = TrialGroup::Own(join_trial("cp2: MemberAdd, killed after"));

    for (command, groups, attempts) in [
        ("upgrade", [&refusal, &refusal, &kill], 2),
        ("upgrade", [&kill, &refusal, &refusal], 1),
        ("upgrade", [&refusal, &shared, &kill], 12),
        ("init", [&refusal, &refusal, &refusal], 1),
    ] {
        let series = plan_series(&subject(command), groups.map(Clone::clone).into());

        assert_eq!(series.len(), attempts, "{command}: {}", groups[1]);
    }
}

#[test]
fn a_cluster_is_only_used_again_if_a_fault_has_ended_kubeadm_and_nothing_has_changed() {
    let reset = subject("reset");
    let mut baseline = baseline(&reset);
    let trial = find_trial(&reset, &baseline, "cp2: get nodes, refused");
    let workflow = reset.single_workflow(&baseline, &trial, None).workflow;
    let run = read_run(&reset, &workflow, "reset-node-refused");
    let failed = run.ended("reset").expect("it has run");
    let attempt = |calls| TaskLog {
        outcome: failed.outcome.clone(),
        facts: failed.facts.clone(),
        ..log_of_calls(calls)
    };
    assert!(
        !has_failed_without_change(&attempt("MemberList!"), &baseline),
        "its files are gone"
    );

    let facts = failed.facts.as_ref().expect("facts");
    let sources = facts.0.iter().filter_map(|(source, facts)| {
        Some((
            source.clone(),
            facts.as_ref().ok()?.iter().cloned().collect(),
        ))
    });
    baseline.before = ExpectedState {
        has: sources.collect(),
        ..ExpectedState::default()
    };
    assert!(has_failed_without_change(
        &attempt("MemberList!"),
        &baseline
    ));
    for (reason, log) in [
        ("no fault", attempt("MemberList")),
        ("a write", attempt("MemberRemove MemberList!")),
        (
            "no source has answered",
            TaskLog {
                facts: Some(ClusterFacts::default()),
                ..attempt("MemberList!")
            },
        ),
        (
            "no facts",
            TaskLog {
                facts: None,
                ..attempt("MemberList!")
            },
        ),
        (
            "no failure",
            TaskLog {
                outcome: None,
                ..attempt("MemberList!")
            },
        ),
    ] {
        assert!(!has_failed_without_change(&log, &baseline), "{reason}");
    }
}

#[test]
fn only_established_clean_failures_at_calls_without_a_retry_share_a_table() {
    let trials = [CERTS_REFUSED, "cp2: list pods, refused"].map(join_trial);
    let unretried = |severity, error| Symptom {
        lacks_retry: true,
        ..failure(severity, error)
    };
    let other_error = "error execution phase check-etcd: no pods";

    for (other, row_count) in [
        (unretried(Severity::CleanFailure, other_error), 2),
        (unretried(Severity::FailureWithRemains, other_error), 0),
        (failure(Severity::CleanFailure, other_error), 0),
    ] {
        let first = unretried(Severity::CleanFailure, REFUSAL);
        let mut journal = Journal::default();
        journal.apply(failed_in_batch(&trials[0], first.clone()));
        journal.apply(verified(
            &trials[0],
            VerificationVerdict::Confirmed,
            Some(first),
        ));
        journal.apply(failed_in_batch(&trials[1], other.clone()));
        let count_rows = |journal: &Journal, is_known| {
            let findings = merge_suspects(journal, &trials, |_| is_known).findings;
            let tables = findings
                .iter()
                .map(|finding| finding.suspects_by_unretried_call().len());
            tables.max()
        };

        assert_eq!(
            count_rows(&journal, false),
            Some(0),
            "it was seen only once"
        );
        assert_eq!(count_rows(&journal, true), Some(row_count));
        journal.apply(verified(
            &trials[1],
            VerificationVerdict::Confirmed,
            Some(other),
        ));
        assert_eq!(count_rows(&journal, false), Some(row_count));
    }
}
