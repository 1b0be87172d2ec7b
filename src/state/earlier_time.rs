//! Going back from a time.

use std::time::Duration;

use crate::sys::clock::Stamp;

/// The moment `duration` before `time` on the monotonic clock, but not before boot. The wall time is left as it is, so the result
/// is for comparisons and not for display.
pub(crate) fn subtract_duration(time: Stamp, duration: Duration) -> Stamp {
    let nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
    Stamp {
        mono: time.mono.saturating_sub(nanos),
        ..time
    }
}
