//! Identifies what a verdict is about: an expectation, an invariant, a fault or a known bug.

use std::fmt;

use serde::{Deserialize, Serialize};

const FAULT_PREFIX: &str = "fault ";
const FAULTS_NAME: &str = "faults";
const KNOWN_BAD_PREFIX: &str = "known bad: ";
const BESIDES_KNOWN_BUG_NAME: &str = "besides the known bug";

/// What a verdict is about. `Display` gives its name for people, and [`CheckId::stored_name`] that in JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", from = "String")]
pub enum CheckId {
    /// An expectation of a task: `members`, `promotion joinder-control-plane-2`.
    Expectation {
        key: ExpectationKey,
        /// The node, component or other part that is judged, if the expectation gives several verdicts.
        subject: Option<String>,
    },
    /// An invariant: `same-list`.
    Invariant {
        /// Some invariants have a number in their stored name: `I2 same-list`.
        number: Option<u8>,
        /// Its name in workflows.
        name: String,
    },
    /// Whether the fault with this id in the workflow took effect and was healed: `fault ID`.
    Fault { id: String },
    /// Stands for the faults of a task that gave no verdict: `faults`.
    Faults,
    /// Whether a task failed in the way that a `knownBad` entry describes: `known bad: ISSUE`.
    KnownBad { issue: String },
    /// Whether a task also failed in a way that its known bug does not explain.
    BesidesKnownBug,
    /// Any other name, such as one in a record of a newer joinder.
    Other(String),
}

impl CheckId {
    /// The check of one part of an expectation, such as the promotion of one node.
    pub fn expectation_of(key: ExpectationKey, subject: impl fmt::Display) -> Self {
        Self::Expectation {
            key,
            subject: Some(subject.to_string()),
        }
    }

    pub fn invariant(number: Option<u8>, name: &str) -> Self {
        Self::Invariant {
            number,
            name: name.to_owned(),
        }
    }

    /// Reads the name of a check as a record stores it, such as `members`, `I2 same-list` or `fault ID`. Any text is
    /// accepted, and is the stored name of the result.
    pub fn parse(name: &str) -> Self {
        if name == FAULTS_NAME {
            return Self::Faults;
        }
        if name == BESIDES_KNOWN_BUG_NAME {
            return Self::BesidesKnownBug;
        }
        if let Some(id) = name.strip_prefix(FAULT_PREFIX) {
            return Self::Fault { id: id.to_owned() };
        }
        if let Some(issue) = name.strip_prefix(KNOWN_BAD_PREFIX) {
            return Self::KnownBad {
                issue: issue.to_owned(),
            };
        }

        if let Some(expectation) = Self::parse_expectation(name) {
            return expectation;
        }
        if let Some(invariant) = Self::parse_invariant(name) {
            return invariant;
        }
        Self::Other(name.to_owned())
    }

    /// Reads `KEY` or `KEY SUBJECT`; `None` if the first word is not the key of an expectation.
    fn parse_expectation(name: &str) -> Option<Self> {
        let Some((first_word, subject)) = name.split_once(' ') else {
            return ExpectationKey::from_name(name).map(Self::from);
        };
        let key = ExpectationKey::from_name(first_word)?;
        Some(Self::expectation_of(key, subject))
    }

    /// Reads the title of an invariant, with a number as in `I2 same-list`, or without as in `one-leader`. Returns
    /// `None` for any other text.
    fn parse_invariant(title: &str) -> Option<Self> {
        let (number, name) = match title.split_once(' ') {
            Some((label, name)) => (Some(parse_invariant_label(label)?), name),
            None => (None, title),
        };
        is_kebab_case(name).then(|| Self::invariant(number, name))
    }

    /// Its name in records, results files and `-o json`, which other programs rely on.
    pub fn stored_name(&self) -> String {
        match self {
            Self::Invariant {
                number: Some(number),
                name,
            } => format!("I{number} {name}"),
            Self::KnownBad { issue } => format!("{KNOWN_BAD_PREFIX}{issue}"),
            _ => self.to_string(),
        }
    }

    /// The key of the expectation; `None` if this is another kind of check.
    pub fn expectation_key(&self) -> Option<ExpectationKey> {
        match self {
            Self::Expectation { key, .. } => Some(*key),
            _ => None,
        }
    }

    /// Whether this is the expectation with that key, whatever its subject is.
    pub fn is_expectation(&self, key: ExpectationKey) -> bool {
        self.expectation_key() == Some(key)
    }

    /// Whether this is the invariant that workflows call `invariant_name`.
    pub fn is_invariant(&self, invariant_name: &str) -> bool {
        matches!(self, Self::Invariant { name, .. } if name == invariant_name)
    }

    /// Whether it limits the time without an acknowledged write. Both an expectation and an invariant do.
    pub fn is_write_gap(&self) -> bool {
        self.is_expectation(ExpectationKey::WriteGap) || self.is_invariant("write-gap")
    }

    /// The issue of the known bug; `None` if this is another kind of check.
    pub fn known_bad_issue(&self) -> Option<&str> {
        match self {
            Self::KnownBad { issue } => Some(issue),
            _ => None,
        }
    }
}

/// Reads the number in a label such as `I2`.
fn parse_invariant_label(label: &str) -> Option<u8> {
    let digits = label.strip_prefix('I')?;
    let number: u8 = digits.parse().ok()?;
    // `I02` and `I+2` are refused, because they would be stored as `I2`.
    (number.to_string() == digits).then_some(number)
}

fn is_kebab_case(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase() || c == '-')
}

impl fmt::Display for CheckId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Expectation { key, subject } => match subject {
                Some(subject) => format!("{key} {subject}"),
                None => key.to_string(),
            },
            Self::Fault { id } => format!("{FAULT_PREFIX}{id}"),
            Self::Faults => FAULTS_NAME.to_owned(),
            Self::KnownBad { issue } => format!("known bug {issue}"),
            Self::BesidesKnownBug => BESIDES_KNOWN_BUG_NAME.to_owned(),
            Self::Invariant { name, .. } | Self::Other(name) => name.clone(),
        };
        // `pad` honours a width in the format string.
        f.pad(&text)
    }
}

impl From<ExpectationKey> for CheckId {
    fn from(key: ExpectationKey) -> Self {
        Self::Expectation { key, subject: None }
    }
}

impl From<String> for CheckId {
    fn from(name: String) -> Self {
        Self::parse(&name)
    }
}

impl From<CheckId> for String {
    fn from(check: CheckId) -> Self {
        check.stored_name()
    }
}

/// Declares [`ExpectationKey`] from the table of its variants and their keys in workflows.
macro_rules! expectation_keys {
    ($($variant:ident = $name:literal,)*) => {
        /// A key below `expect` in a task of a workflow.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum ExpectationKey {
            $($variant,)*
        }

        impl ExpectationKey {
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$variant,)*];

            /// The key as it is written in workflows.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

expectation_keys! {
    Members = "members",
    Promotion = "promotion",
    Nodes = "nodes",
    Joins = "joins",
    Leader = "leader",
    Order = "order",
    Resources = "resources",
    Time = "time",
    Logs = "logs",
    WriteGap = "writeGap",
    LostWrites = "lostWrites",
    StaleReads = "staleReads",
    Calls = "calls",
    Progress = "progress",
    State = "state",
    Changes = "changes",
    FailedCalls = "failedCalls",
}

impl ExpectationKey {
    /// The key that workflows write as `name`; `None` if there is no such expectation.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|key| key.as_str() == name)
    }
}

impl fmt::Display for ExpectationKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_check_is_read_from_its_name() {
        let fault = CheckId::Fault { id: "cut".into() };
        let known_bad = CheckId::KnownBad {
            issue: "x/y#1".into(),
        };
        let promotion = CheckId::expectation_of(ExpectationKey::Promotion, "cp-2");

        for (name, check) in [
            ("writeGap", ExpectationKey::WriteGap.into()),
            ("promotion cp-2", promotion),
            ("I2 same-list", CheckId::invariant(Some(2), "same-list")),
            ("one-leader", CheckId::invariant(None, "one-leader")),
            ("fault cut", fault),
            ("faults", CheckId::Faults),
            ("known bad: x/y#1", known_bad),
            ("besides the known bug", CheckId::BesidesKnownBug),
            ("I02 same-list", CheckId::Other("I02 same-list".into())),
            ("", CheckId::Other(String::new())),
        ] {
            assert_eq!(CheckId::parse(name), check);
            assert_eq!(check.stored_name(), name);
        }
    }

    #[test]
    fn people_get_no_number_and_one_name_for_a_known_bug() {
        assert_eq!(CheckId::parse("I2 same-list").to_string(), "same-list");
        assert_eq!(CheckId::parse("known bad: #1").to_string(), "known bug #1");
    }

    proptest::proptest! {
        #![proptest_config(joinder_system::arbitrary::seeded())]

        #[test]
        fn any_stored_name_is_written_back_unchanged(
            name in "(members|faults?|known bad:|I[+0-9]{0,4})? {0,2}([a-z-]{0,5}|.{0,9})",
        ) {
            let stored = serde_json::to_string(&name).expect("json");
            let check: CheckId = serde_json::from_str(&stored).expect("a check");
            assert_eq!(serde_json::to_string(&check).expect("json"), stored);
        }
    }
}
