//! Go's durations: `1h30m`, `1.5s`, `-2us`.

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

/// Nanoseconds.
///
/// # Errors
/// Why it is not a duration.
pub fn parse(text: &str) -> Result<i64, String> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let none = || format!("{text:?} is not a duration");
    if unsigned == "0" {
        return Ok(0);
    }
    if unsigned.is_empty() {
        return Err(none());
    }
    let (mut rest, mut sum) = (unsigned, 0_u64);
    while !rest.is_empty() {
        let end = rest
            .find(|c: char| !c.is_ascii_digit() && c != '.')
            .unwrap_or(rest.len());
        let (number, behind) = rest.split_at(end);
        if !number.bytes().any(|b| b.is_ascii_digit()) || number.matches('.').count() > 1 {
            return Err(none());
        }
        let end = behind
            .find(|c: char| c.is_ascii_digit() || c == '.')
            .unwrap_or(behind.len());
        let (unit, behind) = behind.split_at(end);
        if unit.is_empty() {
            return Err(format!("the duration {text:?} has no unit"));
        }
        let Some((_, factor)) = UNITS.iter().find(|(name, _)| *name == unit) else {
            return Err(format!(
                "{text:?} is not a duration: there is no unit {unit:?}"
            ));
        };
        sum = part(number, *factor)
            .and_then(|part| sum.checked_add(part))
            .ok_or_else(none)?;
        rest = behind;
    }
    let sum = i64::try_from(sum).map_err(|_| none())?;
    Ok(if text.starts_with('-') { -sum } else { sum })
}

/// `1.5` of a unit; digits below a nanosecond are ignored.
fn part(number: &str, factor: u64) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let whole: u64 = format!("0{whole}").parse().ok()?;
    // enough digits: a nanosecond of an hour has thirteen
    let fraction: u64 = format!("{fraction:0<18.18}").parse().ok()?;
    let factor = u128::from(factor);
    u64::try_from(u128::from(whole) * factor + u128::from(fraction) * factor / 10_u128.pow(18)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_are_what_go_reads() {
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
            assert_eq!(parse(text), Ok(nanoseconds), "{text}");
        }
        for (text, says) in [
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
            assert!(
                parse(text).expect_err(text).contains(says),
                "{text}: {:?}",
                parse(text)
            );
        }
    }

    proptest::proptest! {
        #![proptest_config(crate::sys::arbitrary::seeded())]

        #[test]
        fn a_duration_is_the_sum_of_its_parts(hours in 0..99_i64, seconds in 0..99_i64, nanos in 0..1_000_000_000_i64) {
            let expected = (hours * 3_600 + seconds) * 1_000_000_000 + nanos;
            assert_eq!(parse(&format!("{hours}h{seconds}.{nanos:09}s")), Ok(expected));
            assert_eq!(parse(&format!("-{nanos}ns{seconds}s{hours}h")), Ok(-expected));
        }
    }
}
