//! The help of commands with many flags: `--help` lists all of them by topic, and `-h` only the common ones.

use std::ffi::OsString;

use clap::{Arg, Command};

/// Headings, each with the long names of its flags. Any other flag keeps its own heading.
const GROUPS: [(&str, &[&str]); 5] = [
    (
        "Cases",
        &["var", "case", "skip", "rerun-failed", "dry-run", "list"],
    ),
    (
        "Flaky failures",
        &["repeat", "until-fail", "seed", "ledger"],
    ),
    (
        "Versions and builds",
        &[
            "kubernetes",
            "against",
            "image",
            "upgrade-image",
            "against-image",
            "kubeadm",
            "against-kubeadm",
            "kubelet",
            "etcd",
            "etcd-version",
            "node-version",
        ],
    ),
    (
        "Cluster",
        &[
            "name",
            "config",
            "endpoint",
            "ip-family",
            "etcd-on",
            "volume",
            "patience",
            "online",
            "offline",
            "fast",
            "fast-upgrades",
            "retain",
            "pause-on-failure",
            "enforce-invariants",
            "external-etcd",
            "compat",
        ],
    ),
    (
        "Output",
        &[
            "artifacts",
            "output",
            "inconclusive",
            "verbose",
            "quiet",
            "color",
        ],
    ),
];

/// `-h` shows these in this order, and a command's flags without a heading after the first of them.
const COMMON_FLAGS: [&str; 19] = [
    "against",
    "kubernetes",
    "image",
    "kubeadm",
    "config",
    "fast",
    "online",
    "artifacts",
    "retain",
    "pause-on-failure",
    "var",
    "case",
    "repeat",
    "jobs",
    "name",
    "dry-run",
    "list",
    "verbose",
    "help",
];

/// A command with more flags than this gets groups.
const MAX_UNGROUPED_FLAGS: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ShownFlags {
    All,
    Common,
}

impl ShownFlags {
    /// clap could tell `-h` from `--help` itself, but then spends at least three lines on each flag.
    pub(super) fn for_command_line(words: &[OsString]) -> Self {
        if words.iter().any(|word| word == "-h") {
            Self::Common
        } else {
            Self::All
        }
    }
}

/// Arranges the flags of a command and of all its subcommands, where there are many.
pub(super) fn group_flags(command: Command, shown: ShownFlags) -> Command {
    let command = command.mut_subcommands(|subcommand| group_flags(subcommand, shown));
    let visible_flags = command.get_arguments().filter(|arg| !arg.is_hide_set());
    if visible_flags.count() <= MAX_UNGROUPED_FLAGS {
        return command;
    }

    let command = command.mut_args(set_heading);
    match shown {
        ShownFlags::All => command,
        ShownFlags::Common => keep_only_examples(command).mut_args(hide_unless_common),
    }
}

fn set_heading(arg: Arg) -> Arg {
    let name = arg.get_long().unwrap_or_default();
    if name == "help" {
        return arg
            .help_heading(None)
            .help("Print the common flags with -h, and all with --help");
    }

    match GROUPS.iter().find(|(_, flags)| flags.contains(&name)) {
        Some((heading, _)) => arg.help_heading(*heading),
        None => arg,
    }
}

fn hide_unless_common(arg: Arg) -> Arg {
    let position = COMMON_FLAGS
        .iter()
        .position(|name| arg.get_long() == Some(name));
    match position {
        Some(index) => arg.help_heading(None).display_order(index * 2),
        None if arg.get_help_heading().is_some() => arg.hide_short_help(true),
        None => arg.display_order(1),
    }
}

fn keep_only_examples(command: Command) -> Command {
    let text = command.get_after_help().map(ToString::to_string);
    let text = text.unwrap_or_default();
    let mut paragraphs = text.split("\n\n");
    let examples = paragraphs.find(|paragraph| paragraph.starts_with("Examples:"));

    command.after_help(examples.unwrap_or_default().to_owned())
}
