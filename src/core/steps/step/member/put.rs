//! `member: {put: …}`: writes entries, to fill etcd's log.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::request::{selected_node_or_answering_voter, send_request};
use crate::step::{CaseContext, Result};
use joinder_agent::Call;
use joinder_model::workflow::{Selector, Size};
use joinder_system::clock::{Stamp, human_duration};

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
    /// The node whose member receives the requests. Default: the first voter that responds.
    pub via: Option<Selector>,
}

fn default_size() -> Size {
    Size(1 << 10)
}

impl PutEntries {
    /// Writes the step's number of entries into etcd, to fill its log, and publishes how long that took.
    pub(super) async fn run(&self, context: &CaseContext) -> Result<()> {
        let cluster = context.cluster()?;
        let contacted_node = selected_node_or_answering_voter(&cluster, self.via.as_ref()).await?;
        let description = format!("{} entries via {}", self.entries, contacted_node.name);

        let began = Stamp::now();
        // joinder's agent in the node makes the writes, to the etcd member of that node.
        let request = Call::Fill {
            etcd: contacted_node.etcd_access(),
            entries: self.entries,
            size: usize::try_from(self.size.bytes()).unwrap_or(usize::MAX),
        };
        send_request(
            &contacted_node,
            &format!("put {description}"),
            request,
            PUT_TIMEOUT,
        )
        .await
        .map_err(|failure| failure.error)?;

        let elapsed = human_duration(Stamp::now().since(began));
        context
            .events
            .note(format!("wrote {description} in {elapsed}"));
        Ok(())
    }
}
