//! The cases of a matrix, and the selection of some of them.

use std::collections::{BTreeMap, HashSet};
use std::fmt;
use std::str::FromStr;

use super::RawText;
use crate::workflow::file::{MapEntry, Problem, YamlNode, YamlValue, decode};
use crate::workflow::limits::{CASES_LIMIT, OVERHEAD_BYTES_PER_VALUE, PLANNED_SIZE_LIMIT};
use crate::workflow::{OrderedMap, Scalar};

/// What may stand between two pairs of a [`CaseFilter`].
const SEPARATORS: [char; 2] = [',', ' '];

/// An axis of a matrix with one value, such as `order=parallel`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AxisValue<'a> {
    pub axis: &'a str,
    pub value: &'a str,
}

/// Values of some axes that select cases, such as `order=parallel,n=3`; the argument of `--case`.
///
/// A value may itself contain separators, so the text can only be split by someone who knows the values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CaseFilter(String);

impl CaseFilter {
    /// The filter that selects exactly these values of the axes.
    pub fn from_pairs(pairs: &[(String, String)]) -> Self {
        let parts: Vec<String> = pairs
            .iter()
            .map(|(axis, value)| format!("{axis}={value}"))
            .collect();
        Self(parts.join(" "))
    }

    /// Whether a case, given as its value for each axis of the matrix, has all the values that this filter names.
    pub fn matches(&self, case: &[(String, String)]) -> bool {
        let case_pairs: Vec<AxisValue<'_>> = case
            .iter()
            .map(|(axis, value)| AxisValue { axis, value })
            .collect();
        let required_pairs = self.split_pairs(&case_pairs);
        required_pairs.iter().all(|pair| case_pairs.contains(pair))
    }

    /// Splits a filter such as `order=parallel,n=3` into pairs of axis and value.
    ///
    /// A value may itself contain commas and spaces, so the `known` pairs of axis and value decide where it ends: the
    /// longest known value that matches is taken. An unknown value ends at the next separator.
    pub fn split_pairs(&self, known: &[AxisValue<'_>]) -> Vec<AxisValue<'_>> {
        let mut pairs = Vec::new();
        let mut rest = self.0.trim_start_matches(SEPARATORS);

        while !rest.is_empty() {
            let (axis, after_axis) = rest.split_once('=').unwrap_or((rest, ""));
            let length = value_length(after_axis, axis, known);
            let (value, after_value) = after_axis.split_at(length);
            pairs.push(AxisValue { axis, value });
            rest = after_value.trim_start_matches(SEPARATORS);
        }
        pairs
    }
}

/// Returns the length of the value of `axis` at the start of `text`. This is the longest value of that axis among the
/// `known` pairs that `text` begins with. If no known value matches, the value extends to the next separator.
fn value_length(text: &str, axis: &str, known: &[AxisValue<'_>]) -> usize {
    let longest_known = known
        .iter()
        .filter(|pair| pair.axis == axis && begins_with_value(text, pair.value))
        .map(|pair| pair.value.len())
        .max();
    longest_known.unwrap_or_else(|| text.find(SEPARATORS).unwrap_or(text.len()))
}

fn begins_with_value(text: &str, value: &str) -> bool {
    text.strip_prefix(value)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(SEPARATORS))
}

/// Why a text is not an argument for `--case`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CaseFilterError {
    #[error("the choice is empty: write it as in order=parallel")]
    Empty,
    #[error("{0:?} is not AXIS=VALUE: write it as in order=parallel")]
    NotAPair(String),
}

impl FromStr for CaseFilter {
    type Err = CaseFilterError;

    /// Accepts a text that begins with `AXIS=`. The rest cannot be checked yet, since a value may itself contain separators.
    fn from_str(text: &str) -> Result<Self, CaseFilterError> {
        let Some(first_part) = text.split(SEPARATORS).find(|part| !part.is_empty()) else {
            // probably an unset shell variable: accepting it would select every case
            return Err(CaseFilterError::Empty);
        };
        if !first_part.contains('=') {
            return Err(CaseFilterError::NotAPair(first_part.to_owned()));
        }
        Ok(Self(text.to_owned()))
    }
}

impl fmt::Display for CaseFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// An axis of the matrix: a name with its values.
#[derive(Clone, Debug)]
pub struct Axis {
    name: String,
    /// Never empty.
    values: Vec<RawText>,
}

/// Reads the axes of a workflow's `matrix`, each a name with a list of values. Axes that `overrides` (from `--var`) fix to one value are
/// left out, and so are invalid ones, which are reported.
pub fn read_axes(
    matrix: Option<&YamlNode>,
    overrides: &BTreeMap<String, RawText>,
    problems: &mut Vec<Problem>,
) -> Vec<Axis> {
    let Some(matrix) = matrix else {
        return Vec::new();
    };

    // only to report values of the wrong type
    decode::<OrderedMap<Vec<Scalar>>>(matrix, problems);

    matrix
        .entries()
        .iter()
        .filter(|entry| !overrides.contains_key(&entry.key))
        .filter_map(|entry| read_axis(entry, problems))
        .collect()
}

/// Reads one entry of a workflow's `matrix`: a name with a list of values. `None` if it is not a non-empty list of scalars.
fn read_axis(entry: &MapEntry, problems: &mut Vec<Problem>) -> Option<Axis> {
    let name = &entry.key;
    // `read_axes` has already reported values of the wrong type, here and in the list.
    let YamlValue::List(items) = &entry.node.value else {
        return None;
    };
    if items.is_empty() {
        let problem = Problem::at(
            entry.key_position,
            format!("the axis `{name}` has no value"),
        );
        problems.push(problem.with_help("name at least one, or leave the axis out"));
        return None;
    }

    let mut values = Vec::new();
    let mut distinct = HashSet::new();
    for item in items {
        let text = &item.as_scalar()?.text;
        if !distinct.insert(text) {
            let message = format!("the axis `{name}` has the value {text:?} twice");
            problems.push(Problem::at(item.position, message));
        }
        values.push(RawText {
            text: text.clone(),
            position: Some(item.position),
        });
    }

    Some(Axis {
        name: name.clone(),
        values,
    })
}

/// One value of each axis, with the axis' name.
pub type Combination = Vec<(String, RawText)>;

/// Returns all combinations of one value from each axis of a workflow's matrix. The last axis changes fastest. Without any axis, there
/// is a single, empty combination.
///
/// If the combinations would exceed a limit, the result is empty, and an error that points at `matrix` is added to `problems`.
pub fn combine_axes(
    axes: &[Axis],
    matrix: Option<&YamlNode>,
    problems: &mut Vec<Problem>,
) -> Vec<Combination> {
    match count_combinations(axes) {
        Ok(count) => (0..count)
            .map(|index| combination_at(axes, index))
            .collect(),
        Err(error) => {
            problems.push(Problem {
                position: matrix.map(|node| node.position),
                exceeds_limit: true,
                ..Problem::without_position(error.to_string())
            });
            Vec::new()
        }
    }
}

/// The limit that the combinations of a matrix exceed.
#[derive(Debug, thiserror::Error)]
enum MatrixLimitError {
    #[error("the matrix has more cases than can be counted; {}", CASES_LIMIT.exceeded_message())]
    CountOverflows,
    #[error("the matrix has {count} cases; {}", CASES_LIMIT.exceeded_message())]
    TooManyCases { count: usize },
    #[error("{}", PLANNED_SIZE_LIMIT.exceeded_message())]
    TooMuchMemory,
}

/// Counts the combinations of one value from each axis. Fails if there are too many, or if they would take too much memory.
fn count_combinations(axes: &[Axis]) -> Result<usize, MatrixLimitError> {
    let mut count: usize = 1;
    for axis in axes {
        count = count
            .checked_mul(axis.values.len())
            .ok_or(MatrixLimitError::CountOverflows)?;
    }

    if count > CASES_LIMIT.max {
        return Err(MatrixLimitError::TooManyCases { count });
    }
    if estimate_bytes(axes, count) > PLANNED_SIZE_LIMIT.max {
        return Err(MatrixLimitError::TooMuchMemory);
    }
    Ok(count)
}

/// Estimates the memory that all combinations of these axes take. Each combination has its own copy of the name and of one value of
/// every axis.
fn estimate_bytes(axes: &[Axis], combination_count: usize) -> usize {
    let mut bytes = 0;
    for axis in axes {
        let copies_per_value = combination_count / axis.values.len();
        for value in &axis.values {
            let bytes_per_copy = axis.name.len() + value.text.len() + OVERHEAD_BYTES_PER_VALUE;
            bytes += copies_per_value * bytes_per_copy;
        }
    }
    bytes
}

/// Returns the combination of values with this `index`, where the last axis changes fastest. With the axes `[a, b]` and
/// `[x, y, z]`, the indexes 0 to 3 give `a x`, `a y`, `a z` and `b x`.
fn combination_at(axes: &[Axis], index: usize) -> Combination {
    let mut combination = Combination::new();
    let mut remaining_index = index;
    for axis in axes.iter().rev() {
        let value_count = axis.values.len();
        let value = &axis.values[remaining_index % value_count];
        combination.push((axis.name.clone(), value.clone()));
        remaining_index /= value_count;
    }

    combination.reverse();
    combination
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
        for (text, expected) in [
            ("order=serial", true),
            ("order=serial,n=5", false),
            ("order=serial n=3", true),
            ("nodes=3", false),
        ] {
            assert_eq!(
                text.parse::<CaseFilter>().expect("a choice").matches(&case),
                expected,
                "{text}"
            );
        }
        assert!("serial".parse::<CaseFilter>().is_err() && " ".parse::<CaseFilter>().is_err());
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
            let choice: CaseFilter = format!("flags={chosen},n=3").parse().expect("a choice");
            for value in values {
                let case = [
                    ("flags".to_owned(), value.to_owned()),
                    ("n".to_owned(), "3".to_owned()),
                ];
                assert_eq!(
                    choice.matches(&case),
                    value == chosen,
                    "{choice} and {value:?}"
                );
            }
        }
    }
}
