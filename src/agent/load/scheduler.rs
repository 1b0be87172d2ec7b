//! Runs a client at a constant rate: calls begin on schedule, even if earlier ones have not ended, so that a slow call hides nothing.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::api::ConfigMapRegister;
use super::config::{LoadClient, LoadSpec};
use super::etcd::MemberConnection;
use crate::agent::protocol::{CallResult, Responder};
use crate::event::write_ids::{self, MAX_CALLS_IN_FLIGHT};
use crate::event::{CallKind, ClientCall};
use crate::sys::clock::Stamp;

/// The last free slots for open calls are used slowly, so that there are still new calls while all others hang.
const RESERVED_SLOTS: usize = 8;
const RESERVED_SLOT_INTERVAL: Duration = Duration::from_millis(250);
/// The key that calls to the API server are reported with.
const CONFIG_MAP_KEY: &str = "config-map";

/// Makes calls at a constant rate forever, and reports each when it has ended.
pub(in crate::agent) async fn run_client(load: &LoadSpec, responder: &Responder) {
    let caller = Arc::new(Caller::new(load));
    let mut ticks = interval(load.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut open_calls = JoinSet::new();
    let mut number = load.first_number;
    let mut last_start = Instant::now();
    loop {
        ticks.tick().await;
        while open_calls.try_join_next().is_some() {}
        if !may_start_call(open_calls.len(), last_start.elapsed()) {
            continue;
        }

        last_start = Instant::now();
        let caller = caller.clone();
        let responder = responder.clone();
        open_calls.spawn(async move {
            let call = caller.call(number).await;
            responder.send(CallResult::ClientCall { call });
        });
        number += 1;
    }
}

fn may_start_call(open_calls: usize, since_last_start: Duration) -> bool {
    let slots = usize::try_from(MAX_CALLS_IN_FLIGHT).unwrap_or(usize::MAX);
    match slots.saturating_sub(open_calls) {
        0 => false,
        1..=RESERVED_SLOTS => since_last_start >= RESERVED_SLOT_INTERVAL,
        _ => true,
    }
}

struct Caller {
    name: String,
    node: String,
    role: Role,
}

enum Role {
    EtcdWriter {
        member: MemberConnection,
        index: u64,
        value_size: usize,
    },
    EtcdReader(MemberConnection),
    ApiWriter(ConfigMapRegister),
    ApiReader(ConfigMapRegister),
}

impl Caller {
    fn new(load: &LoadSpec) -> Self {
        let role = match &load.client {
            LoadClient::Writer {
                etcd,
                prefix,
                index,
                value_size,
            } => Role::EtcdWriter {
                member: MemberConnection::new(etcd, prefix),
                index: *index,
                value_size: *value_size,
            },
            LoadClient::Reader { etcd, prefix } => {
                Role::EtcdReader(MemberConnection::new(etcd, prefix))
            }
            LoadClient::ApiWriter { config_map } => {
                Role::ApiWriter(ConfigMapRegister::new(config_map))
            }
            LoadClient::ApiReader { config_map } => {
                Role::ApiReader(ConfigMapRegister::new(config_map))
            }
        };
        Self {
            name: load.name.clone(),
            node: load.node.clone(),
            role,
        }
    }

    /// Makes the call with this number.
    async fn call(&self, number: u64) -> ClientCall {
        let began = Stamp::now();
        let (key, written_value, outcome) = match &self.role {
            Role::EtcdWriter {
                member,
                index,
                value_size,
            } => {
                let write = write_ids::plan_write(&self.node, *index, number);
                let outcome = member.put(&write.key, write.value, *value_size).await;
                (write.key, Some(write.value), outcome)
            }
            Role::EtcdReader(member) => {
                let key = write_ids::register_key(number);
                let outcome = member.get(&key).await;
                (key, None, outcome)
            }
            Role::ApiWriter(register) => (
                CONFIG_MAP_KEY.into(),
                Some(number),
                register.write(number).await,
            ),
            Role::ApiReader(register) => (CONFIG_MAP_KEY.into(), None, register.read().await),
        };

        let op = if written_value.is_some() {
            CallKind::Write
        } else {
            CallKind::Read
        };
        ClientCall {
            client: self.name.clone(),
            node: self.node.clone(),
            kind: op,
            key,
            value: written_value.or(outcome.value),
            began,
            ended: Stamp::now(),
            outcome: outcome.end,
            revision: outcome.revision,
        }
    }
}
