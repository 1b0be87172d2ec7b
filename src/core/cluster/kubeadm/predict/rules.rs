//! The rules of kubeadm and etcd, each with its source.

/// A behaviour of kubeadm or etcd that decides how a join ends.
#[derive(Debug, PartialEq, Eq)]
pub struct Rule {
    pub id: &'static str,
    pub statement: &'static str,
    /// Where upstream's code or history shows it. "inferred" marks a rule that was read from the sources.
    pub source: &'static str,
}

/// All rules, in the order in which a join meets them.
#[cfg(test)]
pub(super) const RULES: [Rule; 13] = [
    JOIN_NEEDS_QUORUM,
    EACH_VOTER_MUST_ANSWER,
    MAJORITY_MUST_BE_HEALTHY,
    DOWN_VOTER_COSTS_A_TIMEOUT,
    ALARM_MAKES_ALL_UNHEALTHY,
    VOTERS_MUST_BE_CONNECTED,
    LEARNER_LIMIT,
    EXISTING_MEMBER_IS_REUSED,
    LEADER_REMEMBERS_LOST_LOG,
    NEW_LEADER_SENDS_WHOLE_LOG,
    PROMOTION_TRUSTS_LEADERS_MEMORY,
    KUBELET_NEEDS_LOCAL_API_SERVER,
    LEARNERS_QUEUE,
];

pub(super) const JOIN_NEEDS_QUORUM: Rule = Rule {
    id: "quorum",
    statement: "without a quorum of etcd no API server answers and no member can be added: kubeadm looks for the cluster until `discovery` has passed",
    source: "inferred: app/discovery/file/file.go (ValidateConfigInfo), app/discovery/token; API servers read through etcd's quorum",
};

pub(super) const EACH_VOTER_MUST_ANSWER: Rule = Rule {
    id: "health-each",
    statement: "check-etcd fails when one started voter does not answer within etcdAPICall; after the promotion each member must answer, the new one \
                included, in one of eight tries. Alarms are ignored",
    source: "app/util/etcd/etcd.go (getClusterStatus) before kubernetes/kubernetes#138403",
};

pub(super) const MAJORITY_MUST_BE_HEALTHY: Rule = Rule {
    id: "health-majority",
    statement: "check-etcd passes when more than half of the started voters answer and report no errors",
    source: "kubernetes/kubernetes#138403 (getClusterStatus)",
};

pub(super) const DOWN_VOTER_COSTS_A_TIMEOUT: Rule = Rule {
    id: "health-waits",
    statement: "voters are asked one after the other, and each that is down costs a whole etcdAPICall: in check-etcd, and again after the promotion",
    source: "inferred: kubernetes/kubernetes#138403 (getClusterStatus, WaitForClusterAvailable)",
};

pub(super) const ALARM_MAKES_ALL_UNHEALTHY: Rule = Rule {
    id: "alarm",
    statement: "an alarm of one member is an error in the status of all, so that none is healthy: check-etcd fails immediately",
    source: "inferred: kubernetes/kubernetes#138403 with etcd server/etcdserver/api/v3rpc/maintenance.go (Status)",
};

pub(super) const VOTERS_MUST_BE_CONNECTED: Rule = Rule {
    id: "connected",
    statement: "the member that is asked must have been connected for 5 s to all voters, from etcd 3.5.30, 3.6.11 and 3.7.0 on to a quorum that counts \
                the new member: else `unhealthy cluster`, before learners are counted; kubeadm retries until etcdAPICall has passed",
    source: "etcd server/etcdserver/server.go (mayAddMember, HealthInterval), etcd-io/etcd#21667",
};

pub(super) const LEARNER_LIMIT: Rule = Rule {
    id: "learner-limit",
    statement: "etcd takes no more learners than `--max-learners`, 1 by default and before 3.6; kubeadm retries until etcdAPICall has passed, and \
                leaves no member",
    source: "etcd server/etcdserver/api/membership/cluster.go (ValidateConfigurationChange); kubernetes/kubeadm#3208",
};

pub(super) const EXISTING_MEMBER_IS_REUSED: Rule = Rule {
    id: "reuse",
    statement: "kubeadm takes over a member that has the joining node's peer URL, whatever state it is in",
    source: "kubernetes/kubernetes#127491 (addMember)",
};

pub(super) const LEADER_REMEMBERS_LOST_LOG: Rule = Rule {
    id: "stale-match",
    statement: "a leader remembers how much of the log a member had. Without its data the member gets heartbeats with an index that its empty log \
                lacks, and etcd panics at each start",
    source: "etcd-io/raft raft.go (sendHeartbeat), log.go (commitTo)",
};

pub(super) const NEW_LEADER_SENDS_WHOLE_LOG: Rule = Rule {
    id: "new-leader",
    statement: "a new leader remembers nothing of the members' logs: one with an empty log gets all of it",
    source: "inferred: etcd-io/raft raft.go (reset)",
};

pub(super) const PROMOTION_TRUSTS_LEADERS_MEMORY: Rule = Rule {
    id: "dead-promotion",
    statement: "etcd promotes a learner by what the leader remembers of its log, 90 % of its own, and does not check that the learner runs",
    source: "inferred: etcd server/etcdserver/server.go (isLearnerReady)",
};

pub(super) const KUBELET_NEEDS_LOCAL_API_SERVER: Rule = Rule {
    id: "local-api-server",
    statement: "the kubelet asks the API server of its own node for its certificate. That needs the node's own etcd, and a store that takes writes: \
                else kubeadm waits until tlsBootstrap has passed",
    source: "inferred: ControlPlaneKubeletLocalMode (kubernetes/kubernetes#125582), app/cmd/phases/join/kubelet.go",
};

pub(super) const LEARNERS_QUEUE: Rule = Rule {
    id: "slot",
    statement: "learners queue: the next one is added 5 s after the last connected, where etcd wants connections to all voters. A node whose turn does \
                not come within etcdAPICall fails with the last refusal",
    source: "etcd HealthInterval (server/etcdserver/server.go); docs/results/parallel-joins.md",
};
