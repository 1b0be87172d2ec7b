//! What differs when the program is called as `kinder`: exit codes, the cluster's name, `version`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use clap::builder::StyledStr;
use clap::{Arg, Command};

use crate::exit::{CommandResult, EnvironmentError, Exit};
use crate::stdout;
use joinder_system::env;

/// Users' scripts may check it.
const KINDER_VERSION: &str = "1.0.0";
/// As in kind.
pub const KIND_CLUSTER_NAME: &str = "kind";
pub const NO_HOME_MESSAGE: &str = "HOME is not set; kinder keeps kubeconfigs below it";

const CREATE_CLUSTER_ABOUT: &str = "Create the containers of a cluster; then run `kinder do kubeadm-init` and `kinder do kubeadm-join`";
const CREATE_CLUSTER_EXAMPLES: &str = "Examples:\n  kinder create cluster --control-plane-nodes 3 --image kindest/node:v1.36.4\n  kinder do kubeadm-init && kinder do kubeadm-join";
const EXIT_CODES_HELP: &str = "Exit codes: 0, and 1 for any failure";

/// Commands that exist under both names, as errors and help mention them.
const SHARED_COMMANDS: [&str; 16] = [
    "advise", "build", "cp", "create", "delete", "do ", "doctor", "exec", "export", "gc", "get",
    "lint", "report", "run", "test", "watch",
];

/// The name that the program was called by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvokedAs {
    Joinder,
    Kinder,
}

impl InvokedAs {
    /// Finds out by which name this process was called, which may be the name of a link to the program.
    pub fn detect() -> Self {
        Self::from_program(&std::env::args_os().next().unwrap_or_default())
    }

    /// Finds out by which name the program was called, from the first word of a command line.
    pub fn from_program(program: &OsStr) -> Self {
        if Path::new(program).ends_with("kinder") {
            Self::Kinder
        } else {
            Self::Joinder
        }
    }

    pub fn is_kinder(self) -> bool {
        self == Self::Kinder
    }

    pub fn program_name(self) -> &'static str {
        match self {
            Self::Joinder => "joinder",
            Self::Kinder => "kinder",
        }
    }

    pub fn default_cluster_name(self) -> &'static str {
        match self {
            Self::Joinder => joinder_cluster::DEFAULT_CLUSTER_NAME,
            Self::Kinder => KIND_CLUSTER_NAME,
        }
    }

    pub fn adapt_grammar(self, grammar: Command) -> Command {
        match self {
            Self::Joinder => grammar,
            Self::Kinder => kinder_grammar(grammar),
        }
    }

    /// If the program is called as `kinder`, replaces `joinder` by `kinder` in the commands that a text mentions.
    pub fn adapt_text(self, text: &str) -> String {
        let mut text = text.to_owned();
        if self.is_kinder() {
            for command in SHARED_COMMANDS {
                text = text.replace(&format!("joinder {command}"), &format!("kinder {command}"));
            }
        }
        text
    }

    /// If the program is called as `kinder`, turns every failure into exit code 1, as kinder does. The exit code of a
    /// command that ran in a node is always passed on unchanged.
    pub fn adapt_exit(self, exit: Exit) -> Exit {
        if self.is_kinder() && !matches!(exit, Exit::Remote(_)) {
            exit.as_kinder()
        } else {
            exit
        }
    }

    /// The name of the cluster, its user and its context in the user's kubeconfig.
    pub fn context_name(self, cluster: &str) -> String {
        let program = if self.is_kinder() { "kind" } else { "joinder" };
        format!("{program}-{cluster}")
    }

    /// Whether `exec` goes on to the next node after its command has exited with `code`. kinder stops at the first
    /// failure, and joinder does not.
    pub fn continues_after(self, code: u8) -> bool {
        self == Self::Joinder || code == 0
    }
}

/// Changes clap's definition of the command line for use under the name `kinder`: it gets kinder's name, defaults and version.
fn kinder_grammar(grammar: Command) -> Command {
    let grammar = use_kinder_names(grammar)
        .mut_subcommand("create", |create| {
            create.mut_subcommand("cluster", use_kinder_help_for_create)
        })
        .after_help(EXIT_CODES_HELP);

    unhide_commands_and_adapt_exec(grammar)
        .name("kinder")
        .bin_name("kinder")
        // clap puts the program's name before this text.
        .version("version 1.0.0")
        // If a flag is repeated, its last value counts, as in Go's library pflag, which kinder uses.
        .args_override_self(true)
}

/// Shows the commands that only exist for kinder's users, and are hidden in joinder's help. Also makes `exec` parse as kinder's.
fn unhide_commands_and_adapt_exec(grammar: Command) -> Command {
    grammar
        .mut_subcommand("do", unhide)
        .mut_subcommand("exec", require_separator_before_flags)
        .mut_subcommand("test", unhide)
        .mut_subcommand("build", |build| {
            build.mut_subcommand("node-image-variant", unhide)
        })
        .mut_subcommand("get", |get| {
            get.mut_subcommand("kubeconfig-path", unhide)
                .mut_subcommand("build-artifacts", unhide)
        })
}

/// Gives `create cluster` kinder's help. Under the name `kinder` the command does not run kubeadm, so the flags that
/// only matter with kubeadm are hidden.
fn use_kinder_help_for_create(command: Command) -> Command {
    command
        .about(CREATE_CLUSTER_ABOUT)
        .after_help(CREATE_CLUSTER_EXAMPLES)
        .mut_arg("kubeconfig", |arg| arg.hide(true))
        .mut_arg("external_load_balancer", |arg| arg.hide(false))
        .mut_arg("wait", |arg| arg.hide(true))
        .mut_arg("order", |arg| arg.hide(true))
        .mut_arg("fast", |arg| arg.hide(true))
}

/// Makes `exec` require `--` before a command that has flags, as kinder's flag parser does.
fn require_separator_before_flags(exec: Command) -> Command {
    exec.mut_arg("command", |arg| {
        arg.trailing_var_arg(false).allow_hyphen_values(false)
    })
}

/// Shows a command in the help. Commands that only kinder's users need are hidden by default.
fn unhide(command: Command) -> Command {
    command.hide(false)
}

/// Replaces joinder's program name and default cluster name by kinder's, in a command and all its subcommands.
fn use_kinder_names(mut command: Command) -> Command {
    if let Some(about) = command.get_about().map(adapt_help_text) {
        command = command.about(about);
    }
    if let Some(after_help) = command.get_after_help().map(adapt_help_text) {
        command = command.after_help(after_help);
    }
    command
        .mut_args(adapt_default_cluster_name)
        .mut_subcommands(use_kinder_names)
}

fn adapt_help_text(text: &StyledStr) -> String {
    InvokedAs::Kinder
        .adapt_text(&text.to_string())
        .replace(" joinder-", " kind-")
}

/// Makes `kind` the default of the flag `--name`, both as its value and in its help.
fn adapt_default_cluster_name(mut arg: Arg) -> Arg {
    // A `--name` without a default value stays optional.
    if arg.get_id() == "name" && !arg.get_default_values().is_empty() {
        arg = arg.default_value(KIND_CLUSTER_NAME);
    }
    // Such a flag may mention the default in its help text instead.
    if let Some(help) = arg.get_help().map(ToString::to_string)
        && help.contains("[default: joinder]")
    {
        arg = arg.help(help.replace("[default: joinder]", "[default: kind]"));
    }
    arg
}

pub fn print_version() -> CommandResult {
    stdout::print_text(&format!("v{KINDER_VERSION}\n"))
}

/// Where kinder keeps a cluster's kubeconfig; `None` without `HOME`.
pub fn kubeconfig_file(cluster: &str) -> Option<PathBuf> {
    let home = env::var("HOME")?;
    Some(Path::new(&home).join(format!(".kube/kind-config-{cluster}")))
}

pub fn print_kubeconfig_path(cluster: &str) -> CommandResult {
    let file = kubeconfig_file(cluster).ok_or_else(|| EnvironmentError(NO_HOME_MESSAGE.into()))?;
    stdout::print_text(&format!("{}\n", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_kinder_ends_at_the_first_node_that_fails() {
        assert!(InvokedAs::Joinder.continues_after(1));
        assert!(InvokedAs::Kinder.continues_after(0));
        assert!(!InvokedAs::Kinder.continues_after(1));
    }

    #[test]
    fn kinders_contexts_are_named_as_kinds() {
        assert_eq!(InvokedAs::Joinder.context_name("a"), "joinder-a");
        assert_eq!(InvokedAs::Kinder.context_name("a"), "kind-a");
    }

    #[test]
    fn only_the_code_of_a_command_in_a_node_is_neither_0_nor_1() {
        for (exit, kinder_code) in [
            (Exit::Passed, 0),
            (Exit::Failed, 1),
            (Exit::BadCommandLine, 1),
            (Exit::Leftovers, 1),
            (Exit::Remote(7), 7),
        ] {
            assert_eq!(InvokedAs::Kinder.adapt_exit(exit).code(), kinder_code);
            assert_eq!(InvokedAs::Joinder.adapt_exit(exit), exit);
        }
    }
}
