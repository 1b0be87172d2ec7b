//! Option values that need their own parser.

use std::fmt;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::str::FromStr;

use crate::workflow::limits::ROUNDS;
use crate::workflow::{NodeVersion, Selector, Span};

/// `2/6`: the second of six parts of all cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Partition {
    part: usize,
    of: usize,
}

impl Partition {
    /// Every Nth case, so that neighbours, which take about as long, go to different parts.
    pub(super) fn of_all<T>(self, all: Vec<T>) -> Vec<T> {
        all.into_iter()
            .enumerate()
            .filter(|(at, _)| at % self.of == self.part - 1)
            .map(|(_, one)| one)
            .collect()
    }
}

impl FromStr for Partition {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let numbers = text
            .split_once('/')
            .and_then(|(part, of)| Some((part.parse().ok()?, of.parse().ok()?)));
        match numbers {
            Some((part, of)) if 1 <= part && part <= of => Ok(Self { part, of }),
            _ => Err("write it as PART/PARTS, as in 2/6".into()),
        }
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.part, self.of)
    }
}

pub(super) fn rounds(text: &str) -> Result<NonZeroU32, String> {
    let number = text
        .parse()
        .ok()
        .filter(|n: &NonZeroU32| n.get() as usize <= ROUNDS.max);
    number.ok_or_else(|| format!("write a number of rounds, from 1 to {}", ROUNDS.max))
}

/// What time limits are multiplied with. etcd's election timeout has a maximum of 50 s.
pub(super) fn patience(text: &str) -> Result<u32, String> {
    text.parse()
        .ok()
        .filter(|n| (1..=50).contains(n))
        .ok_or_else(|| "write a whole number from 1 to 50".into())
}

/// A duration with its unit.
pub(super) fn span(text: &str) -> Result<Span, String> {
    text.parse()
        .map_err(|why: String| why.replace("\nhelp: ", ": "))
}

/// The seed for random choices.
pub(super) fn seed(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| {
        format!(
            "write the seed that a run has printed, a whole number from 0 to {}",
            u64::MAX
        )
    })
}

/// Allows an empty path, unlike clap's own parser.
#[expect(clippy::unnecessary_wraps, reason = "as clap wants it")]
pub(super) fn path(text: &str) -> Result<PathBuf, String> {
    Ok(text.into())
}

/// `NAME=VALUE`.
pub(super) fn pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("write it as NAME=VALUE".into()),
    }
}

/// `workers=v1.35.4`.
pub(super) fn node_version(text: &str) -> Result<NodeVersion, String> {
    let (word, kubernetes) =
        pair(text).map_err(|_| "write it as NODES=VERSION, as in workers=v1.35.4")?;
    let pick = word
        .parse()
        .map_err(|why: String| why.replace("\nhelp: ", ": "))?;
    Ok(NodeVersion {
        nodes: Selector(vec![pick]),
        kubernetes,
    })
}
