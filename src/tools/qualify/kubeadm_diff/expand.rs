//! Makes scenarios from suites and a build's `--help`.

use std::collections::{BTreeMap, BTreeSet};

use super::error::DiffError;
use super::help::{CommandHelp, Commands};
use super::host_facts::reverse_host_facts;
use super::pairs::cover_pairs;
use super::scenario::{EMPTY_STATE, Scenario, flag_name};
use super::settings::Settings;
use super::suite::{self, FlagMode, Inputs, SUITE_FILES, Suite, Variation};

const DEFAULT_IDLE_SECONDS: u32 = 4;
/// A command that lacks one of these would do something else than its suite intends.
const ESSENTIAL_FLAGS: [&str; 2] = ["config", "dry-run"];

pub(super) struct Expander<'a> {
    pub(super) inputs: &'a Inputs,
    pub(super) commands: &'a Commands,
}

impl Expander<'_> {
    /// The scenarios of each file.
    pub(super) fn expand_built_in(&self) -> Result<Vec<Vec<Scenario>>, DiffError> {
        let mut files = Vec::new();
        // Some scenarios are in several files.
        let mut first_releases = BTreeMap::new();
        for (release, yaml) in SUITE_FILES {
            let mut scenarios = self.expand_file(yaml)?;
            for scenario in &mut scenarios {
                let since = release.max(scenario.since);
                scenario.since = *first_releases.entry(scenario.name()).or_insert(since);
            }
            files.push(scenarios);
        }
        Ok(files)
    }

    pub(super) fn expand_file(&self, yaml: &str) -> Result<Vec<Scenario>, DiffError> {
        let mut scenarios: Vec<Scenario> = Vec::new();
        for suite in suite::parse::<Vec<Suite>>(yaml)? {
            let origin = scenarios
                .iter()
                .rfind(|scenario| suite.from.is_some() && scenario.saved_as == suite.from);
            let inherited = origin.map(Scenario::lasting_settings).unwrap_or_default();

            for pattern in &suite.run {
                for args in self.expand_wildcard(pattern, &suite.except) {
                    let base = self.make_base(&suite, args, inherited.clone())?;
                    scenarios.extend(self.vary(&suite, &base)?);
                }
            }
        }
        Ok(scenarios)
    }

    /// The commands that no scenario runs, and the flags that none passes.
    pub(super) fn list_untried(&self, scenarios: &[&Scenario]) -> BTreeSet<String> {
        let tried_flags: BTreeSet<&str> = scenarios
            .iter()
            .flat_map(|scenario| scenario.flag_names())
            .chain(["help"])
            .collect();

        let mut untried = BTreeSet::new();
        for (command, help) in self.commands {
            if !scenarios
                .iter()
                .any(|scenario| scenario.args.starts_with(command))
            {
                untried.insert(format!("kubeadm {command}"));
            }
            let flags = help
                .flags
                .keys()
                .filter(|name| !tried_flags.contains(name.as_str()));
            untried.extend(flags.map(|name| format!("--{name}")));
        }
        untried
    }

    fn expand_wildcard(&self, pattern: &str, except: &[String]) -> Vec<String> {
        let Some((parent, arguments)) = pattern.split_once('*') else {
            return vec![pattern.to_owned()];
        };
        self.commands
            .iter()
            .filter(|(command, help)| command.starts_with(parent) && help.subcommands.is_empty())
            .filter(|(command, _)| !except.iter().any(|word| command.ends_with(word)))
            .filter_map(|(command, help)| add_accepted_arguments(command, help, arguments))
            .collect()
    }

    fn make_base(
        &self,
        suite: &Suite,
        args: String,
        inherited: Settings,
    ) -> Result<Scenario, DiffError> {
        let descriptions = &self.inputs.descriptions;
        let mut base = Scenario {
            state: suite.from.as_deref().unwrap_or(EMPTY_STATE).to_owned(),
            setup: suite.setup.iter().cloned().collect(),
            last_setup: suite.then.clone(),
            args,
            compares_output: suite.output,
            idle_seconds: suite.idle_seconds.unwrap_or(DEFAULT_IDLE_SECONDS),
            saved_as: suite.save.clone(),
            facts: suite.given.iter().cloned().collect(),
            inherited,
            ..Scenario::default()
        };
        if let Some(state) = &suite.from {
            base.circumstances
                .push(look_up(&descriptions.states, state)?.clone());
        }
        base.circumstances.extend(suite.given.clone());
        if let Some(name) = &suite.config {
            base.config.clone_from(look_up(&self.inputs.configs, name)?);
            base.config_description.push(name.clone());
            base.circumstances
                .extend(descriptions.configs.get(name).cloned());
        }
        Ok(base)
    }

    fn vary(&self, suite: &Suite, base: &Scenario) -> Result<Vec<Scenario>, DiffError> {
        let mut scenarios = Vec::new();
        if suite.only.is_empty() {
            scenarios.push(base.clone());
        }
        for variation in self.list_variations(suite, base)? {
            let mut scenario = base.with_variation(&variation);
            if let (Some(command), Some(flag)) = (&suite.same_as, &variation.flag) {
                let value = look_up(&self.inputs.flags.combinable, flag)?;
                let with_flag = Scenario {
                    args: format!("{command} --{flag}={value}"),
                    state: base.state.clone(),
                    ..Scenario::default()
                };
                scenario.relations.same_effect_as = Some(with_flag.name());
            }
            scenarios.push(scenario);
        }
        for settings in cover_pairs(&suite.pairs) {
            scenarios.push(base.with_combination(settings));
        }
        Ok(scenarios)
    }

    fn list_variations(&self, suite: &Suite, base: &Scenario) -> Result<Vec<Variation>, DiffError> {
        let mut variations = suite.with.clone();
        if let Some(command) = &suite.host_facts {
            variations.extend(reverse_host_facts(command)?);
        }
        for name in suite.vary.iter().chain(&suite.only) {
            variations.extend_from_slice(look_up(&self.inputs.variations, name)?);
        }

        // Of the commands with which the arguments begin, the longest is sorted last.
        let Some((_, help)) = self
            .commands
            .iter()
            .rfind(|(command, _)| base.args.starts_with(*command))
        else {
            return Ok(variations);
        };
        if let Some(mode) = suite.flags {
            for args in self.list_flag_arguments(help, base, mode) {
                variations.push(Variation {
                    args: Some(args),
                    ..Variation::default()
                });
            }
        }
        if suite.feature_gates {
            for (gate, default) in &help.feature_gates {
                let set = [(format!("Cluster.featureGates.{gate}"), (!default).into())].into();
                variations.push(Variation {
                    set,
                    ..Variation::default()
                });
            }
        }
        Ok(variations)
    }

    /// The further arguments of each scenario that tries flags which `base` does not have.
    fn list_flag_arguments(
        &self,
        help: &CommandHelp,
        base: &Scenario,
        mode: FlagMode,
    ) -> Vec<String> {
        let values = &self.inputs.flags;
        let mut separate = Vec::new();
        let mut combinable = Vec::new();
        for (name, flag) in &help.flags {
            if name == "help" || base.flag_names().any(|given| given == name) {
                continue;
            }
            if flag.value_type.is_none() {
                // The help only names the default of a switch that is on.
                separate.push(format!("--{name}={}", flag.default.is_none()));
            } else if let Some(value) = values.separate.get(name) {
                separate.push(format!("--{name}={value}"));
            } else if let Some(value) = values.combinable.get(name) {
                combinable.push(format!("--{name}={value}"));
            }
        }

        if mode == FlagMode::Combined && !combinable.is_empty() {
            combinable = vec![combinable.join(" ")];
        }
        [separate, combinable].concat()
    }
}

/// Returns `None` if the command does not accept an essential flag among `arguments`.
fn add_accepted_arguments(command: &str, help: &CommandHelp, arguments: &str) -> Option<String> {
    let mut words = vec![command];
    for argument in arguments.split_whitespace() {
        match flag_name(argument) {
            Some(name) if help.flags.contains_key(name) => words.push(argument),
            Some(name) if ESSENTIAL_FLAGS.contains(&name) => return None,
            None if help.takes_argument => words.push(argument),
            _ => {}
        }
    }
    Some(words.join(" "))
}

fn look_up<'a, T>(inputs: &'a BTreeMap<String, T>, name: &str) -> Result<&'a T, DiffError> {
    inputs
        .get(name)
        .ok_or_else(|| DiffError::Scenarios(format!("inputs.yaml lacks `{name}`")))
}
