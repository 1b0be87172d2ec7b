//! Inspects the machine on which joinder runs, which may be in production. It only reads, and only connects to the
//! addresses in the node's kubeconfig and manifests, and to the members of its etcd.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;

use super::InspectError;
use super::api_objects::read_etcd_urls;
use super::failure_facts::{collect_node_facts, connect, find_address};
use super::installation::{
    KUBELET_KUBECONFIG, client_certificate_path, read_installation, read_kubelet_kubeconfig,
};
use super::kubeadm_files::{read_kubeadm_files, written_at};
use crate::etcd::{Credentials, EtcdAccess, EtcdClient};
use crate::node_layout::{NodeLayout, find_flag, host_name};
use joinder_model::event::failure::{ConnectionResult, ConnectionTarget, Listener, NodeFacts};
use joinder_model::event::inspection::{FileContent, InspectedFile, KUBELET_FLAGS};
use joinder_model::event::node_snapshot::{NodeSnapshot, ProbedMember, Setup, StackedEtcd};
use joinder_model::event::{Collected, Member, MemberStatus, NotCollected};

/// The kubelet restarts a crashing container at least every five minutes.
const LOG_WINDOW: Duration = Duration::from_mins(10);
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

const DEFAULT_CLIENT_PORT: u16 = 2379;
const DEFAULT_QUOTA_BYTES: u64 = 2 << 30;

/// The first of these that exists names the cluster's endpoint.
const KUBECONFIGS: [&str; 3] = [
    "/etc/kubernetes/admin.conf",
    KUBELET_KUBECONFIG,
    "/etc/kubernetes/bootstrap-kubelet.conf",
];

/// Collects what a run collects after a failure, and asks the other members of etcd, on which no agent runs.
pub async fn take_snapshot(etcd_access: &EtcdAccess) -> NodeSnapshot {
    let node = host_name();
    let layout = NodeLayout::of_this_node();
    let has_api_server = !layout.api_server_manifest.is_empty();
    let since = start_of_logs();

    let mut unread = Vec::new();
    let read_files = async {
        let files = read_kubeadm_files(since)?;
        let installation = read_installation(&node, &layout, &files).await?;
        Ok((files, Some(installation)))
    };
    let (files, installation) = read_files.await.unwrap_or_else(|error: InspectError| {
        unread.push(format!("kubeadm's files: {error}"));
        (BTreeMap::new(), None)
    });
    let mut targets = Vec::from_iter(endpoint_target(&files));
    if has_api_server {
        targets.push(local_api_server_target(&node, &layout));
    }

    let prober = MemberProber::new(&layout, etcd_access);
    let (mut facts, etcd, members_without_manifest) = tokio::join!(
        Box::pin(collect_node_facts(since, &targets, etcd_access)),
        Box::pin(inspect_stacked_etcd(&layout, &prober)),
        Box::pin(find_members_without_manifest(&layout, &prober)),
    );
    // When kubeadm began is unknown.
    facts.older_files.clear();

    let setup = read_setup();
    if setup == Setup::NotConfigured {
        unread.push(format!("{KUBELET_FLAGS}: kubeadm has not configured the kubelet here; if it has failed, add its output"));
    }
    unread.extend(describe_unread_components(&facts));
    let members = etcd
        .as_ref()
        .map_or(&members_without_manifest, |etcd| &etcd.members);
    if etcd.is_none() && layout.uses_external_etcd() {
        unread.push("etcd: an external one is not asked".to_owned());
    } else if members.is_empty() && (etcd.is_some() || has_api_server) {
        let reason = prober
            .credentials
            .as_ref()
            .err()
            .map_or("no member gives it", |error| &error.0);
        unread.push(format!("etcd's member list: {reason}"));
    }

    NodeSnapshot {
        node,
        setup,
        etcd,
        has_api_server,
        facts,
        unread,
        installation,
        members_without_manifest,
        age: None,
    }
}

fn read_setup() -> Setup {
    if Path::new(KUBELET_KUBECONFIG).exists() && !is_kubelet_certificate_missing() {
        Setup::Complete
    } else if Path::new(KUBELET_FLAGS).exists() {
        Setup::WithoutCredentials
    } else {
        Setup::NotConfigured
    }
}

/// A joining kubelet writes its kubeconfig before it gets the certificate that this names.
fn is_kubelet_certificate_missing() -> bool {
    let kubeconfig = read_kubelet_kubeconfig();
    client_certificate_path(&kubeconfig).is_some_and(|path| path.is_absolute() && !path.exists())
}

/// Lines from before kubeadm last configured the kubelet belong to an earlier attempt.
fn start_of_logs() -> Timestamp {
    let window_start = Timestamp::now() - LOG_WINDOW;
    fs::metadata(KUBELET_FLAGS).map_or(window_start, |file| written_at(&file).max(window_start))
}

fn endpoint_target(files: &BTreeMap<String, InspectedFile>) -> Option<ConnectionTarget> {
    let file = KUBECONFIGS.iter().find_map(|path| files.get(*path))?;
    let FileContent::Kubeconfig(kubeconfig) = &file.content else {
        return None;
    };
    ConnectionTarget::parse(&kubeconfig.server, Listener::ApiServer)
}

fn local_api_server_target(node: &str, layout: &NodeLayout) -> ConnectionTarget {
    let address = layout.api_server_address();
    ConnectionTarget {
        node: Some(node.to_owned()),
        listener: Listener::ApiServer,
        host: address.ip().to_string(),
        port: address.port(),
    }
}

fn describe_unread_components(facts: &NodeFacts) -> Vec<String> {
    let mut unread = Vec::new();
    for (program, component) in &facts.components {
        if let Err(NotCollected(reason)) = &component.state {
            unread.push(format!("the state of {}: {reason}", program.as_str()));
        }
        if let Err(NotCollected(reason)) = &component.log {
            unread.push(format!("the log of {}: {reason}", program.as_str()));
        }
    }
    unread
}

async fn inspect_stacked_etcd(layout: &NodeLayout, prober: &MemberProber) -> Option<StackedEtcd> {
    let name = layout.etcd_member_name()?.to_owned();
    let manifest = &layout.etcd_manifest;

    // `NAME=URL,…` has this member, and those that the cluster had when it joined.
    let initial_cluster = find_flag(manifest, "initial-cluster").unwrap_or_default();
    let quota = find_flag(manifest, "quota-backend-bytes").and_then(|bytes| bytes.parse().ok());
    Some(StackedEtcd {
        name,
        quota_bytes: quota
            .filter(|&bytes| bytes > 0)
            .unwrap_or(DEFAULT_QUOTA_BYTES),
        members: prober.probe_all(initial_cluster.split(',')).await,
    })
}

async fn find_members_without_manifest(
    layout: &NodeLayout,
    prober: &MemberProber,
) -> Vec<ProbedMember> {
    let awaits_member = layout.etcd_manifest.is_empty()
        && !layout.api_server_manifest.is_empty()
        && !layout.uses_external_etcd();
    if !awaits_member {
        return Vec::new();
    }
    let urls = read_etcd_urls().await.unwrap_or_default();
    prober.probe_all(urls.iter().map(String::as_str)).await
}

/// Calls members at the host of their peer URL. kubeadm gives all of them the same client port.
struct MemberProber {
    credentials: Collected<Credentials>,
    client_port: u16,
}

impl MemberProber {
    fn new(layout: &NodeLayout, access: &EtcdAccess) -> Self {
        Self {
            credentials: Credentials::load(&access.with_layout(layout))
                .map_err(NotCollected::from_error),
            client_port: layout
                .local_etcd_address()
                .map_or(DEFAULT_CLIENT_PORT, |address| address.port()),
        }
    }

    /// Probes the members in the newest list that any host of these URLs has.
    async fn probe_all(&self, urls: impl Iterator<Item = &str>) -> Vec<ProbedMember> {
        let lists = join_all(urls.map(|url| self.read_member_list(url))).await;
        let newest = lists
            .into_iter()
            .flatten()
            .max_by_key(|(status, _)| (status.knows_leader(), status.raft_index));
        let members = newest.map(|(_, members)| members).unwrap_or_default();
        join_all(members.into_iter().map(|member| self.probe(member))).await
    }

    async fn read_member_list(&self, peer_url: &str) -> Option<(MemberStatus, Vec<Member>)> {
        let peer = ConnectionTarget::parse(peer_url, Listener::EtcdPeers)?;
        let client = self.create_client(&peer.host).await.ok()?;

        let (status, members) = tokio::join!(client.status(), client.members());
        Some((status.ok()?, members.ok()?))
    }

    async fn probe(&self, member: Member) -> ProbedMember {
        let peer = member
            .peer_urls
            .iter()
            .find_map(|url| ConnectionTarget::parse(url, Listener::EtcdPeers));
        let (status, client_port, peer_port) = match peer {
            Some(ConnectionTarget { host, port, .. }) => {
                tokio::join!(
                    self.read_status(&host, &member),
                    connect(&host, self.client_port),
                    connect(&host, port)
                )
            }
            None => (
                Err(NotCollected::from_error("it has no peer URL")),
                ConnectionResult::UnknownName,
                ConnectionResult::UnknownName,
            ),
        };

        ProbedMember {
            member,
            status,
            client_port,
            peer_port,
        }
    }

    async fn read_status(&self, host: &str, member: &Member) -> Collected<MemberStatus> {
        let client = self.create_client(host).await?;
        let status = client.status().await.map_err(NotCollected::from_error)?;

        if status.id != member.id {
            return Err(NotCollected(format!(
                "member {} answers at its address",
                status.id
            )));
        }
        Ok(status)
    }

    async fn create_client(&self, host: &str) -> Collected<EtcdClient> {
        let credentials = self.credentials.as_ref().map_err(Clone::clone)?;
        let ip = find_address(host)
            .await
            .ok_or_else(|| NotCollected(format!("{host} has no address")))?;

        let address = SocketAddr::new(ip, self.client_port).to_string();
        EtcdClient::new(&address, Some(credentials), CALL_TIMEOUT)
            .await
            .map_err(NotCollected::from_error)
    }
}
