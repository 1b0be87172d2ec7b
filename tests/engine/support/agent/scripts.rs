//! The shell scripts of joinder that a fake node knows. Each is recognized by its whole text.

/// What a fake node imitates when it gets a script.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Script {
    ListFiles,
    StageIfMounted,
    HasEtcdData,
    FindDisk,
    DeleteNode,
    Etcdctl,
    FindKubelet,
    StopKubelet,
    FindContainer,
    StopContainer,
    CanReadConfigMaps,
    ListAndSignal,
    FindFlawInLogs,
    ManifestInject,
    ManifestProve,
    ManifestHeal,
    LoadFilter,
    CountDropped,
    DeleteFilter,
    /// Succeeds without output: fake nodes do not have what the script reads or changes.
    Silent,
}

macro_rules! source {
    ($path:literal) => {
        include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/", $path))
    };
}

const IMITATED: &[(Script, &str)] = &[
    (
        Script::ListFiles,
        source!("core/cluster/shell/print_kubeadm_files.sh"),
    ),
    (
        Script::StageIfMounted,
        source!("core/cluster/node/shell/stage_if_mounted.sh"),
    ),
    (Script::HasEtcdData, r#"[ ! -e "$1/member" ] || echo yes"#),
    (
        Script::FindDisk,
        source!("core/cluster/node/shell/find_disk.sh"),
    ),
    (
        Script::DeleteNode,
        source!("core/steps/step/shell/delete_node.sh"),
    ),
    (
        Script::Etcdctl,
        source!("core/steps/step/shell/find_and_run_etcdctl.sh"),
    ),
    (
        Script::FindKubelet,
        source!("core/steps/step/shell/find_kubelet.sh"),
    ),
    (
        Script::StopKubelet,
        source!("core/steps/step/shell/stop_kubelet.sh"),
    ),
    (
        Script::FindContainer,
        source!("core/steps/step/shell/find_container.sh"),
    ),
    (
        Script::StopContainer,
        source!("core/steps/step/shell/stop_container.sh"),
    ),
    (
        Script::CanReadConfigMaps,
        source!("core/steps/step/upgrade/shell/can_read_config_maps.sh"),
    ),
    (
        Script::ListAndSignal,
        source!("core/steps/fault/shell/list_and_signal.sh"),
    ),
    (
        Script::FindFlawInLogs,
        source!("core/steps/fault/kind/shell/find_flaw_in_logs.sh"),
    ),
    (
        Script::ManifestInject,
        source!("core/steps/fault/kind/shell/manifest_inject.sh"),
    ),
    (
        Script::ManifestProve,
        source!("core/steps/fault/kind/shell/manifest_prove.sh"),
    ),
    (
        Script::ManifestHeal,
        source!("core/steps/fault/kind/shell/manifest_heal.sh"),
    ),
    (
        Script::LoadFilter,
        source!("core/cluster/node/shell/load_filter.sh"),
    ),
    (
        Script::CountDropped,
        source!("core/cluster/node/shell/count_dropped.sh"),
    ),
    (
        Script::DeleteFilter,
        source!("core/cluster/node/shell/delete_filter.sh"),
    ),
];

const SILENT: &[&str] = &[
    source!("core/cluster/kubeadm/shell/node_facts.sh"),
    source!("core/cluster/node/shell/place_staged.sh"),
    source!("core/cluster/shell/apply_probe_deployment.sh"),
    source!("core/cluster/shell/kubelet_uptime.sh"),
    source!("core/cluster/shell/print_refused.sh"),
    source!("core/cluster/kubeadm/shell/print_if_kubelet_is_down.sh"),
    source!("core/steps/fault/kind/shell/fill_disk_heal.sh"),
    source!("core/steps/fault/kind/shell/fill_disk_inject.sh"),
    source!("core/steps/fault/kind/shell/fill_disk_prove.sh"),
    source!("core/steps/fault/kind/shell/lock_certificate.sh"),
    source!("core/steps/fault/kind/shell/small_disk_heal.sh"),
    source!("core/steps/fault/kind/shell/small_disk_inject.sh"),
    source!("core/steps/fault/kind/shell/small_disk_prove.sh"),
    source!("tools/kinder/action/shell/create_token_if_missing.sh"),
    source!("tools/kinder/action/shell/set_server.sh"),
    source!("tools/kinder/action/shell/untaint.sh"),
    source!("tools/kinder/action/shell/upload_certs_if_missing.sh"),
    source!("core/steps/step/shell/drain.sh"),
    source!("core/steps/step/shell/set_etcd_image_tag.sh"),
    source!("core/steps/step/upgrade/shell/import_images.sh"),
    source!("core/steps/step/upgrade/shell/link_programs.sh"),
    "kubeadm version -o short",
    "systemctl daemon-reload && systemctl restart kubelet",
    "while systemctl is-active --quiet joinder-pod-cidr; do sleep 0.1; done",
    r#"kubectl --kubeconfig "$1" delete deployment,service,configmap "$2" --ignore-not-found --timeout 20s 2>&1"#,
    r#"kubectl --kubeconfig "$1" wait --for=condition=Available "deployment/$2" --timeout=3s 2>&1"#,
    r#"exec "$@""#,
    r#"rm -f "$1""#,
];

impl Script {
    pub(super) fn recognize(text: &str) -> Option<Self> {
        if SILENT.contains(&text) {
            return Some(Self::Silent);
        }
        let (script, _) = IMITATED.iter().find(|(_, known)| *known == text)?;
        Some(*script)
    }
}
