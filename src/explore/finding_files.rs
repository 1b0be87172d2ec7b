//! What the user gets of each finding: a workflow, the text for an issue, and some lines at the end of the search.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use super::error::ExploreError;
use super::finding::{Finding, RUNS_TO_CONFIRM};
use super::folder::WORKFLOW_FILE;
use super::page::PAGE_FILE;
use super::progress::{Novelty, Progress, Status};
use crate::report::{Confirmation, render_confirmed_issue};
use crate::text::markdown::escape_markdown;
use crate::text::style::{join_counts, one_line};

impl Novelty<'_> {
    pub(super) fn describe(&self) -> String {
        match self {
            Self::New => "new".to_owned(),
            Self::Known(workflow) => format!("known as {workflow}"),
            Self::AlsoIn(version) => format!("also in {version}"),
        }
    }
}

impl Finding<'_> {
    /// Its path below the search's folder.
    pub(super) fn file(&self, extension: &str) -> String {
        format!("findings/{}.{extension}", self.name())
    }

    pub(super) fn title(&self) -> String {
        format!(
            "{}: {}",
            self.confirmed.symptom.severity.label(),
            self.confirmed.trial
        )
    }

    /// What happens, and which other faults have the same effect.
    pub(super) fn details(&self) -> Vec<String> {
        let mut lines = self.confirmed.symptom.describe();
        lines.extend(
            self.suspects[1..]
                .iter()
                .map(|other| format!("the same with {}", other.trial)),
        );
        lines.iter().map(|line| join_lines(line)).collect()
    }
}

/// Puts the text on one line, because kubeadm's errors can have several.
fn join_lines(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    one_line(&words.join(" "))
}

impl Progress<'_> {
    pub(super) fn workflow_path(&self, finding: &Finding<'_>) -> PathBuf {
        self.folder.path().join(finding.file("yaml"))
    }

    /// Writes the workflow and the issue text of each finding, from the run that has confirmed it. If the user has
    /// removed that run's folder, the finding's files stay as they are.
    pub(super) fn write_findings(&self) -> Result<(), ExploreError> {
        for finding in &self.findings {
            let run = self.folder.path().join(&finding.verification.run);
            let Ok(workflow) = fs::read_to_string(run.join(WORKFLOW_FILE)) else {
                continue;
            };
            let workflow = self.workflow_header(finding) + &workflow;
            self.folder
                .write(&finding.file("yaml"), workflow.as_bytes())?;

            // A record that cannot be read costs the details, and must not end the search.
            let confirmation = Confirmation {
                command: self
                    .options
                    .runner
                    .command_for(Path::new(&format!("{}.yaml", finding.name()))),
                run_count: RUNS_TO_CONFIRM,
            };
            let details = render_confirmed_issue(&run, &confirmation).unwrap_or_default();
            let issue = self.issue_header(finding) + &details;
            self.folder.write(&finding.file("md"), issue.as_bytes())?;
        }
        Ok(())
    }

    fn workflow_header(&self, finding: &Finding<'_>) -> String {
        let mut header = format!(
            "# {} ({})\n#\n",
            one_line(&finding.title()),
            self.novelty(finding).describe()
        );
        for line in finding.details() {
            let _ = writeln!(header, "# - {line}");
        }
        let command = self
            .options
            .runner
            .command_for(&self.workflow_path(finding));
        let _ = writeln!(
            header,
            "#\n# It fails as long as kubeadm has the bug: {}",
            one_line(&command)
        );
        header
    }

    fn issue_header(&self, finding: &Finding<'_>) -> String {
        let trial = finding.confirmed.trial;
        let version = self
            .find_subject(trial)
            .map_or("", |(_, baseline)| &baseline.kubernetes);
        let title = format!("kubeadm {version}, {}: {}", trial.subject, finding.title());

        let mut header = format!("# {}\n\n", escape_markdown(&title));
        for line in finding.details() {
            let _ = writeln!(header, "- {}", escape_markdown(&line));
        }
        header + "\n"
    }

    /// `66 trials: 52 passed, 9 with 4 findings, 5 not tried`.
    pub(super) fn describe_counts(&self) -> String {
        let findings = match self.findings.len() {
            1 => "with 1 finding".to_owned(),
            count => format!("with {count} findings"),
        };
        let counts = join_counts(&[
            (
                self.count(|status| matches!(status, Status::Passed)),
                "passed",
            ),
            (
                self.count(|status| matches!(status, Status::Finding(_))),
                &findings,
            ),
            (
                self.count(|status| matches!(status, Status::Suspect(_))),
                "failed but not confirmed",
            ),
            (
                self.count(|status| matches!(status, Status::Undecided(_))),
                "undecided",
            ),
            (
                self.count(|status| matches!(status, Status::NotTried)),
                "not tried",
            ),
        ]);
        let mut text = format!("{} trials: {counts}", self.trials.len());
        if let Some(reason) = self.reason_without_api_calls() {
            let _ = write!(text, "; no call to the API server was tried: {reason}");
        }
        for run in self.failures_without_fault() {
            let _ = write!(text, "; {run} has failed without any fault");
        }
        text
    }

    /// The end of a search's output. Findings that are no news get one line each.
    pub(super) fn summary(&self) -> String {
        let mut text = String::new();
        for finding in &self.findings {
            let novelty = self.novelty(finding);
            let _ = writeln!(text, "{} ({})", finding.title(), novelty.describe());
            if matches!(novelty, Novelty::New) {
                for line in finding.details() {
                    let _ = writeln!(text, "    {line}");
                }
                for suspect in &finding.suspects {
                    if let (Some(other), Some(false)) =
                        (&self.options.other_version, self.comparison(suspect))
                    {
                        let _ = writeln!(
                            text,
                            "    not seen with {}: {}",
                            other.version, suspect.trial
                        );
                    }
                }
                let command = self
                    .options
                    .runner
                    .command_for(&self.workflow_path(finding));
                let _ = writeln!(text, "    to repeat it: {command}");
            }
        }

        let _ = writeln!(text, "\n{}", self.describe_counts());
        if self.count(|status| matches!(status, Status::NotTried | Status::Suspect(_))) > 0 {
            text += "the same command continues the search\n";
        } else if !self.undecided_trials().is_empty() {
            text += "the same command repeats the undecided trials\n";
        }
        let _ = write!(
            text,
            "the result is in {}",
            self.folder.path().join(PAGE_FILE).display()
        );
        text
    }
}
