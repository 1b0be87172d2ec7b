//! Sends one request: to an API server with the credentials of a kubeconfig file, or over plain HTTP.

use std::error::Error;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::tls;
use crate::sys::wait::{extended, timeout};

/// The kubeconfig of a control plane's administrator.
pub(super) const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
/// A starting API server may accept a connection and never answer; the next request will find it ready.
const LIMIT: Duration = Duration::from_secs(3);

/// Why there is no answer.
#[derive(Debug)]
pub(super) struct Unanswered {
    /// Was the request sent, or a part of it?
    pub(super) sent: bool,
    /// The reason.
    pub(super) why: String,
}

/// Status and body of `GET path`.
pub(super) async fn get(
    kubeconfig: &str,
    server: Option<&str>,
    path: &str,
) -> Result<(u16, String), String> {
    ask(kubeconfig, server, path, None)
        .await
        .map_err(|unanswered| unanswered.why)
}

/// Status and body of the answer. `apply`: JSON for a server-side apply, which creates the object if it does not exist; default: read
/// the object or list at this path.
pub(super) async fn ask(
    kubeconfig: &str,
    server: Option<&str>,
    path: &str,
    apply: Option<String>,
) -> Result<(u16, String), Unanswered> {
    let not_sent = |why: String| Unanswered { sent: false, why };
    let (own, tls) = kept_access(kubeconfig).map_err(|e| not_sent(format!("{kubeconfig}: {e}")))?;
    let server = server
        .unwrap_or(&own)
        .trim_start_matches("https://")
        .trim_end_matches('/');
    let end = Instant::now() + extended(LIMIT);
    let late = || format!("{server}{path}: no answer in time");
    let stream = timeout_at(end, connect(tls, server)).await;
    let stream = stream
        .map_err(|_| late())
        .and_then(|made| made.map_err(|e| format!("{server}{path}: {e}")))
        .map_err(not_sent)?;
    let answer = timeout_at(end, exchange(stream, server, path, apply)).await;
    answer
        .map_err(|_| late())
        .and_then(|answer| answer)
        .map_err(|why| Unanswered { sent: true, why })
}

async fn connect(tls: Arc<ClientConfig>, server: &str) -> std::io::Result<TlsStream<TcpStream>> {
    let host = server
        .rsplit_once(':')
        .map_or(server, |(host, _)| host)
        .trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(std::io::Error::other)?;
    TlsConnector::from(tls)
        .connect(name, TcpStream::connect(server).await?)
        .await
}

/// Status and body of `GET path` over plain HTTP.
pub(super) async fn plain(server: &str, path: &str) -> Result<(u16, String), String> {
    let told = |e: &dyn std::fmt::Display| format!("{server}{path}: {e}");
    let ask = async {
        let tcp = TcpStream::connect(server).await.map_err(|e| told(&e))?;
        exchange(tcp, server, path, None).await
    };
    timeout(LIMIT, ask)
        .await
        .map_err(|_| told(&"no answer in time"))?
}

pub(super) async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    server: &str,
    path: &str,
    apply: Option<String>,
) -> Result<(u16, String), String> {
    let told = |e: hyper::Error| format!("{server}{path}: {e}");
    let request = match &apply {
        Some(_) => Request::patch(path).header("content-type", "application/apply-patch+yaml"),
        None => Request::get(path),
    };
    let request = request
        .header("host", server)
        .body(Full::<Bytes>::from(apply.unwrap_or_default()))
        .map_err(|e| e.to_string())?;
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
        .await
        .map_err(told)?;
    let mut driver = JoinSet::new();
    driver.spawn(connection);
    let answer = sender.send_request(request).await.map_err(told)?;
    let status = answer.status().as_u16();
    let body = answer.into_body().collect().await.map_err(told)?.to_bytes();
    Ok((status, String::from_utf8_lossy(&body).into_owned()))
}

/// Server and credentials in a kubeconfig file.
type Access = (String, Arc<ClientConfig>);

/// The administrator's, with the time of the file's last change. They are kept because a client that is known to the API server can resume
/// its TLS session, which spares both sides most of the work.
static ADMIN: Mutex<Option<(SystemTime, Access)>> = Mutex::new(None);

/// The TLS settings of the administrator: it trusts the cluster's CA.
pub(super) fn admin_tls() -> Result<Arc<ClientConfig>, Box<dyn Error>> {
    Ok(kept_access(ADMIN_CONF)?.1)
}

fn kept_access(kubeconfig: &str) -> Result<Access, Box<dyn Error>> {
    if kubeconfig != ADMIN_CONF {
        return access(kubeconfig);
    }
    let changed = std::fs::metadata(kubeconfig)?.modified()?;
    let mut kept = ADMIN.lock().map_err(|e| e.to_string())?;
    if let Some((at, access)) = &*kept
        && *at == changed
    {
        return Ok(access.clone());
    }
    let new = access(kubeconfig)?;
    *kept = Some((changed, new.clone()));
    Ok(new)
}

/// Server and credentials of the first cluster and the first user, which is all that kubeadm's files have.
fn access(kubeconfig: &str) -> Result<Access, Box<dyn Error>> {
    let file: Value = serde_saphyr::from_str(&std::fs::read_to_string(kubeconfig)?)?;
    let (cluster, user) = (&file["clusters"][0]["cluster"], &file["users"][0]["user"]);
    // the kubelet's own kubeconfig refers to files, since its certificate is renewed
    let pem =
        |of: &Value, what: &str| match (of[format!("{what}-data")].as_str(), of[what].as_str()) {
            (Some(data), _) => STANDARD.decode(data).map_err(|e| format!("{what}: {e}")),
            (None, Some(file)) => std::fs::read(file).map_err(|e| format!("{what}: {file}: {e}")),
            (None, None) => Err(format!("no {what}")),
        };
    let ca = pem(cluster, "certificate-authority")?;
    let tls = tls::client(
        &ca,
        &pem(user, "client-certificate")?,
        &pem(user, "client-key")?,
    )?;
    Ok((
        cluster["server"].as_str().ok_or("no server")?.to_owned(),
        Arc::new(tls),
    ))
}
