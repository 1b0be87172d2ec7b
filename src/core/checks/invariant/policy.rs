//! What the judge has to know about an invariant. There are no defaults, so that an omission does not compile.

use joinder_model::event::FindingKind;

#[derive(Debug)]
pub struct Policy {
    pub kind: FindingKind,
    pub on_violation: OnViolation,
    pub needs: &'static [Need],
    pub if_watched: IfWatched,
    /// If a node's join fails in a known way and this invariant is violated on that node, is that known too?
    pub follows_failed_join: bool,
}

/// What a violation does to the workflow's ordinary tasks, unless `failFast` says otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnViolation {
    StopTasks,
    /// It compares nodes, which an installer may make differ on purpose.
    StopTasksExceptInstaller,
    FinishTasks,
    /// It fails no case, because it has an exit code of its own.
    OnlyReport,
}

/// What an invariant cannot hold without.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// The samples of every member.
    AllSamples,
    /// It says nothing about the members once they have split into two clusters.
    OneCluster,
    /// The inspection of each control plane that kubeadm has set up.
    Inspection,
    /// To know of each kubeadm that has run.
    KubeadmEvents,
    /// The same, unless commands create the cluster.
    KubeadmEventsUnlessWatched,
    /// The record of each `kubeadm join`.
    RecordedJoins,
    /// That etcd or the API accepts the writes of joinder's clients.
    Clients,
    /// A task after which all nodes are Ready.
    ReadyCluster,
}

/// Whether an invariant is judged in a cluster that commands create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfWatched {
    Never,
    /// With `--enforce-invariants`.
    IfEnforced,
    /// joinder sees its violation without writing to the cluster, and no busy machine can cause it.
    ByDefault,
    /// It is about the run, whoever creates a cluster.
    Always,
}

impl Policy {
    /// For an invariant that compares a joined node with the first one.
    pub const OF_COMPARISON: Self = Self {
        kind: FindingKind::Flaw,
        on_violation: OnViolation::StopTasksExceptInstaller,
        needs: &[Need::Inspection],
        if_watched: IfWatched::Never,
        follows_failed_join: false,
    };

    /// For an invariant that judges the inspection of a joined node by itself.
    pub(super) const fn of_inspection(kind: FindingKind) -> Self {
        Self {
            kind,
            on_violation: OnViolation::StopTasks,
            ..Self::OF_COMPARISON
        }
    }

    /// For an invariant that is tried once all nodes are Ready.
    pub(super) const fn of_ready_probe(kind: FindingKind) -> Self {
        Self {
            needs: &[Need::ReadyCluster],
            ..Self::of_inspection(kind)
        }
    }

    pub fn needs(&self, need: Need) -> bool {
        self.needs.contains(&need)
    }

    pub fn compares_nodes(&self) -> bool {
        self.on_violation == OnViolation::StopTasksExceptInstaller
    }
}
