//! Applies kind's `kubeadmConfigPatchesJSON6902`. Their paths refer to the documents that kind generates.

use json_patch::{Patch, PatchErrorKind, PatchOperation};
use serde_json::{Value, json};
use thiserror::Error;

use super::document::{Document, KUBELET_CONFIGURATION, remove_empty_values};
use crate::kubeadm::api_versions::{FLAG_LISTS, write_flags_as_lists, write_flags_as_maps};
use crate::kubeadm::overrides::{
    CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION, merge,
};

const MAX_DOCUMENT_BYTES: usize = 1 << 20;

#[derive(Debug, Error)]
pub(super) enum JsonPatchError {
    #[error("{path}: {reason}")]
    Operation {
        path: String,
        reason: PatchErrorKind,
    },
    #[error("it changes the document's `kind`")]
    ChangedKind,
    #[error("its copies make the document too large")]
    TooLarge,
}

/// Returns the settings that result from the `earlier` patches and this one.
pub(super) fn apply_json_patch<'a>(
    kind: &str,
    earlier: impl Iterator<Item = &'a Document>,
    patch: &Patch,
) -> Result<Value, JsonPatchError> {
    let outline = outline_of_generated_document(kind);
    let mut with_flag_lists = outline.clone();
    for document in earlier {
        merge(&mut with_flag_lists, &document.value);
    }
    let mut with_flag_maps = with_flag_lists.clone();
    write_flags_as_maps(&mut with_flag_maps);

    // The paths show whether a patch is for v1beta4 or v1beta3: the name of a flag is no index of a list.
    let mut patched = apply_operations(with_flag_lists, patch)
        .or_else(|_| apply_operations(with_flag_maps, patch))?;
    if patched["kind"] != kind {
        return Err(JsonPatchError::ChangedKind);
    }

    write_flags_as_lists(&mut patched);
    remove_flags_of_outline(&mut patched, &outline);
    remove_empty_values(&mut patched);
    Ok(patched)
}

pub(super) fn removes_value(operation: &PatchOperation) -> bool {
    matches!(
        operation,
        PatchOperation::Remove(_) | PatchOperation::Move(_)
    )
}

fn apply_operations(mut document: Value, patch: &Patch) -> Result<Value, JsonPatchError> {
    for operation in patch.iter() {
        json_patch::patch(&mut document, std::slice::from_ref(operation)).map_err(|error| {
            JsonPatchError::Operation {
                path: error.path.to_string(),
                reason: error.kind,
            }
        })?;

        // Each copy can double the document's size and depth.
        if matches!(operation, PatchOperation::Copy(_)) && is_too_large(&document) {
            return Err(JsonPatchError::TooLarge);
        }
    }
    Ok(document)
}

fn is_too_large(document: &Value) -> bool {
    let text = document.to_string();
    // The parser limits the depth.
    text.len() > MAX_DOCUMENT_BYTES || serde_json::from_str::<Value>(&text).is_err()
}

/// The keys that a patch may expect in kind's document. Their values are empty, so that joinder's own apply.
fn outline_of_generated_document(kind: &str) -> Value {
    let api_endpoint = json!({"advertiseAddress": "", "bindPort": ""});
    let registration = json!({
        "criSocket": "",
        "kubeletExtraArgs": empty_flags(&["node-ip", "provider-id", "node-labels"]),
    });

    let mut outline = match kind {
        CLUSTER_CONFIGURATION => json!({
            "clusterName": "",
            "controlPlaneEndpoint": "",
            "kubernetesVersion": "",
            "apiServer": {"certSANs": ["localhost", "127.0.0.1"], "extraArgs": empty_flags(&["runtime-config"])},
            "controllerManager": {"extraArgs": empty_flags(&["enable-hostpath-provisioner"])},
            "scheduler": {"extraArgs": []},
            "networking": {"podSubnet": "", "serviceSubnet": ""},
        }),
        INIT_CONFIGURATION => {
            json!({"localAPIEndpoint": api_endpoint, "nodeRegistration": registration})
        }
        JOIN_CONFIGURATION => json!({
            "controlPlane": {"localAPIEndpoint": api_endpoint},
            "discovery": {"bootstrapToken": {"apiServerEndpoint": "", "token": ""}},
            "nodeRegistration": registration,
        }),
        KUBELET_CONFIGURATION => json!({
            "cgroupDriver": "",
            "cgroupRoot": "",
            "evictionHard": {"imagefs.available": "", "nodefs.available": "", "nodefs.inodesFree": ""},
            "failSwapOn": "",
            "imageGCHighThresholdPercent": "",
        }),
        _ => {
            json!({"mode": "", "conntrack": {"maxPerCore": ""}, "iptables": {"minSyncPeriod": ""}})
        }
    };
    outline["kind"] = kind.into();
    outline
}

fn empty_flags(names: &[&str]) -> Value {
    names
        .iter()
        .map(|name| json!({"name": name, "value": ""}))
        .collect()
}

fn remove_flags_of_outline(document: &mut Value, outline: &Value) {
    for pointer in FLAG_LISTS {
        if let Some(Value::Array(flags)) = document.pointer_mut(pointer)
            && let Some(Value::Array(untouched)) = outline.pointer(pointer)
        {
            flags.retain(|flag| !untouched.contains(flag));
        }
    }
}
