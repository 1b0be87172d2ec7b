//! The parts of gRPC that the proxy reads and writes: the method, and the status.

use http::{HeaderMap, HeaderValue, Request, Response};

pub(crate) struct GrpcStatus {
    /// `None` if it is missing or invalid.
    pub(crate) code: Option<u32>,
    pub(crate) message: String,
}

impl GrpcStatus {
    pub(crate) const OK: u32 = 0;
    pub(super) const UNAVAILABLE: u32 = 14;

    /// Reads the gRPC status from the trailers of a response, or from the headers of a response without a body.
    pub(crate) fn from_headers(headers: &HeaderMap) -> Self {
        Self {
            code: header_text(headers, "grpc-status").parse().ok(),
            message: percent_decode(header_text(headers, "grpc-message")),
        }
    }
}

/// Returns the name of a request's gRPC method, such as `MemberAdd` for the path `/etcdserverpb.Cluster/MemberAdd`.
pub(super) fn method_name<Body>(request: &Request<Body>) -> String {
    let last_segment = request.uri().path().rsplit('/').next();
    last_segment.unwrap_or_default().to_owned()
}

/// A response that has only a status.
pub(super) fn status_response(code: u32, message: &str) -> Response<()> {
    let mut response = Response::new(());
    let headers = response.headers_mut();
    headers.insert("content-type", HeaderValue::from_static("application/grpc"));
    headers.insert("grpc-status", HeaderValue::from(code));
    if let Ok(message) = HeaderValue::from_str(message) {
        headers.insert("grpc-message", message);
    }
    response
}

/// Returns the value of a header, or an empty string if the header is missing or is not ASCII.
fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

/// Decodes escapes such as `%0A` in a gRPC message or a URL path. A `%` that is not followed by two hexadecimal digits
/// is kept as it is.
pub(super) fn percent_decode(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut rest = text;
    while let Some((before, after_percent)) = rest.split_once('%') {
        bytes.extend(before.as_bytes());
        if let Some((byte, after_escape)) = split_hex_byte(after_percent) {
            bytes.push(byte);
            rest = after_escape;
        } else {
            bytes.push(b'%');
            rest = after_percent;
        }
    }
    bytes.extend(rest.as_bytes());
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Splits `0Atext` into the byte `0x0a` and `text`.
fn split_hex_byte(text: &str) -> Option<(u8, &str)> {
    let (digits, rest) = text.split_at_checked(2)?;
    let byte = u8::from_str_radix(digits, 16).ok()?;
    Some((byte, rest))
}
