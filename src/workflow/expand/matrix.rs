//! The cases of a matrix, and the selection of some of them.

use std::collections::{BTreeMap, HashSet};
use std::fmt;
use std::str::FromStr;

use super::Raw;
use crate::workflow::file::{Entry, Node, Problem, Text, Value, decode};
use crate::workflow::limits::CASES;
use crate::workflow::{Named, Scalar};

/// What may stand between two pairs of a [`Choice`].
const SEPARATORS: [char; 2] = [',', ' '];

/// Values of some axes that select cases, such as `order=parallel,n=3`; the argument of `--case`.
///
/// A value may itself contain separators, so the text can only be split by someone who knows the values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Choice(String);

impl Choice {
    /// The choice of exactly these values.
    pub fn of(pairs: &[(String, String)]) -> Self {
        Self(
            pairs
                .iter()
                .map(|(axis, value)| format!("{axis}={value}"))
                .collect::<Vec<_>>()
                .join(" "),
        )
    }

    /// Whether a case has all these values.
    pub fn holds(&self, case: &[(String, String)]) -> bool {
        let known: Vec<(&str, &str)> = case
            .iter()
            .map(|(axis, value)| (axis.as_str(), value.as_str()))
            .collect();
        self.pairs(&known).iter().all(|pair| known.contains(pair))
    }

    /// Splits it into axes and values. A value is the longest known one of its axis, or else ends at the next separator.
    pub fn pairs(&self, known: &[(&str, &str)]) -> Vec<(&str, &str)> {
        let mut pairs = Vec::new();
        let mut rest = self.0.trim_start_matches(SEPARATORS);

        while !rest.is_empty() {
            let (axis, values) = rest.split_once('=').unwrap_or((rest, ""));
            let fitting = known.iter().filter(|(known_axis, value)| {
                *known_axis == axis && begins_with_value(values, value)
            });
            let length = fitting
                .map(|(_, value)| value.len())
                .max()
                .or_else(|| values.find(SEPARATORS))
                .unwrap_or(values.len());

            pairs.push((axis, &values[..length]));
            rest = values[length..].trim_start_matches(SEPARATORS);
        }
        pairs
    }
}

fn begins_with_value(text: &str, value: &str) -> bool {
    text.strip_prefix(value)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(SEPARATORS))
}

impl FromStr for Choice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.split(SEPARATORS).find(|part| !part.is_empty()) {
            // probably an unset shell variable: accepting it would select every case
            None => Err("the choice is empty: write it as in order=parallel".into()),
            Some(part) if !part.contains('=') => Err(format!(
                "{part:?} is not AXIS=VALUE: write it as in order=parallel"
            )),
            Some(_) => Ok(Self(text.to_owned())),
        }
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// An axis of the matrix: a name with its values.
#[derive(Clone, Debug)]
pub(crate) struct Axis {
    name: String,
    values: Vec<Raw>,
}

/// The axes of a matrix, except those set by `--var`.
pub(crate) fn axes(
    matrix: Option<&Node>,
    set: &BTreeMap<String, Raw>,
    problems: &mut Vec<Problem>,
) -> Vec<Axis> {
    let Some(matrix) = matrix else {
        return Vec::new();
    };
    decode::<Named<Vec<Scalar>>>(matrix, problems);
    matrix
        .entries()
        .iter()
        .filter(|entry| !set.contains_key(&entry.key))
        .filter_map(|entry| axis(entry, problems))
        .collect()
}

fn axis(entry: &Entry, problems: &mut Vec<Problem>) -> Option<Axis> {
    // a value that is not a list is reported already
    let Value::List(items) = &entry.node.value else {
        return None;
    };
    if items.is_empty() {
        problems.push(
            Problem::at(entry.at, format!("the axis `{}` has no value", entry.key))
                .help("name at least one, or leave the axis out"),
        );
        return None;
    }
    let mut values: Vec<Raw> = Vec::new();
    let mut texts = HashSet::new();
    for item in items {
        let Value::Scalar(Text { text, .. }) = &item.value else {
            return None;
        };
        if !texts.insert(text) {
            problems.push(Problem::at(
                item.place,
                format!("the axis `{}` has the value {text:?} twice", entry.key),
            ));
        }
        values.push(Raw {
            text: text.clone(),
            place: Some(item.place),
        });
    }
    Some(Axis {
        name: entry.key.clone(),
        values,
    })
}

/// All combinations, the last axis changing fastest; one empty combination without any axis.
pub(crate) fn combinations(
    axes: &[Axis],
    matrix: Option<&Node>,
    problems: &mut Vec<Problem>,
) -> Vec<Vec<(String, Raw)>> {
    let count = axes
        .iter()
        .try_fold(1usize, |count, axis| count.checked_mul(axis.values.len()));
    if count.is_none_or(|count| count > CASES.max) {
        let shown = count.map_or_else(
            || "more cases than can be counted".to_owned(),
            |count| format!("{count} cases"),
        );
        let place = matrix.map(|node| node.place);
        problems.push(Problem {
            place,
            what: format!("the matrix has {shown}; {}", CASES.exceeded()),
            help: None,
        });
        // return one of them, so that the rest of the file is checked too
        return vec![
            axes.iter()
                .filter_map(|axis| Some((axis.name.clone(), axis.values.first()?.clone())))
                .collect(),
        ];
    }
    axes.iter().fold(vec![Vec::new()], |cases, axis| {
        let with = |case: &Vec<(String, Raw)>, value: &Raw| {
            case.iter()
                .cloned()
                .chain([(axis.name.clone(), value.clone())])
                .collect()
        };
        cases
            .iter()
            .flat_map(|case| axis.values.iter().map(move |value| with(case, value)))
            .collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_choice_names_pairs_that_a_case_has() {
        let case = [
            ("order".to_owned(), "serial".to_owned()),
            ("n".to_owned(), "3".to_owned()),
        ];
        for (text, wanted) in [
            ("order=serial", true),
            ("order=serial,n=5", false),
            ("order=serial n=3", true),
            ("nodes=3", false),
        ] {
            assert_eq!(
                text.parse::<Choice>().expect("a choice").holds(&case),
                wanted,
                "{text}"
            );
        }
        assert!("serial".parse::<Choice>().is_err() && " ".parse::<Choice>().is_err());
    }

    #[test]
    fn a_value_may_contain_commas_and_spaces() {
        let values = [
            "--v=5",
            "--v=5 --dry-run",
            "A=true",
            "A=true,B=false",
            "",
            " padded ",
        ];
        for chosen in values {
            let choice: Choice = format!("flags={chosen},n=3").parse().expect("a choice");
            for value in values {
                let case = [
                    ("flags".to_owned(), value.to_owned()),
                    ("n".to_owned(), "3".to_owned()),
                ];
                assert_eq!(
                    choice.holds(&case),
                    value == chosen,
                    "{choice} and {value:?}"
                );
            }
        }
    }
}
