//! What the explored task must achieve in spite of each fault, besides the state of a good run.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use joinder_checks::plan::{Plan, Step, Task};
use joinder_cluster::{FIRST_CONTROL_PLANE, NumberedNode, Topology};
use joinder_containers::image::cache_key;
use joinder_model::event::ExpectationKey;
use joinder_model::workflow::Selector;

/// These describe the course of a task, which each fault changes on purpose.
const ABOUT_THE_COURSE: [ExpectationKey; 6] = [
    ExpectationKey::Joins,
    ExpectationKey::Time,
    ExpectationKey::Promotion,
    ExpectationKey::Order,
    ExpectationKey::Calls,
    ExpectationKey::Leader,
];

#[derive(Clone, Debug)]
pub(super) struct ExpectedResult {
    /// The task's own expectations, as written.
    own: Map<String, Value>,
    left_out: Vec<&'static str>,
    /// How many nodes kubeadm has set up after the task, if the plan shows that.
    node_count: Option<usize>,
}

impl ExpectedResult {
    pub(super) fn new(plan: &Plan, position: usize, written: &Value) -> Self {
        let mut own = written.as_object().cloned().unwrap_or_default();
        let mut left_out = Vec::new();
        for key in ABOUT_THE_COURSE.map(ExpectationKey::as_str) {
            left_out.extend(own.remove(key).map(|_| key));
        }

        Self {
            own,
            left_out,
            node_count: count_set_up_nodes(&plan.tasks[..=position], &plan.topology),
        }
    }

    /// The value of a task's `expect`. Its `nodes` also starts the probes of Services, DNS, logs and leases.
    pub(super) fn to_json(&self) -> Value {
        let mut expect = self.own.clone();
        if let Some(count) = self.node_count {
            // The Node object of a node that was reset stays Ready for a while.
            expect
                .entry("nodes")
                .or_insert(json!({"ready": {"min": count}}));
        }
        Value::Object(expect)
    }

    pub(super) fn has_own(&self, key: ExpectationKey) -> bool {
        self.own.contains_key(key.as_str())
    }

    /// Identifies the task's own expectations, so that a stored pass only counts for those.
    pub(super) fn id(&self) -> Option<String> {
        (!self.own.is_empty()).then(|| format!("{:.12}", cache_key(&[json!(self.own).to_string()])))
    }

    /// Names what the user might believe to be checked.
    pub(super) fn describe_omissions(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if !self.left_out.is_empty() {
            notes.push(format!(
                "not expected in a search, because its faults change them: {}",
                self.left_out.join(", ")
            ));
        }
        if self.node_count.is_none() && !self.has_own(ExpectationKey::Nodes) {
            notes.push("to check that the nodes work after each fault, add `expect: {nodes: {ready: NUMBER}}` to the task".to_owned());
        }
        notes
    }
}

/// `None` if the result of a task is not certain.
fn count_set_up_nodes(tasks: &[Task], topology: &Topology) -> Option<usize> {
    let select = |selector: &Selector| topology.select(selector).certain_nodes();

    let mut nodes: BTreeSet<NumberedNode> = BTreeSet::new();
    for task in tasks.iter().flat_map(Task::with_group_tasks) {
        if task.may_fail_or_be_skipped() || task.watch_kubeadm {
            return None;
        }
        match &task.step {
            Step::Init(_) => nodes.extend([FIRST_CONTROL_PLANE]),
            Step::Join(join) => {
                nodes.extend(select(join.nodes.as_ref().unwrap_or(&Selector::all()))?);
            }
            Step::Install(install) if install.optional_roles.is_empty() => {
                nodes = select(&Selector::all())?;
            }
            Step::Reset(reset) => nodes = &nodes - &select(&reset.nodes)?,
            // A script before the first join only prepares the nodes.
            Step::Exec(_) | Step::Cmd(_) if nodes.len() <= 1 => {}
            Step::Create(_)
            | Step::Copy(_)
            | Step::Wait(_)
            | Step::Upgrade(_)
            | Step::Certs(_)
            | Step::Group(_)
            | Step::Expect => {}
            _ => return None,
        }
    }
    (!nodes.is_empty()).then_some(nodes.len())
}
