//! One engine, its nodes, and runs on them.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use joinder_checks::plan::Plan;
use joinder_cluster::ClusterImages;
use joinder_cluster::kubeadm::overrides::KubeadmOverrides;
use joinder_cluster::node::FileOverrides;
use joinder_containers::engine::label::{self, Labels, Lifetime};
use joinder_containers::engine::timeouts::TimeoutEngine;
use joinder_model::event::{Event, EventRecord, PauseChoice};
use joinder_model::state::Bus;
use joinder_run::runner;
use joinder_steps::fault::FaultManager;
use joinder_steps::step::CaseContext;
use joinder_system::stop::Stop;
use joinder_system::wait::timeout;
use tokio::time::Instant;

use super::engine::FakeEngine;
use super::{FinishedRun, Nodes};

/// What kubeadm would have written; the load balancer's address.
const ADMIN_CONF: &str = "server: https://10.213.0.2:6443\n";
/// No run may take longer, in virtual time.
const RUN_TIMEOUT: Duration = Duration::from_hours(1);
/// After a run, for what the engine may still carry out.
const SETTLE_TIME: Duration = Duration::from_mins(10);

/// How [`Rig::run_with`] runs a plan.
struct RunOptions<'a> {
    run_id: &'a str,
    stop: &'a Stop,
    case: runner::CaseOptions<'a>,
    /// How long to wait after the run before listing what is left in the engine.
    settle_time: Duration,
    /// Gets each event while the run goes on.
    on_event: Option<&'a mut dyn FnMut(&EventRecord)>,
}

impl<'a> RunOptions<'a> {
    fn new(stop: &'a Stop) -> Self {
        Self {
            run_id: "r1",
            stop,
            case: runner::CaseOptions::default(),
            settle_time: SETTLE_TIME,
            on_event: None,
        }
    }
}

/// A fake engine with the image `node`, whose nodes work unless a test makes them fail.
pub(crate) struct Rig {
    pub(crate) engine: FakeEngine,
    pub(crate) nodes: Nodes,
    /// Whether the node image is the user's own build.
    pub(crate) has_own_image: bool,
    /// Whether the machine is overloaded all the time.
    pub(crate) is_starved: bool,
}

impl Rig {
    pub(crate) fn new() -> Self {
        Self::with_kubernetes("v1.36.3")
    }

    /// A rig whose node image has this version of Kubernetes.
    pub(crate) fn with_kubernetes(version: &str) -> Self {
        let nodes = Nodes::default();
        let engine = FakeEngine::new(Arc::new(nodes.clone()));
        engine.add_image("node", Labels::new(), image_files(version));
        Self {
            engine,
            nodes,
            has_own_image: false,
            is_starved: false,
        }
    }

    /// The default image has `admin.conf` already, because the fake kubeadm writes no files.
    pub(crate) fn with_empty_nodes() -> Self {
        let rig = Self::new();
        let mut files = image_files("v1.36.3");
        files.retain(|(path, _)| !path.starts_with("/etc/kubernetes"));
        rig.engine.add_image("node", Labels::new(), files);
        rig
    }

    /// Replaces the node image by the default one with these additional files, each a path and its text.
    pub(crate) fn add_to_image(&self, extra_files: &[(&str, &str)]) {
        let mut files = image_files("v1.36.3");
        for (path, text) in extra_files {
            files.push(image_file(path, text));
        }
        self.engine.add_image("node", Labels::new(), files);
    }

    /// Runs a plan as the run `r1`, and deletes the cluster afterwards.
    pub(crate) async fn run(&self, plan: &Plan) -> FinishedRun {
        self.run_with_stop(plan, &Stop::new()).await
    }

    pub(crate) async fn run_with_stop(&self, plan: &Plan, stop: &Stop) -> FinishedRun {
        self.run_with(plan, RunOptions::new(stop)).await
    }

    /// Runs a plan, and passes each event to `on_event` as it happens.
    pub(crate) async fn run_and_watch(
        &self,
        plan: &Plan,
        stop: &Stop,
        on_event: &mut dyn FnMut(&EventRecord),
    ) -> FinishedRun {
        let options = RunOptions {
            on_event: Some(on_event),
            ..RunOptions::new(stop)
        };
        self.run_with(plan, options).await
    }

    /// Runs a plan under another run id than `r1`, for tests with two runs on one engine.
    pub(crate) async fn run_as(&self, run_id: &str, plan: &Plan) -> FinishedRun {
        let stop = Stop::new();
        let options = RunOptions {
            run_id,
            ..RunOptions::new(&stop)
        };
        self.run_with(plan, options).await
    }

    /// Runs a plan, and keeps the cluster.
    pub(crate) async fn run_and_retain(&self, plan: &Plan) -> FinishedRun {
        let stop = Stop::new();
        let options = RunOptions {
            case: runner::CaseOptions {
                retain: true,
                prompt: None,
            },
            ..RunOptions::new(&stop)
        };
        self.run_with(plan, options).await
    }

    /// Runs a plan as with `--pause-on-failure`.
    pub(crate) async fn run_with_pauses(
        &self,
        plan: &Plan,
        stop: &Stop,
        user: &dyn runner::PausePrompt,
    ) -> FinishedRun {
        let options = RunOptions {
            case: runner::CaseOptions {
                retain: false,
                prompt: Some(user),
            },
            ..RunOptions::new(stop)
        };
        self.run_with(plan, options).await
    }

    /// Runs a plan without the minutes of waiting afterwards, for tests whose clock is not paused.
    pub(crate) async fn run_in_real_time(&self, plan: &Plan) -> FinishedRun {
        let stop = Stop::new();
        let options = RunOptions {
            settle_time: Duration::ZERO,
            ..RunOptions::new(&stop)
        };
        self.run_with(plan, options).await
    }

    /// Runs a plan, and stops it after `delay` as the first Ctrl-C does.
    pub(crate) async fn run_and_stop_after(&self, plan: &Plan, delay: Duration) -> FinishedRun {
        let stop = Stop::new();
        let send_signal = async {
            tokio::time::sleep(delay).await;
            stop.soft.cancel();
        };
        let (run, ()) = tokio::join!(self.run_with_stop(plan, &stop), send_signal);
        run
    }

    /// Runs a plan, and calls `action` when `delay` has passed since the start.
    pub(crate) async fn run_and_act_after(
        &self,
        plan: &Plan,
        delay: Duration,
        action: impl FnOnce(),
    ) -> FinishedRun {
        let delayed_action = async {
            tokio::time::sleep(delay).await;
            action();
        };
        let (run, ()) = tokio::join!(self.run(plan), delayed_action);
        run
    }

    /// The control planes to which the load balancer of the cluster `one` sends connections.
    pub(crate) fn load_balancer_backends(&self) -> Vec<String> {
        let mut nodes = Vec::new();
        for line in self.read_file("one-lb", "/kind/backends").lines() {
            if let Some((_address, node)) = line.split_once(":6443 ") {
                nodes.push(node.to_owned());
            }
        }
        nodes
    }

    /// The text of a file in a container; empty if there is no such file.
    pub(crate) fn read_file(&self, container: &str, path: &str) -> String {
        let bytes = self.engine.file(container, path).unwrap_or_default();
        String::from_utf8(bytes).expect("text")
    }

    /// Runs a plan and collects its events. Asserts what holds of every run: it ends, and each task finishes exactly once.
    async fn run_with(&self, plan: &Plan, mut options: RunOptions<'_>) -> FinishedRun {
        let bus = Bus::new();
        if self.is_starved {
            starve(&bus);
        }
        let mut subscription = bus.subscribe();
        let artifacts = tempfile::tempdir().expect("a folder");
        let mut context = self.case_context(plan, options.run_id, &bus, artifacts.path());

        let run = async {
            let began = Instant::now();
            let case = runner::run_case(plan, &mut context, options.stop, options.case);
            let result = timeout(RUN_TIMEOUT, case)
                .await
                .expect("a run ends, whatever the engine does");
            let duration = began.elapsed();
            assert!(context.observer.is_none(), "nobody watches after the end");
            drop(context);

            tokio::time::sleep(options.settle_time).await;
            bus.close();
            (result, duration)
        };
        let mut records = Vec::new();
        let watch = async {
            while let Some(record) = subscription.recv().await {
                if let Some(on_event) = &mut options.on_event {
                    on_event(&record);
                }
                records.push(record);
            }
        };
        let ((result, duration), ()) = tokio::join!(run, watch);

        let events: Vec<Event> = records.iter().map(|record| record.event.clone()).collect();
        assert_each_task_finished_once(plan, &events);
        self.nodes.assert_all_scripts_were_known();

        let run_label = format!("{}={}", label::RUN, options.run_id);
        FinishedRun {
            result,
            abort_reason: options.stop.abort.reason().map(str::to_owned),
            events,
            records,
            duration,
            leftovers: self.engine.objects_with_labels(&[run_label]),
            kubeconfig: std::fs::read_to_string(artifacts.path().join("kubeconfig")).ok(),
        }
    }

    fn case_context(&self, plan: &Plan, run_id: &str, bus: &Bus, artifacts: &Path) -> CaseContext {
        CaseContext {
            topology: plan.topology.clone(),
            // As in a real run, only the nodes of a watched cluster tell its versions.
            images: match plan.watch {
                Some(_) => ClusterImages::default(),
                None => self.images(plan),
            },
            // Any small file can stand for joinder's binary, because the fake nodes never execute it.
            overrides: FileOverrides {
                joinder: Some(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml").into()),
                ..FileOverrides::default()
            },
            run_id: run_id.to_owned(),
            seed: 7,
            lifetime: Lifetime::Process,
            removal_timeout: Duration::from_mins(2),
            node_logs_dir: Some(artifacts.join("nodes")),
            kubeconfig: Some(artifacts.join("kubeconfig")),
            env: plan.env.clone(),
            load: (!plan.load.off).then_some(plan.load),
            engine: Arc::new(TimeoutEngine::new(Arc::new(self.engine.clone()))),
            events: bus.clone(),
            cluster: None,
            management: None,
            observer: None,
            inspects_nodes: false,
            first_attempt: None,
            faults: FaultManager::default(),
            kubeadm_overrides: KubeadmOverrides::from_documents(plan.cluster.kubeadm.as_deref())
                .expect("checked"),
        }
    }

    /// The images of a plan: `node`, and `node-VERSION` for each node with a version of its own.
    fn images(&self, plan: &Plan) -> ClusterImages {
        let versions = plan
            .topology
            .nodes
            .iter()
            .filter_map(|node| node.version.clone());
        ClusterImages {
            node: "node".into(),
            is_custom_build: self.has_own_image,
            kubernetes: None,
            etcd: Some("3.6.16".into()),
            skewed_node_images: versions
                .map(|version| {
                    let image = ClusterImages {
                        node: format!("node-{version}"),
                        ..ClusterImages::default()
                    };
                    (version, image)
                })
                .collect(),
            ..ClusterImages::default()
        }
    }
}

fn assert_each_task_finished_once(plan: &Plan, events: &[Event]) {
    let mut finished = Vec::new();
    for event in events {
        match event {
            Event::TaskFinished { index, .. } => finished.push(*index),
            // The attempt before a retry does not count.
            Event::Resumed {
                choice: PauseChoice::Retry,
            } => {
                finished.pop();
            }
            _ => {}
        }
    }
    finished.sort_unstable();

    let expected: Vec<usize> = (1..=plan.all_tasks().count()).collect();
    assert_eq!(finished, expected, "each task finishes exactly once");
}

fn image_files(version: &str) -> Vec<(String, Vec<u8>)> {
    vec![
        image_file("/kind/version", &format!("{version}\n")),
        image_file("/etc/kubernetes/pki/ca.crt", "CA"),
        image_file("/etc/kubernetes/admin.conf", ADMIN_CONF),
    ]
}

pub(crate) fn image_file(path: &str, text: &str) -> (String, Vec<u8>) {
    (path.to_owned(), text.as_bytes().to_vec())
}

/// Publishes a period of starvation before each task is judged.
fn starve(events: &Bus) {
    events.add_watcher(Box::new(|record, _| {
        let is_evidence = matches!(record.event, Event::Evidence { .. });
        let starved = Event::MachineStarved {
            began: record.time.before(Duration::from_hours(1)),
            runnable: 78,
            cpus: 2,
            quota: None,
        };
        Some(Vec::from_iter(is_evidence.then_some(starved)))
    }));
}
