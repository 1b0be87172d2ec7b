//! `joinder migrate`: writes a workflow of version 1 in version 2.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;

use super::convert::{Migration, migrate_workflow};
use joinder_frontend::{CommandResult, Exit, Failure, stderr, stdout};
use joinder_run::runner::{base_plan_options, example_unless_file_exists};

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  joinder migrate regular.yaml\n  joinder migrate regular.yaml -o my.yaml"
)]
pub struct MigrateArgs {
    /// The workflow of version 1
    file: PathBuf,
    /// The new file, which must not exist yet [default: standard output]
    #[arg(long, short, value_name = "OUT")]
    output: Option<PathBuf>,
}

impl MigrateArgs {
    /// The file to write; `None` for standard output, which can also be named as `-`.
    fn output_file(&self) -> Option<&Path> {
        self.output
            .as_deref()
            .filter(|path| path.as_os_str() != "-")
    }
}

/// Converts a workflow in kinder's language (version 1) to version 2, and writes it to a new file or to standard output.
pub fn migrate(args: &MigrateArgs) -> CommandResult {
    let file = args.file.display();
    let migration = example_unless_file_exists(&args.file).and_then(|example| match example {
        Some(_) => Ok(None),
        None => migrate_workflow(&args.file, &base_plan_options(&[])),
    });
    let migration =
        migration.map_err(|problems| Failure::new(Exit::BadFile, problems.to_string()))?;
    let Some(Migration { text, notes }) = migration else {
        stderr::print(&format!(
            "{file} is of version 2 already: there is nothing to migrate"
        ));
        return Ok(Exit::Passed);
    };
    for note in notes {
        stderr::print(&format!("note: {note}"));
    }

    let Some(output) = args.output_file() else {
        return stdout::print_verbatim(&text);
    };
    write_new_file(output, &text)
        .with_context(|| format!("cannot write {} as a new file", output.display()))?;
    stderr::print(&format!(
        "wrote {file} in version 2 to {}",
        output.display()
    ));
    Ok(Exit::Passed)
}

/// Writes `text` to a new file. Fails if the file exists, because it may be the workflow that is being migrated.
fn write_new_file(path: &Path, text: &str) -> io::Result<()> {
    File::create_new(path)?.write_all(text.as_bytes())
}
