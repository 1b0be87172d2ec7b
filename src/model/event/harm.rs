//! The kinds of harm that a check can find, a workflow can intend, and a known bug can name.

use super::{CheckId, ExpectationKey, Judgement, Verdict};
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

    /// The damage that a failure of this check proves, if any.
    pub fn shown_by(check: &CheckId) -> Option<Self> {
        if check.is_expectation(ExpectationKey::LostWrites) {
            Some(Self::LostWrites)
        } else if check.is_invariant("data-equal") {
            Some(Self::MembersDisagree)
        } else if check.is_invariant("one-cluster") {
            Some(Self::SecondCluster)
        } else {
            Self::DAMAGE
                .into_iter()
                .find(|damage| *check == damage.check_id())
        }
    }

    /// Whether it concerns the cluster's data, and not one member.
    pub fn is_loss_of_data(self) -> bool {
        matches!(
            self,
            Self::LostWrites | Self::MembersDisagree | Self::SecondCluster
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

impl Judgement {
    /// The damage that it proves if it has failed.
    pub fn damage(&self) -> Option<Harm> {
        Harm::shown_by(&self.name)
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

/// Damage for which there is positive evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    pub incident: Incident,
    /// A sentence for the user.
    pub description: String,
    /// The numbers of the events that show it.
    pub evidence: Vec<u64>,
}

impl Damage {
    pub fn to_judgement(&self) -> Judgement {
        let expected = "no lasting damage to etcd";
        let name = self.incident.harm.check_id();
        Judgement {
            evidence: self.evidence.clone(),
            nodes: self.incident.nodes.clone(),
            ..Judgement::new(name, Verdict::Fail, expected, &self.description)
        }
    }
}
