//! Splits output into lines for display: with a maximum length, and with invalid UTF-8 made visible.

/// Longer lines are reported in pieces: nobody can read them, and a program may never end a line.
const MAX_LINE_BYTES: usize = 16 * 1024;

/// The lines of one stream. Each is reported with a flag that tells whether the next one continues it.
#[derive(Debug, Default)]
pub(crate) struct LineSplitter {
    unfinished: Vec<u8>,
}

impl LineSplitter {
    /// Takes the next chunk of a program's output, and calls `on_line(text, continues)` for each line that it completes,
    /// without the newline. An overlong line is reported in several pieces, and `continues` is true for all but the last.
    pub(crate) fn feed(&mut self, chunk: &[u8], mut on_line: impl FnMut(String, bool)) {
        for part_of_line in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.append_to_line(part_of_line, &mut on_line);
            if self.unfinished.ends_with(b"\n") {
                self.flush(&mut on_line);
            }
        }
    }

    /// Appends bytes to the buffer with the unfinished line. Whenever that line would become too long, the buffer is filled
    /// up to the limit and passed to `on_line` as a piece that continues.
    fn append_to_line(&mut self, mut bytes: &[u8], mut on_line: impl FnMut(String, bool)) {
        // A line of the greatest allowed length is not split just because of its newline.
        const MAX_BYTES_WITH_NEWLINE: usize = MAX_LINE_BYTES + 1;

        while self.unfinished.len() + bytes.len() > MAX_BYTES_WITH_NEWLINE {
            let free_bytes = MAX_LINE_BYTES.saturating_sub(self.unfinished.len());
            let (fitting, excess) = bytes.split_at(free_bytes);
            self.unfinished.extend_from_slice(fitting);
            bytes = excess;

            let continues = true;
            on_line(self.take_complete_characters(), continues);
        }
        self.unfinished.extend_from_slice(bytes);
    }

    /// Reports the buffered bytes, if there are any, as the end of a line, without the line ending. Call it at the end of the
    /// stream.
    pub(crate) fn flush(&mut self, mut on_line: impl FnMut(String, bool)) {
        if self.unfinished.is_empty() {
            return;
        }

        let mut line = self.unfinished.as_slice();
        line = line.strip_suffix(b"\n").unwrap_or(line);
        line = line.strip_suffix(b"\r").unwrap_or(line);

        let continues = false;
        on_line(escape_invalid_utf8(line), continues);
        self.unfinished.clear();
    }

    /// Removes the buffered bytes and returns them as text. If the last UTF-8 character is cut off, its bytes stay in the buffer.
    fn take_complete_characters(&mut self) -> String {
        let last_chunk = self.unfinished.utf8_chunks().last();
        let incomplete_bytes = last_chunk.map_or(0, |chunk| chunk.invalid().len());
        let end = self.unfinished.len() - incomplete_bytes;

        let text = escape_invalid_utf8(&self.unfinished[..end]);
        self.unfinished.drain(..end);
        text
    }
}

/// Converts bytes to text, in which a byte that is not valid UTF-8 is shown as `\xff`.
fn escape_invalid_utf8(bytes: &[u8]) -> String {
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

    /// Each line, and whether the next one continues it.
    fn split(chunks: &[&[u8]]) -> Vec<(String, bool)> {
        let mut splitter = LineSplitter::default();
        let mut reported = Vec::new();
        for chunk in chunks {
            splitter.feed(chunk, |line, continues| reported.push((line, continues)));
        }
        splitter.flush(|line, continues| reported.push((line, continues)));
        reported
    }

    fn lines(chunks: &[&[u8]]) -> Vec<String> {
        split(chunks).into_iter().map(|(line, _)| line).collect()
    }

    #[test]
    fn chunks_are_not_lines_and_the_last_line_needs_no_newline() {
        assert_eq!(lines(&[b"a", b"b\nc\r\n", b"\nd"]), ["ab", "c", "", "d"]);
        assert_eq!(lines(&[b""]), [""; 0]);
    }

    #[test]
    fn invalid_utf8_is_escaped_and_a_character_may_span_two_chunks() {
        assert_eq!(lines(&[b"a\xffb\n"]), ["a\\xffb"]);
        assert_eq!(lines(&["ä".as_bytes(), b"\n"]), ["ä"]);
        assert_eq!(lines(&[&"ä".as_bytes()[..1], &"ä".as_bytes()[1..]]), ["ä"]);
    }

    #[test]
    fn a_long_line_is_reported_in_pieces_and_nothing_is_lost() {
        let long = "xä".repeat(20_000);
        for size in [1000, 4096, 100_000] {
            let chunks: Vec<&[u8]> = long.as_bytes().chunks(size).collect();
            let pieces = lines(&chunks);
            assert!(pieces.len() >= 3, "{}", pieces.len());
            assert!(pieces.iter().all(|piece| piece.len() <= MAX_LINE_BYTES + 1));
            assert_eq!(pieces.concat(), long);
        }

        let reported = split(&[long.as_bytes(), b"\nnext\n"]);
        let continues: Vec<bool> = reported.iter().map(|(_, continues)| *continues).collect();
        assert_eq!(continues, [true, true, true, false, false]);

        let longest = "x".repeat(MAX_LINE_BYTES) + "\n";
        assert_eq!(lines(&[longest.as_bytes()]).len(), 1);

        let invalid = vec![0xff; MAX_LINE_BYTES + 10];
        assert_eq!(lines(&[&invalid]).concat().len(), 4 * invalid.len());
    }
}
