//! Selects the nodes of a step, by role, number, name, or their state in etcd when the step begins.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::value::SeqAccessDeserializer;
use serde::de::{self, Deserializer, SeqAccess, Visitor};

/// A selection of nodes. A list selects all nodes that match any entry, each once, in the order of their numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selector(pub Vec<Pick>);

/// One word of a selector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pick {
    /// Every node.
    All,
    /// The first control plane, or the first node of an etcd without Kubernetes.
    First,
    /// All control planes.
    ControlPlanes,
    /// All control planes, or all nodes of an etcd without Kubernetes, except the first.
    Secondaries,
    /// All workers.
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
    /// The node with this container name.
    Name(String),
}

impl Pick {
    /// The selectors that are one word.
    const WORDS: [(&'static str, Self); 8] = [
        ("all", Self::All),
        ("first", Self::First),
        ("secondaries", Self::Secondaries),
        ("control-planes", Self::ControlPlanes),
        ("workers", Self::Workers),
        ("leader", Self::Leader),
        ("followers", Self::Followers),
        ("learner", Self::Learner),
    ];

    /// Whether it can only be resolved when the step begins.
    pub fn depends_on_etcd(&self) -> bool {
        matches!(self, Self::Leader | Self::Followers | Self::Learner)
    }
}

impl FromStr for Pick {
    type Err = String;

    /// Also kinder's forms: `@all`, `@cp*`, `@cp1`, `@cpN` (all but the first), `@w*`, `@w1`.
    fn from_str(text: &str) -> Result<Self, String> {
        let number = |prefix: &str| {
            text.strip_prefix(prefix)
                .and_then(|n| n.parse::<u8>().ok())
                .filter(|n| *n > 0)
        };
        let word = match text {
            "@all" => "all",
            "@cpN" | "@cpn" => "secondaries",
            "@cp*" => "control-planes",
            "@w*" => "workers",
            other => other,
        };
        if let Some((_, pick)) = Self::WORDS.into_iter().find(|(known, _)| *known == word) {
            Ok(pick)
        } else if let Some(n) = number("cp").or_else(|| number("@cp")) {
            Ok(Self::ControlPlane(n))
        } else if let Some(n) = number("worker").or_else(|| number("@w")) {
            Ok(Self::Worker(n))
        } else if let Some(n) = number("etcd") {
            Ok(Self::Etcd(n))
        } else if ["-control-plane-", "-worker-", "-etcd-"]
            .iter()
            .any(|part| text.contains(part))
        {
            Ok(Self::Name(text.to_owned()))
        } else {
            Err(format!(
                "{text:?} is not a selector\nhelp: use {}, cp2, worker1, etcd2, kinder's @all, @cp*, @cpN, @cp1, @w*, @w1, a node's whole name, or a list of them",
                Self::WORDS.map(|(word, _)| word).join(", ")
            ))
        }
    }
}

impl fmt::Display for Pick {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ControlPlane(n) => write!(f, "cp{n}"),
            Self::Worker(n) => write!(f, "worker{n}"),
            Self::Etcd(n) => write!(f, "etcd{n}"),
            Self::Name(name) => f.write_str(name),
            one => f.write_str(
                Self::WORDS
                    .into_iter()
                    .find(|(_, pick)| pick == one)
                    .map_or("", |(word, _)| word),
            ),
        }
    }
}

impl Selector {
    /// Every node.
    pub fn all() -> Self {
        Self(vec![Pick::All])
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            &self
                .0
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(", "),
        )
    }
}

impl<'de> Deserialize<'de> for Pick {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        text.parse().map_err(de::Error::custom)
    }
}

impl<'de> Deserialize<'de> for Selector {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct OneOrMany;
        impl<'de> Visitor<'de> for OneOrMany {
            type Value = Selector;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a selector such as secondaries or cp2, or a list of them")
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<Selector, E> {
                Ok(Selector(vec![text.parse().map_err(E::custom)?]))
            }
            fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Selector, A::Error> {
                Vec::deserialize(SeqAccessDeserializer::new(list)).map(Selector)
            }
        }
        from.deserialize_any(OneOrMany)
    }
}

impl JsonSchema for Selector {
    fn schema_name() -> Cow<'static, str> {
        "Selector".into()
    }
    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let pick = json_schema!({"anyOf": [
            {"type": "string", "enum": Pick::WORDS.map(|(word, _)| word)},
            {"type": "string", "pattern": "^(@?cp[1-9][0-9]*|worker[1-9][0-9]*|etcd[1-9][0-9]*|@w[1-9][0-9]*|@all|@cp\\*|@cp[Nn]|@w\\*|.*-(control-plane|worker|etcd)-[0-9]+)$"},
        ]});
        json_schema!({
            "description": "Which nodes: all, first, secondaries, control-planes, workers, leader, followers, learner, cp2, worker1, etcd2, kinder's @cp*, a node's name; or a list of them",
            "anyOf": [pick, {"type": "array", "items": pick, "minItems": 1}],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_numbers_names_and_kinders_forms() {
        for (text, pick) in [
            ("all", Pick::All),
            ("@all", Pick::All),
            ("@cp*", Pick::ControlPlanes),
            ("@cpN", Pick::Secondaries),
            ("@cp1", Pick::ControlPlane(1)),
            ("cp12", Pick::ControlPlane(12)),
            ("worker2", Pick::Worker(2)),
            ("etcd3", Pick::Etcd(3)),
            ("x-etcd-2", Pick::Name("x-etcd-2".into())),
            ("@w2", Pick::Worker(2)),
            ("x-control-plane-2", Pick::Name("x-control-plane-2".into())),
        ] {
            assert_eq!(text.parse(), Ok(pick), "{text}");
        }
        for text in ["", "cp0", "cp", "everyone", "@lb", "cp-1", "etcd", "etcd0"] {
            assert!(text.parse::<Pick>().is_err(), "{text}");
        }
    }

    proptest::proptest! {
        #![proptest_config(crate::sys::arbitrary::seeded())]

        #[test]
        fn a_number_is_read_as_it_is_written_or_refused(prefix in "cp|worker|etcd", number in 0..1_000_u32) {
            let text = format!("{prefix}{number}");
            let shown = text.parse::<Pick>().ok().map(|pick| pick.to_string());
            assert_eq!(shown, (1..=255).contains(&number).then_some(text));
        }

        #[test]
        fn a_selector_that_is_shown_selects_the_same(text in "@(all|cp[*N1-9]|w[*1-9])|(cp|worker|etcd)0?[1-9]|[a-z]{1,5}-(worker|etcd)-[0-9]") {
            let pick: Pick = text.parse().expect("a selector");
            assert_eq!(pick.to_string().parse(), Ok(pick));
        }
    }
}
