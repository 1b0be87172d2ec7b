//! An error in a file: what is wrong, where, and how to fix it.

use super::Place;

/// Names are only suggested if their Jaro-Winkler similarity, from 0 to 1, is above this.
const MIN_SIMILARITY: f64 = 0.8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    // RENAME: position
    pub(crate) place: Option<Place>,
    // RENAME: message
    pub(crate) what: String,
    pub(crate) help: Option<String>,
}

impl Problem {
    pub(crate) fn at(position: Place, message: impl Into<String>) -> Self {
        Self {
            place: Some(position),
            what: message.into(),
            help: None,
        }
    }

    // RENAME: without_position
    pub(crate) fn of(message: impl Into<String>) -> Self {
        Self {
            place: None,
            what: message.into(),
            help: None,
        }
    }

    #[must_use]
    // RENAME: with_help
    pub(crate) fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }
}

/// The name in `known` that was probably meant.
// RENAME: closest_name
pub fn suggestion<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let word = word.to_lowercase();
    let (name, best) = known
        .into_iter()
        .map(|name| (name, similarity(&name.to_lowercase(), &word)))
        .max_by(|(_, first), (_, second)| first.total_cmp(second))?;

    if best > MIN_SIMILARITY {
        Some(name)
    } else {
        None
    }
}

/// Equal words rank above all others.
fn similarity(name: &str, word: &str) -> f64 {
    if name == word {
        2.0
    } else {
        strsim::jaro_winkler(name, word)
    }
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
