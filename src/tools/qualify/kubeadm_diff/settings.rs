//! What a scenario sets: fields, flags, and facts about the node.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum SettingName {
    /// As in `ClusterConfiguration.dns.disabled`.
    Field(String),
    /// Without its dashes.
    Flag(String),
    /// A clause, such as "swap is on".
    Fact(String),
}

impl SettingName {
    /// Whether a circumstance of a scenario says that this is set. One such as `` `A.b: {"c":1}` `` sets all fields below its path.
    pub(super) fn is_described_by(&self, circumstance: &str) -> bool {
        let text = circumstance.replace('`', "");
        match self {
            Self::Fact(clause) => *clause == text,
            Self::Field(path) => text.split_once(": ").is_some_and(|(parent, _value)| {
                path == parent || path.starts_with(&format!("{parent}."))
            }),
            Self::Flag(_) => false,
        }
    }
}

/// A fact and a switch have an empty value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "SettingList", into = "SettingList")]
pub(super) struct Settings(pub(super) BTreeMap<SettingName, String>);

/// JSON has only texts as keys.
type SettingList = Vec<(SettingName, String)>;

impl From<SettingList> for Settings {
    fn from(list: SettingList) -> Self {
        Self(list.into_iter().collect())
    }
}

impl From<Settings> for SettingList {
    fn from(settings: Settings) -> Self {
        settings.0.into_iter().collect()
    }
}

impl Settings {
    pub(super) fn without<'a>(
        &'a self,
        names: &'a BTreeSet<&SettingName>,
    ) -> impl Iterator<Item = (&'a SettingName, &'a String)> {
        self.0.iter().filter(|(name, _)| !names.contains(name))
    }
}
