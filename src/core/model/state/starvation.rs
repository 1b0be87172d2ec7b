//! When the machine was so overloaded, or the nodes so throttled, that a timeout says nothing about the cluster.

use std::time::Duration;

use crate::event::{Event, EventRecord, ThrottlingQuota};
use joinder_system::clock::human_duration;
use joinder_system::time_range::TimeRange;

/// The name of the verdict that makes a starved case inconclusive.
pub const STARVATION_CHECK: &str = "machine-load";

#[derive(Clone, Debug, Default)]
pub struct Starvation {
    periods: Vec<TimeRange>,
    max_runnable: u32,
    cpus: u32,
    /// The latest one.
    quota: Option<ThrottlingQuota>,
    /// The part of `periods` that is due to a quota.
    throttled_time: Duration,
}

impl Starvation {
    pub(super) fn apply(&mut self, entry: &EventRecord) {
        let Event::MachineStarved {
            began,
            runnable,
            cpus,
            quota,
        } = &entry.event
        else {
            return;
        };

        let period = TimeRange::new(*began, entry.time);
        self.periods.push(period);
        if quota.is_some() {
            self.quota.clone_from(quota);
            self.throttled_time += period.duration();
        } else {
            self.max_runnable = self.max_runnable.max(*runnable);
            self.cpus = *cpus;
        }
    }

    /// Whether the machine was starved for more than half of this time.
    pub fn is_severe_during(&self, range: TimeRange) -> bool {
        let overlaps = self.periods.iter().map(|period| {
            TimeRange::new(period.start.max(range.start), period.end.min(range.end)).duration()
        });
        overlaps.sum::<Duration>() * 2 > range.duration()
    }

    pub fn duration(&self) -> Duration {
        self.periods.iter().map(|period| period.duration()).sum()
    }

    pub fn has_quota(&self) -> bool {
        self.quota.is_some()
    }

    pub fn describe(&self) -> String {
        let overloaded_time = self.duration().saturating_sub(self.throttled_time);
        let overload = format!(
            "the machine was overloaded for {}, with up to {} runnable threads on {} CPUs",
            human_duration(overloaded_time),
            self.max_runnable,
            self.cpus
        );
        let Some(quota) = &self.quota else {
            return overload;
        };

        let throttling = format!(
            "the nodes were throttled for {} by {}",
            human_duration(self.throttled_time),
            describe_quota(quota)
        );
        if overloaded_time.is_zero() {
            throttling
        } else {
            format!("{throttling}; {overload}")
        }
    }
}

fn describe_quota(quota: &ThrottlingQuota) -> String {
    match quota {
        ThrottlingQuota::Visible { cgroup, millicpus } => {
            let decimal = format!("{}.{:03}", millicpus / 1_000, millicpus % 1_000);
            let cpus = decimal.trim_end_matches('0').trim_end_matches('.');
            let unit = if cpus == "1" { "CPU" } else { "CPUs" };
            format!("the quota of {cpus} {unit} on {cgroup}")
        }
        ThrottlingQuota::Hidden => "a CPU quota outside joinder's container".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use joinder_system::clock::Stamp;
    use serde_json::{Value, json};

    use super::*;

    /// Each period lasts 20 seconds.
    fn describe(quotas: &[Value]) -> String {
        let mut starvation = Starvation::default();
        let mut began = Stamp::default();
        for quota in quotas {
            let mut event =
                json!({"type": "machine-starved", "began": began, "runnable": 40, "cpus": 2});
            if !quota.is_null() {
                event["quota"] = quota.clone();
            }
            began = began.after(Duration::from_secs(20));
            starvation.apply(&EventRecord {
                seq: 0,
                time: began,
                event: serde_json::from_value(event).unwrap(),
            });
        }
        starvation.describe()
    }

    #[test]
    fn the_description_names_the_quota() {
        let visible = |millicpus| json!({"visible": {"cgroup": "/docker", "millicpus": millicpus}});

        for (quotas, expected) in [
            (
                vec![Value::Null],
                "the machine was overloaded for 20.0s, with up to 40 runnable threads on 2 CPUs",
            ),
            (
                vec![visible(250), visible(250)],
                "the nodes were throttled for 40.0s by the quota of 0.25 CPUs on /docker",
            ),
            (
                vec![visible(10_000), Value::Null],
                "20.0s by the quota of 10 CPUs on /docker; the machine was overloaded for 20.0s,",
            ),
            (
                vec![json!("hidden")],
                "by a CPU quota outside joinder's container",
            ),
        ] {
            assert!(
                describe(&quotas).contains(expected),
                "{}",
                describe(&quotas)
            );
        }
    }
}
