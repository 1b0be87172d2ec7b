//! Lets a case wait for the user at a failure.

use async_trait::async_trait;

use joinder_model::event::{Event, PauseChoice};
use joinder_model::state::Bus;
use joinder_system::stop::Stop;

/// Gets the user's answer. The reporter shows the question, so that it follows the lines of the events before it.
#[async_trait]
pub trait PausePrompt: Sync {
    async fn read_choice(&self, choices: &[PauseChoice]) -> PauseChoice;
}

/// Waits until the user has chosen. A signal means to clean up. Without a `task_index`, no task is left to go on with.
pub(super) async fn pause(
    prompt: &dyn PausePrompt,
    reason: String,
    task_index: Option<usize>,
    events: &Bus,
    stop: &Stop,
) -> PauseChoice {
    let mut choices = PauseChoice::VARIANTS.to_vec();
    choices.retain(|choice| task_index.is_some() || !choice.goes_on());
    events.publish(Event::Paused {
        reason,
        task_index,
        choices: choices.clone(),
    });

    let answer = stop.soft.run_until_cancelled(prompt.read_choice(&choices));
    let choice = answer.await.unwrap_or(PauseChoice::CleanUp);
    events.publish(Event::Resumed { choice });
    choice
}
