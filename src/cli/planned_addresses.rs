//! What `run` and `create cluster` do before they create a cluster whose addresses are planned, as with `--config`.

use std::fmt::Write as _;

use super::connect::connect_runtime;
use super::{stderr, stdout};
use crate::cluster::is_free;
use crate::config_file::ConfigReport;
use crate::engine::Network;
use crate::plan::Plan;
use crate::text::make_printable;

/// The engine's networks, if one of them has the subnet of one of these plans, so that they must be planned again.
///
/// An engine that does not answer is reported when the cluster is created.
pub(super) async fn find_networks_in_the_way(plans: &[&Plan]) -> Option<Vec<Network>> {
    let mut subnets = plans
        .iter()
        .filter_map(|plan| plan.topology.subnet)
        .peekable();
    subnets.peek()?;

    let networks = connect_runtime()
        .await
        .ok()?
        .list_networks(&[])
        .await
        .ok()?;
    subnets
        .any(|subnet| !is_free(subnet, &networks))
        .then_some(networks)
}

/// Prints what was changed in the configuration files of these plans, once for each file.
pub(super) fn print_config_changes(plans: &[&Plan]) {
    let mut printed_files = Vec::new();
    for report in plans.iter().filter_map(|plan| plan.config.as_ref()) {
        if !printed_files.contains(&&report.file) {
            printed_files.push(&report.file);
            stderr::print(&make_printable(&describe_changes(report)));
        }
    }
}

/// A title, and below it a table. Each line has its line end.
pub(super) fn describe_changes(report: &ConfigReport) -> String {
    let file = report.file.display();
    if report.changes.is_empty() {
        return format!("{file} has no address that needs to be replaced\n");
    }

    let rows = report
        .changes
        .iter()
        .map(|change| [&change.subject, &change.in_file, &change.in_cluster].map(String::clone));
    let mut text = format!("{file} is used with these changes:\n");
    for line in stdout::format_table(
        ["WHAT", "IN THE FILE", "IN THE TEST CLUSTER"],
        rows.collect(),
    )
    .lines()
    {
        let _ = writeln!(text, "  {line}");
    }
    text
}
