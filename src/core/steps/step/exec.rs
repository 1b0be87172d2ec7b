//! `exec`: runs a command in nodes.

use std::collections::BTreeMap;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::command_output::OutputPublisher;
use super::{
    CaseContext, Concurrency, PlannedCluster, Result, RunStep, StepError, TaskContext,
    for_each_node,
};
use crate::fault::{EtcdMethod, StepActivity};
use joinder_cluster::agent_client::{AgentError, ProcessEvent};
use joinder_cluster::node::Node;
use joinder_cluster::{EmptySelection, Topology, check_selector, select_nodes};
use joinder_model::text::style::count_of;
use joinder_model::workflow::{Findings, KeyPath, OrderedMap, Scalar, Selector};
use joinder_system::secret::Redactor;
use joinder_system::shell;

const MAX_COMMAND_IN_ERROR: usize = 60;

/// Runs a command in nodes, one node after the other up to the first failure.
///
/// ```yaml
/// - name: members
///   exec:
///     nodes: leader
///     env: {LEVEL: "3"}
///     script: |
///       kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes
///       echo "level $LEVEL"
///     output: {contains: [control-plane, level 3], lacks: [error]}
/// ```
///
/// `kubectl` and `etcdctl` need no flags on a control-plane node. The steps `init` and `join` leave the node's configuration in
/// `/kind/kubeadm.conf`, so a script can repeat a phase, or run one that `--skip-phases` has left out.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Exec {
    /// The target nodes.
    pub nodes: Selector,
    /// What to run.
    #[serde(rename = "one of")]
    pub command: ExecCommand,
    /// Variables in addition to the node's own. The file's `env` is not for nodes.
    #[serde(default)]
    pub env: OrderedMap<Scalar>,
    /// The exit code that the command must have.
    #[serde(default)]
    pub exit_code: u8,
    /// What the output of the command must contain on each node. Default: anything.
    pub output: Option<OutputRequirements>,
    /// Run it on all nodes at the same time.
    #[serde(default)]
    pub parallel: bool,
    /// Succeed if the step selects no node.
    #[serde(default)]
    pub allow_empty: bool,
}

/// A command in a node.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Command")]
pub enum ExecCommand {
    /// A command and its arguments.
    Command(Vec<String>),
    /// Lines for `bash -euo pipefail -c`.
    Script(String),
}

impl ExecCommand {
    /// For searching it; arguments are not quoted.
    pub fn to_text(&self) -> String {
        match self {
            Self::Command(argv) => argv.join(" "),
            Self::Script(script) => script.clone(),
        }
    }
}

/// Requirements for the output (both streams together).
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "OutputWanted")]
pub struct OutputRequirements {
    /// Strings that must be in it; a text may span several lines.
    #[serde(default)]
    pub contains: Vec<String>,
    /// Strings that must not be in it.
    #[serde(default)]
    pub lacks: Vec<String>,
}

impl Exec {
    pub fn has_long_script(&self) -> bool {
        matches!(self.command, ExecCommand::Script(_)) && self.short_script().is_none()
    }

    /// Without comments and blank lines; `None` if an account has no room for it.
    pub fn short_script(&self) -> Option<String> {
        const MAX_CHARS: usize = 600;

        let ExecCommand::Script(script) = &self.command else {
            return None;
        };
        let lines: Vec<&str> = script
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
            .collect();
        Some(lines.join("\n")).filter(|text| (1..=MAX_CHARS).contains(&text.chars().count()))
    }
}

#[async_trait(?Send)]
impl RunStep for Exec {
    fn describe(&self) -> String {
        let command = match &self.command {
            ExecCommand::Command(argv) => shell::abbreviated_command_line(argv),
            ExecCommand::Script(script) => {
                format!("a script of {}", count_of(script.lines().count(), "line"))
            }
        };
        let exit_code = match self.exit_code {
            0 => String::new(),
            code => format!(", exit code {code} expected"),
        };
        format!("run {command} in {}{exit_code}", self.nodes)
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        // The command may run kubeadm, so a fault can wait for any call and any line.
        Some(StepActivity {
            etcd_calls: EtcdMethod::ALL,
            records_api_calls: true,
            records_output: true,
            ..StepActivity::default()
        })
    }

    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        check_selector(
            &self.nodes,
            &cluster.topology,
            EmptySelection::AllowedIf(self.allow_empty),
            &path.key("nodes"),
            findings,
        );
    }

    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let nodes = select_nodes(&cluster, &self.nodes, self.allow_empty).await?;
        let redactor = context.redactor();

        let concurrency = Concurrency::parallel_if(self.parallel);
        for_each_node("exec", &nodes, concurrency, task.stop, async |node| {
            self.run_on(node, context, task, &redactor).await
        })
        .await
    }
}

impl ExecCommand {
    fn argv(&self) -> Vec<String> {
        match self {
            Self::Command(argv) => argv.clone(),
            Self::Script(script) => ["bash", "-euo", "pipefail", "-c", script]
                .map(str::to_owned)
                .into(),
        }
    }

    /// How errors name the command on this node.
    fn label(&self, node: &Node, redactor: &Redactor) -> String {
        match self {
            Self::Command(argv) => {
                let command = redactor.redact(&argv.join(" "));
                // A headline ends at the first of these, and must have room for the exit code.
                if command.contains([';', '\n']) || command.len() > MAX_COMMAND_IN_ERROR {
                    format!("the command on {}", node.name)
                } else {
                    format!("{command} on {}", node.name)
                }
            }
            Self::Script(_) => format!("the script on {}", node.name),
        }
    }
}

impl Exec {
    /// Runs the command in one node, and publishes each line of its output as an event, without secrets. Fails if the exit code
    /// or the output is not what the step expects.
    async fn run_on(
        &self,
        node: &Node,
        context: &CaseContext,
        task: &TaskContext<'_>,
        redactor: &Redactor,
    ) -> Result<()> {
        let label = self.command.label(node, redactor);
        let mut process = node.spawn(self.command.argv(), self.env_vars());

        let mut output = OutputPublisher::new(&context.events, task.index, &node.name, redactor);
        let mut search = OutputSearch::new(self.output.as_ref());
        while let Some(event) = process.next_or_stop(task.stop).await {
            match event {
                Ok(ProcessEvent::Line {
                    pipe,
                    text,
                    continues,
                    ..
                }) => {
                    search.scan(&text, continues);
                    output.publish(pipe, &text, continues);
                }
                // The command has only ended because the step was stopped, so its exit code means nothing.
                Ok(ProcessEvent::Exited { .. }) if process.is_stopped() => break,
                Ok(ProcessEvent::Exited { code, signal }) => {
                    return self.check_exit_and_output(&label, code, signal, &search);
                }
                Err(error) => return Err(self.to_step_error(&error, label)),
            }
        }
        Err(StepError::Stopped)
    }

    /// Fails with all ways in which a command that has ended differs from what the step expects. `label` names the
    /// command.
    fn check_exit_and_output(
        &self,
        label: &str,
        code: Option<i32>,
        signal: Option<i32>,
        search: &OutputSearch<'_>,
    ) -> Result<()> {
        let mut problems = Vec::new();
        if code != Some(self.exit_code.into()) {
            problems.push(self.describe_wrong_exit(code, signal));
        }
        problems.extend(search.unmet_requirements());

        if problems.is_empty() {
            return Ok(());
        }
        Err(StepError::failed(label, problems.join("; ")))
    }

    fn env_vars(&self) -> BTreeMap<String, String> {
        self.env
            .iter()
            .map(|(name, Scalar(value))| (name.clone(), value.clone()))
            .collect()
    }

    /// For example "exit code 2, expected 1" or "killed by signal 9".
    fn describe_wrong_exit(&self, code: Option<i32>, signal: Option<i32>) -> String {
        let actual = match code {
            Some(code) => format!("exit code {code}"),
            None => format!("killed by signal {}", signal.unwrap_or(0)),
        };

        match self.exit_code {
            0 => actual,
            expected => format!("{actual}, expected {expected}"),
        }
    }

    /// Converts an error of the node's agent, which runs the command. `label` names the command and the node.
    fn to_step_error(&self, error: &AgentError, label: String) -> StepError {
        match error {
            AgentError::Refused { reason, .. } => {
                // The reply reads "cannot start PROGRAM: REASON". The label names the program already, so keep only the
                // reason.
                let program = self.command.argv().into_iter().next().unwrap_or_default();
                let reason = error.start_failure(&program).unwrap_or(reason);
                StepError::NotStarted {
                    command: label,
                    reason: reason.to_owned(),
                }
            }
            AgentError::Lost { .. } => StepError::failed(label, error),
            AgentError::TimedOut { .. } => StepError::TimedOut(format!("{label}: {error}")),
        }
    }
}

/// Searches for texts while lines arrive, so that the output need not be kept.
struct OutputSearch<'a> {
    required: Vec<SearchedText<'a>>,
    forbidden: Vec<SearchedText<'a>>,
    /// The end of earlier lines, because a text may span several lines.
    recent_output: String,
}

struct SearchedText<'a> {
    text: &'a str,
    is_found: bool,
}

impl<'a> SearchedText<'a> {
    fn list(texts: &'a [String]) -> Vec<Self> {
        texts
            .iter()
            .map(|text| Self {
                text,
                is_found: false,
            })
            .collect()
    }
}

impl<'a> OutputSearch<'a> {
    fn new(requirements: Option<&'a OutputRequirements>) -> Self {
        let mut search = Self {
            required: Vec::new(),
            forbidden: Vec::new(),
            recent_output: String::new(),
        };
        if let Some(requirements) = requirements {
            search.required = SearchedText::list(&requirements.contains);
            search.forbidden = SearchedText::list(&requirements.lacks);
        }
        search
    }

    /// Searches the next line of output for all required and forbidden texts. `continues` means that `line` is only a piece of a
    /// long line, whose rest comes with the next call.
    fn scan(&mut self, line: &str, continues: bool) {
        self.recent_output.push_str(line);
        if !continues {
            self.recent_output.push('\n');
        }

        for searched in self.required.iter_mut().chain(&mut self.forbidden) {
            if self.recent_output.contains(searched.text) {
                searched.is_found = true;
            }
        }
        self.forget_old_output();
    }

    /// Shortens `recent_output` to the length of the longest text that is searched for. A match can span lines, so
    /// that much must be kept for the next line.
    fn forget_old_output(&mut self) {
        let all_texts = self.required.iter().chain(&self.forbidden);
        let longest_length = all_texts
            .map(|searched| searched.text.len())
            .max()
            .unwrap_or(0);

        let excess = self.recent_output.len().saturating_sub(longest_length);
        let keep_from = self.recent_output.floor_char_boundary(excess);
        self.recent_output.drain(..keep_from);
    }

    /// A message for each required text that was not found, and for each forbidden text that was.
    fn unmet_requirements(&self) -> Vec<String> {
        let mut messages = Vec::new();
        for required in &self.required {
            if !required.is_found {
                messages.push(format!("its output lacks {:?}", required.text));
            }
        }
        for forbidden in &self.forbidden {
            if forbidden.is_found {
                messages.push(format!("its output contains {:?}", forbidden.text));
            }
        }
        messages
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unmet_requirements(contains: &[&str], lacks: &[&str], lines: &[&str]) -> Vec<String> {
        let requirements = OutputRequirements {
            contains: contains.iter().map(ToString::to_string).collect(),
            lacks: lacks.iter().map(ToString::to_string).collect(),
        };

        let mut search = OutputSearch::new(Some(&requirements));
        for line in lines {
            search.scan(line, false);
        }
        search.unmet_requirements()
    }

    #[test]
    fn a_text_is_found_where_a_long_line_was_cut() {
        let requirements = OutputRequirements {
            contains: vec!["across the cut".into()],
            lacks: vec!["the\ncut".into()],
        };
        let mut search = OutputSearch::new(Some(&requirements));

        search.scan("it lies across the", true);
        search.scan(" cut, all of it", false);

        assert_eq!(search.unmet_requirements(), [""; 0]);
    }

    #[test]
    fn texts_are_found_in_and_over_lines_wherever_they_stand() {
        let lines = ["first ä", "second", "third"];
        assert_eq!(
            unmet_requirements(&["irst", "ä\nsec", "third"], &["fourth"], &lines),
            [""; 0]
        );
        assert_eq!(
            unmet_requirements(&["fourth"], &["second\nthi"], &lines),
            [
                "its output lacks \"fourth\"",
                "its output contains \"second\\nthi\""
            ]
        );
        assert_eq!(
            unmet_requirements(&["x"], &["x"], &[]),
            ["its output lacks \"x\""]
        );
    }

    #[test]
    fn an_early_text_is_not_forgotten_and_little_is_kept() {
        let requirements = OutputRequirements {
            contains: vec!["early".into()],
            lacks: Vec::new(),
        };
        let mut search = OutputSearch::new(Some(&requirements));

        search.scan("early", false);
        for _ in 0..1000 {
            search.scan("ä line of some length", false);
        }

        assert_eq!(search.unmet_requirements(), [""; 0]);
        assert!(
            search.recent_output.len() < 10,
            "{:?}",
            search.recent_output
        );
    }
}
