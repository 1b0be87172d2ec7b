//! The clues in what a run has collected after a failure.

use std::net::IpAddr;

use super::clues::Clues;
use super::fact::{Fact, FactKind};
use super::member_facts::{fact_about, facts_of_member_list};
use super::stored_facts::facts_of_failed_join;
use crate::input::attempt::{Attempt, Command, Phase};
use crate::input::log_entries::{EntryKind, kind_of_entry_begun_by};
use crate::input::section::Source;
use joinder_model::event::failure::{
    ComponentFacts, Connection, ConnectionResult, FailureFacts, Listener, NodeFacts, ProcessState,
    Program,
};
use joinder_model::event::upstream::etcd::Alarm;
use joinder_model::event::{Collected, Member, MemberStatus, parse_address};
use joinder_system::repeated_lines::FoldedLine;
use joinder_system::secret;

const ETCD_CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
const MAX_QUOTE_CHARS: usize = 300;

/// Searches the logs and facts that a run has collected after kubeadm failed on `failed_node`.
pub(crate) fn collect_clues(failed_node: &str, collected: &FailureFacts) -> Clues {
    let mut clues = Clues::from_failed_command(
        failed_node,
        &collected.kubeadm_output,
        collected.kubeadm_error.as_deref(),
    );

    let Some(cluster) = FailedCluster::new(failed_node, collected) else {
        return clues;
    };

    clues.members = cluster.members().to_vec();
    cluster.read_logs(&mut clues);
    clues.facts.extend(cluster.blocked_ports());
    clues
        .facts
        .extend(cluster.endpoint_fact(&collected.endpoint));
    clues.facts.extend(cluster.member_facts());
    clues.facts.extend(cluster.certificate_facts());
    clues.facts.extend(cluster.failed.foreign_address());
    clues.facts.extend(cluster.failed.worker_fact());
    clues.facts.extend(cluster.failed.leftovers());
    clues.facts.extend(cluster.failed.component_facts());

    let attempt = clues.sections[0].attempt.clone();
    if let (Some(Command::Join), Some(stored)) = (attempt.command, &collected.stored) {
        let error = collected.kubeadm_error.as_deref();
        clues.facts.extend(facts_of_failed_join(stored, error));
    }
    clues
        .facts
        .retain(|fact| !is_normal_during(&attempt, fact.kind));
    clues
}

/// Whether the fact holds in each successful command at the point at which this one has ended.
fn is_normal_during(attempt: &Attempt, fact: FactKind) -> bool {
    let sets_up_node = matches!(attempt.command, Some(Command::Init | Command::Join));
    let is_before_kubelet = sets_up_node && attempt.last_phase() < Some(Phase::KubeletStart);
    match fact {
        FactKind::KubeletStopped | FactKind::ComponentExited => is_before_kubelet,
        FactKind::NoApiServer => attempt.command == Some(Command::Init),
        _ => false,
    }
}

/// Searches what a run has collected while a component on `node` was down.
pub(crate) fn collect_clues_without_command(node: &str, collected: &FailureFacts) -> Clues {
    let mut clues = Clues::of_node_in_run(node);
    let Some(cluster) = FailedCluster::new(node, collected) else {
        return clues;
    };

    cluster.read_logs(&mut clues);
    clues.facts.extend(cluster.blocked_ports());
    clues.facts.extend(cluster.certificate_facts());
    clues.facts.extend(cluster.failed.worker_fact());
    clues.facts.extend(cluster.failed.component_facts());
    if let Some(mut fact) = cluster.failed.foreign_address() {
        // The node has worked with that address.
        fact.kind = FactKind::LostAddress;
        clues.add_fact(fact);
    }
    clues
}

#[derive(Clone, Copy)]
pub(crate) struct Node<'a> {
    pub(crate) name: &'a str,
    pub(crate) facts: &'a NodeFacts,
}

/// The nodes that have answered.
pub(crate) struct FailedCluster<'a> {
    pub(crate) failed: Node<'a>,
    /// The other control planes, whether they have joined or not.
    pub(crate) others: Vec<Node<'a>>,
}

impl<'a> FailedCluster<'a> {
    /// `None` if the failed node itself has not answered.
    fn new(failed_node: &str, facts: &'a FailureFacts) -> Option<Self> {
        let mut failed = None;
        let mut others = Vec::new();

        for (name, answer) in &facts.nodes {
            let Ok(facts) = answer else {
                continue;
            };
            let node = Node { name, facts };
            if name == failed_node {
                failed = Some(node);
            } else {
                others.push(node);
            }
        }

        Some(Self {
            failed: failed?,
            others,
        })
    }

    fn nodes(&self) -> impl Iterator<Item = Node<'a>> {
        std::iter::once(self.failed).chain(self.others.iter().copied())
    }

    /// The list of the first other member that has given one; empty if none has.
    fn members(&self) -> &'a [Member] {
        let mut lists = self.others.iter().flat_map(|node| &node.facts.members);
        lists.next().map_or(&[], Vec::as_slice)
    }

    /// Searches all logs of the failed node, etcd's log of each other voter, and the alarms of all members.
    pub(crate) fn read_logs(&self, clues: &mut Clues) {
        for node in self.nodes() {
            for (&program, component) in &node.facts.components {
                if self.is_log_relevant(node, program)
                    && let Ok(log) = &component.log
                {
                    clues.read_log(&Source::log(program, node.name), log);
                }
            }

            // The same patterns recognise an alarm in a member's status and in etcd's log.
            clues.read_log(
                &Source::log(Program::Etcd, node.name),
                &alarm_lines(&node.facts.etcd_status),
            );
        }
    }

    fn is_log_relevant(&self, node: Node<'_>, program: Program) -> bool {
        if node.name == self.failed.name {
            return true;
        }
        // Another node that is no voter may be joining too, and then logs problems of its own.
        program == Program::Etcd && self.is_voter(node)
    }

    fn is_voter(&self, node: Node<'_>) -> bool {
        self.members()
            .iter()
            .any(|member| !member.is_learner && node.facts.has_member(member))
    }

    /// Finds the ports of etcd that are blocked between the failed node and another control plane.
    fn blocked_ports(&self) -> Vec<Fact> {
        let mut facts = Vec::new();

        for &other in &self.others {
            facts.extend(
                self.failed
                    .blocked_port_towards(other, Listener::EtcdClients),
            );
            facts.extend(self.failed.blocked_port_towards(other, Listener::EtcdPeers));

            // In the other direction, only the etcd of a working member needs to reach the failed node, as its peer.
            if other.facts.etcd_status.is_ok() {
                facts.extend(other.blocked_port_towards(self.failed, Listener::EtcdPeers));
            }
        }

        facts
    }

    /// Finds out why the failed node gets no API server at the endpoint, if it has that problem.
    fn endpoint_fact(&self, endpoint: &str) -> Option<Fact> {
        let connection_result = self.failed.endpoint_connection()?.result;
        if connection_result == ConnectionResult::UnknownName {
            // kubeadm's own error already says that the name cannot be resolved.
            return None;
        }

        let listening_node = self.nodes().find(|node| node.listens(Listener::ApiServer));
        let fact = match listening_node {
            // The endpoint works.
            Some(_) if connection_result == ConnectionResult::Open => return None,
            // A load balancer rightly drops the API servers whose etcd does not work.
            Some(server)
                if connection_result == ConnectionResult::Closed && !server.has_working_etcd() =>
            {
                return None;
            }
            Some(server) => self.explain_unreachable_endpoint(endpoint, connection_result, server),
            // Without an answer from another control plane, there is too little to conclude from.
            None if self.others.is_empty() => return None,
            None => Fact::new(
                FactKind::NoApiServer,
                "no control-plane node listens on the API server's port",
            ),
        };
        Some(fact.with("endpoint", endpoint))
    }

    /// Explains why the failed node cannot connect to the endpoint, although the API server of `server` listens.
    fn explain_unreachable_endpoint(
        &self,
        endpoint: &str,
        result: ConnectionResult,
        server: Node<'_>,
    ) -> Fact {
        let failed_name = self.failed.name;
        let attempt = format!("from {failed_name}, the endpoint {endpoint} {result}");

        if let Some(address) = parse_address(endpoint)
            && result != ConnectionResult::Closed
            && self.failed.facts.addresses.contains(&address)
        {
            let description = format!("{attempt}; {failed_name} has that address on an interface");
            let kind = if is_own_address(address, self.failed.facts, server.facts) {
                FactKind::EndpointIsOwnAddress
            } else {
                FactKind::EndpointHeldByNode
            };
            return Fact::new(kind, description);
        }

        if let Some(client) = self.others.iter().find(|node| node.reaches_endpoint()) {
            let description = format!("{attempt}; from {} it responds", client.name);
            return Fact::new(FactKind::EndpointBlocked, description);
        }

        let description = format!(
            "{attempt}, as from all nodes; the API server of {} listens",
            server.name
        );
        Fact::new(FactKind::EndpointLeadsNowhere, description)
    }

    /// Finds what is wrong with etcd's members, and which member belongs to the failed node.
    fn member_facts(&self) -> Vec<Fact> {
        let members = self.members();

        let mut facts = Vec::new();
        facts.extend(self.missing_leader_fact());
        facts.extend(facts_of_member_list(members, |member| {
            self.is_joining(member)
        }));
        for member in members {
            if self.is_member_of_failed_node(member) {
                facts.extend(facts_of_failed_nodes_member(member));
            } else {
                facts.extend(self.voter_down_fact(member));
            }
        }
        facts
    }

    /// Returns a fact if `member` is a voter that does not answer.
    fn voter_down_fact(&self, member: &Member) -> Option<Fact> {
        if member.is_learner || self.is_answering(member) {
            return None;
        }

        let mut fact = fact_about(FactKind::VoterDown, member);
        fact.description += ", which does not respond";
        Some(fact)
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
        self.nodes()
            .filter_map(|node| node.facts.etcd_status.as_ref().ok())
            .any(|status| status.id == member.id)
    }

    /// Returns a fact if etcd answers on at least one other control plane, and knows a leader on none of them.
    fn missing_leader_fact(&self) -> Option<Fact> {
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

    pub(crate) fn certificate_facts(&self) -> Vec<Fact> {
        let mut facts = Vec::new();
        for node in self.nodes() {
            facts.extend(self.invalid_certificates(node));
        }
        facts.extend(self.different_etcd_ca());
        facts
    }

    /// Finds the certificates of `owner` that have expired, or that are not valid yet by the clock of some node.
    fn invalid_certificates(&self, owner: Node<'_>) -> Vec<Fact> {
        let mut facts = Vec::new();

        for (path, certificate) in owner.facts.certificates_in_use() {
            let subject = format!("{path} on {}", owner.name);

            if certificate.not_after < owner.facts.clock {
                let description = format!("{subject} expired at {}", certificate.not_after);
                let kind = if path.ends_with("ca.crt") {
                    FactKind::CaExpired
                } else {
                    FactKind::CertificateExpired
                };
                facts.push(Fact::new(kind, description));
            }

            let node_with_slow_clock = self
                .nodes()
                .find(|node| node.facts.clock < certificate.not_before);
            if let Some(node) = node_with_slow_clock {
                let description = format!(
                    "{subject} is valid from {}; the clock of {} says {:.0}",
                    certificate.not_before, node.name, node.facts.clock
                );
                facts.push(Fact::new(FactKind::CertificateNotYetValid, description));
            }
        }

        facts
    }

    /// Returns a fact if the failed node has another CA for etcd than a node whose etcd answers.
    pub(crate) fn different_etcd_ca(&self) -> Option<Fact> {
        let member = self
            .others
            .iter()
            .find(|node| node.facts.etcd_status.is_ok())?;
        let own_key = &self.failed.facts.certificates.get(ETCD_CA)?.public_key;
        let cluster_key = &member.facts.certificates.get(ETCD_CA)?.public_key;
        if own_key == cluster_key {
            return None;
        }

        let description = format!(
            "{ETCD_CA} has the key {own_key} on {}, and {cluster_key} on {}",
            self.failed.name, member.name
        );
        Some(Fact::new(FactKind::EtcdCaDiffers, description))
    }
}

impl<'a> Node<'a> {
    fn connection_to(self, server: Node<'_>, listener: Listener) -> Option<&'a Connection> {
        self.facts.connection(Some(server.name), listener)
    }

    pub(crate) fn endpoint_connection(self) -> Option<&'a Connection> {
        self.facts.connection(None, Listener::ApiServer)
    }

    fn reaches_endpoint(self) -> bool {
        self.facts.reaches(None, Listener::ApiServer)
    }

    fn has_working_etcd(self) -> bool {
        let status = self.facts.etcd_status.as_ref();
        status.is_ok_and(|status| status.knows_leader() && status.errors.is_empty())
    }

    /// Whether it reaches a port of its own.
    pub(crate) fn listens(self, listener: Listener) -> bool {
        self.facts.reaches(Some(self.name), listener)
    }

    /// Returns a fact if etcd on `server` listens on a port that this node cannot connect to. For comparison, the fact
    /// also has the result for etcd's other port.
    fn blocked_port_towards(self, server: Node<'_>, listener: Listener) -> Option<Fact> {
        let Connection { target, result } = self.connection_to(server, listener)?;
        if *result == ConnectionResult::Open || !server.listens(listener) {
            return None;
        }

        let (kind, other_listener) = if listener == Listener::EtcdPeers {
            (FactKind::PeerPortBlocked, Listener::EtcdClients)
        } else {
            (FactKind::ClientPortBlocked, Listener::EtcdPeers)
        };
        let other = self.connection_to(server, other_listener)?;

        // A result is displayed as a verb, such as "refuses connections".
        let blocked = format!("port {} of {} {result}", target.port, server.name);
        let comparison = format!("port {} {}", other.target.port, other.result);
        let description = format!(
            "from {}, {blocked}, although etcd listens on it; {comparison}",
            self.name
        );
        Some(
            Fact::new(kind, description)
                .with("client", self.name)
                .with("server", server.name),
        )
    }

    /// Returns a fact if this node is a worker. A run only tries to connect to the API server's port of control planes,
    /// so a node without such an attempt at its own port is a worker.
    fn worker_fact(self) -> Option<Fact> {
        let is_worker = self.connection_to(self, Listener::ApiServer).is_none();
        is_worker.then(|| Fact::new(FactKind::Worker, format!("{} is a worker", self.name)))
    }

    /// Returns a fact if the node advertises an address that is on none of its interfaces.
    pub(crate) fn foreign_address(self) -> Option<Fact> {
        let advertised = self.facts.advertised_address?;
        if self.facts.addresses.contains(&advertised) {
            return None;
        }

        let mut usable = Vec::new();
        for address in &self.facts.addresses {
            let has_same_version = address.is_ipv4() == advertised.is_ipv4();
            if has_same_version && !address.is_loopback() {
                usable.push(address.to_string());
            }
        }

        let description = format!(
            "{} advertises {advertised}, and has {}",
            self.name,
            usable.join(", ")
        );
        Some(
            Fact::new(FactKind::ForeignAdvertisedAddress, description).with("address", &advertised),
        )
    }

    /// Finds the files of an earlier cluster that the node had before kubeadm began.
    fn leftovers(self) -> Vec<Fact> {
        let mut facts = Vec::new();

        for path in &self.facts.older_files {
            let file_name = path.rsplit('/').next().unwrap_or(path);
            let kind = match file_name {
                // etcd keeps its data in the folder `member`.
                "member" => FactKind::OldEtcdData,
                "kubelet.conf" | "kube-apiserver.yaml" => FactKind::OldKubeadmFiles,
                _ => continue,
            };
            let description = format!("{} had {path} before kubeadm began", self.name);
            facts.push(Fact::new(kind, description));
        }

        facts
    }

    pub(crate) fn component_facts(self) -> Vec<Fact> {
        let components = self.facts.components.iter();
        components
            .filter_map(|(&program, component)| self.stopped_component(program, component))
            .collect()
    }

    /// Returns a fact if a component has exited, or if it is a kubelet that does not run.
    fn stopped_component(self, program: Program, component: &ComponentFacts) -> Option<Fact> {
        let subject = format!("{} on {}", program.as_str(), self.name);
        let is_kubelet = program == Program::Kubelet;

        match &component.state {
            Ok(ProcessState::NotStarted) if is_kubelet => {
                let description = format!("systemd does not run the {subject}");
                Some(Fact::new(FactKind::KubeletStopped, description))
            }
            Ok(ProcessState::Suspended) if is_kubelet => {
                let description = format!("the process of the {subject} is suspended");
                Some(Fact::new(FactKind::KubeletStopped, description))
            }
            Ok(ProcessState::Exited(code)) => {
                let log = component.log.as_deref().unwrap_or_default();
                // systemd reports 0 while it starts a unit again.
                let exit = match code {
                    0 => format!("{subject} has exited"),
                    _ => format!("{subject} has exited with code {code}"),
                };
                let description = match quote_last_message(log) {
                    Some(message) => format!("{exit}: {message}"),
                    None => exit,
                };
                Some(Fact::new(FactKind::ComponentExited, description))
            }
            _ => None,
        }
    }
}

/// Returns the alarms of a member, such as `NOSPACE`, as lines of a log. etcd's status lists its alarms
/// among its `errors`.
pub(crate) fn alarm_lines(status: &Collected<MemberStatus>) -> Vec<FoldedLine> {
    let Ok(status) = status else {
        return Vec::new();
    };

    status
        .errors
        .iter()
        .filter(|error| Alarm::parse(error).is_some())
        .map(|alarm| FoldedLine {
            text: alarm.clone(),
            count: 1,
        })
        .collect()
}

/// Returns the facts about the member of the node on which kubeadm has failed.
pub(crate) fn facts_of_failed_nodes_member(member: &Member) -> Vec<Fact> {
    let mut facts = vec![fact_about(FactKind::OwnMember, member)];
    if member.is_learner && member.has_started() {
        facts.push(fact_about(FactKind::OwnLearnerStarted, member));
    }
    facts
}

/// Returns the last line of a log, shortened and without secrets. klog's informational lines and the retries of etcd's
/// client are skipped, and so is what systemd says about the kubelet's unit.
fn quote_last_message(log: &[FoldedLine]) -> Option<String> {
    let line = log
        .iter()
        .filter(|line| !line.text.contains("kubelet.service"))
        .rfind(|line| kind_of_entry_begun_by(&line.text) != Some(EntryKind::RetryLog))?;
    Some(format!("{:.MAX_QUOTE_CHARS$}", secret::mask(&line.text)))
}

/// Tells a node's own address from a virtual one. Before it has manifests, only a second address next to that of a
/// working `server` shows that it can do without this one.
fn is_own_address(address: IpAddr, node: &NodeFacts, server: &NodeFacts) -> bool {
    if let Some(advertised) = node.advertised_address {
        return advertised == address;
    }
    let is_near_server = |other: IpAddr| match (other, server.advertised_address.unwrap_or(address))
    {
        (IpAddr::V4(other), IpAddr::V4(server)) => other.octets()[..2] == server.octets()[..2],
        (IpAddr::V6(other), IpAddr::V6(server)) => other.segments()[..4] == server.segments()[..4],
        _ => false,
    };
    !node
        .addresses
        .iter()
        .any(|&other| other != address && is_near_server(other))
}
