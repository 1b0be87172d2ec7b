//! What `scripts/fuzz` checks: one function for each parser that joinder has of its own. Each takes any bytes, and must neither panic
//! nor hang. An input that has made one fail goes into `tests/.fuzz/seeds`, where the test below finds it.

use std::fs;
use std::path::Path;

use joinder_diagnosis::{Clues, Source, diagnose};
use joinder_kinder::migrate::migrate_workflow;
use joinder_model::event::upstream::kubeadm;
use joinder_run::kinder_language::plan_workflow_text;
use joinder_run::planner::PlanOptions;
use joinder_run::replay::Replay;
use joinder_system::process::{LineSplitter, Pipe};
use joinder_system::secret::Redactor;

/// Plans the input as a workflow. If it is refused, the error must have a message.
pub fn workflow(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    if let Err(problems) =
        plan_workflow_text(Path::new("workflow.yaml"), &text, &PlanOptions::default())
    {
        assert!(!problems.to_string().is_empty());
    }
}

/// Migrates the input as a workflow of kinder's to joinder's language. If it is refused, the error
/// must have a message.
pub fn kinder_workflow(input: &[u8]) {
    with_file("workflow.yaml", input, |_, file| {
        if let Err(problems) = migrate_workflow(file, &PlanOptions::default()) {
            assert!(!problems.to_string().is_empty());
        }
    });
}

/// Takes the input as a run's `events.jsonl`: makes all reports from it, and judges it again.
pub fn events(input: &[u8]) {
    with_file("events.jsonl", input, |folder, _| {
        let mut replay = Replay::default();
        let _ = joinder_report::rebuild_report_with(folder, |entry| drop(replay.apply(entry)));
    });
}

/// Reads the input as a ledger of rounds. If it is accepted, it must give a table or a warning.
pub fn ledger(input: &[u8]) {
    with_file("rounds.jsonl", input, |_, file| {
        if let Ok(merged) = joinder_model::ledger::merge_ledgers(&[file.to_owned()]) {
            assert!(!merged.table.is_empty() || !merged.warnings.is_empty());
        }
    });
}

/// Parses the input as lines that joinder and its agent in a node send each other.
pub fn protocol(input: &[u8]) {
    joinder_agent::fuzzing::check_protocol(input);
}

/// Takes the input as kubeadm's standard error: splits it into lines, removes secrets, and searches
/// it for phases, the final error and its cause. Most results are dropped, because only a panic matters.
pub fn kubeadm_output(input: &[u8]) {
    let redactor = Redactor::default();
    let mut redacted_lines = redactor.lines();
    let mut output = Vec::new();
    let mut on_line = |line: String, continues| {
        output.push((Pipe::Err, redacted_lines.redact_piece(&line, continues)));
    };

    let mut splitter = LineSplitter::default();
    splitter.feed(input, &mut on_line);
    splitter.flush(&mut on_line);

    for (_, line) in &output {
        kubeadm::span_begun_by(line);
        kubeadm::parse_phase(line);
    }
    if let Some(error) = kubeadm::find_error(&output) {
        kubeadm::failed_phase(&error);
        assert!(error.ends_with(kubeadm::strip_phase(&error)));
    }

    let mut clues = Clues::default();
    clues
        .read_text(Source::File("input".into()), input)
        .expect("bytes can be read");
    let diagnoses = diagnose(&clues);
    assert!(!diagnoses.is_empty());
    assert!(
        diagnoses
            .iter()
            .all(|diagnosis| !diagnosis.rows().is_empty())
    );
}

/// etcd's log, metrics and errors, and the kubelet's journal.
pub fn etcd_output(input: &[u8]) {
    joinder_agent::fuzzing::check_etcd_output(input);
}

/// HTTP/2 frames between kubeadm and etcd.
pub fn proxy_frames(input: &[u8]) {
    joinder_agent::fuzzing::check_proxy_frames(input);
}

/// Writes `content` to a file of this name in a temporary folder, and calls `check` with the paths
/// of the folder and the file.
fn with_file(name: &str, content: &[u8], check: impl FnOnce(&Path, &Path)) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join(name);
    fs::write(&file, content).expect("a temporary file");
    check(folder.path(), &file);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_seed_makes_its_target_fail() {
        let targets = [
            ("workflow", workflow as fn(&[u8])),
            ("kinder_workflow", kinder_workflow),
            ("events", events),
            ("ledger", ledger),
            ("protocol", protocol),
            ("kubeadm_output", kubeadm_output),
            ("etcd_output", etcd_output),
            ("proxy_frames", proxy_frames),
        ];
        assert_eq!(
            fs::read_dir("tests/.fuzz/targets").expect("listed").count(),
            targets.len()
        );

        for (name, check) in targets {
            for seed in fs::read_dir(Path::new("tests/.fuzz/seeds").join(name)).expect(name) {
                check(&fs::read(seed.expect("an entry").path()).expect("read"));
            }
        }
    }
}
