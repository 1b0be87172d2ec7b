//! The account of a failure of which a ledger has only the check and one line of text.

use super::sentence::{Sentence, describe_failed_check};
use joinder_model::event::INVARIANTS_TASK;
use joinder_model::event::old_text::parse_ledger_line;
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

    let sentence = match parse_ledger_line(reason.check.check_id(), text) {
        Ok(judgement) => describe_failed_check(&judgement),
        Err(error_of_step) => Sentence::from_text(error_of_step),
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
