//! Mistakes that only show when the documents of a file are compared with each other.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;

use super::address_flags::hosts_of_one_node;
use super::document::{
    Document, ENDPOINT, INIT_CERTIFICATE_KEY, JOIN_CERTIFICATE_KEY, JOIN_TOKENS, NODE_NAME_POINTER,
};
use super::value_rule::is_placeholder;
use super::yaml_to_json::Reader;
use crate::kubeadm::overrides::{INIT_CONFIGURATION, JOIN_CONFIGURATION};
use crate::layout::host_scanner::WrittenHost;

/// Refuses a repeated kind, as kubeadm does. But a file for joinder may collect the joins of all nodes.
pub(super) fn check_repeated_kinds(documents: &[Document], reader: &mut Reader) {
    let mut kinds = BTreeSet::new();
    let mut joins = Vec::new();
    for document in documents {
        if document.kind == JOIN_CONFIGURATION {
            joins.push(document);
        } else if !kinds.insert(document.kind) {
            reader.error_with_help(
                document.position("/kind"),
                format!("kubeadm refuses a file that has {} twice", document.kind),
                "merge the two documents, or remove one",
            );
        }
    }

    if let Some(last_join) = joins.last() {
        reader.check_node_count(joins.len() + 1, last_join.position("/kind"));
    }
}

pub(super) fn warn_of_conflicts(documents: &[Document], reader: &mut Reader) {
    if let Some(init) = documents
        .iter()
        .rfind(|document| document.kind == INIT_CONFIGURATION)
    {
        for join in documents {
            warn_of_different_secrets(init, join, reader);
        }
    }
    warn_of_shared_identities(documents, reader);
    warn_of_machines_in_subnet(documents, "podSubnet", reader);
    warn_of_machines_in_subnet(documents, "serviceSubnet", reader);
}

fn warn_of_different_secrets(init: &Document, join: &Document, reader: &mut Reader) {
    let entries = init.items("/bootstrapTokens").iter();
    let init_tokens: Vec<&str> = entries
        .filter_map(|entry| entry["token"].as_str())
        .collect();
    for pointer in JOIN_TOKENS {
        if let Some(token) = join.text(pointer)
            && !init_tokens.is_empty()
            && !init_tokens.contains(&token)
        {
            let note = reader.replacement_note("the test cluster's tokens match");
            reader.warn(join.position(pointer), format!("this token differs from those of the InitConfiguration, so the join fails unless you have created it since{note}"));
        }
    }

    if let Some(init_key) = init.text(INIT_CERTIFICATE_KEY)
        && let Some(join_key) = join.text(JOIN_CERTIFICATE_KEY)
        && !init_key.eq_ignore_ascii_case(join_key)
    {
        let note = reader.replacement_note("the test cluster's keys match");
        reader.warn(join.position(JOIN_CERTIFICATE_KEY), format!("this key differs from that of the InitConfiguration, so the join fails unless you have uploaded the certificates again{note}"));
    }
}

fn warn_of_shared_identities(documents: &[Document], reader: &mut Reader) {
    let mut owners: BTreeMap<WrittenHost, &Document> = BTreeMap::new();
    for document in documents {
        for host in BTreeSet::from_iter(document.node_addresses_and_names()) {
            let Some(other) = owners.insert(host.clone(), document) else {
                continue;
            };
            if are_for_same_node(other, document) || is_placeholder(&host.to_string()) {
                continue;
            }

            if host.as_address().is_some() {
                reader.warn(
                    document.position(document.advertise_address_pointer()),
                    format!("another node has the address {host} too"),
                );
            } else {
                reader.warn_of_refusal(
                    document.position(NODE_NAME_POINTER),
                    format!("another node has the name {host} too, so kubeadm refuses the join"),
                );
            }
        }
    }
}

/// A file of kind can have several patches for one node.
fn are_for_same_node(first: &Document, second: &Document) -> bool {
    let are_both_init = first.kind == INIT_CONFIGURATION && second.kind == INIT_CONFIGURATION;
    are_both_init || (first.node_selector.is_some() && first.node_selector == second.node_selector)
}

fn warn_of_machines_in_subnet(documents: &[Document], key: &str, reader: &mut Reader) {
    let pointer = format!("/networking/{key}");
    let Some(cluster) = documents.iter().rfind(|document| document.has(&pointer)) else {
        return;
    };

    let subnets = cluster.text(&pointer).unwrap_or_default().split(',');
    for subnet in subnets.filter_map(|subnet| subnet.trim().parse::<IpNet>().ok()) {
        let mut addresses = documents.iter().flat_map(machine_addresses);
        if let Some(address) = addresses.find(|address| subnet.contains(address)) {
            let note = reader.replacement_note(
                "the test cluster does not show this, because its nodes have other addresses",
            );
            reader.warn(cluster.position(&pointer), format!(
                "`{key}` contains {address}, the address of a node or of the endpoint, so traffic to it can be misrouted{note}"
            ));
        }
    }
}

fn machine_addresses(document: &Document) -> Vec<IpAddr> {
    let mut hosts = document.node_addresses_and_names();
    hosts.extend(hosts_of_one_node(document));
    hosts.extend(document.text(ENDPOINT).map(WrittenHost::of_endpoint));
    hosts.iter().filter_map(WrittenHost::as_address).collect()
}
