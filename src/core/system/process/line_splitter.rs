//! Splits output into lines for display: with a maximum length, and with invalid UTF-8 made visible.

/// Longer lines are reported in pieces: nobody can read them, and a program may never end a line.
const MAX_LINE_BYTES: usize = 16 * 1024;

/// The values of the flag with which a line is reported.
const LINE_CONTINUES: bool = true;
const LINE_ENDS: bool = false;

/// The lines of one stream. Each is reported with a flag that tells whether the next one continues it.
#[derive(Debug, Default)]
pub struct LineSplitter {
    /// The part of the current line that has not been reported yet.
    buffer: Vec<u8>,
}

impl LineSplitter {
    /// Takes the next chunk of a program's output, and calls `on_line(text, continues)` for each line that it completes,
    /// without the newline. An overlong line is reported in several pieces, and `continues` is true for all but the last.
    pub fn feed(&mut self, chunk: &[u8], mut on_line: impl FnMut(String, bool)) {
        for part_of_line in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.append_to_line(part_of_line, &mut on_line);
            if self.buffer.ends_with(b"\n") {
                self.flush(&mut on_line);
            }
        }
    }

    /// Appends bytes to the buffered line. If they do not fit, the full buffer is reported to make room, as often as
    /// necessary.
    fn append_to_line(&mut self, bytes: &[u8], mut on_line: impl FnMut(String, bool)) {
        let mut remaining = bytes;
        while !self.has_room_for(remaining) {
            remaining = self.fill_buffer_from(remaining);
            let piece = self.take_complete_characters();
            on_line(piece, LINE_CONTINUES);
        }
        self.buffer.extend_from_slice(remaining);
    }

    fn has_room_for(&self, bytes: &[u8]) -> bool {
        // A line of the greatest allowed length is not split just because of its newline.
        self.buffer.len() + bytes.len() <= MAX_LINE_BYTES + "\n".len()
    }

    /// Fills the buffer up to [`MAX_LINE_BYTES`] with the first of these bytes, and returns the bytes that do not fit.
    fn fill_buffer_from<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        let free_bytes = MAX_LINE_BYTES.saturating_sub(self.buffer.len());
        let (fitting, excess) = bytes.split_at(free_bytes);
        self.buffer.extend_from_slice(fitting);
        excess
    }

    /// Passes the buffered bytes, if there are any, to `on_line` as the last piece of a line, without the line ending.
    /// Call this at the end of the stream.
    pub fn flush(&mut self, mut on_line: impl FnMut(String, bool)) {
        if self.buffer.is_empty() {
            return;
        }

        let mut line = self.buffer.as_slice();
        line = line.strip_suffix(b"\n").unwrap_or(line);
        line = line.strip_suffix(b"\r").unwrap_or(line);

        on_line(escape_invalid_utf8(line), LINE_ENDS);
        self.buffer.clear();
    }

    /// Removes the buffered bytes and returns them as text. If the last UTF-8 character is cut off, its bytes stay in the buffer.
    fn take_complete_characters(&mut self) -> String {
        let last_chunk = self.buffer.utf8_chunks().last();
        let incomplete_bytes = last_chunk.map_or(0, |chunk| chunk.invalid().len());
        let end = self.buffer.len() - incomplete_bytes;

        let text = escape_invalid_utf8(&self.buffer[..end]);
        self.buffer.drain(..end);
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
