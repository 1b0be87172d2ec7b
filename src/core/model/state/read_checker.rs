//! Compares each read and list with what was acknowledged before it began. It only needs the recent past, so a run can have any length.

use std::collections::{BTreeMap, VecDeque};

use super::bounded_queue::push_bounded;
use crate::event::write_ids::API_REGISTER_KEY;
use crate::event::{
    ApiList, CallKind, CallOutcome, ClientCall, ListedObjects, MarkerAction, MarkerWrite, Server,
};
use joinder_system::clock::Stamp;

/// For each queue. At the highest rate, a register still gets fewer writes during the slowest read.
const MAX_REMEMBERED: usize = 1 << 12;

/// An answer that later reads must not fall behind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    /// A value, a revision, or the number of a marker.
    pub number: u64,
    /// The node that has answered; empty for the cluster's endpoint.
    pub node: String,
    began: Stamp,
    pub ended: Stamp,
    pub seq: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleRead {
    pub server: Server,
    /// Empty for the cluster's endpoint.
    pub node: String,
    pub ended: Stamp,
    pub seq: u64,
    /// What was answered, and why that is wrong.
    pub description: String,
    /// What it has fallen behind.
    pub missed: Acknowledgement,
}

#[derive(Clone, Debug, Default)]
pub struct ReadChecker {
    /// The newest ones, in the order of their events.
    pub stale_reads: VecDeque<StaleRead>,
    /// By register.
    writes: BTreeMap<String, VecDeque<Acknowledgement>>,
    /// Each answer with a higher revision than all before it. etcd tells the revision of its store, and the API that of an object.
    highest_revisions: BTreeMap<Server, VecDeque<Acknowledgement>>,
    created_markers: VecDeque<Acknowledgement>,
    /// By number.
    deleted_markers: BTreeMap<u64, Acknowledgement>,
    /// What began before this time may have been undone on purpose.
    restarted: Option<Stamp>,
}

/// What is wrong with an answer, and what proves that.
type Mistake = (String, Acknowledgement);

impl ReadChecker {
    /// `is_invented` says that the call has read a value that nobody has sent.
    pub(super) fn record_call(&mut self, seq: u64, call: &ClientCall, is_invented: bool) {
        if call.outcome != CallOutcome::Ok {
            return;
        }
        if call.kind == CallKind::Read
            && let Some(mistake) = self.check_read(call, is_invented)
        {
            self.record_mistake(call.server(), &call.node, call.ended, seq, mistake);
        }

        let acknowledge = |number| Acknowledgement {
            number,
            node: call.node.clone(),
            began: call.began,
            ended: call.ended,
            seq,
        };
        if let Some(value) = call.value_written_to_register() {
            let writes = self.writes.entry(call.key.clone()).or_default();
            push_bounded(writes, acknowledge(value), MAX_REMEMBERED);
        }
        let revisions = self.highest_revisions.entry(call.server()).or_default();
        let highest = revisions.back().map_or(0, |highest| highest.number);
        if call.revision > highest && Some(call.began) >= self.restarted {
            push_bounded(revisions, acknowledge(call.revision), MAX_REMEMBERED);
        }
    }

    pub(super) fn record_list(&mut self, seq: u64, list: &ApiList) {
        if let Ok(objects) = &list.result
            && let Some(mistake) = self.check_list(objects, list.began)
        {
            self.record_mistake(Server::ApiServer, &list.node, list.ended, seq, mistake);
        }
    }

    pub(super) fn record_marker(&mut self, seq: u64, write: &MarkerWrite) {
        let acknowledgement = Acknowledgement {
            number: write.number,
            node: String::new(),
            began: write.began,
            ended: write.ended,
            seq,
        };
        if write.action == MarkerAction::Deleted {
            // A marker that a stale cache keeps is deleted again and again. The first time is the proof.
            if self.find_deletion(write.number, write.ended).is_none() {
                self.deleted_markers.insert(write.number, acknowledgement);
            }
            if self.deleted_markers.len() > MAX_REMEMBERED {
                self.deleted_markers.pop_first();
            }
        } else {
            push_bounded(&mut self.created_markers, acknowledgement, MAX_REMEMBERED);
        }
    }

    /// From now on, only newer writes must be seen. The older ones are remembered, so that a cache that keeps them is found.
    pub(super) fn restart(&mut self, now: Stamp) {
        self.restarted = Some(now);
        self.highest_revisions.clear();
        self.stale_reads.clear();
    }

    /// When writes were last undone on purpose, or a new cluster began.
    pub fn last_restart(&self) -> Option<Stamp> {
        self.restarted
    }

    /// What is wrong with the answer in the event with this number, if that is the last event.
    pub fn stale_read_in(&self, seq: u64) -> Option<&StaleRead> {
        self.stale_reads.back().filter(|read| read.seq == seq)
    }

    /// Finds a write that had replaced `value` when a read of this register began. `value` is `None` if the register did not exist.
    pub fn find_missed_write(
        &self,
        key: &str,
        value: Option<u64>,
        began: Stamp,
    ) -> Option<&Acknowledgement> {
        let writes = self.writes.get(key)?;
        let Some(value) = value else {
            return self.acknowledged_before(writes, began).next();
        };

        // A write that is not acknowledged may take effect at any time, and of two that overlap, either may be the last.
        let read_write = writes.iter().rfind(|write| write.number == value)?;
        self.acknowledged_before(writes, began)
            .take_while(|write| write.seq > read_write.seq)
            .find(|write| read_write.ended < write.began)
    }

    /// Finds the acknowledged deletion of this marker, if it came before `time`.
    pub fn find_deletion(&self, marker: u64, time: Stamp) -> Option<&Acknowledgement> {
        let deletion = self.deleted_markers.get(&marker);
        deletion.filter(|deletion| self.holds_at(deletion, time))
    }

    fn check_read(&self, read: &ClientCall, is_invented: bool) -> Option<Mistake> {
        let (client, key) = (&read.client, &read.key);
        if is_invented && let Some(write) = self.writes.get(key).and_then(VecDeque::back) {
            let value = describe_value(read.value);
            let text = format!("{client} read {value} from {key}, which nobody has written");
            return Some((text, write.clone()));
        }
        if let Some(write) = self.find_missed_write(key, read.value, read.began) {
            let (value, written) = (describe_value(read.value), write.number);
            let text =
                format!("{client} read {value} from {key} though {written} was written before");
            return Some((text, write.clone()));
        }

        let earlier = self.find_higher_revision(read.server(), read.revision, read.began)?;
        let text = format!(
            "{client} read {key} at revision {}, although an earlier answer had revision {}",
            read.revision, earlier.number
        );
        Some((text, earlier.clone()))
    }

    fn check_list(&self, list: &ListedObjects, began: Stamp) -> Option<Mistake> {
        let mut markers = list.markers.iter();
        if let Some(deletion) = markers.find_map(|marker| self.find_deletion(*marker, began)) {
            let marker = deletion.number;
            let text = format!("its list has marker {marker}, a ConfigMap that was deleted before");
            return Some((text, deletion.clone()));
        }

        // A marker may be deleted as soon as there is a higher one.
        let highest = list.markers.iter().max().copied().unwrap_or(0);
        let creation = self
            .acknowledged_before(&self.created_markers, began)
            .next();
        if let Some(creation) = creation.filter(|creation| creation.number > highest) {
            let marker = creation.number;
            let text =
                format!("its list lacks marker {marker}, a ConfigMap that was created before");
            return Some((text, creation.clone()));
        }

        if let Some(write) = self.find_missed_write(API_REGISTER_KEY, list.value, began) {
            let (value, written) = (describe_value(list.value), write.number);
            let text = format!(
                "its list has {value} in joinder's ConfigMap, although {written} was written before"
            );
            return Some((text, write.clone()));
        }

        let earlier = self.find_higher_revision(Server::ApiServer, list.revision, began)?;
        let text = format!(
            "its list has revision {}, although an earlier answer had revision {}",
            list.revision, earlier.number
        );
        Some((text, earlier.clone()))
    }

    /// An answer without a revision has 0.
    fn find_higher_revision(
        &self,
        server: Server,
        revision: u64,
        began: Stamp,
    ) -> Option<&Acknowledgement> {
        let revisions = self.highest_revisions.get(&server)?;
        let highest = self.acknowledged_before(revisions, began).next()?;
        (1..highest.number).contains(&revision).then_some(highest)
    }

    /// Those that hold at `time`, the newest first.
    fn acknowledged_before<'a>(
        &'a self,
        queue: &'a VecDeque<Acknowledgement>,
        time: Stamp,
    ) -> impl Iterator<Item = &'a Acknowledgement> {
        let newest_first = queue.iter().rev();
        newest_first.filter(move |answer| self.holds_at(answer, time))
    }

    fn holds_at(&self, answer: &Acknowledgement, time: Stamp) -> bool {
        answer.ended < time && Some(answer.began) >= self.restarted
    }

    fn record_mistake(
        &mut self,
        server: Server,
        node: &str,
        ended: Stamp,
        seq: u64,
        (description, missed): Mistake,
    ) {
        let stale_read = StaleRead {
            server,
            node: node.to_owned(),
            ended,
            seq,
            description,
            missed,
        };
        push_bounded(&mut self.stale_reads, stale_read, MAX_REMEMBERED);
    }
}

fn describe_value(value: Option<u64>) -> String {
    value.map_or("nothing".to_owned(), |value| value.to_string())
}
