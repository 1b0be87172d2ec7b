//! An error in a file: what is wrong, where, and how to fix it.

use std::sync::Arc;

use super::Position;

/// Names are only suggested if their Jaro-Winkler similarity, from 0 to 1, is above this.
const MIN_SIMILARITY: f64 = 0.8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub position: Option<Position>,
    pub message: String,
    pub help: Option<String>,
    /// The errors of the other file that this position names, as they are displayed. A thin pointer keeps each `Result` small.
    pub errors_in_named_file: Option<Arc<String>>,
    /// The name of the var, if the error is that a template uses one that does not exist.
    pub missing_var: Option<String>,
    /// Whether the error is that the file is above a limit.
    pub exceeds_limit: bool,
}

impl Problem {
    pub fn at(position: Position, message: impl Into<String>) -> Self {
        Self {
            position: Some(position),
            ..Self::without_position(message)
        }
    }

    pub fn without_position(message: impl Into<String>) -> Self {
        Self {
            position: None,
            message: message.into(),
            help: None,
            errors_in_named_file: None,
            missing_var: None,
            exceeds_limit: false,
        }
    }

    #[must_use]
    pub fn with_help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }
}

/// Lets `?` pass a single error on from a function that can fail with several.
impl From<Problem> for Vec<Problem> {
    fn from(problem: Problem) -> Self {
        vec![problem]
    }
}

/// The name in `known` that a mistyped `word` was probably meant to be; `None` if none is similar enough. Case is ignored.
pub fn closest_name<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let word = word.to_lowercase();
    let (name, best_similarity) = known
        .into_iter()
        .map(|name| (name, similarity(&name.to_lowercase(), &word)))
        .max_by(|(_, first), (_, second)| first.total_cmp(second))?;

    if best_similarity > MIN_SIMILARITY {
        Some(name)
    } else {
        None
    }
}

/// Returns the Jaro-Winkler similarity of two words, from 0 to 1. Equal words get 2, so that they rank above all
/// others.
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
            assert_eq!(closest_name(word, known), meant, "{word}");
        }
    }
}
