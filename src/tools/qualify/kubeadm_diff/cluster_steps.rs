//! What the steps of a test have written in a real cluster. Each step that expects `changes` is compared like a scenario.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use joinder_model::event::snapshot::{Fields, Snapshot};
use joinder_model::event::{Event, Evidence};
use semver::Version;

use super::observation::{KubeadmOutcome, Observation, Observations, Subject};
use super::observe::apply_placeholders;
use super::placeholders::Placeholders;
use super::requests::deletion;
use super::store;

/// Collects the observations of one round from its events.
#[derive(Default)]
pub(crate) struct StepRecorder {
    test: String,
    cluster_name: String,
    run_id: String,
    task: RunningTask,
    observations: Observations,
}

#[derive(Default)]
struct RunningTask {
    name: String,
    before: Option<Snapshot>,
    /// The version of Kubernetes, once the step has passed.
    passed_with: Option<Version>,
}

impl StepRecorder {
    pub(crate) fn new(test: String, cluster_name: String) -> Self {
        Self {
            test,
            cluster_name,
            ..Self::default()
        }
    }

    pub(crate) fn apply(&mut self, event: &Event) {
        match event {
            Event::RunStarted { run_id, .. } => self.run_id.clone_from(run_id),
            Event::TaskStarted { name, .. } => {
                self.task = RunningTask {
                    name: name.clone(),
                    ..RunningTask::default()
                };
            }
            Event::Evidence { evidence, .. } => self.apply_evidence(evidence),
            _ => {}
        }
    }

    /// Stores the observations next to the ledger, if there are any. Returns the path of the file.
    pub(crate) fn save(&self, directory: &Path) -> io::Result<Option<PathBuf>> {
        if self.observations.is_empty() {
            return Ok(None);
        }
        let path = steps_path(directory, &self.run_id);
        store::save(&path, &self.observations)?;
        Ok(Some(path))
    }

    fn apply_evidence(&mut self, evidence: &Evidence) {
        match evidence {
            Evidence::BeforeStep { snapshot } => self.task.before = Some(snapshot.clone()),
            Evidence::StepEnded {
                outcome,
                kubernetes: Some(version),
                ..
            } if outcome.passed() => {
                self.task.passed_with = version.trim_start_matches('v').parse().ok();
            }
            Evidence::AfterStep { snapshot } => {
                if let Some(observation) = self.observe(snapshot) {
                    let name = format!("{}; task: {}", self.test, self.task.name);
                    self.observations.insert(name, observation);
                }
            }
            _ => {}
        }
    }

    /// `None` if the step has failed or a snapshot is incomplete, which the test's own result shows.
    fn observe(&self, after: &Snapshot) -> Option<Observation> {
        let before = self.task.before.as_ref()?;
        let version = self.task.passed_with.as_ref()?;
        if before.find_gap().is_some() || after.find_gap().is_some() {
            return None;
        }

        let mut placeholders = Placeholders::new(version, after.time);
        placeholders.learn_text(&self.cluster_name, "$CLUSTER");
        for prefix in &after.address_prefixes {
            placeholders.learn_text(prefix, "$SUBNET.");
        }
        for (age, snapshot) in [("existing", before), ("new", after)] {
            for (path, fields) in snapshot.files() {
                placeholders.learn_key(age, &path, fields);
            }
        }

        Some(Observation {
            command: self.task.name.clone(),
            // A change is reported for the earliest step that shows it.
            scenario_size: self.observations.len(),
            outcome: KubeadmOutcome::Exited(0),
            documents: apply_placeholders(find_effects(before, after), &placeholders),
            ..Observation::default()
        })
    }
}

pub(crate) fn steps_path(directory: &Path, run_id: &str) -> PathBuf {
    directory.join(format!("kubeadm-steps-{run_id}.json.gz"))
}

/// The documents that were written or deleted.
fn find_effects(before: &Snapshot, after: &Snapshot) -> Vec<(Subject, Fields)> {
    let mut old_documents = list_documents(before);

    let mut effects = Vec::new();
    for (subject, fields) in list_documents(after) {
        if old_documents.remove(&subject).as_ref() != Some(&fields) {
            effects.push((subject, fields));
        }
    }
    effects.extend(
        old_documents
            .into_keys()
            .map(|subject| (subject, deletion())),
    );
    effects
}

fn list_documents(snapshot: &Snapshot) -> BTreeMap<Subject, Fields> {
    let mut documents = BTreeMap::new();
    for (path, fields) in snapshot.files() {
        documents.insert(Subject::File(path), fields.clone());
    }
    for (name, fields) in snapshot.objects.iter().flatten() {
        documents.insert(Subject::Object(name.clone()), fields.clone());
    }
    documents
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use joinder_model::event::snapshot::NodeFiles;

    use super::super::changes::find_changes;
    use super::super::observation::BuildResults;
    use super::super::report::DiffReport;
    use super::*;
    use joinder_checks::judge::Conclusion;

    fn observe_join(cluster: &str, prefix: &str, flag: &str) -> Observations {
        let empty = Snapshot::empty(Timestamp::UNIX_EPOCH);
        let manifest = Fields::from([("command".to_owned(), vec![flag.to_owned()])]);
        let files = NodeFiles {
            documents: [("/etcd.yaml".to_owned(), manifest)].into(),
            ..NodeFiles::default()
        };
        let snapshot = Snapshot {
            address_prefixes: vec![prefix.to_owned()],
            nodes: [("cp2".to_owned(), Ok(files))].into(),
            ..empty.clone()
        };

        let mut recorder = StepRecorder::new("test".into(), cluster.into());
        recorder.task = RunningTask {
            name: "join".into(),
            before: Some(empty),
            passed_with: Some(Version::new(1, 36, 3)),
        };
        recorder.apply_evidence(&Evidence::AfterStep { snapshot });
        recorder.observations
    }

    #[test]
    fn another_port_is_a_change_but_the_name_the_subnet_and_the_order_of_members_are_not() {
        let old = observe_join(
            "one",
            "10.0.1.",
            "--initial-cluster=one-1=10.0.1.1:2380,one-2=10.0.1.2:2380",
        );
        let same = observe_join(
            "two",
            "10.0.2.",
            "--initial-cluster=two-2=10.0.2.2:2380,two-1=10.0.2.1:2380",
        );
        let other = observe_join(
            "one",
            "10.0.1.",
            "--initial-cluster=one-1=10.0.1.1:2380,one-2=10.0.1.2:2379",
        );

        assert!(find_changes(&old, &same, &[]).is_empty());
        let diff = find_changes(&old, &other, &[])[0].to_block();
        assert!(
            diff.contains("# test; task: join\n  cp2:/etcd.yaml\n"),
            "{diff}"
        );
        assert!(diff.contains("$CLUSTER-2=$SUBNET.2:2379"), "{diff}");
    }

    #[test]
    fn a_changed_step_is_listed_once_and_a_lost_file_is_no_pass() {
        let directory = tempfile::tempdir().unwrap();
        let [old, new, lost] = ["old", "new", "lost"].map(|run| steps_path(directory.path(), run));
        let observe = |flag| observe_join("one", "10.0.1.", flag);
        store::save(&old, &observe("--port=1")).unwrap();
        store::save(&new, &observe("--port=2")).unwrap();
        let scenarios = BuildResults {
            observations: observe("--same"),
            ..BuildResults::default()
        };
        let mut report = DiffReport::new(&scenarios, &scenarios);
        report.require_acceptance("");

        assert!(report.add_steps("first", &old, &new).contains("--port=2"));
        assert_eq!(report.add_steps("second", &old, &new), "");
        store::save(&new, &observe("--port=3")).unwrap();
        assert!(
            report
                .add_steps("other value", &old, &new)
                .contains("--port=3")
        );
        assert_eq!(report.conclusion(), Conclusion::Failed);

        report.accept_all();
        assert_eq!(report.conclusion(), Conclusion::Passed);

        report.add_steps("third", &old, &lost);
        assert_eq!(report.conclusion(), Conclusion::Inconclusive);
    }

    fn with_field(file: &str, field: &str, value: &str) -> BuildResults {
        let fields = Fields::from([(field.to_owned(), vec![value.to_owned()])]);
        let observation = Observation {
            outcome: KubeadmOutcome::Exited(0),
            documents: vec![(Subject::File(file.to_owned()), fields)],
            ..Observation::default()
        };
        BuildResults {
            observations: [("init".to_owned(), observation)].into(),
            ..BuildResults::default()
        }
    }

    #[test]
    fn a_listed_tag_in_another_field_is_no_further_change() {
        let directory = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|run| steps_path(directory.path(), run));

        for (field, before, after, count) in [
            ("etcd.local.imageTag", "3.7.0-0", "3.7.3-0", 1),
            ("pulled", "b.test/etcd:3.7.0-0", "b.test/etcd:3.7.3-0", 1),
            ("etcd.local.imageTag", "3.7.0-0", "3.7.4-0", 2),
        ] {
            let mut report = DiffReport::new(
                &with_field("/etcd.yaml", "image", "a.test/etcd:3.7.0-0"),
                &with_field("/etcd.yaml", "image", "a.test/etcd:3.7.3-0"),
            );
            store::save(&old, &with_field("cp1:/b", field, before).observations).unwrap();
            store::save(&new, &with_field("cp1:/b", field, after).observations).unwrap();

            report.add_steps("test", &old, &new);

            let summary = report.summary();
            assert!(summary.contains(&format!("changes: {count}")), "{summary}");
        }
    }

    #[test]
    fn the_same_edit_in_a_further_file_is_listed_but_is_no_further_change() {
        let directory = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|run| steps_path(directory.path(), run));
        let observe = |file: &str, user: &str, usage: &str| {
            let field = format!("users[{user}].user.client-certificate-data.keyUsage");
            with_field(file, &field, usage)
        };
        let mut report = DiffReport::new(
            &observe("/a.conf", "a", "x y"),
            &observe("/a.conf", "a", "x"),
        );
        report.require_acceptance("");
        report.accept_all();

        for (file, expected) in [
            ("cp1:/a.conf", Conclusion::Passed),
            ("cp1:/b.conf", Conclusion::Failed),
        ] {
            store::save(&old, &observe(file, "cp1", "x y").observations).unwrap();
            store::save(&new, &observe(file, "cp1", "x").observations).unwrap();
            report.add_steps("test", &old, &new);
            assert_eq!(report.conclusion(), expected, "{file}");
        }

        report.require_acceptance("");
        assert!(report.summary().contains("changes: 1;"));
        assert!(report.findings().contains(" | `/a.conf`, `/b.conf` |\n"));
    }

    #[test]
    fn a_listed_change_only_hides_the_same_change_of_the_same_file() {
        let directory = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|run| steps_path(directory.path(), run));
        let with_mode = |file: &str, mode: &str| with_field(file, "(mode)", mode);
        let mut report = DiffReport::new(
            &with_mode("/etcd.yaml", "0600"),
            &with_mode("/etcd.yaml", "0644"),
        );

        for (file, is_listed) in [("cp1:/etcd.yaml", false), ("cp1:/ca.key", true)] {
            store::save(&old, &with_mode(file, "0600").observations).unwrap();
            store::save(&new, &with_mode(file, "0644").observations).unwrap();
            assert_eq!(
                report.add_steps("test", &old, &new).contains(file),
                is_listed,
                "{file}"
            );
        }
    }
}
