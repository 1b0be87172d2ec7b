//! What the invariants have in common that judge the inspection of a control plane after its join.

use std::marker::PhantomData;
use std::time::Duration;

use super::comparison::Comparison;
use super::{EXTERNAL_ETCD, End, Examples, Rule, Shown, View};
use crate::event::inspection::Probes;
use crate::event::{Entry, Event, Inspection, NotCollected, Work};
use crate::sys::clock::Stamp;

/// A verdict names at most this many flaws.
const MAX_FLAWS: usize = 6;
/// After an outage, API servers and etcd may not answer for this long.
const RECOVERY: Duration = Duration::from_secs(30);

/// One thing that is checked on each control plane that has joined.
pub(super) trait JoinCheck: Send {
    /// What is wrong with the node; nothing if all is well.
    fn flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged>;
}

/// Why a check has found neither flaws nor their absence.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Unjudged {
    /// Something could not be read.
    NotCollected(NotCollected),
    /// The node did not answer. That is its flaw, unless a fault or a busy machine explains it.
    NoAnswer(Vec<String>),
    /// There is nothing to check.
    NotApplicable(&'static str),
}

impl From<&NotCollected> for Unjudged {
    fn from(why: &NotCollected) -> Self {
        Self::NotCollected(why.clone())
    }
}

/// A control plane that has joined.
pub(super) struct InspectedJoin<'a> {
    pub(super) node: &'a str,
    pub(super) inspection: &'a Inspection,
    /// When the inspection ended.
    pub(super) at: Stamp,
    pub(super) view: &'a View<'a>,
}

impl InspectedJoin<'_> {
    /// The node next to the first control plane, as that was when `init` ended.
    pub(super) fn comparison(&self) -> Result<Comparison<'_>, Unjudged> {
        let first = self
            .view
            .first_control_plane
            .as_deref()
            .ok_or(Unjudged::NotApplicable(
                "the first control plane was not inspected",
            ))?;
        let first = first.as_ref().map_err(|why| {
            Unjudged::NotCollected(NotCollected(format!("the first control plane: {why}")))
        })?;
        Ok(Comparison {
            first,
            joined: self.inspection,
        })
    }

    pub(super) fn probes(&self) -> Result<&Probes, Unjudged> {
        self.inspection
            .probes
            .as_ref()
            .ok_or_else(|| Unjudged::NotCollected(NotCollected::because("nothing was tried on it")))
    }

    /// Ends a check that is about the node's own etcd, if it has none.
    pub(super) fn require_member(&self) -> Result<(), Unjudged> {
        if self.view.setup.has_external_etcd {
            Err(Unjudged::NotApplicable(EXTERNAL_ETCD))
        } else {
            Ok(())
        }
    }
}

/// The invariant that a check finds no flaw on any control plane that joins.
pub(super) struct AfterJoin<Check> {
    /// The nodes without flaws.
    flawless: Examples,
    inconclusive: Option<String>,
    not_applicable: Option<String>,
    check: PhantomData<Check>,
}

impl<Check> Default for AfterJoin<Check> {
    fn default() -> Self {
        Self {
            flawless: Examples::default(),
            inconclusive: None,
            not_applicable: None,
            check: PhantomData,
        }
    }
}

impl<Check: JoinCheck> Rule for AfterJoin<Check> {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        let Event::Inspected {
            node,
            after: Work::Join,
            began,
            inspection,
        } = &entry.event
        else {
            return None;
        };
        let result = match inspection {
            Ok(inspection) => Check::flaws(&InspectedJoin {
                node,
                inspection,
                at: entry.at,
                view,
            }),
            Err(why) => Err(why.into()),
        };

        let flaws = match result {
            Ok(flaws) => flaws,
            Err(unjudged) => self.explain(unjudged, node, *began, view)?,
        };
        if flaws.is_empty() {
            self.flawless.push(node.clone(), [entry.seq]);
            return None;
        }
        Some(Shown::new(format!("{node}: {}", list(&flaws)), [entry.seq]).on(node))
    }

    fn end(&self, view: &View) -> End {
        match (&self.inconclusive, &self.not_applicable) {
            (Some(why), _) => End::Inconclusive(why.clone()),
            _ if !self.flawless.is_empty() => End::Held(self.flawless.shown("true of ", ", ")),
            (None, Some(why)) => End::NotApplicable(why.clone()),
            (None, None) if view.joins > 0 && view.has_kubeadm => {
                End::NotApplicable("no control plane was inspected after a join".into())
            }
            (None, None) => view.without_joins(),
        }
    }
}

impl<Check> AfterJoin<Check> {
    /// Records why a node was not judged. Returns its flaws if the node itself is to blame. `began`: when the inspection began.
    fn explain(
        &mut self,
        unjudged: Unjudged,
        node: &str,
        began: Stamp,
        view: &View,
    ) -> Option<Vec<String>> {
        let recovery = u64::try_from(view.extended(RECOVERY).as_nanos()).unwrap_or(u64::MAX);
        let was_interrupted = view.was_interrupted_since(Stamp {
            mono: began.mono.saturating_sub(recovery),
            ..began
        });
        match unjudged {
            Unjudged::NotApplicable(why) => self.not_applicable = Some(why.to_owned()),
            _ if was_interrupted => {
                self.not_applicable = Some(format!(
                    "{node} joined while the workflow disturbed the cluster"
                ))
            }
            Unjudged::NotCollected(why) => self.inconclusive = Some(format!("{node}: {why}")),
            Unjudged::NoAnswer(flaws) => match view.measures.missed(began, view.now) {
                Some(noise) => {
                    self.inconclusive =
                        Some(format!("{node}: {}; but {}", list(&flaws), noise.words))
                }
                None => return Some(flaws),
            },
        }
        None
    }
}

fn list(flaws: &[String]) -> String {
    let named = flaws[..flaws.len().min(MAX_FLAWS)].join("; ");
    match flaws.len().saturating_sub(MAX_FLAWS) {
        0 => named,
        more => format!("{named}; and {more} more"),
    }
}
