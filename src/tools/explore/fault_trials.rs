//! The trials of a search: which fault at which point, the most promising first.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::baseline::Baseline;
use super::explored_task::Subject;
use super::point::{CallPoint, Point, is_write};
use joinder_model::event::Server;
use joinder_steps::fault::CallSelector;

/// Long enough to break the connection, and shorter than any pause before a retry.
const BROKEN_CONNECTION_TIME: &str = "50ms";
/// As long as a server needs to restart.
const OUTAGE_TIME: Duration = Duration::from_secs(3);
// How long kubeadm waits for a response, and before a retry.
const API_RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const ETCD_RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum FaultKind {
    Refused,
    LostAnswer,
    BrokenConnection,
    KilledBefore,
    KilledAfter,
    Outage,
    LeaderKilledBefore,
    LeaderKilledAfter,
    PowerOff,
}

impl FaultKind {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Refused => "refused",
            Self::LostAnswer => "answer lost",
            Self::BrokenConnection => "connection broken",
            Self::KilledBefore => "killed before",
            Self::KilledAfter => "killed after",
            Self::Outage => "outage",
            Self::LeaderKilledBefore => "leader killed before",
            Self::LeaderKilledAfter => "leader killed after",
            Self::PowerOff => "power off after",
        }
    }

    /// Returns whether the fault ends kubeadm's process.
    pub(super) fn ends_kubeadm(self) -> bool {
        matches!(
            self,
            Self::KilledBefore | Self::KilledAfter | Self::PowerOff
        )
    }

    pub(super) fn kills_leader(self) -> bool {
        matches!(self, Self::LeaderKilledBefore | Self::LeaderKilledAfter)
    }

    /// Whether the fault is meant to fail the task, which is then run again. An installer must recover by itself.
    pub(super) fn needs_second_attempt(self, subject: &Subject) -> bool {
        self.ends_kubeadm() && !subject.is_installer
    }

    /// Whether it touches nothing but the call at its point.
    pub(super) fn only_fails_one_call(self) -> bool {
        matches!(self, Self::Refused | Self::LostAnswer)
    }

    fn needs_deep_search(self) -> bool {
        self >= Self::Outage
    }

    /// Which message of the call is held back until the fault is injected.
    fn held_message(self) -> Option<&'static str> {
        match self {
            Self::KilledBefore | Self::LeaderKilledBefore => Some("request"),
            Self::KilledAfter | Self::LeaderKilledAfter | Self::PowerOff => Some("answer"),
            Self::Refused | Self::LostAnswer | Self::BrokenConnection | Self::Outage => None,
        }
    }

    /// Returns the `do` key of a workflow's fault of this kind. `node` is the node on which kubeadm runs.
    ///
    /// Kinds with the same action differ in other keys of the fault: in when it begins, or in how long it lasts.
    fn action(self, node: &str) -> Value {
        match self {
            Self::Refused => json!({"refuse": {}}),
            Self::LostAnswer => json!({"dropAnswer": {"times": 1}}),
            Self::BrokenConnection | Self::Outage => json!({"refuse": {"connection": true}}),
            Self::KilledBefore | Self::KilledAfter => {
                json!({"kill": {"what": "kubeadm", "nodes": node}})
            }
            Self::LeaderKilledBefore | Self::LeaderKilledAfter => {
                json!({"kill": {"what": "etcd", "nodes": "leader"}})
            }
            Self::PowerOff => json!({"powerOff": {"nodes": node}}),
        }
    }
}

/// The order of trials. Those that are most likely to find a bug come first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    /// A write can half succeed.
    DisturbedWrite,
    RefusedFirstRead,
    /// A repeated call often runs the same code as the first one.
    RefusedRepeatedRead,
    KilledAtCall,
    LostAnswerToRead,
    BrokenConnection,
    KilledInPhase,
    LeaderKilled,
    PowerOff,
    Outage,
}

/// One fault at one point.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Disturbance {
    pub(super) point: Point,
    pub(super) kind: FaultKind,
}

impl Disturbance {
    /// Writes this fault as an item of a task's `faults` in a workflow: `{id: …, on: TRIGGER, do: ACTION}`.
    fn to_fault(&self, id: &str) -> Value {
        let mut fault =
            json!({"id": id, "on": self.trigger(), "do": self.kind.action(self.point.node())});
        match self.kind {
            FaultKind::BrokenConnection => fault["until"] = json!(BROKEN_CONNECTION_TIME),
            FaultKind::Outage => fault["until"] = json!(format!("{}s", OUTAGE_TIME.as_secs())),
            _ => {}
        }
        fault
    }

    /// Returns the `on` key of the fault, such as `{call: MemberList, node: cp2, since: MemberAdd, nth: 2}`.
    fn trigger(&self) -> Value {
        let call_point = match &self.point {
            Point::Phase { node, phase } => return json!({"phase": phase, "node": node}),
            Point::Call(call_point) => call_point,
        };

        let mut trigger = json!({"call": call_point.call, "node": call_point.node});
        if let Some(last_write) = &call_point.last_write {
            trigger["since"] = json!(last_write);
        }
        if call_point.nth > 1 {
            trigger["nth"] = json!(call_point.nth);
        }
        if let Some(request_or_answer) = self.kind.held_message() {
            trigger["at"] = json!(request_or_answer);
        }
        trigger
    }

    /// Returns this fault with a trigger that skips one retry for each of the `earlier` faults whose call it counts.
    fn after_retries_of(&self, earlier: &[Self]) -> Self {
        let mut shifted = self.clone();
        if let Point::Call(call) = &mut shifted.point {
            for earlier_call in earlier.iter().filter_map(|fault| fault.point.as_call()) {
                if call.counts(earlier_call) {
                    call.nth += 1;
                }
            }
        }
        shifted
    }

    /// Estimates how much longer the task takes with this fault.
    pub(super) fn expected_delay(&self, baseline: &Baseline) -> Duration {
        let server = self.point.as_call().map(|call| call.name().server());
        match self.kind {
            FaultKind::Refused | FaultKind::BrokenConnection => RETRY_INTERVAL,
            FaultKind::LostAnswer if server == Some(Server::Etcd) => ETCD_RESPONSE_TIMEOUT,
            FaultKind::LostAnswer => API_RESPONSE_TIMEOUT,
            FaultKind::Outage | FaultKind::LeaderKilledBefore | FaultKind::LeaderKilledAfter => {
                OUTAGE_TIME
            }
            // On average, half of an attempt is lost.
            FaultKind::KilledBefore | FaultKind::KilledAfter | FaultKind::PowerOff => {
                baseline.duration / 2
            }
        }
    }

    /// Ranks this fault by how likely it is to find a bug, which decides the order of the trials.
    fn priority(&self) -> Priority {
        let call = match &self.point {
            Point::Call(call) => call,
            // The only fault that is tried at a phase is a kill.
            Point::Phase { .. } => return Priority::KilledInPhase,
        };
        if is_write(&call.name()) && matches!(self.kind, FaultKind::Refused | FaultKind::LostAnswer)
        {
            return Priority::DisturbedWrite;
        }

        match self.kind {
            FaultKind::Refused if call.is_first_since_write() => Priority::RefusedFirstRead,
            FaultKind::Refused => Priority::RefusedRepeatedRead,
            FaultKind::LostAnswer => Priority::LostAnswerToRead,
            FaultKind::KilledBefore | FaultKind::KilledAfter => Priority::KilledAtCall,
            FaultKind::BrokenConnection => Priority::BrokenConnection,
            FaultKind::LeaderKilledBefore | FaultKind::LeaderKilledAfter => Priority::LeaderKilled,
            FaultKind::PowerOff => Priority::PowerOff,
            FaultKind::Outage => Priority::Outage,
        }
    }
}

impl fmt::Display for Disturbance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}", self.point, self.kind.label())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Trial {
    /// The name of its subject.
    pub(super) subject: String,
    pub(super) fault: Disturbance,
    /// A fault without which kubeadm does not get to the point of the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) earlier_fault: Option<Disturbance>,
    /// The faults of other trials that come before `fault` in the same run, or in the same chain of kills.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) combined_with: Vec<Disturbance>,
}

impl Trial {
    /// Returns the items of `faults` for each attempt of the task that has any. Each kill needs an attempt of its own.
    pub(super) fn faults_by_attempt(&self) -> Vec<Vec<Value>> {
        if self.fault.kind.ends_kubeadm() {
            return self
                .faults_with_ids()
                .map(|(kill, id)| vec![kill.to_fault(&id)])
                .collect();
        }

        let mut faults = Vec::new();
        if let Some(earlier) = &self.earlier_fault {
            faults.push(earlier.to_fault("earlier"));
        }
        for (index, (fault, id)) in self.faults_with_ids().enumerate() {
            faults.push(
                fault
                    .after_retries_of(&self.combined_with[..index])
                    .to_fault(&id),
            );
        }
        vec![faults]
    }

    /// In the order of a run, without `earlier_fault`.
    pub(super) fn faults(&self) -> impl Iterator<Item = &Disturbance> {
        self.combined_with.iter().chain([&self.fault])
    }

    /// Each fault, with its ID in the workflow.
    pub(super) fn faults_with_ids(&self) -> impl Iterator<Item = (&Disturbance, String)> {
        self.faults().enumerate().map(|(index, fault)| {
            let label = fault.kind.label();
            let id = if self.is_combination() {
                format!("{label} {}", index + 1)
            } else {
                label.to_owned()
            };
            (fault, id)
        })
    }

    pub(super) fn fault_count(&self) -> usize {
        self.combined_with.len() + 1
    }

    pub(super) fn is_combination(&self) -> bool {
        !self.combined_with.is_empty()
    }

    pub(super) fn has_single_fault(&self) -> bool {
        self.earlier_fault.is_none() && !self.is_combination()
    }

    /// Returns the trial of the same subject with only this fault.
    pub(super) fn with_only(&self, fault: &Disturbance) -> Self {
        Self {
            subject: self.subject.clone(),
            fault: fault.clone(),
            earlier_fault: None,
            combined_with: Vec::new(),
        }
    }

    /// Returns the trial of the same subject with these faults, if there are any.
    pub(super) fn with_faults<'f>(
        &self,
        faults: impl Iterator<Item = &'f Disturbance>,
    ) -> Option<Self> {
        let mut combined_with: Vec<Disturbance> = faults.cloned().collect();
        let last = combined_with.pop()?;
        Some(Self {
            combined_with,
            ..self.with_only(&last)
        })
    }

    /// Returns a trial for each of the combined faults.
    pub(super) fn split(&self) -> Vec<Self> {
        self.faults().map(|fault| self.with_only(fault)).collect()
    }

    pub(super) fn first_fault(&self) -> &Disturbance {
        self.earlier_fault.as_ref().unwrap_or(&self.fault)
    }

    pub(super) fn has_same_point(&self, other: &Self) -> bool {
        self.subject == other.subject && self.describe_point() == other.describe_point()
    }

    /// A follow-up has two faults, and kubeadm must still run when the second one comes.
    pub(super) fn can_have_follow_ups(&self) -> bool {
        self.has_single_fault() && !self.fault.kind.ends_kubeadm()
    }

    pub(super) fn needs_deep_search(&self) -> bool {
        self.earlier_fault.is_some() || self.fault.kind.needs_deep_search()
    }

    /// Whether a workflow can name its calls. `watch`, for example, cannot be disturbed.
    pub(super) fn fits_in_workflow(&self) -> bool {
        let Point::Call(point) = &self.fault.point else {
            return true;
        };
        let mut calls = std::iter::once(&point.call).chain(&point.last_write);
        calls.all(|call| call.parse::<CallSelector>().is_ok())
    }

    /// Returns two trials that keep this trial's fault and add a second one at `call`: one refuses the call, and the
    /// other loses its answer.
    pub(super) fn with_second_fault_at(&self, call: &CallPoint) -> [Self; 2] {
        [FaultKind::Refused, FaultKind::LostAnswer].map(|kind| Self {
            subject: self.subject.clone(),
            fault: Disturbance {
                point: Point::Call(call.clone()),
                kind,
            },
            earlier_fault: Some(self.fault.clone()),
            combined_with: Vec::new(),
        })
    }

    /// Its point, and how kubeadm is made to get there.
    pub(super) fn describe_point(&self) -> String {
        let point = &self.fault.point;
        match (&self.earlier_fault, self.combined_with.as_slice()) {
            (None, []) => point.to_string(),
            (Some(earlier), _) | (None, [earlier]) => format!("{point} (following {earlier})"),
            (None, others) => format!("{point} (following {} other faults)", others.len()),
        }
    }
}

impl fmt::Display for Trial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}", self.describe_point(), self.fault.kind.label())
    }
}

/// Returns a trial for each fault at each call and phase of the fault-free runs, the most promising first. `is_deep`
/// adds the kinds of fault that only `--deep` tries.
pub(super) fn single_fault_trials(
    subject: &Subject,
    baseline: &Baseline,
    is_deep: bool,
) -> Vec<Trial> {
    let mut faults = list_disturbances(&baseline.points);
    if !is_deep {
        faults.retain(|fault| !fault.kind.needs_deep_search());
    }
    // A kill is judged by whether a second attempt succeeds, which not every task allows.
    if !subject.can_recover_from_kill() {
        faults.retain(|fault| !fault.kind.ends_kubeadm());
    }
    faults.sort_by_key(Disturbance::priority);

    faults
        .into_iter()
        .map(|fault| Trial {
            subject: subject.name.clone(),
            fault,
            earlier_fault: None,
            combined_with: Vec::new(),
        })
        .collect()
}

/// Identifies one of kubeadm's connections to etcd or to the API server.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Connection<'a> {
    node: &'a str,
    server: Server,
    last_write: Option<&'a str>,
}

/// Pairs each call and phase of kubeadm in `points` with each kind of fault that can be injected there.
fn list_disturbances(points: &[Point]) -> Vec<Disturbance> {
    let mut disturbances = Vec::new();
    let mut connections = BTreeSet::new();
    for point in points {
        let mut kinds = kinds_for(point);
        if let Point::Call(call) = point {
            // kubeadm is taken to open a new connection after each write. Each connection is broken only once.
            let connection = Connection {
                node: &call.node,
                server: call.name().server(),
                last_write: call.last_write.as_deref(),
            };
            let is_first_call_on_connection = connections.insert(connection);
            if is_first_call_on_connection {
                kinds.push(FaultKind::BrokenConnection);
            }
        }

        for kind in kinds {
            disturbances.push(Disturbance {
                point: point.clone(),
                kind,
            });
        }
    }
    disturbances
}

/// Lists the kinds of fault to try at a point. At the start of a phase, kubeadm is killed. Any call is made to fail,
/// and a write also gets kills and a power failure.
fn kinds_for(point: &Point) -> Vec<FaultKind> {
    let Point::Call(call) = point else {
        return vec![FaultKind::KilledBefore];
    };

    let mut kinds = vec![FaultKind::LostAnswer, FaultKind::Refused, FaultKind::Outage];
    if is_write(&call.name()) {
        kinds.extend([
            FaultKind::KilledBefore,
            FaultKind::KilledAfter,
            FaultKind::LeaderKilledBefore,
            FaultKind::LeaderKilledAfter,
            FaultKind::PowerOff,
        ]);
    }
    kinds
}
