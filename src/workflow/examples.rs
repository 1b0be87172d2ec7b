//! The example workflows in `workflows/`, which are part of the program, so that `joinder run join/parallel` works in any folder.

use std::path::Path;

use super::file::closest_name;
use crate::sys::packed::{Packed, packed};

/// Names and texts in turn, each ended by a zero byte.
const PACKED_EXAMPLES: Packed = packed!("examples");

/// All examples, sorted: the name, such as `join/parallel`, and the text.
pub(crate) fn list_examples() -> Vec<(String, String)> {
    let unpacked = PACKED_EXAMPLES.text().unwrap_or_default();
    let mut parts = unpacked.split_terminator('\0');

    let mut examples = Vec::new();
    while let Some(name) = parts.next()
        && let Some(text) = parts.next()
    {
        examples.push((name.to_owned(), text.to_owned()));
    }
    examples
}

/// The text of an example, or what to do instead.
pub(crate) fn find_example(path: &Path) -> Result<String, String> {
    let requested = path.to_string_lossy();
    let examples = list_examples();
    if let Some((_, text)) = examples.iter().find(|(name, _)| *name == requested) {
        return Ok(text.clone());
    }

    let names = examples.iter().map(|(name, _)| name.as_str());
    match closest_name(&requested, names) {
        Some(name) => Err(format!("did you mean the example {name}?")),
        None => Err("`joinder get workflows` lists the examples that need no file".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_example_is_found_by_its_name_and_a_typo_gets_the_right_one() {
        let text = find_example(Path::new("join/parallel")).expect("there");
        assert!(
            include_str!("../../workflows/join/parallel.yaml").ends_with(&text)
                && text.contains("\nversion: 2\n"),
            "{text}"
        );
        // a file that is missing must not be replaced silently
        assert_eq!(
            find_example(Path::new("join/parallel.yaml")),
            Err("did you mean the example join/parallel?".into())
        );
        assert_eq!(
            find_example(Path::new("join/paralel")),
            Err("did you mean the example join/parallel?".into())
        );
        assert!(
            find_example(Path::new("my.yaml"))
                .expect_err("none")
                .contains("get workflows")
        );
    }
}
