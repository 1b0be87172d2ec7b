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
use crate::sys::wait::{extend_by_patience, timeout};

/// A sample is reported at least this often, even without a change, so that a missing sample means that the sampler has stopped.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// A sample that takes this long is a sign of a busy machine.
const SLOW_SAMPLE: Duration = Duration::from_millis(100);

#[derive(Debug, Error)]
enum ConnectError {
    #[error("{address}: {source}")]
    Unreachable { address: String, source: io::Error },
    #[error("{address}: no answer in time")]
    TimedOut { address: String },
    #[error(transparent)]
    Client(#[from] EtcdCallError),
}

/// Asks the node's etcd member for its status and member list at a constant rate, forever, and reports changes to the host. While a
/// member is joining, the rate is `joining_interval`.
///
/// If a sample takes longer than the interval, the samples that were due meanwhile are skipped, and counted as missed.
pub(super) async fn sample_etcd(
    etcd: EtcdAccess,
    usual_interval: Duration,
    joining_interval: Duration,
    responder: &Responder,
) {
    let mut sampler = Sampler { etcd, client: None };
    let mut member_list_timer = MemberListTimer::default();
    let mut reporter = ChangeReporter::default();

    loop {
        let start = Instant::now();
        let requested_at = Stamp::now();
        let mut sample = sampler.take_sample().await;
        if sample.members.is_some() {
            // This tells the host how precisely it knows the time of a change in the member list.
            sample.ms_since_last_list = member_list_timer.measure_gap(requested_at, &sample);
        }

        let interval = if is_member_joining(&sample) {
            joining_interval
        } else {
            usual_interval
        };
        let elapsed = start.elapsed();
        reporter.report_if_due(sample, count_missed_samples(elapsed, interval), responder);

        let skipped_intervals = count_full_intervals(elapsed, interval);
        sleep_until(start + interval * skipped_intervals.saturating_add(1)).await;
    }
}

/// Returns whether the sample shows a join in progress: there is a learner, or a member that has not started.
fn is_member_joining(sample: &EtcdSample) -> bool {
    let is_learner = sample
        .status
        .as_ref()
        .is_some_and(|status| status.is_learner);
    let mut members = sample.members.iter().flatten();
    is_learner || members.any(|member| member.is_learner || !member.has_started())
}

/// Returns how many samples were missed while one sample took the time `elapsed`.
///
/// The host recognises a busy machine by this number. So the interval is capped at [`SLOW_SAMPLE`], because a longer
/// one would hide slow samples.
fn count_missed_samples(elapsed: Duration, interval: Duration) -> u32 {
    count_full_intervals(elapsed, interval.min(extend_by_patience(SLOW_SAMPLE)))
}

/// Returns how many whole intervals fit into `elapsed`.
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
    /// Asks the member for its status and its member list. A failure is recorded in the sample, and the next sample uses a new
    /// connection.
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
        let status_error = status.as_ref().err();
        // It is normal that a learner refuses to return its member list.
        let list_error = members
            .as_ref()
            .err()
            .filter(|error| !is_refusal_of_learner(error));
        let error = status_error.or(list_error).map(ToString::to_string);
        if error.is_none() {
            // The connection works, so it is kept for the next sample.
            self.client = Some(client);
        }

        EtcdSample {
            members: members.ok(),
            status: status.ok(),
            error,
            ..empty_sample()
        }
    }

    /// Takes the client of the previous sample out of `self`, or opens a new one.
    async fn take_or_open_client(&mut self) -> Result<EtcdClient, ConnectError> {
        if let Some(client) = self.client.take() {
            return Ok(client);
        }

        // Try the port first, because the gRPC client would wait for its whole timeout if the connection is refused.
        let address = self.etcd.on_this_node().address;
        let connection = timeout(READ_TIMEOUT, TcpStream::connect(&address)).await;
        match connection {
            Ok(Ok(_)) => Ok(create_client(&self.etcd, READ_TIMEOUT).await?),
            Ok(Err(source)) => Err(ConnectError::Unreachable { address, source }),
            Err(_elapsed) => Err(ConnectError::TimedOut { address }),
        }
    }
}

/// A sample with the current time and nothing else.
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
struct MemberListTimer {
    last_request: Option<ListRequest>,
}

/// Which member was asked for its member list, and when.
#[derive(Clone, Copy)]
struct ListRequest {
    member: Option<MemberId>,
    time: Stamp,
}

impl MemberListTimer {
    /// Returns the milliseconds from the previous request for the member list to the answer in `sample`. Any change in the list must
    /// have happened within that time. `None` for the first list of a member.
    ///
    /// `requested_at` is when this sample's list was requested; it is stored for the next call.
    fn measure_gap(&mut self, requested_at: Stamp, sample: &EtcdSample) -> Option<u64> {
        let current = ListRequest {
            member: sample.status.as_ref().map(|status| status.id),
            time: requested_at,
        };
        let previous = self.last_request.replace(current);

        match previous {
            Some(previous) if previous.member == current.member => {
                // The gap starts at the previous request, not at its answer: a slow answer can hold a list as old as its request.
                let gap = sample.observed_at.since(previous.time);
                Some(u64::try_from(gap.as_millis()).unwrap_or(u64::MAX))
            }
            // This is the first list, or the node has another member after `kubeadm reset` and a new join.
            _ => None,
        }
    }
}

/// Reports samples that differ from the last reported one, and counts the others.
#[derive(Default)]
struct ChangeReporter {
    last_report: Option<Report>,
    unreported_samples: u64,
    unreported_misses: u64,
}

struct Report {
    sample: EtcdSample,
    time: Instant,
}

impl ChangeReporter {
    /// Sends a sample to the host if it differs from the last one that was sent, or if a heartbeat is due. Otherwise
    /// the sample is only counted.
    ///
    /// Each sample that is sent says how many were taken and missed since the previous report. `missed_samples` is the
    /// number of samples that could not be taken because this one took so long.
    fn report_if_due(
        &mut self,
        mut sample: EtcdSample,
        missed_samples: u32,
        responder: &Responder,
    ) {
        self.unreported_samples += 1;
        self.unreported_misses += u64::from(missed_samples);
        sample.samples_taken = self.unreported_samples;
        sample.samples_missed = self.unreported_misses;

        if self.is_report_due(&sample) {
            responder.send(CallResult::Sample {
                sample: sample.clone(),
            });
            self.last_report = Some(Report {
                sample,
                time: Instant::now(),
            });
            self.unreported_samples = 0;
            self.unreported_misses = 0;
        }
    }

    /// Returns whether a sample must be reported: it is the first one, it differs from the last reported one, or the
    /// last report is at least [`HEARTBEAT_INTERVAL`] old.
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
    fn a_slow_sample_counts_as_missed_also_with_a_long_interval() {
        let elapsed = Duration::from_millis(210);

        for (interval_ms, expected) in [(50, 4), (100, 2), (250, 2)] {
            let interval = Duration::from_millis(interval_ms);
            assert_eq!(count_missed_samples(elapsed, interval), expected);
        }
    }

    #[test]
    fn a_slow_answer_widens_the_gap_of_the_next_list() {
        let start = Stamp::now();
        let mut timer = MemberListTimer::default();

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

            assert_eq!(timer.measure_gap(requested_at, &sample), expected);
        }
    }
}
