//! What a node does when it is disturbed: the proxy of etcd's calls, and the scripts of faults.

use std::time::Duration;

use joinder_agent::{CallAction, CallFault, CallResult, CallStage, Pipe, Reply};
use joinder_model::event::KubeadmCall;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::calls::{CallHandler, exited, failed};
use super::nodes::{ActiveCallFault, HiddenEvidence, NodeItem, Proxy};
use super::programs::argument;
use super::scripts::Script;
use crate::support::kubernetes::Kubernetes;

/// The kernel keeps so many characters of a process's name.
const MAX_PROCESS_NAME: usize = 15;

impl CallHandler {
    /// Runs the proxy between kubeadm and etcd until joinder cancels it, or until a test makes it die.
    pub(super) async fn run_proxy(&self) -> CallResult {
        let delay = self.nodes.lock().proxy_delay;
        sleep(delay).await;
        let proxy = Proxy {
            call_id: self.id,
            replies: self.replies.clone(),
        };
        self.nodes.lock().proxies.insert(self.node.clone(), proxy);
        self.reply(CallResult::ProxyStarted { port: 4000 });

        let result = self.wait_for_end_of_proxy().await;
        self.nodes.lock().proxies.remove(&self.node);
        result
    }

    /// Polls whether the proxy was killed, until joinder cancels it. A kill is reported one interval after it is noticed.
    async fn wait_for_end_of_proxy(&self) -> CallResult {
        loop {
            let is_killed = self.nodes.lock().killed_proxies.contains(&self.node);
            tokio::select! {
                () = self.stop.cancelled() => return CallResult::Done,
                () = sleep(Duration::from_millis(50)) => {}
            }
            if is_killed {
                return failed("the proxy of etcd's calls: it was killed");
            }
        }
    }

    pub(super) fn add_call_fault(&self, fault: CallFault) -> CallResult {
        self.nodes.lock().call_faults.push(ActiveCallFault {
            node: self.node.clone(),
            fault,
            call_count: 0,
            lifted: CancellationToken::new(),
        });
        CallResult::Done
    }

    /// Removes this node's fault with this key, and releases the calls that it holds.
    pub(super) fn remove_call_fault(&self, key: &str) -> CallResult {
        let mut state = self.nodes.lock();
        for active in std::mem::take(&mut state.call_faults) {
            if active.node == self.node && active.fault.key == key {
                active.lifted.cancel();
            } else {
                state.call_faults.push(active);
            }
        }
        CallResult::Done
    }

    /// Imitates a call of kubeadm to etcd, and returns whether kubeadm gets an answer. `effect` is what the call changes in etcd.
    /// It is applied at most once, and not at all if a fault of the node's proxy refuses the call first.
    pub(super) async fn call_etcd(
        &self,
        method: &str,
        effect: impl FnOnce(&mut Kubernetes),
    ) -> bool {
        self.kill_proxy_if_fatal(method);

        let mut pending_effect = Some(effect);
        for active in self.count_call(method) {
            let reaches_etcd = !matches!(
                active.fault.action,
                CallAction::Hold {
                    stage: CallStage::Request
                } | CallAction::Refuse
            );
            if reaches_etcd && let Some(effect) = pending_effect.take() {
                self.with_cluster(effect);
            }

            match active.fault.action {
                CallAction::DropAnswer => {
                    self.report_disturbed_call(&active, method, "dropped");
                    self.report_call(method, Some(0), Some("dropped"));
                    sleep(Duration::from_secs(2)).await;
                    return false;
                }
                CallAction::Refuse
                | CallAction::RefuseWith { .. }
                | CallAction::RefuseConnections => {
                    self.report_disturbed_call(&active, method, "refused");
                    self.report_call(method, None, Some("refused"));
                    return false;
                }
                CallAction::Delay { millis } => {
                    sleep(Duration::from_millis(millis)).await;
                    self.report_disturbed_call(&active, method, "late");
                }
                CallAction::Hold { .. } => {
                    self.report_disturbed_call(&active, method, "held");
                    active.lifted.cancelled().await;
                }
            }
        }

        if let Some(effect) = pending_effect {
            self.with_cluster(effect);
        }
        self.report_call(method, Some(0), None);
        true
    }

    /// Lets the node's proxy report a call, if the test has asked for that.
    fn report_call(&self, method: &str, status_code: Option<u32>, disturbance: Option<&str>) {
        let now = self.nodes.now();
        let state = self.nodes.lock();
        let Some(proxy) = state
            .proxies
            .get(&self.node)
            .filter(|_| state.reports_calls)
        else {
            return;
        };

        let call = KubeadmCall {
            method: method.to_owned(),
            endpoint: "10.213.0.11:2379".to_owned(),
            began: now,
            ended: now,
            status_code,
            message: String::new(),
            disturbance: disturbance.map(str::to_owned),
        };
        let _ = proxy.replies.send(Reply {
            id: proxy.call_id,
            result: CallResult::ProxiedCall { call },
        });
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

    /// Counts a call of `method` for each fault of this node's proxy, and returns the faults that apply to it.
    /// A fault applies to `times` calls, beginning with call number `nth`.
    fn count_call(&self, method: &str) -> Vec<ActiveCallFault> {
        let mut state = self.nodes.lock();
        if !state.proxies.contains_key(&self.node) || state.hidden_evidence.is_some() {
            return Vec::new();
        }

        let mut due = Vec::new();
        for active in &mut state.call_faults {
            if active.node != self.node || active.fault.method != method.into() {
                continue;
            }
            active.call_count += 1;
            let CallFault { nth, times, .. } = active.fault;
            if active.call_count >= nth && active.call_count - nth < times {
                due.push(active.clone());
            }
        }
        due
    }

    /// Reports to joinder, in a reply of the node's proxy, that a fault was applied to a call.
    fn report_disturbed_call(&self, active: &ActiveCallFault, method: &str, effect_on_call: &str) {
        if let Some(proxy) = self.nodes.lock().proxies.get(&self.node) {
            let report = CallResult::FaultApplied {
                key: active.fault.key.clone(),
                description: format!("{method} {effect_on_call}"),
                held: matches!(active.fault.action, CallAction::Hold { .. }),
            };
            let _ = proxy.replies.send(Reply {
                id: proxy.call_id,
                result: report,
            });
        }
    }

    /// Imitates a script on a node that hides the evidence of faults. `None` means that the script must run normally.
    pub(super) fn run_script_without_evidence(
        &self,
        script: Script,
        args: &[String],
    ) -> Option<CallResult> {
        let hidden_evidence = self.nodes.lock().hidden_evidence?;
        // This script lists a process, and sends it the signal in its second argument.
        let lists_processes = script == Script::ListAndSignal;
        let sends_signal = lists_processes && !argument(args, 1).is_empty();

        match hidden_evidence {
            HiddenEvidence::Empty => Some(exited(0)),
            HiddenEvidence::Errors if sends_signal => None,
            HiddenEvidence::Errors => {
                self.print_to(Pipe::Err, "No such file or directory");
                Some(exited(i32::from(lists_processes)))
            }
        }
    }

    /// If a fault has edited this manifest, prints that a container has the change, which is in the third and fourth argument.
    pub(super) fn print_proof_of_edited_manifest(&self, manifest: &NodeItem, args: &[String]) {
        if self.nodes.lock().edited_manifests.contains(manifest) {
            let change = [argument(args, 2), argument(args, 3)].concat();
            self.print(&format!(
                "a container of {} was created with {change}",
                manifest.name
            ));
        }
    }

    pub(super) fn edit_or_restore_manifest(&self, script: Script, manifest: NodeItem) {
        let is_edit = script == Script::ManifestInject;

        let mut state = self.nodes.lock();
        state.edited_manifests.retain(|edited| *edited != manifest);
        if is_edit {
            state.edited_manifests.push(manifest);
        }
    }

    /// Prints the id and state of a process (`T` if stopped, else `S`), and then sends it the signal, unless that is empty.
    /// Does nothing if the process does not run, or if its name is longer than the kernel would show it.
    pub(super) fn list_and_signal_process(&self, process: NodeItem, signal: &str) {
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

    /// Imitates the script that adds or deletes the nftables table of a partition.
    pub(super) fn change_nft_table(&self, script: Script, table: NodeItem) -> CallResult {
        let adds_table = script == Script::LoadFilter;
        let mut state = self.nodes.lock();
        if adds_table && state.lacks_nft {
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
