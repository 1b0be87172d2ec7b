//! Invariants over a real run: as it was recorded all hold that could be seen, and each is found broken when just that is changed.
//!
//! The run is `workflows/join/parallel.yaml`, without the events that no invariant reads. Calls of clients and of kubeadm are put in: it had neither
//! a load nor a proxy. The results of probes are from another run of the same workflow.

mod inspections;
mod installer;
mod joined_node;
mod recording;
mod violations;

use std::path::Path;
use std::time::Duration;

use joinder_checks::invariant::{
    CaseSetup, Invariant, InvariantChecker, InvariantInfo, Invariants,
};
use joinder_model::event::{Event, Verdict};
use joinder_model::state::RunState;
use joinder_system::clock::Stamp;

use crate::recording::{
    ABOUT_ANSWERS, decompress, invariants_of_recorded, judge, recorded, recorded_with_clients,
};
use crate::violations::{rename_probe, violate};

#[test]
fn all_that_could_be_seen_of_a_real_run_holds() {
    let lines: Vec<String> = judge(&invariants_of_recorded(), &recorded())
        .into_iter()
        .map(|judgement| {
            format!(
                "{:?} {}: {}",
                judgement.verdict, judgement.name, judgement.actual
            )
        })
        .collect();
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn each_is_found_broken_when_just_that_is_changed() {
    for invariant in Invariant::ALL {
        let off = Invariant::ALL
            .into_iter()
            .filter(|other| *other != invariant)
            .collect();
        let enabled = Invariants {
            violated: Vec::new(),
            off,
            ..Invariants::default()
        };
        let mut records = if ABOUT_ANSWERS.contains(&invariant) {
            recorded_with_clients()
        } else {
            recorded()
        };

        if matches!(invariant, Invariant::StaticPods | Invariant::CanLead) {
            rename_probe(Invariant::NoCrashLoop, invariant, &mut records);
        }

        let verdict_before = judge(&enabled, &records).remove(0).verdict;

        // `Cause` only applies if a kubeadm has failed.
        let expected = if invariant == Invariant::Cause {
            Verdict::NotApplicable
        } else {
            Verdict::Pass
        };
        assert_eq!(verdict_before, expected, "{}", invariant.check_id());

        violate(invariant, &mut records);
        let judgement = judge(&enabled, &records).remove(0);
        assert_eq!(
            judgement.verdict,
            Verdict::Fail,
            "{}: {}",
            judgement.name,
            judgement.actual
        );
        assert!(!judgement.evidence.is_empty(), "{}", judgement.name);
        assert!(
            judgement.evidence.iter().all(|seq| *seq > 0),
            "{}",
            judgement.name
        );
    }
}

/// Samples of `lifecycle/power-off` on an overloaded machine. etcd's logs had one leader for each term.
#[test]
fn slow_elections_have_one_leader_each() {
    let records = decompress(include_bytes!("../data/invariants/slow-elections.jsonl.gz"));
    let mut enabled = Invariants {
        off: Invariant::ALL.into(),
        ..Invariants::default()
    };
    enabled.off.retain(|other| *other != Invariant::OneLeader);

    let judgement = judge(&enabled, &records).remove(0);

    assert_eq!(judgement.verdict, Verdict::Pass, "{}", judgement.actual);
    assert!(judgement.actual.contains("581b56d45a6f204b in term 4"));
}

/// `etcd/first` with an etcd that updates its member list for a promotion, and gives Raft the member as a learner again.
#[test]
fn a_promotion_that_never_reaches_raft_fails_unless_the_machine_is_overloaded() {
    let mut records = decompress(include_bytes!("../data/accounts/can-lead.jsonl.gz"));
    let mut enabled = Invariants::none();
    enabled.off.retain(|other| *other != Invariant::CanLead);

    let judgement = judge(&enabled, &records).remove(0);
    assert_eq!(judgement.verdict, Verdict::Fail);
    assert_eq!(judgement.nodes, ["joinder-etcd-2", "joinder-etcd-3"]);

    let is_probe = |event: &Event| matches!(event, Event::Probed { .. });
    let index = records.iter().rposition(|it| is_probe(&it.event)).unwrap();
    let mut overload = records[index].clone();
    overload.event = Event::MachineStarved {
        began: records[0].time,
        runnable: 78,
        cpus: 2,
        quota: None,
    };
    records.insert(index, overload);
    assert_eq!(judge(&enabled, &records)[0].verdict, Verdict::Inconclusive);
}

/// The table of docs/reference/invariants.md is made of what each invariant says of itself.
#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "JOINDER_UPDATE makes the test write the file"
)]
fn the_table_of_invariants_is_up_to_date() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/invariants.md");
    let text = std::fs::read_to_string(&path).expect("read");

    let updated = with_table_rows(&text, &Invariant::ALL.map(table_row).concat());

    if std::env::var_os("JOINDER_UPDATE").is_some() {
        std::fs::write(&path, &updated).expect("written");
    } else {
        assert!(
            text == updated,
            "out of date: JOINDER_UPDATE=1 cargo test --test invariant"
        );
    }
}

fn table_row(invariant: Invariant) -> String {
    let InvariantInfo {
        requirement,
        evidence,
        tolerance,
        inconclusive_if,
        ..
    } = invariant.info();
    let name = invariant.as_str();

    format!("| `{name}` | {requirement} | {evidence} | {tolerance} | {inconclusive_if} |\n")
}

/// The page with the rows of its first table replaced.
fn with_table_rows(page: &str, rows: &str) -> String {
    let section_start = page.find("## All invariants").expect("the section");
    let separator_start = section_start + page[section_start..].find("|---|").expect("a table");
    let rows_start = separator_start + page[separator_start..].find('\n').expect("a row") + 1;
    let rows_end = rows_start + page[rows_start..].find("\n\n").expect("a blank line") + 1;

    format!("{}{rows}{}", &page[..rows_start], &page[rows_end..])
}

/// A run has some hundred events a second. What is kept must not slow down the later ones.
#[test]
fn a_long_run_is_judged_quickly() {
    let records = recorded();
    let mut checker = InvariantChecker::new(&Invariants::default(), CaseSetup::default());
    let mut state = RunState::default();
    let began = Stamp::now();
    let mut event_count = 0_u32;

    for _ in 0..20 {
        for record in &records {
            state.apply(record);
            checker.apply(record, &state.cluster);
            event_count += 1;
        }
    }

    // a hundred times what a debug build needs, because the machine may be busy
    let time_per_event = Stamp::now().since(began) / event_count;
    assert!(
        time_per_event < Duration::from_millis(2),
        "{time_per_event:?} an event"
    );
}
