//! A check that fails to run stops its block. Each command of each block that changes something is broken once, in the guides and in
//! what `joinder explain` prints. The blocks are found, not listed; a new command needs a line in `broken_probes.sh`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::LazyLock;

use regex::Regex;
use serde::Deserialize;

use crate::markdown::{blocks, pages, read};
use crate::printed_blocks::printed_blocks;
use crate::stub_machine::StubMachine;

const SIMULATION: &str = include_str!("broken_probes.sh");
/// What earlier blocks of a guide have set.
const VARIABLES: &str = "backup=/root/etcd.db program=etcdutl";
const MANIFEST: &str = "
- --name=cp1
- --data-dir=/var/lib/etcd
- --initial-advertise-peer-urls=https://192.0.2.99:2380
- --listen-metrics-urls=http://127.0.0.1:2381
- --secure-port=6443
  path: /var/lib/etcd
  name: etcd-data
";
const ETCD_MANIFEST: &str = "/etc/kubernetes/manifests/etcd.yaml";
const KUBELET_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";
const OTHER_FILES: &str = "/proc/1/comm /var/lib/etcd/member/snap/db /DATA_DIR/member/snap/db \
    /etc/kubernetes/admin.conf /etc/kubernetes/kubelet.conf /etc/kubernetes/pki/ca.key /etc/kubernetes/pki/ca.crt \
    /etc/kubernetes/pki/etcd/ca.crt /etc/kubernetes/manifests/kube-apiserver.yaml /etc/kubernetes/manifests/kube-controller-manager.yaml \
    /root/old.crt /root/old/pki/ca.crt /root/old/pki/front-proxy-ca.crt /root/old/pki/etcd/ca.crt \
    /root/new/ca.crt /root/new/front-proxy-ca.crt /root/new/etcd/ca.crt";

/// A block that has copied a key for curl removes that copy however it ends.
const REMOVAL_OF_OWN_COPY: &str = "rm -r copied-keys";

/// A command that removes, moves, replaces or stops something.
static CHANGE: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"(?m)(^|[;&|{] +)(mv|rm|pkill|sed -i|systemctl stop|kubeadm (reset|certs renew)|crictl .* stop|kubectl .*(delete|drain|restart)|(etcdctl|ask_etcd) .*member remove) ",
    )
});

/// The state of a node and its cluster.
struct Situation {
    files: &'static [&'static str],
    api_server: &'static str,
    node_status: &'static str,
}

/// Each block must get to a change in at least one of these.
const SITUATIONS: [Situation; 5] = [
    Situation::new(&[ETCD_MANIFEST], "responds", "Ready"),
    Situation::new(
        &[ETCD_MANIFEST, KUBELET_CERTIFICATE],
        "responds",
        "NotReady",
    ),
    Situation::new(&[ETCD_MANIFEST], "refused", ""),
    Situation::new(&[], "responds", "Ready"),
    Situation::new(&[], "responds", "NotReady"),
];

impl Situation {
    const fn new(
        files: &'static [&'static str],
        api_server: &'static str,
        node_status: &'static str,
    ) -> Self {
        Self {
            files,
            api_server,
            node_status,
        }
    }
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a valid pattern")
}

/// A machine in a situation, with the host name and the members that one block expects.
struct Trial {
    machine: StubMachine,
    script: String,
    variables: Vec<(&'static str, String)>,
}

impl Trial {
    fn new(block: &str, situation: &Situation) -> Self {
        let machine = StubMachine::new();
        let move_into_machine = |text: &str| {
            let directory = regex("/(etc|root|var|proc|DATA_DIR)[/-]");
            let replacement = format!("{}$0", machine.root().display());
            directory.replace_all(text, replacement).into_owned()
        };

        let manifest = move_into_machine(MANIFEST);
        let files = situation.files.iter().copied();
        for file in files.chain(OTHER_FILES.split_whitespace()) {
            machine.write(&file[1..], &manifest);
        }
        machine.write("root/new/token", "token");
        machine.write("root/certs.yaml", "kind: InitConfiguration");

        let definitions = &blocks("docs/guides/recovery.md")[0].text;
        let commands = format!("{definitions}{VARIABLES}\n{block}")
            .replace("DATA_DIR", "/DATA_DIR")
            .replace("=ADDRESS", "=192.0.2.99");
        let script = format!("{SIMULATION}\n{}", move_into_machine(&commands));

        let host = regex(r#"uname -n\)" = (\S+)"#).captures(block);
        let mut variables = describe_members(block);
        variables.extend([
            ("HOST", host.map_or("cp1".into(), |host| host[1].to_owned())),
            ("API_SERVER", situation.api_server.to_owned()),
            ("NODE_STATUS", situation.node_status.to_owned()),
        ]);
        Self {
            machine,
            script,
            variables,
        }
    }

    /// Returns the log of the calls. Occurrences count from 1.
    fn run(&self, broken_call: &str, occurrence: usize) -> String {
        let occurrence = occurrence.to_string();
        let mut variables = vec![
            ("BROKEN_CALL", broken_call),
            ("BROKEN_OCCURRENCE", &occurrence),
        ];
        variables.extend(self.variables.iter().map(|(name, value)| (*name, &**value)));

        self.machine.write("calls", "");
        self.machine.run(&self.script, &variables);
        self.machine.calls()
    }
}

/// Two healthy voters, a member at the placeholder's address, and each member that the block names, in the role that it checks.
fn describe_members(block: &str) -> Vec<(&'static str, String)> {
    let mut members = "\
f1, started, one, https://198.51.100.1:2380, https://198.51.100.1:2379, false
f2, started, two, https://198.51.100.2:2380, https://198.51.100.2:2379, false
f3, unstarted, , https://192.0.2.99:2380, , true"
        .to_owned();
    let mut silent_urls = String::new();

    let checks: BTreeMap<&str, &str> = block
        .split("\nid=")
        .skip(1)
        .filter_map(|rest| rest.split_once('\n'))
        .filter(|(id, _)| !id.starts_with('$'))
        .collect();
    for (number, (id, check)) in checks.into_iter().enumerate() {
        let host = format!("https://203.0.113.{number}");
        let is_learner = check.contains("has no learner");
        let _ = if check.contains("endpoint status") {
            let _ = write!(silent_urls, " {host}:2379");
            write!(
                members,
                "\n{id}, started, old, {host}:2380, {host}:2379, {is_learner}"
            )
        } else {
            write!(members, "\n{id}, unstarted, , {host}:2380, , {is_learner}")
        };
    }
    vec![("MEMBERS", members), ("SILENT_URLS", silent_urls)]
}

fn find_change(log: &str) -> Option<&str> {
    log.lines()
        .filter_map(|line| line.strip_prefix("succeeded "))
        .filter(|call| *call != REMOVAL_OF_OWN_COPY)
        .find(|call| CHANGE.find(call).is_some_and(|found| found.start() == 0))
}

/// Describes each broken call after which the block has gone on to change something.
fn find_ignored_failures(block: &str) -> Vec<String> {
    let mut ignored = Vec::new();
    let mut tried_paths = BTreeSet::new();
    for situation in &SITUATIONS {
        let trial = Trial::new(block, situation);
        let log = trial.run("", 1);
        assert!(!log.contains("unknown "), "{block}\n{log}");

        let mut calls: Vec<&str> = log
            .lines()
            .filter_map(|line| line.strip_prefix("called "))
            .collect();
        calls.sort_unstable();
        let root = trial.machine.root().display().to_string();
        if find_change(&log).is_none() || !tried_paths.insert(calls.concat().replace(&root, "")) {
            continue;
        }

        for equal_calls in calls.chunk_by(|first, second| first == second) {
            for (occurrence, call) in (1..).zip(equal_calls) {
                let log = trial.run(call, occurrence);
                let (_, afterwards) = log.split_once("broken ").expect("the call is reached");
                if let Some(change) = find_change(afterwards) {
                    ignored.push(format!("`{call}` failed, and `{change}` ran"));
                }
            }
        }
    }
    assert!(
        !tried_paths.is_empty(),
        "this never changes anything:\n{block}"
    );
    ignored
}

fn assert_each_failure_stops(candidates: impl IntoIterator<Item = String>) {
    // Blocks that differ only in names, IDs and addresses are tried once.
    let values =
        regex(r"(?m)^(id|node|pod|peer|address)=[^$\n]*$|.*uname -n\)\x22 = .*|remove \w+");
    let mut distinct = BTreeMap::new();
    for block in candidates.into_iter().filter(|text| CHANGE.is_match(text)) {
        distinct.insert(values.replace_all(&block, "").into_owned(), block);
    }
    assert!(distinct.len() > 3, "{distinct:?}");

    let mut report = String::new();
    for block in distinct.values() {
        let ignored = find_ignored_failures(block);
        if !ignored.is_empty() {
            let _ = writeln!(report, "{block}\n{}\n", ignored.join("\n"));
        }
    }
    assert!(report.is_empty(), "{report}");
}

/// The blocks of the manual procedures, and the commands that end a step. `docs/errors.md` is made from the same source.
fn manual_commands() -> Vec<String> {
    let page = read("docs/errors.md");
    let block = regex(r"(?s)\n +```sh\n(.*?)\n +```");
    let command = regex(r"(?m)^ *\d+\. .*: `(.*)`$");

    let matches = block
        .captures_iter(&page)
        .chain(command.captures_iter(&page));
    matches
        .map(|found| {
            let commands = found[1].replace("`, then `", "\n");
            let lines: Vec<&str> = commands.lines().map(str::trim).collect();
            lines.join("\n")
        })
        .collect()
}

/// What `joinder explain` plans for each of its labelled inputs that has the facts of a node.
fn planned_blocks() -> Vec<String> {
    #[derive(Deserialize)]
    struct LabelledInput {
        files: Vec<String>,
    }

    let labels = read("tests/data/explain/expected.yaml");
    let inputs: Vec<LabelledInput> = serde_saphyr::from_str(&labels).expect("valid labels");

    let mut planned = Vec::new();
    for input in inputs {
        let files: Vec<&str> = input.files.iter().map(String::as_str).collect();
        if files.iter().any(|file| file.contains(".json")) {
            planned.extend(printed_blocks(&files));
        }
    }
    planned
}

#[test]
fn a_failed_command_stops_each_block_of_the_guides() {
    let mut guides = pages();
    guides.retain(|page| page.starts_with("docs/guides/"));
    let mut guide_blocks: Vec<_> = guides.iter().flat_map(|page| blocks(page)).collect();
    guide_blocks.retain(|block| block.language == "sh" && !block.text.contains("joinder "));

    assert_each_failure_stops(guide_blocks.into_iter().map(|block| block.text));
}

#[test]
fn a_failed_command_stops_each_manual_procedure() {
    assert_each_failure_stops(manual_commands());
}

#[test]
fn a_failed_command_stops_each_planned_block() {
    assert_each_failure_stops(planned_blocks());
}

/// Also those for which no labelled input has a block.
#[test]
fn a_failed_command_stops_each_check_of_the_parts() {
    let file = read("src/core/diagnosis/repairs/block_parts.sh");
    let parts: BTreeMap<&str, &str> = file
        .split("\n## ")
        .skip(1)
        .filter_map(|part| part.split_once('\n'))
        .collect();
    let variables = "node=cp1 id=f3 address=192.0.2.99 data=/var/lib/etcd";
    let prelude = ["begin", "use-etcdctl-of-reader", "read-members"].map(|name| parts[name]);
    let prelude = prelude.concat();

    let printed = [manual_commands(), planned_blocks()].concat().join("\n");
    for part in parts.values() {
        let mut commands = part.lines().filter(|line| !line.starts_with('#'));
        if !commands.all(|command| printed.contains(command)) {
            let block = format!("(\n{variables}\n{prelude}{part}kubeadm reset --force\n)");
            assert_eq!(find_ignored_failures(&block), [""; 0], "{block}");
        }
    }
}

#[test]
fn a_check_that_takes_a_failure_for_its_answer_is_found() {
    let block = "(\nset -e\n! etcdctl endpoint status || exit 1\netcdctl member remove f3\n)";

    assert_ne!(find_ignored_failures(block), [""; 0]);
}
