//! The lines of Go code that a branch has changed, from the output of `git diff`.

use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use joinder_system::input;

const MAX_FILE_SIZE: u64 = 256 << 20;
const ADVICE: &str = "write it with `git diff --merge-base BASE > FILE`";

#[derive(Debug, thiserror::Error)]
pub(crate) enum DiffFileError {
    #[error("cannot read the file of --diff, {}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("--diff {} has no changed line in the unified format; {ADVICE}", path.display())]
    NoChange { path: PathBuf },
    #[error("{}:{line}: this hunk is damaged or cut off; {ADVICE}", path.display())]
    DamagedHunk { path: PathBuf, line: usize },
    #[error("{}:{line}: this file is changed a second time, so the numbers of its lines are not those of the build; {ADVICE}", path.display())]
    SeveralCommits { path: PathBuf, line: usize },
}

/// The text of each line by its number in the new file.
pub(super) type Lines = BTreeMap<usize, String>;

/// By the path in the diff. Tests, comments and lone brackets are left out.
#[derive(Debug, Default)]
pub(crate) struct ChangedLines(pub(super) BTreeMap<String, Lines>);

impl ChangedLines {
    pub(crate) fn read(path: &Path) -> Result<Self, DiffFileError> {
        // A diff quotes files in any encoding.
        let mut bytes = Vec::new();
        input::open(path)
            .and_then(|file| file.take(MAX_FILE_SIZE).read_to_end(&mut bytes))
            .map_err(|source| DiffFileError::Read {
                path: path.to_owned(),
                source,
            })?;
        let text = input::replace_cr_line_ends(&String::from_utf8_lossy(&bytes));
        Self::parse(&console::strip_ansi_codes(&text), path)
    }

    pub(super) fn parse(text: &str, path: &Path) -> Result<Self, DiffFileError> {
        let path = path.to_owned();
        let mut files: BTreeMap<String, Lines> = BTreeMap::new();
        let mut file = None;
        let mut lines = (1..).zip(text.lines());
        while let Some((line, text)) = lines.next() {
            if let Some(name) = parse_file_header(text) {
                if is_program_code(name) && files.contains_key(name) {
                    return Err(DiffFileError::SeveralCommits { path, line });
                }
                file = Some(name);
            } else if let Some(name) = file
                && text.starts_with("@@ ")
            {
                let Some(changed) = parse_hunk(text, lines.by_ref().map(|(_, text)| text)) else {
                    return Err(DiffFileError::DamagedHunk { path, line });
                };
                files.entry(name.to_owned()).or_default().extend(changed);
            }
        }

        // A diff of renamed or binary files has no hunk.
        if files.is_empty() && (file.is_some() || !text.contains("diff --git ")) {
            return Err(DiffFileError::NoChange { path });
        }
        files.retain(|name, lines| is_program_code(name) && !lines.is_empty());
        Ok(Self(files))
    }
}

fn parse_file_header(line: &str) -> Option<&str> {
    let name = line.strip_prefix("+++ ")?.split('\t').next()?.trim_end();
    Some(name.strip_prefix("b/").unwrap_or(name))
}

fn is_program_code(path: &str) -> bool {
    path.strip_suffix(".go")
        .is_some_and(|stem| !stem.ends_with("_test"))
}

/// Takes the lines that the `header` announces. Code that was only removed counts as a change of the line after it.
fn parse_hunk<'a>(header: &str, mut body: impl Iterator<Item = &'a str>) -> Option<Lines> {
    let mut words = header.split(' ').skip(1);
    let (_, mut old_count) = parse_range(words.next()?.strip_prefix('-')?)?;
    let (start, new_count) = parse_range(words.next()?.strip_prefix('+')?)?;
    // An empty range is named after the line before it.
    let mut number = start.checked_add(usize::from(new_count == 0))?;
    let end = number.checked_add(new_count)?;

    let mut changed = Lines::new();
    while old_count > 0 || number < end {
        // Editors strip the space of an empty line.
        let (sign, code) = body.next()?.split_at_checked(1).unwrap_or((" ", ""));
        let code = code.trim();
        let is_code = !code.starts_with("//") && code.contains(char::is_alphanumeric);
        match sign {
            "+" if is_code => changed.insert(number, code.to_owned()),
            "-" if is_code => changed.insert(number, format!("(removed) {code}")),
            "+" | "-" | " " => None,
            "\\" => continue,
            _ => return None,
        };
        old_count = old_count.checked_sub(usize::from(sign != "+"))?;
        number = number.checked_add(usize::from(sign != "-"))?;
    }
    Some(changed)
}

/// `START,COUNT`, or `START` for one line.
fn parse_range(text: &str) -> Option<(usize, usize)> {
    let (start, count) = text.split_once(',').unwrap_or((text, "1"));
    Some((start.parse().ok()?, count.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIFF: &str = "--- a/x/a.go\n+++ b/x/a.go\n@@ -7,3 +7,5 @@ func f() {\n \tkeep()\n-\told()\n+\tnew()\n+\t// why\n+\t}\n\n@@ -20 +21,0 @@\n-\tgone()\n";

    fn parse(text: &str) -> Result<ChangedLines, DiffFileError> {
        ChangedLines::parse(text, Path::new("d"))
    }

    #[test]
    fn code_that_is_added_or_removed_counts_but_tests_and_comments_do_not() {
        let ChangedLines(files) =
            parse(&format!("{DIFF}{}", DIFF.replace("a.go", "a_test.go"))).unwrap();

        let lines = [(8, "new()".into()), (22, "(removed) gone()".into())];
        assert_eq!(files, [("x/a.go".into(), lines.into())].into());
    }

    #[test]
    fn a_diff_whose_lines_are_uncertain_is_refused() {
        for (text, error) in [
            ("", "--diff d has no changed line"),
            (&DIFF[..60], "d:3: this hunk is damaged"),
            (&DIFF.repeat(2), "d:13: this file is changed a second time"),
        ] {
            let actual = parse(text).unwrap_err().to_string();
            assert!(actual.starts_with(error), "{actual}");
        }
    }
}
