//! I11: each task ends by itself within its limit, except tasks whose failure is ignored or known.

use super::{About, End, Rule, Shown, View};
use crate::event::{Entry, Event, Outcome};
use crate::sys::clock::human;

pub(super) const ABOUT: About = About {
    title: "I11 limits",
    wanted: "every task ends by itself within its `timeout`",
    evidence: "how the tasks ended, except those whose failure is ignored or known",
    origin: "k3s-io/k3s#12794",
    ends_tasks: false,
    ..About::USUAL
};

/// How many tasks ended.
#[derive(Default)]
pub(super) struct Limits {
    ended: u64,
    last: u64,
}

impl Rule for Limits {
    fn apply(&mut self, entry: &Entry, _: &View) -> Option<Shown> {
        let Event::TaskFinished {
            name,
            outcome,
            counts,
            ..
        } = &entry.event
        else {
            return None;
        };
        match outcome {
            Outcome::TimedOut { limit } if *counts => Some(Shown::new(
                format!("task {name:?} was ended at its limit of {}", human(*limit)),
                [entry.seq],
            )),
            Outcome::Skipped { .. } => None,
            _ => {
                (self.ended, self.last) = (self.ended + 1, entry.seq);
                None
            }
        }
    }

    fn end(&self, _: &View) -> End {
        match self.ended {
            0 => End::NotApplicable("no task ended".into()),
            ended => End::Held(Shown::new(
                format!("{ended} tasks ended, none that counts at its limit"),
                [self.last],
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::fixture::EventFixture;
    use crate::event::{Outcome, Verdict};
    use crate::invariant::Invariant;

    #[test]
    fn a_task_that_had_to_be_ended_breaks_it_unless_that_is_ignored() {
        let late = || Outcome::TimedOut {
            limit: Duration::from_mins(5),
        };
        let judged = |outcome, counts| {
            EventFixture::new(1)
                .task("join", outcome, counts)
                .judged(Invariant::Limits)
        };
        assert_eq!(
            judged(late(), true),
            (
                Verdict::Fail,
                "task \"join\" was ended at its limit of 5m".into()
            )
        );
        assert_eq!(judged(late(), false).0, Verdict::Pass);
        assert_eq!(
            judged(Outcome::Failed { reason: "x".into() }, true).0,
            Verdict::Pass
        );
        assert_eq!(
            EventFixture::new(1).judged(Invariant::Limits).0,
            Verdict::NotApplicable
        );
    }
}
