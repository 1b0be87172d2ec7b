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
    has_forgotten_calls: bool,
}

impl<'a> RegisterWrites<'a> {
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

        // A slow write may be acknowledged after one that started later.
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
            has_forgotten_calls: register.dropped_until.is_some(),
        }
    }

    /// What is wrong if a read that started at this time returns this value.
    pub(super) fn check_read(&self, value: Option<u64>, read_began: Stamp) -> Option<ReadAnomaly> {
        let newest = self.newest_write_before(read_began);
        let Some(value) = value else {
            return newest.map(ReadAnomaly::missed);
        };

        let Some(origin) = self.by_value.get(&value) else {
            let may_be_unrecorded = self.has_forgotten_calls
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

        match (origin.ended, newest) {
            (Some(origin_ended), Some(newest)) if origin_ended < newest.began => {
                Some(ReadAnomaly::missed(newest))
            }
            _ => None,
        }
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
