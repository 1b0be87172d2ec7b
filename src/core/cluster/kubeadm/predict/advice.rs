//! The answer to whether the next control plane may join now, with its reasons.

use serde::Serialize;

use super::rules::Rule;

pub(super) const START_VOTERS_REMEDY: &str =
    "start the voters that are down, or remove them with `etcdctl member remove ID`";

/// An answer; the worst comes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// It may start.
    Yes,
    /// The samples do not show it.
    CannotTell,
    /// It would fail, or wait.
    No,
}

impl Answer {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Yes => "yes",
            Self::No => "no",
            Self::CannotTell => "cannot tell",
        }
    }
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AdviceReason {
    /// The check's name: `learner-limit`.
    pub rule: &'static str,
    /// May the join start, according to this check?
    pub answer: Answer,
    #[serde(rename = "saw")]
    pub observation: String,
    /// What to do; `None` if nothing is wrong.
    pub remedy: Option<String>,
    /// The rule, and where it comes from.
    pub source: String,
}

/// Makes the findings of one check.
pub(super) struct Check<'a> {
    pub(super) name: &'static str,
    /// The rules that it applies; several if the version of kubeadm, which decides between them, is not known.
    pub(super) rules: &'a [Rule],
}

impl Check<'_> {
    pub(super) fn yes(&self, observation: impl Into<String>) -> AdviceReason {
        self.finding(Answer::Yes, observation, "")
    }

    pub(super) fn no(&self, observation: impl Into<String>, remedy: &str) -> AdviceReason {
        self.finding(Answer::No, observation, remedy)
    }

    pub(super) fn cannot_tell(&self, observation: impl Into<String>, remedy: &str) -> AdviceReason {
        self.finding(Answer::CannotTell, observation, remedy)
    }

    /// Builds this check's result from its answer to whether a join may start, and from what was observed. `remedy` says what to do, and is
    /// left out if the answer is yes.
    pub(super) fn finding(
        &self,
        answer: Answer,
        observation: impl Into<String>,
        remedy: &str,
    ) -> AdviceReason {
        let needed_remedy = match answer {
            Answer::Yes => None,
            Answer::No | Answer::CannotTell => Some(remedy.to_owned()),
        };

        AdviceReason {
            rule: self.name,
            answer,
            observation: observation.into(),
            remedy: needed_remedy,
            source: self.cite_rules(),
        }
    }

    /// States the rule of kubeadm or etcd that this check applies, with its upstream source. There are several alternatives if the rule
    /// depends on the version of kubeadm, and that is not known.
    fn cite_rules(&self) -> String {
        let citations: Vec<String> = self
            .rules
            .iter()
            .map(|rule| format!("{} ({})", rule.statement, rule.source))
            .collect();
        citations.join("; or, by version: ")
    }
}

/// May the next control plane join now?
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Advice {
    /// The worst answer of all findings.
    pub answer: Answer,
    #[serde(rename = "rules")]
    pub findings: Vec<AdviceReason>,
}

impl Advice {
    /// Returns the findings that have decided an answer of "no" or "cannot tell". An answer of "yes" has no such findings.
    pub fn reasons(&self) -> impl Iterator<Item = &AdviceReason> {
        self.findings
            .iter()
            .filter(|finding| finding.answer != Answer::Yes && finding.answer == self.answer)
    }

    /// Returns the answer in one line, followed by its reasons in parentheses unless it is "yes".
    pub fn summary(&self) -> String {
        let answer = self.answer.as_str();
        let reasons: Vec<String> = self
            .reasons()
            .map(|finding| format!("{}: {}", finding.rule, finding.observation))
            .collect();

        if reasons.is_empty() {
            answer.to_owned()
        } else {
            format!("{answer} ({})", reasons.join("; "))
        }
    }
}
