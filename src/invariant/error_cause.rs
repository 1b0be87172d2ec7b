//! I12: a failed kubeadm reports the cause. Usually the true cause cannot be known, so only errors are judged that are empty, that only
//! report a timeout, or that blame the log of a member that never started.

use super::{About, End, Rule, Shown, View};
use crate::event::upstream::etcd::Refusal;
use crate::event::upstream::kubeadm;
use crate::event::{Entry, Event};

pub(super) const ABOUT: About = About {
    title: "I12 cause",
    wanted: "a kubeadm that fails names the cause, not the last symptom",
    evidence: "kubeadm's exit code and error line, and the member list: the error is not empty, not only the end of a wait, and does not blame the log of a member that never started",
    tolerance: "judged once a command",
    origin: "kubernetes/kubeadm#3269",
    ends_tasks: false,
    known_with_join: true,
    ..About::USUAL
};

/// The first failure that may have reported the true cause.
#[derive(Default)]
pub(super) struct Cause(Option<String>);

impl Rule for Cause {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        let Event::KubeadmFinished {
            node,
            code: Some(code),
            error,
            ..
        } = &entry.event
        else {
            return None;
        };
        if *code == 0 {
            return None;
        }
        let error = error.as_deref().unwrap_or_default().trim();
        let said = kubeadm::reason(error);
        let unstarted = || {
            view.latest().is_some_and(|list| {
                list.value
                    .iter()
                    .any(|m| !m.started() && view.node_of(m) == Some(node))
            })
        };
        let why = if said.is_empty() {
            "nothing".to_owned()
        } else if kubeadm::is_only_a_timeout(said) {
            format!("only {said:?}")
        } else if Refusal::in_text(said) == Some(Refusal::NotInSync) && unstarted() {
            // kubernetes/kubeadm#3269
            "that its member is not in sync with leader, which never started".to_owned()
        } else {
            self.0.get_or_insert_with(|| format!("{node}: {said}"));
            return None;
        };
        Some(
            Shown::new(
                format!("kubeadm on {node} ended with exit code {code} and says {why}"),
                [entry.seq],
            )
            .on(node),
        )
    }

    fn end(&self, _: &View) -> End {
        match &self.0 {
            None => End::NotApplicable("no kubeadm failed".into()),
            Some(said) => End::NotApplicable(format!(
                "nobody can say whether it is the cause that {said}"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    fn judged(error: Option<&str>, started: bool) -> (Verdict, String) {
        let tale = EventFixture::new(2).looks(1, &[1]).kubeadm(2, "join");
        let tale = if started {
            tale.looks(1, &[1, 2])
        } else {
            tale.adds(1, 2)
        };
        tale.ends(2, Some(1), error).judged(Invariant::Cause)
    }

    #[test]
    fn an_empty_error_and_the_last_symptom_break_it() {
        assert_eq!(
            judged(None, true).1,
            "kubeadm on cp-2 ended with exit code 1 and says nothing"
        );
        let symptom = "error execution phase etcd-join: timed out waiting for the condition";
        assert_eq!(judged(Some(symptom), true).0, Verdict::Fail);
        let behind = "error execution phase etcd-join: can only promote a learner member which is in sync with leader";
        assert_eq!(judged(Some(behind), false).0, Verdict::Fail);
        assert_eq!(
            judged(Some(behind), true).0,
            Verdict::NotApplicable,
            "it may be so"
        );
        let cause =
            "error execution phase etcd-join: etcdserver: too many learner members in cluster";
        assert_eq!(judged(Some(cause), false).0, Verdict::NotApplicable);
        assert_eq!(
            EventFixture::new(1).judged(Invariant::Cause),
            (Verdict::NotApplicable, "no kubeadm failed".into())
        );
    }
}
