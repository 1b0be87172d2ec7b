//! Helpers to check one expectation before the run.

use crate::cluster::{Empty, Topology, look_up};
use crate::fault::Fault;
use crate::step::Join;
use crate::workflow::{Comparable, Compare, Findings, Load, Path, Pick, Selector};

/// What a task does, as far as expectations depend on it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum StepKind<'a> {
    Join(&'a Join),
    Scale,
    Member,
    Group,
    /// The task has only expectations.
    None,
    Other,
}

/// The expectation's place in the file, and its task.
pub(crate) struct Check<'a, 'f> {
    /// What the task does.
    pub(crate) step: StepKind<'a>,
    /// Faults of the task.
    pub(crate) faults: &'a [Fault],
    /// Faults from earlier tasks that are still active.
    pub(crate) standing: &'a [Fault],
    pub(crate) nodes: &'a Topology,
    pub(crate) load: &'a Load,
    pub(crate) path: Path,
    pub(crate) findings: &'a mut Findings<'f>,
}

impl<'f> Check<'_, 'f> {
    /// One of its keys.
    pub(crate) fn key(&mut self, key: &'static str) -> Check<'_, 'f> {
        self.at(self.path.key(key))
    }

    /// An item of its list.
    pub(crate) fn index(&mut self, index: usize) -> Check<'_, 'f> {
        self.at(self.path.index(index))
    }

    fn at(&mut self, path: Path) -> Check<'_, 'f> {
        Check {
            path,
            findings: self.findings,
            ..*self
        }
    }

    /// Reports a mistake.
    pub(crate) fn wrong(&mut self, what: impl Into<String>) {
        self.findings.wrong(&self.path, what);
    }

    /// Reports a mistake, and how to fix it.
    pub(crate) fn wrong_with(&mut self, what: impl Into<String>, help: impl Into<String>) {
        self.findings.wrong_with(&self.path, what, help);
    }

    /// Reports bounds that no value can meet.
    pub(crate) fn bounds<T: Comparable>(&mut self, key: &'static str, bounds: Option<Compare<T>>) {
        if let Some(why) = bounds.and_then(|bounds| bounds.wrong()) {
            self.key(key).wrong(why);
        }
    }

    /// Reports a mistake if the load of joinder's own clients is disabled.
    pub(crate) fn needs_load(&mut self) {
        if self.load.off {
            self.wrong_with(
                "this is judged by the requests of joinder's test clients, but `load` is `off`",
                "remove `off` from `load`",
            );
        }
    }

    /// Does this select exactly one node? Reports a mistake otherwise.
    pub(crate) fn one_node(&mut self, pick: &Pick) -> bool {
        let meant = look_up(
            &Selector(vec![pick.clone()]),
            self.nodes,
            Empty::Never,
            &self.path,
            self.findings,
        );
        if meant.unknown || meant.nodes.len() > 1 {
            self.wrong_with(
                format!("`{pick}` does not select exactly one node"),
                format!("nodes: {}", self.nodes.words()),
            );
        }
        meant.nodes.len() == 1
    }

    /// Does this select only workers?
    pub(crate) fn only_workers(&self, selector: &Selector) -> bool {
        let meant = self.nodes.selected(selector);
        !meant.nodes.is_empty() && meant.workers() == meant.nodes.len()
    }
}
