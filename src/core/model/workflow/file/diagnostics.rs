//! Displays errors with `file:line:column`, the line, a caret, and advice.

use std::collections::BTreeMap;
use std::fmt;

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};

use super::masked_file::MaskedFile;
use super::{Position, Problem, Sources};
use crate::workflow::limits::MAX_PROBLEMS;

/// Further errors are only counted.
const MAX_DISPLAYED_PROBLEMS: usize = 50;
/// Further repetitions of one error are only counted.
const MAX_DISPLAYED_REPETITIONS: usize = 8;

/// Returns whether to stop checking a file, because there are already too many `problems`, or one of them is an
/// exceeded limit.
pub fn should_stop_checking(problems: &[Problem]) -> bool {
    problems.len() >= MAX_PROBLEMS || problems.iter().any(|problem| problem.exceeds_limit)
}

/// Whether a list of errors ends with the note that checks across tasks were skipped because of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SkippedChecksNote {
    Show,
    #[default]
    Omit,
}

/// All errors, with the files that they refer to.
#[derive(Clone, Debug, Default)]
pub struct Problems {
    sources: Sources,
    list: Vec<Problem>,
    skipped_checks_note: SkippedChecksNote,
}

/// An error, and the other positions that have the same one.
struct DistinctProblem<'a> {
    first: &'a Problem,
    repetitions: Vec<Position>,
}

impl DistinctProblem<'_> {
    fn has_same_text(&self, problem: &Problem) -> bool {
        self.first.message == problem.message && self.first.help == problem.help
    }
}

impl Problems {
    /// Collects errors for display: sorts them by position, removes duplicates, and keeps at most [`MAX_PROBLEMS`].
    ///
    /// If a file has a character that only looks like a space, an error for it is added, because such a character
    /// causes errors that seem to be elsewhere.
    pub fn new(
        sources: Sources,
        mut list: Vec<Problem>,
        skipped_checks_note: SkippedChecksNote,
    ) -> Self {
        list.extend(sources.find_unicode_space());
        list.sort_by_key(|problem| problem.position);
        list.dedup();
        list.truncate(MAX_PROBLEMS);

        Self {
            sources,
            list,
            skipped_checks_note,
        }
    }

    pub fn count(&self) -> usize {
        self.list.len()
    }

    /// The text of the first error, without its position.
    pub fn first_message(&self) -> &str {
        self.list.first().map_or("", |problem| &problem.message)
    }

    /// Combines the errors that have the same message and advice, in the order of their first occurrences.
    fn group_repetitions(&self) -> Vec<DistinctProblem<'_>> {
        let mut groups: Vec<DistinctProblem<'_>> = Vec::new();
        for problem in &self.list {
            let existing = groups.iter_mut().find(|group| group.has_same_text(problem));
            match existing {
                Some(group) => {
                    if let Some(position) = problem.position {
                        group.repetitions.push(position);
                    }
                }
                None => groups.push(DistinctProblem {
                    first: problem,
                    repetitions: Vec::new(),
                }),
            }
        }
        groups
    }

    /// One error in the style of rustc: the message, the source line with a caret, advice, and the other places that have the same error.
    fn render(&self, problem: &DistinctProblem<'_>, files: &mut MaskedFiles<'_>) -> String {
        let has_repetitions = !problem.repetitions.is_empty();
        let note = has_repetitions.then(|| self.describe_repetitions(&problem.repetitions));

        let text = render_problem(Level::ERROR, problem.first, note, files);
        // If the error is about another file that the workflow names, the errors in that file follow.
        match &problem.first.errors_in_named_file {
            Some(errors) => format!("{text}\n\n{errors}"),
            None => text,
        }
    }

    /// Formats the other positions of a repeated error, as in `also at w.yaml:3:9, w.yaml:5:1`. A long list is
    /// shortened.
    fn describe_repetitions(&self, positions: &[Position]) -> String {
        let displayed: Vec<String> = positions
            .iter()
            .take(MAX_DISPLAYED_REPETITIONS)
            .map(|position| self.sources.format_line_and_column(*position))
            .collect();
        let list = displayed.join(", ");

        match positions.len() - displayed.len() {
            0 => format!("also at {list}"),
            hidden => format!("also at {list} and {hidden} more"),
        }
    }
}

impl Sources {
    /// Renders each warning with its source line and a caret, but without the word `warning`.
    pub fn render_warnings<'a>(
        &self,
        warnings: impl IntoIterator<Item = &'a Problem>,
    ) -> Vec<String> {
        let mut files = MaskedFiles::new(self);
        warnings
            .into_iter()
            .map(|warning| render_problem(Level::WARNING.no_name(), warning, None, &mut files))
            .collect()
    }
}

/// Masks each file only once, because that is slow for a large one.
struct MaskedFiles<'a> {
    sources: &'a Sources,
    by_index: BTreeMap<usize, MaskedFile<'a>>,
}

impl<'a> MaskedFiles<'a> {
    fn new(sources: &'a Sources) -> Self {
        Self {
            sources,
            by_index: BTreeMap::new(),
        }
    }

    fn mask_file(&mut self, index: usize) -> &MaskedFile<'a> {
        let text = self.sources.text(index);
        self.by_index
            .entry(index)
            .or_insert_with(|| MaskedFile::new(text))
    }
}

/// Renders the message, the source line with a caret, the advice and a note, without the secrets of the file.
fn render_problem(
    level: Level<'_>,
    problem: &Problem,
    note: Option<String>,
    files: &mut MaskedFiles<'_>,
) -> String {
    let Some(position) = problem.position else {
        let title = Group::with_title(level.primary_title(problem.message.as_str()));
        return render_with_footers(title, problem.help.clone(), note);
    };

    let sources = files.sources;
    let file = files.mask_file(position.file);
    let message = file.mask_message(&problem.message, position);
    let help = problem
        .help
        .as_ref()
        .map(|help| file.mask_message(help, position));
    let caret = file.translate(position);
    let snippet = Snippet::source(file.text())
        .path(sources.name(position.file))
        .annotation(AnnotationKind::Primary.span(caret.start..caret.end));
    let group = Group::with_title(level.primary_title(message)).element(snippet);
    let text = render_with_footers(group, help, note);

    // The renderer counts columns in the masked line, and an editor in the real one.
    let line = sources.format_line(position);
    let masked_place = format!("--> {line}:{}\n", caret.column_in(file.text()));
    let real_place = format!("--> {}\n", sources.format_line_and_column(position));
    text.replacen(&masked_place, &real_place, 1)
}

fn render_with_footers(group: Group<'_>, help: Option<String>, note: Option<String>) -> String {
    let group = group
        .elements(help.map(|help| Level::HELP.message(help)))
        .elements(note.map(|note| Level::NOTE.message(note)));
    Renderer::plain().render(&[group])
}

impl From<Problem> for Problems {
    /// For an error without a position.
    fn from(problem: Problem) -> Self {
        Self::new(Sources::default(), vec![problem], SkippedChecksNote::Omit)
    }
}

impl fmt::Display for Problems {
    /// Each error with `file:line:column`, its line, a caret, and advice. An error that occurs in several places is displayed once.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let distinct_problems = self.group_repetitions();
        let mut files = MaskedFiles::new(&self.sources);
        let rendered: Vec<String> = distinct_problems
            .iter()
            .take(MAX_DISPLAYED_PROBLEMS)
            .map(|problem| self.render(problem, &mut files))
            .collect();
        f.write_str(&rendered.join("\n\n"))?;

        if distinct_problems.len() > rendered.len() {
            write!(
                f,
                "\n\n… and {} more",
                distinct_problems.len() - rendered.len()
            )?;
        }
        // `list` includes the repetitions. Checking has stopped if it is full.
        if self.list.len() >= MAX_PROBLEMS {
            write!(
                f,
                "\n\nFix these first: after {MAX_PROBLEMS} mistakes, the rest is not checked."
            )?;
        } else if self.skipped_checks_note == SkippedChecksNote::Show {
            f.write_str("\n\nFix this first: checks across tasks were skipped and may find more.")?;
        }
        Ok(())
    }
}
