//! What the time of a violation says about it: in which tasks it began, and whether it was intended or came after a signal.

use super::case_facts::{CaseFacts, CustomPrograms, PauseState};
use super::cluster_verdict::ClusterVerdict;
use crate::expect::Affected;
use crate::invariant::{InvariantVerdict, list_watch_bugs};
use crate::plan::Plan;
use joinder_model::event::{Finding, Harm, Incident, IntentSource, Ruling, Verdict};
use joinder_model::state::ClusterState;

/// What is known when a check reports.
#[derive(Clone, Copy)]
pub(super) struct Circumstances<'a> {
    pub plan: &'a Plan,
    pub(super) programs: CustomPrograms,
    pub facts: &'a CaseFacts,
    pub state: &'a ClusterState,
}

impl Circumstances<'_> {
    pub(super) fn apply_to(self, mut verdict: InvariantVerdict) -> ClusterVerdict {
        if let Some(finding) = &mut verdict.judgement.finding {
            let suspects = self.facts.list_suspects(finding.began(), self.plan);
            finding.tasks = suspects.iter().map(|(task, _)| task.index).collect();
            finding.tasks.dedup();
        }

        let is_violation = verdict.judgement.verdict == Verdict::Fail;
        ClusterVerdict {
            excuse: is_violation.then(|| self.find_excuse(&verdict)).flatten(),
            verdict,
            is_published: false,
        }
    }

    fn find_excuse(self, violation: &InvariantVerdict) -> Option<Ruling> {
        let finding = violation.finding();
        let incident = finding.and_then(Finding::incident);
        // A pause also excuses the violations that have no kind of harm, which no intent can cover.
        let pause = (self.facts.pause == PauseState::Paused).then_some(IntentSource::Pause);
        if let Some(source) = incident.and_then(|it| self.find_intent(it)).or(pause) {
            return Some(Ruling::Intended { source });
        }

        let first_wrong = finding.map_or(self.state.now, |finding| finding.first_wrong);
        if self
            .facts
            .first_signal
            .is_some_and(|signal| signal <= first_wrong)
        {
            return Some(Ruling::Interrupted);
        }
        self.is_bug_of_etcd_release(violation)
            .then_some(Ruling::Known)
    }

    fn find_intent(self, mut incident: Incident) -> Option<IntentSource> {
        // A probe cannot tell when a wrong answer began, so the last task that acted before it has to declare that.
        if incident.harm == Harm::WrongAnswers
            && let Some((_, ran)) = self.facts.list_suspects(incident.time, self.plan).pop()
        {
            incident.time.start = incident.time.start.max(ran.start);
        }

        // The deletion of a watched cluster intends an outage of all nodes, which does not excuse an earlier one.
        let earlier_state = self
            .state
            .before_teardown()
            .filter(|_| incident.harm == Harm::Outage);
        let intents = &earlier_state.unwrap_or(self.state).intents;
        intents.find_cover(&incident).cloned()
    }

    fn is_bug_of_etcd_release(self, violation: &InvariantVerdict) -> bool {
        let Some((issue, version)) = violation
            .issue
            .as_ref()
            .zip(violation.etcd_version.as_ref())
        else {
            return false;
        };
        let builds = self.programs.builds(None, Some(version));
        let mut bugs = list_watch_bugs().into_iter();
        bugs.any(|bug| bug.issue == *issue && bug.affects(&builds) == Affected::Yes)
    }
}
