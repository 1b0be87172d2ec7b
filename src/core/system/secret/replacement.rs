//! The text that stands in place of a secret.

use std::ops::Range;

/// Replaces a secret.
pub const MASK: &str = "[redacted]";

/// Replaces these ranges of a text. Those that overlap get one mask.
pub(super) fn mask_ranges(text: &str, mut secrets: Vec<Range<usize>>) -> String {
    secrets.sort_by_key(|secret| secret.start);

    let mut masked = String::with_capacity(text.len());
    let mut copied_up_to = 0;
    for secret in secrets {
        if secret.start >= copied_up_to {
            masked.push_str(&text[copied_up_to..secret.start]);
            masked.push_str(MASK);
        }
        copied_up_to = copied_up_to.max(secret.end);
    }
    masked + &text[copied_up_to..]
}

/// Converts a range within a slice that begins at `offset` of a text into a range within that text.
pub(super) fn shift_range(range: Range<usize>, offset: usize) -> Range<usize> {
    offset + range.start..offset + range.end
}
