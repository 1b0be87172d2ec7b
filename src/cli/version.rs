//! `joinder version`.

use std::time::Duration;

use serde_json::json;

use super::{Ended, Output, engine, stdout};
use crate::engine::Engine;
use crate::event;
use crate::image::default_versions;
use crate::sys::wait::timeout;

/// Printing versions should not wait long for an engine.
const QUICK: Duration = Duration::from_secs(2);

pub(super) async fn version(output: Option<Output>) -> Ended {
    let number = env!("CARGO_PKG_VERSION");
    let output = output.unwrap_or(Output::Table);
    let reach = async { engine().await.ok()?.engine().await.ok() };
    let engine = if output == Output::Name {
        None
    } else {
        timeout(QUICK, reach).await.ok().flatten()
    };
    let data = json!({
        "version": number,
        "commit": option_env!("JOINDER_COMMIT"),
        "target": env!("JOINDER_TARGET"),
        "kubernetes": default_versions::KUBERNETES,
        "etcd": default_versions::ETCD,
        "events": event::FORMAT,
        "engine": engine.as_ref().map(|e| json!({"name": e.name, "api": e.api, "cgroups": e.cgroup_version, "arch": e.arch})),
    });
    let commit = option_env!("JOINDER_COMMIT")
        .map(|commit| format!(", commit {commit}"))
        .unwrap_or_default();
    let text = format!(
        "joinder {number}{commit}, {}\nby default: Kubernetes {}, etcd {}\nevents: format {}\nengine: {}\n",
        env!("JOINDER_TARGET"),
        default_versions::KUBERNETES,
        default_versions::ETCD,
        event::FORMAT,
        engine
            .as_ref()
            .map_or_else(|| "not reached".to_owned(), Engine::describe)
    );
    stdout::data(output, &format!("{number}\n"), &text, &data)
}
