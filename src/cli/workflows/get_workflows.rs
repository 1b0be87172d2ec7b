//! `joinder get workflows`: lists or prints the built-in examples.

use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use serde_json::{Value, json};

use joinder_containers::image::PublishedImages;
use joinder_frontend::stdout::{Printout, format_table};
use joinder_frontend::{CommandResult, Exit, OutputFormat, stderr, stdout};
use joinder_model::text::style::wrap_words;
use joinder_run::runner::{
    base_plan_options, examples_in_group, find_example, list_examples, load_workflows,
    unpublished_needs,
};
use joinder_run::split::Durations;
use joinder_system::packed::PackedFile;

/// These come first in the list of all examples. None needs more than the published node images.
const FOR_NEWCOMERS: [&str; 10] = [
    "join/first",
    "join/learners",
    "join/tutorial",
    "join/parallel",
    "etcd/first",
    "mistakes/firewall-2380",
    "bugs/reset-after-failed-join",
    "cluster/reset-and-rejoin",
    "lifecycle/upgrade",
    "lifecycle/restore",
];

const TABLE_WIDTH: usize = 100;
/// The columns between the name and the summary.
const NUMBERS_WIDTH: usize = "  CASES  100m?  ".len();

/// Lists all examples or a group of them, or prints the one with this name.
pub(crate) fn get_workflows(name: Option<&Path>, format: OutputFormat) -> CommandResult {
    let Some(name) = name else {
        return list_example_workflows(list_examples(), &FOR_NEWCOMERS, format);
    };
    let group = examples_in_group(name);
    if !group.is_empty() {
        return list_example_workflows(group, &[], format);
    }

    match find_example(name) {
        Ok(text) => stdout::print_verbatim(&text),
        Err(hint) => {
            Err(Exit::BadCommandLine.because(anyhow!("no example {}; {hint}", name.display())))
        }
    }
}

/// A workflow that is part of joinder.
struct Example {
    name: String,
    summary: String,
    case_count: usize,
    /// For all its cases together.
    time: Duration,
    /// Otherwise the time is estimated from the number of nodes.
    is_time_measured: bool,
    /// What it needs in addition to the published node images.
    needs: Vec<String>,
}

impl Example {
    fn group(&self) -> &str {
        self.name.split('/').next().unwrap_or_default()
    }

    fn format_time(&self) -> String {
        let estimate_mark = if self.is_time_measured { "" } else { "?" };
        match self.time.as_secs() {
            seconds @ ..90 => format!("{seconds}s{estimate_mark}"),
            seconds => format!("{}m{estimate_mark}", (seconds + 30) / 60),
        }
    }

    /// A long summary continues in rows whose other cells are empty.
    fn rows(&self, summary_width: usize) -> Vec<[String; 4]> {
        let mut lines = wrap_words(&self.summary, summary_width);
        if !self.needs.is_empty() {
            let needs = format!("(needs: {})", self.needs.join(", "));
            lines.extend(wrap_words(&needs, summary_width));
        }

        let mut first_cells = [
            self.name.clone(),
            self.case_count.to_string(),
            self.format_time(),
        ];
        let mut rows = Vec::new();
        for line in lines {
            let [name, cases, time] = std::mem::take(&mut first_cells);
            rows.push([name, cases, time, line]);
        }
        rows
    }

    fn json(&self) -> Value {
        json!({
            "name": self.name,
            "summary": self.summary,
            "needs": self.needs,
            "cases": self.case_count,
            "seconds": self.time.as_secs(),
            "measured": self.is_time_measured,
        })
    }
}

/// The examples in `featured_names` come first, and then each group has its table.
fn list_example_workflows(
    files: Vec<PackedFile>,
    featured_names: &[&str],
    format: OutputFormat,
) -> CommandResult {
    let mut examples = load_examples(files)?;
    examples.sort_by_key(|example| {
        let position = featured_names.iter().position(|name| *name == example.name);
        position.unwrap_or(featured_names.len())
    });

    let (featured, others) = examples.split_at(featured_names.len());
    let mut tables = Vec::new();
    if !featured.is_empty() {
        tables.push(format_examples("BEGIN WITH", featured));
    }
    for group in others.chunk_by(|example, next| example.group() == next.group()) {
        tables.push(format_examples("NAME", group));
    }

    let printout = Printout {
        names: examples
            .iter()
            .map(|example| example.name.clone())
            .collect(),
        text: tables.join("\n"),
        data: examples.iter().map(Example::json).collect(),
    };
    printout.print(format)?;
    if format == OutputFormat::Table {
        stderr::print(&format_legend(&examples));
    }
    Ok(Exit::Passed)
}

fn format_examples(name_heading: &str, examples: &[Example]) -> String {
    let name_width = examples.iter().map(|example| example.name.len()).max();
    let summary_width = TABLE_WIDTH - NUMBERS_WIDTH - name_width.unwrap_or_default();

    let rows = examples
        .iter()
        .flat_map(|example| example.rows(summary_width));
    format_table([name_heading, "CASES", "TIME", "SUMMARY"], rows.collect())
}

fn format_legend(examples: &[Example]) -> String {
    let mut legend =
        "\nTIME is for all cases, on 2 cores; slow ones need twice as long.".to_owned();
    if examples.iter().any(|example| !example.is_time_measured) {
        legend += "\nWith ?, it is only estimated, and may be much longer.";
    }
    if examples.iter().any(|example| !example.needs.is_empty()) {
        legend += "\njoinder downloads the releases of Kubernetes and etcd that an example needs.";
    }
    legend
}

/// Plans each example workflow, to find out how long it takes, and which images it needs that are not published.
fn load_examples(packed_files: Vec<PackedFile>) -> anyhow::Result<Vec<Example>> {
    let published = PublishedImages::load()?;
    let durations = Durations::load(&[])?;
    let options = base_plan_options(&[]);

    let mut examples = Vec::new();
    for PackedFile { name, text } in packed_files {
        let files = load_workflows(&[name.clone().into()], &options)?;
        let plans = files.iter().flat_map(|file| &file.contents.plans);

        examples.push(Example {
            name,
            summary: find_summary(&text).unwrap_or_default().to_owned(),
            case_count: plans.clone().count(),
            time: plans
                .clone()
                .map(|plan| durations.expected_time_of(plan))
                .sum(),
            is_time_measured: plans
                .clone()
                .all(|plan| durations.recorded_time(plan).is_some()),
            needs: unpublished_needs(plans, &published),
        });
    }
    Ok(examples)
}

fn find_summary(workflow: &str) -> Option<&str> {
    workflow
        .lines()
        .find_map(|line| line.strip_prefix("summary: "))
}
