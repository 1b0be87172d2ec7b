//! Any API server will do: each accepts the tokens of all, reads the Secrets of all, admits what the others admit, and serves the resources of all.
//!
//! An API server also answers 401 or 500 while it lacks etcd. So an error only counts if the same server has read from etcd before and
//! after it, and if it lasts.
//!
//! Upstream: siderolabs/talos#9609, k3s-io/k3s#13598.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::api_server::{ApiServer, Problem};
use super::served_resources::compare_resources;
use super::tokens_and_objects::{Trials, remove_probe_objects, try_tokens_and_objects};
use crate::invariant::alive_at_end::has_alarm;
use crate::invariant::prober::{require_all, retry};
use crate::invariant::{
    IfWatched, Invariant, InvariantInfo, OnViolation, Policy, ProbeRule, Prober, Rule, RuleContext,
    RuleResult, Symptom, Violation,
};
use joinder_cluster::Cluster;
use joinder_cluster::node::Node;
use joinder_model::event::{
    Event, EventRecord, FindingKind, Harm, Incident, ProbeFailure, ProbeResult,
};
use joinder_model::state::ClusterState;
use joinder_steps::step::ApiError;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(in crate::invariant) const INFO: InvariantInfo = InvariantInfo {
    requirement: "each API server accepts the tokens, writes and reads the objects, and lists the resources that any of them has",
    evidence: "a service account token, a Secret and the dry run of a ConfigMap from each API server that responds, and a list of each resource in its discovery; with the probes of a Ready cluster, after a task that declares `wrong-answers`, and before the cluster ends",
    tolerance: "10 s; API servers of different versions may have different resources; aggregated APIs and conversion webhooks are not judged; not applicable after a split, or if all API servers [refuse](#if-the-cluster-refuses-joinder) one of the probe's objects",
    inconclusive_if: "an API server that reads from etcd did not answer one of these requests for 40 s, unless a task has failed, a fault is active or etcd has an alarm",
    advice: "compare the API servers' flags, service account keys, and encryption and admission configurations, and look for the error in their logs",
    ..InvariantInfo::DEFAULTS
};

pub(in crate::invariant) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::FinishTasks,
    needs: &[],
    if_watched: IfWatched::Never,
    follows_failed_join: false,
};

const TIMEOUT: Duration = Duration::from_secs(10);
/// After an outage of etcd, a server holds lists back until it has filled its caches again.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(in crate::invariant) struct AnyApiServer {
    probes: ProbeRule,
    /// By node: from the last probe that its API server has passed to the first one that it has failed.
    wrong_since: BTreeMap<String, TimeRange>,
    last_probe: Option<Stamp>,
}

impl Rule for AnyApiServer {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let result = self.probes.check_event(record, context);
        let Event::Probed {
            invariant,
            began,
            result: Ok(_) | Err(ProbeFailure::Broken(_)),
            nodes,
        } = &record.event
        else {
            return result;
        };
        if *invariant != Invariant::AnyApiServer.check_id() {
            return result;
        }

        let last_probe = self.last_probe.replace(*began);
        let since_last_probe =
            TimeRange::new(last_probe.unwrap_or(context.state.cluster_began), *began);
        self.wrong_since.retain(|node, _| nodes.contains(node));
        for node in nodes {
            self.wrong_since
                .entry(node.clone())
                .or_insert(since_last_probe);
        }

        // Those that were wrong earlier have had their ruling.
        let time = self
            .wrong_since
            .values()
            .copied()
            .max()
            .unwrap_or(since_last_probe);
        let newest = self.wrong_since.iter().filter(|(_, since)| **since == time);
        let incident = Incident {
            harm: Harm::WrongAnswers,
            nodes: newest.map(|(node, _)| node.clone()).collect(),
            time,
        };
        result.map_err(|violation| {
            violation
                .with_incident(incident)
                .with_symptom(Symptom::WrongAnswer)
        })
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        self.probes.final_result(context)
    }
}

/// Tries the API servers that the workflow does not keep down. After a `failure` that has ended the tasks, they need not answer.
pub async fn probe_api_servers(prober: Prober<'_>, cluster: &Cluster, failure: Option<&str>) {
    let case = prober.case;
    let mut nodes: Vec<Arc<Node>> = cluster.control_planes().cloned().collect();
    let applies = case.events.read_state(|state| {
        let state = &state.cluster;
        nodes.retain(|node| !state.intents.is_in_force(Harm::ApiOutage, &node.name));
        state.is_initialized() && state.split.is_none() && !cluster.is_etcd_only()
    });
    if !applies || prober.stop.soft.is_cancelled() {
        return;
    }

    let servers: Vec<ApiServer<'_>> = nodes.iter().map(|node| ApiServer { node, case }).collect();
    let probe = async {
        let find_excuse =
            || failure.or_else(|| (case.events).read_state(|state| excuse_silence(&state.cluster)));
        let result = try_until_right(&servers, find_excuse().is_none()).await;
        match (result, find_excuse()) {
            (Err(ProbeFailure::NotCollected(_)), Some(excuse)) => {
                Err(ProbeFailure::not_applicable(excuse))
            }
            (result, _) => result,
        }
    };
    prober.run(Invariant::AnyApiServer, probe).await;

    // The signal has ended the probe wherever it was, and the cluster may be kept.
    if prober.stop.soft.is_cancelled() {
        let removal = remove_probe_objects(&servers);
        prober.stop.hard.run_until_cancelled(removal).await;
    }
}

/// Other invariants judge these.
fn excuse_silence(state: &ClusterState) -> Option<&'static str> {
    if has_alarm(state) {
        Some("etcd has an alarm")
    } else if state.active_fault().is_some() {
        Some("a fault is active")
    } else {
        None
    }
}

async fn try_until_right(servers: &[ApiServer<'_>], must_answer: bool) -> ProbeResult {
    let mut suspects = BTreeSet::new();
    let mut attempt = async || try_servers(servers, &mut suspects).await;
    match retry(TIMEOUT, &mut attempt).await {
        // On a busy machine, the first attempt can take all the time.
        Err(ProbeFailure::Broken(_)) => attempt().await,
        Err(ProbeFailure::NotCollected(_)) if must_answer => retry(SILENCE_TIMEOUT, attempt).await,
        result => result,
    }
}

/// `suspects` collects the nodes that have given a wrong answer in any attempt. Only right answers clear them.
async fn try_servers(all: &[ApiServer<'_>], suspects: &mut BTreeSet<String>) -> ProbeResult {
    let (mut servers, mut failures) = find_working(all).await;
    if servers.is_empty() && suspects.is_empty() {
        return Err(ProbeFailure::not_applicable("no API server responded"));
    }

    let (trials, differences) = tokio::join!(
        try_tokens_and_objects(&servers),
        compare_resources(&servers)
    );
    let Trials {
        mut problems,
        result,
    } = trials;
    problems.extend(differences);
    if !problems.is_empty() {
        (servers, _) = find_working(&servers).await;
    }

    failures.extend(weigh_problems(&problems, suspects, |node| {
        servers.iter().any(|server| server.node.name == node)
    }));
    require_all(failures.into_iter().map(Err))?;
    result
}

/// Only the problems of a server that still works count against it.
fn weigh_problems(
    problems: &[Problem],
    suspects: &mut BTreeSet<String>,
    is_working: impl Fn(&str) -> bool,
) -> Vec<ProbeFailure> {
    let wrong_answers = problems.iter().filter(|it| it.error.is_answer());
    suspects.extend(wrong_answers.map(|it| it.node.clone()));

    let certain = problems.iter().filter(|it| is_working(&it.node));
    let uncertain = suspects
        .iter()
        .filter(|node| !is_working(node))
        .map(|node| {
            ProbeFailure::not_collected(format!(
                "the API server of {node} gave a wrong answer, and then stopped responding"
            ))
        });
    certain.map(Problem::to_failure).chain(uncertain).collect()
}

/// Returns the servers that read from etcd, and the failures of those that answer something else.
async fn find_working<'a>(servers: &[ApiServer<'a>]) -> (Vec<ApiServer<'a>>, Vec<ProbeFailure>) {
    let results = join_all(servers.iter().map(ApiServer::read_namespace)).await;

    let (mut working, mut failures) = (Vec::new(), Vec::new());
    for (server, result) in servers.iter().zip(results) {
        let Err(error) = result else {
            working.push(*server);
            continue;
        };
        let problem = server.problem("does not return the namespace kube-system", error);
        match problem.error {
            // A server forbids everything until it has read the roles from etcd.
            ApiError::Status { status: 403, .. } if !server.is_ready().await => {}
            ApiError::Status {
                status: 401 | 403 | 404,
                ..
            } => failures.push(problem.to_failure()),
            _ if problem.error.is_answer() => failures.push(ProbeFailure::not_collected(problem)),
            _ => {}
        }
    }
    (working, failures)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariant::client_fixture::ENDPOINT;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    fn probe(events: EventFixture, result: ProbeResult) -> EventFixture {
        let events = events.wait_ms(1000);
        let probed = Event::Probed {
            invariant: Invariant::AnyApiServer.check_id(),
            began: events.now(),
            nodes: match &result {
                Err(ProbeFailure::Broken(problems)) => problems.nodes.clone(),
                _ => Vec::new(),
            },
            result,
        };
        events.publish(probed).wait_ms(1000)
    }

    #[test]
    fn a_wrong_answer_is_only_excused_by_a_declaration_since_the_last_right_one() {
        let succeeds = |events| probe(events, Ok("all accept".into()));
        let declares = |node, harm| {
            let events = succeeds(EventFixture::new(3)).declares(&[node], harm, |it| it);
            events.writes(ENDPOINT, 1, 100)
        };
        let judge_refusal = |events| {
            probe(events, Err(ProbeFailure::broken_on("cp-2", "refuses")))
                .verdict(Invariant::AnyApiServer)
        };

        assert_eq!(
            judge_refusal(declares(2, Harm::WrongAnswers)),
            Verdict::Pass
        );
        for events in [
            declares(3, Harm::WrongAnswers),
            declares(2, Harm::StaleReads),
            succeeds(declares(2, Harm::WrongAnswers)),
        ] {
            assert_eq!(judge_refusal(events), Verdict::Fail);
        }

        let by_both = ["cp-1", "cp-2"].map(|node| Err(ProbeFailure::broken_on(node, "refuses")));
        let refusals = require_all(by_both).map(|()| String::new());
        let events = probe(declares(2, Harm::WrongAnswers), refusals);
        assert_eq!(events.verdict(Invariant::AnyApiServer), Verdict::Fail);
    }

    #[test]
    fn silence_neither_proves_nor_clears_a_wrong_answer() {
        let problem = |error| Problem {
            node: "cp-2".into(),
            action: "fails".into(),
            error,
        };
        let mut suspects = BTreeSet::new();
        let only_silent =
            weigh_problems(&[problem(ApiError::NoResponse)], &mut suspects, |_| false);
        assert_eq!(only_silent, []);

        let wrong = [problem(ApiError::from_response(401, "Unauthorized"))];
        for problems in [&wrong[..], &[]] {
            let failures = weigh_problems(problems, &mut suspects, |_| false);
            assert!(matches!(failures[..], [ProbeFailure::NotCollected(_)]));
        }
        assert_eq!(weigh_problems(&[], &mut suspects, |_| true), []);
    }
}
