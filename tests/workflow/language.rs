//! The workflow language from outside: who wins, what is typed, cases, imports.

use std::path::Path;

use joinder_checks::plan::Step;
use joinder_run::kinder_language::{plan_workflow_file, plan_workflow_text};
use joinder_run::planner::{PlanOptions, PlannedFile};

use crate::assertions::assert_contains;
use crate::files::files_below;

fn options(vars: &[(&str, &str)]) -> PlanOptions {
    let vars = vars
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect();
    PlanOptions {
        vars,
        env: [("HOME".to_owned(), "/home/x".to_owned())].into(),
        ..PlanOptions::default()
    }
}

fn plan_text(text: &str, vars: &[(&str, &str)]) -> PlannedFile {
    plan_workflow_text(Path::new("x.yaml"), text, &options(vars))
        .unwrap_or_else(|problems| panic!("{problems}"))
}

fn plan_file(path: &Path, vars: &[(&str, &str)]) -> PlannedFile {
    plan_workflow_file(path, &options(vars)).unwrap_or_else(|problems| panic!("{problems}"))
}

/// The message with which this workflow is refused.
fn problems_of(text: &str) -> String {
    plan_workflow_text(Path::new("x.yaml"), text, &options(&[]))
        .expect_err("wrong")
        .to_string()
}

/// The arguments of the first task of each case.
fn first_task_args(planned: &PlannedFile) -> Vec<String> {
    let mut args = Vec::new();
    for plan in &planned.plans {
        let Step::Cmd(cmd) = &plan.tasks[0].step else {
            panic!("the first task is no command")
        };
        args.push(cmd.args.join(" "));
    }
    args
}

const ECHO_TASK: &str = "tasks: [{name: say, cmd: echo, args: ['{{ .vars.a }}']}]";

#[test]
fn the_command_line_wins_over_the_matrix_over_the_file_over_what_it_imports() {
    let dir = tempfile::tempdir().expect("a folder");
    std::fs::write(
        dir.path().join("parts.yaml"),
        "version: 2\nvars: {a: imported, b: imported}\ntasks: [{name: say, cmd: echo, args: ['{{ .vars.a }}', '{{ .vars.b }}']}]\n",
    )
    .expect("written");
    let main = dir.path().join("main.yaml");
    let var_and_matrix = "vars: {a: file}\nmatrix: {a: [one, two]}";

    for (head, command_line_vars, expected_args) in [
        ("", &[][..], &["imported imported"][..]),
        ("vars: {a: file}", &[], &["file imported"]),
        (var_and_matrix, &[], &["one imported", "two imported"]),
        (
            var_and_matrix,
            &[("a", "line"), ("b", "line")],
            &["line line"],
        ),
    ] {
        let workflow = format!("version: 2\n{head}\ntasks: [{{import: parts.yaml}}]\n");
        std::fs::write(&main, workflow).expect("written");

        let planned = plan_file(&main, command_line_vars);

        assert_eq!(first_task_args(&planned), expected_args);
    }
}

#[test]
fn an_import_of_null_is_one_error() {
    for null in ["", "~", "null"] {
        let problems = problems_of(&format!("version: 2\ntasks:\n- import: {null}\n"));

        assert_eq!(problems.matches("error:").count(), 1, "{problems}");
    }
}

#[test]
fn what_a_template_writes_is_typed_by_where_it_stands() {
    let text = "version: 2\nvars: {n: 3, yes: true, order: serial, limit: 90s, who: cp2}\ncluster: {controlPlanes: '{{ .vars.n }}', workers: \"{{ len .vars.who }}\"}\ntasks:\n- {name: init, init: {}}\n- name: join\n  timeout: '{{ .vars.limit }}'\n  force: '{{ .vars.yes }}'\n  join: {nodes: '{{ .vars.who }}', order: '{{ .vars.order }}'}\n  expect: {members: {voters: '{{ .vars.n }}'}}\n";

    let plan = &plan_text(text, &[]).plans[0];

    assert_eq!(plan.topology.nodes.len(), 6);
    assert!(plan.tasks[1].force);
    assert_eq!(plan.tasks[1].timeout.0.as_secs(), 90);
}

#[test]
fn scalars_stay_as_they_are_written() {
    for written in ["1.30", "010", "0x10", "1e3", "yes", "true", "1_000"] {
        assert_eq!(
            first_task_args(&plan_text(
                &format!("version: 2\nvars: {{a: {written}}}\n{ECHO_TASK}"),
                &[]
            )),
            [written]
        );
    }
}

/// `events.jsonl` holds a plan's workflow. A recorded run can only be judged again if its expectations can be read back from that.
#[test]
fn the_workflow_in_a_plan_gives_the_same_plan() {
    let mut cases = 0;

    for folder in [
        "breaks", "bugs", "cluster", "etcd", "faults", "join", "mistakes", "oracle",
    ] {
        for file in files_below(&Path::new("workflows").join(folder)) {
            for plan in plan_file(&file, &[]).plans {
                let again = plan_workflow_text(&file, &plan.workflow.to_string(), &options(&[]))
                    .unwrap_or_else(|problems| panic!("{problems}"));

                // as JSON, where the order of a map's keys does not count
                assert_eq!(again.plans[0].workflow, plan.workflow, "{}", file.display());
                cases += 1;
            }
        }
    }

    assert!(cases > 100, "{cases}");
}

#[test]
fn a_value_of_the_command_line_is_no_template() {
    assert_eq!(
        first_task_args(&plan_text(
            &format!("version: 2\nvars: {{a: x}}\n{ECHO_TASK}"),
            &[("a", "{{ .vars.b }}")]
        )),
        ["{{ .vars.b }}"]
    );
}

#[test]
fn the_environment_of_the_file_wins_over_the_process_and_reaches_processes() {
    let text = "version: 2\nvars: {a: '{{ .env.HOME }}'}\nenv: {GREETING: 'hello {{ .vars.a }}'}\ntasks: [{name: say, cmd: echo, args: ['{{ .env.GREETING }}']}]";

    let planned = plan_text(text, &[]);

    assert_eq!(first_task_args(&planned), ["hello /home/x"]);
    assert_eq!(
        planned.plans[0].env,
        [("GREETING".to_owned(), "hello /home/x".to_owned())]
    );
}

#[test]
fn vars_and_environment_may_ask_for_each_other_in_any_order() {
    let text = "version: 2\nvars: {a: '{{ .env.B }}!', c: 'see'}\nenv: {B: '{{ .env.C }}b', C: '{{ .vars.c }}'}\ntasks: [{name: say, cmd: echo, args: ['{{ .vars.a }}']}]";
    assert_eq!(first_task_args(&plan_text(text, &[])), ["seeb!"]);
    let circle = "version: 2\nvars: {a: '{{ .env.B }}'}\nenv: {B: '{{ .vars.a }}'}\ntasks: [{name: say, cmd: echo}]";
    assert_contains(&problems_of(circle), "circle: a → .env.B → a");
}

#[test]
fn a_summary_can_be_a_template() {
    let text =
        "version: 2\nsummary: 'with {{ .vars.a }}'\nvars: {a: x}\ntasks: [{name: say, cmd: echo}]";
    assert_eq!(plan_text(text, &[]).plans[0].summary, "with x");
}

#[test]
fn the_last_axis_turns_fastest_and_cases_are_named_by_their_choice() {
    let text = format!(
        "version: 2\nvars: {{a: x}}\nmatrix: {{order: [serial, parallel], n: [1, 3]}}\n{ECHO_TASK}"
    );

    let names: Vec<String> = plan_text(&text, &[])
        .plans
        .into_iter()
        .map(|plan| plan.case)
        .collect();

    assert_eq!(
        names,
        [
            "x order=serial n=1",
            "x order=serial n=3",
            "x order=parallel n=1",
            "x order=parallel n=3"
        ]
    );
}

#[test]
fn a_byte_order_mark_and_windows_line_ends_are_fine() {
    let text = format!("\u{feff}version: 2\r\nvars: {{a: x}}\r\n{ECHO_TASK}\r\n");
    assert_eq!(first_task_args(&plan_text(&text, &[])), ["x"]);
    let with_unknown_var = format!("\u{feff}version: 2\r\nvars: {{b: x}}\r\n{ECHO_TASK}\r\n");
    assert_contains(&problems_of(&with_unknown_var), "x.yaml:3:");
}

#[test]
fn aliases_stand_for_what_they_name() {
    let text = "version: 2\nvars: {a: x}\ntasks:\n- {name: say, cmd: echo, args: &args ['{{ .vars.a }}', y]}\n- {name: again, cmd: echo, args: *args}\n";
    assert_eq!(first_task_args(&plan_text(text, &[])), ["x y"]);
}

#[test]
fn one_file_may_be_imported_twice_but_its_tasks_need_names_of_their_own() {
    let dir = tempfile::tempdir().expect("a folder");
    std::fs::write(
        dir.path().join("part.yaml"),
        "version: 2\ntasks: [{name: say, cmd: echo}]\n",
    )
    .expect("written");
    let main = dir.path().join("main.yaml");
    std::fs::write(
        &main,
        "version: 2\ntasks: [{import: part.yaml}, {import: ./part.yaml}]\n",
    )
    .expect("written");
    let names: Vec<String> = plan_file(&main, &[]).plans[0]
        .tasks
        .iter()
        .map(|task| task.name.clone())
        .collect();

    assert_eq!(names, ["say", "say (2)"]);
}

/// The version of a deleted cluster must not make the planner refuse a downgrade of the next one.
#[test]
fn nothing_is_known_of_the_versions_of_a_second_cluster() {
    let again =
        "{name: end, delete: {}}, {name: again, init: {}}, {name: back, downgrade: {to: 3.6.16}}";
    plan_text(
        &format!("version: 2\ntasks: [{{name: init, init: {{}}}}, {again}]"),
        &[],
    );
}

/// Pieces of text that mean something to YAML or to templates.
const SYNTAX_PIECES: [&str; 22] = [
    "{{", "}}", ": ", "- ", "\n", "\t", "'", "\"", "*a", "&a ", "[", "]", "{", "}", "é",
    "\u{feff}", "---\n", "!x ", "| ", "0", "null", "#",
];

/// The texts of good and bad workflows in both languages, sorted.
fn sample_workflows() -> Vec<String> {
    let mut texts = Vec::new();
    for dir in [
        "workflows/join",
        "tests/bad",
        "tests/bad/parts",
        "tests/bad/v1",
        "tests/data/kinder/workflows",
    ] {
        let entries = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(dir));
        for entry in entries.expect("a folder") {
            // This skips folders, and files that are not UTF-8.
            if let Ok(text) = std::fs::read_to_string(entry.expect("an entry").path()) {
                texts.push(text);
            }
        }
    }
    texts.sort();
    texts
}

/// At a random place, either inserts a piece of syntax or deletes one character.
fn mangle(text: &mut String, random: &mut fastrand::Rng) {
    let mut offset = random.usize(0..=text.len());
    while !text.is_char_boundary(offset) {
        offset -= 1;
    }

    if random.u8(0..3) == 0 {
        let piece = SYNTAX_PIECES[random.usize(0..SYNTAX_PIECES.len())];
        text.insert_str(offset, piece);
    } else if offset < text.len() {
        text.remove(offset);
    }
}

/// Whatever a file holds, it is planned or refused with a message, and nothing panics.
#[test]
fn mangled_files_are_planned_or_refused() {
    let mut random = fastrand::Rng::with_seed(4);

    for original in sample_workflows().iter().cycle().take(3_000) {
        let mut text = original.clone();
        for _ in 0..random.usize(1..6) {
            mangle(&mut text, &mut random);
        }

        if let Err(problems) = plan_workflow_text(Path::new("x.yaml"), &text, &options(&[])) {
            assert!(problems.count() > 0);
            assert!(!problems.to_string().is_empty());
        }
    }
}

/// A workflow with a matrix of two axes with these numbers of values.
fn workflow_with_matrix(axis_lengths: [usize; 2]) -> String {
    let [first_axis, second_axis] = axis_lengths.map(|length| (0..length).collect::<Vec<_>>());
    format!(
        "version: 2\nvars: {{a: x}}\nmatrix: {{p: {first_axis:?}, q: {second_axis:?}}}\n{ECHO_TASK}"
    )
}

#[test]
fn ten_thousand_cases_are_planned_and_one_more_is_refused() {
    let at_the_limit = workflow_with_matrix([100, 100]);
    assert_eq!(plan_text(&at_the_limit, &[]).plans.len(), 10_000);

    let above_the_limit = workflow_with_matrix([100, 101]);
    assert_contains(&problems_of(&above_the_limit), "10100 cases");
}

#[test]
fn imports_that_multiply_are_refused_once() {
    for version in [2, 1] {
        // Each of the files 0 to 7 imports the next one eight times.
        let dir = tempfile::tempdir().expect("a folder");

        for depth in 0..8 {
            let imports = format!("- {{import: {}.yaml}}\n", depth + 1).repeat(8);
            let workflow = format!("version: {version}\ntasks:\n{imports}");
            std::fs::write(dir.path().join(format!("{depth}.yaml")), workflow).expect("written");
        }

        let innermost = format!("version: {version}\ntasks: [{{name: a, cmd: 'true'}}]\n");
        std::fs::write(dir.path().join("8.yaml"), innermost).expect("written");

        let message = plan_workflow_file(&dir.path().join("0.yaml"), &options(&[]))
            .expect_err("it would be sixteen million tasks")
            .to_string();

        assert_eq!(
            message.matches("the limit \"imports\" of 1000").count(),
            1,
            "{message}"
        );
    }
}

#[test]
fn the_flag_fast_applies_to_clusters_with_kubernetes_and_keeps_their_own_load() {
    let fast = PlanOptions {
        fast: true,
        ..PlanOptions::default()
    };

    for (keys, is_fast, write_rate) in [
        ("cluster: {}", true, 5),
        ("load: {rate: 50}", true, 50),
        ("cluster: {etcd: {members: 1}}", false, 10),
    ] {
        let text = format!("{{version: 2, {keys}, tasks: [{{name: init, init: {{}}}}]}}");
        let planned = plan_workflow_text(Path::new("x.yaml"), &text, &fast).expect("a plan");

        let plan = &planned.plans[0];
        assert_eq!(plan.cluster.fast, is_fast, "{keys}");
        assert_eq!(plan.load.write_rate(), write_rate, "{keys}");
    }
}

#[test]
fn etcd_alone_cannot_be_fast() {
    let text =
        "{version: 2, cluster: {fast: true, etcd: {members: 1}}, tasks: [{name: init, init: {}}]}";

    assert_contains(&problems_of(text), "this needs Kubernetes");
}
