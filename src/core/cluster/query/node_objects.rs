//! Which Node object belongs to which container. kubeadm's configuration can give a node any name.

use std::net::IpAddr;

use serde_json::Value;

use joinder_agent::is_node_ready;

/// A Node object.
#[derive(Debug)]
pub(crate) struct NodeObject {
    pub(crate) name: String,
    pub(crate) is_ready: bool,
    addresses: Vec<IpAddr>,
}

impl NodeObject {
    /// The objects in an API server's list; `None` if it is no list.
    pub(crate) fn parse_list(list: &Value) -> Option<Vec<Self>> {
        let items = list["items"].as_array()?;
        Some(items.iter().filter_map(Self::parse).collect())
    }

    /// Reads the name, the Ready condition and the addresses of a Node object. Returns `None` if it has no name.
    fn parse(object: &Value) -> Option<Self> {
        let name = object["metadata"]["name"].as_str()?;
        Some(Self {
            name: name.to_owned(),
            is_ready: is_node_ready(object),
            addresses: Self::parse_addresses(object),
        })
    }

    /// The IP addresses in a Node's `status.addresses`. That list also has the host name, which is left out.
    fn parse_addresses(object: &Value) -> Vec<IpAddr> {
        let Some(entries) = object["status"]["addresses"].as_array() else {
            return Vec::new();
        };
        entries
            .iter()
            .filter_map(|entry| entry["address"].as_str())
            .filter_map(|text| text.parse().ok())
            .collect()
    }

    /// Finds the Node object that has a container's address, or else the one that has its name. The name is needed
    /// until the kubelet has reported an address.
    pub(crate) fn find_for_container<'a>(
        objects: &'a [Self],
        container_name: &str,
        address: IpAddr,
    ) -> Option<&'a Self> {
        // An object from an earlier join may have the same address. Prefer one that is Ready, then one with this name.
        let by_address = objects
            .iter()
            .filter(|object| object.addresses.contains(&address))
            .max_by_key(|object| {
                let has_same_name = object.name == container_name;
                (object.is_ready, has_same_name)
            });
        let by_name = objects.iter().find(|object| object.name == container_name);

        by_address.or(by_name)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn object(name: &str, address: &str, ready: &str) -> Value {
        json!({
            "metadata": {"name": name},
            "status": {
                "addresses": [{"address": address}],
                "conditions": [{"type": "Ready", "status": ready}],
            },
        })
    }

    #[test]
    fn a_container_has_the_object_with_its_address_or_else_with_its_name() {
        let items = [
            object("new", "10.0.0.2", "True"),
            object("old", "10.0.0.2", "Unknown"),
            object("cp-3", "", "False"),
        ];
        let objects = NodeObject::parse_list(&json!({"items": items})).expect("a list");

        for (container, host, expected) in [
            ("cp-2", 2, Some("new")),
            ("cp-3", 3, Some("cp-3")),
            ("cp-4", 4, None),
        ] {
            let object =
                NodeObject::find_for_container(&objects, container, [10, 0, 0, host].into());
            assert_eq!(object.map(|object| object.name.as_str()), expected);
        }
    }
}
