//! What `joinder explain CAUSE` prints: a repair with all its checks, for a reader who cannot run joinder on the node.

use std::slice;
use std::sync::LazyLock;

use serde::Deserialize;

use super::catalog::{CATALOG, Cause, Removal, Reproduction, Retry, parse};
use super::template::PlaceholderValues;
use crate::repairs::instruction::Instruction;
use crate::row::Row;

pub(crate) const CLEAN_UP_TOPIC: &str = "clean-up";

pub(crate) static PROCEDURES: LazyLock<Procedures> =
    LazyLock::new(|| parse("procedures", include_str!("../repairs/procedures.yaml")));

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Procedures {
    pub(crate) etcdctl: Instruction,
    pub(crate) failed_join: Vec<Instruction>,
    pub(crate) failed_init: Vec<Instruction>,
    /// For a control-plane node that works, but lacks its label and taint.
    pub(crate) late_failure: Vec<Instruction>,
    /// Only for the nodes of a run, whose history is known.
    pub(crate) node_of_reset_machine: Vec<Instruction>,
    own_node: Vec<Instruction>,
    dead_voter: Vec<Instruction>,
    abandoned_learner: Vec<Instruction>,
    old_etcd_data: Vec<Instruction>,
}

impl Procedures {
    pub(crate) fn for_removal(&self, removal: Option<Removal>) -> &[Instruction] {
        match removal {
            Some(Removal::DeadVoter) => &self.dead_voter,
            Some(Removal::AbandonedLearner) => &self.abandoned_learner,
            Some(Removal::OwnNode) => &self.own_node,
            Some(Removal::OldEtcdData) => &self.old_etcd_data,
            Some(Removal::OldKubeadmFiles) | None => &[],
        }
    }
}

pub fn topic_names() -> impl Iterator<Item = &'static str> {
    CATALOG
        .causes
        .iter()
        .map(|cause| cause.id.as_str())
        .chain([CLEAN_UP_TOPIC])
}

pub(crate) fn explain_command(topic: &str) -> String {
    format!("joinder explain {topic}")
}

/// The text may have Markdown links to pages of the manual.
pub fn describe_topic(name: &str) -> Option<String> {
    if name == CLEAN_UP_TOPIC {
        let rows = [clean_up_rows(), vec![next_attempt_row()]].concat();
        return Some(Row::to_text(&with_prerequisites(rows)));
    }
    let cause = CATALOG.causes.iter().find(|cause| cause.id == name)?;

    let mut steps = vec![Row::with_steps("repair", &general_repair(cause))];
    if cause.then >= Retry::Reset {
        steps.extend(clean_up_rows());
    }
    if cause.then != Retry::Nothing {
        steps.push(next_attempt_row());
    }
    let mut rows = vec![Row::new(
        "cause",
        [cause.title.clone(), cause.about.clone()],
    )];
    rows.extend(with_prerequisites(steps));
    rows.push(Row::ending_with_command(
        "reproduce",
        cause.reproduce.as_ref().map(Reproduction::command),
    ));
    Some(Row::to_text(&rows))
}

/// With capitals in place of names and addresses.
pub(crate) fn general_repair(cause: &Cause) -> Vec<Instruction> {
    let steps = cause
        .detailed_repair()
        .iter()
        .chain(PROCEDURES.for_removal(cause.removes));
    steps
        .map(|step| step.rewrite(|text| PlaceholderValues::default().fill(text)))
        .collect()
}

fn clean_up_rows() -> Vec<Row> {
    let scope =
        "only before you repeat a join or an init that has left files; never after an upgrade";
    vec![
        Row::new("clean up", [scope.to_owned()]),
        Row::with_steps("a join", &PROCEDURES.failed_join),
        Row::with_steps("an init", &PROCEDURES.failed_init),
    ]
}

fn next_attempt_row() -> Row {
    Row::new(
        "then",
        ["run the kubeadm command that has failed again".to_owned()],
    )
}

fn with_prerequisites(rows: Vec<Row>) -> Vec<Row> {
    [list_prerequisites(&rows), rows].concat()
}

/// Says which tools the commands in `rows` need that kubeadm's packages lack.
pub(crate) fn list_prerequisites(rows: &[Row]) -> Vec<Row> {
    let mut lines = rows.iter().flat_map(|row| &row.lines);
    let uses_etcdctl = lines.clone().any(|line| {
        line.trim_start().starts_with("etcdctl ")
            || line.contains("`etcdctl ")
            || line.contains("{ etcdctl ")
    });

    let mut prerequisites = Vec::new();
    if uses_etcdctl || lines.any(|line| line.contains("crictl ")) {
        prerequisites.push(Row::new(
            "needs",
            ["crictl, from the package cri-tools".to_owned()],
        ));
    }
    if uses_etcdctl {
        prerequisites.push(Row::with_steps(
            "etcdctl",
            slice::from_ref(&PROCEDURES.etcdctl),
        ));
    }
    prerequisites
}
