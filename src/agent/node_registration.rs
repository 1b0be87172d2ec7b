//! Reports how the kubelet registers its node: its certificate, the Node object, and when that is Ready.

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
use crate::event::Notice;
use crate::sys::clock::Stamp;

const CERTIFICATE_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Interval between two requests to the API server while the node is not Ready.
const NODE_POLL_INTERVAL: Duration = Duration::from_millis(250);
const KUBELET_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// A control plane uses its local API server, whose certificate includes this address in joinder's configuration.
const CONTROL_PLANE_CLIENT: ApiClient<'static> = ApiClient::admin(Some("https://127.0.0.1:6443"));
/// A worker uses the kubelet's credentials, which can read only its own Node.
const WORKER_CLIENT: ApiClient<'static> = ApiClient {
    kubeconfig: "/etc/kubernetes/kubelet.conf",
    server: None,
};

/// The next thing to report.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Awaited {
    Certificate,
    NodeObject,
    Readiness,
}

impl Awaited {
    fn poll_interval(self) -> Duration {
        match self {
            Self::Certificate => CERTIFICATE_POLL_INTERVAL,
            Self::NodeObject | Self::Readiness => NODE_POLL_INTERVAL,
        }
    }
}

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

/// Reports the three steps by which the kubelet registers its node: it gets its client certificate, the Node object exists, and the
/// Node is Ready. Runs forever, and starts over with each new certificate.
///
/// `default_name` is the name of the Node object if the certificate does not tell it.
pub(super) async fn follow_registration(default_name: &str, responder: &Responder) {
    let mut certificate = CertificateWatcher::default();
    let mut awaited = Awaited::Certificate;

    loop {
        if let Some(written) = certificate.detect_new() {
            responder.send_notice(Stamp::from_wall(written), Notice::KubeletCertificate);
            awaited = Awaited::NodeObject;
        }

        let is_registering = awaited != Awaited::Certificate && certificate.exists();
        if is_registering && let Some(node_json) = fetch_node_object(default_name).await {
            awaited = report_node_object(&node_json, awaited, responder);
        }

        sleep(awaited.poll_interval()).await;
    }
}

/// Tells the host what a Node object that was just fetched shows about the kubelet's registration, and returns the next step
/// to wait for.
///
/// That the object exists is only reported the first time, while `awaited` is still [`Awaited::NodeObject`].
fn report_node_object(node_json: &str, awaited: Awaited, responder: &Responder) -> Awaited {
    let now = Stamp::now();
    if awaited == Awaited::NodeObject {
        responder.send_notice(now, Notice::NodeRegistered);
    }

    let node: Value = serde_json::from_str(node_json).unwrap_or_default();
    if is_node_ready(&node) {
        responder.send_notice(now, Notice::NodeReady);
        // The registration is complete. Only a new certificate starts another one.
        Awaited::Certificate
    } else {
        Awaited::Readiness
    }
}

/// When the link to the kubelet's client certificate was written, which is replaced with each certificate. `None` before the first
/// one.
fn certificate_link_modified() -> Option<SystemTime> {
    let link = fs::symlink_metadata(KUBELET_CERTIFICATE).ok()?;
    link.modified().ok()
}

/// Fetches the JSON of this node's Node object; `None` if it does not exist or cannot be read. Its name is taken from the kubelet's
/// certificate, or else is `default_name`.
async fn fetch_node_object(default_name: &str) -> Option<String> {
    let certificate = fs::read(KUBELET_CERTIFICATE).ok();
    let name = certificate.as_deref().and_then(node_name_in_certificate);
    let path = format!("/api/v1/nodes/{}", name.as_deref().unwrap_or(default_name));

    match api_client().request(Method::Get, &path).await {
        Ok(response) if response.status == 200 => Some(response.body),
        _ => None,
    }
}

/// The client whose kubeconfig this node has. Only a control plane has the administrator's; a worker uses the kubelet's.
fn api_client() -> ApiClient<'static> {
    let has_admin_kubeconfig = Path::new(CONTROL_PLANE_CLIENT.kubeconfig).exists();
    if !has_admin_kubeconfig && Path::new(WORKER_CLIENT.kubeconfig).exists() {
        WORKER_CLIENT
    } else {
        CONTROL_PLANE_CLIENT
    }
}

/// The name of the Node object that a kubelet's certificate is for. It need not be the host name.
fn node_name_in_certificate(pem: &[u8]) -> Option<String> {
    let der = CertificateDer::from_pem_slice(pem).ok()?;
    let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
    let common_name = certificate.subject().iter_common_name().next()?;

    let user = common_name.as_str().ok()?;
    user.strip_prefix("system:node:").map(str::to_owned)
}

/// Whether this Node object is Ready.
pub(crate) fn is_node_ready(node: &Value) -> bool {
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
    use crate::agent::pki::{Authority, CertificateSpec, KeyUsage};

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
