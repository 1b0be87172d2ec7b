//! The URLs that a control plane advertises, and whether another one reaches them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use http::Uri;
use jiff::Timestamp;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio_rustls::TlsConnector;

use super::connect::{connect, in_time};
use super::{InspectError, files, retry};
use crate::agent::etcd::EtcdAccess;
use crate::agent::{http_client, tls};
use crate::event::inspection::{
    AdvertisedUrl, Content, File, MANIFESTS, Neighbour, SHARED_KEYS, Service,
};
use crate::sys::resolve::resolve;

/// kubeadm finds etcd and the API servers by these annotations of their pods, in later joins, upgrades and resets.
const ETCD_ANNOTATION: &str = "kubeadm.kubernetes.io/etcd.advertise-client-urls";
const API_SERVER_ANNOTATION: &str =
    "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";

/// The URLs of this node: `of_member` from etcd's member list, and those in its manifests.
pub(super) fn urls(
    of_member: Vec<String>,
    files: &BTreeMap<String, File>,
) -> BTreeSet<AdvertisedUrl> {
    let etcd_pod = manifest(files, "etcd");
    let api_pod = manifest(files, "kube-apiserver");

    let annotated = annotation(etcd_pod, ETCD_ANNOTATION)
        .into_iter()
        .flat_map(|urls| urls.split(','))
        .map(str::to_owned);
    let etcd = of_member
        .into_iter()
        .chain(annotated)
        .map(|url| AdvertisedUrl {
            service: Service::Etcd,
            url,
        });

    let endpoints = annotation(api_pod, API_SERVER_ANNOTATION)
        .map(str::to_owned)
        .into_iter()
        .chain(api_endpoint(api_pod));
    let api_server = endpoints.map(|endpoint| AdvertisedUrl {
        service: Service::ApiServer,
        url: format!("https://{endpoint}"),
    });
    etcd.chain(api_server).collect()
}

fn manifest<'a>(files: &'a BTreeMap<String, File>, pod: &str) -> &'a Value {
    match files
        .get(&format!("{MANIFESTS}/{pod}.yaml"))
        .map(|file| &file.content)
    {
        Some(Content::Document(manifest)) => manifest,
        _ => &Value::Null,
    }
}

fn annotation<'a>(pod: &'a Value, key: &str) -> Option<&'a str> {
    pod["metadata"]["annotations"][key].as_str()
}

/// What the API server puts into the endpoints of the Service `kubernetes`.
fn api_endpoint(pod: &Value) -> Option<String> {
    let command = pod["spec"]["containers"][0]["command"].as_array()?;
    let flag = |prefix: &str| {
        command
            .iter()
            .rev()
            .find_map(|word| word.as_str()?.strip_prefix(prefix))
    };
    let address: IpAddr = flag("--advertise-address=")?.parse().ok()?;
    Some(SocketAddr::new(address, flag("--secure-port=")?.parse().ok()?).to_string())
}

/// Connects from this node to another one's URLs, as its etcd and its clients would, and reads this node's shared keys.
pub(in crate::agent) async fn reach(
    urls: &BTreeSet<AdvertisedUrl>,
    etcd: &EtcdAccess,
    retry_for: Duration,
) -> Result<Neighbour, InspectError> {
    let mut attempts = Vec::new();
    for AdvertisedUrl { service, url } in urls {
        let tls = client_config(*service, etcd)?;
        attempts.push(async move {
            (
                url.clone(),
                retry(retry_for, || in_time(url, shake_hands(url, tls.clone()))).await,
            )
        });
    }
    let reached = join_all(attempts).await.into_iter().collect();

    let mut shared_keys = BTreeMap::new();
    for path in SHARED_KEYS {
        shared_keys.extend(
            files::read(path, Timestamp::MAX)?
                .map(|file| (path.to_owned(), file.content.public_keys())),
        );
    }
    Ok(Neighbour {
        reached,
        shared_keys,
    })
}

fn client_config(service: Service, etcd: &EtcdAccess) -> Result<Arc<ClientConfig>, InspectError> {
    let read = |path: &str| fs::read(path).map_err(InspectError::reading(path));
    let config = match service {
        Service::ApiServer => http_client::admin_tls(),
        Service::Etcd => {
            let certificate = etcd
                .cert
                .as_deref()
                .ok_or_else(|| InspectError::Missing("a client certificate for etcd".into()))?;
            tls::client(&read(&etcd.ca)?, &read(certificate)?, &read(&etcd.key)?).map(Arc::new)
        }
    };
    config.map_err(|e| InspectError::Pem(e.to_string()))
}

/// Connects, and checks that the server's certificate is valid for the URL. Returns the address that answered.
async fn shake_hands(url: &str, tls: Arc<ClientConfig>) -> Result<IpAddr, InspectError> {
    let uri: Uri = url.parse().map_err(std::io::Error::other)?;
    let (host, port) = uri
        .host()
        .zip(uri.port_u16())
        .ok_or_else(|| InspectError::Missing("its host or port".into()))?;
    let host = host.trim_matches(['[', ']']);
    let addresses = resolve(host).await.map_err(std::io::Error::other)?;
    let address = *addresses
        .first()
        .ok_or_else(|| InspectError::Missing(format!("an address of {host}")))?;

    let stream = connect(SocketAddr::new(address, port), None).await?;
    if uri.scheme_str() == Some("https") {
        let name = ServerName::try_from(host.to_owned()).map_err(std::io::Error::other)?;
        // the handshake was the test; a server that closes first is not at fault
        let _ = TlsConnector::from(tls)
            .connect(name, stream)
            .await?
            .shutdown()
            .await;
    }
    Ok(address)
}
