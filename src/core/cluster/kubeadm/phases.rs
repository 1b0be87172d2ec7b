//! The commands that make up `kubeadm init` and `kubeadm join`: one, or one for each phase.

use super::version_rules::{VersionError, VersionRules};

/// A kubeadm command and its additional flags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Invocation {
    /// The words after `kubeadm`: `join phase preflight`.
    pub command: &'static str,
    pub flags: &'static [&'static str],
}

impl Invocation {
    const fn without_flags(command: &'static str) -> Self {
        Self {
            command,
            flags: &[],
        }
    }
}

/// `kubeadm init`, in the order of `cmd/kubeadm/app/cmd/init.go`. Without `show-join-command`, which only prints, and `wait-control-plane`,
/// which takes no configuration and would wait for another cluster.
const INIT_PHASES: &[Invocation] = &[
    Invocation::without_flags("init phase preflight"),
    Invocation::without_flags("init phase certs all"),
    Invocation::without_flags("init phase kubeconfig all"),
    INIT_ETCD,
    Invocation::without_flags("init phase control-plane all"),
    Invocation::without_flags("init phase kubelet-start"),
    Invocation::without_flags(FIRST_PHASE_WITH_API_SERVER),
    UPLOAD_CERTS,
    Invocation::without_flags("init phase mark-control-plane"),
    Invocation::without_flags("init phase bootstrap-token"),
    Invocation::without_flags("init phase kubelet-finalize all"),
    Invocation::without_flags("init phase addon all"),
];

const CONTROL_PLANE_JOIN_PHASES: &[Invocation] = &[
    JOIN_PREFLIGHT,
    CONTROL_PLANE_PREPARE,
    JOIN_KUBELET_START,
    ETCD_JOIN,
    Invocation::without_flags("join phase kubelet-wait-bootstrap"),
    CONTROL_PLANE_JOIN,
];

const CONTROL_PLANE_JOIN_PHASES_BEFORE_1_33: &[Invocation] = &[
    JOIN_PREFLIGHT,
    CONTROL_PLANE_PREPARE,
    JOIN_KUBELET_START,
    CONTROL_PLANE_JOIN,
];

const WORKER_JOIN_PHASES: &[Invocation] = &[JOIN_PREFLIGHT, JOIN_KUBELET_START];

/// The first phase of `kubeadm init` that needs the API server.
pub const FIRST_PHASE_WITH_API_SERVER: &str = "init phase upload-config all";
const UPLOAD_CERTS: Invocation = Invocation {
    command: "init phase upload-certs",
    flags: &["--upload-certs"],
};
const INIT_WITH_UPLOAD_OF_CERTS: Invocation = Invocation {
    command: "init",
    flags: &["--upload-certs"],
};
const INIT_ETCD: Invocation = Invocation::without_flags("init phase etcd local");
const JOIN_PREFLIGHT: Invocation = Invocation::without_flags("join phase preflight");
const CONTROL_PLANE_PREPARE: Invocation =
    Invocation::without_flags("join phase control-plane-prepare all");
const JOIN_KUBELET_START: Invocation = Invocation::without_flags("join phase kubelet-start");
const ETCD_JOIN: Invocation = Invocation::without_flags("join phase etcd-join");
const CONTROL_PLANE_JOIN: Invocation =
    Invocation::without_flags("join phase control-plane-join all");

/// The kubeadm commands that set up the first control plane: `kubeadm init`, or with `in_phases` one command for each of its phases.
pub fn init_commands(in_phases: bool, upload_certs: bool, has_local_etcd: bool) -> Vec<Invocation> {
    if in_phases {
        init_phases(upload_certs, has_local_etcd)
    } else if upload_certs {
        vec![INIT_WITH_UPLOAD_OF_CERTS]
    } else {
        vec![Invocation::without_flags("init")]
    }
}

/// One command for each phase of `kubeadm init` that the cluster needs.
fn init_phases(upload_certs: bool, has_local_etcd: bool) -> Vec<Invocation> {
    let mut phases = INIT_PHASES.to_vec();
    if !upload_certs {
        phases.retain(|phase| *phase != UPLOAD_CERTS);
    }
    // with an external etcd, kubeadm has no member to start
    if !has_local_etcd {
        phases.retain(|phase| *phase != INIT_ETCD);
    }
    phases
}

/// The kubeadm commands that join a node: `kubeadm join`, or with `in_phases` one command for each phase that this node needs.
///
/// # Errors
/// If this kubeadm has no command for one of those phases.
pub fn join_commands(
    in_phases: bool,
    is_control_plane: bool,
    rules: &VersionRules,
    has_local_etcd: bool,
) -> Result<Vec<Invocation>, VersionError> {
    if !in_phases {
        return Ok(vec![Invocation::without_flags("join")]);
    }
    if !is_control_plane {
        return Ok(WORKER_JOIN_PHASES.to_vec());
    }
    if !rules.has_etcd_join_phase() {
        return Ok(CONTROL_PLANE_JOIN_PHASES_BEFORE_1_33.to_vec());
    }

    let mut phases = CONTROL_PLANE_JOIN_PHASES.to_vec();
    if has_local_etcd {
        rules.check_has_etcd_join_command()?;
    } else {
        // with an external etcd, kubeadm has no member to add
        phases.retain(|phase| *phase != ETCD_JOIN);
    }
    Ok(phases)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hidden_etcd_join_phase_is_not_run_as_a_command() {
        let rules = VersionRules::for_version("v1.34.2").expect("a version");
        assert!(join_commands(true, true, &rules, true).is_err());
        assert!(join_commands(false, true, &rules, true).is_ok());
        assert!(join_commands(true, false, &rules, true).is_ok());
    }

    #[test]
    fn phases_depend_on_role_version_and_etcd() {
        let new = VersionRules::for_version("v1.36.3").expect("a version");
        let old = VersionRules::for_version("v1.31.0").expect("a version");
        assert_eq!(
            join_commands(false, true, &new, true).unwrap(),
            [Invocation::without_flags("join")]
        );
        assert_eq!(join_commands(true, true, &new, true).unwrap().len(), 6);
        assert_eq!(join_commands(true, true, &new, false).unwrap().len(), 5);
        assert_eq!(join_commands(true, true, &old, true).unwrap().len(), 4);
        assert_eq!(
            join_commands(true, false, &new, true).unwrap(),
            WORKER_JOIN_PHASES
        );

        assert_eq!(
            init_commands(false, true, true),
            [Invocation {
                command: "init",
                flags: &["--upload-certs"]
            }]
        );
        assert_eq!(init_commands(true, true, true).len(), 12);
        assert_eq!(init_commands(true, false, true).len(), 11);
        assert_eq!(init_commands(true, false, false).len(), 10);
    }
}
