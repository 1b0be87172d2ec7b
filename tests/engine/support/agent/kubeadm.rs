//! A fake kubeadm: a few lines and some sleep.

use std::time::Duration;

use joinder_agent::CallResult;
use nix::sys::signal::Signal;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::calls::{CallHandler, exited, killed_by};
use super::nodes::Behavior;

/// With it, a control plane's kubelet registers later than joinder notices its API server.
const KUBELET_BOOTSTRAP_TIME: Duration = Duration::from_millis(50);

/// Which parts of a join one call of kubeadm carries out.
#[derive(Clone, Copy)]
struct JoinPhases {
    before_etcd: bool,
    etcd: bool,
    after_etcd: bool,
}

impl JoinPhases {
    const ONLY_ETCD: Self = Self {
        before_etcd: false,
        etcd: true,
        after_etcd: false,
    };

    /// The phases that remain after the `--skip-phases` of this command line. Whenever joinder skips phases, etcd's is among them.
    fn not_skipped_by(argv: &[String]) -> Self {
        let flag_index = argv.iter().position(|arg| arg == "--skip-phases");
        let skipped = flag_index.map_or("", |index| argv[index + 1].as_str());
        Self {
            before_etcd: !skipped.contains("preflight"),
            etcd: skipped.is_empty(),
            after_etcd: !skipped.contains("kubelet-wait"),
        }
    }
}

impl CallHandler {
    /// Runs the fake kubeadm until it exits, a fault kills it, or joinder cancels the call.
    pub(super) async fn run_kubeadm(&self, argv: &[String]) -> CallResult {
        self.reply(CallResult::Started { pid: 42 });
        let behavior = self.behavior();
        let work = self.run_subcommand(argv, behavior.as_ref());
        tokio::pin!(work);

        let killed = CancellationToken::new();
        self.nodes
            .lock()
            .running_kubeadms
            .insert(self.node.clone(), killed.clone());
        let result = tokio::select! {
            code = &mut work => exited(code),
            () = killed.cancelled() => killed_by(Signal::SIGKILL),
            () = self.stop.cancelled() => {
                self.nodes.lock().cancelled.push(self.node.clone());
                if behavior == Some(Behavior::IgnoresCancellation) {
                    work.await;
                }
                killed_by(Signal::SIGTERM)
            }
        };
        self.nodes.lock().running_kubeadms.remove(&self.node);
        result
    }

    /// Runs `kubeadm init`, `reset`, `join` or `upgrade`, and returns the exit code.
    async fn run_subcommand(&self, argv: &[String], behavior: Option<&Behavior>) -> i32 {
        match (argv[1].as_str(), argv[2].as_str()) {
            ("init", _) => self.init(behavior).await,
            ("reset", _) => self.reset(behavior).await,
            ("join", "phase") => self.join(behavior, JoinPhases::ONLY_ETCD).await,
            ("upgrade", _) => 0,
            _ => self.join(behavior, JoinPhases::not_skipped_by(argv)).await,
        }
    }

    /// Fails or hangs if the test demands it. Returns the exit code of the failure, or `None` if kubeadm goes on normally.
    async fn misbehave(&self, behavior: Option<&Behavior>) -> Option<i32> {
        match behavior? {
            Behavior::Fails(error) => {
                self.print_slowly(error).await;
                self.print_slowly(
                    "k8s.io/kubernetes/cmd/kubeadm/app/cmd/phases/workflow.(*Runner).Run",
                )
                .await;
                Some(1)
            }
            Behavior::Hangs | Behavior::IgnoresCancellation => std::future::pending().await,
            Behavior::NeverServesApi
            | Behavior::WaitsForLoadBalancer
            | Behavior::LeavesMember
            | Behavior::RefusesItsLearner
            | Behavior::PromotesOnce { .. }
            | Behavior::RetriesOnce
            | Behavior::IgnoresFailedAdd
            | Behavior::LeavesVoter(_)
            | Behavior::ChecksBeforeReset
            | Behavior::Named(_) => None,
        }
    }

    /// Imitates `kubeadm init`, and returns the exit code.
    async fn init(&self, behavior: Option<&Behavior>) -> i32 {
        for text in [
            "[init] Using Kubernetes version: v1.36.3",
            "[certs] Generating certificates",
            "[etcd] Creating static Pod manifest",
        ] {
            self.print_slowly(text).await;
        }
        if let Some(code) = self.misbehave(behavior).await {
            return code;
        }

        self.with_cluster(|cluster| cluster.init(&self.node, self.address));
        self.print_slowly(
            "[wait-control-plane] Waiting for the kubelet to boot up the control plane",
        )
        .await;
        if behavior == Some(&Behavior::NeverServesApi) {
            return 0;
        }

        self.with_cluster(|cluster| cluster.serve_api(&self.node));
        if behavior == Some(&Behavior::WaitsForLoadBalancer) {
            std::future::pending::<()>().await;
        }
        self.print_slowly("[upload-certs] Storing the certificates in Secret")
            .await;
        self.with_cluster(|cluster| cluster.register(&self.node));
        0
    }

    /// Imitates `kubeadm reset`, and returns the exit code.
    async fn reset(&self, behavior: Option<&Behavior>) -> i32 {
        if behavior == Some(&Behavior::ChecksBeforeReset) {
            for method in ["MemberList", "Status"] {
                if !self.call_etcd(method, |_| {}).await {
                    self.print_slowly("error execution phase preflight: etcd does not answer")
                        .await;
                    return 1;
                }
            }
        }

        self.print_slowly("[reset] Stopping the kubelet service")
            .await;
        if let Some(code) = self.misbehave(behavior).await {
            return code;
        }
        if behavior == Some(&Behavior::LeavesMember) {
            self.print_slowly("Failed to remove etcd member: context deadline exceeded, please manually remove this etcd member").await;
        } else if !self.refuses_its_learner(behavior) {
            self.with_cluster(|cluster| cluster.leave(&self.node));
        }
        0
    }

    fn refuses_its_learner(&self, behavior: Option<&Behavior>) -> bool {
        behavior == Some(&Behavior::RefusesItsLearner)
            && self.with_cluster(|cluster| cluster.has_unstarted_learner(&self.node))
    }

    /// Imitates these phases of `kubeadm join`, and returns the exit code.
    async fn join(&self, behavior: Option<&Behavior>, phases: JoinPhases) -> i32 {
        if let Some(Behavior::Named(name)) = behavior {
            self.with_cluster(|cluster| cluster.rename(&self.node, name, self.address));
        }

        if phases.before_etcd {
            if self.with_cluster(|cluster| cluster.is_registered(&self.node)) {
                let error = "error execution phase kubelet-start: a Node with this name and status \"Ready\" already exists in the cluster";
                self.print_slowly(error).await;
                return 1;
            }
            self.print_slowly("[preflight] Reading configuration from the cluster")
                .await;
            self.print_slowly("[kubelet-start] Starting the kubelet")
                .await;
        }
        if !self.node.contains("-control-plane-") {
            self.with_cluster(|cluster| cluster.register(&self.node));
            return 0;
        }

        if phases.etcd {
            self.print_slowly(
                "[etcd] Announced new etcd member joining to the existing etcd cluster",
            )
            .await;
            if let Some(code) = self.misbehave(behavior).await {
                return code;
            }
            if let Some(code) = self.join_etcd(behavior).await {
                return code;
            }
        }

        if phases.after_etcd {
            self.with_cluster(|cluster| cluster.serve_api(&self.node));
            self.print_slowly("[mark-control-plane] Marking the node as control-plane")
                .await;
            sleep(KUBELET_BOOTSTRAP_TIME).await;
            self.with_cluster(|cluster| cluster.register(&self.node));
        }
        0
    }

    /// Adds this node as a learner, starts it and promotes it. Like kubeadm, it retries while etcd refuses or does not answer.
    /// Returns the exit code if kubeadm ends early.
    async fn join_etcd(&self, behavior: Option<&Behavior>) -> Option<i32> {
        if self.refuses_its_learner(behavior) {
            self.print_slowly("error execution phase etcd-join: the peer URL is in use")
                .await;
            return Some(1);
        }
        while let Err(error) =
            self.with_cluster(|cluster| cluster.add_learner(&self.node, self.address))
        {
            self.print_slowly(error).await;
        }
        if let Some(Behavior::LeavesVoter(error)) = behavior {
            sleep(Duration::from_secs(1)).await;
            self.with_cluster(|cluster| cluster.promote(&self.node));
            sleep(Duration::from_secs(1)).await;
            self.print_slowly(error).await;
            return Some(1);
        }

        // The learner is added already; this call only lets faults on `MemberAdd` trigger.
        let mut has_retried = false;
        while !self.call_etcd("MemberAdd", |_| {}).await
            && behavior != Some(&Behavior::IgnoresFailedAdd)
        {
            has_retried = true;
            sleep(Duration::from_millis(500)).await;
        }
        let retries_once = behavior == Some(&Behavior::RetriesOnce);
        while retries_once && !self.call_etcd("MemberUpdate", |_| {}).await {
            sleep(Duration::from_millis(500)).await;
        }
        sleep(Duration::from_millis(500)).await;
        self.with_cluster(|cluster| cluster.start_member(&self.node));
        sleep(Duration::from_millis(500)).await;

        loop {
            let is_answered = self
                .call_etcd("MemberPromote", |cluster| cluster.promote(&self.node))
                .await;
            if is_answered {
                break;
            }
            if retries_once && has_retried {
                self.print_slowly("error execution phase etcd-join: no retry is left")
                    .await;
                return Some(1);
            }
            if let Some(Behavior::PromotesOnce { exit_code }) = behavior {
                self.print_slowly("error execution phase etcd-join: the learner was not promoted")
                    .await;
                return Some(*exit_code);
            }
            sleep(Duration::from_millis(500)).await;
        }
        // kubeadm checks the whole cluster's health before it goes on
        self.print_slowly("[etcd] Waiting for the new etcd member to join the cluster")
            .await;
        None
    }
}
