//! Steps that leave the cluster's size as it is: commands, copies, waits, groups, restarts.

use std::path::Path;
use std::time::Duration;

use joinder_checks::expect::{Expectations, Members};
use joinder_checks::plan::{Group, Step, Task};
use joinder_containers::engine::EngineErrorKind;
use joinder_model::event::{Event, NodeChange, Outcome};
use joinder_model::workflow::{Bounds, DurationSpec, OrderedMap, When};
use joinder_steps::step::{
    Cmd, Copy, Ending, Exec, ExecCommand, Export, Join, Location, OutputRequirements, Part,
    Restart, State, Wait, WaitFor,
};
use joinder_system::stop::Stop;

use crate::assertions::assert_contains;
use crate::support::engine::{FailingCalls, FailureMode};
use crate::support::{
    Behavior, FinishedRun, REFUSE, Rig, every_call, numbered, plan, plan_after_join,
    plan_after_join_of_size, plan_without_cluster, selector, task, wait_for_time,
};

fn shell_command(script: &str) -> Step {
    Step::Cmd(Cmd {
        program: "sh".into(),
        args: vec!["-c".to_owned(), script.to_owned()],
        ..Cmd::default()
    })
}

fn exec(nodes: &[&str], command: &[&str]) -> Exec {
    Exec {
        nodes: selector(nodes),
        command: ExecCommand::Command(command.iter().map(|word| (*word).to_owned()).collect()),
        env: OrderedMap::default(),
        exit_code: 0,
        output: None,
        parallel: false,
        allow_empty: false,
    }
}

fn restart(nodes: &[&str], what: Part, how: Ending) -> Restart {
    Restart {
        nodes: selector(nodes),
        what,
        how,
        parallel: false,
        allow_empty: false,
    }
}

fn wait(until: State) -> Wait {
    Wait {
        what: WaitFor::Until(until),
        nodes: None,
        within: None,
        allow_empty: false,
    }
}

fn group(tasks: Vec<Task>) -> Task {
    task(
        "group",
        Step::Group(Group {
            tasks,
            keep_going: false,
        }),
    )
}

fn exec_step(nodes: &[&str], command: &[&str]) -> Step {
    Step::Exec(exec(nodes, command))
}

fn join_of(node: &str) -> Step {
    Step::Join(Join {
        nodes: Some(selector(&[node])),
        ..Join::default()
    })
}

fn ignoring_errors(task: Task) -> Task {
    Task {
        ignore_error: true,
        ..task
    }
}

fn with_timeout(timeout: Duration, task: Task) -> Task {
    Task {
        timeout: DurationSpec(timeout),
        ..task
    }
}

fn in_nodes(nodes: &[&str], path: &str) -> Location {
    Location::Nodes(selector(nodes), path.into())
}

fn failed(reason: &str) -> Outcome {
    Outcome::Failed {
        reason: reason.into(),
    }
}

fn skipped(reason: &str) -> Outcome {
    Outcome::Skipped {
        reason: reason.into(),
    }
}

fn copy(from: Location, to: Location) -> Step {
    Step::Copy(Copy {
        from,
        to,
        allow_empty: false,
    })
}

fn expect_voters(count: usize) -> Expectations {
    Expectations {
        members: Some(Members {
            voters: Some(Bounds::exactly(count)),
            ..Members::default()
        }),
        ..Expectations::default()
    }
}

/// Runs these tasks after three control planes and a worker have joined, and asserts that nothing is left.
async fn run_tasks(rig: &Rig, tasks: Vec<Task>) -> FinishedRun {
    let run = rig.run(&plan_after_join(tasks)).await;
    run.assert_nothing_left();
    run
}

/// Runs a step that must fail or be unable to start, and returns the reason.
async fn failure_of(rig: &Rig, step: Step) -> String {
    let run = run_tasks(rig, vec![task("it", step)]).await;
    match run.outcome("it") {
        Outcome::Failed { reason } | Outcome::NotStarted { reason } => reason,
        other => panic!("{other:?}"),
    }
}

// The next three tests run real processes, so the clock cannot be paused.
#[tokio::test]
async fn a_commands_output_is_recorded_and_its_ways_to_end_are_distinguished() {
    let timeout = Duration::from_millis(300);
    let missing_program = Step::Cmd(Cmd {
        program: "no-such-program".into(),
        ..Cmd::default()
    });
    let mut plan = plan_without_cluster(vec![
        task("good", shell_command("echo $GREETING; echo $ARTIFACTS >&2")),
        ignoring_errors(task("bad", shell_command("exit 3"))),
        ignoring_errors(task("killed", shell_command("kill -KILL $$"))),
        ignoring_errors(task("missing", missing_program)),
        ignoring_errors(with_timeout(
            timeout,
            task("slow", shell_command("sleep 100")),
        )),
        task("leaky", shell_command("sleep 1000 & echo $!")),
    ]);
    plan.env = vec![("GREETING".into(), "hello".into())];

    let run = Rig::new().run_in_real_time(&plan).await;

    run.assert_passed();
    let output = run.output();
    assert!(output.contains(&": hello".to_owned()), "{output:?}");
    let has_artifacts_dir_on_stderr = output
        .iter()
        .any(|line| line.starts_with("! /") && !line.ends_with("/nodes"));
    assert!(has_artifacts_dir_on_stderr, "{output:?}");

    assert_eq!(run.outcome("bad"), failed("exit code 3"));
    assert_eq!(run.outcome("killed"), failed("killed by SIGKILL"));
    assert!(
        matches!(run.outcome("missing"), Outcome::NotStarted { reason } if reason.contains("No such file"))
    );
    assert_eq!(run.outcome("slow"), Outcome::TimedOut { timeout });

    let leaked_pid = output.last().expect("a line").trim_start_matches(": ");
    assert_contains(
        &run.messages(),
        &format!("sh left processes running, which joinder killed: {leaked_pid} (sleep 1000)"),
    );
}

#[tokio::test]
async fn the_folder_of_artifacts_is_written_out_when_a_process_runs() {
    let workflow = "{version: 2, tasks: [{name: say, cmd: sh, args: [-c, 'echo {{ .env.ARTIFACTS }}x $ARTIFACTS; pwd'], dir: '{{ .env.ARTIFACTS }}'}]}";

    let run = Rig::new().run_in_real_time(&plan(workflow)).await;

    assert_eq!(run.outcome("say"), Outcome::Passed);
    let output = run.output();
    let (from_template, from_environment) = output[0]
        .trim_start_matches(": ")
        .split_once("x ")
        .expect("two paths");
    assert_eq!(from_template, from_environment);
    assert!(from_template.starts_with('/'), "{output:?}");
    assert_eq!(output[1], format!(": {from_environment}"));
}

#[tokio::test]
async fn a_failure_in_a_group_stops_the_others_and_all_are_reported() {
    for (keep_going, slow_script, slow_outcome, output_line_count) in [
        (false, "sleep 60; echo done", Outcome::Stopped, 0),
        (true, "sleep 1; echo done", Outcome::Passed, 1),
    ] {
        let tasks = vec![
            task("bad", shell_command("exit 3")),
            task("slow", shell_command(slow_script)),
            task("quick", Step::Expect),
        ];
        let plan = plan_without_cluster(vec![
            task("group", Step::Group(Group { tasks, keep_going })),
            task("next", shell_command("true")),
        ]);

        let run = Rig::new().run_in_real_time(&plan).await;

        run.assert_first_failure("group");
        assert_eq!(run.outcome("group"), failed("1 of 3 tasks failed: bad"));
        assert_eq!(run.outcome("bad"), failed("exit code 3"));
        assert_eq!(run.outcome("slow"), slow_outcome);
        assert_eq!(run.outcome("quick"), Outcome::Passed);
        assert_eq!(run.output().len(), output_line_count);
        assert_eq!(run.outcome("next"), skipped("task \"group\" failed"));
    }
}

#[tokio::test(start_paused = true)]
async fn joins_and_commands_run_side_by_side_and_each_is_judged() {
    let mut joins = vec![task("cp2", join_of("cp2")), task("cp3", join_of("cp3"))];
    for join in &mut joins {
        join.expect.members = Some(Members {
            learners: Some(Bounds::exactly(0)),
            ..Members::default()
        });
    }
    // The group replaces the usual task `join`.
    let mut plan = plan_after_join(Vec::new());
    plan.tasks[1] = Task {
        expect: expect_voters(3),
        ..group(joins)
    };

    let run = Rig::new().run(&numbered(plan)).await;

    run.assert_passed();
    let mut judged_tasks = Vec::new();
    for event in &run.events {
        // Invariants belong to no task, and have the index 0.
        if let Event::Judged { task_index, .. } = event
            && *task_index != 0
        {
            judged_tasks.push(*task_index);
        }
    }
    assert_eq!(judged_tasks.len(), 3, "{judged_tasks:?}");
    assert_eq!(judged_tasks.last(), Some(&2), "the group is judged last");

    let third_started = run.position(
        |event| matches!(event, Event::KubeadmStarted { node, .. } if node.ends_with("plane-3")),
    );
    let second_finished = run.position(
        |event| matches!(event, Event::KubeadmFinished { node, .. } if node.ends_with("plane-2")),
    );
    assert!(third_started < second_finished, "both joins ran at once");
}

#[tokio::test(start_paused = true)]
async fn a_skipped_group_reports_all_its_tasks() {
    let rig = Rig::new();
    rig.nodes
        .set_program_output("one-control-plane-1", "false", &[], 1);
    let tasks = vec![
        task("fails", exec_step(&["cp1"], &["false"])),
        group(vec![task("a", Step::Expect), task("b", Step::Expect)]),
    ];

    let run = run_tasks(&rig, tasks).await;

    for name in ["group", "a", "b"] {
        assert_eq!(run.outcome(name), skipped("task \"fails\" failed"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_command_runs_in_the_nodes_that_are_meant_one_after_the_other() {
    let rig = Rig::new();
    for number in 1..=3 {
        let node = format!("one-control-plane-{number}");
        rig.nodes
            .set_program_output(&node, "hostname", &[&format!("I am {number}")], 0);
    }
    let mut hostname = exec(&["control-planes"], &["hostname"]);

    hostname.output = Some(OutputRequirements {
        contains: vec!["I am".into()],
        lacks: vec!["nobody".into()],
    });
    let run = run_tasks(&rig, vec![task("it", Step::Exec(hostname.clone()))]).await;
    run.assert_passed();
    assert_eq!(
        run.output(),
        [
            "one-control-plane-1: I am 1",
            "one-control-plane-2: I am 2",
            "one-control-plane-3: I am 3"
        ]
    );

    // No node can meet these requirements.
    hostname.output = Some(OutputRequirements {
        contains: vec!["I am 1".into()],
        lacks: vec!["I am 1".into()],
    });
    let reason = failure_of(&rig, Step::Exec(hostname)).await;
    insta::assert_snapshot!(reason);
}

#[tokio::test(start_paused = true)]
async fn an_exit_code_that_is_not_wanted_fails_on_each_node_that_gives_it() {
    let rig = Rig::new();
    rig.nodes
        .set_program_output("one-control-plane-1", "test", &["a", "b"], 1);
    rig.nodes
        .set_program_output("one-control-plane-2", "test", &["a", "b"], 2);

    let on_all = Exec {
        parallel: true,
        ..exec(&["control-planes"], &["test"])
    };
    insta::assert_snapshot!(failure_of(&rig, Step::Exec(on_all)).await);

    let expecting_1 = Exec {
        parallel: true,
        exit_code: 1,
        ..exec(&["first"], &["test"])
    };
    let run = run_tasks(&rig, vec![task("it", Step::Exec(expecting_1))]).await;
    assert_eq!(run.outcome("it"), Outcome::Passed);

    assert_eq!(
        failure_of(&rig, exec_step(&["worker1"], &["missing"])).await,
        "cannot start missing on one-worker-1: No such file or directory (os error 2)"
    );
    assert_eq!(
        failure_of(&rig, exec_step(&["worker2"], &["true"])).await,
        "\"worker2\" selects none of the nodes that are there"
    );
}

#[tokio::test(start_paused = true)]
async fn secrets_are_removed_from_the_output_of_commands() {
    let rig = Rig::new();
    let node = "one-control-plane-2";
    let plan = plan_after_join(vec![
        task("time", wait_for_time(Duration::from_mins(2))),
        task("it", exec_step(&["cp2"], &["show"])),
    ]);

    // The token is only known after the join, so the program's output is set during the wait.
    let run = rig
        .run_and_act_after(&plan, Duration::from_mins(1), || {
            let config = rig.read_file(node, "/kind/kubeadm.conf");
            let token = config
                .lines()
                .find_map(|line| line.trim().strip_prefix("tlsBootstrapToken: "))
                .expect("a token");
            let line = format!("--token {}", token.trim_matches('"'));
            rig.nodes.set_program_output(node, "show", &[&line], 0);
        })
        .await;

    assert_eq!(run.output(), ["one-control-plane-2: --token [redacted]"]);
}

#[tokio::test(start_paused = true)]
async fn kubeadm_gets_the_documents_of_a_workflow() {
    let rig = Rig::new();
    let mut plan = plan_after_join(vec![task("time", wait_for_time(Duration::from_mins(2)))]);
    plan.cluster.kubeadm = Some("kind: JoinConfiguration\ndryRun: true".into());

    let mut config = String::new();
    rig.run_and_act_after(&plan, Duration::from_mins(1), || {
        config = rig.read_file("one-control-plane-2", "/kind/kubeadm.conf");
    })
    .await;

    assert_contains(&config, "\ndryRun: true\n");
    assert_contains(&config, "\ndiscovery:\n");
}

#[tokio::test(start_paused = true)]
async fn who_leads_is_asked_when_the_step_begins() {
    let rig = Rig::new();
    for number in 1..=3 {
        let node = format!("one-control-plane-{number}");
        rig.nodes.set_program_output(&node, "role", &["here"], 0);
    }
    let on_learner_if_any = Exec {
        allow_empty: true,
        ..exec(&["learner"], &["role"])
    };
    let tasks = vec![
        task("leader", exec_step(&["leader"], &["role"])),
        task("followers", exec_step(&["followers"], &["role"])),
        task("learner", Step::Exec(on_learner_if_any)),
    ];

    let run = run_tasks(&rig, tasks).await;
    run.assert_passed();
    assert_eq!(
        run.output(),
        [
            "one-control-plane-1: here",
            "one-control-plane-2: here",
            "one-control-plane-3: here"
        ]
    );

    let without_learner = failure_of(&rig, exec_step(&["learner"], &["role"])).await;
    assert_eq!(
        without_learner,
        "\"learner\" selects none of the nodes that are there"
    );

    rig.nodes.remove_leader();
    let without_leader = failure_of(&rig, exec_step(&["leader"], &["role"])).await;
    assert_contains(
        &without_leader,
        "needs an answer from etcd: one-control-plane-1: no leader in term 2; one-control-plane-2",
    );
}

#[tokio::test(start_paused = true)]
async fn a_limit_and_a_stop_end_a_command_in_its_node() {
    let rig = Rig::new();
    let endless = task("it", exec_step(&["cp2"], &["endless"]));
    let timeout = Duration::from_secs(20);

    let timed_out = run_tasks(&rig, vec![with_timeout(timeout, endless.clone())]).await;
    assert_eq!(timed_out.outcome("it"), Outcome::TimedOut { timeout });
    assert_eq!(rig.nodes.cancelled_nodes(), ["one-control-plane-2"]);

    let plan = plan_after_join(vec![endless]);
    let stopped = rig.run_and_stop_after(&plan, Duration::from_mins(1)).await;
    assert_eq!(stopped.outcome("it"), Outcome::Stopped);
    stopped.assert_nothing_left();
}

fn copy_into_nodes(nodes: &[&str], from: &Path) -> Step {
    copy(
        Location::Local(from.to_owned()),
        in_nodes(nodes, "/etc/there"),
    )
}

fn copy_out_of_node(node: &str, from: &str, to: &Path) -> Step {
    copy(in_nodes(&[node], from), Location::Local(to.to_owned()))
}

/// Asserts that the worker got one upload besides the three of every run: its own files, discovery and kubeadm's configuration.
#[track_caller]
fn assert_one_copy_to_worker(rig: &Rig) {
    let calls = rig.engine.calls();
    let uploads = calls
        .iter()
        .filter(|call| call.action == "write files" && call.target == "one-worker-1");
    assert_eq!(uploads.count(), 3 + 1);
}

#[tokio::test(start_paused = true)]
async fn files_go_in_and_out() {
    let dir = tempfile::tempdir().expect("a folder");
    let source = dir.path().join("from");
    let target = dir.path().join("to");
    std::fs::write(&source, "text").expect("written");

    // From the host to nodes, and from a node to the host.
    let rig = Rig::new();
    let tasks = vec![
        task("in", copy_into_nodes(&["workers", "cp2"], &source)),
        task("out", copy_out_of_node("cp1", "/kind/version", &target)),
    ];
    run_tasks(&rig, tasks).await.assert_passed();
    assert_eq!(
        std::fs::read_to_string(&target).expect("copied"),
        "v1.36.3\n"
    );
    assert_one_copy_to_worker(&rig);

    // From one node to others.
    let rig = Rig::new();
    let between_nodes = copy(
        in_nodes(&["cp1"], "/kind/version"),
        in_nodes(&["cp2", "workers"], "/etc/"),
    );
    run_tasks(&rig, vec![task("over", between_nodes)])
        .await
        .assert_passed();
    assert_one_copy_to_worker(&rig);

    // A socket in a folder is skipped with a warning; a socket alone is an error.
    let folder = dir.path().join("folder");
    let socket = folder.join("socket");
    std::fs::create_dir(&folder).expect("made");
    let _listener = std::os::unix::net::UnixListener::bind(&socket).expect("bound");
    let run = run_tasks(
        &Rig::new(),
        vec![task("in", copy_into_nodes(&["cp1"], &folder))],
    )
    .await;
    run.assert_passed();
    let warning = "skipped folder/socket: neither a file nor a directory";
    assert!(
        run.count(|event| matches!(event, Event::Warning { text } if text.ends_with(warning))) > 0
    );
    let reason = failure_of(&rig, copy_into_nodes(&["cp1"], &socket)).await;
    assert!(
        reason.ends_with("/socket: neither a file nor a directory"),
        "{reason}"
    );

    // A source that does not exist, on the host and in a node.
    let reason = failure_of(&rig, copy_into_nodes(&["cp1"], &dir.path().join("missing"))).await;
    assert!(reason.starts_with("cannot copy "), "{reason}");
    assert_contains(&reason, "to one-control-plane-1:/etc/there: ");
    assert_contains(&reason, "No such file");
    let reason = failure_of(&rig, copy_out_of_node("cp1", "/no/such", &target)).await;
    assert_contains(&reason, "Could not find the file /no/such");

    // A source in more than one node.
    let reason = failure_of(
        &rig,
        copy_out_of_node("control-planes", "/kind/version", &target),
    )
    .await;
    assert!(
        reason.starts_with("\"control-planes\" selects one-control-plane-1, one-control-plane-2, "),
        "{reason}"
    );
}

#[tokio::test(start_paused = true)]
async fn waits_end_when_all_nodes_match_or_report_what_they_last_saw() {
    let rig = Rig::new();
    let mut tasks = Vec::new();
    for state in [State::Running, State::ApiServer, State::Voter, State::Ready] {
        tasks.push(task(state.as_str(), Step::Wait(wait(state))));
    }
    tasks.push(task("time", wait_for_time(Duration::from_secs(90))));

    let run = run_tasks(&rig, tasks).await;

    run.assert_passed();
    let Event::TaskFinished { duration, .. } = &run.events[run.position_of_task_end("time")] else {
        unreachable!("this is the end of a task")
    };
    assert_eq!(duration.as_secs(), 90, "{duration:?}");

    // If only the second control plane joins, the third never becomes a voter.
    let wait_for_voters = Wait {
        within: Some(DurationSpec(Duration::from_secs(5))),
        ..wait(State::Voter)
    };
    let mut plan = plan_after_join(vec![task("it", Step::Wait(wait_for_voters))]);
    plan.tasks[1].step = join_of("cp2");

    let run = rig.run(&plan).await;

    assert_eq!(
        run.failure_reason(),
        "wait for 3 voters: not within 5.0s; first seen: 2 of 3, one-control-plane-3: connection refused; last seen: 2 of 3, one-control-plane-3: connection refused"
    );
}

#[tokio::test(start_paused = true)]
async fn a_wait_without_a_timeout_ends_with_the_task_and_reports_what_it_last_saw() {
    let mut plan = plan_after_join(vec![task("it", Step::Wait(wait(State::Ready)))]);
    plan.tasks[1].step = join_of("cp2");

    let reason = Rig::new().run(&plan).await.failure_reason();

    assert!(
        reason.starts_with("wait for 4 Ready nodes: not within 5m; "),
        "{reason}"
    );
    assert_contains(&reason, "one-worker-1: not Ready");
}

fn when_kubernetes(requirement: &str) -> When {
    When {
        kubernetes: Some(requirement.parse().expect("a version requirement")),
        etcd: None,
    }
}

#[tokio::test(start_paused = true)]
async fn versions_decide_what_is_run_and_judged() {
    // The rig has v1.36.3. The step and the expectation for older versions would both fail.
    let mut nine_voters = expect_voters(9);
    nine_voters.members.as_mut().expect("set").when = Some(when_kubernetes("<1.30"));
    let tasks = vec![
        Task {
            when: Some(when_kubernetes("<1.36")),
            ..task("old", exec_step(&["cp1"], &["missing"]))
        },
        Task {
            when: Some(when_kubernetes(">=1.36")),
            expect: nine_voters,
            ..task("new", Step::Expect)
        },
    ];

    let run = run_tasks(&Rig::new(), tasks).await;

    assert_eq!(
        run.outcome("old"),
        skipped("kubernetes <1.36 is wanted, this is v1.36.3")
    );
    assert_eq!(run.outcome("new"), Outcome::Passed);
    assert_contains(
        &run.messages(),
        "members is not judged: kubernetes <1.30 is wanted, this is v1.36.3",
    );
}

#[tokio::test(start_paused = true)]
async fn logs_go_where_they_are_wanted() {
    let dir = tempfile::tempdir().expect("a folder");
    let export = Step::Export(Export {
        to: Some(dir.path().to_owned()),
    });

    let run = run_tasks(&Rig::new(), vec![task("it", export)]).await;

    assert_eq!(run.outcome("it"), Outcome::Passed);
    assert_contains(
        &run.messages(),
        &format!("logs of the nodes are in {}", dir.path().display()),
    );
    assert!(dir.path().join("one-worker-1/kubelet.log").exists());
}

#[tokio::test(start_paused = true)]
async fn what_is_restarted_runs_again_and_is_watched_again() {
    for (how, exit_code) in [(Ending::Stop, 0), (Ending::Kill, 137)] {
        let mut tasks = Vec::new();
        for part in [
            Part::Node,
            Part::Kubelet,
            Part::Etcd,
            Part::KubeApiserver,
            Part::KubeControllerManager,
            Part::KubeScheduler,
        ] {
            let step = Step::Restart(restart(&["cp2", "cp3"], part, how));
            tasks.push(task(part.as_str(), step));
        }
        tasks.push(task("running", Step::Wait(wait(State::Running))));

        let run = run_tasks(&Rig::new(), tasks).await;

        run.assert_passed();
        for subject in [
            &format!("container one-control-plane-3 has exited with code {exit_code}, and"),
            "kubelet of one-control-plane-3",
            "etcd of one-control-plane-2",
            "kube-apiserver of one-control-plane-2",
        ] {
            assert_contains(&run.messages(), &format!("{subject} has started again "));
        }

        // The node's agent is lost only while the node restarts, and samples come again afterwards.
        let last_loss = run.last_position(|event| matches!(event, Event::NodeChanged { node, change: NodeChange::AgentLost { .. } } if node == "one-control-plane-3"));
        let last_sample = run.last_position(|event| matches!(event, Event::EtcdSampled { node, .. } if node == "one-control-plane-3"));
        assert!(last_loss < last_sample);
        assert!(last_loss < run.position_of_task_end("node"));
        assert!(
            !run.messages().contains("is not watched"),
            "an intended loss needs no warning"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn what_does_not_come_back_is_named() {
    // A component that stays down.
    let rig = Rig::new();
    rig.nodes
        .keep_down_after_restart("one-control-plane-2", "etcd");
    let restart_etcd = Step::Restart(restart(&["cp2"], Part::Etcd, Ending::Kill));
    let tasks = vec![with_timeout(
        Duration::from_mins(10),
        task("it", restart_etcd),
    )];

    let reason = run_tasks(&rig, tasks).await.failure_reason();

    assert!(
        reason.starts_with("etcd of one-control-plane-2: not within 6m"),
        "{reason}"
    );
    assert!(reason.ends_with("last seen: it is down"), "{reason}");

    // A container that the engine does not start a second time.
    let rig = Rig::new();
    let restart_nodes = Step::Restart(restart(&["all"], Part::Node, Ending::Kill));
    let plan = plan_after_join(vec![
        task("time", wait_for_time(Duration::from_mins(2))),
        task("it", restart_nodes),
    ]);

    let run = rig
        .run_and_act_after(&plan, Duration::from_mins(1), || {
            let starts = every_call("start container", "one-control-plane-3");
            rig.engine
                .fail_calls(starts, FailureMode::Refuse(EngineErrorKind::PortTaken));
        })
        .await;

    let reason = run.failure_reason();
    assert_contains(
        &reason,
        "restart failed on 1 of 4 nodes\n  cannot start container one-control-plane-3",
    );
    assert!(reason.ends_with("\n  not tried: one-worker-1"), "{reason}");
    run.assert_nothing_left();
}

#[tokio::test(start_paused = true)]
async fn every_call_of_these_steps_fails_once_and_leaves_nothing() {
    let dir = tempfile::tempdir().expect("a folder");
    let copy_in = copy(
        Location::Local("Cargo.toml".into()),
        in_nodes(&["cp2"], "/etc/x"),
    );
    let tasks = vec![
        task("in", copy_in),
        task(
            "out",
            copy_out_of_node("cp1", "/kind/version", &dir.path().join("x")),
        ),
        task(
            "restart",
            Step::Restart(restart(&["cp2"], Part::Node, Ending::Stop)),
        ),
        task("wait", Step::Wait(wait(State::Running))),
    ];
    let plan = plan_after_join_of_size(2, 0, tasks);

    // An undisturbed run shows which calls belong to these steps.
    let undisturbed = Rig::new();
    undisturbed.run(&plan).await;
    let calls = undisturbed.engine.calls();
    let first_index = calls
        .iter()
        .rposition(|call| call.action == "write files" && call.target == "one-control-plane-2")
        .expect("the copy");
    let last_index = calls
        .iter()
        .rposition(|call| call.action == "inspect container")
        .expect("the wait");
    assert!(
        last_index - first_index >= 6,
        "{:?}",
        &calls[first_index..=last_index]
    );

    for (index, call) in calls
        .iter()
        .enumerate()
        .take(last_index + 1)
        .skip(first_index)
    {
        for mode in [REFUSE, FailureMode::Hang] {
            let rig = Rig::new();
            rig.engine.fail_calls(FailingCalls::Nth(index + 1), mode);

            let run = rig.run(&plan).await;

            let case = format!("{call:?} {mode:?}: {:?}", run.outcomes());
            assert!(run.leftovers.is_empty(), "{case}");
            assert!(!run.result.has_leftovers, "{case}");
            // A wait repeats a call that has failed, so only calls up to the restart fail the run.
            let has_reached_wait = run.outcome("restart").passed();
            assert_eq!(
                run.result.first_failure.is_none(),
                has_reached_wait,
                "{case}"
            );
        }
    }

    // A stop at the number of the first of these calls leaves nothing either.
    let rig = Rig::new();
    let stop = Stop::new();
    rig.nodes
        .set_behavior("one-control-plane-2", Behavior::Hangs);
    rig.engine
        .cancel_at_call(first_index + 1, stop.soft.clone());
    rig.run_with_stop(&plan, &stop).await.assert_nothing_left();
}
