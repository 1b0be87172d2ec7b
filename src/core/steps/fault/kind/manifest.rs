//! `manifest`: changes the image or a flag in a manifest that kubeadm has written.

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::{
    CheckContext, FaultAction, FaultContext, Guard, InjectError, ScriptFailure, Scripts, Target,
};
use joinder_model::event::Harm;
use joinder_model::workflow::{Findings, Selector};
use joinder_system::string_enum;

/// `$1`: the static pod; `$2`: the name of the backup files; `$3`: the image, or `$4`: the flag.
const SCRIPTS: Scripts = Scripts {
    inject: include_str!("shell/manifest_inject.sh"),
    prove: include_str!("shell/manifest_prove.sh"),
    heal: include_str!("shell/manifest_heal.sh"),
    failure_means: ScriptFailure::Failed,
};

/// Changes the manifest of a static pod until the fault ends.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: image, on: {event: learner-announced}, do: {manifest: {nodes: cp2, of: etcd, image: 'nowhere.invalid/etcd:none'}}}
/// ```
///
/// The file is changed as soon as it exists. Only one fault at a time can
/// change a manifest. If something else has changed or removed the file in the meantime, it is not restored. The kubelet may start the pod
/// before the change; the example `faults/manifests` pauses it to prevent that.
///
/// Proof: a container was created with the change, or the kubelet has tried to pull the image.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// The target nodes.
    pub nodes: Selector,
    /// The static pod.
    #[serde(rename = "of")]
    pub pod: StaticPod,
    /// Another image. Either this or `flag` is required.
    pub image: Option<String>,
    /// A flag to set in its command, `--name=value`.
    pub flag: Option<String>,
}

string_enum! {
    /// A static pod that kubeadm creates.
    StaticPod {
        /// etcd.
        Etcd = "etcd",
        /// kube-apiserver.
        KubeApiserver = "kube-apiserver",
        /// kube-controller-manager.
        KubeControllerManager = "kube-controller-manager",
        /// kube-scheduler.
        KubeScheduler = "kube-scheduler",
    }
}

#[async_trait]
impl FaultAction for Manifest {
    fn describe(&self) -> String {
        // `check` requires that exactly one of `image` and `flag` is set.
        let change = match &self.image {
            Some(image) => format!("image {image}"),
            None => format!("flag {}", self.flag.as_deref().unwrap_or_default()),
        };
        format!(
            "change the manifest of {} on {} to {change}",
            self.pod.as_str(),
            self.nodes
        )
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::file(
            format!("manifest of {}", self.pod.as_str()),
            &self.nodes,
        )]
    }

    /// Checks that exactly one of `image` and `flag` is given, and that it can safely be passed to the shell and `sed`.
    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        if self.image.is_some() == self.flag.is_some() {
            findings.report(
                &context.path,
                "exactly one of `image` and `flag` is required",
            );
        }

        if let Some(image) = &self.image
            && !is_safe_text(image)
        {
            findings.report(
                &context.path.key("image"),
                format!("{image:?} is not the name of an image"),
            );
        }

        if let Some(flag) = &self.flag
            && !is_safe_flag(flag)
        {
            findings.report_with_help(
                &context.path.key("flag"),
                format!("{flag:?} is not a flag"),
                "write it as `--name=value`, without spaces and quotes",
            );
        }
    }

    /// Runs the script that changes the manifest on each selected node.
    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let nodes = context.select_nodes(&self.nodes).await?;
        if self.pod == StaticPod::Etcd {
            context.intend(&nodes, &[Harm::Lag, Harm::Crash]);
        }
        let backup_name = context.unique_safe_name();
        // Either the image or the flag is empty, and the script changes the other.
        let args = vec![
            self.pod.as_str().to_owned(),
            backup_name,
            self.image.clone().unwrap_or_default(),
            self.flag.clone().unwrap_or_default(),
        ];

        let guard = SCRIPTS.inject_on(nodes, args).await?;
        Ok(Box::new(guard))
    }
}

/// Does the text pass through the shell and `sed` unchanged?
fn is_safe_text(text: &str) -> bool {
    text.starts_with(char::is_alphanumeric)
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-._/:@=,".contains(c))
}

/// Is it `--name=value`?
fn is_safe_flag(text: &str) -> bool {
    text.strip_prefix("--")
        .is_some_and(|setting| is_safe_text(setting) && setting.contains('='))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::SCRIPTS;
    use crate::fault::scripts::run_locally;

    const ETCD: &str = "spec:\n  containers:\n  - command:\n    - etcd\n    - --data-dir=/var/lib/etcd\n    - --name=cp1\n    image: etcd:1\n";

    /// Runs a script locally, with `dir` instead of /etc/kubernetes and without containers.
    fn exit_code(dir: &Path, script: &str, args: &[&str]) -> Option<i32> {
        let local_script = script.replace("/etc/kubernetes", &dir.display().to_string());
        run_locally(&format!("crictl() {{ :; }}\n{local_script}"), args).exit_code
    }

    #[test]
    fn a_flag_gets_its_value_or_comes_last_and_only_one_fault_at_a_time_changes_the_file() {
        let temp_dir = tempfile::tempdir().expect("a folder");
        let dir = temp_dir.path();
        let manifest = dir.join("manifests/etcd.yaml");
        fs::create_dir(dir.join("manifests")).expect("made");
        fs::write(&manifest, ETCD).expect("written");

        for (image, flag, expected) in [
            (
                "",
                "--data-dir=/elsewhere",
                ETCD.replace("/var/lib/etcd", "/elsewhere"),
            ),
            (
                "",
                "--v=1",
                ETCD.replace("--name=cp1\n", "--name=cp1\n    - --v=1\n"),
            ),
            ("none:2", "", ETCD.replace("etcd:1", "none:2")),
        ] {
            let first_fault = exit_code(dir, SCRIPTS.inject, &["etcd", "a", image, flag]);
            assert_eq!(first_fault, Some(0), "{image}{flag}");
            assert_eq!(fs::read_to_string(&manifest).unwrap(), expected);

            let second_fault = exit_code(dir, SCRIPTS.inject, &["etcd", "b", "", "--other=1"]);
            assert_eq!(second_fault, Some(5), "another one has it");
            assert_eq!(exit_code(dir, SCRIPTS.heal, &["etcd", "b"]), Some(0));
            assert_eq!(
                fs::read_to_string(&manifest).unwrap(),
                expected,
                "a fault that has changed nothing undoes nothing"
            );

            assert_eq!(exit_code(dir, SCRIPTS.heal, &["etcd", "a"]), Some(0));
            assert_eq!(fs::read_to_string(&manifest).unwrap(), ETCD);
        }

        let existing_flag = exit_code(dir, SCRIPTS.inject, &["etcd", "a", "", "--name=cp1"]);
        assert_eq!(existing_flag, Some(4), "it has it already");
        assert_eq!(
            fs::read_dir(dir).expect("read").count(),
            1,
            "nothing but the manifests is left"
        );
    }
}
