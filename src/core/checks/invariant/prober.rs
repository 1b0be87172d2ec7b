//! Runs the probes of invariants: tries something until it works or its time is up, and publishes the result.
//!
//! Invariants about the whole cluster have a probe, which the runner calls between tasks. Its result is an event, and one rule
//! judges those of all. Only the workflow can excuse a probe, never the configuration that kubeadm has stored: that may be the
//! bug.

use std::time::Duration;

use tokio::time::sleep;

use super::{Invariant, Invariants};
use joinder_agent::{Call, CallResult, Probe};
use joinder_cluster::node::Node;
use joinder_model::event::{Event, ProbeFailure, ProbeProblems, ProbeResult};
use joinder_steps::step::CaseContext;
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;
use joinder_system::wait::{WaitOptions, sample_until};

/// Longer than any single attempt in a node.
pub(super) const AGENT_TIMEOUT: Duration = Duration::from_secs(10);
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(300);
/// No task runs during a probe, so after this time the user is told what the run waits for.
const SILENT_TIME: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub struct Prober<'a> {
    pub case: &'a CaseContext,
    pub invariants: &'a Invariants,
    pub stop: &'a Stop,
}

impl Prober<'_> {
    /// Runs the probe of an invariant unless that is turned off. Publishes its result unless the run is stopped first.
    pub(super) async fn run(&self, invariant: Invariant, probe: impl Future<Output = ProbeResult>) {
        if self.invariants.off.contains(&invariant) {
            return;
        }

        let began = Stamp::now();
        let result = tokio::select! {
            biased;
            () = self.stop.soft.cancelled() => return,
            result = probe => result,
            never = self.announce_long_wait(invariant) => never,
        };
        let nodes = match &result {
            Err(ProbeFailure::Broken(problems)) => problems.nodes.clone(),
            _ => Vec::new(),
        };
        self.case.events.publish(Event::Probed {
            invariant: invariant.check_id(),
            began,
            result,
            nodes,
        });
    }

    /// `limit`, with the time that an election of this cluster's etcd may take in addition.
    pub fn allow_for_election(&self, limit: Duration) -> Duration {
        let events = &self.case.events;
        limit.saturating_add(events.read_state(|state| state.cluster.extra_election_time()))
    }

    async fn announce_long_wait(&self, invariant: Invariant) -> ! {
        sleep(SILENT_TIME).await;
        let requirement = invariant.info().requirement;
        self.case
            .events
            .note(format!("waiting for {}: {requirement}", invariant.as_str()));
        std::future::pending().await
    }
}

/// Repeats an attempt for as long as waiting may change its result, and returns the last result.
pub(super) async fn retry<T>(
    limit: Duration,
    attempt: impl AsyncFnMut() -> Result<T, ProbeFailure>,
) -> Result<T, ProbeFailure> {
    // `Prober::run` drops this wait when the run is stopped.
    let options = WaitOptions::without_stop(limit, RETRY_INTERVAL);
    sample_until(&options, attempt, |result| {
        !matches!(
            result,
            Err(ProbeFailure::Broken(_) | ProbeFailure::NotCollected(_))
        )
    })
    .await
}

/// Lets a node try something once. A problem is reported as `NODE ACTION: ERROR`, where `failed_action` is such as "cannot connect".
pub(super) async fn probe_from(
    node: &Node,
    probe: Probe,
    failed_action: &str,
) -> Result<(), ProbeFailure> {
    let name = &node.name;
    match node
        .agent()
        .request(Call::Probe { probe }, AGENT_TIMEOUT)
        .await
    {
        Ok(CallResult::Probed { problem: None }) => Ok(()),
        Ok(CallResult::Probed {
            problem: Some(problem),
        }) => Err(ProbeFailure::broken_on(
            name,
            format!("{name} {failed_action}: {problem}"),
        )),
        Ok(other) => Err(ProbeFailure::not_collected(format!(
            "{name}: unexpected reply {other:?}"
        ))),
        Err(error) => match node.container_problem().await {
            Ok(Some(problem)) => Err(ProbeFailure::broken_on(
                name,
                format!("container {name} {problem}"),
            )),
            _ => Err(ProbeFailure::not_collected(error)),
        },
    }
}

/// Combines the results of attempts that all have to succeed. Neither missing evidence nor a known bug hides a problem.
pub(super) fn require_all(
    results: impl IntoIterator<Item = Result<(), ProbeFailure>>,
) -> Result<(), ProbeFailure> {
    let mut all_problems = ProbeProblems::default();
    let mut other_failure = None;
    for failure in results.into_iter().filter_map(Result::err) {
        match failure {
            ProbeFailure::Broken(problems) => all_problems.append(problems),
            ProbeFailure::NotCollected(_) => other_failure = Some(failure),
            _ => other_failure = other_failure.or(Some(failure)),
        }
    }

    if !all_problems.sentences.is_empty() {
        return Err(ProbeFailure::Broken(all_problems));
    }
    other_failure.map_or(Ok(()), Err)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_of_several_results_counts_in_any_order() {
        let from_best_to_worst = [
            Ok(()),
            Err(ProbeFailure::KnownBug {
                issue: "x/y#1".into(),
                problems: Vec::new(),
            }),
            Err(ProbeFailure::not_collected("lost the agent")),
            Err(ProbeFailure::broken("refused")),
        ];

        for (index, worse) in from_best_to_worst.iter().enumerate() {
            for better in &from_best_to_worst[..index] {
                assert_eq!(require_all([better.clone(), worse.clone()]), *worse);
                assert_eq!(require_all([worse.clone(), better.clone()]), *worse);
            }
        }
    }
}
