//! When a change happens: the settings that all its scenarios share, and that scenarios without it lack.
//!
//! Scenarios often set several things at once, of which one may be the cause. So a setting only counts as a condition if a scenario
//! without the change lacks nothing else. The others are an example.

use std::collections::{BTreeMap, BTreeSet};

use joinder_model::text::markdown::code_span;

use super::observation::{KubeadmOutcome, Observation, Observations};
use super::settings::SettingName;

/// With more, they say no more than the example does.
const MAX_SETTINGS: usize = 3;
const MAX_VALUES: usize = 4;
/// Of the scenarios without a change, so many may have its setting, because another one of theirs overrides that.
const MAX_EXCEPTIONS_PERCENT: usize = 5;

type Names<'a> = BTreeSet<&'a SettingName>;
/// The settings that each scenario of a change has, with the values that they have there.
type SharedSettings<'a> = BTreeMap<&'a SettingName, BTreeSet<&'a str>>;

/// Clauses in Markdown that begin with "seen only if" or "for example".
pub(super) fn describe_condition(
    scenarios: &BTreeSet<&str>,
    old: &Observations,
    new: &Observations,
) -> Option<String> {
    let with_change: Vec<&Observation> = scenarios.iter().map(|name| &new[*name]).collect();
    let shared = find_shared_settings(&with_change);
    let mut without_change = list_comparable(scenarios, old, new);

    let differences = list_differences_of_twins(&shared, &with_change, &without_change);
    let confirmed: Names<'_> = differences
        .iter()
        .filter(|names| names.len() == 1)
        .flatten()
        .copied()
        .collect();
    let suspected = if confirmed.is_empty() {
        let smallest = differences.into_iter().min_by_key(Names::len);
        smallest.or_else(|| find_rare_settings(&shared, &without_change))
    } else {
        None
    };
    let suspected = suspected.unwrap_or_default();

    let named = &confirmed | &suspected;
    without_change.retain(|other| list_lacked(&shared, other).is_disjoint(&named));
    let circumstances = find_own_circumstances(&with_change, &without_change).unwrap_or_default();

    let conditions: Vec<String> = confirmed
        .iter()
        .map(|name| describe_setting(name, &shared[name]))
        .collect();
    let clauses: Vec<String> = [
        join_after("seen only if", &conditions),
        describe_example(&suspected, &shared, circumstances),
    ]
    .into_iter()
    .flatten()
    .collect();
    (!clauses.is_empty()).then(|| clauses.join(", "))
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
        let has_succeeded_with_both = old.get(name).is_some_and(|old| {
            [old.outcome, observation.outcome] == [KubeadmOutcome::Exited(0); 2]
        });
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

/// For each scenario without the change that lacks only a few settings of one with it, those settings.
fn list_differences_of_twins<'a>(
    shared: &SharedSettings<'a>,
    with_change: &[&Observation],
    without_change: &[&Observation],
) -> Vec<Names<'a>> {
    let mut differences = Vec::new();
    for other in without_change {
        let lacked = list_lacked(shared, other);
        if (1..=MAX_SETTINGS).contains(&lacked.len())
            && with_change
                .iter()
                .any(|own| differs_only_in(&lacked, own, other))
        {
            differences.push(lacked);
        }
    }
    differences
}

/// What has run on the node before is no setting, and only shows in the circumstances.
fn differs_only_in(names: &Names<'_>, one: &Observation, other: &Observation) -> bool {
    one.subcommand() == other.subcommand()
        && one
            .settings
            .without(names)
            .eq(other.settings.without(names))
        && list_circumstances_besides(names, one).eq(list_circumstances_besides(names, other))
}

fn list_circumstances_besides<'a>(
    names: &'a Names<'_>,
    observation: &'a Observation,
) -> impl Iterator<Item = &'a str> {
    let texts = observation.circumstances().iter();
    texts
        .flat_map(|text| text.split("; "))
        .filter(|text| !names.iter().any(|name| name.is_described_by(text)))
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

/// As in "for example with `--a`, if swap is on".
fn describe_example(
    names: &Names<'_>,
    shared: &SharedSettings<'_>,
    circumstances: Vec<String>,
) -> Option<String> {
    let mut inputs = Vec::new();
    let mut facts = Vec::new();
    for name in names {
        let value = shared[name].first().copied().unwrap_or_default();
        match name {
            SettingName::Fact(clause) => facts.push(clause.clone()),
            SettingName::Flag(flag) if value.is_empty() => inputs.push(format!("`--{flag}`")),
            SettingName::Flag(flag) => inputs.push(code_span(&format!("--{flag}={value}"))),
            SettingName::Field(path) => inputs.push(code_span(&format!("{path}: {value}"))),
        }
    }
    facts.extend(circumstances);

    let parts = [join_after("with", &inputs), join_after("if", &facts)];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    (!parts.is_empty()).then(|| format!("for example {}", parts.join(", ")))
}

fn join_after(beginning: &str, clauses: &[String]) -> Option<String> {
    (!clauses.is_empty()).then(|| format!("{beginning} {}", clauses.join(" and ")))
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
