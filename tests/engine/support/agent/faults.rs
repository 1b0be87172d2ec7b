//! What a node does when it is disturbed: the proxy of etcd's calls, and the scripts of faults.

use std::time::Duration;

use joinder::agent::{CallAction, CallFault, CallResult, CallStage, Pipe, Reply};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::calls::{CallHandler, exited, failed};
use super::nodes::{Blindness, Disturbance, NodeItem, Proxy};
use super::programs::argument;
use crate::support::kubernetes::Kubernetes;

/// The kernel keeps so many characters of a process's name.
const MAX_PROCESS_NAME: usize = 15;

impl CallHandler {
    /// Runs a proxy until it is cancelled or dies.
    pub(super) async fn run_proxy(&self) -> CallResult {
        let delay = self.nodes.lock().proxy_delay;
        sleep(delay).await;
        let proxy = Proxy {
            call_id: self.id,
            replies: self.replies.clone(),
        };
        self.nodes.lock().proxies.insert(self.node.clone(), proxy);
        self.reply(CallResult::ProxyStarted { port: 4000 });

        let result = loop {
            let is_killed = self.nodes.lock().killed_proxies.contains(&self.node);
            tokio::select! {
                () = self.stop.cancelled() => break CallResult::Done,
                () = sleep(Duration::from_millis(50)) => {}
            }
            if is_killed {
                break failed("the proxy of etcd's calls: it was killed");
            }
        };
        self.nodes.lock().proxies.remove(&self.node);
        result
    }

    pub(super) fn add_disturbance(&self, disturb: CallFault) -> CallResult {
        self.nodes.lock().disturbances.push(Disturbance {
            node: self.node.clone(),
            disturb,
            call_count: 0,
            lifted: CancellationToken::new(),
        });
        CallResult::Done
    }

    pub(super) fn lift_disturbance(&self, key: &str) -> CallResult {
        let mut state = self.nodes.lock();
        for disturbance in std::mem::take(&mut state.disturbances) {
            if disturbance.node == self.node && disturbance.disturb.key == key {
                disturbance.lifted.cancel();
            } else {
                state.disturbances.push(disturbance);
            }
        }
        CallResult::Done
    }

    /// kubeadm calls etcd, through the proxy if there is one, and etcd applies `effect`. Returns whether kubeadm gets an answer.
    pub(super) async fn call_etcd(
        &self,
        method: &str,
        effect: impl FnOnce(&mut Kubernetes),
    ) -> bool {
        self.kill_proxy_if_fatal(method);

        let mut pending_effect = Some(effect);
        for disturbance in self.count_call(method) {
            let reaches_etcd = !matches!(
                disturbance.disturb.action,
                CallAction::Hold {
                    stage: CallStage::Request
                } | CallAction::Refuse
            );
            if reaches_etcd && let Some(effect) = pending_effect.take() {
                self.with_cluster(effect);
            }

            match disturbance.disturb.action {
                CallAction::DropAnswer => {
                    self.report_disturbed_call(&disturbance, method, "dropped");
                    sleep(Duration::from_secs(2)).await;
                    return false;
                }
                CallAction::Refuse => {
                    self.report_disturbed_call(&disturbance, method, "refused");
                    return false;
                }
                CallAction::Delay { millis } => {
                    sleep(Duration::from_millis(millis)).await;
                    self.report_disturbed_call(&disturbance, method, "late");
                }
                CallAction::Hold { .. } => {
                    self.report_disturbed_call(&disturbance, method, "held");
                    disturbance.lifted.cancelled().await;
                }
            }
        }

        if let Some(effect) = pending_effect {
            self.with_cluster(effect);
        }
        true
    }

    fn kill_proxy_if_fatal(&self, method: &str) {
        let mut state = self.nodes.lock();
        if state
            .fatal_methods
            .contains(&NodeItem::new(&self.node, method))
        {
            state.killed_proxies.push(self.node.clone());
        }
    }

    /// Counts a call that passes the proxy, and returns the disturbances that are due for it.
    fn count_call(&self, method: &str) -> Vec<Disturbance> {
        let mut state = self.nodes.lock();
        if !state.proxies.contains_key(&self.node) || state.blindness.is_some() {
            return Vec::new();
        }

        let mut due = Vec::new();
        for disturbance in &mut state.disturbances {
            if disturbance.node != self.node || disturbance.disturb.method != method {
                continue;
            }
            disturbance.call_count += 1;
            let earlier_hits = disturbance.call_count.checked_sub(disturbance.disturb.nth);
            if earlier_hits.is_some_and(|hits| hits < disturbance.disturb.times) {
                due.push(disturbance.clone());
            }
        }
        due
    }

    fn report_disturbed_call(&self, disturbance: &Disturbance, method: &str, fate: &str) {
        if let Some(proxy) = self.nodes.lock().proxies.get(&self.node) {
            let report = CallResult::FaultApplied {
                key: disturbance.disturb.key.clone(),
                description: format!("{method} {fate}"),
                held: matches!(disturbance.disturb.action, CallAction::Hold { .. }),
            };
            let _ = proxy.replies.send(Reply {
                id: proxy.call_id,
                result: report,
            });
        }
    }

    /// The result of a script, if the node shows no evidence.
    pub(super) fn run_blind_script(&self, script: &str, args: &[String]) -> Option<CallResult> {
        let blindness = self.nodes.lock().blindness?;
        let lists_processes = script.contains("/comm");
        let sends_signal = lists_processes && !argument(args, 1).is_empty();

        match blindness {
            Blindness::Empty => Some(exited(0)),
            Blindness::Errors if sends_signal => None,
            Blindness::Errors => {
                self.print_to(Pipe::Err, "No such file or directory");
                Some(exited(i32::from(lists_processes)))
            }
        }
    }

    /// The result of a script, if it belongs to a fault.
    pub(super) fn run_fault_script(&self, script: &str, args: &[String]) -> Option<CallResult> {
        let target = NodeItem::new(&self.node, argument(args, 0));
        if script.contains("/comm") {
            self.list_and_signal_process(target, argument(args, 1));
        } else if script.contains("was created with") {
            if self.nodes.lock().edited_manifests.contains(&target) {
                self.print(&format!(
                    "a container of {} was created with {}{}",
                    target.name,
                    argument(args, 2),
                    argument(args, 3)
                ));
            }
        } else if script.contains("kept=/etc/kubernetes/joinder-") {
            let mut state = self.nodes.lock();
            state
                .edited_manifests
                .retain(|manifest| *manifest != target);
            if script.contains("until") {
                state.edited_manifests.push(target);
            }
        } else if script.contains("grep -oE \"(x509|tls)") {
            self.print(&format!("x509: certificate {}", argument(args, 1)));
        } else if script.contains("nft list") {
            self.print("5 packets dropped");
        } else if script.contains("nft -f") {
            return Some(self.change_nft_table(script, target));
        } else {
            return None;
        }
        Some(exited(0))
    }

    /// Prints the id and state of a process if it runs, and then sends the signal, which may be empty.
    fn list_and_signal_process(&self, process: NodeItem, signal: &str) {
        let mut guard = self.nodes.lock();
        let state = &mut *guard;
        if let Some(samples) = state.absent_samples.get_mut(&process)
            && *samples > 0
        {
            *samples -= 1;
            return;
        }
        let is_kubeadm = process.name == "kubeadm";
        let kubeadm = state.running_kubeadms.get(&self.node).cloned();
        if process.name.len() > MAX_PROCESS_NAME || (is_kubeadm && kubeadm.is_none()) {
            return;
        }

        let status = if state.paused.contains(&process) {
            "T"
        } else {
            "S"
        };
        let id = state.process_ids.entry(process.clone()).or_insert(7);
        self.print(&format!("{id} {status}"));

        match signal {
            "KILL" if is_kubeadm => kubeadm.expect("it runs").cancel(),
            // the kubelet or systemd starts the next one
            "KILL" | "TERM" => *id += 1,
            "STOP" => state.paused.push(process),
            "CONT" => state.paused.retain(|paused| *paused != process),
            _ => {}
        }
    }

    fn change_nft_table(&self, script: &str, table: NodeItem) -> CallResult {
        let adds_table = !script.contains("delete");
        let mut state = self.nodes.lock();
        if adds_table && state.no_nft {
            self.print("there is no nft in this image");
            return exited(3);
        }

        state.nft_tables.retain(|other| *other != table);
        if adds_table {
            state.nft_tables.push(table);
        }
        exited(0)
    }
}
