//! The parts of an invariant, and the macro for the table of all invariants.

use std::ops::Deref;
use std::time::Duration;

use crate::event::upstream::etcd::MAX_LEARNERS;
use crate::event::{Entry, EtcdSample, Event, Member, MemberId, Work};
use crate::state::ClusterState;

/// The description of an invariant. `docs/reference/invariants.md` and the schema are generated from it.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct About {
    /// Its name in verdicts: its number, if it has one, and its name in files.
    pub title: &'static str,
    /// What must hold.
    pub wanted: &'static str,
    /// What it is judged by.
    pub evidence: &'static str,
    /// How long it may be violated before that counts.
    pub tolerance: &'static str,
    /// When its verdict is inconclusive.
    pub inconclusive: &'static str,
    /// The issues or rules behind it.
    pub origin: &'static str,
    /// Does a violation stop the workflow's ordinary tasks? Not useful if the task fails anyway.
    pub ends_tasks: bool,
    /// If a node's join fails in a known way and this invariant is violated on that node, is that known too?
    pub known_with_join: bool,
    /// Does it need the samples of every member in order to hold?
    pub needs_all_samples: bool,
    /// Does it need the inspection of each control plane that kubeadm has set up?
    pub needs_inspection: bool,
}

impl About {
    /// The values that most invariants use.
    pub(super) const USUAL: Self = Self {
        title: "",
        wanted: "",
        evidence: "",
        tolerance: "none",
        inconclusive: "never",
        origin: "",
        ends_tasks: true,
        known_with_join: false,
        needs_all_samples: false,
        needs_inspection: false,
    };
}

/// What was seen, and the events that show it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Shown {
    pub(super) saw: String,
    pub(super) evidence: Vec<u64>,
    /// The node that a violation is about.
    pub(super) node: Option<String>,
}

impl Shown {
    pub(super) fn new(saw: impl Into<String>, evidence: impl Into<Vec<u64>>) -> Self {
        Self {
            saw: saw.into(),
            evidence: evidence.into(),
            node: None,
        }
    }

    /// The same, about this node.
    pub(super) fn on(self, node: &str) -> Self {
        Self {
            node: Some(node.to_owned()),
            ..self
        }
    }
}

/// The first few things that were seen, their events, and how many more there were.
#[derive(Clone, Default)]
pub(super) struct Examples {
    first: Vec<String>,
    more: usize,
    evidence: Vec<u64>,
}

impl Examples {
    pub(super) fn push(&mut self, saw: String, evidence: impl IntoIterator<Item = u64>) {
        if self.first.len() < 12 {
            self.first.push(saw);
            self.evidence.extend(evidence);
        } else {
            self.more += 1;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.first.is_empty()
    }

    pub(super) fn shown(&self, title: &str, between: &str) -> Shown {
        let more = if self.more > 0 {
            format!("{between}and {} more", self.more)
        } else {
            String::new()
        };
        Shown::new(
            format!("{title}{}{more}", self.first.join(between)),
            self.evidence.clone(),
        )
    }
}

/// The result of an invariant that no event violated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// It held.
    Held(Shown),
    /// Violated, as the end of the run shows.
    Broken(Shown),
    /// joinder tried to collect its evidence, and failed.
    Inconclusive(String),
    /// There was nothing to judge, or the workflow does not collect the evidence.
    NotApplicable(String),
}

/// What the invariants need to know about a case, in addition to its events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CaseSetup {
    /// etcd's `--max-learners`.
    pub max_learners: usize,
    /// Whether joinder's own clients run.
    pub has_load: bool,
    /// Whether etcd runs outside of the control planes, where joinder does not sample it.
    pub has_external_etcd: bool,
    /// Whether kubeadm is to add members as learners. Up to 1.31, a feature gate turns that off.
    pub adds_learners: bool,
}

impl Default for CaseSetup {
    fn default() -> Self {
        Self {
            max_learners: MAX_LEARNERS,
            has_load: true,
            has_external_etcd: false,
            adds_learners: true,
        }
    }
}

/// After `init`, samples and calls of clients have come within this time, even on a busy machine.
const FIRST_EVIDENCE: Duration = Duration::from_secs(3);

/// The input of the invariants.
pub(super) struct View<'a> {
    pub(super) cluster: &'a ClusterState,
    pub(super) setup: CaseSetup,
}

impl Deref for View<'_> {
    type Target = ClusterState;

    fn deref(&self) -> &ClusterState {
        self.cluster
    }
}

impl View<'_> {
    /// The result if etcd has not given what the invariant needs: inconclusive for this reason, unless etcd was never expected to answer.
    pub(super) fn without_answers(&self, why: &str) -> End {
        match self.watched_for() {
            _ if self.setup.has_external_etcd => End::NotApplicable(EXTERNAL_ETCD.into()),
            None => End::NotApplicable("no cluster was initialized".into()),
            Some(time) if time < self.extended(FIRST_EVIDENCE) => {
                End::NotApplicable("the case ended right after init".into())
            }
            Some(_) => End::Inconclusive(why.into()),
        }
    }

    /// The result if no join has given the invariant anything to judge.
    pub(super) fn without_joins(&self) -> End {
        End::NotApplicable(match (self.has_kubeadm, self.joins) {
            (false, _) => "no kubeadm runs here".into(),
            (true, 0) => "nobody joined".into(),
            _ if self.setup.has_external_etcd => EXTERNAL_ETCD.into(),
            _ => "no control plane joined".into(),
        })
    }

    /// The node whose join has just succeeded, if it was to add a member to etcd.
    pub(super) fn joined_with_member<'e>(&self, event: &'e Event) -> Option<&'e str> {
        let Event::Worked {
            work: Work::Join,
            on,
            ..
        } = event
        else {
            return None;
        };
        (!self.setup.has_external_etcd && self.nodes.get(on)?.has_member).then_some(on)
    }
}

/// Why invariants about etcd's members do not apply.
pub(super) const EXTERNAL_ETCD: &str = "etcd is external";
/// Why invariants about several voters do not apply.
pub(super) const ONE_VOTER: &str = "there was one voter all the time";

/// The members as text.
pub(super) fn names(list: &[Member]) -> String {
    let one = |member: &Member| {
        if member.learner {
            format!("{} (learner)", member.label())
        } else {
            member.label()
        }
    };
    list.iter().map(one).collect::<Vec<_>>().join(", ")
}

/// The term and the leader that a member reports.
pub(super) fn leader(sample: &EtcdSample) -> Option<(u64, MemberId)> {
    let status = sample
        .status
        .as_ref()
        .filter(|status| status.leader != MemberId(0))?;
    Some((status.term, status.leader))
}

/// The state machine of one invariant. Its memory must be bounded.
pub(super) trait Rule: Send {
    /// Applies an event that `view` already includes. Returns evidence if the invariant is violated; that ends it.
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown>;

    /// The result after all events.
    fn end(&self, view: &View) -> End;
}

/// Creates [`Invariant`](super::Invariant) from the table of all invariants: `FILE::TYPE` is a state machine, and `FILE::ABOUT` describes
/// it.
macro_rules! invariants {
    ($($file:ident::$rule:ident,)*) => {
        /// An invariant. `docs/reference/invariants.md` describes each.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
        #[serde(rename_all = "kebab-case")]
        #[allow(missing_docs, reason = "each file says what its invariant is")]
        pub enum Invariant { $($rule,)* }

        impl Invariant {
            /// All of them, in the order of the documentation.
            pub const ALL: [Self; [$(stringify!($rule)),*].len()] = [$(Self::$rule,)*];

            /// Its description.
            pub fn about(self) -> &'static $crate::invariant::About {
                match self { $(Self::$rule => &$file::ABOUT,)* }
            }

            fn rule(self) -> Box<dyn rule::Rule> {
                match self { $(Self::$rule => Box::new($file::$rule::default()),)* }
            }
        }
    };
}
pub(super) use invariants;
