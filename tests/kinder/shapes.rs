//! The workflows in `workflows/kinder`, called shapes: each check in their shell scripts really fails when it does not hold.

use std::fs;
use std::path::{Path, PathBuf};

use crate::assertions::assert_contains;
use crate::support::{ProcessOutput, Rig};

fn shapes_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("workflows/kinder")
}

/// Why this line of a script under `set -euo pipefail` would hide a failure, or fail by chance. `None` if the line is sound.
fn find_shell_pitfall(line: &str) -> Option<&'static str> {
    if line.starts_with("! ") {
        return Some("`set -e` does not end a script for a command with `!`");
    }

    // Text in single quotes may be an awk program, which has `&&` too.
    let unquoted: String = line.split('\'').step_by(2).collect();
    if unquoted.contains(" && ") && !unquoted.contains(" || ") && !unquoted.starts_with("if ") {
        return Some("`set -e` does not end a script for what is before `&&`");
    }

    if line.contains("| grep -q") {
        return Some(
            "with `pipefail` whoever writes to `grep -q` may fail, as it ends at the first match",
        );
    }
    None
}

#[test]
fn what_a_shapes_script_demands_can_fail() {
    let mut problems = Vec::new();
    let mut script_count = 0;

    for entry in fs::read_dir(shapes_dir()).expect("a folder") {
        let path = entry.expect("an entry").path();
        let text = fs::read_to_string(&path).expect("UTF-8");
        let lines: Vec<&str> = text.lines().collect();

        for (index, line) in lines.iter().enumerate() {
            let place = format!("{}:{}", path.display(), index + 1);
            if let Some(pitfall) = find_shell_pitfall(line.trim()) {
                problems.push(format!("{place}: {pitfall}: {line}"));
            }

            let begins_script = *line == "  - |";
            if begins_script {
                script_count += 1;
                if lines[index + 1].trim() != "set -euo pipefail" {
                    problems.push(format!("{place}: a script that does not end at a failure"));
                }
            }
        }
    }

    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(script_count > 15, "{script_count}");
}

#[test]
fn a_weak_line_is_seen() {
    for line in ["! docker exec x test -e y", "a && ! b", "a | grep -q b"] {
        assert!(find_shell_pitfall(line).is_some(), "{line}");
    }
    for line in [
        "docker exec x test ! -e y",
        "a && b || { echo no; exit 1; }",
        "grep -q b <<<\"$a\"",
    ] {
        assert_eq!(find_shell_pitfall(line), None, "{line}");
    }
}

/// A stand-in for `docker exec … kubectl` in a cluster of one node of v1.36.3. The API server's pod is ready if `$ready` is `true`.
const FAKE_KUBECTL: &str = r#"case "$*" in
*"get nodes"*) echo "one-control-plane-1 Ready control-plane 1m v1.36.3" ;;
*=kube-apiserver*) echo "kube-apiserver-one $ready registry/kube-apiserver:v1.36.3"; ;;
*) part=${*##*component=}; part=${part%% *}; echo "$part-one true registry/$part:v1.36.3" ;;
esac"#;
/// A rig whose workflow imports one of the shapes' files of checks, and expects one node with `version_var` set to `version`.
fn rig_with_checks(tasks_file: &str, version_var: &str, version: &str) -> Rig {
    let vars = format!("vars: {{clusterName: one, nodes: 1, voters: 1, {version_var}: {version}}}");
    let rig = Rig::with_workflow(&format!(
        "version: 1\n{vars}\ntasks:\n- import: {tasks_file}\n"
    ));

    let tasks = fs::read_to_string(shapes_dir().join(tasks_file)).expect("read");
    rig.write(tasks_file, &tasks);
    rig
}

/// Makes `kinder` print one etcd member, whose line ends with this word for its role.
fn set_member_role(rig: &Rig, role: &str) {
    let line = format!(
        "1f, started, one-control-plane-1, https://172.17.0.2:2380, https://172.17.0.2:2379, {role}"
    );
    rig.add_program("kinder", &format!("echo '{line}'"));
}

/// Makes `docker` answer as [`FAKE_KUBECTL`], after a shell command that sets `$ready`.
fn set_pod_readiness(rig: &Rig, set_ready: &str) {
    rig.add_program("docker", &format!("{set_ready}\n{FAKE_KUBECTL}"));
}

/// Runs the checks with bash's `SECONDS` already past their deadline, so that they do not retry.
fn run_checks_once(rig: &Rig) -> ProcessOutput {
    rig.test_workflow_with_env("SECONDS", "3600")
}

#[test]
fn a_pod_that_is_not_ready_for_a_moment_is_checked_again_and_one_that_stays_so_fails() {
    let ready_from_second_call = "ready=$(cat looked 2>/dev/null || echo false); case \"$*\" in *=kube-apiserver*) echo true >looked ;; esac";

    // joinder and the real kinder have different words for a member's role, and the checks must read both.
    for (tasks_file, version_var, voter, learner) in [
        ("check-tasks.yaml", "kubernetesVersion", "false", "true"),
        (
            "check-upgraded-tasks.yaml",
            "upgradeVersion",
            "voter",
            "learner",
        ),
    ] {
        let rig = rig_with_checks(tasks_file, version_var, "v1.36.3");
        set_member_role(&rig, voter);

        set_pod_readiness(&rig, ready_from_second_call);
        rig.test_workflow(&[]).assert_exit_code(0);

        set_pod_readiness(&rig, "ready=false");
        run_checks_once(&rig).assert_exit_code(1);
        assert_contains(
            &rig.read("art/task-00-check-cluster-log.txt"),
            "kube-apiserver is ready in v1.36.3 on 0 control planes, and not on 1\nand it was still so",
        );

        set_member_role(&rig, learner);
        set_pod_readiness(&rig, "ready=true");
        run_checks_once(&rig).assert_exit_code(1);
        assert_contains(
            &rig.read("art/task-00-check-cluster-log.txt"),
            "etcd has 0 voters, and not 1",
        );
    }
}

#[test]
fn a_minor_version_stands_for_its_patch_versions_and_a_whole_one_for_itself() {
    for (tasks_file, version_var) in [
        ("check-tasks.yaml", "kubernetesVersion"),
        ("check-upgraded-tasks.yaml", "upgradeVersion"),
    ] {
        for (wanted, running, exit_code) in [
            ("v1.36", "v1.36.4", 0),
            ("v1.3", "v1.36.4", 1),
            ("v1.37", "v1.36.4", 1),
            ("v1.36.1", "v1.36.10", 1),
            ("v1.36.4", "v1.36.4", 0),
        ] {
            let rig = rig_with_checks(tasks_file, version_var, wanted);
            set_member_role(&rig, "false");
            let kubectl = FAKE_KUBECTL.replace("v1.36.3", running);
            rig.add_program("docker", &format!("ready=true\n{kubectl}"));

            run_checks_once(&rig).assert_exit_code(exit_code);
        }
    }
}
