//! Turns the events of a record from before joinder 0.8 into those that a run publishes today.

use joinder_checks::expect::FailedPart;
use joinder_checks::judge::RunningTask;
use joinder_checks::plan::Plan;
use joinder_model::event::{
    Event, Evidence, ExpectationKey, FaultStatus, Harm, IntentSource, NodeChange, OldFaultIntent,
    Outcome, StepFailure, Verdict,
};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;

pub(super) struct OldRecord {
    /// The version of etcd at the start of the case; empty if it is unknown.
    pub(super) etcd: String,
}

impl OldRecord {
    /// The events that take the place of `event`.
    pub(super) fn translate(&self, event: &Event, plan: &Plan, state: &ClusterState) -> Vec<Event> {
        let mut events = vec![event.clone()];
        match &mut events[0] {
            Event::NodeChanged { node, change } => {
                let source = match plan.watch {
                    Some(_) => IntentSource::Engine,
                    None => IntentSource::Step,
                };
                let intent = intend_change(source, node, change, state.now);
                events.extend(intent);
            }
            Event::FaultChanged {
                task_index,
                id,
                status,
                ..
            } => {
                let (index, id) = (*task_index, id.clone());
                let intents = intend_fault(IntentSource::Fault { index, id }, status, state);
                events.extend(intents);
            }
            Event::Evidence {
                task_index,
                evidence: evidence @ Evidence::StepEnded { .. },
            } => {
                let window = self.complete_step(*task_index, evidence, plan, state);
                events.extend(window);
            }
            _ => {}
        }
        events
    }

    /// Fills in what the oldest records lack. Returns the end of the evidence for a task without expectations, which had none.
    fn complete_step(
        &self,
        task_index: usize,
        step: &mut Evidence,
        plan: &Plan,
        state: &ClusterState,
    ) -> Option<Event> {
        let Evidence::StepEnded {
            outcome,
            failed_joins,
            failures,
            etcd,
            began,
            ended,
            ..
        } = step
        else {
            return None;
        };
        if etcd.is_none() && !self.etcd.is_empty() {
            *etcd = Some(self.etcd.clone());
        }
        if failures.is_empty() {
            *failures = split_failure_by_node(outcome, *failed_joins, *began, state);
        }

        let evidence = Evidence::Window {
            only_for: None,
            end: *ended,
        };
        let has_expectations = !plan.find_task(task_index)?.expect.is_empty();
        (!has_expectations).then_some(Event::Evidence {
            task_index,
            evidence,
        })
    }
}

/// The oldest records have evidence after the end of a task's window. An expectation that had passed by then stays passed, unless it is
/// about the reads that came later.
pub(super) fn assess_late_evidence(task: &mut RunningTask, plan: &Plan, state: &ClusterState) {
    let is_end = |evidence: &&Evidence| matches!(evidence, Evidence::Window { only_for: None, .. });
    let window = task.evidence.iter().rfind(is_end).cloned();
    let Some(window @ Evidence::Window { end, .. }) = window else {
        return;
    };
    if task.evidence.last() == Some(&window) {
        return;
    }

    task.evidence.push(window);
    let mut passes = task.assessment.take().unwrap_or_default().judgements;
    passes.retain(|it| it.verdict == Verdict::Pass && it.name != ExpectationKey::StaleReads.into());
    task.assess(end, plan, state);

    let Some(assessment) = &mut task.assessment else {
        return;
    };
    for judgement in &mut assessment.judgements {
        let mut passes = passes.iter();
        if let Some(pass) =
            passes.find(|it| it.name == judgement.name && it.expected == judgement.expected)
        {
            judgement.clone_from(pass);
        }
    }
    assessment.failures.retain(|failure| {
        let mut failed = assessment
            .judgements
            .iter()
            .filter(|it| it.verdict == Verdict::Fail);
        failed
            .any(|it| it.name.expectation_key().map(FailedPart::Expectation) == Some(failure.part))
    });
}

fn intend_change(
    source: IntentSource,
    node: &str,
    change: &NodeChange,
    now: Stamp,
) -> Option<Event> {
    let nodes = vec![node.to_owned()];
    match change {
        NodeChange::EtcdStopped { began } => Some(source.begin(nodes, &Harm::OF_STOP, *began)),
        NodeChange::EtcdStarted => Some(source.end(Some(node))),
        NodeChange::Removed if source == IntentSource::Engine => {
            Some(source.begin(nodes, &[Harm::LostMember], now))
        }
        NodeChange::Removed | NodeChange::AgentLost { .. } => None,
    }
}

/// These records name only the nodes that a fault has taken down, so its other harm is taken to concern all.
fn intend_fault(source: IntentSource, status: &FaultStatus, state: &ClusterState) -> Vec<Event> {
    match status {
        FaultStatus::Triggered {
            began,
            old_intent,
            in_management_cluster: false,
            ..
        } => {
            let OldFaultIntent {
                down_nodes,
                lasts_until_healed,
                interrupts,
            } = old_intent.clone();
            let outage = source.clone().begin(down_nodes, &Harm::OF_STOP, *began);
            let release = (lasts_until_healed != Some(true)).then(|| source.clone().end(None));

            let harm = if interrupts == Some(true) {
                Harm::Disruption
            } else {
                Harm::Lag
            };
            let all_nodes = state.nodes.keys().cloned().collect();
            let disturbance = source.begin(all_nodes, &[harm], *began);
            let events = [Some(outage), release, Some(disturbance)];
            events.into_iter().flatten().collect()
        }
        FaultStatus::Healed => vec![source.end(None)],
        _ => Vec::new(),
    }
}

/// Records of joinder 0.2.0 and older have one error for the whole step. Each node that has failed to join gets its own copy.
fn split_failure_by_node(
    outcome: &Outcome,
    failed_joins: Option<usize>,
    began: Stamp,
    state: &ClusterState,
) -> Vec<StepFailure> {
    let mut failed_nodes = Vec::new();
    for (name, node) in &state.nodes {
        if state.join_failed(name) && node.last_join_ended >= Some(began) {
            failed_nodes.push(Some(name.clone()));
        }
    }
    if failed_joins != Some(failed_nodes.len()) {
        failed_nodes = vec![None];
    }

    let failures = failed_nodes.into_iter().filter_map(|node| {
        Some(StepFailure {
            reason: outcome.reason()?,
            is_timeout: matches!(outcome, Outcome::TimedOut { .. }),
            places: Vec::from_iter(node.clone()),
            node,
        })
    });
    failures.collect()
}
