//! Samples the node's own etcd member at a constant rate, and reports changes.

use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until};

use super::protocol::{Answers, CallResult};
use crate::agent::etcd::{Client, Credentials, EtcdAccess, EtcdError, MemberChange};
use crate::event::upstream::etcd::{Failure, REQUEST_TIMEOUT, Refusal};
use crate::event::{EtcdSample, Member, MemberId, Notice};
use crate::sys::clock::Stamp;
use crate::sys::wait::timeout;

/// Where kubeadm keeps keys and certificates.
pub(super) const PKI: &str = "/etc/kubernetes/pki";
/// Timeout of one request; kubeadm's etcd clients use 2 s.
const LIMIT: Duration = Duration::from_secs(1);
/// Timeout of a hash, which reads the whole store.
const HASH: Duration = Duration::from_secs(3);
/// Timeout of a write or a change of the member list; longer than etcd's own.
const CHANGE: Duration = REQUEST_TIMEOUT.saturating_add(Duration::from_secs(1));
/// A sample is reported at least this often, even without a change, so that a missing sample means that the sampler has stopped.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// Samples forever. Samples that are skipped because an earlier one took too long are counted as missed.
pub(super) async fn watch(etcd: EtcdAccess, every: Duration, busy: Duration, answers: &Answers) {
    let mut client = None;
    let mut told: Option<(EtcdSample, Instant)> = None;
    let mut listed: Option<(MemberId, Stamp)> = None;
    let (mut looks, mut missed) = (0, 0);
    loop {
        let began = Instant::now();
        let mut sample = look(&etcd, &mut client).await;
        let pause = if is_busy(&sample) { busy } else { every };
        let late =
            u32::try_from(began.elapsed().as_nanos() / pause.as_nanos().max(1)).unwrap_or(u32::MAX);
        looks += 1;
        missed += u64::from(late);
        (sample.looks, sample.missed) = (looks, missed);
        if sample.members.is_some() {
            // after a reset this is another member, without an earlier list
            let id = sample
                .status
                .as_ref()
                .map_or(MemberId(0), |status| status.id);
            let before = listed
                .filter(|(of, _)| *of == id)
                .map(|(_, at)| sample.seen.since(at));
            sample.gap_ms = before.map(|gap| u64::try_from(gap.as_millis()).unwrap_or(u64::MAX));
            listed = Some((id, sample.seen));
        }
        if told
            .as_ref()
            .is_none_or(|(before, at)| sample.differs(before) || at.elapsed() >= HEARTBEAT)
        {
            answers.say(CallResult::Sample {
                sample: sample.clone(),
            });
            told = Some((sample, Instant::now()));
            (looks, missed) = (0, 0);
        }
        sleep_until(began + pause * late.saturating_add(1)).await;
    }
}

fn is_busy(sample: &EtcdSample) -> bool {
    let learning = sample.status.as_ref().is_some_and(|s| s.learner);
    learning
        || sample
            .members
            .as_ref()
            .is_some_and(|all| all.iter().any(|m| m.learner || !m.started()))
}

/// A connection to the member, with this timeout for each request.
async fn client(etcd: &EtcdAccess, limit: Duration) -> Result<Client, String> {
    let credentials =
        Credentials::of(etcd).map_err(|e| format!("no certificates for etcd: {e}"))?;
    Client::new(&etcd.address, &credentials, limit)
        .await
        .map_err(|e| e.to_string())
}

/// The member list, after a linearizable read on the node's own member.
pub(super) async fn settled_members(etcd: &EtcdAccess) -> Result<Vec<Member>, String> {
    client(etcd, LIMIT)
        .await?
        .settled_members()
        .await
        .map_err(|e| e.to_string())
}

/// The hash of all data of the node's own member, up to this revision or to the newest one.
pub(super) async fn data_hash(etcd: &EtcdAccess, revision: Option<u64>) -> Result<Notice, String> {
    client(etcd, HASH)
        .await?
        .data_hash(revision)
        .await
        .map_err(|e| e.to_string())
}

/// Changes the member list through the node's own member; returns the new list.
pub(super) async fn change(etcd: &EtcdAccess, change: &MemberChange) -> CallResult {
    match client(etcd, CHANGE).await {
        Ok(client) => client.change(change).await.map_or_else(
            |error| refused(&error),
            |members| CallResult::Members { members },
        ),
        Err(why) => CallResult::Refused {
            why,
            failure: Failure::NotSent,
        },
    }
}

/// Writes entries to the node's own member.
pub(super) async fn put(etcd: &EtcdAccess, entries: u32, size: usize) -> CallResult {
    match client(etcd, CHANGE).await {
        Ok(client) => client
            .fill(entries, size)
            .await
            .map_or_else(|error| refused(&error), |()| CallResult::Done),
        Err(why) => CallResult::Refused {
            why,
            failure: Failure::NotSent,
        },
    }
}

fn refused(error: &EtcdError) -> CallResult {
    CallResult::Refused {
        why: error.to_string(),
        failure: error.failure,
    }
}

/// One sample. `kept`: the connection, which is opened again after each failure.
async fn look(etcd: &EtcdAccess, kept: &mut Option<Client>) -> EtcdSample {
    let connected = match kept.take() {
        Some(client) => Ok(client),
        None => connect(etcd).await,
    };
    let (status, members, error) = match connected {
        Ok(client) => {
            let (status, members) = tokio::join!(client.status(), client.members());
            let error = first_trouble(status.as_ref().err(), members.as_ref().err());
            *kept = Some(client).filter(|_| error.is_none());
            (status.ok(), members.ok(), error)
        }
        Err(why) => (None, None, Some(why)),
    };
    EtcdSample {
        seen: Stamp::now(),
        members,
        status,
        error,
        gap_ms: None,
        looks: 0,
        missed: 0,
    }
}

async fn connect(etcd: &EtcdAccess) -> Result<Client, String> {
    let address = &etcd.address;
    // check the port first: the gRPC channel would wait for its whole timeout if the connection is refused
    match timeout(LIMIT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => client(etcd, LIMIT).await,
        Ok(Err(e)) => Err(format!("{address}: {e}")),
        Err(_) => Err(format!("{address}: no answer in time")),
    }
}

/// The first error. It is normal that a learner refuses to return its member list.
fn first_trouble(status: Option<&EtcdError>, members: Option<&EtcdError>) -> Option<String> {
    status
        .or(members.filter(|e| {
            !matches!(
                e.failure,
                Failure::Refused {
                    why: Some(Refusal::Learner),
                    ..
                }
            )
        }))
        .map(ToString::to_string)
}
