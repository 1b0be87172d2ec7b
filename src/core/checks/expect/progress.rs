//! `progress`: the cluster still works: a new Deployment becomes available.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;
use thiserror::Error;

use super::duration_verdict::{Machine, judge_duration};
use super::{CheckContext, Conclusion, Expectation, GatherContext, JudgeContext};
use joinder_cluster::ApiError;
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::path;
use joinder_cluster::probe_deployment::{APPLY_SCRIPT, REMOVE_SCRIPT};
use joinder_model::event::{Collected, Evidence, ExpectationKey, Judgement, NotCollected};
use joinder_model::workflow::{Bounds, DurationSpec, When};
use joinder_steps::step::StepError;
use joinder_system::clock::human_duration;
use joinder_system::time_range::DurationRange;

const DEFAULT_TIMEOUT: Duration = Duration::from_mins(1);
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(30);
/// Waits only a few seconds, so that the whole check is retried with the current state.
const WAIT_UNTIL_AVAILABLE: &str =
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
/// It uses the image of CoreDNS, so nothing is pulled. joinder deletes the Deployment afterwards. Inconclusive if it took too long while
/// the machine was busy.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Progress {
    /// How long this may take. Default: `1m`.
    pub within: Option<DurationSpec>,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

/// Why a script could not be run, or has failed.
#[derive(Debug, Error)]
enum ScriptError {
    #[error(transparent)]
    NoCluster(#[from] StepError),
    #[error(transparent)]
    NoApiServer(#[from] ApiError),
    #[error(transparent)]
    Failed(#[from] AgentError),
}

impl Progress {
    fn timeout(&self) -> Duration {
        self.within.map_or(DEFAULT_TIMEOUT, DurationSpec::duration)
    }

    /// Judges whether the test Deployment became available in time, by the last attempt in the
    /// task's evidence.
    fn conclude(&self, context: &JudgeContext<'_>) -> Conclusion {
        let conclusion = context.last_evidence(|evidence| match evidence {
            Evidence::Deployment { available, elapsed } => {
                Some(self.judge_attempt(context, available, *elapsed))
            }
            _ => None,
        });
        conclusion.unwrap_or_else(|| Conclusion::inconclusive("nobody tried"))
    }

    /// Judges the last attempt to get an available test Deployment. `result` is its success or its error, and `waited`
    /// is the time since the first attempt began.
    fn judge_attempt(
        &self,
        context: &JudgeContext<'_>,
        result: &Collected<()>,
        waited: Duration,
    ) -> Conclusion {
        match result {
            Ok(()) => {
                let actual = format!("available after {}", human_duration(waited));
                let sentence = format!("a new Deployment was only {actual}");
                self.judge_time(context, waited, actual)
                    .with_sentence(sentence)
            }
            Err(error) => {
                let actual = format!("not available after {}: {error}", human_duration(waited));
                // A Deployment that never became available is judged as too slow, even if the wait was cut short. So
                // it fails, unless the machine was busy.
                let too_long = waited.max(self.just_over_timeout(context));
                let sentence = format!(
                    "a new Deployment was not available after {}\n{error}",
                    human_duration(waited)
                );
                self.judge_time(context, too_long, actual)
                    .with_sentence(sentence)
            }
        }
    }

    /// Returns a time that just exceeds the timeout, after that was multiplied by `--patience`.
    fn just_over_timeout(&self, context: &JudgeContext<'_>) -> Duration {
        context.state.extend_for_slow_machine(self.timeout()) + Duration::from_millis(1)
    }

    /// Passes if the test Deployment `took` no longer than the timeout to become available. A longer
    /// time fails, unless there are signs of a busy machine, such as a slow disk: then it is
    /// inconclusive. `actual` tells the user what happened.
    fn judge_time(&self, context: &JudgeContext<'_>, took: Duration, actual: String) -> Conclusion {
        let bounds = Bounds {
            equals: None,
            min: None,
            max: Some(DurationSpec(self.timeout())),
        };
        let busy_signs = context.find_signs_of_busy_machine();

        let verdict = judge_duration(
            context.state,
            &bounds,
            DurationRange::exactly(took),
            Machine::busy_if_any(busy_signs.as_ref()),
        );
        Conclusion::new(verdict, actual).mention_busy_machine(busy_signs.as_ref())
    }
}

#[async_trait(?Send)]
impl Expectation for Progress {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    /// Reports a mistake before the run if the cluster has no Kubernetes, or if the timeout (`within`) is zero, which
    /// no Deployment can meet.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if context.refuse_watched_cluster("joinder would have to create a Deployment in it") {
            return;
        }
        if context.topology.is_etcd_only() {
            context.report("there are no Deployments, because this cluster has only etcd");
        }
        if self.timeout().is_zero() {
            context
                .at_key("within")
                .report("no Deployment becomes available immediately");
        }
    }

    fn describe(&self) -> String {
        format!(
            "a new Deployment is available within {}",
            human_duration(self.timeout())
        )
    }

    /// Creates a Deployment and waits until it is available, retrying until the time is up. Then
    /// deletes it, and publishes the result as evidence.
    async fn gather(&self, context: &GatherContext<'_>) {
        // A new name for each task, because an existing Deployment would be available immediately.
        let deployment = format!("progress-{}", context.task_index);

        let create_and_wait = [APPLY_SCRIPT, WAIT_UNTIL_AVAILABLE];
        let last_attempt = context
            .timed_sample_until(
                self.timeout(),
                async || run_scripts(context, &create_and_wait, &deployment).await,
                Result::is_ok,
            )
            .await;

        // A failure is ignored: the Deployment goes away with the cluster in any case.
        let _ = run_scripts(context, &[REMOVE_SCRIPT], &deployment).await;

        context.publish(Evidence::Deployment {
            available: last_attempt.value.map_err(NotCollected::from_error),
            elapsed: last_attempt.waited,
        });
    }

    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        vec![
            self.conclude(context)
                .into_judgement(ExpectationKey::Progress, self.describe()),
        ]
    }
}

/// Runs the `kubectl` scripts one after the other, in a control plane whose API server is ready,
/// and stops at the first failure. Each gets the kubeconfig and the Deployment's name as arguments.
async fn run_scripts(
    context: &GatherContext<'_>,
    scripts: &[&str],
    deployment: &str,
) -> Result<(), ScriptError> {
    let cluster = context.case.cluster()?;
    let node = cluster.first_ready_control_plane().await?;

    for script in scripts {
        node.run_script(script, &[path::ADMIN_CONF, deployment], SCRIPT_TIMEOUT)
            .await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        assert_judgement, at_second, between_seconds, judge_first, record_fsync_time, seconds,
    };
    use joinder_model::event::{Collected, Verdict};
    use joinder_model::state::ClusterState;

    fn within_ten_seconds() -> Progress {
        Progress {
            within: Some(seconds(10)),
            when: None,
        }
    }

    fn judge(state: &ClusterState, available: Collected<()>, after_seconds: u64) -> Judgement {
        let evidence = [Evidence::Deployment {
            available,
            elapsed: Duration::from_secs(after_seconds),
        }];
        judge_first(
            &within_ten_seconds(),
            state,
            between_seconds(5, 60),
            &evidence,
        )
    }

    #[test]
    fn a_deployment_must_be_available_in_time() {
        let state = ClusterState::default();
        assert_eq!(judge(&state, Ok(()), 10).verdict, Verdict::Pass);
        assert_eq!(judge(&state, Ok(()), 11).verdict, Verdict::Fail);
        assert_judgement(
            &judge(&state, Err(NotCollected::from_error("timed out")), 10),
            Verdict::Fail,
            "not available after 10.0s: timed out",
        );
    }

    #[test]
    fn is_inconclusive_on_a_busy_machine_and_without_an_attempt() {
        let mut busy = ClusterState::default();
        record_fsync_time(&mut busy, at_second(1), 2.0);
        assert_eq!(judge(&busy, Ok(()), 11).verdict, Verdict::Inconclusive);

        let without_attempt = judge_first(
            &within_ten_seconds(),
            &ClusterState::default(),
            between_seconds(0, 60),
            &[],
        );
        assert_eq!(without_attempt.verdict, Verdict::Inconclusive);
    }
}
