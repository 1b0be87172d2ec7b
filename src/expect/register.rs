//! The writes of one register: who wrote a value, and was it overwritten before it was read?

use std::collections::BTreeMap;

use crate::event::Op;
use crate::state::{History, Register, RegisterCall};
use crate::sys::clock::Stamp;

/// A register's writes, prepared for queries.
pub(super) struct Writes<'a> {
    by_value: BTreeMap<u64, &'a RegisterCall>,
    /// Acknowledged writes by end time; each entry is the one that started last until then.
    latest: Vec<(Stamp, &'a RegisterCall)>,
    whole: bool,
}

/// What is wrong with a value that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Wrong {
    /// It was already overwritten by this write, or it was missing after this write.
    Superseded {
        /// The write's value.
        by: u64,
        /// The write's event.
        seq: u64,
    },
    /// It was never written.
    Unwritten,
}

impl<'a> Writes<'a> {
    pub(super) fn of(register: &'a Register) -> Self {
        let writes = || register.calls.iter().filter(|call| call.op == Op::Write);
        let by_value = writes()
            .filter_map(|call| Some((call.value?, call)))
            .collect();
        let mut latest: Vec<(Stamp, &RegisterCall)> = writes()
            .filter_map(|call| Some((call.ended?, call)))
            .collect();
        latest.sort_by_key(|(ended, _)| *ended);
        for at in 1..latest.len() {
            if latest[at - 1].1.began > latest[at].1.began {
                latest[at].1 = latest[at - 1].1;
            }
        }
        Self {
            by_value,
            latest,
            whole: register.forgotten.is_none(),
        }
    }

    /// Of the writes acknowledged before `at`, the one that started last.
    fn before(&self, at: Stamp) -> Option<&'a RegisterCall> {
        let behind = self.latest.partition_point(|(ended, _)| *ended < at);
        Some(self.latest[behind.checked_sub(1)?].1)
    }

    /// What is wrong if a read that started at `began` returns this value.
    pub(super) fn wrong(
        &self,
        history: &History,
        key: &str,
        value: Option<u64>,
        began: Stamp,
    ) -> Option<Wrong> {
        let last = self.before(began);
        let superseded = |write: &RegisterCall| Wrong::Superseded {
            by: write.value.unwrap_or(0),
            seq: write.seq,
        };
        let Some(value) = value else {
            return last.map(superseded);
        };
        match self.by_value.get(&value) {
            Some(write) => last
                .filter(|last| write.ended.is_some_and(|ended| ended < last.began))
                .map(superseded),
            // its write may not have been recorded
            None if !self.whole || history.unreported(key, value).is_some() => None,
            None => Some(Wrong::Unwritten),
        }
    }
}
