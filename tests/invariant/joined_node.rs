//! What a joined control plane may and may not do differently from the first one. Each case changes the inspections of the recorded run.

use std::time::Duration;

use joinder_checks::invariant::Invariant;
use joinder_model::event::inspection::{FileContent, InspectedFile, Patch, PatchKind};
use joinder_model::event::{Event, EventRecord, Inspection, Judgement, NotCollected, Verdict};
use serde_json::json;

use crate::inspections::{
    certificate, cluster_configuration, container, document, file, inspection, kubeconfig, probes,
    set_flag,
};
use crate::recording::{FIRST, JOINER, invariants_of_recorded, judge, recorded};

type Change = fn(&mut Inspection);

const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

/// Bugs that a kubeadm could have: the only invariant that finds each, what it says, and how the joined node looks.
pub(crate) const FLAWS: &[(Invariant, &str, Change)] = &[
    (
        Invariant::SameManifests,
        "--leader-elect in kube-scheduler.yaml is \"false\", but \"true\"",
        |node| {
            set_flag(node, "kube-scheduler", "--leader-elect=false");
        },
    ),
    (
        Invariant::SameManifests,
        "--enable-admission-plugins in kube-apiserver.yaml is not set",
        |node| {
            set_flag(node, "kube-apiserver", "--enable-admission-plugins");
        },
    ),
    (
        Invariant::SameManifests,
        "--unsafe-no-fsync in etcd.yaml",
        |node| set_flag(node, "etcd", "--unsafe-no-fsync=true"),
    ),
    (
        Invariant::SameManifests,
        "--advertise-address in kube-apiserver.yaml",
        |node| {
            set_flag(node, "kube-apiserver", "--advertise-address=10.213.0.11");
        },
    ),
    (Invariant::SameManifests, "livenessProbe", |node| {
        container(node, "etcd")["livenessProbe"] = json!(null);
    }),
    (Invariant::SameManifests, "spec.priorityClassName", |node| {
        document(node, "etcd.yaml")["spec"]["priorityClassName"] = json!("low");
    }),
    (Invariant::SameKubelet, "rotateCertificates", |node| {
        document(node, "config.yaml")["rotateCertificates"] = json!(false);
    }),
    (Invariant::SameKubelet, "--anonymous-auth", |node| {
        document(node, "kubeadm-flags.env")["command"]
            .as_array_mut()
            .expect("flags")
            .push(json!("--anonymous-auth=true"));
    }),
    (
        Invariant::SameKubeconfigs,
        "scheduler.conf leads to https://10.213.0.11:6443",
        |node| {
            kubeconfig(node, "scheduler.conf").server = "https://10.213.0.11:6443".into();
        },
    ),
    (Invariant::SameKubeconfigs, "admin.conf leads to", |node| {
        kubeconfig(node, "admin.conf").server = "https://10.213.0.13:6443".into();
    }),
    (
        Invariant::SameKubeconfigs,
        "admin.conf also has system:masters among its groups",
        |node| {
            kubeconfig(node, "admin.conf")
                .client
                .as_mut()
                .expect("a certificate")
                .organizations
                .insert("system:masters".into());
        },
    ),
    (
        Invariant::SameKubeconfigs,
        "also has insecure-skip-tls-verify",
        |node| {
            kubeconfig(node, "controller-manager.conf")
                .other_settings
                .insert("insecure-skip-tls-verify".into());
        },
    ),
    (
        Invariant::SameCertificates,
        "apiserver.crt lacks 10.96.0.1",
        |node| {
            certificate(node, "apiserver.crt")
                .alt_names
                .remove("10.96.0.1");
        },
    ),
    (
        Invariant::SameCertificates,
        "etcd/peer.crt expires after 2 days",
        |node| {
            certificate(node, "etcd/peer.crt").lifetime = Duration::from_hours(48);
        },
    ),
    (
        Invariant::SameCertificates,
        "etcd/server.crt lacks client auth",
        |node| {
            certificate(node, "etcd/server.crt")
                .usages
                .remove("client auth");
        },
    ),
    (
        Invariant::SameCertificates,
        "front-proxy-client.crt is not signed by front-proxy-ca.crt",
        |node| {
            certificate(node, "front-proxy-client.crt").issuer_key_id =
                certificate(node, "ca.crt").key_id.clone();
        },
    ),
    (
        Invariant::SameCertificates,
        "sa.key has another key",
        |node| file(node, "sa.key").content = FileContent::PrivateKey(Some("new".into())),
    ),
    (
        Invariant::SameFiles,
        "ca.key has mode 644, but 600",
        |node| file(node, "ca.key").mode = 0o644,
    ),
    (Invariant::SameFiles, "/var/lib/etcd has mode 755", |node| {
        file(node, "etcd").mode = 0o755;
    }),
    (
        Invariant::SameFiles,
        "kube-scheduler.yaml is missing",
        |node| {
            node.files
                .retain(|path, _| !path.ends_with("kube-scheduler.yaml"));
        },
    ),
    (
        Invariant::SameFiles,
        "super-admin.conf belongs only on the first",
        |node| {
            let copy = InspectedFile {
                content: FileContent::Other,
                ..file(node, "admin.conf").clone()
            };
            node.files
                .insert("/etc/kubernetes/super-admin.conf".into(), copy);
        },
    ),
    (
        Invariant::SameLabels,
        "control-plane among its labels",
        |node| {
            node.node_object
                .as_mut()
                .expect("a Node")
                .labels
                .remove(CONTROL_PLANE);
        },
    ),
    (
        Invariant::SameLabels,
        "control-plane:NoSchedule among its taints",
        |node| node.node_object.as_mut().expect("a Node").taints.clear(),
    ),
    (
        Invariant::EtcdAuth,
        "without a certificate at https://",
        |node| {
            probes(node).listeners.as_mut().expect("sockets")[0]
                .served_anonymously
                .push("https".into());
        },
    ),
    (Invariant::EtcdOnDisk, "inside its container", |node| {
        node.etcd_storage.as_mut().expect("files")[0].node_path = None;
    }),
    (Invariant::EtcdOnDisk, "removed with its pod", |node| {
        node.etcd_storage.as_mut().expect("files")[0].node_path =
            Some("/var/lib/kubelet/pods/1/volumes/db".into());
    }),
    (Invariant::EtcdOnDisk, "in memory", |node| {
        node.etcd_storage.as_mut().expect("files")[0].file_system = "tmpfs".into();
    }),
    (Invariant::Reachable, "cannot reach it at", |node| {
        set_answer_seen_by_first(node, Err(NotCollected::from_error("connection refused")));
    }),
    (
        Invariant::Reachable,
        "leads to joinder-control-plane-1",
        |node| set_answer_seen_by_first(node, Ok([127, 0, 0, 1].into())),
    ),
    (
        Invariant::ServesWrites,
        "its etcd does not serve a write",
        |node| probes(node).etcd_write = Err(NotCollected::from_error("timeout")),
    ),
    (Invariant::ServesWrites, "its API server does not", |node| {
        probes(node).api_write = Err(NotCollected::from_error("status 500"));
    }),
];

/// Differences that were asked for, each with the change of the joined node.
const ASKED_FOR: &[(&str, Change)] = &[
    ("a patch", |node| {
        add_patch(node, "etcd+json.yaml", "--snapshot-count=5");
        set_flag(node, "etcd", "--snapshot-count=5");
    }),
    ("a flag in the cluster's configuration", |node| {
        cluster_configuration(node)["scheduler"] =
            json!({"extraArgs": [{"name": "profiling", "value": "false"}]});
        set_flag(node, "kube-scheduler", "--profiling=false");
    }),
    ("a name in the cluster's configuration", |node| {
        cluster_configuration(node)["etcd"]["local"]["peerCertSANs"] = json!(["etcd.example"]);
        certificate(node, "etcd/peer.crt")
            .alt_names
            .insert("etcd.example".into());
    }),
    ("another lifetime", |node| {
        cluster_configuration(node)["certificateValidityPeriod"] = json!("48h");
        certificate(node, "apiserver.crt").lifetime = Duration::from_hours(48);
    }),
    ("a setting of all kubelets", |node| {
        node.kubeadm_inputs
            .kubelet
            .as_mut()
            .expect("a configuration")["maxPods"] = json!(50);
        document(node, "config.yaml")["maxPods"] = json!(50);
    }),
    ("a taint in the kubelet's configuration", |node| {
        let kubelet = node
            .kubeadm_inputs
            .kubelet
            .as_mut()
            .expect("a configuration");
        kubelet["registerWithTaints"] = json!([{"key": "new", "effect": "NoExecute"}]);
        let object = node.node_object.as_mut().expect("a Node");
        object.taints.insert("new:NoExecute".into());
    }),
    ("no taints", |node| {
        node.kubeadm_inputs.node.taints = Some([].into());
        node.node_object.as_mut().expect("a Node").taints.clear();
    }),
    ("a skipped phase", |node| {
        node.kubeadm_inputs
            .node
            .skipped_phases
            .push("control-plane-join/mark-control-plane".into());
        let object = node.node_object.as_mut().expect("a Node");
        object.labels.remove(CONTROL_PLANE);
        object.taints.clear();
    }),
    ("another version", |node| {
        node.kubeadm_inputs.version = Some("v1.37.0".into());
        set_flag(node, "etcd", "--new-flag=true");
        container(node, "etcd")["image"] = json!("registry.k8s.io/etcd:3.7.0-0");
    }),
    ("the user's own certificate", |node| {
        file(node, "apiserver.crt").is_new = false;
        certificate(node, "apiserver.crt").lifetime = Duration::from_hours(48);
    }),
];

/// What differs in correct clusters that installers have built, each with the changes of the first and of the joined node.
const HARMLESS: &[(&str, Change, Change)] = &[
    (
        "only init has a criSocket",
        |first| set_socket(first, "unix:///run/containerd/containerd.sock"),
        |_| {},
    ),
    (
        "only join has a criSocket",
        |_| {},
        |joined| {
            set_socket(joined, "unix:///run/crio/crio.sock");
        },
    ),
    (
        "two names of one socket",
        |first| set_socket(first, "unix:///run/containerd/containerd.sock"),
        |joined| {
            joined.kubeadm_inputs.node.cri_socket =
                Some("/var/run/containerd/containerd.sock".into());
        },
    ),
    (
        "systemd-resolved on one node",
        |_| {},
        |joined| {
            document(joined, "config.yaml")["resolvConf"] =
                json!("/run/systemd/resolve/resolv.conf");
        },
    ),
    (
        "a mount has created a directory",
        |_| {},
        |joined| {
            add_file(joined, "super-admin.conf", 0o755, FileContent::Folder);
        },
    ),
    (
        "a mount has created an empty file",
        |_| {},
        |joined| {
            add_file(
                joined,
                "super-admin.conf",
                0o644,
                FileContent::Invalid("empty".into()),
            );
        },
    ),
    (
        "a static pod that was added while kubeadm ran",
        |first| add_file(first, "manifests/kube-vip.yaml", 0o644, FileContent::Other),
        |joined| add_file(joined, "manifests/haproxy.yaml", 0o644, FileContent::Other),
    ),
    (
        "init ran with a strict umask",
        |first| {
            file(first, "config.yaml").mode = 0o600;
            file(first, "pki").mode = 0o700;
        },
        |_| {},
    ),
    (
        "a CA without its key",
        |_| {},
        |joined| {
            file(joined, "ca.crt").is_new = false;
            joined.files.remove("/etc/kubernetes/pki/ca.key");
        },
    ),
    (
        "a proxy in the environment of init",
        |first| {
            container(first, "kube-scheduler")["env"] =
                json!([{"name": "no_proxy", "value": "10.0.0.0/8"}]);
        },
        |_| {},
    ),
    (
        "another directory with CA certificates",
        |_| {},
        |joined| {
            let volumes = document(joined, "kube-apiserver.yaml")["spec"]["volumes"].as_array_mut();
            let volume =
                json!({"name": "etc-pki-ca-trust", "hostPath": {"path": "/etc/pki/ca-trust"}});
            volumes.expect("volumes").push(volume);
        },
    ),
    (
        "a DNS name with the first node's address",
        add_name_with_first_address,
        add_name_with_first_address,
    ),
    (
        "labels from the kubelet's unit",
        |first| set_label(first, "topology.kubernetes.io/zone", "a"),
        |joined| set_label(joined, "topology.kubernetes.io/zone", "b"),
    ),
    (
        "a role from a controller",
        |_| {},
        |joined| {
            set_label(joined, "node-role.kubernetes.io/ingress", "");
        },
    ),
    (
        "a taint from a network add-on",
        |_| {},
        |joined| {
            let object = joined.node_object.as_mut().expect("a Node");
            object
                .taints
                .insert("node.cilium.io/agent-not-ready:NoSchedule".into());
        },
    ),
    (
        "a taint that its controller has removed",
        |_| {},
        |joined| {
            let taints = [
                "node.cluster.x-k8s.io/uninitialized".to_owned(),
                CONTROL_PLANE.to_owned(),
            ];
            joined.kubeadm_inputs.node.taints = Some(taints.map(|key| key + ":NoSchedule").into());
        },
    ),
];

fn set_socket(node: &mut Inspection, socket: &str) {
    node.kubeadm_inputs.node.cri_socket = Some(socket.into());
    for name in ["config.yaml", "instance-config.yaml"] {
        document(node, name)["containerRuntimeEndpoint"] = json!(socket);
    }
}

fn add_file(node: &mut Inspection, name: &str, mode: u32, content: FileContent) {
    let new_file = InspectedFile {
        mode,
        content,
        ..file(node, "admin.conf").clone()
    };
    node.files
        .insert(format!("/etc/kubernetes/{name}"), new_file);
}

fn add_name_with_first_address(node: &mut Inspection) {
    const NAME: &str = "10.213.0.11.nip.io";
    cluster_configuration(node)["apiServer"]["certSANs"] = json!([NAME]);
    certificate(node, "apiserver.crt")
        .alt_names
        .insert(NAME.into());
}

fn set_label(node: &mut Inspection, key: &str, value: &str) {
    let object = node.node_object.as_mut().expect("a Node");
    object.labels.insert(key.into(), value.into());
}

/// Gives the node a patch that adds a flag.
fn add_patch(node: &mut Inspection, file: &str, flag: &str) {
    let body = json!([{"op": "add", "path": "/spec/containers/0/command/-", "value": flag}]);
    node.kubeadm_inputs.patches.push(Patch {
        file: file.into(),
        kind: PatchKind::Json,
        body,
    });
}

/// Changes what the first control plane finds at one of the node's URLs.
fn set_answer_seen_by_first(node: &mut Inspection, answer: Result<std::net::IpAddr, NotCollected>) {
    let first = probes(node)
        .neighbours
        .get_mut(FIRST)
        .expect("a neighbour")
        .as_mut()
        .expect("an answer");
    *first.reached.values_mut().next().expect("a URL") = answer;
}

/// The verdicts that are neither a pass nor "not applicable", after these changes of the joined node.
fn complaints(changes: &[Change]) -> Vec<Judgement> {
    let mut records = recorded();
    for change in changes {
        change(inspection(&mut records, JOINER));
    }
    judge(&invariants_of_recorded(), &records)
        .into_iter()
        .filter(|judgement| judgement.verdict > Verdict::Pass)
        .collect()
}

#[test]
fn each_flaw_is_named_by_one_invariant() {
    for (invariant, text, change) in FLAWS {
        let found = complaints(&[*change]);

        assert_eq!(found.len(), 1, "{text}: {found:?}");
        let judgement = &found[0];
        assert_eq!(judgement.verdict, Verdict::Fail, "{judgement:?}");
        assert_eq!(judgement.name, invariant.check_id(), "{judgement:?}");
        assert!(judgement.actual.starts_with(JOINER), "{judgement:?}");
        assert!(judgement.actual.contains(text), "{text}: {judgement:?}");
    }
}

#[test]
fn a_difference_that_was_asked_for_is_no_flaw() {
    for (reason, change) in ASKED_FOR {
        assert_eq!(complaints(&[*change]), [], "{reason}");
    }
}

#[test]
fn a_difference_that_was_asked_for_excuses_no_other() {
    let flaws: [Change; 3] = [
        |node| set_flag(node, "etcd", "--client-cert-auth=false"),
        |node| set_flag(node, "kube-scheduler", "--leader-elect=false"),
        |node| file(node, "ca.key").mode = 0o644,
    ];
    for (reason, change) in ASKED_FOR {
        for flaw in flaws {
            assert_eq!(complaints(&[*change, flaw]).len(), 1, "{reason}");
        }
    }
}

/// The violations after these changes of the first node, and of each one that has joined.
fn violations_after(change_first: Change, changes_of_joined: &[Change]) -> Vec<Judgement> {
    violations_in(recorded_with_installer(), change_first, changes_of_joined)
}

/// The recorded run as if an installer had started each kubeadm.
fn recorded_with_installer() -> Vec<EventRecord> {
    let mut records = recorded();
    for record in &mut records {
        if let Event::KubeadmStarted { pid, .. }
        | Event::KubeadmLine { pid, .. }
        | Event::KubeadmPhase { pid, .. }
        | Event::KubeadmFinished { pid, .. } = &mut record.event
        {
            *pid = Some(4711);
        }
    }
    records
}

fn violations_in(
    mut records: Vec<EventRecord>,
    change_first: Change,
    changes_of_joined: &[Change],
) -> Vec<Judgement> {
    change_first(inspection(&mut records, FIRST));
    for node in ["joinder-control-plane-2", JOINER] {
        for change in changes_of_joined {
            change(inspection(&mut records, node));
        }
    }

    let mut judgements = judge(&invariants_of_recorded(), &records);
    judgements.retain(|judgement| judgement.verdict > Verdict::Pass);
    judgements
}

#[test]
fn a_correct_cluster_of_an_installer_has_no_flaw() {
    let mut wrong = Vec::new();
    for (reason, first, joined) in HARMLESS {
        let violations = violations_after(*first, &[*joined]);
        wrong.extend(
            violations
                .iter()
                .map(|violation| format!("{reason}: {}", violation.actual)),
        );
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_harmless_difference_hides_no_flaw_and_the_flaw_names_its_key() {
    for (reason, first, joined) in HARMLESS {
        let flaw: Change = |node| file(node, "sa.key").mode = 0o644;

        let violations = violations_after(*first, &[*joined, flaw]);

        let [violation] = &violations[..] else {
            panic!("{reason}: {violations:?}");
        };
        assert!(
            violation.advice[1].contains("`invariants: {off: [same-files]}`"),
            "{violation:?}"
        );
    }
}

#[test]
fn a_socket_that_nobody_has_configured_is_a_flaw() {
    let other_socket: Change = |node| {
        set_socket(node, "unix:///run/crio/crio.sock");
        node.kubeadm_inputs.node.cri_socket = None;
    };

    let violations = violations_after(
        |first| first.kubeadm_inputs.node.cri_socket = None,
        &[other_socket],
    );

    assert_eq!(violations[0].name, Invariant::SameKubelet.check_id());
}

#[test]
fn each_node_may_have_its_own_port_and_spell_its_address_in_its_own_way() {
    let with_other_port: Change = |node| {
        let text = serde_json::to_string(&node.files).expect("JSON");
        let admin = file(node, "admin.conf").clone();
        node.files = serde_json::from_str(&text.replace("6443", "7443")).expect("files");
        *file(node, "admin.conf") = admin;

        let mut settings = json!(node.kubeadm_inputs.node);
        settings["bind_port"] = json!(7443);
        settings["advertise_address"] = json!("0.0.0.0");
        node.kubeadm_inputs.node = serde_json::from_value(settings).expect("settings");
    };

    assert_eq!(violations_after(|_| {}, &[with_other_port]), []);
}

#[test]
fn an_external_etcd_may_run_on_the_first_node() {
    let mut records = recorded();
    let address = inspection(&mut records, FIRST).address;
    let endpoint = format!("https://{address}:2379");
    for name in [FIRST, JOINER] {
        let node = inspection(&mut records, name);
        cluster_configuration(node)["etcd"]["external"] = json!({"endpoints": [endpoint]});
        set_flag(
            node,
            "kube-apiserver",
            &format!("--etcd-servers={endpoint}"),
        );
    }

    for judgement in judge(&invariants_of_recorded(), &records) {
        assert!(!judgement.actual.starts_with(JOINER), "{judgement:?}");
    }
}

#[test]
fn a_patch_that_kubeadm_has_applied_only_on_the_first_node_is_a_flaw() {
    let mut records = recorded();
    set_flag(
        inspection(&mut records, FIRST),
        "etcd",
        "--snapshot-count=5",
    );
    for node in [FIRST, JOINER] {
        add_patch(
            inspection(&mut records, node),
            "etcd+json.yaml",
            "--snapshot-count=5",
        );
    }

    let failed = judge(&invariants_of_recorded(), &records).remove(0);

    assert_eq!(failed.verdict, Verdict::Fail, "{failed:?}");
    assert!(
        failed
            .actual
            .starts_with(&format!("{JOINER}: --snapshot-count")),
        "{failed:?}"
    );
}

#[test]
fn a_readable_copy_of_a_secret_is_a_flaw_whoever_wrote_it() {
    let copy_admin_conf: Change = |node| {
        let content = file(node, "admin.conf").content.clone();
        add_file(node, "join-admin.conf", 0o644, content);
    };
    let copy_key: Change =
        |node| add_file(node, "ca-key.pem", 0o604, FileContent::PrivateKey(None));

    for records in [recorded(), recorded_with_installer()] {
        for change in [copy_admin_conf, copy_key] {
            let violations = violations_in(records.clone(), |_| {}, &[change]);

            let is_reported = |violation: &Judgement| violation.actual.contains("holds a secret");
            assert!(violations.iter().any(is_reported), "{violations:?}");
        }
    }
}

#[test]
fn without_an_installer_each_new_manifest_is_kubeadms() {
    let add_manifest: Change =
        |node| add_file(node, "manifests/extra.yaml", 0o600, FileContent::Other);

    let violations = violations_in(recorded(), |_| {}, &[add_manifest]);

    let [violation] = &violations[..] else {
        panic!("{violations:?}");
    };
    assert!(violation.actual.contains("extra.yaml"), "{violation:?}");
}
