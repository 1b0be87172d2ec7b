//! `--dry-run`: describes a plan.

use std::fmt::Write;

use super::planned_addresses::describe_changes;
use joinder_checks::invariant::Invariant;
use joinder_checks::plan::{Language, Plan, Step, Task};
use joinder_cluster::{ConfiguredEndpoint, Topology};
use joinder_containers::image::default_versions;
use joinder_model::event::FAST_MODE_SUMMARY;
use joinder_model::workflow::{CaseFilter, Discovery, Load, NodeSettings, value_name};
use joinder_run::runner::ClusterOptions;
use joinder_system::clock::human_duration;

/// The text of `--dry-run` for one case: its cluster, warnings, known bugs and tasks. `nodes` has the images and programs of the
/// command line.
pub fn describe_plan(plan: &Plan, options: &ClusterOptions) -> String {
    let mut text = format!("{}\n", title(plan));
    match &plan.language {
        Language::V2 if !plan.creates_nodes() => write_disabled_invariants(plan, &mut text),
        Language::V2 => write_cluster(plan, options, &mut text),
        // A workflow of version 1, the format of the tool kinder, describes no cluster. It only runs commands.
        Language::V1 { artifacts } => {
            let _ = writeln!(text, "  artifacts: {}", artifacts.display());
        }
    }

    if let Some(watch) = &plan.watch {
        let cluster = match &watch.cluster {
            Some(name) => format!("the cluster {name}, once a command creates it"),
            None => "any cluster that a command creates".to_owned(),
        };
        let effect = if watch.is_enforced {
            "; all its invariants are enforced"
        } else {
            ""
        };
        let _ = writeln!(text, "  watches: {cluster}{effect}");
    }

    for warning in plan.warnings() {
        let _ = writeln!(text, "  warning: {warning}");
    }
    for bug in &plan.known_bad {
        let _ = writeln!(
            text,
            "  known bug: with the affected versions, task {:?} fails, {}",
            bug.fails.step, bug.issue
        );
    }
    for task in &plan.tasks {
        write_task(task, "  ", &mut text);
    }
    text
}

fn title(plan: &Plan) -> String {
    let mut title = plan.file.clone();
    if !plan.matrix_values.is_empty() {
        let _ = write!(title, " [{}]", CaseFilter::from_pairs(&plan.matrix_values));
    }
    if !plan.summary.trim().is_empty() {
        let _ = write!(title, ": {}", plan.summary.trim_end());
    }
    title
}

/// Appends the lines about the cluster to `text`: versions, nodes, and the settings that differ from the defaults.
fn write_cluster(plan: &Plan, options: &ClusterOptions, text: &mut String) {
    write_software(plan, options, text);
    let _ = writeln!(text, "  nodes: {}", container_names(&plan.topology));
    write_cluster_settings(plan, text);
    write_kubeadm_configuration(plan, text);
    for settings in &plan.cluster.nodes {
        write_node_settings(settings, text);
    }
    if let Some(load) = describe_load(&plan.load) {
        let _ = writeln!(text, "  load: {load}");
    }
    write_disabled_invariants(plan, text);
}

/// Appends the planned versions to `text`, and the images and programs that the command line names.
fn write_software(plan: &Plan, options: &ClusterOptions, text: &mut String) {
    let versions = describe_versions(plan, options.image.as_deref());
    let _ = writeln!(text, "  {versions}");

    if let Some(image) = &options.upgrade_image {
        let _ = writeln!(text, "  upgrade image: {image}");
    }
    for (program, path) in options.replaced_programs() {
        let _ = writeln!(text, "  {program}: {}", path.display());
    }
}

/// Appends the fast mode, etcd's flags and the network to `text`, if they differ from the defaults.
fn write_cluster_settings(plan: &Plan, text: &mut String) {
    if plan.cluster.fast {
        let _ = writeln!(text, "  fast: {FAST_MODE_SUMMARY}");
    }
    if plan.cluster.is_offline() {
        let _ = writeln!(text, "  offline: nodes reach only their own networks");
    }
    if let Some(etcd) = &plan.topology.etcd_only {
        for (flag, value) in &etcd.args {
            let _ = writeln!(text, "  etcd --{flag}={value}");
        }
    }
    if let Some(network) = describe_network(&plan.topology) {
        let _ = writeln!(text, "  network: {network}");
    }
}

/// Appends to `text` how the user's configuration file is adapted, and what the workflow changes in kubeadm's
/// configuration.
fn write_kubeadm_configuration(plan: &Plan, text: &mut String) {
    if let Some(report) = &plan.config {
        let indented = describe_changes(report).trim_end().replace('\n', "\n  ");
        let _ = writeln!(text, "  {indented}");
    }
    write_documents(
        "kubeadm's configuration",
        plan.cluster.kubeadm.as_deref(),
        text,
    );
}

fn write_disabled_invariants(plan: &Plan, text: &mut String) {
    let disabled = &plan.invariants.off;
    if disabled.is_empty() {
        return;
    }

    if Invariant::ALL
        .iter()
        .all(|invariant| disabled.contains(invariant))
    {
        text.push_str("  invariants: off\n");
        return;
    }

    let titles: Vec<String> = disabled
        .iter()
        .map(|invariant| invariant.check_id().to_string())
        .collect();
    let _ = writeln!(text, "  not judged: {}", titles.join(", "));
}

/// Describes the cluster's IP family, its endpoint, and whether the nodes have a second interface. Returns `None` if
/// the network has only the usual settings.
fn describe_network(topology: &Topology) -> Option<String> {
    let network = topology.network;
    if network.is_plain() {
        return None;
    }

    let mut parts = vec![value_name(&network.ip_family)];
    if !topology.is_etcd_only() {
        let place = match ConfiguredEndpoint::from_spec(&topology.spec) {
            Some(configured) => configured.to_string(),
            None => format!("port {}", network.endpoint_port),
        };
        let kind = value_name(&network.endpoint);
        parts.push(format!("endpoint {kind} at {place}"));
    }
    if network.second_interface.is_some() {
        parts.push("a second interface".to_owned());
    }
    Some(parts.join(", "))
}

/// Appends the YAML `documents` to `text`, indented below a heading that says that they change `subject`. Does
/// nothing if there are no documents.
fn write_documents(subject: &str, documents: Option<&str>, text: &mut String) {
    if let Some(documents) = documents {
        let indented = documents.trim_end().replace('\n', "\n    ");
        let _ = writeln!(text, "  {subject}, changed by:\n    {indented}");
    }
}

/// Appends one entry of `cluster.nodes` to `text`: its host name, environment variables, files, mounts and kubeadm
/// documents. The values of variables and the contents of files are left out, because they may be secret.
fn write_node_settings(settings: &NodeSettings, text: &mut String) {
    let mut parts = Vec::new();
    if let Some(name) = &settings.hostname {
        parts.push(format!("host name {name}"));
    }
    for variable in settings.env.keys() {
        parts.push(format!("${variable}"));
    }
    for path in settings.files.keys() {
        parts.push(path.clone());
    }
    for mount in &settings.mounts {
        parts.push(format!("mount {mount}"));
    }

    let nodes = &settings.nodes;
    if !parts.is_empty() {
        let _ = writeln!(text, "  on {nodes}: {}", parts.join(", "));
    }
    write_documents(
        &format!("kubeadm's configuration on {nodes}"),
        settings.kubeadm.as_deref(),
        text,
    );
}

/// Describes what the cluster runs, as in `Kubernetes v1.37, etcd 3.6.5, discovery by token`. `image_flag` is the value
/// of `--image`, which replaces the workflow's image.
fn describe_versions(plan: &Plan, image_flag: Option<&str>) -> String {
    let spec = &plan.cluster;
    let image = match image_flag.or(spec.image.as_deref()) {
        Some(name) => format!(", image {name}"),
        None => String::new(),
    };
    if plan.topology.is_etcd_only() {
        let version = spec
            .etcd
            .version
            .as_deref()
            .unwrap_or(default_versions::ETCD);
        return format!("only etcd {version}{image}");
    }

    let kubernetes = describe_kubernetes_version(plan, image_flag);
    let etcd = match &spec.etcd.version {
        Some(version) => format!(", etcd {version}"),
        None => String::new(),
    };
    let discovery = match plan.topology.discovery {
        Discovery::File => "file",
        Discovery::Token => "token",
    };
    format!("Kubernetes {kubernetes}{etcd}{image}, discovery by {discovery}")
}

/// Says which version of Kubernetes the cluster runs, as in "v1.37" or "of the image". `image_flag` is the value of
/// `--image`.
fn describe_kubernetes_version<'a>(plan: &'a Plan, image_flag: Option<&str>) -> &'a str {
    const DECIDED_BY_IMAGE: &str = "of the image";

    if image_flag.is_some() {
        DECIDED_BY_IMAGE
    } else if let Some(version) = &plan.cluster.kubernetes {
        version
    } else if plan.cluster.image.is_some() {
        DECIDED_BY_IMAGE
    } else {
        default_versions::kubernetes_minor()
    }
}

fn container_names(topology: &Topology) -> String {
    let nodes: Vec<&str> = topology
        .nodes
        .iter()
        .map(|node| node.name.as_str())
        .collect();
    let mut names = nodes.join(" ");
    if topology.has_load_balancer() {
        let _ = write!(names, " {}", topology.load_balancer_name());
    }
    names
}

/// Describes the load that joinder's own clients put on etcd. Returns `None` if it is the default load.
fn describe_load(load: &Load) -> Option<String> {
    if load.off {
        return Some("off".into());
    }
    if *load == Load::default() {
        return None;
    }

    let mut text = format!(
        "{} writes per second and writer, values of {}",
        load.write_rate(),
        load.effective_value_size()
    );
    if let Some(size) = load.effective_preload() {
        let _ = write!(text, ", {size} written in advance");
    }
    Some(text)
}

/// Appends a task to `text`, and below it, indented further, its faults, its expectations and the tasks of its group.
fn write_task(task: &Task, indent: &str, text: &mut String) {
    let _ = writeln!(
        text,
        "{indent}{}. {}: {} ({})",
        task.index,
        task.name,
        task.step.describe(),
        describe_task_options(task)
    );

    let inner_indent = format!("{indent}   ");
    if matches!(&task.step, Step::Upgrade(upgrade) if upgrade.takes_shortcuts) {
        let _ = writeln!(
            text,
            "{inner_indent}fast: old static pods are stopped early"
        );
    }
    for fault in &task.faults {
        let _ = writeln!(
            text,
            "{inner_indent}fault {}: {}",
            fault.id,
            fault.describe()
        );
    }
    for expectation in task.expect.describe() {
        let _ = writeln!(text, "{inner_indent}expect {expectation}");
    }
    for inner_task in task.group_tasks() {
        write_task(inner_task, &inner_indent, text);
    }
}

fn describe_task_options(task: &Task) -> String {
    if task.is_wrapped_command() {
        return "without a timeout".to_owned();
    }
    let mut text = format!("at most {}", human_duration(task.timeout.duration()));
    if task.force {
        text += ", even after a failure";
    }
    if task.ignore_error {
        text += ", its failure ignored";
    }
    if let Some(breaks) = &task.breaks {
        let harm: Vec<&str> = breaks.harm.iter().map(|kind| kind.as_str()).collect();
        let _ = write!(text, ", intends {} on {}", harm.join(" and "), breaks.nodes);
    }
    if let Some(name) = &task.if_failed {
        let _ = write!(text, ", only if {name:?} has failed");
    }
    if let Some(condition) = &task.when {
        let _ = write!(text, ", only with {condition}");
    }
    text
}
