//! The steps that correct a cause, and when a destructive one is safe.

pub(crate) mod clean_up;
pub(crate) mod instruction;
pub(crate) mod member_warning;
pub(crate) mod repair;
pub(crate) mod shell_block;
pub(crate) mod situation;
