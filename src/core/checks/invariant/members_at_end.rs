//! Repeats two checks of a joined node for all voters before the cluster ends. A member works on with open files and connections, so
//! what has happened to either since its join only shows at its next start.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::prober::{AGENT_TIMEOUT, probe_from, require_all, retry};
use super::{Invariant, Prober};
use joinder_agent::{Call, CallResult, Probe};
use joinder_cluster::Cluster;
use joinder_cluster::node::{Node, Role};
use joinder_model::event::inspection::{AdvertisedUrl, Service};
use joinder_model::event::{ProbeFailure, ProbeResult};
use joinder_model::state::ClusterState;

const TIMEOUT: Duration = Duration::from_secs(10);

struct Voter<'a> {
    node: &'a Node,
    /// As the member list has them.
    peer_urls: Vec<String>,
}

/// Does nothing after a `failure` that has ended the tasks, or while the workflow disturbs a member.
pub async fn probe_members_at_end(prober: Prober<'_>, cluster: &Cluster, failure: Option<&str>) {
    let voters =
        (prober.case.events).read_state(|state| find_voters(&cluster.nodes, &state.cluster));
    if failure.is_some() || voters.is_empty() {
        return;
    }

    let files = retry(TIMEOUT, async || check_files(&voters).await);
    let urls = retry(TIMEOUT, async || check_peer_urls(&voters).await);
    tokio::join!(
        prober.run(Invariant::EtcdOnDisk, files),
        prober.run(Invariant::Reachable, urls),
    );
}

/// Those on control-plane nodes that have a leader.
fn find_voters<'a>(nodes: &'a [Arc<Node>], state: &ClusterState) -> Vec<Voter<'a>> {
    let is_disturbed = state.active_fault().is_some() || state.is_silence_intended_since(state.now);
    if is_disturbed || state.split.is_some() {
        return Vec::new();
    }

    let voters = nodes.iter().filter_map(|node| {
        let id = state.last_status(&node.name)?.id;
        let member = state.newest_member_list()?.iter().find(|it| it.id == id)?;
        let is_serving = !member.is_learner && state.knows_leader(&node.name);
        (is_serving && node.role == Role::ControlPlane).then(|| Voter {
            node,
            peer_urls: member.peer_urls.clone(),
        })
    });
    voters.collect()
}

async fn check_files(voters: &[Voter<'_>]) -> ProbeResult {
    let attempts = (voters.iter()).map(|it| probe_from(it.node, Probe::EtcdFiles, "has lost data"));
    require_all(join_all(attempts).await)?;
    Ok("at the end, each voter's database and log were on its disk".into())
}

async fn check_peer_urls(voters: &[Voter<'_>]) -> ProbeResult {
    if voters.len() == 1 {
        return Err(ProbeFailure::not_applicable("there was one voter"));
    }
    let mut attempts = Vec::new();
    for voter in voters {
        let callers = voters.iter().filter(|it| it.node.name != voter.node.name);
        attempts.extend(callers.map(|caller| reach(voter, caller.node)));
    }
    require_all(join_all(attempts).await)?;
    Ok("at the end, the voters reached each other at their peer URLs".into())
}

/// A member may have several peer URLs, of which one is enough.
async fn reach(voter: &Voter<'_>, caller: &Node) -> Result<(), ProbeFailure> {
    let urls = voter.peer_urls.iter().map(|url| AdvertisedUrl {
        service: Service::Etcd,
        url: url.clone(),
    });
    let call = Call::Reach {
        urls: urls.collect(),
        etcd: caller.etcd_access(),
        retry_for: Duration::ZERO,
    };
    let neighbour = match caller.agent().request(call, AGENT_TIMEOUT).await {
        Ok(CallResult::Reached { neighbour }) => neighbour,
        Ok(other) => return Err(ProbeFailure::not_collected(format!("{other:?}"))),
        Err(error) => return Err(ProbeFailure::not_collected(error)),
    };

    let (name, caller) = (&voter.node.name, &caller.name);
    let mut problems = Vec::new();
    for (url, outcome) in neighbour.reached {
        match outcome {
            Ok(address) if !address.is_loopback() => return Ok(()),
            Ok(_) => problems.push(format!("the peer URL {url} of {name} leads to {caller}")),
            Err(error) => problems.push(format!("{caller} cannot reach {name} at {url}: {error}")),
        }
    }
    Err(ProbeFailure::broken_on(name, problems.join("; ")))
}
