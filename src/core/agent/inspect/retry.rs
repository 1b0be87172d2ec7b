//! Tries again what may fail for a moment, while another node joins or a leader is elected.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::InspectError;
use joinder_model::event::Collected;
use joinder_system::wait::extend_by_patience;

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Repeats an attempt until it succeeds, at least once, and returns the last error if `limit` passes first. The limit is multiplied
/// by the factor of `--patience`, the flag for slow machines.
pub(super) async fn retry<T, F>(limit: Duration, attempt: impl Fn() -> F) -> Collected<T>
where
    F: Future<Output = Result<T, InspectError>>,
{
    let deadline = Instant::now() + extend_by_patience(limit);
    loop {
        match attempt().await {
            Ok(value) => return Ok(value),
            Err(error) if Instant::now() >= deadline => return Err(error.into()),
            Err(_) => sleep(RETRY_INTERVAL).await,
        }
    }
}
