//! The checks that decide whether the next control plane may join now.

use super::advice::{Advice, Answer, Check, Finding, START_VOTERS_REMEDY};
use super::connection_check::check_connections;
use super::rules::{self, Rule};
use super::situation::{MemberReply, Situation};
use crate::event::Member;
use crate::event::upstream::etcd::Alarm;
use crate::kubeadm::version_rules::HealthCheck;

/// Decides whether the next control plane may join now. All checks run, in the order in which a join meets them, and the worst of their
/// answers is the result.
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

/// Advises whether etcd has the quorum that a join needs, which a linearizable member list proves.
///
/// Without such a list, the answer is only a certain no if members were asked and none of them knows a leader.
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
        .any(|voter| voter.status.knows_leader());
    let was_nobody_asked = situation
        .nodes
        .iter()
        .all(|node| matches!(node.reply, MemberReply::NotAsked(_)));
    if has_leader || was_nobody_asked {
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

/// Advises whether enough voters answer for kubeadm's `check-etcd` phase. Alarms are left to [`check_alarms`].
fn check_health(situation: &Situation) -> Finding {
    let voters = VoterHealth::count(situation);
    // there are two if the version of kubeadm is not known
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
    /// Sorts the started voters by whether they answer, are down, or could not be asked.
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

    /// Whether kubeadm's health check passes, given that it is one of `possible_checks`.
    ///
    /// The answer is only yes or no if it is the same for each of them, and whether or not the voters that could not be asked are healthy.
    fn answer(&self, possible_checks: &[HealthCheck]) -> Answer {
        if self.started == 0 {
            return Answer::CannotTell;
        }

        let passes_at_worst = possible_checks
            .iter()
            .all(|check| check.passes(self.answering, self.started));
        let passes_at_best = possible_checks
            .iter()
            .any(|check| check.passes(self.answering + self.not_asked, self.started));

        if passes_at_worst {
            Answer::Yes
        } else if passes_at_best {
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

/// Advises whether errors in the voters' statuses, usually alarms, would fail kubeadm's `check-etcd` phase.
///
/// Versions of kubeadm that require an answer of each voter ignore these errors. Those that require a majority count a voter with errors
/// as unhealthy.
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

    let kubeadm_check = situation.health_check();
    if kubeadm_check == Some(HealthCheck::Each) {
        return check.yes(format!("{observation}, which this kubeadm ignores"));
    }
    if HealthCheck::Majority.passes(healthy, started) {
        return check.yes(format!("{observation}, the others nothing"));
    }

    let is_version_known = kubeadm_check.is_some();
    if is_version_known {
        check.no(observation, remedy)
    } else {
        check.cannot_tell(
            format!("{observation}; whether this kubeadm ignores it is not known"),
            remedy,
        )
    }
}

/// Advises whether etcd has room for another learner; it takes no more than `--max-learners`.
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
    let description_list: Vec<&str> = learners
        .iter()
        .map(|learner| learner.description.as_str())
        .collect();
    let descriptions = description_list.join("; ");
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

/// Describes a learner for the user, and says how to get rid of it if nothing will promote it. Only the kubeadm on the learner's own node
/// asks for its promotion.
fn report_learner(situation: &Situation, learner: &Member) -> LearnerReport {
    let node = situation.node_of(learner);
    let name = if learner.has_started() {
        format!("{} (started)", learner.label())
    } else if let Some(node) = node {
        format!("{} of {} (not started)", learner.id, node.name)
    } else {
        format!("{} (not started)", learner.label())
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

/// What to do about these learners: the remedy of each one that is stuck, or to wait if all of them will be promoted.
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
