//! Why a cluster could not be created.

use std::io;

use thiserror::Error;

use crate::layout::pod_subnet::PodSubnetError;
use crate::node::NodeError;
use joinder_agent::pki::PkiError;
use joinder_containers::engine::EngineError;
use joinder_system::stop::Stop;
use joinder_system::wait::WaitError;

/// Why a cluster could not be created. What was already made still exists: `remove_by_labels` removes it by its run label.
#[derive(Debug, Error)]
pub enum CreateError {
    #[error(
        "cluster {name:?} already exists, {creator}: choose another --name, or `joinder delete cluster --name {name}`"
    )]
    ClusterExists { name: String, creator: String },
    #[error("a network {name:?} already exists, {creator}: choose another --name")]
    NetworkExists { name: String, creator: String },
    #[error(
        "container {name} already exists, made from {image} and not by joinder: choose another --name, or remove it"
    )]
    ContainerExists { name: String, image: String },
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    PodSubnet(#[from] PodSubnetError),
    #[error(transparent)]
    Pki(#[from] PkiError),
    /// Ids and secrets could not be made.
    #[error("cannot read random bytes: {0}")]
    Random(#[source] io::Error),
    #[error("cannot find a free port on 127.0.0.1: {0}")]
    NoFreePort(#[source] io::Error),
    #[error("creating the cluster was stopped")]
    Stopped,
}

impl CreateError {
    /// Ends the whole command without a verdict if the engine or the machine cannot provide the nodes, because that says nothing
    /// about kubeadm or etcd. An error after a stop may come from that stop.
    pub(crate) fn abort_if_environment_is_unusable(&self, stop: &Stop) {
        let is_unusable = matches!(
            self,
            Self::ClusterExists { .. }
                | Self::NetworkExists { .. }
                | Self::ContainerExists { .. }
                | Self::Engine(_)
                | Self::NoFreePort(_)
                | Self::Node(
                    NodeError::Engine(_)
                        | NodeError::Clock(_)
                        | NodeError::Linking(_)
                        | NodeError::Boot {
                            wait: WaitError::Never { .. },
                            ..
                        }
                )
        );
        if is_unusable && !stop.soft.is_cancelled() {
            stop.abort.request(self);
        }
    }
}
