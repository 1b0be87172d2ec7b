//! `joinder agent`: joinder inside a container. Only joinder itself calls this.

use std::ffi::{OsStr, OsString};
use std::net::{IpAddr, Ipv4Addr};

use anyhow::Context;
use clap::Args;

use joinder_agent::traffic::TrafficCommand;
use joinder_agent::{HealthCheck, VirtualAddress};
use joinder_frontend::{CommandResult, Exit, stderr, stdout};
use joinder_system::wait::set_patience_factor;
use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// Not the hard limit, which may be a billion: the agent's child processes inherit it, and some close each possible file.
const AGENT_OPEN_FILES: u64 = 65_536;

#[derive(Debug, Args)]
pub(super) struct AgentArgs {
    /// Run as PID 1 in a container without systemd
    #[arg(long)]
    idle: bool,
    /// Like `--idle`, and forward connections on this port to the API servers
    #[arg(id = "balance", long = "balance", value_name = "PORT")]
    balancer_port: Option<u16>,
    /// Only check that the API servers accept connections
    #[arg(long, requires = "balance")]
    tcp_checks: bool,
    /// Hold this address whenever it is this node's turn
    #[arg(long, value_name = "ADDRESS", requires = "node_address")]
    virtual_address: Option<IpAddr>,
    /// The node's own address
    #[arg(long, value_name = "ADDRESS", requires = "virtual_address")]
    node_address: Option<Ipv4Addr>,
    /// Answer DNS queries on these addresses, and resolve no name
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    name_server: Vec<IpAddr>,
    /// Slow down the network of this node, or undo that
    #[arg(long, value_name = "JSON", value_parser = |json: &str| serde_json::from_str::<TrafficCommand>(json))]
    traffic: Option<TrafficCommand>,
    /// Multiply time limits, as the host does
    #[arg(long)]
    patience: Option<u32>,
}

impl AgentArgs {
    fn health_check(&self) -> HealthCheck {
        if self.tcp_checks {
            HealthCheck::Tcp
        } else {
            HealthCheck::Readyz
        }
    }
}

/// Runs `joinder agent` in the role that the flags select: a load balancer, the holder of a virtual address, a name
/// server, or an idle init process. Without these flags, it serves requests that arrive on standard input.
pub(super) async fn run_agent(args: &AgentArgs) -> CommandResult {
    if let Some(command) = &args.traffic {
        return run_traffic_command(command);
    }

    // On a slow machine, all time limits are multiplied by this factor.
    set_patience_factor(args.patience);
    raise_open_file_limit();

    let result = if let Some(port) = args.balancer_port {
        joinder_agent::run_load_balancer(port, args.health_check()).await
    } else if let Some(address) = args.virtual_address
        && let Some(node_address) = args.node_address
    {
        joinder_agent::run_virtual_address(VirtualAddress {
            address,
            node_address,
        })
        .await
    } else if !args.name_server.is_empty() {
        joinder_agent::run_name_server(&args.name_server).await
    } else if args.idle {
        joinder_agent::run_init_process().await
    } else {
        joinder_agent::serve().await
    };

    result
        .context("the agent failed")
        .map_err(|error| Exit::Unexpected.because(error))?;
    Ok(Exit::Passed)
}

/// Docker 29 gives a container a soft limit of 1,024, which Go programs raise too. A proxy needs two files for each connection.
fn raise_open_file_limit() {
    if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        let wanted = hard.min(AGENT_OPEN_FILES).max(soft);
        // With the lower limit, the agent still works in all but the largest clusters.
        let _ = setrlimit(Resource::RLIMIT_NOFILE, wanted, hard);
    }
}

/// The host quotes the output in a message of its own, so an error gets no prefix.
fn run_traffic_command(command: &TrafficCommand) -> CommandResult {
    match command.run() {
        Ok(output) => stdout::print_text(&output.unwrap_or_default()),
        Err(error) => {
            stderr::print(&error.to_string());
            Ok(Exit::BadEnvironment)
        }
    }
}

pub(super) fn run_kubeadm_shim(real_kubeadm: &OsStr, args: &[OsString]) -> CommandResult {
    let code = joinder_agent::kubeadm_watch::run_shim(real_kubeadm, args)
        .with_context(|| format!("cannot run {}", real_kubeadm.display()))
        .map_err(|error| Exit::Unexpected.because(error))?;
    Ok(Exit::Remote(code))
}
