//! What was seen of a cluster before a join.

use std::collections::{BTreeMap, BTreeSet};

use super::prediction::{Prediction, predict};
use crate::event::upstream::etcd::{self, Alarm};
use crate::event::{Before, Limits, Member, MemberId, MemberStatus, Own};
use crate::kubeadm::version_rules::{Health, Policy};
use crate::state::Since;
use crate::sys::clock::Stamp;

/// What was seen of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Situation {
    /// The version of the kubeadm that would join, `v1.36.3`.
    pub kubeadm: String,
    /// The member list; if none could be read, the newest that any member holds.
    pub list: Vec<Member>,
    /// Could the list be read linearizably? If not, why.
    pub settled: Result<(), String>,
    /// The control planes.
    pub nodes: Vec<Asked>,
    /// When this was seen.
    pub now: Stamp,
}

/// What was seen of one control plane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Asked {
    /// Its name.
    pub node: String,
    /// Its address; empty if it no longer has one.
    pub address: String,
    /// What its etcd member answers.
    pub reply: Reply,
    /// Its etcd's `--max-learners`, 1 by default; or why that is not known.
    pub max_learners: Result<usize, String>,
    /// Does kubeadm run there?
    pub kubeadm_runs: bool,
    /// The last answer of its member, however old.
    pub last: Option<MemberStatus>,
    /// Since when its member has held its connections; `None` if they were not seen.
    pub held: Option<BTreeMap<MemberId, Since>>,
    /// Does its member lack the metric that shows its connections?
    pub lacks_peer_metric: bool,
}

/// What a node's member answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// Its status.
    Status(Box<MemberStatus>),
    /// It did not answer, for this reason.
    Silent(String),
    /// It could not be asked, for this reason.
    Unseen(String),
}

impl Situation {
    /// How many voters the list has.
    pub(super) fn voters(&self) -> usize {
        self.list.iter().filter(|member| !member.learner).count()
    }

    /// The voters that have started: kubeadm's client asks these.
    pub(super) fn started_voters(&self) -> impl Iterator<Item = &Member> {
        self.list
            .iter()
            .filter(|member| !member.learner && member.started())
    }

    /// The node that a member runs on.
    pub(super) fn node_of(&self, member: &Member) -> Option<&Asked> {
        let own = |asked: &&Asked| matches!(&asked.reply, Reply::Status(status) if status.id == member.id);
        let address = |asked: &&Asked| {
            asked
                .address
                .parse()
                .is_ok_and(|address| member.is_at(address))
        };
        let name = |asked: &&Asked| member.started() && asked.node == member.name;
        self.nodes
            .iter()
            .find(own)
            .or_else(|| self.nodes.iter().find(address))
            .or_else(|| self.nodes.iter().find(name))
    }

    /// What a member answers; `None` if its node has another member.
    pub(super) fn reply_of(&self, member: &Member) -> Option<&Reply> {
        let reply = &self.node_of(member)?.reply;
        let is_other = matches!(reply, Reply::Status(status) if status.id != member.id);
        (!is_other).then_some(reply)
    }

    /// The voters that answer, each with its node.
    pub(super) fn answering(&self) -> impl Iterator<Item = (&Member, &Asked, &MemberStatus)> {
        self.list
            .iter()
            .filter(|member| !member.learner)
            .filter_map(|member| {
                let asked = self.node_of(member)?;
                match &asked.reply {
                    Reply::Status(status) if status.id == member.id => {
                        Some((member, asked, status.as_ref()))
                    }
                    _ => None,
                }
            })
    }

    /// The errors that voters report.
    pub(super) fn errors(&self) -> impl Iterator<Item = &String> {
        self.answering().flat_map(|(.., status)| &status.errors)
    }

    /// How kubeadm judges etcd's health; both ways if its version is not known.
    pub(super) fn health(&self) -> Vec<Health> {
        Policy::of(&self.kubeadm).map_or(vec![Health::Each, Health::Majority], |policy| {
            vec![policy.health()]
        })
    }

    /// How many learners etcd takes. Each member judges by its own flag, so the lowest one decides.
    pub(super) fn max_learners(&self) -> Result<usize, String> {
        let flags =
            self.answering().map(
                |(_, asked, status)| match etcd::Rules::of(&status.version) {
                    Ok(rules) if !rules.knows_max_learners() => Ok(etcd::MAX_LEARNERS),
                    _ => asked.max_learners.clone(),
                },
            );
        flags
            .collect::<Result<Vec<usize>, String>>()?
            .into_iter()
            .min()
            .ok_or_else(|| "no voter answers".to_owned())
    }

    /// How the joins of these nodes will end, in parallel or one after the other.
    ///
    /// # Errors
    /// What could not be seen, or is not covered by any rule.
    pub fn predict(
        &self,
        joining: Vec<String>,
        at_once: bool,
        limits: Limits,
    ) -> Result<Prediction, String> {
        let before = self.before(&joining, at_once, limits)?;
        predict(joining, before)
    }

    /// The situation that these joins meet.
    pub(super) fn before(
        &self,
        joining: &[String],
        at_once: bool,
        limits: Limits,
    ) -> Result<Before, String> {
        let (voters, down) = (self.voters(), self.silent_voters()?);
        let has_quorum = voters - down >= etcd::quorum(voters);
        match &self.settled {
            _ if voters == 0 => return Err("no member gives a member list".into()),
            Err(why) if has_quorum => {
                return Err(format!(
                    "most voters answer, but none gives a member list: {why}"
                ));
            }
            Ok(()) if !has_quorum => {
                return Err("etcd has a quorum, though most voters do not answer".into());
            }
            _ => {}
        }
        let versions: BTreeSet<&str> = self
            .answering()
            .map(|(.., status)| status.version.as_str())
            .collect();
        let versions: Vec<&str> = versions.into_iter().collect();
        let etcd = match versions[..] {
            [one] => one.to_owned(),
            [] => return Err("no voter reports its version of etcd".into()),
            _ => {
                return Err(format!(
                    "voters run several versions of etcd: {}",
                    versions.join(", ")
                ));
            }
        };
        if let Some(corrupt) = self
            .errors()
            .find(|error| Alarm::of(error) == Some(Alarm::Corrupt))
        {
            return Err(format!("no rule covers {corrupt}"));
        }
        let (mut own, mut stale) = (Own::Nothing, 0);
        for member in &self.list {
            let node = self.node_of(member);
            match node.filter(|asked| joining.contains(&asked.node)) {
                Some(_) if joining.len() > 1 => {
                    return Err(format!(
                        "several nodes are to join, but {} is a member of etcd already",
                        member.label()
                    ));
                }
                Some(asked) => own = self.own(member, asked.last.as_ref()),
                None if member.learner && node.is_some_and(|asked| asked.kubeadm_runs) => {
                    return Err(format!(
                        "{} is a learner whose kubeadm is still running",
                        member.label()
                    ));
                }
                None => stale += usize::from(member.learner),
            }
        }
        Ok(Before {
            kubeadm: self.kubeadm.clone(),
            etcd,
            voters,
            down,
            stale,
            limit: if stale == 0 {
                etcd::MAX_LEARNERS
            } else {
                self.max_learners()?
            },
            own,
            no_space: self
                .errors()
                .any(|error| Alarm::of(error) == Some(Alarm::NoSpace)),
            joiners: joining.len(),
            at_once,
            limits,
        })
    }

    /// How many voters do not answer.
    fn silent_voters(&self) -> Result<usize, String> {
        let mut down = 0;
        for voter in self.list.iter().filter(|member| !member.learner) {
            match self.reply_of(voter) {
                Some(Reply::Status(_)) => {}
                Some(Reply::Silent(_)) | None => down += 1,
                Some(Reply::Unseen(why)) => {
                    return Err(format!("{} could not be asked: {why}", voter.label()));
                }
            }
        }
        Ok(down)
    }

    /// What an earlier join of this node has left in the member list. `last`: the member's last answer.
    fn own(&self, member: &Member, last: Option<&MemberStatus>) -> Own {
        if member.learner && !member.started() {
            return Own::Unstarted;
        }
        let last = last.filter(|last| last.id == member.id);
        let highest = |what: fn(&MemberStatus) -> u64| {
            self.answering().map(|(.., status)| what(status)).max()
        };
        let followed = last
            .zip(highest(|status| status.term))
            .map(|(last, term)| last.term == term);
        let in_sync = last
            .zip(highest(|status| status.index))
            .and_then(|(last, index)| {
                let is_in_sync = etcd::is_in_sync(last.index, index);
                // just above the limit, it depends on what is written until kubeadm asks for the promotion
                (!is_in_sync || last.index * 100 >= index * 95).then_some(is_in_sync)
            });
        Own::Wiped {
            learner: member.learner,
            followed,
            in_sync,
        }
    }
}
