//! `scripts/verify`: each verifier has a caller, a call continues where the last one stopped, and a wrong result is noticed.

use std::collections::BTreeSet;
use std::fs;
use std::process::Output;

use serde_json::{Value, json};

use crate::stub_machine::StubMachine;

const JOINDER_STUB: &str = r#"
case "$*" in
  version*) echo 1.0.0; exit ;;
  *--list*) cat ~/cases.json; exit ;;
esac
for argument; do
  case $flag in
    --artifacts) mkdir "$argument"; cp ~/events.jsonl "$argument" ;;
    --ledger) echo '{"format": 1}' >>"$argument" ;;
  esac
  flag=$argument
done
exit "$(cat ~/code)""#;

fn file_names(directory: &str) -> Vec<String> {
    fs::read_dir(directory)
        .expect(directory)
        .map(|entry| entry.expect("an entry").file_name().display().to_string())
        .collect()
}

fn read(file: &str) -> String {
    fs::read_to_string(file).expect(file)
}

/// A copy of the scripts in `checkout/`, with a stub in place of joinder.
struct Checkout(StubMachine);

impl Checkout {
    fn new() -> Self {
        let machine = StubMachine::new();
        let copied = machine.run(
            "mkdir checkout && cp -a \"$ROOT/scripts\" checkout",
            &[("ROOT", env!("CARGO_MANIFEST_DIR"))],
        );
        assert!(copied.status.success(), "{copied:?}");

        machine.write("cases.json", "[{}]");
        machine.stub("joinder", JOINDER_STUB);
        Self(machine)
    }

    fn with_stubs_as_verifiers() -> Self {
        let checkout = Self::new();
        for name in file_names("scripts/verifiers") {
            checkout.0.stub(
                &format!("checkout/scripts/verifiers/{name}"),
                r#"[ "${0##*/}" != "$FAILING" ]"#,
            );
        }
        checkout
    }

    /// Each judgement is a verdict, a name and what was seen.
    fn let_runs_end_with(&self, code: i32, judgements: &[[&str; 3]]) {
        let mut lines = Vec::new();
        for [verdict, name, saw] in judgements {
            let judgement = json!({"verdict": verdict, "name": name, "saw": saw});
            lines.push(
                json!({"type": "judged", "task": "join", "judgement": judgement}).to_string(),
            );
        }
        self.0.write("events.jsonl", &lines.join("\n"));
        self.0.write("code", &code.to_string());
    }

    fn run(&self, command: &str) -> Output {
        self.0.write("calls", "");
        self.0.run(
            &format!("cd checkout; {command}"),
            &[("PATH", "/usr/bin:/bin"), ("JOINDER", "../joinder")],
        )
    }

    /// Asserts the exit code, and returns the command lines of the stubs, without joinder's version, lists and replays.
    #[track_caller]
    fn calls_of(&self, command: &str, code: i32) -> Vec<String> {
        let output = self.run(command);
        assert_eq!(output.status.code(), Some(code), "{command}: {output:?}");
        self.0
            .calls()
            .lines()
            .filter(|line| !line.contains(" -o ") && !line.contains("joinder report "))
            .map(|line| line.trim().to_owned())
            .collect()
    }
}

#[test]
fn the_scheduled_job_calls_each_verifier_and_each_directory_of_examples() {
    let mut expected = BTreeSet::from_iter(file_names("scripts/verifiers"));
    expected.remove("examples");
    for directory in file_names("workflows") {
        expected.insert(format!("examples {directory}"));
    }
    expected.remove("examples README.md");

    let text = read(".github/workflows/verify.yml");
    let workflow: Value = serde_saphyr::from_str(&text).expect("YAML");
    let checks = workflow["jobs"]["verify"]["strategy"]["matrix"]["check"].clone();
    let scheduled: BTreeSet<String> = serde_json::from_value(checks).expect("a list");

    assert_eq!(scheduled, expected);
    assert!(text.contains("- cron: ") && text.contains("scripts/verify $CHECK"));
}

#[test]
fn each_verifier_is_documented_and_none_is_outside_of_their_directory() {
    let guide = read("CONTRIBUTING.md");
    for name in file_names("scripts/verifiers") {
        assert!(guide.contains(&format!("\n| `{name}` |")), "{name}");
    }

    for script in file_names("scripts") {
        assert!(
            !script.starts_with("verify-"),
            "move {script} to scripts/verifiers"
        );
    }
}

#[test]
fn all_calls_each_verifier_and_then_only_the_one_that_has_failed() {
    let checkout = Checkout::with_stubs_as_verifiers();
    let mut all = file_names("scripts/verifiers");
    all.sort();
    let failing = "FAILING=kind scripts/verify all";

    assert_eq!(checkout.calls_of(failing, 1), all);
    assert_eq!(checkout.calls_of(failing, 1), ["kind"]);
    assert_eq!(checkout.calls_of("scripts/verify all", 0), ["kind"]);

    assert_eq!(checkout.calls_of(failing, 1), all, "after a complete pass");
    checkout.0.write("checkout/src/main.rs", "changed");
    assert_eq!(checkout.calls_of(failing, 1), all, "with new sources");
    checkout.0.stub("joinder", "true");
    assert_eq!(checkout.calls_of(failing, 1), all, "with a new binary");
    assert_eq!(checkout.calls_of("scripts/verify --restart all", 0), all);
}

#[test]
fn a_call_that_checks_nothing_does_not_pass() {
    let checkout = Checkout::new();
    checkout
        .0
        .write("checkout/workflows/bugs/a.yaml", "# good: etcd 1\n");

    for (command, code) in [
        ("scripts/verify", 2),
        ("scripts/verify missing", 2),
        ("scripts/verify examples bugs/a missing", 1),
        ("VERSIONS=2 scripts/verify bugs a", 1),
    ] {
        assert_eq!(checkout.calls_of(command, code), [""; 0]);
    }
}

#[test]
fn examples_continue_with_the_workflow_that_has_not_passed() {
    let checkout = Checkout::new();
    checkout.0.write(
        "checkout/workflows/breaks/a.yaml",
        "# fails: members: voters 2\n",
    );
    checkout.0.write("checkout/workflows/join/b.yaml", "");

    checkout.let_runs_end_with(0, &[]);
    assert_eq!(checkout.calls_of("scripts/verify examples", 1).len(), 2);

    checkout.let_runs_end_with(100, &[["fail", "members", "voters 2"]]);
    assert_eq!(checkout.calls_of("scripts/verify examples", 0).len(), 1);
}

#[test]
fn three_cases_of_a_matrix_stay_in_the_ledger_until_their_file_changes_or_they_fail() {
    let checkout = Checkout::new();
    let cases: Vec<Value> = (1..=5).map(|n| json!({"choice": {"n": n}})).collect();
    checkout.0.write("cases.json", &json!(cases).to_string());
    checkout.0.write("checkout/workflows/join/a.yaml", "");
    checkout.let_runs_end_with(0, &[]);
    let verify_all = || checkout.calls_of("scripts/verify examples", 0);

    let runs = verify_all();
    assert_eq!(runs.len(), 3);
    for (run, n) in runs.iter().zip([1, 3, 5]) {
        assert!(run.contains(&format!("--case n={n} ")), "{run}");
    }

    checkout
        .0
        .stub("joinder", &format!("{JOINDER_STUB} # rebuilt"));
    assert_eq!(verify_all(), [""; 0]);

    checkout
        .0
        .write("checkout/workflows/join/a.yaml", "# changed");
    assert_eq!(verify_all().len(), 3);

    checkout.let_runs_end_with(100, &[]);
    assert_eq!(
        checkout.calls_of("scripts/verify examples join/a", 1).len(),
        3
    );
    assert_eq!(checkout.calls_of("scripts/verify examples", 1).len(), 3);
}

#[test]
fn only_the_stated_result_passes() {
    let checkout = Checkout::new();
    let fails = "# fails: members: voters 2";
    let stated = ["fail", "members of etcd", "saw voters 2"];
    let known = ["known", "known bad", ""];

    for (verifier, line, code, judgements, passes) in [
        ("examples", "", 0, vec![known], true),
        ("examples", "", 102, vec![], false),
        ("examples", fails, 100, vec![stated], true),
        ("examples", fails, 1, vec![stated], false),
        ("examples", fails, 100, vec![], false),
        (
            "examples",
            fails,
            100,
            vec![["fail", "members", "voters 3"]],
            false,
        ),
        (
            "examples",
            fails,
            100,
            vec![stated, ["fail", "nodes", "voters 2"]],
            false,
        ),
        ("examples", "# fails: members", 100, vec![stated], false),
        ("bugs a", "# good: etcd 1", 0, vec![], true),
        ("bugs a", "# good: etcd 1", 0, vec![known], false),
        ("bugs a", "# bad: etcd 1", 0, vec![known], true),
        ("bugs a", "# bad: etcd 1", 0, vec![], false),
    ] {
        checkout
            .0
            .write("checkout/workflows/bugs/a.yaml", &format!("{line}\n"));
        checkout.let_runs_end_with(code, &judgements);

        let command = format!("ROUNDS=1 scripts/verify --restart {verifier} # {line}");

        assert_eq!(checkout.calls_of(&command, i32::from(!passes)).len(), 1);
    }
}

/// The functions are compiled and run with the unit tests. Compiling the targets too would build all dependencies a second time.
#[test]
fn each_fuzz_target_only_calls_the_function_of_its_name() {
    for file in file_names("tests/.fuzz/targets") {
        let name = file.trim_end_matches(".rs");
        assert_eq!(
            read(&format!("tests/.fuzz/targets/{file}")),
            format!(
                "#![no_main]\n\nlibfuzzer_sys::fuzz_target!(|input: &[u8]| joinder::fuzzing::{name}(input));\n"
            )
        );
    }
}
