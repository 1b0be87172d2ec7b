//! What the user gets of each finding: a workflow, the text for an issue, and some lines at the end of the search.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use super::error::ExploreError;
use super::fault_trials::Trial;
use super::finding::{RUNS_TO_CONFIRM, SearchFinding};
use super::folder::{PAGE_FILE, WORKFLOW_FILE};
use super::journal::Comparison;
use super::progress::{Novelty, Progress};
use super::symptom::join_lines;
use super::unretried_calls::{format_as_markdown, format_for_terminal};
use joinder_model::text::Account;
use joinder_model::text::markdown::escape_markdown;
use joinder_model::text::style::{count_of, join_counts, one_line};
use joinder_report::{Confirmation, render_confirmed_issue};

impl Novelty<'_> {
    pub(super) fn is_new(&self) -> bool {
        matches!(self, Self::New)
    }

    pub(super) fn describe(&self) -> String {
        match self {
            Self::New => "new".to_owned(),
            Self::Known(workflow) => format!("known as {workflow}"),
            Self::UndecidedIn(version) => format!("undecided with {version}"),
            Self::NotTriedIn(version) => format!("not yet tried with {version}"),
            Self::AlsoIn(version) => format!("also in {version}"),
        }
    }
}

impl SearchFinding<'_> {
    /// The path of the workflow that reproduces the bug, below the search's folder.
    pub(super) fn workflow_file(&self) -> String {
        format!("findings/{}.yaml", self.name())
    }

    /// The path of the text for an issue, below the search's folder.
    pub(super) fn issue_file(&self) -> String {
        format!("findings/{}.md", self.name())
    }

    pub(super) fn title(&self) -> String {
        let severity = self.severity().label();
        match self.suspects_by_unretried_call().len() {
            0 => format!("{severity}: {}", self.example.trial),
            count => format!("{severity}: kubeadm does not retry {count} calls"),
        }
    }

    /// What happens, and which other faults have the same effect.
    pub(super) fn details(&self) -> Vec<String> {
        let mut lines = self.example.symptom.describe();
        if !self.is_confirmed {
            lines.push(format!(
                "seen in {}, but not confirmed: it may take many rounds to repeat",
                self.run
            ));
        }
        if self.suspects_by_unretried_call().is_empty() {
            // The first suspect is the example.
            let others = self.suspects.iter().skip(1);
            lines.extend(others.map(|other| format!("the same with {}", other.trial)));
        } else {
            lines.insert(0, format!("confirmed with {}", self.example.trial));
        }
        lines.iter().map(|line| join_lines(line)).collect()
    }

    /// The details without what the account of its run says already.
    pub(super) fn details_besides(&self, account: Option<&Account>) -> Vec<String> {
        let symptom = self.example.symptom;
        let mut details = self.details();
        if account.is_some_and(|account| !account.error.is_empty()) && symptom.error.is_some() {
            details.retain(|line| *line != join_lines(&symptom.describe_kubeadm_result()));
        }
        if account.is_some() {
            details.retain(|line| *line != join_lines(&symptom.failed_check));
        }
        details
    }
}

impl Progress<'_> {
    pub(super) fn workflow_path(&self, finding: &SearchFinding<'_>) -> PathBuf {
        self.folder.path().join(finding.workflow_file())
    }

    /// Writes the workflow and the issue text of each finding, from the run that shows it.
    pub(super) fn write_findings(&self) -> Result<(), ExploreError> {
        for finding in &self.findings {
            let run = self.folder.path().join(finding.run);
            // The user may have removed the run's folder. The finding's files then stay as they are.
            let Ok(workflow) = fs::read_to_string(run.join(WORKFLOW_FILE)) else {
                continue;
            };
            let workflow = self.workflow_header(finding) + &workflow;
            self.folder
                .write(&finding.workflow_file(), workflow.as_bytes())?;

            let issue = self.render_issue(finding, &run);
            self.folder.write(&finding.issue_file(), issue.as_bytes())?;
        }

        let files = self
            .findings
            .iter()
            .flat_map(|finding| [finding.workflow_file(), finding.issue_file()]);
        self.folder.remove_outdated_finding_files(files.collect())
    }

    fn render_issue(&self, finding: &SearchFinding<'_>, run: &Path) -> String {
        let workflow_file = format!("{}.yaml", finding.name());
        let confirmation = Confirmation {
            command: self.options.runner.command_for(Path::new(&workflow_file)),
            run_count: if finding.is_confirmed {
                RUNS_TO_CONFIRM
            } else {
                1
            },
        };
        // If the run's record cannot be read, the issue only lacks its details. That must not end the search.
        let details = render_confirmed_issue(run, &confirmation).unwrap_or_default();
        self.issue_header(finding) + &details
    }

    fn repeat_command(&self, finding: &SearchFinding<'_>) -> String {
        self.options
            .runner
            .command_for(&self.workflow_path(finding))
    }

    /// Returns the YAML comment at the top of a finding's workflow: its title, its details, and how to run it.
    fn workflow_header(&self, finding: &SearchFinding<'_>) -> String {
        let title = one_line(&finding.title());
        let novelty = self.novelty(finding).describe();
        let command = one_line(&self.repeat_command(finding));

        let mut header = format!("# {title} ({novelty})\n#\n");
        for line in finding.details() {
            let _ = writeln!(header, "# - {line}");
        }
        let verb = if finding.is_confirmed {
            "fails"
        } else {
            "can fail"
        };
        let _ = writeln!(
            header,
            "#\n# It {verb} as long as kubeadm has the bug: {command}"
        );
        header
    }

    /// Returns the beginning of a bug report in Markdown: a title that names the version and the fault, and a list of
    /// what goes wrong.
    fn issue_header(&self, finding: &SearchFinding<'_>) -> String {
        let trial = finding.example.trial;
        let version = self.kubeadm_version_of(trial).unwrap_or_default();
        let title = format!("kubeadm {version}, {}: {}", trial.subject, finding.title());

        let mut header = format!("# {}\n\n", escape_markdown(&title));
        for line in finding.details() {
            let _ = writeln!(header, "- {}", escape_markdown(&line));
        }
        header + "\n" + &format_as_markdown(&self.list_unretried_calls(finding))
    }

    fn kubeadm_version_of(&self, trial: &Trial) -> Option<&str> {
        Some(&self.find_subject(trial)?.baseline.kubernetes)
    }

    /// Sums up the trials in one line, such as `66 trials: 52 passed, 9 with 4 findings, 5 not tried`. There, 9 trials
    /// have failed because of 4 different bugs.
    pub(super) fn describe_counts(&self) -> String {
        let counts = self.count_trials();
        let label_for_failed = format!("with {}", count_of(self.findings.len(), "finding"));
        let by_status = join_counts(&[
            (counts.passed, "passed"),
            (counts.failed_with_confirmed_bug, &label_for_failed),
            (counts.failed_unconfirmed, "failed but not confirmed"),
            (counts.undecided, "undecided"),
            (counts.not_tried, "not tried"),
        ]);

        let mut text = format!("{} trials: {by_status}", self.trials.len());
        if self.trials.is_empty() || self.has_work_left() {
            text.insert_str(0, "The search is incomplete. ");
        }
        if let Some(reason) = self.why_api_calls_were_not_recorded() {
            let _ = write!(text, "; no call to the API server was tried: {reason}");
        }
        if let Some(images) = self.unexplored_images() {
            let _ = write!(
                text,
                "; this search began with another image: to explore the current one, of {}, name a new directory with --artifacts",
                images.explored_version()
            );
        }
        for run in self.failures_without_fault() {
            let _ = write!(text, "; {run} has failed without any fault");
        }
        text
    }

    /// Returns the end of a search's output: the findings, the counts of the trials, and what to do next.
    pub(super) fn summary(&self) -> String {
        let mut text = String::new();
        for finding in &self.findings {
            let novelty = self.novelty(finding);
            let _ = writeln!(text, "{} ({})", finding.title(), novelty.describe());
            text += &format_for_terminal(&self.list_unretried_calls(finding));
            if !matches!(novelty, Novelty::Known(_)) {
                self.write_finding_details(&mut text, finding);
            }
        }
        let _ = writeln!(text, "\n{}", self.describe_counts());

        if self.has_work_left() {
            text += "the same command continues the search\n";
        } else if !self.undecided_trials().is_empty() || self.has_undecided_comparison() {
            text += "the same command repeats the undecided trials\n";
        }

        let page = self.folder.path().join(PAGE_FILE);
        let _ = write!(text, "the result is in {}", page.display());
        text
    }

    fn has_work_left(&self) -> bool {
        let counts = self.count_trials();
        let awaits_comparison = self
            .findings
            .iter()
            .any(|finding| matches!(self.novelty(finding), Novelty::NotTriedIn(_)));
        counts.not_tried > 0 || counts.failed_unconfirmed > 0 || awaits_comparison
    }

    fn has_undecided_comparison(&self) -> bool {
        self.findings
            .iter()
            .any(|finding| matches!(self.novelty(finding), Novelty::UndecidedIn(_)))
    }

    fn trials_without_bug_in_other_version<'f>(
        &self,
        finding: &SearchFinding<'f>,
    ) -> Vec<&'f Trial> {
        finding
            .suspects
            .iter()
            .filter(|suspect| self.result_with_other_version(suspect) == Comparison::NotSeen)
            .map(|suspect| suspect.trial)
            .collect()
    }

    /// Appends the lines about one bug to the summary: what goes wrong, which of its faults do not cause it in the
    /// version that the user compares with, and the command that reproduces it.
    fn write_finding_details(&self, text: &mut String, finding: &SearchFinding<'_>) {
        for line in finding.details() {
            let _ = writeln!(text, "    {line}");
        }
        if let Some(other) = &self.options.other_version {
            for trial in self.trials_without_bug_in_other_version(finding) {
                let _ = writeln!(text, "    not seen with {}: {trial}", other.version);
            }
        }
        let _ = writeln!(text, "    to repeat it: {}", self.repeat_command(finding));
    }
}
