//! `member: {put: …}`: writes entries, to fill etcd's log.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::retry;
use crate::agent::Call;
use crate::step::{Result, World};
use crate::sys::clock::{Stamp, human};
use crate::workflow::{Selector, Size};

/// Slow disks take a few hundred entries per second. The task's own limit applies as well.
const LIMIT: Duration = Duration::from_hours(1);

/// Writes entries, one request each.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PutEntries {
    /// The number of entries. Their keys start with `joinder/fill/`.
    pub entries: u32,
    /// The size of each value.
    #[serde(default = "kibibyte")]
    pub size: Size,
    /// The node whose member receives the requests. Default: the first voter that answers.
    pub via: Option<Selector>,
}

fn kibibyte() -> Size {
    Size(1 << 10)
}

/// Writes entries through one member.
///
/// # Errors
/// etcd's error.
pub(super) async fn put(world: &World, put: &PutEntries) -> Result<()> {
    let cluster = world.cluster()?;
    let via = retry::via(&cluster, put.via.as_ref(), None).await?;
    let size = usize::try_from(put.size.0).unwrap_or(usize::MAX);
    let began = Stamp::now();
    let what = format!("put {} entries via {}", put.entries, via.name);
    retry::ask(
        &via,
        &what,
        Call::Put {
            etcd: via.etcd(),
            entries: put.entries,
            size,
        },
        LIMIT,
    )
    .await
    .map_err(|(error, _)| error)?;
    world.events.note(format!(
        "wrote {} entries via {} in {}",
        put.entries,
        via.name,
        human(Stamp::now().since(began))
    ));
    Ok(())
}
