//! An assertion that several test programs include by its path.

/// Asserts that `text` contains `part`, and shows the whole text if it does not.
#[track_caller]
pub(crate) fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}
