//! The result of comparing two builds: its part of the page, what it means for the exit code, and the file of accepted changes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use joinder_model::text::markdown::{code_block, code_span};
use serde::{Deserialize, Serialize};

use super::changes::{Change, Edit, find_changes};
use super::observation::{BuildResults, Observations, Outcome};
use super::problems::{Affected, Problem, find_problems};
use super::store;
use crate::runner::Conclusion;

const LOST_FILE: &str = "a file kubeadm-* next to the ledger is missing or damaged";
const ACCEPTED_FILE_HEADER: &str = "# Intended changes of kubeadm, written by `joinder qualify --quick --accept`. Only the IDs between @@ are read.\n";

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct DiffReport {
    compared_count: usize,
    /// How many steps of tests with clusters were compared.
    step_count: usize,
    changes: Vec<Change>,
    problems: Vec<Problem>,
    /// The scenarios without a result, by the reason.
    undecided: BTreeMap<String, Vec<String>>,
    untried: BTreeSet<String>,
    /// The IDs of the accepted changes; `None` if changes only inform.
    #[serde(skip)]
    accepted: Option<BTreeSet<String>>,
}

impl DiffReport {
    pub(super) fn new(old: &BuildResults, new: &BuildResults) -> Self {
        let mut compared_count = 0;
        let mut undecided: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (scenario, with_new) in &new.observations {
            let with_old = old.observations.get(scenario);
            match with_old
                .into_iter()
                .chain([with_new])
                .find(|observation| observation.outcome == Outcome::Unknown)
            {
                Some(unknown) => undecided
                    .entry(unknown.message.clone())
                    .or_default()
                    .push(scenario.clone()),
                None => compared_count += usize::from(with_old.is_some()),
            }
        }

        Self {
            compared_count,
            step_count: 0,
            changes: find_changes(&old.observations, &new.observations),
            problems: find_problems(&old.observations, &new.observations),
            undecided,
            untried: new.untried.clone(),
            accepted: None,
        }
    }

    /// Stands for a stored report that cannot be read, and may have had a problem.
    pub(in crate::qualify) fn lost(path: &Path) -> Self {
        Self {
            undecided: [(LOST_FILE.to_owned(), vec![path.display().to_string()])].into(),
            ..Self::default()
        }
    }

    /// Compares the stored steps of a test's two rounds. Returns the diff of the changes that were not listed yet.
    pub(in crate::qualify) fn add_steps(&mut self, test: &str, old: &Path, new: &Path) -> String {
        let (Ok(old), Ok(new)) = (
            store::load::<Observations>(old),
            store::load::<Observations>(new),
        ) else {
            self.undecided
                .entry(LOST_FILE.to_owned())
                .or_default()
                .push(test.to_owned());
            return String::new();
        };
        self.step_count += new.keys().filter(|step| old.contains_key(*step)).count();

        let mut changes = find_changes(&old, &new);
        changes.retain(|change| !change.edits.iter().all(|edit| self.lists_edit(edit)));
        let diff = diff_block(changes.iter().filter(|change| !self.is_accepted(change)));
        self.changes.extend(changes);
        section(&format!("Changes of kubeadm in {test}"), &diff)
    }

    /// An edit of a whole file or command says too little to be taken for an earlier one.
    fn lists_edit(&self, edit: &Edit) -> bool {
        !edit.field.is_empty()
            && self
                .changes
                .iter()
                .any(|change| change.edits.contains(edit))
    }

    pub(crate) fn has_lost_results(&self) -> bool {
        self.undecided.contains_key(LOST_FILE)
    }

    /// From now on, each change fails unless this text of a file of accepted changes has it.
    pub(crate) fn require_acceptance(&mut self, accepted_file: &str) {
        let ids = accepted_file
            .lines()
            .filter_map(|line| line.strip_prefix("@@ ")?.split(' ').next());
        self.accepted = Some(ids.map(str::to_owned).collect());
    }

    /// The text of a file that accepts all changes.
    pub(crate) fn to_accepted_file(&self) -> String {
        format!("{ACCEPTED_FILE_HEADER}\n{}", join_diffs(&self.changes))
    }

    pub(crate) fn conclusion(&self) -> Conclusion {
        if self.has_new_problems() || self.has_unaccepted_changes() {
            Conclusion::Failed
        } else if self.compared_count == 0 || !self.undecided.is_empty() {
            Conclusion::Inconclusive
        } else {
            Conclusion::Passed
        }
    }

    pub(crate) fn has_new_problems(&self) -> bool {
        self.problems_of(Affected::New).next().is_some()
    }

    pub(crate) fn has_unaccepted_changes(&self) -> bool {
        self.accepted.is_some() && self.open_changes().next().is_some()
    }

    pub(crate) fn summary(&self) -> String {
        let steps = match self.step_count {
            0 => String::new(),
            count => format!(" and {count} steps in clusters"),
        };
        let mut text = format!(
            "{} scenarios{steps} compared; new problems: {}; changes: {}",
            self.compared_count,
            self.problems_of(Affected::New).count(),
            self.changes.len()
        );
        if self.accepted.is_some() && !self.changes.is_empty() {
            let _ = write!(text, "; not accepted: {}", self.open_changes().count());
        }
        if !self.undecided.is_empty() {
            let _ = write!(
                text,
                "; scenarios without a result: {}",
                self.undecided.values().flatten().count()
            );
        }
        text
    }

    /// The sections that need the user's attention, in Markdown.
    pub(crate) fn findings(&self) -> String {
        let undecided: String = self
            .undecided
            .iter()
            .map(|(reason, scenarios)| list_item(reason, scenarios))
            .collect();
        [
            section(
                "New problems of kubeadm",
                &self.list_problems(Affected::New),
            ),
            section("Changes of kubeadm", &diff_block(self.open_changes())),
            section("Scenarios without a result", &undecided),
        ]
        .concat()
    }

    /// The other sections.
    pub(crate) fn background(&self) -> String {
        let accepted = self
            .changes
            .iter()
            .filter(|change| self.is_accepted(change));
        let untried: Vec<String> = self.untried.iter().map(|name| code_span(name)).collect();
        [
            section("Accepted changes of kubeadm", &diff_block(accepted)),
            section(
                "Fixed problems of kubeadm",
                &self.list_problems(Affected::Old),
            ),
            section(
                "Problems of both builds of kubeadm",
                &self.list_problems(Affected::Both),
            ),
            section(
                "Commands and flags that were not tried",
                &untried.join(", "),
            ),
        ]
        .concat()
    }

    fn is_accepted(&self, change: &Change) -> bool {
        self.accepted
            .as_ref()
            .is_some_and(|ids| ids.contains(&change.id))
    }

    fn open_changes(&self) -> impl Iterator<Item = &Change> {
        self.changes
            .iter()
            .filter(|change| !self.is_accepted(change))
    }

    fn problems_of(&self, affected: Affected) -> impl Iterator<Item = &Problem> {
        self.problems
            .iter()
            .filter(move |problem| problem.affected == affected)
    }

    fn list_problems(&self, affected: Affected) -> String {
        self.problems_of(affected)
            .map(|problem| list_item(&problem.description, &problem.scenarios))
            .collect()
    }
}

fn section(heading: &str, body: &str) -> String {
    if body.is_empty() {
        String::new()
    } else {
        format!("\n## {heading}\n\n{}\n", body.trim_end())
    }
}

fn list_item(description: &str, scenarios: &[String]) -> String {
    let example = scenarios.first().map_or("", String::as_str);
    format!(
        "- {}\n  - In {} of the scenarios, such as {}\n",
        code_span(description.trim_end()),
        scenarios.len(),
        code_span(example)
    )
}

fn join_diffs<'a>(changes: impl IntoIterator<Item = &'a Change>) -> String {
    let diffs: Vec<&str> = changes
        .into_iter()
        .map(|change| change.diff.as_str())
        .collect();
    diffs.join("\n")
}

fn diff_block<'a>(changes: impl Iterator<Item = &'a Change>) -> String {
    let diff = join_diffs(changes);
    if diff.is_empty() {
        return diff;
    }
    // The language follows the opening fence.
    code_block(diff.trim_end()).replacen('\n', "diff\n", 1)
}
