//! The cases of a matrix, and the selection of some of them.

use std::collections::{BTreeMap, HashSet};
use std::fmt;
use std::str::FromStr;

use super::RawText;
use crate::workflow::file::{MapEntry, Problem, YamlNode, YamlValue, decode};
use crate::workflow::limits::CASES_LIMIT;
use crate::workflow::{OrderedMap, Scalar};

/// What may stand between two pairs of a [`Choice`].
const SEPARATORS: [char; 2] = [',', ' '];

/// Values of some axes that select cases, such as `order=parallel,n=3`; the argument of `--case`.
///
/// A value may itself contain separators, so the text can only be split by someone who knows the values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CaseFilter(String);

impl CaseFilter {
    /// The choice of exactly these values.
    pub fn from_pairs(pairs: &[(String, String)]) -> Self {
        let parts: Vec<String> = pairs
            .iter()
            .map(|(axis, value)| format!("{axis}={value}"))
            .collect();
        Self(parts.join(" "))
    }

    /// Whether a case has all these values.
    pub fn matches(&self, case: &[(String, String)]) -> bool {
        let case: Vec<(&str, &str)> = case
            .iter()
            .map(|(axis, value)| (axis.as_str(), value.as_str()))
            .collect();
        self.split_pairs(&case)
            .iter()
            .all(|pair| case.contains(pair))
    }

    /// Splits it into axes and values. A value is the longest known one of its axis, or else ends at the next separator.
    pub fn split_pairs(&self, known: &[(&str, &str)]) -> Vec<(&str, &str)> {
        let mut pairs = Vec::new();
        let mut rest = self.0.trim_start_matches(SEPARATORS);

        while !rest.is_empty() {
            let (axis, after_axis) = rest.split_once('=').unwrap_or((rest, ""));
            let (value, after_value) = after_axis.split_at(value_length(after_axis, axis, known));
            pairs.push((axis, value));
            rest = after_value.trim_start_matches(SEPARATORS);
        }
        pairs
    }
}

/// The length of the value of `axis` that `text` begins with.
fn value_length(text: &str, axis: &str, known: &[(&str, &str)]) -> usize {
    let longest_known = known
        .iter()
        .filter(|(known_axis, value)| *known_axis == axis && begins_with_value(text, value))
        .map(|(_, value)| value.len())
        .max();
    longest_known.unwrap_or_else(|| text.find(SEPARATORS).unwrap_or(text.len()))
}

fn begins_with_value(text: &str, value: &str) -> bool {
    text.strip_prefix(value)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(SEPARATORS))
}

impl FromStr for CaseFilter {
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

impl fmt::Display for CaseFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// An axis of the matrix: a name with its values.
#[derive(Clone, Debug)]
pub(crate) struct Axis {
    name: String,
    values: Vec<RawText>,
}

/// The axes of a matrix, except those set by `--var`.
pub(crate) fn read_axes(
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

fn read_axis(entry: &MapEntry, problems: &mut Vec<Problem>) -> Option<Axis> {
    let name = &entry.key;
    // a value that is not a list is reported already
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
type Combination = Vec<(String, RawText)>;

/// All combinations, the last axis changing fastest; one empty combination without any axis.
pub(crate) fn combine_axes(
    axes: &[Axis],
    matrix: Option<&YamlNode>,
    problems: &mut Vec<Problem>,
) -> Vec<Combination> {
    if let Some(excess) = describe_too_many_cases(axes) {
        problems.push(Problem {
            position: matrix.map(|node| node.position),
            message: format!(
                "the matrix has {excess}; {}",
                CASES_LIMIT.exceeded_message()
            ),
            help: None,
        });
        // return one of them, so that the rest of the file is checked too
        return vec![first_combination(axes)];
    }

    let mut combinations = vec![Combination::new()];
    for axis in axes {
        combinations = extend_with_axis(&combinations, axis);
    }
    combinations
}

/// `None` if the number of cases is within the limit.
fn describe_too_many_cases(axes: &[Axis]) -> Option<String> {
    let count = axes
        .iter()
        .map(|axis| axis.values.len())
        .try_fold(1, usize::checked_mul);
    match count {
        Some(count) if count <= CASES_LIMIT.max => None,
        Some(count) => Some(format!("{count} cases")),
        None => Some("more cases than can be counted".to_owned()),
    }
}

fn first_combination(axes: &[Axis]) -> Combination {
    axes.iter()
        .filter_map(|axis| Some((axis.name.clone(), axis.values.first()?.clone())))
        .collect()
}

fn extend_with_axis(combinations: &[Combination], axis: &Axis) -> Vec<Combination> {
    let mut extended = Vec::new();
    for combination in combinations {
        for value in &axis.values {
            let mut longer = combination.clone();
            longer.push((axis.name.clone(), value.clone()));
            extended.push(longer);
        }
    }
    extended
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
