//! The keys of every fault in a workflow: its name, its trigger, what it does, and when it ends.

use std::fmt;
use std::num::NonZeroU32;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::Deserialize;
use thiserror::Error;

use super::call_selector::CallSelector;
use super::kind::Action;
use super::target::Target;
use joinder_agent::CallStage;
use joinder_model::event::Server;
use joinder_model::workflow::{DurationSpec, Selector, as_text};

/// A fault that is injected while a step runs.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// Its name in the output, and for `heal`. Default: the key in `do`, numbered if that name is taken.
    #[serde(default)]
    pub id: String,
    /// What triggers it. Required in `faults`; a fault that is a task of its own is injected immediately by default.
    #[serde(default)]
    pub on: Trigger,
    /// What it does: exactly one of these keys.
    #[serde(rename = "do")]
    pub action: Action,
    /// When it ends. A fault that is a task of its own lasts until `heal` by default.
    #[serde(default)]
    pub until: Until,
    /// If it is never triggered, its check is "not applicable" instead of failing.
    #[serde(default)]
    pub optional: bool,
    /// For a task that retries a failed one: skip this fault if one with its `id` was already injected. Later faults on the same call move up:
    /// if a fault on the first `MemberAdd` is skipped, one with `nth: 3` hits the second.
    #[serde(default)]
    pub once: bool,
}

impl Fault {
    pub fn needs_disks(&self) -> bool {
        self.action.implementation().needs_disks()
    }

    /// Whether it leaves all of the node alone but kubeadm and its calls.
    pub fn only_affects_kubeadm(&self) -> bool {
        let targets = self.action.implementation().targets();
        targets.iter().all(Target::is_kubeadm)
    }

    /// Whether it affects Cluster API's manager, and so nothing in the tested cluster. Such a fault excuses nothing there.
    pub fn is_in_management_cluster(&self) -> bool {
        let targets = self.action.implementation().targets();
        targets.iter().any(Target::is_in_management_cluster)
    }

    pub fn may_outlast_step(&self) -> bool {
        self.until == Until::RunEnd
    }

    /// What it does and when, in one line.
    pub fn describe(&self) -> String {
        let action = self.action.implementation().describe();
        let trigger = self.on.describe();
        let until = match self.until {
            Until::StepEnd => String::new(),
            Until::RunEnd => ", until the run ends".into(),
            Until::After(duration) => format!(", for {duration}"),
        };
        format!("{action}{trigger}{until}")
    }
}

/// What triggers a fault.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    /// `None` for a fault that is injected immediately.
    #[serde(rename = "one of")]
    #[schemars(with = "TriggerCause")]
    pub cause: Option<TriggerCause>,
    /// The nodes on which it must occur; not with `after`. Default: all.
    #[serde(alias = "nodes")]
    pub node: Option<Selector>,
    /// Which occurrence on a node; not with `after`. If the fault affects a response, only calls that the server has executed count.
    /// Default: 1.
    pub nth: Option<NonZeroU32>,
    /// With `call`: start counting after this call of the same node, as in `{call: MemberList, since: MemberAdd}`. Default: from the start of
    /// the step.
    pub since: Option<CallSelector>,
    /// With a `call` to etcd: only calls to the members of these nodes. Default: all.
    pub endpoint: Option<Selector>,
    /// With `call`, for a fault such as `kill` or `partition`: where the call waits until the fault is injected. Default: `request`.
    pub at: Option<CallStage>,
}

/// An event that triggers a fault.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Cause")]
pub enum TriggerCause {
    /// A call of kubeadm. To etcd: `MemberAdd`, `MemberList`, `MemberPromote`, `MemberRemove`, `MemberUpdate` or `Status`; for other builds
    /// also `Alarm`, `Defragment`, `Downgrade`, `Hash`, `HashKV`, `MoveLeader`, `Range`, `Put`, `DeleteRange`, `Txn` or `Compact`. To the API
    /// server: [a verb and a resource](fault-injection.md#select-a-call), as in `patch nodes`.
    Call(CallSelector),
    /// Something that was observed.
    Event(TriggerEvent),
    /// kubeadm enters this phase, named as in its help (`etcd-join`, `kubelet-start`) or as in the brackets of its output (`etcd`, which
    /// comes after `MemberAdd`). joinder recognizes the phase by its output, and kubeadm continues while the fault is injected.
    Phase(String),
    /// kubeadm prints a line that contains this text. kubeadm continues while the fault is injected.
    Line(String),
    /// This long after the start of the step.
    After(DurationSpec),
}

impl Trigger {
    /// Whether the fault waits for nothing, and so is injected at once.
    pub(super) fn is_immediate(&self) -> bool {
        self.cause.is_none()
    }

    /// The call that triggers the fault, if any.
    pub(super) fn call(&self) -> Option<&CallSelector> {
        match &self.cause {
            Some(TriggerCause::Call(call)) => Some(call),
            _ => None,
        }
    }

    /// The server whose call triggers the fault, if any.
    pub fn called_server(&self) -> Option<Server> {
        self.call().map(CallSelector::server)
    }

    /// Which occurrence on a node triggers the fault, counted from 1.
    pub(super) fn occurrence(&self) -> u32 {
        self.nth.map_or(1, NonZeroU32::get)
    }

    /// Describes the trigger as the end of a sentence about the fault, such as ` when kubeadm on cp2 calls MemberAdd, occurrence 2`. It begins
    /// with a space, and is empty for a fault that is injected immediately.
    fn describe(&self) -> String {
        let cause = self.describe_cause();
        let occurrence = match self.nth {
            Some(nth) => format!(", occurrence {nth}"),
            None => String::new(),
        };
        let since = match &self.since {
            Some(call) => format!(" after {call}"),
            None => String::new(),
        };
        let stage = self.describe_stage();

        format!("{cause}{occurrence}{since}{stage}")
    }

    /// Says what the fault waits for, such as ` when kubeadm on cp2 calls MemberAdd`. Empty if it waits for nothing.
    fn describe_cause(&self) -> String {
        let Some(cause) = &self.cause else {
            return String::new();
        };
        let on_node = match &self.node {
            Some(selector) => format!(" on {selector}"),
            None => String::new(),
        };
        let to_endpoint = match &self.endpoint {
            Some(selector) => format!(" to {selector}"),
            None => String::new(),
        };

        match cause {
            TriggerCause::After(delay) => format!(" {delay} after the step's start"),
            TriggerCause::Call(call) => format!(" when kubeadm{on_node} calls {call}{to_endpoint}"),
            TriggerCause::Line(text) => format!(" when kubeadm{on_node} prints {text:?}"),
            TriggerCause::Event(event) => format!(" when {}{on_node}", event.description()),
            TriggerCause::Phase(phase) => format!(" when kubeadm{on_node} enters phase {phase}"),
        }
    }

    /// Where the triggering call is held, if the trigger says so with `at`.
    fn describe_stage(&self) -> String {
        let Some(server) = self.called_server() else {
            return String::new();
        };
        match self.at {
            Some(CallStage::Request) => format!(", before {server} sees the call"),
            Some(CallStage::Answer) => format!(", when {server} has answered"),
            None => String::new(),
        }
    }
}

/// A moment that is observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Observed")]
pub enum TriggerEvent {
    /// A learner is in the member list.
    LearnerAnnounced,
    /// A member has started.
    MemberStarted,
    /// A learner has become a voter.
    LearnerPromoted,
    /// A member is gone from the list.
    MemberRemoved,
    /// The leader has changed.
    LeaderChanged,
}

impl TriggerEvent {
    fn description(self) -> &'static str {
        match self {
            Self::LearnerAnnounced => "a learner is announced",
            Self::MemberStarted => "a member has started",
            Self::LearnerPromoted => "a learner is promoted",
            Self::MemberRemoved => "a member is removed",
            Self::LeaderChanged => "the leader changes",
        }
    }
}

/// When a fault ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Until {
    /// With the step.
    #[default]
    StepEnd,
    /// With the run.
    RunEnd,
    /// This long after its trigger, or with the step if that ends earlier.
    After(DurationSpec),
}

impl fmt::Display for Until {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StepEnd => f.write_str("step-end"),
            Self::RunEnd => f.write_str("run-end"),
            Self::After(span) => write!(f, "{span}"),
        }
    }
}

#[derive(Debug, Error)]
pub enum ParseUntilError {
    #[error(
        "{0:?} does not say when a fault ends\nhelp: write step-end, run-end, or a time after its trigger, as in 10s"
    )]
    UnknownWord(String),
    #[error(transparent)]
    InvalidDuration(<DurationSpec as FromStr>::Err),
}

impl FromStr for Until {
    type Err = ParseUntilError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "step-end" => Ok(Self::StepEnd),
            "run-end" => Ok(Self::RunEnd),
            _ => match text.parse() {
                Ok(duration) => Ok(Self::After(duration)),
                Err(error) if text.contains(char::is_numeric) => {
                    Err(ParseUntilError::InvalidDuration(error))
                }
                Err(_) => Err(ParseUntilError::UnknownWord(text.to_owned())),
            },
        }
    }
}

as_text!(
    Until,
    r"^(step-end|run-end|\s*([0-9.]+\s*[a-zµ]+\s*)+)$",
    "step-end, run-end, or a time after its trigger: 10s"
);
