//! Displays errors with `file:line:column`, the line, a caret, and advice.

use std::fmt;

use annotate_snippets::{AnnotationKind, Level, Renderer, Snippet};

use super::{Place, Problem, Sources};
use crate::workflow::limits::MAX_PROBLEMS;

/// Maximum number of errors displayed; the others are only counted.
const MOST_SHOWN: usize = 50;
/// Maximum number of positions displayed for one error.
const MOST_PLACES: usize = 8;

/// All errors, with the files that they refer to.
#[derive(Clone, Debug, Default)]
pub struct Problems {
    sources: Sources,
    all: Vec<Problem>,
    /// Whether some checks were skipped because of the errors.
    partial: bool,
}

impl Problems {
    pub(crate) fn new(sources: Sources, mut all: Vec<Problem>, partial: bool) -> Self {
        all.extend(sources.false_space());
        // In the order of the file, not of the checks.
        all.sort_by_key(|problem| problem.place);
        all.dedup();
        all.truncate(MAX_PROBLEMS);
        Self {
            sources,
            all,
            partial,
        }
    }

    /// Number of errors.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// The text of the first error, without its position.
    pub(crate) fn first(&self) -> &str {
        self.all.first().map_or("", |problem| &problem.what)
    }
}

impl From<Problem> for Problems {
    /// For an error without a position.
    fn from(problem: Problem) -> Self {
        Self::new(Sources::default(), vec![problem], false)
    }
}

impl fmt::Display for Problems {
    /// Each error with `file:line:column`, its line, a caret, and advice. An error that occurs in several places is displayed once.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut different: Vec<(&Problem, Vec<Place>)> = Vec::new();
        for problem in &self.all {
            let same = different
                .iter_mut()
                .find(|(first, _)| first.what == problem.what && first.help == problem.help);
            match (same, problem.place) {
                (Some((_, also)), Some(place)) => also.push(place),
                (Some(_), None) => {}
                (None, _) => different.push((problem, Vec::new())),
            }
        }
        for (at, (problem, also)) in different.iter().take(MOST_SHOWN).enumerate() {
            if at > 0 {
                f.write_str("\n\n")?;
            }
            f.write_str(&render(&self.sources, problem, also))?;
        }
        if different.len() > MOST_SHOWN {
            write!(f, "\n\n… and {} more", different.len() - MOST_SHOWN)?;
        }
        if self.all.len() >= MAX_PROBLEMS {
            write!(
                f,
                "\n\nFix these first: after {MAX_PROBLEMS} mistakes, the rest is not checked."
            )?;
        } else if self.partial {
            f.write_str("\n\nFix this first: checks across tasks were skipped and may find more.")?;
        }
        Ok(())
    }
}

fn render(sources: &Sources, problem: &Problem, also: &[Place]) -> String {
    let title = Level::ERROR.primary_title(problem.what.as_str());
    let mut group = match problem.place {
        None => annotate_snippets::Group::with_title(title),
        Some(place) => {
            let (name, text) = sources.get(place.file);
            let snippet = Snippet::source(text)
                .path(name)
                .annotation(AnnotationKind::Primary.span(place.start..place.end));
            title.element(snippet)
        }
    };
    if let Some(help) = &problem.help {
        group = group.element(Level::HELP.message(help.as_str()));
    }
    if let Some(also) = places(sources, also) {
        group = group.element(Level::NOTE.message(also));
    }
    Renderer::plain().render(&[group])
}

/// `also at w.yaml:3:9, w.yaml:5:1`, shortened if there are too many.
fn places(sources: &Sources, also: &[Place]) -> Option<String> {
    let shown = also.iter().take(MOST_PLACES).map(|place| {
        let (name, text) = sources.get(place.file);
        let before = &text[..place.start];
        let line = before.rsplit('\n').next().unwrap_or_default();
        format!(
            "{name}:{}:{}",
            before.matches('\n').count() + 1,
            line.chars().count() + 1
        )
    });
    let shown: Vec<String> = shown.collect();
    let more = also.len() - shown.len();
    let more = if more > 0 {
        format!(" and {more} more")
    } else {
        String::new()
    };
    (!shown.is_empty()).then(|| format!("also at {}{more}", shown.join(", ")))
}
