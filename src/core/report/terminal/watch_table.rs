//! A snapshot of a running cluster as lines that fit the terminal. Pure.

use std::time::Duration;

use super::cluster_snapshot::{ClusterSnapshot, ComponentUsage, MemberSnapshot, NodeSnapshot};
use super::live_view::TerminalSize;
use crate::optional_text::prefix_unless_empty;
use joinder_model::text::style::{
    StyledLine, Tone, count_of, display_width, fit_to_width, one_line, truncate_to_width,
};
use joinder_system::clock::human_duration;
use joinder_system::size::human_size;

const MIN_NAME_WIDTH: usize = "NODE".len();
const MAX_NAME_WIDTH: usize = 30;
const STATE_WIDTH: usize = 20;
const LAG_WIDTH: usize = 7;
const SYNC_WIDTH: usize = 6;
const STORE_WIDTH: usize = 9;
/// Enough for ` 0.05 1023.9MiB`.
const USAGE_WIDTH: usize = 15;
/// The indentation and the columns about the member, each with the space before it.
const FIXED_WIDTH: usize =
    2 + (1 + STATE_WIDTH) + (1 + LAG_WIDTH) + (1 + SYNC_WIDTH) + (1 + STORE_WIDTH);

/// Rows of the terminal that stay free for the lines above and below the nodes.
const RESERVED_ROWS: usize = 8;
const MAX_NODE_ERRORS: usize = 4;
const NO_VALUE: &str = "-";

struct Component {
    name: &'static str,
    title: &'static str,
}

/// In the order of their columns.
const COMPONENTS: &[Component] = &[
    Component {
        name: "etcd",
        title: "ETCD",
    },
    Component {
        name: "kube-apiserver",
        title: "API SERVER",
    },
    Component {
        name: "kubelet",
        title: "KUBELET",
    },
    Component {
        name: "node",
        title: "WHOLE NODE",
    },
];

/// The lines that `joinder watch` shows: a heading, a table of the nodes, the learner slot (etcd
/// admits only a limited number of learners), alarms, and errors. Each is cut to the terminal's
/// width.
pub(super) fn render_table(snapshot: &ClusterSnapshot, size: TerminalSize) -> Vec<StyledLine> {
    let mut lines = vec![StyledLine::plain(describe_cluster(snapshot))];
    lines.extend(node_lines(snapshot, size));
    for member in &snapshot.members_without_node {
        lines.push(member_without_node_line(member));
    }

    lines.push(learner_slot_line(snapshot));
    lines.push(alarms_line(snapshot));
    if snapshot.cluster_ids.len() > 1 {
        lines.push(different_clusters_line(&snapshot.cluster_ids));
    }
    lines.extend(node_error_lines(snapshot));

    for line in &mut lines {
        let text = truncate_to_width(&one_line(&line.text), size.usable_columns());
        line.text = text.trim_end().into();
    }
    lines
}

/// The heading of the table: the cluster's name and version, its members, its leader, and the time.
fn describe_cluster(snapshot: &ClusterSnapshot) -> String {
    let kubernetes = prefix_unless_empty(" · Kubernetes ", &snapshot.kubernetes);
    let voters = count_of(snapshot.voters, "voter");
    let learners = count_of(snapshot.learners, "learner");
    let leader = describe_leader(snapshot);
    let time = snapshot.time.strftime("%H:%M:%S");

    format!(
        "{}{kubernetes} · {voters}, {learners} · {leader} · {time}",
        snapshot.cluster
    )
}

fn describe_leader(snapshot: &ClusterSnapshot) -> String {
    let Some(term) = snapshot.term else {
        return "no etcd member responds".to_owned();
    };
    match &snapshot.leader {
        Some(leader) => format!("{} is leader in term {term}", snapshot.short_name(leader)),
        None => format!("no leader in term {term}"),
    }
}

/// The titles of the columns, and as many nodes as fit.
fn node_lines(snapshot: &ClusterSnapshot, size: TerminalSize) -> Vec<StyledLine> {
    let layout = Layout::fitting(snapshot, size);
    let max_nodes = size
        .rows
        .saturating_sub(RESERVED_ROWS + snapshot.members_without_node.len())
        .max(1);

    let mut lines = vec![layout.titles_line()];
    for node in snapshot.nodes.iter().take(max_nodes) {
        lines.push(layout.node_line(snapshot.short_name(&node.name), node));
    }

    let hidden = snapshot.nodes.len().saturating_sub(max_nodes);
    if hidden > 0 {
        lines.push(StyledLine::faint(format!("  … and {hidden} more nodes")));
    }
    lines
}

struct Layout {
    name_width: usize,
    components: &'static [Component],
}

/// The texts of one line of the table.
struct Cells<'a> {
    name: &'a str,
    state: &'a str,
    entries_behind_leader: &'a str,
    percent_in_sync: &'a str,
    database_size: &'a str,
    /// One cell for each component that is shown.
    resource_usage: Vec<String>,
}

impl Layout {
    /// Chooses the width of the name column, and as many columns of resource use as fit into the
    /// terminal after the fixed columns.
    fn fitting(snapshot: &ClusterSnapshot, size: TerminalSize) -> Self {
        let longest_name = snapshot
            .nodes
            .iter()
            .map(|node| display_width(snapshot.short_name(&node.name)))
            .max()
            .unwrap_or_default();
        let name_width = longest_name.clamp(MIN_NAME_WIDTH, MAX_NAME_WIDTH);

        let available = size
            .usable_columns()
            .saturating_sub(name_width + FIXED_WIDTH);
        let width_with_space = USAGE_WIDTH + 1;
        let component_count = (available / width_with_space).min(COMPONENTS.len());
        Self {
            name_width,
            components: &COMPONENTS[..component_count],
        }
    }

    /// The line with the titles of the table's columns. The last ones name the components, such as etcd,
    /// whose CPU and memory are shown.
    fn titles_line(&self) -> StyledLine {
        let component_titles = self
            .components
            .iter()
            .map(|component| component.title.to_owned())
            .collect();
        let titles = Cells {
            name: "NODE",
            state: "MEMBER",
            entries_behind_leader: "LAG",
            percent_in_sync: "SYNC",
            database_size: "STORE",
            resource_usage: component_titles,
        };
        StyledLine::faint(self.align(&titles))
    }

    /// The table's line for one node: the state of its etcd member, how far that member's Raft log is
    /// behind the leader's, the size of its database, and the CPU and memory of the node's components.
    /// A value that is unknown is shown as a dash.
    fn node_line(&self, name: &str, node: &NodeSnapshot) -> StyledLine {
        let state = node_state(node);
        let member = node.member.as_ref();
        let lag = member.and_then(|member| member.lag);
        let in_sync = member.and_then(|member| member.in_sync);
        let db_size = member.and_then(|member| member.db_size);

        let cells = Cells {
            name,
            state: &state.text,
            entries_behind_leader: &format_optional(lag, |entries| entries.to_string()),
            percent_in_sync: &format_optional(in_sync, format_percent),
            database_size: &format_optional(db_size, format_size_if_known),
            resource_usage: self.usage_cells(node),
        };
        StyledLine::new(state.tone, self.align(&cells))
    }

    /// The CPU and memory on this node of each component that has a column.
    fn usage_cells(&self, node: &NodeSnapshot) -> Vec<String> {
        self.components
            .iter()
            .map(|component| format_optional(node.usage.get(component.name), format_usage))
            .collect()
    }

    /// Joins the cells of one line of the table, each padded to the width of its column. The three
    /// columns of numbers about the etcd member are aligned to the right.
    fn align(&self, cells: &Cells<'_>) -> String {
        let mut line = format!(
            "  {} {} {:>LAG_WIDTH$} {:>SYNC_WIDTH$} {:>STORE_WIDTH$}",
            fit_to_width(cells.name, self.name_width),
            fit_to_width(cells.state, STATE_WIDTH),
            cells.entries_behind_leader,
            cells.percent_in_sync,
            cells.database_size
        );
        for usage in &cells.resource_usage {
            line.push(' ');
            line += &fit_to_width(usage, USAGE_WIDTH);
        }
        line
    }
}

/// The state of the node's member, or of the node itself if it does not run.
fn node_state(node: &NodeSnapshot) -> StyledLine {
    if !node.is_running() {
        return StyledLine::bad(node.state.to_string());
    }
    let Some(member) = &node.member else {
        return StyledLine::faint(NO_VALUE);
    };

    let tone = if !member.is_answering {
        Tone::Bad
    } else if member.learner {
        Tone::Warning
    } else {
        Tone::Plain
    };
    StyledLine::new(tone, describe_member(member))
}

/// An etcd member's role, followed by the most notable thing about it, such as `learner, not
/// started`.
fn describe_member(member: &MemberSnapshot) -> String {
    let role = if member.learner { "learner" } else { "voter" };
    if member.is_leader {
        format!("{role}, leads")
    } else if !member.started {
        format!("{role}, not started")
    } else if !member.is_answering {
        format!("{role}, silent")
    } else {
        role.to_owned()
    }
}

fn member_without_node_line(member: &MemberSnapshot) -> StyledLine {
    StyledLine::warning(format!(
        "  {} belongs to no node: {}",
        member.name_or_id(),
        describe_member(member)
    ))
}

/// Says which member holds the learner slot. By default etcd admits one learner at a time, so other
/// joins wait for it.
fn learner_slot_line(snapshot: &ClusterSnapshot) -> StyledLine {
    match &snapshot.learner_slot {
        Some(slot) => {
            let holder = snapshot.short_name(&slot.holder);
            let not_started = if slot.started { "" } else { ", not started" };
            let duration = human_duration(Duration::from_millis(slot.observed_ms));
            StyledLine::warning(format!(
                "learner slot: held by {holder}{not_started}, for {duration}"
            ))
        }
        None if snapshot.has_answering_member() => StyledLine::faint("learner slot: free"),
        None => StyledLine::warning("learner slot: unknown"),
    }
}

fn alarms_line(snapshot: &ClusterSnapshot) -> StyledLine {
    if !snapshot.alarms.is_empty() {
        StyledLine::bad(format!("alarms: {}", snapshot.alarms.join("; ")))
    } else if snapshot.has_answering_member() {
        StyledLine::faint("alarms: none")
    } else {
        StyledLine::warning("alarms: unknown")
    }
}

fn different_clusters_line(cluster_ids: &[String]) -> StyledLine {
    StyledLine::bad(format!(
        "members belong to {} different clusters: {}",
        cluster_ids.len(),
        cluster_ids.join(", ")
    ))
}

/// One warning for each of the first few nodes that do not answer, or whose etcd does not.
fn node_error_lines(snapshot: &ClusterSnapshot) -> Vec<StyledLine> {
    let mut lines = Vec::new();
    for node in &snapshot.nodes {
        // On a node that has no member yet, etcd is not expected to answer.
        if node.is_running() && node.member.is_none() {
            continue;
        }
        if let Some(error) = &node.error {
            lines.push(StyledLine::warning(format!(
                "{}: {error}",
                snapshot.short_name(&node.name)
            )));
        }
    }
    lines.truncate(MAX_NODE_ERRORS);
    lines
}

fn format_optional<T>(value: Option<T>, format: impl FnOnce(T) -> String) -> String {
    value.map_or_else(|| NO_VALUE.to_owned(), format)
}

fn format_percent(percent: f64) -> String {
    format!("{:.0} %", percent.floor())
}

/// The cores and the memory that a component uses. Memory is the working set, or resident memory if
/// the kernel does not report that.
fn format_usage(usage: &ComponentUsage) -> String {
    let cores = format_optional(usage.cores, |cores| format!("{cores:.2}"));
    let memory = if usage.working_set > 0 {
        usage.working_set
    } else {
        usage.rss
    };
    format!("{cores:>5} {}", format_size_if_known(memory))
}

/// A size of 0 means that it is unknown.
fn format_size_if_known(bytes: u64) -> String {
    format_optional((bytes > 0).then_some(bytes), human_size)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::terminal::cluster_snapshot::{NodeStatus, SlotSnapshot};

    fn member(id: &str, name: &str, learner: bool, index: u64) -> MemberSnapshot {
        MemberSnapshot {
            id: id.into(),
            name: name.into(),
            learner,
            started: !name.is_empty(),
            is_leader: id == "a1",
            is_answering: true,
            index: Some(index),
            lag: Some(1_000 - index),
            in_sync: Some(f64::from(u32::try_from(index).expect("small")) / 10.0),
            db_size: Some(20 << 20),
            version: "3.6.16".into(),
        }
    }

    fn node_name(number: usize) -> String {
        format!("demo-control-plane-{number}")
    }

    fn usage(cores: Option<f64>, mib: u64) -> ComponentUsage {
        ComponentUsage {
            cores,
            rss: mib << 19,
            working_set: mib << 20,
        }
    }

    fn node(number: usize, member: Option<MemberSnapshot>) -> NodeSnapshot {
        NodeSnapshot {
            name: node_name(number),
            role: "control-plane".into(),
            state: NodeStatus::Running,
            error: None,
            member,
            usage: [
                ("etcd".into(), usage(Some(0.031), 60)),
                ("kube-apiserver".into(), usage(Some(0.12), 400)),
                ("kubelet".into(), usage(None, 50)),
                ("node".into(), usage(Some(0.4), 1_500)),
            ]
            .into(),
        }
    }

    fn nodes_in_every_state() -> Vec<NodeSnapshot> {
        let silent_member = MemberSnapshot {
            is_answering: false,
            index: None,
            lag: None,
            in_sync: None,
            db_size: None,
            ..member("a3", &node_name(3), false, 0)
        };
        let etcd_down = NodeSnapshot {
            error: Some("127.0.0.1:2379: Connection refused".into()),
            ..node(3, Some(silent_member))
        };
        let agent_lost = NodeSnapshot {
            state: NodeStatus::NotAnswering,
            error: Some("lost the agent in demo-control-plane-5".into()),
            usage: [].into(),
            ..node(5, None)
        };
        let worker = NodeSnapshot {
            name: "demo-worker-1".into(),
            role: "worker".into(),
            ..node(1, None)
        };

        vec![
            node(1, Some(member("a1", &node_name(1), false, 1_000))),
            node(2, Some(member("a2", &node_name(2), false, 998))),
            etcd_down,
            node(4, Some(member("a4", &node_name(4), true, 899))),
            agent_lost,
            worker,
        ]
    }

    fn example_snapshot() -> ClusterSnapshot {
        ClusterSnapshot {
            time: "2026-12-01T15:03:21Z".parse().expect("a time"),
            cluster: "demo".into(),
            kubernetes: "v1.36.3".into(),
            voters: 3,
            learners: 1,
            leader: Some(node_name(1)),
            term: Some(2),
            learner_slot: Some(SlotSnapshot {
                holder: node_name(4),
                started: true,
                observed_ms: 12_300,
            }),
            alarms: vec![],
            cluster_ids: vec!["c1".into()],
            nodes: nodes_in_every_state(),
            members_without_node: vec![],
        }
    }

    fn table_text(snapshot: &ClusterSnapshot, columns: usize, rows: usize) -> String {
        let lines = render_table(snapshot, TerminalSize { columns, rows });
        assert!(
            lines
                .iter()
                .all(|line| display_width(&line.text) < columns.max(1)),
            "{lines:#?}"
        );
        lines.into_iter().map(|line| line.text + "\n").collect()
    }

    #[test]
    fn the_table_fits_any_width() {
        for columns in [60, 100, 140] {
            insta::assert_snapshot!(
                format!("board_{columns}"),
                table_text(&example_snapshot(), columns, 40)
            );
        }
    }

    #[test]
    fn problems_are_shown_and_hostile_names_command_nothing() {
        let hostile_member = MemberSnapshot {
            started: false,
            is_answering: false,
            ..member("dead", "\x1b[2J", true, 0)
        };
        let mut snapshot = ClusterSnapshot {
            alarms: vec!["memberID:1 alarm:NOSPACE".into()],
            cluster_ids: vec!["c1".into(), "c2".into()],
            leader: None,
            learner_slot: None,
            members_without_node: vec![hostile_member],
            ..example_snapshot()
        };
        insta::assert_snapshot!("board_problems", table_text(&snapshot, 100, 40));

        snapshot.term = None;
        snapshot.nodes.clear();
        snapshot.alarms.clear();
        let text = table_text(&snapshot, 100, 40);
        assert!(
            text.contains("learner slot: unknown") && text.contains("alarms: unknown"),
            "{text}"
        );
        assert!(
            text.contains("no etcd member responds") && !text.contains('\x1b'),
            "{text}"
        );

        table_text(&snapshot, 1, 1);
    }

    #[test]
    fn many_nodes_leave_room_for_the_rest() {
        let mut snapshot = example_snapshot();
        snapshot.nodes = (1..=50).map(|number| node(number, None)).collect();

        let text = table_text(&snapshot, 80, 20);

        assert!(
            text.contains("… and 38 more nodes") && text.lines().count() < 20,
            "{text}"
        );
    }

    fn is_change(edit: fn(&mut ClusterSnapshot)) -> bool {
        let mut edited = example_snapshot();
        edit(&mut edited);
        !edited.has_same_status(&example_snapshot())
    }

    fn member_mut(snapshot: &mut ClusterSnapshot, index: usize) -> &mut MemberSnapshot {
        snapshot.nodes[index].member.as_mut().expect("a member")
    }

    #[test]
    fn indexes_and_usage_are_no_change_and_all_else_is() {
        assert!(!is_change(|snapshot| snapshot.nodes[1].usage.clear()));
        assert!(!is_change(
            |snapshot| member_mut(snapshot, 1).index = Some(7)
        ));

        assert!(is_change(|snapshot| member_mut(snapshot, 3).learner = false));
        assert!(is_change(
            |snapshot| snapshot.nodes[0].state = NodeStatus::ContainerNotRunning("exited".into())
        ));
        assert!(is_change(|snapshot| snapshot.term = Some(3)));
        assert!(is_change(|snapshot| snapshot.alarms.push("x".into())));
        assert!(is_change(|snapshot| snapshot.nodes.truncate(5)));
    }

    fn collect_keys(json: &Value, keys: &mut Vec<String>) {
        match json {
            Value::Object(object) => {
                for (key, value) in object {
                    keys.push(key.clone());
                    collect_keys(value, keys);
                }
            }
            Value::Array(items) => {
                for item in items {
                    collect_keys(item, keys);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    #[test]
    fn every_field_is_described() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../docs/reference/watch.md"
        );
        let page = std::fs::read_to_string(path).expect("there");
        let mut snapshot = example_snapshot();
        snapshot.members_without_node = vec![member("dead", "", true, 0)];

        let mut keys = Vec::new();
        collect_keys(&serde_json::to_value(&snapshot).expect("JSON"), &mut keys);

        for key in keys {
            let is_component = COMPONENTS.iter().any(|component| component.name == key);
            assert!(
                is_component || page.contains(&format!("`{key}`")),
                "docs/reference/watch.md says nothing of {key}"
            );
        }
    }
}
