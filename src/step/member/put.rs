//! `member: {put: …}`: writes entries, to fill etcd's log.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::request::{named_or_answering_voter, send_request};
use crate::agent::Call;
use crate::step::{CaseContext, Result};
use crate::sys::clock::{Stamp, human_duration};
use crate::workflow::{Selector, Size};

/// Slow disks take a few hundred entries per second. The task's own limit applies as well.
const PUT_TIMEOUT: Duration = Duration::from_hours(1);

/// Writes entries, one request each.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PutEntries {
    /// The number of entries. Their keys start with `joinder/fill/`.
    pub entries: u32,
    /// The size of each value.
    #[serde(default = "default_size")]
    pub size: Size,
    /// The node whose member receives the requests. Default: the first voter that answers.
    pub via: Option<Selector>,
}

fn default_size() -> Size {
    Size(1 << 10)
}

impl PutEntries {
    /// Writes the step's number of entries into etcd, to fill its log, and publishes how long that took. The writes are made by
    /// joinder's agent process in the node `via`, to the member of that node.
    pub(super) async fn run(&self, context: &CaseContext) -> Result<()> {
        let cluster = context.cluster()?;
        let via = named_or_answering_voter(&cluster, self.via.as_ref()).await?;
        let description = format!("{} entries via {}", self.entries, via.name);

        let began = Stamp::now();
        let request = Call::Fill {
            etcd: via.etcd_access(),
            entries: self.entries,
            size: usize::try_from(self.size.bytes()).unwrap_or(usize::MAX),
        };
        send_request(&via, &format!("put {description}"), request, PUT_TIMEOUT)
            .await
            .map_err(|failure| failure.error)?;

        let elapsed = human_duration(Stamp::now().since(began));
        context
            .events
            .note(format!("wrote {description} in {elapsed}"));
        Ok(())
    }
}
