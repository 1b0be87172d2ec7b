//! Verdicts about times on a busy machine, which makes things slower, but never faster.

use std::time::Duration;

use crate::event::Verdict;
use crate::state::{ClusterState, Noise};
use crate::workflow::{Compare, Span};

/// Judges a time between `least` and `most`; `--patience` extends the upper bound. If the machine was `busy`, a time within the bounds still passes, and one below them still
/// fails, but one above them is inconclusive, because the machine may have caused it.
pub(super) fn bound(
    record: &ClusterState,
    bounds: &Compare<Span>,
    (least, most): (Duration, Duration),
    busy: bool,
) -> Verdict {
    let (min, max) = (
        bounds.equals.or(bounds.min),
        bounds
            .equals
            .or(bounds.max)
            .map(|max| record.extended(max.0)),
    );
    let too_short = min.is_some_and(|min| most < min.0);
    let too_long = max.is_some_and(|max| least > max) && !busy;
    let long_enough = min.is_none_or(|min| least >= min.0 && !busy);
    let short_enough = max.is_none_or(|max| most <= max);
    Verdict::of(too_short || too_long, long_enough && short_enough)
}

/// Adds the noise to the observed result.
pub(super) fn mention(saw: String, verdict: Verdict, noise: Option<&Noise>) -> String {
    match (noise, verdict) {
        (None, _) => saw,
        (Some(noise), Verdict::Inconclusive) => format!("{saw}; but {}", noise.words),
        (Some(noise), _) => format!("{saw}; the verdict holds although {}", noise.words),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_machine_takes_no_verdict_from_what_is_short() {
        let span = |s| Some(Span(Duration::from_secs(s)));
        let at_most = |s| Compare {
            equals: None,
            min: None,
            max: span(s),
        };
        let at_least = |s| Compare {
            equals: None,
            min: span(s),
            max: None,
        };
        let just = |s| Compare {
            equals: span(s),
            min: None,
            max: None,
        };
        // between two and three seconds
        let judged = |bounds: Compare<Span>, busy| {
            bound(
                &ClusterState::default(),
                &bounds,
                (Duration::from_secs(2), Duration::from_secs(3)),
                busy,
            )
        };
        for (bounds, quiet, busy) in [
            (at_most(3), Verdict::Pass, Verdict::Pass),
            (at_most(2), Verdict::Inconclusive, Verdict::Inconclusive),
            (at_most(1), Verdict::Fail, Verdict::Inconclusive),
            (at_least(2), Verdict::Pass, Verdict::Inconclusive),
            (at_least(3), Verdict::Inconclusive, Verdict::Inconclusive),
            (at_least(4), Verdict::Fail, Verdict::Fail),
            (just(1), Verdict::Fail, Verdict::Inconclusive),
            (just(2), Verdict::Inconclusive, Verdict::Inconclusive),
            (just(4), Verdict::Fail, Verdict::Fail),
        ] {
            assert_eq!(
                (judged(bounds, false), judged(bounds, true)),
                (quiet, busy),
                "{bounds}"
            );
        }
    }

    #[test]
    fn patience_extends_only_the_upper_bound() {
        let mut slow = ClusterState::default();
        slow.patience = 5;
        let took = (Duration::from_secs(4), Duration::from_secs(4));
        let (one, five) = (
            Some(Span(Duration::from_secs(1))),
            Some(Span(Duration::from_secs(5))),
        );
        assert_eq!(
            bound(
                &slow,
                &Compare {
                    equals: None,
                    min: None,
                    max: one
                },
                took,
                false
            ),
            Verdict::Pass
        );
        assert_eq!(
            bound(
                &slow,
                &Compare {
                    equals: None,
                    min: five,
                    max: None
                },
                took,
                false
            ),
            Verdict::Fail
        );
    }
}
