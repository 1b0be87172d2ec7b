//! Go's durations: `1h30m`, `1.5s`, `-2us`.

use thiserror::Error;

/// Units with their nanoseconds.
const UNITS: [(&str, u64); 8] = [
    ("ns", 1),
    ("us", 1_000),
    ("µs", 1_000),
    ("μs", 1_000),
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("m", 60 * 1_000_000_000),
    ("h", 3_600 * 1_000_000_000),
];

#[derive(Debug, Error, PartialEq, Eq)]
pub enum DurationError {
    #[error("{text:?} is not a duration")]
    Invalid { text: String },
    #[error("the duration {text:?} has no unit")]
    MissingUnit { text: String },
    #[error("{text:?} is not a duration: there is no unit {unit:?}")]
    UnknownUnit { text: String, unit: String },
}

impl DurationError {
    pub fn invalid(text: &str) -> Self {
        Self::Invalid {
            text: text.to_owned(),
        }
    }
}

/// Reads a duration as Go's `time.ParseDuration` does, and returns its nanoseconds. A duration is an optional sign and
/// one or more pairs of a number and a unit, such as `-1h30.5m`.
pub fn parse_go_duration(text: &str) -> Result<i64, DurationError> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let magnitude = match unsigned {
        "" => return Err(DurationError::invalid(text)),
        // Only zero needs no unit.
        "0" => 0,
        pairs => sum_pairs(pairs, text)?,
    };

    let nanoseconds = i64::try_from(magnitude).map_err(|_| DurationError::invalid(text))?;
    Ok(if text.starts_with('-') {
        -nanoseconds
    } else {
        nanoseconds
    })
}

/// Adds up the nanoseconds of `pairs` of a number and a unit, such as `1h30.5m`. `text` is the whole duration, for errors.
fn sum_pairs(pairs: &str, text: &str) -> Result<u64, DurationError> {
    let mut total: u64 = 0;
    let mut rest = pairs;

    while !rest.is_empty() {
        let (number, after_number) = split_prefix(rest, is_number_char);
        let (unit, after_unit) = split_prefix(after_number, |c| !is_number_char(c));

        let nanoseconds = pair_nanoseconds(number, unit, text)?;
        total = total
            .checked_add(nanoseconds)
            .ok_or_else(|| DurationError::invalid(text))?;
        rest = after_unit;
    }
    Ok(total)
}

/// Returns the nanoseconds in a `number` such as `30.5` of a `unit` such as `m`. `text` is the whole duration.
fn pair_nanoseconds(number: &str, unit: &str, text: &str) -> Result<u64, DurationError> {
    if !is_decimal_number(number) {
        return Err(DurationError::invalid(text));
    }

    let nanoseconds_per_unit = unit_nanoseconds(unit, text)?;
    to_nanoseconds(number, nanoseconds_per_unit).ok_or_else(|| DurationError::invalid(text))
}

fn split_prefix(text: &str, is_in_prefix: fn(char) -> bool) -> (&str, &str) {
    let end = text.find(|c| !is_in_prefix(c)).unwrap_or(text.len());
    text.split_at(end)
}

fn is_number_char(c: char) -> bool {
    c.is_ascii_digit() || c == '.'
}

fn is_decimal_number(number: &str) -> bool {
    number.contains(|c: char| c.is_ascii_digit()) && number.matches('.').count() <= 1
}

/// The nanoseconds in one `unit`. `text` is the whole duration, for errors.
fn unit_nanoseconds(unit: &str, text: &str) -> Result<u64, DurationError> {
    match UNITS.into_iter().find(|(name, _)| *name == unit) {
        Some((_, nanoseconds)) => Ok(nanoseconds),
        None if unit.is_empty() => Err(DurationError::MissingUnit {
            text: text.to_owned(),
        }),
        None => Err(DurationError::UnknownUnit {
            text: text.to_owned(),
            unit: unit.to_owned(),
        }),
    }
}

/// Multiplies a decimal `number` such as `1.5` by the nanoseconds of its unit, without using floating point.
/// Fractions of a nanosecond are dropped. Returns `None` if the result is too large.
fn to_nanoseconds(number: &str, unit_nanoseconds: u64) -> Option<u64> {
    // Further digits are worth far less than a nanosecond, and could overflow the arithmetic below.
    const MAX_FRACTION_DIGITS: usize = 18;

    let (integer_digits, fraction_digits) = number.split_once('.').unwrap_or((number, ""));
    // The leading zero is for numbers such as `.5`.
    let integer: u64 = format!("0{integer_digits}").parse().ok()?;

    // The fraction `.25` becomes 25 / 100.
    let mut numerator: u128 = 0;
    let mut denominator: u128 = 1;
    for digit in fraction_digits.chars().take(MAX_FRACTION_DIGITS) {
        numerator = numerator * 10 + u128::from(digit.to_digit(10)?);
        denominator *= 10;
    }

    let unit = u128::from(unit_nanoseconds);
    let total = u128::from(integer) * unit + numerator * unit / denominator;
    u64::try_from(total).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_what_go_reads() {
        for (text, nanoseconds) in [
            ("5m", 300_000_000_000),
            ("1h30m", 5_400_000_000_000),
            ("1.5s", 1_500_000_000),
            (".5s", 500_000_000),
            ("1.s", 1_000_000_000),
            ("100ms", 100_000_000),
            ("2us", 2_000),
            ("2µs", 2_000),
            ("7ns", 7),
            ("0", 0),
            ("-0", 0),
            ("+5s", 5_000_000_000),
            ("-5s", -5_000_000_000),
            ("1m1m", 120_000_000_000),
        ] {
            assert_eq!(parse_go_duration(text), Ok(nanoseconds), "{text}");
        }
    }

    #[test]
    fn what_go_refuses_is_explained() {
        for (text, expected) in [
            ("", "is not a duration"),
            ("5", "has no unit"),
            ("300", "has no unit"),
            ("5 m", "there is no unit"),
            ("5d", "there is no unit \"d\""),
            ("m", "is not a duration"),
            (".s", "is not a duration"),
            ("1.2.3s", "is not a duration"),
            ("9999999999h", "is not a duration"),
            ("five", "is not a duration"),
            ("--5s", "is not a duration"),
        ] {
            let error = parse_go_duration(text).expect_err(text).to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    proptest::proptest! {
        #![proptest_config(joinder_system::arbitrary::seeded())]

        #[test]
        fn a_duration_is_the_sum_of_its_parts(hours in 0..99_i64, seconds in 0..99_i64, nanos in 0..1_000_000_000_i64) {
            let expected = (hours * 3_600 + seconds) * 1_000_000_000 + nanos;
            assert_eq!(parse_go_duration(&format!("{hours}h{seconds}.{nanos:09}s")), Ok(expected));
            assert_eq!(parse_go_duration(&format!("-{nanos}ns{seconds}s{hours}h")), Ok(-expected));
        }
    }
}
