//! Events for tests, in the order of a real run, each 100 ms after the last.

use std::net::Ipv4Addr;
use std::time::Duration;

use crate::event::{
    CallKind, CallOutcome, CasePlan, CheckId, ClientCall, EVENT_FORMAT, EtcdMetrics, EtcdSample,
    Event, EventRecord, INVARIANTS_TASK, INVARIANTS_TASK_INDEX, Judgement, Member, MemberId,
    MemberMilestone, MemberStatus, Operation, Outcome, ResourceUsage, TaskPlan, Verdict,
};
use crate::state::RunState;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

// The numbers of the tasks in a run that begins with `after_init`.
const INIT_TASK: usize = 1;
const JOIN_TASK: usize = 2;
const DELETE_TASK: usize = 3;

// joinder's exit codes.
const EXIT_PASSED: u8 = 0;
const EXIT_FAILED: u8 = 100;
const EXIT_LEFTOVERS: u8 = 101;
const EXIT_INCONCLUSIVE: u8 = 102;
const EXIT_SIGINT: u8 = 130;
const EXIT_SIGTERM: u8 = 143;

/// The number of a case and the count of cases, in a run that has only one.
const ONLY_CASE: (usize, usize) = (1, 1);
const CLUSTER_NAME: &str = "joinder";
/// etcd lists a member without a name until it has started.
const NO_NAME: &str = "";
const NO_EVIDENCE: &[u64] = &[];

/// A run as a list of events.
pub struct RunFixture {
    pub entries: Vec<EventRecord>,
    elapsed_millis: u64,
}

/// The state after all events of a run.
pub fn final_state(run: &RunFixture) -> RunState {
    let mut state = RunState::default();
    for entry in &run.entries {
        state.apply(entry);
    }
    state
}

/// The time `ms` after the start of a run.
pub fn fixture_time(ms: u64) -> Stamp {
    let wall =
        jiff::Timestamp::from_millisecond(1_790_000_000_000 + i64::try_from(ms).expect("small"))
            .expect("a time");
    Stamp {
        mono: 1_000_000_000 + ms * 1_000_000,
        wall,
    }
}

/// A time for tests that need no whole run and no wall clock.
pub fn at_millis(millis: u64) -> Stamp {
    Stamp {
        mono: millis * 1_000_000,
        wall: jiff::Timestamp::UNIX_EPOCH,
    }
}

pub fn at_seconds(seconds: u64) -> Stamp {
    at_millis(seconds * 1_000)
}

pub fn between_seconds(start: u64, end: u64) -> TimeRange {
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

/// One of each kind of sample, and a call of a client. No text is empty.
pub fn frequent_events() -> Vec<EventRecord> {
    let (node, time) = (node_name(1), fixture_time(0));
    let member = Member {
        name: node.clone(),
        peer_urls: vec!["https://10.0.0.1:2380".into()],
        ..Member::default()
    };
    let status = MemberStatus {
        version: "3.6.16".into(),
        ..MemberStatus::default()
    };
    let call = ClientCall {
        client: "reader".into(),
        node: node.clone(),
        kind: CallKind::Read,
        key: "register/0".into(),
        value: Some(7),
        began: time,
        ended: fixture_time(20),
        outcome: CallOutcome::Ok,
        revision: 9,
    };

    let mut run = RunFixture::new();
    run.publish(Event::ClientCallFinished { call });
    run.publish(Event::UsageSampled {
        node: node.clone(),
        component: "etcd".into(),
        observed_at: time,
        usage: ResourceUsage::default(),
    });
    run.publish(Event::MetricsSampled {
        node: node.clone(),
        observed_at: time,
        metrics: EtcdMetrics::default(),
    });
    let sample = EtcdSample {
        members: Some(vec![member]),
        status: Some(status),
        ..empty_sample(time)
    };
    run.publish(Event::EtcdSampled { node, sample });
    run.entries.split_off(1)
}

/// A verdict on the check with this stored name. What it expected is filled in with a text that suits `members` or a promotion.
pub fn make_judgement(name: &str, verdict: Verdict, actual: &str, evidence: &[u64]) -> Judgement {
    let expected = if name == "members" {
        "voters 3, learners 0"
    } else {
        "from announced to voter, at most 30.0s"
    };
    Judgement {
        evidence: evidence.to_vec(),
        ..Judgement::new(CheckId::parse(name), verdict, expected, actual)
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
        ..TaskPlan::default()
    }
}

pub fn node_name(number: u64) -> String {
    format!("joinder-control-plane-{number}")
}

impl Default for RunFixture {
    fn default() -> Self {
        Self::new()
    }
}

impl RunFixture {
    pub fn new() -> Self {
        let mut run = Self {
            entries: Vec::new(),
            elapsed_millis: 0,
        };
        run.publish(Event::RunStarted {
            format: EVENT_FORMAT,
            run_id: "k3v9x2ab".into(),
            joinder_version: "0.1.0".into(),
            commit: None,
            engine: "Docker 20.10".into(),
        });
        run
    }

    pub fn now(&self) -> Stamp {
        fixture_time(self.elapsed_millis)
    }

    /// Appends an event at the current time, and advances the time by 100 ms.
    pub fn publish(&mut self, event: Event) -> EventRecord {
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
    pub fn start_case(&mut self, tasks: &[(&str, u64)]) -> EventRecord {
        self.start_matrix_case(ONLY_CASE, "parallel", &[], tasks)
    }

    /// Publishes the start of case number `index` of `case_count`. A case is a workflow with one value for each variable (axis) of its
    /// matrix. `tasks` are names with their time limits in seconds. Everything else in the event is an arbitrary example.
    pub fn start_matrix_case(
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
            plan: Box::new(CasePlan {
                requires_evidence: true,
                ..CasePlan::default()
            }),
        })
    }

    pub fn start_task(&mut self, index: usize, name: &str) -> EventRecord {
        self.publish(Event::TaskStarted {
            index,
            name: name.into(),
        })
    }

    pub fn finish_task(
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

    pub fn publish_judgement(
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

    pub fn publish_output(&mut self, index: usize, node: &str, line: &str) -> EventRecord {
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

    pub fn start_kubeadm(&mut self, node: &str, command: &str) -> EventRecord {
        let argv = ["kubeadm", command, "--config", "/kind/kubeadm.conf"]
            .map(str::to_owned)
            .into();
        self.publish(Event::KubeadmStarted {
            node: node.into(),
            argv,
            pid: None,
        })
    }

    pub fn publish_kubeadm_line(&mut self, node: &str, line: &str) -> EventRecord {
        self.publish(Event::KubeadmLine {
            node: node.into(),
            observed_at: self.now(),
            line: line.into(),
            pid: None,
        })
    }

    pub(crate) fn enter_phase(&mut self, node: &str, phase: &str) -> EventRecord {
        self.publish(Event::KubeadmPhase {
            node: node.into(),
            observed_at: self.now(),
            phase: phase.into(),
            pid: None,
        })
    }

    fn pass_kubeadm(&mut self, node: &str) {
        self.finish_kubeadm(node, 0, None);
    }

    fn fail_kubeadm(&mut self, node: &str, error: &str) {
        self.finish_kubeadm(node, 1, Some(error));
    }

    fn finish_kubeadm(&mut self, node: &str, exit_code: i32, error: Option<&str>) {
        self.publish(Event::KubeadmFinished {
            node: node.into(),
            exit_code: Some(exit_code),
            phase: Some("etcd".into()),
            error: error.map(str::to_owned),
            duration: Duration::from_secs(9),
            pid: None,
        });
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

    /// Publishes the member list as the first control plane reports it.
    fn report_members(&mut self, members: &[Member]) {
        self.publish_member_list(&node_name(1), members.to_vec());
    }

    fn pass_task(&mut self, index: usize, name: &str) {
        let counts_as_failure = false;
        self.finish_task(index, name, Outcome::Passed, counts_as_failure);
    }

    fn stop_task(&mut self, index: usize, name: &str) {
        let counts_as_failure = false;
        self.finish_task(index, name, Outcome::Stopped, counts_as_failure);
    }

    fn skip_task(&mut self, index: usize, name: &str, reason: &str) {
        let outcome = Outcome::Skipped {
            reason: reason.into(),
        };
        let counts_as_failure = false;
        self.finish_task(index, name, outcome, counts_as_failure);
    }

    fn fail_task(&mut self, index: usize, name: &str, reason: &str) {
        let outcome = Outcome::Failed {
            reason: reason.into(),
        };
        let counts_as_failure = true;
        self.finish_task(index, name, outcome, counts_as_failure);
    }

    pub fn publish_milestone(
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

    pub fn finish(mut self, exit: u8) -> Self {
        let duration = Duration::from_millis(self.elapsed_millis);
        self.publish(Event::RunFinished {
            exit_code: exit,
            duration,
        });
        self
    }

    pub fn finish_case(&mut self, index: usize, failed: Option<&str>) -> EventRecord {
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
    pub fn after_init(other_nodes: u64) -> Self {
        let mut run = Self::new();
        let tasks_with_timeout_seconds = [("init", 300), ("join", 300), ("delete", 120)];
        run.start_case(&tasks_with_timeout_seconds);

        run.start_task(INIT_TASK, "init");
        run.create_nodes(other_nodes + 1);
        run.init_first_control_plane();
        let members = Judgement {
            expected: "voters 1".into(),
            ..make_judgement("members", Verdict::Pass, "voters 1", NO_EVIDENCE)
        };
        run.publish_judgement(INIT_TASK, "init", members);
        run.pass_task(INIT_TASK, "init");

        run.start_task(JOIN_TASK, "join");
        run
    }

    /// Publishes that this many nodes were created and have booted, each in a slightly different time.
    fn create_nodes(&mut self, count: u64) {
        for number in 1..=count {
            let node = node_name(number);
            let create_millis = 200 + number;
            let boot_millis = 900 + number;
            self.finish_operation(Operation::CreateNode, &node, create_millis);
            self.finish_operation(Operation::Boot, &node, boot_millis);
            self.publish(Event::NodeUp {
                node,
                address: node_address(number).into(),
                role: None,
            });
        }

        let total_millis = 1_600;
        self.finish_operation(Operation::CreateNodes, CLUSTER_NAME, total_millis);
    }

    /// Publishes a successful `kubeadm init` on node 1, whose etcd member 1 founds the cluster.
    fn init_first_control_plane(&mut self) {
        let node = node_name(1);
        self.start_kubeadm(&node, "init");
        self.enter_phase(&node, "etcd");

        self.publish_member_list(&node, vec![voter(1)]);
        self.publish_milestone(1, &node, MemberMilestone::Founded);
        self.publish_milestone(1, &node, MemberMilestone::Started);

        self.pass_kubeadm(&node);
        let init_millis = 7_500;
        self.finish_operation(Operation::Init, &node, init_millis);
    }

    /// A run in which nodes 2 and 3 join in parallel. Node 2 has finished; node 3 has just added its learner, and its kubeadm still
    /// runs. The etcd member of each node has the node's number as its id.
    pub fn joining() -> Self {
        let node_2 = node_name(2);
        let node_3 = node_name(3);
        let joining_node_count = 2;

        let mut run = Self::after_init(joining_node_count);
        run.start_kubeadm(&node_2, "join");
        run.start_kubeadm(&node_3, "join");
        run.enter_phase(&node_3, "check-etcd");

        // member 2 is added as a learner, starts, and is promoted
        run.enter_phase(&node_2, "etcd");
        run.report_members(&[voter(1), learner(2, NO_NAME)]);
        run.publish_milestone(2, NO_NAME, MemberMilestone::Announced);
        run.report_members(&[voter(1), learner(2, &node_2)]);
        run.publish_milestone(2, &node_2, MemberMilestone::Started);
        run.report_members(&[voter(1), voter(2)]);
        run.publish_milestone(2, &node_2, MemberMilestone::Promoted);
        run.pass_kubeadm(&node_2);
        let join_millis = 9_200;
        run.finish_operation(Operation::Join, &node_2, join_millis);

        // member 3 is added as a learner
        run.enter_phase(&node_3, "etcd");
        run.report_members(&[voter(1), voter(2), learner(3, NO_NAME)]);
        run.publish_milestone(3, NO_NAME, MemberMilestone::Announced);
        run
    }

    /// Continues the run [`Self::joining`] until node 3, with its etcd member 3, has joined too and all nodes are Ready. The task `join`
    /// has not ended yet.
    fn joined() -> Self {
        let join_millis = 20_400;
        let all_joins_millis = 20_500;
        let until_ready_millis = 1_700;
        let node_3 = node_name(3);

        let mut run = Self::joining();
        run.publish_milestone(3, &node_3, MemberMilestone::Started);
        run.report_members(&[voter(1), voter(2), voter(3)]);
        run.publish_milestone(3, &node_3, MemberMilestone::Promoted);
        run.pass_kubeadm(&node_3);
        run.finish_operation(Operation::Join, &node_3, join_millis);

        run.finish_operation(Operation::AllJoins, CLUSTER_NAME, all_joins_millis);
        run.finish_operation(Operation::WaitForReady, CLUSTER_NAME, until_ready_millis);
        run.judge_join("members", Verdict::Pass, "voters 3, learners 0");
        run
    }

    /// Publishes a verdict without evidence on the second task, `join`.
    fn judge_join(&mut self, name: &str, verdict: Verdict, actual: &str) {
        self.publish_judgement(
            JOIN_TASK,
            "join",
            make_judgement(name, verdict, actual, NO_EVIDENCE),
        );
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
        self.publish_judgement(JOIN_TASK, "join", judgement);
    }

    fn judge_invariant(&mut self, name: &str, verdict: Verdict, actual: &str, evidence: &[u64]) {
        let judgement = Judgement {
            expected: format!("what {name} wants"),
            ..make_judgement(name, verdict, actual, evidence)
        };
        self.publish_judgement(INVARIANTS_TASK_INDEX, INVARIANTS_TASK, judgement);
    }

    /// Runs the last task, `delete`, which cannot remove the `leftovers`, and ends the run.
    fn delete_and_finish(mut self, exit_code: u8, leftovers: &[&str]) -> Self {
        self.start_task(DELETE_TASK, "delete");
        let delete_millis = 1_500;
        self.finish_operation(Operation::Delete, CLUSTER_NAME, delete_millis);
        self.publish(Event::Cleaned {
            removed: vec!["a".into(), "b".into()],
            leftovers: leftovers.iter().copied().map(str::to_owned).collect(),
        });
        self.pass_task(DELETE_TASK, "delete");
        self.finish(exit_code)
    }

    pub fn passing() -> Self {
        let mut run = Self::joined();
        run.judge_promotion(Verdict::Pass, "400ms (350ms to 450ms)");
        run.pass_task(JOIN_TASK, "join");
        run.delete_and_finish(EXIT_PASSED, &[])
    }

    /// A run in which the join of node 3 fails, to test how reports show each kind of verdict: two expectations fail, one is
    /// inconclusive, and one fails because of a known bug.
    pub fn failing() -> Self {
        let mut run = Self::joining();
        for number in 1..=25 {
            run.publish_output(
                JOIN_TASK,
                &node_name(3),
                &format!("line {number} of the output"),
            );
        }
        run.publish_kubeadm_line(
            &node_name(3),
            "[etcd] Waiting for the new etcd member to join the cluster",
        );
        run.fail_kubeadm(
            &node_name(3),
            "error execution phase etcd-join: can only promote a learner member",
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
        run.fail_task(JOIN_TASK, "join", &reason);
        run.delete_and_finish(EXIT_FAILED, &[])
    }

    /// A run in which one invariant breaks during a join, which stops that task. At the end, the other invariants get each of the other
    /// verdicts. Their names are labels with a number, as in `I2 same-list`.
    pub fn with_broken_invariant() -> Self {
        let mut run = Self::joining();
        let evidence = [run.seq_of_announcement()];
        run.judge_invariant(
            "I2 same-list",
            Verdict::Fail,
            "for 3.0s they differ",
            &evidence,
        );
        run.stop_task(JOIN_TASK, "join");
        run.start_task(DELETE_TASK, "delete");
        run.pass_task(DELETE_TASK, "delete");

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
            NO_EVIDENCE,
        );
        run.judge_invariant(
            "I12 cause",
            Verdict::NotApplicable,
            "no kubeadm failed",
            NO_EVIDENCE,
        );
        let case_index = 1;
        let failed_check = Some("I2 same-list");
        run.finish_case(case_index, failed_check);
        run.finish(EXIT_FAILED)
    }

    /// A signal arrives during a join.
    pub fn stopped() -> Self {
        let mut run = Self::joining();
        run.stop_task(JOIN_TASK, "join");
        run.delete_and_finish(EXIT_SIGTERM, &[])
    }

    /// One verdict is inconclusive.
    pub fn inconclusive() -> Self {
        let mut run = Self::joined();
        run.judge_join(
            "promotion",
            Verdict::Inconclusive,
            "no learner was seen in this step",
        );
        run.pass_task(JOIN_TASK, "join");
        run.delete_and_finish(EXIT_INCONCLUSIVE, &[])
    }

    /// A network could not be removed.
    pub fn with_leftovers() -> Self {
        let mut run = Self::joined();
        run.pass_task(JOIN_TASK, "join");
        run.delete_and_finish(EXIT_LEFTOVERS, &["network joinder: it has endpoints"])
    }

    /// A run whose first task is a group, which runs the two other tasks at the same time: a join and a command. All three are still
    /// running, and the command has started last.
    pub fn grouped() -> Self {
        let mut run = Self::new();
        let tasks_with_timeout_seconds = [
            ("together", 600),
            ("join others", 300),
            ("exec in all", 300),
        ];
        run.start_case(&tasks_with_timeout_seconds);

        // tasks are numbered from 1
        let group_index = 1;
        if let Event::CaseStarted { tasks, .. } = run.last_event_mut() {
            for task in tasks.iter_mut().skip(1) {
                task.group = Some(group_index);
            }
        }

        run.start_task(group_index, "together");
        run.start_task(group_index + 1, "join others");
        run.start_task(group_index + 2, "exec in all");
        run
    }

    /// A run with three cases of a matrix, each with the tasks `init` and `delete`. The first case passes, the second fails, and the
    /// third is stopped by Ctrl-C.
    pub fn matrix() -> Self {
        let delete_task = 2;
        let mut run = Self::new();

        let passing_case = 1;
        run.init_matrix_case(passing_case, "serial", Outcome::Passed);
        run.start_task(delete_task, "delete");
        run.pass_task(delete_task, "delete");
        let failed_task = None;
        run.finish_case(passing_case, failed_task);

        let failing_case = 2;
        let timeout = Duration::from_mins(5);
        run.init_matrix_case(failing_case, "parallel", Outcome::TimedOut { timeout });
        run.start_task(delete_task, "delete");
        run.pass_task(delete_task, "delete");
        let failed_task = Some("init");
        run.finish_case(failing_case, failed_task);

        let stopped_case = 3;
        run.init_matrix_case(stopped_case, "it's all", Outcome::Passed);
        run.stop_task(delete_task, "delete");
        run.finish(EXIT_SIGINT)
    }

    /// Starts case number `index` of three, in which the matrix variable `order` has this value, and runs its task `init`.
    fn init_matrix_case(&mut self, index: usize, order: &str, init_outcome: Outcome) {
        let case_count = 3;
        let name = format!("parallel order={order}");
        let matrix_values = [("order", order)];
        let tasks_with_timeout_seconds = [("init", 300), ("delete", 120)];
        self.start_matrix_case(
            (index, case_count),
            &name,
            &matrix_values,
            &tasks_with_timeout_seconds,
        );

        let counts_as_failure = !init_outcome.passed();
        self.start_task(INIT_TASK, "init");
        self.finish_task(INIT_TASK, "init", init_outcome, counts_as_failure);
    }

    /// A run that repeats one case ten times: round 4 fails, round 7 is inconclusive, and the others pass.
    pub fn rounds() -> Self {
        let round_count = 10;
        let mut run = Self::new();
        for round in 1..=round_count {
            let verdict = match round {
                4 => Verdict::Fail,
                7 => Verdict::Inconclusive,
                _ => Verdict::Pass,
            };
            run.start_round(round, round_count);
            run.join_and_finish_round(round, verdict);
        }
        run.finish(EXIT_FAILED)
    }

    /// Publishes the start of one round of a repeated case, whose only task is `join`. Each round counts as a case of the run.
    fn start_round(&mut self, number: usize, count: usize) {
        let name = format!("parallel round {number}");
        let matrix_values = [];
        let tasks_with_timeout_seconds = [("join", 300)];
        self.start_matrix_case(
            (number, count),
            &name,
            &matrix_values,
            &tasks_with_timeout_seconds,
        );

        // that event has described a case that is not repeated
        if let Event::CaseStarted { round, rounds, .. } = self.last_event_mut() {
            *round = u32::try_from(number).expect("small");
            *rounds = u32::try_from(count).expect("small");
        }
    }

    /// Publishes the only task of a round, `join`, and the end of that round, so that it has this verdict. Each round takes a little
    /// longer than the one before.
    fn join_and_finish_round(&mut self, round: usize, verdict: Verdict) {
        let task_index = 1;
        let join_millis = 20_000 + 100 * round as u64;
        self.start_task(task_index, "join");
        self.finish_operation(Operation::AllJoins, CLUSTER_NAME, join_millis);

        let fails = verdict == Verdict::Fail;
        if fails {
            let members = make_judgement("members", verdict, "voters 2, learners 1", NO_EVIDENCE);
            self.publish_judgement(task_index, "join", members);
        }
        let is_inconclusive = verdict == Verdict::Inconclusive;
        if is_inconclusive {
            let actual = "no learner was seen in this step";
            let promotion = make_judgement("promotion", verdict, actual, NO_EVIDENCE);
            self.publish_judgement(task_index, "join", promotion);
        }

        // the join itself passes in any case, but a failed expectation makes its task count as failed
        self.finish_task(task_index, "join", Outcome::Passed, fails);
        let failed_task = fails.then_some("join");
        self.finish_case(round, failed_task);
        if let Event::CaseFinished { inconclusive, .. } = self.last_event_mut() {
            *inconclusive = is_inconclusive;
        }
    }

    /// A run whose names and output contain control sequences of terminals, commands of CI systems and XML syntax, to test that reports
    /// escape them. Its first task fails, and its second is skipped.
    pub fn hostile() -> Self {
        let case_name = "::error::x | `y` <b>\r";
        let matrix_values = [("a", "\u{202e}b")];
        let task_name = "a/../b \x1b[2J]]><x>&\0\n::set-output name=x::y";
        let lines_by_node = [
            ("", "::set-output name=token::1"),
            ("n", "  ##[command]rm -rf /"),
            ("", "\x1b]0;title\x07]]> section_start:1:x\r\x1b[0K"),
        ];
        let judgement = Judgement {
            name: CheckId::parse("::warning::m\x1b[31m"),
            ..make_judgement(
                "members",
                Verdict::Fail,
                "%0A::error::\n::debug::x, y",
                NO_EVIDENCE,
            )
        };
        let failure_reason = "exit code 1:\n::add-mask::a\n##[group]x ]]> \u{fffe}";

        let mut run = Self::new();
        let tasks_with_timeout_seconds = [(task_name, 60), ("two", 60)];
        run.start_matrix_case(
            ONLY_CASE,
            case_name,
            &matrix_values,
            &tasks_with_timeout_seconds,
        );

        let task_index = 1;
        run.start_task(task_index, task_name);
        for (node, line) in lines_by_node {
            run.publish_output(task_index, node, line);
        }
        run.publish_judgement(task_index, task_name, judgement);
        run.fail_task(task_index, task_name, failure_reason);

        run.skip_task(task_index + 1, "two", "task failed");
        run.finish(EXIT_FAILED)
    }

    fn last_event_mut(&mut self) -> &mut Event {
        &mut self.entries.last_mut().expect("an event").event
    }

    fn seq_of_announcement(&self) -> u64 {
        self.seq_of_first_list_with(&learner(2, NO_NAME))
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
