//! Which clusters a job creates, by what its processes do.
//!
//! kind and kinder start each node with a child process such as `docker run --label io.x-k8s.kind.cluster=NAME`. joinder calls the
//! engine's API itself, and names its own process in a label.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use joinder_containers::engine::Container;
use joinder_containers::engine::label::{self, Labels};
use joinder_system::owner::Owner;
use joinder_system::process::JobProcesses;

/// The engine's client needs several times as long to start a node.
const SCAN_INTERVAL: Duration = Duration::from_millis(100);
/// The engine lists a node by the time that its client has ended. After that, another job may use the name.
const CLAIM_LIFETIME: Duration = Duration::from_secs(2);

/// A call of the engine's client that starts a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NodeStart {
    pub(super) cluster: String,
    /// Such as `docker` or `podman`.
    pub(super) client: String,
}

pub(super) struct JobClusters {
    /// If the user has named the cluster, nothing else counts.
    name: Option<String>,
    processes: RefCell<JobProcesses>,
    /// When the job was last seen to start a node of each cluster.
    claims: RefCell<BTreeMap<String, Instant>>,
    /// When each container was first asked about, by ID.
    first_sightings: RefCell<BTreeMap<String, Instant>>,
    last_start: RefCell<Option<NodeStart>>,
}

impl JobClusters {
    pub(super) fn new(name: Option<String>, processes: JobProcesses) -> Self {
        Self {
            name,
            processes: RefCell::new(processes),
            claims: RefCell::default(),
            first_sightings: RefCell::default(),
            last_start: RefCell::default(),
        }
    }

    pub(super) async fn follow_processes(&self, choose_slowdown: impl Fn() -> u32) -> ! {
        loop {
            let starts = self.processes.borrow_mut().scan(parse_node_start);
            for start in starts {
                let cluster = start.cluster.clone();
                self.claims.borrow_mut().insert(cluster, Instant::now());
                self.last_start.replace(Some(start));
            }
            sleep(SCAN_INTERVAL * choose_slowdown()).await;
        }
    }

    /// Whether a new container of this cluster is the job's.
    pub(super) fn owns(&self, container: &Container, cluster: &str) -> bool {
        if let Some(name) = &self.name {
            return name == cluster;
        }

        // A later claim of the same name is about another cluster, such as one on another engine.
        let mut sightings = self.first_sightings.borrow_mut();
        let first_seen = sightings
            .entry(container.id.clone())
            .or_insert_with(Instant::now);
        first_seen.elapsed() < CLAIM_LIFETIME
            && (self.claims.borrow().contains_key(cluster) || self.has_created(container))
    }

    /// Whether [`Self::owns`] may still change its answer.
    pub(super) fn may_yet_claim(&self, container: &Container) -> bool {
        let sightings = self.first_sightings.borrow();
        (sightings.get(&container.id)).is_some_and(|first| first.elapsed() < CLAIM_LIFETIME)
    }

    /// To be called after each container of a list was considered, with the time at which the list was requested.
    pub(super) fn drop_claims_older_than(&self, list_time: Instant) {
        let mut claims = self.claims.borrow_mut();
        claims.retain(|_cluster, last_seen| list_time.duration_since(*last_seen) < CLAIM_LIFETIME);
    }

    pub(super) fn last_start(&self) -> Option<NodeStart> {
        self.last_start.borrow().clone()
    }

    fn has_created(&self, container: &Container) -> bool {
        let creator = container.labels.get(label::CREATOR);
        let pid = creator.and_then(|text| text.parse::<Owner>().ok()?.running_pid());
        pid.is_some_and(|pid| self.processes.borrow().includes(pid))
    }
}

/// `joinder run` creates its nodes for itself, unlike `joinder create cluster`.
pub(super) fn is_judged_by_another_run(container: &Container) -> bool {
    container.labels.contains_key(label::RUN) && !container.labels.contains_key(label::CREATOR)
}

/// A call that only looks at a cluster has `--filter label=…`, and so claims nothing.
fn parse_node_start(argv: &[String]) -> Option<NodeStart> {
    let subcommand_index = argv.iter().position(|word| word == "run")?;
    let client = argv.get(subcommand_index.checked_sub(1)?)?;

    let flags = argv.windows(2).filter(|pair| pair[0] == "--label");
    let labels: Labels = flags
        .filter_map(|pair| pair[1].split_once('='))
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect();

    Some(NodeStart {
        cluster: label::find_membership(&labels)?.cluster.to_owned(),
        client: client.rsplit('/').next()?.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Option<NodeStart> {
        parse_node_start(&line.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn only_the_start_of_a_node_claims_its_cluster() {
        let labels =
            "--label io.x-k8s.kind.role=worker --tty --label io.x-k8s.kind.cluster=e2e-1.36";
        let start = NodeStart {
            cluster: "e2e-1.36".into(),
            client: "podman".into(),
        };
        assert_eq!(
            parse(&format!("bash /bin/podman run --name a {labels} node")),
            Some(start)
        );

        for line in [
            "docker ps -a --filter label=io.x-k8s.kind.cluster=other",
            "docker run --label io.x-k8s.kind.cluster=other registry",
            "docker exec other-control-plane kubeadm version",
            "kind create cluster --name other",
            &format!("echo {labels}"),
        ] {
            assert_eq!(parse(line), None, "{line}");
        }
    }
}
