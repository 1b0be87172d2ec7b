//! The differences between v1beta3 and v1beta4 of kubeadm's configuration. A user's document is converted to the version of joinder's own
//! before the two are merged.

use serde_json::{Map, Value, json};

pub(crate) const V1BETA3: &str = "kubeadm.k8s.io/v1beta3";
pub(crate) const V1BETA4: &str = "kubeadm.k8s.io/v1beta4";

/// Where kubeadm's documents have flags, as JSON pointers.
pub const FLAG_LISTS: [&str; 5] = [
    "/apiServer/extraArgs",
    "/controllerManager/extraArgs",
    "/scheduler/extraArgs",
    "/etcd/local/extraArgs",
    "/nodeRegistration/kubeletExtraArgs",
];

/// In the `ClusterConfiguration` of v1beta3. v1beta4 has it for each node, as `timeouts.controlPlaneComponentHealthCheck`.
pub(super) const CONTROL_PLANE_TIMEOUT: &str = "/apiServer/timeoutForControlPlane";

/// Converts one of kubeadm's configuration documents to `api_version`, in place.
///
/// Fields that v1beta3 does not have are kept in a conversion to it, so that kubeadm warns about them.
pub(super) fn convert(document: &mut Value, api_version: &str) {
    match api_version {
        V1BETA3 => write_flags_as_maps(document),
        V1BETA4 => {
            write_flags_as_lists(document);
            // In v1beta4 this timeout belongs in each node's document, which gets it directly from the user's patches.
            remove_value(document, CONTROL_PLANE_TIMEOUT);
            // This one only moves within the same document.
            if let Some(timeout) = remove_value(document, "/discovery/timeout") {
                set_value(document, "/timeouts/discovery", timeout);
            }
        }
        _ => {}
    }
}

/// Converts each map of flags in a kubeadm document, such as `extraArgs`, to the form of v1beta4: a list of names and
/// values. Flags whose value is `null` are left out.
pub(crate) fn write_flags_as_lists(document: &mut Value) {
    for pointer in FLAG_LISTS {
        let Some(Value::Object(map)) = document.pointer(pointer) else {
            continue;
        };

        let list = flag_map_to_list(map);
        if list.is_empty() {
            // An empty map changes nothing in a patch, but an empty list would remove all flags.
            remove_value(document, pointer);
        } else {
            set_value(document, pointer, list.into());
        }
    }
}

/// Turns `{"v": "5"}` into `[{"name": "v", "value": "5"}]`, and leaves out flags whose value is `null`.
fn flag_map_to_list(map: &Map<String, Value>) -> Vec<Value> {
    map.iter()
        .filter(|(_name, value)| !value.is_null())
        .map(|(name, value)| json!({"name": name, "value": value}))
        .collect()
}

/// Converts each list of flags in a kubeadm document, such as `extraArgs`, to the form of v1beta3: a map from names to
/// values. If a flag is repeated, its last value is kept.
pub(crate) fn write_flags_as_maps(document: &mut Value) {
    for pointer in FLAG_LISTS {
        let Some(Value::Array(list)) = document.pointer(pointer) else {
            continue;
        };

        let mut map = Map::new();
        for flag in list {
            if let Some(name) = flag["name"].as_str() {
                map.insert(name.to_owned(), flag["value"].clone());
            }
        }
        set_value(document, pointer, map.into());
    }
}

/// Removes the key at a JSON pointer, and returns its value.
pub fn remove_value(document: &mut Value, pointer: &str) -> Option<Value> {
    let (parent, key) = pointer.rsplit_once('/')?;
    document.pointer_mut(parent)?.as_object_mut()?.remove(key)
}

/// Sets the value at a JSON pointer such as `/timeouts/discovery`. Each parent on the way that is missing, or is not an
/// object, is replaced with an empty object first.
pub fn set_value(document: &mut Value, pointer: &str, value: Value) {
    // the pointer begins with a slash, so its first part is empty
    let keys = pointer.split('/').skip(1);

    let mut target = document;
    for key in keys {
        if !target.is_object() {
            *target = json!({});
        }
        target = &mut target[key];
    }
    *target = value;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_and_timeouts_move_to_their_places_in_v1beta4() {
        let mut document = json!({
            "apiServer": {"extraArgs": {"v": "2"}, "timeoutForControlPlane": "1m"},
            "scheduler": {"extraArgs": {}},
            "discovery": {"timeout": "20s"},
        });

        convert(&mut document, V1BETA4);

        let expected = json!({
            "apiServer": {"extraArgs": [{"name": "v", "value": "2"}]},
            "scheduler": {},
            "discovery": {},
            "timeouts": {"discovery": "20s"},
        });
        assert_eq!(document, expected);
    }

    #[test]
    fn flags_become_a_map_in_v1beta3() {
        let mut document = json!({"etcd": {"local": {"extraArgs": [{"name": "v", "value": "2"}]}}});

        convert(&mut document, V1BETA3);

        assert_eq!(document["etcd"]["local"]["extraArgs"], json!({"v": "2"}));
    }
}
