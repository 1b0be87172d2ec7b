//! The files in `causes/`, which are part of the program. `causes/README.md` describes their keys.

use std::sync::LazyLock;

use serde::Deserialize;

use super::pattern::{Pattern, Patterns};
use crate::facts::fact::FactKind;
use crate::input::attempt::{Command, Milestone, Phase};
use crate::repairs::instruction::Instruction;
use joinder_model::event::failure::Program;
use joinder_system::packed;

/// The one file in the folder that is not a cause.
const SYMPTOMS_FILE: &str = "symptoms";

pub(crate) static CATALOG: LazyLock<Catalog> = LazyLock::new(Catalog::load);

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Catalog {
    /// These begin the error with which kubeadm gives up.
    failure: Patterns,
    /// One error can have several of these, before or after its beginning.
    failed_check: Patterns,
    /// This follows an error.
    pub(crate) after_failure: Patterns,
    /// A log line of kubeadm that ends a step, as the announcement of the next one does.
    pub(crate) progress: Patterns,
    /// This names the learner of the attempt.
    pub(crate) unstarted_member: Patterns,
    /// These have the address of a member that gave kubeadm no response.
    pub(crate) silent_member: Patterns,
    /// These have the addresses for the check of a symptom.
    pub(crate) addresses: Patterns,
    /// If one entry has several that disagree, the first one counts.
    pub(crate) milestones: Vec<Milestone>,
    crashes: Vec<Crash>,
    /// If the input has several, the first one counts.
    pub(crate) symptoms: Vec<Symptom>,
    pub(crate) harmless: Vec<HarmlessMessage>,
    /// If the input has signs of several, the first one counts.
    pub(crate) foreign_setups: Vec<ForeignSetup>,
    #[serde(skip)]
    pub(crate) known_bugs: Vec<KnownBug>,
    /// The most frequent first.
    #[serde(skip)]
    pub(crate) causes: Vec<Cause>,
}

/// A workflow in `workflows/bugs`. Its message proves nothing, because other causes have it too.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KnownBug {
    pub(crate) name: String,
    pub(crate) messages: Patterns,
    pub(crate) workaround: String,
}

/// How a component says that it gives up, and that it works after all.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Crash {
    program: Program,
    messages: Patterns,
    until: Patterns,
}

/// What it means if an entry matches a pattern.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Meaning {
    /// A cause or a symptom may ask for it.
    Clue,
    Failure,
    FailedCheck,
    AfterFailure,
    Progress,
    /// The one with this index in the catalog.
    Milestone(usize),
    Crash(Program),
    Start(Program),
    Harmless,
}

#[derive(Clone, Copy)]
pub(crate) struct KnownPattern {
    pub(crate) pattern: &'static Pattern,
    pub(crate) meaning: Meaning,
}

/// A message that several causes lead to.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Symptom {
    pub(crate) id: String,
    /// A more general symptom.
    #[serde(rename = "sameCausesAs")]
    pub(crate) same_causes_as: Option<String>,
    #[serde(rename = "says")]
    pub(crate) meaning: String,
    #[serde(default, rename = "kubeadm")]
    pub(crate) kubeadm_patterns: Patterns,
    /// What the logs show of it, if kubeadm's output is missing.
    #[serde(default, rename = "logs")]
    pub(crate) log_patterns: Patterns,
    /// Two values that must not be equal if a message has both.
    pub(crate) differ: Option<[String; 2]>,
    /// What shows it on a node that joinder inspects.
    pub(crate) fact: Option<FactKind>,
    /// The commands in whose output it has this meaning. Default: all.
    #[serde(default)]
    pub(crate) commands: Vec<Command>,
    /// The phases of a join in which its causes can make kubeadm fail.
    #[serde(default)]
    pub(crate) phases: Vec<Phase>,
    pub(crate) check: Check,
    /// What kubeadm has left to undo at this point, whatever the cause is.
    #[serde(rename = "then")]
    pub(crate) to_undo: Option<Retry>,
}

/// A command that changes nothing, and decides between the causes of a symptom.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Check {
    /// Where to run it, and how to read its output.
    #[serde(rename = "how")]
    pub(crate) instructions: String,
    pub(crate) command: String,
    /// The command for a node without a control plane, if it differs.
    #[serde(rename = "onWorker")]
    pub(crate) worker_command: Option<String>,
}

/// Something that runs etcd or the kubelet without kubeadm, and so with other paths and procedures.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ForeignSetup {
    pub(crate) name: String,
    pub(crate) messages: Patterns,
    /// Replaces each repair.
    pub(crate) advice: String,
    /// The command that prints its log.
    pub(crate) log: String,
}

/// A message that looks like an error, but also appears when all is well.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HarmlessMessage {
    pub(crate) message: Patterns,
    pub(crate) why: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Cause {
    /// The name of its file.
    #[serde(skip)]
    pub(crate) id: String,
    pub(crate) title: String,
    pub(crate) about: String,
    pub(crate) frequency: Frequency,
    /// The symptoms that it can lead to.
    #[serde(default)]
    pub(crate) ends_in: Vec<String>,
    /// Any one of them proves it.
    pub(crate) signs: Vec<Sign>,
    /// Messages that make it more likely.
    #[serde(default)]
    pub(crate) hints: Patterns,
    /// The causes whose signs it brings about too.
    #[serde(default)]
    pub(crate) explains: Vec<String>,
    /// The commands that it can break. Default: all.
    #[serde(default)]
    pub(crate) commands: Vec<Command>,
    #[serde(default)]
    pub(crate) ruled_out_by: Vec<FactKind>,
    /// What never becomes healthy with it.
    pub(crate) stops: Option<StoppedComponent>,
    /// What to correct. None of these steps destroys anything.
    pub(crate) repair: Vec<Instruction>,
    /// The same in full, if that is too long for an answer from text.
    #[serde(default)]
    procedure: Vec<Instruction>,
    pub(crate) removes: Option<Removal>,
    pub(crate) then: Retry,
    pub(crate) reproduce: Option<Reproduction>,
}

impl Cause {
    pub(crate) fn detailed_repair(&self) -> &[Instruction] {
        if self.procedure.is_empty() {
            &self.repair
        } else {
            &self.procedure
        }
    }

    /// A sign's own repair replaces that of its cause.
    pub(crate) fn repair_for<'a>(&'a self, sign: &'a Sign, is_detailed: bool) -> &'a [Instruction] {
        if !sign.repair.is_empty() {
            &sign.repair
        } else if is_detailed {
            self.detailed_repair()
        } else {
            &self.repair
        }
    }

    pub(crate) fn can_lead_to(&self, symptom: &Symptom) -> bool {
        self.ends_in
            .contains(symptom.same_causes_as.as_ref().unwrap_or(&symptom.id))
    }

    /// Returns whether the cause never ends in a symptom that it shares with other causes, such as a timeout.
    pub(crate) fn always_has_own_error(&self) -> bool {
        self.ends_in.is_empty()
    }

    pub(crate) fn can_break_phase(&self, phase: Phase) -> bool {
        let mut symptoms = CATALOG.symptoms.iter();
        symptoms.any(|symptom| self.can_lead_to(symptom) && symptom.phases.contains(&phase))
    }
}

/// What is in the way, apart from what the failed attempt has left. The planner decides how it is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Removal {
    DeadVoter,
    AbandonedLearner,
    OldKubeadmFiles,
    OldEtcdData,
    OwnNode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum StoppedComponent {
    /// With it, a join does not get past its first requests to the endpoint.
    Discovery,
    /// And with it etcd and the API server.
    Pods,
    /// And with it all pods.
    Kubelet,
    ApiServer,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Frequency {
    Common,
    Occasional,
    Rare,
}

/// What has to be undone before the node can join again, if the input does not show the phase. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Retry {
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
#[serde(deny_unknown_fields)]
pub(crate) struct Reproduction {
    /// The arguments of `joinder run`.
    pub(crate) run: String,
}

impl Reproduction {
    pub(crate) fn command(&self) -> String {
        format!("joinder run {}", self.run)
    }
}

/// Proves a cause if each key that it has is met.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Sign {
    pub(crate) symptom: Option<String>,
    pub(crate) fact: Option<FactKind>,
    pub(crate) kubeadm: Patterns,
    pub(crate) kubelet: Patterns,
    pub(crate) etcd: Patterns,
    pub(crate) api_server: Patterns,
    /// Another message, of any program.
    #[serde(rename = "with")]
    pub(crate) any_program: Patterns,
    /// No message of the input may match these.
    #[serde(rename = "unless")]
    pub(crate) ruled_out_by: Patterns,
    /// A message does not count if one of these follows it in the same log.
    #[serde(rename = "until")]
    pub(crate) recovery_messages: Patterns,
    /// Two values in its messages that must not be equal.
    pub(crate) differ: Option<[String; 2]>,
    /// Working clusters log it too, so it only counts if something has failed.
    pub(crate) needs_failure: bool,
    /// It only counts if no other cause is proven.
    pub(crate) last_resort: bool,
    /// The cause in a sentence. Default: its title.
    #[serde(rename = "says")]
    pub(crate) description: Option<String>,
    /// For a sign with which the repair of its cause would not help.
    pub(crate) repair: Vec<Instruction>,
}

impl Sign {
    /// Returns the messages that the input must have, each with the program that must print it (`None`: any program).
    pub(crate) fn required_messages(&self) -> impl Iterator<Item = (Option<Program>, &Patterns)> {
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
        catalog.known_bugs = parse("known_bugs", include_str!("known_bugs.yaml"));

        for file in files.iter().filter(|file| file.name != SYMPTOMS_FILE) {
            let mut cause: Cause = parse(&file.name, &file.text);
            cause.id.clone_from(&file.name);
            catalog.causes.push(cause);
        }

        // Common causes come first, and rare ones last.
        catalog.causes.sort_by_key(|cause| cause.frequency);
        catalog
    }

    /// Whether the pattern only qualifies other messages. A configuration can have such text too, for example an address.
    pub(crate) fn is_only_context(&self, pattern_text: &str) -> bool {
        let is_in = |patterns: &Patterns| {
            patterns
                .expanded
                .iter()
                .any(|pattern| pattern.text == pattern_text)
        };
        let signs = || self.causes.iter().flat_map(|cause| &cause.signs);

        let is_context = is_in(&self.addresses) || signs().any(|sign| is_in(&sign.ruled_out_by));
        is_context
            && !signs()
                .flat_map(Sign::required_messages)
                .any(|(_, patterns)| is_in(patterns))
    }

    /// Returns each pattern of the catalog once for each of its meanings, sorted by those.
    pub(crate) fn all_patterns(&'static self) -> Vec<KnownPattern> {
        let mut lists = vec![
            (&self.failure, Meaning::Failure),
            (&self.failed_check, Meaning::FailedCheck),
            (&self.after_failure, Meaning::AfterFailure),
            (&self.progress, Meaning::Progress),
        ];
        for (index, milestone) in self.milestones.iter().enumerate() {
            lists.push((&milestone.messages, Meaning::Milestone(index)));
        }
        for crash in &self.crashes {
            lists.push((&crash.messages, Meaning::Crash(crash.program)));
            lists.push((&crash.until, Meaning::Start(crash.program)));
        }
        for harmless in &self.harmless {
            lists.push((&harmless.message, Meaning::Harmless));
        }
        for list in self.clue_lists() {
            lists.push((list, Meaning::Clue));
        }

        let mut patterns = Vec::new();
        for (list, meaning) in lists {
            patterns.extend(
                list.expanded
                    .iter()
                    .map(|pattern| KnownPattern { pattern, meaning }),
            );
        }
        patterns.sort_by_key(|known| (known.meaning, &known.pattern.text));
        patterns.dedup_by_key(|known| (known.meaning, &known.pattern.text));
        patterns
    }

    /// Returns every list of patterns that a diagnosis can ask for.
    fn clue_lists(&self) -> Vec<&Patterns> {
        let mut lists = vec![&self.unstarted_member, &self.silent_member, &self.addresses];
        lists.extend(self.foreign_setups.iter().map(|setup| &setup.messages));
        lists.extend(self.known_bugs.iter().map(|bug| &bug.messages));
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

pub(crate) fn parse<T: serde::de::DeserializeOwned>(name: &str, text: &str) -> T {
    serde_saphyr::from_str(text).unwrap_or_else(|error| panic!("{name}.yaml: {error}"))
}
