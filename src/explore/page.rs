//! `explore.html`: the findings, and a grid of points and faults.

use std::collections::BTreeSet;

use super::error::ExploreError;
use super::finding::Finding;
use super::progress::{Novelty, Progress, Status};
use super::trial::{FaultKind, Trial};
use crate::report::{GridCell, GridRow, PageFinding, SearchPage};

pub(super) const PAGE_FILE: &str = "explore.html";

impl Progress<'_> {
    pub(super) fn write_page(&self) -> Result<(), ExploreError> {
        let kinds: BTreeSet<FaultKind> = self.trials.iter().map(|trial| trial.fault.kind).collect();
        let page = SearchPage {
            title: self.title(),
            sentence: self.describe_counts(),
            findings: self
                .findings
                .iter()
                .map(|finding| self.page_finding(finding))
                .collect(),
            faults: kinds.iter().map(|kind| kind.label()).collect(),
            rows: self
                .trials_by_point()
                .iter()
                .map(|trials| self.row(trials, &kinds))
                .collect(),
        };

        let html = page
            .render()
            .map_err(ExploreError::file(self.folder.path()))?;
        self.folder.write(PAGE_FILE, &html)?;
        Ok(())
    }

    fn title(&self) -> String {
        match self
            .trials
            .first()
            .and_then(|trial| self.find_subject(trial))
        {
            Some((subject, baseline)) => {
                format!("{} with kubeadm {}", subject.task_name, baseline.kubernetes)
            }
            None => "nothing is recorded yet".to_owned(),
        }
    }

    fn page_finding(&self, finding: &Finding<'_>) -> PageFinding {
        PageFinding {
            title: finding.title(),
            novelty: self.novelty(finding).describe(),
            class: self.class_of(finding),
            details: finding.details(),
            workflow: finding.file("yaml"),
            issue: finding.file("md"),
            run: finding.verification.run.clone(),
        }
    }

    fn class_of(&self, finding: &Finding<'_>) -> &'static str {
        match self.novelty(finding) {
            Novelty::New => "fail",
            Novelty::Known(_) | Novelty::AlsoIn(_) => "known",
        }
    }

    /// `trials` are those of one point.
    fn row(&self, trials: &[&Trial], kinds: &BTreeSet<FaultKind>) -> GridRow {
        let first = trials[0];
        let point = match self.options.subjects {
            [_only] => first.describe_point(),
            _ => format!("{}, {}", first.subject, first.describe_point()),
        };
        let cell_for = |kind: &FaultKind| {
            let trial = trials.iter().find(|trial| trial.fault.kind == *kind)?;
            Some(self.cell(trial))
        };
        GridRow {
            point,
            cells: kinds.iter().map(cell_for).collect(),
        }
    }

    fn cell(&self, trial: &Trial) -> GridCell {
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
                let finding = &self.findings[index];
                (
                    self.class_of(finding),
                    format!("finding {}", index + 1),
                    finding.title(),
                )
            }
        };

        let verified = self
            .journal()
            .verifications
            .get(trial)
            .map(|verification| &verification.run);
        let attempted = self
            .journal()
            .attempts_of(trial)
            .pop()
            .map(|attempt| &attempt.run);
        GridCell {
            class,
            word,
            reason,
            run: verified.or(attempted).cloned(),
        }
    }
}
