//! The command line as text: grouped help, completions, man pages, and `docs/reference/cli.md`.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;

use anyhow::Context;
use clap::{Arg, ArgAction, Command, CommandFactory};
use clap_complete::Shell;

use super::commands::Cli;
use super::flag_groups::{ShownFlags, group_flags};
use joinder_frontend::{CommandResult, Exit, InvokedAs, stderr, stdout};

/// Commands by purpose. A test checks that none is missing.
const GROUPS: &[CommandGroup] = &[
    CommandGroup {
        heading: "Tests",
        commands: &[
            "run", "explore", "qualify", "lint", "migrate", "schema", "report", "test",
        ],
    },
    CommandGroup {
        heading: "Troubleshooting",
        commands: &["explain", "watch", "advise", "doctor", "gc"],
    },
    CommandGroup {
        heading: "Clusters",
        commands: &[
            "create", "scale", "load", "save", "fork", "get", "exec", "cp", "export", "delete",
            "do",
        ],
    },
    CommandGroup {
        heading: "Images",
        commands: &["build"],
    },
    CommandGroup {
        heading: "Other commands",
        commands: &["version", "completion", "man", "help"],
    },
];

struct CommandGroup {
    heading: &'static str,
    commands: &'static [&'static str],
}

/// clap's definition of the whole command line, with a help text that lists the commands in groups.
pub(crate) fn grammar(invoked_as: InvokedAs, shown: ShownFlags) -> Command {
    let definition = with_compact_help(invoked_as.adapt_grammar(Cli::command()));
    let definition = group_flags(definition, shown);

    // The list is made from a built copy, because clap only adds its subcommand `help` when it builds a command.
    let mut built = definition.clone();
    built.build();
    let commands = list_commands_by_group(&built);

    // clap fills in the placeholders in braces.
    let header = "{about}{after-help}\n\n{usage-heading} {usage}\n\n";
    definition.help_template([header, &commands, "Options:\n{options}"].concat())
}

/// Changes the help of a command and of all its subcommands: the examples come first, and `--help` prints clap's short form,
/// which has no blank lines between flags.
fn with_compact_help(command: Command) -> Command {
    let help_flag = Arg::new("help")
        .short('h')
        .long("help")
        .help("Print help")
        .action(ArgAction::HelpShort);

    command
        .disable_help_flag(true)
        .arg(help_flag)
        // The examples are in `{after-help}`.
        .help_template("{about}{after-help}\n\n{usage-heading} {usage}\n\n{all-args}")
        .mut_subcommands(with_compact_help)
}

/// The part of the help that lists the visible commands below the headings of `GROUPS`, each with its summary.
fn list_commands_by_group(root: &Command) -> String {
    let summaries: BTreeMap<&str, String> = root
        .get_subcommands()
        .filter(|command| !command.is_hide_set())
        .map(|command| (command.get_name(), summary(command)))
        .collect();
    let name_width = summaries.keys().map(|name| name.len()).max().unwrap_or(0);

    let mut text = String::new();
    for group in GROUPS {
        let _ = writeln!(text, "{}:", group.heading);
        for name in group.commands {
            if let Some(summary) = summaries.get(name) {
                let _ = writeln!(text, "  {name:name_width$}  {summary}");
            }
        }
        text.push('\n');
    }
    text
}

fn summary(command: &Command) -> String {
    command
        .get_about()
        .map(ToString::to_string)
        .unwrap_or_default()
}

pub(crate) fn print_completion(shell: Shell) -> CommandResult {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "joinder", &mut script);
    stdout::print_verbatim(&String::from_utf8_lossy(&script))
}

/// Writes one man page for each command into `dir`, which is created if it is missing.
pub(crate) fn write_man_pages(dir: &Path) -> CommandResult {
    std::fs::create_dir_all(dir)
        .and_then(|()| clap_mangen::generate_to(Cli::command(), dir))
        .with_context(|| format!("cannot write man pages to {}", dir.display()))?;
    stderr::print(&format!("man pages are in {}", dir.display()));
    Ok(Exit::Passed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::text::style::surround_nonempty;
    use joinder_system::env;

    const PAGE_HEAD: &str = "# Command line

<!-- Made from the help: JOINDER_UPDATE=1 cargo test --lib manual -->

See also the [exit codes](exit-codes.md). The commands that come from kinder, such as `test workflow`, `do` and `build node-image-variant`, are in
[Compatibility with kinder](kinder.md).
";

    /// The visible commands without subcommands, such as `run` and `get clusters`.
    fn leaf_commands(command: &Command) -> Vec<&Command> {
        let leaves: Vec<&Command> = command
            .get_subcommands()
            .filter(|subcommand| subcommand.get_name() != "help" && !subcommand.is_hide_set())
            .flat_map(leaf_commands)
            .collect();
        if leaves.is_empty() {
            vec![command]
        } else {
            leaves
        }
    }

    /// Without hidden arguments, and without clap's own, which every command has.
    fn documented_arguments(command: &Command) -> Vec<&Arg> {
        use ArgAction::{Help, HelpLong, HelpShort, Version};

        command
            .get_arguments()
            .filter(|arg| {
                !arg.is_hide_set()
                    && !matches!(arg.get_action(), Help | HelpLong | HelpShort | Version)
            })
            .collect()
    }

    /// All commands as a Markdown page.
    fn reference_page() -> String {
        let mut root = Cli::command();
        root.build();

        let mut text = String::from(PAGE_HEAD);
        let mut described_rows = BTreeMap::new();
        for command in leaf_commands(&root) {
            text += &command_section(command, &mut described_rows);
        }
        text
    }

    /// `described_rows` has the rows of the earlier sections, each with the name of its command.
    fn command_section<'a>(
        command: &'a Command,
        described_rows: &mut BTreeMap<String, &'a str>,
    ) -> String {
        let name = command.get_bin_name().unwrap_or(command.get_name());
        let usage = command.clone().render_usage().to_string();
        let usage = usage.trim_start_matches("Usage: ");
        let mut text = format!(
            "\n## `{name}`\n\n{}.\n\n```\n{usage}\n```\n",
            summary(command)
        );

        text += &describe_arguments(name, command, described_rows);
        if let Some(after_help) = command.get_after_help() {
            text.extend(
                after_help
                    .to_string()
                    .split("\n\n")
                    .map(paragraph_as_markdown),
            );
        }
        text
    }

    /// A table of the command's own arguments, and links for the flags that it shares with earlier commands.
    fn describe_arguments<'a>(
        name: &'a str,
        command: &Command,
        described_rows: &mut BTreeMap<String, &'a str>,
    ) -> String {
        let mut rows = String::new();
        let mut shared_flags: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for arg in documented_arguments(command) {
            let row = argument_row(arg);
            if let (Some(other), Some(flag)) = (described_rows.get(&row), arg.get_long()) {
                shared_flags
                    .entry(other)
                    .or_default()
                    .push(format!("`--{flag}`"));
            } else {
                rows += &row;
                described_rows.insert(row, name);
            }
        }

        let head = "\n| argument | description | default |\n|---|---|---|\n";
        let mut text = surround_nonempty(head, &rows, "");
        for (other, flags) in shared_flags {
            let anchor = other.replace(' ', "-");
            let _ = writeln!(
                text,
                "\nAs in [`{other}`](#{anchor}): {}.",
                flags.join(", ")
            );
        }
        text
    }

    /// A paragraph of the help: its text, then its indented lines as commands.
    fn paragraph_as_markdown(paragraph: &str) -> String {
        let mut prose = Vec::new();
        let mut commands = Vec::new();
        for line in paragraph.lines() {
            if line.starts_with("  ") {
                commands.push(line.trim());
            } else if line != "Examples:" {
                prose.push(line);
            }
        }

        let mut text = String::new();
        if !prose.is_empty() {
            let _ = write!(text, "\n{}\n", prose.join("\n"));
        }
        if !commands.is_empty() {
            let _ = write!(text, "\n```sh\n{}\n```\n", commands.join("\n"));
        }
        text
    }

    fn argument_row(arg: &Arg) -> String {
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let (mut meaning, mut default) = match help.split_once(" [default: ") {
            Some((meaning, default)) => {
                (meaning.to_owned(), default.trim_end_matches(']').to_owned())
            }
            None => (help, default_values(arg)),
        };

        let choices = possible_values(arg);
        if !arg.get_action().takes_values() {
            default.clear();
        } else if !choices.is_empty() {
            let _ = write!(meaning, ": {choices}");
        }
        format!(
            "| `{}` | {} | {} |\n",
            escape_cell(&argument_syntax(arg)),
            escape_cell(&meaning),
            escape_cell(&default)
        )
    }

    /// `-o, --output OUTPUT`.
    fn argument_syntax(arg: &Arg) -> String {
        let short = arg.get_short().map(|short| format!("-{short}"));
        let long = arg.get_long().map(|long| format!("--{long}"));
        let flags: Vec<String> = short.into_iter().chain(long).collect();

        let mut syntax = flags.join(", ");
        if arg.get_action().takes_values() {
            for name in arg.get_value_names().unwrap_or_default() {
                let _ = write!(syntax, " {name}");
            }
        }
        syntax.trim().to_owned()
    }

    fn default_values(arg: &Arg) -> String {
        let values: Vec<_> = arg
            .get_default_values()
            .iter()
            .map(|value| value.to_string_lossy())
            .collect();
        values.join(" ")
    }

    fn possible_values(arg: &Arg) -> String {
        let values: Vec<String> = arg
            .get_possible_values()
            .iter()
            .filter(|value| !value.is_hide_set())
            .map(|value| format!("`{}`", value.get_name()))
            .collect();
        values.join(", ")
    }

    fn escape_cell(text: &str) -> String {
        text.replace('|', "\\|").replace('*', "\\*")
    }

    #[test]
    fn the_manual_in_docs_is_up_to_date() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/cli.md");
        let expected = reference_page();
        if env::var("JOINDER_UPDATE").is_some() {
            std::fs::write(&path, &expected).expect("written");
        }

        let actual = std::fs::read_to_string(&path).unwrap_or_default();
        let first_difference = expected
            .lines()
            .zip(actual.lines())
            .find(|(expected, actual)| expected != actual);
        assert!(
            expected == actual,
            "docs/reference/cli.md is not what the program says: JOINDER_UPDATE=1 cargo test --lib manual; first: {first_difference:?}"
        );
    }

    #[test]
    fn every_command_has_a_summary_and_examples_if_it_takes_arguments() {
        let mut root = Cli::command();
        root.build();
        root.clone().debug_assert();

        let commands = leaf_commands(&root);
        assert!(commands.len() > 10);
        for command in commands {
            let name = command.get_bin_name().unwrap_or_default();
            let summary = summary(command);
            assert!(
                !summary.is_empty() && !summary.ends_with('.'),
                "{name}: one line without a full stop"
            );

            let has_examples = command
                .get_after_help()
                .is_some_and(|help| help.to_string().contains("Examples:\n"));
            assert!(
                documented_arguments(command).is_empty() || has_examples,
                "{name} takes arguments and has no examples"
            );
        }
    }

    #[test]
    fn the_help_lists_every_command_once() {
        let help = grammar(InvokedAs::Joinder, ShownFlags::All)
            .render_help()
            .to_string();

        for command in Cli::command()
            .get_subcommands()
            .filter(|command| !command.is_hide_set())
        {
            let line_start = format!("  {} ", command.get_name());
            let lines = help.lines().filter(|line| line.starts_with(&line_start));
            assert_eq!(lines.count(), 1, "{}:\n{help}", command.get_name());
        }
    }
}
