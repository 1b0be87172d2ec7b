//! What the invariants have in common that judge the inspection of a control plane after its join.

use std::marker::PhantomData;
use std::time::Duration;

use super::comparison::Comparison;
use super::{EXTERNAL_ETCD, Examples, Rule, RuleContext, RuleResult, Violation};
use crate::event::inspection::ProbeResults;
use crate::event::{Event, EventRecord, Inspection, NotCollected, Operation};
use crate::state::ClusterState;
use crate::sys::clock::Stamp;

/// A verdict names at most this many flaws.
const MAX_FLAWS: usize = 6;
/// After an outage, API servers and etcd may not answer for this long.
const RECOVERY_TIME: Duration = Duration::from_secs(30);

/// One thing that is checked on each control plane that has joined.
pub(super) trait JoinCheck: Send {
    /// What is wrong with the node; nothing if all is well.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged>;
}

/// Why a check has found neither flaws nor their absence.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Unjudged {
    /// Something could not be read.
    NotCollected(NotCollected),
    /// The node did not answer. That is its flaw, unless a fault or a busy machine explains it.
    NoAnswer(Vec<String>),
    /// There is nothing to check.
    NotApplicable(&'static str),
}

impl From<NotCollected> for Unjudged {
    fn from(reason: NotCollected) -> Self {
        Self::NotCollected(reason)
    }
}

impl From<&NotCollected> for Unjudged {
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
    /// The node next to the first control plane, as that was when `init` ended.
    pub(super) fn comparison(&self) -> Result<Comparison<'_>, Unjudged> {
        match self.context.state.first_control_plane.as_deref() {
            Some(Ok(first)) => Ok(Comparison {
                first,
                joined: self.inspection,
            }),
            Some(Err(reason)) => {
                Err(NotCollected(format!("the first control plane: {reason}")).into())
            }
            None => Err(Unjudged::NotApplicable(
                "the first control plane was not inspected",
            )),
        }
    }

    pub(super) fn probes(&self) -> Result<&ProbeResults, Unjudged> {
        match &self.inspection.probes {
            Some(probes) => Ok(probes),
            None => Err(NotCollected::from_error("nothing was tried on it").into()),
        }
    }

    /// Ends a check that is about the node's etcd, if it has none.
    pub(super) fn require_member(&self) -> Result<(), Unjudged> {
        if self.context.setup.has_external_etcd {
            Err(Unjudged::NotApplicable(EXTERNAL_ETCD))
        } else {
            Ok(())
        }
    }
}

/// The invariant that a check finds no flaw on any control plane that joins.
pub(super) struct AfterJoin<Check> {
    flawless_nodes: Examples,
    inconclusive_reason: Option<String>,
    not_applicable_reason: Option<String>,
    check: PhantomData<Check>,
}

impl<Check> Default for AfterJoin<Check> {
    fn default() -> Self {
        Self {
            flawless_nodes: Examples::default(),
            inconclusive_reason: None,
            not_applicable_reason: None,
            check: PhantomData,
        }
    }
}

impl<Check: JoinCheck> Rule for AfterJoin<Check> {
    fn apply(&mut self, entry: &EventRecord, context: &RuleContext) -> Result<(), Violation> {
        let Event::Inspected {
            node,
            after: Operation::Join,
            began,
            inspection,
        } = &entry.event
        else {
            return Ok(());
        };

        let result = match inspection {
            Ok(inspection) => Check::find_flaws(&InspectedJoin {
                node,
                inspection,
                inspected_at: entry.time,
                context,
            }),
            Err(reason) => Err(reason.into()),
        };

        match result {
            Ok(flaws) if flaws.is_empty() => self.flawless_nodes.push(node.clone(), [entry.seq]),
            Ok(flaws) => return Err(flawed_node(node, &flaws, entry.seq)),
            Err(Unjudged::NotApplicable(reason)) => {
                self.not_applicable_reason = Some(reason.to_owned());
            }
            Err(_) if was_recently_interrupted(context.state, *began) => {
                self.not_applicable_reason = Some(format!(
                    "{node} joined while the workflow disturbed the cluster"
                ));
            }
            Err(Unjudged::NotCollected(reason)) => {
                self.inconclusive_reason = Some(format!("{node}: {reason}"));
            }
            Err(Unjudged::NoAnswer(flaws)) => {
                let Some(noise) = context
                    .state
                    .measurements
                    .missed_samples_noise(*began, context.state.now)
                else {
                    return Err(flawed_node(node, &flaws, entry.seq));
                };
                self.inconclusive_reason = Some(format!(
                    "{node}: {}; but {}",
                    list_flaws(&flaws),
                    noise.description
                ));
            }
        }
        Ok(())
    }

    fn finish(&self, context: &RuleContext) -> RuleResult {
        if let Some(reason) = &self.inconclusive_reason {
            RuleResult::Inconclusive(reason.clone())
        } else if !self.flawless_nodes.is_empty() {
            self.flawless_nodes.to_result("true of ", ", ")
        } else if let Some(reason) = &self.not_applicable_reason {
            RuleResult::NotApplicable(reason.clone())
        } else if context.state.join_count > 0 && context.state.has_kubeadm {
            RuleResult::NotApplicable("no control plane was inspected after a join".into())
        } else {
            context.result_without_joins()
        }
    }
}

/// Whether the cluster may still have been recovering from a fault or an outage when an inspection began.
fn was_recently_interrupted(state: &ClusterState, inspection_began: Stamp) -> bool {
    let recovery_ns =
        u64::try_from(state.with_patience(RECOVERY_TIME).as_nanos()).unwrap_or(u64::MAX);
    let recovery_began = Stamp {
        mono: inspection_began.mono.saturating_sub(recovery_ns),
        ..inspection_began
    };
    state.was_interrupted_since(recovery_began)
}

fn flawed_node(node: &str, flaws: &[String], seq: u64) -> Violation {
    Violation::new(format!("{node}: {}", list_flaws(flaws)), [seq]).on_node(node)
}

fn list_flaws(flaws: &[String]) -> String {
    let (listed, omitted) = flaws.split_at(flaws.len().min(MAX_FLAWS));
    match omitted.len() {
        0 => listed.join("; "),
        count => format!("{}; and {count} more", listed.join("; ")),
    }
}
