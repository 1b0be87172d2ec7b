//! Finds faults that are never triggered, never end, have no effect, or would hide another one.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use super::phase_name::intended_phase;
use super::workflow_keys::Trigger;
use super::{CallSelector, EtcdMethod, Fault, Target, TriggerCause, Until};
use joinder_cluster::node::Role;
use joinder_cluster::{EmptySelection, NumberedNode, Topology, check_selector};
use joinder_model::event::Server;
use joinder_model::workflow::{DurationSpec, Findings, KeyPath, Selector, SelectorTerm};

/// The ID is in every line about the fault.
const MAX_ID_LENGTH: usize = 63;

/// What kubeadm does during a step, and so what a fault can wait for or disturb.
#[derive(Clone, Debug, Default)]
pub struct StepActivity {
    /// kubeadm's calls to etcd. Nodes that the step creates have no proxy that could record them.
    pub(crate) etcd_calls: &'static [EtcdMethod],
    /// Are kubeadm's calls to the API server recorded?
    pub(crate) records_api_calls: bool,
    /// Is kubeadm's output recorded, even if its phases are not?
    pub(crate) records_output: bool,
    /// Are phases of kubeadm reported?
    pub(crate) reports_phases: bool,
    /// The nodes on which kubeadm runs; `None` if that is not certain.
    pub kubeadm_nodes: Option<BTreeSet<NumberedNode>>,
    pub(crate) driver: StepDriver,
}

/// Who decides what happens during a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum StepDriver {
    #[default]
    Joinder,
    ClusterApi,
}

impl StepActivity {
    /// For a step that may run any kubeadm command on any node.
    pub const ANY: Self = Self {
        etcd_calls: EtcdMethod::ALL,
        records_api_calls: true,
        records_output: true,
        reports_phases: true,
        kubeadm_nodes: None,
        driver: StepDriver::Joinder,
    };

    /// Whether kubeadm may make this call during the step, in a way that joinder records.
    fn includes_call(&self, call: &CallSelector) -> bool {
        match call {
            CallSelector::Etcd(method) => self.etcd_calls.contains(method),
            CallSelector::Api(_) => self.records_api_calls,
        }
    }

    /// Another kubeadm than the known ones may make other calls. Steps whose calls are not recorded stay as they are.
    pub fn allow_any_etcd_call(&mut self) {
        if self.records_api_calls {
            self.etcd_calls = EtcdMethod::ALL;
        }
    }
}

/// A fault and its surroundings in a workflow, for the checks of its action.
pub(crate) struct CheckContext<'a> {
    /// Where the keys of the action are in the file.
    pub(super) path: KeyPath,
    pub(super) fault: &'a Fault,
    pub(super) activity: &'a StepActivity,
    /// The nodes at this point of the workflow.
    pub(super) topology: &'a Topology,
}

/// Checks faults against the cluster at one point of a workflow.
pub struct FaultChecker<'a> {
    pub topology: &'a Topology,
    /// Faults of earlier tasks that are still active.
    pub active_faults: &'a [Fault],
    /// Whether an earlier task has started Cluster API.
    pub has_management_cluster: bool,
}

impl FaultChecker<'_> {
    /// Checks the list of `faults` of a task before the run, and reports each mistake to `findings`.
    ///
    /// `activity` says what kubeadm does during the task's step, which decides whether a trigger can occur. It is `None` if the step allows no
    /// faults.
    pub fn check_faults_of_step(
        &self,
        faults: &[Fault],
        step_key: &str,
        activity: Option<&StepActivity>,
        list_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let Some(activity) = activity else {
            if !faults.is_empty() {
                report_faults_not_allowed(step_key, list_path, findings);
            }
            return;
        };

        for (index, fault) in faults.iter().enumerate() {
            let path = list_path.index(index);
            let earlier = &faults[..index];

            check_id_is_unique(&fault.id, earlier, &path.key("id"), findings);
            if let Some(reason) = self.why_never_triggered(&fault.on, step_key, activity) {
                findings.report(
                    &path.key("on"),
                    format!("the fault is never triggered: {reason}"),
                );
            }

            let other_faults = earlier.iter().chain(self.active_faults);
            self.check_fault(fault, activity, other_faults, &path, findings);
        }
    }

    /// Reports a step that waits for Cluster API while an earlier task keeps its manager paused.
    pub fn check_cluster_api_runs(&self, step_path: &KeyPath, findings: &mut Findings<'_>) {
        let keeps_manager_paused = |fault: &&Fault| {
            let mut targets = fault.action.implementation().targets().into_iter();
            fault.until == Until::default()
                && targets
                    .any(|target| target.is_in_management_cluster() && target.lasts_until_healed)
        };
        if let Some(fault) = self.active_faults.iter().find(keeps_manager_paused) {
            findings.report_with_help(
                step_path,
                format!(
                    "the step would never end: the fault {:?} pauses Cluster API",
                    fault.id
                ),
                "give that fault an `until`, or heal it before this task",
            );
        }
    }

    /// Checks a `fault` task before the run. Such a fault belongs to no step, and lasts until a later task heals it.
    pub fn check_fault_task(&self, fault: &Fault, path: &KeyPath, findings: &mut Findings<'_>) {
        // `until: run-end` adds nothing here: without `until`, a fault that no task heals lasts that long anyway.
        if fault.until == Until::RunEnd {
            findings.report_with_help(
                &path.key("until"),
                "the fault lasts until it is healed, or everything is deleted",
                "remove `until`",
            );
        }
        // `on` may be left out. If it is there, it must say what to wait for, and not only where or how often.
        let has_trigger_keys = fault.on != Trigger::default();
        if has_trigger_keys && fault.on.cause.is_none() {
            findings.report(
                &path.key("on"),
                "`on` has no call, event, phase, line or after",
            );
        }

        let other_faults = self.other_active_faults(fault);
        let no_kubeadm = StepActivity::default();
        self.check_fault(fault, &no_kubeadm, other_faults, path, findings);
    }

    /// Checks the keys `id`, `on`, `until` and `do` of one fault, and that it does not conflict with one of
    /// `other_faults`, which may be active at the same time.
    fn check_fault<'f>(
        &self,
        fault: &Fault,
        activity: &StepActivity,
        mut other_faults: impl Iterator<Item = &'f Fault>,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        check_id(&fault.id, &path.key("id"), findings);
        self.check_trigger(fault, &path.key("on"), findings);
        check_until(fault, &path.key("until"), findings);

        if let Some(other) = other_faults.find(|other| self.are_in_conflict(fault, other)) {
            let message = format!(
                "the fault {:?} affects the same thing at the same time, so one would hide the other",
                other.id
            );
            findings.report_with_help(
                path,
                message,
                "trigger the two faults at different times, or remove one",
            );
        }

        self.check_nodes_have_power(fault, &path.key("do"), findings);
        self.check_action(fault, activity, &path.key("do"), findings);
    }

    fn other_active_faults(&self, fault: &Fault) -> impl Iterator<Item = &Fault> {
        self.active_faults
            .iter()
            .filter(|other| other.id != fault.id)
    }

    /// Reports a fault on a process or a disk of a node that an earlier task has turned off.
    fn check_nodes_have_power(&self, fault: &Fault, path: &KeyPath, findings: &mut Findings<'_>) {
        for target in fault.action.implementation().targets() {
            if target.is_inside_node()
                && let Some(other) = self.find_fault_keeping_off(&target.nodes, fault)
            {
                findings.report_with_help(
                    path,
                    format!("the fault {:?} has turned this node off", other.id),
                    format!("add a task with `heal: {}` before this one", other.id),
                );
                return;
            }
        }
    }

    /// An active fault, other than `except`, that keeps one of these nodes turned off.
    fn find_fault_keeping_off(&self, nodes: &Selector, except: &Fault) -> Option<&Fault> {
        self.other_active_faults(except)
            .find(|fault| self.keeps_any_off(fault, nodes))
    }

    /// Whether a fault that an earlier task has left active certainly keeps one of these nodes turned off.
    fn keeps_any_off(&self, fault: &Fault, nodes: &Selector) -> bool {
        let action = fault.action.implementation();
        // With a trigger the fault may not have begun yet, and with an `until` it may be over.
        let is_certainly_active = fault.on.is_immediate() && fault.until == Until::default();

        is_certainly_active
            && action.turns_nodes_off()
            && action
                .targets()
                .iter()
                .any(|target| self.have_common_node(&target.nodes, nodes))
    }

    /// Checks a fault's `on`: its selectors must select nodes, and its keys must fit each other and the fault's action.
    fn check_trigger(&self, fault: &Fault, path: &KeyPath, findings: &mut Findings<'_>) {
        let trigger = &fault.on;
        if let Some(nodes) = &trigger.node {
            self.check_selects_nodes(nodes, &path.key("node"), findings);
        }
        if let Some(nodes) = &trigger.endpoint {
            self.check_selects_nodes(nodes, &path.key("endpoint"), findings);
        }

        check_call_only_keys(trigger, path, findings);
        match &trigger.cause {
            Some(TriggerCause::Line(text)) => check_line(text, &path.key("line"), findings),
            Some(TriggerCause::Phase(phase)) => check_phase(phase, &path.key("phase"), findings),
            Some(TriggerCause::After(_)) => check_no_node_or_nth(trigger, path, findings),
            Some(TriggerCause::Call(_) | TriggerCause::Event(_)) | None => {}
        }
        let acts_on_kubeadm_calls = fault.call_disturbance().is_some();
        if acts_on_kubeadm_calls {
            check_is_triggered_by_call(fault, path, findings);
        }
    }

    /// Reports a selector that is invalid or selects no node.
    fn check_selects_nodes(
        &self,
        selector: &Selector,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        check_selector(
            selector,
            self.topology,
            EmptySelection::Never,
            path,
            findings,
        );
    }

    /// Checks a fault's `do`: the selected nodes must exist and have what the fault affects. Then the action checks its own keys.
    fn check_action(
        &self,
        fault: &Fault,
        kubeadm_activity: &StepActivity,
        do_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let action = fault.action.implementation();
        if self.topology.is_etcd_only() && action.needs_shell() {
            let help = "use `pause` with `what: node`, or a task with `member: {stop: …}`";
            findings.report_with_help(
                do_path,
                "nodes without Kubernetes have no shell, so they can only be paused or slowed down",
                help,
            );
        }

        // For example `do.kill`.
        let action_path = do_path.key(fault.action.key());
        for target in action.targets() {
            if target.is_in_management_cluster() {
                self.check_manager_target(&target, &action_path, findings);
            } else if target.nodes.0.is_empty() {
                let message = format!("`{}` selects no node", target.nodes_key);
                let help = format!("name at least one, as in `{}: cp2`", target.nodes_key);
                findings.report_with_help(&action_path, message, help);
            } else {
                self.check_target(&target, &action_path.key(target.nodes_key), findings);
            }
        }

        let context = CheckContext {
            path: action_path,
            fault,
            activity: kubeadm_activity,
            topology: self.topology,
        };
        action.check(&context, findings);
    }

    /// Reports a fault on Cluster API's manager that names nodes, or is armed before the manager runs.
    fn check_manager_target(&self, target: &Target, path: &KeyPath, findings: &mut Findings<'_>) {
        if !self.has_management_cluster {
            findings.report_with_help(
                &path.key("what"),
                "Cluster API does not run before this task",
                "start it with `capi` in an earlier task",
            );
        }
        if !target.nodes.0.is_empty() {
            findings.report_with_help(
                &path.key(target.nodes_key),
                "Cluster API's manager runs in the management cluster, and not on these nodes",
                "remove `nodes`",
            );
        }
    }

    /// Reports a target that selects no node, or selects workers although only control planes have the affected process
    /// or file.
    fn check_target(&self, target: &Target, path: &KeyPath, findings: &mut Findings<'_>) {
        let mut nodes = target.nodes.clone();
        if nodes.has_load_balancer()
            && target.accepts_load_balancer
            && self.topology.has_load_balancer()
        {
            nodes.0.retain(|term| *term != SelectorTerm::LoadBalancer);
            if nodes.0.is_empty() {
                return;
            }
        }

        let selected = check_selector(&nodes, self.topology, EmptySelection::Never, path, findings);
        if selected.worker_count() > 0
            && let Some(resource) = target.control_plane_resource()
        {
            findings.report_with_help(
                path,
                format!("workers have no {resource}"),
                "select control-plane nodes only",
            );
        }
    }

    /// Explains why a fault's trigger cannot occur during a step. Returns `None` if it may occur. `step_key` names the step, such as `join`,
    /// and `activity` says what kubeadm does in it.
    fn why_never_triggered(
        &self,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        let Some(cause) = &trigger.cause else {
            return Some("`on` has no call, event, phase, line or after".into());
        };
        match cause {
            TriggerCause::After(_) => None,
            // All such events happen to etcd members.
            TriggerCause::Event(_) => self.why_nodes_have_no_etcd(trigger),
            TriggerCause::Call(call) => {
                self.why_awaited_calls_never_come(call, trigger, step_key, activity)
            }
            TriggerCause::Line(_) => self.why_output_is_never_seen(trigger, step_key, activity),
            TriggerCause::Phase(_) => self.why_phases_are_never_seen(trigger, step_key, activity),
        }
    }

    /// A fault's trigger waits for a `call` of kubeadm, and with `since` for an earlier call first. Explains why one
    /// of them cannot come, or returns `None` if both may.
    fn why_awaited_calls_never_come(
        &self,
        call: &CallSelector,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        if let Some(reason) = self.why_kubeadm_never_makes(call, trigger, step_key, activity) {
            return Some(reason);
        }
        let earlier_call = trigger.since.as_ref()?;
        self.why_kubeadm_never_makes(earlier_call, trigger, step_key, activity)
    }

    /// For a fault that waits for a line of kubeadm's output: explains why the step shows no such output on the nodes
    /// that `trigger` selects. Returns `None` if it may.
    fn why_output_is_never_seen(
        &self,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        // The phases are read from the output, so a step that reports them also records that.
        let is_output_recorded = activity.reports_phases || activity.records_output;
        if !is_output_recorded {
            return Some(format!(
                "kubeadm's output is not recorded during `{step_key}`"
            ));
        }
        self.why_nodes_run_no_kubeadm(trigger, step_key, activity)
    }

    /// Explains why a trigger that needs an etcd member cannot occur, if it is limited to workers.
    fn why_nodes_have_no_etcd(&self, trigger: &Trigger) -> Option<String> {
        let is_on_workers = self.selects_only_workers(trigger.node.as_ref())
            || self.selects_only_workers(trigger.endpoint.as_ref());
        is_on_workers.then(|| "workers have no etcd member".into())
    }

    /// Explains why kubeadm will not make this call during the step, on the nodes that `trigger` selects. Returns
    /// `None` if it may.
    fn why_kubeadm_never_makes(
        &self,
        call: &CallSelector,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        if !activity.includes_call(call) {
            return Some(format!("kubeadm does not call {call} in `{step_key}`"));
        }
        match call.server() {
            Server::ApiServer => self.why_nodes_run_no_kubeadm(trigger, step_key, activity),
            Server::Etcd => self.why_nodes_never_call_etcd(trigger, step_key, activity),
        }
    }

    /// Explains why kubeadm cannot call etcd between the nodes that the trigger selects. Returns `None` if it may.
    fn why_nodes_never_call_etcd(
        &self,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        if let Some(reason) = self.why_nodes_have_no_etcd(trigger) {
            return Some(reason);
        }
        if !self.may_call_etcd_on(trigger.node.as_ref(), activity) {
            return Some(format!(
                "no kubeadm that calls etcd runs on these nodes in this `{step_key}`"
            ));
        }
        None
    }

    /// For a fault that waits for a phase of kubeadm: explains why the step shows no phases on the nodes that
    /// `trigger` selects. Returns `None` if it may.
    fn why_phases_are_never_seen(
        &self,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        if !activity.reports_phases {
            return Some(format!(
                "phases of kubeadm are not reported during `{step_key}`"
            ));
        }
        self.why_nodes_run_no_kubeadm(trigger, step_key, activity)
    }

    fn why_nodes_run_no_kubeadm(
        &self,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        if self.never_runs_kubeadm_on(trigger.node.as_ref(), activity) {
            return Some(format!(
                "kubeadm does not run on these nodes in this `{step_key}`"
            ));
        }
        None
    }

    /// Whether kubeadm may call etcd on one of the selected nodes during the step. A missing selector stands for all
    /// nodes.
    fn may_call_etcd_on(&self, selector: Option<&Selector>, activity: &StepActivity) -> bool {
        let Some(mut callers) = activity.kubeadm_nodes.clone() else {
            // It is not known yet where kubeadm will run.
            return true;
        };
        // kubeadm only calls etcd on control planes.
        callers.retain(|node| node.role == Role::ControlPlane);

        match self.known_selection(selector) {
            Some(selected) => selected.iter().any(|node| callers.contains(node)),
            None => !callers.is_empty(),
        }
    }

    /// Is it certain that kubeadm runs on no selected node?
    fn never_runs_kubeadm_on(&self, selector: Option<&Selector>, activity: &StepActivity) -> bool {
        let Some(kubeadm_nodes) = &activity.kubeadm_nodes else {
            return false;
        };
        self.known_selection(selector)
            .is_some_and(|selected| selected.is_disjoint(kubeadm_nodes))
    }

    fn selects_only_workers(&self, selector: Option<&Selector>) -> bool {
        let Some(nodes) = self.known_selection(selector) else {
            return false;
        };
        !nodes.is_empty() && nodes.iter().all(|node| node.role == Role::Worker)
    }

    /// The selected nodes; `None` without a selector, or with one like `leader` that depends on the run.
    fn known_selection(&self, selector: Option<&Selector>) -> Option<BTreeSet<NumberedNode>> {
        self.topology.select(selector?).certain_nodes()
    }

    /// Whether one of two faults would hide the effect of the other.
    fn are_in_conflict(&self, a: &Fault, b: &Fault) -> bool {
        if let Some(range_a) = disturbed_call_numbers(a)
            && let Some(range_b) = disturbed_call_numbers(b)
        {
            // Both faults disturb a range of kubeadm's calls, such as the second to fourth `MemberAdd`.
            let ranges_overlap = range_a.start < range_b.end && range_b.start < range_a.end;
            ranges_overlap && self.may_count_same_calls(&a.on, &b.on)
        } else {
            self.affect_same_target_at_once(a, b)
        }
    }

    /// Whether two triggers count the same calls of kubeadm, so that "the third call" can be the same call for both.
    fn may_count_same_calls(&self, a: &Trigger, b: &Trigger) -> bool {
        let Some(call_a) = a.call() else { return false };
        let Some(call_b) = b.call() else { return false };
        // `get nodes` includes `get nodes/cp2`, but the third of one need not be the third of the other.
        let both_take_first_call = a.nth.is_none() && b.nth.is_none();
        let match_same_call = call_a == call_b || (both_take_first_call && call_a.overlaps(call_b));
        let start_counting_together = a.since == b.since;
        let share_caller = self.optional_selectors_overlap(a.node.as_ref(), b.node.as_ref());
        let share_called_member =
            self.optional_selectors_overlap(a.endpoint.as_ref(), b.endpoint.as_ref());

        match_same_call && start_counting_together && share_caller && share_called_member
    }

    /// Whether both faults affect the same process, file or network link on the same node at the same time.
    fn affect_same_target_at_once(&self, a: &Fault, b: &Fault) -> bool {
        if ends_before(a, b) || ends_before(b, a) {
            return false;
        }

        let mut targets_a = a.action.implementation().targets();
        let mut targets_b = b.action.implementation().targets();
        if !have_same_trigger(a, b) {
            // A brief effect, such as a restart, is only taken for a conflict if both faults start together.
            targets_a.retain(|target| target.lasts_until_healed);
            targets_b.retain(|target| target.lasts_until_healed);
        }

        targets_a
            .iter()
            .any(|target| self.overlaps_any(target, &targets_b))
    }

    /// Whether one of the `others` is the same process, file or network link as `target`, on at least one common node.
    fn overlaps_any(&self, target: &Target, others: &[Target]) -> bool {
        others.iter().any(|other| {
            let are_on_management_node =
                target.is_in_management_cluster() && other.is_in_management_cluster();
            target.shares_resource_with(other)
                && (are_on_management_node || self.selectors_overlap(&target.nodes, &other.nodes))
        })
    }

    /// A missing selector stands for all nodes.
    fn optional_selectors_overlap(&self, a: Option<&Selector>, b: Option<&Selector>) -> bool {
        match (a, b) {
            (Some(a), Some(b)) => self.selectors_overlap(a, b),
            _ => true,
        }
    }

    /// Whether two selectors certainly select a common node. A selector such as `leader` is only known to overlap with an equal one.
    fn selectors_overlap(&self, a: &Selector, b: &Selector) -> bool {
        let depends_on_etcd = self.topology.select(a).depends_on_etcd;
        self.have_common_node(a, b) || (depends_on_etcd && a == b)
    }

    /// Whether two selectors have a node in common, apart from nodes that are only known once etcd runs.
    fn have_common_node(&self, a: &Selector, b: &Selector) -> bool {
        let nodes_a = self.topology.select(a).nodes;
        let nodes_b = self.topology.select(b).nodes;
        !nodes_a.is_disjoint(&nodes_b)
    }
}

fn report_faults_not_allowed(step_key: &str, path: &KeyPath, findings: &mut Findings<'_>) {
    let message = format!("no fault can be injected during `{step_key}`");
    let help = "put it into a task with init, join, reset, upgrade, certs, repair, restart, scale, exec, copy, cmd, wait, group, member or advise";
    findings.report_with_help(path, message, help);
}

fn check_id_is_unique(
    id: &str,
    earlier_faults: &[Fault],
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    if earlier_faults.iter().any(|fault| fault.id == id) {
        findings.report(
            path,
            format!("an earlier fault of this task has the id {id:?} too"),
        );
    }
}

fn check_id(id: &str, path: &KeyPath, findings: &mut Findings<'_>) {
    if id.trim().is_empty() || id.chars().count() > MAX_ID_LENGTH || id.contains(char::is_control) {
        findings.report(
            path,
            format!("an id has 1 to {MAX_ID_LENGTH} printable characters"),
        );
    }
}

/// Checks that a trigger has `endpoint`, `at` and `since` only together with `call`, and `endpoint` only if that call
/// goes to etcd.
fn check_call_only_keys(trigger: &Trigger, path: &KeyPath, findings: &mut Findings<'_>) {
    let Some(call) = trigger.call() else {
        if trigger.endpoint.is_some() || trigger.at.is_some() {
            findings.report(path, "`endpoint` and `at` need a `call`");
        }
        if trigger.since.is_some() {
            findings.report(&path.key("since"), "`since` needs a `call`");
        }
        return;
    };

    if call.server() == Server::ApiServer && trigger.endpoint.is_some() {
        findings.report_with_help(
            &path.key("endpoint"),
            "`endpoint` selects members of etcd, but this call goes to the API server",
            "remove it; `node` selects the kubeadm that calls",
        );
    }
}

fn check_line(text: &str, path: &KeyPath, findings: &mut Findings<'_>) {
    if text.trim().is_empty() || text.contains('\n') {
        findings.report(
            path,
            "`line` takes a part of one line: not empty, and without a line break",
        );
    }
}

fn check_phase(phase: &str, path: &KeyPath, findings: &mut Findings<'_>) {
    if let Some(intended) = intended_phase(phase) {
        findings.report_with_help(
            path,
            format!("kubeadm has no phase {phase:?}"),
            format!("did you mean {intended:?}?"),
        );
    }
}

fn check_no_node_or_nth(trigger: &Trigger, path: &KeyPath, findings: &mut Findings<'_>) {
    if trigger.node.is_some() || trigger.nth.is_some() {
        findings.report(path, "`node` and `nth` have no effect with `after`");
    }
}

/// A fault that disturbs calls, such as `dropAnswer`, must be triggered by a call. It cannot also hold that call with
/// `at`.
fn check_is_triggered_by_call(fault: &Fault, path: &KeyPath, findings: &mut Findings<'_>) {
    if fault.on.call().is_none() || fault.on.at.is_some() {
        let message = format!(
            "`{}` is triggered by a `call`, without `at`",
            fault.action.key()
        );
        findings.report_with_help(path, message, "write `on: {call: MemberPromote}`");
    }
}

/// Reports an `until` that has no effect because the fault has nothing to undo, or that would end the fault at once.
fn check_until(fault: &Fault, path: &KeyPath, findings: &mut Findings<'_>) {
    let has_custom_end = fault.until != Until::default();
    let has_nothing_to_undo = !fault.action.implementation().needs_healing();
    if has_custom_end && has_nothing_to_undo {
        findings.report_with_help(
            path,
            "this has no effect: nothing is undone when the fault ends",
            "remove `until`",
        );
    }
    if fault.until == Until::After(DurationSpec(Duration::ZERO)) {
        findings.report(path, "the fault would end immediately");
    }
}

/// Which occurrences of its call a fault disturbs, counted from 1; `None` if it does not disturb calls.
fn disturbed_call_numbers(fault: &Fault) -> Option<Range<u32>> {
    let disturbance = fault.call_disturbance()?;
    let first = fault.on.occurrence();
    Some(first..first.saturating_add(disturbance.times))
}

/// False for faults that are injected immediately, because they wait for no trigger.
fn have_same_trigger(a: &Fault, b: &Fault) -> bool {
    a.on == b.on && a.on.cause.is_some()
}

/// Whether it is certain that `first` has ended when `second` is triggered. That is only known if both start at a fixed time after the
/// step's start, and `first` has a fixed duration.
fn ends_before(first: &Fault, second: &Fault) -> bool {
    if let Some(TriggerCause::After(DurationSpec(first_start))) = first.on.cause
        && let Until::After(DurationSpec(first_duration)) = first.until
        && let Some(TriggerCause::After(DurationSpec(second_start))) = second.on.cause
    {
        first_start + first_duration < second_start
    } else {
        false
    }
}
