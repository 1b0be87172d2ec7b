//! The path of a field, such as `spec.containers[etcd].image`.

/// Lists whose items have the same fields, and are named after whom they are for. In others, such as `env`, the name is the setting.
const LISTS_BY_OWNER: [&str; 6] = [
    "users",
    "clusters",
    "contexts",
    "containers",
    "certificates",
    "certificateAuthorities",
];
/// Ends of the keys of a `ConfigMap`, such as `config.conf`.
const FILE_EXTENSIONS: [&str; 5] = ["conf", "crt", "key", "pub", "yaml"];

/// The last part of a path.
pub(super) fn name_field(path: &str) -> &str {
    split_path(path).pop().unwrap_or_default()
}

/// `volumes[a]` for `volumes[a].name`, which each named item of a list has.
pub(super) fn strip_item_name(path: &str) -> Option<&str> {
    path.strip_suffix(".name")
        .filter(|item| item.ends_with(']'))
}

/// The path within the innermost document, with `*` for the names of users, clusters and components.
///
/// A setting has the same general path in a file, in a `ConfigMap` that holds that file, and in kubeadm's output.
pub(super) fn generalize(path: &str) -> String {
    let parts = split_path(path);
    let general = strip_containing_documents(&parts)
        .iter()
        .map(|part| hide_owner(part));
    general.collect::<Vec<_>>().join(".")
}

/// Splits it at the dots that are not part of a name in brackets.
fn split_path(path: &str) -> Vec<&str> {
    let mut depth = 0;
    let is_separator = |c| {
        depth += i32::from(c == '[') - i32::from(c == ']');
        c == '.' && depth == 0
    };
    path.split(is_separator).collect()
}

fn strip_containing_documents<'a>(mut parts: &'a [&'a str]) -> &'a [&'a str] {
    // As in `client-certificate-data`, or `certificate-authority-data[1]` in a bundle.
    let holds_pem = |part: &&str| part.ends_with("-data") || part.contains("-data[");
    if let Some(index) = parts.iter().rposition(holds_pem)
        && index + 1 < parts.len()
    {
        return &parts[index + 1..];
    }

    // One of several documents is named by its kind, or by its index.
    if let [first, _, ..] = parts
        && first.starts_with(|c: char| c.is_ascii_uppercase() || c == '[')
    {
        parts = &parts[1..];
    }
    match parts {
        ["data", _, extension, _, ..] if FILE_EXTENSIONS.contains(extension) => &parts[3..],
        ["data", _, last] if FILE_EXTENSIONS.contains(last) => parts,
        ["data", _, _, ..] => &parts[2..],
        _ => parts,
    }
}

fn hide_owner(part: &str) -> String {
    match part.split_once('[') {
        Some((list, _)) if LISTS_BY_OWNER.contains(&list) => format!("{list}[*]"),
        _ => part.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_general_path_has_no_owner_and_no_containing_document() {
        for (path, expected) in [
            ("users[a.test].user.client-certificate-data.isCA", "isCA"),
            ("[1].isCA", "isCA"),
            (
                "clusters[].cluster.certificate-authority-data[1].isCA",
                "isCA",
            ),
            (
                "data.kubeconfig.conf.clusters[a].cluster.server",
                "clusters[*].cluster.server",
            ),
            ("ConfigMap.data.kubelet.maxPods", "maxPods"),
            (
                "containers[etcd].env[A].value",
                "containers[*].env[A].value",
            ),
            ("data.Corefile", "data.Corefile"),
            ("data.ca.crt", "data.ca.crt"),
            (
                "users[a].user.client-key-data",
                "users[*].user.client-key-data",
            ),
            ("", ""),
        ] {
            assert_eq!(generalize(path), expected, "{path}");
        }
    }
}
