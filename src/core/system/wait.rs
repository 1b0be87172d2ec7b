//! Waiting for a condition that has a name and reports what it observed. The caller sets the limit, the interval and the stop.

use std::fmt::Display;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use thiserror::Error;
use tokio::task::JoinSet;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

use super::clock::human_duration;

/// Practically no limit, for waits that are ended by a stop.
pub const FOREVER: Duration = Duration::from_hours(365 * 24);

const NO_OBSERVATION: &str = "nothing: the first check did not return";

/// The factor of `--patience`.
static PATIENCE_FACTOR: AtomicU32 = AtomicU32::new(1);

/// The result of one check of a condition.
#[derive(Debug)]
pub enum Attempt<T> {
    /// It holds.
    Done(T),
    /// It does not hold yet; contains what was observed instead.
    NotYet(String),
    /// It can never hold; contains the reason.
    Never(String),
}

/// Why a wait ended before its condition held.
#[derive(Debug, Error)]
pub enum WaitError {
    #[error(
        "{condition}: not within {}; first seen: {first_observation}; last seen: {last_observation}",
        human_duration(*.limit)
    )]
    TimedOut {
        condition: String,
        limit: Duration,
        first_observation: String,
        last_observation: String,
    },
    /// The condition can never hold.
    #[error("{condition}: {reason}")]
    Never { condition: String, reason: String },
    #[error("{condition}: stopped")]
    Stopped { condition: String },
}

impl WaitError {
    fn stopped(condition: impl Display) -> Self {
        Self::Stopped {
            condition: condition.to_string(),
        }
    }

    fn never(condition: impl Display, reason: String) -> Self {
        Self::Never {
            condition: condition.to_string(),
            reason,
        }
    }

    fn timed_out(condition: impl Display, limit: Duration, observations: Observations) -> Self {
        Self::TimedOut {
            condition: condition.to_string(),
            limit,
            first_observation: observations
                .first
                .unwrap_or_else(|| NO_OBSERVATION.to_owned()),
            last_observation: observations
                .last
                .unwrap_or_else(|| NO_OBSERVATION.to_owned()),
        }
    }
}

/// What the first and the last check have observed instead of the condition.
#[derive(Default)]
struct Observations {
    first: Option<String>,
    last: Option<String>,
}

impl Observations {
    fn record(&mut self, observation: String) {
        if self.first.is_none() {
            self.first = Some(observation.clone());
        }
        self.last = Some(observation);
    }
}

#[derive(Clone, Debug)]
pub struct WaitOptions {
    /// Give up after this time, which `--patience` extends.
    pub limit: Duration,
    /// Pause between two checks.
    pub interval: Duration,
    /// Give up immediately.
    pub stop: CancellationToken,
}

impl WaitOptions {
    /// For a wait that only its limit ends.
    pub fn without_stop(limit: Duration, interval: Duration) -> Self {
        Self {
            limit,
            interval,
            stop: CancellationToken::new(),
        }
    }

    fn has_time_for_next_check(&self, deadline: Instant) -> bool {
        Instant::now() + self.interval < deadline
    }
}

/// Sets the factor of the flag `--patience`, which multiplies all time limits of this process on a slow machine. `None` means 1.
pub fn set_patience_factor(factor: Option<u32>) {
    PATIENCE_FACTOR.store(factor.unwrap_or(1), Ordering::Relaxed);
}

/// What time limits are multiplied with.
pub fn patience_factor() -> u32 {
    PATIENCE_FACTOR.load(Ordering::Relaxed)
}

/// Multiplies a time limit by the factor of `--patience`, the flag for slow machines.
pub fn extend_by_patience(limit: Duration) -> Duration {
    limit.saturating_mul(patience_factor())
}

/// Like tokio's `timeout`, but first multiplies `limit` by the factor of `--patience`, the flag for slow machines.
pub async fn timeout<T>(limit: Duration, work: impl Future<Output = T>) -> Result<T, Elapsed> {
    #[expect(clippy::disallowed_methods, reason = "this is what others call")]
    tokio::time::timeout(extend_by_patience(limit), work).await
}

/// Waits until all tasks have ended, and ignores their results. Unlike `JoinSet::join_all`, it ignores panics too.
pub async fn wait_for_all<T: 'static>(tasks: &mut JoinSet<T>) {
    while tasks.join_next().await.is_some() {}
}

/// Sleeps for `duration`, unless `stop` is cancelled first.
///
/// # Errors
/// [`WaitError::Stopped`] with this name.
pub async fn pause(
    name: impl Display,
    duration: Duration,
    stop: &CancellationToken,
) -> Result<(), WaitError> {
    tokio::select! {
        () = stop.cancelled() => Err(WaitError::stopped(name)),
        () = sleep(duration) => Ok(()),
    }
}

/// Calls `check` repeatedly until it says that the condition holds, and returns its value. `condition` names the wait in errors.
/// The time limit is multiplied by the factor of `--patience`, the flag for slow machines.
///
/// # Errors
/// If the limit is reached, the condition can never hold, or the stop fires. A check that hangs is ended at the limit.
pub async fn wait<T, F, Fut>(
    condition: impl Display,
    options: &WaitOptions,
    mut check: F,
) -> Result<T, WaitError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Attempt<T>>,
{
    let limit = extend_by_patience(options.limit);
    let deadline = Instant::now() + limit;
    let mut observations = Observations::default();

    loop {
        let attempt = tokio::select! {
            biased;
            () = options.stop.cancelled() => return Err(WaitError::stopped(condition)),
            attempt = timeout_at(deadline, check()) => attempt,
        };
        match attempt {
            Ok(Attempt::Done(value)) => return Ok(value),
            Ok(Attempt::Never(reason)) => return Err(WaitError::never(condition, reason)),
            Ok(Attempt::NotYet(observation)) => observations.record(observation),
            // The check was cut off at the deadline, which is reported below.
            Err(_elapsed) => {}
        }

        if !options.has_time_for_next_check(deadline) {
            return Err(WaitError::timed_out(condition, limit, observations));
        }

        // A stop only shortens this pause. The next iteration reports it.
        tokio::select! {
            () = options.stop.cancelled() => {}
            () = sleep(options.interval) => {}
        }
    }
}

/// Takes samples until `is_enough` accepts one, the time limit is reached or the stop is requested. Returns the last sample; at
/// least one is taken. The limit is multiplied by the factor of `--patience`, the flag for slow machines.
pub async fn sample_until<T>(
    options: &WaitOptions,
    mut take_sample: impl AsyncFnMut() -> T,
    is_enough: impl Fn(&T) -> bool,
) -> T {
    let deadline = Instant::now() + extend_by_patience(options.limit);
    loop {
        let sample = take_sample().await;
        if is_enough(&sample) || !options.has_time_for_next_check(deadline) {
            return sample;
        }

        tokio::select! {
            biased;
            () = options.stop.cancelled() => return sample,
            () = sleep(options.interval) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn within_seconds(limit: u64) -> WaitOptions {
        WaitOptions::without_stop(Duration::from_secs(limit), Duration::from_millis(500))
    }

    /// Counts its samples, and returns the last count.
    async fn count_up_to(target: u32, options: &WaitOptions) -> u32 {
        let mut count = 0;
        sample_until(
            options,
            async || {
                count += 1;
                count
            },
            |count| *count == target,
        )
        .await
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_reports_the_first_and_last_observation() {
        let mut checks = 0;
        let result = wait("all members voting", &within_seconds(3), || {
            checks += 1;
            let observation = format!("{} of 3", checks.min(2));
            async move { Attempt::<()>::NotYet(observation) }
        })
        .await;

        assert_eq!(
            result.expect_err("it never holds").to_string(),
            "all members voting: not within 3.0s; first seen: 1 of 3; last seen: 2 of 3"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_check_that_hangs_is_cut_off() {
        let error = wait("x", &within_seconds(2), std::future::pending::<Attempt<()>>)
            .await
            .expect_err("it hangs");
        assert!(matches!(error, WaitError::TimedOut { .. }), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stop_ends_the_wait_at_once() {
        let options = within_seconds(60);
        options.stop.cancel();

        let result = wait("x", &options, || async {
            Attempt::<()>::NotYet("y".into())
        })
        .await;

        let error = result.expect_err("stopped");
        assert!(matches!(error, WaitError::Stopped { .. }), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_sample_is_returned_whatever_ends_the_wait() {
        let options = within_seconds(2);
        assert_eq!(count_up_to(2, &options).await, 2);
        assert_eq!(count_up_to(99, &options).await, 4, "the limit passed");

        options.stop.cancel();
        assert_eq!(count_up_to(99, &options).await, 1);
    }
}
