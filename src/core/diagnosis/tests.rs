//! The catalog against real runs, which `scripts/verify causes --record` has kept: as joinder collects them, and as people paste them.

use std::io::BufRead;
use std::path::{Path, PathBuf};

use super::diagnose;
use super::facts::fact::{Fact, FactKind};
use super::facts::run_facts::collect_clues;
use super::input::etcdctl::EtcdctlOutput;
use super::knowledge::catalog::{CATALOG, Reproduction, Retry};
use super::repairs::instruction::to_numbered_lines;
use super::{Clues, DiagnosisResult, Source};
use joinder_model::event::failure::{FailureFacts, Program};
use joinder_model::event::{Event, EventRecord};
use joinder_system::input;
use joinder_system::repeated_lines::FoldedLine;

const DATA: &str = "../../../tests/data/causes";

/// The same list as in `scripts/verify causes`.
const WITHOUT_RECORD: [&str; 6] = [
    "etcd-older-than-data",
    "max-learners-differ",
    "promote-answer-lost",
    "promotion-lost-on-upgrade",
    "reset-left-member",
    "upgrade-etcd-rolled-back",
];

/// Without the facts of a run, the first cause shows as the second, whose words and repair cover both.
const BROADER_CAUSES: [(&str, &str); 1] = [("address-not-on-node", "etcd-address-of-one-node")];

pub(super) struct Recorded {
    cause: &'static str,
    pub(super) node: String,
    pub(super) facts: FailureFacts,
}

impl Recorded {
    fn all() -> Vec<Self> {
        CATALOG
            .causes
            .iter()
            .filter(|cause| cause.reproduce.is_some())
            .filter(|cause| !WITHOUT_RECORD.contains(&cause.id.as_str()))
            .map(|cause| Self::read(&cause.id))
            .collect()
    }

    pub(super) fn read(cause: &'static str) -> Self {
        let path = Path::new(DATA).join(format!("{cause}.jsonl.gz"));
        let file = input::open(&path).unwrap_or_else(|error| panic!("{cause}: {error}"));

        for line in file.lines() {
            let record: EventRecord = serde_json::from_str(&line.unwrap()).unwrap();
            if let Event::FailureInspected { node, facts } = record.event {
                return Self {
                    cause,
                    node,
                    facts: *facts,
                };
            }
        }
        panic!("{cause}: no kubeadm has failed");
    }

    fn kubeadm_output(&self) -> String {
        unfold(&self.facts.kubeadm_output)
    }

    /// kubeadm's output, then the logs of its node.
    fn all_output(&self) -> String {
        let node = self.facts.nodes[&self.node].as_ref().unwrap();
        let logs = node
            .components
            .values()
            .flat_map(|component| &component.log);

        logs.fold(self.kubeadm_output(), |text, log| {
            text + "\n" + &unfold(log)
        })
    }

    fn is_right(&self, cause: &str) -> bool {
        cause == self.cause || BROADER_CAUSES.contains(&(self.cause, cause))
    }
}

fn unfold(lines: &[FoldedLine]) -> String {
    lines.iter().flat_map(|line| [&line.text, "\n"]).collect()
}

fn explain(text: &str) -> DiagnosisResult {
    let mut clues = Clues::default();
    clues
        .read_text(Source::File("text".into()), text.as_bytes())
        .unwrap();
    let mut diagnoses = diagnose(&clues);
    assert_eq!(diagnoses.len(), 1, "{diagnoses:?}");
    diagnoses.remove(0).finding
}

/// The ids of the causes, or else the kind of finding.
pub(super) fn summarize(finding: &DiagnosisResult) -> String {
    match finding {
        DiagnosisResult::Proven { causes } => {
            let ids: Vec<&str> = causes.iter().map(|cause| cause.id).collect();
            ids.join(" ")
        }
        DiagnosisResult::Undecided(_) => "undecided".into(),
        DiagnosisResult::UnknownError { .. } => "unknown".into(),
        DiagnosisResult::NoFailure { .. } => "no failure".into(),
    }
}

#[test]
fn the_files_refer_to_what_exists() {
    let symptoms: Vec<&String> = CATALOG.symptoms.iter().map(|symptom| &symptom.id).collect();
    let causes: Vec<&String> = CATALOG.causes.iter().map(|cause| &cause.id).collect();

    for cause in &CATALOG.causes {
        let in_signs = cause.signs.iter().filter_map(|sign| sign.symptom.as_ref());
        for id in cause.ends_in.iter().chain(in_signs) {
            assert!(symptoms.contains(&id), "{}: {id}", cause.id);
        }
        for id in &cause.explains {
            assert!(causes.contains(&id), "{}: {id}", cause.id);
        }
        for sign in &cause.signs {
            assert!(
                sign.fact.is_some() || sign.required_messages().count() > 0,
                "{}: a sign proves nothing",
                cause.id
            );
        }

        if let Some(Reproduction { run: arguments }) = &cause.reproduce {
            let workflow = arguments.split(' ').next().unwrap();
            assert!(
                Path::new(&format!("../../../workflows/{workflow}.yaml")).exists(),
                "{workflow}"
            );
        }
    }
}

#[test]
fn each_recorded_failure_gets_its_cause_and_no_other() {
    let mut wrong = Vec::new();

    for recorded in Recorded::all() {
        let answer =
            summarize(&diagnose(&collect_clues(&recorded.node, &recorded.facts))[0].finding);
        if answer != recorded.cause {
            wrong.push(format!("{}: {answer}", recorded.cause));
        }
    }

    assert_eq!(wrong, [""; 0]);
}

#[test]
fn a_node_without_manifests_is_not_told_to_give_up_its_only_address() {
    let recorded = Recorded::read("endpoint-is-own-address");

    let diagnoses = diagnose(&collect_clues(&recorded.node, &recorded.facts));

    assert_eq!(summarize(&diagnoses[0].finding), recorded.cause);
}

/// The snapshot shows how much each kind of paste decides.
#[test]
fn a_paste_gets_the_right_cause_or_has_it_among_the_candidates() {
    let mut table =
        vec!["cause: only the error | kubeadm's output | with the node's logs".to_owned()];
    let mut wrong = Vec::new();

    for recorded in Recorded::all() {
        let error = recorded.facts.kubeadm_error.clone().unwrap();
        let findings =
            [error, recorded.kubeadm_output(), recorded.all_output()].map(|text| explain(&text));

        for finding in &findings {
            let is_honest = match finding {
                DiagnosisResult::Undecided(undecided) => undecided
                    .candidates
                    .iter()
                    .any(|other| other.id == recorded.cause),
                _ => recorded.is_right(&summarize(finding)),
            };
            if !is_honest {
                wrong.push(format!("{}: {}", recorded.cause, summarize(finding)));
            }
        }

        let answers = findings.map(|finding| summarize(&finding).replace(recorded.cause, "named"));
        table.push(format!("{}: {}", recorded.cause, answers.join(" | ")));
    }

    assert_eq!(wrong, [""; 0]);
    insta::assert_snapshot!(table.join("\n"));
}

fn with_prefix(text: &str, prefix: &str) -> String {
    text.lines().flat_map(|line| [prefix, line, "\n"]).collect()
}

fn wrap(text: &str, width: usize) -> String {
    let mut wrapped = String::new();
    for line in text.lines() {
        let characters: Vec<char> = line.chars().collect();
        for piece in characters.chunks(width) {
            wrapped.extend(piece);
            wrapped.push('\n');
        }
    }
    wrapped
}

/// kubeadm announces its steps on standard output, which Ansible prints after standard error.
fn ansible_result(text: &str) -> serde_json::Value {
    let stdout = PREFLIGHT.trim_end();
    let stderr_lines: Vec<&str> = text.lines().filter(|line| *line != stdout).collect();
    serde_json::json!({
        "rc": 1,
        "stderr": stderr_lines.join("\n"),
        "stderr_lines": stderr_lines,
        "stdout": stdout,
        "stdout_lines": [stdout],
    })
}

#[test]
fn the_form_of_a_paste_does_not_change_the_answer() {
    let mut changed = Vec::new();

    for recorded in Recorded::all() {
        let text = recorded.all_output();
        let plain = summarize(&explain(&text));

        for (form, pasted) in [
            (
                "journald",
                with_prefix(&text, "Mar 03 10:00:00 node2 cloud-init[812]: "),
            ),
            ("cloud-init", with_prefix(&text, "[2026-03-03 10:00:00] ")),
            ("Vagrant", with_prefix(&text, "    node2: ")),
            ("quoted", with_prefix(&text, "> ")),
            (
                "colours",
                with_prefix(&text.replace("error", "\x1b[31merror\x1b[0m"), "\x1b[1m"),
            ),
            ("a task's log", with_prefix(&text, "joinder-worker-1: ")),
            ("Windows", text.replace('\n', "\r\n")),
            ("80 columns", wrap(&text, 80)),
            ("133 columns", wrap(&text, 133)),
            (
                "Ansible",
                format!("fatal: [node2]: FAILED! => {}", ansible_result(&text)),
            ),
            (
                "Ansible, indented",
                format!("fatal: [node2]: FAILED! => {:#}", ansible_result(&text)),
            ),
        ] {
            let answer = summarize(&explain(&pasted));
            if answer != plain {
                changed.push(format!("{}, {form}: {answer}", recorded.cause));
            }
        }
    }

    assert_eq!(changed, [""; 0]);
}

fn files_in(folder: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(Path::new(DATA).join(folder)).unwrap();
    let paths: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();

    assert!(paths.len() > 3, "{paths:?}");
    paths
}

/// They are from control planes that have joined at the same time, with all the refusals and retries of that.
#[test]
fn the_logs_of_a_passing_run_get_no_cause() {
    let mut all = String::new();

    for path in files_in("passing") {
        let text = input::read_to_string(&path, u64::from(u32::MAX)).unwrap();
        assert_eq!(
            summarize(&explain(&text)),
            "no failure",
            "{}",
            path.display()
        );
        all += &text;
    }

    assert_eq!(summarize(&explain(&all)), "no failure");
}

/// The cluster has three voters, and a learner that has not started.
#[test]
fn each_format_of_etcdctl_is_read() {
    for path in files_in("etcdctl") {
        let text = std::fs::read_to_string(&path).unwrap();
        let mut texts = vec![text.clone()];
        texts
            .extend(serde_json::from_str(&text).map(|json: serde_json::Value| format!("{json:#}")));

        for text in texts {
            let mut output = EtcdctlOutput::default();
            text.lines().for_each(|line| output.read_line(line));

            if path.to_string_lossy().contains("members") {
                let roles: Vec<_> = output
                    .members
                    .iter()
                    .map(|m| (m.is_learner, m.has_started(), m.peer_urls.len()))
                    .collect();
                assert_eq!(
                    roles
                        .iter()
                        .filter(|role| **role == (false, true, 1))
                        .count(),
                    3,
                    "{text}"
                );
                assert_eq!(
                    roles
                        .iter()
                        .filter(|role| **role == (true, false, 1))
                        .count(),
                    1,
                    "{text}"
                );
            } else {
                let leaders = output.statuses.iter().filter(|status| status.is_leader);
                assert_eq!((output.statuses.len(), leaders.count()), (3, 1), "{text}");
            }
        }
    }
}

#[test]
fn a_learner_is_named_even_if_the_cause_is_open() {
    let members =
        "8e9e05c52164694d, started, cp1, https://192.0.2.11:2380, https://192.0.2.11:2379, false
b1b2c3d4e5f60722, unstarted, , https://192.0.2.12:2380, , true";
    for end in [
        "^C",
        "error execution phase etcd-join: etcdserver: can only promote a learner member which is in sync with leader",
    ] {
        let text = format!(
            "[etcd] Announced new etcd member joining to the existing etcd cluster\n{end}\n{members}\n"
        );

        let finding = format!("{:?}", explain(&text));

        assert!(
            finding.contains("b1b2c3d4e5f60722 (never started)"),
            "{finding}"
        );
    }
}

#[test]
fn a_learner_that_has_started_and_then_cannot_listen_is_not_called_slow() {
    let text = r#"error execution phase etcd-join: etcdserver: can only promote a learner member which is in sync with leader
{"level":"fatal","ts":"2026-12-30T13:05:22.217092Z","caller":"etcdmain/etcd.go:183","msg":"discovery failed","error":"listen tcp 192.0.2.11:2381: bind: cannot assign requested address"}"#;
    let mut clues = Clues::default();
    clues
        .read_text(Source::File("text".into()), text.as_bytes())
        .unwrap();
    clues.add_fact(Fact::new(FactKind::OwnLearnerStarted, "it has a name"));

    assert_eq!(
        summarize(&diagnose(&clues)[0].finding),
        "etcd-address-of-one-node"
    );
}

#[test]
fn a_member_list_decides_between_a_left_learner_and_parallel_joins() {
    let error = Recorded::read("orphan-learner").kubeadm_output();
    let members = std::fs::read_to_string(format!("{DATA}/etcdctl/members-simple.txt")).unwrap();
    let voters: Vec<&str> = members
        .lines()
        .filter(|line| line.ends_with("false"))
        .collect();

    assert_eq!(summarize(&explain(&error)), "undecided");
    assert_eq!(
        summarize(&explain(&format!("{error}{members}"))),
        "orphan-learner"
    );
    assert_eq!(
        summarize(&explain(&format!("{error}{}", voters.join("\n")))),
        "parallel-joins"
    );
}

#[test]
fn a_problem_in_a_log_is_not_the_cause_of_an_error_that_it_cannot_lead_to() {
    let node = Recorded::read("kubelet-flag");
    let logs = node.all_output().replace(&node.kubeadm_output(), "");
    let error = Recorded::read("token-invalid").kubeadm_output();

    assert_eq!(summarize(&explain(&logs)), "kubelet-flag");
    assert_eq!(
        summarize(&explain(&format!("{logs}{error}"))),
        "token-invalid"
    );
}

#[test]
fn a_request_that_is_forbidden_without_a_quorum_is_no_lack_of_permissions() {
    for error in [
        r#"error execution phase control-plane: pods "a" is forbidden: User "kubernetes-admin" cannot get resource "pods""#,
        r#"error execution phase preflight: configmaps "cluster-info" is forbidden: User "system:anonymous" cannot get resource "configmaps""#,
    ] {
        let mut clues = Clues::default();
        clues
            .read_text(Source::File("text".into()), error.as_bytes())
            .unwrap();
        clues.add_fact(Fact::new(
            FactKind::NoLeader,
            "etcd knows no leader".to_owned(),
        ));

        assert!(summarize(&explain(error)).ends_with("-forbidden"));
        assert_eq!(summarize(&diagnose(&clues)[0].finding), "quorum-lost");
    }
}

#[test]
fn an_error_that_a_component_has_got_over_is_no_cause() {
    let error = "E0303 10:00:00.1 1 run.go:72] \"command failed\" err=\"failed to run Kubelet: running with swap on is not supported\"\n";
    let start = "I0303 10:05:00.1 2 server.go:1] \"Started kubelet\"\n";

    assert_eq!(summarize(&explain(&format!("{start}{error}"))), "swap");
    assert_eq!(
        summarize(&explain(&format!("{error}{start}"))),
        "no failure"
    );
}

#[test]
fn a_restart_by_systemd_is_no_recovery() {
    for line in [
        "Started kubelet.service - kubelet.",
        "Started kubelet: The Kubernetes Node Agent.",
    ] {
        let log = [SWAP.trim_end(), line].map(|text| FoldedLine {
            text: text.to_owned(),
            count: 1,
        });
        let mut clues = Clues::of_node_in_run("cp1");
        clues.read_log(&Source::log(Program::Kubelet, "cp1"), &log);

        assert_eq!(summarize(&diagnose(&clues)[0].finding), "swap", "{line}");
    }
}

#[test]
fn an_address_that_etcd_knows_does_not_prove_lost_data() {
    for phase in ["control-plane-join/etcd", "etcd-join"] {
        let finding = explain(&format!(
            "error execution phase {phase}: error creating local etcd static pod manifest file: etcdserver: Peer URLs already exists"
        ));

        let DiagnosisResult::Proven { causes } = finding else {
            panic!("{finding:?}");
        };
        assert_eq!(causes[0].id, "member-address-taken");
    }
}

#[test]
fn the_two_refusals_of_a_promotion_are_told_apart() {
    let error = "error execution phase etcd-join: error creating local etcd static pod manifest file: etcdserver: can only promote a learner member";

    assert_eq!(summarize(&explain(error)), "promote-answer-lost");
    assert_eq!(
        summarize(&explain(&format!("{error}\nwhich is in sync with leader"))),
        "undecided"
    );
}

/// The workflows carry out the repairs, so those that need a reset have one.
#[test]
fn a_workflow_undoes_the_join_if_the_repair_says_so() {
    for cause in CATALOG
        .causes
        .iter()
        .filter(|cause| !WITHOUT_RECORD.contains(&cause.id.as_str()))
    {
        if let Some(Reproduction { run: workflow }) = &cause.reproduce {
            let text =
                std::fs::read_to_string(format!("../../../workflows/{workflow}.yaml")).unwrap();
            let resets = text.contains(" repair: {") || text.contains(" reset: {");

            assert_eq!(resets, cause.then >= Retry::Reset, "{}", cause.id);
        }
    }
}

fn repair(text: &str) -> String {
    match explain(text) {
        DiagnosisResult::Proven { causes } => to_numbered_lines(&causes[0].repair).join("\n"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn only_a_node_whose_join_has_failed_is_told_to_reset() {
    let skew = "this version of kubeadm only supports deploying clusters with the control plane version >= 1.35.0";

    assert!(
        repair(&format!(
            "error execution phase kubelet-wait-bootstrap: {skew}"
        ))
        .contains("kubeadm reset")
    );
    assert!(!repair(&format!("error execution phase preflight: {skew}")).contains("kubeadm reset"));
    assert!(!repair(&format!("[upgrade/config] FATAL: {skew}")).contains("kubeadm reset"));
    assert!(!repair("panic: tocommit(9) is out of range [lastIndex(0)]").contains("kubeadm reset"));
}

#[test]
fn a_member_that_kubeadm_has_added_is_removed_whatever_the_cause_is() {
    let log = "E0303 10:00:00.1 1 run.go:72] failed to run Kubelet: validate service connection: no such file";
    let steps = repair(&format!(
        "error: the etcd member 12ab is not started\n{log}"
    ));

    assert!(steps.find("member remove").unwrap() < steps.find("kubeadm reset").unwrap());
}

#[test]
fn a_port_that_has_accepted_a_connection_is_not_called_blocked() {
    let error = |reason: &str| {
        format!(
            "failed to request the cluster-info ConfigMap: \
             Get \"https://10.0.0.1:6443/api/v1/namespaces/kube-public/configmaps/cluster-info\": net/http: {reason}\n"
        )
    };
    let canceled = "error execution phase preflight: ".to_owned()
        + &error("request canceled while waiting for connection");
    let retry = "I0303 10:00:00.1 1 token.go:1] Retrying due to error: ".to_owned()
        + &error("TLS handshake timeout");

    assert!(repair(&canceled).contains("MTU"));
    assert!(!matches!(
        explain(&(retry + &canceled)),
        DiagnosisResult::Proven { .. }
    ));
}

#[test]
fn a_busy_volume_is_not_blamed_on_the_runtime() {
    for error in [
        "error execution phase cleanup-node: failed to unmount \"/var/lib/kubelet/a\": device or resource busy",
        "[reset] Failed to unmount mounted directory in /var/lib/kubelet/: device or resource busy",
    ] {
        let repair = repair(error);
        assert!(
            repair.contains("fuser") && !repair.contains("runtime"),
            "{repair}"
        );
    }
}

#[test]
fn what_only_resembles_a_sign_is_no_cause() {
    for text in [
        "Error: unknown flag: --foo",
        "I0303 10:00:00.1 1 token.go:1] could not find a JWS signature in the cluster-info ConfigMap\nThis node has joined the cluster",
        "flag provided but not defined: -foo",
        "This node has joined the cluster\n{\"level\":\"warn\",\"msg\":\"request cluster ID mismatch\"}",
        "I0303 10:00:00.1 1 etcd.go:1] Failed to add etcd member: etcdserver: unhealthy cluster",
        "1, started, a, https://10.0.2.15:2380, https://10.0.2.15:2379, false\n2, started, b, https://10.0.2.16:2380, , false",
    ] {
        assert_eq!(summarize(&explain(text)), "no failure", "{text}");
    }
}

/// Before 1.34, `--v=5` prints the innermost error first, each part with a stack.
#[test]
fn an_error_directly_after_a_log_line_is_not_taken_for_an_attempt() {
    let text = "I0303 10:00:00.1 1 join.go:1] [preflight] Discovering cluster-info
none of the public keys \"sha256:12ab\" are pinned
k8s.io/kubernetes/cmd/kubeadm/app/util/pubkeypin.(*Set).CheckAny
couldn't validate the identity of the API Server
error execution phase preflight";

    assert_eq!(summarize(&explain(text)), "ca-hash-wrong");
}

const PREFLIGHT: &str = "[preflight] Running pre-flight checks\n";
const MEMBER_DOWN: &str = "error execution phase check-etcd: etcd cluster is not healthy: dial tcp 192.0.2.13:2379: i/o timeout\n";
const NOT_STARTED: &str = "error execution phase etcd-join: the etcd member 12ab is not started\n";
const SWAP: &str = "E0303 10:00:00.1 1 run.go:72] running with swap on is not supported\n";
const JOINED: &str =
    "This node has joined the cluster and a new control plane instance was created:\n";

#[test]
fn only_a_success_of_the_same_node_and_command_ends_a_failure() {
    for text in [
        format!("{MEMBER_DOWN}{PREFLIGHT}This node has joined the cluster:\n"),
        format!("{MEMBER_DOWN}Your Kubernetes control-plane has initialized successfully!\n"),
        format!("root@a:~# kubeadm join\n{MEMBER_DOWN}[root@b ~]# kubeadm join\n{JOINED}"),
        format!("fatal: [a]: FAILED!\n{MEMBER_DOWN}{PREFLIGHT}changed: [b]\n{JOINED}"),
        format!("{JOINED}{PREFLIGHT}{MEMBER_DOWN}"),
        format!("[reset] Failed to remove etcd member\n{PREFLIGHT}{MEMBER_DOWN}"),
    ] {
        assert_eq!(summarize(&explain(&text)), "member-down", "{text}");
    }
}

#[test]
fn the_kubelet_of_another_node_neither_causes_nor_ends_a_failure() {
    let journal = |node, line| format!("Mar 03 10:00:00 {node} kubelet[1]: {line}");
    let elsewhere = format!("a: {NOT_STARTED}{}", journal("b", SWAP));
    let started_elsewhere = journal("a", SWAP) + &journal("b", "Started kubelet");

    assert_eq!(summarize(&explain(&elsewhere)), "undecided");
    assert_eq!(summarize(&explain(&started_elsewhere)), "swap");
}

#[test]
fn a_member_that_may_vote_by_now_is_only_removed_after_a_check() {
    for later in [
        PREFLIGHT,
        "12ab, started, b, https://192.0.2.12:2380, https://192.0.2.12:2379, false",
    ] {
        let steps = repair(&format!("{PREFLIGHT}{NOT_STARTED}{SWAP}{later}"));

        assert!(!steps.contains("remove 12ab"), "{steps}");
        assert!(steps.find("endpoint health").unwrap() < steps.find("member remove").unwrap());
    }
}

#[test]
fn ports_in_use_may_be_an_address_that_the_node_lacks() {
    let steps =
        repair("[ERROR Port-2379]: Port 2379 is in use\n[ERROR Port-2380]: Port 2380 is in use\n");

    assert!(
        steps.contains("sport = :23") && steps.contains("advertise address"),
        "{steps}"
    );
}

#[test]
fn a_failed_request_in_the_check_of_coredns_is_no_reason_to_skip_it() {
    for (error, is_migration) in [
        (
            "CoreDNS will not be upgraded: start version '1.14.6' not supported",
            true,
        ),
        (
            "couldn't retrieve DNS addon deployments: unexpected EOF",
            false,
        ),
        (
            r#"Get "https://192.0.2.1:6443/api/v1": context deadline exceeded"#,
            false,
        ),
    ] {
        let cause = summarize(&explain(&format!("[ERROR CoreDNSMigration]: {error}\n")));

        assert_eq!(cause == "upgrade-coredns", is_migration, "{error}: {cause}");
    }
}

#[test]
fn endless_retries_do_not_push_out_the_first_failure() {
    let retry =
        format!("{PREFLIGHT}error execution phase preflight:\n[ERROR Port-10250]: in use\n");

    assert_eq!(
        summarize(&explain(&format!("{MEMBER_DOWN}{}", retry.repeat(100)))),
        "member-down"
    );
}

#[test]
fn a_kubelet_that_kubeadm_has_not_started_yet_is_no_cause() {
    let mut recorded = Recorded::read("etcd-pod-without-annotation");
    for line in &mut recorded.facts.kubeadm_output {
        line.text = line
            .text
            .replace("list of etcd endpoints", "new")
            .replace("is missing", "new");
    }

    let diagnoses = diagnose(&collect_clues(&recorded.node, &recorded.facts));
    assert_eq!(summarize(&diagnoses[0].finding), "unknown");
}

#[test]
fn an_unknown_fatal_line_is_quoted_whole() {
    for text in [
        "[upgrade/apply] FATAL: these are wrong:\n\n\t- one\n\t- the reason\n",
        "error execution phase preflight:\n\t[ERROR One]: one\n\t[ERROR Two]: the reason\n",
        "panic: the reason",
        "F0303 10:00:00.1 1 storage.go:57] the reason",
        r#"{"level":"panic","msg":"the reason"}"#,
    ] {
        let DiagnosisResult::UnknownError { evidence, .. } = explain(text) else {
            panic!("{text}");
        };
        assert!(evidence.concat().contains("the reason"), "{evidence:?}");
    }
}

#[test]
fn a_repair_from_text_names_no_node() {
    let steps = repair(&format!(
        "root@oak:~# kubeadm join\n{PREFLIGHT}{MEMBER_DOWN}"
    ));

    assert!(
        steps.contains("kubeadm reset") && !steps.contains("oak"),
        "{steps}"
    );
}

#[test]
fn each_kind_of_prefix_keeps_two_nodes_apart() {
    for prefix in [
        "cp.zone-N.example: ",
        "==> cpN: ",
        "cpN  | ",
        "[192.0.2.N] ",
        "module.a.join[\"N\"] (remote-exec): ",
    ] {
        let failure = with_prefix(
            &format!("{PREFLIGHT}{MEMBER_DOWN}"),
            &prefix.replace('N', "1"),
        );
        let success = with_prefix(&format!("{PREFLIGHT}{JOINED}"), &prefix.replace('N', "2"));

        assert_eq!(
            summarize(&explain(&(failure + &success))),
            "member-down",
            "{prefix}"
        );
    }
}

#[test]
fn the_text_around_an_error_does_not_hide_it() {
    let retry =
        "I0303 10:00:00.1 1 etcd.go:1] Failed to get etcd status for https://192.0.2.13:2379\n";

    for text in [
        format!("E0303 10:00:00.1 1 installer.go:1] cannot join: {MEMBER_DOWN}"),
        format!("{MEMBER_DOWN}\nerror execution phase check-etcd: etcd cluster is not healthy\n"),
        format!("[check-etcd] Checking that\n{retry}\nThe cluster is from\n$ kubeadm init\n"),
    ] {
        assert_eq!(summarize(&explain(&text)), "member-down", "{text}");
    }
}

#[test]
fn a_join_that_its_tasks_timeout_has_ended_gets_its_cause() {
    for cause in ["firewall-2380", "kubelet-flag", "etcd-flag"] {
        let mut recorded = Recorded::read(cause);
        let output = &mut recorded.facts.kubeadm_output;
        let error = output
            .iter()
            .position(|line| line.text.contains("error execution phase"));
        output.truncate(error.unwrap());
        recorded.facts.kubeadm_error = Some("its task has timed out in phase etcd".into());

        let diagnoses = diagnose(&collect_clues(&recorded.node, &recorded.facts));
        assert_eq!(summarize(&diagnoses[0].finding), cause);
    }
}
