//! A client of one member; it never asks the others.

use std::time::Duration;

use etcd_client::{
    Certificate, ConnectOptions, GetOptions, Identity, MemberAddOptions, ResponseHeader, TlsOptions,
};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};

use super::error::EtcdError;
use crate::agent::pki::{Authority, Leaf, Usage};
use crate::event::upstream::etcd::Failure;
use crate::event::{Member, MemberId, MemberStatus, Notice};
use crate::sys::wait::timeout;

/// A key that never exists: a linearizable read of it costs only a round trip to the leader.
const NO_KEY: &str = "joinder/no-such-key";

/// The prefix of entries that only fill the store.
const FILL: &str = "joinder/fill/";
/// How many of them are written in parallel.
const AT_ONCE: usize = 16;

/// The common name in the client's certificate, which appears in etcd's log.
const NAME: &str = "joinder";

/// How the node's own member is reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdAccess {
    /// `IP:PORT`.
    pub address: String,
    /// Path of the CA's certificate.
    pub ca: String,
    /// Path of a client's certificate. Default: a new one, signed by the CA and kept in memory, since kubeadm may replace its own
    /// certificates at any time.
    pub cert: Option<String>,
    /// Path of its key; without a certificate, of the CA's.
    pub key: String,
}

/// The PEM files of an etcd client.
#[derive(Clone, Debug)]
pub struct Credentials {
    ca: Vec<u8>,
    cert: Vec<u8>,
    key: Vec<u8>,
}

impl Credentials {
    /// Reads the files, and signs a certificate if it is missing.
    ///
    /// # Errors
    /// If a file cannot be read, for example before `kubeadm init` has written it; the error names the file.
    pub fn of(EtcdAccess { ca, cert, key, .. }: &EtcdAccess) -> Result<Self, String> {
        let read = |file: &str| std::fs::read(file).map_err(|e| format!("{file}: {e}"));
        let (pem, key_pem) = (read(ca)?, read(key)?);
        if let Some(cert) = cert {
            return Ok(Self {
                ca: pem,
                cert: read(cert)?,
                key: key_pem,
            });
        }
        let authority = Authority::read(&String::from_utf8_lossy(&pem), &key_pem)
            .map_err(|e| format!("{key}: {e}"))?;
        let issued = authority
            .issue(&Leaf::new(NAME, Usage::Client))
            .map_err(|e| e.to_string())?;
        Ok(Self {
            ca: pem,
            cert: issued.cert.into(),
            key: issued.key.into(),
        })
    }
}

/// A change to the member list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum MemberChange {
    /// A new member.
    Add {
        /// Its peer URL.
        peer_url: String,
        /// Is it a learner?
        learner: bool,
    },
    /// A learner is promoted.
    Promote {
        /// The member.
        id: MemberId,
    },
    /// A member is removed.
    Remove {
        /// The member.
        id: MemberId,
    },
    /// A member gets another peer URL.
    Update {
        /// The member.
        id: MemberId,
        /// The URL.
        peer_url: String,
    },
}

/// A connection to one member. Reconnects by itself.
#[derive(Clone)]
pub struct Client {
    endpoint: String,
    pub(super) inner: etcd_client::Client,
    limit: Duration,
}

impl Client {
    /// Prepares a connection to `IP:PORT`; nothing is sent yet. Each call ends within `limit`.
    ///
    /// # Errors
    /// [`Failure::NotSent`] when the credentials are unusable.
    pub async fn new(
        address: &str,
        credentials: &Credentials,
        limit: Duration,
    ) -> Result<Self, EtcdError> {
        let endpoint = format!("https://{address}");
        let tls = TlsOptions::new()
            .ca_certificate(Certificate::from_pem(&credentials.ca))
            .identity(Identity::from_pem(&credentials.cert, &credentials.key));
        let options = ConnectOptions::new()
            .with_tls(tls)
            .with_connect_timeout(limit);
        let made = etcd_client::Client::connect([&endpoint], Some(options)).await;
        match made {
            Ok(inner) => Ok(Self {
                endpoint,
                inner,
                limit,
            }),
            Err(e) => Err(EtcdError {
                op: "prepare a connection",
                endpoint,
                said: e.to_string(),
                failure: Failure::NotSent,
            }),
        }
    }

    /// The member list as this member holds it, sorted by id. etcd's `MemberList` with `linearizable: false`, which is all
    /// that the client crate sends.
    ///
    /// # Errors
    /// Any [`EtcdError`]; [`Failure::Refused`] from a learner.
    pub async fn members(&self) -> Result<Vec<Member>, EtcdError> {
        Ok(plain(
            self.limited("read the member list", self.inner.clone().member_list())
                .await?
                .members(),
        ))
    }

    /// The URLs that this member advertises to peers and to clients.
    ///
    /// # Errors
    /// Any [`EtcdError`]; [`Failure::Refused`] from a learner.
    pub async fn own_urls(&self) -> Result<Vec<String>, EtcdError> {
        let list = self
            .limited("read the member list", self.inner.clone().member_list())
            .await?;
        let own = list
            .members()
            .iter()
            .filter(|member| Some(member.id()) == list.header().map(ResponseHeader::member_id));
        Ok(own
            .flat_map(|member| member.peer_urls().iter().chain(member.client_urls()))
            .cloned()
            .collect())
    }

    /// The member list, at least as fresh as the moment of the call: a linearizable read on the same member comes first, and
    /// fails without quorum.
    ///
    /// # Errors
    /// Any [`EtcdError`]; [`Failure::NoAnswer`] without quorum.
    pub async fn settled_members(&self) -> Result<Vec<Member>, EtcdError> {
        self.settle().await?;
        self.members().await
    }

    /// Reads linearizably; returns the newest revision.
    async fn settle(&self) -> Result<i64, EtcdError> {
        let options = GetOptions::new().with_count_only();
        let read = self
            .limited(
                "read linearizably",
                self.inner.clone().get(NO_KEY, Some(options)),
            )
            .await?;
        Ok(read.header().map_or(0, ResponseHeader::revision))
    }

    /// The member's status. A learner answers too.
    ///
    /// # Errors
    /// Any [`EtcdError`].
    pub async fn status(&self) -> Result<MemberStatus, EtcdError> {
        let answer = self
            .limited("read the status", self.inner.clone().status())
            .await?;
        Ok(MemberStatus {
            id: MemberId(answer.header().map_or(0, ResponseHeader::member_id)),
            cluster: MemberId(answer.header().map_or(0, ResponseHeader::cluster_id)),
            leader: MemberId(answer.leader()),
            term: answer.raft_term(),
            index: answer.raft_index(),
            db_size: u64::try_from(answer.db_size()).unwrap_or(0),
            learner: answer.is_learner(),
            version: answer.version().to_owned(),
            errors: answer.errors().to_vec(),
        })
    }

    /// The hash of all keys from the compacted revision up to `revision`, or to the newest one. A linearizable read on the same
    /// member comes first, so that the member has everything that was written before the call.
    ///
    /// # Errors
    /// [`Failure::Refused`] from a learner, and for a revision that has been compacted.
    pub async fn data_hash(&self, revision: Option<u64>) -> Result<Notice, EtcdError> {
        let newest = self.settle().await?;
        let upto = revision
            .and_then(|revision| i64::try_from(revision).ok())
            .unwrap_or(newest);
        let answer = self
            .limited(
                "read the hash of the data",
                self.inner.clone().hash_kv(upto),
            )
            .await?;
        Ok(Notice::DataHash {
            member: MemberId(answer.header().map_or(0, ResponseHeader::member_id)),
            revision: u64::try_from(upto).unwrap_or(0),
            compacted: u64::try_from(answer.compact_version()).unwrap_or(0),
            hash: answer.hash(),
        })
    }

    /// Changes the member list; returns the new list, as seen by the member that was asked.
    ///
    /// # Errors
    /// [`Failure::Refused`] with etcd's message; [`Failure::NoAnswer`] if the change may have been made.
    pub async fn change(&self, change: &MemberChange) -> Result<Vec<Member>, EtcdError> {
        let mut inner = self.inner.clone();
        Ok(match change {
            MemberChange::Add { peer_url, learner } => {
                let options = if *learner {
                    MemberAddOptions::new().with_is_learner()
                } else {
                    MemberAddOptions::new()
                };
                plain(
                    self.limited(
                        "add a member",
                        inner.member_add([peer_url.as_str()], Some(options)),
                    )
                    .await?
                    .member_list(),
                )
            }
            MemberChange::Promote { id } => plain(
                self.limited("promote a member", inner.member_promote(id.0))
                    .await?
                    .members(),
            ),
            MemberChange::Remove { id } => plain(
                self.limited("remove a member", inner.member_remove(id.0))
                    .await?
                    .members(),
            ),
            MemberChange::Update { id, peer_url } => plain(
                self.limited(
                    "update a member",
                    inner.member_update(id.0, [peer_url.clone()]),
                )
                .await?
                .members(),
            ),
        })
    }

    /// Writes entries of this size under [`FILL`], several in parallel, each with its own key.
    ///
    /// # Errors
    /// The first failure; other writes in progress are abandoned.
    pub async fn fill(&self, entries: u32, size: usize) -> Result<(), EtcdError> {
        let value = vec![b'x'; size];
        let put = |at: u32| {
            let value = value.clone();
            async move {
                self.limited(
                    "put an entry",
                    self.inner
                        .clone()
                        .put(format!("{FILL}{at:08}"), value, None),
                )
                .await
                .map(drop)
            }
        };
        stream::iter(0..entries)
            .map(put)
            .buffer_unordered(AT_ONCE)
            .try_collect()
            .await
    }

    pub(super) async fn limited<T>(
        &self,
        op: &'static str,
        call: impl Future<Output = Result<T, etcd_client::Error>>,
    ) -> Result<T, EtcdError> {
        match timeout(self.limit, call).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(e)) => Err(EtcdError::new(op, &self.endpoint, &e)),
            Err(_) => Err(EtcdError::late(op, &self.endpoint)),
        }
    }
}

/// Members as plain types, by id.
fn plain(members: &[etcd_client::Member]) -> Vec<Member> {
    let plain = |m: &etcd_client::Member| Member {
        id: MemberId(m.id()),
        name: m.name().to_owned(),
        peer_urls: m.peer_urls().to_vec(),
        learner: m.is_learner(),
    };
    let mut members: Vec<Member> = members.iter().map(plain).collect();
    members.sort();
    members
}
