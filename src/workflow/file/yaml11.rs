//! The types of unquoted scalars in YAML 1.1 as read by kinder's Go library, and the texts it makes of them.

/// An unquoted scalar.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum PlainScalar {
    Null,
    Bool(bool),
    /// Any number that fits into 64 bits, signed or unsigned.
    Int(i128),
    Float(f64),
    Text,
}

/// The type of an unquoted scalar.
pub(crate) fn classify_plain_scalar(text: &str) -> PlainScalar {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => PlainScalar::Null,
        "y" | "Y" | "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => {
            PlainScalar::Bool(true)
        }
        "n" | "N" | "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => {
            PlainScalar::Bool(false)
        }
        ".nan" | ".NaN" | ".NAN" => PlainScalar::Float(f64::NAN),
        ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF" => PlainScalar::Float(f64::INFINITY),
        "-.inf" | "-.Inf" | "-.INF" => PlainScalar::Float(f64::NEG_INFINITY),
        _ => parse_number(text).unwrap_or(PlainScalar::Text),
    }
}

fn has_underscores_only_between_digits(text: &str) -> bool {
    text.match_indices('_').all(|(index, _)| {
        text[..index].ends_with(|c: char| c.is_ascii_digit())
            && text[index + 1..].starts_with(|c: char| c.is_ascii_digit())
    })
}

fn parse_number(text: &str) -> Option<PlainScalar> {
    let digits = text.replace('_', "");
    match text.as_bytes().first()? {
        b'0'..=b'9' | b'+' | b'-' => match parse_integer(&digits) {
            Some(integer) if fits_64_bits(integer, &digits) => Some(PlainScalar::Int(integer)),
            _ => parse_float(&digits).map(PlainScalar::Float),
        },
        // after a decimal point, `_` is only allowed between digits
        b'.' if has_underscores_only_between_digits(text) => {
            parse_float(&digits).map(PlainScalar::Float)
        }
        _ => None,
    }
}

/// Go only reads a number with a sign as a signed one.
fn fits_64_bits(integer: i128, text: &str) -> bool {
    let fits_unsigned = u64::try_from(integer).is_ok() && !text.starts_with('+');
    fits_unsigned || i64::try_from(integer).is_ok()
}

/// An integer with Go's prefixes: `0x`, `0o`, `0b`, and `0` for octal numbers.
fn parse_integer(text: &str) -> Option<i128> {
    let unsigned = text
        .strip_prefix(['-', '+'])
        .unwrap_or(text)
        .to_ascii_lowercase();
    let (radix, digits) = match unsigned.as_bytes() {
        [b'0', b'x', _, ..] => (16, &unsigned[2..]),
        [b'0', b'o', _, ..] => (8, &unsigned[2..]),
        [b'0', b'b', _, ..] => (2, &unsigned[2..]),
        [b'0', _, ..] => (8, &unsigned[1..]),
        _ => (10, unsigned.as_str()),
    };

    // Rust would accept another sign here
    if !digits.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return None;
    }

    let magnitude = i128::from_str_radix(digits, radix).ok()?;
    Some(if text.starts_with('-') {
        -magnitude
    } else {
        magnitude
    })
}

/// A number that is too large for a float is a text, and so are Rust's `inf` and `nan`.
fn parse_float(text: &str) -> Option<f64> {
    text.parse::<f64>().ok().filter(|value| value.is_finite())
}

/// The value of a text field: numbers are reformatted as Go writes them.
pub(crate) fn yaml11_text(text: &str) -> String {
    match classify_plain_scalar(text) {
        PlainScalar::Null => String::new(),
        PlainScalar::Bool(value) => value.to_string(),
        PlainScalar::Int(value) => value.to_string(),
        PlainScalar::Float(value) => format_as_go_float(value),
        PlainScalar::Text => text.to_owned(),
    }
}

/// The text of a key; `None` for values that cannot be keys: null, and numbers that need 64 bits.
pub(crate) fn yaml11_key(scalar: &str) -> Option<String> {
    match classify_plain_scalar(scalar) {
        // the library does not support keys beyond 63 bits
        PlainScalar::Int(value) if value > i128::from(i64::MAX) => None,
        PlainScalar::Null => None,
        PlainScalar::Float(value) if value.is_nan() => Some(".nan".into()),
        #[expect(clippy::cast_possible_truncation, reason = "as the library does")]
        PlainScalar::Float(value) if (value as f32).is_infinite() => {
            Some(if value > 0.0 { ".inf" } else { "-.inf" }.into())
        }
        _ => Some(yaml11_text(scalar)),
    }
}

/// Go's shortest form of a 32-bit float: with an exponent below 1e-4 and from 1e6 on.
#[expect(clippy::cast_possible_truncation, reason = "as the library does")]
fn format_as_go_float(value: f64) -> String {
    if value.is_nan() {
        return "NaN".into();
    }
    if value.is_infinite() || (value as f32).is_infinite() {
        return if value > 0.0 { "+Inf" } else { "-Inf" }.into();
    }
    choose_notation(&format!("{:e}", value as f32))
}

/// `1.2345e-5`: all significant digits and the exponent, as Go writes it.
fn choose_notation(scientific: &str) -> String {
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    if (-4..6).contains(&exponent) {
        return scientific
            .parse::<f64>()
            .map_or_else(|_| scientific.to_owned(), |value| value.to_string());
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{mantissa}e{sign}{:02}", exponent.abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each line has a scalar as written, the value of a var set to it, and the name of a var named by it. Created with the
    /// YAML library that kinder uses.
    const TABLE: &str = include_str!("../../../tests/data/kinder/scalars.tsv");

    #[test]
    fn scalars_are_what_kinders_library_makes_of_them() {
        let mut line_count = 0;
        for line in TABLE.lines().filter(|line| !line.starts_with('#')) {
            let [scalar, value, name] = line.split('\t').collect::<Vec<_>>()[..] else {
                panic!("{line:?}")
            };
            assert_eq!(yaml11_text(scalar), value, "value {scalar:?}");
            assert_eq!(
                yaml11_key(scalar).as_deref(),
                (name != "(refused)").then_some(name),
                "key {scalar:?}"
            );
            line_count += 1;
        }
        assert!(line_count > 100, "{line_count}");
    }
}
