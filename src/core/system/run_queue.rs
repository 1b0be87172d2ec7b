//! Measures how many threads compete for this machine's CPUs. A broken cluster waits, so it does not raise that number.

use std::time::Duration;

use procfs::{CurrentSI, KernelStats};
use tokio::time::sleep;

use super::clock::Stamp;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
const SAMPLE_COUNT: u32 = 8;
/// A cluster of three nodes reaches this on 2 CPUs only for moments.
const MAX_RUNNABLE_PER_CPU: u32 = 8;

#[derive(Clone, Copy, Debug)]
pub struct RunQueue {
    pub began: Stamp,
    duration: Duration,
    /// The average number of threads that ran or waited for a CPU.
    pub runnable: u32,
    pub cpus: u32,
}

impl RunQueue {
    /// Takes about two seconds. `None` if `/proc/stat` cannot be read.
    pub async fn measure() -> Option<Self> {
        let began = Stamp::now();
        let cpus = KernelStats::current().ok()?.cpu_time.len();

        let mut total = 0;
        for _ in 0..SAMPLE_COUNT {
            sleep(SAMPLE_INTERVAL).await;
            total += KernelStats::current().ok()?.procs_running?;
        }
        Some(Self {
            began,
            duration: Stamp::now().since(began),
            runnable: total / SAMPLE_COUNT,
            cpus: cpus.try_into().ok()?,
        })
    }

    pub fn shows_starvation(self) -> bool {
        // A virtual machine whose host is overloaded, or one that swaps, has a short queue but late timers.
        let were_timers_late = self.duration > SAMPLE_INTERVAL * SAMPLE_COUNT * 2;
        were_timers_late || self.runnable > self.cpus * MAX_RUNNABLE_PER_CPU
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_queue_for_each_cpu_or_late_timers_are_starvation() {
        for (runnable, cpus, seconds, expected) in [
            (8, 2, 2, false),
            (78, 2, 2, true),
            (78, 64, 2, false),
            (1, 2, 9, true),
        ] {
            let queue = RunQueue {
                began: Stamp::default(),
                duration: Duration::from_secs(seconds),
                runnable,
                cpus,
            };
            assert_eq!(queue.shows_starvation(), expected, "{queue:?}");
        }
    }
}
