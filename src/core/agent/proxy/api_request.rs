//! Names a request to the API server as RBAC does: by verb, resource and name.

use http::{Method, Uri};
use serde_json::Value;

use super::grpc::percent_decode;
use joinder_model::event::ApiRequest;

/// An object in Kubernetes' protobuf encoding begins with these bytes.
const PROTOBUF_MAGIC: &[u8] = b"k8s\0";
/// The numbers of the nested fields that lead to an object's name: `raw` of the envelope, `metadata`, and `name`.
const RAW_OBJECT_FIELD: u64 = 2;
const METADATA_FIELD: u64 = 1;
const NAME_FIELD: u64 = 1;
/// The wire type of strings and nested messages.
const LENGTH_DELIMITED: u64 = 2;

/// Describes an HTTP request to the API server as RBAC does, by verb, resource and name: `GET /api/v1/nodes/cp2` gives
/// `get`, `nodes` and `cp2`.
///
/// `body` is only needed for `create`, whose URL does not contain the name.
pub(super) fn describe_request(method: &Method, uri: &Uri, body: &[u8]) -> ApiRequest {
    let path = percent_decode(uri.path());
    let segments: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    let Some((resource, name_segments)) = resource_segments(&segments).split_first() else {
        // A path such as `/healthz` is not a resource, and is described by its HTTP method and the path itself.
        return ApiRequest {
            verb: method.as_str().to_lowercase(),
            resource: path.clone(),
            name: None,
        };
    };

    let is_collection = name_segments.is_empty();
    let name = if is_collection {
        find_object_name(body)
    } else {
        Some(name_segments.join("/"))
    };

    ApiRequest {
        verb: rbac_verb(method, uri, is_collection).to_owned(),
        resource: (*resource).to_owned(),
        name,
    }
}

/// The verb by which RBAC knows a request. `is_collection` says that the URL does not name a single object.
fn rbac_verb(method: &Method, uri: &Uri, is_collection: bool) -> &'static str {
    match *method {
        Method::GET if is_watch(uri) => "watch",
        Method::GET if is_collection => "list",
        Method::POST => "create",
        Method::PUT => "update",
        Method::PATCH => "patch",
        Method::DELETE if is_collection => "deletecollection",
        Method::DELETE => "delete",
        _ => "get",
    }
}

/// Strips the API group, the version and the namespace from the segments of a URL path. For example,
/// `/api/v1/namespaces/kube-system/pods/etcd` gives `pods/etcd`. The result is empty if the path does not lead to a
/// resource.
fn resource_segments<'a>(path: &'a [&'a str]) -> &'a [&'a str] {
    let after_version = match path {
        ["api", _version, rest @ ..] => rest,
        ["apis", _group, _version, rest @ ..] => rest,
        _ => return &[],
    };
    match after_version {
        // If nothing follows the namespace, the namespace itself is the object.
        ["namespaces", _namespace, rest @ ..] if !rest.is_empty() => rest,
        _ => after_version,
    }
}

fn is_watch(uri: &Uri) -> bool {
    let mut parameters = uri.query().unwrap_or_default().split('&');
    parameters.any(|parameter| matches!(parameter, "watch=true" | "watch=1"))
}

/// Returns the `metadata.name` of the Kubernetes object in a request body, which is protobuf or JSON. Returns `None` if
/// the body cannot be parsed, or if it leaves it to the API server to generate a name.
fn find_object_name(body: &[u8]) -> Option<String> {
    let name = match body.strip_prefix(PROTOBUF_MAGIC) {
        Some(envelope) => find_name_in_protobuf(envelope)?,
        None => find_name_in_json(body)?,
    };
    (!name.is_empty()).then_some(name)
}

fn find_name_in_json(body: &[u8]) -> Option<String> {
    let object: Value = serde_json::from_slice(body).ok()?;
    object["metadata"]["name"].as_str().map(str::to_owned)
}

fn find_name_in_protobuf(envelope: &[u8]) -> Option<String> {
    let object = find_protobuf_field(envelope, RAW_OBJECT_FIELD)?;
    let metadata = find_protobuf_field(object, METADATA_FIELD)?;
    let name = find_protobuf_field(metadata, NAME_FIELD)?;
    Some(String::from_utf8_lossy(name).into_owned())
}

/// Returns the content of the field with this `number` in a protobuf message.
///
/// Only strings and nested messages are understood, and a field of any other type ends the search with `None`. That is
/// enough here, because no other type comes before the fields that lead to an object's name.
fn find_protobuf_field(mut message: &[u8], number: u64) -> Option<&[u8]> {
    loop {
        // A field consists of a tag, a length and the content. The tag's lowest three bits are the type.
        let tag = take_varint(&mut message)?;
        let wire_type = tag & 0b111;
        let field_number = tag >> 3;
        if wire_type != LENGTH_DELIMITED {
            return None;
        }

        let content = take_length_and_content(&mut message)?;
        if field_number == number {
            return Some(content);
        }
    }
}

/// Removes a length, and then that many bytes, from the front of `message`. Returns those bytes.
fn take_length_and_content<'a>(message: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(take_varint(message)?).ok()?;
    message.split_off(..length)
}

/// Removes a protobuf varint from the front of `bytes`, and returns its value. Returns `None` if it is incomplete or
/// too long.
///
/// Each byte holds seven bits of the number, the lowest first. The highest bit of a byte is set if another byte
/// follows.
fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = *bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        let is_last_byte = byte < 0x80;
        if is_last_byte {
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
        describe_request(&method, &uri.parse().expect("a URI"), body).to_string()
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
