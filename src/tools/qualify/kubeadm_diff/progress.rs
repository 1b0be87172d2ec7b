//! Says now and then how many scenarios have run, and how long the others will take.

use std::cell::Cell;
use std::fmt::Write as _;
use std::time::Duration;

use tokio::time::Instant;

const REPORT_INTERVAL: Duration = Duration::from_secs(30);
/// The first scenarios of each container start its servers, and say little about the others.
const SLOW_START_PERCENT: u32 = 5;

/// Counts the scenarios of both builds.
pub(super) struct Progress<'a> {
    show_message: &'a dyn Fn(&str),
    last_report: Cell<Instant>,
    /// The time and the count of the first report after the slow start.
    baseline: Cell<Option<(Instant, u32)>>,
    total: Cell<u32>,
    finished: Cell<u32>,
}

impl<'a> Progress<'a> {
    pub(super) fn start(show_message: &'a dyn Fn(&str)) -> Self {
        Self {
            show_message,
            last_report: Cell::new(Instant::now()),
            baseline: Cell::new(None),
            total: Cell::new(0),
            finished: Cell::new(0),
        }
    }

    pub(super) fn expect_scenarios(&self, count: usize) {
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        self.total.update(|total| total.saturating_add(count));
    }

    pub(super) fn finish_scenario(&self) {
        self.finished.update(|count| count + 1);
        if self.last_report.get().elapsed() < REPORT_INTERVAL {
            return;
        }
        self.last_report.set(Instant::now());

        let (finished, total) = (self.finished.get(), self.total.get());
        let mut message = format!("  {finished} of {total} scenarios");
        if let Some((since, finished_before)) = self.baseline.get() {
            let time_of_one = since.elapsed() / (finished - finished_before);
            let time_left = time_of_one * total.saturating_sub(finished);
            let _ = write!(
                message,
                ", about {} min left",
                time_left.as_secs().div_ceil(60)
            );
        } else if finished * 100 >= total * SLOW_START_PERCENT {
            self.baseline.set(Some((Instant::now(), finished)));
        }
        (self.show_message)(&message);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn it_reports_the_time_left_twice_a_minute() {
        let messages = RefCell::new(Vec::new());
        let record = |message: &str| messages.borrow_mut().push(message.trim().to_owned());
        let progress = Progress::start(&record);
        progress.expect_scenarios(100);
        progress.expect_scenarios(100);

        for _ in 0..70 {
            tokio::time::advance(Duration::from_secs(1)).await;
            progress.finish_scenario();
        }

        assert_eq!(
            *messages.borrow(),
            [
                "30 of 200 scenarios",
                "60 of 200 scenarios, about 3 min left"
            ]
        );
    }
}
