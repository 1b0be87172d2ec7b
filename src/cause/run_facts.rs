//! The clues in what a run has collected after kubeadm failed.

use super::clues::{Clues, Source};
use super::entries::{EntryKind, kind_of_entry_begun_by};
use super::fact::{Fact, FactKind};
use super::member_facts::{fact_about, facts_of_members};
use crate::event::failure::{
    Connection, ConnectionResult, FailureFacts, Listener, NodeFacts, ProcessState, Program,
};
use crate::event::upstream::etcd::Alarm;
use crate::event::{Member, parse_address};
use crate::sys::fold::FoldedLine;
use crate::sys::secret;

const ETCD_CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
const MAX_LAST_WORDS_CHARS: usize = 300;

pub(crate) fn collect_clues(failed_node: &str, facts: &FailureFacts) -> Clues {
    let mut clues = Clues::default();
    clues.failed_node = Some(failed_node.to_owned());
    clues.read_log(
        Source::log(Program::Kubeadm, failed_node),
        &facts.kubeadm_output,
    );

    if clues.kubeadm_error.is_none() {
        clues.kubeadm_error.clone_from(&facts.kubeadm_error);
    }

    let Some(cluster) = FailedCluster::new(failed_node, facts) else {
        return clues;
    };

    cluster.read_logs(&mut clues);
    clues.facts.extend(cluster.blocked_ports());
    clues.facts.extend(cluster.endpoint_fact());
    clues.facts.extend(cluster.member_facts());
    clues.facts.extend(cluster.certificate_facts());
    clues.facts.extend(cluster.failed.foreign_address());
    clues.facts.extend(cluster.failed.worker_fact());
    clues.facts.extend(cluster.failed.leftovers());
    clues.facts.extend(cluster.failed.component_facts());
    clues
}

#[derive(Clone, Copy)]
struct Node<'a> {
    name: &'a str,
    facts: &'a NodeFacts,
}

/// The nodes that have answered.
struct FailedCluster<'a> {
    endpoint: &'a str,
    failed: Node<'a>,
    /// The other control planes, whether they have joined or not.
    others: Vec<Node<'a>>,
}

impl<'a> FailedCluster<'a> {
    /// `None` if the failed node itself has not answered.
    fn new(failed_node: &str, facts: &'a FailureFacts) -> Option<Self> {
        let answering = facts.nodes.iter().filter_map(|(name, facts)| {
            let facts = facts.as_ref().ok()?;
            Some(Node { name, facts })
        });
        let (failed, others): (Vec<Node<'_>>, _) =
            answering.partition(|node| node.name == failed_node);

        Some(Self {
            endpoint: &facts.endpoint,
            failed: *failed.first()?,
            others,
        })
    }

    fn all(&self) -> impl Iterator<Item = Node<'a>> {
        std::iter::once(self.failed).chain(self.others.iter().copied())
    }

    /// The list of the first other member that has given one; empty if none has.
    fn members(&self) -> &'a [Member] {
        let mut lists = self.others.iter().flat_map(|node| &node.facts.members);
        lists.next().map_or(&[], Vec::as_slice)
    }

    /// All logs of the failed node. Of the others only etcd's, and only of voters: a node that is joining has its own problems.
    fn read_logs(&self, clues: &mut Clues) {
        for node in self.all() {
            let is_failed = node.name == self.failed.name;
            let is_voter = self
                .members()
                .iter()
                .any(|member| !member.is_learner && node.facts.has_member(member));

            for (program, component) in &node.facts.components {
                if let Ok(log) = &component.log
                    && (is_failed || (is_voter && *program == Program::Etcd))
                {
                    clues.read_log(Source::log(*program, node.name), log);
                }
            }

            clues.read_log(Source::log(Program::Etcd, node.name), &node.alarms());
        }
    }

    /// Ports of etcd on which a node listens, but which the failed node does not reach, or the other way round.
    fn blocked_ports(&self) -> Vec<Fact> {
        let mut facts = Vec::new();

        for &other in &self.others {
            facts.extend(self.failed.blocked_port(other, Listener::EtcdClients));
            facts.extend(self.failed.blocked_port(other, Listener::EtcdPeers));

            if other.facts.etcd_status.is_ok() {
                facts.extend(other.blocked_port(self.failed, Listener::EtcdPeers));
            }
        }

        facts
    }

    /// Finds out why the failed node gets no API server at the endpoint, by comparing its connection with those of the
    /// other nodes. Returns `None` if the endpoint answers and an API server listens, if the endpoint's name is
    /// unknown, or if there is too little to compare.
    fn endpoint_fact(&self) -> Option<Fact> {
        let Self {
            endpoint, failed, ..
        } = self;
        let result = failed.facts.connection(None, Listener::ApiServer)?.result;
        let attempt = format!("from {}, the endpoint {endpoint} {result}", failed.name);

        let is_holder = parse_address(endpoint)
            .is_some_and(|address| failed.facts.addresses.contains(&address));
        let server = self.all().find(|node| node.listens(Listener::ApiServer));
        let client = self
            .others
            .iter()
            .find(|node| node.facts.reaches(None, Listener::ApiServer));

        let fact = match (result, server, client) {
            // kubeadm's own error already says that the name cannot be resolved.
            (ConnectionResult::UnknownName, ..) => return None,
            (_, None, _) if self.others.is_empty() => return None,
            (_, None, _) => Fact::new(
                FactKind::NoApiServer,
                "no control plane listens on the API server's port",
            ),
            (ConnectionResult::Open, ..) => return None,
            _ if is_holder => Fact::new(
                FactKind::EndpointHeldByNode,
                format!(
                    "{attempt}; {} has that address on an interface",
                    failed.name
                ),
            ),
            (_, _, Some(client)) => Fact::new(
                FactKind::EndpointBlocked,
                format!("{attempt}; from {} it answers", client.name),
            ),
            (_, Some(server), None) => Fact::new(
                FactKind::EndpointLeadsNowhere,
                format!(
                    "{attempt}, as from all nodes; the API server of {} listens",
                    server.name
                ),
            ),
        };

        Some(fact.with("endpoint", *endpoint))
    }

    fn member_facts(&self) -> Vec<Fact> {
        let mut facts = Vec::from_iter(self.missing_leader());
        let members = self.members();

        facts.extend(facts_of_members(members, |member| self.is_joining(member)));

        for member in members {
            if self.is_member_of_failed_node(member) {
                facts.push(fact_about(FactKind::OwnMember, member));
                if member.is_learner && member.has_started() {
                    facts.push(fact_about(FactKind::OwnLearnerStarted, member));
                }
            } else if !member.is_learner && !self.is_answering(member) {
                let mut fact = fact_about(FactKind::VoterDown, member);
                fact.description += ", which does not answer";
                facts.push(fact);
            }
        }

        facts
    }

    /// Returns whether a member has an address of the failed node, and of no other node. A node that advertises another
    /// node's address must not be told to remove the member of that other node.
    fn is_member_of_failed_node(&self, member: &Member) -> bool {
        self.failed.facts.has_member(member)
            && !self.others.iter().any(|node| node.facts.has_member(member))
    }

    fn is_joining(&self, member: &Member) -> bool {
        let mut joining = self.others.iter().filter(|node| node.facts.runs_kubeadm);
        self.failed.facts.has_member(member) || joining.any(|node| node.facts.has_member(member))
    }

    fn is_answering(&self, member: &Member) -> bool {
        self.all()
            .filter_map(|node| node.facts.etcd_status.as_ref().ok())
            .any(|status| status.id == member.id)
    }

    /// Returns a fact if etcd answers on at least one other control plane, and knows a leader on none of them.
    fn missing_leader(&self) -> Option<Fact> {
        let mut leaderless = Vec::new();
        for node in &self.others {
            match &node.facts.etcd_status {
                Ok(status) if status.knows_leader() => return None,
                Ok(_) => leaderless.push(node.name),
                Err(_) => {}
            }
        }

        if leaderless.is_empty() {
            return None;
        }
        let description = format!("etcd on {} knows no leader", leaderless.join(" and "));
        Some(Fact::new(FactKind::NoLeader, description))
    }

    fn certificate_facts(&self) -> Vec<Fact> {
        let mut facts = Vec::new();

        for Node { name, facts: node } in self.all() {
            for (path, certificate) in &node.certificates {
                if certificate.not_after < node.clock {
                    let description =
                        format!("{path} on {name} expired at {}", certificate.not_after);
                    facts.push(Fact::new(FactKind::CertificateExpired, description));
                }
                if let Some(behind) = self
                    .all()
                    .find(|other| other.facts.clock < certificate.not_before)
                {
                    let description = format!(
                        "{path} on {name} is valid from {}; the clock of {} says {:.0}",
                        certificate.not_before, behind.name, behind.facts.clock
                    );
                    facts.push(Fact::new(FactKind::CertificateNotYetValid, description));
                }
            }
        }

        facts.extend(self.different_etcd_ca());
        facts
    }

    fn different_etcd_ca(&self) -> Option<Fact> {
        let own_key = &self.failed.facts.certificates.get(ETCD_CA)?.public_key;
        let member = self
            .others
            .iter()
            .find(|node| node.facts.etcd_status.is_ok())?;
        let clusters_key = &member.facts.certificates.get(ETCD_CA)?.public_key;

        let description = format!(
            "{ETCD_CA} has the key {own_key} on {}, and {clusters_key} on {}",
            self.failed.name, member.name
        );
        (own_key != clusters_key).then(|| Fact::new(FactKind::EtcdCaDiffers, description))
    }
}

impl Node<'_> {
    /// Whether it reaches a port of its own.
    fn listens(self, listener: Listener) -> bool {
        self.facts.reaches(Some(self.name), listener)
    }

    fn blocked_port(self, server: Node<'_>, listener: Listener) -> Option<Fact> {
        let Connection { target, result } = self.facts.connection(Some(server.name), listener)?;
        if *result == ConnectionResult::Open || !server.listens(listener) {
            return None;
        }

        let (kind, other_listener) = match listener {
            Listener::EtcdPeers => (FactKind::PeerPortBlocked, Listener::EtcdClients),
            _ => (FactKind::ClientPortBlocked, Listener::EtcdPeers),
        };
        let other = self.facts.connection(Some(server.name), other_listener)?;

        let description = format!(
            "from {}, port {} of {} {result}, although etcd listens on it; port {} {}",
            self.name, target.port, server.name, other.target.port, other.result
        );
        Some(
            Fact::new(kind, description)
                .with("client", self.name)
                .with("server", server.name),
        )
    }

    /// The alarms in its member's status, as lines of a log.
    fn alarms(self) -> Vec<FoldedLine> {
        let errors = self
            .facts
            .etcd_status
            .iter()
            .flat_map(|status| &status.errors);

        errors
            .filter(|error| Alarm::parse(error).is_some())
            .map(|alarm| FoldedLine {
                text: alarm.clone(),
                count: 1,
            })
            .collect()
    }

    /// Returns a fact if this node is a worker. A run only tries to connect to the API server's port of control planes,
    /// so a node without such an attempt at its own port is a worker.
    fn worker_fact(self) -> Option<Fact> {
        let is_worker = self
            .facts
            .connection(Some(self.name), Listener::ApiServer)
            .is_none();
        is_worker.then(|| Fact::new(FactKind::Worker, format!("{} is a worker", self.name)))
    }

    /// Returns a fact if the node advertises an address that is on none of its interfaces.
    fn foreign_address(self) -> Option<Fact> {
        let advertised = self.facts.advertised_address?;
        if self.facts.addresses.contains(&advertised) {
            return None;
        }

        let usable =
            self.facts.addresses.iter().filter(|address| {
                address.is_ipv4() == advertised.is_ipv4() && !address.is_loopback()
            });
        let usable: Vec<String> = usable.map(ToString::to_string).collect();

        let description = format!(
            "{} advertises {advertised}, and has {}",
            self.name,
            usable.join(", ")
        );
        Some(
            Fact::new(FactKind::ForeignAdvertisedAddress, description).with("address", &advertised),
        )
    }

    fn leftovers(self) -> Vec<Fact> {
        let mut facts = Vec::new();

        for path in &self.facts.older_files {
            let description = format!("{} had {path} before kubeadm began", self.name);
            match path.rsplit('/').next() {
                Some("member") => facts.push(Fact::new(FactKind::OldEtcdData, description)),
                Some("kubelet.conf" | "kube-apiserver.yaml") => {
                    facts.push(Fact::new(FactKind::OldKubeadmFiles, description));
                }
                _ => {}
            }
        }

        facts
    }

    fn component_facts(self) -> Vec<Fact> {
        let mut facts = Vec::new();

        for (program, component) in &self.facts.components {
            let subject = format!("{} on {}", program.as_str(), self.name);

            match (program, &component.state) {
                (Program::Kubelet, Ok(ProcessState::NotStarted)) => {
                    facts.push(Fact::new(
                        FactKind::KubeletStopped,
                        format!("systemd does not run the {subject}"),
                    ));
                }
                (Program::Kubelet, Ok(ProcessState::Suspended)) => {
                    facts.push(Fact::new(
                        FactKind::KubeletStopped,
                        format!("the process of the {subject} is suspended"),
                    ));
                }
                (_, Ok(ProcessState::Exited(code))) => {
                    let last_words = last_words(component.log.as_deref().unwrap_or_default());
                    let description = format!("{subject} has exited with code {code}{last_words}");
                    facts.push(Fact::new(FactKind::ComponentExited, description));
                }
                _ => {}
            }
        }

        facts
    }
}

/// Returns a colon and the last line of a log, to be appended to a sentence. klog's informational lines and the retries
/// of etcd's client are skipped. The result is empty if the log has no other line.
fn last_words(log: &[FoldedLine]) -> String {
    let mut texts = log.iter().map(|line| line.text.as_str());

    match texts.rfind(|text| kind_of_entry_begun_by(text) != Some(EntryKind::Attempt)) {
        Some(text) => format!(": {:.MAX_LAST_WORDS_CHARS$}", secret::mask(text)),
        None => String::new(),
    }
}
