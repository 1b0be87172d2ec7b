//! What runs in which order: all cases round after round, each with its own seed, or the failed cases of an earlier run.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::args::{NodeArgs, RoundArgs};
use super::{Exit, Failure, load_workflows, stderr};
use crate::plan::{Plan, Request};
use crate::record;
use crate::record::FailedCase;
use crate::sys::secret::{MASK, mask};
use crate::text::plain;
use crate::workflow::limits::SCHEDULED_CASES;
use crate::workflow::{Choice, example};

/// Maximum number of rounds for `--until-fail` without a number.
const PLENTY: u32 = 1_000;

/// A case and the seed of its first round.
pub(super) type Seeded = (Arc<Plan>, u64);

/// One case in one of its rounds.
#[derive(Clone, Debug)]
pub(super) struct ScheduledCase {
    /// The plan, the same for all rounds.
    pub(super) plan: Arc<Plan>,
    /// The round, counted from 1.
    pub(super) round: u32,
    /// The maximum number of rounds.
    pub(super) rounds: u32,
    /// The seed of all random choices in it.
    pub(super) seed: u64,
}

impl ScheduledCase {
    /// The case's name, with the round if there are several.
    pub(super) fn name(&self) -> String {
        if self.rounds == 1 {
            self.plan.case.clone()
        } else {
            format!("{} round {}", self.plan.case, self.round)
        }
    }
}

/// All rounds in order, each with all cases. Round R uses its seed + R - 1, so that one round can be run alone.
pub(super) fn turns(cases: &[Seeded], args: &RoundArgs) -> Result<Vec<ScheduledCase>, Failure> {
    let max_rounds = u32::try_from(SCHEDULED_CASES.max / cases.len().max(1)).unwrap_or(u32::MAX);
    let rounds = args.repeat.map_or(
        if args.until_fail {
            PLENTY.min(max_rounds)
        } else {
            1
        },
        u32::from,
    );
    if rounds > max_rounds {
        let why = format!(
            "{rounds} rounds of {} cases: {}",
            cases.len(),
            SCHEDULED_CASES.exceeded()
        );
        return Err(Failure(
            Exit::BadCommandLine,
            format!(
                "error: {why}\nhint: use fewer rounds, or select cases with --case or --partition"
            ),
        ));
    }

    let turn = |round: u32, plan: &Arc<Plan>, seed: u64| ScheduledCase {
        plan: plan.clone(),
        round,
        rounds,
        seed: seed.wrapping_add(u64::from(round - 1)),
    };
    Ok((1..=rounds)
        .flat_map(|round| {
            cases
                .iter()
                .map(move |(plan, seed)| turn(round, plan, *seed))
        })
        .collect())
}

/// The cases of a run that failed or were inconclusive, with their seeds, planned again from their files.
///
/// # Errors
/// If that run cannot be read, or a file has changed.
pub(super) fn failed(
    dir: &Path,
    request: &Request,
    nodes: &NodeArgs,
) -> Result<Vec<Seeded>, Failure> {
    let (failed_cases, doubts) = record::failed_cases(dir)
        .map_err(|e| Failure(Exit::BadFile, format!("error: --rerun-failed: {e}")))?;
    for doubt in doubts {
        stderr::say(&format!(
            "warning: --rerun-failed {}: {doubt}",
            dir.display()
        ));
    }
    // all cases of a run have the same options
    let command = failed_cases.first().map_or("", |case| case.repeat.as_str());
    let lost = options(nodes).into_iter().filter(|(option, given)| {
        given.is_none() && command.split(' ').any(|word| word == *option)
    });
    let lost: BTreeSet<&str> = lost.map(|(option, _)| option).collect();
    if !lost.is_empty() {
        let lost = lost.into_iter().collect::<Vec<_>>().join(" and ");
        let what = format!(
            "that run used {lost}, this one does not, so that failures may not occur again. Its command was"
        );
        stderr::say(&format!("warning: {what}\n  {}", plain(command)));
    }

    let mut cases = Vec::new();
    for (index, case) in failed_cases.iter().enumerate() {
        // Cases that differ only in masked values are all planned with the first of them.
        let is_alike = |other: &FailedCase| {
            (&other.file, &other.choice, other.seed) == (&case.file, &case.choice, case.seed)
        };
        let is_planned =
            case.choice.iter().any(is_masked) && failed_cases[..index].iter().any(is_alike);
        if !is_planned {
            cases.extend(planned(case, dir, request)?);
        }
    }
    Ok(cases)
}

fn is_masked((_, value): &(String, String)) -> bool {
    value.contains(MASK)
}

/// Whether a case's matrix values are the recorded ones, as far as masks let one see.
fn has_choice(plan: &Plan, recorded: &[(String, String)]) -> bool {
    let masked = plan
        .choice
        .iter()
        .map(|(name, value)| (name.clone(), mask(value).into_owned()));
    plan.choice == recorded || masked.eq(recorded.iter().cloned())
}

/// Options that change what runs in the nodes.
pub(super) fn options(nodes: &NodeArgs) -> [(&'static str, Option<String>); 7] {
    let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
    [
        ("--name", nodes.name.clone()),
        ("--image", nodes.image.clone()),
        ("--upgrade-image", nodes.upgrade_image.clone()),
        ("--kubeadm", path(&nodes.kubeadm)),
        ("--kubelet", path(&nodes.kubelet)),
        ("--etcd", path(&nodes.etcd)),
        ("--patience", nodes.patience.map(|times| times.to_string())),
    ]
}

fn planned(case: &FailedCase, dir: &Path, request: &Request) -> Result<Vec<Seeded>, Failure> {
    let wrong = |why: String| {
        Failure(
            Exit::BadFile,
            format!(
                "error: --rerun-failed {}: {}",
                dir.display(),
                plain(&format!("case {}: {why}", case.name))
            ),
        )
    };
    if case.file.is_empty() {
        return Err(wrong("it did not come from a file".into()));
    }
    let file = Path::new(&case.file);
    if !file.is_file() && example(file).is_err() {
        return Err(wrong(format!("{} is not a file", case.file)));
    }

    let is_given = |name: &String| request.vars.iter().any(|(given, _)| given == name);
    let mut vars: Vec<_> = case
        .vars
        .iter()
        .filter(|(name, _)| !is_given(name))
        .cloned()
        .collect();
    if let Some((name, _)) = vars.iter().find(|var| is_masked(var)) {
        let why = format!(
            "the value of {name} is a secret, and was not recorded; give it again with --var {name}=VALUE"
        );
        return Err(Failure(
            Exit::BadCommandLine,
            format!("error: --rerun-failed {}: {why}", dir.display()),
        ));
    }
    vars.extend(request.vars.iter().cloned());

    let visible: Vec<_> = case
        .choice
        .iter()
        .filter(|pair| !is_masked(pair))
        .cloned()
        .collect();
    let choice = (!visible.is_empty()).then(|| Choice::of(&visible));
    let request = Request {
        cases: choice.into_iter().collect(),
        vars,
        ..request.clone()
    };
    let each = load_workflows::load(&[case.file.clone().into()], &request)?;

    let plans = each
        .into_iter()
        .flat_map(|(_, loaded)| loaded.plans)
        .filter(|plan| has_choice(plan, &case.choice));
    let plans: Vec<Seeded> = plans.map(|plan| (Arc::new(plan), case.seed)).collect();
    if plans.is_empty() {
        Err(wrong(format!("{} no longer has this case", case.file)))
    } else {
        Ok(plans)
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;

    fn cases() -> Vec<Seeded> {
        let path = Path::new(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/workflows/join/parallel.yaml"
        ));
        let plans = crate::kinder::plans(path, &Request::default())
            .expect("it plans")
            .plans;
        plans
            .into_iter()
            .map(|plan| (Arc::new(plan), u64::MAX))
            .collect()
    }

    fn seen(args: &RoundArgs) -> Vec<(String, u64)> {
        turns(&cases(), args)
            .expect("few")
            .iter()
            .map(|turn| (turn.name(), turn.seed))
            .collect()
    }

    #[test]
    fn each_round_has_a_name_and_a_seed_of_its_own() {
        let once = RoundArgs::default();
        assert_eq!(seen(&once), [("parallel".to_owned(), u64::MAX)]);
        let twice = RoundArgs {
            repeat: NonZeroU32::new(2),
            ..once.clone()
        };
        assert_eq!(
            seen(&twice),
            [
                ("parallel round 1".to_owned(), u64::MAX),
                ("parallel round 2".to_owned(), 0)
            ]
        );
        let long = RoundArgs {
            until_fail: true,
            ..once
        };
        assert_eq!(seen(&long).len(), PLENTY as usize, "it ends");
    }

    #[test]
    fn all_rounds_of_a_case_share_its_plan() {
        let cases = cases();
        let all = turns(
            &cases,
            &RoundArgs {
                until_fail: true,
                ..RoundArgs::default()
            },
        )
        .expect("few");
        assert!(
            all.iter().all(|turn| Arc::ptr_eq(&turn.plan, &cases[0].0)),
            "a plan has some kilobytes, and a matrix many cases"
        );
    }
}
