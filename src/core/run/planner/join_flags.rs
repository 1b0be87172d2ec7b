//! Finds flags in `join.args` that kubeadm refuses, because joinder always passes `--config`.

use joinder_checks::expect::{Joins, KnownBad};
use joinder_checks::plan::{Step, Task};
use joinder_model::event::upstream::kubeadm_args::{KubeadmArgs, describe_mixed_flags};
use joinder_model::workflow::{Findings, KeyPath};

/// The flags of `kubeadm join` that `ValidateMixedArguments` refuses, each with its key in the `JoinConfiguration`.
const KEY_BY_FLAG: [(&str, &str); 12] = [
    (
        "apiserver-advertise-address",
        "controlPlane.localAPIEndpoint.advertiseAddress",
    ),
    (
        "apiserver-bind-port",
        "controlPlane.localAPIEndpoint.bindPort",
    ),
    ("certificate-key", "controlPlane.certificateKey"),
    ("control-plane", "controlPlane"),
    ("cri-socket", "nodeRegistration.criSocket"),
    ("discovery-file", "discovery.file.kubeConfigPath"),
    ("discovery-token", "discovery.bootstrapToken.token"),
    (
        "discovery-token-ca-cert-hash",
        "discovery.bootstrapToken.caCertHashes",
    ),
    (
        "discovery-token-unsafe-skip-ca-verification",
        "discovery.bootstrapToken.unsafeSkipCAVerification",
    ),
    ("patches", "patches.directory"),
    ("tls-bootstrap-token", "discovery.tlsBootstrapToken"),
    ("token", "discovery.bootstrapToken.token"),
];

/// `parent` is the path of the workflow or the group that has these tasks.
pub(super) fn check_join_flags(
    tasks: &[Task],
    known_bad: &[KnownBad],
    parent: &KeyPath,
    findings: &mut Findings<'_>,
) {
    for (index, task) in tasks
        .iter()
        .enumerate()
        .filter(|(_, task)| !task.ignore_error)
    {
        let path = parent.key("tasks").index(index);
        check_join_flags(task.group_tasks(), known_bad, &path.key("group"), findings);

        let refused = list_refused_flags(task);
        let error = describe_mixed_flags(refused.iter().map(|(flag, _)| *flag));
        if expects_error(task, known_bad, &error) {
            continue;
        }
        for (flag, key) in refused {
            findings.report_with_help(
                &path.key("join").key("args"),
                format!("kubeadm refuses --{flag} together with --config, which joinder always passes"),
                format!(
                    "remove the flag, and if joinder's own value does not fit, set `{key}` in the step: `kubeadm: \"{{kind: JoinConfiguration, {}}}\"`",
                    to_flow_yaml(key)
                ),
            );
        }
    }
}

/// `a: {b: VALUE}` for `a.b`.
fn to_flow_yaml(key: &str) -> String {
    match key.split_once('.') {
        Some((outer, inner)) => format!("{outer}: {{{}}}", to_flow_yaml(inner)),
        None => format!("{key}: VALUE"),
    }
}

fn list_refused_flags(task: &Task) -> Vec<(&'static str, &'static str)> {
    let Step::Join(join) = &task.step else {
        return Vec::new();
    };
    let argv = [&["kubeadm".to_owned()], join.args.as_slice()].concat();
    let args = KubeadmArgs::parse(&argv);

    KEY_BY_FLAG
        .into_iter()
        .filter(|(flag, _)| args.flag(flag).is_some())
        .collect()
}

fn expects_error(task: &Task, known_bad: &[KnownBad], error: &str) -> bool {
    let is_expected = matches!(
        &task.expect.joins,
        Some(Joins::Failing(failures)) if failures.iter().any(|(_, failure)| error.contains(&failure.error_text))
    );
    let is_known = known_bad.iter().any(|bug| {
        bug.fails.step == task.name
            && error.contains(bug.fails.error.as_deref().unwrap_or_default())
    });
    is_expected || is_known
}
