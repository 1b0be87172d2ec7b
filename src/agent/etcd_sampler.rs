//! Samples the node's etcd member at a constant rate, and reports changes.

use std::io;
use std::time::Duration;

use thiserror::Error;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until};

use super::etcd::{EtcdAccess, EtcdClient, EtcdError};
use super::etcd_calls::{EtcdCallError, READ_TIMEOUT, create_client};
use super::protocol::{CallResult, Responder};
use crate::event::upstream::etcd::{CallFailure, Refusal};
use crate::event::{EtcdSample, MemberId};
use crate::sys::clock::Stamp;
use crate::sys::wait::timeout;

/// A sample is reported at least this often, even without a change, so that a missing sample means that the sampler has stopped.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Error)]
enum ConnectError {
    #[error("{address}: {source}")]
    Unreachable { address: String, source: io::Error },
    #[error("{address}: no answer in time")]
    TimedOut { address: String },
    #[error(transparent)]
    Client(#[from] EtcdCallError),
}

/// Samples forever, with `joining_interval` while a member joins. Samples that are skipped because an earlier one took too long are
/// counted as missed.
pub(super) async fn sample_etcd(
    etcd: EtcdAccess,
    usual_interval: Duration,
    joining_interval: Duration,
    responder: &Responder,
) {
    let mut sampler = Sampler { etcd, client: None };
    let mut list_gaps = ListGaps::default();
    let mut reporter = ChangeReporter::default();

    loop {
        let start = Instant::now();
        let requested_at = Stamp::now();
        let mut sample = sampler.take_sample().await;
        if sample.members.is_some() {
            sample.ms_since_last_list = list_gaps.record(requested_at, &sample);
        }

        let interval = if is_member_joining(&sample) {
            joining_interval
        } else {
            usual_interval
        };
        let missed = count_full_intervals(start.elapsed(), interval);
        reporter.record(sample, missed, responder);

        sleep_until(start + interval * missed.saturating_add(1)).await;
    }
}

/// Whether there is a learner, or a member that has not started.
fn is_member_joining(sample: &EtcdSample) -> bool {
    let is_learner = sample
        .status
        .as_ref()
        .is_some_and(|status| status.is_learner);
    let mut members = sample.members.iter().flatten();
    is_learner || members.any(|member| member.is_learner || !member.has_started())
}

fn count_full_intervals(elapsed: Duration, interval: Duration) -> u32 {
    let count = elapsed.as_nanos() / interval.as_nanos().max(1);
    u32::try_from(count).unwrap_or(u32::MAX)
}

struct Sampler {
    etcd: EtcdAccess,
    /// Opened again after each failure.
    client: Option<EtcdClient>,
}

impl Sampler {
    async fn take_sample(&mut self) -> EtcdSample {
        let client = match self.take_or_open_client().await {
            Ok(client) => client,
            Err(error) => {
                return EtcdSample {
                    error: Some(error.to_string()),
                    ..empty_sample()
                };
            }
        };

        let (status, members) = tokio::join!(client.status(), client.members());
        let error = match (&status, &members) {
            (Err(error), _) => Some(error.to_string()),
            // it is normal that a learner refuses to return its member list
            (_, Err(error)) if !is_refusal_of_learner(error) => Some(error.to_string()),
            _ => None,
        };
        if error.is_none() {
            self.client = Some(client);
        }

        EtcdSample {
            members: members.ok(),
            status: status.ok(),
            error,
            ..empty_sample()
        }
    }

    async fn take_or_open_client(&mut self) -> Result<EtcdClient, ConnectError> {
        if let Some(client) = self.client.take() {
            return Ok(client);
        }

        // check the port first: the gRPC channel would wait for its whole timeout if the connection is refused
        let address = self.etcd.address.clone();
        let connection = timeout(READ_TIMEOUT, TcpStream::connect(&address)).await;
        match connection {
            Ok(Ok(_)) => Ok(create_client(&self.etcd, READ_TIMEOUT).await?),
            Ok(Err(source)) => Err(ConnectError::Unreachable { address, source }),
            Err(_elapsed) => Err(ConnectError::TimedOut { address }),
        }
    }
}

fn empty_sample() -> EtcdSample {
    EtcdSample {
        observed_at: Stamp::now(),
        members: None,
        status: None,
        error: None,
        ms_since_last_list: None,
        samples_taken: 0,
        samples_missed: 0,
    }
}

fn is_refusal_of_learner(error: &EtcdError) -> bool {
    matches!(
        error.failure,
        CallFailure::Refused {
            reason: Some(Refusal::UnsupportedByLearner),
            ..
        }
    )
}

/// Measures how long before a sample a change in its member list can have happened.
#[derive(Default)]
struct ListGaps {
    last_request: Option<ListRequest>,
}

/// Which member was asked for its member list, and when.
#[derive(Clone, Copy)]
struct ListRequest {
    member: Option<MemberId>,
    time: Stamp,
}

impl ListGaps {
    /// Returns the milliseconds from the previous request to this answer. The previous answer would be too late a start: its list
    /// can be as old as its request, if the status or the agent itself was slow.
    fn record(&mut self, requested_at: Stamp, sample: &EtcdSample) -> Option<u64> {
        let current = ListRequest {
            member: sample.status.as_ref().map(|status| status.id),
            time: requested_at,
        };
        let previous = self.last_request.replace(current)?;
        // after a reset this is another member, without an earlier list
        if previous.member != current.member {
            return None;
        }

        let gap = sample.observed_at.since(previous.time);
        Some(u64::try_from(gap.as_millis()).unwrap_or(u64::MAX))
    }
}

/// Reports samples that differ from the last reported one, and counts the others.
#[derive(Default)]
struct ChangeReporter {
    last_report: Option<Report>,
    samples_since_report: u64,
    missed_since_report: u64,
}

struct Report {
    sample: EtcdSample,
    time: Instant,
}

impl ChangeReporter {
    fn record(&mut self, mut sample: EtcdSample, missed: u32, responder: &Responder) {
        self.samples_since_report += 1;
        self.missed_since_report += u64::from(missed);
        sample.samples_taken = self.samples_since_report;
        sample.samples_missed = self.missed_since_report;

        if self.is_report_due(&sample) {
            responder.send(CallResult::Sample {
                sample: sample.clone(),
            });
            self.last_report = Some(Report {
                sample,
                time: Instant::now(),
            });
            self.samples_since_report = 0;
            self.missed_since_report = 0;
        }
    }

    fn is_report_due(&self, sample: &EtcdSample) -> bool {
        self.last_report.as_ref().is_none_or(|last| {
            sample.differs_from(&last.sample) || last.time.elapsed() >= HEARTBEAT_INTERVAL
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_answer_widens_the_gap_of_the_next_list() {
        let start = Stamp::now();
        let mut gaps = ListGaps::default();

        for (requested_ms, answered_ms, expected) in [
            (0, 2, None),
            (100, 195, Some(195)),
            (200, 301, Some(201)),
            (400, 402, Some(202)),
            (500, 502, Some(102)),
        ] {
            let requested_at = start.after(Duration::from_millis(requested_ms));
            let sample = EtcdSample {
                observed_at: start.after(Duration::from_millis(answered_ms)),
                ..empty_sample()
            };

            assert_eq!(gaps.record(requested_at, &sample), expected);
        }
    }
}
