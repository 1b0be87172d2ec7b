//! Reads and writes objects through this node's own API server, with its own `admin.conf`.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use serde_json::{Value, json};

use super::InspectError;
use crate::agent::http_client;
use crate::agent::http_client::ADMIN_CONF;
use crate::event::inspection::NodeObject;
use crate::sys::clock::Stamp;

const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-system/configmaps";
/// The `ConfigMap` that is written to try an API server.
const PROBE_CONFIG_MAP: &str = "joinder-probe";

/// The API server of this node.
pub(super) struct ApiServer {
    url: String,
}

impl ApiServer {
    pub(super) fn at(address: Ipv4Addr) -> Self {
        Self {
            url: format!("https://{address}:6443"),
        }
    }

    /// The YAML document under this key of one of kubeadm's `ConfigMap`s.
    pub(super) async fn stored_config(
        &self,
        config_map: &str,
        key: &str,
    ) -> Result<Value, InspectError> {
        let object = self
            .request(&format!("{CONFIG_MAPS}/{config_map}"), None)
            .await?;
        let text = object["data"][key]
            .as_str()
            .ok_or_else(|| InspectError::Missing(format!("{key} in the ConfigMap {config_map}")))?;
        Ok(serde_saphyr::from_str(text)?)
    }

    pub(super) async fn node_object(&self, name: &str) -> Result<NodeObject, InspectError> {
        let object = self.request(&format!("/api/v1/nodes/{name}"), None).await?;
        let labels = object["metadata"]
            .get("labels")
            .cloned()
            .unwrap_or_else(|| json!({}));
        Ok(NodeObject {
            labels: serde_json::from_value(labels)?,
            taints: taints(&object["spec"]["taints"]),
        })
    }

    /// Writes a new value: the API server would not store one that it already has.
    pub(super) async fn write(&self, node: &str) -> Result<(), InspectError> {
        let object = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": PROBE_CONFIG_MAP, "namespace": "kube-system"},
            "data": {"node": node, "time": Stamp::now().wall},
        });
        let path = format!("{CONFIG_MAPS}/{PROBE_CONFIG_MAP}?fieldManager=joinder&force=true");
        self.request(&path, Some(object.to_string()))
            .await
            .map(drop)
    }

    async fn request(&self, path: &str, apply: Option<String>) -> Result<Value, InspectError> {
        let answer = http_client::ask(ADMIN_CONF, Some(&self.url), path, apply).await;
        let (status, body) = answer.map_err(|unanswered| InspectError::NoAnswer(unanswered.why))?;
        let object = serde_json::from_str::<Value>(&body);
        if (200..300).contains(&status) {
            return Ok(object?);
        }
        let message = object
            .ok()
            .and_then(|object| object["message"].as_str().map(str::to_owned))
            .unwrap_or(body);
        Err(InspectError::Status {
            path: path.to_owned(),
            status,
            message,
        })
    }
}

/// A list of taints, each as `KEY=VALUE:EFFECT`, or as `KEY:EFFECT` without a value.
pub(super) fn taints(list: &Value) -> BTreeSet<String> {
    let describe = |taint: &Value| {
        let [key, value, effect] =
            ["key", "value", "effect"].map(|field| taint[field].as_str().unwrap_or_default());
        if value.is_empty() {
            format!("{key}:{effect}")
        } else {
            format!("{key}={value}:{effect}")
        }
    };
    list.as_array()
        .into_iter()
        .flatten()
        .map(describe)
        .collect()
}
