//! The `when` of tasks and expectations, while a case runs.

use joinder_checks::expect::RunningVersions;
use joinder_checks::plan::Task;
use joinder_model::event::{ExpectationKey, Substitution};
use joinder_model::workflow::When;
use joinder_steps::step::CaseContext;

/// Says why the task is skipped; `None` if it has no condition, or the cluster's versions meet it.
pub(super) fn check_task_condition(task: &Task, context: &CaseContext) -> Option<String> {
    check_condition(
        task.when.as_ref()?,
        format!("task {:?}", task.name),
        context,
    )
}

/// The same for the `condition` of one of its expectations.
pub(super) fn check_expectation_condition(
    condition: &When,
    key: ExpectationKey,
    task: &Task,
    context: &CaseContext,
) -> Option<String> {
    check_condition(
        condition,
        format!("`{key}` in task {:?}", task.name),
        context,
    )
}

/// If a version is not known, this records that `subject` is skipped although nobody has asked for that.
fn check_condition(condition: &When, subject: String, context: &CaseContext) -> Option<String> {
    let (mismatch, unknown_product) = context.events.read_state(|state| {
        let RunningVersions { kubernetes, etcd } = RunningVersions::find(context, &state.cluster);
        (
            condition.describe_mismatch(kubernetes, etcd),
            condition.find_unknown_version(kubernetes, etcd),
        )
    });
    if let Some(product) = unknown_product {
        let substitution = Substitution::UnknownVersion { subject, product };
        context.events.record_substitution(substitution);
    }
    mismatch
}
