//! Notices a kubeadm that has not gone through the shim, such as a binary in an unusual directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

use procfs::process::Process;
use serde::{Deserialize, Serialize};

use super::report::KubeadmCommand;
use joinder_model::event::inspection::KUBELET_FLAGS;
use joinder_model::event::upstream::kubeadm_args::KubeadmArgs;
use joinder_system::clock::Stamp;
use joinder_system::process::list_pids;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnseenKubeadm {
    pub reason: String,
    /// Empty if its process was not found.
    #[serde(default)]
    pub argv: Vec<String>,
    #[serde(default)]
    pub is_older_than_watch: bool,
    /// Of its process, whose end is then reported too.
    #[serde(default)]
    pub first_seen: Option<Stamp>,
}

/// A running kubeadm that changes the cluster.
struct KubeadmProcess {
    pid: u32,
    binary: PathBuf,
    argv: Vec<String>,
}

#[derive(Clone, Copy)]
struct Suspect {
    pid: u32,
    first_seen: Stamp,
}

pub(super) struct UnseenDetector {
    older_pids: BTreeSet<u32>,
    seen_pids: BTreeSet<u32>,
    has_seen_change: bool,
    /// Found by the last search. A shim's report may still be on its way.
    suspect: Option<Suspect>,
    /// Those that were described and still run, by PID.
    running: BTreeMap<u32, UnseenKubeadm>,
    kubelet_flags_written: Option<SystemTime>,
}

impl UnseenDetector {
    pub(super) fn new() -> Self {
        Self {
            older_pids: list_changing_kubeadms()
                .map(|process| process.pid)
                .collect(),
            seen_pids: BTreeSet::new(),
            has_seen_change: false,
            suspect: None,
            running: BTreeMap::new(),
            kubelet_flags_written: kubelet_flags_written(),
        }
    }

    pub(super) fn record_seen(&mut self, pid: u32, command: &KubeadmCommand) {
        self.seen_pids.insert(pid);
        self.has_seen_change |= command.args().changes_cluster();
    }

    /// Describes a kubeadm that has been running since the last call without a report. Each one is described once.
    pub(super) fn find_running(&mut self) -> Option<UnseenKubeadm> {
        let KubeadmProcess { pid, binary, argv } =
            list_changing_kubeadms().find(|process| !self.seen_pids.contains(&process.pid))?;
        let Some(suspect) = self.suspect.filter(|suspect| suspect.pid == pid) else {
            let first_seen = Stamp::now();
            self.suspect = Some(Suspect { pid, first_seen });
            return None;
        };

        self.seen_pids.insert(pid);
        self.has_seen_change = true;
        let unseen = UnseenKubeadm {
            reason: format!(
                "{} is not watched; install it as /usr/bin/kubeadm or /usr/local/bin/kubeadm, and set `forInstaller: true` in `cluster`",
                binary.display()
            ),
            argv,
            is_older_than_watch: self.older_pids.contains(&pid),
            first_seen: Some(suspect.first_seen),
        };
        self.running.insert(pid, unseen.clone());
        Some(unseen)
    }

    /// Returns those of [`Self::find_running`] that have ended since the last call.
    pub(super) fn take_ended(&mut self) -> Vec<UnseenKubeadm> {
        let has_ended = |pid: u32| {
            Process::new(pid.cast_signed())
                .and_then(|it| it.exe())
                .is_err()
        };
        let ended = self.running.extract_if(.., |pid, _| has_ended(*pid));
        ended.map(|(_pid, unseen)| unseen).collect()
    }

    /// Finds the trace of a kubeadm that was too quick for [`Self::find_running`], or has another name.
    pub(super) fn find_trace(&self) -> Option<UnseenKubeadm> {
        let is_unexplained =
            !self.has_seen_change && kubelet_flags_written() > self.kubelet_flags_written;
        is_unexplained.then(|| UnseenKubeadm {
            reason: format!(
                "something other than the node's own kubeadm has written {KUBELET_FLAGS}"
            ),
            ..UnseenKubeadm::default()
        })
    }
}

fn list_changing_kubeadms() -> impl Iterator<Item = KubeadmProcess> {
    list_pids().filter_map(as_changing_kubeadm)
}

fn as_changing_kubeadm(pid: i32) -> Option<KubeadmProcess> {
    let binary = fs::read_link(format!("/proc/{pid}/exe")).ok()?;
    if !binary.file_name()?.to_str()?.starts_with("kubeadm") {
        return None;
    }
    let argv = Process::new(pid).ok()?.cmdline().ok()?;
    let pid = pid.cast_unsigned();
    KubeadmArgs::parse(&argv)
        .changes_cluster()
        .then_some(KubeadmProcess { pid, binary, argv })
}

fn kubelet_flags_written() -> Option<SystemTime> {
    fs::metadata(KUBELET_FLAGS).ok()?.modified().ok()
}
