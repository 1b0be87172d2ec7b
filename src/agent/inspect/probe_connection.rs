//! Connections of probes. They go past the proxy that watches kubeadm, which would take them for kubeadm's.

use std::fmt::Display;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use socket2::SockRef;
use tokio::net::{TcpSocket, TcpStream};

use super::InspectError;
use crate::agent::proxy::BYPASS_MARK;
use crate::sys::wait::timeout;

/// Timeout of one attempt to connect and get an answer.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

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

    // The rule that redirects to the proxy skips sockets with this mark. A missing permission is no error, because a process
    // that may not set marks cannot have installed that rule either.
    if let Err(error) = SockRef::from(&socket).set_mark(BYPASS_MARK)
        && error.kind() != io::ErrorKind::PermissionDenied
    {
        return Err(error);
    }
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

/// Awaits a probe, and fails with an error that names `target` if it takes longer than [`PROBE_TIMEOUT`].
pub(super) async fn with_probe_timeout<T>(
    target: impl Display,
    probe: impl Future<Output = Result<T, InspectError>>,
) -> Result<T, InspectError> {
    timeout(PROBE_TIMEOUT, probe)
        .await
        .map_err(|_| InspectError::ProbeTimeout {
            target: target.to_string(),
        })?
}
