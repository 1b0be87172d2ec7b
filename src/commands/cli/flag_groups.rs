//! The help of commands with many flags: `--help` lists all of them by topic, and `-h` only the common ones.

use clap::{Arg, ArgAction, Command};

/// Headings, each with the long names of its flags. Any other flag keeps its own heading.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Cases", &["var", "case", "rerun-failed"]),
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

/// `-h` shows these, and the flags without a heading.
const COMMON_FLAGS: [&str; 12] = [
    "var",
    "case",
    "repeat",
    "kubernetes",
    "against",
    "kubeadm",
    "name",
    "config",
    "retain",
    "pause-on-failure",
    "verbose",
    "jobs",
];

/// A command with more flags than this gets groups.
const MAX_UNGROUPED_FLAGS: usize = 20;

/// Groups the flags of a command and of all its subcommands, where there are many.
pub(super) fn group_flags(command: Command) -> Command {
    let command = command.mut_subcommands(group_flags);
    let visible_flags = command.get_arguments().filter(|arg| !arg.is_hide_set());
    if visible_flags.count() <= MAX_UNGROUPED_FLAGS {
        return command;
    }

    keep_only_examples_in_short_help(command).mut_args(place_flag)
}

fn place_flag(mut arg: Arg) -> Arg {
    let name = arg.get_long().unwrap_or_default().to_owned();
    let name = name.as_str();
    if name == "help" {
        return arg
            .action(ArgAction::Help)
            .help_heading(None)
            .help("Print help; --help lists all flags")
            .long_help("Print help; -h lists only the common flags");
    }

    if let Some((heading, _)) = GROUPS.iter().find(|(_, flags)| flags.contains(&name)) {
        arg = arg.help_heading(*heading);
    }
    let is_common = arg.get_help_heading().is_none() || COMMON_FLAGS.contains(&name);
    arg.hide_short_help(!is_common)
}

fn keep_only_examples_in_short_help(command: Command) -> Command {
    let Some(text) = command.get_after_help().map(ToString::to_string) else {
        return command;
    };
    let examples = text
        .split("\n\n")
        .find(|paragraph| paragraph.starts_with("Examples:"));

    command
        .after_help(examples.unwrap_or_default().to_owned())
        .after_long_help(text)
}
