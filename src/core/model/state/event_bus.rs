//! The event bus: all listeners get the same events in the same order, and the state always includes the last one.
//!
//! Listeners, which write all output, get events without secrets. The state and the watchers get them unchanged, so that masking cannot
//! change a verdict.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::mpsc;

use super::RunState;
use crate::event::{Event, EventRecord, Operation, Substitution};
use joinder_system::clock::Stamp;
use joinder_system::lock;

/// Publishes events. Clones share the same bus.
#[derive(Clone, Default)]
pub struct Bus(Arc<Mutex<Stream>>);

/// Called for each event with the resulting state, before the next event is applied. Returns events to publish in response;
/// `None` unsubscribes. It must not use the bus itself.
type Watcher = Box<dyn FnMut(&EventRecord, &RunState) -> Option<Vec<Event>> + Send>;

#[derive(Default)]
struct Stream {
    seq: u64,
    state: RunState,
    watchers: Vec<Watcher>,
    listeners: Vec<mpsc::UnboundedSender<EventRecord>>,
}

impl Bus {
    pub fn new() -> Self {
        Self::default()
    }

    /// All events from now on, without secrets. Unbounded, so that a slow listener does not slow down the cluster being measured.
    pub fn subscribe(&self) -> mpsc::UnboundedReceiver<EventRecord> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.lock_stream().listeners.push(sender);
        receiver
    }

    /// Adds a watcher. It must be quick: all publishers wait for it.
    pub fn add_watcher(&self, watcher: Watcher) {
        self.lock_stream().watchers.push(watcher);
    }

    /// Sends an event to all listeners; returns its number.
    pub fn publish(&self, event: Event) -> u64 {
        let mut stream = self.lock_stream();
        let seq = stream.seq + 1;
        stream.publish([event].into());
        seq
    }

    pub fn note(&self, text: impl Into<String>) {
        self.publish(Event::Note { text: text.into() });
    }

    pub fn warn(&self, text: impl Into<String>) {
        self.publish(Event::Warning { text: text.into() });
    }

    /// Keeps the running case from passing.
    pub fn record_substitution(&self, substitution: Substitution) {
        let substitution = Box::new(substitution);
        self.publish(Event::Substituted { substitution });
    }

    /// Publishes that an operation on a node or cluster has just ended.
    pub fn publish_operation(&self, operation: Operation, target: &str, began: Stamp) {
        self.publish(Event::OperationFinished {
            operation,
            target: target.to_owned(),
            began,
            duration: Stamp::now().since(began),
        });
    }

    /// Publishes an event and reads the resulting state before another event can change it. `read` must not use the bus.
    pub fn publish_and_read<T>(&self, event: Event, read: impl FnOnce(&RunState) -> T) -> T {
        let mut stream = self.lock_stream();
        stream.publish([event].into());
        read(&stream.state)
    }

    /// Reads the current state. `read` must not use the bus.
    pub fn read_state<T>(&self, read: impl FnOnce(&RunState) -> T) -> T {
        read(&self.lock_stream().state)
    }

    /// Publishes the time spans of joins whose nodes were never seen Ready.
    pub fn report_open_joins(&self) {
        let mut stream = self.lock_stream();
        let spans = stream.state.cluster.finish_open_joins();
        stream.publish(spans.into());
    }

    /// Passes the events of a case that has run elsewhere on to the listeners. The events keep their times, and are
    /// renumbered to follow the last event of this bus.
    pub fn append_case(&self, events: Vec<EventRecord>) {
        let mut stream = self.lock_stream();
        let Some(first_event) = events.first() else {
            return;
        };
        let renumbering = Renumbering {
            old_first_seq: first_event.seq,
            new_first_seq: stream.seq + 1,
        };

        for mut entry in events {
            renumbering.apply_to(&mut entry);
            stream.seq = entry.seq;
            stream.send_to_listeners(entry);
        }
    }

    /// Ends the stream for all listeners.
    pub fn close(&self) {
        self.lock_stream().listeners.clear();
    }

    fn lock_stream(&self) -> MutexGuard<'_, Stream> {
        lock(&self.0)
    }
}

impl Stream {
    /// Numbers each event, applies it to the state, and sends it to the listeners. The state and the watchers
    /// (callbacks that react to events) can produce further events, which join the end of the queue.
    fn publish(&mut self, mut pending: VecDeque<Event>) {
        while let Some(event) = pending.pop_front() {
            self.seq += 1;
            let entry = EventRecord {
                seq: self.seq,
                time: Stamp::now(),
                event,
            };

            pending.extend(self.state.apply(&entry));
            pending.extend(self.call_watchers(&entry));
            self.send_to_listeners(entry);
        }
    }

    /// Calls each watcher with the event and the new state, and returns the events that they want published. A watcher that returns
    /// `None` has finished, and is removed.
    fn call_watchers(&mut self, entry: &EventRecord) -> Vec<Event> {
        let mut responses = Vec::new();
        self.watchers.retain_mut(|watcher| {
            let response = watcher(entry, &self.state);
            let keeps_watching = response.is_some();
            responses.extend(response.unwrap_or_default());
            keeps_watching
        });
        responses
    }

    /// Sends the event, with its secrets masked, to each listener. Listeners whose receivers were dropped are removed.
    fn send_to_listeners(&mut self, entry: EventRecord) {
        if self.listeners.is_empty() {
            return;
        }

        let masked = entry.mask_secrets();
        self.listeners
            .retain(|listener| listener.send(masked.clone()).is_ok());
    }
}

/// Shifts the numbers of a series of events, so that the series starts at another number.
struct Renumbering {
    old_first_seq: u64,
    new_first_seq: u64,
}

impl Renumbering {
    /// Changes the event's own number, and the numbers of the events that it cites as evidence.
    fn apply_to(&self, entry: &mut EventRecord) {
        entry.seq = self.new_seq(entry.seq);
        if let Event::Judged { judgement, .. } = &mut entry.event {
            for cited_seq in &mut judgement.evidence {
                *cited_seq = self.new_seq(*cited_seq);
            }
        }
    }

    fn new_seq(&self, old_seq: u64) -> u64 {
        (self.new_first_seq + old_seq).saturating_sub(self.old_first_seq)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{EtcdSample, Member, MemberId};
    use crate::state::fixture::empty_sample;

    fn note(text: &str) -> Event {
        Event::Note { text: text.into() }
    }

    #[tokio::test]
    async fn all_listeners_get_the_same_order_and_the_end() {
        let bus = Bus::new();
        let listeners = [bus.subscribe(), bus.subscribe()];
        for text in ["x", "y"] {
            bus.publish(note(text));
        }
        bus.close();

        for mut listener in listeners {
            let mut seqs = Vec::new();
            while let Some(entry) = listener.recv().await {
                seqs.push(entry.seq);
            }
            assert_eq!(seqs, [1, 2]);
        }
    }

    #[tokio::test]
    async fn what_follows_from_an_event_comes_right_after_it() {
        let bus = Bus::new();
        let mut events = bus.subscribe();
        bus.add_watcher(Box::new(|entry, state| {
            assert_eq!(
                state.cluster.members.len(),
                1,
                "the state includes the event"
            );
            match entry.event {
                Event::EtcdSampled { .. } => Some(vec![note("response")]),
                _ => None,
            }
        }));

        let member = Member {
            id: MemberId(1),
            name: "a".into(),
            ..Member::default()
        };
        let sample = EtcdSample {
            members: Some(vec![member]),
            ..empty_sample(Stamp::now())
        };
        assert_eq!(
            bus.publish(Event::EtcdSampled {
                node: "a".into(),
                sample
            }),
            1
        );
        assert_eq!(
            bus.publish(note("later")),
            5,
            "founded, started, and the watcher's event"
        );
        bus.close();

        let mut labels = Vec::new();
        while let Some(entry) = events.recv().await {
            labels.push(match entry.event {
                Event::EtcdSampled { .. } => "Etcd".to_owned(),
                Event::MemberMilestone { milestone, .. } => format!("{milestone:?}"),
                Event::Note { text } => text,
                other => panic!("{other:?}"),
            });
        }
        assert_eq!(labels, ["Etcd", "Founded", "Started", "response", "later"]);
    }

    #[test]
    fn listeners_get_no_secret_and_watchers_the_original() {
        const TOKEN: &str = "onabus.0123456789abcdef";
        let bus = Bus::new();
        let mut events = bus.subscribe();
        bus.add_watcher(Box::new(|entry, _| {
            let Event::KubeadmStarted { argv, .. } = &entry.event else {
                return None;
            };
            Some(vec![note(&format!(
                "{} is the original: {}",
                argv[0],
                argv[0] == TOKEN
            ))])
        }));

        bus.publish(Event::KubeadmStarted {
            node: "a".into(),
            argv: vec![TOKEN.into()],
            pid: None,
        });

        let started = events.try_recv().expect("an event").event;
        let response = events.try_recv().expect("an event").event;
        assert!(matches!(started, Event::KubeadmStarted { argv, .. } if argv == ["[redacted]"]));
        assert!(
            matches!(response, Event::Note { text } if text == "[redacted] is the original: true")
        );
    }
}
