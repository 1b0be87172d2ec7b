//! The loop: finds nodes by their labels, observes them, and updates the screen.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, MissedTickBehavior, interval};

use super::snapshot::board;
use crate::cli::args::{WatchArgs, WatchOutput};
use crate::cli::{Ended, Exit, Signals, stderr, stdout};
use crate::cluster::node::{Node, Role, path};
use crate::cluster::observe::Observer;
use crate::cluster::{self, Following, InventoryError};
use crate::engine::Runtime;
use crate::report::{Screen, reader_gone};
use crate::state::{Bus, ClusterState};
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;

/// Time between two updates.
const BEAT: Duration = Duration::from_secs(1);
/// How long the first output waits for nodes to answer.
const FIRST: Duration = Duration::from_secs(4);

pub(crate) async fn watch(args: &WatchArgs) -> Ended {
    let signals = Signals::listen();
    let runtime = signals.runtime().await?;
    // here an unknown name is an error with suggestions; later a missing cluster means that it was deleted
    signals.end(cluster::find(runtime.as_ref(), &args.cluster.name).await)?;
    let mut screen = Screen::look(args.output == Some(WatchOutput::Json), args.once);
    let mut watching = Watching {
        args,
        observer: Observer::start(std::iter::empty(), &Bus::new()),
        following: Following::new(runtime.clone()),
        runtime,
        kubernetes: String::new(),
        began: Instant::now(),
        trouble: None,
        shown: false,
    };
    let gone = watching.run(&mut screen, &signals.stop).await;
    screen.close();
    if let Ok(true) = gone {
        stderr::say(&format!("cluster {:?} was deleted", args.cluster.name));
    }
    stdout::written(gone.map(drop))?;
    signals.end(Ended::Ok(signals.or(Exit::Passed)))
}

struct Watching<'a> {
    args: &'a WatchArgs,
    runtime: Arc<dyn Runtime>,
    observer: Observer,
    following: Following,
    kubernetes: String,
    began: Instant,
    /// The engine's last error, so that it is reported once.
    trouble: Option<String>,
    shown: bool,
}

impl Watching<'_> {
    /// Runs until a signal comes, the requested output is shown, or the cluster is deleted. Was it deleted?
    async fn run(&mut self, screen: &mut Screen, stop: &Stop) -> io::Result<bool> {
        let mut beat = interval(BEAT);
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut unread = pin!(reader_gone());
        loop {
            tokio::select! {
                biased;
                () = stop.soft.cancelled() => return Ok(false),
                () = &mut unread => return Err(io::ErrorKind::BrokenPipe.into()),
                reached = self.following.reached() => match self.following.clock_mismatch() {
                    Some(mismatch) => stop.abort.request(mismatch),
                    None => self.add(reached).await,
                },
                _ = beat.tick() => {
                    let gone = tokio::select! {
                        () = stop.soft.cancelled() => return Ok(false),
                        gone = self.look() => gone,
                    };
                    if gone || self.show(screen)? && self.args.once {
                        return Ok(gone);
                    }
                }
            }
        }
    }

    async fn add(&mut self, reached: Option<Arc<Node>>) {
        let Some(node) = reached else { return };
        self.observer.add(&node);
        if self.kubernetes.is_empty() && node.role == Role::ControlPlane {
            let version = node.read(path::VERSION).await.unwrap_or_default();
            String::from_utf8_lossy(&version)
                .trim()
                .clone_into(&mut self.kubernetes);
        }
    }

    /// Updates the list of nodes. Was the cluster deleted?
    async fn look(&mut self) -> bool {
        match cluster::find(self.runtime.as_ref(), &self.args.cluster.name).await {
            Ok(found) => {
                let Self {
                    following,
                    observer,
                    ..
                } = self;
                let gone = following.look(&found, |node| {
                    observer.look(|record| record.lost(node).is_some())
                });
                for node in &gone {
                    observer.forget(node);
                }
                self.trouble = None;
                false
            }
            Err(InventoryError::NoSuch { .. }) => true,
            Err(e) => {
                let said = e.to_string();
                if self.trouble.as_ref() != Some(&said) {
                    stderr::say(&format!("warning: {said}"));
                }
                self.trouble = Some(said);
                false
            }
        }
    }

    /// Shows the state once all nodes have answered or had time to. Was it shown?
    fn show(&mut self, screen: &mut Screen) -> io::Result<bool> {
        let Self {
            following,
            observer,
            ..
        } = self;
        if !self.shown
            && self.began.elapsed() < FIRST
            && !observer.look(|record| answered(following, record))
        {
            return Ok(false);
        }
        self.shown = true;
        let board = observer.look(|record| {
            board(
                &self.args.cluster.name,
                &self.kubernetes,
                following.nodes(),
                record,
                Stamp::now(),
            )
        });
        screen.show(&board)?;
        Ok(true)
    }
}

/// Do all running nodes have a sample, and two measurements of their resource use?
fn answered(following: &Following, record: &ClusterState) -> bool {
    let seen = following
        .nodes()
        .iter()
        .filter(|(_, followed)| followed.node.is_some())
        .all(|(name, followed)| {
            let used = record
                .measures
                .latest(name)
                .any(|(_, latest)| latest.cores.is_some());
            used && (followed.role == Role::Worker || record.last(name).is_some())
        });
    following.tried() && seen
}
