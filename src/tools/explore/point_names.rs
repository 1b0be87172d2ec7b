//! Gives the calls and phases of one run their names as points.

use std::collections::BTreeSet;
use std::time::Duration;

use super::point::{CallPoint, Point, is_write};
use super::task_log::{NodeCall, PhaseEntry, TaskLog};
use joinder_model::event::{CallName, KubeadmCall, Server};
use joinder_system::clock::Stamp;

/// kubeadm pauses for 500 ms or more between the calls of a poll. Different parts of its code follow each other much
/// faster.
const MIN_POLL_PAUSE: Duration = Duration::from_millis(300);
/// Nothing holds kubeadm at a phase, so a kill takes a moment to reach it.
const MIN_TIME_TO_KILL: Duration = Duration::from_millis(500);
const TOO_MANY_REQUESTS: u32 = 429;

/// A point that a run has passed.
#[derive(Clone, Debug)]
pub(super) struct Visit {
    pub(super) point: Point,
    pub(super) time: Stamp,
    /// It repeats an earlier call while kubeadm waits, so another run may not have it.
    pub(super) is_poll: bool,
}

/// Removes from the names of objects what differs between runs.
pub(super) struct CallNames<'a> {
    pub(super) cluster_name: &'a str,
    /// The calls that all good runs have made under exactly this name.
    pub(super) stable_names: &'a BTreeSet<String>,
}

impl CallNames<'_> {
    /// Returns the call's name with `*` for the part of its object's name that differs between runs.
    ///
    /// For example, `get pods/etcd-CLUSTER-cp2` becomes `get pods/etcd-*`, and `get jobs/check-x7k2p` becomes
    /// `get jobs/check-*`.
    pub(super) fn name_without_variable_part(&self, call: &KubeadmCall) -> CallName {
        let mut general = call.name();
        if let CallName::Api(request) = &mut general
            && let Some(object_name) = &request.name
            && let Some(prefix) = self.prefix_before_variable_part(call, object_name)
        {
            request.name = if prefix.is_empty() {
                // The whole name varies. A request without a name selects all objects.
                None
            } else {
                Some(format!("{prefix}*"))
            };
        }
        general
    }

    /// Returns the beginning of an object's name that is the same in each run: `etcd-` for `etcd-CLUSTER-cp2`, and
    /// `check-` for `check-x7k2p`. Returns `None` if the whole name is the same.
    fn prefix_before_variable_part<'n>(
        &self,
        call: &KubeadmCall,
        object_name: &'n str,
    ) -> Option<&'n str> {
        // The names of nodes begin with the cluster's name, which can differ between runs.
        let start_of_node_name = format!("{}-", self.cluster_name);
        if let Some((prefix, _node)) = object_name.split_once(&start_of_node_name) {
            return Some(prefix);
        }
        // A name that was the same in all recorded runs has no random part.
        if self.stable_names.contains(&call.method) {
            return None;
        }
        // What follows the last dash is taken to be random.
        let last_dash = object_name.rfind('-')?;
        Some(&object_name[..=last_dash])
    }
}

/// All points of a task, in the order in which they were reached.
pub(super) fn trace_calls_and_phases(log: &TaskLog, names: &CallNames<'_>) -> Vec<Visit> {
    let callers: BTreeSet<&str> = log.calls.iter().map(|call| call.node.as_str()).collect();
    let mut visits = phase_visits(log);
    for node in callers {
        visits.extend(call_visits(&log.calls, node, names));
    }
    visits.sort_by_key(|visit| visit.time);
    visits
}

/// Lists the calls of one node in the order in which they began. Each gets a description that finds the same call in
/// another run, such as "the second `MemberList` after `MemberAdd`".
fn call_visits(all_calls: &[NodeCall], node: &str, names: &CallNames<'_>) -> Vec<Visit> {
    let calls_of_node = all_calls.iter().filter(|made| made.node == node);
    let mut calls: Vec<&KubeadmCall> = calls_of_node.map(|made| &made.call).collect();
    calls.sort_by_key(|call| call.began);

    let mut visits = Vec::new();
    // A call is described by the calls before it, so it is only added to the history afterwards.
    let mut history = CallHistory::default();
    for call in calls {
        let name = names.name_without_variable_part(call);
        visits.push(Visit {
            point: Point::Call(history.describe_next_call(node, &name)),
            time: call.began,
            is_poll: history.is_poll(call),
        });
        history.push(call, name);
    }
    visits
}

/// The calls that one node has made so far.
#[derive(Default)]
struct CallHistory<'a> {
    /// The general names of the executed writes, each name once.
    writes: Vec<CallName>,
    since_last_write: Vec<&'a KubeadmCall>,
    was_last_call_poll: bool,
}

impl<'a> CallHistory<'a> {
    /// Describes a node's next call by its position after the node's last write, such as the second `MemberList` after
    /// `MemberAdd`.
    fn describe_next_call(&self, node: &str, name: &CallName) -> CallPoint {
        // `name` can be a pattern such as `get pods/etcd-*`, which selects several calls.
        let earlier_count = self
            .since_last_write
            .iter()
            .filter(|earlier| name.selects(&earlier.name()))
            .count();
        CallPoint {
            node: node.to_owned(),
            call: name.to_string(),
            last_write: self.writes.last().map(ToString::to_string),
            nth: u32::try_from(earlier_count + 1).unwrap_or(u32::MAX),
        }
    }

    fn is_poll(&self, next: &KubeadmCall) -> bool {
        let Some(previous) = self.since_last_write.last() else {
            return false;
        };
        let continues_poll = self.was_last_call_poll && next.method == previous.method;
        continues_poll || is_repetition(next, previous)
    }

    /// Adds a call to the history. Calls are numbered from the last write, as in "the second `MemberList` after
    /// `MemberAdd`", so a new write restarts the numbering.
    fn push(&mut self, call: &'a KubeadmCall, name: CallName) {
        self.was_last_call_poll = self.is_poll(call);
        // "After `MemberAdd`" means the first `MemberAdd` that was carried out, so a repeated write is treated like a
        // read.
        let is_new_write = is_write(&name) && was_executed(call) && !self.writes.contains(&name);
        if is_new_write {
            self.writes.push(name);
            self.since_last_write.clear();
        } else {
            self.since_last_write.push(call);
        }
    }
}

/// Whether `call` repeats the call directly before it: after a pause, or because that was not carried out.
fn is_repetition(call: &KubeadmCall, previous: &KubeadmCall) -> bool {
    let is_same = call.method == previous.method && call.endpoint == previous.endpoint;
    // A poll's pause is what is left of its interval, so a slow answer shortens it.
    is_same && (call.began.since(previous.ended) >= MIN_POLL_PAUSE || !was_executed(previous))
}

/// Returns whether the server has carried out the call. This must agree with the rule of the proxies, for which any
/// answer of the API server counts except 429 and 5xx.
pub(super) fn was_executed(call: &KubeadmCall) -> bool {
    if call.name().server() == Server::ApiServer
        && let Some(status) = call.status_code
    {
        return status < 500 && status != TOO_MANY_REQUESTS;
    }
    call.has_succeeded()
}

/// Lists the phases at whose start kubeadm can be killed. A phase is listed for the first time that a node enters it,
/// and only if kubeadm ran long enough afterwards for a kill to reach it.
fn phase_visits(log: &TaskLog) -> Vec<Visit> {
    let mut visits = Vec::new();
    let mut entered_before = BTreeSet::new();
    for entered in &log.phases {
        let is_first_time = entered_before.insert((&entered.node, &entered.phase));
        if is_first_time && leaves_time_to_kill(log, entered) {
            visits.push(Visit {
                point: Point::Phase {
                    node: entered.node.clone(),
                    phase: entered.phase.clone(),
                },
                time: entered.time,
                // Only calls are repeated while kubeadm waits.
                is_poll: false,
            });
        }
    }
    visits
}

/// Whether the node's kubeadm command has run long enough after entering the phase for a kill to reach it.
fn leaves_time_to_kill(log: &TaskLog, entered: &PhaseEntry) -> bool {
    for command_end in &log.commands {
        if command_end.node == entered.node && command_end.time >= entered.time {
            return command_end.time.since(entered.time) >= MIN_TIME_TO_KILL;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn probe(began_ms: u64, ended_ms: u64, status: u32) -> KubeadmCall {
        let at = |ms: u64| Stamp {
            mono: ms * 1_000_000,
            ..Stamp::now()
        };
        KubeadmCall {
            method: "get /livez".to_owned(),
            endpoint: "10.0.0.2:6443".to_owned(),
            began: at(began_ms),
            ended: at(ended_ms),
            status_code: Some(status),
            message: String::new(),
            disturbance: None,
        }
    }

    #[test]
    fn a_poll_is_known_by_its_pause_or_by_the_failure_before_it() {
        let next = probe(500, 510, 200);

        assert!(is_repetition(&next, &probe(0, 10, 200)));
        assert!(is_repetition(&next, &probe(0, 400, 500)));
        assert!(!is_repetition(&next, &probe(0, 400, 200)));
    }
}
