//! The words of a repair: the steps of its cause, then those of the planned clean-up.

use super::attempt::Command;
use super::catalog::Cause;
use super::clean_up::{Step, plan_clean_up};
use super::situation::Situation;
use super::template::PlaceholderValues;

const CHECK_NODE_IS_SPARE: &str = "on a working control-plane node other than {node}: `kubectl get nodes -o wide`. \
    If there is no other, stop: a reset would destroy the cluster. \
    If a Ready Node has the address of {node}, it has joined already: stop, unless you want to take it out of the cluster";
const CHECK_OTHER_VOTERS: &str = "on another control-plane node: `etcdctl member list` and `etcdctl endpoint health --cluster`. \
    Go on only if more than half of the voters other than {node} are healthy; \
    otherwise reset nothing, and follow docs/guides/recovery.md";
const CHECK_CLUSTER_IS_NEW: &str = "on {node}: `stat -c '%w %n' /etc/kubernetes/pki/ca.key /var/lib/etcd/member`. \
    Go on only if each is missing, or was created by a `kubeadm init` whose cluster was never used: \
    a reset destroys the CA and all data";
const FIND_ETCD_MANIFEST: &str = "on {node}: `ls /etc/kubernetes/manifests`. A worker, or a node with an external etcd, has no etcd.yaml";

const REMOVE_OWN_MEMBER: &str = "if a member in that list has the address of {node}, and no other machine has that address: `etcdctl member remove ID`";

/// With `admin.conf`, a reset can remove the member of another node (workflows/bugs/reset-removes-replacement.yaml).
const RESET: &str = "only if no check or removal above has failed, on {node}: `rm -f /etc/kubernetes/admin.conf; kubeadm reset`, which also empties /etc/kubernetes/pki";
const RESET_KEEPING_ETCD_DATA: &str = "on {node}: `kubeadm reset --skip-phases=remove-etcd-member`. \
    It removes all pods and empties /etc/kubernetes/pki, so if `pgrep -a etcd` shows an external etcd there, first make sure that it needs neither";

const REMOVE_DEAD_VOTER: &str = "only if that member's machine or data is gone for good, on a working control-plane node: `etcdctl endpoint health --cluster`. \
    If that member is unhealthy and another is healthy: `etcdctl member remove {voter}`, with its ID from `etcdctl member list`. \
    If none is healthy, follow docs/guides/recovery.md instead";
const REMOVE_ABANDONED_LEARNER: &str = "on a working control-plane node: `etcdctl member list`. \
    If the learner's row still ends in true, and `pgrep kubeadm` prints nothing on its node: `etcdctl member remove {learner}`. \
    Before that node joins, follow \"Clean up after a failed join\" in docs/errors.md for it";
const MOVE_OLD_ETCD_DATA: &str = "if {node} has /var/lib/etcd/member, and only if `pgrep -a etcd` prints nothing there \
    and `etcdctl member list` on another, working control-plane node lacks its address: \
    `[ ! -e /etc/kubernetes/manifests/etcd.yaml ] && mv /var/lib/etcd/member \"$(mktemp -d /var/lib/etcd-old-XXXX)\"`. \
    With that manifest, etcd could start an empty cluster: follow \"Reset a control plane\" in docs/guides/recovery.md instead";
const DELETE_OWN_NODE: &str = "if `kubectl get nodes -o wide` has a Node with both the name and the address of {node}: `kubectl delete node NAME`";
const REFER_TO_CLEAN_UP: &str =
    "if this has made a join fail, follow \"Clean up after a failed join\" in docs/errors.md";

/// Returns the instructions that repair a cause, then those that lead to a new attempt, with the `placeholders` filled in.
pub(super) fn repair_steps(
    cause: &Cause,
    placeholders: &PlaceholderValues,
    situation: Situation,
) -> Vec<String> {
    let mut steps = cause.repair.clone();
    steps.extend(
        plan_clean_up(cause, situation)
            .iter()
            .flat_map(describe_step),
    );

    steps.iter().map(|step| placeholders.fill(step)).collect()
}

/// Returns the instructions for a step, as templates.
pub(super) fn describe_step(step: &Step) -> Vec<String> {
    let template = match step {
        Step::ByEtcdManifest { with, without } => return describe_branches(with, without),
        Step::CheckNodeIsSpare => CHECK_NODE_IS_SPARE,
        Step::CheckOtherVoters => CHECK_OTHER_VOTERS,
        Step::CheckClusterIsNew => CHECK_CLUSTER_IS_NEW,
        Step::RemoveOwnLearner(id) => &format!(
            "on a working control-plane node, remove the learner of this join: `etcdctl member remove {id}`"
        ),
        Step::RemoveOwnMemberIfListed => REMOVE_OWN_MEMBER,
        Step::Reset => RESET,
        Step::ResetKeepingEtcdData => RESET_KEEPING_ETCD_DATA,
        Step::RemoveDeadVoter => REMOVE_DEAD_VOTER,
        Step::RemoveAbandonedLearner => REMOVE_ABANDONED_LEARNER,
        Step::MoveOldEtcdData => MOVE_OLD_ETCD_DATA,
        Step::DeleteOwnNode => DELETE_OWN_NODE,
        Step::ReferToCleanUp => REFER_TO_CLEAN_UP,
        Step::RunAgain(Some(Command::Join)) => "join again",
        Step::RunAgain(Some(Command::Init)) => "run `kubeadm init` again",
        Step::RunAgain(Some(Command::Upgrade)) => {
            "run the same `kubeadm upgrade` command again; do not reset the node"
        }
        Step::RunAgain(Some(Command::Reset) | None) => "run the same command again",
    };
    vec![template.to_owned()]
}

fn describe_branches(with: &[Step], without: &[Step]) -> Vec<String> {
    let mut instructions = vec![FIND_ETCD_MANIFEST.to_owned()];
    for (condition, steps) in [("without", without), ("with", with)] {
        for instruction in steps.iter().flat_map(describe_step) {
            instructions.push(format!("({condition} etcd.yaml) {instruction}"));
        }
    }
    instructions
}
