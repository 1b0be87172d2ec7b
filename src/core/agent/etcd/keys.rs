//! Keys and values, through one member.

use etcd_client::{GetOptions, GetResponse, ResponseHeader};
use futures_util::stream::{self, StreamExt, TryStreamExt};

use super::call_error::EtcdError;
use super::member_client::EtcdClient;

/// Keeps an answer far below the client's limit of 4 MiB.
const KEYS_PER_PAGE: i64 = 4_000;
/// In a request, etcd takes this for its newest revision.
const NEWEST_REVISION: i64 = 0;
/// The prefix of entries that only fill the store.
const FILL_PREFIX: &str = "joinder/fill/";
const PARALLEL_FILL_WRITES: usize = 16;

pub(crate) struct ReadResult {
    /// `None` if the key does not exist.
    pub(crate) value: Option<Vec<u8>>,
    /// The revision of the store, not of the key.
    pub(crate) revision: u64,
}

/// The key at which a page of a list begins, and the revision at which it is read.
struct PageStart {
    key: Vec<u8>,
    revision: i64,
}

impl PageStart {
    fn first(prefix: &str) -> Self {
        Self {
            key: prefix.as_bytes().to_vec(),
            revision: NEWEST_REVISION,
        }
    }

    /// Returns where the next page of a list begins, or `None` if there are no more. `page` is what etcd has returned
    /// for the page that begins at `self`.
    fn after(&self, page: &GetResponse) -> Option<Self> {
        if !page.more() {
            return None;
        }
        let last_entry = page.kvs().last()?;

        // All pages are read at the revision at which etcd has read the first one.
        let is_first_page = self.revision == NEWEST_REVISION;
        let revision = match page.header() {
            Some(header) if is_first_page => header.revision(),
            _ => self.revision,
        };
        Some(Self {
            key: next_possible_key(last_entry.key()),
            revision,
        })
    }
}

impl EtcdClient {
    /// Puts a value; returns the store's new revision.
    pub(crate) async fn put(&self, key: &str, value: impl Into<Vec<u8>>) -> Result<u64, EtcdError> {
        let response = self
            .await_response("put a key", self.grpc().put(key, value, None))
            .await?;
        Ok(store_revision(response.header()))
    }

    /// Reads a key linearizably.
    pub(crate) async fn get(&self, key: &str) -> Result<ReadResult, EtcdError> {
        let response = self
            .await_response("read a key", self.grpc().get(key, None))
            .await?;
        Ok(ReadResult {
            value: response.kvs().first().map(|entry| entry.value().to_vec()),
            revision: store_revision(response.header()),
        })
    }

    /// Lists all keys with this prefix, sorted. They are read in pages, all at the revision of the first page, so that
    /// the list is consistent.
    pub(crate) async fn list_keys(&self, prefix: &str) -> Result<Vec<String>, EtcdError> {
        let mut keys = Vec::new();
        let mut next_page = Some(PageStart::first(prefix));

        while let Some(start) = next_page {
            let page = self.read_page_of_keys(prefix, &start).await?;
            for entry in page.kvs() {
                keys.push(String::from_utf8_lossy(entry.key()).into_owned());
            }
            next_page = start.after(&page);
        }
        Ok(keys)
    }

    /// Reads up to [`KEYS_PER_PAGE`] keys with this prefix, without their values.
    async fn read_page_of_keys(
        &self,
        prefix: &str,
        start: &PageStart,
    ) -> Result<GetResponse, EtcdError> {
        let options = GetOptions::new()
            .with_range(range_end(prefix))
            .with_keys_only()
            .with_limit(KEYS_PER_PAGE)
            .with_revision(start.revision);
        self.await_response(
            "list keys",
            self.grpc().get(start.key.clone(), Some(options)),
        )
        .await
    }

    /// Makes the store larger by writing this many entries below [`FILL_PREFIX`], several in parallel.
    ///
    /// # Errors
    /// The first failure; other writes in progress are abandoned.
    pub(crate) async fn fill(&self, entries: u32, value_size: usize) -> Result<(), EtcdError> {
        stream::iter(0..entries)
            .map(|index| self.put_fill_entry(index, value_size))
            .buffer_unordered(PARALLEL_FILL_WRITES)
            .try_collect()
            .await
    }

    async fn put_fill_entry(&self, index: u32, value_size: usize) -> Result<(), EtcdError> {
        let key = format!("{FILL_PREFIX}{index:08}");
        let value = vec![b'x'; value_size];
        self.await_response("put an entry", self.grpc().put(key, value, None))
            .await?;
        Ok(())
    }
}

/// Returns the first key that sorts after all keys with this prefix. The last byte of the prefix must be below 0xff,
/// which is true of joinder's prefixes.
fn range_end(prefix: &str) -> Vec<u8> {
    let mut end = prefix.as_bytes().to_vec();
    if let Some(last) = end.last_mut() {
        *last = last.saturating_add(1);
    }
    end
}

/// The smallest key that sorts after this one.
fn next_possible_key(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// The revision of the store in the header of a response; 0 if it is missing.
fn store_revision(header: Option<&ResponseHeader>) -> u64 {
    header
        .and_then(|header| u64::try_from(header.revision()).ok())
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_before_the_next_one() {
        assert_eq!(range_end("joinder/x/own/"), b"joinder/x/own0");
    }
}
