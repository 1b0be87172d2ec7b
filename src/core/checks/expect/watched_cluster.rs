//! How expectations see a cluster that commands create, and may have deleted before their task ends.

use std::time::Duration;

use super::JudgeContext;
use joinder_model::event::{Collected, FinalRead, Judgement, Member, NotCollected, Verdict};
use joinder_system::clock::Stamp;

/// No sample can come after a deletion, so those of this time before it stand for the end of the step.
const LAST_SAMPLES: Duration = Duration::from_secs(3);
/// The writes are read back every 10 s, so this allows for a few reads that fail.
const MAX_AGE_OF_LAST_READ: Duration = Duration::from_secs(40);

impl<'a> JudgeContext<'a> {
    /// If the cluster is deleted, the task is judged as if it had ended just before that.
    pub(super) fn until_teardown(mut self) -> Self {
        if let Some(state) = self.state.before_teardown() {
            self.state = state;
            self.window.end = self.window.end.min(state.now);
            self.step_ended = self.step_ended.min(state.now.before(LAST_SAMPLES));
        }
        self
    }

    /// Keeps verdicts from passing that are not about all that the task has created.
    pub(super) fn doubt_unless_all_was_watched(&self, judgements: &mut [Judgement]) {
        let Some(watched) = &self.state.watched else {
            return;
        };
        let is_in_task = |time: Stamp| self.window.start <= time;
        let was_deleted_before = !is_in_task(self.state.now);
        let has_overlap = watched.last_overlap.is_some_and(is_in_task);

        let doubt = if was_deleted_before {
            "the cluster was deleted before this task"
        } else if has_overlap {
            "this task has created a cluster that is not watched, because another one existed"
        } else if watched.previous_cluster_ended.is_some_and(is_in_task) {
            "this task has had several clusters, and only the last one is judged; give each its own task"
        } else if let Some(failure) = &watched.failure {
            failure
        } else {
            return;
        };

        for judgement in judgements {
            if judgement.verdict != Verdict::Fail || was_deleted_before || has_overlap {
                *judgement = Judgement::new(
                    judgement.name.clone(),
                    Verdict::Inconclusive,
                    &judgement.expected,
                    doubt,
                );
            }
        }
    }

    /// The list of the node's member, if it was sampled after the step.
    pub(super) fn find_sampled_list(&self, node: &str) -> Collected<Vec<Member>> {
        let list = self
            .state
            .nodes
            .get(node)
            .and_then(|it| it.member_list.as_ref());
        match list.filter(|list| list.last_reported >= self.step_ended) {
            Some(list) => Ok(list.value.clone()),
            None => Err(NotCollected(format!(
                "{node} gave no list at the end of the step"
            ))),
        }
    }

    /// The same for the voter whose list has changed last.
    pub(super) fn find_newest_sampled_list(&self) -> Collected<Vec<Member>> {
        let reports = self.state.voter_reports();
        let recent = reports.filter(|voter| voter.list.last_reported >= self.step_ended);
        match recent.max_by_key(|voter| voter.list.since) {
            Some(voter) => Ok(voter.list.value.clone()),
            None => Err(NotCollected(
                "no sample at the end of the step has a list".into(),
            )),
        }
    }

    /// The watcher's latest read of the clients' keys. It must be from after the step, unless the cluster is deleted.
    pub(super) fn find_last_read(&self, is_deleted: bool) -> Collected<&'a FinalRead> {
        let earliest = if is_deleted {
            self.step_ended.before(MAX_AGE_OF_LAST_READ)
        } else {
            self.step_ended
        };
        let read = self
            .state
            .watched
            .as_ref()
            .and_then(|it| it.last_read_back.as_deref());
        read.filter(|read| read.began >= earliest)
            .ok_or_else(|| NotCollected("no read has succeeded at the end of the step".into()))
    }
}
