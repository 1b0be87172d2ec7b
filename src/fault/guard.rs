//! An injected fault, until it is healed.

use std::fmt::Display;
use std::future::Future;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;

/// The limit of one command in a node.
pub(super) const COMMAND: Duration = Duration::from_secs(30);

/// Nodes whose etcd members cannot serve because of a fault.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Down {
    pub(super) nodes: Vec<String>,
    /// Does the outage last until the fault is healed? Otherwise they recover by themselves.
    pub(super) lasts: bool,
}

/// An injected fault.
#[async_trait]
pub(super) trait Guard: Send + Sync {
    /// The nodes whose members cannot serve.
    fn down(&self) -> Down {
        Down::default()
    }

    /// Evidence that the fault took effect; `None` as long as it is missing.
    async fn proof(&self) -> Option<String>;

    /// Undoes the fault, even if it was only partly injected. By default there is nothing to undo.
    ///
    /// # Errors
    /// What could not be undone.
    async fn heal(&self) -> Result<(), String> {
        Ok(())
    }
}

/// Awaits all futures, for example one command in each node.
///
/// # Errors
/// All errors, joined.
pub(super) async fn all<T, E: Display>(
    work: impl IntoIterator<Item = impl Future<Output = Result<T, E>>>,
) -> Result<Vec<T>, String> {
    let (mut done, mut failed) = (Vec::new(), Vec::new());
    for one in join_all(work).await {
        match one {
            Ok(value) => done.push(value),
            Err(e) => failed.push(e.to_string()),
        }
    }
    if failed.is_empty() {
        Ok(done)
    } else {
        Err(failed.join("; "))
    }
}

/// Joins the evidence from several nodes, and skips nodes without any.
pub(super) async fn any_proof(
    shown: impl IntoIterator<Item = impl Future<Output = Option<String>>>,
) -> Option<String> {
    let shown: Vec<String> = join_all(shown).await.into_iter().flatten().collect();
    (!shown.is_empty()).then(|| shown.join("; "))
}

/// Why a fault was not injected.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Refused {
    /// It does not apply here.
    NotApplicable(String),
    /// It should have been possible, but failed.
    Failed(String),
}

impl Refused {
    /// Undoes what was already done before this happened.
    pub(super) async fn after_healing(self, guard: &impl Guard) -> Self {
        match (guard.heal().await, self) {
            (Ok(()), refused) => refused,
            (Err(left), Self::NotApplicable(why) | Self::Failed(why)) => {
                Self::Failed(format!("{why}; what was done could not be undone: {left}"))
            }
        }
    }
}

impl<E: std::error::Error> From<E> for Refused {
    fn from(e: E) -> Self {
        Self::Failed(e.to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    #[tokio::test]
    async fn proofs_and_errors_of_several_nodes_are_joined() {
        assert_eq!(any_proof([ready(None)]).await, None);
        assert_eq!(
            any_proof([
                ready(Some("a".to_owned())),
                ready(None),
                ready(Some("b".to_owned()))
            ])
            .await
            .as_deref(),
            Some("a; b")
        );
        assert_eq!(
            all([ready(Ok(1)), ready(Err("a")), ready(Err("b"))]).await,
            Err("a; b".to_owned())
        );
        assert_eq!(
            all([ready(Ok::<_, &str>(1)), ready(Ok(2))]).await,
            Ok(vec![1, 2])
        );
    }
}
