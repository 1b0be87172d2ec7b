//! `joinder get clusters|nodes|kubeconfig|workflows`: data on standard output.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use serde_json::{Value, json};

use super::connect::{attach_cluster, connect_runtime};
use super::stdout::Printout;
use super::{CommandResult, Exit, InvokedAs, OutputFormat, stderr, stdout};
use crate::runner::{
    base_plan_options, examples_in_group, find_example, list_examples, load_workflows,
    unpublished_needs,
};
use crate::split::Durations;
use joinder_cluster::{ExistingCluster, ServerAddress};
use joinder_containers::engine::{Container, label};
use joinder_containers::image::PublishedImages;
use joinder_system::packed::PackedFile;

pub(super) async fn list_clusters(format: OutputFormat) -> CommandResult {
    let runtime = connect_runtime().await?;
    let clusters = joinder_cluster::list_clusters(runtime.as_ref()).await?;
    if clusters.is_empty() && format.is_text() {
        stderr::print("no clusters");
    }

    let rows = clusters.iter().map(cluster_row).collect();
    let data = clusters.iter().map(cluster_json).collect();
    Printout::table(["NAME", "NODES", "STATE", "RUN"], rows, data).print(format)
}

fn cluster_row(cluster: &ExistingCluster) -> [String; 4] {
    let running = cluster
        .nodes
        .iter()
        .filter(|node| node.is_running())
        .count();
    [
        cluster.name.clone(),
        cluster.nodes.len().to_string(),
        format!("{running} running"),
        cluster.run_id.clone(),
    ]
}

fn cluster_json(cluster: &ExistingCluster) -> Value {
    let nodes: Vec<Value> = cluster.nodes.iter().map(node_json).collect();
    json!({"name": cluster.name, "run": cluster.run_id, "owner": cluster.owner, "nodes": nodes})
}

/// Prints the containers of the cluster with this name, or else of all clusters.
pub(super) async fn list_nodes(
    name: Option<&str>,
    format: OutputFormat,
    invoked_as: InvokedAs,
) -> CommandResult {
    let runtime = connect_runtime().await?;
    let clusters = match name {
        Some(name) => vec![joinder_cluster::find_cluster(runtime.as_ref(), name).await?],
        None => joinder_cluster::list_clusters(runtime.as_ref()).await?,
    };
    let containers: Vec<Container> = clusters
        .into_iter()
        .flat_map(|cluster| containers_in_order(cluster, invoked_as))
        .collect();

    let rows = containers.iter().map(node_row).collect();
    let data = containers.iter().map(node_json).collect();
    Printout::table(["NAME", "ROLE", "STATE", "ADDRESS"], rows, data).print(format)
}

/// kinder lists the external etcd and the load balancer before the nodes, and joinder after them.
fn containers_in_order(cluster: ExistingCluster, invoked_as: InvokedAs) -> Vec<Container> {
    let ExistingCluster {
        nodes,
        load_balancer,
        external_etcd,
        ..
    } = cluster;
    match invoked_as {
        InvokedAs::Joinder => nodes
            .into_iter()
            .chain(load_balancer)
            .chain(external_etcd)
            .collect(),
        InvokedAs::Kinder => external_etcd
            .into_iter()
            .chain(load_balancer)
            .chain(nodes)
            .collect(),
    }
}

fn node_row(node: &Container) -> [String; 4] {
    let address = joinder_cluster::advertised_address(node)
        .map(|address| address.to_string())
        .unwrap_or_default();
    [
        node.name.clone(),
        node_role(node),
        node.state.clone(),
        address,
    ]
}

fn node_json(node: &Container) -> Value {
    json!({
        "name": node.name,
        "role": node_role(node),
        "state": node.state,
        "address": joinder_cluster::advertised_address(node),
        "image": node.image,
    })
}

fn node_role(node: &Container) -> String {
    node.labels.get(label::ROLE).cloned().unwrap_or_default()
}

pub(super) async fn print_kubeconfig(name: &str, server: ServerAddress) -> CommandResult {
    let runtime = connect_runtime().await?;
    let cluster = attach_cluster(&runtime, name).await?;
    stdout::print_verbatim(&cluster.kubeconfig(server).await?)
}

/// Lists all examples or a group of them, or prints the one with this name.
pub(super) fn get_workflows(name: Option<&Path>, format: OutputFormat) -> CommandResult {
    let Some(name) = name else {
        return list_example_workflows(list_examples(), format);
    };
    let group = examples_in_group(name);
    if !group.is_empty() {
        return list_example_workflows(group, format);
    }

    match find_example(name) {
        Ok(text) => stdout::print_verbatim(&text),
        Err(hint) => {
            Err(Exit::BadCommandLine.because(anyhow!("no example {}; {hint}", name.display())))
        }
    }
}

/// A workflow that is part of joinder.
struct Example {
    name: String,
    summary: String,
    case_count: usize,
    /// For all its cases together.
    time: Duration,
    /// Otherwise the time is estimated from the number of nodes.
    is_time_measured: bool,
    /// What it needs in addition to the published node images.
    needs: Vec<String>,
}

impl Example {
    fn row(&self) -> [String; 5] {
        let minutes = (self.time.as_secs_f64() / 60.0).round().max(1.0);
        let estimate_mark = if self.is_time_measured { "" } else { "?" };
        [
            self.name.clone(),
            self.case_count.to_string(),
            format!("{minutes}m{estimate_mark}"),
            self.summary.clone(),
            self.needs.join(", "),
        ]
    }

    fn json(&self) -> Value {
        json!({
            "name": self.name,
            "summary": self.summary,
            "needs": self.needs,
            "cases": self.case_count,
            "seconds": self.time.as_secs(),
            "measured": self.is_time_measured,
        })
    }
}

/// Lists the example workflows, with what each needs besides the published node images.
fn list_example_workflows(files: Vec<PackedFile>, format: OutputFormat) -> CommandResult {
    let examples = load_examples(files)?;
    let rows = examples.iter().map(Example::row).collect();
    let data = examples.iter().map(Example::json).collect();
    let print_result =
        Printout::table(["NAME", "CASES", "TIME", "SUMMARY", "NEEDS"], rows, data).print(format);

    if format == OutputFormat::Table {
        stderr::print(
            "\nTIME is for all cases, measured on 2 cores. With ?, it is estimated from the number of nodes, and may be much longer.",
        );
    }

    // A list of names has no column for the needs, so they go to standard error.
    let needs = summarize_needs(&examples);
    if format == OutputFormat::Name && !needs.is_empty() {
        stderr::print(&format!(
            "\nSome need more than the published node images. joinder downloads releases and etcd by itself.\n{needs}"
        ));
    }
    print_result
}

/// Plans each example workflow, to find out how long it takes, and which images it needs that are not published.
fn load_examples(packed_files: Vec<PackedFile>) -> anyhow::Result<Vec<Example>> {
    let published = PublishedImages::load()?;
    let durations = Durations::load(&[])?;
    let options = base_plan_options(&[]);

    let mut examples = Vec::new();
    for PackedFile { name, text } in packed_files {
        let files = load_workflows(&[name.clone().into()], &options)?;
        let plans = files.iter().flat_map(|file| &file.contents.plans);

        examples.push(Example {
            name,
            summary: find_summary(&text).unwrap_or_default().to_owned(),
            case_count: plans.clone().count(),
            time: plans
                .clone()
                .map(|plan| durations.expected_time_of(plan))
                .sum(),
            is_time_measured: plans
                .clone()
                .all(|plan| durations.recorded_time(plan).is_some()),
            needs: unpublished_needs(plans, &published),
        });
    }
    Ok(examples)
}

fn find_summary(workflow: &str) -> Option<&str> {
    workflow
        .lines()
        .find_map(|line| line.strip_prefix("summary: "))
}

/// Groups the examples by what they need in addition to the published images, and returns one line for each group.
fn summarize_needs(examples: &[Example]) -> String {
    let mut names_by_needs: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for example in examples.iter().filter(|example| !example.needs.is_empty()) {
        names_by_needs
            .entry(example.needs.join(", "))
            .or_default()
            .push(&example.name);
    }

    let lines: Vec<String> = names_by_needs
        .iter()
        .map(|(needs, names)| format!("  {}: {needs}", names.join(", ")))
        .collect();
    lines.join("\n")
}
