//! `joinder version`.

use std::time::Duration;

use serde_json::{Value, json};

use joinder_containers::engine::EngineInfo;
use joinder_containers::image::default_versions;
use joinder_frontend::connect::connect_engine;
use joinder_frontend::stdout::Printout;
use joinder_frontend::{CommandResult, OutputFormat};
use joinder_model::event;
use joinder_run::build_info;
use joinder_system::wait::timeout;

/// Such as `x86_64-unknown-linux-gnu`.
const TARGET: &str = env!("JOINDER_TARGET");
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Printing versions should not wait long for an engine.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(2);

/// Prints joinder's version, its default versions, and the engine's. With `-o name` only joinder's own is printed, so the engine
/// is not asked.
pub(super) async fn print_version(format: Option<OutputFormat>) -> CommandResult {
    let format = format.unwrap_or(OutputFormat::Table);
    let engine = if format == OutputFormat::Name {
        None
    } else {
        ask_engine().await
    };

    let printout = Printout {
        names: vec![VERSION.to_owned()],
        text: versions_text(engine.as_ref()),
        data: versions_json(engine.as_ref()),
    };
    printout.print(format)
}

async fn ask_engine() -> Option<EngineInfo> {
    match timeout(ENGINE_TIMEOUT, connect_engine()).await {
        Ok(Ok(engine)) => Some(engine.info),
        _ => None,
    }
}

fn versions_text(engine: Option<&EngineInfo>) -> String {
    let commit = match build_info::commit() {
        Some(commit) => format!(", commit {commit}"),
        None => String::new(),
    };
    let engine = match engine {
        Some(engine) => engine.describe(),
        None => "not reached".to_owned(),
    };

    format!(
        "joinder {VERSION}{commit}, {TARGET}\nby default: Kubernetes {}, etcd {}\nevents: format {}\nengine: {engine}\n",
        default_versions::KUBERNETES,
        default_versions::ETCD,
        event::EVENT_FORMAT,
    )
}

fn versions_json(engine: Option<&EngineInfo>) -> Value {
    json!({
        "version": VERSION,
        "commit": build_info::commit(),
        "target": TARGET,
        "kubernetes": default_versions::KUBERNETES,
        "etcd": default_versions::ETCD,
        "events": event::EVENT_FORMAT,
        "engine": engine.map(engine_json),
    })
}

fn engine_json(engine: &EngineInfo) -> Value {
    json!({
        "name": engine.name,
        "api": engine.api_version,
        "cgroups": engine.cgroup_version,
        "arch": engine.arch,
    })
}
