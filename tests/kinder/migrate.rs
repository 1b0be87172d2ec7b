//! `joinder migrate`: kinder's files in joinder's language.

use super::support::Rig;

/// Migrates a file, lints the result, and returns it.
fn migrated(rig: &Rig, file: &str) -> String {
    let ran = rig.joinder(&["migrate", file]).assert_exit_code(0);
    rig.write("new.yaml", &ran.stdout);
    let lint = rig.joinder(&["lint", "new.yaml"]);
    assert_eq!(lint.code, Some(0), "{}\n{}", lint.stderr, ran.stdout);
    ran.stdout
}

#[test]
fn the_regular_workflow_becomes_steps_with_its_comments() {
    let rig = Rig::with_fixtures();
    insta::assert_snapshot!("migrated_regular", migrated(&rig, "regular-1.36.yaml"));
}

#[test]
fn what_no_step_can_do_keeps_all_commands_and_gives_the_reason() {
    let rig = Rig::with_fixtures();
    let ran = rig
        .joinder(&["migrate", "skew-1.36-on-latest.yaml"])
        .assert_exit_code(0);
    assert!(
        ran.stderr.contains("has --ignore-preflight-errors"),
        "{}",
        ran.stderr
    );
    insta::assert_snapshot!("migrated_skew", migrated(&rig, "skew-1.36-on-latest.yaml"));
}

#[test]
fn values_that_version_2_reads_differently_keep_their_meaning() {
    let rig = Rig::with_workflow(include_str!("../data/kinder/odd.yaml"));
    let text = migrated(&rig, "w.yaml");
    insta::assert_snapshot!("migrated_odd", text);
    rig.joinder(&["test", "workflow", "w.yaml", "old"]);
    let log = rig.read("old/task-00-all-log.txt");
    assert!(log.contains("1.3 8 true"), "{log}");
}

#[test]
fn a_file_of_version_2_is_left_as_it_is() {
    let rig = Rig::with_workflow("version: 2\ntasks: [{name: init, init: {}}]\n");
    let ran = rig
        .joinder(&["migrate", "w.yaml", "-o", "new.yaml"])
        .assert_exit_code(0);
    assert_eq!(ran.stdout, "");
    assert!(
        ran.stderr.contains("w.yaml is of version 2 already"),
        "{}",
        ran.stderr
    );
    assert!(!rig.names(".").contains(&"new.yaml".to_owned()));
}

#[test]
fn mistakes_are_reported_and_no_file_is_overwritten() {
    let rig = Rig::with_workflow("version: 1\ntasks: [{cmd: echo, nmae: x}]\n");
    let ran = rig.joinder(&["migrate", "w.yaml"]).assert_exit_code(3);
    assert!(
        ran.stderr.contains("did you mean `name`?"),
        "{}",
        ran.stderr
    );
    rig.write(
        "w.yaml",
        "version: 1\nvars: &v {a: x}\nenv: {<<: *v}\ntasks: [{cmd: echo}]\n",
    );
    let ran = rig.joinder(&["migrate", "w.yaml"]).assert_exit_code(3);
    assert!(
        ran.stderr.contains("version 2 has no merge keys") && ran.stderr.contains("w.yaml:3:7"),
        "{}",
        ran.stderr
    );
    rig.write("w.yaml", "version: 1\ntasks: [{cmd: echo}]\n");
    let ran = rig
        .joinder(&["migrate", "w.yaml", "-o", "w.yaml"])
        .assert_exit_code(4);
    assert!(ran.stderr.contains("cannot write w.yaml"), "{}", ran.stderr);
    assert_eq!(rig.read("w.yaml"), "version: 1\ntasks: [{cmd: echo}]\n");
    let ran = rig
        .joinder(&["migrate", "w.yaml", "-o", "-"])
        .assert_exit_code(0);
    assert!(
        ran.stdout.contains("version: 2") && !rig.names(".").contains(&"-".to_owned()),
        "{}",
        ran.stdout
    );
    rig.joinder(&["migrate", "w.yaml", "--output", "new.yaml"])
        .assert_exit_code(0);
    rig.joinder(&["lint", "new.yaml"]).assert_exit_code(0);
}

#[test]
fn aliases_and_flow_style_are_rewritten_with_the_same_meaning() {
    for (text, wants) in [
        (
            "version: 1\ntasks:\n- {name: d, cmd: ls}\n- {name: d, cmd: pwd}\n",
            &["cmd: ls", "cmd: pwd", "d (2)"][..],
        ),
        (
            "version: 1\ntasks:\n- {name: a, cmd: ls}\n...\n",
            &["cmd: ls"],
        ),
        (
            "version: 1\ntasks:\n- {name: a, cmd: ls}\n---\nother: document\n",
            &["cmd: ls"],
        ),
        (
            r#"{"version": 1, "vars": {"a": "x", "b": "y"}, "tasks": [{"name": "m", "cmd": "ls", "args": ["{{ .vars.a }}"]}]}"#,
            &["  a: x\n", "  b: 'y'\n"],
        ),
        (
            "version: 1\nvars: {a: &x yes}\ntasks:\n- name: a\n  cmd: echo\n  args: ['{{ .vars.a }}', *x]\n",
            &["  a: 'true'\n", "'true'"],
        ),
        (
            "version: 1\nvars: &v {a: b}\nenv: *v\ntasks:\n- {name: a, cmd: env}\n",
            &["env:\n  a: b\n"],
        ),
        (
            "version: 1\ntasks:\n- &t\n  cmd: ls\n- *t\n",
            &["step 1", "step 2"],
        ),
        (
            "version: 1\ntasks:\n- ? cmd\n  : ./show\n",
            &["cmd: ./show\n"],
        ),
        (
            "version: 1\nvars:\n  b: |+\n    keep\n\n\ntasks:\n- {name: x, cmd: echo, args: ['{{ .vars.b }}']}\n",
            &[r#"b: "keep\n\n\n""#],
        ),
    ] {
        let rig = Rig::with_workflow(text);
        let new = migrated(&rig, "w.yaml");
        for want in wants {
            assert!(new.contains(want), "{text}\n{new}");
        }
    }
}

#[test]
fn lost_comments_are_noted() {
    let rig = Rig::with_workflow(
        "# top\nversion: 1\nvars: {a: &x b}\ntasks:\n- name: a   # gone\n  cmd: echo\n  args: [*x]\n",
    );
    let ran = rig.joinder(&["migrate", "w.yaml"]).assert_exit_code(0);
    assert!(
        ran.stderr.contains(
            "note: its lines could not stay, so all but the comments at its top are lost: "
        ),
        "{}",
        ran.stderr
    );
    assert!(
        ran.stdout.starts_with("# top\nversion: 2\n") && !ran.stdout.contains("gone"),
        "{}",
        ran.stdout
    );
}

#[test]
fn comments_stay_wherever_they_stand() {
    let rig = Rig::with_workflow(
        "# 1
version: 1 # 2
vars: # 3
  # 4
  a: b # 5
env: # 6
  c: d
tasks: # 7
# 8
- # 9
  # 10
  name: x # 11
  cmd: echo # 12
- # 13
  # 14
  # 15
  import: other.yaml # 16
  # 17
- cmd: ls # 18
# 19
",
    );
    rig.write(
        "other.yaml",
        "# 20\nversion: 1\ntasks: # 21\n- cmd: pwd # 22\n  # 23\n",
    );
    let text = migrated(&rig, "w.yaml");
    let lost: Vec<String> = (1..=23)
        .map(|n| format!("# {n}\n"))
        .filter(|comment| text.matches(comment).count() != 1)
        .collect();
    assert!(lost.is_empty(), "{lost:?}\n{text}");
}

/// Texts that a template, a shell and a program each read differently.
const PLACES: &str = r#"version: 1
vars:
  sub: logs
  focus: 'price is $HOME "x"'
  c: $(touch PWNED; echo hi)
tasks:
- name: args
  cmd: printf
  args: ['%s|', "{{ .env.ARTIFACTS }}{{ .vars.sub }}", "--dir={{ .env.ARTIFACTS }}_x", "--focus={{ .vars.focus }}", "{{ .vars.c }}"]
- name: shell
  cmd: /bin/bash
  args:
  - -c
  - |
    cat <<'EOF'
    {{ .env.ARTIFACTS }}/x
    EOF
    echo '{{ .env.ARTIFACTS }}/single' {{ printf `%s/y` .env.ARTIFACTS }}
    unset ARTIFACTS; echo {{ .env.ARTIFACTS }}
- name: here
  cmd: "{{ .env.ARTIFACTS }}/../bin/tool"
"#;

#[test]
fn the_folder_of_artifacts_is_the_same_wherever_a_process_asks_for_it() {
    let rig = Rig::with_workflow(PLACES);
    rig.add_program("tool", "echo tool");
    rig.test(&[]).assert_exit_code(0);
    let logs = rig
        .names("art")
        .into_iter()
        .filter(|name| name.starts_with("task-"));
    let output = |name: String| {
        rig.read(&format!("art/{name}"))
            .split(&"-".repeat(80))
            .nth(2)
            .expect("a header")
            .trim()
            .to_owned()
    };
    let old: Vec<String> = logs.map(output).collect();
    let art = rig.path("art").display().to_string();
    assert!(
        old[0].starts_with(&format!(
            "{art}logs|--dir={art}_x|--focus=price is $HOME \"x\"|$(touch PWNED"
        )),
        "{old:?}"
    );
    assert_eq!(old[1], format!("{art}/x\n{art}/single {art}/y\n{art}"));
    assert_eq!(old[2], "tool");
    // version 2 writes it out as late, but needs an engine to run: see the engine's tests
    let new = migrated(&rig, "w.yaml");
    for line in PLACES
        .lines()
        .filter(|line| line.contains(".env.ARTIFACTS"))
    {
        assert!(
            new.lines().any(|new| new.trim() == line.trim()),
            "{line}\n{new}"
        );
    }
    assert!(!rig.names(".").contains(&"PWNED".to_owned()));
}

#[test]
fn a_step_that_cannot_do_what_a_command_does_leaves_all_commands() {
    let made = "- {name: c, cmd: kinder, args: [create, cluster, --worker-nodes=1]}\n- {name: i, cmd: kinder, args: [do, kubeadm-init]}\n";
    for (task, why) in [
        (
            "{name: x, cmd: kinder, dir: /etc, args: [cp, hosts, '@w*:/tmp/x']}",
            "cp takes its paths from a folder of its own",
        ),
        (
            "{name: x, cmd: kinder, args: [do, kubeadm-join, --wait=0]}",
            "do kubeadm-join has --wait",
        ),
        ("{name: x, cmd: kinder, args: [exec, '@lb', id]}", "@lb"),
        (
            "{name: x, cmd: kinder, args: [export, logs, '{{ .env.ARTIFACTS }}/sub']}",
            "no environment variable `ARTIFACTS`",
        ),
    ] {
        let rig = Rig::with_workflow(&format!("# mine\nversion: 1\ntasks:\n{made}- {task}\n"));
        let ran = rig.joinder(&["migrate", "w.yaml"]).assert_exit_code(0);
        assert!(
            ran.stderr.contains("kinder's commands stay commands") && ran.stderr.contains(why),
            "{}",
            ran.stderr
        );
        assert!(
            ran.stdout.contains("args: [create, cluster") && ran.stdout.contains("# mine"),
            "{}",
            ran.stdout
        );
    }
}
