//! Finds out which points the faults of a shared run have really hit.
//!
//! A trigger only counts calls, and each fault makes kubeadm send more of them. So the proof that a fault took effect
//! does not show that it did so at its own point. That follows from matching the run's calls with those of the good runs.

use std::collections::{BTreeMap, BTreeSet};

use super::point::{CallPoint, Point, is_write};
use super::point_names::was_executed;
use super::task_log::NodeCall;
use joinder_model::event::KubeadmCall;
use joinder_system::clock::Stamp;

/// A fault that has affected the call of a point.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hit {
    pub(super) time: Stamp,
    /// Whether kubeadm has sent the call again.
    pub(super) is_retried: bool,
}

pub(super) type Hits = BTreeMap<Point, Hit>;

/// Returns those `points` of the good runs whose call was affected by a fault.
pub(super) fn find_hits(points: &[Point], calls: &[NodeCall]) -> Hits {
    let nodes: BTreeSet<&str> = points.iter().map(Point::node).collect();
    let mut hits = Hits::new();
    for node in nodes {
        let mut calls_of_node: Vec<_> = calls.iter().filter(|made| made.node == node).collect();
        calls_of_node.sort_by_key(|made| made.call.began);

        let mut alignment = Alignment::new(points, node);
        for made in calls_of_node {
            alignment.push(&made.call);
        }
        hits.extend(alignment.finish());
    }
    hits
}

/// Follows the calls of one node through its points.
struct Alignment<'a> {
    points: Vec<&'a CallPoint>,
    /// The index of the first point whose call has not been answered yet.
    position: usize,
    /// Whether that call was sent, and has failed.
    awaits_retry: bool,
    hits: BTreeMap<usize, Hit>,
}

impl<'a> Alignment<'a> {
    fn new(points: &'a [Point], node: &str) -> Self {
        let calls = points.iter().filter_map(Point::as_call);
        Self {
            points: calls.filter(|point| point.node == node).collect(),
            position: 0,
            awaits_retry: false,
            hits: BTreeMap::new(),
        }
    }

    fn push(&mut self, call: &KubeadmCall) {
        // Polls, fallbacks and the beginning of a retried sequence belong to no point.
        let Some(index) = self.find_point_of(call) else {
            return;
        };
        if index > self.position {
            self.skip_expected_call();
        }

        let has_fault = call.disturbance.is_some();
        if has_fault {
            self.hits.entry(index).or_insert(Hit {
                time: call.began,
                is_retried: false,
            });
        } else if let Some(hit) = self.hits.get_mut(&index) {
            hit.is_retried = true;
        }

        self.awaits_retry = has_fault || !was_executed(call);
        self.position = if self.awaits_retry { index } else { index + 1 };
    }

    fn find_point_of(&self, call: &KubeadmCall) -> Option<usize> {
        let expected = self.points.get(self.position)?;
        if expected.selects(call) {
            return Some(self.position);
        }

        // kubeadm may retry a whole sequence, such as a read and the write that depends on it.
        let may_restart_sequence = self.points[..self.position]
            .iter()
            .any(|earlier| earlier.last_write == expected.last_write && earlier.selects(call));
        let following = self.points.get(self.position + 1)?;
        if following.selects(call) && !may_restart_sequence {
            return Some(self.position + 1);
        }

        // Whatever came before, the first call of a write shows where kubeadm is.
        let first_match = self.points.iter().position(|point| point.selects(call))?;
        (is_write(&call.name()) && first_match > self.position).then_some(first_match)
    }

    /// If one of several equal calls in a row is missing, what looked like a retry may have been the next of them.
    fn skip_expected_call(&mut self) {
        let Some(missing) = self.points.get(self.position) else {
            return;
        };
        if self.awaits_retry {
            return;
        }
        for index in (0..self.position).rev() {
            if self.points[index].call != missing.call {
                break;
            }
            if let Some(hit) = self.hits.get_mut(&index) {
                hit.is_retried = false;
            }
        }
    }

    fn finish(mut self) -> Hits {
        self.skip_expected_call();
        self.hits
            .iter()
            .map(|(index, hit)| (Point::Call(self.points[*index].clone()), *hit))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{log_of_calls, points_of_calls};
    use super::*;

    /// For each call of the good run: `r` if it was hit and retried, `x` if it was only hit, and otherwise `-`.
    fn align(good_run: &str, shared_run: &str) -> String {
        let points = points_of_calls(good_run);

        let hits = find_hits(&points, &log_of_calls(shared_run).calls);
        let marks = points.iter().map(|point| match hits.get(point) {
            Some(hit) if hit.is_retried => 'r',
            Some(_) => 'x',
            None => '-',
        });
        marks.collect()
    }

    #[test]
    fn retries_and_polls_do_not_move_later_points() {
        assert_eq!(align("Range Range", "Range! Range Range! Range"), "rr");
        assert_eq!(align("Range Put", "Range Range Put! Range Put"), "-r");
    }

    #[test]
    fn a_call_that_kubeadm_gives_up_is_not_retried() {
        assert_eq!(align("Range Status Range", "Range! Status Range"), "x--");
        assert_eq!(align("Range Range Put", "Range! Range Put"), "x--");
        assert_eq!(align("Range Range", "Range! Range"), "x-");
    }

    #[test]
    fn a_fault_in_the_recovery_from_another_has_not_hit_its_point() {
        assert_eq!(
            align(
                "Range Put Range Txn",
                "Range Put! Range! Range Range Txn! Txn"
            ),
            "-x-r"
        );
        assert_eq!(
            align(
                "Range Status Range",
                "Range Status! Range! Range Status Range"
            ),
            "-r-"
        );
    }
}
