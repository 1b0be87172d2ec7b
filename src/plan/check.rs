//! Checks the tasks of a case against each other, what they expect, and the entries of `knownBad`.

use super::{Step, Task};
use crate::cluster::Topology;
use crate::expect::{Check, Joins, KnownBad};
use crate::fault::{self, Fault};
use crate::step::Shape;
use crate::workflow::{ClusterSpec, Findings, Load, Path, Span, suggestion};

/// The state that earlier tasks will have left.
struct Flow {
    cluster: Shape,
    /// Faults that last until they are healed.
    standing: Vec<Fault>,
}

/// Checks each task, in order, against the cluster that the earlier ones will have left.
pub(super) fn tasks(
    tasks: &[Task],
    topology: &Topology,
    spec: &ClusterSpec,
    load: &Load,
    findings: &mut Findings<'_>,
) {
    let mut flow = Flow {
        cluster: Shape::planned(topology, spec),
        standing: Vec::new(),
    };
    let list = Path::default().key("tasks");
    for (at, task) in tasks.iter().enumerate() {
        let path = list.index(at);
        flow.take(task, &path, load, findings);
        let inner_list = path.key("group").key("tasks");
        // they run at the same time: none can restore what another one saves
        let had_backup = flow.cluster.has_backup;
        for (at, inner) in task.tasks().iter().enumerate() {
            let path = inner_list.index(at);
            if can_be_in_group(inner, task, &path, findings) {
                let has_backup = std::mem::replace(&mut flow.cluster.has_backup, had_backup);
                flow.take(inner, &path, load, findings);
                flow.cluster.has_backup |= has_backup;
            }
        }
    }
}

fn can_be_in_group(task: &Task, group: &Task, path: &Path, findings: &mut Findings<'_>) -> bool {
    if task.step.changes_nodes()
        || matches!(task.step, Step::Group(_) | Step::Fault(_) | Step::Heal(_))
    {
        let what = format!(
            "`{}` cannot run in a group, next to other tasks",
            task.step.key()
        );
        findings.wrong_with(
            &path.key(task.step.key()),
            what,
            "make it a task of its own before or after the group",
        );
        return false;
    }
    if task.force {
        findings.wrong(
            &path.key("force"),
            "`force` belongs to the group, not to a task in it",
        );
    }
    if task.expect.joins == Some(Joins::Oracle)
        && group
            .faults
            .iter()
            .chain(group.tasks().iter().flat_map(|other| &other.faults))
            .next()
            .is_some()
    {
        let what = "the oracle cannot predict a join while faults of the group disturb it";
        findings.wrong(&path.key("expect").key("joins"), what);
    }
    true
}

impl Flow {
    fn take(&mut self, task: &Task, path: &Path, load: &Load, findings: &mut Findings<'_>) {
        let own = path.key(task.step.key());
        let least = task.step.least_time(&self.cluster);
        if least >= task.timeout.0 {
            let what = format!(
                "this task takes at least {}, but its timeout is {}",
                Span(least),
                task.timeout
            );
            findings.wrong_with(&own, what, "give the task a longer `timeout`");
        }
        let before = self.cluster.clone();
        if before.has(task.step.needs(), task.step.key(), &own, findings) {
            task.step.check(&own, &mut self.cluster, findings);
            if task.ignore_error || !task.faults.is_empty() || task.when.is_some() {
                // the task may not have joined these nodes
                self.cluster
                    .joined
                    .retain(|node| before.joined.contains(node));
            }
        }
        match &task.step {
            Step::Fault(fault) if self.standing.iter().any(|other| other.id == fault.id) => {
                findings.wrong_with(
                    &own.key("id"),
                    format!("fault {:?} already exists", fault.id),
                    "`heal` it first, or give this one another id",
                );
            }
            Step::Fault(fault) => self.standing.push((**fault).clone()),
            Step::Heal(id) => self.heal(id, &own, findings),
            Step::Delete(_) => self.standing.clear(),
            _ => {}
        }
        let nodes = &self.cluster.topology;
        if let Step::Fault(fault) = &task.step {
            fault::check_standing(fault, &own, nodes, &self.standing, findings);
        }
        let during = (task.step.key(), task.step.fault_points(nodes));
        fault::check(
            &task.faults,
            (during.0, during.1.as_ref()),
            &path.key("faults"),
            nodes,
            &self.standing,
            findings,
        );
        expectations(task, &path.key("expect"), self, load, findings);
    }

    /// Checks that an earlier task has injected the fault to heal.
    fn heal(&mut self, id: &str, path: &Path, findings: &mut Findings<'_>) {
        if let Some(at) = self.standing.iter().position(|fault| fault.id == id) {
            self.standing.remove(at);
            return;
        }
        let ids: Vec<&str> = self
            .standing
            .iter()
            .map(|fault| fault.id.as_str())
            .collect();
        let help = if ids.is_empty() {
            "add a task with `fault` before it; those in `faults` end by themselves".to_owned()
        } else {
            meant(id, &ids, "faults at this point")
        };
        findings.wrong_with(path, format!("there is no fault {id:?} to end"), help);
    }
}

/// Checks what one task expects.
fn expectations(task: &Task, path: &Path, after: &Flow, load: &Load, findings: &mut Findings<'_>) {
    let expect = &task.expect;
    if expect.is_empty() {
        if task.step == Step::Expect {
            findings.wrong_with(
                path,
                "this task has no step",
                format!(
                    "add one of: {}, or expectations alone",
                    Step::KEYS.join(", ")
                ),
            );
        }
        return;
    }
    if !after.cluster.initialized {
        let help = "move `expect` to a task after `init` and before `delete`";
        findings.wrong_with(
            path,
            "`expect` needs an initialized cluster, which does not exist after this task",
            help,
        );
    }
    for (key, one) in expect.each() {
        let (step, faults, standing, nodes) = (
            task.step.kind(),
            &task.faults,
            &after.standing,
            &after.cluster.topology,
        );
        one.check(&mut Check {
            step,
            faults,
            standing,
            nodes,
            load,
            path: path.key(key),
            findings,
        });
    }
}

/// Advice for a name that does not exist: the one that was probably meant, or all.
fn meant(name: &str, known: &[&str], what: &str) -> String {
    match suggestion(name, known.iter().copied()) {
        Some(meant) => format!("did you mean {meant:?}?"),
        None => format!("{what}: {}", known.join(", ")),
    }
}

/// Checks `knownBad`: nobody would notice an entry that can never match.
pub(super) fn known_bad(all: &[KnownBad], tasks: &[Task], findings: &mut Findings<'_>) {
    let list = Path::default().key("knownBad");
    let tasks: Vec<&Task> = tasks
        .iter()
        .flat_map(|task| std::iter::once(task).chain(task.tasks()))
        .collect();
    for (at, known) in all.iter().enumerate() {
        let path = list.index(at);
        if known.kubeadm.is_empty() && known.etcd.is_empty() {
            findings.wrong_with(
                &path,
                "no version is named",
                "add `kubeadm: {\"1.34\": \">=1.34.4\"}`, or the same with `etcd`",
            );
        }
        for (key, table) in [("kubeadm", &known.kubeadm), ("etcd", &known.etcd)] {
            for (minor, demand) in table {
                match demand.allows(minor) {
                    None => findings.wrong(
                        &path.key(key),
                        format!("{minor:?} is not a minor version: write it as in \"1.34\""),
                    ),
                    Some(false) => findings.wrong(
                        &path.key(key),
                        format!("{demand} excludes every patch version of {minor}"),
                    ),
                    Some(true) => {}
                }
            }
        }
        let path = path.key("fails");
        let Some(task) = tasks.iter().find(|task| task.name == known.fails.step) else {
            let names: Vec<&str> = tasks.iter().map(|task| task.name.as_str()).collect();
            let help = meant(&known.fails.step, &names, "tasks");
            findings.wrong_with(
                &path.key("step"),
                format!("there is no task {:?}", known.fails.step),
                help,
            );
            continue;
        };
        if task.ignore_error {
            let what = format!(
                "`ignoreError` hides failures of {:?}, so this entry can never match",
                task.name
            );
            findings.wrong_with(
                &path.key("step"),
                what,
                "remove `ignoreError`: a known failure does not make the run fail",
            );
        }
        if known.fails.residue.is_some() && !matches!(task.step, Step::Join(_) | Step::Scale(_)) {
            let what = format!(
                "no node joins in `{}`, so no failed join can leave anything",
                task.step.key()
            );
            findings.wrong_with(
                &path.key("residue"),
                what,
                "name a task with `join` or `scale`",
            );
        }
        let expected: Vec<&str> = task.expect.each().map(|(key, _)| key).collect();
        for (index, key) in known
            .fails
            .also
            .iter()
            .enumerate()
            .filter(|(_, key)| !expected.contains(&key.as_str()))
        {
            let help = if expected.is_empty() {
                "remove `also`".to_owned()
            } else {
                meant(key, &expected, "its expectations")
            };
            findings.wrong_with(
                &path.key("also").index(index),
                format!("task {:?} has no expectation `{key}`", task.name),
                help,
            );
        }
    }
}
