//! What the user's `ClusterConfiguration` says about the addresses of pods.

use ipnet::IpNet;

use super::overrides::{ALLOCATE_NODE_CIDRS, CLUSTER_CONFIGURATION, KubeadmOverrides, flag_value};
use crate::{PodSubnet, PodSubnetError, PodSubnets};
use joinder_model::workflow::{IpFamily, IpVersion};

/// The user's settings for the addresses of pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodSettings {
    /// With joinder's and kubeadm's defaults for what is not set.
    pub subnets: PodSubnets,
    /// Settings that joinder does not follow.
    pub warnings: Vec<String>,
}

/// The value of `networking.podSubnet` or `networking.serviceSubnet`: at most one subnet for each version of IP.
pub(crate) struct SubnetList {
    key: &'static str,
    /// The user's value, for error messages.
    given_json: String,
    /// Empty if the key is not set.
    pub(crate) subnets: Vec<IpNet>,
}

impl SubnetList {
    /// Parses a list such as `10.244.0.0/16,fd00::/56`. Returns `None` if an entry is not a subnet, or if two subnets
    /// have the same version of IP, which kubeadm refuses.
    fn parse_subnets(list: &str) -> Option<Vec<IpNet>> {
        let mut subnets = Vec::new();
        let mut seen_versions = Vec::new();
        for entry in list.split(',') {
            let subnet: IpNet = entry.trim().parse().ok()?;
            let version = version_of(&subnet);
            if seen_versions.contains(&version) {
                return None;
            }

            seen_versions.push(version);
            // `trunc` clears the host bits: 172.29.3.0/20 becomes 172.29.0.0/20
            subnets.push(subnet.trunc());
        }
        Some(subnets)
    }

    /// The list for a key that the user has not set.
    fn unset(key: &'static str) -> Self {
        Self {
            key,
            given_json: String::new(),
            subnets: Vec::new(),
        }
    }

    fn find(&self, version: IpVersion) -> Option<IpNet> {
        self.subnets
            .iter()
            .copied()
            .find(|subnet| version_of(subnet) == version)
    }

    /// Checks that the list has a subnet for this version of IP. An empty list passes, because the default is used then.
    fn check_has_subnet_for(&self, version: IpVersion) -> Result<(), PodSubnetError> {
        if self.subnets.is_empty() || self.find(version).is_some() {
            return Ok(());
        }
        Err(PodSubnetError::MissingVersion {
            version,
            key: self.key,
            given: self.given_json.clone(),
        })
    }

    /// Returns a warning for each subnet that cannot be routed, because the nodes do not have its version of IP.
    fn describe_unrouted_subnets(&self, family: IpFamily) -> Vec<String> {
        let key = self.key;
        let version_of_nodes = family.primary().name();

        let mut warnings = Vec::new();
        for subnet in &self.subnets {
            if !family.versions().contains(&version_of(subnet)) {
                warnings.push(format!(
                    "networking.{key}: {subnet} is not routed: the nodes have only {version_of_nodes}; `ipFamily: dual` gives them both"
                ));
            }
        }
        warnings
    }
}

fn version_of(subnet: &IpNet) -> IpVersion {
    IpVersion::of(subnet.addr())
}

impl KubeadmOverrides {
    /// Reads the pod and Service subnets and the size of a node's range from the user's patches of `ClusterConfiguration`, with defaults for
    /// what they do not set. Settings that joinder does not follow give warnings.
    ///
    /// # Errors
    /// If a value is invalid, or does not fit `cluster_ip_stack`, which is IPv4, IPv6 or both.
    pub fn pod_settings(&self, cluster_ip_stack: IpFamily) -> Result<PodSettings, PodSubnetError> {
        let pod_subnets = self.subnet_list("podSubnet")?;
        let service_subnets = self.subnet_list("serviceSubnet")?;
        // Even in a dual-stack cluster, Services only need a subnet for the primary version of IP.
        service_subnets.check_has_subnet_for(cluster_ip_stack.primary())?;

        let mut subnet_of_each_version = Vec::new();
        for &version in cluster_ip_stack.versions() {
            pod_subnets.check_has_subnet_for(version)?;
            let default = PodSubnet::default_for(version);
            subnet_of_each_version.push(PodSubnet {
                pods: pod_subnets.find(version).unwrap_or(default.pods),
                services: service_subnets.find(version).unwrap_or(default.services),
                node_prefix: self.node_prefix_or_default(&default, cluster_ip_stack)?,
            });
        }
        let subnets = PodSubnets(subnet_of_each_version);

        let mut warnings = Vec::new();
        warnings.extend(pod_subnets.describe_unrouted_subnets(cluster_ip_stack));
        warnings.extend(service_subnets.describe_unrouted_subnets(cluster_ip_stack));
        warnings.extend(self.describe_ignored_cidr_allocation(&subnets));

        Ok(PodSettings { subnets, warnings })
    }

    /// Returns a warning if the user's patches turn `--allocate-node-cidrs` on, because joinder keeps that flag off.
    fn describe_ignored_cidr_allocation(&self, subnets: &PodSubnets) -> Option<String> {
        let flag_value = self.controller_manager_flag(ALLOCATE_NODE_CIDRS)?;
        if flag_value == "false" {
            return None;
        }

        Some(format!(
            "{ALLOCATE_NODE_CIDRS} stays false: joinder gives each Node its podCIDR from {}",
            subnets.list_pods()
        ))
    }

    /// Reads the subnets under `networking.KEY` in the user's patches of `ClusterConfiguration`. The list is empty if the
    /// key is missing or its value is empty.
    ///
    /// # Errors
    /// If the value is not a list of subnets, or has two of one version of IP.
    pub(crate) fn subnet_list(&self, key: &'static str) -> Result<SubnetList, PodSubnetError> {
        let value = match self.cluster_setting(&format!("/networking/{key}")) {
            Some(value) if value.as_str() != Some("") => value,
            _ => return Ok(SubnetList::unset(key)),
        };

        let given_json = value.to_string();
        let Some(subnets) = value.as_str().and_then(SubnetList::parse_subnets) else {
            return Err(PodSubnetError::NotASubnet {
                key,
                given: given_json,
            });
        };
        Ok(SubnetList {
            key,
            given_json,
            subnets,
        })
    }

    /// The prefix length of each node's pod range, such as 24. The user's patches can set it with a flag of the
    /// controller manager; otherwise it is taken from `default`.
    fn node_prefix_or_default(
        &self,
        default: &PodSubnet,
        cluster_ip_stack: IpFamily,
    ) -> Result<u8, PodSubnetError> {
        let subnet_ip_version = version_of(&default.pods);
        let Some(text) = self.node_cidr_mask_size(subnet_ip_version, cluster_ip_stack) else {
            return Ok(default.node_prefix);
        };
        text.parse().map_err(|_| PodSubnetError::BadNodePrefix {
            given: format!("{text:?}"),
            max: default.max_node_prefix(),
        })
    }

    /// The user's value of the controller manager's `--node-cidr-mask-size-ipv4` or `-ipv6`. A cluster with only one
    /// version of IP can also use `--node-cidr-mask-size`.
    fn node_cidr_mask_size(
        &self,
        version: IpVersion,
        cluster_ip_stack: IpFamily,
    ) -> Option<String> {
        let suffix = version.name().to_lowercase();
        if let Some(size) = self.controller_manager_flag(&format!("node-cidr-mask-size-{suffix}")) {
            return Some(size);
        }

        let is_single_stack = cluster_ip_stack.versions().len() == 1;
        if is_single_stack {
            self.controller_manager_flag("node-cidr-mask-size")
        } else {
            None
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
            let actual = overrides(settings)
                .pod_settings(IpFamily::Ipv4)
                .expect(settings);

            assert_eq!(actual.subnets.0[0].pods.to_string(), pods);
            assert_eq!(actual.subnets.0[0].node_prefix, node_prefix);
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
                .pod_settings(IpFamily::Ipv4)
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
