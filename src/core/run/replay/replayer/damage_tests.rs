//! Seeded property tests: recorded joins are cut off by a timeout, with or without damage, on an idle or a starved machine.

use fastrand::Rng;
use serde_json::{Value, json};

use super::record_fixture::{Record, stamp_of};
use joinder_checks::judge::{Conclusion, InconclusivePolicy, ResultCode, decide_exit_code};
use joinder_model::event::{Harm, Verdict};

/// One for each seed. Each has two voters that answer while a later node joins.
const RUNS: [&str; 3] = ["join-five", "join-serial", "join-five"];
const POLICIES: [InconclusivePolicy; 3] = [
    InconclusivePolicy::Report,
    InconclusivePolicy::CountAsPassed,
    InconclusivePolicy::CountAsFailed,
];

#[test]
fn with_damage_no_load_budget_or_policy_changes_the_failure() {
    let mut excused = Vec::new();
    for (seed, name) in (0..).zip(RUNS) {
        let record = Record::read(name);
        let mut rng = Rng::with_seed(seed);

        let on_idle_machine = (Harm::DAMAGE[rng.usize(..Harm::DAMAGE.len())], false);
        let on_starved_machine = Harm::DAMAGE.map(|harm| (harm, true));
        for (harm, is_starved) in on_starved_machine.into_iter().chain([on_idle_machine]) {
            let edited = record
                .clone()
                .with_timed_out_join(Some(harm), is_starved, &mut rng);
            let result = edited.judge();

            for policy in POLICIES {
                for rest_of_budget in [None, Some(Conclusion::NotAttempted)] {
                    let code = decide_exit_code(result.conclusions().chain(rest_of_budget), policy);
                    if code != ResultCode::Failed {
                        excused.push(format!("{name}, {harm:?}, starved: {is_starved}"));
                    }
                }
            }
        }
    }

    excused.dedup();
    assert!(excused.is_empty(), "{excused:#?}");
}

#[test]
fn a_plain_timeout_is_inconclusive_only_on_a_starved_machine() {
    for (seed, name) in (0..).zip(RUNS) {
        let record = Record::read(name);

        for (is_starved, expected) in [
            (true, ResultCode::Inconclusive),
            (false, ResultCode::Failed),
        ] {
            let edited =
                record
                    .clone()
                    .with_timed_out_join(None, is_starved, &mut Rng::with_seed(seed));
            let result = edited.judge();

            let code = decide_exit_code(result.conclusions(), InconclusivePolicy::Report);
            assert_eq!(code, expected, "{name}: {result:?}");
        }
    }
}

#[test]
fn a_learner_that_a_timeout_has_left_is_inconclusive_even_if_it_stops_the_task() {
    for (error, is_starved, expected) in [
        ("context deadline exceeded", true, ResultCode::Inconclusive),
        ("context deadline exceeded", false, ResultCode::Failed),
        ("permission denied", true, ResultCode::Failed),
    ] {
        let mut record = Record::read("join-serial");
        record.cut_during_a_join(&mut Rng::with_seed(0));
        let mut samples = record.voter_samples();
        if is_starved {
            record.starve_since(&stamp_of(&record.0[0]));
        }
        for started in record.running_kubeadms() {
            record.finish_kubeadm(&started, Some(error));
        }
        for _ in 0..4 {
            record.sample(&mut samples, is_starved);
        }

        let (task, took) = (record.last("task-started"), json!({"secs": 1, "nanos": 0}));
        record.push(1, json!({"type": "task-finished", "index": task["index"], "name": task["name"], "outcome": {"is": "stopped"}, "counts": false, "took": took}));
        record.push(1, json!({"type": "case-finished", "index": 1, "failed": null, "undecided": false, "left": false, "took": took}));

        let result = record.judge();
        let code = decide_exit_code(result.conclusions(), InconclusivePolicy::Report);
        assert_eq!(code, expected, "{error}, starved: {is_starved}: {result:?}");
    }
}

#[test]
fn starvation_does_not_explain_a_wrong_result() {
    for name in [
        "breaks-leader",
        "breaks-lost-writes",
        "breaks-stale-reads",
        "breaks-order",
    ] {
        let Record(events) = Record::read(name);
        let mut starved = Record(events[..2].to_vec());
        for event in &events[2..] {
            if event["type"] == "evidence" {
                let period = starved
                    .0
                    .iter()
                    .rfind(|event| event["type"] == "machine-starved");
                starved.starve_since(&stamp_of(period.unwrap_or(&events[0])));
            }
            starved.0.push(event.clone());
        }

        assert!(starved.judge().first_failure.is_some(), "{name}");
    }
}

#[test]
fn an_installer_that_succeeds_fails_by_its_damage_unless_it_has_reset_the_whole_cluster() {
    let installer = json!({"name": "third", "install": {"cmd": "./scale-down.sh"}});

    for (reset_nodes, failure) in [
        (1, Some("damage-lost-member")),
        (2, Some("damage-lost-member")),
        (3, None),
    ] {
        let record =
            Record::read("join-serial").with_reset_in(installer.clone(), None, reset_nodes);

        assert_eq!(
            record.judge().first_failure.as_deref(),
            failure,
            "{reset_nodes}"
        );
    }
}

#[test]
fn a_known_bug_excuses_only_the_damage_that_it_names() {
    let script = json!({"name": "third", "exec": {"nodes": "cp1", "script": "./check-backup.sh"}});
    let record =
        Record::read("join-serial").with_reset_in(script, Some("the backup is damaged"), 1);

    for (damage, is_excused) in [
        (json!(["lost-member"]), true),
        (json!(["unstarted-voter", "lost-writes"]), false),
        (json!([]), false),
        (Value::Null, false),
    ] {
        let mut fails = json!({"step": "third", "error": "the backup is damaged"});
        if !damage.is_null() {
            fails["damage"] = damage.clone();
        }
        let mut edited = record.clone();
        edited.0[1]["plan"]["workflow"]["knownBad"] =
            json!([{"issue": "x/y#1", "kubeadm": {"1.36": ">=1.36.0"}, "fails": fails}]);

        assert_eq!(
            edited.judge().first_failure.is_none(),
            is_excused,
            "{damage}"
        );
    }
}

/// A violation of `learner-first` has ended this join before its voter could start.
#[test]
fn what_fail_fast_has_interrupted_is_no_damage() {
    let decision = Record::read_file("tests/data/accounts/learner-first.jsonl.gz").decide();

    let failure = decision.result.first_failure;
    assert_eq!(failure.as_deref(), Some("learner-first"));
    let mut failed = decision.case_verdicts.iter();
    assert_eq!(
        failed.find(|verdict| verdict.verdict == Verdict::Fail),
        None
    );
}

#[test]
fn a_split_is_known_only_if_the_bug_names_it() {
    let record = Record::read_file("tests/data/split-with-same-id.jsonl.gz");

    for (damage, failure) in [
        ("second-cluster", None),
        ("lost-member", Some("I1 one-cluster")),
    ] {
        let fails = json!({"step": "check", "damage": [damage]});
        let mut edited = record.clone();
        edited.0[1]["plan"]["workflow"]["knownBad"] =
            json!([{"issue": "x/y#1", "kubeadm": {"1.36": ">=1.36.0"}, "fails": fails}]);

        assert_eq!(edited.judge().first_failure.as_deref(), failure);
    }
}
