//! What is wrong whatever kubeadm is meant to write: output is compared with input, and before with after.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::edit::{Edit, compare};
use super::example::Example;
use super::observation::{KubeadmOutcome, Observation, Observations, Subject, smallest_first};
use super::requests::USER_FIELD;

/// kubeadm stores its input there, which does not show that it has used it.
const STORED_CONFIG: &str = "configmaps kube-system/kubeadm-config";

/// Each describes the problems that an observation has, given all observations of its build.
const CHECKS: [fn(&Observation, &Observations) -> Vec<String>; 6] = [
    find_panic,
    find_dry_run_effect,
    find_invalid_json,
    find_invalid_yaml,
    find_lost_value,
    find_unequal_flag,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Affected {
    New,
    Old,
    Both,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Problem {
    pub(super) affected: Affected,
    pub(super) description: String,
    /// The smallest first.
    pub(super) scenarios: Vec<String>,
    #[serde(default)]
    pub(super) example: Option<Example>,
}

pub(super) fn find_problems(old_build: &Observations, new_build: &Observations) -> Vec<Problem> {
    let mut found: BTreeMap<(Affected, String), Vec<String>> = BTreeMap::new();
    for (scenario, new) in smallest_first(new_build) {
        let old = old_build.get(scenario);
        if old
            .into_iter()
            .chain([new])
            .any(|observation| observation.outcome == KubeadmOutcome::Unknown)
        {
            continue;
        }

        for check in CHECKS {
            let of_old = old.map(|old| check(old, old_build)).unwrap_or_default();
            if let Some(problem) = attribute(&of_old, &check(new, new_build)) {
                found.entry(problem).or_default().push(scenario.clone());
            }
        }
        if let Some(description) = find_lost_effect(scenario, old_build, new_build) {
            found
                .entry((Affected::New, description))
                .or_default()
                .push(scenario.clone());
        }
    }
    found
        .into_iter()
        .map(|((affected, description), scenarios)| Problem {
            affected,
            description,
            example: new_build[&scenarios[0]].description.clone(),
            scenarios,
        })
        .collect()
}

/// Picks the problem to report. One of the old build only excuses the same one.
fn attribute(of_old: &[String], of_new: &[String]) -> Option<(Affected, String)> {
    // A panic may name an index, an address, or a numbered closure.
    let without_digits = |text: &String| text.replace(|c: char| c.is_ascii_digit(), "");
    let known: BTreeSet<String> = of_old.iter().map(without_digits).collect();

    if let Some(problem) = of_new
        .iter()
        .find(|problem| !known.contains(&without_digits(problem)))
    {
        return Some((Affected::New, problem.clone()));
    }
    match of_new.first() {
        Some(problem) => Some((Affected::Both, problem.clone())),
        None => Some((Affected::Old, of_old.first()?.clone())),
    }
}

fn find_panic(observation: &Observation, _: &Observations) -> Vec<String> {
    Vec::from_iter(
        (observation.outcome == KubeadmOutcome::Panicked).then(|| observation.message.clone()),
    )
}

fn find_dry_run_effect(observation: &Observation, _: &Observations) -> Vec<String> {
    let subjects = observation.dry_run_effects.iter();
    subjects
        .map(|subject| format!("a dry run has an effect: {subject}"))
        .collect()
}

fn find_invalid_json(observation: &Observation, _: &Observations) -> Vec<String> {
    Vec::from_iter(
        observation
            .has_invalid_json
            .then(|| "the output is not JSON".to_owned()),
    )
}

fn find_invalid_yaml(observation: &Observation, _: &Observations) -> Vec<String> {
    Vec::from_iter(
        observation
            .has_invalid_yaml()
            .then(|| "the output is not valid YAML".to_owned()),
    )
}

fn find_lost_value(observation: &Observation, _: &Observations) -> Vec<String> {
    let expected = &observation.relations.arrives;
    if expected.is_empty() || !observation.has_succeeded() {
        return Vec::new();
    }
    let has_arrived = observation
        .documents
        .iter()
        .filter(|(subject, _)| !matches!(subject, Subject::Object(name) if name == STORED_CONFIG))
        .flat_map(|(_, fields)| fields.values())
        .any(|values| contains_in_order(&values.join(" "), expected));
    match &expected[..] {
        _ if has_arrived => Vec::new(),
        [value] => vec![format!("the given value {value} reaches no file or object")],
        values => vec![format!(
            "no file or object has the given values in their order: {}",
            values.join(", then ")
        )],
    }
}

fn contains_in_order(text: &str, parts: &[String]) -> bool {
    parts
        .iter()
        .try_fold(text, |rest, part| Some(rest.split_once(part.as_str())?.1))
        .is_some()
}

fn find_unequal_flag(with_field: &Observation, build: &Observations) -> Vec<String> {
    let flag_scenario = with_field.relations.same_effect_as.as_ref();
    let flag_effect = flag_scenario.and_then(|name| effect(build.get(name)?, build));
    let Some((flag_effect, field_effect)) = flag_effect.zip(effect(with_field, build)) else {
        return Vec::new();
    };

    field_effect
        .symmetric_difference(&flag_effect)
        .map(|(subject, edit)| {
            format!(
                "a field and its flag differ in their effect on {subject} {}",
                edit.field
            )
        })
        .collect()
}

fn find_lost_effect(
    scenario: &str,
    old_build: &Observations,
    new_build: &Observations,
) -> Option<String> {
    let (old, new) = (old_build.get(scenario)?, new_build.get(scenario)?);
    if !effect(new, new_build)?.is_empty() {
        return None;
    }

    // If kubeadm has dropped a write, no setting can skip it, or choose its user. The write itself is listed as a change.
    let old_default = without_setting(old, old_build)?;
    let (subject, edit) = effect(old, old_build)?
        .into_iter()
        .find(|(subject, edit)| {
            let is_write_dropped =
                old_default.document(subject).is_some() && new.document(subject).is_none();
            let changes_content = old.document(subject).is_some() && edit.field != USER_FIELD;
            changes_content || !is_write_dropped
        })?;
    Some(format!(
        "a field or flag has lost its effect on {subject} {}",
        edit.field
    ))
}

fn without_setting<'a>(
    with_setting: &Observation,
    build: &'a Observations,
) -> Option<&'a Observation> {
    build.get(with_setting.relations.without_setting.as_ref()?)
}

type Effect = BTreeSet<(Subject, Edit)>;

/// What the setting of a scenario changes. `None` unless kubeadm has succeeded with and without it.
fn effect(with_setting: &Observation, build: &Observations) -> Option<Effect> {
    let without_setting = without_setting(with_setting, build)?;
    let is_comparable = with_setting.has_succeeded() && without_setting.has_succeeded();
    is_comparable.then(|| compare(without_setting, with_setting).into_iter().collect())
}
