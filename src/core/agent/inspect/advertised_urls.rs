//! The URLs that a control plane advertises, and whether another one reaches them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use futures_util::future::join_all;
use http::Uri;
use jiff::Timestamp;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::probe_connection::{ANY_SOURCE, connect_directly, with_probe_timeout};
use super::{InspectError, kubeadm_files, retry};
use crate::api_credentials::{ADMIN_CONF, ApiAccess};
use crate::etcd::{EtcdAccess, LocalMember};
use crate::node_layout::NodeLayout;
use crate::tls;
use joinder_model::event::Collected;
use joinder_model::event::inspection::{
    AdvertisedUrl, InspectedFile, NeighbourView, SHARED_KEYS, Service,
};
use joinder_system::dns::resolve;

/// kubeadm finds etcd and the API servers by these annotations of their pods, in later joins, upgrades and resets.
const ETCD_ANNOTATION: &str = "kubeadm.kubernetes.io/etcd.advertise-client-urls";
const API_SERVER_ANNOTATION: &str =
    "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";

/// Collects the URLs under which this node offers etcd and the API server: `member_urls` from etcd's member list, and those in the
/// static pod manifests among `files`.
pub(super) fn collect_urls(
    member_urls: Vec<String>,
    files: &BTreeMap<String, InspectedFile>,
) -> BTreeSet<AdvertisedUrl> {
    let mut urls: BTreeSet<_> = member_urls.into_iter().map(etcd_url).collect();
    if let Some(pod) = kubeadm_files::manifest(files, "etcd") {
        urls.extend(urls_of_etcd_pod(pod));
    }
    if let Some(pod) = kubeadm_files::manifest(files, "kube-apiserver") {
        urls.extend(urls_of_api_server_pod(pod));
    }
    urls
}

fn urls_of_etcd_pod(pod: &Value) -> Vec<AdvertisedUrl> {
    let Some(list) = annotation(pod, ETCD_ANNOTATION) else {
        return Vec::new();
    };
    list.split(',')
        .map(|url| etcd_url(url.to_owned()))
        .collect()
}

/// The URLs that an API server's manifest advertises: in kubeadm's annotation, and in the flags of its command.
fn urls_of_api_server_pod(pod: &Value) -> Vec<AdvertisedUrl> {
    let mut urls = Vec::new();
    if let Some(endpoint) = annotation(pod, API_SERVER_ANNOTATION) {
        urls.push(api_server_url(endpoint));
    }
    if let Some(endpoint) = endpoint_in_flags(pod) {
        urls.push(api_server_url(&endpoint.to_string()));
    }
    urls
}

fn etcd_url(url: String) -> AdvertisedUrl {
    AdvertisedUrl {
        service: Service::Etcd,
        url,
    }
}

fn api_server_url(endpoint: &str) -> AdvertisedUrl {
    AdvertisedUrl {
        service: Service::ApiServer,
        url: format!("https://{endpoint}"),
    }
}

fn annotation<'a>(pod: &'a Value, key: &str) -> Option<&'a str> {
    pod["metadata"]["annotations"][key].as_str()
}

/// Returns the address and port that an API server publishes as its endpoint of the Service `kubernetes`. They are read
/// from the flags in its manifest `pod`. Returns `None` if a flag is missing or invalid.
fn endpoint_in_flags(pod: &Value) -> Option<SocketAddr> {
    let command = pod["spec"]["containers"][0]["command"].as_array()?;
    let address = last_flag_value(command, "--advertise-address=")?;
    let port = last_flag_value(command, "--secure-port=")?;
    Some(SocketAddr::new(address.parse().ok()?, port.parse().ok()?))
}

fn last_flag_value<'a>(command: &'a [Value], prefix: &str) -> Option<&'a str> {
    command
        .iter()
        .rev()
        .find_map(|argument| argument.as_str()?.strip_prefix(prefix))
}

/// Tests whether this node reaches another control plane, its neighbour, at each of the `urls` that the neighbour advertises. It uses
/// this node's client certificates, and repeats failed attempts for `retry_for`.
///
/// The result also has fingerprints of the keys that all control planes must share, to be compared with the
/// neighbour's.
pub(crate) async fn reach_neighbour(
    urls: &BTreeSet<AdvertisedUrl>,
    etcd: &EtcdAccess,
    retry_for: Duration,
) -> Result<NeighbourView, InspectError> {
    let mut probes = Vec::new();
    for AdvertisedUrl { service, url } in urls {
        let tls = client_config(*service, etcd)?;
        probes.push(probe_url(url, tls, retry_for));
    }
    let results_by_url = join_all(probes).await;

    Ok(NeighbourView {
        reached: results_by_url.into_iter().collect(),
        shared_keys: read_shared_keys()?,
    })
}

/// Tries for `retry_for` to connect to a URL. Returns the URL together with the address that answered, or with the last error.
async fn probe_url(
    url: &str,
    tls: Arc<ClientConfig>,
    retry_for: Duration,
) -> (String, Collected<IpAddr>) {
    let address = retry(retry_for, || {
        with_probe_timeout(url, handshake(url, tls.clone()))
    })
    .await;
    (url.to_owned(), address)
}

/// Reads the files that all control planes must have in common: those of the CAs and of the service account key. Returns the
/// fingerprints of the public keys in each, by path. Missing files are left out.
fn read_shared_keys() -> Result<BTreeMap<String, BTreeSet<String>>, InspectError> {
    let layout = NodeLayout::of_this_node();
    // `read_entry` needs this time only to fill in `is_new`, which is not used here.
    let kubeadm_start = Timestamp::MAX;

    let mut keys_by_path = BTreeMap::new();
    for path in SHARED_KEYS {
        if let Some(file) = kubeadm_files::read_entry(&layout.actual_path(path), kubeadm_start)? {
            keys_by_path.insert(path.to_owned(), file.content.public_keys());
        }
    }
    Ok(keys_by_path)
}

/// Returns the TLS settings with which this node calls a service. For an API server they come from `admin.conf`, and
/// for etcd from the files that the parameter `etcd` names.
fn client_config(service: Service, etcd: &EtcdAccess) -> Result<Arc<ClientConfig>, InspectError> {
    match service {
        Service::ApiServer => {
            let access = ApiAccess::load(ADMIN_CONF).map_err(InspectError::invalid_pem)?;
            Ok(access.tls)
        }
        Service::Etcd => etcd_tls_config(&etcd.on_this_node()).map(Arc::new),
    }
}

fn etcd_tls_config(member: &LocalMember) -> Result<ClientConfig, InspectError> {
    let LocalMember::WithTls(EtcdAccess {
        ca: ca_path,
        cert: Some(cert_path),
        key: key_path,
        ..
    }) = member
    else {
        return Err(InspectError::missing("a client certificate for etcd"));
    };

    let ca = fs::read(ca_path).map_err(InspectError::reading(ca_path))?;
    let cert = fs::read(cert_path).map_err(InspectError::reading(cert_path))?;
    let key = fs::read(key_path).map_err(InspectError::reading(key_path))?;
    tls::authenticated_client(&ca, &cert, &key).map_err(InspectError::invalid_pem)
}

/// Connects to a URL, and for `https` checks that the server's certificate is valid for it. Returns the address that answered.
async fn handshake(url: &str, tls: Arc<ClientConfig>) -> Result<IpAddr, InspectError> {
    let uri: Uri = url.parse().map_err(io::Error::other)?;
    let (Some(host_in_url), Some(port)) = (uri.host(), uri.port_u16()) else {
        return Err(InspectError::missing("its host or port"));
    };
    // An IPv6 address stands in brackets.
    let host = host_in_url.trim_matches(['[', ']']);

    let address = resolve_first_address(host).await?;
    let stream = connect_directly(SocketAddr::new(address, port), ANY_SOURCE).await?;
    if uri.scheme_str() == Some("https") {
        check_tls_handshake(stream, host, tls).await?;
    }
    Ok(address)
}

async fn resolve_first_address(host: &str) -> Result<IpAddr, InspectError> {
    let addresses = resolve(host).await.map_err(io::Error::other)?;
    match addresses.first() {
        Some(address) => Ok(*address),
        None => Err(InspectError::missing(format!("an address of {host}"))),
    }
}

/// Checks that the server at the other end of `stream` has a valid certificate for `host`.
async fn check_tls_handshake(
    stream: TcpStream,
    host: &str,
    tls: Arc<ClientConfig>,
) -> io::Result<()> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let mut tls_stream = TlsConnector::from(tls).connect(name, stream).await?;
    // Only the handshake is tested, so it is no error if the server has closed the connection already.
    let _ = tls_stream.shutdown().await;
    Ok(())
}
