//! Fills the store before a run.

use std::time::Duration;

use futures_util::stream::{self, StreamExt, TryStreamExt};

use super::member_connection::{MemberConnection, MemberError};
use crate::etcd::{EtcdAccess, EtcdClient, EtcdError};

/// etcd syncs the writes that are in flight together, so many small ones take no longer than a few large ones.
const MAX_BYTES_IN_FLIGHT: u64 = 4 << 20;
const MAX_PARALLEL_WRITES: usize = 256;
/// A member under load may pause.
const PUT_ATTEMPTS: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Fills etcd with `total_bytes` of data before a run, in numbered keys below `prefix` whose values have at most `value_bytes`.
pub(crate) async fn preload(
    access: &EtcdAccess,
    prefix: &str,
    total_bytes: u64,
    value_bytes: u64,
) -> Result<(), MemberError> {
    let client = MemberConnection::new(access, prefix).client().await?;

    let key_count = total_bytes.div_ceil(value_bytes);
    let writes = stream::iter(0..key_count).map(|index| {
        let remaining_bytes = total_bytes - index * value_bytes;
        let value_size = remaining_bytes.min(value_bytes);
        put_with_retries(&client, format!("{prefix}{index}"), value_size)
    });

    let parallel_writes = usize::try_from(MAX_BYTES_IN_FLIGHT / value_bytes).unwrap_or(usize::MAX);
    writes
        .buffer_unordered(parallel_writes.clamp(1, MAX_PARALLEL_WRITES))
        .try_collect::<()>()
        .await?;
    Ok(())
}

/// Writes a filler value of `size` bytes, with up to [`PUT_ATTEMPTS`] attempts. Repeating is safe even if an attempt has taken
/// effect, because key and value are the same.
async fn put_with_retries(client: &EtcdClient, key: String, size: u64) -> Result<(), EtcdError> {
    // The conversion cannot fail on a 64-bit machine.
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
