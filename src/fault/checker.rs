//! Finds faults that are never triggered, never end, have no effect, or would hide another one.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use super::phase_name::intended_phase;
use super::workflow_keys::Trigger;
use super::{CallSelector, EtcdMethod, Fault, Target, TriggerCause, Until};
use crate::cluster::node::Role;
use crate::cluster::{EmptySelection, NumberedNode, Topology, check_selector};
use crate::event::Server;
use crate::workflow::{DurationSpec, Findings, KeyPath, Selector};

/// The ID is in every line about the fault.
const MAX_ID_LENGTH: usize = 63;

/// What kubeadm does during a step, and so what a fault can wait for or disturb.
#[derive(Clone, Debug, Default)]
pub(crate) struct StepActivity {
    /// kubeadm's calls to etcd. Nodes that the step creates have no proxy that could record them.
    pub(crate) calls: &'static [EtcdMethod],
    /// Are kubeadm's calls to the API server recorded?
    pub(crate) api_calls: bool,
    /// Is kubeadm's output recorded, even if its phases are not?
    pub(crate) lines: bool,
    /// Are phases of kubeadm reported?
    pub(crate) phases: bool,
    /// The nodes on which kubeadm runs; `None` if that is not certain.
    pub(crate) kubeadm_on: Option<BTreeSet<NumberedNode>>,
}

impl StepActivity {
    /// For a step that may run any kubeadm command on any node.
    pub(crate) const ANY: Self = Self {
        calls: EtcdMethod::ALL,
        api_calls: true,
        lines: true,
        phases: true,
        kubeadm_on: None,
    };

    /// Another kubeadm than the known ones may make other calls. Steps whose calls are not recorded stay as they are.
    pub(crate) fn allow_any_etcd_call(&mut self) {
        if self.api_calls {
            self.calls = EtcdMethod::ALL;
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
pub(crate) struct FaultChecker<'a> {
    pub(crate) topology: &'a Topology,
    /// Faults of earlier tasks that are still active.
    pub(crate) active_faults: &'a [Fault],
}

impl FaultChecker<'_> {
    /// Checks the list of `faults` of a task before the run, and reports each mistake to `findings`.
    ///
    /// `activity` says what kubeadm does during the task's step, which decides whether a trigger can occur. It is `None` if the step allows no
    /// faults.
    pub(crate) fn check_faults_of_step(
        &self,
        faults: &[Fault],
        step_key: &str,
        activity: Option<&StepActivity>,
        list_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let Some(activity) = activity else {
            if !faults.is_empty() {
                let help = "put it into a task with init, join, reset, upgrade, certs, repair, restart, scale, exec, copy, cmd, wait, group, member or advise";
                findings.report_with_help(
                    list_path,
                    format!("no fault can be injected during `{step_key}`"),
                    help,
                );
            }
            return;
        };

        for (index, fault) in faults.iter().enumerate() {
            let path = list_path.index(index);
            let earlier = &faults[..index];

            if earlier.iter().any(|other| other.id == fault.id) {
                findings.report(
                    &path.key("id"),
                    format!(
                        "an earlier fault of this task has the id {:?} too",
                        fault.id
                    ),
                );
            }
            if let Some(reason) = self.reason_never_triggered(&fault.on, step_key, activity) {
                findings.report(
                    &path.key("on"),
                    format!("the fault is never triggered: {reason}"),
                );
            }

            let other_faults = earlier.iter().chain(self.active_faults);
            self.check_fault(fault, activity, other_faults, &path, findings);
        }
    }

    /// Checks a `fault` task before the run. Such a fault belongs to no step, and lasts until a later task heals it.
    pub(crate) fn check_fault_task(
        &self,
        fault: &Fault,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        if fault.until == Until::RunEnd {
            findings.report_with_help(
                &path.key("until"),
                "the fault lasts until it is healed, or everything is deleted",
                "remove `until`",
            );
        }
        // such a fault needs no trigger, but the other keys of `on` mean nothing without one
        if fault.on.cause.is_none() && fault.on != Trigger::default() {
            findings.report(
                &path.key("on"),
                "`on` has no call, event, phase, line or after",
            );
        }

        let other_faults = self
            .active_faults
            .iter()
            .filter(|other| other.id != fault.id);
        let no_kubeadm = StepActivity::default();
        self.check_fault(fault, &no_kubeadm, other_faults, path, findings);
    }

    /// Checks the keys `id`, `on`, `until` and `do` of one fault, and that it does not hide one of `other_faults`, which may be active at the
    /// same time.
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

        if let Some(other) = other_faults.find(|other| self.hide_each_other(fault, other)) {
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

        self.check_nodes_are_on(fault, &path.key("do"), findings);
        self.check_action(fault, activity, &path.key("do"), findings);
    }

    /// Reports a fault on a process or a disk of a node that an earlier task has turned off.
    fn check_nodes_are_on(&self, fault: &Fault, path: &KeyPath, findings: &mut Findings<'_>) {
        let targets = fault.action.implementation().targets();
        let mut needed = targets.iter().filter(|target| target.is_inside_node());
        let cause = needed.find_map(|target| {
            let mut others = self
                .active_faults
                .iter()
                .filter(|other| other.id != fault.id);
            others.find(|other| self.keeps_off(other, &target.nodes))
        });

        if let Some(other) = cause {
            findings.report_with_help(
                path,
                format!("the fault {:?} has turned this node off", other.id),
                format!("add a task with `heal: {}` before this one", other.id),
            );
        }
    }

    /// Whether the fault of a task `fault` certainly has one of these nodes off until it is healed.
    fn keeps_off(&self, fault: &Fault, nodes: &Selector) -> bool {
        let action = fault.action.implementation();
        let is_in_effect = fault.on.cause.is_none() && fault.until == Until::StepEnd;
        let is_selected = |target: &Target| {
            !self
                .topology
                .select(&target.nodes)
                .nodes
                .is_disjoint(&self.topology.select(nodes).nodes)
        };

        action.turns_nodes_off() && is_in_effect && action.targets().iter().any(is_selected)
    }

    /// Checks a fault's `on`: its selectors must select nodes, and its keys must fit each other and the fault's action.
    fn check_trigger(&self, fault: &Fault, path: &KeyPath, findings: &mut Findings<'_>) {
        let trigger = &fault.on;
        for (key, selector) in [("node", &trigger.node), ("endpoint", &trigger.endpoint)] {
            if let Some(selector) = selector {
                check_selector(
                    selector,
                    self.topology,
                    EmptySelection::Never,
                    &path.key(key),
                    findings,
                );
            }
        }

        let is_call = matches!(trigger.cause, Some(TriggerCause::Call(_)));
        if !is_call && (trigger.endpoint.is_some() || trigger.at.is_some()) {
            findings.report(path, "`endpoint` and `at` need a `call`");
        }

        if !is_call && trigger.since.is_some() {
            findings.report(&path.key("since"), "`since` needs a `call`");
        }
        if trigger.called_server() == Some(Server::ApiServer) && trigger.endpoint.is_some() {
            findings.report_with_help(
                &path.key("endpoint"),
                "`endpoint` selects members of etcd, but this call goes to the API server",
                "remove it; `node` selects the kubeadm that calls",
            );
        }
        if matches!(&trigger.cause, Some(TriggerCause::Line(text)) if text.trim().is_empty() || text.contains('\n'))
        {
            findings.report(
                &path.key("line"),
                "`line` takes a part of one line: not empty, and without a line break",
            );
        }

        if let Some(TriggerCause::Phase(phase)) = &trigger.cause
            && let Some(intended) = intended_phase(phase)
        {
            findings.report_with_help(
                &path.key("phase"),
                format!("kubeadm has no phase {phase:?}"),
                format!("did you mean {intended:?}?"),
            );
        }

        let is_delay = matches!(trigger.cause, Some(TriggerCause::After(_)));
        if is_delay && (trigger.node.is_some() || trigger.nth.is_some()) {
            findings.report(path, "`node` and `nth` have no effect with `after`");
        }

        let disturbs_calls = fault.call_disturbance().is_some();
        if disturbs_calls && (!is_call || trigger.at.is_some()) {
            let message = format!(
                "`{}` is triggered by a `call`, without `at`",
                fault.action.key()
            );
            findings.report_with_help(path, message, "write `on: {call: MemberPromote}`");
        }
    }

    /// Checks a fault's `do`: the selected nodes must exist and have what the fault affects. Then the action checks its own keys.
    fn check_action(
        &self,
        fault: &Fault,
        activity: &StepActivity,
        do_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let action = fault.action.implementation();
        if self.topology.is_etcd_only() && !action.works_without_shell() {
            let help = "use `pause` with `what: node`, or a task with `member: {stop: …}`";
            findings.report_with_help(
                do_path,
                "nodes without Kubernetes have no shell, so they can only be paused",
                help,
            );
        }

        let path = do_path.key(fault.action.key());
        for target in action.targets() {
            let nodes_path = path.key(target.nodes_key);
            let selected = check_selector(
                &target.nodes,
                self.topology,
                EmptySelection::Never,
                &nodes_path,
                findings,
            );
            if selected.worker_count() > 0
                && let Some(resource) = target.control_plane_resource()
            {
                findings.report_with_help(
                    &nodes_path,
                    format!("workers have no {resource}"),
                    "select control planes only",
                );
            }
        }

        let context = CheckContext {
            path,
            fault,
            activity,
            topology: self.topology,
        };
        action.check(&context, findings);
    }

    /// Explains why a fault's trigger cannot occur during a step. Returns `None` if it may occur. `step_key` names the step, such as `join`,
    /// and `activity` says what kubeadm does in it.
    fn reason_never_triggered(
        &self,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        match &trigger.cause {
            None => Some("`on` has no call, event, phase, line or after".into()),
            Some(TriggerCause::After(_)) => None,
            Some(TriggerCause::Event(_)) => self.reason_no_member(trigger),
            Some(TriggerCause::Call(call)) => std::iter::once(call)
                .chain(&trigger.since)
                .find_map(|call| self.reason_never_called(call, trigger, step_key, activity)),
            Some(TriggerCause::Line(_)) if !activity.phases && !activity.lines => Some(format!(
                "kubeadm's output is not recorded during `{step_key}`"
            )),
            Some(TriggerCause::Line(_)) => self.reason_no_kubeadm(trigger, step_key, activity),
            Some(TriggerCause::Phase(_)) => self.reason_no_phase(trigger, step_key, activity),
        }
    }

    /// Explains why a trigger that needs an etcd member cannot occur, if it is limited to workers.
    fn reason_no_member(&self, trigger: &Trigger) -> Option<String> {
        let is_on_workers = self.selects_only_workers(trigger.node.as_ref())
            || self.selects_only_workers(trigger.endpoint.as_ref());
        is_on_workers.then(|| "workers have no etcd member".into())
    }

    /// Explains why kubeadm will not make this call on the trigger's nodes during a step. Returns `None` if it may. `step_key` names
    /// the step, and `activity` says what kubeadm does in it.
    fn reason_never_called(
        &self,
        call: &CallSelector,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        let is_recorded = match call {
            CallSelector::Etcd(method) => activity.calls.contains(method),
            CallSelector::Api(_) => activity.api_calls,
        };
        if !is_recorded {
            return Some(format!("kubeadm does not call {call} in `{step_key}`"));
        }
        if call.server() == Server::ApiServer {
            return self.reason_no_kubeadm(trigger, step_key, activity);
        }
        if let Some(reason) = self.reason_no_member(trigger) {
            return Some(reason);
        }
        if self.never_calls_etcd_on(trigger.node.as_ref(), activity) {
            return Some(format!(
                "no kubeadm that calls etcd runs on these nodes in this `{step_key}`"
            ));
        }
        None
    }

    /// Explains why no phase of kubeadm will be reported on the trigger's nodes during a step. Returns `None` if one may be. `step_key` names
    /// the step, and `activity` says what kubeadm does in it.
    fn reason_no_phase(
        &self,
        trigger: &Trigger,
        step_key: &str,
        activity: &StepActivity,
    ) -> Option<String> {
        if !activity.phases {
            return Some(format!(
                "phases of kubeadm are not reported during `{step_key}`"
            ));
        }
        self.reason_no_kubeadm(trigger, step_key, activity)
    }

    fn reason_no_kubeadm(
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

    /// Whether it is certain that kubeadm calls etcd on none of the selected nodes during the step. It only does so on control planes.
    /// A missing selector stands for all nodes.
    fn never_calls_etcd_on(&self, selector: Option<&Selector>, activity: &StepActivity) -> bool {
        let Some(mut callers) = activity.kubeadm_on.clone() else {
            return false;
        };
        callers.retain(|node| node.role == Role::ControlPlane);
        if callers.is_empty() {
            return true;
        }

        self.known_selection(selector)
            .is_some_and(|selected| selected.is_disjoint(&callers))
    }

    /// Is it certain that kubeadm runs on no selected node?
    fn never_runs_kubeadm_on(&self, selector: Option<&Selector>, activity: &StepActivity) -> bool {
        match (self.known_selection(selector), &activity.kubeadm_on) {
            (Some(selected), Some(kubeadm_on)) => selected.is_disjoint(kubeadm_on),
            _ => false,
        }
    }

    fn selects_only_workers(&self, selector: Option<&Selector>) -> bool {
        self.known_selection(selector)
            .is_some_and(|nodes| nodes.iter().all(|node| node.role == Role::Worker))
    }

    /// The selected nodes; `None` without a selector, or with one like `leader` that depends on the run.
    fn known_selection(&self, selector: Option<&Selector>) -> Option<BTreeSet<NumberedNode>> {
        self.topology.select(selector?).certain_nodes()
    }

    /// Whether one of two faults would hide the effect of the other.
    ///
    /// A fault can disturb a range of kubeadm's calls, such as the second to fourth `MemberAdd`. Two such faults conflict if they are
    /// about the same calls and their ranges overlap. Any others conflict if they affect the same thing at the same time.
    fn hide_each_other(&self, a: &Fault, b: &Fault) -> bool {
        if let Some(range_a) = disturbed_occurrences(a)
            && let Some(range_b) = disturbed_occurrences(b)
        {
            let ranges_overlap = range_a.start < range_b.end && range_b.start < range_a.end;
            ranges_overlap && self.wait_for_same_calls(&a.on, &b.on)
        } else {
            self.affect_same_target(a, b)
        }
    }

    fn wait_for_same_calls(&self, a: &Trigger, b: &Trigger) -> bool {
        let (Some(TriggerCause::Call(call_a)), Some(TriggerCause::Call(call_b))) =
            (&a.cause, &b.cause)
        else {
            return false;
        };
        // Of two different selectors, only the first calls are certain to be counted alike.
        let count_alike = call_a == call_b || (a.nth.is_none() && b.nth.is_none());

        call_a.overlaps(call_b)
            && count_alike
            && a.since == b.since
            && self.optional_selectors_overlap(a.node.as_ref(), b.node.as_ref())
            && self.optional_selectors_overlap(a.endpoint.as_ref(), b.endpoint.as_ref())
    }

    /// Whether both faults affect the same process, file or network link on the same node at the same time.
    ///
    /// That is the case if they have the same trigger, or if both effects last until they are healed and neither fault is certain to end
    /// before the other begins.
    fn affect_same_target(&self, a: &Fault, b: &Fault) -> bool {
        // `on` is a fault's trigger. One without a cause waits for nothing, so it does not count as a shared trigger.
        let have_same_trigger = a.on == b.on && a.on.cause.is_some();
        let are_consecutive = ends_before(a, b) || ends_before(b, a);

        for target_a in a.action.implementation().targets() {
            for target_b in b.action.implementation().targets() {
                let are_both_lasting = target_a.lasts_until_healed && target_b.lasts_until_healed;
                let are_simultaneous = have_same_trigger || (are_both_lasting && !are_consecutive);
                if are_simultaneous && self.targets_overlap(&target_a, &target_b) {
                    return true;
                }
            }
        }
        false
    }

    /// Whether two targets are the same process, file or network link on at least one common node.
    fn targets_overlap(&self, a: &Target, b: &Target) -> bool {
        a.shares_resource_with(b) && self.selectors_overlap(&a.nodes, &b.nodes)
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
        let selected_a = self.topology.select(a);
        let selected_b = self.topology.select(b);
        !selected_a.nodes.is_disjoint(&selected_b.nodes) || (selected_a.depends_on_etcd && a == b)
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

/// Reports an `until` that has no effect because the fault has nothing to undo, or that would end the fault at once.
fn check_until(fault: &Fault, path: &KeyPath, findings: &mut Findings<'_>) {
    if fault.until != Until::StepEnd && !fault.action.implementation().needs_healing() {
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
fn disturbed_occurrences(fault: &Fault) -> Option<Range<u32>> {
    let disturbance = fault.call_disturbance()?;
    let first = fault.on.occurrence();
    Some(first..first.saturating_add(disturbance.times))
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
