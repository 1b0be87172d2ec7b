//! Refuses an engine on which the nodes cannot work, before an image is pulled.

use std::fmt::Write;

use super::checks::{self, Check};
use super::gather;
use crate::cli::EnvironmentError;
use crate::cluster::Topology;
use crate::engine::{Engine, Runtime};
use crate::sys::env;

/// A variable and not a flag, so that it also reaches the commands of kinder's workflows and of `qualify`.
const SKIP_VARIABLE: &str = "JOINDER_SKIP_PREFLIGHT";

/// Fails with everything that is certain to break this cluster, and with the fixes.
pub(crate) async fn preflight(runtime: &dyn Runtime, topology: &Topology) -> anyhow::Result<()> {
    if env::var(SKIP_VARIABLE).is_some_and(|value| value != "0" && value != "false") {
        return Ok(());
    }

    let facts = gather::of_engine(runtime.engine().await?, topology.nodes.len());
    let failures = checks::blocking(&facts, topology.etcd.is_none());
    if failures.is_empty() {
        Ok(())
    } else {
        Err(EnvironmentError(describe(&failures)).into())
    }
}

/// Warns if other programs use so many inotify instances that too few are left for `nodes` nodes.
pub(crate) fn inotify_warning(engine: &Engine, nodes: usize) -> Option<String> {
    checks::inotify_warning(&gather::of_engine(engine.clone(), nodes))
}

fn describe(failures: &[Check]) -> String {
    let mut text = "the cluster cannot work with this container engine".to_owned();
    for Check { name, saw, fix, .. } in failures {
        let _ = write!(text, "\n  {name}: {saw}");
        if let Some(fix) = fix {
            let _ = write!(text, "\n    fix: {fix}");
        }
    }

    format!("{text}\nhint: to try it regardless, set {SKIP_VARIABLE}=1")
}
