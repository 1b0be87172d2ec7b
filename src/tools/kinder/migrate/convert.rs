//! Finds the text in version 2 that keeps most of a file and still means the same.

use std::path::Path;

use super::commands_to_steps::{self, Steps};
use super::equivalence;
use super::fields::Layout;
use super::source_file::{self, Command, SourceFile};
use super::writer::write_workflow;
use joinder_checks::plan::Language;
use joinder_model::workflow::file::read_workflow;
use joinder_model::workflow::{ARTIFACTS_PLACEHOLDER, Problems, ReleaseLabels};
use joinder_run::kinder_language::plan_workflow_text;
use joinder_run::planner::{ArtifactsLocation, PlanOptions, PlannedFile};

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
/// # Errors
/// What is wrong with the file, or with the text that was made of it.
pub fn migrate_workflow(
    path: &Path,
    user_options: &PlanOptions,
) -> Result<Option<Migration>, Problems> {
    let options = with_fixed_version_and_artifacts(user_options);
    let text = read_workflow(path)?;

    // The plan of the original is what the translation is compared with.
    let original = plan_workflow_text(path, &text, &options)?;
    let is_version_2 = original
        .plans
        .iter()
        .all(|plan| plan.language == Language::V2);
    if is_version_2 {
        return Ok(None);
    }

    let workflow = KinderWorkflow {
        path,
        file: source_file::load_with_imports(path, text)?,
        planned: original,
        options,
    };
    let mut migration = workflow.migrate()?;

    // Pass on the warnings about the original. A likely mistake, such as a timeout without a unit, would look
    // intentional in the translation.
    for plan in &workflow.planned.plans {
        migration.notes.extend(plan.warnings().cloned());
    }
    Ok(Some(migration))
}

/// Replaces the two options that a translation does not depend on by fixed values: the version that a release label such as
/// `ci/latest` stands for, and the folder for artifacts.
fn with_fixed_version_and_artifacts(options: &PlanOptions) -> PlanOptions {
    PlanOptions {
        labels: ReleaseLabels::new(|_| Ok("v1.0.0".into())),
        artifacts: ArtifactsLocation::Fixed(ARTIFACTS_PLACEHOLDER.into()),
        ..options.clone()
    }
}

/// The workflow of version 1.
struct KinderWorkflow<'a> {
    path: &'a Path,
    file: SourceFile,
    planned: PlannedFile,
    options: PlanOptions,
}

impl KinderWorkflow<'_> {
    /// Translates the workflow into joinder's language, keeping the file's lines and comments. If that fails, the file
    /// is rewritten from its parsed values, and a note says that comments are lost.
    fn migrate(&self) -> Result<Migration, Problems> {
        let first_attempt_problems = match self.convert(Layout::Preserved) {
            Ok(migration) => return Ok(migration),
            Err(problems) => problems,
        };

        let Ok(mut migration) = self.convert(Layout::Rewritten) else {
            return Err(first_attempt_problems);
        };
        migration.notes.push(format!(
            "its lines could not stay, so all but the comments at its top are lost: {}",
            first_attempt_problems.first_message()
        ));
        Ok(migration)
    }

    /// Writes the workflow in joinder's language. Commands that call kinder are replaced by joinder's built-in steps, such as `join`.
    /// If that is impossible, or would change the workflow's meaning, all commands stay, and a note says why.
    fn convert(&self, layout: Layout) -> Result<Migration, Problems> {
        let commands = self.file.commands();
        let steps = match commands_to_steps::convert_commands(&commands) {
            Ok(steps) => steps,
            Err(obstacle) => {
                return self.write_without_steps(&commands, &obstacle.to_string(), layout);
            }
        };

        match self.write_and_verify(steps, layout) {
            Ok(migration) => Ok(migration),
            Err(problems) => {
                let reason = problems.first_message().replace('\n', " ");
                self.write_without_steps(&commands, &reason, layout)
            }
        }
    }

    /// Writes the workflow in joinder's language without replacing any command by a built-in step. If any of the
    /// `commands` calls kinder, a note tells the user the `reason` why it was not replaced.
    fn write_without_steps(
        &self,
        commands: &[Command],
        reason: &str,
        layout: Layout,
    ) -> Result<Migration, Problems> {
        let mut notes = Vec::new();
        if commands.iter().any(Command::is_kinder) {
            notes.push(format!("kinder's commands stay commands: {reason}"));
        }
        self.write_and_verify(Steps::only_notes(notes), layout)
    }

    /// Writes the workflow in version 2 with these steps, and fails unless the result gives the same plan as the
    /// original.
    fn write_and_verify(&self, steps: Steps, layout: Layout) -> Result<Migration, Problems> {
        let text = write_workflow(&self.file, &steps, layout);
        equivalence::check_same_meaning(&self.planned, &text, self.path, &self.options)?;
        Ok(Migration {
            text,
            notes: steps.notes,
        })
    }
}
