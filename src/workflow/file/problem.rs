//! An error in a file: what is wrong, where, and how to fix it.

use super::Place;

/// One error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) place: Option<Place>,
    pub(crate) what: String,
    pub(crate) help: Option<String>,
}

impl Problem {
    /// An error at a position.
    pub(crate) fn at(place: Place, what: impl Into<String>) -> Self {
        Self {
            place: Some(place),
            what: what.into(),
            help: None,
        }
    }

    /// An error without a position.
    pub(crate) fn of(what: impl Into<String>) -> Self {
        Self {
            place: None,
            what: what.into(),
            help: None,
        }
    }

    /// Adds advice.
    #[must_use]
    pub(crate) fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }
}

/// The name in `known` that was probably meant.
pub fn suggestion<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let lower = word.to_lowercase();
    let close = |other: &str| {
        let other = other.to_lowercase();
        if other == lower {
            2.0
        } else {
            strsim::jaro_winkler(&other, &lower)
        }
    };
    let best = known
        .into_iter()
        .map(|other| (close(other), other))
        .max_by(|a, b| a.0.total_cmp(&b.0))?;
    (best.0 > 0.8).then_some(best.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_words_are_suggested_and_far_ones_are_not() {
        let known = ["controlPlanes", "workers", "kubernetes"];
        for (word, meant) in [
            ("contolPlanes", Some("controlPlanes")),
            ("controlplanes", Some("controlPlanes")),
            ("worker", Some("workers")),
            ("image", None),
        ] {
            assert_eq!(suggestion(word, known), meant, "{word}");
        }
    }
}
