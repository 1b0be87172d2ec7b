//! Names a request to the API server as RBAC does: by verb, resource and name.

use http::{Method, Uri};
use serde_json::Value;

use super::grpc::percent_decode;
use crate::event::ApiRequest;

/// An object in Kubernetes' protobuf encoding begins with these bytes.
const PROTOBUF_MAGIC: &[u8] = b"k8s\0";
/// The fields that lead to an object's name: `raw` of the envelope, `metadata`, and `name`.
const PROTOBUF_PATH_TO_NAME: [u64; 3] = [2, 1, 1];
/// The wire type of strings and nested messages.
const LENGTH_DELIMITED: u64 = 2;

/// `body` is only needed for `create`, whose URL has no name.
pub(super) fn name_request(method: &Method, uri: &Uri, body: &[u8]) -> ApiRequest {
    let path = percent_decode(uri.path());
    let segments: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    let Some((resource, rest)) = resource_segments(&segments).split_first() else {
        return ApiRequest {
            verb: method.as_str().to_lowercase(),
            resource: path.clone(),
            name: None,
        };
    };

    let is_collection = rest.is_empty();
    let verb = match *method {
        Method::GET if is_watch(uri) => "watch",
        Method::GET if is_collection => "list",
        Method::POST => "create",
        Method::PUT => "update",
        Method::PATCH => "patch",
        Method::DELETE if is_collection => "deletecollection",
        Method::DELETE => "delete",
        _ => "get",
    };
    let name = if is_collection {
        find_object_name(body)
    } else {
        Some(rest.join("/"))
    };

    ApiRequest {
        verb: verb.to_owned(),
        resource: (*resource).to_owned(),
        name,
    }
}

/// What follows group, version and namespace in a path. Empty if the path leads to no resource.
fn resource_segments<'a>(path: &'a [&'a str]) -> &'a [&'a str] {
    let (["api", _, versioned @ ..] | ["apis", _, _, versioned @ ..]) = path else {
        return &[];
    };
    match versioned {
        ["namespaces", _, namespaced @ ..] if !namespaced.is_empty() => namespaced,
        _ => versioned,
    }
}

fn is_watch(uri: &Uri) -> bool {
    let mut parameters = uri.query().unwrap_or_default().split('&');
    parameters.any(|parameter| matches!(parameter, "watch=true" | "watch=1"))
}

/// `metadata.name` of an object in protobuf or JSON. Returns `None` if the API server is to generate the name.
fn find_object_name(body: &[u8]) -> Option<String> {
    let name = if let Some(envelope) = body.strip_prefix(PROTOBUF_MAGIC) {
        let bytes = PROTOBUF_PATH_TO_NAME
            .into_iter()
            .try_fold(envelope, find_protobuf_field)?;
        String::from_utf8_lossy(bytes).into_owned()
    } else {
        let object: Value = serde_json::from_slice(body).ok()?;
        object["metadata"]["name"].as_str()?.to_owned()
    };
    (!name.is_empty()).then_some(name)
}

/// The content of a field. Only strings and messages come before the fields that are needed here.
fn find_protobuf_field(mut message: &[u8], number: u64) -> Option<&[u8]> {
    loop {
        let tag = take_varint(&mut message)?;
        if tag & 0b111 != LENGTH_DELIMITED {
            return None;
        }

        let length = usize::try_from(take_varint(&mut message)?).ok()?;
        let content = message.split_off(..length)?;
        if tag >> 3 == number {
            return Some(content);
        }
    }
}

/// Each byte has seven bits of the number, the lowest first, and its highest bit says that another byte follows.
fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = *bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(request_line: &str, body: &[u8]) -> String {
        let (method, uri) = request_line.split_once(' ').expect("two words");
        let method = method.parse().expect("a method");
        name_request(&method, &uri.parse().expect("a URI"), body).to_string()
    }

    #[test]
    fn requests_are_named_as_in_rbac() {
        for (request_line, expected) in [
            (
                "GET /api/v1/namespaces/kube-system/configmaps/kubeadm-config?timeout=10s",
                "get configmaps/kubeadm-config",
            ),
            ("GET /api/v1/namespaces/kube-system/pods", "list pods"),
            ("GET /api/v1/pods?watch=true", "watch pods"),
            ("GET /api/v1/namespaces/default", "get namespaces/default"),
            ("PATCH /api/v1/nodes/cp2/status", "patch nodes/cp2/status"),
            ("PUT /apis/rbac/v1/roles/a%3Ab", "update roles/a:b"),
            ("DELETE /apis/batch/v1/namespaces/a/jobs/b", "delete jobs/b"),
            ("GET /healthz?timeout=10s", "get /healthz"),
            ("GET /apis/apps/v1", "get /apis/apps/v1"),
        ] {
            assert_eq!(name(request_line, b""), expected);
        }
    }

    #[test]
    fn a_created_object_has_its_name_in_the_body() {
        const CREATE: &str = "POST /api/v1/namespaces/kube-system/secrets";
        let protobuf = b"k8s\0\x0a\x04\x0a\x02v1\x12\x07\x0a\x05\x0a\x03key";

        assert_eq!(name(CREATE, protobuf), "create secrets/key");
        let json = br#"{"metadata": {"name": "key"}}"#;
        assert_eq!(name(CREATE, json), "create secrets/key");
        for length in 0..protobuf.len() {
            assert_eq!(name(CREATE, &protobuf[..length]), "create secrets");
        }
    }
}
