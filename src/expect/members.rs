//! `members`: etcd's member list once it has settled.

use std::collections::BTreeSet;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Ask, Check, Expectation, SETTLE, Seen};
use crate::event::{Evidence, Judgement, Member, Verdict, describe_members};
use crate::workflow::{Compare, Span, When};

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
/// joinder asks the first voter that answers, every 200 ms until the list is as expected or `within` is over. Inconclusive if no voter
/// answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Members {
    /// Number of voters.
    pub voters: Option<Compare<usize>>,
    /// Number of learners.
    pub learners: Option<Compare<usize>>,
    /// Number of members that have started.
    pub started: Option<Compare<usize>>,
    /// The names of all members, in any order. A member that has not started has the name `""`.
    pub names: Option<Vec<String>>,
    /// How long after the step this may take. Default: `10s`.
    pub within: Option<Span>,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

impl Members {
    /// The expected numbers, by key.
    fn counts(&self) -> [(&'static str, Option<Compare<usize>>); 3] {
        [
            ("voters", self.voters),
            ("learners", self.learners),
            ("started", self.started),
        ]
    }

    /// Judges a list, or the reason why it is missing.
    fn verdict(&self, seen: Result<&Vec<Member>, &String>) -> Judgement {
        let judgement = |verdict, saw| Judgement {
            name: "members".into(),
            verdict,
            wanted: self.describe(),
            saw,
            evidence: Vec::new(),
        };
        let list = match seen {
            Ok(list) if list.is_empty() => {
                return judgement(
                    Verdict::Inconclusive,
                    "the list lacks even the member that answered".into(),
                );
            }
            Ok(list) => list,
            Err(why) => {
                return judgement(Verdict::Inconclusive, format!("no voter answered: {why}"));
            }
        };
        let voters = list.iter().filter(|m| !m.learner).count();
        let learners = list.len() - voters;
        let started = list.iter().filter(|m| m.started()).count();
        let names: BTreeSet<&str> = list.iter().map(|m| m.name.as_str()).collect();
        let mut counts = self.counts().into_iter().zip([voters, learners, started]);
        let holds =
            counts.all(|((_, wanted), seen)| wanted.is_none_or(|wanted| wanted.holds(seen)))
                && self.names.as_ref().is_none_or(|all| {
                    all.iter().map(String::as_str).collect::<BTreeSet<_>>() == names
                });
        let saw = format!(
            "voters {voters}, learners {learners}, started {started}: {}",
            describe_members(list)
        );
        judgement(if holds { Verdict::Pass } else { Verdict::Fail }, saw)
    }
}

#[async_trait(?Send)]
impl Expectation for Members {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        if self.describe().is_empty() {
            at.wrong_with(
                "`members` expects nothing",
                "add voters, learners, started or names",
            );
        }
        for (key, count) in self.counts() {
            at.bounds(key, count);
        }
    }

    fn describe(&self) -> String {
        let counts = self
            .counts()
            .into_iter()
            .filter_map(|(key, count)| Some(format!("{key} {}", count?)));
        let names = self
            .names
            .as_ref()
            .map(|names| format!("names {}", names.join(" ")));
        counts.chain(names).collect::<Vec<_>>().join(", ")
    }

    async fn gather(&self, ask: &Ask<'_>) {
        let limit = self.within.map_or(SETTLE, |within| within.0);
        let members = ask
            .until(
                limit,
                async || ask.members().await,
                |seen| self.verdict(seen.as_ref()).verdict == Verdict::Pass,
            )
            .await;
        ask.publish(Evidence::Members { members });
    }

    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        // later lists are about the remains of failed joins
        let list = seen.evidence.iter().find_map(|evidence| {
            if let Evidence::Members { members } = evidence {
                Some(members)
            } else {
                None
            }
        });
        vec![self.verdict(list.unwrap_or(&Err("nobody asked".to_owned())).as_ref())]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::MemberId;

    #[expect(clippy::unnecessary_wraps, reason = "as the field has it")]
    fn is(count: usize) -> Option<Compare<usize>> {
        Some(Compare::just(count))
    }

    fn list() -> Vec<Member> {
        let member = |id, name: &str, learner| Member {
            id: MemberId(id),
            name: name.into(),
            peer_urls: vec![],
            learner,
        };
        vec![
            member(1, "cp-1", false),
            member(2, "cp-2", false),
            member(3, "", true),
        ]
    }

    fn verdict(wanted: &Members) -> Verdict {
        wanted.verdict(Ok(&list())).verdict
    }

    #[test]
    fn each_part_can_hold_and_break() {
        let all = Members {
            voters: is(2),
            learners: is(1),
            started: is(2),
            ..Members::default()
        };
        assert_eq!(verdict(&all), Verdict::Pass);
        assert_eq!(
            verdict(&Members {
                voters: is(3),
                ..all.clone()
            }),
            Verdict::Fail
        );
        assert_eq!(
            verdict(&Members {
                learners: is(0),
                ..all.clone()
            }),
            Verdict::Fail
        );
        assert_eq!(
            verdict(&Members {
                started: is(3),
                ..all.clone()
            }),
            Verdict::Fail
        );
        let names = |names: &[&str]| Members {
            names: Some(names.iter().map(|n| (*n).to_owned()).collect()),
            ..Members::default()
        };
        assert_eq!(verdict(&names(&["cp-2", "cp-1", ""])), Verdict::Pass);
        assert_eq!(verdict(&names(&["cp-1", "cp-2"])), Verdict::Fail);
    }

    #[test]
    fn says_who_is_there_and_not_seen_is_not_passed() {
        let judged = Members {
            voters: is(9),
            ..Members::default()
        }
        .verdict(Ok(&list()));
        assert_eq!(
            judged.saw,
            "voters 2, learners 1, started 2: cp-1 (voter), cp-2 (voter), 3 (learner, not started)"
        );
        assert_eq!(
            Members::default().verdict(Err(&"down".to_owned())).verdict,
            Verdict::Inconclusive
        );
    }
}
