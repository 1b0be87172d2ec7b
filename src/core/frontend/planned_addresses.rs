//! What `run` and `create cluster` do before they create a cluster whose addresses are planned, as with `--config`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::connect::connect_runtime;
use super::{stderr, stdout};
use joinder_checks::plan::Plan;
use joinder_cluster::config_file::ConfigReport;
use joinder_cluster::is_free;
use joinder_containers::engine::Network;
use joinder_model::text::make_printable;

/// If a subnet that one of the plans has chosen is already in use, returns all networks of the container engine, so
/// that the caller can plan again and avoid them.
pub async fn all_networks_if_subnet_is_taken(plans: &[&Plan]) -> Option<Vec<Network>> {
    let subnets: Vec<_> = plans
        .iter()
        .filter_map(|plan| plan.topology.subnet)
        .collect();
    if subnets.is_empty() {
        return None;
    }

    // An engine that does not answer is reported later, when the cluster is created.
    let runtime = connect_runtime().await.ok()?;
    let networks = runtime.list_networks(&[]).await.ok()?;
    let has_conflict = subnets.iter().any(|subnet| !is_free(*subnet, &networks));
    has_conflict.then_some(networks)
}

/// Prints what was changed in the configuration files of these plans, once for each file.
pub fn print_config_changes(plans: &[&Plan]) {
    let mut printed_files = BTreeSet::new();
    for plan in plans {
        if let Some(report) = &plan.config
            && printed_files.insert(&report.file)
        {
            stderr::print(&make_printable(&describe_changes(report)));
        }
    }
}

/// Describes how a user's configuration file was adapted to the test cluster: a title, and below it a table of the
/// changes. The text ends with a newline.
pub fn describe_changes(report: &ConfigReport) -> String {
    let file = report.file.display();
    if report.addresses.is_empty() && report.changes.is_empty() {
        return format!("{file} has no address that needs to be replaced\n");
    }

    let rows = report
        .addresses
        .iter()
        .chain(&report.changes)
        .map(|change| {
            [
                change.subject.clone(),
                change.in_file.clone(),
                change.in_cluster.clone(),
            ]
        });
    let table = stdout::format_table(
        ["WHAT", "IN THE FILE", "IN THE TEST CLUSTER"],
        rows.collect(),
    );

    let mut text = format!("{file} is used with these changes:\n");
    for line in table.lines() {
        let _ = writeln!(text, "  {line}");
    }
    text
}
