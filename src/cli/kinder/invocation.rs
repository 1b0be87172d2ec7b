//! What differs when the program is called as `kinder`: exit codes, the cluster's name, `version`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use clap::Command;

use crate::cli::{Ended, EnvironmentError, Exit, stdout};
use crate::sys::env;

/// kinder's version, which users' scripts may check.
const VERSION: &str = "1.0.0";
/// The default name of a cluster, as in kind.
pub(crate) const DEFAULT_NAME: &str = "kind";
/// Help text of `create cluster` in kinder.
const MADE: &str = "Create the containers of a cluster; then run `kinder do kubeadm-init` and `kinder do kubeadm-join`";
const MADE_EXAMPLES: &str = "Examples:\n  kinder create cluster --control-plane-nodes 3 --image kindest/node:v1.36.4\n  kinder do kubeadm-init && kinder do kubeadm-join";
const CODES: &str = "Exit codes: 0, and 1 for any failure";
/// Commands that exist under both names, as errors and help mention them.
const VERBS: [&str; 16] = [
    "advise", "build", "cp", "create", "delete", "do ", "doctor", "exec", "export", "gc", "get",
    "lint", "report", "run", "test", "watch",
];

/// The name that the program was called by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InvokedAs {
    Joinder,
    Kinder,
}

impl InvokedAs {
    /// Taken from the file name of the program or of the link to it.
    pub(crate) fn look() -> Self {
        Self::of(&std::env::args_os().next().unwrap_or_default())
    }

    /// Taken from the first word of a command line.
    pub(crate) fn of(program: &OsStr) -> Self {
        if Path::new(program).ends_with("kinder") {
            Self::Kinder
        } else {
            Self::Joinder
        }
    }

    pub(crate) fn is_kinder(self) -> bool {
        self == Self::Kinder
    }

    /// The command line for this name.
    pub(crate) fn command(self, command: Command) -> Command {
        match self {
            Self::Joinder => command,
            // clap adds the program's name itself
            // the last of several values counts, as with pflag
            Self::Kinder => spoken(command)
                .mut_subcommand("create", |create| create.mut_subcommand("cluster", made))
                .after_help(CODES)
                .mut_subcommand("do", shown)
                // flags behind the program need `--` before it, as with pflag
                .mut_subcommand("exec", |exec| {
                    exec.mut_arg("command", |words| {
                        words.trailing_var_arg(false).allow_hyphen_values(false)
                    })
                })
                .mut_subcommand("test", shown)
                .mut_subcommand("build", |build| {
                    build.mut_subcommand("node-image-variant", shown)
                })
                .mut_subcommand("get", |get| {
                    get.mut_subcommand("kubeconfig-path", shown)
                        .mut_subcommand("build-artifacts", shown)
                })
                .name("kinder")
                .bin_name("kinder")
                .version("version 1.0.0")
                .args_override_self(true),
        }
    }

    /// Replaces the program's name in a text that mentions commands.
    pub(crate) fn words(self, text: &str) -> String {
        match self {
            Self::Joinder => text.to_owned(),
            Self::Kinder => VERBS.iter().fold(text.to_owned(), |text, verb| {
                text.replace(&format!("joinder {verb}"), &format!("kinder {verb}"))
            }),
        }
    }

    /// The name of the cluster, its user and its context in the user's kubeconfig.
    pub(crate) fn context(self, cluster: &str) -> String {
        let program = if self.is_kinder() { "kind" } else { "joinder" };
        format!("{program}-{cluster}")
    }

    /// After this exit code, does the command still run in the next node?
    pub(crate) fn goes_on(self, code: u8) -> bool {
        self == Self::Joinder || code == 0
    }

    /// kinder only uses 0 and 1, except for the exit code of a command in a node.
    pub(crate) fn exit(self, exit: Exit) -> Exit {
        if self.is_kinder() && !matches!(exit, Exit::Remote(_)) {
            exit.as_kinder()
        } else {
            exit
        }
    }
}

/// `create cluster` runs no kubeadm here, so there is no kubeconfig yet.
fn made(command: Command) -> Command {
    command
        .about(MADE)
        .after_help(MADE_EXAMPLES)
        .mut_arg("kubeconfig", |arg| arg.hide(true))
        .mut_arg("order", |arg| arg.hide(true))
}

/// Commands that only kinder's users need are hidden from joinder's help.
fn shown(command: Command) -> Command {
    command.hide(false)
}

/// Adapts the help and the default names of clusters.
fn spoken(command: Command) -> Command {
    let said = |text: &clap::builder::StyledStr| {
        InvokedAs::Kinder
            .words(&text.to_string())
            .replace(" joinder-", " kind-")
    };
    let (about, after) = (
        command.get_about().map(said),
        command.get_after_help().map(said),
    );
    let command = command.mut_args(|arg| {
        let arg = if arg.get_id() == "name" && !arg.get_default_values().is_empty() {
            arg.default_value(DEFAULT_NAME)
        } else {
            arg
        };
        match arg.get_help().map(ToString::to_string) {
            Some(help) if help.contains("[default: joinder]") => {
                arg.help(help.replace("[default: joinder]", "[default: kind]"))
            }
            _ => arg,
        }
    });
    let command = about.into_iter().fold(command, Command::about);
    after
        .into_iter()
        .fold(command, Command::after_help)
        .mut_subcommands(spoken)
}

/// `kinder version`.
pub(crate) fn version() -> Ended {
    stdout::write(&format!("v{VERSION}\n"))
}

/// Why a cluster's kubeconfig has no place.
pub(crate) const NO_HOME: &str = "HOME is not set; kinder keeps kubeconfigs below it";

/// Where kinder keeps a cluster's kubeconfig.
pub(crate) fn kubeconfig_file(name: &str) -> Option<PathBuf> {
    env::var("HOME").map(|home| Path::new(&home).join(format!(".kube/kind-config-{name}")))
}

/// `get kubeconfig-path`.
pub(crate) fn kubeconfig_path(name: &str) -> Ended {
    let file = kubeconfig_file(name).ok_or_else(|| EnvironmentError(NO_HOME.into()))?;
    stdout::write(&format!("{}\n", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinder_ends_at_the_first_node_that_fails_and_its_contexts_are_kinds() {
        assert!(
            InvokedAs::Joinder.goes_on(1)
                && InvokedAs::Kinder.goes_on(0)
                && !InvokedAs::Kinder.goes_on(1)
        );
        assert_eq!(
            [
                InvokedAs::Joinder.context("a"),
                InvokedAs::Kinder.context("a")
            ],
            ["joinder-a", "kind-a"]
        );
    }

    #[test]
    fn only_the_code_of_a_command_in_a_node_is_neither_0_nor_1() {
        for (exit, kinder) in [
            (Exit::Passed, 0),
            (Exit::Failed, 1),
            (Exit::BadCommandLine, 1),
            (Exit::Left, 1),
            (Exit::Remote(7), 7),
        ] {
            assert_eq!(
                (
                    InvokedAs::Kinder.exit(exit).code(),
                    InvokedAs::Joinder.exit(exit)
                ),
                (kinder, exit)
            );
        }
    }
}
