//! The plots of `index.html`: one for each figure, with the median and the range of each case.

use serde::Serialize;

use joinder_model::ledger::comparison::{Comparison, GROUPS};
use joinder_model::state::Figure;

#[derive(Serialize)]
pub(super) struct PlotGroup {
    title: &'static str,
    plots: Vec<RangePlot>,
}

#[derive(Serialize)]
struct RangePlot {
    title: &'static str,
    rows: Vec<RangeRow>,
}

/// Its positions are percentages of the largest value in the plot, which begins at 0.
#[derive(Serialize)]
struct RangeRow {
    case: String,
    text: String,
    is_overloaded: bool,
    min: u64,
    median: u64,
    max: u64,
}

pub(super) fn plot_comparison(comparison: &Comparison) -> Vec<PlotGroup> {
    let mut groups = Vec::new();
    for (title, figures) in GROUPS {
        let plots = figures.iter().filter_map(|it| plot_figure(comparison, *it));
        groups.push(PlotGroup {
            title,
            plots: plots.collect(),
        });
    }
    groups.retain(|group| !group.plots.is_empty());
    groups
}

fn plot_figure(comparison: &Comparison, figure: Figure) -> Option<RangePlot> {
    let measured =
        || (comparison.rows.iter()).filter_map(|row| Some((row, row.spread_of(figure)?)));
    let top = measured().map(|(_, spread)| spread.max).max()?;
    let to_percent = |value: u64| value.saturating_mul(100) / top.max(1);

    let rows = measured().map(|(row, spread)| RangeRow {
        case: comparison.label_of(row),
        text: spread.describe(figure),
        is_overloaded: row.count_overloaded() > 0,
        min: to_percent(spread.min),
        median: to_percent(spread.median),
        max: to_percent(spread.max),
    });
    Some(RangePlot {
        title: figure.title(),
        rows: rows.collect(),
    })
}
