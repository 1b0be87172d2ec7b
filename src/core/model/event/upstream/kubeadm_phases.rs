//! The phases of kubeadm, as its help names them and as its output shows them.
//!
//! kubeadm does not announce its phases. Most of them label their lines with their own name, as in `[certs]`.

/// The labels and phases of `kubeadm init`.
pub const INIT_PHASES: &[&str] = &[
    "init",
    "preflight",
    "certs",
    "kubeconfig",
    "etcd",
    "control-plane",
    "patches",
    "kubelet-start",
    "wait-control-plane",
    "kubelet-check",
    "api-check",
    "control-plane-check",
    "upload-config",
    "kubelet",
    "upload-certs",
    "mark-control-plane",
    "bootstrap-token",
    "kubelet-finalize",
    "addon",
    "addons",
    "show-join-command",
];

/// The labels and phases of `kubeadm join`.
pub const JOIN_PHASES: &[&str] = &[
    "preflight",
    "discovery",
    "control-plane-prepare",
    "download-certs",
    "certs",
    "kubeconfig",
    "control-plane",
    "check-etcd",
    "patches",
    "kubelet-start",
    "etcd-join",
    "etcd",
    "kubelet-wait-bootstrap",
    "kubelet-wait",
    "kubelet-check",
    "control-plane-join",
    "mark-control-plane",
    "wait-control-plane",
    "control-plane-check",
];

/// Those of `kubeadm join` that never show on a worker.
pub const CONTROL_PLANE_PHASES: &[&str] = &[
    "certs",
    "etcd-join",
    "etcd",
    "control-plane-join",
    "mark-control-plane",
    "wait-control-plane",
    "control-plane-check",
];

/// The labels and phases of `kubeadm reset`.
pub const RESET_PHASES: &[&str] = &["reset", "preflight", "remove-etcd-member", "cleanup-node"];

/// The labels and phases that only `kubeadm upgrade` and `kubeadm certs` have.
const OTHER_PHASES: &[&str] = &[
    "kubelet-config",
    "renew",
    "upgrade",
    "upgrade/addon",
    "upgrade/apply",
    "upgrade/bootstrap-token",
    "upgrade/config",
    "upgrade/control-plane",
    "upgrade/etcd",
    "upgrade/health",
    "upgrade/kubeconfig",
    "upgrade/kubelet-config",
    "upgrade/preflight",
    "upgrade/prepull",
    "upgrade/staticpods",
    "upgrade/upload-config",
    "upgrade/version",
    "upgrade/versions",
];

/// Phases whose lines have another label, each with that label.
const OTHER_LABELS: [(&str, &str); 8] = [
    ("addon", "addons"),
    ("addon", "upgrade/addon"),
    ("control-plane", "upgrade/control-plane"),
    ("control-plane-join", "mark-control-plane"),
    ("kubeconfig", "upgrade/kubeconfig"),
    ("kubelet-config", "upgrade/kubelet-config"),
    ("preflight", "upgrade/preflight"),
    ("wait-control-plane", "control-plane-check"),
];

/// Phases that no label shows in time, each with a text that it prints once, near its beginning.
const FIRST_LINES: [(&str, &str); 7] = [
    (
        "control-plane-prepare",
        "[download-certs] Downloading the certificates",
    ),
    (
        "control-plane-prepare",
        "[download-certs] Skipping certs download",
    ),
    ("etcd-join", "[etcd] Adding etcd member: "),
    (
        "kubelet-wait-bootstrap",
        "[kubelet-check] Waiting for a healthy kubelet",
    ),
    ("remove-etcd-member", "[reset] Checking for etcd config"),
    ("cleanup-node", "[reset] Stopping the kubelet service"),
    (
        "show-join-command",
        "control-plane has initialized successfully",
    ),
];

pub fn all_phases() -> Vec<&'static str> {
    [INIT_PHASES, JOIN_PHASES, RESET_PHASES, OTHER_PHASES].concat()
}

/// `control-plane-prepare/certs` gives `certs`. Only the subphases of a join have labels of their own.
pub fn without_parent(phase: &str) -> &str {
    match phase.split_once('/') {
        Some(("control-plane-prepare" | "control-plane-join", subphase)) => subphase,
        _ => phase,
    }
}

pub fn is_label_of(phase: &str, label: &str) -> bool {
    without_parent(phase) == label || OTHER_LABELS.contains(&(phase, label))
}

pub fn is_first_line_of(phase: &str, line: &str) -> bool {
    FIRST_LINES
        .iter()
        .any(|(name, text)| *name == phase && line.contains(text))
}
