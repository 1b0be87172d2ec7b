//! `joinder lint`: reports all mistakes in workflow files, and runs nothing.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::args::VarArgs;
use super::{Ended, stderr, stdout};
use crate::plan::Loaded;
use crate::text::plain;

pub(super) fn lint(files: &[PathBuf], vars: &VarArgs) -> Ended {
    let count = |n: usize, what: &str| {
        if n == 1 {
            format!("1 {what}")
        } else {
            format!("{n} {what}s")
        }
    };
    let line = |(file, loaded): (PathBuf, Loaded)| {
        let tasks = loaded
            .plans
            .first()
            .map_or(0, |plan| plan.all_tasks().count());
        format!(
            "{}: {}, {}\n",
            file.display(),
            count(loaded.plans.len(), "case"),
            count(tasks, "task")
        )
    };
    let each = super::load_workflows::load(files, &super::load_workflows::request(vars))?;
    for (file, loaded) in &each {
        let warnings: BTreeSet<&String> = loaded
            .plans
            .iter()
            .flat_map(|plan| &plan.topology.warnings)
            .collect();
        let name = file.display().to_string();
        for warning in warnings {
            let place = if warning.starts_with(&name) {
                String::new()
            } else {
                format!("{name}: ")
            };
            stderr::say(&plain(&format!("warning: {place}{warning}")));
        }
    }

    let (files, cases) = (
        each.len(),
        each.iter().map(|(_, loaded)| loaded.plans.len()).sum(),
    );
    let shown = stdout::write(&each.into_iter().map(line).collect::<String>());
    if files > 1 {
        stderr::say(&format!(
            "{files} files, {}: no mistakes",
            count(cases, "case")
        ));
    }
    shown
}
