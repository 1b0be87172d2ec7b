//! Verdicts together with descriptions of the events that they refer to.

use std::collections::HashMap;
use std::sync::Arc;

use super::describe_event::{Wording, describe, observation_time};
use super::packed_rows::{PackedRows, pack_time, unpack_time};
use crate::event::{CheckId, Event, EventRecord, ExpectationKey, Harm, Judgement, Verdict};
use joinder_system::clock::Stamp;

/// A verdict and the events that show it, in words.
#[derive(Clone, Debug)]
pub struct ExplainedVerdict {
    pub judgement: Judgement,
    pub evidence: Vec<EvidenceLine>,
    /// When it was published.
    pub time: Stamp,
    /// The time that the times of its evidence are relative to.
    time_origin: Stamp,
}

impl ExplainedVerdict {
    pub fn evidence_lines(&self) -> impl Iterator<Item = String> {
        self.evidence
            .iter()
            .map(|line| line.format(self.time_origin))
    }

    /// The evidence without the numbers of its events. Lines with the same text become a count with the first and the last time.
    pub fn folded_evidence(&self) -> Vec<String> {
        let mut times_by_text: Vec<(&str, Vec<f64>)> = Vec::new();
        for (time, text) in self.evidence.iter().flat_map(|line| &line.description) {
            let seconds = time.since(self.time_origin).as_secs_f64();
            match times_by_text
                .iter_mut()
                .find(|(known, _)| **known == **text)
            {
                Some((_, times)) => times.push(seconds),
                None => times_by_text.push((text, vec![seconds])),
            }
        }

        let mut lines = Vec::new();
        for (text, mut times) in times_by_text {
            times.sort_by(f64::total_cmp);
            lines.push(match times[..] {
                [first, .., last] => format!(
                    "{} times from {first:.1}s to {last:.1}s: {text}",
                    times.len()
                ),
                _ => format!("at {:.1}s: {text}", times[0]),
            });
        }
        lines
    }

    /// The times of the events that it cites.
    pub fn evidence_times(&self) -> impl Iterator<Item = Stamp> {
        let descriptions = self.evidence.iter().flat_map(|line| &line.description);
        descriptions.map(|(time, _)| *time)
    }
}

/// An event that shows a verdict.
#[derive(Clone, Debug)]
pub struct EvidenceLine {
    /// Number of the event.
    pub seq: u64,
    /// When it was observed and what it shows; `None` for an event that cannot be put into words.
    pub description: Option<(Stamp, Arc<str>)>,
    /// Whether it is only the last sample before the verdict, which the verdict does not refer to.
    pub is_last_seen_list: bool,
}

impl EvidenceLine {
    /// The line as it is printed below a verdict: `event 12 at 3.4s: …`, with the time counted from `time_origin`.
    fn format(&self, time_origin: Stamp) -> String {
        let seq = self.seq;
        let Some((time, text)) = &self.description else {
            return format!("event {seq}");
        };

        let prefix = if self.is_last_seen_list {
            "last seen: "
        } else {
            ""
        };
        let seconds = time.since(time_origin).as_secs_f64();
        format!("{prefix}event {seq} at {seconds:.1}s: {text}")
    }
}

/// Descriptions of the events that verdicts may refer to.
#[derive(Clone, Debug, Default)]
pub(super) struct EvidenceLog {
    /// The number of an event, its time, the ID of its wording, and the value for that.
    descriptions: PackedRows<5>,
    /// Wordings repeat, so each is stored once.
    ids_by_wording: HashMap<Wording, u64>,
    last_member_list_seq: Option<u64>,
}

impl EvidenceLog {
    /// Keeps a description of the event, if a check may later cite it as evidence. Also remembers which event has the
    /// last member list.
    pub(super) fn record(&mut self, entry: &EventRecord) {
        let Some((wording, value)) = describe(&entry.event) else {
            return;
        };
        let next_id = self.ids_by_wording.len() as u64;
        let id = *self.ids_by_wording.entry(wording).or_insert(next_id);
        let [mono, wall_offset] = pack_time(observation_time(entry));
        self.descriptions
            .push([entry.seq, mono, wall_offset, id, value]);

        if let Event::EtcdSampled { sample, .. } = &entry.event
            && sample.members.is_some()
        {
            self.last_member_list_seq = Some(entry.seq);
        }
    }

    /// Looks up the descriptions of the events that a verdict cites.
    pub(super) fn explain(
        &self,
        judgement: &Judgement,
        time: Stamp,
        time_origin: Stamp,
    ) -> ExplainedVerdict {
        let mut evidence: Vec<EvidenceLine> = judgement
            .evidence
            .iter()
            .map(|seq| self.line_for(*seq))
            .collect();
        if cites_lost_writes(&judgement.name) {
            for (_, text) in evidence.iter_mut().flat_map(|line| &mut line.description) {
                *text = format!("{text}, and later lost").into();
            }
        }
        if evidence.is_empty() {
            evidence.extend(self.fallback_evidence(judgement));
        }

        ExplainedVerdict {
            judgement: judgement.clone(),
            evidence,
            time,
            time_origin,
        }
    }

    /// The last sampled member list, to be shown if the check `members` has not passed. That check requests a member
    /// list of its own, so it may have no event to cite.
    fn fallback_evidence(&self, judgement: &Judgement) -> Option<EvidenceLine> {
        let is_about_members = judgement.name == CheckId::from(ExpectationKey::Members);
        if !is_about_members || judgement.verdict == Verdict::Pass {
            return None;
        }

        let seq = self.last_member_list_seq?;
        Some(EvidenceLine {
            is_last_seen_list: true,
            ..self.line_for(seq)
        })
    }

    fn line_for(&self, seq: u64) -> EvidenceLine {
        EvidenceLine {
            seq,
            description: self.find_description(seq),
            is_last_seen_list: false,
        }
    }

    fn find_description(&self, seq: u64) -> Option<(Stamp, Arc<str>)> {
        let rows = self.descriptions.iter_from_before(seq);
        let [_, mono, wall_offset, id, value] = rows
            .take_while(|row| row[0] <= seq)
            .find(|row| row[0] == seq)?;
        let (wording, _) = self.ids_by_wording.iter().find(|(_, own)| **own == id)?;

        let text = wording.with_value(value);
        Some((unpack_time(mono, wall_offset), text.into()))
    }
}

/// The evidence of these checks are calls that have succeeded.
fn cites_lost_writes(check: &CheckId) -> bool {
    check.is_expectation(ExpectationKey::LostWrites) || *check == Harm::LostWrites.check_id()
}
