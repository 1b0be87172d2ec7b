//! Accepts flags as Go's pflag does, which kinder's users are used to: `--verbose=false`.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Command};

use joinder_frontend::arg_parsers::parse_go_bool;

/// Parses a command line, and also accepts two forms that the Go tool kinder accepts: a flag before a subcommand of
/// `do`, as in `do --name=x kubeadm-init`, and a switch with a value, as in `--verbose=false`.
pub(crate) fn parse_matches(
    grammar: Command,
    words: &[OsString],
) -> Result<ArgMatches, clap::Error> {
    let words = move_action_before_flags(&grammar, words.to_vec());
    let strict_error = match grammar.clone().try_get_matches_from(&words) {
        Ok(matches) => return Ok(matches),
        Err(error) if is_help_or_version(&error) => return Err(error),
        Err(error) => error,
    };

    // Switches only take values in this second attempt, so that the help and most errors show them as plain switches.
    match with_lenient_switches(grammar).try_get_matches_from(&words) {
        Ok(matches) => Ok(matches),
        // Both attempts have found the same kind of mistake, and the strict one words it better.
        Err(lenient_error) if lenient_error.kind() == strict_error.kind() => Err(strict_error),
        Err(lenient_error) => Err(lenient_error),
    }
}

/// Whether clap's error is really the help or the version, which clap returns as errors.
pub(crate) fn is_help_or_version(error: &clap::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
    )
}

/// Turns `do --name=x kubeadm-init` into `do kubeadm-init --name=x`. kinder allows flags before the action, but clap does not.
/// Other command lines are returned unchanged.
fn move_action_before_flags(grammar: &Command, mut words: Vec<OsString>) -> Vec<OsString> {
    let Some(do_command) = grammar.find_subcommand("do") else {
        return words;
    };
    let Some(do_index) = find_do_command(&words) else {
        return words;
    };

    let after_do = do_index + 1;
    let action_index =
        (after_do..words.len()).find(|index| do_command.find_subcommand(&words[*index]).is_some());
    if let Some(action_index) = action_index {
        let action = words.remove(action_index);
        words.insert(after_do, action);
    }
    words
}

/// The index of the word `do` if that is the command, as in `kinder --loglevel debug do kubeadm-init`. Returns `None`
/// if it is missing, or is an argument of another command.
fn find_do_command(words: &[OsString]) -> Option<usize> {
    // The first word is the program's name.
    let do_index = (1..words.len()).find(|index| words[*index] == "do")?;

    if has_only_log_level_flags(&words[1..do_index]) {
        Some(do_index)
    } else {
        None
    }
}

/// Whether `words` are either `--loglevel LEVEL`, or any number of `--loglevel=LEVEL`.
fn has_only_log_level_flags(words: &[OsString]) -> bool {
    match words {
        [flag, _level] if flag == "--loglevel" => true,
        _ => words
            .iter()
            .all(|word| word.to_string_lossy().starts_with("--loglevel=")),
    }
}

/// Lets every switch take a value as well.
fn with_lenient_switches(command: Command) -> Command {
    command
        .mut_args(allow_boolean_value)
        .mut_subcommands(with_lenient_switches)
}

/// Lets a switch such as `--verbose` also be written as `--verbose=true` or `--verbose=false`. Other arguments are returned
/// unchanged.
fn allow_boolean_value(arg: Arg) -> Arg {
    if !matches!(arg.get_action(), ArgAction::SetTrue) {
        return arg;
    }
    arg.action(ArgAction::Set)
        .num_args(0..=1)
        .require_equals(true)
        .default_value("false")
        .default_missing_value("true")
        .value_parser(parse_go_bool)
        .value_name("BOOL")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grammar::flag_groups::ShownFlags;
    use crate::grammar::help;
    use joinder_frontend::InvokedAs;

    /// All arguments of a command and its subcommands.
    fn all_arguments(command: &Command) -> Vec<Arg> {
        let of_subcommands = command.get_subcommands().flat_map(all_arguments);
        command
            .get_arguments()
            .cloned()
            .chain(of_subcommands)
            .collect()
    }

    fn split_words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    #[test]
    fn every_switch_of_every_command_takes_a_value_too() {
        let grammar = help::grammar(InvokedAs::Joinder, ShownFlags::All);
        let strict_arguments = all_arguments(&grammar);
        let lenient_arguments = all_arguments(&with_lenient_switches(grammar));
        assert_eq!(strict_arguments.len(), lenient_arguments.len());

        let mut switches = 0;
        for (strict, lenient) in strict_arguments.iter().zip(&lenient_arguments) {
            assert_eq!(strict.get_id(), lenient.get_id());
            assert!(
                !matches!(
                    lenient.get_action(),
                    ArgAction::SetTrue | ArgAction::SetFalse
                ),
                "{}",
                lenient.get_id()
            );

            if matches!(strict.get_action(), ArgAction::SetTrue) {
                switches += 1;
                assert_eq!(lenient.get_default_values(), ["false"]);
                assert!(
                    lenient.is_require_equals_set(),
                    "a value that stands apart is the next argument"
                );
            }
        }
        assert!(switches > 20, "{switches}");
    }

    #[test]
    fn flags_may_stand_before_an_action() {
        let grammar = help::grammar(InvokedAs::Joinder, ShownFlags::All);
        for (line, expected) in [
            (
                "kinder do --name=x --wait 5m kubeadm-init --dry-run",
                "kinder do kubeadm-init --name=x --wait 5m --dry-run",
            ),
            (
                "kinder --loglevel debug do -v 6 kubeadm-join",
                "kinder --loglevel debug do kubeadm-join -v 6",
            ),
            (
                "kinder do kubeadm-init --name=x",
                "kinder do kubeadm-init --name=x",
            ),
            ("kinder do --name=x bogus", "kinder do --name=x bogus"),
            (
                "kinder exec cp1 do this kubeadm-init",
                "kinder exec cp1 do this kubeadm-init",
            ),
        ] {
            assert_eq!(
                move_action_before_flags(&grammar, split_words(line)),
                split_words(expected)
            );
        }
    }

    /// The value of the switch in a command with one switch and one positional argument.
    fn parse_switch(line: &str) -> Result<bool, ErrorKind> {
        let switch = Arg::new("flag")
            .long("flag")
            .short('f')
            .action(ArgAction::SetTrue);
        let grammar = Command::new("x").arg(switch).arg(Arg::new("more"));

        match parse_matches(grammar, &split_words(line)) {
            Ok(matches) => Ok(matches.get_flag("flag")),
            Err(error) => Err(error.kind()),
        }
    }

    #[test]
    fn what_go_takes_for_a_boolean_is_one() {
        for (suffix, expected) in [
            ("", true),
            ("=1", true),
            ("=t", true),
            ("=TRUE", true),
            ("=True", true),
            ("=0", false),
            ("=F", false),
            ("=false", false),
        ] {
            assert_eq!(
                parse_switch(&format!("x --flag{suffix}")),
                Ok(expected),
                "{suffix}"
            );
            assert_eq!(
                parse_switch(&format!("x -f{suffix} more")),
                Ok(expected),
                "{suffix}"
            );
        }
        assert_eq!(parse_switch("x"), Ok(false));

        for value in ["yes", "tRUE", "", "2"] {
            assert_eq!(
                parse_switch(&format!("x --flag={value}")),
                Err(ErrorKind::ValueValidation),
                "{value}"
            );
        }
        assert_eq!(
            parse_switch("x --flag more most"),
            Err(ErrorKind::UnknownArgument)
        );
        assert_eq!(
            parse_switch("x --flag=true --bogus"),
            Err(ErrorKind::UnknownArgument),
            "not that the flag has a value"
        );
    }
}
