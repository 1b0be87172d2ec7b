//! `joinder migrate`: writes a workflow of version 1 in version 2.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;

use super::args::VarArgs;
use super::{Ended, Exit, Failure, load_workflows, stderr, stdout};
use crate::kinder::{self, Migration};

/// Write a workflow of version 1, kinder's language, in version 2
#[derive(Debug, Args)]
pub(super) struct MigrateArgs {
    /// The workflow of version 1
    file: PathBuf,
    /// The new file, which must not exist yet [default: standard output]
    #[arg(long, short, value_name = "OUT")]
    output: Option<PathBuf>,
}

pub(super) fn migrate(args: &MigrateArgs) -> Ended {
    let file = args.file.display();
    let request = load_workflows::request(&VarArgs::default());
    let migration = kinder::migrate(&args.file, &request)
        .map_err(|problems| Failure(Exit::BadFile, problems.to_string()))?;
    let Some(Migration { text, notes }) = migration else {
        stderr::say(&format!(
            "{file} is of version 2 already: there is nothing to migrate"
        ));
        return Ok(Exit::Passed);
    };
    for note in notes {
        stderr::say(&format!("note: {note}"));
    }

    let Some(output) = args
        .output
        .as_ref()
        .filter(|output| output.as_os_str() != "-")
    else {
        return stdout::verbatim(&text);
    };
    write_new_file(output, &text).map_err(|error| Exit::BadEnvironment.because(error))?;
    stderr::say(&format!(
        "wrote {file} in version 2 to {}",
        output.display()
    ));
    Ok(Exit::Passed)
}

/// Never replaces a file, because it may be the one that is migrated.
fn write_new_file(path: &Path, text: &str) -> anyhow::Result<()> {
    let written = File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.with_context(|| format!("cannot write {} as a new file", path.display()))
}
