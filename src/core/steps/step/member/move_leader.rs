//! `member: {moveLeader: …}`: transfers etcd's leadership.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::request::list_members;
use crate::step::etcdctl::run_etcdctl;
use crate::step::{CaseContext, Result, StepError};
use joinder_cluster::node::Node;
use joinder_cluster::{EmptySelection, Topology, check_selector, select_one_node};
use joinder_model::event::{Member, MemberId};
use joinder_model::workflow::{Findings, KeyPath, Selector, SelectorTerm};
use joinder_system::wait::extend_by_patience;

/// etcdctl's default. A transfer waits for no election timer.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

/// A member that becomes the leader.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveLeader {
    /// Its node.
    pub to: Selector,
}

impl MoveLeader {
    pub(super) fn check(&self, path: &KeyPath, topology: &Topology, findings: &mut Findings<'_>) {
        let path = path.key("to");
        let selected = check_selector(&self.to, topology, EmptySelection::Never, &path, findings);
        if selected.nodes.len() > 1 || selected.worker_count() > 0 {
            findings.report(&path, "select one node that has a voter");
        }
    }

    pub(super) async fn run(&self, context: &CaseContext) -> Result<()> {
        let cluster = context.cluster()?;
        let node = select_one_node(&cluster, &self.to).await?;
        let leader = select_one_node(&cluster, &Selector(vec![SelectorTerm::Leader])).await?;
        let request = format!("move the leadership from {} to {}", leader.name, node.name);

        let members = list_members(&leader)
            .await
            .map_err(|error| StepError::during(&request, error))?;
        let member = Member::find_for_node(&members, &node.name, node.address)
            .ok_or_else(|| StepError::failed(&request, "it is not in the member list"))?;
        transfer_leadership(&leader, member.id, request).await?;

        context.events.note(format!("{} is the leader", node.name));
        Ok(())
    }
}

/// Returns once the `leader` knows its successor. `request` names the transfer in errors.
pub async fn transfer_leadership(leader: &Node, to: MemberId, request: String) -> Result<()> {
    let limit = extend_by_patience(TRANSFER_TIMEOUT).as_secs();
    let timeout_flag = format!("--command-timeout={limit}s");
    run_etcdctl(leader, &["move-leader", &to.to_string(), &timeout_flag])
        .await
        .map_err(|error| recognize_refusal(request, error))?;
    Ok(())
}

/// Only a response of etcd is a refusal that `fails` can expect. A timeout is not.
fn recognize_refusal(request: String, error: StepError) -> StepError {
    let reason = error.to_string();
    if reason.contains("etcdserver: ") && !error.is_timeout() {
        StepError::EtcdRefused { request, reason }
    } else {
        StepError::during(request, error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::step::etcdctl::classify_error;
    use joinder_cluster::agent_client::AgentError;

    #[test]
    fn a_timeout_is_no_refusal() {
        for (output, is_refusal) in [
            ("etcdserver: bad leader transferee", true),
            ("context deadline exceeded", false),
            (
                "etcdserver: request timed out, leader transfer took too long",
                false,
            ),
        ] {
            let error = classify_error(AgentError::Refused {
                node: "cp1".to_owned(),
                reason: format!("a log line\nError: {output}"),
            });

            let error = recognize_refusal(String::new(), error);

            assert_eq!(
                matches!(error, StepError::EtcdRefused { .. }),
                is_refusal,
                "{output}"
            );
            assert_eq!(error.is_timeout(), !is_refusal, "{output}");
        }
    }
}
