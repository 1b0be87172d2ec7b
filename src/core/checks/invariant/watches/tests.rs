use std::time::Duration;

use crate::invariant::Invariant;
use crate::invariant::client_fixture::ENDPOINT;
use crate::invariant::event_fixture::EventFixture;
use joinder_model::event::Server::{ApiServer, Etcd};
use joinder_model::event::WatchStep::{Closed, Expired, Opened, Progress, Started};
use joinder_model::event::{Change, Event, Verdict, WatchStep};

fn value(value: u64, revision: u64) -> WatchStep {
    WatchStep::Event(revision, Change::Value(value))
}

/// The watcher on cp-2 has got the write of 1 at revision 101.
fn watching() -> EventFixture {
    EventFixture::new(3)
        .watches(Etcd, 2, &[Started(100), Opened])
        .writes(1, 1, 101)
        .watches(Etcd, 2, &[value(1, 101)])
}

/// Its member answers reads, and it gets nothing.
fn stays_silent(events: EventFixture, seconds: u64) -> EventFixture {
    events.each_second(seconds, |events| {
        events.reads(2, 0, 0).watches(Etcd, 2, &[])
    })
}

#[track_caller]
fn assert_judged(events: EventFixture, verdict: Verdict, text: &str) {
    let judged = events.judge(Invariant::CompleteWatches);
    assert!(judged.0 == verdict && judged.1.contains(text), "{judged:?}");
}

#[test]
fn what_is_legal_holds() {
    let events = watching()
        // An event can come before its acknowledgement, or have none.
        .watches(Etcd, 2, &[value(2, 105), value(3, 109), Progress(109)])
        .writes(1, 2, 105)
        .watches(Etcd, 2, &[Progress(120), Closed("reset".into()), Opened])
        .writes(1, 4, 130)
        .watches(Etcd, 2, &[Expired, Started(140), Opened])
        .writes(1, 5, 141)
        .watches(Etcd, 2, &[value(5, 141)]);

    assert_judged(
        events,
        Verdict::Pass,
        "4 events were delivered in order; watches that had expired, and began again: 1",
    );
}

#[test]
fn each_flaw_is_named_with_its_server() {
    for (steps, text) in [
        (value(1, 101), "a watch of etcd on cp-2 repeated an event"),
        (
            Progress(90),
            "progress at revision 90 to a client that had reached 101",
        ),
        (
            value(3, 103),
            "went on to revision 103 without the write of 2 at revision 102",
        ),
        (
            Progress(102),
            "went on to revision 102 without the write of 2",
        ),
        (
            value(9, 102),
            "it has the write of 9 at revision 102, which is the write of 2",
        ),
    ] {
        let events = watching().writes(1, 2, 102).watches(Etcd, 2, &[steps]);
        assert_judged(events, Verdict::Fail, text);
    }
}

#[test]
fn what_one_watcher_has_got_all_must_get() {
    let both = || watching().watches(Etcd, 3, &[Started(101), Opened]);
    let gets_it = |events: EventFixture| events.watches(Etcd, 3, &[value(2, 102)]);
    let skips_it = |events: EventFixture| events.watches(Etcd, 2, &[value(3, 103)]);

    assert_judged(skips_it(gets_it(both())), Verdict::Fail, "the write of 2");
    let goes_on = gets_it(skips_it(both())).watches(Etcd, 2, &[value(4, 104)]);
    assert_judged(goes_on, Verdict::Fail, "the write of 2");
}

#[test]
fn a_missed_deletion_shows_by_the_next_write() {
    let created = WatchStep::Event(101, Change::Created(1));
    let deleted = WatchStep::Event(102, Change::Deleted(1));
    let written = || {
        EventFixture::new(3)
            .watches(ApiServer, 2, &[Started(100), Opened])
            .creates_marker(1, 101)
            .deletes_marker(1)
            .writes(ENDPOINT, 7, 103)
    };

    let complete = [created.clone(), deleted, value(7, 103)];
    assert_judged(
        written().watches(ApiServer, 2, &complete),
        Verdict::Pass,
        "3 events",
    );
    assert_judged(
        written().watches(ApiServer, 2, &[created, value(7, 103)]),
        Verdict::Fail,
        "the API server of cp-2 skipped an event",
    );
}

#[test]
fn a_watch_must_converge_if_its_server_answers() {
    let behind = || watching().writes(1, 2, 102);

    assert_judged(stays_silent(behind(), 9), Verdict::Pass, "");
    assert_judged(
        stays_silent(behind(), 12),
        Verdict::Fail,
        "stopped delivering",
    );

    let partitioned = behind().each_second(60, |events| events.watches(Etcd, 2, &[]));
    assert_judged(partitioned, Verdict::Pass, "");
    let closed = behind().watches(Etcd, 2, &[Closed("429".into())]);
    assert_judged(stays_silent(closed, 12), Verdict::Pass, "");
}

#[test]
fn only_convergence_is_inconclusive_on_a_busy_machine() {
    let starved = |events: EventFixture| {
        let began = events.now().before(Duration::from_secs(8));
        events.publish(Event::MachineStarved {
            began,
            runnable: 80,
            cpus: 2,
            quota: None,
        })
    };
    let judge_on_busy_machine = |events| {
        stays_silent(starved(stays_silent(events, 8)), 4).verdict(Invariant::CompleteWatches)
    };

    assert_eq!(
        judge_on_busy_machine(watching().writes(1, 2, 102)),
        Verdict::Inconclusive
    );
    assert_eq!(
        judge_on_busy_machine(watching().writes(1, 2, 50)),
        Verdict::Fail
    );
}

#[test]
fn a_watcher_outlives_a_restore() {
    let restored = || watching().publish(Event::Restored {}).writes(1, 2, 50);

    let gets_410 =
        restored()
            .watches(Etcd, 2, &[Opened])
            .watches(Etcd, 2, &[Expired, Started(50), Opened]);
    assert_judged(stays_silent(gets_410, 12), Verdict::Pass, "");

    let text = "never delivered the write of 2 at revision 50, because it had already reached 101";
    assert_judged(stays_silent(restored(), 12), Verdict::Fail, text);
    let catches_up = restored().watches(Etcd, 2, &[value(3, 102)]);
    assert_judged(catches_up, Verdict::Fail, text);
}

#[test]
fn a_declared_loss_excuses_the_lost_writes_but_no_divergence() {
    let has_not_seen_them = watching()
        .writes(1, 2, 102)
        .loses_writes_on_purpose(|events| events)
        .writes(1, 3, 103)
        .watches(Etcd, 2, &[value(3, 103)]);
    assert_judged(has_not_seen_them, Verdict::Pass, "");

    let diverges = watching().loses_writes_on_purpose(|events| {
        events.writes(1, 2, 101).watches(Etcd, 2, &[value(3, 102)])
    });
    assert_judged(diverges, Verdict::Fail, "misses events without an error");
}

#[test]
fn a_new_cluster_has_new_watchers() {
    let events = watching()
        .starts_kubeadm(1, "init")
        .writes(1, 2, 5)
        .watches(Etcd, 2, &[Started(5), Opened, value(3, 6)]);

    assert_judged(stays_silent(events, 12), Verdict::Pass, "2 events");
}

#[test]
fn a_bug_of_etcd_is_recognised_by_its_flaw() {
    for (step, issue) in [
        (Progress(4), Some("etcd-io/etcd#20221")),
        (value(1, 101), Some("etcd-io/etcd#15271")),
        (value(3, 103), None),
    ] {
        let events = watching().writes(1, 2, 102).watches(Etcd, 2, &[step]);
        assert_eq!(
            events.find_issue(Invariant::CompleteWatches).as_deref(),
            issue
        );
    }
}

#[test]
fn a_server_that_answers_but_accepts_no_watch_is_inconclusive_unless_it_forbids_them() {
    let refused_by = |step: WatchStep| {
        let events = watching().watches(ApiServer, 2, &[step]);
        events.each_second(70, |events| {
            events.lists(2, 101, 1, &[]).watches(ApiServer, 2, &[])
        })
    };

    let text = "the API server of cp-2 accepted no watch";
    assert_judged(
        refused_by(Closed("500".into())),
        Verdict::Inconclusive,
        text,
    );
    assert_judged(refused_by(WatchStep::Forbidden), Verdict::Pass, "");
}

#[test]
fn a_watch_that_always_ends_at_once_is_refused_too_but_not_one_of_a_node_that_was_away() {
    let serves = |events: EventFixture, steps: &[WatchStep]| {
        events.lists(2, 101, 1, &[]).watches(ApiServer, 2, steps)
    };
    let ends_at_once = [Opened, Closed("500".into())];

    let always = watching().each_second(70, |events| serves(events, &ends_at_once));
    assert_judged(always, Verdict::Inconclusive, "accepted no watch");

    let rejoins = serves(serves(watching(), &ends_at_once).wait_ms(90_000), &[]);
    assert_judged(rejoins, Verdict::Pass, "");
}
