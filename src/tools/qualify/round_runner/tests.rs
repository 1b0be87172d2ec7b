//! Whole comparisons, with an executor that plans each case and makes up its result.

use std::cell::RefCell;

use async_trait::async_trait;
use serde_json::json;
use tempfile::TempDir;

use super::*;
use crate::test_list::load_tests;
use crate::{Exemption, KubeadmResult};
use joinder_checks::judge::Conclusion;
use joinder_model::event::UsedImage;
use joinder_run::runner::{Connectivity, OnEvent, assignments};
use joinder_run::split::Durations;
use joinder_system::append_log::AppendLog;

const VERSION: &str = "v1.36.3";

/// The text of the user's kubeadm is the outcome of its rounds. The release passes.
struct FakeExecutor {
    ledger: PathBuf,
    runs: RefCell<Vec<RunSpec>>,
}

#[async_trait(?Send)]
impl Executor for FakeExecutor {
    async fn execute(
        &self,
        spec: &RunSpec,
        artifacts: &Path,
        _: OnEvent<'_>,
    ) -> anyhow::Result<()> {
        self.runs.borrow_mut().push(spec.clone());
        let plan = spec.plan().expect("a valid case");
        let outcome = match &spec.cluster.kubeadm {
            Some(path) => std::fs::read_to_string(path)?,
            None => "passed".to_owned(),
        };
        anyhow::ensure!(outcome != "crash", "it was killed");
        std::fs::create_dir(artifacts).expect("each round has its own directory");

        let key = spec.cluster.ledger_key();
        let reasons =
            Vec::from_iter((outcome == "failed").then(|| json!({"check": "join", "saw": "panic"})));
        let round = json!({
            "format": 1, "run": random::run_id()?, "joinder": "0", "began": "2026-12-24T00:00:00Z", "round": 1, "seed": 1,
            "workflow": plan.file, "case": assignments(&plan.matrix_values).join(" "),
            "kubernetes": VERSION, "etcd": "3.6.8", "image": spec.cluster.image,
            "custom": key.customizations, "inputs_id": key.inputs_id,
            "outcome": outcome, "reasons": reasons, "ms": {"case": 1},
        });
        Ok(AppendLog::open(&self.ledger)?.append(&round.to_string())?)
    }
}

struct Qualification {
    runs: Vec<RunSpec>,
    conclusions: Vec<Conclusion>,
    page: String,
}

impl Qualification {
    fn count_new_and_old_runs(&self) -> (usize, usize) {
        let new = self
            .runs
            .iter()
            .filter(|spec| spec.cluster.kubeadm.is_some())
            .count();
        (new, self.runs.len() - new)
    }
}

/// Compares a kubeadm with its release in one test, and continues from what `directory` has.
async fn qualify(directory: &TempDir, kubeadm: &str, budget: Duration) -> Qualification {
    let path = directory.path().join("kubeadm");
    std::fs::write(&path, kubeadm).unwrap();
    let cluster = ClusterOptions {
        kubeadm: Some(path),
        patience: Some(2),
        connectivity: Connectivity {
            online: false,
            offline: true,
        },
        ..ClusterOptions::default()
    };
    let mut tests = load_tests(None, &cluster, &Durations::default())
        .unwrap()
        .tests;
    tests.retain(|test| test.workflow == "faults/disk-full");

    let old = Candidate::new(VERSION.into(), cluster.without_own_build());
    let mut comparison = Comparison::new(Candidate::new(VERSION.into(), cluster), old, tests);
    let folder = ComparisonFolder::new(directory.path().to_owned());
    folder.read_rounds(&mut comparison).unwrap();
    comparison.kubeadm = KubeadmResult::NotApplicable(Exemption::OtherPart);

    let image = UsedImage {
        name: "node".into(),
        kubernetes: VERSION.into(),
        etcd: "3.6.8".into(),
        custom_id: None,
    };
    let executor = FakeExecutor {
        ledger: folder.ledger_path(),
        runs: RefCell::default(),
    };
    let runner = RoundRunner {
        executor: &executor,
        images: &ImagePair {
            new: image.clone(),
            old: image,
        },
        folder: &folder,
        stop: &Stop::new(),
        show_message: &|_| {},
        cluster_names: vec!["qualify".into()],
        cpu_count: 2,
        outbox: None,
        started: Instant::now(),
    };
    runner
        .run_missing_rounds(&mut comparison, budget)
        .await
        .unwrap();

    let page = folder.write_page(&comparison).unwrap();
    Qualification {
        runs: executor.runs.take(),
        conclusions: page.conclusions,
        page: page.markdown,
    }
}

#[tokio::test]
async fn a_failure_is_confirmed_on_both_sides_and_only_a_new_build_runs_again() {
    let directory = TempDir::new().unwrap();

    let broken = qualify(&directory, "failed", Duration::MAX).await;
    assert_eq!(broken.count_new_and_old_runs(), (3, 3));
    assert_eq!(
        broken.conclusions,
        [Conclusion::Failed, Conclusion::NotApplicable]
    );
    assert!(
        broken.page.contains("/kubeadm --patience 2 --offline`"),
        "{}",
        broken.page
    );
    assert!(broken.runs.iter().all(|spec| spec.cluster.is_offline()));

    let unchanged = qualify(&directory, "failed", Duration::MAX).await;
    assert_eq!(unchanged.count_new_and_old_runs(), (0, 0));
    assert_eq!(
        unchanged.conclusions,
        [Conclusion::Failed, Conclusion::NotApplicable]
    );

    let fixed = qualify(&directory, "passed", Duration::MAX).await;
    assert_eq!(fixed.count_new_and_old_runs(), (1, 0));
    assert_eq!(
        fixed.conclusions,
        [Conclusion::Passed, Conclusion::NotApplicable]
    );
}

#[tokio::test]
async fn a_round_without_a_result_is_inconclusive_and_not_repeated() {
    let result = qualify(&TempDir::new().unwrap(), "crash", Duration::MAX).await;

    assert_eq!(result.count_new_and_old_runs().0, 1);
    assert_eq!(
        result.conclusions,
        [
            Conclusion::Inconclusive,
            Conclusion::NotApplicable,
            Conclusion::NotAttempted
        ]
    );
}

#[tokio::test]
async fn the_old_side_does_not_run_a_general_test_that_the_new_one_passes() {
    let result = qualify(&TempDir::new().unwrap(), "passed", Duration::MAX).await;

    assert_eq!(result.count_new_and_old_runs(), (1, 0));
    assert_eq!(
        result.conclusions,
        [Conclusion::Passed, Conclusion::NotApplicable]
    );
}

#[tokio::test]
async fn no_round_starts_after_the_budget() {
    let result = qualify(&TempDir::new().unwrap(), "passed", Duration::ZERO).await;

    assert!(result.runs.is_empty());
    assert!(result.conclusions.contains(&Conclusion::Inconclusive));
}
