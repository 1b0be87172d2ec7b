//! Turns the record of a scenario into an observation.

use std::collections::{BTreeMap, BTreeSet};

use joinder_model::event::upstream::kubeadm::find_error;
use joinder_system::process::Pipe;
use joinder_system::secret::mask;
use semver::Version;
use serde::de::IgnoredAny;

use super::kubeadm_output::{self, TEMPORARY_DIRECTORY};
use super::observation::{KubeadmOutcome, Observation, Subject};
use super::placeholders::{Placeholders, count_given_secrets};
use super::record::Record;
use super::requests::{WrittenObjects, deletion};
use super::scenario::Scenario;
use joinder_cluster::snapshot::FieldCache;
use joinder_cluster::snapshot::credentials::PEM_START;
use joinder_model::event::snapshot::Fields;

pub(super) struct Observer {
    /// That of the kubeadm which has made the records.
    version: Version,
    /// That of the API server, as in `v1.36.3`.
    pub(super) server_version: Option<String>,
    cache: FieldCache,
}

impl Observer {
    pub(super) fn new(version: Version) -> Self {
        Self {
            version,
            server_version: None,
            cache: FieldCache::default(),
        }
    }

    pub(super) fn observe(&mut self, scenario: &Scenario, record: &Record) -> Observation {
        let (outcome, message) = read_outcome(record);
        let mut observation = Observation {
            command: scenario
                .args
                .split(' ')
                .next()
                .unwrap_or_default()
                .to_owned(),
            scenario_size: scenario.size(),
            description: Some(scenario.describe()),
            since: scenario.since,
            settings: scenario.settings(),
            minor: self.version.minor,
            relations: scenario.relations.clone(),
            outcome,
            message: mask(&message).into_owned(),
            ..Observation::default()
        };
        if !matches!(outcome, KubeadmOutcome::Exited(_)) {
            return observation;
        }

        let placeholders = self.prepare_placeholders(record);
        let mut documents = self.read_effects(record);
        if scenario.is_dry_run() {
            let subjects = documents
                .iter()
                .map(|(subject, _)| subject)
                .filter(|subject| !is_temporary(subject));
            observation.dry_run_effects = subjects
                .map(|subject| placeholders.replace_in_subject(subject.clone()))
                .collect();
        }
        if observation.has_succeeded() {
            documents.extend(self.read_output(scenario, record));
            observation.has_invalid_json =
                scenario.args.contains("--output=json") && !is_json(&record.stdout);
        } else {
            // How far a command gets before it fails may depend on the order of a Go map.
            documents.clear();
        }
        documents.extend(list_document(
            Subject::Preflight,
            kubeadm_output::failed_preflight_checks(&record.stderr),
        ));
        documents.extend(list_document(
            Subject::Pulls,
            pulled_images(&record.runtime_log),
        ));

        observation.documents = apply_placeholders(documents, &placeholders);
        observation
    }

    fn prepare_placeholders(&mut self, record: &Record) -> Placeholders {
        let mut placeholders = Placeholders::new(&self.version, record.time);
        if let Some(version) = &self.server_version {
            placeholders.learn_version(version);
        }
        for (age, files) in [("existing", &record.before), ("new", &record.after)] {
            for (path, file) in files
                .iter()
                .filter(|(_, file)| file.content.starts_with(PEM_START))
            {
                placeholders.learn_key(age, path, &self.cache.parse(&file.content));
            }
        }
        placeholders
    }

    /// What has really changed: files, API objects and services.
    fn read_effects(&mut self, record: &Record) -> Vec<(Subject, Fields)> {
        let mut documents = WrittenObjects::from_audit_log(&record.requests, &mut self.cache).0;
        documents.extend(list_document(Subject::Services, record.services.lines()));

        for (path, file) in &record.after {
            if record.before.get(path) != Some(file) {
                let mut fields = Fields::clone(&self.cache.parse(&file.content));
                fields.insert("(mode)".to_owned(), vec![format!("{:04o}", file.mode)]);
                fields.insert(
                    "(owner)".to_owned(),
                    vec![format!("{}:{}", file.user, file.group)],
                );
                documents.push((Subject::File(path.clone()), fields));
            }
        }
        for path in record
            .before
            .keys()
            .filter(|path| !record.after.contains_key(*path))
        {
            documents.push((Subject::File(path.clone()), deletion()));
        }
        documents
    }

    fn read_output(&mut self, scenario: &Scenario, record: &Record) -> Vec<(Subject, Fields)> {
        let stdout = &record.stdout;
        let mut documents = WrittenObjects::from_dry_run(stdout, &mut self.cache).0;
        for (path, content) in kubeadm_output::dry_run_files(stdout) {
            if !record
                .after
                .values()
                .any(|file| file.content.trim_end() == content.trim_end())
            {
                documents.push((
                    Subject::File(path.to_owned()),
                    Fields::clone(&self.cache.parse(content)),
                ));
            }
        }

        let mut output = if scenario.compares_output {
            Fields::clone(&self.cache.parse(&kubeadm_output::without_log_lines(stdout)))
        } else {
            Fields::from([(
                "join command".to_owned(),
                kubeadm_output::join_commands(stdout),
            )])
        };
        let secret_count = count_given_secrets(stdout) + count_given_secrets(&record.stderr);
        output.insert(
            "(printed secrets)".to_owned(),
            vec![secret_count.to_string()],
        );
        documents.push((Subject::Output, output));
        documents
    }
}

fn read_outcome(record: &Record) -> (KubeadmOutcome, String) {
    if let Some(panic) = kubeadm_output::find_panic(&record.stderr) {
        return (KubeadmOutcome::Panicked, panic);
    }
    match record.exit.trim() {
        "0" => (KubeadmOutcome::Exited(0), String::new()),
        "waits" => (
            KubeadmOutcome::Waits,
            format!("its last line is: {}", last_line(&record.stdout)),
        ),
        "timeout" => (
            KubeadmOutcome::Unknown,
            "it has not ended in time".to_owned(),
        ),
        other => match other.parse() {
            Ok(code) => (KubeadmOutcome::Exited(code), read_error(&record.stderr)),
            Err(_) => (
                KubeadmOutcome::Unknown,
                format!("it could not be prepared: {}", last_line(&record.setup)),
            ),
        },
    }
}

fn read_error(stderr: &str) -> String {
    let lines: Vec<_> = stderr
        .lines()
        .map(|line| (Pipe::Err, line.to_owned()))
        .collect();
    find_error(&lines).unwrap_or_else(|| last_line(stderr).to_owned())
}

fn pulled_images(containerd_log: &str) -> BTreeSet<&str> {
    let requests = containerd_log.split(r#"PullImage \""#).skip(1);
    requests
        .filter_map(|rest| rest.split('\\').next())
        .collect()
}

fn last_line(text: &str) -> &str {
    text.trim_end().lines().next_back().unwrap_or_default()
}

fn is_json(text: &str) -> bool {
    serde_json::Deserializer::from_str(text)
        .into_iter::<IgnoredAny>()
        .all(|document| document.is_ok())
}

fn is_temporary(subject: &Subject) -> bool {
    matches!(subject, Subject::File(path) if path.contains(TEMPORARY_DIRECTORY))
}

/// `None` if there are no items.
fn list_document<'a>(
    subject: Subject,
    items: impl IntoIterator<Item = &'a str>,
) -> Option<(Subject, Fields)> {
    let items: Vec<String> = items.into_iter().map(str::to_owned).collect();
    (!items.is_empty()).then(|| (subject, Fields::from([(String::new(), items)])))
}

/// Documents whose names differ only in a random part become one, with the values of both.
pub(super) fn apply_placeholders(
    documents: Vec<(Subject, Fields)>,
    placeholders: &Placeholders,
) -> Vec<(Subject, Fields)> {
    let mut merged: BTreeMap<Subject, Fields> = BTreeMap::new();
    for (subject, fields) in documents {
        let document = merged
            .entry(placeholders.replace_in_subject(subject))
            .or_default();
        for (path, values) in placeholders.replace_in_fields(fields) {
            let known = document.entry(path).or_default();
            if *known != values {
                known.extend(values);
            }
        }
    }

    // kubeadm prints some lines in the order of a Go map, and tokens in that of their random IDs.
    for (path, values) in merged.get_mut(&Subject::Output).into_iter().flatten() {
        if path.is_empty() || path.starts_with("BootstrapToken.") {
            values.sort();
        }
    }
    merged.into_iter().collect()
}
