//! `explore` and `qualify` take the version of Kubernetes as an argument. Like `run`, they also accept it as `--kubernetes`.

use std::ffi::OsString;

use clap::{Arg, Command};

/// If `words` contain `--kubernetes`, turns the argument `VERSION` into that flag.
pub(crate) fn accept_version_as_flag(grammar: Command, words: &[OsString]) -> Command {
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
