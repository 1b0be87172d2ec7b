//! Positions in files.

use joinder_system::input;

/// A range of bytes in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// The index of the file in the sources.
    pub(crate) file: usize,
    pub start: usize,
    /// The byte after the last one.
    pub end: usize,
}

impl Position {
    /// An empty range.
    pub(crate) fn at_offset(file: usize, offset: usize) -> Self {
        Self {
            file,
            start: offset,
            end: offset,
        }
    }

    pub(crate) fn start_of_file(file: usize) -> Self {
        Self::at_offset(file, 0)
    }

    /// Returns the line in which this position starts, counted from 1. `text` is the content of its file.
    pub(super) fn line_in(self, text: &str) -> usize {
        input::line_number_at(text, self.start)
    }

    /// Returns the column at which this position starts, in characters and counted from 1. `text` is the content of its
    /// file.
    pub(super) fn column_in(self, text: &str) -> usize {
        let earlier_characters = text[..self.start]
            .chars()
            .rev()
            .take_while(|character| *character != '\n');
        earlier_characters.count() + 1
    }
}
