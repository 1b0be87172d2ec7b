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
            "ignore-extra-nodes",
            "endpoint",
            "ip-family",
            "etcd-on",
            "volume",
            "patience",
            "online",
            "offline",
            "fast",
            "fast-upgrades",
            "drill",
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

/// `-h` shows these in this order, after the command's flags that have no heading.
const COMMON_FLAGS: [&str; 19] = [
    "kubernetes",
    "image",
    "kubeadm",
    "config",
    "fast",
    "drill",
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

/// `qualify` needs it, so `-h` shows it first.
const FIRST_FLAG: &str = "against";

/// A command with more flags than this gets groups.
const MAX_UNGROUPED_FLAGS: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShownFlags {
    All,
    Common,
}

impl ShownFlags {
    /// clap could tell `-h` from `--help` itself, but then spends at least three lines on each flag.
    pub(crate) fn for_command_line(words: &[OsString]) -> Self {
        if words.iter().any(|word| word == "-h") {
            Self::Common
        } else {
            Self::All
        }
    }
}

/// Arranges the flags of a command and of all its subcommands, where there are many.
pub(crate) fn group_flags(command: Command, shown: ShownFlags) -> Command {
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
    match position_in_short_help(&arg) {
        Some(position) => arg.help_heading(None).display_order(position),
        None => arg.hide_short_help(true),
    }
}

fn position_in_short_help(arg: &Arg) -> Option<usize> {
    let name = arg.get_long().unwrap_or_default();
    if name == FIRST_FLAG {
        return Some(0);
    }
    if let Some(index) = COMMON_FLAGS.iter().position(|common| *common == name) {
        return Some(2 + index);
    }
    arg.get_help_heading().is_none().then_some(1)
}

fn keep_only_examples(command: Command) -> Command {
    let text = command.get_after_help().map(ToString::to_string);
    let text = text.unwrap_or_default();
    let mut paragraphs = text.split("\n\n");
    let examples = paragraphs.find(|paragraph| paragraph.starts_with("Examples:"));

    command.after_help(examples.unwrap_or_default().to_owned())
}
