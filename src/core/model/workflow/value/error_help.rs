//! Errors in values that come with advice.

/// An error that is displayed as its message, and `help: ` with its advice on the next line. The command line shows both on one line.
pub trait ErrorWithHelp {
    /// What is wrong.
    fn message(&self) -> String;

    /// What to write instead.
    fn help(&self) -> String;
}
