//! Which entries of an artifacts folder belong to a run, and how an earlier run makes room for the next.
//!
//! Everything else stays where it is, including what the tasks have written into the folder: a later workflow may read it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, BufRead, Read};
use std::path::{Path, PathBuf};

use super::schedule::ScheduledCase;
use joinder_checks::plan::Step;
use joinder_cluster::KubeconfigFile;
use joinder_model::event::{ClusterWatch, Event, EventRecord};
use joinder_model::record::{EVENTS_FILE, events_file, read_events};
use joinder_report::ArtifactsWriter;
use joinder_system::input;

/// The subfolder of the artifacts for files that are only needed until all results are merged.
pub const IN_PROGRESS_FOLDER: &str = "in-progress";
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
        // A case may have ended before it could write anything into its folder.
        if starts_with_number(name) && list_names(&path).is_ok_and(|names| names.is_empty()) {
            continue;
        }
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
pub fn check_file_names_are_free(dir: &Path, names: &[&str]) -> io::Result<()> {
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
    // Other steps may work on a cluster that exists already.
    let has_nodes = !plan
        .all_tasks()
        .all(|task| matches!(task.step, Step::Cmd(_)));
    is_task_log(name)
        || cluster_log_names(plan.language.version(), has_nodes, plan.watch.as_ref())
            .contains(&name)
        || (plan.creates_nodes() && KUBECONFIGS.contains(&name))
}

/// Where a case may keep logs of its cluster.
fn cluster_log_names(
    language: u32,
    has_nodes: bool,
    watch: Option<&ClusterWatch>,
) -> &'static [&'static str] {
    if language != KINDER_LANGUAGE && has_nodes {
        &["nodes", "cluster-api", "kubeadm.log"]
    } else if watch.is_some_and(|watch| watch.is_enforced || language != KINDER_LANGUAGE) {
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
    leading_number(name).is_some()
}

fn leading_number(name: &str) -> Option<usize> {
    let (digits, _rest) = name.split_once('-')?;
    let is_number = digits.len() >= 2 && digits.chars().all(|c| c.is_ascii_digit());
    digits.parse().ok().filter(|_| is_number)
}

/// Those of the entries `names` of `dir` that are folders of the cases of the run that is recorded there.
fn find_case_folders(dir: &Path, names: &BTreeSet<String>) -> BTreeSet<String> {
    let mut recorded_folders = BTreeMap::new();
    let mut total = None;
    // The readable part of a damaged record still counts.
    let _ = read_events(dir, |entry| {
        if let Event::CaseStarted {
            index,
            case_count,
            folder,
            ..
        } = &entry.event
        {
            recorded_folders.insert(*index, folder.clone());
            total = Some(*case_count);
        }
    });

    let is_case_folder = |name: &&String| {
        let Some(number) = leading_number(name) else {
            return false;
        };
        let folder = dir.join(name);
        if events_file(&folder).exists() {
            return false;
        }
        if let Some(recorded) = recorded_folders.get(&number) {
            return recorded == *name;
        }
        // The record gets a case of `--jobs` only when that has ended, and none once the disk is full.
        total.is_none_or(|total| number <= total)
            && list_names(&folder).is_ok_and(|names| names.iter().any(|name| is_task_log(name)))
    };
    names.iter().filter(is_case_folder).cloned().collect()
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
        let mut own_names = head
            .as_ref()
            .map(|head| head.list_implied(dir, names))
            .unwrap_or_default();
        for name in names {
            let path = dir.join(name);
            let is_record = head.is_some() && path == record;
            if is_record || name == JUNIT_FILE || is_task_log(name) || pages.contains(&path) {
                own_names.insert(name.clone());
            }
        }
        Self {
            names: own_names,
            id: head.and_then(|head| head.run_id),
        }
    }

    fn move_into_subfolder(&self, dir: &Path) -> io::Result<()> {
        if self.names.is_empty() {
            return Ok(());
        }
        let name_dir = |error: io::Error| {
            let message = format!(
                "cannot move the earlier run in {} aside: {error}",
                dir.display()
            );
            io::Error::new(error.kind(), message)
        };
        let name = self.id.as_deref().unwrap_or(UNNAMED_RUN);
        let subfolder = create_new_folder(dir, name).map_err(name_dir)?;

        // The record goes last. If this is interrupted, it still tells the next run what is left to move.
        let mut names = Vec::from_iter(&self.names);
        names.sort_by_key(|name| name.starts_with(EVENTS_FILE));
        for name in names {
            fs::rename(dir.join(name), subfolder.join(name)).map_err(name_dir)?;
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
                    image,
                    plan,
                    ..
                } => {
                    let logs = cluster_log_names(language, !image.is_empty(), plan.watch.as_ref());
                    head.logs_of_only_case = folder.is_empty().then_some(logs);
                    break;
                }
                _ => {}
            }
        }
        Some(head)
    }

    /// Those of the entries `names` of `dir` that only the record shows to be of its run.
    fn list_implied(&self, dir: &Path, names: &BTreeSet<String>) -> BTreeSet<String> {
        let mut implied = match self.logs_of_only_case {
            Some(logs) => logs.iter().map(|&name| name.to_owned()).collect(),
            None => find_case_folders(dir, names),
        };
        if self.is_merged {
            implied.insert(IN_PROGRESS_FOLDER.to_owned());
        }
        // `gzip --keep` leaves both.
        let compressed = format!("{EVENTS_FILE}.gz");
        if Self::read(&dir.join(&compressed)).is_some_and(|copy| copy.run_id == self.run_id) {
            implied.insert(compressed);
        }

        implied.retain(|name| names.contains(name));
        implied
    }
}

fn is_plain_word(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planner::{PlanOptions, plan_text};
    use joinder_model::record::fixture::{record_text, run_folder};
    use joinder_model::state::fixture::RunFixture;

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

    #[test]
    fn a_workflow_without_nodes_leaves_a_folder_of_that_name_alone() {
        let mut entries = RunFixture::failing().entries;
        for entry in &mut entries {
            if let Event::CaseStarted { image, .. } = &mut entry.event {
                image.clear();
            }
        }
        let dir = run_folder(&record_text(&entries));
        fs::create_dir(dir.path().join("nodes")).expect("created");

        make_room_for("cmd: 'true'", dir.path()).expect("accepted");

        assert!(dir.path().join("nodes").exists() && !dir.path().join(EVENTS_FILE).exists());
    }
}
