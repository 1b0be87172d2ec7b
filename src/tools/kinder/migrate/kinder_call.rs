//! A task's call of kinder, split into flags and other arguments.

use std::collections::{BTreeMap, BTreeSet};

use super::source_file::Command;

/// Flags that take no value.
const SWITCHES: [&str; 8] = [
    "retain",
    "external-etcd",
    "external-load-balancer",
    "dry-run",
    "use-phases",
    "parallel",
    "all",
    "single-node",
];

/// What a call of kinder does, as its first two words say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subcommand<'a> {
    CreateCluster,
    KubeadmInit,
    KubeadmJoin,
    KubeadmReset,
    /// Any other action of `kinder do`.
    OtherDoAction(&'a str),
    Exec,
    Copy,
    ExportLogs,
    DeleteCluster,
    Other,
}

/// `kinder POSITIONAL… --FLAG=VALUE… -- REST…`.
#[derive(Debug, Default)]
pub(super) struct KinderCall {
    pub(super) positionals: Vec<String>,
    flags: BTreeMap<String, String>,
    pub(super) dropped_flags: BTreeSet<DroppedFlag>,
    /// The arguments after `--`.
    pub(super) trailing_args: Vec<String>,
    pub(super) has_working_dir: bool,
}

/// A flag that no step has, and that does not change what happens to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DroppedFlag {
    KubeadmVerbosity,
    Wait,
}

impl DroppedFlag {
    pub(super) fn note(self) -> &'static str {
        match self {
            Self::KubeadmVerbosity => "no step has --kubeadm-verbosity: kubeadm runs with --v=5",
            Self::Wait => "no step has --wait: it waits as long as its timeout",
        }
    }
}

fn is_nonzero_duration(text: &str) -> bool {
    text.contains(|c| matches!(c, '1'..='9'))
}

impl KinderCall {
    /// Splits the arguments of a command as kinder would: into flags with their values, positional arguments, and
    /// whatever follows `--`. `None` if the command is not kinder.
    pub(super) fn parse(command: &Command) -> Option<Self> {
        if !command.is_kinder() {
            return None;
        }
        let mut call = Self {
            has_working_dir: command.has_working_dir,
            ..Self::default()
        };

        let mut args = command.args.iter().cloned();
        while let Some(arg) = args.next() {
            if arg == "--" {
                call.trailing_args.extend(args.by_ref());
            } else if let Some(flag) = arg.strip_prefix("--") {
                call.parse_long_flag(flag, &mut args);
            } else if arg == "-v" {
                call.add_flag("kubeadm-verbosity", args.next().unwrap_or_default());
            } else if let Some(level) = arg.strip_prefix("-v") {
                call.add_flag("kubeadm-verbosity", level.to_owned());
            } else {
                call.positionals.push(arg);
            }
        }
        Some(call)
    }

    /// Reads `--NAME=VALUE`, `--SWITCH` or `--NAME VALUE`. `flag` is the argument without its dashes.
    fn parse_long_flag(&mut self, flag: &str, following_args: &mut impl Iterator<Item = String>) {
        if let Some((name, value)) = flag.split_once('=') {
            self.add_flag(name, value.to_owned());
        } else if SWITCHES.contains(&flag) {
            self.add_flag(flag, "true".into());
        } else {
            self.add_flag(flag, following_args.next().unwrap_or_default());
        }
    }

    /// Records a flag. A flag that has no effect on the cluster is dropped, so that a built-in step without that flag
    /// can still replace the command.
    fn add_flag(&mut self, name: &str, value: String) {
        match name {
            // This only changes kinder's own output, so the user needs no note about it.
            "loglevel" => {}
            "kubeadm-verbosity" => {
                self.dropped_flags.insert(DroppedFlag::KubeadmVerbosity);
            }
            // A step always waits, so it can stand in for `--wait=5m`, but not for `--wait=0s`.
            "wait" if is_nonzero_duration(&value) => {
                self.dropped_flags.insert(DroppedFlag::Wait);
            }
            _ => {
                self.flags.insert(name.to_owned(), value);
            }
        }
    }

    pub(super) fn subcommand(&self) -> Subcommand<'_> {
        match self.first_two_words() {
            ("create", "cluster") => Subcommand::CreateCluster,
            ("do", "kubeadm-init") => Subcommand::KubeadmInit,
            ("do", "kubeadm-join") => Subcommand::KubeadmJoin,
            ("do", "kubeadm-reset") => Subcommand::KubeadmReset,
            ("do", action) => Subcommand::OtherDoAction(action),
            ("exec", _) => Subcommand::Exec,
            ("cp", _) => Subcommand::Copy,
            ("export", "logs") => Subcommand::ExportLogs,
            ("delete", "cluster") => Subcommand::DeleteCluster,
            _ => Subcommand::Other,
        }
    }

    /// Returns the first two positional arguments, such as `do` and `kubeadm-init`.
    pub(super) fn first_two_words(&self) -> (&str, &str) {
        (self.positional(0), self.positional(1))
    }

    /// Returns the positional argument at `index`, or an empty string if there are fewer arguments.
    fn positional(&self, index: usize) -> &str {
        self.positionals.get(index).map_or("", String::as_str)
    }

    pub(super) fn flag(&self, name: &str) -> Option<&str> {
        self.flags.get(name).map(String::as_str)
    }

    pub(super) fn cluster_name(&self) -> &str {
        self.flag("name").unwrap_or("kind")
    }

    /// The first flag that is neither `--name` nor one of `supported`.
    pub(super) fn unsupported_flag(&self, supported: &[&str]) -> Option<&str> {
        self.flags
            .keys()
            .map(String::as_str)
            .find(|flag| *flag != "name" && !supported.contains(flag))
    }
}
