//! The errors of engine calls, classified by what the caller can do about them.

use std::fmt;

/// The result of an engine call.
pub type Result<T, E = EngineError> = std::result::Result<T, E>;

/// The kind of a failed engine call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EngineErrorKind {
    /// Nothing listens on the engine's socket, or the connection was lost.
    Unreachable,
    /// This user has no access to the engine.
    Denied,
    /// The engine is too old for joinder.
    TooOld,
    /// No such container, network, volume, image or exec; or a registry does not give the image to this user.
    NotFound,
    NameTaken,
    /// The host port is taken.
    PortTaken,
    /// The subnet overlaps with another network, or it has no free address.
    SubnetTaken,
    /// The call may still have been executed.
    TimedOut,
    Other,
}

impl EngineErrorKind {
    fn hint(self) -> Option<&'static str> {
        match self {
            Self::Unreachable => Some(
                "is the engine running? Start it (`systemctl start docker`, or `dockerd &` where there is no init system), or name its socket in DOCKER_HOST",
            ),
            Self::Denied => Some(
                "this user may not talk to the engine: run as root, or join the group that owns the socket (`usermod -aG docker USER`, then log in again)",
            ),
            Self::TooOld => Some("joinder needs Docker 20.10 (API 1.41) or newer"),
            Self::TimedOut => {
                Some("the engine did not answer in time and may still execute the call")
            }
            _ => None,
        }
    }
}

/// A failed engine call: the action, its object, and the engine's message.
#[derive(Debug)]
pub struct EngineError {
    /// A verb phrase: `create container`. Empty until [`super::timeouts::limited`] has set it and the target.
    pub action: &'static str,
    /// The object of the action.
    pub target: String,
    /// The engine's message.
    pub message: String,
    pub kind: EngineErrorKind,
}

impl EngineError {
    /// An error of the current call; [`super::timeouts`] adds the action and its target.
    pub(super) fn new(kind: EngineErrorKind, message: String) -> Self {
        Self {
            action: "",
            target: String::new(),
            message,
            kind,
        }
    }

    pub(super) fn with_action(self, action: &'static str, target: &str) -> Self {
        Self {
            action,
            target: target.to_owned(),
            ..self
        }
    }

    pub(super) fn has_action(&self) -> bool {
        !self.action.is_empty()
    }

    pub fn has_kind(&self, kind: EngineErrorKind) -> bool {
        self.kind == kind
    }
}

impl fmt::Display for EngineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "cannot {} {}: {}",
            self.action, self.target, self.message
        )?;
        if let Some(hint) = self.kind.hint() {
            write!(f, "\nhint: {hint}")?;
        }
        Ok(())
    }
}

impl std::error::Error for EngineError {}
