//! `repro.yaml`, and what else a failed run tells its user.

use std::fs;
use std::process::Output;

use serde_json::json;

use crate::assertions::assert_contains;
use crate::mock_engine::Machine;
use crate::support::{assert_exit_code, json_of, stderr_of, stdout_of};

const WORKFLOW: &str = r#"version: 2
vars: {word: unset}
env: {GREETING: "{{ .vars.word }}", DEPLOY_TOKEN: Zq16ciJobTok9}
matrix: {code: [0, 7]}
tasks:
- import: steps.yaml
- import: steps.yaml
"#;
const STEPS: &str = r#"version: 2
tasks:
- name: e2e
  cmd: sh
  args:
  - -c
  - |
    echo starting; test -d "{{ .env.ARTIFACTS }}" || exit 1
    test "$GREETING" = hello || exit 2
    exit {{ .vars.code }}
"#;

fn machine() -> Machine {
    Machine::new(json!({"OSType": "linux", "Architecture": std::env::consts::ARCH}))
}

fn joinder_on(machine: &Machine, command_line: &str) -> Output {
    let args: Vec<&str> = command_line.split_whitespace().collect();
    let mut command = machine.command(&args, &[("PATH", "/usr/bin:/bin")]);
    command.output().expect("joinder starts")
}

fn failed_run() -> (Machine, String) {
    let mine = machine();
    fs::write(mine.home.path().join("a.yaml"), WORKFLOW).expect("written");
    fs::write(mine.home.path().join("steps.yaml"), STEPS).expect("written");

    let output = joinder_on(
        &mine,
        "run a.yaml --var word=hello --patience 2 --artifacts out",
    );
    assert_exit_code(&output, 100);

    let summary = stderr_of(&output);
    let mut lines = summary.lines();
    let path = lines.find_map(|line| line.strip_prefix("repro "));
    (mine, path.expect("a line").trim().to_owned())
}

#[test]
fn it_fails_in_the_same_way_in_an_empty_directory() {
    let (mine, path) = failed_run();
    let repro = fs::read_to_string(mine.home.path().join(path)).unwrap();
    let theirs = machine();
    fs::write(theirs.home.path().join("repro.yaml"), &repro).unwrap();

    let output = joinder_on(&theirs, "run repro.yaml -o json");

    assert_exit_code(&output, 100);
    assert_eq!(
        json_of(&output)["cases"][0]["account"]["headline"],
        "exit code 7"
    );
    insta::assert_snapshot!("repro", repro);
    assert_contains(&stdout_of(&joinder_on(&mine, "report out --issue")), &repro);
}

#[test]
fn only_a_failed_case_has_one() {
    let (mine, _) = failed_run();

    let files = crate::files::files_below(&mine.home.path().join("out"));

    assert_eq!(
        files
            .iter()
            .filter(|file| file.ends_with("repro.yaml"))
            .count(),
        1
    );
}

#[test]
fn its_edits_outlast_a_new_report_and_a_search_for_workflows_skips_it() {
    let (mine, path) = failed_run();
    let path = mine.home.path().join(path);
    let edited = fs::read_to_string(&path).unwrap() + "# mine\n";
    fs::write(&path, &edited).unwrap();

    assert_exit_code(&joinder_on(&mine, "report out"), 0);
    fs::remove_file(mine.home.path().join("steps.yaml")).unwrap();
    fs::write(
        mine.home.path().join("a.yaml"),
        "{version: 2, tasks: [{name: a, cmd: 'true'}]}",
    )
    .unwrap();

    assert_eq!(fs::read_to_string(&path).unwrap(), edited);
    assert_eq!(
        stdout_of(&joinder_on(&mine, "run . --list"))
            .lines()
            .count(),
        1
    );
}

#[test]
fn two_values_of_a_variable_and_a_pause_without_a_terminal_are_refused() {
    let (mine, _) = failed_run();

    for (command_line, advice) in [
        (
            "run a.yaml --var word=a --var word=b",
            "`matrix: {word: [A, B]}`",
        ),
        (
            "lint a.yaml --var word=a --var word=b",
            "`matrix: {word: [A, B]}`",
        ),
        (
            "explore a.yaml --var word=a --var word=b",
            "`matrix: {word: [A, B]}`",
        ),
        ("run a.yaml --pause-on-failure", "needs a terminal"),
    ] {
        let output = joinder_on(&mine, command_line);

        assert_exit_code(&output, 2);
        assert_contains(&stderr_of(&output), advice);
    }
}

const PRIVATE_WORKFLOW: &str = r#"version: 2
vars: {url: "{{ .env.HOOK }}/send", channel: builds}
env: {OWN: "{{ .env.SHORT }}", PATH: "{{ .env.PATH }}:/opt/tools", PLAIN: plain, API: 192.0.2.41}
cluster:
  image: mine
  kubeadm: |
    kind: ClusterConfiguration
    apiServer: {certSANs: [api.payments.corp.example, 192.0.2.41, vault-7, localhost]}
tasks:
- name: notify
  timeout: "{{ .env.SHORT }}0s"
  cmd: sh
  args:
  - -c
  - echo "$0 $1 $2 $3 $OWN" >seen; echo "no answer from $0 at 192.0.2.41"; exit 1
  - "{{ .vars.url }}#{{ .vars.channel }}"
  - '{{ if .env.HOOK }}{{ index .env "SHORT" | printf "%s-%s" .env.PLAIN }}{{ end }}'
  - "{{ .env.API_TOKEN }}"
  - "{{ .env.OWN }}"
  - "{{ .cluster.cp1.address }}"
- {name: never reached, create: {}}
"#;

fn run_with_env(machine: &Machine, file: &str, env: &[(&str, &str)]) -> Output {
    let env = [env, &[("PATH", "/usr/bin:/bin")]].concat();
    let mut command = machine.command(&["run", file, "--artifacts", "out"], &env);
    command.output().expect("joinder starts")
}

#[test]
fn it_keeps_templates_of_the_environment_and_has_no_foreign_host() {
    let mine = machine();
    mine.write("a.yaml", PRIVATE_WORKFLOW);
    // It is longer than a line of the summary.
    let hook = format!("https://hooks.example/{}", "madeUp9x7Kq2/".repeat(12));
    let env = [
        ("HOOK", hook.as_str()),
        ("SHORT", "7"),
        ("API_TOKEN", "Zq16ciJobTok9"),
        ("UNUSED", "notify"),
    ];
    assert_exit_code(&run_with_env(&mine, "a.yaml", &env), 100);

    let repro = fs::read_to_string(mine.home.path().join("out/repro.yaml")).unwrap();
    let issue = stdout_of(&joinder_on(&mine, "report out --issue"));

    assert_contains(&issue, &repro);
    for private in ["madeUp", "Zq16", "/usr/bin", "payments", "192.0.2", "vault"] {
        assert!(!issue.contains(private), "{private} is in {issue}");
    }
    assert_contains(
        &repro,
        "# It needs these environment variables: API_TOKEN, HOOK, PATH, SHORT\n",
    );
    assert!(!repro.contains("redacted"), "{repro}");
    assert_contains(&repro, "timeout: \"{{ .env.SHORT }}0s\"");
    assert_contains(&repro, ".test, {{ .cluster.subnet.ipv4Prefix }}.");

    let theirs = machine();
    theirs.write("repro.yaml", &repro);
    assert_exit_code(&run_with_env(&theirs, "repro.yaml", &[]), 3);
    let env = [("HOOK", "hook"), ("SHORT", "8"), ("API_TOKEN", "token")];
    assert_exit_code(&run_with_env(&theirs, "repro.yaml", &env), 100);
    assert_eq!(
        fs::read_to_string(theirs.home.path().join("seen")).unwrap(),
        "hook/send#builds plain-8 token 8 8\n"
    );
}

#[test]
fn characters_that_yaml_only_takes_escaped_survive() {
    let mine = machine();
    mine.write(
        "a.yaml",
        r#"{version: 2, tasks: [{name: a, cmd: sh, args: [-c, 'printf %s "$0" >seen; exit 1', "a\u007f\ufffe\u0085b"]}]}"#,
    );
    assert_exit_code(&run_with_env(&mine, "a.yaml", &[]), 100);
    let theirs = machine();
    theirs.write(
        "repro.yaml",
        &fs::read_to_string(mine.home.path().join("out/repro.yaml")).unwrap(),
    );

    assert_exit_code(&run_with_env(&theirs, "repro.yaml", &[]), 100);

    let seen = fs::read_to_string(theirs.home.path().join("seen")).unwrap();
    assert_eq!(seen, "a\u{7f}\u{fffe}\u{85}b");
}
