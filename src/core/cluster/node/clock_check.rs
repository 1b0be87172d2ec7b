//! Checks that a node has the host's monotonic clock, because times of both are subtracted.
//!
//! Containers share the host's monotonic clock, so times taken in a node and on the host can be subtracted. Each agent's
//! greeting proves it; otherwise the command is aborted (`Stop::abort`).

use std::time::Duration;

use thiserror::Error;

use joinder_system::clock::{Stamp, human_duration};

/// The processors of one machine may disagree slightly about the time.
const TOLERANCE: Duration = Duration::from_millis(10);

/// A node has another monotonic clock than this process.
#[derive(Clone, Debug, Error)]
#[error(
    "the container engine has another clock than joinder: that of {node} differs by {}, so every measured time would be wrong\n\
     hint: the engine runs on another machine or in a virtual machine, as with Docker Desktop or a forwarded socket. \
     Run joinder on the engine's machine, or in its container image (docs/install.md#as-a-container)",
    human_duration(*offset)
)]
pub struct ClockMismatch {
    node: String,
    /// The clocks differ by at least this much.
    offset: Duration,
}

/// Checks that a node has the host's monotonic clock: `node_time`, which its agent read while it handled a request, must lie between the
/// host's times at which the request was `sent` and the reply was `received`.
///
/// A busy machine only moves those two apart, so it never causes a mismatch.
pub(super) fn check_clock(
    node: &str,
    sent: Stamp,
    node_time: Stamp,
    received: Stamp,
) -> Result<(), ClockMismatch> {
    // `a.since(b)` is `a - b`, or zero if that would be negative.
    let behind_by = sent.since(node_time);
    let ahead_by = node_time.since(received);

    let offset = behind_by.max(ahead_by);
    if offset > TOLERANCE {
        return Err(ClockMismatch {
            node: node.to_owned(),
            offset,
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time_at(millis: u64) -> Stamp {
        Stamp::default().after(Duration::from_millis(millis))
    }

    #[test]
    fn only_a_time_outside_of_the_call_is_a_mismatch() {
        let sent = time_at(1_000);
        let received = time_at(91_000);

        for (node_time, offset) in [
            (1_000, None),
            (45_000, None),
            (91_005, None),
            (900, Some(100)),
            (91_100, Some(100)),
        ] {
            let mismatch = check_clock("a", sent, time_at(node_time), received).err();
            assert_eq!(
                mismatch.map(|mismatch| mismatch.offset.as_millis()),
                offset,
                "{node_time}"
            );
        }
    }
}
