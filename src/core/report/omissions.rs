//! What a case has not checked, although its reader would assume it.

use std::collections::BTreeMap;

use joinder_model::event::Server;
use joinder_model::state::{Case, ClusterState};
use joinder_model::text::style::count_of;

/// A longer list of invariants ends with a number.
const MAX_NAMES: usize = 6;

/// The invariants that are off or had no evidence, grouped by the reason.
pub(crate) fn describe_unchecked(case: &Case) -> Option<String> {
    let mut by_reason: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for judgement in case.invariants.iter().map(|check| &check.judgement) {
        if let Some(reason) = &judgement.unchecked {
            let names = by_reason
                .entry(case.strip_cluster_name(reason))
                .or_default();
            names.push(judgement.name.to_string());
        }
    }

    let off = Some(("turned off", &case.invariants_off)).filter(|(_, names)| !names.is_empty());
    let others = by_reason
        .iter()
        .map(|(reason, names)| (reason.as_str(), names));
    let groups: Vec<String> = (off.into_iter().chain(others))
        .map(|(reason, names)| format!("{} ({reason})", list_names(names)))
        .collect();
    (!groups.is_empty()).then(|| groups.join("; "))
}

fn list_names(names: &[String]) -> String {
    if names.len() <= MAX_NAMES {
        return names.join(", ");
    }
    let (named, others) = names.split_at(MAX_NAMES - 1);
    format!("{} and {} more", named.join(", "), others.len())
}

/// For each kind of server that refuses joinder's clients: since when, in its own words, and how to permit them.
pub(crate) fn describe_denials(case: &Case, cluster: &ClusterState) -> Vec<String> {
    let mut texts = Vec::new();
    if let Some(denial) = cluster.denials.by_all(Server::Etcd) {
        let unread = match cluster.denials.unread_write_count {
            0 => String::new(),
            count => format!("; {} could not be read back", count_of(count, "write")),
        };
        texts.push(format!(
            "by etcd since {}: {}{unread}\nto permit it, grant that user `readwrite` for the prefix joinder/",
            cluster.format_time(denial.since),
            denial.error
        ));
    } else if let Some(error) = find_denial_of_probe(case, Server::Etcd) {
        texts.push(format!(
            "by etcd: {error}\nto permit it, grant that user the role root"
        ));
    }

    let of_clients = cluster
        .denials
        .by_all(Server::ApiServer)
        .map(|it| it.error.as_str());
    if let Some(error) = of_clients.or_else(|| find_denial_of_probe(case, Server::ApiServer)) {
        texts.push(format!(
            "by the API, for the user of admin.conf: {error}\nto permit it, exempt the objects named joinder-* in kube-system"
        ));
    }
    texts
}

fn find_denial_of_probe(case: &Case, server: Server) -> Option<&str> {
    let checks = case.invariants.iter();
    let mut denials = checks.filter_map(|check| check.judgement.denied.as_deref());
    let denial = denials.find(|denial| denial.server == server)?;
    Some(&denial.error)
}
