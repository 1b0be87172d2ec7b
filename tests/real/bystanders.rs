//! Objects in the engine that are not joinder's, and that it must leave alone.

use joinder_containers::engine::api::Subnet;
use joinder_containers::engine::label::{self, Labels};
use joinder_containers::engine::{ContainerEngine, ContainerSpec, NetworkSpec};

use crate::{block_on, engine};

/// Reserved for benchmarks, and outside of joinder's range.
const SUBNET: Subnet = Subnet([198, 19, 213]);
const LABEL: &str = "org.example.bystander";

/// A stopped container, its volume and an unused network, which `docker system prune` would remove. They are removed when this is dropped.
pub(crate) struct Bystanders {
    name: String,
}

impl Bystanders {
    /// Creates objects that are named like a further node of `cluster`, and are made from the image of its first node.
    pub(crate) fn create_next_to(cluster: &str) -> Self {
        let bystanders = Self {
            name: format!("{cluster}-control-plane-2"),
        };
        // A test that was killed has not removed its objects.
        block_on(bystanders.remove());
        block_on(bystanders.create(&format!("{cluster}-control-plane-1")));
        bystanders
    }

    /// The numbers of containers, volumes and networks that still exist.
    pub(crate) fn count(&self) -> [usize; 3] {
        let filter = [format!("{LABEL}={}", self.name)];
        block_on(async {
            let engine = engine().await;
            [
                engine.list_containers(&filter).await.expect("listed").len(),
                engine.list_volumes(&filter).await.expect("listed").len(),
                engine.list_networks(&filter).await.expect("listed").len(),
            ]
        })
    }

    fn labels(&self) -> Labels {
        label::from_pairs([(LABEL, &self.name)])
    }

    async fn create(&self, node: &str) {
        let engine = engine().await;
        let container = ContainerSpec {
            name: self.name.clone(),
            image: engine.inspect_container(node).await.expect("a node").image,
            labels: self.labels(),
            volumes: vec!["/data".into()],
            ..ContainerSpec::default()
        };
        let network = NetworkSpec {
            name: self.name.clone(),
            subnet: SUBNET,
            has_ipv6: false,
            is_internal: true,
            labels: self.labels(),
        };

        engine.create_container(&container).await.expect("created");
        engine.create_network(&network).await.expect("created");
    }

    async fn remove(&self) {
        let engine = engine().await;
        engine.remove_container(&self.name).await.expect("removed");
        engine.remove_network(&self.name).await.expect("removed");
    }
}

impl Drop for Bystanders {
    fn drop(&mut self) {
        block_on(self.remove());
    }
}
