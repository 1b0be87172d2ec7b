//! Resource usage of this process.

use std::fs::read_to_string;
use std::time::Duration;

use super::clock::human;
use super::proc;

/// Ticks of `/proc/self/stat`: Linux fixes `USER_HZ` at 100.
const TICK: Duration = Duration::from_millis(10);

/// Usage since the process started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cost {
    /// CPU time.
    pub cpu: Duration,
    /// Peak resident memory in bytes.
    pub memory: u64,
}

impl Cost {
    /// What joinder's own process has used so far; `None` without `/proc`.
    pub fn of_joinder() -> Option<Self> {
        Self::read(
            &read_to_string("/proc/self/stat").ok()?,
            &read_to_string("/proc/self/status").ok()?,
        )
    }

    fn read(stat: &str, status: &str) -> Option<Self> {
        let ticks = proc::stat::<u32>(stat, 11)? + proc::stat::<u32>(stat, 12)?;
        let memory = proc::number(status, "VmHWM:")? << 10;
        Some(Self {
            cpu: TICK * ticks,
            memory,
        })
    }

    /// The usage in words, relative to the elapsed time.
    pub fn over(self, took: Duration) -> String {
        let share = 100.0 * self.cpu.as_secs_f64() / took.as_secs_f64().max(f64::MIN_POSITIVE);
        format!(
            "{} of CPU time, {share:.1} % of a core, and at most {} MiB of memory",
            human(self.cpu),
            self.memory >> 20
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_files_are_read_and_shown() {
        let stat = "7 (a) b) S 1 7 7 0 -1 4194560 8379 0 5 0 45 25 0 0 20 0 10 0 1595388 1 1";
        let cost = Cost::read(stat, "Name:\ta\nVmHWM:\t   31744 kB\n").expect("read");
        assert_eq!(
            cost,
            Cost {
                cpu: Duration::from_millis(700),
                memory: 31 << 20
            }
        );
        let shown = cost.over(Duration::from_secs(35));
        assert_eq!(
            shown,
            "700ms of CPU time, 2.0 % of a core, and at most 31 MiB of memory"
        );
        assert_eq!(Cost::read("", ""), None);
    }

    #[test]
    fn this_process_has_used_something() {
        assert!(Cost::of_joinder().is_some_and(|cost| cost.memory > 1 << 20));
    }
}
