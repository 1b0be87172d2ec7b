//! Maps the hosts in a workflow's own kubeadm documents that are outside the test cluster, so that the workflow can be published.
//!
//! Unlike those of a user's file, these hosts were no nodes in the run. So none becomes a node, which would repair a mistake.

use std::collections::BTreeMap;

use ipnet::IpNet;
use serde_json::Value;

use super::address_map::AddressMap;
use super::change_report::ConfigReport;
use super::inline::{is_foreign, own_ranges, parse_documents};
use crate::Topology;
use crate::layout::host_scanner::{WrittenHost, find_hosts, replace_hosts, visit_texts};
use joinder_containers::engine::api::Subnet;

/// Each host or range of addresses, with its replacement.
#[derive(Debug, Default)]
pub struct ForeignHosts(pub BTreeMap<String, String>);

impl ForeignHosts {
    /// `subnet` is the one that the nodes have, or could get.
    pub fn find(workflow: &Value, topology: &Topology, subnet: Subnet) -> Self {
        let network = topology.network_in(subnet);
        let mut addresses = AddressMap::new(&network, &topology.nodes, &topology.pod_subnets);
        let mut remaining_texts = Vec::new();
        visit_texts(&mut workflow.clone(), &mut |key, text| {
            if key != "kubeadm" {
                remaining_texts.push(text.clone());
                return;
            }
            for mut document in parse_documents(text) {
                visit_texts(&mut document, &mut |field, text| {
                    *text = addresses.replace_in(field, text);
                });
                remaining_texts.push(document.to_string());
            }
        });
        let mut report = ConfigReport::default();
        addresses.add_to_report(&mut report);

        let own_ranges = own_ranges(topology);
        let mut replacements = BTreeMap::new();
        for change in report.addresses {
            let host = WrittenHost::of_host(&change.in_file);
            // A name such as `etcd` may also be a key or a command.
            let is_ambiguous = !change.in_file.contains(['.', ':'])
                && find_hosts(&remaining_texts.join(" "), true).contains(&host);
            if is_foreign(&host, &own_ranges, topology) && !is_ambiguous {
                replacements.insert(change.in_file, change.in_cluster);
            }
        }
        for change in report.changes {
            let is_own_range = change
                .in_file
                .parse::<IpNet>()
                .is_ok_and(|range| own_ranges.iter().any(|own| own.contains(&range)));
            if !is_own_range {
                replacements.insert(change.in_file, change.in_cluster);
            }
        }
        Self(replacements)
    }

    pub fn replace_in(&self, text: &str) -> String {
        // The scanner finds no name after a bracket, which here may begin a list of YAML.
        text.split_inclusive('[')
            .map(|part| replace_hosts(part, true, |host| self.find_replacement(host)))
            .collect()
    }

    fn find_replacement(&self, host: &WrittenHost) -> Option<String> {
        if let Some(replacement) = self.0.get(&host.to_string()) {
            return Some(replacement.clone());
        }

        // As in `ip address add 192.0.2.1/24`.
        let WrittenHost::Range(range) = host else {
            return None;
        };
        let address = self.0.get(&range.addr().to_string())?;
        Some(format!("{address}/{}", range.prefix_len()))
    }
}
