//! Injected faults, and kubeadm's calls to etcd as recorded by the proxy between them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::event::{EtcdCall, FaultMoment};
use crate::sys::clock::Stamp;

/// Maximum number of state changes kept of each fault. Each call that it disturbs is one.
const MOST: usize = 12;
/// Maximum number of single calls that are kept; a join makes about a hundred.
const MOST_CALLS: usize = 10_000;

/// All faults and proxied calls of a case.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    /// In the order in which they were armed.
    pub all: Vec<Fault>,
    /// kubeadm's calls, by node and method.
    pub calls: BTreeMap<(String, String), Calls>,
    /// Each call with the number of its event; the oldest are dropped if there are too many.
    pub each: VecDeque<(u64, EtcdCall)>,
    /// The end of the last call that was dropped.
    pub forgotten: Option<Stamp>,
}

/// One fault.
#[derive(Clone, Debug)]
pub struct Fault {
    task: usize,
    /// Its id in the file.
    pub id: String,
    /// When it was armed.
    pub armed: Stamp,
    /// When the injection began.
    pub began: Option<Stamp>,
    /// When it ended.
    pub ended: Option<Stamp>,
    /// What it does, in words.
    pub what: String,
    /// Its state changes, and when they happened.
    pub moments: Vec<(Stamp, FaultMoment)>,
}

/// Calls of one kind from one node.
#[derive(Clone, Debug, Default)]
pub struct Calls {
    /// How many there were.
    pub all: u64,
    /// How many succeeded.
    pub ok: u64,
    /// Number of errors by gRPC status code.
    pub refused: BTreeMap<u32, u64>,
    /// How many got no answer.
    pub silent: u64,
    /// How many were disturbed by a fault.
    pub disturbed: u64,
    /// The duration of the slowest call.
    pub longest: Duration,
}

impl Faults {
    pub(super) fn fault(
        &mut self,
        (task, id, what): (usize, &str, &str),
        moment: &FaultMoment,
        at: Stamp,
    ) {
        let place = self
            .all
            .iter()
            .rposition(|fault| fault.task == task && fault.id == id)
            .unwrap_or_else(|| {
                let (id, what) = (id.to_owned(), what.to_owned());
                self.all.push(Fault {
                    task,
                    id,
                    armed: at,
                    began: None,
                    ended: None,
                    what,
                    moments: Vec::new(),
                });
                self.all.len() - 1
            });
        let fault = &mut self.all[place];
        match moment {
            FaultMoment::Done { began, .. } => fault.began = Some(*began),
            FaultMoment::Healed
            | FaultMoment::NeverTriggered
            | FaultMoment::NotApplicable { .. } => fault.ended = Some(at),
            // a fault that could not be healed stays active
            FaultMoment::Failed { .. } => fault.ended = fault.began.is_none().then_some(at),
            FaultMoment::Armed | FaultMoment::Injected { .. } => {}
        }
        if fault.moments.len() < MOST || !matches!(moment, FaultMoment::Injected { .. }) {
            fault.moments.push((at, moment.clone()));
        }
    }

    pub(super) fn proxied(&mut self, seq: u64, node: &str, call: &EtcdCall) {
        if self.each.len() == MOST_CALLS {
            self.forgotten = self.each.pop_front().map(|(_, call)| call.ended);
        }
        self.each.push_back((seq, call.clone()));
        let calls = self
            .calls
            .entry((node.to_owned(), call.method.clone()))
            .or_default();
        calls.all += 1;
        match call.answered {
            Some(0) => calls.ok += 1,
            Some(code) => *calls.refused.entry(code).or_default() += 1,
            None => calls.silent += 1,
        }
        calls.disturbed += u64::from(call.disturbed.is_some());
        calls.longest = calls.longest.max(call.ended.since(call.began));
    }
}
