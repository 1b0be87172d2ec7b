//! Which Node object belongs to which container. kubeadm's configuration can give a node any name.

use std::net::Ipv4Addr;

use serde_json::Value;

use crate::agent::is_ready;

/// A Node object.
#[derive(Debug)]
pub(super) struct NodeObject {
    pub(super) name: String,
    pub(super) is_ready: bool,
    addresses: Vec<Ipv4Addr>,
}

impl NodeObject {
    /// The objects in an API server's list; `None` if it is no list.
    pub(super) fn parse_list(list: &Value) -> Option<Vec<Self>> {
        Some(
            list["items"]
                .as_array()?
                .iter()
                .filter_map(Self::parse)
                .collect(),
        )
    }

    fn parse(object: &Value) -> Option<Self> {
        let entries = object["status"]["addresses"]
            .as_array()
            .into_iter()
            .flatten();
        let addresses = entries
            .filter_map(|entry| entry["address"].as_str()?.parse().ok())
            .collect();

        Some(Self {
            name: object["metadata"]["name"].as_str()?.to_owned(),
            is_ready: is_ready(object),
            addresses,
        })
    }

    /// A container's object: by address, or by name while the kubelet has reported no address.
    pub(super) fn of_container<'a>(
        objects: &'a [Self],
        container: &str,
        address: Ipv4Addr,
    ) -> Option<&'a Self> {
        // an object from an earlier join may still have this address
        let at_address = objects
            .iter()
            .filter(|object| object.addresses.contains(&address));
        let best = at_address.max_by_key(|object| (object.is_ready, object.name == container));

        best.or_else(|| objects.iter().find(|object| object.name == container))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_container_has_the_object_with_its_address_or_else_with_its_name() {
        let object = |name: &str, address: &str, ready: &str| {
            let status = json!({"addresses": [{"address": address}], "conditions": [{"type": "Ready", "status": ready}]});
            json!({"metadata": {"name": name}, "status": status})
        };
        let list = json!({"items": [object("new", "10.0.0.2", "True"), object("old", "10.0.0.2", "Unknown"), object("cp-3", "", "False")]});
        let objects = NodeObject::parse_list(&list).expect("a list");
        let name = |container, host| {
            NodeObject::of_container(&objects, container, Ipv4Addr::new(10, 0, 0, host))
                .map(|o| o.name.as_str())
        };

        assert_eq!(
            [name("cp-2", 2), name("cp-3", 3), name("cp-4", 4)],
            [Some("new"), Some("cp-3"), None]
        );
    }
}
