//! Quoting for shells.

use std::fmt::Write as _;

use super::terminal::{is_invisible, make_printable};

/// Quotes a word for a shell, unless it is safe without quotes. The result is a single line that terminals and CI logs
/// show unchanged, so that it can be copied from them.
pub fn quoted(word: &str) -> String {
    if !word.is_empty() && word.chars().all(is_safe_unquoted) {
        return word.to_owned();
    }

    // In a log, GitHub's runner reads what follows `##[` as a command.
    let needs_escapes = word.contains('\n') || word.contains("##[") || make_printable(word) != word;
    if needs_escapes {
        quoted_with_escapes(word)
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

fn is_safe_unquoted(c: char) -> bool {
    c.is_ascii_alphanumeric() || "-_./:=,@%+".contains(c)
}

/// Quotes a word as `$'…'`, with backslash escapes for what would not be shown as it is. bash, zsh and POSIX.1-2024 read this form.
fn quoted_with_escapes(word: &str) -> String {
    let mut escaped = String::new();
    for c in word.chars() {
        match c {
            '\\' | '\'' | '\n' | '\r' | '\t' => escaped.extend(c.escape_default()),
            // In a log, GitHub's runner would read what follows `##[` as a command.
            '[' if escaped.ends_with("##") => push_as_hex_escapes(&mut escaped, c),
            _ if is_invisible(c) => push_as_hex_escapes(&mut escaped, c),
            _ => escaped.push(c),
        }
    }
    format!("$'{escaped}'")
}

/// Appends the UTF-8 bytes of a character in the form `\xc2\xad`.
fn push_as_hex_escapes(text: &mut String, c: char) {
    for byte in c.to_string().bytes() {
        let _ = write!(text, r"\x{byte:02x}");
    }
}

/// Formats a command as one line for display. An argument with several lines is cut off after its first line.
pub fn abbreviated_command_line<'a>(argv: impl IntoIterator<Item = &'a String>) -> String {
    let arguments: Vec<String> = argv
        .into_iter()
        .map(|argument| quote_first_line(argument))
        .collect();
    arguments.join(" ")
}

fn quote_first_line(argument: &str) -> String {
    match argument.split_once('\n') {
        Some((first_line, _)) => quoted(&format!("{first_line} …")),
        None => quoted(argument),
    }
}

/// A command as a line that can be pasted into a shell.
pub fn command_line(argv: &[String]) -> String {
    let arguments: Vec<String> = argv.iter().map(|argument| quoted(argument)).collect();
    arguments.join(" ")
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::arbitrary::check_texts;

    #[test]
    fn only_what_a_shell_would_change_is_quoted() {
        for (word, shown) in [
            ("a-b/c=1,2", "a-b/c=1,2"),
            ("", "''"),
            ("a b", "'a b'"),
            ("it's", r"'it'\''s'"),
            ("$x", "'$x'"),
        ] {
            assert_eq!(quoted(word), shown);
        }
    }

    #[test]
    fn bash_reads_any_word_back_from_the_terminal() {
        let dir = tempfile::tempdir().expect("a folder");
        check_texts(300, |text| {
            // no argument of a process contains it
            let word = text.replace('\0', "");
            let shown = make_printable(&quoted(&word));
            assert!(!shown.contains('\n') && !shown.contains("##["), "{shown}");

            let script = format!("printf '<%s>' {shown}");
            let output = Command::new("bash")
                .args(["-c", &script])
                .current_dir(&dir)
                .output()
                .expect("bash starts");
            assert_eq!(
                String::from_utf8_lossy(&output.stdout),
                format!("<{word}>"),
                "{script}"
            );
        });
    }
}
