//! A scenario as a reader sees it: what was done, in words, and the ID that repeats it.

use std::fmt::{self, Write as _};
use std::str::FromStr;

use joinder_containers::image::cache_key;
use joinder_model::text::markdown::code_span;
use serde::{Deserialize, Serialize};

const ID_DIGITS: usize = 8;
/// Of a combination, a single line only names this many settings.
const MAX_CIRCUMSTANCES_IN_LINE: usize = 6;

/// `5c1e07a9`, or `5c1e07a9:3,17` for a combination with only two of its settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScenarioId {
    pub(super) hash: String,
    /// Indexes; `None` for all.
    pub(super) settings: Option<Vec<usize>>,
}

#[derive(Debug, thiserror::Error)]
#[error("copy the ID that follows --scenario on the page, as in 5c1e07a9 or 5c1e07a9:3,17")]
pub struct InvalidScenarioId;

impl ScenarioId {
    pub(super) fn from_name(name: &str) -> Self {
        Self {
            hash: cache_key(&[name])[..ID_DIGITS].to_owned(),
            settings: None,
        }
    }
}

impl FromStr for ScenarioId {
    type Err = InvalidScenarioId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (hash, list) = text.split_once(':').unwrap_or((text, ""));
        if hash.len() != ID_DIGITS || !hash.chars().all(|c| c.is_ascii_hexdigit()) {
            return Err(InvalidScenarioId);
        }
        let indexes: Result<Vec<usize>, _> = list.split_terminator(',').map(str::parse).collect();
        let indexes = indexes.map_err(|_| InvalidScenarioId)?;
        Ok(Self {
            hash: hash.to_ascii_lowercase(),
            settings: (!indexes.is_empty()).then_some(indexes),
        })
    }
}

impl fmt::Display for ScenarioId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.hash)?;
        if let Some(indexes) = &self.settings {
            let numbers: Vec<String> = indexes.iter().map(usize::to_string).collect();
            write!(f, ":{}", numbers.join(","))?;
        }
        Ok(())
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Example {
    /// `None` for a step in a cluster, and for `--help`.
    pub(super) id: Option<ScenarioId>,
    pub(super) command: String,
    /// Clauses in Markdown, such as "the node has no default route".
    pub(super) circumstances: Vec<String>,
}

impl Example {
    pub(super) fn command_without_flags(&self) -> &str {
        self.command.split(" -").next().unwrap_or_default()
    }

    /// A line for a diff.
    pub(super) fn to_comment(&self) -> String {
        match &self.id {
            Some(id) => format!("# scenario {id} is {self}\n"),
            None => format!("# {self}\n"),
        }
    }

    /// The scenario of such a line, or of the line with a scenario's name that joinder 0.4 has written.
    pub(super) fn id_in_comment(line: &str) -> Option<ScenarioId> {
        let text = line.strip_prefix("# ")?;
        match text.strip_prefix("scenario ") {
            Some(rest) => rest.split(' ').next()?.parse().ok(),
            None => Some(ScenarioId::from_name(text)),
        }
    }

    /// `qualify_command` lacks only the ID.
    pub(super) fn to_markdown(&self, qualify_command: &str) -> String {
        let mut text = format!("### {}\n\n", code_span(&self.command));
        for circumstance in &self.circumstances {
            let _ = writeln!(text, "- {circumstance}");
        }
        if let Some(command) = self.repeat_command(qualify_command) {
            let _ = writeln!(text, "- repeat it with kubeadm's output: {command}");
        }
        text.trim_end().to_owned() + "\n\n"
    }

    /// In Markdown.
    pub(super) fn repeat_command(&self, qualify_command: &str) -> Option<String> {
        Some(code_span(&format!(
            "{qualify_command} {}",
            self.id.as_ref()?
        )))
    }
}

impl fmt::Display for Example {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.command)?;
        for circumstance in self.circumstances.iter().take(MAX_CIRCUMSTANCES_IN_LINE) {
            write!(f, "; {}", circumstance.replace('`', ""))?;
        }
        if self.circumstances.len() > MAX_CIRCUMSTANCES_IN_LINE {
            write!(
                f,
                "; and {} more",
                self.circumstances.len() - MAX_CIRCUMSTANCES_IN_LINE
            )?;
        }
        Ok(())
    }
}
