//! Gives the calls and phases of one run their names as points.

use std::collections::BTreeSet;
use std::time::Duration;

use super::point::{CallPoint, Point, is_write};
use super::task_log::{NodeCall, TaskLog};
use crate::event::{CallName, KubeadmCall, Server};
use crate::sys::clock::Stamp;

/// kubeadm pauses for 500 ms or more between the calls of a poll. Different parts of its code follow each other much faster.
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
    pub(super) stable: &'a BTreeSet<String>,
}

impl CallNames<'_> {
    /// `get pods/etcd-*` for a name with the cluster's in it, and `get jobs/check-*` for one with a random end.
    pub(super) fn generalize(&self, call: &KubeadmCall) -> CallName {
        let mut general = call.name();
        let CallName::Api(request) = &mut general else {
            return general;
        };
        let Some(name) = &request.name else {
            return general;
        };

        let variable_part = match name.find(&format!("{}-", self.cluster_name)) {
            Some(start) => Some(start),
            None if self.stable.contains(&call.method) => None,
            None => name.rfind('-').map(|dash| dash + 1),
        };
        match variable_part {
            Some(0) => request.name = None,
            Some(start) => request.name = Some(format!("{}*", &name[..start])),
            None => {}
        }
        general
    }
}

/// All points of a task, in the order in which they were reached.
pub(super) fn visits(log: &TaskLog, names: &CallNames<'_>) -> Vec<Visit> {
    let callers: BTreeSet<&str> = log.calls.iter().map(|call| call.node.as_str()).collect();
    let mut visits = phase_visits(log);
    for node in callers {
        visits.extend(call_visits(&log.calls, node, names));
    }
    visits.sort_by_key(|visit| visit.time);
    visits
}

/// Turns the calls of one node into points. Each call is identified as a fault's trigger would select it: by its
/// general name, the preceding write, and its number among the matching calls since that write.
fn call_visits(all_calls: &[NodeCall], node: &str, names: &CallNames<'_>) -> Vec<Visit> {
    let calls_of_node = all_calls.iter().filter(|call| call.node == node);
    let mut calls: Vec<&KubeadmCall> = calls_of_node.map(|call| &call.call).collect();
    calls.sort_by_key(|call| call.began);

    let mut visits = Vec::new();
    let mut writes: Vec<CallName> = Vec::new();
    let mut since_last_write: Vec<&KubeadmCall> = Vec::new();
    let mut is_polling = false;
    for call in calls {
        let name = names.generalize(call);
        let earlier_count = since_last_write
            .iter()
            .filter(|earlier| name.selects(&earlier.name()))
            .count();
        is_polling = since_last_write.last().is_some_and(|previous| {
            is_repetition(call, previous) || (is_polling && call.method == previous.method)
        });

        visits.push(Visit {
            point: Point::Call(CallPoint {
                node: node.to_owned(),
                call: name.to_string(),
                since: writes.last().map(ToString::to_string),
                nth: u32::try_from(earlier_count + 1).unwrap_or(u32::MAX),
            }),
            time: call.began,
            is_poll: is_polling,
        });

        since_last_write.push(call);
        // A trigger's `since` refers to the first write with that name, so a repeated write does not restart the count.
        if is_write(&name) && was_executed(call) && !writes.contains(&name) {
            writes.push(name);
            since_last_write.clear();
        }
    }
    visits
}

/// Whether `call` repeats the call directly before it: after a pause, or because that was not carried out.
fn is_repetition(call: &KubeadmCall, previous: &KubeadmCall) -> bool {
    let is_same = call.method == previous.method && call.endpoint == previous.endpoint;
    // A poll's pause is what is left of its interval, so a slow answer shortens it.
    is_same && (call.began.since(previous.ended) >= MIN_POLL_PAUSE || !was_executed(previous))
}

/// Returns whether the server has carried out the call. This must agree with the rule of the proxies, for which any
/// answer of the API server counts except 429 and 5xx.
fn was_executed(call: &KubeadmCall) -> bool {
    match (call.name().server(), call.status_code) {
        (Server::ApiServer, Some(status)) => status < 500 && status != TOO_MANY_REQUESTS,
        _ => call.has_succeeded(),
    }
}

/// The first time that each node enters each phase, unless its kubeadm ends right afterwards.
fn phase_visits(log: &TaskLog) -> Vec<Visit> {
    let mut visits = Vec::new();
    let mut entered_before = BTreeSet::new();
    for entered in &log.phases {
        let is_first_time = entered_before.insert((&entered.node, &entered.phase));
        let mut ends = log.commands.iter();
        let end = ends.find(|command| command.node == entered.node && command.time >= entered.time);
        let can_be_killed = end.is_some_and(|end| end.time.since(entered.time) >= MIN_TIME_TO_KILL);

        if is_first_time && can_be_killed {
            visits.push(Visit {
                point: Point::Phase {
                    node: entered.node.clone(),
                    phase: entered.phase.clone(),
                },
                time: entered.time,
                is_poll: false,
            });
        }
    }
    visits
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
