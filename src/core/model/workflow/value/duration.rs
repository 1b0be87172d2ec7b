//! Durations. Numbers without a unit are refused: `20` could mean anything.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::{Comparable, ErrorWithHelp, as_text};
use joinder_system::clock::human_duration;

const UNIT_HELP: &str = "write it with its unit, as in 500ms, 20s, 5m or 1h30m";

/// A duration with its unit: `500ms`, `20s`, `5m`, `1h30m`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DurationSpec(pub Duration);

impl DurationSpec {
    pub fn duration(self) -> Duration {
        self.0
    }
}

impl fmt::Display for DurationSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&human_duration(self.0))
    }
}

/// Why a text is not a duration. Each variant has that text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}\nhelp: {}", self.message(), self.help())]
pub enum DurationError {
    NoUnit(String),
    AmbiguousComma(String),
    Malformed(String),
    Negative(String),
}

impl ErrorWithHelp for DurationError {
    fn message(&self) -> String {
        match self {
            Self::NoUnit(text) => format!("the duration {text:?} has no unit"),
            Self::AmbiguousComma(text) => {
                format!("the duration {text:?} has a comma, which can mean two things")
            }
            Self::Malformed(text) => format!("{text:?} is not a duration"),
            Self::Negative(text) => format!("the duration {text:?} is negative"),
        }
    }

    fn help(&self) -> String {
        match self {
            Self::AmbiguousComma(_) => "write it as in 1500ms or 1.5s".to_owned(),
            Self::Malformed(text) if is_in_days(text) => {
                "the largest unit is the hour, as in 24h".to_owned()
            }
            Self::NoUnit(_) | Self::Malformed(_) | Self::Negative(_) => UNIT_HELP.to_owned(),
        }
    }
}

fn is_in_days(text: &str) -> bool {
    text.strip_suffix('d')
        .is_some_and(|number| number.parse::<f64>().is_ok())
}

impl FromStr for DurationSpec {
    type Err = DurationError;

    fn from_str(text: &str) -> Result<Self, DurationError> {
        let is_bare_number = text.parse::<f64>().is_ok_and(f64::is_finite);
        if is_bare_number {
            return Err(DurationError::NoUnit(text.to_owned()));
        }
        if has_ambiguous_comma(text) {
            return Err(DurationError::AmbiguousComma(text.to_owned()));
        }

        let Ok(signed) = text.parse::<jiff::SignedDuration>() else {
            return Err(DurationError::Malformed(text.to_owned()));
        };
        let Ok(duration) = Duration::try_from(signed) else {
            return Err(DurationError::Negative(text.to_owned()));
        };
        Ok(Self(duration))
    }
}

/// Returns whether the text has a comma that follows a digit and is followed by three digits, as in `1,500`. Such a
/// comma separates thousands in some languages, and decimals in others.
fn has_ambiguous_comma(text: &str) -> bool {
    let mut windows = text.as_bytes().windows("1,500".len());
    windows.any(|window| {
        matches!(
            window,
            [b'0'..=b'9', b',', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9']
        )
    })
}

as_text!(
    DurationSpec as "Span",
    r"^\s*([0-9.]+\s*[a-zµ]+\s*)+$",
    "A length of time with its unit: 500ms, 20s, 5m, 1h30m"
);

impl Comparable for DurationSpec {
    const DESCRIPTION: &str = "a duration such as 20s";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_is_required() {
        for (text, ms) in [
            ("500ms", 500),
            ("20s", 20_000),
            ("5m", 300_000),
            ("1h30m", 5_400_000),
            ("1m30s", 90_000),
        ] {
            assert_eq!(
                text.parse(),
                Ok(DurationSpec(Duration::from_millis(ms))),
                "{text}"
            );
        }
        for text in ["20", "1.5", "", "soon", "-5s"] {
            assert!(text.parse::<DurationSpec>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_comma_before_three_digits_may_separate_thousands() {
        for text in ["1,500ms", "1,000s", "1m 12,345ms"] {
            let error = text.parse::<DurationSpec>().expect_err(text);
            assert!(error.to_string().contains("comma"), "{error}");
        }
        for (text, ms) in [("1,5s", 1_500), ("1m, 500ms", 60_500)] {
            assert_eq!(
                text.parse(),
                Ok(DurationSpec(Duration::from_millis(ms))),
                "{text}"
            );
        }
    }

    proptest::proptest! {
        #![proptest_config(joinder_system::arbitrary::seeded())]

        #[test]
        fn a_duration_is_the_sum_of_its_parts(
            hours in 0..99_u64,
            minutes in 0..99_u64,
            millis in 0..99_999_u64,
        ) {
            let expected = Duration::from_hours(hours)
                + Duration::from_mins(minutes)
                + Duration::from_millis(millis);
            assert_eq!(format!("{hours}h{minutes}m{millis}ms").parse(), Ok(DurationSpec(expected)));
            let with_fraction = format!("{hours}h {minutes}m {}.{:03}s", millis / 1000, millis % 1000);
            assert_eq!(with_fraction.parse(), Ok(DurationSpec(expected)));
        }

        #[test]
        fn a_displayed_duration_reads_as_less_than_a_second_from_it(millis in 0..10_000_000_u64) {
            let duration = Duration::from_millis(millis);
            let read: DurationSpec = DurationSpec(duration).to_string().parse().expect("a duration");
            assert!(read.duration().abs_diff(duration) < Duration::from_secs(1));
        }

        #[test]
        fn a_duration_with_grouped_digits_or_without_a_unit_is_refused(text in "[0-9]{1,3}(,[0-9]{3})+(ms|s|m)|[0-9]{1,9}(\\.[0-9]+)?") {
            assert!(text.parse::<DurationSpec>().is_err());
        }
    }
}
