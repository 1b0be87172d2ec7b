//! Compares two versions of Kubernetes by the rounds in ledgers: which test to run next, and a page with the differences.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use super::differ::{ENOUGH, ROUNDS, Seen, compared, difference, failures};
use super::ledger::{self, Entry, Rounds};
use super::markdown::{code_cell, code_span, markdown};
use super::rounds::Outcome;
use crate::event::upstream::kubeadm::NEWEST_KNOWN_MINOR;
use crate::expect::KNOWN_BAD;
use crate::sys::shell;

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
        format!("joinder {arguments}")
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
    /// `v1.37.3`.
    new: String,
    /// `v1.36.3`.
    old: String,
    /// The most valuable first.
    tests: Vec<Test>,
    rounds: Rounds,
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
        if self.etcd_versions().len() > 1 {
            self.rounds.doubts.push("the rounds used several versions of etcd, which may be the cause of a difference".into());
        }
        Ok(self.rounds.doubts.clone())
    }

    fn etcd_versions(&self) -> BTreeSet<&str> {
        self.rounds.all.iter().map(|round| round.etcd.as_str()).collect()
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
                Outcome::Failed if test.is_upgrade && !round.ms.tasks.contains_key(UPGRADE_TASK) => seen.inconclusive += 1,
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
            0 if count(Group::Open) > 0 => (Finding::Incomplete, "Too few tests have run to rule out a new problem.".to_owned()),
            0 => (Finding::Nothing, "No new problem was found.".to_owned()),
            1 => (Finding::Worse, format!("1 test found a new problem in {new}.")),
            n => (Finding::Worse, format!("{n} tests found a new problem in {new}.")),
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
        text.extend([new, old].into_iter().filter_map(|version| warn_of_unknown_minor(version)));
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
        let etcd = self.etcd_versions().iter().map(|version| format!(" {}", markdown(version))).collect::<Vec<_>>().join(" or");
        format!(
            "\nEach test creates a real cluster with kubeadm and etcd{etcd} (kubeadm may choose another etcd by default). Most tests \
             then cause a fault on purpose. A test ran once with each version, unless its result gives a number of rounds.\n"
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
        let old_words = if test.is_upgrade { String::new() } else { format!("; {}: {}", self.old, old.words()) };
        let mut text = format!("- **{}**\n  - {}: {}{old_words}\n", test.title(), self.new, new.words());
        let errors = [(&self.new, new.new_failure(&old).or_else(|| new.failures().next())), (&self.old, old.failures().next())];
        let errors: Vec<_> = errors.into_iter().filter_map(|(version, error)| Some((version, error?))).collect();
        for (version, (_, why)) in &errors {
            let _ = writeln!(text, "  - Error with {version}: {}", markdown(&why.saw));
            if let Some((_, issue)) = why.check.split_once(KNOWN_BAD) {
                let path = issue.replace('#', "/issues/").replace(|c: char| !c.is_ascii_alphanumeric() && !"/._-".contains(c), "");
                let _ = writeln!(text, "    - This is a known bug. Its report, cause or fix: <https://github.com/{path}>");
            }
        }
        text.extend(errors.first().map(|(_, (round, _))| format!("  - Repeat it: {}\n", code_span(&test.command(round)))));
        text
    }

    /// Tests with their results, and with their commands if they have run.
    fn table(&self, note: &str, tests: &[&Test]) -> String {
        let mut text = format!("{note}\n\n| test | {} | {} | command |\n|---|---|---|---|\n", self.new, self.old);
        for test in tests {
            let [new, old] = [Side::New, Side::Old].map(|side| self.seen(test, side).words());
            let old = if test.is_upgrade { "–" } else { &old };
            let command = self.rounds(test, Side::New).next().map(|round| code_cell(&test.command(round))).unwrap_or_default();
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
        let head = "the median, and the middle half of all rounds in brackets. \
                    *No clear difference* means that chance can explain it; with few rounds, that can hide a real one";
        let part = format!("\n## Times\n\n{what}: {head}.\n\n| | {new} | {old} | ratio | |\n|---|---|---|---|---|\n{rows}");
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
mod tests {
    use serde_json::json;

    use super::*;

    /// What a round shows.
    #[derive(Clone)]
    enum Showed {
        Passes(u64),
        KnownBug,
        OtherKnownBug,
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
                OtherKnownBug => ("passed", json!([]), why("join / known bad: kubernetes/test_infra#2", "a panic")),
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
            (vec![Fails], vec![Fails], Finding::Incomplete),
            (vec![KnownBug], vec![KnownBug], Finding::Incomplete),
            (vec![Fails], vec![KnownBug], Finding::Worse),
            (vec![LosesWrites], vec![KnownBug], Finding::Worse),
            (vec![OtherKnownBug], vec![KnownBug], Finding::Worse),
            (vec![KnownBug], vec![LosesWrites], Finding::Worse),
            (vec![FailsAndLosesWrites; 3], vec![FailsAndLosesWrites, Fails, Fails], Finding::Worse),
            (vec![Fails, Fails, Passes(1)], vec![Fails, Passes(1), Passes(1)], Finding::Incomplete),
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
    fn the_errors_of_both_versions_are_shown() {
        let page = comparison(&[("bugs/one", NEW, Fails), ("bugs/one", OLD, OtherKnownBug)]).page().0;
        assert!(page.contains("no space") && page.contains("v1.36.3: a panic") && page.contains("/test_infra/issues/2>"), "{page}");
    }

    #[test]
    fn a_rare_failure_is_only_fixed_after_enough_rounds_without_it() {
        for (passes, is_fixed) in [(4, false), (5, true)] {
            let mut rounds = vec![("bugs/one", NEW, Passes(1)); passes];
            rounds.extend([("bugs/one", OLD, Fails), ("bugs/one", OLD, Passes(1))]);
            assert_eq!(comparison(&rounds).page().0.contains("Fixed since"), is_fixed, "{passes} rounds");
        }
    }

    #[test]
    fn a_failure_before_the_upgrade_is_not_one_of_the_new_version() {
        assert!(include_str!("../../workflows/lifecycle/upgrade.yaml").contains(&format!("- name: {UPGRADE_TASK}\n")));
        let before = ledger(&[("lifecycle/upgrade", OLD, Fails)]);
        assert_eq!(comparison_of(&before).page().1, Finding::Unknown);
        assert_eq!(comparison_of(&before.replace(r#""ms":{"#, r#""ms":{"tasks":{"upgrade":1},"#)).page().1, Finding::Worse);
    }

    #[test]
    fn rounds_with_several_versions_of_etcd_cause_a_warning() {
        let both = ledger(&[("bugs/one", NEW, Fails), ("bugs/one", OLD, Passes(1))]).replacen("3.6.16", "3.5.0", 1);
        assert!(comparison_of(&both).page().0.contains("Warning: the rounds used several versions of etcd"));
    }

    #[test]
    fn a_line_that_cannot_be_read_makes_the_result_inconclusive_but_a_double_does_not() {
        let good = ledger(&[("join/parallel", NEW, Passes(1))]);
        for (more, wanted) in [("{\"format\":99}\n", Finding::Unknown), (&good[..50], Finding::Unknown), (&good, Finding::Incomplete)] {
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
        assert!(page.contains(r"| ``joinder run join/parallel --image $'`\n# x:v1.37.3'`` |"), "{page}");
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
        assert_eq!(comparison(&[("join/parallel", NEW, Passes(1)), ("join/parallel", OLD, Passes(1))]).page().1, Finding::Incomplete);
    }

    #[test]
    fn only_a_result_of_every_test_rules_out_a_new_problem() {
        let mut rounds = vec![("join/parallel", NEW, Passes(1)), ("bugs/one", NEW, Passes(1)), ("bugs/two", NEW, Passes(1))];
        let (page, finding) = comparison(&rounds).page();
        assert!(finding == Finding::Incomplete && !page.contains("No new problem"), "{page}");

        rounds.push(("lifecycle/upgrade", OLD, Passes(1)));
        let (page, finding) = comparison(&rounds).page();
        assert!(finding == Finding::Nothing && page.contains("**No new problem was found.**"), "{page}");
    }

    #[test]
    fn a_minor_version_that_joinder_does_not_know_is_named() {
        let page = |new: &str| Comparison::new(new.into(), OLD.into(), Vec::new()).page().0;
        assert!(page("v1.99.0-rc.0").contains("If 1.99 words it differently") && !page(NEW).contains("Warning"));
    }
}
