//! The member list, through one member. A learner refuses all these calls.

use etcd_client::{MemberAddOptions, MemberListResponse, ResponseHeader};
use serde::{Deserialize, Serialize};

use super::call_error::EtcdError;
use super::member_client::EtcdClient;
use joinder_model::event::{Member, MemberId};

/// A change to the member list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum MemberChange {
    Add { peer_url: String, learner: bool },
    Promote { id: MemberId },
    Remove { id: MemberId },
    Update { id: MemberId, peer_url: String },
}

impl EtcdClient {
    /// The member list as this member holds it, sorted by id.
    pub(crate) async fn members(&self) -> Result<Vec<Member>, EtcdError> {
        let list = self.read_member_list().await?;
        Ok(sorted_members(list.members()))
    }

    /// Returns the member list, including all changes that were made before this call. If etcd has no quorum, the call
    /// gets no answer.
    pub(crate) async fn linearizable_members(&self) -> Result<Vec<Member>, EtcdError> {
        match self.catch_up().await {
            // etcd checks the permission for a read when it has caught up.
            Err(error) if !error.is_denial() => Err(error),
            _ => self.members().await,
        }
    }

    /// The URLs that this member advertises to peers and to clients.
    pub(crate) async fn advertised_urls(&self) -> Result<Vec<String>, EtcdError> {
        let list = self.read_member_list().await?;
        let local_id = list.header().map(ResponseHeader::member_id);

        let mut urls = Vec::new();
        for member in list.members() {
            if Some(member.id()) == local_id {
                urls.extend_from_slice(member.peer_urls());
                urls.extend_from_slice(member.client_urls());
            }
        }
        Ok(urls)
    }

    /// Changes the member list; returns the new list, as this member holds it.
    ///
    /// # Errors
    /// A refusal with etcd's message. Without an answer, the change may have been made.
    pub(crate) async fn change_members(
        &self,
        change: &MemberChange,
    ) -> Result<Vec<Member>, EtcdError> {
        let mut grpc = self.grpc();
        match change {
            MemberChange::Add { peer_url, learner } => {
                let options = if *learner {
                    MemberAddOptions::new().with_is_learner()
                } else {
                    MemberAddOptions::new()
                };
                let add = grpc.member_add([peer_url.as_str()], Some(options));
                let response = self.await_response("add a member", add).await?;
                Ok(sorted_members(response.member_list()))
            }
            MemberChange::Promote { id } => {
                let promote = grpc.member_promote(id.0);
                let response = self.await_response("promote a member", promote).await?;
                Ok(sorted_members(response.members()))
            }
            MemberChange::Remove { id } => {
                let remove = grpc.member_remove(id.0);
                let response = self.await_response("remove a member", remove).await?;
                Ok(sorted_members(response.members()))
            }
            MemberChange::Update { id, peer_url } => {
                let update = grpc.member_update(id.0, [peer_url.clone()]);
                let response = self.await_response("update a member", update).await?;
                Ok(sorted_members(response.members()))
            }
        }
    }

    /// Reads the member list as this member holds it, which may be out of date: the client crate cannot ask for a linearizable one.
    async fn read_member_list(&self) -> Result<MemberListResponse, EtcdError> {
        self.await_response("read the member list", self.grpc().member_list())
            .await
    }
}

fn sorted_members(members: &[etcd_client::Member]) -> Vec<Member> {
    let mut members: Vec<Member> = members.iter().map(convert_member).collect();
    members.sort();
    members
}

fn convert_member(member: &etcd_client::Member) -> Member {
    Member {
        id: MemberId(member.id()),
        name: member.name().to_owned(),
        peer_urls: member.peer_urls().to_vec(),
        is_learner: member.is_learner(),
    }
}
