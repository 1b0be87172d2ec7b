//! The inspection of this node, part by part.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::advertised_urls::collect_urls;
use super::etcd_process::EtcdProcess;
use super::kubeadm_inputs::{NodeConfig, kubeadm_version};
use super::{InspectError, api_objects, kubeadm_files, retry};
use crate::etcd::{EtcdAccess, EtcdClient};
use crate::http_client::ApiClient;
use crate::kubeadm_watch::KubeadmCommand;
use crate::node_layout::host_name;
use joinder_model::event::inspection::{
    AdvertisedUrl, InspectedFile, KubeadmInputs, Listener, ProbeResults, StoredFile,
};
use joinder_model::event::{Collected, Inspection, NotCollected};

/// Timeout of one call to etcd.
const ETCD_TIMEOUT: Duration = Duration::from_secs(3);
/// The key that is written to try etcd.
const PROBE_KEY: &str = "joinder/probe";

/// Which node is inspected, and how.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InspectOptions {
    /// The host name with which the node was created.
    pub host_name: String,
    pub address: IpAddr,
    /// The file with the configuration that kubeadm was given.
    pub config: String,
    /// Set if someone other than joinder has configured kubeadm.
    #[serde(default)]
    pub command: Option<KubeadmCommand>,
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

/// Collects what kubeadm has set up on this control plane, so that the host can check it: its configuration, its files, its Node
/// object, and where etcd stores its data. If the options ask for it, also tests that etcd and the API server work.
pub(crate) async fn inspect_node(options: &InspectOptions) -> Result<Inspection, InspectError> {
    let config = match &options.command {
        Some(command) => NodeConfig::of_command(command, &options.config)?,
        None => NodeConfig::read(&options.config)?,
    };
    // An installer may have changed the host name.
    let name = config.name().unwrap_or_else(|| host_name().to_lowercase());
    let files = kubeadm_files::read_kubeadm_files(options.kubeadm_start)?;

    // These run in parallel, and repeat what fails. If a request keeps failing, its error becomes part of the inspection.
    let (version, stored_configs, node_object, etcd_storage, probes) = tokio::join!(
        kubeadm_version(),
        read_stored_configs(options.retry_for),
        retry(options.retry_for, || api_objects::read_node_object(&name)),
        locate_etcd_storage(options),
        run_probes(options, &files)
    );

    let kubeadm_inputs = KubeadmInputs {
        version,
        node: config.settings(),
        patches: config.patches()?,
        callers_documents: config.callers_documents,
        cluster: stored_configs.cluster,
        kubelet: stored_configs.kubelet,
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

/// The configurations that kubeadm stores in the cluster, or why they could not be read.
struct StoredConfigs {
    cluster: Collected<Value>,
    kubelet: Collected<Value>,
}

/// Reads the cluster's and the kubelet's configuration from their `ConfigMap`s, in parallel. Failed requests are repeated for
/// `retry_for`.
async fn read_stored_configs(retry_for: Duration) -> StoredConfigs {
    let read_cluster_config = retry(retry_for, || {
        api_objects::read_stored_config("kubeadm-config", "ClusterConfiguration")
    });
    let read_kubelet_config = retry(retry_for, || {
        api_objects::read_stored_config("kubelet-config", "kubelet")
    });

    let (cluster, kubelet) = tokio::join!(read_cluster_config, read_kubelet_config);
    StoredConfigs { cluster, kubelet }
}

async fn locate_etcd_storage(options: &InspectOptions) -> Collected<Vec<StoredFile>> {
    retry_with_etcd(options, |_| async { EtcdProcess::find()?.locate_storage() }).await
}

/// Tests this control plane: whether etcd serves clients without a certificate, and whether writes to etcd and to the API server
/// succeed. Also collects the URLs that the node advertises. `None` if the options do not ask for probes.
async fn run_probes(
    options: &InspectOptions,
    files: &BTreeMap<String, InspectedFile>,
) -> Option<ProbeResults> {
    if !options.probes {
        return None;
    }

    let node = &options.host_name;
    let (listeners, etcd_write, api_write, advertised) = tokio::join!(
        // This probe needs no credentials, but like the next one it is skipped if etcd is external.
        retry_with_etcd(options, |_| probe_etcd_without_certificate()),
        retry_with_etcd(options, |etcd| write_to_etcd(etcd, node)),
        retry(options.retry_for, || api_objects::write_probe(
            ApiClient::LOCAL_ADMIN,
            node
        )),
        read_advertised_urls(options, files)
    );

    Some(ProbeResults {
        listeners,
        etcd_write,
        api_write,
        advertised,
        // The host fills these in, because it can ask the other control planes.
        api_write_accepted_by: Vec::new(),
        api_write_unanswered_by: Vec::new(),
        neighbours: BTreeMap::new(),
    })
}

async fn probe_etcd_without_certificate() -> Result<Vec<Listener>, InspectError> {
    EtcdProcess::find()?.probe_listeners().await
}

/// The URLs under which this node offers etcd and the API server, from etcd's member list and from the manifests among `files`.
async fn read_advertised_urls(
    options: &InspectOptions,
    files: &BTreeMap<String, InspectedFile>,
) -> Collected<BTreeSet<AdvertisedUrl>> {
    let member_urls = if options.etcd.is_some() {
        retry_with_etcd(options, read_member_urls).await?
    } else {
        // With an external etcd, the node has no member.
        Vec::new()
    };
    Ok(collect_urls(member_urls, files))
}

/// Repeats an attempt that needs the node's etcd member, until it succeeds or `options.retry_for` has passed. If etcd
/// is external, nothing is attempted, and the error says why.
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

pub(super) async fn connect_to_etcd(etcd: &EtcdAccess) -> Result<EtcdClient, InspectError> {
    let member = etcd.on_this_node();
    let credentials = member
        .load_credentials()
        .map_err(InspectError::invalid_pem)?;
    Ok(EtcdClient::new(member.address(), credentials.as_ref(), ETCD_TIMEOUT).await?)
}
