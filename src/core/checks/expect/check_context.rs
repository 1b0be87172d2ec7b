//! Finds mistakes in one expectation before the run.

use super::Component;
use joinder_cluster::node::Role;
use joinder_cluster::{EmptySelection, Topology, check_selector};
use joinder_model::event::{ClusterWatch, ENFORCE_FLAG};
use joinder_model::workflow::{
    Bounds, Comparable, Findings, KeyPath, Load, Selector, SelectorTerm,
};
use joinder_steps::fault::Fault;
use joinder_steps::step::Join;

/// What a task does, as far as expectations depend on it.
#[derive(Clone, Copy, Debug)]
pub enum StepKind<'a> {
    Join(&'a Join),
    Scale,
    /// A user's command whose kubeadm is recorded.
    Watched,
    Member,
    Group,
    /// The task has only expectations.
    None,
    Other,
}

/// An expectation's place in the file, and the task that it belongs to.
pub struct CheckContext<'a, 'f> {
    pub step: StepKind<'a>,
    /// The faults of the task itself.
    pub faults: &'a [Fault],
    /// Whether the task has `watchCalls`.
    pub watches_calls: bool,
    /// Faults from earlier tasks that are still active.
    pub earlier_faults: &'a [Fault],
    pub topology: &'a Topology,
    /// Whether Cluster API or a command adds nodes that `topology` lacks.
    pub has_unplanned_nodes: bool,
    pub load: &'a Load,
    /// Set if commands create the cluster, about which `topology` then says nothing.
    pub watch: Option<&'a ClusterWatch>,
    pub path: KeyPath,
    pub findings: &'a mut Findings<'f>,
}

impl<'f> CheckContext<'_, 'f> {
    /// The context for one key of the current value.
    pub(super) fn at_key(&mut self, key: &'static str) -> CheckContext<'_, 'f> {
        self.at_path(self.path.key(key))
    }

    /// The context for one item of the current list.
    pub(super) fn at_index(&mut self, index: usize) -> CheckContext<'_, 'f> {
        self.at_path(self.path.index(index))
    }

    fn at_path(&mut self, path: KeyPath) -> CheckContext<'_, 'f> {
        CheckContext {
            path,
            findings: self.findings,
            ..*self
        }
    }

    pub(super) fn report(&mut self, mistake: impl Into<String>) {
        self.findings.report(&self.path, mistake);
    }

    pub(super) fn report_with_help(&mut self, mistake: impl Into<String>, help: impl Into<String>) {
        self.findings.report_with_help(&self.path, mistake, help);
    }

    /// Reports a mistake at `key` if the bounds are given and no value can meet them.
    pub(super) fn check_bounds<T: Comparable>(
        &mut self,
        key: &'static str,
        bounds: Option<Bounds<T>>,
    ) {
        if let Some(mistake) = bounds.and_then(|bounds| bounds.invalid_reason()) {
            self.at_key(key).report(mistake);
        }
    }

    /// Warns if the count at `key` needs more nodes than the cluster has. `counts` says which roles count.
    pub(super) fn warn_of_too_few_nodes(
        &mut self,
        key: &'static str,
        count: Option<Bounds<usize>>,
        counts: fn(Role) -> bool,
    ) {
        let max = self
            .topology
            .nodes
            .iter()
            .filter(|node| counts(node.role))
            .count();
        if let Some(min) = count.and_then(|count| count.equals.or(count.min))
            && min > max
            && !self.has_unplanned_nodes
        {
            let message = format!(
                "`{key}` expects {min}, but this cluster has nodes for only {max}; lower it, or add nodes in `cluster`"
            );
            self.findings.warn(&self.path.key(key), message);
        }
    }

    /// Reports a mistake, and returns true, if commands create the cluster. `reason` says what joinder would have to do.
    pub(super) fn refuse_watched_cluster(&mut self, reason: &str) -> bool {
        if self.watch.is_some() {
            self.report_with_help(
                format!("this cannot be judged in a cluster that a command creates: {reason}"),
                "remove it, or let joinder create the nodes with `init` or `install`",
            );
        }
        self.watch.is_some()
    }

    /// Reports a mistake if commands create the cluster, and joinder may only read from it. `action` is what it would have to do.
    pub(super) fn require_enforcement(&mut self, action: &str) {
        if self.watch.is_some_and(|watch| !watch.is_enforced) {
            self.report_with_help(
                format!("for this, joinder has to {action} a cluster that a command creates"),
                format!("allow that with {ENFORCE_FLAG}"),
            );
        }
    }

    /// Reports a mistake if joinder's test clients do not run.
    pub(super) fn require_test_clients(&mut self) {
        self.require_enforcement("run its test clients in");
        if self.load.off {
            self.report_with_help(
                "this is judged by the requests of joinder's test clients, but `load` is `off`",
                "remove `off` from `load`",
            );
        }
    }

    /// Reports a mistake at the component's key if the cluster does not have it.
    pub(super) fn require_component(&mut self, component: Component) {
        if self.topology.is_etcd_only() && component.is_part_of_kubernetes() {
            let mistake = format!("there is no {component}, because this cluster has only etcd");
            self.at_key(component.as_str()).report(mistake);
        }
    }

    /// Reports a mistake unless this term of a workflow, such as `cp2`, selects exactly one node that is known before
    /// the run. Returns whether it selects exactly one node.
    pub(super) fn require_one_node(&mut self, node_term: &SelectorTerm) -> bool {
        if self.watch.is_some() {
            return self.require_term_for_one_node(node_term);
        }

        let selector = Selector(vec![node_term.clone()]);
        let selected = check_selector(
            &selector,
            self.topology,
            EmptySelection::Never,
            &self.path,
            self.findings,
        );

        // `check_selector` has already reported a term that selects no node. A term that depends on etcd, such as
        // `leader`, is refused because its node is only known during the run.
        if selected.depends_on_etcd || selected.nodes.len() > 1 {
            self.report_with_help(
                format!("`{node_term}` does not select exactly one node"),
                format!("nodes: {}", self.topology.describe_nodes()),
            );
        }
        selected.nodes.len() == 1
    }

    fn require_term_for_one_node(&mut self, node_term: &SelectorTerm) -> bool {
        use SelectorTerm::{ControlPlane, Etcd, First, Name, Worker};

        let is_one_node = matches!(
            node_term,
            First | ControlPlane(_) | Worker(_) | Etcd(_) | Name(_)
        );
        if !is_one_node {
            self.report_with_help(
                format!("`{node_term}` does not select exactly one node"),
                "write it as in `cp2` or `worker1`",
            );
        }
        is_one_node
    }

    /// Whether the selector selects at least one node, and only workers.
    pub(super) fn selects_only_workers(&self, selector: &Selector) -> bool {
        let selected = self.topology.select(selector);
        !selected.nodes.is_empty() && selected.worker_count() == selected.nodes.len()
    }
}
