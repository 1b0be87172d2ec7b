//! Searches the logs of a node for texts while they are written, because a command may delete the node at any time.

use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use tokio::time::sleep;

use super::notices::publish_notice;
use crate::agent_client::{AgentError, ProcessEvent};
use crate::node::Node;
use joinder_model::event::{LogChange, WatchNotice};
use joinder_model::state::{Bus, RunState};
use joinder_system::clock::Stamp;
use joinder_system::process::Pipe;

const SCRIPT: &str = include_str!("follow_log.sh");
/// What the script prints once it has found the log.
const OPENED: &str = "opened";
const RESTART_INTERVAL: Duration = Duration::from_secs(1);

/// The texts that a workflow's expectations look for in the logs of one component.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogQuery {
    pub component: &'static str,
    pub texts: Vec<String>,
}

/// Leaves out the lines before `since`. Only returns if no log can be followed any more.
pub(super) async fn follow_logs(node: &Node, queries: &[LogQuery], since: Timestamp, events: &Bus) {
    let followers = queries.iter().map(|query| LogFollower {
        node,
        query,
        events,
        since,
    });
    join_all(followers.map(LogFollower::follow_across_restarts)).await;
}

struct LogFollower<'a> {
    node: &'a Node,
    query: &'a LogQuery,
    events: &'a Bus,
    /// The lines before this time have been searched.
    since: Timestamp,
}

enum ScriptEnd {
    /// Usually with its node, which may start again.
    Killed,
    Failed {
        reason: String,
    },
}

impl LogFollower<'_> {
    async fn follow_across_restarts(mut self) {
        loop {
            match self.run_script().await {
                ScriptEnd::Killed => sleep(RESTART_INTERVAL).await,
                ScriptEnd::Failed { reason } => return self.publish(LogChange::Failed { reason }),
            }
        }
    }

    async fn run_script(&mut self) -> ScriptEnd {
        let mut script = self.node.agent().run(self.command());
        let mut has_opened_log = false;
        let mut line = String::new();
        let mut last_error = "the search has ended".to_owned();

        let end = loop {
            match script.next().await {
                Ok(ProcessEvent::Line {
                    pipe: Pipe::Out,
                    text,
                    continues,
                    ..
                }) => {
                    line += &text;
                    if !continues {
                        self.publish_matches(&std::mem::take(&mut line));
                    }
                }
                Ok(ProcessEvent::Line { text, .. }) if text == OPENED => {
                    has_opened_log = true;
                    self.publish(LogChange::Opened);
                }
                Ok(ProcessEvent::Line { text, .. }) => last_error = text,
                Ok(ProcessEvent::Exited { code: Some(_), .. }) => {
                    break ScriptEnd::Failed { reason: last_error };
                }
                Err(AgentError::Refused { reason, .. }) => break ScriptEnd::Failed { reason },
                Ok(ProcessEvent::Exited { code: None, .. }) | Err(_) => break ScriptEnd::Killed,
            }
        };

        if has_opened_log {
            self.since = Stamp::now().wall;
        }
        end
    }

    fn command(&self) -> Vec<String> {
        let texts = self.query.texts.join("\n");
        let from_second = self.since.as_second().to_string();
        let words = [
            "bash",
            "-c",
            SCRIPT,
            "joinder",
            self.query.component,
            &texts,
            &from_second,
        ];
        words.map(str::to_owned).into()
    }

    fn publish_matches(&self, line: &str) {
        // The lines of a pod begin with their time.
        let first_word = line.split(' ').next().unwrap_or_default();
        if first_word
            .parse()
            .is_ok_and(|time: Timestamp| time < self.since)
        {
            return;
        }

        for text in self.query.texts.iter().filter(|text| line.contains(*text)) {
            if !self
                .events
                .read_state(|state| self.has_matched_in_last_task(text, state))
            {
                self.publish(LogChange::Matched { text: text.clone() });
            }
        }
    }

    fn has_matched_in_last_task(&self, text: &str, state: &RunState) -> bool {
        let tasks = state.current_case.iter().flat_map(|case| &case.tasks);
        let last_task_start = tasks.filter_map(|task| Some(task.run_time?.start)).max();

        let watched = state.cluster.watched.as_ref();
        let log = watched.and_then(|it| it.find_log(&self.node.name, self.query.component));
        let last_match = log.and_then(|log| log.last_matches.get(text));
        last_match.is_some_and(|time| Some(*time) > last_task_start)
    }

    fn publish(&self, change: LogChange) {
        let notice = WatchNotice::Log {
            node: self.node.name.clone(),
            component: self.query.component.to_owned(),
            change,
        };
        publish_notice(self.events, notice);
    }
}
