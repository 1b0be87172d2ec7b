//! The example workflows in `workflows/`, which are part of the program, so that `joinder run join/parallel` works in any folder.

use std::path::Path;

use super::file::suggestion;
use crate::sys::packed::{Packed, packed};

const PACKED: Packed = packed!("examples");

/// All examples, sorted: the name, such as `join/parallel`, and the text.
pub(crate) fn examples() -> Vec<(String, String)> {
    let all = PACKED.text().unwrap_or_default();
    let parts: Vec<&str> = all.split_terminator('\0').collect();
    parts
        .chunks_exact(2)
        .map(|pair| (pair[0].to_owned(), pair[1].to_owned()))
        .collect()
}

/// The text of an example, or what to do instead.
pub(crate) fn example(name: &Path) -> Result<String, String> {
    let (name, all) = (name.to_string_lossy(), examples());
    let near = suggestion(&name, all.iter().map(|(name, _)| name.as_str())).map(str::to_owned);
    let found = all.into_iter().find(|(own, _)| *own == name);
    found.map(|(_, text)| text).ok_or_else(|| match near {
        Some(near) => format!("did you mean the example {near}?"),
        None => "`joinder get workflows` lists the examples that need no file".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_example_is_found_by_its_name_and_a_typo_gets_the_right_one() {
        let text = example(Path::new("join/parallel")).expect("there");
        assert!(
            include_str!("../../workflows/join/parallel.yaml").ends_with(&text)
                && text.contains("\nversion: 2\n"),
            "{text}"
        );
        // a file that is missing must not be replaced silently
        assert_eq!(
            example(Path::new("join/parallel.yaml")),
            Err("did you mean the example join/parallel?".into())
        );
        assert_eq!(
            example(Path::new("join/paralel")),
            Err("did you mean the example join/parallel?".into())
        );
        assert!(
            example(Path::new("my.yaml"))
                .expect_err("none")
                .contains("get workflows")
        );
    }
}
