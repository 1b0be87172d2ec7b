//! Follows a join through kubeadm's and etcd's rules, to find how it will end.

use std::time::Duration;

use super::error::Unpredictable;
use super::prediction::{JoinDuration, PredictedFailure, Prediction};
use super::rules::{self, Rule};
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

/// How the joins of these nodes will end.
///
/// # Errors
/// Why that cannot be predicted: versions whose rules are not known, or something that was not seen.
pub fn predict(nodes: Vec<String>, before: JoinPreconditions) -> Result<Prediction, String> {
    predict_joins(nodes, before).map_err(|error| error.to_string())
}

pub(super) fn predict_joins(
    nodes: Vec<String>,
    before: JoinPreconditions,
) -> Result<Prediction, Unpredictable> {
    let mut predictor = Predictor::for_versions(&before)?;
    if before.joiners == 0 {
        return Err(Unpredictable::NoJoiner);
    }
    if before.joiners > 1 && before.membership != ExistingMembership::Nothing {
        return Err(Unpredictable::JoinerIsMember { member: None });
    }

    let mut prediction = predictor.predict_in_sequence(nodes, before)?;
    let compete_for_slot = prediction.before.in_parallel && prediction.before.joiners > 1;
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
    fn for_versions(before: &JoinPreconditions) -> Result<Self, Unpredictable> {
        let policy = VersionRules::for_version(&before.kubeadm_version)
            .map_err(Unpredictable::InvalidVersion)?;
        if !policy.has_etcd_join_phase() {
            return Err(Unpredictable::KubeadmTooOld(before.kubeadm_version.clone()));
        }

        let etcd = etcd::EtcdRules::for_version(&before.etcd_version)
            .map_err(Unpredictable::InvalidVersion)?;
        if !etcd.lists_by_quorum() {
            return Err(Unpredictable::EtcdTooOld(before.etcd_version.clone()));
        }

        Ok(Self {
            health_check: policy.etcd_health_check(),
            etcd,
            applied_rules: Vec::new(),
        })
    }

    fn note(&mut self, rules: &'static [Rule]) {
        self.applied_rules.extend(rules);
    }

    /// As if the nodes joined one after the other, until one fails. Each join meets one voter more.
    fn predict_in_sequence(
        &mut self,
        nodes: Vec<String>,
        before: JoinPreconditions,
    ) -> Result<Prediction, Unpredictable> {
        let mut current = before.clone();
        let mut durations = Vec::new();
        let mut failure = None;
        while durations.len() < before.joiners && failure.is_none() {
            match self.predict_one_join(&current)? {
                Outcome::Joins(duration) => {
                    durations.push(duration);
                    current.voters += 1;
                }
                Outcome::Fails(predicted) => failure = Some(predicted),
            }
        }

        let successes = durations.len();
        let took = durations.into_iter().reduce(JoinDuration::union);
        Ok(Prediction {
            nodes,
            before,
            successes: (successes, successes),
            took: took.unwrap_or(JoinDuration::with_waits(Duration::ZERO)),
            failure,
            rules: Vec::new(),
        })
    }

    fn predict_one_join(&mut self, before: &JoinPreconditions) -> Result<Outcome, Unpredictable> {
        let health_wait = match self.predict_until_member_added(before) {
            Ok(health_wait) => health_wait,
            Err(failure) => return Ok(Outcome::Fails(failure)),
        };

        let ExistingMembership::Wiped {
            is_learner: learner,
            followed_leader: followed,
            in_sync,
        } = before.membership
        else {
            return Ok(self.predict_new_member(before, health_wait));
        };

        let has_same_leader = followed.ok_or(Unpredictable::UnknownOldLeader)?;
        if !has_same_leader {
            self.note(&[rules::NEW_LEADER]);
            return Ok(Outcome::Joins(JoinDuration::with_waits(health_wait)));
        }
        if !learner {
            return Ok(Outcome::Fails(
                self.predict_crashing_voter(before, health_wait),
            ));
        }

        let is_in_sync = in_sync.ok_or(Unpredictable::UnknownOldProgress)?;
        Ok(self.predict_crashing_learner(before, is_in_sync, health_wait))
    }

    /// Discovery, `check-etcd`, and adding the member. Returns how long `check-etcd` waits for voters that are down.
    fn predict_until_member_added(
        &mut self,
        before: &JoinPreconditions,
    ) -> Result<Duration, PredictedFailure> {
        if voters_up(before) < etcd::quorum(before.voters) {
            self.note(&[rules::QUORUM]);
            return Err(PredictedFailure::new(
                kubeadm::NO_API_SERVER,
                None,
                before.timeouts.discovery,
            ));
        }

        let health_wait = self.predict_health_check(before)?;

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

    /// Returns how long `check-etcd` waits for voters that are down.
    fn predict_health_check(
        &mut self,
        before: &JoinPreconditions,
    ) -> Result<Duration, PredictedFailure> {
        let call_timeout = before.timeouts.etcd_api_call;
        let health_wait = call_timeout * u32::try_from(before.down_voters).unwrap_or(u32::MAX);
        let residue = Some(unchanged_residue(before.membership));

        match self.health_check {
            HealthCheck::Each if before.down_voters > 0 => {
                self.note(&[rules::HEALTH_EACH]);
                Err(PredictedFailure::new(
                    kubeadm::ETCD_UNHEALTHY,
                    residue,
                    call_timeout,
                ))
            }
            HealthCheck::Majority if before.has_nospace_alarm => {
                self.note(&[rules::HEALTH_MAJORITY, rules::ALARM]);
                Err(PredictedFailure::new(
                    kubeadm::ETCD_UNHEALTHY,
                    residue,
                    health_wait,
                ))
            }
            HealthCheck::Majority if before.down_voters > 0 => {
                self.note(&[rules::HEALTH_MAJORITY, rules::HEALTH_WAITS]);
                Ok(health_wait)
            }
            _ => Ok(Duration::ZERO),
        }
    }

    fn predict_member_add_refusal(&mut self, before: &JoinPreconditions) -> Option<Refusal> {
        if before.membership != ExistingMembership::Nothing {
            self.note(&[rules::REUSE]);
            return None;
        }
        if voters_up(before) < self.etcd.connections_needed(before.voters) {
            self.note(&[rules::CONNECTED]);
            return Some(Refusal::UnhealthyCluster);
        }
        if before.stale_learners >= before.max_learners {
            self.note(&[rules::LEARNER_LIMIT]);
            return Some(Refusal::TooManyLearners);
        }
        None
    }

    /// The node's member starts for the first time.
    fn predict_new_member(&mut self, before: &JoinPreconditions, health_wait: Duration) -> Outcome {
        if before.has_nospace_alarm {
            self.note(&[rules::LOCAL_API_SERVER]);
            return Outcome::Fails(PredictedFailure::new(
                kubeadm::NO_CERTIFICATE,
                Some(Residue::Voter),
                before.timeouts.tls_bootstrap,
            ));
        }

        // kubeadm checks the health again after the promotion
        Outcome::Joins(JoinDuration::with_waits(health_wait * 2))
    }

    /// A learner that ends at each start, because it has lost the log that the leader remembers.
    fn predict_crashing_learner(
        &mut self,
        before: &JoinPreconditions,
        is_in_sync: bool,
        health_wait: Duration,
    ) -> Outcome {
        let call_timeout = before.timeouts.etcd_api_call;

        if !is_in_sync {
            self.note(&[rules::STALE_MATCH, rules::DEAD_PROMOTION]);
            return Outcome::Fails(PredictedFailure::new(
                Refusal::NotInSync.message_part(),
                Some(Residue::NamedLearner),
                health_wait + call_timeout,
            ));
        }
        if before.voters > 1 {
            self.note(&[rules::DEAD_PROMOTION]);
            return Outcome::Fails(self.predict_crashing_voter(before, health_wait));
        }

        // the leader loses its quorum, steps down, and leads again in a new term, where it sends the whole log
        self.note(&[rules::STALE_MATCH, rules::DEAD_PROMOTION, rules::NEW_LEADER]);
        let mut duration = JoinDuration::with_waits(health_wait);
        duration.max += (call_timeout + HEALTH_RETRY_INTERVAL) * HEALTH_ATTEMPTS;
        Outcome::Joins(duration)
    }

    /// A voter that ends at each start. kubeadm notices it after the promotion only where it waits for each voter.
    fn predict_crashing_voter(
        &mut self,
        before: &JoinPreconditions,
        health_wait: Duration,
    ) -> PredictedFailure {
        self.note(&[rules::STALE_MATCH]);

        match self.health_check {
            HealthCheck::Each => {
                self.note(&[rules::HEALTH_EACH]);
                let waits = before.timeouts.etcd_api_call * HEALTH_ATTEMPTS
                    + HEALTH_RETRY_INTERVAL * (HEALTH_ATTEMPTS - 1);
                PredictedFailure::new(kubeadm::ETCD_UNAVAILABLE, Some(Residue::Voter), waits)
            }
            HealthCheck::Majority => {
                self.note(&[rules::LOCAL_API_SERVER]);
                let waits = health_wait + before.timeouts.tls_bootstrap;
                PredictedFailure::new(kubeadm::NO_CERTIFICATE, Some(Residue::Voter), waits)
            }
        }
    }

    /// Of several parallel joins, only those succeed that get the learner slot in time.
    fn apply_learner_queue(&mut self, prediction: &mut Prediction) {
        let call_timeout = prediction.before.timeouts.etcd_api_call;
        let (min_successes, max_successes) = self.count_turns_in_time(&prediction.before);

        prediction.successes = (min_successes, max_successes);
        prediction.took.max += call_timeout;
        if min_successes < prediction.before.joiners {
            self.note(&[rules::SLOT]);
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

    /// How many joins get the learner slot before their timeout, at least and at most. The first one always does.
    fn count_turns_in_time(&self, before: &JoinPreconditions) -> (usize, usize) {
        let call_timeout = before.timeouts.etcd_api_call;
        let mut earliest_turn = Duration::ZERO;
        let mut latest_turn = Duration::ZERO;
        let mut min = 1;
        let mut max = 1;

        for joined in 1..before.joiners {
            earliest_turn += self.min_slot_time(before.voters + joined);
            latest_turn += MAX_SLOT_TIME;

            if earliest_turn <= call_timeout + MEMBER_ADD_ATTEMPT_TIME {
                max += 1;
            }
            if latest_turn <= call_timeout {
                min += 1;
            }
        }
        (min, max)
    }

    /// If etcd needs connections to all voters, that to the newest one must become 5 s old.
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

/// What is left of the joining node's member in etcd if nothing changes it.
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
