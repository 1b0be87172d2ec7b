//! What runs in which order: all cases round after round, each with its own seed.

use std::sync::Arc;

use super::options::RoundOptions;
use joinder_checks::plan::Plan;
use joinder_model::workflow::limits::SCHEDULED_CASES_LIMIT;
use joinder_system::secret::mask;

/// Maximum number of rounds for `--until-fail` without a number.
const UNTIL_FAIL_ROUNDS: u32 = 1_000;
/// Number of characters of a case's name that its folder keeps.
const MAX_FOLDER_NAME_LENGTH: usize = 100;
const MIN_CASE_NUMBER_DIGITS: usize = 2;

#[derive(Clone, Debug)]
pub struct SeededCase {
    pub plan: Arc<Plan>,
    /// The seed of its first round.
    pub seed: u64,
}

impl SeededCase {
    pub fn new(plan: Plan, seed: u64) -> Self {
        Self {
            plan: Arc::new(plan),
            seed,
        }
    }
}

/// One case in one of its rounds.
#[derive(Clone, Debug)]
pub struct ScheduledCase {
    /// The same for all rounds.
    pub plan: Arc<Plan>,
    /// The place of its plan among those of one round, counted from 0.
    pub(crate) position: usize,
    /// Its place in the schedule, counted from 1.
    pub number: usize,
    pub(crate) schedule_length: usize,
    /// Counted from 1.
    pub round: u32,
    /// The maximum number of rounds.
    pub rounds: u32,
    /// The seed of all random choices in it.
    pub seed: u64,
}

impl ScheduledCase {
    /// The only case of a run with one round.
    pub fn single(plan: Plan, seed: u64) -> Self {
        Self {
            plan: Arc::new(plan),
            position: 0,
            number: 1,
            schedule_length: 1,
            round: 1,
            rounds: 1,
            seed,
        }
    }

    pub(super) fn is_only_case(&self) -> bool {
        self.schedule_length == 1
    }

    /// The case's name, with the round if there are several.
    pub(crate) fn name(&self) -> String {
        if self.rounds == 1 {
            self.plan.case.clone()
        } else {
            format!("{} round {}", self.plan.case, self.round)
        }
    }

    /// The name of the case's folder within that of the run, such as `03-parallel_round_2`. Empty
    /// for a run's only case, which uses the run's folder itself.
    pub(super) fn folder_name(&self) -> String {
        if self.is_only_case() {
            return String::new();
        }

        let name = file_name_without_secrets(&self.name());
        // All numbers of a run have the same length, so that the folders are listed in order.
        let digits_of_last_number = self.schedule_length.to_string().len();
        let digits = digits_of_last_number.max(MIN_CASE_NUMBER_DIGITS);
        format!("{:0digits$}-{name}", self.number)
    }
}

/// Turns a case's name into a short file name that has no secrets and no special characters.
fn file_name_without_secrets(case_name: &str) -> String {
    let name: String = mask(case_name)
        .chars()
        .map(safe_in_file_name)
        .take(MAX_FOLDER_NAME_LENGTH)
        .collect();

    // Events are masked again when they are published. If the name still looks like `token=VALUE`, that would change
    // it, and the reports would go to another folder.
    let still_looks_like_secret = mask(&name) != name;
    if still_looks_like_secret {
        name.replace('=', "-")
    } else {
        name
    }
}

fn safe_in_file_name(character: char) -> char {
    if character.is_ascii_alphanumeric() || "-_.=".contains(character) {
        character
    } else {
        '_'
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{rounds} rounds of {cases} cases: {}\nhint: use fewer rounds, or select cases with --case", SCHEDULED_CASES_LIMIT.exceeded_message())]
pub struct TooManyRounds {
    rounds: u32,
    cases: usize,
}

/// Lists what runs in which order: all cases for round 1, then all for round 2, and so on. A case's
/// seed grows by one with each round, so that any round can be repeated alone with `--seed`.
pub fn schedule_rounds(
    cases: &[SeededCase],
    options: &RoundOptions,
) -> Result<Vec<ScheduledCase>, TooManyRounds> {
    let rounds = count_rounds(cases.len(), options)?;
    let schedule_length = cases.len() * rounds as usize;

    let mut schedule = Vec::with_capacity(schedule_length);
    for round in 1..=rounds {
        for (position, case) in cases.iter().enumerate() {
            schedule.push(ScheduledCase {
                position,
                plan: case.plan.clone(),
                number: schedule.len() + 1,
                schedule_length,
                round,
                rounds,
                seed: case.seed.wrapping_add(u64::from(round - 1)),
            });
        }
    }
    Ok(schedule)
}

/// Numbers the cases that were selected from a larger schedule from 1 again, so that they form a complete schedule.
/// Each case keeps its round and its seed.
pub fn renumber(schedule: &mut [ScheduledCase]) {
    let length = schedule.len();
    for (index, case) in schedule.iter_mut().enumerate() {
        case.number = index + 1;
        case.schedule_length = length;
    }
}

/// The number of rounds that the options ask for. Fails if that many rounds of `cases` cases exceed
/// the limit for one run.
fn count_rounds(cases: usize, options: &RoundOptions) -> Result<u32, TooManyRounds> {
    let max_rounds = SCHEDULED_CASES_LIMIT.max / cases.max(1);
    let max_rounds = u32::try_from(max_rounds).unwrap_or(u32::MAX);

    let rounds = match options.repeat {
        Some(rounds) => rounds.get(),
        None if options.until_fail => UNTIL_FAIL_ROUNDS.min(max_rounds),
        None => 1,
    };

    if rounds > max_rounds {
        return Err(TooManyRounds { rounds, cases });
    }
    Ok(rounds)
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;
    use std::path::Path;

    use super::*;
    use crate::planner::PlanOptions;

    fn example_cases() -> Vec<SeededCase> {
        let path = Path::new(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../workflows/join/parallel.yaml"
        ));
        let file = crate::kinder_language::plan_workflow_file(path, &PlanOptions::default())
            .expect("it plans");
        file.plans
            .into_iter()
            .map(|plan| SeededCase::new(plan, u64::MAX))
            .collect()
    }

    fn names_and_seeds(options: &RoundOptions) -> Vec<(String, u64)> {
        let schedule = schedule_rounds(&example_cases(), options).expect("few");
        schedule
            .iter()
            .map(|case| (case.name(), case.seed))
            .collect()
    }

    fn until_fail() -> RoundOptions {
        RoundOptions {
            until_fail: true,
            ..RoundOptions::default()
        }
    }

    #[test]
    fn each_round_has_a_name_and_a_seed_of_its_own() {
        let once = RoundOptions::default();
        assert_eq!(names_and_seeds(&once), [("parallel".to_owned(), u64::MAX)]);

        let twice = RoundOptions {
            repeat: NonZeroU32::new(2),
            ..once
        };
        assert_eq!(
            names_and_seeds(&twice),
            [
                ("parallel round 1".to_owned(), u64::MAX),
                ("parallel round 2".to_owned(), 0)
            ]
        );

        assert_eq!(
            names_and_seeds(&until_fail()).len(),
            UNTIL_FAIL_ROUNDS as usize,
            "it ends"
        );
    }

    #[test]
    fn all_rounds_of_a_case_share_its_plan() {
        let cases = example_cases();

        let schedule = schedule_rounds(&cases, &until_fail()).expect("few");

        assert!(
            schedule
                .iter()
                .all(|case| Arc::ptr_eq(&case.plan, &cases[0].plan)),
            "a plan has some kilobytes, and a matrix many cases"
        );
    }
}
