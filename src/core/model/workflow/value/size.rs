//! Numbers of bytes, as people and Kubernetes write them.

use std::fmt;
use std::str::FromStr;

use super::{Comparable, as_text};
use joinder_system::size::{BINARY_PREFIXES, human_size};

/// A size with its unit: `512B`, `300Mi`, `1.5GiB`, `2GB`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Size(pub u64);

impl Size {
    pub fn bytes(self) -> u64 {
        self.0
    }
}

const DECIMAL_PREFIXES: [(&str, u64); 5] = [
    ("T", 1_000_000_000_000),
    ("G", 1_000_000_000),
    ("M", 1_000_000),
    ("K", 1_000),
    ("k", 1_000),
];

/// With more decimal places, the arithmetic could overflow; they would not change a byte.
const MAX_DECIMAL_PLACES: usize = 15;

/// Why a text is not a size.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SizeError {
    /// Only a number.
    #[error("the size {0:?} has no unit\nhelp: write it with its unit, as in 512B, 300Mi or 2GB")]
    NoUnit(String),
    /// A comma separates decimals in some languages, and thousands in others.
    #[error(
        "the size {0:?} has a comma, which can mean two things\nhelp: write it as in 1500Mi or 1.5Gi"
    )]
    Comma(String),
    /// `m` is a thousandth in Kubernetes, and `b` a bit.
    #[error(
        "the size {0:?} has no known unit\nhelp: sizes are in bytes, not bits, and letter case matters: write 512B, 300MiB or 2GB"
    )]
    Unit(String),
    /// No number at the start.
    #[error("{0:?} is not a size\nhelp: write it with its unit, as in 512B, 300Mi or 2GB")]
    Number(String),
    /// More than 64 bits hold.
    #[error("the size {0:?} is more than any machine has")]
    TooLarge(String),
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&human_size(self.bytes()))
    }
}

impl FromStr for Size {
    type Err = SizeError;

    /// Reads a decimal number with a unit, such as `1.5Gi` or `300MB`. A fraction of a byte is rounded up, as Kubernetes does.
    fn from_str(text: &str) -> Result<Self, SizeError> {
        let original = text.to_owned();
        if text.contains(',') {
            return Err(SizeError::Comma(original));
        }

        let (number, unit) = split_number_and_unit(text);
        let Some(amount) = Fraction::parse_decimal(number) else {
            return Err(SizeError::Number(original));
        };
        if unit.is_empty() && amount.numerator == 0 {
            return Ok(Self(0));
        }
        if unit.is_empty() {
            return Err(SizeError::NoUnit(original));
        }
        let Some(factor) = bytes_per_unit(unit.trim_start()) else {
            return Err(SizeError::Unit(original));
        };

        match amount.multiply_rounding_up(factor) {
            Some(bytes) => Ok(Self(bytes)),
            None => Err(SizeError::TooLarge(original)),
        }
    }
}

/// Splits `+1.5Gi` into `1.5` and `Gi`.
fn split_number_and_unit(text: &str) -> (&str, &str) {
    let trimmed = text.trim().trim_start_matches('+');
    let unit_start = trimmed.find(|c: char| !c.is_ascii_digit() && c != '.');
    trimmed.split_at(unit_start.unwrap_or(trimmed.len()))
}

struct Fraction {
    numerator: u128,
    denominator: u128,
}

impl Fraction {
    /// Reads a decimal number exactly: `1.25` gives 125/100.
    fn parse_decimal(number: &str) -> Option<Self> {
        let (integer, places) = number.split_once('.').unwrap_or((number, ""));
        if places.len() > MAX_DECIMAL_PLACES {
            return None;
        }

        let place_count = u32::try_from(places.len()).ok()?;
        Some(Self {
            numerator: format!("{integer}{places}").parse().ok()?,
            denominator: 10_u128.pow(place_count),
        })
    }

    /// Returns `None` if the result does not fit into 64 bits.
    fn multiply_rounding_up(&self, factor: u64) -> Option<u64> {
        let product = self.numerator.checked_mul(factor.into())?;
        u64::try_from(product.div_ceil(self.denominator)).ok()
    }
}

/// The bytes in a unit such as `B`, `Mi`, `MiB` or `GB`; `None` for an unknown one.
fn bytes_per_unit(unit: &str) -> Option<u64> {
    if unit == "B" {
        return Some(1);
    }
    let prefix = unit.strip_suffix('B').unwrap_or(unit);
    BINARY_PREFIXES
        .into_iter()
        .chain(DECIMAL_PREFIXES)
        .find(|(known, _)| *known == prefix)
        .map(|(_, factor)| factor)
}

as_text!(
    Size,
    r"^[0-9]*\.?[0-9]+\s*(B|([KMGT]i|[kKMGT])B?)$",
    "A number of bytes with its unit: 512B, 300Mi, 1.5GiB, 2GB"
);

impl Comparable for Size {
    const DESCRIPTION: &str = "a size such as 300MiB";
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn sizes_are_read_and_displayed_with_their_unit() {
        for (text, bytes, displayed) in [
            ("0B", 0, "0B"),
            ("512B", 512, "512B"),
            ("300MiB", 300 << 20, "300MiB"),
            ("2GB", 2_000_000_000, "1.8GiB"),
            ("1 KiB", 1024, "1KiB"),
            ("100Mi", 100 << 20, "100MiB"),
            ("1G", 1_000_000_000, "953.6MiB"),
            ("20000KB", 20_000_000, "19.0MiB"),
            ("0.5GiB", 512 << 20, "512MiB"),
            ("0.1Ki", 103, "103B"),
        ] {
            assert_eq!(text.parse(), Ok(Size(bytes)), "{text}");
            assert_eq!(Size(bytes).to_string(), displayed);
        }
    }

    #[test]
    fn a_refusal_names_its_cause() {
        for (text, cause) in [
            ("300", "has no unit"),
            ("1,500Mi", "has a comma"),
            ("100m", "no known unit"),
            ("100Mb", "no known unit"),
            ("3 bytes", "no known unit"),
            ("", "is not a size"),
            ("MiB", "is not a size"),
            ("-1B", "is not a size"),
            ("1.2.3Gi", "is not a size"),
            ("99999999999TiB", "more than any machine has"),
        ] {
            let error = text.parse::<Size>().expect_err(text).to_string();
            assert!(error.contains(cause), "{error}");
        }
    }

    proptest! {
        #![proptest_config(joinder_system::arbitrary::seeded())]

        #[test]
        fn a_displayed_size_reads_as_at_most_a_tenth_less(bytes: u64) {
            let read: Size = Size(bytes).to_string().parse().expect("a size");
            prop_assert!(read.bytes() <= bytes && bytes - read.bytes() <= bytes / 10);
        }

        #[test]
        fn kubernetes_units_mean_the_same_as_those_with_b(number in "[0-9]{1,30}(\\.[0-9]{1,20})?", prefix in "[KMGT]i?") {
            prop_assert_eq!(format!("{number}{prefix}").parse::<Size>().ok(), format!("{number}{prefix}B").parse().ok());
        }
    }
}
