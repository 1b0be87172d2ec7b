//! Translates joinder's specifications into requests to Docker's API.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

use bollard::models::{
    ContainerCreateBody, DeviceMapping, EndpointIpamConfig, EndpointSettings, HostConfig,
    HostConfigCgroupnsModeEnum, Ipam, IpamConfig, Mount, MountType, MountVolumeOptions,
    NetworkConnectRequest, NetworkCreateRequest, NetworkingConfig, PortBinding, PortMap,
    VolumeCreateRequest,
};

use crate::engine::api::{ContainerSpec, NetworkAttachment, NetworkSpec};
use crate::engine::label::Labels;

const MAX_HOSTNAME_CHARS: usize = 63;

pub(super) fn label_filters(labels: &[String]) -> Option<HashMap<String, Vec<String>>> {
    let labels = non_empty(labels)?;
    Some(HashMap::from([("label".to_owned(), labels)]))
}

/// The request that creates a bridge network, whose gateway has the first address of its subnet. `options` are those of the bridge
/// driver.
pub(super) fn network_body(
    spec: &NetworkSpec,
    options: Option<HashMap<String, String>>,
) -> NetworkCreateRequest {
    let mut pools = vec![IpamConfig {
        subnet: Some(spec.subnet.to_string()),
        gateway: Some(spec.subnet.address(1).to_string()),
        ..Default::default()
    }];
    if spec.has_ipv6 {
        pools.push(IpamConfig {
            subnet: Some(spec.subnet.ipv6_range().to_string()),
            gateway: Some(spec.subnet.ipv6_address(1).to_string()),
            ..Default::default()
        });
    }

    NetworkCreateRequest {
        name: spec.name.clone(),
        driver: Some("bridge".into()),
        ipam: Some(Ipam {
            config: Some(pools),
            ..Default::default()
        }),
        // Left out, it would follow the daemon's `default-network-opts`, and give offline nodes a way out.
        enable_ipv6: Some(spec.has_ipv6),
        internal: spec.is_internal.then_some(true),
        labels: Some(label_map(&spec.labels)),
        options,
        ..Default::default()
    }
}

pub(super) fn volume_body(name: &str, labels: &Labels) -> VolumeCreateRequest {
    VolumeCreateRequest {
        name: Some(name.to_owned()),
        labels: Some(label_map(labels)),
        ..Default::default()
    }
}

/// The request that creates a container.
pub(super) fn container_body(spec: &ContainerSpec) -> ContainerCreateBody {
    let networking_config = spec.network.as_ref().map(networking_config);
    let hostname = match &spec.hostname {
        Some(hostname) => hostname.clone(),
        None => spec.name.chars().take(MAX_HOSTNAME_CHARS).collect(),
    };

    ContainerCreateBody {
        hostname: Some(hostname),
        image: Some(spec.image.clone()),
        entrypoint: non_empty(&spec.entrypoint),
        cmd: non_empty(&spec.cmd),
        env: non_empty(&spec.env),
        exposed_ports: Some(spec.ports.keys().copied().map(tcp_port).collect()),
        labels: Some(label_map(&spec.labels)),
        stop_signal: spec.stop_signal.clone(),
        host_config: Some(host_config(spec)),
        networking_config,
        ..Default::default()
    }
}

/// The part of the request for a new container that Docker calls `HostConfig`: privileges, devices, mounts, ports and network.
fn host_config(spec: &ContainerSpec) -> HostConfig {
    let confinement = if spec.unconfined {
        unconfined_host_config()
    } else {
        HostConfig::default()
    };
    let devices = spec.devices.iter().map(|path| device_mapping(path));
    let volumes = spec
        .volumes
        .iter()
        .map(|path| anonymous_volume(path, &spec.labels));

    HostConfig {
        extra_hosts: non_empty(&host_entries(&spec.hosts)),
        dns: spec.name_server.map(|address| vec![address.to_string()]),
        cap_add: non_empty(&spec.capabilities),
        devices: Some(devices.collect()),
        tmpfs: Some(tmpfs_mounts(&spec.tmpfs)),
        mounts: Some(volumes.collect()),
        binds: non_empty(&spec.binds),
        port_bindings: Some(loopback_bindings(&spec.ports)),
        network_mode: spec
            .network
            .as_ref()
            .map(|attachment| attachment.network.clone()),
        ..confinement
    }
}

/// The settings that systemd and containerd need in order to run inside a container, without `--privileged`.
fn unconfined_host_config() -> HostConfig {
    HostConfig {
        // The default seccomp profile forbids mount, unshare and keyctl. AppArmor's profile and SELinux's label forbid mounts.
        security_opt: Some(vec![
            "seccomp=unconfined".into(),
            "apparmor=unconfined".into(),
            "label=disable".into(),
        ]),
        // By default, Docker hides parts of /proc and /sys or makes them read-only. Empty lists turn that off.
        masked_paths: Some(Vec::new()),
        readonly_paths: Some(Vec::new()),
        // This allows all (`a`) devices of any number (`*:*`) to be read, written and created (`rwm`), because a nested
        // container can only be given what this one has.
        device_cgroup_rules: Some(vec!["a *:* rwm".into()]),
        // These two override defaults that a daemon may have: starting an init program before systemd, and mapping
        // the container's root to another user.
        init: Some(false),
        userns_mode: Some("host".into()),
        // In a private namespace, the container's own cgroup is the root, for both the kubelet and systemd.
        cgroupns_mode: Some(HostConfigCgroupnsModeEnum::PRIVATE),
        ..Default::default()
    }
}

/// Formats entries for a container's `/etc/hosts` as `NAME:ADDRESS`.
fn host_entries(hosts: &BTreeMap<String, IpAddr>) -> Vec<String> {
    hosts
        .iter()
        .map(|(name, address)| format!("{name}:{address}"))
        .collect()
}

/// Maps each path to its mount options, which are left empty.
fn tmpfs_mounts(paths: &[String]) -> HashMap<String, String> {
    paths
        .iter()
        .map(|path| (path.clone(), String::new()))
        .collect()
}

fn device_mapping(path: &str) -> DeviceMapping {
    DeviceMapping {
        path_on_host: Some(path.to_owned()),
        path_in_container: Some(path.to_owned()),
        cgroup_permissions: Some("rwm".into()),
    }
}

/// The mount of a new volume without a name at `path` in a container. The volume gets these labels, by which it can be found
/// later.
fn anonymous_volume(path: &str, labels: &Labels) -> Mount {
    Mount {
        target: Some(path.to_owned()),
        typ: Some(MountType::VOLUME),
        volume_options: Some(MountVolumeOptions {
            labels: Some(label_map(labels)),
            ..Default::default()
        }),
        ..Default::default()
    }
}

/// Publishes container ports on 127.0.0.1 only. `ports` maps each container port to its host port.
fn loopback_bindings(ports: &BTreeMap<u16, u16>) -> PortMap {
    let mut bindings = PortMap::new();
    for (&container_port, host_port) in ports {
        let binding = PortBinding {
            host_ip: Some("127.0.0.1".into()),
            host_port: Some(host_port.to_string()),
        };
        bindings.insert(tcp_port(container_port), Some(vec![binding]));
    }
    bindings
}

/// The request that connects an existing container to one more network.
pub(super) fn connect_body(
    container: &str,
    attachment: &NetworkAttachment,
    interface_index: usize,
) -> NetworkConnectRequest {
    NetworkConnectRequest {
        container: container.to_owned(),
        endpoint_config: Some(endpoint_settings(attachment, interface_index)),
    }
}

/// The settings that connect a new container to its first network.
fn networking_config(attachment: &NetworkAttachment) -> NetworkingConfig {
    let endpoints = [(attachment.network.clone(), endpoint_settings(attachment, 0))];
    NetworkingConfig {
        endpoints_config: Some(HashMap::from(endpoints)),
    }
}

/// Fixes an interface's addresses and its name. Since version 28, Docker numbers interfaces in random order unless they
/// are named (moby/moby#49935). Older versions ignore the option.
fn endpoint_settings(attachment: &NetworkAttachment, interface_index: usize) -> EndpointSettings {
    let interface_name = (
        "com.docker.network.endpoint.ifname".to_owned(),
        format!("eth{interface_index}"),
    );
    let ipam_config = EndpointIpamConfig {
        ipv4_address: Some(attachment.address.to_string()),
        ipv6_address: attachment.ipv6_address.map(|address| address.to_string()),
        ..Default::default()
    };
    EndpointSettings {
        ipam_config: Some(ipam_config),
        mac_address: Some(attachment.mac_address()),
        driver_opts: Some(HashMap::from([interface_name])),
        ..Default::default()
    }
}

fn tcp_port(port: u16) -> String {
    format!("{port}/tcp")
}

fn label_map(labels: &Labels) -> HashMap<String, String> {
    labels.clone().into_iter().collect()
}

/// Copies a list for use in a request. Returns `None` for an empty list, so that the engine uses its default.
fn non_empty(list: &[String]) -> Option<Vec<String>> {
    if list.is_empty() {
        None
    } else {
        Some(list.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_interface_has_a_name_and_a_mac_address() {
        let attachment = NetworkAttachment {
            network: "lab".into(),
            address: [10, 213, 7, 11].into(),
            ipv6_address: None,
        };

        let first = networking_config(&attachment)
            .endpoints_config
            .unwrap()
            .remove("lab");
        let second = connect_body("node", &attachment, 1).endpoint_config;

        for (endpoint, name) in [(first, "eth0"), (second, "eth1")] {
            let endpoint = endpoint.unwrap();
            assert_eq!(endpoint.mac_address.unwrap(), "02:42:0a:d5:07:0b");
            let options = endpoint.driver_opts.unwrap();
            assert_eq!(options["com.docker.network.endpoint.ifname"], name);
        }
    }

    #[test]
    fn no_security_module_confines_a_node() {
        let spec = ContainerSpec {
            unconfined: true,
            ..Default::default()
        };

        let options = host_config(&spec).security_opt.unwrap();

        assert_eq!(
            options,
            ["seccomp=unconfined", "apparmor=unconfined", "label=disable"]
        );
        assert_eq!(host_config(&ContainerSpec::default()).security_opt, None);
    }

    #[test]
    fn a_node_is_not_privileged_and_its_ports_stay_on_loopback() {
        let spec = ContainerSpec {
            unconfined: true,
            ports: BTreeMap::from([(6443, 40_000)]),
            volumes: vec!["/var".into()],
            ..Default::default()
        };

        let config = container_body(&spec).host_config.unwrap();

        assert_ne!(config.privileged, Some(true));
        assert_eq!(config.init, Some(false));
        assert_eq!(config.userns_mode.as_deref(), Some("host"));

        let bindings = config.port_bindings.unwrap()["6443/tcp"].clone().unwrap();
        assert_eq!(bindings[0].host_ip.as_deref(), Some("127.0.0.1"));
        assert!(
            config.mounts.unwrap()[0].source.is_none(),
            "anonymous, so that it is removed with the container"
        );
    }

    #[test]
    fn a_network_never_leaves_ipv6_to_the_defaults_of_the_engine() {
        for has_ipv6 in [false, true] {
            let spec = NetworkSpec {
                name: "lab".into(),
                subnet: crate::engine::api::Subnet([10, 213, 7]),
                has_ipv6,
                is_internal: false,
                labels: Labels::new(),
            };

            assert_eq!(network_body(&spec, None).enable_ipv6, Some(has_ipv6));
        }
    }
}
