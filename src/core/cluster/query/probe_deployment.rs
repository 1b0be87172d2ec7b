//! One pod behind a Service, which shows that the cluster works. Its image is that of CoreDNS, which each node has: nothing is pulled.

/// Creates the objects. Arguments: the kubeconfig, and the name of all objects.
pub const APPLY_SCRIPT: &str = include_str!("../shell/apply_probe_deployment.sh");

/// Removes the objects. Same arguments.
pub const REMOVE_SCRIPT: &str = r#"kubectl --kubeconfig "$1" delete deployment,service,configmap "$2" --ignore-not-found --timeout 20s 2>&1"#;
