//! Which entries of an artifacts folder belong to a run, and how an earlier run makes room for the next.
//!
//! Everything else stays where it is, including what the tasks have written into the folder: a later workflow may read it.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, BufRead, Read};
use std::path::{Path, PathBuf};

use super::schedule::ScheduledCase;
use crate::pods::IN_PROGRESS_FOLDER;
use joinder_cluster::KubeconfigFile;
use joinder_model::event::{ClusterWatch, Event, EventRecord};
use joinder_model::record::{EVENTS_FILE, events_file};
use joinder_report::ArtifactsWriter;
use joinder_system::input;

const JUNIT_FILE: &str = "junit_runner.xml";
const KUBECONFIGS: [&str; 2] = ["kubeconfig", "management.kubeconfig"];
const KINDER_LANGUAGE: u32 = 1;
/// The folder for an earlier run whose ID is not known.
const UNNAMED_RUN: &str = "earlier";
/// A record's first case begins within this.
const MAX_HEAD_BYTES: u64 = 16 << 20;

/// Moves an earlier run in `dir` into a subfolder, so that the run `run_id` can write the files of its `schedule`.
///
/// # Errors
/// If the run would replace a file that is not from an earlier run. Nothing is moved then.
pub(super) fn make_room(dir: &Path, run_id: &str, schedule: &[ScheduledCase]) -> io::Result<()> {
    let names = list_names(dir)?;
    let earlier_run = EarlierRun::find(dir, &names);
    // A command that attaches to its Kubernetes Job again continues its own run.
    if earlier_run.id.as_deref() == Some(run_id) {
        return Ok(());
    }

    let mut kubeconfigs = Vec::new();
    for name in names.difference(&earlier_run.names) {
        if !is_written_by(schedule, name) {
            continue;
        }
        let path = dir.join(name);
        match KubeconfigFile::recognize(&path) {
            Some(kubeconfig) => kubeconfigs.push(kubeconfig),
            None => return Err(foreign_file_error(&path)),
        }
    }

    earlier_run.move_into_subfolder(dir)?;
    // The kubeconfig of a kept cluster only moves if its name is needed. `scale`, for example, leaves it.
    kubeconfigs
        .iter()
        .try_for_each(KubeconfigFile::move_into_folder_of_run)
}

/// Fails if `dir` has an entry with one of these names. For a folder that joinder has not used yet.
pub(crate) fn check_names_are_free(dir: &Path, names: &[&str]) -> io::Result<()> {
    let mut paths = names.iter().map(|name| dir.join(name));
    match paths.find(|path| path.symlink_metadata().is_ok()) {
        Some(path) => Err(foreign_file_error(&path)),
        None => Ok(()),
    }
}

fn foreign_file_error(path: &Path) -> io::Error {
    let message = format!(
        "{} is not from an earlier run, and joinder needs that name; move it, or name another directory for the artifacts",
        path.display()
    );
    io::Error::new(io::ErrorKind::AlreadyExists, message)
}

fn list_names(dir: &Path) -> io::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for entry in fs::read_dir(dir)? {
        // joinder's own names are UTF-8.
        names.extend(entry?.file_name().into_string());
    }
    Ok(names)
}

/// Whether a run may write this entry of its folder. Its pages do not count, because they give way to other files.
fn is_written_by(schedule: &[ScheduledCase], name: &str) -> bool {
    if [EVENTS_FILE, JUNIT_FILE, IN_PROGRESS_FOLDER].contains(&name) {
        return true;
    }
    let [only_case] = schedule else {
        return starts_with_number(name) && schedule.iter().any(|case| case.folder_name() == name);
    };

    let plan = &only_case.plan;
    is_task_log(name)
        || cluster_log_names(plan.language.version(), plan.watch.as_ref()).contains(&name)
        || (plan.creates_nodes() && KUBECONFIGS.contains(&name))
}

/// Where a case may keep logs of its cluster.
fn cluster_log_names(language: u32, watch: Option<&ClusterWatch>) -> &'static [&'static str] {
    if language != KINDER_LANGUAGE {
        &["nodes", "cluster-api", "kubeadm.log"]
    } else if watch.is_some_and(|watch| watch.is_enforced) {
        &["kubeadm.log"]
    } else {
        &[]
    }
}

/// As in `task-01-init-log.txt`.
fn is_task_log(name: &str) -> bool {
    name.ends_with("-log.txt") && name.strip_prefix("task-").is_some_and(starts_with_number)
}

/// As in `01-parallel`, the folder of a case.
fn starts_with_number(name: &str) -> bool {
    let (number, _rest) = name.split_once('-').unwrap_or_default();
    number.len() >= 2 && number.chars().all(|c| c.is_ascii_digit())
}

/// The record does not name all such folders, because it gets a case of `--jobs` only when that has ended.
fn is_case_folder(dir: &Path, name: &str) -> bool {
    let folder = dir.join(name);
    if !starts_with_number(name) || events_file(&folder).exists() {
        return false;
    }
    // On a full disk, a case may not get as far as its JUnit file.
    list_names(&folder)
        .is_ok_and(|names| names.contains(JUNIT_FILE) || names.iter().all(|name| is_task_log(name)))
}

/// What the last run in a folder has left there; nothing if there was none.
#[derive(Default)]
struct EarlierRun {
    id: Option<String>,
    names: BTreeSet<String>,
}

impl EarlierRun {
    /// `names` are all entries of `dir`.
    fn find(dir: &Path, names: &BTreeSet<String>) -> Self {
        let record = events_file(dir);
        let head = RecordHead::read(&record);
        // kinder itself writes no record.
        let has_kinder_run =
            names.contains(JUNIT_FILE) && names.iter().any(|name| is_task_log(name));
        if head.is_none() && !has_kinder_run {
            return Self::default();
        }

        let pages = ArtifactsWriter::list_reports(dir);
        let is_of_run = |name: &&String| {
            let path = dir.join(name);
            let is_implied_by_record = head
                .as_ref()
                .is_some_and(|head| path == record || head.implies(dir, name));
            *name == JUNIT_FILE
                || is_task_log(name)
                || pages.contains(&path)
                || is_implied_by_record
        };
        Self {
            names: names.iter().filter(is_of_run).cloned().collect(),
            id: head.and_then(|head| head.run_id),
        }
    }

    fn move_into_subfolder(&self, dir: &Path) -> io::Result<()> {
        if self.names.is_empty() {
            return Ok(());
        }
        let subfolder = create_new_folder(dir, self.id.as_deref().unwrap_or(UNNAMED_RUN))?;

        // The record goes last. If this is interrupted, it still tells the next run what is left to move.
        let mut names = Vec::from_iter(&self.names);
        names.sort_by_key(|name| name.starts_with(EVENTS_FILE));
        for name in names {
            fs::rename(dir.join(name), subfolder.join(name))?;
        }
        Ok(())
    }
}

/// Creates the folder `name` in `dir`, or else `name-2`, and so on.
fn create_new_folder(dir: &Path, name: &str) -> io::Result<PathBuf> {
    let mut path = dir.join(name);
    let mut number = 1;
    while path.symlink_metadata().is_ok() {
        number += 1;
        path = dir.join(format!("{name}-{number}"));
    }
    fs::create_dir(&path)?;
    Ok(path)
}

/// What a record says up to the start of its first case. The rest can have gigabytes.
#[derive(Default)]
struct RecordHead {
    run_id: Option<String>,
    is_merged: bool,
    /// `None` unless the run had a single case, whose files are in the run's own folder.
    logs_of_only_case: Option<&'static [&'static str]>,
}

impl RecordHead {
    /// `None` if the file is missing, or is no record. An empty one is what a full disk leaves.
    fn read(path: &Path) -> Option<Self> {
        if !path.is_file() {
            return None;
        }
        let lines = input::open(path).ok()?.take(MAX_HEAD_BYTES).split(b'\n');

        let mut head = Self::default();
        for (index, line) in lines.enumerate() {
            let Ok(entry) = serde_json::from_slice::<EventRecord>(&line.ok()?) else {
                return (index > 0).then_some(head);
            };
            match entry.event {
                // The ID becomes the name of a folder.
                Event::RunStarted { run_id, .. } if is_plain_word(&run_id) => {
                    head.run_id = Some(run_id);
                }
                Event::MergingStarted => head.is_merged = true,
                Event::CaseStarted {
                    folder,
                    language,
                    plan,
                    ..
                } => {
                    let logs = cluster_log_names(language, plan.watch.as_ref());
                    head.logs_of_only_case = folder.is_empty().then_some(logs);
                    break;
                }
                _ => {}
            }
        }
        Some(head)
    }

    /// Whether the recorded run has written this entry of its folder `dir`.
    fn implies(&self, dir: &Path, name: &str) -> bool {
        if name == IN_PROGRESS_FOLDER {
            return self.is_merged;
        }
        match self.logs_of_only_case {
            Some(logs) => logs.contains(&name),
            None => is_case_folder(dir, name),
        }
    }
}

fn is_plain_word(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric())
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::record::fixture::{record_text, run_folder};
    use joinder_model::state::fixture::RunFixture;
    use joinder_tasks::plan::{PlanOptions, plan_text};

    const KUBECONFIG: &str = "# written by joinder, run kept; removed with the cluster\n";

    fn make_room_for(task: &str, dir: &Path) -> io::Result<()> {
        let text = format!("{{version: 2, tasks: [{{name: only, {task}}}]}}");
        let mut file =
            plan_text(Path::new("w.yaml"), &text, &PlanOptions::default(), None).expect("it plans");
        make_room(
            dir,
            "next",
            &[ScheduledCase::single(file.plans.remove(0), 1)],
        )
    }

    #[test]
    fn a_kubeconfig_only_moves_if_it_is_joinders_and_its_name_is_needed() {
        let dir = run_folder(&record_text(&RunFixture::failing().entries));
        let path = dir.path().join("kubeconfig");

        fs::write(&path, "mine").expect("written");
        assert!(make_room_for("init: {}", dir.path()).is_err());
        assert!(dir.path().join(EVENTS_FILE).exists(), "nothing has moved");

        fs::write(&path, KUBECONFIG).expect("written");
        make_room_for("cmd: 'true'", dir.path()).expect("accepted");
        assert!(path.exists());
        make_room_for("init: {}", dir.path()).expect("accepted");
        assert!(!path.exists() && dir.path().join("kept/kubeconfig").exists());
    }

    #[test]
    fn the_logs_of_nodes_only_move_with_a_record() {
        let dir = run_folder(&record_text(&RunFixture::failing().entries));
        let nodes = dir.path().join("nodes");

        fs::create_dir(&nodes).expect("created");
        make_room_for("init: {}", dir.path()).expect("accepted");
        assert!(!nodes.exists());

        fs::create_dir(&nodes).expect("created");
        assert!(make_room_for("init: {}", dir.path()).is_err());
    }
}
