//! Exit codes, as documented in `docs/reference/exit-codes.md`.

use std::error::Error;
use std::fmt::Write as _;
use std::io;
use std::process::ExitCode;

use joinder_checks::judge::{CaseResult, InconclusivePolicy, ResultCode, decide_exit_code};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::NodeError;
use joinder_cluster::{CreateError, ForkError, InventoryError, KubeconfigError, SelectError};
use joinder_containers::engine::EngineError;
use joinder_containers::image::ImageError;
use joinder_model::event::Substitution;
use joinder_model::record::RecordError;
use joinder_run::runner::{LoadError, RunError, SetupError, SubstitutionError, TooManyRounds};
use joinder_system::signal::CaughtSignal;
use joinder_system::wait::WaitError;

/// The result of a command. The order of the variants is the order of precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Stopped by a signal, after cleanup.
    Signal(CaughtSignal),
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
    Leftovers,
    /// All passed.
    Passed,
    /// The exit code of a user's command: one that ran in a node, or one that `run` wraps.
    Remote(u8),
}

impl Exit {
    /// The exit code of a run with one case: that of the signal if one has stopped it, and otherwise that of its result.
    pub fn of_case(result: &CaseResult, signal: Option<CaughtSignal>) -> Self {
        match signal {
            Some(signal) => Self::Signal(signal),
            None => decide_exit_code(result.conclusions(), InconclusivePolicy::Report).into(),
        }
    }

    /// Converts this to the exit code that kinder would use: 0 for success, and 1 for any failure.
    #[must_use]
    pub fn as_kinder(self) -> Self {
        if self.code() == 0 {
            Self::Passed
        } else {
            Self::Unexpected
        }
    }

    /// Creates a failure with this exit code, whose message shows `error` and its causes.
    pub fn because(self, error: impl Into<anyhow::Error>) -> Failure {
        Failure::new(self, describe_error("error: ", &error.into()))
    }

    pub fn code(self) -> u8 {
        match self {
            Self::Passed => 0,
            Self::Unexpected => 1,
            Self::BadCommandLine => 2,
            Self::BadFile => 3,
            Self::BadEnvironment => 4,
            Self::Failed => 100,
            Self::Leftovers => 101,
            Self::Inconclusive => 102,
            // As in a shell, these are 128 plus the signal's number.
            Self::Signal(CaughtSignal::Interrupt) => 130,
            Self::Signal(CaughtSignal::Terminate) => 143,
            Self::Remote(code) => code,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

impl From<ResultCode> for Exit {
    fn from(code: ResultCode) -> Self {
        match code {
            ResultCode::Passed => Self::Passed,
            ResultCode::Leftovers => Self::Leftovers,
            ResultCode::Inconclusive => Self::Inconclusive,
            ResultCode::Failed => Self::Failed,
        }
    }
}

pub type CommandResult = Result<Exit, Failure>;

/// Why a command could not do its work.
#[derive(Debug)]
pub struct Failure {
    pub exit: Exit,
    /// As it is printed, with its `error:`.
    pub message: String,
    /// The error from whose type `exit` follows, if it does.
    cause: Option<anyhow::Error>,
}

impl Failure {
    pub fn new(exit: Exit, message: String) -> Self {
        let cause = None;
        Self {
            exit,
            message,
            cause,
        }
    }

    /// Lets a tool choose the exit code for a type of error that only it knows.
    pub fn classified_by<E>(mut self, classify: fn(&E) -> Exit) -> Self
    where
        E: Error + Send + Sync + 'static,
    {
        if let Some(error) = self.cause.as_ref().and_then(anyhow::Error::downcast_ref) {
            self.exit = classify(error);
        }
        self
    }
}

impl<E: Into<anyhow::Error>> From<E> for Failure {
    /// Lets `?` turn any error into a failure, whose exit code depends on the error's type.
    fn from(error: E) -> Self {
        let error = error.into();
        let message = match error.downcast_ref() {
            // This message has an `error:` before each problem already, and needs no further prefix.
            Some(LoadError::BadFiles(_)) => error.to_string(),
            _ => describe_error("error: ", &error),
        };
        Self {
            exit: classify(&error),
            message,
            cause: Some(error),
        }
    }
}

/// The error's message after `prefix`, followed by a `caused by:` line for each cause that the text does not contain already.
pub fn describe_error(prefix: &str, error: &anyhow::Error) -> String {
    let mut text = format!("{prefix}{error}");
    let causes = error.chain().skip(1);
    for cause in causes.map(ToString::to_string) {
        if !text.contains(&cause) {
            let _ = write!(text, "\n  caused by: {cause}");
        }
    }
    text
}

/// The machine, the engine or the cluster is not as the command needs it. For cases without an error type of their own.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct EnvironmentError(pub String);

/// The command line asks for something that cannot be done.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct UsageError(pub String);

/// Standard output or standard error cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot pass on the command's output")]
pub struct OutputError(#[source] pub io::Error);

/// The exit code of an error, by its type and those of its causes. An error that is not classified here is unexpected.
pub fn classify(error: &anyhow::Error) -> Exit {
    if let Some(load_error) = error.downcast_ref::<LoadError>() {
        return classify_load_error(load_error);
    }
    if let Some(run_error) = error.downcast_ref::<RunError>() {
        return classify_run_error(run_error);
    }
    if let Some(setup_error) = error.downcast_ref::<SetupError>() {
        return classify_setup_error(setup_error);
    }
    if let Some(substitution_error) = error.downcast_ref::<SubstitutionError>() {
        return classify_substitution_error(substitution_error);
    }

    if error.is::<UsageError>() || error.is::<TooManyRounds>() {
        Exit::BadCommandLine
    } else if error.is::<OutputError>() {
        // Its cause is an `io::Error`, which the next branch would blame on the environment.
        Exit::Unexpected
    } else if error.is::<EnvironmentError>() || error.chain().any(is_from_environment) {
        Exit::BadEnvironment
    } else {
        Exit::Unexpected
    }
}

fn classify_load_error(error: &LoadError) -> Exit {
    match error {
        LoadError::BadFiles(_) => Exit::BadFile,
        LoadError::UnknownVariable { .. } => Exit::BadCommandLine,
    }
}

fn classify_run_error(error: &RunError) -> Exit {
    match error {
        RunError::CreateRoot(_) | RunError::CreateArtifacts(_) => Exit::BadEnvironment,
        RunError::Replan(_) => Exit::BadFile,
    }
}

fn classify_setup_error(error: &SetupError) -> Exit {
    match error {
        SetupError::WrongUpgradeImage { .. } | SetupError::KubernetesProgramForEtcd { .. } => {
            Exit::BadCommandLine
        }
        SetupError::Substitution(cause) => classify_substitution_error(cause),
        SetupError::Artifacts(_)
        | SetupError::Cluster(_)
        | SetupError::Preflight(_)
        | SetupError::NoNetem { .. }
        | SetupError::Image(_)
        | SetupError::UnsupportedImage { .. }
        | SetupError::UnsupportedUpgrade { .. }
        | SetupError::MissingUpgradeImage { .. }
        | SetupError::UnreadableProgram { .. }
        | SetupError::DirectoryAsProgram { .. }
        | SetupError::NotLinuxProgram { .. } => Exit::BadEnvironment,
        SetupError::KubeadmDocuments { .. } => Exit::Unexpected,
    }
}

fn classify_substitution_error(error: &SubstitutionError) -> Exit {
    match error.0.first() {
        Some(Substitution::UnavailableVersion { .. } | Substitution::UnknownNewestPatch { .. }) => {
            Exit::BadEnvironment
        }
        Some(Substitution::ConvertedDocuments { .. }) => Exit::BadFile,
        _ => Exit::BadCommandLine,
    }
}

/// Whether the operating system, the engine, an image, a cluster or a stored run has caused the error.
fn is_from_environment(error: &(dyn Error + 'static)) -> bool {
    let is_from_system = error.is::<io::Error>()
        || error.is::<nix::Error>()
        || error.is::<WaitError>()
        || error.is::<RecordError>();
    let is_from_engine = error.is::<EngineError>() || error.is::<ImageError>();
    let is_from_node =
        error.is::<NodeError>() || error.is::<AgentError>() || error.is::<SelectError>();
    let is_from_cluster = error.is::<InventoryError>()
        || error.is::<CreateError>()
        || error.is::<ForkError>()
        || error.is::<KubeconfigError>();

    is_from_system || is_from_engine || is_from_node || is_from_cluster
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All except [`Exit::Remote`], in order.
    const ALL: [Exit; 10] = [
        Exit::Signal(CaughtSignal::Interrupt),
        Exit::Signal(CaughtSignal::Terminate),
        Exit::Unexpected,
        Exit::BadCommandLine,
        Exit::BadFile,
        Exit::BadEnvironment,
        Exit::Failed,
        Exit::Inconclusive,
        Exit::Leftovers,
        Exit::Passed,
    ];

    #[test]
    fn the_page_lists_exactly_the_exit_codes_in_their_order() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../docs/reference/exit-codes.md"
        );
        let page = std::fs::read_to_string(path).expect("there");

        let listed: Vec<u8> = page.lines().filter_map(number_in_first_column).collect();

        assert_eq!(listed, ALL.map(Exit::code));
        assert_eq!(Exit::Remote(7).code(), 7);
    }

    fn number_in_first_column(line: &str) -> Option<u8> {
        line.strip_prefix("| ")?.split(' ').next()?.parse().ok()
    }

    #[test]
    fn the_first_that_applies_from_the_top_decides() {
        let passed = CaseResult::default();
        let with_leftovers = CaseResult {
            has_leftovers: true,
            ..passed.clone()
        };
        let inconclusive = CaseResult {
            inconclusive: true,
            ..with_leftovers.clone()
        };
        let failed = CaseResult {
            first_failure: Some("join".to_owned()),
            ..with_leftovers.clone()
        };
        let failed_and_inconclusive = CaseResult {
            inconclusive: true,
            ..failed.clone()
        };
        let stopped = CaseResult {
            stopped: true,
            ..passed.clone()
        };

        for (result, signal, code) in [
            (&passed, None, 0),
            (&stopped, None, 102),
            (&with_leftovers, None, 101),
            (&inconclusive, None, 102),
            (&failed_and_inconclusive, None, 100),
            (&failed, Some(CaughtSignal::Interrupt), 130),
            (&passed, Some(CaughtSignal::Terminate), 143),
        ] {
            assert_eq!(
                Exit::of_case(result, signal).code(),
                code,
                "{result:?} {signal:?}"
            );
        }
    }

    fn denied() -> io::Error {
        io::ErrorKind::PermissionDenied.into()
    }

    #[test]
    fn only_a_classified_error_blames_the_user_or_the_environment() {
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
                InventoryError::NoSuchCluster {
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
            let failure = Failure::from(error);
            assert_eq!(failure.exit.code(), code, "{}", failure.message);
        }
    }
}
