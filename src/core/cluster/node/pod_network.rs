//! The pods' network of one node: their addresses, the routes to the other nodes' pods, and the `podCIDR` of its Node object.
//!
//! Pods get `ptp` links and routes, not a bridge. Without the kernel module `br_netfilter`, which Docker 28 no longer loads, a
//! bridge drops answers between two pods of one node.
//!
//! joinder writes each Node's `podCIDR` itself, from a unit that starts with the kubelet. Routes exist before the cluster does,
//! so the controller manager may not choose the ranges.

use std::io;
use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::json;

use super::path;
use joinder_containers::engine::TarBuilder;

/// The pods' network as one node has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodNetwork {
    /// The addresses of its own pods: a range for each version of IP.
    pub ranges: Vec<IpNet>,
    /// One for every other node.
    pub routes: Vec<PodRoute>,
}

/// The pods in `range` are reached through the node with the address `via`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PodRoute {
    pub range: IpNet,
    pub via: IpAddr,
}

impl PodNetwork {
    /// Adds the files that configure this node's pod network to its archive: the address ranges of its pods, the CNI
    /// configuration, and the script that sets the routes to other nodes' pods.
    pub(super) fn add_files(&self, archive: &mut TarBuilder) -> io::Result<()> {
        let ranges = self.range_texts().join(",") + "\n";
        archive.add_file(path::POD_RANGE, 0o644, ranges.as_bytes())?;
        archive.add_file(path::CNI_CONFIG, 0o644, self.cni_config().as_bytes())?;
        archive.add_file(path::NETWORK_SCRIPT, 0o755, self.script().as_bytes())
    }

    fn range_texts(&self) -> Vec<String> {
        self.ranges.iter().map(ToString::to_string).collect()
    }

    /// Fills in the template of the shell script that sets up this node's pod network. `@RANGES@` becomes the addresses of its own pods, and
    /// `@ROUTES@` one line of arguments to `ip route` for the pods of each other node.
    fn script(&self) -> String {
        let route_lines: Vec<String> = self
            .routes
            .iter()
            .map(|route| format!("{} via {}", route.range, route.via))
            .collect();

        let template = include_str!("../../../../images/node/network");
        template
            .replace("@RANGES@", &self.range_texts().join(" "))
            .replace("@ROUTES@", &route_lines.join("\n"))
    }

    /// The configuration of the CNI plugins, which connect pods to the network and give them addresses from the node's
    /// range. These plugins need no download and no daemon.
    fn cni_config(&self) -> String {
        let mut ranges = Vec::new();
        let mut routes = Vec::new();
        for range in &self.ranges {
            let everything = if range.addr().is_ipv4() {
                "0.0.0.0/0"
            } else {
                "::/0"
            };
            // a pod gets one address from each inner list, so each version of IP has its own
            ranges.push(json!([{"subnet": range.to_string()}]));
            routes.push(json!({"dst": everything}));
        }

        // `host-local` hands out the addresses, and keeps track of them in files on the node.
        let ipam = json!({"type": "host-local", "ranges": ranges, "routes": routes});
        let config = json!({
            "cniVersion": "1.0.0",
            "name": "pods",
            "plugins": [
                // Links each pod directly to the node. With a bridge instead, Services on the same node would need the
                // host's `br_netfilter` module.
                {"type": "ptp", "ipam": ipam},
                {"type": "portmap", "capabilities": {"portMappings": true}},
            ],
        });
        format!("{config:#}\n")
    }
}

/// Adds two systemd services to a node's archive. One sets the routes to other nodes' pods at each boot; the other writes the `podCIDR`
/// into the Node object at each start of the kubelet.
pub(super) fn add_services(archive: &mut TarBuilder) -> io::Result<()> {
    let set_pod_cidr = include_bytes!("../../../../images/node/set-pod-cidr");
    archive.add_file(path::SET_POD_CIDR_SCRIPT, 0o755, set_pod_cidr)?;

    add_enabled_unit(
        archive,
        "joinder-network.service",
        "multi-user.target",
        include_str!("../../../../images/node/joinder-network.service"),
    )?;
    add_enabled_unit(
        archive,
        "joinder-pod-cidr.service",
        "kubelet.service",
        include_str!("../../../../images/node/joinder-pod-cidr.service"),
    )
}

/// Adds a systemd unit, and the link that `systemctl enable` would make.
fn add_enabled_unit(
    archive: &mut TarBuilder,
    name: &str,
    wanted_by: &str,
    text: &str,
) -> io::Result<()> {
    let unit = format!("/etc/systemd/system/{name}");
    let link = format!("/etc/systemd/system/{wanted_by}.wants/{name}");

    archive.add_file(&unit, 0o644, text.as_bytes())?;
    archive.add_symlink(&link, &unit)
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;
    use std::process::Command;

    use super::*;

    struct ScriptResult {
        /// What `ip` and `nft` were given.
        commands: String,
        pod_resolv_conf: String,
    }

    fn route_to_node(index: u8) -> PodRoute {
        PodRoute {
            range: IpNet::new_assert([172, 29, index, 0].into(), 26),
            via: [10, 213, 0, 10 + index].into(),
        }
    }

    /// Runs the script in a folder, with `ip` and `nft` that print what they get.
    fn run_script(node_resolv_conf: &str) -> ScriptResult {
        let dir = tempfile::tempdir().expect("a folder");
        let ip = "if [ $2 = show ]; then echo 10.244.2.0/24 via 10.213.0.12; echo 172.29.2.0/26 via 10.213.0.12; else echo ip $*; fi";
        for (name, text) in [
            ("ip", ip),
            ("nft", "cat"),
            ("node.conf", node_resolv_conf),
            ("pods.conf", "nameserver 10.213.0.1"),
        ] {
            fs::write(dir.path().join(name), format!("#!/bin/sh\n{text}\n")).expect("written");
            fs::set_permissions(dir.path().join(name), Permissions::from_mode(0o755)).expect("set");
        }

        let network = PodNetwork {
            ranges: vec!["172.29.1.0/26".parse().expect("a range")],
            routes: vec![route_to_node(2), route_to_node(3)],
        };
        let script = network
            .script()
            .replace("/etc/resolv.conf", "node.conf")
            .replace(path::POD_RESOLV_CONF, "pods.conf");
        let path = format!("{}:/usr/bin:/bin", dir.path().display());
        let output = Command::new("sh")
            .args(["-c", &script])
            .current_dir(&dir)
            .env("PATH", path)
            .output()
            .expect("sh");
        assert!(output.status.success(), "{output:?}");

        ScriptResult {
            commands: String::from_utf8_lossy(&output.stdout).into_owned(),
            pod_resolv_conf: fs::read_to_string(dir.path().join("pods.conf")).expect("read"),
        }
    }

    #[test]
    fn every_other_node_gets_a_route() {
        let output = run_script("").commands;

        let commands: Vec<&str> = output
            .lines()
            .filter(|line| line.starts_with("ip "))
            .collect();
        let expected = [
            "ip route del 10.244.2.0/24 proto 213",
            "ip route replace 172.29.2.0/26 via 10.213.0.12 proto 213",
            "ip route replace 172.29.3.0/26 via 10.213.0.13 proto 213",
        ];
        assert_eq!(commands, expected);
        assert!(
            output.contains("ip saddr 172.29.1.0/26 ip daddr != { 172.29.1.0/26, 172.29.2.0/26, 172.29.3.0/26 } masquerade"),
            "{output}"
        );
    }

    #[test]
    fn pods_use_the_name_servers_of_their_node_unless_those_are_on_loopback() {
        let routable = run_script("search lan\nnameserver 192.168.65.254\noptions ndots:0");
        assert_eq!(routable.pod_resolv_conf, "nameserver 192.168.65.254\n");

        let loopback = run_script("nameserver 127.0.0.11");
        assert!(
            loopback
                .pod_resolv_conf
                .ends_with("nameserver 10.213.0.1\n")
        );
    }
}
