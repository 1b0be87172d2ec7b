//! The name server of an offline node. It answers that no name exists, and logs the names that were looked up.
//!
//! Without an answer, Docker 20.10 and CoreDNS would let their clients wait for a timeout.

use std::io::{self, Write};
use std::net::IpAddr;

use futures_util::future::try_join_all;
use hickory_resolver::proto::op::{Message, ResponseCode};
use tokio::net::UdpSocket;

/// Begins each line of the log.
pub const REFUSED_NAME_PREFIX: &str = "refused ";

const DNS_PORT: u16 = 53;
const MAX_QUERY_BYTES: usize = 1500;

/// Each address has its own socket, so that a response comes from the address to which the query went.
pub async fn run_name_server(addresses: &[IpAddr]) -> io::Result<()> {
    let servers = addresses.iter().map(async |address| {
        let socket = UdpSocket::bind((*address, DNS_PORT)).await?;
        serve(&socket).await
    });
    try_join_all(servers).await?;
    Ok(())
}

async fn serve(socket: &UdpSocket) -> io::Result<()> {
    let mut buffer = [0; MAX_QUERY_BYTES];
    loop {
        let (length, client) = socket.recv_from(&mut buffer).await?;
        let Ok(query) = Message::from_vec(&buffer[..length]) else {
            continue;
        };

        if let Some(name) = host_name_in(&query) {
            writeln!(io::stdout(), "{REFUSED_NAME_PREFIX}{name}")?;
        }
        if let Ok(response) = deny(query).to_vec() {
            // The client's pod may be gone by now.
            let _ = socket.send_to(&response, client).await;
        }
    }
}

/// `None` for queries that ask for no address, such as CoreDNS's check for loops.
fn host_name_in(message: &Message) -> Option<String> {
    let query = message.queries.first()?;
    let name = query.name.to_ascii();
    let is_for_address = query.query_type.is_ip_addr();
    is_for_address.then(|| name.trim_end_matches('.').to_owned())
}

fn deny(query: Message) -> Message {
    let mut response = query.into_response();
    response.metadata.response_code = ResponseCode::NXDomain;
    // With anything else, the engine would try its next server.
    response.metadata.authoritative = true;
    response.metadata.recursion_available = true;
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A query for `a.example`, with the ID 7.
    fn query_of_type(record_type: u8) -> Message {
        let header = [0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        let question = b"\x01a\x07example\0";
        let bytes = [&header[..], question, &[0, record_type, 0, 1]].concat();
        Message::from_vec(&bytes).unwrap()
    }

    #[test]
    fn each_query_is_denied_and_only_those_for_addresses_are_logged() {
        let (a, hinfo, aaaa) = (1, 13, 28);

        for (record_type, name) in [
            (a, Some("a.example")),
            (aaaa, Some("a.example")),
            (hinfo, None),
        ] {
            let query = query_of_type(record_type);
            assert_eq!(host_name_in(&query).as_deref(), name);

            let response = deny(query.clone()).to_vec().unwrap();
            assert_eq!(response[..4], [0, 7, 0x85, 0x83]);
            assert_eq!(response[4..], query.to_vec().unwrap()[4..]);
        }
    }
}
