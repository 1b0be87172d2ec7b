//! The objects that the user of Cluster API writes.

use std::time::Duration;

use serde_json::{Value, json};

use super::kubeadm_settings::{ClusterApiSettings, translate};
use crate::step::{CaseContext, KubeadmContext, Result, StepError};
use joinder_cluster::{Cluster, PodSubnets};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

/// The group of joinder's own kinds, with their version.
pub(super) const INFRASTRUCTURE_API: &str = "infrastructure.cluster.x-k8s.io/v1alpha1";
pub(super) const CORE_API: &str = "cluster.x-k8s.io/v1beta2";
const BOOTSTRAP_API: &str = "bootstrap.cluster.x-k8s.io/v1beta2";
pub(super) const CONTROL_PLANE_API: &str = "controlplane.cluster.x-k8s.io/v1beta2";
const DEFAULT_API_SERVER_PORT: u16 = 6443;

/// What is asked of the `KubeadmControlPlane`.
pub(super) struct ControlPlaneSettings {
    pub(super) replicas: u8,
    pub(super) max_surge: u8,
    pub(super) rollout: bool,
    pub(super) remediate_after: Option<Duration>,
}

/// The Cluster API objects that describe the cluster, as one `List` for `kubectl apply`. They configure kubeadm in the same way
/// as joinder does without Cluster API.
pub(super) fn cluster_objects(
    context: &CaseContext,
    cluster: &Cluster,
    settings: &ControlPlaneSettings,
    stop: &Stop,
) -> Result<Value> {
    let kubeadm = kubeadm_settings(context, cluster, stop)?;
    let control_plane = control_plane_spec(cluster, settings, &kubeadm.kubeadm_config_spec);

    let name = &cluster.name;
    let mut objects = vec![
        object(
            INFRASTRUCTURE_API,
            "JoinderCluster",
            name,
            &joinder_cluster_spec(&cluster.endpoint),
        ),
        object(
            INFRASTRUCTURE_API,
            "JoinderMachineTemplate",
            name,
            &json!({"template": {"spec": {}}}),
        ),
        object(
            CONTROL_PLANE_API,
            "KubeadmControlPlane",
            name,
            &control_plane,
        ),
        object(
            CORE_API,
            "Cluster",
            name,
            &cluster_spec(name, &context.topology.pod_subnets, kubeadm.service_domain),
        ),
    ];
    if let Some(timeout) = settings.remediate_after {
        let spec = health_check_spec(name, timeout);
        objects.push(object(CORE_API, "MachineHealthCheck", name, &spec));
    }
    Ok(object_list(&objects))
}

fn kubeadm_settings(
    context: &CaseContext,
    cluster: &Cluster,
    stop: &Stop,
) -> Result<ClusterApiSettings> {
    let settings = KubeadmContext::new(context, cluster, stop)?.settings;
    // Planning has compared the settings with the version of Cluster API.
    let any_cluster_api = None;
    translate(&settings, &context.topology.spec.nodes, any_cluster_api).map_err(|problems| {
        let messages: Vec<String> = problems.iter().map(ToString::to_string).collect();
        StepError::Failed(messages.join("; "))
    })
}

fn object(api_version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({
        "apiVersion": api_version,
        "kind": kind,
        "metadata": {"name": name, "namespace": "default"},
        "spec": spec,
    })
}

fn object_list(objects: &[Value]) -> Value {
    json!({"apiVersion": "v1", "kind": "List", "items": objects})
}

fn reference(api_version: &str, kind: &str, name: &str) -> Value {
    let group = api_version.split('/').next();
    json!({"apiGroup": group, "kind": kind, "name": name})
}

/// `endpoint` is `HOST:PORT`, or only a host.
fn joinder_cluster_spec(endpoint: &str) -> Value {
    let (host, port) = match endpoint.rsplit_once(':') {
        Some((host, port)) => (host, port.parse().unwrap_or(DEFAULT_API_SERVER_PORT)),
        None => (endpoint, DEFAULT_API_SERVER_PORT),
    };
    json!({"controlPlaneEndpoint": {"host": host, "port": port}})
}

/// The `spec` of the `KubeadmControlPlane`.
fn control_plane_spec(
    cluster: &Cluster,
    settings: &ControlPlaneSettings,
    kubeadm_config: &Value,
) -> Value {
    let machine_template = reference(INFRASTRUCTURE_API, "JoinderMachineTemplate", &cluster.name);
    let mut spec = json!({
        "replicas": settings.replicas,
        "version": cluster.kubernetes,
        "rollout": {
            "strategy": {
                "type": "RollingUpdate",
                "rollingUpdate": {"maxSurge": settings.max_surge},
            },
        },
        "machineTemplate": {"spec": {"infrastructureRef": machine_template}},
        "kubeadmConfigSpec": kubeadm_config,
    });

    if settings.rollout {
        // Cluster API replaces all Machines that were created before this time.
        spec["rollout"]["after"] = json!(Stamp::now().wall.to_string());
    }
    spec
}

fn cluster_spec(name: &str, subnets: &PodSubnets, service_domain: Option<Value>) -> Value {
    let mut spec = json!({
        "paused": false,
        "clusterNetwork": {
            "pods": {"cidrBlocks": [subnets.list_pods()]},
            "services": {"cidrBlocks": [subnets.list_services()]},
        },
        "controlPlaneRef": reference(CONTROL_PLANE_API, "KubeadmControlPlane", name),
        "infrastructureRef": reference(INFRASTRUCTURE_API, "JoinderCluster", name),
    });
    if let Some(domain) = service_domain {
        spec["clusterNetwork"]["serviceDomain"] = domain;
    }
    spec
}

/// The `spec` of a `MachineHealthCheck` that replaces control planes whose Node has not been Ready for `timeout`.
fn health_check_spec(cluster_name: &str, timeout: Duration) -> Value {
    json!({
        "clusterName": cluster_name,
        "selector": {"matchLabels": {"cluster.x-k8s.io/control-plane": ""}},
        "checks": {
            "unhealthyNodeConditions": [
                {"type": "Ready", "status": "Unknown", "timeoutSeconds": timeout.as_secs()},
                {"type": "Ready", "status": "False", "timeoutSeconds": timeout.as_secs()},
            ],
        },
    })
}

/// Returns a `List` with three objects for each name: a Machine like `original`, its `JoinderMachine` (the infrastructure), and
/// its `KubeadmConfig` (which makes it join as a control plane).
pub(super) fn copy_machine(control_plane: &Value, original: &Value, names: &[String]) -> Value {
    let join_config = join_config_spec(control_plane);

    let mut objects = Vec::new();
    for name in names {
        let mut infrastructure = object(INFRASTRUCTURE_API, "JoinderMachine", name, &json!({}));
        copy_metadata(original, &mut infrastructure, &["labels"]);

        let mut kubeadm_config = object(BOOTSTRAP_API, "KubeadmConfig", name, &join_config);
        copy_metadata(original, &mut kubeadm_config, &["labels"]);

        objects.extend([infrastructure, kubeadm_config, machine_like(original, name)]);
    }
    object_list(&objects)
}

/// The `spec` of a `KubeadmConfig` with which a Machine joins the `KubeadmControlPlane` `control_plane`.
fn join_config_spec(control_plane: &Value) -> Value {
    let template = &control_plane["spec"]["kubeadmConfigSpec"];
    let mut spec = without_key(template, "initConfiguration");
    let control_plane = &mut spec["joinConfiguration"]["controlPlane"];
    if control_plane.is_null() {
        *control_plane = json!({});
    }
    spec
}

/// A copy of the Machine `original`, Cluster API's object for a node, with another `name`.
fn machine_like(original: &Value, name: &str) -> Value {
    // `providerID` names the node of the original. The copy has no node yet.
    let mut spec = without_key(&original["spec"], "providerID");
    // The copy has a kubeadm configuration and an infrastructure object of its own, both with its name.
    spec["bootstrap"] = json!({"configRef": reference(BOOTSTRAP_API, "KubeadmConfig", name)});
    spec["infrastructureRef"]["name"] = json!(name);

    let mut machine = object(CORE_API, "Machine", name, &spec);
    // With the same labels and owner, Cluster API treats the copy as a Machine that it has created itself.
    copy_metadata(
        original,
        &mut machine,
        &["labels", "annotations", "ownerReferences"],
    );
    machine
}

fn copy_metadata(from: &Value, to: &mut Value, keys: &[&str]) {
    for key in keys {
        to["metadata"][key] = from["metadata"][key].clone();
    }
}

fn without_key(map: &Value, key: &str) -> Value {
    let mut map = map.as_object().cloned().unwrap_or_default();
    map.retain(|other, _| other != key);
    Value::Object(map)
}

/// The status of infrastructure that is ready.
pub(super) fn provisioned_status() -> Value {
    json!({"status": {"initialization": {"provisioned": true}}})
}

#[cfg(test)]
mod tests {
    use super::super::kubeadm_settings::tests::translated;
    use super::*;

    #[test]
    fn copies_of_a_machine_lack_its_identity() {
        let control_plane =
            json!({"spec": {"kubeadmConfigSpec": translated("{}").kubeadm_config_spec}});
        let machine = json!({
            "metadata": {"name": "one-x", "uid": "1", "labels": {"cluster.x-k8s.io/control-plane": ""}, "ownerReferences": [{"uid": "0"}]},
            "spec": {"version": "v1.36.3", "providerID": "joinder:///cp1", "infrastructureRef": {"kind": "JoinderMachine", "name": "one-x"}},
        });

        let list = copy_machine(&control_plane, &machine, &["two".into(), "three".into()]);
        let items = list["items"].as_array().expect("a list");
        let kinds: Vec<&str> = items
            .iter()
            .filter_map(|item| item["kind"].as_str())
            .collect();
        assert_eq!(
            kinds,
            ["JoinderMachine", "KubeadmConfig", "Machine"].repeat(2)
        );

        let config = &items[4];
        assert_eq!(config["spec"]["initConfiguration"], Value::Null);
        assert_eq!(
            config["spec"]["joinConfiguration"]["controlPlane"],
            json!({})
        );

        let copy = &items[5];
        assert_eq!(
            copy["spec"]["infrastructureRef"],
            json!({"kind": "JoinderMachine", "name": "three"})
        );
        assert_eq!(
            (&copy["spec"]["providerID"], &copy["spec"]["version"]),
            (&Value::Null, &json!("v1.36.3"))
        );
        assert_eq!(
            (
                &copy["metadata"]["uid"],
                &copy["metadata"]["ownerReferences"]
            ),
            (&Value::Null, &json!([{"uid": "0"}]))
        );
    }
}
