//! Clusters that commands create. While a command waits, the tests create and delete the containers as kind would.

use std::io::Read;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use joinder_checks::plan::Plan;
use joinder_containers::engine::api::Subnet;
use joinder_containers::engine::fake::FailingCalls;
use joinder_containers::engine::{
    ContainerEngine, ContainerSpec, NetworkAttachment, NetworkSpec, label,
};
use joinder_model::event::{Event, IntentSource, Operation, Outcome, Verdict, WatchNotice};
use tokio::time::sleep;

use crate::assertions::assert_contains;
use crate::support::{FinishedRun, REFUSE, Rig, plan};

const SUBNET: Subnet = Subnet([172, 18, 0]);

fn plan_that_watches(is_enforced: bool) -> Plan {
    let mut plan =
        plan("{version: 2, cluster: {name: mine}, tasks: [{name: job, wait: {time: 1m}}]}");
    plan.watch.as_mut().expect("a watch").is_enforced = is_enforced;
    plan
}

async fn rig_with_kinds_network() -> Rig {
    let rig = Rig::new();
    let network = NetworkSpec {
        name: "kind".into(),
        subnet: SUBNET,
        has_ipv6: false,
        is_internal: false,
        labels: label::Labels::new(),
    };
    rig.engine.create_network(&network).await.expect("created");
    rig
}

async fn create_node(rig: &Rig, cluster: &str, number: u8) {
    create_container(rig, cluster, "control-plane", number).await;
    let node = format!("{cluster}-control-plane{number}");
    rig.nodes.found_cluster(&node, SUBNET.address(number + 10));
}

/// A process with the command line by which kind starts a node. It waits until its input is closed.
fn start_engine_client(cluster: &str, job: Option<&str>) -> Child {
    let labels =
        format!("--label io.x-k8s.kind.cluster={cluster} --label io.x-k8s.kind.role=control-plane");
    let mut client = Command::new("sh")
        .args(["-c", "echo; read line", "docker", "run"])
        .args(labels.split(' '))
        .env_remove("JOINDER_JOB")
        .envs(job.map(|mark| ("JOINDER_JOB", mark)))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("started");

    // Its command line can only be read once it runs, and the tests' clock does not wait for that.
    let output = client.stdout.as_mut().expect("a pipe");
    output.read_exact(&mut [0]).expect("a line");
    client
}

/// Creates a cluster as a process of the watched job would, or one of another `job`.
async fn create_cluster_by_process(rig: &Rig, cluster: &str, number: u8, job: Option<&str>) {
    let mut client = start_engine_client(cluster, job);
    sleep(Duration::from_secs(1)).await;
    create_node(rig, cluster, number).await;
    client.wait().expect("ended");
    sleep(Duration::from_secs(5)).await;
}

async fn remove_node(rig: &Rig, node: &str) {
    rig.engine.remove_container(node).await.expect("removed");
    sleep(Duration::from_secs(5)).await;
}

#[tokio::test(start_paused = true)]
async fn a_condition_has_the_version_of_a_cluster_that_was_sampled() {
    let rig = rig_with_kinds_network().await;
    let workflow = plan(
        "{version: 2, cluster: {name: mine}, tasks: [{name: job, wait: {time: 1m}},
          {name: met, when: {kubernetes: '>=1.30'}, wait: {time: 1s}}, {name: unmet, when: {kubernetes: '<1.30'}, wait: {time: 1s}}]}",
    );

    let run = run_while(&rig, &workflow, create_node(&rig, "mine", 1)).await;

    assert_eq!(run.outcome("met"), Outcome::Passed);
    assert!(matches!(run.outcome("unmet"), Outcome::Skipped { .. }));
    run.assert_passed();
}

fn plan_without_name() -> Plan {
    without_name(plan_that_watches(false))
}

fn without_name(mut plan: Plan) -> Plan {
    plan.watch.as_mut().expect("a watch").cluster = None;
    plan
}

fn assert_untouched(rig: &Rig, node: &str) {
    let own_calls = ["create container", "start container"];
    let mut calls = rig.engine.calls();
    calls.retain(|call| call.target == node && !own_calls.contains(&call.action));
    assert!(calls.is_empty(), "{calls:?}");
}

async fn create_container(rig: &Rig, cluster: &str, role: &str, number: u8) {
    let spec = ContainerSpec {
        name: format!("{cluster}-{role}{number}"),
        image: "node".into(),
        labels: label::from_pairs([
            ("io.x-k8s.kind.cluster", cluster),
            ("io.x-k8s.kind.role", role),
        ]),
        network: Some(NetworkAttachment {
            network: "kind".into(),
            address: SUBNET.address(number + 10),
            ipv6_address: None,
        }),
        ..ContainerSpec::default()
    };
    rig.engine.create_container(&spec).await.expect("created");
    rig.engine
        .start_container(&spec.name)
        .await
        .expect("started");
}

async fn run_while(rig: &Rig, plan: &Plan, job: impl Future<Output = ()>) -> FinishedRun {
    let delayed_job = async {
        sleep(Duration::from_secs(5)).await;
        job.await;
    };
    tokio::join!(rig.run(plan), delayed_job).0
}

fn refuse_exec(rig: &Rig, node: &str) {
    let calls = FailingCalls::Next {
        action: "exec",
        target: node.into(),
        times: usize::MAX,
    };
    rig.engine.fail_calls(calls, REFUSE);
}

fn watched_nodes(run: &FinishedRun) -> Vec<&str> {
    let nodes = run.events.iter().filter_map(|event| match event {
        Event::NodeUp { node, .. } => Some(node.as_str()),
        _ => None,
    });
    nodes.collect()
}

#[tokio::test(start_paused = true)]
async fn a_named_cluster_that_exists_is_sampled_before_the_first_task_and_none_is_removed() {
    let rig = rig_with_kinds_network().await;
    create_node(&rig, "mine", 1).await;
    create_node(&rig, "other", 2).await;

    let run = run_while(
        &rig,
        &plan_that_watches(false),
        create_node(&rig, "mine-too", 3),
    )
    .await;

    run.assert_passed();
    assert_eq!(watched_nodes(&run), ["mine-control-plane1"]);
    let first =
        |is_wanted: fn(&Event) -> bool| run.events.iter().position(is_wanted).expect("an event");
    assert!(
        first(|it| matches!(it, Event::EtcdSampled { .. }))
            < first(|it| matches!(it, Event::TaskStarted { .. }))
    );
    assert_untouched(&rig, "other-control-plane2");
    assert_untouched(&rig, "mine-too-control-plane3");
    assert_eq!(
        rig.engine.list_containers(&[]).await.expect("listed").len(),
        3
    );
}

#[tokio::test(start_paused = true)]
async fn of_a_cluster_that_the_job_replaces_only_the_new_one_is_judged() {
    let plan = plan("{version: 2, cluster: {name: mine}, tasks: [{name: job, wait: {time: 2m}}]}");

    for (is_replaced, has_alarm_again, exit_code) in
        [(false, false, 100), (true, false, 0), (true, true, 100)]
    {
        let rig = rig_with_kinds_network().await;
        create_node(&rig, "mine", 1).await;
        rig.nodes.raise_alarm("mine-control-plane1");

        let run = run_while(&rig, &plan, async {
            sleep(Duration::from_secs(30)).await;
            if is_replaced {
                remove_node(&rig, "mine-control-plane1").await;
                create_node(&rig, "mine", 2).await;
            }
            if has_alarm_again {
                rig.nodes.raise_alarm("mine-control-plane2");
            }
        })
        .await;

        assert_eq!(run.exit_code(), exit_code);
    }
}

#[tokio::test(start_paused = true)]
async fn a_workflow_that_may_have_missed_its_cluster_is_inconclusive() {
    for (more_keys, has_new_cluster, exit_code) in [
        ("", false, 0),
        ("", true, 102),
        (
            ", breaks: {nodes: control-planes, harm: [outage]}",
            false,
            102,
        ),
    ] {
        let rig = rig_with_kinds_network().await;
        create_node(&rig, "older", 1).await;
        let plan = plan(&format!(
            "{{version: 2, cluster: {{name: a}}, tasks: [{{name: job, wait: {{time: 1m}}{more_keys}}}]}}"
        ));

        let run = run_while(&rig, &without_name(plan), async {
            if has_new_cluster {
                create_node(&rig, "by-a-daemon", 2).await;
            }
        })
        .await;

        assert_eq!(run.exit_code(), exit_code, "{more_keys}");
        let reason = &run.judgement("I1 one-cluster").actual;
        assert_contains(
            reason,
            if has_new_cluster {
                "--name by-a-daemon"
            } else {
                "--name older"
            },
        );
        assert_untouched(&rig, "older-control-plane1");
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_clusters_that_the_job_starts_are_watched_one_after_the_other() {
    let rig = rig_with_kinds_network().await;

    let run = run_while(&rig, &plan_without_name(), async {
        create_cluster_by_process(&rig, "foreign", 1, Some("another")).await;
        create_cluster_by_process(&rig, "e2e-1.36", 2, None).await;
        create_cluster_by_process(&rig, "overlap", 3, None).await;
        remove_node(&rig, "e2e-1.36-control-plane2").await;
        create_cluster_by_process(&rig, "next", 4, None).await;
    })
    .await;

    run.assert_passed();
    assert_eq!(
        watched_nodes(&run),
        ["e2e-1.36-control-plane2", "next-control-plane4"]
    );
    assert_untouched(&rig, "foreign-control-plane1");
    assert_untouched(&rig, "overlap-control-plane3");
    let names_overlap = |event: &Event| matches!(event, Event::Watched { notice: WatchNotice::Overlapping { cluster } } if cluster == "overlap");
    assert_eq!(run.count(names_overlap), 1);
}

#[tokio::test(start_paused = true)]
async fn another_job_may_use_the_name_of_a_deleted_cluster() {
    let rig = rig_with_kinds_network().await;

    let run = run_while(&rig, &plan_without_name(), async {
        create_cluster_by_process(&rig, "reused", 1, None).await;
        remove_node(&rig, "reused-control-plane1").await;
        create_cluster_by_process(&rig, "reused", 2, Some("another")).await;
    })
    .await;

    assert_eq!(watched_nodes(&run), ["reused-control-plane1"]);
    assert_untouched(&rig, "reused-control-plane2");
}

#[tokio::test(start_paused = true)]
async fn a_later_claim_of_its_name_does_not_take_another_jobs_cluster() {
    let rig = rig_with_kinds_network().await;

    let run = run_while(&rig, &plan_without_name(), async {
        create_cluster_by_process(&rig, "shared", 1, Some("another")).await;
        let mut client_of_other_engine = start_engine_client("shared", None);
        sleep(Duration::from_secs(5)).await;
        client_of_other_engine.wait().expect("ended");
    })
    .await;

    assert_eq!(watched_nodes(&run), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_job_may_try_again_after_a_cluster_without_etcd() {
    let rig = rig_with_kinds_network().await;

    let run = run_while(&rig, &plan_that_watches(false), async {
        create_container(&rig, "mine", "control-plane", 1).await;
        sleep(Duration::from_secs(5)).await;
        remove_node(&rig, "mine-control-plane1").await;
        create_node(&rig, "mine", 2).await;
    })
    .await;

    assert_eq!(run.exit_code(), 0);
    assert_contains(
        &run.judgement("I1 one-cluster").actual,
        "in an earlier cluster",
    );
}

#[tokio::test(start_paused = true)]
async fn expectations_are_not_judged_by_the_cluster_that_another_one_overlaps() {
    let rig = rig_with_kinds_network().await;
    let plan = plan(
        "{version: 2, cluster: {name: a}, tasks: [{name: job, wait: {time: 1m}, expect: {members: {voters: 1}}}]}",
    );

    let run = run_while(&rig, &without_name(plan), async {
        create_cluster_by_process(&rig, "management", 1, None).await;
        create_cluster_by_process(&rig, "workload", 2, None).await;
    })
    .await;

    assert_eq!(run.judgement("members").verdict, Verdict::Inconclusive);
}

#[tokio::test(start_paused = true)]
async fn only_a_named_cluster_must_appear() {
    for (plan, exit_code) in [(plan_that_watches(false), 102), (plan_without_name(), 0)] {
        assert_eq!(Rig::new().run(&plan).await.exit_code(), exit_code);
    }
}

#[tokio::test(start_paused = true)]
async fn expectations_are_judged_for_a_cluster_that_the_task_has_deleted() {
    for (voters, verdict) in [(1, Verdict::Pass), (3, Verdict::Fail)] {
        let rig = rig_with_kinds_network().await;
        let plan = plan(&format!(
            "{{version: 2, cluster: {{name: mine}}, tasks: [{{name: job, wait: {{time: 1m}}, expect: {{members: {{voters: {voters}}}}}}}]}}"
        ));

        let run = run_while(&rig, &plan, async {
            create_node(&rig, "mine", 1).await;
            sleep(Duration::from_secs(20)).await;
            remove_node(&rig, "mine-control-plane1").await;
        })
        .await;

        assert_eq!(run.judgement("members").verdict, verdict);
    }
}

#[tokio::test(start_paused = true)]
async fn an_external_etcd_is_watched_even_if_it_comes_first_and_a_load_balancer_is_not() {
    let rig = rig_with_kinds_network().await;

    let run = run_while(&rig, &plan_that_watches(false), async {
        create_container(&rig, "mine", "external-etcd", 1).await;
        create_container(&rig, "mine", "external-load-balancer", 2).await;
        sleep(Duration::from_secs(5)).await;
        create_node(&rig, "mine", 3).await;
    })
    .await;

    run.assert_passed();
    assert_eq!(
        watched_nodes(&run),
        ["mine-control-plane3", "mine-external-etcd1"]
    );
}

#[tokio::test(start_paused = true)]
async fn nodes_may_restart_and_a_deleted_cluster_may_come_again() {
    let rig = rig_with_kinds_network().await;
    let node = "mine-control-plane1";
    let pause = || sleep(Duration::from_secs(5));

    let run = run_while(&rig, &plan_that_watches(false), async {
        create_node(&rig, "mine", 1).await;
        pause().await;
        rig.engine
            .stop_container(node, Duration::ZERO)
            .await
            .expect("stopped");
        pause().await;
        rig.engine.start_container(node).await.expect("started");
        pause().await;
        rig.engine.remove_container(node).await.expect("removed");
        create_node(&rig, "mine", 1).await;
    })
    .await;

    run.assert_passed();
    assert_eq!(watched_nodes(&run), [node, node]);
    let is_attachment = |event: &Event| {
        matches!(
            event,
            Event::Watched {
                notice: WatchNotice::Attached { .. }
            }
        )
    };
    let is_deletion = |event: &Event| {
        matches!(
            event,
            Event::OperationFinished {
                operation: Operation::Delete,
                ..
            }
        )
    };
    assert_eq!((run.count(is_attachment), run.count(is_deletion)), (2, 1));
    let is_warning = |event: &Event| matches!(event, Event::Warning { .. });
    assert_eq!(run.count(is_warning), 1, "{}", run.messages());
    assert_contains(&run.messages(), "has stopped, and etcd has lost its quorum");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_cannot_be_reached_after_a_restart_is_reported_once() {
    let rig = rig_with_kinds_network().await;
    let node = "mine-control-plane1";

    let run = run_while(&rig, &plan_that_watches(false), async {
        create_node(&rig, "mine", 1).await;
        sleep(Duration::from_secs(5)).await;
        refuse_exec(&rig, node);
        rig.engine
            .stop_container(node, Duration::ZERO)
            .await
            .expect("stopped");
        rig.engine.start_container(node).await.expect("started");
    })
    .await;

    run.assert_passed();
    assert_eq!(run.messages().matches("cannot watch").count(), 1);
    assert_contains(&run.messages(), "its files stay there");
}

#[tokio::test(start_paused = true)]
async fn a_failure_to_attach_only_matters_if_invariants_are_enforced() {
    for (is_enforced, exit_code, verdict) in [
        (false, 0, Verdict::NotApplicable),
        (true, 102, Verdict::Inconclusive),
    ] {
        let rig = rig_with_kinds_network().await;
        refuse_exec(&rig, "mine-control-plane1");

        let run = run_while(&rig, &plan_that_watches(is_enforced), async {
            create_node(&rig, "mine", 1).await;
            create_node(&rig, "mine", 2).await;
        })
        .await;

        assert_eq!(run.exit_code(), exit_code);
        assert_eq!(run.judgement("I1 one-cluster").verdict, verdict);
        assert_contains(&run.messages(), "cannot watch mine-control-plane1");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_the_engine_stops_is_an_intended_outage_and_the_user_is_told() {
    let rig = rig_with_kinds_network().await;

    let run = run_while(&rig, &plan_that_watches(false), async {
        create_node(&rig, "mine", 1).await;
        sleep(Duration::from_secs(10)).await;
        let killed = rig
            .engine
            .signal_container("mine-control-plane1", "SIGKILL")
            .await;
        killed.expect("killed");
    })
    .await;

    run.assert_passed();
    assert_contains(&run.messages(), "the node mine-control-plane1 has stopped");
    let is_outage = |event: &Event| {
        matches!(
            event,
            Event::IntentBegan {
                source: IntentSource::Engine,
                ..
            }
        )
    };
    assert_eq!(run.count(is_outage), 1);
}
