//! Which fields of a document one of kubeadm's patches asks to change.

use serde_json::Value;

use super::fields::{FieldPath, split_flag};
use crate::event::inspection::{Patch, PatchKind};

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
        let verb = &operation["op"];
        if verb == "test" {
            continue;
        }
        let added_value = if verb == "add" {
            operation.get("value")
        } else {
            None
        };

        if let Some(target) = operation["path"].as_str() {
            fields.push(resolve_pointer(target, added_value, patched_document));
        }
        // A move also changes the field that it takes the value from.
        if verb == "move"
            && let Some(source) = operation["from"].as_str()
        {
            fields.push(resolve_pointer(source, added_value, patched_document));
        }
    }
    fields
}

/// Returns the fields that a merge patch or a strategic merge patch may change. The function
/// descends into the patch: `patch` is the part of it that applies to the field at `path`.
fn fields_of_merge_patch(path: &FieldPath, patch: &Value, kind: PatchKind) -> Vec<FieldPath> {
    // A strategic patch merges some lists item by item, such as `containers`.
    let is_list_merged_by_name = kind == PatchKind::Strategic
        && path
            .last_segment()
            .is_some_and(|list| MERGED_BY_NAME.contains(&list));

    let mut fields = Vec::new();
    match patch {
        // A map is merged key by key, unless one of these directives affects all of it.
        Value::Object(map) if !map.contains_key("$patch") && !map.contains_key("$retainKeys") => {
            for (key, value) in map {
                // The directive `$deleteFromPrimitiveList/command` changes `command`.
                let field = key.strip_prefix("$deleteFromPrimitiveList/").unwrap_or(key);
                fields.extend(fields_of_merge_patch(&path.join(field), value, kind));
            }
        }
        Value::Array(items) if is_list_merged_by_name => {
            for item in items {
                match item["name"].as_str() {
                    Some(name) => {
                        fields.extend(fields_of_merge_patch(&path.join(name), item, kind));
                    }
                    None => fields.push(path.clone()),
                }
            }
        }
        // Anything else replaces the whole field.
        _ => fields.push(path.clone()),
    }
    fields
}

/// Converts the JSON pointer of a patch operation to a field path, which has the names of list
/// items instead of their indexes: `/spec/containers/0/image` becomes `spec.containers.etcd.image`.
///
/// The names are looked up in `patched_document`, or in `added_value` if the operation adds the
/// item. If an item's name is unknown, as after its removal, the path of its whole list is
/// returned.
fn resolve_pointer(
    pointer: &str,
    added_value: Option<&Value>,
    patched_document: &Value,
) -> FieldPath {
    let segments = split_json_pointer(pointer);

    let mut path = FieldPath::root();
    let mut value_at_path = patched_document;
    for (depth, segment) in segments.iter().enumerate() {
        if let Value::Array(items) = value_at_path {
            let is_target_of_operation = depth + 1 == segments.len();
            let item = if is_target_of_operation {
                added_value
            } else {
                item_at(items, segment)
            };

            if let Some(item) = item
                && let Some(name) = item_name(item)
            {
                path = path.join(name);
                value_at_path = item;
            } else {
                // The item's name is unknown, so the path ends at its list.
                break;
            }
        } else {
            path = path.join(segment);
            value_at_path = &value_at_path[segment];
        }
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

/// Returns what identifies an item of a list: `--flag` for the word `--flag=value`, or the `name`
/// of a map. `None` for any other item.
fn item_name(item: &Value) -> Option<&str> {
    match item {
        Value::String(word) => split_flag(word).map(|(flag, _)| flag),
        _ => item["name"].as_str(),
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
