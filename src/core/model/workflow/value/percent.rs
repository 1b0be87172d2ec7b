//! Percentages.

use std::fmt;
use std::str::FromStr;

use super::{Comparable, as_text};

/// `150%` is one and a half times as much.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Percent(pub u64);

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.0)
    }
}

/// A text that is not a whole number followed by `%`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a percentage\nhelp: write it as in 150%")]
pub struct PercentError(String);

impl FromStr for Percent {
    type Err = PercentError;

    fn from_str(text: &str) -> Result<Self, PercentError> {
        if let Some(number) = text.trim().strip_suffix('%')
            && let Ok(percent) = number.trim().parse()
        {
            Ok(Self(percent))
        } else {
            Err(PercentError(text.to_owned()))
        }
    }
}

as_text!(Percent, r"^\s*[0-9]+\s*%$", "Parts of a hundred: 150%");

impl Comparable for Percent {
    const DESCRIPTION: &str = "a percentage such as 150%";
}
