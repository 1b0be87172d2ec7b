//! `certificate`: an invalid certificate, signed by etcd's CA. etcd reads its files at each handshake; open connections are not affected.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::agent::pki::{Authority, Issued, Leaf, PkiError, Usage};
use crate::cluster::node::{Node, NodeError, path};
use crate::fault::scripts::run_proof;
use crate::fault::{COMMAND, FaultContext, Guard, Kind, Refused, Target, all, any_proof};
use crate::workflow::Selector;

const HOUR: Duration = Duration::from_hours(1);
const DAY: Duration = Duration::from_hours(24);

/// Prints the last log line since `$1` (containerd's timestamp) in which etcd or an API server reports the flaw `$2`.
const LOGGED: &str = r#"cat /var/log/pods/kube-system_etcd-*/etcd/*.log /var/log/pods/kube-system_kube-apiserver-*/kube-apiserver/*.log 2>/dev/null |
awk -v since="$1" '$1 > since' | grep -oE "(x509|tls): [^\"]*($2)[^\"\\]*" | tail -n 1"#;

/// Only one fault at a time may change a certificate; the file `$1` exists as long as one does.
const LOCK: &str = r#"(set -C; : >"$1") 2>/dev/null || { echo "another fault has changed this certificate, and has not ended yet"; exit 5; }"#;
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
/// The cluster's own etcd CA signs it, except with `wrong-ca`. etcd reads its files at each handshake, and open connections are not
/// affected, so trigger the fault before etcd starts, as in the example. Only one fault at a time can change a certificate.
///
/// Proof: an etcd or an API server logs exactly this flaw afterwards. Does not apply if the certificate, or etcd's CA and its key, are not
/// in the node, or if etcd is an external one.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BadCertificate {
    /// On which nodes.
    pub nodes: Selector,
    /// Which certificate.
    pub of: Certificate,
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
    /// Its files, without extension.
    fn file(self) -> &'static str {
        match self {
            Self::EtcdServer => "etcd/server",
            Self::EtcdPeer => "etcd/peer",
            Self::EtcdHealthcheckClient => "etcd/healthcheck-client",
            Self::ApiserverEtcdClient => "apiserver-etcd-client",
        }
    }

    fn usage(self) -> Usage {
        match self {
            // etcd's gRPC gateway also uses it as a client certificate
            Self::EtcdServer | Self::EtcdPeer => Usage::Both,
            Self::EtcdHealthcheckClient | Self::ApiserverEtcdClient => Usage::Client,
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
    fn words(self) -> &'static str {
        match self {
            Self::Expired => "expired",
            Self::NotYetValid => "not yet valid",
            Self::WrongCa => "signed by another CA",
            Self::MissingSan => "without the node's names",
        }
    }

    /// The error from Go's verifier (`crypto/x509/verify.go`), as a regular expression.
    fn logged(self) -> &'static str {
        match self {
            Self::Expired | Self::NotYetValid => "has expired or is not yet valid",
            Self::WrongCa => "signed by unknown authority",
            // etcd itself compares the address of a peer or a client (`client/pkg/transport/listener_tls.go`)
            Self::MissingSan => "certificate is valid for|does not match any of DNSNames",
        }
    }
}

#[async_trait]
impl Kind for BadCertificate {
    fn describe(&self) -> String {
        format!(
            "replace {}.crt on {} by one that is {}",
            self.of.file(),
            self.nodes,
            self.flaw.words()
        )
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::file(format!("{}.crt", self.of.file()), &self.nodes)]
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, Refused> {
        if context.cluster.external_etcd.is_some() {
            return Err(Refused::NotApplicable(
                "kubeadm does not make the certificates of an external etcd".into(),
            ));
        }
        let nodes = context.nodes(&self.nodes).await?;
        let control_planes = context.cluster.control_planes().cloned().collect();
        let now = Timestamp::now();
        let mut replaced = Replaced {
            wanted: self.clone(),
            since: now.to_string(),
            originals: Vec::new(),
            control_planes,
        };
        for node in nodes {
            if let Err(refused) = replaced.replace(node, now).await {
                return Err(refused.after_healing(&replaced).await);
            }
        }
        Ok(Box::new(replaced))
    }
}

/// An invalid certificate for a node.
fn issue(
    node: &Node,
    wanted: &BadCertificate,
    authority: &Authority,
    at: Timestamp,
) -> Result<Issued, PkiError> {
    let mut leaf = Leaf::new(&node.name, wanted.of.usage());
    leaf.dns = vec![node.name.clone(), "localhost".to_owned()];
    leaf.addresses = vec![
        IpAddr::V4(node.address),
        Ipv4Addr::LOCALHOST.into(),
        Ipv6Addr::LOCALHOST.into(),
    ];
    match wanted.flaw {
        Flaw::Expired => (leaf.from, leaf.until) = (at - DAY, at - HOUR),
        Flaw::NotYetValid => (leaf.from, leaf.until) = (at + HOUR, at + DAY),
        Flaw::WrongCa => return Authority::make("etcd-ca")?.0.issue(&leaf),
        Flaw::MissingSan => {
            (leaf.dns, leaf.addresses) = (
                vec!["nobody.invalid".to_owned()],
                vec![Ipv4Addr::UNSPECIFIED.into()],
            )
        }
    }
    authority.issue(&leaf)
}

/// Nodes with an invalid certificate.
struct Replaced {
    wanted: BadCertificate,
    since: String,
    /// The original certificate and key.
    originals: Vec<(Arc<Node>, [Bytes; 2])>,
    control_planes: Vec<Arc<Node>>,
}

impl Replaced {
    async fn replace(&mut self, node: Arc<Node>, now: Timestamp) -> Result<(), Refused> {
        let [cert, key] = self.paths();
        let read = async |file: &str| match node.read_if_there(file).await? {
            Some(bytes) => Ok(bytes),
            None => Err(Refused::NotApplicable(format!(
                "{}: there is no {file}",
                node.name
            ))),
        };
        let original = [read(&cert).await?, read(&key).await?];
        let (ca, ca_key) = (read(path::ETCD_CA).await?, read(path::ETCD_CA_KEY).await?);
        let failed = |e: PkiError| Refused::Failed(format!("{}: {e}", node.name));
        let authority = Authority::read(&String::from_utf8_lossy(&ca), &ca_key).map_err(failed)?;
        let bad = issue(&node, &self.wanted, &authority, now).map_err(failed)?;
        node.script(LOCK, &[&self.lock()], COMMAND).await?;
        self.originals.push((node.clone(), original));
        node.write(&key, 0o600, bad.key.as_bytes()).await?;
        Ok(node.write(&cert, 0o644, bad.cert.as_bytes()).await?)
    }

    fn lock(&self) -> String {
        format!(
            "/etc/kubernetes/joinder-{}.bad",
            self.wanted.of.file().replace('/', "-")
        )
    }

    fn paths(&self) -> [String; 2] {
        ["crt", "key"].map(|end| format!("{}/{}.{end}", path::PKI, self.wanted.of.file()))
    }
}

#[async_trait]
impl Guard for Replaced {
    async fn proof(&self) -> Option<String> {
        let args = [self.since.as_str(), self.wanted.flaw.logged()];
        any_proof(
            self.control_planes
                .iter()
                .map(|node| run_proof(node, LOGGED, &args)),
        )
        .await
    }

    async fn heal(&self) -> Result<(), String> {
        let [cert, key] = self.paths();
        all(self
            .originals
            .iter()
            .map(async |(node, [original, original_key])| {
                // a reset may have removed it
                if node.read_if_there(&cert).await?.is_some() {
                    node.write(&key, 0o600, original_key).await?;
                    node.write(&cert, 0o644, original).await?;
                }
                node.script(UNLOCK, &[&self.lock()], COMMAND).await?;
                Ok::<_, NodeError>(())
            }))
        .await
        .map(drop)
    }
}
