//! What the user sees of a pause: the failure, the way into the nodes, and the choices. Pure.

use super::rows::{account_lines, labelled_line};
use crate::account::account_of_pause;
use joinder_model::event::Role;
use joinder_model::state::{Case, ClusterState, Pause};
use joinder_model::text::style::{StyledLine, Tone, paint_lines};
use joinder_system::clock::human_duration;

pub(super) fn render_pause(
    pause: &Pause,
    case: &Case,
    cluster: &ClusterState,
    use_colour: bool,
) -> String {
    let account = account_of_pause(case);
    let mut lines = vec![StyledLine::plain("")];
    if let Some(account) = &account {
        lines.extend(account_lines(account));
        lines.push(StyledLine::plain(""));
    }

    let headline = format!("{}; joinder keeps sampling etcd", pause.reason);
    lines.push(labelled_line(Tone::Warning, "PAUSED", &headline));
    let failed_nodes = account.map(|account| account.nodes).unwrap_or_default();
    if let Some(text) = describe_way_in(&failed_nodes, case, cluster) {
        lines.push(labelled_line(Tone::Plain, "enter", &text));
    }

    let mut menu = vec!["type a letter, and press Enter:".to_owned()];
    for choice in &pause.choices {
        menu.push(format!("   {}  {}", choice.key(), choice.description()));
    }
    lines.push(labelled_line(Tone::Plain, "choose", &menu.join("\n")));
    format!("{}\n", paint_lines(&lines, use_colour))
}

/// A command for each node of the failure, or else for the first node. `None` if there are no nodes.
fn describe_way_in(failed_nodes: &[String], case: &Case, cluster: &ClusterState) -> Option<String> {
    let name = case.cluster_name.as_ref()?;
    let mut nodes = Vec::from_iter(&cluster.nodes);
    nodes.retain(|(_, node)| node.role.is_some() && !node.is_removed);

    let first = *nodes.first()?;
    nodes.retain(|(node, _)| {
        failed_nodes
            .iter()
            .any(|failed| failed == case.short_node_name(node))
    });
    if nodes.is_empty() {
        nodes.push(first);
    }

    let mut lines = vec!["in another terminal:".to_owned()];
    for (node, state) in nodes {
        lines.push(match state.role {
            // These have no shell.
            Some(Role::Etcd) => {
                format!("   joinder exec --name {name} {node} -- etcdctl member list")
            }
            _ => format!("   joinder exec -it --name {name} {node} -- bash"),
        });
    }
    Some(lines.join("\n"))
}

pub(crate) fn describe_ended_pauses(case: &Case) -> Vec<String> {
    let pauses = case.pauses.iter();
    pauses
        .filter_map(|pause| describe_ended_pause(pause, case))
        .collect()
}

/// For example `42.0s, because task "join" failed; then: try the task again, which has passed`.
fn describe_ended_pause(pause: &Pause, case: &Case) -> Option<String> {
    let (end, choice) = (pause.time.end?, pause.choice?);
    let retry = case.tasks.iter().find(|task| {
        Some(task.plan.index) == pause.task_index && task.run_time.is_some_and(|it| it.start >= end)
    });
    let result = match retry {
        Some(task) if task.failed() => ", which has failed",
        Some(task) if !task.is_unfinished() => ", which has passed",
        _ => "",
    };

    let duration = human_duration(end.since(pause.time.start));
    let (reason, choice) = (&pause.reason, choice.description());
    Some(format!(
        "{duration}, because {reason}; then: {choice}{result}"
    ))
}
