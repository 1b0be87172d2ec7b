//! How the terminal is used, decided once.

use std::io::IsTerminal;

use crate::report::ci::github;
use crate::sys::env;
use crate::sys::secret::mask;
use crate::sys::terminal::plain;

/// The program's environment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Around {
    /// Is standard error a terminal?
    terminal: bool,
    /// Is this a CI job?
    in_ci: bool,
    /// `TERM`.
    term: Option<String>,
    /// Is `NO_COLOR` set?
    no_color: bool,
    /// Which system reads the output.
    reader: Reader,
}

impl Around {
    /// The actual environment.
    pub(crate) fn look() -> Self {
        Self {
            reader: Reader::look(),
            terminal: std::io::stderr().is_terminal(),
            in_ci: env::in_ci(),
            term: env::var("TERM"),
            no_color: env::var("NO_COLOR").is_some(),
        }
    }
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
}

/// The system that interprets commands in the output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Reader {
    /// No CI system.
    #[default]
    People,
    GitHub,
    GitLab,
}

impl Reader {
    /// Detected from environment variables.
    fn look() -> Self {
        let is_true = |name| env::var(name).is_some_and(|v| v == "true");
        match (is_true("GITHUB_ACTIONS"), is_true("GITLAB_CI")) {
            (true, _) => Self::GitHub,
            (false, true) => Self::GitLab,
            (false, false) => Self::People,
        }
    }
}

/// `text` for either output stream, changed so that a CI system finds no command in it.
pub fn harmless(text: &str) -> String {
    safe(text, Reader::look())
}

/// Text from anywhere, for either output stream: without secrets, and without commands for a terminal or a CI system.
pub fn printable(text: &str) -> String {
    harmless(&plain(&mask(text)))
}

/// JSON in which GitHub finds no command, with the same values. `##[` can only be in a string, and no line begins with `::`.
pub fn harmless_json(json: &str) -> String {
    json.replace("##[", r"##\u005b")
}

/// joinder's own lines, changed so that the CI system finds no command in them.
pub(crate) fn safe(text: &str, reader: Reader) -> String {
    match reader {
        Reader::GitHub => github::neutral(text),
        _ => text.to_owned(),
    }
}

/// The decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mode {
    pub(crate) view: View,
    pub(crate) colour: bool,
    pub(crate) reader: Reader,
}

/// The live view needs a terminal that can move its cursor, and no CI job; colours only need the terminal.
/// `NO_COLOR` only turns off colours.
pub(crate) fn mode(around: &Around, verbose: bool) -> Mode {
    let able = around.terminal && around.term.as_deref() != Some("dumb");
    let in_ci = around.in_ci || around.reader != Reader::People;
    let view = if verbose {
        View::Verbose
    } else if able && !in_ci {
        View::Live
    } else {
        View::Plain
    };
    Mode {
        view,
        colour: able && !around.no_color,
        reader: around.reader,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changing_lines_are_for_people_at_a_terminal() {
        let terminal = Around {
            terminal: true,
            term: Some("xterm".into()),
            ..Around::default()
        };
        let with = |change: fn(&mut Around)| {
            let mut around = terminal.clone();
            change(&mut around);
            around
        };
        for (around, verbose, view, colour, reader) in [
            (with(|_| {}), false, View::Live, true, Reader::People),
            (
                with(|a| a.term = None),
                false,
                View::Live,
                true,
                Reader::People,
            ),
            (
                with(|a| a.no_color = true),
                false,
                View::Live,
                false,
                Reader::People,
            ),
            (
                with(|a| a.term = Some("dumb".into())),
                false,
                View::Plain,
                false,
                Reader::People,
            ),
            (
                with(|a| a.terminal = false),
                false,
                View::Plain,
                false,
                Reader::People,
            ),
            (
                with(|a| a.in_ci = true),
                false,
                View::Plain,
                true,
                Reader::People,
            ),
            (
                with(|a| a.reader = Reader::GitHub),
                false,
                View::Plain,
                true,
                Reader::GitHub,
            ),
            (
                with(|a| a.reader = Reader::GitLab),
                false,
                View::Plain,
                true,
                Reader::GitLab,
            ),
            (with(|_| {}), true, View::Verbose, true, Reader::People),
            (
                Around::default(),
                true,
                View::Verbose,
                false,
                Reader::People,
            ),
        ] {
            assert_eq!(
                mode(&around, verbose),
                Mode {
                    view,
                    colour,
                    reader
                },
                "{around:?} {verbose:?}"
            );
        }
    }
}
