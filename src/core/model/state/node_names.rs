//! The names of a cluster's containers in a text.

use crate::event::Role;

/// What stands in place of a role in the names of the load balancer and of Cluster API's management node.
const OTHER_CONTAINERS: [&str; 2] = ["lb", "management"];

/// Shortens `demo-worker-2` to `worker-2`, also in the name of a pod. Other words that begin with the cluster's name stay as they
/// are: a cluster may be called `kubeadm` or `etcd`. So do a command between backticks, a quotation, and the names in a certificate.
pub(super) fn strip_cluster_name(text: &str, cluster: &str) -> String {
    let prefix = format!("{cluster}-");
    let mut stripped = String::new();
    let mut copied_until = 0;
    for (start, _) in text.match_indices(&prefix) {
        let end = start + prefix.len();
        let begins_a_word = !text[..start].ends_with(char::is_alphanumeric);
        if begins_a_word
            && !ends_in_quotation(&text[..start])
            && starts_with_short_name(&text[end..])
        {
            stripped += &text[copied_until..start];
            copied_until = end;
        }
    }
    stripped + &text[copied_until..]
}

fn ends_in_quotation(text: &str) -> bool {
    let clause = text.rsplit([';', '\n']).next().unwrap_or_default();
    ['`', '"']
        .iter()
        .any(|mark| text.matches(*mark).count() % 2 == 1)
        || clause.contains("valid for ")
}

/// Whether `text` begins with a name such as `lb` or `etcd-1`, and not with another word such as `etcd-rollback`.
fn starts_with_short_name(text: &str) -> bool {
    Role::ALL
        .into_iter()
        .map(Role::as_str)
        .chain(OTHER_CONTAINERS)
        .filter_map(|kind| text.strip_prefix(kind))
        .any(|rest| {
            !rest
                .trim_start_matches('-')
                .starts_with(char::is_alphabetic)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_names_of_containers_and_pods_lose_the_clusters_name() {
        for (cluster, text, expected) in [
            (
                "a",
                "a-worker-1: `ping a-worker-2` on a-worker-3",
                "worker-1: `ping a-worker-2` on worker-3",
            ),
            (
                "demo",
                "demo-control-plane-2 has no leader",
                "control-plane-2 has no leader",
            ),
            (
                "demo",
                "on demo-worker-10, demo-etcd-1 and demo-lb.",
                "on worker-10, etcd-1 and lb.",
            ),
            (
                "my-test",
                "https://my-test-etcd:2379 (my-test-management)",
                "https://etcd:2379 (management)",
            ),
            ("demo", "demo-etcd-host-2, term 2", "etcd-host-2, term 2"),
            (
                "demo",
                "own/demo-control-plane-1/641",
                "own/control-plane-1/641",
            ),
            (
                "etcd",
                "pod etcd-etcd-control-plane-1",
                "pod etcd-control-plane-1",
            ),
        ] {
            assert_eq!(strip_cluster_name(text, cluster), expected);
        }
    }

    #[test]
    fn other_words_that_hold_the_clusters_name_stay_whole() {
        for (cluster, text) in [
            ("rollback", "joinder run bugs/rollback-when-full"),
            ("etcd", "etcd-io/etcd#21694, in phase etcd-join"),
            (
                "kubeadm",
                "docs/findings/kubeadm-etcd-rollback.md and the ConfigMap kubeadm-config",
            ),
            ("a", "data-worker-1 and a-workers"),
            ("a", r#"nodes "a-worker-1" not found"#),
            ("a", "certificate is valid for a-etcd-1, not a-etcd-2"),
        ] {
            assert_eq!(strip_cluster_name(text, cluster), text);
        }
    }
}
