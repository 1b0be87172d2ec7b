//! The objects that the user of Cluster API writes.

use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::{Cluster, PodSubnet};
use crate::step::{Result, StepError, World, init_documents};
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;

/// The group of joinder's own kinds, with their version.
pub(super) const INFRASTRUCTURE: &str = "infrastructure.cluster.x-k8s.io/v1alpha1";
pub(super) const CORE: &str = "cluster.x-k8s.io/v1beta2";
const BOOTSTRAP: &str = "bootstrap.cluster.x-k8s.io/v1beta2";
pub(super) const CONTROL_PLANE: &str = "controlplane.cluster.x-k8s.io/v1beta2";
/// Documents that Cluster API's kubeadm configuration has no place for. They are added to the file for `kubeadm init`.
const MORE: &str = "/etc/joinder/kubeadm.yaml";
const ADD_MORE: &str = "[ ! -e /run/kubeadm/kubeadm.yaml ] || cat /etc/joinder/kubeadm.yaml >>/run/kubeadm/kubeadm.yaml";

/// What is asked of the `KubeadmControlPlane`.
pub(super) struct Wanted {
    pub(super) replicas: u8,
    pub(super) max_surge: u8,
    pub(super) rollout: bool,
    pub(super) remediate_after: Option<Duration>,
}

/// All objects as a list. kubeadm is configured as in joinder's other clusters.
pub(super) fn of(world: &World, cluster: &Cluster, wanted: &Wanted, stop: &Stop) -> Result<Value> {
    let documents = init_documents(world, cluster, cluster.first(), stop)?;
    let kubeadm = kubeadm(&documents).map_err(StepError::Failed)?;
    let (name, metadata) = (
        &cluster.name,
        json!({"name": cluster.name, "namespace": "default"}),
    );
    let (host, port) = cluster
        .endpoint
        .rsplit_once(':')
        .unwrap_or((&cluster.endpoint, "6443"));
    let reference = |group: &str, kind: &str| json!({"apiGroup": group.split('/').next(), "kind": kind, "name": name});
    let object = |group: &str, kind: &str, spec: Value| json!({"apiVersion": group, "kind": kind, "metadata": metadata, "spec": spec});
    let PodSubnet { pods, services, .. } = world.topology.pod_subnet;
    let mut control_plane = json!({
        "replicas": wanted.replicas,
        "version": cluster.kubernetes,
        "rollout": {"strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": wanted.max_surge}}},
        "machineTemplate": {"spec": {"infrastructureRef": reference(INFRASTRUCTURE, "JoinderMachineTemplate")}},
        "kubeadmConfigSpec": kubeadm,
    });
    if wanted.rollout {
        control_plane["rollout"]["after"] = json!(Stamp::now().wall.to_string());
    }
    let mut items = vec![
        object(
            INFRASTRUCTURE,
            "JoinderCluster",
            json!({"controlPlaneEndpoint": {"host": host, "port": port.parse::<u16>().unwrap_or(6443)}}),
        ),
        object(
            INFRASTRUCTURE,
            "JoinderMachineTemplate",
            json!({"template": {"spec": {}}}),
        ),
        object(CONTROL_PLANE, "KubeadmControlPlane", control_plane),
        object(
            CORE,
            "Cluster",
            json!({
                "paused": false,
                "clusterNetwork": {"pods": {"cidrBlocks": [pods.to_string()]}, "services": {"cidrBlocks": [services.to_string()]}},
                "controlPlaneRef": reference(CONTROL_PLANE, "KubeadmControlPlane"),
                "infrastructureRef": reference(INFRASTRUCTURE, "JoinderCluster"),
            }),
        ),
    ];
    if let Some(limit) = wanted.remediate_after {
        let unhealthy = |status: &str| json!({"type": "Ready", "status": status, "timeoutSeconds": limit.as_secs()});
        let spec = json!({
            "clusterName": name,
            "selector": {"matchLabels": {"cluster.x-k8s.io/control-plane": ""}},
            "checks": {"unhealthyNodeConditions": [unhealthy("Unknown"), unhealthy("False")]},
        });
        items.push(object(CORE, "MachineHealthCheck", spec));
    }
    Ok(json!({"apiVersion": "v1", "kind": "List", "items": items}))
}

/// More Machines with these names and all that belongs to them, as the `KubeadmControlPlane` writes them. `machine`: one that it has written.
pub(super) fn more_machines(control_plane: &Value, machine: &Value, names: &[String]) -> Value {
    let without = |from: &Value, keys: &[&str]| {
        let all = from
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(key, _)| !keys.contains(&key.as_str()));
        all.map(|(key, value)| (key.clone(), value.clone()))
            .collect::<Value>()
    };
    let mut config = without(
        &control_plane["spec"]["kubeadmConfigSpec"],
        &["initConfiguration"],
    );
    config["joinConfiguration"]["controlPlane"] = json!({});
    let items = names.iter().flat_map(|name| {
        let metadata = json!({"name": name, "namespace": "default", "labels": machine["metadata"]["labels"]});
        let mut whole = metadata.clone();
        for key in ["annotations", "ownerReferences"] {
            whole[key] = machine["metadata"][key].clone();
        }
        let mut spec = without(&machine["spec"], &["providerID"]);
        spec["bootstrap"] = json!({"configRef": {"apiGroup": "bootstrap.cluster.x-k8s.io", "kind": "KubeadmConfig", "name": name}});
        spec["infrastructureRef"]["name"] = json!(name);
        [
            json!({"apiVersion": INFRASTRUCTURE, "kind": "JoinderMachine", "metadata": metadata, "spec": {}}),
            json!({"apiVersion": BOOTSTRAP, "kind": "KubeadmConfig", "metadata": metadata, "spec": config}),
            json!({"apiVersion": CORE, "kind": "Machine", "metadata": whole, "spec": spec}),
        ]
    });
    json!({"apiVersion": "v1", "kind": "List", "items": items.collect::<Vec<_>>()})
}

/// The status of infrastructure that is ready.
pub(super) fn provisioned() -> Value {
    json!({"status": {"initialization": {"provisioned": true}}})
}

/// A `KubeadmConfigSpec` with what these documents for `kubeadm init` say.
fn kubeadm(documents: &str) -> Result<Value, String> {
    let parsed: Result<Vec<Value>, _> = documents
        .split("---\n")
        .map(serde_saphyr::from_str)
        .collect();
    let (ours, more): (Vec<Value>, Vec<Value>) = parsed
        .map_err(|e| e.to_string())?
        .into_iter()
        .partition(|document| {
            ["ClusterConfiguration", "InitConfiguration"]
                .map(Some)
                .contains(&document["kind"].as_str())
        });
    let document = |kind: &str| {
        ours.iter()
            .find(|document| document["kind"] == kind)
            .cloned()
            .unwrap_or_default()
    };
    let (cluster, init) = (
        document("ClusterConfiguration"),
        document("InitConfiguration"),
    );
    if cluster["apiVersion"]
        .as_str()
        .is_none_or(|version| version.ends_with("v1beta3"))
    {
        return Err("`capi` needs Kubernetes 1.31 or newer".into());
    }
    let parts = [
        "apiServer",
        "controllerManager",
        "scheduler",
        "etcd",
        "featureGates",
    ];
    let cluster: Value = parts
        .into_iter()
        .filter_map(|part| Some((part.to_owned(), cluster.get(part)?.clone())))
        .collect();
    let registration = json!({"nodeRegistration": {
        "criSocket": init["nodeRegistration"]["criSocket"],
        "ignorePreflightErrors": init["nodeRegistration"]["ignorePreflightErrors"],
        "kubeletExtraArgs": [{"name": "provider-id", "value": "joinder:///{{ ds.meta_data.instance_id }}"}],
    }});
    let more: Result<Vec<String>, _> = more.iter().map(serde_saphyr::to_string).collect();
    let more = format!("---\n{}", more.map_err(|e| e.to_string())?.join("---\n"));
    Ok(json!({
        "format": "cloud-config",
        "files": [{"path": MORE, "content": more}],
        "preKubeadmCommands": [ADD_MORE],
        "clusterConfiguration": cluster,
        "initConfiguration": registration,
        "joinConfiguration": registration,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOCUMENTS: &str = "apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: one
kubernetesVersion: v1.36.3
apiServer: {certSANs: [localhost]}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
nodeRegistration: {name: cp-1, criSocket: unix:///x, ignorePreflightErrors: [Swap], kubeletExtraArgs: [{name: node-ip, value: 10.0.0.1}]}
---
kind: KubeletConfiguration
failSwapOn: false
";

    #[test]
    fn kubeadm_gets_the_same_settings_as_without_cluster_api() {
        insta::assert_json_snapshot!("kubeadm_config_spec", kubeadm(DOCUMENTS).expect("made"));
        let old = DOCUMENTS.replace("v1beta4", "v1beta3");
        assert!(kubeadm(&old).is_err_and(|why| why.contains("1.31")));
    }

    #[test]
    fn added_machines_are_like_the_first_one_but_for_what_is_its_own() {
        let control_plane =
            json!({"spec": {"kubeadmConfigSpec": kubeadm(DOCUMENTS).expect("made")}});
        let machine = json!({
            "metadata": {"name": "one-x", "uid": "1", "labels": {"cluster.x-k8s.io/control-plane": ""}, "ownerReferences": [{"uid": "0"}]},
            "spec": {"version": "v1.36.3", "providerID": "joinder:///cp1", "infrastructureRef": {"kind": "JoinderMachine", "name": "one-x"}},
        });
        let all = more_machines(&control_plane, &machine, &["two".into(), "three".into()]);
        let items = all["items"].as_array().expect("a list");
        let kinds: Vec<&str> = items
            .iter()
            .filter_map(|item| item["kind"].as_str())
            .collect();
        assert_eq!(
            kinds,
            ["JoinderMachine", "KubeadmConfig", "Machine"].repeat(2)
        );
        let (config, copy) = (&items[4], &items[5]);
        assert_eq!(config["spec"]["initConfiguration"], Value::Null);
        assert_eq!(
            config["spec"]["joinConfiguration"]["controlPlane"],
            json!({})
        );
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
