//! What the invariants have in common that judge the inspection of a control plane after its join.

use std::marker::PhantomData;
use std::time::Duration;

use super::comparison::ControlPlanePair;
use super::rule_result::list_flaws;
use super::{
    EXTERNAL_ETCD, PassedChecks, ProbeRule, Rule, RuleContext, RuleResult, Symptom, Violation,
};
use joinder_model::event::inspection::ProbeResults;
use joinder_model::event::{
    DeniedRequest, Event, EventRecord, Inspection, NotCollected, Operation,
};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// After an outage, API servers and etcd may not answer for this long.
const RECOVERY_TIME: Duration = Duration::from_secs(30);

/// One thing that is checked on each control plane that has joined.
pub(super) trait JoinCheck: Send {
    /// Returns one sentence for each thing that is wrong with the joined node. An empty list means
    /// that the check has passed.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict>;

    /// Whether the first control plane has such a flaw too.
    fn is_first_node_flawed(_join: &InspectedJoin<'_>) -> bool {
        false
    }
}

/// Why a check has found neither flaws nor their absence.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum NoVerdict {
    /// Something could not be read.
    NotCollected(NotCollected),
    /// The node did not answer. That is its flaw, unless a fault or a busy machine explains it.
    NoAnswer(Vec<String>),
    /// There is nothing to check.
    NotApplicable(&'static str),
    /// All servers refuse joinder's request.
    Denied(DeniedRequest),
}

impl From<NotCollected> for NoVerdict {
    fn from(reason: NotCollected) -> Self {
        Self::NotCollected(reason)
    }
}

impl From<&NotCollected> for NoVerdict {
    fn from(reason: &NotCollected) -> Self {
        Self::NotCollected(reason.clone())
    }
}

/// A control plane that has joined.
pub(super) struct InspectedJoin<'a> {
    pub(super) node: &'a str,
    pub(super) inspection: &'a Inspection,
    /// When the inspection ended.
    pub(super) inspected_at: Stamp,
    pub(super) context: &'a RuleContext<'a>,
}

impl InspectedJoin<'_> {
    /// Pairs the inspection of this node with the inspection that the first control plane got at
    /// the end of `kubeadm init`, so that the two can be compared. Fails if that one is missing.
    pub(super) fn pair_with_first_control_plane(&self) -> Result<ControlPlanePair<'_>, NoVerdict> {
        match self.context.state.first_control_plane.as_deref() {
            Some(Ok(first)) => Ok(ControlPlanePair {
                first,
                joined: self.inspection,
            }),
            Some(Err(reason)) => {
                Err(NotCollected(format!("the first control plane: {reason}")).into())
            }
            None => Err(NoVerdict::NotApplicable(
                "the first control plane was not inspected",
            )),
        }
    }

    fn name_first_node(&self) -> Option<&String> {
        let address = self.pair_with_first_control_plane().ok()?.first.address;
        let mut nodes = self.context.state.nodes.iter();
        let (name, _) = nodes.find(|(_, node)| node.address == Some(address))?;
        Some(name).filter(|name| *name != self.node)
    }

    /// Returns the results of the test requests that were sent to the node after its join. Fails if
    /// none were sent.
    pub(super) fn probes(&self) -> Result<&ProbeResults, NoVerdict> {
        match &self.inspection.probes {
            Some(probes) => Ok(probes),
            None => Err(NotCollected::from_error("nothing was tried on it").into()),
        }
    }

    /// Fails with "not applicable" if etcd is external, so that a check of the node's own etcd ends
    /// early.
    pub(super) fn require_stacked_etcd(&self) -> Result<(), NoVerdict> {
        if self.context.has_external_etcd() {
            Err(NoVerdict::NotApplicable(EXTERNAL_ETCD))
        } else {
            Ok(())
        }
    }
}

/// The event that reports the inspection of a joined node.
#[derive(Clone, Copy)]
struct InspectionEvent<'a> {
    node: &'a str,
    time: TimeRange,
    seq: u64,
}

impl InspectionEvent<'_> {
    fn to_violation(self, flaws: &[String]) -> Violation {
        let actual = format!("{}: {}", self.node, list_flaws(flaws));
        Violation::new(actual, [self.seq], self.time).on_node(self.node)
    }
}

/// The invariant that a check finds no flaw on any control plane that joins.
pub(super) struct AfterJoin<Check> {
    flawless_nodes: PassedChecks,
    inconclusive_reason: Option<String>,
    not_applicable_reason: Option<String>,
    denial: Option<DeniedRequest>,
    /// Some checks are tried again before the cluster ends.
    probes: ProbeRule,
    check: PhantomData<Check>,
}

impl<Check> Default for AfterJoin<Check> {
    fn default() -> Self {
        Self {
            flawless_nodes: PassedChecks::default(),
            inconclusive_reason: None,
            not_applicable_reason: None,
            denial: None,
            probes: ProbeRule::default(),
            check: PhantomData,
        }
    }
}

impl<Check> AfterJoin<Check> {
    /// Remembers, for the final result, why the check of a joined node has neither passed nor found a flaw.
    /// Returns a violation if the node did not answer and nothing explains that.
    fn handle_undecided_check(
        &mut self,
        no_verdict: NoVerdict,
        inspection: InspectionEvent<'_>,
        state: &ClusterState,
    ) -> Result<(), Violation> {
        let node = inspection.node;
        let was_disturbed = was_recently_disturbed(state, inspection.time.start);

        match no_verdict {
            NoVerdict::NotApplicable(reason) => {
                self.not_applicable_reason = Some(reason.to_owned());
            }
            // A fault or a stopped process explains both unreadable data and missing answers.
            NoVerdict::NotCollected(_) | NoVerdict::NoAnswer(_) if was_disturbed => {
                self.not_applicable_reason = Some(format!(
                    "{node} joined while the workflow disturbed the cluster"
                ));
            }
            NoVerdict::NotCollected(reason) => {
                self.inconclusive_reason = Some(format!("{node}: {reason}"));
            }
            NoVerdict::Denied(denial) => self.denial = Some(denial),
            NoVerdict::NoAnswer(failed_requests) => {
                let violation = inspection.to_violation(&failed_requests);
                return Err(violation.with_symptom(Symptom::Silence(inspection.time)));
            }
        }
        Ok(())
    }
}

impl<Check: JoinCheck> Rule for AfterJoin<Check> {
    /// Runs the check when a control plane has been inspected after its join. A flaw that the check
    /// finds is a violation. Other events are ignored.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        self.probes.check_event(record, context)?;
        let Event::Inspected {
            node,
            after: Operation::Join,
            began,
            inspection,
        } = &record.event
        else {
            return Ok(());
        };

        let event = InspectionEvent {
            node,
            time: TimeRange::new(*began, record.time),
            seq: record.seq,
        };
        let join = match inspection {
            Ok(inspection) => InspectedJoin {
                node,
                inspection,
                inspected_at: record.time,
                context,
            },
            Err(reason) => return self.handle_undecided_check(reason.into(), event, context.state),
        };

        match Check::find_flaws(&join) {
            Ok(flaws) if flaws.is_empty() => {
                self.flawless_nodes
                    .add_with_evidence(node.clone(), [record.seq]);
                self.probes.last_success.get_or_insert(record.time);
                Ok(())
            }
            Ok(flaws) => {
                let first_node = join
                    .name_first_node()
                    .filter(|_| Check::is_first_node_flawed(&join));
                Err(event.to_violation(&flaws).involving(first_node))
            }
            // The check could not tell, as when a file could not be read.
            Err(no_verdict) => self.handle_undecided_check(no_verdict, event, context.state),
        }
    }

    /// The invariant is inconclusive if any joined node could not be checked, and has held if at
    /// least one was checked without a flaw. Otherwise it is not applicable.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if let result @ RuleResult::Inconclusive(_) = self.probes.final_result(context) {
            return result;
        }
        let has_run_kubeadm_join = context.state.has_kubeadm && context.state.join_count > 0;

        if let Some(reason) = &self.inconclusive_reason {
            RuleResult::Inconclusive(reason.clone())
        } else if let Some(denial) = &self.denial {
            RuleResult::Denied(denial.clone())
        } else if !self.flawless_nodes.is_empty() {
            self.flawless_nodes.held_with_list_after("true of ")
        } else if let Some(reason) = &self.not_applicable_reason {
            RuleResult::NotApplicable(reason.clone())
        } else if has_run_kubeadm_join {
            RuleResult::NotApplicable("no control plane was inspected after a join".into())
        } else {
            context.result_without_joins()
        }
    }
}

/// Whether the workflow stopped a process or disturbed the network during an inspection, or so
/// shortly before it that the cluster may still have been recovering.
fn was_recently_disturbed(state: &ClusterState, inspection_began: Stamp) -> bool {
    let recovery_time = state.extend_for_election(RECOVERY_TIME);
    state.is_silence_intended_since(inspection_began.before(recovery_time))
}
