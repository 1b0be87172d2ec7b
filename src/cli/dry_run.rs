//! `--dry-run`: prints the plan.

use std::fmt::Write;

use crate::image::default_versions;
use crate::plan::{Language, Plan, Task};
use crate::sys::clock::human;
use crate::workflow::{Choice, Discovery, Load};

/// A workflow with its cluster, tasks and expectations.
pub(super) fn describe(plan: &Plan) -> String {
    let choice = Choice::of(&plan.choice);
    let mut text = if plan.choice.is_empty() {
        plan.file.clone()
    } else {
        format!("{} [{choice}]", plan.file)
    };
    if !plan.summary.trim().is_empty() {
        let _ = write!(text, ": {}", plan.summary.trim_end());
    }
    match &plan.language {
        Language::V2 => describe_cluster(plan, &mut text),
        Language::V1 { artifacts } => {
            drop(writeln!(text, "\n  artifacts: {}", artifacts.display()))
        }
    }
    for warning in &plan.topology.warnings {
        let _ = writeln!(text, "  warning: {warning}");
    }
    for known in &plan.known_bad {
        let _ = writeln!(
            text,
            "  known bad: task {:?} fails, {}",
            known.fails.step, known.issue
        );
    }
    for task in &plan.tasks {
        describe_task(task, "  ", &mut text);
    }
    text
}

fn describe_cluster(plan: &Plan, text: &mut String) {
    let (spec, topology) = (&plan.cluster, &plan.topology);
    let kubernetes = match (spec.kubernetes.as_deref(), &spec.image) {
        (None, Some(_)) => "of the image",
        (version, _) => version.unwrap_or(default_versions::kubernetes_minor()),
    };
    let etcd = spec
        .etcd
        .version
        .as_deref()
        .map(|v| format!(", etcd {v}"))
        .unwrap_or_default();
    let image = spec
        .image
        .as_deref()
        .map(|i| format!(", image {i}"))
        .unwrap_or_default();
    let nodes: Vec<&str> = topology.nodes.iter().map(|n| n.name.as_str()).collect();
    let balancer = if topology.load_balancer {
        format!(" {}", topology.load_balancer_name())
    } else {
        String::new()
    };
    let discovery = match topology.discovery {
        Discovery::File => "file",
        Discovery::Token => "token",
    };
    let what = match &topology.etcd {
        Some(_) => format!(
            "only etcd {}{image}",
            spec.etcd
                .version
                .as_deref()
                .unwrap_or(default_versions::ETCD)
        ),
        None => format!("Kubernetes {kubernetes}{etcd}{image}, discovery by {discovery}"),
    };
    let _ = write!(text, "\n  {what}\n  nodes: {}{balancer}\n", nodes.join(" "));
    for (name, value) in topology.etcd.iter().flat_map(|etcd| &etcd.args) {
        let _ = writeln!(text, "  etcd --{name}={value}");
    }
    if let Some(documents) = &spec.kubeadm {
        let _ = writeln!(
            text,
            "  kubeadm's configuration, changed by:\n    {}",
            documents.trim_end().replace('\n', "\n    ")
        );
    }
    text.push_str(&load(&plan.load));
    if !plan.invariants.off.is_empty() {
        let off: Vec<&str> = plan.invariants.off.iter().map(|one| one.title()).collect();
        let _ = writeln!(text, "  not judged: {}", off.join(", "));
    }
}

/// The load that joinder's own clients create, if the workflow sets it.
fn load(load: &Load) -> String {
    if load.off {
        return "  load: off\n".into();
    }
    if *load == Load::default() {
        return String::new();
    }
    let preload = load
        .preload
        .map(|size| format!(", {size} written in advance"))
        .unwrap_or_default();
    format!(
        "  load: {} writes per second and writer, values of {}{preload}\n",
        load.writes(),
        load.value()
    )
}

/// A task, and the tasks of its group.
fn describe_task(task: &Task, indent: &str, text: &mut String) {
    let force = if task.force {
        ", also after a failure"
    } else {
        ""
    };
    let ignored = if task.ignore_error {
        ", its failure ignored"
    } else {
        ""
    };
    let when = task
        .when
        .as_ref()
        .map(|when| format!(", only with {when}"))
        .unwrap_or_default();
    let (index, name, what) = (task.index, &task.name, task.step.describe());
    let _ = writeln!(
        text,
        "{indent}{index}. {name}: {what} (at most {}{force}{ignored}{when})",
        human(task.timeout.0)
    );
    for fault in &task.faults {
        let _ = writeln!(text, "{indent}   fault {}: {}", fault.id, fault.describe());
    }
    for wanted in task.expect.describe() {
        let _ = writeln!(text, "{indent}   expect {wanted}");
    }
    for inner in task.tasks() {
        describe_task(inner, &format!("{indent}   "), text);
    }
}
