//! The format of the files in `scenarios/`. Their texts are expanded by the shell, with the variables and functions of `node/`.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::error::DiffError;
use super::release::Release;

pub(super) const INPUTS: &str = include_str!("scenarios/inputs.yaml");
/// Each file runs in a container of its own, so that one can use the CPU while kubeadm sleeps in another.
pub(super) const SUITE_FILES: [(Release, &str); 16] = [
    (Release::V0_4, include_str!("scenarios/files.yaml")),
    (Release::V0_4, include_str!("scenarios/join.yaml")),
    (Release::V0_4, include_str!("scenarios/upgrade.yaml")),
    (Release::V0_4, include_str!("scenarios/spoiled.yaml")),
    (Release::V0_4, include_str!("scenarios/unusual.yaml")),
    (Release::V0_4, include_str!("scenarios/hardened.yaml")),
    (Release::V0_5, include_str!("scenarios/hosts.yaml")),
    (Release::V0_5, include_str!("scenarios/credentials.yaml")),
    (Release::V0_5, include_str!("scenarios/lone-node.yaml")),
    (Release::V0_5, include_str!("scenarios/foreign.yaml")),
    (Release::V0_5, include_str!("scenarios/pairs.yaml")),
    (Release::V0_5, include_str!("scenarios/obstacles.yaml")),
    (Release::V0_6, include_str!("scenarios/repeated.yaml")),
    (Release::V0_6, include_str!("scenarios/labels.yaml")),
    (Release::V0_6, include_str!("scenarios/host-files.yaml")),
    (Release::V0_6, include_str!("scenarios/key-types.yaml")),
];
/// The last one has only the facts that the others lack.
pub(super) const HOST_FACTS: [(Release, &str); 2] = [
    (Release::V0_5, include_str!("scenarios/host-facts.yaml")),
    (
        Release::V0_6,
        include_str!("scenarios/later-host-facts.yaml"),
    ),
];
pub(super) const OWN_CONFIG_SUITES: &str = include_str!("scenarios/own-config.yaml");

/// The documents of a kubeadm configuration, by kind.
pub(super) type Config = BTreeMap<String, Value>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Inputs {
    /// How the page describes each saved state and configuration, by its name.
    pub(super) descriptions: Descriptions,
    pub(super) configs: BTreeMap<String, Config>,
    pub(super) flags: FlagValues,
    pub(super) variations: BTreeMap<String, Vec<Variation>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Descriptions {
    pub(super) states: BTreeMap<String, String>,
    pub(super) configs: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FlagValues {
    pub(super) combinable: BTreeMap<String, String>,
    pub(super) separate: BTreeMap<String, String>,
}

/// Commands, each of which runs as it is and with each variation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct Suite {
    /// The saved state in which each scenario starts. Default: an empty node.
    pub(super) from: Option<String>,
    /// Shell code that runs before kubeadm.
    pub(super) setup: Option<String>,
    /// What `setup` does, in words. Without it, the setup only makes the stand-ins work.
    pub(super) given: Option<String>,
    /// Shell code that runs after the setup of a variation.
    pub(super) then: Option<String>,
    /// The configuration that is written to `$CONFIG`.
    pub(super) config: Option<String>,
    /// kubeadm's arguments. `*` stands for each command below, which gets only the arguments that it accepts.
    pub(super) run: Vec<String>,
    /// Last words of commands that `*` leaves out.
    #[serde(default)]
    pub(super) except: Vec<String>,
    /// Lists of variations.
    #[serde(default)]
    pub(super) vary: Vec<String>,
    /// Like `vary`, but the commands do not also run as they are.
    #[serde(default)]
    pub(super) only: Vec<String>,
    /// Variations that no other file needs.
    #[serde(default)]
    pub(super) with: Vec<Variation>,
    /// Settings, each with its alternatives. Adds scenarios in which each two of them meet.
    #[serde(default)]
    pub(super) pairs: Vec<Vec<Variation>>,
    /// Adds a variation for each fact about the host that this command of `host-facts.yaml` looks at.
    pub(super) host_facts: Option<String>,
    /// Adds variations for the flags in `--help`.
    pub(super) flags: Option<FlagMode>,
    /// Adds a variation for each feature gate in `--help`.
    #[serde(default)]
    pub(super) feature_gates: bool,
    /// The command to which the `flag` of a variation is added.
    pub(super) same_as: Option<String>,
    /// Whether the standard output is the command's result, and not a log.
    #[serde(default)]
    pub(super) output: bool,
    /// How long kubeadm may sleep without printing before it counts as waiting.
    pub(super) idle_seconds: Option<u32>,
    /// Saves the state after the unvaried command under this name.
    pub(super) save: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum FlagMode {
    Each,
    /// The combinable flags share one scenario.
    Combined,
}

#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Variation {
    /// Fields by their path, which begins with the kind without `Configuration`.
    pub(super) set: BTreeMap<String, Value>,
    pub(super) setup: Option<String>,
    /// What `setup` does, in words. A semicolon separates facts that other variations have too.
    pub(super) given: Option<String>,
    pub(super) args: Option<String>,
    /// Parts of the input that must appear in one field of the result, in this order.
    pub(super) arrives: Vec<String>,
    /// The flag that must have the same effect as `set`.
    pub(super) flag: Option<String>,
    /// Counts if it is later than the release of the variation's file.
    #[serde(skip)]
    pub(super) since: Release,
}

pub(super) fn parse<T: DeserializeOwned>(yaml: &str) -> Result<T, DiffError> {
    serde_saphyr::from_str(yaml).map_err(|error| DiffError::Scenarios(error.to_string()))
}
