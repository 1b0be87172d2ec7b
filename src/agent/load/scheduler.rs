//! Runs a client at a constant rate: calls begin on schedule, even if earlier ones have not ended, so that a slow call hides nothing.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::api::Api;
use super::config::{Client, Ended, Load};
use super::etcd::Etcd;
use crate::agent::protocol::{Answers, CallResult};
use crate::event::write_ids::{IN_FLIGHT, register, write};
use crate::event::{ClientCall, Op};
use crate::sys::clock::Stamp;

/// The last free slots for open calls are used only once per `LULL`, so that there are still new calls while all others hang.
const SPARE: usize = 8;
const LULL: Duration = Duration::from_millis(250);

/// Makes calls at a constant rate forever, and reports each when it has ended.
pub(in crate::agent) async fn run(load: &Load, answers: &Answers) {
    let target = Arc::new(Target::of(&load.client));
    let mut open = JoinSet::new();
    let mut turns = interval(load.every);
    turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let most = usize::try_from(IN_FLIGHT).unwrap_or(usize::MAX);
    let mut n = load.from;
    let mut last = Instant::now();
    loop {
        turns.tick().await;
        while open.try_join_next().is_some() {}
        let pause = Instant::now().duration_since(last);
        if open.len() >= most || open.len() >= most - SPARE && pause < LULL {
            continue;
        }
        last = Instant::now();
        let (target, load, answers) = (target.clone(), load.clone(), answers.clone());
        open.spawn(async move {
            answers.say(CallResult::Called {
                call: target.call(&load, n).await,
            })
        });
        n += 1;
    }
}

enum Target {
    Etcd(Box<Etcd>),
    Api(Api),
}

impl Target {
    fn of(client: &Client) -> Self {
        match client {
            Client::Writer { etcd, prefix, .. } | Client::Reader { etcd, prefix } => {
                Self::Etcd(Box::new(Etcd::new(etcd, prefix)))
            }
            Client::ApiWriter { config_map } | Client::ApiReader { config_map } => {
                Self::Api(Api::new(config_map))
            }
        }
    }

    /// The `n`th call.
    async fn call(&self, load: &Load, n: u64) -> ClientCall {
        let began = Stamp::now();
        let (op, key, wanted) = what(load, n);
        let ended = match (self, wanted) {
            (Self::Etcd(etcd), Some((value, size))) => etcd.put(&key, value, size).await,
            (Self::Etcd(etcd), None) => etcd.get(&key).await,
            (Self::Api(api), Some((value, _))) => api.set(value).await,
            (Self::Api(api), None) => api.get().await,
        };
        let value = wanted.map(|(value, _)| value).or(ended.value);
        let Ended { end, revision, .. } = ended;
        ClientCall {
            client: load.name.clone(),
            node: load.node.clone(),
            op,
            key,
            value,
            began,
            ended: Stamp::now(),
            end,
            revision,
        }
    }
}

/// What the `n`th call does: its key, and for a write the value and its size.
fn what(load: &Load, n: u64) -> (Op, String, Option<(u64, usize)>) {
    match &load.client {
        Client::Writer {
            index, value_size, ..
        } => {
            let write = write(&load.node, *index, n);
            (Op::Write, write.key, Some((write.value, *value_size)))
        }
        Client::Reader { .. } => (Op::Read, register(n), None),
        Client::ApiWriter { .. } => (Op::Write, "config-map".into(), Some((n, 0))),
        Client::ApiReader { .. } => (Op::Read, "config-map".into(), None),
    }
}
