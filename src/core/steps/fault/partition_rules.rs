//! The rules of nftables with which one node takes part in a `partition`.
//!
//! A sender does not know which node holds a virtual IP, and cannot keep multicast from one node. So the receiver also drops packets,
//! by the sender's MAC address, which is the same for all of its addresses and pods.

use std::fmt::Write as _;
use std::net::IpAddr;
use std::num::NonZeroU16;

use joinder_cluster::node::PacketFilter;
use joinder_cluster::{ClusterNetwork, Host};

/// The priority of the chains. Lower numbers run first, and ordinary filters have 0.
const BEFORE_OTHER_FILTERS: i32 = -300;
/// From here on, a packet has its real destination. A call that goes to joinder's proxy stays within the node.
const AFTER_DESTINATION_NAT: i32 = -99;
/// The responses of that proxy have the address of the node that was called.
const ACCEPT_LOOPBACK: &str = " iif lo accept\n";

/// What a partition means for one node.
pub(super) struct PartitionRules<'a> {
    pub(super) network: &'a ClusterNetwork,
    pub(super) node: Host,
    /// The machines that must not get the node's packets.
    pub(super) blocked_receivers: Vec<Host>,
    /// The machines whose packets the node must not get.
    pub(super) blocked_senders: Vec<Host>,
    /// Empty for all packets.
    pub(super) ports: &'a [NonZeroU16],
    pub(super) reject: bool,
}

impl PartitionRules<'_> {
    pub(super) fn is_empty(&self) -> bool {
        self.blocked_receivers.is_empty() && self.blocked_senders.is_empty()
    }

    pub(super) fn to_filter(&self) -> PacketFilter {
        let outgoing = address_conditions("daddr", &self.addresses(&self.blocked_receivers));
        let mut incoming = address_conditions("saddr", &self.addresses(&self.blocked_senders));
        incoming.extend(self.sender_mac_condition());

        let outgoing_rules = self.blocking_rules(&outgoing);
        let incoming_rules = self.blocking_rules(&incoming);
        let neighbor_rules = self.neighbor_discovery_rules();
        let ip_chains = [
            chain(
                "output",
                AFTER_DESTINATION_NAT,
                &[&neighbor_rules, &outgoing_rules],
            ),
            chain(
                "input",
                BEFORE_OTHER_FILTERS,
                &[ACCEPT_LOOPBACK, &neighbor_rules, &incoming_rules],
            ),
            // the packets of pods
            chain(
                "forward",
                BEFORE_OTHER_FILTERS,
                &[&outgoing_rules, &incoming_rules],
            ),
        ];

        PacketFilter {
            ip_chains: ip_chains.concat(),
            arp_chains: self.arp_chain().unwrap_or_default(),
            local_mac_address: self.network.mac_addresses(self.node).remove(0),
        }
    }

    /// The addresses that the engine has given to these machines.
    fn addresses(&self, hosts: &[Host]) -> Vec<IpAddr> {
        hosts
            .iter()
            .flat_map(|host| self.network.interface_addresses(*host))
            .collect()
    }

    fn sender_mac_condition(&self) -> Option<String> {
        let senders = self.blocked_senders.iter();
        let addresses: Vec<String> = senders
            .flat_map(|host| self.network.mac_addresses(*host))
            .collect();
        Some(format!("ether saddr {}", set_of(&addresses)?))
    }

    /// Stops the packets that meet one of the conditions, with rules such as `ip daddr { 10.0.0.3 } counter drop`.
    fn blocking_rules(&self, conditions: &[String]) -> String {
        let mut rules = String::new();
        for condition in conditions {
            for verdict in self.packet_verdicts() {
                let _ = writeln!(rules, " {condition} {verdict}");
            }
        }
        rules
    }

    /// What happens to the packets. Each text is the part of one rule after its addresses.
    fn packet_verdicts(&self) -> Vec<String> {
        // A TCP reset must pass, or the other side would not learn that it is refused.
        const ACCEPT_RESETS: &str = "tcp flags & rst == rst accept";

        match (set_of(self.ports), self.reject) {
            (None, false) => vec!["counter drop".to_owned()],
            (None, true) => vec![
                ACCEPT_RESETS.to_owned(),
                "meta l4proto tcp counter reject with tcp reset".to_owned(),
                // Other protocols than TCP have no reset.
                "counter drop".to_owned(),
            ],
            (Some(ports), false) => vec![format!("tcp dport {ports} counter drop")],
            (Some(ports), true) => vec![
                ACCEPT_RESETS.to_owned(),
                format!("meta l4proto tcp tcp dport {ports} counter reject with tcp reset"),
            ],
        }
    }

    /// Ignores the other side's claims to a virtual IP, so that it resolves to a holder on this side. The engine's addresses still
    /// resolve, for the open direction of `oneWay`. A firewall needs all addresses to resolve, or it could not let pass or refuse.
    fn arp_chain(&self) -> Option<String> {
        if !self.ports.is_empty() || self.reject {
            return None;
        }

        let senders = self.sender_mac_condition()?;
        let mut addresses = self.addresses(&self.blocked_senders);
        addresses.retain(IpAddr::is_ipv4);
        let rule = format!(
            " {senders} arp saddr ip != {} counter drop\n",
            set_of(&addresses)?
        );
        Some(chain("input", BEFORE_OTHER_FILTERS, &[&rule]))
    }

    /// Lets the engine's IPv6 addresses resolve, as [`Self::arp_chain`] does for IPv4.
    fn neighbor_discovery_rules(&self) -> String {
        let hosts = [self.blocked_senders.as_slice(), &[self.node]].concat();
        let mut addresses = self.addresses(&hosts);
        addresses.retain(IpAddr::is_ipv6);

        match set_of(&addresses) {
            Some(addresses) => format!(
                " ip6 saddr {addresses} icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept\n"
            ),
            None => String::new(),
        }
    }
}

/// `hook` is the place in the kernel at which the chain filters.
fn chain(hook: &str, priority: i32, rules: &[&str]) -> String {
    let rules = rules.concat();
    format!("chain {hook} {{\n type filter hook {hook} priority {priority}\n{rules}}}\n")
}

/// One condition for each version of IP among the addresses, such as `ip daddr { 10.0.0.3 }`. `field` is `saddr` or `daddr`.
fn address_conditions(field: &str, addresses: &[IpAddr]) -> Vec<String> {
    let (ipv4, ipv6): (Vec<IpAddr>, Vec<IpAddr>) =
        addresses.iter().partition(|address| address.is_ipv4());

    let mut conditions = Vec::new();
    for (family, addresses) in [("ip", ipv4), ("ip6", ipv6)] {
        if let Some(set) = set_of(&addresses) {
            conditions.push(format!("{family} {field} {set}"));
        }
    }
    conditions
}

/// `{ a, b }`; `None` without items, because nftables has no empty set.
fn set_of(items: &[impl ToString]) -> Option<String> {
    (!items.is_empty()).then(|| format!("{{ {} }}", join_with_commas(items)))
}

pub(super) fn join_with_commas(items: &[impl ToString]) -> String {
    let texts: Vec<String> = items.iter().map(ToString::to_string).collect();
    texts.join(", ")
}
