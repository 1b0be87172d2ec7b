//! `member: {promote: …}`, `{remove: …}` and `{update: …}`: changes an existing member.

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::request::{ChangeRequest, list_members, voter_to_ask_about};
use crate::step::{CaseContext, Result, StepError, prefixed_or_empty};
use joinder_agent::MemberChange;
use joinder_cluster::node::Node;
use joinder_cluster::observe::Observer;
use joinder_cluster::select_one_node;
use joinder_model::event::{Member, MemberId};
use joinder_model::workflow::{DurationSpec, Selector};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::stop::Stop;
use joinder_system::wait::{WaitOptions, sample_until};

/// While there is a learner, members are sampled every 50 ms, but less often on a busy machine.
const PROMOTION_SAMPLE_TIMEOUT: Duration = Duration::from_secs(3);
const PROMOTION_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A member that is promoted or removed.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangeMember {
    /// Its node.
    pub node: Selector,
    /// The node whose member receives the request. Default: the first voter that responds.
    pub via: Option<Selector>,
    /// How long to retry if etcd refuses for a temporary reason, such as a learner that is not in sync. Default: no retries.
    #[serde(rename = "within")]
    pub retry_for: Option<DurationSpec>,
}

/// A member whose peer URL is changed.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UpdateMember {
    /// Its node.
    pub node: Selector,
    /// The new URL, with its port.
    pub peer_url: String,
    /// The node whose member receives the request. Default: the first voter that responds.
    pub via: Option<Selector>,
}

#[derive(Clone, Copy)]
enum Operation<'a> {
    Promote,
    Remove,
    Update { peer_url: &'a str },
}

impl Operation<'_> {
    fn verb(self) -> &'static str {
        match self {
            Self::Promote => "promote",
            Self::Remove => "remove",
            Self::Update { .. } => "update",
        }
    }

    /// The words that follow the node's name in the note about a successful change.
    fn outcome(self) -> &'static str {
        match self {
            Self::Promote => "is promoted",
            Self::Remove => "is removed",
            Self::Update { .. } => "has another peer URL",
        }
    }

    /// The request that applies this operation to the member with this ID.
    fn for_member(self, id: MemberId) -> MemberChange {
        match self {
            Self::Promote => MemberChange::Promote { id },
            Self::Remove => MemberChange::Remove { id },
            Self::Update { peer_url } => MemberChange::Update {
                id,
                peer_url: peer_url.to_owned(),
            },
        }
    }
}

impl UpdateMember {
    /// Changes the member's peer URL. A refusal by etcd is not retried.
    pub(super) async fn run(&self, context: &CaseContext, stop: &Stop) -> Result<()> {
        let change = ChangeMember {
            node: self.node.clone(),
            via: self.via.clone(),
            retry_for: None,
        };
        let operation = Operation::Update {
            peer_url: &self.peer_url,
        };

        change.apply(operation, context, stop).await?;
        Ok(())
    }
}

impl ChangeMember {
    /// What follows the verb in the step's description.
    pub(super) fn describe(&self) -> String {
        format!(
            "{}{}",
            self.node,
            prefixed_or_empty(", within ", self.retry_for)
        )
    }

    /// Promotes the learner, and waits briefly until joinder's samples of etcd show that.
    pub(super) async fn promote(&self, context: &CaseContext, stop: &Stop) -> Result<()> {
        let began = Stamp::now();
        let node = self.apply(Operation::Promote, context, stop).await?;

        // The task's expectations are judged by the samples, so one of them should show the promotion before the step ends.
        if let Some(observer) = &context.observer {
            let wait_options = WaitOptions {
                limit: PROMOTION_SAMPLE_TIMEOUT,
                interval: PROMOTION_POLL_INTERVAL,
                stop: stop.soft.clone(),
            };
            wait_for_sample_of_promotion(observer, &node.name, began, &wait_options).await;
        }
        Ok(())
    }

    pub(super) async fn remove(&self, context: &CaseContext, stop: &Stop) -> Result<()> {
        self.apply(Operation::Remove, context, stop).await?;
        Ok(())
    }

    /// Finds the etcd member of the selected node, and asks etcd to promote, remove or update it. Returns that node.
    async fn apply(
        &self,
        operation: Operation<'_>,
        context: &CaseContext,
        stop: &Stop,
    ) -> Result<Arc<Node>> {
        let cluster = context.cluster()?;
        let node = select_one_node(&cluster, &self.node).await?;
        let contacted_node = match &self.via {
            Some(selector) => select_one_node(&cluster, selector).await?,
            None => voter_to_ask_about(&cluster, &node).await?,
        };
        let description = format!(
            "{} {} via {}",
            operation.verb(),
            node.name,
            contacted_node.name
        );

        let members = list_members(&contacted_node)
            .await
            .map_err(|error| StepError::during(&description, error))?;
        let member = Member::find_for_node(&members, &node.name, node.address)
            .ok_or_else(|| StepError::failed(&description, "it is not in the member list"))?;

        let began = Stamp::now();
        let request = ChangeRequest {
            via: &contacted_node,
            description,
            change: operation.for_member(member.id),
            retry_for: self
                .retry_for
                .map_or(Duration::ZERO, DurationSpec::duration),
            // If etcd's answer gets lost, a comparison with this list shows whether the change was made.
            members_before: Some(&members),
        };
        request.send(stop).await?;

        let elapsed = human_duration(Stamp::now().since(began));
        context.events.note(format!(
            "{} {} via {} in {elapsed}",
            node.name,
            operation.outcome(),
            contacted_node.name
        ));
        Ok(node)
    }
}

/// Waits until a sample of etcd shows that the node's member was promoted after `since`. Reaching the time limit is no
/// error.
pub(crate) async fn wait_for_sample_of_promotion(
    observer: &Observer,
    node: &str,
    since: Stamp,
    wait_options: &WaitOptions,
) {
    sample_until(
        wait_options,
        async || observer.was_promoted_since(node, since),
        |is_promoted| *is_promoted,
    )
    .await;
}
