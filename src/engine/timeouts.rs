//! Timeouts for all engine calls, so that a hanging engine gives an error and does not hang joinder.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;

use super::api::{
    Container, ContainerSpec, Engine, Exec, Fault, Image, Network, NetworkSpec, Pulling, Result,
    Runtime, RuntimeError, Volume,
};
use super::archive::Tar;
use crate::sys::clock::human;
use crate::sys::wait::{extended, timeout};

/// Timeout for queries and small changes.
pub const SHORT: Duration = Duration::from_secs(30);
/// Timeout for creating, starting and removing containers on a busy machine.
const LONG: Duration = Duration::from_mins(2);
/// Timeout for transferring archives and images.
const BULK: Duration = Duration::from_mins(30);

/// An engine with timeouts.
pub struct Deadline {
    inner: Arc<dyn Runtime>,
    /// Number of calls that create something and have no answer, or no answer yet.
    unanswered: AtomicUsize,
}

impl Deadline {
    /// Adds timeouts to all calls of `inner`.
    pub fn new(inner: Arc<dyn Runtime>) -> Self {
        Self {
            inner,
            unanswered: AtomicUsize::new(0),
        }
    }

    /// Makes a call that creates something. It stays counted if it times out or the caller is dropped.
    async fn making(
        &self,
        op: &'static str,
        target: &str,
        call: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        self.unanswered.fetch_add(1, Ordering::Relaxed);
        let made = limited(LONG, op, target, call).await;
        if !made.as_ref().is_err_and(|e| e.is(Fault::Late)) {
            self.unanswered.fetch_sub(1, Ordering::Relaxed);
        }
        made
    }
}

/// Ends `call` at `limit` with [`Fault::Late`]. Errors that do not say what was done with what get `op` and `target`.
///
/// # Errors
/// The errors of the call, and [`Fault::Late`].
pub async fn limited<T>(
    limit: Duration,
    op: &'static str,
    target: &str,
    call: impl Future<Output = Result<T>>,
) -> Result<T> {
    let ended = timeout(limit, call).await.unwrap_or_else(|_| {
        let said = format!("no answer from the engine in {}", human(extended(limit)));
        Err(RuntimeError {
            op,
            target: target.to_owned(),
            said,
            fault: Fault::Late,
        })
    });
    ended.map_err(|e| {
        if e.op.is_empty() {
            RuntimeError {
                op,
                target: target.to_owned(),
                ..e
            }
        } else {
            e
        }
    })
}

/// Implements the calls that only have a limit: which one, and the action and the object for errors.
macro_rules! runtime_with_limits {
    ($($limit:ident, $op:literal, $target:expr; $name:ident($($arg:ident: $type:ty),*) -> $result:ty;)*) => {
        #[async_trait]
        impl Runtime for Deadline {
            $(async fn $name(&self, $($arg: $type),*) -> Result<$result> {
                limited($limit, $op, $target, self.inner.$name($($arg),*)).await
            })*

            async fn create(&self, spec: &ContainerSpec) -> Result<()> {
                self.making("create container", &spec.name, self.inner.create(spec)).await
            }

            async fn create_network(&self, spec: &NetworkSpec) -> Result<()> {
                self.making("create network", &spec.name, self.inner.create_network(spec)).await
            }

            async fn stop(&self, name: &str, grace: Duration) -> Result<()> {
                limited(LONG + grace, "stop container", name, self.inner.stop(name, grace)).await
            }

            fn has_open_calls(&self) -> bool {
                self.unanswered.load(Ordering::Relaxed) > 0
            }
        }
    };
}

runtime_with_limits! {
    SHORT, "reach", "the container engine"; engine() -> Engine;
    SHORT, "list containers with", &labels.join(" "); containers(labels: &[String]) -> Vec<Container>;
    SHORT, "inspect container", name; container(name: &str) -> Container;
    LONG, "start container", name; start(name: &str) -> ();
    SHORT, "signal container", name; signal(name: &str, signal: &str) -> ();
    SHORT, "pause container", name; pause(name: &str) -> ();
    SHORT, "resume container", name; resume(name: &str) -> ();
    LONG, "remove container", name; remove(name: &str) -> ();
    SHORT, "read the log of container", name; logs(name: &str, lines: usize) -> String;
    BULK, "write files into container", name; put(name: &str, tar: Tar) -> ();
    BULK, "read files from container", name; get(name: &str, path: &str, to: &mut (dyn Write + Send)) -> ();
    SHORT, "run a command in container", name; exec(name: &str, argv: &[String]) -> Exec;
    SHORT, "inspect exec", id; exec_code(id: &str) -> Option<i64>;
    SHORT, "list networks with", &labels.join(" "); networks(labels: &[String]) -> Vec<Network>;
    LONG, "remove network", name; remove_network(name: &str) -> ();
    SHORT, "list volumes with", &labels.join(" "); volumes(labels: &[String]) -> Vec<Volume>;
    LONG, "remove volume", name; remove_volume(name: &str) -> ();
    SHORT, "list images with", &labels.join(" "); images(labels: &[String]) -> Vec<Image>;
    SHORT, "inspect image", name; image(name: &str) -> Option<Image>;
    BULK, "load image archive", &archive.display().to_string(); load(archive: &Path) -> ();
    BULK, "build image", name; build(name: &str, context: Tar) -> String;
    BULK, "pull image", name; pull(name: &str, progress: &mut (dyn FnMut(Pulling) + Send)) -> ();
    LONG, "remove image", name; remove_image(name: &str) -> ();
}
