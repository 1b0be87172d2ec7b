//! Any API server will do: each accepts the tokens of all, reads the Secrets of all, and serves the resources of all.
//!
//! An API server also answers 401 or 500 while it lacks etcd. So an error only counts if the same server has read from etcd before and
//! after it, and if it lasts.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::api_server::{ApiError, ApiServer, Problem};
use super::served_resources::compare_resources;
use super::tokens_and_secrets::{Trials, try_tokens_and_secrets};
use crate::invariant::prober::{require_all, retry};
use crate::invariant::{
    Invariant, InvariantInfo, ProbeRule, Prober, Rule, RuleContext, RuleResult, Violation,
};
use joinder_cluster::Cluster;
use joinder_cluster::node::Node;
use joinder_model::event::{Event, EventRecord, Harm, ProbeFailure, ProbeResult};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(in crate::invariant) const INFO: InvariantInfo = InvariantInfo {
    requirement: "each API server accepts the tokens, reads the Secrets and lists the resources that any of them has",
    evidence: "a service account token and a Secret from each API server that responds, with the probes of a Ready cluster and before the cluster ends; then also a list of each resource in its discovery",
    tolerance: "10 s; API servers of different versions may have different resources; not applicable after a split, or if all API servers forbid the probe's objects",
    inconclusive_if: "an API server that reads from etcd did not answer one of these requests",
    origin: "siderolabs/talos#9609, k3s-io/k3s#13598",
    advice: "compare the API servers' flags, service account keys and encryption configurations, and look for the error in their logs",
    only_fails_by_wrong_answer: true,
    ends_tasks: false,
    ..InvariantInfo::DEFAULTS
};

const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(in crate::invariant) struct AnyApiServer {
    probes: ProbeRule,
    /// What a probe finds can have been done at any time since then.
    last_success: Stamp,
}

impl Rule for AnyApiServer {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if let Event::Probed {
            invariant,
            began,
            result: Ok(_),
            ..
        } = &record.event
            && *invariant == Invariant::AnyApiServer.check_id()
        {
            self.last_success = *began;
        }
        let time = TimeRange::new(self.last_success, record.time);
        let result = self.probes.check_event(record, context);
        result.map_err(|violation| violation.showing(Harm::WrongAnswers, time))
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        self.probes.final_result(context)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ApiProbe {
    TokensAndSecrets,
    /// This takes a hundred requests to each server.
    AlsoAllResources,
}

/// Tries the API servers that the workflow does not keep down.
pub async fn probe_api_servers(prober: Prober<'_>, cluster: &Cluster, extent: ApiProbe) {
    let mut nodes: Vec<Arc<Node>> = cluster.control_planes().cloned().collect();
    let applies = prober.case.events.read_state(|state| {
        let state = &state.cluster;
        nodes.retain(|node| !state.intents.is_in_force(Harm::ApiOutage, &node.name));
        state.is_initialized() && state.split.is_none() && !cluster.is_etcd_only()
    });
    if !applies {
        return;
    }

    let case = prober.case;
    let servers: Vec<ApiServer<'_>> = nodes.iter().map(|node| ApiServer { node, case }).collect();
    let probe = async {
        match retry(TIMEOUT, async || try_servers(&servers, extent).await).await {
            // On a busy machine, the first attempt can take all the time.
            Err(ProbeFailure::Broken(_)) => try_servers(&servers, extent).await,
            result => result,
        }
    };
    prober.run(Invariant::AnyApiServer, probe).await;
}

async fn try_servers(all: &[ApiServer<'_>], extent: ApiProbe) -> ProbeResult {
    let (servers, refusals) = find_working(all).await;
    if servers.is_empty() {
        return Err(ProbeFailure::not_applicable("no API server responded"));
    }

    let (trials, differences) = tokio::join!(try_tokens_and_secrets(&servers), async {
        match extent {
            ApiProbe::TokensAndSecrets => Vec::new(),
            ApiProbe::AlsoAllResources => compare_resources(&servers).await,
        }
    });

    let Trials {
        mut problems,
        result,
    } = trials;
    problems.extend(differences);
    if !problems.is_empty() {
        let (still_working, _) = find_working(&servers).await;
        problems.retain(|it| {
            still_working
                .iter()
                .any(|server| server.node.name == it.node)
        });
    }
    require_all(
        refusals
            .iter()
            .chain(&problems)
            .map(Problem::to_failure)
            .map(Err),
    )?;
    result
}

/// Returns the servers that read from etcd, and the problems of those that refuse the administrator or have other data.
async fn find_working<'a>(servers: &[ApiServer<'a>]) -> (Vec<ApiServer<'a>>, Vec<Problem>) {
    let results = join_all(servers.iter().map(ApiServer::read_namespace)).await;

    let (mut working, mut refusals) = (Vec::new(), Vec::new());
    for (server, result) in servers.iter().zip(results) {
        match result {
            Ok(()) => working.push(*server),
            Err(
                error @ ApiError::Status {
                    status: 401 | 403 | 404,
                    ..
                },
            ) => {
                refusals.push(server.problem("does not return the namespace kube-system", error));
            }
            Err(_) => {}
        }
    }
    (working, refusals)
}
