//! `joinder advise`: whether the next control plane can join now, and why not.

use std::fmt::Write;
use std::time::Duration;

use tokio::time::Instant;

use joinder_cluster::Cluster;
use joinder_cluster::kubeadm::join_situation;
use joinder_cluster::kubeadm::predict::{Advice, Answer};
use joinder_cluster::node::Role;
use joinder_cluster::observe::Observer;
use joinder_frontend::args::JsonOutput;
use joinder_frontend::connect::attach_cluster;
use joinder_frontend::signals::connect_engine_unless_stopped;
use joinder_frontend::{CommandResult, EnvironmentError, Exit, Signals, stdout};
use joinder_model::state::Bus;
use joinder_model::text::make_printable;
use joinder_system::wait::pause;

/// etcd counts a connection between voters only after 5 s. Its age cannot be queried, so wait at most this long.
const MAX_SAMPLING_TIME: Duration = Duration::from_secs(8);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);

const ANSWER_COLUMN_WIDTH: usize = 11;

/// Prints whether another control plane can join the cluster `name` now. The answer is also the exit code.
pub(crate) async fn advise(name: &str, output: Option<JsonOutput>) -> CommandResult {
    let signals = Signals::listen();
    let result = ask_until_yes_or_no(name, &signals).await;
    let Some(advice) = signals.set_exit_code_on_error(result)? else {
        // A signal has ended the sampling.
        return Ok(signals.exit_code_or(Exit::Inconclusive));
    };

    match output {
        Some(JsonOutput::Json) => {
            stdout::print_json(&serde_json::to_value(&advice).unwrap_or_default())?
        }
        None => stdout::print_text(&make_printable(&describe_advice(name, &advice)))?,
    };
    Ok(exit_code(advice.answer))
}

fn exit_code(answer: Answer) -> Exit {
    match answer {
        Answer::Yes => Exit::Passed,
        Answer::No => Exit::Failed,
        Answer::CannotTell => Exit::Inconclusive,
    }
}

/// Asks repeatedly whether another control plane can join the cluster `name`, until the answer is yes or no, or the
/// time is up. Returns the last advice, or `None` after a signal.
async fn ask_until_yes_or_no(name: &str, signals: &Signals) -> anyhow::Result<Option<Advice>> {
    let engine = connect_engine_unless_stopped(signals).await?;
    let cluster = attach_cluster(&engine.runtime, name).await?;
    check_has_kubernetes(&cluster, name)?;

    // Control planes whose containers do not run cannot be sampled, but they matter for the advice.
    let mut absent_control_planes = cluster.absent.clone();
    absent_control_planes.retain(|node| node.role == Role::ControlPlane);
    let observer = Observer::start_for_display(&cluster.nodes, &Bus::new());

    let stop = &signals.stop.soft;
    let deadline = Instant::now() + MAX_SAMPLING_TIME;
    loop {
        let advice = tokio::select! {
            () = stop.cancelled() => return Ok(None),
            advice = join_situation::advise_now(&cluster.nodes, &absent_control_planes, &observer) => advice,
        };
        let is_yes_or_no = advice.answer != Answer::CannotTell;
        if is_yes_or_no || Instant::now() >= deadline {
            return Ok(Some(advice));
        }

        let pause_name = "the next look";
        let was_interrupted = pause(pause_name, SAMPLE_INTERVAL, stop).await.is_err();
        if was_interrupted {
            return Ok(None);
        }
    }
}

fn check_has_kubernetes(cluster: &Cluster, name: &str) -> Result<(), EnvironmentError> {
    if cluster.is_etcd_only() {
        return Err(EnvironmentError(format!(
            "cluster {name:?} runs only etcd, so no control-plane node can join it; `joinder watch --name {name}` shows its members"
        )));
    }
    Ok(())
}

/// Formats the advice for the cluster `name`: the overall answer, then a line for each rule. If a rule's answer is
/// not yes, its remedy and its source follow on further lines.
fn describe_advice(name: &str, advice: &Advice) -> String {
    let rule_width = advice
        .findings
        .iter()
        .map(|finding| finding.rule.len())
        .max()
        .unwrap_or_default();
    // Blanks in place of the first two columns, so that further lines start below the third.
    let indent = format!("  {:ANSWER_COLUMN_WIDTH$}  {:rule_width$}  ", "", "");

    let mut text = format!(
        "may the next control-plane node join {name}? {}\n",
        advice.answer.as_str()
    );
    for finding in &advice.findings {
        let _ = writeln!(
            text,
            "  {:<ANSWER_COLUMN_WIDTH$}  {:<rule_width$}  {}",
            finding.answer.as_str(),
            finding.rule,
            finding.observation
        );
        if finding.answer == Answer::Yes {
            continue;
        }

        if let Some(remedy) = &finding.remedy {
            let _ = writeln!(text, "{indent}do: {remedy}");
        }
        // `source` states the rule, and where it comes from.
        let _ = writeln!(text, "{indent}rule: {}", finding.source);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_cluster::kubeadm::predict::AdviceReason;

    fn finding(rule: &'static str, answer: Answer, actual: &str) -> AdviceReason {
        let remedy = if answer == Answer::Yes {
            None
        } else {
            Some("wait until it is promoted".to_owned())
        };
        AdviceReason {
            rule,
            answer,
            observation: actual.into(),
            remedy,
            source: "etcd: too many learner members".into(),
        }
    }

    #[test]
    fn what_is_wrong_has_its_remedy_and_rule() {
        let advice = Advice {
            answer: Answer::No,
            findings: vec![
                finding("quorum", Answer::Yes, "a list"),
                finding("learner-limit", Answer::No, "1 of 1 learners"),
            ],
        };

        let expected = "\
may the next control-plane node join demo? no
  yes          quorum         a list
  no           learner-limit  1 of 1 learners
                              do: wait until it is promoted
                              rule: etcd: too many learner members
";
        assert_eq!(describe_advice("demo", &advice), expected);
    }

    #[test]
    fn the_answer_is_the_exit_code() {
        for (answer, code) in [
            (Answer::Yes, 0),
            (Answer::No, 100),
            (Answer::CannotTell, 102),
        ] {
            assert_eq!(exit_code(answer).code(), code);
        }
    }
}
