//! Masks secrets in texts and data, by their shape and by the values that this process knows. `SECURITY.md` has the rules.
//!
//! Output that arrives in pieces first goes through `sys::redact`, because one secret may span several pieces.

mod data;
mod known;
mod rules;
mod shape;
mod text;

pub use data::{mask_data, mask_json, remember_from};
pub(super) use known::replace_known;
pub use known::{remember, remember_variable};
pub use rules::MASK;
pub(super) use shape::{
    PEM_BEGIN, PEM_DASHES, PEM_END, is_base64_char, mask_keys_in_line, mask_words,
};
pub use text::mask;
