//! When a change happens: the settings that all its scenarios share, and that scenarios without it lack.

use std::collections::{BTreeMap, BTreeSet};

use joinder_model::text::markdown::code_span;

use super::observation::{Observation, Observations, Outcome};
use super::settings::SettingName;

/// With more, they say no more than the example does.
const MAX_SETTINGS: usize = 3;
const MAX_VALUES: usize = 4;
/// Of the scenarios without a change, so many may have its setting, because another one of theirs overrides that.
const MAX_EXCEPTIONS_PERCENT: usize = 5;

type Names<'a> = BTreeSet<&'a SettingName>;
/// The settings that each scenario of a change has, with the values that they have there.
type SharedSettings<'a> = BTreeMap<&'a SettingName, BTreeSet<&'a str>>;

/// A clause in Markdown that begins with "seen only if".
pub(super) fn describe_condition(
    scenarios: &BTreeSet<&str>,
    old: &Observations,
    new: &Observations,
) -> Option<String> {
    let with_change: Vec<&Observation> = scenarios.iter().map(|name| &new[*name]).collect();
    let shared = find_shared_settings(&with_change);
    let without_change = list_comparable(scenarios, old, new);

    let names = find_proven_settings(&shared, &with_change, &without_change)
        .or_else(|| find_rare_settings(&shared, &without_change));
    let names = names.unwrap_or_default();
    let mut clauses: Vec<String> = names
        .iter()
        .map(|name| describe_setting(name, &shared[name]))
        .collect();

    let mut unexplained = without_change;
    unexplained.retain(|other| list_lacked(&shared, other).is_disjoint(&names));
    clauses.extend(find_own_circumstances(&with_change, &unexplained).unwrap_or_default());
    (!clauses.is_empty()).then(|| format!("seen only if {}", clauses.join(" and ")))
}

fn find_shared_settings<'a>(observations: &[&'a Observation]) -> SharedSettings<'a> {
    let names = observations
        .iter()
        .take(1)
        .flat_map(|first| first.settings.0.keys());
    names
        .filter_map(|name| {
            let values = observations
                .iter()
                .map(|observation| observation.settings.0.get(name).map(String::as_str));
            Some((name, values.collect::<Option<_>>()?))
        })
        .collect()
}

/// The other scenarios with the same commands. One that fails with both builds may not have got as far as the change.
fn list_comparable<'a>(
    scenarios: &BTreeSet<&str>,
    old: &Observations,
    new: &'a Observations,
) -> Vec<&'a Observation> {
    let commands: BTreeSet<&str> = scenarios
        .iter()
        .filter_map(|name| new[*name].subcommand())
        .collect();

    let mut comparable = Vec::new();
    for (name, observation) in new {
        let has_succeeded_with_both = old
            .get(name)
            .is_some_and(|old| [old.outcome, observation.outcome] == [Outcome::Exited(0); 2]);
        let has_same_command = observation
            .subcommand()
            .is_some_and(|command| commands.contains(command));
        if has_succeeded_with_both && has_same_command && !scenarios.contains(name.as_str()) {
            comparable.push(observation);
        }
    }
    comparable
}

fn list_lacked<'a>(shared: &SharedSettings<'a>, observation: &Observation) -> Names<'a> {
    let has = |name, values: &BTreeSet<&str>| {
        let own = observation.settings.0.get(name);
        own.is_some_and(|value| values.contains(value.as_str()))
    };
    let lacked = shared.iter().filter(|(name, values)| !has(**name, values));
    lacked.map(|(name, _)| *name).collect()
}

/// A setting is proven to matter by two scenarios that differ in nothing else, of which only one shows the change.
fn find_proven_settings<'a>(
    shared: &SharedSettings<'a>,
    with_change: &[&Observation],
    without_change: &[&Observation],
) -> Option<Names<'a>> {
    let mut proofs: Vec<Names<'a>> = Vec::new();
    for other in without_change {
        let lacked = list_lacked(shared, other);
        let is_twin = |own: &&Observation| {
            own.subcommand() == other.subcommand()
                && own
                    .settings
                    .without(&lacked)
                    .eq(other.settings.without(&lacked))
        };
        if (1..=MAX_SETTINGS).contains(&lacked.len()) && with_change.iter().any(is_twin) {
            proofs.push(lacked);
        }
    }

    // A larger difference adds nothing if it has a setting that matters by itself.
    proofs.sort_by_key(Names::len);
    let mut proven = Names::new();
    for proof in proofs {
        if proven.is_disjoint(&proof) {
            proven.extend(proof);
        }
    }
    (!proven.is_empty()).then_some(proven)
}

/// The settings that almost no scenario without the change has.
fn find_rare_settings<'a>(
    shared: &SharedSettings<'a>,
    without_change: &[&Observation],
) -> Option<Names<'a>> {
    let lacked: Vec<Names<'a>> = without_change
        .iter()
        .map(|observation| list_lacked(shared, observation))
        .collect();
    let is_rare = |name: &&SettingName| {
        let exceptions = lacked.iter().filter(|names| !names.contains(name)).count();
        exceptions * 100 <= lacked.len() * MAX_EXCEPTIONS_PERCENT
    };

    let rare: Names<'a> = shared.keys().copied().filter(is_rare).collect();
    (!lacked.is_empty() && (1..=MAX_SETTINGS).contains(&rare.len())).then_some(rare)
}

/// A configuration with many settings of its own has a description, such as "kubeadm.yaml has the API version v1beta3".
fn find_own_circumstances(
    with_change: &[&Observation],
    without_change: &[&Observation],
) -> Option<Vec<String>> {
    let mut own = with_change.first()?.circumstances().to_vec();
    own.retain(|text| {
        let has_it = |observation: &&Observation| observation.circumstances().contains(text);
        with_change.iter().all(has_it) && !without_change.iter().any(has_it)
    });
    (!without_change.is_empty() && (1..=MAX_SETTINGS).contains(&own.len())).then_some(own)
}

fn describe_setting(name: &SettingName, values: &BTreeSet<&str>) -> String {
    let alternatives = if values.len() > MAX_VALUES {
        "set".to_owned()
    } else {
        let shown: Vec<String> = values.iter().map(|value| code_span(value)).collect();
        shown.join(" or ")
    };

    match name {
        SettingName::Fact(clause) => clause.clone(),
        SettingName::Flag(flag) if values.contains("") => format!("`--{flag}` is passed"),
        SettingName::Flag(flag) => format!("`--{flag}` is {alternatives}"),
        SettingName::Field(path) => format!("`{path}` is {alternatives}"),
    }
}
