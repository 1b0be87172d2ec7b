//! The template of a Job's pods: joinder's own, or the user's with what joinder needs added.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::pod_folder::MOUNT_PATH;
use joinder_model::workflow::file::Sources;
use joinder_model::workflow::limits::FILE_SIZE_LIMIT;
use joinder_system::input;
use joinder_system::secret::MASK;

const DEFAULT_TEMPLATE: &str = include_str!("pod-template.yaml");
/// The container that runs joinder.
pub(super) const JOINDER_CONTAINER: &str = "joinder";
const WORK_VOLUME: &str = "joinder-work";
/// The default engine has the same image, so a machine pulls only one.
const STOCK_IMAGE: &str = "docker:29-dind";
/// The last word of the command of a container whose image has no joinder.
const WAIT_FOR_BINARY: &str = "wait-for-joinder";
const KEYS_OF_POD: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];

/// The `metadata` and `spec` of a pod with a container named `joinder`.
#[derive(Clone, Debug)]
pub struct PodTemplate {
    pod: Value,
    container_index: usize,
    /// What the user's file asks for, and joinder does not follow.
    pub warnings: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("--pod-template {}: {reason}", path.display())]
pub struct BadTemplate {
    path: PathBuf,
    reason: TemplateError,
}

/// What is wrong with a template. Anything else is left to the API server.
#[derive(Debug, thiserror::Error)]
enum TemplateError {
    #[error(transparent)]
    Read(std::io::Error),
    #[error("{}", describe_yaml_error(.0))]
    Yaml(Box<serde_saphyr::Error>),
    #[error("line {line}: {message}")]
    Unparsable { line: usize, message: String },
    #[error(
        "it has {MASK} where --dry-run masked a secret; put the value back, or use `valueFrom`"
    )]
    MaskedSecret,
    #[error("it must have one pod or Job, but has {0} documents")]
    DocumentCount(usize),
    #[error("a pod has no key `{0}`; start from the output of --dry-run")]
    UnknownKey(String),
    #[error(
        "`spec.containers` has no container named {JOINDER_CONTAINER}; start from the output of --dry-run"
    )]
    NoContainer,
    #[error("remove `namespace: {0}`; the Job runs in the namespace of kubectl's current context")]
    Namespace(String),
    #[error("`{0}` must be a list")]
    NoList(&'static str),
}

/// Describes a YAML error in one line. Leaves out the quoted source, and the advice after ", set ", which is meant for
/// programmers who use the YAML library.
fn describe_yaml_error(error: &serde_saphyr::Error) -> String {
    let text = error.to_string();
    let first_line = text.lines().next().unwrap_or_default();
    let message = first_line.trim_start_matches("error: ");
    match message.split_once(", set ") {
        Some((problem, _advice)) => problem.to_owned(),
        None => message.to_owned(),
    }
}

impl PodTemplate {
    /// Loads the pod template from `file`, or joinder's default template if no file is given. If `image` is given, it
    /// replaces the image of joinder's container.
    pub(crate) fn load(file: Option<&Path>, image: Option<&str>) -> Result<Self, BadTemplate> {
        let template = match file {
            Some(path) => Self::read(path, image),
            None => Self::parse(DEFAULT_TEMPLATE, image),
        };
        let path = file.unwrap_or(Path::new("pod-template.yaml")).to_owned();
        template.map_err(|reason| BadTemplate { path, reason })
    }

    fn read(path: &Path, image: Option<&str>) -> Result<Self, TemplateError> {
        let text =
            input::read_to_string(path, FILE_SIZE_LIMIT.max as u64).map_err(TemplateError::Read)?;
        Self::parse(&text, image)
    }

    /// Parses the YAML of a pod, or of a Job with a pod template, and adds the settings that joinder needs. If `image`
    /// is given, it replaces the image of joinder's container.
    fn parse(text: &str, image: Option<&str>) -> Result<Self, TemplateError> {
        let document = parse_single_document(text)?;
        if document.to_string().contains(MASK) {
            return Err(TemplateError::MaskedSecret);
        }
        if let Some(namespace) = document["metadata"]["namespace"].as_str() {
            return Err(TemplateError::Namespace(namespace.to_owned()));
        }
        // A whole Job is accepted too, so that the user can edit the output of `--dry-run` and pass it back.
        let pod = document.pointer("/spec/template").unwrap_or(&document);
        if let Some(key) = find_unknown_key(pod) {
            return Err(TemplateError::UnknownKey(key.clone()));
        }

        let container_index = find_joinder_container(pod).ok_or(TemplateError::NoContainer)?;
        let metadata = pod.get("metadata").cloned().unwrap_or_else(|| json!({}));
        let mut template = Self {
            pod: json!({"metadata": metadata, "spec": pod["spec"]}),
            container_index,
            warnings: describe_ignored_settings(pod),
        };
        template.add_required_settings(image)?;
        Ok(template)
    }

    /// Adds what joinder needs in each pod: a volume to work in, and its container's image, command and environment.
    fn add_required_settings(&mut self, image: Option<&str>) -> Result<(), TemplateError> {
        let spec = &mut self.pod["spec"];
        spec["restartPolicy"] = json!("Never");
        let work_volume = json!({"name": WORK_VOLUME, "emptyDir": {}});
        append_unless_name_exists(spec, "volumes", work_volume)?;

        let container = &mut spec["containers"][self.container_index];
        if container["command"].is_string() {
            return Err(TemplateError::NoList("command"));
        }
        set_image_and_command(container, image);
        let work_mount = json!({"name": WORK_VOLUME, "mountPath": MOUNT_PATH});
        append_unless_name_exists(container, "volumeMounts", work_mount)?;

        let node_name = json!({"fieldRef": {"fieldPath": "spec.nodeName"}});
        let machine_variable = json!({"name": "JOINDER_MACHINE", "valueFrom": node_name});
        append_unless_name_exists(container, "env", machine_variable)?;
        // An image without /tmp must work too.
        let temp_dir_variable = json!({"name": "TMPDIR", "value": MOUNT_PATH});
        append_unless_name_exists(container, "env", temp_dir_variable)
    }

    /// Returns the command that `kubectl exec` runs in a pod to start a session.
    pub(super) fn session_command(&self) -> Vec<String> {
        let mut words = if waits_for_binary(self.container()) {
            vec!["sh", "-c", include_str!("receive_binary.sh"), "sh"]
        } else {
            command_of(self.container())
        };
        words.extend(["pod", "serve", MOUNT_PATH]);
        words.into_iter().map(str::to_owned).collect()
    }

    /// The stock image has no glibc.
    pub(super) fn needs_static_binary(&self) -> bool {
        let image = self.container()["image"].as_str().unwrap_or_default();
        image.ends_with(STOCK_IMAGE) && waits_for_binary(self.container())
    }

    fn container(&self) -> &Value {
        &self.pod["spec"]["containers"][self.container_index]
    }

    pub(super) fn as_json(&self) -> &Value {
        &self.pod
    }
}

/// Applies the parser of workflows, so that all files have the same limits.
fn check_syntax_and_limits(text: &str) -> Result<(), TemplateError> {
    let Err(problem) = Sources::default().parse_documents(Path::new(""), text) else {
        return Ok(());
    };
    let offset = problem.position.map_or(0, |position| position.start);
    Err(TemplateError::Unparsable {
        line: input::line_number_at(text, offset),
        message: problem.message,
    })
}

fn parse_single_document(text: &str) -> Result<Value, TemplateError> {
    check_syntax_and_limits(text)?;

    // Kubernetes reads the mode 0400 as an octal number.
    let options = serde_saphyr::options! { legacy_octal_numbers: true };
    let documents: Vec<Value> = serde_saphyr::from_multiple_with_options(text, options)
        .map_err(|error| TemplateError::Yaml(Box::new(error)))?;
    match documents.as_slice() {
        [document] => Ok(document.clone()),
        _ => Err(TemplateError::DocumentCount(documents.len())),
    }
}

fn describe_ignored_settings(pod: &Value) -> Vec<String> {
    let mut warnings = Vec::new();
    if pod["spec"]["restartPolicy"]
        .as_str()
        .is_some_and(|policy| policy != "Never")
    {
        warnings
            .push("`restartPolicy` is ignored; a failed pod is replaced by a new one".to_owned());
    }
    warnings
}

fn find_unknown_key(pod: &Value) -> Option<&String> {
    let mut keys = pod.as_object()?.keys();
    keys.find(|key| !KEYS_OF_POD.contains(&key.as_str()))
}

/// Returns the index of joinder's container in `spec.containers`.
fn find_joinder_container(pod: &Value) -> Option<usize> {
    let containers = pod["spec"]["containers"].as_array()?;
    containers
        .iter()
        .position(|container| container["name"] == JOINDER_CONTAINER)
}

fn command_of(container: &Value) -> Vec<&str> {
    let words = container["command"].as_array().into_iter().flatten();
    words.filter_map(Value::as_str).collect()
}

fn waits_for_binary(container: &Value) -> bool {
    command_of(container).last() == Some(&WAIT_FOR_BINARY)
}

fn lacks_image(container: &Value) -> bool {
    container["image"].as_str().is_none()
}

/// Makes the container run `joinder pod supervise`: from `image_with_joinder`, as the template says, or else with the
/// binary that is sent to a stock image.
fn set_image_and_command(container: &mut Value, image_with_joinder: Option<&str>) {
    let waiting_command = json!([
        "sh",
        "-c",
        include_str!("wait_for_binary.sh"),
        WAIT_FOR_BINARY
    ]);
    if let Some(image) = image_with_joinder {
        container["image"] = json!(image);
        if waits_for_binary(container) {
            container["command"] = Value::Null;
        }
    } else if lacks_image(container) {
        container["image"] = json!(STOCK_IMAGE);
        container["command"] = waiting_command;
    } else if command_of(container) == [WAIT_FOR_BINARY] {
        container["command"] = waiting_command;
    }

    if command_of(container).is_empty() {
        container["command"] = json!(["joinder"]);
    }
    container["args"] = json!(["pod", "supervise", MOUNT_PATH]);
    container["terminationMessagePolicy"] = json!("FallbackToLogsOnError");
}

/// Appends `item` to the list `parent[key]`, unless the list already has an item with the same `name`. A missing list
/// is created.
fn append_unless_name_exists(
    parent: &mut Value,
    key: &'static str,
    item: Value,
) -> Result<(), TemplateError> {
    if parent[key].is_null() {
        parent[key] = json!([]);
    }
    let items = parent[key]
        .as_array_mut()
        .ok_or(TemplateError::NoList(key))?;
    let name_exists = items.iter().any(|other| other["name"] == item["name"]);
    if !name_exists {
        items.push(item);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_that_would_not_be_followed_is_refused() {
        let text = "{metadata: {namespace: ci}, spec: {containers: [{name: joinder}]}}";

        let result = PodTemplate::parse(text, None);

        assert!(matches!(result, Err(TemplateError::Namespace(_))));
        assert!(PodTemplate::load(None, None).unwrap().warnings.is_empty());
    }

    #[test]
    fn a_mode_is_octal_as_for_kubernetes() {
        let text = "spec: {containers: [{name: joinder}], volumes: [{name: s, secret: {defaultMode: 0400}}]}\n---\n";

        let template = PodTemplate::parse(text, None).unwrap();

        assert_eq!(
            template.pod["spec"]["volumes"][0]["secret"]["defaultMode"],
            0o400
        );
    }

    #[test]
    fn the_binary_is_sent_unless_the_image_has_joinder() {
        for (keys, flag, image, is_sent) in [
            ("", None, STOCK_IMAGE, true),
            (
                "image: debian, command: [wait-for-joinder]",
                None,
                "debian",
                true,
            ),
            (
                "image: debian, command: [wait-for-joinder]",
                Some("mine"),
                "mine",
                false,
            ),
            ("image: mine", None, "mine", false),
        ] {
            let text = format!("spec: {{containers: [{{name: joinder, {keys}}}]}}");

            let template = PodTemplate::parse(&text, flag).unwrap();

            let program = if is_sent { "sh" } else { "joinder" };
            assert_eq!(template.container()["image"], image, "{keys}");
            assert_eq!(template.container()["command"][0], program, "{keys}");
            assert_eq!(template.session_command()[0], program, "{keys}");
        }
    }

    #[test]
    fn the_engine_puts_nodes_into_the_cgroup_of_its_pod() {
        let template = PodTemplate::load(None, None).unwrap();
        let script = command_of(&template.pod["spec"]["initContainers"][0])[2]
            .replace("/proc/self/cgroup", "cgroup")
            .replace("dockerd-entrypoint.sh", "echo");
        let directory = tempfile::tempdir().unwrap();

        for (own_cgroups, parent) in [
            ("0::/kubepods/pod1/engine\n", "/kubepods/pod1/docker"),
            ("0::/\n", "/docker"),
            (
                "1:cpu:/kubepods/pod1/engine\n0::/system.slice/containerd.service\n",
                "/docker",
            ),
        ] {
            std::fs::write(directory.path().join("cgroup"), own_cgroups).unwrap();
            let mut shell = std::process::Command::new("sh");
            shell.args(["-c", &script]).current_dir(directory.path());

            let printed = String::from_utf8(shell.output().unwrap().stdout).unwrap();

            assert_eq!(printed, format!("--cgroup-parent={parent}\n"));
        }
    }

    #[test]
    fn nothing_of_a_wrong_template_is_dropped_without_a_word() {
        for (text, expected) in [
            (
                "spec: {containers: [{name: joinder, env: {A: b}}]}",
                "`env` must be a list",
            ),
            (
                "{metdata: {}, spec: {containers: [{name: joinder}]}}",
                "no key `metdata`",
            ),
            (
                "spec: {containers: [{name: other}]}",
                "no container named joinder",
            ),
            (
                "spec: {containers: [{name: joinder, command: sh}]}",
                "`command` must be a list",
            ),
            ("spec: {hostname: '[redacted]'}", "put the value back"),
            ("spec: {}\n---\nspec: {}", "has 2 documents"),
        ] {
            let error = PodTemplate::parse(text, None).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
