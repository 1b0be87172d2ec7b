//! The steps of a repair: those of its cause, then those that undo the failed join.

use super::catalog::{Cause, Retry};
use super::template::PlaceholderValues;

const REMOVE_KNOWN_MEMBER: &str = "on a working control plane: `etcdctl member remove {member}`";
const REMOVE_MEMBER: &str =
    "if `etcdctl member list` on a working control plane has {node}, `etcdctl member remove ID`";

/// With `admin.conf`, a reset can remove the member of another node (workflows/bugs/reset-removes-replacement.yaml).
const RESET: &str = "on {node}: `rm -f /etc/kubernetes/admin.conf; kubeadm reset`";

/// workflows/bugs/reset-takes-quorum.yaml shows why.
const RESET_AFTER_REMOVAL: &str = "only then, or etcd can lose its quorum, on {node}: `rm -f /etc/kubernetes/admin.conf; kubeadm reset`";

const DELETE_NODE: &str = "if `kubectl get nodes` has that node, `kubectl delete node NAME`";
const JOIN: &str = "join again";
const JOIN_AFTER_RESET: &str = "join again; the reset has emptied `/etc/kubernetes/pki`";

/// Only a node whose join has failed may be reset.
const CONDITIONAL_CLEAN_UP_STEP: &str =
    "if a join has failed for this, follow \"Clean up after a failed join\" in docs/errors.md";

/// A join that the input shows to have failed.
#[derive(Clone, Copy)]
pub(super) struct FailedJoin {
    /// What its symptom says about how far it has got.
    pub(super) to_undo: Option<Retry>,
    /// Whether its node is known to have no etcd member.
    pub(super) is_worker: bool,
}

impl FailedJoin {
    /// Returns how much must be undone before the node joins again: what the cause or the symptom requires, whichever
    /// is more. A worker has no etcd member to remove, so it needs at most a reset.
    fn required_retry(self, cause: &Cause) -> Retry {
        let retry = cause.then.max(self.to_undo.unwrap_or(Retry::Nothing));
        if self.is_worker {
            retry.min(Retry::Reset)
        } else {
            retry
        }
    }
}

/// Returns the instructions that repair a cause, then those that lead to a new join, with the `placeholders` filled in.
pub(super) fn repair_steps(
    cause: &Cause,
    placeholders: &PlaceholderValues,
    failed_join: Option<FailedJoin>,
) -> Vec<String> {
    let mut steps: Vec<&str> = cause.repair.iter().map(String::as_str).collect();

    if let Some(join) = failed_join {
        steps.extend(steps_to_join_again(
            join.required_retry(cause),
            placeholders,
        ));
    } else if cause.needs_reset() {
        // The input shows no failed join, so the node may be in use and must not simply be reset.
        steps.push(CONDITIONAL_CLEAN_UP_STEP);
    }

    steps.iter().map(|step| placeholders.fill(step)).collect()
}

/// Returns the instructions that undo a failed join and start a new one, as templates for `placeholders`.
fn steps_to_join_again(retry: Retry, placeholders: &PlaceholderValues) -> Vec<&'static str> {
    let remove_member = match placeholders.get("member") {
        Some(_) => REMOVE_KNOWN_MEMBER,
        None => REMOVE_MEMBER,
    };

    match retry {
        Retry::Nothing => Vec::new(),
        Retry::Join => vec![JOIN],
        Retry::Reset => vec![RESET, JOIN_AFTER_RESET],
        Retry::CleanUp => vec![
            remove_member,
            RESET_AFTER_REMOVAL,
            DELETE_NODE,
            JOIN_AFTER_RESET,
        ],
    }
}
