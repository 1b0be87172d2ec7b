//! Splits a command line that [`joinder_system::shell::command_line`] has written. `shlex` lacks its form `$'…'`.

use std::str::Bytes;

/// Returns `None` if a quotation or an escape is incomplete.
pub(super) fn split_words(line: &str) -> Option<Vec<String>> {
    let mut words = vec![Vec::new()];
    let mut bytes = line.bytes();
    while let Some(byte) = bytes.next() {
        let word = words.last_mut()?;
        match byte {
            b' ' => words.push(Vec::new()),
            b'\\' => word.push(bytes.next()?),
            b'\'' => read_quoted(&mut bytes, word)?,
            b'$' if bytes.next()? == b'\'' => read_quoted_with_escapes(&mut bytes, word)?,
            _ => word.push(byte),
        }
    }

    words
        .into_iter()
        .map(|word| String::from_utf8(word).ok())
        .collect()
}

fn read_quoted(bytes: &mut Bytes<'_>, word: &mut Vec<u8>) -> Option<()> {
    loop {
        match bytes.next()? {
            b'\'' => return Some(()),
            byte => word.push(byte),
        }
    }
}

fn read_quoted_with_escapes(bytes: &mut Bytes<'_>, word: &mut Vec<u8>) -> Option<()> {
    loop {
        match bytes.next()? {
            b'\'' => return Some(()),
            b'\\' => word.push(read_escape(bytes)?),
            byte => word.push(byte),
        }
    }
}

/// Reads what follows a backslash.
fn read_escape(bytes: &mut Bytes<'_>) -> Option<u8> {
    match bytes.next()? {
        b'n' => Some(b'\n'),
        b'r' => Some(b'\r'),
        b't' => Some(b'\t'),
        b'x' => {
            let digits = [bytes.next()?, bytes.next()?];
            u8::from_str_radix(str::from_utf8(&digits).ok()?, 16).ok()
        }
        byte => Some(byte),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_system::shell::command_line;

    #[test]
    fn splitting_undoes_quoting() {
        let words = [
            "plain",
            "",
            "a b",
            "it's $HOME\\",
            "it's\n--fast \\ \t",
            "soft\u{ad}hyphen ##[é",
        ]
        .map(str::to_owned);

        assert_eq!(split_words(&command_line(&words)), Some(words.to_vec()));
        assert_eq!(split_words("a 'b"), None);
    }
}
