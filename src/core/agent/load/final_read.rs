//! Reads what the store holds at the end of a run.

use std::collections::BTreeMap;

use super::member_connection::{MemberConnection, MemberError};
use crate::etcd::EtcdAccess;
use joinder_model::event::FINAL_READER_NAME;
use joinder_model::event::write_ids::{REGISTER_COUNT, goes_to_register, register_key};
use joinder_model::event::{CallKind, ClientCall, FinalRead};
use joinder_system::clock::Stamp;

/// Where the keys are that are written only once, below the prefix.
const UNIQUE_KEYS_FOLDER: &str = "own/";

/// Reads, at the end of a run, what joinder's test clients have written to etcd below `prefix`, so that lost writes can be
/// found. `node` is the name of this node.
///
/// The clients use two kinds of keys. Unique keys are written once, so it is enough to list them. Registers are a few keys
/// that all clients overwrite, so their values are read.
pub(crate) async fn read_final_state(
    access: &EtcdAccess,
    prefix: &str,
    node: &str,
) -> Result<FinalRead, MemberError> {
    let member = MemberConnection::new(access, prefix);
    let began = Stamp::now();

    let client = member.client().await?;
    let full_keys = client
        .list_keys(&format!("{prefix}{UNIQUE_KEYS_FOLDER}"))
        .await?;
    let keys_below_prefix = full_keys.iter().filter_map(|key| key.strip_prefix(prefix));
    // There can be very many keys, so they are sent to the host as ranges of their numbers.
    let unique_keys = group_into_ranges(keys_below_prefix);

    let mut registers = Vec::new();
    for index in 0..REGISTER_COUNT {
        registers.push(read_register(&member, register_key(index), node).await);
    }
    Ok(FinalRead {
        began,
        unique_keys,
        registers,
    })
}

/// Reads a register, one of the etcd keys that all of joinder's test clients overwrite. Returns a record of the read in the
/// same form as those of the clients' own calls, so that they can be checked together.
async fn read_register(member: &MemberConnection, key: String, node: &str) -> ClientCall {
    let began = Stamp::now();
    let finished = member.get(&key).await;

    ClientCall {
        client: FINAL_READER_NAME.to_owned(),
        node: node.to_owned(),
        kind: CallKind::Read,
        key,
        value: finished.value_read,
        began,
        ended: Stamp::now(),
        outcome: finished.outcome,
        revision: finished.revision,
    }
}

/// Summarises numbered keys by folder: `a/1, a/2, a/3, b/7` gives `{"a/": [(1, 3)], "b/": [(7, 7)]}`. Other keys are
/// ignored.
fn group_into_ranges<'a>(keys: impl Iterator<Item = &'a str>) -> BTreeMap<String, Vec<(u64, u64)>> {
    let mut numbers_by_folder: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for (folder, number) in keys.filter_map(split_numbered_key) {
        numbers_by_folder.entry(folder).or_default().push(number);
    }

    numbers_by_folder
        .into_iter()
        .map(|(folder, numbers)| (folder, consecutive_ranges(numbers)))
        .collect()
}

/// Splits `own/a/7` into `own/a/` and 7.
fn split_numbered_key(key: &str) -> Option<(String, u64)> {
    let (folder, name) = key.rsplit_once('/')?;
    Some((format!("{folder}/"), name.parse().ok()?))
}

/// Sorts numbers, and returns the first and last of each range without gaps: `1, 2, 3, 7` gives `(1, 3), (7, 7)`. The
/// number of a write to a register is no gap, so that a healthy run of any length has few ranges.
fn consecutive_ranges(mut numbers: Vec<u64>) -> Vec<(u64, u64)> {
    numbers.sort_unstable();

    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for number in numbers {
        match ranges.last_mut() {
            Some((_, last)) if (*last + 1..number).all(goes_to_register) => *last = number,
            _ => ranges.push((number, number)),
        }
    }
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_unique_key_ends_a_range() {
        let stored = (1..100_000).filter(|number| !goes_to_register(*number) && *number != 12);

        assert_eq!(
            consecutive_ranges(stored.collect()),
            [(1, 11), (13, 99_999)]
        );
    }

    #[test]
    fn numbers_that_follow_each_other_are_one_range() {
        let keys = [
            "own/cp-1/1",
            "own/cp-1/10",
            "own/cp-1/2",
            "own/cp-1/x",
            "own/cp-2/7",
            "own/cp-1/9",
            "odd",
        ];
        let expected = [
            ("own/cp-1/".to_owned(), vec![(1, 2), (9, 10)]),
            ("own/cp-2/".to_owned(), vec![(7, 7)]),
        ];
        assert_eq!(
            group_into_ranges(keys.into_iter()),
            BTreeMap::from(expected)
        );
    }
}
