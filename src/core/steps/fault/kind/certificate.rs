//! `certificate`: an invalid certificate, signed by etcd's CA. etcd reads its files at each handshake; open connections are not affected.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::scripts::run_proof;
use crate::fault::{
    COMMAND_TIMEOUT, FaultAction, FaultContext, Guard, InjectError, NodeErrors, NotApplicable,
    Target, heal_after_failure, join_proofs, join_results,
};
use joinder_agent::node_layout::NodeLayout;
use joinder_agent::pki::{Authority, CertificateSpec, IssuedCertificate, KeyUsage, PkiError};
use joinder_cluster::node::{Node, NodeError, path};
use joinder_model::event::Harm;
use joinder_model::workflow::Selector;

const HOUR: Duration = Duration::from_hours(1);
const DAY: Duration = Duration::from_hours(24);

const FIND_FLAW_IN_LOGS: &str = include_str!("shell/find_flaw_in_logs.sh");

const LOCK: &str = include_str!("shell/lock_certificate.sh");
const UNLOCK: &str = r#"rm -f "$1""#;

/// Replaces a certificate with an invalid one until the fault ends.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: expired, on: {phase: kubelet-start}, do: {certificate: {nodes: cp2, of: etcd-peer, flaw: expired}}}
/// ```
///
/// etcd reads its files at each handshake, and open connections are not
/// affected, so trigger the fault before etcd starts, as in the example. Only one fault at a time can change a certificate.
///
/// Proof: an etcd or an API server logs exactly this flaw afterwards. Does not apply if the certificate, or etcd's CA and its key, are not
/// in the node, or if etcd is an external one.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BadCertificate {
    /// The target nodes.
    pub nodes: Selector,
    /// Which certificate.
    #[serde(rename = "of")]
    pub certificate: Certificate,
    /// What is wrong with it.
    pub flaw: Flaw,
}

/// A certificate that etcd's CA signs, as `kubeadm certs` names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Certificate {
    /// Members present it to clients.
    EtcdServer,
    /// Members present it to other members.
    EtcdPeer,
    /// kubeadm presents it to etcd.
    EtcdHealthcheckClient,
    /// The API server presents it to etcd.
    ApiserverEtcdClient,
}

impl Certificate {
    /// The path of the certificate and its key below the PKI folder, without extension.
    fn file_stem(self) -> &'static str {
        match self {
            Self::EtcdServer => "etcd/server",
            Self::EtcdPeer => "etcd/peer",
            Self::EtcdHealthcheckClient => "etcd/healthcheck-client",
            Self::ApiserverEtcdClient => "apiserver-etcd-client",
        }
    }

    fn harm_if_bad(self) -> &'static [Harm] {
        match self {
            Self::EtcdServer | Self::EtcdPeer => &[Harm::Lag],
            Self::ApiserverEtcdClient => &[Harm::ApiOutage],
            Self::EtcdHealthcheckClient => &[],
        }
    }

    fn cert_path(self, layout: &NodeLayout) -> String {
        format!("{}/{}.crt", layout.pki_dir(), self.file_stem())
    }

    fn key_path(self, layout: &NodeLayout) -> String {
        format!("{}/{}.key", layout.pki_dir(), self.file_stem())
    }

    fn lock_path(self) -> String {
        format!(
            "/etc/kubernetes/joinder-{}.bad",
            self.file_stem().replace('/', "-")
        )
    }

    fn usage(self) -> KeyUsage {
        match self {
            // etcd's gRPC gateway also uses it as a client certificate
            Self::EtcdServer | Self::EtcdPeer => KeyUsage::ServerAndClient,
            Self::EtcdHealthcheckClient | Self::ApiserverEtcdClient => KeyUsage::Client,
        }
    }
}

/// What is wrong with a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Flaw {
    /// It expired an hour ago.
    Expired,
    /// It is valid in an hour.
    NotYetValid,
    /// It is signed by an unknown CA.
    WrongCa,
    /// It contains neither the name nor an address of the node.
    MissingSan,
}

impl Flaw {
    fn description(self) -> &'static str {
        match self {
            Self::Expired => "expired",
            Self::NotYetValid => "not yet valid",
            Self::WrongCa => "signed by another CA",
            Self::MissingSan => "without the node's names",
        }
    }

    /// The error from Go's verifier (`crypto/x509/verify.go`), as a regular expression.
    fn log_pattern(self) -> &'static str {
        match self {
            Self::Expired | Self::NotYetValid => "has expired or is not yet valid",
            Self::WrongCa => "signed by unknown authority",
            // etcd itself compares the address of a peer or a client (`client/pkg/transport/listener_tls.go`)
            Self::MissingSan => "certificate is valid for|does not match any of DNSNames",
        }
    }
}

#[async_trait]
impl FaultAction for BadCertificate {
    fn describe(&self) -> String {
        format!(
            "replace {}.crt on {} by one that is {}",
            self.certificate.file_stem(),
            self.nodes,
            self.flaw.description()
        )
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::file(
            format!("{}.crt", self.certificate.file_stem()),
            &self.nodes,
        )]
    }

    /// Replaces the certificate on each selected node. If that fails on one of them, those that were already replaced are restored.
    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let cluster = &context.shared.cluster;
        if cluster.external_etcd.is_some() {
            return Err(NotApplicable::ExternalEtcd.into());
        }

        let nodes = context.select_nodes(&self.nodes).await?;
        context.intend(&nodes, self.certificate.harm_if_bad());
        let mut replaced = ReplacedCertificates {
            certificate: self.certificate,
            flaw: self.flaw,
            injected_at: Timestamp::now(),
            // All nodes keep their certificates at the same paths, so the layout of one serves for all.
            layout: cluster.first_node().layout().await?,
            originals: Vec::new(),
            control_planes: cluster.control_planes().cloned().collect(),
        };

        for node in nodes {
            if let Err(error) = replaced.replace_on(node).await {
                return Err(heal_after_failure(&replaced, error).await);
            }
        }
        Ok(Box::new(replaced))
    }
}

struct ReplacedCertificates {
    certificate: Certificate,
    flaw: Flaw,
    injected_at: Timestamp,
    layout: NodeLayout,
    originals: Vec<OriginalFiles>,
    /// The nodes whose logs may show the flaw.
    control_planes: Vec<Arc<Node>>,
}

/// The valid certificate and key of a node.
struct OriginalFiles {
    node: Arc<Node>,
    cert: Bytes,
    key: Bytes,
}

impl ReplacedCertificates {
    /// Replaces the certificate and its key on one node with flawed ones, and keeps the originals so that they can be restored. A lock file
    /// keeps a second fault from changing the same certificate.
    async fn replace_on(&mut self, node: Arc<Node>) -> Result<(), InjectError> {
        let original = OriginalFiles {
            node: node.clone(),
            cert: read_required_file(&node, &self.certificate.cert_path(&self.layout)).await?,
            key: read_required_file(&node, &self.certificate.key_path(&self.layout)).await?,
        };

        let flawed = self.issue_with_ca_of(&node).await?;

        node.run_script(LOCK, &[&self.certificate.lock_path()], COMMAND_TIMEOUT)
            .await?;
        // Remember the originals first, so that they are restored even if the write fails halfway.
        self.originals.push(original);
        self.write_files(&node, flawed.cert.as_bytes(), flawed.key.as_bytes())
            .await?;
        Ok(())
    }

    /// Reads etcd's CA from the node, and issues the node's flawed certificate.
    async fn issue_with_ca_of(&self, node: &Node) -> Result<IssuedCertificate, InjectError> {
        let ca_cert = read_required_file(node, &self.layout.actual_path(path::ETCD_CA)).await?;
        let ca_key = read_required_file(node, &self.layout.actual_path(path::ETCD_CA_KEY)).await?;

        Authority::from_pem(&String::from_utf8_lossy(&ca_cert), &ca_key)
            .and_then(|authority| self.issue_flawed_certificate(node, &authority))
            .map_err(|source| InjectError::Certificate {
                node: node.name.clone(),
                source,
            })
    }

    /// Issues a certificate for the node that is valid except for this fault's flaw. `authority` is the cluster's etcd CA.
    fn issue_flawed_certificate(
        &self,
        node: &Node,
        authority: &Authority,
    ) -> Result<IssuedCertificate, PkiError> {
        let mut spec = CertificateSpec::new(&node.name, self.certificate.usage());
        spec.dns_names = vec![node.name.clone(), "localhost".to_owned()];
        spec.addresses = vec![
            node.address,
            Ipv4Addr::LOCALHOST.into(),
            Ipv6Addr::LOCALHOST.into(),
        ];

        match self.flaw {
            Flaw::Expired => {
                spec.not_before = self.injected_at - DAY;
                spec.not_after = self.injected_at - HOUR;
            }
            Flaw::NotYetValid => {
                spec.not_before = self.injected_at + HOUR;
                spec.not_after = self.injected_at + DAY;
            }
            Flaw::WrongCa => {
                let unknown_authority = Authority::generate("etcd-ca")?;
                return unknown_authority.issue(&spec);
            }
            Flaw::MissingSan => {
                spec.dns_names = vec!["nobody.invalid".to_owned()];
                spec.addresses = vec![Ipv4Addr::UNSPECIFIED.into()];
            }
        }
        authority.issue(&spec)
    }

    /// Writes the original certificate and key back to their node, and removes the lock file.
    async fn restore(&self, original: &OriginalFiles) -> Result<(), NodeError> {
        let node = &original.node;

        // if `kubeadm reset` has removed the certificate in the meantime, it stays removed
        let current_cert = node
            .read_file_if_exists(&self.certificate.cert_path(&self.layout))
            .await?;
        if current_cert.is_some() {
            self.write_files(node, &original.cert, &original.key)
                .await?;
        }

        node.run_script(UNLOCK, &[&self.certificate.lock_path()], COMMAND_TIMEOUT)
            .await?;
        Ok(())
    }

    async fn write_files(&self, node: &Node, cert: &[u8], key: &[u8]) -> Result<(), NodeError> {
        node.write_file(&self.certificate.key_path(&self.layout), 0o600, key)
            .await?;
        node.write_file(&self.certificate.cert_path(&self.layout), 0o644, cert)
            .await
    }
}

#[async_trait]
impl Guard for ReplacedCertificates {
    /// Searches the logs of etcd and the API servers, on all control planes, for a TLS error about this flaw since the injection.
    async fn proof(&self) -> Option<String> {
        let since = self.injected_at.to_string();
        let args = [since.as_str(), self.flaw.log_pattern()];
        let searches = self
            .control_planes
            .iter()
            .map(|node| run_proof(node, FIND_FLAW_IN_LOGS, &args));
        join_proofs(searches).await
    }

    async fn heal(&self) -> Result<(), NodeErrors> {
        join_results(self.originals.iter().map(|original| self.restore(original))).await?;
        Ok(())
    }
}

/// Reads a file without which the fault does not apply.
async fn read_required_file(node: &Node, path: &str) -> Result<Bytes, InjectError> {
    match node.read_file_if_exists(path).await? {
        Some(contents) => Ok(contents),
        None => Err(NotApplicable::MissingFile {
            node: node.name.clone(),
            path: path.to_owned(),
        }
        .into()),
    }
}
