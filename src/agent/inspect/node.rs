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
use crate::agent::etcd::{Credentials, EtcdAccess, EtcdClient};
use crate::event::inspection::{InspectedFile, KubeadmInputs, ProbeResults};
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
    pub address: Ipv4Addr,
    /// The file with the configuration that kubeadm was given.
    pub config: String,
    /// When kubeadm was started.
    #[serde(rename = "since")]
    pub kubeadm_start: Timestamp,
    /// Its etcd member; `None` with an external etcd.
    pub etcd: Option<EtcdAccess>,
    /// Whether to try things too, and not only to read.
    pub probes: bool,
    /// For how long to repeat what gets no answer.
    pub retry_for: Duration,
}

/// Inspects this node. The other control planes are not asked here.
pub(in crate::agent) async fn inspect_node(
    options: &InspectOptions,
) -> Result<Inspection, InspectError> {
    let config = NodeConfig::read(&options.config)?;
    let name = config.name().unwrap_or_else(|| options.host_name.clone());
    let files = files::read_kubeadm_files(options.kubeadm_start)?;

    let api_server = ApiServer::new(options.address);
    let cluster = retry(options.retry_for, || {
        api_server.read_stored_config("kubeadm-config", "ClusterConfiguration")
    });
    let kubelet = retry(options.retry_for, || {
        api_server.read_stored_config("kubelet-config", "kubelet")
    });
    let node_object = retry(options.retry_for, || api_server.read_node_object(&name));
    let etcd_storage =
        retry_with_etcd(options, |_| async { EtcdProcess::find()?.locate_storage() });
    let probes = run_probes(options, &api_server, &files);
    let (version, cluster, kubelet, node_object, etcd_storage, probes) = tokio::join!(
        kubeadm_version(),
        cluster,
        kubelet,
        node_object,
        etcd_storage,
        probes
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
        kubeadm_inputs: inputs,
        files,
        node_object,
        etcd_storage,
        probes,
    })
}

/// `None` if the options ask only to read.
async fn run_probes(
    options: &InspectOptions,
    api_server: &ApiServer,
    files: &BTreeMap<String, InspectedFile>,
) -> Option<ProbeResults> {
    if !options.probes {
        return None;
    }

    let listeners = retry_with_etcd(options, |_| async {
        EtcdProcess::find()?.probe_listeners().await
    });
    let etcd_write = retry_with_etcd(options, |etcd| write_to_etcd(etcd, &options.host_name));
    let api_write = retry(options.retry_for, || {
        api_server.write_probe(&options.host_name)
    });
    let member_urls = retry_with_etcd(options, read_member_urls);
    let (listeners, etcd_write, api_write, member_urls) =
        tokio::join!(listeners, etcd_write, api_write, member_urls);

    // with an external etcd, the manifests still have URLs
    let member_urls = if options.etcd.is_some() {
        member_urls
    } else {
        Ok(Vec::new())
    };
    let advertised = member_urls.map(|urls| advertised::collect_urls(urls, files));
    Some(ProbeResults {
        listeners,
        etcd_write,
        api_write,
        advertised,
        neighbours: BTreeMap::new(),
    })
}

/// Repeats something that needs the node's etcd member, if it has one.
async fn retry_with_etcd<'a, T, F>(
    options: &'a InspectOptions,
    attempt: impl Fn(&'a EtcdAccess) -> F,
) -> Collected<T>
where
    F: Future<Output = Result<T, InspectError>>,
{
    let etcd = options
        .etcd
        .as_ref()
        .ok_or_else(|| NotCollected::from_error("etcd is external"))?;
    retry(options.retry_for, || attempt(etcd)).await
}

async fn write_to_etcd(etcd: &EtcdAccess, value: &str) -> Result<(), InspectError> {
    let client = connect_to_etcd(etcd).await?;
    client.put(PROBE_KEY, value).await?;
    Ok(())
}

async fn read_member_urls(etcd: &EtcdAccess) -> Result<Vec<String>, InspectError> {
    let client = connect_to_etcd(etcd).await?;
    Ok(client.advertised_urls().await?)
}

async fn connect_to_etcd(etcd: &EtcdAccess) -> Result<EtcdClient, InspectError> {
    let credentials = Credentials::load(etcd).map_err(InspectError::invalid_pem)?;
    Ok(EtcdClient::new(&etcd.address, &credentials, ETCD_TIMEOUT).await?)
}
