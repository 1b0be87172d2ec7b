//! The flags of etcd's members, and what follows from them.

use std::collections::BTreeMap;

use joinder_model::event::upstream::etcd::DEFAULT_MAX_LEARNERS;
use joinder_model::workflow::{ClusterSpec, Scalar};

/// A flag's name without dashes, and its value.
pub(crate) type Flag = (String, String);

/// The second one is 3.5's, which 3.6 reads as well.
pub(crate) const MAX_LEARNERS_FLAGS: [&str; 2] = ["max-learners", "experimental-max-learners"];
/// etcd's defaults, in milliseconds.
const RAFT_TIMING_DEFAULTS: [(&str, u32); 2] =
    [("heartbeat-interval", 100), ("election-timeout", 1000)];

/// The flags for etcd's members: those under `etcd.args` in the user's description of the cluster.
///
/// On a slow machine, etcd's default heartbeat interval and election timeout are multiplied by `timeout_factor`, so
/// that late heartbeats cause no elections. The user's own values for these take precedence.
pub(crate) fn from_spec(spec: &ClusterSpec, timeout_factor: u32) -> Vec<Flag> {
    let mut flags = user_flags(spec);
    let is_slow_machine = timeout_factor > 1;
    if !is_slow_machine {
        return flags;
    }

    for (name, default_ms) in RAFT_TIMING_DEFAULTS {
        if !has_flag(&flags, name) {
            let longer_ms = default_ms * timeout_factor;
            flags.push((name.to_owned(), longer_ms.to_string()));
        }
    }
    flags
}

fn has_flag(flags: &[Flag], wanted_name: &str) -> bool {
    flags.iter().any(|(name, _value)| name == wanted_name)
}

/// The flags under `etcd.args`, without the dashes that users often copy with their names.
fn user_flags(spec: &ClusterSpec) -> Vec<Flag> {
    let mut flags = Vec::new();
    for (name, Scalar(value)) in spec.etcd.args.iter() {
        flags.push((name.trim_start_matches('-').to_owned(), value.clone()));
    }
    flags
}

/// How many learners etcd accepts at a time when it runs with these flags and this environment. Without a valid value,
/// this is etcd's default.
pub(crate) fn max_learners(flags: &[Flag], env: &BTreeMap<String, String>) -> usize {
    match find_setting(&MAX_LEARNERS_FLAGS, flags, env) {
        Some(value) => value.parse().unwrap_or(DEFAULT_MAX_LEARNERS),
        None => DEFAULT_MAX_LEARNERS,
    }
}

/// The value of a setting that has these alternative `names`. As in etcd, the last flag counts, and the environment
/// only counts if there is no flag.
fn find_setting<'a>(
    names: &[&str],
    flags: &'a [Flag],
    env: &'a BTreeMap<String, String>,
) -> Option<&'a String> {
    for (name, value) in flags.iter().rev() {
        if names.contains(&name.as_str()) {
            return Some(value);
        }
    }
    names.iter().find_map(|name| env.get(&env_name(name)))
}

/// The environment variable that etcd reads if a flag is not given.
fn env_name(flag: &str) -> String {
    format!("ETCD_{}", flag.to_uppercase().replace('-', "_"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs<T: FromIterator<Flag>>(pairs: &[(&str, &str)]) -> T {
        pairs
            .iter()
            .map(|&(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    fn limit_with(flags: &[(&str, &str)], env: &[(&str, &str)]) -> usize {
        max_learners(&pairs::<Vec<_>>(flags), &pairs(env))
    }

    #[test]
    fn the_learner_limit_comes_from_a_flag_or_the_environment() {
        assert_eq!(limit_with(&[("snapshot-count", "7")], &[]), 1);
        assert_eq!(
            limit_with(&[("max-learners", "3")], &[("ETCD_MAX_LEARNERS", "5")]),
            3,
            "a flag comes before the environment"
        );
        assert_eq!(limit_with(&[("experimental-max-learners", "2")], &[]), 2);
        assert_eq!(
            limit_with(&[], &[("ETCD_EXPERIMENTAL_MAX_LEARNERS", "4")]),
            4
        );
    }

    #[test]
    fn on_a_slow_machine_elections_come_later_unless_the_workflow_says_when() {
        let mut spec = ClusterSpec::default();
        assert_eq!(from_spec(&spec, 1), []);

        let expected: Vec<Flag> =
            pairs(&[("heartbeat-interval", "500"), ("election-timeout", "5000")]);
        assert_eq!(from_spec(&spec, 5), expected);

        spec.etcd =
            serde_json::from_str(r#"{"args": {"election-timeout": "9000"}}"#).expect("read");
        let expected: Vec<Flag> =
            pairs(&[("election-timeout", "9000"), ("heartbeat-interval", "500")]);
        assert_eq!(from_spec(&spec, 5), expected);
    }
}
