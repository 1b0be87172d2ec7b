//! No member and no API server answers a read or a consistent list with a state from before an acknowledged write.
//!
//! Upstream: kubernetes/kubernetes#118501.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::{
    IfWatched, InvariantInfo, Need, OnViolation, Policy, Rule, RuleContext, RuleResult, Violation,
};
use joinder_model::event::{CallKind, CallOutcome, Event, EventRecord, FindingKind, Harm, Server};
use joinder_model::state::{ClusterState, StaleRead};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a read or a consistent list has each write that was acknowledged before it began, and no object whose deletion was",
    evidence: "the values and revisions that joinder's clients read from each voter and through the endpoint, and a list from each API server once a second",
    tolerance: "writes whose loss is intended; a server that does not respond is left to the other invariants",
    inconclusive_if: "no read succeeded, the API answered reads but no list, or the reader of a voter or of its API server was silent",
    advice: "if etcd has gone back to older data, restart the API servers, and restore with `--bump-revision` and `--mark-compacted`",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::FinishTasks,
    needs: &[Need::OneCluster, Need::Clients],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: false,
};

/// Wrong answers with shorter pauses have one cause. Right ones may come in between, for example for other keys, but many of
/// them end the episode of an earlier task.
const EPISODE_PAUSE: Duration = Duration::from_secs(5);

/// After a loss of writes, a stale server seems right until new ones contradict it. So this many answers prove nothing then.
const UNPROVEN_ANSWERS: usize = 6;

#[derive(Default)]
pub(super) struct FreshReads {
    /// By server and node: the times of its last right answers.
    right_answers: BTreeMap<(Server, String), VecDeque<Stamp>>,
    /// By server and node: the last one.
    episodes: BTreeMap<(Server, String), Episode>,
    last_task_start: Stamp,
    read_count: u64,
    list_count: u64,
    /// The node and the error.
    last_failed_list: Option<(String, String)>,
}

/// Wrong answers of one server in close succession.
struct Episode {
    first: StaleRead,
    /// The last that has certainly been right.
    last_right_answer: Stamp,
    last_wrong_answer: Stamp,
    count: u64,
}

impl Rule for FreshReads {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let state = context.state;
        match &record.event {
            _ if state.split.is_some() => {}
            Event::ClientCallFinished { call }
                if call.kind == CallKind::Read && call.outcome == CallOutcome::Ok =>
            {
                self.read_count += 1;
                self.check_answer(call.server(), &call.node, record.seq, context)?;
            }
            Event::TaskStarted { .. } => self.last_task_start = record.time,
            Event::Listed { list } => {
                if let Err(error) = &list.result {
                    self.last_failed_list = Some((list.node.clone(), error.clone()));
                } else {
                    self.list_count += 1;
                    self.check_answer(Server::ApiServer, &list.node, record.seq, context)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let state = context.state;
        if self.read_count == 0 {
            return context.result_without_clients("no client's read succeeded");
        }
        // Old records have no lists.
        let silent_lister = || {
            state
                .find_silent_lister()
                .filter(|_| !state.client_history.lacks_watchers)
        };
        let silent_reader = state.find_silent_client(CallKind::Read, state.whole_case());
        if let Some(silence) = silent_reader.or_else(silent_lister) {
            return RuleResult::Inconclusive(silence.describe(state));
        }
        if let Some(reason) = self.describe_lack_of_lists() {
            return RuleResult::Inconclusive(reason);
        }

        let (reads, lists) = (self.read_count, self.list_count);
        RuleResult::held(
            format!("none of {reads} reads and {lists} lists was stale"),
            [],
        )
    }
}

impl FreshReads {
    /// An API that answers nothing is left to the other invariants, but they do not notice one that only fails to list.
    fn describe_lack_of_lists(&self) -> Option<String> {
        let (node, error) = self.last_failed_list.as_ref()?;
        let mut servers = self.right_answers.keys();
        let has_api_answered = servers.any(|(server, _)| *server == Server::ApiServer);
        (has_api_answered && self.list_count == 0)
            .then(|| format!("the API answered reads, but no list succeeded; {node}: {error}"))
    }

    /// Each wrong answer reports its episode as it is so far.
    fn check_answer(
        &mut self,
        server: Server,
        node: &str,
        seq: u64,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let (state, place) = (context.state, (server, node.to_owned()));
        let right_answers = self.right_answers.entry(place.clone()).or_default();
        let Some(read) = state.client_history.reads.stale_read_in(seq) else {
            right_answers.truncate(UNPROVEN_ANSWERS);
            right_answers.push_front(state.now);
            return Ok(());
        };
        if state.is_write_discarded(&read.missed.node, read.missed.ended) {
            return Ok(());
        }

        let pause = state.extend_for_slow_machine(EPISODE_PAUSE);
        let right_since = right_answers.get(UNPROVEN_ANSWERS).copied();
        let task_start = self.last_task_start;
        self.episodes.retain(|other, episode| {
            let last_wrong = episode.last_wrong_answer;
            let has_recovered = last_wrong < task_start && Some(last_wrong) < right_since;
            *other != place || (read.ended.since(last_wrong) <= pause && !has_recovered)
        });
        let last_right_answer = find_last_proven(right_answers, state).unwrap_or(read.ended);
        let episode = self.episodes.entry(place).or_insert_with(|| Episode {
            first: read.clone(),
            last_right_answer: last_right_answer.min(read.ended),
            last_wrong_answer: read.ended,
            count: 0,
        });
        episode.last_wrong_answer = read.ended;
        episode.count += 1;
        Err(episode.to_violation(context))
    }
}

/// Takes the times of a server's right answers, the newest first.
fn find_last_proven(right_answers: &VecDeque<Stamp>, state: &ClusterState) -> Option<Stamp> {
    let (newest, oldest) = (*right_answers.front()?, *right_answers.back()?);
    let loss = state.client_history.reads.last_restart();
    let recent_loss = loss.filter(|loss| oldest <= *loss);
    Some(recent_loss.map_or(newest, |loss| loss.min(newest)))
}

impl Episode {
    fn to_violation(&self, context: &RuleContext) -> Violation {
        let (read, state) = (&self.first, context.state);
        let headline = format!("{} returned stale data", read.server.on_node(&read.node));
        let mut details = format!("at {}, {}", state.format_time(read.ended), read.description);
        if self.count > 1 {
            let until = state.format_time(self.last_wrong_answer);
            details = format!("{details}; {} answers until {until} were wrong", self.count);
        }

        Violation::new(
            format!("{headline}: {details}"),
            [read.missed.seq, read.seq],
            TimeRange::new(self.last_right_answer, read.ended),
        )
        .involving(Some(&read.node).filter(|node| !node.is_empty()))
        .showing(Harm::StaleReads)
        .kept_open()
        .with_sentence(format!("{headline}\n{details}"))
        .possibly_intended(context)
    }
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::client_fixture::ENDPOINT;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::{Event, Verdict};

    /// etcd's register has 2, the API's has 12, and of the markers only 2 exists. The revision is 106.
    fn written() -> EventFixture {
        EventFixture::new(3)
            .writes(1, 1, 100)
            .writes(ENDPOINT, 11, 101)
            .creates_marker(1, 102)
            .creates_marker(2, 103)
            .deletes_marker(1)
            .writes(ENDPOINT, 12, 105)
            .writes(1, 2, 106)
            .reads(2, 2, 106)
    }

    #[track_caller]
    fn assert_judged(events: EventFixture, verdict: Verdict, texts: &[&str]) {
        let judged = events.judge(Invariant::FreshReads);
        assert_eq!(judged.0, verdict, "{}", judged.1);
        for text in texts {
            assert!(judged.1.contains(text), "{}", judged.1);
        }
    }

    #[test]
    fn fresh_answers_and_failed_lists_hold() {
        let events = written()
            .lists(2, 106, 12, &[2])
            .ends_list(3, Err("503".into()))
            // The writes of 13 and of marker 3 are not reported yet.
            .lists(2, 110, 13, &[3]);

        assert_judged(events, Verdict::Pass, &["none of 1 reads and 2 lists"]);
    }

    #[test]
    fn an_api_that_answers_reads_but_no_list_proves_nothing_about_lists() {
        let fails_to_list = || written().ends_list(3, Err("504 Timeout".into()));
        assert_judged(fails_to_list(), Verdict::Pass, &["0 lists"]);

        let answers_read = fails_to_list().reads(ENDPOINT, 12, 105);
        let texts = ["no list succeeded", "cp-3: 504 Timeout"];
        assert_judged(answers_read, Verdict::Inconclusive, &texts);
    }

    #[test]
    fn each_wrong_list_names_its_server_and_what_is_wrong() {
        for (revision, value, markers, text) in [
            (
                106,
                12,
                &[1, 2][..],
                "has marker 1, a ConfigMap that was deleted",
            ),
            (106, 12, &[], "lacks marker 2"),
            (106, 11, &[2], "has 11 in joinder's ConfigMap, although 12"),
            (
                104,
                12,
                &[2],
                "has revision 104, although an earlier answer had revision 105",
            ),
        ] {
            let events = written().lists(3, revision, value, markers);
            let headline = "the API server of cp-3 returned stale data";
            assert_judged(events, Verdict::Fail, &[headline, text]);
        }
    }

    #[test]
    fn a_wrong_read_names_its_member() {
        let old_value = written().reads(3, 1, 106).reads(3, 1, 106);
        let texts = ["etcd on cp-3 returned stale data", "2 answers until"];
        assert_judged(old_value, Verdict::Fail, &texts);

        let old_revision = written().reads(3, 2, 105);
        assert_judged(old_revision, Verdict::Fail, &["at revision 105"]);
    }

    #[test]
    fn a_server_with_a_name_comes_before_the_endpoint() {
        let events = written().reads(ENDPOINT, 11, 101).lists(3, 106, 11, &[2]);
        assert_judged(events, Verdict::Fail, &["the API server of cp-3"]);
    }

    #[test]
    fn after_an_intended_loss_the_old_state_is_right() {
        let sees_old_state = |events: EventFixture| events.reads(2, 1, 102).lists(2, 102, 11, &[1]);

        let by_task = written().loses_writes_on_purpose(sees_old_state);
        assert_judged(sees_old_state(by_task), Verdict::Pass, &[]);
        let by_restore = written().publish(Event::Restored {});
        assert_judged(sees_old_state(by_restore), Verdict::Pass, &[]);
        assert_judged(sees_old_state(written()), Verdict::Fail, &[]);
    }

    #[test]
    fn an_intended_loss_excuses_no_stale_cache() {
        let restored = || written().loses_writes_on_purpose(|events| events);

        let keeps_value = restored().writes(ENDPOINT, 13, 103).lists(1, 106, 12, &[2]);
        assert_judged(keeps_value, Verdict::Fail, &["has 12"]);
        let keeps_marker = restored().deletes_marker(2).lists(1, 106, 12, &[2]);
        assert_judged(keeps_marker, Verdict::Fail, &["has marker 2"]);
    }
}
