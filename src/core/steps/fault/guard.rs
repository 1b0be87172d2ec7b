//! An injected fault, until it is healed.

use std::error::Error;
use std::future::Future;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;

use super::{InjectError, NodeErrors};

/// For one command in a node.
pub(super) const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// An injected fault.
#[async_trait]
pub(super) trait Guard: Send + Sync {
    /// Evidence that the fault took effect; `None` as long as it is missing.
    async fn proof(&self) -> Option<String>;

    /// Undoes the fault, even if it was only partly injected. By default there is nothing to undo.
    async fn heal(&self) -> Result<(), NodeErrors> {
        Ok(())
    }
}

/// Undoes the part of a fault that was injected before `error`, and returns the error to report.
pub(super) async fn heal_after_failure(guard: &impl Guard, error: InjectError) -> InjectError {
    match guard.heal().await {
        Ok(()) => error,
        Err(heal_errors) => InjectError::NotUndone {
            source: Box::new(error),
            heal_errors,
        },
    }
}

/// Awaits all futures, for example one command in each node, even if some of them fail. Returns all values, or all errors.
pub(super) async fn join_results<T, E: Error + Send + Sync + 'static>(
    futures: impl IntoIterator<Item = impl Future<Output = Result<T, E>>>,
) -> Result<Vec<T>, NodeErrors> {
    let results = join_all(futures).await;

    let mut values = Vec::new();
    let mut errors = NodeErrors::default();
    for result in results {
        match result {
            Ok(value) => values.push(value),
            Err(error) => errors.push(error),
        }
    }

    errors.into_result()?;
    Ok(values)
}

/// Awaits the search for a fault's effect in several nodes, and joins what was found into one text. Returns `None` if no node shows it.
pub(super) async fn join_proofs(
    futures: impl IntoIterator<Item = impl Future<Output = Option<String>>>,
) -> Option<String> {
    let results = join_all(futures).await;
    let proofs: Vec<String> = results.into_iter().flatten().collect();
    if proofs.is_empty() {
        None
    } else {
        Some(proofs.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;
    use std::io;

    use super::*;

    #[tokio::test]
    async fn proofs_of_several_nodes_are_joined() {
        assert_eq!(join_proofs([ready(None)]).await, None);

        let proofs = [Some("a".to_owned()), None, Some("b".to_owned())];
        assert_eq!(
            join_proofs(proofs.map(ready)).await.as_deref(),
            Some("a; b")
        );
    }

    #[tokio::test]
    async fn errors_of_several_nodes_are_joined() {
        let two_failures = [
            Ok(1),
            Err(io::Error::other("a")),
            Err(io::Error::other("b")),
        ];
        let errors = join_results(two_failures.map(ready)).await.unwrap_err();
        assert_eq!(errors.to_string(), "a; b");

        let no_failure: [io::Result<u8>; 2] = [Ok(1), Ok(2)];
        assert_eq!(join_results(no_failure.map(ready)).await.unwrap(), [1, 2]);
    }
}
