//! The parts of the page about times and resource use. Both come from the first test, which is repeated for them, and only inform.

use std::cmp::Ordering;
use std::fmt::Write as _;

use joinder_model::ledger::file::LedgerEntry;
use joinder_model::ledger::statistics::RoundOutcome;
use joinder_model::text::markdown::escape_markdown;

use super::candidate::Side;
use super::comparison::Comparison;
use super::next_round::TIMED_TEST_INDEX;
use super::timing::{MIN_TIMED_ROUNDS, Quartiles, SampleComparison};

const TIMES_NOTE: &str = "the median, and the middle half of all rounds in brackets. \
                          *No clear difference* means that chance can explain it; with few rounds, that can hide a real one";
const RESOURCES_NOTE: &str = "The same rounds: the largest resident anonymous memory on any node, and the CPU time of all nodes";
const UNCLEAR: &str = "no clear difference";
/// Their names in ledgers, and on the page.
const COMPONENTS: [(&str, &str); 3] = [
    ("etcd", "etcd"),
    ("kube-apiserver", "the API server"),
    ("kubelet", "the kubelet"),
];

#[derive(Default)]
pub(super) struct Performance {
    test_summary: String,
    times: Vec<Row>,
    resources: Vec<Row>,
}

struct Row {
    /// In Markdown.
    name: String,
    quantity: Quantity,
    samples: SampleComparison,
}

#[derive(Clone, Copy)]
enum Quantity {
    ElapsedMillis,
    CpuMillis,
    MemoryBytes,
}

impl Performance {
    /// Leaves out what has too few measurements.
    pub(super) fn compare(comparison: &Comparison) -> Self {
        let Some(test) = comparison.tests().get(TIMED_TEST_INDEX) else {
            return Self::default();
        };
        // Releases of joinder load the machine differently, for example by creating nodes during `kubeadm init`.
        let last_round = comparison.rounds(test, Side::New).last();
        let newest_joinder = last_round.map(|round| &round.joinder_version);
        let rounds = Side::BOTH.map(|side| {
            let rounds = comparison.rounds(test, side);
            rounds
                .filter(|round| round.outcome == RoundOutcome::Passed)
                .filter(|round| Some(&round.joinder_version) == newest_joinder)
                .collect()
        });

        let times = [
            Row::compare(
                "`kubeadm init`",
                Quantity::ElapsedMillis,
                &rounds,
                |round| round.millis.init,
            ),
            Row::compare("the joins", Quantity::ElapsedMillis, &rounds, |round| {
                round.millis.joins
            }),
        ];
        let mut resources = Vec::new();
        for (key, name) in COMPONENTS {
            let memory = |round: &LedgerEntry| Some(round.resources.get(key)?.rss_bytes);
            let cpu_time = |round: &LedgerEntry| Some(round.resources.get(key)?.cpu_ms);
            resources.extend(Row::compare(
                &format!("memory of {name}"),
                Quantity::MemoryBytes,
                &rounds,
                memory,
            ));
            resources.extend(Row::compare(
                &format!("CPU time of {name}"),
                Quantity::CpuMillis,
                &rounds,
                cpu_time,
            ));
        }

        Self {
            test_summary: escape_markdown(&test.summary),
            times: times.into_iter().flatten().collect(),
            resources,
        }
    }

    /// Items for the list at the top of the page.
    pub(super) fn summary(&self) -> String {
        if self.times.is_empty() {
            return format!(
                "- Times: not compared, which takes {MIN_TIMED_ROUNDS} rounds with each version, by one release of joinder\n"
            );
        }
        let times: Vec<String> = self
            .times
            .iter()
            .map(|row| format!("{} in {}", row.describe_difference(), row.name))
            .collect();
        format!(
            "- Times: {}\n- Resource use: {}\n",
            times.join(", "),
            self.summarize_resources()
        )
    }

    fn summarize_resources(&self) -> String {
        let differences: Vec<String> = self
            .resources
            .iter()
            .filter(|row| row.samples.order.is_ne())
            .map(|row| {
                format!(
                    "{:.2} times the {}",
                    row.samples.ratio_of_medians(),
                    row.name
                )
            })
            .collect();
        if self.resources.is_empty() {
            "not compared, because too few rounds have recorded it".to_owned()
        } else if differences.is_empty() {
            UNCLEAR.to_owned()
        } else {
            differences.join(", ")
        }
    }

    pub(super) fn sections(&self, new_name: &str, old_name: &str) -> String {
        let times_note = format!("{}: {TIMES_NOTE}", self.test_summary);
        let mut text = String::new();
        for (heading, note, rows) in [
            ("Times", times_note.as_str(), &self.times),
            ("Resource use", RESOURCES_NOTE, &self.resources),
        ] {
            if !rows.is_empty() {
                let _ = writeln!(text, "\n## {heading}\n\n{note}.\n");
                let _ = writeln!(
                    text,
                    "| | {new_name} | {old_name} | ratio | |\n|---|---|---|---|---|"
                );
                text.extend(rows.iter().map(Row::to_markdown));
            }
        }
        text
    }
}

impl Row {
    fn compare(
        name: &str,
        quantity: Quantity,
        [new, old]: &[Vec<&LedgerEntry>; 2],
        read: impl Fn(&LedgerEntry) -> Option<u64>,
    ) -> Option<Self> {
        let new: Vec<u64> = new.iter().copied().filter_map(&read).collect();
        let old: Vec<u64> = old.iter().copied().filter_map(&read).collect();
        Some(Self {
            name: name.to_owned(),
            quantity,
            samples: SampleComparison::new(&new, &old)?,
        })
    }

    fn describe_difference(&self) -> &'static str {
        match (self.samples.order, self.quantity) {
            (Ordering::Equal, _) => UNCLEAR,
            (Ordering::Greater, Quantity::ElapsedMillis) => "slower",
            (Ordering::Less, Quantity::ElapsedMillis) => "faster",
            (Ordering::Greater, _) => "more",
            (Ordering::Less, _) => "less",
        }
    }

    fn to_markdown(&self) -> String {
        format!(
            "| {} | {} | {} | {:.2} | {} |\n",
            self.name,
            self.quantity.format(&self.samples.new),
            self.quantity.format(&self.samples.old),
            self.samples.ratio_of_medians(),
            self.describe_difference()
        )
    }
}

impl Quantity {
    fn format(self, quartiles: &Quartiles) -> String {
        let (unit, size) = match self {
            Self::ElapsedMillis | Self::CpuMillis => ("s", 1000.0),
            Self::MemoryBytes => ("MiB", 1024.0 * 1024.0),
        };
        let [lower, median, upper] =
            [quartiles.lower, quartiles.median, quartiles.upper].map(|value| value / size);
        format!("{median:.1} {unit} ({lower:.1}–{upper:.1})")
    }
}
