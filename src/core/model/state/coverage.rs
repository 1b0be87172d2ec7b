//! When joinder's samplers and clients have reported, and so in which times nobody was looking.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{ClusterState, MemberHistory, OpenTimeRange};
use crate::event::{
    CallKind, ClientCall, Event, EventRecord, FINAL_READER_NAME, MemberMilestone, NodeChange,
    Operation, Role, Server,
};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

/// Clients write at least once a second, and give up a write after two.
pub const MAX_TIME_WITHOUT_WRITE: Duration = Duration::from_secs(3);
/// For the sampler and the clients of one node. A sample of a member that hangs takes seconds, and a busy machine adds more.
const MAX_SILENCE_OF_NODE: Duration = Duration::from_secs(10);

/// One who reports regularly.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reporter {
    Sampler { node: String },
    EtcdWriter { node: String },
    EtcdReader { node: String },
    Watcher { server: Server, node: String },
    ApiLister { node: String },
    AnyEtcdWriter,
    ApiWriter,
}

/// A time in which a sampler or a client should have reported, and has not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Silence {
    reporter: Reporter,
    pub range: TimeRange,
}

impl Silence {
    pub fn describe(&self, state: &ClusterState) -> String {
        let subject = match &self.reporter {
            Reporter::Sampler { node } => format!("{node} was not sampled"),
            Reporter::EtcdWriter { node } => format!("no client wrote to etcd on {node}"),
            Reporter::EtcdReader { node } => format!("no client read from etcd on {node}"),
            Reporter::Watcher { server, node } => {
                format!("no client watched {}", server.on_node(node))
            }
            Reporter::ApiLister { node } => format!("no client listed the API server of {node}"),
            Reporter::AnyEtcdWriter => "no client wrote to etcd".to_owned(),
            Reporter::ApiWriter => "no client wrote to the API server".to_owned(),
        };
        format!(
            "{subject} for {}, until {}",
            human_duration(self.range.duration()),
            state.format_time(self.range.end)
        )
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Coverage {
    /// The times in which each has reported without a longer pause.
    reports: BTreeMap<Reporter, Vec<TimeRange>>,
    /// By node: from its removal until the first sample of the next node with its name.
    absences: BTreeMap<String, Vec<OpenTimeRange>>,
    /// From the first call of a client until the deletion of the cluster.
    client_periods: Vec<OpenTimeRange>,
}

impl Coverage {
    fn record_report(&mut self, reporter: Reporter, report: TimeRange) {
        let ranges = self.reports.entry(reporter).or_default();
        match ranges.last_mut() {
            Some(last) if report.start.since(last.end) <= MAX_TIME_WITHOUT_WRITE => {
                *last = TimeRange::new(last.start.min(report.start), last.end.max(report.end));
            }
            _ => ranges.push(report),
        }
    }

    fn record_sample(&mut self, node: &str, time: Stamp) {
        if let Some(absences) = self.absences.get_mut(node) {
            end_last(absences, time);
        }
        let node = node.to_owned();
        self.record_report(Reporter::Sampler { node }, TimeRange::new(time, time));
    }

    fn record_call(&mut self, call: &ClientCall) {
        begin_unless_open(&mut self.client_periods, call.began);

        let node = call.node.clone();
        let duration = TimeRange::new(call.began, call.ended);
        match (call.kind, call.is_through_api_server()) {
            (CallKind::Write, true) => self.record_report(Reporter::ApiWriter, duration),
            (CallKind::Read, true) => {}
            (CallKind::Write, false) => {
                self.record_report(Reporter::EtcdWriter { node }, duration);
                self.record_report(Reporter::AnyEtcdWriter, duration);
            }
            (CallKind::Read, false) => self.record_report(Reporter::EtcdReader { node }, duration),
        }
    }

    fn record_removal(&mut self, node: &str, time: Stamp) {
        begin_unless_open(self.absences.entry(node.to_owned()).or_default(), time);
    }
}

fn begin_unless_open(periods: &mut Vec<OpenTimeRange>, time: Stamp) {
    if periods.last().is_none_or(|last| last.end.is_some()) {
        periods.push(OpenTimeRange::starting_at(time));
    }
}

fn end_last(periods: &mut [OpenTimeRange], time: Stamp) {
    if let Some(last) = periods.last_mut().filter(|last| last.start < time) {
        last.end.get_or_insert(time);
    }
}

impl ClusterState {
    pub(super) fn track_coverage(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::EtcdSampled { node, sample } => {
                self.coverage.record_sample(node, sample.observed_at);
            }
            Event::ClientCallFinished { call } if call.client != FINAL_READER_NAME => {
                self.coverage.record_call(call);
            }
            Event::Listed { list } => {
                let node = list.node.clone();
                let duration = TimeRange::new(list.began, list.ended);
                self.coverage
                    .record_report(Reporter::ApiLister { node }, duration);
            }
            Event::WatcherReported { report } if !report.watcher.is_failover => {
                let (server, node) = (report.watcher.server, report.watcher.node.clone());
                let moment = TimeRange::new(report.time, report.time);
                self.coverage
                    .record_report(Reporter::Watcher { server, node }, moment);
            }
            Event::NodeChanged {
                node,
                change: NodeChange::Removed,
            } => self.coverage.record_removal(node, entry.time),
            Event::OperationFinished {
                operation: Operation::Delete,
                began,
                ..
            } => self.end_coverage(*began),
            Event::ObservationEnded => self.end_coverage(entry.time),
            _ => {}
        }
    }

    fn end_coverage(&mut self, time: Stamp) {
        for node in self.nodes.keys() {
            self.coverage.record_removal(node, time);
        }
        end_last(&mut self.coverage.client_periods, time);
    }

    /// Finds a member that was not sampled at some time in `range`, although the workflow had not taken it down.
    pub fn find_silent_sampler(&self, range: TimeRange) -> Option<Silence> {
        self.members_on_sampled_nodes().find_map(|member| {
            let node = member.node.clone()?;
            let lifetime = self.time_until_removal(member, member.first_observed()?);
            self.find_silence_of_member(Reporter::Sampler { node }, member, &[lifetime], range)
        })
    }

    /// Finds a voter whose own writer or reader was silent at some time in `range`, although the workflow had not taken it down.
    pub fn find_silent_client(&self, kind: CallKind, range: TimeRange) -> Option<Silence> {
        self.find_silent_client_of_voter(range, |node| match kind {
            CallKind::Write => Some(Reporter::EtcdWriter { node }),
            CallKind::Read => Some(Reporter::EtcdReader { node }),
        })
    }

    /// The same for the client that lists the API server next to a voter, at any time of the case.
    pub fn find_silent_lister(&self) -> Option<Silence> {
        self.find_silent_client_of_voter(self.whole_case(), |node| {
            self.is_control_plane(&node)
                .then_some(Reporter::ApiLister { node })
        })
    }

    /// The same for the watchers of a voter, and of the API server next to it.
    pub fn find_silent_watcher(&self) -> Option<Silence> {
        let mut servers = [Server::Etcd, Server::ApiServer].into_iter();
        servers.find_map(|server| {
            self.find_silent_client_of_voter(self.whole_case(), |node| {
                (server == Server::Etcd || self.is_control_plane(&node))
                    .then_some(Reporter::Watcher { server, node })
            })
        })
    }

    fn is_control_plane(&self, node: &str) -> bool {
        let node = self.nodes.get(node);
        node.is_some_and(|node| node.role == Some(Role::ControlPlane))
    }

    /// `client_on` names the client that should run in a node, if any should.
    fn find_silent_client_of_voter(
        &self,
        range: TimeRange,
        client_on: impl Fn(String) -> Option<Reporter>,
    ) -> Option<Silence> {
        self.members_on_sampled_nodes().find_map(|member| {
            let reporter = client_on(member.node.clone()?)?;

            let started = member.observation_of(MemberMilestone::Started)?.time;
            let as_voter = self.time_until_removal(member, member.voter_since()?.time.max(started));
            let with_clients: Vec<TimeRange> = self
                .client_periods()
                .filter_map(|period| period.intersection(as_voter))
                .collect();
            self.find_silence_of_member(reporter, member, &with_clients, range)
        })
    }

    /// Finds a time in `range` in which no client at all wrote to the target, even if the workflow had stopped their nodes.
    pub fn find_time_without_writer(&self, target: Server, range: TimeRange) -> Option<Silence> {
        let reporter = match target {
            Server::Etcd => Reporter::AnyEtcdWriter,
            Server::ApiServer => Reporter::ApiWriter,
        };
        let expected: Vec<TimeRange> = self.client_periods().collect();

        let gaps = subtract(&expected, self.reports_of(&reporter));
        self.first_silence(reporter, &gaps, MAX_TIME_WITHOUT_WRITE, range)
    }

    /// A workflow can also add a member with the address of a worker, or of no node at all.
    fn members_on_sampled_nodes(&self) -> impl Iterator<Item = &MemberHistory> {
        self.members.values().filter(|member| {
            let node = member.node.as_ref().and_then(|name| self.nodes.get(name));
            node.is_some_and(|node| node.has_member)
        })
    }

    fn find_silence_of_member(
        &self,
        reporter: Reporter,
        member: &MemberHistory,
        expected: &[TimeRange],
        range: TimeRange,
    ) -> Option<Silence> {
        let mut covered = self.reports_of(&reporter);
        for outage in self.intents.outages() {
            if member.is_on_node(&outage.node) {
                let end = outage.end().unwrap_or(self.now);
                covered.push(TimeRange::new(outage.start, end));
            }
        }

        let absences = self.coverage.absences.get(member.node.as_ref()?);
        // An earlier absence was that of another node with the same name.
        let own_absences = absences
            .into_iter()
            .flatten()
            .filter(|absence| member.existed_at(absence.start));
        covered.extend(own_absences.map(|absence| absence.ending_by(self.now)));

        let gaps = subtract(expected, covered);
        self.first_silence(reporter, &gaps, MAX_SILENCE_OF_NODE, range)
    }

    fn first_silence(
        &self,
        reporter: Reporter,
        gaps: &[TimeRange],
        tolerance: Duration,
        range: TimeRange,
    ) -> Option<Silence> {
        let tolerance = self.extend_for_slow_machine(tolerance);
        let gap = gaps
            .iter()
            .find(|gap| gap.duration() > tolerance && gap.intersection(range).is_some())?;
        Some(Silence {
            reporter,
            range: *gap,
        })
    }

    fn reports_of(&self, reporter: &Reporter) -> Vec<TimeRange> {
        let reports = self.coverage.reports.get(reporter);
        reports.cloned().unwrap_or_default()
    }

    /// From the first call of a client until the deletion of its cluster.
    pub(super) fn client_periods(&self) -> impl Iterator<Item = TimeRange> {
        let periods = self.coverage.client_periods.iter();
        periods.map(|period| period.ending_by(self.now))
    }

    fn time_until_removal(&self, member: &MemberHistory, start: Stamp) -> TimeRange {
        let removal = member.observation_of(MemberMilestone::Removed);
        TimeRange::new(start, removal.map_or(self.now, |removal| removal.time))
    }
}

/// The parts of `ranges` that none of `covered` overlaps.
fn subtract(ranges: &[TimeRange], mut covered: Vec<TimeRange>) -> Vec<TimeRange> {
    covered.sort_unstable();

    let mut gaps = Vec::new();
    for range in ranges {
        let mut gap_start = range.start;
        for part in &covered {
            gaps.extend(TimeRange::new(gap_start, part.start).intersection(*range));
            gap_start = gap_start.max(part.end);
        }
        gaps.extend(TimeRange::new(gap_start, range.end).intersection(*range));
    }
    gaps
}
