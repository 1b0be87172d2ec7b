//! A store that joinder's own clients write to and read from.

use std::collections::BTreeMap;

use joinder::agent::{LoadClient, LoadSpec};
use joinder::event::write_ids::PlannedWrite;
use joinder::event::{CallKind, CallOutcome, ClientCall, FinalRead, write_ids};
use joinder::sys::clock::Stamp;

/// Values by their keys, and how often there was a change.
#[derive(Default)]
pub(super) struct Store {
    values: BTreeMap<String, u64>,
    revision: u64,
}

impl Store {
    /// Carries out the call of a client that has this number.
    pub(super) fn call(&mut self, load: &LoadSpec, number: u64) -> ClientCall {
        let mut call = new_call(load, number);
        match call.value {
            Some(value) => {
                self.revision += 1;
                self.values.insert(call.key.clone(), value);
            }
            None => call.value = self.values.get(&call.key).copied(),
        }
        ClientCall {
            ended: Stamp::now(),
            revision: self.revision,
            ..call
        }
    }

    /// The final read: all keys that belong to one writer, and each register.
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

    /// Deletes the keys with this prefix, without the clients' knowledge.
    pub(super) fn forget(&mut self, prefix: &str) {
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

fn new_call(load: &LoadSpec, number: u64) -> ClientCall {
    let (op, key, value) = match &load.client {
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
        kind: op,
        key,
        value,
        began: Stamp::now(),
        ended: Stamp::now(),
        outcome: CallOutcome::Ok,
        revision: 0,
    }
}
