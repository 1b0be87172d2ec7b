//! Fills the store before a run, and reads what it holds at the end.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::stream::{self, StreamExt, TryStreamExt};

use super::etcd::{MemberConnection, MemberError};
use crate::agent::etcd::{EtcdAccess, EtcdClient, EtcdError};
use crate::event::write_ids::{REGISTER_COUNT, register_key};
use crate::event::{CallKind, ClientCall, FinalRead};
use crate::sys::clock::Stamp;

/// etcd takes requests of up to 1.5 MiB.
const MAX_VALUE_BYTES: u64 = 1 << 20;
const PARALLEL_WRITES: usize = 4;
/// A member under load may pause.
const PUT_ATTEMPTS: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Writes this many bytes below `prefix`, in values of at most 1 MiB.
pub(in crate::agent) async fn preload(
    access: &EtcdAccess,
    prefix: &str,
    total_bytes: u64,
) -> Result<(), MemberError> {
    let client = MemberConnection::new(access, prefix).client().await?;

    let writes = stream::iter(0..total_bytes.div_ceil(MAX_VALUE_BYTES)).map(|index| {
        let size = MAX_VALUE_BYTES.min(total_bytes - index * MAX_VALUE_BYTES);
        put_with_retries(&client, format!("{prefix}{index}"), size)
    });
    Ok(writes
        .buffer_unordered(PARALLEL_WRITES)
        .try_collect::<()>()
        .await?)
}

/// Writing the same value to the same key again is safe.
async fn put_with_retries(client: &EtcdClient, key: String, size: u64) -> Result<(), EtcdError> {
    let value = vec![b'.'; usize::try_from(size).unwrap_or(0)];
    let mut attempt = 1;
    loop {
        match client.put(&key, value.clone()).await {
            Ok(_revision) => return Ok(()),
            Err(error) if attempt == PUT_ATTEMPTS => return Err(error),
            Err(_) => attempt += 1,
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Reads everything that the writers have written.
pub(in crate::agent) async fn read_final_state(
    access: &EtcdAccess,
    prefix: &str,
    node: &str,
) -> Result<FinalRead, MemberError> {
    let member = MemberConnection::new(access, prefix);
    let began = Stamp::now();

    let client = member.client().await?;
    let keys = client.list_keys(&format!("{prefix}own/")).await?;
    let numbers = group_into_ranges(keys.iter().filter_map(|key| key.strip_prefix(prefix)));

    let mut registers = Vec::new();
    for index in 0..REGISTER_COUNT {
        registers.push(read_register(&member, register_key(index), node).await);
    }
    Ok(FinalRead {
        began,
        unique_keys: numbers,
        registers,
    })
}

async fn read_register(member: &MemberConnection, key: String, node: &str) -> ClientCall {
    let began = Stamp::now();
    let outcome = member.get(&key).await;

    ClientCall {
        client: "judge".to_owned(),
        node: node.to_owned(),
        kind: CallKind::Read,
        key,
        value: outcome.value,
        began,
        ended: Stamp::now(),
        outcome: outcome.end,
        revision: outcome.revision,
    }
}

/// The numbers at the end of the keys, as ranges, grouped by the rest of the key.
fn group_into_ranges<'a>(keys: impl Iterator<Item = &'a str>) -> BTreeMap<String, Vec<(u64, u64)>> {
    let mut numbers_by_prefix: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for key in keys {
        if let Some((folder, name)) = key.rsplit_once('/')
            && let Ok(number) = name.parse()
        {
            numbers_by_prefix
                .entry(format!("{folder}/"))
                .or_default()
                .push(number);
        }
    }

    numbers_by_prefix
        .into_iter()
        .map(|(prefix, numbers)| (prefix, consecutive_ranges(numbers)))
        .collect()
}

/// The first and last number of each range without gaps.
fn consecutive_ranges(mut numbers: Vec<u64>) -> Vec<(u64, u64)> {
    numbers.sort_unstable();

    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for number in numbers {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == number => *last = number,
            _ => ranges.push((number, number)),
        }
    }
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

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
