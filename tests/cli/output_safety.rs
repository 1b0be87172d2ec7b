//! What the program writes contains no secret, and users' text stays text in it. Needs no engine.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::assertions::assert_contains;

const TOKEN: &str = "vartok.0123456789abcdef";
const CERTIFICATE_KEY: &str = "bbbbbbbbbbbbbbbb0123456789abcdef0123456789abcdef0123456789abcdef";
const PROCESS_SECRET: &str = "from-the-process-17";
const FAILS: &str = "{version: 1, vars: {v: x, dbPassword: x}, tasks: [{name: a, cmd: 'false'}]}";

/// A folder with the workflow `w.yaml`, in which joinder runs as in GitHub Actions.
struct Project(TempDir);

struct Output {
    code: Option<i32>,
    stdout: String,
    /// Both streams.
    text: String,
}

impl Project {
    fn new(workflow: &str) -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        fs::write(dir.path().join("w.yaml"), workflow).expect("written");
        Self(dir)
    }

    fn joinder(&self, args: &[&str]) -> Output {
        let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
            .args(args)
            .current_dir(&self.0)
            .env("DOCKER_HOST", "unix:///nonexistent/engine.sock")
            .envs([
                ("GITHUB_ACTIONS", "true"),
                ("GITHUB_STEP_SUMMARY", "out/summary.md"),
                ("GITHUB_TOKEN", PROCESS_SECRET),
            ])
            .output()
            .expect("joinder starts");

        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        Output {
            code: output.status.code(),
            text: format!("{stdout}{}", String::from_utf8_lossy(&output.stderr)),
            stdout,
        }
    }

    /// Runs `w.yaml`, which must fail, and returns what was printed.
    fn run_failing(&self, options: &[&str]) -> String {
        let mut args = vec![
            "run",
            "w.yaml",
            "-v",
            "--artifacts",
            "out",
            "--ledger",
            "out/ledger",
        ];
        args.extend(options);

        let output = self.joinder(&args);
        assert_eq!(output.code, Some(100), "{}", output.text);
        output.text
    }

    /// What the three forms of `report` print.
    fn reports(&self) -> String {
        let mut printed = String::new();
        for (args, code) in [
            (&["report", "out"][..], 0),
            (&["report", "out", "--issue"], 0),
            (&["report", "--rounds", "out/ledger"], 100),
        ] {
            let output = self.joinder(args);
            assert_eq!(output.code, Some(code), "{args:?}: {}", output.text);
            printed += &output.text;
        }
        printed
    }
}

/// The names and contents of all files below a path.
fn read_all(path: &Path) -> String {
    let contents = match fs::read_dir(path) {
        Ok(entries) => entries
            .map(|entry| read_all(&entry.expect("an entry").path()))
            .collect(),
        Err(_) => fs::read_to_string(path).expect("a text file"),
    };
    format!("{}\n{contents}\n", path.display())
}

fn assert_masked(text: &str, secrets: &[&str]) {
    assert_contains(text, "[redacted]");
    for secret in secrets {
        assert_eq!(
            text.lines().find(|line| line.contains(secret)),
            None,
            "{secret}"
        );
    }
}

#[test]
fn no_secret_of_a_run_is_written_anywhere() {
    let project = Project::new(&format!(
        r#"
version: 1
vars: {{v: x, dbPassword: x}}
env: {{API_TOKEN: from-the-file-17, USE_TOKEN: "true"}}
tasks:
- name: print
  cmd: sh
  args: [-c, 'echo "got $API_TOKEN $GITHUB_TOKEN $2 $3 $USE_TOKEN ${{#API_TOKEN}}"; false', sh, --certificate-key, {CERTIFICATE_KEY}, "{{{{ .vars.dbPassword }}}}"]
"#
    ));
    let token_var = format!("v={TOKEN}");
    let vars = [
        "--var",
        &token_var,
        "--var",
        "dbPassword=it's from-a-var-17",
    ];

    let mut text = project.run_failing(&[&vars[..], &["--repeat", "2"]].concat());
    text += &read_all(&project.0.path().join("out"));
    text += &project.reports();
    text += &project
        .joinder(&[&["run", "w.yaml", "--dry-run"], &vars[..]].concat())
        .text;
    text += &project.joinder(&["run", "w.yaml", "--var", TOKEN]).text;

    assert_masked(
        &text,
        &[
            TOKEN,
            CERTIFICATE_KEY,
            PROCESS_SECRET,
            "from-the-file",
            "from-a-var",
        ],
    );
    assert!(
        text.contains("got [redacted] [redacted] [redacted] [redacted] true 16"),
        "the command has the real values"
    );
}

#[test]
fn secrets_in_an_unmasked_record_are_not_reported() {
    // Harmless values are recorded, and then replaced by secrets, as if an older joinder had not masked them.
    let project = Project::new(FAILS);
    project.run_failing(&["--var", "v=FIRST", "--var", "dbPassword=OTHER"]);
    for file in ["out/events.jsonl", "out/ledger"] {
        let path = project.0.path().join(file);
        let text = fs::read_to_string(&path)
            .expect("recorded")
            .replace("FIRST", TOKEN)
            .replace("OTHER", "recorded-17");
        fs::write(path, text.replace("exit status 1", "refused recorded-17")).expect("written");
    }

    let text = project.reports() + &read_all(&project.0.path().join("out/report.html"));

    assert_masked(&text, &[TOKEN, "recorded-17"]);
    assert_eq!(
        project
            .joinder(&["run", "--list", "--rerun-failed", "out"])
            .code,
        Some(0),
        "the record has the values"
    );
}

#[test]
fn secret_matrix_values_are_not_listed() {
    let project = Project::new(
        "{version: 2, matrix: {apiToken: [matrix-17a, matrix-17b]}, tasks: [{name: a, cmd: 'true'}]}",
    );

    for options in [
        &["--list", "-o", "table"][..],
        &["--list", "-o", "json"],
        &["--list", "-o", "yaml"],
        &["--dry-run"],
    ] {
        assert_masked(
            &project
                .joinder(&[&["run", "w.yaml"], options].concat())
                .text,
            &["matrix-17"],
        );
    }
}

#[test]
fn a_masked_variable_must_be_given_again_for_a_rerun() {
    let project = Project::new(FAILS);
    let var = format!("v={TOKEN}");
    project.run_failing(&["--var", &var]);

    let refused = project.joinder(&["run", "--list", "--rerun-failed", "out"]);

    assert_eq!(refused.code, Some(2), "{}", refused.text);
    assert_contains(&refused.text, "give it again with --var v=VALUE");
    assert_eq!(
        project
            .joinder(&["run", "--list", "--rerun-failed", "out", "--var", &var])
            .code,
        Some(0)
    );
}

#[test]
fn the_command_in_an_issue_is_that_of_the_terminal_and_passes_the_same_value() {
    for value in [
        "v=`;touch PWN;`",
        "v=x\n\n# heading\n```",
        "v=👩\u{200d}🎨\t##[error] (https://a.example)",
    ] {
        let project = Project::new(FAILS);
        let terminal = project.run_failing(&["--var", value]);
        let command = terminal
            .lines()
            .find_map(|line| line.trim_start().strip_prefix("again "))
            .expect("a command")
            .trim_start();

        let issue = project.joinder(&["report", "out", "--issue"]).stdout;
        for markdown in [issue, read_all(&project.0.path().join("out/summary.md"))] {
            assert_contains(&markdown, &format!("```\n{command}\n```"));
            assert!(!markdown.contains("\n# heading"), "{markdown}");
        }

        // When the command is pasted into a shell, its fourth argument is the value of `--var`.
        let script = format!("joinder() {{ printf %s \"$4\"; }}; {command}");
        let pasted = Command::new("bash")
            .args(["-c", &script])
            .current_dir(&project.0)
            .output()
            .expect("bash starts");
        assert_eq!(String::from_utf8_lossy(&pasted.stdout), value);
    }
}

#[test]
fn no_text_of_a_user_is_a_command_for_github_or_the_terminal() {
    let project = Project::new(
        r#"{version: 1, summary: "first\n::error::user ##[error]user", tasks: [{name: a, cmd: echo, args: ["x\n::error::user\e[2J"]}]}"#,
    );

    for args in [
        &["run", "w.yaml", "--dry-run"][..],
        &["run", "w.yaml", "--list", "-o", "json"],
        &["run", "w.yaml", "--list", "-o", "yaml"],
        &["test", "workflow", "w.yaml", "out"],
        &["test", "workflow", "w.yaml", "--dry-run"],
        &["run", "w.yaml", "--seed", "x\n::error::user"],
        &["report", "x\r::error::user\x1b[2J"],
    ] {
        let text = project.joinder(args).text;

        assert!(text.contains("user"), "{args:?}: {text}");
        assert!(!text.contains('\x1b'), "{args:?}: {text}");
        for line in text.split(['\n', '\r']) {
            let is_github_command =
                line.trim_start().starts_with("::error::") || line.contains("##[");
            assert!(!is_github_command, "{args:?}: {text}");
        }
    }
}
