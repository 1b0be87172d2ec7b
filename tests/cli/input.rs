//! Files as people save them are read as they are meant, and files above a limit are refused by its name. Needs no engine.

use std::fs;
use std::io::Write as _;
use std::process::{Command, Stdio};

use flate2::Compression;
use flate2::write::GzEncoder;
use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::support::{stderr_of, stdout_of};

const ECHO: &str = "tasks:\n- {name: a, cmd: echo}\n";
/// For all of the program, whose debug build alone has 100 MB.
const MAX_ADDRESS_SPACE_KIB: u32 = 2_000_000;

/// A folder in which joinder runs.
struct Project(TempDir);

#[derive(Debug)]
struct Output {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

impl Project {
    /// With the workflow `w.yaml`.
    fn new(workflow: impl AsRef<[u8]>) -> Self {
        let project = Self(tempfile::tempdir().expect("a folder"));
        project.write("w.yaml", workflow);
        project
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(path, bytes).expect("written");
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).expect(name)
    }

    /// Runs a shell command in which `joinder` is the program under test, with a limit on its memory.
    fn run(&self, command: &str) -> Output {
        let script = format!(
            "ulimit -v {MAX_ADDRESS_SPACE_KIB}; joinder() {{ \"$JOINDER\" \"$@\"; }}; {command}"
        );
        let output = Command::new("bash")
            .args(["-c", &script])
            .current_dir(&self.0)
            .stdin(Stdio::null())
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("JOINDER", env!("CARGO_BIN_EXE_joinder"))
            // Each thread reserves address space, so their number must not depend on the machine.
            .env("TOKIO_WORKER_THREADS", "2")
            .env("MALLOC_ARENA_MAX", "2")
            .output()
            .expect("bash runs");

        Output {
            code: output.status.code(),
            stdout: stdout_of(&output),
            stderr: stderr_of(&output),
        }
    }

    #[track_caller]
    fn succeeds(&self, command: &str) -> Output {
        let output = self.run(command);
        assert_eq!(output.code, Some(0), "{command}: {output:?}");
        output
    }

    #[track_caller]
    fn assert_lint_refuses_with(&self, message: &str) {
        let output = self.run("joinder lint w.yaml");
        assert_eq!(output.code, Some(3), "{message}: {output:?}");
        assert!(
            output.stderr.contains(message),
            "{message}: {}",
            output.stderr
        );
    }
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).expect("written");
    encoder.finish().expect("finished")
}

/// The bytes of a text as CI systems, PowerShell's `>` and editors on Windows save it: gzipped, as UTF-16, with a BOM and CRLF.
fn saved_forms(text: &str) -> [Vec<u8>; 4] {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    [
        gzip(text.as_bytes()),
        gzip(&utf16),
        utf16,
        windows.into_bytes(),
    ]
}

/// A text of `count` lines, each made from its index.
fn numbered_lines(count: usize, make_line: impl Fn(usize) -> String) -> String {
    let mut text = String::new();
    for index in 0..count {
        text.push_str(&make_line(index));
        text.push('\n');
    }
    text
}

fn matrix_of_10000_cases() -> String {
    format!(
        "version: 2\nmatrix:\n{}",
        numbered_lines(4, |index| format!("  a{index}: [0,1,2,3,4,5,6,7,8,9]"))
    )
}

#[test]
fn a_workflow_has_the_same_plan_however_it_is_saved() {
    let text = include_str!("../../workflows/join/parallel.yaml");
    let plan = Project::new(text)
        .succeeds("joinder run w.yaml --dry-run")
        .stdout;

    let with_markers =
        ["---\n", "---\n# the end\n", "...\n---\n"].map(|end| format!("{text}{end}").into_bytes());
    for bytes in saved_forms(text).into_iter().chain(with_markers) {
        assert_eq!(
            Project::new(bytes)
                .succeeds("joinder run w.yaml --dry-run")
                .stdout,
            plan
        );
    }
    for command in [
        "joinder lint - <w.yaml",
        "cat w.yaml | joinder lint /dev/stdin",
        "joinder lint <(gzip <w.yaml)",
    ] {
        assert!(
            Project::new(text)
                .succeeds(command)
                .stdout
                .contains(": 1 case"),
            "{command}"
        );
    }
}

#[test]
fn a_ledger_and_a_record_give_the_same_report_however_they_are_saved() {
    let project = Project::new(format!("version: 1\n{ECHO}"));
    project.succeeds("joinder run w.yaml --artifacts a --ledger l");
    let table = project.succeeds("joinder report --rounds l").stdout;
    let summary = project.succeeds("joinder report a").stderr;
    let runs = project.succeeds("joinder get runs a -o json").stdout;
    let ledger_forms = saved_forms(&project.read("l"));
    let record_forms = saved_forms(&project.read("a/events.jsonl"));

    for command in [
        "joinder report --rounds - <l",
        "joinder report --rounds <(cat l)",
    ] {
        assert_eq!(project.succeeds(command).stdout, table);
    }
    for (ledger, events) in ledger_forms.into_iter().zip(record_forms) {
        project.write("l", ledger);
        project.write("a/events.jsonl", events);

        assert_eq!(project.succeeds("joinder report --rounds l").stdout, table);
        assert_eq!(project.succeeds("joinder report a").stderr, summary);
        assert_eq!(project.succeeds("joinder get runs a -o json").stdout, runs);
    }
    assert_eq!(
        project
            .succeeds("gzip a/events.jsonl && joinder report a")
            .stderr,
        summary
    );
    assert_eq!(
        project.succeeds("joinder report a/events.jsonl.gz").stderr,
        summary
    );
}

#[test]
fn rounds_are_not_appended_to_a_compressed_ledger() {
    let project = Project::new(format!("version: 1\n{ECHO}"));
    project.succeeds("joinder run w.yaml --artifacts a --ledger l && gzip l");

    let output = project.run("joinder run w.yaml --artifacts b --ledger l.gz");
    assert_ne!(output.code, Some(0), "{output:?}");
    assert!(output.stderr.contains("name a new file"), "{output:?}");
    project.succeeds("gzip --test l.gz");
}

#[test]
fn rounds_are_not_appended_to_what_is_no_ledger() {
    let text = format!("version: 1\n{ECHO}");
    let project = Project::new(&text);

    let output = project.run("joinder run w.yaml --artifacts a --ledger w.yaml");
    assert_ne!(output.code, Some(0), "{output:?}");
    assert!(
        output.stderr.contains("is not a results file"),
        "{output:?}"
    );
    assert_eq!(project.read("w.yaml"), text);
}

#[test]
fn events_are_not_taken_for_a_newer_ledger() {
    let project = Project::new(include_str!("../data/joined/events.jsonl"));

    let output = project.run("joinder report --rounds w.yaml");

    assert!(
        output.stderr.contains("is not a results file"),
        "{output:?}"
    );
}

#[test]
fn a_dry_run_of_a_cluster_checks_its_versions() {
    for option in ["--kubernetes banana", "--etcd-version latest"] {
        let output = Project::new("").run(&format!("joinder create cluster --dry-run {option}"));

        assert_ne!(output.code, Some(0), "{output:?}");
        assert!(output.stderr.contains("write it like"), "{output:?}");
    }
}

#[test]
fn workflows_with_the_same_file_name_are_counted_apart() {
    let project = Project::new("");
    project.write(
        "a/ci/w.yaml",
        "{version: 1, tasks: [{name: a, cmd: 'true'}]}",
    );
    project.write(
        "b/ci/w.yaml",
        "{version: 1, tasks: [{name: a, cmd: 'false'}]}",
    );

    let together = project.run("joinder run a b --repeat 3 --artifacts out --ledger together");
    for line in [
        "w (a/ci/w.yaml): 3 of 3 rounds passed",
        "w (b/ci/w.yaml): 0 of 3 rounds passed",
    ] {
        assert_contains(&together.stderr, line);
    }
    project.run("for folder in a b; do joinder run $folder --repeat 3 --artifacts out-$folder --ledger apart; done");

    for ledger in ["together", "apart"] {
        let report = project.run(&format!("joinder report --rounds {ledger}"));

        assert_eq!(report.code, Some(100), "{report:?}");
        assert!(
            report.stdout.contains("| a/ci/w | – | – | 3 | 0 |"),
            "{report:?}"
        );
        assert!(
            report.stdout.contains("| b/ci/w | – | – | 3 | 3 |"),
            "{report:?}"
        );
        assert_eq!(report.stderr, "");
    }
}

#[test]
fn one_workflow_has_one_row_from_whichever_folder_it_is_run() {
    let project = Project::new("");
    project.write("a/ci/w.yaml", format!("version: 1\n{ECHO}"));
    project.succeeds(
        "joinder run ./a/ci/w.yaml --ledger l && cd a/ci && joinder run w.yaml --ledger ../../l",
    );

    let table = project.succeeds("joinder report --rounds l").stdout;
    assert_contains(&table, "| ci/w | – | – | 2 | 0 |");
}

#[test]
fn a_case_is_selected_by_a_value_with_commas_or_spaces() {
    let project = Project::new(format!(
        "version: 2\nmatrix: {{flags: ['--v=5', '--v=5 --dry-run', 'A=true,B=false']}}\n{ECHO}"
    ));
    for value in ["--v=5", "--v=5 --dry-run", "A=true,B=false"] {
        let listed = project
            .succeeds(&format!("joinder run w.yaml --list --case 'flags={value}'"))
            .stdout;
        assert_eq!(listed, format!("w flags={value}\n"));
    }
}

#[test]
fn what_kubernetes_users_write_is_read_as_they_mean_it() {
    let text = "version: 2\ncluster: {etcd: {members: 1, args: {--snapshot-count: 5}}}\nload: {preload: 100Mi}\n\
                tasks:\n- {name: a, init: {}}\n- {name: b, cmd: echo, args: ['{{ print \"a\\\\\" }}b']}\n";
    let plan = Project::new(text)
        .succeeds("joinder run w.yaml --dry-run")
        .stdout;

    for expected in [" --snapshot-count=5", "100MiB", r"a\b"] {
        assert!(plan.contains(expected), "{expected}: {plan}");
    }
}

#[test]
fn a_refusal_names_the_cause() {
    for (text, message) in [
        (
            "version: 2\ntasks:\n- name: a\n  cmd: echo\n  timeout: 1,500ms\n".to_owned(),
            "has a comma",
        ),
        (
            format!("version: 2\nvars:\n\u{a0}\u{a0}a: b\n{ECHO}"),
            "this is a no-break space",
        ),
        (
            format!("version:\u{a0}2\n{ECHO}"),
            "this is a no-break space",
        ),
        (
            format!("version: 2\nvars: &v {{a: b}}\nenv:\n  <<: *v\n{ECHO}"),
            "merge keys are not supported",
        ),
        (
            "version: 2\ntasks:\n- name: a\n  cmd: echo\n  when:\n    kubernetes: >=1.33\n"
                .to_owned(),
            "begins with `>` or `|` needs quotes",
        ),
        (
            format!("```yaml\nversion: 2\n{ECHO}```\n"),
            "they belong to the Markdown",
        ),
        (
            format!("version: 2\n{ECHO}---\nversion: 2\n"),
            "a second document begins here",
        ),
    ] {
        Project::new(text).assert_lint_refuses_with(message);
    }
}

#[test]
fn lint_warns_of_what_kinder_reads_differently() {
    let project = Project::new(
        "version: 1\nvars: {k8s: 1.30, n1: 3, quoted: '1.30'}\ntasks:\n- {name: a, cmd: echo, timeout: 90}\n",
    );
    let warnings = project.succeeds("joinder lint w.yaml").stderr;

    assert_eq!(warnings.lines().count(), 2, "{warnings}");
    assert_contains(&warnings, "warning: w.yaml:2: 1.30 is read as 1.3");
    assert_contains(&warnings, "90 ns");
}

#[test]
fn a_file_above_a_limit_is_refused_by_its_name() {
    // Each alias holds the previous one nine times.
    let aliases = numbered_lines(4, |index| {
        format!(
            "  a{0}: &a{0} [{1}]",
            index + 1,
            vec![format!("*a{index}"); 9].join(",")
        )
    });
    let var_chain = numbered_lines(20_000, |index| {
        format!("  a{index:05}: '{{{{ .vars.a{:05} }}}}'", index + 1)
    });
    let large_templates = numbered_lines(40, |index| {
        format!("  v{index}: '{{{{ .vars.half }}}}{{{{ .vars.half }}}}'")
    });

    for (text, limit) in [
        (
            format!(
                "version: 2\nvars:\n  a0: &a0 {}\n{aliases}{ECHO}",
                "x".repeat(50_000)
            ),
            "size with aliases and imports",
        ),
        (
            format!(
                "{}tasks:\n{}",
                matrix_of_10000_cases(),
                numbered_lines(200, |index| format!("- {{name: t{index}, cmd: echo}}"))
            ),
            "cases times tasks",
        ),
        (
            format!(
                "{}summary: {}\n{ECHO}",
                matrix_of_10000_cases(),
                "x".repeat(50_000)
            ),
            "cases times size",
        ),
        ("[".repeat(10_000), "depth of lists and maps"),
        (
            format!("version: 2\nvars:\n{var_chain}  a20000: x\n{ECHO}"),
            "depth of vars",
        ),
        (
            format!(
                "version: 2\nmatrix:\n  a:\n{}{ECHO}",
                numbered_lines(90_000, |index| format!("  - {index}"))
            ),
            "limit \"cases\" of",
        ),
        (
            format!(
                "version: 2\nvars:\n  half: {}\n{large_templates}{ECHO}",
                "x".repeat(500_000)
            ),
            "output of all templates",
        ),
    ] {
        Project::new(text).assert_lint_refuses_with(limit);
    }
}

/// A project whose workflow imports `part.yaml` this many times.
fn project_with_imports(count: usize) -> Project {
    let imports = "- import: part.yaml\n".repeat(count);
    Project::new(format!("version: 2\ntasks:\n{imports}"))
}

#[test]
fn imports_count_together() {
    let small_part = &format!("version: 2\n{ECHO}");

    let at_the_limit = project_with_imports(1_000);
    at_the_limit.write("part.yaml", small_part);
    at_the_limit.succeeds("joinder lint w.yaml");

    let too_many = project_with_imports(1_001);
    too_many.write("part.yaml", small_part);
    too_many.assert_lint_refuses_with("limit \"imports\" of");

    let too_large = project_with_imports(999);
    too_large.write(
        "part.yaml",
        format!(
            "{small_part}{}",
            numbered_lines(90_000, |_| format!("# {}", "x".repeat(98)))
        ),
    );
    too_large.assert_lint_refuses_with("size with aliases and imports");
}

#[test]
fn too_many_rounds_of_too_many_cases_are_a_wrong_command_line() {
    let output =
        Project::new(matrix_of_10000_cases() + ECHO).run("joinder run w.yaml --repeat 10000");

    assert_eq!(output.code, Some(2), "{output:?}");
    assert!(output.stderr.contains("cases times rounds"), "{output:?}");
}

#[test]
fn checking_ends_after_a_hundred_mistakes() {
    let tasks = numbered_lines(2_000, |index| {
        format!("- {{name: t{index}, cmd: echo, arg: [x]}}")
    });
    Project::new(format!("version: 2\ntasks:\n{tasks}"))
        .assert_lint_refuses_with("after 100 mistakes, the rest is not checked");
}

/// In quadratic time, each of these would take minutes.
#[test]
fn many_vars_axes_and_merged_keys_are_planned() {
    let vars = |value: &str| numbered_lines(40_000, |index| format!("  a{index}: {value}"));
    let env_vars = vars("'{{ .env.PATH }}'");
    let axes = vars("[x]");
    let plain_vars = vars("x");
    let lookups = numbered_lines(500, |index| {
        format!("  b{index}: '{{{{ index .vars \"a1\" }}}}'")
    });

    for text in [
        format!("version: 1\nvars:\n{env_vars}{ECHO}"),
        format!("version: 2\nmatrix:\n{axes}{ECHO}"),
        format!("version: 1\nvars:\n <<:\n{plain_vars}{ECHO}"),
        format!("version: 2\nvars:\n{plain_vars}{lookups}{ECHO}"),
    ] {
        Project::new(text).succeeds("timeout 60 \"$JOINDER\" lint w.yaml");
    }
}

/// In quadratic time, this needs seven times as much CPU time.
#[test]
fn many_tasks_with_faults_are_planned() {
    let fault = "{on: {after: 1s}, do: {pause: {what: etcd, nodes: cp1}}}";
    let tasks = numbered_lines(7_000, |index| {
        format!("- {{name: t{index}, exec: {{nodes: cp1, script: id}}, faults: [{fault}]}}")
    });

    Project::new(format!(
        "version: 2\ntasks:\n- {{name: init, init: {{}}}}\n{tasks}"
    ))
    .succeeds("ulimit -t 10; \"$JOINDER\" lint w.yaml");
}

#[test]
fn what_multiplies_many_vars_or_axes_is_refused() {
    let vars = numbered_lines(2_000, |index| format!("  a{index}: x"));
    let templates = numbered_lines(2_000, |index| format!("  b{index}: '{{{{ len .vars }}}}'"));
    Project::new(format!("version: 2\nvars:\n{vars}{templates}{ECHO}"))
        .assert_lint_refuses_with("vars copied for templates");

    let axes = numbered_lines(10_000, |index| format!("  b{index}: [x]"));
    Project::new(format!("{}{axes}{ECHO}", matrix_of_10000_cases()))
        .assert_lint_refuses_with("cases times size");
}

#[test]
fn the_advice_on_an_unknown_var_lists_only_some_vars() {
    let vars = numbered_lines(50, |index| format!("  a{index:02}: x"));
    let text = format!("version: 2\nsummary: '{{{{ .vars.other }}}}'\nvars:\n{vars}{ECHO}");
    Project::new(text).assert_lint_refuses_with("a19 and 30 more");
}

#[test]
fn messages_name_the_line_whatever_ends_it() {
    for line_end in ["\n", "\r\n", "\r"] {
        let project = |start: &str| Project::new(format!("{start}{ECHO}").replace('\n', line_end));

        let repeated_key = project("version: 2\nsummary: a\nsummary: b\n");
        repeated_key.assert_lint_refuses_with("already exists in line 2");
        repeated_key.assert_lint_refuses_with("w.yaml:3:1");

        let misread_value = project("version: 1\nvars: {k8s: 1.30}\n");
        let warnings = misread_value.succeeds("joinder lint w.yaml").stderr;
        assert_contains(&warnings, "w.yaml:2: 1.30");
    }
}

#[test]
fn a_ledger_or_record_that_another_program_has_changed_is_refused_with_the_cause() {
    let project = Project::new(format!("version: 1\n{ECHO}"));
    project.succeeds("joinder run w.yaml --artifacts a --ledger l");

    for (file, command) in [
        ("l", "joinder report --rounds l"),
        ("a/events.jsonl", "joinder report a"),
    ] {
        let text = project.read(file);
        let objects: Vec<serde_json::Value> = text
            .lines()
            .map(|line| serde_json::from_str(line).expect("JSON"))
            .collect();

        for (changed, cause) in [
            (
                serde_json::to_string_pretty(&objects).expect("JSON"),
                "line 1: it begins a JSON array",
            ),
            (
                serde_json::to_string_pretty(&objects[0]).expect("JSON"),
                "line 1: its object continues on the next line",
            ),
            (
                text.replace(r#""round":1"#, r#""round":"1""#)
                    .replace(r#"{"seq":"#, r#"{"seq":-"#),
                "line 1: invalid",
            ),
        ] {
            project.write(file, changed);

            let output = project.run(command);

            assert_ne!(output.code, Some(0), "{command}: {cause}: {output:?}");
            assert!(
                output.stderr.contains(cause),
                "{command}: {cause}: {output:?}"
            );
        }
    }
}

#[test]
fn a_folder_is_searched_for_compressed_workflows_too() {
    let text = format!("version: 2\n{ECHO}");
    let project = Project::new(&text);
    project.write("all/a.yaml.gz", gzip(text.as_bytes()));
    project.write("all/B.YAML", &text);

    let output = project.succeeds("joinder lint all").stdout;
    assert_contains(&output, "a.yaml.gz");
    assert_contains(&output, "B.YAML");
}
