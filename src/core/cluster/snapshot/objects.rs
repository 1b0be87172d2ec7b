//! The API objects that kubeadm has written, without what controllers add to them in their own time.

use joinder_model::event::snapshot::{Documents, Fields};
use joinder_model::event::{Collected, NotCollected};
use serde_json::{Value, json};

use super::facts::{KUBEADM_ANNOTATION_PREFIX, lasting_taints};
use super::fields::split_value;
use crate::Cluster;

const CORE: &str = "/api/v1";
const APPS: &str = "/apis/apps/v1";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
const NODES: &str = "nodes";
/// Secrets are never read.
const RESOURCES: [(&str, &str); 9] = [
    (CORE, NODES),
    (CORE, "configmaps"),
    (CORE, "services"),
    (APPS, "deployments"),
    (APPS, "daemonsets"),
    (RBAC, "roles"),
    (RBAC, "rolebindings"),
    (RBAC, "clusterroles"),
    (RBAC, "clusterrolebindings"),
];
/// Leaves out the many roles that the API server creates itself.
const WITHOUT_BUILT_IN: &str = "labelSelector=!kubernetes.io/bootstrapping";
/// How the paths of the fields begin that others than kubeadm set.
const FOREIGN_FIELDS: [&str; 5] = [
    "status",
    "metadata.uid",
    "metadata.annotations.deployment.kubernetes.io/",
    "metadata.annotations.deprecated.daemonset.",
    "data.jws-kubeconfig-",
];

pub(super) async fn read_objects(cluster: &Cluster) -> Collected<Documents> {
    let mut documents = Documents::new();
    for (group, resource) in RESOURCES {
        let list = cluster
            .get_json(&format!("{group}/{resource}?{WITHOUT_BUILT_IN}"))
            .await
            .map_err(NotCollected::from_error)?;

        for object in list["items"].as_array().into_iter().flatten() {
            if resource == NODES {
                documents.insert(name_object(resource, object), describe_node(object));
            } else if is_written_by_kubeadm(object) {
                documents.insert(name_object(resource, object), describe_object(object));
            }
        }
    }
    Ok(documents)
}

fn name_object(resource: &str, object: &Value) -> String {
    let name = object["metadata"]["name"].as_str().unwrap_or_default();
    match object["metadata"]["namespace"].as_str() {
        Some(namespace) => format!("{resource} {namespace}/{name}"),
        None => format!("{resource} {name}"),
    }
}

fn is_written_by_kubeadm(object: &Value) -> bool {
    let writers = object["metadata"]["managedFields"].as_array();
    writers
        .into_iter()
        .flatten()
        .any(|writer| writer["manager"] == "kubeadm")
}

fn describe_object(object: &Value) -> Fields {
    let mut fields = split_value(object);
    fields.retain(|path, _| !FOREIGN_FIELDS.iter().any(|start| path.starts_with(start)));
    fields
}

fn describe_node(object: &Value) -> Fields {
    let metadata = &object["metadata"];
    let mut annotations = metadata["annotations"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    annotations.retain(|name, _| name.starts_with(KUBEADM_ANNOTATION_PREFIX));
    let mut taints = lasting_taints(object);
    taints.sort_unstable();

    split_value(&json!({
        "metadata": {"labels": metadata["labels"], "annotations": annotations},
        "spec": {"taints": taints, "unschedulable": object["spec"]["unschedulable"]},
    }))
}
