//! Scenarios derive versions from that of the build, such as its newest patch release. Between minor versions, those are no change.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use super::observation::{Observation, Subject};
use joinder_model::event::snapshot::Fields;

/// How many minor versions scenarios go back, and ahead.
const DISTANCES: RangeInclusive<i64> = -4..=1;

/// The subject's old and new document. In values that differ, `1.37` of a build of 1.38 becomes `1.$MINOR-1`.
pub(super) fn align_minor_versions<'a>(
    subject: &Subject,
    old: &'a Observation,
    new: &'a Observation,
) -> [Option<Cow<'a, Fields>>; 2] {
    match (old.document(subject), new.document(subject)) {
        (Some(before), Some(after)) if old.minor != new.minor && before != after => [
            Some(Cow::Owned(make_relative(before, old.minor, after))),
            Some(Cow::Owned(make_relative(after, new.minor, before))),
        ],
        (before, after) => [before, after].map(|document| document.map(Cow::Borrowed)),
    }
}

fn make_relative(document: &Fields, minor: u64, other: &Fields) -> Fields {
    let mut relative = document.clone();
    for (path, values) in &mut relative {
        let unchanged = other.get(path).map_or(&[][..], Vec::as_slice);
        for value in values.iter_mut().filter(|value| !unchanged.contains(value)) {
            *value = replace_versions(value, minor);
        }
    }
    relative
}

fn replace_versions(text: &str, minor: u64) -> String {
    let is_separator = |c: char| !c.is_ascii_digit() && c != '.';
    let pieces = text.split_inclusive(is_separator);
    pieces
        .map(|piece| replace_version(piece, minor).unwrap_or_else(|| piece.to_owned()))
        .collect()
}

/// `None` unless the text begins with a version near that of the build.
fn replace_version(text: &str, minor: u64) -> Option<String> {
    let number = text.strip_prefix("1.")?;
    let rest = number.trim_start_matches(|c: char| c.is_ascii_digit());
    let own_minor: u64 = number[..number.len() - rest.len()].parse().ok()?;

    match own_minor.checked_signed_diff(minor)? {
        0 => Some(format!("1.$MINOR{rest}")),
        distance if DISTANCES.contains(&distance) => Some(format!("1.$MINOR{distance:+}{rest}")),
        _ => None,
    }
}
