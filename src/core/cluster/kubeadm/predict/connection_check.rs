//! The member that kubeadm asks must have been connected to enough voters for 5 s.

use std::time::Duration;

use super::advice::{AdviceReason, Check, START_VOTERS_REMEDY};
use super::rules;
use super::situation::{AnsweringVoter, Situation};
use joinder_model::event::upstream::etcd::{self, MIN_CONNECTION_AGE};
use joinder_model::state::ObservedSince;
use joinder_system::clock::{Stamp, human_duration};

/// Advises whether etcd would accept a new member now. A voter only does so if it has been connected to enough other voters for 5 s.
///
/// kubeadm may ask any voter, so this needs all voters that answer to agree.
pub(super) fn check_connections(situation: &Situation) -> AdviceReason {
    let check = Check {
        name: "connected",
        rules: &[rules::VOTERS_MUST_BE_CONNECTED],
    };
    let tally = AcceptanceTally::count(situation);
    let answering = tally.answering;

    if answering == 0 {
        return check.cannot_tell("no voter answers", START_VOTERS_REMEDY);
    }

    let all_accept = tally.accepting == answering;
    let all_refuse = tally.refusals.len() == answering;
    let has_single_voter = situation.voters().count() == 1;
    if all_accept && has_single_voter {
        return check.yes("a single voter adds members at any time");
    }
    if all_accept {
        return check.yes(format!(
            "{answering} voters have been connected to enough others for 5 s"
        ));
    }
    if all_refuse {
        return check.no(tally.refusals.join("; "), START_VOTERS_REMEDY);
    }
    advise_without_agreement(&check, &tally)
}

/// Advises whether etcd would accept a new member now, if its voters do not all give the same answer. A voter accepts
/// one once it has been connected to enough other voters for 5 s.
fn advise_without_agreement(check: &Check<'_>, tally: &AcceptanceTally) -> AdviceReason {
    // Without this metric, a voter's connections are unknown.
    if !tally.without_metric.is_empty() {
        let metric = etcd::metric::ACTIVE_PEERS;
        let voters = tally.without_metric.join(", ");
        return check.cannot_tell(
            format!("the metric {metric} is missing on {voters}"),
            "check that these members reach their peers; if they do, this etcd has another name for the metric",
        );
    }
    // Only some voters refuse, and kubeadm may ask any voter.
    if !tally.refusals.is_empty() {
        return check.cannot_tell(
            format!(
                "{} of {} voters accept new members; {}",
                tally.accepting,
                tally.answering,
                tally.refusals.join("; ")
            ),
            "ask again: which voter kubeadm asks is up to its client",
        );
    }

    // The answer is only a certain no if it is known how long each voter must still wait.
    if let Some(wait) = tally.longest_wait
        && !tally.is_any_unknown
    {
        return check.no(
            format!(
                "a voter was promoted or restarted less than 5 s ago: wait for another {}",
                human_duration(wait)
            ),
            "wait; kubeadm retries by itself until etcdAPICall has passed",
        );
    }
    check.cannot_tell(
        "connections have not been watched for 5 s yet",
        "ask again in a few seconds",
    )
}

/// The [`Acceptance`] of all voters that answer.
#[derive(Default)]
struct AcceptanceTally {
    answering: usize,
    accepting: usize,
    longest_wait: Option<Duration>,
    is_any_unknown: bool,
    /// The names of the voters that do not report their connections.
    without_metric: Vec<String>,
    /// Each voter that refuses, with the reason.
    refusals: Vec<String>,
}

impl AcceptanceTally {
    /// Predicts for each etcd voter that answers whether it would accept a new member, and sums up the results.
    fn count(situation: &Situation) -> Self {
        let mut tally = Self::default();
        for voter in situation.answering_voters() {
            let name = voter.member.label();
            tally.answering += 1;
            match predict_acceptance(situation, &voter) {
                Acceptance::Now => tally.accepting += 1,
                Acceptance::After(wait) => tally.longest_wait = tally.longest_wait.max(Some(wait)),
                Acceptance::Unknown => tally.is_any_unknown = true,
                Acceptance::NoConnectionMetric => tally.without_metric.push(name),
                Acceptance::Refuses(reason) => tally.refusals.push(format!("{name} {reason}")),
            }
        }
        tally
    }
}

/// Would a voter accept a new member?
enum Acceptance {
    Now,
    After(Duration),
    /// Its connections have not been watched for long enough.
    Unknown,
    /// It does not report its connections.
    NoConnectionMetric,
    Refuses(String),
}

/// Predicts whether this voter would accept a new member. etcd requires that it is connected to enough voters, and that
/// these connections are 5 s old.
fn predict_acceptance(situation: &Situation, voter: &AnsweringVoter<'_>) -> Acceptance {
    let voter_count = situation.voters().count();
    if voter_count == 1 {
        return Acceptance::Now;
    }
    // The connections are read from one of etcd's metrics.
    if voter.node.lacks_peer_metric {
        return Acceptance::NoConnectionMetric;
    }
    let Ok(etcd_rules) = etcd::EtcdRules::for_version(&voter.status.version) else {
        return Acceptance::Unknown;
    };
    let Some(connections) = Connections::to_other_voters(situation, voter) else {
        return Acceptance::Unknown;
    };

    // Both numbers include the voter itself.
    let needed = etcd_rules.connections_needed(voter_count);
    let connected = connections.count();
    if connected < needed {
        return Acceptance::Refuses(format!(
            "is connected to {connected} of {voter_count} voters, itself included, and needs {needed}: not to {}",
            connections.missing.join(", ")
        ));
    }

    connections.acceptance_by_age(needed)
}

/// The connections of one voter.
#[derive(Default)]
struct Connections {
    /// For each connection of known age, the time until it is 5 s old; the shortest first.
    times_until_old_enough: Vec<Duration>,
    /// How many others have been watched for less than 5 s, but may be older.
    unknown_age_count: usize,
    /// The names of the voters that it is not connected to.
    missing: Vec<String>,
}

impl Connections {
    /// Finds out to which other voters this voter is connected, and how long it takes until each connection is
    /// [`MIN_CONNECTION_AGE`] old. etcd only counts it from then on.
    ///
    /// Returns `None` if the voter's metrics, which show its connections, were not read.
    fn to_other_voters(situation: &Situation, voter: &AnsweringVoter<'_>) -> Option<Self> {
        let connected_since_by_peer = voter.node.connections.as_ref()?;

        let mut connections = Self::default();
        // a member always counts as connected to itself, without a wait
        connections.times_until_old_enough.push(Duration::ZERO);

        let other_voters = situation.voters().filter(|peer| peer.id != voter.member.id);
        for peer in other_voters {
            match connected_since_by_peer.get(&peer.id) {
                Some(connected_since) => connections.add(*connected_since, situation.now),
                None => connections.missing.push(peer.label()),
            }
        }

        connections.times_until_old_enough.sort();
        Some(connections)
    }

    /// Adds a connection, with the time that remains until it is old enough for etcd to count it
    /// ([`MIN_CONNECTION_AGE`]).
    fn add(&mut self, connected_since: ObservedSince, now: Stamp) {
        let observed_age = now.since(connected_since.time);
        let is_old_enough = observed_age >= MIN_CONNECTION_AGE;

        // If the start was not observed, the connection may be older than it seems.
        let is_time_left_known = is_old_enough || connected_since.is_start_observed;

        if is_time_left_known {
            let time_left = MIN_CONNECTION_AGE.saturating_sub(observed_age);
            self.times_until_old_enough.push(time_left);
        } else {
            self.unknown_age_count += 1;
        }
    }

    /// When this voter will accept a new member. etcd refuses new members until `needed` of the voter's connections are
    /// 5 s old.
    fn acceptance_by_age(&self, needed: usize) -> Acceptance {
        // This is `None` if too few connections have a known age.
        let Some(wait) = self.time_until_old_enough(needed) else {
            return Acceptance::Unknown;
        };

        if wait.is_zero() {
            Acceptance::Now
        } else if self.unknown_age_count > 0 {
            // a connection of unknown age may be old enough already
            Acceptance::Unknown
        } else {
            Acceptance::After(wait)
        }
    }

    /// How many voters it is connected to, itself included.
    fn count(&self) -> usize {
        self.times_until_old_enough.len() + self.unknown_age_count
    }

    /// Returns the time until `needed` connections are 5 s old, or `None` if fewer than `needed` have a known age.
    fn time_until_old_enough(&self, needed: usize) -> Option<Duration> {
        // The list is sorted, so this is the last of the needed connections to become old enough.
        self.times_until_old_enough.get(needed - 1).copied()
    }
}
