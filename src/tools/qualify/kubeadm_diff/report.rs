//! The result of comparing two builds: its part of the page, and what it means for the exit code.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use joinder_model::text::markdown::{code_block, code_span, escape_markdown, folded};
use serde::{Deserialize, Serialize};

use super::accepted::AcceptedChanges;
use super::change_table::ChangeTable;
use super::changes::{Change, find_changes};
use super::coverage::Reach;
use super::example::Example;
use super::observation::{BuildResults, KubeadmOutcome, Observation, Observations};
use super::problems::{Affected, Problem, find_problems};
use super::rewording::{Rewording, find_rewordings, tabulate_rewordings};
use super::store;
use joinder_checks::judge::Conclusion;

const MAX_CHANGES_AT_TOP: usize = 5;
const LOST_FILE: &str = "a file kubeadm-* next to the results file is missing or damaged";

/// Which changes fail unless they are accepted.
#[derive(Clone, Debug, Default)]
pub(crate) struct Gate {
    pub(crate) scope: GateScope,
    pub accepted: AcceptedChanges,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum GateScope {
    /// Between minor versions, all other changes only inform.
    #[default]
    ExposedKeys,
    /// Also commands that have stopped working.
    NewFailures,
    AllChanges,
}

impl GateScope {
    pub(crate) fn choose(has_same_minor: bool, is_quick: bool) -> Self {
        match (has_same_minor, is_quick) {
            (false, _) => Self::ExposedKeys,
            (true, false) => Self::NewFailures,
            (true, true) => Self::AllChanges,
        }
    }

    fn includes(self, change: &Change) -> bool {
        match self {
            Self::ExposedKeys => change.exposes_private_key(),
            Self::NewFailures => change.exposes_private_key() || change.is_new_failure(),
            Self::AllChanges => true,
        }
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct DiffReport {
    compared_count: usize,
    /// How many steps of tests with clusters were compared.
    step_count: usize,
    pub(super) changes: Vec<Change>,
    problems: Vec<Problem>,
    /// Absent in the results of joinder 0.6 and earlier.
    #[serde(default)]
    rewordings: Vec<Rewording>,
    /// The scenarios without a result, by the reason.
    undecided: BTreeMap<String, Vec<String>>,
    untried: BTreeSet<String>,
    /// How much of the user's `--diff` the scenarios have executed.
    #[serde(default)]
    pub(crate) reach: Option<Reach>,
    /// Repeats the scenario whose ID is appended.
    #[serde(default)]
    pub(crate) repeat_command: String,
    /// The IDs of the new and the old image, if they are custom builds. Absent in the results of joinder 0.4.
    #[serde(default)]
    pub(crate) image_ids: [Option<String>; 2],
    /// The versions of the new and the old side's binary, if the user has named one.
    #[serde(default)]
    pub(crate) binary_versions: [Option<String>; 2],
    /// The scenarios and steps that this process has compared.
    #[serde(skip)]
    compared_names: BTreeSet<String>,
    #[serde(skip)]
    pub(crate) gate: Gate,
}

impl DiffReport {
    pub(super) fn new(old: &BuildResults, new: &BuildResults) -> Self {
        let mut compared_names = BTreeSet::new();
        let mut undecided: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (scenario, with_new) in &new.observations {
            let with_old = old.observations.get(scenario);
            match with_old
                .into_iter()
                .chain([with_new])
                .find(|observation| observation.outcome == KubeadmOutcome::Unknown)
            {
                Some(unknown) => undecided
                    .entry(unknown.message.clone())
                    .or_default()
                    .push(with_new.example(scenario).to_string()),
                None => compared_names.extend(with_old.map(|_| scenario.clone())),
            }
        }
        if let Some(error) = find_config_error(old).and(find_config_error(new)) {
            compared_names.retain(|name| !new.own_dry_runs.contains(name));
            undecided.insert(
                format!("no dry run works with the file of --config: {error}"),
                new.own_dry_runs.clone(),
            );
        }

        Self {
            compared_count: compared_names.len(),
            compared_names,
            changes: find_changes(&old.observations, &new.observations, &[]),
            problems: find_problems(&old.observations, &new.observations),
            rewordings: find_rewordings(&old.observations, &new.observations),
            undecided,
            untried: new.untried.clone(),
            ..Self::default()
        }
    }

    /// Compares the stored steps of a test's two rounds. Returns the diff of the changes that were not listed yet.
    pub(crate) fn add_steps(&mut self, test: &str, old: &Path, new: &Path) -> String {
        let Some((old, new)) = load_steps(old, new) else {
            self.undecided
                .entry(LOST_FILE.to_owned())
                .or_default()
                .push(test.to_owned());
            return String::new();
        };
        self.step_count += new.len();
        self.compared_names.extend(new.keys().cloned());

        let changes = find_changes(&old, &new, &self.changes);
        let diff = self.list_changes(changes.iter().filter(|change| !self.is_accepted(change)));
        self.changes.extend(changes);
        section(&format!("Changes of kubeadm in {test}"), &diff)
    }

    /// Accepts all changes. Returns what to store, and the IDs of the accepted changes that are gone.
    pub(crate) fn accept_all(&mut self) -> (&AcceptedChanges, Vec<String>) {
        let undecided_count = self.count_undecided();
        let removed =
            self.gate
                .accepted
                .update(&self.changes, &self.compared_names, undecided_count);
        (&self.gate.accepted, removed)
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.compared_count > 0 && self.undecided.is_empty()
    }

    pub(crate) fn conclusion(&self) -> Conclusion {
        if self.has_new_problems() || self.has_unaccepted_changes() {
            Conclusion::Failed
        } else if self.is_complete() {
            Conclusion::Passed
        } else {
            Conclusion::Inconclusive
        }
    }

    pub(crate) fn has_new_problems(&self) -> bool {
        self.problems_of(Affected::New).next().is_some()
    }

    pub(crate) fn has_unaccepted_changes(&self) -> bool {
        self.count_unaccepted_changes() > 0
    }

    pub(crate) fn exposes_private_key(&self) -> bool {
        self.open_changes().any(Change::exposes_private_key)
    }

    pub(crate) fn count_open_changes(&self) -> usize {
        count_edits(self.open_changes())
    }

    /// A scenario without a result makes the comparison inconclusive, and does not revoke the acceptance of its changes.
    fn unaccepted_changes(&self) -> impl Iterator<Item = &Change> {
        self.open_changes()
            .filter(|change| self.gate.scope.includes(change))
            .filter(|change| {
                !self
                    .gate
                    .accepted
                    .may_accept(change, self.count_undecided())
            })
    }

    fn count_unaccepted_changes(&self) -> usize {
        count_edits(self.unaccepted_changes())
    }

    /// A line of Markdown for each new problem, and for the first changes that fail the run.
    pub(crate) fn list_failures(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for problem in self.problems_of(Affected::New) {
            let description = problem.description.lines().next().unwrap_or_default();
            let command = problem
                .example
                .as_ref()
                .map_or("kubeadm", Example::command_without_flags);
            lines.push(format!(
                "**{}**: {}",
                escape_markdown(command),
                escape_markdown(description)
            ));
        }

        let mut changes: Vec<&Change> = self.unaccepted_changes().collect();
        changes.sort_by_key(|change| (!change.exposes_private_key(), !change.is_new_failure()));
        let rows = ChangeTable::new(changes.into_iter()).to_lines();
        for row in rows.iter().take(MAX_CHANGES_AT_TOP) {
            lines.push(format!("**Not accepted**: {row}"));
        }
        if rows.len() > MAX_CHANGES_AT_TOP {
            lines.push(format!(
                "**Not accepted**: {} more, in the table below",
                rows.len() - MAX_CHANGES_AT_TOP
            ));
        }
        lines
    }

    fn count_undecided(&self) -> usize {
        self.undecided.values().map(Vec::len).sum()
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
            count_edits(self.changes.iter())
        );
        if self
            .changes
            .iter()
            .any(|change| self.gate.scope.includes(change))
        {
            let _ = write!(text, "; not accepted: {}", self.count_unaccepted_changes());
        }
        for (name, count) in [
            ("fixed problems", self.problems_of(Affected::Old).count()),
            ("reworded errors", self.rewordings.len()),
            ("scenarios without a result", self.count_undecided()),
        ] {
            if count > 0 {
                let _ = write!(text, "; {name}: {count}");
            }
        }
        text
    }

    /// The sections that need the user's attention, in Markdown.
    pub(crate) fn findings(&self) -> String {
        let undecided: String = self
            .undecided
            .iter()
            .map(|(reason, scenarios)| list_item(reason, scenarios, None))
            .collect();
        [
            section(
                "New problems of kubeadm",
                &self.list_problems(Affected::New),
            ),
            section(
                "Changes of kubeadm",
                &(ChangeTable::new(self.open_changes()).to_markdown()
                    + &folded(
                        "Their diffs and scenarios",
                        &self.list_changes(self.open_changes()),
                    )),
            ),
            section("Scenarios without a result", &undecided),
            section(
                "Changed lines that no scenario has executed",
                &self
                    .reach
                    .as_ref()
                    .map(Reach::to_markdown)
                    .unwrap_or_default(),
            ),
        ]
        .concat()
    }

    /// The other sections, folded.
    pub(crate) fn background(&self) -> String {
        let accepted = self
            .changes
            .iter()
            .filter(|change| self.is_accepted(change));
        let untried: Vec<String> = self.untried.iter().map(|name| code_span(name)).collect();
        [
            folded("Accepted changes of kubeadm", &self.list_changes(accepted)),
            folded(
                "Reworded errors, which need no acceptance",
                &tabulate_rewordings(&self.rewordings),
            ),
            folded(
                "Fixed problems of kubeadm",
                &self.list_problems(Affected::Old),
            ),
            folded(
                "Problems of both builds of kubeadm",
                &self.list_problems(Affected::Both),
            ),
            folded(
                "Commands and flags that were not tried",
                &untried.join(", "),
            ),
        ]
        .concat()
    }

    fn is_accepted(&self, change: &Change) -> bool {
        self.gate.accepted.accepts(change)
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
        let mut text = String::new();
        for problem in self.problems_of(affected) {
            let example = problem.example.as_ref();
            text += &list_item(&problem.description, &problem.scenarios, example);
            if let Some(command) =
                example.and_then(|example| example.repeat_command(&self.repeat_command))
            {
                let _ = writeln!(text, "  - Repeat it: {command}");
            }
        }
        text
    }

    /// Changes with the same example share a heading and a diff.
    fn list_changes<'a>(&self, changes: impl Iterator<Item = &'a Change>) -> String {
        let mut remaining: Vec<&Change> = changes.collect();
        let mut text = String::new();
        while let Some(Change { example, .. }) = remaining.first().copied() {
            let together = remaining.extract_if(.., |change| change.example == *example);
            let diffs: Vec<&str> = together.map(|change| change.diff.as_str()).collect();

            text.extend(
                example
                    .iter()
                    .map(|example| example.to_markdown(&self.repeat_command)),
            );
            // The language follows the opening fence.
            let block = code_block(diffs.concat().trim_end()).replacen('\n', "diff\n", 1);
            let _ = writeln!(text, "{}\n", block.trim_end());
        }
        text
    }
}

/// A change that only adds files to another one counts together with that.
fn count_edits<'a>(changes: impl Iterator<Item = &'a Change>) -> usize {
    let ids = changes.map(|change| change.extends.as_ref().unwrap_or(&change.id));
    ids.collect::<BTreeSet<_>>().len()
}

/// The first error, if the user has given a configuration and all of its dry runs have failed.
fn find_config_error(build: &BuildResults) -> Option<&str> {
    let mut dry_runs = build
        .own_dry_runs
        .iter()
        .filter_map(|name| build.observations.get(name));
    if dry_runs.clone().any(Observation::has_succeeded) {
        return None;
    }
    Some(&dry_runs.next()?.message)
}

/// `None` unless both files can be read and have the same steps.
fn load_steps(old: &Path, new: &Path) -> Option<(Observations, Observations)> {
    let old: Observations = store::load(old).ok()?;
    let new: Observations = store::load(new).ok()?;
    old.keys().eq(new.keys()).then_some((old, new))
}

fn section(heading: &str, body: &str) -> String {
    if body.is_empty() {
        String::new()
    } else {
        format!("\n## {heading}\n\n{}\n", body.trim_end())
    }
}

fn list_item(description: &str, scenarios: &[String], example: Option<&Example>) -> String {
    let example = example
        .map(Example::to_string)
        .or_else(|| scenarios.first().cloned());
    format!(
        "- {}\n  - In {} of the scenarios, such as {}\n",
        code_span(description.trim_end()),
        scenarios.len(),
        code_span(&example.unwrap_or_default())
    )
}
