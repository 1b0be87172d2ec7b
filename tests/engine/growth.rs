//! Clusters that grow and shrink: reset, scale, joins in stages.

use std::net::IpAddr;
use std::time::Duration;

use joinder_checks::expect::{Members, NodesReady};
use joinder_checks::plan::{Plan, Step, Task};
use joinder_model::event::{Event, MemberMilestone, Outcome};
use joinder_model::workflow::Bounds;
use joinder_steps::step::{Join, Order, Reset, Scale};
use joinder_system::stop::Stop;

use crate::assertions::assert_contains;
use crate::support::engine::FailingCalls;
use crate::support::{
    ALL_FAILURE_MODES, Behavior, FinishedRun, REFUSE, Rig, every_call, plan, plan_after_join,
    plan_after_join_of_size, selector, task, wait_for_time,
};

fn reset(nodes: &str) -> Step {
    Step::Reset(Reset {
        nodes: selector(&[nodes]),
        allow_empty: false,
        only: None,
    })
}

fn scale(control_planes: u8, order: Order) -> Step {
    Step::Scale(Scale {
        control_planes: Some(control_planes),
        workers: None,
        order,
    })
}

/// A task after which etcd must have this many voters and no learner, and this many nodes must be Ready.
fn task_expecting(name: &str, step: Step, voters: usize, ready_nodes: usize) -> Task {
    let members = Members {
        voters: Some(Bounds::exactly(voters)),
        learners: Some(Bounds::exactly(0)),
        ..Members::default()
    };
    let nodes = NodesReady {
        ready: Bounds::exactly(ready_nodes),
        within: None,
        when: None,
    };

    let mut task = task(name, step);
    task.expect.members = Some(members);
    task.expect.nodes = Some(nodes);
    task
}

fn staged_join() -> Step {
    Step::Join(Join {
        order: Order::Staged,
        ..Join::default()
    })
}

async fn run_passing_and_retain(rig: &Rig, plan: &Plan) -> FinishedRun {
    let run = rig.run_and_retain(plan).await;
    run.assert_passed();
    run
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_reset_is_gone_and_can_join_again() {
    let rig = Rig::new();
    let join = Step::Join(Join {
        nodes: Some(selector(&["cp3"])),
        ..Join::default()
    });
    let plan = plan_after_join(vec![
        task_expecting("reset", reset("cp3"), 2, 3),
        task_expecting("again", join, 3, 4),
    ]);

    let run = run_passing_and_retain(&rig, &plan).await;

    let removals = run.count(|event| {
        matches!(event, Event::MemberMilestone { name, milestone: MemberMilestone::Removed, .. } if name == "one-control-plane-3")
    });
    assert_eq!(removals, 1);
    assert_eq!(
        rig.load_balancer_backends(),
        [
            "one-control-plane-1",
            "one-control-plane-2",
            "one-control-plane-3"
        ]
    );
    assert_contains(
        &run.messages(),
        "CNI configuration and network rules are still on one-control-plane-3",
    );
}

#[tokio::test(start_paused = true)]
async fn the_load_balancer_is_updated_before_the_node_is_removed() {
    // The node gets no more connections, even if its reset fails.
    let rig = Rig::new();
    rig.nodes
        .set_behavior("one-control-plane-2", Behavior::LeavesMember);
    let plan = plan_after_join(vec![task("it", reset("cp2"))]);

    let run = rig.run_and_retain(&plan).await;

    assert_eq!(
        rig.load_balancer_backends(),
        ["one-control-plane-1", "one-control-plane-3"]
    );
    assert_eq!(
        run.failure_reason(),
        "kubeadm reset on one-control-plane-2 has left its etcd member, according to one-control-plane-1; remove it with `etcdctl member remove` on one-control-plane-1"
    );

    // If the load balancer cannot be updated, the node is not reset.
    let rig = Rig::new();
    let plan = plan_after_join(vec![
        task("pause", wait_for_time(Duration::from_mins(2))),
        task("it", reset("cp2")),
    ]);

    let run = rig
        .run_and_act_after(&plan, Duration::from_mins(1), || {
            rig.engine
                .fail_calls(every_call("write files", "one-lb"), REFUSE);
        })
        .await;

    let reason = run.failure_reason();
    assert!(reason.starts_with("cannot write files one-lb"), "{reason}");
    assert!(run.reset_nodes().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_reset_of_all_leaves_the_first_control_plane_to_the_end() {
    let plan = plan_after_join(vec![task("it", reset("all"))]);

    let run = run_passing_and_retain(&Rig::new(), &plan).await;

    assert_eq!(
        run.reset_nodes(),
        [
            "one-worker-1",
            "one-control-plane-3",
            "one-control-plane-2",
            "one-control-plane-1"
        ]
    );
    let messages = run.messages();
    assert_contains(
        &messages,
        "no node is left that could have the Node object of one-control-plane-1",
    );
    assert!(
        !messages.contains("Node object of one-control-plane-2"),
        "{messages}"
    );
}

/// Each node that came up, in that order, with the last octet of its address.
fn started_nodes(run: &FinishedRun) -> Vec<(&str, u8)> {
    let mut nodes = Vec::new();
    for event in &run.events {
        if let Event::NodeUp {
            node,
            address: IpAddr::V4(address),
            ..
        } = event
        {
            nodes.push((node.as_str(), address.octets()[3]));
        }
    }
    nodes
}

#[tokio::test(start_paused = true)]
async fn a_cluster_grows_and_shrinks() {
    for order in [Order::Serial, Order::Parallel, Order::Staged] {
        let rig = Rig::new();
        let mut tasks = Vec::new();
        for size in [3, 5, 3, 1, 2] {
            let voters = usize::from(size);

            // The worker is Ready too.
            let ready_nodes = voters + 1;
            tasks.push(task_expecting(
                &format!("to {size}"),
                scale(size, order),
                voters,
                ready_nodes,
            ));
        }

        let run = run_passing_and_retain(&rig, &plan_after_join_of_size(1, 1, tasks)).await;

        // A node that is created again gets its old address.
        let mut started = started_nodes(&run);
        started[0..4].sort_unstable();
        started[4..7].sort_unstable();
        assert_eq!(
            started[0..4],
            [
                ("one-control-plane-1", 11),
                ("one-control-plane-2", 13),
                ("one-control-plane-3", 14),
                ("one-worker-1", 12)
            ]
        );
        assert_eq!(
            started[4..7],
            [
                ("one-control-plane-2", 13),
                ("one-control-plane-4", 15),
                ("one-control-plane-5", 16)
            ]
        );

        // Nodes that have left are gone from the load balancer, the engine and the routes.
        assert_eq!(
            rig.load_balancer_backends(),
            ["one-control-plane-1", "one-control-plane-2"]
        );
        assert_eq!(
            run.leftovers[..4],
            [
                "container one-control-plane-1",
                "container one-control-plane-2",
                "container one-lb",
                "container one-worker-1"
            ]
        );
        let volumes = run
            .leftovers
            .iter()
            .filter(|object| object.starts_with("volume"));
        assert_eq!(volumes.count(), 3, "{:?}", run.leftovers);
        let routes = rig.read_file("one-worker-1", "/kind/network.sh");
        assert_contains(&routes, "10.244.3.0/24 via 10.213.0.13");
        assert!(!routes.contains("10.244.4.0"), "{routes}");
        assert!(
            !run.messages().contains("not watched"),
            "{}",
            run.messages()
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_size_that_cannot_be_is_refused_before_anything_is_done() {
    let plan = plan_after_join(vec![task("it", scale(0, Order::Serial))]);

    let run = Rig::new().run(&plan).await;

    assert_eq!(
        run.failure_reason(),
        "cannot scale: controlPlanes: a cluster needs at least 1 control-plane node"
    );
    assert!(run.reset_nodes().is_empty());
}

#[tokio::test(start_paused = true)]
async fn every_call_of_a_scale_fails_once_and_leaves_nothing() {
    let tasks = vec![
        task("up", scale(2, Order::Parallel)),
        task("down", scale(1, Order::Parallel)),
    ];
    let plan = plan_after_join_of_size(1, 0, tasks);

    // An undisturbed run shows the calls from the creation of the second node to its removal.
    let undisturbed = Rig::new();
    undisturbed.run(&plan).await;
    let calls = undisturbed.engine.calls();
    let node = "one-control-plane-2";
    let first_index = calls
        .iter()
        .position(|call| call.target == node)
        .expect("created");
    let last_index = calls
        .iter()
        .rposition(|call| call.target == node)
        .expect("removed");
    assert_eq!(calls[first_index].action, "create container");
    assert_eq!(calls[last_index].action, "remove container");
    assert!(last_index - first_index > 10);
    let removal_start = calls
        .iter()
        .rposition(|call| call.target == node && call.action == "inspect container")
        .expect("inspected before its removal");

    for (index, call) in calls
        .iter()
        .enumerate()
        .take(last_index + 1)
        .skip(first_index)
    {
        for mode in ALL_FAILURE_MODES {
            let rig = Rig::new();
            rig.engine.fail_calls(FailingCalls::Nth(index + 1), mode);

            let run = rig.run(&plan).await;

            let case = format!("{call:?} {mode:?}: {:?}", run.outcomes());
            assert!(run.leftovers.is_empty(), "{case}");
            assert!(!run.result.has_leftovers, "{case}");
            if index < removal_start {
                assert!(run.has_failed_or_aborted(), "{case}");
            } else if mode == REFUSE {
                // A removal that is refused is tried again.
                assert_eq!(run.result.first_failure, None, "{case}");
            }
        }

        let rig = Rig::new();
        let stop = Stop::new();
        rig.engine.cancel_at_call(index + 1, stop.soft.clone());

        let run = rig.run_with_stop(&plan, &stop).await;

        assert!(run.leftovers.is_empty(), "stop at {call:?}");
        assert_eq!(run.result.first_failure, None, "stop at {call:?}");
        if index < removal_start {
            assert!(
                run.outcomes().contains(&Outcome::Stopped),
                "stop at {call:?}"
            );
        }
    }
}

/// The arguments of each call of kubeadm on this node, without the names of flags and without paths.
fn kubeadm_runs(run: &FinishedRun, wanted_node: &str) -> Vec<String> {
    let mut commands = Vec::new();
    for event in &run.events {
        if let Event::KubeadmStarted { node, argv, .. } = event
            && node == wanted_node
        {
            let mut args = argv[1..].to_vec();
            args.retain(|arg| !arg.starts_with("--") && !arg.starts_with('/'));
            commands.push(args.join(" "));
        }
    }
    commands
}

#[tokio::test(start_paused = true)]
async fn a_staged_join_holds_one_ticket_for_etcd() {
    let rig = Rig::new();
    let mut plan = plan_after_join_of_size(4, 1, Vec::new());
    plan.tasks[1] = Task {
        index: 2,
        ..task_expecting("join", staged_join(), 4, 5)
    };
    let run = run_passing_and_retain(&rig, &plan).await;
    assert_eq!(
        kubeadm_runs(&run, "one-control-plane-3"),
        [
            "join etcd-join,kubelet-wait-bootstrap,control-plane-join,wait-control-plane",
            "join phase etcd-join",
            "join preflight,control-plane-prepare,check-etcd,kubelet-start,etcd-join",
        ]
    );
    assert_eq!(kubeadm_runs(&run, "one-worker-1"), ["join"]);

    // A node begins its etcd phase as soon as the previous member is promoted, while that node's own etcd phase still runs.
    let mut started_phases = 0;
    let mut promotions = 0;
    let mut overlaps = 0;
    let mut nodes_in_etcd_phase: Vec<&String> = Vec::new();
    for event in &run.events {
        match event {
            Event::KubeadmStarted { node, argv, .. } if argv.iter().any(|arg| arg == "phase") => {
                assert_eq!(started_phases, promotions, "all earlier members vote");
                started_phases += 1;
                if !nodes_in_etcd_phase.is_empty() {
                    overlaps += 1;
                }
                nodes_in_etcd_phase.push(node);
            }
            Event::KubeadmFinished { node, .. } => {
                nodes_in_etcd_phase.retain(|other| *other != node);
            }
            Event::MemberMilestone {
                milestone: MemberMilestone::Promoted,
                ..
            } => promotions += 1,
            _ => {}
        }
    }
    assert_eq!(started_phases, 3);
    assert_eq!(promotions, 3);
    assert_eq!(overlaps, 2);

    let refusals = run.count(|event| matches!(event, Event::KubeadmLine { line, .. } if line.contains("too many learner")));
    assert_eq!(refusals, 0, "nobody has to wait for the learner slot");
}

#[tokio::test(start_paused = true)]
async fn a_kubeadm_without_the_phase_is_refused_before_it_begins() {
    let rig = Rig::with_kubernetes("v1.32.4");
    let mut plan = plan_after_join(Vec::new());
    plan.tasks[1].step = staged_join();

    let run = rig.run(&plan).await;

    assert!(
        run.failure_reason()
            .starts_with("order staged: kubeadm 1.32.4 has no phase etcd-join, which"),
        "{}",
        run.failure_reason()
    );
    assert_eq!(kubeadm_runs(&run, "one-control-plane-2"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_join_of_nobody_does_not_pass_for_one() {
    let rig = Rig::new();
    let join = Step::Join(Join {
        nodes: Some(selector(&["cp1"])),
        ..Join::default()
    });

    let run = rig
        .run(&plan_after_join(vec![
            task("reset", reset("cp1")),
            task("it", join),
        ]))
        .await;

    assert_eq!(
        run.failure_reason(),
        "order parallel: one-control-plane-1 is created by `init`, and there is no other node to join"
    );
}

#[tokio::test(start_paused = true)]
async fn a_stop_while_others_hold_the_ticket_ends_the_join() {
    let rig = Rig::new();
    rig.nodes
        .set_behavior("one-control-plane-2", Behavior::Hangs);
    let mut plan = plan_after_join(Vec::new());
    plan.tasks[1].step = staged_join();

    let run = rig.run_and_stop_after(&plan, Duration::from_mins(1)).await;

    assert_eq!(run.outcome("join"), Outcome::Stopped);
    run.assert_nothing_left();
    assert!(run.duration < Duration::from_secs(90), "{:?}", run.duration);
}

#[tokio::test(start_paused = true)]
async fn late_machines_are_waited_for_once_or_at_each_turn() {
    for (order, up_front, expected_minutes) in [
        ("serial", false, 3),
        ("serial", true, 1),
        ("parallel", false, 1),
        ("parallel, inFlight: 2", false, 2),
        ("parallel, inFlight: 2", true, 1),
        ("staged", false, 1),
    ] {
        let join = format!("{{order: {order}, provision: {{delay: 1m, upFront: {up_front}}}}}");
        let tasks = format!("[{{name: init, init: {{}}}}, {{name: join, join: {join}}}]");
        let plan = plan(&format!(
            "{{version: 2, cluster: {{name: one, controlPlanes: 4}}, load: {{off: true}}, tasks: {tasks}}}"
        ));

        let run = Rig::new().run(&plan).await;

        assert_eq!(run.outcome("join"), Outcome::Passed, "{join}");
        assert_eq!(run.duration.as_secs() / 60, expected_minutes, "{join}");
    }
}
