//! What `joinder qualify` makes of ledgers: which rounds count, which test runs next, and the page.

mod candidate;
mod comparison;
mod differences;

pub use candidate::{Candidate, Side};
pub use comparison::{Comparison, Finding, Test};
