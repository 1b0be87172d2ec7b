//! HTTP(S) GET requests: for short texts, and for files that are received in pieces. Proxies are read from the environment.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use thiserror::Error;

use crate::sys::resolve::resolve;
use crate::sys::wait::timeout;

/// Timeout for connecting and for the beginning of an answer.
const LIMIT: Duration = Duration::from_secs(10);
/// Timeout between two pieces of an answer.
const SILENCE: Duration = Duration::from_secs(30);
/// Maximum size of a text.
const MOST_BYTES: usize = 1 << 20;

/// Why a request failed.
#[derive(Debug, Error)]
pub(crate) enum HttpError {
    /// No connection to the server: its name cannot be resolved, or it refuses.
    #[error("GET {url}: {said}")]
    Unreachable { url: String, said: String },
    /// The server does not answer, or closed the connection.
    #[error("GET {url}: {said}")]
    Lost { url: String, said: String },
    /// The server reports a temporary error.
    #[error("GET {url}: status {status}")]
    Busy { url: String, status: u16 },
    /// The server does not have the file.
    #[error("GET {url}: status {status}")]
    Refused { url: String, status: u16 },
    /// The URL or the answer is invalid, or the received data could not be written.
    #[error("GET {url}: {said}")]
    Unusable { url: String, said: String },
}

impl HttpError {
    /// Whether the same request may succeed a little later.
    pub(crate) fn may_pass(&self) -> bool {
        matches!(self, Self::Lost { .. } | Self::Busy { .. })
    }
}

/// The text at a URL.
pub(crate) async fn get(url: &str) -> Result<String, HttpError> {
    let mut text = Vec::new();
    let piece = |bytes: &[u8]| {
        text.extend_from_slice(bytes);
        if text.len() > MOST_BYTES {
            Err(io::Error::other("it is too long for a text"))
        } else {
            Ok(())
        }
    };
    download(url, piece).await?;
    Ok(String::from_utf8_lossy(&text).into_owned())
}

/// Downloads a file, each piece as it arrives. If it ends too soon, the error is [`HttpError::Lost`].
pub(crate) async fn download(
    url: &str,
    mut piece: impl FnMut(&[u8]) -> io::Result<()>,
) -> Result<(), HttpError> {
    let lost = |said: String| HttpError::Lost {
        url: shown(url),
        said,
    };
    let unusable = |said: String| HttpError::Unusable {
        url: shown(url),
        said,
    };
    let failed = |error: reqwest::Error| match cause(&error) {
        said if error.is_connect() => HttpError::Unreachable {
            url: shown(url),
            said,
        },
        said if error.is_builder() || error.is_redirect() => unusable(said),
        said => lost(said),
    };
    // reqwest does not choose the only TLS provider by itself, as rustls does; a second call would only fail
    let _ = rustls::crypto::ring::default_provider().install_default();
    let builder =
        reqwest::Client::builder().user_agent(concat!("joinder/", env!("CARGO_PKG_VERSION")));
    let client = builder.dns_resolver(Resolver).build().map_err(failed)?;
    let mut answer = timeout(LIMIT, client.get(url).send())
        .await
        .map_err(|_| lost("no answer in time".into()))?
        .map_err(failed)?;
    match answer.status().as_u16() {
        200 => {}
        status @ (429 | 500..) => {
            return Err(HttpError::Busy {
                url: shown(url),
                status,
            });
        }
        status => {
            return Err(HttpError::Refused {
                url: shown(url),
                status,
            });
        }
    }
    let (length, mut came) = (answer.content_length(), 0);
    loop {
        let ended = |said: &str| {
            let of = length
                .map(|length| format!(" of {length}"))
                .unwrap_or_default();
            lost(format!("the download ended after {came}{of} bytes: {said}"))
        };
        let next = timeout(SILENCE, answer.chunk())
            .await
            .map_err(|_| ended("no more data arrived"))?;
        let Some(data) = next.map_err(|e| ended(&cause(&e)))? else {
            return Ok(());
        };
        piece(&data).map_err(|e| unusable(format!("the received data cannot be written: {e}")))?;
        came += data.len();
    }
}

/// Finds servers and proxies without glibc.
struct Resolver;

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            // the client replaces port 0 with that of the URL
            let addresses = resolve(name.as_str())
                .await?
                .into_iter()
                .map(|address| SocketAddr::new(address, 0));
            Ok(Box::new(addresses) as Addrs)
        })
    }
}

/// What is at the bottom of an error; above it are only the layers of the HTTP client.
fn cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}

/// A URL without user name and password.
pub(crate) fn shown(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else {
        return url.to_owned();
    };
    let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    format!(
        "{scheme}://{}{path}",
        host.rsplit_once('@').map_or(host, |(_, host)| host)
    )
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::task::JoinSet;

    use super::*;

    /// Serves one answer per path, each on a new connection.
    async fn served(answers: &'static [(&'static str, &'static str)]) -> (String, JoinSet<()>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let base = format!("http://{}", listener.local_addr().expect("an address"));
        let mut server = JoinSet::new();
        server.spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = vec![0; 4096];
                let n = stream.read(&mut request).await.unwrap_or(0);
                let line = String::from_utf8_lossy(&request[..n])
                    .lines()
                    .next()
                    .unwrap_or_default()
                    .to_owned();
                let path = line.split(' ').nth(1).unwrap_or_default().to_owned();
                let answer = answers
                    .iter()
                    .find(|(known, _)| *known == path)
                    .map_or("HTTP/1.1 404 no\r\ncontent-length: 0\r\n\r\n", |(_, a)| a);
                let _ = stream.write_all(answer.as_bytes()).await;
            }
        });
        (base, server)
    }

    #[tokio::test]
    async fn texts_are_read_redirects_followed_and_what_is_not_there_is_told_apart() {
        let (base, _server) = served(&[
            (
                "/ci/latest.txt",
                "HTTP/1.1 302 there\r\nlocation: /moved\r\ncontent-length: 0\r\n\r\n",
            ),
            (
                "/moved",
                "HTTP/1.1 200 OK\r\ncontent-length: 8\r\n\r\nv1.36.0\n",
            ),
            (
                "/round",
                "HTTP/1.1 302 there\r\nlocation: /round\r\ncontent-length: 0\r\n\r\n",
            ),
            ("/busy", "HTTP/1.1 503 later\r\ncontent-length: 0\r\n\r\n"),
            ("/torn", "HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\nv1"),
        ])
        .await;
        assert_eq!(
            get(&format!("{base}/ci/latest.txt")).await.expect("there"),
            "v1.36.0\n"
        );
        assert_eq!(
            get(&format!("{}/moved", base.replace("127.0.0.1", "localhost")))
                .await
                .expect("there"),
            "v1.36.0\n"
        );
        assert!(matches!(
            get(&format!("{base}/none")).await,
            Err(HttpError::Refused { status: 404, .. })
        ));
        assert!(matches!(
            get(&format!("{base}/busy")).await,
            Err(HttpError::Busy { status: 503, .. })
        ));
        assert!(matches!(
            get(&format!("{base}/round")).await,
            Err(HttpError::Unusable { .. })
        ));
        assert!(matches!(
            get(&format!("{base}/torn")).await,
            Err(HttpError::Lost { .. })
        ));
        let mut all = Vec::new();
        let mut keep = |piece: &[u8]| {
            all.extend_from_slice(piece);
            Ok(())
        };
        download(&format!("{base}/moved"), &mut keep)
            .await
            .expect("there");
        let torn = download(&format!("{base}/torn"), &mut keep)
            .await
            .expect_err("it ends too soon");
        assert!(
            torn.may_pass()
                && torn
                    .to_string()
                    .contains("the download ended after 2 of 100 bytes"),
            "{torn}"
        );
        assert_eq!(all, b"v1.36.0\nv1");
        let full = download(&format!("{base}/moved"), |_| {
            Err(io::Error::other("no room"))
        })
        .await
        .expect_err("not written");
        assert!(
            !full.may_pass() && full.to_string().contains("no room"),
            "{full}"
        );
        assert!(matches!(
            get("ftp://x/y").await,
            Err(HttpError::Unusable { .. })
        ));
        assert!(matches!(
            get("http://127.0.0.1:1/x").await,
            Err(HttpError::Unreachable { .. })
        ));
    }

    #[test]
    fn a_password_is_not_shown() {
        assert_eq!(
            shown("http://user:pw@10.0.0.1:1/ci/x@y.txt"),
            "http://10.0.0.1:1/ci/x@y.txt"
        );
        assert_eq!(shown("http://10.0.0.1/ci"), "http://10.0.0.1/ci");
    }
}
