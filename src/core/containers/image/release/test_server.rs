//! An HTTP server for tests, with scripted responses.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use joinder_system::lock;

/// Responses by path. Each is used once, except that the last one repeats.
type Script = Vec<(&'static str, Vec<String>)>;
type RequestCounts = Arc<Mutex<BTreeMap<String, usize>>>;

pub(super) struct TestServer {
    address: String,
    request_counts: RequestCounts,
    _task: JoinSet<()>,
}

impl TestServer {
    pub(super) async fn start(script: Script) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let request_counts = RequestCounts::default();

        let mut task = JoinSet::new();
        task.spawn(serve(listener, script, request_counts.clone()));
        Self {
            address,
            request_counts,
            _task: task,
        }
    }

    pub(super) fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    pub(super) fn request_count(&self, path: &str) -> usize {
        lock(&self.request_counts).get(path).copied().unwrap_or(0)
    }
}

/// Answers one request on each connection.
async fn serve(listener: TcpListener, script: Script, request_counts: RequestCounts) {
    while let Ok((mut stream, _)) = listener.accept().await {
        let path = read_request_path(&mut stream).await;
        let earlier_requests = count_request(&request_counts, &path);
        let response =
            scripted_response(&script, &path, earlier_requests).unwrap_or_else(|| status(404));
        let _ = stream.write_all(response.as_bytes()).await;
    }
}

async fn read_request_path(stream: &mut TcpStream) -> String {
    let mut buffer = vec![0; 4096];
    let length = stream.read(&mut buffer).await.unwrap_or(0);
    let request = String::from_utf8_lossy(&buffer[..length]);
    request.split(' ').nth(1).unwrap_or_default().to_owned()
}

/// Adds a request to the count of its path, and returns the number of earlier requests for that path.
fn count_request(request_counts: &RequestCounts, path: &str) -> usize {
    let mut counts = lock(request_counts);
    let count = counts.entry(path.to_owned()).or_default();
    *count += 1;
    *count - 1
}

fn scripted_response(script: &Script, path: &str, index: usize) -> Option<String> {
    let (_, responses) = script.iter().find(|(known, _)| *known == path)?;
    responses.get(index).or(responses.last()).cloned()
}

pub(super) fn ok(body: &str) -> String {
    format!(
        "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

/// Announces 100 bytes, but ends after `body`.
pub(super) fn truncated(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\n{body}")
}

pub(super) fn redirect(path: &str) -> String {
    format!("HTTP/1.1 302 there\r\nlocation: {path}\r\ncontent-length: 0\r\n\r\n")
}

pub(super) fn status(code: u16) -> String {
    format!("HTTP/1.1 {code} no\r\ncontent-length: 0\r\n\r\n")
}
