//! The clients of joinder's load in a whole run: which members they call and when, and what is judged from their calls.

use std::collections::BTreeMap;

use joinder_model::event::{
    CallKind, ClientCall, Event, ExpectationKey, Judgement, MemberMilestone, Operation, Verdict,
};

use crate::assertions::assert_contains;
use crate::support::{FinishedRun, Rig, plan};

/// Lets three control planes join under a load, and then runs these tasks, each followed by a comma.
/// Asserts that nothing is left, and that the join lost no write and gave no stale read.
async fn run_tasks(rig: &Rig, tasks: &str) -> FinishedRun {
    let text = format!(
        "{{version: 2, load: {{rate: 5, preload: 10MiB}}, cluster: {{name: one, controlPlanes: 3}}, tasks: [
           {{name: init, init: {{}}}},
           {{name: join, join: {{order: serial}}, expect: {{staleReads: {{max: 0, over: run}}, lostWrites: {{max: 0}}}}}},
           {tasks}
           {{name: delete, force: true, delete: {{}}}}]}}"
    );
    let run = rig.run(&plan(&text)).await;
    run.assert_nothing_left();
    for judgement in judgements_of_task(&run, "join") {
        assert_eq!(judgement.verdict, Verdict::Pass, "{judgement:?}");
    }
    run
}

/// The calls of the clients in these events.
fn client_calls(events: &[Event]) -> Vec<&ClientCall> {
    let mut calls = Vec::new();
    for event in events {
        if let Event::ClientCallFinished { call } = event {
            calls.push(call);
        }
    }
    calls
}

/// The calls of the client with this name in these events.
fn calls_of<'a>(events: &'a [Event], client: &str) -> Vec<&'a ClientCall> {
    let mut calls = client_calls(events);
    calls.retain(|call| call.client == client);
    calls
}

fn judgements_of_task<'a>(run: &'a FinishedRun, task: &str) -> Vec<&'a Judgement> {
    let mut judgements = Vec::new();
    for event in &run.events {
        if let Event::Judged {
            task_name,
            judgement,
            ..
        } = event
            && task_name == task
        {
            judgements.push(judgement);
        }
    }
    judgements
}

/// The index of the event in which the member of this node reaches one of these milestones.
fn position_of_milestone(run: &FinishedRun, node: &str, milestones: &[MemberMilestone]) -> usize {
    run.position(|event| {
        matches!(event, Event::MemberMilestone { name, milestone, .. } if name == node && milestones.contains(milestone))
    })
}

#[tokio::test(start_paused = true)]
async fn each_voter_has_its_clients_from_its_vote_to_the_end() {
    let run = run_tasks(&Rig::new(), "{name: wait, wait: {time: 10s}},").await;

    run.assert_no_failure();
    assert_contains(&run.messages(), "put 10MiB into etcd's store");

    // The load runs from the end of `init` until the deletion begins, a few events after the wait.
    let init_end = run.position(|event| {
        matches!(
            event,
            Event::OperationFinished {
                operation: Operation::Init,
                ..
            }
        )
    });
    assert!(client_calls(&run.events[..=init_end]).is_empty());
    let last_call = run.last_position(|event| matches!(event, Event::ClientCallFinished { .. }));
    assert!(last_call < run.position_of_task_end("wait") + 20);

    // Each member has a writer and a reader from the moment that it votes.
    for number in 1..=3 {
        let node = format!("one-control-plane-{number}");
        // The first member votes before it has a name, so no milestone names it.
        let became_voter = if number == 1 {
            init_end
        } else {
            position_of_milestone(
                &run,
                &node,
                &[MemberMilestone::Founded, MemberMilestone::Promoted],
            )
        };

        for (role, min_calls) in [("writer", 50), ("reader", 10)] {
            let client = format!("{role} {node}");
            let calls = calls_of(&run.events, &client);
            assert!(calls.len() >= min_calls, "{client}: {}", calls.len());
            assert!(calls.iter().all(|call| call.node == node));
            let early_calls = calls_of(&run.events[..=became_voter], &client);
            assert!(early_calls.is_empty(), "{client} begins with the vote");
        }
    }

    // The two clients of the API server belong to no node.
    let api_clients: BTreeMap<&str, CallKind> = client_calls(&run.events)
        .into_iter()
        .filter(|call| call.node.is_empty())
        .map(|call| (call.client.as_str(), call.kind))
        .collect();
    assert_eq!(
        api_clients,
        [
            ("api-reader", CallKind::Read),
            ("api-writer", CallKind::Write)
        ]
        .into()
    );

    let verdicts: Vec<_> = judgements_of_task(&run, "join")
        .into_iter()
        .map(|judgement| (judgement.name.expectation_key(), judgement.verdict))
        .collect();
    assert_eq!(
        verdicts,
        [
            (Some(ExpectationKey::LostWrites), Verdict::Pass),
            (Some(ExpectationKey::StaleReads), Verdict::Pass)
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_member_that_leaves_is_written_to_no_more_and_one_that_comes_back_is() {
    let tasks = "{name: restart, restart: {nodes: cp2, how: kill}}, {name: again, wait: {time: 5s}}, \
                 {name: reset, reset: {nodes: cp3}}, {name: rest, wait: {time: 5s}},";

    let run = run_tasks(&Rig::new(), tasks).await;

    run.assert_no_failure();

    // One write to the removed member may have been under way.
    let removal = position_of_milestone(&run, "one-control-plane-3", &[MemberMilestone::Removed]);
    let after_removal = &run.events[removal + 1..];
    assert!(calls_of(after_removal, "writer one-control-plane-3").len() <= 1);
    assert!(calls_of(after_removal, "writer one-control-plane-1").len() > 10);

    // After the restart, the writer skips the numbers of writes that may have been made but not reported.
    let key_numbers: Vec<u64> = calls_of(&run.events, "writer one-control-plane-2")
        .iter()
        .filter_map(|call| call.key.strip_prefix("own/one-control-plane-2/"))
        .filter_map(|number| number.parse().ok())
        .collect();
    let jumps: Vec<u64> = key_numbers
        .windows(2)
        .map(|pair| pair[1] - pair[0])
        .filter(|step| *step > 2)
        .collect();
    assert_eq!(jumps.len(), 1, "{jumps:?}");
    assert!(jumps[0] > 60, "{jumps:?}");
}

#[tokio::test(start_paused = true)]
async fn what_etcd_forgets_is_detected_by_the_read_after_the_step() {
    let forget = "{name: forget, exec: {nodes: first, command: [forget, own/one-control-plane-2/1]}, \
                   expect: {lostWrites: {max: 0}, writeGap: {max: 1h}}},";
    let tasks = format!("{{name: write, wait: {{time: 5s}}}}, {forget}");

    let run = run_tasks(&Rig::new(), &tasks).await;

    run.assert_first_failure("forget");
    let lost_writes = judgements_of_task(&run, "forget")
        .into_iter()
        .find(|judgement| judgement.name.is_expectation(ExpectationKey::LostWrites))
        .expect("judged");
    assert_eq!(lost_writes.verdict, Verdict::Fail);
    assert_contains(
        &lost_writes.actual,
        "acknowledged writes are gone: own/one-control-plane-2/1",
    );

    // The evidence is the numbers, from 1, of the events of the lost writes.
    assert!(!lost_writes.evidence.is_empty());
    for number in &lost_writes.evidence {
        let event = &run.events[usize::try_from(*number).expect("small") - 1];
        let Event::ClientCallFinished { call } = event else {
            panic!("{event:?}")
        };

        assert!(
            call.key.starts_with("own/one-control-plane-2/1"),
            "{call:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_load_nobody_calls() {
    let plan = plan(
        "{version: 2, load: {off: true}, tasks: [{name: init, init: {}}, {name: wait, wait: {time: 5s}}]}",
    );

    let run = Rig::new().run(&plan).await;

    assert!(client_calls(&run.events).is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_clients_of_the_api_server_outlive_their_node() {
    for fault in [
        "kill: {what: node, nodes: cp1}",
        "pause: {what: node, nodes: cp1}",
    ] {
        let tasks = format!(
            "{{name: stop, fault: {{id: gone, do: {{{fault}}}}}}}, {{name: move, wait: {{time: 5s}}}}, \
             {{name: wait, wait: {{time: 10s}}}},"
        );

        let run = run_tasks(&Rig::new(), &tasks).await;

        let without_first =
            &run.events[run.position_of_task_end("move")..run.position_of_task_end("wait")];
        let write_count = calls_of(without_first, "api-writer").len();
        assert!((9..=11).contains(&write_count), "{fault}: {write_count}");
    }
}

#[tokio::test(start_paused = true)]
async fn writes_are_read_back_after_a_restart_that_succeeds_and_expects_nothing() {
    let tasks = "{name: restart, restart: {nodes: cp2}}, {name: wait, wait: {time: 5s}},";

    let run = run_tasks(&Rig::new(), tasks).await;

    run.assert_no_failure();
    for task in ["join", "restart"] {
        let later_events = &run.events[run.position_of_task_end(task)..];
        let next = later_events.iter().find(|event| {
            matches!(
                event,
                Event::WritesReadBack { .. } | Event::TaskStarted { .. }
            )
        });
        assert!(matches!(next, Some(Event::WritesReadBack { .. })), "{task}");
    }
}
