//! What a node knows after a kubeadm command has failed, on this node or on another one.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use nix::ifaddrs::InterfaceAddress;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::component_logs::{find_process_state, inspect_components};
use super::kubeadm_files::{read_kubeadm_files, written_at};
use super::probe_connection::{ANY_SOURCE, connect_directly};
use crate::etcd::EtcdAccess;
use crate::etcd_calls::{READ_TIMEOUT, create_client};
use crate::node_layout::NodeLayout;
use crate::tls::anonymous_client;
use joinder_model::event::failure::{Connection, ConnectionResult, ConnectionTarget, NodeFacts};
use joinder_model::event::inspection::{Certificate, FileContent, InspectedFile};
use joinder_model::event::{Collected, Member, MemberStatus, NotCollected};
use joinder_system::dns::resolve;
use joinder_system::wait::timeout;

/// Long enough for a second SYN, which Linux sends after 1 s.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1_500);
const CLOSED_BY_PEER: [ErrorKind; 3] = [
    ErrorKind::UnexpectedEof,
    ErrorKind::ConnectionReset,
    ErrorKind::BrokenPipe,
];

/// Collects the facts on this node that can explain why a kubeadm command has failed. This includes whether the node
/// can connect to each of the `targets`.
///
/// This function never fails, because it is meant for broken nodes. Whatever cannot be read is missing from the result.
pub(crate) async fn collect_node_facts(
    kubeadm_start: Timestamp,
    targets: &[ConnectionTarget],
    etcd: &EtcdAccess,
) -> NodeFacts {
    let layout = NodeLayout::of_this_node();
    let files = read_kubeadm_files(kubeadm_start).unwrap_or_default();

    let (connections, components, (members, etcd_status)) = tokio::join!(
        join_all(targets.iter().map(try_connection)),
        inspect_components(kubeadm_start),
        read_members_and_status(etcd),
    );

    let mut files_from_before_kubeadm = older_kubeadm_files(&files);
    files_from_before_kubeadm.extend(list_entries_older_than(
        layout.etcd_data_dir(),
        kubeadm_start,
    ));

    let certificates = first_certificate_of_each_file(files);
    NodeFacts {
        clock: Timestamp::now(),
        addresses: interface_addresses(),
        advertised_address: layout.advertised_address(),
        connections,
        components,
        runs_kubeadm: find_process_state("kubeadm").is_some(),
        certificates_in_manifests: certificates
            .keys()
            .filter(|path| layout.names_file(path))
            .cloned()
            .collect(),
        certificates,
        older_files: files_from_before_kubeadm,
        members,
        etcd_status,
    }
}

async fn try_connection(target: &ConnectionTarget) -> Connection {
    let is_endpoint = target.node.is_none();
    let result = match open(&target.host, target.port).await {
        Ok(stream) if is_endpoint => try_handshake(stream).await,
        Ok(_) => ConnectionResult::Open,
        Err(result) => result,
    };
    Connection {
        target: target.clone(),
        result,
    }
}

/// Tries to open a TCP connection to `host`, which is a name or an address, and returns how the attempt has ended.
pub(super) async fn connect(host: &str, port: u16) -> ConnectionResult {
    let failure = open(host, port).await.err();
    failure.unwrap_or(ConnectionResult::Open)
}

async fn open(host: &str, port: u16) -> Result<TcpStream, ConnectionResult> {
    let address = find_address(host).await;
    let address = address.ok_or(ConnectionResult::UnknownName)?;

    let attempt = connect_directly(SocketAddr::new(address, port), ANY_SOURCE);
    match timeout(CONNECT_TIMEOUT, attempt).await {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
            Err(ConnectionResult::Refused)
        }
        Ok(Err(_)) => Err(ConnectionResult::NoRoute),
        Err(_elapsed) => Err(ConnectionResult::TimedOut),
    }
}

/// A load balancer accepts connections even without a backend. A slow handshake shows nothing, because the machine may be busy.
async fn try_handshake(stream: TcpStream) -> ConnectionResult {
    let Ok(peer) = stream.peer_addr() else {
        return ConnectionResult::Closed;
    };
    let connector = TlsConnector::from(Arc::new(anonymous_client()));
    let handshake = connector.connect(ServerName::from(peer.ip()), stream);

    match timeout(CONNECT_TIMEOUT, handshake).await {
        Ok(Err(error)) if CLOSED_BY_PEER.contains(&error.kind()) => ConnectionResult::Closed,
        _ => ConnectionResult::Open,
    }
}

/// Parses `host` as an IP address, or else resolves it as a name. Returns `None` if it cannot be resolved in time.
pub(super) async fn find_address(host: &str) -> Option<IpAddr> {
    if let Ok(address) = host.parse() {
        return Some(address);
    }

    match timeout(CONNECT_TIMEOUT, resolve(host)).await {
        Ok(Ok(addresses)) => addresses.first().copied(),
        Ok(Err(_)) | Err(_) => None,
    }
}

/// Asks the node's etcd member for its member list and its status. The member answers from its local copy of the list,
/// so this also works without a quorum.
async fn read_members_and_status(
    etcd: &EtcdAccess,
) -> (Collected<Vec<Member>>, Collected<MemberStatus>) {
    let client = match create_client(etcd, READ_TIMEOUT).await {
        Ok(client) => client,
        Err(error) => {
            let reason = NotCollected::from_error(error);
            return (Err(reason.clone()), Err(reason));
        }
    };

    let (members, status) = tokio::join!(client.members(), client.status());
    (
        members.map_err(NotCollected::from_error),
        status.map_err(NotCollected::from_error),
    )
}

/// Returns the IPv4 and IPv6 addresses of all network interfaces of this node.
fn interface_addresses() -> Vec<IpAddr> {
    let Ok(interfaces) = nix::ifaddrs::getifaddrs() else {
        return Vec::new();
    };
    interfaces
        .filter_map(|interface| ip_address_of(&interface))
        .collect()
}

/// Returns `None` if the entry has another kind of address, such as a MAC address.
fn ip_address_of(interface: &InterfaceAddress) -> Option<IpAddr> {
    let address = interface.address?;
    if let Some(v4) = address.as_sockaddr_in() {
        return Some(IpAddr::V4(v4.ip()));
    }
    let v6 = address.as_sockaddr_in6()?;
    Some(IpAddr::V6(v6.ip()))
}

/// Returns the paths of the files that existed before kubeadm was started. Folders are left out.
fn older_kubeadm_files(files: &BTreeMap<String, InspectedFile>) -> Vec<String> {
    files
        .iter()
        .filter(|(_, file)| !file.is_new && file.content != FileContent::Folder)
        .map(|(path, _)| path.clone())
        .collect()
}

/// Returns the paths of the entries in `folder` that were written before `time`. The list is empty if the folder cannot
/// be read.
fn list_entries_older_than(folder: &str, time: Timestamp) -> Vec<String> {
    let Ok(entries) = fs::read_dir(folder) else {
        return Vec::new();
    };

    let mut paths = Vec::new();
    for entry in entries.flatten() {
        if let Ok(metadata) = entry.metadata()
            && is_known_to_be_before(written_at(&metadata), time)
        {
            paths.push(entry.path().display().to_string());
        }
    }
    paths
}

/// Returns whether `written` is known to be before `time`. The Unix epoch stands for an unknown time, since some file
/// systems do not record when a folder was created.
fn is_known_to_be_before(written: Timestamp, time: Timestamp) -> bool {
    written != Timestamp::UNIX_EPOCH && written < time
}

/// Returns the first certificate in each certificate file, by the file's path.
fn first_certificate_of_each_file(
    files: BTreeMap<String, InspectedFile>,
) -> BTreeMap<String, Certificate> {
    let mut certificates = BTreeMap::new();

    for (path, file) in files {
        if let FileContent::Certificates(chain) = file.content
            && let Some(first) = chain.into_iter().next()
        {
            certificates.insert(path, first);
        }
    }

    certificates
}
