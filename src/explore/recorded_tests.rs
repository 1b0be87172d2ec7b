//! Points and verdicts from real runs of kubeadm 1.36.3. The records keep only the events that a search reads.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use super::baseline::{Baseline, GoodRuns};
use super::explored_task::Subject;
use super::fault_trials::{Trial, single_fault_trials};
use super::finding::Suspect;
use super::judge::{Judge, TrialResult};
use super::known_bugs::load_known_bugs;
use super::search::add_good_runs;
use super::symptom::{Severity, Symptom};
use super::task_log::RunLog;
use super::workflows::{plan_workflow, plan_yaml};
use crate::record::read_events;
use crate::workflow::find_example;

fn subject(command: &str) -> Subject {
    let name = format!("explore/{command}");
    let example = Path::new(&name);
    let plan = plan_yaml(example, &find_example(example).unwrap()).unwrap();
    Subject::new(&plan, command).unwrap()
}

fn read_run<'a>(subject: &'a Subject, workflow: &Value, record: &str) -> RunLog<'a> {
    let mut log = RunLog::new(subject, &plan_workflow(workflow).unwrap());
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/data/explore")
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
fn each_trial_of_a_deep_search_gives_a_valid_workflow() {
    for command in ["join", "reset"] {
        let subject = subject(command);
        let baseline = baseline(&subject);
        let trials = single_fault_trials(&subject, &baseline, true);

        plan_workflow(&subject.batch_workflow(&baseline, &trials).workflow).unwrap();
        for trial in &trials {
            assert!(trial.fits_in_workflow(), "{trial}");
            plan_workflow(&subject.single_workflow(&baseline, trial, None).workflow).unwrap();
        }
    }
}

#[test]
fn a_batch_gives_the_invariants_time_after_its_last_trial() {
    let subject = subject("join");
    let baseline = baseline(&subject);
    let trials = single_fault_trials(&subject, &baseline, false);

    let batch = subject.batch_workflow(&baseline, &trials[..2]);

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
