//! The lanes of a case on one time axis: tasks, leader, learner slot, clients, and for each node its kubeadm phases, member and
//! spans.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};

use super::highlights::learner;
use super::scale::{Scale, ZOOMS};
use super::spans;
use crate::event::{MemberId, Moment, SpanKind, Work};
use crate::report::terminal::event_text::moment as said;
use crate::state::{
    Case, Client, ClusterState, KubeadmRun, Life, NodeState, State, Task, TaskState,
};
use crate::sys::clock::{Stamp, human};
use crate::text::style;

/// Heights in pixels.
const AXIS: u32 = 22;
const ROW: u32 = 20;
const LOW: u32 = 15;
const GAP: u32 = 3;
const BETWEEN: u32 = 10;
/// Maximum number of nodes to show below the learner slot; each also waits on its own lane.
const MOST_WAITING: u32 = 6;

/// A period of time.
#[derive(Serialize)]
struct Bar {
    x: String,
    w: String,
    y: u32,
    h: u32,
    class: String,
    text: String,
    title: String,
    /// The smallest zoom level at which the text fits; 0 if none.
    z: u32,
}

struct Drawing<'a> {
    case: &'a Case,
    /// The cluster that is drawn.
    cluster: &'a ClusterState,
    scale: Scale,
    /// The current lane: its top and its height.
    lane: (u32, u32),
    /// The top of the next lane.
    y: u32,
    labels: Vec<Value>,
    bars: Vec<Bar>,
    /// Moments on a lane.
    flags: Vec<Value>,
}

pub(super) fn timeline(state: &State, case: &Case, scale: Scale) -> Value {
    let cluster = &state.cluster;
    let mut drawing = Drawing {
        case,
        cluster,
        scale,
        lane: (0, 0),
        y: AXIS,
        labels: Vec::new(),
        bars: Vec::new(),
        flags: Vec::new(),
    };
    drawing.tasks();
    let marks_y = drawing.y;
    let marks = drawing.marks();
    for cluster in state.clusters() {
        drawing.cluster = cluster;
        drawing.faults();
        drawing.leader();
        drawing.slot();
        drawing.clients();
        for (name, node) in cluster.sorted() {
            drawing.node(name, node);
        }
    }
    let any = |found: fn(&NodeState) -> bool| cluster.nodes.values().any(found);
    let missing = [
        // clusters with only etcd have no joins
        (
            any(|node| !node.spans.is_empty()) || !any(|node| !node.kubeadm.is_empty()),
            "spans of the joins",
        ),
        (
            !cluster.clients.is_empty(),
            "client calls (write gaps are unknown)",
        ),
        (!cluster.terms.is_empty(), "leaders and terms"),
    ];
    let Drawing {
        y,
        labels,
        bars,
        flags,
        ..
    } = drawing;
    let class = |class: &str| {
        bars.iter()
            .any(|bar| bar.class.split(' ').any(|word| word == class))
    };
    json!({
        "height": y + AXIS,
        // the kinds of bars that occur
        "legend": LEGEND.iter().filter(|(name, _)| class(name)).collect::<Vec<_>>(),
        "explains": class("late").then_some(PUBLISH_TIMEOUT).into_iter().collect::<Vec<_>>(),
        "about": format!("{} nodes over {:.0} seconds; the tables below contain the same data", cluster.nodes.len(), scale.seconds()),
        "labels": labels,
        "bars": bars,
        "flags": flags,
        "marks": marks,
        "marks_y": marks_y,
        "scales": ZOOMS.map(|zoom| (zoom, scale.ticks(zoom))),
        "missing": missing.into_iter().filter(|(there, _)| !there).map(|(_, what)| what).collect::<Vec<_>>(),
    })
}

/// Explains bars of this kind (docs/findings/etcd-publish-timeout.md).
const PUBLISH_TIMEOUT: &str = "publish timeout: a new etcd member serves clients only after it has seen its own name published. After etcd has \
    compacted its log, the new member receives that within a snapshot, does not notice, and publishes again after 7s. Until then it may be promoted \
    and its metrics work, but clients wait, and kube-apiserver on the same node cannot start.";

const LEGEND: [(&str, &str); 22] = [
    ("f-armed", "fault waiting for its trigger"),
    ("f-done", "fault active"),
    ("k-boot", "create and boot"),
    ("k-check", "preflight"),
    ("k-prep", "certificates, kubeconfigs, manifests"),
    ("k-kubelet", "kubelet"),
    ("k-etcd", "etcd"),
    ("k-wait", "waiting for the control plane"),
    ("k-finish", "marks, tokens, addons"),
    ("k-other", "other phases"),
    ("waits", "waiting for the learner slot"),
    ("m-announced", "added, not started"),
    ("m-learner", "learner"),
    ("m-voter", "voter"),
    ("m-silent", "etcd does not answer"),
    ("late", "etcd's publish timeout"),
    ("s-span", "span"),
    ("s-slot-wait", "span: slot-wait"),
    ("w-ok", "calls succeed"),
    ("w-gap", "no call succeeds"),
    ("w-fail", "call failed"),
    ("w-unknown", "call with unknown result"),
];

/// Left edge and width of tasks as background bands; tasks of a group are covered by the group's band.
pub(super) fn bands(case: &Case, scale: Scale) -> Vec<(String, String)> {
    let ran = case
        .tasks
        .iter()
        .filter(|task| task.plan.group.is_none())
        .filter_map(|task| task.ran);
    ran.map(|(from, to)| scale.stretch(from, to.unwrap_or(scale.last())))
        .collect()
}

impl Drawing<'_> {
    /// Begins a lane.
    fn lane(&mut self, text: &str, class: &str, h: u32) {
        self.labels
            .push(json!({"y": self.y, "h": h, "text": text, "class": class}));
        self.lane = (self.y, h);
        self.y += h + GAP;
    }

    /// Adds a bar to the current lane.
    fn bar(&mut self, (from, to): (Stamp, Stamp), class: &str, text: &str, title: &str) {
        let (x, w) = self.scale.stretch(from, to);
        let times = format!(
            "{title}\n{} to {} ({})",
            self.scale.time(from),
            self.scale.time(to),
            human(to.since(from))
        );
        let (lane, z) = (self.lane, self.scale.fits(text, from, to));
        self.bars.push(Bar {
            x,
            w,
            y: lane.0,
            h: lane.1,
            class: class.to_owned(),
            text: text.to_owned(),
            title: times,
            z,
        });
    }

    fn tasks(&mut self) {
        let ran: Vec<(&Task, (Stamp, Stamp))> = self
            .case
            .tasks
            .iter()
            .filter_map(|task| {
                task.ran
                    .map(|(from, to)| (task, (from, to.unwrap_or(self.scale.last()))))
            })
            .collect();
        let (rows, lines) = pack(ran.iter().map(|(_, time)| *time));
        let top = self.y;
        self.lane("tasks", "head", ROW);
        for ((task, time), row) in ran.into_iter().zip(rows) {
            let class = match &task.state {
                _ if task.failed() => "t-fail",
                TaskState::Ended { outcome, .. } if outcome.passed() => "t-pass",
                _ => "t-other",
            };
            self.lane.0 = top + row * (ROW + GAP);
            self.bar(
                time,
                class,
                &task.plan.name,
                &format!("task {}: {}", task.plan.name, task.plan.what),
            );
        }
        self.y = top + lines.max(1) * (ROW + GAP) + GAP;
    }

    /// The samples that verdicts refer to.
    fn marks(&mut self) -> Vec<Value> {
        let mut found: BTreeMap<(Stamp, u64), (&'static str, String)> = BTreeMap::new();
        for seen in self
            .case
            .tasks
            .iter()
            .flat_map(|task| &task.verdicts)
            .chain(&self.case.invariants)
        {
            for shown in &seen.shown {
                let Some((at, text)) = &shown.sample else {
                    continue;
                };
                let title = format!(
                    "event {} at {}: {text}\nshows: {}",
                    shown.seq,
                    self.scale.time(*at),
                    seen.judgement.name
                );
                found
                    .entry((*at, shown.seq))
                    .or_insert((style::class(seen.judgement.verdict), title));
            }
        }
        let ends: Vec<Stamp> = found
            .keys()
            .skip(1)
            .map(|(at, _)| *at)
            .chain([self.scale.last()])
            .collect();
        let mut marks = Vec::new();
        for (((at, seq), (class, title)), next) in found.into_iter().zip(ends) {
            let z = self.scale.fits(&format!(" {seq}"), at, next);
            marks.push(json!({"seq": seq, "x": self.scale.stretch(at, at).0, "class": class, "title": title, "z": z}));
        }
        if !marks.is_empty() {
            self.lane("evidence", "head", LOW);
        }
        marks
    }

    /// Each fault on its own line: waiting for its trigger, then active.
    fn faults(&mut self) {
        for fault in &self.cluster.faults.all {
            let end = fault.ended.unwrap_or_else(|| self.watched());
            let said: Vec<String> = fault
                .moments
                .iter()
                .map(|(at, moment)| {
                    format!("{}: {}", self.scale.time(*at), said(&fault.what, moment).1)
                })
                .collect();
            let title = format!("fault {}\n{}", fault.id, said.join("\n"));
            self.lane(&format!("fault {}", fault.id), "head", LOW);
            self.bar(
                (fault.armed, fault.began.unwrap_or(end)),
                "f-armed",
                "",
                &title,
            );
            if let Some(began) = fault.began {
                self.bar((began, end), "f-done", &fault.id, &title);
            }
        }
    }

    fn leader(&mut self) {
        if self.cluster.terms.is_empty() {
            return;
        }
        self.lane("leader, term", "head", LOW);
        let mut known = Vec::new();
        for (at, reign) in self.cluster.terms.iter().enumerate() {
            let to = self
                .cluster
                .terms
                .get(at + 1)
                .map_or(self.watched(), |next| next.from);
            if reign.leader == MemberId(0) {
                self.bar(
                    (reign.from, to),
                    "w-fail",
                    "no leader",
                    "no answering member knows a leader",
                );
                continue;
            }
            let place = known
                .iter()
                .position(|id| *id == reign.leader)
                .unwrap_or_else(|| {
                    known.push(reign.leader);
                    known.len() - 1
                });
            let owner = self
                .cluster
                .lives
                .get(&reign.leader)
                .and_then(|life| life.node.as_deref());
            let who = owner.map_or_else(|| reign.leader.to_string(), |name| self.brief(name));
            let text = format!("{who}, term {}", reign.term);
            self.bar(
                (reign.from, to),
                &format!("lead l{}", place % 4),
                &text,
                &format!("leader {text}"),
            );
        }
    }

    /// `cp2` for `control-plane-2`, as in selectors.
    fn brief(&self, name: &str) -> String {
        let cluster = self
            .case
            .cluster
            .as_ref()
            .map(|cluster| format!("{cluster}-"))
            .unwrap_or_default();
        name.replace(&cluster, "").replace("control-plane-", "cp")
    }

    /// The end of observation: a `delete` step also ends the cluster.
    fn watched(&self) -> Stamp {
        let gone = self
            .cluster
            .works
            .iter()
            .filter(|work| work.0 == Work::Delete)
            .map(|work| work.1);
        gone.max().unwrap_or(self.scale.last())
    }

    fn slot(&mut self) {
        let held: Vec<((Stamp, Stamp), String)> = self
            .cluster
            .lives
            .values()
            .filter_map(|life| Some((learner(life, self.watched())?, self.owner(life))))
            .collect();
        if held.is_empty() {
            return;
        }
        self.lane("learner slot", "head", LOW);
        for (time, who) in &held {
            self.bar(
                *time,
                "m-learner",
                who,
                &format!("{who} holds the learner slot"),
            );
        }
        let mut waits: Vec<(Stamp, Stamp, String, String)> = Vec::new();
        for (name, node) in &self.cluster.nodes {
            let short = self.brief(name);
            waits.extend(
                self.waits(name, node)
                    .into_iter()
                    .map(|(from, to, why)| (from, to, short.clone(), format!("{short} {why}"))),
            );
        }
        if waits.is_empty() {
            return;
        }
        waits.sort();
        let (rows, lines) = pack(waits.iter().map(|wait| (wait.0, wait.1)));
        let top = self.y;
        self.lane(
            if lines > MOST_WAITING {
                "waiting (some)"
            } else {
                "waiting"
            },
            "sub",
            LOW,
        );
        for ((from, to, text, title), row) in waits
            .iter()
            .zip(rows)
            .filter(|(_, row)| *row < MOST_WAITING)
        {
            self.lane.0 = top + row * (LOW + GAP);
            self.bar((*from, *to), "waits", text, title);
        }
        self.y = top + lines.min(MOST_WAITING) * (LOW + GAP);
    }

    fn owner(&self, life: &Life) -> String {
        life.node
            .as_deref()
            .map_or_else(|| "?".to_owned(), |name| self.brief(name))
    }

    /// When a node waited for the learner slot: from its span, else from the first refusal until its member was added.
    fn waits(&self, name: &str, node: &NodeState) -> Vec<(Stamp, Stamp, String)> {
        let lives = self
            .cluster
            .lives
            .values()
            .filter(|life| life.node.as_deref() == Some(name));
        let announced: Vec<Stamp> = lives
            .filter_map(|life| Some(life.sight(Moment::Announced)?.at))
            .collect();
        let wait = |run: &KubeadmRun| {
            let (from, times) = run.refused?;
            let to = announced
                .iter()
                .copied()
                .filter(|at| *at >= from)
                .min()
                .or(run.ended)
                .unwrap_or(self.scale.last());
            Some((from, to, format!("waiting, refused {times}×")))
        };
        node.kubeadm.iter().filter_map(wait).collect()
    }

    fn clients(&mut self) {
        for (name, client) in &self.cluster.clients {
            let (Some(first), Some(last)) = (client.calls.first(), client.ended) else {
                continue;
            };
            let (from, to) = (first.began, last);
            let word = if client.writes { "writes" } else { "reads" };
            self.lane(&self.brief(name), "sub", LOW);
            // after the last success no bar is green, whether calls failed or none was made
            let good = client.succeeded.unwrap_or(from);
            self.bar((from, good), "w-ok", "", &about_client(name, client, word));
            if good < to {
                self.bar(
                    (good, to),
                    "w-gap",
                    &human(to.since(good)),
                    &format!("{name}: no more successful {word}"),
                );
            }
            for (from, to) in &client.gaps {
                self.bar(
                    (*from, *to),
                    "w-gap",
                    &human(to.since(*from)),
                    &format!("{name}: no successful {word}"),
                );
            }
            for (call, times) in &client.failures {
                let class = if call.unknown { "w-unknown" } else { "w-fail" };
                let times = if *times > 1 {
                    format!("{times} calls, the first: ")
                } else {
                    String::new()
                };
                self.bar(
                    (call.began, call.ended),
                    class,
                    "",
                    &format!("{name}: {times}{}", call.why.as_deref().unwrap_or_default()),
                );
            }
        }
    }

    fn node(&mut self, name: &str, node: &NodeState) {
        self.y += BETWEEN;
        self.lane(self.case.short(name), "node", ROW);
        for (work, began, took) in &node.works {
            let (text, title) = match work {
                Work::CreateNode => ("create", "creating the container"),
                Work::Boot => ("boot", "boots, up to containerd's socket"),
                // their phases are shown instead
                _ => continue,
            };
            self.bar((*began, began.after(*took)), "k-boot", text, title);
        }
        for run in &node.kubeadm {
            self.kubeadm(run);
        }
        self.member(name, node);
        if !node.spans.is_empty() {
            self.lane("spans", "sub", LOW);
            // the whole join would cover its parts
            for (span, _) in node
                .spans
                .iter()
                .filter(|(span, _)| span.kind != SpanKind::Join)
            {
                let word = span.kind.as_str();
                let (class, text) = if spans::is_late(span.kind, span.took) {
                    (" late", "publish timeout")
                } else {
                    ("", word)
                };
                let title = format!("span {word}: {}", spans::words(span.kind));
                self.bar(
                    (span.began, span.began.after(span.took)),
                    &format!("s-span s-{word}{class}"),
                    text,
                    &title,
                );
            }
        }
    }

    fn kubeadm(&mut self, run: &KubeadmRun) {
        let end = run.ended.unwrap_or_else(|| self.watched());
        let command = &run.command;
        let first = run.phases.first().map_or(end, |(_, seen)| *seen);
        self.bar(
            (run.began, first),
            "k-other",
            "",
            &format!("kubeadm {command} starts"),
        );
        for (at, (phase, seen)) in run.phases.iter().enumerate() {
            let to = run.phases.get(at + 1).map_or(end, |(_, next)| *next);
            self.bar(
                (*seen, to),
                kind(phase),
                phase,
                &format!("kubeadm {command}: {phase}"),
            );
        }
        if let (Some(error), Some(ended)) = (run.failure(), run.ended) {
            let text = if run.code.is_none() {
                "killed"
            } else {
                "failed"
            };
            let title = format!(
                "kubeadm {command} {text} at {}: {error}",
                self.scale.time(ended)
            );
            let (x, y) = (self.scale.stretch(ended, ended).0, self.lane.0);
            // near the right edge its text is on the left
            let left = self.scale.part(ended) > 0.9;
            self.flags.push(
                json!({"x": x, "y": y, "h": ROW, "text": text, "title": title, "left": left}),
            );
        }
    }

    fn member(&mut self, name: &str, node: &NodeState) {
        let lives: Vec<&Life> = self
            .cluster
            .lives
            .values()
            .filter(|life| life.node.as_deref() == Some(name))
            .collect();
        let waits = self.waits(name, node);
        if lives.is_empty() && waits.is_empty() {
            return;
        }
        self.lane("member", "sub", LOW);
        for (from, to, text) in &waits {
            self.bar((*from, *to), "waits", text, text);
        }
        for life in lives {
            let end = life
                .sight(Moment::Removed)
                .map_or(self.watched(), |sight| sight.at);
            for (class, text, from, to) in states(life, end) {
                self.bar((from, to), class, text, &format!("member {text}"));
            }
        }
        for (from, to) in node.late(self.watched()) {
            self.bar(
                (from, to),
                "m-silent late",
                "publish timeout",
                "etcd serves no clients until it publishes its name again after 7s",
            );
        }
        for (from, to) in &node.silent {
            let to = to.unwrap_or_else(|| self.watched()).max(*from);
            if *from < self.watched() {
                self.bar((*from, to), "m-silent", "no answer", "etcd does not answer");
            }
        }
    }
}

/// The states of a member between its recorded moments.
fn states(life: &Life, end: Stamp) -> Vec<(&'static str, &'static str, Stamp, Stamp)> {
    let mut moments: Vec<(Stamp, Moment)> = life
        .moments
        .iter()
        .map(|(moment, sight)| (sight.at, *moment))
        .collect();
    moments.sort();
    let mut states: Vec<(&'static str, &'static str, Stamp, Stamp)> = Vec::new();
    for (at, moment) in moments {
        let voter = states.last().is_some_and(|state| state.0 == "m-voter");
        let (class, text) = match moment {
            Moment::Announced => ("m-announced", "announced"),
            Moment::Started if voter => continue,
            Moment::Started => ("m-learner", "learner"),
            Moment::Founded | Moment::Promoted => ("m-voter", "voter"),
            // these do not change the state
            _ => continue,
        };
        if let Some(last) = states.last_mut() {
            last.3 = at;
        }
        states.push((class, text, at, end.max(at)));
    }
    states
}

fn about_client(name: &str, client: &Client, word: &str) -> String {
    let longest = human(std::time::Duration::from_nanos(client.longest_ns));
    format!(
        "{name}: {} {word}, {} failed, {} with unknown result; longest gap {longest}",
        client.total, client.failed, client.unknown
    )
}

/// The colour of a phase of kubeadm's.
fn kind(phase: &str) -> &'static str {
    match phase {
        "init" | "preflight" | "discovery" => "k-check",
        "certs" | "download-certs" | "kubeconfig" | "control-plane" | "upload-config"
        | "upload-certs" | "patches" => "k-prep",
        "etcd" | "check-etcd" | "etcd-join" => "k-etcd",
        "kubelet"
        | "kubelet-start"
        | "kubelet-check"
        | "kubelet-finalize"
        | "kubelet-wait-bootstrap"
        | "tls-bootstrap" => "k-kubelet",
        "wait-control-plane" | "control-plane-check" => "k-wait",
        "mark-control-plane" | "bootstrap-token" | "addons" => "k-finish",
        _ => "k-other",
    }
}

/// For each period, the first row where it overlaps no other, and the number of rows.
fn pack(stretches: impl Iterator<Item = (Stamp, Stamp)>) -> (Vec<u32>, u32) {
    let mut ends: Vec<Stamp> = Vec::new();
    let mut rows = Vec::new();
    for (from, to) in stretches {
        let row = ends.iter().position(|end| *end <= from).unwrap_or_else(|| {
            ends.push(to);
            ends.len() - 1
        });
        ends[row] = to;
        rows.push(u32::try_from(row).unwrap_or(0));
    }
    (rows, u32::try_from(ends.len()).unwrap_or(0))
}
