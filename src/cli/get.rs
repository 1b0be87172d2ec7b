//! `joinder get clusters|nodes|kubeconfig|workflows`: data on standard output.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::anyhow;
use serde_json::{Value, json};

use super::args::VarArgs;
use super::{
    ATTACH, Ended, Exit, InvokedAs, Output, engine, images, load_workflows, stderr, stdout,
};
use crate::cluster::{self, Found};
use crate::engine::{Container, label};
use crate::image::Published;
use crate::workflow::{example, examples};

pub(super) async fn clusters(output: Output) -> Ended {
    let all = cluster::clusters(engine().await?.as_ref()).await?;
    if all.is_empty() && matches!(output, Output::Name | Output::Table) {
        stderr::say("no clusters");
    }
    let running = |c: &Found| c.nodes.iter().filter(|n| n.state == "running").count();
    let rows = all.iter().map(|c| {
        [
            c.name.clone(),
            c.nodes.len().to_string(),
            format!("{} running", running(c)),
            c.run.clone(),
        ]
    });
    stdout::rows(
        output,
        ["NAME", "NODES", "STATE", "RUN"],
        rows.collect(),
        &all.iter().map(cluster_json).collect(),
    )
}

pub(super) async fn nodes(name: &str, output: Output, called: InvokedAs) -> Ended {
    let Found {
        nodes,
        load_balancer,
        external_etcd,
        ..
    } = &cluster::find(engine().await?.as_ref(), name).await?;
    let all: Vec<&Container> = match called {
        InvokedAs::Joinder => nodes
            .iter()
            .chain(load_balancer)
            .chain(external_etcd)
            .collect(),
        InvokedAs::Kinder => external_etcd
            .iter()
            .chain(load_balancer)
            .chain(nodes)
            .collect(),
    };
    let address = |n: &Container| n.address.map(|a| a.to_string()).unwrap_or_default();
    let rows = all
        .iter()
        .map(|n| [n.name.clone(), role(n), n.state.clone(), address(n)]);
    stdout::rows(
        output,
        ["NAME", "ROLE", "STATE", "ADDRESS"],
        rows.collect(),
        &all.iter().map(|n| node_json(n)).collect(),
    )
}

pub(super) async fn kubeconfig(name: &str, internal: bool) -> Ended {
    stdout::verbatim(
        &cluster::attach(&engine().await?, name, ATTACH)
            .await?
            .kubeconfig(internal)
            .await?,
    )
}

/// The examples that are part of joinder, or the text of one.
pub(super) fn workflows(name: Option<&Path>, output: Output) -> Ended {
    if let Some(name) = name {
        return stdout::verbatim(&example(name).map_err(|hint| {
            Exit::BadCommandLine.because(anyhow!("no example {}; {hint}", name.display()))
        })?);
    }

    let published = Published::load()?;
    let request = load_workflows::request(&VarArgs::default());
    let mut rows = Vec::new();
    let mut entries = Vec::new();
    for (name, text) in examples() {
        let summary = text
            .lines()
            .find_map(|line| line.strip_prefix("summary: "))
            .unwrap_or_default()
            .to_owned();
        let loaded = load_workflows::load(&[name.clone().into()], &request)?;
        let needs = images::needs(
            loaded.iter().flat_map(|(_, loaded)| &loaded.plans),
            &published,
        );

        entries.push(json!({"name": name, "summary": summary, "needs": needs}));
        rows.push([name, summary, needs.join(", ")]);
    }

    let notes = notes_on_needs(&rows);
    let shown = stdout::rows(output, ["NAME", "SUMMARY", "NEEDS"], rows, &entries.into());
    if output == Output::Name && !notes.is_empty() {
        stderr::say(&format!(
            "\nSome need more than the published node images. joinder downloads releases and etcd by itself.\n{notes}"
        ));
    }
    shown
}

/// A line for each different need, with the examples that have it.
fn notes_on_needs(rows: &[[String; 3]]) -> String {
    let mut names_by_needs: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for [name, _, needs] in rows.iter().filter(|[_, _, needs]| !needs.is_empty()) {
        names_by_needs.entry(needs).or_default().push(name);
    }

    let lines: Vec<String> = names_by_needs
        .iter()
        .map(|(needs, names)| format!("  {}: {needs}", names.join(", ")))
        .collect();
    lines.join("\n")
}

fn role(node: &Container) -> String {
    node.labels.get(label::ROLE).cloned().unwrap_or_default()
}

fn cluster_json(cluster: &Found) -> Value {
    let nodes: Vec<Value> = cluster.nodes.iter().map(node_json).collect();
    json!({"name": cluster.name, "run": cluster.run, "owner": cluster.owner, "nodes": nodes})
}

fn node_json(node: &Container) -> Value {
    json!({"name": node.name, "role": role(node), "state": node.state, "address": node.address, "image": node.image})
}
