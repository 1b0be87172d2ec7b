//! `explore.html`: the findings, and a grid of points and faults.

use std::collections::BTreeSet;

use super::error::ExploreError;
use super::fault_trials::{FaultKind, Trial};
use super::finding::SearchFinding;
use super::folder::PAGE_FILE;
use super::progress::{Novelty, Progress, RecordedSubject, Status};
use joinder_report::{GridCell, GridRow, PageFinding, SearchPage, read_account};

impl Progress<'_> {
    /// Writes `explore.html`: the bugs that were found, and a grid of all trials. The grid has a row for each call or
    /// phase of kubeadm, and a column for each kind of fault.
    pub(super) fn write_page(&self) -> Result<(), ExploreError> {
        let fault_kinds: BTreeSet<FaultKind> =
            self.trials.iter().map(|trial| trial.fault.kind).collect();
        let findings: Vec<PageFinding> = self
            .findings
            .iter()
            .map(|finding| self.page_finding(finding))
            .collect();
        let trials_by_row = self.trials_by_point();
        let rows = trials_by_row
            .iter()
            .map(|trials| self.grid_row(trials, &fault_kinds, &findings))
            .collect();
        let page = SearchPage {
            title: self.title(),
            sentence: self.describe_counts(),
            findings,
            faults: fault_kinds.iter().map(|kind| kind.label()).collect(),
            rows,
        };

        let html = page
            .render()
            .map_err(ExploreError::file(self.folder.path()))?;
        self.folder.write(PAGE_FILE, &html)?;
        Ok(())
    }

    fn title(&self) -> String {
        if let Some(trial) = self.trials.first()
            && let Some(RecordedSubject { subject, baseline }) = self.find_subject(trial)
        {
            return format!("{} with kubeadm {}", subject.task_name, baseline.kubernetes);
        }
        "nothing is recorded yet".to_owned()
    }

    /// Returns what the page shows of one bug: its description, whether it is already known, and links to its files.
    fn page_finding(&self, finding: &SearchFinding<'_>) -> PageFinding {
        let account = read_account(&self.folder.path().join(finding.run));
        PageFinding {
            title: finding.title(),
            novelty: self.novelty(finding).describe(),
            class: self.css_class_of(finding),
            details: finding.details_besides(account.as_ref()),
            account,
            unretried_calls: self.list_unretried_calls(finding),
            workflow: finding.workflow_file(),
            issue: finding.issue_file(),
            run: finding.run.to_owned(),
        }
    }

    fn css_class_of(&self, finding: &SearchFinding<'_>) -> &'static str {
        match self.novelty(finding) {
            Novelty::New => "fail",
            Novelty::Known(_) => "known",
            Novelty::AlsoIn(_) | Novelty::UndecidedIn(_) | Novelty::NotTriedIn(_) => "inconclusive",
        }
    }

    /// Builds the grid's row for one call or phase of kubeadm, from the trials that inject a fault there. There must be
    /// at least one.
    fn grid_row(
        &self,
        trials_of_point: &[&Trial],
        columns: &BTreeSet<FaultKind>,
        findings: &[PageFinding],
    ) -> GridRow {
        let first = trials_of_point[0];
        // If several tasks are explored, the row also says which one it belongs to.
        let point = if self.options.subjects.len() == 1 {
            first.describe_point()
        } else {
            format!("{}, {}", first.subject, first.describe_point())
        };

        let mut cells = Vec::new();
        for kind in columns {
            let trial = trials_of_point
                .iter()
                .find(|trial| trial.fault.kind == *kind);
            cells.push(trial.map(|trial| self.grid_cell(trial, findings)));
        }
        GridRow { point, cells }
    }

    fn grid_cell(&self, trial: &Trial, findings: &[PageFinding]) -> GridCell {
        let (class, word, reason) = match self.status(trial) {
            Status::NotTried => ("none", "not tried".to_owned(), String::new()),
            Status::Passed => ("pass", "passed".to_owned(), String::new()),
            Status::Undecided(reason) => {
                ("inconclusive", "undecided".to_owned(), reason.to_owned())
            }
            Status::Suspect(symptom) => (
                "inconclusive",
                "not confirmed".to_owned(),
                symptom.describe().join("; "),
            ),
            Status::Finding(index) => {
                let finding = &findings[index];
                (
                    finding.class,
                    format!("finding {}", index + 1),
                    finding.title.clone(),
                )
            }
        };
        GridCell {
            class,
            word,
            reason,
            run: self.journal().deciding_run_of(trial).cloned(),
            shared_run: self.number_of_shared_run(trial),
        }
    }

    /// If the trial's result comes from a shared run, returns which of the search's shared runs that is.
    fn number_of_shared_run(&self, trial: &Trial) -> Option<usize> {
        let journal = self.journal();
        let run = journal.deciding_run_of(trial)?;
        let task = journal.last_attempt_of(trial)?.shared_task.as_ref()?;

        let mut shared_runs: Vec<(&String, &String)> = journal
            .attempts
            .iter()
            .filter_map(|(_, attempt)| Some((&attempt.run, attempt.shared_task.as_ref()?)))
            .collect();
        shared_runs.dedup();
        let index = shared_runs
            .iter()
            .position(|shared| *shared == (run, task))?;
        Some(index + 1)
    }
}
