//! Files as people have them, through the planning of a cluster.

use std::path::Path;

use super::{ConfigFile, ConfigReport, Format, VersionSource, find_foreign_hosts, is_path};
use crate::Topology;
use crate::kubeadm::overrides::KubeadmOverrides;
use joinder_containers::engine::api::Subnet;
use joinder_model::workflow::{ClusterSpec, Endpoint, IpFamily, Problems};

pub(super) const CLUSTER: &str = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n";
pub(super) const INIT: &str = "---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n";
pub(super) const JOIN: &str = "---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\n";
const KUBEADM_CONFIG_SPEC: &str = "kind: KubeadmControlPlane\nspec:\n  kubeadmConfigSpec:\n    ";
pub(super) const KIND: &str = "apiVersion: kind.x-k8s.io/v1alpha4\nkind: Cluster\n";

pub(super) struct Translated {
    pub(super) spec: ClusterSpec,
    pub(super) report: ConfigReport,
}

impl Translated {
    /// All that the nodes get, without the quotes in documents.
    fn text(&self) -> String {
        let json = serde_json::to_string(&self.spec).expect("JSON");
        json.replace("\\\"", "")
    }

    fn assert_has(&self, expected: &[&str]) {
        for text in expected {
            assert!(
                self.text().contains(text),
                "{text} is not in {}",
                self.text()
            );
        }
    }

    pub(super) fn assert_lacks(&self, foreign: &[&str]) {
        for text in foreign {
            assert!(!self.text().contains(text), "{text} is in {}", self.text());
        }
    }

    pub(super) fn warnings(&self) -> String {
        self.report.warnings.join("\n")
    }
}

/// For a cluster `lab` in 10.213.7.0/24. An error is returned as it is printed.
fn try_translate(text: &str) -> Result<Translated, String> {
    translate_into(text, ClusterSpec::default()).map_err(|problems| problems.to_string())
}

pub(super) fn translate_into(text: &str, mut spec: ClusterSpec) -> Result<Translated, Problems> {
    let file = ConfigFile::parse(Path::new("mine.yaml"), text)?;
    let mut report = file.complete_topology(&mut spec, VersionSource::PreferFile)?;
    let topology = Topology::from_spec(&spec, Some("lab")).expect("a topology");
    file.translate(
        &mut spec,
        &topology,
        &topology.network_in(Subnet([10, 213, 7])),
        &mut report,
    )?;
    Ok(Translated { spec, report })
}

pub(super) fn translate(text: &str) -> Translated {
    try_translate(text).unwrap_or_else(|error| panic!("{error}"))
}

pub(super) fn error_of(text: &str) -> String {
    try_translate(text).err().expect("an error")
}

#[test]
fn a_file_of_v1beta3_gets_a_name_of_the_test_cluster_as_its_endpoint() {
    let result = translate(include_str!(
        "../../../../tests/data/configs/kubeadm-v1beta3.yaml"
    ));

    assert_eq!(result.spec.endpoint, Some(Endpoint::DnsName));
    assert_eq!(result.spec.control_planes, Some(3));
    result.assert_has(&[
        "api.lab.test:6443",
        "10.213.7.11",
        "10.213.7.12",
        "10.244.0.0/16",
        "127.0.0.1",
    ]);
    result.assert_lacks(&["cellar.test", "192.0.2."]);
}

#[test]
fn a_file_of_v1beta4_decides_the_version_and_loses_its_outside_services() {
    let result = translate(include_str!(
        "../../../../tests/data/configs/kubeadm-v1beta4.yaml"
    ));

    assert_eq!(result.spec.kubernetes.as_deref(), Some("v1.37.1"));
    result.assert_has(&[
        "10.213.7.2:6443",
        "advertiseAddress: 10.213.7.11",
        "lab-control-plane-1",
    ]);
    result.assert_lacks(&["192.0.2.", "login.invalid", "shelf-a"]);
}

#[test]
fn a_file_of_kind_gives_the_nodes_and_keeps_its_patches_without_the_registry() {
    let result = translate(include_str!("../../../../tests/data/configs/kind.yaml"));

    assert_eq!(
        (result.spec.control_planes, result.spec.workers),
        (Some(3), 3)
    );
    result.assert_has(&["10.97.0.0/16"]);
    result.assert_lacks(&["registry.invalid"]);
}

#[test]
fn an_address_is_replaced_by_the_same_one_everywhere_so_that_a_mistake_stays() {
    let result = translate(&format!(
        "{CLUSTER}controlPlaneEndpoint: 198.51.100.5
etcd: {{local: {{extraArgs: [{{name: listen-peer-urls, value: 'https://198.51.100.21:2380'}}]}}}}
{INIT}localAPIEndpoint: {{advertiseAddress: 198.51.100.21}}"
    ));

    result.assert_has(&["https://10.213.7.11:2380", "advertiseAddress: 10.213.7.11"]);
    result.assert_lacks(&["198.51.100."]);
}

#[test]
fn secrets_are_neither_passed_on_nor_shown() {
    let key = "e6a2eb8581237ab72a4f494f30285ec12a9694d750b9785706a83bfcbbbd2204";
    let result = translate(&format!(
        "{CLUSTER}controlPlaneEndpoint: lb.example.com:6443
{INIT}certificateKey: {key}
bootstrapTokens: [{{token: 9a08jv.c0izixklcxtmnze7}}]
{JOIN}controlPlane: {{certificateKey: {key}}}
discovery: {{bootstrapToken: {{token: 9a08jv.c0izixklcxtmnze7, apiServerEndpoint: 'lb.example.com:6443', caCertHashes: ['sha256:{key}']}}}}"
    ));

    result.assert_lacks(&[key, "c0izixklcxtmnze7", "example.com"]);
    let report = format!("{:?}", result.report);
    assert!(
        !report.contains(key) && !report.contains("c0izixklcxtmnze7"),
        "{report}"
    );
}

#[test]
fn the_config_map_of_a_running_cluster_is_read() {
    let stored = format!(
        "{CLUSTER}controlPlaneEndpoint: '[2001:db8::5]:8443'\nnetworking: {{podSubnet: 'fd00:1::/56', serviceSubnet: 'fd00:2::/112'}}"
    );
    let text = format!(
        "apiVersion: v1\nkind: ConfigMap\ndata:\n  ClusterConfiguration: |\n    {}\n",
        stored.replace('\n', "\n    ")
    );

    let result = translate(&text);

    assert_eq!(result.spec.ip_family, Some(IpFamily::Ipv6));
    result.assert_has(&["[fd00:10:213:7::2]:8443", "fd00:1::/56"]);
    result.assert_lacks(&["2001:db8"]);
}

#[test]
fn a_file_without_an_endpoint_gives_one_control_plane_and_no_endpoint() {
    let spec = translate(CLUSTER).spec;

    assert_eq!(
        (spec.control_planes, spec.endpoint),
        (Some(1), Some(Endpoint::None))
    );
}

#[test]
fn a_mistake_has_its_line_and_a_caret() {
    for (setting, line, expected) in [
        ("apiServer:\n  extraArgs: {a: b}", 4, "v1beta4 has a list"),
        ("kubernetesVersion: soon", 3, "not a version of Kubernetes"),
        ("networking:\n  podSubnet: 10.244.0.0", 4, "podSubnet"),
        ("proxy: {disabled: [true]}", 3, "true or false"),
        ("scheduler: {<<: shared}", 3, "`<<` takes a map"),
    ] {
        let error = error_of(&format!("{CLUSTER}{setting}\n"));
        assert!(
            error.contains(&format!("mine.yaml:{line}:")) && error.contains('^'),
            "{error}"
        );
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_warning_about_one_entry_has_the_line_of_that_entry() {
    let old_cluster = "apiVersion: kubeadm.k8s.io/v1beta3\nkind: ClusterConfiguration\n";
    let join = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\nnodeRegistration:\n";
    for (start, rest, line) in [
        (
            old_cluster,
            "apiServer:\n  extraArgs:\n    v: '2'\n    featureGates: A=true",
            6,
        ),
        (
            CLUSTER,
            "scheduler:\n  extraArgs:\n  - {name: v, value: '2'}\n  - {name: --v, value: '2'}",
            6,
        ),
        (
            CLUSTER,
            "apiServer:\n  extraArgs:\n  - {name: v, value: '2'}\n  - {name: audit-policy-file, value: /a}",
            6,
        ),
        (
            CLUSTER,
            "featureGates:\n  RootlessControlPlane: true\n  Example: true",
            5,
        ),
        (CLUSTER, "etcd:\n  external:\n    caFile: /a", 4),
        (
            join,
            "  kubeletExtraArgs:\n  - {name: v, value: '2'}\n  - {name: node-labels, value: kubernetes.io/role=a}",
            6,
        ),
    ] {
        let warnings = translate(&format!("{start}{rest}\n")).warnings();

        assert!(
            warnings.contains(&format!("mine.yaml:{line}:")),
            "{warnings}"
        );
    }
}

#[test]
fn a_version_with_letters_for_numbers_keeps_its_minor_version() {
    for (written, chosen) in [
        ("v1.34.x", Some("v1.34")),
        ("1.35.X", Some("v1.35")),
        ("vX.Y.Z", None),
        ("v1.xx.y", None),
        ("1.x", None),
    ] {
        let translated = translate(&format!("{CLUSTER}kubernetesVersion: {written}\n"));

        assert_eq!(translated.spec.kubernetes.as_deref(), chosen, "{written}");
    }
}

#[test]
fn what_is_ignored_is_named() {
    let misspelt = translate(&format!("{CLUSTER}controlplaneEndpoint: a:6443\n")).warnings();
    assert!(
        misspelt.contains("did you mean `controlPlaneEndpoint`"),
        "{misspelt}"
    );

    let unused = translate(&format!(
        "{KIND}nodes:\n- role: control-plane\n  extraPortMappings: [{{containerPort: 80}}]\n"
    ))
    .warnings();
    assert!(unused.contains("extraPortMappings"), "{unused}");
}

#[test]
fn the_files_that_the_nodes_need_are_named() {
    let flag = "apiServer: {extraArgs: [{name: audit-policy-file, value: /etc/audit/policy.yaml}]}";

    let result = translate(&format!("{CLUSTER}{flag}\n"));

    let report = format!("{:?}", result.report);
    assert!(report.contains("/etc/audit/policy.yaml"), "{report}");
    result.assert_lacks(&["audit-policy-file"]);
}

#[test]
fn a_workflow_is_no_configuration_although_it_has_documents_in_it() {
    let workflow = format!(
        "version: 2\ncluster:\n  kubeadm: |\n    {}\ntasks: []\n",
        CLUSTER.replace('\n', "\n    ")
    );

    assert_eq!(Format::detect_in_text(&workflow), None);
    assert!(error_of(&workflow).contains("is a workflow"));
    assert!(is_path("../my config.yaml") && !is_path("kind: ClusterConfiguration"));
}

#[test]
fn only_hosts_outside_the_test_cluster_are_foreign_in_a_workflow() {
    let topology = Topology::from_spec(&ClusterSpec::default(), None).expect("a topology");
    let documents = format!(
        "{CLUSTER}controlPlaneEndpoint: api.example.com:6443
networking: {{podSubnet: 192.168.0.0/16}}
apiServer: {{certSANs: [127.0.0.1, 10.213.7.11, 203.0.113.9, api.joinder.test]}}"
    );

    assert_eq!(
        Vec::from_iter(find_foreign_hosts(&documents, &topology)),
        ["203.0.113.9", "api.example.com"]
    );
}

#[test]
fn hosts_without_a_dot_and_passwords_without_a_scheme_are_found() {
    let result = translate(&format!(
        "{CLUSTER}apiServer: {{extraEnvs: [{{name: HTTPS_PROXY, value: 'bob:hunter2@squid:3128'}}]}}
---
kind: KubeletConfiguration
tracing: {{endpoint: 'otel:4317'}}
staticPodURLHeader: {{Authorization: [Bearer s3cret]}}"
    ));

    result.assert_has(&[".lab.test:3128", ".lab.test:4317"]);
    result.assert_lacks(&["hunter2", "squid", "otel", "s3cret"]);
}

#[test]
fn no_url_keeps_a_password_or_a_token() {
    let result = translate(&format!(
        "{CLUSTER}apiServer:
  extraEnvs:
  - {{name: MIRRORS, value: 'https://a.example.com/,https://bob:hunter2@b.example.com/v2'}}
  - {{name: STORE, value: 'https://ann:half/hunter2@e.example.com/'}}
  - {{name: AUDIT, value: 'https://c.example.com/hook?token=s3cr3tvalue99'}}
  - {{name: TRACES, value: 'https://d.example.com/?format=json'}}"
    ));

    result.assert_has(&["/v2", "/hook", "?format=json"]);
    result.assert_lacks(&["hunter2", "s3cr3tvalue99"]);
}

#[test]
fn a_merge_key_takes_a_list_of_maps_of_which_the_first_wins() {
    let result = translate(&format!(
        "{CLUSTER}apiServer: &first {{extraArgs: [{{name: a, value: winner}}]}}
scheduler: &second {{extraArgs: [{{name: a, value: loser}}], extraEnvs: [{{name: B, value: unrivalled}}]}}
controllerManager: {{<<: [*first, *second]}}"
    ));

    let text = result.text();
    let counts = ["winner", "loser", "unrivalled"].map(|value| text.matches(value).count());
    assert_eq!(counts, [2, 1, 2], "{text}");
}

#[test]
fn no_setting_is_left_that_needs_one_that_was_taken_out() {
    let result = translate(&format!(
        "{CLUSTER}etcd: {{external: {{endpoints: ['https://198.51.100.7:2379']}}}}
apiServer:
  extraArgs:
  - {{name: etcd-servers, value: 'https://198.51.100.7:2379'}}
  - {{name: authorization-mode, value: 'Node,Webhook,RBAC'}}
  - {{name: authorization-webhook-config-file, value: /etc/webhook.yaml}}
{INIT}nodeRegistration: {{kubeletExtraArgs: [{{name: cloud-provider, value: external}}]}}
---
kind: KubeletConfiguration
clusterDNS: [169.254.25.10]"
    ));

    result.assert_has(&["Node,RBAC"]);
    result.assert_lacks(&["etcd-servers", "cloud-provider", "clusterDNS"]);
}

#[test]
fn a_mistake_that_the_replacement_of_addresses_would_hide_is_named() {
    for (text, expected) in [
        (
            format!("{CLUSTER}controlPlaneEndpoint: https://lb.example.com:6443"),
            "kubeadm refuses",
        ),
        (
            format!("{CLUSTER}controlPlaneEndpoint: lb.example.com:99999"),
            "kubeadm refuses",
        ),
        (
            format!("{INIT}localAPIEndpoint: {{advertiseAddress: master1}}"),
            "kubeadm refuses",
        ),
        (
            format!("{INIT}localAPIEndpoint: {{bindPort: 70000}}"),
            "kubeadm refuses",
        ),
        (
            format!(
                "{INIT}localAPIEndpoint: {{advertiseAddress: 192.0.2.5}}\nnodeRegistration: {{kubeletExtraArgs: [{{name: node-ip, value: 10.0.2.15}}]}}"
            ),
            "secondInterface",
        ),
    ] {
        let warnings = translate(&text).warnings();
        assert!(
            warnings.contains(expected) && warnings.contains('^'),
            "{text}: {warnings}"
        );
    }
}

#[test]
fn json_patches_of_kind_append_to_the_list_of_earlier_patches() {
    let patches = "
kubeadmConfigPatches:
- |
  kind: ClusterConfiguration
  apiServer: {certSANs: [127.0.0.2]}
kubeadmConfigPatchesJSON6902:
- kind: ClusterConfiguration
  patch: |
    - {op: add, path: /apiServer/certSANs/-, value: 127.0.0.3}
    - {op: add, path: /apiServer/certSANs/-, value: 127.0.0.4}
";
    let spec = translate(&format!("{KIND}{patches}")).spec;

    let overrides = KubeadmOverrides::from_documents(spec.kubeadm.as_deref()).expect("patches");
    let names = serde_json::json!([
        "127.0.0.2",
        "127.0.0.3",
        "127.0.0.4",
        "localhost",
        "127.0.0.1"
    ]);
    assert_eq!(
        overrides.cluster_setting("/apiServer/certSANs"),
        Some(&names)
    );
}

fn with_json_patch(operations: &str) -> String {
    format!(
        "{KIND}kubeadmConfigPatches:
- '{{kind: ClusterConfiguration, apiServer: {{extraArgs: {{old-flag: a}}}}}}'
kubeadmConfigPatchesJSON6902:
- {{kind: ClusterConfiguration, patch: '[{operations}]'}}"
    )
}

#[test]
fn json_patches_of_kind_remove_and_move_flags_in_both_forms() {
    for operations in [
        "{op: move, from: /apiServer/extraArgs/old-flag, path: /scheduler/extraArgs/new-flag}",
        "{op: remove, path: /apiServer/extraArgs/1}, {op: add, path: /apiServer/extraArgs/-, value: {name: new-flag, value: a}}",
    ] {
        let result = translate(&with_json_patch(operations));

        result.assert_has(&["name: new-flag"]);
        result.assert_lacks(&["old-flag", "runtime-config", "podSubnet"]);
    }
}

#[test]
fn a_json_patch_that_cannot_be_applied_is_refused() {
    let doubling = "{op: copy, from: /apiServer, path: /apiServer/certSANs/-},".repeat(60);

    for (operations, expected) in [
        ("{op: remove, path: /no/such}", "/no/such: "),
        ("{op: remove, path: /kind}", "`kind`"),
        (&doubling, "too large"),
    ] {
        let error = error_of(&with_json_patch(operations));
        assert!(error.contains(expected), "{error}");
    }
    assert!(error_of(&with_json_patch("{op: ad}")).contains("not a JSON patch"));
}

#[test]
fn a_template_of_cluster_api_is_read_without_its_variables() {
    let result = translate(
        "kind: Cluster
spec:
  clusterNetwork: {pods: {cidrBlocks: [172.20.0.0/16]}}
  controlPlaneEndpoint: {host: api.example.com, port: 8443}
---
kind: KubeadmControlPlane
spec:
  replicas: 5
  version: ${VERSION}
  kubeadmConfigSpec:
    preKubeadmCommands: [reboot]
    clusterConfiguration: {certificateValidityPeriodDays: 2}
    joinConfiguration:
      timeouts: {etcdAPICallSeconds: 20}
      nodeRegistration:
        name: '{{ local_hostname }}'
        kubeletExtraArgs: [{name: provider-id, value: '{{ id }}'}, {name: max-pods, value: '9'}]",
    );

    assert_eq!(result.spec.control_planes, Some(5));
    result.assert_has(&[
        "172.20.0.0/16",
        "api.lab.test:8443",
        "Period: 48h",
        "etcdAPICall: 20s",
        "max-pods",
    ]);
    result.assert_lacks(&["provider-id", "local_hostname", "reboot"]);
    assert_eq!(result.report.warnings.len(), 2, "{}", result.warnings());
}

#[test]
fn a_paste_is_read_with_its_line_numbers_but_broken_yaml_is_not_read_in_part() {
    for (before, after) in [
        ("root@a:~# cat c.yaml", "root@a:~#"),
        ("cat <<EOF >c.yaml", "EOF"),
        ("```yaml", "```"),
    ] {
        let result = translate(&format!(
            "{before}\n{CLUSTER}clusterNam: a\n---\nkind: KubeletConfiguration\nmaxPods: 7\n{after}\n"
        ));

        result.assert_has(&["maxPods: 7"]);
        assert!(result.warnings().contains("mine.yaml:4:1"));
    }

    assert!(error_of(&format!("{CLUSTER}networking\n  podSubnet: a\n")).contains('^'));
    assert!(
        error_of(&format!("{CLUSTER}kubernetesVersion: {{{{ version }}}}\n"))
            .contains("fill it in")
    );
}

#[test]
fn a_flag_is_left_out_with_the_one_that_it_needs() {
    let result = translate(&format!(
        "{CLUSTER}apiServer:
  extraArgs:
  - {{name: tls-cert-file, value: /etc/kubernetes/pki/mine.crt}}
  - {{name: tls-private-key-file, value: /etc/kubernetes/pki/sa.key}}
  - {{name: enable-admission-plugins, value: ImagePolicyWebhook}}
  - {{name: admission-control-config-file, value: /etc/admission.yaml}}
{INIT}nodeRegistration:
  kubeletExtraArgs:
  - {{name: image-credential-provider-config, value: /etc/providers.yaml}}
  - {{name: image-credential-provider-bin-dir, value: /opt/providers}}"
    ));

    result.assert_lacks(&["tls-", "admission", "credential"]);
}

#[test]
fn names_of_machines_are_replaced_and_names_of_services_stay() {
    let result = translate(&format!(
        "{CLUSTER}apiServer:
  certSANs: [oak.cluster.local, kubernetes.default.svc.corp, hook.tools.svc.cluster.local]
  extraEnvs: [{{name: AGENT_HOST, value: elm.example.com}}]"
    ));

    result.assert_has(&[
        "kubernetes.default.svc.corp",
        "hook.tools.svc.cluster.local",
    ]);
    result.assert_lacks(&["oak", "elm"]);
}

#[test]
fn members_in_flags_of_etcd_become_the_control_planes() {
    let result = translate(&format!(
        "{CLUSTER}controlPlaneEndpoint: 192.0.2.9
etcd: {{local: {{extraArgs: [{{name: initial-cluster, value: 'a=https://192.0.2.1:2380,b=https://192.0.2.2:2380'}}]}}}}"
    ));

    result.assert_has(&[
        "lab-control-plane-1=https://10.213.7.11:2380,lab-control-plane-2=https://10.213.7.12:2380",
    ]);
}

#[test]
fn other_mistakes_are_named_before_a_cluster_exists() {
    let name = "nodeRegistration: {name: oak}\n";
    for (text, expected) in [
        (format!("{INIT}{name}{JOIN}{name}"), "the name oak too"),
        (
            "apiVersion: kubelet.config.k8s.io/v1\nkind: KubeletConfiguration".to_owned(),
            "only reads this document as",
        ),
        (JOIN.to_owned(), "without `discovery.bootstrapToken`"),
        (
            format!("{JOIN}discovery: {{bootstrapToken: {{apiServerEndpoint: oak}}}}"),
            "not HOST:PORT",
        ),
        (format!("{JOIN}controlPlane: {{}}"), "copy the certificates"),
        (format!("{INIT}certificateKey: <key>"), "placeholder"),
        (
            format!("{INIT}localAPIEndpoint: {{advertiseAddress: 1.2.3.4}}"),
            "example address",
        ),
        (
            format!("{CLUSTER}apiServer: {{certSANs: [my_host]}}"),
            "or a DNS name",
        ),
        (
            format!("{CLUSTER}etcd: {{local: {{}}, external: {{}}}}"),
            "together with `etcd.local`",
        ),
        (
            format!("{CLUSTER}networking: {{podSubnet: 10.1.0.0/25}}"),
            "kubeadm refuses that",
        ),
        (
            format!("{KIND}featureGates: {{EphemeralContainers: true}}"),
            "no feature gate EphemeralContainers",
        ),
        (
            CLUSTER.replace("beta4", "beta3") + "kubernetesVersion: v1.37.0",
            "cannot read v1beta3",
        ),
    ] {
        let warnings = translate(&text).warnings();
        assert!(warnings.contains(expected), "{text}: {warnings}");
    }
}

#[test]
fn kind_has_its_own_default_for_services() {
    translate(&format!("{KIND}networking: {{podSubnet: 10.100.0.0/16}}"))
        .assert_has(&["10.96.0.0/16"]);
}

#[test]
fn nodes_and_warnings_have_limits() {
    let nodes = "- role: control-plane\n".repeat(301);
    assert!(error_of(&format!("{KIND}nodes:\n{nodes}")).contains("301 nodes exceed"));

    let result = translate(&format!("{CLUSTER}{}", "unknown: 1\n".repeat(300)));
    assert_eq!(result.report.warnings.len(), 101);
    assert!(result.warnings().ends_with("100 warnings are shown"));
}

#[test]
fn unusual_files_are_recognized() {
    let empty_template = "kind: KubeadmControlPlaneTemplate";
    assert_eq!(translate(empty_template).spec.control_planes, Some(3));

    let paste_with_cr = format!("$ cat c\n{CLUSTER}clusterName: oak").replace('\n', "\r");
    translate(&paste_with_cr).assert_has(&["clusterName: oak"]);

    assert!(error_of(&KIND.replace("Cluster", "cluster")).contains("needs `kind: Cluster`"));
}

fn is_refused(settings: &str) -> bool {
    let file = ConfigFile::parse(Path::new("mine.yaml"), &format!("{CLUSTER}{settings}"));
    file.expect("a readable file").is_refused_by_kubeadm()
}

#[test]
fn reading_finds_common_mistakes_but_accepts_their_corrections() {
    let labels = "nodeRegistration: {kubeletExtraArgs: [{name: node-labels, value: 'a=b,§'}]}";
    for (document, setting, wrong, right) in [
        ("", "certificateValidityPeriod: §", "365d", "8760h0m0s"),
        ("", "certificatesDir: §", "pki", "/pki"),
        (
            "",
            "scheduler: {extraArgs: [{name: §, value: '2'}]}",
            "--v",
            "v",
        ),
        (
            "",
            "etcd: {external: {endpoints: ['§a:2379']}}",
            "",
            "https://",
        ),
        (
            "",
            "etcd: {external: {endpoints: [https://etcd.example:2379], certFile: /a, §}}",
            "",
            "keyFile: /b",
        ),
        (INIT, "skipPhases: [§]", "kube-proxy", "addon/kube-proxy"),
        (
            INIT,
            "nodeRegistration: {ignorePreflightErrors: [§]}",
            "all, Swap",
            "all",
        ),
        (
            INIT,
            labels,
            "node-role.kubernetes.io/worker=",
            "node.kubernetes.io/role=worker",
        ),
    ] {
        let with = |value| format!("{document}{}", setting.replace('§', value));
        assert!(is_refused(&with(wrong)), "{}", with(wrong));
        assert!(!is_refused(&with(right)), "{}", with(right));
    }
}

#[test]
fn an_authorization_header_is_removed() {
    let variable = "{name: OTLP_HEADERS, value: 'a=b,Authorization=Basic YTpi'}";
    translate(&format!("{CLUSTER}apiServer: {{extraEnvs: [{variable}]}}")).assert_lacks(&["YTpi"]);
}

#[test]
fn a_dot_in_the_name_of_a_kind_cluster_becomes_a_dash() {
    let file = ConfigFile::parse(Path::new("mine.yaml"), &format!("{KIND}name: k8s-1.36"));
    let name = file.expect("a readable file").stated_cluster.name;
    assert_eq!(name.as_deref(), Some("k8s-1-36"));
}

#[test]
fn reading_finds_the_versions_that_kubeadm_refuses() {
    for version in ["banana", "v1.36", "stablest"] {
        assert!(
            is_refused(&format!("kubernetesVersion: {version}")),
            "{version}"
        );
    }
    for version in [
        "1.36.3",
        "v1.37.0-rc.1",
        "v1.36.3+own.1",
        "stable",
        "ci/latest-1.36",
    ] {
        assert!(
            !is_refused(&format!("kubernetesVersion: {version}")),
            "{version}"
        );
    }
}

#[test]
fn an_advertised_address_needs_the_ip_family_of_the_first_subnet_of_services() {
    for (address, services, expected) in [
        ("192.0.2.1", "fd00::/112,10.96.0.0/16", true),
        ("192.0.2.1", "10.96.0.0/16,fd00::/112", false),
        ("2001:db8::1", "", true),
        ("2001:db8::1", "fd00::/112", false),
        ("0.0.0.0", "fd00::/112", false),
    ] {
        let settings = format!(
            "networking: {{serviceSubnet: '{services}'}}\n{INIT}localAPIEndpoint: {{advertiseAddress: '{address}'}}"
        );
        assert_eq!(is_refused(&settings), expected, "{settings}");
    }
}

#[test]
fn reading_finds_the_subnets_that_kubeadm_refuses() {
    for (setting, expected) in [
        ("podSubnet: 10.1.0.0/33", true),
        ("podSubnet: '10.1.0.0/16,10.2.0.0/16'", true),
        ("podSubnet: '10.1.0.0/16,fd00::/56'", false),
        ("podSubnet: 10.1.0.0/25", true),
        ("podSubnet: 10.1.0.0/24", false),
        ("podSubnet: 'fd00::/47'", true),
        ("podSubnet: 'fd00::/48'", false),
        ("podSubnet: 10.x.x.x/16", false),
        ("serviceSubnet: 10.96.0.0", true),
        ("serviceSubnet: 10.96.0.0/29", true),
        ("serviceSubnet: 10.96.0.0/28", false),
        ("serviceSubnet: 10.96.0.0/11", true),
        ("serviceSubnet: 10.96.0.0/12", false),
    ] {
        let networking = format!("networking: {{{setting}}}");
        assert_eq!(is_refused(&networking), expected, "{setting}");
    }
    assert!(!is_refused(
        "networking: {podSubnet: 10.1.0.0/25}
controllerManager: {extraArgs: [{name: allocate-node-cidrs, value: 'false'}]}"
    ));
}

#[test]
fn a_wrong_type_for_the_kubelet_is_an_error() {
    for (setting, expected) in [
        ("maxPods: '110'", "a whole number"),
        ("maxPods: 1.5", "a whole number"),
        ("failSwapOn: 'false'", "true or false"),
        ("clusterDNS: 10.96.0.10", "a list"),
        ("kubeReserved: {cpu: 1}", "a text"),
        ("authorization: Webhook", "a map"),
    ] {
        let error = error_of(&format!("kind: KubeletConfiguration\n{setting}\n"));
        assert!(error.contains(expected), "{error}");
    }
    translate("kind: KubeletConfiguration\nmaxPods: 110.0").assert_has(&["maxPods: 110"]);
}

#[test]
fn an_unknown_key_of_the_kubelet_is_named_and_kept() {
    let result = translate("kind: KubeletConfiguration\nmaxPod: 7");

    result.assert_has(&["maxPod: 7"]);
    let warnings = result.warnings();
    assert!(warnings.contains("did you mean `maxPods`"), "{warnings}");
}

#[test]
fn a_misspelled_key_of_cluster_api_gets_a_suggestion() {
    for (setting, expected) in [
        ("clusterConfigration: {}", "mean `clusterConfiguration`"),
        ("preKubeadmCommand: [date]", "mean `preKubeadmCommands`"),
        ("ignition: {a: b}", "`ignition` is ignored"),
    ] {
        let warnings = translate(&format!("{KUBEADM_CONFIG_SPEC}{setting}")).warnings();
        assert!(warnings.contains(expected), "{warnings}");
    }
}

#[test]
fn one_name_for_all_joining_nodes_gets_a_warning() {
    let join = "joinConfiguration: {nodeRegistration: {name: oak}}";

    let warnings = translate(&format!("{KUBEADM_CONFIG_SPEC}{join}")).warnings();

    assert!(warnings.contains("oak, which must be unique"), "{warnings}");
}
