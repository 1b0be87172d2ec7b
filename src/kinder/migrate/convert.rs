//! Finds the text in version 2 that keeps most of a file and still means the same.

use std::path::Path;

use super::equivalence;
use super::fields::Layout;
use super::source_file::{self, SourceFile};
use super::steps::{self, Steps};
use super::writer::write_workflow;
use crate::kinder::language::plan_workflow_text;
use crate::plan::{ArtifactsLocation, Language, PlanOptions, PlannedFile};
use crate::workflow::file::read_workflow;
use crate::workflow::{ARTIFACTS_PLACEHOLDER, Problems, ReleaseLabels};

/// A workflow in version 2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Migration {
    pub text: String,
    /// How it differs from the file: commands that stayed, what steps do in another way, comments that are lost.
    pub notes: Vec<String>,
}

/// Translates a workflow from kinder's language (version 1) into joinder's (version 2). `None` if the file is of
/// version 2 already.
///
/// The first attempt keeps the file's lines and comments. If that would change its meaning, the file is written from
/// its parsed tree instead.
///
/// # Errors
/// What is wrong with the file, or with the text that was made of it.
pub fn migrate_workflow(
    path: &Path,
    user_options: &PlanOptions,
) -> Result<Option<Migration>, Problems> {
    // The result depends neither on what a release label stands for nor on where artifacts go, so both get stand-ins.
    let options = PlanOptions {
        labels: ReleaseLabels::new(|_| Ok("v1.0.0".into())),
        artifacts: ArtifactsLocation::Fixed(ARTIFACTS_PLACEHOLDER.into()),
        ..user_options.clone()
    };

    let text = read_workflow(path)?;
    let planned = plan_workflow_text(path, &text, &options)?;
    let is_version_2 = planned
        .plans
        .iter()
        .all(|plan| plan.language == Language::V2);
    if is_version_2 {
        return Ok(None);
    }

    let original = Original {
        path,
        file: source_file::load_with_imports(path, text)?,
        planned,
        options,
    };
    let first_attempt_problems = match original.convert(Layout::Preserved) {
        Ok(migration) => return Ok(Some(migration)),
        Err(problems) => problems,
    };

    let Ok(mut migration) = original.convert(Layout::Rewritten) else {
        return Err(first_attempt_problems);
    };
    migration.notes.push(format!(
        "its lines could not stay, so all but the comments at its top are lost: {}",
        first_attempt_problems.first_message()
    ));
    Ok(Some(migration))
}

/// The workflow of version 1.
struct Original<'a> {
    path: &'a Path,
    file: SourceFile,
    planned: PlannedFile,
    options: PlanOptions,
}

impl Original<'_> {
    /// Writes the workflow in version 2, with joinder's steps in place of kinder's commands. If that is impossible, or
    /// would change its meaning, the commands stay, and a note says why.
    fn convert(&self, layout: Layout) -> Result<Migration, Problems> {
        let commands = self.file.commands();
        let why_no_steps = match steps::convert_commands(&commands) {
            Ok(steps) => match self.write_checked(steps, layout) {
                Ok(migration) => return Ok(migration),
                Err(problems) => problems.first_message().replace('\n', " "),
            },
            Err(obstacle) => obstacle.to_string(),
        };

        let mut no_steps = Steps::default();
        if commands.iter().any(source_file::Command::is_kinder) {
            no_steps
                .notes
                .push(format!("kinder's commands stay commands: {why_no_steps}"));
        }
        self.write_checked(no_steps, layout)
    }

    /// Writes the workflow in version 2 with these steps, and fails unless the result gives the same plan as the
    /// original.
    fn write_checked(&self, steps: Steps, layout: Layout) -> Result<Migration, Problems> {
        let text = write_workflow(&self.file, &steps, layout);
        equivalence::check_same_meaning(&self.planned, &text, self.path, &self.options)?;
        Ok(Migration {
            text,
            notes: steps.notes,
        })
    }
}
