//! The API server and the etcd of a control plane that has joined each serve a write.
//!
//! Reason: `/readyz` does not write, and a load balancer hides one API server that cannot.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{
    AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy, Rule, RuleContext,
    RuleResult, Violation,
};
use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::{
    CallKind, CallOutcome, ClientCall, DeniedRequest, Event, EventRecord, FindingKind,
    NotCollected, Server,
};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node's API server and its etcd each serve a write",
    evidence: "a write of the key `joinder/probe` to its member, and of the ConfigMap `joinder-probe` to its API server, with its own credentials; later, the writes of joinder's clients to each member",
    tolerance: "10 s; no response while an `outage`, `api-outage` or `disruption` of a control-plane node is intended; a [refusal](#if-the-cluster-refuses-joinder) that all servers give",
    inconclusive_if: "the node could not be asked, or there was no response on a busy machine",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_inspection(FindingKind::Unavailability);

/// A change of etcd's permissions reaches all members within this time.
const MAX_TIME_OF_LONE_DENIAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct ServesWrites {
    after_join: AfterJoin<Writes>,
    /// By node: the writes that its member has refused since it last accepted one.
    denials: BTreeMap<String, DeniedWrites>,
}

struct DeniedWrites {
    first: TimeRange,
    last: TimeRange,
    /// Since when another member has accepted writes.
    alone_since: Option<Stamp>,
    error: String,
    seq: u64,
}

impl Rule for ServesWrites {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if let Event::ClientCallFinished { call } = &record.event
            && (call.kind, call.server()) == (CallKind::Write, Server::Etcd)
        {
            self.check_write(call, record.seq, context)?;
        }
        self.after_join.check_event(record, context)
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        self.after_join.final_result(context)
    }
}

impl ServesWrites {
    /// Finds a member that keeps refusing the writes that another one accepts.
    fn check_write(
        &mut self,
        write: &ClientCall,
        seq: u64,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let time = TimeRange::new(write.began, write.ended);
        if let Some(error) = write.denial() {
            let denied = self
                .denials
                .entry(write.node.clone())
                .or_insert(DeniedWrites {
                    first: time,
                    last: time,
                    alone_since: None,
                    error: error.to_owned(),
                    seq,
                });
            denied.last = time;
            if self.denials.len() >= context.state.voter_nodes().len() {
                self.denials
                    .values_mut()
                    .for_each(|it| it.alone_since = None);
            }
        }
        if write.outcome != CallOutcome::Ok {
            return Ok(());
        }

        self.denials.remove(&write.node);
        let tolerance = context
            .state
            .extend_for_slow_machine(MAX_TIME_OF_LONE_DENIAL);
        for (node, denied) in &mut self.denials {
            let alone_since = *denied.alone_since.get_or_insert(write.ended);
            if denied.last.start.since(alone_since) > tolerance {
                return Err(denied.to_violation(node, &write.node, seq));
            }
        }
        Ok(())
    }
}

impl DeniedWrites {
    fn to_violation(&self, node: &str, other_node: &str, seq: u64) -> Violation {
        let headline = format!("etcd on {node} refuses writes that etcd on {other_node} accepts");
        Violation::new(
            format!("{headline}: {}", self.error),
            [self.seq, seq],
            self.first,
        )
        .on_node(node)
        .with_sentence(format!("{headline}\n{}", self.error))
    }
}

pub(super) struct Writes;

impl JoinCheck for Writes {
    /// Returns a failed write as `NoAnswer`, because a fault or a busy machine may explain it.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let probes = join.probes()?;
        let mut writes = vec![(Server::ApiServer, "API server", &probes.api_write)];
        if !join.context.has_external_etcd() {
            writes.insert(0, (Server::Etcd, "etcd", &probes.etcd_write));
        }

        let (mut unanswered, mut denial) = (Vec::new(), None);
        for (server, name, result) in writes {
            let Err(NotCollected(error)) = result else {
                continue;
            };
            if !is_denial(server, error) {
                unanswered.push(format!("its {name} does not serve a write: {error}"));
            } else if let (Server::ApiServer, [other, ..]) =
                (server, &probes.api_write_accepted_by[..])
            {
                let flaw =
                    format!("its API server refuses a write that the one of {other} accepts");
                return Ok(vec![format!("{flaw}: {error}")]);
            } else {
                denial = Some(DeniedRequest::new(server, "joinder's write", error));
            }
        }

        match denial {
            _ if !unanswered.is_empty() => Err(NoVerdict::NoAnswer(unanswered)),
            Some(denial) => Err(match probes.api_write_unanswered_by.first() {
                Some(other) => {
                    NotCollected(format!("{other} could not be asked, and {denial}")).into()
                }
                None => NoVerdict::Denied(denial),
            }),
            None => Ok(Vec::new()),
        }
    }
}
