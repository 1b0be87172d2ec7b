//! Samples the node's etcd member at a constant rate, and reports changes.

use std::io;
use std::time::Duration;

use thiserror::Error;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until};

use super::etcd::{EtcdAccess, EtcdClient, EtcdError};
use super::etcd_calls::{EtcdCallError, READ_TIMEOUT, create_client};
use super::protocol::{CallResult, Responder};
use joinder_model::event::upstream::etcd::{CallFailure, Refusal};
use joinder_model::event::{EtcdSample, Member, MemberId, MemberStatus};
use joinder_system::clock::{Stamp, to_millis};
use joinder_system::wait::{extend_by_patience, timeout};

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
        let sample = take_timed_sample(&mut sampler, &mut member_list_timer).await;
        let elapsed = start.elapsed();

        let interval = if is_member_joining(&sample) {
            joining_interval
        } else {
            usual_interval
        };
        reporter.report_if_due(sample, count_missed_samples(elapsed, interval), responder);
        sleep_until(start + round_up_to_next_interval(elapsed, interval)).await;
    }
}

/// Takes a sample. If it has a member list, it also tells the host how precisely a change in that list can be dated.
async fn take_timed_sample(sampler: &mut Sampler, timer: &mut MemberListTimer) -> EtcdSample {
    let requested_at = Stamp::now();
    let mut sample = sampler.take_sample().await;
    if sample.members.is_some() {
        sample.ms_since_last_list = timer.advance_change_window(requested_at, &sample);
    }
    sample
}

/// Returns the smallest multiple of `interval` that is longer than `elapsed`.
fn round_up_to_next_interval(elapsed: Duration, interval: Duration) -> Duration {
    interval * count_full_intervals(elapsed, interval).saturating_add(1)
}

/// Returns whether the sample shows a join in progress: there is a learner, or a member that has not started.
fn is_member_joining(sample: &EtcdSample) -> bool {
    if let Some(status) = &sample.status
        && status.is_learner
    {
        return true;
    }
    let members = sample.members.as_deref().unwrap_or_default();
    members
        .iter()
        .any(|member| member.is_learner || !member.has_started())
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
        let error = describe_unexpected_error(&status, &members);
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
        let address = self.etcd.on_this_node().address().to_owned();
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

/// Describes the first of the two calls that has failed unexpectedly.
fn describe_unexpected_error(
    status: &Result<MemberStatus, EtcdError>,
    members: &Result<Vec<Member>, EtcdError>,
) -> Option<String> {
    if let Err(error) = status {
        return Some(error.to_string());
    }
    match members {
        Ok(_) => None,
        // A learner (a member that cannot vote yet) refuses to list the members.
        Err(error) if is_refusal_of_learner(error) => None,
        Err(error) => Some(error.to_string()),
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
    /// Returns the length, in milliseconds, of the window in which a change of the member list in `sample` can have
    /// happened: from the previous request until this answer. Returns `None` for a member's first list.
    ///
    /// The next window starts at `requested_at`, the time of this sample's request.
    fn advance_change_window(&mut self, requested_at: Stamp, sample: &EtcdSample) -> Option<u64> {
        let current = ListRequest {
            member: sample.status.as_ref().map(|status| status.id),
            time: requested_at,
        };
        let previous = self.last_request.replace(current)?;
        if previous.member != current.member {
            // The node has another member after `kubeadm reset` and a new join.
            return None;
        }

        // The window starts at a request, because a slow answer can hold a list that is as old as its request.
        let gap = sample.observed_at.since(previous.time);
        Some(to_millis(gap))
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
        let Some(last) = &self.last_report else {
            return true;
        };
        sample.differs_from(&last.sample) || last.time.elapsed() >= HEARTBEAT_INTERVAL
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

            assert_eq!(timer.advance_change_window(requested_at, &sample), expected);
        }
    }
}
