//! The errors with which a working server refuses joinder's own client: by authentication, authorization, admission or a quota.
//!
//! A 401, a denial by RBAC, a TLS failure and etcd's NOSPACE are not among them, because the cluster's own administrator would get
//! those too.

use crate::event::Server;

/// From `api/v3rpc/rpctypes/error.go`.
const OF_ETCD: [&str; 4] = [
    "etcdserver: permission denied",
    "etcdserver: user name is empty",
    "etcdserver: user name not found",
    "etcdserver: invalid auth token",
];
/// From `k8s.io/apiserver/pkg/admission/plugin/webhook/errors`.
const OF_WEBHOOK: [&str; 2] = ["admission webhook \"", "failed calling webhook \""];
/// Precedes the reason of an admission plugin or of authorization.
const FORBIDDEN: &str = "is forbidden: ";
/// Reasons of an admission plugin whose API server or cluster is starting, or lacks etcd.
const NOT_READY: [&str; 4] = [
    "error looking up service account",
    "not yet ready to handle request",
    "caches not synchronized",
    "etcdserver: ",
];

pub fn is_denial(server: Server, error: &str) -> bool {
    let has_any = |texts: &[&str]| texts.iter().any(|text| error.contains(text));
    if server == Server::Etcd {
        return has_any(&OF_ETCD);
    }

    match error.split_once(FORBIDDEN) {
        Some((_, reason)) if reason.starts_with("User \"") => is_by_own_authorizer(reason),
        Some(_) => !has_any(&NOT_READY),
        None => has_any(&OF_WEBHOOK),
    }
}

/// RBAC gives no reason for a denial, except that a role is missing.
fn is_by_own_authorizer(message: &str) -> bool {
    let action = message.split_once(" cannot ").map(|(_user, rest)| rest);
    let reason = action.and_then(|action| action.split_once(": "));
    reason.is_some_and(|(_action, reason)| !reason.starts_with("RBAC: "))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CANNOT: &str = r#"403 configmaps "x" is forbidden: User "kubernetes-admin" cannot patch resource "configmaps" in API group "" in the namespace "kube-system""#;

    #[test]
    fn policies_and_quotas_deny() {
        for error in [
            r#"422 configmaps "x" is forbidden: ValidatingAdmissionPolicy 'a' with binding 'a' denied request: a label is missing"#,
            r#"403 configmaps "x" is forbidden: exceeded quota: full, requested: configmaps=1"#,
            r#"400 admission webhook "validate.example.com" denied the request: no"#,
            r#"500 Internal error occurred: failed calling webhook "a.example.com": connection refused"#,
            &format!("{CANNOT}: only the pipeline writes here"),
        ] {
            assert!(is_denial(Server::ApiServer, error), "{error}");
        }
        assert!(is_denial(Server::Etcd, "etcdserver: permission denied"));
    }

    #[test]
    fn what_locks_out_the_administrator_is_no_denial() {
        for error in [
            "401 Unauthorized",
            CANNOT,
            &format!(r#"{CANNOT}: RBAC: clusterrole "cluster-admin" not found"#),
            r#"403 configmaps "x" is forbidden: not yet ready to handle request"#,
            r#"403 pods "x" is forbidden: error looking up service account kube-system/default: serviceaccount "default" not found"#,
            "500 etcdserver: permission denied",
            "500 etcdserver: mvcc: database space exceeded",
            "invalid peer certificate: UnknownIssuer",
        ] {
            assert!(!is_denial(Server::ApiServer, error), "{error}");
        }
        for error in [
            "etcdserver: mvcc: database space exceeded",
            "received fatal alert: BadCertificate",
        ] {
            assert!(!is_denial(Server::Etcd, error), "{error}");
        }
    }
}
