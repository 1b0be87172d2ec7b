//! Adds the flags of an earlier run to the command line of its rerun.
//!
//! They come from the command that repeats a case, which has each of [`ClusterOptions::flags`] with secrets masked.

use std::ffi::OsString;
use std::path::Path;

use clap::Args;
use clap::error::ErrorKind;

use super::shell_words::split_words;
use crate::grammar::commands::Command;
use crate::grammar::parse::parse;
use crate::run::run_args::RunArgs;
use joinder_frontend::{UsageError, stderr};
use joinder_model::text::make_printable;
use joinder_run::runner::{ClusterOptions, FailedCases};
use joinder_system::secret::MASK;
use joinder_system::shell::command_line;

#[derive(PartialEq, Eq)]
struct RecordedFlag {
    /// With its dashes.
    name: String,
    value: Option<String>,
}

impl RecordedFlag {
    fn to_word(&self) -> String {
        match &self.value {
            Some(value) => format!("{}={value}", self.name),
            None => self.name.clone(),
        }
    }
}

/// Returns the arguments of this process, `given`, with those options for clusters that only the earlier run had.
pub(crate) fn add_recorded_flags(
    given: &RunArgs,
    earlier_run: &FailedCases,
) -> Result<RunArgs, UsageError> {
    let given_options = given.cluster_options();
    let mut missing_flags = given_options.flags();
    missing_flags.retain(|flag| !flag.is_given());

    let mut added_words = Vec::new();
    for flag in read_flags(earlier_run)? {
        let is_missing = missing_flags.iter().any(|known| known.name == flag.name);
        if !is_missing || conflicts_with_command_line(&flag) {
            continue;
        }
        if flag.to_word().contains(MASK) {
            return Err(ask_for(&flag.name, "has a secret, which was not recorded"));
        }
        added_words.push(flag.to_word());
    }

    let mut args = parse_with(&added_words).map_err(|error| {
        let reason = error.kind();
        let flags = command_line(&added_words);
        UsageError(format!(
            "--rerun-failed: cannot use the recorded flags {flags}: {reason}; give them again"
        ))
    })?;
    // A label such as `ci/latest` is only resolved in the given arguments.
    args.kubernetes = given.kubernetes.clone().or(args.kubernetes);
    check_files_exist(&args.cluster_options(), &given_options)?;

    if !added_words.is_empty() {
        let flags = command_line(&added_words);
        stderr::print(&format!("with the flags of that run: {flags}"));
    }
    Ok(args)
}

/// The flags of all failed cases, each once. The command of a case lacks those that its workflow ignores.
fn read_flags(run: &FailedCases) -> Result<Vec<RecordedFlag>, UsageError> {
    let grammar = RunArgs::augment_args(clap::Command::new("run"));

    let mut flags = Vec::new();
    for case in &run.cases {
        if split_words(&case.repeat_command).is_some_and(|words| words.contains(&"--".to_owned())) {
            return Err(UsageError(format!(
                "--rerun-failed repeats only workflows; run the command again:\n  {}",
                make_printable(&case.repeat_command)
            )));
        }
        let flags_of_case = parse_flags(&case.repeat_command, &grammar).ok_or_else(|| {
            UsageError(format!(
                "--rerun-failed: this joinder cannot read the flags of that run; its command was\n  {}",
                make_printable(&case.repeat_command)
            ))
        })?;
        for flag in flags_of_case {
            if !flags.contains(&flag) {
                flags.push(flag);
            }
        }
    }
    Ok(flags)
}

/// `None` if the command is damaged, or has a flag that `grammar` lacks.
fn parse_flags(command: &str, grammar: &clap::Command) -> Option<Vec<RecordedFlag>> {
    let mut words = split_words(command)?.into_iter();

    let mut flags = Vec::new();
    while let Some(name) = words.next() {
        let Some(long) = name.strip_prefix("--") else {
            continue;
        };
        let mut arguments = grammar.get_arguments();
        let argument = arguments.find(|argument| argument.get_long() == Some(long))?;
        let value = if argument.get_action().takes_values() {
            Some(words.next()?)
        } else {
            None
        };
        flags.push(RecordedFlag { name, value });
    }
    Some(flags)
}

/// The command line also overrides a flag by one that excludes it, as `--image` does `--etcd-version`.
fn conflicts_with_command_line(flag: &RecordedFlag) -> bool {
    parse_with(&[flag.to_word()]).is_err_and(|error| error.kind() == ErrorKind::ArgumentConflict)
}

/// Parses the command line of this process as if these flags followed its word `run`.
fn parse_with(flags: &[String]) -> Result<RunArgs, clap::Error> {
    let mut words: Vec<OsString> = std::env::args_os().collect();
    let run_index = words.iter().position(|word| word == "run");
    let later_words = words.split_off(run_index.map_or(words.len(), |index| index + 1));
    words.extend(flags.iter().map(OsString::from));
    words.extend(later_words);

    match parse(&words)?.command {
        Command::Run(args) => Ok(args),
        _ => Err(clap::Error::new(ErrorKind::InvalidSubcommand)),
    }
}

/// Checks the paths of `options` that are not among the `given` ones.
fn check_files_exist(options: &ClusterOptions, given: &ClusterOptions) -> Result<(), UsageError> {
    let programs = options.replaced_programs();
    let config = options.config.as_deref().map(|path| ("config", path));
    for (name, path) in programs.chain(config) {
        let is_given = given.input_files().any(|given_path| given_path == path);
        if !is_given && !path.is_file() {
            let problem = format!("names {}, which is not a file", path.display());
            return Err(ask_for(&format!("--{name}"), &problem));
        }
    }

    // The engine would mount an empty directory instead. A source without a slash is the name of a volume.
    let sources = options.volume.iter().filter_map(|mount| {
        let (source, _destination) = mount.split_once(':')?;
        source.contains('/').then_some(source)
    });
    for source in sources {
        if given.volume.is_empty() && !Path::new(source).exists() {
            let problem = format!("names {source}, which does not exist");
            return Err(ask_for("--volume", &problem));
        }
    }
    Ok(())
}

fn ask_for(flag: &str, problem: &str) -> UsageError {
    UsageError(make_printable(&format!(
        "--rerun-failed: the {flag} of that run {problem}; give {flag} again"
    )))
}
