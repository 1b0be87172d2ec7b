//! Keys and values, through one member.

use etcd_client::{GetOptions, ResponseHeader};

use super::client::Client;
use super::error::EtcdError;

/// Keys in one answer; keeps it far below the client's limit of 4 MiB.
const PAGE: i64 = 4_000;

impl Client {
    /// Puts a value; returns the store's new revision.
    ///
    /// # Errors
    /// Any [`EtcdError`]; its `failure` says whether the value may have been written.
    pub async fn put(&self, key: &str, value: impl Into<Vec<u8>>) -> Result<u64, EtcdError> {
        let answer = self
            .limited("put a key", self.inner.clone().put(key, value, None))
            .await?;
        Ok(revision(answer.header()))
    }

    /// Reads a key linearizably; returns its value, if it exists, and the store's revision.
    ///
    /// # Errors
    /// Any [`EtcdError`].
    pub async fn get(&self, key: &str) -> Result<(Option<Vec<u8>>, u64), EtcdError> {
        let answer = self
            .limited("read a key", self.inner.clone().get(key, None))
            .await?;
        Ok((
            answer.kvs().first().map(|kv| kv.value().to_vec()),
            revision(answer.header()),
        ))
    }

    /// The names of all keys with this prefix, at one revision, sorted. The first request is linearizable.
    ///
    /// # Errors
    /// Any [`EtcdError`].
    pub async fn names(&self, prefix: &str) -> Result<Vec<String>, EtcdError> {
        let (mut names, mut at) = (Vec::new(), 0);
        let end = after(prefix);
        let mut from = prefix.as_bytes().to_vec();
        loop {
            let options = GetOptions::new()
                .with_range(end.clone())
                .with_keys_only()
                .with_limit(PAGE)
                .with_revision(at);
            let answer = self
                .limited("list keys", self.inner.clone().get(from, Some(options)))
                .await?;
            if at == 0 {
                at = answer.header().map_or(0, ResponseHeader::revision);
            }
            names.extend(
                answer
                    .kvs()
                    .iter()
                    .map(|kv| String::from_utf8_lossy(kv.key()).into_owned()),
            );
            match answer.kvs().last() {
                // the next possible key
                Some(last) if answer.more() => from = [last.key(), &[0]].concat(),
                _ => return Ok(names),
            }
        }
    }
}

/// The first key after all keys with this prefix; joinder's prefixes end in a letter or a slash.
fn after(prefix: &str) -> Vec<u8> {
    let mut end = prefix.as_bytes().to_vec();
    if let Some(last) = end.last_mut() {
        *last = last.saturating_add(1);
    }
    end
}

fn revision(header: Option<&ResponseHeader>) -> u64 {
    header
        .and_then(|header| u64::try_from(header.revision()).ok())
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_before_the_next_one() {
        assert_eq!(after("joinder/x/own/"), b"joinder/x/own0");
    }
}
