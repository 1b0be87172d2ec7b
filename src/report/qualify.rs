//! Compares two versions of Kubernetes by the rounds in ledgers: which test to run next, and a page with the differences.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use super::github::markdown;
use super::ledger::{self, Entry, Reason, Rounds};
use super::rounds::{Outcome, quantile};
use super::tone::one_line;
use crate::expect::KNOWN_BAD;
use crate::sys::shell;

/// So often a test runs with each version if it fails in a way that is not known.
const ROUNDS: usize = 3;
/// So often the first test runs with each version at most, to compare times.
const TIMED: usize = 20;
/// With fewer rounds, times are not compared.
const ENOUGH: usize = 5;
/// This many tests are compared completely before the others start, because the budget may not be enough for all.
const FIRST_PART: usize = 12;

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
    /// It has the variable `kubernetes`. An image alone would not change the version that it upgrades to.
    pub takes_version: bool,
}

impl Test {
    /// joinder's arguments that run it with a version.
    pub fn arguments(&self, version: &str, image: &str) -> Vec<String> {
        let var = self.takes_version.then(|| ["--var".to_owned(), format!("kubernetes={version}")]);
        ["run", &self.workflow, "--image", image]
            .map(str::to_owned)
            .into_iter()
            .chain(var.into_iter().flatten())
            .chain(self.options.clone())
            .collect()
    }

    fn title(&self) -> String {
        markdown(&if self.case.is_empty() { self.summary.clone() } else { format!("{}, with {}", self.summary, self.case) })
    }

    /// The command that repeats a round.
    fn command(&self, round: &Entry) -> String {
        let arguments = shell::line(&self.arguments(&round.kubernetes, &round.image));
        format!("`joinder {}`", one_line(&arguments).replace('`', "'"))
    }
}

/// One of the two versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    /// The version in question.
    New,
    /// The version that it is compared with.
    Old,
}

/// The worst finding of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finding {
    /// A test does worse with the new version.
    Worse,
    /// No test does worse with the new version.
    Nothing,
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
    /// `v1.37.3`.
    new: String,
    /// `v1.36.3`.
    old: String,
    /// The most valuable first.
    tests: Vec<Test>,
    rounds: Rounds,
}

/// The rounds of one test with one version.
#[derive(Default)]
struct Seen<'a> {
    passed: usize,
    /// Rounds that failed, also in a known way.
    failed: Vec<&'a Entry>,
    inconclusive: usize,
}

impl Seen<'_> {
    fn conclusive(&self) -> usize {
        self.passed + self.failed.len()
    }

    /// Each failure, with its round.
    fn failures(&self) -> impl Iterator<Item = (&Entry, &Reason)> {
        self.failed.iter().flat_map(|round| failures(round).map(move |reason| (*round, reason)))
    }

    /// A failure that `old` does not have.
    fn new_failure(&self, old: &Self) -> Option<(&Entry, &Reason)> {
        self.failures().find(|(_, new)| !old.failures().any(|(_, old)| are_alike(new, old)))
    }

    /// Does it fail in another way than `old`, or at least three times as often?
    fn is_worse_than(&self, old: &Self) -> bool {
        let more_often = self.failed.len() >= ROUNDS && self.failed.len() * old.conclusive() >= 3 * old.failed.len() * self.conclusive();
        more_often || self.new_failure(old).is_some()
    }

    /// `failed in 2 of 3 rounds`.
    fn words(&self) -> String {
        let all = match self.conclusive() {
            0 if self.inconclusive > 0 => return "inconclusive".into(),
            0 => return "not run".into(),
            1 => String::new(),
            all => format!(" in {} of {all} rounds", if self.failed.is_empty() { all } else { self.failed.len() }),
        };
        format!("{}{all}", if self.failed.is_empty() { "passed" } else { "failed" })
    }
}

/// All reasons why a round counts as failed. That a known failure did not happen is no failure here.
fn failures(round: &Entry) -> impl Iterator<Item = &Reason> {
    let real = round.reasons.iter().filter(|reason| round.outcome == Outcome::Failed && !reason.check.contains(KNOWN_BAD));
    round.known.iter().chain(real)
}

/// Did the same check fail? A known failure only names its task.
fn are_alike(one: &Reason, other: &Reason) -> bool {
    let parts = if one.check.contains(KNOWN_BAD) || other.check.contains(KNOWN_BAD) { 1 } else { 2 };
    one.check.split(" / ").take(parts).eq(other.check.split(" / ").take(parts))
}

impl Comparison {
    /// A comparison without rounds.
    pub fn new(new: String, old: String, tests: Vec<Test>) -> Self {
        Self { new, old, tests, rounds: Rounds::default() }
    }

    /// Reads the rounds again. Returns what was left out, and why.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn read(&mut self, ledgers: &[PathBuf]) -> io::Result<Vec<String>> {
        self.rounds = ledger::read(ledgers)?;
        // a round with a custom program says nothing about a release
        self.rounds.all.retain(|round| round.custom.is_empty() && [&self.new, &self.old].contains(&&round.kubernetes));
        Ok(self.rounds.doubts.clone())
    }

    /// The version of this side.
    pub fn version(&self, side: Side) -> &str {
        if side == Side::New { &self.new } else { &self.old }
    }

    /// A test by its index.
    pub fn test(&self, at: usize) -> &Test {
        &self.tests[at]
    }

    fn rounds(&self, test: &Test, side: Side) -> impl Iterator<Item = &Entry> {
        // an upgrade begins with the old version
        let version = if test.is_upgrade { &self.old } else { self.version(side) };
        let is_there = !test.is_upgrade || side == Side::New;
        let fits = move |round: &&Entry| round.workflow == test.workflow && round.case == test.case && round.kubernetes == version;
        self.rounds.all.iter().filter(move |_| is_there).filter(fits)
    }

    fn seen(&self, test: &Test, side: Side) -> Seen<'_> {
        let mut seen = Seen::default();
        for round in self.rounds(test, side) {
            match round.outcome {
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
        self.next_of(self.tests.len().min(FIRST_PART), ENOUGH, cannot).or_else(|| self.next_of(self.tests.len(), TIMED, cannot))
    }

    /// Of the first `count` tests: all with the new version, and what fails also with the old one; then the rest with the old one; then
    /// `timed` rounds of the first test with both in turn.
    fn next_of(&self, count: usize, timed: usize, cannot: &[(usize, Side)]) -> Option<(usize, Side)> {
        let lacks = |at: usize, side: Side, wanted: usize| {
            let seen = self.seen(&self.tests[at], side);
            !cannot.contains(&(at, side)) && seen.conclusive() < wanted && seen.inconclusive < ROUNDS
        };
        for (at, test) in self.tests[..count].iter().enumerate() {
            let new = self.seen(test, Side::New);
            let unknown = new.failures().any(|(round, reason)| !round.known.contains(reason));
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
            let sides = [Side::New, Side::Old].into_iter().filter(|side| lacks(0, *side, timed));
            sides.min_by_key(|side| self.count(first, *side)).map(|side| (0, side))
        })
    }

    /// The page, in Markdown, and its worst finding.
    pub fn page(&self) -> (String, Finding) {
        let (new, old) = (&self.new, &self.old);
        let mut groups: BTreeMap<Group, Vec<&Test>> = BTreeMap::new();
        self.tests.iter().for_each(|test| groups.entry(self.group(test)).or_default().push(test));
        let count = |group| groups.get(&group).map_or(0, Vec::len);
        let not_compared = groups.get(&Group::Open).into_iter().flatten().any(|test| !self.seen(test, Side::New).failed.is_empty());
        let (finding, verdict) = match count(Group::Worse) {
            0 if count(Group::Open) == self.tests.len() => (Finding::Unknown, "No test has finished.".to_owned()),
            0 if not_compared => (Finding::Unknown, format!("A test fails with {new} and has no result with {old} yet.")),
            0 if self.rounds.is_incomplete => (Finding::Unknown, "A part of a ledger cannot be read, and may hide a problem.".to_owned()),
            0 => (Finding::Nothing, "No new problem was found.".to_owned()),
            1 => (Finding::Worse, format!("1 test does worse with {new} than with {old}.")),
            n => (Finding::Worse, format!("{n} tests do worse with {new} than with {old}.")),
        };
        let open = match count(Group::Open) {
            0 => String::new(),
            n => format!(" **Incomplete:** only {} of {} tests have a result.", self.tests.len() - n, self.tests.len()),
        };
        let mut text = format!("# Kubernetes {new} compared with {old}\n\n**{verdict}**{open}\n\n");
        text.extend(groups.iter().map(|(group, tests)| format!("- {}: {}\n", self.heading(*group), tests.len())));
        let (summary, times) =
            self.times().unwrap_or_else(|| (format!("not compared, which takes {ENOUGH} rounds with each version"), String::new()));
        let _ = writeln!(text, "- Times: {summary}");
        text += &self.method();
        for skipped in &self.rounds.doubts {
            let _ = writeln!(text, "\nWarning: {}", markdown(skipped));
        }
        for (group, tests) in &groups {
            let _ = write!(text, "\n## {}\n\n", self.heading(*group));
            text += &match group {
                Group::Passed => self.table("These lines name what was tried. They are not findings.", tests),
                Group::Open => self.table("These lines are not findings. Call `joinder qualify` again to continue.", tests),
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
            Group::Passed => "No problem found".into(),
            Group::Open => "No result yet".into(),
        }
    }

    /// What a reader must know to weigh the results.
    fn method(&self) -> String {
        let etcd: BTreeSet<String> = self.rounds.all.iter().map(|round| format!(" {}", markdown(&round.etcd))).collect();
        let etcd = Vec::from_iter(etcd).join(" or");
        format!(
            "\nEach test creates a real cluster with kubeadm and etcd{etcd}, which may not be kubeadm's default. Most tests then cause a \
             fault on purpose. A result is that of one round, unless it gives a number. An upgrade counts for its target version.\n"
        )
    }

    fn group(&self, test: &Test) -> Group {
        let [new, old] = [Side::New, Side::Old].map(|side| self.seen(test, side));
        match (new.failed.is_empty(), old.failed.is_empty()) {
            _ if new.conclusive() == 0 => Group::Open,
            (true, true) => Group::Passed,
            (true, false) => Group::Fixed,
            _ if old.conclusive() == 0 && !test.is_upgrade => Group::Open,
            _ if new.is_worse_than(&old) => Group::Worse,
            _ => Group::Both,
        }
    }

    /// A test that failed, with its error and its command.
    fn problem(&self, test: &Test) -> String {
        let [new, old] = [Side::New, Side::Old].map(|side| self.seen(test, side));
        let old_words = if test.is_upgrade { String::new() } else { format!("; {}: {}", self.old, old.words()) };
        let mut text = format!("- **{}**\n  - {}: {}{old_words}\n", test.title(), self.new, new.words());
        if let Some((round, why)) = new.new_failure(&old).or_else(|| new.failures().chain(old.failures()).next()) {
            if let Some((_, issue)) = why.check.split_once(KNOWN_BAD) {
                let _ = writeln!(text, "  - See <https://github.com/{}>", markdown(&issue.replace('#', "/issues/")));
            }
            let version = if new.failed.is_empty() { &self.old } else { &self.new };
            let _ = writeln!(text, "  - Error with {version}: {}\n  - Repeat it: {}", markdown(&why.saw), test.command(round));
        }
        text
    }

    /// Tests with their results, and with their commands if they have run.
    fn table(&self, note: &str, tests: &[&Test]) -> String {
        let mut text = format!("{note}\n\n| test | {} | {} | command |\n|---|---|---|---|\n", self.new, self.old);
        for test in tests {
            let [new, old] = [Side::New, Side::Old].map(|side| self.seen(test, side).words());
            let old = if test.is_upgrade { "upgraded from" } else { &old };
            let command = self.rounds(test, Side::New).next().map(|round| test.command(round)).unwrap_or_default();
            let _ = writeln!(text, "| {} | {new} | {old} | {command} |", test.title());
        }
        text
    }

    /// How long the first test took: a few words, and a part of the page. `None` with too few rounds.
    fn times(&self) -> Option<(String, String)> {
        let test = self.tests.first()?;
        let row = |what: &str, of: fn(&Entry) -> Option<u64>| {
            let [new, old] = [Side::New, Side::Old].map(|side| {
                let passed = self.rounds(test, side).filter(|round| round.outcome == Outcome::Passed);
                passed.filter_map(of).map(Duration::from_millis).collect::<Vec<_>>()
            });
            let (cells, result) = (compared(&new, &old)?, difference(&new, &old));
            Some((format!("{result} in {what}"), format!("| {what} | {cells} | {result} |\n")))
        };
        let rows = [row("`kubeadm init`", |round| round.ms.init), row("the joins", |round| round.ms.joins)];
        let (words, rows): (Vec<String>, String) = rows.into_iter().flatten().unzip();
        let (what, new, old) = (markdown(&test.summary), &self.new, &self.old);
        let head = "the median, and the middle half of all rounds in brackets";
        let part = format!("\n## Times\n\n{what}: {head}.\n\n| | {new} | {old} | ratio | |\n|---|---|---|---|---|\n{rows}");
        (!words.is_empty()).then(|| (words.join(", "), part))
    }
}

/// The cells of a row with the times of both versions; `None` with too few of them.
fn compared(new: &[Duration], old: &[Duration]) -> Option<String> {
    if new.len().min(old.len()) < ENOUGH {
        return None;
    }
    let quarters =
        |times: &[Duration]| Some([quantile(times, 0.25)?, quantile(times, 0.5)?, quantile(times, 0.75)?].map(|t| t.as_secs_f64()));
    let [new, old] = [quarters(new)?, quarters(old)?];
    let cell = |[low, half, high]: [f64; 3]| format!("{half:.1} s ({low:.1}–{high:.1})");
    Some(format!("{} | {} | {:.2}", cell(new), cell(old), new[1] / old[1]))
}

/// The Mann-Whitney test: chance alone gives more than two standard deviations in less than 5 % of all comparisons.
fn difference(new: &[Duration], old: &[Duration]) -> &'static str {
    let count = |of: fn(&Duration, &Duration) -> bool| new.iter().map(|new| old.iter().filter(|old| of(new, old)).count()).sum::<usize>();
    let (slower, faster) = (count(Duration::gt), count(Duration::lt));
    let variance = new.len() * old.len() * (new.len() + old.len() + 1) / 3;
    match () {
        () if slower.abs_diff(faster).pow(2) <= 4 * variance => "no clear difference",
        () if slower > faster => "slower",
        () => "faster",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// What a round shows.
    enum Showed {
        Passes(u64),
        KnownBug,
        Fails,
        FailsWithoutReason,
        LosesWrites,
        FailsAndLosesWrites,
        KnownBugAndLaterFailure,
        KnownBugButTooBusy,
        TooBusy,
    }
    use Showed::*;

    fn comparison_of(ledger: &str) -> Comparison {
        let test = |(workflow, summary): (&str, &str)| Test {
            workflow: workflow.into(),
            case: if workflow == "lifecycle/upgrade" { "to=v1.37.3".into() } else { String::new() },
            summary: summary.into(),
            options: Vec::new(),
            is_upgrade: workflow == "lifecycle/upgrade",
            takes_version: workflow.starts_with("bugs/"),
        };
        let tests = [("join/parallel", "Two join"), ("bugs/one", "A bug"), ("bugs/two", "Another"), ("lifecycle/upgrade", "An upgrade")];
        let mut all = Comparison::new("v1.37.3".into(), "v1.36.3".into(), tests.map(test).into());
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, ledger).expect("written");
        all.read(&[file.path().to_owned()]).expect("read");
        all
    }

    fn ledger(rounds: &[(&str, &str, Showed)]) -> String {
        let round = |(at, (workflow, version, showed)): (usize, &(&str, &str, Showed))| {
            let why = |check: &str, saw: &str| json!([{"check": check, "saw": saw}]);
            let bug = why("join / known bad: kubernetes#1", "task \"join\" failed: <tocommit>");
            let (outcome, reasons, known) = match showed {
                Passes(_) => ("passed", json!([]), json!([])),
                KnownBug => ("passed", json!([]), bug),
                KnownBugAndLaterFailure => ("failed", why("later / lostWrites", "3 lost"), bug),
                KnownBugButTooBusy => ("inconclusive", why("join / promotion", "busy"), bug),
                FailsAndLosesWrites => ("failed", json!([why("join", "no space")[0], why("join / lostWrites", "3 lost")[0]]), json!([])),
                Fails => ("failed", why("join", "etcd|mvcc: no space"), json!([])),
                FailsWithoutReason => ("failed", json!([]), json!([])),
                LosesWrites => ("failed", why("join / lostWrites", "3 lost"), json!([])),
                TooBusy => ("inconclusive", why("join / promotion", "busy"), json!([])),
            };
            let joins = if let Passes(joins) = showed { *joins } else { 9_000 };
            let case = if *workflow == "lifecycle/upgrade" { "to=v1.37.3" } else { "" };
            let line = json!({
                "format": 1, "run": at.to_string(), "joinder": "0.2.0", "began": "2026-12-24T00:00:00Z", "workflow": workflow, "case": case,
                "kubernetes": version, "etcd": "3.6.16", "image": format!("joinder/node:{version}"), "custom": [], "round": 1, "seed": 1,
                "outcome": outcome, "reasons": reasons, "known": known, "ms": {"case": 60_000, "init": 9_000 + at, "joins": joins},
            });
            format!("{line}\n")
        };
        rounds.iter().enumerate().map(round).collect()
    }

    fn comparison(rounds: &[(&str, &str, Showed)]) -> Comparison {
        comparison_of(&ledger(rounds))
    }

    const NEW: &str = "v1.37.3";
    const OLD: &str = "v1.36.3";

    #[test]
    fn the_new_version_comes_first_and_what_fails_is_compared_at_once() {
        let next = |rounds: &[(&str, &str, Showed)]| comparison(rounds).next(&[]);
        assert_eq!(next(&[]), Some((0, Side::New)));
        assert_eq!(next(&[("join/parallel", NEW, Passes(1))]), Some((1, Side::New)));
        assert_eq!(next(&[("join/parallel", NEW, Passes(1)), ("bugs/one", NEW, KnownBug)]), Some((1, Side::Old)));
        // once may be chance
        assert_eq!(next(&[("join/parallel", NEW, Fails)]), Some((0, Side::New)));
        assert_eq!(
            next(&[("join/parallel", NEW, Fails), ("join/parallel", NEW, Passes(1)), ("join/parallel", NEW, Fails)]),
            Some((0, Side::Old))
        );
        // a machine that is always busy must not keep the other tests from running
        let busy = [("join/parallel", NEW, TooBusy), ("join/parallel", NEW, TooBusy), ("join/parallel", NEW, TooBusy)];
        assert_eq!(next(&busy), Some((1, Side::New)));
    }

    #[test]
    fn the_old_version_runs_the_rest_and_then_times_are_measured_in_turn() {
        let all = |more: Vec<(&'static str, &'static str, Showed)>| {
            let new = ["join/parallel", "bugs/one", "bugs/two"].map(|workflow| (workflow, NEW, Passes(1)));
            let upgrade = [("lifecycle/upgrade", OLD, Passes(1))];
            comparison(&new.into_iter().chain(upgrade).chain(more).collect::<Vec<_>>())
        };
        assert_eq!(all(vec![]).next(&[]), Some((0, Side::Old)));
        assert_eq!(all(vec![]).next(&[(0, Side::Old)]), Some((1, Side::Old)), "one that does not start is left out");
        let old = || ["join/parallel", "bugs/one", "bugs/two"].map(|workflow| (workflow, OLD, Passes(1))).into_iter();
        assert_eq!(all(old().collect()).next(&[]), Some((0, Side::New)));
        assert_eq!(all(old().chain([("join/parallel", NEW, Passes(1))]).collect()).next(&[]), Some((0, Side::Old)));
        let enough = (0..TIMED).flat_map(|_| [("join/parallel", NEW, Passes(1)), ("join/parallel", OLD, Passes(1))]);
        assert_eq!(all(old().chain(enough).collect()).next(&[]), None);
    }

    #[test]
    fn the_most_valuable_tests_are_compared_before_the_others_start() {
        let mut all = comparison(&[("join/parallel", NEW, Passes(1))]);
        all.tests.splice(..1, vec![all.tests[0].clone(); FIRST_PART]);
        assert_eq!(all.next(&[]), Some((0, Side::Old)));
    }

    #[test]
    fn a_failure_of_the_old_version_only_excuses_the_same_one() {
        for (at, (new, old, finding)) in [
            (vec![Fails], vec![Fails], Finding::Nothing),
            (vec![Fails], vec![KnownBug], Finding::Nothing),
            (vec![Fails, Fails, Passes(1)], vec![Fails, Passes(1), Passes(1)], Finding::Nothing),
            (vec![Fails, LosesWrites], vec![Fails], Finding::Worse),
            (vec![Fails, Fails, Fails], vec![Fails, Passes(1), Passes(1)], Finding::Worse),
            (vec![FailsWithoutReason], vec![Passes(1)], Finding::Worse),
            (vec![FailsAndLosesWrites], vec![Fails], Finding::Worse),
            (vec![KnownBugAndLaterFailure], vec![KnownBug], Finding::Worse),
            (vec![KnownBugButTooBusy], vec![Passes(1)], Finding::Worse),
            (vec![Fails], vec![], Finding::Unknown),
        ]
        .into_iter()
        .enumerate()
        {
            let mut rounds = vec![("join/parallel", NEW, Passes(1))];
            rounds.extend(new.into_iter().map(|showed| ("bugs/one", NEW, showed)));
            rounds.extend(old.into_iter().map(|showed| ("bugs/one", OLD, showed)));
            assert_eq!(comparison(&rounds).page().1, finding, "row {at}");
        }
    }

    #[test]
    fn a_difference_that_chance_explains_is_not_reported() {
        let old = [25, 31, 31, 32, 32].map(Duration::from_secs);
        for (new, wanted) in [([30, 33, 34, 34, 35], "no clear difference"), ([33; 5], "slower"), ([20; 5], "faster")] {
            assert_eq!(difference(&new.map(Duration::from_secs), &old), wanted);
        }
    }

    #[test]
    fn a_line_that_cannot_be_read_makes_the_result_inconclusive_but_a_double_does_not() {
        let good = ledger(&[("join/parallel", NEW, Passes(1))]);
        for (more, wanted) in [("{\"format\":99}\n", Finding::Unknown), (&good[..50], Finding::Unknown), (&good, Finding::Nothing)] {
            let (page, finding) = comparison_of(&format!("{good}{more}")).page();
            assert!(page.contains("line 2 skipped") && finding == wanted, "{page}");
        }
    }

    #[test]
    fn copies_of_a_round_that_differ_give_the_same_result_in_any_order() {
        let old = ledger(&[("bugs/one", OLD, Fails)]);
        let [same, other] = [Fails, LosesWrites].map(|showed| ledger(&[("bugs/one", NEW, showed)]));
        for all in [format!("{old}{same}{other}"), format!("{old}{other}{same}")] {
            assert_eq!(comparison_of(&all).page().1, Finding::Worse);
        }
    }

    #[test]
    fn a_round_with_a_custom_program_does_not_count_for_the_release() {
        let custom = ledger(&[("join/parallel", NEW, Passes(1))]).replace(r#""custom":[]"#, r#""custom":["kubeadm"]"#);
        assert!(comparison_of(&custom).page().0.contains("No test has finished."));
    }

    #[test]
    fn the_name_of_an_image_cannot_end_its_command() {
        let page = comparison_of(&ledger(&[("join/parallel", NEW, Passes(1))]).replace("joinder/node", r"`\n# x")).page().0;
        assert!(page.contains(r"--image ''\n# x:v1.37.3'`"), "{page}");
    }

    #[test]
    fn the_page_begins_with_what_is_new() {
        let joins =
            (0..6).flat_map(|n| [("join/parallel", NEW, Passes(30_000 + n * 1_000)), ("join/parallel", OLD, Passes(20_000 + n * 1_000))]);
        let others = [("bugs/one", NEW, KnownBug), ("bugs/one", OLD, Passes(1)), ("bugs/two", NEW, Passes(1)), ("bugs/two", OLD, Fails)];
        let all = comparison(&joins.chain(others).chain([("lifecycle/upgrade", OLD, TooBusy)]).collect::<Vec<_>>());
        let (page, finding) = all.page();
        assert_eq!(finding, Finding::Worse);
        insta::assert_snapshot!("qualify", page);
        assert_eq!(comparison(&[]).page().1, Finding::Unknown);
        assert_eq!(comparison(&[("join/parallel", NEW, Passes(1)), ("join/parallel", OLD, Passes(1))]).page().1, Finding::Nothing);
    }
}
