//! Connections of probes. They go past the proxy that watches kubeadm, which would take them for kubeadm's.

use std::fmt::Display;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use socket2::SockRef;
use tokio::net::{TcpSocket, TcpStream};

use super::InspectError;
use crate::proxy::BYPASS_MARK;
use joinder_system::wait::timeout;

/// Timeout of one attempt to connect and get an answer.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// For [`connect_directly`]: the kernel chooses the address from which the connection comes.
pub(super) const ANY_SOURCE: Option<Ipv4Addr> = None;

/// Connects to `target`, bypassing joinder's proxy between kubeadm and etcd. If `source` is given and `target` is an IPv4 address,
/// the connection comes from that address.
pub(super) async fn connect_directly(
    target: SocketAddr,
    source: Option<Ipv4Addr>,
) -> io::Result<TcpStream> {
    let socket = match target {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };

    exempt_from_proxy(&socket)?;
    if let Some(source) = source
        && target.is_ipv4()
    {
        let any_port = 0;
        socket.bind((source, any_port).into())?;
    }

    let stream = socket.connect(target).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Marks a socket so that the rule that redirects to the proxy skips it.
fn exempt_from_proxy(socket: &TcpSocket) -> io::Result<()> {
    match SockRef::from(socket).set_mark(BYPASS_MARK) {
        // A process that may not set marks cannot have installed that rule either.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        result => result,
    }
}

/// Awaits a probe, and fails with an error that names `target` if it takes longer than [`PROBE_TIMEOUT`].
pub(super) async fn with_probe_timeout<T>(
    target: impl Display,
    probe: impl Future<Output = Result<T, InspectError>>,
) -> Result<T, InspectError> {
    match timeout(PROBE_TIMEOUT, probe).await {
        Ok(result) => result,
        Err(_elapsed) => Err(InspectError::ProbeTimeout {
            target: target.to_string(),
        }),
    }
}
