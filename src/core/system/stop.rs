//! Stopping has two levels: soft ends ordinary work but lets the clean-up run, hard ends the clean-up too.

use std::sync::{Arc, OnceLock};

use tokio_util::sync::CancellationToken;

/// The two levels of stopping. Clones share them.
#[derive(Clone, Debug)]
pub struct Stop {
    /// Ends ordinary work.
    pub soft: CancellationToken,
    /// Ends the clean-up too; what is left is reported. Implies [`Stop::soft`].
    pub hard: CancellationToken,
    /// A further request to stop, for code that uses [`Stop::hard`] to end only the ordinary work.
    pub after_hard: CancellationToken,
    /// Ends all ordinary work from within a part of it.
    pub abort: Abort,
    /// Cancelled before [`Stop::soft`] if the reason is a timeout or a violated invariant, after which the work may still collect evidence.
    pub has_failed: CancellationToken,
}

/// A soft stop of the whole command because its environment turns out to be unusable. Unlike a failed step, it proves nothing about
/// the cluster.
#[derive(Clone, Debug, Default)]
pub struct Abort {
    soft_stop: CancellationToken,
    reason: Arc<OnceLock<String>>,
}

impl Abort {
    /// Stops the command. The first reason is kept.
    pub fn request(&self, reason: &dyn std::error::Error) {
        self.reason.get_or_init(|| reason.to_string());
        self.soft_stop.cancel();
    }

    /// Why the command was aborted; `None` if it was not.
    pub fn reason(&self) -> Option<&str> {
        self.reason.get().map(String::as_str)
    }
}

impl Default for Stop {
    fn default() -> Self {
        Self::new()
    }
}

impl Stop {
    /// Creates the tokens by which work is stopped. None of them is cancelled yet.
    pub fn new() -> Self {
        // The first Ctrl-C cancels `soft`, which ends ordinary work. The second cancels `hard`, which also ends the clean-up.
        let hard = CancellationToken::new();
        let soft = hard.child_token();
        // kinder tasks with `force: true` go on even after the second Ctrl-C. The third cancels this, which ends them.
        let after_hard = CancellationToken::new();

        // With this, the work itself can cancel `soft` and record a reason.
        let abort = Abort {
            soft_stop: soft.clone(),
            reason: Arc::default(),
        };
        Self {
            soft,
            hard,
            after_hard,
            abort,
            has_failed: CancellationToken::new(),
        }
    }

    /// Ends the ordinary work because it has failed.
    pub fn end_as_failed(&self) {
        self.has_failed.cancel();
        self.soft.cancel();
    }

    /// Returns a stop for one part of the work. It is cancelled whenever `self` is, but its soft stop can also be
    /// requested without affecting `self`.
    #[must_use]
    pub fn child(&self) -> Self {
        Self {
            soft: self.soft.child_token(),
            has_failed: self.has_failed.child_token(),
            ..self.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_does_not_stop_its_parent_and_soft_does_not_imply_hard() {
        let parent = Stop::new();

        parent.child().soft.cancel();
        assert!(!parent.soft.is_cancelled());

        parent.soft.cancel();
        assert!(!parent.hard.is_cancelled());
    }

    #[test]
    fn hard_implies_soft() {
        let parent = Stop::new();
        parent.hard.cancel();
        assert!(parent.soft.is_cancelled() && parent.child().soft.is_cancelled());
    }
}
