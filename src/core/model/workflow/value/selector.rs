//! Selects the nodes of a step, by role, number, name, or their state in etcd when the step begins.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::value::SeqAccessDeserializer;
use serde::de::{self, Deserializer, SeqAccess, Visitor};

use super::ErrorWithHelp;
use crate::workflow::closest_name;

/// Each container name of a node has one of these.
const NODE_NAME_INFIXES: [&str; 3] = ["-control-plane-", "-worker-", "-etcd-"];

/// A selection of nodes. A list selects all nodes that match any entry, each once, in the order of their numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selector(pub Vec<SelectorTerm>);

/// One word of a selector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SelectorTerm {
    All,
    /// The first control plane, or the first node of an etcd without Kubernetes.
    First,
    ControlPlanes,
    /// All control planes, or all nodes of an etcd without Kubernetes, except the first.
    Secondaries,
    Workers,
    /// A control plane by its number, from 1.
    ControlPlane(u8),
    /// A worker by its number, from 1.
    Worker(u8),
    /// A node of an etcd without Kubernetes by its number, from 1.
    Etcd(u8),
    /// The control plane whose member is etcd's leader when the step begins.
    Leader,
    /// The control planes whose members are voters but not the leader when the step begins.
    Followers,
    /// The control planes whose members are learners when the step begins.
    Learner,
    /// It is not a node, so only some faults accept it.
    LoadBalancer,
    /// The node with this container name.
    Name(String),
}

impl SelectorTerm {
    /// The selectors that are one word.
    const KEYWORDS: [(&'static str, Self); 9] = [
        ("all", Self::All),
        ("first", Self::First),
        ("secondaries", Self::Secondaries),
        ("control-planes", Self::ControlPlanes),
        ("workers", Self::Workers),
        ("leader", Self::Leader),
        ("followers", Self::Followers),
        ("learner", Self::Learner),
        ("load-balancer", Self::LoadBalancer),
    ];

    /// Returns whether this term selects nodes by their role in etcd, which is only known when the step begins.
    pub fn depends_on_etcd(&self) -> bool {
        matches!(self, Self::Leader | Self::Followers | Self::Learner)
    }

    /// Whether it is a node's number or name.
    pub fn is_one_node(&self) -> bool {
        matches!(
            self,
            Self::ControlPlane(_) | Self::Worker(_) | Self::Etcd(_) | Self::Name(_)
        )
    }

    fn keyword(&self) -> Option<&'static str> {
        let (keyword, _) = Self::KEYWORDS.into_iter().find(|(_, term)| term == self)?;
        Some(keyword)
    }

    /// Reads a selector that is a fixed word, in joinder's spelling or in kinder's, which begins with `@`.
    fn from_keyword(text: &str) -> Option<Self> {
        match text {
            "@all" => Some(Self::All),
            // In kinder, `@cpN` is every control plane except the first, and `@cp*` includes the first.
            "@cpN" | "@cpn" => Some(Self::Secondaries),
            "@cp*" => Some(Self::ControlPlanes),
            "@w*" => Some(Self::Workers),
            _ => {
                let (_, term) = Self::KEYWORDS
                    .into_iter()
                    .find(|(keyword, _)| *keyword == text)?;
                Some(term)
            }
        }
    }

    /// Reads a selector for one node, such as `cp2`, `worker1` or `etcd3`, or kinder's `@cp2` and `@w1`.
    fn from_numbered_node(text: &str) -> Option<Self> {
        if let Some(number) = number_after(text, &["cp", "@cp"]) {
            Some(Self::ControlPlane(number))
        } else if let Some(number) = number_after(text, &["worker", "@w"]) {
            Some(Self::Worker(number))
        } else {
            number_after(text, &["etcd"]).map(Self::Etcd)
        }
    }

    /// Guesses what an invalid selector was meant to be. Reports call a node `control-plane-2`, so people write that.
    fn guess_from(text: &str) -> Option<Self> {
        let text = &text.to_lowercase();
        if let Some(number) = number_after(text, &["control-plane-", "control-plane", "cp-", "cp"])
        {
            Some(Self::ControlPlane(number))
        } else if let Some(number) = number_after(text, &["worker-", "worker", "w"]) {
            Some(Self::Worker(number))
        } else if let Some(number) = number_after(text, &["etcd-", "etcd"]) {
            Some(Self::Etcd(number))
        } else {
            Self::guess_keyword_from(text)
        }
    }

    /// Only corrects a word's spelling. A keyword would mislead for `non-leader`, `first,workers` or `wrker2`.
    fn guess_keyword_from(text: &str) -> Option<Self> {
        let initial = text.chars().next()?;
        if text.contains(|character: char| character == ',' || character.is_numeric()) {
            return None;
        }

        let keywords = Self::KEYWORDS.map(|(keyword, _)| keyword);
        let candidates = keywords
            .into_iter()
            .filter(|keyword| keyword.starts_with(initial));
        closest_name(text, candidates).and_then(Self::from_keyword)
    }
}

/// Parses a text that consists of one of the `prefixes` and a number of at least 1, and returns the number.
fn number_after(text: &str, prefixes: &[&str]) -> Option<u8> {
    let digits = prefixes
        .iter()
        .find_map(|prefix| text.strip_prefix(prefix))?;
    digits.parse().ok().filter(|number| *number > 0)
}

fn looks_like_container_name(text: &str) -> bool {
    NODE_NAME_INFIXES.iter().any(|infix| text.contains(infix))
}

/// A text that selects no nodes in any of the known forms.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}\nhelp: {}", self.message(), self.help())]
pub struct SelectorError {
    text: String,
}

impl ErrorWithHelp for SelectorError {
    fn message(&self) -> String {
        format!("{:?} is not a selector", self.text)
    }

    fn help(&self) -> String {
        let keywords = SelectorTerm::KEYWORDS
            .map(|(keyword, _)| keyword)
            .join(", ");
        let advice = format!(
            "use {keywords}, cp2, worker1, etcd2, kinder's @all, @cp*, @cpN, @cp1, @w*, @w1, a node's whole name, or a list of them"
        );

        match SelectorTerm::guess_from(&self.text) {
            Some(meant) => format!("did you mean \"{meant}\"? If not, {advice}"),
            None => advice,
        }
    }
}

impl FromStr for SelectorTerm {
    type Err = SelectorError;

    /// Reads a keyword such as `workers`, a numbered node such as `cp2`, or the name of a node's container. kinder's forms are accepted
    /// too: `@all`, `@cp*`, `@cp1`, `@cpN` (all but the first), `@w*`, `@w1`.
    fn from_str(text: &str) -> Result<Self, SelectorError> {
        if let Some(term) = Self::from_keyword(text) {
            return Ok(term);
        }
        if let Some(term) = Self::from_numbered_node(text) {
            return Ok(term);
        }
        if looks_like_container_name(text) {
            return Ok(Self::Name(text.to_owned()));
        }

        Err(SelectorError {
            text: text.to_owned(),
        })
    }
}

impl fmt::Display for SelectorTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ControlPlane(number) => write!(f, "cp{number}"),
            Self::Worker(number) => write!(f, "worker{number}"),
            Self::Etcd(number) => write!(f, "etcd{number}"),
            Self::Name(name) => f.write_str(name),
            _ => f.write_str(self.keyword().unwrap_or_default()),
        }
    }
}

impl Selector {
    pub fn has_load_balancer(&self) -> bool {
        self.0.contains(&SelectorTerm::LoadBalancer)
    }

    pub fn all() -> Self {
        Self(vec![SelectorTerm::All])
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let terms: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        f.write_str(&terms.join(", "))
    }
}

impl serde::Serialize for Selector {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(ToString::to_string))
    }
}

impl<'de> Deserialize<'de> for SelectorTerm {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

impl<'de> Deserialize<'de> for Selector {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(SelectorVisitor)
    }
}

/// Accepts one term or a list of them.
struct SelectorVisitor;

impl<'de> Visitor<'de> for SelectorVisitor {
    type Value = Selector;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a selector such as secondaries or cp2, or a list of them")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Selector, E> {
        let term = text.parse().map_err(E::custom)?;
        Ok(Selector(vec![term]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Selector, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list)).map(Selector)
    }
}

impl JsonSchema for Selector {
    fn schema_name() -> Cow<'static, str> {
        "Selector".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let alternatives = [
            // One node by its number, in joinder's or kinder's spelling.
            "@?cp[1-9][0-9]*|worker[1-9][0-9]*|etcd[1-9][0-9]*|@w[1-9][0-9]*",
            // kinder's groups of nodes.
            r"@all|@cp\*|@cp[Nn]|@w\*",
            // The full name of a node.
            ".*-(control-plane|worker|etcd)-[0-9]+",
        ];
        let pattern = format!("^({})$", alternatives.join("|"));

        let term = json_schema!({"anyOf": [
            {"type": "string", "enum": SelectorTerm::KEYWORDS.map(|(word, _)| word)},
            {"type": "string", "pattern": pattern},
        ]});
        json_schema!({
            "description": "all, control-planes, first (of those), secondaries (the others), workers, leader, followers, learner, load-balancer, cp2, worker1, etcd2, kinder's @cp*, a node's name; or a list of them",
            "anyOf": [term, {"type": "array", "items": term}],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_numbers_names_and_kinders_forms() {
        for (text, term) in [
            ("all", SelectorTerm::All),
            ("@all", SelectorTerm::All),
            ("@cp*", SelectorTerm::ControlPlanes),
            ("@cpN", SelectorTerm::Secondaries),
            ("@cp1", SelectorTerm::ControlPlane(1)),
            ("cp12", SelectorTerm::ControlPlane(12)),
            ("worker2", SelectorTerm::Worker(2)),
            ("etcd3", SelectorTerm::Etcd(3)),
            ("x-etcd-2", SelectorTerm::Name("x-etcd-2".into())),
            ("@w2", SelectorTerm::Worker(2)),
            (
                "x-control-plane-2",
                SelectorTerm::Name("x-control-plane-2".into()),
            ),
        ] {
            assert_eq!(text.parse(), Ok(term), "{text}");
        }
        for text in ["", "cp0", "cp", "everyone", "@lb", "cp-1", "etcd", "etcd0"] {
            assert!(text.parse::<SelectorTerm>().is_err(), "{text}");
        }
    }

    proptest::proptest! {
        #![proptest_config(joinder_system::arbitrary::seeded())]

        #[test]
        fn a_number_is_read_as_it_is_written_or_refused(prefix in "cp|worker|etcd", number in 0..1_000_u32) {
            let text = format!("{prefix}{number}");
            let displayed = text.parse::<SelectorTerm>().ok().map(|term| term.to_string());
            assert_eq!(displayed, (1..=255).contains(&number).then_some(text));
        }

        #[test]
        fn a_displayed_selector_selects_the_same(text in "@(all|cp[*N1-9]|w[*1-9])|(cp|worker|etcd)0?[1-9]|[a-z]{1,5}-(worker|etcd)-[0-9]") {
            let term: SelectorTerm = text.parse().expect("a selector");
            assert_eq!(term.to_string().parse(), Ok(term));
        }
    }
}
