//! The account of a failure of which a ledger has only the check and one line of text.

use super::sentence::{Sentence, describe_by_name};
use joinder_model::event::{CheckId, INVARIANTS_TASK};
use joinder_model::ledger::file::Reason;
use joinder_model::text::Account;

/// In a ledger's line, this is where kubeadm's own error begins.
const START_OF_ERROR: &str = "error execution phase ";

pub fn account_of_reason(reason: &Reason) -> Account {
    let (text, error) = match reason.actual.find(START_OF_ERROR) {
        Some(start) => reason.actual.split_at(start),
        None => (reason.actual.as_str(), ""),
    };
    let text = text.trim_end_matches([':', ' ']);

    let sentence = match reason.check.check_id() {
        Some(CheckId::KnownBad { .. }) => describe_known_failure(text),
        Some(check) => describe_by_name(&check, text),
        None => Sentence::from_text(text),
    };
    Account {
        task: Some(reason.task_name())
            .filter(|name| *name != INVARIANTS_TASK)
            .unwrap_or_default()
            .to_owned(),
        headline: sentence.headline,
        details: sentence.details,
        nodes: sentence.nodes,
        error: error.lines().map(str::to_owned).collect(),
        ..Account::default()
    }
}

/// Such a text reads `this version has the bug: task "NAME" failed: FAILURE`, where a failed expectation begins with its key.
fn describe_known_failure(text: &str) -> Sentence {
    let failure = text
        .split_once("\" failed: ")
        .map_or(text, |(_, failure)| failure);
    match failure
        .split_once(": ")
        .map(|(name, actual)| (CheckId::parse(name), actual))
    {
        Some((check @ CheckId::Expectation { .. }, actual)) => describe_by_name(&check, actual),
        _ => Sentence::from_text(failure),
    }
}
