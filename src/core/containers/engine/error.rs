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
    /// What the user can do about any error of this kind; `None` if there is no general advice.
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
    /// A verb phrase: `create container`. Empty until [`super::timeouts::call_with_timeout`] has set it and the target.
    pub action: &'static str,
    /// The object of the action.
    pub target: String,
    /// The engine's message.
    pub message: String,
    pub kind: EngineErrorKind,
    /// What the user can do about this particular error. It replaces the general hint of its kind.
    pub specific_hint: Option<String>,
}

impl EngineError {
    /// An error that does not name its action and target yet. [`super::timeouts::call_with_timeout`] adds those of the current
    /// call.
    pub(super) fn new(kind: EngineErrorKind, message: String) -> Self {
        Self {
            action: "",
            target: String::new(),
            message,
            kind,
            specific_hint: None,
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

    pub(super) fn with_hint(self, hint: String) -> Self {
        Self {
            specific_hint: Some(hint),
            ..self
        }
    }

    /// What the user can do about it, if anything is known.
    pub fn hint(&self) -> Option<&str> {
        self.specific_hint.as_deref().or(self.kind.hint())
    }

    /// The text of the error, without the line with its hint.
    pub fn without_hint(&self) -> String {
        format!("cannot {} {}: {}", self.action, self.target, self.message)
    }
}

impl fmt::Display for EngineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.without_hint())?;
        if let Some(hint) = self.hint() {
            write!(f, "\nhint: {hint}")?;
        }
        Ok(())
    }
}

impl std::error::Error for EngineError {}
