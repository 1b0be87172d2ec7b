//! The checks that decide whether the next control plane may join now.

use super::advice::{Advice, Answer, Check, Finding, START_VOTERS_REMEDY};
use super::connections::check_connections;
use super::rules::{self, Rule};
use super::situation::{MemberReply, Situation};
use crate::event::upstream::etcd::Alarm;
use crate::event::{Member, MemberId};
use crate::kubeadm::version_rules::HealthCheck;

/// The leader in the status of a member that knows none.
const NO_LEADER: MemberId = MemberId(0);

/// Applies all rules, in the order in which a join meets them.
pub fn advise(situation: &Situation) -> Advice {
    let findings = vec![
        check_quorum(situation),
        check_health(situation),
        check_alarms(situation),
        check_learner_limit(situation),
        check_connections(situation),
    ];

    let worst_answer = findings.iter().map(|finding| finding.answer).max();
    Advice {
        answer: worst_answer.unwrap_or(Answer::CannotTell),
        findings,
    }
}

/// kubeadm's client begins with a linearizable member list, and etcd adds no member without a quorum.
fn check_quorum(situation: &Situation) -> Finding {
    let check = Check {
        name: "quorum",
        rules: &[rules::QUORUM],
    };
    let Some(error) = &situation.member_list_error else {
        let members = situation.members.len();
        return check.yes(format!("a linearizable member list with {members} members"));
    };

    let answering = situation.answering_voters().count();
    let voters = situation.voters().count();
    let observation =
        format!("no linearizable member list: {error}; {answering} of {voters} voters answer");

    let has_leader = situation
        .answering_voters()
        .any(|voter| voter.status.leader != NO_LEADER);
    let none_was_asked = situation
        .nodes
        .iter()
        .all(|node| matches!(node.reply, MemberReply::NotAsked(_)));
    if has_leader || none_was_asked {
        return check.cannot_tell(
            observation,
            "ask again, or watch the members with `joinder watch`",
        );
    }

    check.no(
        format!("{observation}, and none of them knows a leader"),
        "start voters until more than half of them answer: without a quorum no member can be added or removed",
    )
}

/// What kubeadm's `check-etcd` finds, without alarms.
fn check_health(situation: &Situation) -> Finding {
    let voters = VoterHealth::count(situation);
    let health_checks = situation.possible_health_checks();
    let answer = voters.answer(&health_checks);

    let mut observations = vec![format!(
        "{} of {} started voters answer",
        voters.answering, voters.started
    )];
    observations.extend_from_slice(&voters.down);
    if voters.not_asked > 0 {
        observations.push(format!("{} could not be asked", voters.not_asked));
    }
    if answer == Answer::Yes && !voters.down.is_empty() {
        observations.push(
            "check-etcd waits etcdAPICall, 2 minutes by default, for each that is down".into(),
        );
    }

    let rules: Vec<Rule> = health_checks.into_iter().map(health_rule).collect();
    let check = Check {
        name: "health",
        rules: &rules,
    };
    check.finding(answer, observations.join("; "), START_VOTERS_REMEDY)
}

/// How the started voters answer.
#[derive(Default)]
struct VoterHealth {
    started: usize,
    answering: usize,
    not_asked: usize,
    /// Each of the others, with the reason.
    down: Vec<String>,
}

impl VoterHealth {
    fn count(situation: &Situation) -> Self {
        let mut health = Self::default();
        for voter in situation.started_voters() {
            health.started += 1;
            match situation.reply_of(voter) {
                Some(MemberReply::Status(_)) => health.answering += 1,
                Some(MemberReply::NotAsked(_)) => health.not_asked += 1,
                Some(MemberReply::NoAnswer(error)) => {
                    health.down.push(format!("{}: {error}", voter.name));
                }
                None => health
                    .down
                    .push(format!("{} runs on no node of this cluster", voter.name)),
            }
        }
        health
    }

    /// Yes or no only if that holds for each of the checks, and however the voters are that were not asked.
    fn answer(&self, checks: &[HealthCheck]) -> Answer {
        if self.started == 0 {
            return Answer::CannotTell;
        }

        let possibly_healthy = self.answering + self.not_asked;
        if checks
            .iter()
            .all(|check| check.passes(self.answering, self.started))
        {
            Answer::Yes
        } else if checks
            .iter()
            .any(|check| check.passes(possibly_healthy, self.started))
        {
            Answer::CannotTell
        } else {
            Answer::No
        }
    }
}

fn health_rule(check: HealthCheck) -> Rule {
    match check {
        HealthCheck::Each => rules::HEALTH_EACH,
        HealthCheck::Majority => rules::HEALTH_MAJORITY,
    }
}

/// All members report an alarm, and the newer check of health counts who reports errors as unhealthy.
fn check_alarms(situation: &Situation) -> Finding {
    let check = Check {
        name: "alarms",
        rules: &[rules::ALARM],
    };
    let Some(first_error) = situation.errors().next() else {
        return check.yes("none");
    };

    let started = situation.started_voters().count();
    let healthy = situation
        .answering_voters()
        .filter(|voter| voter.status.errors.is_empty())
        .count();
    let unhealthy = situation.answering_voters().count() - healthy;

    let observation = format!("{unhealthy} of {started} voters report {first_error}");
    let remedy = match Alarm::parse(first_error) {
        Some(_) => {
            "check `etcdctl alarm list`; for NOSPACE compact and defragment, then `etcdctl alarm disarm`"
        }
        None => "check etcd's logs: this is not an alarm, but an error that counts as one",
    };

    match situation.possible_health_checks()[..] {
        [HealthCheck::Each] => check.yes(format!("{observation}, which this kubeadm ignores")),
        _ if HealthCheck::Majority.passes(healthy, started) => {
            check.yes(format!("{observation}, the others nothing"))
        }
        [HealthCheck::Majority] => check.no(observation, remedy),
        _ => check.cannot_tell(
            format!("{observation}; whether this kubeadm ignores it is not known"),
            remedy,
        ),
    }
}

/// etcd takes no more learners than `--max-learners`.
fn check_learner_limit(situation: &Situation) -> Finding {
    let check = Check {
        name: "learner-limit",
        rules: &[rules::LEARNER_LIMIT],
    };
    let learners: Vec<LearnerReport> = situation
        .members
        .iter()
        .filter(|member| member.is_learner)
        .map(|learner| report_learner(situation, learner))
        .collect();
    if learners.is_empty() {
        return check.yes("no learner");
    }

    let count = learners.len();
    let descriptions: Vec<&str> = learners
        .iter()
        .map(|learner| learner.description.as_str())
        .collect();
    let descriptions = descriptions.join("; ");
    let remedy = combine_remedies(&learners);

    match situation.max_learners() {
        Ok(limit) => {
            let answer = if count < limit {
                Answer::Yes
            } else {
                Answer::No
            };
            check.finding(
                answer,
                format!("{count} learners, at most {limit} allowed: {descriptions}"),
                &remedy,
            )
        }
        Err(error) => check.cannot_tell(
            format!("{count} learners: {descriptions}; the limit is not known: {error}"),
            &remedy,
        ),
    }
}

struct LearnerReport {
    /// Which node it belongs to, and whether it will be promoted.
    description: String,
    /// What to do if it will not.
    remedy: Option<String>,
}

fn report_learner(situation: &Situation, learner: &Member) -> LearnerReport {
    let node = situation.node_of(learner);
    let name = match node {
        _ if learner.has_started() => format!("{} (started)", learner.label()),
        Some(node) => format!("{} of {} (not started)", learner.id, node.name),
        None => format!("{} (not started)", learner.label()),
    };
    let remove_command = format!("`etcdctl member remove {}`", learner.id);

    match node {
        Some(node) if node.kubeadm_runs => LearnerReport {
            description: format!("{name}, whose kubeadm is running"),
            remedy: None,
        },
        Some(node) => LearnerReport {
            description: format!("{name}, whose node runs no kubeadm: it will not be promoted"),
            remedy: Some(format!(
                "run `kubeadm join phase etcd-join` on {} again, or remove the learner with {remove_command}",
                node.name
            )),
        },
        None => LearnerReport {
            description: format!("{name}, of no node of this cluster: it will not be promoted"),
            remedy: Some(format!("remove it with {remove_command}")),
        },
    }
}

fn combine_remedies(learners: &[LearnerReport]) -> String {
    let remedies: Vec<&str> = learners
        .iter()
        .filter_map(|learner| learner.remedy.as_deref())
        .collect();
    if remedies.is_empty() {
        "wait until it is promoted".to_owned()
    } else {
        remedies.join("; ")
    }
}
