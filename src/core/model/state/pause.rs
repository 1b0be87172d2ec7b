//! The times in which a case has waited for the user, and the attempts of the tasks that were tried again.

use super::{Case, OpenTimeRange, TaskRecord};
use crate::event::{Event, EventRecord, PauseChoice, TaskPlan};
use joinder_system::clock::Stamp;

#[derive(Clone, Debug)]
pub struct Pause {
    pub time: OpenTimeRange,
    pub reason: String,
    pub task_index: Option<usize>,
    pub choices: Vec<PauseChoice>,
    /// `None` while it lasts.
    pub choice: Option<PauseChoice>,
}

impl Case {
    pub fn current_pause(&self) -> Option<&Pause> {
        self.pauses.last().filter(|pause| pause.choice.is_none())
    }

    /// Whether the user has chosen to keep its cluster, which ends the run.
    pub fn is_kept_by_user(&self) -> bool {
        let mut pauses = self.pauses.iter();
        pauses.any(|pause| pause.choice == Some(PauseChoice::Keep))
    }

    pub(super) fn record_pause(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::Paused {
                reason,
                task_index,
                choices,
            } => self.pauses.push(Pause {
                time: OpenTimeRange::starting_at(entry.time),
                reason: reason.clone(),
                task_index: *task_index,
                choices: choices.clone(),
                choice: None,
            }),
            Event::Resumed { choice } => self.end_pause(*choice, entry.time),
            _ => {}
        }
    }

    fn end_pause(&mut self, choice: PauseChoice, time: Stamp) {
        let Some(pause) = self.pauses.last_mut() else {
            return;
        };
        pause.time.end = Some(time);
        pause.choice = Some(choice);

        if let (PauseChoice::Retry, Some(index)) = (choice, pause.task_index) {
            self.add_attempt(index);
        }
    }

    /// Adds new records for a task and for those of its group, after their earlier ones.
    fn add_attempt(&mut self, index: usize) {
        let is_part =
            |task: &TaskRecord| task.plan.index == index || task.plan.group == Some(index);
        let Some(last_position) = self.tasks.iter().rposition(is_part) else {
            return;
        };
        let attempt = self.tasks[last_position].attempt + 1;

        let first_attempts = (self.tasks.iter()).filter(|task| is_part(task) && task.attempt == 1);
        let new_attempts: Vec<TaskRecord> = first_attempts
            .map(|first| {
                let plan = TaskPlan {
                    name: format!("{} (attempt {attempt})", first.plan.name),
                    ..first.plan.clone()
                };
                TaskRecord::new(plan, attempt)
            })
            .collect();
        let position = last_position + 1;
        self.tasks.splice(position..position, new_attempts);
    }
}
