//! The inspection of this node, part by part.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::api_objects::ApiServer;
use super::etcd_process::EtcdProcess;
use super::inputs::{NodeConfig, kubeadm_version};
use super::{InspectError, advertised, files, retry};
use crate::agent::etcd::{Client, Credentials, EtcdAccess};
use crate::event::inspection::{File, KubeadmInputs, Probes};
use crate::event::{Collected, Inspection, NotCollected};

/// Timeout of one call to etcd.
const ETCD_TIMEOUT: Duration = Duration::from_secs(3);
/// The key that is written to try etcd.
const PROBE_KEY: &str = "joinder/probe";

/// Which node is inspected, and how.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InspectOptions {
    /// The node's host name, which is its name unless the configuration gives another.
    pub host_name: String,
    /// Its address.
    pub address: Ipv4Addr,
    /// The file with the configuration that kubeadm was given.
    pub config: String,
    /// When kubeadm was started.
    pub since: Timestamp,
    /// Its etcd member; `None` with an external etcd.
    pub etcd: Option<EtcdAccess>,
    /// Whether to try things too, and not only to read.
    pub probes: bool,
    /// For how long to repeat what gets no answer.
    pub retry_for: Duration,
}

/// Inspects this node. The other control planes are not asked here.
pub(in crate::agent) async fn inspect(
    options: &InspectOptions,
) -> Result<Inspection, InspectError> {
    let config = NodeConfig::read(&options.config)?;
    let name = config.name().unwrap_or_else(|| options.host_name.clone());
    let files = files::read_all(options.since)?;

    let api_server = ApiServer::at(options.address);
    let (version, cluster, kubelet, node_object, etcd_storage, probes) = tokio::join!(
        kubeadm_version(),
        retry(options.retry_for, || api_server
            .stored_config("kubeadm-config", "ClusterConfiguration")),
        retry(options.retry_for, || api_server
            .stored_config("kubelet-config", "kubelet")),
        retry(options.retry_for, || api_server.node_object(&name)),
        with_etcd(options, |_| async { EtcdProcess::find()?.storage() }),
        async {
            if options.probes {
                Some(probe(options, &api_server, &files).await)
            } else {
                None
            }
        },
    );

    let inputs = KubeadmInputs {
        version,
        node: config.settings(),
        patches: config.patches()?,
        cluster,
        kubelet,
    };
    Ok(Inspection {
        name,
        address: options.address,
        inputs,
        files,
        node_object,
        etcd_storage,
        probes,
    })
}

async fn probe(
    options: &InspectOptions,
    api_server: &ApiServer,
    files: &BTreeMap<String, File>,
) -> Probes {
    let (listeners, etcd_write, api_write, member_urls) = tokio::join!(
        with_etcd(options, |_| async {
            EtcdProcess::find()?.ask_anonymously().await
        }),
        with_etcd(options, |etcd| async move {
            Ok(connect(etcd)
                .await?
                .put(PROBE_KEY, options.host_name.as_str())
                .await
                .map(drop)?)
        }),
        retry(options.retry_for, || api_server.write(&options.host_name)),
        with_etcd(options, |etcd| async move {
            Ok(connect(etcd).await?.own_urls().await?)
        }),
    );

    let member_urls = if options.etcd.is_some() {
        member_urls
    } else {
        Ok(Vec::new())
    };
    let advertised = member_urls.map(|of_member| advertised::urls(of_member, files));
    Probes {
        listeners,
        etcd_write,
        api_write,
        advertised,
        neighbours: BTreeMap::new(),
    }
}

/// Repeats something that needs the node's etcd member, if it has one.
async fn with_etcd<'a, T, F>(
    options: &'a InspectOptions,
    attempt: impl Fn(&'a EtcdAccess) -> F,
) -> Collected<T>
where
    F: Future<Output = Result<T, InspectError>>,
{
    let etcd = options
        .etcd
        .as_ref()
        .ok_or_else(|| NotCollected::because("etcd is external"))?;
    retry(options.retry_for, || attempt(etcd)).await
}

async fn connect(etcd: &EtcdAccess) -> Result<Client, InspectError> {
    let credentials = Credentials::of(etcd).map_err(InspectError::Pem)?;
    Ok(Client::new(&etcd.address, &credentials, ETCD_TIMEOUT).await?)
}
