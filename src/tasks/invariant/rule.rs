//! What an invariant consists of, and the macro for the table of all invariants.

use super::{RuleContext, RuleResult, Violation};
use joinder_model::event::{EventRecord, Harm};

/// The description of an invariant. `docs/reference/invariants.md` and the schema are generated from it.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct InvariantInfo {
    /// The number in its stored name, as in `I2 same-list`. A new invariant gets none.
    pub number: Option<u8>,
    /// What must hold.
    pub requirement: &'static str,
    /// What it is judged by.
    pub evidence: &'static str,
    /// How long it may be violated before that counts.
    pub tolerance: &'static str,
    /// When its verdict is inconclusive.
    pub inconclusive_if: &'static str,
    /// What to do about a violation. Needed if the account also tells how to turn the invariant off.
    pub advice: &'static str,
    /// The harm that a violation shows, done in the last seconds to the nodes that it names. A violation may tell its own instead.
    pub harm: Option<Harm>,
    /// The flags of etcd that decide whether it holds. A violation names those that the user has set.
    pub etcd_flags: &'static [&'static str],
    /// Does a violation stop the workflow's ordinary tasks? Not useful if the task fails anyway.
    pub ends_tasks: bool,
    /// Does its probe ignore what is slow or silent? A busy machine then explains no failure.
    pub only_fails_by_wrong_answer: bool,
    /// Does it compare nodes with each other? An installer may make them differ on purpose, so by default a violation does not stop it.
    pub compares_nodes: bool,
    /// If a node's join fails in a known way and this invariant is violated on that node, is that known too?
    pub excused_by_known_join_failure: bool,
    /// Does it need the samples of every member in order to hold?
    pub needs_all_samples: bool,
    /// Does it say nothing about the members once they have split into two clusters?
    pub needs_one_cluster: bool,
    /// Does it need the inspection of each control plane that kubeadm has set up?
    pub needs_inspection: bool,
    /// Does it need to know of each kubeadm that has run? One that needs inspections does so anyway.
    pub needs_kubeadm_events: bool,
}

impl InvariantInfo {
    /// The values that most invariants use.
    pub(super) const DEFAULTS: Self = Self {
        number: None,
        etcd_flags: &[],
        requirement: "",
        evidence: "",
        tolerance: "none",
        inconclusive_if: "never",
        advice: "look for the reason in the nodes' logs",
        harm: None,
        ends_tasks: true,
        only_fails_by_wrong_answer: false,
        compares_nodes: false,
        excused_by_known_join_failure: false,
        needs_all_samples: false,
        needs_one_cluster: false,
        needs_inspection: false,
        needs_kubeadm_events: false,
    };
}

/// Checks one invariant, event by event, and remembers what it needs. Its memory must be bounded.
pub(super) trait Rule: Send {
    /// Checks the next event of the case. The state in `context` already includes the event. A rule
    /// that has returned a violation gets no more events, unless that turns out to be intended.
    fn check_event(&mut self, record: &EventRecord, context: &RuleContext)
    -> Result<(), Violation>;

    /// Returns the result of the invariant at the end of a case in which no event violated it.
    fn final_result(&self, context: &RuleContext) -> RuleResult;

    /// The violations that wait for the end of the case, each of which may be intended. They take precedence over the final result.
    fn final_violations(&self, _context: &RuleContext) -> Vec<Violation> {
        Vec::new()
    }
}

/// Creates [`Invariant`](super::Invariant) from the table of all invariants. A line has the name in workflows, the variant, and the
/// type that implements [`Rule`]. `INFO` in the file of that type describes the invariant.
macro_rules! invariants {
    ($($name:literal $variant:ident => $file:ident::$rule:ident,)*) => {
        /// An invariant. `docs/reference/invariants.md` describes each.
        #[derive(
            Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord,
            serde::Serialize, serde::Deserialize,
        )]
        pub enum Invariant {
            $(#[serde(rename = $name)] $variant,)*
        }

        impl Invariant {
            /// All of them, in the order of the documentation.
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$variant,)*];

            /// Its name in workflows.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            pub fn info(self) -> &'static $crate::invariant::InvariantInfo {
                match self {
                    $(Self::$variant => &$file::INFO,)*
                }
            }

            fn new_rule(self) -> Box<dyn rule::Rule> {
                match self {
                    $(Self::$variant => Box::new($file::$rule::default()),)*
                }
            }
        }
    };
}
pub(super) use invariants;
