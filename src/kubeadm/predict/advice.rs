//! May the next control plane join now, and if not, why?

use std::time::Duration;

use serde::Serialize;

use super::rules::rule;
use super::situation::{Asked, Reply, Situation};
use crate::event::upstream::etcd::{self, Alarm, CONNECTED_FOR};
use crate::event::{Member, MemberStatus};
use crate::kubeadm::version_rules::Health;
use crate::sys::clock::human;

const START_VOTERS: &str =
    "start the voters that are down, or remove them with `etcdctl member remove ID`";

use Answer::{CannotTell, No, Yes};

/// An answer; the worst comes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// It may start.
    Yes,
    /// Not enough was seen to tell.
    CannotTell,
    /// It would fail, or wait.
    No,
}

impl Answer {
    /// As text.
    pub fn words(self) -> &'static str {
        match self {
            Self::Yes => "yes",
            Self::No => "no",
            Self::CannotTell => "cannot tell",
        }
    }
}

/// What one rule says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The rule's name: `learner-limit`.
    pub rule: &'static str,
    /// May the join start, according to this rule?
    pub answer: Answer,
    /// What was seen.
    pub saw: String,
    /// What to do; empty if nothing is wrong.
    pub remedy: Option<String>,
    /// The rule, and where it comes from.
    pub source: String,
}

impl Finding {
    /// `name`, with the rules that it applies, by their ids.
    fn new(
        name: &'static str,
        rules: &[&str],
        answer: Answer,
        saw: impl Into<String>,
        remedy: &str,
    ) -> Self {
        let rules: Vec<String> = rules
            .iter()
            .filter_map(|id| rule(id))
            .map(|rule| format!("{} ({})", rule.says, rule.source))
            .collect();
        let remedy = (answer != Answer::Yes).then(|| remedy.to_owned());
        Self {
            rule: name,
            answer,
            saw: saw.into(),
            remedy,
            source: rules.join("; or, by version: "),
        }
    }
}

/// May the next control plane join now?
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Advice {
    /// The worst answer of all rules.
    pub answer: Answer,
    /// What each rule says.
    pub rules: Vec<Finding>,
}

impl Advice {
    /// The findings that keep the answer from being yes.
    pub fn reasons(&self) -> impl Iterator<Item = &Finding> {
        self.rules
            .iter()
            .filter(|finding| finding.answer != Answer::Yes && finding.answer == self.answer)
    }

    /// One line: the answer, and what keeps it from being yes.
    pub fn line(&self) -> String {
        let why: Vec<String> = self
            .reasons()
            .map(|finding| format!("{}: {}", finding.rule, finding.saw))
            .collect();
        if why.is_empty() {
            self.answer.words().to_owned()
        } else {
            format!("{} ({})", self.answer.words(), why.join("; "))
        }
    }
}

/// Applies all rules, in the order in which a join meets them.
pub fn advise(seen: &Situation) -> Advice {
    let rules = vec![
        quorum(seen),
        health(seen),
        alarms(seen),
        learner_limit(seen),
        connected(seen),
    ];
    Advice {
        answer: rules
            .iter()
            .map(|finding| finding.answer)
            .max()
            .unwrap_or(CannotTell),
        rules,
    }
}

/// kubeadm's client begins with a linearizable member list, and etcd adds no member without a quorum.
fn quorum(seen: &Situation) -> Finding {
    let finding = |answer, saw, remedy| Finding::new("quorum", &["quorum"], answer, saw, remedy);
    let Err(why) = &seen.settled else {
        return finding(
            Yes,
            format!(
                "a linearizable member list with {} members",
                seen.list.len()
            ),
            "",
        );
    };
    let saw = format!(
        "no linearizable member list: {why}; {} of {} voters answer",
        seen.answering().count(),
        seen.voters()
    );
    let has_leader = seen.answering().any(|(.., status)| status.leader.0 != 0);
    if has_leader
        || seen
            .nodes
            .iter()
            .all(|asked| matches!(asked.reply, Reply::Unseen(_)))
    {
        return finding(
            CannotTell,
            saw,
            "ask again, or watch the members with `joinder watch`",
        );
    }
    let remedy = "start voters until more than half of them answer: without a quorum no member can be added or removed";
    finding(
        No,
        format!("{saw}, and none of them knows a leader"),
        remedy,
    )
}

/// What kubeadm's `check-etcd` finds, without alarms.
fn health(seen: &Situation) -> Finding {
    let (mut all, mut up, mut unseen, mut saw) = (0, 0, 0, Vec::new());
    for voter in seen.started_voters() {
        all += 1;
        match seen.reply_of(voter) {
            Some(Reply::Status(_)) => up += 1,
            Some(Reply::Silent(why)) => saw.push(format!("{}: {why}", voter.name)),
            Some(Reply::Unseen(_)) => unseen += 1,
            None => saw.push(format!("{} runs on no node of this cluster", voter.name)),
        }
    }
    let policies = seen.health();
    let answer = match () {
        () if all == 0 => CannotTell,
        () if policies.iter().all(|health| health.passes(up, all)) => Yes,
        () if policies
            .iter()
            .any(|health| health.passes(up + unseen, all)) =>
        {
            CannotTell
        }
        () => No,
    };
    let costs_time = answer == Yes && !saw.is_empty();
    if unseen > 0 {
        saw.push(format!("{unseen} could not be asked"));
    }
    if costs_time {
        saw.push(
            "check-etcd waits etcdAPICall, 2 minutes by default, for each that is down".into(),
        );
    }
    saw.insert(0, format!("{up} of {all} started voters answer"));
    Finding::new(
        "health",
        &rules_of(&policies),
        answer,
        saw.join("; "),
        START_VOTERS,
    )
}

fn rules_of(policies: &[Health]) -> Vec<&'static str> {
    policies
        .iter()
        .map(|health| {
            if *health == Health::Each {
                "health-each"
            } else {
                "health-majority"
            }
        })
        .collect()
}

/// All members report an alarm, and the newer check of health counts who reports errors as unhealthy.
fn alarms(seen: &Situation) -> Finding {
    let Some(first) = seen.errors().next() else {
        return Finding::new("alarms", &["alarm"], Yes, "none", "");
    };
    let ill = seen
        .answering()
        .filter(|(.., status)| !status.errors.is_empty())
        .count();
    let (well, all) = (
        seen.answering().count() - ill,
        seen.started_voters().count(),
    );
    let policies = seen.health();
    let (answer, more) = match policies[..] {
        [Health::Each] => (Yes, ", which this kubeadm ignores"),
        _ if Health::Majority.passes(well, all) => (Yes, ", the others nothing"),
        [Health::Majority] => (No, ""),
        _ => (CannotTell, "; whether this kubeadm ignores it is not known"),
    };
    let remedy = match Alarm::of(first) {
        Some(_) => {
            "check `etcdctl alarm list`; for NOSPACE compact and defragment, then `etcdctl alarm disarm`"
        }
        None => "check etcd's logs: this is not an alarm, but an error that counts as one",
    };
    Finding::new(
        "alarms",
        &["alarm"],
        answer,
        format!("{ill} of {all} voters report {first}{more}"),
        remedy,
    )
}

/// etcd takes no more learners than `--max-learners`.
fn learner_limit(seen: &Situation) -> Finding {
    let finding = |answer, saw, remedy: &str| {
        Finding::new("learner-limit", &["learner-limit"], answer, saw, remedy)
    };
    let learners: Vec<&Member> = seen.list.iter().filter(|member| member.learner).collect();
    if learners.is_empty() {
        return finding(Yes, "no learner".to_owned(), "");
    }
    let (who, remedies): (Vec<String>, Vec<Option<String>>) =
        learners.iter().map(|learner| holder(seen, learner)).unzip();
    let (who, remedies) = (
        who.join("; "),
        remedies
            .into_iter()
            .flatten()
            .collect::<Vec<_>>()
            .join("; "),
    );
    let remedy = if remedies.is_empty() {
        "wait until it is promoted"
    } else {
        &remedies
    };
    match seen.max_learners() {
        Ok(limit) => {
            let answer = if learners.len() < limit { Yes } else { No };
            finding(
                answer,
                format!(
                    "{} learners, at most {limit} allowed: {who}",
                    learners.len()
                ),
                remedy,
            )
        }
        Err(why) => finding(
            CannotTell,
            format!(
                "{} learners: {who}; the limit is not known: {why}",
                learners.len()
            ),
            remedy,
        ),
    }
}

/// The node that a learner belongs to, and what to do if the learner will not be promoted.
fn holder(seen: &Situation, learner: &Member) -> (String, Option<String>) {
    let node = seen.node_of(learner);
    let started = if learner.started() {
        "started"
    } else {
        "not started"
    };
    let name = match node {
        Some(asked) if !learner.started() => format!("{} of {}", learner.id, asked.node),
        _ => learner.label(),
    };
    let remove = format!("`etcdctl member remove {}`", learner.id);
    match node {
        Some(asked) if asked.kubeadm_runs => (
            format!("{name} ({started}), whose kubeadm is running"),
            None,
        ),
        Some(asked) => {
            let again = format!(
                "run `kubeadm join phase etcd-join` on {} again, or remove the learner with {remove}",
                asked.node
            );
            (
                format!("{name} ({started}), whose node runs no kubeadm: it will not be promoted"),
                Some(again),
            )
        }
        None => (
            format!("{name} ({started}), of no node of this cluster: it will not be promoted"),
            Some(format!("remove it with {remove}")),
        ),
    }
}

/// Would this member accept a new member now?
enum Adds {
    Yes,
    /// Yes, after this time.
    In(Duration),
    /// Its connections have not been watched for long enough.
    Unknown,
    /// It does not report its connections.
    Unreported,
    No(String),
}

/// The member that kubeadm asks must have been connected to enough voters for 5 s.
fn connected(seen: &Situation) -> Finding {
    let finding =
        |answer, saw, remedy| Finding::new("connected", &["connected"], answer, saw, remedy);
    let (mut all, mut ready, mut unknown, mut wait, mut broken) = (0, 0, false, None, Vec::new());
    let mut unreported = Vec::new();
    for (member, asked, status) in seen.answering() {
        all += 1;
        match adds(seen, member, asked, status) {
            Adds::Yes => ready += 1,
            Adds::In(time) => wait = wait.max(Some(time)),
            Adds::Unknown => unknown = true,
            Adds::Unreported => unreported.push(member.label()),
            Adds::No(why) => broken.push(format!("{} {why}", member.label())),
        }
    }
    match wait {
        _ if all == 0 => finding(CannotTell, "no voter answers".to_owned(), START_VOTERS),
        _ if ready == all && seen.voters() == 1 => finding(
            Yes,
            "a single voter adds members at any time".to_owned(),
            "",
        ),
        _ if ready == all => finding(
            Yes,
            format!("{all} voters have been connected to enough others for 5 s"),
            "",
        ),
        _ if broken.len() == all => finding(No, broken.join("; "), START_VOTERS),
        _ if !unreported.is_empty() => {
            let saw = format!(
                "the metric {} is missing on {}",
                etcd::metric::ACTIVE_PEERS,
                unreported.join(", ")
            );
            finding(
                CannotTell,
                saw,
                "check that these members reach their peers; if they do, this etcd has another name for the metric",
            )
        }
        Some(time) if !unknown && broken.is_empty() => {
            let saw = format!(
                "a voter was promoted or restarted less than 5 s ago: wait for another {}",
                human(time)
            );
            finding(
                No,
                saw,
                "wait; kubeadm retries by itself until etcdAPICall has passed",
            )
        }
        _ if broken.is_empty() => finding(
            CannotTell,
            "connections have not been watched for 5 s yet".to_owned(),
            "ask again in a few seconds",
        ),
        _ => {
            let saw = format!(
                "{ready} of {all} voters accept new members; {}",
                broken.join("; ")
            );
            finding(
                CannotTell,
                saw,
                "ask again: which voter kubeadm asks is up to its client",
            )
        }
    }
}

fn adds(seen: &Situation, member: &Member, asked: &Asked, status: &MemberStatus) -> Adds {
    let voters = seen.voters();
    if voters == 1 {
        return Adds::Yes;
    }
    if asked.lacks_peer_metric {
        return Adds::Unreported;
    }
    let (Ok(rules), Some(held)) = (etcd::Rules::of(&status.version), &asked.held) else {
        return Adds::Unknown;
    };
    let needed = rules.connections_needed(voters);
    let others = || {
        seen.list
            .iter()
            .filter(|other| !other.learner && other.id != member.id)
    };
    // the remaining time of each connection, and how many are unknown; a member is always connected to itself
    let (mut waits, mut unsure) = (vec![Duration::ZERO], 0);
    for since in others().filter_map(|other| held.get(&other.id)) {
        match CONNECTED_FOR.saturating_sub(seen.now.since(since.at)) {
            wait if wait.is_zero() || since.begin_seen => waits.push(wait),
            _ => unsure += 1,
        }
    }
    waits.sort();
    if waits.len() + unsure < needed {
        let missing: Vec<String> = others()
            .filter(|other| !held.contains_key(&other.id))
            .map(Member::label)
            .collect();
        let connected = waits.len() + unsure;
        return Adds::No(format!(
            "is connected to {connected} of {voters} voters, itself included, and needs {needed}: not to {}",
            missing.join(", ")
        ));
    }
    match waits.get(needed - 1) {
        Some(wait) if wait.is_zero() => Adds::Yes,
        Some(wait) if unsure == 0 => Adds::In(*wait),
        _ => Adds::Unknown,
    }
}
