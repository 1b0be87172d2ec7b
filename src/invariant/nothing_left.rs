//! I13: the clean-up leaves nothing behind. Only the last one of a case counts, because earlier ones may have failed.

use super::{About, End, Rule, Shown, View};
use crate::event::{Entry, Event};

pub(super) const ABOUT: About = About {
    title: "I13 nothing-left",
    wanted: "the clean-up leaves nothing behind",
    evidence: "the last clean-up of the case",
    origin: "its exit code is 101 if nothing else fails",
    ..About::USUAL
};

/// What the last cleanup removed and left.
#[derive(Default)]
pub(super) struct NothingLeft(Option<(usize, Vec<String>, u64)>);

impl Rule for NothingLeft {
    fn apply(&mut self, entry: &Entry, _: &View) -> Option<Shown> {
        if let Event::Cleaned { removed, left } = &entry.event {
            self.0 = Some((removed.len(), left.clone(), entry.seq));
        }
        None
    }

    fn end(&self, _: &View) -> End {
        match &self.0 {
            None => End::NotApplicable("nothing was cleaned up".into()),
            Some((removed, left, seq)) if left.is_empty() => {
                End::Held(Shown::new(format!("{removed} objects removed"), [*seq]))
            }
            Some((_, left, seq)) => End::Broken(Shown::new(left.join("; "), [*seq])),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::NothingLeft;

    #[test]
    fn the_last_cleanup_decides() {
        let left = EventFixture::new(1).cleaned(&["network x: in use"]);
        assert_eq!(
            left.clone().judged(ONE),
            (Verdict::Fail, "network x: in use".into())
        );
        assert_eq!(
            left.cleaned(&[]).judged(ONE).0,
            Verdict::Pass,
            "it was removed after all"
        );
        assert_eq!(
            EventFixture::new(1).judged(ONE).0,
            Verdict::NotApplicable,
            "kept"
        );
    }
}
