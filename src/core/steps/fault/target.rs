//! What a fault affects, as far as that is known before the run.

use super::Component;
use joinder_model::workflow::Selector;

/// What a fault affects, and on which nodes.
pub(crate) struct Target {
    /// The fault's key that selects the nodes.
    pub(super) nodes_key: &'static str,
    pub(super) nodes: Selector,
    resource: Resource,
    /// Otherwise it is only affected at the moment of the injection.
    pub(super) lasts_until_healed: bool,
    pub(super) accepts_load_balancer: bool,
}

#[derive(Debug, PartialEq)]
enum Resource {
    Component(Component),
    /// Packets from and to these nodes.
    Link(Selector),
    Network,
    File(String),
}

impl Target {
    fn new(resource: Resource, nodes: &Selector) -> Self {
        Self {
            nodes_key: "nodes",
            nodes: nodes.clone(),
            resource,
            lasts_until_healed: false,
            accepts_load_balancer: false,
        }
    }

    /// A node or a process, when the fault is injected.
    pub(super) fn component(component: Component, nodes: &Selector) -> Self {
        Self::new(Resource::Component(component), nodes)
    }

    /// The network link between `nodes`, which the key `nodes_key` selects, and `peers`.
    pub(super) fn link(nodes_key: &'static str, nodes: &Selector, peers: &Selector) -> Self {
        Self {
            nodes_key,
            ..Self::new(Resource::Link(peers.clone()), nodes)
        }
    }

    /// Everything that a node sends, until the fault is healed.
    pub(super) fn network(nodes: &Selector) -> Self {
        Self::new(Resource::Network, nodes).until_healed()
    }

    /// A file that only control planes have, until the fault is healed.
    pub(super) fn file(name: impl Into<String>, nodes: &Selector) -> Self {
        Self::new(Resource::File(name.into()), nodes).until_healed()
    }

    pub(super) fn until_healed(self) -> Self {
        Self {
            lasts_until_healed: true,
            ..self
        }
    }

    pub(super) fn or_load_balancer(self) -> Self {
        Self {
            accepts_load_balancer: true,
            ..self
        }
    }

    pub(super) fn selected_by(self, nodes_key: &'static str) -> Self {
        Self { nodes_key, ..self }
    }

    pub(super) fn is_kubeadm(&self) -> bool {
        self.resource == Resource::Component(Component::Kubeadm)
    }

    pub(super) fn is_in_management_cluster(&self) -> bool {
        matches!(self.resource, Resource::Component(component) if component.is_in_management_cluster())
    }

    /// Whether it only exists while its node runs.
    pub(super) fn is_inside_node(&self) -> bool {
        matches!(self.resource, Resource::Component(_) | Resource::File(_))
    }

    /// The name of the affected process or file if only control planes have it; `None` if workers have it too.
    pub(super) fn control_plane_resource(&self) -> Option<&str> {
        match &self.resource {
            Resource::Component(component) if component.is_only_on_control_planes() => {
                Some(component.as_str())
            }
            Resource::File(name) => Some(name),
            _ => None,
        }
    }

    /// Would the two affect the same thing if they were on the same node?
    pub(super) fn shares_resource_with(&self, other: &Self) -> bool {
        let entire_node = Resource::Component(Component::Node);
        self.resource == other.resource
            || self.resource == entire_node
            || other.resource == entire_node
    }
}
