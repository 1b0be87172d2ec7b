//! Runs a client at a constant rate: calls begin on schedule, even if earlier ones have not ended, so that a slow call hides nothing.
//!
//! A client's call starts on schedule, whether the previous one has ended or not. A client that waits for answers measures an
//! outage as longer than it was, or misses it.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::config_map_register::ConfigMapRegister;
use super::finished_call::FinishedCall;
use super::load_spec::{LoadClient, LoadSpec};
use super::member_connection::MemberConnection;
use crate::protocol::{CallResult, Responder};
use joinder_model::event::write_ids::{self, API_REGISTER_KEY, MAX_CALLS_IN_FLIGHT};
use joinder_model::event::{CallKind, ClientCall};
use joinder_system::clock::Stamp;

/// The last free slots for open calls are used slowly, so that there are still new calls while all others hang.
const RESERVED_SLOTS: usize = 8;
const RESERVED_SLOT_INTERVAL: Duration = Duration::from_millis(250);

/// Runs one of joinder's test clients forever. At each interval it starts a numbered call to etcd or the API server,
/// unless too many earlier calls are still open. Each call is reported to the host when it ends.
pub(crate) async fn run_client(load: &LoadSpec, responder: &Responder) {
    let caller = Arc::new(Caller::new(load));
    let mut ticks = interval(load.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut open_calls = OpenCalls::new();
    let mut call_number = load.first_number;
    loop {
        ticks.tick().await;
        open_calls.remove_ended();
        if open_calls.has_room() {
            open_calls.start(call_and_report(
                caller.clone(),
                call_number,
                responder.clone(),
            ));
            call_number += 1;
        }
    }
}

async fn call_and_report(caller: Arc<Caller>, call_number: u64, responder: Responder) {
    let call = caller.call(call_number).await;
    responder.send(CallResult::ClientCall { call });
}

/// The calls that a client has started.
struct OpenCalls {
    tasks: JoinSet<()>,
    last_start: Instant,
}

impl OpenCalls {
    fn new() -> Self {
        Self {
            tasks: JoinSet::new(),
            last_start: Instant::now(),
        }
    }

    fn remove_ended(&mut self) {
        while self.tasks.try_join_next().is_some() {}
    }

    /// Whether another call may start. The number of open calls is limited. Close to the limit, calls start at a slower
    /// rate, so that there are still new calls when all others hang.
    fn has_room(&self) -> bool {
        let max_open_calls = usize::try_from(MAX_CALLS_IN_FLIGHT).unwrap_or(usize::MAX);
        let free_slots = max_open_calls.saturating_sub(self.tasks.len());
        match free_slots {
            0 => false,
            1..=RESERVED_SLOTS => self.last_start.elapsed() >= RESERVED_SLOT_INTERVAL,
            _ => true,
        }
    }

    fn start(&mut self, call: impl Future<Output = ()> + Send + 'static) {
        self.last_start = Instant::now();
        self.tasks.spawn(call);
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

/// A read or a write that has ended.
struct Operation {
    key: String,
    /// `None` for a read.
    value_written: Option<u64>,
    finished: FinishedCall,
}

impl Operation {
    fn read(key: String, finished: FinishedCall) -> Self {
        Self {
            key,
            value_written: None,
            finished,
        }
    }

    fn write(key: String, value: u64, finished: FinishedCall) -> Self {
        Self {
            key,
            value_written: Some(value),
            finished,
        }
    }
}

impl Caller {
    /// Prepares the client that `load` describes: a writer or a reader, of etcd or of the API server. Nothing is sent yet.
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
            LoadClient::ApiWriter {
                config_map,
                retries_connections,
            } => Role::ApiWriter(ConfigMapRegister::new(config_map, *retries_connections)),
            LoadClient::ApiReader {
                config_map,
                retries_connections,
            } => Role::ApiReader(ConfigMapRegister::new(config_map, *retries_connections)),
        };
        Self {
            name: load.name.clone(),
            node: load.node.clone(),
            role,
        }
    }

    /// Makes one read or write as a test client, and returns a record of it, with its times and its result.
    async fn call(&self, call_number: u64) -> ClientCall {
        let began = Stamp::now();
        let Operation {
            key,
            value_written,
            finished,
        } = self.read_or_write(call_number).await;

        let kind = if value_written.is_some() {
            CallKind::Write
        } else {
            CallKind::Read
        };
        ClientCall {
            client: self.name.clone(),
            node: self.node.clone(),
            kind,
            key,
            value: value_written.or(finished.value_read),
            began,
            ended: Stamp::now(),
            outcome: finished.outcome,
            revision: finished.revision,
        }
    }

    /// Makes one read or write, as this test client's role demands. Its key and its value are derived from the `call_number`.
    async fn read_or_write(&self, call_number: u64) -> Operation {
        match &self.role {
            Role::EtcdWriter {
                member,
                index: writer_index,
                value_size,
            } => {
                let write = write_ids::plan_write(&self.node, *writer_index, call_number);
                let finished = member.put(&write.key, write.value, *value_size).await;
                Operation::write(write.key, write.value, finished)
            }
            Role::EtcdReader(member) => {
                // A reader takes turns among the registers, the few keys that all writers overwrite.
                let key = write_ids::register_key(call_number);
                let finished = member.get(&key).await;
                Operation::read(key, finished)
            }
            Role::ApiWriter(config_map) => {
                let finished = config_map.write(call_number).await;
                Operation::write(API_REGISTER_KEY.into(), call_number, finished)
            }
            Role::ApiReader(config_map) => {
                let finished = config_map.read().await;
                Operation::read(API_REGISTER_KEY.into(), finished)
            }
        }
    }
}
