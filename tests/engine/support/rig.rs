//! One engine, its nodes, and runs on them.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use joinder::cluster::ClusterImages;
use joinder::cluster::node::FileOverrides;
use joinder::engine::label::{self, Labels, Lifetime};
use joinder::engine::timeouts::TimeoutEngine;
use joinder::event::{Event, EventRecord, Outcome};
use joinder::fault::FaultManager;
use joinder::kinder;
use joinder::kubeadm::overrides::KubeadmOverrides;
use joinder::plan::{Plan, PlanOptions, Step, Task};
use joinder::runner::{self, CaseResult};
use joinder::state::Bus;
use joinder::step::CaseContext;
use joinder::sys::stop::Stop;
use joinder::sys::wait::timeout;
use joinder::workflow::DurationSpec;
use tokio::time::Instant;

use super::Nodes;
use super::engine::FakeEngine;

/// What kubeadm would have written; the load balancer's address.
const ADMIN_CONF: &str = "server: https://10.213.0.2:6443\n";
/// No run may take longer, in virtual time.
const RUN_TIMEOUT: Duration = Duration::from_hours(1);
/// After a run, for what the engine may still carry out.
const SETTLE_TIME: Duration = Duration::from_mins(10);

/// A plan from a workflow's text.
pub(crate) fn plan(text: &str) -> Plan {
    let loaded = kinder::plan_workflow_text("test.yaml".as_ref(), text, &PlanOptions::default());
    let mut plan = loaded
        .unwrap_or_else(|problems| panic!("{problems}"))
        .plans
        .remove(0);
    // hours of virtual time are made of calls otherwise
    plan.load.off |= !text.contains("load:");
    plan
}

/// Create, init, join in this order, delete, with expectations.
pub(crate) fn workflow(name: &str, order: &str) -> Plan {
    plan(&format!(
        "{{version: 2, cluster: {{name: {name}, controlPlanes: 3, workers: 1}}, tasks: [
           {{name: create, timeout: 5m, create: {{}}}},
           {{name: init, timeout: 5m, init: {{}}, expect: {{members: {{voters: 1}}}}}},
           {{name: join, timeout: 5m, join: {{order: {order}}},
             expect: {{members: {{voters: 3, learners: 0}}, promotion: {{max: 30s}}, nodes: {{ready: 4, within: 10s}}}}}},
           {{name: delete, force: true, delete: {{}}}}]}}"
    ))
}

/// A task with nothing but a step; [`plan_after_join`] counts it.
pub(crate) fn task(name: &str, step: Step) -> Task {
    Task {
        timeout: DurationSpec(Duration::from_mins(5)),
        ..Task::new(name, step)
    }
}

/// A cluster `one` of three control planes and a worker that has joined, then these tasks.
pub(crate) fn plan_after_join(tasks: Vec<Task>) -> Plan {
    plan_after_join_of_size(3, 1, tasks)
}

/// Like [`plan_after_join`], for a cluster of another size.
pub(crate) fn plan_after_join_of_size(control_planes: u8, workers: u8, tasks: Vec<Task>) -> Plan {
    let join = if control_planes + workers > 1 {
        ", {name: join, join: {}}"
    } else {
        ""
    };
    let mut plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: {control_planes}, workers: {workers}, loadBalancer: true}},
          tasks: [{{name: init, init: {{}}}}{join}]}}"
    ));
    plan.tasks.extend(tasks);
    numbered(plan)
}

/// For steps that need no cluster.
pub(crate) fn plan_without_cluster(tasks: Vec<Task>) -> Plan {
    let mut plan = plan_after_join_of_size(1, 0, tasks);
    plan.tasks.remove(0);
    numbered(plan)
}

/// The same tasks, counted as a plan counts them.
pub(crate) fn numbered(mut plan: Plan) -> Plan {
    let mut index = 0;
    for task in &mut plan.tasks {
        index += 1;
        task.index = index;
        if let Step::Group(group) = &mut task.step {
            for inner in &mut group.tasks {
                index += 1;
                inner.index = index;
            }
        }
    }
    plan
}

/// The result and the events of a run.
pub(crate) struct FinishedRun {
    pub(crate) result: CaseResult,
    pub(crate) events: Vec<Event>,
    /// The same with their numbers and times.
    pub(crate) entries: Vec<EventRecord>,
    /// How long it took, in virtual time.
    pub(crate) took: Duration,
    /// What still carries the run's label some time later.
    pub(crate) left: Vec<String>,
    /// The kubeconfig among the artifacts, if it is there at the end.
    pub(crate) kubeconfig: Option<String>,
}

impl FinishedRun {
    /// How each task ended, in order. [`Rig::run`] checks that each has exactly one end.
    pub(crate) fn outcomes(&self) -> Vec<Outcome> {
        self.events
            .iter()
            .filter_map(|event| match event {
                Event::TaskFinished { outcome, .. } => Some(outcome.clone()),
                _ => None,
            })
            .collect()
    }

    /// How the task of this name ended.
    pub(crate) fn outcome(&self, task: &str) -> Outcome {
        let outcome = self.events.iter().find_map(|event| match event {
            Event::TaskFinished { name, outcome, .. } if name == task => Some(outcome.clone()),
            _ => None,
        });
        outcome.expect("a task of that name")
    }

    /// Notes and warnings, one a line.
    pub(crate) fn messages(&self) -> String {
        let mut lines = Vec::new();
        for event in &self.events {
            if let Event::Note { text } | Event::Warning { text } = event {
                lines.push(text.as_str());
            }
        }
        lines.join("\n")
    }

    /// Lines of commands: `node: line`, or `node! line` for standard error.
    pub(crate) fn output(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for event in &self.events {
            if let Event::Output {
                node,
                is_stderr: error,
                line,
                ..
            } = event
            {
                let separator = if *error { '!' } else { ':' };
                lines.push(format!("{node}{separator} {line}"));
            }
        }
        lines
    }

    /// The reason of the first task that failed; empty if none did.
    pub(crate) fn reason(&self) -> String {
        for outcome in self.outcomes() {
            if let Outcome::Failed { reason } = outcome {
                return reason;
            }
        }
        String::new()
    }

    /// What the last clean-up reported that it could not remove.
    pub(crate) fn reported_leftovers(&self) -> Vec<String> {
        for event in self.events.iter().rev() {
            if let Event::Cleaned {
                leftovers: left, ..
            } = event
            {
                return left.clone();
            }
        }
        Vec::new()
    }
}

/// An engine with nodes that work.
pub(crate) struct Rig {
    pub(crate) engine: FakeEngine,
    pub(crate) nodes: Nodes,
    /// Whether the node image is the user's own build.
    pub(crate) has_own_image: bool,
}

impl Rig {
    pub(crate) fn new() -> Self {
        Self::with_kubernetes("v1.36.3")
    }

    /// With nodes of this version.
    pub(crate) fn with_kubernetes(version: &str) -> Self {
        let nodes = Nodes::default();
        let engine = FakeEngine::new(Arc::new(nodes.clone()));
        engine.add_image("node", Labels::new(), image_files(version));
        Self {
            engine,
            nodes,
            has_own_image: false,
        }
    }

    /// With one more file in each node.
    pub(crate) fn add_to_image(&self, path: &str, text: &str) {
        let mut files = image_files("v1.36.3");
        files.push(image_file(path, text));
        self.engine.add_image("node", Labels::new(), files);
    }

    /// Runs a plan as the run `id`.
    pub(crate) async fn run(&self, plan: &Plan, id: &str, stop: &Stop) -> FinishedRun {
        self.run_with_retain(plan, id, stop, false).await
    }

    /// Runs a plan and keeps the cluster where `retain`.
    pub(crate) async fn run_with_retain(
        &self,
        plan: &Plan,
        id: &str,
        stop: &Stop,
        retain: bool,
    ) -> FinishedRun {
        self.run_and_settle(plan, id, stop, retain, SETTLE_TIME)
            .await
    }

    /// Runs a plan, and waits for `settle_time` before it lists what is left. A real clock has no such time to spare.
    pub(crate) async fn run_and_settle(
        &self,
        plan: &Plan,
        id: &str,
        stop: &Stop,
        retain: bool,
        settle_time: Duration,
    ) -> FinishedRun {
        let bus = Bus::new();
        let mut subscription = bus.subscribe();
        let artifacts = tempfile::tempdir().expect("a folder");
        let mut world = self.world(plan, id, &bus, artifacts.path());

        let began = Instant::now();
        let run = timeout(
            RUN_TIMEOUT,
            runner::run_case(plan, &mut world, stop, retain),
        );
        let result = run.await.expect("a run ends, whatever the engine does");
        let took = began.elapsed();
        assert!(world.observer.is_none(), "nobody watches after the end");
        drop(world);

        tokio::time::sleep(settle_time).await;
        bus.close();
        let mut entries = Vec::new();
        while let Some(entry) = subscription.recv().await {
            entries.push(entry);
        }
        let events: Vec<Event> = entries.iter().map(|entry| entry.event.clone()).collect();
        assert_each_task_finished_once(plan, &events);

        FinishedRun {
            result,
            events,
            entries,
            took,
            left: self
                .engine
                .objects_with_labels(&[format!("{}={id}", label::RUN)]),
            kubeconfig: std::fs::read_to_string(artifacts.path().join("kubeconfig")).ok(),
        }
    }

    fn world(&self, plan: &Plan, id: &str, bus: &Bus, artifacts: &Path) -> CaseContext {
        CaseContext {
            topology: plan.topology.clone(),
            images: self.images(plan),
            // any small file: nobody starts it
            overrides: FileOverrides {
                joinder: Some(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml").into()),
                ..FileOverrides::default()
            },
            run_id: id.to_owned(),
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
            faults: FaultManager::default(),
            kubeadm_overrides: KubeadmOverrides::from_documents(plan.cluster.kubeadm.as_deref())
                .expect("checked"),
        }
    }

    /// `node`, and `node-VERSION` for each node with a version of its own.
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
                .map(|version| (version.clone(), format!("node-{version}")))
                .collect(),
            ..ClusterImages::default()
        }
    }
}

fn assert_each_task_finished_once(plan: &Plan, events: &[Event]) {
    let mut finished = Vec::new();
    for event in events {
        if let Event::TaskFinished { index, .. } = event {
            finished.push(*index);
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

fn image_file(path: &str, text: &str) -> (String, Vec<u8>) {
    (path.to_owned(), text.as_bytes().to_vec())
}
