//! The table of a drill.

use joinder_model::event::{DrillReport, DrillStage, DrilledNode, StageResult};
use joinder_model::state::Case;
use joinder_system::clock::human_duration;

const NO_VALUE: &str = "-";

/// The headers, then a row for each node.
pub(crate) fn drill_table(drill: &DrillReport, case: &Case) -> Vec<Vec<String>> {
    let stages = DrillStage::VARIANTS.iter().map(|stage| stage.as_str());
    let headers = ["drill"].into_iter().chain(stages).chain(["write gap"]);

    let mut table = vec![headers.map(str::to_owned).collect()];
    table.extend(drill.nodes.iter().map(|node| format_row(node, case)));
    table
}

fn format_row(node: &DrilledNode, case: &Case) -> Vec<String> {
    let mut row = vec![case.short_node_name(&node.node).to_owned()];
    for stage in DrillStage::VARIANTS {
        row.push(match node.stages.get(stage) {
            Some(StageResult::Passed { duration }) => human_duration(*duration),
            Some(StageResult::NotApplicable) => "n/a".to_owned(),
            Some(StageResult::Failed) => "FAIL".to_owned(),
            Some(StageResult::Stopped) => "STOPPED".to_owned(),
            None => NO_VALUE.to_owned(),
        });
    }
    row.push(
        node.write_gap
            .map_or_else(|| NO_VALUE.to_owned(), human_duration),
    );
    row
}

/// What the drills of a case have not proved.
pub(crate) fn list_drill_omissions(case: &Case) -> Vec<String> {
    let omissions = case.drills.iter().flat_map(|drill| &drill.omissions);
    omissions
        .map(|text| case.strip_cluster_name(text))
        .collect()
}
