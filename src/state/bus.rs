//! The event bus: all listeners get the same events in the same order, and the state always includes the last one.
//!
//! Listeners, which write all output, get events without secrets. The state and the watchers get them unchanged, so that masking cannot
//! change a verdict.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::mpsc;

use super::State;
use crate::event::{Entry, Event, Work};
use crate::sys::clock::Stamp;
use crate::sys::lock;

/// Publishes events. Clones share the same bus.
#[derive(Clone, Default)]
pub struct Bus(Arc<Mutex<Stream>>);

/// Called for each event with the resulting state, before the next event is applied. Returns events to publish in response;
/// `None` unsubscribes. It must not use the bus itself.
pub type Watcher = Box<dyn FnMut(&Entry, &State) -> Option<Vec<Event>> + Send>;

#[derive(Default)]
struct Stream {
    seq: u64,
    state: State,
    watchers: Vec<Watcher>,
    listeners: Vec<mpsc::UnboundedSender<Entry>>,
}

impl Bus {
    /// A bus without listeners.
    pub fn new() -> Self {
        Self::default()
    }

    /// All events from now on, without secrets. Unbounded, so that a slow listener does not slow down the cluster being measured.
    pub fn subscribe(&self) -> mpsc::UnboundedReceiver<Entry> {
        let (tx, rx) = mpsc::unbounded_channel();
        self.stream().listeners.push(tx);
        rx
    }

    /// Adds a watcher. It must be quick: all publishers wait for it.
    pub fn watch(&self, watcher: Watcher) {
        self.stream().watchers.push(watcher);
    }

    /// Sends an event to all listeners; returns its number.
    pub fn publish(&self, event: Event) -> u64 {
        let mut stream = self.stream();
        let seq = stream.seq + 1;
        stream.publish([event].into());
        seq
    }

    /// Publishes a [`Event::Note`].
    pub fn note(&self, text: impl Into<String>) {
        self.publish(Event::Note { text: text.into() });
    }

    /// Publishes a [`Event::Warning`].
    pub fn warn(&self, text: impl Into<String>) {
        self.publish(Event::Warning { text: text.into() });
    }

    /// Publishes that work on a node or cluster has just ended.
    pub fn worked(&self, work: Work, on: &str, began: Stamp) {
        self.publish(Event::Worked {
            work,
            on: on.to_owned(),
            began,
            took: Stamp::now().since(began),
        });
    }

    /// Publishes an event and reads the resulting state before another event can change it. `read` must not use the bus.
    pub fn publish_and_read<T>(&self, event: Event, read: impl FnOnce(&State) -> T) -> T {
        let mut stream = self.stream();
        stream.publish([event].into());
        read(&stream.state)
    }

    /// Reads the current state. `read` must not use the bus.
    pub fn state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.stream().state)
    }

    /// Publishes the time spans of joins whose nodes were never seen Ready.
    pub fn report_open_joins(&self) {
        let mut stream = self.stream();
        let open = stream.state.cluster.open_joins();
        stream.publish(open.into());
    }

    /// Ends the stream for all listeners.
    pub fn close(&self) {
        self.stream().listeners.clear();
    }

    fn stream(&self) -> MutexGuard<'_, Stream> {
        lock(&self.0)
    }
}

impl Stream {
    fn publish(&mut self, mut waiting: VecDeque<Event>) {
        while let Some(event) = waiting.pop_front() {
            self.seq += 1;
            let entry = Entry {
                seq: self.seq,
                at: Stamp::now(),
                event,
            };
            waiting.extend(self.state.apply(&entry));
            let state = &self.state;
            self.watchers.retain_mut(|watcher| {
                watcher(&entry, state)
                    .map(|follow| waiting.extend(follow))
                    .is_some()
            });

            if !self.listeners.is_empty() {
                let entry = entry.masked();
                self.listeners
                    .retain(|listener| listener.send(entry.clone()).is_ok());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{EtcdSample, Member, MemberId};

    fn note(text: &str) -> Event {
        Event::Note { text: text.into() }
    }

    #[tokio::test]
    async fn all_listeners_hear_the_same_order_and_the_end() {
        let bus = Bus::new();
        let (mut a, mut b) = (bus.subscribe(), bus.subscribe());
        for text in ["x", "y"] {
            bus.publish(note(text));
        }
        bus.close();
        for listener in [&mut a, &mut b] {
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
        let mut left = 1;
        bus.watch(Box::new(move |entry, state| {
            assert_eq!(state.cluster.lives.len(), 1, "the state includes the event");
            left -= 1;
            (left >= 0 && matches!(entry.event, Event::Etcd { .. })).then(|| vec![note("seen")])
        }));
        let member = Member {
            id: MemberId(1),
            name: "a".into(),
            ..Member::default()
        };
        let sample = EtcdSample {
            seen: Stamp::now(),
            members: Some(vec![member]),
            status: None,
            error: None,
            gap_ms: None,
            looks: 1,
            missed: 0,
        };
        assert_eq!(
            bus.publish(Event::Etcd {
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
        let mut words = Vec::new();
        while let Some(entry) = events.recv().await {
            words.push(match entry.event {
                Event::Member { moment, .. } => format!("{moment:?}"),
                Event::Note { text } => text,
                other => format!("{other:?}")
                    .split(' ')
                    .next()
                    .unwrap_or_default()
                    .to_owned(),
            });
        }
        assert_eq!(words, ["Etcd", "Founded", "Started", "seen", "later"]);
    }

    #[test]
    fn listeners_get_no_secret_and_watchers_the_original() {
        const TOKEN: &str = "onabus.0123456789abcdef";
        let bus = Bus::new();
        let mut events = bus.subscribe();
        bus.watch(Box::new(|entry, _| {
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
        });

        let mut next = || events.try_recv().expect("an event").event;
        assert!(matches!(next(), Event::KubeadmStarted { argv, .. } if argv == ["[redacted]"]));
        assert!(
            matches!(next(), Event::Note { text } if text == "[redacted] is the original: true")
        );
    }
}
