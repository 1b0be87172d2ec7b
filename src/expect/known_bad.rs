//! `knownBad`: a failure in exactly the known way is `known`. Any other failure counts, and so does an unexpected pass.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::join_results::all_are;
use super::{FailedPart, Failure, Residues};
use crate::event::{Judgement, Verdict};
use crate::workflow::{Demand, Residue};

/// Stands before the issue in the name of a verdict on `knownBad`.
pub(crate) const KNOWN_BAD: &str = "known bad: ";

/// The name of the verdict that an own build has a known bug, and that something else has failed in the same task.
pub(crate) const BESIDES_KNOWN_BUG: &str = "besides the known bug";

/// A known failure. With these versions, failing in exactly this way is `known`. Any other failure counts, and so does a pass, unless
/// `strict: false`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KnownBad {
    /// Affected kubeadm versions, a condition for each minor version: `"1.34": ">=1.34.4"`.
    #[serde(default)]
    pub kubeadm: BTreeMap<String, Demand>,
    /// Affected etcd versions, a condition for each minor version: `"3.5": "<=3.5.19"`.
    #[serde(default)]
    pub etcd: BTreeMap<String, Demand>,
    /// The issue, as in `kubernetes/kubeadm#3317`.
    pub issue: String,
    /// How it fails.
    pub fails: Failing,
    /// Treat a pass as a failure. Default: true.
    #[serde(default = "yes")]
    pub strict: bool,
}

fn yes() -> bool {
    true
}

/// How a known failure looks. It excuses only what it names: each failed join and each failed expectation has to fit an entry.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Failing {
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
    /// kubeadm.
    pub kubeadm: Build,
    /// etcd.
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
    Own,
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
    /// Its name.
    pub name: &'a str,
    /// All that went wrong in it.
    pub failures: &'a [Failure],
    /// What its failed joins have left in etcd.
    pub residues: &'a Residues,
    /// How many expectations it has.
    pub expectations: usize,
}

/// How far the entries of `knownBad` explain a failed task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// `Known` if they excuse every failure, `Inconclusive` if that depends on a residue that could not be read, else `Fail`.
    pub verdict: Verdict,
    /// The verdicts on the entries.
    pub judgements: Vec<Judgement>,
}

impl KnownBad {
    /// What the entry says about these builds. `kubeadm` and `etcd` must both match, if given.
    pub fn affects(&self, builds: &Builds) -> Affected {
        affected(&self.kubeadm, &builds.kubeadm).max(affected(&self.etcd, &builds.etcd))
    }

    /// The verdict on an entry whose task has passed, in a case without failures; `None` if the entry is about other versions.
    pub fn judge_pass(&self, builds: &Builds, is_conclusive: bool) -> Option<Judgement> {
        let affected = self.affects(builds);
        let (verdict, saw) = match affected {
            Affected::No => return None,
            _ if !is_conclusive => (
                Verdict::Inconclusive,
                "the task is inconclusive, so it does not show whether the bug is there",
            ),
            Affected::Perhaps if self.strict => (
                Verdict::Pass,
                "no sign of the bug: this build does not have it",
            ),
            Affected::Perhaps => (
                Verdict::Pass,
                "no sign of the bug: this build does not have it, or it did not show this time",
            ),
            Affected::Yes if self.strict => (
                Verdict::Fail,
                "it passed, so this version does not have it; remove the entry, or these versions from it",
            ),
            Affected::Yes => (Verdict::Pass, "it passed, which `strict: false` allows"),
        };
        Some(self.judgement(affected, verdict, saw.to_owned()))
    }

    /// Is this the failure that the entry describes? `Inconclusive` if that depends on a residue that could not be read.
    fn describes(&self, failure: &Failure, task: &FailedTask<'_>) -> Verdict {
        if task.name != self.fails.step || !self.fits_error(failure, task) {
            return Verdict::Fail;
        }
        match self.fits_residue(failure, task.residues) {
            Some(true) => Verdict::Known,
            Some(false) => Verdict::Fail,
            None => Verdict::Inconclusive,
        }
    }

    fn fits_error(&self, failure: &Failure, task: &FailedTask<'_>) -> bool {
        if let Some(error) = self
            .fails
            .error
            .as_ref()
            .filter(|error| !error.trim().is_empty())
        {
            return failure.text.contains(error.as_str());
        }
        let step_has_passed = task
            .failures
            .iter()
            .all(|failure| failure.part != FailedPart::Step);
        match failure.part {
            FailedPart::Step => true,
            FailedPart::Expectation(_) => step_has_passed && task.expectations == 1,
            FailedPart::Fault => false,
        }
    }

    /// `None` if the residue is unknown.
    fn fits_residue(&self, failure: &Failure, residues: &Residues) -> Option<bool> {
        let Some(expected) = self.fails.residue else {
            return Some(true);
        };
        let Some(node) = &failure.node else {
            return all_are(residues, expected);
        };
        match residues.get(node) {
            Some(Ok(residue)) => Some(*residue == expected),
            Some(Err(_)) => None,
            None => Some(false),
        }
    }

    /// Whether the task shows the bug: the best that [`Self::describes`] says of any of its failures.
    fn shows_in(&self, task: &FailedTask<'_>) -> Verdict {
        task.failures
            .iter()
            .map(|failure| self.describes(failure, task))
            .min()
            .unwrap_or(Verdict::Fail)
    }

    /// Does the entry name this failure, as the bug itself or as its consequence?
    fn excuses(&self, failure: &Failure, task: &FailedTask<'_>) -> Verdict {
        match failure.part {
            FailedPart::Expectation(key) if self.fails.also.iter().any(|also| also == key) => {
                self.shows_in(task)
            }
            _ => self.describes(failure, task),
        }
    }

    fn judgement(&self, affected: Affected, verdict: Verdict, saw: String) -> Judgement {
        let Failing {
            step,
            error,
            residue,
            ..
        } = &self.fails;
        let fails = if affected == Affected::Perhaps {
            "does not fail"
        } else {
            "fails"
        };
        let error = error
            .as_ref()
            .map(|error| format!(" with {error:?}"))
            .unwrap_or_default();
        let residue = residue
            .map(|residue| format!(", residue {}", residue.as_str()))
            .unwrap_or_default();
        let wanted = format!("task {step:?} {fails}{error}{residue}");
        Judgement {
            name: format!("{KNOWN_BAD}{}", self.issue),
            verdict,
            wanted,
            saw,
            evidence: Vec::new(),
        }
    }
}

fn affected(versions: &BTreeMap<String, Demand>, build: &Build) -> Affected {
    match build {
        _ if versions.is_empty() => Affected::Yes,
        Build::Own => Affected::Perhaps,
        Build::Release(version) if contains(versions, version) => Affected::Yes,
        Build::Release(_) | Build::Unknown => Affected::No,
    }
}

fn contains(versions: &BTreeMap<String, Demand>, version: &str) -> bool {
    let minor: Vec<&str> = version
        .trim_start_matches('v')
        .splitn(3, '.')
        .take(2)
        .collect();
    versions
        .get(&minor.join("."))
        .is_some_and(|demand| demand.met_by(version))
}

impl FailedTask<'_> {
    /// Compares each failure with the entries. An entry excuses nothing in the user's own build: it only says that the bug is there.
    pub fn explain(&self, entries: &[KnownBad], builds: &Builds) -> Explanation {
        let expected: Vec<&KnownBad> = entries
            .iter()
            .filter(|entry| entry.affects(builds) == Affected::Yes)
            .collect();
        let excuse = |failure| {
            expected
                .iter()
                .map(|entry| entry.excuses(failure, self))
                .min()
                .unwrap_or(Verdict::Fail)
        };
        let verdict = self
            .failures
            .iter()
            .map(excuse)
            .max()
            .unwrap_or(Verdict::Fail);
        let unexcused: Vec<&Failure> = self
            .failures
            .iter()
            .filter(|failure| excuse(failure) == Verdict::Fail)
            .collect();

        let mut judgements = Vec::new();
        for entry in entries {
            let affected = entry.affects(builds);
            let (verdict, saw) = match (affected, entry.shows_in(self)) {
                (Affected::Perhaps, Verdict::Known) => (
                    Verdict::Fail,
                    format!("this build has the bug: {}", self.describe(entry)),
                ),
                (Affected::Yes, Verdict::Known) if unexcused.is_empty() => (
                    Verdict::Known,
                    format!("this version has the bug: {}", self.describe(entry)),
                ),
                (Affected::Yes, Verdict::Known) => (Verdict::Fail, beyond_the_bug(&unexcused)),
                (Affected::Yes, Verdict::Inconclusive) => {
                    (Verdict::Inconclusive, self.describe(entry))
                }
                (Affected::Yes, _) if verdict == Verdict::Fail => {
                    (Verdict::Fail, self.describe(entry) + self.help_for(entry))
                }
                _ => continue,
            };
            judgements.push(entry.judgement(affected, verdict, saw));
        }
        judgements.extend(self.judge_rest_of_own_build(entries, builds));
        Explanation {
            verdict,
            judgements,
        }
    }

    /// The verdict on failures that the bugs of an own build do not explain; `None` if it shows no bug, or has no other failure.
    fn judge_rest_of_own_build(&self, entries: &[KnownBad], builds: &Builds) -> Option<Judgement> {
        let possible = entries
            .iter()
            .filter(|entry| entry.affects(builds) == Affected::Perhaps);
        let shown: Vec<&KnownBad> = possible
            .filter(|entry| entry.shows_in(self) == Verdict::Known)
            .collect();
        let rest: Vec<&Failure> = self
            .failures
            .iter()
            .filter(|failure| {
                shown
                    .iter()
                    .all(|entry| entry.excuses(failure, self) != Verdict::Known)
            })
            .collect();
        if shown.is_empty() || rest.is_empty() {
            return None;
        }

        let (name, wanted) = (
            BESIDES_KNOWN_BUG.to_owned(),
            "nothing else fails".to_owned(),
        );
        Some(Judgement {
            name,
            verdict: Verdict::Fail,
            wanted,
            saw: list(rest),
            evidence: Vec::new(),
        })
    }

    /// What to add to an entry that is about this task, but does not say which of its expectations the bug breaks.
    fn help_for(&self, entry: &KnownBad) -> &'static str {
        let only_expectations = self
            .failures
            .iter()
            .all(|failure| matches!(failure.part, FailedPart::Expectation(_)));
        if entry.fails.step == self.name
            && entry.fails.error.is_none()
            && only_expectations
            && self.expectations > 1
        {
            "; the task has several expectations: put the verdict on the bug into `fails.error`, and name its consequences in `fails.also`"
        } else {
            ""
        }
    }

    /// What went wrong, with the residues if the entry names one.
    fn describe(&self, entry: &KnownBad) -> String {
        let failed = format!("task {:?} failed: {}", self.name, list(self.failures));
        if entry.fails.residue.is_none() {
            return failed;
        }
        if self.residues.is_empty() {
            return format!("{failed}; residue: no join failed");
        }

        let residues = self.residues.iter().map(|(node, residue)| match residue {
            Ok(residue) => format!("{node} {}", residue.as_str()),
            Err(why) => format!("{node} unknown: {why}"),
        });
        format!(
            "{failed}; residue: {}",
            residues.collect::<Vec<_>>().join(", ")
        )
    }
}

fn beyond_the_bug(unexcused: &[&Failure]) -> String {
    let is_expectation = |failure: &&Failure| matches!(failure.part, FailedPart::Expectation(_));
    let help = if unexcused.iter().all(is_expectation) {
        "; if that follows from the bug, name the expectation in `fails.also`"
    } else {
        ""
    };
    format!(
        "this version has the bug, but something else has failed too: {}{help}",
        list(unexcused.iter().copied())
    )
}

fn list<'a>(failures: impl IntoIterator<Item = &'a Failure>) -> String {
    failures
        .into_iter()
        .map(|failure| failure.text.as_str())
        .collect::<Vec<_>>()
        .join("; ")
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

    fn own_build() -> Builds {
        Builds {
            kubeadm: Build::Own,
            etcd: Build::Unknown,
        }
    }

    fn join(node: &str, text: &str) -> Failure {
        Failure {
            part: FailedPart::Step,
            node: Some(node.into()),
            text: text.into(),
        }
    }

    fn expectation(key: &'static str, text: &str) -> Failure {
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
            expectations: 2,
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
        assert_eq!(entry("").affects(&own_build()), Affected::Perhaps);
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
                vec![join("cp-2", BUG)],
                Verdict::Known,
            ),
            (
                "error: can only promote",
                vec![join("cp-2", "timed out")],
                Verdict::Fail,
            ),
            (
                "error: can only promote",
                vec![join("cp-2", BUG), join("cp-3", BUG)],
                Verdict::Known,
            ),
            (
                "error: can only promote",
                vec![join("cp-2", BUG), join("cp-3", "timed out")],
                Verdict::Fail,
            ),
            (
                "error: can only promote",
                vec![join("cp-2", BUG), expectation("lostWrites", "3 are gone")],
                Verdict::Fail,
            ),
            (
                "error: can only promote",
                vec![join("cp-2", BUG), fault.clone()],
                Verdict::Fail,
            ),
            (
                "error: voters",
                vec![expectation("members", "voters 3")],
                Verdict::Known,
            ),
            (
                "error: voters",
                vec![
                    expectation("members", "voters 3"),
                    expectation("resources", "30MiB"),
                ],
                Verdict::Fail,
            ),
            (
                "error: promote, also: [members]",
                vec![join("cp-2", BUG), expectation("members", "voters 1")],
                Verdict::Known,
            ),
            (
                "error: promote, also: [members]",
                vec![expectation("members", "voters 1")],
                Verdict::Fail,
            ),
            (
                "",
                vec![join("cp-2", BUG), join("cp-3", "timed out")],
                Verdict::Known,
            ),
            (
                "",
                vec![join("cp-2", BUG), expectation("lostWrites", "3 are gone")],
                Verdict::Fail,
            ),
            (
                "",
                vec![expectation("lostWrites", "3 are gone")],
                Verdict::Fail,
            ),
            (
                "error: ' '",
                vec![join("cp-2", BUG), expectation("lostWrites", "3 are gone")],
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
    fn an_entry_without_an_error_names_the_only_expectation_of_its_own_task() {
        let failures = [expectation("time", "it took 7s")];
        let task = FailedTask {
            name: "join",
            failures: &failures,
            residues: &Residues::new(),
            expectations: 1,
        };
        assert_eq!(
            task.explain(&[entry("")], &release("v1.34.4")).verdict,
            Verdict::Known
        );
        assert!(
            explain(&[entry("")], &failures, &Residues::new()).judgements[0]
                .saw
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
            &[join("cp-2", BUG), join("cp-3", "timed out")],
            &Residues::new(),
        );
        let verdicts: Vec<Verdict> = explanation
            .judgements
            .iter()
            .map(|judgement| judgement.verdict)
            .collect();
        assert_eq!(
            (explanation.verdict, verdicts),
            (Verdict::Known, vec![Verdict::Known; 2])
        );
    }

    #[test]
    fn another_residue_is_another_failure_and_an_unread_one_decides_nothing() {
        for (residue, verdict) in [
            (Some(Ok(Residue::Voter)), Verdict::Known),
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
                explain(&[entry("residue: voter")], &[join("cp-2", BUG)], &residues).verdict,
                verdict,
                "{residue:?}"
            );
        }
    }

    #[test]
    fn passing_where_it_should_fail_is_a_failure_unless_the_entry_allows_it() {
        let verdict = |entry: &KnownBad, version, is_conclusive| {
            entry
                .judge_pass(&release(version), is_conclusive)
                .map(|j| j.verdict)
        };
        assert_eq!(verdict(&entry(""), "v1.34.4", true), Some(Verdict::Fail));
        assert_eq!(
            verdict(&entry(""), "v1.34.4", false),
            Some(Verdict::Inconclusive)
        );
        assert_eq!(
            verdict(
                &KnownBad {
                    strict: false,
                    ..entry("")
                },
                "v1.34.4",
                true
            ),
            Some(Verdict::Pass)
        );
        assert_eq!(verdict(&entry(""), "v1.36.3", true), None);
    }

    #[test]
    fn an_own_build_has_the_bug_or_does_not_have_it() {
        let entry = entry("error: can only promote");
        let fixed = entry.judge_pass(&own_build(), true).expect("a verdict");
        assert!(
            fixed.verdict == Verdict::Pass && fixed.saw.ends_with("this build does not have it"),
            "{fixed:?}"
        );

        let failures = [join("cp-2", BUG)];
        let task = FailedTask {
            name: "join",
            failures: &failures,
            residues: &Residues::new(),
            expectations: 0,
        };
        let entries = [entry];
        let unfixed = task.explain(&entries, &own_build());
        assert!(
            unfixed.verdict == Verdict::Fail
                && unfixed.judgements[0]
                    .saw
                    .starts_with("this build has the bug"),
            "{unfixed:?}"
        );
        assert_eq!(unfixed.judgements.len(), 1);

        let more = [join("cp-2", BUG), join("cp-3", "timed out")];
        let rest = FailedTask {
            failures: &more,
            ..task
        }
        .explain(&entries, &own_build())
        .judgements
        .remove(1);
        assert_eq!(
            (rest.name.as_str(), rest.saw.as_str()),
            (BESIDES_KNOWN_BUG, "timed out")
        );
    }
}
