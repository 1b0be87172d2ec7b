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

/// The longest that a learner holds the slot, etcd's 5 s included: a little more than the waits in docs/results/parallel-joins.md.
const MAX_SLOT_TIME: Duration = Duration::from_secs(15);
/// The shortest, without etcd's 5 s: a member that starts immediately.
const MIN_SLOT_TIME: Duration = Duration::from_secs(1);
/// kubeadm's tries after a promotion, and the time between them (`app/phases/etcd/local.go`).
const HEALTH_ATTEMPTS: u32 = 8;
const HEALTH_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// kubeadm's last try to add a member may begin just before its timeout, and lasts up to this long.
const MEMBER_ADD_ATTEMPT_TIME: Duration = Duration::from_secs(2);

/// Predicts how the joins of these control planes will end, by applying kubeadm's and etcd's rules to the cluster's state `before` them.
///
/// The joins are first predicted one after the other. If all of them would succeed but they run in parallel, they also compete for
/// etcd's learner slot, and some may time out while they wait for it.
///
/// # Errors
/// If the rules of these versions are not known, or a fact that decides the result was not observed.
pub fn predict(nodes: Vec<String>, before: JoinPreconditions) -> Result<Prediction, Unpredictable> {
    let mut predictor = Predictor::for_versions(&before)?;
    if before.joiners == 0 {
        return Err(Unpredictable::NoJoiner);
    }
    if before.joiners > 1 && before.membership != ExistingMembership::Nothing {
        return Err(Unpredictable::JoinerIsMember { member: None });
    }

    let compete_for_slot = before.in_parallel && before.joiners > 1;
    let mut prediction = predictor.predict_in_sequence(nodes, before)?;
    if compete_for_slot && prediction.failure.is_none() {
        predictor.apply_learner_queue(&mut prediction);
    }

    prediction.rules = predictor.applied_rules;
    prediction.rules.dedup();
    Ok(prediction)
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
        if !etcd_rules.lists_by_quorum() {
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

        let success_count = success_durations.len();
        let took = success_durations.into_iter().reduce(JoinDuration::union);
        Ok(Prediction {
            nodes,
            before,
            successes: success_count..=success_count,
            took: took.unwrap_or(JoinDuration::with_waits(Duration::ZERO)),
            failure: first_failure,
            rules: Vec::new(),
        })
    }

    /// Predicts one join: first up to the point where the node's member is in etcd's list, then how that member starts.
    ///
    /// The second part is special if the node was a member before and has lost its data (`Wiped`). A leader that still remembers the
    /// member's old log makes it crash at each start, while a newer leader sends it the whole log.
    fn predict_one_join(&mut self, before: &JoinPreconditions) -> Result<Outcome, Unpredictable> {
        let health_wait = match self.predict_until_member_added(before) {
            Ok(health_wait) => health_wait,
            Err(failure) => return Ok(Outcome::Fails(failure)),
        };

        let ExistingMembership::Wiped {
            is_learner,
            followed_leader,
            in_sync,
        } = before.membership
        else {
            return Ok(self.predict_new_member(before, health_wait));
        };

        let leader_remembers_old_log = followed_leader.ok_or(Unpredictable::UnknownOldLeader)?;
        if !leader_remembers_old_log {
            self.cite_rules(&[rules::NEW_LEADER]);
            return Ok(Outcome::Joins(JoinDuration::with_waits(health_wait)));
        }

        if is_learner {
            let was_in_sync = in_sync.ok_or(Unpredictable::UnknownOldProgress)?;
            Ok(self.predict_crashing_learner(before, was_in_sync, health_wait))
        } else {
            let failure = self.predict_crashing_voter(before, health_wait);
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
            self.cite_rules(&[rules::QUORUM]);
            let unreadable_residue = None;
            return Err(PredictedFailure::new(
                kubeadm::NO_API_SERVER,
                unreadable_residue,
                before.timeouts.discovery,
            ));
        }

        let health_wait = self.predict_health_check(before)?;

        // kubeadm retries a refused `MemberAdd` until its timeout, and leaves no member behind
        if let Some(refusal) = self.predict_member_add_refusal(before) {
            let waits = health_wait + before.timeouts.etcd_api_call;
            return Err(PredictedFailure::new(
                refusal.message_part(),
                Some(Residue::None),
                waits,
            ));
        }
        Ok(health_wait)
    }

    /// Predicts kubeadm's `check-etcd`. Returns how long it waits for voters that are down, or as the error how it fails.
    ///
    /// It asks the voters one after the other, and each one that is down costs a whole `etcdAPICall` timeout. Older versions fail at the
    /// first such voter. Newer ones only need a healthy majority, but an alarm makes every voter count as unhealthy.
    fn predict_health_check(
        &mut self,
        before: &JoinPreconditions,
    ) -> Result<Duration, PredictedFailure> {
        let call_timeout = before.timeouts.etcd_api_call;
        let health_wait = call_timeout * u32::try_from(before.down_voters).unwrap_or(u32::MAX);
        // a failure here leaves the member list as it was
        let residue = Some(unchanged_residue(before.membership));

        match self.health_check {
            HealthCheck::Each if before.down_voters > 0 => {
                self.cite_rules(&[rules::HEALTH_EACH]);
                Err(PredictedFailure::new(
                    kubeadm::ETCD_UNHEALTHY,
                    residue,
                    call_timeout,
                ))
            }
            HealthCheck::Majority if before.has_nospace_alarm => {
                self.cite_rules(&[rules::HEALTH_MAJORITY, rules::ALARM]);
                Err(PredictedFailure::new(
                    kubeadm::ETCD_UNHEALTHY,
                    residue,
                    health_wait,
                ))
            }
            HealthCheck::Majority if before.down_voters > 0 => {
                self.cite_rules(&[rules::HEALTH_MAJORITY, rules::HEALTH_WAITS]);
                Ok(health_wait)
            }
            _ => Ok(Duration::ZERO),
        }
    }

    /// Why etcd refuses to add the joining node as a learner; `None` if it does not. If the node is already in the member list, kubeadm reuses
    /// that member and adds nothing. Otherwise etcd first requires connections to enough voters, and then a free learner slot.
    fn predict_member_add_refusal(&mut self, before: &JoinPreconditions) -> Option<Refusal> {
        if before.membership != ExistingMembership::Nothing {
            self.cite_rules(&[rules::REUSE]);
            return None;
        }
        if voters_up(before) < self.etcd.connections_needed(before.voters) {
            self.cite_rules(&[rules::CONNECTED]);
            return Some(Refusal::UnhealthyCluster);
        }
        if before.stale_learners >= before.max_learners {
            self.cite_rules(&[rules::LEARNER_LIMIT]);
            return Some(Refusal::TooManyLearners);
        }
        None
    }

    /// Predicts the rest of a join whose etcd member starts for the first time. `health_wait` is how long one health check waits for voters
    /// that are down.
    ///
    /// With a NOSPACE alarm etcd takes no writes, so the member is promoted, but the kubelet never gets its certificate.
    fn predict_new_member(&mut self, before: &JoinPreconditions, health_wait: Duration) -> Outcome {
        if before.has_nospace_alarm {
            self.cite_rules(&[rules::LOCAL_API_SERVER]);
            return Outcome::Fails(PredictedFailure::new(
                kubeadm::NO_CERTIFICATE,
                Some(Residue::Voter),
                before.timeouts.tls_bootstrap,
            ));
        }

        // kubeadm checks the health twice: before it adds the member, and after the promotion
        Outcome::Joins(JoinDuration::with_waits(health_wait * 2))
    }

    /// Predicts the rest of a join whose old learner crashes at each start, because it has lost the log that the leader remembers.
    ///
    /// etcd decides on the promotion by that memory alone. If the learner was behind, it is never promoted. If it was in sync, it is
    /// promoted although it does not run, and becomes a crashing voter.
    fn predict_crashing_learner(
        &mut self,
        before: &JoinPreconditions,
        is_in_sync: bool,
        health_wait: Duration,
    ) -> Outcome {
        let call_timeout = before.timeouts.etcd_api_call;

        if !is_in_sync {
            self.cite_rules(&[rules::STALE_MATCH, rules::DEAD_PROMOTION]);
            return Outcome::Fails(PredictedFailure::new(
                Refusal::NotInSync.message_part(),
                Some(Residue::NamedLearner),
                health_wait + call_timeout,
            ));
        }
        if before.voters > 1 {
            self.cite_rules(&[rules::DEAD_PROMOTION]);
            return Outcome::Fails(self.predict_crashing_voter(before, health_wait));
        }

        // With a single other voter, the promotion costs the leader its quorum. It steps down and leads again in a new term, in which it
        // sends the whole log. The member recovers while kubeadm retries its health check.
        self.cite_rules(&[rules::STALE_MATCH, rules::DEAD_PROMOTION, rules::NEW_LEADER]);
        let mut duration = JoinDuration::with_waits(health_wait);
        duration.max += (call_timeout + HEALTH_RETRY_INTERVAL) * HEALTH_ATTEMPTS;
        Outcome::Joins(duration)
    }

    /// Predicts how a join fails whose voter crashes at each start, because it has lost the log that the leader remembers.
    ///
    /// A kubeadm that requires each voter to be healthy fails when its health check after the promotion has used up its attempts. One that
    /// requires only a majority goes on, and fails when the kubelet gets no certificate from the node's own API server.
    fn predict_crashing_voter(
        &mut self,
        before: &JoinPreconditions,
        health_wait: Duration,
    ) -> PredictedFailure {
        self.cite_rules(&[rules::STALE_MATCH]);

        match self.health_check {
            HealthCheck::Each => {
                self.cite_rules(&[rules::HEALTH_EACH]);
                let waits = before.timeouts.etcd_api_call * HEALTH_ATTEMPTS
                    + HEALTH_RETRY_INTERVAL * (HEALTH_ATTEMPTS - 1);
                PredictedFailure::new(kubeadm::ETCD_UNAVAILABLE, Some(Residue::Voter), waits)
            }
            HealthCheck::Majority => {
                self.cite_rules(&[rules::LOCAL_API_SERVER]);
                let waits = health_wait + before.timeouts.tls_bootstrap;
                PredictedFailure::new(kubeadm::NO_CERTIFICATE, Some(Residue::Voter), waits)
            }
        }
    }

    /// Corrects a prediction in which all joins succeed for the fact that they run in parallel.
    ///
    /// etcd takes one learner at a time, so the joins queue. Each retries `MemberAdd` until kubeadm's `etcdAPICall` timeout, and those whose
    /// turn comes later fail with etcd's last refusal.
    fn apply_learner_queue(&mut self, prediction: &mut Prediction) {
        let call_timeout = prediction.before.timeouts.etcd_api_call;
        prediction.successes = self.count_turns_in_time(&prediction.before);
        prediction.took.max += call_timeout;

        let may_some_fail = *prediction.successes.start() < prediction.before.joiners;
        if may_some_fail {
            self.cite_rules(&[rules::SLOT]);
            prediction.failure = Some(PredictedFailure {
                texts: vec![
                    Refusal::TooManyLearners.message_part(),
                    Refusal::UnhealthyCluster.message_part(),
                ],
                residue: Some(Residue::None),
                took: JoinDuration::with_waits(call_timeout),
            });
        }
    }

    /// How many parallel joins get etcd's one learner slot before kubeadm's `etcdAPICall` timeout, at least and at most.
    ///
    /// The first join gets it at once. Each other one waits until all before it are promoted, which takes each of them between
    /// [`Self::min_slot_time`] and [`MAX_SLOT_TIME`].
    fn count_turns_in_time(&self, before: &JoinPreconditions) -> RangeInclusive<usize> {
        let call_timeout = before.timeouts.etcd_api_call;
        let mut shortest_wait = Duration::ZERO;
        let mut longest_wait = Duration::ZERO;
        let mut certain_successes = 1;
        let mut possible_successes = 1;

        for earlier_joins in 1..before.joiners {
            shortest_wait += self.min_slot_time(before.voters + earlier_joins);
            longest_wait += MAX_SLOT_TIME;

            // kubeadm's last attempt may begin just before the timeout, and still succeed
            if shortest_wait <= call_timeout + MEMBER_ADD_ATTEMPT_TIME {
                possible_successes += 1;
            }
            if longest_wait <= call_timeout {
                certain_successes += 1;
            }
        }
        certain_successes..=possible_successes
    }

    /// The shortest time from one learner being added to the next, which meets this many voters. If etcd requires connections to all
    /// voters, the connection to the newest one must first become 5 s old.
    fn min_slot_time(&self, voters: usize) -> Duration {
        if self.etcd.connections_needed(voters) == voters {
            MIN_CONNECTION_AGE
        } else {
            MIN_SLOT_TIME
        }
    }
}

fn voters_up(before: &JoinPreconditions) -> usize {
    before.voters.saturating_sub(before.down_voters)
}

/// What a failed join leaves of the joining node in etcd's member list if it has changed nothing: whatever was there before.
fn unchanged_residue(membership: ExistingMembership) -> Residue {
    match membership {
        ExistingMembership::Nothing => Residue::None,
        ExistingMembership::Unstarted => Residue::UnnamedLearner,
        ExistingMembership::Wiped {
            is_learner: true, ..
        } => Residue::NamedLearner,
        ExistingMembership::Wiped {
            is_learner: false, ..
        } => Residue::Voter,
    }
}
