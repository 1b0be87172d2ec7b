//! What a build has done in a scenario, in a form that is the same each time.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub(super) use joinder_model::event::snapshot::Fields;
use serde::{Deserialize, Serialize};

use super::coverage::Profile;
use super::example::Example;
use super::release::Release;
use super::settings::Settings;

/// With these, kubeadm prints YAML for other programs to read.
const YAML_ARGS: [&str; 5] = [
    "--output=yaml",
    "--print-manifest",
    "config migrate",
    "config print",
    "kubeconfig user",
];

/// By the name of the scenario.
pub(super) type Observations = BTreeMap<String, Observation>;

/// What a document describes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Subject {
    /// The end of a command, such as `init`.
    Exit(String),
    File(String),
    /// An API object, as `configmaps kube-system/coredns`.
    Object(String),
    /// What the command has printed for the user to use.
    Output,
    Preflight,
    Services,
    Help,
    Pulls,
}

impl Subject {
    /// In a real cluster, a file is named `NODE:PATH`.
    pub(super) fn without_node(&self) -> Self {
        if let Self::File(name) = self
            && let Some((_node, path)) = name.split_once(":/")
        {
            return Self::File(format!("/{path}"));
        }
        self.clone()
    }

    /// A file is named without its directory.
    pub(super) fn short_name(&self) -> String {
        match self {
            Self::File(path) if !path.ends_with('/') => {
                path.rsplit('/').next().unwrap_or(path).to_owned()
            }
            _ => self.to_string(),
        }
    }

    /// Whether these contents have a private key, or the token that a kubeconfig has in its place. A `.key` may have an unknown format.
    pub(super) fn holds_private_key(&self, contents: &Fields) -> bool {
        let Self::File(path) = self else {
            return false;
        };
        let has_key_file_name = matches!(path.rsplit_once('.'), Some((_, "key")));
        let has_token = contents.keys().any(|field| field.ends_with(".user.token"));
        let mut texts = contents.keys().chain(contents.values().flatten());

        has_key_file_name
            || has_token
            || texts.any(|text| text.contains("PRIVATE KEY") || text.contains("client-key-data"))
    }

    /// joinder 0.6 and earlier took all such files for private keys, and their results and accepted changes depend on that.
    pub(super) fn is_named_like_private_key(&self) -> bool {
        let Self::File(path) = self else {
            return false;
        };
        matches!(path.rsplit_once('.'), Some((_, "key" | "conf")))
    }

    pub(super) fn is_stored(&self) -> bool {
        matches!(self, Self::File(_) | Self::Object(_))
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exit(command) => write!(f, "result of kubeadm {command}"),
            Self::File(name) | Self::Object(name) => f.write_str(name),
            Self::Output => f.write_str("output"),
            Self::Preflight => f.write_str("failed preflight checks"),
            Self::Services => f.write_str("calls of systemctl"),
            Self::Help => f.write_str("help"),
            Self::Pulls => f.write_str("images that it tries to pull"),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum KubeadmOutcome {
    Exited(u8),
    Panicked,
    /// It was ended because it only slept.
    Waits,
    /// The scenario could not be prepared, or the machine was too slow for it.
    #[default]
    Unknown,
}

impl fmt::Display for KubeadmOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(code) => write!(f, "exit code {code}"),
            Self::Panicked => f.write_str("panics"),
            Self::Waits => f.write_str("keeps waiting"),
            Self::Unknown => f.write_str("no result"),
        }
    }
}

/// What a scenario's result is checked against, within one build.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Relations {
    /// The scenario to which this one adds a field or flag.
    pub(super) without_setting: Option<String>,
    /// The scenario that sets the same by a flag.
    pub(super) same_effect_as: Option<String>,
    pub(super) arrives: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Observation {
    /// The first word of kubeadm's arguments.
    pub(super) command: String,
    pub(super) scenario_size: usize,
    #[serde(default)]
    pub(super) description: Option<Example>,
    #[serde(default)]
    pub(super) since: Release,
    /// Also those of the cluster in which it starts.
    #[serde(default)]
    pub(super) settings: Settings,
    /// That of the build; 0 for a step in a cluster.
    #[serde(default)]
    pub(super) minor: u64,
    pub(super) relations: Relations,
    pub(super) outcome: KubeadmOutcome,
    /// Explains an outcome other than success.
    pub(super) message: String,
    pub(super) documents: Vec<(Subject, Fields)>,
    /// What a dry run has really changed.
    pub(super) dry_run_effects: Vec<Subject>,
    /// Whether JSON was asked for, and something else was printed.
    pub(super) has_invalid_json: bool,
}

impl Observation {
    pub(super) fn example(&self, name: &str) -> Example {
        self.description.clone().unwrap_or_else(|| Example {
            command: name.to_owned(),
            ..Example::default()
        })
    }

    /// As in `kubeadm init phase certs ca`.
    pub(super) fn subcommand(&self) -> Option<&str> {
        Some(self.description.as_ref()?.command_without_flags())
    }

    pub(super) fn circumstances(&self) -> &[String] {
        self.description
            .as_ref()
            .map_or(&[], |example| &example.circumstances)
    }

    pub(super) fn has_succeeded(&self) -> bool {
        self.outcome == KubeadmOutcome::Exited(0)
    }

    /// Whether YAML was asked for, and the printed objects could only be split into lines.
    pub(super) fn has_invalid_yaml(&self) -> bool {
        let (Some(scenario), Some(output)) = (&self.description, self.document(&Subject::Output))
        else {
            return false;
        };
        let asks_for_yaml = YAML_ARGS.iter().any(|args| scenario.command.contains(args));
        let mut unparsed_lines = output.get("").into_iter().flatten();
        asks_for_yaml && unparsed_lines.any(|line| line.starts_with("kind: "))
    }

    pub(super) fn document(&self, subject: &Subject) -> Option<&Fields> {
        let (_, fields) = self.documents.iter().find(|(own, _)| own == subject)?;
        Some(fields)
    }
}

/// All that is known of one build.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct BuildResults {
    pub(super) observations: Observations,
    /// Commands and flags of its `--help` that no scenario has.
    pub(super) untried: BTreeSet<String>,
    /// Only measured for `--diff`.
    #[serde(default)]
    pub(super) coverage: Option<Profile>,
    /// The dry runs with the user's `--config`, by name.
    #[serde(skip)]
    pub(super) own_dry_runs: Vec<String>,
}

pub(super) fn smallest_first(observations: &Observations) -> Vec<(&String, &Observation)> {
    let mut sorted: Vec<_> = observations.iter().collect();
    sorted.sort_by_key(|(_, observation)| observation.scenario_size);
    sorted
}
