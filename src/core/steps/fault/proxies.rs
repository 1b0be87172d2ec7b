//! The proxies in the nodes. A node has one for etcd and one for the API server. Each is started once for all faults that need it, and stopped after the last one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thiserror::Error;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::event_counter::Occurrence;
use joinder_agent::{ApiServers, AuthorityFiles, Call, CallFault, CallResult};
use joinder_cluster::agent_client::{AgentError, Replies};
use joinder_cluster::node::Node;
use joinder_cluster::{Cluster, split_endpoint};
use joinder_model::event::{Event, EventRecord, Server};
use joinder_model::state::Bus;
use joinder_system::lock;
use joinder_system::wait::timeout;

const START_OR_STOP_TIMEOUT: Duration = Duration::from_secs(15);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// By then the manifests exist too, which say where the certificates are.
const PHASE_AFTER_CERTIFICATES: &str = "kubelet-start";

/// Why a proxy has not ended as planned. Its `nft` rule may still exist then.
#[derive(Clone, Debug, Error)]
pub(super) enum ProxyError {
    #[error("joinder's proxy for kubeadm's calls has ended")]
    EndedEarly,
    #[error("the proxy does not end")]
    DoesNotEnd,
    #[error("the proxy is not followed")]
    NotFollowed,
    /// The proxy itself has reported an error.
    #[error("{message}")]
    Failed { message: String },
    #[error(transparent)]
    Agent(Arc<AgentError>),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ProxyId {
    pub(super) node: String,
    pub(super) server: Server,
}

impl ProxyId {
    pub(super) fn new(node: &Node, server: Server) -> Self {
        let node = node.name.clone();
        Self { node, server }
    }
}

/// All proxies of a run. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Proxies(Arc<Mutex<BTreeMap<ProxyId, Slot>>>);

/// The proxy of one node. Locked while it starts or stops, so that a slow node does not delay others.
type Slot = Arc<tokio::sync::Mutex<Option<SharedProxy>>>;

struct SharedProxy {
    user_count: usize,
    proxy: Arc<Proxy>,
    /// Follows the proxy's replies, until this is dropped.
    _background_task: JoinSet<()>,
}

/// Where disturbed calls are reported, by the key of their rule.
type Subscribers = Arc<Mutex<BTreeMap<String, mpsc::UnboundedSender<Occurrence>>>>;

/// The proxy on one node.
pub(super) struct Proxy {
    pub(super) node: Arc<Node>,
    pub(super) server: Server,
    stop: CancellationToken,
    /// `None` while it runs; an error if it was not stopped on purpose.
    end_result: watch::Receiver<Option<Result<(), ProxyError>>>,
    subscribers: Subscribers,
}

impl Proxies {
    fn slot(&self, id: ProxyId) -> Slot {
        lock(&self.0).entry(id).or_default().clone()
    }

    /// Returns the proxy on this node, and starts it unless it already runs. The caller counts as one of its users
    /// until it calls [`Self::release`].
    pub(super) async fn start(
        &self,
        node: &Arc<Node>,
        server: Server,
        cluster: &Cluster,
        events: &Bus,
    ) -> Result<Arc<Proxy>, AgentError> {
        let slot_mutex = self.slot(ProxyId::new(node, server));
        let mut slot = slot_mutex.lock().await;

        if let Some(shared) = slot.as_mut()
            && !shared.proxy.has_ended()
        {
            shared.user_count += 1;
            return Ok(shared.proxy.clone());
        }

        let shared = SharedProxy::start(node, server, cluster, events).await?;
        let proxy = shared.proxy.clone();
        *slot = Some(shared);
        Ok(proxy)
    }

    /// Gives up one use of a proxy. The last user stops the proxy, and waits until it has ended.
    pub(super) async fn release(&self, proxy: &Arc<Proxy>) -> Result<(), ProxyError> {
        let slot_mutex = self.slot(ProxyId::new(&proxy.node, proxy.server));
        let mut slot = slot_mutex.lock().await;

        // A proxy that ended early may have been replaced. Then the slot is empty or has the newer proxy.
        let Some(shared) = slot.as_mut() else {
            return Ok(());
        };
        let was_replaced = !Arc::ptr_eq(&shared.proxy, proxy);
        if was_replaced {
            return Ok(());
        }

        shared.user_count -= 1;
        if shared.user_count > 0 {
            return Ok(());
        }

        proxy.stop.cancel();
        let result = timeout(START_OR_STOP_TIMEOUT, proxy.wait_for_end()).await;
        *slot = None;
        result.unwrap_or(Err(ProxyError::DoesNotEnd))
    }
}

impl SharedProxy {
    /// Lets the node's agent start a proxy, and counts the caller as its first user. A background task publishes what
    /// the proxy reports, and records how it ends.
    async fn start(
        node: &Arc<Node>,
        server: Server,
        cluster: &Cluster,
        events: &Bus,
    ) -> Result<Self, AgentError> {
        let api_servers = match server {
            Server::Etcd => None,
            Server::ApiServer => Some(describe_api_servers(cluster).await),
        };
        let lacks_authority = api_servers
            .as_ref()
            .is_some_and(|servers| servers.authority.is_none());
        let replies = start_in_agent(node, api_servers).await?;

        // `None` until the proxy has ended
        let (end_sender, end_result) = watch::channel(None);
        let proxy = Arc::new(Proxy {
            node: node.clone(),
            server,
            stop: CancellationToken::new(),
            end_result,
            subscribers: Subscribers::default(),
        });

        let reporter = CallReporter {
            server,
            node: node.name.clone(),
            events: events.clone(),
            subscribers: proxy.subscribers.clone(),
            published_notes: Vec::new(),
        };
        let stop = proxy.stop.clone();
        // a `JoinSet` aborts its task when it is dropped
        let mut background_task = JoinSet::new();
        background_task.spawn(async move {
            let result = reporter.follow(replies, &stop).await;
            end_sender.send_replace(Some(result));
        });
        if lacks_authority {
            background_task.spawn(supply_authority(
                node.clone(),
                cluster.nodes.clone(),
                events.subscribe(),
            ));
        }

        Ok(Self {
            user_count: 1,
            proxy,
            _background_task: background_task,
        })
    }
}

/// An installer runs `init` and `join` within one task, so the proxies start before the CA exists. This sends it to the proxy on
/// `receiver` whenever a kubeadm has finished its certificates.
async fn supply_authority(
    receiver: Arc<Node>,
    nodes: Vec<Arc<Node>>,
    mut records: mpsc::UnboundedReceiver<EventRecord>,
) {
    while let Some(record) = records.recv().await {
        if let Event::KubeadmPhase {
            node,
            phase,
            pid: Some(_),
            ..
        } = &record.event
            && phase == PHASE_AFTER_CERTIFICATES
            && let Some(source) = nodes.iter().find(|source| source.name == *node)
            && let Some(authority) = read_cluster_authority(source).await
        {
            // Without the CA, the proxy reports each connection whose calls it cannot record.
            let _ = receiver
                .agent()
                .request(Call::SetProxyAuthority { authority }, REQUEST_TIMEOUT)
                .await;
        }
    }
}

async fn describe_api_servers(cluster: &Cluster) -> ApiServers {
    let options = cluster.network.options;
    let mut ports = vec![options.api_port, options.endpoint_port];
    // The workflow's own `controlPlaneEndpoint` may have a third port.
    let (_host, port) = split_endpoint(&cluster.endpoint);
    ports.extend(port.and_then(|port| port.parse::<u16>().ok()));
    ports.sort_unstable();
    ports.dedup();

    let authority = find_cluster_authority(cluster).await;
    ApiServers { ports, authority }
}

/// Reads the cluster's CA from the first control plane that has it. Others may be down or reset.
async fn find_cluster_authority(cluster: &Cluster) -> Option<AuthorityFiles> {
    for node in cluster.control_planes() {
        if let Some(authority) = read_cluster_authority(node).await {
            return Some(authority);
        }
    }
    None
}

/// Reads the certificate and the key of the cluster's CA from a node. Returns `None` if the node does not run, or lacks
/// one of the files.
async fn read_cluster_authority(node: &Node) -> Option<AuthorityFiles> {
    let is_running = matches!(node.container_problem().await, Ok(None));
    if !is_running {
        return None;
    }

    let layout = node.layout().await.ok()?;
    let pki_dir = layout.pki_dir();
    Some(AuthorityFiles {
        cert: read_text(node, &format!("{pki_dir}/ca.crt")).await?,
        key: read_text(node, &format!("{pki_dir}/ca.key")).await?,
    })
}

async fn read_text(node: &Node, path: &str) -> Option<String> {
    let bytes = node.read_file(path).await.ok()?;
    String::from_utf8(bytes.into()).ok()
}

/// Asks the node's agent to start a proxy, and waits for the first reply, which says that the proxy is ready.
/// Returns the stream of the further replies, in which the proxy reports kubeadm's calls.
async fn start_in_agent(
    node: &Node,
    api_servers: Option<ApiServers>,
) -> Result<Replies, AgentError> {
    let ipv6 = node.address.is_ipv6();
    let call = Call::Proxy { ipv6, api_servers };
    node.agent().start_call(call, START_OR_STOP_TIMEOUT).await
}

impl Proxy {
    fn has_ended(&self) -> bool {
        self.end_result.borrow().is_some()
    }

    /// Waits until it has ended, stopped or not.
    pub(super) async fn wait_for_end(&self) -> Result<(), ProxyError> {
        let mut end_result = self.end_result.clone();
        match end_result.wait_for(Option::is_some).await {
            Ok(result) => result.clone().unwrap_or(Ok(())),
            Err(_sender_dropped) => Err(ProxyError::NotFollowed),
        }
    }

    /// Tells the proxy to disturb those calls of kubeadm that match the rule. Each one is reported to `subscriber`.
    pub(super) async fn add_rule(
        &self,
        rule: CallFault,
        subscriber: mpsc::UnboundedSender<Occurrence>,
    ) -> Result<(), AgentError> {
        lock(&self.subscribers).insert(rule.key.clone(), subscriber);

        let request = Call::AddFault { fault: rule };
        self.node.agent().request(request, REQUEST_TIMEOUT).await?;
        Ok(())
    }

    /// Removes the rule with this key from the proxy: calls that it holds continue, and new ones are not disturbed. Does nothing if the
    /// proxy has already ended.
    pub(super) async fn remove_rule(&self, key: &str) -> Result<(), AgentError> {
        if self.has_ended() {
            return Ok(());
        }

        let request = Call::RemoveFault {
            key: key.to_owned(),
        };
        self.node.agent().request(request, REQUEST_TIMEOUT).await?;
        Ok(())
    }
}

/// Passes on what a proxy records.
struct CallReporter {
    server: Server,
    node: String,
    events: Bus,
    subscribers: Subscribers,
    /// Notes that were published. kubeadm retries many times, and each is published only once.
    published_notes: Vec<String>,
}

impl CallReporter {
    /// Reports each reply of the proxy until it ends. When `stop` fires, the proxy is asked to end, and its replies are read until it has.
    ///
    /// # Errors
    /// If the proxy fails, or ends without having been asked to.
    async fn follow(
        mut self,
        mut replies: Replies,
        stop: &CancellationToken,
    ) -> Result<(), ProxyError> {
        let mut is_stopping = false;
        loop {
            let reply = tokio::select! {
                reply = replies.next() => reply,
                // the condition disables this branch after its first run
                () = stop.cancelled(), if !is_stopping => {
                    is_stopping = true;
                    replies.cancel();
                    continue;
                }
            };

            match reply {
                Ok(CallResult::Done) if is_stopping => return Ok(()),
                Ok(CallResult::Done) => return Err(ProxyError::EndedEarly),
                Ok(message) => self.report(message),
                Err(AgentError::Refused { reason, .. }) => {
                    return Err(ProxyError::Failed { message: reason });
                }
                Err(error) => return Err(ProxyError::Agent(Arc::new(error))),
            }
        }
    }

    /// Passes on one message of the proxy.
    fn report(&mut self, message: CallResult) {
        match message {
            CallResult::ProxiedCall { call } => {
                let node = self.node.clone();
                let event = match self.server {
                    Server::Etcd => Event::EtcdCallProxied { node, call },
                    Server::ApiServer => Event::ApiCallProxied { node, call },
                };
                self.events.publish(event);
            }
            CallResult::FaultApplied {
                key, description, ..
            } => self.notify_fault(&key, description),
            CallResult::ProxyConnectionFailed { endpoint, reason } => {
                self.publish_note_once(format!(
                    "{}: kubeadm's connection to {endpoint} ended: {reason}",
                    self.node
                ));
            }
            _ => {}
        }
    }

    /// Tells the fault whose rule has this key that the proxy has disturbed a call.
    fn notify_fault(&self, rule_key: &str, description: String) {
        if let Some(subscriber) = lock(&self.subscribers).get(rule_key) {
            // The fault may have ended in the meantime.
            let _ = subscriber.send(Occurrence {
                calling_node: Some(self.node.clone()),
                description,
            });
        }
    }

    fn publish_note_once(&mut self, note: String) {
        if !self.published_notes.contains(&note) {
            self.events.note(note.clone());
            self.published_notes.push(note);
        }
    }
}
