//! What an invariant consists of, and the macro for the table of all invariants.

use super::{RuleContext, RuleResult, Violation};
use joinder_model::event::EventRecord;

/// The description of an invariant. `docs/reference/invariants.md` and the schema are generated from it.
#[derive(Debug)]
pub struct InvariantInfo {
    /// The number in its stored name, as in `I2 same-list`. A new invariant gets none.
    pub number: Option<u8>,
    /// What must hold.
    pub requirement: &'static str,
    /// What must hold in a cluster that commands create, if that is less.
    pub requirement_if_watched: Option<&'static str>,
    /// What it is judged by.
    pub evidence: &'static str,
    /// How long it may be violated before that counts.
    pub tolerance: &'static str,
    /// When its verdict is inconclusive.
    pub inconclusive_if: &'static str,
    /// What to do about a violation. Needed if the account also tells how to turn the invariant off.
    pub advice: &'static str,
    /// The flags of etcd that decide whether it holds. A violation names those that the user has set.
    pub etcd_flags: &'static [&'static str],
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
        requirement_if_watched: None,
    };
}

/// Checks one invariant, event by event, and remembers what it needs. Its memory must be bounded.
pub(super) trait Rule: Send {
    /// Checks the next event of the case, and reports a violation as soon as it shows. The state in `context` already includes the
    /// event. A rule gets no more events once a violation is certain to count.
    fn check_event(&mut self, record: &EventRecord, context: &RuleContext)
    -> Result<(), Violation>;

    /// What it has seen by the end of the case, apart from the violations that it has reported.
    fn final_result(&self, context: &RuleContext) -> RuleResult;

    /// Whether later events have shown that a violation that is still open was none.
    fn withdraws(&self, _violation: &Violation, _context: &RuleContext) -> bool {
        false
    }
}

/// Creates [`Invariant`](super::Invariant) from the table of all invariants. A line has the name in workflows, the variant, and the
/// type that implements [`Rule`]. The file of that type has `INFO` and `POLICY`.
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

            pub fn policy(self) -> &'static $crate::invariant::Policy {
                match self {
                    $(Self::$variant => &$file::POLICY,)*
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
