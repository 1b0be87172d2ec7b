//! Names, subnets and ports that somebody else has.

use joinder_checks::judge::CaseResult;
use joinder_containers::engine::api::Subnet;
use joinder_containers::engine::label::Labels;
use joinder_containers::engine::{ContainerEngine, EngineErrorKind, NetworkSpec};
use joinder_model::event::Event;

use crate::assertions::assert_contains;
use crate::support::engine::{FailingCalls, FailureMode};
use crate::support::{FinishedRun, Rig, plan, standard_plan};

/// What the run's clean-up has removed from the engine. Files are left out: their paths do not hold the cluster's name.
fn removed_objects(run: &FinishedRun) -> Vec<String> {
    for event in &run.events {
        if let Event::Cleaned { removed, .. } = event {
            let mut objects = removed.clone();
            objects.retain(|object| !object.starts_with("file "));
            return objects;
        }
    }
    panic!("there was no clean-up")
}

#[tokio::test(start_paused = true)]
async fn two_runs_side_by_side_do_not_touch_each_other() {
    let rig = Rig::new();
    let first_plan = standard_plan("one", "parallel");
    let second_plan = standard_plan("two", "serial");

    let (first_run, second_run) = tokio::join!(
        rig.run_as("r1", &first_plan),
        rig.run_as("r2", &second_plan)
    );

    for (run, own_name) in [(first_run, " one"), (second_run, " two")] {
        run.assert_passed();
        for object in removed_objects(&run) {
            assert_contains(&object, own_name);
        }
    }
    assert_eq!(rig.engine.objects_with_labels(&[]), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_name_of_a_cluster_that_is_there_is_refused_and_the_cluster_stays() {
    let rig = Rig::new();

    let kept = rig.run_and_retain(&standard_plan("one", "serial")).await;
    let run = rig.run_as("r2", &standard_plan("one", "parallel")).await;
    assert_contains(
        run.assert_aborted(),
        "cluster \"one\" already exists, run r1 of a joinder that still runs",
    );
    run.assert_nothing_left();
    assert_eq!(
        rig.engine
            .objects_with_labels(&["io.joinder.run=r1".into()]),
        kept.leftovers
    );
}

#[tokio::test(start_paused = true)]
async fn of_two_runs_that_start_with_one_name_one_is_refused_before_it_creates_a_network() {
    let rig = Rig::new();
    let plan = standard_plan("one", "serial");

    let runs = tokio::join!(rig.run_as("r1", &plan), rig.run_as("r2", &plan));

    let mut runs = <[FinishedRun; 2]>::from(runs);
    runs.sort_by_key(|run| run.abort_reason.is_some());
    runs[0].assert_passed();
    assert_contains(runs[1].assert_aborted(), "choose another --name");
    let calls = rig.engine.calls();
    let creations = calls.iter().filter(|call| call.action == "create network");
    assert_eq!(creations.count(), 1);
    assert_eq!(rig.engine.objects_with_labels(&[]), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_foreign_network_of_the_clusters_name_is_refused_and_stays() {
    let rig = Rig::new();
    let foreign = NetworkSpec {
        has_ipv6: false,
        is_internal: false,
        name: "one".into(),
        subnet: Subnet([10, 1, 1]),
        labels: Labels::new(),
    };
    rig.engine.create_network(&foreign).await.expect("made");

    let run = rig.run(&standard_plan("one", "parallel")).await;

    assert_contains(run.assert_aborted(), "network");
    assert_contains(run.assert_aborted(), "choose another --name");
    assert_eq!(rig.engine.objects_with_labels(&[]), ["network one"]);
}

#[tokio::test(start_paused = true)]
async fn the_next_free_subnet_is_taken_and_one_of_the_users_own_is_not_replaced() {
    let rig = Rig::new();
    let foreign = NetworkSpec {
        has_ipv6: false,
        is_internal: false,
        name: "other".into(),
        subnet: Subnet([10, 213, 0]),
        labels: Labels::new(),
    };
    rig.engine.create_network(&foreign).await.expect("made");
    let run = rig.run(&standard_plan("one", "parallel")).await;
    run.assert_passed();
    let first_address = run.events.iter().find_map(|event| match event {
        Event::NodeUp {
            address: std::net::IpAddr::V4(address),
            ..
        } => Some(address),
        _ => None,
    });
    assert_eq!(first_address.expect("a node").octets()[2], 1);

    let with_fixed_subnet = plan(
        "{version: 2, cluster: {name: one, subnet: 10.213.0.0/24}, tasks: [{name: init, init: {}}]}",
    );
    let run = rig.run_as("r2", &with_fixed_subnet).await;
    assert_contains(
        run.assert_aborted(),
        "wanted 10.213.0.0/24; in use: other 10.213.0.0/24",
    );
    assert_eq!(rig.engine.objects_with_labels(&[]), ["network other"]);
}

#[tokio::test(start_paused = true)]
async fn a_port_that_was_taken_meanwhile_is_replaced() {
    for target in ["one-control-plane-2", "one-lb"] {
        let rig = Rig::new();
        let failing_starts = |times| FailingCalls::Next {
            action: "start container",
            target: target.into(),
            times,
        };
        rig.engine.fail_calls(
            failing_starts(2),
            FailureMode::Refuse(EngineErrorKind::PortTaken),
        );

        let run = rig.run(&standard_plan("one", "parallel")).await;
        assert_eq!(
            run.result,
            CaseResult::default(),
            "{target}: {}",
            run.failure_reason()
        );

        let rig = Rig::new();
        rig.engine.fail_calls(
            failing_starts(usize::MAX),
            FailureMode::Refuse(EngineErrorKind::PortTaken),
        );
        let run = rig.run(&standard_plan("one", "parallel")).await;
        assert_contains(
            run.assert_aborted(),
            &format!("cannot start container {target}"),
        );
        run.assert_nothing_left();
    }
}
