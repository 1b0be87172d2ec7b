//! `joinder delete cluster`.

use std::path::Path;

use super::case_setup::REMOVAL;
use super::{Ended, Exit, InvokedAs, Signals, engine, stderr};
use crate::cluster;
use crate::engine::label;

/// Removes everything with the cluster's label. As in kind, a missing cluster is not an error.
pub(super) async fn cluster(name: &str, kubeconfig: Option<&Path>, called: InvokedAs) -> Ended {
    let signals = Signals::listen();
    let runtime = signals.runtime().await?;
    let labels = [format!("{}={name}", label::CLUSTER)];
    let gone = cluster::remove(runtime.as_ref(), &labels, REMOVAL, &signals.stop.hard).await;
    if gone.removed.is_empty() && gone.left.is_empty() {
        stderr::say(&format!("no cluster {name:?}"));
    } else {
        stderr::say(&format!("removed {}", gone.removed.join(", ")));
    }
    if !gone.left.is_empty() {
        let exit = stderr::after_removal(&gone.left);
        stderr::say("hint: try again, or remove it by hand with the engine's own command");
        return Ok(exit);
    }
    let forgotten = super::kubeconfig::forget(&called.context(name), kubeconfig).await;
    let why = "the cluster was deleted, but not its entries in the kubeconfig";
    signals.end(forgotten.map_err(|e| Exit::Left.because(e.context(why))))?;
    Ok(signals.or(Exit::Passed))
}

/// Deletes one after the other; the first failure decides the exit code.
pub(super) async fn clusters(
    mut names: Vec<String>,
    all: bool,
    kubeconfig: Option<&Path>,
    called: InvokedAs,
) -> Ended {
    if all {
        names.extend(
            cluster::clusters(engine().await?.as_ref())
                .await?
                .into_iter()
                .map(|cluster| cluster.name),
        );
    }
    let mut worst = Exit::Passed;
    for name in names {
        let exit = stderr::exit(self::cluster(&name, kubeconfig, called).await);
        if worst == Exit::Passed {
            worst = exit;
        }
    }
    Ok(worst)
}
