//! The proxies in the nodes. Each is started once for all faults that need it, and stopped after the last one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::agent::{AgentError, Call, CallResult, Disturb, Replies};
use crate::cluster::node::Node;
use crate::event::Event;
use crate::state::Bus;
use crate::sys::lock;
use crate::sys::wait::timeout;

/// Time limit for starting or stopping a proxy.
const LIMIT: Duration = Duration::from_secs(15);
/// Time limit of one request to an agent.
const ASK: Duration = Duration::from_secs(5);

/// All proxies of a run, by node. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Proxies(Arc<Mutex<BTreeMap<String, Slot>>>);

/// The proxy of one node. Locked while it starts or stops, so that a slow node does not delay others.
type Slot = Arc<tokio::sync::Mutex<Option<Shared>>>;

struct Shared {
    users: usize,
    proxy: Arc<Proxy>,
    /// Stops when the proxy is dropped.
    _task: JoinSet<()>,
}

/// A call that triggered a fault or was disturbed by one.
#[derive(Clone, Debug)]
pub(super) struct Triggered {
    pub(super) node: String,
    pub(super) how: String,
}

type Listeners = Arc<Mutex<BTreeMap<String, mpsc::UnboundedSender<Triggered>>>>;

/// One proxy.
pub(super) struct Proxy {
    pub(super) node: Arc<Node>,
    stop: CancellationToken,
    /// How it ended: with an error if it was not stopped on purpose.
    ended: watch::Receiver<Option<Result<(), String>>>,
    listeners: Listeners,
}

impl Proxies {
    fn slot(&self, node: &str) -> Slot {
        lock(&self.0).entry(node.to_owned()).or_default().clone()
    }

    /// Starts the node's proxy, or adds a user to the running one.
    pub(super) async fn start(
        &self,
        node: &Arc<Node>,
        events: &Bus,
    ) -> Result<Arc<Proxy>, AgentError> {
        let slot = self.slot(&node.name);
        let mut slot = slot.lock().await;
        if let Some(shared) = slot
            .as_mut()
            .filter(|shared| shared.proxy.ended.borrow().is_none())
        {
            shared.users += 1;
            return Ok(shared.proxy.clone());
        }
        let mut replies = node.agent().call(Call::Proxy);
        timeout(LIMIT, replies.next())
            .await
            .map_err(|_| AgentError::Late {
                node: node.name.clone(),
                limit: LIMIT,
            })??;
        let (end, ended) = watch::channel(None);
        let proxy = Arc::new(Proxy {
            node: node.clone(),
            stop: CancellationToken::new(),
            ended,
            listeners: Listeners::default(),
        });
        let mut task = JoinSet::new();
        let (name, events, stop, listeners) = (
            node.name.clone(),
            events.clone(),
            proxy.stop.clone(),
            proxy.listeners.clone(),
        );
        task.spawn(async move {
            let why = follow(replies, &name, &events, &stop, &listeners).await;
            end.send_replace(Some(why));
        });
        *slot = Some(Shared {
            users: 1,
            proxy: proxy.clone(),
            _task: task,
        });
        Ok(proxy)
    }

    /// Removes a user; the proxy stops after the last one.
    ///
    /// # Errors
    /// Why its `nft` rule may still exist.
    pub(super) async fn release(&self, proxy: &Arc<Proxy>) -> Result<(), String> {
        let slot = self.slot(&proxy.node.name);
        let mut slot = slot.lock().await;
        let Some(shared) = slot
            .as_mut()
            .filter(|shared| Arc::ptr_eq(&shared.proxy, proxy))
        else {
            return Ok(());
        };
        shared.users -= 1;
        if shared.users > 0 {
            return Ok(());
        }
        shared.proxy.stop.cancel();
        let ended = timeout(LIMIT, proxy.end()).await;
        *slot = None;
        ended.unwrap_or_else(|_| Err("the proxy does not end".into()))
    }
}

impl Proxy {
    /// Waits until it has ended, stopped or not.
    pub(super) async fn end(&self) -> Result<(), String> {
        let mut ended = self.ended.clone();
        match ended.wait_for(Option::is_some).await {
            Ok(end) => end.clone().unwrap_or(Ok(())),
            Err(_) => Err("the proxy is not followed".into()),
        }
    }

    /// Disturbs these calls from now on, and reports each to `listener`.
    pub(super) async fn disturb(
        &self,
        disturb: Disturb,
        listener: mpsc::UnboundedSender<Triggered>,
    ) -> Result<(), AgentError> {
        lock(&self.listeners).insert(disturb.key.clone(), listener);
        self.node
            .agent()
            .ask(Call::Disturb { disturb }, ASK)
            .await
            .map(drop)
    }

    /// Lets held calls continue, and stops disturbing calls.
    pub(super) async fn lift(&self, key: &str) -> Result<(), AgentError> {
        // a proxy that has ended no longer disturbs calls
        if self.ended.borrow().is_some() {
            return Ok(());
        }
        self.node
            .agent()
            .ask(
                Call::Lift {
                    key: key.to_owned(),
                },
                ASK,
            )
            .await
            .map(drop)
    }
}

/// Reports what a proxy records, until it ends.
async fn follow(
    mut replies: Replies,
    node: &str,
    events: &Bus,
    stop: &CancellationToken,
    listeners: &Listeners,
) -> Result<(), String> {
    let mut stopping = false;
    let mut reported = Vec::new();
    loop {
        let said = tokio::select! {
            said = replies.next() => said,
            () = stop.cancelled(), if !stopping => {
                stopping = true;
                replies.cancel();
                continue;
            }
        };
        match said {
            Ok(CallResult::Proxied { call }) => drop(events.publish(Event::Proxied {
                node: node.to_owned(),
                call,
            })),
            Ok(CallResult::Disturbed { key, how, .. }) => {
                let disturbed = Triggered {
                    node: node.to_owned(),
                    how,
                };
                lock(listeners).get(&key).map(|to| to.send(disturbed));
            }
            Ok(CallResult::Unproxied { endpoint, why }) => {
                // kubeadm retries many times
                let text = format!("{node}: kubeadm's connection to {endpoint} ended: {why}");
                if !reported.contains(&text) {
                    events.note(text.clone());
                    reported.push(text);
                }
            }
            Ok(CallResult::Done) if stopping => return Ok(()),
            Ok(CallResult::Done) => {
                return Err("joinder's proxy between kubeadm and etcd has ended".into());
            }
            Err(AgentError::Refused { why, .. }) => return Err(why),
            Ok(_) => {}
            Err(e) => return Err(e.to_string()),
        }
    }
}
