//! `joins: oracle`: compares how joins end with a prediction from before they ran.

use std::time::Duration;

use super::join_results::{ends, left};
use super::{Check, Seen, StepKind};
use crate::cluster::select;
use crate::event::{Evidence, Judgement, Limits, Verdict};
use crate::fault::{Cause, Fault};
use crate::kubeadm::predict::{Prediction, predict};
use crate::kubeadm::probe;
use crate::state::KubeadmRun;
use crate::step::{Join, Order, World};
use crate::sys::clock::human;
use crate::sys::wait::extended;
use crate::workflow::Selector;

/// kubeadm's timeouts and joinder's clock may differ by this much.
const UNSURE: Duration = Duration::from_secs(1);
/// Exists if the node joined before and was not reset.
const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";

/// Reports situations that the oracle's rules do not cover.
pub(super) fn check(at: &mut Check<'_, '_>) {
    let StepKind::Join(join) = at.step else {
        at.wrong_with(
            "the oracle cannot predict joins of nodes that `scale` creates",
            "create them with the cluster, and `join` them",
        );
        return;
    };
    let other = [
        ("order: staged", join.order == Order::Staged),
        ("inFlight", join.in_flight.is_some()),
        ("jitter", join.jitter.is_some()),
    ];
    for (key, _) in other.iter().filter(|(_, there)| *there) {
        at.wrong(format!("joins with `{key}` cannot be predicted: `joins: oracle` needs `order: serial` or `parallel` alone"));
    }
    if !at.faults.is_empty() {
        let help = "inject the fault in an earlier task, with `fault` and without `on`, and use `heal` afterwards";
        at.wrong_with(
            "the oracle cannot predict the effect of the task's faults",
            help,
        );
    }
    let later = |fault: &&Fault| !matches!(fault.on.cause, None | Some(Cause::After(_)));
    if let Some(fault) = at.standing.iter().find(later) {
        let what = format!(
            "the oracle cannot predict the effect of fault `{}`, which this join may trigger",
            fault.id
        );
        at.wrong_with(what, "start the fault without `on`, or `heal` it before");
    }
    if join
        .nodes
        .as_ref()
        .is_some_and(|nodes| at.only_workers(nodes))
    {
        at.wrong("the oracle only predicts joins of control planes, but only workers join here");
    }
}

/// Predicts how the step's joins will end, and publishes the prediction.
pub(super) async fn prepare(step: StepKind<'_>, world: &World) -> Option<Evidence> {
    let StepKind::Join(join) = step else {
        return None;
    };
    Some(match predicted(join, world).await {
        Ok(prediction) => {
            let rules: Vec<&str> = prediction.rules.iter().map(|rule| rule.id).collect();
            let rules = if rules.is_empty() {
                String::new()
            } else {
                format!(" ({})", rules.join(", "))
            };
            world.events.note(format!(
                "the oracle predicts for {}: {prediction}{rules}",
                prediction.before
            ));
            Evidence::Prediction {
                nodes: prediction.nodes,
                before: Ok(prediction.before),
            }
        }
        Err(why) => Evidence::Prediction {
            nodes: Vec::new(),
            before: Err(why),
        },
    })
}

async fn predicted(join: &Join, world: &World) -> Result<Prediction, String> {
    let cluster = world.cluster().map_err(|e| e.to_string())?;
    let observer = world
        .observer
        .as_ref()
        .ok_or("etcd is not monitored: no `init` has run")?;
    for (what, custom) in [
        ("kubeadm", &world.overrides.kubeadm),
        ("etcd", &world.overrides.etcd),
    ] {
        if custom.is_some() {
            return Err(format!("it has no rules for a custom {what}"));
        }
    }
    if let Some((node, version)) = cluster.skew.iter().next() {
        return Err(format!(
            "it has no rules for a kubeadm version that differs from the cluster's, as {version} on {node}"
        ));
    }
    let first = cluster.first().index;
    let meant = select(
        &cluster,
        join.nodes.as_ref().unwrap_or(&Selector::all()),
        true,
    )
    .await
    .map_err(|e| e.to_string())?;
    let joining: Vec<_> = meant
        .iter()
        .filter(|node| node.index != first && node.role.has_member())
        .collect();
    for node in &joining {
        if node
            .read_if_there(KUBELET_CONF)
            .await
            .map_err(|e| e.to_string())?
            .is_some()
        {
            return Err(format!(
                "{} was not reset after its last join, so kubeadm's preflight checks will fail; it has no rules for that",
                node.name
            ));
        }
    }
    let joining = joining.into_iter().map(|node| node.name.clone());
    let (running, absent) = cluster.running().await;
    let (settings, usual) = (&cluster.kubeadm, Limits::default());
    let limits = Limits {
        etcd_api_call: extended(settings.etcd_api_call.unwrap_or(usual.etcd_api_call)),
        tls_bootstrap: extended(settings.tls_bootstrap.unwrap_or(usual.tls_bootstrap)),
        discovery: extended(settings.discovery.unwrap_or(usual.discovery)),
    };
    probe::predict(
        &running,
        &absent,
        observer,
        joining.collect(),
        join.order == Order::Parallel,
        limits,
    )
    .await
}

/// Compares the ended joins with the prediction.
pub(super) fn verdict(seen: &Seen<'_>) -> Judgement {
    let judgement = |verdict, wanted, saw, evidence| Judgement {
        name: "joins".into(),
        verdict,
        wanted,
        saw,
        evidence,
    };
    let evidence = seen.last(|e| {
        if let Evidence::Prediction { nodes, before } = e {
            Some((nodes, before))
        } else {
            None
        }
    });
    let evidence = evidence.ok_or_else(|| "it was not asked".to_owned());
    let prediction = evidence.and_then(|(nodes, before)| predict(nodes.clone(), before.clone()?));
    let prediction = match &prediction {
        Ok(prediction) => prediction,
        Err(why) => {
            return judgement(
                Verdict::Inconclusive,
                "as the oracle predicts".into(),
                format!("no prediction: {why}"),
                Vec::new(),
            );
        }
    };
    let wanted = format!(
        "as the oracle predicts of {}: {}",
        prediction.before, prediction
    );
    let (ends, residues) = (ends(seen.state, seen.window), seen.residues());
    let noise = seen
        .state
        .measures
        .noise(seen.window.from, seen.window.to)
        .is_some();
    let (mut verdicts, mut saw) = (Vec::new(), Vec::new());
    let mut succeeded = 0;
    for node in &prediction.nodes {
        let ends = ends.get(node.as_str()).map_or(&[][..], Vec::as_slice);
        let failed = ends.iter().any(|end| !end.passed());
        succeeded += usize::from(!failed && !ends.is_empty());
        let (verdict, said) = one(prediction, ends, noise);
        verdicts.push(verdict);
        saw.push(format!("{node}: {said}"));
        if let Some(wanted) = prediction
            .fails
            .as_ref()
            .and_then(|fails| fails.residue)
            .filter(|_| failed)
        {
            let (verdict, left) = left(wanted, residues.get(node));
            verdicts.push(verdict);
            saw.push(format!("residue of {node}: {left}"));
        }
    }
    let (least, most) = prediction.succeed;
    if !(least..=most).contains(&succeeded) {
        // the missing result may be in a join that was not observed
        let unseen = verdicts.contains(&Verdict::Inconclusive);
        verdicts.push(if unseen {
            Verdict::Inconclusive
        } else {
            Verdict::Fail
        });
    }
    let others = ends
        .iter()
        .filter(|(node, _)| !prediction.nodes.iter().any(|own| own == *node));
    for (node, ends) in others.filter(|(_, ends)| ends.iter().any(|end| !end.passed())) {
        // without a quorum no node can join
        verdicts.push(
            if prediction
                .fails
                .as_ref()
                .is_some_and(|f| f.residue.is_none())
            {
                Verdict::Pass
            } else {
                Verdict::Fail
            },
        );
        saw.extend(
            ends.iter()
                .find_map(|end| end.failure())
                .map(|why| format!("{node}: {why}")),
        );
    }
    let verdict = verdicts.into_iter().max().unwrap_or(Verdict::Inconclusive);
    let evidence = ends.values().flatten().map(|end| end.seq).collect();
    judgement(verdict, wanted, saw.join("; "), evidence)
}

/// Did one node's join end as predicted, and how?
fn one(prediction: &Prediction, ends: &[&KubeadmRun], noise: bool) -> (Verdict, String) {
    if ends.is_empty() {
        return (
            Verdict::Inconclusive,
            "no end of a kubeadm join was recorded".to_owned(),
        );
    }
    let (right, bounds, words) = match ends.iter().find(|end| !end.passed()) {
        None => (true, prediction.took, "joined".to_owned()),
        Some(KubeadmRun {
            code: None,
            error: None,
            ..
        }) => {
            return (
                Verdict::Inconclusive,
                "its result was not recorded".to_owned(),
            );
        }
        Some(end) => {
            let words = end.failure().unwrap_or_default().into_owned();
            let fails = prediction
                .fails
                .as_ref()
                .filter(|fails| fails.texts.iter().any(|text| words.contains(text)));
            (
                fails.is_some(),
                fails.map_or(prediction.took, |fails| fails.took),
                words,
            )
        }
    };
    let took: Duration = ends.iter().map(|end| end.took).sum();
    let mut saw = format!("{words}, in {}", human(took));
    let verdict = if !right {
        Verdict::Fail
    } else if took + UNSURE < bounds.least {
        saw += ": too soon";
        Verdict::Fail
    } else if took > bounds.most {
        saw += if noise {
            ": too late, or the machine was too busy"
        } else {
            ": too late"
        };
        if noise {
            Verdict::Inconclusive
        } else {
            Verdict::Fail
        }
    } else {
        Verdict::Pass
    };
    (verdict, saw)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{Before, Member, Own};
    use crate::expect::joins::Joins;
    use crate::expect::registry::test;
    use crate::state::ClusterState;
    use crate::sys::clock::Stamp;
    use crate::workflow::Residue;

    fn at(s: u64) -> Stamp {
        Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn before(voters: usize, down: usize) -> Before {
        let limits = Limits {
            etcd_api_call: Duration::from_secs(20),
            ..Limits::default()
        };
        let (kubeadm, etcd) = ("v1.36.3".into(), "3.6.16".into());
        let own = Own::Nothing;
        Before {
            kubeadm,
            etcd,
            voters,
            down,
            stale: 0,
            limit: 1,
            own,
            no_space: false,
            joiners: 1,
            at_once: true,
            limits,
        }
    }

    /// Node, exit code, error, seconds.
    type End<'a> = (&'a str, Option<i32>, Option<&'a str>, u64);

    fn judged(before: &Before, ends: &[End<'_>], left: Option<Residue>) -> Judgement {
        let mut record = ClusterState::default();
        for (node, code, error, took) in ends {
            let took = Duration::from_secs(*took);
            let (ended, error) = (Some(at(15)), error.map(str::to_owned));
            let run = KubeadmRun {
                ended,
                code: *code,
                error,
                took,
                ..KubeadmRun::new("join", at(1))
            };
            record
                .nodes
                .entry((*node).to_owned())
                .or_default()
                .kubeadm
                .push(run);
        }
        let nodes = (0..before.joiners)
            .map(|n| format!("cp-{}", n + 7))
            .collect();
        let mut evidence = vec![Evidence::Prediction {
            nodes,
            before: Ok(before.clone()),
        }];
        let voter = Member {
            name: "cp-7".into(),
            ..Member::default()
        };
        evidence.extend(left.map(|left| Evidence::Members {
            members: Ok(if left == Residue::Voter {
                vec![voter]
            } else {
                vec![]
            }),
        }));
        test::judge_with(&Joins::Oracle, &record, (at(10), at(20)), &evidence).remove(0)
    }

    const UNHEALTHY: &str = "error execution phase etcd-join: etcdserver: unhealthy cluster";

    #[test]
    fn a_join_that_ends_otherwise_than_predicted_fails_the_step() {
        let refused = before(3, 1);
        for (ends, residue, verdict) in [
            (
                &[("cp-7", Some(1), Some(UNHEALTHY), 50)][..],
                Some(Residue::None),
                Verdict::Pass,
            ),
            (
                &[("cp-7", Some(1), Some(UNHEALTHY), 50)],
                Some(Residue::Voter),
                Verdict::Fail,
            ),
            (
                &[("cp-7", Some(1), Some(UNHEALTHY), 50)],
                None,
                Verdict::Inconclusive,
            ),
            (
                &[("cp-7", Some(1), Some("too many learner members"), 50)],
                Some(Residue::None),
                Verdict::Fail,
            ),
            (
                &[("cp-7", Some(1), Some(UNHEALTHY), 30)],
                Some(Residue::None),
                Verdict::Fail,
            ),
            (
                &[("cp-7", Some(1), Some(UNHEALTHY), 3000)],
                Some(Residue::None),
                Verdict::Fail,
            ),
            (&[("cp-7", Some(0), None, 50)], None, Verdict::Fail),
            (
                &[("cp-7", None, None, 50)],
                Some(Residue::None),
                Verdict::Inconclusive,
            ),
            (&[], None, Verdict::Inconclusive),
        ] {
            let judgement = judged(&refused, ends, residue);
            assert_eq!(
                judgement.verdict, verdict,
                "{ends:?} {residue:?}: {}",
                judgement.saw
            );
        }
        let said = judged(&refused, &[("cp-7", Some(0), None, 50)], None);
        assert!(
            said.wanted
                .contains("3 voters, 1 down: fails with \"unhealthy cluster\""),
            "{}",
            said.wanted
        );
        assert_eq!(said.saw, "cp-7: joined, in 50.0s");
    }

    #[test]
    fn a_join_that_should_succeed_must_and_not_too_soon() {
        let fine = before(5, 1);
        assert_eq!(
            judged(&fine, &[("cp-7", Some(0), None, 45)], None).verdict,
            Verdict::Pass
        );
        assert_eq!(
            judged(&fine, &[("cp-7", Some(0), None, 10)], None).verdict,
            Verdict::Fail,
            "each that is down costs its time"
        );
        assert_eq!(
            judged(
                &fine,
                &[("cp-7", Some(1), Some(UNHEALTHY), 45)],
                Some(Residue::None)
            )
            .verdict,
            Verdict::Fail
        );
    }

    #[test]
    fn of_several_just_so_many_may_fail_and_nobody_else() {
        let limits = Limits {
            etcd_api_call: Duration::from_secs(7),
            ..Limits::default()
        };
        let queue = Before {
            joiners: 3,
            limits,
            ..before(1, 0)
        };
        let ok = |node| (node, Some(0), None, 20);
        let full = |node| {
            (
                node,
                Some(1),
                Some("etcdserver: too many learner members in cluster"),
                20,
            )
        };
        let none = Some(Residue::None);
        assert_eq!(
            judged(&queue, &[full("cp-7"), ok("cp-8"), ok("cp-9")], none).verdict,
            Verdict::Pass
        );
        assert_eq!(
            judged(&queue, &[ok("cp-7"), ok("cp-8"), ok("cp-9")], None).verdict,
            Verdict::Fail,
            "all is more than fit"
        );
        let worker = [
            full("cp-7"),
            ok("cp-8"),
            ok("cp-9"),
            ("worker-1", Some(1), Some("x"), 5),
        ];
        assert_eq!(
            judged(&queue, &worker, none).verdict,
            Verdict::Fail,
            "nobody said that the worker would fail"
        );
        assert_eq!(
            judged(&queue, &[ok("cp-7"), ok("cp-8")], None).verdict,
            Verdict::Inconclusive,
            "nobody saw the third"
        );
    }

    #[test]
    fn without_a_prediction_nothing_is_decided() {
        let none = [Evidence::Prediction {
            nodes: Vec::new(),
            before: Err("nobody has looked into kubeadm v1.35.6".to_owned()),
        }];
        let said = test::judge_with(
            &Joins::Oracle,
            &ClusterState::default(),
            (at(10), at(20)),
            &none,
        )
        .remove(0);
        assert_eq!(
            (said.verdict, said.saw.as_str()),
            (
                Verdict::Inconclusive,
                "no prediction: nobody has looked into kubeadm v1.35.6"
            )
        );
    }
}
