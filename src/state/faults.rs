//! Injected faults, and kubeadm's calls to etcd as recorded by the proxy between them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::bounded::push_bounded;
use crate::event::{EtcdCall, FaultMoment};
use crate::sys::clock::Stamp;

/// Beyond this many changes of a fault's status, further proofs are dropped: each call that it disturbs is one.
const MAX_STATUS_CHANGES: usize = 12;
/// Maximum number of single calls that are kept; a join makes about a hundred.
const MAX_RECENT_CALLS: usize = 10_000;

/// All faults and proxied calls of a case.
#[derive(Clone, Debug, Default)]
pub struct FaultLog {
    /// In the order in which they were armed.
    // RENAME: histories
    pub all: Vec<FaultHistory>,
    /// kubeadm's calls, by node and method.
    // RENAME: call_stats
    pub calls: BTreeMap<(String, String), Calls>,
    /// Each call with the number of its event; the oldest are dropped if there are too many.
    // RENAME: recent_calls
    pub each: VecDeque<(u64, EtcdCall)>,
    /// The end of the last call that was dropped.
    // RENAME: calls_dropped_until
    pub forgotten: Option<Stamp>,
}

/// Identifies a fault in a case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FaultKey {
    pub(super) task_index: usize,
    pub(super) id: String,
}

#[derive(Clone, Debug)]
pub struct FaultHistory {
    task_index: usize,
    /// Its id in the file.
    pub id: String,
    pub armed: Stamp,
    /// When the injection began.
    pub began: Option<Stamp>,
    pub ended: Option<Stamp>,
    // RENAME: description
    pub what: String,
    // RENAME: status_changes
    pub moments: Vec<(Stamp, FaultMoment)>,
}

/// Calls of one method from one node.
#[derive(Clone, Debug, Default)]
// RENAME: ProxiedCallStats
pub struct Calls {
    // RENAME: total
    pub all: u64,
    // RENAME: succeeded
    pub ok: u64,
    /// Number of errors by gRPC status code.
    pub refused: BTreeMap<u32, u64>,
    // RENAME: unanswered
    pub silent: u64,
    /// How many were disturbed by a fault.
    pub disturbed: u64,
    /// The duration of the slowest call.
    pub longest: Duration,
}

impl FaultLog {
    pub(super) fn record_status(
        &mut self,
        key: &FaultKey,
        description: &str,
        status: &FaultMoment,
        time: Stamp,
    ) {
        let existing = self
            .all
            .iter_mut()
            .rfind(|fault| fault.task_index == key.task_index && fault.id == key.id);
        if let Some(fault) = existing {
            fault.record_status(status, time);
            return;
        }

        let mut fault = FaultHistory {
            task_index: key.task_index,
            id: key.id.clone(),
            armed: time,
            began: None,
            ended: None,
            what: description.to_owned(),
            moments: Vec::new(),
        };
        fault.record_status(status, time);
        self.all.push(fault);
    }

    pub(super) fn record_call(&mut self, seq: u64, node: &str, call: &EtcdCall) {
        if let Some((_, dropped)) =
            push_bounded(&mut self.each, (seq, call.clone()), MAX_RECENT_CALLS)
        {
            self.forgotten = Some(dropped.ended);
        }

        let key = (node.to_owned(), call.method.clone());
        self.calls.entry(key).or_default().add(call);
    }
}

impl FaultHistory {
    fn record_status(&mut self, status: &FaultMoment, time: Stamp) {
        match status {
            FaultMoment::Done { began, .. } => self.began = Some(*began),
            // a fault that could not be healed stays active
            FaultMoment::Failed { .. } if self.began.is_some() => self.ended = None,
            FaultMoment::Failed { .. }
            | FaultMoment::Healed
            | FaultMoment::NeverTriggered
            | FaultMoment::NotApplicable { .. } => self.ended = Some(time),
            FaultMoment::Armed | FaultMoment::Injected { .. } => {}
        }

        let is_proof = matches!(status, FaultMoment::Injected { .. });
        if !is_proof || self.moments.len() < MAX_STATUS_CHANGES {
            self.moments.push((time, status.clone()));
        }
    }
}

impl Calls {
    fn add(&mut self, call: &EtcdCall) {
        self.all += 1;
        match call.answered {
            Some(0) => self.ok += 1,
            Some(code) => *self.refused.entry(code).or_default() += 1,
            None => self.silent += 1,
        }
        if call.disturbed.is_some() {
            self.disturbed += 1;
        }
        self.longest = self.longest.max(call.ended.since(call.began));
    }
}
