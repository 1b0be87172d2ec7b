//! Compares two versions of Kubernetes by the rounds in ledgers: which test to run next, and a page with the differences.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use super::candidate::{Candidate, Candidates, Side, mark_known_bugs};
use crate::event::UsedImage;
use crate::event::upstream::kubeadm::NEWEST_KNOWN_MINOR;
use crate::expect::KNOWN_BAD;
use crate::ledger::file;
use crate::ledger::file::{Entry, Rounds};
use crate::ledger::statistics::Outcome;
use crate::qualify::differences::{ENOUGH, ROUNDS, Seen, compared, difference, failures};
use crate::sys::shell;
use crate::text::markdown::{code_cell, code_span, markdown};

const AS_EXPECTED: &str = "Each line names a situation that was tested. *Passed* means that kubeadm and etcd did what the test expects. \
                           Some tests expect a failure, because no known version avoids it.";

/// Maximum rounds of the first test with each version, to compare times.
const TIMED: usize = 20;
/// This many tests are compared completely before the others start, because the budget may not be enough for all.
const FIRST_PART: usize = 12;
/// The task of `lifecycle/upgrade` in which the new version first runs.
const UPGRADE_TASK: &str = "upgrade";

/// A case of a workflow that runs with both versions.
#[derive(Clone, Debug)]
pub struct Test {
    /// Its name, `join/parallel`.
    pub workflow: String,
    /// Its matrix values and variables as in a ledger, `boundary=added`.
    pub case: String,
    /// What it shows, in one line.
    pub summary: String,
    /// The options of `joinder run` that select the case.
    pub options: Vec<String>,
    /// It upgrades the old version to the new one, so it runs once for both.
    pub is_upgrade: bool,
    /// It runs `kubeadm upgrade` by the step `upgrade`.
    pub has_upgrade_step: bool,
    /// It has the variable `kubernetes`. An image alone would not change the version that it upgrades to.
    pub takes_version: bool,
}

impl Test {
    /// Its workflow and case: `bugs/killed-at-boundary boundary=added`.
    pub fn name(&self) -> String {
        format!("{} {}", self.workflow, self.case)
            .trim_end()
            .to_owned()
    }

    /// joinder's arguments that run it with a version.
    pub fn arguments(
        &self,
        version: &str,
        image: &str,
        upgrade_image: Option<&str>,
    ) -> Vec<String> {
        let mut arguments: Vec<String> = ["run", &self.workflow, "--image", image]
            .map(str::to_owned)
            .into();
        if let Some(upgrade_image) = upgrade_image.filter(|_| self.has_upgrade_step) {
            arguments.extend(["--upgrade-image".to_owned(), upgrade_image.to_owned()]);
        }
        if self.takes_version {
            arguments.extend(["--var".to_owned(), format!("kubernetes={version}")]);
        }
        arguments.extend(self.options.clone());
        arguments
    }

    fn title(&self) -> String {
        markdown(&if self.case.is_empty() {
            self.summary.clone()
        } else {
            format!("{}, with {}", self.summary, self.case)
        })
    }

    /// The command that repeats a round.
    fn command(&self, round: &Entry) -> String {
        let upgrade_image = round.upgrade.as_ref().map(|image| image.name.as_str());
        let arguments =
            shell::line(&self.arguments(&round.kubernetes, &round.image, upgrade_image));
        format!("joinder {arguments}")
    }
}

/// The worst finding of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finding {
    /// A test does worse with the new version.
    Worse,
    /// No test does worse with the new version.
    Nothing,
    /// Some tests have no result, and none of the others does worse.
    Incomplete,
    /// No test has finished, a failure has not been compared yet, or a ledger is damaged.
    Unknown,
}

/// The parts of the page, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    Worse,
    Fixed,
    Both,
    Passed,
    Open,
}

/// The rounds of both versions.
#[derive(Debug)]
pub struct Comparison {
    candidates: Candidates,
    /// The title of the new side, in Markdown.
    new: String,
    /// The title of the old side.
    old: String,
    /// The most valuable first.
    tests: Vec<Test>,
    rounds: Rounds,
}

impl Comparison {
    /// A comparison without rounds.
    pub fn new(new: Candidate, old: Candidate, tests: Vec<Test>) -> Self {
        let candidates = Candidates::new(new, old);
        Self {
            new: candidates.title(Side::New),
            old: candidates.title(Side::Old),
            candidates,
            tests,
            rounds: Rounds::default(),
        }
    }

    /// From the next reading on, only rounds with the contents of this image count for the side. Default: the image with the most rounds.
    pub fn use_image(&mut self, side: Side, image: &UsedImage) {
        self.candidates.use_image(side, image);
    }

    /// Reads the rounds again. Returns what was left out, and why.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn read(&mut self, ledgers: &[PathBuf]) -> io::Result<Vec<String>> {
        self.rounds = file::read(ledgers)?;
        let left_out = self.candidates.select(&mut self.rounds.all);
        self.rounds.doubts.extend(left_out);
        self.rounds.all.iter_mut().for_each(mark_known_bugs);
        Ok(self.rounds.doubts.clone())
    }

    /// What this side tests.
    pub fn candidate(&self, side: Side) -> &Candidate {
        self.candidates.get(side)
    }

    /// The version of etcd that this side has, if it is known.
    pub fn etcd(&self, side: Side) -> Option<&str> {
        self.candidates.etcd(side)
    }

    /// All tests, the most valuable first.
    pub fn tests(&self) -> &[Test] {
        &self.tests
    }

    /// The result of a test so far: `failed in 2 of 3 rounds`.
    pub fn result(&self, test: &Test, side: Side) -> String {
        if test.is_upgrade && side == Side::Old {
            "–".to_owned()
        } else {
            self.seen(test, side).words()
        }
    }

    /// A test by its index.
    pub fn test(&self, at: usize) -> &Test {
        &self.tests[at]
    }

    fn rounds(&self, test: &Test, side: Side) -> impl Iterator<Item = &Entry> {
        let of_test = self
            .rounds
            .all
            .iter()
            .filter(move |round| round.workflow == test.workflow && round.case == test.case);
        of_test.filter(move |round| {
            if test.is_upgrade {
                side == Side::New && self.candidates.upgraded_in(round)
            } else {
                self.candidates.ran_with(side, round)
            }
        })
    }

    fn seen(&self, test: &Test, side: Side) -> Seen<'_> {
        let mut seen = Seen::default();
        for round in self.rounds(test, side) {
            match round.outcome {
                Outcome::Failed
                    if test.is_upgrade && !round.ms.tasks.contains_key(UPGRADE_TASK) =>
                {
                    seen.inconclusive += 1
                }
                _ if failures(round).next().is_some() => seen.failed.push(round),
                Outcome::Inconclusive => seen.inconclusive += 1,
                _ => seen.passed += 1,
            }
        }
        seen
    }

    /// How many rounds a test has with one version.
    pub fn count(&self, test: &Test, side: Side) -> usize {
        self.rounds(test, side).count()
    }

    /// What to run next. `cannot` are those that could not be started.
    pub fn next(&self, cannot: &[(usize, Side)]) -> Option<(usize, Side)> {
        self.next_of(self.tests.len().min(FIRST_PART), ENOUGH, cannot)
            .or_else(|| self.next_of(self.tests.len(), TIMED, cannot))
    }

    /// Of the first `count` tests: all with the new version, and what fails also with the old one; then the rest with the old one; then
    /// `timed` rounds of the first test with both in turn.
    fn next_of(
        &self,
        count: usize,
        timed: usize,
        cannot: &[(usize, Side)],
    ) -> Option<(usize, Side)> {
        let lacks = |at: usize, side: Side, wanted: usize| {
            let seen = self.seen(&self.tests[at], side);
            !cannot.contains(&(at, side))
                && seen.conclusive() < wanted
                && seen.inconclusive < ROUNDS
        };
        for (at, test) in self.tests[..count].iter().enumerate() {
            let new = self.seen(test, Side::New);
            let unknown = new
                .failures()
                .any(|(round, reason)| !round.known.contains(reason));
            let wanted = if unknown { ROUNDS } else { 1 };
            if lacks(at, Side::New, wanted) {
                return Some((at, Side::New));
            }
            if !new.failed.is_empty() && !test.is_upgrade && lacks(at, Side::Old, wanted) {
                return Some((at, Side::Old));
            }
        }
        let old = (0..count).find(|at| !self.tests[*at].is_upgrade && lacks(*at, Side::Old, 1));
        old.map(|at| (at, Side::Old)).or_else(|| {
            let first = self.tests.first().filter(|test| !test.is_upgrade)?;
            let sides = [Side::New, Side::Old]
                .into_iter()
                .filter(|side| lacks(0, *side, timed));
            sides
                .min_by_key(|side| self.count(first, *side))
                .map(|side| (0, side))
        })
    }

    /// The page, in Markdown, and its worst finding.
    pub fn page(&self) -> (String, Finding) {
        let (new, old) = (&self.new, &self.old);
        let mut groups: BTreeMap<Group, Vec<&Test>> = BTreeMap::new();
        self.tests
            .iter()
            .for_each(|test| groups.entry(self.group(test)).or_default().push(test));
        let count = |group| groups.get(&group).map_or(0, Vec::len);
        let not_compared = groups
            .get(&Group::Open)
            .into_iter()
            .flatten()
            .any(|test| !self.seen(test, Side::New).failed.is_empty());
        let (finding, verdict) = match count(Group::Worse) {
            0 if count(Group::Open) == self.tests.len() => {
                (Finding::Unknown, "No test has finished.".to_owned())
            }
            0 if not_compared => (
                Finding::Unknown,
                format!("A test fails with {new} and has no result with {old} yet."),
            ),
            0 if self.rounds.is_incomplete => (
                Finding::Unknown,
                "A part of a ledger cannot be read, and may hide a problem.".to_owned(),
            ),
            0 if count(Group::Open) > 0 => (
                Finding::Incomplete,
                "Too few tests have run to rule out a new problem.".to_owned(),
            ),
            0 => (Finding::Nothing, "No new problem was found.".to_owned()),
            1 => (
                Finding::Worse,
                format!("1 test found a new problem in {new}."),
            ),
            n => (
                Finding::Worse,
                format!("{n} tests found a new problem in {new}."),
            ),
        };
        let open = match count(Group::Open) {
            0 => String::new(),
            n => format!(
                " **Incomplete:** only {} of {} tests have a result.",
                self.tests.len() - n,
                self.tests.len()
            ),
        };
        let mut text = format!("# Kubernetes {new} compared with {old}\n\n**{verdict}**{open}\n\n");
        text.extend(
            groups
                .iter()
                .map(|(group, tests)| format!("- {}: {}\n", self.heading(*group), tests.len())),
        );
        let (summary, times) = self.times().unwrap_or_else(|| {
            (
                format!("not compared, which takes {ENOUGH} rounds with each version"),
                String::new(),
            )
        });
        let _ = writeln!(text, "- Times: {summary}");
        text += &self.method();
        text.extend(
            [Side::New, Side::Old]
                .into_iter()
                .filter_map(|side| warn_of_unknown_minor(&self.candidate(side).version)),
        );
        for skipped in &self.rounds.doubts {
            let _ = writeln!(text, "\nWarning: {}", markdown(skipped));
        }
        for (group, tests) in &groups {
            let _ = write!(text, "\n## {}\n\n", self.heading(*group));
            text += &match group {
                Group::Passed => self.table(AS_EXPECTED, tests),
                Group::Open => self.table("Each line names a situation to test. Call `joinder qualify` again to continue.", tests),
                _ => tests.iter().map(|test| self.problem(test)).collect(),
            };
        }
        (text + &times, finding)
    }

    fn heading(&self, group: Group) -> String {
        match group {
            Group::Worse => format!("New problems in {}", self.new),
            Group::Fixed => format!("Fixed since {}", self.old),
            Group::Both => "Problems of both versions".into(),
            Group::Passed => "As expected".into(),
            Group::Open => "No result yet".into(),
        }
    }

    /// What a reader must know to weigh the results.
    fn method(&self) -> String {
        let etcd = match [Side::New, Side::Old].map(|side| self.etcd(side).map(markdown)) {
            [Some(new), Some(old)] if new == old => format!(" Both versions ran with etcd {new}."),
            [Some(new), Some(old)] => {
                format!(
                    " {} ran with etcd {new} and {} with etcd {old}, so a difference may come from etcd.",
                    self.new, self.old
                )
            }
            [Some(new), None] => format!(" {} ran with etcd {new}.", self.new),
            [None, Some(old)] => format!(" {} ran with etcd {old}.", self.old),
            [None, None] => String::new(),
        };
        format!(
            "\nEach test creates a real cluster with kubeadm. Most tests then cause a fault on purpose.{etcd} A test ran once with each \
             version, unless its result gives a number of rounds.\n"
        )
    }

    fn group(&self, test: &Test) -> Group {
        let [new, old] = [Side::New, Side::Old].map(|side| self.seen(test, side));
        match () {
            () if new.conclusive() == 0 => Group::Open,
            () if new.failed.is_empty() && old.rules_out(new.passed) => Group::Fixed,
            () if new.failed.is_empty() => Group::Passed,
            () if old.conclusive() == 0 && !test.is_upgrade => Group::Open,
            () if new.is_worse_than(&old) => Group::Worse,
            () => Group::Both,
        }
    }

    /// A test that failed, with an error of each version and the command that repeats the first.
    fn problem(&self, test: &Test) -> String {
        let [new, old] = [Side::New, Side::Old].map(|side| self.seen(test, side));
        let old_words = if test.is_upgrade {
            String::new()
        } else {
            format!("; {}: {}", self.old, old.words())
        };
        let mut text = format!(
            "- **{}**\n  - {}: {}{old_words}\n",
            test.title(),
            self.new,
            new.words()
        );
        let errors = [
            (
                &self.new,
                new.new_failure(&old).or_else(|| new.failures().next()),
            ),
            (&self.old, old.failures().next()),
        ];
        let errors: Vec<_> = errors
            .into_iter()
            .filter_map(|(version, error)| Some((version, error?)))
            .collect();
        for (version, (_, why)) in &errors {
            let _ = writeln!(text, "  - Error with {version}: {}", markdown(&why.saw));
            if let Some((_, issue)) = why.check.split_once(KNOWN_BAD) {
                let path = issue.replace('#', "/issues/").replace(
                    |c: char| !c.is_ascii_alphanumeric() && !"/._-".contains(c),
                    "",
                );
                let _ = writeln!(
                    text,
                    "    - This is a known bug. Its report, cause or fix: <https://github.com/{path}>"
                );
            }
        }
        text.extend(errors.first().map(|(_, (round, _))| {
            format!("  - Repeat it: {}\n", code_span(&test.command(round)))
        }));
        text
    }

    /// Tests with their results, and with their commands if they have run.
    fn table(&self, note: &str, tests: &[&Test]) -> String {
        let mut text = format!(
            "{note}\n\n| test | {} | {} | command |\n|---|---|---|---|\n",
            self.new, self.old
        );
        for test in tests {
            let [new, old] = [Side::New, Side::Old].map(|side| self.result(test, side));
            let command = self
                .rounds(test, Side::New)
                .next()
                .map(|round| code_cell(&test.command(round)))
                .unwrap_or_default();
            let _ = writeln!(text, "| {} | {new} | {old} | {command} |", test.title());
        }
        text
    }

    /// How long the first test took: a few words, and a part of the page. `None` with too few rounds.
    fn times(&self) -> Option<(String, String)> {
        let test = self.tests.first()?;
        let row = |what: &str, of: fn(&Entry) -> Option<u64>| {
            let [new, old] = [Side::New, Side::Old].map(|side| {
                let passed = self
                    .rounds(test, side)
                    .filter(|round| round.outcome == Outcome::Passed);
                passed
                    .filter_map(of)
                    .map(Duration::from_millis)
                    .collect::<Vec<_>>()
            });
            let (cells, result) = (compared(&new, &old)?, difference(&new, &old));
            Some((
                format!("{result} in {what}"),
                format!("| {what} | {cells} | {result} |\n"),
            ))
        };
        let rows = [
            row("`kubeadm init`", |round| round.ms.init),
            row("the joins", |round| round.ms.joins),
        ];
        let (words, rows): (Vec<String>, String) = rows.into_iter().flatten().unzip();
        let (what, new, old) = (markdown(&test.summary), &self.new, &self.old);
        let head = "the median, and the middle half of all rounds in brackets. \
                    *No clear difference* means that chance can explain it; with few rounds, that can hide a real one";
        let part = format!(
            "\n## Times\n\n{what}: {head}.\n\n| | {new} | {old} | ratio | |\n|---|---|---|---|---|\n{rows}"
        );
        (!words.is_empty()).then(|| (words.join(", "), part))
    }
}

/// A warning if kubeadm's output may differ from what joinder knows.
fn warn_of_unknown_minor(version: &str) -> Option<String> {
    let semver::Version { major, minor, .. } = version.trim_start_matches('v').parse().ok()?;
    ((major, minor) > (1, NEWEST_KNOWN_MINOR)).then(|| {
        format!(
            "\nWarning: this joinder knows kubeadm's output up to 1.{NEWEST_KNOWN_MINOR}. If {major}.{minor} words it differently, tests may \
             fail or give no result for that reason alone.\n"
        )
    })
}

#[cfg(test)]
mod tests;
