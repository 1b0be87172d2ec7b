//! Settings with which `kubeadm init` works, but a later join does not. The files in `src/core/diagnosis/causes/` say what follows from each.

use semver::Version;
use serde_json::Value;

use super::change_report::ConfigReport;
use super::document::{
    CONTROLLER_MANAGER_FLAGS, DISCOVERY_SERVER, Document, ENDPOINT, ETCD_IMAGE_TAG,
    KUBELET_CONFIGURATION, SCHEDULER_FLAGS,
};
use super::hidden_mistakes::is_endpoint;
use super::read::{ConfigFile, Format};
use super::removed_settings::removed_flags;
use super::value_rule::is_placeholder;
use crate::kubeadm::flags_of_one_node::{
    API_SERVER_FLAGS, ETCD_FLAGS, has_address_of_one_node, list_flags_of_one_node,
};
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, JOIN_CONFIGURATION, flag_value};
use crate::kubeadm::version_rules::VersionRules;
use crate::layout::host_scanner::WrittenHost;
use joinder_diagnosis::{Fact, FactKind};
use joinder_model::event::Product;
use joinder_model::workflow::Endpoint;

/// What a flag of a Go program takes for false.
const FALSE_SPELLINGS: [&str; 6] = ["false", "False", "FALSE", "f", "F", "0"];

impl ConfigFile {
    /// Finds the settings that can break a join. The description of each one begins with the file's path.
    pub fn find_join_hazards(&self) -> Vec<Fact> {
        self.hazards_with_version(self.stated_version().as_ref())
    }

    /// Warns of each hazard in the file, and says so if the test cluster, which gets `translated`, does not have it.
    pub(super) fn warn_of_hazards(
        &self,
        translated: &[Document],
        test_version: Option<&Version>,
        test_endpoint: Endpoint,
        report: &mut ConfigReport,
    ) {
        let mut test_file = Self {
            documents: translated.to_vec(),
            ..self.clone()
        };
        // The test cluster gets that etcd by its image, and not by its documents.
        if report.chosen_versions.contains(&Product::Etcd) {
            let tag = self.text(CLUSTER_CONFIGURATION, ETCD_IMAGE_TAG);
            for document in &mut test_file.documents {
                if let Some(Value::Object(etcd)) = document.value.pointer_mut("/etcd/local") {
                    etcd.insert("imageTag".to_owned(), tag.into());
                }
            }
        }
        let mut remaining = test_file.hazards_with_version(test_version);
        if test_endpoint != Endpoint::None {
            remaining.retain(|hazard| hazard.kind != FactKind::NoEndpoint);
        }

        for hazard in self.find_join_hazards() {
            let note = if remaining.iter().any(|other| other.kind == hazard.kind) {
                "`joinder explain` with this file says why"
            } else {
                "the test cluster does not show this"
            };
            report.add_warning(format!("{}; {note}", describe_hazard(&hazard)));
        }
    }

    fn hazards_with_version(&self, version: Option<&Version>) -> Vec<Fact> {
        let mut hazards = Vec::new();

        for document in &self.documents {
            hazards.extend(hazards_of_document(document, version));
            if document.kind == JOIN_CONFIGURATION {
                hazards.extend(self.advertised_address_hazard(document));
            }
        }

        // kind and Cluster API set the endpoint themselves.
        if self.format != Format::Kubeadm || self.joins_only_workers() {
            hazards.retain(|hazard| hazard.kind != FactKind::NoEndpoint);
        }
        for hazard in &mut hazards {
            hazard.description = format!("{}: {}", self.path.display(), hazard.description);
        }
        hazards
    }

    /// Returns the warnings from reading the file, and about what only breaks a join that the file does not describe.
    pub fn find_join_warnings(&self) -> Vec<String> {
        let mut report = self.new_report();
        if let Some(version) = self.stated_version() {
            self.warn_of_removed_settings(&version, &mut report);
        }

        let lacks_endpoint = self.has_cluster_configuration()
            && self.text(CLUSTER_CONFIGURATION, ENDPOINT).is_none();
        if self.format == Format::Kubeadm && lacks_endpoint && self.joins_only_workers() {
            report.warn("its only joins are of workers; a second control plane would need a `controlPlaneEndpoint`");
        }
        report.warnings
    }

    fn joins_only_workers(&self) -> bool {
        let mut joins = self.documents_of_kind(JOIN_CONFIGURATION).peekable();
        joins.peek().is_some() && !joins.any(Document::is_for_control_plane)
    }

    /// Returns a fact if a joining node advertises the address of the endpoint. That address belongs to a load balancer
    /// or to another node, so the joining node cannot have it.
    fn advertised_address_hazard(&self, join: &Document) -> Option<Fact> {
        let address = join.text(join.advertise_address_pointer())?;
        // A file that only has a `JoinConfiguration` names the endpoint as the server to join through.
        let endpoint = self
            .text(CLUSTER_CONFIGURATION, ENDPOINT)
            .or(join.text(DISCOVERY_SERVER))?;
        if WrittenHost::of_endpoint(endpoint) != WrittenHost::of_host(address) {
            return None;
        }

        let description = format!("`advertiseAddress` is {address}, the address of the endpoint");
        Some(Fact::new(FactKind::AdvertisesEndpoint, description).with("address", address))
    }
}

pub(super) fn describe_hazard(hazard: &Fact) -> String {
    let description = &hazard.description;
    format!("{description}. That can break the join of a control-plane node")
}

/// The hazards that a document has by itself.
pub(super) fn hazards_of_document(document: &Document, version: Option<&Version>) -> Vec<Fact> {
    let mut hazards = Vec::new();
    if document.kind == CLUSTER_CONFIGURATION {
        hazards.extend(endpoint_hazard(document));
        hazards.extend(
            list_flags_of_one_node(&document.value)
                .iter()
                .map(Fact::from),
        );
        hazards.extend(several_learners_hazard(document));
        hazards.extend(version.and_then(|version| too_old_etcd(document, version)));
        hazards.extend(api_server_hazards(document, version));
        hazards.extend(bind_address_hazards(document));
    } else if document.kind == KUBELET_CONFIGURATION {
        hazards.extend(kubelet_hazards(document));
    }
    hazards
}

fn endpoint_hazard(cluster: &Document) -> Option<Fact> {
    match cluster.text(ENDPOINT) {
        None => Some(Fact::new(
            FactKind::NoEndpoint,
            "the ClusterConfiguration has no `controlPlaneEndpoint`",
        )),
        Some(endpoint) if is_endpoint(endpoint) || is_placeholder(endpoint) => None,
        Some(_) => Some(Fact::new(
            FactKind::InvalidEndpoint,
            "`controlPlaneEndpoint` is not HOST or HOST:PORT",
        )),
    }
}

/// With several learners, a node that joins at the same time as another can get an outdated member list.
fn several_learners_hazard(cluster: &Document) -> Option<Fact> {
    let flag = Flags::new(cluster, ETCD_FLAGS, "etcd").get("max-learners")?;
    let max_learners: u32 = flag.value.parse().ok()?;
    (max_learners > 1).then(|| flag.to_fact(FactKind::SeveralLearnersAllowed))
}

fn too_old_etcd(cluster: &Document, version: &Version) -> Option<Fact> {
    let rules = VersionRules::for_version(&version.to_string()).ok()?;
    let tag = cluster.text(ETCD_IMAGE_TAG)?;

    let error = rules
        .check_can_start_etcd(tag.trim_start_matches('v'))
        .err()?;
    Some(Fact::new(FactKind::EtcdTooOld, error.to_string()))
}

/// Finds the flags of the API server that can break a join. All control planes get the same flags.
fn api_server_hazards(cluster: &Document, version: Option<&Version>) -> Vec<Fact> {
    let flags = Flags::new(cluster, API_SERVER_FLAGS, "API server");
    let mut facts = Vec::new();

    // A node that joins with a token first reads the ConfigMap `cluster-info`, as an anonymous user.
    if let Some(flag) = flags.get("anonymous-auth")
        && FALSE_SPELLINGS.contains(&flag.value)
    {
        facts.push(flag.to_fact(FactKind::AnonymousAuthOff));
    }
    for name in version
        .into_iter()
        .flat_map(|version| removed_flags(API_SERVER_FLAGS, version))
    {
        if let Some(flag) = flags.get(name) {
            facts.push(flag.to_fact(FactKind::RemovedApiServerFlag));
        }
    }

    facts
}

fn bind_address_hazards(cluster: &Document) -> impl Iterator<Item = Fact> {
    [
        (CONTROLLER_MANAGER_FLAGS, "controller manager"),
        (SCHEDULER_FLAGS, "scheduler"),
    ]
    .into_iter()
    .filter_map(|(pointer, component)| Flags::new(cluster, pointer, component).get("bind-address"))
    .filter(|flag| has_address_of_one_node(flag.value))
    .map(|flag| flag.to_fact(FactKind::SettingOfOneNode))
}

/// kubeadm gives the kubelet's configuration to every node that joins.
fn kubelet_hazards(kubelet: &Document) -> Vec<Fact> {
    let mut facts = Vec::new();
    for key in ["address", "healthzBindAddress", "providerID"] {
        if let Some(value) = kubelet.text(&format!("/{key}"))
            && (key == "providerID" || has_address_of_one_node(value))
            && !is_placeholder(value)
        {
            facts.push(Fact::new(
                FactKind::SettingOfOneNode,
                format!("every kubelet gets `{key}: {value}`"),
            ));
        }
    }
    facts
}

/// The `extraArgs` of a component.
struct Flags<'a> {
    list: &'a Value,
    component: &'static str,
}

impl<'a> Flags<'a> {
    fn new(cluster: &'a Document, pointer: &str, component: &'static str) -> Self {
        Self {
            list: cluster.value.pointer(pointer).unwrap_or(&Value::Null),
            component,
        }
    }

    fn get(&self, name: &'static str) -> Option<Flag<'a>> {
        Some(Flag {
            component: self.component,
            name,
            value: flag_value(self.list, name).as_str()?,
        })
    }
}

/// A flag that a component gets on all control planes.
struct Flag<'a> {
    component: &'static str,
    name: &'static str,
    value: &'a str,
}

impl Flag<'_> {
    fn to_fact(&self, kind: FactKind) -> Fact {
        Fact::of_shared_flag(kind, self.component, self.name, self.value)
    }
}
