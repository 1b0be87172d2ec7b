//! Records and ledgers of earlier releases have some facts only in their sentences. This turns those into fields while they
//! are read. No other code takes facts from joinder's own sentences, so a change of wording cannot change a result.

use serde::{Deserialize, Deserializer};

use super::{CheckId, Declaration, DeniedRequest, Finding, Harm, Judgement, StepFailure, Verdict};

/// Separates what a violated invariant has seen from the way to accept that.
const ADVICE_INTRODUCTION: &str = ". If that is intended, ";
const FIRST_STEP: &str = "look for the reason in the nodes' logs";
/// Begins the verdict on a known bug whose symptom the user's own build has shown.
const SHOWN_BY_CUSTOM_BUILD: &str = "this build has the bug";

/// The beginnings of the short forms in selectors, and of the names that they stand for.
const ROLES: [(&str, &str); 4] = [
    ("cp", "control-plane-"),
    ("worker", "worker-"),
    ("etcd-host", "etcd-host-"),
    ("etcd", "etcd-"),
];

/// A [`Judgement`] of any release.
#[derive(Deserialize)]
struct StoredJudgement {
    name: CheckId,
    verdict: Verdict,
    wanted: String,
    saw: String,
    sentence: Option<String>,
    evidence: Vec<u64>,
    /// `None` in an old record.
    nodes: Option<Vec<String>>,
    finding: Option<Box<Finding>>,
    unchecked: Option<String>,
    denied: Option<Box<DeniedRequest>>,
    own_settings: Option<String>,
    #[serde(default)]
    advice: Vec<String>,
    declaration: Option<Declaration>,
    #[serde(default)]
    shows_known_bug: bool,
    #[serde(default)]
    shows_intended_harm: bool,
    #[serde(default)]
    lacks_evidence: bool,
    unenforced: Option<Verdict>,
}

impl<'de> Deserialize<'de> for Judgement {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored = StoredJudgement::deserialize(deserializer)?;
        let is_old = stored.nodes.is_none();
        let judgement = Self {
            name: stored.name,
            verdict: stored.verdict,
            expected: stored.wanted,
            actual: stored.saw,
            sentence: stored.sentence,
            finding: stored.finding,
            unchecked: stored.unchecked,
            denied: stored.denied,
            own_settings: stored.own_settings,
            evidence: stored.evidence,
            nodes: stored.nodes.unwrap_or_default(),
            advice: stored.advice,
            declaration: stored.declaration,
            shows_known_bug: stored.shows_known_bug,
            shows_intended_harm: stored.shows_intended_harm,
            lacks_evidence: stored.lacks_evidence,
            unenforced: stored.unenforced,
        };
        if is_old {
            Ok(add_facts_of_text(judgement))
        } else {
            Ok(judgement)
        }
    }
}

/// A [`StepFailure`] of any release.
#[derive(Deserialize)]
struct StoredStepFailure {
    node: Option<String>,
    reason: String,
    #[serde(default)]
    is_timeout: bool,
    /// `None` in an old record.
    places: Option<Vec<String>>,
}

impl<'de> Deserialize<'de> for StepFailure {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored = StoredStepFailure::deserialize(deserializer)?;
        Ok(Self {
            places: stored.places.unwrap_or_else(|| find_nodes(&stored.reason)),
            node: stored.node,
            reason: stored.reason,
            is_timeout: stored.is_timeout,
        })
    }
}

/// The failed check that a line of a ledger describes. `Err` has the text if it is a step that has failed.
pub fn parse_ledger_line(check: Option<CheckId>, text: &str) -> Result<Judgement, &str> {
    let (name, actual) = match check {
        Some(CheckId::KnownBad { .. }) => find_failure_of_known_bug(text)?,
        Some(name) => (name, text),
        None => return Err(text),
    };
    let judgement = Judgement::new(name, Verdict::Fail, "", actual);
    Ok(add_facts_of_text(judgement))
}

/// Such a text reads `this version has the bug: task "NAME" failed: FAILURE`, where a failed expectation begins with its key.
fn find_failure_of_known_bug(text: &str) -> Result<(CheckId, &str), &str> {
    let failure = text
        .split_once("\" failed: ")
        .map_or(text, |(_, failure)| failure);
    match failure.split_once(": ") {
        Some((name, actual)) if CheckId::parse(name).expectation_key().is_some() => {
            Ok((CheckId::parse(name), actual))
        }
        _ => Err(failure),
    }
}

pub(crate) fn says_that_build_has_bug(verdict_text: &str) -> bool {
    verdict_text.starts_with(SHOWN_BY_CUSTOM_BUILD)
}

fn add_facts_of_text(mut judgement: Judgement) -> Judgement {
    judgement.shows_known_bug = judgement.name.known_bad_issue().is_some()
        && (judgement.verdict == Verdict::KnownFailure
            || says_that_build_has_bug(&judgement.actual));

    if let Some((actual, way_to_accept)) = judgement.actual.split_once(ADVICE_INTRODUCTION) {
        judgement.advice = vec![
            FIRST_STEP.to_owned(),
            format!("if that is intended, {way_to_accept}"),
        ];
        judgement.actual = actual.to_owned();
    }
    if judgement.verdict != Verdict::Fail {
        return judgement;
    }

    judgement.nodes = match &judgement.sentence {
        Some(sentence) => find_nodes(sentence),
        None => find_nodes(&format!("{} {}", judgement.name, judgement.actual)),
    };
    if judgement.sentence.is_none() {
        judgement.sentence = describe_damage(&judgement);
    }
    judgement
}

fn describe_damage(judgement: &Judgement) -> Option<String> {
    let actual = &judgement.actual;
    match (judgement.damage()?, &judgement.nodes[..]) {
        // The rest lists keys of joinder's own clients.
        (Harm::LostWrites, _) => actual.split([':', ';']).next().map(str::to_owned),
        (Harm::SecondCluster, [first, second, ..]) => Some(format!(
            "{first} and {second} are in different etcd clusters\n{}",
            actual.replace("; ", "\n")
        )),
        (Harm::SecondCluster, _) => Some("the cluster was replaced".to_owned()),
        _ => None,
    }
}

/// The nodes that a text names: each once, without the cluster's name, in the order of the text.
pub(crate) fn find_nodes(text: &str) -> Vec<String> {
    let mut nodes = Vec::new();
    for word in text.split(|c: char| !c.is_ascii_alphanumeric() && !"-.".contains(c)) {
        if let Some(node) = node_named_by(word.trim_end_matches('.'))
            && !nodes.contains(&node)
        {
            nodes.push(node);
        }
    }
    nodes
}

/// The name of a container or of a static pod ends with that of its node.
fn node_named_by(word: &str) -> Option<String> {
    let stem = word.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = word
        .strip_prefix(stem)
        .filter(|digits| !digits.is_empty())?;
    let (_, role) = ROLES
        .iter()
        .find(|(short, long)| stem == *short || stem.ends_with(long))?;
    Some(format!("{role}{number}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const SAW: &str = "lab-control-plane-2: sa.key differs. If that is intended, add `x`";

    fn read(more_keys: &serde_json::Value) -> Judgement {
        let mut stored = json!({
            "name": "same-certificates", "verdict": "fail", "wanted": "", "saw": SAW, "evidence": [],
        });
        for (key, value) in more_keys.as_object().unwrap() {
            stored[key] = value.clone();
        }
        serde_json::from_value(stored).unwrap()
    }

    #[test]
    fn an_old_judgement_gets_the_facts_of_its_text_once() {
        let judgement = read(&json!({}));

        assert_eq!(judgement.nodes, ["control-plane-2"]);
        assert_eq!(judgement.actual, "lab-control-plane-2: sa.key differs");
        assert_eq!(judgement.advice[1], "if that is intended, add `x`");

        let stored_again = serde_json::to_value(&judgement).unwrap();
        assert_eq!(read(&stored_again), judgement);
    }

    #[test]
    fn the_text_of_a_new_judgement_is_not_searched() {
        let judgement = read(&json!({"nodes": []}));
        assert!(judgement.nodes.is_empty() && judgement.advice.is_empty());
        assert_eq!(judgement.actual, SAW);

        let bug = json!({"name": "known bad: a/b#1", "saw": "this build has the bug: x"});
        assert!(read(&bug).shows_known_bug);
        let mut new_bug = bug;
        new_bug["nodes"] = json!([]);
        assert!(!read(&new_bug).shows_known_bug);
    }

    #[test]
    fn nodes_are_found_in_selectors_containers_and_pods() {
        for (text, nodes) in [
            (
                "mine-worker-12: cp2:/etc/a, then worker12.",
                "worker-12 control-plane-2",
            ),
            (
                "the pod kube-scheduler-x-control-plane-3 crashes",
                "control-plane-3",
            ),
            ("etcd-3.6.8, tcp6, etcd and a worker", ""),
        ] {
            assert_eq!(find_nodes(text).join(" "), nodes);
        }
    }
}
