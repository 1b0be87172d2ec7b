//! Which fields of a document one of kubeadm's patches asks to change.

use serde_json::Value;

use super::fields::{FieldPath, split_flag};
use crate::event::inspection::{Patch, PatchKind};

/// The lists of a pod that a strategic patch merges by the names of their items. Others count as changed as a whole.
const MERGED_BY_NAME: [&str; 4] = ["containers", "initContainers", "env", "volumes"];

/// The fields that the patch may change. `patched`: the document after it was applied.
pub(super) fn patched_fields(patch: &Patch, patched: &Value) -> Vec<FieldPath> {
    if patch.kind != PatchKind::Json {
        return merged_fields(&FieldPath::default(), &patch.body, patch.kind);
    }

    let mut fields = Vec::new();
    for operation in patch
        .body
        .as_array()
        .into_iter()
        .flatten()
        .filter(|operation| operation["op"] != "test")
    {
        let added = operation.get("value").filter(|_| operation["op"] == "add");
        fields.extend(
            operation["path"]
                .as_str()
                .map(|pointer| resolve(pointer, added, patched)),
        );
        fields.extend(
            operation["from"]
                .as_str()
                .filter(|_| operation["op"] == "move")
                .map(|pointer| resolve(pointer, None, patched)),
        );
    }
    fields
}

fn merged_fields(path: &FieldPath, patch: &Value, kind: PatchKind) -> Vec<FieldPath> {
    let is_merged_by_name = kind == PatchKind::Strategic
        && path
            .segments()
            .last()
            .is_some_and(|list| MERGED_BY_NAME.contains(list));
    match patch {
        Value::Object(map) if !map.contains_key("$patch") && !map.contains_key("$retainKeys") => {
            // `$deleteFromPrimitiveList/command` is about `command`
            let field =
                |key: &str| path.and(key.strip_prefix("$deleteFromPrimitiveList/").unwrap_or(key));
            map.iter()
                .flat_map(|(key, value)| merged_fields(&field(key), value, kind))
                .collect()
        }
        Value::Array(items) if is_merged_by_name => {
            let merge_item = |item: &Value| match item["name"].as_str() {
                Some(name) => merged_fields(&path.and(name), item, kind),
                None => vec![path.clone()],
            };
            items.iter().flat_map(merge_item).collect()
        }
        _ => vec![path.clone()],
    }
}

/// The field at a JSON pointer. An item that is replaced or removed has left no name, so its whole list counts.
fn resolve(pointer: &str, added: Option<&Value>, patched: &Value) -> FieldPath {
    let segments: Vec<String> = pointer
        .split('/')
        .skip(1)
        .map(|segment| segment.replace("~1", "/").replace("~0", "~"))
        .collect();
    let mut path = FieldPath::default();
    let mut value = patched;
    for (depth, segment) in segments.iter().enumerate() {
        if !value.is_array() {
            path = path.and(segment);
            value = &value[segment];
            continue;
        }

        let is_last = depth + 1 == segments.len();
        let item = if is_last {
            added
        } else {
            segment
                .parse::<usize>()
                .ok()
                .and_then(|index| value.get(index))
        };
        let Some((item, name)) = item.and_then(|item| Some((item, item_name(item)?))) else {
            break;
        };
        path = path.and(name);
        value = item;
    }
    path
}

fn item_name(item: &Value) -> Option<&str> {
    item["name"]
        .as_str()
        .or_else(|| Some(split_flag(item.as_str()?)?.0))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_patch_covers_what_it_names_and_lists_that_it_replaces() {
        let pod = json!({"spec": {"containers": [{"name": "etcd", "command": ["etcd", "--a=1"]}]}});
        let container = |fields: Value| json!({"spec": {"containers": [fields]}});
        let command = "/spec/containers/0/command";
        for (kind, body, expected) in [
            (
                PatchKind::Strategic,
                container(json!({"name": "etcd", "image": "x"})),
                &["spec/containers/etcd/image", "spec/containers/etcd/name"][..],
            ),
            (
                PatchKind::Strategic,
                container(json!({"name": "etcd", "$patch": "replace"})),
                &["spec/containers/etcd"],
            ),
            (
                PatchKind::Strategic,
                json!({"metadata": {"annotations": {"a": "b"}}}),
                &["metadata/annotations/a"],
            ),
            (
                PatchKind::Merge,
                container(json!({"name": "etcd", "image": "x"})),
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
            let fields = patched_fields(
                &Patch {
                    file: "etcd.yaml".into(),
                    kind,
                    body: body.clone(),
                },
                &pod,
            );
            assert_eq!(
                fields
                    .iter()
                    .map(|field| field.segments().join("/"))
                    .collect::<Vec<_>>(),
                expected,
                "{body}"
            );
        }
    }
}
