//! What a run tells its ledger about all that it has scheduled.

use std::path::Path;
use std::sync::Arc;

use sha2::{Digest, Sha256};

use super::run_args::RunArgs;
use joinder_checks::plan::Plan;
use joinder_model::ledger::file::{LedgerSchedule, PlannedCase, PlannedCases, RunPart};
use joinder_model::ledger::short_name;
use joinder_run::runner::{ClusterOptions, ScheduledCase, assignments};
use joinder_system::secret::mask;

pub(crate) fn describe_schedule(
    args: &RunArgs,
    options: &ClusterOptions,
    all_rounds: &[ScheduledCase],
    own_rounds: &[ScheduledCase],
) -> LedgerSchedule {
    if let Some(part) = describe_part(args, all_rounds, own_rounds) {
        return LedgerSchedule::Part(part);
    }

    let first_round = all_rounds.iter().filter(|case| case.round == 1);
    let cases = first_round.map(|case| identify_case(&case.plan, args, options));
    LedgerSchedule::Whole {
        cases: Arc::new(PlannedCases::new(cases.collect())),
        requires_all_rounds: args.rounds.repeat.is_some(),
    }
}

fn identify_case(plan: &Plan, args: &RunArgs, options: &ClusterOptions) -> PlannedCase {
    let mut words = vec![short_name(Path::new(&plan.file))];
    words.extend(assignments(&plan.matrix_values));
    let name = mask(&words.join(" ")).into_owned();

    // A result with other versions or binaries is no result of this case.
    words.push(plan.file.clone());
    words.extend(assignments(&args.vars.vars));
    words.extend(options.flags().into_iter().flat_map(|flag| flag.words));
    let id = format!("{:.12x}", Sha256::digest(mask(&words.join(" ")).as_bytes()));
    PlannedCase { id, name }
}

/// What the ledger says about this process's share of the rounds. `None` without `--part`.
fn describe_part(
    args: &RunArgs,
    all_rounds: &[ScheduledCase],
    own_rounds: &[ScheduledCase],
) -> Option<RunPart> {
    let part = args.placement.part?;
    let mut hasher = Sha256::new();
    for case in all_rounds {
        hasher.update(mask(&case.plan.case).as_bytes());
        hasher.update(case.plan.cluster.kubernetes.as_deref().unwrap_or_default());
    }

    Some(RunPart {
        number: part.number(),
        count: part.count,
        rounds: own_rounds.len(),
        total_rounds: all_rounds.len(),
        until_fail: args.rounds.until_fail,
        schedule: format!("{:.8x}", hasher.finalize()),
    })
}
