//! The commands, phases and flags that a build lists in its `--help`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use joinder_model::event::snapshot::Fields;

/// The help of each command, by its words after `kubeadm`.
pub(super) type Commands = BTreeMap<String, CommandHelp>;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct CommandHelp {
    pub(super) subcommands: Vec<String>,
    /// By name, without dashes; inherited ones too.
    pub(super) flags: BTreeMap<String, Flag>,
    /// In the order in which they run.
    phases: Vec<String>,
    /// Each with its default.
    pub(super) feature_gates: BTreeMap<String, bool>,
    pub(super) takes_argument: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Flag {
    /// `None` for a switch.
    pub(super) value_type: Option<String>,
    pub(super) default: Option<String>,
    shorthand: Option<String>,
}

impl CommandHelp {
    pub(super) fn parse(text: &str) -> Self {
        let flag_lines = section(text, "Flags:").chain(section(text, "Global Flags:"));
        let phase_lines = text.split("```").nth(1).unwrap_or_default().lines();

        Self {
            subcommands: first_words(section(text, "Available Commands:")),
            flags: flag_lines.filter_map(parse_flag).collect(),
            phases: first_words(phase_lines),
            feature_gates: text.lines().filter_map(parse_feature_gate).collect(),
            takes_argument: section(text, "Usage:").any(|line| line.contains("] [flags]")),
        }
    }

    /// What scripts rely on, without the descriptions.
    pub(super) fn to_fields(&self) -> Fields {
        let gates = self
            .feature_gates
            .iter()
            .map(|(name, default)| format!("{name}={default}"));
        let mut fields = Fields::from([
            ("commands".to_owned(), self.subcommands.clone()),
            ("phases".to_owned(), self.phases.clone()),
            ("feature gates".to_owned(), gates.collect()),
        ]);
        for (name, flag) in &self.flags {
            let mut facts = vec![format!(
                "type {}",
                flag.value_type.as_deref().unwrap_or("bool")
            )];
            facts.extend(flag.default.iter().map(|value| format!("default {value}")));
            facts.extend(flag.shorthand.clone());
            fields.insert(format!("--{name}"), facts);
        }
        fields
    }
}

fn section<'a>(text: &'a str, heading: &'a str) -> impl Iterator<Item = &'a str> {
    text.lines()
        .skip_while(move |line| *line != heading)
        .skip(1)
        .take_while(|line| !line.is_empty())
}

fn first_words<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    lines
        .filter_map(|line| line.split_whitespace().next())
        .map(str::to_owned)
        .collect()
}

/// Parses a line such as `  -o, --output string   Output format. (default "text")`.
fn parse_flag(line: &str) -> Option<(String, Flag)> {
    let (syntax, description) = line.trim().split_once("  ")?;
    let (shorthand, syntax) = match syntax.split_once(", ") {
        Some((shorthand, rest)) => (Some(shorthand.to_owned()), rest),
        None => (None, syntax),
    };
    let mut words = syntax.strip_prefix("--")?.split(' ').map(str::to_owned);
    let name = words.next()?;
    let default = description
        .rsplit_once("(default ")
        .and_then(|(_, rest)| rest.strip_suffix(')'));

    Some((
        name,
        Flag {
            value_type: words.next(),
            default: default.map(str::to_owned),
            shorthand,
        },
    ))
}

fn parse_feature_gate(line: &str) -> Option<(String, bool)> {
    let (name, rest) = line.trim().split_once("=true|false")?;
    Some((name.to_owned(), rest.contains("default=true")))
}
