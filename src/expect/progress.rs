//! `progress`: the cluster still works: a new Deployment becomes available.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Ask, Check, Expectation, Seen, noise};
use crate::cluster::deployment::{APPLY, REMOVE};
use crate::cluster::node::path;
use crate::event::{Evidence, Judgement, Verdict};
use crate::sys::clock::{Stamp, human};
use crate::workflow::{Compare, Span, When};

/// How long it may take by default.
const LIMIT: Duration = Duration::from_mins(1);
/// Time limit of one command.
const COMMAND: Duration = Duration::from_secs(30);
/// Waits only a few seconds, so that the whole check is retried with the current state.
const AVAILABLE: &str =
    r#"kubectl --kubeconfig "$1" wait --for=condition=Available "deployment/$2" --timeout=3s 2>&1"#;

/// Checks that the cluster still works: a new Deployment becomes available.
///
/// ```yaml
/// - {name: restart etcd, restart: {nodes: cp1, what: etcd}}
/// - name: still working
///   expect:
///     progress: {within: 30s}
/// ```
///
/// joinder creates the Deployment with `kubectl` in a control-plane node, and deletes it afterwards. It uses the image of CoreDNS, so
/// nothing is pulled. Inconclusive if it took too long while the machine was busy.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Progress {
    /// How long this may take. Default: `1m`.
    pub within: Option<Span>,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

impl Progress {
    fn limit(&self) -> Duration {
        self.within.map_or(LIMIT, |within| within.0)
    }
}

#[async_trait(?Send)]
impl Expectation for Progress {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        if at.nodes.is_etcd_alone() {
            at.wrong("there are no Deployments, because this cluster has only etcd");
        }
        if self.limit().is_zero() {
            at.key("within")
                .wrong("no Deployment becomes available immediately");
        }
    }

    fn describe(&self) -> String {
        format!(
            "a new Deployment is available within {}",
            human(self.limit())
        )
    }

    async fn gather(&self, ask: &Ask<'_>) {
        // a new name for each task, because an existing Deployment would be available immediately
        let name = format!("progress-{}", ask.task);
        let began = Stamp::now();
        let sample = async || {
            (
                run(ask, &[APPLY, AVAILABLE], &name).await,
                Stamp::now().since(began),
            )
        };
        let (available, after) = ask
            .until(self.limit(), sample, |(available, _)| available.is_ok())
            .await;
        // without an API server it cannot be deleted; `delete` removes the whole cluster anyway
        let _ = run(ask, &[REMOVE], &name).await;
        ask.publish(Evidence::Deployment { available, after });
    }

    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let judgement = |verdict, saw| {
            vec![Judgement {
                name: "progress".into(),
                verdict,
                wanted: self.describe(),
                saw,
                evidence: Vec::new(),
            }]
        };
        let found = seen.last(|e| {
            if let Evidence::Deployment { available, after } = e {
                Some((available, *after))
            } else {
                None
            }
        });
        let Some((available, after)) = found else {
            return judgement(Verdict::Inconclusive, "nobody tried".into());
        };
        let noise = seen.state.measures.noise(seen.window.from, seen.window.to);
        let bounds = Compare {
            equals: None,
            min: None,
            max: Some(Span(self.limit())),
        };
        let (took, saw) = match available {
            Ok(()) => (after, format!("available after {}", human(after))),
            // it would have taken longer than the limit
            Err(why) => (
                after.max(seen.state.extended(self.limit()) + Duration::from_millis(1)),
                format!("not available after {}: {why}", human(after)),
            ),
        };
        let verdict = noise::bound(seen.state, &bounds, (took, took), noise.is_some());
        judgement(verdict, noise::mention(saw, verdict, noise.as_ref()))
    }
}

/// Runs scripts in a control plane whose API server is ready, until the first failure.
async fn run(ask: &Ask<'_>, scripts: &[&str], name: &str) -> Result<(), String> {
    let cluster = ask.world.cluster().map_err(|e| e.to_string())?;
    let node = cluster.serving().await?;
    for script in scripts {
        node.script(script, &[path::ADMIN_CONF, name], COMMAND)
            .await
            .map_err(|e| e.to_string())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::EtcdMetrics;
    use crate::expect::registry::test;
    use crate::state::ClusterState;

    #[test]
    fn a_deployment_is_available_in_time_too_late_or_not_at_all() {
        let at = |s: u64| Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        };
        let wanted = Progress {
            within: Some(Span(Duration::from_secs(10))),
            when: None,
        };
        let judge = |state: &ClusterState, available: Result<(), String>, after| {
            let evidence = [Evidence::Deployment {
                available,
                after: Duration::from_secs(after),
            }];
            test::judge_with(&wanted, state, (at(5), at(60)), &evidence).remove(0)
        };
        let quiet = ClusterState::default();
        assert_eq!(judge(&quiet, Ok(()), 10).verdict, Verdict::Pass);
        assert_eq!(judge(&quiet, Ok(()), 11).verdict, Verdict::Fail);
        let never = judge(&quiet, Err("timed out".into()), 10);
        assert_eq!(
            (never.verdict, never.saw.as_str()),
            (Verdict::Fail, "not available after 10.0s: timed out")
        );
        let mut busy = ClusterState::default();
        busy.measures.metrics(
            "cp-1",
            at(1),
            &EtcdMetrics {
                fsync_p99: Some(2.0),
                ..EtcdMetrics::default()
            },
        );
        assert_eq!(
            judge(&busy, Ok(()), 11).verdict,
            Verdict::Inconclusive,
            "the machine may be why"
        );
        assert_eq!(
            test::judge(&wanted, &quiet, (at(0), at(60)))[0].verdict,
            Verdict::Inconclusive
        );
    }
}
