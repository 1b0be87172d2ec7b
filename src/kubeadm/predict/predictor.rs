//! Follows a join through kubeadm's and etcd's rules, to find how it will end.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::prediction::{JoinDuration, PredictedFailure, Prediction};
use super::rules::{self, Rule};
use super::unpredictable::Unpredictable;
use crate::event::upstream::etcd::{self, MIN_CONNECTION_AGE, Refusal};
use crate::event::upstream::kubeadm;
use crate::event::{ExistingMembership, JoinPreconditions};
use crate::kubeadm::version_rules::{HealthCheck, VersionRules};
use crate::workflow::Residue;

/// The longest that a join has its turn as the only learner, etcd's 5 s included: a little more than the waits in docs/results/parallel-joins.md.
const LONGEST_TURN: Duration = Duration::from_secs(15);
/// The shortest, without etcd's 5 s: a member that starts immediately.
const SHORTEST_TURN: Duration = Duration::from_secs(1);
/// kubeadm's tries after a promotion, and the time between them (`app/phases/etcd/local.go`).
const HEALTH_ATTEMPTS: u32 = 8;
const HEALTH_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// kubeadm's last try to add a member may begin just before its timeout, and lasts up to this long.
const MEMBER_ADD_ATTEMPT_TIME: Duration = Duration::from_secs(2);

/// Predicts how the joins of the control planes in `nodes` will end, by applying kubeadm's and etcd's rules to the cluster's state
/// `before` them.
///
/// The joins are first predicted one after the other. If all of them would succeed but they run in parallel, some may still time out,
/// because etcd takes only one learner at a time.
///
/// # Errors
/// If the rules of these versions are not known, or a fact that decides the result was not observed.
pub fn predict(nodes: Vec<String>, before: JoinPreconditions) -> Result<Prediction, Unpredictable> {
    let mut predictor = Predictor::for_versions(&before)?;
    check_joiners(&before)?;

    let must_queue = before.joiners > 1 && before.in_parallel;
    let mut prediction = predictor.predict_in_sequence(nodes, before)?;
    if must_queue && prediction.failure.is_none() {
        predictor.apply_learner_queue(&mut prediction);
    }

    // the prediction lists the rules that have decided it, as its reasons
    prediction.rules = predictor.applied_rules;
    prediction.rules.dedup();
    Ok(prediction)
}

/// Checks that the rules cover these joins. They do not if no node joins, or if several nodes join and one of them is
/// already a member of etcd.
fn check_joiners(before: &JoinPreconditions) -> Result<(), Unpredictable> {
    if before.joiners == 0 {
        return Err(Unpredictable::NoJoiner);
    }

    let is_any_joiner_a_member = before.membership != ExistingMembership::Nothing;
    if before.joiners > 1 && is_any_joiner_a_member {
        return Err(Unpredictable::JoinerIsMember { member: None });
    }
    Ok(())
}

/// How one join ends.
enum Outcome {
    Joins(JoinDuration),
    Fails(PredictedFailure),
}

/// Has the behaviour of the versions that run, and notes which rules decide.
struct Predictor {
    health_check: HealthCheck,
    etcd: etcd::EtcdRules,
    applied_rules: Vec<&'static Rule>,
}

impl Predictor {
    /// Looks up how the cluster's versions of kubeadm and etcd behave.
    ///
    /// # Errors
    /// For kubeadm before 1.33 and etcd before 3.5, whose joins follow other rules.
    fn for_versions(before: &JoinPreconditions) -> Result<Self, Unpredictable> {
        let kubeadm_rules = VersionRules::for_version(&before.kubeadm_version)?;
        if !kubeadm_rules.has_etcd_join_phase() {
            return Err(Unpredictable::KubeadmTooOld(before.kubeadm_version.clone()));
        }

        let etcd_rules = etcd::EtcdRules::for_version(&before.etcd_version)?;
        // since etcd 3.5, listing the members needs a quorum
        if !etcd_rules.member_list_needs_quorum() {
            return Err(Unpredictable::EtcdTooOld(before.etcd_version.clone()));
        }

        Ok(Self {
            health_check: kubeadm_rules.etcd_health_check(),
            etcd: etcd_rules,
            applied_rules: Vec::new(),
        })
    }

    /// Records that these rules have decided the prediction, which lists them as its reasons.
    fn cite_rules(&mut self, rules: &'static [Rule]) {
        self.applied_rules.extend(rules);
    }

    /// Predicts the joins as if they ran one after the other, until the first one fails. Each successful join adds a voter to the cluster
    /// that the next one meets. The caller fills in the prediction's `rules`.
    fn predict_in_sequence(
        &mut self,
        nodes: Vec<String>,
        before: JoinPreconditions,
    ) -> Result<Prediction, Unpredictable> {
        let mut before_next_join = before.clone();
        let mut success_durations = Vec::new();
        let mut first_failure = None;
        for _ in 0..before.joiners {
            match self.predict_one_join(&before_next_join)? {
                Outcome::Joins(duration) => {
                    success_durations.push(duration);
                    before_next_join.voters += 1;
                }
                Outcome::Fails(failure) => {
                    first_failure = Some(failure);
                    break;
                }
            }
        }

        // in sequence, the lowest and the highest possible number of successes are the same
        let success_count = success_durations.len();
        Ok(Prediction {
            nodes,
            before,
            successes: success_count..=success_count,
            took: range_covering_all(success_durations),
            failure: first_failure,
            rules: Vec::new(),
        })
    }

    /// Predicts one join in two parts: up to the point where the node's member is in etcd's list, and then how that
    /// member starts.
    fn predict_one_join(&mut self, before: &JoinPreconditions) -> Result<Outcome, Unpredictable> {
        match self.predict_until_member_added(before) {
            Ok(health_check_time) => self.predict_member_start(before, health_check_time),
            Err(failure) => Ok(Outcome::Fails(failure)),
        }
    }

    /// Predicts the rest of a join, once the node's member is in etcd's list.
    ///
    /// A `Wiped` member has run before, and has lost its data. A leader that it has followed still counts on its old
    /// log, which makes the member crash at each start.
    fn predict_member_start(
        &mut self,
        before: &JoinPreconditions,
        health_check_time: Duration,
    ) -> Result<Outcome, Unpredictable> {
        let ExistingMembership::Wiped {
            is_learner,
            followed_leader,
            in_sync,
        } = before.membership
        else {
            return Ok(self.predict_new_member(before, health_check_time));
        };

        let has_followed_current_leader = followed_leader.ok_or(Unpredictable::UnknownOldLeader)?;
        if !has_followed_current_leader {
            // this leader knows nothing of the old log, so the member starts normally
            self.cite_rules(&[rules::NEW_LEADER_SENDS_WHOLE_LOG]);
            return Ok(Outcome::Joins(JoinDuration::with_waits(health_check_time)));
        }

        if is_learner {
            let was_in_sync = in_sync.ok_or(Unpredictable::UnknownOldProgress)?;
            Ok(self.predict_crashing_learner(before, was_in_sync, health_check_time))
        } else {
            let failure = self.predict_crashing_voter(before, health_check_time);
            Ok(Outcome::Fails(failure))
        }
    }

    /// Predicts the first part of a join: discovery, kubeadm's `check-etcd`, and adding the member to etcd.
    ///
    /// Returns how long `check-etcd` waits for voters that are down, or as the error how the join fails in this part.
    fn predict_until_member_added(
        &mut self,
        before: &JoinPreconditions,
    ) -> Result<Duration, PredictedFailure> {
        // without a quorum no API server answers, so discovery runs into its timeout
        if voters_up(before) < etcd::quorum(before.voters) {
            self.cite_rules(&[rules::JOIN_NEEDS_QUORUM]);
            let waits = before.timeouts.discovery;
            return Err(PredictedFailure::with_error(kubeadm::NO_API_SERVER, waits));
        }

        let health_check_time = self.predict_health_check(before)?;

        // kubeadm retries a refused `MemberAdd` until its timeout, and leaves no member behind
        if let Some(refusal) = self.predict_member_add_refusal(before) {
            let waits = health_check_time + before.timeouts.etcd_api_call;
            let failure = PredictedFailure::with_error(refusal.message_part(), waits);
            return Err(failure.leaving_in_etcd(Residue::None));
        }
        Ok(health_check_time)
    }

    /// Predicts kubeadm's `check-etcd` phase. Returns how long it waits for voters that are down, or as the error how
    /// it fails.
    ///
    /// It asks the voters one after the other, and each one that is down costs a whole `etcdAPICall` timeout.
    fn predict_health_check(
        &mut self,
        before: &JoinPreconditions,
    ) -> Result<Duration, PredictedFailure> {
        let wait_for_one = before.timeouts.etcd_api_call;
        let wait_for_all = repeat_duration(wait_for_one, before.down_voters);

        match self.health_check {
            // older versions of kubeadm need each voter, and give up at the first one that is down
            HealthCheck::Each if before.down_voters > 0 => {
                self.cite_rules(&[rules::EACH_VOTER_MUST_ANSWER]);
                Err(failed_health_check(before, wait_for_one))
            }
            // newer versions only need a healthy majority, but an alarm makes every voter unhealthy
            HealthCheck::Majority if before.has_nospace_alarm => {
                self.cite_rules(&[
                    rules::MAJORITY_MUST_BE_HEALTHY,
                    rules::ALARM_MAKES_ALL_UNHEALTHY,
                ]);
                Err(failed_health_check(before, wait_for_all))
            }
            HealthCheck::Majority if before.down_voters > 0 => {
                self.cite_rules(&[
                    rules::MAJORITY_MUST_BE_HEALTHY,
                    rules::DOWN_VOTER_COSTS_A_TIMEOUT,
                ]);
                Ok(wait_for_all)
            }
            _ => Ok(Duration::ZERO),
        }
    }

    /// Predicts why etcd will refuse to add the joining node as a learner. Returns `None` if there will be no refusal.
    fn predict_member_add_refusal(&mut self, before: &JoinPreconditions) -> Option<Refusal> {
        let is_already_member = before.membership != ExistingMembership::Nothing;
        if is_already_member {
            self.cite_rules(&[rules::EXISTING_MEMBER_IS_REUSED]);
            return None;
        }
        if voters_up(before) < self.etcd.connections_needed(before.voters) {
            self.cite_rules(&[rules::VOTERS_MUST_BE_CONNECTED]);
            return Some(Refusal::UnhealthyCluster);
        }
        // stale learners are those that failed joins of other nodes have left behind
        if before.stale_learners >= before.max_learners {
            self.cite_rules(&[rules::LEARNER_LIMIT]);
            return Some(Refusal::TooManyLearners);
        }
        None
    }

    /// Predicts the rest of a join whose etcd member starts for the first time. `health_check_time` is how long one health check waits for
    /// voters that are down.
    ///
    /// With a NOSPACE alarm etcd takes no writes, so the member is promoted, but the kubelet never gets its certificate.
    fn predict_new_member(
        &mut self,
        before: &JoinPreconditions,
        health_check_time: Duration,
    ) -> Outcome {
        if before.has_nospace_alarm {
            self.cite_rules(&[rules::KUBELET_NEEDS_LOCAL_API_SERVER]);
            let waits = before.timeouts.tls_bootstrap;
            let failure = PredictedFailure::with_error(kubeadm::NO_CERTIFICATE, waits);
            return Outcome::Fails(failure.leaving_in_etcd(Residue::Voter));
        }

        // kubeadm checks the health twice: before it adds the member, and after the promotion
        Outcome::Joins(JoinDuration::with_waits(health_check_time * 2))
    }

    /// Predicts the rest of a join whose old learner crashes at each start, because it has lost the log that the leader remembers.
    /// `health_check_time` is how long kubeadm has already waited in `check-etcd`.
    ///
    /// etcd decides on the promotion by the leader's memory alone. If the learner was behind, it is never promoted. If it was in sync, it
    /// is promoted although it does not run, and becomes a crashing voter.
    fn predict_crashing_learner(
        &mut self,
        before: &JoinPreconditions,
        was_in_sync: bool,
        health_check_time: Duration,
    ) -> Outcome {
        if !was_in_sync {
            self.cite_rules(&[
                rules::LEADER_REMEMBERS_LOST_LOG,
                rules::PROMOTION_TRUSTS_LEADERS_MEMORY,
            ]);
            // kubeadm retries the promotion until its timeout
            let waits = health_check_time + before.timeouts.etcd_api_call;
            let failure = PredictedFailure::with_error(Refusal::NotInSync.message_part(), waits);
            return Outcome::Fails(failure.leaving_in_etcd(Residue::NamedLearner));
        }
        if before.voters > 1 {
            self.cite_rules(&[rules::PROMOTION_TRUSTS_LEADERS_MEMORY]);
            return Outcome::Fails(self.predict_crashing_voter(before, health_check_time));
        }

        Outcome::Joins(self.predict_recovery_with_single_voter(before, health_check_time))
    }

    /// Predicts how long a join takes if etcd has a single voter, and promotes a learner that crashes at each start.
    ///
    /// With one of two voters down, the leader loses its quorum and steps down. As a new leader it sends the whole log,
    /// which ends the crashes. kubeadm retries its health check in the meantime, so the join succeeds.
    fn predict_recovery_with_single_voter(
        &mut self,
        before: &JoinPreconditions,
        health_check_time: Duration,
    ) -> JoinDuration {
        self.cite_rules(&[
            rules::LEADER_REMEMBERS_LOST_LOG,
            rules::PROMOTION_TRUSTS_LEADERS_MEMORY,
            rules::NEW_LEADER_SENDS_WHOLE_LOG,
        ]);

        let longest_attempt = before.timeouts.etcd_api_call + HEALTH_RETRY_INTERVAL;
        let mut duration = JoinDuration::with_waits(health_check_time);
        duration.max += longest_attempt * HEALTH_ATTEMPTS;
        duration
    }

    /// Predicts how a join fails whose voter crashes at each start, because it has lost the log that the leader remembers.
    /// `health_check_time` is how long one health check waits for voters that are down.
    fn predict_crashing_voter(
        &mut self,
        before: &JoinPreconditions,
        health_check_time: Duration,
    ) -> PredictedFailure {
        self.cite_rules(&[rules::LEADER_REMEMBERS_LOST_LOG]);

        let failure = match self.health_check {
            // This kubeadm requires each voter to be healthy, so each attempt of its health check after the promotion times out.
            HealthCheck::Each => {
                self.cite_rules(&[rules::EACH_VOTER_MUST_ANSWER]);
                let attempts_time = before.timeouts.etcd_api_call * HEALTH_ATTEMPTS;
                let pauses_time = HEALTH_RETRY_INTERVAL * (HEALTH_ATTEMPTS - 1);
                PredictedFailure::with_error(kubeadm::ETCD_UNAVAILABLE, attempts_time + pauses_time)
            }
            // This one only requires a majority, and goes on. But the kubelet gets no certificate from the node's own API server.
            HealthCheck::Majority => {
                self.cite_rules(&[rules::KUBELET_NEEDS_LOCAL_API_SERVER]);
                let waits = health_check_time + before.timeouts.tls_bootstrap;
                PredictedFailure::with_error(kubeadm::NO_CERTIFICATE, waits)
            }
        };
        failure.leaving_in_etcd(Residue::Voter)
    }

    /// Adjusts the prediction for joins that run in parallel, and that would all succeed one after the other.
    ///
    /// etcd takes one learner at a time, so the joins queue. Each retries `MemberAdd` until kubeadm's `etcdAPICall` timeout, and those whose
    /// turn comes later fail with etcd's last refusal.
    fn apply_learner_queue(&mut self, prediction: &mut Prediction) {
        let call_timeout = prediction.before.timeouts.etcd_api_call;
        prediction.successes = self.count_turns_in_time(&prediction.before);
        // a join that succeeds may have queued for almost the whole timeout
        prediction.took.max += call_timeout;

        // `successes` ranges from the fewest to the most joins that may get their turn
        let certain_successes = *prediction.successes.start();
        if certain_successes < prediction.before.joiners {
            self.cite_rules(&[rules::LEARNERS_QUEUE]);
            prediction.failure = Some(timed_out_in_queue(call_timeout));
        }
    }

    /// How many parallel joins get their turn as etcd's only learner before kubeadm's `etcdAPICall` timeout, at least
    /// and at most. Each join waits for the turns of all joins before it.
    fn count_turns_in_time(&self, before: &JoinPreconditions) -> RangeInclusive<usize> {
        count_joins_with_longest_turns(before)..=self.count_joins_with_shortest_turns(before)
    }

    /// How many parallel joins can add their learner before kubeadm's timeout, at best. etcd takes one learner at a
    /// time, so each join waits for the turns of all earlier ones.
    fn count_joins_with_shortest_turns(&self, before: &JoinPreconditions) -> usize {
        // kubeadm's last attempt may begin just before the timeout, and still succeed
        let max_wait = before.timeouts.etcd_api_call + MEMBER_ADD_ATTEMPT_TIME;

        let mut wait = Duration::ZERO;
        for earlier_joins in 1..before.joiners {
            // each earlier join has added a voter
            wait += self.shortest_turn(before.voters + earlier_joins);
            if wait > max_wait {
                return earlier_joins;
            }
        }
        before.joiners
    }

    /// Returns the shortest time between the additions of two learners, if the cluster has this many voters when the
    /// second one is added.
    ///
    /// If etcd requires connections to all voters, the connection to the newest voter must first become 5 s old.
    fn shortest_turn(&self, voters: usize) -> Duration {
        if self.etcd.connections_needed(voters) == voters {
            MIN_CONNECTION_AGE
        } else {
            SHORTEST_TURN
        }
    }
}

/// Returns the smallest range of time that contains all of these ranges. For an empty list, returns the duration of a
/// join in which kubeadm never waits.
fn range_covering_all(durations: Vec<JoinDuration>) -> JoinDuration {
    let union = durations.into_iter().reduce(JoinDuration::union);
    union.unwrap_or(JoinDuration::with_waits(Duration::ZERO))
}

/// How many parallel joins get their turn in time if each turn takes [`LONGEST_TURN`].
fn count_joins_with_longest_turns(before: &JoinPreconditions) -> usize {
    for earlier_joins in 1..before.joiners {
        let wait = repeat_duration(LONGEST_TURN, earlier_joins);
        if wait > before.timeouts.etcd_api_call {
            return earlier_joins;
        }
    }
    before.joiners
}

fn repeat_duration(duration: Duration, times: usize) -> Duration {
    duration * u32::try_from(times).unwrap_or(u32::MAX)
}

fn voters_up(before: &JoinPreconditions) -> usize {
    before.voters.saturating_sub(before.down_voters)
}

/// The failure of a join in kubeadm's `check-etcd`, after it has waited for this long. It leaves etcd's member list as it was.
fn failed_health_check(before: &JoinPreconditions, waits: Duration) -> PredictedFailure {
    PredictedFailure::with_error(kubeadm::ETCD_UNHEALTHY, waits)
        .leaving_in_etcd(unchanged_residue(before.membership))
}

/// The failure of a join that has retried `MemberAdd` for the whole of `call_timeout`, while other joins had their turns.
///
/// kubeadm reports etcd's last refusal: either another learner exists, or the previous learner was promoted too
/// recently. No member is left in etcd.
fn timed_out_in_queue(call_timeout: Duration) -> PredictedFailure {
    PredictedFailure {
        texts: vec![
            Refusal::TooManyLearners.message_part(),
            Refusal::UnhealthyCluster.message_part(),
        ],
        residue: Some(Residue::None),
        took: JoinDuration::with_waits(call_timeout),
    }
}

/// What etcd's member list has for a node after a join that has failed without changing the list: the same entry as
/// before.
fn unchanged_residue(membership: ExistingMembership) -> Residue {
    match membership {
        ExistingMembership::Nothing => Residue::None,
        // a member only gets its name in the list when it starts
        ExistingMembership::Unstarted => Residue::UnnamedLearner,
        ExistingMembership::Wiped {
            is_learner: true, ..
        } => Residue::NamedLearner,
        ExistingMembership::Wiped {
            is_learner: false, ..
        } => Residue::Voter,
    }
}
