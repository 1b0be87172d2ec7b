//! `joinder report`: recreates the output files of a run from its events, or summarizes ledgers.

use std::path::{Path, PathBuf};

use serde_json::json;

use joinder_checks::judge::{Conclusion, InconclusivePolicy, decide_exit_code};
use joinder_explore::PAGE_FILE;
use joinder_frontend::args::JsonOutput;
use joinder_frontend::{CommandResult, EnvironmentError, stderr, stdout};
use joinder_model::ledger::statistics::RoundOutcome;
use joinder_model::ledger::{self, LedgerSummary};
use joinder_model::record::{events_file, find_run_of_case};
use joinder_qualify::ComparisonFolder;
use joinder_run::replay::Replay;

/// Prints a table of the results in ledgers, the files in which `joinder run --repeat` writes one line for each run of a case.
/// It merges the parts of a sharded job, so it exits as one run of all these rounds would.
pub(super) fn print_ledger_table(
    ledgers: &[PathBuf],
    policy: InconclusivePolicy,
    output: Option<JsonOutput>,
) -> CommandResult {
    let summary = ledger::merge_ledgers(ledgers)?;
    stderr::warn_each(&summary.warnings);

    if summary.table.is_empty() {
        let message = "these files contain no rounds; --rounds takes the results files that `joinder run --repeat` writes";
        return Err(EnvironmentError(message.into()).into());
    }
    match output {
        Some(JsonOutput::Json) => {
            stdout::print_json(&json!({"measurements": summary.comparison.to_json()}))?
        }
        None => stdout::print_document(&summary.table)?,
    };
    Ok(decide_exit_code(list_conclusions(&summary), policy).into())
}

/// A round in which only a known bug has appeared is recorded as passed.
fn list_conclusions(summary: &LedgerSummary) -> impl Iterator<Item = Conclusion> {
    let of_rounds = summary.outcomes.iter().map(|outcome| match outcome {
        RoundOutcome::Passed => Conclusion::Passed,
        RoundOutcome::Inconclusive => Conclusion::Inconclusive,
        RoundOutcome::Failed => Conclusion::Failed,
    });
    of_rounds.chain(summary.lacks_rounds.then_some(Conclusion::Unfinished))
}

pub(super) fn print_issue(run: &Path) -> CommandResult {
    let issue = joinder_report::render_issue(&run_folder(run)?)?;
    stderr::warn_each(&issue.warnings);
    stdout::print_document(&issue.markdown)
}

/// Writes a run's report files again from its events, and prints the path of its page.
pub(super) fn rebuild_report(run: &Path, verbose: bool) -> CommandResult {
    // Verdicts can differ from the recorded ones if another version of joinder recorded the run.
    let mut replay = Replay::default();
    let mut differences = Vec::new();
    let rebuilt = joinder_report::rebuild_report_with(&run_folder(run)?, |entry| {
        differences.extend(replay.apply(entry));
    })?;

    let summary = if verbose {
        &rebuilt.verbose_summary
    } else {
        &rebuilt.summary
    };
    stderr::print(summary.trim_matches('\n'));
    stderr::warn_each(&rebuilt.warnings);
    for difference in differences {
        stderr::warn(format!("judged again, {difference}"));
    }

    stdout::print_text(&format!("{}\n", rebuilt.page.display()))
}

/// The folder of a run, which the user may name by the folder itself or by the events file in it. Any other file, and `-` for
/// standard input, is refused.
fn run_folder(path: &Path) -> Result<PathBuf, EnvironmentError> {
    let is_stdin = path == Path::new("-");
    let may_be_folder = !is_stdin && !path.is_file();
    if may_be_folder {
        refuse_folder_of_many_runs(path)?;
        let is_run = events_file(path).exists();
        return Ok(find_run_of_case(path)
            .filter(|_| !is_run)
            .unwrap_or_else(|| path.to_owned()));
    }

    // The parent of a bare file name is the empty path.
    let folder = match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    // The name of the events file depends on whether the folder has it compressed.
    let is_events_file = path.file_name() == events_file(folder).file_name();
    if is_events_file {
        return Ok(folder.to_owned());
    }
    Err(EnvironmentError(format!(
        "{} is not the directory of a run, into which the report is written\nhint: name that directory, or put a record of events into a new one as events.jsonl or events.jsonl.gz; for a results file, use --rounds",
        path.display()
    )))
}

/// Refuses a directory of `qualify` or `explore`, which has a page of its own and keeps its runs in subdirectories.
fn refuse_folder_of_many_runs(folder: &Path) -> Result<(), EnvironmentError> {
    if events_file(folder).exists() {
        return Ok(());
    }

    let qualify_page = ComparisonFolder::new(folder.to_owned()).page_path();
    let explore_page = folder.join(PAGE_FILE);
    for (command, page) in [("qualify", qualify_page), ("explore", explore_page)] {
        if page.is_file() {
            return Err(EnvironmentError(format!(
                "{} has the results of `joinder {command}`, not of a single run; read {}, or name the directory of one of its runs",
                folder.display(),
                page.display()
            )));
        }
    }
    Ok(())
}
