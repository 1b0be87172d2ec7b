//! Injected faults, and kubeadm's calls as recorded by the proxies.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::bounded_queue::push_bounded;
use crate::event::{FaultStatus, KubeadmCall};
use joinder_system::clock::Stamp;

/// Beyond this many changes of a fault's status, further proofs are dropped: each call that it disturbs is one.
const MAX_STATUS_CHANGES: usize = 12;
/// Maximum number of single calls that are kept; a join makes about a hundred.
const MAX_RECENT_CALLS: usize = 10_000;
/// The gRPC status code of a call that succeeded.
pub(super) const GRPC_OK: u32 = 0;

/// All faults and proxied calls of a case.
#[derive(Clone, Debug, Default)]
pub struct FaultLog {
    /// In the order in which they were armed.
    pub histories: Vec<FaultHistory>,
    /// kubeadm's calls, by node and method.
    pub call_stats: BTreeMap<CallStatsKey, ProxiedCallStats>,
    /// The oldest are dropped if there are too many.
    pub recent_calls: VecDeque<RecordedCall>,
    /// The end of the last call that was dropped.
    pub calls_dropped_until: Option<Stamp>,
}

/// Identifies the calls of one method by the kubeadm of one node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallStatsKey {
    pub node: String,
    pub method: String,
}

#[derive(Clone, Debug)]
pub struct RecordedCall {
    /// The number of its event.
    pub seq: u64,
    /// The node whose kubeadm called.
    pub node: String,
    pub call: KubeadmCall,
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
    /// Whether it has left nothing to undo.
    pub is_momentary: bool,
    pub description: String,
    pub status_changes: Vec<(Stamp, FaultStatus)>,
}

/// Calls of one method from one node.
#[derive(Clone, Debug, Default)]
pub struct ProxiedCallStats {
    pub total: u64,
    pub succeeded: u64,
    /// Number of errors by their code of gRPC or HTTP.
    pub refused: BTreeMap<u32, u64>,
    pub unanswered: u64,
    /// How many were disturbed by a fault.
    pub disturbed: u64,
    /// The duration of the slowest call.
    pub longest: Duration,
}

impl FaultLog {
    /// Adds a change of status to the history of a fault. The first change, which arms the fault, creates that history.
    pub(super) fn record_status(
        &mut self,
        key: &FaultKey,
        description: &str,
        status: &FaultStatus,
        time: Stamp,
    ) {
        let existing = self
            .histories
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
            is_momentary: false,
            description: description.to_owned(),
            status_changes: Vec::new(),
        };
        fault.record_status(status, time);
        self.histories.push(fault);
    }

    /// Keeps and counts a call from the kubeadm on `node`, which a proxy has reported in event `seq`.
    pub(super) fn record_call(&mut self, seq: u64, node: &str, call: &KubeadmCall) {
        let recorded = RecordedCall {
            seq,
            node: node.to_owned(),
            call: call.clone(),
        };
        if let Some(dropped) = push_bounded(&mut self.recent_calls, recorded, MAX_RECENT_CALLS) {
            self.calls_dropped_until = Some(dropped.call.ended);
        }

        let key = CallStatsKey {
            node: node.to_owned(),
            method: call.method.clone(),
        };
        self.call_stats.entry(key).or_default().add(call);
    }
}

impl FaultHistory {
    fn record_status(&mut self, status: &FaultStatus, time: Stamp) {
        self.update_begin_and_end(status, time);

        // `Confirmed` comes with each proof of an effect, such as each delayed call, so only the first few are listed
        let is_proof = matches!(status, FaultStatus::Confirmed { .. });
        if !is_proof || self.status_changes.len() < MAX_STATUS_CHANGES {
            self.status_changes.push((time, status.clone()));
        }
    }

    /// Updates the times at which the fault began and ended, from the status that it got at `time`.
    fn update_begin_and_end(&mut self, status: &FaultStatus, time: Stamp) {
        match status {
            FaultStatus::Triggered {
                began,
                is_momentary,
                ..
            } => {
                self.began = Some(*began);
                self.is_momentary = *is_momentary;
            }
            FaultStatus::Failed { .. } => {
                // a fault that could not be injected is over, but one that could not be healed stays active
                let was_injected = self.began.is_some();
                self.ended = if was_injected { None } else { Some(time) };
            }
            FaultStatus::Healed
            | FaultStatus::NeverTriggered
            | FaultStatus::NotApplicable { .. } => self.ended = Some(time),
            FaultStatus::Armed | FaultStatus::Confirmed { .. } => {}
        }
    }
}

impl ProxiedCallStats {
    /// Counts a call from kubeadm by its result, and by whether an injected fault has changed what kubeadm got.
    fn add(&mut self, call: &KubeadmCall) {
        self.total += 1;
        match call.status_code {
            Some(_) if call.has_succeeded() => self.succeeded += 1,
            Some(code) => *self.refused.entry(code).or_default() += 1,
            None => self.unanswered += 1,
        }
        if call.disturbance.is_some() {
            self.disturbed += 1;
        }
        self.longest = self.longest.max(call.ended.since(call.began));
    }
}
