//! The checks that decide whether the next control plane may join now.

use super::advice::{Advice, AdviceReason, Answer, Check, START_VOTERS_REMEDY};
use super::connection_check::check_connections;
use super::rules::{self, Rule};
use super::situation::{ControlPlaneProbe, MemberReply, Situation};
use crate::kubeadm::version_rules::HealthCheck;
use joinder_model::event::Member;
use joinder_model::event::upstream::etcd::Alarm;

/// Decides whether the next control plane may join now. All checks run, in the order in which a join meets them, and the worst of their
/// answers is the result.
pub(crate) fn advise(situation: &Situation) -> Advice {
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

/// Advises whether etcd has the quorum that a join needs. A linearizable member list proves it, because etcd only gives
/// such a list with a quorum.
fn check_quorum(situation: &Situation) -> AdviceReason {
    let check = Check {
        name: "quorum",
        rules: &[rules::JOIN_NEEDS_QUORUM],
    };
    let Some(error) = &situation.member_list_error else {
        let members = situation.members.len();
        return check.yes(format!("a linearizable member list with {members} members"));
    };

    let answering = situation.answering_voters().count();
    let voters = situation.voters().count();
    let observation =
        format!("no linearizable member list: {error}; {answering} of {voters} voters answer");

    let may_still_have_quorum = situation.has_leader() || situation.was_no_member_asked();
    if may_still_have_quorum {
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
fn check_health(situation: &Situation) -> AdviceReason {
    // Depending on its version, kubeadm requires each voter or a majority. If the version is not known, both are possible.
    let possible_requirements = situation.possible_health_checks();
    let voters = VoterHealth::count(situation);
    let answer = voters.would_pass(&possible_requirements);

    let mut observations = voters.describe();
    let passes_with_voters_down = answer == Answer::Yes && !voters.down.is_empty();
    if passes_with_voters_down {
        observations.push(
            "check-etcd waits etcdAPICall, 2 minutes by default, for each that is down".into(),
        );
    }

    let rules_to_cite: Vec<Rule> = possible_requirements.into_iter().map(health_rule).collect();
    let check = Check {
        name: "health",
        rules: &rules_to_cite,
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

    /// Says how many voters answer, why each of those that are down does not, and how many could not be asked.
    fn describe(&self) -> Vec<String> {
        let mut parts = vec![format!(
            "{} of {} started voters answer",
            self.answering, self.started
        )];
        parts.extend_from_slice(&self.down);
        if self.not_asked > 0 {
            parts.push(format!("{} could not be asked", self.not_asked));
        }
        parts
    }

    /// Whether these voters would pass kubeadm's health check of etcd. The answer is yes if they pass even in the worst
    /// case, and no if they fail even in the best case.
    ///
    /// The cases differ in which of `possible_checks` this kubeadm makes, and in the health of the voters that could
    /// not be asked.
    fn would_pass(&self, possible_checks: &[HealthCheck]) -> Answer {
        // `started` is the number of voters that kubeadm would ask: all that have ever run.
        if self.started == 0 {
            return Answer::CannotTell;
        }

        let certainly_healthy = self.answering;
        let possibly_healthy = self.answering + self.not_asked;
        let certainly_passes = possible_checks
            .iter()
            .all(|check| check.passes(certainly_healthy, self.started));
        let possibly_passes = possible_checks
            .iter()
            .any(|check| check.passes(possibly_healthy, self.started));

        if certainly_passes {
            Answer::Yes
        } else if possibly_passes {
            Answer::CannotTell
        } else {
            Answer::No
        }
    }
}

fn health_rule(check: HealthCheck) -> Rule {
    match check {
        HealthCheck::Each => rules::EACH_VOTER_MUST_ANSWER,
        HealthCheck::Majority => rules::MAJORITY_MUST_BE_HEALTHY,
    }
}

/// Advises whether kubeadm's `check-etcd` phase would pass despite the errors that voters report, which are usually
/// alarms.
fn check_alarms(situation: &Situation) -> AdviceReason {
    let check = Check {
        name: "alarms",
        rules: &[rules::ALARM_MAKES_ALL_UNHEALTHY],
    };
    let Some(first_error) = situation.errors().next() else {
        return check.yes("none");
    };

    // kubeadm counts all voters that have ever started, whether or not they answer now.
    let started = situation.started_voters().count();
    let without_errors = situation
        .answering_voters()
        .filter(|voter| voter.status.errors.is_empty())
        .count();
    let with_errors = situation.answering_voters().count() - without_errors;
    let has_healthy_majority = HealthCheck::Majority.passes(without_errors, started);

    let observation = format!("{with_errors} of {started} voters report {first_error}");
    let remedy = remedy_for_status_error(first_error);
    let health_check = situation.health_check();
    // An older kubeadm only requires an answer from each voter. A newer one requires a majority without errors.
    if health_check == Some(HealthCheck::Each) {
        return check.yes(format!("{observation}, which this kubeadm ignores"));
    }
    if has_healthy_majority {
        return check.yes(format!("{observation}, the others nothing"));
    }
    if health_check.is_none() {
        return check.cannot_tell(
            format!("{observation}; whether this kubeadm ignores it is not known"),
            remedy,
        );
    }
    check.no(observation, remedy)
}

fn remedy_for_status_error(error: &str) -> &'static str {
    if Alarm::parse(error).is_some() {
        "check `etcdctl alarm list`; for NOSPACE compact and defragment, then `etcdctl alarm disarm`"
    } else {
        "check etcd's logs: this is not an alarm, but an error that counts as one"
    }
}

/// Advises whether etcd has room for another learner; it takes no more than `--max-learners`.
fn check_learner_limit(situation: &Situation) -> AdviceReason {
    let check = Check {
        name: "learner-limit",
        rules: &[rules::LEARNER_LIMIT],
    };
    let learners: Vec<LearnerReport> = situation
        .learners()
        .map(|learner| report_learner(situation, learner))
        .collect();
    if learners.is_empty() {
        return check.yes("no learner");
    }

    let count = learners.len();
    let descriptions = combine_descriptions(&learners);
    let remedy = combine_remedies(&learners);

    let limit = match situation.max_learners() {
        Ok(limit) => limit,
        Err(error) => {
            let observation =
                format!("{count} learners: {descriptions}; the limit is not known: {error}");
            return check.cannot_tell(observation, &remedy);
        }
    };

    let observation = format!("{count} learners, at most {limit} allowed: {descriptions}");
    if count < limit {
        check.yes(observation)
    } else {
        check.no(observation, &remedy)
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
    let name = name_learner(learner, node);
    let remove_command = format!("`etcdctl member remove {}`", learner.id);

    match node {
        Some(node) if node.is_kubeadm_running => LearnerReport {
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

/// Names a learner, and says whether it has started. A learner has no name before its start, so its node is named then.
fn name_learner(learner: &Member, node: Option<&ControlPlaneProbe>) -> String {
    if learner.has_started() {
        return format!("{} (started)", learner.label());
    }
    match node {
        Some(node) => format!("{} of {} (not started)", learner.id, node.name),
        None => format!("{} (not started)", learner.label()),
    }
}

fn combine_descriptions(learners: &[LearnerReport]) -> String {
    let descriptions: Vec<&str> = learners
        .iter()
        .map(|learner| learner.description.as_str())
        .collect();
    descriptions.join("; ")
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
