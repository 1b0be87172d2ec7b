//! What a node does when it is disturbed: the proxy of etcd's calls, and the scripts of faults.

use std::time::Duration;

use joinder::agent::{Act, CallResult, Pipe, Reply, Side};
use joinder::sys::clock::Stamp;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::super::kubernetes::Kubernetes;
use super::{Blindness, Disturbed, One};

impl One {
    /// A proxy, until it is told to end or dies.
    pub(super) async fn proxy(&self) -> CallResult {
        let died = CancellationToken::new();
        let delay = self.nodes.lock().proxy_delay;
        sleep(delay).await;
        self.nodes
            .lock()
            .proxies
            .insert(self.node.clone(), (self.id, self.to.clone()));
        self.say(CallResult::Proxying { port: 4000 });
        loop {
            let dying = self
                .nodes
                .lock()
                .dying
                .iter()
                .any(|(node, method)| *node == self.node && method.is_empty());
            tokio::select! {
                () = self.stop.cancelled() => break,
                () = sleep(Duration::from_millis(50)) => if dying { died.cancel(); break },
            }
        }
        self.nodes.lock().proxies.remove(&self.node);
        if died.is_cancelled() {
            CallResult::Failed {
                why: "the proxy of etcd's calls: it was killed".into(),
            }
        } else {
            CallResult::Done
        }
    }

    /// kubeadm calls etcd, which does `act`; the proxy, where one stands, does what it was told to. Is there an answer?
    pub(super) async fn calls(&self, method: &str, act: impl FnOnce(&mut Kubernetes)) -> bool {
        let met: Vec<Disturbed> = {
            let mut nodes = self.nodes.lock();
            for dying in nodes
                .dying
                .iter_mut()
                .filter(|dying| dying.0 == self.node && dying.1 == method)
            {
                dying.1.clear();
            }
            let there = nodes.proxies.contains_key(&self.node) && nodes.blindness.is_none();
            let about = nodes
                .disturbs
                .iter_mut()
                .filter(|held| there && held.node == self.node && held.disturb.method == method);
            let counted = about.map(|held| {
                held.seen += 1;
                held.clone()
            });
            counted
                .filter(|held| {
                    held.seen >= held.disturb.nth
                        && held.seen - held.disturb.nth < held.disturb.times
                })
                .collect()
        };
        let told = |held: &Disturbed, how: &str| {
            if let Some((id, to)) = self.nodes.lock().proxies.get(&self.node) {
                let said = CallResult::Disturbed {
                    key: held.disturb.key.clone(),
                    how: format!("{method} {how}"),
                    held: how == "held",
                };
                let _ = to.send(Reply { id: *id, said });
            }
        };
        let mut act = Some(act);
        for held in met {
            if held.disturb.act != (Act::Hold { at: Side::Request })
                && held.disturb.act != Act::Refuse
                && let Some(act) = act.take()
            {
                self.nodes.cluster(&self.node, act);
            }
            match held.disturb.act {
                Act::DropAnswer => {
                    told(&held, "dropped");
                    sleep(Duration::from_secs(2)).await;
                    return false;
                }
                Act::Refuse => {
                    told(&held, "refused");
                    return false;
                }
                Act::Delay { by } => {
                    sleep(Duration::from_millis(by)).await;
                    told(&held, "late");
                }
                Act::Hold { .. } => {
                    told(&held, "held");
                    held.lifted.cancelled().await;
                }
            }
        }
        if let Some(act) = act.take() {
            self.nodes.cluster(&self.node, act);
        }
        true
    }

    /// The result of a script in a node that shows no evidence.
    pub(super) fn blind_script(&self, script: &str, args: &[String]) -> Option<CallResult> {
        let blindness = self.nodes.lock().blindness?;
        let lists_processes = script.contains("/comm");
        let sends_signal = lists_processes && args.get(1).is_some_and(|signal| !signal.is_empty());

        let code = match blindness {
            Blindness::Empty => 0,
            Blindness::Errors if sends_signal => return None,
            Blindness::Errors => {
                self.say(CallResult::Line {
                    pipe: Pipe::Err,
                    seen: Stamp::now(),
                    text: "No such file or directory".into(),
                    more: false,
                });
                i32::from(lists_processes)
            }
        };
        Some(CallResult::Exited {
            code: Some(code),
            signal: None,
        })
    }

    /// The faults' scripts: signals, what became of processes, rules.
    pub(super) fn fault_script(&self, script: &str, args: &[String]) -> Option<CallResult> {
        let say = |text: &str| {
            self.say(CallResult::Line {
                pipe: Pipe::Out,
                seen: Stamp::now(),
                text: text.to_owned(),
                more: false,
            })
        };
        let arg = |at: usize| args.get(at).cloned().unwrap_or_default();
        let exit = |code| {
            Some(CallResult::Exited {
                code: Some(code),
                signal: None,
            })
        };
        let mut nodes = self.nodes.lock();
        let nodes = &mut *nodes;
        let key = (self.node.clone(), arg(0));
        if script.contains("/comm") {
            if let Some(samples) = nodes.between.get_mut(&key)
                && *samples > 0
            {
                *samples -= 1;
                return exit(0);
            }
            let kubeadm = nodes.running.get(&self.node).cloned();
            // the kernel keeps 15 characters of a name
            if arg(0).len() > 15 || arg(0) == "kubeadm" && kubeadm.is_none() {
                return exit(0);
            }
            let paused = nodes.paused.contains(&key);
            let id = nodes.processes.entry(key.clone()).or_insert(7);
            say(&format!("{id} {}", if paused { "T" } else { "S" }));
            match (arg(0).as_str(), arg(1).as_str()) {
                ("kubeadm", "KILL") => kubeadm.iter().for_each(CancellationToken::cancel),
                // the kubelet or systemd starts the next one
                (_, "KILL" | "TERM") => *id += 1,
                (_, "STOP") => nodes.paused.push(key),
                (_, "CONT") => nodes.paused.retain(|other| *other != key),
                _ => {}
            }
            return exit(0);
        }
        if script.contains("was created with") {
            if nodes.edited.contains(&key) {
                say(&format!(
                    "a container of {} was created with {}{}",
                    arg(0),
                    arg(2),
                    arg(3)
                ));
            }
            return exit(0);
        }
        if script.contains("kept=/etc/kubernetes/joinder-") {
            nodes.edited.retain(|other| *other != key);
            if script.contains("until") {
                nodes.edited.push(key);
            }
            return exit(0);
        }
        if script.contains("grep -oE \"(x509|tls)") {
            say(&format!("x509: certificate {}", arg(1)));
            return exit(0);
        }
        if script.contains("nft list") {
            say("5 packets dropped");
            return exit(0);
        }
        if script.contains("nft -f") {
            if nodes.no_nft && !script.contains("delete") {
                say("there is no nft in this image");
                return exit(3);
            }
            nodes.tables.retain(|other| *other != key);
            if !script.contains("delete") {
                nodes.tables.push(key);
            }
            return exit(0);
        }
        None
    }
}
