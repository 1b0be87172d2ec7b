//! Faults over the fake engine: what triggers them, what proves them, and that nothing of them is left.

use std::time::Duration;

use crate::support::engine::{FailingCalls as Which, FailureMode};
use joinder::engine::EngineErrorKind;
use joinder::engine::label::Labels;
use joinder::event::{Event, FaultStatus, Outcome, Verdict};
use joinder::sys::stop::Stop;

use crate::support::{FinishedRun, Rig, Script, plan};

/// Init and a join of the second of two nodes with this fault and these expectations, then a look and the end.
async fn run_on(rig: &Rig, fault: &str, expect: &str, stop: &Stop) -> FinishedRun {
    let plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 2}}, tasks: [
           {{name: init, init: {{}}}},
           {{name: join, join: {{nodes: cp2}}, faults: [{fault}], expect: {expect}}},
           {{name: look, expect: {{members: {{learners: {{min: 0}}}}}}}},
           {{name: delete, force: true, delete: {{}}}}]}}"
    ));
    rig.run(&plan, "r1", stop).await
}

const JOINS: &str = "{joins: ok, members: {voters: 2, learners: 0}}";

/// The moments of the fault `name`.
fn moments(ran: &FinishedRun, name: &str) -> Vec<&'static str> {
    let word = |moment: &FaultStatus| match moment {
        FaultStatus::Armed => "armed",
        FaultStatus::Triggered { .. } => "done",
        FaultStatus::Confirmed { .. } => "injected",
        FaultStatus::Healed => "healed",
        FaultStatus::NeverTriggered => "never",
        FaultStatus::Failed { .. } => "failed",
        FaultStatus::NotApplicable { .. } => "not applicable",
    };
    let of = |event: &Event| {
        let Event::FaultChanged {
            id, status: moment, ..
        } = event
        else {
            return None;
        };
        (id == name).then(|| word(moment))
    };
    ran.events.iter().filter_map(of).collect()
}

/// Whose members cannot serve by the one fault, and whether that lasts until it is undone.
fn down(ran: &FinishedRun) -> (Vec<&str>, bool) {
    for event in &ran.events {
        if let Event::FaultChanged {
            status:
                FaultStatus::Triggered {
                    down_nodes: down,
                    lasts_until_healed: lasts,
                    ..
                },
            ..
        } = event
        {
            return (down.iter().map(String::as_str).collect(), *lasts);
        }
    }
    panic!("it was done: {}", ran.messages())
}

/// The verdict on a name, and what was seen.
fn verdict(ran: &FinishedRun, name: &str) -> (Verdict, String) {
    let of = |event: &Event| {
        let Event::Judged { judgement, .. } = event else {
            return None;
        };
        (judgement.name == name).then(|| (judgement.verdict, judgement.actual.clone()))
    };
    ran.events
        .iter()
        .find_map(of)
        .unwrap_or_else(|| panic!("{name} was not judged: {}", ran.messages()))
}

fn clean(rig: &Rig, ran: &FinishedRun) {
    assert_eq!(
        (rig.nodes.left(), ran.left.len(), ran.result.has_leftovers),
        (Vec::new(), 0, false)
    );
}

#[tokio::test(start_paused = true)]
async fn a_lost_answer_is_shown_and_the_join_goes_on() {
    let rig = Rig::new();
    let fault = "{id: lost, on: {call: MemberPromote, node: cp2}, do: {dropAnswer: {times: 2}}}";
    let ran = run_on(&rig, fault, JOINS, &Stop::new()).await;
    assert_eq!(
        moments(&ran, "lost"),
        ["armed", "done", "injected", "injected", "healed"]
    );
    assert_eq!(
        verdict(&ran, "fault lost"),
        (
            Verdict::Pass,
            "MemberPromote dropped; MemberPromote dropped".into()
        )
    );
    assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn a_fault_that_is_never_triggered_fails_its_step() {
    let rig = Rig::new();
    for on in [
        "{call: MemberAdd, nth: 9}",
        "{call: MemberPromote, nth: 2}",
        "{event: member-removed}",
        "{phase: no-such}",
        "{after: 9m}",
    ] {
        let action = if on.contains("call") {
            "{delay: {by: 1s}}"
        } else {
            "{kill: {what: etcd, nodes: cp2}}"
        };
        let ran = run_on(
            &rig,
            &format!("{{id: idle, on: {on}, do: {action}}}"),
            JOINS,
            &Stop::new(),
        )
        .await;
        assert_eq!(moments(&ran, "idle"), ["armed", "never"], "{on}");
        let (judged, saw) = verdict(&ran, "fault idle");
        assert!(
            judged == Verdict::Fail && saw.starts_with("never triggered"),
            "{judged:?} {saw}"
        );
        assert!(
            !on.contains("phase") || saw.contains(": there was no phase no-such, but preflight, "),
            "{saw}"
        );
        assert_eq!(ran.result.first_failure.as_deref(), Some("join"), "{on}");
        clean(&rig, &ran);
    }
}

const KILLED: &str =
    "{id: killed, on: {call: MemberAdd, at: answer}, do: {kill: {what: kubeadm, nodes: cp2}}}";

#[tokio::test(start_paused = true)]
async fn kubeadm_is_killed_while_its_call_stands_still_and_what_it_leaves_is_named() {
    let rig = Rig::new();
    let ran = run_on(
        &rig,
        KILLED,
        "{joins: {cp2: {fails: it was killed, residue: unnamed-learner}}}",
        &Stop::new(),
    )
    .await;
    assert_eq!(
        moments(&ran, "killed"),
        ["armed", "done", "injected", "healed"]
    );
    assert_eq!(
        verdict(&ran, "joins").0,
        Verdict::Pass,
        "{:?}",
        verdict(&ran, "joins")
    );
    assert_eq!(down(&ran), (vec![], false), "only kubeadm");
    assert_eq!(
        ran.result.first_failure,
        None,
        "it failed as it should: {}",
        ran.messages()
    );
    assert!(
        ran.outcome("look").passed(),
        "the task behind it has its turn"
    );
    assert!(
        ran.messages().contains("left an unnamed learner"),
        "{}",
        ran.messages()
    );
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn another_residue_than_the_wanted_one_counts() {
    for residue in ["none", "named-learner", "voter"] {
        let rig = Rig::new();
        let ran = run_on(
            &rig,
            KILLED,
            &format!("{{joins: {{cp2: {{fails: it was killed, residue: {residue}}}}}}}"),
            &Stop::new(),
        )
        .await;
        assert_eq!(
            ran.result.first_failure.as_deref(),
            Some("join"),
            "{residue}"
        );
        assert!(
            verdict(&ran, "joins").1.contains("unnamed-learner"),
            "{:?}",
            verdict(&ran, "joins")
        );
        clean(&rig, &ran);
    }
}

#[tokio::test(start_paused = true)]
async fn a_join_whose_proxy_dies_fails_with_just_that_reason() {
    let rig = Rig::new();
    rig.nodes.proxy_dies("one-control-plane-2", "MemberAdd");
    let fault = "{id: lost, on: {call: MemberPromote}, do: {dropAnswer: {times: 1}}}";
    let ran = run_on(&rig, fault, JOINS, &Stop::new()).await;
    assert_eq!(
        ran.outcome("join"),
        Outcome::Failed {
            reason: "the proxy of etcd's calls: it was killed".into()
        }
    );
    assert_eq!(ran.result.first_failure.as_deref(), Some("join"));
    assert!(
        rig.nodes
            .left()
            .iter()
            .all(|left| !left.starts_with("proxy")),
        "{:?}",
        rig.nodes.left()
    );
    assert_eq!(ran.left, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_stop_in_the_middle_of_a_fault_undoes_it() {
    for fault in [
        "{id: x, on: {call: MemberPromote}, do: {hold: {at: request}}}",
        "{id: x, on: {phase: etcd}, do: {pause: {what: kubelet, nodes: cp2}}}",
        "{id: x, on: {phase: etcd}, do: {pause: {what: node, nodes: first}}}",
        "{id: x, on: {phase: etcd}, do: {partition: {from: cp2, to: first}}}",
        "{id: x, on: {phase: etcd}, do: {partition: {from: cp2, to: first}}, until: run-end}",
    ] {
        let rig = Rig::new();
        if fault.contains("phase") {
            rig.nodes.script("one-control-plane-2", Script::Hangs);
        }
        let stop = Stop::new();
        let soft = stop.soft.clone();
        let ran = async {
            // kubeadm stands still by then, and would for ever
            tokio::time::sleep(Duration::from_mins(1)).await;
            soft.cancel();
        };
        let (ran, ()) = tokio::join!(run_on(&rig, fault, JOINS, &stop), ran);
        assert_eq!(
            ran.outcome("join"),
            Outcome::Stopped,
            "{fault}: {:?}",
            ran.outcomes()
        );
        let moments = moments(&ran, "x");
        assert!(
            moments.contains(&"done") && moments.contains(&"healed"),
            "{fault}: {moments:?}"
        );
        clean(&rig, &ran);
    }
}

#[tokio::test(start_paused = true)]
async fn a_process_that_is_between_its_end_and_its_start_is_waited_for_and_one_that_never_comes_fails()
 {
    let fault = "{id: x, on: {event: learner-announced}, do: {pause: {what: kubelet, nodes: cp2}}, until: 1s}";
    for (absent_samples, comes) in [(20, true), (1000, false)] {
        let rig = Rig::new();
        rig.nodes
            .just_ended("one-control-plane-2", "kubelet", absent_samples);
        let ran = run_on(&rig, fault, JOINS, &Stop::new()).await;
        let (judged, saw) = verdict(&ran, "fault x");
        if comes {
            assert_eq!(moments(&ran, "x"), ["armed", "done", "injected", "healed"]);
            assert_eq!(judged, Verdict::Pass, "{saw}");
        } else {
            assert_eq!(moments(&ran, "x"), ["armed", "failed"]);
            assert!(
                judged == Verdict::Fail && saw.contains("no kubelet runs on one-control-plane-2"),
                "{judged:?} {saw}"
            );
        }
        clean(&rig, &ran);
    }
}

#[tokio::test(start_paused = true)]
async fn processes_of_a_control_plane_are_killed_paused_and_restarted() {
    for what in [
        "etcd",
        "kube-apiserver",
        "kube-controller-manager",
        "kube-scheduler",
    ] {
        for (action, effect) in [
            ("kill", "has ended"),
            ("pause", "is paused"),
            ("restart", "was replaced by process 8"),
        ] {
            let rig = Rig::new();
            let fault = format!(
                "{{id: x, on: {{event: learner-announced}}, do: {{{action}: {{what: {what}, nodes: first}}}}}}"
            );
            let ran = run_on(&rig, &fault, JOINS, &Stop::new()).await;
            assert_eq!(
                moments(&ran, "x"),
                ["armed", "done", "injected", "healed"],
                "{action} {what}"
            );
            assert_eq!(
                verdict(&ran, "fault x"),
                (
                    Verdict::Pass,
                    format!("{what} on one-control-plane-1 (process 7) {effect}")
                )
            );
            let members = if what == "etcd" {
                vec!["one-control-plane-1"]
            } else {
                vec![]
            };
            assert_eq!(down(&ran), (members, action == "pause"), "{action} {what}");
            clean(&rig, &ran);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_disk_is_inconclusive_and_the_step_runs_without_it() {
    let slow =
        "{id: slow, on: {event: learner-announced}, do: {diskSlow: {nodes: cp2, rate: 1MiB}}}";
    let rig = Rig::new();

    let ran = run_on(&rig, slow, JOINS, &Stop::new()).await;

    let (judged, reason) = verdict(&ran, "fault slow");
    assert!(
        judged == Verdict::Inconclusive && reason.contains("cannot slow down a disk"),
        "{judged:?} {reason}"
    );
    assert_eq!(ran.outcome("join"), Outcome::Passed);
    assert_eq!(joinder::cli::Exit::of_case(&ran.result, None).code(), 102);
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_done_here_is_undecided_and_not_passed() {
    let cut = "{id: cut, on: {event: learner-announced}, do: {partition: {from: cp2, to: first}}}";
    let rig = Rig::new();
    rig.nodes.no_nft();
    let ran = run_on(&rig, cut, JOINS, &Stop::new()).await;
    assert_eq!(moments(&ran, "cut"), ["armed", "not applicable"]);
    let (judged, saw) = verdict(&ran, "fault cut");
    assert!(
        judged == Verdict::Inconclusive && saw.contains("no nft in this image"),
        "{judged:?} {saw}"
    );
    assert!(ran.result.inconclusive && ran.result.first_failure.is_none());
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn a_partition_is_shown_by_its_counter_and_ends_in_its_time() {
    let rig = Rig::new();
    let fault = "{id: cut, on: {event: learner-announced, node: cp2}, do: {partition: {from: cp2, to: first}}, until: 300ms}";
    let ran = run_on(&rig, fault, JOINS, &Stop::new()).await;
    assert_eq!(
        moments(&ran, "cut"),
        ["armed", "done", "injected", "healed"]
    );
    assert_eq!(
        verdict(&ran, "fault cut"),
        (
            Verdict::Pass,
            "one-control-plane-2: 5 packets dropped".into()
        )
    );
    assert_eq!(down(&ran), (vec!["one-control-plane-2"], true));
    let healed = |event: &Event| {
        matches!(
            event,
            Event::FaultChanged {
                status: FaultStatus::Healed,
                ..
            }
        )
    };
    let joined =
        |event: &Event| matches!(event, Event::TaskFinished { name, .. } if name == "join");
    let at = |is: &dyn Fn(&Event) -> bool| ran.events.iter().position(is).expect("such an event");
    assert!(at(&healed) < at(&joined), "it ends by itself");
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn a_frozen_node_is_resumed_and_a_refusal_of_the_engine_is_reported() {
    let fault = "{id: ice, on: {event: learner-announced}, do: {pause: {what: node, nodes: cp2}}, until: 1s}";
    let rig = Rig::new();
    let ran = run_on(&rig, fault, JOINS, &Stop::new()).await;
    assert_eq!(
        verdict(&ran, "fault ice"),
        (
            Verdict::Pass,
            "container one-control-plane-2 is paused".into()
        )
    );
    let ops: Vec<String> = rig
        .engine
        .calls()
        .into_iter()
        .map(|call| call.action.to_owned())
        .collect();
    assert!(
        ops.contains(&"pause container".to_owned()) && ops.contains(&"resume container".to_owned())
    );
    for (op, moment, expected_text) in [
        ("pause container", "failed", "could not be injected"),
        ("resume container", "failed", "could not be healed"),
    ] {
        let nth = ops.iter().position(|other| other == op).expect("a call") + 1;
        let rig = Rig::new();
        rig.engine
            .fail_calls(Which::Nth(nth), FailureMode::Refuse(EngineErrorKind::Other));
        let ran = run_on(&rig, fault, JOINS, &Stop::new()).await;
        assert!(
            moments(&ran, "ice").contains(&moment),
            "{op}: {:?}",
            moments(&ran, "ice")
        );
        let (judged, saw) = verdict(&ran, "fault ice");
        assert!(
            judged == Verdict::Fail && saw.contains(expected_text),
            "{op}: {saw}"
        );
        assert_eq!(ran.result.first_failure.as_deref(), Some("join"));
        clean(&rig, &ran);
    }
}

#[tokio::test(start_paused = true)]
async fn all_nodes_end_at_once_and_start_after_the_step() {
    let rig = Rig::new();
    let ran = run_on(
        &rig,
        "{id: dark, on: {event: learner-announced}, do: {crashAll: {}}}",
        "{joins: {cp2: {fails: x}}}",
        &Stop::new(),
    )
    .await;
    assert_eq!(
        moments(&ran, "dark"),
        ["armed", "done", "injected", "healed"]
    );
    let (judged, saw) = verdict(&ran, "fault dark");
    assert_eq!(judged, Verdict::Pass);
    assert_eq!(
        down(&ran),
        (vec!["one-control-plane-1", "one-control-plane-2"], true)
    );
    assert_eq!(
        saw,
        "container one-control-plane-1 has exited with code 137, container one-control-plane-2 has exited with code 137"
    );
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn a_fault_until_the_runs_end_is_undone_before_the_nodes_go() {
    let rig = Rig::new();
    let fault = "{id: cut, on: {event: learner-announced}, do: {partition: {from: cp2, to: first}}, until: run-end}";
    let ran = run_on(&rig, fault, JOINS, &Stop::new()).await;
    assert_eq!(verdict(&ran, "fault cut").0, Verdict::Pass);
    let at = |is: &dyn Fn(&Event) -> bool| ran.events.iter().position(is).expect("such an event");
    let healed = at(&|event| {
        matches!(
            event,
            Event::FaultChanged {
                status: FaultStatus::Healed,
                ..
            }
        )
    });
    assert!(
        healed > at(&|event| matches!(event, Event::TaskFinished { name, .. } if name == "look"))
    );
    assert!(healed < at(&|event| matches!(event, Event::Cleaned { .. })));
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn calls_are_watched_without_a_fault_if_the_join_asks_for_it() {
    let rig = Rig::new();
    let text = "{version: 2, cluster: {name: one, controlPlanes: 2}, tasks: [
           {name: init, init: {}}, {name: join, join: {watchCalls: true}}, {name: delete, force: true, delete: {}}]}";
    rig.nodes.proxy_dies("one-control-plane-2", "MemberPromote");
    let ran = rig.run(&plan(text), "r1", &Stop::new()).await;
    assert_eq!(
        ran.outcome("join"),
        Outcome::Failed {
            reason: "the proxy of etcd's calls: it was killed".into()
        },
        "it stood"
    );
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn proxies_of_slow_nodes_start_in_parallel() {
    let mut took = Vec::new();
    for delay in [0, 10] {
        let rig = Rig::new();
        rig.nodes.delay_proxies(Duration::from_secs(delay));
        let text = "{version: 2, cluster: {name: one, controlPlanes: 3}, tasks: [
               {name: init, init: {}}, {name: join, join: {watchCalls: true}}, {name: delete, force: true, delete: {}}]}";
        let ran = rig.run(&plan(text), "r1", &Stop::new()).await;
        assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
        took.push(ran.took);
        clean(&rig, &ran);
    }
    assert!(took[1] < took[0] + Duration::from_secs(15), "{took:?}");
}

/// A fault as a task of its own, a look, and what ends it.
fn standing(fault: &str, end: &str) -> String {
    format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 2}}, tasks: [
           {{name: init, init: {{}}}}, {{name: break, fault: {fault}}},
           {{name: join, join: {{nodes: cp2}}}},
           {end}{{name: delete, force: true, delete: {{}}}}]}}"
    )
}

#[tokio::test(start_paused = true)]
async fn a_fault_of_its_own_lasts_until_it_is_healed() {
    let rig = Rig::new();
    let text = standing(
        "{id: cut, do: {partition: {from: cp2, to: first}}}",
        "{name: mend, heal: cut}, ",
    );
    let ran = rig.run(&plan(&text), "r1", &Stop::new()).await;
    assert_eq!(
        moments(&ran, "cut"),
        ["armed", "done", "injected", "healed"]
    );
    assert_eq!(verdict(&ran, "fault cut").0, Verdict::Pass);
    let finished = |wanted: &str| {
        let is =
            |event: &Event| matches!(event, Event::TaskFinished { name, .. } if name == wanted);
        ran.events.iter().position(is).expect("such an event")
    };
    let moment = |is: fn(&FaultStatus) -> bool| {
        ran.events
            .iter()
            .position(
                |event| matches!(event, Event::FaultChanged { status: moment, .. } if is(moment)),
            )
            .expect("such an event")
    };
    assert!(
        moment(|m| matches!(m, FaultStatus::Triggered { .. })) < finished("break"),
        "it is done when its task ends"
    );
    let healed = moment(|m| matches!(m, FaultStatus::Healed));
    assert!(finished("join") < healed && healed < finished("mend"));
    assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn healing_is_skipped_like_the_fault() {
    let rig = Rig::new();
    let text = standing(
        "{id: cut, do: {partition: {from: cp2, to: first}}}, when: {kubernetes: '<1.0'}",
        "{name: mend, heal: cut}, ",
    );
    let ran = rig.run(&plan(&text), "r1", &Stop::new()).await;
    assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
    let reason = "there is no fault \"cut\" to heal: its task was skipped, or failed".to_owned();
    assert_eq!(ran.outcome("mend"), Outcome::Skipped { reason });
    clean(&rig, &ran);
}

#[tokio::test(start_paused = true)]
async fn a_fault_that_no_task_heals_ends_before_the_nodes_go_and_is_judged() {
    for (fault, came) in [
        (
            "{id: x, on: {call: MemberPromote}, do: {dropAnswer: {times: 1}}}",
            Verdict::Pass,
        ),
        (
            "{id: x, on: {call: MemberRemove}, do: {dropAnswer: {times: 1}}}",
            Verdict::Fail,
        ),
    ] {
        let rig = Rig::new();
        let ran = rig
            .run(&plan(&standing(fault, "")), "r1", &Stop::new())
            .await;
        assert_eq!(verdict(&ran, "fault x").0, came, "{fault}");
        assert_eq!(
            ran.result.first_failure.as_deref(),
            (came == Verdict::Fail).then_some("break"),
            "{fault}"
        );
        assert!(ran.outcome("join").passed(), "{fault}");
        clean(&rig, &ran);
    }
}

#[tokio::test(start_paused = true)]
async fn a_manifest_is_changed_and_put_back() {
    let rig = Rig::new();
    for (change, trace) in [
        ("flag: --no-such=1", "--no-such=1"),
        ("image: nowhere/etcd:0", "nowhere/etcd:0"),
    ] {
        let fault = format!(
            "{{id: edited, on: {{phase: etcd}}, do: {{manifest: {{nodes: cp2, of: etcd, {change}}}}}}}"
        );
        let ran = run_on(&rig, &fault, JOINS, &Stop::new()).await;
        assert_eq!(
            moments(&ran, "edited"),
            ["armed", "done", "injected", "healed"]
        );
        let saw = format!("one-control-plane-2: a container of etcd was created with {trace}");
        assert_eq!(verdict(&ran, "fault edited"), (Verdict::Pass, saw));
        clean(&rig, &ran);
    }
}

/// A certificate and its key, and etcd's CA, as they are in an image.
fn with_pki(rig: &Rig) {
    let data = |file: &str| {
        std::fs::read(format!(
            "{}/tests/data/pki/{file}",
            env!("CARGO_MANIFEST_DIR")
        ))
        .expect("a file of the tests")
    };
    let pki = [
        "etcd/ca.crt",
        "etcd/ca.key",
        "etcd/peer.crt",
        "etcd/peer.key",
    ]
    .map(|path| {
        let (_, end) = path.split_once('.').expect("an ending");
        (
            format!("/etc/kubernetes/pki/{path}"),
            data(&format!("p256.{end}")),
        )
    });
    let more = [
        ("/kind/version", "v1.36.3\n"),
        ("/etc/kubernetes/pki/ca.crt", "CA"),
        (
            "/etc/kubernetes/admin.conf",
            "server: https://10.213.0.2:6443\n",
        ),
    ];
    let more = more.map(|(path, text)| (path.to_owned(), text.as_bytes().to_vec()));
    rig.engine
        .add_image("node", Labels::new(), pki.into_iter().chain(more));
}

#[tokio::test(start_paused = true)]
async fn a_certificate_is_bad_for_a_while_and_then_what_it_was() {
    for (flaw, expected_text) in [
        ("expired", "has expired or is not yet valid"),
        ("not-yet-valid", "has expired or is not yet valid"),
        ("wrong-ca", "signed by unknown authority"),
        (
            "missing-san",
            "certificate is valid for|does not match any of DNSNames",
        ),
    ] {
        let rig = Rig::new();
        with_pki(&rig);
        let fault = format!(
            "{{id: bad, on: {{phase: etcd}}, do: {{certificate: {{nodes: cp2, of: etcd-peer, flaw: {flaw}}}}}}}"
        );
        let ran = run_on(&rig, &fault, JOINS, &Stop::new()).await;
        assert_eq!(
            moments(&ran, "bad"),
            ["armed", "done", "injected", "healed"],
            "{flaw}: {:?}",
            verdict(&ran, "fault bad")
        );
        let (ended, saw) = verdict(&ran, "fault bad");
        assert_eq!(ended, Verdict::Pass);
        assert!(
            saw.contains(&format!(
                "one-control-plane-2: x509: certificate {expected_text}"
            )),
            "{saw}"
        );
        clean(&rig, &ran);
    }
}

#[tokio::test(start_paused = true)]
async fn a_certificate_cannot_be_bad_where_there_is_no_ca_to_sign_it() {
    let rig = Rig::new();
    let fault = "{id: bad, on: {phase: etcd}, do: {certificate: {nodes: cp2, of: etcd-server, flaw: expired}}}";
    let ran = run_on(&rig, fault, JOINS, &Stop::new()).await;
    assert_eq!(moments(&ran, "bad"), ["armed", "not applicable"]);
    let why = "it does not apply here: one-control-plane-2: there is no /etc/kubernetes/pki/etcd/server.crt";
    assert_eq!(
        verdict(&ran, "fault bad"),
        (Verdict::Inconclusive, why.into())
    );
}
