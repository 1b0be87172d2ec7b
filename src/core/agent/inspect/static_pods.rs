//! Compares the containers of kubeadm's static pods with their manifests.

use std::{fs, io};

use serde_json::Value;

use super::InspectError;
use super::component_logs::run_for_output;
use joinder_model::event::inspection::MANIFESTS_DIR;

/// Returns a sentence for each of these pods that is missing, or runs otherwise than its manifest says.
pub(super) async fn find_flaws(names: &[String]) -> Result<Vec<String>, InspectError> {
    let pods = run_crictl(&["pods", "--state=ready", "--output=json"]).await?;
    let containers = run_crictl(&["ps", "--all", "--output=json"]).await?;

    let mut running: Vec<&Value> = list(&containers["containers"]).collect();
    running.retain(|it| list(&pods["items"]).any(|pod| pod["id"] == it["podSandboxId"]));

    let mut flaws = Vec::new();
    for name in names {
        flaws.extend(find_flaw(name, &running).await?);
    }
    Ok(flaws)
}

async fn find_flaw(name: &str, containers: &[&Value]) -> Result<Option<String>, InspectError> {
    let path = format!("{MANIFESTS_DIR}/{name}.yaml");
    if !fs::exists(&path)? {
        return Ok(Some(format!("{name} has no manifest")));
    }
    let manifest = fs::read_to_string(&path).map_err(InspectError::reading(&path))?;
    let manifest = serde_saphyr::from_str::<Value>(&manifest).unwrap_or_default();
    let specs = &manifest["spec"]["containers"];
    let Some(spec) = list(specs).find(|it| it["name"] == name).or(specs.get(0)) else {
        return Ok(Some(format!("the manifest of {name} is not a valid pod")));
    };
    let containers = (containers.iter()).filter(|it| it["metadata"]["name"] == spec["name"]);

    // Another pod, such as an etcd for Events, may have a container of that name.
    let mut flaw = format!("{name} has a manifest, but no container");
    for id in containers.filter_map(|it| it["id"].as_str()) {
        let inspection = run_crictl(&["inspect", "--output=json", id]).await?;
        let config = inspection["info"].get("config");
        let config =
            config.ok_or_else(|| InspectError::missing("info.config of crictl inspect"))?;
        match describe_difference(spec, config) {
            Some(difference) => flaw = format!("{name} {difference}"),
            None => return Ok(None),
        }
    }
    Ok(Some(flaw))
}

/// Compares a container in a manifest with the configuration that the runtime has got.
fn describe_difference(spec: &Value, config: &Value) -> Option<String> {
    if let Some(image) = config["image"]["user_specified_image"].as_str()
        && let Some(expected) = spec["image"].as_str().filter(|it| *it != image)
    {
        return Some(format!(
            "runs the image {image}, but its manifest has {expected}"
        ));
    }

    let (expected, actual) = (list_words(spec), list_words(config));
    // The kubelet expands such references to variables.
    let is_literal = |word: &str| !word.contains('$');
    if let Some(word) = expected
        .iter()
        .find(|it| is_literal(it) && !actual.contains(it))
    {
        return Some(format!("runs without {word}, which its manifest has"));
    }
    let extra = actual.iter().find(|word| !expected.contains(word));
    let extra = extra.filter(|_| expected.iter().all(|word| is_literal(word)))?;
    Some(format!("runs with {extra}, which its manifest lacks"))
}

fn list_words(container: &Value) -> Vec<&str> {
    let words = list(&container["command"]).chain(list(&container["args"]));
    words.filter_map(Value::as_str).collect()
}

fn list(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

async fn run_crictl(args: &[&str]) -> Result<Value, InspectError> {
    let output = run_for_output("crictl", args).await;
    let output = output.map_err(|error| io::Error::other(error.0))?;
    Ok(serde_json::from_str(&output)?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_container_differs_by_its_image_or_by_a_word_of_its_command() {
        let config =
            json!({"image": {"user_specified_image": "etcd:1"}, "command": ["etcd", "--name=a"]});
        for (image, command, difference) in [
            ("etcd:1", json!(["etcd", "--name=a"]), None),
            ("etcd:1", json!(["etcd", "--name=$(NODE)"]), None),
            (
                "etcd:2",
                json!(["etcd", "--name=a"]),
                Some("runs the image etcd:1, but its manifest has etcd:2"),
            ),
            (
                "etcd:1",
                json!(["etcd", "--name=b"]),
                Some("runs without --name=b, which its manifest has"),
            ),
            (
                "etcd:1",
                json!(["etcd"]),
                Some("runs with --name=a, which its manifest lacks"),
            ),
        ] {
            let spec = json!({"image": image, "command": command});
            assert_eq!(describe_difference(&spec, &config).as_deref(), difference);
        }
    }
}
