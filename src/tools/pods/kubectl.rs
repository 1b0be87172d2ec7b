//! Talks to Kubernetes through kubectl, which brings the user's credentials and login plugins.
//!
//! Files and results travel through `kubectl exec`. A `ConfigMap` is too small for a kubeadm, and a pod's log is rotated at 10
//! MiB. kubectl has the user's login plugins, and a client library would grow the program in each node.

use std::process::Stdio;
use std::time::Duration;

use futures_util::future::join_all;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};

use super::error::PodsError;
use joinder_system::env;
use joinder_system::wait::timeout;

/// joinder enforces this limit itself, because `--request-timeout` would keep kubectl from using the credentials of a
/// pod that it runs in.
const CALL_TIMEOUT: Duration = Duration::from_mins(1);
/// Deleting a Job takes longer than other calls, because its pods remove their clusters first.
const DELETION_TIMEOUT: Duration = Duration::from_mins(3);
/// The rights that joinder needs, written as arguments of `kubectl auth can-i`.
const NEEDED_RIGHTS: [&str; 8] = [
    "create jobs",
    "get jobs",
    "list jobs",
    "watch jobs",
    "delete jobs",
    "get pods",
    "list pods",
    "create pods --subresource=exec",
];

#[derive(Clone, Debug, Default)]
pub(super) struct Kubectl {
    /// Flags for every call. They pin the context and the namespace, in case the user switches these during the run.
    flags: Vec<String>,
}

impl Kubectl {
    /// Returns a client that keeps using the context and the namespace that are current in kubectl now.
    pub(super) async fn for_current_context() -> Result<Self, PodsError> {
        let mut kubectl = Self::default();
        let view_current_context = ["config", "view", "--minify", "--output=json"];
        match kubectl.run(&view_current_context).await {
            Ok(text) => {
                let config: Value = serde_json::from_str(&text).unwrap_or_default();
                kubectl.flags = context_flags(&config);
            }
            // In a pod, kubectl works without any context.
            Err(PodsError::Kubectl { .. }) if env::var("KUBERNETES_SERVICE_HOST").is_some() => {}
            Err(PodsError::Kubectl { message, .. }) => return Err(PodsError::NoContext(message)),
            Err(error) => return Err(error),
        }
        Ok(kubectl)
    }

    /// Checks that the user has all rights in Kubernetes that joinder needs. The error lists each missing one.
    pub(super) async fn check_rights(&self) -> Result<(), PodsError> {
        let answers = join_all(NEEDED_RIGHTS.map(|right| self.has_right(right))).await;

        let mut missing = Vec::new();
        for (right, answer) in NEEDED_RIGHTS.into_iter().zip(answers) {
            let is_allowed = answer?;
            if !is_allowed {
                // The message uses the notation of a Role, as in `create pods/exec`.
                missing.push(right.replace(" --subresource=", "/"));
            }
        }
        if missing.is_empty() {
            Ok(())
        } else {
            Err(PodsError::MissingRights(missing))
        }
    }

    /// Asks Kubernetes whether the user has a right such as `create jobs`.
    async fn has_right(&self, right: &str) -> Result<bool, PodsError> {
        let mut arguments = vec!["auth", "can-i"];
        arguments.extend(right.split(' '));

        let output = self.output(&arguments, None).await?;
        if output.status.success() {
            return Ok(true);
        }
        // kubectl exits with an error both if the answer is no, and if it gets no answer.
        if output.stdout.starts_with(b"no") {
            return Ok(false);
        }
        Err(PodsError::Unreachable(error_message(&output.stderr)))
    }

    /// Reads one Kubernetes object. Returns `None` if it does not exist.
    pub(super) async fn get<T: DeserializeOwned>(
        &self,
        kind: &str,
        name: &str,
    ) -> Result<Option<T>, PodsError> {
        let arguments = ["get", kind, name, "--ignore-not-found", "--output=json"];
        let text = self.run(&arguments).await?;
        if text.trim().is_empty() {
            return Ok(None);
        }
        parse_output("get", &text).map(Some)
    }

    /// Lists the Kubernetes objects of one kind that match `selector_flag`, such as `--selector=KEY=VALUE`.
    pub(super) async fn list<T: DeserializeOwned>(
        &self,
        kind: &str,
        selector_flag: &str,
    ) -> Result<Vec<T>, PodsError> {
        #[derive(serde::Deserialize)]
        struct List<T> {
            items: Vec<T>,
        }

        let text = self
            .run(&["get", kind, selector_flag, "--output=json"])
            .await?;
        Ok(parse_output::<List<T>>("get", &text)?.items)
    }

    pub(super) async fn create<T: DeserializeOwned>(
        &self,
        manifest: &Value,
    ) -> Result<T, PodsError> {
        let arguments = ["create", "--filename=-", "--output=json"];
        let text = self
            .run_with_input(&arguments, Some(manifest.to_string()))
            .await?;
        parse_output("create", &text)
    }

    /// Deletes a Job, and waits until its pods have ended and so have removed their clusters.
    pub(super) async fn delete_job(&self, name: &str) -> Result<(), PodsError> {
        let arguments = [
            "delete",
            "job",
            name,
            "--ignore-not-found",
            "--cascade=foreground",
        ];
        self.run(&arguments).await.map(drop)
    }

    /// Starts a command in a container, with pipes for its three streams.
    pub(super) fn exec(
        &self,
        pod: &str,
        container: &str,
        command: &[String],
    ) -> std::io::Result<Child> {
        let arguments = ["exec", "--stdin", pod, "--container", container, "--"];
        self.command().args(arguments).args(command).spawn()
    }

    async fn run(&self, arguments: &[&str]) -> Result<String, PodsError> {
        self.run_with_input(arguments, None).await
    }

    /// Runs kubectl with `input` on its standard input, and returns its standard output. Fails unless it exits with 0.
    async fn run_with_input(
        &self,
        arguments: &[&str],
        input: Option<String>,
    ) -> Result<String, PodsError> {
        let output = self.output(arguments, input).await?;
        if !output.status.success() {
            return Err(kubectl_error(arguments, &output.stderr));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Runs kubectl with `input` on its standard input, and returns its output and exit status, whatever that status
    /// is.
    ///
    /// # Errors
    /// If kubectl cannot be run, or does not end in time.
    async fn output(
        &self,
        arguments: &[&str],
        input: Option<String>,
    ) -> Result<std::process::Output, PodsError> {
        let mut child = self
            .command()
            .args(arguments)
            .spawn()
            .map_err(PodsError::NoKubectl)?;
        if let Some(mut stdin) = child.stdin.take()
            && let Some(input) = input
        {
            // A write error is ignored: if kubectl does not read its input, its own error message says why.
            let _ = stdin.write_all(input.as_bytes()).await;
        }

        let limit = match arguments {
            ["delete", ..] => DELETION_TIMEOUT,
            _ => CALL_TIMEOUT,
        };
        match timeout(limit, child.wait_with_output()).await {
            Ok(output) => output.map_err(PodsError::NoKubectl),
            Err(_) => Err(kubectl_error(arguments, b"it has not ended in time")),
        }
    }

    fn command(&self) -> Command {
        let mut command = Command::new("kubectl");
        command
            .args(&self.flags)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // In a process group of its own, kubectl does not get Ctrl-C. joinder still needs it then to delete the
            // Job.
            .process_group(0)
            .kill_on_drop(true);
        command
    }
}

/// Returns the kubectl flags that select the current context and its namespace, or no flags if there is no current
/// context. `config` is the output of `kubectl config view --minify`, which lists only that context.
fn context_flags(config: &Value) -> Vec<String> {
    let context = config["current-context"].as_str().unwrap_or_default();
    if context.is_empty() {
        return Vec::new();
    }
    let namespace = config["contexts"][0]["context"]["namespace"]
        .as_str()
        .unwrap_or("default");
    vec![
        format!("--context={context}"),
        format!("--namespace={namespace}"),
    ]
}

fn parse_output<T: DeserializeOwned>(verb: &str, text: &str) -> Result<T, PodsError> {
    serde_json::from_str(text).map_err(|error| PodsError::Kubectl {
        verb: verb.to_owned(),
        message: format!("its output cannot be read: {error}"),
    })
}

fn kubectl_error(arguments: &[&str], stderr: &[u8]) -> PodsError {
    PodsError::Kubectl {
        verb: arguments[0].to_owned(),
        message: error_message(stderr),
    }
}

/// Extracts the error message from kubectl's standard error, without its warnings and its log lines about retries.
pub(super) fn error_message(stderr: &[u8]) -> String {
    let text = String::from_utf8_lossy(stderr);
    let lines: Vec<&str> = text
        .lines()
        .filter(|line| !is_log_line(line) && !line.starts_with("Warning:"))
        .collect();
    lines.join("\n").trim_start_matches("error: ").to_owned()
}

/// A log line begins with its severity and the date, as in `E1228 18:16:16.000000`.
fn is_log_line(line: &str) -> bool {
    let Some(after_severity) = line.strip_prefix(['E', 'W', 'I']) else {
        return false;
    };
    after_severity.starts_with(|c: char| c.is_ascii_digit())
}
