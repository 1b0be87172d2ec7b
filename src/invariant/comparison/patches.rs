//! Which fields of a document one of kubeadm's patches asks to change.

use serde_json::Value;

use super::fields::{FieldPath, split_flag};
use crate::event::inspection::{Patch, PatchKind};

/// The lists of a pod that a strategic patch merges by the names of their items. Others count as changed as a whole.
const MERGED_BY_NAME: [&str; 4] = ["containers", "initContainers", "env", "volumes"];

/// The fields that the patch may change. `patched`: the document after it was applied.
pub(super) fn patched_fields(patch: &Patch, patched: &Value) -> Vec<FieldPath> {
    match patch.kind {
        PatchKind::Json => fields_of_json_patch(&patch.body, patched),
        PatchKind::Strategic | PatchKind::Merge => {
            fields_of_merge_patch(&FieldPath::root(), &patch.body, patch.kind)
        }
    }
}

fn fields_of_json_patch(operations: &Value, patched: &Value) -> Vec<FieldPath> {
    let mut fields = Vec::new();
    for operation in operations.as_array().into_iter().flatten() {
        let verb = &operation["op"];
        if verb == "test" {
            continue;
        }

        if let Some(pointer) = operation["path"].as_str() {
            let added = if verb == "add" {
                operation.get("value")
            } else {
                None
            };
            fields.push(resolve_pointer(pointer, added, patched));
        }
        if verb == "move"
            && let Some(pointer) = operation["from"].as_str()
        {
            fields.push(resolve_pointer(pointer, None, patched));
        }
    }
    fields
}

/// The fields that the part of a patch at `path` may change.
fn fields_of_merge_patch(path: &FieldPath, patch: &Value, kind: PatchKind) -> Vec<FieldPath> {
    let is_merged_by_name = kind == PatchKind::Strategic
        && path
            .last_segment()
            .is_some_and(|list| MERGED_BY_NAME.contains(&list));

    let mut fields = Vec::new();
    match patch {
        Value::Object(map) if !map.contains_key("$patch") && !map.contains_key("$retainKeys") => {
            for (key, value) in map {
                // `$deleteFromPrimitiveList/command` is about `command`.
                let field = key.strip_prefix("$deleteFromPrimitiveList/").unwrap_or(key);
                fields.extend(fields_of_merge_patch(&path.join(field), value, kind));
            }
        }
        Value::Array(items) if is_merged_by_name => {
            for item in items {
                match item["name"].as_str() {
                    Some(name) => {
                        fields.extend(fields_of_merge_patch(&path.join(name), item, kind));
                    }
                    None => fields.push(path.clone()),
                }
            }
        }
        _ => fields.push(path.clone()),
    }
    fields
}

/// The field at a JSON pointer. An item that is replaced or removed has left no name, so its whole list counts.
fn resolve_pointer(pointer: &str, added: Option<&Value>, patched: &Value) -> FieldPath {
    let segments: Vec<String> = pointer
        .split('/')
        .skip(1)
        .map(|segment| segment.replace("~1", "/").replace("~0", "~"))
        .collect();

    let mut path = FieldPath::root();
    let mut value = patched;
    for (depth, segment) in segments.iter().enumerate() {
        let Value::Array(items) = value else {
            path = path.join(segment);
            value = &value[segment];
            continue;
        };

        let is_last = depth + 1 == segments.len();
        let item = if is_last {
            added
        } else {
            item_at(items, segment)
        };
        let (Some(item), Some(name)) = (item, item.and_then(item_name)) else {
            break;
        };
        path = path.join(name);
        value = item;
    }
    path
}

fn item_at<'a>(items: &'a [Value], index: &str) -> Option<&'a Value> {
    items.get(index.parse::<usize>().ok()?)
}

/// The flag of a word in a command, or the name of a map.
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
