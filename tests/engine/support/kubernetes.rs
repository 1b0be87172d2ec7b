//! As much of Kubernetes and etcd as joinder observes: who is a member, whose API server answers, which nodes are Ready.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use joinder::agent::MemberChange;
use joinder::event::{EtcdSample, Member, MemberId, MemberStatus, Notice};
use joinder::sys::clock::Stamp;
use serde_json::{Value, json};

use super::store::Store;

/// One cluster.
#[derive(Default)]
pub(super) struct Kubernetes {
    /// etcd's members by node; a learner is no voter yet.
    members: BTreeMap<String, Member>,
    /// Nodes whose API server is ready.
    apis: BTreeSet<String>,
    /// Node objects, all Ready.
    nodes: BTreeSet<String>,
    /// Nodes of an etcd alone whose etcd runs.
    running: BTreeSet<String>,
    /// An id is never given again.
    last_member_id: u64,
    store: Store,
    /// Pods that are not Ready.
    unready: BTreeSet<String>,
    /// Nodes that have another name than their container, by container.
    renamed: BTreeMap<String, RenamedNode>,
}

struct RenamedNode {
    name: String,
    address: Option<Ipv4Addr>,
}

impl Kubernetes {
    /// `kubeadm init` makes it on this node. Pods that a test has declared not Ready stay so.
    pub(super) fn init(&mut self, node: &str, address: Option<Ipv4Addr>) {
        *self = Self {
            unready: std::mem::take(&mut self.unready),
            ..Self::default()
        };
        self.add(node, address, false);
        self.start_member(node);
    }

    /// Adds a learner; etcd has one slot for them.
    pub(super) fn add_learner(
        &mut self,
        node: &str,
        address: Option<Ipv4Addr>,
    ) -> Result<(), &'static str> {
        if self.has_learner() {
            return Err("etcdserver: too many learner members in cluster");
        }
        self.add(node, address, true);
        Ok(())
    }

    fn has_learner(&self) -> bool {
        self.members.values().any(|member| member.is_learner)
    }

    fn add(&mut self, node: &str, address: Option<Ipv4Addr>, learner: bool) {
        let address = address.expect("nodes are in a network");
        self.add_with_url(node, &format!("https://{address}:2380"), learner);
    }

    fn add_with_url(&mut self, node: &str, peer_url: &str, learner: bool) {
        self.last_member_id += 1;
        let member = Member {
            id: MemberId(self.last_member_id),
            name: String::new(),
            peer_urls: vec![peer_url.to_owned()],
            is_learner: learner,
        };
        self.members.insert(node.to_owned(), member);
    }

    fn node_with_peer_url(&self, peer_url: &str) -> Option<String> {
        self.members
            .iter()
            .find(|(_, member)| member.peer_urls.iter().any(|url| url == peer_url))
            .map(|(node, _)| node.clone())
    }

    fn node_with_id(&self, id: MemberId) -> Result<String, &'static str> {
        self.members
            .iter()
            .find(|(_, member)| member.id == id)
            .map(|(node, _)| node.clone())
            .ok_or("etcdserver: member not found")
    }

    pub(super) fn start_member(&mut self, node: &str) {
        let name = self.name_of(node).to_owned();
        if let Some(member) = self.members.get_mut(node) {
            member.name = name;
        }
    }

    /// The node's member, Node object and static pods will have this name.
    pub(super) fn rename(&mut self, node: &str, name: &str, address: Option<Ipv4Addr>) {
        let renamed = RenamedNode {
            name: name.to_owned(),
            address,
        };
        self.renamed.insert(node.to_owned(), renamed);
    }

    fn name_of<'a>(&'a self, node: &'a str) -> &'a str {
        self.renamed
            .get(node)
            .map_or(node, |renamed| renamed.name.as_str())
    }

    /// What etcd's manifest says on a node whose learner has just been added.
    pub(super) fn initial_cluster(&self, node: &str) -> Option<Notice> {
        let member = self.members.get(node)?;
        if !member.is_learner || member.has_started() {
            return None;
        }

        let entries = self
            .members
            .iter()
            .map(|(node, member)| format!("{}={}", self.name_of(node), member.peer_urls[0]))
            .collect();
        Some(Notice::InitialCluster {
            entries,
            name: Some(self.name_of(node).to_owned()),
        })
    }

    /// A node's etcd begins; the first one of an etcd alone founds it with those that are named.
    pub(super) fn start_etcd(&mut self, node: &str, argv: &[String]) {
        if flag_value(argv, "initial-cluster-state") == "new" && self.members.is_empty() {
            for entry in flag_value(argv, "initial-cluster").split(',') {
                if let Some((name, url)) = entry.split_once('=') {
                    self.add_with_url(name, url, false);
                }
            }
        }

        let peer_url = flag_value(argv, "initial-advertise-peer-urls");
        if let Some(key) = self.node_with_peer_url(peer_url)
            && let Some(member) = self.members.remove(&key)
        {
            self.members.insert(node.to_owned(), member);
        }
        self.running.insert(node.to_owned());
        self.start_member(node);
    }

    pub(super) fn is_etcd_running(&self, node: &str) -> bool {
        self.running.contains(node)
    }

    /// A node's etcd ends; did it run?
    pub(super) fn stop_etcd(&mut self, node: &str) -> bool {
        self.running.remove(node)
    }

    /// etcd's own rules, as far as the tests need them. A node is known by its URL.
    pub(super) fn change(&mut self, change: &MemberChange) -> Result<Vec<Member>, &'static str> {
        match change {
            MemberChange::Add { peer_url, learner } => {
                if self.node_with_peer_url(peer_url).is_some() {
                    return Err("etcdserver: Peer URLs already exists");
                }
                if *learner && self.has_learner() {
                    return Err("etcdserver: too many learner members in cluster");
                }
                self.add_with_url(&format!("at {peer_url}"), peer_url, *learner);
            }
            MemberChange::Promote { id } => {
                let node = self.node_with_id(*id)?;
                if !self.members[&node].has_started() {
                    return Err(
                        "etcdserver: can only promote a learner member which is in sync with leader",
                    );
                }
                self.promote(&node);
            }
            MemberChange::Remove { id } => {
                let node = self.node_with_id(*id)?;
                self.members.remove(&node);
                self.running.remove(&node);
            }
            MemberChange::Update { id, peer_url } => {
                let node = self.node_with_id(*id)?;
                self.members
                    .entry(node)
                    .and_modify(|member| member.peer_urls = vec![peer_url.clone()]);
            }
        }
        Ok(self.list())
    }

    pub(super) fn promote(&mut self, node: &str) {
        if let Some(member) = self.members.get_mut(node) {
            member.is_learner = false;
        }
    }

    pub(super) fn serve_api(&mut self, node: &str) {
        self.apis.insert(node.to_owned());
    }

    /// `kubeadm reset`: no member and no API server, but a Node object.
    pub(super) fn leave(&mut self, node: &str) {
        self.members.remove(node);
        self.apis.remove(node);
    }

    /// Deletes the Node object with this name.
    pub(super) fn unregister(&mut self, name: &str) {
        self.nodes = self
            .nodes
            .iter()
            .filter(|node| self.name_of(node) != name)
            .cloned()
            .collect();
    }

    pub(super) fn is_registered(&self, node: &str) -> bool {
        self.nodes.contains(node)
    }

    pub(super) fn register(&mut self, node: &str) {
        self.nodes.insert(node.to_owned());
    }

    /// This pod is not Ready.
    pub(super) fn set_unready(&mut self, pod: &str) {
        self.unready.insert(pod.to_owned());
    }

    /// What the API server of `node` answers. Pods and kubelets are of a version that nodes are upgraded to.
    pub(super) fn get(&self, node: &str, path: &str) -> Result<(u16, String), String> {
        if !self.apis.contains(node) {
            return Err("connection refused".into());
        }
        let not_found = (404, "not found".to_owned());
        if self
            .renamed
            .keys()
            .any(|container| path.ends_with(container))
        {
            return Ok(not_found);
        }

        let body = match path {
            "/readyz" => return Ok((200, "ok".into())),
            "/api/v1/nodes" => {
                let items: Vec<Value> = self
                    .nodes
                    .iter()
                    .map(|node| self.node_object(node))
                    .collect();
                json!({"items": items})
            }
            _ if path.ends_with("/cluster-info") => self.cluster_info(),
            _ if path.starts_with("/api/v1/nodes/") => {
                json!({"status": {"nodeInfo": {"kubeletVersion": "v1.37.2"}}})
            }
            _ if path.starts_with("/api/v1/namespaces/kube-system/pods/") => {
                self.pod_object(path.rsplit('/').next().unwrap_or_default())
            }
            _ => return Ok(not_found),
        };
        Ok((200, body.to_string()))
    }

    fn node_object(&self, node: &str) -> Value {
        let address = self.renamed.get(node).and_then(|renamed| renamed.address);
        let status = json!({
            "addresses": [{"type": "InternalIP", "address": address}],
            "conditions": [{"type": "Ready", "status": "True"}],
        });
        json!({"metadata": {"name": self.name_of(node)}, "status": status})
    }

    fn pod_object(&self, pod: &str) -> Value {
        let ready = if self.unready.contains(pod) {
            "False"
        } else {
            "True"
        };
        let status = json!({
            "conditions": [{"type": "Ready", "status": ready}],
            "containerStatuses": [{"image": "example.com/kube:v1.37.2"}],
        });
        json!({"status": status})
    }

    fn cluster_info(&self) -> Value {
        if self.unready.contains("bootstrap-signer") {
            json!({"data": {}})
        } else {
            json!({"data": {"jws-kubeconfig-abcdef": "signature"}})
        }
    }

    /// etcd's store as a voter gives it.
    pub(super) fn store(&mut self, node: &str) -> Result<&mut Store, String> {
        self.members_from_voter(node)?;
        Ok(&mut self.store)
    }

    /// etcd's store as an API server gives it.
    pub(super) fn store_by_api(&mut self) -> Result<&mut Store, String> {
        if self.apis.is_empty() {
            Err("connection refused".into())
        } else {
            Ok(&mut self.store)
        }
    }

    /// The member list as a voter gives it.
    pub(super) fn members_from_voter(&self, node: &str) -> Result<Vec<Member>, String> {
        match self.members.get(node) {
            Some(local) if local.has_started() && !local.is_learner => Ok(self.list()),
            Some(_) => Err("etcdserver: rpc not supported for learner".into()),
            None => Err("connection refused".into()),
        }
    }

    /// A sample of the member of `node`.
    pub(super) fn sample(&self, node: &str) -> EtcdSample {
        let local = self.members.get(node).filter(|member| member.has_started());
        let status = local.map(|local| MemberStatus {
            id: local.id,
            leader: MemberId(1),
            term: 2,
            is_learner: local.is_learner,
            ..Default::default()
        });
        EtcdSample {
            observed_at: Stamp::now(),
            members: local.filter(|local| !local.is_learner).map(|_| self.list()),
            error: status
                .is_none()
                .then(|| "127.0.0.1:2379: connection refused".to_owned()),
            status,
            samples_taken: 1,
            ms_since_last_list: Some(50),
            samples_missed: 0,
        }
    }

    fn list(&self) -> Vec<Member> {
        let mut list: Vec<Member> = self.members.values().cloned().collect();
        list.sort();
        list
    }
}

/// The value of `--NAME=VALUE`; empty if the flag is missing.
fn flag_value<'a>(argv: &'a [String], name: &str) -> &'a str {
    let prefix = format!("--{name}=");
    argv.iter()
        .find_map(|arg| arg.strip_prefix(prefix.as_str()))
        .unwrap_or_default()
}
