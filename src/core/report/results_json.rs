//! The results of a run for `run -o json`.

use serde_json::{Value, json};

use super::account::account_of;
use super::artifacts::ArtifactsError;
use joinder_diagnosis::diagnose_case;
use joinder_model::state::{Case, CaseStatus, ExplainedVerdict, RunState, TaskRecord, TaskState};

pub fn results_as_json(run: &RunState) -> Value {
    run.cases()
        .map(|case| describe_case(case, case.status()))
        .collect()
}

impl ArtifactsError {
    /// The results of the run that has had this error. A pass cannot be verified without its record.
    pub fn results_as_json(&self, run: &RunState) -> Value {
        let describe = |case: &Case| match case.status() {
            CaseStatus::Passed | CaseStatus::PassedWithLeftovers => {
                describe_case(case, CaseStatus::Inconclusive)
            }
            status => describe_case(case, status),
        };
        run.cases().map(describe).collect()
    }
}

fn describe_case(case: &Case, status: CaseStatus) -> Value {
    let result = match status {
        CaseStatus::Passed | CaseStatus::PassedWithLeftovers => "passed",
        CaseStatus::Failed => "failed",
        CaseStatus::Stopped => "stopped",
        CaseStatus::Inconclusive => "inconclusive",
    };
    json!({
        "file": case.file,
        "case": case.name_without_round(),
        "round": case.round,
        "seed": case.seed,
        "kubernetes": case.kubernetes,
        "etcd": case.etcd,
        "result": result,
        "account": account_of(case),
        "tasks": case.tasks.iter().map(describe_task).collect::<Value>(),
        "invariants": describe_verdicts(&case.invariants),
        "drills": case.drills,
        "diagnoses": diagnose_case(case, |_| true),
    })
}

fn describe_task(task: &TaskRecord) -> Value {
    let mut described = json!({"name": task.plan.name, "failed": task.failed(), "verdicts": describe_verdicts(&task.verdicts)});
    if let TaskState::Ended {
        outcome, duration, ..
    } = &task.state
    {
        described["outcome"] = json!(outcome);
        described["seconds"] = json!(duration.as_secs_f64());
    }
    described
}

fn describe_verdicts(verdicts: &[ExplainedVerdict]) -> Value {
    verdicts
        .iter()
        .map(|verdict| json!(verdict.judgement))
        .collect()
}
