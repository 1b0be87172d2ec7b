//! Where the tasks are written, so that a failure can point there.

use std::collections::BTreeMap;

use joinder_checks::plan::Task;
use joinder_model::event::TaskLines;
use joinder_model::workflow::{Findings, KeyPath};

/// By the index of the task. `parent` is the path of the workflow or group that has the tasks.
pub(super) fn find_task_lines(
    tasks: &[Task],
    parent: &KeyPath,
    findings: &Findings<'_>,
) -> BTreeMap<usize, TaskLines> {
    let mut lines_by_task = BTreeMap::new();
    for (position, task) in tasks.iter().enumerate() {
        let path = parent.key("tasks").index(position);

        let mut expectations = BTreeMap::new();
        for (key, _) in task.expect.by_key() {
            let line = findings.format_line(&path.key("expect").key(key.as_str()));
            expectations.insert(key.to_string(), line);
        }
        let step_path = path.key(task.step.key());
        let step = (!findings.is_generated(&path)).then(|| findings.format_line(&step_path));
        lines_by_task.insert(task.index, TaskLines { step, expectations });

        let group = path.key("group");
        lines_by_task.extend(find_task_lines(task.group_tasks(), &group, findings));
    }
    lines_by_task
}
