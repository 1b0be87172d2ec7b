//! What the input proves apart from its messages.

pub(crate) mod clues;
pub(crate) mod fact;
pub(crate) mod join_state;
pub(crate) mod member_facts;
pub(crate) mod run_facts;
pub(crate) mod snapshot_facts;
pub(crate) mod stored_facts;
