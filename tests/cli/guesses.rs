//! What users of kind, kubectl and kubeadm try first either works, or gets an error that says what does.

use std::process::Output;

use crate::assertions::assert_contains;
use crate::support::{assert_exit_code, command, joinder, json_of, path_arg, stderr_of, stdout_of};

/// Runs a command line in a directory that has only `w.yaml`.
fn run_with_workflow(line: &str, workflow: &str) -> Output {
    let dir = tempfile::tempdir().expect("a directory");
    std::fs::write(dir.path().join("w.yaml"), workflow).expect("written");
    let args: Vec<&str> = line.split(' ').collect();
    command(&args)
        .current_dir(&dir)
        .output()
        .expect("joinder starts")
}

fn printed_by(line: &str) -> String {
    let output = run_with_workflow(line, "");
    assert_exit_code(&output, 0);
    stdout_of(&output)
}

fn join_with(keys: &str) -> String {
    format!(
        "version: 2\ncluster: {{controlPlanes: 2}}\ntasks:\n- {{name: init, init: {{}}}}\n- {{name: join, join: {{}}, {keys}}}\n"
    )
}

#[test]
fn guessed_command_lines_work() {
    for (line, expected) in [
        ("run faults/ --list", "\nfaults/etcd-killed\n"),
        ("run join/fi* --list", "join/first\njoin/five-parallel\n"),
        ("get workflows etcd/ -o table", "TIME"),
        ("get workflows join/par* -o json", r#""measured": true"#),
        (
            "explore join --kubernetes v1.35.4 --dry-run",
            "Kubernetes v1.35.4",
        ),
        (
            "qualify --kubernetes=v1.37.3 --against v1.36.3 --list",
            "lifecycle/upgrade",
        ),
        (
            "create cluster --control-plane-nodes 3 --order staged --dry-run",
            "staged",
        ),
        ("explore join --deep --dry-run", "explore/parallel-join"),
        ("explore join --against v1.35.4 --dry-run", "with v1.35.4"),
        (
            "explore join --on kubernetes --parts 2 --pod-image joinder --dry-run -o yaml",
            "kind: Job",
        ),
        ("create cluster --wait 7m -q --dry-run", "within 7m"),
        ("schema faults.kill", ".tasks.faults.do.kill\n\nKills"),
        ("schema join.order", "serial, parallel, staged"),
        ("schema selectors", "secondaries"),
        ("schema selector", "load-balancer"),
        ("schema partition.from", "followers"),
        ("schema faults.until", "step-end, run-end, or a time"),
        ("--help", "kinder"),
    ] {
        assert_contains(&printed_by(line), expected);
    }
    assert!(!printed_by("schema cluster.workers").contains("Values"));
    assert!(!printed_by("create cluster --wait 0s --dry-run").contains("Ready"));
}

#[test]
fn a_wrong_guess_gets_the_right_command() {
    for (line, code, advice) in [
        ("run join", 3, "did you mean join/,"),
        ("run joim/", 3, "did you mean join/,"),
        ("run bugs/reset", 3, "did you mean bugs/reset*,"),
        ("run join/first --retries 2", 2, "--repeat N"),
        ("run join/first --fail-fast", 2, "--until-fail"),
        ("run --junit out.xml join/first", 2, "junit_runner.xml"),
        ("run join/first --timeout=5m", 2, "--patience"),
        ("explore join --budget 1d", 2, "as in 24h"),
        (
            "explore join v1.37 --image node:v1.35.0 --dry-run",
            2,
            "VERSION would change nothing",
        ),
        (
            "run join/first --kubeadm . --dry-run",
            4,
            "make WHAT=cmd/kubeadm",
        ),
        ("report w.yaml", 4, "name that directory, or put"),
        ("explain faults.kill", 4, "`joinder schema faults.kill`"),
        ("schema faults.partion", 2, "did you mean \"partition\"?"),
    ] {
        let output = run_with_workflow(line, "");

        assert_exit_code(&output, code);
        assert_contains(&stderr_of(&output), advice);
    }
}

#[test]
fn an_unknown_flag_of_run_is_not_suggested_as_a_command() {
    let error = stderr_of(&run_with_workflow("run join/first --partition 1/2", ""));

    assert_contains(&error, "'--part'");
    assert!(!error.contains("-- --partition"), "{error}");
}

#[test]
fn the_help_and_the_usual_guesses_lead_to_a_first_workflow() {
    let command = "joinder get workflow join/tutorial > my.yaml";
    assert_contains(&printed_by("--help"), command);
    for guess in ["init", "new test.yaml"] {
        let output = run_with_workflow(guess, "");

        assert_exit_code(&output, 2);
        assert_contains(&stderr_of(&output), command);
        assert!(!stderr_of(&output).contains("lint"), "{guess}");
    }

    let workflow = printed_by("get workflow join/tutorial");
    let output = run_with_workflow("run w.yaml --dry-run", &workflow);
    assert_exit_code(&output, 0);
    assert_contains(&stdout_of(&output), "fault crash: kill etcd");
}

#[test]
fn a_report_of_a_comparison_or_a_search_points_to_its_page() {
    for page in ["qualify.md", "explore.html"] {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::write(dir.path().join(page), "").expect("written");

        let output = command(&["report", "."])
            .current_dir(&dir)
            .output()
            .expect("joinder starts");

        assert_exit_code(&output, 4);
        assert_contains(&stderr_of(&output), &format!("read ./{page}"));
    }
}

#[test]
fn the_short_help_has_only_common_flags() {
    for name in ["run", "explore", "qualify", "create cluster"] {
        let short = printed_by(&format!("{name} -h"));

        assert_contains(&short, "--kubeadm");
        assert!(!short.contains("--ip-family"), "{short}");
        assert_contains(&printed_by(&format!("{name} --help")), "--ip-family");
    }
}

#[test]
fn a_quiet_run_prints_only_its_result_and_colors_can_be_forced() {
    let workflow = "version: 1\ntasks: [{name: a, cmd: 'true'}]\n";

    let printed = stderr_of(&run_with_workflow("run w.yaml -q --color always", workflow));

    assert_contains(&printed, "\x1b[32mresult ");
    assert!(!printed.contains('▶'), "{printed}");
}

#[test]
fn no_case_is_named_after_a_version_that_it_does_not_run() {
    for cluster in [
        "kubernetes: 'v1.{{ .vars.minor }}'",
        "image: 'node:{{ .vars.tag }}'",
    ] {
        let head = "version: 2\nmatrix: {minor: [35, 36]}\nvars: {tag: 'v1.{{ .vars.minor }}'}\ntasks: [{name: init, init: {}}]";
        let workflow = format!("{head}\ncluster: {{{cluster}}}\n");

        let output = run_with_workflow("run w.yaml --kubernetes v1.37 --list", &workflow);

        assert_exit_code(&output, 3);
        assert_contains(&stderr_of(&output), "--var minor=VALUE");
    }
}

#[test]
fn a_fault_needs_no_id_and_no_count_and_its_trigger_takes_nodes() {
    let workflow = join_with(
        "faults: [{on: {call: MemberAdd, nodes: cp2}, do: {dropAnswer: {}}}, {on: {call: MemberPromote}, do: {dropAnswer: {}}}]",
    );

    let output = run_with_workflow("run w.yaml --dry-run -o json", &workflow);

    assert_exit_code(&output, 0);
    let faults = &json_of(&output)[0]["tasks"][1]["faults"];
    assert_eq!(faults[0]["id"], "dropAnswer");
    assert_eq!(faults[1]["id"], "dropAnswer-2");
    assert_contains(&faults[0]["summary"].to_string(), "on cp2");
}

#[test]
fn a_fault_next_to_a_step_is_told_to_be_a_list() {
    let output = run_with_workflow("lint w.yaml", &join_with("fault: {do: {crashAll: {}}}"));

    assert_contains(&stderr_of(&output), "`faults`");
}

#[test]
fn a_trigger_for_a_missing_node_is_not_blamed_on_workers() {
    let faults = "faults: [{on: {call: MemberPromote, node: cp3}, do: {dropAnswer: {}}}]";

    let printed = stderr_of(&run_with_workflow("lint w.yaml", &join_with(faults)));

    assert_contains(&printed, "`cp3` selects no node");
    assert!(!printed.contains("workers have"), "{printed}");
}

#[test]
fn lint_warns_of_a_phase_that_never_comes() {
    for (phase, warns) in [
        ("etcd-join", false),
        ("control-plane-prepare/certs", false),
        ("banana", true),
        ("cleanup-node", true),
    ] {
        let faults = "faults: [{on: {phase: PHASE}, do: {kill: {what: etcd, nodes: cp1}}}]"
            .replace("PHASE", phase);

        let output = run_with_workflow("lint w.yaml", &join_with(&faults));

        assert_exit_code(&output, 0);
        assert_eq!(
            stderr_of(&output).contains("never be triggered"),
            warns,
            "{phase}"
        );
    }
}

#[test]
fn a_wrong_guess_gets_the_line_to_write() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("guess.yaml");
    for (keys, code, expected) in [
        ("wait: 30s", 3, "`wait: {time: 30s}`"),
        ("expect: {lostWrites: 0}", 3, "`lostWrites: {max: 0}`"),
        ("expect: {nodes: {ready: all}}", 3, "`ready: 3`"),
        (
            "join: {kubeadm: {kind: JoinConfiguration}}",
            3,
            "`kubeadm: |`",
        ),
        ("drain: cp2", 3, "only: [drain]"),
        ("reset: {nodes: cp2, only: []}", 3, "an empty list"),
        ("member: {moveLeader: {to: all}}", 3, "select one node"),
        ("join: {nodes: cp1}", 3, "`reset` it first"),
        (
            "fault: {do: {kill: {what: etcd, nodes: cp1, to: cp2}}}",
            3,
            "valid keys",
        ),
        (
            "fault: {do: {kill: {what: node, nodes: load-balancer}}}",
            3,
            "`pause`",
        ),
        (
            "fault: {do: {slowNetwork: {from: cp1, to: cp2, loss: 5}}}",
            3,
            "0.5%",
        ),
        (
            "fault: {do: {partition: {from: cp1, to: load-balancer}}}",
            0,
            "guess.yaml",
        ),
        (
            "scale: {controlPlanes: 2}, faults: [{on: {after: 1s}, do: {kill: {what: etcd, nodes: cp3}}}]",
            0,
            "guess.yaml",
        ),
    ] {
        let workflow = format!(
            "version: 2\ncluster: {{controlPlanes: 3}}\ntasks:\n- {{name: a, init: {{}}}}\n- {{name: b, {keys}}}\n"
        );
        std::fs::write(&path, workflow).unwrap();

        let output = joinder(&["lint", path_arg(&path)]);

        assert_exit_code(&output, code);
        assert_contains(&(stdout_of(&output) + &stderr_of(&output)), expected);
    }
}

#[test]
fn flags_skip_cases_and_choose_etcd() {
    let output = joinder(&[
        "run",
        "join/serial",
        "join/parallel",
        "--skip=parallel",
        "--etcd-version=3.7.4",
        "--dry-run",
    ]);

    let plan = stdout_of(&output);
    assert_contains(&plan, "etcd 3.7.4");
    assert!(!plan.contains("join/parallel"), "{plan}");
    assert_exit_code(
        &joinder(&["run", "join/serial", "--skip=typo", "--list"]),
        2,
    );
}

#[test]
fn a_failed_run_prints_only_its_results_as_json() {
    let directory = tempfile::tempdir().unwrap();
    let (path, artifacts) = (
        directory.path().join("a.yaml"),
        directory.path().join("out"),
    );
    std::fs::write(&path, "version: 1\ntasks:\n- {name: a, cmd: 'false'}\n").unwrap();

    let output = joinder(&[
        "run",
        path_arg(&path),
        "-o=json",
        "--artifacts",
        path_arg(&artifacts),
    ]);

    assert_exit_code(&output, 100);
    let case = &json_of(&output)["cases"][0];
    assert_eq!(case["result"], "failed");
    assert_eq!(case["tasks"][0]["outcome"]["is"], "failed");
}

#[test]
fn the_list_of_examples_fits_a_terminal_and_begins_with_ten_for_newcomers() {
    let output = joinder(&["get", "workflows", "-o=table"]);
    let table = stdout_of(&output);

    for line in table.lines().chain(stderr_of(&output).lines()) {
        assert!(line.chars().count() <= 100, "{line}");
    }
    let (featured, others) = table.split_once("\n\n").unwrap();
    let rows: Vec<&str> = featured
        .lines()
        .skip(1)
        .filter(|line| !line.starts_with(' '))
        .collect();
    assert_eq!(rows.len(), 10, "{featured}");
    assert!(
        rows[0].starts_with("join/first ") && rows[9].starts_with("lifecycle/restore "),
        "{featured}"
    );
    assert!(
        !featured.contains("(needs:") && others.contains("(needs: release"),
        "{table}"
    );
}
