//! Responses that mocks of Docker's API share.

use serde_json::{Value, json};

/// The response to a request for a volume that does not exist yet.
pub(crate) fn created_volume(request: &Value) -> Value {
    json!({
        "Name": request["Name"],
        "Labels": request["Labels"],
        "Driver": "local",
        "Mountpoint": "/volume",
        "Scope": "local",
        "Options": {},
    })
}
