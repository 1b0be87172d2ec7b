//! The command: its arguments, its output and its exit code.

use std::io::{self, IsTerminal};
use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use super::recorded_run::{diagnose_run, find_run_folder};
use super::texts::Texts;
use crate::cause::{Diagnosis, Finding, Row, diagnose};
use crate::cli::args::WatchOutput;
use crate::cli::{CommandResult, Exit, UsageError, stderr, stdout};
use crate::config_file::ConfigFile;
use crate::text::make_printable;

const WHAT_TO_GIVE: &str = "joinder explain reads kubeadm's output, the logs of etcd, the API server and the kubelet, \
    `etcdctl member list` and `endpoint status`, a kubeadm configuration, or the folder of a run";

#[derive(Debug, Args)]
#[command(
    after_help = "Takes kubeadm's output, the logs of etcd, the API server and the kubelet, `etcdctl member list` and `endpoint status`, and a kubeadm configuration, in any mix; or the folder of a run. Needs no engine and no network.\n\nExit codes: 0 with one cause, otherwise 102. For a configuration alone: 0 if nothing is wrong, otherwise 100.\n\nExamples:\n  joinder explain join.log etcd.log members.txt\n  kubeadm join --config join.yaml 2>&1 | joinder explain\n  joinder explain kubeadm-config.yaml\n  joinder explain _artifacts/latest -o json"
)]
pub(in crate::cli) struct ExplainArgs {
    /// Files and folders; `-` is standard input [default: standard input]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Output format [default: text]
    #[arg(long, short)]
    output: Option<WatchOutput>,
}

pub(in crate::cli) fn explain(args: &ExplainArgs) -> CommandResult {
    let mut diagnoses = Vec::new();
    let mut texts = Texts::default();

    for path in input_paths(args)? {
        match find_run_folder(&path) {
            Some(folder) => diagnoses.extend(diagnose_run(&folder)?),
            None => texts.read(&path)?,
        }
    }

    for mistakes in &texts.config_mistakes {
        stderr::print(&mistakes.to_string());
    }

    if diagnoses.is_empty() && texts.has_only_configuration() {
        return check_configuration(&texts, args.output);
    }
    if diagnoses.is_empty() || texts.has_any_file {
        diagnoses.push(diagnose(&texts.clues));
    }

    print_diagnoses(&diagnoses, &describe_diagnoses(&diagnoses), args.output)?;
    if shows_nothing(&diagnoses) {
        stderr::print(WHAT_TO_GIVE);
    }
    Ok(if has_one_cause(&diagnoses) {
        Exit::Passed
    } else {
        Exit::Inconclusive
    })
}

/// Says whether a configuration will break a later join.
fn check_configuration(texts: &Texts, output: Option<WatchOutput>) -> CommandResult {
    let diagnosis = diagnose(&texts.clues);
    let has_hazard = !diagnosis.causes().is_empty();
    let has_mistake = !texts.config_mistakes.is_empty();

    let text = if has_hazard {
        format!(
            "This configuration will break a join.\n\n{}",
            Row::to_text(&diagnosis.rows())
        )
    } else if has_mistake {
        String::new()
    } else {
        "nothing in this configuration is known to break a join\n".to_owned()
    };
    print_diagnoses(&[diagnosis], &text, output)?;

    if !has_mistake
        && !texts
            .configs
            .iter()
            .any(ConfigFile::has_cluster_configuration)
    {
        stderr::warn("it has no ClusterConfiguration, which most checks are about");
    }
    Ok(if has_hazard || has_mistake {
        Exit::Failed
    } else {
        Exit::Passed
    })
}

fn print_diagnoses(
    diagnoses: &[Diagnosis],
    text: &str,
    output: Option<WatchOutput>,
) -> CommandResult {
    match output {
        Some(WatchOutput::Json) => stdout::print_json(&json!({ "diagnoses": diagnoses })),
        None => stdout::print_text(&make_printable(text)),
    }
}

fn input_paths(args: &ExplainArgs) -> Result<Vec<PathBuf>, UsageError> {
    if !args.files.is_empty() {
        return Ok(args.files.clone());
    }
    if io::stdin().is_terminal() {
        return Err(UsageError(format!(
            "name a file, or `-` to paste a text\n{WHAT_TO_GIVE}"
        )));
    }

    Ok(vec![PathBuf::from("-")])
}

/// Several failures of a run may all have the same one.
fn has_one_cause(diagnoses: &[Diagnosis]) -> bool {
    let Some([first]) = diagnoses.first().map(Diagnosis::causes) else {
        return false;
    };

    diagnoses
        .iter()
        .all(|diagnosis| matches!(diagnosis.causes(), [only] if only.id == first.id))
}

fn shows_nothing(diagnoses: &[Diagnosis]) -> bool {
    matches!(diagnoses, [only] if matches!(only.finding, Finding::NoFailure { succeeded: false, .. }))
}

fn describe_diagnoses(diagnoses: &[Diagnosis]) -> String {
    let mut paragraphs = Vec::new();

    for diagnosis in diagnoses {
        let heading = match (&diagnosis.node, diagnosis.causes().len()) {
            (Some(node), _) if diagnoses.len() > 1 => format!("kubeadm has failed on {node}:\n"),
            (_, count) if count > 1 => {
                format!("The input shows {count} causes, the most frequent first.\n\n")
            }
            _ => String::new(),
        };
        paragraphs.push(heading + &Row::to_text(&diagnosis.rows()));
    }

    paragraphs.join("\n")
}
