//! Finds the few settings of a combination that a change needs, by leaving the others out with both builds.

use std::collections::BTreeMap;

use futures_util::future::try_join;

use super::changes::Change;
use super::edit::{Edit, compare};
use super::error::DiffError;
use super::example::{Example, ScenarioId};
use super::scenario::Scenario;
use super::scenario_runner::ScenarioRunner;
use super::session::SessionSpec;

/// About a minute. Further changes keep their large examples.
const MAX_ATTEMPTS: usize = 200;

/// Replaces the examples that are combinations among these scenarios of one file.
pub(super) async fn reduce_examples(
    changes: &mut [Change],
    scenarios: &[Scenario],
    old: &SessionSpec<'_>,
    new: &SessionSpec<'_>,
) -> Result<(), DiffError> {
    let combined: BTreeMap<String, &Scenario> = scenarios
        .iter()
        .filter(|scenario| scenario.combination.is_some())
        .map(|scenario| (scenario.id().hash, scenario))
        .collect();
    let find_example = |change: &Change| {
        combined
            .get(&change.example.as_ref()?.id.as_ref()?.hash)
            .copied()
    };
    if !changes.iter().any(|change| find_example(change).is_some()) {
        return Ok(());
    }

    SessionSpec::run_pair(old, new, async |old_session, new_session| {
        let (mut old, mut new) = try_join(
            ScenarioRunner::start(old_session, old.build),
            ScenarioRunner::start(new_session, new.build),
        )
        .await?;
        try_join(old.save_states(scenarios), new.save_states(scenarios)).await?;

        let mut reducer = Reducer {
            old,
            new,
            attempts: BTreeMap::new(),
        };
        for change in changes {
            if let Some(scenario) = find_example(change)
                && !change.shown_edits.is_empty()
            {
                change.example = Some(reducer.reduce(scenario, &change.shown_edits).await?);
            }
        }
        Ok(())
    })
    .await
}

struct Reducer<'a> {
    old: ScenarioRunner<'a>,
    new: ScenarioRunner<'a>,
    /// The edits by the name of the scenario. Changes with one cause make the same attempts.
    attempts: BTreeMap<String, Vec<Edit>>,
}

impl Reducer<'_> {
    async fn reduce(&mut self, scenario: &Scenario, edits: &[Edit]) -> Result<Example, DiffError> {
        let mut example = scenario.describe();
        let Some(combination) = &scenario.combination else {
            return Ok(example);
        };

        let mut needed: Vec<usize> = (0..combination.settings.len()).collect();
        for left_out in needed.clone() {
            let others: Vec<usize> = needed
                .iter()
                .copied()
                .filter(|index| *index != left_out)
                .collect();
            if let Some(smaller) = combination.select(&others)
                && self.shows(&smaller, edits).await?
            {
                needed = others;
                example = smaller.describe();
            }
        }

        // Without any setting, it is a scenario with an ID of its own.
        if !needed.is_empty() {
            example.id = Some(ScenarioId {
                settings: Some(needed),
                ..scenario.id()
            });
        }
        Ok(example)
    }

    async fn shows(&mut self, scenario: &Scenario, edits: &[Edit]) -> Result<bool, DiffError> {
        let name = scenario.name();
        if !self.attempts.contains_key(&name) && self.attempts.len() < MAX_ATTEMPTS {
            let ((old, _), (new, _)) =
                try_join(self.old.run(scenario), self.new.run(scenario)).await?;
            let found = compare(&old, &new).into_iter().map(|(_, edit)| edit);
            self.attempts.insert(name.clone(), found.collect());
        }
        let found = self.attempts.get(&name);
        Ok(found.is_some_and(|found| edits.iter().all(|edit| found.contains(edit))))
    }
}
