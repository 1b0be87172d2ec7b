//! The `nft` rules that redirect kubeadm's connections to the proxy, or refuse them. They exist only in the node's network namespace.

use std::fmt::Write as _;
use std::io;
use std::net::SocketAddr;
use std::process::{Output, Stdio};
use std::time::Duration;

use sha2::{Digest, Sha256};
use thiserror::Error;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use super::fault_rules::CallFault;
use super::kubeadm_cgroup::group_path;
use super::traffic::Traffic;
use joinder_model::event::Server;
use joinder_system::wait::timeout;

/// How deep below the machine's root a node's control groups may be.
const MAX_CGROUP_DEPTH: u8 = 12;
const ETCD_CLIENT_PORT: u16 = 2379;
/// Connections with this mark are not redirected.
pub(crate) const BYPASS_MARK: u32 = 1;
/// Chains with a lower priority come first, so a connection is refused before it can be redirected.
const REFUSAL_CHAIN_TYPE: &str = "filter hook output priority -150";
const REDIRECT_CHAIN_TYPE: &str = "nat hook output priority -100";
/// `nft` waits for the kernel's lock.
const NFT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Error)]
pub(crate) enum NftError {
    #[error("there is no nft in this image, which redirects kubeadm's calls to the proxy")]
    NotInstalled,
    #[error("nft: {0}")]
    Io(#[source] io::Error),
    #[error("nft: {stderr}")]
    Failed { stderr: String },
    #[error("nft: no answer in time")]
    TimedOut,
    #[error(
        "faults on API calls need a kernel with CONFIG_NFT_SOCKET; try `modprobe nft_socket` on the host. nft: {stderr}"
    )]
    NoSocketMatch { stderr: String },
}

impl NftError {
    fn from_stderr(stderr: &str) -> Self {
        let stderr = stderr.trim().to_owned();
        // This is how the kernel refuses an expression that it lacks. nft quotes the rule.
        let is_unsupported = stderr.contains("Could not process rule: No such file or directory");
        if is_unsupported && stderr.contains("socket cgroupv2") {
            Self::NoSocketMatch { stderr }
        } else {
            Self::Failed { stderr }
        }
    }
}

/// Redirects this traffic to the proxy, which listens on `port` of the loopback address. Rules that a killed agent has left are removed
/// first.
pub(super) async fn install(traffic: &Traffic, port: u16) -> Result<(), NftError> {
    remove(traffic).await?;

    let action = format!("counter redirect to :{port}");
    let chain = format_chain("proxy", REDIRECT_CHAIN_TYPE, traffic, &action);
    apply_rules(&format!("table {} {{\n{chain}}}", redirect_table(traffic))).await
}

/// Removes the redirection, and all rules that refuse this traffic.
pub(super) async fn remove(traffic: &Traffic) -> Result<(), NftError> {
    remove_table(&redirect_table(traffic)).await?;
    remove_table(refusal_table(traffic.server())).await
}

/// Adds a rule that makes the kernel answer this traffic with a TCP reset, so that open connections break and new ones
/// are refused. If the fault lists endpoints, only their addresses are affected. The rule applies before the
/// redirection to the proxy.
pub(super) async fn refuse_connections(
    traffic: &Traffic,
    fault: &CallFault,
) -> Result<(), NftError> {
    let action = format_reject_action(traffic, &fault.endpoints);
    let chain = format_chain(&refusal_chain(fault), REFUSAL_CHAIN_TYPE, traffic, &action);
    let table = refusal_table(traffic.server());
    apply_rules(&format!("table {table} {{\n{chain}}}")).await
}

/// Returns the `nft` action that resets connections to the IP addresses of the `endpoints`, each given as `IP:PORT`. If
/// there is no valid endpoint, it resets connections to any address.
fn format_reject_action(traffic: &Traffic, endpoints: &[String]) -> String {
    let addresses: Vec<String> = endpoints
        .iter()
        .filter_map(|endpoint| endpoint.parse::<SocketAddr>().ok())
        .map(|endpoint| endpoint.ip().to_string())
        .collect();
    if addresses.is_empty() {
        return "reject with tcp reset".to_owned();
    }

    let family = nft_family(traffic);
    let addresses = addresses.join(", ");
    format!("{family} daddr {{ {addresses} }} reject with tcp reset")
}

/// Removes the rule that [`refuse_connections`] has added for this fault, if it exists.
pub(super) async fn allow_connections(fault: &CallFault) -> Result<(), NftError> {
    let table = refusal_table(fault.method.server());
    let chain = format!("chain {table} {}", refusal_chain(fault));
    // The table and the chain are added first, because deleting a chain that does not exist is an error.
    apply_rules(&format!(
        "add table {table}\nadd {chain}\nflush {chain}\ndelete {chain}\n"
    ))
    .await
}

fn redirect_table(traffic: &Traffic) -> String {
    let name = match traffic.server() {
        Server::Etcd => "joinder",
        Server::ApiServer => "joinder_api",
    };
    format!("{} {name}", nft_family(traffic))
}

fn refusal_table(server: Server) -> &'static str {
    match server {
        Server::Etcd => "inet joinder_refuse",
        Server::ApiServer => "inet joinder_refuse_api",
    }
}

/// Returns the name of the `nft` chain that refuses connections for this fault. It is made from a hash of the fault's
/// key.
fn refusal_chain(fault: &CallFault) -> String {
    format!("fault_{:.8x}", Sha256::digest(&fault.key))
}

/// Returns the `nft` definition of a chain that applies `action` to each packet of the traffic.
fn format_chain(name: &str, chain_type: &str, traffic: &Traffic, action: &str) -> String {
    let mut chain = format!("chain {name} {{\ntype {chain_type}\n");
    for condition in match_conditions(traffic) {
        let _ = writeln!(chain, "{condition} {action}");
    }
    chain + "}\n"
}

/// Returns the `nft` conditions that select kubeadm's packets to etcd or to the API servers. A packet belongs to the
/// traffic if it meets any one of them.
fn match_conditions(traffic: &Traffic) -> Vec<String> {
    match &traffic.api_servers {
        Some(api_servers) => api_server_conditions(&api_servers.ports),
        None => vec![etcd_condition(traffic)],
    }
}

/// Returns the `nft` condition that selects kubeadm's packets to etcd. Besides kubeadm, only the API server and joinder
/// call etcd, and they use the loopback address or set [`BYPASS_MARK`].
fn etcd_condition(traffic: &Traffic) -> String {
    let family = nft_family(traffic);
    let loopback = if traffic.is_ipv6 {
        "::1"
    } else {
        "127.0.0.0/8"
    };
    format!("tcp dport {ETCD_CLIENT_PORT} {family} daddr != {loopback} meta mark != {BYPASS_MARK}")
}

/// Returns the `nft` conditions that select packets from kubeadm's cgroup to these ports.
///
/// A condition must name the cgroup's depth. Older kernels count that from the machine's root, which a node cannot see.
/// So there is a condition for each possible depth, and only the right one matches.
fn api_server_conditions(ports: &[u16]) -> Vec<String> {
    let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
    let ports = ports.join(", ");
    let group = group_path().unwrap_or_default();
    (1..=MAX_CGROUP_DEPTH)
        .map(|level| format!("tcp dport {{ {ports} }} socket cgroupv2 level {level} \"{group}\""))
        .collect()
}

/// Removes a table if it exists.
async fn remove_table(table: &str) -> Result<(), NftError> {
    // The table is added first, because deleting a table that does not exist is an error.
    apply_rules(&format!("add table {table}\ndelete table {table}\n")).await
}

fn nft_family(traffic: &Traffic) -> &'static str {
    if traffic.is_ipv6 { "ip6" } else { "ip" }
}

/// Runs `nft` with these rules as its input, and fails if it does not succeed in time.
async fn apply_rules(rules: &str) -> Result<(), NftError> {
    match timeout(NFT_TIMEOUT, run_nft(rules)).await {
        Ok(Ok(output)) if output.status.success() => Ok(()),
        Ok(Ok(output)) => Err(NftError::from_stderr(&String::from_utf8_lossy(
            &output.stderr,
        ))),
        Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound => Err(NftError::NotInstalled),
        Ok(Err(error)) => Err(NftError::Io(error)),
        Err(_elapsed) => Err(NftError::TimedOut),
    }
}

async fn run_nft(rules: &str) -> io::Result<Output> {
    let mut child = Command::new("nft")
        .args(["-f", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;

    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(rules.as_bytes()).await?;
    }
    child.wait_with_output().await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refused_socket_match_names_the_kernel_option() {
        for (rule, names_option) in [("socket cgroupv2 level 1", true), ("tcp dport 2379", false)] {
            let stderr =
                format!("Error: Could not process rule: No such file or directory\n{rule}");

            let message = NftError::from_stderr(&stderr).to_string();

            assert_eq!(message.contains("CONFIG_NFT_SOCKET"), names_option);
        }
    }
}
