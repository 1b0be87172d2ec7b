//! Commands that are pasted as a whole. They run in a subshell, so the first failure ends the block, and not the reader's shell.

use std::fmt;

use joinder_system::shell::quoted;

const PARTS: &str = include_str!("block_parts.sh");
const PART_HEADING: &str = "## ";

pub(crate) struct ShellBlock {
    lines: Vec<String>,
}

impl ShellBlock {
    pub(crate) fn new() -> Self {
        let mut block = Self { lines: Vec::new() };
        block.add_part("begin");
        block
    }

    pub(crate) fn add_line(&mut self, line: impl Into<String>) {
        self.lines.push(line.into());
    }

    /// Adds one line that sets these variables.
    pub(crate) fn set(&mut self, variables: &[(&str, &str)]) {
        let assignments: Vec<String> = variables
            .iter()
            .map(|(name, value)| format!("{name}={}", quoted(value)))
            .collect();
        self.add_line(assignments.join(" "));
    }

    /// Adds the commands below this heading in `block_parts.sh`.
    ///
    /// # Panics
    /// If that file has no such part, which the tests of this crate find.
    pub(crate) fn add_part(&mut self, name: &str) {
        let mut lines = PARTS.lines();
        lines
            .find(|line| line.strip_prefix(PART_HEADING) == Some(name))
            .unwrap_or_else(|| panic!("block_parts.sh has no part {name}"));

        let commands = lines
            .take_while(|line| !line.is_empty())
            .filter(|line| !line.starts_with('#'));
        self.lines.extend(commands.map(str::to_owned));
    }

    pub(crate) fn add_parts(&mut self, names: &[&str]) {
        for name in names {
            self.add_part(name);
        }
    }
}

impl fmt::Display for ShellBlock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "(\n{}\n)", self.lines.join("\n"))
    }
}
