//! Tries again what may fail for a moment, while another node joins or a leader is elected.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::InspectError;
use crate::event::Collected;
use crate::sys::wait::extend_by_patience;

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The first success, or the last error after `limit`. There is at least one attempt.
pub(super) async fn retry<T, F>(limit: Duration, attempt: impl Fn() -> F) -> Collected<T>
where
    F: Future<Output = Result<T, InspectError>>,
{
    let deadline = Instant::now() + extend_by_patience(limit);
    loop {
        match attempt().await {
            Err(_) if Instant::now() < deadline => {}
            result => return Ok(result?),
        }
        sleep(RETRY_INTERVAL).await;
    }
}
