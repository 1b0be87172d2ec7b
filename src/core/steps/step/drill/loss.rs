//! The stage `loss`: a node dies without warning, and the others still serve.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};

use super::boot::{wait_for_kubelet, wait_until_all_are_up};
use super::drilled_cluster::{Checked, DrilledCluster};
use super::last_error::add_last_error;
use super::work::{Client, Work};
use crate::step::{ELECTED_COMPONENTS, ElectedComponent, NotYet, Result, is_renewed_since};
use joinder_agent::{Call, CallResult, Caller, Method, Probe};
use joinder_cluster::node::Node;
use joinder_model::event::Server;
use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::upstream::etcd::quorum;
use joinder_model::text::style::count_of;
use joinder_system::clock::Stamp;

/// For an election of etcd, and for a load balancer or a virtual address to notice the loss.
const WRITE_TIMEOUT: Duration = Duration::from_secs(45);
/// In addition to the Leases' own time. A component exits if its Lease runs out during an election, and has to start again.
const WORK_TIMEOUT: Duration = Duration::from_mins(1);
/// As for the invariant `services`.
const FIRST_SERVICE_TIMEOUT: Duration = Duration::from_mins(2);
/// A write that went to the dead leader is lost, and etcd only says so after 7 s.
const ETCD_WRITE_TIMEOUT: Duration = Duration::from_secs(2);
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);
const API_SERVICE_PATH: &str = "/api/v1/namespaces/default/services/kubernetes";
const API_SERVICE_PORT: u16 = 443;
/// kube-proxy picks a server at random for each connection. So many in a row do not all miss a dead one.
const API_SERVICE_CONNECTIONS: usize = 60;

/// What the cluster can do while it has all its nodes.
#[derive(Default)]
pub(super) struct Baseline {
    pub(super) ready_nodes: Vec<String>,
    /// For a standby to lead and to do its work.
    pub(super) failover_limit: Duration,
    /// The address of the Service `kubernetes`, if that leads to an API server.
    api_service: Option<SocketAddr>,
}

/// Tries all that the stage requires, so that no loss is blamed for what has never worked.
pub(super) async fn check_before_drill(drill: &DrilledCluster<'_>) -> Result<Baseline> {
    wait_until_all_are_up(drill).await?;
    let Some(node) = drill.control_planes.first() else {
        return Ok(Baseline::default());
    };

    let caller = drill.survivor_caller;
    let client = Client {
        drill,
        node,
        caller,
    };
    let mut baseline = Baseline {
        failover_limit: WORK_TIMEOUT + read_longest_lease(client).await? * 2,
        api_service: find_api_service(client).await?,
        ready_nodes: Vec::new(),
    };
    check_service(client, &drill.control_planes, &baseline).await?;

    let readiness = async || Ok(drill.cluster.node_readiness().await?.ready);
    baseline.ready_nodes = drill
        .wait_for("the API lists no nodes", WORK_TIMEOUT, readiness)
        .await?;
    Ok(baseline)
}

async fn read_longest_lease(client: Client<'_>) -> Result<Duration> {
    let (drill, mut seconds) = (client.drill, 0);
    for component in ELECTED_COMPONENTS
        .iter()
        .filter(|it| it.elects_leader(&drill.config))
    {
        let path = component.lease(&drill.config).path();
        let problem = format!("{} has no Lease", component.name());
        let read = async || Ok(client.send(Method::Get, &path).await?);
        let lease = drill.wait_for(&problem, WORK_TIMEOUT, read).await?;
        seconds = seconds.max(lease["spec"]["leaseDurationSeconds"].as_u64().unwrap_or(0));
    }
    Ok(Duration::from_secs(seconds))
}

/// A Service that does not work at all is a matter for the invariant `services`, which follows the drill.
async fn find_api_service(client: Client<'_>) -> Result<Option<SocketAddr>> {
    let drill = client.drill;
    if !drill.config.documents.has_kube_proxy() || drill.nodes.len() == 1 {
        return Ok(None);
    }

    let reach = async || {
        let service = client.send(Method::Get, API_SERVICE_PATH).await?;
        let cluster_ip = service["spec"]["clusterIP"].as_str().unwrap_or_default();
        let address = SocketAddr::new(cluster_ip.parse()?, API_SERVICE_PORT);
        try_join_all(
            drill
                .control_planes
                .iter()
                .map(|node| connect(node, address)),
        )
        .await?;
        Ok(address)
    };
    match drill
        .wait_for("the Service kubernetes", FIRST_SERVICE_TIMEOUT, reach)
        .await
    {
        Err(error) if error.is_timeout() => {
            drill.omit("the Service `kubernetes` was left out, because it did not respond on each node before the drill");
            Ok(None)
        }
        result => result.map(Some),
    }
}

pub(super) async fn kill(
    drill: &DrilledCluster<'_>,
    node: &Node,
    baseline: &Baseline,
) -> Result<Checked> {
    // `powerOff` would lose the files that kubeadm never syncs.
    node.kill_container(&drill.stop.hard).await?;
    drill
        .context
        .events
        .note(format!("{} was killed", node.name));

    let voter_count = drill.voters.len();
    if drill.has_voter(node) && voter_count - 1 < quorum(voter_count) {
        let voters = count_of(voter_count, "voter");
        return Ok(drill.omit(format!(
            "with {voters}, this cluster survives no loss of a member"
        )));
    }
    let survivors = drill.servers_except(node);
    let Some(survivor) = survivors.first() else {
        return Ok(drill.omit("with one API server, this cluster survives no loss of its node"));
    };
    if drill.cluster.is_etcd_only() {
        let write = async || write_to_etcd(drill, survivor).await;
        return drill
            .wait_for("etcd serves no write", WRITE_TIMEOUT, write)
            .await;
    }

    let caller = drill.survivor_caller;
    let (client, killed) = (
        Client {
            drill,
            node: survivor,
            caller,
        },
        Stamp::now(),
    );
    check_service(client, &survivors, baseline).await?;
    if let Some(address) = baseline.api_service {
        check_api_service(client, address, node).await?;
    }
    if caller == Caller::LocalAdmin {
        drill.omit("the endpoint is the first node, so the survivors were asked at their own API servers, and their kubelets and kube-proxy were left out");
        return Ok(Checked::Passed);
    }

    for other in drill.cluster.nodes.iter().filter(|it| it.name != node.name) {
        if baseline.ready_nodes.contains(&other.name) {
            wait_for_kubelet(
                client,
                other,
                &format!("the kubelet of {}", other.name),
                killed,
            )
            .await?;
        }
    }
    Ok(Checked::Passed)
}

async fn write_to_etcd(drill: &DrilledCluster<'_>, node: &Node) -> Result<Checked, NotYet> {
    let etcd = node.etcd_access();
    let call = Call::Fill {
        etcd,
        entries: 1,
        size: 1,
    };
    match node.agent().request(call, ETCD_WRITE_TIMEOUT).await? {
        CallResult::Refused { reason, .. } if is_denial(Server::Etcd, &reason) => Ok(drill.omit(
            format!("no write was tried, because etcd refuses it: {reason}"),
        )),
        CallResult::Refused { reason, .. } => Err(reason.into()),
        _ => Ok(Checked::Passed),
    }
}

/// A write succeeds from each of the `servers`, a controller reacts, and a pod is scheduled.
async fn check_service(
    client: Client<'_>,
    servers: &[Arc<Node>],
    baseline: &Baseline,
) -> Result<()> {
    let (drill, began) = (client.drill, Stamp::now());
    for node in servers {
        let writer = Client { node, ..client };
        writer
            .require(
                Work::write(),
                &describe_missing_write(writer),
                WRITE_TIMEOUT,
            )
            .await?;

        let problem = format!("the API server of {} is not ready", node.name);
        let is_ready = async || Ok(drill.cluster.check_api_server(node).await?);
        drill.wait_for(&problem, WORK_TIMEOUT, is_ready).await?;
    }

    // Each has to delete its object, even if the other has failed.
    let components = ELECTED_COMPONENTS
        .iter()
        .filter(|it| it.is_installed(&drill.config));
    let checks =
        (components.clone()).map(|it| check_component(client, it, baseline.failover_limit, began));
    for (result, component) in join_all(checks).await.into_iter().zip(components) {
        if let Err(error) = result {
            return Err(add_last_error(error, component, servers.iter().map(Arc::as_ref)).await);
        }
    }
    Ok(())
}

/// The Service `kubernetes` leads to a server, and after the first loss only to the survivors.
async fn check_api_service(client: Client<'_>, address: SocketAddr, lost: &Node) -> Result<()> {
    let drill = client.drill;
    // A dead server stays in the Service for 20 s, so only the first loss waits for its removal. kube-proxy cannot learn of that if the
    // endpoint is the dead node.
    let awaits_removal =
        lost.name == drill.control_planes[0].name && client.caller == Caller::Admin;
    let connections = if awaits_removal {
        API_SERVICE_CONNECTIONS
    } else {
        1
    };

    let always_connects = async || {
        for _ in 0..connections {
            connect(client.node, address).await?;
        }
        Ok(())
    };
    let problem = "the Service `kubernetes` sends connections where no API server responds";
    drill.wait_for(problem, WORK_TIMEOUT, always_connects).await
}

fn describe_missing_write(client: Client<'_>) -> String {
    let drill = client.drill;
    match (client.caller, drill.context.topology.endpoint_node()) {
        (Caller::Admin, Some(node)) => {
            format!("its controlPlaneEndpoint leads only to {node}, and serves no write")
        }
        (Caller::Admin, None) => format!("its endpoint serves no write from {}", client.node.name),
        _ => format!("the API server of {} serves no write", client.node.name),
    }
}

/// A renewed Lease is evidence even if the API refuses the work.
async fn check_component(
    client: Client<'_>,
    component: &ElectedComponent,
    limit: Duration,
    since: Stamp,
) -> Result<Checked> {
    let (drill, name) = (client.drill, component.name());
    if component.elects_leader(&drill.config) {
        let path = component.lease(&drill.config).path();
        let is_renewed = async || {
            let lease = client.send(Method::Get, &path).await?;
            is_renewed_since(&lease, since.wall)
                .then_some(())
                .ok_or("nobody renews its Lease".into())
        };
        drill
            .wait_for(&format!("no {name} leads"), limit, is_renewed)
            .await?;
    }

    let problem = format!("no {name} does its work");
    client
        .require(Work::for_component(component), &problem, limit)
        .await
}

async fn connect(node: &Node, address: SocketAddr) -> Result<(), NotYet> {
    let probe = Probe::Connect { address };
    match node
        .agent()
        .request(Call::Probe { probe }, REPLY_TIMEOUT)
        .await?
    {
        CallResult::Probed {
            problem: Some(problem),
        } => Err(format!("{} cannot connect to {address}: {problem}", node.name).into()),
        CallResult::Probed { problem: None } => Ok(()),
        other => Err(format!("unexpected reply {other:?}").into()),
    }
}
