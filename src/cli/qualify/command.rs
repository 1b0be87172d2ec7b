//! The flags of `joinder qualify`, and the order of its work.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use semver::Version;

use super::catalog;
use super::folder::Folder;
use super::images::ImagePair;
use super::rounds::RoundRunner;
use crate::cli::arg_parsers::{Partition, span};
use crate::cli::args::{CountAs, OutputArgs};
use crate::cli::{Ended, Exit, Output, Signals, doctor, stderr, stdout};
use crate::image::ImageProvider;
use crate::qualify::{Candidate, Comparison, Finding, Side};
use crate::workflow::Span;

const AFTER_HELP: &str = "\
Runs the most valuable tests first: joins, known bugs, the upgrade from the old version, faults, recovery. Each release gets the etcd that its \
kubeadm installs. If you call it again, it continues where it stopped. docs/guides/qualify.md explains the page.

Exit codes: 0 no new problem in the tests that have run, 100 a new problem, 102 no test has finished, a failure is not compared yet, a ledger \
is damaged, or with --merge a test has no result.

Examples:
  joinder qualify v1.37.3 --against v1.36.3
  joinder qualify v1.37.3 --image my/node:fix --against v1.37.3
  joinder qualify v1.37.3 --against v1.36.3 --partition 1/4 --budget 30m
  joinder qualify v1.37.3 --against v1.36.3 --merge part-*/rounds.jsonl
  joinder qualify --list";

#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct QualifyArgs {
    /// The version of Kubernetes in question
    #[arg(value_name = "VERSION", value_parser = version, required_unless_present = "list", requires = "against")]
    new: Option<Version>,
    /// The version that it is compared with
    #[arg(long, value_name = "VERSION", value_parser = version, required_unless_present = "list", requires = "new")]
    against: Option<Version>,
    /// Test this node image, which has the version in question [default: the release]
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    image: Option<String>,
    /// Compare with this node image, which has the version of --against [default: the release]
    #[arg(long, value_name = "IMAGE", value_parser = NonEmptyStringValueParser::new())]
    against_image: Option<String>,
    /// Start no more tests after this time
    #[arg(long, value_name = "TIME", default_value = "2h", value_parser = span)]
    budget: Span,
    /// Run only this part of the tests, as in 2/6, to share them between machines
    #[arg(long, value_name = "PART/PARTS")]
    partition: Option<Partition>,
    /// Folder for the page, the ledger and the logs [default: ./_artifacts/qualify-VERSION, or qualify-VERSION-custom with an image]
    #[arg(long, value_name = "DIR")]
    artifacts: Option<PathBuf>,
    /// Run nothing, and print the page of these ledgers, which other machines have written
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["budget", "partition", "artifacts", "dry_run", "list"])]
    merge: Vec<PathBuf>,
    /// What an inconclusive or incomplete comparison counts as [default: exit code 102, but 0 if it is only incomplete and not merged]
    #[arg(long, value_name = "RESULT")]
    inconclusive: Option<CountAs>,
    /// Print what would be compared and which tests have a result, and touch nothing
    #[arg(long)]
    dry_run: bool,
    /// List the tests, the most valuable first, and touch nothing
    #[arg(long, conflicts_with = "dry_run")]
    list: bool,
    /// Output format of the list [default: a table on a terminal, else names]
    #[arg(long, short, requires = "list")]
    output: Option<Output>,
}

fn version(text: &str) -> Result<Version, &'static str> {
    Version::parse(text.trim_start_matches('v')).map_err(|_| "write a whole version, as in v1.37.3")
}

impl QualifyArgs {
    fn folder(&self, new: &Version) -> Folder {
        let suffix = if self.image.is_some() || self.against_image.is_some() {
            "-custom"
        } else {
            ""
        };
        Folder(
            self.artifacts
                .clone()
                .unwrap_or_else(|| Path::new("_artifacts").join(format!("qualify-v{new}{suffix}"))),
        )
    }
}

pub(in crate::cli) async fn qualify(args: QualifyArgs) -> Ended {
    let versions = args.new.as_ref().zip(args.against.as_ref());
    let mut tests = catalog::tests(versions)?;
    if let Some(partition) = args.partition {
        tests = partition.of_all(tests);
    }
    let Some((new_version, old_version)) = versions.filter(|_| !args.list) else {
        return catalog::list(
            &tests,
            OutputArgs {
                output: args.output,
            }
            .format(false),
        );
    };

    let new = Candidate {
        version: format!("v{new_version}"),
        image: args.image.clone(),
    };
    let old = Candidate {
        version: format!("v{old_version}"),
        image: args.against_image.clone(),
    };
    if new == old {
        let why = anyhow!(
            "both versions are {}; name an older one with --against, or your own build with --image",
            new.label()
        );
        return Err(Exit::BadCommandLine.because(why));
    }
    let mut comparison = Comparison::new(new, old, tests);

    if !args.merge.is_empty() {
        warn(&comparison.read(&args.merge)?);
        let (page, finding) = comparison.page();
        return stdout::document(&page)
            .map(|_| exit(finding, args.inconclusive, Exit::Inconclusive));
    }

    let folder = args.folder(new_version);
    let doubts = folder.read_rounds(&mut comparison)?;
    if args.dry_run {
        warn(&doubts);
        return stdout::write(&describe(&comparison, &folder, args.budget));
    }
    compare(&args, comparison, &folder).await
}

/// Runs the tests that have no result in the folder yet.
async fn compare(args: &QualifyArgs, mut comparison: Comparison, folder: &Folder) -> Ended {
    let signals = Signals::listen();
    // a named image may have been built again
    let has_work =
        comparison.next(&[]).is_some() || args.image.is_some() || args.against_image.is_some();

    let mut images = None;
    if has_work {
        let runtime = signals.runtime().await?;
        if let Some(topology) = catalog::largest_cluster()? {
            doctor::preflight(runtime.as_ref(), &topology).await?;
        }

        let provider = ImageProvider::new(runtime.as_ref(), &signals.stop, &stderr::say)?;
        let provided = signals.end(ImagePair::provide(&comparison, &provider).await)?;
        for side in [Side::New, Side::Old] {
            comparison.use_image(side, provided.get(side));
        }
        images = Some(provided);
    }

    let _lock = signals.end(folder.lock(&signals.stop).await)?;
    warn(&folder.read_rounds(&mut comparison)?);
    if let Some(images) = &images {
        RoundRunner {
            images,
            folder,
            stop: &signals.stop,
        }
        .run(&mut comparison, args.budget.0)
        .await?;
    }

    let finding = folder.write_page(&comparison)?;
    stderr::say(&format!("the result is in {}", folder.page().display()));
    // the user has limited the tests with the budget
    Ok(signals.or(exit(finding, args.inconclusive, Exit::Passed)))
}

fn warn(doubts: &[String]) {
    for doubt in doubts {
        stderr::say(&format!("warning: {doubt}"));
    }
}

/// The text of `--dry-run`.
fn describe(comparison: &Comparison, folder: &Folder, budget: Span) -> String {
    let mut text = String::new();
    for (side, role) in [(Side::New, "new:   "), (Side::Old, "old:   ")] {
        let Candidate { version, image } = comparison.candidate(side);
        let _ = match (image, comparison.etcd(side)) {
            (Some(image), _) => writeln!(text, "{role} {version} in the image {image}"),
            (None, Some(etcd)) => {
                writeln!(text, "{role} {version} with etcd {etcd}, as in the ledger")
            }
            (None, None) => writeln!(
                text,
                "{role} {version} with the etcd that its kubeadm installs"
            ),
        };
    }
    let _ = writeln!(text, "folder: {}\nbudget: {budget}", folder.0.display());

    let _ = match comparison.next(&[]) {
        Some((index, side)) => writeln!(
            text,
            "next:   {} with {}\n",
            comparison.test(index).name(),
            comparison.candidate(side).label()
        ),
        None => writeln!(text, "next:   nothing is left to run\n"),
    };

    let rows = comparison.tests().iter().map(|test| {
        [
            test.name(),
            comparison.result(test, Side::New),
            comparison.result(test, Side::Old),
        ]
    });
    text + &stdout::table(["TEST", "NEW", "OLD"], rows.collect())
}

/// `if_incomplete` is the default for a comparison in which some tests have no result.
fn exit(finding: Finding, inconclusive: Option<CountAs>, if_incomplete: Exit) -> Exit {
    match (finding, inconclusive) {
        (Finding::Worse, _) | (Finding::Incomplete | Finding::Unknown, Some(CountAs::Fail)) => {
            Exit::Failed
        }
        (Finding::Nothing, _) | (Finding::Incomplete | Finding::Unknown, Some(CountAs::Pass)) => {
            Exit::Passed
        }
        (Finding::Incomplete, None) => if_incomplete,
        (Finding::Unknown, None) => Exit::Inconclusive,
    }
}
