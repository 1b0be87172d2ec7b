//! Reports how the kubelet registers its node: its certificate, the Node object, the `CSINode` object, and when the Node is Ready.

use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use jiff::Timestamp;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::Value;
use tokio::time::sleep;

use super::http_client::{ApiClient, Method};
use super::protocol::Responder;
use joinder_model::event::Notice;
use joinder_system::clock::Stamp;

const CERTIFICATE_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Interval between two requests to the API server while the node is not Ready.
const NODE_POLL_INTERVAL: Duration = Duration::from_millis(250);
const KUBELET_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

const NODES_PATH: &str = "/api/v1/nodes";
const CSI_NODES_PATH: &str = "/apis/storage.k8s.io/v1/csinodes";

/// Notices when the kubelet gets a new client certificate.
#[derive(Default)]
struct CertificateWatcher {
    /// When the certificate of the last check was written; `None` if there was no certificate.
    last_modified: Option<SystemTime>,
}

impl CertificateWatcher {
    /// If the kubelet has got a new certificate since the last call, returns the time at which that was written.
    fn detect_new(&mut self) -> Option<Timestamp> {
        let modified = certificate_link_modified();
        if modified == self.last_modified {
            return None;
        }

        self.last_modified = modified;
        modified.and_then(|time| Timestamp::try_from(time).ok())
    }

    fn exists(&self) -> bool {
        self.last_modified.is_some()
    }
}

/// Reports the steps by which the kubelet registers its node: it gets its client certificate, the Node object exists, the `CSINode`
/// object exists, and the Node is Ready. Runs forever, and starts over with each new certificate.
///
/// `fallback_node_name` is the name of the Node object if the certificate does not tell it.
pub(super) async fn follow_registration(
    fallback_node_name: &str,
    min_interval: Duration,
    responder: &Responder,
) {
    let mut certificate = CertificateWatcher::default();
    let mut registration = Registration::default();

    loop {
        if let Some(written) = certificate.detect_new() {
            responder.send_notice(Stamp::from_wall(written), Notice::KubeletCertificate);
            registration = Registration::begin();
        }

        // Without the certificate, as after `kubeadm reset`, no registration is in progress.
        if registration.is_in_progress && certificate.exists() {
            registration
                .report_new_steps(fallback_node_name, responder)
                .await;
        }
        sleep(registration.poll_interval().max(min_interval)).await;
    }
}

/// What has been reported since the kubelet got its certificate.
#[derive(Default)]
struct Registration {
    /// This is true from a new certificate until the Node is Ready.
    is_in_progress: bool,
    has_reported_node: bool,
    has_reported_csi_node: bool,
}

impl Registration {
    fn begin() -> Self {
        Self {
            is_in_progress: true,
            ..Self::default()
        }
    }

    fn poll_interval(&self) -> Duration {
        if self.is_in_progress {
            NODE_POLL_INTERVAL
        } else {
            CERTIFICATE_POLL_INTERVAL
        }
    }

    /// Asks the API server for this node's Node and `CSINode` objects, and reports to the host each step of the
    /// registration that has not been reported yet.
    async fn report_new_steps(&mut self, fallback_node_name: &str, responder: &Responder) {
        let Some(node) = fetch_own_object(NODES_PATH, fallback_node_name).await else {
            return;
        };
        let now = Stamp::now();
        let is_ready = is_node_ready(&node);

        if !self.has_reported_node {
            self.has_reported_node = true;
            responder.send_notice(now, Notice::NodeRegistered);
        }

        // A Node only becomes Ready once its `CSINode` exists, so a Ready Node needs no further request.
        if !self.has_reported_csi_node && (is_ready || has_own_csi_node(fallback_node_name).await) {
            self.has_reported_csi_node = true;
            responder.send_notice(now, Notice::CsiNodeCreated);
        }

        if is_ready {
            // This is the last step. Ending the registration keeps it from being reported again.
            self.is_in_progress = false;
            responder.send_notice(now, Notice::NodeReady);
        }
    }
}

/// Returns when the link to the kubelet's client certificate was written. The kubelet replaces that link with each new
/// certificate. Returns `None` if there is no certificate yet.
fn certificate_link_modified() -> Option<SystemTime> {
    let link = fs::symlink_metadata(KUBELET_CERTIFICATE).ok()?;
    link.modified().ok()
}

async fn has_own_csi_node(fallback_node_name: &str) -> bool {
    let object = fetch_own_object(CSI_NODES_PATH, fallback_node_name).await;
    object.is_some()
}

/// Fetches the object in `collection_path` that is named after this node; `None` if it does not exist or cannot be read. The name is
/// taken from the kubelet's certificate, or else is `fallback_node_name`.
async fn fetch_own_object(collection_path: &str, fallback_node_name: &str) -> Option<Value> {
    let name = read_own_node_name().unwrap_or_else(|| fallback_node_name.to_owned());
    let path = format!("{collection_path}/{name}");

    match api_client().request(Method::Get, &path).await {
        Ok(response) if response.status == 200 => serde_json::from_str(&response.body).ok(),
        _ => None,
    }
}

fn read_own_node_name() -> Option<String> {
    let certificate = fs::read(KUBELET_CERTIFICATE).ok()?;
    node_name_in_certificate(&certificate)
}

/// Returns an API client with a kubeconfig that exists on this node. Only a control plane has the administrator's
/// kubeconfig, so a worker uses the kubelet's.
fn api_client() -> ApiClient {
    let has_admin_kubeconfig = Path::new(ApiClient::LOCAL_ADMIN.kubeconfig).exists();
    if !has_admin_kubeconfig && Path::new(ApiClient::KUBELET.kubeconfig).exists() {
        ApiClient::KUBELET
    } else {
        ApiClient::LOCAL_ADMIN
    }
}

/// The name of the Node object that a kubelet's certificate is for. It need not be the host name.
fn node_name_in_certificate(pem: &[u8]) -> Option<String> {
    let der = CertificateDer::from_pem_slice(pem).ok()?;
    let (_trailing_bytes, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
    let common_name = certificate.subject().iter_common_name().next()?;

    let user = common_name.as_str().ok()?;
    user.strip_prefix("system:node:").map(str::to_owned)
}

/// Whether this Node object is Ready.
pub fn is_node_ready(node: &Value) -> bool {
    let Some(conditions) = node["status"]["conditions"].as_array() else {
        return false;
    };
    conditions
        .iter()
        .any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::pki::{Authority, CertificateSpec, KeyUsage};

    fn node_with_ready_status(status: &str) -> Value {
        json!({"status": {"conditions": [
            {"type": "DiskPressure", "status": "True"},
            {"type": "Ready", "status": status},
        ]}})
    }

    #[test]
    fn a_node_is_ready_if_its_condition_says_so() {
        assert!(is_node_ready(&node_with_ready_status("True")));
        assert!(!is_node_ready(&node_with_ready_status("False")));
        assert!(!is_node_ready(&Value::Null));
        assert!(!is_node_ready(&json!({})));
    }

    #[test]
    fn the_node_object_has_the_name_in_the_kubelets_certificate() {
        let authority = Authority::generate("kubernetes").expect("generated");
        let leaf = CertificateSpec::new("system:node:master-02.lab.example", KeyUsage::Client);
        let issued = authority.issue(&leaf).expect("issued");
        let pem = issued.cert + &issued.key;

        assert_eq!(
            node_name_in_certificate(pem.as_bytes()).as_deref(),
            Some("master-02.lab.example")
        );
        assert_eq!(node_name_in_certificate(b""), None);
    }
}
