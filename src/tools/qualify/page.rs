//! The result of a comparison, as a page in Markdown.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::candidate::Side;
use super::comparison::Comparison;
use super::kubeadm_diff::DiffReport;
use super::next_round::has_tests_to_run;
use super::page_limits::Limits;
use super::performance::Performance;
use super::results::{RoundFailure, find_loss};
use super::test_definition::Test;
use joinder_checks::judge::Conclusion;
use joinder_model::event::upstream::kubeadm::warn_of_untested_version;
use joinder_model::ledger::statistics::RoundOutcome;
use joinder_model::text::Account;
use joinder_model::text::markdown::{code_block, code_cell, code_span, escape_markdown, folded};
use joinder_model::text::style::count_of;
use joinder_report::account_of_reason;

const PASSED_NOTE: &str = "Each line names a situation that was tested. *Passed* means that kubeadm and etcd did what the test expects. \
                           Some tests expect a failure, because no known version avoids it.";
const SHORTENED_UPGRADES_NOTE: &str = " Tests marked *shortened* kill each old static pod of an upgrade early, and block the old API server's port.";
const ACCEPT_NOTE: &str = "If the changes are intended, repeat the command with `--accept`, and commit the file that it writes.";
const NO_RESULT_NOTE: &str =
    "Each line names a situation to test. Call `joinder qualify` again to continue.";

pub(crate) struct Page {
    pub markdown: String,
    /// Its most important sentence, as plain text.
    pub(crate) headline: String,
    /// What the exit code is decided from.
    pub(crate) conclusions: Vec<Conclusion>,
}

impl Page {
    /// Whether a file that begins with this text is such a page.
    pub(super) fn is_start_of_page(text: &str) -> bool {
        let title = text.lines().next().unwrap_or_default();
        title.starts_with("# ") && title.contains(" compared with ")
    }

    pub(crate) fn render(comparison: &Comparison) -> Self {
        let writer = PageWriter::new(comparison);
        let performance = Performance::compare(comparison);

        let headline = writer.headline(&writer.new_name, &writer.old_name);
        let limits = Limits::new(comparison);
        let open_work = writer.describe_open_work();
        let mut conclusions = comparison.conclusions();
        if !open_work.is_empty() {
            conclusions.push(Conclusion::NotAttempted);
        }
        let remarks = [
            open_work,
            writer.describe_reach(),
            limits.warn_of_new_losses(),
        ]
        .concat();
        let mut markdown = writer.overview(&headline, &remarks, &performance);
        markdown += &writer.warnings();
        markdown += &writer.losses_section();
        markdown += &writer.test_sections(Section::needs_attention);
        markdown.extend(comparison.kubeadm.report().map(DiffReport::findings));
        markdown += &limits.to_markdown();

        markdown += "\n## Other results\n";
        if !comparison.is_quick {
            markdown += &writer.method_paragraph();
        }
        markdown += &writer.test_sections(|section| !section.needs_attention());
        let times = performance.sections(&writer.new_name, &writer.old_name);
        markdown += &folded("Times and resource use", &times);
        markdown.extend(comparison.kubeadm.report().map(DiffReport::background));

        let [new, old] = comparison.name_sides();
        Self {
            markdown,
            headline: writer.headline(&new, &old) + &remarks,
            conclusions,
        }
    }
}

/// The parts of the page that list tests, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Section {
    NewProblems,
    /// Damage that is not known to be new.
    Damage,
    UnexplainedInBoth,
    Fixed,
    ProblemsOfBoth,
    Passed,
    NoResult,
}

impl Section {
    /// What the reader clicks on if it is folded.
    fn label(self) -> &'static str {
        match self {
            Self::Fixed => "Fixed",
            Self::ProblemsOfBoth => "Problems of both versions",
            Self::Passed => "As expected",
            Self::NoResult => "No result yet",
            Self::NewProblems | Self::Damage | Self::UnexplainedInBoth => "Failed",
        }
    }

    /// The other sections are folded.
    fn needs_attention(self) -> bool {
        matches!(
            self,
            Self::NewProblems | Self::Damage | Self::UnexplainedInBoth
        )
    }

    /// The section of the page in which a test belongs, given its results with the new and the old version.
    fn for_test(test: &Test, comparison: &Comparison) -> Self {
        let new = comparison.results(test, Side::New);
        let old = comparison.results(test, Side::Old);
        let is_compared = new.conclusive_count() > 0 && old.conclusive_count() > 0;

        match comparison.conclude(test) {
            Conclusion::Failed if comparison.is_regression(test) => Self::NewProblems,
            Conclusion::Failed => Self::Damage,
            Conclusion::Known if is_compared => Self::ProblemsOfBoth,
            _ if is_compared && new.has_failure_besides_known_bugs() => Self::UnexplainedInBoth,
            Conclusion::Inconclusive if comparison.is_quick => Self::NoResult,
            _ if new.passed == 0 || new.has_failures() => Self::NoResult,
            // If the new version still had the old one's problem, so many passes would be unlikely.
            _ if old.fails_too_often_for_passes_in_a_row(new.passed) => Self::Fixed,
            _ => Self::Passed,
        }
    }
}

struct PageWriter<'a> {
    comparison: &'a Comparison,
    /// The name of the new side, in Markdown.
    new_name: String,
    /// The name of the old side, in Markdown.
    old_name: String,
    /// Only those that have tests.
    sections: BTreeMap<Section, Vec<&'a Test>>,
}

impl<'a> PageWriter<'a> {
    fn new(comparison: &'a Comparison) -> Self {
        let mut sections: BTreeMap<Section, Vec<&Test>> = BTreeMap::new();
        for test in comparison.tests() {
            let section = Section::for_test(test, comparison);
            sections.entry(section).or_default().push(test);
        }

        let [new_name, old_name] = comparison.name_sides().map(|name| escape_markdown(&name));
        Self {
            comparison,
            new_name,
            old_name,
            sections,
        }
    }

    fn tests_in(&self, section: Section) -> &[&'a Test] {
        self.sections.get(&section).map_or(&[], Vec::as_slice)
    }

    /// The sentence at the top of the page: the most serious thing that the results say about the new version.
    fn headline(&self, new: &str, old: &str) -> String {
        let comparison = self.comparison;
        let new_problems = self.tests_in(Section::NewProblems);
        let with_damage = self.tests_in(Section::Damage);
        let unexplained = self.tests_in(Section::UnexplainedInBoth);
        let without_result = self.tests_in(Section::NoResult);
        let kubeadm_report = comparison.kubeadm.report();

        if !new_problems.is_empty() && kubeadm_report.is_some_and(DiffReport::has_new_problems) {
            format!(
                "{} and the comparison of kubeadm found new problems in {new}.",
                count_of(new_problems.len(), "test")
            )
        } else if !new_problems.is_empty() {
            format!(
                "{} found a new problem in {new}.",
                count_of(new_problems.len(), "test")
            )
        } else if !with_damage.is_empty() {
            format!(
                "{} found damage in {new} that no known bug explains.",
                count_of(with_damage.len(), "test")
            )
        } else if let Some(headline) = self.kubeadm_headline(new) {
            headline
        } else if !unexplained.is_empty() {
            format!(
                "Inconclusive: {} failed with both versions, and no known bug explains that.",
                count_of(unexplained.len(), "test")
            )
        } else if without_result.len() == comparison.tests().len()
            && !comparison.is_without_cluster()
        {
            "No test has finished.".to_owned()
        } else if without_result
            .iter()
            .any(|test| self.awaits_old_result(test))
        {
            format!("A test fails with {new} and has no result with {old} yet.")
        } else if comparison.mixes_builds {
            "Inconclusive: the results files have several builds of one image. Merge only those of one build.".to_owned()
        } else if comparison.has_unreadable_results() {
            "A part of a results file cannot be read, and may hide a problem.".to_owned()
        } else if without_result
            .iter()
            .any(|test| comparison.results(test, Side::New).inconclusive > 0)
        {
            format!("Inconclusive: some tests have run with {new}, but gave no result.")
        } else if !without_result.is_empty() || self.count_tests_of_missing_parts() > 0 {
            "Too few tests have run to rule out a new problem.".to_owned()
        } else if comparison.kubeadm.conclusion() == Conclusion::Missing {
            "Inconclusive: the comparison of kubeadm is missing.".to_owned()
        } else {
            format!("No new problem was found.{}", self.describe_open_changes())
        }
    }

    /// The sentence about changes that need not be accepted, with a space before it.
    fn describe_open_changes(&self) -> String {
        let report = self.comparison.kubeadm.report();
        match report.map_or(0, DiffReport::count_open_changes) {
            0 => String::new(),
            1 => " kubeadm has 1 change to review.".to_owned(),
            count => format!(" kubeadm has {count} changes to review."),
        }
    }

    /// `None` unless the comparison of kubeadm keeps the new version from passing.
    fn kubeadm_headline(&self, new: &str) -> Option<String> {
        let report = self.comparison.kubeadm.report()?;
        match report.conclusion() {
            Conclusion::Passed => None,
            Conclusion::Failed if report.has_new_problems() => {
                Some(format!("kubeadm has a new problem in {new}."))
            }
            Conclusion::Failed if report.exposes_private_key() => Some(format!(
                "kubeadm {new} lets others read a private key. If that is intended, copy its block into the file of --accepted."
            )),
            Conclusion::Failed if self.comparison.is_quick => Some(format!(
                "kubeadm has changes in {new} that are not accepted."
            )),
            Conclusion::Failed => Some(format!(
                "Commands of kubeadm have stopped working in {new}. If that is intended, copy their blocks into the file of --accepted."
            )),
            _ => Some("Inconclusive: some scenarios of kubeadm gave no result.".to_owned()),
        }
    }

    /// The sentence that follows the headline if work is left, with a space before it.
    fn describe_open_work(&self) -> String {
        let comparison = self.comparison;
        let total = comparison.tests().len();
        let with_result = total - self.tests_in(Section::NoResult).len();
        let lacks_old_round = |test: &&Test| {
            test.needs_old_result()
                && test.is_assigned_to_this_machine(Side::Old)
                && comparison.round_count(test, Side::Old) == 0
        };
        let without_old_round = comparison.tests().iter().filter(lacks_old_round).count();

        let open_work = if with_result < total {
            format!("only {with_result} of {total} tests have a result")
        } else if without_old_round > 0 {
            format!("{without_old_round} of {total} tests have not run with the old version")
        } else if comparison.kubeadm.conclusion() == Conclusion::NotAttempted {
            format!("all {total} tests have a result, but kubeadm was not compared")
        } else if !comparison.is_merged && has_tests_to_run(comparison) {
            // Parts repeat the timed test less often than one machine does.
            format!("all {total} tests have a result, but some have yet to be repeated")
        } else {
            return String::new();
        };
        format!(" The qualification is incomplete: {open_work}.")
    }

    /// The sentence about `--diff` that follows the headline, with a space before it.
    fn describe_reach(&self) -> String {
        let reach = self
            .comparison
            .kubeadm
            .report()
            .and_then(|report| report.reach.as_ref());
        reach
            .map(|reach| format!(" {}", reach.summary()))
            .unwrap_or_default()
    }

    fn awaits_old_result(&self, test: &Test) -> bool {
        self.comparison.results(test, Side::New).has_failures()
            && self.comparison.results(test, Side::Old).conclusive_count() == 0
    }

    fn count_tests_of_missing_parts(&self) -> usize {
        let tests = self.comparison.tests().iter();
        tests
            .filter(|test| self.comparison.lacks_part_with(test))
            .count()
    }

    /// Lists each loss of data or quorum that is not a known bug. The other sections show at most one error of a test.
    fn losses_section(&self) -> String {
        let mut items = String::new();
        for test in self.comparison.tests() {
            for (side, version) in [(Side::New, &self.new_name), (Side::Old, &self.old_name)] {
                for failure in self.comparison.rounds(test, side).filter_map(find_loss) {
                    let command = self.comparison.repeat_command(test, failure.round);
                    let _ = writeln!(items, "- **{}**", test_title(test));
                    items += &describe_failure(version, failure);
                    let _ = writeln!(items, "  - Repeat it: {}", code_span(&command));
                }
            }
        }

        if items.is_empty() {
            return items;
        }
        format!("\n## Lost data or quorum\n\n{items}")
    }

    /// The top of the page: the title, the headline, a line for each problem, the number of tests in each section, and a summary of the times.
    fn overview(&self, headline: &str, remarks: &str, performance: &Performance) -> String {
        let has_own_kubeadm = |side| self.comparison.binary_version(side).is_some();
        let product = if Side::BOTH.into_iter().any(has_own_kubeadm) {
            "kubeadm"
        } else {
            "Kubernetes"
        };
        let mut text = format!(
            "# {product} {} compared with {}\n\n**{headline}**{remarks}\n\n",
            self.new_name, self.old_name
        );

        let problems = self.list_problems();
        for (number, problem) in (1..).zip(&problems) {
            let _ = writeln!(text, "{number}. {problem}");
        }
        if !problems.is_empty() {
            text.push('\n');
        }
        text += &self.advise_on_acceptance();

        for (section, tests) in &self.sections {
            let _ = writeln!(text, "- {}: {}", self.heading(*section), tests.len());
        }
        if !self.comparison.is_quick {
            text += &performance.summary();
        }
        let kubeadm = escape_markdown(&self.comparison.kubeadm.to_string());
        let _ = writeln!(text, "- What kubeadm writes: {kubeadm}");
        let newer_tests = self.comparison.newer_tests.iter();
        let names: Vec<String> = newer_tests.map(|test| code_span(&test.name())).collect();
        if !names.is_empty() {
            let names = names.join(", ");
            let _ = writeln!(
                text,
                "- Not run, because they are newer than the results file: {names}"
            );
        }
        text
    }

    /// A paragraph, if `--quick` has found changes that fail the run.
    fn advise_on_acceptance(&self) -> String {
        let comparison = self.comparison;
        let report = comparison.kubeadm.report();
        if !comparison.is_quick || !report.is_some_and(DiffReport::has_unaccepted_changes) {
            return String::new();
        }

        let mut text = ACCEPT_NOTE.to_owned();
        if comparison.binary_version(Side::New).is_some()
            && comparison.binary_version(Side::Old).is_none()
        {
            let _ = write!(
                text,
                " They include what upstream has changed since {}; to see only yours, pass a build of your merge base as `--against-kubeadm`.",
                self.old_name
            );
        }
        text + "\n\n"
    }

    /// One line for each thing that keeps the new version from passing. Losses come first.
    fn list_problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for (_, tests) in self
            .sections
            .iter()
            .filter(|(section, _)| section.needs_attention())
        {
            for test in tests {
                let loss = self.comparison.rounds(test, Side::New).find_map(find_loss);
                let Some(failure) = loss.or_else(|| self.failure_of_new_version(test)) else {
                    continue;
                };
                let account = account_of_failure(failure);
                let line = format!(
                    "**{}**: {}",
                    test_title(test),
                    escape_markdown(&account.headline)
                );
                problems.push((loss.is_none(), line));
            }
        }
        problems.sort_by_key(|(is_no_loss, _)| *is_no_loss);

        let of_kubeadm = self
            .comparison
            .kubeadm
            .report()
            .map(DiffReport::list_failures);
        let of_tests = problems.into_iter().map(|(_, line)| line);
        of_tests.chain(of_kubeadm.unwrap_or_default()).collect()
    }

    fn failure_of_new_version(&self, test: &Test) -> Option<RoundFailure<'a>> {
        let old_results = self.comparison.results(test, Side::Old);
        self.comparison
            .results(test, Side::New)
            .regression_or_first_failure(&old_results)
    }

    fn heading(&self, section: Section) -> String {
        match section {
            Section::NewProblems => format!("New problems in {}", self.new_name),
            Section::Damage => format!("Damage that {} may do too", self.old_name),
            Section::UnexplainedInBoth => "Unexplained failures of both versions".into(),
            Section::Fixed => format!("Fixed since {}", self.old_name),
            Section::ProblemsOfBoth => "Problems of both versions".into(),
            Section::Passed => "As expected".into(),
            Section::NoResult => "No result yet".into(),
        }
    }

    /// The paragraph that says how the tests were run, and with which versions of etcd, so that a reader can weigh the
    /// results.
    fn method_paragraph(&self) -> String {
        let new = &self.new_name;
        let old = &self.old_name;
        let new_etcd = self.comparison.etcd_version(Side::New).map(escape_markdown);
        let old_etcd = self.comparison.etcd_version(Side::Old).map(escape_markdown);

        let etcd_note = match (new_etcd, old_etcd) {
            (Some(new_etcd), Some(old_etcd)) if new_etcd == old_etcd => {
                format!(" Both versions ran with etcd {new_etcd}.")
            }
            (Some(new_etcd), Some(old_etcd)) => format!(
                " {new} ran with etcd {new_etcd} and {old} with etcd {old_etcd}, so a difference may come from etcd."
            ),
            (Some(new_etcd), None) => format!(" {new} ran with etcd {new_etcd}."),
            (None, Some(old_etcd)) => format!(" {old} ran with etcd {old_etcd}."),
            (None, None) => String::new(),
        };
        let has_shortened_upgrades = self
            .comparison
            .tests()
            .iter()
            .any(|test| test.shortens_upgrades);
        let upgrade_note = if has_shortened_upgrades {
            SHORTENED_UPGRADES_NOTE
        } else {
            ""
        };
        format!(
            "\nEach test creates a real cluster with kubeadm. Most tests then cause a fault on purpose.{etcd_note} A test ran once, \
             unless its result gives a number of rounds. The old version only runs the tests in which its result matters.{upgrade_note}\n"
        )
    }

    /// The page's warnings, as Markdown paragraphs: about a compared version of Kubernetes that is newer than joinder
    /// knows, and about recorded results that were left out.
    fn warnings(&self) -> String {
        let mut text = String::new();
        let versions = Side::BOTH.map(|side| self.comparison.candidate(side).version.as_str());
        let untested: BTreeSet<String> = versions
            .into_iter()
            .filter_map(warn_of_untested_version)
            .collect();
        for warning in untested {
            let _ = writeln!(text, "\nWarning: {warning}");
        }
        let missing = self.count_tests_of_missing_parts();
        if missing > 0 {
            let _ = writeln!(
                text,
                "\nWarning: a shard is missing or has not finished: {} did not run with both versions.",
                count_of(missing, "test")
            );
        }
        for warning in self.comparison.warnings() {
            let _ = writeln!(text, "\nWarning: {}", escape_markdown(warning));
        }
        text
    }

    /// The main part of the page, in Markdown: a section for each kind of result. Tests with a failure are explained
    /// one by one, and the others are listed in a table.
    fn test_sections(&self, is_included: fn(Section) -> bool) -> String {
        let mut text = String::new();
        for (section, tests) in self
            .sections
            .iter()
            .filter(|(section, _)| is_included(**section))
        {
            let body = match section {
                Section::Passed => self.test_table(PASSED_NOTE, tests),
                Section::NoResult => self.test_table(NO_RESULT_NOTE, tests),
                Section::NewProblems
                | Section::Damage
                | Section::UnexplainedInBoth
                | Section::Fixed
                | Section::ProblemsOfBoth => tests
                    .iter()
                    .map(|test| self.describe_problem(test))
                    .collect(),
            };
            let section_text = format!("\n## {}\n\n{body}", self.heading(*section));
            if section.needs_attention() {
                text += &section_text;
            } else {
                text += &folded(
                    &format!("{}: {}", section.label(), tests.len()),
                    &section_text,
                );
            }
        }
        text
    }

    /// A Markdown table below a `note`, with one row for each test: its results with both versions and, if it has run,
    /// the command that repeats it.
    fn test_table(&self, note: &str, tests: &[&Test]) -> String {
        let mut text = format!(
            "{note}\n\n| test | {} | {} | command |\n|---|---|---|---|\n",
            self.new_name, self.old_name
        );
        for test in tests {
            let new_result = self.comparison.describe_result(test, Side::New);
            let old_result = self.comparison.describe_result(test, Side::Old);
            let command = match self.comparison.rounds(test, Side::New).next() {
                Some(round) => code_cell(&self.comparison.repeat_command(test, round)),
                None => String::new(),
            };
            let _ = writeln!(
                text,
                "| {} | {new_result} | {old_result} | {command} |",
                test_title(test)
            );
        }
        text
    }

    /// Returns the Markdown list item for a test that has failed with at least one version: its results, an error of
    /// each version that has failed, and a command that repeats the failure.
    fn describe_problem(&self, test: &Test) -> String {
        let new_failure = self.failure_of_new_version(test);
        let old_failure = self.comparison.results(test, Side::Old).failures().next();

        let mut text = format!("- **{}**\n", test_title(test));
        let _ = writeln!(text, "  - {}", self.describe_both_results(test));
        if let Some(failure) = new_failure {
            text += &describe_failure(&self.new_name, failure);
        }
        if let Some(failure) = old_failure {
            text += &describe_failure(&self.old_name, failure);
        }
        if let Some(failure) = new_failure.or(old_failure) {
            let command = self.comparison.repeat_command(test, failure.round);
            let _ = writeln!(text, "  - Repeat it: {}", code_span(&command));
        }
        text
    }

    /// For example `v1.37.3: failed in 2 of 3 rounds; v1.37.2: passed`.
    fn describe_both_results(&self, test: &Test) -> String {
        let new_result = self.comparison.describe_result(test, Side::New);
        let mut text = format!("{}: {new_result}", self.new_name);
        if test.runs_separately_with_old_version() {
            let old_result = self.comparison.describe_result(test, Side::Old);
            let _ = write!(text, "; {}: {old_result}", self.old_name);
        }
        text
    }
}

fn test_title(test: &Test) -> String {
    let mut title = test.summary.clone();
    if !test.case.is_empty() {
        let _ = write!(title, ", with {}", test.case);
    }
    let note = if test.shortens_upgrades {
        " (shortened)"
    } else {
        ""
    };
    escape_markdown(&title) + note
}

/// The round's account, unless that is about another of its failures or its ledger has none.
fn account_of_failure(failure: RoundFailure<'_>) -> Account {
    let RoundFailure { round, reason } = failure;
    let has_failed_otherwise = !round.reasons.is_empty() && round.outcome == RoundOutcome::Failed;
    let main_reason = match find_loss(round) {
        Some(loss) => Some(loss.reason),
        None if has_failed_otherwise => round.reasons.first(),
        None => round.known_failures.first(),
    };
    match &round.account {
        Some(account) if main_reason == Some(reason) => Account::clone(account),
        _ => account_of_reason(reason),
    }
}

/// The Markdown list item with the account of a failed round and, for a known bug, the link to its issue.
fn describe_failure(version: &str, failure: RoundFailure<'_>) -> String {
    let mut text = format!("  - With {version}:\n");
    for line in code_block(&account_of_failure(failure).to_text()).lines() {
        let _ = writeln!(text, "    {line}");
    }
    if let Some(issue) = failure.reason.known_bad_issue()
        && issue.contains('#')
    {
        let _ = writeln!(
            text,
            "    - This is a known bug. Its report, cause or fix: <{}>",
            issue_url(&issue)
        );
    }
    text
}

/// The address of `OWNER/REPOSITORY#NUMBER`. It comes from a ledger, so characters that could end the link are removed.
fn issue_url(issue: &str) -> String {
    let mut path = issue.replace('#', "/issues/");
    path.retain(|character| character.is_ascii_alphanumeric() || "/._-".contains(character));
    format!("https://github.com/{path}")
}
