//! `knownBad`: a failure in exactly the known way is `known`. Any other failure counts, and so does an unexpected pass.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Conclusion, FailedPart, Failure, Residues};
use crate::event::{Judgement, Verdict};
use crate::workflow::{Residue, VersionConstraint};

/// Stands before the issue in the name of a verdict on `knownBad`.
pub(crate) const KNOWN_BAD_PREFIX: &str = "known bad: ";

/// The name of the verdict that a custom build has a known bug, and that something else has failed in the same task.
pub(crate) const BESIDES_KNOWN_BUG: &str = "besides the known bug";

/// A known failure. With these versions, failing in exactly this way is `known`. Any other failure counts, and so does a pass, unless
/// `strict: false`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KnownBad {
    /// Affected kubeadm versions, a condition for each minor version: `"1.34": ">=1.34.4"`.
    #[serde(default)]
    pub kubeadm: BTreeMap<String, VersionConstraint>,
    /// Affected etcd versions, a condition for each minor version: `"3.5": "<=3.5.19"`.
    #[serde(default)]
    pub etcd: BTreeMap<String, VersionConstraint>,
    /// The issue, as in `kubernetes/kubeadm#3317`.
    pub issue: String,
    /// How it fails.
    pub fails: FailurePattern,
    /// Treat a pass as a failure. Default: true.
    #[serde(default = "default_strict")]
    pub strict: bool,
}

fn default_strict() -> bool {
    true
}

/// How a known failure looks. It excuses only what it names: each failed join and each failed expectation has to fit an entry.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Failing")]
pub struct FailurePattern {
    /// The name of the task.
    pub step: String,
    /// Text that the step's error, or the verdict of a failed expectation, contains. Default: any error of the step; if the step has passed,
    /// any failure of the task's only expectation.
    pub error: Option<String>,
    /// What the failed join leaves in etcd.
    pub residue: Option<Residue>,
    /// Expectations of the task that fail as a consequence, as in `[members, nodes]`. Default: none.
    #[serde(default)]
    pub also: Vec<String>,
}

/// The programs that a task ran with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Builds {
    pub kubeadm: Build,
    pub etcd: Build,
}

/// Which build of a program ran.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Build {
    /// The program is not used, or its version is not known.
    #[default]
    Unknown,
    /// A release with this version.
    Release(String),
    /// The user's own. Its version does not say which bugs it has.
    Custom,
}

/// What an entry of `knownBad` says about the builds that ran. A later variant overrules an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Affected {
    /// They have the bug.
    Yes,
    /// One is the user's own: the run shows whether it has the bug.
    Perhaps,
    /// They do not have it.
    No,
}

/// A task that has failed.
#[derive(Clone, Copy, Debug)]
pub struct FailedTask<'a> {
    pub name: &'a str,
    /// All that went wrong in it.
    pub failures: &'a [Failure],
    /// What its failed joins have left in etcd.
    pub residues: &'a Residues,
    pub expectation_count: usize,
}

/// How far the entries of `knownBad` explain a failed task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// `Known` if they excuse every failure, `Inconclusive` if that depends on a residue that could not be read, else `Fail`.
    pub verdict: Verdict,
    /// The verdicts on the entries.
    pub judgements: Vec<Judgement>,
}

/// Whether a failure is the one that an entry describes, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Yes,
    /// That depends on a residue that could not be read.
    Unknown,
    No,
}

impl Fit {
    fn from_bool(fits: bool) -> Self {
        if fits { Self::Yes } else { Self::No }
    }

    fn verdict(self) -> Verdict {
        match self {
            Self::Yes => Verdict::KnownFailure,
            Self::Unknown => Verdict::Inconclusive,
            Self::No => Verdict::Fail,
        }
    }
}

impl FailurePattern {
    fn fit(&self, failure: &Failure, task: &FailedTask<'_>) -> Fit {
        if task.name != self.step || !self.fits_error(failure, task) {
            return Fit::No;
        }

        match (self.residue, &failure.node) {
            (None, _) => Fit::Yes,
            (Some(expected), Some(node)) => fit_residue_of_node(task.residues, node, expected),
            (Some(expected), None) => fit_all_residues(task.residues, expected),
        }
    }

    fn fits_error(&self, failure: &Failure, task: &FailedTask<'_>) -> bool {
        if let Some(error) = &self.error
            && !error.trim().is_empty()
        {
            return failure.text.contains(error.as_str());
        }

        let step_has_passed = task
            .failures
            .iter()
            .all(|failure| failure.part != FailedPart::Step);
        match failure.part {
            FailedPart::Step => true,
            FailedPart::Expectation(_) => step_has_passed && task.expectation_count == 1,
            FailedPart::Fault => false,
        }
    }

    /// Whether the task shows the bug: the best fit of any of its failures.
    fn fit_task(&self, task: &FailedTask<'_>) -> Fit {
        let fits = task.failures.iter().map(|failure| self.fit(failure, task));
        fits.min().unwrap_or(Fit::No)
    }

    /// Whether the pattern names this failure, as the bug itself or as its consequence.
    fn fit_bug_or_consequence(&self, failure: &Failure, task: &FailedTask<'_>) -> Fit {
        match failure.part {
            FailedPart::Expectation(key) if self.also.iter().any(|also| also == key) => {
                self.fit_task(task)
            }
            _ => self.fit(failure, task),
        }
    }

    /// What is expected. Of a custom build, that is not to have the bug.
    fn describe(&self, affected: Affected) -> String {
        let mut text = match affected {
            Affected::Perhaps => format!("task {:?} does not fail", self.step),
            Affected::Yes | Affected::No => format!("task {:?} fails", self.step),
        };

        if let Some(error) = &self.error {
            text = format!("{text} with {error:?}");
        }
        if let Some(residue) = self.residue {
            text = format!("{text}, residue {}", residue.as_str());
        }
        text
    }
}

fn fit_residue_of_node(residues: &Residues, node: &str, expected: Residue) -> Fit {
    match residues.get(node) {
        Some(Ok(residue)) => Fit::from_bool(*residue == expected),
        Some(Err(_)) => Fit::Unknown,
        None => Fit::No,
    }
}

/// Whether a join has failed, and all that have failed have left this residue.
fn fit_all_residues(residues: &Residues, expected: Residue) -> Fit {
    if residues.is_empty() {
        return Fit::No;
    }
    if residues.values().any(Result::is_err) {
        return Fit::Unknown;
    }
    Fit::from_bool(
        residues
            .values()
            .flatten()
            .all(|residue| *residue == expected),
    )
}

impl KnownBad {
    /// What the entry says about these builds. `kubeadm` and `etcd` must both match, if given.
    pub fn affects(&self, builds: &Builds) -> Affected {
        let kubeadm = builds.kubeadm.is_among(&self.kubeadm);
        let etcd = builds.etcd.is_among(&self.etcd);
        kubeadm.max(etcd)
    }

    /// The verdict on an entry whose task has passed, in a case without failures; `None` if the entry is about other versions.
    pub fn judge_pass(&self, builds: &Builds, is_conclusive: bool) -> Option<Judgement> {
        let affected = self.affects(builds);
        let conclusion = match affected {
            Affected::No => return None,
            _ if !is_conclusive => Conclusion::inconclusive(
                "the task is inconclusive, so it does not show whether the bug is there",
            ),
            Affected::Perhaps if self.strict => {
                Conclusion::pass("no sign of the bug: this build does not have it")
            }
            Affected::Perhaps => Conclusion::pass(
                "no sign of the bug: this build does not have it, or it did not show this time",
            ),
            Affected::Yes if self.strict => Conclusion::fail(
                "it passed, so this version does not have it; remove the entry, or these versions from it",
            ),
            Affected::Yes => Conclusion::pass("it passed, which `strict: false` allows"),
        };
        Some(self.judgement(affected, conclusion))
    }

    fn judgement(&self, affected: Affected, conclusion: Conclusion) -> Judgement {
        let name = format!("{KNOWN_BAD_PREFIX}{}", self.issue);
        conclusion.into_judgement(name, self.fails.describe(affected))
    }
}

impl Build {
    /// Whether it is one of the affected versions, which are given by minor version. Without any, all builds are affected.
    fn is_among(&self, affected_versions: &BTreeMap<String, VersionConstraint>) -> Affected {
        if affected_versions.is_empty() {
            return Affected::Yes;
        }

        match self {
            Self::Custom => Affected::Perhaps,
            Self::Unknown => Affected::No,
            Self::Release(version) => match affected_versions.get(&minor_version(version)) {
                Some(constraint) if constraint.matches(version) => Affected::Yes,
                _ => Affected::No,
            },
        }
    }
}

/// `1.34` for `v1.34.4`.
fn minor_version(version: &str) -> String {
    let numbers: Vec<&str> = version.trim_start_matches('v').split('.').take(2).collect();
    numbers.join(".")
}

impl FailedTask<'_> {
    /// Compares each failure with the entries. An entry excuses nothing in a custom build: it only says that the bug is there.
    pub fn explain(&self, entries: &[KnownBad], builds: &Builds) -> Explanation {
        let certain_bugs: Vec<&KnownBad> = entries
            .iter()
            .filter(|entry| entry.affects(builds) == Affected::Yes)
            .collect();

        let worst_fit = self
            .failures
            .iter()
            .map(|failure| self.best_fit(&certain_bugs, failure))
            .max();
        let verdict = worst_fit.unwrap_or(Fit::No).verdict();
        let unexcused: Vec<&Failure> = self
            .failures
            .iter()
            .filter(|failure| self.best_fit(&certain_bugs, failure) == Fit::No)
            .collect();

        let mut judgements = Vec::new();
        for entry in entries {
            let affected = entry.affects(builds);
            if let Some(conclusion) = self.judge_entry(entry, affected, verdict, &unexcused) {
                judgements.push(entry.judgement(affected, conclusion));
            }
        }
        if let Some(judgement) = self.judge_rest_of_custom_build(entries, builds) {
            judgements.push(judgement);
        }

        Explanation {
            verdict,
            judgements,
        }
    }

    /// Whether any of these bugs explains the failure.
    fn best_fit(&self, bugs: &[&KnownBad], failure: &Failure) -> Fit {
        let fits = bugs
            .iter()
            .map(|bug| bug.fails.fit_bug_or_consequence(failure, self));
        fits.min().unwrap_or(Fit::No)
    }

    /// `None` if there is nothing to say about the entry: it is about other builds, or other entries explain the task.
    fn judge_entry(
        &self,
        entry: &KnownBad,
        affected: Affected,
        task_verdict: Verdict,
        unexcused: &[&Failure],
    ) -> Option<Conclusion> {
        let failures = self.describe_failures(entry);

        let conclusion = match (affected, entry.fails.fit_task(self)) {
            (Affected::Perhaps, Fit::Yes) => {
                Conclusion::fail(format!("this build has the bug: {failures}"))
            }
            (Affected::Yes, Fit::Yes) if unexcused.is_empty() => Conclusion::new(
                Verdict::KnownFailure,
                format!("this version has the bug: {failures}"),
            ),
            (Affected::Yes, Fit::Yes) => Conclusion::fail(describe_unexcused(unexcused)),
            (Affected::Yes, Fit::Unknown) => Conclusion::inconclusive(failures),
            (Affected::Yes, Fit::No) if task_verdict == Verdict::Fail => {
                Conclusion::fail(failures + self.help_for(entry))
            }
            _ => return None,
        };
        Some(conclusion)
    }

    /// The verdict on failures that the bugs of a custom build do not explain; `None` if it shows no bug, or has no other failure.
    fn judge_rest_of_custom_build(
        &self,
        entries: &[KnownBad],
        builds: &Builds,
    ) -> Option<Judgement> {
        let shown_bugs: Vec<&KnownBad> = entries
            .iter()
            .filter(|entry| entry.affects(builds) == Affected::Perhaps)
            .filter(|entry| entry.fails.fit_task(self) == Fit::Yes)
            .collect();
        let unexplained: Vec<&Failure> = self
            .failures
            .iter()
            .filter(|failure| self.best_fit(&shown_bugs, failure) != Fit::Yes)
            .collect();
        if shown_bugs.is_empty() || unexplained.is_empty() {
            return None;
        }

        let conclusion = Conclusion::fail(join_texts(unexplained));
        Some(conclusion.into_judgement(BESIDES_KNOWN_BUG, "nothing else fails".to_owned()))
    }

    /// What to add to an entry that is about this task, but does not say which of its expectations the bug breaks.
    fn help_for(&self, entry: &KnownBad) -> &'static str {
        let lacks_error = entry.fails.step == self.name && entry.fails.error.is_none();
        let only_expectations_failed = self.failures.iter().all(is_of_expectation);

        if lacks_error && only_expectations_failed && self.expectation_count > 1 {
            "; the task has several expectations: put the verdict on the bug into `fails.error`, and name its consequences in `fails.also`"
        } else {
            ""
        }
    }

    /// What went wrong, with the residues if the entry names one.
    fn describe_failures(&self, entry: &KnownBad) -> String {
        let failures = format!("task {:?} failed: {}", self.name, join_texts(self.failures));
        match entry.fails.residue {
            Some(_) => format!("{failures}; residue: {}", list_residues(self.residues)),
            None => failures,
        }
    }
}

fn list_residues(residues: &Residues) -> String {
    if residues.is_empty() {
        return "no join failed".to_owned();
    }

    let texts: Vec<String> = residues
        .iter()
        .map(|(node, residue)| match residue {
            Ok(residue) => format!("{node} {}", residue.as_str()),
            Err(error) => format!("{node} unknown: {error}"),
        })
        .collect();
    texts.join(", ")
}

fn is_of_expectation(failure: &Failure) -> bool {
    matches!(failure.part, FailedPart::Expectation(_))
}

fn describe_unexcused(unexcused: &[&Failure]) -> String {
    let failures = join_texts(unexcused.iter().copied());
    let help = if unexcused.iter().copied().all(is_of_expectation) {
        "; if that follows from the bug, name the expectation in `fails.also`"
    } else {
        ""
    };
    format!("this version has the bug, but something else has failed too: {failures}{help}")
}

fn join_texts<'a>(failures: impl IntoIterator<Item = &'a Failure>) -> String {
    let texts: Vec<&str> = failures
        .into_iter()
        .map(|failure| failure.text.as_str())
        .collect();
    texts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUG: &str = "etcd: can only promote a learner";

    fn entry(fails: &str) -> KnownBad {
        let text = format!(
            "{{kubeadm: {{'1.34': '>=1.34.4', '1.35': '<=1.35.4'}}, issue: 'x/y#1', fails: {{step: join, {fails}}}}}"
        );
        serde_saphyr::from_str(&text).expect("an entry")
    }

    fn release(version: &str) -> Builds {
        Builds {
            kubeadm: Build::Release(version.into()),
            etcd: Build::Unknown,
        }
    }

    fn custom_build() -> Builds {
        Builds {
            kubeadm: Build::Custom,
            etcd: Build::Unknown,
        }
    }

    fn failed_join(node: &str, text: &str) -> Failure {
        Failure {
            part: FailedPart::Step,
            node: Some(node.into()),
            text: text.into(),
        }
    }

    fn failed_expectation(key: &'static str, text: &str) -> Failure {
        Failure {
            part: FailedPart::Expectation(key),
            node: None,
            text: format!("{key}: {text}"),
        }
    }

    fn explain(entries: &[KnownBad], failures: &[Failure], residues: &Residues) -> Explanation {
        FailedTask {
            name: "join",
            failures,
            residues,
            expectation_count: 2,
        }
        .explain(entries, &release("v1.34.4"))
    }

    #[test]
    fn a_version_is_looked_up_under_its_minor() {
        for (version, affected) in [
            ("v1.34.4", Affected::Yes),
            ("v1.34.0", Affected::No),
            ("v1.35.4", Affected::Yes),
            ("v1.35.5", Affected::No),
            ("v1.36.3", Affected::No),
        ] {
            assert_eq!(entry("").affects(&release(version)), affected, "{version}");
        }
        assert_eq!(entry("").affects(&Builds::default()), Affected::No);
        assert_eq!(entry("").affects(&custom_build()), Affected::Perhaps);
    }

    #[test]
    fn an_entry_excuses_only_what_it_names() {
        let fault = Failure {
            part: FailedPart::Fault,
            node: None,
            text: "fault x: it could not be healed".into(),
        };
        for (fails, failures, verdict) in [
            (
                "error: can only promote",
                vec![failed_join("cp-2", BUG)],
                Verdict::KnownFailure,
            ),
            (
                "error: can only promote",
                vec![failed_join("cp-2", "timed out")],
                Verdict::Fail,
            ),
            (
                "error: can only promote",
                vec![failed_join("cp-2", BUG), failed_join("cp-3", BUG)],
                Verdict::KnownFailure,
            ),
            (
                "error: can only promote",
                vec![failed_join("cp-2", BUG), failed_join("cp-3", "timed out")],
                Verdict::Fail,
            ),
            (
                "error: can only promote",
                vec![
                    failed_join("cp-2", BUG),
                    failed_expectation("lostWrites", "3 are gone"),
                ],
                Verdict::Fail,
            ),
            (
                "error: can only promote",
                vec![failed_join("cp-2", BUG), fault.clone()],
                Verdict::Fail,
            ),
            (
                "error: voters",
                vec![failed_expectation("members", "voters 3")],
                Verdict::KnownFailure,
            ),
            (
                "error: voters",
                vec![
                    failed_expectation("members", "voters 3"),
                    failed_expectation("resources", "30MiB"),
                ],
                Verdict::Fail,
            ),
            (
                "error: promote, also: [members]",
                vec![
                    failed_join("cp-2", BUG),
                    failed_expectation("members", "voters 1"),
                ],
                Verdict::KnownFailure,
            ),
            (
                "error: promote, also: [members]",
                vec![failed_expectation("members", "voters 1")],
                Verdict::Fail,
            ),
            (
                "",
                vec![failed_join("cp-2", BUG), failed_join("cp-3", "timed out")],
                Verdict::KnownFailure,
            ),
            (
                "",
                vec![
                    failed_join("cp-2", BUG),
                    failed_expectation("lostWrites", "3 are gone"),
                ],
                Verdict::Fail,
            ),
            (
                "",
                vec![failed_expectation("lostWrites", "3 are gone")],
                Verdict::Fail,
            ),
            (
                "error: ' '",
                vec![
                    failed_join("cp-2", BUG),
                    failed_expectation("lostWrites", "3 are gone"),
                ],
                Verdict::Fail,
            ),
            ("", vec![fault], Verdict::Fail),
        ] {
            let explanation = explain(&[entry(fails)], &failures, &Residues::new());
            assert_eq!(
                (explanation.verdict, explanation.judgements[0].verdict),
                (verdict, verdict),
                "{fails}: {failures:?}"
            );
        }
    }

    #[test]
    fn an_entry_without_an_error_names_the_only_expectation_of_its_task() {
        let failures = [failed_expectation("time", "it took 7s")];
        let task = FailedTask {
            name: "join",
            failures: &failures,
            residues: &Residues::new(),
            expectation_count: 1,
        };
        assert_eq!(
            task.explain(&[entry("")], &release("v1.34.4")).verdict,
            Verdict::KnownFailure
        );
        assert!(
            explain(&[entry("")], &failures, &Residues::new()).judgements[0]
                .actual
                .contains("into `fails.error`"),
            "one of two"
        );
        assert_eq!(
            FailedTask {
                name: "init",
                ..task
            }
            .explain(&[entry("")], &release("v1.34.4"))
            .verdict,
            Verdict::Fail
        );
    }

    #[test]
    fn two_entries_excuse_two_failures() {
        let entries = [
            entry("error: can only promote"),
            entry("error: timed out"),
            entry("error: never seen"),
        ];
        let explanation = explain(
            &entries,
            &[failed_join("cp-2", BUG), failed_join("cp-3", "timed out")],
            &Residues::new(),
        );
        let verdicts: Vec<Verdict> = explanation
            .judgements
            .iter()
            .map(|judgement| judgement.verdict)
            .collect();
        assert_eq!(
            (explanation.verdict, verdicts),
            (Verdict::KnownFailure, vec![Verdict::KnownFailure; 2])
        );
    }

    #[test]
    fn another_residue_fails_and_an_unread_one_is_inconclusive() {
        for (residue, verdict) in [
            (Some(Ok(Residue::Voter)), Verdict::KnownFailure),
            (Some(Ok(Residue::UnnamedLearner)), Verdict::Fail),
            (
                Some(Err("nobody answers".to_owned())),
                Verdict::Inconclusive,
            ),
            (None, Verdict::Fail),
        ] {
            let residues: Residues = residue
                .clone()
                .map(|residue| ("cp-2".to_owned(), residue))
                .into_iter()
                .collect();
            assert_eq!(
                explain(
                    &[entry("residue: voter")],
                    &[failed_join("cp-2", BUG)],
                    &residues
                )
                .verdict,
                verdict,
                "{residue:?}"
            );
        }
    }

    fn verdict_on_pass(entry: &KnownBad, version: &str, is_conclusive: bool) -> Option<Verdict> {
        let judgement = entry.judge_pass(&release(version), is_conclusive);
        judgement.map(|judgement| judgement.verdict)
    }

    #[test]
    fn passing_where_it_should_fail_is_a_failure_unless_the_entry_allows_it() {
        assert_eq!(
            verdict_on_pass(&entry(""), "v1.34.4", true),
            Some(Verdict::Fail)
        );
        assert_eq!(
            verdict_on_pass(&entry(""), "v1.34.4", false),
            Some(Verdict::Inconclusive)
        );
        assert_eq!(
            verdict_on_pass(
                &KnownBad {
                    strict: false,
                    ..entry("")
                },
                "v1.34.4",
                true
            ),
            Some(Verdict::Pass)
        );
        assert_eq!(verdict_on_pass(&entry(""), "v1.36.3", true), None);
    }

    #[test]
    fn a_custom_build_is_judged_by_whether_it_shows_the_bug() {
        let entry = entry("error: can only promote");
        let fixed = entry.judge_pass(&custom_build(), true).expect("a verdict");
        assert!(
            fixed.verdict == Verdict::Pass && fixed.actual.ends_with("this build does not have it"),
            "{fixed:?}"
        );

        let failures = [failed_join("cp-2", BUG)];
        let task = FailedTask {
            name: "join",
            failures: &failures,
            residues: &Residues::new(),
            expectation_count: 0,
        };
        let entries = [entry];
        let unfixed = task.explain(&entries, &custom_build());
        assert!(
            unfixed.verdict == Verdict::Fail
                && unfixed.judgements[0]
                    .actual
                    .starts_with("this build has the bug"),
            "{unfixed:?}"
        );
        assert_eq!(unfixed.judgements.len(), 1);

        let more = [failed_join("cp-2", BUG), failed_join("cp-3", "timed out")];
        let rest = FailedTask {
            failures: &more,
            ..task
        }
        .explain(&entries, &custom_build())
        .judgements
        .remove(1);
        assert_eq!(
            (rest.name.as_str(), rest.actual.as_str()),
            (BESIDES_KNOWN_BUG, "timed out")
        );
    }
}
