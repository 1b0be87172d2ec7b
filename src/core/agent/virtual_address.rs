//! The endpoint `virtual-address`: one control plane with a ready API server has the cluster's address, as with keepalived.
//!
//! This runs on every node. The holder announces itself by broadcast. When the announcements end, the nodes whose API servers are ready
//! take the address, and all but the one with the lowest number give it up again. A holder is never displaced while it is ready.
//!
//! So the node image needs no keepalived.

use std::cell::Cell;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use ipnet::IpNet;
use tokio::net::UdpSocket;
use tokio::process::Command;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use super::http_client::{ApiClient, Method};

const ANNOUNCEMENT_PORT: u16 = 2130;
const ANNOUNCEMENT_INTERVAL: Duration = Duration::from_millis(250);
/// After this time without an announcement, the holder counts as gone.
const TAKEOVER_DELAY: Duration = Duration::from_secs(2);
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A ready API server counts as not ready after this many failed checks in a row.
const FAILURE_THRESHOLD: u32 = 3;
const INTERFACE: &str = "eth0";

#[derive(Clone, Copy, Debug)]
pub struct VirtualAddress {
    pub address: IpAddr,
    /// The node's own IPv4 address, in a /24.
    pub node_address: Ipv4Addr,
}

/// What a node has to do after an announcement, or after some time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    TakeAddress,
    Announce,
    ReleaseAddress,
    /// The address has moved, so the MAC address that the kernel remembers for it is wrong.
    ForgetMacAddress,
}

/// What one node knows about the holder. Nodes are numbered by the last byte of their addresses.
struct Election {
    own_number: u8,
    holder: Option<u8>,
    last_announcement: Instant,
}

impl Election {
    fn is_holder(&self) -> bool {
        self.holder == Some(self.own_number)
    }

    /// Handles a broadcast in which the node with the number `sender` announces that it holds the virtual address.
    /// Returns what this node has to do about it, if anything.
    fn on_announcement(&mut self, sender: u8, now: Instant) -> Option<Action> {
        // A node also receives its own broadcasts.
        if sender == self.own_number {
            return None;
        }
        // If two nodes hold the address, the one with the lower number keeps it.
        let was_holder = self.is_holder();
        if was_holder && self.own_number < sender {
            return None;
        }

        self.last_announcement = now;
        if self.holder == Some(sender) {
            return None;
        }

        self.holder = Some(sender);
        if was_holder {
            Some(Action::ReleaseAddress)
        } else {
            // The kernel has cached the previous holder's MAC address, and would keep sending packets there.
            Some(Action::ForgetMacAddress)
        }
    }

    /// Decides what this node has to do at a regular tick.
    ///
    /// The holder of the virtual address announces itself while its API server is ready, and releases the address
    /// otherwise. Any other node takes the address if its API server is ready and the announcements have stopped.
    fn on_tick(&mut self, is_api_server_ready: bool, now: Instant) -> Option<Action> {
        if self.is_holder() {
            if is_api_server_ready {
                return Some(Action::Announce);
            }
            self.holder = None;
            // This keeps the node from taking the address back before `TAKEOVER_DELAY` has passed.
            self.last_announcement = now;
            return Some(Action::ReleaseAddress);
        }

        let is_holder_gone = now - self.last_announcement > TAKEOVER_DELAY;
        if is_api_server_ready && is_holder_gone {
            self.holder = Some(self.own_number);
            return Some(Action::TakeAddress);
        }
        None
    }
}

/// Takes part in electing the node that holds the cluster's virtual address, until the process is ended.
///
/// # Errors
/// If it cannot use the network. systemd then starts it again.
pub async fn run_virtual_address(virtual_address: VirtualAddress) -> io::Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, ANNOUNCEMENT_PORT)).await?;
    socket.set_broadcast(true)?;
    // An earlier process may have had the address.
    virtual_address
        .perform(Action::ReleaseAddress, &socket)
        .await?;

    let is_api_server_ready = Cell::new(false);
    tokio::select! {
        () = track_readiness_forever(&is_api_server_ready) => Ok(()),
        result = virtual_address.run_election(&socket, &is_api_server_ready) => result,
    }
}

/// Polls this node's API server, and keeps `is_api_server_ready` up to date. A worker has no API server, so there it
/// stays false.
async fn track_readiness_forever(is_api_server_ready: &Cell<bool>) {
    let mut failures_in_a_row: u32 = 0;
    loop {
        if passes_readiness_check().await {
            failures_in_a_row = 0;
            is_api_server_ready.set(true);
        } else {
            failures_in_a_row = failures_in_a_row.saturating_add(1);
        }

        if failures_in_a_row >= FAILURE_THRESHOLD {
            is_api_server_ready.set(false);
        }
        sleep(HEALTH_CHECK_INTERVAL).await;
    }
}

async fn passes_readiness_check() -> bool {
    let response = ApiClient::LOCAL_ADMIN.request(Method::Get, "/readyz").await;
    response.is_ok_and(|response| response.status == 200)
}

impl VirtualAddress {
    /// Returns this node's number in the election, which is the last byte of its address.
    fn own_number(self) -> u8 {
        self.node_address.octets()[3]
    }

    /// Reacts to the announcements of other nodes and to a regular tick, and takes, announces or releases the virtual
    /// address as the election demands. Only returns after an error.
    async fn run_election(
        self,
        socket: &UdpSocket,
        is_api_server_ready: &Cell<bool>,
    ) -> io::Result<()> {
        let mut election = Election {
            own_number: self.own_number(),
            holder: None,
            last_announcement: Instant::now(),
        };
        let mut ticks = interval(ANNOUNCEMENT_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        // An announcement is a single byte: the number of its sender.
        let mut announcement = [0];
        loop {
            let action = tokio::select! {
                // Queued announcements are read first. After a pause of this process, a tick would otherwise conclude
                // that the holder has gone silent, and take the address from it.
                biased;
                received = socket.recv(&mut announcement) => {
                    received?;
                    let [sender] = announcement;
                    election.on_announcement(sender, Instant::now())
                }
                _ = ticks.tick() => election.on_tick(is_api_server_ready.get(), Instant::now()),
            };
            if let Some(action) = action {
                self.perform(action, socket).await?;
            }
        }
    }

    /// Carries out a step in passing the virtual address between nodes, by changing this node's network interface or by
    /// sending a broadcast on `socket`.
    async fn perform(self, action: Action, socket: &UdpSocket) -> io::Result<()> {
        match action {
            Action::TakeAddress => self.add_to_interface().await,
            Action::Announce => {
                // The packet is the number that identifies this node. An error is ignored, because a network fault may
                // drop the packet on purpose.
                let _ = socket
                    .send_to(&[self.own_number()], self.broadcast_address())
                    .await;
                Ok(())
            }
            Action::ReleaseAddress => {
                self.remove_from_interface().await?;
                self.forget_mac_address().await
            }
            Action::ForgetMacAddress => self.forget_mac_address().await,
        }
    }

    /// Gives the node's network interface the virtual address.
    async fn add_to_interface(self) -> io::Result<()> {
        // The prefix covers only this one address: /32 or /128.
        let address_with_prefix = IpNet::from(self.address).to_string();
        // With a preferred lifetime of 0, the node never uses this address as the source of its own connections.
        let mut args = vec![
            "address",
            "replace",
            &address_with_prefix,
            "preferred_lft",
            "0",
        ];
        if self.address.is_ipv6() {
            // This skips duplicate address detection, during which the address could not be used.
            args.push("nodad");
        }
        run_ip_on_interface(&args).await
    }

    async fn remove_from_interface(self) -> io::Result<()> {
        let address_with_prefix = IpNet::from(self.address).to_string();
        run_ip_on_interface(&["address", "flush", "to", &address_with_prefix]).await
    }

    /// Makes the kernel forget at which MAC address it has last seen the virtual address.
    async fn forget_mac_address(self) -> io::Result<()> {
        run_ip_on_interface(&["neighbour", "flush", "to", &self.address.to_string()]).await
    }

    /// Where announcements are sent: to all nodes in this node's /24.
    fn broadcast_address(self) -> SocketAddrV4 {
        let [a, b, c, _] = self.node_address.octets();
        SocketAddrV4::new(Ipv4Addr::new(a, b, c, u8::MAX), ANNOUNCEMENT_PORT)
    }
}

/// Runs `ip` for the node's first interface.
async fn run_ip_on_interface(args: &[&str]) -> io::Result<()> {
    let status = Command::new("ip")
        .args(args)
        .args(["dev", INTERFACE])
        .status()
        .await?;
    if !status.success() {
        return Err(io::Error::other(format!("ip {}: {status}", args.join(" "))));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LATER: Duration = Duration::from_secs(3);

    fn election_of_node_12(start: Instant) -> Election {
        Election {
            own_number: 12,
            holder: None,
            last_announcement: start,
        }
    }

    #[test]
    fn only_a_ready_node_takes_over_and_only_after_the_holder_is_silent() {
        let start = Instant::now();
        let mut election = election_of_node_12(start);

        assert_eq!(
            election.on_announcement(13, start),
            Some(Action::ForgetMacAddress)
        );
        assert_eq!(election.on_announcement(13, start), None);
        assert_eq!(election.on_tick(true, start + TAKEOVER_DELAY), None);
        assert_eq!(election.on_tick(false, start + LATER), None);
        assert_eq!(
            election.on_tick(true, start + LATER),
            Some(Action::TakeAddress)
        );
        assert_eq!(
            election.on_tick(true, start + LATER),
            Some(Action::Announce)
        );
        assert_eq!(
            election.on_tick(false, start + LATER),
            Some(Action::ReleaseAddress)
        );
    }

    #[test]
    fn of_two_holders_the_one_with_the_lower_number_stays() {
        let start = Instant::now();
        let mut election = election_of_node_12(start);
        election.on_tick(true, start + LATER);

        assert_eq!(election.on_announcement(12, start + LATER), None);
        assert_eq!(election.on_announcement(13, start + LATER), None);
        assert_eq!(
            election.on_announcement(11, start + LATER),
            Some(Action::ReleaseAddress)
        );
        assert_eq!(election.on_tick(true, start + LATER), None);
    }
}
