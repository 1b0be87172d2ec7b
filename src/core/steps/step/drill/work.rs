//! The work that a drill asks of a cluster: it creates an object, waits until a component has acted on it, and deletes it.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::drilled_cluster::{Checked, DrilledCluster};
use crate::fault::Component;
use crate::step::elected_component::{CONTROLLER_MANAGER, ElectedComponent};
use crate::step::{ApiError, NotYet, RequestedConfig, Result, StepError, send_api_request};
use joinder_agent::pki::{CertificateSpec, KeyUsage, check_trust};
use joinder_agent::{Caller, Method};
use joinder_cluster::node::Node;
use joinder_model::event::DRILL_OBJECT_PREFIX;
use joinder_system::random;

/// The shortest that the API allows.
const CERTIFICATE_SECONDS: u32 = 600;

/// The old and the new name of a controller, as `--controllers` takes them.
type ControllerNames = [&'static str; 2];
const REPLICA_SETS: ControllerNames = ["replicaset", "replicaset-controller"];
const SERVICE_ACCOUNTS: ControllerNames = ["serviceaccount", "serviceaccount-controller"];
const APPROVING: ControllerNames = [
    "csrapproving",
    "certificatesigningrequest-approving-controller",
];
const SIGNING: ControllerNames = ["csrsigning", "certificatesigningrequest-signing-controller"];

pub(super) struct Work {
    collection: &'static str,
    /// Without its `metadata`.
    object: Value,
    /// The controllers that it needs.
    controllers: &'static [ControllerNames],
    /// What has yet to happen to the stored object.
    find_missing: fn(&Value) -> Option<String>,
    /// For a certificate: by node, the CAs of which one has to have signed it.
    authorities: BTreeMap<String, Vec<u8>>,
}

impl Work {
    pub(super) fn write() -> Self {
        Self {
            collection: "/api/v1/namespaces/kube-system/configmaps",
            object: json!({"apiVersion": "v1", "kind": "ConfigMap"}),
            controllers: &[],
            authorities: BTreeMap::new(),
            find_missing: |_| None,
        }
    }

    /// What shows that this component works.
    pub(super) fn for_component(component: &ElectedComponent) -> Self {
        match component.process {
            Component::KubeScheduler => Self::pod(),
            _ => Self::replica_set(),
        }
    }

    fn pod() -> Self {
        Self {
            collection: "/api/v1/namespaces/kube-system/pods",
            object: json!({"apiVersion": "v1", "kind": "Pod", "spec": pod_spec()}),
            controllers: &[SERVICE_ACCOUNTS],
            authorities: BTreeMap::new(),
            find_missing: |pod| {
                let reason = pod["status"]["conditions"][0]["message"].as_str();
                let reason = reason.unwrap_or("the pod is not bound to a node");
                pod["spec"]["nodeName"].is_null().then(|| reason.to_owned())
            },
        }
    }

    fn replica_set() -> Self {
        let labels = json!({"app": DRILL_OBJECT_PREFIX});
        let spec = json!({
            "replicas": 0,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod_spec()},
        });
        Self {
            collection: "/apis/apps/v1/namespaces/kube-system/replicasets",
            object: json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "spec": spec}),
            controllers: &[REPLICA_SETS],
            authorities: BTreeMap::new(),
            find_missing: |set| {
                let is_unseen = set["status"]["observedGeneration"].is_null();
                is_unseen.then(|| "a new ReplicaSet has no status".to_owned())
            },
        }
    }

    /// The request of a kubelet for its client certificate. It is also approved if the administrator sends it.
    pub(super) fn certificate(
        node_name: &str,
        authorities: BTreeMap<String, Vec<u8>>,
    ) -> Result<Self> {
        let subject = CertificateSpec {
            organization: Some("system:nodes".to_owned()),
            ..CertificateSpec::new(&format!("system:node:{node_name}"), KeyUsage::Client)
        };
        let request = (subject.to_signing_request())
            .map_err(|error| StepError::failed("create a signing request", error))?;
        let spec = json!({
            "signerName": "kubernetes.io/kube-apiserver-client-kubelet",
            "usages": ["digital signature", "client auth"],
            "expirationSeconds": CERTIFICATE_SECONDS,
            "request": STANDARD.encode(request),
        });

        Ok(Self {
            collection: "/apis/certificates.k8s.io/v1/certificatesigningrequests",
            object: json!({"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "spec": spec}),
            controllers: &[APPROVING, SIGNING],
            authorities,
            find_missing: |request| {
                let status = &request["status"];
                let last_condition = status["conditions"].as_array().and_then(|it| it.last());
                let state = last_condition
                    .and_then(|it| it["type"].as_str())
                    .unwrap_or("Pending");
                let missing =
                    format!("the CertificateSigningRequest is {state}, and has no certificate");
                status["certificate"].is_null().then_some(missing)
            },
        })
    }

    fn check(&self, stored: &Value) -> Result<(), NotYet> {
        if let Some(missing) = (self.find_missing)(stored) {
            return Err(missing.into());
        }
        for (node, authorities) in &self.authorities {
            let issued =
                STANDARD.decode(stored["status"]["certificate"].as_str().unwrap_or_default())?;
            check_trust(&issued, authorities).map_err(|reason| {
                format!("{node} would refuse the issued certificate, because {reason}")
            })?;
        }
        Ok(())
    }

    fn kind(&self) -> &str {
        self.object["kind"].as_str().unwrap_or_default()
    }
}

/// It may be bound to any node, satisfies the Pod Security Standard `restricted`, and never starts.
fn pod_spec() -> Value {
    json!({
        "tolerations": [{"operator": "Exists"}],
        "terminationGracePeriodSeconds": 0,
        "automountServiceAccountToken": false,
        "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [{
            "name": DRILL_OBJECT_PREFIX,
            "image": "joinder.invalid/drill",
            "imagePullPolicy": "Never",
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
        }],
    })
}

/// Whether the controller manager's flag `--controllers` has this one.
fn is_enabled(flag: &str, names: ControllerNames) -> bool {
    for entry in flag.split(',') {
        if names.contains(&entry.trim_start_matches('-')) {
            return !entry.starts_with('-');
        }
    }
    flag.split(',').any(|entry| entry == "*")
}

fn find_disabled_controller(work: &Work, config: &RequestedConfig) -> Option<&'static str> {
    let flag = CONTROLLER_MANAGER
        .flag(config, "controllers")
        .unwrap_or("*");
    let has_no_key = CONTROLLER_MANAGER.flag(config, "cluster-signing-key-file") == Some("");
    let is_installed = CONTROLLER_MANAGER.is_installed(config);

    let mut controllers = work.controllers.iter();
    let [old_name, _] = controllers.find(|&&names| {
        !is_installed || !is_enabled(flag, names) || (names == SIGNING && has_no_key)
    })?;
    Some(old_name)
}

/// Sends requests from one node.
#[derive(Clone, Copy)]
pub(super) struct Client<'a> {
    pub(super) drill: &'a DrilledCluster<'a>,
    pub(super) node: &'a Node,
    pub(super) caller: Caller,
}

impl<'a> Client<'a> {
    pub(super) fn local_admin(drill: &'a DrilledCluster<'a>, node: &'a Node) -> Self {
        let caller = Caller::LocalAdmin;
        Self {
            drill,
            node,
            caller,
        }
    }

    pub(super) async fn send(self, method: Method, path: &str) -> Result<Value, ApiError> {
        send_api_request(self.node, self.caller, method, path).await
    }

    /// `problem` says what it means if the work is not done within `limit`.
    pub(super) async fn require(
        self,
        work: Work,
        problem: &str,
        limit: Duration,
    ) -> Result<Checked> {
        if let Some(controller) = find_disabled_controller(&work, &self.drill.config) {
            let kind = work.kind();
            let omission = format!(
                "no {kind} was tried, because the configuration turns the controller {controller} off"
            );
            return Ok(self.drill.omit(omission));
        }

        let suffix = random::word(5).map_err(|error| StepError::failed("name an object", error))?;
        let name = format!("{DRILL_OBJECT_PREFIX}-{suffix}");
        let attempt = async || self.create_and_check(&work, &name).await;
        let result = self.drill.wait_for(problem, limit, attempt).await;

        // An object that stays does no harm, and an error here would hide the result.
        let path = format!("{}/{name}", work.collection);
        let _ = Self::local_admin(self.drill, self.node)
            .send(Method::Delete, &path)
            .await;
        result
    }

    async fn create_and_check(self, work: &Work, name: &str) -> Result<Checked, NotYet> {
        let mut reply = self
            .send(Method::Get, &format!("{}/{name}", work.collection))
            .await;
        if matches!(reply, Err(ApiError::Status { status: 404, .. })) {
            let mut object = work.object.clone();
            object["metadata"] = json!({"name": name});
            reply = self
                .send(Method::Post(object.to_string()), work.collection)
                .await;
        }

        // What refuses the kubelet would also refuse its real requests.
        let (kind, accepted_kinds) = (work.kind(), &self.drill.accepted_kinds);
        let may_refuse = self.caller != Caller::Kubelet && !accepted_kinds.borrow().contains(kind);
        if let Some(error) = reply
            .as_ref()
            .err()
            .filter(|it| may_refuse && it.is_denial())
        {
            let reason = error.to_string().replace(name, DRILL_OBJECT_PREFIX);
            return Ok(self.drill.omit(format!(
                "no {kind} was tried while the API refused it: {reason}"
            )));
        }

        work.check(&reply?)?;
        accepted_kinds.borrow_mut().insert(kind.to_owned());
        Ok(Checked::Passed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_controller_is_enabled_as_the_controller_manager_decides() {
        for (flag, expected) in [
            ("*,bootstrapsigner,tokencleaner", true),
            ("*,-csrsigning", false),
            ("-certificatesigningrequest-signing-controller,*", false),
            ("csrsigning", true),
            ("deployment,replicaset", false),
        ] {
            assert_eq!(is_enabled(flag, SIGNING), expected, "{flag}");
        }
    }
}
