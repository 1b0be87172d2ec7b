//! Tells the control plane from applications that bring their own etcd or API server.
//!
//! The UID of a static pod is a hash, and that of any other pod a UUID with dashes (`pkg/kubelet/config/common.go`).

/// A pod's logs are in `/var/log/pods/NAMESPACE_POD_UID`. Returns that UID if it is a static pod of `kube-system`.
pub(crate) fn find_static_pod_uid(log_dir_name: &str) -> Option<&str> {
    let (_pod, uid) = log_dir_name
        .strip_prefix("kube-system_")?
        .rsplit_once('_')?;
    (!uid.contains('-')).then_some(uid)
}

/// A pod's cgroup is `podUID`, or with systemd `kubepods-CLASS-podUID.slice`, in which the dashes of the UID are underscores.
pub(crate) fn is_cgroup_of_application(path: &str) -> bool {
    let mut uids = path.split('/').filter_map(|name| {
        let in_slice = || Some(name.strip_suffix(".slice")?.rsplit_once("-pod")?.1);
        in_slice().or(name.strip_prefix("pod"))
    });
    uids.any(|uid| uid.split(['-', '_']).map(str::len).eq([8, 4, 4, 4, 12]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HASH: &str = "846c0d1e5e1f4a0b9c3d2e1f0a9b8c7d";
    const UUID: &str = "0b7f3c1a-52de-4c0e-9a41-7d2f6e8b1c35";

    #[test]
    fn only_a_static_pod_of_kube_system_belongs_to_the_control_plane() {
        assert_eq!(
            find_static_pod_uid(&format!("kube-system_etcd-cp-1_{HASH}")),
            Some(HASH)
        );
        assert_eq!(
            find_static_pod_uid(&format!("kube-system_etcd-0_{UUID}")),
            None
        );
        assert_eq!(
            find_static_pod_uid(&format!("default_etcd-cp-1_{HASH}")),
            None
        );
    }

    #[test]
    fn the_cgroup_of_an_application_has_a_uuid_with_either_driver() {
        let in_slice = |uid: &str| {
            format!(
                "/kubelet.slice/kubelet-kubepods-burstable-pod{}.slice/cri-containerd-1.scope",
                uid.replace('-', "_")
            )
        };
        let in_cgroupfs = |uid: &str| format!("/kubepods/besteffort/pod{uid}/1");

        for path in [in_slice(UUID), in_cgroupfs(UUID)] {
            assert!(is_cgroup_of_application(&path), "{path}");
        }
        for path in [
            in_slice(HASH),
            in_cgroupfs(HASH),
            "/system.slice/etcd.service".into(),
            "/podruntime.slice/kubelet.service".into(),
        ] {
            assert!(!is_cgroup_of_application(&path), "{path}");
        }
    }
}
