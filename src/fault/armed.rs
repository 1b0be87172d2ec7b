//! The faults of one task, from before its step until after it.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, select_all};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::context::names;
use super::lifecycle::{Live, Waiting};
use super::proxies::{Proxies, Proxy};
use super::trigger::Watch;
use super::{ArmError, Cause, Fault, FaultContext, Until};
use crate::agent::{Act, AgentError, Disturb, Side};
use crate::cluster::node::Node;
use crate::cluster::{Cluster, member_list};
use crate::event::{FaultMoment, Judgement, Verdict};
use crate::state::Bus;
use crate::sys::wait::timeout;
use crate::workflow::Selector;

/// Time limit for healing all faults of a task, including the restart of killed nodes.
const HEAL: Duration = Duration::from_mins(4);
/// Time limit of one member's answer.
const ASK: Duration = Duration::from_secs(3);

/// What outlasts tasks: the proxies, and faults that last until the end of the run.
#[derive(Clone, Default)]
pub struct Faults {
    proxies: Proxies,
    kept: Arc<tokio::sync::Mutex<Vec<Kept>>>,
}

struct Kept {
    armed: Armed,
    /// For a fault that is its own task: its ID and the task's name.
    standing: Option<(String, String)>,
}

/// Faults that wait for their triggers or are active. [`Armed::heal`] ends them; if this is dropped, their effects remain.
pub struct Armed {
    context: FaultContext,
    all_proxies: Proxies,
    /// The proxies that this task uses, by node.
    proxies: BTreeMap<String, Arc<Proxy>>,
    lives: JoinSet<()>,
    count: usize,
    verdicts: mpsc::UnboundedReceiver<Judgement>,
    step_end: CancellationToken,
    run_end: CancellationToken,
    outlives: bool,
}

impl Faults {
    /// Prepares the faults of the task `index`. With `watch`, kubeadm's calls to etcd are recorded even if no fault needs them.
    /// `hard` also stops the healing.
    ///
    /// # Errors
    /// If a selector selects nothing, or a proxy does not start; then no fault is active.
    pub async fn arm(
        &self,
        index: usize,
        faults: &[Fault],
        watch: bool,
        cluster: &Arc<Cluster>,
        events: &Bus,
        hard: &CancellationToken,
    ) -> Result<Armed, ArmError> {
        let context = FaultContext::new(index, cluster.clone(), events.clone(), hard.clone());
        let (verdict, verdicts) = mpsc::unbounded_channel();
        let run_end = CancellationToken::new();
        let mut armed = Armed {
            context,
            all_proxies: self.proxies.clone(),
            proxies: BTreeMap::new(),
            lives: JoinSet::new(),
            count: faults.len(),
            verdicts,
            step_end: run_end.child_token(),
            run_end,
            outlives: faults.iter().any(|fault| fault.until == Until::RunEnd),
        };
        if !faults.is_empty() {
            armed.report_health("before").await;
        }
        match armed.prepare(faults, watch, &verdict).await {
            Ok(lives) => {
                for live in lives {
                    live.report("", FaultMoment::Armed);
                    armed.lives.spawn(live.run());
                }
                Ok(armed)
            }
            Err(e) => {
                armed.release().await;
                Err(e)
            }
        }
    }

    /// Keeps a fault that lasts until it is healed, with its ID and its task's name.
    pub async fn keep(&self, armed: Armed, id: &str, task: &str) {
        self.kept.lock().await.push(Kept {
            armed,
            standing: Some((id.to_owned(), task.to_owned())),
        });
    }

    /// Ends the kept fault with this ID, and returns its verdict; `None` if it does not exist.
    pub async fn heal(&self, id: &str) -> Option<Vec<Judgement>> {
        let mut kept = self.kept.lock().await;
        let at = kept
            .iter()
            .position(|kept| kept.standing.as_ref().is_some_and(|(other, _)| other == id));
        let Kept { armed, .. } = kept.remove(at?);
        drop(kept);
        Some(armed.heal(self).await)
    }

    /// Ends all remaining faults. Returns what could not be healed, and the verdicts of faults that no task has healed, each with the
    /// index and name of its task.
    pub async fn end(&self) -> (Vec<String>, Vec<(usize, String, Judgement)>) {
        let (mut left, mut judged) = (Vec::new(), Vec::new());
        let all = std::mem::take(&mut *self.kept.lock().await);
        for Kept {
            mut armed,
            standing,
        } in all
        {
            if let Some((_, task)) = standing {
                let index = armed.context.index;
                judged.extend(
                    armed
                        .heal(self)
                        .await
                        .into_iter()
                        .map(|judgement| (index, task.clone(), judgement)),
                );
            } else {
                armed.run_end.cancel();
                left.extend(armed.finish().await);
            }
        }
        (left, judged)
    }
}

impl Armed {
    async fn prepare(
        &mut self,
        faults: &[Fault],
        watch: bool,
        verdict: &mpsc::UnboundedSender<Judgement>,
    ) -> Result<Vec<Live>, ArmError> {
        let mut lives = Vec::new();
        for fault in faults {
            let context = self.context.of(&fault.id);
            let select = async |selector: Option<&Selector>| match selector {
                Some(selector) => {
                    context
                        .nodes(selector)
                        .await
                        .map(Some)
                        .map_err(|source| ArmError::Select {
                            id: fault.id.clone(),
                            source,
                        })
                }
                None => Ok(None),
            };
            let on = &fault.on;
            let (nodes, endpoints) = (
                select(on.node.as_ref()).await?,
                select(on.endpoint.as_ref()).await?,
            );
            let nth = on.nth.map_or(1, NonZeroU32::get);
            let (call, calls) = mpsc::unbounded_channel();
            let mut proxies = Vec::new();
            let waiting = match &on.cause {
                None => Waiting::After(Duration::ZERO),
                Some(Cause::After(time)) => Waiting::After(time.0),
                Some(Cause::Call(method)) => {
                    let hold = (
                        Act::Hold {
                            at: on.at.unwrap_or(Side::Request),
                        },
                        1,
                    );
                    let (act, times) = fault.action.kind().1.on_calls().unwrap_or(hold);
                    let disturb = Disturb {
                        key: context.key(),
                        id: fault.id.clone(),
                        method: format!("{method:?}"),
                        endpoints: endpoints
                            .iter()
                            .flatten()
                            .map(|node| format!("{}:2379", node.address))
                            .collect(),
                        nth,
                        times,
                        act,
                    };
                    proxies = self.start_proxies(nodes.as_deref()).await?;
                    let disturbed = join_all(
                        proxies
                            .iter()
                            .map(|proxy| proxy.disturb(disturb.clone(), call.clone())),
                    )
                    .await;
                    disturbed.into_iter().collect::<Result<(), AgentError>>()?;
                    Waiting::Call
                }
                Some(cause) => {
                    let names =
                        nodes.map(|nodes| nodes.iter().map(|node| node.name.clone()).collect());
                    Waiting::Event(
                        context.events.subscribe(),
                        Watch::new(cause.clone(), names, nth),
                    )
                }
            };
            lives.push(Live {
                fault: fault.clone(),
                context,
                waiting,
                calls,
                proxies,
                step_end: self.step_end.clone(),
                run_end: self.run_end.clone(),
                verdict: verdict.clone(),
            });
        }
        if watch {
            self.start_proxies(None).await?;
        }
        Ok(lives)
    }

    /// The proxies of the control planes among these nodes; `None` means all nodes.
    async fn start_proxies(
        &mut self,
        nodes: Option<&[Arc<Node>]>,
    ) -> Result<Vec<Arc<Proxy>>, ArmError> {
        let mut wanted = self.control_planes();
        wanted.retain(|node| {
            nodes.is_none_or(|nodes| nodes.iter().any(|other| other.name == node.name))
        });
        let missing = wanted
            .iter()
            .filter(|node| !self.proxies.contains_key(&node.name));
        let started =
            join_all(missing.map(|node| self.all_proxies.start(node, &self.context.events))).await;
        let mut failed = None;
        for proxy in started {
            match proxy {
                Ok(proxy) => drop(self.proxies.insert(proxy.node.name.clone(), proxy)),
                Err(e) => failed = Some(e),
            }
        }
        match failed {
            Some(e) => Err(e.into()),
            None => Ok(wanted
                .iter()
                .filter_map(|node| self.proxies.get(&node.name).cloned())
                .collect()),
        }
    }

    fn control_planes(&self) -> Vec<Arc<Node>> {
        self.context.cluster.control_planes().cloned().collect()
    }

    /// Waits until a required proxy fails, and returns the reason. Ignores proxies on nodes that a fault has stopped.
    pub async fn broken(&self) -> String {
        if self.proxies.is_empty() {
            return std::future::pending().await;
        }
        let ends = self.proxies.values().map(|proxy| {
            Box::pin(async {
                match proxy.end().await {
                    Err(why) if !self.context.is_down(&proxy.node.name) => why,
                    Ok(()) | Err(_) => std::future::pending().await,
                }
            })
        });
        select_all(ends).await.0
    }

    /// Ends the faults of a step, and returns their verdicts. Faults that last until the end of the run are passed to `faults`.
    pub async fn heal(mut self, faults: &Faults) -> Vec<Judgement> {
        self.step_end.cancel();
        let mut judgements = Vec::new();
        let all = async {
            while judgements.len() < self.count {
                let Some(judgement) = self.verdicts.recv().await else {
                    break;
                };
                judgements.push(judgement);
            }
        };
        let hard = self.context.hard.clone();
        tokio::select! {
            _ = timeout(HEAL, all) => {}
            () = hard.cancelled() => {}
        }
        if judgements.len() < self.count {
            let wanted = format!("{} faults end", self.count);
            let saw = format!(
                "{} ended in time on {}",
                judgements.len(),
                names(&self.context.cluster.nodes)
            );
            judgements.push(Judgement {
                name: "faults".into(),
                verdict: Verdict::Inconclusive,
                wanted,
                saw,
                evidence: Vec::new(),
            });
        }
        if self.outlives {
            faults.kept.lock().await.push(Kept {
                armed: self,
                standing: None,
            });
            return judgements;
        }
        for why in self.finish().await {
            self.context.events.warn(format!(
                "the rule of a proxy for calls to etcd may still be there: {why}"
            ));
        }
        if self.count > 0 {
            self.report_health("after").await;
        }
        judgements.sort_by(|a, b| a.name.cmp(&b.name));
        judgements
    }

    /// Waits until all faults are healed, and stops proxies that are no longer needed. Returns what could not be stopped.
    async fn finish(&mut self) -> Vec<String> {
        let all = timeout(HEAL, async {
            while self.lives.join_next().await.is_some() {}
        });
        let hard = self.context.hard.clone();
        tokio::select! {
            _ = all => {}
            () = hard.cancelled() => {}
        }
        self.release().await
    }

    async fn release(&mut self) -> Vec<String> {
        let proxies = std::mem::take(&mut self.proxies);
        let released = join_all(
            proxies
                .iter()
                .map(async |(node, proxy)| (node, self.all_proxies.release(proxy).await)),
        )
        .await;
        let failed = released
            .into_iter()
            .filter(|(node, _)| !self.context.is_down(node));
        failed
            .filter_map(|(node, released)| Some(format!("{node}: {}", released.err()?)))
            .collect()
    }

    /// Reports how many members answer, so that earlier problems are not blamed on the faults.
    async fn report_health(&self, when: &str) {
        let nodes = self.control_planes();
        let asked = join_all(nodes.iter().map(async |node| {
            member_list(node, ASK)
                .await
                .is_ok()
                .then(|| node.name.clone())
        }));
        let healthy: Vec<String> = asked.await.into_iter().flatten().collect();
        let which = if healthy.is_empty() {
            String::new()
        } else {
            format!(": {}", healthy.join(", "))
        };
        self.context.events.note(format!(
            "{when} the faults: {} of {} control planes have a member that answers with quorum{which}",
            healthy.len(),
            nodes.len()
        ));
    }
}
