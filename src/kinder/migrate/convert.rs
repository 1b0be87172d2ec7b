//! Finds the text in version 2 that keeps most of a file and still means the same.

use std::path::Path;

use super::equivalence;
use super::files::{self, SourceFile};
use super::layout::Layout;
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

/// Writes a file of version 1 in version 2; `None` if it is of version 2 already.
///
/// # Errors
/// What is wrong with the file, or with the text that was made of it.
pub fn migrate_workflow(path: &Path, request: &PlanOptions) -> Result<Option<Migration>, Problems> {
    // the text depends neither on what a label stands for, nor on where artifacts go
    let labels = ReleaseLabels::new(|_| Ok("v1.0.0".into()));
    let request = PlanOptions {
        labels,
        artifacts: ArtifactsLocation::Fixed(ARTIFACTS_PLACEHOLDER.into()),
        ..request.clone()
    };

    let text = read_workflow(path)?;
    let planned = plan_workflow_text(path, &text, &request)?;
    let is_version_2 = planned
        .plans
        .iter()
        .all(|plan| plan.language == Language::V2);
    if is_version_2 {
        return Ok(None);
    }

    let original = Original {
        path,
        file: files::load_with_imports(path, text)?,
        planned,
        request,
    };
    let problems = match original.convert(Layout::Preserved) {
        Ok(migration) => return Ok(Some(migration)),
        Err(problems) => problems,
    };

    let Ok(mut migration) = original.convert(Layout::Rewritten) else {
        return Err(problems);
    };
    migration.notes.push(format!(
        "its lines could not stay, so all but the comments at its top are lost: {}",
        problems.first_message()
    ));
    Ok(Some(migration))
}

/// The workflow of version 1.
struct Original<'a> {
    path: &'a Path,
    file: SourceFile,
    planned: PlannedFile,
    request: PlanOptions,
}

impl Original<'_> {
    /// With joinder's steps if they can replace kinder's commands, else with the commands.
    fn convert(&self, layout: Layout) -> Result<Migration, Problems> {
        let commands = self.file.commands();
        let reason = match steps::convert_commands(&commands) {
            Ok(steps) => match self.write_checked(steps, layout) {
                Ok(migration) => return Ok(migration),
                Err(problems) => problems.first_message().replace('\n', " "),
            },
            Err(obstacle) => obstacle.to_string(),
        };

        let mut no_steps = Steps::default();
        if commands.iter().any(files::Command::is_kinder) {
            no_steps
                .notes
                .push(format!("kinder's commands stay commands: {reason}"));
        }
        self.write_checked(no_steps, layout)
    }

    fn write_checked(&self, steps: Steps, layout: Layout) -> Result<Migration, Problems> {
        let text = write_workflow(&self.file, &steps, layout);
        equivalence::check_same_meaning(&self.planned, &text, self.path, &self.request)?;
        Ok(Migration {
            text,
            notes: steps.notes,
        })
    }
}
