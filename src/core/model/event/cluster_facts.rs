//! The state of a cluster as short facts that are the same in each run: without IDs, addresses and times.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Collected;

/// The source of the facts about members. Each node is a source too, by its short name: `cp2`.
pub const ETCD: &str = "etcd";
/// The source of the facts about Node objects.
pub const API_SERVER: &str = "api";
/// A fact of [`ETCD`].
pub const HAS_QUORUM: &str = "has a quorum";
/// A fact of each node that could be asked.
pub const RUNS: &str = "runs";

/// Facts by their source.
pub type FactLists = BTreeMap<String, BTreeSet<String>>;

/// What each source has reported, or why it could not be asked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ClusterFacts(pub BTreeMap<String, Collected<BTreeSet<String>>>);

impl ClusterFacts {
    /// `None` if the source has not answered.
    pub fn reported_by(&self, source: &str) -> Option<&BTreeSet<String>> {
        self.0.get(source)?.as_ref().ok()
    }

    /// Whether no member has a quorum, although a node could be asked.
    pub fn lacks_quorum(&self) -> bool {
        match self.reported_by(ETCD) {
            Some(facts) => !facts.contains(HAS_QUORUM),
            None => self.has_running_node(),
        }
    }

    fn has_running_node(&self) -> bool {
        let Self(facts_by_source) = self;
        let mut answers = facts_by_source.values().flatten();
        answers.any(|facts| facts.contains(RUNS))
    }
}

/// The fact that a file has a `content` such as `maxPods = 77`.
pub fn content_fact(path: &str, content: &str) -> String {
    format!("has {path} with {content}")
}

/// For a fact about the content of a file, the fact that the file exists.
pub fn file_fact_of(fact: &str) -> Option<&str> {
    let (file_fact, content) = fact.split_once(" with ")?;
    let (field, value) = content.split_once(" = ")?;
    let is_plain = |text: &str| !text.is_empty() && text == text.trim();
    (matches_form("has FILE", file_fact) && is_plain(field) && is_plain(value)).then_some(file_fact)
}

/// Whether `source` can report this fact at all.
pub fn is_possible(source: &str, fact: &str) -> bool {
    let fact = file_fact_of(fact).unwrap_or(fact);
    forms_of(source).iter().any(|form| matches_form(form, fact))
}

/// Whether a fact such as `cp2 is a voter` has a form such as `NODE is a voter`.
fn matches_form(form: &str, fact: &str) -> bool {
    let parts: Vec<&str> = form.split(' ').collect();
    let words: Vec<&str> = fact.split(' ').collect();
    if parts.len() != words.len() {
        return false;
    }
    parts
        .iter()
        .zip(&words)
        .all(|(part, word)| matches_part(part, word))
}

fn matches_part(part: &str, word: &str) -> bool {
    match part {
        "NODE" | "KEY" | "IMAGE" => !word.is_empty(),
        "FILE" => ["/etc/kubernetes/", "/var/lib/kubelet/"]
            .iter()
            .any(|folder| word.starts_with(folder)),
        _ => part == word,
    }
}

/// The forms of the facts that `source` can report about a cluster, with placeholders in capitals. A source is etcd,
/// the API server or a node.
pub fn forms_of(source: &str) -> &'static [&'static str] {
    match source {
        ETCD => &[
            HAS_QUORUM,
            "NODE is a voter",
            "NODE is a learner",
            "NODE is a voter that has not started",
            "NODE is a learner that has not started",
        ],
        API_SERVER => &[
            "NODE has a Node",
            "NODE has the label KEY",
            "NODE has the taint KEY",
            "NODE has the annotation KEY",
        ],
        // Any other source is the name of a node.
        _ => &[
            RUNS,
            "has FILE",
            "has FILE with FIELD = VALUE",
            "has an empty FILE",
            "has a manifest for IMAGE",
            "has etcd's data",
        ],
    }
}
