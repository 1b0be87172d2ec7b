//! One call of kubeadm, with all that is prepared for it.

use std::fmt::Write as _;
use std::rc::Rc;

use serde_json::Value;

use super::example::{Example, ScenarioId};
use super::observation::Relations;
use super::release::Release;
use super::settings::{SettingName, Settings};
use super::suite::{Config, Variation};

/// The state of a node on which kubeadm has never run.
pub(super) const EMPTY_STATE: &str = "empty";
/// The documents that `kubeadm init` stores in the cluster.
const STORED_KINDS: [&str; 3] = [
    "ClusterConfiguration",
    "KubeletConfiguration",
    "KubeProxyConfiguration",
];

#[derive(Clone, Default)]
pub(super) struct Scenario {
    pub(super) state: String,
    pub(super) setup: Vec<String>,
    pub(super) config: Config,
    /// The name of the configuration, and each field that was set in it.
    pub(super) config_description: Vec<String>,
    pub(super) args: String,
    pub(super) compares_output: bool,
    pub(super) idle_seconds: u32,
    pub(super) saved_as: Option<String>,
    pub(super) relations: Relations,
    /// Runs after `setup`.
    pub(super) last_setup: Option<String>,
    /// The state, the configuration and the setup, in words.
    pub(super) circumstances: Vec<String>,
    /// Those of the `circumstances` that the setup brings about.
    pub(super) facts: Vec<String>,
    /// What the scenario that has saved the state has left in it.
    pub(super) inherited: Settings,
    pub(super) since: Release,
    pub(super) combination: Option<Rc<Combination>>,
}

/// What a scenario with many settings is made of.
pub(super) struct Combination {
    base: Scenario,
    pub(super) settings: Vec<Variation>,
}

impl Combination {
    /// `None` if an index is too large.
    pub(super) fn select(&self, indexes: &[usize]) -> Option<Scenario> {
        let settings = indexes
            .iter()
            .map(|index| self.settings.get(*index).cloned());
        Some(self.base.with_combination(settings.collect::<Option<_>>()?))
    }
}

impl Scenario {
    /// Identifies the scenario in both builds.
    pub(super) fn name(&self) -> String {
        let mut name = format!("kubeadm {}", self.args);
        if !self.config_description.is_empty() {
            let _ = write!(name, "; config: {}", self.config_description.join(", "));
        }
        if self.state != EMPTY_STATE {
            let _ = write!(name, "; node: {}", self.state);
        }
        if !self.setup.is_empty() {
            let _ = write!(name, "; after: {}", self.setup.join(" && "));
        }
        name
    }

    pub(super) fn id(&self) -> ScenarioId {
        ScenarioId::from_name(&self.name())
    }

    pub(super) fn describe(&self) -> Example {
        Example {
            id: Some(self.id()),
            command: format!("kubeadm {}", self.args.replace("$CONFIG", "kubeadm.yaml")),
            circumstances: self.circumstances.clone(),
        }
    }

    pub(super) fn with_combination(&self, settings: Vec<Variation>) -> Self {
        let mut combined = self.clone();
        for setting in &settings {
            combined.apply(setting);
        }
        combined.combination = Some(Rc::new(Combination {
            base: self.clone(),
            settings,
        }));
        combined
    }

    pub(super) fn with_variation(&self, variation: &Variation) -> Self {
        let mut varied = self.clone();
        varied.apply(variation);
        varied.relations.arrives.clone_from(&variation.arrives);
        if variation.setup.is_none() {
            varied.relations.without_setting = Some(self.name());
        }
        varied
    }

    fn apply(&mut self, variation: &Variation) {
        self.saved_as = None;
        self.setup.extend(variation.setup.clone());
        if let Some(args) = &variation.args {
            let _ = write!(self.args, " {args}");
        }
        for (path, value) in &variation.set {
            self.set_field(path, value);
        }
        self.circumstances.extend(variation.given.clone());
        self.facts.extend(variation.given.clone());
        self.since = self.since.max(variation.since);
    }

    /// A path that ends with `+` adds to a list.
    fn set_field(&mut self, path: &str, value: &Value) {
        self.config_description.push(format!("{path}={value}"));
        let name = path
            .trim_end_matches('+')
            .replacen('.', "Configuration.", 1);
        self.circumstances.push(format!("`{name}: {value}`"));

        let mut keys = path.trim_end_matches('+').split('.');
        let kind = format!("{}Configuration", keys.next().unwrap_or_default());
        let document = self.config.entry(kind).or_default();
        match (keys.fold(document, |parent, key| &mut parent[key]), value) {
            (Value::Array(items), Value::Array(added)) if path.ends_with('+') => {
                items.extend_from_slice(added);
            }
            (field, _) => *field = value.clone(),
        }
    }

    pub(super) fn settings(&self) -> Settings {
        let mut settings = self.inherited.clone();
        for (kind, document) in &self.config {
            add_fields(&mut settings, kind, document);
        }
        for argument in self.args.split(' ') {
            if let Some(name) = flag_name(argument).filter(|name| *name != "config") {
                let value = match argument.split_once('=') {
                    Some((_, "true")) | None => "",
                    Some((_, value)) => value,
                };
                settings
                    .0
                    .insert(SettingName::Flag(name.to_owned()), value.to_owned());
            }
        }
        for fact in self.facts.iter().flat_map(|text| text.split("; ")) {
            let name = SettingName::Fact(fact.replace('`', ""));
            settings.0.insert(name, String::new());
        }
        settings
    }

    /// The settings that stay in force for the scenarios that start from its state.
    pub(super) fn lasting_settings(&self) -> Settings {
        let mut settings = self.settings();
        settings.0.retain(|name, _| match name {
            SettingName::Field(path) => STORED_KINDS.iter().any(|kind| path.starts_with(kind)),
            SettingName::Flag(_) => false,
            SettingName::Fact(_) => true,
        });
        settings
    }

    pub(super) fn is_dry_run(&self) -> bool {
        self.flag_names().any(|name| name == "dry-run")
            || self
                .config
                .values()
                .any(|document| document["dryRun"] == true)
    }

    pub(super) fn flag_names(&self) -> impl Iterator<Item = &str> {
        self.args.split(' ').filter_map(flag_name)
    }

    /// How much input it has. Of the scenarios that show a change, the smallest is reported.
    pub(super) fn size(&self) -> usize {
        self.name().len() + self.config_text().len()
    }

    /// The code that makes `node/session.sh` run the scenario and reply with its record.
    pub(super) fn script(&self) -> String {
        let mut script = "scenario() {\n".to_owned();
        if !self.config.is_empty() {
            let _ = writeln!(script, "cat >$CONFIG <<END\n{}END", self.config_text());
        }
        for setup in self.setup.iter().chain(&self.last_setup) {
            let _ = writeln!(script, "{{ {setup}; }} || return");
        }
        let _ = writeln!(script, "record_kubeadm {} {}", self.idle_seconds, self.args);
        if let Some(state) = &self.saved_as {
            let _ = writeln!(script, "save_state {state}");
        }
        let _ = write!(script, "}}\nrun_scenario {}", self.state);
        script
    }

    /// YAML with one line for each top-level key.
    fn config_text(&self) -> String {
        let mut text = String::new();
        for (kind, document) in &self.config {
            let _ = writeln!(text, "---\nkind: {kind}");
            if document.get("apiVersion").is_none() {
                let _ = writeln!(text, "apiVersion: {}", default_api_version(kind));
            }
            for (key, value) in document.as_object().into_iter().flatten() {
                let _ = writeln!(text, "{key}: {value}");
            }
        }
        text
    }
}

fn add_fields(settings: &mut Settings, path: &str, value: &Value) {
    let name = SettingName::Field(path.to_owned());
    match value {
        Value::Object(map) => {
            for (key, value) in map {
                add_fields(settings, &format!("{path}.{key}"), value);
            }
        }
        Value::Null => drop(settings.0.remove(&name)),
        Value::String(text) => drop(settings.0.insert(name, text.clone())),
        other => drop(settings.0.insert(name, other.to_string())),
    }
}

/// `name` for `--name` and `--name=value`.
pub(super) fn flag_name(argument: &str) -> Option<&str> {
    argument.strip_prefix("--")?.split('=').next()
}

fn default_api_version(kind: &str) -> &'static str {
    match kind {
        "KubeletConfiguration" => "kubelet.config.k8s.io/v1beta1",
        "KubeProxyConfiguration" => "kubeproxy.config.k8s.io/v1alpha1",
        _ => "kubeadm.k8s.io/v1beta4",
    }
}
