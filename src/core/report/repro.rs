//! `repro.yaml`: one workflow that runs a failed case again on any machine.

use std::path::Path;

use serde_json::{Value, json};

use crate::account::account_of;
use crate::ci::junit;
use joinder_model::event::{
    CasePlan, ENFORCE_FLAG, PauseChoice, UsedImage, replace_masks_in_documents,
};
use joinder_model::state::{Case, CaseStatus};
use joinder_model::text::style::one_line;
use joinder_model::workflow::{escape_workflow, insert_address_templates, templates_to_yaml};
use joinder_system::secret::MASK;
use joinder_system::shell::quoted;

pub(super) const REPRO_FILE: &str = "repro.yaml";
pub(super) const SIGNATURE: &str = "# joinder wrote this file for a failed run of ";

/// The steps that may use programs or files of the machine.
const LOCAL_STEPS: [&str; 3] = ["cmd", "install", "copy"];

/// Whether the case has failed, and was run from a workflow in joinder's own language.
pub(super) fn has_repro(case: &Case) -> bool {
    let mut plans = case.recorded_plan.iter();
    case.status() == CaseStatus::Failed
        && !case.wraps_command()
        && plans.any(|plan| plan.workflow.is_object())
}

/// A search for workflows skips these, or `joinder run .` would run each earlier failure again.
pub fn is_repro_in_artifacts(file: &Path) -> bool {
    file.ends_with(REPRO_FILE) && file.with_file_name(junit::FILE_NAME).exists()
}

pub(super) fn render_repro(case: &Case) -> Option<String> {
    let plan = case.recorded_plan.as_deref().filter(|_| has_repro(case))?;

    let mut workflow = plan.workflow.clone();
    if !plan.env.is_empty() {
        workflow["env"] = json!(plan.env);
    }
    let mut workflow = escape_workflow(&workflow);
    plan.private.insert_templates(&mut workflow);
    pin_cluster(&mut workflow, plan);
    pin_tasks(&mut workflow, plan, case.seed);

    let header = describe(case, plan, &workflow).into_iter();
    let header: String = header.map(|line| one_line(&line) + "\n").collect();
    let header = insert_address_templates(&header, &plan.chosen_addresses);
    replace_masks_in_documents(&mut workflow);
    Some(header + &templates_to_yaml(&workflow, &plan.chosen_addresses))
}

/// Writes down what flags and the choice of the image have decided, and leaves the subnet to the next machine.
fn pin_cluster(workflow: &mut Value, plan: &CasePlan) {
    let Some(image) = &plan.node_image else {
        return;
    };
    let Some(cluster) = object_at(workflow, "cluster") else {
        return;
    };

    let has_image_template = plan.private.templates.contains_key("/cluster/image");
    if plan.has_image_flag || (cluster["image"].is_string() && !has_image_template) {
        cluster["image"] = json!(image.name);
        // The flag has overridden that version, but the key `image` would not.
        if let Some(Value::Object(etcd)) = cluster.get_mut("etcd").filter(|_| plan.has_image_flag) {
            etcd.remove("version");
        }
    } else if !has_image_template {
        if !image.kubernetes.is_empty() {
            cluster["kubernetes"] = json!(image.kubernetes);
        }
        if let Some(etcd) = object_at(cluster, "etcd").filter(|_| !image.etcd.is_empty()) {
            etcd["version"] = json!(image.etcd);
        }
    }
    // The names of its nodes may be in commands and certificates.
    cluster["name"] = json!(plan.cluster);
    if plan.is_fast {
        cluster["fast"] = json!(true);
    }
    if let Some(keys) = cluster.as_object_mut() {
        let has_chosen_subnet = !plan.chosen_addresses.is_empty();
        keys.retain(|key, value| !(value.is_null() || key == "subnet" && has_chosen_subnet));
    }
}

/// Gives joins the seed of this round, and the upgrades to the last version its exact number.
fn pin_tasks(workflow: &mut Value, plan: &CasePlan, seed: u64) {
    for task in list_tasks(workflow) {
        if let Some(join) = task.get_mut("join")
            && join.get("jitter").is_some()
            && join.get("seed").is_none()
        {
            join["seed"] = json!(seed);
        }
        if let (Some(to), Some(image)) = (task.pointer_mut("/upgrade/to"), &plan.upgrade_image)
            && to
                .as_str()
                .is_some_and(|minor| is_patch_of(&image.kubernetes, minor))
        {
            *to = json!(image.kubernetes);
        }
    }
}

fn is_patch_of(version: &str, minor: &str) -> bool {
    let rest = version
        .trim_start_matches('v')
        .strip_prefix(minor.trim_start_matches('v'));
    rest.is_some_and(|rest| rest.starts_with('.'))
}

/// The comment at the top.
fn describe(case: &Case, plan: &CasePlan, workflow: &Value) -> Vec<String> {
    let file = Path::new(&case.file).file_name().unwrap_or_default();
    let mut lines = vec![format!("{SIGNATURE}{}:", file.display())];
    lines.extend(
        account_of(case).map(|account| format!("#   {}", plan.private.hide_in(&account.title()))),
    );

    let mut command = vec!["joinder run".to_owned(), REPRO_FILE.to_owned()];
    command.extend(list_flags(plan));
    lines.push(format!("# To run it: {}", command.join(" ")));
    if !plan.private.env.is_empty() {
        let names: Vec<&str> = plan.private.env.keys().map(String::as_str).collect();
        lines.push(format!(
            "# It needs these environment variables: {}",
            names.join(", ")
        ));
    }

    let missing = list_missing_parts(case, plan, workflow);
    if !missing.is_empty() {
        lines.push("# It does not contain:".to_owned());
        lines.extend(missing.iter().map(|part| format!("#   - {part}")));
    }
    lines
}

/// The flags for which a workflow has no key.
fn list_flags(plan: &CasePlan) -> Vec<String> {
    let mut flags = Vec::new();
    if plan.patience > 1 {
        flags.push(format!("--patience {}", plan.patience));
    }
    if plan.has_fast_upgrades {
        flags.push("--fast-upgrades".to_owned());
    }
    if plan.watch.iter().any(|watch| watch.is_enforced) {
        flags.push(ENFORCE_FLAG.to_owned());
    }
    flags
}

fn list_missing_parts(case: &Case, plan: &CasePlan, workflow: &Value) -> Vec<String> {
    let mut parts = Vec::new();
    for program in &plan.replaced_programs {
        parts.push(format!("an own build of {program}; add --{program} PATH"));
    }
    let is_own = |image: &&UsedImage| image.custom_id.is_some();
    if let Some(image) = plan.node_image.as_deref().filter(is_own) {
        let name = plan.private.hide_in(&image.name);
        parts.push(format!("the own node image {name}"));
    }
    if let Some(image) = plan.upgrade_image.as_deref().filter(is_own) {
        parts.push(format!(
            "an own node image; add --upgrade-image {}",
            quoted(&image.name)
        ));
    }
    if workflow["cluster"]["versions"].is_array() {
        parts.push(
            "the patch versions of nodes for which `versions` has only a minor version".to_owned(),
        );
    }

    let nodes = workflow["cluster"]["nodes"]
        .as_array()
        .into_iter()
        .flatten();
    let mounts = nodes.filter_map(|node| node["mounts"].as_array()).flatten();
    // A single path is a new, empty volume.
    let sources = mounts.filter_map(|mount| mount.as_str()?.split_once(':'));
    parts.extend(sources.map(|(source, _)| format!("the contents of the mount {source}")));

    for task in list_tasks(&mut workflow.clone()) {
        if let Some(step) = LOCAL_STEPS.iter().find(|step| task.get(step).is_some()) {
            parts.push(format!(
                "the programs and files that task {} uses for `{step}`",
                task["name"]
            ));
        }
    }
    if workflow.to_string().contains(MASK) {
        parts.push("secrets; put values for a test where it says `redacted`".to_owned());
    }
    if case
        .pauses
        .iter()
        .any(|pause| pause.choice.is_some_and(PauseChoice::goes_on))
    {
        parts.push("what was done by hand during a pause".to_owned());
    }
    parts
}

/// The tasks of a group stand for the group.
fn list_tasks(parent: &mut Value) -> Vec<&mut Value> {
    let tasks = parent.get_mut("tasks").and_then(Value::as_array_mut);
    let mut all = Vec::new();
    for task in tasks.into_iter().flatten().filter(|task| task.is_object()) {
        if task.get("group").is_some() {
            all.extend(list_tasks(&mut task["group"]));
        } else {
            all.push(task);
        }
    }
    all
}

/// Adds the key if it is missing. `None` if a damaged record has something else there.
fn object_at<'a>(parent: &'a mut Value, key: &str) -> Option<&'a mut Value> {
    let value = &mut parent[key];
    if value.is_null() {
        *value = json!({});
    }
    value.is_object().then_some(value)
}
