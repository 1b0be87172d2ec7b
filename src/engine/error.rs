//! The errors of engine calls, classified by what the caller can do about them.

use std::fmt;

/// The result of an engine call.
pub type Result<T, E = RuntimeError> = std::result::Result<T, E>;

/// The kind of a failed engine call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
// RENAME: EngineErrorKind
pub enum Fault {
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
    // RENAME: TimedOut
    Late,
    Other,
}

impl Fault {
    fn hint(self) -> Option<&'static str> {
        match self {
            Self::Unreachable => Some(
                "is the engine running? Start it (`systemctl start docker`, or `dockerd &` where there is no init system), or name its socket in DOCKER_HOST",
            ),
            Self::Denied => Some(
                "this user may not talk to the engine: run as root, or join the group that owns the socket (`usermod -aG docker USER`, then log in again)",
            ),
            Self::TooOld => Some("joinder needs Docker 20.10 (API 1.41) or newer"),
            Self::Late => Some("the engine did not answer in time and may still execute the call"),
            _ => None,
        }
    }
}

/// A failed engine call: the action, its object, and the engine's message.
#[derive(Debug)]
// RENAME: EngineError
pub struct RuntimeError {
    /// A verb phrase: `create container`. Empty until [`super::timeouts::limited`] has set it and the target.
    // RENAME: action
    pub op: &'static str,
    /// The object of the action.
    pub target: String,
    /// The engine's message.
    // RENAME: message
    pub said: String,
    // RENAME: kind
    pub fault: Fault,
}

impl RuntimeError {
    /// An error of the current call; [`super::timeouts`] adds the action and its target.
    pub(super) fn new(kind: Fault, message: String) -> Self {
        Self {
            op: "",
            target: String::new(),
            said: message,
            fault: kind,
        }
    }

    pub(super) fn with_action(self, action: &'static str, target: &str) -> Self {
        Self {
            op: action,
            target: target.to_owned(),
            ..self
        }
    }

    pub(super) fn has_action(&self) -> bool {
        !self.op.is_empty()
    }

    // RENAME: has_kind
    pub fn is(&self, kind: Fault) -> bool {
        self.fault == kind
    }
}

impl fmt::Display for RuntimeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot {} {}: {}", self.op, self.target, self.said)?;
        if let Some(hint) = self.fault.hint() {
            write!(f, "\nhint: {hint}")?;
        }
        Ok(())
    }
}

impl std::error::Error for RuntimeError {}
