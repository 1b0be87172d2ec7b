//! The stage `renewal`: the kubelet gets a new client certificate, and kubeadm renews a copy of the node's certificates.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::try_join_all;

use super::drilled_cluster::{Checked, DrilledCluster};
use super::work::{Client, Work};
use crate::step::{Result, StepError};
use joinder_agent::pki::check_trust;
use joinder_agent::{Caller, Method};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::Node;

const PRINT_CERTIFICATES: &str = include_str!("shell/print_certificates.sh");
const RENEW_COPY: &str = include_str!("shell/renew_copy.sh");
/// kubeadm generates a key for each certificate.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(3);
const GRANT_TIMEOUT: Duration = Duration::from_secs(45);

/// The certificates that kubeadm renews, by their CA.
const CERTIFICATES: [(&str, &[&str]); 3] = [
    (
        "ca",
        &[
            "apiserver.crt",
            "apiserver-kubelet-client.crt",
            "admin.conf",
            ONLY_ON_FIRST_NODE,
            "controller-manager.conf",
            "scheduler.conf",
        ],
    ),
    ("front-proxy-ca", &["front-proxy-client.crt"]),
    (
        ETCD_CA,
        &[
            "etcd/server.crt",
            "etcd/peer.crt",
            "etcd/healthcheck-client.crt",
            "apiserver-etcd-client.crt",
        ],
    ),
];
const ETCD_CA: &str = "etcd/ca";
const ONLY_ON_FIRST_NODE: &str = "super-admin.conf";

pub(super) async fn renew(drill: &DrilledCluster<'_>, node: &Node) -> Result<Checked> {
    let (of_kubelet, of_kubeadm) =
        tokio::join!(request_as_kubelet(drill, node), renew_copy(drill, node));
    Ok(of_kubelet?.max(of_kubeadm?))
}

/// A request for a certificate that the node's controller manager has to sign; `None` if the node lacks the key for that.
pub(super) async fn signing_work(
    drill: &DrilledCluster<'_>,
    signer: &Node,
    node_name: &str,
) -> Result<Option<Work>> {
    let peers = Files::read_all(drill).await?;
    if !has_key(drill, signer, &peers[signer.name.as_str()], "ca") {
        return Ok(None);
    }

    let mut authorities = BTreeMap::new();
    if drill
        .config
        .documents
        .component_flag("apiServer", "client-ca-file")
        .is_none()
    {
        for (peer, files) in &peers {
            authorities.extend(
                files
                    .get("ca.crt")
                    .map(|ca| ((*peer).to_owned(), ca.to_vec())),
            );
        }
    }
    Work::certificate(node_name, authorities).map(Some)
}

fn has_key(drill: &DrilledCluster<'_>, node: &Node, files: &Files, ca: &str) -> bool {
    let has_key = files.get(&format!("{ca}.key")).is_some();
    if !has_key {
        drill.omit(format!(
            "nothing was signed or renewed with {ca}.key on {}, which lacks that file",
            node.name
        ));
    }
    has_key
}

/// The node's own controller manager leads, so it is the one that has to sign.
async fn request_as_kubelet(drill: &DrilledCluster<'_>, node: &Node) -> Result<Checked> {
    let name = drill.cluster.node_object_name(node).await?;
    let Some(request) = signing_work(drill, node, &name).await? else {
        return Ok(Checked::NotApplicable);
    };
    if read_rotation(drill, node).await? == Some(false) {
        require_no_rotation_on_any_node(drill).await?;
        return Ok(drill.omit(
            "no kubelet has requested a certificate, because the configuration turns their rotation off",
        ));
    }
    if Files::read(node).await?.get("kubelet.conf").is_some() {
        return Err(StepError::Failed(
            "its kubelet would not start with a new client certificate\n\
             kubelet.conf embeds the current one, which neither the kubelet nor kubeadm replaces"
                .to_owned(),
        ));
    }

    let kubelet = Client {
        drill,
        node,
        caller: Caller::Kubelet,
    };
    let problem = "the request of its kubelet for a new client certificate is not granted";
    kubelet.require(request, problem, GRANT_TIMEOUT).await
}

/// Flags, patches and files all have a say, so the kubelet itself is asked. `None` if it does not tell.
async fn read_rotation(drill: &DrilledCluster<'_>, node: &Node) -> Result<Option<bool>> {
    let name = drill.cluster.node_object_name(node).await?;
    let path = format!("/api/v1/nodes/{name}/proxy/configz");
    let reply = Client::local_admin(drill, node)
        .send(Method::Get, &path)
        .await;

    let config = &reply.unwrap_or_default()["kubeletconfig"];
    Ok(config
        .is_object()
        .then(|| config["rotateCertificates"] == true))
}

/// What the cluster's configuration turns off is off on all nodes.
async fn require_no_rotation_on_any_node(drill: &DrilledCluster<'_>) -> Result<()> {
    for other in &drill.control_planes {
        let read = async || Ok(read_rotation(drill, other).await?.ok_or("no response")?);
        let problem = format!(
            "the kubelet of {} does not show its configuration",
            other.name
        );
        if drill.wait_for(&problem, GRANT_TIMEOUT, read).await? {
            return Err(StepError::Failed(format!(
                "its kubelet will not request a new client certificate\n\
                 its rotation is turned off, but that of {} is on",
                other.name
            )));
        }
    }
    Ok(())
}

async fn renew_copy(drill: &DrilledCluster<'_>, node: &Node) -> Result<Checked> {
    let peers = Files::read_all(drill).await?;
    let current = &peers[node.name.as_str()];
    let renewed = Files::renew(node).await?;
    if Files::read(node).await? != *current {
        return Err(StepError::Failed(
            "the renewal of a copy has changed the node's own files".to_owned(),
        ));
    }

    let has_external_etcd = !drill.cluster.has_member(node)
        || drill
            .config
            .documents
            .cluster_setting("/etcd/external")
            .is_some();

    let mut checked = Checked::NotApplicable;
    for (ca, names) in CERTIFICATES {
        if (ca == ETCD_CA && has_external_etcd) || !has_key(drill, node, current, ca) {
            continue;
        }
        let renewal = Renewal {
            ca,
            current,
            renewed: &renewed,
            peers: &peers,
        };
        for name in names {
            if current.get(name).is_some() {
                renewal.check(name).map_err(StepError::Failed)?;
                checked = Checked::Passed;
            } else if *name != ONLY_ON_FIRST_NODE {
                drill.omit(format!(
                    "{name} was not renewed on {}, which has no such certificate",
                    node.name
                ));
            }
        }
    }
    Ok(checked)
}

/// The certificates of one CA on one node.
struct Renewal<'a> {
    ca: &'a str,
    current: &'a Files,
    renewed: &'a Files,
    /// By the name of each control-plane node, including this one.
    peers: &'a BTreeMap<&'a str, Files>,
}

impl Renewal<'_> {
    /// Whoever accepts the current certificate has to accept its successor.
    fn check(&self, name: &str) -> Result<(), String> {
        let current = self.current.get(name).unwrap_or_default();
        let Some(renewed) = self.renewed.get(name).filter(|renewed| *renewed != current) else {
            return Err(format!("kubeadm certs renew has not replaced {name}"));
        };

        let ca_file = format!("{}.crt", self.ca);
        for (peer, files) in self.peers {
            let authorities = files.get(&ca_file).unwrap_or_default();
            if (files == self.current || check_trust(current, authorities).is_ok())
                && let Err(reason) = check_trust(renewed, authorities)
            {
                return Err(format!(
                    "{peer} would refuse the renewed {name}; by its {ca_file}, {reason}"
                ));
            }
        }
        Ok(())
    }
}

/// A node's certificates in PEM, and the hashes of its keys, by the names of their files.
#[derive(PartialEq, Eq)]
struct Files(BTreeMap<String, Vec<u8>>);

impl Files {
    async fn read(node: &Node) -> Result<Self> {
        let layout = node.layout().await?;
        let output = node
            .run_script(PRINT_CERTIFICATES, &[layout.pki_dir()], COMMAND_TIMEOUT)
            .await?;
        Ok(Self::parse(&output))
    }

    /// By the name of each control-plane node.
    async fn read_all<'a>(drill: &'a DrilledCluster<'_>) -> Result<BTreeMap<&'a str, Self>> {
        let nodes = &drill.control_planes;
        let files = try_join_all(nodes.iter().map(|node| Self::read(node))).await?;
        Ok(nodes
            .iter()
            .map(|node| node.name.as_str())
            .zip(files)
            .collect())
    }

    async fn renew(node: &Node) -> Result<Self> {
        let layout = node.layout().await?;
        let argv = [
            "unshare",
            "--mount",
            "--propagation=private",
            "sh",
            "-c",
            RENEW_COPY,
            "joinder",
            layout.pki_dir(),
            PRINT_CERTIFICATES,
        ];
        match node.run_with_error_prefix(&argv, "", COMMAND_TIMEOUT).await {
            Ok(output) => Ok(Self::parse(&output)),
            Err(AgentError::Refused { reason, .. }) => Err(StepError::Failed(format!(
                "the renewal of a copy of its files has failed; {reason}"
            ))),
            Err(error) => Err(error.into()),
        }
    }

    fn parse(output: &str) -> Self {
        let files = output.lines().filter_map(|line| {
            let (name, contents) = line.split_once(' ')?;
            Some((name.to_owned(), STANDARD.decode(contents).ok()?))
        });
        Self(files.collect())
    }

    /// A kubeconfig without an embedded certificate counts as missing.
    fn get(&self, name: &str) -> Option<&[u8]> {
        self.0
            .get(name)
            .map(Vec::as_slice)
            .filter(|contents| !contents.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_agent::pki::{Authority, CertificateSpec, KeyUsage};

    fn files(signer: &Authority, trusted: &[&Authority]) -> Files {
        let issued = signer.issue(&CertificateSpec::new("admin", KeyUsage::Client));
        let bundle: String = trusted.iter().map(|ca| ca.cert()).collect();
        Files(BTreeMap::from([
            (
                "admin.conf".into(),
                issued.expect("a certificate").cert.into(),
            ),
            ("ca.crt".into(), bundle.into()),
        ]))
    }

    #[test]
    fn a_certificate_must_be_replaced_by_one_that_each_peer_accepts() {
        let [old, new] = ["old", "new"].map(|name| Authority::generate(name).unwrap());
        let current = files(&old, &[&new, &old]);
        let peers = BTreeMap::from([("cp1", files(&old, &[&old]))]);
        let check = |renewed, name| {
            let renewal = Renewal {
                ca: "ca",
                current: &current,
                renewed,
                peers: &peers,
            };
            renewal.check(name).err().unwrap_or_default()
        };
        let (by_old, by_new) = (files(&old, &[]), files(&new, &[]));

        assert_eq!(check(&by_old, "admin.conf"), "");
        assert_eq!(
            check(&current, "admin.conf"),
            "kubeadm certs renew has not replaced admin.conf"
        );
        assert!(
            check(&by_new, "admin.conf").starts_with("cp1 would refuse the renewed admin.conf")
        );
    }
}
