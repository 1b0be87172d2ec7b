//! What an action works on: the existing cluster and the action's options.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::{ActionError, Result, secrets};
use crate::agent::{Output, Pipe};
use crate::cluster::node::{Node, Overrides, Pretend, Role, patches, path};
use crate::cluster::{self, Cluster, Images, NodePlace, Topology};
use crate::engine::Runtime;
use crate::engine::label::{self, Lifetime};
use crate::event::Event;
use crate::fault::Faults;
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::state::Bus;
use crate::step::{Order, World};
use crate::sys::redact::Redactor;
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, Patience, wait};
use crate::sys::{random, shell};
use crate::workflow::Discovery;

/// Timeout for finding the nodes and reaching their agents.
const ATTACH: Duration = Duration::from_secs(10);
/// Interval between two checks while waiting.
const EVERY: Duration = Duration::from_millis(500);

/// An action's options.
#[derive(Clone, Debug)]
pub struct Options {
    /// The cluster.
    pub name: String,
    /// Only this node, by its full name.
    pub only_node: Option<String>,
    /// Print what would be done, and do nothing.
    pub dry_run: bool,
    /// How long to wait for the effects of an action; 0: do not wait.
    pub wait: Duration,
    /// The order in which nodes join.
    pub order: Order,
    /// The version to upgrade to, `v1.37.2`.
    pub upgrade: Option<String>,
    /// Patches for kubeadm: file name and contents.
    pub patches: Vec<(String, Vec<u8>)>,
    /// Other changes to how kubeadm runs.
    pub kubeadm_overrides: KubeadmOverrides,
}

/// A cluster that is worked on.
pub(super) struct ActionContext {
    pub(super) world: World,
    pub(super) cluster: Arc<Cluster>,
    pub(super) options: Options,
    pub(super) stop: Stop,
}

/// The version of a node's kubeadm; if kubeadm does not answer, the one in the node's version file.
async fn kubeadm_on(node: &Node, dry_run: bool) -> Result<String> {
    let told = if dry_run {
        String::new()
    } else {
        node.script("kubeadm version -o short", &[], ATTACH)
            .await
            .unwrap_or_default()
    };
    match told.trim() {
        "" => Ok(String::from_utf8_lossy(&node.read(path::VERSION).await?)
            .trim()
            .to_owned()),
        told => Ok(told.to_owned()),
    }
}

impl ActionContext {
    /// Finds the cluster and connects to its nodes.
    pub(super) async fn of(
        mut options: Options,
        runtime: &Arc<dyn Runtime>,
        events: &Bus,
        stop: &Stop,
    ) -> Result<Self> {
        let mut runtime = runtime.clone();
        if options.dry_run {
            let events = events.clone();
            let redact = Redactor::new([secrets::TOKEN.to_owned(), secrets::certificate_key()]);
            let tell = Arc::new(move |text: &str| events.note(redact.apply(text)));
            runtime = Arc::new(Pretend::new(runtime, tell));
            options.wait = Duration::ZERO;
            // a dry run has not made a CA
            options.kubeadm_overrides.allow_no_ca = true;
        }
        let found = cluster::find(runtime.as_ref(), &options.name).await?;
        let mut cluster = cluster::attach(&runtime, &options.name, ATTACH).await?;
        if cluster.is_etcd_alone() {
            return Err(ActionError::Not(format!(
                "cluster {:?} is etcd alone, without kubeadm",
                options.name
            )));
        }
        cluster.secrets = secrets::secrets();
        for node in cluster.nodes.clone() {
            let own = kubeadm_on(&node, options.dry_run).await?;
            if own != cluster.kubernetes && !own.is_empty() {
                cluster.skew.insert(node.name.clone(), own);
            }
        }
        let cluster = Arc::new(cluster);
        let place = |node: &Arc<Node>| NodePlace {
            name: node.name.clone(),
            role: node.role,
            index: node.index,
            version: None,
        };
        let kubeconfig = found
            .nodes
            .first()
            .and_then(|node| node.labels.get(label::KUBECONFIG))
            .map(PathBuf::from);
        let world = World {
            topology: Topology {
                name: found.name.clone(),
                nodes: cluster.nodes.iter().map(place).collect(),
                load_balancer: found.load_balancer.is_some(),
                discovery: Discovery::Token,
                ..Topology::default()
            },
            images: Images {
                kubernetes: Some(cluster.kubernetes.clone()),
                ..Images::default()
            },
            overrides: Overrides::default(),
            run: found.run.clone(),
            seed: random::seed().unwrap_or_default(),
            lifetime: Lifetime::Kept,
            removal: Duration::ZERO,
            logs: None,
            kubeconfig: kubeconfig.filter(|_| !options.dry_run),
            env: Vec::new(),
            load: None,
            runtime,
            events: events.clone(),
            cluster: Some(cluster.clone()),
            management: None,
            observer: None,
            inspects_nodes: false,
            faults: Faults::default(),
            kubeadm_overrides: options.kubeadm_overrides.clone(),
        };
        let context = Self {
            world,
            cluster,
            options,
            stop: stop.clone(),
        };
        if let Some(name) = &context.options.only_node {
            context.named(name)?;
        }
        Ok(context)
    }

    fn named(&self, name: &str) -> Result<Arc<Node>> {
        if let Some(down) = self.cluster.absent.iter().find(|node| node.name == name) {
            return Err(ActionError::Not(down.to_string()));
        }
        let names = || {
            self.cluster
                .nodes
                .iter()
                .map(|node| node.name.as_str())
                .collect::<Vec<_>>()
                .join(", ")
        };
        let found = self
            .cluster
            .nodes
            .iter()
            .find(|node| node.name == name)
            .cloned();
        found.ok_or_else(|| {
            ActionError::Not(format!(
                "no node {name:?} in cluster {:?}; its nodes are {}",
                self.cluster.name,
                names()
            ))
        })
    }

    /// The selected nodes: control planes, then workers; or only the one that the options name.
    pub(super) fn meant(&self) -> Result<Vec<Arc<Node>>> {
        if let Some(name) = &self.options.only_node {
            return Ok(vec![self.named(name)?]);
        }
        let mut nodes = self.cluster.nodes.clone();
        nodes.sort_by_key(|node| (node.role, node.index));
        Ok(nodes)
    }

    /// The workers.
    pub(super) fn workers(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.cluster
            .nodes
            .iter()
            .filter(|node| node.role == Role::Worker)
    }

    /// A control plane whose API server is ready.
    pub(super) async fn serving(&self) -> Result<Arc<Node>> {
        let found = self.cluster.serving().await;
        found.cloned().map_err(|saw| {
            // only `kubeadm init` creates this file
            let hint = if saw.contains("admin.conf: No such file") {
                format!(
                    "\nhint: is it initialised? `joinder do kubeadm-init --name {}`",
                    self.cluster.name
                )
            } else {
                String::new()
            };
            ActionError::Saw {
                what: "no control plane's API server is ready".into(),
                saw: saw + &hint,
            }
        })
    }

    /// Waits as long as the options say.
    pub(super) fn patience(&self) -> Patience {
        Patience {
            limit: self.options.wait,
            every: EVERY,
            stop: self.stop.soft.clone(),
        }
    }

    /// Waits until a check succeeds, and then publishes `done`. Does nothing if the options say not to wait.
    pub(super) async fn until(
        &self,
        what: String,
        done: &str,
        check: impl AsyncFn() -> Result<(), String>,
    ) -> Result<()> {
        if self.options.wait.is_zero() {
            return Ok(());
        }
        wait(what, &self.patience(), || async {
            check().await.map_or_else(Attempt::NotYet, Attempt::Done)
        })
        .await?;
        if !done.is_empty() {
            self.note(done);
        }
        Ok(())
    }

    /// Waits until the node is Ready, its static pods are Ready, and its etcd member is a started voter.
    pub(super) async fn settled(&self, node: &Node) -> Result<()> {
        let voter = if self.cluster.has_member(node) {
            ", and a voter of etcd"
        } else {
            ""
        };
        let (what, done) = (
            format!("{} in cluster {}", node.name, self.cluster.name),
            format!("{} is Ready{voter}", node.name),
        );
        self.until(what, &done, || self.cluster.settled(node)).await
    }

    /// Publishes a note.
    pub(super) fn note(&self, text: impl Into<String>) {
        self.world.events.note(text);
    }

    /// Publishes a warning.
    pub(super) fn warn(&self, text: impl Into<String>) {
        self.world.events.warn(text);
    }

    /// Prints a line of the action's output.
    pub(super) fn say(&self, node: &str, line: &str) {
        let line = self.world.redactor().apply(line);
        self.world.events.publish(Event::Output {
            index: 0,
            node: node.to_owned(),
            error: false,
            line,
        });
    }

    /// Runs kubectl in a node, prints its output, and returns what it wrote to standard output.
    pub(super) async fn kubectl(&self, node: &Node, args: &[&str]) -> Result<String> {
        let argv: Vec<String> = ["kubectl", "--kubeconfig", path::ADMIN_CONF]
            .iter()
            .chain(args)
            .map(|word| (*word).to_owned())
            .collect();
        let shown = self.world.redactor().apply(&shell::line(&argv));
        if !self.options.dry_run {
            self.note(format!("{} $ {shown}", node.name));
        }
        let mut process = node.command(argv, BTreeMap::new());
        let mut written = String::new();
        let failed = |how: String| ActionError::Saw {
            what: format!("{}: {shown}", node.name),
            saw: how,
        };
        loop {
            let Some(output) = process.next_or_stop(&self.stop).await else {
                return Err(failed("stopped".into()));
            };
            match output? {
                Output::Line { pipe, text, .. } => {
                    self.say(&node.name, &text);
                    if pipe == Pipe::Out {
                        written.push_str(&text);
                        written.push('\n');
                    }
                }
                Output::Exited { .. } if process.is_stopped() => {
                    return Err(failed("stopped".into()));
                }
                Output::Exited { code: Some(0), .. } => return Ok(written),
                Output::Exited { code, .. } => {
                    return Err(failed(code.map_or_else(
                        || "it was killed".into(),
                        |code| format!("exit code {code}"),
                    )));
                }
            }
        }
    }

    /// Runs one of joinder's scripts in a node; returns its output.
    pub(super) async fn script(
        &self,
        node: &Node,
        script: &str,
        args: &[&str],
        limit: Duration,
    ) -> Result<String> {
        tokio::select! {
            said = node.script(script, args, limit) => Ok(said?),
            () = self.stop.soft.cancelled() => Err(ActionError::Stopped),
        }
    }

    /// Copies joinder's and the user's patches for kubeadm to the folder that kubeadm's configuration names.
    pub(super) async fn patches(&self, nodes: &[Arc<Node>]) -> Result<()> {
        for node in nodes {
            node.run_quietly(&["mkdir", "-p", path::PATCHES], ATTACH)
                .await?;
            for (name, bytes) in patches().iter().chain(&self.options.patches) {
                node.write(&format!("{}/{name}", path::PATCHES), 0o644, bytes)
                    .await?;
            }
        }
        Ok(())
    }
}
