//! One step of a repair.

use serde::Deserialize;

use super::shell_block::ShellBlock;

/// Tells a line with a command from a line of prose.
const COMMAND_INDENT: &str = "   ";

/// It is written as a sentence, followed by one line for each command. Lines between `(` and `)` are one block, in which `. NAME` stands
/// for that part of `block_parts.sh`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub(crate) struct Instruction {
    pub(crate) text: String,
    pub(crate) commands: Vec<String>,
}

impl From<String> for Instruction {
    fn from(written: String) -> Self {
        let mut lines = written.lines();
        let instruction = Self::new(lines.next().unwrap_or_default());

        match &lines.collect::<Vec<_>>()[..] {
            ["(", body @ .., ")"] => instruction.with_command(read_block(body).to_string()),
            commands => commands
                .iter()
                .copied()
                .fold(instruction, Self::with_command),
        }
    }
}

fn read_block(lines: &[&str]) -> ShellBlock {
    let mut block = ShellBlock::new();
    for line in lines {
        match line.strip_prefix(". ") {
            Some(name) => block.add_part(name),
            None => block.add_line(*line),
        }
    }
    block
}

impl Instruction {
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            commands: Vec::new(),
        }
    }

    pub(crate) fn with_command(mut self, command: impl Into<String>) -> Self {
        self.commands.push(command.into());
        self
    }

    pub(crate) fn rewrite(&self, change: impl Fn(&str) -> String) -> Self {
        Self {
            text: change(&self.text),
            commands: self
                .commands
                .iter()
                .map(|command| change(command))
                .collect(),
        }
    }

    /// With its commands in backticks.
    pub(crate) fn to_sentence(&self) -> String {
        if self.commands.is_empty() {
            return self.text.clone();
        }
        format!("{} `{}`", self.text, self.commands.join("`, then `"))
    }
}

pub(crate) fn to_numbered_lines(instructions: &[Instruction]) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, instruction) in (1..).zip(instructions) {
        lines.push(match instructions {
            [_] => instruction.text.clone(),
            _ => format!("{number}. {}", instruction.text),
        });
        lines.extend(
            instruction
                .commands
                .iter()
                .flat_map(|command| command.lines())
                .map(|line| format!("{COMMAND_INDENT}{line}")),
        );
    }
    lines
}
