//! A task between its first and its last event: its evidence, and the verdicts that follow from that.

use super::case_facts::{CustomPrograms, StepResult, TaskFacts};
use crate::expect::{Assessment, JudgeContext, RunningVersions};
use crate::plan::{Plan, PlannedIntent};
use joinder_model::event::{Evidence, Judgement, Outcome};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

#[derive(Default)]
pub struct RunningTask {
    pub index: usize,
    pub began: Stamp,
    pub(super) began_after_signal: bool,
    pub(super) intents: Vec<PlannedIntent>,
    pub evidence: Vec<Evidence>,
    /// `None` until its evidence is complete.
    pub assessment: Option<Assessment>,
    /// Whether a fault has had its effect is checked in the nodes, so these are facts to the judge.
    pub(super) fault_verdicts: Vec<Judgement>,
}

struct EndedStep<'a> {
    result: StepResult,
    time: TimeRange,
    versions: RunningVersions<'a>,
}

impl RunningTask {
    /// Judges its expectations for the time from the start of its step until `end`.
    pub fn assess(&mut self, end: Stamp, plan: &Plan, state: &ClusterState) {
        let (Some(planned), Some(step)) = (plan.find_task(self.index), self.ended_step()) else {
            return;
        };
        self.assessment = Some(planned.expect.assess(&JudgeContext {
            state,
            topology: &plan.topology,
            versions: step.versions,
            window: TimeRange::new(step.time.start, end),
            step_ended: step.time.end,
            evidence: &self.evidence,
        }));
    }

    /// `outcome` is that of its step, or `Stopped` if a stop has kept the task from being judged.
    pub(super) fn to_facts(&self, outcome: &Outcome, programs: CustomPrograms) -> TaskFacts {
        let step = self.ended_step().filter(|_| *outcome != Outcome::Stopped);
        let versions = step.as_ref().map(|step| step.versions).unwrap_or_default();
        TaskFacts {
            index: self.index,
            began: self.began,
            began_after_signal: self.began_after_signal,
            running_versions: programs.builds(versions.kubernetes, versions.etcd),
            step: step.map_or_else(|| outcome.clone().into(), |step| step.result),
            assessment: self.assessment.clone(),
            fault_verdicts: self.fault_verdicts.clone(),
        }
    }

    fn ended_step(&self) -> Option<EndedStep<'_>> {
        self.evidence.iter().find_map(|evidence| match evidence {
            Evidence::StepEnded {
                outcome,
                failed_joins,
                failures,
                kubernetes,
                etcd,
                began,
                ended,
            } => Some(EndedStep {
                result: StepResult {
                    outcome: outcome.clone(),
                    failures: failures.clone(),
                    failed_joins: *failed_joins,
                },
                time: TimeRange::new(*began, *ended),
                versions: RunningVersions {
                    kubernetes: kubernetes.as_deref(),
                    etcd: etcd.as_deref(),
                },
            }),
            _ => None,
        })
    }
}
