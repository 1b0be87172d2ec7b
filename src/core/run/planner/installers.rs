//! Decides which nodes an installer may leave alone.

use joinder_checks::plan::{Step, Task};
use joinder_cluster::node::Role;

pub(super) fn set_optional_roles(tasks: &mut [Task]) {
    let mut has_later_join = false;
    for task in tasks.iter_mut().rev() {
        if let Step::Install(install) = &mut task.step {
            if has_later_join || task.expect.nodes.is_some() {
                install.optional_roles = vec![Role::ControlPlane, Role::Worker];
            } else if task.expect.members.is_some() {
                install.optional_roles = vec![Role::ControlPlane];
            }
        }
        has_later_join |= task.with_group_tasks().any(may_join_nodes);
    }
}

fn may_join_nodes(task: &Task) -> bool {
    let command = match &task.step {
        Step::Join(_) | Step::Install(_) => return true,
        Step::Cmd(cmd) => cmd.unquoted_line(),
        Step::Exec(exec) => exec.command.to_text(),
        _ => return false,
    };
    let mut words = command.split(|c: char| !c.is_alphabetic());
    task.watch_kubeadm || words.any(|word| word == "join")
}
