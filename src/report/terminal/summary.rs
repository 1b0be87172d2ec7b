//! The result of a run, printed at its end: where the time went, the verdicts with failures first, and how to run a case again. Pure.

use std::path::PathBuf;
use std::time::Duration;

use super::event_text::case_end_line;
use crate::event::{Outcome, Verdict};
use crate::ledger::statistics;
use crate::report::case_queries::{
    describe_case_counts, expected_and_actual, is_one_of_several, task_verdicts,
};
use crate::report::node_times::NodeTimes;
use crate::state::{
    Case, CaseStatus, ClusterState, ExplainedVerdict, RunState, TaskRecord, TaskState,
};
use crate::sys::clock::human_duration;
use crate::text::style::{
    StyledLine, Tone, display_width, fit_to_width, join_counts, paint_lines, surround_nonempty,
    verdict_label,
};

/// Width of the first column, which says what a line is about.
const LABEL_WIDTH: usize = 12;
/// If more invariants are not applicable, there was no cluster to observe, and their names are enough. The page has all reasons.
const MAX_LISTED_REASONS: usize = 4;

/// The closing lines; empty if the run has not ended.
pub(in crate::report) fn render_summary(
    run: &RunState,
    artifacts: Option<&Result<PathBuf, String>>,
    use_colour: bool,
) -> String {
    let Some((exit_code, took)) = run.finished else {
        return String::new();
    };
    let mut summary = Summary {
        run,
        has_several_cases: run.finished_cases.iter().any(is_one_of_several),
        lines: Vec::new(),
    };

    summary.add_node_times();
    summary.add_cases();
    if let Some(artifacts) = artifacts {
        summary.add_artifacts(artifacts);
    }
    summary.add_statistics();
    summary.add_result(exit_code, took, artifacts.is_some_and(Result::is_err));

    format!("\n{}\n", paint_lines(&summary.lines, use_colour))
}

struct Summary<'a> {
    run: &'a RunState,
    /// Then only problems are listed, because there may be hundreds of cases.
    has_several_cases: bool,
    lines: Vec<StyledLine>,
}

impl Summary<'_> {
    fn add_line(&mut self, tone: Tone, label: &str, text: &str) {
        self.lines.push(StyledLine::new(
            tone,
            format!("{label:<LABEL_WIDTH$} {text}"),
        ));
    }

    fn add_node_times(&mut self) {
        if self.has_several_cases {
            return;
        }

        for case in &self.run.finished_cases {
            let table = NodeTimes::new(&self.run.cluster, case).to_cells();
            if !table.is_empty() {
                self.lines
                    .extend(align_table(&table).into_iter().map(StyledLine::plain));
                self.lines.push(StyledLine::plain(""));
            }
        }
    }

    /// The worst first.
    fn add_cases(&mut self) {
        let mut cases: Vec<&Case> = self.run.finished_cases.iter().collect();
        cases.sort_by_key(|case| case.status());

        for case in cases {
            if self.has_several_cases && case.status() != CaseStatus::Passed {
                self.lines.push(case_end_line(case));
            }
            self.add_problems(case);
            if !self.has_several_cases {
                self.add_expectations(case, Verdict::Pass);
                self.add_invariant_names(case, Verdict::Pass, "held");
                self.add_invariant_names(case, Verdict::KnownFailure, "known");
                self.add_invariant_names(case, Verdict::NotApplicable, "n/a");
                self.add_write_gaps(&self.run.cluster);
            }
            if !case.leftovers.is_empty() {
                self.add_line(Tone::Bad, "LEFT", &case.leftovers.join("; "));
            }
        }
    }

    fn add_problems(&mut self, case: &Case) {
        for task in &case.tasks {
            self.add_unsuccessful_step(task);
        }

        self.add_invariants(case, Verdict::Fail);
        self.add_expectations(case, Verdict::Fail);
        self.add_expectations(case, Verdict::Inconclusive);
        self.add_invariants(case, Verdict::Inconclusive);

        if matches!(case.status(), CaseStatus::Failed | CaseStatus::Inconclusive)
            && let Some(command) = case.repeat_command()
        {
            self.add_line(Tone::Plain, "again", command);
        }
        self.add_expectations(case, Verdict::KnownFailure);
    }

    /// Adds a line if the task's step failed, or a signal interrupted it.
    fn add_unsuccessful_step(&mut self, task: &TaskRecord) {
        let name = &task.plan.name;
        if let TaskState::Ended {
            outcome: Outcome::Stopped,
            duration: took,
            ..
        } = task.state
        {
            self.add_line(
                Tone::Bad,
                "STOPPED",
                &format!("{name}: after {}", human_duration(took)),
            );
            return;
        }
        let Some(reason) = task.step_error() else {
            return;
        };

        let line_break = format!("\n{:LABEL_WIDTH$} ", "");
        let text = format!("{name}: {}", reason.replace('\n', &line_break));
        if task.failed() {
            self.add_line(Tone::Bad, "FAIL", &text);
        } else {
            self.add_line(Tone::Warning, "IGNORED", &text);
        }
    }

    fn add_expectations(&mut self, case: &Case, verdict: Verdict) {
        for (task, check) in task_verdicts(case) {
            if check.judgement.verdict != verdict {
                continue;
            }

            let text = format!("{} / {}", task.plan.name, describe_check(check));
            if verdict == Verdict::Fail && task.ignores_failures() {
                self.add_line(Tone::Warning, "IGNORED", &text);
            } else {
                self.add_line(Tone::for_verdict(verdict), verdict_label(verdict), &text);
            }

            if verdict != Verdict::Pass {
                self.add_samples(check);
            }
        }
    }

    fn add_invariants(&mut self, case: &Case, verdict: Verdict) {
        for check in case.invariants_with(verdict) {
            self.add_line(
                Tone::for_verdict(verdict),
                verdict_label(verdict),
                &describe_check(check),
            );
            self.add_samples(check);
        }
    }

    fn add_samples(&mut self, check: &ExplainedVerdict) {
        for sample in check.evidence_lines() {
            self.add_line(Tone::Faint, "", &sample);
        }
    }

    /// One line for all invariants with this verdict.
    fn add_invariant_names(&mut self, case: &Case, verdict: Verdict, label: &str) {
        let with_reasons = verdict == Verdict::NotApplicable
            && case.invariants_with(verdict).count() <= MAX_LISTED_REASONS;

        let mut names = Vec::new();
        for ExplainedVerdict { judgement, .. } in case.invariants_with(verdict) {
            if with_reasons {
                names.push(format!("{} ({})", judgement.name, judgement.actual));
            } else {
                names.push(judgement.name.clone());
            }
        }

        if !names.is_empty() {
            self.add_line(Tone::Faint, label, &names.join(", "));
        }
    }

    fn add_write_gaps(&mut self, cluster: &ClusterState) {
        let Some((start, end)) = cluster.etcd_write_gap.longest else {
            return;
        };

        let mut gaps = vec![format!("longest gap {}", human_duration(end.since(start)))];
        if let Some((start, end)) = cluster.api_write_gap.longest {
            gaps.push(format!(
                "through the API server {}",
                human_duration(end.since(start))
            ));
        }
        self.add_line(Tone::Faint, "writes", &gaps.join(", "));
    }

    fn add_artifacts(&mut self, artifacts: &Result<PathBuf, String>) {
        match artifacts {
            Ok(path) => self.add_line(Tone::Plain, "artifacts", &path.display().to_string()),
            Err(error) => self.add_line(Tone::Bad, "artifacts", &format!("incomplete: {error}")),
        }
    }

    fn add_statistics(&mut self) {
        if self.has_several_cases {
            self.add_line(Tone::Plain, "cases", &describe_case_counts(self.run));
        }
        for line in statistics::summarize_rounds(self.run) {
            self.add_line(Tone::Plain, "rounds", &line);
        }
    }

    fn add_result(&mut self, exit_code: u8, took: Duration, is_record_incomplete: bool) {
        let tasks = surround_nonempty("tasks ", &describe_task_counts(self.run), "; ");
        let verdicts = surround_nonempty("verdicts ", &describe_verdict_counts(self.run), "; ");
        let exit = match exit_code {
            // a pass cannot be verified if its record is incomplete, so the program will fail
            0 if is_record_incomplete => "not counted as passed: its record is incomplete".into(),
            0 if count_verdicts(self.run, Verdict::KnownFailure) > 0 => {
                "exit code 0: only known failures".into()
            }
            // docs/reference/exit-codes.md
            130 => "stopped by SIGINT, exit code 130".into(),
            143 => "stopped by SIGTERM, exit code 143".into(),
            _ => format!("exit code {exit_code}"),
        };

        let tone = if exit_code == 0 {
            Tone::Good
        } else {
            Tone::Bad
        };
        self.add_line(
            tone,
            "result",
            &format!("{tasks}{verdicts}{}, {exit}", human_duration(took)),
        );
    }
}

/// A check that passed only gets the numbers of its samples.
fn describe_check(check: &ExplainedVerdict) -> String {
    let judgement = &check.judgement;
    let text = format!("{}: {}", judgement.name, expected_and_actual(check));
    if judgement.verdict != Verdict::Pass || judgement.evidence.is_empty() {
        return text;
    }

    let numbers: Vec<String> = judgement.evidence.iter().map(u64::to_string).collect();
    format!("{text} (events {})", numbers.join(", "))
}

#[derive(Default)]
struct TaskCounts {
    passed: usize,
    failed: usize,
    ignored: usize,
    skipped: usize,
    stopped: usize,
}

fn describe_task_counts(run: &RunState) -> String {
    let mut counts = TaskCounts::default();
    for task in run.finished_cases.iter().flat_map(|case| &case.tasks) {
        match &task.state {
            _ if task.failed() => counts.failed += 1,
            _ if task.is_unfinished() => counts.stopped += 1,
            TaskState::Ended {
                outcome: Outcome::Skipped { .. },
                ..
            } => counts.skipped += 1,
            TaskState::Ended {
                outcome: Outcome::Passed,
                ..
            } => counts.passed += 1,
            _ => counts.ignored += 1,
        }
    }

    join_counts(&[
        (counts.passed, "passed"),
        (counts.failed, "failed"),
        (counts.ignored, "failed but ignored"),
        (counts.skipped, "skipped"),
        (counts.stopped, "stopped"),
    ])
}

fn describe_verdict_counts(run: &RunState) -> String {
    join_counts(&[
        (count_verdicts(run, Verdict::Pass), "passed"),
        (count_verdicts(run, Verdict::Fail), "failed"),
        (count_verdicts(run, Verdict::Inconclusive), "inconclusive"),
        (count_verdicts(run, Verdict::KnownFailure), "known"),
    ])
}

/// Ignored failures are not counted.
fn count_verdicts(run: &RunState, verdict: Verdict) -> usize {
    run.finished_cases
        .iter()
        .flat_map(task_verdicts)
        .filter(|(_, check)| check.judgement.verdict == verdict)
        .filter(|(task, _)| verdict != Verdict::Fail || !task.ignores_failures())
        .count()
}

/// Aligns the first column, which has names, to the left, and the times to the right.
fn align_table(table: &[Vec<String>]) -> Vec<String> {
    let column_count = table.first().map_or(0, Vec::len);
    let widths: Vec<usize> = (0..column_count)
        .map(|column| column_width(table, column))
        .collect();

    let mut lines = Vec::new();
    for row in table {
        let mut cells = vec![fit_to_width(&row[0], widths[0])];
        for (time, &width) in row.iter().zip(&widths).skip(1) {
            cells.push(format!("{time:>width$}"));
        }
        lines.push(cells.join("  "));
    }
    lines
}

fn column_width(table: &[Vec<String>], column: usize) -> usize {
    table
        .iter()
        .map(|row| display_width(&row[column]))
        .max()
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::{RunFixture, final_state, fixture_time};

    fn summary_of(script: &RunFixture) -> String {
        render_summary(
            &final_state(script),
            Some(&Ok("_artifacts/k3v9x2ab".into())),
            false,
        )
    }

    #[test]
    fn the_table_and_the_verdicts_are_shown_failures_first() {
        insta::assert_snapshot!("summary_passing", summary_of(&RunFixture::passing()));
        insta::assert_snapshot!("summary_failing", summary_of(&RunFixture::failing()));
    }

    #[test]
    fn the_longest_times_without_a_write_are_named() {
        let mut run = final_state(&RunFixture::passing());
        run.cluster.etcd_write_gap.longest = Some((fixture_time(0), fixture_time(1_500)));
        run.cluster.api_write_gap.longest = Some((fixture_time(0), fixture_time(3_000)));
        assert!(
            render_summary(&run, None, false)
                .contains("\nwrites       longest gap 1.5s, through the API server 3.0s\n")
        );
    }

    #[test]
    fn invariants_have_a_line_or_two_and_broken_ones_their_samples() {
        insta::assert_snapshot!(
            "summary_broken",
            summary_of(&RunFixture::with_broken_invariant())
        );
    }

    #[test]
    fn of_several_cases_only_what_failed_has_lines() {
        insta::assert_snapshot!("summary_matrix", summary_of(&RunFixture::matrix()));
    }

    #[test]
    fn many_rounds_of_a_case_get_statistics() {
        insta::assert_snapshot!("summary_rounds", summary_of(&RunFixture::rounds()));
    }

    #[test]
    fn leftovers_and_hostile_names_are_shown_as_plain_text() {
        assert!(
            summary_of(&RunFixture::with_leftovers())
                .contains("\nLEFT         network joinder: it has endpoints\n")
        );

        let hostile = render_summary(
            &final_state(&RunFixture::hostile()),
            Some(&Err("disk full".into())),
            false,
        );
        assert!(
            hostile.chars().all(|c| c == '\n' || !c.is_control()),
            "{hostile:?}"
        );
        assert!(hostile.contains("artifacts    incomplete: disk full"));
        assert_eq!(
            render_summary(&RunState::default(), None, false),
            "",
            "a run that did not finish has no summary"
        );
    }
}
