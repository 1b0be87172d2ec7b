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

fn has_nonzero_digit(text: &str) -> bool {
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
                match flag.split_once('=') {
                    Some((name, value)) => call.add_flag(name, value.to_owned()),
                    None if SWITCHES.contains(&flag) => call.add_flag(flag, "true".into()),
                    None => call.add_flag(flag, args.next().unwrap_or_default()),
                }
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

    /// Records a flag of this kinder command.
    ///
    /// The command can only be replaced by a built-in step if that step supports every flag in `self.flags`. So flags
    /// that have no effect on the cluster are kept out of `self.flags`. Some of them go into `self.dropped_flags`
    /// instead, so that the user gets a note about them.
    fn add_flag(&mut self, name: &str, value: String) {
        match name {
            "loglevel" => {}
            "kubeadm-verbosity" => {
                self.dropped_flags.insert(DroppedFlag::KubeadmVerbosity);
            }
            // A step always waits, so it can stand in for `--wait=5m`, but not for `--wait=0s`.
            "wait" if has_nonzero_digit(&value) => {
                self.dropped_flags.insert(DroppedFlag::Wait);
            }
            _ => {
                self.flags.insert(name.to_owned(), value);
            }
        }
    }

    /// Returns the first two positional arguments, such as `do` and `kubeadm-init`.
    pub(super) fn subcommand(&self) -> (&str, &str) {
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
