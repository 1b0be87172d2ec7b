//! The CSS classes that colour the bars of the timeline. `style.css` defines them.

use joinder_model::event::SpanKind;

pub(super) const CIRCLE: &str = "circle";
pub(super) const DIAMOND: &str = "diamond";

pub(super) const FAULT_WAITING: &str = "f-armed";
pub(super) const FAULT_ACTIVE: &str = "f-done";

pub(super) const TASK_PASSED: &str = "t-pass";
pub(super) const TASK_FAILED: &str = "t-fail";
pub(super) const TASK_UNDECIDED: &str = "t-other";
pub(super) const PAUSE: &str = "t-pause";

pub(super) const NODE_START: &str = "k-boot";
pub(super) const PHASE_PREFLIGHT: &str = "k-check";
pub(super) const PHASE_PREPARATION: &str = "k-prep";
pub(super) const PHASE_KUBELET: &str = "k-kubelet";
pub(super) const PHASE_ETCD: &str = "k-etcd";
pub(super) const PHASE_WAIT: &str = "k-wait";
pub(super) const PHASE_FINISH: &str = "k-finish";
pub(super) const PHASE_OTHER: &str = "k-other";

pub(super) const WAITING_FOR_LEARNER_SLOT: &str = "waits";
pub(super) const MEMBER_ADDED: &str = "m-announced";
pub(super) const MEMBER_LEARNER: &str = "m-learner";
pub(super) const MEMBER_VOTER: &str = "m-voter";
pub(super) const MEMBER_NOT_ANSWERING: &str = "m-silent";

pub(super) const JOIN_SPAN: &str = "s-span";
pub(super) const JOIN_SPAN_SLOT_WAIT: &str = "s-slot-wait";

pub(super) const CALLS_SUCCEED: &str = "w-ok";
pub(super) const NO_CALL_SUCCEEDS: &str = "w-gap";
pub(super) const NO_CALL_ENDS: &str = "w-pause";
pub(super) const CALL_FAILED: &str = "w-fail";
pub(super) const STALE_ANSWERS: &str = "w-stale";
pub(super) const CALL_RESULT_UNKNOWN: &str = "w-unknown";

/// A new member waits for etcd's publish timeout.
pub(super) const PUBLISH_TIMEOUT: &str = "late";
pub(super) const NEW_CLUSTER: &str = "new-cluster";
pub(super) const NO_LEADER: &str = "no-leader";

/// The classes of a Raft term whose leader has the colour with this number.
pub(super) fn for_leader(colour: usize) -> String {
    format!("lead l{colour}")
}

/// The classes of a timed part of a join.
pub(super) fn for_join_span(kind: SpanKind) -> String {
    format!("{JOIN_SPAN} s-{}", kind.as_str())
}
