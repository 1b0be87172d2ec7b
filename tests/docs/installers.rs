//! What the GitHub action, the reusable workflow and the launcher install and run.

use std::process::Output;

use serde_json::Value;

use crate::markdown::read;
use crate::stub_machine::StubMachine;

/// In two pieces, so that it stays when the repository's address is put into all files.
const PLACEHOLDER: &str = concat!("OWNER", "/joinder");

/// The script of the step with this name in the list at `pointer`, with the options that GitHub gives bash.
fn step_script(file: &str, pointer: &str, name: &str) -> String {
    let yaml: Value = serde_saphyr::from_str(&read(file)).expect("YAML");
    let steps = yaml
        .pointer(pointer)
        .and_then(Value::as_array)
        .expect("steps");
    let step = steps
        .iter()
        .find(|step| step["name"] == name)
        .expect("the step");
    format!(
        "set -eo pipefail\n{}",
        step["run"].as_str().expect("a script")
    )
}

fn ubuntu_runner() -> StubMachine {
    let runner = StubMachine::new();
    runner.stub("bin/sudo", r#"exec "$@""#);
    for name in ["apt-get", "cargo", "installer"] {
        runner.stub(&format!("bin/{name}"), "");
    }
    runner
}

/// Runs the action's first step. Any download gives a script that calls the stub `installer`.
fn install_with_action(
    runner: &StubMachine,
    repository: &str,
    version: &str,
    curl_exit_code: u8,
) -> Output {
    runner.stub(
        "bin/curl",
        &format!(r#"[ "$2" != -o ] || exec >"$3"; echo installer ran; exit {curl_exit_code}"#),
    );
    runner.write(
        "Cargo.toml",
        &format!("version = \"{version}\"\nrepository = \"https://github.com/{repository}\"\n"),
    );

    runner.run(
        &step_script("action.yml", "/runs/steps", "Install joinder"),
        &[
            ("GITHUB_ACTION_PATH", "."),
            ("RUNNER_TEMP", "."),
            ("GITHUB_PATH", "path"),
        ],
    )
}

#[test]
fn the_action_builds_what_is_not_published() {
    for (repository, version) in [(PLACEHOLDER, "1.2.3"), ("example/joinder", "1.3.0-dev")] {
        let runner = ubuntu_runner();

        let output = install_with_action(&runner, repository, version, 0);

        let calls = runner.calls();
        assert!(output.status.success(), "{output:?}");
        assert!(!calls.contains("curl"), "{calls}");
        assert!(calls.contains("cargo install --locked --path ."), "{calls}");
        assert!(
            runner
                .read("path")
                .expect("a file")
                .ends_with("/.local/bin\n")
        );
    }
}

#[test]
fn the_action_runs_the_installer_of_its_release_only_after_a_complete_download() {
    for (curl_exit_code, is_complete) in [(0, true), (18, false)] {
        let runner = ubuntu_runner();

        let output = install_with_action(&runner, "example/joinder", "1.2.3", curl_exit_code);

        let calls = runner.calls();
        assert_eq!(output.status.success(), is_complete, "{output:?}");
        assert!(
            calls.contains("example/joinder/releases/download/v1.2.3/"),
            "{calls}"
        );
        assert_eq!(calls.contains("installer ran"), is_complete, "{calls}");
    }
}

#[test]
fn the_action_runs_a_workflow_or_wraps_a_command() {
    let shell = "--|bash|--noprofile|--norc|-eo|pipefail|-c";
    for (workflow, command, expected) in [
        (
            "my job.yaml",
            "",
            "run|my job.yaml|--artifacts|./joinder|-v|".to_owned(),
        ),
        (
            "",
            "make 'a b' *\n$X",
            format!("run|--artifacts|./joinder|-v|{shell}|make 'a b' *\n$X|"),
        ),
    ] {
        let runner = StubMachine::new();
        runner.stub("bin/joinder", r#"printf '%s|' "$@""#);

        let output = runner.run(
            &step_script("action.yml", "/runs/steps", "Run joinder"),
            &[
                ("RUNNER_TEMP", "."),
                ("JOINDER_ACTION_WORKFLOW", workflow),
                ("JOINDER_ACTION_COMMAND", command),
                ("JOINDER_ACTION_ARGUMENTS", "-v"),
            ],
        );

        assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
    }
}

/// `scripts/release/package` writes the address in lower case.
#[test]
fn the_launcher_starts_no_image_from_the_placeholder_address() {
    for repository in [PLACEHOLDER.to_owned(), PLACEHOLDER.to_lowercase()] {
        let machine = StubMachine::new();
        machine.stub("bin/docker", "exit 1");
        let address = env!("CARGO_PKG_REPOSITORY").trim_start_matches("https://github.com/");
        let launcher = read("scripts/joinder-in-docker").replace(address, &repository);

        let output = machine.run(&launcher, &[]);
        assert_eq!(output.status.code(), Some(4), "{output:?}");
        assert_eq!(
            machine.calls().trim(),
            "docker image inspect localhost/joinder:local"
        );

        machine.run(&launcher, &[("JOINDER_IMAGE", "mine")]);
        assert!(machine.calls().lines().count() > 1, "{}", machine.calls());
    }
}

#[test]
fn the_reusable_workflow_builds_images_with_go_debian_and_debootstrap() {
    const DOCKER: &str = r#"[ "$1" = run ] || exit 0
while [ "$2" != sh ]; do shift; done
export IMAGE="$1"
shift
exec "$@""#;
    const JOINDER: &str = r#"case "$IMAGE $(cat packages)" in
  golang:*-trixie*debootstrap*) [ "$4" != broken ] && echo "$4" >>built ;;
  *) exit 4 ;;
esac"#;
    let script = step_script(
        ".github/workflows/parts.yml",
        "/jobs/prepare/steps",
        "Build the missing images",
    );

    for (versions, built) in [
        ("v1.38.0-rc.0 v1.37.3", Some("v1.38.0-rc.0\nv1.37.3\n")),
        ("broken v1.37.3", None),
    ] {
        let runner = ubuntu_runner();
        runner.stub("bin/apt-get", r#"echo "$@" >>packages"#);
        runner.stub("bin/docker", DOCKER);
        runner.stub("tools/joinder", JOINDER);

        let output = runner.run(&script, &[("BUILD", versions)]);

        assert_eq!(runner.read("built").as_deref(), built, "{output:?}");
        assert_eq!(output.status.success(), built.is_some(), "{output:?}");
        assert_eq!(runner.calls().contains("docker save"), built.is_some());
    }
}
