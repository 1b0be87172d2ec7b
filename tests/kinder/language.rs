//! What kinder's language means: scalars, keys, templates, imports.

use std::io::{Read, Write};
use std::net::TcpListener;

use crate::assertions::assert_contains;
use crate::support::{ProcessOutput, Rig};

/// The beginning of a task that prints its arguments, one a line. The arguments and a `]` must follow.
const PRINT_ARGS_TASK: &str = "tasks:\n- cmd: printf\n  args: ['%s\\n', ";

/// Runs a workflow with the top-level keys `head` and one task with these arguments, and returns the arguments that the task got.
fn expanded_args(head: &str, args: &str) -> Vec<String> {
    let rig = Rig::with_workflow(&format!("version: 1\n{head}{PRINT_ARGS_TASK}{args}]\n"));
    rig.test_workflow(&[]).assert_exit_code(0);
    rig.task_output("task-00-log.txt")
}

#[test]
fn scalars_in_fields_for_texts_are_rewritten_as_yaml_1_1_has_them() {
    let head = "vars: {a: 1.30, b: 010, c: 0x10, d: 1_000, e: yes, f: null, g: 1e3, h: 0.00001, i: 3, j: \"1.30\", k: !!str 1.30}\n";
    let args = "'{{ .vars.a }} {{ .vars.b }} {{ .vars.c }} {{ .vars.d }} {{ .vars.e }} [{{ .vars.f }}] {{ .vars.g }} {{ .vars.h }} {{ .vars.i }} {{ .vars.j }} {{ .vars.k }}', off, 0o17, ~";

    assert_eq!(
        expanded_args(head, args),
        [
            "1.3 8 16 1000 true [] 1000 1e-05 3 1.30 1.30",
            "false",
            "15",
            ""
        ]
    );
}

#[test]
fn keys_are_found_in_any_case_and_booleans_among_them_are_booleans() {
    assert_eq!(
        expanded_args(
            "VARS: {n: x, \"y\": z}\nSummary: s\n",
            "'{{ .vars.false }}{{ .vars.y }}'"
        ),
        ["xz"]
    );

    let rig =
        Rig::with_workflow("VERSION: 1\nTASKS:\n- {NAME: a, Cmd: 'false', IgnoreERROR: On}\n");

    rig.test_workflow(&[]).assert_exit_code(0);
}

#[test]
fn only_the_first_document_is_read_and_merge_keys_are_understood() {
    let rig = Rig::with_workflow(
        "version: 1\nvars: &v {a: x}\nenv:\n  <<: *v\n  b: why\ntasks:\n- {cmd: printenv, args: [a, b]}\n---\nversion: [nonsense\n",
    );

    rig.test_workflow(&[]).assert_exit_code(0);

    assert_eq!(rig.task_output("task-00-log.txt"), ["x", "why"]);
}

#[test]
fn a_var_may_ask_for_a_later_one_and_for_the_environment() {
    let head = "vars: {a: '{{ .vars.z }}!', z: '{{ .env.B }}'}\nenv: {B: '{{ .env.HOME }}'}\n";
    let home = joinder_system::env::var("HOME").expect("a home");

    assert_eq!(expanded_args(head, "'{{ .vars.a }}'"), [format!("{home}!")]);
}

#[test]
fn names_that_nobody_asks_for_need_not_be_there() {
    assert_eq!(
        expanded_args(
            "vars: {a: ''}\n",
            "'{{ if .vars.a }}{{ .vars.none }}{{ end }}x', '{{ index .vars \"none\" }}y'"
        ),
        ["x", "y"]
    );
}

#[test]
fn what_is_no_template_stays_as_it_is() {
    let text = "version: 1\nsummary: '{{ .s }}'\ntasks:\n- name: '{{ .n }}'\n  description: '{{ .d }} {{'\n  cmd: echo\n  args: ['${x} }}}} {% # %}', \"'{print $2}'\"]\n";
    let rig = Rig::with_workflow(text);

    rig.test_workflow(&[]).assert_exit_code(0);

    let log = rig.read("art/task-00-{{ .n }}-log.txt");
    assert_contains(&log, "\ntask-00-{{ .n }}\n{{ .d }} {{\n");
    assert_eq!(
        rig.task_output("task-00-{{ .n }}-log.txt"),
        ["${x} }}}} {% # %} '{print $2}'"]
    );
}

#[test]
fn the_folder_of_artifacts_is_known_in_commands_and_in_vars_only_from_outside() {
    let text = "version: 1\nvars: {a: '{{ .env.ARTIFACTS }}'}\ntasks: [{cmd: echo, args: ['{{ .vars.a }}', '{{ .env.ARTIFACTS }}']}]\n";
    let rig = Rig::with_workflow(text);

    let refused = rig.test_workflow(&[]).assert_exit_code(1);
    refused.assert_stderr_contains("no environment variable `ARTIFACTS`");

    rig.test_workflow_with_env("ARTIFACTS", "/outside")
        .assert_exit_code(0);
    assert_eq!(
        rig.task_output("task-00-log.txt"),
        [format!("/outside {}", rig.path("art").display())]
    );
}

/// Answers one request with a version, closes the port, and returns the request's first line.
fn serve_one_label(listener: TcpListener) -> String {
    let (mut stream, _) = listener.accept().expect("a request");
    let mut buffer = [0; 4096];
    let length = stream.read(&mut buffer).expect("read");
    stream
        .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 8\r\n\r\nv1.36.7\n")
        .expect("answered");
    drop(listener);

    let request = String::from_utf8_lossy(&buffer[..length]);
    request.lines().next().unwrap_or_default().to_owned()
}

#[test]
fn labels_are_looked_up_in_a_folder_or_at_a_mirror_and_once() {
    let args = "'{{ resolve `ci/latest-1.36` }}', '{{ \"release/stable\" | resolve }}', '{{ resolve \"v1.2.3\" }}'";
    assert_eq!(
        expanded_args("", args),
        ["v1.36.9-rc.0+abc", "v1.37.2", "v1.2.3"]
    );

    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let base = format!("http://{}/k8s", listener.local_addr().expect("an address"));

    // A second request for the same label would find the port closed.
    let server = std::thread::spawn(move || serve_one_label(listener));
    let rig = Rig::with_workflow(&format!(
        "version: 1\nvars: {{a: '{{{{ resolve `ci/x` }}}}', b: '{{{{ resolve `ci/x` }}}}'}}\n{PRINT_ARGS_TASK}'{{{{ .vars.a }}}}{{{{ .vars.b }}}}']\n"
    ));

    rig.test_workflow_with_env("JOINDER_RELEASES", &base)
        .assert_exit_code(0);

    assert_eq!(server.join().expect("served"), "GET /k8s/ci/x.txt HTTP/1.1");
    assert_eq!(rig.task_output("task-00-log.txt"), ["v1.36.7v1.36.7"]);
}

#[test]
fn a_label_that_cannot_be_looked_up_fails_with_a_remedy() {
    let rig = Rig::with_workflow(
        "version: 1\nvars: {a: '{{ resolve `ci/none` }}'}\ntasks: [{cmd: echo}]\n",
    );
    let refused = rig.test_workflow(&[]).assert_exit_code(1);
    refused.assert_stderr_contains("labels/ci/none.txt");
    refused.assert_stderr_contains("w.yaml:2:11");

    let mut lint = rig.command(&["lint", "w.yaml"]);
    let unreachable =
        ProcessOutput::of(lint.env("JOINDER_RELEASES", "http://no-such-host.invalid"));
    unreachable.assert_stderr_contains("failed to lookup address information");
    unreachable.assert_stderr_contains("JOINDER_RELEASES can name a mirror's URL or a directory");
}

#[test]
fn who_imports_wins_and_a_parent_without_vars_takes_those_of_the_import() {
    let rig = Rig::new();
    let imported = "version: 1\nvars: {a: import, b: import}\nenv: {C: import}\ntasks:\n- {name: one, cmd: echo, args: ['{{ .vars.a }} {{ .vars.b }} {{ .env.C }}']}\n";
    rig.write("parts/tasks.yaml", imported);
    rig.write(
        "w.yaml",
        "version: 1\ntasks:\n- import: parts/tasks.yaml\n- import: ./parts/tasks.yaml\n",
    );

    rig.test_workflow(&[]).assert_exit_code(0);
    assert_eq!(
        rig.task_output("task-01-one-log.txt"),
        ["import import import"]
    );

    rig.write(
        "w.yaml",
        "version: 1\nvars: {a: parent}\nenv: {C: parent}\ntasks:\n- {name: own, cmd: echo}\n- {name: x, import: parts/tasks.yaml}\n",
    );
    rig.test_workflow(&[]).assert_exit_code(0);
    assert_eq!(
        rig.task_output("task-01-one-log.txt"),
        ["parent import parent"]
    );
}

#[test]
fn maps_that_are_null_take_those_of_an_import() {
    let rig = Rig::with_workflow("version: 1\nvars:\nenv: ~\ntasks:\n- import: parts/tasks.yaml\n");
    rig.write(
        "parts/tasks.yaml",
        "version: 1\nvars: {a: import}\nenv: {C: import}\ntasks:\n- {cmd: echo, args: ['{{ .vars.a }} {{ .env.C }}'], dir: ~, timeout: ~}\n",
    );

    rig.test_workflow(&[]).assert_exit_code(0);

    assert_eq!(rig.task_output("task-00-log.txt"), ["import import"]);
}

#[test]
fn a_hundred_tasks_keep_their_names_also_when_they_are_imported() {
    let rig = Rig::new();
    let tasks: Vec<String> = (1..=100)
        .map(|number| format!("- {{name: foo{number}, cmd: 'true'}}\n"))
        .collect();
    rig.write(
        "many.yaml",
        &format!("version: 1\ntasks:\n{}", tasks.concat()),
    );
    rig.write(
        "w.yaml",
        "version: 1\ntasks:\n- import: many.yaml\n- {name: last, cmd: 'true'}\n- {cmd: 'true'}\n",
    );

    let output = rig.test_workflow(&[]).assert_exit_code(0);

    output.assert_stdout_contains("SUCCESS! -- 102 tasks Passed | 0 Failed | 0 Skipped\n");
    let names: Vec<String> = rig.junit().into_iter().map(|case| case.name).collect();
    assert_eq!(names[0], "task-00-foo1");
    assert_eq!(names[99], "task-99-foo100");
    assert_eq!(names[100], "task-100-last");
    assert_eq!(names[101], "task-101");
}

#[test]
fn a_variable_may_add_to_its_own_value_of_outside_and_vars_see_that_of_outside() {
    let text = "version: 1
vars: {v: '{{ .env.OWN }}', only: '{{ .env.INNER }}'}
env: {OWN: '{{ .env.OWN }}:more', INNER: inner}
tasks: [{cmd: sh, args: [-c, 'echo {{ .vars.v }} {{ .vars.only }} {{ .env.OWN }} $OWN']}]
";
    let rig = Rig::with_workflow(text);

    rig.test_workflow_with_env("OWN", "outer")
        .assert_exit_code(0);
    assert_eq!(
        rig.task_output("task-00-log.txt"),
        ["outer inner outer:more outer:more"]
    );

    let without_outer_value = rig.test_workflow(&[]).assert_exit_code(1);
    without_outer_value.assert_stderr_contains("in a circle: .env.OWN");
}

#[test]
fn a_variable_with_an_equals_sign_in_it_is_whole() {
    let rig = Rig::with_workflow(
        "version: 1\nenv: {OWN: a=b=c}\ntasks:\n- {cmd: printenv, args: [KV, OWN]}\n- {cmd: echo, args: ['{{ .env.KV }}']}\n",
    );

    rig.test_workflow_with_env("KV", "a=b=c")
        .assert_exit_code(0);

    assert_eq!(rig.task_output("task-00-log.txt"), ["a=b=c", "a=b=c"]);
    assert_eq!(rig.task_output("task-01-log.txt"), ["a=b=c"]);
}

#[test]
fn both_shapes_of_fixtures_lint_and_dry_run() {
    let rig = Rig::with_fixtures();

    for (file, tasks) in [("regular-1.36.yaml", 11), ("skew-1.36-on-latest.yaml", 6)] {
        let lint = rig.joinder(&["lint", file]).assert_exit_code(0);
        assert_eq!(lint.stdout, format!("{file}: 1 case, {tasks} tasks\n"));

        let dry_run = rig
            .joinder(&["test", "workflow", "--dry-run", file, ""])
            .assert_exit_code(0);
        insta::assert_snapshot!(
            format!("dry_run_{}", file.trim_end_matches(".yaml")),
            dry_run.stdout
        );
    }

    assert!(
        rig.names(".")
            .iter()
            .all(|name| !name.starts_with("kinder-test-workflow") && name != "calls"),
        "it touches nothing"
    );
}
