//! A watch of joinder's keys, through one member.

use etcd_client::{Event, EventType, WatchOptions, WatchResponse, WatchStream};

use super::call_error::EtcdError;
use super::member_client::EtcdClient;
use joinder_model::event::{Change, WatchStep, write_ids};

pub(crate) struct KeyWatch(WatchStream);

impl EtcdClient {
    /// Watches the keys with this prefix from a revision on. A member without a leader accepts that too.
    pub(crate) async fn watch_prefix(
        &self,
        prefix: &str,
        first_revision: u64,
    ) -> Result<KeyWatch, EtcdError> {
        let options = WatchOptions::new()
            .with_prefix()
            .with_progress_notify()
            .with_start_revision(first_revision.cast_signed());
        let mut client = self.grpc();
        let stream = self.await_response("watch keys", client.watch(prefix, Some(options)));
        Ok(KeyWatch(stream.await?))
    }
}

impl KeyWatch {
    /// What etcd's next response says. After [`WatchStep::Expired`] or [`WatchStep::Closed`], no more come.
    pub(crate) async fn next_steps(&mut self) -> Vec<WatchStep> {
        match self.0.message().await {
            Ok(Some(response)) => to_steps(&response),
            Ok(None) => vec![WatchStep::Closed("etcd has ended the watch".into())],
            Err(error) => vec![WatchStep::Closed(error.to_string())],
        }
    }
}

fn to_steps(response: &WatchResponse) -> Vec<WatchStep> {
    if response.compact_revision() > 0 {
        return vec![WatchStep::Expired];
    }
    if response.canceled() {
        return vec![WatchStep::Closed(response.cancel_reason().to_owned())];
    }
    if response.created() {
        return vec![WatchStep::Opened];
    }
    if response.events().is_empty() {
        let header = response.header();
        let progress = header.map(|header| WatchStep::Progress(header.revision().unsigned_abs()));
        return Vec::from_iter(progress);
    }

    let mut steps: Vec<WatchStep> = response.events().iter().filter_map(to_step).collect();
    // Someone else's deletion of several registers has one revision.
    steps.dedup_by(|step, previous| {
        step == previous && matches!(step, WatchStep::Event(_, Change::Foreign))
    });
    steps
}

fn to_step(event: &Event) -> Option<WatchStep> {
    let entry = event.kv()?;
    let change = match (event.event_type(), write_ids::decode_value(entry.value())) {
        (EventType::Put, Some(value)) => Change::Value(value),
        _ => Change::Foreign,
    };
    Some(WatchStep::Event(
        entry.mod_revision().unsigned_abs(),
        change,
    ))
}
