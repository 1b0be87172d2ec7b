//! Asks all nodes and an API server for their parts of a snapshot.

use futures_util::future::join_all;
use joinder_model::event::snapshot::{Documents, Snapshot};
use joinder_system::clock::Stamp;

use super::files::read_disk;
use super::objects::read_objects;
use crate::Cluster;
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::node::path;

impl Cluster {
    pub async fn take_snapshot(&self, config: &KubeadmOverrides) -> Snapshot {
        let requests = self.nodes.iter().map(async |node| {
            let files = read_disk(node, config).await.map(|disk| disk.files);
            (self.short_name(node), files)
        });
        let nodes = join_all(requests).await;

        // Before `init` and after the last `reset`, there is no API server, and so no object.
        let mut readable_nodes = nodes.iter().flat_map(|(_, files)| files);
        let has_control_plane =
            readable_nodes.any(|files| files.documents.contains_key(path::ADMIN_CONF));
        let objects = if has_control_plane {
            read_objects(self).await
        } else {
            Ok(Documents::new())
        };

        Snapshot {
            time: Stamp::now().wall,
            address_prefixes: self.address_prefixes(),
            nodes: nodes.into_iter().collect(),
            objects,
        }
    }

    /// `10.213.7.` and `fd00:10:213:7::`.
    pub(super) fn address_prefixes(&self) -> Vec<String> {
        let subnet = self.network.subnet;
        let [a, b, c, _] = subnet.address(0).octets();
        vec![format!("{a}.{b}.{c}."), subnet.ipv6_address(0).to_string()]
    }
}
