//! Parts of a line that disappear together with their separator if they are empty.

use joinder_model::text::style::surround_nonempty;

pub(super) fn prefix_unless_empty(prefix: &str, text: &str) -> String {
    surround_nonempty(prefix, text, "")
}

pub(super) fn suffix_unless_empty(text: &str, suffix: &str) -> String {
    surround_nonempty("", text, suffix)
}
