//! Waiting for a condition that has a name and reports what it saw. The caller sets the limit, the interval and the stop.

use std::fmt::Display;
use std::future::Future;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use thiserror::Error;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

use super::clock::human;

/// The result of one check of a condition.
#[derive(Debug)]
pub enum Attempt<T> {
    /// It holds.
    Done(T),
    /// It does not hold yet; contains what was seen instead.
    NotYet(String),
    /// It can never hold; contains the reason.
    Never(String),
}

/// Why a wait ended before its condition held.
#[derive(Debug, Error)]
pub enum WaitError {
    /// The limit was reached.
    #[error("{what}: not within {}; first seen: {first}; last seen: {last}", human(*.limit))]
    TimedOut {
        /// The condition's name.
        what: String,
        /// The limit.
        limit: Duration,
        /// What the first check saw.
        first: String,
        /// What the last check saw.
        last: String,
    },
    /// It can never hold.
    #[error("{what}: {why}")]
    Never {
        /// The condition's name.
        what: String,
        /// The reason.
        why: String,
    },
    /// The stop token fired.
    #[error("{what}: stopped")]
    Stopped {
        /// The condition's name.
        what: String,
    },
}

/// The factor of `--patience`.
static PATIENCE: AtomicU32 = AtomicU32::new(1);

/// Multiplies all time limits of this process, because the machine is slow.
pub fn multiply_limits(factor: Option<u32>) {
    PATIENCE.store(factor.unwrap_or(1), Ordering::Relaxed);
}

/// What time limits are multiplied with.
pub fn patience() -> u32 {
    PATIENCE.load(Ordering::Relaxed)
}

/// A time limit as it applies on this machine.
pub fn extended(limit: Duration) -> Duration {
    limit.saturating_mul(patience())
}

/// Ends some work at its limit, which `--patience` extends.
///
/// # Errors
/// The limit was reached.
pub async fn timeout<T>(limit: Duration, work: impl Future<Output = T>) -> Result<T, Elapsed> {
    #[expect(clippy::disallowed_methods, reason = "this is what others call")]
    tokio::time::timeout(extended(limit), work).await
}

/// Practically no limit, for waits that are ended by a stop.
pub const FOREVER: Duration = Duration::from_hours(365 * 24);

/// The limit, the interval and the stop of a wait.
#[derive(Clone, Debug)]
pub struct Patience {
    /// Give up after this.
    pub limit: Duration,
    /// Pause between two checks.
    pub every: Duration,
    /// Give up immediately.
    pub stop: CancellationToken,
}

/// Waits for this time.
///
/// # Errors
/// [`WaitError::Stopped`] if the stop fires.
pub async fn pause(
    what: impl Display,
    time: Duration,
    stop: &CancellationToken,
) -> Result<(), WaitError> {
    tokio::select! {
        () = stop.cancelled() => Err(WaitError::Stopped { what: what.to_string() }),
        () = sleep(time) => Ok(()),
    }
}

/// Checks a condition until it holds.
///
/// # Errors
/// [`WaitError`] if the limit is reached, the condition can never hold, or the stop fires. A check that hangs is ended at the limit.
pub async fn wait<T, F, Fut>(
    what: impl Display,
    patience: &Patience,
    mut look: F,
) -> Result<T, WaitError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Attempt<T>>,
{
    let limit = extended(patience.limit);
    let end = Instant::now() + limit;
    let (mut first, mut last) = (
        None::<String>,
        "nothing: the first check did not return".to_owned(),
    );
    loop {
        let seen = tokio::select! {
            biased;
            () = patience.stop.cancelled() => return Err(WaitError::Stopped { what: what.to_string() }),
            seen = timeout_at(end, look()) => seen,
        };
        match seen {
            Ok(Attempt::Done(value)) => return Ok(value),
            Ok(Attempt::Never(why)) => {
                return Err(WaitError::Never {
                    what: what.to_string(),
                    why,
                });
            }
            Ok(Attempt::NotYet(saw)) => {
                first.get_or_insert_with(|| saw.clone());
                last = saw;
            }
            Err(_) => {}
        }
        if Instant::now() + patience.every >= end {
            let first = first.unwrap_or_else(|| last.clone());
            return Err(WaitError::TimedOut {
                what: what.to_string(),
                limit,
                first,
                last,
            });
        }
        tokio::select! {
            () = patience.stop.cancelled() => {}
            () = sleep(patience.every) => {}
        }
    }
}

/// Takes samples until one is `enough`, the limit is reached or the stop fires; returns the last one. At least one is taken.
pub async fn last_seen<T>(
    patience: &Patience,
    mut sample: impl AsyncFnMut() -> T,
    enough: impl Fn(&T) -> bool,
) -> T {
    let end = Instant::now() + extended(patience.limit);
    loop {
        let seen = sample().await;
        if enough(&seen) || Instant::now() + patience.every >= end {
            return seen;
        }
        tokio::select! {
            biased;
            () = patience.stop.cancelled() => return seen,
            () = sleep(patience.every) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn patience(limit: u64) -> Patience {
        Patience {
            limit: Duration::from_secs(limit),
            every: Duration::from_millis(500),
            stop: CancellationToken::new(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn says_what_it_saw_first_and_last() {
        let mut n = 0;
        let error = wait("all members voting", &patience(3), || {
            n += 1;
            let saw = format!("{} of 3", n.min(2));
            async move { Attempt::<()>::NotYet(saw) }
        })
        .await
        .expect_err("it never holds");
        assert_eq!(
            error.to_string(),
            "all members voting: not within 3.0s; first seen: 1 of 3; last seen: 2 of 3"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_look_that_hangs_is_cut_off() {
        let error = wait("x", &patience(2), std::future::pending::<Attempt<()>>)
            .await
            .expect_err("it hangs");
        assert!(matches!(error, WaitError::TimedOut { .. }), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stop_ends_the_wait_at_once() {
        let patience = patience(60);
        patience.stop.cancel();
        let error = wait("x", &patience, || async {
            Attempt::<()>::NotYet("y".into())
        })
        .await
        .expect_err("stopped");
        assert!(matches!(error, WaitError::Stopped { .. }), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_sample_is_returned_whatever_ends_the_wait() {
        let patience = patience(2);
        let count = async |enough: u32| {
            let mut n = 0;
            last_seen(
                &patience,
                async || {
                    n += 1;
                    n
                },
                |n| *n == enough,
            )
            .await
        };
        assert_eq!(count(2).await, 2);
        assert_eq!(count(99).await, 4, "the limit passed");
        patience.stop.cancel();
        assert_eq!(count(99).await, 1);
    }
}
