//! How the terminal is used, decided once, and how text is made safe for whoever reads it.

use std::io::IsTerminal;

use crate::ci::github;
use joinder_system::env;
use joinder_system::secret::mask;
use joinder_system::terminal::make_printable;

/// What the user has chosen about a run's output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DisplayOptions {
    pub verbosity: Verbosity,
    /// With `None`, the terminal and `NO_COLOR` decide.
    pub use_colour: Option<bool>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Verbosity {
    Quiet,
    #[default]
    Normal,
    Verbose,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OutputMode {
    pub(crate) view: View,
    pub(crate) use_colour: bool,
    pub(crate) reader: LogReader,
}

/// How events are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum View {
    /// Permanent lines, and below them the current state.
    Live,
    /// Lines only.
    Plain,
    /// Lines with phases and output.
    Verbose,
    /// Only warnings and the results of cases.
    Quiet,
}

/// Who reads the output. CI systems interpret commands in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LogReader {
    #[default]
    Person,
    GitHub,
    GitLab,
}

#[derive(Clone, Debug, Default)]
struct Environment {
    is_stderr_terminal: bool,
    is_in_ci: bool,
    /// `TERM`.
    terminal_type: Option<String>,
    /// Whether `NO_COLOR` is set.
    no_color: bool,
    reader: LogReader,
}

impl OutputMode {
    pub(crate) fn detect(options: DisplayOptions) -> Self {
        let environment = Environment {
            reader: LogReader::detect(),
            is_stderr_terminal: std::io::stderr().is_terminal(),
            is_in_ci: env::in_ci(),
            terminal_type: env::var("TERM"),
            no_color: env::var("NO_COLOR").is_some(),
        };
        Self::choose(&environment, options)
    }

    /// Chooses how events are shown. The live view needs a terminal that can move its cursor,
    /// outside of a CI job. Colours only need such a terminal, and `NO_COLOR` turns them off.
    fn choose(environment: &Environment, options: DisplayOptions) -> Self {
        let is_capable_terminal =
            environment.is_stderr_terminal && environment.terminal_type.as_deref() != Some("dumb");
        let is_watched_by_person = environment.reader == LogReader::Person && !environment.is_in_ci;

        let view = match options.verbosity {
            Verbosity::Quiet => View::Quiet,
            Verbosity::Verbose => View::Verbose,
            Verbosity::Normal if is_capable_terminal && is_watched_by_person => View::Live,
            Verbosity::Normal => View::Plain,
        };
        Self {
            view,
            use_colour: options
                .use_colour
                .unwrap_or(is_capable_terminal && !environment.no_color),
            reader: environment.reader,
        }
    }
}

impl LogReader {
    fn detect() -> Self {
        if is_variable_true("GITHUB_ACTIONS") {
            Self::GitHub
        } else if is_variable_true("GITLAB_CI") {
            Self::GitLab
        } else {
            Self::Person
        }
    }

    /// Changes `text` so that this reader finds no command in it.
    pub(crate) fn escape_commands(self, text: &str) -> String {
        match self {
            Self::GitHub => github::escape_commands(text),
            Self::Person | Self::GitLab => text.to_owned(),
        }
    }
}

fn is_variable_true(name: &str) -> bool {
    env::var(name).is_some_and(|value| value == "true")
}

/// `text` for either output stream, changed so that a CI system finds no command in it.
pub fn escape_ci_commands(text: &str) -> String {
    LogReader::detect().escape_commands(text)
}

/// Changes JSON so that GitHub Actions finds no command in it, without changing its values. `##[`
/// can only occur in a string, where the bracket can be escaped, and no line of JSON begins with
/// `::`.
pub fn escape_ci_commands_in_json(json: &str) -> String {
    json.replace("##[", r"##\u005b")
}

/// Text from anywhere, for either output stream: without secrets, and without commands for a terminal or a CI system.
pub fn sanitize_for_output(text: &str) -> String {
    escape_ci_commands(&make_printable(&mask(text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn xterm() -> Environment {
        Environment {
            is_stderr_terminal: true,
            terminal_type: Some("xterm".into()),
            ..Environment::default()
        }
    }

    fn xterm_with(change: impl FnOnce(&mut Environment)) -> Environment {
        let mut environment = xterm();
        change(&mut environment);
        environment
    }

    fn for_person(view: View, use_colour: bool) -> OutputMode {
        OutputMode {
            view,
            use_colour,
            reader: LogReader::Person,
        }
    }

    #[test]
    fn changing_lines_are_for_people_at_a_terminal() {
        for (environment, view, use_colour) in [
            (xterm(), View::Live, true),
            (xterm_with(|env| env.terminal_type = None), View::Live, true),
            (xterm_with(|env| env.no_color = true), View::Live, false),
            (
                xterm_with(|env| env.terminal_type = Some("dumb".into())),
                View::Plain,
                false,
            ),
            (
                xterm_with(|env| env.is_stderr_terminal = false),
                View::Plain,
                false,
            ),
            (xterm_with(|env| env.is_in_ci = true), View::Plain, true),
        ] {
            assert_eq!(
                OutputMode::choose(&environment, DisplayOptions::default()),
                for_person(view, use_colour),
                "{environment:?}"
            );
        }
    }

    #[test]
    fn ci_systems_get_plain_lines_even_with_a_terminal() {
        for reader in [LogReader::GitHub, LogReader::GitLab] {
            let environment = Environment { reader, ..xterm() };
            let expected = OutputMode {
                view: View::Plain,
                use_colour: true,
                reader,
            };
            assert_eq!(
                OutputMode::choose(&environment, DisplayOptions::default()),
                expected
            );
        }
    }

    #[test]
    fn verbose_output_needs_no_terminal() {
        let verbose = DisplayOptions {
            verbosity: Verbosity::Verbose,
            use_colour: None,
        };
        assert_eq!(
            OutputMode::choose(&xterm(), verbose),
            for_person(View::Verbose, true)
        );
        assert_eq!(
            OutputMode::choose(&Environment::default(), verbose),
            for_person(View::Verbose, false)
        );
    }
}
