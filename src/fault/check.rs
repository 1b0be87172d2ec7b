//! Finds faults that are never triggered, never end, have no effect, or would hide another one.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::time::Duration;

use super::spec::Trigger;
use super::{Cause, Component, EtcdCall, Fault, Until};
use crate::cluster::node::Role;
use crate::cluster::{Empty, Topology, look_up};
use crate::workflow::{Findings, Path, Selector, Span};

/// The ID is in every line about the fault.
const LONGEST_ID: usize = 63;

/// What faults can wait for or disturb during a step.
#[derive(Clone, Debug, Default)]
pub(crate) struct FaultPoints {
    /// kubeadm's calls to etcd. Nodes that the step creates have no proxy that could record them.
    pub(crate) calls: &'static [EtcdCall],
    /// Are phases of kubeadm reported?
    pub(crate) phases: bool,
    /// The nodes on which kubeadm runs; `None` if that is not certain.
    pub(crate) kubeadm_on: Option<BTreeSet<(Role, u8)>>,
}

/// A fault's place in a workflow.
pub(crate) struct Place<'a> {
    /// The keys of its kind in the file.
    pub(super) at: Path,
    pub(super) fault: &'a Fault,
    pub(super) points: &'a FaultPoints,
    /// The nodes at this point of the workflow.
    pub(super) nodes: &'a Topology,
}

/// What a fault affects, and on which nodes.
pub(crate) struct Target {
    /// The key that selects them.
    key: &'static str,
    nodes: Selector,
    part: Part,
    /// Is it changed until the fault is healed?
    lasts: bool,
}

#[derive(Debug, PartialEq)]
enum Part {
    Component(Component),
    /// Packets from and to these nodes.
    Link(Selector),
    /// The network, until the fault is healed.
    Network,
    /// A file on control planes, until the fault is healed.
    File(String),
}

impl Target {
    /// A node or a process, when the fault is injected.
    pub(super) fn component(component: Component, nodes: &Selector) -> Self {
        Self {
            key: "nodes",
            nodes: nodes.clone(),
            part: Part::Component(component),
            lasts: false,
        }
    }

    /// Is it something else than a file?
    pub(super) fn is_process_or_network(&self) -> bool {
        !matches!(self.part, Part::File(_))
    }

    /// The same, until the fault is healed.
    pub(super) fn lasting(self) -> Self {
        Self {
            lasts: true,
            ..self
        }
    }

    /// The network link between `nodes`, which the key `key` selects, and `others`.
    pub(super) fn link(key: &'static str, nodes: &Selector, others: &Selector) -> Self {
        Self {
            key,
            nodes: nodes.clone(),
            part: Part::Link(others.clone()),
            lasts: false,
        }
    }

    /// Everything that a node sends, until the fault is healed.
    pub(super) fn network(nodes: &Selector) -> Self {
        Self {
            key: "nodes",
            nodes: nodes.clone(),
            part: Part::Network,
            lasts: true,
        }
    }

    /// A file that only control planes have, until the fault is healed.
    pub(super) fn file(name: impl Into<String>, nodes: &Selector) -> Self {
        Self {
            key: "nodes",
            nodes: nodes.clone(),
            part: Part::File(name.into()),
            lasts: true,
        }
    }

    /// The name of the part, if workers do not have it.
    fn of_control_planes(&self) -> Option<&str> {
        match &self.part {
            Part::Component(component) => {
                component.is_control_plane().then_some(component.as_str())
            }
            Part::File(name) => Some(name),
            _ => None,
        }
    }

    /// Do the two overlap?
    fn meets(&self, other: &Self) -> bool {
        let node = Part::Component(Component::Node);
        self.part == other.part || self.part == node || other.part == node
    }
}

/// Checks the faults of a task with the step `key`. `points` is `None` if the step does not support faults. `standing` are earlier faults
/// that are still active.
pub(crate) fn check(
    faults: &[Fault],
    (key, points): (&str, Option<&FaultPoints>),
    list: &Path,
    nodes: &Topology,
    standing: &[Fault],
    findings: &mut Findings<'_>,
) {
    let Some(points) = points else {
        if !faults.is_empty() {
            let help = "put it into a task with init, join, reset, repair, restart, scale, exec, copy, cmd, wait, group, member or advise";
            findings.wrong_with(
                list,
                format!("no fault can be injected during `{key}`"),
                help,
            );
        }
        return;
    };
    for (index, fault) in faults.iter().enumerate() {
        let (at, earlier) = (list.index(index), &faults[..index]);
        if earlier.iter().any(|other| other.id == fault.id) {
            findings.wrong(
                &at.key("id"),
                format!(
                    "an earlier fault of this task has the id {:?} too",
                    fault.id
                ),
            );
        }
        if let Some(why) = never_triggered(&fault.on, key, points, nodes) {
            findings.wrong(
                &at.key("on"),
                format!("the fault is never triggered: {why}"),
            );
        }
        one(
            fault,
            points,
            &at,
            nodes,
            earlier.iter().chain(standing),
            findings,
        );
    }
}

/// Checks a fault that is its own task.
pub(crate) fn check_standing(
    fault: &Fault,
    at: &Path,
    nodes: &Topology,
    standing: &[Fault],
    findings: &mut Findings<'_>,
) {
    if fault.until == Until::RunEnd {
        findings.wrong_with(
            &at.key("until"),
            "the fault lasts until it is healed, or everything is deleted",
            "remove `until`",
        );
    }
    if fault.on.cause.is_none() && fault.on != Trigger::default() {
        findings.wrong(&at.key("on"), "`on` has no call, event, phase or after");
    }
    one(
        fault,
        &FaultPoints::default(),
        at,
        nodes,
        standing.iter().filter(|other| other.id != fault.id),
        findings,
    );
}

fn one<'a>(
    fault: &Fault,
    points: &FaultPoints,
    at: &Path,
    nodes: &Topology,
    mut others: impl Iterator<Item = &'a Fault>,
    findings: &mut Findings<'_>,
) {
    if fault.id.trim().is_empty()
        || fault.id.chars().count() > LONGEST_ID
        || fault.id.contains(char::is_control)
    {
        findings.wrong(
            &at.key("id"),
            format!("an id has 1 to {LONGEST_ID} printable characters"),
        );
    }
    let (on, (key, kind)) = (&fault.on, fault.action.kind());
    for (key, selector) in [("node", &on.node), ("endpoint", &on.endpoint)] {
        if let Some(selector) = selector {
            look_up(
                selector,
                nodes,
                Empty::Never,
                &at.key("on").key(key),
                findings,
            );
        }
    }
    let is_call = matches!(on.cause, Some(Cause::Call(_)));
    if !is_call && (on.endpoint.is_some() || on.at.is_some()) {
        findings.wrong(&at.key("on"), "`endpoint` and `at` need a `call`");
    }
    if matches!(on.cause, Some(Cause::After(_))) && (on.node.is_some() || on.nth.is_some()) {
        findings.wrong(
            &at.key("on"),
            "`node` and `nth` have no effect with `after`",
        );
    }
    if kind.on_calls().is_some() && !(is_call && on.at.is_none()) {
        findings.wrong_with(
            &at.key("on"),
            format!("`{key}` is triggered by a `call`, without `at`"),
            "write `on: {call: MemberPromote}`",
        );
    }
    if fault.until != Until::StepEnd && !kind.heals() {
        findings.wrong_with(
            &at.key("until"),
            "this has no effect: nothing is undone when the fault ends",
            "remove `until`",
        );
    }
    if fault.until == Until::After(Span(Duration::ZERO)) {
        findings.wrong(&at.key("until"), "the fault would end immediately");
    }
    if let Some(other) = others.find(|other| hide_each_other(fault, other, nodes)) {
        let what = format!(
            "the fault {:?} affects the same thing at the same time, so one would hide the other",
            other.id
        );
        findings.wrong_with(
            at,
            what,
            "trigger the two faults at different times, or remove one",
        );
    }
    if nodes.is_etcd_alone() && !kind.works_without_shell() {
        let help = "use `pause` with `what: node`, or a task with `member: {stop: …}`";
        findings.wrong_with(
            &at.key("do"),
            "nodes without Kubernetes have no shell, so they can only be paused",
            help,
        );
    }
    let at = at.key("do").key(key);
    for target in kind.targets() {
        let selected = look_up(
            &target.nodes,
            nodes,
            Empty::Never,
            &at.key(target.key),
            findings,
        );
        if let Some(part) = target
            .of_control_planes()
            .filter(|_| selected.workers() > 0)
        {
            findings.wrong_with(
                &at.key(target.key),
                format!("workers have no {part}"),
                "select control planes only",
            );
        }
    }
    kind.check(
        &Place {
            at,
            fault,
            points,
            nodes,
        },
        findings,
    );
}

/// Why nothing in the step can trigger the fault, if that is certain.
fn never_triggered(
    on: &Trigger,
    key: &str,
    points: &FaultPoints,
    nodes: &Topology,
) -> Option<String> {
    let selected = |selector: &Option<Selector>| {
        selector
            .as_ref()
            .map(|selector| nodes.selected(selector))
            .filter(|nodes| !nodes.unknown)
    };
    let all_workers = |selector| {
        selected(selector).is_some_and(|selected| selected.workers() == selected.nodes.len())
    };
    match &on.cause {
        None => Some("`on` has no call, event, phase or after".into()),
        Some(Cause::Call(call)) if !points.calls.contains(call) => {
            Some(format!("kubeadm does not call {call:?} in `{key}`"))
        }
        Some(Cause::Call(_) | Cause::Event(_))
            if all_workers(&on.node) || all_workers(&on.endpoint) =>
        {
            Some("workers have no etcd member".into())
        }
        Some(Cause::Call(_)) => {
            let mut callers = points.kubeadm_on.clone()?;
            callers.retain(|(role, _)| *role == Role::ControlPlane);
            let elsewhere =
                selected(&on.node).is_some_and(|selected| selected.nodes.is_disjoint(&callers));
            (callers.is_empty() || elsewhere)
                .then(|| format!("no kubeadm that calls etcd runs on these nodes in this `{key}`"))
        }
        Some(Cause::Phase(_)) if !points.phases => {
            Some(format!("phases of kubeadm are not reported during `{key}`"))
        }
        Some(Cause::Phase(_)) => {
            let elsewhere = selected(&on.node)?
                .nodes
                .is_disjoint(points.kubeadm_on.as_ref()?);
            elsewhere.then(|| format!("kubeadm does not run on these nodes in this `{key}`"))
        }
        Some(Cause::Event(_) | Cause::After(_)) => None,
    }
}

/// Would one of them hide the other?
fn hide_each_other(a: &Fault, b: &Fault, nodes: &Topology) -> bool {
    let overlap = |a: &Selector, b: &Selector| {
        let (selected_a, selected_b) = (nodes.selected(a), nodes.selected(b));
        !selected_a.nodes.is_disjoint(&selected_b.nodes) || selected_a.unknown && a == b
    };
    let (kind_a, kind_b) = (a.action.kind().1, b.action.kind().1);
    if let (Some((_, times_a)), Some((_, times_b))) = (kind_a.on_calls(), kind_b.on_calls()) {
        let first = |fault: &Fault| fault.on.nth.map_or(1, NonZeroU32::get);
        let may_overlap = |a: &Option<Selector>, b: &Option<Selector>| match (a, b) {
            (Some(a), Some(b)) => overlap(a, b),
            (None, _) | (_, None) => true,
        };
        return a.on.cause == b.on.cause
            && may_overlap(&a.on.node, &b.on.node)
            && may_overlap(&a.on.endpoint, &b.on.endpoint)
            && first(a) < first(b).saturating_add(times_b)
            && first(b) < first(a).saturating_add(times_a);
    }
    let ends_before =
        |first: &Fault, second: &Fault| match (&first.on.cause, first.until, &second.on.cause) {
            (Some(Cause::After(begin)), Until::After(time), Some(Cause::After(next))) => {
                begin.0 + time.0 < next.0
            }
            _ => false,
        };
    let same_moment = a.on == b.on && a.on.cause.is_some();
    let apart = ends_before(a, b) || ends_before(b, a);
    let targets = kind_b.targets();
    kind_a.targets().iter().any(|a| {
        let hidden = |b: &Target| a.meets(b) && (same_moment || a.lasts && b.lasts && !apart);
        targets
            .iter()
            .any(|b| hidden(b) && overlap(&a.nodes, &b.nodes))
    })
}
