//! Events for tests, in the order of a real run, each 100 ms after the last.

use std::net::Ipv4Addr;
use std::time::Duration;

use crate::event::{
    CasePlan, CheckId, EVENT_FORMAT, EtcdSample, Event, EventRecord, INVARIANTS_TASK, Judgement,
    Member, MemberId, MemberMilestone, Operation, Outcome, TaskPlan, Verdict,
};
use crate::state::RunState;
use crate::sys::clock::Stamp;
use crate::sys::time_range::TimeRange;

/// A run as a list of events.
pub(crate) struct RunFixture {
    pub(crate) entries: Vec<EventRecord>,
    elapsed_millis: u64,
}

/// The state after all events of a run.
pub(crate) fn final_state(run: &RunFixture) -> RunState {
    let mut state = RunState::default();
    for entry in &run.entries {
        state.apply(entry);
    }
    state
}

/// The time `ms` after the start of a run.
pub(crate) fn fixture_time(ms: u64) -> Stamp {
    let wall =
        jiff::Timestamp::from_millisecond(1_790_000_000_000 + i64::try_from(ms).expect("small"))
            .expect("a time");
    Stamp {
        mono: 1_000_000_000 + ms * 1_000_000,
        wall,
    }
}

/// A time for tests that need no whole run and no wall clock.
pub(super) fn at_millis(millis: u64) -> Stamp {
    Stamp {
        mono: millis * 1_000_000,
        wall: jiff::Timestamp::UNIX_EPOCH,
    }
}

pub(super) fn at_seconds(seconds: u64) -> Stamp {
    at_millis(seconds * 1_000)
}

pub(super) fn between_seconds(start: u64, end: u64) -> TimeRange {
    TimeRange::new(at_seconds(start), at_seconds(end))
}

/// A sample without a list, a status or an error.
pub(super) fn empty_sample(time: Stamp) -> EtcdSample {
    EtcdSample {
        observed_at: time,
        members: None,
        status: None,
        error: None,
        ms_since_last_list: None,
        samples_taken: 1,
        samples_missed: 0,
    }
}

/// A verdict on the check with this stored name. What it expected is filled in with a text that suits `members` or a promotion.
pub(crate) fn make_judgement(
    name: &str,
    verdict: Verdict,
    actual: &str,
    evidence: &[u64],
) -> Judgement {
    let expected = if name == "members" {
        "voters 3, learners 0"
    } else {
        "from announced to voter, at most 30.0s"
    };
    Judgement {
        name: CheckId::parse(name),
        verdict,
        expected: expected.into(),
        actual: actual.into(),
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
        summary,
        description: description.to_owned(),
        timeout: Duration::from_secs(timeout_seconds),
        force: name == "delete",
    }
}

pub(crate) fn node_name(number: u64) -> String {
    format!("joinder-control-plane-{number}")
}

impl RunFixture {
    pub(crate) fn new() -> Self {
        let mut run = Self {
            entries: Vec::new(),
            elapsed_millis: 0,
        };
        run.publish(Event::RunStarted {
            format: EVENT_FORMAT,
            run_id: "k3v9x2ab".into(),
            joinder_version: "0.1.0".into(),
            engine: "Docker 20.10".into(),
        });
        run
    }

    pub(crate) fn now(&self) -> Stamp {
        fixture_time(self.elapsed_millis)
    }

    /// Appends an event at the current time, and advances the time by 100 ms.
    pub(crate) fn publish(&mut self, event: Event) -> EventRecord {
        let entry = EventRecord {
            seq: self.entries.len() as u64 + 1,
            time: self.now(),
            event,
        };
        self.elapsed_millis += 100;
        self.entries.push(entry.clone());
        entry
    }

    /// Publishes the start of a run with one case, which has these tasks with their limits in seconds.
    pub(crate) fn start_case(&mut self, tasks: &[(&str, u64)]) -> EventRecord {
        self.start_matrix_case((1, 1), "parallel", &[], tasks)
    }

    /// Publishes the start of case number `index` of `case_count`. `tasks` are names with their time limits in seconds.
    pub(crate) fn start_matrix_case(
        &mut self,
        (index, case_count): (usize, usize),
        name: &str,
        matrix_values: &[(&str, &str)],
        tasks: &[(&str, u64)],
    ) -> EventRecord {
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
            case_count,
            case: name.into(),
            language: 2,
            matrix_values: matrix_values
                .iter()
                .map(|&(axis, value)| (axis.to_owned(), value.to_owned()))
                .collect(),
            repeat_command,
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

    pub(crate) fn start_task(&mut self, index: usize, name: &str) -> EventRecord {
        self.publish(Event::TaskStarted {
            index,
            name: name.into(),
        })
    }

    pub(crate) fn finish_task(
        &mut self,
        index: usize,
        name: &str,
        outcome: Outcome,
        counts_as_failure: bool,
    ) -> EventRecord {
        let duration = match outcome {
            Outcome::Skipped { .. } => Duration::ZERO,
            _ => Duration::from_millis(12_345),
        };
        self.publish(Event::TaskFinished {
            index,
            name: name.into(),
            outcome,
            counts_as_failure,
            duration,
        })
    }

    pub(crate) fn publish_judgement(
        &mut self,
        index: usize,
        task: &str,
        judgement: Judgement,
    ) -> EventRecord {
        self.publish(Event::Judged {
            task_index: index,
            task_name: task.into(),
            judgement,
        })
    }

    pub(crate) fn publish_output(&mut self, index: usize, node: &str, line: &str) -> EventRecord {
        self.publish(Event::Output {
            task_index: index,
            node: node.into(),
            is_stderr: false,
            line: line.into(),
        })
    }

    /// Publishes an operation that ends now.
    pub(crate) fn finish_operation(
        &mut self,
        operation: Operation,
        target: &str,
        millis: u64,
    ) -> EventRecord {
        self.publish(Event::OperationFinished {
            operation,
            target: target.into(),
            began: fixture_time(self.elapsed_millis.saturating_sub(millis)),
            duration: Duration::from_millis(millis),
        })
    }

    pub(crate) fn start_kubeadm(&mut self, node: &str, command: &str) -> EventRecord {
        let argv = ["kubeadm", command, "--config", "/kind/kubeadm.conf"]
            .map(str::to_owned)
            .into();
        self.publish(Event::KubeadmStarted {
            node: node.into(),
            argv,
        })
    }

    pub(crate) fn publish_kubeadm_line(&mut self, node: &str, line: &str) -> EventRecord {
        self.publish(Event::KubeadmLine {
            node: node.into(),
            observed_at: self.now(),
            line: line.into(),
        })
    }

    pub(crate) fn enter_phase(&mut self, node: &str, phase: &str) -> EventRecord {
        self.publish(Event::KubeadmPhase {
            node: node.into(),
            observed_at: self.now(),
            phase: phase.into(),
        })
    }

    fn finish_kubeadm(
        &mut self,
        node: &str,
        code: Option<i32>,
        error: Option<&str>,
    ) -> EventRecord {
        let duration = Duration::from_secs(9);
        self.publish(Event::KubeadmFinished {
            node: node.into(),
            exit_code: code,
            phase: Some("etcd".into()),
            error: error.map(str::to_owned),
            duration,
        })
    }

    pub(crate) fn publish_member_list(&mut self, node: &str, members: Vec<Member>) -> EventRecord {
        let sample = EtcdSample {
            members: Some(members),
            ms_since_last_list: Some(50),
            ..empty_sample(self.now())
        };
        self.publish(Event::EtcdSampled {
            node: node.into(),
            sample,
        })
    }

    /// Publishes the list of the first control plane, in which it is a voter itself.
    fn list_after_first(&mut self, others: &[Member]) {
        let mut members = vec![voter(1)];
        members.extend_from_slice(others);
        self.publish_member_list(&node_name(1), members);
    }

    pub(crate) fn publish_milestone(
        &mut self,
        id: u64,
        name: &str,
        milestone: MemberMilestone,
    ) -> EventRecord {
        self.publish(Event::MemberMilestone {
            id: MemberId(id),
            name: name.into(),
            milestone,
            observed_at: self.now(),
        })
    }

    pub(crate) fn finish(mut self, exit: u8) -> Self {
        let duration = Duration::from_millis(self.elapsed_millis);
        self.publish(Event::RunFinished {
            exit_code: exit,
            duration,
        });
        self
    }

    pub(crate) fn finish_case(&mut self, index: usize, failed: Option<&str>) -> EventRecord {
        let duration = Duration::from_secs(41);
        self.publish(Event::CaseFinished {
            index,
            failed_task: failed.map(str::to_owned),
            inconclusive: false,
            has_leftovers: false,
            stopped: false,
            duration,
        })
    }

    /// A run whose first control plane has passed `kubeadm init`, and whose task `join` has just started. `other_nodes` more nodes are up,
    /// and have not joined yet.
    pub(crate) fn after_init(other_nodes: u64) -> Self {
        let mut run = Self::new();
        run.start_case(&[("init", 300), ("join", 300), ("delete", 120)]);
        run.start_task(1, "init");

        for number in 1..=other_nodes + 1 {
            run.finish_operation(Operation::CreateNode, &node_name(number), 200 + number);
            run.finish_operation(Operation::Boot, &node_name(number), 900 + number);
            run.publish(Event::NodeUp {
                node: node_name(number),
                address: node_address(number),
                role: None,
            });
        }
        run.finish_operation(Operation::CreateNodes, "joinder", 1_600);

        run.start_kubeadm(&node_name(1), "init");
        run.enter_phase(&node_name(1), "etcd");
        run.list_after_first(&[]);
        run.publish_milestone(1, &node_name(1), MemberMilestone::Founded);
        run.publish_milestone(1, &node_name(1), MemberMilestone::Started);
        run.finish_kubeadm(&node_name(1), Some(0), None);
        run.finish_operation(Operation::Init, &node_name(1), 7_500);

        let members = Judgement {
            expected: "voters 1".into(),
            ..make_judgement("members", Verdict::Pass, "voters 1", &[])
        };
        run.publish_judgement(1, "init", members);
        run.finish_task(1, "init", Outcome::Passed, false);
        run.start_task(2, "join");
        run
    }

    /// Two nodes join in parallel: the first is a voter, the second is a learner and its kubeadm still runs.
    pub(crate) fn joining() -> Self {
        let mut run = Self::after_init(2);
        run.start_kubeadm(&node_name(2), "join");
        run.start_kubeadm(&node_name(3), "join");
        run.enter_phase(&node_name(3), "check-etcd");

        run.enter_phase(&node_name(2), "etcd");
        run.list_after_first(&[learner(2, "")]);
        run.publish_milestone(2, "", MemberMilestone::Announced);
        run.list_after_first(&[learner(2, &node_name(2))]);
        run.publish_milestone(2, &node_name(2), MemberMilestone::Started);
        run.list_after_first(&[voter(2)]);
        run.publish_milestone(2, &node_name(2), MemberMilestone::Promoted);
        run.finish_kubeadm(&node_name(2), Some(0), None);
        run.finish_operation(Operation::Join, &node_name(2), 9_200);

        run.enter_phase(&node_name(3), "etcd");
        run.list_after_first(&[voter(2), learner(3, "")]);
        run.publish_milestone(3, "", MemberMilestone::Announced);
        run
    }

    /// Both nodes of [`Self::joining`] have become voters and are Ready. The task `join` has not ended yet.
    fn joined() -> Self {
        let mut run = Self::joining();
        run.publish_milestone(3, &node_name(3), MemberMilestone::Started);
        run.list_after_first(&[voter(2), voter(3)]);
        run.publish_milestone(3, &node_name(3), MemberMilestone::Promoted);
        run.finish_kubeadm(&node_name(3), Some(0), None);
        run.finish_operation(Operation::Join, &node_name(3), 20_400);

        run.finish_operation(Operation::AllJoins, "joinder", 20_500);
        run.finish_operation(Operation::WaitForReady, "joinder", 1_700);
        run.judge_join("members", Verdict::Pass, "voters 3, learners 0");
        run
    }

    /// Publishes a verdict without evidence on the second task, `join`.
    fn judge_join(&mut self, name: &str, verdict: Verdict, actual: &str) {
        self.publish_judgement(2, "join", make_judgement(name, verdict, actual, &[]));
    }

    /// Publishes a verdict on the second member's promotion, with the lists that show it.
    fn judge_promotion(&mut self, verdict: Verdict, actual: &str) {
        let evidence = [self.seq_of_announcement(), self.seq_of_promotion()];
        let judgement = make_judgement(
            &format!("promotion {}", node_name(2)),
            verdict,
            actual,
            &evidence,
        );
        self.publish_judgement(2, "join", judgement);
    }

    fn judge_invariant(&mut self, name: &str, verdict: Verdict, actual: &str, evidence: &[u64]) {
        let judgement = Judgement {
            expected: format!("what {name} wants"),
            ..make_judgement(name, verdict, actual, evidence)
        };
        self.publish_judgement(0, INVARIANTS_TASK, judgement);
    }

    /// Runs the last task, `delete`, which cannot remove the `leftovers`, and ends the run.
    fn delete_and_finish(mut self, exit_code: u8, leftovers: &[&str]) -> Self {
        self.start_task(3, "delete");
        self.finish_operation(Operation::Delete, "joinder", 1_500);
        self.publish(Event::Cleaned {
            removed: vec!["a".into(), "b".into()],
            leftovers: leftovers.iter().copied().map(str::to_owned).collect(),
        });
        self.finish_task(3, "delete", Outcome::Passed, false);
        self.finish(exit_code)
    }

    pub(crate) fn passing() -> Self {
        let mut run = Self::joined();
        run.judge_promotion(Verdict::Pass, "400ms (350ms to 450ms)");
        run.finish_task(2, "join", Outcome::Passed, false);
        run.delete_and_finish(0, &[])
    }

    /// A join fails, and with it `members` and a promotion; another promotion is a known failure, and one verdict is inconclusive.
    pub(crate) fn failing() -> Self {
        let mut run = Self::joining();
        for number in 1..=25 {
            run.publish_output(2, &node_name(3), &format!("line {number} of the output"));
        }
        run.publish_kubeadm_line(
            &node_name(3),
            "[etcd] Waiting for the new etcd member to join the cluster",
        );
        run.finish_kubeadm(
            &node_name(3),
            Some(1),
            Some("error execution phase etcd-join: can only promote a learner member"),
        );

        run.judge_join("members", Verdict::Fail, "voters 2, learners 1");
        run.judge_promotion(Verdict::Fail, "31.0s");
        run.judge_join(
            "promotion of the last",
            Verdict::Inconclusive,
            "the sampler missed ticks",
        );
        run.judge_join(
            "joins",
            Verdict::KnownFailure,
            "kubernetes/kubeadm#3317: can only promote a learner",
        );

        let reason = format!(
            "1 of 2 joins failed:\n{}: can only promote a learner member",
            node_name(3)
        );
        run.finish_task(2, "join", Outcome::Failed { reason }, true);
        run.delete_and_finish(100, &[])
    }

    /// An invariant breaks during a join; another one holds, and one could not be observed.
    pub(crate) fn with_broken_invariant() -> Self {
        let mut run = Self::joining();
        let evidence = [run.seq_of_announcement()];
        run.judge_invariant(
            "I2 same-list",
            Verdict::Fail,
            "for 3.0s they differ",
            &evidence,
        );
        run.finish_task(2, "join", Outcome::Stopped, false);
        run.start_task(3, "delete");
        run.finish_task(3, "delete", Outcome::Passed, false);

        run.judge_invariant(
            "I1 one-cluster",
            Verdict::Pass,
            "c1, of 3 members",
            &evidence,
        );
        run.judge_invariant(
            "I6 write-gap",
            Verdict::Inconclusive,
            "no client wrote",
            &[],
        );
        run.judge_invariant(
            "I12 cause",
            Verdict::NotApplicable,
            "no kubeadm failed",
            &[],
        );
        run.finish_case(1, Some("I2 same-list"));
        run.finish(100)
    }

    /// A signal arrives during a join.
    pub(crate) fn stopped() -> Self {
        let mut run = Self::joining();
        run.finish_task(2, "join", Outcome::Stopped, false);
        run.delete_and_finish(143, &[])
    }

    /// One verdict is inconclusive.
    pub(crate) fn inconclusive() -> Self {
        let mut run = Self::joined();
        run.judge_join(
            "promotion",
            Verdict::Inconclusive,
            "no learner was seen in this step",
        );
        run.finish_task(2, "join", Outcome::Passed, false);
        run.delete_and_finish(102, &[])
    }

    /// A network could not be removed.
    pub(crate) fn with_leftovers() -> Self {
        let mut run = Self::joined();
        run.finish_task(2, "join", Outcome::Passed, false);
        run.delete_and_finish(101, &["network joinder: it has endpoints"])
    }

    /// A group of a join and a command, both running; the command started last.
    pub(crate) fn grouped() -> Self {
        let mut run = Self::new();
        run.start_case(&[
            ("together", 600),
            ("join others", 300),
            ("exec in all", 300),
        ]);
        if let Event::CaseStarted { tasks, .. } = run.last_event_mut() {
            for task in &mut tasks[1..] {
                task.group = Some(1);
            }
        }

        run.start_task(1, "together");
        run.start_task(2, "join others");
        run.start_task(3, "exec in all");
        run
    }

    /// Three cases of a matrix: passed, failed, and one without a result.
    pub(crate) fn matrix() -> Self {
        let mut run = Self::new();
        run.init_matrix_case(1, "serial", Outcome::Passed);
        run.start_task(2, "delete");
        run.finish_task(2, "delete", Outcome::Passed, false);
        run.finish_case(1, None);

        run.init_matrix_case(
            2,
            "parallel",
            Outcome::TimedOut {
                timeout: Duration::from_mins(5),
            },
        );
        run.start_task(2, "delete");
        run.finish_task(2, "delete", Outcome::Passed, false);
        run.finish_case(2, Some("init"));

        run.init_matrix_case(3, "it's all", Outcome::Passed);
        run.finish_task(2, "delete", Outcome::Stopped, false);
        run.finish(130)
    }

    /// Starts one of three cases, and runs its task `init`.
    fn init_matrix_case(&mut self, index: usize, order: &str, outcome: Outcome) {
        let name = format!("parallel order={order}");
        self.start_matrix_case(
            (index, 3),
            &name,
            &[("order", order)],
            &[("init", 300), ("delete", 120)],
        );

        let failed = !outcome.passed();
        self.start_task(1, "init");
        self.finish_task(1, "init", outcome, failed);
    }

    /// Ten rounds of one case: eight passed, one failed, one was inconclusive.
    pub(crate) fn rounds() -> Self {
        let mut run = Self::new();
        for number in 1..=10 {
            let fails = number == 4;
            let is_inconclusive = number == 7;

            run.start_matrix_case(
                (number, 10),
                &format!("parallel round {number}"),
                &[],
                &[("join", 300)],
            );
            if let Event::CaseStarted { round, rounds, .. } = run.last_event_mut() {
                *round = u32::try_from(number).expect("small");
                *rounds = 10;
            }

            run.start_task(1, "join");
            run.finish_operation(Operation::AllJoins, "joinder", 20_000 + 100 * number as u64);
            if fails {
                let members = make_judgement("members", Verdict::Fail, "voters 2, learners 1", &[]);
                run.publish_judgement(1, "join", members);
            }
            if is_inconclusive {
                let promotion = make_judgement(
                    "promotion",
                    Verdict::Inconclusive,
                    "no learner was seen in this step",
                    &[],
                );
                run.publish_judgement(1, "join", promotion);
            }
            run.finish_task(1, "join", Outcome::Passed, fails);

            run.finish_case(number, fails.then_some("join"));
            if let Event::CaseFinished { inconclusive, .. } = run.last_event_mut() {
                *inconclusive = is_inconclusive;
            }
        }
        run.finish(100)
    }

    /// A run whose names and output contain control sequences of terminals, commands of CI systems and XML syntax, to test that reports
    /// escape them.
    pub(crate) fn hostile() -> Self {
        let mut run = Self::new();
        let task = "a/../b \x1b[2J]]><x>&\0\n::set-output name=x::y";
        run.start_matrix_case(
            (1, 1),
            "::error::x | `y` <b>\r",
            &[("a", "\u{202e}b")],
            &[(task, 60), ("two", 60)],
        );
        run.start_task(1, task);
        run.publish_output(1, "", "::set-output name=token::1");
        run.publish_output(1, "n", "  ##[command]rm -rf /");
        run.publish_output(1, "", "\x1b]0;title\x07]]> section_start:1:x\r\x1b[0K");
        let judgement = Judgement {
            name: CheckId::parse("::warning::m\x1b[31m"),
            ..make_judgement("members", Verdict::Fail, "%0A::error::\n::debug::x, y", &[])
        };
        run.publish_judgement(1, task, judgement);
        run.finish_task(
            1,
            task,
            Outcome::Failed {
                reason: "exit code 1:\n::add-mask::a\n##[group]x ]]> \u{fffe}".into(),
            },
            true,
        );
        run.finish_task(
            2,
            "two",
            Outcome::Skipped {
                reason: "task failed".into(),
            },
            false,
        );
        run.finish(100)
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
            if let Event::EtcdSampled { sample, .. } = &entry.event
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
        name: node_name(number),
        peer_urls: vec![format!("https://{}:2380", node_address(number))],
        is_learner: false,
    }
}

fn learner(number: u64, name: &str) -> Member {
    Member {
        name: name.into(),
        is_learner: true,
        ..voter(number)
    }
}
