//! How workflows are planned: the rules of the language, and the known bugs that are shipped.

mod bugs;
mod language;
