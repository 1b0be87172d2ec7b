//! Reads and writes objects through an API server, with this node's `admin.conf`.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::InspectError;
use crate::http_client::{ApiClient, HttpResponse, Method};
use joinder_model::event::inspection::NodeObject;
use joinder_system::clock::Stamp;

const CONFIG_MAPS_PATH: &str = "/api/v1/namespaces/kube-system/configmaps";
/// The `ConfigMap` that is written to try an API server.
const PROBE_CONFIG_MAP: &str = "joinder-probe";

/// Reads the YAML document that kubeadm has stored under `key` in a `ConfigMap` of `kube-system`.
pub(super) async fn read_stored_config(config_map: &str, key: &str) -> Result<Value, InspectError> {
    let path = format!("{CONFIG_MAPS_PATH}/{config_map}");
    let object = request(ApiClient::LOCAL_ADMIN, Method::Get, &path).await?;

    let text = object["data"][key]
        .as_str()
        .ok_or_else(|| InspectError::missing(format!("{key} in the ConfigMap {config_map}")))?;
    Ok(serde_saphyr::from_str(text)?)
}

/// Reads the labels and taints of a Node object.
pub(super) async fn read_node_object(name: &str) -> Result<NodeObject, InspectError> {
    let path = format!("/api/v1/nodes/{name}");
    let object = request(ApiClient::LOCAL_ADMIN, Method::Get, &path).await?;

    let labels = object["metadata"].get("labels").cloned();
    Ok(NodeObject {
        labels: serde_json::from_value(labels.unwrap_or_else(|| json!({})))?,
        taints: describe_taints(&object["spec"]["taints"]),
    })
}

/// Finds the members of a stacked etcd by their pods, as kubeadm does.
pub(super) async fn read_etcd_urls() -> Result<Vec<String>, InspectError> {
    let path =
        "/api/v1/namespaces/kube-system/pods?labelSelector=component%3Detcd,tier%3Dcontrol-plane";
    let list = request(ApiClient::ADMIN, Method::Get, path).await?;

    let pods = list["items"].as_array().into_iter().flatten();
    let urls = pods.filter_map(|pod| {
        pod["metadata"]["annotations"]["kubeadm.kubernetes.io/etcd.advertise-client-urls"].as_str()
    });
    Ok(urls.map(str::to_owned).collect())
}

/// Tests that a write through the client's API server succeeds, by applying a `ConfigMap`. It contains the current time, because the
/// API server would not store an unchanged object.
pub(super) async fn write_probe(client: ApiClient, node: &str) -> Result<(), InspectError> {
    let object = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": PROBE_CONFIG_MAP, "namespace": "kube-system"},
        "data": {"node": node, "time": Stamp::now().wall},
    });
    let path = format!("{CONFIG_MAPS_PATH}/{PROBE_CONFIG_MAP}?fieldManager=joinder&force=true");

    request(client, Method::Apply(object.to_string()), &path).await?;
    Ok(())
}

/// Sends a request with the administrator's credentials, and returns the JSON of the response.
async fn request(client: ApiClient, method: Method, path: &str) -> Result<Value, InspectError> {
    parse_response(path, client.request(method, path).await?)
}

/// A status other than 2xx is an error, with the API server's message.
pub(super) fn parse_response(path: &str, response: HttpResponse) -> Result<Value, InspectError> {
    let HttpResponse { status, body } = response;
    if (200..300).contains(&status) {
        return Ok(serde_json::from_str(&body)?);
    }

    let object: Value = serde_json::from_str(&body).unwrap_or_default();
    let message = object["message"].as_str().unwrap_or(&body);
    Err(InspectError::Status {
        path: path.to_owned(),
        status,
        message: message.to_owned(),
    })
}

/// Formats each taint of a JSON list as `KEY=VALUE:EFFECT`. The result is empty if the value is not a list.
pub(super) fn describe_taints(list: &Value) -> BTreeSet<String> {
    list.as_array()
        .into_iter()
        .flatten()
        .map(describe_taint)
        .collect()
}

/// `KEY=VALUE:EFFECT`, or `KEY:EFFECT` without a value.
fn describe_taint(taint: &Value) -> String {
    let key = taint["key"].as_str().unwrap_or_default();
    let effect = taint["effect"].as_str().unwrap_or_default();
    match taint["value"].as_str() {
        None | Some("") => format!("{key}:{effect}"),
        Some(value) => format!("{key}={value}:{effect}"),
    }
}
