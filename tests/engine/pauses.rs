//! `--pause-on-failure`: what each choice does, and that no repair turns the case into a pass.

use std::sync::Mutex;
use std::time::Duration;

use async_trait::async_trait;
use joinder_model::event::{Event, Outcome, PauseChoice, Verdict};
use joinder_run::runner::PausePrompt;
use joinder_system::stop::Stop;

use crate::support::{Behavior, FinishedRun, Rig, plan};
use crate::wanted_failures::TOO_MANY_LEARNERS;

const THIRD: &str = "one-control-plane-3";
const JOIN: &str = "join: {order: serial}";

/// Does something to the nodes in each pause, takes a minute, and answers with the next choice.
struct User<'a> {
    act: Box<dyn Fn() + Sync + 'a>,
    choices: Mutex<Vec<PauseChoice>>,
}

#[async_trait]
impl PausePrompt for User<'_> {
    async fn read_choice(&self, _: &[PauseChoice]) -> PauseChoice {
        (self.act)();
        tokio::time::sleep(Duration::from_mins(1)).await;
        self.choices.lock().expect("not poisoned").remove(0)
    }
}

/// The third node fails to join until the user clears its behavior.
async fn run_with_user(
    control_planes: u8,
    step: &str,
    act: impl Fn(&Rig, &Stop) + Sync,
    choices: &[PauseChoice],
) -> FinishedRun {
    let rig = Rig::new();
    rig.nodes
        .set_behavior(THIRD, Behavior::Fails(TOO_MANY_LEARNERS));
    run_on(&rig, control_planes, step, act, choices).await
}

async fn run_on(
    rig: &Rig,
    control_planes: u8,
    step: &str,
    act: impl Fn(&Rig, &Stop) + Sync,
    choices: &[PauseChoice],
) -> FinishedRun {
    let stop = Stop::new();
    rig.add_to_image(&[("/etc/kubernetes/kubelet.conf", "of a join")]);
    let plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: {control_planes}}}, tasks: [
           {{name: init, init: {{}}}},
           {{name: join, {step}, expect: {{members: {{voters: 3}}}}}},
           {{name: look, expect: {{members: {{learners: 0}}}}}},
           {{name: delete, force: true, delete: {{}}}}]}}"
    ));
    let user = User {
        act: Box::new(|| act(rig, &stop)),
        choices: Mutex::new(choices.to_vec()),
    };
    rig.run_with_pauses(&plan, &stop, &user).await
}

fn repair(rig: &Rig, _: &Stop) {
    rig.nodes.clear_behavior(THIRD);
}

fn joined_nodes(run: &FinishedRun) -> Vec<&str> {
    let nodes = run.events.iter().filter_map(|event| match event {
        Event::KubeadmStarted { node, argv, .. } if argv[1] == "join" => Some(node.as_str()),
        _ => None,
    });
    nodes.collect()
}

fn count_pauses(run: &FinishedRun) -> usize {
    run.count(|event| matches!(event, Event::Paused { .. }))
}

#[tokio::test(start_paused = true)]
async fn a_retry_joins_only_the_failed_node_and_is_judged_but_the_case_fails() {
    for (size, step) in [(3, JOIN), (1, "scale: {controlPlanes: 3, order: serial}")] {
        let run = run_with_user(size, step, repair, &[PauseChoice::Retry]).await;

        assert_eq!(joined_nodes(&run), ["one-control-plane-2", THIRD, THIRD]);
        assert!(run.outcomes()[2].passed(), "{}", run.messages());
        let verdicts = run.events.iter().filter_map(|event| match event {
            Event::Judged {
                task_name,
                judgement,
                ..
            } if task_name == "join" => Some(judgement.verdict),
            _ => None,
        });
        assert_eq!(verdicts.collect::<Vec<_>>(), [Verdict::Fail, Verdict::Pass]);
        assert!(run.outcome("look").passed());
        run.assert_first_failure("join");
        assert_eq!(run.exit_code(), 100);
        run.assert_nothing_left();
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_that_fails_pauses_again() {
    let choices = [PauseChoice::Retry, PauseChoice::CleanUp];
    let run = run_with_user(3, JOIN, |_, _| {}, &choices).await;

    assert_eq!(count_pauses(&run), 2);
    assert!(matches!(run.outcome("look"), Outcome::Skipped { .. }));
    run.assert_nothing_left();
}

#[tokio::test(start_paused = true)]
async fn the_next_task_runs_without_a_retry() {
    let run = run_with_user(3, JOIN, |_, _| {}, &[PauseChoice::Next]).await;

    assert_eq!(joined_nodes(&run).len(), 2);
    assert!(run.outcome("look").passed());
    run.assert_first_failure("join");
}

#[tokio::test(start_paused = true)]
async fn a_kept_cluster_is_not_deleted_even_by_a_forced_task() {
    let run = run_with_user(3, JOIN, |_, _| {}, &[PauseChoice::Keep]).await;

    assert!(matches!(run.outcome("delete"), Outcome::Skipped { .. }));
    assert!(run.leftovers.iter().any(|name| name.contains(THIRD)));
    assert_eq!(run.exit_code(), 100);
}

#[tokio::test(start_paused = true)]
async fn a_signal_during_the_pause_cleans_up() {
    let interrupt = |_: &Rig, stop: &Stop| stop.soft.cancel();
    let run = run_with_user(3, JOIN, interrupt, &[PauseChoice::Keep]).await;

    run.assert_first_failure("join");
    run.assert_nothing_left();
}

#[tokio::test(start_paused = true)]
async fn a_retry_after_a_timeout_joins_the_untried_nodes_and_overload_does_not_excuse_the_case() {
    const SECOND: &str = "one-control-plane-2";
    let mut rig = Rig::new();
    rig.is_starved = true;
    rig.nodes.set_behavior(SECOND, Behavior::Hangs);
    let step = "timeout: 1m, scale: {controlPlanes: 3, order: serial}";
    let repair = |rig: &Rig, _: &Stop| rig.nodes.clear_behavior(SECOND);

    let run = run_on(&rig, 1, step, repair, &[PauseChoice::Retry]).await;

    assert_eq!(joined_nodes(&run), [SECOND, SECOND, THIRD]);
    assert_eq!(run.exit_code(), 100);
}

#[tokio::test(start_paused = true)]
async fn a_crash_pauses_before_the_cluster_is_deleted() {
    let plan = plan(
        r#"{version: 2, cluster: {name: one, controlPlanes: 3}, tasks: [
           {name: init, init: {}},
           {name: join, join: {}},
           {name: crash, exec: {nodes: cp2, command: [end-etcd, '{"is": "killed"}']}},
           {name: wait, wait: {time: 2s}},
           {name: delete, force: true, delete: {}}]}"#,
    );
    let user = User {
        act: Box::new(|| {}),
        choices: Mutex::new(vec![PauseChoice::Keep]),
    };

    let run = Rig::new().run_with_pauses(&plan, &Stop::new(), &user).await;

    assert_eq!(count_pauses(&run), 1);
    assert!(matches!(run.outcome("delete"), Outcome::Skipped { .. }));
    let is_crash = |event: &Event| matches!(event, Event::Judged { judgement, .. } if judgement.name.is_invariant("no-etcd-crash"));
    assert_eq!(run.count(is_crash), 1);
    assert_eq!(run.exit_code(), 100);
}
