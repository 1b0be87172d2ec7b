//! `knownBad`: a failure in exactly the known way is `known`. Any other failure counts, and so does an unexpected pass.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Conclusion, FailedPart, Failure, Residues};
use joinder_model::event::{CheckId, Harm, Judgement, Verdict};
use joinder_model::workflow::{Residue, VersionConstraint};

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
    /// Text in the step's error, or in the message of a failed expectation.
    // Only the workflows in records up to joinder 0.8 can lack it.
    #[schemars(required)]
    pub error: Option<String>,
    /// What the failed join leaves in etcd.
    pub residue: Option<Residue>,
    /// Expectations of the task that fail as a consequence, as in `[members, nodes]`. Default: none.
    #[serde(default)]
    pub also: Vec<String>,
    /// The [kinds of harm](invariants.md#kinds-of-harm) that the bug does; any other fails the case. Default: none.
    #[serde(default)]
    pub damage: Vec<Harm>,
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
    CustomBuild,
    /// They do not have it.
    No,
}

/// The result of a task that has not failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskPass {
    Conclusive,
    Inconclusive,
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
enum BugMatch {
    Yes,
    /// That depends on a residue that could not be read.
    Unknown,
    No,
}

impl BugMatch {
    fn from_bool(is_match: bool) -> Self {
        if is_match { Self::Yes } else { Self::No }
    }

    /// Returns the best of these matches, or `No` if the list is empty.
    fn best_of(matches: impl Iterator<Item = Self>) -> Self {
        matches.min().unwrap_or(Self::No)
    }

    /// Returns the worst of these matches, or `No` if the list is empty.
    fn worst_of(matches: impl Iterator<Item = Self>) -> Self {
        matches.max().unwrap_or(Self::No)
    }

    /// Returns the verdict on a task whose failures match the known bugs this well.
    fn verdict(self) -> Verdict {
        match self {
            Self::Yes => Verdict::KnownFailure,
            Self::Unknown => Verdict::Inconclusive,
            Self::No => Verdict::Fail,
        }
    }
}

impl FailurePattern {
    /// Whether this failure of a task is the known bug that the pattern describes.
    fn match_failure(&self, failure: &Failure, task: &FailedTask<'_>) -> BugMatch {
        // In a workflow, the key `step` of a pattern holds the name of the task.
        let is_about_this_task = self.step == task.name;
        if !is_about_this_task || !self.matches_error(failure, task) {
            return BugMatch::No;
        }
        // The pattern may also say what the failed join leaves in etcd, such as a learner.
        let Some(expected_residue) = self.residue else {
            return BugMatch::Yes;
        };

        match &failure.node {
            Some(node) => match_residue_of_node(task.residues, node, expected_residue),
            // The failure is not about one node, so all failed joins must have left that.
            None => match_all_residues(task.residues, expected_residue),
        }
    }

    /// Whether the failure has the error that this pattern of a known bug describes. In an old record, a pattern without an `error`
    /// stands for the main failure of the task.
    fn matches_error(&self, failure: &Failure, task: &FailedTask<'_>) -> bool {
        match self.error.as_deref() {
            Some(error) if !error.trim().is_empty() => failure.text.contains(error),
            _ => task.is_main_failure(failure),
        }
    }

    /// Whether any failure of the task is this known bug.
    fn match_any_failure(&self, task: &FailedTask<'_>) -> BugMatch {
        let failures = task.failures.iter();
        BugMatch::best_of(failures.map(|failure| self.match_failure(failure, task)))
    }

    /// Whether the failure is this known bug, or one of its consequences.
    fn match_bug_or_consequence(&self, failure: &Failure, task: &FailedTask<'_>) -> BugMatch {
        // A workflow lists in `also` the expectations that fail as a consequence of the bug.
        let is_listed_consequence = match failure.part {
            FailedPart::Expectation(key) => self.also.iter().any(|listed| listed == key.as_str()),
            FailedPart::Step | FailedPart::Fault => false,
        };

        if is_listed_consequence {
            // A consequence is only excused if the bug itself shows in the task.
            self.match_any_failure(task)
        } else {
            self.match_failure(failure, task)
        }
    }

    /// Describes what is expected of the task: `task "join" fails with "timeout", residue voter`. The residue is what
    /// the failed join leaves in etcd.
    fn describe(&self, affected: Affected) -> String {
        let mut text = match affected {
            // The user's own build is tested for not having the bug.
            Affected::CustomBuild => format!("task {:?} must not fail", self.step),
            // Callers never pass `No`, because a bug of other versions gets no verdict.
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

/// Whether this node's failed join has left the expected member in etcd. `Unknown` if the member
/// list could not be read, and `No` if the node's join has not failed.
fn match_residue_of_node(residues: &Residues, node: &str, expected: Residue) -> BugMatch {
    match residues.get(node) {
        Some(Ok(residue)) => BugMatch::from_bool(*residue == expected),
        Some(Err(_)) => BugMatch::Unknown,
        None => BugMatch::No,
    }
}

/// Whether at least one join has failed, and each failed join has left the `expected` kind of member in etcd.
/// `Unknown` if the member list could not be read.
fn match_all_residues(residue_by_failed_join: &Residues, expected: Residue) -> BugMatch {
    if residue_by_failed_join.is_empty() {
        return BugMatch::No;
    }
    if residue_by_failed_join.values().any(Result::is_err) {
        return BugMatch::Unknown;
    }
    let are_all_expected = residue_by_failed_join
        .values()
        .all(|residue| *residue == Ok(expected));
    BugMatch::from_bool(are_all_expected)
}

impl KnownBad {
    /// Whether this bug excuses that kind of damage once it has shown. `run`, `qualify` and `explore` all decide by this.
    pub fn names_damage(&self, kind: Harm) -> bool {
        self.fails.damage.iter().any(|named| named.includes(kind))
    }

    /// Whether this entry is about the bug that a probe has recognised by its `issue`, and accepts that `error`.
    pub fn lists(&self, issue: &str, error: &str) -> bool {
        let accepted = self.fails.error.as_deref().unwrap_or_default();
        self.issue == issue && error.contains(accepted)
    }

    /// Whether the kubeadm and the etcd that ran have this known bug. If the bug lists versions
    /// of both programs, both must match.
    pub fn affects(&self, builds: &Builds) -> Affected {
        let kubeadm = builds.kubeadm.match_versions(&self.kubeadm);
        let etcd = builds.etcd.match_versions(&self.etcd);
        // `No` overrules `CustomBuild`, which overrules `Yes`.
        kubeadm.max(etcd)
    }

    /// Judges this known bug after the task in which it should show has passed or was inconclusive. Returns `None` if
    /// the bug is about other versions.
    pub fn judge_pass(&self, builds: &Builds, pass: TaskPass) -> Option<Judgement> {
        let affected = self.affects(builds);
        let conclusion = match affected {
            Affected::No => return None,
            _ if pass == TaskPass::Inconclusive => Conclusion::inconclusive(
                "the task is inconclusive, so it does not show whether the bug is there",
            ),
            Affected::CustomBuild => self.judge_pass_of_custom_build(),
            Affected::Yes => self.judge_pass_of_affected_release(),
        };
        Some(self.judgement(affected, conclusion))
    }

    /// Judges a task that has passed with the user's own build, which is the desired result. It only
    /// proves that the bug is gone if the bug shows in every run (`strict`).
    fn judge_pass_of_custom_build(&self) -> Conclusion {
        if self.strict {
            Conclusion::pass("no sign of the bug: this build does not have it")
        } else {
            Conclusion::pass(
                "no sign of the bug: this build does not have it, or it did not show this time",
            )
        }
    }

    /// Judges a task that has passed with a release that is listed as having this bug. If the bug
    /// should show in every run (`strict`), the list is wrong, which is a failure.
    fn judge_pass_of_affected_release(&self) -> Conclusion {
        if self.strict {
            Conclusion::fail(
                "it passed, so this version does not have it; remove the entry, or these versions from it",
            )
        } else {
            Conclusion::pass("it passed, which `strict: false` allows")
        }
    }

    fn judgement(&self, affected: Affected, conclusion: Conclusion) -> Judgement {
        let name = CheckId::KnownBad {
            issue: self.issue.clone(),
        };
        conclusion.into_judgement(name, self.fails.describe(affected))
    }
}

impl Build {
    /// Returns whether this build has a known bug, given the versions that have it: `{"1.34": ">=1.34.4"}`. If no
    /// versions are listed, all builds have it.
    fn match_versions(&self, affected_versions: &BTreeMap<String, VersionConstraint>) -> Affected {
        if affected_versions.is_empty() {
            return Affected::Yes;
        }

        match self {
            Self::Custom => Affected::CustomBuild,
            Self::Release(version) if is_listed(version, affected_versions) => Affected::Yes,
            Self::Release(_) | Self::Unknown => Affected::No,
        }
    }
}

/// Whether a version meets the constraint for its minor version, as `v1.34.5` does with `"1.34": ">=1.34.4"`.
fn is_listed(version: &str, constraints: &BTreeMap<String, VersionConstraint>) -> bool {
    let constraint = constraints.get(&minor_version(version));
    constraint.is_some_and(|constraint| constraint.matches(version))
}

/// `1.34` for `v1.34.4`.
fn minor_version(version: &str) -> String {
    let numbers: Vec<&str> = version.trim_start_matches('v').split('.').take(2).collect();
    numbers.join(".")
}

/// How far the known bugs of the running releases account for the failures of a task.
struct OverallMatch<'a> {
    task_verdict: Verdict,
    /// The failures that certainly match no known bug.
    unexplained_failures: Vec<&'a Failure>,
}

impl FailedTask<'_> {
    /// Decides whether the workflow's known bugs explain this failed task, and judges each bug that is relevant.
    ///
    /// The task is a known failure only if each of its failures matches a bug that the running releases are known to
    /// have. Nothing is excused in the user's own build.
    pub fn explain(&self, known_bugs: &[KnownBad], builds: &Builds) -> Explanation {
        let overall = self.match_all_failures(known_bugs, builds);

        let mut judgements = Vec::new();
        for bug in known_bugs {
            let affected = bug.affects(builds);
            let conclusion = match affected {
                Affected::Yes => self.judge_bug_of_release(bug, &overall),
                Affected::CustomBuild => self.judge_bug_in_custom_build(bug),
                Affected::No => None,
            };
            if let Some(conclusion) = conclusion {
                judgements.push(bug.judgement(affected, conclusion));
            }
        }
        // If the user's own build shows a known bug, the failures that this bug does not explain are reported
        // separately.
        judgements.extend(self.judge_other_failures_of_custom_build(known_bugs, builds));

        Explanation {
            verdict: overall.task_verdict,
            judgements,
        }
    }

    /// Compares all failures of this task with the known bugs that the running releases have.
    fn match_all_failures(&self, known_bugs: &[KnownBad], builds: &Builds) -> OverallMatch<'_> {
        let bugs_of_releases: Vec<&KnownBad> = known_bugs
            .iter()
            .filter(|bug| bug.affects(builds) == Affected::Yes)
            .collect();
        OverallMatch {
            task_verdict: self.verdict_of_task(&bugs_of_releases),
            unexplained_failures: self.failures_unrelated_to(&bugs_of_releases),
        }
    }

    /// Returns the verdict on this failed task, given that the running releases have these known bugs. The failure
    /// that the bugs explain least well decides.
    fn verdict_of_task(&self, bugs: &[&KnownBad]) -> Verdict {
        let matches = self
            .failures
            .iter()
            .map(|failure| self.best_match(bugs, failure));
        BugMatch::worst_of(matches).verdict()
    }

    /// Whether this is the main failure of the task: that of its step or, if the step has passed, that of its only
    /// expectation.
    fn is_main_failure(&self, failure: &Failure) -> bool {
        let has_step_failed = self
            .failures
            .iter()
            .any(|other| other.part == FailedPart::Step);
        match failure.part {
            FailedPart::Step => true,
            FailedPart::Expectation(_) => !has_step_failed && self.expectation_count == 1,
            FailedPart::Fault => false,
        }
    }

    /// Returns the task's failures that certainly match no bug among these.
    fn failures_unrelated_to(&self, bugs: &[&KnownBad]) -> Vec<&Failure> {
        self.failures
            .iter()
            .filter(|failure| self.best_match(bugs, failure) == BugMatch::No)
            .collect()
    }

    fn certainly_shows(&self, bug: &KnownBad) -> bool {
        bug.fails.match_any_failure(self) == BugMatch::Yes
    }

    /// Whether any of these known bugs accounts for the failure.
    fn best_match(&self, bugs: &[&KnownBad], failure: &Failure) -> BugMatch {
        let matches = bugs
            .iter()
            .map(|bug| bug.fails.match_bug_or_consequence(failure, self));
        BugMatch::best_of(matches)
    }

    /// Judges whether this failed task shows a bug that the running release is known to have. `all_bugs` says how
    /// well all such bugs together explain the task.
    fn judge_bug_of_release(
        &self,
        bug: &KnownBad,
        all_bugs: &OverallMatch<'_>,
    ) -> Option<Conclusion> {
        let failures_text = self.describe_failures(bug);
        let is_all_explained = all_bugs.unexplained_failures.is_empty();

        match bug.fails.match_any_failure(self) {
            BugMatch::Yes if is_all_explained => {
                let actual = format!("this version has the bug: {failures_text}");
                Some(Conclusion::new(Verdict::KnownFailure, actual).showing_known_bug())
            }
            // The bug has shown, but something else has failed too.
            BugMatch::Yes => Some(Conclusion::fail(describe_unexplained(
                &all_bugs.unexplained_failures,
            ))),
            BugMatch::Unknown => Some(Conclusion::inconclusive(failures_text)),
            // The task has failed in a way that no known bug explains.
            BugMatch::No if all_bugs.task_verdict == Verdict::Fail => {
                Some(Conclusion::fail(failures_text))
            }
            // Other known bugs explain the task, or may explain it, so this one gets no verdict.
            BugMatch::No => None,
        }
    }

    /// Returns a failure if this task shows that the user's own build of kubeadm or etcd has this known bug, and
    /// otherwise `None`. Such a build is tested for not having the bug.
    fn judge_bug_in_custom_build(&self, bug: &KnownBad) -> Option<Conclusion> {
        if !self.certainly_shows(bug) {
            return None;
        }
        let failures_text = self.describe_failures(bug);
        let actual = format!("this build has the bug: {failures_text}");
        Some(Conclusion::fail(actual).showing_known_bug())
    }

    /// If the user's own build of kubeadm or etcd shows some of the known bugs in this task, returns a failed verdict
    /// that lists the failures that those bugs do not explain. Returns `None` if it shows no known bug, or if nothing
    /// else has failed.
    fn judge_other_failures_of_custom_build(
        &self,
        known_bugs: &[KnownBad],
        builds: &Builds,
    ) -> Option<Judgement> {
        let shown_bugs: Vec<&KnownBad> = known_bugs
            .iter()
            .filter(|bug| bug.affects(builds) == Affected::CustomBuild)
            .filter(|bug| self.certainly_shows(bug))
            .collect();
        if shown_bugs.is_empty() {
            return None;
        }

        let unexplained: Vec<&Failure> = self
            .failures
            .iter()
            .filter(|failure| self.best_match(&shown_bugs, failure) != BugMatch::Yes)
            .collect();
        if unexplained.is_empty() {
            return None;
        }

        let conclusion = Conclusion::fail(join_texts(unexplained));
        let expected = "nothing else fails".to_owned();
        Some(conclusion.into_judgement(CheckId::BesidesKnownBug, expected))
    }

    /// Describes all failures of the task. If the known bug names what a failed join leaves in etcd
    /// (`residue`), adds what the joins really left.
    fn describe_failures(&self, bug: &KnownBad) -> String {
        let failures = format!("task {:?} failed: {}", self.name, join_texts(self.failures));
        match bug.fails.residue {
            Some(_) => format!("{failures}; residue: {}", list_residues(self.residues)),
            None => failures,
        }
    }
}

/// Lists what each failed join has left in etcd's member list: `cp-2 voter, cp-3 none`.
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

fn is_failed_expectation(failure: &Failure) -> bool {
    matches!(failure.part, FailedPart::Expectation(_))
}

/// Describes the failures that remain although a known bug has shown. If all are failed
/// expectations, adds how to declare them as consequences of the bug.
fn describe_unexplained(unexplained_failures: &[&Failure]) -> String {
    let failures = join_texts(unexplained_failures.iter().copied());
    let help = if unexplained_failures
        .iter()
        .copied()
        .all(is_failed_expectation)
    {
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
    use crate::expect::join_results::UnknownResidue;
    use joinder_model::event::{ExpectationKey, NotCollected};

    const BUG: &str = "etcd: can only promote a learner";

    /// Parses a known bug of kubeadm in the task `join`, with these further keys in its `fails`.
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

    fn failed_expectation(key: &str, text: &str) -> Failure {
        Failure {
            part: FailedPart::Expectation(ExpectationKey::from_name(key).expect("a key")),
            node: None,
            text: format!("{key}: {text}"),
        }
    }

    /// Explains a failed task `join` that has two expectations, and ran with an affected release.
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
        assert_eq!(entry("").affects(&custom_build()), Affected::CustomBuild);
    }

    #[test]
    fn an_entry_excuses_only_what_it_names() {
        let fault = Failure {
            part: FailedPart::Fault,
            node: None,
            text: "fault x: it could not be healed".into(),
        };
        // Each row has the `fails` of a known bug, what has failed in the task, and the verdict.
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
        assert_eq!(
            explain(&[entry("")], &failures, &Residues::new()).verdict,
            Verdict::Fail,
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
                Some(Err(UnknownResidue::QueryFailed(NotCollected::from_error(
                    "nobody answers",
                )))),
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

    fn verdict_on_pass(entry: &KnownBad, version: &str, pass: TaskPass) -> Option<Verdict> {
        let judgement = entry.judge_pass(&release(version), pass);
        judgement.map(|judgement| judgement.verdict)
    }

    #[test]
    fn passing_where_it_should_fail_is_a_failure_unless_the_entry_allows_it() {
        assert_eq!(
            verdict_on_pass(&entry(""), "v1.34.4", TaskPass::Conclusive),
            Some(Verdict::Fail)
        );
        assert_eq!(
            verdict_on_pass(&entry(""), "v1.34.4", TaskPass::Inconclusive),
            Some(Verdict::Inconclusive)
        );
        assert_eq!(
            verdict_on_pass(
                &KnownBad {
                    strict: false,
                    ..entry("")
                },
                "v1.34.4",
                TaskPass::Conclusive
            ),
            Some(Verdict::Pass)
        );
        assert_eq!(
            verdict_on_pass(&entry(""), "v1.36.3", TaskPass::Conclusive),
            None
        );
    }

    #[test]
    fn a_custom_build_is_judged_by_whether_it_shows_the_bug() {
        let entry = entry("error: can only promote");
        let fixed = entry
            .judge_pass(&custom_build(), TaskPass::Conclusive)
            .expect("a verdict");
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
            (rest.name, rest.actual.as_str()),
            (CheckId::BesidesKnownBug, "timed out")
        );
    }
}
