//! What the user's `ClusterConfiguration` says about the addresses of pods.

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

use super::overrides::{ALLOCATE_NODE_CIDRS, CLUSTER_CONFIGURATION, KubeadmOverrides, flag_value};
use crate::cluster::{PodSubnet, PodSubnetError};

/// The user's settings for the addresses of pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodSettings {
    /// The subnet, with joinder's and kubeadm's defaults for what is not set.
    pub subnet: PodSubnet,
    /// Settings that joinder does not follow.
    pub warnings: Vec<String>,
}

/// At most one subnet of each IP family.
#[derive(Default)]
struct DualStackSubnets {
    ipv4: Option<Ipv4Net>,
    ipv6: Option<Ipv6Net>,
}

impl DualStackSubnets {
    /// Parses a list such as `10.244.0.0/16,fd00::/56`. Returns `None` if an entry is not a subnet, or is the second one of its IP family,
    /// which kubeadm refuses.
    fn parse(list: &str) -> Option<Self> {
        let mut subnets = Self::default();
        for entry in list.split(',') {
            match entry.trim().parse() {
                Ok(IpNet::V4(subnet)) if subnets.ipv4.is_none() => subnets.ipv4 = Some(subnet),
                Ok(IpNet::V6(subnet)) if subnets.ipv6.is_none() => subnets.ipv6 = Some(subnet),
                _ => return None,
            }
        }
        Some(subnets)
    }
}

impl KubeadmOverrides {
    /// Reads the pod and Service subnets and the size of a node's range from the user's patches of `ClusterConfiguration`, with defaults for
    /// what they do not set. Settings that joinder does not follow give warnings.
    ///
    /// # Errors
    /// If a value is invalid.
    pub fn pod_settings(&self) -> Result<PodSettings, PodSubnetError> {
        let default = PodSubnet::default();
        let mut warnings = Vec::new();

        let pods = self.ipv4_subnet("podSubnet", &mut warnings)?;
        let services = self.ipv4_subnet("serviceSubnet", &mut warnings)?;
        let subnet = PodSubnet {
            pods: pods.unwrap_or(default.pods),
            services: services.unwrap_or(default.services),
            node_prefix: self.node_prefix()?.unwrap_or(default.node_prefix),
        };

        let allocate_node_cidrs = self.controller_manager_flag(ALLOCATE_NODE_CIDRS);
        if allocate_node_cidrs.is_some_and(|value| value != "false") {
            warnings.push(format!(
                "{ALLOCATE_NODE_CIDRS} stays false: joinder gives each Node its podCIDR from {}",
                subnet.pods
            ));
        }

        Ok(PodSettings { subnet, warnings })
    }

    /// Reads the IPv4 subnet in `networking.KEY` of the user's patches of `ClusterConfiguration`; `None` if that is not set. The value may
    /// also list an IPv6 subnet, which adds a warning.
    ///
    /// # Errors
    /// If the value is not a list of subnets, has two of one IP family, or has no IPv4 subnet.
    fn ipv4_subnet(
        &self,
        key: &'static str,
        warnings: &mut Vec<String>,
    ) -> Result<Option<Ipv4Net>, PodSubnetError> {
        let value = match self.cluster_setting(&format!("/networking/{key}")) {
            Some(value) if *value != "" => value,
            _ => return Ok(None),
        };
        let given = value.to_string();

        let Some(subnets) = value.as_str().and_then(DualStackSubnets::parse) else {
            return Err(PodSubnetError::NotASubnet { key, given });
        };
        if let Some(ipv6) = subnets.ipv6 {
            warnings.push(format!(
                "networking.{key}: {ipv6} is not routed: joinder's nodes have only IPv4"
            ));
        }
        let Some(ipv4) = subnets.ipv4 else {
            return Err(PodSubnetError::NoIpv4 { key, given });
        };

        // `trunc` clears the host bits: 172.29.3.0/20 becomes 172.29.0.0/20
        Ok(Some(ipv4.trunc()))
    }

    /// The prefix length of each node's pod range, from the controller manager's flags in the user's patches; `None` if they do not set it.
    fn node_prefix(&self) -> Result<Option<u8>, PodSubnetError> {
        let flag_value = self
            .controller_manager_flag("node-cidr-mask-size-ipv4")
            .or_else(|| self.controller_manager_flag("node-cidr-mask-size"));
        let Some(text) = flag_value else {
            return Ok(None);
        };

        match text.parse() {
            Ok(prefix) => Ok(Some(prefix)),
            Err(_) => Err(PodSubnetError::BadNodePrefix(format!("{text:?}"))),
        }
    }

    /// The value of a flag of the controller manager in the last of the user's patches that sets it. A YAML number or boolean becomes text.
    fn controller_manager_flag(&self, name: &str) -> Option<String> {
        let value = self
            .patches_of_kind(CLUSTER_CONFIGURATION)
            .rev()
            .map(|patch| flag_value(&patch["controllerManager"]["extraArgs"], name))
            .find(|value| !value.is_null())?;

        match value.as_str() {
            Some(text) => Some(text.to_owned()),
            None => Some(value.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn overrides(settings: &str) -> KubeadmOverrides {
        KubeadmOverrides::from_documents(Some(&format!("kind: ClusterConfiguration\n{settings}")))
            .expect("a document")
    }

    #[test]
    fn subnet_and_size_of_ranges_are_read_in_both_versions_of_the_configuration() {
        for (settings, pods, node_prefix, warnings) in [
            ("", "10.244.0.0/16", 24, 0),
            ("networking: {podSubnet: null}", "10.244.0.0/16", 24, 0),
            (
                "networking: {podSubnet: 172.29.3.0/20}",
                "172.29.0.0/20",
                24,
                0,
            ),
            (
                "networking: {podSubnet: 'fd00::/56,172.29.0.0/16'}",
                "172.29.0.0/16",
                24,
                1,
            ),
            (
                "controllerManager: {extraArgs: {node-cidr-mask-size: 26, allocate-node-cidrs: 'true'}}",
                "10.244.0.0/16",
                26,
                1,
            ),
            (
                "controllerManager: {extraArgs: [{name: node-cidr-mask-size-ipv4, value: '25'}]}",
                "10.244.0.0/16",
                25,
                0,
            ),
        ] {
            let actual = overrides(settings).pod_settings().expect(settings);

            assert_eq!(actual.subnet.pods.to_string(), pods);
            assert_eq!(actual.subnet.node_prefix, node_prefix);
            assert_eq!(actual.warnings.len(), warnings);
        }
    }

    #[test]
    fn a_value_that_cannot_be_read_is_named() {
        for (settings, expected) in [
            (
                "networking: {podSubnet: 10.244.0.0}",
                "networking.podSubnet: \"10.244.0.0\" is not a subnet",
            ),
            (
                "networking: {serviceSubnet: [10.96.0.0/12]}",
                "networking.serviceSubnet: [\"10.96.0.0/12\"] is not a subnet",
            ),
            (
                "networking: {podSubnet: '10.1.0.0/16,10.2.0.0/16'}",
                "is not a subnet",
            ),
            (
                "networking: {serviceSubnet: '10.1.0.0/16,fd00::/112,fd01::/112'}",
                "is not a subnet",
            ),
            ("networking: {podSubnet: 'fd00::/56'}", "has no IPv4 subnet"),
            (
                "controllerManager: {extraArgs: {node-cidr-mask-size: large}}",
                "\"large\" is not a prefix length",
            ),
        ] {
            let error = overrides(settings)
                .pod_settings()
                .expect_err(settings)
                .to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn the_controller_manager_never_allocates_ranges() {
        let off = json!([{"name": ALLOCATE_NODE_CIDRS, "value": "false"}]);
        for (settings, expected) in [
            (
                "controllerManager: {extraArgs: [{name: allocate-node-cidrs, value: 'true'}]}",
                off.clone(),
            ),
            ("controllerManager: null", off.clone()),
            (
                "controllerManager: {extraArgs: {v: '2'}}",
                json!({"v": "2", ALLOCATE_NODE_CIDRS: "false"}),
            ),
        ] {
            let mut documents =
                [json!({"kind": "ClusterConfiguration", "controllerManager": {"extraArgs": off}})];
            overrides(settings).apply(&mut documents);
            assert_eq!(
                documents[0]["controllerManager"]["extraArgs"], expected,
                "{settings}"
            );
        }
    }
}
