//! Finds the addresses of a host name, from `/etc/hosts` and the name servers in `/etc/resolv.conf`.
//!
//! glibc's resolver loads the modules that `/etc/nsswitch.conf` names, and some of them crash a statically linked program.

use std::net::{IpAddr, Ipv4Addr};

use hickory_resolver::config::{
    LookupIpStrategy, NameServerConfig, ResolveHosts, ResolverConfig, ResolverOpts,
};
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::op::Query;
use hickory_resolver::proto::rr::{Name, RecordType};
use hickory_resolver::{Hosts, TokioResolver, system_conf};
use thiserror::Error;

const RESOLV_CONF: &str = "/etc/resolv.conf";

/// A name has no address. The resolver's own error is no source, because it prints whole queries.
#[derive(Debug, Error)]
#[error("failed to lookup address information for {host}: {reason}")]
pub struct ResolveError {
    host: String,
    reason: String,
}

impl ResolveError {
    fn new(host: &str, error: &NetError) -> Self {
        let reason = if error.is_no_records_found() {
            "no such host".to_owned()
        } else {
            error.to_string()
        };
        Self {
            host: host.to_owned(),
            reason,
        }
    }
}

/// Finds the addresses of a host, IPv4 first.
pub async fn resolve(host: &str) -> Result<Vec<IpAddr>, ResolveError> {
    Sources::from_system().resolve(host).await
}

/// Finds the addresses of a host by asking only this name server.
pub async fn resolve_at(server: IpAddr, host: &str) -> Result<Vec<IpAddr>, ResolveError> {
    let sources = Sources {
        hosts: Hosts::default(),
        servers: single_name_server(server),
        options: ResolverOpts::default(),
    };
    sources.resolve(host).await
}

fn single_name_server(address: IpAddr) -> ResolverConfig {
    let domain = None;
    let search_domains = Vec::new();
    let server = NameServerConfig::udp_and_tcp(address);
    ResolverConfig::from_parts(domain, search_domains, vec![server])
}

/// If the text names no server, the one on this machine is asked, as glibc does.
fn parse_resolv_conf(text: &str) -> (ResolverConfig, ResolverOpts) {
    let lines: Vec<String> = text.lines().map(without_invalid_domains).collect();
    system_conf::parse_resolv_conf(lines.join("\n")).unwrap_or_else(|_| {
        let servers = single_name_server(Ipv4Addr::LOCALHOST.into());
        (servers, ResolverOpts::default())
    })
}

/// Routers hand out search domains such as `-`, for which hickory would reject the whole file.
fn without_invalid_domains(line: &str) -> String {
    let mut words = line.split_whitespace();
    let Some(keyword @ ("search" | "domain")) = words.next() else {
        return line.to_owned();
    };
    let domains: Vec<&str> = words
        .filter(|domain| Name::from_str_relaxed(domain).is_ok())
        .collect();
    format!("{keyword} {}", domains.join(" "))
}

/// Where names are looked up.
struct Sources {
    hosts: Hosts,
    servers: ResolverConfig,
    options: ResolverOpts,
}

impl Sources {
    /// Reads `/etc/resolv.conf` and `/etc/hosts`.
    fn from_system() -> Self {
        let contents = std::fs::read(RESOLV_CONF).unwrap_or_default();
        let (servers, options) = parse_resolv_conf(&String::from_utf8_lossy(&contents));

        Self {
            hosts: Hosts::from_system().unwrap_or_default(),
            servers,
            options,
        }
    }

    /// Finds the addresses of a host, which may itself be an IP address. The hosts file comes before the name servers.
    async fn resolve(self, host: &str) -> Result<Vec<IpAddr>, ResolveError> {
        if let Ok(address) = host.parse() {
            return Ok(vec![address]);
        }

        // The resolver (hickory) can read the hosts file too, but it would first ask the servers about each search domain.
        let listed = self.find_in_hosts(host);
        if !listed.is_empty() {
            return Ok(listed);
        }

        self.query_name_servers(host)
            .await
            .map_err(|error| ResolveError::new(host, &error))
    }

    /// The addresses that the hosts file lists for a name, IPv4 first.
    fn find_in_hosts(&self, host: &str) -> Vec<IpAddr> {
        let Ok(name) = Name::from_str_relaxed(host) else {
            return Vec::new();
        };

        let mut addresses = Vec::new();
        for record_type in [RecordType::A, RecordType::AAAA] {
            let query = Query::query(name.clone(), record_type);
            if let Some(lookup) = self.hosts.lookup_static_host(&query) {
                let records = lookup.answers().iter();
                addresses.extend(records.filter_map(|record| record.data.ip_addr()));
            }
        }
        addresses
    }

    /// Asks only the name servers for the addresses of a host, and returns them with IPv4 first.
    async fn query_name_servers(mut self, host: &str) -> Result<Vec<IpAddr>, NetError> {
        self.options.use_hosts_file = ResolveHosts::Never;
        self.options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
        let builder =
            TokioResolver::builder_with_config(self.servers, TokioRuntimeProvider::default());
        let resolver = builder.with_options(self.options).build()?;

        // The relaxed parser accepts underscores, which names of containers may have.
        let name = Name::from_str_relaxed(host)?;
        let mut addresses: Vec<IpAddr> = resolver.lookup_ip(name).await?.iter().collect();
        addresses.sort_by_key(IpAddr::is_ipv6);
        Ok(addresses)
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::UdpSocket;
    use tokio::task::JoinSet;

    use super::*;

    const HOSTS: &str =
        "192.0.2.1 listed.corp.test listed # a comment\n2001:db8::1 both\n192.0.2.2 both\n";
    const HEADER_LENGTH: usize = 12;

    /// Builds the reply to a DNS query (RFC 1035, 4.1): each name in `corp.test` has the address 192.0.2.53, and no other name
    /// exists.
    fn answer_query(query: &[u8]) -> Vec<u8> {
        const TYPE_A: u8 = 1;
        const NO_ERROR: [u8; 2] = [0x81, 0x80];
        const NO_SUCH_NAME: [u8; 2] = [0x81, 0x83];
        /// A pointer to the name in the question, type A, class IN, a TTL of 60 s, and four bytes of address.
        const ADDRESS_RECORD: [u8; 16] = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 192, 0, 2, 53];

        // The question is a name that ends with a zero byte, and two bytes each for type and class.
        let name_length = query[HEADER_LENGTH..]
            .iter()
            .position(|byte| *byte == 0)
            .expect("a name");
        let name_end = HEADER_LENGTH + name_length;
        let question = &query[HEADER_LENGTH..name_end + 5];
        let name_exists = query[..name_end].ends_with(b"\x04corp\x04test");
        let has_answer = name_exists && query[name_end + 2] == TYPE_A;

        let id = &query[..2];
        let flags = if name_exists { NO_ERROR } else { NO_SUCH_NAME };
        // The numbers of questions, answers, name servers and additional records.
        let counts = [0, 1, 0, u8::from(has_answer), 0, 0, 0, 0];

        let mut reply = [id, &flags, &counts, question].concat();
        if has_answer {
            reply.extend(ADDRESS_RECORD);
        }
        reply
    }

    /// Resolves a host with [`HOSTS`] and a name server in this process. Returns the addresses or the error as text.
    async fn resolve_with_test_server(host: &str) -> String {
        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a port");
        let mut server = NameServerConfig::udp(Ipv4Addr::LOCALHOST.into());
        server.connections[0].port = socket.local_addr().expect("an address").port();
        let mut serving = JoinSet::new();
        serving.spawn(async move {
            let mut query = [0; 512];
            while let Ok((length, client)) = socket.recv_from(&mut query).await {
                socket
                    .send_to(&answer_query(&query[..length]), client)
                    .await
                    .expect("sent");
            }
        });

        let mut hosts = Hosts::default();
        hosts.read_hosts_conf(HOSTS.as_bytes()).expect("valid");
        let servers = ResolverConfig::from_parts(
            None,
            vec!["corp.test".parse().expect("a name")],
            vec![server],
        );

        let sources = Sources {
            hosts,
            servers,
            options: ResolverOpts::default(),
        };
        match sources.resolve(host).await {
            Ok(addresses) => format!("{addresses:?}"),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn an_invalid_search_domain_costs_neither_the_server_nor_the_other_domains() {
        for (line, valid_count) in [
            ("search -", 0),
            ("search\thome\\032net corp.test", 1),
            ("domain a..b", 0),
        ] {
            let (config, _) = parse_resolv_conf(&format!("{line}\nnameserver 192.0.2.53\n"));

            assert_eq!(config.name_servers()[0].ip.to_string(), "192.0.2.53");
            assert_eq!(config.search().len(), valid_count, "{line}");
        }
    }

    #[tokio::test]
    async fn the_hosts_file_comes_before_name_servers_and_search_domains() {
        for (host, expected) in [
            ("192.0.2.9", "[192.0.2.9]"),
            ("listed", "[192.0.2.1]"),
            ("Listed.corp.test", "[192.0.2.1]"),
            ("both", "[192.0.2.2, 2001:db8::1]"),
            ("localhost", "[127.0.0.1, ::1]"),
            ("mirror.corp.test", "[192.0.2.53]"),
            ("proxy", "[192.0.2.53]"),
            ("my_proxy", "[192.0.2.53]"),
            (
                "none.test.",
                "failed to lookup address information for none.test.: no such host",
            ),
        ] {
            assert_eq!(resolve_with_test_server(host).await, expected, "{host}");
        }
    }
}
