//! The writes of one register: who wrote a value, and was it overwritten before it was read?

use std::collections::BTreeMap;

use crate::event::CallKind;
use crate::state::{ClientHistory, RegisterCall, RegisterHistory};
use crate::sys::clock::Stamp;

/// Why a read should not have returned its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ReadAnomaly {
    /// It returned an older value, or none, although this write had been acknowledged.
    MissedWrite {
        value: u64,
        event_number: u64,
    },
    NeverWritten,
}

/// Of the writes that were acknowledged until a time, the one that started last.
struct NewestWrite<'a> {
    until: Stamp,
    write: &'a RegisterCall,
}

/// A register's writes, prepared to check reads against them.
pub(super) struct RegisterWrites<'a> {
    history: &'a ClientHistory,
    key: &'a str,
    by_value: BTreeMap<u64, &'a RegisterCall>,
    /// One entry for each acknowledgement, in their order.
    newest_over_time: Vec<NewestWrite<'a>>,
    has_dropped_calls: bool,
}

impl<'a> RegisterWrites<'a> {
    /// Indexes the writes of one register, which is a key that joinder's test clients overwrite
    /// again and again. The writes can then be looked up by their value, and by which was the
    /// newest acknowledged one at any time.
    pub(super) fn new(
        history: &'a ClientHistory,
        key: &'a str,
        register: &'a RegisterHistory,
    ) -> Self {
        let writes: Vec<&RegisterCall> = register
            .calls
            .iter()
            .filter(|call| call.kind == CallKind::Write)
            .collect();

        let mut by_value = BTreeMap::new();
        for &write in &writes {
            if let Some(value) = write.value {
                by_value.insert(value, write);
            }
        }

        Self {
            history,
            key,
            by_value,
            newest_over_time: newest_write_over_time(&writes),
            has_dropped_calls: register.dropped_until.is_some(),
        }
    }

    /// Checks a read of this register that began at `read_began` and returned `value`, which is
    /// `None` if the key did not exist. Returns what is wrong with the read, or `None` if it is
    /// valid.
    ///
    /// A read must not return a value that was never written, nor one that an acknowledged write
    /// had already replaced when the read began.
    pub(super) fn check_read(&self, value: Option<u64>, read_began: Stamp) -> Option<ReadAnomaly> {
        let newest_write = self.newest_write_before(read_began);
        let Some(value) = value else {
            // Finding no key is only right if no write had been acknowledged.
            return newest_write.map(ReadAnomaly::missed);
        };

        let Some(write_of_value) = self.by_value.get(&value) else {
            if self.may_have_unrecorded_write(value) {
                return None;
            }
            return Some(ReadAnomaly::NeverWritten);
        };

        // Of two writes that overlap in time, either may have taken effect last.
        if let Some(newest_write) = newest_write
            && let Some(value_acknowledged_at) = write_of_value.ended
            && value_acknowledged_at < newest_write.began
        {
            return Some(ReadAnomaly::missed(newest_write));
        }
        None
    }

    /// Whether this value may have been written although the history has no such write: old calls
    /// were dropped, or a client was stopped before it could report the write.
    fn may_have_unrecorded_write(&self, value: u64) -> bool {
        let unreported_write = self.history.earliest_unreported_write(self.key, value);
        self.has_dropped_calls || unreported_write.is_some()
    }

    /// Of the writes that were acknowledged before this time, the one that started last.
    fn newest_write_before(&self, time: Stamp) -> Option<&'a RegisterCall> {
        let count = self
            .newest_over_time
            .partition_point(|newest| newest.until < time);
        self.newest_over_time[..count]
            .last()
            .map(|newest| newest.write)
    }
}

/// Returns an entry for each time at which one of these writes to a key was acknowledged, in the
/// order of those times. Each has the write that started last among all acknowledged until then.
/// That is not always the one just acknowledged: a slow write can be overtaken by a later one.
fn newest_write_over_time<'a>(writes: &[&'a RegisterCall]) -> Vec<NewestWrite<'a>> {
    let mut acknowledgements = Vec::new();
    for &write in writes {
        if let Some(acknowledged_at) = write.ended {
            acknowledgements.push((acknowledged_at, write));
        }
    }
    acknowledgements.sort_by_key(|(acknowledged_at, _)| *acknowledged_at);

    let mut entries: Vec<NewestWrite<'a>> = Vec::new();
    for (acknowledged_at, write) in acknowledgements {
        let started_last = match entries.last() {
            Some(previous) if previous.write.began > write.began => previous.write,
            _ => write,
        };
        entries.push(NewestWrite {
            until: acknowledged_at,
            write: started_last,
        });
    }
    entries
}

impl ReadAnomaly {
    fn missed(write: &RegisterCall) -> Self {
        Self::MissedWrite {
            value: write.value.unwrap_or(0),
            event_number: write.seq,
        }
    }
}
