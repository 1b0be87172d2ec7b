//! The result of a run, printed at its end: where the time went, what has passed, what has failed and why, and how to run a case again. Pure.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::event_text::case_end_line;
use super::output_mode::View;
use super::pause::describe_ended_pauses;
use super::rows::{LABEL_WIDTH, account_lines, labelled_line};
use crate::account::{account_of, describe_failed_check};
use crate::artifacts::ArtifactsError;
use crate::case_queries::{
    describe_case_counts, describe_check_counts, expected_and_actual, invariant_names,
    invariants_found, is_ignored_failure, is_one_of_several_cases, is_problem, join_task_names,
    task_verdicts,
};
use crate::causes::explain_failure_causes;
use crate::drills::{drill_table, list_drill_omissions};
use crate::failed_calls::describe_failed_calls;
use crate::health::describe_health;
use crate::mirror_pod_wait::{MIRROR_POD_REASON, describe_mirror_pod_waits};
use crate::node_times::NodeTimes;
use crate::omissions::{describe_denials, describe_unchecked};
use crate::overload::describe_overload;
use crate::repro::{REPRO_FILE, has_repro};
use crate::tolerated_failure::{
    ToleratedFailure, has_failed_as_expected, has_hit_known_bug, has_tolerated_failure,
};
use crate::watch_summary::{describe_etcd_memory, describe_watch, is_watch_incomplete};
use joinder_diagnosis::Row;
use joinder_model::event::{CheckId, Outcome, Server, Verdict};
use joinder_model::ledger::comparison::Comparison;
use joinder_model::ledger::statistics;
use joinder_model::state::{
    Case, CaseStatus, ClusterState, ExplainedVerdict, RunEnd, RunState, TaskRecord, TaskState,
    WriteGaps,
};
use joinder_model::text::Account;
use joinder_model::text::style::{
    StyledLine, Tone, display_width, fit_to_width, join_counts, make_printable, paint_lines,
    surround_nonempty, truncate_to_width, verdict_label, wrap_words,
};
use joinder_system::clock::human_duration;

/// With its label, a shortened line has 120 columns.
const MAX_TEXT_WIDTH: usize = 120 - LABEL_WIDTH - 1;
const MAX_SHORTENED_LINES: usize = 2;
/// If more invariants are not applicable, there was no cluster to observe, and their names are enough. The page has all reasons.
const MAX_LISTED_REASONS: usize = 4;

/// The exit codes after a signal, as in docs/reference/exit-codes.md.
const EXIT_SIGINT: u8 = 130;
const EXIT_SIGTERM: u8 = 143;

/// The summary that is printed at the end of a run; without a result if the run has not ended.
///
/// `artifacts` is the result of writing the run's files: their folder, or an error. It is `None` if the run writes no
/// files.
pub(crate) fn render_summary(
    run: &RunState,
    artifacts: Option<&Result<PathBuf, ArtifactsError>>,
    view: View,
    use_colour: bool,
) -> String {
    if run.finished.is_none() && run.cases().next().is_none() {
        return String::new();
    }
    let mut summary = Summary {
        run,
        has_several_cases: run.cases().any(is_one_of_several_cases),
        is_verbose: view == View::Verbose,
        lines: Vec::new(),
    };

    summary.add_failure_of_wrapped_command();
    summary.add_overload();
    summary.add_node_times();
    summary.add_comparison();
    summary.add_config_adaptations();
    summary.add_cases();
    if let Some(artifacts) = artifacts {
        summary.add_artifacts(artifacts);
    }
    summary.add_statistics();
    let is_record_incomplete = artifacts.is_some_and(Result::is_err);
    match run.finished {
        Some(run_end) => summary.add_result(run_end, is_record_incomplete),
        None => summary.add_missing_result(),
    }
    if let [case] = &run.finished_cases[..]
        && !summary.has_several_cases
    {
        summary.add_repeat_command(case);
    }

    format!("\n{}\n", paint_lines(&summary.lines, use_colour))
}

struct Summary<'a> {
    run: &'a RunState,
    /// With several cases only problems are listed, because there may be hundreds of cases.
    has_several_cases: bool,
    is_verbose: bool,
    lines: Vec<StyledLine>,
}

impl Summary<'_> {
    fn add_line(&mut self, tone: Tone, label: &str, text: &str) {
        self.lines.push(labelled_line(tone, label, text));
    }

    fn add_wrapped(&mut self, tone: Tone, label: &str, text: &str) {
        let lines = text.lines();
        let lines: Vec<String> = lines
            .flat_map(|line| wrap_words(&make_printable(line), MAX_TEXT_WIDTH))
            .collect();
        self.add_line(tone, label, &lines.join("\n"));
    }

    /// An inconclusive check is wrapped, because it gets no failure summary that would explain it.
    fn add_verdict(&mut self, verdict: Verdict, text: &str) {
        let (tone, label) = (Tone::for_verdict(verdict), verdict_label(verdict));
        if verdict == Verdict::Inconclusive {
            self.add_wrapped(tone, label, text);
        } else {
            self.add_line(tone, label, text);
        }
    }

    fn end_paragraph(&mut self) {
        if self.lines.last().is_some_and(|line| !line.text.is_empty()) {
            self.lines.push(StyledLine::plain(""));
        }
    }

    /// Adds a text that needs no action. Unless the view is verbose, only its beginning is shown.
    fn add_shortened(&mut self, tone: Tone, label: &str, text: &str) {
        if self.is_verbose {
            self.add_line(tone, label, text);
            return;
        }

        let lines: Vec<String> = text
            .lines()
            .filter(|line| !line.trim().is_empty())
            .take(MAX_SHORTENED_LINES)
            .map(|line| truncate_to_width(&make_printable(line), MAX_TEXT_WIDTH))
            .collect();
        self.add_line(tone, label, &lines.join("\n"));
    }

    /// Explains each of kubeadm's failures in a case in its own paragraph.
    fn add_causes(&mut self, case: &Case) {
        if case.has_timed_out_by_starvation() {
            return;
        }
        for rows in explain_failure_causes(case) {
            self.end_paragraph();
            for row in &rows {
                self.add_cause_row(row);
            }
            self.end_paragraph();
        }
    }

    /// Adds one row of an explanation. The line that names the cause is highlighted.
    fn add_cause_row(&mut self, row: &Row) {
        for (label, line) in row.labelled_lines() {
            let tone = if label == "cause" {
                Tone::Warning
            } else {
                Tone::Plain
            };
            self.add_line(tone, label, line);
        }
    }

    /// It continues the job's own output, whose end has the error.
    fn add_failure_of_wrapped_command(&mut self) {
        let failed = self
            .run
            .cases()
            .filter(|case| case.has_wrapped_command_failed());
        for account in failed.filter_map(account_of) {
            self.add_account(&account);
        }
    }

    /// Of several cases, this describes the one that has suffered most.
    fn add_overload(&mut self) {
        let cases = self.run.finished_cases.iter();
        let worst = cases.max_by_key(|case| {
            (
                case.has_timed_out_by_starvation(),
                case.starvation.duration(),
            )
        });
        if let Some(case) = worst
            && let Some(mut lines) = describe_overload(case)
        {
            if self.has_several_cases {
                lines[0] = format!("{}: {}", case.name, lines[0]);
            }
            self.add_line(Tone::Warning, "overloaded", &lines.join("\n"));
            self.end_paragraph();
        }
    }

    /// Adds the table of how long each node took. A run with several cases gets none.
    fn add_node_times(&mut self) {
        if self.has_several_cases {
            return;
        }

        // There is one finished case, or none if the run was cut short.
        for case in &self.run.finished_cases {
            let earlier_clusters = self.run.earlier_clusters.iter();
            let of_job = earlier_clusters.filter(|cluster| cluster.watched.is_some());
            for cluster in of_job.chain([&self.run.cluster]) {
                self.add_table(&NodeTimes::new(cluster, case).to_cells());
            }
            for drill in &case.drills {
                self.add_table(&drill_table(drill, case));
            }
        }
    }

    fn add_table(&mut self, table: &[Vec<String>]) {
        self.lines
            .extend(align_table(table).into_iter().map(StyledLine::plain));
        self.end_paragraph();
    }

    fn add_drill_omissions(&mut self, case: &Case) {
        for text in list_drill_omissions(case) {
            self.add_wrapped(Tone::Warning, "drill", &text);
        }
    }

    /// It comes before the failures, so that those stay in view.
    fn add_comparison(&mut self) {
        if self.has_several_cases {
            let tables = Comparison::of_run(self.run).to_markdown();
            self.lines.extend(tables.lines().map(StyledLine::plain));
            self.end_paragraph();
        }
    }

    /// Names the settings of the user's configuration file that the test clusters did not have as written.
    fn add_config_adaptations(&mut self) {
        let mut texts = BTreeSet::new();
        for config in self.run.cases().filter_map(|case| case.config.as_deref()) {
            if !config.settings.is_empty() {
                texts.insert(format!("{}: {}", config.file, config.settings.join(", ")));
            }
        }

        for text in texts {
            self.add_wrapped(Tone::Plain, "adapted", &text);
        }
    }

    /// Adds the results of all cases, the worst last.
    fn add_cases(&mut self) {
        let mut cases: Vec<&Case> = self.run.cases().collect();
        // `CaseStatus` is ordered from failed to passed.
        cases.sort_by_key(|case| Reverse(case.status()));

        for case in cases {
            if self.has_several_cases {
                self.add_case_briefly(case);
            } else {
                self.add_case_in_full(case);
            }
            self.add_leftovers(case);
        }
    }

    /// Adds what has failed in a case, below its name. Unless the view is verbose, a case without any failure gets no line.
    fn add_case_briefly(&mut self, case: &Case) {
        let has_passed = case.status() == CaseStatus::Passed;
        let has_gaps = is_watch_incomplete(case);
        let has_warning = case.tasks.iter().any(has_tolerated_failure)
            || has_gaps
            || !list_drill_omissions(case).is_empty()
            || case
                .unenforced_invariants_with(Verdict::Fail)
                .next()
                .is_some();
        if has_passed && !self.is_verbose && !has_warning {
            return;
        }

        self.lines.push(case_end_line(case));
        if has_gaps {
            self.add_line(Tone::Warning, "watched", &describe_watch(case).join("\n"));
        }
        if self.is_verbose {
            self.add_checks_without_problem(case);
        }
        self.add_drill_omissions(case);
        self.add_tolerated_failures(case);
        if !has_passed {
            self.add_problems(case);
        }
        self.add_repeat_command(case);
    }

    /// The most important comes last, where the reader looks first. Causes are also given for expected failures.
    fn add_case_in_full(&mut self, case: &Case) {
        let watch = describe_watch(case);
        if !watch.is_empty() {
            let tone = if is_watch_incomplete(case) {
                Tone::Warning
            } else {
                Tone::Plain
            };
            self.add_wrapped(tone, "watched", &watch.join("\n"));
        }
        // An account has this row itself.
        let health = describe_health(case);
        if !health.is_empty() && account_of(case).is_none() {
            self.add_wrapped(Tone::Plain, "health", &health.join("\n"));
        }
        for cluster in self.run.clusters() {
            if let Some(memory) = describe_etcd_memory(cluster, case) {
                self.add_line(Tone::Plain, "memory", &memory);
            }
        }
        self.add_write_gaps(&self.run.cluster);
        // In a broken cluster, calls fail for reasons that only distract.
        if self.is_verbose || case.status() != CaseStatus::Failed {
            for line in describe_failed_calls(&self.run.cluster, self.is_verbose) {
                self.add_line(Tone::Plain, "calls", &line);
            }
        }
        if let Some(waits) = describe_mirror_pod_waits(&self.run.cluster, case) {
            self.add_line(
                Tone::Faint,
                "waited",
                &format!("{waits}:\n{MIRROR_POD_REASON}"),
            );
        }
        if self.is_verbose {
            self.add_checks_without_problem(case);
        } else {
            self.add_verdicts_on_known_bugs(case);
        }
        // A fault or an expectation that was skipped makes a pass worth less.
        self.add_expectations(case, Verdict::NotApplicable);
        self.add_omissions(case);
        self.add_drill_omissions(case);
        self.add_intended_harm(case);
        self.add_known_violations(case);
        self.add_tolerated_failures(case);
        self.add_problems(case);
    }

    /// Says who has refused joinder's clients, and what a pass has not checked.
    fn add_omissions(&mut self, case: &Case) {
        for text in describe_denials(case, &self.run.cluster) {
            self.add_wrapped(Tone::Warning, "refused", &text);
        }
        if !matches!(case.status(), CaseStatus::Failed | CaseStatus::Stopped)
            && let Some(text) = describe_unchecked(case)
        {
            self.add_wrapped(Tone::Warning, "unchecked", &text);
        }
    }

    fn add_repeat_command(&mut self, case: &Case) {
        if matches!(case.status(), CaseStatus::Failed | CaseStatus::Inconclusive)
            && let Some(command) = case.repeat_command()
        {
            self.add_line(Tone::Plain, "again", command);
        }
    }

    /// Names the containers and other objects that the clean-up could not remove.
    fn add_leftovers(&mut self, case: &Case) {
        if !case.leftovers.is_empty() {
            self.add_line(Tone::Bad, "LEFT", &case.leftovers.join("; "));
        }
    }

    fn add_known_violations(&mut self, case: &Case) {
        for ExplainedVerdict { judgement, .. } in &case.invariants {
            if judgement.verdict == Verdict::KnownFailure {
                let violation = case.strip_cluster_name(&judgement.actual);
                let text = format!("{}: {violation}", judgement.name);
                self.add_shortened(Tone::Faint, verdict_label(judgement.verdict), &text);
            }
        }
    }

    /// These invariants count as passed, although there was harm.
    fn add_intended_harm(&mut self, case: &Case) {
        for ExplainedVerdict { judgement, .. } in &case.invariants {
            if judgement.shows_intended_harm {
                let harm = case.strip_cluster_name(&judgement.actual);
                let text = format!("{}: {harm}", judgement.name);
                self.add_wrapped(Tone::Warning, "excused", &text);
            }
        }
    }

    /// Whoever tests a fix must learn whether a failure is the workflow's bug, and whether a pass shows that it is gone.
    fn add_verdicts_on_known_bugs(&mut self, case: &Case) {
        for check in case.tasks.iter().flat_map(|task| &task.verdicts) {
            let judgement = &check.judgement;
            let tone = match (&judgement.name, judgement.verdict) {
                (CheckId::KnownBad { .. }, Verdict::Pass) => Tone::Good,
                (CheckId::KnownBad { .. }, Verdict::Fail) => Tone::Bad,
                _ => continue,
            };
            self.add_shortened(tone, "bug", &judgement.actual);
        }
    }

    fn add_checks_without_problem(&mut self, case: &Case) {
        self.add_expectations(case, Verdict::Pass);
        self.add_list(Verdict::Pass, &invariant_names(case, Verdict::Pass));
        self.add_list(
            Verdict::NotApplicable,
            &describe_inapplicable_invariants(case),
        );
    }

    /// Adds the failures that are expected or ignored, and the known bugs that explain them.
    fn add_tolerated_failures(&mut self, case: &Case) {
        for task in &case.tasks {
            if let Some(tolerated) = ToleratedFailure::of_step(task)
                && let Some(error) = task.step_error()
            {
                let text = format!("{}: {error}", task.plan.name);
                self.add_shortened(Tone::Warning, tolerated.label(), &text);
            }
            for check in &task.verdicts {
                self.add_check_if_tolerated(task, check);
            }
        }

        // The account of a failed case has them.
        if account_of(case).is_none() {
            for check in case.unenforced_invariants_with(Verdict::Fail) {
                let headline = describe_failed_check(&check.judgement).headline;
                let text = format!(
                    "{}: {}",
                    check.judgement.name,
                    case.strip_cluster_name(&headline)
                );
                self.add_line(Tone::Warning, "warning", &text);
                self.add_evidence(check);
            }
        }
    }

    fn add_check_if_tolerated(&mut self, task: &TaskRecord, check: &ExplainedVerdict) {
        let verdict = check.judgement.verdict;
        let task_name = &task.plan.name;

        if let Some(tolerated) = ToleratedFailure::of_expectation(task, verdict) {
            let text = format!("{task_name} / {}", describe_check(check));
            self.add_shortened(Tone::Warning, tolerated.label(), &text);
        } else if verdict == Verdict::KnownFailure {
            // The full text repeats the failure above it.
            let text = match &check.judgement.name {
                _ if self.is_verbose => format!("{task_name} / {}", describe_check(check)),
                CheckId::KnownBad { issue } => format!(
                    "{task_name}: this version is known to have this bug (upstream: {issue}):\n{}",
                    check.judgement.expected
                ),
                name => format!("{task_name} / {name}"),
            };
            self.add_line(Tone::Warning, verdict_label(verdict), &text);
        }
    }

    /// A failed case gets its account. The verbose view has all problems and causes before it.
    fn add_problems(&mut self, case: &Case) {
        let account = account_of(case);
        if self.is_verbose || account.is_none() {
            self.list_problems(case);
            self.add_causes(case);
        }
        if let Some(account) = account.filter(|_| !case.has_wrapped_command_failed()) {
            self.add_account(&account);
        }
        for text in describe_ended_pauses(case) {
            self.add_line(Tone::Warning, "paused", &text);
        }
    }

    fn add_account(&mut self, account: &Account) {
        if !self.has_several_cases {
            self.end_paragraph();
        }
        self.lines.extend(account_lines(account));
        if !self.has_several_cases {
            self.end_paragraph();
        }
    }

    /// Adds a case's inconclusive checks, its failed steps, and its failed checks.
    fn list_problems(&mut self, case: &Case) {
        self.add_invariants(case, Verdict::Inconclusive);
        self.add_expectations(case, Verdict::Inconclusive);

        for task in &case.tasks {
            self.add_unsuccessful_step(task);
        }
        self.add_invariants(case, Verdict::Fail);
        self.add_expectations(case, Verdict::Fail);
    }

    /// Adds a line if the task's step failed, or a signal interrupted it.
    fn add_unsuccessful_step(&mut self, task: &TaskRecord) {
        if let TaskState::Ended {
            outcome: Outcome::Stopped,
            duration,
            ..
        } = task.state
        {
            let text = format!("{}: after {}", task.plan.name, human_duration(duration));
            self.add_line(Tone::Bad, "STOPPED", &text);
        } else if task.failed()
            && let Some(error) = task.step_error()
        {
            self.add_line(Tone::Bad, "FAIL", &format!("{}: {error}", task.plan.name));
        }
    }

    fn add_expectations(&mut self, case: &Case, verdict: Verdict) {
        for (task, check) in task_verdicts(case) {
            if check.judgement.verdict == verdict && !is_ignored_failure(task, check) {
                self.add_expectation(task, check);
            }
        }
    }

    /// Adds the line for one of a task's expectations and, if it is a problem, the events that are the evidence.
    fn add_expectation(&mut self, task: &TaskRecord, expectation: &ExplainedVerdict) {
        let verdict = expectation.judgement.verdict;
        let text = format!("{} / {}", task.plan.name, describe_check(expectation));
        self.add_verdict(verdict, &text);

        if is_problem(verdict) {
            self.add_evidence(expectation);
        }
    }

    /// Adds a line for each invariant with this verdict, followed by the samples that the verdict
    /// is based on. Those that are inconclusive for one reason share a line.
    fn add_invariants(&mut self, case: &Case, verdict: Verdict) {
        let checks: Vec<&ExplainedVerdict> = case.invariants_with(verdict).collect();
        let lack_same_evidence = |left: &&ExplainedVerdict, right: &&ExplainedVerdict| {
            verdict == Verdict::Inconclusive && left.judgement.actual == right.judgement.actual
        };

        for group in checks.chunk_by(lack_same_evidence) {
            let check = group[0];
            let text = match group.len() - 1 {
                0 => describe_check(check),
                others => format!(
                    "{} and {others} more: {}",
                    check.judgement.name, check.judgement.actual
                ),
            };
            self.add_verdict(verdict, &text);
            self.add_evidence(check);
        }
    }

    fn add_evidence(&mut self, check: &ExplainedVerdict) {
        let samples = if self.is_verbose {
            check.evidence_lines().collect()
        } else {
            check.folded_evidence()
        };
        for sample in samples {
            self.add_line(Tone::Faint, "", &sample);
        }
    }

    /// Adds one line for the invariants with this verdict, if there are any.
    fn add_list(&mut self, verdict: Verdict, invariants: &[String]) {
        if !invariants.is_empty() {
            self.add_line(Tone::Faint, verdict_label(verdict), &invariants.join(", "));
        }
    }

    /// Adds the longest time without an acknowledged write to etcd, and that for writes through the
    /// API server.
    fn add_write_gaps(&mut self, cluster: &ClusterState) {
        let Some(etcd_gap) = cluster.write_gaps(Server::Etcd).map(describe_write_gap) else {
            return;
        };

        let mut gaps = vec![format!("longest gap {etcd_gap}")];
        if let Some(api_gap) = cluster
            .write_gaps(Server::ApiServer)
            .map(describe_write_gap)
        {
            gaps.push(format!("through the API server {api_gap}"));
        }
        self.add_line(Tone::Faint, "writes", &gaps.join(", "));
    }

    fn add_artifacts(&mut self, artifacts: &Result<PathBuf, ArtifactsError>) {
        match artifacts {
            Ok(path) => {
                self.add_line(Tone::Plain, "artifacts", &path.display().to_string());
                self.add_repro_files(path);
            }
            Err(error) => self.add_line(Tone::Bad, "artifacts", &format!("incomplete: {error}")),
        }
    }

    fn add_repro_files(&mut self, run_dir: &Path) {
        let mut cases = self.run.cases().filter(|case| has_repro(case));
        let folder = match (cases.next(), cases.next()) {
            (None, _) => return,
            (Some(only), None) => only.folder.as_str(),
            (Some(_), Some(_)) => "*",
        };
        let path = run_dir.join(folder).join(REPRO_FILE);
        self.add_line(Tone::Plain, "repro", &path.display().to_string());
    }

    fn add_statistics(&mut self) {
        if self.has_several_cases {
            self.add_line(
                Tone::Plain,
                "cases",
                &describe_case_counts(self.run.cases()),
            );
        }
        for line in statistics::summarize_rounds(self.run) {
            self.add_line(Tone::Plain, "rounds", &line);
        }
    }

    fn add_missing_result(&mut self) {
        let is_running = |task: &TaskRecord| matches!(task.state, TaskState::Running { .. });
        let running = (self.run.current_case.as_ref())
            .map(|case| join_task_names(case, is_running))
            .unwrap_or_default();
        let during = surround_nonempty(", during ", &running, "");
        let text = format!("none: the record ends before the run does{during}");
        self.add_line(Tone::Bad, "result", &text);
    }

    /// Adds the last line: the counts of tasks and checks, the run's duration, and its exit code.
    fn add_result(&mut self, run_end: RunEnd, is_record_incomplete: bool) {
        let tasks = surround_nonempty("tasks ", &describe_task_counts(self.run), "; ");
        let checks = describe_check_counts(&self.run.finished_cases);
        let checks = surround_nonempty("checks ", &checks, "; ");
        let duration = human_duration(run_end.duration);
        let exit = describe_exit(run_end.exit_code, is_record_incomplete);

        let tone = if run_end.exit_code == 0 {
            Tone::Good
        } else {
            Tone::Bad
        };
        self.add_line(
            tone,
            "result",
            &format!("{tasks}{checks}{duration}, {exit}"),
        );
    }
}

/// Names the `exit_code` that results from the cases, and explains it where it may surprise.
/// `is_record_incomplete` says that the run's files could not all be written.
fn describe_exit(exit_code: u8, is_record_incomplete: bool) -> String {
    match exit_code {
        // The cases have passed, but that cannot be verified, so joinder will exit with an error instead.
        0 if is_record_incomplete => "not counted as passed: its record is incomplete".into(),
        EXIT_SIGINT => format!("stopped by SIGINT, exit code {exit_code}"),
        EXIT_SIGTERM => format!("stopped by SIGTERM, exit code {exit_code}"),
        _ => format!("exit code {exit_code}"),
    }
}

/// A check's name with what it expected and saw.
fn describe_check(check: &ExplainedVerdict) -> String {
    let judgement = &check.judgement;
    let text = format!("{}: {}", judgement.name, expected_and_actual(check));
    if judgement.verdict != Verdict::Pass || judgement.evidence.is_empty() {
        return text;
    }

    // The evidence for a pass is not printed, so name the events in which it can be found.
    let numbers: Vec<String> = judgement.evidence.iter().map(u64::to_string).collect();
    format!("{text} (events {})", numbers.join(", "))
}

/// Names the invariants that do not apply, each with its reason unless there are many.
fn describe_inapplicable_invariants(case: &Case) -> Vec<String> {
    let names = invariant_names(case, Verdict::NotApplicable);
    if names.len() > MAX_LISTED_REASONS {
        return names;
    }
    invariants_found(case, Verdict::NotApplicable)
        .map(|check| format!("{} ({})", check.judgement.name, check.judgement.actual))
        .collect()
}

#[derive(Default)]
struct TaskCounts {
    passed: usize,
    failed: usize,
    known: usize,
    expected: usize,
    ignored: usize,
    skipped: usize,
    stopped: usize,
}

impl TaskCounts {
    /// Counts a task under its result. A task that has not ended counts as stopped.
    fn add(&mut self, task: &TaskRecord) {
        if task.failed() {
            self.failed += 1;
            return;
        }
        if has_hit_known_bug(task) {
            self.known += 1;
            return;
        }
        if has_failed_as_expected(task) {
            self.expected += 1;
            return;
        }
        let TaskState::Ended { outcome, .. } = &task.state else {
            self.stopped += 1;
            return;
        };

        match outcome {
            Outcome::Passed if has_tolerated_failure(task) => self.ignored += 1,
            Outcome::Passed => self.passed += 1,
            Outcome::Skipped { .. } => self.skipped += 1,
            Outcome::Stopped => self.stopped += 1,
            // Errors that fail the case were counted above, so this one is ignored.
            Outcome::Failed { .. } | Outcome::NotStarted { .. } | Outcome::TimedOut { .. } => {
                self.ignored += 1;
            }
        }
    }
}

/// How many tasks of all ended cases have each result, such as `3 passed, 1 failed`.
fn describe_task_counts(run: &RunState) -> String {
    let mut counts = TaskCounts::default();
    for task in run.finished_cases.iter().flat_map(|case| &case.tasks) {
        counts.add(task);
    }

    join_counts(&[
        (counts.passed, "passed"),
        (counts.failed, "failed"),
        (counts.known, "with a known bug"),
        (counts.expected, "failed as expected"),
        (counts.ignored, "failed but ignored"),
        (counts.skipped, "skipped"),
        (counts.stopped, "stopped"),
    ])
}

/// Turns a table into lines of text, in which each column is as wide as its widest cell.
fn align_table(table: &[Vec<String>]) -> Vec<String> {
    let column_count = table.first().map_or(0, Vec::len);
    let widths: Vec<usize> = (0..column_count)
        .map(|column| column_width(table, column))
        .collect();
    table.iter().map(|row| align_row(row, &widths)).collect()
}

/// Joins a row's cells. The first one, a name, is aligned to the left, and the times to the right.
fn align_row(row: &[String], widths: &[usize]) -> String {
    let mut cells = Vec::new();
    for (cell, &width) in row.iter().zip(widths) {
        let is_name = cells.is_empty();
        if is_name {
            cells.push(fit_to_width(cell, width));
        } else {
            cells.push(format!("{cell:>width$}"));
        }
    }
    cells.join("  ")
}

fn column_width(table: &[Vec<String>], column: usize) -> usize {
    table
        .iter()
        .map(|row| display_width(&row[column]))
        .max()
        .unwrap_or_default()
}

/// The length of the longest gap, and whether writes were still failing at the end.
fn describe_write_gap(gaps: WriteGaps) -> String {
    let length = human_duration(gaps.longest.duration());
    match gaps.endless {
        None => length,
        Some(_) if gaps.is_longest_endless() => format!("{length} (never ended)"),
        Some(last) => format!(
            "{length} (another of {} never ended)",
            human_duration(last.duration())
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;
    use joinder_model::event::{
        ConfigAdaptation, INVARIANTS_TASK, INVARIANTS_TASK_INDEX, Judgement,
    };
    use joinder_model::record::FinishError;
    use joinder_model::state::fixture::{RunFixture, final_state, fixture_time, make_judgement};
    use joinder_system::time_range::TimeRange;

    fn summary_of(fixture: &RunFixture) -> String {
        render_summary(
            &final_state(fixture),
            Some(&Ok("_artifacts/k3v9x2ab".into())),
            View::Plain,
            false,
        )
    }

    #[test]
    fn passed_checks_are_counted_and_failures_come_last() {
        insta::assert_snapshot!("summary_passing", summary_of(&RunFixture::passing()));
        insta::assert_snapshot!("summary_failing", summary_of(&RunFixture::failing()));
    }

    #[test]
    fn the_adaptations_of_a_configuration_file_are_listed_once_for_all_cases() {
        let mut run = final_state(&RunFixture::matrix());
        for case in &mut run.finished_cases {
            case.config = Some(Box::new(ConfigAdaptation {
                file: "mine.yaml".into(),
                settings: vec!["criSocket".into(), "tokens and keys".into()],
                missing_files: Vec::new(),
            }));
        }

        let summary = render_summary(&run, None, View::Plain, false);

        let line = "adapted      mine.yaml: criSocket, tokens and keys\n";
        assert_eq!(summary.matches(line).count(), 1, "{summary}");
    }

    #[test]
    fn the_verbose_summary_lists_every_check() {
        let run = final_state(&RunFixture::with_broken_invariant());
        insta::assert_snapshot!(
            "summary_verbose",
            render_summary(&run, None, View::Verbose, false)
        );
    }

    #[test]
    fn the_longest_times_without_a_write_are_named_even_if_they_never_end() {
        let range = |start, end| TimeRange::new(fixture_time(start), fixture_time(end));
        for (longest, endless, expected) in [
            (range(0, 1_500), None, "1.5s"),
            (range(0, 4_000), Some(range(0, 4_000)), "4.0s (never ended)"),
            (
                range(0, 9_000),
                Some(range(9_000, 13_000)),
                "9.0s (another of 4.0s never ended)",
            ),
        ] {
            assert_eq!(describe_write_gap(WriteGaps { longest, endless }), expected);
        }
    }

    #[test]
    fn invariants_have_a_line_or_two_and_broken_ones_their_samples() {
        insta::assert_snapshot!(
            "summary_broken",
            summary_of(&RunFixture::with_broken_invariant())
        );
    }

    #[test]
    fn a_pass_shows_the_harm_that_it_has_excused() {
        let mut run = RunFixture::joining();
        for (name, is_excused) in [("no-etcd-crash", true), ("no-alarm", false)] {
            let mut judgement = make_judgement(name, Verdict::Pass, "as intended, it died", &[]);
            judgement.shows_intended_harm = is_excused;
            run.publish_judgement(INVARIANTS_TASK_INDEX, INVARIANTS_TASK, judgement);
        }
        run.finish_case(1, None);

        let summary = summary_of(&run.finish(0));

        let excused: Vec<_> = summary
            .lines()
            .filter(|it| it.starts_with("excused"))
            .collect();
        assert_eq!(
            excused,
            ["excused      no-etcd-crash: as intended, it died"]
        );
    }

    fn summary_with_verdict(judgement: Judgement) -> String {
        let mut run = RunFixture::joining();
        run.publish_judgement(1, "join", judgement);
        run.finish_case(1, None);
        summary_of(&run.finish(0))
    }

    #[test]
    fn a_known_bug_is_shown_with_the_error_that_identifies_it() {
        let mut judgement = make_judgement("known bad: etcd#1", Verdict::KnownFailure, "", &[]);
        judgement.expected = r#"task "join" fails with "too many learners""#.into();

        let summary = summary_with_verdict(judgement);

        assert!(summary.contains("too many learners"), "{summary}");
    }

    #[test]
    fn a_long_reason_for_an_inconclusive_check_is_wrapped_and_complete() {
        let reason = "no voter answered: ".repeat(20) + "connection refused";
        let judgement = make_judgement("members", Verdict::Inconclusive, &reason, &[]);

        let summary = summary_with_verdict(judgement);

        let mut lines = summary.lines().filter(|line| line.contains("answered"));
        assert!(lines.all(|line| line.len() <= 120), "{summary}");
        assert_eq!(summary.matches("answered").count(), 20, "{summary}");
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

        let disk_full = FinishError::from(io::Error::other("disk full"));
        let hostile = render_summary(
            &final_state(&RunFixture::hostile()),
            Some(&Err(disk_full.into())),
            View::Plain,
            false,
        );
        assert!(
            hostile.chars().all(|c| c == '\n' || !c.is_control()),
            "{hostile:?}"
        );
        assert!(hostile.contains("artifacts    incomplete: disk full"));
        assert_eq!(
            render_summary(&RunState::default(), None, View::Plain, false),
            "",
            "a run that did not finish has no summary"
        );
    }
}
