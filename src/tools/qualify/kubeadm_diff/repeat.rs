//! `--scenario`: runs one scenario with both builds, and shows all that kubeadm has printed.

use std::fmt::Write as _;

use futures_util::future::join;

use super::edit::compare;
use super::error::DiffError;
use super::example::ScenarioId;
use super::expand::Expander;
use super::observation::{KubeadmOutcome, Observation};
use super::record::Record;
use super::scenario::Scenario;
use super::scenario_runner::ScenarioRunner;
use super::session::{Session, SessionSpec};
use super::suite::{self, INPUTS, OWN_CONFIG_SUITES};
use joinder_checks::judge::Conclusion;

pub(crate) struct Repetition {
    pub text: String,
    /// It fails if the builds differ, whether or not that is accepted.
    pub(crate) conclusion: Conclusion,
}

pub(super) async fn repeat_scenario(
    id: &ScenarioId,
    old: &SessionSpec<'_>,
    new: &SessionSpec<'_>,
) -> Result<Repetition, DiffError> {
    let expander = Expander {
        inputs: &suite::parse(INPUTS)?,
        commands: &new.run(Session::read_commands).await?,
    };
    let mut files = expander.expand_built_in()?;
    if new.own_config.is_some() {
        files.push(expander.expand_file(OWN_CONFIG_SUITES)?);
    }
    let (earlier, scenario) = files
        .iter()
        .find_map(|scenarios| find_scenario(scenarios, id))
        .ok_or_else(|| DiffError::UnknownScenario(id.clone()))?;

    let (old, new) = join(
        run_alone(old, earlier, &scenario),
        run_alone(new, earlier, &scenario),
    )
    .await;
    let ((old, old_record), (new, new_record)) = (old?, new?);
    let edits = compare(&old, &new);

    let example = scenario.describe();
    let mut text = format!("=== scenario {id}\n");
    for circumstance in &example.circumstances {
        let _ = writeln!(text, "- {circumstance}");
    }
    text += &describe_run("old", &old, &old_record);
    text += &describe_run("new", &new, &new_record);
    let _ = writeln!(text, "\n=== differences: {}", edits.len());
    for (subject, edit) in &edits {
        let _ = write!(text, "  {subject}\n{edit}");
    }

    let conclusion =
        if old.outcome == KubeadmOutcome::Unknown || new.outcome == KubeadmOutcome::Unknown {
            Conclusion::Inconclusive
        } else if edits.is_empty() {
            Conclusion::Passed
        } else {
            Conclusion::Failed
        };
    Ok(Repetition { text, conclusion })
}

/// Also returns the scenarios before it.
fn find_scenario<'a>(
    scenarios: &'a [Scenario],
    id: &ScenarioId,
) -> Option<(&'a [Scenario], Scenario)> {
    let index = scenarios
        .iter()
        .position(|scenario| scenario.id().hash == id.hash)?;
    let scenario = match &id.settings {
        Some(indexes) => scenarios[index].combination.as_ref()?.select(indexes)?,
        None => scenarios[index].clone(),
    };
    Some((&scenarios[..index], scenario))
}

async fn run_alone(
    spec: &SessionSpec<'_>,
    earlier: &[Scenario],
    scenario: &Scenario,
) -> Result<(Observation, Record), DiffError> {
    spec.run(async |session| {
        let mut runner = ScenarioRunner::start(session, spec.build).await?;
        runner.save_states(earlier).await?;
        runner.run(scenario).await
    })
    .await
}

fn describe_run(side: &str, observation: &Observation, record: &Record) -> String {
    let Record {
        input,
        stdout,
        stderr,
        ..
    } = record;
    let mut text = format!(
        "\n=== the {side} kubeadm: {}\n{input}{stdout}",
        observation.outcome
    );
    if !stderr.is_empty() {
        let _ = write!(text, "--- standard error\n{stderr}");
    }
    if observation.outcome == KubeadmOutcome::Unknown {
        let _ = writeln!(text, "{}", observation.message);
    }
    text
}
