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

    /// Records a flag. Flags that do not change what happens to the cluster are dropped, so that they do not keep the
    /// call from becoming one of joinder's steps. Some of those are remembered for a note to the user.
    fn add_flag(&mut self, name: &str, value: String) {
        let is_above_zero = value.contains(|digit| matches!(digit, '1'..='9'));
        match name {
            "loglevel" => {}
            "kubeadm-verbosity" => {
                self.dropped_flags.insert(DroppedFlag::KubeadmVerbosity);
            }
            // A step always waits. `--wait=0` therefore stays among the flags, and prevents the conversion.
            "wait" if is_above_zero => {
                self.dropped_flags.insert(DroppedFlag::Wait);
            }
            _ => {
                self.flags.insert(name.to_owned(), value);
            }
        }
    }

    /// Its first two arguments, such as `do` and `kubeadm-init`.
    pub(super) fn subcommand(&self) -> (&str, &str) {
        (self.positional(0), self.positional(1))
    }

    /// Empty if there are not so many.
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
