//! Text for people: colours, widths, and quoting for Markdown.

mod account;
pub mod markdown;
pub mod style;

pub use account::{Account, AccountEvent, AccountLine};
pub use style::make_printable;
