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
// RENAME: RunFixture
pub(crate) struct Script {
    pub(crate) entries: Vec<Entry>,
    elapsed_millis: u64,
}

/// The reporters' state after a script.
// RENAME: final_state
pub(crate) fn run_of(script: &Script) -> State {
    let mut run = State::default();
    for entry in &script.entries {
        run.apply(entry);
    }
    run
}

/// The time `ms` after the start of a script.
// RENAME: fixture_time
pub(crate) fn stamp(ms: u64) -> Stamp {
    let wall =
        jiff::Timestamp::from_millisecond(1_790_000_000_000 + i64::try_from(ms).expect("small"))
            .expect("a time");
    Stamp {
        mono: 1_000_000_000 + ms * 1_000_000,
        wall,
    }
}

/// A time for tests that need no script and no wall clock.
pub(super) fn at_millis(millis: u64) -> Stamp {
    Stamp {
        mono: millis * 1_000_000,
        wall: jiff::Timestamp::UNIX_EPOCH,
    }
}

pub(super) fn at_seconds(seconds: u64) -> Stamp {
    at_millis(seconds * 1_000)
}

/// A sample without a list, a status or an error.
pub(super) fn empty_sample(time: Stamp) -> EtcdSample {
    EtcdSample {
        seen: time,
        members: None,
        status: None,
        error: None,
        gap_ms: None,
        looks: 1,
        missed: 0,
    }
}

// RENAME: make_judgement
pub(crate) fn judged(name: &str, verdict: Verdict, actual: &str, evidence: &[u64]) -> Judgement {
    let expected = if name == "members" {
        "voters 3, learners 0"
    } else {
        "from announced to voter, at most 30.0s"
    };
    Judgement {
        name: name.into(),
        verdict,
        wanted: expected.into(),
        saw: actual.into(),
        evidence: evidence.to_vec(),
    }
}

/// The `index`th task of a case, counted from 1.
fn task_plan(index: usize, name: &str, timeout_seconds: u64) -> TaskPlan {
    let summary = if name.starts_with("join") {
        "join all, in parallel".to_owned()
    } else {
        format!("kubeadm {name}")
    };
    let description = if name == "join" { "Both at once" } else { "" };
    TaskPlan {
        index,
        group: None,
        name: name.to_owned(),
        what: summary,
        description: description.to_owned(),
        limit: Duration::from_secs(timeout_seconds),
        force: name == "delete",
    }
}

// RENAME: node_name
pub(crate) fn name(number: u64) -> String {
    format!("joinder-control-plane-{number}")
}

impl Script {
    pub(crate) fn new() -> Self {
        let mut script = Self {
            entries: Vec::new(),
            elapsed_millis: 0,
        };
        script.publish(Event::RunStarted {
            format: FORMAT,
            run: "k3v9x2ab".into(),
            joinder: "0.1.0".into(),
            engine: "Docker 20.10".into(),
        });
        script
    }

    pub(crate) fn now(&self) -> Stamp {
        stamp(self.elapsed_millis)
    }

    pub(crate) fn publish(&mut self, event: Event) -> Entry {
        let entry = Entry {
            seq: self.entries.len() as u64 + 1,
            at: self.now(),
            event,
        };
        self.elapsed_millis += 100;
        self.entries.push(entry.clone());
        entry
    }

    /// Publishes the start of a run with one case, which has these tasks with their limits in seconds.
    pub(crate) fn start_case(&mut self, tasks: &[(&str, u64)]) -> Entry {
        self.case((1, 1), "parallel", &[], tasks)
    }

    // RENAME: start_matrix_case
    pub(crate) fn case(
        &mut self,
        (index, case_count): (usize, usize),
        name: &str,
        matrix_values: &[(&str, &str)],
        tasks: &[(&str, u64)],
    ) -> Entry {
        let mut repeat_command = "joinder run workflows/join/parallel.yaml".to_owned();
        for (axis, value) in matrix_values {
            repeat_command.extend([" --case ", axis, "=", value]);
        }
        let folder = if case_count == 1 {
            String::new()
        } else {
            format!("{index:02}-case")
        };
        let tasks = tasks
            .iter()
            .zip(1..)
            .map(|((name, timeout), index)| task_plan(index, name, *timeout))
            .collect();

        self.publish(Event::CaseStarted {
            index,
            of: case_count,
            case: name.into(),
            language: 2,
            choice: matrix_values
                .iter()
                .map(|&(axis, value)| (axis.to_owned(), value.to_owned()))
                .collect(),
            repeat: repeat_command,
            folder,
            file: "workflows/join/parallel.yaml".into(),
            summary: "Two control planes join at once".into(),
            tasks,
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

    // RENAME: start_task
    pub(crate) fn starts(&mut self, index: usize, name: &str) -> Entry {
        self.publish(Event::TaskStarted {
            index,
            name: name.into(),
        })
    }

    // RENAME: finish_task
    pub(crate) fn ends(
        &mut self,
        index: usize,
        name: &str,
        outcome: Outcome,
        counts_as_failure: bool,
    ) -> Entry {
        let duration = match outcome {
            Outcome::Skipped { .. } => Duration::ZERO,
            _ => Duration::from_millis(12_345),
        };
        self.publish(Event::TaskFinished {
            index,
            name: name.into(),
            outcome,
            counts: counts_as_failure,
            took: duration,
        })
    }

    // RENAME: publish_judgement
    pub(crate) fn judges(&mut self, index: usize, task: &str, judgement: Judgement) -> Entry {
        self.publish(Event::Judged {
            index,
            task: task.into(),
            judgement,
        })
    }

    // RENAME: publish_output
    pub(crate) fn output(&mut self, index: usize, node: &str, line: &str) -> Entry {
        self.publish(Event::Output {
            index,
            node: node.into(),
            error: false,
            line: line.into(),
        })
    }

    /// Publishes an operation that ends now.
    // RENAME: finish_operation
    pub(crate) fn worked(&mut self, operation: Work, target: &str, millis: u64) -> Entry {
        self.publish(Event::Worked {
            work: operation,
            on: target.into(),
            began: stamp(self.elapsed_millis.saturating_sub(millis)),
            took: Duration::from_millis(millis),
        })
    }

    // RENAME: start_kubeadm
    pub(crate) fn kubeadm(&mut self, node: &str, command: &str) -> Entry {
        let argv = ["kubeadm", command, "--config", "/kind/kubeadm.conf"]
            .map(str::to_owned)
            .into();
        self.publish(Event::KubeadmStarted {
            node: node.into(),
            argv,
        })
    }

    // RENAME: publish_kubeadm_line
    pub(crate) fn kubeadm_line(&mut self, node: &str, line: &str) -> Entry {
        self.publish(Event::KubeadmLine {
            node: node.into(),
            seen: self.now(),
            line: line.into(),
        })
    }

    // RENAME: enter_phase
    pub(crate) fn phase(&mut self, node: &str, phase: &str) -> Entry {
        self.publish(Event::KubeadmPhase {
            node: node.into(),
            seen: self.now(),
            phase: phase.into(),
        })
    }

    fn finish_kubeadm(&mut self, node: &str, code: Option<i32>, error: Option<&str>) -> Entry {
        let took = Duration::from_secs(9);
        self.publish(Event::KubeadmFinished {
            node: node.into(),
            code,
            phase: Some("etcd".into()),
            error: error.map(str::to_owned),
            took,
        })
    }

    // RENAME: publish_member_list
    pub(crate) fn list(&mut self, node: &str, members: Vec<Member>) -> Entry {
        let sample = EtcdSample {
            members: Some(members),
            gap_ms: Some(50),
            ..empty_sample(self.now())
        };
        self.publish(Event::Etcd {
            node: node.into(),
            sample,
        })
    }

    /// Publishes the list of the first control plane, in which it is a voter itself.
    fn list_after_first(&mut self, others: &[Member]) {
        let mut members = vec![voter(1)];
        members.extend_from_slice(others);
        self.list(&name(1), members);
    }

    // RENAME: publish_milestone
    pub(crate) fn member(&mut self, id: u64, name: &str, milestone: Moment) -> Entry {
        self.publish(Event::Member {
            id: MemberId(id),
            name: name.into(),
            moment: milestone,
            seen: self.now(),
        })
    }

    pub(crate) fn finish(mut self, exit: u8) -> Self {
        let took = Duration::from_millis(self.elapsed_millis);
        self.publish(Event::RunFinished { exit, took });
        self
    }

    // RENAME: finish_case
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

    /// One control plane exists, and so many nodes that have not joined yet.
    // RENAME: after_init
    pub(crate) fn grown(other_nodes: u64) -> Self {
        let mut script = Self::new();
        script.start_case(&[("init", 300), ("join", 300), ("delete", 120)]);
        script.starts(1, "init");

        for number in 1..=other_nodes + 1 {
            script.worked(Work::CreateNode, &name(number), 200 + number);
            script.worked(Work::Boot, &name(number), 900 + number);
            script.publish(Event::NodeUp {
                node: name(number),
                address: node_address(number),
                role: None,
            });
        }
        script.worked(Work::CreateNodes, "joinder", 1_600);

        script.kubeadm(&name(1), "init");
        script.phase(&name(1), "etcd");
        script.list_after_first(&[]);
        script.member(1, &name(1), Moment::Founded);
        script.member(1, &name(1), Moment::Started);
        script.finish_kubeadm(&name(1), Some(0), None);
        script.worked(Work::Init, &name(1), 7_500);

        let members = Judgement {
            wanted: "voters 1".into(),
            ..judged("members", Verdict::Pass, "voters 1", &[])
        };
        script.judges(1, "init", members);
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
        script.list_after_first(&[learner(2, "")]);
        script.member(2, "", Moment::Announced);
        script.list_after_first(&[learner(2, &name(2))]);
        script.member(2, &name(2), Moment::Started);
        script.list_after_first(&[voter(2)]);
        script.member(2, &name(2), Moment::Promoted);
        script.finish_kubeadm(&name(2), Some(0), None);
        script.worked(Work::Join, &name(2), 9_200);

        script.phase(&name(3), "etcd");
        script.list_after_first(&[voter(2), learner(3, "")]);
        script.member(3, "", Moment::Announced);
        script
    }

    fn joined() -> Self {
        let mut script = Self::joining();
        script.member(3, &name(3), Moment::Started);
        script.list_after_first(&[voter(2), voter(3)]);
        script.member(3, &name(3), Moment::Promoted);
        script.finish_kubeadm(&name(3), Some(0), None);
        script.worked(Work::Join, &name(3), 20_400);

        script.worked(Work::Joins, "joinder", 20_500);
        script.worked(Work::Ready, "joinder", 1_700);
        script.judge_join("members", Verdict::Pass, "voters 3, learners 0");
        script
    }

    /// Publishes a verdict without evidence on the second task, `join`.
    fn judge_join(&mut self, name: &str, verdict: Verdict, actual: &str) {
        self.judges(2, "join", judged(name, verdict, actual, &[]));
    }

    /// Publishes a verdict on the second member's promotion, with the lists that show it.
    fn judge_promotion(&mut self, verdict: Verdict, actual: &str) {
        let evidence = [self.seq_of_announcement(), self.seq_of_promotion()];
        let judgement = judged(
            &format!("promotion {}", name(2)),
            verdict,
            actual,
            &evidence,
        );
        self.judges(2, "join", judgement);
    }

    fn judge_invariant(&mut self, name: &str, verdict: Verdict, actual: &str, evidence: &[u64]) {
        let judgement = Judgement {
            wanted: format!("what {name} wants"),
            ..judged(name, verdict, actual, evidence)
        };
        self.judges(0, INVARIANTS, judgement);
    }

    fn delete_and_finish(mut self, exit_code: u8, leftovers: &[&str]) -> Self {
        self.starts(3, "delete");
        self.worked(Work::Delete, "joinder", 1_500);
        self.publish(Event::Cleaned {
            removed: vec!["a".into(), "b".into()],
            left: leftovers.iter().copied().map(str::to_owned).collect(),
        });
        self.ends(3, "delete", Outcome::Passed, false);
        self.finish(exit_code)
    }

    pub(crate) fn passing() -> Self {
        let mut script = Self::joined();
        script.judge_promotion(Verdict::Pass, "400ms (350ms to 450ms)");
        script.ends(2, "join", Outcome::Passed, false);
        script.delete_and_finish(0, &[])
    }

    /// A join fails, and with it `members` and a promotion; another promotion is a known failure, and one verdict is inconclusive.
    pub(crate) fn failing() -> Self {
        let mut script = Self::joining();
        for number in 1..=25 {
            script.output(2, &name(3), &format!("line {number} of the output"));
        }
        script.kubeadm_line(
            &name(3),
            "[etcd] Waiting for the new etcd member to join the cluster",
        );
        script.finish_kubeadm(
            &name(3),
            Some(1),
            Some("error execution phase etcd-join: can only promote a learner member"),
        );

        script.judge_join("members", Verdict::Fail, "voters 2, learners 1");
        script.judge_promotion(Verdict::Fail, "31.0s");
        script.judge_join(
            "promotion of the last",
            Verdict::Inconclusive,
            "the sampler missed ticks",
        );
        script.judge_join(
            "joins",
            Verdict::Known,
            "kubernetes/kubeadm#3317: can only promote a learner",
        );

        let reason = format!(
            "1 of 2 joins failed:\n{}: can only promote a learner member",
            name(3)
        );
        script.ends(2, "join", Outcome::Failed { reason }, true);
        script.delete_and_finish(100, &[])
    }

    /// An invariant breaks during a join; another one holds, and one could not be observed.
    // RENAME: with_broken_invariant
    pub(crate) fn broken() -> Self {
        let mut script = Self::joining();
        let evidence = [script.seq_of_announcement()];
        script.judge_invariant(
            "I2 same-list",
            Verdict::Fail,
            "for 3.0s they differ",
            &evidence,
        );
        script.ends(2, "join", Outcome::Stopped, false);
        script.starts(3, "delete");
        script.ends(3, "delete", Outcome::Passed, false);

        script.judge_invariant(
            "I1 one-cluster",
            Verdict::Pass,
            "c1, of 3 members",
            &evidence,
        );
        script.judge_invariant(
            "I6 write-gap",
            Verdict::Inconclusive,
            "no client wrote",
            &[],
        );
        script.judge_invariant(
            "I12 cause",
            Verdict::NotApplicable,
            "no kubeadm failed",
            &[],
        );
        script.case_finishes(1, Some("I2 same-list"));
        script.finish(100)
    }

    /// A signal arrives during a join.
    pub(crate) fn stopped() -> Self {
        let mut script = Self::joining();
        script.ends(2, "join", Outcome::Stopped, false);
        script.delete_and_finish(143, &[])
    }

    /// One verdict is inconclusive.
    pub(crate) fn inconclusive() -> Self {
        let mut script = Self::joined();
        script.judge_join(
            "promotion",
            Verdict::Inconclusive,
            "no learner was seen in this step",
        );
        script.ends(2, "join", Outcome::Passed, false);
        script.delete_and_finish(102, &[])
    }

    /// A network could not be removed.
    // RENAME: with_leftovers
    pub(crate) fn left() -> Self {
        let mut script = Self::joined();
        script.ends(2, "join", Outcome::Passed, false);
        script.delete_and_finish(101, &["network joinder: it has endpoints"])
    }

    /// A group of a join and a command, both running; the command started last.
    pub(crate) fn grouped() -> Self {
        let mut script = Self::new();
        script.start_case(&[
            ("together", 600),
            ("join others", 300),
            ("exec in all", 300),
        ]);
        if let Event::CaseStarted { tasks, .. } = script.last_event_mut() {
            for task in &mut tasks[1..] {
                task.group = Some(1);
            }
        }

        script.starts(1, "together");
        script.starts(2, "join others");
        script.starts(3, "exec in all");
        script
    }

    /// Three cases of a matrix: passed, failed, and one without a result.
    pub(crate) fn matrix() -> Self {
        let mut script = Self::new();
        script.init_matrix_case(1, "serial", Outcome::Passed);
        script.starts(2, "delete");
        script.ends(2, "delete", Outcome::Passed, false);
        script.case_finishes(1, None);

        script.init_matrix_case(
            2,
            "parallel",
            Outcome::TimedOut {
                limit: Duration::from_mins(5),
            },
        );
        script.starts(2, "delete");
        script.ends(2, "delete", Outcome::Passed, false);
        script.case_finishes(2, Some("init"));

        script.init_matrix_case(3, "it's all", Outcome::Passed);
        script.ends(2, "delete", Outcome::Stopped, false);
        script.finish(130)
    }

    /// Starts one of three cases, and runs its task `init`.
    fn init_matrix_case(&mut self, index: usize, order: &str, outcome: Outcome) {
        let name = format!("parallel order={order}");
        self.case(
            (index, 3),
            &name,
            &[("order", order)],
            &[("init", 300), ("delete", 120)],
        );

        let failed = !outcome.passed();
        self.starts(1, "init");
        self.ends(1, "init", outcome, failed);
    }

    /// Ten rounds of one case: eight passed, one failed, one was inconclusive.
    pub(crate) fn rounds() -> Self {
        let mut script = Self::new();
        for number in 1..=10 {
            let fails = number == 4;
            let is_inconclusive = number == 7;

            script.case(
                (number, 10),
                &format!("parallel round {number}"),
                &[],
                &[("join", 300)],
            );
            if let Event::CaseStarted { round, rounds, .. } = script.last_event_mut() {
                *round = u32::try_from(number).expect("small");
                *rounds = 10;
            }

            script.starts(1, "join");
            script.worked(Work::Joins, "joinder", 20_000 + 100 * number as u64);
            if fails {
                let members = judged("members", Verdict::Fail, "voters 2, learners 1", &[]);
                script.judges(1, "join", members);
            }
            if is_inconclusive {
                let promotion = judged(
                    "promotion",
                    Verdict::Inconclusive,
                    "no learner was seen in this step",
                    &[],
                );
                script.judges(1, "join", promotion);
            }
            script.ends(1, "join", Outcome::Passed, fails);

            script.case_finishes(number, fails.then_some("join"));
            if let Event::CaseFinished { inconclusive, .. } = script.last_event_mut() {
                *inconclusive = is_inconclusive;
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

    fn last_event_mut(&mut self) -> &mut Event {
        &mut self.entries.last_mut().expect("an event").event
    }

    fn seq_of_announcement(&self) -> u64 {
        self.seq_of_first_list_with(&learner(2, ""))
    }

    fn seq_of_promotion(&self) -> u64 {
        self.seq_of_first_list_with(&voter(2))
    }

    fn seq_of_first_list_with(&self, member: &Member) -> u64 {
        for entry in &self.entries {
            if let Event::Etcd { sample, .. } = &entry.event
                && let Some(members) = &sample.members
                && members.contains(member)
            {
                return entry.seq;
            }
        }
        panic!("no list has {member:?}")
    }
}

fn node_address(number: u64) -> Ipv4Addr {
    let subnet = u8::try_from(number / 200).expect("few");
    let host = u8::try_from(number % 200 + 2).expect("few");
    Ipv4Addr::new(10, 0, subnet, host)
}

/// The member of the node with this number.
fn voter(number: u64) -> Member {
    Member {
        id: MemberId(number),
        name: name(number),
        peer_urls: vec![format!("https://{}:2380", node_address(number))],
        learner: false,
    }
}

fn learner(number: u64, name: &str) -> Member {
    Member {
        name: name.into(),
        learner: true,
        ..voter(number)
    }
}
