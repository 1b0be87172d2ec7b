//! A failed kubeadm reports the cause. Usually the true cause cannot be known, so only errors are judged that are empty, that only
//! report a timeout, or that blame the log of a member that never started.
//!
//! Upstream: kubernetes/kubeadm#3269.

use super::{
    IfWatched, InvariantInfo, Need, OnViolation, Policy, Rule, RuleContext, RuleResult, Symptom,
    Violation,
};
use joinder_model::event::upstream::etcd::Refusal;
use joinder_model::event::upstream::kubeadm;
use joinder_model::event::{Event, EventRecord, FindingKind, Harm};
use joinder_model::state::ClusterState;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(12),
    requirement: "a kubeadm that fails names the cause, not the last symptom",
    evidence: "kubeadm's exit code and error line, and the member list: the error is not empty, not only the end of a wait, and does not blame the log of a member that never started",
    tolerance: "judged once a command",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::FinishTasks,
    needs: &[Need::KubeadmEvents],
    if_watched: IfWatched::Never,
    follows_failed_join: true,
};

#[derive(Default)]
pub(super) struct ErrorCause {
    /// The first error that may name the true cause, with its node.
    first_plausible_error: Option<String>,
}

impl Rule for ErrorCause {
    /// When a kubeadm command fails, checks its error message. A message that certainly does not
    /// name the cause is a violation. Of the other messages, the first is remembered for the final
    /// result.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let Event::KubeadmFinished {
            node,
            pid,
            exit_code: Some(code),
            error,
            ..
        } = &record.event
        else {
            return Ok(());
        };
        if *code == 0 || !context.is_milestone_command(node, *pid) {
            return Ok(());
        }

        let message = error.as_deref().unwrap_or_default().trim();
        let message_without_phase = kubeadm::strip_phase(message);
        if let Some(what_it_says) =
            describe_misleading_reason(message_without_phase, node, context.state)
        {
            let actual =
                format!("kubeadm on {node} ended with exit code {code} and says {what_it_says}");
            return Err(
                Violation::new(actual, [record.seq], TimeRange::at(record.time))
                    .on_node(node)
                    .showing(Harm::FailedKubeadm)
                    .with_symptom(Symptom::Timeout),
            );
        }

        self.first_plausible_error
            .get_or_insert_with(|| format!("{node}: {message_without_phase}"));
        Ok(())
    }

    /// Without a violation, the invariant is always "not applicable": joinder can recognize a
    /// misleading error of kubeadm, but cannot confirm a true one.
    fn final_result(&self, _: &RuleContext) -> RuleResult {
        let reason = match &self.first_plausible_error {
            Some(error) => format!("nobody can say whether it is the cause that {error}"),
            None => "no kubeadm failed".into(),
        };
        RuleResult::NotApplicable(reason)
    }
}

/// If kubeadm's error certainly does not name the cause of its failure, returns the words that complete the sentence
/// "kubeadm says …", such as "nothing". Returns `None` if the error may be the true cause.
fn describe_misleading_reason(reason: &str, node: &str, state: &ClusterState) -> Option<String> {
    if reason.is_empty() {
        return Some("nothing".to_owned());
    }
    if kubeadm::is_only_a_timeout(reason) {
        return Some(format!("only {reason:?}"));
    }

    // If the learner has never started, etcd also refuses its promotion as "not in sync", which hides the true cause
    // (kubernetes/kubeadm#3269).
    let blames_sync = Refusal::find_in(reason) == Some(Refusal::NotInSync);
    if blames_sync && has_unstarted_member(node, state) {
        return Some("that its member is not in sync with leader, which never started".to_owned());
    }
    None
}

/// Whether the latest member list has a member of this node that has never started.
fn has_unstarted_member(node: &str, state: &ClusterState) -> bool {
    let Some(list) = state.last_changed_member_list() else {
        return false;
    };
    list.value
        .iter()
        .any(|member| !member.has_started() && state.node_of(member) == Some(node))
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    fn judge_failed_join(error: Option<&str>, member_has_started: bool) -> (Verdict, String) {
        let events = EventFixture::new(2)
            .lists_voters(1, &[1])
            .starts_kubeadm(2, "join");
        let events = if member_has_started {
            events.lists_voters(1, &[1, 2])
        } else {
            events.lists_new_learner(1, 2)
        };
        events
            .ends_kubeadm(2, Some(1), error)
            .judge(Invariant::Cause)
    }

    #[test]
    fn an_expected_failure_of_a_join_does_not_excuse_a_later_command() {
        let failed_join =
            EventFixture::new(2)
                .starts_kubeadm(2, "join")
                .ends_kubeadm(2, Some(1), None);
        let failed_reset = failed_join
            .clone()
            .wait_ms(10)
            .starts_kubeadm(2, "reset")
            .ends_kubeadm(2, Some(1), None);

        let verdicts = [failed_join, failed_reset]
            .map(|events| events.verdict_if_failure_is_expected(2, Invariant::Cause, false));

        assert_eq!(verdicts, [Verdict::NotApplicable, Verdict::Fail]);
    }

    #[test]
    fn an_empty_error_and_the_last_symptom_break_it() {
        assert_eq!(
            judge_failed_join(None, true).1,
            "kubeadm on cp-2 ended with exit code 1 and says nothing"
        );
        let symptom = "error execution phase etcd-join: timed out waiting for the condition";
        assert_eq!(judge_failed_join(Some(symptom), true).0, Verdict::Fail);
        let not_in_sync = "error execution phase etcd-join: can only promote a learner member which is in sync with leader";
        assert_eq!(judge_failed_join(Some(not_in_sync), false).0, Verdict::Fail);
        assert_eq!(
            judge_failed_join(Some(not_in_sync), true).0,
            Verdict::NotApplicable,
            "it may be so"
        );
        let cause =
            "error execution phase etcd-join: etcdserver: too many learner members in cluster";
        assert_eq!(
            judge_failed_join(Some(cause), false).0,
            Verdict::NotApplicable
        );
        assert_eq!(
            EventFixture::new(1).judge(Invariant::Cause),
            (Verdict::NotApplicable, "no kubeadm failed".into())
        );
    }
}
