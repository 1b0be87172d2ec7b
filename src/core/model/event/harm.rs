//! The kinds of harm that a check can find, a workflow can intend, and a known bug can name.

use super::CheckId;
use joinder_system::string_enum;
use joinder_system::time_range::TimeRange;

string_enum! {
    /// A kind of harm to a node or to etcd.
    #[derive(PartialOrd, Ord)]
    Harm {
        /// Acknowledged writes are gone.
        LostWrites = "lost-writes",
        /// Voters have different data or member lists.
        MembersDisagree = "members-disagree",
        /// The members have split into two clusters, or another cluster has replaced theirs.
        SecondCluster = "second-cluster",
        /// A voter has never started, and no join is left that would start it.
        UnstartedVoter = "unstarted-voter",
        /// A member is still listed, but its node was reset or deleted.
        LostMember = "lost-member",
        /// etcd panics, exits with an error, runs out of memory or gets SIGKILL.
        Crash = "crash",
        /// etcd gets SIGKILL. `crash` includes it.
        Kill = "kill",
        /// The node's etcd member and API server do not serve.
        Outage = "outage",
        /// The node's API server does not serve.
        ApiOutage = "api-outage",
        /// The node may miss requests. This includes `lag`.
        Disruption = "disruption",
        /// The node's member may fall behind, delay writes or cause elections.
        Lag = "lag",
        /// etcd raises an alarm, and refuses writes.
        Alarm = "alarm",
        /// kubeadm fails, perhaps with a misleading error.
        FailedKubeadm = "failed-kubeadm",
        /// A learner has never started.
        UnstartedLearner = "unstarted-learner",
        /// The node's member or API server answers a read or a list with an old state.
        StaleReads = "stale-reads",
        /// A watch of the node's member or API server misses or repeats events.
        BrokenWatch = "broken-watch",
        /// The node's API server refuses a token, or cannot read or serve what is stored.
        WrongAnswers = "wrong-answers",
    }
}

impl Harm {
    /// The kinds that waiting cannot heal. A busy machine never explains them.
    pub const DAMAGE: [Self; 5] = [
        Self::LostWrites,
        Self::MembersDisagree,
        Self::SecondCluster,
        Self::UnstartedVoter,
        Self::LostMember,
    ];

    /// What it takes to stop a node or its etcd.
    pub const OF_STOP: [Self; 2] = [Self::Outage, Self::Kill];

    /// Whether it concerns the cluster's data, and not one member.
    pub fn is_loss_of_data(self) -> bool {
        matches!(
            self,
            Self::LostWrites | Self::MembersDisagree | Self::SecondCluster
        )
    }

    /// Other harm is about two nodes only if either may have caused it.
    pub fn must_be_declared_for_each_node(self) -> bool {
        matches!(
            self,
            Self::Outage | Self::ApiOutage | Self::LostWrites | Self::WrongAnswers
        )
    }

    /// The name of the verdict that reports it as damage. Records and ledgers store it.
    pub fn check_id(self) -> CheckId {
        CheckId::invariant(None, &format!("damage-{}", self.as_str()))
    }

    /// Whether whoever intends this also intends `other`.
    pub fn includes(self, other: Self) -> bool {
        self == other
            || matches!(
                (self, other),
                (Self::Crash, Self::Kill)
                    | (Self::Outage | Self::Alarm, Self::ApiOutage)
                    | (Self::Disruption | Self::Alarm, Self::Lag)
            )
    }
}

/// Harm that a check has found: what, where and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incident {
    pub harm: Harm,
    /// Empty if it has no node, such as a member with an unknown address.
    pub nodes: Vec<String>,
    /// It was done at some moment in this range.
    pub time: TimeRange,
}
