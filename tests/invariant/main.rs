//! Invariants over a real run: as it was recorded all hold that could be seen, and each is found broken when just that is changed.
//!
//! The run is `workflows/join/parallel.yaml`, without the events that no invariant reads. Calls of clients and of kubeadm are put in: it had neither
//! a load nor a proxy.

mod inspections;
mod joined_node;
mod recording;
mod violations;

use std::path::Path;
use std::time::Duration;

use joinder::event::Verdict;
use joinder::invariant::{CaseSetup, Invariant, InvariantChecker, InvariantInfo, Invariants};
use joinder::state::RunState;
use joinder::sys::clock::Stamp;

use crate::recording::{judge, recorded};
use crate::violations::violate;

#[test]
fn all_that_could_be_seen_of_a_real_run_holds() {
    let lines: Vec<String> = judge(&Invariants::default(), &recorded())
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
            off,
            ..Invariants::default()
        };
        let mut entries = recorded();
        let before = judge(&enabled, &entries).remove(0).verdict;
        let expected = if invariant == Invariant::Cause {
            Verdict::NotApplicable
        } else {
            Verdict::Pass
        };
        assert_eq!(before, expected, "{}", invariant.title());

        violate(invariant, &mut entries);
        let judgement = judge(&enabled, &entries).remove(0);
        assert_eq!(
            judgement.verdict,
            Verdict::Fail,
            "{}: {}",
            judgement.name,
            judgement.actual
        );
        assert!(
            !judgement.evidence.is_empty() && judgement.evidence.iter().all(|seq| *seq > 0),
            "{}",
            judgement.name
        );
    }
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
    let row = |invariant: Invariant| {
        let InvariantInfo {
            title,
            requirement: wanted,
            evidence,
            tolerance,
            inconclusive_if: inconclusive,
            origin,
            ..
        } = invariant.info();
        let title = title.replace(invariant.as_str(), &format!("`{}`", invariant.as_str()));
        format!("| {title} | {wanted} | {evidence} | {tolerance} | {inconclusive} | {origin} |\n")
    };
    let table = Invariant::ALL.map(row).concat();
    let begin = text
        .find("|---|")
        .and_then(|at| Some(at + text[at..].find('\n')? + 1))
        .expect("a table");
    let end = begin + text[begin..].find("\n\n").expect("its end") + 1;
    let new = format!("{}{table}{}", &text[..begin], &text[end..]);
    if std::env::var_os("JOINDER_UPDATE").is_some() {
        std::fs::write(&path, &new).expect("written");
    }
    assert!(
        text == new || std::env::var_os("JOINDER_UPDATE").is_some(),
        "out of date: JOINDER_UPDATE=1 cargo test --test invariant"
    );
}

/// A run has some hundred events a second. What is kept must not slow down the later ones.
#[test]
fn a_long_run_is_judged_quickly() {
    let entries = recorded();
    let mut invariance = InvariantChecker::new(&Invariants::default(), CaseSetup::default());
    let mut state = RunState::default();
    let began = Stamp::now();
    let mut event_count = 0_u32;
    for _ in 0..20 {
        for entry in &entries {
            state.apply(entry);
            invariance.apply(entry, &state.cluster);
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
