//! Finds the cluster that a workflow's commands create, for joinder to watch.

use std::path::Path;

use serde_json::Value;

use super::{Plan, PlanOptions, Step};
use crate::step::{Cmd, program_name};
use joinder_cluster::DEFAULT_CLUSTER_NAME;
use joinder_model::event::ClusterWatch;

/// That of kind and kinder.
const KIND_CLUSTER_NAME: &str = "kind";
const KIND_NAME_VARIABLE: &str = "KIND_CLUSTER_NAME";

/// `None` if the workflow's own steps create nodes, or if neither `--name`, `cluster.name` nor a command names a cluster.
pub(crate) fn plan_cluster_watch(
    plan: &Plan,
    name_in_file: Option<&String>,
    options: &PlanOptions,
) -> Option<ClusterWatch> {
    if plan.creates_nodes() {
        return None;
    }

    let variable_of_kind = plan
        .env
        .iter()
        .find_map(|(name, value)| (name == KIND_NAME_VARIABLE).then_some(value))
        .or_else(|| options.env.get(KIND_NAME_VARIABLE));
    let named_by_command = || {
        plan.all_tasks().find_map(|task| match &task.step {
            Step::Cmd(cmd) => find_created_cluster(cmd, variable_of_kind.map(String::as_str)),
            _ => None,
        })
    };

    let explicit_name = options.watch.cluster.as_ref().or(name_in_file);
    Some(ClusterWatch {
        cluster: explicit_name.cloned().or_else(named_by_command)?,
        is_enforced: options.watch.is_enforced,
    })
}

/// The name of the first cluster that the command or its script creates, unless only the shell will know it.
fn find_created_cluster(cmd: &Cmd, variable_of_kind: Option<&str>) -> Option<String> {
    let commands = cmd.simple_commands();
    let mut variable_of_kind = variable_of_kind;
    for words in &commands {
        variable_of_kind = find_flag(words, &[KIND_NAME_VARIABLE]).or(variable_of_kind);
        let default_name = match find_creating_tool(words) {
            Some("kind") => variable_of_kind
                .map(str::to_owned)
                .or_else(|| read_name_in_config(cmd, words))
                .unwrap_or_else(|| KIND_CLUSTER_NAME.to_owned()),
            Some("kinder") => KIND_CLUSTER_NAME.to_owned(),
            Some("joinder") => DEFAULT_CLUSTER_NAME.to_owned(),
            _ => continue,
        };

        let name = find_flag(words, &["--name", "-n"]).map_or(default_name, str::to_owned);
        return (!name.is_empty() && !name.contains('$')).then_some(name);
    }
    None
}

/// The program that these words call with `create cluster`.
fn find_creating_tool(words: &[String]) -> Option<&str> {
    let create = words
        .windows(2)
        .position(|pair| pair == ["create", "cluster"])?;
    let mut programs = words[..create].iter().map(|word| program_name(word));
    programs.find(|name| matches!(*name, "kind" | "kinder" | "joinder"))
}

fn read_name_in_config(cmd: &Cmd, words: &[String]) -> Option<String> {
    let dir = cmd.dir.as_deref().unwrap_or(Path::new(""));
    let path = dir.join(find_flag(words, &["--config"])?);
    // A pipe can only be read once.
    let text = path
        .is_file()
        .then(|| std::fs::read_to_string(path))?
        .ok()?;
    let config: Value = serde_saphyr::from_str(&text).ok()?;
    config["name"].as_str().map(str::to_owned)
}

/// The last value of `NAME=VALUE` or `NAME VALUE`.
fn find_flag<'a>(words: &'a [String], names: &[&str]) -> Option<&'a str> {
    words
        .iter()
        .enumerate()
        .rev()
        .find_map(|(index, word)| match word.split_once('=') {
            Some((name, value)) => names.contains(&name).then_some(value),
            None if names.contains(&word.as_str()) => words.get(index + 1).map(String::as_str),
            None => None,
        })
}

#[cfg(test)]
mod tests {
    use crate::plan::{PlanOptions, plan_text};

    fn watched_cluster(workflow: &str, flag: Option<&str>) -> Option<String> {
        let mut options = PlanOptions::default();
        options.watch.cluster = flag.map(str::to_owned);
        let mut file = plan_text("w.yaml".as_ref(), workflow, &options, None)
            .unwrap_or_else(|problems| panic!("{problems}"));
        Some(file.plans.remove(0).watch?.cluster)
    }

    fn with_script(script: &str) -> String {
        format!("{{version: 2, tasks: [{{name: a, cmd: bash, args: [-c, {script:?}]}}]}}")
    }

    #[test]
    fn a_command_names_the_cluster_that_it_creates() {
        for (script, expected) in [
            ("kinder create cluster --name=a --loglevel=debug", Some("a")),
            (
                "set -e; sudo ./bin/kind -v 3 create cluster -n b && ./e2e.sh",
                Some("b"),
            ),
            ("kinder --name c create cluster", Some("c")),
            ("kind create cluster", Some("kind")),
            ("KIND_CLUSTER_NAME=d kind create cluster", Some("d")),
            ("export KIND_CLUSTER_NAME=e\nkind create cluster", Some("e")),
            ("joinder create cluster", Some("joinder")),
            ("kind create cluster --name \"$NAME\"", None),
            ("kind create cluster --name $(hostname)", None),
            ("kinder do kubeadm-join --name=a", None),
            ("eksctl create cluster --name=a", None),
        ] {
            let found = watched_cluster(&with_script(script), None);
            assert_eq!(found.as_deref(), expected, "{script}");
        }
    }

    #[test]
    fn kinds_configuration_can_name_it() {
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("kind.yaml");
        std::fs::write(&config, "kind: Cluster\nname: from-file\n").unwrap();

        let script = format!("kind create cluster --config {}", config.display());
        assert_eq!(
            watched_cluster(&with_script(&script), None).unwrap(),
            "from-file"
        );
    }

    #[test]
    fn an_explicit_name_wins() {
        let workflow = "{version: 2, cluster: {name: mine}, tasks: [{name: a, cmd: kind, args: [create, cluster]}]}";
        assert_eq!(watched_cluster(workflow, None).unwrap(), "mine");
        assert_eq!(watched_cluster(workflow, Some("flag")).unwrap(), "flag");
    }

    #[test]
    fn a_workflow_with_nodes_of_its_own_watches_no_others() {
        let workflow = "{version: 2, tasks: [{name: a, init: {}}, {name: b, cmd: kind, args: [create, cluster]}]}";
        assert_eq!(watched_cluster(workflow, Some("flag")), None);
    }
}
