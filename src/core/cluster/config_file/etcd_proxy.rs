//! An API server with `HTTPS_PROXY` also calls an external etcd through that proxy, and the test cluster has nothing in its place.

use serde_json::{Value, json};

use super::change_report::ConfigReport;
use super::document::Document;
use crate::{ClusterNetwork, Topology};
use joinder_model::event::Role;
use joinder_model::workflow::EtcdPlacement;

/// Adds the members of the test cluster's external etcd to the API server's `NO_PROXY`, if it has a proxy.
pub(super) fn bypass_proxy_for_etcd(
    documents: &mut [Document],
    topology: &Topology,
    network: &ClusterNetwork,
    report: &mut ConfigReport,
) {
    let role = match topology.spec.etcd.external {
        Some(EtcdPlacement::OwnNodes) => Role::EtcdHost,
        Some(EtcdPlacement::ControlPlanes) => Role::ControlPlane,
        None => return,
    };
    let members = topology.nodes.iter().filter(|node| node.role == role);
    let addresses: Vec<String> = members
        .map(|node| network.address(node.host()).to_string())
        .collect();

    for document in documents {
        if let Some(Value::Array(variables)) = document.value.pointer_mut("/apiServer/extraEnvs")
            && variables
                .iter()
                .any(|variable| is_named(variable, "HTTPS_PROXY"))
        {
            add_to_no_proxy(variables, &addresses.join(","));
            report.add_replacement("NO_PROXY", "…", "also the members of etcd");
        }
    }
}

fn add_to_no_proxy(variables: &mut Vec<Value>, addresses: &str) {
    let mut has_list = false;
    for variable in variables.iter_mut() {
        if is_named(variable, "NO_PROXY") {
            let list = variable["value"].as_str().unwrap_or_default();
            variable["value"] = format!("{addresses},{list}").into();
            has_list = true;
        }
    }
    if !has_list {
        variables.push(json!({"name": "NO_PROXY", "value": addresses}));
    }
}

/// Go reads these variables in upper and in lower case.
fn is_named(variable: &Value, name: &str) -> bool {
    variable["name"]
        .as_str()
        .is_some_and(|other| other.eq_ignore_ascii_case(name))
}
