//! The scheduler and the controller manager, of which one instance leads, and their Leases.

use jiff::Timestamp;
use serde_json::Value;

use super::RequestedConfig;
use crate::fault::Component;

pub struct ElectedComponent {
    pub(super) process: Component,
    /// Its key in `ClusterConfiguration`.
    section: &'static str,
    init_phase: &'static str,
}

pub(super) const SCHEDULER: ElectedComponent = ElectedComponent {
    process: Component::KubeScheduler,
    section: "scheduler",
    init_phase: "control-plane/scheduler",
};
pub(super) const CONTROLLER_MANAGER: ElectedComponent = ElectedComponent {
    process: Component::KubeControllerManager,
    section: "controllerManager",
    init_phase: "control-plane/controller-manager",
};
pub const ELECTED_COMPONENTS: [ElectedComponent; 2] = [SCHEDULER, CONTROLLER_MANAGER];

impl ElectedComponent {
    pub fn name(&self) -> &'static str {
        self.process.as_str()
    }

    pub(super) fn is_installed(&self, config: &RequestedConfig) -> bool {
        !config.documents.skips_init_phase(self.init_phase)
    }

    pub fn elects_leader(&self, config: &RequestedConfig) -> bool {
        let flag = self.flag(config, "leader-elect");
        let is_turned_off = flag
            .is_some_and(|value| value == "0" || value.eq_ignore_ascii_case("false"))
            || config.has_patch_with(self.name(), "--leader-elect=false");
        !is_turned_off && self.is_installed(config)
    }

    pub fn lease<'a>(&self, config: &'a RequestedConfig) -> LeaseName<'a> {
        let name = self.flag(config, "leader-elect-resource-name");
        let namespace = self.flag(config, "leader-elect-resource-namespace");
        LeaseName {
            namespace: namespace.unwrap_or("kube-system"),
            name: name.unwrap_or(self.name()),
        }
    }

    pub(super) fn flag<'a>(&self, config: &'a RequestedConfig, name: &str) -> Option<&'a str> {
        config.documents.component_flag(self.section, name)
    }
}

#[derive(Clone, Copy)]
pub struct LeaseName<'a> {
    pub(super) namespace: &'a str,
    pub name: &'a str,
}

impl LeaseName<'_> {
    pub fn collection(self) -> String {
        format!(
            "/apis/coordination.k8s.io/v1/namespaces/{}/leases",
            self.namespace
        )
    }

    pub(super) fn path(self) -> String {
        format!("{}/{}", self.collection(), self.name)
    }
}

pub fn is_renewed_since(lease: &Value, since: Timestamp) -> bool {
    // A leader that steps down writes a new time too, without a holder.
    let holder = lease["spec"]["holderIdentity"].as_str().unwrap_or_default();
    let renewed = lease["spec"]["renewTime"].as_str().unwrap_or_default();
    !holder.is_empty() && renewed.parse().is_ok_and(|time: Timestamp| time >= since)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_lease_that_is_old_or_released_is_not_held() {
        let since = "2030-01-01T10:00:05Z".parse().unwrap();

        for (holder, renewed, is_held) in [
            ("cp-1_5f", "2030-01-01T10:00:06.120000Z", true),
            ("cp-1_5f", "2030-01-01T10:00:04.120000Z", false),
            ("", "2030-01-01T10:00:06.120000Z", false),
            ("cp-1_5f", "", false),
        ] {
            let lease = json!({"spec": {"holderIdentity": holder, "renewTime": renewed}});
            assert_eq!(is_renewed_since(&lease, since), is_held, "{lease}");
        }
    }
}
