//! Made-up runs of kubeadm, for tests.

use std::collections::BTreeSet;
use std::time::Duration;

use super::point::Point;
use super::point_names::{CallNames, trace_calls_and_phases};
use super::symptom::{Severity, Symptom};
use super::task_log::{NodeCall, TaskLog};
use joinder_model::event::KubeadmCall;
use joinder_system::clock::Stamp;

/// The names of the calls are separated by spaces, and a `!` marks one with a fault.
pub(super) fn log_of_calls(text: &str) -> TaskLog {
    let calls = (0..).zip(text.split(' ')).map(|(index, word)| {
        let time = Stamp::default().after(Duration::from_millis(index));
        NodeCall {
            node: "cp2".to_owned(),
            call: KubeadmCall {
                method: word.trim_end_matches('!').to_owned(),
                endpoint: String::new(),
                began: time,
                ended: time,
                status_code: Some(0),
                message: String::new(),
                disturbance: word.ends_with('!').then(String::new),
            },
        }
    });
    TaskLog {
        calls: calls.collect(),
        ..TaskLog::default()
    }
}

pub(super) fn points_of_calls(text: &str) -> Vec<Point> {
    let names = CallNames {
        cluster_name: "one",
        stable_names: &BTreeSet::new(),
    };
    let visits = trace_calls_and_phases(&log_of_calls(text), &names);
    visits.into_iter().map(|visit| visit.point).collect()
}

pub(super) fn failure(severity: Severity, error: &str) -> Symptom {
    Symptom {
        severity,
        error: Some(error.to_owned()),
        warning: None,
        differences: Vec::new(),
        missing_writes: Vec::new(),
        lacks_retry: false,
        is_noticed_after_task: false,
        failed_check: String::new(),
        damage: BTreeSet::new(),
    }
}
