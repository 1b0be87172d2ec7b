//! The inspection of this node, part by part.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::advertised_urls::collect_urls;
use super::api_objects::ApiServer;
use super::etcd_process::EtcdProcess;
use super::kubeadm_inputs::{NodeConfig, kubeadm_version};
use super::{InspectError, kubeadm_files, retry};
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

/// Collects what kubeadm has set up on this control plane, for the invariants to judge: its configuration, its files, its objects
/// in the API, and where etcd stores its data. If the options ask for it, also probes that these work.
pub(in crate::agent) async fn inspect_node(
    options: &InspectOptions,
) -> Result<Inspection, InspectError> {
    let config = NodeConfig::read(&options.config)?;
    let name = config.name().unwrap_or_else(|| options.host_name.clone());
    let files = kubeadm_files::read_kubeadm_files(options.kubeadm_start)?;

    // These run in parallel. If one keeps failing, its error becomes part of the inspection.
    let api_server = ApiServer::new(options.address);
    let read_cluster_config = retry(options.retry_for, || {
        api_server.read_stored_config("kubeadm-config", "ClusterConfiguration")
    });
    let read_kubelet_config = retry(options.retry_for, || {
        api_server.read_stored_config("kubelet-config", "kubelet")
    });
    let read_node_object = retry(options.retry_for, || api_server.read_node_object(&name));
    let locate_etcd_storage =
        retry_with_etcd(options, |_| async { EtcdProcess::find()?.locate_storage() });
    let (version, cluster_config, kubelet_config, node_object, etcd_storage, probes) = tokio::join!(
        kubeadm_version(),
        read_cluster_config,
        read_kubelet_config,
        read_node_object,
        locate_etcd_storage,
        run_probes(options, &api_server, &files)
    );

    let kubeadm_inputs = KubeadmInputs {
        version,
        node: config.settings(),
        patches: config.patches()?,
        cluster: cluster_config,
        kubelet: kubelet_config,
    };
    Ok(Inspection {
        name,
        address: options.address,
        kubeadm_inputs,
        files,
        node_object,
        etcd_storage,
        probes,
    })
}

/// Tests this control plane: whether etcd serves clients without a certificate, and whether writes to etcd and to the API server
/// succeed. Also collects the URLs that the node advertises. `None` if the options do not ask for probes.
async fn run_probes(
    options: &InspectOptions,
    api_server: &ApiServer,
    files: &BTreeMap<String, InspectedFile>,
) -> Option<ProbeResults> {
    if !options.probes {
        return None;
    }

    let probe_listeners = retry_with_etcd(options, |_| async {
        EtcdProcess::find()?.probe_listeners().await
    });
    let try_etcd_write = retry_with_etcd(options, |etcd| write_to_etcd(etcd, &options.host_name));
    let try_api_write = retry(options.retry_for, || {
        api_server.write_probe(&options.host_name)
    });
    let (listeners, etcd_write, api_write, member_urls) = tokio::join!(
        probe_listeners,
        try_etcd_write,
        try_api_write,
        retry_with_etcd(options, read_member_urls)
    );

    let advertised = if options.etcd.is_some() {
        member_urls.map(|urls| collect_urls(urls, files))
    } else {
        // With an external etcd the node has no member, so only its manifests have URLs.
        Ok(collect_urls(Vec::new(), files))
    };
    Some(ProbeResults {
        listeners,
        etcd_write,
        api_write,
        advertised,
        // The host fills this in, after it has asked the other control planes.
        neighbours: BTreeMap::new(),
    })
}

/// Repeats an attempt that needs the node's etcd member until it succeeds or `retry_for` is over. With an external etcd, the result
/// says so, and nothing is attempted.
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
