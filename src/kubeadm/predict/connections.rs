//! The member that kubeadm asks must have been connected to enough voters for 5 s.

use std::time::Duration;

use super::advice::{Check, Finding, START_VOTERS_REMEDY};
use super::rules;
use super::situation::{AnsweringVoter, Situation};
use crate::event::upstream::etcd::{self, MIN_CONNECTION_AGE};
use crate::sys::clock::human_duration;

pub(super) fn check_connections(situation: &Situation) -> Finding {
    let check = Check {
        name: "connected",
        rules: &[rules::CONNECTED],
    };
    let Tally {
        answering,
        accepting,
        longest_wait,
        has_unknown,
        without_metric,
        refusals,
    } = Tally::count(situation);

    if answering == 0 {
        return check.cannot_tell("no voter answers", START_VOTERS_REMEDY);
    }
    if accepting == answering {
        return match situation.voters().count() {
            1 => check.yes("a single voter adds members at any time"),
            _ => check.yes(format!(
                "{answering} voters have been connected to enough others for 5 s"
            )),
        };
    }
    if refusals.len() == answering {
        return check.no(refusals.join("; "), START_VOTERS_REMEDY);
    }

    if !without_metric.is_empty() {
        return check.cannot_tell(
            format!("the metric {} is missing on {}", etcd::metric::ACTIVE_PEERS, without_metric.join(", ")),
            "check that these members reach their peers; if they do, this etcd has another name for the metric",
        );
    }
    if !refusals.is_empty() {
        return check.cannot_tell(
            format!(
                "{accepting} of {answering} voters accept new members; {}",
                refusals.join("; ")
            ),
            "ask again: which voter kubeadm asks is up to its client",
        );
    }

    match longest_wait {
        Some(wait) if !has_unknown => check.no(
            format!(
                "a voter was promoted or restarted less than 5 s ago: wait for another {}",
                human_duration(wait)
            ),
            "wait; kubeadm retries by itself until etcdAPICall has passed",
        ),
        _ => check.cannot_tell(
            "connections have not been watched for 5 s yet",
            "ask again in a few seconds",
        ),
    }
}

/// The [`Acceptance`] of all voters that answer.
#[derive(Default)]
struct Tally {
    answering: usize,
    accepting: usize,
    longest_wait: Option<Duration>,
    has_unknown: bool,
    /// The names of the voters that do not report their connections.
    without_metric: Vec<String>,
    /// Each voter that refuses, with the reason.
    refusals: Vec<String>,
}

impl Tally {
    fn count(situation: &Situation) -> Self {
        let mut tally = Self::default();
        for voter in situation.answering_voters() {
            let name = voter.member.label();
            tally.answering += 1;
            match predict_acceptance(situation, &voter) {
                Acceptance::Now => tally.accepting += 1,
                Acceptance::After(wait) => tally.longest_wait = tally.longest_wait.max(Some(wait)),
                Acceptance::Unknown => tally.has_unknown = true,
                Acceptance::NoMetric => tally.without_metric.push(name),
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
    NoMetric,
    Refuses(String),
}

fn predict_acceptance(situation: &Situation, voter: &AnsweringVoter<'_>) -> Acceptance {
    let voters = situation.voters().count();
    if voters == 1 {
        return Acceptance::Now;
    }
    if voter.node.lacks_peer_metric {
        return Acceptance::NoMetric;
    }
    let Ok(etcd_rules) = etcd::EtcdRules::for_version(&voter.status.version) else {
        return Acceptance::Unknown;
    };
    let Some(connections) = Connections::to_other_voters(situation, voter) else {
        return Acceptance::Unknown;
    };

    let needed = etcd_rules.connections_needed(voters);
    let connected = connections.waits.len() + connections.of_unknown_age;
    if connected < needed {
        return Acceptance::Refuses(format!(
            "is connected to {connected} of {voters} voters, itself included, and needs {needed}: not to {}",
            connections.missing.join(", ")
        ));
    }

    match connections.waits.get(needed - 1) {
        Some(wait) if wait.is_zero() => Acceptance::Now,
        Some(wait) if connections.of_unknown_age == 0 => Acceptance::After(*wait),
        _ => Acceptance::Unknown,
    }
}

/// The connections of one voter.
struct Connections {
    /// For each connection, the time until it is 5 s old; the shortest first.
    waits: Vec<Duration>,
    /// How many others have been watched for less than 5 s, but may be older.
    of_unknown_age: usize,
    /// The names of the voters that it is not connected to.
    missing: Vec<String>,
}

impl Connections {
    /// `None` if its metrics were not read.
    fn to_other_voters(situation: &Situation, voter: &AnsweringVoter<'_>) -> Option<Self> {
        let since_by_peer = voter.node.connections.as_ref()?;

        // a member is always connected to itself
        let mut connections = Self {
            waits: vec![Duration::ZERO],
            of_unknown_age: 0,
            missing: Vec::new(),
        };
        for peer in situation.voters().filter(|peer| peer.id != voter.member.id) {
            let Some(since) = since_by_peer.get(&peer.id) else {
                connections.missing.push(peer.label());
                continue;
            };

            let wait = MIN_CONNECTION_AGE.saturating_sub(situation.now.since(since.time));
            if wait.is_zero() || since.is_start_observed {
                connections.waits.push(wait);
            } else {
                connections.of_unknown_age += 1;
            }
        }

        connections.waits.sort();
        Some(connections)
    }
}
