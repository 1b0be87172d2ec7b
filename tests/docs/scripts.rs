//! What the scripts take from the README, and how they pull a node image.

use std::process::{Command, Output};

use crate::markdown::root;
use crate::stub_machine::StubMachine;

fn extract_commands(readme: Option<&str>) -> Output {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let mut command = Command::new(root().join("scripts/support/readme-commands"));
    if let Some(text) = readme {
        std::fs::write(&file, text).expect("written");
        command.arg(file.path());
    }
    command.output().expect("the script starts")
}

#[test]
fn the_commands_that_ci_takes_from_the_readme_can_be_planned() {
    let output = extract_commands(None);
    assert!(output.status.success(), "{output:?}");
    let commands = String::from_utf8(output.stdout).expect("text");
    assert!(
        commands.contains("joinder run join/learners\n"),
        "{commands}"
    );

    let empty_directory = tempfile::tempdir().expect("a directory");
    let release_server = tempfile::tempdir().expect("a directory");
    let labels = release_server.path().join("release");
    std::fs::create_dir(&labels).expect("created");
    for minor in ["1.36", "1.37"] {
        std::fs::write(
            labels.join(format!("stable-{minor}.txt")),
            format!("v{minor}.3"),
        )
        .expect("written");
    }

    for command in commands.lines() {
        let arguments = command.trim_end_matches(" --dry-run").split(' ').skip(1);
        let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
            .args(arguments)
            .arg("--dry-run")
            .env("JOINDER_RELEASES", release_server.path())
            .current_dir(&empty_directory)
            .output()
            .expect("joinder starts");
        assert!(output.status.success(), "{command}: {output:?}");
    }
}

/// `scripts/verify internet` runs these commands as they are written, and would find an incomplete one only after an hour.
#[test]
fn the_commands_of_the_readme_and_the_guides_have_known_flags_with_their_values() {
    let output = Command::new(root().join("scripts/support/readme-commands"))
        .args([
            "--unchanged",
            "../../README.md",
            "ci.md",
            "own-build.md",
            "qualify.md",
        ])
        .current_dir(root().join("docs/guides"))
        .output()
        .expect("the script starts");
    assert!(output.status.success(), "{output:?}");
    let commands = String::from_utf8(output.stdout).expect("text");
    assert!(commands.contains("joinder qualify "), "{commands}");

    for command in commands.lines() {
        let arguments = command
            .split(' ')
            .skip(1)
            .take_while(|word| ![">", "--"].contains(word));
        let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
            .args(arguments)
            .arg("--help")
            .output()
            .expect("joinder starts");
        assert!(output.status.success(), "{command}: {output:?}");
    }
}

#[test]
fn commands_are_found_in_tables_and_blocks_and_their_absence_is_an_error() {
    let readme = "| a | `joinder run a/b` |\n| b | `joinder run mine.yaml` |\n\
                  ```sh\njoinder explore join   # hours\njoinder run c/d --kubeadm ./kubeadm\n```\n";

    let found = extract_commands(Some(readme));
    assert_eq!(
        String::from_utf8_lossy(&found.stdout),
        "joinder run a/b\njoinder explore join --dry-run\n"
    );

    let none = extract_commands(Some("Call `joinder run` for that.\n"));
    assert_eq!(none.status.code(), Some(1), "{none:?}");
}

/// Calls `find_or_pull_image` with an engine that has an image only after `docker pull` has succeeded.
fn pull_with_docker(docker_script: &str) -> (Output, String) {
    let machine = StubMachine::new();
    machine.stub("bin/docker", docker_script);
    machine.stub("bin/curl", "[ -e ~/pulled ]");
    machine.write("images", "mirror.example/node:v1.2.0\n");
    machine.write(
        "src/core/containers/image/default_versions.rs",
        "pub const KUBERNETES: &str = \"v1.2.3\";\n",
    );

    let output = machine.run(
        r#"PATH=$PATH:/usr/bin; mkdir scripts; cp "$LIBRARY" scripts; . scripts/lib.sh; find_or_pull_image node"#,
        &[
            ("LIBRARY", concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/lib.sh")),
            ("JOINDER_IMAGES", "images"),
            ("DOCKER_HOST", "unix:///stub.sock"),
        ],
    );
    (output, machine.calls())
}

#[test]
fn the_node_image_is_pulled_by_the_client_that_knows_the_login() {
    let (output, calls) = pull_with_docker(": >~/pulled");

    assert!(output.status.success(), "{output:?}");
    assert!(
        calls.contains("docker --host unix:///stub.sock pull mirror.example/node:v1.2.0\n"),
        "{calls}"
    );
}

#[test]
fn a_failed_pull_shows_its_reason() {
    for (reason, needs_login) in [
        (
            "toomanyrequests: You have reached your pull rate limit",
            true,
        ),
        (
            "Head https://mirror.example/v2/: no basic auth credentials",
            true,
        ),
        ("dial tcp: lookup mirror.example: no such host", false),
    ] {
        let (output, _) = pull_with_docker(&format!("echo '{reason}' >&2; exit 1"));

        let messages = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        assert!(messages.contains(reason), "{messages}");
        assert_eq!(messages.contains("docker login"), needs_login, "{messages}");
    }
}
