//! `--live` and `--save`: takes a snapshot of this machine, and writes and reads the file that has one.

use std::io::{self, Read};
use std::path::Path;

use anyhow::{Context, ensure};
use nix::unistd::geteuid;
use serde::Deserialize;
use serde_json::json;

use joinder_agent::{EtcdAccess, take_snapshot};
use joinder_cluster::node::path::{ETCD_ADDRESS, ETCD_HEALTHCHECK_CLIENT};
use joinder_model::event::node_snapshot::NodeSnapshot;
use joinder_system::clock::Stamp;
use joinder_system::env;
use joinder_system::file::write_atomic;
use joinder_system::secret::mask_json;

/// The only key of a saved file, by which it is told from a log.
const FILE_KEY: &str = "joinderNodeSnapshot";

/// For tests, whose saved facts would otherwise grow old.
const FIXED_CLOCK_VARIABLE: &str = "JOINDER_TEST_CLOCK";

/// A snapshot has less than 1 MiB.
const MAX_FILE_BYTES: u64 = 10 << 20;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SavedFile {
    joinder_node_snapshot: NodeSnapshot,
}

pub(super) async fn inspect_this_node() -> anyhow::Result<NodeSnapshot> {
    ensure!(
        geteuid().is_root(),
        "only root can read a node's manifests and certificates; run: sudo joinder explain --live"
    );
    let etcd = EtcdAccess {
        address: ETCD_ADDRESS.into(),
        ca: ETCD_HEALTHCHECK_CLIENT.ca.into(),
        cert: Some(ETCD_HEALTHCHECK_CLIENT.cert.into()),
        key: ETCD_HEALTHCHECK_CLIENT.key.into(),
    };
    Ok(take_snapshot(&etcd).await)
}

pub(super) fn save_snapshot(snapshot: &NodeSnapshot, path: &Path) -> anyhow::Result<()> {
    let text = format!("{:#}\n", mask_json(&json!({ FILE_KEY: snapshot })));
    write_atomic(path, text.as_bytes(), 0o600)
        .with_context(|| format!("cannot write {}", path.display()))
}

/// Whether a file that begins with `head` was written by `--save`.
pub(super) fn is_saved_snapshot(head: &str) -> bool {
    let first_key = head
        .trim_start()
        .strip_prefix('{')
        .and_then(|rest| rest.split('"').nth(1));
    first_key == Some(FILE_KEY)
}

pub(super) fn contains_saved_snapshot(text: &str) -> bool {
    text.contains(FILE_KEY)
}

pub(super) fn read_snapshot(text: impl Read) -> io::Result<NodeSnapshot> {
    let mut text = text.take(MAX_FILE_BYTES);
    let mut json = serde_json::Deserializer::from_reader(&mut text);
    let file = SavedFile::deserialize(&mut json);
    let has_more = json.end().is_err();

    let problem = match file {
        Ok(_) if has_more => {
            "more text follows the facts of --save; give them as separate files".to_owned()
        }
        Ok(file) => return Ok(with_age(file.joinder_node_snapshot)),
        Err(_) if text.limit() == 0 => format!(
            "a file of --save can have at most {} MiB",
            MAX_FILE_BYTES >> 20
        ),
        Err(error) => format!("this file of --save is damaged ({error}); save or copy it again"),
    };
    Err(io::Error::other(problem))
}

/// A time in the future counts too, because one of the two clocks is then wrong.
fn with_age(snapshot: NodeSnapshot) -> NodeSnapshot {
    let fixed_time = env::var(FIXED_CLOCK_VARIABLE).and_then(|text| text.parse().ok());
    let now = fixed_time.unwrap_or_else(|| Stamp::now().wall);
    NodeSnapshot {
        age: Some(now.duration_since(snapshot.facts.clock).unsigned_abs()),
        ..snapshot
    }
}
