//! `members`: etcd's member list once it has settled.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, SETTLE_TIMEOUT};
use joinder_cluster::node::Role;
use joinder_cluster::{EmptySelection, check_selector};
use joinder_model::event::{
    Evidence, ExpectationKey, Judgement, Member, NotCollected, Verdict, describe_members,
};
use joinder_model::text::style::count_of;
use joinder_model::workflow::{Bounds, DurationSpec, Selector, When};

/// What etcd's member list contains.
///
/// ```yaml
/// - {name: init, init: {}}
/// - name: join
///   join: {nodes: cp2}
///   expect:
///     members: {voters: {min: 2}, learners: 0, started: 2, names: [joinder-control-plane-1, joinder-control-plane-2]}
/// ```
///
/// Inconclusive if no voter responds.
///
/// Use `on` to notice a node that has founded a cluster of its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Members {
    /// Number of voters.
    pub voters: Option<Bounds<usize>>,
    /// Number of learners.
    pub learners: Option<Bounds<usize>>,
    /// Number of members that have started.
    pub started: Option<Bounds<usize>>,
    /// The names of all members, in any order. A member that has not started has the name `""`.
    pub names: Option<Vec<String>>,
    /// The nodes whose members must each return such a list. Default: the first voter that responds.
    pub on: Option<Selector>,
    /// How long after the step this may take. Default: `10s`.
    pub within: Option<DurationSpec>,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

impl Members {
    /// Returns the bounds for each count of members, with its key in workflows.
    fn counts_by_key(&self) -> [(&'static str, Option<Bounds<usize>>); 3] {
        [
            ("voters", self.voters),
            ("learners", self.learners),
            ("started", self.started),
        ]
    }

    /// Compares a member list with the expected numbers of voters, learners and started members,
    /// and with the expected names.
    fn judge_list(&self, members: &[Member]) -> Conclusion {
        if members.is_empty() {
            return Conclusion::inconclusive("the list lacks even the member that answered");
        }

        let voters = members.iter().filter(|member| !member.is_learner).count();
        let learners = members.len() - voters;
        let started = members.iter().filter(|member| member.has_started()).count();

        let is_as_expected = is_within(voters, self.voters)
            && is_within(learners, self.learners)
            && is_within(started, self.started)
            && self.matches_names(members);

        let list = describe_members(members);
        Conclusion::pass_if(
            is_as_expected,
            format!("voters {voters}, learners {learners}, started {started}: {list}"),
        )
        .with_sentence(format!(
            "etcd has {} and {}\n{list}",
            count_of(voters, "voter"),
            count_of(learners, "learner")
        ))
    }

    /// Whether a query for the member list has returned a list that is as expected.
    fn is_met_by<E>(&self, answer: &Result<Vec<Member>, E>) -> bool {
        match answer {
            Ok(members) => self.judge_list(members).verdict == Verdict::Pass,
            Err(_) => false,
        }
    }

    fn timeout(&self) -> Duration {
        self.within.map_or(SETTLE_TIMEOUT, DurationSpec::duration)
    }

    /// Whether the members have exactly the expected names, in any order. True if the workflow
    /// lists no names.
    fn matches_names(&self, members: &[Member]) -> bool {
        let Some(names) = &self.names else {
            return true;
        };

        // Not sets: all members that have not started have the same name, `""`.
        let mut expected: Vec<&String> = names.iter().collect();
        let mut actual: Vec<&String> = members.iter().map(|member| &member.name).collect();
        expected.sort();
        actual.sort();
        expected == actual
    }

    fn conclude(&self, evidence: &[Evidence]) -> Conclusion {
        if self.on.is_some() {
            self.conclude_for_each_node(evidence)
        } else {
            self.conclude_from_first_list(evidence)
        }
    }

    /// Judges the first member list in the task's evidence, which is the one that this expectation
    /// has waited for. Later lists were queried to see what failed joins have left.
    fn conclude_from_first_list(&self, evidence: &[Evidence]) -> Conclusion {
        let first_list = evidence.iter().find_map(|evidence| match evidence {
            Evidence::Members { members } => Some(members),
            _ => None,
        });

        match first_list {
            Some(Ok(members)) => self.judge_list(members),
            Some(Err(error)) => Conclusion::inconclusive(format!("no voter answered: {error}")),
            // joinder has not queried the list in this task.
            None => Conclusion::inconclusive("no voter answered: nobody asked"),
        }
    }

    /// Judges the member list that each node in `on` has returned. The worst verdict counts.
    fn conclude_for_each_node(&self, evidence: &[Evidence]) -> Conclusion {
        let lists = evidence.iter().find_map(|evidence| match evidence {
            Evidence::MembersOnNodes { lists } if !lists.is_empty() => Some(lists),
            _ => None,
        });
        let Some(lists) = lists else {
            return Conclusion::inconclusive("`on` selected no node");
        };

        let mut conclusions = Vec::new();
        for (node, list) in lists {
            let conclusion = match list {
                Ok(members) => self.judge_list(members),
                Err(error) => Conclusion::inconclusive(format!("no answer: {error}")),
            };
            conclusions.push(conclusion.about_node(node));
        }
        Conclusion::merge_with_worst_verdict(&conclusions, "; ")
    }

    /// Queries these nodes for their member lists until all lists are as expected or the time is up, and publishes
    /// the last answers as evidence.
    async fn gather_from_each_node(&self, nodes: &Selector, context: &GatherContext<'_>) {
        let lists = context
            .sample_until(
                self.timeout(),
                async || context.query_members_on(nodes).await,
                |lists| lists.values().all(|list| self.is_met_by(list)),
            )
            .await;
        context.publish(Evidence::MembersOnNodes { lists });
    }

    /// Queries the first voter that answers until its member list is as expected or the time is up, and publishes
    /// the last answer as evidence.
    async fn gather_from_any_voter(&self, context: &GatherContext<'_>) {
        let last_answer = context
            .sample_until(
                self.timeout(),
                async || context.query_members().await,
                |answer| self.is_met_by(answer),
            )
            .await;

        let members = last_answer.map_err(NotCollected::from_error);
        context.publish(Evidence::Members { members });
    }
}

#[async_trait(?Send)]
impl Expectation for Members {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    /// Reports a mistake before the run if a workflow's `members` expects nothing, or has
    /// impossible bounds.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        let has_count = self.voters.is_some() || self.learners.is_some() || self.started.is_some();
        if !has_count && self.names.is_none() {
            context.report_with_help(
                "`members` expects nothing",
                "add voters, learners, started or names",
            );
        }

        for (key, count) in self.counts_by_key() {
            context.check_bounds(key, count);
        }
        // A learner needs no node, and an external etcd may have its own.
        if context.topology.spec.etcd.external.is_none() {
            context.warn_of_too_few_nodes("voters", self.voters, Role::has_member);
            context.warn_of_too_few_nodes("started", self.started, Role::has_member);
        }
        if let Some(nodes) = self.on.as_ref().filter(|_| context.watch.is_none()) {
            check_nodes_to_ask(nodes, &mut context.at_key("on"));
        }
    }

    /// Describes the expected member list: `voters 3, learners 0`.
    fn describe(&self) -> String {
        let mut parts = Vec::new();
        for (key, count) in self.counts_by_key() {
            if let Some(count) = count {
                parts.push(format!("{key} {count}"));
            }
        }
        if let Some(names) = &self.names {
            parts.push(format!("names {}", names.join(" ")));
        }
        if let Some(nodes) = &self.on {
            parts.push(format!("on {nodes}"));
        }
        parts.join(", ")
    }

    /// Queries etcd's member list until it is as expected or the time is up, and publishes the last
    /// answer as evidence.
    async fn gather(&self, context: &GatherContext<'_>) {
        match &self.on {
            Some(nodes) => self.gather_from_each_node(nodes, context).await,
            None => self.gather_from_any_voter(context).await,
        }
    }

    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        vec![
            self.conclude(context.evidence)
                .into_judgement(ExpectationKey::Members, self.describe()),
        ]
    }
}

/// Reports a mistake if the selector of the nodes to ask for their member lists is invalid, selects no node, or
/// selects a worker.
fn check_nodes_to_ask(nodes: &Selector, context: &mut CheckContext<'_, '_>) {
    let selected = check_selector(
        nodes,
        context.topology,
        EmptySelection::Never,
        &context.path,
        context.findings,
    );
    if selected.worker_count() > 0 {
        context.report_with_help("workers have no etcd", "select control-plane nodes only");
    }
}

/// Whether a count meets its bounds. Without bounds, any count does.
fn is_within(count: usize, bounds: Option<Bounds<usize>>) -> bool {
    bounds.is_none_or(|bounds| bounds.contains(count))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{strings, voter};
    use joinder_model::event::MemberId;

    /// Judges two voters and a learner that has not started.
    fn judge(expected: &Members) -> Conclusion {
        let learner = Member {
            id: MemberId(3),
            is_learner: true,
            ..Member::default()
        };
        expected.judge_list(&[voter(1), voter(2), learner])
    }

    fn expect_counts(voters: usize, learners: usize, started: usize) -> Members {
        Members {
            voters: Some(Bounds::exactly(voters)),
            learners: Some(Bounds::exactly(learners)),
            started: Some(Bounds::exactly(started)),
            ..Members::default()
        }
    }

    fn expect_names(names: &[&str]) -> Members {
        Members {
            names: Some(strings(names)),
            ..Members::default()
        }
    }

    #[test]
    fn each_count_and_the_names_can_fail() {
        assert_eq!(judge(&expect_counts(2, 1, 2)).verdict, Verdict::Pass);
        assert_eq!(judge(&expect_counts(3, 1, 2)).verdict, Verdict::Fail);
        assert_eq!(judge(&expect_counts(2, 0, 2)).verdict, Verdict::Fail);
        assert_eq!(judge(&expect_counts(2, 1, 3)).verdict, Verdict::Fail);

        assert_eq!(
            judge(&expect_names(&["cp-2", "cp-1", ""])).verdict,
            Verdict::Pass
        );
        assert_eq!(
            judge(&expect_names(&["cp-1", "cp-2"])).verdict,
            Verdict::Fail
        );
    }

    #[test]
    fn lists_the_members_and_is_inconclusive_without_an_answer() {
        let nine_voters = Members {
            voters: Some(Bounds::exactly(9)),
            ..Members::default()
        };
        assert_eq!(
            judge(&nine_voters).actual,
            "voters 2, learners 1, started 2: cp-1 (voter), cp-2 (voter), 3 (learner, not started)"
        );

        let no_answer = Evidence::Members {
            members: Err(NotCollected::from_error("down")),
        };
        assert_eq!(
            Members::default().conclude(&[no_answer]).verdict,
            Verdict::Inconclusive
        );
    }

    #[test]
    fn a_name_must_be_listed_once_for_each_member_that_has_it() {
        let unstarted = |id| Member {
            id: MemberId(id),
            ..Member::default()
        };
        let members = [voter(1), unstarted(2), unstarted(3)];

        for (names, verdict) in [
            (&["", "cp-1", ""][..], Verdict::Pass),
            (&["cp-1", ""], Verdict::Fail),
            (&["cp-1", "cp-1", ""], Verdict::Fail),
        ] {
            let conclusion = expect_names(names).judge_list(&members);
            assert_eq!(conclusion.verdict, verdict, "{names:?}");
        }
    }
}
