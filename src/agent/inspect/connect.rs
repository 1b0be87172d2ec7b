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

/// Connects to `to`, from this address of the node if one is given and `to` has an IPv4 address.
pub(super) async fn connect(to: SocketAddr, from: Option<Ipv4Addr>) -> io::Result<TcpStream> {
    let socket = if to.is_ipv4() {
        TcpSocket::new_v4()
    } else {
        TcpSocket::new_v6()
    }?;
    // without the right to set marks, there is no proxy either
    SockRef::from(&socket).set_mark(BYPASS_MARK).or_else(|e| {
        if e.kind() == io::ErrorKind::PermissionDenied {
            Ok(())
        } else {
            Err(e)
        }
    })?;
    if let Some(from) = from.filter(|_| to.is_ipv4()) {
        socket.bind((from, 0).into())?;
    }

    let stream = socket.connect(to).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Ends a probe of `target` that gets no answer.
pub(super) async fn in_time<T>(
    target: impl Display,
    probe: impl Future<Output = Result<T, InspectError>>,
) -> Result<T, InspectError> {
    timeout(PROBE_TIMEOUT, probe)
        .await
        .map_err(|_| InspectError::NoAnswer(format!("{target} did not answer in time")))?
}
