//! The harm that the workflow intends: to which node, and from when until when. Nothing else excuses harm.

use super::OpenTimeRange;
use crate::event::{Harm, Incident, IntentSource};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// One kind of harm to one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Intent {
    pub source: IntentSource,
    pub node: String,
    pub harm: Harm,
    pub start: Stamp,
    /// When its task, step or fault ended.
    pub released: Option<Stamp>,
    /// When the node worked again after that.
    pub recovered: Option<Stamp>,
}

impl Intent {
    /// `None` while it is in force.
    pub(super) fn end(&self) -> Option<Stamp> {
        match self.harm {
            // These are done at one moment, or are probed as soon as their task has ended.
            Harm::LostWrites
            | Harm::WrongAnswers
            | Harm::LostMember
            | Harm::UnstartedVoter
            | Harm::UnstartedLearner
            | Harm::FailedKubeadm => self.released,
            // The process ends a moment after its cause.
            Harm::Crash | Harm::Kill => self.recovered,
            _ if self.source.does_lasting_harm() => self.recovered,
            _ => self.released,
        }
    }

    pub(super) fn is_in_force(&self) -> bool {
        self.end().is_none()
    }

    fn covers(&self, harm: Harm, time: TimeRange) -> bool {
        let is_in_time = match harm {
            // An outage only counts if it has not ended.
            Harm::Outage | Harm::ApiOutage => self.is_in_force(),
            // What a restore undoes is not reported as lost.
            Harm::LostWrites if self.source == IntentSource::Restore => false,
            _ => self.start <= time.end && self.end().is_none_or(|end| time.start <= end),
        };
        self.harm.includes(harm) && is_in_time
    }

    /// Whether it gives up a write that was acknowledged at this time. A restore keeps what came before its backup.
    pub(super) fn discards_write(&self, acknowledged: Stamp) -> bool {
        let is_in_backup = self.source == IntentSource::Restore && acknowledged < self.start;
        let is_later = self.end().is_some_and(|end| end < acknowledged);
        self.harm == Harm::LostWrites && !is_in_backup && !is_later
    }
}

#[derive(Clone, Debug, Default)]
pub struct Intents(Vec<Intent>);

impl Intents {
    /// Finds who has intended the incident.
    pub fn find_cover(&self, incident: &Incident) -> Option<&IntentSource> {
        let Incident { harm, nodes, time } = incident;
        let covers = || self.iter().filter(|intent| intent.covers(*harm, *time));

        let needs_each_node = harm.must_be_declared_for_each_node();
        let is_covered = |node: &String| covers().any(|intent| intent.node == *node);
        if needs_each_node && (nodes.is_empty() || !nodes.iter().all(is_covered)) {
            return None;
        }

        let mut on_its_nodes =
            covers().filter(|intent| nodes.is_empty() || nodes.contains(&intent.node));
        on_its_nodes.next().map(|intent| &intent.source)
    }

    /// Whether the incident would be intended if a task that ran during `time` had declared it, and its nodes recovered at once.
    pub fn would_cover(incident: &Incident, time: OpenTimeRange) -> bool {
        let overlaps = time.start <= incident.time.end
            && time.end.is_none_or(|end| incident.time.start <= end);
        overlaps && !(incident.harm.must_be_declared_for_each_node() && incident.nodes.is_empty())
    }

    pub fn covers(&self, harm: Harm, node: &str, time: TimeRange) -> bool {
        self.on_node(node).any(|intent| intent.covers(harm, time))
    }

    pub fn is_in_force(&self, harm: Harm, node: &str) -> bool {
        self.on_node(node)
            .any(|intent| intent.harm.includes(harm) && intent.is_in_force())
    }

    /// The times in which members were down on purpose.
    pub fn outages(&self) -> impl Iterator<Item = &Intent> {
        self.iter().filter(|intent| intent.harm == Harm::Outage)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Intent> {
        self.0.iter()
    }

    fn on_node(&self, node: &str) -> impl Iterator<Item = &Intent> {
        self.iter().filter(move |intent| intent.node == node)
    }

    pub(super) fn begin(&mut self, source: &IntentSource, node: &str, harm: Harm, start: Stamp) {
        self.0.push(Intent {
            source: source.clone(),
            node: node.to_owned(),
            harm,
            start,
            released: None,
            recovered: None,
        });
    }

    /// Ends what `source` does to one node, or to all. Returns the intents that this has released.
    pub(super) fn release(
        &mut self,
        source: &IntentSource,
        node: Option<&str>,
        time: Stamp,
    ) -> Vec<Intent> {
        let mut released = Vec::new();
        for intent in &mut self.0 {
            let is_meant = intent.source == *source && node.is_none_or(|node| node == intent.node);
            if is_meant && intent.released.is_none() {
                intent.released = Some(time);
                released.push(intent.clone());
            }
        }
        released
    }

    /// Records an intent whose time of release is known already.
    pub(super) fn add(&mut self, source: &IntentSource, node: &str, harm: Harm, time: TimeRange) {
        self.begin(source, node, harm, time.start);
        if let Some(intent) = self.0.last_mut() {
            intent.released = Some(time.end);
        }
    }

    /// Releases now what [`Self::add`] has recorded with a later time.
    pub(super) fn release_early(&mut self, source: &IntentSource, node: &str, time: Stamp) {
        for intent in &mut self.0 {
            if intent.source == *source && intent.node == node {
                intent.released = intent.released.map(|released| released.min(time));
            }
        }
    }

    /// Records a sign of life from `time`, which ends the intents that `is_proof_for` accepts and that were released before.
    pub(super) fn recover(&mut self, time: Stamp, is_proof_for: impl Fn(&Intent) -> bool) {
        for intent in &mut self.0 {
            let is_released = intent.released.is_some_and(|released| released <= time);
            if is_released && intent.recovered.is_none() && is_proof_for(intent) {
                intent.recovered = Some(time);
            }
        }
    }
}
