//! `index.html`: the cases of a run, each with its outcome and a link to its page, worst first.

use std::io;
use std::path::Path;

use serde::Serialize;

use super::CASE_PAGE_FILE;
use super::case_outcome::CaseOutcome;
use super::comparison_plots::{PlotGroup, plot_comparison};
use super::templates::render_template;
use crate::account::account_of;
use crate::case_files::report_name;
use crate::case_queries::describe_case_counts;
use joinder_model::ledger::comparison::Comparison;
use joinder_model::state::{Case, RunState};
use joinder_system::clock::human_duration;

#[derive(Serialize)]
struct IndexView<'a> {
    title: String,
    sentence: String,
    cases: Vec<CaseRow<'a>>,
    comparison: Vec<PlotGroup>,
}

#[derive(Serialize)]
struct CaseRow<'a> {
    name: &'a str,
    link: String,
    outcome: CaseOutcome,
    took: String,
}

/// Renders the page that lists all cases of a run, the worst first.
pub(crate) fn render_index(run_dir: &Path, run: &RunState) -> io::Result<Vec<u8>> {
    let mut cases: Vec<&Case> = run.cases().collect();
    cases.sort_by_key(|case| (case.status(), case.index));

    let run_id = run.info.as_ref().map_or("", |info| &info.id);
    // Each case knows how many cases its run has planned.
    let planned = cases.first().map_or(0, |case| case.case_count);
    let end = describe_run_end(run);

    let view = IndexView {
        title: format!("Cases: {}", describe_case_counts(run.cases())),
        sentence: format!(
            "Run {run_id}: {} of {planned} cases ran; {end}.",
            cases.len()
        ),
        comparison: plot_comparison(&Comparison::of_run(run)),
        cases: cases
            .into_iter()
            .map(|case| CaseRow::new(run_dir, case))
            .collect(),
    };
    render_template("index.html", &view)
}

fn describe_run_end(run: &RunState) -> String {
    match run.finished {
        Some(end) => format!(
            "exit code {} after {}",
            end.exit_code,
            human_duration(end.duration)
        ),
        None => "not finished".to_owned(),
    }
}

impl<'a> CaseRow<'a> {
    fn new(run_dir: &Path, case: &'a Case) -> Self {
        let page = report_name(&run_dir.join(&case.folder), CASE_PAGE_FILE);
        Self {
            name: &case.name,
            // `./` makes any folder name a relative link
            link: format!("./{}/{page}", case.folder),
            outcome: CaseOutcome::new(case, account_of(case).as_ref()),
            took: case.duration.map(human_duration).unwrap_or_default(),
        }
    }
}
