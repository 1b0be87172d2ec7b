//! Which fields of a document one of kubeadm's patches asks to change.

use serde_json::{Map, Value};

use super::fields::{FieldPath, split_flag};
use joinder_model::event::inspection::{Patch, PatchKind};

/// The lists of a pod that a strategic patch merges by the names of their items. Others count as changed as a whole.
const MERGED_BY_NAME: [&str; 4] = ["containers", "initContainers", "env", "volumes"];

/// Returns the fields that one of kubeadm's `--patches` may have changed. `patched_document` is the
/// document with the patch applied.
pub(super) fn patched_fields(patch: &Patch, patched_document: &Value) -> Vec<FieldPath> {
    match patch.kind {
        PatchKind::Json => fields_of_json_patch(&patch.body, patched_document),
        PatchKind::Strategic | PatchKind::Merge => {
            fields_of_merge_patch(&FieldPath::root(), &patch.body, patch.kind)
        }
    }
}

/// Returns the fields that the operations of a JSON patch (RFC 6902) may have changed.
/// `patched_document` is the document with the patch applied.
fn fields_of_json_patch(operations: &Value, patched_document: &Value) -> Vec<FieldPath> {
    let Some(operations) = operations.as_array() else {
        return Vec::new();
    };

    let mut fields = Vec::new();
    for operation in operations {
        let added_value = value_added_by(operation);
        for pointer in pointers_changed_by(operation) {
            fields.push(resolve_pointer(pointer, added_value, patched_document));
        }
    }
    fields
}

/// Returns the JSON pointers of the places that one operation of a JSON patch changes: `/a` for
/// `{"op": "remove", "path": "/a"}`.
fn pointers_changed_by(operation: &Value) -> Vec<&str> {
    let target = operation["path"].as_str();
    let source = operation["from"].as_str();

    match operation["op"].as_str() {
        Some("test") => Vec::new(),
        Some("move") => target.into_iter().chain(source).collect(),
        _ => target.into_iter().collect(),
    }
}

fn value_added_by(operation: &Value) -> Option<&Value> {
    if operation["op"] == "add" {
        operation.get("value")
    } else {
        None
    }
}

/// Returns the fields that a merge patch or a strategic merge patch may change: `spec.priority` for
/// `{"spec": {"priority": 1}}`. `patch` is the part of the whole patch that applies to the field at `path`.
fn fields_of_merge_patch(path: &FieldPath, patch: &Value, kind: PatchKind) -> Vec<FieldPath> {
    let mut fields = Vec::new();
    match patch {
        // A map is merged key by key, so only the keys in the patch change. With a directive such as `$patch:
        // replace`, the whole map changes instead.
        Value::Object(map) if is_merged_by_key(map) => {
            for (key, value) in map {
                // A key is the name of a field, or a directive about one, as in `$deleteFromPrimitiveList/command`.
                let child_path = path.join(field_changed_by(key));
                fields.extend(fields_of_merge_patch(&child_path, value, kind));
            }
        }
        // Some lists, such as `containers`, are merged by the names of their items.
        Value::Array(items) if is_merged_by_name(path, kind) => {
            for item in items {
                fields.extend(fields_of_merged_item(path, item, kind));
            }
        }
        // Anything else replaces the whole field.
        _ => fields.push(path.clone()),
    }
    fields
}

/// Returns the fields that one item of a patch may change in a list that is merged by name, such as `containers`.
/// An item without a name may change the whole list.
fn fields_of_merged_item(list_path: &FieldPath, item: &Value, kind: PatchKind) -> Vec<FieldPath> {
    match item["name"].as_str() {
        Some(name) => fields_of_merge_patch(&list_path.join(name), item, kind),
        None => vec![list_path.clone()],
    }
}

/// Whether a map of a patch is merged key by key. The directives `$patch` and `$retainKeys` affect the whole map.
fn is_merged_by_key(map: &Map<String, Value>) -> bool {
    !map.contains_key("$patch") && !map.contains_key("$retainKeys")
}

fn is_merged_by_name(list_path: &FieldPath, kind: PatchKind) -> bool {
    let Some(list_name) = list_path.last_segment() else {
        return false;
    };
    kind == PatchKind::Strategic && MERGED_BY_NAME.contains(&list_name)
}

/// Returns the field that a key of a patch changes. Both `command` and the directive
/// `$deleteFromPrimitiveList/command` change `command`.
fn field_changed_by(key: &str) -> &str {
    key.strip_prefix("$deleteFromPrimitiveList/").unwrap_or(key)
}

/// Converts the JSON pointer of a patch operation to a field path, which has the names of list items instead of their
/// indexes: `/spec/containers/0/image` becomes `spec.containers.etcd.image`.
fn resolve_pointer(
    pointer: &str,
    added_value: Option<&Value>,
    patched_document: &Value,
) -> FieldPath {
    let segments = split_json_pointer(pointer);

    let mut path = FieldPath::root();
    let mut value_at_path = patched_document;
    for (depth, segment) in segments.iter().enumerate() {
        let is_last_segment = depth + 1 == segments.len();
        let child = match value_at_path {
            // The operation adds, replaces or removes this very item, so the patched list may have another one at its
            // index. The name is only known if the operation adds the item.
            Value::Array(_) if is_last_segment => added_value.and_then(NamedValue::from_list_item),
            Value::Array(items) => item_at(items, segment).and_then(NamedValue::from_list_item),
            // In a map, the segment is already a name.
            map => Some(NamedValue {
                name: segment,
                value: &map[segment],
            }),
        };
        let Some(child) = child else {
            // The item's name is unknown, as after its removal, so its whole list counts as changed.
            return path;
        };

        path = path.join(child.name);
        value_at_path = child.value;
    }
    path
}

/// Splits a JSON pointer (RFC 6901) into its segments, in which `~1` stands for `/` and `~0` for
/// `~`.
fn split_json_pointer(pointer: &str) -> Vec<String> {
    pointer
        .split('/')
        .skip(1)
        .map(|segment| segment.replace("~1", "/").replace("~0", "~"))
        .collect()
}

fn item_at<'a>(items: &'a [Value], index: &str) -> Option<&'a Value> {
    items.get(index.parse::<usize>().ok()?)
}

/// A value in a map or a list, with the segment that stands for it in a [`FieldPath`].
struct NamedValue<'a> {
    name: &'a str,
    value: &'a Value,
}

impl<'a> NamedValue<'a> {
    /// Names the word `--flag=value` by its flag, and a map by its `name`. Returns `None` for any other item.
    fn from_list_item(item: &'a Value) -> Option<Self> {
        let name = match item {
            Value::String(word) => split_flag(word).map(|(flag, _value)| flag)?,
            _ => item["name"].as_str()?,
        };
        Some(Self { name, value: item })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn container_patch(container: &Value) -> Value {
        json!({"spec": {"containers": [container]}})
    }

    #[test]
    fn a_patch_covers_what_it_names_and_lists_that_it_replaces() {
        let pod = json!({"spec": {"containers": [{"name": "etcd", "command": ["etcd", "--a=1"]}]}});
        let command = "/spec/containers/0/command";
        for (kind, body, expected) in [
            (
                PatchKind::Strategic,
                container_patch(&json!({"name": "etcd", "image": "x"})),
                &["spec/containers/etcd/image", "spec/containers/etcd/name"][..],
            ),
            (
                PatchKind::Strategic,
                container_patch(&json!({"name": "etcd", "$patch": "replace"})),
                &["spec/containers/etcd"],
            ),
            (
                PatchKind::Strategic,
                json!({"metadata": {"annotations": {"a": "b"}}}),
                &["metadata/annotations/a"],
            ),
            (
                PatchKind::Merge,
                container_patch(&json!({"name": "etcd", "image": "x"})),
                &["spec/containers"],
            ),
            (
                PatchKind::Json,
                json!([{"op": "add", "path": format!("{command}/-"), "value": "--b=2"}]),
                &["spec/containers/etcd/command/--b"],
            ),
            (
                PatchKind::Json,
                json!([{"op": "remove", "path": format!("{command}/1")}]),
                &["spec/containers/etcd/command"],
            ),
            (
                PatchKind::Json,
                json!([{"op": "replace", "path": "/spec/containers/0/image", "value": "x"}]),
                &["spec/containers/etcd/image"],
            ),
            (
                PatchKind::Json,
                json!([{"op": "test", "path": "/spec", "value": {}}]),
                &[],
            ),
        ] {
            let patch = Patch {
                file: "etcd.yaml".into(),
                kind,
                body,
            };
            let fields: Vec<String> = patched_fields(&patch, &pod)
                .iter()
                .map(|field| field.segments().join("/"))
                .collect();
            assert_eq!(fields, expected, "{}", patch.body);
        }
    }
}
