//! `exec`: runs a command in nodes.

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Result, RunStep, Shape, StepError, TaskContext, World, each};
use crate::agent::{AgentError, Output, Pipe};
use crate::cluster::node::Node;
use crate::cluster::{Empty, Topology, look_up, select};
use crate::event::Event;
use crate::fault::{EtcdCall, FaultPoints};
use crate::sys::redact::Redactor;
use crate::sys::shell;
use crate::workflow::{Findings, Named, Path, Scalar, Selector};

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
/// - name: no such file
///   exec: {nodes: [cp2, workers], command: [test, -e, /no/such], exitCode: 1, parallel: true}
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Exec {
    /// Which nodes.
    pub nodes: Selector,
    /// What to run.
    #[serde(rename = "one of")]
    pub command: Command,
    /// Variables in addition to the node's own. The file's `env` is not for nodes.
    #[serde(default)]
    pub env: Named<Scalar>,
    /// The exit code that the command must have.
    #[serde(default)]
    pub exit_code: u8,
    /// What the output of the command must contain on each node. Default: anything.
    pub output: Option<OutputWanted>,
    /// Run it on all nodes at the same time.
    #[serde(default)]
    pub parallel: bool,
    /// Succeed when `nodes` selects none.
    #[serde(default)]
    pub allow_empty: bool,
}

/// A command in a node.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Command {
    /// A program and its arguments.
    Command(Vec<String>),
    /// Lines for `bash -euo pipefail -c`.
    Script(String),
}

/// Requirements for the output (both streams together).
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OutputWanted {
    /// Texts that must be in it; a text may span several lines.
    #[serde(default)]
    pub contains: Vec<String>,
    /// Texts that must not be in it.
    #[serde(default)]
    pub lacks: Vec<String>,
}

impl RunStep for Exec {
    fn describe(&self) -> String {
        let what = match &self.command {
            Command::Command(words) => shell::short(words),
            Command::Script(script) if script.lines().count() == 1 => {
                "a script of 1 line".to_owned()
            }
            Command::Script(script) => format!("a script of {} lines", script.lines().count()),
        };
        let code = if self.exit_code == 0 {
            String::new()
        } else {
            format!(", exit code {} expected", self.exit_code)
        };
        format!("run {what} in {}{code}", self.nodes)
    }

    fn fault_points(&self, _: &Topology) -> Option<FaultPoints> {
        // any program may call kubeadm
        Some(FaultPoints {
            calls: EtcdCall::ALL,
            ..FaultPoints::default()
        })
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        look_up(
            &self.nodes,
            &cluster.topology,
            Empty::Allowed(self.allow_empty),
            &at.key("nodes"),
            findings,
        );
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let nodes = select(&cluster, &self.nodes, self.allow_empty).await?;
        let redact = world.redactor();
        each("exec", &nodes, self.parallel, task.stop, async |node| {
            self.run_on(node, world, task, &redact).await
        })
        .await
    }
}

impl Exec {
    async fn run_on(
        &self,
        node: &Node,
        world: &World,
        task: &TaskContext<'_>,
        redact: &Redactor,
    ) -> Result<()> {
        let (argv, what) = match &self.command {
            Command::Command(argv) => (
                argv.clone(),
                format!("{} on {}", redact.apply(&argv.join(" ")), node.name),
            ),
            Command::Script(script) => (
                ["bash", "-euo", "pipefail", "-c", script]
                    .map(str::to_owned)
                    .into(),
                format!("the script on {}", node.name),
            ),
        };
        let program = argv.first().cloned().unwrap_or_default();
        let env = self
            .env
            .0
            .iter()
            .map(|(name, value)| (name.clone(), value.0.clone()))
            .collect();
        let mut process = node.command(argv, env);
        let (mut out, mut err) = (redact.lines(), redact.lines());
        let mut search = Search::new(self.output.as_ref());
        let how = loop {
            let Some(output) = process.next_or_stop(task.stop).await else {
                return Err(StepError::Stopped);
            };
            match output {
                Ok(Output::Line {
                    pipe, text, more, ..
                }) => {
                    search.line(&text, more);
                    let line = match pipe {
                        Pipe::Out => out.piece(&text, more),
                        Pipe::Err => err.piece(&text, more),
                    };
                    world.events.publish(Event::Output {
                        index: task.index,
                        node: node.name.clone(),
                        error: pipe == Pipe::Err,
                        line,
                    });
                }
                Ok(Output::Exited { .. }) if process.is_stopped() => {
                    return Err(StepError::Stopped);
                }
                Ok(Output::Exited {
                    code: Some(code), ..
                }) => {
                    break (code != i32::from(self.exit_code)).then(|| format!("exit code {code}"));
                }
                Ok(Output::Exited { code: None, signal }) => {
                    break Some(format!("killed by signal {}", signal.unwrap_or(0)));
                }
                Err(AgentError::Refused { why, .. }) => {
                    let why = why
                        .strip_prefix(&format!("cannot start {program}: "))
                        .unwrap_or(&why)
                        .to_owned();
                    return Err(StepError::NotStarted { what, why });
                }
                Err(e @ (AgentError::Lost { .. } | AgentError::Late { .. })) => {
                    return Err(StepError::Failed(format!("{what}: {e}")));
                }
            }
        };
        let expected = |how: String| {
            if self.exit_code == 0 {
                how
            } else {
                format!("{how}, expected {}", self.exit_code)
            }
        };
        let how = how
            .map(expected)
            .into_iter()
            .chain(search.wrong())
            .collect::<Vec<_>>()
            .join("; ");
        if how.is_empty() {
            Ok(())
        } else {
            Err(StepError::Failed(format!("{what}: {how}")))
        }
    }
}

/// Searches for texts while lines arrive, so that the output need not be kept.
struct Search<'a> {
    /// Each text, whether the output must contain it, and whether it does.
    texts: Vec<(&'a str, bool, bool)>,
    /// The end of earlier lines, because a text may span several lines.
    before: String,
}

impl<'a> Search<'a> {
    fn new(wanted: Option<&'a OutputWanted>) -> Self {
        let lists = wanted
            .into_iter()
            .flat_map(|wanted| [(&wanted.contains, true), (&wanted.lacks, false)]);
        let texts = lists
            .flat_map(|(list, wanted)| list.iter().map(move |text| (text.as_str(), wanted, false)));
        Self {
            texts: texts.collect(),
            before: String::new(),
        }
    }

    fn line(&mut self, line: &str, more: bool) {
        self.before.push_str(line);
        if !more {
            self.before.push('\n');
        }
        let mut longest = 0;
        for (text, _, found) in &mut self.texts {
            *found |= self.before.contains(*text);
            longest = longest.max(text.len());
        }
        let cut = self
            .before
            .floor_char_boundary(self.before.len().saturating_sub(longest));
        self.before.drain(..cut);
    }

    /// The requirements that are not met.
    fn wrong(&self) -> Vec<String> {
        let wrong = self
            .texts
            .iter()
            .filter(|(_, wanted, found)| wanted != found);
        wrong
            .map(|(text, wanted, _)| {
                format!(
                    "its output {} {text:?}",
                    if *wanted { "lacks" } else { "contains" }
                )
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wrong(contains: &[&str], lacks: &[&str], lines: &[&str]) -> Vec<String> {
        let owned = |all: &[&str]| all.iter().map(|text| (*text).to_owned()).collect();
        let wanted = OutputWanted {
            contains: owned(contains),
            lacks: owned(lacks),
        };
        let mut search = Search::new(Some(&wanted));
        for line in lines {
            search.line(line, false);
        }
        search.wrong()
    }

    #[test]
    fn a_text_is_found_where_a_long_line_was_cut() {
        let wanted = OutputWanted {
            contains: vec!["across the cut".into()],
            lacks: vec!["the\ncut".into()],
        };
        let mut search = Search::new(Some(&wanted));
        search.line("it lies across the", true);
        search.line(" cut, all of it", false);
        assert_eq!(search.wrong(), [""; 0]);
    }

    #[test]
    fn texts_are_found_in_and_over_lines_wherever_they_stand() {
        let lines = ["first ä", "second", "third"];
        assert_eq!(
            wrong(&["irst", "ä\nsec", "third"], &["fourth"], &lines),
            [""; 0]
        );
        assert_eq!(
            wrong(&["fourth"], &["second\nthi"], &lines),
            [
                "its output lacks \"fourth\"",
                "its output contains \"second\\nthi\""
            ]
        );
        assert_eq!(wrong(&["x"], &["x"], &[]), ["its output lacks \"x\""]);
    }

    #[test]
    fn an_early_text_is_not_forgotten_and_little_is_kept() {
        let wanted = OutputWanted {
            contains: vec!["early".into()],
            lacks: Vec::new(),
        };
        let mut search = Search::new(Some(&wanted));
        search.line("early", false);
        for _ in 0..1000 {
            search.line("ä line of some length", false);
        }
        assert_eq!(search.wrong(), [""; 0]);
        assert!(search.before.len() < 10, "{:?}", search.before);
    }
}
