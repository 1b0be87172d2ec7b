//! Errors that have other words for the same cause. They are no change, but users may search for them, or match them in scripts.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use joinder_model::text::markdown::code_cell;
use serde::{Deserialize, Serialize};

use super::edit::{compare, is_same_wait, plain_words};
use super::error_text::quote_changed_error;
use super::example::Example;
use super::observation::{KubeadmOutcome, Observations, smallest_first};

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Rewording {
    /// The errors in the `example`.
    old: String,
    new: String,
    example: Example,
    scenario_count: usize,
}

/// Scenarios in which the same words are gone and new have one rewording.
pub(super) fn find_rewordings(old: &Observations, new: &Observations) -> Vec<Rewording> {
    let mut by_words: BTreeMap<[BTreeSet<String>; 2], Rewording> = BTreeMap::new();
    for (name, with_new) in smallest_first(new) {
        let Some(with_old) = old.get(name) else {
            continue;
        };
        let fails_alike = matches!(with_new.outcome, KubeadmOutcome::Exited(1..))
            && with_old.outcome == with_new.outcome
            && compare(with_old, with_new).is_empty();
        let old_words = list_stable_words(&with_old.message);
        let new_words = list_stable_words(&with_new.message);
        if !fails_alike
            || old_words == new_words
            || is_same_wait(&with_old.message, &with_new.message)
        {
            continue;
        }

        let replaced_words = [&old_words - &new_words, &new_words - &old_words];
        let rewording = by_words.entry(replaced_words).or_insert_with(|| Rewording {
            old: with_old.message.clone(),
            new: with_new.message.clone(),
            example: with_new.example(name),
            scenario_count: 0,
        });
        rewording.scenario_count += 1;
    }
    by_words.into_values().collect()
}

/// Without clauses such as `mkdir /etc/a`. Which file fails first may depend on the order of a Go map.
fn list_stable_words(error: &str) -> BTreeSet<String> {
    let is_about_file = |clause: &&str| {
        let (_operation, rest) = clause.split_once(' ').unwrap_or_default();
        rest.starts_with('/') && !rest.contains(' ')
    };
    let clauses = error.split(": ").filter(|clause| !is_about_file(clause));
    clauses.flat_map(plain_words).collect()
}

/// Empty without rewordings.
pub(super) fn tabulate_rewordings(rewordings: &[Rewording]) -> String {
    if rewordings.is_empty() {
        return String::new();
    }
    let mut text = "| error | scenarios | such as |\n|---|---|---|\n".to_owned();
    for rewording in rewordings {
        let example = &rewording.example;
        let id = example.id.as_ref().map(|id| format!(", `--scenario {id}`"));
        let _ = writeln!(
            text,
            "| {} | {} | {}{} |",
            quote_changed_error(&rewording.old, &rewording.new),
            rewording.scenario_count,
            code_cell(example.command_without_flags()),
            id.unwrap_or_default()
        );
    }
    text
}
