//! Exit codes, as documented in `docs/reference/exit-codes.md`.

use std::error::Error;
use std::io;
use std::process::ExitCode;

use crate::agent::AgentError;
use crate::cluster::node::NodeError;
use crate::cluster::{CreateError, ForkError, InventoryError, KubeconfigError, SelectError};
use crate::engine::RuntimeError;
use crate::image::ImageError;
use crate::record::RebuildError;
use crate::runner::CaseResult;
use crate::sys::signal::Caught;
use crate::sys::wait::WaitError;

/// The result of a command. The order of the variants is the order of precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Stopped by a signal, after cleanup.
    Signal(Caught),
    /// An unexpected error in joinder; when called as kinder, any failure.
    Unexpected,
    /// The command line is wrong.
    BadCommandLine,
    /// A workflow or cluster file is wrong.
    BadFile,
    /// No engine, no image, or missing permissions.
    BadEnvironment,
    /// An expectation, invariant or task failed.
    Failed,
    /// Something could not be observed.
    Inconclusive,
    /// All passed, but something could not be cleaned up.
    Left,
    /// All passed.
    Passed,
    /// The exit code of a command that ran in a node.
    Remote(u8),
}

/// Why a command could not do its work: its exit code, and the message.
#[derive(Debug)]
pub(super) struct Failure(pub(super) Exit, pub(super) String);

/// The result of a command.
pub(super) type Ended = Result<Exit, Failure>;

impl<E: Into<anyhow::Error>> From<E> for Failure {
    fn from(error: E) -> Self {
        let error = error.into();
        classify(&error).because(error)
    }
}

/// The machine, the engine or the cluster is not as the command needs it. For cases without an error type of their own.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct EnvironmentError(pub(super) String);

/// The command line asks for something that cannot be done.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct UsageError(pub(super) String);

/// Standard output or standard error cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot pass on the command's output")]
pub(super) struct OutputError(#[source] pub(super) io::Error);

/// The exit code of an error, by its type and those of its causes. An error that is not classified here is unexpected.
fn classify(error: &anyhow::Error) -> Exit {
    if error.is::<UsageError>() {
        Exit::BadCommandLine
    } else if error.is::<OutputError>() {
        Exit::Unexpected
    } else if error.is::<EnvironmentError>() || error.chain().any(is_from_environment) {
        Exit::BadEnvironment
    } else {
        Exit::Unexpected
    }
}

/// Whether the operating system, the engine, an image, a cluster or a stored run has caused the error.
fn is_from_environment(error: &(dyn Error + 'static)) -> bool {
    let is_from_system = error.is::<io::Error>()
        || error.is::<nix::Error>()
        || error.is::<WaitError>()
        || error.is::<RebuildError>();
    let is_from_engine = error.is::<RuntimeError>() || error.is::<ImageError>();
    let is_from_node =
        error.is::<NodeError>() || error.is::<AgentError>() || error.is::<SelectError>();
    let is_from_cluster = error.is::<InventoryError>()
        || error.is::<CreateError>()
        || error.is::<ForkError>()
        || error.is::<KubeconfigError>();

    is_from_system || is_from_engine || is_from_node || is_from_cluster
}

impl Exit {
    /// With an error and its causes as the message.
    pub(super) fn because(self, error: impl Into<anyhow::Error>) -> Failure {
        let error = error.into();
        let mut text = format!("error: {error}");
        for cause in error.chain().skip(1).map(ToString::to_string) {
            if !text.contains(&cause) {
                text = format!("{text}\n  caused by: {cause}");
            }
        }
        Failure(self, text)
    }

    /// The exit code of a run: the first that applies.
    pub fn of(result: &CaseResult, caught: Option<Caught>) -> Self {
        match caught {
            Some(caught) => Self::Signal(caught),
            None if result.failed.is_some() => Self::Failed,
            None if result.inconclusive => Self::Inconclusive,
            None if result.left => Self::Left,
            None => Self::Passed,
        }
    }

    /// As kinder's users expect: any failure is 1.
    #[must_use]
    pub fn as_kinder(self) -> Self {
        if self.code() == 0 {
            Self::Passed
        } else {
            Self::Unexpected
        }
    }

    /// The number.
    pub fn code(self) -> u8 {
        match self {
            Self::Signal(Caught::Interrupt) => 130,
            Self::Signal(Caught::Terminate) => 143,
            Self::Unexpected => 1,
            Self::BadCommandLine => 2,
            Self::BadFile => 3,
            Self::BadEnvironment => 4,
            Self::Failed => 100,
            Self::Inconclusive => 102,
            Self::Left => 101,
            Self::Passed => 0,
            Self::Remote(code) => code,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All except [`Exit::Remote`], in order.
    const ALL: [Exit; 10] = [
        Exit::Signal(Caught::Interrupt),
        Exit::Signal(Caught::Terminate),
        Exit::Unexpected,
        Exit::BadCommandLine,
        Exit::BadFile,
        Exit::BadEnvironment,
        Exit::Failed,
        Exit::Inconclusive,
        Exit::Left,
        Exit::Passed,
    ];

    #[test]
    fn the_page_lists_just_the_codes_that_there_are_in_their_order() {
        let page = std::fs::read_to_string(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/docs/reference/exit-codes.md"
        ))
        .expect("there");
        let listed: Vec<u8> = page
            .lines()
            .filter_map(|line| line.strip_prefix("| ")?.split(' ').next()?.parse().ok())
            .collect();
        assert_eq!(listed, ALL.map(Exit::code));
        assert_eq!(Exit::Remote(7).code(), 7);
    }

    #[test]
    fn the_first_that_applies_from_the_top_decides() {
        let result = |failed: bool, inconclusive, left| CaseResult {
            failed: failed.then(|| "join".to_owned()),
            inconclusive,
            left,
            stopped: false,
        };
        for (result, caught, code) in [
            (result(false, false, false), None, 0),
            (result(false, false, true), None, 101),
            (result(false, true, true), None, 102),
            (result(true, true, true), None, 100),
            (result(true, false, true), Some(Caught::Interrupt), 130),
            (result(false, false, false), Some(Caught::Terminate), 143),
        ] {
            assert_eq!(
                Exit::of(&result, caught).code(),
                code,
                "{result:?} {caught:?}"
            );
        }
    }

    #[test]
    fn only_a_classified_error_blames_the_user_or_the_environment() {
        let denied = || io::Error::from(io::ErrorKind::PermissionDenied);
        let not_json = serde_json::from_str::<u8>("x").expect_err("it is no number");

        let cases: [(anyhow::Error, u8); 8] = [
            (anyhow::anyhow!("nobody has thought of this"), 1),
            (anyhow::Error::new(not_json).context("cannot convert it"), 1),
            (OutputError(denied()).into(), 1),
            (UsageError("two nodes".into()).into(), 2),
            (
                anyhow::Error::new(denied()).context(UsageError("no terminal".into())),
                2,
            ),
            (
                anyhow::Error::new(denied()).context("cannot create the folder"),
                4,
            ),
            (
                InventoryError::NoSuch {
                    name: "a".into(),
                    others: Vec::new(),
                }
                .into(),
                4,
            ),
            (
                anyhow::anyhow!("no map")
                    .context(EnvironmentError("no kubeconfig".into()))
                    .context("cannot export"),
                4,
            ),
        ];
        for (error, code) in cases {
            let Failure(exit, text) = error.into();
            assert_eq!(exit.code(), code, "{text}");
        }
    }
}
