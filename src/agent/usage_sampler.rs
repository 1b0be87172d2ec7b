//! One call that reports everything in a node except its member's answers: usage once a second, and events as they happen.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until};

use super::cgroup::Groups;
use super::etcd_log::EtcdLog;
use super::manifest::Manifest;
use super::procfs_reader::{Component, Proc};
use super::protocol::{Answers, CallResult};
use super::{http_client, kubelet_log};
use crate::agent::etcd;
use crate::event::{EtcdMetrics, Notice, Usage};
use crate::sys::clock::Stamp;

/// Where etcd serves its metrics in kubeadm's configuration.
pub(super) const METRICS: &str = "127.0.0.1:2381";
/// The components that are measured separately.
const COMPONENTS: [&str; 3] = ["etcd", "kube-apiserver", "kubelet"];
/// Interval between two checks of files.
const GLANCE: Duration = Duration::from_millis(100);
/// Interval between two requests to the API server while the node is not Ready.
const ASK: Duration = Duration::from_millis(250);
const KUBELET_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";
/// Kubeconfig and server for reading the Node object. A control plane uses its own API server, whose certificate includes this address
/// in joinder's configuration. A worker uses the kubelet's credentials, which can read only its own Node.
const ACCESS: [(&str, Option<&str>); 2] = [
    (http_client::ADMIN_CONF, Some("https://127.0.0.1:6443")),
    ("/etc/kubernetes/kubelet.conf", None),
];

/// Reports on the node called `node`.
pub(super) async fn meter(node: &str, log: Option<String>, every: Duration, answers: &Answers) {
    tokio::join!(
        measure(every, answers),
        follow_etcd(log, answers),
        register(node, answers),
        kubelet_log::follow(answers)
    );
}

/// Reports usage, metrics, and processes that have started.
async fn measure(every: Duration, answers: &Answers) {
    let (groups, proc) = (Groups::of_node(), Proc::of_node());
    let mut starts = Starts::default();
    let mut told: Option<EtcdMetrics> = None;
    loop {
        let began = Instant::now();
        for (component, times) in starts.look(&proc) {
            answers.notice(
                component.started(),
                Notice::ProcessStarted {
                    component: component.name,
                    times,
                },
            );
        }
        let mut used: BTreeMap<String, Usage> = BTreeMap::new();
        used.extend(
            groups
                .node(&proc)
                .ok()
                .map(|usage| ("node".to_owned(), usage)),
        );
        used.extend(
            starts
                .running
                .iter()
                .map(|component| (component.name.clone(), groups.component(&proc, component))),
        );
        let seen = Stamp::now();
        // port 2381 answers even if the member serves no clients
        let metrics = match http_client::plain(METRICS, "/metrics").await {
            Ok((200, text)) => Some(etcd::metrics(&text)),
            _ => None,
        };
        let fresh = metrics.filter(|metrics| told.as_ref() != Some(metrics));
        told = fresh.clone().or(told);
        answers.say(CallResult::Metered {
            seen,
            used,
            metrics: fresh,
        });
        sleep_until(began + every).await;
    }
}

/// Which processes run, and how often each has started.
#[derive(Default)]
struct Starts {
    running: Vec<Component>,
    times: BTreeMap<String, u32>,
}

impl Starts {
    /// The components that have started since the last call. Searches all processes only if a component is missing.
    fn look(&mut self, proc: &Proc) -> Vec<(Component, u32)> {
        self.running.retain(|component| proc.runs(component));
        let missing: Vec<&str> = COMPONENTS
            .into_iter()
            .filter(|name| !self.running.iter().any(|c| c.name == *name))
            .collect();
        if missing.is_empty() {
            return Vec::new();
        }
        let fresh = proc.find(&missing);
        self.running.extend(fresh.iter().cloned());
        let counted = fresh.into_iter().map(|component| {
            let times = self.times.entry(component.name.clone()).or_default();
            *times += 1;
            (component, *times)
        });
        counted.collect()
    }
}

/// Reports the member list that etcd starts with, and events in its log.
async fn follow_etcd(log: Option<String>, answers: &Answers) {
    let (mut manifest, mut log) = (
        Manifest::of_node(),
        log.map_or_else(EtcdLog::of_node, EtcdLog::of_file),
    );
    loop {
        if let Some(said) = manifest.look() {
            answers.notice(Stamp::now(), said);
        }
        for (at, said) in log.look() {
            answers.notice(at, said);
        }
        sleep(GLANCE).await;
    }
}

/// Reports the kubelet's certificate, the Node object, and when it is Ready; starts again after each new certificate.
async fn register(node: &str, answers: &Answers) {
    let mut certificate = None;
    let (mut registered, mut ready) = (true, true);
    loop {
        // the modification time of the link, which is replaced with each certificate
        let made = std::fs::symlink_metadata(KUBELET_CERTIFICATE)
            .and_then(|file| file.modified())
            .ok();
        if made != certificate {
            certificate = made;
            // a renewal is not a new registration: before a registration there is no certificate
            if let Some(at) = made.and_then(|at| jiff::Timestamp::try_from(at).ok()) {
                answers.notice(Stamp::of_wall(at), Notice::KubeletCertificate);
                (registered, ready) = (false, false);
            }
        }
        if !ready && certificate.is_some() {
            let name = std::fs::read(KUBELET_CERTIFICATE)
                .ok()
                .and_then(|pem| node_name_in(&pem));
            let path = format!("/api/v1/nodes/{}", name.as_deref().unwrap_or(node));
            let access = ACCESS
                .into_iter()
                .find(|(kubeconfig, _)| Path::new(kubeconfig).exists());
            let (kubeconfig, server) = access.unwrap_or(ACCESS[0]);
            if let Ok((200, body)) = http_client::get(kubeconfig, server, &path).await {
                let seen = Stamp::now();
                if !registered {
                    answers.notice(seen, Notice::NodeRegistered);
                    registered = true;
                }
                if is_ready(&serde_json::from_str(&body).unwrap_or_default()) {
                    answers.notice(seen, Notice::NodeReady);
                    ready = true;
                }
            }
        }
        sleep(if ready { GLANCE } else { ASK }).await;
    }
}

/// The name of the Node object that a kubelet's certificate is for. It need not be the host name.
fn node_name_in(pem: &[u8]) -> Option<String> {
    let der = CertificateDer::from_pem_slice(pem).ok()?;
    let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
    let user = certificate
        .subject()
        .iter_common_name()
        .next()?
        .as_str()
        .ok()?;

    user.strip_prefix("system:node:").map(str::to_owned)
}

/// Is this Node object Ready?
pub fn is_ready(node: &Value) -> bool {
    let conditions = node["status"]["conditions"].as_array();
    conditions.is_some_and(|all| {
        all.iter()
            .any(|c| c["type"] == "Ready" && c["status"] == "True")
    })
}

#[cfg(test)]
mod tests {
    use super::super::procfs_reader::tests::tree;
    use super::*;

    #[test]
    fn each_start_of_a_component_is_told_once() {
        let stat = |started: u64| {
            format!("1 (kubelet) S 1 2 3 0 -1 4 5 6 7 8 9 10 11 12 13 14 15 16 {started} 18\n")
        };
        let dir = tree(&[("10/comm", "kubelet\n"), ("10/stat", &stat(700))]);
        let (proc, mut starts) = (Proc::below(dir.path()), Starts::default());
        let mut look = || {
            starts
                .look(&proc)
                .into_iter()
                .map(|(component, times)| (component.name, times))
                .collect::<Vec<_>>()
        };
        assert_eq!(look(), [("kubelet".to_owned(), 1)]);
        assert_eq!(look(), []);
        std::fs::write(dir.path().join("10/stat"), stat(900)).expect("written");
        assert_eq!(look(), [("kubelet".to_owned(), 2)]);
        std::fs::remove_dir_all(dir.path().join("10")).expect("removed");
        assert_eq!(look(), []);
    }

    #[test]
    fn ready_is_what_the_condition_says() {
        let node = |status: &str| {
            format!(
                r#"{{"status":{{"conditions":[{{"type":"DiskPressure","status":"True"}},{{"type":"Ready","status":"{status}"}}]}}}}"#
            )
        };
        let is_ready = |node: &str| is_ready(&serde_json::from_str(node).unwrap_or_default());
        assert!(is_ready(&node("True")));
        assert!(!is_ready(&node("False")) && !is_ready("") && !is_ready("{}"));
    }

    #[test]
    fn the_node_object_has_the_name_in_the_kubelets_certificate() {
        use crate::agent::pki::{Authority, Leaf, Usage};

        let (authority, _) = Authority::make("kubernetes").expect("made");
        let issued = authority
            .issue(&Leaf::new(
                "system:node:master-02.lab.example",
                Usage::Client,
            ))
            .expect("issued");

        assert_eq!(
            node_name_in((issued.cert + &issued.key).as_bytes()).as_deref(),
            Some("master-02.lab.example")
        );
        assert_eq!(node_name_in(b""), None);
    }
}
