//! What `SECURITY.md` says about secrets holds for broken files, and for base64.

use std::fs;
use std::process::Command;

const CERTIFICATE_KEY: &str = "7c1e5a90b3d24f6688aa17c3e9f0b2d45566778899aabbccddeeff0011223344";
const CLUSTER: &str = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n";
const JOIN: &str = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\n";

/// Runs joinder next to the file `f.yaml`, and returns all that it has printed and recorded.
fn run_joinder(arguments: &str, file: &str) -> String {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("f.yaml"), file).expect("written");

    let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
        .args(arguments.split(' '))
        .current_dir(&directory)
        .env("DOCKER_HOST", "unix:///nonexistent/engine.sock")
        .env("CI_JOB_TOKEN", "Zq16ciJobTok9")
        .output()
        .expect("joinder starts");

    let record = fs::read(directory.path().join("out/events.jsonl")).unwrap_or_default();
    String::from_utf8_lossy(&[output.stdout, output.stderr, record].concat()).into_owned()
}

fn assert_is_masked(commands: &[&str], file: &str, secret: &str) {
    for command in commands {
        let output = run_joinder(command, file);

        assert!(output.contains("[redacted]"), "{command}\n{file}\n{output}");
        assert!(!output.contains(secret), "{command}\n{file}\n{output}");
    }
}

#[test]
fn an_error_about_a_configuration_has_no_secret() {
    let commands = [
        "lint f.yaml",
        "explain f.yaml",
        "explain f.yaml -o json",
        "run join/first --dry-run --config f.yaml",
    ];

    let variable = format!("{CLUSTER}apiServer:\n  extraEnvs:\n  - name: AWS_SECRET_ACCESS_KEY\n");
    for (line, secret) in [
        ("   value: Zq04awsKey9/abc+def", "Zq04"),
        ("    valeu: Zq04awsKey9/abc+def", "Zq04"),
        ("    value: \"Zq04awsKey9/abc+def", "Zq04"),
        ("    value: *Zq04awsKey9/abc+def", "Zq04"),
        ("    value: @Zq04awsKey9/abc+def", "Zq04"),
        ("    value: 918273645546", "918273"),
    ] {
        assert_is_masked(&commands, &format!("{variable}{line}\n"), secret);
    }

    for key in ["certificateKey:\n", "certifcateKy: \""] {
        let file = format!("{JOIN}controlPlane:\n  {key}{CERTIFICATE_KEY}\n");
        assert_is_masked(&commands, &file, &CERTIFICATE_KEY[..8]);
    }
}

#[test]
fn an_error_about_a_workflow_has_no_secret() {
    for task in [
        "{name: login, cmd: tool, args: [--password, Zq18flag9], timout: 1m}",
        "{name: login, cmd: tool, args: [--certificate-key, Zq18flag9], timout: 1m}",
        "{name: login, cmd: tool, args: [--password, 'ab{{Zq18flag9}}']}",
        "{name: login, cmd: tool, env: {DB_PASSWORD: '{{Zq18flag9'}}",
    ] {
        let file = format!("version: 2\ntasks:\n- {task}\n");

        assert_is_masked(&["lint f.yaml", "run f.yaml"], &file, "Zq18");
    }
}

#[test]
fn a_secret_variable_is_masked_in_base64() {
    let workflow = r#"
version: 1
tasks:
- name: print
  cmd: bash
  args:
  - -c
  - |
    for user in "" bot: bot1: $(printf %050d:); do echo "$user$CI_JOB_TOKEN" | base64; done
"#;

    // A piece of the token at each of the three offsets.
    for encoded in ["MTZjaUpv", "NmNpSm9i", "cTE2Y2lK"] {
        assert_is_masked(&["run -v f.yaml --artifacts out"], workflow, encoded);
    }
}
