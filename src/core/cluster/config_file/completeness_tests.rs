//! The test cluster has what the file asks for, on all its nodes, or the report says what it lacks.

use std::path::Path;

use super::tests::{CLUSTER, INIT, JOIN, KIND, Translated, error_of, translate, translate_into};
use super::{ConfigFile, VersionSource};
use crate::layout::node_settings::MergedNodeSettings;
use joinder_model::event::Role;
use joinder_model::workflow::{ClusterSpec, EtcdPlacement, NodeSettings, Selector, SelectorTerm};

/// With three control-plane nodes and two workers, whatever the file has.
fn translate_into_five_nodes(text: &str) -> Translated {
    let spec = ClusterSpec {
        control_planes: Some(3),
        workers: 2,
        ..ClusterSpec::default()
    };
    translate_into(text, spec).unwrap_or_else(|problems| panic!("{problems}"))
}

fn settings_of(result: &Translated, role: Role, number: u8) -> MergedNodeSettings {
    let role_name = if role == Role::Worker {
        "worker"
    } else {
        "control-plane"
    };
    MergedNodeSettings::for_node(
        &result.spec.nodes,
        &format!("lab-{role_name}-{number}"),
        role,
    )
}

fn mounts(targets: &[&str]) -> String {
    let items: Vec<String> = targets
        .iter()
        .map(|target| format!("{{hostPath: /usr, containerPath: {target}}}"))
        .collect();
    format!("extraMounts: [{}]", items.join(", "))
}

#[test]
fn added_nodes_get_the_mounts_of_the_only_node_except_for_its_own_data() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = directory.path().display().to_string();
    let node = mounts(&[
        "/etc/audit",
        "/var/lib/etcd",
        "/var/lib/kubelet/config.json",
    ])
    .replace("/usr", &source);

    let result = translate_into_five_nodes(&format!("{KIND}nodes: [{{{node}}}]"));

    let [data, audit, login] = [
        "/var/lib/etcd:copy",
        "/etc/audit",
        "/var/lib/kubelet/config.json:copy",
    ]
    .map(|target| format!("{source}:{target}"));
    let shared = [audit.as_str(), login.as_str()];
    // A task may add the fourth control-plane node.
    for (role, number) in [
        (Role::ControlPlane, 2),
        (Role::ControlPlane, 4),
        (Role::Worker, 1),
    ] {
        assert_eq!(settings_of(&result, role, number).mounts, shared);
    }
    assert_eq!(
        settings_of(&result, Role::ControlPlane, 1).mounts,
        [data.as_str(), shared[0], shared[1]]
    );
    let settings = result.report.to_record().settings;
    assert!(
        settings.contains(&"the mount at /var/lib/etcd".to_owned()),
        "{settings:?}"
    );
}

#[test]
fn the_nodes_of_the_file_keep_their_differences() {
    let [first, second, worker] = ["/a", "/b", "/c"].map(|target| mounts(&[target]));

    let result = translate_into_five_nodes(&format!(
        "{KIND}nodes: [{{{first}}}, {{{second}, labels: {{rack: b}}}}, {{role: worker, {worker}}}]"
    ));

    for (role, number, mount, has_label) in [
        (Role::ControlPlane, 1, "/usr:/a", false),
        (Role::ControlPlane, 2, "/usr:/b", true),
        (Role::ControlPlane, 3, "/usr:/b", true),
        (Role::Worker, 1, "/usr:/c", false),
        (Role::Worker, 2, "/usr:/c", false),
    ] {
        let settings = settings_of(&result, role, number);
        assert_eq!(settings.mounts, [mount]);
        assert_eq!(settings.kubeadm.concat().contains("rack=b"), has_label);
    }
}

#[test]
fn added_control_planes_join_with_the_settings_of_init_but_not_with_its_identity() {
    let init = "{kind: InitConfiguration, skipPhases: [addon/kube-proxy], nodeRegistration: {name: oak, kubeletExtraArgs: {max-pods: '7', provider-id: oak}}}";

    let result = translate_into_five_nodes(&format!(
        "{KIND}nodes: [{{kubeadmConfigPatches: [\"{init}\"]}}]"
    ));

    let patches = settings_of(&result, Role::ControlPlane, 3).kubeadm.concat();
    assert!(
        patches.contains("JoinConfiguration") && patches.contains("max-pods"),
        "{patches}"
    );
    for text in ["control-plane-1", "provider-id", "skipPhases"] {
        assert!(!patches.contains(text), "{patches}");
    }
    assert!(settings_of(&result, Role::Worker, 1).kubeadm.is_empty());
}

#[test]
fn nodes_of_a_kubeadm_file_join_like_its_last_one_and_never_like_init() {
    let with_max_pods = |count| {
        format!("nodeRegistration: {{kubeletExtraArgs: [{{name: max-pods, value: '{count}'}}]}}\n")
    };
    let [init, first, second] = [71, 72, 73].map(with_max_pods);
    let spec = ClusterSpec {
        control_planes: Some(2),
        workers: 3,
        ..ClusterSpec::default()
    };

    let result = translate_into(&format!("{INIT}{init}{JOIN}{first}{JOIN}{second}"), spec)
        .expect("a usable file");

    assert!(
        settings_of(&result, Role::ControlPlane, 2)
            .kubeadm
            .is_empty()
    );
    let patches = settings_of(&result, Role::Worker, 3).kubeadm.concat();
    assert!(patches.contains("73"), "{patches}");
}

#[test]
fn an_external_etcd_stays_external_and_where_it_is() {
    for (host, placement) in [
        ("192.0.2.21", EtcdPlacement::OwnNodes),
        ("192.0.2.11", EtcdPlacement::ControlPlanes),
        ("127.0.0.1", EtcdPlacement::ControlPlanes),
    ] {
        let result = translate(&format!(
            "{CLUSTER}etcd: {{external: {{endpoints: ['https://{host}:2379']}}}}
{INIT}localAPIEndpoint: {{advertiseAddress: 192.0.2.11}}"
        ));

        assert_eq!(result.spec.etcd.external, Some(placement), "{host}");
    }
}

#[test]
fn the_api_server_reaches_an_external_etcd_without_the_proxy() {
    for (no_proxy, expected) in [
        ("", "10.213.7.11,10.213.7.12,10.213.7.13"),
        (
            "{name: no_proxy, value: localhost}",
            "10.213.7.11,10.213.7.12,10.213.7.13,localhost",
        ),
    ] {
        let result = translate(&format!(
            "{CLUSTER}controlPlaneEndpoint: 192.0.2.9
etcd: {{external: {{endpoints: ['https://localhost:2379']}}}}
apiServer: {{extraEnvs: [{{name: HTTPS_PROXY, value: 'squid:3128'}}, {no_proxy}]}}"
        ));

        let documents = result.spec.kubeadm.expect("documents");
        assert!(documents.contains(expected), "{documents}");
        assert_eq!(documents.to_uppercase().matches("NO_PROXY").count(), 1);
    }
}

#[test]
fn only_a_setting_without_its_file_counts_as_missing() {
    for (text, path) in [
        (
            format!("{INIT}patches: {{directory: /srv/patches}}"),
            Some("/srv/patches"),
        ),
        (
            "kind: KubeletConfiguration\ntlsCertFile: /srv/a.crt".to_owned(),
            Some("/srv/a.crt"),
        ),
        (
            format!(
                "{KIND}nodes: [{{extraMounts: [{{hostPath: /no/such, containerPath: /data}}]}}]"
            ),
            Some("/data"),
        ),
        (format!("{CLUSTER}imageRepository: registry.example"), None),
        (
            format!("{KIND}networking: {{disableDefaultCNI: true}}"),
            None,
        ),
    ] {
        let record = translate(&text).report.to_record();

        let missing = record.missing_files.first().map(|file| file.path.as_str());
        assert_eq!(missing, path, "{text}");
        assert_eq!(record.settings.len(), 1, "{record:?}");
    }
}

/// A cluster in which all nodes have this mount, as with `--volume`.
fn spec_with_volume(control_planes: u8, volume: &str) -> ClusterSpec {
    let settings = NodeSettings {
        mounts: vec![volume.to_owned()],
        ..NodeSettings::for_nodes(Selector(vec![SelectorTerm::All]))
    };
    ClusterSpec {
        control_planes: Some(control_planes),
        workers: 1,
        nodes: vec![settings],
        ..ClusterSpec::default()
    }
}

#[test]
fn a_mount_without_its_source_supplies_nothing() {
    let text = format!("{INIT}patches: {{directory: /srv/patches}}");
    for (source, is_missing) in [("/no/such", true), ("/usr", false), ("named", false)] {
        let spec = spec_with_volume(1, &format!("{source}:/srv/patches"));

        let result = translate_into(&text, spec).expect("a usable file");

        assert_eq!(result.report.missing_files.len(), usize::from(is_missing));
        assert_eq!(result.warnings().contains("cannot pass"), is_missing);
    }
}

#[test]
fn a_file_in_a_mount_that_added_nodes_lack_is_missing() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = directory.path().display().to_string();
    let node = mounts(&["/etc/kubernetes/pki"]).replace("/usr", &source);
    let patch = "{kind: ClusterConfiguration, apiServer: {extraArgs: {audit-policy-file: /etc/kubernetes/pki/audit.yaml}}}";
    let text = format!("{KIND}nodes: [{{{node}, kubeadmConfigPatches: ['{patch}']}}]");

    for (control_planes, volume, missing_count) in [
        (3, "/usr:/other", 1),
        (1, "/usr:/other", 0),
        (3, "/usr:/etc/kubernetes/pki/audit.yaml", 0),
    ] {
        let spec = spec_with_volume(control_planes, volume);

        let report = translate_into(&text, spec).expect("a usable file").report;

        assert_eq!(report.missing_files.len(), missing_count, "{report:?}");
    }
}

#[test]
fn the_files_that_kubeadm_writes_for_the_kubelet_are_not_missing() {
    let result = translate(&format!(
        "{INIT}nodeRegistration:
  kubeletExtraArgs:
  - {{name: config, value: /var/lib/kubelet/config.yaml}}
  - {{name: bootstrap-kubeconfig, value: /etc/kubernetes/bootstrap-kubelet.conf}}"
    ));

    assert_eq!(result.report.missing_files, []);
}

#[test]
fn a_json_patch_can_replace_each_eviction_threshold_of_kind() {
    for signal in ["imagefs.available", "nodefs.available", "nodefs.inodesFree"] {
        let patch = format!("[{{op: replace, path: /evictionHard/{signal}, value: 5%}}]");

        let result = translate(&format!(
            "{KIND}kubeadmConfigPatchesJSON6902: [{{kind: KubeletConfiguration, patch: '{patch}'}}]"
        ));

        assert_eq!(result.report.to_record().settings, ["evictionHard"]);
    }
}

#[test]
fn what_a_test_cluster_would_get_wrong_is_refused() {
    let removal = "
kubeadmConfigPatches: ['{kind: JoinConfiguration, skipPhases: [preflight]}']
nodes:
- {}
- kubeadmConfigPatchesJSON6902: [{kind: JoinConfiguration, patch: '[{op: remove, path: /skipPhases}]'}]";

    for (text, expected) in [
        (format!("{KIND}{removal}"), "cannot remove"),
        (
            format!("{KIND}nodes: [{{image: 'a:v1.36.3'}}, {{image: 'a:mine'}}]"),
            "the same image",
        ),
        (
            format!("{CLUSTER}kubernetesVersion: v1.20.4"),
            "--kubernetes",
        ),
    ] {
        let error = error_of(&text);
        assert!(error.contains(expected), "{error}");
    }
    translate(&format!(
        "{KIND}nodes: [{{role: worker, image: 'a:mine'}}, {{image: 'a:mine'}}]"
    ));
}

#[test]
fn a_version_that_is_too_old_can_be_replaced() {
    let text = format!("{CLUSTER}kubernetesVersion: v1.20.4");
    let file = ConfigFile::parse(Path::new("mine.yaml"), &text).expect("a readable file");
    let mut spec = ClusterSpec {
        kubernetes: Some("v1.36".to_owned()),
        ..ClusterSpec::default()
    };

    let report = file.complete_topology(&mut spec, VersionSource::PreferWorkflow);

    assert_eq!(
        report.expect("accepted").to_record().settings,
        ["Kubernetes"]
    );
}
