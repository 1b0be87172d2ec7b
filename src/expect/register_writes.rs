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
        seq: u64,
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
        let mut by_value = BTreeMap::new();
        let mut newest_over_time = Vec::new();
        for write in register
            .calls
            .iter()
            .filter(|call| call.kind == CallKind::Write)
        {
            if let Some(value) = write.value {
                by_value.insert(value, write);
            }
            if let Some(ended) = write.ended {
                newest_over_time.push(NewestWrite {
                    until: ended,
                    write,
                });
            }
        }

        // Each entry is to hold the write that started last among those acknowledged so far. That
        // is the previous entry's write if a slow write was acknowledged after a later one.
        newest_over_time.sort_by_key(|newest| newest.until);
        for index in 1..newest_over_time.len() {
            let previous = newest_over_time[index - 1].write;
            if previous.began > newest_over_time[index].write.began {
                newest_over_time[index].write = previous;
            }
        }

        Self {
            history,
            key,
            by_value,
            newest_over_time,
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
            // The write may have been dropped from the history, or its client may have been lost
            // before it could report it.
            let may_be_unrecorded = self.has_dropped_calls
                || self
                    .history
                    .earliest_unreported_write(self.key, value)
                    .is_some();
            return if may_be_unrecorded {
                None
            } else {
                Some(ReadAnomaly::NeverWritten)
            };
        };

        if let Some(newest_write) = newest_write
            && write_of_value
                .ended
                .is_some_and(|ended| ended < newest_write.began)
        {
            return Some(ReadAnomaly::missed(newest_write));
        }
        None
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

impl ReadAnomaly {
    fn missed(write: &RegisterCall) -> Self {
        Self::MissedWrite {
            value: write.value.unwrap_or(0),
            seq: write.seq,
        }
    }
}
