//! A fake kubeadm: a few lines and some sleep.

use std::time::Duration;

use joinder::agent::CallResult;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::calls::{CallHandler, exited, killed_by};
use super::nodes::Script;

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
    pub(super) async fn run_kubeadm(&self, argv: &[String]) -> CallResult {
        self.reply(CallResult::Started { pid: 42 });
        let script = self.script();
        let work = self.run_subcommand(argv, script.as_ref());
        tokio::pin!(work);

        let killed = CancellationToken::new();
        self.nodes
            .lock()
            .running_kubeadms
            .insert(self.node.clone(), killed.clone());
        let result = tokio::select! {
            code = &mut work => exited(code),
            () = killed.cancelled() => killed_by(9),
            () = self.stop.cancelled() => {
                self.nodes.lock().cancelled.push(self.node.clone());
                if script == Some(Script::Stubborn) {
                    work.await;
                }
                killed_by(15)
            }
        };
        self.nodes.lock().running_kubeadms.remove(&self.node);
        result
    }

    /// Returns the exit code.
    async fn run_subcommand(&self, argv: &[String], script: Option<&Script>) -> i32 {
        match (argv[1].as_str(), argv[2].as_str()) {
            ("init", _) => self.init(script).await,
            ("reset", _) => self.reset(script).await,
            ("join", "phase") => self.join(script, JoinPhases::ONLY_ETCD).await,
            ("upgrade", _) => 0,
            _ => self.join(script, JoinPhases::not_skipped_by(argv)).await,
        }
    }

    /// Prints an error and a stack and returns the exit code, or never returns, if the script demands it.
    async fn misbehave(&self, script: Option<&Script>) -> Option<i32> {
        match script? {
            Script::Fails(error) => {
                self.print_slowly(error).await;
                self.print_slowly(
                    "k8s.io/kubernetes/cmd/kubeadm/app/cmd/phases/workflow.(*Runner).Run",
                )
                .await;
                Some(1)
            }
            Script::Hangs | Script::Stubborn => std::future::pending().await,
            Script::NoApi | Script::WaitsForBalancer | Script::LeavesMember | Script::Named(_) => {
                None
            }
        }
    }

    async fn init(&self, script: Option<&Script>) -> i32 {
        for text in [
            "[init] Using Kubernetes version: v1.36.3",
            "[certs] Generating certificates",
            "[etcd] Creating static Pod manifest",
        ] {
            self.print_slowly(text).await;
        }
        if let Some(code) = self.misbehave(script).await {
            return code;
        }
        self.with_cluster(|cluster| cluster.init(&self.node, self.address));
        self.print_slowly(
            "[wait-control-plane] Waiting for the kubelet to boot up the control plane",
        )
        .await;
        if script == Some(&Script::NoApi) {
            return 0;
        }
        self.with_cluster(|cluster| cluster.serve_api(&self.node));
        if script == Some(&Script::WaitsForBalancer) {
            std::future::pending::<()>().await;
        }
        self.print_slowly("[upload-certs] Storing the certificates in Secret")
            .await;
        self.with_cluster(|cluster| cluster.register(&self.node));
        0
    }

    async fn reset(&self, script: Option<&Script>) -> i32 {
        self.print_slowly("[reset] Stopping the kubelet service")
            .await;
        if let Some(code) = self.misbehave(script).await {
            return code;
        }
        if script == Some(&Script::LeavesMember) {
            self.print_slowly("Failed to remove etcd member: context deadline exceeded, please manually remove this etcd member").await;
        } else {
            self.with_cluster(|cluster| cluster.leave(&self.node));
        }
        0
    }

    async fn join(&self, script: Option<&Script>, phases: JoinPhases) -> i32 {
        if let Some(Script::Named(name)) = script {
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
            if let Some(code) = self.misbehave(script).await {
                return code;
            }
            self.join_etcd().await;
        }

        if phases.after_etcd {
            self.print_slowly("[mark-control-plane] Marking the node as control-plane")
                .await;
            self.with_cluster(|cluster| {
                cluster.serve_api(&self.node);
                cluster.register(&self.node);
            });
        }
        0
    }

    async fn join_etcd(&self) {
        while let Err(error) =
            self.with_cluster(|cluster| cluster.add_learner(&self.node, self.address))
        {
            self.print_slowly(error).await;
        }
        self.call_etcd("MemberAdd", |_| {}).await;
        sleep(Duration::from_millis(500)).await;
        self.with_cluster(|cluster| cluster.start_member(&self.node));
        sleep(Duration::from_millis(500)).await;
        while !self
            .call_etcd("MemberPromote", |cluster| cluster.promote(&self.node))
            .await
        {
            sleep(Duration::from_millis(500)).await;
        }
        // kubeadm checks the whole cluster's health before it goes on
        self.print_slowly("[etcd] Waiting for the new etcd member to join the cluster")
            .await;
    }
}
