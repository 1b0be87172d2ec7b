//! The keys of every fault in a workflow: its name, its trigger, what it does, and when it ends.

use std::fmt;
use std::num::NonZeroU32;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::Deserialize;

use super::kind::Action;
use crate::agent::Side;
use crate::workflow::{Selector, Span, as_text};

/// A fault that is injected while a step runs.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// Its name in events and verdicts.
    pub id: String,
    /// What triggers it. Required in `faults`; a fault that is a task of its own is injected immediately by default.
    #[serde(default)]
    pub on: Trigger,
    /// What it does: exactly one of these keys.
    #[serde(rename = "do")]
    pub action: Action,
    /// When it ends.
    #[serde(default)]
    pub until: Until,
}

impl Fault {
    /// What it does and when, in one line.
    pub fn describe(&self) -> String {
        let until = match self.until {
            Until::StepEnd => String::new(),
            Until::RunEnd => ", until the run ends".into(),
            Until::After(time) => format!(", for {time}"),
        };
        format!("{}{}{until}", self.action.kind().1.describe(), self.on)
    }
}

/// What triggers a fault.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    /// `None` for a fault that is injected immediately.
    #[serde(rename = "one of")]
    #[schemars(with = "Cause")]
    pub cause: Option<Cause>,
    /// Not with `after`: on which nodes. Default: all.
    pub node: Option<Selector>,
    /// Not with `after`: which occurrence on a node. Of an answer that is disturbed or held, only calls count that etcd has carried out.
    /// Default: 1.
    pub nth: Option<NonZeroU32>,
    /// With `call`: only calls to the members of these nodes. Default: all.
    pub endpoint: Option<Selector>,
    /// With `call`, for a fault that does not disturb the call itself: hold the call here until the fault is injected. Default: `request`.
    pub at: Option<Side>,
}

/// An event that triggers a fault.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Cause {
    /// A call of kubeadm to etcd.
    Call(EtcdCall),
    /// Something that was observed.
    Event(Observed),
    /// kubeadm enters this phase, as its output names it in brackets: `preflight`, `certs`, `kubelet-start`. `etcd` comes after
    /// `MemberAdd`.
    Phase(String),
    /// This long after the start of the step.
    After(Span),
}

impl fmt::Display for Trigger {
    /// With a blank before it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = |word: &str, nodes: &Option<Selector>| {
            nodes
                .as_ref()
                .map(|nodes| format!(" {word} {nodes}"))
                .unwrap_or_default()
        };
        let (on, to) = (nodes("on", &self.node), nodes("to", &self.endpoint));
        match &self.cause {
            None => Ok(()),
            Some(Cause::After(time)) => write!(f, " {time} after the step's start"),
            Some(Cause::Call(call)) => write!(f, " when kubeadm{on} calls {call:?}{to}"),
            Some(Cause::Event(event)) => write!(f, " when {}{on}", event.words()),
            Some(Cause::Phase(phase)) => write!(f, " when kubeadm{on} enters phase {phase}"),
        }?;
        if let Some(nth) = self.nth {
            write!(f, ", occurrence {nth}")?;
        }
        match self.at {
            None => Ok(()),
            Some(Side::Request) => f.write_str(", before etcd sees the call"),
            Some(Side::Answer) => f.write_str(", when etcd has answered"),
        }
    }
}

/// A call to etcd, by its name in etcd's API, which `Debug` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub enum EtcdCall {
    /// `MemberAdd`, as a learner or not.
    MemberAdd,
    /// `MemberList`.
    MemberList,
    /// `MemberPromote`.
    MemberPromote,
    /// `MemberRemove`.
    MemberRemove,
    /// `MemberUpdate`.
    MemberUpdate,
    /// `Status`.
    Status,
}

impl EtcdCall {
    /// All of them.
    pub(crate) const ALL: &[Self] = &[
        Self::MemberAdd,
        Self::MemberList,
        Self::MemberPromote,
        Self::MemberRemove,
        Self::MemberUpdate,
        Self::Status,
    ];
}

/// A moment that is observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Observed {
    /// A learner is in the member list.
    LearnerAnnounced,
    /// A member has started.
    MemberStarted,
    /// A learner has become a voter.
    LearnerPromoted,
    /// A member is gone from the list.
    MemberRemoved,
    /// Another member leads.
    LeaderChanged,
}

impl Observed {
    fn words(self) -> &'static str {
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
    After(Span),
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

impl FromStr for Until {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "step-end" => Ok(Self::StepEnd),
            "run-end" => Ok(Self::RunEnd),
            other => other
                .parse()
                .map(Self::After)
                .map_err(|why| format!("expected step-end, run-end or a duration: {why}")),
        }
    }
}

as_text!(
    Until,
    r"^(step-end|run-end|\s*([0-9.]+\s*[a-zµ]+\s*)+)$",
    "step-end, run-end, or a time after its trigger: 10s"
);
