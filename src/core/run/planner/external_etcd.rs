//! What cannot work in a cluster with `etcd.external`.

use joinder_checks::expect::Joins;
use joinder_checks::plan::{Step, Task};
use joinder_cluster::Topology;
use joinder_cluster::kubeadm::overrides::KubeadmOverrides;
use joinder_cluster::node::Role;
use joinder_model::workflow::{ClusterSpec, EtcdPlacement, Findings, KeyPath, Selector};
use joinder_steps::fault::{CallSelector, Fault, TriggerCause, TriggerEvent};

pub(super) fn check_settings(spec: &ClusterSpec, path: &KeyPath, findings: &mut Findings<'_>) {
    if spec.etcd.external.is_none() {
        return;
    }

    let patches = KubeadmOverrides::from_documents(spec.kubeadm.as_deref()).unwrap_or_default();
    if spec.is_etcd_only() {
        findings.report_with_help(
            path,
            "an external etcd serves Kubernetes, but `members` makes the cluster etcd alone",
            "remove this or `members`",
        );
    } else if ["/etcd/local", "/etcd/external"]
        .iter()
        .any(|key| patches.cluster_setting(key).is_some())
    {
        findings.report_with_help(
            path,
            "the cluster has an external etcd, but `kubeadm` configures a different one",
            "remove one of them; `etcd.args` sets etcd's flags",
        );
    }
}

pub(super) fn check_task(
    task: &Task,
    topology: &Topology,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    let Some(placement) = topology.spec.etcd.external else {
        return;
    };
    let step_path = path.key(task.step.key());

    let mut report = |path: &KeyPath, subject: &str| {
        let message =
            format!("`{subject}` needs stacked etcd, but this cluster's etcd is external");
        findings.report_with_help(
            path,
            message,
            "remove it, or what asks for an external etcd: `--etcd-on`, or `etcd.external` in `cluster` or in the configuration file",
        );
    };
    if step_needs_stacked_etcd(&task.step, placement) {
        report(&step_path, task.step.key());
    }
    let may_add_learner = matches!(task.step, Step::Member(_) | Step::Group(_));
    for (index, fault) in task.faults.iter().enumerate() {
        if !may_add_learner && fault_needs_stacked_etcd(fault) {
            report(&path.key("faults").index(index), &fault.describe());
        }
    }
    if !may_add_learner && task.expect.promotion.is_some() {
        report(&path.key("expect").key("promotion"), "promotion");
    }
    if task.expect.joins == Some(Joins::Oracle) {
        report(&path.key("expect").key("joins"), "joins: oracle");
    }

    if placement == EtcdPlacement::OwnNodes
        && kubeadm_nodes(&task.step).is_some_and(|nodes| selects_etcd_node(nodes, topology))
    {
        findings.report_with_help(
            &step_path.key("nodes"),
            "this selects a node of the external etcd, which is not part of Kubernetes",
            "select control-plane nodes or workers",
        );
    }
}

/// Reports the first expectation that counts on a member for each control-plane node, in a workflow that was written for stacked
/// etcd. It would fail whatever kubeadm does.
pub(super) fn check_expected_voters(
    tasks: &[Task],
    topology: &Topology,
    findings: &mut Findings<'_>,
) {
    if topology.spec.etcd.external != Some(EtcdPlacement::OwnNodes) {
        return;
    }
    let members = topology.count_nodes(Role::EtcdHost);

    for (index, task) in tasks.iter().enumerate() {
        // These may change the member list themselves.
        if matches!(
            task.step,
            Step::Member(_) | Step::Exec(_) | Step::Cmd(_) | Step::Group(_)
        ) {
            return;
        }
        let voters = task
            .expect
            .members
            .as_ref()
            .and_then(|members| members.voters);
        if voters.is_some_and(|voters| !voters.contains(members.into())) {
            let task_path = KeyPath::default().key("tasks").index(index);
            findings.report_with_help(
                &task_path.key("expect").key("members").key("voters"),
                format!("the configuration file has an external etcd, which has {members} voters however many nodes join"),
                "change this, or use a workflow such as join/untimed",
            );
            return;
        }
    }
}

fn step_needs_stacked_etcd(step: &Step, placement: EtcdPlacement) -> bool {
    match step {
        Step::Advise(_)
        | Step::Backup(_)
        | Step::Restore(_)
        | Step::Downgrade(_)
        | Step::Capi(_) => true,
        // These would take a control plane's member with it.
        Step::Repair(_) | Step::Replace(_) | Step::Scale(_) => {
            placement == EtcdPlacement::ControlPlanes
        }
        Step::Fault(fault) => fault_needs_stacked_etcd(fault),
        _ => false,
    }
}

fn fault_needs_stacked_etcd(fault: &Fault) -> bool {
    let waits_for_new_member = matches!(
        fault.on.cause,
        Some(
            TriggerCause::Call(CallSelector::Etcd(_))
                | TriggerCause::Event(
                    TriggerEvent::LearnerAnnounced | TriggerEvent::LearnerPromoted
                )
        )
    );
    waits_for_new_member || fault.action.key() == "certificate"
}

fn kubeadm_nodes(step: &Step) -> Option<&Selector> {
    match step {
        Step::Join(join) => join.nodes.as_ref(),
        Step::Reset(reset) => Some(&reset.nodes),
        Step::Replace(replace) => Some(&replace.nodes),
        Step::Repair(repair) => repair.nodes.as_ref(),
        Step::Certs(certs) => certs.nodes.as_ref(),
        Step::Upgrade(upgrade) => upgrade.nodes.as_ref(),
        _ => None,
    }
}

fn selects_etcd_node(selector: &Selector, topology: &Topology) -> bool {
    let selected = topology.select(selector);
    selected.depends_on_etcd
        || selected
            .nodes
            .iter()
            .any(|node| node.role == Role::EtcdHost)
}
