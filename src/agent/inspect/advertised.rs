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
use tokio_rustls::TlsConnector;

use super::connect::{connect_directly, with_probe_timeout};
use super::{InspectError, files, retry};
use crate::agent::api_access::{ADMIN_CONF, ApiAccess};
use crate::agent::etcd::EtcdAccess;
use crate::agent::tls;
use crate::event::inspection::{AdvertisedUrl, InspectedFile, NeighbourView, SHARED_KEYS, Service};
use crate::sys::resolve::resolve;

/// kubeadm finds etcd and the API servers by these annotations of their pods, in later joins, upgrades and resets.
const ETCD_ANNOTATION: &str = "kubeadm.kubernetes.io/etcd.advertise-client-urls";
const API_SERVER_ANNOTATION: &str =
    "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";

/// The URLs of this node: those of its member in etcd's member list, and those in its manifests.
pub(super) fn collect_urls(
    member_urls: Vec<String>,
    files: &BTreeMap<String, InspectedFile>,
) -> BTreeSet<AdvertisedUrl> {
    let mut urls: BTreeSet<_> = member_urls.into_iter().map(etcd_url).collect();

    if let Some(pod) = files::manifest(files, "etcd")
        && let Some(annotated) = annotation(pod, ETCD_ANNOTATION)
    {
        urls.extend(annotated.split(',').map(str::to_owned).map(etcd_url));
    }

    if let Some(pod) = files::manifest(files, "kube-apiserver") {
        if let Some(endpoint) = annotation(pod, API_SERVER_ANNOTATION) {
            urls.insert(api_server_url(endpoint));
        }
        if let Some(endpoint) = service_endpoint(pod) {
            urls.insert(api_server_url(&endpoint.to_string()));
        }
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

/// What the API server puts into the endpoints of the Service `kubernetes`.
fn service_endpoint(pod: &Value) -> Option<SocketAddr> {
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

/// Connects from this node to another one's URLs, as its etcd and its clients would, and reads this node's shared keys.
pub(in crate::agent) async fn reach_neighbour(
    urls: &BTreeSet<AdvertisedUrl>,
    etcd: &EtcdAccess,
    retry_for: Duration,
) -> Result<NeighbourView, InspectError> {
    let mut probes = Vec::new();
    for AdvertisedUrl { service, url } in urls {
        let tls = client_config(*service, etcd)?;
        probes.push(async move {
            let address = retry(retry_for, || {
                with_probe_timeout(url, handshake(url, tls.clone()))
            })
            .await;
            (url.clone(), address)
        });
    }
    let reached = join_all(probes).await.into_iter().collect();

    let mut shared_keys = BTreeMap::new();
    for path in SHARED_KEYS {
        if let Some(file) = files::read_entry(path, Timestamp::MAX)? {
            shared_keys.insert(path.to_owned(), file.content.public_keys());
        }
    }
    Ok(NeighbourView {
        reached,
        shared_keys,
    })
}

fn client_config(service: Service, etcd: &EtcdAccess) -> Result<Arc<ClientConfig>, InspectError> {
    match service {
        Service::ApiServer => {
            let access = ApiAccess::load(ADMIN_CONF).map_err(InspectError::invalid_pem)?;
            Ok(access.tls)
        }
        Service::Etcd => etcd_tls_config(etcd).map(Arc::new),
    }
}

fn etcd_tls_config(etcd: &EtcdAccess) -> Result<ClientConfig, InspectError> {
    let Some(cert_path) = &etcd.cert else {
        return Err(InspectError::missing("a client certificate for etcd"));
    };

    let ca = fs::read(&etcd.ca).map_err(InspectError::reading(&etcd.ca))?;
    let cert = fs::read(cert_path).map_err(InspectError::reading(cert_path))?;
    let key = fs::read(&etcd.key).map_err(InspectError::reading(&etcd.key))?;
    tls::authenticated_client(&ca, &cert, &key).map_err(InspectError::invalid_pem)
}

/// Connects, and checks that the server's certificate is valid for the URL. Returns the address that answered.
async fn handshake(url: &str, tls: Arc<ClientConfig>) -> Result<IpAddr, InspectError> {
    let uri: Uri = url.parse().map_err(io::Error::other)?;
    let (Some(host), Some(port)) = (uri.host(), uri.port_u16()) else {
        return Err(InspectError::missing("its host or port"));
    };
    let host = host.trim_matches(['[', ']']);

    let addresses = resolve(host).await.map_err(io::Error::other)?;
    let Some(&address) = addresses.first() else {
        return Err(InspectError::missing(format!("an address of {host}")));
    };
    let stream = connect_directly(SocketAddr::new(address, port), None).await?;

    if uri.scheme_str() == Some("https") {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let mut stream = TlsConnector::from(tls).connect(name, stream).await?;
        // the handshake was the test; a server that closes first is not at fault
        let _ = stream.shutdown().await;
    }
    Ok(address)
}
