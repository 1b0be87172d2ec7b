//! A fake of etcd's key-value store, for the clients of joinder's load.

use std::collections::BTreeMap;

use joinder_agent::{LoadClient, LoadSpec};
use joinder_model::event::write_ids::PlannedWrite;
use joinder_model::event::{
    CallKind, CallOutcome, Change, ClientCall, FinalRead, ListedObjects, Server, WatchStep,
    write_ids,
};
use joinder_system::clock::Stamp;

/// Values by their keys, and etcd's revision, which counts the writes.
#[derive(Default)]
pub(super) struct Store {
    values: BTreeMap<String, u64>,
    revision: u64,
    /// The writes to registers, each with its revision.
    history: Vec<(Server, u64, u64)>,
}

impl Store {
    /// Carries out the read or write with this sequence number of the client that `load` describes.
    pub(super) fn execute(&mut self, load: &LoadSpec, number: u64) -> ClientCall {
        let mut call = new_call(load, number);
        if let Some(written_value) = call.value {
            self.revision += 1;
            self.values.insert(call.key.clone(), written_value);
            if let Some(value) = call.value_written_to_register() {
                self.history.push((call.server(), self.revision, value));
            }
        } else {
            call.value = self.values.get(&call.key).copied();
        }

        ClientCall {
            ended: Stamp::now(),
            revision: self.revision,
            ..call
        }
    }

    /// Reads the whole store, as joinder does after a step to find lost writes. Keys that are written only once (`own/NODE/NUMBER`)
    /// are reported as ranges of numbers, here one for each key. Registers are the few keys that all writers overwrite.
    pub(super) fn read_all(&self, node: &str) -> FinalRead {
        let began = Stamp::now();

        let mut ranges_by_prefix: BTreeMap<String, Vec<(u64, u64)>> = BTreeMap::new();
        for (key, value) in &self.values {
            if key.starts_with("own/") {
                let prefix = key.trim_end_matches(|c: char| c.is_ascii_digit());
                ranges_by_prefix
                    .entry(prefix.to_owned())
                    .or_default()
                    .push((*value, *value));
            }
        }
        for ranges in ranges_by_prefix.values_mut() {
            ranges.sort_unstable();
        }

        FinalRead {
            began,
            unique_keys: ranges_by_prefix,
            registers: (0..write_ids::REGISTER_COUNT)
                .map(|index| self.read_register(node, write_ids::register_key(index)))
                .collect(),
        }
    }

    fn read_register(&self, node: &str, key: String) -> ClientCall {
        ClientCall {
            client: "judge".to_owned(),
            node: node.to_owned(),
            kind: CallKind::Read,
            value: self.values.get(&key).copied(),
            key,
            began: Stamp::now(),
            ended: Stamp::now(),
            outcome: CallOutcome::Ok,
            revision: self.revision,
        }
    }

    pub(super) fn list(&self) -> ListedObjects {
        ListedObjects {
            revision: self.revision,
            value: self.values.get(write_ids::API_REGISTER_KEY).copied(),
            markers: Vec::new(),
        }
    }

    /// What a watcher at this position gets. It then stands at the newest revision.
    pub(super) fn watch(&self, server: Server, position: &mut Option<u64>) -> Vec<WatchStep> {
        let Some(after) = position.replace(self.revision) else {
            return vec![WatchStep::Started(self.revision)];
        };
        (self.history.iter())
            .filter(|(through, revision, _)| *through == server && *revision > after)
            .map(|&(_, revision, value)| WatchStep::Event(revision, Change::Value(value)))
            .collect()
    }

    /// Deletes the keys with this prefix, without the clients' knowledge.
    pub(super) fn delete_prefix(&mut self, prefix: &str) {
        self.values.retain(|key, _| !key.starts_with(prefix));
    }
}

/// A call that reached no server.
pub(super) fn failed_call(load: &LoadSpec, number: u64, error: String) -> ClientCall {
    ClientCall {
        ended: Stamp::now(),
        outcome: CallOutcome::Failed { reason: error },
        ..new_call(load, number)
    }
}

/// The call with this sequence number that the client of `load` makes. Only a write has a value yet.
fn new_call(load: &LoadSpec, number: u64) -> ClientCall {
    let (kind, key, value) = match &load.client {
        LoadClient::Writer { index, .. } => {
            let PlannedWrite { key, value } = write_ids::plan_write(&load.node, *index, number);
            (CallKind::Write, key, Some(value))
        }
        LoadClient::Reader { .. } => (CallKind::Read, write_ids::register_key(number), None),
        LoadClient::ApiWriter { .. } => (CallKind::Write, "config-map".into(), Some(number)),
        LoadClient::ApiReader { .. } => (CallKind::Read, "config-map".into(), None),
    };
    ClientCall {
        client: load.name.clone(),
        node: load.node.clone(),
        kind,
        key,
        value,
        began: Stamp::now(),
        ended: Stamp::now(),
        outcome: CallOutcome::Ok,
        revision: 0,
    }
}
