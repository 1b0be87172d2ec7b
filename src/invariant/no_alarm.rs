//! No member raises an alarm: no space, or corrupt data.

use super::{About, End, Rule, Shown, View};
use crate::event::upstream::etcd::Alarm;
use crate::event::{Entry, Event};

pub(super) const ABOUT: About = About {
    title: "no-alarm",
    wanted: "no member raises an alarm",
    evidence: "the errors in each member's status: `NOSPACE`, `CORRUPT`",
    inconclusive: "no member reported its status",
    origin: "etcd-io/etcd#13766",
    needs_all_samples: true,
    ..About::USUAL
};

/// Number of statuses without an alarm.
#[derive(Default)]
pub(super) struct NoAlarm {
    looks: u64,
    last: u64,
}

impl Rule for NoAlarm {
    fn apply(&mut self, entry: &Entry, _: &View) -> Option<Shown> {
        let Event::Etcd { node, sample } = &entry.event else {
            return None;
        };
        let status = sample.status.as_ref()?;
        (self.looks, self.last) = (self.looks + 1, entry.seq);
        let alarm = status
            .errors
            .iter()
            .find(|error| Alarm::of(error).is_some())?;
        Some(Shown::new(format!("{node}: {alarm}"), [entry.seq]))
    }

    fn end(&self, view: &View) -> End {
        match self.looks {
            0 => view.without_answers("no member reported its status"),
            looks => End::Held(Shown::new(format!("none in {looks} statuses"), [self.last])),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    #[test]
    fn an_alarm_breaks_it_and_another_error_does_not() {
        let tale = |error: &str| {
            EventFixture::of_three()
                .error(2, error)
                .looks(2, &[1, 2, 3])
                .judged(Invariant::NoAlarm)
        };
        assert_eq!(tale("etcdserver: no leader").0, Verdict::Pass);
        let (verdict, saw) = tale("memberID:2 alarm:NOSPACE ");
        assert_eq!(
            (verdict, saw.as_str()),
            (Verdict::Fail, "cp-2: memberID:2 alarm:NOSPACE ")
        );
        assert_eq!(
            EventFixture::new(1)
                .initialized()
                .judged(Invariant::NoAlarm)
                .0,
            Verdict::Inconclusive
        );
    }
}
