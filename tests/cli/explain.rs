//! `joinder explain`: what it takes, what it prints, and its exit codes. The causes themselves are tested in `src/core/diagnosis`.

use std::fs;
use std::process::Output;

use tempfile::TempDir;

use crate::labelled_inputs::check_labelled_inputs;
use crate::support::{assert_exit_code, command, joinder, json_of, path_arg, stderr_of, stdout_of};

const NOT_STARTED: &str = "error execution phase etcd-join: error creating local etcd static pod manifest file: the etcd member 12ab is not started\n";
const CLUSTER: &str =
    "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.36.3\n";
const ENDPOINT: &str = "controlPlaneEndpoint: api.example.test:6443\n";
const ETCD_ON_ONE_NODE: &str = "etcd:\n  local:\n    extraArgs:\n    - {name: listen-peer-urls, value: \"https://192.0.2.11:2380\"}\n";

/// Explains files with these names and contents.
fn explain(files: &[(&str, &[u8])], flags: &[&str]) -> Output {
    let folder = TempDir::new().expect("a folder");
    let mut args = vec!["explain"];

    for (name, contents) in files {
        fs::write(folder.path().join(name), contents).expect("written");
        args.push(name);
    }
    args.extend(flags);

    command(&args)
        .current_dir(&folder)
        .output()
        .expect("joinder starts")
}

fn explain_text(text: &str) -> Output {
    explain(&[("join.log", text.as_bytes())], &[])
}

fn recorded_run(cause: &str) -> TempDir {
    let folder = TempDir::new().expect("a folder");
    let record = format!("tests/data/causes/{cause}.jsonl.gz");

    fs::copy(record, folder.path().join("events.jsonl.gz")).expect("copied");
    folder
}

#[test]
fn an_error_with_several_causes_gets_the_command_that_decides() {
    let output = explain_text(NOT_STARTED);

    assert_exit_code(&output, 102);
    insta::assert_snapshot!(stdout_of(&output));
}

#[test]
fn a_configuration_decides_in_a_file_of_its_own_and_in_the_paste() {
    let config = [CLUSTER, ENDPOINT, ETCD_ON_ONE_NODE].concat();
    let apart = explain(
        &[
            ("join.log", NOT_STARTED.as_bytes()),
            ("c.yaml", config.as_bytes()),
        ],
        &[],
    );
    let together = explain_text(&format!(
        "$ cat c.yaml\n{config}$ kubeadm join\n{NOT_STARTED}"
    ));

    assert_exit_code(&apart, 0);
    assert_exit_code(&together, 0);
    assert_eq!(
        stdout_of(&together).replace("join.log: every", "c.yaml: every"),
        stdout_of(&apart)
    );
    insta::assert_snapshot!(stdout_of(&apart));
}

#[test]
fn a_configuration_alone_is_checked_for_later_joins() {
    let api_server = "apiServer:\n  extraArgs:\n  - {name: NAME, value: \"VALUE\"}\n";
    let with_flag = |name, value| {
        [
            ENDPOINT,
            &api_server.replace("NAME", name).replace("VALUE", value),
        ]
        .concat()
    };

    for (settings, cause) in [
        (ENDPOINT.to_owned(), None),
        (with_flag("bind-address", "0.0.0.0"), None),
        (String::new(), Some("no-endpoint")),
        (
            [ENDPOINT, ETCD_ON_ONE_NODE].concat(),
            Some("etcd-address-of-one-node"),
        ),
        (
            with_flag("bind-address", "192.0.2.11"),
            Some("api-server-address-of-one-node"),
        ),
        (
            with_flag("cloud-provider", "external"),
            Some("api-server-flag"),
        ),
        (
            with_flag("anonymous-auth", "false"),
            Some("cluster-info-forbidden"),
        ),
        (
            format!("{ENDPOINT}etcd: {{local: {{imageTag: 3.5.21-0}}}}\n"),
            Some("etcd-flag"),
        ),
    ] {
        let config = format!("{CLUSTER}{settings}");
        let output = explain(&[("c.yaml", config.as_bytes())], &["-o", "json"]);

        assert_exit_code(&output, if cause.is_some() { 100 } else { 0 });
        assert_eq!(
            json_of(&output)["diagnoses"][0]["causes"][0]["id"].as_str(),
            cause,
            "{config}"
        );
    }
}

#[test]
fn a_mistake_in_a_configuration_is_reported_and_hides_no_cause() {
    let broken = format!("{CLUSTER}networking: {{podSubnet: 10.0.0.0/16\n");
    let error = b"\t[ERROR NumCPU]: too few\n";

    let alone = explain_text(&broken);
    assert_exit_code(&alone, 100);
    assert!(
        stderr_of(&alone).contains("join.log:"),
        "{}",
        stderr_of(&alone)
    );

    assert_exit_code(
        &explain(&[("c.yaml", broken.as_bytes()), ("log", error)], &[]),
        0,
    );
}

#[test]
fn input_without_a_failure_gets_a_clear_answer() {
    for (contents, message) in [
        (b"".as_slice(), "in is empty"),
        (b"\x7fELF\x02\x01\x01\0\0\0", "in is not text"),
        (b"Dear diary,\ntoday it rained.\n", "joinder explain reads"),
    ] {
        let output = explain(&[("in", contents)], &[]);

        assert_exit_code(&output, 102);
        assert!(stdout_of(&output).starts_with("no cause"));
        assert!(
            stderr_of(&output).contains(message),
            "{}",
            stderr_of(&output)
        );
    }

    assert_exit_code(&joinder(&["explain", "no-such-file"]), 4);
}

#[test]
fn the_last_line_of_an_etcd_upgrade_asks_for_a_rollback_first() {
    let printed = stdout_of(&explain_text(include_str!(
        "../data/explain/upgrade-hash-unchanged.txt"
    )));

    let check = printed.find("Rolling back etcd data").expect("the check");
    let other_advice = printed.find("upgrade diff").expect("other advice");
    assert!(check < other_advice, "{printed}");
    assert!(!printed.contains("command again"), "{printed}");
}

#[test]
fn an_undecided_join_warns_of_a_reset_if_etcd_has_two_voters() {
    let log = b"error execution phase wait-control-plane: failed while waiting for the control plane to start";
    for (voter_count, warns) in [(2, true), (3, false)] {
        let mut members = Vec::new();
        for n in 1..=voter_count {
            members.push(format!(
                "8e9e05c52164694{n}, started, cp{n}, https://192.0.2.{n}:2380, https://192.0.2.{n}:2379, false\n"
            ));
        }
        let members = members.concat();

        let output = explain(
            &[("join.log", log), ("members.txt", members.as_bytes())],
            &[],
        );

        assert_eq!(stdout_of(&output).contains("can cost the quorum"), warns);
    }
}

#[test]
fn two_causes_are_not_one() {
    let output =
        explain_text("\t[ERROR NumCPU]: too few\n\t[ERROR FileExisting-losetup]: not found\n");

    assert_exit_code(&output, 102);
    assert_eq!(stdout_of(&output).matches("\ncause ").count(), 2);
}

#[test]
fn an_unknown_error_is_quoted_without_its_secrets() {
    let token = "abcdef.0123456789abcdef";

    for flags in [[].as_slice(), &["-o", "json"]] {
        let error = format!("error execution phase new: the token {token} is odd\n");
        let output = explain(&[("join.log", error.as_bytes())], flags);

        assert_exit_code(&output, 102);
        assert!(stdout_of(&output).contains("is odd"));
        assert!(!stdout_of(&output).contains(token));
    }
}

#[test]
fn all_output_of_a_run_names_the_same_cause() {
    let cause = "control-plane-2 cannot reach port 2380 of ";
    let run = recorded_run("firewall-2380");

    let explained = joinder(&["explain", path_arg(run.path())]);
    assert_exit_code(&explained, 0);
    assert!(
        stdout_of(&explained)
            .lines()
            .next()
            .is_some_and(|line| line.contains(cause))
    );

    let summary = stderr_of(&joinder(&["report", path_arg(run.path())]));
    assert!(
        summary.contains(&format!("\ncause        {cause}")),
        "{summary}"
    );

    for file in ["report.html", "junit_runner.xml"] {
        let text = fs::read_to_string(run.path().join(file)).expect("written");
        assert!(
            text.find(cause).expect("the cause") < text.find("did not join").expect("the error"),
            "{file}"
        );
    }

    let page = fs::read_to_string(run.path().join("report.html")).expect("written");
    assert!(page.contains(" joinder explain firewall-2380</code>"));
    assert!(page.contains("<code>joinder run mistakes"));
}

#[test]
fn a_passing_run_gets_no_cause() {
    let folder = TempDir::new().expect("a folder");
    fs::copy(
        "tests/data/runs/join-five.jsonl.gz",
        folder.path().join("events.jsonl.gz"),
    )
    .expect("copied");

    let output = joinder(&["explain", path_arg(folder.path()), "-o", "json"]);

    assert_exit_code(&output, 102);
    assert_eq!(json_of(&output)["diagnoses"][0]["result"], "no-failure");
}

#[test]
fn each_labelled_input_gets_its_answer() {
    check_labelled_inputs("tests/data/explain", "explain");
}

#[test]
fn the_message_of_each_known_bug_finds_that_bug() {
    let page = fs::read_to_string("docs/results/known-bugs.md").expect("the page");
    let mut count = 0;

    for row in page.lines().filter_map(|line| line.strip_prefix("| [`")) {
        let (name, _) = row.split_once('`').expect("a name");
        let cell = row.split(" | ").nth(1).expect("a second cell");
        let messages: Vec<&str> = cell.split('`').skip(1).step_by(2).collect();
        if cell.starts_with("none") {
            continue;
        }

        let printed = stdout_of(&explain_text(&messages.join(": ").replace('…', "12ab")));

        assert!(
            printed.contains(&format!("bugs/{name}")),
            "{name}: {printed}"
        );
        count += 1;
    }
    assert!(count > 30, "only {count} rows");
}

#[test]
fn a_configuration_late_in_a_long_file_is_not_skipped_silently() {
    let output = explain_text(&("# filler\n".repeat(130_000) + CLUSTER));

    assert!(stderr_of(&output).contains("only the first 1 MiB"));
}

#[test]
fn a_repair_with_etcdctl_defines_it_as_the_guide_does() {
    let guide = fs::read_to_string("docs/guides/recovery.md").expect("the guide");

    let text = stdout_of(&joinder(&["explain", "etcd-no-space"]));

    let (_, row) = text.split_once("\netcdctl ").expect("the row");
    let definition: Vec<&str> = row.lines().skip(1).take(3).map(str::trim).collect();
    assert!(definition[2].starts_with("etcdctl()"), "{text}");
    assert!(guide.contains(&definition.join("\n")), "{text}");
    assert!(!stdout_of(&explain_text("[ERROR NumCPU]")).contains("etcdctl"));
}

#[test]
fn a_broken_configuration_fails_whatever_its_file_is_called() {
    let broken_join = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\ndiscovery: [\n";

    for text in [
        &format!("{CLUSTER}{ENDPOINT}---\n{broken_join}"),
        "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\nnodes: 3\n",
    ] {
        assert_exit_code(&explain_text(text), 100);
    }
}

#[test]
fn a_file_that_was_not_read_is_not_said_to_be_fine() {
    let config = [CLUSTER, ENDPOINT].concat();

    for log in [b"".as_slice(), b"join.log\0\0\0root\0"] {
        let with_config = explain(&[("c.yaml", config.as_bytes()), ("log", log)], &[]);
        let alone = explain(&[("log", log)], &[]);

        assert_exit_code(&with_config, 102);
        assert!(stdout_of(&alone).contains("no text to read"));
    }
}

#[test]
fn a_log_with_a_hole_is_read() {
    assert_exit_code(&explain_text("booting\0\0\0\n[ERROR NumCPU]: too few\n"), 0);
}

#[test]
fn an_unusable_saved_file_gets_a_remedy() {
    for (text, remedy) in [
        ("{\"joinderNodeSnapshot\": {\"no", "save or copy it again"),
        (
            "$ cat a\n{\"joinderNodeSnapshot\": {}}",
            "a file of its own",
        ),
    ] {
        assert!(stderr_of(&explain_text(text)).contains(remedy), "{text}");
    }
}

#[test]
fn a_run_that_has_failed_without_kubeadm_is_said_to_have_failed() {
    let folder = TempDir::new().expect("a folder");
    let record = "tests/data/runs/breaks-leader.jsonl.gz";
    fs::copy(record, folder.path().join("events.jsonl.gz")).expect("copied");

    let output = joinder(&["explain", path_arg(folder.path())]);

    assert_exit_code(&output, 102);
    assert!(stdout_of(&output).starts_with("FAIL     "));
    assert!(stdout_of(&output).contains("the run has failed at"));
}

#[test]
fn a_task_that_has_failed_with_a_known_bug_is_not_denied() {
    let folder = TempDir::new().expect("a folder");
    let record = "tests/data/runs/bug-known.jsonl.gz";
    fs::copy(record, folder.path().join("events.jsonl.gz")).expect("copied");

    let output = joinder(&["explain", path_arg(folder.path())]);

    let answer = stdout_of(&output);
    assert!(!answer.contains("no task has failed"), "{answer}");
    assert!(answer.contains("`joinder report DIR`"), "{answer}");
    assert_eq!(stderr_of(&output), "");
}

#[test]
fn no_labelled_input_gets_a_destructive_command_or_a_long_answer() {
    for entry in fs::read_dir("tests/data/explain").expect("the inputs") {
        let path = entry.expect("a file").path();
        // These facts prove a failed join.
        let may_get_clean_up = [
            "facts-59-minutes-old.json",
            "facts-cannot-reach-cp2.json",
            "facts-cp3-unfinished.json",
            "facts-cp3-without-endpoint.json",
            "facts-old-files-with-learner.json",
            "newer-list-shows-voter.json",
            "older-data-is-emptied.json",
            "other-host-succeeded.json",
            "ready-worker-is-reset.json",
            "silent-voter-is-removed.json",
            "week-old-failed-worker.json",
        ];
        if path.is_dir() || may_get_clean_up.iter().any(|name| path.ends_with(name)) {
            continue;
        }

        let text = stdout_of(&explain(
            &[("join.log", &fs::read(&path).expect("read"))],
            &[],
        ));

        for command in [
            "kubeadm reset",
            "member remove",
            "delete node",
            "rm -",
            " mv ",
            " docs/",
        ] {
            assert!(!text.contains(command), "{path:?}: {text}");
        }
        let rows: usize = text
            .lines()
            .map(|line| line.chars().count().div_ceil(80))
            .sum();
        let is_from_node = text.contains("\nnode ");
        assert!(
            rows <= 15 || is_from_node || !text.starts_with("cause"),
            "{text}"
        );
    }
}

#[test]
fn an_argument_can_be_a_message_or_a_cause() {
    for (argument, exit_code, expected) in [
        (
            "[ERROR Swap]: running with swap on",
            0,
            "cause     Swap is on",
        ),
        ("orphan-learner", 0, "id=LEARNER"),
        ("clean-up", 0, "endpoint health"),
        ("recovery", 0, "## Begin again with one member"),
        ("my join.log", 4, "cannot read"),
        ("learner", 4, "orphan-learner"),
    ] {
        let output = joinder(&["explain", argument]);

        assert_exit_code(&output, exit_code);
        assert!(
            (stdout_of(&output) + &stderr_of(&output)).contains(expected),
            "{argument}"
        );
    }
}

#[test]
fn a_line_in_a_log_is_no_cause_of_a_run_that_has_failed_in_another_way() {
    let folder = TempDir::new().expect("a folder");
    let node = folder.path().join("nodes/cp2");
    let etcd = node.join("pods/kube-system_etcd-cp2_1/etcd");
    fs::create_dir_all(&etcd).expect("created");
    fs::copy(
        "tests/data/runs/breaks-leader.jsonl.gz",
        folder.path().join("events.jsonl.gz"),
    )
    .expect("copied");
    fs::write(node.join("kubelet.log"), "").expect("written");
    fs::write(
        etcd.join("0.log"),
        "data-dir used by this member must be removed",
    )
    .expect("written");

    let of_run = stdout_of(&joinder(&["explain", path_arg(folder.path())]));
    let of_logs = stdout_of(&joinder(&["explain", path_arg(&node)]));

    assert!(!of_run.contains("old-etcd-data"), "{of_run}");
    assert!(of_run.contains("leader"), "{of_run}");
    assert!(of_logs.contains("old-etcd-data"), "{of_logs}");
}

/// Otherwise the success of one node would end the failure of the other.
#[test]
fn nodes_are_told_apart_by_any_prefix_or_prompt() {
    const JOINED: &str = "This node has joined the cluster:";
    let prefixes = [
        "NODE> ",
        "[NODE]: ",
        "NODE : ",
        "12:00:01 NODE: ",
        "(NODE) ",
        "NODE\t",
        "[NODE stdout] ",
        "NODE >> ",
        "[root@NODE] ",
        "<NODE> ",
    ]
    .map(|prefix| format!("{prefix}[preflight] Running pre-flight checks\n{prefix}TEXT\n"));
    let prompts = [
        "NODE:~ # ",
        "me@NODE ~ % sudo ",
        "(venv) me@NODE:~$ sudo ",
        "[NODE ~]$ ",
        "$ ssh root@NODE ",
    ]
    .map(|prompt| format!("{prompt}kubeadm join\n[preflight] Running pre-flight checks\nTEXT\n"));

    for form in prefixes.iter().chain(&prompts) {
        let text = [("cp2", NOT_STARTED.trim_end()), ("cp3", JOINED)]
            .map(|(node, text)| form.replace("NODE", node).replace("TEXT", text))
            .concat();

        let printed = stdout_of(&explain_text(&text));

        assert!(printed.contains("undecided"), "{text}{printed}");
    }
}

#[test]
fn five_candidates_are_listed_and_the_others_are_kept() {
    let files = [("join.log", NOT_STARTED.as_bytes())];
    let json = json_of(&explain(&files, &["-o", "json"]));
    let candidates = json["diagnoses"][0]["candidates"]
        .as_array()
        .expect("a list");
    let count_listed = |flags: &[&str]| {
        let printed = stdout_of(&explain(&files, flags));
        let text = printed.split_whitespace().collect::<Vec<_>>().join(" ");
        let titles = candidates
            .iter()
            .filter_map(|candidate| candidate["title"].as_str());
        titles.filter(|title| text.contains(title)).count()
    };

    assert!(candidates.len() > 5);
    assert_eq!(count_listed(&[]), 5);
    assert_eq!(count_listed(&["-v"]), candidates.len());
}

#[test]
fn a_line_number_is_not_the_name_of_a_node() {
    let lines = [
        "root@cp-b:~# kubeadm join api.example.test:6443 --control-plane",
        "[preflight] Running pre-flight checks",
        "[check-etcd] Checking that the etcd cluster is healthy",
        NOT_STARTED.trim_end(),
    ];

    // cat -n, grep -n, and what editors and pagers show
    for prefix in ["     N\t", "N:", "N: ", "  N | ", "  N │ "] {
        let numbered: Vec<String> = (1..)
            .zip(lines)
            .map(|(number, line)| prefix.replace('N', &number.to_string()) + line)
            .collect();

        for line_end in ["\n", "\r"] {
            let expected = stdout_of(&explain_text(&lines.join(line_end)));

            let output = explain_text(&numbered.join(line_end));

            assert!(expected.contains("on cp-b"), "{expected}");
            assert_eq!(stdout_of(&output), expected, "{prefix} {line_end:?}");
        }
    }
}
