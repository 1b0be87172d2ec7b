//! Follows a join through kubeadm's and etcd's rules, to find how it will end.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::prediction::{JoinDuration, PredictedFailure, Prediction};
use super::rules::{self, Rule};
use super::unpredictable::Unpredictable;
use crate::kubeadm::version_rules::{HealthCheck, VersionRules};
use joinder_model::event::upstream::etcd::{self, MIN_CONNECTION_AGE, Refusal};
use joinder_model::event::upstream::kubeadm;
use joinder_model::event::{ExistingMembership, JoinPreconditions};
use joinder_model::workflow::Residue;

/// The longest that a join has its turn as the only learner, etcd's 5 s included: a little more than the waits in docs/results/parallel-joins.md.
const LONGEST_TURN: Duration = Duration::from_secs(15);
/// The shortest, without etcd's 5 s: a member that starts immediately.
const SHORTEST_TURN: Duration = Duration::from_secs(1);
/// kubeadm's tries after a promotion, and the time between them (`app/phases/etcd/local.go`).
const HEALTH_ATTEMPTS: u32 = 8;
const HEALTH_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// kubeadm's last try to add a member may begin just before its timeout, and lasts up to this long.
const MEMBER_ADD_ATTEMPT_TIME: Duration = Duration::from_secs(2);

/// Predicts how the joins of the control planes in `nodes` will end, by applying kubeadm's and etcd's rules to the
/// cluster's state before the joins.
///
/// The joins are first predicted one after the other. If all of them would succeed but they run in parallel, some may
/// still time out, because etcd takes only one learner at a time.
///
/// # Errors
/// If the rules of these versions are not known, or a fact that decides the result was not observed.
pub fn predict(
    nodes: Vec<String>,
    preconditions: JoinPreconditions,
) -> Result<Prediction, Unpredictable> {
    let mut predictor = Predictor::for_versions(&preconditions)?;
    check_joiners(&preconditions)?;

    let must_queue = preconditions.joiners > 1 && preconditions.in_parallel;
    let mut prediction = predictor.predict_in_sequence(nodes, preconditions)?;
    if must_queue && prediction.failure.is_none() {
        predictor.apply_learner_queue(&mut prediction);
    }

    // the prediction lists the rules that have decided it, as its reasons
    prediction.rules = predictor.applied_rules;
    prediction.rules.dedup();
    Ok(prediction)
}

/// Checks that these joins can be predicted: at least one node must join, and a node that is already a member of etcd
/// must join alone.
fn check_joiners(preconditions: &JoinPreconditions) -> Result<(), Unpredictable> {
    if preconditions.joiners == 0 {
        return Err(Unpredictable::NoJoiner);
    }

    let is_any_joiner_a_member = preconditions.membership != ExistingMembership::Nothing;
    if preconditions.joiners > 1 && is_any_joiner_a_member {
        // the preconditions do not say which member it is
        return Err(Unpredictable::JoinerIsMember { member: None });
    }
    Ok(())
}

/// How one join ends.
enum PredictedOutcome {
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
    fn for_versions(preconditions: &JoinPreconditions) -> Result<Self, Unpredictable> {
        let kubeadm_rules = VersionRules::for_version(&preconditions.kubeadm_version)?;
        // the phase `etcd-join` came with kubeadm 1.33
        if !kubeadm_rules.has_etcd_join_phase() {
            return Err(Unpredictable::KubeadmTooOld(
                preconditions.kubeadm_version.clone(),
            ));
        }

        let etcd_rules = etcd::EtcdRules::for_version(&preconditions.etcd_version)?;
        // since etcd 3.5, listing the members needs a quorum
        if !etcd_rules.member_list_needs_quorum() {
            return Err(Unpredictable::EtcdTooOld(
                preconditions.etcd_version.clone(),
            ));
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
        preconditions: JoinPreconditions,
    ) -> Result<Prediction, Unpredictable> {
        let mut before_next_join = preconditions.clone();
        let mut success_durations = Vec::new();
        let mut first_failure = None;
        for _ in 0..preconditions.joiners {
            match self.predict_one_join(&before_next_join)? {
                PredictedOutcome::Joins(duration) => {
                    success_durations.push(duration);
                    before_next_join.voters += 1;
                }
                PredictedOutcome::Fails(failure) => {
                    first_failure = Some(failure);
                    break;
                }
            }
        }

        // in sequence, the lowest and the highest possible number of successes are the same
        let success_count = success_durations.len();
        Ok(Prediction {
            nodes,
            before: preconditions,
            successes: success_count..=success_count,
            took: range_covering_all(success_durations),
            failure: first_failure,
            rules: Vec::new(),
        })
    }

    /// Predicts one join in two parts: up to the point where the node's member is in etcd's list, and then how that
    /// member starts.
    fn predict_one_join(
        &mut self,
        preconditions: &JoinPreconditions,
    ) -> Result<PredictedOutcome, Unpredictable> {
        match self.predict_until_member_added(preconditions) {
            Ok(health_check_time) => self.predict_member_start(preconditions, health_check_time),
            Err(failure) => Ok(PredictedOutcome::Fails(failure)),
        }
    }

    /// Predicts the rest of a join, once the node's member is in etcd's list. The member is either new, or has run
    /// before and lost its data (`Wiped`).
    fn predict_member_start(
        &mut self,
        preconditions: &JoinPreconditions,
        health_check_time: Duration,
    ) -> Result<PredictedOutcome, Unpredictable> {
        let ExistingMembership::Wiped {
            is_learner,
            followed_leader,
            in_sync,
        } = preconditions.membership
        else {
            return Ok(self.predict_new_member(preconditions, health_check_time));
        };

        let has_followed_current_leader = followed_leader.ok_or(Unpredictable::UnknownOldLeader)?;
        if !has_followed_current_leader {
            // this leader knows nothing of the old log, so the member starts normally
            self.cite_rules(&[rules::NEW_LEADER_SENDS_WHOLE_LOG]);
            return Ok(PredictedOutcome::Joins(JoinDuration::with_waits(
                health_check_time,
            )));
        }

        // This leader assumes that the member still has its old log, which makes the member crash at each start.
        if is_learner {
            let was_in_sync = in_sync.ok_or(Unpredictable::UnknownOldProgress)?;
            Ok(self.predict_crashing_learner(preconditions, was_in_sync, health_check_time))
        } else {
            let failure = self.predict_crashing_voter(preconditions, health_check_time);
            Ok(PredictedOutcome::Fails(failure))
        }
    }

    /// Predicts the first part of a join: discovery, kubeadm's `check-etcd`, and adding the member to etcd.
    ///
    /// Returns how long `check-etcd` waits for voters that are down, or as the error how the join fails in this part.
    fn predict_until_member_added(
        &mut self,
        preconditions: &JoinPreconditions,
    ) -> Result<Duration, PredictedFailure> {
        // without a quorum no API server answers, so discovery runs into its timeout
        if voters_up(preconditions) < etcd::quorum(preconditions.voters) {
            self.cite_rules(&[rules::JOIN_NEEDS_QUORUM]);
            // what is left in etcd stays unknown, because the member list cannot be read either
            let waits = preconditions.timeouts.discovery;
            return Err(PredictedFailure::with_error(kubeadm::NO_API_SERVER, waits));
        }

        let health_check_time = self.predict_check_etcd_phase(preconditions)?;

        // kubeadm retries a refused `MemberAdd` until its timeout, and leaves no member behind
        if let Some(refusal) = self.predict_member_add_refusal(preconditions) {
            let waits = health_check_time + preconditions.timeouts.etcd_api_call;
            let failure = PredictedFailure::with_error(refusal.message_part(), waits);
            return Err(failure.leaving_in_etcd(Residue::None));
        }
        Ok(health_check_time)
    }

    /// Predicts kubeadm's `check-etcd` phase. Returns how long it waits for voters that are down, or as the error how
    /// it fails.
    ///
    /// It asks the voters one after the other, and each one that is down costs a whole `etcdAPICall` timeout.
    fn predict_check_etcd_phase(
        &mut self,
        preconditions: &JoinPreconditions,
    ) -> Result<Duration, PredictedFailure> {
        let wait_for_one = preconditions.timeouts.etcd_api_call;
        let wait_for_all = repeat_duration(wait_for_one, preconditions.down_voters);

        match self.health_check {
            // older versions of kubeadm need each voter, and give up at the first one that is down
            HealthCheck::Each if preconditions.down_voters > 0 => {
                self.cite_rules(&[rules::EACH_VOTER_MUST_ANSWER]);
                Err(failed_health_check(preconditions, wait_for_one))
            }
            // newer versions only need a healthy majority, but an alarm makes every voter unhealthy
            HealthCheck::Majority if preconditions.has_nospace_alarm => {
                self.cite_rules(&[
                    rules::MAJORITY_MUST_BE_HEALTHY,
                    rules::ALARM_MAKES_ALL_UNHEALTHY,
                ]);
                Err(failed_health_check(preconditions, wait_for_all))
            }
            HealthCheck::Majority if preconditions.down_voters > 0 => {
                self.cite_rules(&[
                    rules::MAJORITY_MUST_BE_HEALTHY,
                    rules::DOWN_VOTER_COSTS_A_TIMEOUT,
                ]);
                Ok(wait_for_all)
            }
            // no voter is down, and either there is no alarm or this older kubeadm ignores it
            HealthCheck::Each | HealthCheck::Majority => Ok(Duration::ZERO),
        }
    }

    /// Predicts why etcd will refuse to add the joining node as a learner. Returns `None` if there will be no refusal.
    fn predict_member_add_refusal(&mut self, preconditions: &JoinPreconditions) -> Option<Refusal> {
        let is_already_member = preconditions.membership != ExistingMembership::Nothing;
        if is_already_member {
            // kubeadm takes over the existing member, and adds no new one
            self.cite_rules(&[rules::EXISTING_MEMBER_IS_REUSED]);
            return None;
        }
        // etcd only adds a member while enough voters are connected: all of them, or a quorum in newer versions
        if voters_up(preconditions) < self.etcd.connections_needed(preconditions.voters) {
            self.cite_rules(&[rules::VOTERS_MUST_BE_CONNECTED]);
            return Some(Refusal::UnhealthyCluster);
        }
        // stale learners are those that failed joins of other nodes have left behind
        if preconditions.stale_learners >= preconditions.max_learners {
            self.cite_rules(&[rules::LEARNER_LIMIT]);
            return Some(Refusal::TooManyLearners);
        }
        None
    }

    /// Predicts the rest of a join whose etcd member starts for the first time. `health_check_time` is how long one
    /// health check waits for voters that are down.
    fn predict_new_member(
        &mut self,
        preconditions: &JoinPreconditions,
        health_check_time: Duration,
    ) -> PredictedOutcome {
        // A full etcd (NOSPACE) still promotes the member, but takes no writes. The node's API server then cannot store
        // the kubelet's request for a certificate, and kubeadm waits for that certificate until its timeout.
        if preconditions.has_nospace_alarm {
            self.cite_rules(&[rules::KUBELET_NEEDS_LOCAL_API_SERVER]);
            let waits = preconditions.timeouts.tls_bootstrap;
            let failure = PredictedFailure::with_error(kubeadm::NO_CERTIFICATE, waits);
            return PredictedOutcome::Fails(failure.leaving_in_etcd(Residue::Voter));
        }

        // kubeadm checks the health twice: before it adds the member, and after the promotion
        PredictedOutcome::Joins(JoinDuration::with_waits(health_check_time * 2))
    }

    /// Predicts the rest of a join whose node is still a learner from an earlier join, but has lost its data. The
    /// leader assumes that it still has its log, which makes it crash at each start. `health_check_time` is how long
    /// kubeadm has already waited in `check-etcd`.
    fn predict_crashing_learner(
        &mut self,
        preconditions: &JoinPreconditions,
        was_in_sync: bool,
        health_check_time: Duration,
    ) -> PredictedOutcome {
        // etcd promotes a learner if it had caught up when the leader last heard from it, even if it no longer runs.
        if !was_in_sync {
            self.cite_rules(&[
                rules::LEADER_REMEMBERS_LOST_LOG,
                rules::PROMOTION_TRUSTS_LEADERS_MEMORY,
            ]);
            // kubeadm retries the promotion until its timeout
            let waits = health_check_time + preconditions.timeouts.etcd_api_call;
            let failure = PredictedFailure::with_error(Refusal::NotInSync.message_part(), waits);
            return PredictedOutcome::Fails(failure.leaving_in_etcd(Residue::NamedLearner));
        }
        // The learner is promoted. The other voters keep their quorum and their leader, so the crashes go on.
        if preconditions.voters > 1 {
            self.cite_rules(&[rules::PROMOTION_TRUSTS_LEADERS_MEMORY]);
            return PredictedOutcome::Fails(
                self.predict_crashing_voter(preconditions, health_check_time),
            );
        }

        // With only one other voter, the promotion costs the quorum. That forces a new election, which ends the
        // crashes.
        PredictedOutcome::Joins(
            self.predict_recovery_with_single_voter(preconditions, health_check_time),
        )
    }

    /// Predicts how long a join takes if etcd has a single voter, and promotes a learner that crashes because it has
    /// lost its log.
    ///
    /// After the promotion, one of two voters is down, so the leader loses its quorum and steps down. The leader of the
    /// next election assumes nothing about the lost log and sends all of it, which ends the crashes.
    fn predict_recovery_with_single_voter(
        &mut self,
        preconditions: &JoinPreconditions,
        health_check_time: Duration,
    ) -> JoinDuration {
        self.cite_rules(&[
            rules::LEADER_REMEMBERS_LOST_LOG,
            rules::PROMOTION_TRUSTS_LEADERS_MEMORY,
            rules::NEW_LEADER_SENDS_WHOLE_LOG,
        ]);

        // kubeadm retries its health check in the meantime. At worst, only its last attempt succeeds.
        let longest_attempt = preconditions.timeouts.etcd_api_call + HEALTH_RETRY_INTERVAL;
        let mut duration = JoinDuration::with_waits(health_check_time);
        duration.max += longest_attempt * HEALTH_ATTEMPTS;
        duration
    }

    /// Predicts how a join fails if the node's etcd voter has lost its data. The leader assumes that the voter still
    /// has its log, which makes the voter crash at each start. `health_check_time` is how long one health check waits
    /// for voters that are down.
    fn predict_crashing_voter(
        &mut self,
        preconditions: &JoinPreconditions,
        health_check_time: Duration,
    ) -> PredictedFailure {
        self.cite_rules(&[rules::LEADER_REMEMBERS_LOST_LOG]);

        let failure = match self.health_check {
            // This kubeadm requires each voter to be healthy, so each attempt of its health check after the promotion times out.
            HealthCheck::Each => {
                self.cite_rules(&[rules::EACH_VOTER_MUST_ANSWER]);
                let attempts_time = preconditions.timeouts.etcd_api_call * HEALTH_ATTEMPTS;
                let pauses_time = HEALTH_RETRY_INTERVAL * (HEALTH_ATTEMPTS - 1);
                PredictedFailure::with_error(kubeadm::ETCD_UNAVAILABLE, attempts_time + pauses_time)
            }
            // This kubeadm only requires a majority, and goes on. But the kubelet asks the node's own API server for
            // its certificate, and that server needs the crashing voter.
            HealthCheck::Majority => {
                self.cite_rules(&[rules::KUBELET_NEEDS_LOCAL_API_SERVER]);
                let waits = health_check_time + preconditions.timeouts.tls_bootstrap;
                PredictedFailure::with_error(kubeadm::NO_CERTIFICATE, waits)
            }
        };
        failure.leaving_in_etcd(Residue::Voter)
    }

    /// Adjusts the prediction for joins that run in parallel, and that would all succeed one after the other.
    ///
    /// etcd takes one learner at a time, so the joins queue. A join fails if it is still waiting when kubeadm's
    /// `etcdAPICall` timeout ends.
    fn apply_learner_queue(&mut self, prediction: &mut Prediction) {
        let call_timeout = prediction.before.timeouts.etcd_api_call;
        let success_count_range = self.count_turns_in_time(&prediction.before);
        let certain_successes = *success_count_range.start();
        prediction.successes = success_count_range;
        // a join that succeeds may have queued for almost the whole timeout
        prediction.took.max += call_timeout;

        if certain_successes < prediction.before.joiners {
            self.cite_rules(&[rules::LEARNERS_QUEUE]);
            prediction.failure = Some(timed_out_in_queue(call_timeout));
        }
    }

    /// How many parallel joins get their turn as etcd's only learner before kubeadm's `etcdAPICall` timeout, at least
    /// and at most. Each join waits for the turns of all joins before it.
    fn count_turns_in_time(&self, preconditions: &JoinPreconditions) -> RangeInclusive<usize> {
        count_joins_with_longest_turns(preconditions)
            ..=self.count_joins_with_shortest_turns(preconditions)
    }

    /// How many parallel joins can add their learner before kubeadm's timeout, at best.
    ///
    /// etcd takes one learner at a time, and a turn is the time from adding one learner to adding the next. With turns
    /// of 5 s and a `max_wait` of 9 s, two joins succeed: they wait for 0 s and 5 s, and a third would wait for 10 s.
    fn count_joins_with_shortest_turns(&self, preconditions: &JoinPreconditions) -> usize {
        // kubeadm's last attempt may begin just before the timeout, and still succeed
        let max_wait = preconditions.timeouts.etcd_api_call + MEMBER_ADD_ATTEMPT_TIME;

        let mut wait = Duration::ZERO;
        // The first join does not wait. Each round looks at the next join in the queue.
        for earlier_joins in 1..preconditions.joiners {
            // each earlier join has added a voter
            wait += self.shortest_turn(preconditions.voters + earlier_joins);
            if wait > max_wait {
                return earlier_joins;
            }
        }
        preconditions.joiners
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
fn count_joins_with_longest_turns(preconditions: &JoinPreconditions) -> usize {
    for earlier_joins in 1..preconditions.joiners {
        let wait = repeat_duration(LONGEST_TURN, earlier_joins);
        if wait > preconditions.timeouts.etcd_api_call {
            return earlier_joins;
        }
    }
    preconditions.joiners
}

fn repeat_duration(duration: Duration, times: usize) -> Duration {
    duration * u32::try_from(times).unwrap_or(u32::MAX)
}

fn voters_up(preconditions: &JoinPreconditions) -> usize {
    preconditions
        .voters
        .saturating_sub(preconditions.down_voters)
}

/// The failure of a join in kubeadm's `check-etcd`, after it has waited for this long. It leaves etcd's member list as it was.
fn failed_health_check(preconditions: &JoinPreconditions, waits: Duration) -> PredictedFailure {
    PredictedFailure::with_error(kubeadm::ETCD_UNHEALTHY, waits)
        .leaving_in_etcd(unchanged_residue(preconditions.membership))
}

/// The failure of a join that has retried `MemberAdd` for the whole of `call_timeout`, while other joins had their
/// turns. kubeadm reports etcd's last refusal.
fn timed_out_in_queue(call_timeout: Duration) -> PredictedFailure {
    PredictedFailure {
        texts: vec![
            // another join's learner exists
            Refusal::TooManyLearners.message_part(),
            // the previous learner was promoted too recently
            Refusal::UnhealthyCluster.message_part(),
        ],
        // it is known that the join leaves no member in etcd
        residue: Some(Residue::None),
        took: JoinDuration::with_waits(call_timeout),
    }
}

/// What etcd's member list has for a node after a join that has failed without changing the list: the same entry as
/// before.
fn unchanged_residue(membership: ExistingMembership) -> Residue {
    match membership {
        ExistingMembership::Nothing => Residue::None,
        // kubeadm adds a member as a learner, and it only gets its name in the list when it starts
        ExistingMembership::Unstarted => Residue::UnnamedLearner,
        // a wiped member has run before it lost its data, so it has a name
        ExistingMembership::Wiped {
            is_learner: true, ..
        } => Residue::NamedLearner,
        ExistingMembership::Wiped {
            is_learner: false, ..
        } => Residue::Voter,
    }
}
