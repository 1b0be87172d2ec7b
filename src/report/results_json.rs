//! The results of a run for `run -o json`.

use serde_json::{Value, json};

use super::account::account_of;
use joinder_diagnosis::diagnose_case;
use joinder_model::state::{Case, CaseStatus, ExplainedVerdict, RunState, TaskRecord, TaskState};

pub fn results_as_json(run: &RunState) -> Value {
    run.cases().map(describe_case).collect()
}

fn describe_case(case: &Case) -> Value {
    let result = match case.status() {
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
