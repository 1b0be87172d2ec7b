//! The `controlPlaneEndpoint` that a workflow writes into `cluster.kubeadm`. It replaces joinder's own in kubeadm's configuration, so it
//! is the cluster's endpoint for discovery and clients too.

use std::fmt;
use std::net::IpAddr;

use serde_json::Value;

use super::addresses::{ClusterNetwork, NetworkOptions, split_endpoint, url_host};
use joinder_model::workflow::ClusterSpec;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfiguredEndpoint {
    /// A name or an address, as in a URL.
    pub host: String,
    pub port: u16,
}

impl ConfiguredEndpoint {
    /// Returns `None` if the documents set no endpoint. So it does if they or the port are invalid, which the workflow's checks or
    /// kubeadm report.
    pub fn from_spec(spec: &ClusterSpec) -> Option<Self> {
        let documents: Vec<Value> = serde_saphyr::from_multiple(spec.kubeadm.as_deref()?).ok()?;
        let last_value = documents
            .iter()
            .filter(|document| document["kind"] == "ClusterConfiguration")
            .filter_map(|document| document.get("controlPlaneEndpoint"))
            .next_back()?;
        let text = last_value.as_str().filter(|text| !text.is_empty())?;

        let (host, port) = split_endpoint(text);
        Some(Self {
            host: host.parse().map_or_else(|_| host.to_owned(), url_host),
            port: match port {
                Some(port) => port.parse().ok()?,
                // as in kubeadm
                None => NetworkOptions::from_spec(spec).api_port,
            },
        })
    }

    /// `None` if the host is a name.
    pub fn address(&self) -> Option<IpAddr> {
        self.host.trim_matches(['[', ']']).parse().ok()
    }
}

impl fmt::Display for ConfiguredEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// The `HOST:PORT` at which the nodes of a cluster reach an API server. `first_node` is the index of the first control plane.
pub(crate) fn effective_endpoint(
    spec: &ClusterSpec,
    network: &ClusterNetwork,
    first_node: u8,
) -> String {
    match ConfiguredEndpoint::from_spec(spec) {
        Some(endpoint) => endpoint.to_string(),
        None => network.endpoint(first_node),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_value_counts_and_gets_the_port_of_the_api_servers() {
        for (values, expected) in [
            (&["10.0.0.9:8443"][..], Some("10.0.0.9:8443")),
            (&["api.test"], Some("api.test:7443")),
            (&["'fd00::9'"], Some("[fd00::9]:7443")),
            (&["a.test", "'[fd00::9]:443'"], Some("[fd00::9]:443")),
            (&["a.test", "null"], None),
            (&["''"], None),
            (&["a.test:port"], None),
            (&[], None),
        ] {
            let documents: Vec<String> = values
                .iter()
                .map(|value| format!("kind: ClusterConfiguration\ncontrolPlaneEndpoint: {value}\n"))
                .collect();
            let spec = ClusterSpec {
                kubeadm: Some(documents.join("---\n")),
                ..serde_saphyr::from_str("ports: {apiServer: 7443}").expect("a cluster")
            };

            let endpoint = ConfiguredEndpoint::from_spec(&spec).map(|found| found.to_string());

            assert_eq!(endpoint.as_deref(), expected, "{values:?}");
        }
    }
}
