//! `joinder advise`: whether the next control plane can join now, and why not.

use std::fmt::Write;
use std::time::Duration;

use tokio::time::Instant;

use super::args::WatchOutput;
use super::{ATTACH, Ended, EnvironmentError, Exit, Signals, stdout};
use crate::cluster;
use crate::cluster::node::Role;
use crate::cluster::observe::Observer;
use crate::kubeadm::predict::{Advice, Answer};
use crate::kubeadm::probe;
use crate::state::Bus;
use crate::sys::wait::pause;
use crate::text::plain;

/// etcd counts a connection between voters only after 5 s. Its age cannot be queried, so wait at most this long.
const ENOUGH: Duration = Duration::from_secs(8);
/// Time between two samples.
const EVERY: Duration = Duration::from_millis(500);

pub(super) async fn advise(name: &str, output: Option<WatchOutput>) -> Ended {
    let signals = Signals::listen();
    let Some(advice) = signals.end(sample(name, &signals).await)? else {
        return Ok(signals.or(Exit::Inconclusive));
    };
    match output {
        Some(WatchOutput::Json) => stdout::json(&serde_json::to_value(&advice).unwrap_or_default()),
        None => stdout::write(&plain(&text(name, &advice))),
    }?;
    Ok(exit(advice.answer))
}

fn exit(answer: Answer) -> Exit {
    match answer {
        Answer::Yes => Exit::Passed,
        Answer::No => Exit::Failed,
        Answer::CannotTell => Exit::Inconclusive,
    }
}

/// Samples etcd until it is clear whether a control plane can join, or time is up; `None` after a signal.
async fn sample(name: &str, signals: &Signals) -> anyhow::Result<Option<Advice>> {
    let soft = &signals.stop.soft;
    let (runtime, _) = signals.engine().await?;
    let cluster = cluster::attach(&runtime, name, ATTACH).await?;
    if cluster.is_etcd_alone() {
        let hint = format!("`joinder watch --name {name}` shows its members");
        anyhow::bail!(EnvironmentError(format!(
            "cluster {name:?} runs only etcd, so no control plane can join it; {hint}"
        )));
    }
    let absent: Vec<_> = cluster
        .absent
        .iter()
        .filter(|node| node.role == Role::ControlPlane)
        .cloned()
        .collect();
    let observer = Observer::start(&cluster.nodes, &Bus::new());
    let end = Instant::now() + ENOUGH;
    loop {
        let advice = tokio::select! {
            () = soft.cancelled() => return Ok(None),
            advice = probe::advice(&cluster.nodes, &absent, &observer) => advice,
        };
        if advice.answer != Answer::CannotTell || Instant::now() >= end {
            return Ok(Some(advice));
        }
        if pause("the next look", EVERY, soft).await.is_err() {
            return Ok(None);
        }
    }
}

fn text(name: &str, advice: &Advice) -> String {
    let mut text = format!(
        "may the next control plane join {name}? {}\n",
        advice.answer.words()
    );
    let width = advice
        .rules
        .iter()
        .map(|finding| finding.rule.len())
        .max()
        .unwrap_or_default();
    for finding in &advice.rules {
        let _ = writeln!(
            text,
            "  {:<11}  {:<width$}  {}",
            finding.answer.words(),
            finding.rule,
            finding.saw
        );
        if finding.answer != Answer::Yes {
            let remedy = finding.remedy.as_ref().map(|remedy| ("do", remedy));
            for (word, more) in remedy.into_iter().chain([("rule", &finding.source)]) {
                let _ = writeln!(text, "  {:<11}  {:<width$}  {word}: {more}", "", "");
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubeadm::predict::Finding;

    #[test]
    fn what_is_wrong_has_its_remedy_and_rule_and_the_answer_is_the_exit_code() {
        let finding = |rule, answer, saw: &str| Finding {
            rule,
            answer,
            saw: saw.into(),
            remedy: (answer != Answer::Yes).then(|| "wait until it is promoted".to_owned()),
            source: "etcd: too many learner members".into(),
        };
        let rules = vec![
            finding("quorum", Answer::Yes, "a list"),
            finding("learner-limit", Answer::No, "1 of 1 learners"),
        ];
        let want = "may the next control plane join demo? no\n  yes          quorum         a list\n  no           learner-limit  1 of 1 learners\n                              do: wait until it is promoted\n                              rule: etcd: too many learner members\n";
        assert_eq!(
            text(
                "demo",
                &Advice {
                    answer: Answer::No,
                    rules
                }
            ),
            want
        );
        for (answer, code) in [
            (Answer::Yes, 0),
            (Answer::No, 100),
            (Answer::CannotTell, 102),
        ] {
            assert_eq!(exit(answer).code(), code);
        }
    }
}
