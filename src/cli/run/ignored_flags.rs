//! Flags of `joinder run` that a workflow ignores.

use std::collections::BTreeSet;

use super::run_args::RunArgs;
use joinder_checks::plan::{Plan, Step};
use joinder_frontend::{UsageError, stderr};
use joinder_run::planner::{ETCD_VERSION_VAR, VERSION_VAR};
use joinder_run::runner::{ClusterOptions, is_kinder_workflow};
use joinder_steps::step::ImageNeed;

/// A run without these only takes longer.
const SHORTCUT_FLAGS: [&str; 2] = ["--fast", "--fast-upgrades"];

/// The options that have an effect on a case.
pub(crate) struct UsedOptions {
    pub(crate) options: ClusterOptions,
    /// Why the others have none.
    reason: &'static str,
}

impl UsedOptions {
    pub(crate) fn of(plan: &Plan, all: &ClusterOptions) -> Self {
        let mut options = all.clone();
        let reason = if is_kinder_workflow(plan) {
            remove_options_for_nodes(&mut options);
            remove_options_for_kubernetes(&mut options);
            options.ip_family = None;
            options.etcd_on = None;
            options.etcd_version = None;
            "it is in kinder's language, and only runs commands"
        } else if !plan.creates_nodes() {
            remove_options_for_nodes(&mut options);
            options.ip_family = None;
            options.etcd_on = None;
            options.endpoint = None;
            options.volume.clear();
            // A version may still reach its commands, through a variable.
            let has_variable = |name| plan.overridden_vars.contains(name);
            options.kubernetes.take_if(|_| !has_variable(VERSION_VAR));
            options
                .etcd_version
                .take_if(|_| !has_variable(ETCD_VERSION_VAR));
            "it creates no nodes"
        } else if plan.topology.is_etcd_only() {
            remove_options_for_kubernetes(&mut options);
            "its cluster is etcd alone"
        } else {
            if options.image.is_some() && options.config.is_none() && !installs_release(plan) {
                options.kubernetes = None;
            }
            "--image has its own version"
        };
        if !uses_upgrade_image(plan) {
            options.upgrade_image = None;
        }
        options.drill &= (plan.tasks.iter()).any(|task| matches!(task.step, Step::Drill(_)));
        Self { options, reason }
    }

    fn explain_ignored_flag(&self, name: &str) -> &'static str {
        match name {
            "--upgrade-image" => {
                "it has no step that upgrades to a release, and no node with another version"
            }
            "--drill" => "it initializes no cluster in joinder's own nodes",
            _ => self.reason,
        }
    }

    fn has_flag(&self, name: &str) -> bool {
        given_flags(&self.options).any(|given| given == name)
    }
}

fn remove_options_for_nodes(options: &mut ClusterOptions) {
    *options = ClusterOptions {
        config: None,
        ..options.without_own_build()
    };
}

fn remove_options_for_kubernetes(options: &mut ClusterOptions) {
    options.config = None;
    options.endpoint = None;
    options.kubernetes = None;
    options.volume.clear();
    options.fast = false;
    options.fast_upgrades = false;
}

fn given_flags(options: &ClusterOptions) -> impl Iterator<Item = &'static str> + use<> {
    let flags = options.flags().into_iter();
    flags.filter_map(|flag| flag.is_given().then_some(flag.name))
}

fn installs_release(plan: &Plan) -> bool {
    plan.all_tasks()
        .any(|task| matches!(&task.step, Step::Upgrade(upgrade) if upgrade.installs_release()))
}

/// That image serves upgrades, also those of Cluster API, and nodes that start with another version than their cluster.
fn uses_upgrade_image(plan: &Plan) -> bool {
    let mut image_needs = plan
        .tasks
        .iter()
        .flat_map(|task| task.step.image_needs(&plan.topology));
    image_needs.any(|need| matches!(need, ImageNeed::Upgrade(_)))
        || plan
            .topology
            .nodes
            .iter()
            .any(|node| node.version.is_some())
}

/// Refuses a flag of the command line, `given`, that all `plans` ignore, because their pass would say nothing about it.
/// `options` also has the flags that a rerun takes from its record.
pub(crate) fn check_flags_have_effect(
    given: &ClusterOptions,
    options: &ClusterOptions,
    plans: &[&Plan],
) -> Result<(), UsageError> {
    let Some(first_plan) = plans.first() else {
        return Ok(());
    };

    // A recorded `--online` overrides `JOINDER_OFFLINE`, which `given` shows as `--offline`.
    let given_names: Vec<&str> = given_flags(given).collect();
    let effective_flags = given_flags(options).filter(|name| given_names.contains(name));

    for name in effective_flags.filter(|name| !SHORTCUT_FLAGS.contains(name)) {
        let uses_flag = |plan: &&Plan| UsedOptions::of(plan, options).has_flag(name);
        if !plans.iter().any(uses_flag) {
            return Err(UsageError(format!(
                "no selected case would use {name}; leave it out, or run another workflow\nhint: it changes nothing in {}: {}",
                first_plan.file,
                UsedOptions::of(first_plan, options).explain_ignored_flag(name)
            )));
        }
    }
    Ok(())
}

/// Warns, once for each file, about flags that its workflow ignores.
pub(crate) fn warn_of_flags_without_effect(args: &RunArgs, plans: &[&Plan]) {
    let options = args.cluster_options();

    let mut seen_files = BTreeSet::new();
    for plan in plans {
        let file = &plan.file;
        let is_new_file = seen_files.insert(file);
        if !is_new_file {
            continue;
        }

        let used = UsedOptions::of(plan, &options);
        for name in given_flags(&options).filter(|name| !used.has_flag(name)) {
            let reason = used.explain_ignored_flag(name);
            stderr::warn(format!("{name} changes nothing in {file}: {reason}"));
        }
        if is_kinder_workflow(plan) && args.placement.asks_for_jobs() {
            stderr::warn(format!(
                "{file} runs one round at a time in spite of --jobs: it is in kinder's language, and names its clusters itself"
            ));
        }
    }
}
