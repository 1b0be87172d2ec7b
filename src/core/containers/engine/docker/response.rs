//! Translates the responses of Docker's API into joinder's types.

use std::collections::{BTreeMap, HashMap};
use std::net::{Ipv4Addr, Ipv6Addr};

use bollard::errors::Error as ApiError;
use bollard::models::{self, EndpointSettings, PortBinding, PortMap, SystemInfo, SystemVersion};
use jiff::Timestamp;
use nix::sys::statfs::{self, statfs};
use serde_json::Value;

use crate::engine::api::{Container, EngineHost, Image, Network, Volume};
use crate::engine::label::Labels;

/// Before API 1.43, untagged images have this name.
const NO_TAG: &str = "<none>:<none>";

/// The name and version of the engine, as in `Docker 20.10.24`.
pub(super) fn product_and_version(version: &SystemVersion) -> String {
    let mut components = version.components.iter().flatten();
    let is_podman = components.any(|component| component.name.starts_with("Podman"));

    let product = if is_podman { "Podman" } else { "Docker" };
    let number = version.version.as_deref().unwrap_or_default();
    format!("{product} {number}")
}

/// Describes the engine's machine from the answer to `docker info`. `pid` is the process that listens on the engine's socket.
pub(super) fn host_from_info(info: SystemInfo, pid: Option<i32>) -> EngineHost {
    let data_dir = info.docker_root_dir.unwrap_or_default();
    // Not every storage driver reports its file system. Then `data_dir` is examined, and as a last resort the driver's
    // name, such as `zfs`, is used.
    let filesystem = reported_filesystem(&info.driver_status.unwrap_or_default())
        .or_else(|| local_filesystem(&data_dir))
        .or(info.driver);
    let security_options = info.security_options.unwrap_or_default();
    let firewall_driver = info.firewall_backend.and_then(|backend| backend.driver);

    EngineHost {
        kernel: info.kernel_version.unwrap_or_default(),
        data_dir,
        filesystem: filesystem.unwrap_or_default(),
        cgroup_driver: text_or_empty(info.cgroup_driver.as_ref()),
        is_rootless: security_options
            .iter()
            .any(|option| option.contains("rootless")),
        uses_nftables: firewall_driver.is_some_and(|driver| driver.starts_with("nftables")),
        pid,
    }
}

/// The file system that the storage driver reports in its status, which is a list of pairs of a name and a value.
fn reported_filesystem(driver_status: &[Vec<String>]) -> Option<String> {
    driver_status.iter().find_map(|pair| match pair.as_slice() {
        [name, value] if name == "Backing Filesystem" => Some(value.clone()),
        _ => None,
    })
}

/// Returns the name of the file system of a folder on this machine, if it is btrfs or XFS. Only these two matter,
/// because nodes have additional requirements on them. Returns `None` for any other file system.
fn local_filesystem(folder: &str) -> Option<String> {
    match statfs(folder).ok()?.filesystem_type() {
        statfs::BTRFS_SUPER_MAGIC => Some("btrfs".to_owned()),
        statfs::XFS_SUPER_MAGIC => Some("xfs".to_owned()),
        _ => None,
    }
}

/// bollard refuses the whole list of containers if one has a state that Docker lacks, such as Podman's `stopped`.
pub(super) fn accept_unknown_states(
    error: ApiError,
) -> Result<Vec<models::ContainerSummary>, ApiError> {
    let ApiError::JsonDataError { contents, .. } = &error else {
        return Err(error);
    };
    let Ok(mut containers) = serde_json::from_str::<Vec<serde_json::Map<_, _>>>(contents) else {
        return Err(error);
    };

    for container in &mut containers {
        let state = container.get("State").and_then(Value::as_str);
        if state.is_some_and(|state| state.parse::<models::ContainerSummaryStateEnum>().is_err()) {
            container.remove("State");
        }
    }
    serde_json::from_value(Value::from(containers)).map_err(|_| error)
}

impl From<models::ContainerSummary> for Container {
    fn from(summary: models::ContainerSummary) -> Self {
        let first_name = summary.names.unwrap_or_default().into_iter().next();
        let networks = summary
            .network_settings
            .and_then(|settings| settings.networks);

        Self {
            id: summary.id.unwrap_or_default(),
            name: container_name(first_name),
            labels: sorted_labels(summary.labels),
            image: summary.image.unwrap_or_default(),
            state: text_or_empty(summary.state.as_ref()),
            // Docker's list of containers has no field for the exit code.
            exit_code: None,
            started_at: None,
            ipv6_address: networks.as_ref().and_then(first_ipv6_address),
            address: networks.and_then(first_address),
            ports: published_ports(&summary.ports.unwrap_or_default()),
        }
    }
}

/// Maps each container port that is published to its host port.
fn published_ports(ports: &[models::PortSummary]) -> BTreeMap<u16, u16> {
    let mut published = BTreeMap::new();
    for port in ports {
        if let Some(host_port) = port.public_port {
            published.insert(port.private_port, host_port);
        }
    }
    published
}

impl From<models::ContainerInspectResponse> for Container {
    fn from(details: models::ContainerInspectResponse) -> Self {
        let state = details.state.unwrap_or_default();
        let config = details.config.unwrap_or_default();
        let networks = details
            .network_settings
            .and_then(|settings| settings.networks);
        // The configured port bindings are used, because a stopped container has no active ones.
        let configured_bindings = details.host_config.and_then(|host| host.port_bindings);

        Self {
            id: details.id.unwrap_or_default(),
            name: container_name(details.name),
            labels: sorted_labels(config.labels),
            image: config.image.unwrap_or_default(),
            state: text_or_empty(state.status.as_ref()),
            exit_code: state.exit_code,
            started_at: state.started_at,
            ipv6_address: networks.as_ref().and_then(first_ipv6_address),
            address: networks.and_then(first_address),
            ports: host_ports(configured_bindings.unwrap_or_default()),
        }
    }
}

fn container_name(name: Option<String>) -> String {
    name.unwrap_or_default().trim_start_matches('/').to_owned()
}

/// Converts Docker's port bindings to a map from each container port to its first host port.
fn host_ports(bindings: PortMap) -> BTreeMap<u16, u16> {
    let mut ports = BTreeMap::new();
    for (port_and_protocol, host_bindings) in bindings {
        if let Some(container_port) = port_number(&port_and_protocol)
            && let Some(host_port) = first_host_port(&host_bindings.unwrap_or_default())
        {
            ports.insert(container_port, host_port);
        }
    }
    ports
}

/// Parses the port number from a text such as `6443/tcp`.
fn port_number(port_and_protocol: &str) -> Option<u16> {
    port_and_protocol.split('/').next()?.parse().ok()
}

fn first_host_port(bindings: &[PortBinding]) -> Option<u16> {
    bindings.first()?.host_port.as_ref()?.parse().ok()
}

/// Returns a container's IPv4 address in the first of its networks that gives it one, in alphabetical order.
///
/// The configured address is preferred to the active one, because a stopped container has no active address.
fn first_address(networks: HashMap<String, EndpointSettings>) -> Option<Ipv4Addr> {
    BTreeMap::from_iter(networks)
        .into_values()
        .find_map(|endpoint| configured_address(&endpoint).or_else(|| active_address(&endpoint)))
}

fn first_ipv6_address(networks: &HashMap<String, EndpointSettings>) -> Option<Ipv6Addr> {
    BTreeMap::from_iter(networks)
        .into_values()
        .find_map(|endpoint| endpoint.global_ipv6_address.as_ref()?.parse().ok())
}

fn configured_address(endpoint: &EndpointSettings) -> Option<Ipv4Addr> {
    let config = endpoint.ipam_config.as_ref()?;
    config.ipv4_address.as_ref()?.parse().ok()
}

fn active_address(endpoint: &EndpointSettings) -> Option<Ipv4Addr> {
    endpoint.ip_address.as_ref()?.parse().ok()
}

impl From<models::Network> for Network {
    fn from(network: models::Network) -> Self {
        Self {
            id: network.id.unwrap_or_default(),
            name: network.name.unwrap_or_default(),
            labels: sorted_labels(network.labels),
            subnet: network.ipam.and_then(first_ipv4_subnet),
        }
    }
}

fn first_ipv4_subnet(ipam: models::Ipam) -> Option<String> {
    let mut subnets = ipam.config?.into_iter().filter_map(|pool| pool.subnet);
    // Only an IPv6 subnet contains colons.
    subnets.find(|subnet| !subnet.contains(':'))
}

impl From<models::Volume> for Volume {
    fn from(volume: models::Volume) -> Self {
        Self {
            name: volume.name,
            labels: volume.labels.into_iter().collect(),
        }
    }
}

impl From<models::ImageSummary> for Image {
    fn from(summary: models::ImageSummary) -> Self {
        let mut tags = summary.repo_tags;
        tags.retain(|tag| tag != NO_TAG);

        Self {
            id: summary.id,
            tags,
            labels: summary.labels.into_iter().collect(),
            created: summary.created,
            // Docker's list of images does not include the architecture.
            arch: String::new(),
        }
    }
}

impl From<models::ImageInspect> for Image {
    fn from(details: models::ImageInspect) -> Self {
        let created = details
            .created
            .and_then(|text| text.parse::<Timestamp>().ok());
        Self {
            id: details.id.unwrap_or_default(),
            tags: details.repo_tags.unwrap_or_default(),
            labels: sorted_labels(details.config.and_then(|config| config.labels)),
            created: created.map_or(0, Timestamp::as_second),
            arch: details.architecture.unwrap_or_default(),
        }
    }
}

fn sorted_labels(labels: Option<HashMap<String, String>>) -> Labels {
    labels.unwrap_or_default().into_iter().collect()
}

pub(super) fn text_or_empty(value: Option<&impl ToString>) -> String {
    value.map(ToString::to_string).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_state_of_one_container_does_not_hide_the_others() {
        let refusal = |contents: &str| ApiError::JsonDataError {
            message: "unknown variant".into(),
            contents: contents.into(),
            column: 0,
        };
        let list = r#"[{"Id": "a", "State": "stopped"}, {"Id": "b", "State": "running"}]"#;

        let summaries = accept_unknown_states(refusal(list)).unwrap().into_iter();

        let running: Vec<bool> = summaries
            .map(|it| Container::from(it).is_running())
            .collect();
        assert_eq!(running, [false, true]);
        assert!(accept_unknown_states(refusal(r#"[{"Id": 1}]"#)).is_err());
    }
}
