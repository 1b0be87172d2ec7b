//! The files in `causes/`, which are part of the program. `causes/README.md` describes their keys.

use std::sync::LazyLock;

use serde::Deserialize;

use super::fact::FactKind;
use super::pattern::{Pattern, Patterns};
use crate::event::failure::Program;
use crate::sys::packed::packed;

/// The one file in the folder that is not a cause.
const SYMPTOMS_FILE: &str = "symptoms";

pub(super) static CATALOG: LazyLock<Catalog> = LazyLock::new(Catalog::load);

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct Catalog {
    /// These begin the error with which kubeadm gives up; the most telling first.
    pub(super) failure: Patterns,
    /// This follows an error.
    pub(super) after_failure: Patterns,
    /// A log line of kubeadm that ends a step, as the announcement of the next one does.
    pub(super) progress: Patterns,
    pub(super) success: Patterns,
    /// The output is that of a working node, which must not be told to reset itself.
    pub(super) upgrade: Patterns,
    /// If the input has several, the first one counts.
    pub(super) symptoms: Vec<Symptom>,
    pub(super) harmless: Vec<HarmlessMessage>,
    /// The most frequent first.
    #[serde(skip)]
    pub(super) causes: Vec<Cause>,
}

/// A message that several causes lead to.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Symptom {
    pub(super) id: String,
    #[serde(rename = "says")]
    pub(super) meaning: String,
    #[serde(default, rename = "kubeadm")]
    pub(super) kubeadm_patterns: Patterns,
    /// What the logs show of it, if kubeadm's output is missing.
    #[serde(default, rename = "logs")]
    pub(super) log_patterns: Patterns,
    pub(super) check: Check,
    /// What kubeadm has left to undo at this point, whatever the cause is.
    #[serde(rename = "then")]
    pub(super) to_undo: Option<Retry>,
}

/// A command that changes nothing, and decides between the causes of a symptom.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Check {
    /// Where to run it, and how to read its output.
    #[serde(rename = "how")]
    pub(super) instructions: String,
    pub(super) command: String,
}

/// A message that looks like an error, but also appears when all is well.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct HarmlessMessage {
    pub(super) message: Patterns,
    pub(super) why: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct Cause {
    /// The name of its file.
    #[serde(skip)]
    pub(super) id: String,
    pub(super) title: String,
    #[cfg_attr(not(test), expect(dead_code, reason = "for docs/errors.md"))]
    pub(super) about: String,
    pub(super) frequency: Frequency,
    /// The symptoms that it can lead to.
    #[serde(default)]
    pub(super) ends_in: Vec<String>,
    /// Any one of them proves it.
    pub(super) signs: Vec<Sign>,
    /// Messages that make it more likely.
    #[serde(default)]
    pub(super) hints: Patterns,
    /// The causes whose signs it brings about too.
    #[serde(default)]
    pub(super) explains: Vec<String>,
    pub(super) repair: Vec<String>,
    pub(super) then: Retry,
    pub(super) reproduce: Reproduction,
}

impl Cause {
    pub(super) fn can_lead_to(&self, symptom: &Symptom) -> bool {
        self.ends_in.contains(&symptom.id)
    }

    /// Returns whether the cause never ends in a symptom that it shares with other causes, such as a timeout.
    pub(super) fn always_has_own_error(&self) -> bool {
        self.ends_in.is_empty()
    }

    /// Returns whether a node whose join has failed for this cause must be reset before it joins again.
    pub(super) fn needs_reset(&self) -> bool {
        self.then >= Retry::Reset
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Frequency {
    Common,
    Occasional,
    Rare,
}

/// What has to be undone before the node can join again. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Retry {
    /// The repair is complete.
    Nothing,
    /// kubeadm has changed nothing.
    Join,
    /// kubeadm may have written files, but has not added a member.
    Reset,
    /// etcd may have the node's member.
    CleanUp,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Reproduction {
    /// The arguments of `joinder run`.
    Run(String),
    /// Why containers cannot show it.
    Impossible(#[cfg_attr(not(test), expect(dead_code, reason = "for docs/errors.md"))] String),
}

impl Reproduction {
    pub(super) fn command(&self) -> Option<String> {
        match self {
            Self::Run(arguments) => Some(format!("joinder run {arguments}")),
            Self::Impossible(_) => None,
        }
    }
}

/// Proves a cause if each key that it has is met.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct Sign {
    pub(super) symptom: Option<String>,
    pub(super) fact: Option<FactKind>,
    pub(super) kubeadm: Patterns,
    pub(super) kubelet: Patterns,
    pub(super) etcd: Patterns,
    pub(super) api_server: Patterns,
    /// Another message, of any program.
    #[serde(rename = "with")]
    pub(super) any_program: Patterns,
    /// No message of the input may match these.
    #[serde(rename = "unless")]
    pub(super) ruled_out_by: Patterns,
    /// A message does not count if one of these follows it in the same log.
    #[serde(rename = "until")]
    pub(super) recovery_messages: Patterns,
    /// Two values in its messages that must not be equal.
    pub(super) differ: Option<[String; 2]>,
    /// It only counts if no other cause is proven.
    pub(super) last_resort: bool,
    /// The cause in a sentence. Default: its title.
    #[serde(rename = "says")]
    pub(super) description: Option<String>,
}

impl Sign {
    /// Returns the messages that the input must have, each with the program that must print it (`None`: any program).
    pub(super) fn required_messages(&self) -> impl Iterator<Item = (Option<Program>, &Patterns)> {
        [
            (Some(Program::Kubeadm), &self.kubeadm),
            (Some(Program::Kubelet), &self.kubelet),
            (Some(Program::Etcd), &self.etcd),
            (Some(Program::ApiServer), &self.api_server),
            (None, &self.any_program),
        ]
        .into_iter()
        .filter(|(_, patterns)| !patterns.is_empty())
    }

    fn pattern_lists(&self) -> [&Patterns; 7] {
        [
            &self.kubeadm,
            &self.kubelet,
            &self.etcd,
            &self.api_server,
            &self.any_program,
            &self.ruled_out_by,
            &self.recovery_messages,
        ]
    }
}

impl Catalog {
    /// Parses the files of `causes/`, which are built into the program.
    ///
    /// # Panics
    /// If a file has a mistake, which any test of this module finds.
    fn load() -> Self {
        let files = packed!("causes").files();
        let symptoms_file = files
            .iter()
            .find(|file| file.name == SYMPTOMS_FILE)
            .expect("causes/ has a file of symptoms");
        let mut catalog: Self = parse(SYMPTOMS_FILE, &symptoms_file.text);

        for file in files.iter().filter(|file| file.name != SYMPTOMS_FILE) {
            let mut cause: Cause = parse(&file.name, &file.text);
            cause.id.clone_from(&file.name);
            catalog.causes.push(cause);
        }

        // Common causes come first, and rare ones last.
        catalog.causes.sort_by_key(|cause| cause.frequency);
        catalog
    }

    /// Returns each pattern of the catalog once, sorted by its text.
    pub(super) fn all_patterns(&self) -> Vec<&Pattern> {
        let mut patterns = Vec::new();
        for list in self.pattern_lists() {
            patterns.extend(&list.expanded);
        }

        patterns.sort_by_key(|pattern| &pattern.text);
        patterns.dedup_by_key(|pattern| &pattern.text);
        patterns
    }

    /// Returns every list of patterns in the catalog, including those of its symptoms and causes.
    fn pattern_lists(&self) -> Vec<&Patterns> {
        let mut lists = vec![
            &self.failure,
            &self.after_failure,
            &self.progress,
            &self.success,
            &self.upgrade,
        ];
        for harmless in &self.harmless {
            lists.push(&harmless.message);
        }
        for symptom in &self.symptoms {
            lists.extend([&symptom.kubeadm_patterns, &symptom.log_patterns]);
        }
        for cause in &self.causes {
            lists.push(&cause.hints);
            lists.extend(cause.signs.iter().flat_map(Sign::pattern_lists));
        }
        lists
    }
}

fn parse<T: serde::de::DeserializeOwned>(name: &str, text: &str) -> T {
    serde_saphyr::from_str(text).unwrap_or_else(|error| panic!("causes/{name}.yaml: {error}"))
}
