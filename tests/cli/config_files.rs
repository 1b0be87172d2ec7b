//! What `--config`, `lint` and `--pod-template` say about users' files. The translation itself is tested in `src/cluster`.

use crate::labelled_inputs::check_labelled_inputs;

#[test]
fn each_labelled_file_gets_its_answer() {
    check_labelled_inputs(
        "tests/data/config-mistakes",
        "create cluster --dry-run --config",
    );
}

#[test]
fn each_labelled_workflow_gets_its_answer() {
    check_labelled_inputs("tests/data/workflow-mistakes", "run --dry-run");
}
