//! The command: its arguments, its output and its exit code.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

use super::input_files::LogsAndConfigs;
use super::live_node::{inspect_this_node, save_snapshot};
use super::recorded_run::{RecordedRun, RunAnswer};
use super::topics::{all_topics, read_topic};
use crate::workflows::schema;
use joinder_cluster::config_file::ConfigFile;
use joinder_diagnosis::{
    Diagnosis, DiagnosisResult, NodeReport, Row, combine_with_snapshots,
    describe_messages_containing, diagnose,
};
use joinder_frontend::args::JsonOutput;
use joinder_frontend::{CommandResult, Exit, Failure, UsageError, stderr, stdout};
use joinder_model::event::node_snapshot::NodeSnapshot;
use joinder_model::text::make_printable;
use joinder_model::workflow::closest_name;

const ACCEPTED_INPUT_HINT: &str = "joinder explain reads kubeadm's output, the logs of etcd, the API server and the kubelet, \
    `etcdctl member list` and `endpoint status`, a kubeadm configuration, or the directory of a run";

#[derive(Debug, Args)]
#[command(
    after_help = "Takes kubeadm's output, the logs of etcd, the API server and the kubelet, `etcdctl member list` and `endpoint status`, and a kubeadm configuration, in any mix; or the directory of a run. With the name of a cause, `clean-up` or `recovery`, prints the manual procedure. Needs no engine, and without --live no network.\n\nExit codes: 0 with one cause, otherwise 102. For a configuration alone: 0 if nothing is wrong, otherwise 100.\n\nExamples:\n  joinder explain join.log etcd.log members.txt\n  kubeadm join --config join.yaml 2>&1 | joinder explain\n  joinder explain 'etcdserver: too many learner members in cluster'\n  joinder explain orphan-learner\n  joinder explain --live --save cp2.json\n  joinder explain kubeadm-config.yaml\n  joinder explain _artifacts/latest -o json"
)]
pub(crate) struct ExplainArgs {
    /// Files, directories, a message in quotes, or the name of a cause; `-` is standard input [default: standard input]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Also inspect this machine, a kubeadm node; needs root, and changes nothing
    #[arg(long)]
    live: bool,
    /// Write what --live has found to a file, without secrets, for `joinder explain FILE`
    #[arg(long, value_name = "FILE", requires = "live")]
    save: Option<PathBuf>,
    /// List all candidates and all evidence
    #[arg(long, short)]
    verbose: bool,
    /// Output format [default: text]
    #[arg(long, short)]
    output: Option<JsonOutput>,
}

/// Runs `joinder explain`: diagnoses each recorded run by itself and all other files together, and prints the
/// diagnoses. Exits with 0 only if they all name the same single cause. If the input is only a configuration, checks
/// that instead.
pub(crate) async fn explain(args: &ExplainArgs) -> CommandResult {
    if let [path] = &args.files[..]
        && !args.live
        && !path.exists()
        && let Some(text) = read_topic(&path.to_string_lossy())
    {
        return match args.output {
            Some(JsonOutput::Json) => stdout::print_json(&json!({"topic": path, "text": text})),
            None => stdout::print_text(&text),
        };
    }

    let Inputs {
        runs: RunAnswer {
            mut diagnoses,
            accounts,
        },
        files,
    } = read_inputs(args).await?;
    for mistakes in &files.config_mistakes {
        stderr::print(&mistakes.to_string());
    }

    for warning in files
        .configs
        .iter()
        .flat_map(ConfigFile::find_join_warnings)
    {
        stderr::warn(make_printable(&warning));
    }
    if files.has_long_file && (files.has_configuration() || !files.clues.has_output()) {
        stderr::warn(
            "only the first 1 MiB of a file is searched for a configuration; put the configuration into a smaller file",
        );
    }

    let has_runs = !diagnoses.is_empty();
    if !has_runs && files.has_only_configuration() {
        return check_configuration(&files, args.output);
    }
    let has_read_file = files.text_file_count > 0 || !files.snapshots.is_empty();
    // Without a run, even empty input is diagnosed, so that there is a result to print.
    if has_read_file || !has_runs {
        diagnoses.extend(
            combine_with_snapshots(&files.clues, &files.snapshots)
                .iter()
                .flat_map(diagnose),
        );
    }

    let nodes: Vec<NodeReport> = files.snapshots.iter().map(NodeReport::new).collect();
    let text = if has_read_file || has_runs {
        let accounts = accounts.iter().map(|account| account.to_text() + "\n\n");
        accounts.collect::<String>() + &describe_diagnoses(&diagnoses, &nodes, args.verbose)
    } else {
        "no cause  the input has no text to read\n".to_owned()
    };
    print_diagnoses(&diagnoses, &nodes, &text, args.output)?;
    if !has_runs && nodes.is_empty() && shows_neither_failure_nor_success(&diagnoses) {
        stderr::print(ACCEPTED_INPUT_HINT);
    }

    if !has_one_cause(&diagnoses) {
        Ok(Exit::Inconclusive)
    } else if !has_runs && files.is_configuration_with_crash() {
        // A script that checks a configuration takes 0 for "nothing is wrong".
        Ok(Exit::Failed)
    } else {
        Ok(Exit::Passed)
    }
}

/// What was found in the files and folders on the command line.
#[derive(Default)]
struct Inputs {
    runs: RunAnswer,
    /// Everything that is not a recorded run.
    files: LogsAndConfigs,
}

async fn read_inputs(args: &ExplainArgs) -> Result<Inputs, Failure> {
    let mut inputs = Inputs::default();
    for path in input_paths(args)? {
        match RecordedRun::find(&path) {
            Some(run) => run.explain(&mut inputs.runs)?,
            None if is_message(&path) => inputs.files.read_message(&path.to_string_lossy())?,
            None => inputs
                .files
                .read(&path)
                .map_err(|error| add_hint_for_other_meaning(error.into(), &path))?,
        }
    }

    if args.live {
        let snapshot = inspect_this_node().await?;
        if let Some(path) = &args.save {
            save_snapshot(&snapshot, path)?;
        }
        inputs.files.snapshots.push(snapshot);
    }
    drop_outdated_snapshots(&mut inputs.files.snapshots);
    Ok(inputs)
}

/// A node may have joined since its older facts were saved, and they would still authorize its reset.
fn drop_outdated_snapshots(snapshots: &mut Vec<NodeSnapshot>) {
    let times: Vec<_> = snapshots
        .iter()
        .map(|snapshot| (snapshot.node.clone(), snapshot.facts.clock))
        .collect();
    snapshots.retain(|NodeSnapshot { node, facts, .. }| {
        let is_outdated = times
            .iter()
            .any(|(other, time)| other == node && *time > facts.clock);
        if is_outdated {
            stderr::warn(make_printable(&format!(
                "the facts of {node} from {} are ignored, because there are newer ones",
                facts.clock
            )));
        }
        !is_outdated
    });
}

/// Tells a pasted message from the mistyped name of a file, which can have a space too.
fn is_message(argument: &Path) -> bool {
    let text = argument.to_string_lossy();
    let has_punctuation = text.contains([':', '[', '\n']);
    let may_be_file = text.starts_with(['/', '.', '~']) || argument.extension().is_some();

    // A word in lower case is more likely a misspelt cause.
    let is_known_part = text.contains(|c: char| c == ' ' || c.is_uppercase())
        && !schema::is_workflow_key(&text)
        && !describe_messages_containing(&text).is_empty();

    match text.split_whitespace().count() {
        _ if argument.exists() => false,
        _ if is_known_part => true,
        0 | 1 => has_punctuation && !may_be_file,
        2..=4 => has_punctuation || !may_be_file,
        _ => true,
    }
}

/// A `path` that does not exist may be meant as a cause, or as a key, which `kubectl explain` describes.
fn add_hint_for_other_meaning(mut failure: Failure, path: &Path) -> Failure {
    if path.exists() {
        return failure;
    }
    let word = path.to_string_lossy();
    let closest = closest_name(&word, all_topics()).filter(|_| !word.contains(['/', '.']));
    let similar_topics: Vec<&str> = all_topics()
        .filter(|topic| topic.contains(&*word) || Some(*topic) == closest)
        .collect();

    let hint = if schema::is_workflow_key(&word) {
        format!("`joinder schema {word}` describes the workflow key of this name")
    } else if similar_topics.is_empty() {
        return failure;
    } else {
        format!(
            "for a manual procedure, give only its name: {}",
            similar_topics.join(", ")
        )
    };
    failure.message = format!("{}\nhint: {hint}", failure.message);
    failure
}

/// Prints whether the configurations in `files` have a setting that is known to break a later join. The exit
/// code is a failure if they have one, or if one of them could not be parsed.
fn check_configuration(files: &LogsAndConfigs, output: Option<JsonOutput>) -> CommandResult {
    // Without output of kubeadm there is only one.
    let diagnosis = diagnose(&files.clues).remove(0);
    let breaks_join = !diagnosis.causes().is_empty();
    let has_parse_error = !files.config_mistakes.is_empty();
    let is_refused = files.configs.iter().any(ConfigFile::is_refused_by_kubeadm);

    let text = if breaks_join {
        format!(
            "This configuration will break a join.\n\n{}",
            Row::to_text(&diagnosis.rows())
        )
    } else if has_parse_error {
        // The caller has already printed the errors.
        String::new()
    } else if is_refused {
        "kubeadm, or a component that it starts, will refuse this configuration; the warnings say why\n".to_owned()
    } else if files.has_skipped_file {
        "the configuration has no known mistake, but another file was not read\n".to_owned()
    } else if files.has_long_file {
        "the first 1 MiB has no known mistake, but the rest was not checked\n".to_owned()
    } else if files
        .configs
        .iter()
        .any(|config| !config.find_join_warnings().is_empty())
    {
        "apart from what the warnings say, this configuration has no known mistake\n".to_owned()
    } else {
        "nothing in this configuration is known to break a join\n".to_owned()
    };
    print_diagnoses(&[diagnosis], &[], &text, output)?;

    if !has_parse_error && !files.has_cluster_configuration() {
        stderr::warn("it has no ClusterConfiguration, which most checks are about");
    }
    if breaks_join || has_parse_error || is_refused {
        Ok(Exit::Failed)
    } else if files.has_skipped_file || files.has_long_file {
        Ok(Exit::Inconclusive)
    } else {
        Ok(Exit::Passed)
    }
}

/// Prints the diagnoses as JSON if `output` asks for that. Otherwise prints `text`, which describes them for people.
fn print_diagnoses(
    diagnoses: &[Diagnosis],
    nodes: &[NodeReport],
    text: &str,
    output: Option<JsonOutput>,
) -> CommandResult {
    match output {
        Some(JsonOutput::Json) => {
            stdout::print_json(&json!({ "diagnoses": diagnoses, "nodes": nodes }))
        }
        None => stdout::print_text(&make_printable(text)),
    }
}

/// Returns the files and folders on the command line. If no path is given, returns `-` for standard input, unless
/// that is a terminal or the node itself is the input.
fn input_paths(args: &ExplainArgs) -> Result<Vec<PathBuf>, UsageError> {
    if args.live || !args.files.is_empty() {
        return Ok(args.files.clone());
    }
    if io::stdin().is_terminal() {
        return Err(UsageError(format!(
            "name a file, or `-` to paste text\n{ACCEPTED_INPUT_HINT}"
        )));
    }

    Ok(vec![PathBuf::from("-")])
}

/// Whether each diagnosis names exactly one cause, and all name the same one. A run has one diagnosis for each
/// failure.
fn has_one_cause(diagnoses: &[Diagnosis]) -> bool {
    let mut ids = BTreeSet::new();
    for diagnosis in diagnoses {
        let [only_cause] = diagnosis.causes() else {
            return false;
        };
        ids.insert(&only_cause.id);
    }
    ids.len() == 1
}

/// Whether the only diagnosis has found no result of kubeadm at all, so that the input is probably the wrong one.
fn shows_neither_failure_nor_success(diagnoses: &[Diagnosis]) -> bool {
    let [diagnosis] = diagnoses else {
        return false;
    };
    match &diagnosis.finding {
        DiagnosisResult::NoFailure {
            succeeded,
            unfinished,
            part_of,
            run_failure: None,
            ..
        } => !succeeded && unfinished.is_none() && part_of.is_empty(),
        _ => false,
    }
}

/// Formats each diagnosis and each inspected node as a paragraph.
fn describe_diagnoses(diagnoses: &[Diagnosis], nodes: &[NodeReport], is_verbose: bool) -> String {
    let has_several = diagnoses.len() > 1;
    let paragraphs: Vec<String> = diagnoses
        .iter()
        .map(|diagnosis| {
            let rows = if is_verbose {
                diagnosis.verbose_rows()
            } else {
                diagnosis.rows()
            };
            heading(diagnosis, has_several) + &Row::to_text(&rows)
        })
        .chain(nodes.iter().map(|node| Row::to_text(&node.rows())))
        .collect();
    paragraphs.join("\n")
}

/// The text above a diagnosis, which may be empty.
fn heading(diagnosis: &Diagnosis, is_one_of_several: bool) -> String {
    if is_one_of_several && let Some(node) = &diagnosis.node {
        return format!("The failure on {node}:\n");
    }

    let cause_count = diagnosis.causes().len();
    if cause_count > 1 {
        return format!("The input shows {cause_count} causes, the most frequent first.\n\n");
    }
    String::new()
}
