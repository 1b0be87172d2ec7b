//! Splits output into lines for display: with a maximum length, and with invalid UTF-8 made visible.

/// Longer lines are reported in pieces: nobody can read them, and a program may never end a line.
const LONGEST: usize = 16 * 1024;

/// The lines of one stream. Each is reported with a flag that tells whether the next one continues it.
#[derive(Debug, Default)]
pub struct Lines {
    open: Vec<u8>,
}

impl Lines {
    /// Takes a piece of output; reports each line that it completes, without the newline.
    pub fn feed(&mut self, piece: &[u8], mut say: impl FnMut(String, bool)) {
        for part in piece.split_inclusive(|byte| *byte == b'\n') {
            let mut rest = part;
            while self.open.len() + rest.len() > LONGEST + 1 {
                let room = LONGEST.saturating_sub(self.open.len());
                self.open.extend_from_slice(&rest[..room]);
                rest = &rest[room..];
                // do not cut inside a character
                let torn = self
                    .open
                    .utf8_chunks()
                    .last()
                    .map_or(0, |chunk| chunk.invalid().len());
                let next = self.open.split_off(self.open.len() - torn);
                say(shown(&self.open), true);
                self.open = next;
            }
            self.open.extend_from_slice(rest);
            if self.open.ends_with(b"\n") {
                self.end(&mut say);
            }
        }
    }

    /// The stream has ended: reports a last line without a newline, if any.
    pub fn end(&mut self, mut say: impl FnMut(String, bool)) {
        if !self.open.is_empty() {
            let line = self.open.strip_suffix(b"\n").unwrap_or(&self.open);
            say(shown(line.strip_suffix(b"\r").unwrap_or(line)), false);
            self.open.clear();
        }
    }
}

/// Shows an invalid byte as `\xff`.
fn shown(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text += chunk.valid();
        text += &chunk.invalid().escape_ascii().to_string();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(pieces: &[&[u8]]) -> Vec<(String, bool)> {
        let (mut lines, mut said) = (Lines::default(), Vec::new());
        for piece in pieces {
            lines.feed(piece, |line, more| said.push((line, more)));
        }
        lines.end(|line, more| said.push((line, more)));
        said
    }

    fn lines(pieces: &[&[u8]]) -> Vec<String> {
        said(pieces).into_iter().map(|(line, _)| line).collect()
    }

    #[test]
    fn pieces_are_not_lines_and_the_last_one_may_have_no_newline() {
        assert_eq!(lines(&[b"a", b"b\nc\r\n", b"\nd"]), ["ab", "c", "", "d"]);
        assert_eq!(lines(&[b""]), [""; 0]);
    }

    #[test]
    fn what_is_no_utf8_is_shown_and_a_character_may_come_in_two_pieces() {
        assert_eq!(lines(&[b"a\xffb\n"]), ["a\\xffb"]);
        assert_eq!(lines(&["ä".as_bytes(), b"\n"]), ["ä"]);
        assert_eq!(lines(&[&"ä".as_bytes()[..1], &"ä".as_bytes()[1..]]), ["ä"]);
    }

    #[test]
    fn a_line_without_an_end_is_told_in_pieces_and_nothing_is_lost() {
        let long = "xä".repeat(20_000);
        for size in [1000, 4096, 100_000] {
            let pieces: Vec<&[u8]> = long.as_bytes().chunks(size).collect();
            let said = lines(&pieces);
            assert!(
                said.len() >= 3 && said.iter().all(|line| line.len() <= LONGEST + 1),
                "{}",
                said.len()
            );
            assert_eq!(said.concat(), long);
        }
        let told = said(&[long.as_bytes(), b"\nnext\n"]);
        let goes_on: Vec<bool> = told.iter().map(|(_, more)| *more).collect();
        assert_eq!(goes_on, [true, true, true, false, false]);
        let exact = "x".repeat(LONGEST) + "\n";
        assert_eq!(lines(&[exact.as_bytes()]).len(), 1);
        let junk = vec![0xff; LONGEST + 10];
        assert_eq!(lines(&[&junk]).concat().len(), 4 * junk.len());
    }
}
