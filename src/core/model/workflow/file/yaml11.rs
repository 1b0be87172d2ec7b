//! The types of unquoted scalars in YAML 1.1 as read by kinder's Go library, and the texts it makes of them.

/// An unquoted scalar.
#[derive(Clone, Debug, PartialEq)]
pub enum PlainScalar {
    Null,
    Bool(bool),
    /// Any number that fits into 64 bits, signed or unsigned.
    Int(i128),
    Float(f64),
    Text,
}

/// The type and value of a scalar without quotes, by the rules of YAML 1.1 as kinder's Go library applies them.
pub fn classify_plain_scalar(text: &str) -> PlainScalar {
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
    for (index, _) in text.match_indices('_') {
        let follows_digit = text[..index].ends_with(|c: char| c.is_ascii_digit());
        let precedes_digit = text[index + 1..].starts_with(|c: char| c.is_ascii_digit());
        if !follows_digit || !precedes_digit {
            return false;
        }
    }
    true
}

/// Reads a number as Go's YAML library does, or returns `None` if that library takes it for a text. Underscores are ignored, as in
/// `1_000`. An integer that is too large for 64 bits becomes a float.
fn parse_number(text: &str) -> Option<PlainScalar> {
    let without_underscores = text.replace('_', "");
    match text.chars().next()? {
        '0'..='9' | '+' | '-' => parse_integer_or_float(&without_underscores),
        // For a number such as `.5`, the library is stricter about underscores.
        '.' if has_underscores_only_between_digits(text) => {
            parse_float(&without_underscores).map(PlainScalar::Float)
        }
        _ => None,
    }
}

fn parse_integer_or_float(text: &str) -> Option<PlainScalar> {
    if let Some(integer) = parse_integer(text)
        && fits_64_bits(integer, text)
    {
        return Some(PlainScalar::Int(integer));
    }
    parse_float(text).map(PlainScalar::Float)
}

/// Returns whether Go can read `integer`, which is written as `text`, as an `int64` or a `uint64`. Go does not accept a
/// leading `+` for a `uint64`.
fn fits_64_bits(integer: i128, text: &str) -> bool {
    let fits_unsigned = u64::try_from(integer).is_ok() && !text.starts_with('+');
    fits_unsigned || i64::try_from(integer).is_ok()
}

/// Reads an integer with an optional sign as Go does, such as `-12` or `0xFF`.
fn parse_integer(text: &str) -> Option<i128> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let magnitude = parse_unsigned(&unsigned.to_ascii_lowercase())?;
    if text.starts_with('-') {
        Some(-magnitude)
    } else {
        Some(magnitude)
    }
}

/// Reads a number with the prefix `0x` as hexadecimal, with `0b` as binary, with `0o` or `0` as octal, and others as
/// decimal.
fn parse_unsigned(text: &str) -> Option<i128> {
    for (prefix, radix) in [("0x", 16), ("0o", 8), ("0b", 2)] {
        if let Some(digits) = text.strip_prefix(prefix) {
            return parse_digits(digits, radix);
        }
    }
    let radix = if text.starts_with('0') { 8 } else { 10 };
    parse_digits(text, radix)
}

fn parse_digits(digits: &str, radix: u32) -> Option<i128> {
    // `from_str_radix` alone would accept a sign, as in `0x-1`.
    if !digits.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return None;
    }
    i128::from_str_radix(digits, radix).ok()
}

/// Parses a finite float. Returns `None` for a number that is too large, and for Rust's `inf` and `nan`, because YAML
/// reads those as texts.
fn parse_float(text: &str) -> Option<f64> {
    text.parse::<f64>().ok().filter(|value| value.is_finite())
}

/// The text that kinder gets when a scalar without quotes is read into a string field. Go's YAML library gives it a type first and
/// then formats it again, so that `yes` becomes `true`, and `1.30` becomes `1.3`.
pub fn yaml11_text(text: &str) -> String {
    match classify_plain_scalar(text) {
        PlainScalar::Null => String::new(),
        PlainScalar::Bool(value) => value.to_string(),
        PlainScalar::Int(value) => value.to_string(),
        PlainScalar::Float(value) => format_as_go_float(value),
        PlainScalar::Text => text.to_owned(),
    }
}

/// Converts a map key without quotes as the Go library does with which kinder reads YAML: `yes` becomes `true`, and
/// `0x10` becomes `16`. Returns `None` for the keys that the library refuses.
pub fn yaml11_key(scalar: &str) -> Option<String> {
    match classify_plain_scalar(scalar) {
        PlainScalar::Int(value) if value > i128::from(i64::MAX) => None,
        PlainScalar::Null => None,
        // As keys, NaN and the infinities get YAML's spelling. All other keys are converted like values.
        PlainScalar::Float(value) if value.is_nan() => Some(".nan".into()),
        // The library formats floats with 32 bits, so a number such as `1e39` is infinite too.
        PlainScalar::Float(value) if round_to_f32(value) == f32::INFINITY => Some(".inf".into()),
        PlainScalar::Float(value) if round_to_f32(value) == f32::NEG_INFINITY => {
            Some("-.inf".into())
        }
        _ => Some(yaml11_text(scalar)),
    }
}

/// Go's YAML library rounds floats to 32 bits before it formats them, which makes very large numbers infinite.
#[expect(clippy::cast_possible_truncation, reason = "as the library does")]
fn round_to_f32(value: f64) -> f32 {
    value as f32
}

/// Formats a number as kinder's Go library does: rounded to a 32-bit float, and with the fewest digits that identify
/// that float.
fn format_as_go_float(value: f64) -> String {
    match round_to_f32(value) {
        f32::INFINITY => "+Inf".into(),
        f32::NEG_INFINITY => "-Inf".into(),
        rounded if rounded.is_nan() => "NaN".into(),
        rounded => format_finite_float(rounded),
    }
}

/// Formats a number as Go's `%g` does. From 1e-4 to below 1e6 it has no exponent: `0.00012`. Otherwise the exponent has
/// a sign and at least two digits: `1.2e-05`.
fn format_finite_float(value: f32) -> String {
    let scientific = format!("{value:e}");
    let (mantissa, exponent_text) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent_text.parse().unwrap_or(0);

    if (-4..6).contains(&exponent) {
        return value.to_string();
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{mantissa}e{sign}{:02}", exponent.abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each line has a scalar as written, the value of a var set to it, and the name of a var named by it. Created with the
    /// YAML library that kinder uses.
    const TABLE: &str = include_str!("../../../../../tests/data/kinder/scalars.tsv");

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
