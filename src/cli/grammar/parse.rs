//! From the words of a command line to a command.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command, FromArgMatches};

use super::commands::Cli;
use super::flag_groups::ShownFlags;
use super::{help, pflag};
use joinder_frontend::InvokedAs;

/// Parses a command line whose first word is the program's name, and runs nothing.
///
/// # Errors
/// Fails if the command line is invalid. If it asks for the help or the version, clap returns that text as an error too.
pub(crate) fn parse(words: &[OsString]) -> Result<Cli, clap::Error> {
    let program = words.first().map(OsString::as_os_str).unwrap_or_default();
    let invoked_as = InvokedAs::from_program(program);

    let grammar = help::grammar(invoked_as, ShownFlags::for_command_line(words));
    let grammar = accept_version_as_flag(grammar, words);
    pflag::parse_matches(grammar, words)
        .and_then(|matches| Cli::from_arg_matches(&matches))
        .map_err(|error| suggest_how_to_start(error, words))
        .map_err(|error| remove_tip_to_escape_flag(error, words))
}

/// clap suggests `-- --flag` for an unknown flag, but `run` would start that as a command.
fn remove_tip_to_escape_flag(mut error: clap::Error, words: &[OsString]) -> clap::Error {
    if error.kind() == ErrorKind::UnknownArgument && words.get(1).is_some_and(|word| word == "run")
    {
        error.remove(ContextKind::Suggested);
    }
    error
}

/// People try `init` and `new` to start a file or a cluster. clap would only suggest a similar spelling, such as `lint`.
fn suggest_how_to_start(mut error: clap::Error, words: &[OsString]) -> clap::Error {
    let command = words.get(1).and_then(|word| word.to_str());
    if error.kind() != ErrorKind::InvalidSubcommand || !matches!(command, Some("init" | "new")) {
        return error;
    }

    let tips = vec![
        "to write your own test: joinder get workflow join/tutorial > my.yaml".into(),
        "to create a cluster: joinder create cluster".into(),
    ];
    error.remove(ContextKind::SuggestedSubcommand);
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    error
}

/// `explore` and `qualify` take the version of Kubernetes as an argument. Like `run`, they also accept it as `--kubernetes`.
fn accept_version_as_flag(grammar: Command, words: &[OsString]) -> Command {
    let has_flag = words
        .iter()
        .any(|word| word.to_string_lossy().split('=').next() == Some("--kubernetes"));
    if !has_flag {
        return grammar;
    }

    grammar
        .mut_subcommand("explore", |explore| {
            explore.mut_args(turn_version_into_flag)
        })
        .mut_subcommand("qualify", |qualify| {
            qualify.mut_args(turn_version_into_flag)
        })
}

fn turn_version_into_flag(arg: Arg) -> Arg {
    let is_version = matches!(arg.get_value_names(), Some([name]) if name == "VERSION");
    if is_version && arg.is_positional() {
        arg.long("kubernetes")
    } else {
        arg
    }
}
