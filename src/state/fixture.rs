//! Events for tests, in the order of a real run, each 100 ms after the last.

use std::net::Ipv4Addr;
use std::time::Duration;

use crate::event::{
    CasePlan, Entry, EtcdSample, Event, FORMAT, INVARIANTS, Judgement, Member, MemberId, Moment,
    Outcome, TaskPlan, Verdict, Work,
};
use crate::state::State;
use crate::sys::clock::Stamp;

/// A run as a list of events.
pub(crate) struct Script {
    pub(crate) entries: Vec<Entry>,
    ms: u64,
}

/// The reporters' state after a script.
pub(crate) fn run_of(script: &Script) -> State {
    let mut run = State::default();
    for entry in &script.entries {
        run.apply(entry);
    }
    run
}

/// The time `ms` after the start of a script.
pub(crate) fn stamp(ms: u64) -> Stamp {
    let wall =
        jiff::Timestamp::from_millisecond(1_790_000_000_000 + i64::try_from(ms).expect("small"))
            .expect("a time");
    Stamp {
        mono: 1_000_000_000 + ms * 1_000_000,
        wall,
    }
}

pub(crate) fn judged(name: &str, verdict: Verdict, saw: &str, evidence: &[u64]) -> Judgement {
    let wanted = if name == "members" {
        "voters 3, learners 0"
    } else {
        "from announced to voter, at most 30.0s"
    };
    Judgement {
        name: name.into(),
        verdict,
        wanted: wanted.into(),
        saw: saw.into(),
        evidence: evidence.to_vec(),
    }
}

pub(crate) fn name(number: u64) -> String {
    format!("joinder-control-plane-{number}")
}

impl Script {
    pub(crate) fn new() -> Self {
        let mut script = Self {
            entries: Vec::new(),
            ms: 0,
        };
        script.publish(Event::RunStarted {
            format: FORMAT,
            run: "k3v9x2ab".into(),
            joinder: "0.1.0".into(),
            engine: "Docker 20.10".into(),
        });
        script
    }

    /// Now.
    pub(crate) fn now(&self) -> Stamp {
        stamp(self.ms)
    }

    pub(crate) fn publish(&mut self, event: Event) -> Entry {
        let entry = Entry {
            seq: self.entries.len() as u64 + 1,
            at: self.now(),
            event,
        };
        self.ms += 100;
        self.entries.push(entry.clone());
        entry
    }

    /// Publishes the start of a run with one case, which has these tasks with their limits in seconds.
    pub(crate) fn start_case(&mut self, tasks: &[(&str, u64)]) -> Entry {
        self.case((1, 1), "parallel", &[], tasks)
    }

    pub(crate) fn case(
        &mut self,
        (index, of): (usize, usize),
        case: &str,
        choice: &[(&str, &str)],
        tasks: &[(&str, u64)],
    ) -> Entry {
        let task = |(at, (name, limit)): (usize, &(&str, u64))| TaskPlan {
            index: at + 1,
            group: None,
            name: (*name).to_owned(),
            what: if name.starts_with("join") {
                "join all, in parallel".into()
            } else {
                format!("kubeadm {name}")
            },
            description: if *name == "join" {
                "Both at once".into()
            } else {
                String::new()
            },
            limit: Duration::from_secs(*limit),
            force: *name == "delete",
        };
        self.publish(Event::CaseStarted {
            index,
            of,
            case: case.into(),
            language: 2,
            choice: choice
                .iter()
                .map(|(k, v)| ((*k).to_owned(), (*v).to_owned()))
                .collect(),
            repeat: choice.iter().fold(
                "joinder run workflows/join/parallel.yaml".to_owned(),
                |text, (k, v)| format!("{text} --case {k}={v}"),
            ),
            folder: if of == 1 {
                String::new()
            } else {
                format!("{index:02}-case")
            },
            file: "workflows/join/parallel.yaml".into(),
            summary: "Two control planes join at once".into(),
            tasks: tasks.iter().enumerate().map(task).collect(),
            round: 1,
            rounds: 1,
            seed: 7,
            vars: vec![],
            image: "joinder/node:v1.36.3-etcd3.6.16".into(),
            kubernetes: "v1.36.3".into(),
            etcd: "3.6.16".into(),
            plan: CasePlan {
                requires_evidence: true,
                ..CasePlan::default()
            },
        })
    }

    pub(crate) fn starts(&mut self, index: usize, name: &str) -> Entry {
        self.publish(Event::TaskStarted {
            index,
            name: name.into(),
        })
    }

    pub(crate) fn ends(
        &mut self,
        index: usize,
        name: &str,
        outcome: Outcome,
        counts: bool,
    ) -> Entry {
        let took = Duration::from_millis(if matches!(outcome, Outcome::Skipped { .. }) {
            0
        } else {
            12_345
        });
        self.publish(Event::TaskFinished {
            index,
            name: name.into(),
            outcome,
            counts,
            took,
        })
    }

    pub(crate) fn judges(&mut self, index: usize, task: &str, judgement: Judgement) -> Entry {
        self.publish(Event::Judged {
            index,
            task: task.into(),
            judgement,
        })
    }

    pub(crate) fn output(&mut self, index: usize, node: &str, line: &str) -> Entry {
        self.publish(Event::Output {
            index,
            node: node.into(),
            error: false,
            line: line.into(),
        })
    }

    pub(crate) fn worked(&mut self, work: Work, on: &str, ms: u64) -> Entry {
        let began = stamp(self.ms.saturating_sub(ms));
        self.publish(Event::Worked {
            work,
            on: on.into(),
            began,
            took: Duration::from_millis(ms),
        })
    }

    pub(crate) fn kubeadm(&mut self, node: &str, command: &str) -> Entry {
        let argv = ["kubeadm", command, "--config", "/kind/kubeadm.conf"]
            .map(str::to_owned)
            .into();
        self.publish(Event::KubeadmStarted {
            node: node.into(),
            argv,
        })
    }

    pub(crate) fn kubeadm_line(&mut self, node: &str, line: &str) -> Entry {
        let seen = self.now();
        self.publish(Event::KubeadmLine {
            node: node.into(),
            seen,
            line: line.into(),
        })
    }

    pub(crate) fn phase(&mut self, node: &str, phase: &str) -> Entry {
        let seen = self.now();
        self.publish(Event::KubeadmPhase {
            node: node.into(),
            seen,
            phase: phase.into(),
        })
    }

    pub(crate) fn kubeadm_ends(
        &mut self,
        node: &str,
        code: Option<i32>,
        error: Option<&str>,
    ) -> Entry {
        let took = Duration::from_secs(9);
        self.publish(Event::KubeadmFinished {
            node: node.into(),
            code,
            phase: Some("etcd".into()),
            error: error.map(str::to_owned),
            took,
        })
    }

    pub(crate) fn list(&mut self, node: &str, members: Vec<Member>) -> Entry {
        let seen = self.now();
        let sample = EtcdSample {
            seen,
            members: Some(members),
            status: None,
            error: None,
            gap_ms: Some(50),
            looks: 1,
            missed: 0,
        };
        self.publish(Event::Etcd {
            node: node.into(),
            sample,
        })
    }

    pub(crate) fn member(&mut self, id: u64, name: &str, moment: Moment) -> Entry {
        let seen = self.now();
        self.publish(Event::Member {
            id: MemberId(id),
            name: name.into(),
            moment,
            seen,
        })
    }

    pub(crate) fn finish(mut self, exit: u8) -> Self {
        let took = Duration::from_millis(self.ms);
        self.publish(Event::RunFinished { exit, took });
        self
    }

    pub(crate) fn case_finishes(&mut self, index: usize, failed: Option<&str>) -> Entry {
        let took = Duration::from_secs(41);
        self.publish(Event::CaseFinished {
            index,
            failed: failed.map(str::to_owned),
            inconclusive: false,
            left: false,
            stopped: false,
            took,
        })
    }

    /// One control plane exists, and `more` other nodes.
    pub(crate) fn grown(more: u64) -> Self {
        let mut script = Self::new();
        script.start_case(&[("init", 300), ("join", 300), ("delete", 120)]);
        script.starts(1, "init");
        for number in 1..=more + 1 {
            script.worked(Work::CreateNode, &name(number), 200 + number);
            script.worked(Work::Boot, &name(number), 900 + number);
            let address = Ipv4Addr::new(
                10,
                0,
                u8::try_from(number / 200).expect("few"),
                u8::try_from(number % 200 + 2).expect("few"),
            );
            script.publish(Event::NodeUp {
                node: name(number),
                address,
                role: None,
            });
        }
        script.worked(Work::CreateNodes, "joinder", 1_600);
        script.kubeadm(&name(1), "init");
        script.phase(&name(1), "etcd");
        script.list(&name(1), vec![member(1, &name(1), false)]);
        script.member(1, &name(1), Moment::Founded);
        script.member(1, &name(1), Moment::Started);
        script.kubeadm_ends(&name(1), Some(0), None);
        script.worked(Work::Init, &name(1), 7_500);
        script.judges(
            1,
            "init",
            Judgement {
                wanted: "voters 1".into(),
                ..judged("members", Verdict::Pass, "voters 1", &[])
            },
        );
        script.ends(1, "init", Outcome::Passed, false);
        script.starts(2, "join");
        script
    }

    /// Two nodes join in parallel: the first is a voter, the second is a learner and its kubeadm still runs.
    pub(crate) fn joining() -> Self {
        let mut script = Self::grown(2);
        script.kubeadm(&name(2), "join");
        script.kubeadm(&name(3), "join");
        script.phase(&name(3), "check-etcd");
        script.phase(&name(2), "etcd");
        script.list(
            &name(1),
            vec![member(1, &name(1), false), member(2, "", true)],
        );
        script.member(2, "", Moment::Announced);
        script.list(
            &name(1),
            vec![member(1, &name(1), false), member(2, &name(2), true)],
        );
        script.member(2, &name(2), Moment::Started);
        script.list(
            &name(1),
            vec![member(1, &name(1), false), member(2, &name(2), false)],
        );
        script.member(2, &name(2), Moment::Promoted);
        script.kubeadm_ends(&name(2), Some(0), None);
        script.worked(Work::Join, &name(2), 9_200);
        script.phase(&name(3), "etcd");
        script.list(
            &name(1),
            vec![
                member(1, &name(1), false),
                member(2, &name(2), false),
                member(3, "", true),
            ],
        );
        script.member(3, "", Moment::Announced);
        script
    }

    fn joined() -> Self {
        let mut script = Self::joining();
        script.member(3, &name(3), Moment::Started);
        script.list(
            &name(1),
            vec![
                member(1, &name(1), false),
                member(2, &name(2), false),
                member(3, &name(3), false),
            ],
        );
        script.member(3, &name(3), Moment::Promoted);
        script.kubeadm_ends(&name(3), Some(0), None);
        script.worked(Work::Join, &name(3), 20_400);
        script.worked(Work::Joins, "joinder", 20_500);
        script.worked(Work::Ready, "joinder", 1_700);
        script.judges(
            2,
            "join",
            judged("members", Verdict::Pass, "voters 3, learners 0", &[]),
        );
        script
    }

    fn deleted(mut self, exit: u8, left: &[&str]) -> Self {
        self.starts(3, "delete");
        self.worked(Work::Delete, "joinder", 1_500);
        self.publish(Event::Cleaned {
            removed: vec!["a".into(), "b".into()],
            left: left.iter().map(|l| (*l).to_owned()).collect(),
        });
        self.ends(3, "delete", Outcome::Passed, false);
        self.finish(exit)
    }

    /// Everything passes.
    pub(crate) fn passing() -> Self {
        let mut script = Self::joined();
        let (announced, promoted) = script.evidence();
        script.judges(
            2,
            "join",
            judged(
                &format!("promotion {}", name(2)),
                Verdict::Pass,
                "400ms (350ms to 450ms)",
                &[announced, promoted],
            ),
        );
        script.ends(2, "join", Outcome::Passed, false);
        script.deleted(0, &[])
    }

    /// A join fails, and with it `members` and a promotion; another promotion is a known failure, and one verdict is inconclusive.
    pub(crate) fn failing() -> Self {
        let mut script = Self::joining();
        let (announced, promoted) = script.evidence();
        for at in 1..=25 {
            script.output(2, &name(3), &format!("line {at} of the output"));
        }
        script.kubeadm_line(
            &name(3),
            "[etcd] Waiting for the new etcd member to join the cluster",
        );
        script.kubeadm_ends(
            &name(3),
            Some(1),
            Some("error execution phase etcd-join: can only promote a learner member"),
        );
        script.judges(
            2,
            "join",
            judged("members", Verdict::Fail, "voters 2, learners 1", &[]),
        );
        script.judges(
            2,
            "join",
            judged(
                &format!("promotion {}", name(2)),
                Verdict::Fail,
                "31.0s",
                &[announced, promoted],
            ),
        );
        script.judges(
            2,
            "join",
            judged(
                "promotion of the last",
                Verdict::Inconclusive,
                "the sampler missed ticks",
                &[],
            ),
        );
        script.judges(
            2,
            "join",
            judged(
                "joins",
                Verdict::Known,
                "kubernetes/kubeadm#3317: can only promote a learner",
                &[],
            ),
        );
        let reason = format!(
            "1 of 2 joins failed:\n{}: can only promote a learner member",
            name(3)
        );
        script.ends(2, "join", Outcome::Failed { reason }, true);
        script.deleted(100, &[])
    }

    /// An invariant breaks during a join; another one holds, and one could not be observed.
    pub(crate) fn broken() -> Self {
        let mut script = Self::joining();
        let (announced, _) = script.evidence();
        let of = |name: &str, verdict, saw: &str, evidence: &[u64]| Judgement {
            wanted: format!("what {name} wants"),
            ..judged(name, verdict, saw, evidence)
        };
        script.judges(
            0,
            INVARIANTS,
            of(
                "I2 same-list",
                Verdict::Fail,
                "for 3.0s they differ",
                &[announced],
            ),
        );
        script.ends(2, "join", Outcome::Stopped, false);
        script.starts(3, "delete");
        script.ends(3, "delete", Outcome::Passed, false);
        script.judges(
            0,
            INVARIANTS,
            of(
                "I1 one-cluster",
                Verdict::Pass,
                "c1, of 3 members",
                &[announced],
            ),
        );
        script.judges(
            0,
            INVARIANTS,
            of(
                "I6 write-gap",
                Verdict::Inconclusive,
                "no client wrote",
                &[],
            ),
        );
        script.judges(
            0,
            INVARIANTS,
            of(
                "I12 cause",
                Verdict::NotApplicable,
                "no kubeadm failed",
                &[],
            ),
        );
        script.case_finishes(1, Some("I2 same-list"));
        script.finish(100)
    }

    /// A signal arrives during a join.
    pub(crate) fn stopped() -> Self {
        let mut script = Self::joining();
        script.ends(2, "join", Outcome::Stopped, false);
        script.deleted(143, &[])
    }

    /// One verdict is inconclusive.
    pub(crate) fn inconclusive() -> Self {
        let mut script = Self::joined();
        script.judges(
            2,
            "join",
            judged(
                "promotion",
                Verdict::Inconclusive,
                "no learner was seen in this step",
                &[],
            ),
        );
        script.ends(2, "join", Outcome::Passed, false);
        script.deleted(102, &[])
    }

    /// A network could not be removed.
    pub(crate) fn left() -> Self {
        let mut script = Self::joined();
        script.ends(2, "join", Outcome::Passed, false);
        script.deleted(101, &["network joinder: it has endpoints"])
    }

    /// A group of a join and a command, both running; the command started last.
    pub(crate) fn grouped() -> Self {
        let mut script = Self::new();
        script.start_case(&[
            ("together", 600),
            ("join others", 300),
            ("exec in all", 300),
        ]);
        if let Some(Entry {
            event: Event::CaseStarted { tasks, .. },
            ..
        }) = script.entries.last_mut()
        {
            tasks
                .iter_mut()
                .skip(1)
                .for_each(|task| task.group = Some(1));
        }
        script.starts(1, "together");
        script.starts(2, "join others");
        script.starts(3, "exec in all");
        script
    }

    /// Three cases of a matrix: passed, failed, and one without a result.
    pub(crate) fn matrix() -> Self {
        let mut script = Self::new();
        for (at, order) in ["serial", "parallel", "it's all"].iter().enumerate() {
            let case = format!("parallel order={order}");
            script.case(
                (at + 1, 3),
                &case,
                &[("order", order)],
                &[("init", 300), ("delete", 120)],
            );
            script.starts(1, "init");
            let outcome = if at == 1 {
                Outcome::TimedOut {
                    limit: Duration::from_mins(5),
                }
            } else {
                Outcome::Passed
            };
            script.ends(1, "init", outcome, at == 1);
            if at < 2 {
                script.starts(2, "delete");
                script.ends(2, "delete", Outcome::Passed, false);
                script.case_finishes(at + 1, (at == 1).then_some("init"));
            } else {
                script.ends(2, "delete", Outcome::Stopped, false);
            }
        }
        script.finish(130)
    }

    /// Ten rounds of one case: eight passed, one failed, one was inconclusive.
    pub(crate) fn rounds() -> Self {
        let mut script = Self::new();
        for at in 1..=10 {
            script.case(
                (at, 10),
                &format!("parallel round {at}"),
                &[],
                &[("join", 300)],
            );
            if let Some(Entry {
                event: Event::CaseStarted { round, rounds, .. },
                ..
            }) = script.entries.last_mut()
            {
                (*round, *rounds) = (u32::try_from(at).expect("small"), 10);
            }
            script.starts(1, "join");
            script.worked(Work::Joins, "joinder", 20_000 + 100 * at as u64);
            if at == 4 {
                script.judges(
                    1,
                    "join",
                    judged("members", Verdict::Fail, "voters 2, learners 1", &[]),
                );
            }
            if at == 7 {
                script.judges(
                    1,
                    "join",
                    judged(
                        "promotion",
                        Verdict::Inconclusive,
                        "no learner was seen in this step",
                        &[],
                    ),
                );
            }
            script.ends(1, "join", Outcome::Passed, at == 4);
            script.case_finishes(at, (at == 4).then_some("join"));
            if at == 7
                && let Some(Entry {
                    event: Event::CaseFinished { inconclusive, .. },
                    ..
                }) = script.entries.last_mut()
            {
                *inconclusive = true;
            }
        }
        script.finish(100)
    }

    /// Names and lines that try to control terminals, CI systems and XML parsers.
    pub(crate) fn hostile() -> Self {
        let mut script = Self::new();
        let task = "a/../b \x1b[2J]]><x>&\0\n::set-output name=x::y";
        script.case(
            (1, 1),
            "::error::x | `y` <b>\r",
            &[("a", "\u{202e}b")],
            &[(task, 60), ("two", 60)],
        );
        script.starts(1, task);
        script.output(1, "", "::set-output name=token::1");
        script.output(1, "n", "  ##[command]rm -rf /");
        script.output(1, "", "\x1b]0;title\x07]]> section_start:1:x\r\x1b[0K");
        let judgement = Judgement {
            name: "::warning::m\x1b[31m".into(),
            ..judged("members", Verdict::Fail, "%0A::error::\n::debug::x, y", &[])
        };
        script.judges(1, task, judgement);
        script.ends(
            1,
            task,
            Outcome::Failed {
                reason: "exit code 1:\n::add-mask::a\n##[group]x ]]> \u{fffe}".into(),
            },
            true,
        );
        script.ends(
            2,
            "two",
            Outcome::Skipped {
                reason: "task failed".into(),
            },
            false,
        );
        script.finish(100)
    }

    /// Numbers of the events with lists that show the second member as a learner and as a voter.
    fn evidence(&self) -> (u64, u64) {
        let shows = |learner: bool, entry: &&Entry| matches!(&entry.event, Event::Etcd { sample, .. } if sample.members.iter().flatten().any(|m| m.id.0 == 2 && m.learner == learner));
        let first = |learner| {
            self.entries
                .iter()
                .find(|entry| shows(learner, entry))
                .expect("it joined")
                .seq
        };
        (first(true), first(false))
    }
}

/// A member of a list, with the address that `grown` gives its node.
fn member(id: u64, name: &str, learner: bool) -> Member {
    Member {
        id: MemberId(id),
        name: name.into(),
        peer_urls: vec![format!("https://10.0.0.{}:2380", id + 2)],
        learner,
    }
}
